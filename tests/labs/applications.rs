//! The examples of applications, with their real libraries.

use crate::support::place::Place;
use crate::support::program::has;

#[track_caller]
fn run(example: &str, arguments: &str, code: i32, parts: &[&str]) -> String {
    let place = Place::new("applications");
    place.file(
        "a.toml",
        &format!(
            "extends = '{}/examples/applications/{example}/system.toml'\nexplore.recovery = '15s'",
            env!("CARGO_MANIFEST_DIR")
        ),
    );
    let said = place.lab_says(code, &format!("run a.toml --follow-up 0s {arguments}"));
    has(&said, parts);
    said
}

#[test]
fn a_killed_worker_loses_a_job_only_outside_its_transaction() {
    run(
        "pq",
        "--only worker-down",
        0,
        &["jobs accepted, 0 lost, 0 run twice"],
    );
    run(
        "pq",
        "--only worker-down,worker-lost-replies --options transaction=false",
        1,
        &["the application lost this work"],
    );
}

#[test]
fn a_handler_without_await_loses_jobs() {
    run("bullmq", "--only worker-down", 0, &["0 lost"]);
    run(
        "bullmq",
        "--only worker-down --options handler=forgets",
        1,
        &["lost"],
    );
}

#[test]
fn workers_that_stay_with_a_deposed_primary_stall() {
    run(
        "bullmq",
        "--only deposed-leader",
        2,
        &["The workers stalled", "can lose commits"],
    );
    assert!(
        !run(
            "bullmq",
            "--only deposed-leader --options detector=true --options accept-lossy-settings=true",
            0,
            &[]
        )
        .contains("stalled")
    );
}

#[test]
fn the_address_of_the_primary_follows_a_failover() {
    run("pq", "--only deposed-leader", 0, &["0 lost"]);
}
