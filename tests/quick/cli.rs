//! The program's flags, output and exit codes, without any host.

use std::fs;
use std::process::{Command, Stdio};

use schism::report::verdict::{RunVerdict, Status};

use crate::support::place::Place;
use crate::support::program::{ended, has, output};

const GOOD: &str = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","key":"r1","value":7}
{"index":1,"time":2,"process":0,"type":"ok","f":"write","key":"r1","value":7}
{"index":2,"time":3,"process":0,"type":"invoke","f":"read","key":"r1","value":null}
{"index":3,"time":4,"process":0,"type":"ok","f":"read","key":"r1","value":7}
"#;

/// The same history with another result of the read.
fn reading(value: &str) -> String {
    let read = "\"type\":\"ok\",\"f\":\"read\",\"key\":\"r1\",\"value\":";
    GOOD.replace(&format!("{read}7"), &format!("{read}{value}"))
}

#[test]
fn wrong_arguments_are_64_and_help_is_0() {
    let place = Place::new("usage");
    for arguments in ["rnu", "run", "demo --seeds 5..1", "list nothing"] {
        place.run(64, arguments);
        let output = place.command(arguments).output().expect("it starts");
        assert!(output.stdout.is_empty(), "errors go to standard error");
    }
    for arguments in ["--help", "--version", "run --help"] {
        place.run(0, arguments);
    }
}

#[test]
fn image_build_refuses_an_unknown_option() {
    let output = Place::new("image-options")
        .command("image --images images build nats --options verison=debian")
        .output()
        .expect("it starts");
    assert_eq!(output.status.code(), Some(64));
    has(
        &String::from_utf8_lossy(&output.stderr),
        &["verison", "version"],
    );
}

#[test]
fn a_typo_in_a_trial_is_named_with_its_line() {
    let place = Place::new("typo");
    place.file("t.toml", "name = \"t\"\n\n[load]\nclinets = 3\n");
    let text = place.run(64, "run t.toml");
    has(
        &text,
        &[
            "t.toml, line 4: unknown field `clinets`",
            "did you mean `clients`?",
        ],
    );
    place.file("t.toml", "name = \"t\"\n");
    let text = place.run(64, "run t.toml t.toml");
    has(&text, &["two trials called t with seed 1"]);
    assert!(!place.0.join("runs").exists(), "nothing was begun");
    has(
        &place.run(64, "demo --only asinc-no-fault"),
        &["did you mean `async-no-fault`?"],
    );
}

#[test]
fn a_history_is_judged_and_the_code_says_how() {
    let place = Place::new("check");
    for (text, code, word) in [
        (GOOD, 0, "✓ HELD"),
        (&reading("null"), 1, "✗ VIOLATED"),
        ("", 4, "! NOTHING TO CHECK"),
    ] {
        place.file("h.jsonl", text);
        let text = place.run(code, "check h.jsonl");
        assert!(text.starts_with(word), "{text}");
    }
    // Nothing was finally read, so it is unknown whether something is lost.
    place.file("h.jsonl", GOOD);
    let text = place.run(2, "check h.jsonl --claim no-lost-writes");
    assert!(text.starts_with("? UNDECIDED"), "{text}");
}

#[test]
fn text_from_a_history_is_no_command_to_a_terminal_or_a_build_server() {
    let place = Place::new("hidden");
    let odd = "\\u001b[31m\\n::error::owned##[error]\\u202e";
    let text = GOOD
        .replace(
            "\"key\":\"r1\"",
            &format!("\"key\":\"{odd}\",\"node\":\"{odd}\""),
        )
        .replace("\"f\":\"read\",", "\"f\":\"read\", ")
        .replacen("\"value\":7}\n", "\"value\":8}\n", 2);
    place.file(
        "h.jsonl",
        &text.replace("\"value\":7", &format!("\"value\":\"{odd}\"")),
    );
    let mut named = place.command("check");
    named.arg("\u{1b}[31m\n::error::owned");
    let commands = [
        "check h.jsonl",
        "check h.jsonl --claim linearizable --claim no-stale-reads",
        "check h.jsonl h.jsonl",
        "check h.jsonl --format json",
        "check h.jsonl h.jsonl --format json",
        "ledger h.jsonl",
    ];
    for mut command in commands
        .map(|words| place.command(words))
        .into_iter()
        .chain([named])
    {
        let (_, text) = ended(&mut command);
        let hidden = |c: char| (c.is_control() && !"\r\n".contains(c)) || c == '\u{202e}';
        assert!(!text.contains(hidden), "{command:?}: {text:?}");
        let is_command = |line: &str| line.trim_start().starts_with("::") || line.contains("##[");
        assert!(!text.lines().any(is_command), "{command:?}: {text}");
        assert!(text.contains("owned"), "{command:?}: {text}");
    }
}

