//! The commands that read the files of runs, as a user calls them.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::place::Place;
use crate::support::program::{has, output};
use crate::support::runs;
use crate::support::runs::HOSTILE;

const ID: &str = "2026-01-01T00-00-00Z-demo";

/// A place with a run of that id in which writes are lost.
fn with_run(name: &str) -> Place {
    let place = Place::new(name);
    runs::simulated(&place.0.join("runs").join(ID), 1);
    place
}

/// As after a run whose memory ended while it was judged.
#[test]
fn a_run_without_a_result_can_still_be_judged() {
    let place = with_run("unjudged");
    let file = place.0.join("runs").join(ID).join("verdict.json");
    for (cut_short, code, said) in [
        (true, 0, "acknowledged writes were lost"),
        (false, 3, "a host failed"),
    ] {
        let verdict = serde_json::json!({
            "schema": "schism.verdict/1", "name": "async-leader-killed", "seed": 1, "status": "not-valid",
            "exit-code": 3, "why": "a host failed", "cut-short": cut_short,
        });
        fs::write(&file, verdict.to_string()).expect("it is written");
        has(&place.run(code, &format!("check {ID}")), &[said]);
    }
}

#[test]
fn a_run_and_a_finding_are_shown_in_few_lines() {
    let place = with_run("show");
    let text = place.run(0, &format!("show {ID}"));
    assert!(text.starts_with("! OBSERVED, as expected"), "{text}");
    has(&text, &["acknowledged writes were lost", "Lost write"]);
    let text = place.run(0, &format!("show {ID} f1"));
    assert!(text.starts_with("F1  "), "{text}");
    assert!(text.lines().count() <= 20, "{text}");
    has(&text, &["├"]);
    // Explained, the meaning of its anomaly follows.
    let explained = place.run(0, &format!("explain F1 {ID}"));
    assert!(explained.starts_with(text.trim_end()), "{explained}");
    has(&explained, &["an anomaly"]);
    assert!(place.run(0, &format!("--ascii show {ID}")).is_ascii());
    let mut dumb = place.command(&format!("show {ID}"));
    let dumb = dumb
        .env("TERM", "dumb")
        .env("NO_COLOR", "1")
        .env("LC_ALL", "C");
    let dumb = output(0, dumb);
    assert!(dumb.is_ascii() && !dumb.contains('\u{1b}'), "{dumb}");
    let narrow = output(0, place.command(&format!("show {ID}")).env("COLUMNS", "60"));
    let table = narrow.lines().skip_while(|line| !line.starts_with("claim"));
    for line in table.take(5) {
        assert!(line.chars().count() <= 60, "{line}");
    }
    for arguments in [
        &format!("explain F999 {ID}"),
        &format!("show {ID} F9999"),
        "show nothing",
    ] {
        place.run(64, arguments);
    }
}

/// What `schism pack` writes is enough to check a finding, wherever it is unpacked.
#[test]
fn a_packed_run_can_be_checked_elsewhere() {
    let place = with_run("pack");
    let smallest = place.read(&format!("runs/{ID}/plan.toml"));
    place.file(&format!("runs/{ID}/min-schedule.toml"), &smallest);
    // These come before the history in the order of names.
    for number in 0..600 {
        place.file(&format!("runs/{ID}/extra-{number}.txt"), "");
    }
    place.run(0, &format!("pack {ID}"));
    output(0, &mut place.shell(&format!("tar -xzf {ID}.tar.gz")));
    let unpacked = Place(place.0.join(ID));
    let readme = unpacked.read("README.txt");
    has(&readme, &["lost", "acknowledged writes", "smallest trial"]);
    let commands = readme
        .lines()
        .filter_map(|line| line.strip_prefix("  schism "));
    let commands = commands.map(|line| line.split("  ").next().unwrap_or(line));
    let commands: Vec<&str> = commands.collect();
    assert_eq!(
        commands,
        [
            "check .",
            "verify . certificate",
            "run plan.toml",
            "sim min-schedule.toml"
        ]
    );
    assert!(
        unpacked
            .run(0, "check .")
            .starts_with("! OBSERVED, as expected")
    );
    has(&unpacked.run(0, "verify . certificate"), &["PROVEN"]);
    let sender = place.0.display().to_string();
    for file in ["README.txt", "report.html", "verdict.json"] {
        assert!(!unpacked.read(file).contains(&sender), "{file}");
    }
}

