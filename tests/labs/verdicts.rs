//! What passes and what does not, on a store of one node with planted defects. `tests/quick/stored.rs` has the same runs.

use crate::support::place::Place;
use crate::support::program::has;
use crate::support::stored;

const NO_SYNC: (&str, &str) = ("bug != \"does-not-sync\"", "False");
const DECLARED: &str = "promises.survives = ['power-loss', 'disk-error']";
/// Changes can use `starts`, the number of this start, and `age()`, the seconds since the first request.
const PRELUDE: &str = r#"import functools, random, time
with open("starts", "a") as file:
    starts = file.tell() + file.write("x")
    file.flush()
    os.fsync(file)
first = functools.cache(time.monotonic)
age = lambda: time.monotonic() - first()
data = json"#;

/// Makes the store refuse a request under this condition.
fn refusal(condition: &str) -> String {
    format!("if {condition}: return self.send_error(503)\n        with lock:")
}

#[track_caller]
fn assert_run(trial: &str, keys: &str, changes: &[(&str, &str)], code: i32, parts: &[&str]) {
    let place = Place::new("verdicts");
    let mut texts = [
        include_str!("crashes/store.py").to_owned(),
        format!("{keys}\n{}", include_str!("crashes/system.toml")),
    ];
    for (old, new) in [("data = json", PRELUDE)].iter().chain(changes) {
        let text = texts.iter_mut().find(|text| text.contains(old)).expect(old);
        *text = text.replace(old, new);
    }
    place.file("store.py", &texts[0]);
    place.file("system.toml", &texts[1]);
    let said = place.lab_says(code, &format!("run system.toml --only {trial}"));
    has(&said, parts);
    stored::keep(&place, code, parts);
}

#[test]
fn a_loss_that_needs_an_undeclared_fault_is_undecided() {
    let parts = [
        "UNDECIDED",
        "were lost",
        "without the fault power-loss passed",
        "control ✓ HELD",
        "add promises.survives = [\"power-loss\"]",
        "add promises.survives = []",
    ];
    assert_run("power-loss", "", &[NO_SYNC, ("> 2000", "> 1e9")], 2, &parts);
}

#[test]
fn a_loss_that_a_kill_causes_too_counts() {
    let forgets = [
        ("data.update(json.loads(line) for line in whole)", ""),
        ("> 2000", "> 1e9"),
    ];
    assert_run("power-loss", "", &forgets, 1, &["VIOLATED", "failed too"]);
}

#[test]
fn a_stale_read_before_the_fault_counts() {
    let stale = (
        "data.get(self.path)",
        "None if starts == 1 and len(data) > 30 else data.get(self.path)",
    );
    assert_run("power-loss", "", &[stale], 1, &["VIOLATED", "stale"]);
}

#[test]
fn a_survived_fault_gets_its_line() {
    let keys = "promises.workarounds = [{ note = 'Its cache is off.' }]";
    assert_run(
        "power-loss",
        keys,
        &[],
        0,
        &[
            "HELD",
            "promises.survives = [\"power-loss\"]",
            "Its cache is off.",
        ],
    );
}

#[test]
fn a_fault_waits_until_writes_are_at_stake() {
    // It stalls with everything synced, and syncs nothing after that.
    let cold = refusal("age() < 6 and len(data) > 12 and starts == 1");
    let changes = [
        (NO_SYNC.0, "len(data) <= 20"),
        ("> 2000", "> 1e9"),
        ("with lock:", &cold),
    ];
    assert_run("power-loss", DECLARED, &changes, 1, &["were lost"]);
}

#[test]
fn a_refusal_of_a_torn_write_is_undecided() {
    let changes = [
        (".split(\"\\n\")[:-1]", ".splitlines()"),
        ("> 2000", "> 1e9"),
    ];
    assert_run(
        "torn-writes",
        &format!("{DECLARED}\nexplore.recovery = '4s'"),
        &changes,
        2,
        &["n1 never starts again", "promises.except-after.no-crash"],
    );
}

#[test]
fn an_io_error_explains_no_crash_of_the_next_process() {
    let crash = "if starts == 2: print('panic: later', flush=True)\n        with lock:";
    assert_run(
        "io-errors",
        DECLARED,
        &[("with lock:", crash)],
        1,
        &["panic: later"],
    );
}

#[test]
fn a_few_successes_are_no_recovery() {
    let limps = refusal("starts > 1 and self.command == 'PUT' and random.random() < 0.9");
    let parts = ["write operations still failed"];
    assert_run(
        "all-killed",
        "timing.recovery = '6s'",
        &[("with lock:", &limps)],
        2,
        &parts,
    );
}

#[test]
fn one_failed_recovery_in_ten_counts() {
    let stuck = refusal("starts == 10");
    let parts = ["No write succeeded after healing"];
    assert_run(
        "crash-points",
        "timing.recovery = '4s'",
        &[("with lock:", &stuck)],
        1,
        &parts,
    );
}

#[test]
fn crash_points_without_a_file_are_not_tested() {
    let hides = ("bug == \"hides-files\"", "True");
    assert_run("crash-points", "", &[hides], 2, &["NOT TESTED"]);
}

/// The first of three nodes has the data, and serves only while it reaches both others.
#[test]
fn crashes_without_a_quorum_through_the_victim_are_not_tested() {
    let forwards = "import socket, urllib.request
        peers = os.environ['ADDRESSES'].split()
        if os.environ['INDEX'] != '1':
            request = urllib.request.Request(f'http://{peers[0]}:7000{self.path}', body, method=self.command)
            body = urllib.request.urlopen(request).read()
            return self.wfile.write(b'HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (len(body), body))
        for peer in peers: socket.create_connection((peer, 7000), 0.3).close()
        with lock:";
    let changes = [
        ("with lock:", forwards),
        ("nodes = 1", "nodes = 3\nclient.forwards = true"),
    ];
    let parts = ["SKIPPED", "no quorum that needed a crashed node"];
    assert_run("crash-points", "", &changes, 0, &parts);
}

#[test]
fn an_uncaught_exception_is_named_and_breaks_no_claim() {
    // Only once, since the stacks of several threads would mix.
    let raises = "with lock:
            if starts == 2 and not first.cache_info().currsize: raise KeyError(first())";
    let changes = [("data = json", PRELUDE), ("with lock:", raises)];
    // It is not stored, since a stored run has no logs.
    let (store, parts) = (crate::defaults::STORE, ["HELD", "KeyError"]);
    crate::defaults::run(store, &changes, "--only all-killed", 0, &parts);
}