#[test]
fn an_expectation_decides_the_code() {
    let place = Place::new("expect");
    place.file("good.jsonl", GOOD);
    place.file("stale.jsonl", &reading("null"));
    for (files, wanted, code, part) in [
        ("good.jsonl", "linearizable", 0, "HELD"),
        (
            "stale.jsonl",
            "linearizable",
            1,
            "linearizable must hold, and is violated",
        ),
        ("stale.jsonl", "stale-read", 0, "OBSERVED"),
        (
            "good.jsonl",
            "stale-read",
            1,
            "stale-read must be found, and was not",
        ),
        // It is judged because it is expected.
        (
            "stale.jsonl",
            "read-your-writes",
            1,
            "check stale.jsonl --expect read-your-writes",
        ),
        (
            "good.jsonl stale.jsonl",
            "linearizable",
            1,
            "stale.jsonl: linearizable must hold",
        ),
        ("good.jsonl good.jsonl", "linearizable", 0, "2 held"),
        (
            "good.jsonl missing.jsonl",
            "linearizable",
            3,
            "missing.jsonl",
        ),
        ("good.jsonl", "linearisable", 64, "linearizable"),
    ] {
        let text = place.run(code, &format!("check --expect {wanted} {files}"));
        has(&text, &[part]);
        if !files.contains(' ') && code != 64 {
            has(&text, &[&format!("exit {code}\n")]);
        }
    }
}

/// A bank as Jepsen writes it: one read of all accounts.
const BANK: &str = "\
{:type :invoke, :f :read, :process 0, :time 11142323154, :index 0}
{:type :ok, :f :read, :process 0, :time 11245205834, :value {0 10, 1 10, 2 10}, :index 1}
";

#[test]
fn a_bank_is_recognised_by_the_results_of_its_reads() {
    let place = Place::new("bank");
    place.file("bank.edn", BANK);
    // One read shows the total, and no other one can contradict it.
    let text = place.run(2, "check bank.edn");
    assert!(
        text.starts_with("? UNDECIDED  bank.edn  2 undecided"),
        "{text}"
    );
    has(
        &text,
        &["bank            ? undecided  1 read", "bank-overdraft"],
    );
    assert!(!text.contains("seed"), "{text}");
    for (claim, code) in [("bank:total=30", 0), ("bank:total=31", 1)] {
        let text = place.run(code, &format!("check bank.edn --claim {claim}"));
        has(
            &text,
            &["1 read", &format!("check bank.edn --claim {claim}")],
        );
    }
    // A register whose value is a map is still a register.
    place.file("map.edn", &BANK.replace(":f :read", ":f :write"));
    let output = place.command("check map.edn").output().expect("it starts");
    assert!(!String::from_utf8_lossy(&output.stdout).contains("bank"));
}