#[test]
fn the_first_commands_after_a_campaign_work() {
    let place = Place::new("campaign");
    for seed in [1, 2] {
        runs::simulated(&place.0.join(format!("parts/s{seed}")), seed);
    }
    place.run(0, "merge parts");
    let text = place.run(0, "report");
    assert!(text.ends_with("runs/latest/report.html\n"), "{text}");
    let program = env!("CARGO_BIN_EXE_schism");
    for arguments in ["show", "show latest", "check runs/latest"] {
        let text = place.run(0, arguments);
        assert!(text.contains("\n  leader killed, seed 2 "), "{text}");
        has(&text, &["2 runs, 2 as expected   exit 0"]);
        let end = format!(
            "  page         runs/latest/report.html\n  check again  {program} check runs/latest\n  \
             run again    {program} run runs/latest/*/plan.toml\n"
        );
        assert!(text.ends_with(&end), "{text}");
    }
    let text = place.run(0, "show latest");
    has(
        &text,
        &["lost the most writes", "Lost write (F", "prevention"],
    );
    let (_, ledger) = text
        .split_once(&format!("all of them  {program} "))
        .expect("a command");
    has(
        &place.run(0, ledger.lines().next().expect("it ends")),
        &[",lost"],
    );
    // A finding belongs to one run, and the refusal names a command that shows it.
    for arguments in ["show latest F1", "explain F1"] {
        let text = place.run(64, arguments);
        let start = "latest is a campaign of 2 runs, 2 of them with findings. Name one:\n";
        assert!(text.starts_with(start), "{text}");
        let (_, arguments) = text.trim_end().rsplit_once(program).expect("a command");
        assert!(place.run(0, arguments).starts_with("F1  "), "{arguments}");
    }
    for arguments in ["ledger --fate lost", "ledger runs/latest"] {
        let table = place.run(0, arguments);
        assert!(table.starts_with("run,fate,kind,key,"), "{table}");
        has(
            &table,
            &[
                "async-leader-killed-s1,lost,",
                "async-leader-killed-s2,lost,",
            ],
        );
    }
    place.run(0, "export latest");
    place.run(0, "export latest --out csv");
    for directory in ["runs/latest", "csv"] {
        place.read(&format!("{directory}/async-leader-killed-s2/findings.csv"));
    }
    has(
        &place.run(0, "diff latest"),
        &["async-leader-killed-s2  none", "ongoing"],
    );
}

#[test]
fn no_file_outside_of_a_run_is_written_or_shown() {
    let place = Place::new("links");
    let run = place.0.join("run");
    runs::simulated(&run, 1);
    place.file("victim", "SECRET");
    let victim = place.0.join("victim");
    let link = |name: &Path| std::os::unix::fs::symlink(&victim, run.join(name));
    let outputs = [
        "report.html",
        "junit.xml",
        "summary.md",
        "history.csv",
        "findings.csv",
    ];
    for name in outputs {
        link(Path::new(name)).expect("a link can be made");
        link(&Path::new(name).with_extension("part")).expect("a link can be made");
    }
    for arguments in ["report run", "ci run", "export run"] {
        place.run(0, arguments);
    }
    assert_eq!(place.read("victim"), "SECRET");
    for name in outputs {
        let about = run.join(name).symlink_metadata().expect("it was written");
        assert!(about.is_file(), "{name} is a file of the run's own");
    }
    fs::remove_file(run.join("plan.toml")).expect("it is there");
    link(Path::new("plan.toml")).expect("a link can be made");
    place.run(0, "report run");
    let page = place.read("run/report.html");
    assert!(!page.contains("SECRET") && page.contains("links are not followed"));
}

#[test]
fn a_pipe_in_a_run_blocks_no_command() {
    let place = with_run("pipes");
    for name in [
        "verdict.json",
        "history.jsonl.zst",
        "plan.toml",
        "nodes/n1/node.log",
    ] {
        let file = place.0.join("runs").join(ID).join(name);
        fs::remove_file(&file).expect("it is there");
        let made = Command::new("mkfifo").arg(&file).status();
        assert!(made.is_ok_and(|made| made.success()));
        for arguments in [&format!("report {ID}"), "runs", "trend"] {
            place.run(0, arguments);
        }
        has(
            &place.run(0, &format!("show {ID}")),
            &["it is not a regular file"],
        );
    }
}

