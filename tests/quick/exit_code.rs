//! One decision: commands, JUnit, summaries and pages agree, and only evidence makes a pass.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use checkers::history::{Kind, Op, Value};
use schism::run::simulate::in_memory;
use schism::trial::Scenario;

use crate::support::place::{Place, leave};
use crate::support::program::{has, output, unwrapped};

const LOAD: &str = "load = { time = '1s', rate = 300, clients = 4 }\n";
const LOSSY: &str = "leader-follower = { ack = 'async', ship-interval-ms = 100 }\n\
    fault = [{ kind = 'kill', target = 'leader', at = '450ms', for = '300ms', promote-after = '100ms' }]\n";

fn trial(name: &str, more: &str) -> String {
    format!("name = '{name}'\n{LOAD}{more}")
}

#[test]
fn a_summary_names_the_violation_that_did_not_show() {
    let place = Place::new("unexpected");
    let safe = LOSSY.replace("'async', ship-interval-ms = 100", "'sync'")
        + "expect.no-lost-writes = 'violated'";
    place.file("t.toml", &trial("safe", &safe));
    place.run(1, "sim t.toml --seeds 1..1 --keep k");
    let said = place.run(0, "show k/safe");
    has(
        &said,
        &["no-lost-writes held, and the trial expects a violation."],
    );
}

#[test]
fn all_outputs_of_ci_agree_under_every_flag() {
    let place = Place::new("agree");
    let blind = trial(
        "blind",
        "expect = { no-stale-reads = 'any', no-lost-writes = 'held' }",
    );
    let blind = blind.replace("rate", "read-percent = 0, workload = 'register', rate");
    for (code, text) in [
        (0, trial("held", "")),
        (1, trial("lossy", LOSSY)),
        (2, blind),
    ] {
        place.file("t.toml", &text);
        place.run(code, "sim t.toml --seeds 1..1 --keep k");
    }
    let said = place.run(1, "ci k/lossy");
    let prints = said.split("fingerprint ").skip(1).map(|rest| &rest[..12]);
    let known = prints.map(|print| {
        format!("[[known]]\nfingerprint = '{print}'\nowner = 'storage'\nexpires = '2999-01-01'\n")
    });
    place.file("known.toml", &known.collect::<String>());
    let mut ci = place.command("ci k/lossy --known known.toml");
    let brief = output(0, ci.env_remove("SCHISM_VERBOSE"));
    assert_eq!(brief.matches("1. Lost write").count(), 1, "{brief}");
    for (column, run) in ["k/held", "k/lossy", "k/blind", "k"]
        .into_iter()
        .enumerate()
    {
        place.run(0, &format!("report {run}"));
        for (flags, codes) in [
            ("", [0, 1, 2, 1]),
            ("--expect lost-element", [1, 0, 1, 1]),
            ("--expect no-lost-writes", [0, 1, 0, 1]),
            ("--known known.toml", [0, 0, 2, 2]),
            ("--undecided fail", [0, 1, 2, 1]),
            ("--known known.toml --undecided pass", [0, 0, 0, 0]),
        ] {
            let code = codes[column];
            place.run(code, &format!("ci {run} {flags}"));
            if flags.is_empty() || flags.starts_with("--expect") {
                place.run(code, &format!("check {run} {flags}"));
            }
            let read = |file| fs::read_to_string(place.0.join(run).join(file)).unwrap();
            let xml = read("junit.xml");
            assert_eq!(xml.contains("<failure"), code == 1, "{run} {flags}: {xml}");
            assert!(code != 0 || !xml.contains("<error"), "{run} {flags}: {xml}");
            for text in [read("summary.md"), read("report.html")] {
                assert_eq!(text.matches("ed, exit ").count(), 1, "{run} {flags}");
                assert!(text.contains(&format!("ed, exit {code}")), "{run} {flags}");
            }
        }
    }
}

/// Checks a simulated run after `change`.
#[track_caller]
fn check_changed(name: &str, more: &str, change: fn(&mut Vec<Op>), code: i32) -> String {
    let (place, text) = (Place::new(name), trial(name, more));
    let mut ops = in_memory(&Scenario::parse(&text, Path::new("t.toml")).unwrap()).ops();
    change(&mut ops);
    leave(&place.0.join("run"), &text, &ops, "{}");
    unwrapped(&place.run(code, "check run"))
}

#[test]
fn any_is_not_met_by_a_run_that_was_cut_short_and_hides_no_other_claim() {
    let any = format!("{LOSSY}expect.linearizable = 'any'");
    check_changed("short", &any, |ops| drop(ops.pop()), 2);
    has(
        &check_changed("other", &any, |_| {}, 0),
        &["Not in [expect]: no-lost-writes"],
    );
    check_changed(
        "excused",
        &format!("{LOSSY}expect.no-crash = 'any'"),
        |_| {},
        1,
    );
}

#[test]
fn a_violation_is_reported_in_a_run_that_is_not_valid() {
    let fail = |ops: &mut Vec<Op>| ops.last_mut().unwrap().error = Some("a host went".into());
    has(
        &check_changed("invalid", LOSSY, fail, 3),
        &["NOT VALID", "writes were lost", "lost-element"],
    );
}

