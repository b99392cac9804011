//! `matrix --lab` and `selftest --lab`, which run the reference nodes on hosts.

use crate::support::place::Place;
use crate::support::program::has;

#[test]
fn a_cell_of_the_matrix_runs_on_hosts() {
    let place = Place::new("matrix-lab");
    let said = place.lab_run(0, "matrix --lab --only async-leader-killed --into m");
    has(&said, &["async", "lost"]);
    assert!(place.0.join("m/async-leader-killed-s1/nodes/n1").is_dir());
}

#[test]
fn a_deliberate_bug_is_found_on_hosts_and_not_without_it() {
    let place = Place::new("selftest-lab");
    let said = place.lab_run(0, "selftest --lab --only quorum-off-by-one");
    has(&said, &["quorum-off-by-one"]);
    has(&place.run(0, "check latest"), &["2 runs, 2 as expected"]);
}

#[test]
fn a_region_is_far_away_and_is_cut_off_with_its_clients() {
    let place = Place::new("regions");
    let page = include_str!("../../docs/regions.md");
    let trial = page.split("```").nth(1).unwrap().trim_start_matches("toml");
    // A further delay must work beside the regions. It also brings the agent, which then proves the partition.
    let slow = "[[fault]]\nkind = 'slow'\ntarget = 'us'\nfrom = 'asia'\nup-to-ms = 20\nat = '8s'\nfor = '1s'";
    place.file("t.toml", &format!("purpose = 'comparison'{trial}{slow}"));
    place.lab_run(0, "run t.toml");
    let figures = &place.json("runs/latest/verdict.json")["figures"];
    // No write can commit before the nearest other region has answered, however fast the machine is.
    assert!(figures["availability"]["write_p50_us"].as_u64() >= Some(40_000));
    let [majority, minority] = [0, 1].map(|side| &figures["sides"]["writes"][side]);
    assert!(majority[0].as_u64() > Some(0), "{majority}");
    assert!(minority[0] == 0 && minority[1] != 0, "{minority}");
}

#[test]
fn last_write_wins_loses_the_increments_that_merging_keeps() {
    let place = Place::new("modes-counters");
    let said = place.lab_run(0, "run multi-leader --modes lww,merge --skip kill");
    let rows = Vec::from_iter(
        said.lines()
            .filter(|line| line.contains("node partitioned")),
    );
    assert_eq!(
        Vec::from_iter(rows.iter().map(|row| row.matches("✓ 0").count() == 2)),
        [false, true],
        "{said}"
    );
    let page = place.read("runs/latest/report.html");
    has(
        &page,
        &["on counters", "Anomalies of lww", "latency of merge"],
    );
}
