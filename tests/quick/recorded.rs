//! What `schism check` concludes about histories that other tools recorded.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::place::Place;
use crate::support::program::ended;

/// A history in EDN, from entries such as `0 ok read 7`: process, kind, function and value.
fn edn(entries: &str) -> String {
    let entries = entries.split(';').map(|entry| {
        let mut words = entry.trim().splitn(4, ' ');
        let mut next = || words.next().expect("an entry has four words");
        let (process, kind, f, value) = (next(), next(), next(), next());
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    });
    entries.collect()
}

/// A call that is over before the next begins, such as `0 read nil -> 7`.
fn calls(calls: &str) -> String {
    let calls = calls.split(';').map(|call| {
        let (begin, end) = call.split_once("->").expect("a call has a result");
        let mut words = begin.trim().splitn(3, ' ');
        let mut next = || words.next().expect("a call has three words");
        let (process, f, value) = (next(), next(), next());
        let end = end.trim();
        let (kind, result) = match end.split_once(' ') {
            Some(("fail", error)) => ("fail", format!("{value}, :error :{error}")),
            _ if end == "fail" => ("fail", value.to_owned()),
            _ => ("ok", end.to_owned()),
        };
        edn(&format!(
            "{process} invoke {f} {value}; {process} {kind} {f} {result}"
        ))
    });
    calls.collect()
}

/// The exit code of `schism check` and what it prints.
fn check_file(file: &Path, flags: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_schism"));
    command
        .arg("check")
        .arg(file)
        .args(flags.split_whitespace());
    ended(command.env_clear().env("LC_ALL", "C.UTF-8"))
}

fn check(history: &str, flags: &str) -> (i32, String) {
    let place = Place::new("recorded");
    check_file(&place.0.join(place.file("history.edn", history)), flags)
}

#[track_caller]
fn expect(history: &str, flags: &str, code: i32, part: &str) {
    let (got, text) = check(history, flags);
    assert_eq!(got, code, "{flags}\n{history}\n{text}");
    assert!(text.contains(part), "{part:?} is missing in\n{text}");
}

#[test]
fn transactions_on_lists_are_judged_by_levels_of_isolation() {
    let list =
        r#"0 txn [[:append "x" 1]] -> [[:append "x" 1]]; 1 txn [[:r "x" nil]] -> [[:r "x" [1]]]"#;
    expect(&calls(list), "", 0, "strict-serializable  ");
    // Registers may stand beside them.
    let stale = format!(
        r#"{list}; 0 txn [[:w "z" 1]] -> [[:w "z" 1]]; 1 txn [[:r "z" nil]] -> [[:r "z" nil]]"#
    );
    expect(
        &calls(&stale),
        "",
        1,
        "T2 read key \"z\" and did not see T1's write of 1",
    );
    expect(&calls(&stale), "--claim serializable", 0, "HELD");
    // What a transaction touched that is no list of steps is not known.
    let unknown = r#"0 txn 5 -> 5; 0 txn [[:w "z" 1]] -> [[:w "z" 1]]; 1 txn [[:r "z" nil]] -> [[:r "z" nil]]"#;
    expect(&calls(unknown), "", 2, "cannot be read");
}

#[test]
fn what_is_assumed_of_registers_in_transactions_is_printed() {
    let steps = r#"0 txn [[:w "x" 1]] -> [[:w "x" 1]];
        0 txn [[:w "x" 2] [:w "y" 3]] -> [[:w "x" 2] [:w "y" 3]];
        1 txn [[:r "x" nil] [:r "y" nil]] -> [[:r "x" 1] [:r "y" 3]]"#;
    let claim = "--claim serializable";
    expect(&calls(steps), claim, 0, "HELD");
    let assumed = format!("{claim} --assume sequential-keys");
    expect(&calls(steps), &assumed, 1, "taken from sequential-keys");
    expect(&calls(steps), &assumed, 1, "--assume sequential-keys");
}