#[test]
fn claims_have_settings_for_facts_that_are_not_in_the_history() {
    let place = Place::new("settings");
    let call = |index: usize, process: u32, f: &str| {
        let line = |index: usize, kind: &str| {
            format!(
                "{{\"index\":{index},\"time\":{},\"process\":{process},\
                 \"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"l\",\"value\":null}}\n",
                index * 10_000_000
            )
        };
        line(2 * index, "invoke") + &line(2 * index + 1, "ok")
    };
    let both = call(0, 0, "acquire") + &call(1, 1, "acquire");
    place.file(
        "locks.jsonl",
        &(both + &call(2, 0, "release") + &call(3, 1, "release")),
    );
    // The second acquires after 20 ms, and has it after 30 ms.
    for (claim, code) in [
        ("locks", 1),
        ("locks:permits=1", 1),
        ("locks:permits=2", 2),
        ("locks:ttl=1s", 1),
        ("locks:ttl=25ms", 0),
        ("locks:ttl=35ms", 1),
        ("locks:ttl=35ms,uncertainty=10ms", 0),
    ] {
        place.run(code, &format!("check locks.jsonl --claim {claim}"));
    }
    let text = place.run(64, "check locks.jsonl --claim locks:permit=2");
    has(&text, &["did you mean `permits`?"]);
    let settings = [
        "bank:total=",
        "locks:permits=",
        "locks:ttl=",
        "ordered-ids:slack=",
    ];
    has(&place.run(0, "list claims"), &settings);
}

#[test]
fn a_history_is_the_same_in_every_format() {
    let place = Place::new("convert");
    place.file("h.jsonl", GOOD);
    for format in ["edn", "json", "bin", "jsonl"] {
        place.run(0, &format!("convert h.jsonl other --format {format}"));
        assert!(place.run(0, "check other").starts_with("✓ HELD"));
    }
    // The format follows from the name; if it does not, the flag is required.
    place.run(0, "convert h.jsonl other.edn");
    let edn = place.read("other.edn");
    assert!(edn.starts_with('{'), "{edn}");
    has(&place.run(64, "convert h.jsonl other"), &["--format"]);
    let text = place.run(64, "convert h.jsonl other --format jsnl");
    has(&text, &["did you mean `jsonl`?"]);
}

#[test]
fn json_is_the_verdict_and_nothing_else() {
    let place = Place::new("json");
    place.file("h.jsonl", GOOD);
    let verdict = place.run(0, "check h.jsonl --format json");
    let verdict: RunVerdict = serde_json::from_str(&verdict).expect("it is a verdict");
    assert_eq!((verdict.status, verdict.exit_code), (Status::Held, 0));
    assert_eq!(verdict.schema, "schism.verdict/1");
    let schema = place.run(0, "schema verdict");
    let schema: serde_json::Value = serde_json::from_str(&schema).expect("a schema");
    let written = serde_json::to_value(&verdict).expect("a value");
    let known = schema["properties"].as_object().expect("properties");
    for name in written.as_object().expect("an object").keys() {
        assert!(known.contains_key(name), "{name} is not in the schema");
    }
}

#[test]
fn a_broken_history_is_refused_with_its_line() {
    let place = Place::new("malformed");
    let write = |process| format!("\"process\":{process},\"type\":\"ok\",\"f\":\"write\"");
    for (text, part) in [
        ("{\"index\":0}\n{}\n", "line 1"),
        (
            &GOOD.replace("\"index\":2", "\"index\":1"),
            "line 3: its index follows 1",
        ),
        (&GOOD.replace(&write(0), &write(9)), "never began"),
    ] {
        place.file("h.jsonl", text);
        has(&place.run(3, "check h.jsonl"), &[part]);
    }
    has(&place.run(3, "check missing.jsonl"), &["missing.jsonl"]);
}

#[test]
fn ascii_means_ascii() {
    let place = Place::new("ascii");
    place.file("h.jsonl", GOOD);
    assert!(place.run(0, "check h.jsonl --ascii").is_ascii());
    assert!(place.run(0, "--ascii list checkers").is_ascii());
    assert!(!place.run(0, "check h.jsonl").is_ascii());
}

#[test]
fn everything_that_can_be_named_is_listed() {
    let place = Place::new("list");
    for (what, word) in [
        ("list workloads", "mixed"),
        ("list faults", "partition"),
        ("list claims", "no-lost-writes"),
        ("list checkers", "linearizable"),
        ("list errors", "SteppedDown"),
        ("list systems", "etcd"),
        ("list models", "append-list"),
        ("completions bash", "schism__subcmd__demo"),
    ] {
        has(&place.run(0, what), &[word]);
    }
    let trial = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/trial.toml");
    has(
        &place.run(0, &format!("plan {trial}")),
        &["partition", "leader", "heal"],
    );
}

