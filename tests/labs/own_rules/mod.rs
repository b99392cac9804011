//! A system's own load generator, invariants and assertions.

use crate::support::place::Place;
use crate::support::program::{has, output};

const KILL: &str = "fault = [{ kind = 'kill', target = 'all', at = '2s', for = '300ms' }]\nload.until-recovered = true\nload.time = '1m'\n";

#[test]
fn pgbench_keeps_its_invariant_until_the_transfer_is_split() {
    let place = Place::new("own-pgbench");
    let run = concat!(
        "run ",
        env!("CARGO_MANIFEST_DIR"),
        "/examples/pgbench/system.toml --only all-killed"
    );
    has(&place.lab_says(0, run), &["HELD"]);
    has(
        &place.lab_says(1, &format!("{run} --options script=split")),
        &["The invariant total did not hold on n1", ", not 1000"],
    );
}

/// A file server. Its file `starts` has a letter for each start.
fn files(name: &str, more: &str, trial: &str) -> Place {
    let place = Place::new(name);
    place.file("ask.sh", "curl -s $ADDRESS:$PORT || true");
    let load = if more.contains("load.run") {
        ""
    } else {
        "load.run = 'curl -fsS $ADDRESS:$PORT/starts'"
    };
    place.file("system.toml", &format!("name = 'files'\nport = 7000\nnodes = 1\nexplore.recovery = '3s'\nprocess.run = 'printf x >>starts; exec python3 -m http.server $PORT'\n{load}\n{more}"));
    place.file(
        "t.toml",
        &format!("name = 't'\nsystem = 'system.toml'\nload.rate = 30\n{trial}"),
    );
    place
}

#[test]
fn a_broken_invariant_is_told_from_one_that_could_not_be_asked() {
    for (invariant, code, words) in [
        ("run = 'test -e ask.sh'", 0, "invariants"),
        (
            "run = 'curl -fsS $ADDRESS:$PORT/starts | cut -c1', prints = 'x'",
            0,
            "invariants",
        ),
        (
            "run = 'curl -fsS $ADDRESS:$PORT/starts', prints = 'x'",
            1,
            "it printed xx, not x.",
        ),
        (
            "run = '! grep xx starts', here = false, when = 'settled'",
            1,
            "had settled: it printed xx.",
        ),
        (
            "run = '! grep xx starts || exit 2', here = false",
            2,
            "could not be asked in the end",
        ),
        (
            "run = '! grep xx starts >&2', here = false",
            2,
            "a violation or an outage",
        ),
    ] {
        // Expecting something else waives no invariant.
        let place = files(
            "own-asked",
            &format!("invariant.once = {{ {invariant} }}"),
            &format!("{KILL}load.recovery = '5s'\nexpect.no-crash = 'held'"),
        );
        for command in ["run t.toml", "check runs/latest"] {
            let said = place.lab_says(code, command);
            has(&said, &[words]);
            assert!(!said.contains("rule itself"), "{said}");
        }
    }
}

#[test]
fn commands_that_show_nothing_are_refused_before_any_fault() {
    for (line, words) in [
        (
            "invariant.a.run = 'echo 7; false'",
            "(it printed 7), so the rule itself may be wrong",
        ),
        ("invariant.a.run = 'no-such-program'", "could not be asked"),
        (
            "invariant.a.run = 'curl -s $ADDRESS:$PORT || true'",
            "also holds without a server",
        ),
        (
            "invariant.a = { run = 'curl -s ${ADDRESS}:${PORT}/starts | wc -w', prints = '1' }",
            "reports a violation without a server",
        ),
        (
            "invariant.a.run = 'sh ask.sh'",
            "also holds without a server",
        ),
        (
            "load.run = 'curl -s $ADDRESS:$PORT || true'",
            "also succeeds without a server",
        ),
        (
            "load.run = 'echo done: 0'\nload.proof = 'done: [1-9]'",
            "does not match load.proof",
        ),
        ("load.run = 'sleep 60'", "make it a batch"),
    ] {
        has(
            &files("own-refused", line, KILL).lab_says(3, "run t.toml"),
            &[words],
        );
    }
}