#[test]
fn a_name_in_a_verdict_is_no_path() {
    let place = Place::new("names");
    runs::simulated(&place.0.join("run"), 1);
    let name = "\"name\":\"async-leader-killed\"";
    let text = place
        .read("run/verdict.json")
        .replace(name, "\"name\":\"../../x\"");
    place.file("run/verdict.json", &text);
    place.run(0, "merge run");
    assert!(!place.0.join("x-s1").exists());
    let merged = "runs/latest/async-leader-killed-s1/verdict.json";
    assert!(place.0.join(merged).exists());
}

#[test]
fn hostile_values_do_not_reach_the_terminal() {
    let place = Place::new("show-hostile");
    runs::hostile(&place.0.join("run"));
    for (code, arguments) in [(0, "show run"), (0, "show run F2"), (3, "ci run")] {
        let text = place.run(code, arguments);
        let hidden = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
        assert!(!text.contains(hidden), "{arguments}: {text:?}");
        assert!(text.len() < 100_000, "{arguments}: long values are cut");
    }
}

#[test]
fn a_thousand_runs_are_listed_and_old_ones_are_removed() {
    let place = Place::new("list");
    let runs = place.0.join("runs");
    let one = runs.join("2026-02-02T00-00-00Z-demo");
    runs::simulated(&one, 1);
    for number in 0..1000 {
        let run = runs.join(format!("2026-01-01T00-00-00Z-r{number:04}"));
        fs::create_dir_all(&run).expect("a directory can be made");
        fs::copy(one.join("verdict.json"), run.join("verdict.json")).expect("it can be copied");
    }
    fs::create_dir_all(runs.join("precious")).expect("a directory can be made");
    let text = place.run(0, "runs");
    let first = text.lines().nth(2).expect("a run");
    assert!(first.contains("2026-02-02"), "{text}");
    has(&text, &["✗ violated", "971 more"]);
    let narrow = output(0, place.command("runs").env("COLUMNS", "50"));
    assert!(
        narrow.lines().all(|line| line.chars().count() <= 50),
        "{narrow}"
    );
    let count = || fs::read_dir(&runs).expect("it can be read").count();
    let text = place.run(0, "prune --keep 10 --older-than 0s --dry-run");
    has(&text, &["991 of 1001 runs would be removed"]);
    assert_eq!(count(), 1002);
    place.run(0, "prune --keep 10 --older-than 0s");
    assert_eq!(count(), 11);
    assert!(runs.join("precious").exists() && one.exists());
}

#[test]
fn pruning_keeps_what_is_still_needed() {
    let place = Place::new("prune");
    let run = |name: &str| place.0.join(format!("runs/2026-01-01T00-00-00Z-{name}"));
    let needed = [
        ("keys", "left.txt"),
        ("tables", "unfinished.txt"),
        ("drill", "unread.txt"),
        ("attached", "trial-s1/left.txt"),
        ("search", "findings/1/unfinished.txt"),
    ];
    for (name, file) in needed.into_iter().chain([("done", "notes.txt")]) {
        let file = run(name).join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "schism-1\n").unwrap();
        fs::write(run(name).join("plan.toml"), "").unwrap();
    }
    runs::simulated(&run("campaign").join("trial-s1"), 1);
    let verdict = fs::read_to_string(run("campaign").join("trial-s1/verdict.json")).unwrap();
    let verdict = format!(r#"{{"schema": "schism.campaign/1", "runs": [{verdict}]}}"#);
    fs::write(run("campaign").join("verdict.json"), verdict).unwrap();

    let said = place.run(0, "prune --keep 0 --older-than 0s --keep-violated");
    let stays = "drill stays for `schism drill --finish`";
    has(&said, &["1 of 7 runs removed", stays]);
    assert!(run("campaign").exists() && !run("done").exists());
    place.run(0, "prune --keep 0 --older-than 0s");
    assert!(!run("campaign").exists());
    assert!(needed.iter().all(|(name, _)| run(name).exists()));
}