#[test]
fn a_pass_needs_what_the_trials_that_are_not_skipped_can_check() {
    let place = Place::new("skip");
    let mut plan = place.command("plan etcd --skip operations");
    let text = output(0, plan.env("HOME", &place.0));
    let (_, needed) = text.split_once("A pass needs").expect("it is said");
    has(needed, &["linearizable", "no-lost-writes", "nodes n1"]);
    assert!(!needed.contains("rolling-upgrade"), "{needed}");
}

/// A history of a queue, in which the second element comes out first.
const QUEUE: &str = "\
{\"index\":0,\"time\":0,\"process\":0,\"type\":\"invoke\",\"f\":\"enqueue\",\"value\":1}
{\"index\":1,\"time\":1,\"process\":0,\"type\":\"ok\",\"f\":\"enqueue\",\"value\":1}
{\"index\":2,\"time\":2,\"process\":0,\"type\":\"invoke\",\"f\":\"enqueue\",\"value\":2}
{\"index\":3,\"time\":3,\"process\":0,\"type\":\"ok\",\"f\":\"enqueue\",\"value\":2}
{\"index\":4,\"time\":4,\"process\":1,\"type\":\"invoke\",\"f\":\"dequeue\",\"value\":null}
{\"index\":5,\"time\":5,\"process\":1,\"type\":\"ok\",\"f\":\"dequeue\",\"value\":2}
";

#[test]
fn the_model_is_a_flag_where_it_is_in_doubt() {
    let place = Place::new("model");
    place.file("q.jsonl", QUEUE);
    has(&place.run(2, "check q.jsonl"), &["--model"]);
    place.run(0, "check q.jsonl --model unordered-queue");
    place.run(0, "check q.jsonl --model priority-queue");
    let text = place.run(1, "check q.jsonl --model fifo-queue");
    has(&text, &["decided by sweep", "├─ dequeue = 2 ─┤"]);
    assert!(text.lines().count() <= 15, "{text}");
    place.run(64, "check q.jsonl --model fifo");
    has(
        &place.run(64, "check q.jsonl --model semaphore"),
        &["semaphore:3"],
    );
}

#[test]
fn a_history_of_schism_is_judged_by_all_claims() {
    let place = Place::new("ours");
    let phase = "{\"index\":100,\"time\":9000,\"process\":\"nemesis\",\"type\":\"info\",\
                 \"f\":\"phase\",\"value\":\"heal\"}\n";
    place.file("ours.jsonl", &format!("{GOOD}{phase}"));
    place.run(0, "convert ours.jsonl other --format bin");
    for name in ["ours.jsonl", "other"] {
        has(&place.run(2, &format!("check {name}")), &["no-lost-writes"]);
    }
}

#[test]
fn many_histories_get_a_line_each_and_a_summary() {
    let place = Place::new("many");
    place.file("good.jsonl", GOOD);
    place.file("queue.jsonl", QUEUE);
    place.file("broken.jsonl", "nonsense");
    place.file("empty.jsonl", "");
    place.file("stale.jsonl", &reading("8"));
    let text = place.run(3, "check good.jsonl queue.jsonl broken.jsonl empty.jsonl");
    let parts = [
        "✓ HELD",
        "good.jsonl",
        "? UNDECIDED",
        "! NOT VALID",
        "begins with",
        "4 histories: 1 not valid, 1 undecided, 1 with nothing to check, 1 held",
    ];
    has(&text, &parts);
    // A violation counts more than anything else.
    let text = place.run(1, "check broken.jsonl stale.jsonl --format json");
    let is_verdict = |line: &&str| serde_json::from_str::<RunVerdict>(line).is_ok();
    assert_eq!(text.lines().filter(is_verdict).count(), 1, "{text}");
    has(&text, &["broken.jsonl"]);
}

#[test]
fn standard_input_is_read() {
    let place = Place::new("stdin");
    place.file("good.jsonl", GOOD);
    let input = fs::File::open(place.0.join("good.jsonl")).expect("it was written");
    let text = output(0, place.command("check -").stdin(input));
    has(&text, &["is linearizable"]);
}

#[test]
fn a_reader_that_ends_early_changes_nothing() {
    let place = Place::new("gone");
    place.file("good.jsonl", GOOD);
    for arguments in [
        "check good.jsonl",
        "ledger good.jsonl",
        "list claims",
        "completions bash",
        "--help",
    ] {
        let (reader, writer) = std::io::pipe().expect("there is a pipe");
        drop(reader);
        assert_eq!(
            output(0, place.command(arguments).stdout(Stdio::from(writer))),
            ""
        );
    }
}

#[test]
fn a_certificate_is_written_and_verified() {
    let place = Place::new("certificate");
    place.file("good.jsonl", GOOD);
    place.file("queue.jsonl", QUEUE);
    for (file, model, code, start) in [
        ("good.jsonl", "register", 0, "PROVEN  linearizable"),
        ("queue.jsonl", "fifo-queue", 1, "PROVEN  not linearizable"),
    ] {
        place.run(
            code,
            &format!("check {file} --model {model} --certificate proof"),
        );
        let text = place.run(0, &format!("verify {file} proof"));
        assert!(text.starts_with(start), "{text}");
    }
    // The proof of another history proves nothing about this one.
    assert!(place.run(1, "verify good.jsonl proof").starts_with("WRONG"));
}

#[test]
fn a_history_has_a_page() {
    let place = Place::new("page");
    place.file("good.jsonl", GOOD);
    place.file("bad.jsonl", &reading("8"));
    place.run(1, "check bad.jsonl --page bad.html");
    let page = place.read("bad.html");
    has(
        &page,
        &[
            "The history is not linearizable",
            "id=\"timeline\"",
            "id=\"F1\"",
        ],
    );
    assert!(!page.contains("id=\"environment\""), "no one knows it");
    let text = place.run(64, "check good.jsonl bad.jsonl --page both.html");
    has(&text, &["--page is about one history"]);
}

#[test]
fn a_spent_budget_leaves_it_undecided() {
    let place = Place::new("budget");
    place.file("h.jsonl", GOOD);
    has(
        &place.run(64, "check h.jsonl --memory lots"),
        &["--memory", "byte size"],
    );
    has(&place.run(64, "check h.jsonl --time soon"), &["--time"]);
    // Sixty clients write one of a few values at once, over and over: more orders than memory.
    let mut text = String::new();
    let mut add = |time: u64, process: u64, kind: &str, f: &str, value: &str| {
        text += &format!(
            "{{\"index\":{},\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\
             \"f\":\"{f}\",\"value\":{value}}}\n",
            text.lines().count()
        );
    };
    for round in 0..4 {
        for (kind, at) in [("invoke", 0), ("ok", 1)] {
            for process in 0..60 {
                let value = (process * 7 + round) % 23;
                add(round * 2 + at, process, kind, "write", &value.to_string());
            }
        }
    }
    add(1000, 0, "invoke", "read", "null");
    add(1001, 0, "ok", "read", "22");
    place.file("wide.jsonl", &text);
    match ended(&mut place.command("check wide.jsonl --memory 1M --time 5s")) {
        (0, _) => {}
        (2, text) => has(&text, &["budget was spent"]),
        (code, text) => panic!("{code}: {text}"),
    }
}

#[test]
fn words_are_explained() {
    let place = Place::new("explain");
    let text = place.run(0, "explain monotonic-reads");
    assert!(
        text.starts_with("monotonic-reads, a guarantee; also: MR"),
        "{text}"
    );
    has(
        &place.run(64, "explain lost-wirte"),
        &["did you mean `lost-write`?"],
    );
    let words = place.run(0, "explain");
    for word in [
        "held",
        "snapshot-isolation",
        "no-lost-writes",
        "dirty-write",
    ] {
        assert!(words.lines().any(|line| line == word), "{word}");
    }
}

#[test]
fn the_fate_of_every_write_is_a_table() {
    let place = Place::new("ledger");
    let last = r#"{"index":4,"time":5,"process":9,"type":"invoke","f":"final-read","key":"r1","value":null,"node":"n1"}
{"index":5,"time":6,"process":9,"type":"ok","f":"final-read","key":"r1","value":null,"node":"n1"}
"#;
    place.file("h.jsonl", &format!("{GOOD}{last}"));
    let text = place.run(0, "ledger h.jsonl");
    let rows: Vec<&str> = text.lines().collect();
    assert!(rows[0].starts_with("fate,kind,key,value,index"), "{text}");
    assert!(rows[1].starts_with("lost,register,r1,7,0,"), "{text}");
    assert_eq!(rows.len(), 2);
    assert_eq!(
        place
            .run(0, "ledger h.jsonl --fate present,dirty")
            .lines()
            .count(),
        1
    );
    has(
        &place.run(64, "ledger h.jsonl --fate gone"),
        &["overwritten"],
    );
}

/// Clocks of low resolution give calls of no length, one right after another.
#[test]
fn calls_of_no_length_are_judged_and_drawn() {
    let place = Place::new("equal-times");
    let times = [2, 3, 4].map(|time| format!("\"time\":{time}"));
    let text = times
        .iter()
        .fold(reading("8"), |text, time| text.replace(time, "\"time\":9"));
    place.file("h.jsonl", &text);
    has(&place.run(1, "check h.jsonl"), &["├─ read = 8 ─┤"]);
}

#[test]
fn one_call_a_line_is_a_format_for_scripts() {
    let place = Place::new("calls");
    for (read, code) in [(1, 0), (2, 1)] {
        let call = |client: &str, f: &str, value: u32, start: &str, end: &str| {
            format!(
                "{{\"client\":\"{client}\",\"f\":\"{f}\",\"key\":\"x\",\"value\":{value},\
                 \"start\":{start},\"end\":{end},\"type\":\"ok\"}}\n"
            )
        };
        let read = call("w2", "read", read, "0.13", "0.14");
        place.file(
            "calls.jsonl",
            &(read + &call("w1", "write", 1, "0.10", "0.12")),
        );
        has(
            &place.run(code, "check calls.jsonl"),
            &["one operation per record"],
        );
    }
    place.file("other.jsonl", "{\"worker\":1,\"op\":\"put\"}\n");
    has(&place.run(3, "check other.jsonl"), &["{\"client\":\"w1\""]);
}

#[test]
fn a_store_of_jepsen_is_read_by_its_directory() {
    let place = Place::new("jepsen");
    fs::create_dir_all(place.0.join("store/latest")).expect("a directory can be made");
    let log =
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n";
    place.file("store/latest/history.txt", log);
    for directory in ["store", "store/latest"] {
        let text = place.run(0, &format!("check {directory}"));
        has(&text, &["store/latest/history.txt"]);
        place.run(0, &format!("convert {directory} h.jsonl"));
    }
}

/// To open a pipe would wait for a writer that never comes.
#[test]
fn a_pipe_is_no_history() {
    let place = Place::new("pipe");
    fs::create_dir_all(place.0.join("run")).expect("a directory can be made");
    for pipe in [
        "pipe",
        "run/plan.toml",
        "run/verdict.json",
        "run/history.jsonl.zst",
    ] {
        let made = Command::new("mkfifo").arg(place.0.join(pipe)).status();
        assert!(made.expect("mkfifo is there").success());
    }
    has(&place.run(3, "check pipe"), &["not a regular file"]);
    for arguments in ["check run", "show run F1"] {
        let status = place.command(arguments).status().expect("it starts");
        assert_ne!(status.code(), Some(0));
    }
}

#[test]
fn entries_of_lists_fit_one_line() {
    let place = Place::new("short-lists");
    for what in ["systems", "trials", "workloads", "faults", "models"] {
        let list = output(
            0,
            place.command(&format!("list {what}")).env("COLUMNS", "500"),
        );
        assert_eq!(list.lines().find(|line| line.chars().count() > 80), None);
    }
}