#[test]
fn the_first_value_is_what_reads_show_before_any_write() {
    let begins = "0 read nil -> 0; 0 write 3 -> 3; 0 read nil -> 3";
    expect(&calls(begins), "", 0, "1 register held 0 at first");
    expect(&calls(begins), "--initial 0", 0, "--initial 0");
    expect(&calls(begins), "--initial nil", 1, "phantom-read");
    expect(&calls(begins), "--initial 1", 1, "phantom-read");
    // It may be written again later, as where clients write random numbers.
    let again = "0 read nil -> 0; 0 write 3 -> 3; 0 write 0 -> 0; 0 read nil -> 0";
    expect(&calls(again), "", 0, "held 0 at first");
    // A compare-and-set shows it as well.
    expect(
        &calls("0 cas [0 3] -> [0 3]; 0 read nil -> 3"),
        "",
        0,
        "held 0",
    );

    expect(
        &calls(begins),
        "--claim monotonic-reads",
        0,
        "held 0 at first",
    );

    // There is one first value.
    expect(
        &calls("0 read nil -> 0; 0 read nil -> 1"),
        "",
        1,
        "phantom-read",
    );
    // It does not come back by itself.
    let back = "0 read nil -> 0; 0 write 3 -> 3; 0 read nil -> 0";
    expect(&calls(back), "", 1, "held 0 at first");
    // What is first read after a write is a phantom, and so is what comes after nil.
    expect(
        &calls("0 write 3 -> 3; 0 read nil -> 0"),
        "",
        1,
        "phantom-read",
    );
    expect(
        &calls("0 read nil -> nil; 0 read nil -> 0"),
        "",
        1,
        "phantom-read",
    );
    // What failed to be written is a dirty read.
    let dirty = "0 invoke read nil; 1 invoke write 3; 1 fail write 3; 0 ok read 3";
    expect(&edn(dirty), "", 1, "dirty-read");
}

#[test]
fn registers_that_schism_recorded_begin_absent() {
    let text = r#"{"index":0,"time":0,"process":"nemesis","type":"info","f":"phase","value":"load"}
{"index":1,"time":1,"process":0,"type":"invoke","f":"read","key":"r1","value":null}
{"index":2,"time":2,"process":0,"type":"ok","f":"read","key":"r1","value":0}
"#;
    let linearizable = "--claim linearizable";
    expect(text, linearizable, 1, "phantom-read");
    expect(
        text,
        "--claim linearizable --initial 0",
        2,
        "both written and read",
    );
}

#[test]
fn a_failed_compare_and_set_tells_only_what_its_error_says() {
    let failed = |end: &str| {
        calls(&format!(
            "0 write 1 -> 1; 0 cas [1 2] -> {end}; 0 read nil -> 1"
        ))
    };
    let model = "--model cas-register";
    expect(&failed("fail"), model, 0, "is linearizable");
    expect(&failed("fail timeout"), model, 0, "is linearizable");
    expect(&failed("fail mismatch"), model, 1, "is not linearizable");
    let trusted = "--failed-cas mismatch";
    expect(
        &failed("fail"),
        trusted,
        1,
        "1 failed compare-and-set: taken",
    );
}