#[test]
fn a_build_server_gets_a_report() {
    let place = Place::new("ci");
    runs::simulated(&place.0.join("run"), 1);
    // Without expectations in the verdict every violation fails.
    let text = place.read("run/verdict.json");
    let text = text.replace("\"expected\":\"any\",", "");
    place.file(
        "run/verdict.json",
        &text.replace("\"expected\":\"violated\",", ""),
    );
    let ci = |code: i32, flags: &str| {
        let mut command = place.command(&format!("ci run {flags}"));
        command.env("GITHUB_ACTIONS", "true");
        command.env("GITHUB_STEP_SUMMARY", place.0.join("summary"));
        output(code, command.env("GITHUB_OUTPUT", place.0.join("output")))
    };
    has(&ci(1, ""), &["::error title="]);
    has(
        &place.read("run/junit.xml"),
        &["<failure ", " type=\"lost-"],
    );
    let summary = place.read("summary");
    assert_eq!(summary, place.read("run/summary.md"));
    assert!(summary.starts_with("## ✗ VIOLATED"), "{summary}");
    // The text is that of the terminal.
    let id = summary
        .split_once("<summary>F")
        .unwrap()
        .1
        .split(' ')
        .next();
    let shown = place.run(0, &format!("show run F{}", id.unwrap()));
    has(&summary, &[shown.lines().next().expect("a line")]);
    let outputs = place.read("output");
    assert!(
        outputs.starts_with("verdict=violated\nexit-code=1\n"),
        "{outputs}"
    );
    has(&ci(1, "--previous run"), &["[ongoing]"]);
    // A known finding does not fail a build until its entry expires.
    let prints = summary
        .split("Fingerprint `")
        .skip(1)
        .map(|rest| &rest[..12]);
    let known = |expires: &str| {
        let entry = |print: &str| {
            format!(
                "[[known]]\nfingerprint = \"{print}\"\nowner = \"me\"\nexpires = \"{expires}\"\n"
            )
        };
        place.file("known.toml", &prints.clone().map(entry).collect::<String>());
    };
    known("9999-12-31");
    ci(0, "--known known.toml");
    known("2020-01-01");
    ci(1, "--known known.toml");
    ci(0, "--expect stale-read --expect lost-write");
    ci(1, "--expect linearizable");
    ci(64, "--expect linearisable");
}

#[test]
fn two_runs_are_compared() {
    let place = Place::new("diff");
    runs::simulated(&place.0.join("a"), 1);
    runs::simulated(&place.0.join("b"), 2);
    has(&place.run(0, "diff a b"), &["ongoing"]);
    let text = place.read("b/verdict.json").replace("\"lost-", "\"odd-");
    place.file("b/verdict.json", &text);
    let text = place.run(0, "diff a b --page d.html");
    has(&text, &["new", "resolved", "seed", "no-lost-writes"]);
    has(&place.read("d.html"), &["odd write"]);
}

#[test]
fn counts_of_simulated_parts_are_added_up() {
    let place = Place::new("counts");
    let whole = place.run(0, "sim async-leader-killed --seeds 1..6");
    let part = |part| format!("sim async-leader-killed --seeds 1..6 --into parts --part {part}");
    place.run(0, &part("1/3"));
    place.run(0, &part("3/3"));
    let text = place.run(3, "merge parts");
    has(
        &text,
        &[
            "parts 2 of 3 are missing; again: ",
            "--seeds 1..6 --into parts --part 2/3",
        ],
    );
    place.run(0, &part("2/3"));
    let merged = place.run(0, "merge parts");
    let table = |text: &str| {
        text.split_once(", in ")
            .map_or(text, |(table, _)| table)
            .trim()
            .to_owned()
    };
    assert_eq!(table(&merged), table(&whole));
    has(&place.run(0, &part("2/3")), &["was there already"]);
    let other = "sim sync-leader-killed --seeds 1..3 --part 1/3 --into";
    has(&place.run(3, &format!("{other} parts")), &["other trials"]);
    place.run(0, &format!("{other} other"));
    place.file(
        "parts/sim-1-of-3.json",
        &place.read("other/sim-1-of-3.json"),
    );
    has(&place.run(64, "merge parts"), &["is of another campaign"]);
}

