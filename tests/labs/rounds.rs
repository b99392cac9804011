//! Rounds on small stores.

use crate::defaults::{RAFT, STORE, finds, run};
use crate::support::place::Place;
use crate::support::program::has;

#[test]
fn a_round_finds_what_needs_all_its_ingredients() {
    let action = (
        "nodes = 1",
        "nodes = 1\nexplore = { recovery = '5s', actions.tidy = 'rm -f wal snapshot' }",
    );
    let place = run(STORE, &[action], "--plan --only rounds", 0, &[]);
    for (round, code, part) in [
        ("fault = 'pause'", 0, "1 round of register covered"),
        ("aftermath = 'stop-all'", 1, "lost"),
        (
            "aftermath = 'stop-all', fault = 'pause', length = 'noticed'",
            1,
            "n1 resumed",
        ),
    ] {
        place.file(
            "t.toml",
            &format!("name = 't'\nsystem = 'system.toml'\nload = {{ workload = 'register', clients = 4, rate = 100, writes-per-key = 2, time = '2m', until-recovered = true }}\n\
                      fault = [{{ kind = 'rounds', target = 'random', at = '1s', round = [{{ load = 'quiet', procedure.action = 'tidy', {round} }}] }}]"),
        );
        let said = place.lab_says(code, "run t.toml --follow-up 0s");
        has(&said, &[part]);
    }
}

#[test]
fn a_bug_gets_a_trial_of_its_round_which_says_when_it_does_not_recur() {
    let action = (
        "nodes = 1",
        "nodes = 1\nexplore = { recovery = '5s', actions.tidy = '[ $BUG = fixed ] || rm -f wal snapshot' }",
    );
    let place = run(STORE, &[action], "--plan --only rounds", 0, &[]);
    place.file("t.toml", "name = 't'\nsystem = 'system.toml'\nexpect.no-lost-writes = 'held'\n\
        load = { workload = 'register', clients = 4, rate = 100, writes-per-key = 2, revisit-percent = 10, time = '3m', until-recovered = true }\n\
        fault = [{ kind = 'rounds', target = 'random', at = '1s', patience = '4s', round = [{ fault = 'pause' }, { procedure.action = 'tidy', aftermath = 'stop-all' }] }]");
    let summary = |code, arguments: &str| {
        let mut command = place.lab_command(arguments);
        let done = command.env_remove("SCHISM_VERBOSE").output().unwrap();
        let text = String::from_utf8(done.stdout).unwrap();
        assert_eq!(done.status.code(), Some(code), "{text}");
        text
    };
    let said = summary(1, "run t.toml --follow-up 9m -j4");
    has(
        &said,
        &["VIOLATED", "1. Lost write", "Reproduce it (", "/bug.toml"],
    );
    let trial = place.0.join("runs/latest/bug.toml").canonicalize().unwrap();
    let file: toml::Table = std::fs::read_to_string(&trial).unwrap().parse().unwrap();
    let rounds: toml::Table = "round = [{ procedure.action = 'tidy', aftermath = 'stop-all' }]"
        .parse()
        .unwrap();
    assert_eq!(file["fault"][0]["round"], rounds["round"]);
    let said = summary(0, &format!("run {} --options bug=fixed", trial.display()));
    assert!(
        said.contains("Not reproduced in") && !said.contains("HELD"),
        "{said}"
    );
    let said = summary(0, "run t.toml --options bug=fixed");
    has(
        &said,
        &["HELD", "No promise was broken in", "no-lost-writes"],
    );
    assert!(said.lines().count() <= 12, "{said}");
}

#[test]
fn a_round_kills_the_leader_as_a_follower_catches_up() {
    let place = run(RAFT, &[], "--plan --only rounds", 0, &[]);
    place.file("t.toml", "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', clients = 6, rate = 50, time = '2m', until-recovered = true }\n\
         fault = [{ kind = 'rounds', target = 'random', at = '1s', round = [{ victim = 'leader', missed = 'writes', fault = 'kill', moment = 'peer-catch-up' }] }]");
    place.lab_run(0, "run t.toml --into out");
    let verdict = place.json("out/t-s1/verdict.json");
    let hit = |fault: &str| {
        let mut all = verdict["faults"].as_array().unwrap().iter();
        all.find(|one| one["fault"] == fault).unwrap()["done"].clone()
    };
    let (absent, killed) = (&hit("partition")["groups"][0][0], &hit("kill")["nodes"][0]);
    assert!(
        absent.is_string() && killed.is_string() && absent != killed,
        "{verdict}"
    );
}