#[test]
fn a_generator_beside_a_client_must_work_too() {
    let place = Place::new("own-beside");
    place.file(
        "server",
        include_str!("../../releases/f815ff6/systems/in-place/server"),
    );
    place.file("t.toml", "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', clients = 2, rate = 50, time = '4s', timeout = '3s' }");
    for (first, code, words) in [
        ("true", 0, "linearizable"),
        ("mkdir once", 2, "no batch of load.run"),
    ] {
        let own = format!(
            "load.run = '{first}; curl -fsS -X PUT -d 7 $ADDRESS:$PORT/a'\ninvariant.a = {{ run = 'curl -fsS $ADDRESS:$PORT/a', prints = '7' }}\n"
        );
        place.file(
            "system.toml",
            &(own + include_str!("../../releases/f815ff6/systems/in-place/system.toml")),
        );
        has(&place.lab_says(code, "run t.toml"), &[words, "invariants"]);
    }
}

/// `build` makes the program `server`, whose assertion fails only before its first restart.
fn assertions_count(place: &Place, build: &str, source: &str) {
    output(0, &mut place.shell(build));
    place.file(
        "t.toml",
        &format!(
            "name = 't'\nsystem = 'system.toml'\nload.rate = 30\n{}",
            KILL.replace("'kill'", "'power-loss'")
        ),
    );
    for (most, code, words) in [
        (1_000_000, 0, "assertions".to_owned()),
        (3, 1, format!("\"few requests\" failed on n1, in {source}:")),
    ] {
        place.file("system.toml", &format!(
"name = 'asserting'\nport = 7000\nnodes = 1\nimage.program = 'server'\nprocess.user = 'nobody'\nload.run = 'curl -fsS $ADDRESS:$PORT'\n\
             process.run = 'most={most}; mkdir started || most=1000000; sync .; exec server $ADDRESS:$PORT $most'"));
        has(
            &place.lab_says(code, "run t.toml"),
            &[&words, "Assertions not reached: \"overflow\"."],
        );
    }
}

#[test]
fn assertions_of_the_rust_sdk_count() {
    let place = Place::new("own-rust-sdk");
    place.file("server.rs", include_str!("server.rs"));
    place.file("Cargo.toml", "package = { name = 'server', edition = '2021' }\nbin = [{ name = 'server', path = 'server.rs' }]\ndependencies = { antithesis_sdk = '=0.4.0', serde_json = '1' }");
    let target = concat!(env!("CARGO_TARGET_TMPDIR"), "/programs");
    assertions_count(
        &place,
        &format!("cargo build --target-dir '{target}'; cp '{target}/debug/server' ."),
        "server.rs",
    );
}

#[test]
fn assertions_of_the_go_sdk_count() {
    let place = Place::new("own-go-sdk");
    place.file("server.go", include_str!("server.go.txt"));
    assertions_count(
        &place,
        "go mod init server; go get github.com/antithesishq/antithesis-sdk-go@v0.9.0; CGO_ENABLED=0 go build",
        "server.go",
    );
}

#[test]
fn assertions_of_the_python_sdk_count_in_a_load_generator() {
    let load = "client.drivers.wheels = ['antithesis[]==0.4.0']\nload.copies = 1\nload.run = 'curl -fsS $ADDRESS:$PORT/starts; python3 load.py'";
    let place = files("own-python-sdk", load, KILL);
    place.file("load.py", "import os\nfrom antithesis.assertions import always\nalways(False, 'names match', {'name': os.fsdecode(b'\\xff')})");
    let said = place.lab_says(1, "run t.toml");
    has(
        &said,
        &["\"names match\" failed on the control node, in load.py:3"],
    );
}
