//! Standard trials whose later faults a correct system never allows. The runs are from real servers. The long ones have most
//! reads and failures left out.

use std::path::Path;

use crate::support::place::Place;
use crate::support::program::{has, unwrapped};

fn check(run: &str, code: i32, more_claims: &str, keys: &str) -> String {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/quick/unreachable")
        .join(run);
    let (place, history) = (Place::new(run), "history.jsonl.zst");
    let plan = std::fs::read_to_string(stored.join("plan.toml")).expect("a stored run");
    place.file(
        "plan.toml",
        &plan.replace("[expect]", &format!("[expect]\n{more_claims}")),
    );
    crate::stored::declare(&place, keys);
    std::fs::copy(stored.join(history), place.0.join(history)).expect("a stored run");
    unwrapped(&place.run(code, "check ."))
}

#[test]
fn only_a_file_allows_a_system_to_refuse_a_second_failover() {
    let line = "except-after.fails-over = \"failover\"";
    has(&check("no-second-failover", 2, "", ""), &[line]);
    for (code, keys) in [(2, ""), (0, line)] {
        let text = check("no-second-failover", code, "", keys);
        assert_eq!(text.matches("from the next leader").count(), 1, "{text}");
    }
    has(
        &check("no-second-failover", 2, "linearizable = 'held'", ""),
        &["never came"],
    );
}

/// Kafka elects no broker that was killed while the only other one in sync is partitioned.
#[test]
fn a_refused_quorum_through_a_victim_is_no_missing_failover() {
    has(
        &check("quorum-refused", 0, "", ""),
        &["SKIPPED", "no quorum that needed a crashed node"],
    );
}

/// A round stopped a follower of Nomad while its leader was partitioned, and the stop took 30 s. Few of its keys are left.
#[test]
fn time_without_a_quorum_is_no_missing_failover() {
    let text = check("no-quorum-left", 0, "", "");
    assert!(
        text.contains("HELD") && !text.contains("next leader"),
        "{text}"
    );
}

/// PySyncObj elected a leader, which then committed nothing for 49 s.
#[test]
fn a_stalled_new_leader_is_not_taken_for_a_fixed_primary() {
    let text = check("new-leader-stalls", 2, "", "");
    has(&text, &["may be a stall", "\"automatic\""]);
    assert!(!text.contains("\"manual\""), "{text}");
}

/// CouchDB holds the writes of the two clients at the last node, until its peers resume.
#[test]
fn writes_that_wait_through_a_quorum_loss_have_tested_it() {
    has(
        &check("writes-wait", 0, "", ""),
        &["HELD", "quorum-loss: 2 writes"],
    );
}

#[test]
fn a_shard_of_two_has_no_third_node_to_partition() {
    has(
        &check("shard-of-two", 0, "", ""),
        &["SKIPPED", "three nodes in a shard"],
    );
}
