//! Crash points, from a system file that knows nothing of the server's files.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output};

fn store(more: &str) -> Place {
    let place = Place::new("crashes");
    place.file("store.py", include_str!("store.py"));
    place.file(
        "system.toml",
        &format!("{more}\n{}", include_str!("system.toml")),
    );
    place
}

fn walstore(bug: &str) -> Place {
    let power = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("track-record/power");
    let place = Place::new("walstore");
    let mut build = Command::new("go");
    build
        .args(["build", "-ldflags", &format!("-X main.bug={bug}"), "-o"])
        .arg(place.0.join("server"));
    output(
        0,
        build
            .current_dir(power.join("stores/walstore"))
            .env("CGO_ENABLED", "0"),
    );
    place.file(
        "system.toml",
        include_str!("../../../track-record/power/walstore.toml"),
    );
    place
}

#[track_caller]
fn run(place: &Place, code: i32, arguments: &str) -> String {
    let said = place.lab_says(code, &format!("run {arguments}"));
    place.run(code, "check latest");
    said
}

/// A trial with that fault, and a load that reads back what it wrote.
fn crashes(place: &Place, keys: &str) {
    place.file("t.toml", &format!(
        "name = 't'\nsystem = 'system.toml'\nfault = [{{ kind = 'crashes', target = 'random', at = '1s', {keys} }}]\n\
         [load]\nworkload = 'register'\nrate = 150\nwrites-per-key = 1\nread-percent = 0\nrevisit-percent = 10\ndelete-percent = 10\n\
         timeout = '2s'\nrecovery = '20s'\ntime = '3m'\nuntil-recovered = true\nstop-on-first = true"
    ));
}

#[test]
fn a_loss_between_two_calls_is_found_and_its_trial_repeats_it() {
    let place = store("");
    let said = run(
        &place,
        1,
        "system.toml --only crash-points --options bug=truncates-first",
    );
    has(
        &said,
        &["were lost", "n1 was killed between `", "at-point.toml"],
    );
    let found = place.0.join("runs/latest").canonicalize().unwrap();
    has(&run(&place, 1, "runs/latest/at-point.toml"), &["were lost"]);
    has(
        &std::fs::read_to_string(found.join("replays.txt")).unwrap(),
        &["at-point.toml: shown in 1 of 1 runs"],
    );
    let said = place.run(1, "ci");
    let prints = said.split("fingerprint ").skip(1).map(|rest| &rest[..12]);
    let entry =
        |print| format!("[[known]]\nfingerprint = '{print}'\nowner = 'me'\nexpires = 2999-01-01\n");
    place.file("known.toml", &String::from_iter(prints.map(entry)));
    let mut again = place.lab_command("run --known known.toml");
    has(
        &output(0, again.arg(found.join("at-point.toml"))),
        &["OBSERVED"],
    );
}

#[test]
fn a_server_that_cannot_start_again_is_a_violation() {
    let place = store("steps.before-final-reads = 'curl -sf http://$ADDRESS:$PORT/any'");
    crashes(&place, "point = 'before write snapshot', during = ['load']");
    has(
        &run(&place, 1, "t.toml --options bug=writes-in-place"),
        &["n1 crashed", "`write snapshot`"],
    );
}

#[test]
fn a_missing_sync_fails_a_run_only_if_power_loss_is_promised() {
    let arguments = "system.toml --only power-points --options bug=does-not-sync";
    has(
        &run(&store(""), 2, arguments),
        &[
            "UNDECIDED",
            "n1 lost power",
            "same test without the fault power-loss passed",
        ],
    );
    has(
        &run(&store("promises.survives = ['power-loss']"), 1, arguments),
        &["VIOLATED", "n1 lost power"],
    );
    let place = store("promises.survives = []");
    has(
        &place.lab_run(0, "plan system.toml"),
        &["does not name power-loss"],
    );
}

#[test]
fn an_exit_after_an_io_error_is_correct_and_an_acknowledgement_is_not() {
    let place = store("");
    crashes(&place, "by = 'disk-error', during = ['load'], time = '5s'");
    has(&run(&place, 0, "t.toml"), &["HELD", "crash points"]);
    crashes(
        &place,
        "by = 'disk-error', during = ['load'], point = 'before write wal', time = '2m'",
    );
    has(
        &run(&place, 1, "t.toml --options bug=ignores-errors"),
        &["an I/O error from `write wal`"],
    );
}

