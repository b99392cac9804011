//! What a terminal of 80 by 40 shows of ten bugs. `runs.tar.gz` has the first violated run of each, from `scripts/bench-power`.

use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};

fn stored_runs() -> Place {
    unpacked(include_bytes!("runs.tar.gz"))
}

fn unpacked(archive: &[u8]) -> Place {
    let place = Place::new("first-screen");
    let archive = flate2::read::GzDecoder::new(archive);
    let unpacked = tar::Archive::new(archive).unpack(&place.0);
    unpacked.expect("the archive is whole");
    place
}

#[test]
fn a_campaign_of_two_systems_tells_the_violation_and_blames_no_passing_run() {
    let place = stored_runs();
    // The second run passes once its file says that it need not survive an I/O error.
    let plan = place.read("log-error/plan.toml");
    place.file(
        "log-error/plan.toml",
        &(plan + "[own.promises]\nsurvives = []\n"),
    );
    let verdict = place.run(0, "check log-error --format json");
    place.file("log-error/verdict.json", &verdict);
    place.run(1, "merge early-read log-error");
    let text = output(0, place.command("show latest").env("COLUMNS", "80"));
    let (table, _) = text.split_once("  page  ").unwrap();
    assert!(
        table.lines().all(|line| line.chars().count() <= 80),
        "{text}"
    );
    has(
        &unwrapped(table),
        &[
            "✗ walstore-crash-points, seed 1: linearizable should hold",
            "! walstore-leaderless-io-errors, seed 1: observed, which fails nothing: linearizable",
            "walstore-crash-points-s1: Stale read (F1)",
        ],
    );
}

#[test]
fn the_first_screen_names_the_anomaly_the_node_and_the_fault() {
    let place = stored_runs();
    #[rustfmt::skip]
    let bugs = [
        ("background-repair", "Non-monotonic read", "after n2 had returned", "were delayed"),
        ("early-read", "Stale read", "n2: leader of term 2", "n2 was killed"),
        ("early-self-ack", "Lost write", "n3 acknowledged", "n3 was killed between `write wal-*`"),
        ("index-saved-apart", "Lost write", "n2 returned", "n2 was killed between `rename applied.tmp`"),
        ("log-error", "Stale read", "n2 acknowledged", "n2 got an I/O error"),
        ("snapshot-merged", "Lost delete", "n1 returned", "n2 was killed between `write snapshot"),
        ("snapshot-unsynced", "Lost write", "n3: recovered 3 records", "n3 lost power"),
        ("tombstone-purged", "Stale read", "n2 returned", "n2 was killed between `rename snapshot"),
        ("torn-tail", "Lost write", "n3 lost power", "in a write across two blocks"),
        ("wall-clock-lease", "Stale read", "n2 returned", "the clock of n2 was moved"),
    ];
    for (bug, anomaly, node, fault) in bugs {
        let text = output(0, place.command("show").arg(bug).env("COLUMNS", "80"));
        let lines = Vec::from_iter(text.lines().take(40));
        assert!(
            lines.iter().all(|line| line.chars().count() <= 80),
            "{text}"
        );
        let screen = lines.join("\n");
        has(&unwrapped(&screen), &[anomaly, node, fault, "run again"]);
        insta::assert_snapshot!(bug, screen);
    }
}

#[test]
fn a_summary_tells_each_bug_in_fifteen_lines() {
    let place = stored_runs();
    place.run(
        1,
        "merge early-read snapshot-unsynced torn-tail wall-clock-lease",
    );
    let mut ci = place.command("ci");
    let text = output(1, ci.env_remove("SCHISM_VERBOSE").env("COLUMNS", "80"));
    let lines = Vec::from_iter(text.lines());
    let starts = [1, 2, 3].map(|number| {
        lines
            .iter()
            .position(|line| line.starts_with(&format!("{number}. ")))
            .expect(&text)
    });
    assert!(
        lines[0].contains("VIOLATED") && lines[0].contains(": 1 bug, 2 undecided"),
        "{text}"
    );
    assert!(
        starts.windows(2).all(|pair| pair[1] - pair[0] <= 15),
        "{text}"
    );
    assert!(lines[starts[1]].contains("Lost write"), "{text}");
    let is_command = |line: &str| line.contains(" run ") || line.contains(" show ");
    assert!(
        lines
            .iter()
            .all(|line| line.chars().count() <= 80 || is_command(line)),
        "{text}"
    );
    assert_eq!(text.matches("promises.survives = []").count(), 1, "{text}");
    has(&text, &["See bug 2."]);
    let page = place.read("runs/latest/report.html");
    has(&page, &["See bug 2.", "Undecided: lost write"]);
    let summary = place.read("runs/latest/summary.md");
    has(&summary, &[lines[starts[2]]]);
}

