//! Whole runs in a lab. `subject.py` logs what it felt, which schism does not read.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::support::place::Place;
use crate::support::program::{has, trial};

const SUBJECT: &str = concat!(
    "system = '",
    env!("CARGO_MANIFEST_DIR"),
    "/tests/labs/faults/system.toml'\n",
    "lab.nodes = 1\nload = { workload = 'register', clients = 2, rate = 40, time = '7s', timeout = '2s' }\n"
);

/// The subject with a load that ends after its faults.
fn until_recovered() -> String {
    SUBJECT.replace("time = '7s'", "time = '2m', until-recovered = true")
}

struct Run {
    place: Place,
    said: String,
}

impl Run {
    /// `check` must come to the same verdict later.
    #[track_caller]
    fn new(name: &str, code: i32, settings: &str, faults: &[&str]) -> Self {
        let place = Place::new(name);
        place.file("t.toml", &trial(settings, faults));
        let said = place.lab_says(code, "run t.toml");
        place.run(code, "check runs/latest");
        Self { place, said }
    }

    fn logged(&self, event: &str) -> Vec<Value> {
        let log = self.place.read("runs/latest/nodes/n1/subject");
        let lines = log.lines().flat_map(serde_json::from_str::<Value>);
        lines.filter(|line| line["event"] == event).collect()
    }

    fn proofs(&self, name: &str) -> Vec<String> {
        let verdict = self.place.json("runs/latest/verdict.json");
        let faults = verdict["faults"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|fault| fault["fault"] == name);
        faults
            .filter_map(|fault| Some(fault["done"]["proof"].as_str()?.to_owned()))
            .collect()
    }
}

/// Uncorrected, a wait would take an hour or no time.
#[test]
fn timed_waits_keep_their_length_and_the_process_is_restored() {
    let run = Run::new(
        "faults-clock",
        0,
        &until_recovered(),
        &[
            "name = 'ahead', kind = 'clock', target = 'all', by-ms = 3600000, at = '1s', for = '40s', heal-when.writes-after = 'back', heal-delay = '1s'",
            "name = 'back', kind = 'clock', target = 'all', by-ms = -3600000, when.start-of = 'ahead', delay = '1500ms', for = '2s'",
        ],
    );
    let mut samples = run.logged("sample");
    samples.retain(|sample| sample["hours_ahead"][0] == sample["hours_ahead"][1]);
    let mut offsets: Vec<&Value> = samples
        .iter()
        .map(|sample| &sample["hours_ahead"][0])
        .collect();
    offsets.dedup();
    assert_eq!(json!(offsets), json!([0, 1, -1, 1, 0]));
    assert!(
        samples
            .iter()
            .all(|sample| sample["wait_ms"].as_u64() >= Some(99)),
        "{samples:?}"
    );
    let (first, last) = (&samples[0], samples.last().unwrap());
    assert!(samples.iter().any(|sample| sample["vdso"] != first["vdso"]));
    assert_eq!(
        (&last["traced"], &last["vdso"]),
        (&json!(false), &first["vdso"])
    );
}

#[test]
fn a_time_that_contradicts_the_clock_voids_the_run_and_no_answer_does_not() {
    let run = |code, step| {
        Run::new(
            &format!("faults-time-{code}"),
            code,
            &format!("{}options.shows = '{step}'", until_recovered()),
            &["kind = 'clock', target = 'all', by-ms = 3600000, at = '1s', for = '2s'"],
        )
    };
    assert!(run(0, "false").proofs("clock")[0].contains("n1 reads the clocks"));
    assert!(
        run(3, "date +%s%3N")
            .said
            .contains("it was to be ahead of its host")
    );
}

#[test]
fn a_slow_disk_and_a_wrong_clock_outlast_a_pause_and_a_restart() {
    let run = Run::new(
        "faults-disk",
        0,
        &until_recovered(),
        &[
            "kind = 'disk-slow', target = 'all', name = 'd', sync-ms = 400, at = '500ms', for = '60s', heal-when.end-of = 'c'",
            "kind = 'clock', target = 'all', by-ms = 3600000, name = 'c', rate-percent = -50, when.start-of = 'd', for = '60s', heal-when.writes-after = 'k', heal-delay = '4s'",
            "name = 'p', kind = 'pause', target = 'all', when.start-of = 'c', delay = '1s', for = '500ms'",
            "name = 'k', kind = 'kill', target = 'all', when.end-of = 'p', for = '300ms'",
        ],
    );
    let log = run.place.read("runs/latest/nodes/n1/subject");
    let after_restart = log.rsplit("recovering").next().unwrap().lines();
    let mut samples: Vec<Value> = after_restart.flat_map(serde_json::from_str).collect();
    assert_eq!(samples.last().unwrap()["traced"], false);
    assert!(samples.iter().all(|sample| sample["went_back"] != true));
    samples.retain(|sample| sample["hours_ahead"] == json!([1, 1]));
    let felt_both = |sample: &&Value| {
        sample["sync_ms"].as_u64() >= Some(400) && sample["sleep_ms"].as_u64() >= Some(99)
    };
    assert!(
        samples.iter().filter(felt_both).count() > samples.len() / 2,
        "{log}"
    );
}