#[test]
fn missing_evidence_is_undecided_with_its_reason() {
    let blank = |ops: &mut Vec<Op>| {
        ops.iter_mut().find(|op| op.f == "evidence").unwrap().value = Value::Nil
    };
    has(&check_changed("blank", "", blank, 2), &["did not settle"]);
    let refuse = |ops: &mut Vec<Op>| {
        for op in ops
            .iter_mut()
            .filter(|op| op.f == "read" && op.kind == Kind::Ok)
            .skip(5)
        {
            (op.kind, op.value, op.error) = (Kind::Fail, Value::Nil, Some("MOVED: 7".into()));
        }
    };
    has(
        &check_changed("refused", "", refuse, 2),
        &["read operations failed while no fault", "MOVED: 7"],
    );
    let place = Place::new("few");
    place.file("t.toml", &trial("few", "").replace("300", "8"));
    has(
        &place.run(2, "sim t.toml --seeds 1..1"),
        &["needs 10 acknowledged writes"],
    );
}

#[test]
fn final_reads_that_disagree_in_a_file_are_no_pass() {
    let place = Place::new("disagree");
    let calls = [
        ("write", 1, 1),
        ("read", 1, 1),
        ("write", 1, 2),
        ("final-read", 1, 1),
        ("final-read", 2, 2),
    ];
    let lines = (1..).zip(calls).map(|(at, (f, node, value))| {
        // A final read of the writer itself would be an ordinary read.
        let client = if f == "final-read" { "operator" } else { "a" };
        format!(r#"{{"client":"{client}","node":"n{node}","f":"{f}","key":"x","value":{value},"start":{at}0,"end":{at}5,"type":"ok"}}"#)
    });
    place.file("h.jsonl", &lines.collect::<Vec<_>>().join("\n"));
    has(&place.run(1, "check h.jsonl"), &["n1 differs from n2"]);
    place.run(
        2,
        "check h.jsonl --expect linearizable --expect no-lost-writes",
    );
}

#[test]
fn sim_resumes_only_the_same_trial() {
    let (place, command) = (Place::new("sim-into"), "sim t.toml --seeds 1..2 --into c");
    place.file("t.toml", &trial("t", ""));
    place.run(0, command);
    place.file("t.toml", &trial("t", LOSSY));
    has(&place.run(3, command), &["other trials"]);
}

/// A store in the memory of its only client. Its queue refuses the third dequeue of a drain.
const CLIENT: &str = "import inspect, os, schism
assert not os.path.exists('broken')
held, queues, drained = {}, {}, []
class Client:
    def __init__(self, node, run): pass
    def read(self, key): return held.get(key)
    def write(self, key, value): held[key] = value
    def enqueue(self, key, value): queues.setdefault(key, []).append(value)
    def dequeue(self, key):
        if inspect.currentframe().f_back.f_code.co_name != '<lambda>': return None
        drained.append(key)
        if len(drained) == 3: raise schism.Fail('busy')
        return queues[key].pop(0) if queues.get(key) else None
schism.serve(Client)
";

fn attach(place: &Place, workload: &str) -> TcpListener {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    place.file(
        "schism.py",
        include_str!("../../examples/clients/schism.py"),
    );
    place.file("client.py", CLIENT);
    place.file("s.toml", &format!("name = 's'\nport = {port}\nsteps.ready = 'true'\nclient.program = ['python3', 'client.py']\nhost = [{{ name = 'n1', via = 'local' }}]"));
    place.file("t.toml", &format!("name = 't'\nsystem = 's.toml'\nload = {{ workload = '{workload}', clients = 1, time = '3s', timeout = '30s' }}"));
    listener
}

#[track_caller]
fn run(place: &Place, code: i32, arguments: &str) -> String {
    let mut command = place.command(&format!("run t.toml --yes --progress none {arguments}"));
    output(code, command.env("PATH", "/usr/bin:/bin"))
}

#[test]
fn run_resumes_only_the_same_programs_and_repeats_what_was_not_valid() {
    let place = Place::new("run-into");
    // As with a hosted service, nothing listens on the port of its file.
    drop(attach(&place, "register"));
    let part = "--seeds 1..2 --into c --part 1/2";
    place.file("broken", "");
    run(&place, 3, part);
    fs::remove_file(place.0.join("broken")).unwrap();
    run(&place, 0, part);
    has(&run(&place, 0, part), &["did not run again"]);
    has(
        &run(&place, 3, "--seeds 1..1 --into c"),
        &["other trials or seeds"],
    );
    has(&place.run(3, "check c/t-s1 c"), &["runs are missing"]);
    place.run(3, "ci c");
    has(&place.read("c/junit.xml"), &["errors=\"1\""]);
    place.file("client.py", &CLIENT.replace("held[key] = value", "pass"));
    has(&run(&place, 3, part), &["another version"]);
}

#[test]
fn a_drain_that_is_refused_half_way_loses_nothing() {
    let place = Place::new("drain");
    let _port = attach(&place, "queue");
    has(
        &run(&place, 2, "--expect queue"),
        &["queue must hold, and is undecided"],
    );
}

#[test]
fn an_error_of_a_driver_without_a_message_is_named() {
    let place = Place::new("silent-error");
    let _port = attach(&place, "register");
    let client = CLIENT.replace("run): pass", "run): raise ConnectionError()");
    place.file("client.py", &client);
    has(&run(&place, 4, ""), &["ConnectionError()"]);
}

#[test]
fn a_campaign_stops_when_an_attached_system_does_not_recover() {
    let place = Place::new("unsafe");
    let _port = attach(&place, "register");
    place.file(
        "client.py",
        &CLIENT.replace(
            "held[key] = value",
            "assert not key.endswith('r0'); held[key] = value",
        ),
    );
    let trial = place.read("t.toml");
    place.file(
        "t.toml",
        &trial.replace("time = '3s'", "time = '3s', recovery = '1s'"),
    );
    has(
        &run(&place, 1, "--seeds 1..3 --jobs 3"),
        &["after 1 of 3 runs", "may not have recovered"],
    );
}
