//! The harness tested by itself, in small: every deliberate bug is found and its twin is not
//! accused, modes keep what they promise under every fault, and the tables say so.

use std::fs;

use crate::support::place::Place;
use crate::support::program::has;

#[test]
fn every_bug_is_found_and_no_correct_mode_is_accused() {
    let place = Place::new("selftest");
    let text = place.run(0, "selftest --seeds 1..3 --mode-seeds 1..1");
    has(
        &text,
        &[
            "lost-tombstone",
            "resurrected-delete",
            "rows as they must be",
        ],
    );
    assert!(!text.contains('✗'), "{text}");
}

#[test]
fn an_unknown_name_is_refused() {
    let place = Place::new("unknown");
    for arguments in ["selftest --only stale-cass", "matrix --only rafd"] {
        has(&place.run(64, arguments), &["did you mean"]);
    }
}

#[test]
fn the_matrix_writes_a_directory_for_each_cell_and_can_be_resumed() {
    let place = Place::new("matrix");
    let matrix = "matrix --only leader-cut-off --seeds 1..2 --into m";
    let text = place.run(0, matrix);
    has(&text, &["23 of 23 cells as expected; 46 simulated runs"]);
    for file in [
        "m/matrix.md",
        "m/matrix.html",
        "m/matrix.json",
        "m/matrix.svg",
    ] {
        let written = place.read(file);
        has(&written, &["sync-degrade"]);
    }
    // A cell is a run like any other.
    place.run(0, "check m/async-leader-cut-off");
    has(&place.run(0, "show m/async-leader-cut-off"), &["lost"]);
    // Only the missing cell is run again.
    fs::remove_dir_all(place.0.join("m/raft-leader-cut-off")).expect("it is there");
    has(
        &place.run(0, matrix),
        &["; 2 simulated runs", "22 cells were there already"],
    );
}

#[test]
fn quorums_are_measured_and_drawn() {
    let place = Place::new("quorum");
    let text = place.run(0, "quorum --n 3 --seeds 1..2");
    has(&text, &["strict: stale reads", "sloppy: lost writes"]);
    let picture = place.read("runs/latest/quorum.svg");
    assert!(picture.starts_with("<svg") && picture.contains("r = 3"));
    let points = place.read("runs/latest/quorum.json");
    let points: Vec<serde_json::Value> = serde_json::from_str(&points).expect("a list");
    assert_eq!(points.len(), 18);
    let stale = |r: u64, w: u64| {
        let mut points = points.iter().filter(|point| point["sloppy"] == false);
        let point = points.find(|point| point["r"] == r && point["w"] == w);
        point.expect("it was measured")["stale"].as_i64()
    };
    // Strict quorums that overlap return no old value. Of a write that waits for all and is not
    // finished, one read may see what the next misses.
    for (r, w) in [(2, 2), (3, 1), (3, 3)] {
        assert_eq!(stale(r, w), Some(0), "r = {r}, w = {w}");
    }
    assert!(stale(1, 1) > Some(0));
}