#[test]
fn a_fault_that_the_process_never_feels_is_no_pass() {
    let settings = format!("{SUBJECT}options.task = 'checkpoint'").replace("'7s'", "'2s'");
    for (fault, why) in [
        (
            "kind = 'disk-slow', target = 'all', at = '200ms', for = '500ms'",
            "n1 did not sync",
        ),
        (
            "kind = 'kill', target = 'that-node', when.log = 'recovering', for = '1s'",
            "its trigger did not fire",
        ),
        (
            "kind = 'action', target = 'all', at = '200ms', run = 'true', proof = 'false'",
            "its proof fails",
        ),
    ] {
        has(
            &Run::new("faults-unfelt", 3, &settings, &[fault]).said,
            &[why],
        );
    }
}

/// The second start never finishes, so the run can hold only if the node is hit during it.
#[test]
fn a_log_line_kills_a_node_that_is_recovering() {
    let run = Run::new(
        "faults-log",
        0,
        &format!("{SUBJECT}options.second-start = 'hangs'"),
        &[
            "kind = 'stop', target = 'all', at = '1s', for = '300ms'",
            "kind = 'kill', target = 'that-node', when.log = 'replay\\w+ the log', for = '300ms'",
            "kind = 'pause', target = 'that-node', when = 'starting', for = '200ms'",
        ],
    );
    assert_eq!(run.logged("SIGTERM").len(), 1);
    has(&run.proofs("stop")[0], &["exited after SIGTERM"]);
    assert_eq!(
        run.proofs("start"),
        ["n1 was hit again while it started", "n1 answers"]
    );
    has(&run.said, &["of kill fired at", "replaying the log"]);
}

#[test]
fn an_action_excuses_no_crash_and_a_stop_has_a_limit() {
    let run = Run::new(
        "faults-action",
        1,
        &format!("{}options.on-sigterm = 'ignore'", until_recovered()),
        &[
            "name = 's', kind = 'stop', target = 'all', at = '500ms', for = '300ms', grace = '500ms'",
            "name = 'a', kind = 'action', target = 'all', when.writes-after = 's', run = 'kill -9 $(cat /var/lib/subject/pid); sleep 0.3'",
            "kind = 'kill', target = 'all', when.start-of = 'a', delay = '1s', for = '300ms'",
        ],
    );
    has(&run.proofs("stop")[0], &["did not exit within 500ms"]);
    has(&run.said, &["no-crash", "has no proof"]);
}

/// An action looks at n1 after the second fault of each kind has ended, while the first is in force.
#[test]
fn two_faults_of_a_kind_overlap_on_one_node_and_end_apart() {
    let kinds = [
        (
            "partition",
            "",
            "! timeout 1 bash -c \"exec 3<>/dev/tcp/n2/22\"",
        ),
        (
            "slow",
            "up-to-ms = 20,",
            "nft list table netdev schism_slow",
        ),
        (
            "loss",
            "percent = 20,",
            "nft list table inet schism_loss | grep -q drop",
        ),
        ("throttle", "kbit-per-s = 900,", "tc qdisc | grep -q 5c:"),
        ("reset", "", "nft list table inet schism_reset"),
        (
            "pause",
            "",
            "grep -q \"^State:.T\" /proc/$(cat /var/lib/schism/node/pid)/status",
        ),
    ];
    let faults = kinds.map(|(kind, more, is_there)| {
        let fault = format!("kind = '{kind}', {more} target = ['n1']");
        // A reset would keep the system's packets from the partition.
        let at = if kind == "partition" { "200ms" } else { "2s" };
        [
            format!("{fault}, name = 'long-{kind}', at = '{at}', for = '2m'"),
            format!("{fault}, name = '{kind}', when.start-of = 'long-{kind}', for = '1s'"),
            format!("kind = 'action', target = 'that-node', when.end-of = '{kind}', run = 'sleep 2', proof = '{is_there}'"),
        ]
    });
    let faults: Vec<&str> = faults.as_flattened().iter().map(String::as_str).collect();
    let settings = "system = 'raft'\nlab.nodes = 3\nload = { time = '8s', rate = 100 }";
    let run = Run::new("faults-overlap", 0, settings, &faults);
    assert_eq!(
        BTreeSet::from_iter(kinds.map(|(kind, ..)| run.proofs(kind).len())),
        [2].into()
    );
    assert_eq!(run.proofs("action"), ["its proof succeeds on n1"; 6]);
}

#[test]
fn a_load_that_a_stall_used_up_goes_on_until_it_has_its_writes() {
    let settings = SUBJECT.replace("'7s'", "'600ms'");
    let stall = "kind = 'pause', target = 'all', at = '1ms', for = '590ms'";
    has(
        &Run::new("faults-stall", 0, &settings, &[stall]).said,
        &["HELD"],
    );
}
