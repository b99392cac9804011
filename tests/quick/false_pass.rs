//! Runs and checks in which nothing could have been found, or in which something around the run
//! went wrong. None of them may end with exit code 0, and each must say why.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use checkers::history::{Kind, Op, Process, Value};
use schism::run::simulate::{self, in_memory};
use schism::trial::Scenario;
use serde_json::{Value as Json, json};

use crate::support::place::{Place, leave};
use crate::support::program::{ended, unwrapped};

/// Two faults and a promotion, all of which a correct system survives.
const TRIAL: &str = r#"
name = "good"
[leader-follower]
ack = "sync"
[load]
clients = 5
time = "2s"
rate = 500
[[fault]]
kind = "kill"
target = "leader"
at = "300ms"
for = "500ms"
promote-after = "100ms"
[[fault]]
kind = "kill"
target = "follower"
at = "1100ms"
for = "300ms"
"#;

/// The exit code and all that was printed.
fn schism(place: &Path, args: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_schism"));
    command.args(args.split_whitespace());
    ended(command.current_dir(place).env_clear())
}

fn assert_no_pass(place: &Path, name: &str, args: &str, reason: &str) {
    let (code, text) = schism(place, args);
    assert!((1..=64).contains(&code), "{name}: exit {code}\n{text}");
    let text = unwrapped(&text);
    // A reason may begin a sentence.
    assert!(
        text.contains(&reason[1..]),
        "{name}: no {reason:?} in\n{text}"
    );
    // Of a campaign some runs may be held.
    assert!(
        !args.starts_with("check") || !text.contains("✓ HELD"),
        "{name}:\n{text}"
    );
}

fn good() -> (Scenario, Vec<Op>, Json) {
    let plan = Scenario::parse(TRIAL, Path::new("good.toml")).expect("it is a trial");
    let simulation = in_memory(&plan);
    let ops = simulation.ops();
    let verdict =
        serde_json::to_value(simulate::verdict(&plan, simulation)).expect("it has a form in JSON");
    (plan, ops, verdict)
}

fn is_phase(op: &Op, name: &str) -> bool {
    op.f == *"phase" && op.value == Value::str(name)
}

fn phase(ops: &[Op], name: &str) -> usize {
    let found = ops.iter().position(|op| is_phase(op, name));
    found.expect("the run has this phase")
}

/// The entries of an order: when it was given, and when it was done.
fn order(ops: &[Op], f: &str, nth: usize) -> (usize, usize) {
    let entries = ops.iter().enumerate().filter(|(_, op)| op.f == *f);
    let places: Vec<usize> = entries.map(|(place, _)| place).collect();
    (places[2 * nth], places[2 * nth + 1])
}

/// The same run as if no operation of the load had been answered from an entry on.
fn unanswered_from(ops: &mut [Op], from: usize) {
    let end = phase(ops, "heal");
    for op in &mut ops[from..end] {
        if op.process != Process::Nemesis && op.kind == Kind::Ok {
            op.kind = Kind::Fail;
            op.value = Value::Nil;
            op.error = Some("refused".to_owned());
        }
    }
}

fn renumbered(mut ops: Vec<Op>) -> Vec<Op> {
    for (index, op) in ops.iter_mut().enumerate() {
        op.index = index;
    }
    ops
}

type Change = fn(&mut Vec<Op>);