#[test]
fn a_deleted_key_that_returns_is_found() {
    let place = store("");
    crashes(
        &place,
        "point = 'before create snapshot.tmp', during = ['load'], time = '2m'",
    );
    has(
        &run(&place, 1, "t.toml --options bug=forgets-deletes"),
        &["Lost delete"],
    );
}

#[test]
fn points_that_no_server_comes_to_are_not_tested() {
    let place = store("");
    crashes(
        &place,
        "point = 'after remove nothing', during = ['load'], time = '1s'",
    );
    has(
        &run(&place, 3, "t.toml"),
        &["no server came to the point", "fsync wal"],
    );
}

#[test]
fn a_quorum_through_the_victim_shows_what_one_replica_has_lost() {
    for (bug, code, words) in [("", 0, "HELD"), ("early-self-ack", 1, "lost power")] {
        let place = walstore(bug);
        crashes(
            &place,
            &format!(
                "by = 'power-loss', during = ['load'], time = '{}s'",
                if code == 0 { 10 } else { 120 }
            ),
        );
        has(&run(&place, code, "t.toml"), &[words]);
    }
}

#[test]
fn a_node_far_behind_crashes_at_each_point_of_one_catch_up() {
    let place = walstore("");
    crashes(&place, "during = ['catch-up'], behind = 600, time = '1ms'");
    has(&run(&place, 0, "t.toml"), &["HELD", "in 2 rounds"]);
    let hit = &place.json("runs/latest/verdict.json")["figures"]["exposure"]["coverage"]["hit"];
    assert!(hit.as_array().unwrap().len() >= 3, "{hit}");
}

#[test]
fn both_a_leader_and_a_follower_get_traps_in_their_starts() {
    let place = walstore("");
    crashes(
        &place,
        "during = ['recovery'], time = '1ms', longest = '90s'",
    );
    has(&run(&place, 0, "t.toml"), &["HELD"]);
    let history = place.history("runs/latest");
    let evidence = history.lines().rfind(|line| line.contains("at-points"));
    let evidence: serde_json::Value = serde_json::from_str(evidence.unwrap()).unwrap();
    let crashes = &evidence["value"]["seen"]["at-points"]["crashes"];
    // The first start is undisturbed. Each chain begins with a crash at no point.
    let chains = crashes.as_array().unwrap()[1..].iter();
    let chains = chains.filter(|crash| crash["at"].is_null());
    let leads = Vec::from_iter(chains.map(|crash| crash["was-leader"].as_bool().unwrap()));
    assert!(leads.contains(&true) && leads.contains(&false), "{crashes}");
}

fn leaderless() -> Place {
    let place = Place::new("quorum");
    place.file("store.py", include_str!("quorum.py"));
    let system = include_str!("system.toml")
        .replace(
            "nodes = 1",
            "nodes = 3\npeers = '{address}'\npeers-separator = ' '\nexplore.claims = ['no-lost-writes']",
        )
        .replace("$BUG", "$BUG $OTHERS");
    place.file(
        "system.toml",
        &system[..system.find("delete =").expect("a delete")],
    );
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'system.toml'\nexpect.no-lost-writes = 'held'\n\
         fault = [{ kind = 'crashes', target = 'random', at = '1s', during = ['load'], time = '15s', longest = '90s', patience = '6s' }]\n\
         [load]\nworkload = 'register'\nrate = 60\nwrites-per-key = 1\nread-percent = 0\ncas-percent = 0\nrevisit-percent = 10\n\
         timeout = '1s'\nrecovery = '20s'\ntime = '3m'\nuntil-recovered = true\nstop-on-first = true",
    );
    place
}

#[test]
fn a_server_that_waits_for_silent_peers_gets_its_quorums_and_a_crash_in_a_rollback() {
    let place = leaderless();
    run(&place, 0, "t.toml");
    let verdict = place.json("runs/latest/verdict.json");
    assert!(verdict["faults"].to_string().contains("with a TCP reset"));
    let coverage = &verdict["figures"]["exposure"]["coverage"];
    assert!(
        coverage["through-victim"].as_u64().unwrap() >= 1,
        "{coverage}"
    );
    assert!(coverage["hit"].to_string().contains(" undo"), "{coverage}");
    has(
        &run(&place, 1, "t.toml --options bug=reads-undo"),
        &["crashed", " undo`"],
    );
}