#[test]
fn lost_data_comes_before_a_stale_read_and_a_lost_delete_is_a_bug_of_its_own() {
    let place = stored_runs();
    place.run(1, "merge early-read index-saved-apart snapshot-merged");
    let mut ci = place.command("ci");
    has(
        &output(1, ci.env_remove("SCHISM_VERBOSE")),
        &[
            ". Lost delete (fingerprint",
            ". Lost write after a restart",
            "7.5 s  n1 was partitioned",
            "3. Stale read after a restart or a reconnection",
        ],
    );
}

/// In this run of Cassandra at ONE, reads on each side of a partition missed writes of the other.
#[test]
fn stale_reads_on_both_sides_of_a_partition_are_one_bug() {
    let place = unpacked(include_bytes!("both-sides.tar.gz"));
    assert_eq!(fingerprints(&place, "both-sides"), ["c8daeca83adf"]);
}

/// The primary of this Redis was replaced during a pause, and still acknowledged writes two seconds after it had resumed.
#[test]
fn a_write_that_a_former_leader_loses_belongs_to_its_last_fault() {
    let place = unpacked(include_bytes!("former-leader.tar.gz"));
    let mut ci = place.command("ci");
    has(
        &output(1, ci.arg("former-leader").env_remove("SCHISM_VERBOSE")),
        &[": 1 bug ", "1. Lost write after a failover or a partition"],
    );
}

#[test]
fn a_failover_that_loses_writes_is_one_bug_whichever_fault_removed_the_leader() {
    let place = Place::new("failovers");
    for trial in ["async-leader-killed", "async-leader-cut-off"] {
        place.run(0, &format!("sim {trial} --seeds 1..3 --keep kept"));
        let (run, plan) = (format!("kept/{trial}"), format!("kept/{trial}/plan.toml"));
        place.file(&plan, &place.read(&plan).replace("violated", "held"));
        let verdict = place.run(1, &format!("check {run} --format json"));
        place.file(&format!("{run}/verdict.json"), &verdict);
        assert_eq!(fingerprints(&place, &run), ["0ea8c3042ae4"]);
    }
}

/// The clock of n1 stayed 20 minutes back, and n1 had restarted two seconds before it lost a write.
#[test]
fn a_clock_that_stays_wrong_explains_a_loss_better_than_an_earlier_restart() {
    let place = unpacked(include_bytes!("clock-stays.tar.gz"));
    let verdict = place.run(1, "check clock-stays --format json");
    assert!(verdict.contains("under a wrong clock") && !verdict.contains("after a restart"));
    has(&place.run(0, "show clock-stays"), &[" s  the clock of n1"]);
}

#[test]
fn a_loss_after_faults_of_the_workers_alone_is_not_blamed_on_a_failover() {
    let run = env!("CARGO_MANIFEST_DIR").to_owned() + "/tests/releases/fcd00496/runs/jobs";
    let text = output(
        1,
        Place::new("jobs").command("check --format json").arg(run),
    );
    assert!(text.contains("after a partition or a pause") && !text.contains("after a failover"));
}

#[test]
fn ci_has_the_same_summary_for_one_undecided_run() {
    let place = stored_runs();
    let mut ci = place.command("ci torn-tail");
    let text = output(2, ci.env_remove("SCHISM_VERBOSE").env("COLUMNS", "80"));
    has(&text, &["\n1. Lost write after a power loss (undecided"]);
    let summary = place.read("torn-tail/summary.md");
    let (top, _) = summary.split_once("<details>").unwrap();
    has(top, &["\n1. Lost write after a power loss (undecided"]);
    assert_eq!(top.matches("(this run had the fault").count(), 1, "{top}");
}

#[test]
fn many_faults_above_a_proof_are_counted_by_their_kind() {
    let text = stored_runs().run(0, "show index-saved-apart F1");
    has(&text, &["  fault  5 partition, 4 kill\n"]);
}

#[test]
fn the_kept_disks_are_offered_if_only_they_showed_the_bug_again() {
    let place = unpacked(include_bytes!("former-leader.tar.gz"));
    let mut verdict = place.json("former-leader/verdict.json");
    verdict["figures"]["causes"] = serde_json::json!({"disks-show-it": true, "missed": 2});
    place.file("former-leader/verdict.json", &verdict.to_string());
    let mut ci = place.command("ci former-leader");
    let text = output(1, ci.env_remove("SCHISM_VERBOSE"));
    has(&text, &["kept disks:", "former-leader --from-disks"]);
}

