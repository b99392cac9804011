//! Databases under test. A problem of a host is reported in one sentence and is never a verdict. For each
//! system with an image, the quickest finding must come out.

use std::path::Path;

use crate::support::place::Place;
use crate::support::program::{has, output, printed};

const SCHISM: &str = env!("CARGO_BIN_EXE_schism");

/// Prepares the hosts of a lab with `script`, and runs a trial on them. It must be not valid, for that reason, with no
/// claim judged.
fn assert_refused(name: &str, script: &str, trial: &str, parts: &[&str]) {
    let place = Place::new(name);
    let trial = format!("name = \"trial\"\ninventory = \"INVENTORY\"\n{trial}");
    place.file("trial", &trial);
    let here = place.0.display();
    let inside = format!(
        "for n in n1 n2 n3; do\n\
         ssh -F \"$(dirname \"$SCHISM_LAB_INVENTORY\")/ssh_config\" $n \"$PREPARE\" || exit 99\n\
         done\n\
         sed \"s:INVENTORY:$SCHISM_LAB_INVENTORY:\" {here}/trial > {here}/trial.toml\n\
         exec {SCHISM} run {here}/trial.toml --runs {here}/runs"
    );
    let mut lab = place.lab_command("lab exec --nodes 3 -- sh -c");
    output(3, lab.arg(inside).env("PREPARE", script));
    let verdict = place.json("runs/latest/verdict.json");
    assert_eq!(verdict["status"], "not-valid");
    assert_eq!(verdict["claims"], serde_json::json!([]));
    let why = verdict["why"].as_str().unwrap();
    has(why, parts);
    assert!(!why.contains('\n'), "one sentence: {why:?}");
}

/// A program that starts and does nothing else.
const PRETENDER: &str = "printf '#!/bin/sh\\necho busy\\nsleep 60\\n' > /var/lib/pretender\n\
                         chmod 755 /var/lib/pretender";

/// A trial of etcd with that program.
fn etcd(program: &str) -> String {
    format!("system = \"etcd\"\noptions.program = {program:?}\n")
}

#[test]
fn a_missing_program_is_named_with_its_package() {
    let parts = [
        "/usr/bin/no-such-etcd",
        "on n",
        "it needs the packages etcd-server",
    ];
    assert_refused("missing", "true", &etcd("/usr/bin/no-such-etcd"), &parts);
}

#[test]
fn a_port_that_is_taken_is_named() {
    let listen = "perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 2379, \
                  Listen => 1) or die; sleep 60' </dev/null >/dev/null 2>&1 & sleep 0.3";
    let parts = [
        "failed to listen on port 2379 on n1",
        "another program listens there",
    ];
    assert_refused("port", listen, &etcd("/var/lib/pretender"), &parts);
}

#[test]
fn a_directory_that_cannot_be_emptied_is_no_place_to_begin() {
    let hold =
        "mkdir -p /var/lib/schism-etcd/held && mount -t tmpfs held /var/lib/schism-etcd/held";
    let parts = [
        "failed to do the step wipe on n",
        "/var/lib/schism-etcd/held",
    ];
    assert_refused("directory", hold, &etcd("/var/lib/pretender"), &parts);
}

#[test]
fn a_cluster_that_never_forms_proves_nothing() {
    let parts = ["failed to find it ready", "its log ends: busy"];
    assert_refused("unformed", PRETENDER, &etcd("/var/lib/pretender"), &parts);
}

/// The quickest finding of a system. The run builds its image if that is missing.
fn assert_found(system: &str, finding: &str) {
    assert_found_by(system, finding, &[&[]]);
}

/// One of the attempts finds it. Each has its own arguments.
fn assert_found_by(system: &str, finding: &str, attempts: &[&[&str]]) {
    let place = Place::new(finding);
    let file = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("trials/findings")
        .join(finding);
    let run = |arguments: &[&str]| {
        let mut run = place.lab_command("run --format json");
        run.arg(&file).args(arguments).output().unwrap()
    };
    let (last, earlier) = attempts.split_last().unwrap();
    let found = earlier
        .iter()
        .map(|arguments| run(arguments))
        .find(|output| output.status.success());
    let output = found.unwrap_or_else(|| run(last));
    let said = printed(&output);
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(!said.contains("failed to find the shard"), "{said}");
    let verdict: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let environment = &verdict["environment"];
    assert_eq!(environment["system"], system);
    assert!(environment["version"].is_string(), "{environment}");
    assert_eq!(environment["errors"]["could not connect"], "fail");
}