/// What may go wrong around a run, as its history shows it, and the reason that is given.
#[rustfmt::skip]
const CHANGES: [(&str, &str, Change); 16] = [
    ("killed before the first fault", "ended before its time, in the phase load", |ops| {
        ops.truncate(order(ops, "kill", 0).0);
    }),
    ("killed while a fault lasts", "ended before its time, in the phase load", |ops| {
        ops.truncate(order(ops, "kill", 0).1 + 1);
    }),
    ("killed in its final reads", "ended before its time, in the phase final", |ops| {
        ops.truncate(phase(ops, "final") + 3);
    }),
    ("killed before it was done", "ended before its time, in the phase final", |ops| {
        ops.truncate(phase(ops, "done"));
    }),
    ("interrupted", "the run was interrupted", |ops| {
        let done = phase(ops, "done");
        ops[done].value = Value::str("interrupted");
    }),
    ("failed after the load", "failed to heal", |ops| {
        let done = phase(ops, "done");
        ops[done].value = Value::str("failed");
        ops[done].error = Some("failed to heal".to_owned());
    }),
    ("a fault that failed", "failed to kill", |ops| {
        let (_, done) = order(ops, "kill", 0);
        ops[done].error = Some("failed to kill".to_owned());
    }),
    ("a fault that found no node to hit", "nothing proves that the kill planned at 1.1s", |ops| {
        let (_, done) = order(ops, "kill", 1);
        ops[done].value = Value::map([("no-target", Value::str("no node says that it leads"))]);
    }),
    ("a fault without proof", "nothing proves that the kill planned at 300ms", |ops| {
        let (_, done) = order(ops, "kill", 0);
        ops[done].value = Value::map([("nodes", Value::List(vec![Value::str("n1")]))]);
    }),
    ("a fault that was over at once, as it came late", "the kill planned at 300ms", |ops| {
        let (_, done) = order(ops, "kill", 0);
        let mut late = ops.remove(done);
        let (undone, _) = order(ops, "start", 0);
        late.time = ops[undone].time;
        ops.insert(undone, late);
    }),
    ("a second fault that never came", "the kill planned at 1.1s never came", |ops| {
        let (given, done) = order(ops, "kill", 1);
        ops.remove(done);
        ops.remove(given);
    }),
    ("a promotion that never came", "the promote planned at 400ms never came", |ops| {
        ops.retain(|op| op.f != *"promote");
    }),
    ("a fault that met no operation", "the kill planned at 1.1s met no operation", |ops| {
        let (from, to) = (order(ops, "kill", 1).0, phase(ops, "heal"));
        let early: Vec<Op> = ops[..from].to_vec();
        let open = |op: &Op| {
            let mut last = early
                .iter()
                .rev()
                .filter(|other| other.process == op.process);
            last.next().is_some_and(|last| last.kind == Kind::Invoke)
        };
        // Clients end what they have begun, and only then the fault comes.
        let (clients, nemesis): (Vec<Op>, Vec<Op>) = ops[from..to]
            .iter()
            .cloned()
            .partition(|op| op.process != Process::Nemesis);
        let mut ended: Vec<Process> = Vec::new();
        let mut ends: Vec<Op> = Vec::new();
        for op in clients {
            if op.kind != Kind::Invoke && open(&op) && !ended.contains(&op.process) {
                ended.push(op.process);
                ends.push(op);
            }
        }
        let time = ops[from].time;
        ends.iter_mut().for_each(|op| op.time = time);
        ends.extend(nemesis);
        ops.splice(from..to, ends);
    }),
    ("no answer after a fault", "no operation succeeded between the kill at 1.1s", |ops| {
        let from = order(ops, "kill", 1).0;
        unanswered_from(ops, from);
    }),
    ("no answer in the whole load", "no operation of the load succeeded", |ops| {
        let begun = phase(ops, "load");
        unanswered_from(ops, begun);
        // Without a write there is nothing to read in the end.
        let end = phase(ops, "heal");
        let reads = ops[end..].iter_mut().filter(|op| op.f == *"final-read");
        reads.for_each(|op| op.value = Value::Nil);
    }),
    ("no answer after the first moments", "no operation succeeded between the kill at 300ms", |ops| {
        let (begun, from) = (phase(ops, "load"), order(ops, "kill", 0).0);
        unanswered_from(ops, begun + (from - begun) / 2);
    }),
];