#[test]
fn parts_of_a_campaign_are_merged() {
    let place = Place::new("merge");
    runs::simulated(&place.0.join("one/async-s1"), 1);
    runs::simulated(&place.0.join("two"), 2);
    let text = place.run(0, "merge one two");
    assert!(text.starts_with("  2 runs in "), "{text}");
    let parts = [
        "leader killed",
        "href=\"./async-leader-killed-s1/report.html\"",
    ];
    has(&place.read("runs/latest/report.html"), &parts);
    let history = "runs/latest/async-leader-killed-s2/history.jsonl.zst";
    assert!(place.0.join(history).exists());
    place.run(0, "ci latest");
    place.run(64, "merge nothing");
    place.run(64, "demo --part 4/3");
    // One run alone is in the first part.
    place.run(4, "demo --only sync-no-fault --part 2/2");
}

#[test]
fn histories_and_findings_are_exported_as_csv() {
    let place = Place::new("csv");
    runs::hostile(&place.0.join("run"));
    place.run(0, "export run");
    let history = place.read("run/history.csv");
    assert!(history.starts_with("index,time_ns,process,type,f,key,value,node,error\n"));
    let quoted = format!("\"{}\"", HOSTILE.replace('"', "\"\""));
    assert!(history.contains(&quoted), "quotes are doubled");
    let findings = place.read("run/findings.csv");
    assert!(
        findings.lines().any(|line| line.starts_with("F2,")),
        "{findings}"
    );
}

/// Sends a request as it is, and returns head and body of the answer.
fn request(port: u16, head: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("the server listens");
    write!(stream, "{head}\r\nConnection: close\r\n\r\n").expect("it can be sent");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("it answers");
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn nothing_outside_of_the_runs_can_be_reached() {
    let place = Place::new("serve");
    let runs = place.0.join("runs");
    let run = runs.join(ID);
    runs::simulated(&run, 1);
    fs::write(place.0.join("secret"), "SECRET").expect("it can be written");
    fs::write(runs.join(".hidden"), "SECRET").expect("it can be written");
    std::os::unix::fs::symlink(&place.0, runs.join("out")).expect("a link can be made");
    std::os::unix::fs::symlink("../../secret", run.join("link")).expect("a link can be made");
    let mut serve = place.command("serve --listen 127.0.0.1:0");
    let mut child = serve.stdout(Stdio::piped()).spawn().expect("it starts");
    let mut first = String::new();
    let output = child.stdout.take().expect("it has an output");
    BufReader::new(output)
        .read_line(&mut first)
        .expect("it says its address");
    let port = first
        .trim()
        .trim_end_matches('/')
        .rsplit(':')
        .next()
        .and_then(|p| p.parse().ok());
    let port: u16 = port.unwrap_or_else(|| panic!("no port in {first}"));
    let host = format!("Host: localhost:{port}");
    let get = |path: &str| request(port, &format!("GET {path} HTTP/1.1\r\n{host}"));
    let tried = std::panic::catch_unwind(|| {
        let index = get("/");
        assert!(index.contains("200 OK") && index.contains(ID), "{index}");
        assert!(
            !get("/?q=nothing-like-it").contains(ID),
            "the filter filters"
        );
        assert!(
            get("/?q=%3Cscript%3E").contains("&lt;script&gt;"),
            "the filter is text"
        );
        let page = get(&format!("/run/{ID}/"));
        assert!(
            page.contains("200 OK") && page.contains("<h1"),
            "a page is drawn"
        );
        assert!(get(&format!("/run/{ID}")).contains("302 Found"));
        assert!(get(&format!("/run/{ID}/verdict.json")).contains("application/json"));
        let log = get(&format!("/run/{ID}/nodes/n1/node.log"));
        has(&log, &["text/plain", "sandbox"]);
        for path in [
            "/secret",
            "/run/",
            "/run/../secret",
            "/run/%2e%2e/secret",
            "/run/..%2fsecret",
            "/run/%2e%2e%2f%2e%2e%2fetc/passwd",
            "/run//etc/passwd",
            "/run/%2fetc/passwd",
            "/run/out/secret",
            "/run/out/",
            "/run/.hidden",
            "/run/latest/../../secret",
            "/run/%252e%252e/secret",
            "/run/..\\secret",
            "/run/x%00/../secret",
            &format!("/run/{ID}/link"),
            &format!("/run/{ID}/../../secret"),
            &format!("/run/{ID}/%2e%2e/%2e%2e/secret"),
            "//secret",
            "/run/./../secret",
        ] {
            let answer = get(path);
            assert!(
                !answer.contains("SECRET") && !answer.contains("root:"),
                "{path}: {answer}"
            );
            assert!(
                answer.contains("404 Not Found") || answer.contains("400 "),
                "{path}: {answer}"
            );
        }
        let foreign = request(port, "GET / HTTP/1.1\r\nHost: evil.example");
        assert!(foreign.contains("403 Forbidden"), "{foreign}");
        let post = request(
            port,
            &format!("POST / HTTP/1.1\r\n{host}\r\nContent-Length: 0"),
        );
        assert!(post.contains("405 "), "{post}");
    });
    child.kill().expect("it still runs");
    child.wait().expect("it ends");
    assert!(tried.is_ok(), "see above");
}

#[test]
fn events_are_lines_of_json() {
    let place = Place::new("events");
    // There is no node program, so the run proves nothing; its events are printed all the same.
    let host =
        |name: &str| format!("[[host]]\nname = \"{name}\"\naddress = \"127.0.0.1\"\nport = 9\n");
    place.file(
        "t.toml",
        &format!("name = \"t\"\n{}{}", host("n1"), host("n2")),
    );
    let text = place.run(3, "run t.toml --progress json --node-binary /nonexistent");
    let events = text
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok());
    let events: Vec<serde_json::Value> = events.collect();
    let named = |name: &str| events.iter().find(|event| event["event"] == name);
    assert!(
        events
            .iter()
            .all(|event| event["v"] == 1 && event["run"] == "t"),
        "{text}"
    );
    assert!(
        named("run_started").is_some() && named("phase").is_some(),
        "{text}"
    );
    assert!(
        named("verdict").is_some_and(|event| event["status"] == "not valid"),
        "{text}"
    );
    has(
        &place.read("runs/latest/report.html"),
        &["This run proves nothing."],
    );
}

