//! Searches on hosts.

use super::{Place, SYSTEM, has, store};

/// A register may be overwritten before its loss is read.
fn store_of_sets(name: &str) -> Place {
    let place = store(name, SYSTEM);
    place.file(
        "client.py",
        &include_str!("client.py").replace("def write", "def _write"),
    );
    place
}

#[test]
fn a_search_finds_a_loss_with_the_nodes_and_the_claim_that_it_is_given() {
    let place = store_of_sets("search-loss");
    let run = "run system.toml --time 1m --nodes 1 --jobs 2 --options bug=forgets --claim no-lost-writes --fail-fast --into s";
    let said = place.lab_says(1, run);
    has(&said, &["VIOLATED", "--nodes 1 --claim no-lost-writes"]);
    let verdict = place.json("s/verdict.json");
    let mut runs = verdict["runs"].as_array().unwrap().iter();
    let found = runs.find(|run| run["exit-code"] == 1).unwrap();
    assert_eq!(found["environment"]["hosts"].as_object().unwrap().len(), 1);
    has(&place.lab_says(1, "ci s"), &["no-lost-writes"]);
    has(
        &place.lab_says(0, "shrink s --tries 0"),
        &["no-lost-writes was violated", "schism run"],
    );
}

#[test]
fn a_node_that_does_not_recover_is_a_finding() {
    let place = store(
        "search-suspect",
        &format!("timing.recovery = '2s'\n{SYSTEM}"),
    );
    let said = place.lab_says(
        1,
        "run system.toml --nodes 1 --jobs 1 --options bug=sulks --fail-fast --time 5m",
    );
    has(&said, &["VIOLATED"]);
}

#[test]
fn a_search_passes_only_with_all_its_parts() {
    // This store never syncs its journal.
    let place = store("search-clean", &format!("promises.survives = []\n{SYSTEM}"));
    place.lab_says(
        0,
        "run system.toml --nodes 1 --time 30s --skip pause --into s --part 1/2",
    );
    has(&place.lab_says(3, "ci s"), &["part 2 of 2"]);
    has(
        &place.lab_says(64, "run system.toml --nodes 1 --claim serializable"),
        &["no workload checks serializable"],
    );
}

#[test]
fn a_fatal_log_line_is_a_crash() {
    let facts = "promises.fatal = ['^panic']\noperations.actions.fail = 'echo panic: index out of range 7 >>/var/lib/store/log'";
    let place = store("search-fatal", &format!("{facts}\n{SYSTEM}"));
    has(
        &place.lab_says(1, "run system.toml --nodes 1 --fail-fast --time 1m"),
        &["index out of range"],
    );
}