#[test]
fn a_run_that_something_spoiled_is_never_held() {
    let place = Place::new("false-runs");
    let (mut plan, ops, verdict) = good();
    let whole = plan.to_toml();
    // A load that no contradiction ended must have seen its faults, too.
    plan.load.stop_on_first = true;
    let stopping = plan.to_toml();
    // That the first fault may come again at any time excuses nothing that is planned by itself.
    plan.load.stop_on_first = false;
    (plan.faults[0].every, plan.faults[0].irregular) = (Some(Duration::from_secs(10)), true);
    let irregular = plan.to_toml();
    for plan in [&stopping, &whole, &irregular] {
        leave(&place.0.join("good"), plan, &ops, &verdict.to_string());
        let (code, text) = schism(&place.0, "check good");
        assert_eq!(code, 0, "the run is held before it is spoiled:\n{text}");
    }
    for ((name, reason, change), plan) in CHANGES
        .iter()
        .flat_map(|one| [(one, &whole), (one, &stopping), (one, &irregular)])
    {
        let mut ops = ops.clone();
        change(&mut ops);
        leave(&place.0.join("bad"), plan, &renumbered(ops), "");
        assert_no_pass(&place.0, name, "check bad", reason);
        assert_no_pass(&place.0, name, "check bad --claim linearizable", reason);
    }
    // An episode of a search needs only one fault that took effect, and names the others.
    for (spoiled, code) in [(1..2, 0), (0..2, 3)] {
        let (mut ops, episode) = (ops.clone(), place.0.join("episode"));
        for kill in spoiled {
            let (_, done) = order(&ops, "kill", kill);
            ops[done].value = Value::map([("nodes", Value::List(vec![Value::str("n1")]))]);
        }
        leave(&episode, &whole, &ops, &verdict.to_string());
        let plan = place.read("episode/plan.toml");
        place.file("episode/plan.toml", &format!("purpose = 'episode'\n{plan}"));
        let said = schism(&place.0, "check episode");
        assert!(
            said.0 == code && said.1.contains("nothing proves that the kill"),
            "{said:?}"
        );
    }
    // What the run alone could see is in its verdict.
    let mut not_valid = verdict.clone();
    not_valid["status"] = json!("not-valid");
    not_valid["why"] = json!("failed to write history.jsonl.zst: no space left on device");
    let mut unequal = verdict.clone();
    unequal["recovery"]["equal"] = json!(false);
    for (verdict, reason) in [
        (not_valid, "no space left"),
        (unequal, "did not become equal"),
    ] {
        leave(&place.0.join("bad"), &whole, &ops, &verdict.to_string());
        assert_no_pass(&place.0, "recorded trouble", "check bad", reason);
    }
    let history = place.0.join("bad").join(schism::store::HISTORY);
    fs::write(&history, "").expect("it can be written");
    assert_no_pass(&place.0, "an empty history", "check bad", "never came");
    fs::remove_file(&history).expect("it is there");
    assert_no_pass(&place.0, "no history", "check bad", "failed to open");
}