#[test]
fn how_a_read_of_nil_was_understood_is_printed() {
    let history = calls("0 write 1 -> 1; 0 read nil -> nil; 0 read nil -> 1");
    expect(&history, "", 1, "1 read of nil: taken as finding no value");
    expect(
        &history,
        "--nil unknown",
        0,
        "1 read of nil: taken as not recorded",
    );
    let steps =
        calls(r#"0 txn [[:w "x" 1]] -> [[:w "x" 1]]; 0 txn [[:r "x" nil]] -> [[:r "x" nil]]"#);
    expect(&steps, "", 1, "--nil unknown");
    expect(&steps, "--nil unknown", 2, "not recorded");
}

#[test]
fn a_weaker_claim_is_named_where_a_workload_promises_less() {
    let counter = calls("0 add 1 -> 1; 1 read nil -> 0; 1 read nil -> 1");
    expect(&counter, "", 1, "--claim pn-counter");
    let set = calls("0 add 1 -> 1; 1 read nil -> []; 1 read nil -> [1]");
    expect(&set, "", 1, "--claim set-full");
    let steps =
        calls(r#"0 txn [[:w "x" 1]] -> [[:w "x" 1]]; 0 txn [[:r "x" nil]] -> [[:r "x" nil]]"#);
    expect(&steps, "", 1, "strict-serializable");
    // A user who names the claim knows what it says.
    let (_, text) = check(&counter, "--claim linearizable");
    assert!(!text.contains("pn-counter"), "{text}");
}

#[test]
fn what_counters_show_long_after_their_changes_is_final() {
    let entry = |seconds: u64, process: u32, kind: &str, f: &str, value: &str| {
        let time = seconds * 1_000_000_000;
        format!("{{:process {process}, :time {time}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    let read_at = |seconds, value| {
        entry(0, 0, "invoke", "add", "2")
            + &entry(1, 0, "ok", "add", "2")
            + &entry(seconds, 1, "invoke", "read", "nil")
            + &entry(seconds, 1, "ok", "read", value)
    };
    let claim = "--claim pn-counter";
    expect(&read_at(11, "2"), claim, 0, "pn-counter");
    expect(&read_at(11, "0"), claim, 1, "wrong-final-value");
    expect(&read_at(2, "0"), claim, 2, "needs final reads");
}

#[test]
fn each_workload_is_judged_by_the_claim_that_fits_it() {
    let echo = calls(r#"0 echo "hello" -> "hello""#);
    expect(&echo, "", 4, "echo");
    let broadcast = "0 broadcast 1 -> 1; 1 read nil -> []; 1 read nil -> [1]";
    expect(&calls(broadcast), "", 0, "set-full");
    let lost = format!("{broadcast}; 1 read nil -> []");
    expect(&calls(&lost), "", 1, "lost-element");
    let sent = r#"0 send [[:send "k" 1]] -> [[:send "k" [0 1]]]; 0 send [[:send "k" 2]] -> [[:send "k" [1 2]]]"#;
    let polled = |messages: &str| {
        calls(&format!(
            r#"{sent}; 1 poll [[:poll]] -> [[:poll {{"k" {messages}}}]]"#
        ))
    };
    expect(&polled("[[0 1] [1 2]]"), "", 0, "log");
    expect(&polled("[[1 2]]"), "", 1, "log");
    let bank =
        "0 read nil -> {0 5, 1 5}; 0 transfer {:debit-acct 0, :credit-acct 1, :amount 2} -> nil";
    expect(
        &calls(&format!("{bank}; 0 read nil -> {{0 3, 1 7}}")),
        "",
        0,
        "bank",
    );
    expect(
        &calls(&format!("{bank}; 0 read nil -> {{0 3, 1 5}}")),
        "",
        1,
        "wrong-total",
    );
}

#[test]
fn what_was_never_read_is_undecided() {
    expect(
        &calls("0 add 1 -> 1; 0 add 1 -> 1"),
        "",
        2,
        "nothing was tested",
    );
    expect(
        &calls("0 write 1 -> 1; 0 write 1 -> 1"),
        "",
        2,
        "nothing was tested",
    );
}

#[test]
#[ignore = "needs ../shared/histories"]
fn published_histories_keep_their_verdicts() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../shared/histories");
    let manifest =
        fs::read_to_string(folder.join("MANIFEST.tsv")).expect("the histories are there");
    let (mut judged, mut open) = (0, Vec::new());
    for line in manifest.lines().skip(1) {
        let fields: Vec<&str> = line.split('\t').collect();
        let (code, text) = check_file(&folder.join(fields[0]), "");
        match (code, fields[4]) {
            (0, "valid") | (1, "invalid") => judged += 1,
            (2, _) => open.push(fields[0]),
            _ => panic!("{}, which is {}:\n{text}", fields[0], fields[4]),
        }
    }
    // Counters without reads, and a bank whose total must be given.
    let expected = [
        "elle-cli/counter.edn",
        "elle-cli/counter.json",
        "elle-cli/bank-neg.edn",
    ];
    assert_eq!(open, expected);
    assert!(judged > 100, "{judged}");
}
