//! A result survives a kill of schism, a second command on its directory, and a server that writes without end.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::support::place::Place;
use crate::support::program::{ended, has, output, unwrapped};

/// The store of the crash tests, in which this line of Python precedes each request.
fn store(line: &str) -> Place {
    let place = Place::new("results");
    let server = include_str!("crashes/store.py");
    let handler = "        with lock:\n";
    place.file(
        "store.py",
        &server.replace(handler, &format!("{handler}            {line}\n")),
    );
    place.file("system.toml", include_str!("crashes/system.toml"));
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', time = '2s', rate = 100, recovery = '2s' }",
    );
    place
}

#[test]
fn a_resume_keeps_the_violation_of_a_killed_command_and_refuses_beside_a_living_one() {
    // The store forgets its data only while the variable says so, so the second attempt is clean.
    let place =
        store("len(self.headers['Forgets']) > 5 and self.command == 'GET' and data.clear()");
    let system = include_str!("crashes/system.toml");
    place.file(
        "system.toml",
        &format!("{system}headers.Forgets = '{{env.FORGETS}}'"),
    );
    let resume = "run t.toml --into c";
    let mut first = place
        .lab_command(resume)
        .env("FORGETS", "sometimes")
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(first.stderr.take().unwrap()).lines();
    said.find(|line| line.as_ref().unwrap() == "[t] load");
    let is_violated = |_| ended(&mut place.command("check c/t-s1")).0 == 1;
    assert!((0..500).any(is_violated));
    output(
        0,
        Command::new("kill").args(["-STOP", &first.id().to_string()]),
    );
    let refusal = output(3, place.lab_command(resume).env("FORGETS", "never"));
    first.kill().unwrap();
    first.wait().unwrap();
    // The pipe closes when the lab has ended too.
    said.for_each(drop);
    has(&refusal, &["another schism is writing to c"]);
    // A fast lab may have written it while the command was stopped.
    drop(fs::remove_file(place.0.join("c/t-s1/verdict.json")));
    has(&place.run(3, "ci c"), &["it has no readable verdict.json"]);
    has(
        &output(1, place.lab_command(resume).env("FORGETS", "never")),
        &["in attempt 1"],
    );
    place.run(1, "ci c");
}

#[test]
fn a_long_log_keeps_its_start_and_its_end() {
    let place = store(
        "data or print('first', *['x' * 999] * 40_000, 'last', sep='\\n', flush=True) or data.update(x=1)",
    );
    place.lab_run(0, "run t.toml");
    let log = place.read("runs/latest/nodes/n1/output.log");
    assert!(log.len() < 33 << 20);
    let lines = Vec::from_iter(log.lines().filter(|line| !line.starts_with("xxx")));
    has(&lines.join("\n"), &["first\n[schism left out", "]\nlast"]);
}

#[test]
fn a_full_lab_is_not_valid_and_accuses_no_server() {
    // Each of these places has room for its file, but the lab has none for all of them.
    let place = store(
        "data or os.system('for d in /tmp /dev/shm .; do head -c 50M /dev/zero >$d/big; done') and os._exit(1)",
    );
    let said = output(
        3,
        place
            .lab_command("run t.toml")
            .env("SCHISM_LAB_MEMORY_MB", "128"),
    );
    has(&said, &["memory limit of 128 MB"]);
    place.run(3, "check runs/latest");
}

#[test]
fn a_lack_of_file_descriptors_is_not_blamed_on_the_server() {
    let place = store("pass");
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', clients = 100, time = '1s', recovery = '2s' }",
    );
    let run = |code, limit: &str| {
        let script = format!("ulimit {limit} 64; exec \"$0\" run t.toml");
        output(code, place.shell(&script).env("SCHISM_VERBOSE", "1"))
    };
    run(0, "-Sn");
    has(&run(3, "-n"), &["limit of open files"]);
}

#[test]
fn a_crash_counts_however_often_it_is_logged() {
    let place = store(
        "data or self.command == 'GET' or print('panic: again\\n' * 6_000_000, flush=True) or data.update(x=1)",
    );
    has(&place.lab_run(1, "run t.toml"), &["panic: again"]);
}

#[test]
fn an_expected_claim_gets_its_checker() {
    let place = store("pass");
    let said = place.lab_run(0, "run t.toml --expect read-after-write");
    has(&said, &["read-after-write"]);
    place.run(2, "ci --expect causal");
    place.run(0, "check latest --expect causal");
}

/// A store that stops answering after a second of load.
fn hung(recovery: &str) -> Place {
    let place = store("len(data) < 5 or __import__('time').sleep(9999)");
    place.file(
        "t.toml",
        &format!("name = 't'\nsystem = 'system.toml'\nload = {{ workload = 'register', time = '2s', rate = 100, writes-per-key = 2, recovery = '{recovery}' }}"),
    );
    place
}

#[test]
fn the_time_limit_ends_the_wait_for_a_hung_server_and_says_what_was_awaited() {
    let place = hung("1h");
    let said = place.lab_run(2, "run t.toml --time 10s");
    let awaited = ["the time ran out while schism waited for the nodes to answer the final reads"];
    for said in [said, place.run(2, "check latest")] {
        has(&unwrapped(&said), &awaited);
    }
}

#[test]
fn sigterm_leaves_a_result_although_a_step_hangs() {
    let place = store("pass");
    let system = include_str!("crashes/system.toml");
    let step = "steps.before-final-reads = { here = true, run = 'touch hangs; sleep 3600', timeout = '1h' }";
    place.file("system.toml", &format!("{step}\n{system}"));
    let mut run = place.lab_command("run t.toml").spawn().unwrap();
    let hangs = |_| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        place.0.join("hangs").exists()
    };
    assert!((0..1200).any(hangs));
    output(0, Command::new("kill").arg(run.id().to_string()));
    assert_eq!(run.wait().unwrap().code(), Some(130));
    has(&place.run(2, "ci"), &["in the phase recover"]);
}
