//! Searches on hosts.

use super::{SYSTEM, has, json, schism, store};

#[test]
fn a_search_finds_confirms_and_compares_a_loss() {
    let place = store("explore-loss", SYSTEM);
    // Sets only: a register may be overwritten before its loss is read.
    place.file(
        "client.py",
        &include_str!("client.py").replace("def write", "def _write"),
    );
    let said = schism(
        &place,
        1,
        "explore system.toml --nodes 1 --options bug=forgets --against bug=none --claim no-lost-writes --stop-on-first --follow-up 1s",
    );
    has(
        &said,
        &[
            "1 FINDING",
            "again in 1 of 1 runs",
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
        &["NOTHING FOUND"],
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