#[test]
fn a_round_cuts_a_transfer_follows_refusals_with_a_crash_and_lets_its_victim_lead() {
    let rounds = "round = [{ missed = 'snapshot', fault = 'cut-transfer', moment = 'catch-up' }, { load = 'refused', fault = 'kill' }, { aftermath = 'victim-leads' }]";
    let place = Place::new("rounds");
    place.file("t.toml", &format!("name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nload = {{ workload = 'register', clients = 6, rate = 50, time = '3m', until-recovered = true }}\n\
         fault = [{{ kind = 'rounds', target = 'random', at = '1s', patience = '20s', {rounds} }}]"));
    place.lab_run(0, "run t.toml --into out");
    let verdict = place.json("out/t-s1/verdict.json");
    // The record of a round loses each value that did not take effect.
    let played = &verdict["figures"]["exposure"]["played"]["rounds"];
    assert_eq!(
        [&played[0]["fault"], &played[1]["load"]],
        ["cut-transfer", "refused"]
    );
    // Which node wins the election is up to etcd.
    assert!(
        played[2]["aftermath"]
            .as_str()
            .unwrap()
            .starts_with("victim-"),
        "{played}"
    );
    has(
        &verdict["faults"].to_string(),
        &["a transfer was reset after"],
    );
}

#[test]
fn a_round_kills_the_leader_that_its_action_has_made() {
    let place = Place::new("rounds");
    place.file("t.toml", "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nload = { workload = 'register', clients = 6, rate = 50, time = '2m', until-recovered = true }\n\
         fault = [{ kind = 'rounds', target = 'random', at = '1s', round = [{ procedure.action = 'move-leader', on = 'follower', victim = 'leader', fault = 'kill' }] }]");
    place.lab_run(0, "run t.toml --into out");
    let history = place.history("out/t-s1");
    let node = |words| &history[history.find(words).unwrap() - 2..][..2];
    assert_eq!(node(" ran the action move-leader"), node(" was killed"));
}

#[test]
fn drawn_rounds_find_forgotten_deletes() {
    finds(
        STORE,
        &[("\"none\"", "\"forgets-deletes\"")],
        "rounds --follow-up 0s",
        &["VIOLATED", "coverage", "combinations of faults"],
    );
}

#[test]
fn a_correct_raft_store_holds_in_drawn_rounds() {
    run(
        RAFT,
        &[],
        "--only rounds-1,rounds-2",
        0,
        &["combinations of faults"],
    );
}

#[test]
fn an_upgrade_before_the_rounds_takes_effect() {
    let place = run(STORE, &[], "--plan --only rounds", 0, &[]);
    place.file("t.toml", "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', clients = 4, rate = 100, time = '2m', until-recovered = true }\n\
         fault = [{ kind = 'rounds', target = 'random', at = '1s', procedures = ['rolling-upgrade'], old.bug = 'old', round = [{ fault = 'kill' }] }]");
    has(&place.lab_run(0, "run t.toml"), &["n1 ran", "then"]);
}

#[test]
fn a_round_kills_the_leader_inside_each_step_of_a_replacement() {
    let place = Place::new("rounds");
    place.file("t.toml", "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nload = { workload = 'register', clients = 6, rate = 50, time = '3m', until-recovered = true }\n\
         fault = [{ kind = 'rounds', target = 'random', at = '1s', round = [{ procedure = 'replace', victim = 'leader', fault = 'kill', moment = 'inside-procedure' }] }]");
    place.lab_run(0, "run t.toml --into out");
    let verdict = place.json("out/t-s1/verdict.json");
    let faults = verdict["faults"].as_array().unwrap().iter();
    assert!(
        faults.filter(|one| one["fault"] == "kill").count() >= 2,
        "{verdict}"
    );
    assert_eq!(
        verdict["figures"]["exposure"]["played"]["rounds"][0]["procedure"],
        "replace"
    );
}
