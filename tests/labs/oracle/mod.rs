//! The oracle of the harness: whole runs on hosts against `store.py`, whose ledger says what really
//! happened. `SCHISM_ORACLE_SEEDS=1..200` chooses the seeds.

mod case;
mod deployed;
mod standard;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;
use std::sync::Mutex;

use case::{Case, Mistake};
use deployed::Deployed;

use crate::support::place::Place;
use crate::support::program::{has, unwrapped};

const SCHISM: &str = env!("CARGO_BIN_EXE_schism");

/// Runs the trial on the first `$1` hosts of a lab, and fetches the ledgers without schism's help.
const IN_LAB: &str = r#"
inventory=${SCHISM_LAB_INVENTORY%/*}/nodes.toml
awk -v most=$1 '/^\[\[host/ { hosts++ } hosts <= most' "$SCHISM_LAB_INVENTORY" >"$inventory"
{ echo "inventory = '$inventory'"; cat trial; } >trial.toml
"$0" run trial.toml --progress none >said 2>&1
code=$?
for node in $(seq -f n%g $1); do
  ssh -F "${SCHISM_LAB_INVENTORY%/*}/ssh_config" $node 'touch /var/log/ledger; cat /var/log/ledger' || exit 99
done >ledger
exit $code
"#;

struct Outcome {
    code: i32,
    said: String,
    accuses: bool,
    /// The ledger shows the defect.
    is_defective: bool,
    /// It dropped acknowledged writes, even if a copy survived.
    has_dropped: bool,
    place: Place,
}

fn shows_defect(ledger: &str) -> bool {
    let noted = |word| -> BTreeSet<&str> {
        ledger
            .lines()
            .filter_map(|line| line.strip_prefix(word))
            .collect()
    };
    !noted("defect").is_empty()
        || !noted("acknowledged").is_subset(&noted("stored"))
        || !noted("skipped").is_disjoint(&noted("stored"))
}

fn run(system: &str, trial: &str) -> Outcome {
    let place = Place::new("oracle");
    let files = [
        ("store.py", include_str!("store.py")),
        ("parts.py", include_str!("parts.py")),
        ("system.toml", system),
        ("trial", trial),
    ];
    for (name, text) in files {
        place.file(name, text);
    }
    let schism = |arguments: &[&str]| {
        Command::new(SCHISM)
            .env("SCHISM_VERBOSE", "1")
            .args(arguments)
            .current_dir(&place.0)
            .output()
            .unwrap()
    };
    let nodes = if system.contains("[role.") { 7 } else { 3 };
    let [hosts, nodes] =
        [nodes + u8::from(system.contains("10.77.0.4")), nodes].map(|count| count.to_string());
    let output = schism(&[
        "lab", "exec", "--nodes", &hosts, "--", "sh", "-c", IN_LAB, SCHISM, &nodes,
    ]);
    let read = |name| fs::read_to_string(place.0.join(name)).unwrap_or_default();
    let (code, said, ledger) = (output.status.code().unwrap(), read("said"), read("ledger"));
    assert!(code <= 4, "{output:?}\n{said}");
    for again in ["check", "ci"] {
        assert_eq!(
            schism(&[again, "latest"]).status.code(),
            Some(code),
            "{again}: {said}"
        );
    }
    let verdict = place.json("runs/latest/verdict.json");
    Outcome {
        code,
        said,
        accuses: code == 1 || !verdict["findings"].as_array().unwrap().is_empty(),
        is_defective: shows_defect(&ledger),
        has_dropped: ledger.contains("dropped"),
        place,
    }
}

#[test]
fn verdicts_agree_with_the_ledger() {
    let seeds = std::env::var("SCHISM_ORACLE_SEEDS").unwrap_or_else(|_| "1..10".into());
    let (first, last) = seeds.split_once("..").unwrap();
    let seeds = Mutex::new(first.parse::<u64>().unwrap()..=last.parse().unwrap());
    let next = || seeds.lock().unwrap().next();
    let runs = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..checkers::cores() {
            scope.spawn(|| {
                for case in std::iter::from_fn(next).map(Case::draw) {
                    let outcome = run(&case.system(), &case.trial());
                    runs.lock().unwrap().push((
                        format!("{case:?}"),
                        case.defect,
                        case.mistake,
                        outcome,
                    ));
                    // Seven hosts take longer, so there are fewer of these.
                    if case.seed % 3 == 0 {
                        let case = Deployed::draw(case.seed);
                        let outcome = run(&case.system(), &case.trial());
                        runs.lock().unwrap().push((
                            format!("{case:?}"),
                            case.defect,
                            Mistake::None,
                            outcome,
                        ));
                    }
                }
            });
        }
    });
    const CORRECT: &str = "correct store and set-up";
    let (mut counts, mut wrong) = (BTreeMap::<_, [usize; 5]>::new(), 0);
    let (mut defective, mut found) = (0_usize, 0);
    let mut kept = Vec::new();
    for (case, defect, mistake, outcome) in runs.into_inner().unwrap() {
        let truth = match (outcome.is_defective, defect, mistake) {
            (true, defect, _) => defect,
            (false, "none", Mistake::None) => CORRECT,
            (false, "none", _) => "correct store, wrong set-up",
            (false, ..) => "defect not triggered",
        };
        counts.entry(truth).or_default()[usize::try_from(outcome.code).unwrap()] += 1;
        let is_wrong = match outcome.is_defective {
            true => outcome.code == 0,
            false => outcome.accuses && !outcome.has_dropped,
        };
        // These two make a run undecided, since a wrong step looks the same.
        let is_provable =
            outcome.is_defective && !["stays-down", "second-leader"].contains(&defect);
        defective += usize::from(is_provable);
        found += usize::from(is_provable && outcome.code == 1);
        wrong += usize::from(is_wrong);
        if is_wrong || truth == CORRECT && outcome.code != 0 {
            println!("{case}: {truth}\n{}", outcome.said);
            kept.push(outcome.place);
        }
    }
    println!("{:30}runs with exit code 0 to 4", "ledger");
    for (truth, codes) in &counts {
        println!("{truth:30}{codes:3?}");
    }
    assert_eq!(wrong, 0, "false passes and false accusations");
    let correct = counts.get(CORRECT).copied().unwrap_or_default();
    // A harness that never decides is never wrong.
    let floor = (correct.iter().sum::<usize>() * 98).div_ceil(100).max(1);
    assert!(correct[0] >= floor, "too few correct runs held");
    assert!(
        found >= defective.div_ceil(2).max(1),
        "too few defects were found"
    );
}

#[track_caller]
fn assert_says(system: &str, trial: &str, code: i32, parts: &[&str]) {
    let outcome = run(system, trial);
    assert_eq!(outcome.code, code, "{}", outcome.said);
    has(&unwrapped(&outcome.said), parts);
    crate::support::stored::keep(&outcome.place, code, parts);
}

#[track_caller]
fn assert_case(case: &Case, code: i32, parts: &[&str]) {
    assert_says(&case.system(), &case.trial(), code, parts);
}

#[test]
fn a_partition_cuts_a_second_network_and_a_late_loss_is_found() {
    let case = Case::new("loses-later", Mistake::SecondNetwork, "partition");
    let system = case.system();
    let lines = system
        .lines()
        .filter(|line| !line.starts_with("settled") && !line.starts_with("state"));
    assert_says(
        &lines.collect::<Vec<_>>().join("\n"),
        &case.trial(),
        1,
        &["writes were lost"],
    );
}

#[test]
fn a_kill_reaches_the_server_behind_wrappers() {
    assert_case(&Case::new("none", Mistake::Wrappers, "kill"), 0, &["HELD"]);
}

#[test]
fn a_signal_to_the_wrong_process_is_not_valid() {
    for fault in ["kill", "pause"] {
        assert_case(
            &Case::new("none", Mistake::WrongProcess, fault),
            3,
            &["still answers on port 7000"],
        );
    }
}

#[test]
fn a_promotion_must_make_a_leader() {
    assert_case(
        &Case::new("none", Mistake::Idle("promote"), "kill"),
        3,
        &["leads did not confirm"],
    );
}

#[test]
fn a_crash_is_found_with_its_log_although_a_supervisor_hides_it() {
    let case = Case::new("crashes", Mistake::Supervisor, "partition");
    assert_case(&case, 1, &["n3 crashed", "panic: on purpose"]);
}

#[test]
fn a_crash_that_a_supervisor_hides_during_a_restart_is_no_pass() {
    let case = Case::new("none", Mistake::Supervisor, "kill");
    // After the kill, a process listens for a moment and ends before the server starts.
    let listen = "import socket, sys, time; s = socket.create_server((sys.argv[1], int(sys.argv[2]))); time.sleep(1.5)";
    let crash = format!(
        "[ ! -e started ] || {{ python3 -c \"{listen}\" $4 $5; sleep 1.5; }}; touch started; for try"
    );
    let system = case.system().replace("for try", &crash);
    assert_says(&system, &case.trial(), 2, &["was replaced by another"]);
}

#[test]
fn a_crash_before_the_server_listens_shows_in_its_log() {
    let case = Case::new("none", Mistake::Supervisor, "kill");
    let crash = "[ ! -e started ] || python3 -c \"import os; os.abort()\"; touch started; for try";
    let system = case.system().replace("for try", crash);
    assert_says(&system, &case.trial(), 1, &["crashed", "Aborted"]);
}

#[test]
fn a_cluster_that_takes_no_more_writes_violates_recovers() {
    let case = Case::new("never-recovers", Mistake::None, "kill");
    assert_case(
        &case,
        1,
        &["No write succeeded after healing", "no majority"],
    );
}

#[test]
fn replicas_that_differ_are_named_and_pass_only_if_they_may() {
    let case = Case {
        elects: false,
        ..Case::new("diverges", Mistake::None, "kill")
    };
    let trial = case.trial().replace("'8s'", "'1s'");
    let calm = trial.split("[[fault]]").next().unwrap();
    let parts = ["n3 differs from n1, n2", "No fault was injected"];
    assert_says(&case.system(), calm, 2, &parts);
    assert_says(
        &format!("options.may-differ = true{}", case.system()),
        calm,
        0,
        &parts,
    );
    // Without a read of its own, the final read at n3 is an ordinary one.
    let system = case
        .system()
        .replace("\nread =", "\n#")
        .replace("final-read =", "read =");
    assert_says(&system, calm, 1, &["stale"]);
}

/// A trial without faults.
fn calm(case: &Case) -> String {
    let trial = case.trial();
    trial.split("[[fault]]").next().unwrap().to_owned()
}

#[test]
fn lasting_divergence_of_unacknowledged_writes_is_a_violation() {
    let case = Case::new("diverges-unacknowledged", Mistake::None, "kill");
    // No client ever sees these writes.
    let trial = calm(&case) + "read-percent = 0";
    let parts = ["n3 differs from n1, n2", "Neither had changed for"];
    assert_says(&case.system(), &trial, 1, &parts);
}

#[test]
fn replicas_whose_states_never_become_equal_are_watched_until_they_are_stuck() {
    let case = Case::new("diverges-unacknowledged", Mistake::None, "kill");
    assert!(case.system().contains("\nstate = "));
    let trial = calm(&case).replace("'8s'", "'10s'") + "read-percent = 0";
    let outcome = run(&case.system(), &trial);
    let verdict = outcome.place.json("runs/latest/verdict.json");
    let stuck = verdict["figures"]["evidence"]["stuck"].as_bool();
    assert_eq!((outcome.code, stuck), (1, Some(true)), "{}", outcome.said);
}

#[test]
fn a_node_that_stays_down_is_in_the_headline_although_it_is_not_read() {
    let case = Case {
        victim: 1,
        ..Case::new("stays-down", Mistake::Missing("settled"), "partition")
    };
    let system = format!("client.final-reads = 'leader'{}", case.system());
    let parts = ["After healing n1 did not recover.", "n1 did not get ready"];
    assert_says(&system, &case.trial(), 2, &parts);
}

#[test]
fn a_second_leader_is_in_the_headline_also_among_equals() {
    let case = Case::new("second-leader", Mistake::None, "partition");
    for equals in [false, true] {
        let system = format!("equals = {equals}{}", case.system());
        let parts = ["After healing n1 and n", "each say that they lead."];
        assert_says(&system, &case.trial(), 2, &parts);
    }
}

#[test]
fn reads_that_other_nodes_serve_do_not_show_convergence() {
    let case = Case::new("diverges", Mistake::Missing("state"), "kill");
    let system = case
        .system()
        .replace("final-read =", "#")
        .replace("/read/", "/quorum/");
    let trial = format!("expect.convergence = 'held'\n{}", calm(&case));
    assert_says(&system, &trial, 2, &["followers may have forwarded"]);
}

#[test]
fn more_time_is_not_advised_where_it_cannot_help() {
    let case = Case::new("none", Mistake::None, "kill");
    let (system, trial) = (case.system(), calm(&case).replace("'8s'", "'1s'"));
    for (system, remedy) in [
        (system.replace("final-read =", "#"), "client.final-reads"),
        (system.replace("exit 1 ;;", "exit 22 ;;"), "with status 1"),
        (
            Case::new("none", Mistake::Idle("leads"), "kill").system(),
            "each say that they lead",
        ),
    ] {
        let outcome = run(&system, &trial);
        let said = unwrapped(&outcome.said);
        assert!(outcome.code == 2 && said.contains(remedy), "{said}");
        assert!(
            !said.contains("load.recovery") && !said.contains("did not recover"),
            "{said}"
        );
    }
}

#[test]
fn a_command_whose_effect_ends_early_is_not_valid() {
    let case = Case::new("none", Mistake::None, "command");
    let command = "run = 'touch /tmp/a'\nundo = 'true'\nproof = 'rm /tmp/a'\n";
    assert_says(
        &case.system(),
        &(case.trial() + command),
        3,
        &["proof failed before it was undone"],
    );
}

#[test]
fn a_partition_that_drops_nothing_of_the_system_is_not_valid() {
    // Each node is its own majority.
    let case = Case {
        elects: false,
        ..Case::new("none", Mistake::Missing("promote"), "partition")
    };
    let system = case
        .system()
        .replace(" $ADDRESSES &", " $ADDRESS $ADDRESS $ADDRESS &");
    let trial = case.trial().replace("'8s'", "'1s'");
    assert_says(&system, &trial, 3, &["dropped no packet of the system"]);
}

#[test]
fn a_partition_cuts_traffic_that_hosts_forward_to_containers() {
    const CONTAINER: &str = "
setsid unshare -n sleep 600 &
box=$!
for try in $(seq 100); do [ /proc/$box/ns/net -ef /proc/self/ns/net ] || break; sleep 0.1; done
ip link add outer type veth peer name inner netns $box
ip address add 10.79.$INDEX.1/24 dev outer; ip link set outer up
nsenter -t $box -n sh -c 'ip address add 10.79.$INDEX.2/24 dev inner; ip link set inner up
  ip route add 10.77.0.0/24 via 10.79.$INDEX.1'
echo 1 >/proc/sys/net/ipv4/ip_forward
nft -f - <<END
table ip nat {
  chain in { type nat hook prerouting priority -100; ip daddr $ADDRESS tcp dport != 22 dnat to 10.79.$INDEX.2; }
  chain own { type nat hook output priority -100; ip daddr $ADDRESS tcp dport != 22 dnat to 10.79.$INDEX.2; }
  chain out { type nat hook postrouting priority 100; oif eth0 masquerade; }
}
END
ADDRESSES=$(echo $ADDRESSES | sed s/$ADDRESS/0.0.0.0/) ADDRESS=0.0.0.0
setsid nsenter -t $box -n";
    let case = Case::new("loses", Mistake::None, "partition");
    assert_says(
        &case.system().replace("setsid", CONTAINER),
        &case.trial(),
        1,
        &["writes were lost"],
    );
}

#[test]
fn a_delay_that_misses_the_network_of_replication_is_not_valid() {
    let case = Case::new("none", Mistake::SecondNetwork, "slow");
    assert_says(
        &case.system(),
        &(case.trial() + "up-to-ms = 50"),
        3,
        &["does not cover"],
    );
}
