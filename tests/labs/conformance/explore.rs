//! Searches on hosts.

use super::{Place, SYSTEM, has, json, output, schism, store};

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
fn a_search_finds_confirms_and_compares_a_loss() {
    let place = store_of_sets("explore-loss");
    let said = schism(
        &place,
        1,
        "explore system.toml --nodes 1 --jobs 2 --options bug=forgets --against bug=none --claim no-lost-writes --stop-on-first --follow-up 1s",
    );
    has(
        &said,
        &[
            "1 FINDING",
            "again in 1 of 1 runs, and in 1 of 1 after",
            "1 of 1 runs, and 0 of 1 with bug=none",
        ],
    );
    for file in [
        "store-s1/min-schedule.toml",
        "store-s1/report.html",
        "store-s1.tar.gz",
    ] {
        assert!(place.0.join("runs/latest").join(file).exists(), "{file}");
    }
    has(&schism(&place, 1, "ci"), &["no-lost-writes"]);
    has(
        &schism(&place, 0, "shrink latest --tries 0"),
        &["no-lost-writes was violated", "schism run"],
    );
}

#[test]
fn a_finding_that_needs_an_old_cluster_is_repeated_after_its_past() {
    let place = store_of_sets("explore-past");
    let said = schism(
        &place,
        1,
        "explore system.toml --nodes 1 --jobs 1 --options bug=ages --claim no-lost-writes --stop-on-first --time 5m --follow-up 0s",
    );
    has(
        &said,
        &[
            "again in 0 of 1 runs, and in 1 of 1 after",
            "not shrunk",
            "only here ERROR: the journal is too old",
        ],
    );
    assert!(schism(&place, 1, "ci").starts_with(['✗', 'x', 'X']));
    let mut tar = std::process::Command::new("tar");
    output(
        0,
        tar.args(["xf", "runs/latest/store-s1.tar.gz"])
            .current_dir(&place.0),
    );
    // The archive brings its own files.
    std::fs::remove_file(place.0.join("store.py")).expect("it is there");
    let [past, trial] = ["before-1", "min-schedule"].map(|name| format!("store-s1/{name}.toml"));
    has(
        &schism(
            &place,
            0,
            &format!("run --reuse-cluster {past} {trial} --runs again"),
        ),
        &["store ✗ ✗", "2 as expected"],
    );
}

#[test]
fn a_node_that_does_not_recover_is_a_finding_once_a_repeat_confirms_it() {
    let place = store("explore-suspect", SYSTEM);
    place.file(
        "trial.toml",
        "name = 't'\nsystem = 'system.toml'\nload.recovery = '2s'",
    );
    let said = schism(
        &place,
        1,
        "explore trial.toml --nodes 1 --jobs 1 --options bug=sulks --stop-on-first --time 5m --follow-up 0s",
    );
    has(
        &said,
        &["suspect no-recovery", "1 FINDING", "again in 1 of 1 runs"],
    );
}

#[test]
fn a_loss_in_the_repeat_of_a_suspect_is_a_finding() {
    let place = store_of_sets("explore-instead");
    place.file(
        "trial.toml",
        "name = 't'\nsystem = 'system.toml'\nload.recovery = '2s'",
    );
    let said = schism(
        &place,
        1,
        "explore trial.toml --nodes 1 --jobs 1 --options bug=worsens --claim no-lost-writes --stop-on-first --time 5m --follow-up 0s",
    );
    has(
        &said,
        &[
            "suspect no-recovery",
            "2 FINDINGS",
            "lost-element violates no-lost-writes",
        ],
    );
}

#[test]
fn the_keys_of_an_earlier_episode_are_read_again() {
    let said = schism(
        &store_of_sets("explore-old-keys"),
        1,
        "explore system.toml --nodes 1 --jobs 1 --skip crashes --options bug=drops-old --claim no-lost-writes --stop-on-first --time 5m --follow-up 0s",
    );
    has(
        &said,
        &[
            "lost-element violates no-lost-writes",
            "in 1 of 1 after the cluster's earlier",
        ],
    );
}

#[test]
fn a_search_passes_only_with_clean_episodes_under_faults_in_every_shard() {
    let place = store("explore-clean", SYSTEM);
    has(
        &schism(
            &place,
            2,
            "explore system.toml --nodes 1 --time 1s --into s --part 2/2",
        ),
        &["too few clean episodes"],
    );
    has(
        &schism(
            &place,
            0,
            "explore system.toml --nodes 1 --time 20s --into s --part 1/2",
        ),
        &["NOTHING FOUND", "without load", "thresholds: explore.vary"],
    );
    assert!(json(&place, "s/search-s1/search.json")["faults"]["kill"].as_u64() > Some(0));
    has(&schism(&place, 3, "ci s"), &["in part 2 of 2"]);
    has(
        &schism(
            &place,
            64,
            "explore system.toml --nodes 1 --claim serializable",
        ),
        &["no workload of a search checks serializable"],
    );
}

#[test]
fn a_fatal_log_line_is_a_crash() {
    let facts = "explore = { fatal = ['^panic'], actions.fail = 'echo panic: index out of range 7 >>/var/lib/store/log' }";
    let place = store("explore-fatal", &format!("{facts}\n{SYSTEM}"));
    has(
        &schism(
            &place,
            1,
            "explore system.toml --nodes 1 --stop-on-first --follow-up 0s",
        ),
        &["crash violates no-crash: index out of range"],
    );
}