#[test]
fn a_history_that_could_not_refute_anything_is_never_held() {
    let place = Place::new("false-histories");
    let call = |kind: &str, f: &str, value: &str| {
        format!(r#"{{"process":0,"type":"{kind}","f":"{f}","key":"x","value":{value}}}"#) + "\n"
    };
    let pair = |kind: &str, f: &str, value: &str| call("invoke", f, value) + &call(kind, f, value);
    let histories = [
        ("an empty file", String::new()),
        ("blank lines", "\n\n\n".to_owned()),
        ("only begun", call("invoke", "write", "1")),
        ("only failures", pair("fail", "write", "1").repeat(3)),
        ("only unknown outcomes", pair("info", "write", "1")),
        ("unknown functions", pair("ok", "frobnicate", "1").repeat(3)),
        (
            "only the nemesis",
            r#"{"process":"nemesis","type":"info","f":"kill","value":null}"#.to_owned() + "\n",
        ),
        ("no history at all", "hello\nworld\n".to_owned()),
    ];
    for (name, text) in histories {
        fs::write(place.0.join("h.jsonl"), text).expect("it can be written");
        let reason = match name {
            "blank lines" => "nothing but blanks",
            "unknown functions" => "--as frobnicate=OPERATION",
            "no history at all" => "the file begins with \"hello\"",
            _ => "NOTHING TO CHECK",
        };
        assert_no_pass(&place.0, name, "check h.jsonl", reason);
        assert_no_pass(
            &place.0,
            name,
            "check h.jsonl --claim no-lost-writes",
            reason,
        );
    }
}

#[test]
fn a_build_does_not_pass_on_a_verdict_that_says_nothing() {
    let place = Place::new("false-builds");
    let (plan, ops, verdict) = good();
    let plan = plan.to_toml();
    let run = place.0.join("run");
    leave(&run, &plan, &ops, &verdict.to_string());
    let (code, text) = schism(&place.0, "ci run");
    assert_eq!(code, 0, "the build passes before:\n{text}");
    let with = |changes: &[(&str, Json)]| {
        let mut verdict = verdict.clone();
        for (field, value) in changes {
            verdict[*field] = value.clone();
        }
        verdict.to_string()
    };
    let claim = |verdict: &str| json!([{"claim": "linearizable", "verdict": verdict, "as-expected": true, "findings": []}]);
    let verdicts = [
        ("no text", String::new()),
        ("half a text", with(&[])[..200].to_owned()),
        ("no fields", "{}".to_owned()),
        ("an unknown status", with(&[("status", json!("splendid"))])),
        ("no claims", with(&[("claims", json!([]))])),
        (
            "claims that cannot be read",
            with(&[("claims", json!([{}, 1]))]),
        ),
        (
            "an unknown verdict on a claim",
            with(&[("claims", claim("splendid"))]),
        ),
        (
            "violated without findings",
            with(&[("status", json!("violated")), ("claims", claim("violated"))]),
        ),
        (
            "violated without a claim",
            with(&[("status", json!("violated"))]),
        ),
        (
            "everything undecided",
            with(&[
                ("status", json!("undecided")),
                ("claims", claim("undecided")),
            ]),
        ),
        (
            "not valid",
            with(&[("status", json!("not-valid")), ("exit-code", json!(0))]),
        ),
        (
            "nothing to check",
            with(&[("status", json!("nothing-to-check"))]),
        ),
    ];
    for (name, text) in verdicts {
        fs::write(run.join("verdict.json"), text).expect("it can be written");
        let reason = match name {
            "violated without findings" => "must hold, and is violated",
            "everything undecided" => "must hold, and is undecided",
            "not valid" => "NOT VALID",
            "nothing to check" => "NOTHING TO CHECK",
            "no text" | "half a text" => "it has no readable verdict.json",
            _ => "its verdict.json cannot be used",
        };
        assert_no_pass(&place.0, name, "ci run", reason);
        assert_no_pass(&place.0, name, "ci run --undecided pass", reason);
        let reason = match reason.starts_with("must hold") {
            true => "no-lost-writes must hold, and was not checked",
            false => reason,
        };
        assert_no_pass(&place.0, name, "ci run --expect no-lost-writes", reason);
    }
}

#[test]
fn a_campaign_with_runs_missing_does_not_pass() {
    let place = Place::new("false-campaigns");
    let (plan, ops, verdict) = good();
    let second_seed = plan.with_seed(2).to_toml();
    let plan = plan.to_toml();
    let campaign = |name: &str, rest: Json| {
        let directory = place.0.join(name);
        leave(
            &directory.join("good-s1"),
            &plan,
            &ops,
            &verdict.to_string(),
        );
        let mut whole = json!({
            "schema": "schism.campaign/1", "as-expected": true, "exit-code": 0, "runs": [verdict],
        });
        for (field, value) in rest.as_object().expect("it has fields") {
            whole[field] = value.clone();
        }
        fs::write(directory.join("verdict.json"), whole.to_string()).expect("it can be written");
    };
    campaign("whole", json!({}));
    campaign("one", json!({}));
    campaign("two", json!({}));
    let trial = |name: &str, seed: u32| {
        format!("[[trial]]\nname = \"{name}\"\nfirst = {seed}\nlast = {seed}\n")
    };
    for (directory, part) in [("one", 1), ("two", 2)] {
        let list = format!(
            "parts = 2\npart = {part}\n{}{}",
            trial("good", 1),
            trial("good", 2)
        );
        fs::write(place.0.join(directory).join("campaign.toml"), list).expect("it can be written");
    }
    let second = place.0.join("two/good-s2");
    fs::rename(place.0.join("two/good-s1"), &second).expect("it is there");
    fs::write(second.join("plan.toml"), second_seed).expect("it can be written");
    campaign("cut", json!({"why": "it ended after 1 of 3 runs"}));
    for args in ["ci whole", "merge whole", "merge one two"] {
        let (code, text) = schism(&place.0, args);
        assert_eq!(code, 0, "{args:?}:\n{text}");
    }
    assert_no_pass(
        &place.0,
        "half of the parts",
        "merge one",
        "runs are missing: 1 of 2",
    );
    assert_no_pass(
        &place.0,
        "cut short",
        "merge whole cut",
        "it ended after 1 of 3 runs",
    );
    assert_no_pass(
        &place.0,
        "cut short",
        "ci cut",
        "it ended after 1 of 3 runs",
    );
    fs::remove_file(place.0.join("whole/verdict.json")).expect("it is there");
    assert_no_pass(
        &place.0,
        "no verdict on the whole",
        "ci whole",
        "failed to read the verdict of the campaign",
    );
    // A run that expects nothing counts by its verdict, beside one whose expectations are met.
    let mut violated = verdict.clone();
    violated["status"] = json!("violated");
    violated["claims"][0]["verdict"] = json!("violated");
    violated["name"] = json!("stale");
    leave(&place.0.join("stale"), &plan, &ops, &violated.to_string());
    assert_no_pass(&place.0, "one is violated", "merge two one stale", "exit 1");
}

/// A place whose latest run is a good one.
fn after_a_good_run(name: &str) -> Place {
    let (place, (plan, ops, verdict)) = (Place::new(name), good());
    let (runs, plan) = (place.0.join("runs"), plan.to_toml());
    leave(&runs.join("earlier"), &plan, &ops, &verdict.to_string());
    std::os::unix::fs::symlink("earlier", runs.join("latest")).expect("a link can be made");
    place
}

#[test]
fn a_run_that_could_not_begin_is_the_latest() {
    let place = after_a_good_run("false-latest");
    let (code, text) = schism(&place.0, "ci");
    assert_eq!(code, 0, "the earlier run passes:\n{text}");
    fs::write(place.0.join("t.toml"), "name = \"t\"\nsystem = \"redis\"\n").expect("it is written");
    let run = "run t.toml --images /dev/null/nowhere";
    assert_no_pass(
        &place.0,
        "no image can be had",
        run,
        "failed to write /dev/null/nowhere",
    );
    assert_no_pass(
        &place.0,
        "the latest run",
        "ci",
        "failed to write /dev/null/nowhere",
    );
    assert_no_pass(
        &place.0,
        "the latest run",
        "check runs/latest",
        "failed to open runs/latest/history",
    );
}

#[test]
fn a_refused_command_is_the_latest_run_and_can_still_read_the_earlier_one() {
    for (command, reason) in [
        ("run absent.toml", "cannot read absent.toml"),
        (
            "run absent.toml --into elsewhere",
            "cannot read absent.toml",
        ),
        ("run raft --time soon", "its command line was wrong"),
        ("levels nothing", "or name a system file"),
        (
            "run runs/latest/plan.toml --only x",
            "runs/earlier/plan.toml is a trial already",
        ),
    ] {
        let place = after_a_good_run("false-refused");
        place.run(0, "run raft --plan");
        place.run(0, "ci");
        place.run(64, command);
        assert_no_pass(&place.0, command, "ci", reason);
    }
}

#[test]
fn a_trial_whose_faults_cannot_come_is_refused() {
    let place = Place::new("false-trials");
    let host = "[[host]]\nname = \"n1\"\naddress = \"127.0.0.1\"\n";
    let trials = [
        ("a late fault", TRIAL.replace("1100ms", "2100ms")),
        ("a late promotion", TRIAL.replace("\"100ms\"", "\"4s\"")),
        ("a single host", format!("{TRIAL}{host}")),
        (
            "a single host in an inventory",
            TRIAL.replace(
                "\nname = \"good\"",
                "name = \"good\"\ninventory = \"hosts.toml\"",
            ),
        ),
    ];
    fs::write(place.0.join("hosts.toml"), host).expect("it can be written");
    for (name, text) in trials {
        fs::write(place.0.join("t.toml"), text).expect("it can be written");
        let reason = match name.starts_with("a late") {
            true => "after the load",
            false => "needs at least two nodes",
        };
        assert_no_pass(&place.0, name, "run t.toml", reason);
        assert_no_pass(&place.0, name, "sim t.toml --seeds 1..2", reason);
    }
}
