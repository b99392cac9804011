//! From a violation to its cause, its report and the test of its fix.

use crate::defaults::{STORE, run};
use crate::support::program::{has, output};

#[test]
fn a_loss_is_measured_packed_booted_and_shown_to_be_fixed() {
    let changes = [
        ("nodes = 1", "nodes = 1\nexplore.survives = ['power-loss']"),
        ("> 2000", "> 1e9"),
    ];
    let flags = "--only power-loss --options bug=does-not-sync --follow-up 9m -j3";
    let rates = "3 of 3 repeats; 0 of 3 with a kill in place of the power loss";
    let place = run(
        STORE,
        &changes,
        flags,
        1,
        &[rates, "--from-disks", " is schism-"],
    );
    place.run(0, "pack latest --out a.tgz");
    let unpack = "mkdir away && tar xf a.tgz -C away --strip-components 1 && rm -r runs store.py system.toml";
    output(0, &mut place.shell(unpack));
    let report = place.read("away/REPORT.md");
    has(
        &report,
        &[
            "acknowledged writes",
            rates,
            "python3 store.py $BUG",
            "schism run . --from-disks",
        ],
    );
    for (flags, code, part) in [
        ("--from-disks", 1, "The disks show it again: they lack"),
        ("--against bug=none -j3", 0, "FIXED (p = "),
        (
            "--options bug=none --against bug=does-not-sync",
            1,
            "NOT FIXED",
        ),
        ("--against bug=none --time 1ms", 125, "CANNOT TELL"),
    ] {
        has(
            &place.lab_run(code, &format!("run away --yes {flags}")),
            &[part],
        );
    }
}

#[test]
fn a_stuck_node_is_diagnosed_and_the_printed_command_finds_its_secret() {
    let keys = "nodes = 1\nexplore.recovery = '3s'\noptions.secret = 'open-sesame'\nsteps.diagnose = 'echo stuck with $SECRET'";
    let changes = [
        ("nodes = 1", keys),
        (
            "data = json",
            "again = Path('wal').exists() and os.environ['SECRET'].endswith('sesame')\ndata = json",
        ),
        (
            "with lock:",
            "if again and self.command != 'GET': return self.send_error(503)\n        with lock:",
        ),
    ];
    let place = run(
        STORE,
        &changes,
        "--only all-killed",
        1,
        &["No write succeeded"],
    );
    has(
        &place.read("runs/latest/diagnosis/n1.txt"),
        &["python3: ", "stuck with ***"],
    );
    assert!(!place.read("runs/latest/plan.toml").contains("sesame"));
    let verdict = place.json("runs/latest/verdict.json");
    let again = format!(
        "mkdir away && cd away && {}",
        verdict["reproduce"][1].as_str().unwrap()
    );
    output(1, &mut place.shell(&again));
}
