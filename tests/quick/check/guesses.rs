//! No guess decides a verdict, whether about a column, an initial value, a field, a missing part or other files.

use super::{Place, check_in, has};
use crate::support::program::ended;

/// A table whose rows, separated by blanks, run one after another. Two clients take turns.
fn table(header: &str, rows: &str) -> String {
    let rows = (1..).zip(rows.split(' '));
    let rows = rows.map(|(at, row)| format!("c{},{at}.0,{at}.5,{row}\n", at % 2));
    format!("client,start,end,{header}\n{}", String::from_iter(rows))
}

/// Runs the commands that an undecided result lists, and returns their exit codes.
pub(super) fn tried(place: &Place, said: &str) -> Vec<i32> {
    let commands = said.lines().filter_map(|line| line.strip_prefix("  try "));
    let codes = commands.map(|command| {
        let line = format!("\"$0\" check {}", command.split_once(" check ").unwrap().1);
        ended(&mut place.shell(&line)).0
    });
    codes.collect()
}

#[test]
fn each_table_has_its_exit_code() {
    let (place, mut wrong) = (Place::new("guesses-tables"), Vec::new());
    for line in include_str!("guesses.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let [head, header, rows] = Vec::from_iter(line.split(" | "))[..] else {
            panic!("{line}");
        };
        place.file("h", &table(header, rows));
        let (code, said) = ended(&mut place.command(&format!("check h{}", &head[1..])));
        // One command alone would look like the answer.
        if head[..1].parse::<i32>() != Ok(code) || tried(&place, &said).len() == 1 {
            wrong.push(format!("{line}\n{said}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_doubtful_initial_value_has_a_command_for_each_reading() {
    let place = Place::new("guesses-initial");
    for (text, flags) in [
        (include_str!("cases/value-of-another-key.csv"), ""),
        (
            include_str!("cases/setup-writes-zeros.txt"),
            " --claim serializable",
        ),
    ] {
        place.file("h", text);
        assert_eq!(
            tried(&place, &place.run(2, &format!("check h{flags}"))),
            [1, 0]
        );
    }
}

#[test]
fn no_lone_command_is_suggested() {
    for file in [
        "head-before-a-put.csv",
        "write-with-a-ttl.jsonl",
        "two-creates-at-version-0.jsonl",
    ] {
        let said = check_in("tests/quick/check/cases", 2, file);
        assert!(
            !said.contains("  try ") && !said.contains("=delete"),
            "{said}"
        );
    }
}

#[test]
fn the_order_of_sessions_in_a_file_decides_nothing() {
    let place = Place::new("guesses-sessions");
    for (first, code) in [("0", 0), ("77", 2)] {
        let text = include_str!("cases/sessions-one-after-another.edn")
            .replace("value 0", &format!("value {first}"));
        let mut lines = Vec::from_iter(text.lines());
        for _ in 0..2 {
            place.file("h", &lines.join("\n"));
            place.run(code, "check h --claim causal");
            lines.rotate_left(2);
        }
    }
}

fn record(client: &str, f: &str, value: u32, at: u32) -> String {
    format!(
        r#"{{"client":"{client}","f":"{f}","key":"x","value":{value},"start":{at}.0,"end":{at}.5}}"#
    ) + "\n"
}

#[test]
fn a_violation_stands_only_if_the_missing_part_cannot_explain_it() {
    let place = Place::new("guesses-cut");
    let calls = [
        ("a", "write", 1),
        ("a", "write", 2),
        ("b", "read", 1),
        ("a", "write", 3),
        ("b", "read", 3),
    ];
    let records = Vec::from_iter(
        (1..)
            .zip(calls)
            .map(|(at, (client, f, value))| record(client, f, value, at)),
    );
    for (code, order) in [
        (1, &[0, 1, 2, 3, 4][..]),
        (2, &[0, 1, 2]),
        (2, &[0, 1, 3, 2, 4]),
        (2, &[0, 1, 3, 4]),
    ] {
        let text = String::from_iter(order.iter().map(|at| &*records[*at]));
        place.file("h", &(text + r#"{"client":"a","f":"wri"#));
        has(&place.run(code, "check h"), &["truncated"]);
    }
    let events = calls[..3].iter().flat_map(|(client, f, value)| {
        ["invoke", "ok"]
            .map(|kind| format!("{{:process :{client} :type :{kind} :f :{f} :value {value}}}\n"))
    });
    place.file("h", &(String::from_iter(events) + "{:process :a :ty"));
    place.run(1, "check h");
    place.file("h", "w(1,5,0,0)\nr(1,6,1,1)\nw(1,6");
    place.run(2, "check h --claim serializable");
}

#[test]
fn a_run_that_was_killed_keeps_its_violation() {
    let place = Place::new("guesses-killed");
    let whole = include_str!("cases/run-reads-garbage/history.jsonl.zst");
    place.file("history.jsonl.zst", &whole[..whole.len() * 9 / 10]);
    place.file(
        "plan.toml",
        include_str!("cases/run-reads-garbage/plan.toml"),
    );
    has(&place.run(1, "check ."), &["truncated"]);
}

#[test]
fn files_that_may_belong_together_are_checked_both_ways() {
    let place = Place::new("guesses-files");
    let file = |client: &str, calls: &[(&str, u32, u32)]| {
        String::from_iter(
            calls
                .iter()
                .map(|(f, value, at)| record(client, f, *value, *at)),
        )
    };
    place.file(
        "a",
        &file("a", &[("write", 1, 1), ("write", 2, 3), ("read", 2, 7)]),
    );
    let stale = [("read", 1, 5), ("write", 3, 8), ("read", 3, 9)];
    place.file("b", &file("b", &stale));
    assert_eq!(tried(&place, &place.run(2, "check a b")), [1, 0]);
    // A reader that came later tests nothing on its own.
    place.file("b", &file("b", &[("read", 1, 500)]));
    assert_eq!(tried(&place, &place.run(2, "check a b")), [1, 2]);
    place.file("b", &file("b", &[("write", 3, 8), ("read", 3, 9)]));
    has(&place.run(0, "check a b"), &["the same with --join"]);
    // These are other runs: with the same client, on another key, or much later.
    let later = stale.map(|(f, value, at)| (f, value, at + 500));
    for other in [
        file("a", &stale),
        file("b", &stale).replace("\"x\"", "\"y\""),
        file("b", &later),
    ] {
        place.file("b", &other);
        has(&place.run(0, "check a b"), &["2 held"]);
    }
}

#[test]
fn headers_and_phases_are_left_out() {
    let place = Place::new("guesses-remarks");
    let calls = [
        record("a", "write", 1, 1),
        record("a", "write", 2, 2),
        record("b", "read", 1, 3),
    ];
    let events = [(0, "write", 1), (0, "write", 2), (1, "read", 1)].map(|(process, f, value)| {
        let event =
            |kind| format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#);
        format!("{}\n{}\n", event("invoke"), event("ok"))
    });
    for remark in [
        r#"{"run":"nightly","nodes":["n1","n2"],"seed":7}"#,
        r#"{"pid":77,"run":"nightly"}"#,
        r#"{"op":"start-load","start":1.2}"#,
        r#"{"time":2,"type":"info","phase":"heal"}"#,
        r#"{"op":"partition","start":1.2,"end":2.8,"nodes":["n1"]}"#,
    ] {
        for records in [&calls, &events] {
            place.file(
                "h",
                &String::from_iter(records.iter().map(|one| format!("{remark}\n{one}"))),
            );
            has(&place.run(1, "check h"), &["stale-read"]);
        }
    }
    // An operation that has lost its client is no remark.
    place.file("h", &calls.concat().replace(r#""client":"b","#, ""));
    has(&place.run(3, "check h"), &["line 3", "no client"]);
}

#[test]
fn a_known_finding_may_expire_on_a_date_without_quotes() {
    let place = Place::new("guesses-known");
    let run = format!("{}/tests/quick/check/cases/run-reads-garbage", super::ROOT);
    std::fs::create_dir(place.0.join("run")).unwrap();
    for file in ["plan.toml", "history.jsonl.zst"] {
        std::fs::copy(format!("{run}/{file}"), place.0.join("run").join(file)).unwrap();
    }
    place.file(
        "run/verdict.json",
        &place.run(1, &format!("check {run} --format json")),
    );
    let known = include_str!("cases/known-with-a-date.toml");
    place.file("known.toml", known);
    place.run(1, "ci run --known known.toml");
    place.file(
        "known.toml",
        &known.replace("2099-12-31", "2099-12-31T10:00:00Z"),
    );
    has(&place.run(64, "ci run --known known.toml"), &["is no day"]);
}