#[test]
fn the_smallest_schedule_of_a_run_still_shows_the_violation() {
    let place = with_run("shrink");
    let text = place.run(0, &format!("shrink {ID} --claim linearizable --tries 20"));
    has(&text, &["linearizable was violated with seed"]);
    let clients = |file: &str| {
        let plan: toml::Table = place
            .read(&format!("runs/{ID}/{file}"))
            .parse()
            .expect("TOML");
        plan["load"]["clients"].as_integer()
    };
    assert!(
        clients("min-schedule.toml") < clients("plan.toml"),
        "{text}"
    );
    // The command at its end shows it again: the trial expects just that.
    let (_, again) = text
        .trim_end()
        .rsplit_once("again  schism")
        .expect("a command");
    has(&place.run(0, again), &["1 of 1"]);
    place.run(0, &format!("report {ID}"));
    has(
        &place.read(&format!("runs/{ID}/report.html")),
        &["min-schedule.toml"],
    );
    // A campaign has several runs; one of them must be named.
    runs::simulated(&place.0.join("runs/campaign/async-leader-killed"), 1);
    has(
        &place.run(64, "shrink campaign"),
        &["runs/campaign/async-leader-killed"],
    );
    has(&place.run(64, "shrink raft"), &["raft-leader-killed"]);
}

#[test]
fn the_trend_of_a_trial_is_shown_over_its_runs() {
    let place = Place::new("trend");
    for (at, seed) in [("00", 1), ("01", 2), ("02", 3)] {
        let id = format!("2026-01-01T00-{at}-00Z-demo");
        runs::simulated(&place.0.join("runs").join(id), seed);
    }
    let text = place.run(0, "trend");
    let first = text.lines().nth(2).expect("a trial");
    assert!(
        first.starts_with("async-leader-killed  3 runs") && first.contains('✗'),
        "{text}"
    );
    has(&text, &["lost writes"]);
    let ascii = place.run(0, "--ascii trend async --limit 2");
    assert!(ascii.is_ascii() && !ascii.contains('!'), "{ascii}");
    has(&ascii, &["2 runs", "x"]);
    has(
        &place.run(0, "trend nothing-of-that-name"),
        &["no runs of such a plan"],
    );
}