/// The polls of this run saw only one of its three new leaders.
#[test]
fn a_loss_across_interrupted_elections_is_told_by_their_chain() {
    let text = unpacked(include_bytes!("figure-8.tar.gz")).run(0, "show figure-8");
    let text = unwrapped(&text);
    has(&text, &["n2 won with n1, and replicated one batch to it"]);
    assert!(!text.contains("was promoted"), "{text}");
}

/// The reference nodes' bugs are known, so they show whether a cause is right.
#[test]
fn the_cause_and_the_prevention_fit_the_planted_bug() {
    let place = Place::new("causes");
    #[rustfmt::skip]
    let bugs = [
        ("ack-before-fsync", "the write was not durable", "Make each write durable"),
        ("ack-before-replicate", "was promoted without it", "only when a quorum has it"),
        ("dropped-hint", "replication dropped it", "merge both sides"),
        ("lease-read-after-expiry", "took itself for the leader", "that it still leads"),
        ("lost-tombstone", "replication dropped it", "merge both sides"),
        ("lww-wall-clock-backwards", "the clock of all nodes was moved", "a logical clock"),
        ("no-epoch-check", "both took themselves for the leader", "Fence the old primary"),
        ("promote-stale-follower", "was promoted without it", "promote only a replica that has all"),
        ("read-uncommitted-tail", "served it as the leader", "Serve only writes that a quorum has"),
        ("retry-applies-twice", "a retry may have applied", "Give each request an id"),
        // These have no cause that a history could show.
        ("stale-cas", "No fault was injected", ""),
        ("vote-twice", "4.1 s n3 said that it leads", ""),
    ];
    let screen = |trial: &str, name: &str| {
        output(0, place.command("sim --seeds 1..3 --keep kept").arg(trial));
        let text = place.run(0, &format!("show kept/{name}"));
        Vec::from_iter(text.lines().take(24).flat_map(str::split_whitespace)).join(" ")
    };
    for (bug, cause, prevention) in bugs {
        let trial = format!("{}/trials/bugs/{bug}.toml", env!("CARGO_MANIFEST_DIR"));
        let text = screen(&trial, bug);
        has(&text, &[cause, prevention]);
        assert_eq!(
            text.contains("prevention"),
            !prevention.is_empty(),
            "{text}"
        );
    }
    has(
        &screen("async-leader-killed", "async-leader-killed"),
        &[
            "The leader n1 was killed",
            "was promoted without that write",
        ],
    );
}

fn fingerprints(place: &Place, run: &str) -> Vec<String> {
    output(1, place.command("ci").arg(run));
    let summary =
        std::fs::read_to_string(place.0.join(run).join("summary.md")).expect("ci has written it");
    let prints = summary.split("Fingerprint `").skip(1);
    prints.map(|rest| rest[..12].to_owned()).collect()
}

fn know(place: &Place, prints: &[String]) {
    let entry =
        |print| format!("[[known]]\nfingerprint = '{print}'\nowner = 'me'\nexpires = 2999-01-01\n");
    place.file("known.toml", &String::from_iter(prints.iter().map(entry)));
}

#[test]
fn a_known_bug_is_excused_under_all_its_claims_and_excuses_no_other_bug() {
    let place = stored_runs();
    let after_restart = fingerprints(&place, "early-read");
    assert_eq!(after_restart.len(), 1);
    let checked_again = place.run(1, "check early-read --format json");
    assert!(checked_again.contains(&after_restart[0]));
    know(&place, &after_restart);
    place.run(0, "ci early-read --known known.toml");
    // These are a stale read of another cause, and a loss.
    for other in ["background-repair", "index-saved-apart"] {
        place.run(1, &format!("ci {other} --known known.toml"));
    }
}

/// 0.5.0 gave this fingerprint to the findings under `linearizable`, both of a stale read and of a lost write.
#[test]
fn an_entry_of_an_earlier_release_excuses_a_bug_only_if_it_matches_no_other() {
    let place = stored_runs();
    know(&place, &["0e09259b73f3".to_owned()]);
    let said = place.run(0, "ci early-read --known known.toml");
    has(&said, &["is from an earlier release; replace it with"]);
    place.run(1, "merge early-read index-saved-apart");
    let said = place.run(1, "ci --known known.toml");
    has(&said, &["matches several bugs, so it excuses none"]);
}