#[test]
fn etcd_keeps_its_promise_when_its_leader_is_cut_off() {
    assert_found("etcd", "etcd-leader-cut-off.toml");
}

#[test]
fn etcd_keeps_its_watches_and_leases_when_a_follower_restarts() {
    for (workload, claim) in [("watch", "watch"), ("lease", "leases")] {
        let place = Place::new(workload);
        let trial = format!(
            "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nexpect.{claim} = 'held'\n\
             load = {{ workload = '{workload}', rate = 100, time = '6s', timeout = '1s' }}\n\
             fault = [{{ kind = 'kill', target = 'follower', at = '1s', for = '1s' }}]"
        );
        place.file("t.toml", &trial);
        place.lab_run(0, "run t.toml");
    }
}

#[test]
fn redis_loses_what_a_cut_off_primary_acknowledged() {
    assert_found("redis", "redis-primary-cut-off.toml");
}

#[test]
fn redis_cluster_loses_what_a_cut_off_primary_acknowledged() {
    assert_found("redis-cluster", "redis-cluster-primary-cut-off.toml");
}

#[test]
fn flushed_replicas_of_redis_cluster_differ_from_their_own_primaries() {
    let place = Place::new("flushed");
    let trial = r#"
        name = "flushed"
        system = "redis-cluster"
        load = { workload = "set", rate = 100, time = "4s", recovery = "8s" }
        expect.convergence = "violated"
        [[fault]]
        kind = "action"
        target = ["n4", "n5", "n6"]
        at = "3s"
        run = "redis-cli -h $ADDRESS config set replica-read-only no && redis-cli -e -h $ADDRESS flushall"
    "#;
    place.file("t.toml", trial);
    let said = place.lab_run(0, "run t.toml");
    assert!(
        said.contains(" differs from n") && !said.contains(" and from "),
        "{said}"
    );
}

#[test]
fn postgresql_loses_what_a_cut_off_primary_acknowledged() {
    assert_found("postgresql", "postgresql-async-primary-cut-off.toml");
}

#[test]
fn mariadb_loses_what_a_cut_off_primary_acknowledged() {
    assert_found("mariadb", "mariadb-async-primary-cut-off.toml");
}

#[test]
fn two_hold_a_lock_of_etcd_when_the_clock_of_its_leader_runs_fast() {
    assert_found("etcd", "etcd-lease-lock-clock-fast.toml");
}

#[test]
fn members_of_etcd_are_replaced_and_nothing_is_lost() {
    assert_found("etcd", "etcd-members-replaced.toml");
}

#[test]
fn redis_starts_with_damaged_files_and_has_lost_writes() {
    // With some flipped bits, Redis refuses the file and loses nothing.
    let seeds: [&[&str]; 4] = [&[], &["--seed", "2"], &["--seed", "3"], &["--seed", "4"]];
    assert_found_by("redis", "redis-damaged-files.toml", &seeds);
}

#[test]
fn servers_with_several_leaders_differ_once_a_clock_is_ahead() {
    assert_found("pglogical", "pglogical-clock-ahead.toml");
}

#[test]
fn repeatable_read_of_postgresql_is_snapshot_isolation() {
    let place = Place::new("levels");
    let mut levels = place.lab_command("levels postgresql --seeds 1..1");
    let output = levels.output().unwrap();
    let all = printed(&output);
    assert_eq!(output.status.code(), Some(0), "{all}");
    assert!(
        all.contains("OBSERVED") && !all.contains("VIOLATED"),
        "{all}"
    );
    let said = String::from_utf8_lossy(&output.stdout);
    for (level, stands, refuted) in [
        ("read committed", "read-committed", "read-atomic"),
        ("repeatable read", "snapshot-isolation", "repeatable-read"),
        ("serializable", "serializable", ""),
    ] {
        let block = said.split("\n\n").find(|part| part.starts_with(level));
        let block = block.unwrap_or_else(|| panic!("{level} is missing in {said}"));
        let line = |word: &str| block.lines().find(|line| line.trim().starts_with(word));
        assert!(line("held").unwrap().contains(stands), "{block}");
        assert!(
            line("violated").unwrap_or_default().contains(refuted),
            "{block}"
        );
        assert_eq!(line("violated").is_none(), refuted.is_empty(), "{block}");
    }
}
