//! The standard trials on the reference nodes, in simulation.

use super::*;
use crate::report::isolation::levels;
use crate::report::table::Charset;
use crate::report::terminal;
use crate::report::verdict::{RunVerdict, Status};
use crate::run::simulate::{in_memory, verdict};
use crate::suites::promises::Promises;
use crate::suites::selftest;

/// Returns a shipped database or a reference mode.
pub(super) fn base_of(name: &str) -> Scenario {
    system(Path::new(name), None).unwrap().unwrap()
}

fn set_of(base: &Scenario) -> Vec<Scenario> {
    let set = Standard::of(base, &base.system.operations(), &[]);
    set.unwrap().trials
}

fn judged(trial: &Scenario) -> RunVerdict {
    verdict(trial, in_memory(trial))
}

#[test]
fn correct_modes_hold_and_each_trial_reaches_its_situations() {
    for name in ["raft", "semi-sync", "leaderless", "multi-leader", "merge"] {
        let trials = set_of(&base_of(name));
        assert!(trials.len() >= 7, "{name}");
        for trial in trials {
            let run = judged(&trial);
            assert_eq!(run.exit_code, 0, "{}: {:?}", trial.name, run.why);
            let all = run.situations().unwrap();
            assert_eq!(all.first_missed(&trial.reach), None, "{}", trial.name);
        }
    }
}

#[test]
fn each_workload_with_a_promise_meets_rounds() {
    let base = base_of("etcd");
    let speaks = ["read", "write", "add", "remove", "read-set", "txn", "scan"];
    let trials = Standard::of(&base, &speaks, &[]).unwrap().trials;
    let clusters = Vec::from_iter(
        trials
            .iter()
            .filter(|trial| trial.random_rounds().is_some()),
    );
    let met = std::collections::BTreeSet::from_iter(
        clusters.iter().flat_map(|trial| trial.load.workloads()),
    );
    assert_eq!(
        Vec::from_iter(met),
        ["append", "convergence", "ranges", "register", "set"]
    );
    assert_eq!(clusters.len(), 21);
    for name in ["crash-points", "interrupted-elections", "replace-members"] {
        let trial = trials.iter().find(|trial| trial.short_name() == name);
        assert_eq!(
            trial.unwrap().load.beside,
            clusters[0].load.beside,
            "{name}"
        );
    }
    assert!(
        trials
            .iter()
            .any(|trial| trial.short_name() == "contention-ranges")
    );
}

#[test]
fn a_cluster_begins_with_a_failover_and_every_drawn_round_is_valid() {
    use crate::nemesis::rounds::{Fault, Length, Load, Moment, NodeRole};
    for (name, elects) in [("etcd", true), ("postgresql", false)] {
        let base = base_of(name);
        let set = Standard::of(&base, &["read", "write"], &["rounds".to_owned()]).unwrap();
        let clusters = Vec::from_iter(set.trials.iter().map(|trial| {
            let drawn = crate::run::with_rounds(trial);
            drawn.validate().unwrap();
            drawn.random_rounds().unwrap().round.clone()
        }));
        assert_eq!(
            clusters
                .iter()
                .all(|all| (all[0].victim, all[0].length) == (NodeRole::Leader, Length::Noticed)),
            elects
        );
        for all in clusters.iter().filter(|all| all.len() > 1) {
            assert!(!elects || matches!(all[0].fault, Fault::Pause | Fault::Partition));
            assert!(all.iter().any(|one| one.fault == Fault::CutTransfer));
            let refused = all.iter().filter(|one| one.load == Load::Refused);
            assert!(matches!(refused.count(), 1 | 2), "{name}");
        }
        let all = clusters.concat();
        assert!(
            all.iter()
                .any(|one| (one.victim, one.moment) == (NodeRole::Leader, Moment::PeerCatchUp)),
            "{name}"
        );
        assert_eq!(all.iter().any(|one| one.spread), name == "etcd");
    }
}

#[test]
fn one_node_needs_no_procedure_that_takes_several() {
    for name in ["postgresql", "etcd", "zookeeper"] {
        let mut base = base_of(name);
        base.resize(1);
        let list = Standard::of(&base, &["read", "write"], &[])
            .unwrap()
            .checklist;
        let open = list
            .open()
            .find(|entry| !entry.planned && entry.item.kind == Topic::Procedure);
        assert!(open.is_none(), "{name}: {open:?}");
    }
}

#[test]
fn only_serializability_rules_out_write_skew() {
    for (isolation, is_tested) in [("serializable", true), ("repeatable read", false)] {
        let mut base = base_of("postgresql");
        base.choose(crate::settings::of_data(serde_json::json!({"isolation": isolation})).unwrap())
            .unwrap();
        let trials = Standard::of(&base, &["txn", "insert"], &[]).unwrap().trials;
        assert_eq!(
            trials
                .iter()
                .any(|trial| trial.load.workload == "write-skew"),
            is_tested
        );
    }
}

#[test]
fn clock_jumps_await_a_slow_failover_and_spare_a_deposed_primary() {
    let clock_jumps = |name: &str| {
        let base = base_of(name);
        let set = Standard::of(&base, &["read", "write"], &["clock-jumps".to_owned()]);
        set.unwrap().trials.pop()
    };
    let patroni = clock_jumps("patroni").unwrap();
    assert!(patroni.faults[0].lasts > patroni.failover_bound());
    assert!(patroni.faults[1].lasts > patroni.faults[0].lasts);
    assert_eq!(patroni.faults[2].reaction.except, None);
    let mariadb = clock_jumps("mariadb").unwrap();
    assert_eq!(mariadb.faults[2].reaction.except.as_deref(), Some("cut"));
}

#[test]
fn on_one_node_each_further_workload_meets_a_kill() {
    let mut base = base_of("etcd");
    base.resize(1);
    let set = Standard::of(&base, &["read", "write", "add", "read-set"], &[]).unwrap();
    assert!(
        set.trials
            .iter()
            .any(|trial| trial.random_rounds().is_some() && trial.load.beside == ["set"])
    );
    let named = Standard::of(
        &base,
        &["read", "write", "add", "read-set"],
        &["all-killed-set".into()],
    )
    .unwrap();
    assert_eq!(named.trials[0].name, "etcd-all-killed-set");
    assert!(
        !set.left_out.concat().contains("[lab]"),
        "{:?}",
        set.left_out
    );
}

#[test]
fn each_stated_promise_gets_a_trial_or_stays_open() {
    let mut base = base_of("etcd");
    let facts = &mut base.system.described_mut().unwrap().promises;
    facts.claims = ["no-lost-writes", "read-after-write", "watch"]
        .map(String::from)
        .into();
    facts.survives = Some(vec!["power-loss".into(), "disk-full".into()]);
    // Real disks need root.
    let of_disks = &["disk-full"][usize::from(crate::hosts::doctor::is_real_root())..];
    let unplanned = |speaks: &[&str], only: &[String]| {
        let list = Standard::of(&base, speaks, only).unwrap().checklist;
        Vec::from_iter(
            list.open()
                .filter(|entry| !entry.planned)
                .map(|entry| entry.item.name.clone()),
        )
    };
    assert_eq!(
        unplanned(&["add", "read-set"], &[]),
        [&["read-after-write", "watch"], of_disks].concat()
    );
    assert_eq!(
        unplanned(&["read", "write", "publish", "watch"], &[]),
        of_disks
    );
    assert!(unplanned(&["read", "write"], &["all-killed".into()]).is_empty());
}

#[test]
fn a_mistyped_promise_is_an_error_whatever_the_options() {
    let mut base = base_of("etcd");
    let promises = &mut base.system.described_mut().unwrap().quotes;
    promises.last_mut().unwrap().survives = vec!["kill".into(), "powerloss".into()];
    let error = Standard::of(&base, &["read", "write"], &[]).err().unwrap();
    assert!(error.contains("did you mean `power-loss`"), "{error}");
}

#[test]
fn only_runs_that_decide_close_the_checklist() {
    let base = base_of("raft");
    let Standard {
        trials,
        mut checklist,
        ..
    } = Standard::of(&base, &base.system.operations(), &[]).unwrap();
    let (pauses, others): (Vec<_>, Vec<_>) = trials
        .iter()
        .partition(|trial| trial.has_fault(Kind::Pause));
    others
        .iter()
        .for_each(|trial| checklist.learn(&judged(trial).row()));
    let mut missed = pauses[0].clone();
    missed.faults[0].target = Some(Target::Follower);
    checklist.learn(&judged(&missed).row());
    assert_eq!(checklist.unchecked().as_deref(), Some("fault pause"));
    checklist.leave_out(pauses[0], "--time");
    assert_eq!(
        checklist.lines()[0],
        (State::Waived, "fault pause; 1 trial (--time)".into())
    );
    checklist.learn(&judged(pauses[0]).row());
    assert!(
        checklist
            .entries
            .iter()
            .all(|entry| entry.state == State::Checked)
    );
}

#[test]
fn a_trial_that_misses_its_situation_is_undecided() {
    let mut trial = set_of(&base_of("raft")).remove(0);
    trial.load.stay_percent = Some(0);
    trial.faults[0].target = Some(Target::Follower);
    let run = judged(&trial);
    assert_eq!(run.status, Status::Undecided);
    let all = run.situations().unwrap();
    let missed = all.first_missed(&trial.reach).unwrap();
    assert_eq!(missed.situation, Situation::DeposedLeader);
}

#[test]
fn deliberate_bugs_are_found_without_their_trials() {
    // No standard trial moves clocks, repeats a request or slows an election.
    // The mode of read-uncommitted-tail has stale reads without the bug, too.
    let beyond = [
        "lww-wall-clock",
        "retry-applies",
        "vote-twice",
        "read-uncommitted-tail",
    ];
    for bug in selftest::trials() {
        if beyond.iter().any(|name| bug.plan.name.starts_with(name)) {
            continue;
        }
        let correct = Scenario {
            faults: Vec::new(),
            ..bug.twin
        };
        let faulty = Scenario {
            system: bug.plan.system,
            ..correct.clone()
        };
        let mut pairs = set_of(&faulty).into_iter().zip(set_of(&correct));
        let is_found = pairs
            .any(|(trial, twin)| judged(&trial).exit_code == 1 && judged(&twin).exit_code == 0);
        assert!(is_found, "{} is missed", bug.plan.name);
    }
}

#[test]
fn convergence_is_promised_only_where_the_replicas_are_compared() {
    let file = std::env::temp_dir().join(format!("schism-{}-promises.toml", std::process::id()));
    for (more, is_promised) in [
        ("", false),
        ("client.final-reads = 'leader'", false),
        ("client.final-reads = 'each-node'", true),
        ("steps.state = 'cat data'", true),
    ] {
        let text = format!(
            "name = 'mine'\nport = 7000\nprocess.run = 'server'\n{more}\n\
             [client.http]\nbase = 'http://{{address}}:{{port}}'\nread = {{ path = '/{{key}}', value = '|int', absent.status = 404 }}\n\
             write = {{ method = 'PUT', path = '/{{key}}', body = '{{value}}' }}"
        );
        std::fs::write(&file, text).unwrap();
        let trials = set_of(&system(&file, Some(Consent::given())).unwrap().unwrap());
        assert_eq!(
            trials[0].expect.contains_key(&Claim::CONVERGENCE),
            is_promised,
            "{more}"
        );
    }
    std::fs::remove_file(file).unwrap();
}

#[test]
fn their_table_is_not_that_of_levels_and_keeps_names_whole() {
    let only = [
        "old-leader-returns",
        "deposed-leader-append",
        "deposed-leader-convergence",
    ]
    .map(String::from);
    let base = base_of("raft");
    let set = Standard::of(&base, &base.system.operations(), &only).unwrap();
    let runs = Vec::from_iter(set.trials.iter().map(judged));
    assert!(!levels::is_campaign(&runs));
    let table = terminal::campaign(&runs, 80, Charset::Unicode);
    assert!(only.iter().all(|name| table.contains(name)), "{table}");
    assert!(
        table.lines().all(|line| line.chars().count() <= 80),
        "{table}"
    );
}

#[test]
fn a_name_selects_one_trial_and_a_typing_mistake_gets_the_right_one() {
    let base = base_of("raft");
    let of = |name: &str| Standard::of(&base, &["read", "write"], &[name.to_owned()]);
    let trials = of("paused-leader").unwrap().trials;
    assert_eq!(trials.len(), 1);
    assert_eq!(trials[0].load.cas_percent, 0);
    assert!(of("pausd-leader").err().unwrap().contains("paused-leader"));
}

#[test]
fn shipped_databases_are_held_to_what_their_options_promise() {
    for (name, _) in crate::systems::description::shipped::shipped() {
        let base = base_of(name);
        assert!(base.system.is(|file| !file.claims().is_empty()), "{name}");
        let all = base.system.described().unwrap().quotes.iter();
        all.flat_map(|promise| &promise.claims)
            .for_each(|claim| assert!(claim.parse::<Claim>().is_ok(), "{name}: {claim}"));
    }
    for (name, options, is_linearizable) in [
        ("cassandra", "consistency = 'SERIAL'", true),
        ("cassandra", "consistency = 'SERIAL'\nreads = 'ONE'", false),
        ("cassandra", "consistency = 'ONE'", false),
        ("mongodb", "", true),
        ("mongodb", "writes = 1", false),
        ("kafka", "", false),
        ("pglogical", "", false),
    ] {
        let mut base = base_of(name);
        base.choose(toml::from_str(options).unwrap()).unwrap();
        let Promises(claims) = Promises::of(&base).unwrap();
        assert_eq!(
            claims.contains(&Claim::LINEARIZABLE),
            is_linearizable,
            "{name} {options}"
        );
        assert!(claims.contains(&Claim::NO_LOST_WRITES), "{name} {options}");
    }
}

#[test]
fn only_a_file_without_claims_is_told_that_they_were_assumed() {
    let reference = set_of(&base_of("raft")).remove(0);
    let notice = |base: &Scenario| {
        crate::report::assumed::notice(&[verdict(&set_of(base)[0], in_memory(&reference)).row()])
    };
    let mut base = base_of("redis");
    assert_eq!(notice(&base), None);
    base.system.described_mut().unwrap().quotes.clear();
    assert_eq!(
        notice(&base).unwrap().1,
        r#"promises.claims = ["linearizable", "no-lost-writes", "no-stale-reads"]"#
    );
}

#[test]
fn an_interrupted_set_is_headed_by_its_violation() {
    let mut trial = set_of(&base_of("async")).remove(0);
    trial.expect.insert(Claim::NO_LOST_WRITES, Expected::Held);
    let (directory, runs) = (tempfile::tempdir().unwrap(), [judged(&trial)]);
    let place = directory.path().join(crate::report::campaign::directory_of(
        &trial.name,
        trial.seed,
    ));
    std::fs::create_dir(&place).unwrap();
    std::fs::write(place.join(crate::store::PLAN), trial.to_toml()).unwrap();
    let set =
        crate::report::set::Set::of(directory.path(), &runs, crate::exit::INTERRUPTED).unwrap();
    assert!(
        set.headline().ends_with(" in 1 trial."),
        "{}",
        set.headline()
    );
}

#[test]
fn a_fixed_primary_gets_no_failover_trial_unless_it_is_named() {
    let mut base = Scenario::of_named("postgresql").unwrap();
    base.system.described_mut().unwrap().steps.promote = None;
    let speaks = ["read", "write"];
    let set = Standard::of(&base, &speaks, &[]).unwrap();
    let left_out = set.left_out.join("\n");
    assert!(
        left_out.contains("repeated-elections, deposed-reads are left out: the primary is fixed"),
        "{left_out}"
    );
    let mut faults = set.trials.iter().flat_map(|trial| &trial.faults);
    assert!(!faults.any(|fault| fault.awaits_failover()));
    let named = Standard::of(&base, &speaks, &["deposed-leader".into()]).unwrap();
    assert_eq!(named.trials.len(), 1);
}

#[test]
fn versions_that_cannot_mix_are_upgraded_only_at_once() {
    let upgrades = |base: &Scenario| {
        let names = set_of(base).into_iter().map(|trial| trial.name);
        Vec::from_iter(names.filter(|name| name.ends_with("-upgrade")))
    };
    let mut base = base_of("postgresql");
    assert_eq!(
        upgrades(&base),
        ["postgresql-full-upgrade", "postgresql-single-upgrade"]
    );
    // That holds for the old version of the promise, and for no other.
    base.system.described_mut().unwrap().operations.upgrade_from =
        crate::settings::of_data(serde_json::json!({"version": "15.0"})).unwrap();
    assert_eq!(upgrades(&base)[0], "postgresql-rolling-upgrade");
}

#[test]
fn no_trial_expects_one_node_to_converge() {
    let base = base_of("etcd");
    let trials = Standard::of(&base, &["read", "write", "add", "read-set"], &[])
        .unwrap()
        .trials;
    let alone = Vec::from_iter(trials.iter().filter(|trial| trial.data_count() == 1));
    assert!(!alone.is_empty());
    assert!(
        alone
            .iter()
            .all(|trial| !trial.expect.contains_key(&Claim::CONVERGENCE))
    );
}

#[test]
fn the_only_data_node_does_not_wait_for_writes_at_others() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/systems/seaweedfs.toml");
    let set = Standard::of(
        &system(&file, Some(Consent::given())).unwrap().unwrap(),
        &["read", "write"],
        &["split-brain".to_owned()],
    )
    .unwrap();
    assert!(
        set.trials[0]
            .faults
            .iter()
            .all(|fault| fault.lasts < Duration::from_secs(10))
    );
}

#[test]
fn every_system_file_can_be_planned_on_a_lab_on_an_inventory_and_with_one_node() {
    use crate::hosts::inventory::Host;
    use crate::trial::scenario::Control;
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let below = |top| crate::store::files_below(&root.join(top), Path::new("")).unwrap();
    let tops = ["benches", "docs", "examples", "fixtures", "tests", "trials"];
    // Reading a file with hosts of its own would ask an engine or Ansible for them.
    let has_hosts = |file: &Path| {
        let table: toml::Table = std::fs::read_to_string(file).unwrap().parse().unwrap();
        let extends = table.get("extends").and_then(toml::Value::as_str);
        ["hosts", "host", "inventory"]
            .iter()
            .any(|key| table.contains_key(*key))
            || extends.is_some_and(|base| base.ends_with(".yaml"))
    };
    let files = tops.into_iter().flat_map(below).map(|(file, _)| file);
    let files = Vec::from_iter(files.filter(|file| {
        file.extension().is_some_and(|end| end == "toml")
            && !file.starts_with(root.join("tests/releases"))
            && !file.ends_with("attach.toml")
            && read::is_system_file(file)
            && !has_hosts(file)
    }));
    assert!(files.len() > 40, "{}", files.len());
    let mut problems = Vec::new();
    for file in files {
        let in_lab = match system(&file, Some(Consent::given())) {
            Ok(base) => base.unwrap(),
            Err(why) => {
                problems.push(why);
                continue;
            }
        };
        let (mut on_inventory, mut alone) = (in_lab.clone(), in_lab.clone());
        for (at, node) in on_inventory.nodes.iter_mut().enumerate() {
            let address = format!("127.0.0.{}", at + 1);
            let host = Host::pinned(node.name.clone(), address, "key".into(), String::new());
            node.control = Control::Shell(Box::new(host));
        }
        alone.resize(1);
        for (place, base) in [
            ("lab", in_lab),
            ("inventory", on_inventory),
            ("one node", alone),
        ] {
            let planned = Standard::of(&base, &base.system.operations(), &[]).and_then(|set| {
                let mut names = std::collections::BTreeSet::new();
                match set.trials.iter().find(|trial| !names.insert(&trial.name)) {
                    Some(trial) => Err(format!("{} is planned twice", trial.name)),
                    None if names.is_empty() => Err(set.left_out.join("; ")),
                    None => set.trials.iter().try_for_each(Scenario::on_hosts),
                }
            });
            problems.extend(planned.err().map(|why| format!("{file:?}, {place}: {why}")));
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn each_shipped_database_says_whether_it_survives_a_power_loss() {
    use crate::systems::description::{Choice, shipped::shipped};
    let all =
        shipped().filter_map(|(name, _)| Scenario::of_named(name)?.system.described().cloned());
    for system in all.filter(|system| system.deploy) {
        assert!(system.speaks_of("power-loss"), "{}", system.name);
        for (option, choice) in &system.options {
            let Choice::OneOf(values) = choice else {
                continue;
            };
            for value in values {
                let mut chosen = system.clone();
                chosen
                    .choose([(option.clone(), value.clone())].into())
                    .unwrap();
                assert!(
                    chosen.speaks_of("power-loss"),
                    "{} with {option} = {value}",
                    system.name
                );
            }
        }
    }
}

#[test]
fn an_old_version_that_cannot_be_had_leaves_its_upgrades_untested() {
    let mut base = base_of("etcd");
    base.system
        .described_mut()
        .unwrap()
        .operations
        .cannot_upgrade = Some("no download".into());
    let set = Standard::of(&base, &["read", "write"], &[]).unwrap();
    assert!(set.trials.iter().all(|trial| !trial.upgrades()));
    let text = set.checklist.text();
    assert!(
        text.contains("rolling-upgrade (no download); --skip"),
        "{text}"
    );
}

#[test]
fn no_correct_mode_is_accused_under_any_workload_that_it_accepts() {
    let correct = ["raft", "sync", "semi-sync", "quorum", "lww", "merge"];
    let mut all = crate::suites::selection::modes();
    all.retain(|trial| correct.contains(&&*trial.mode) && trial.case == "leader-cut-off");
    assert_eq!(all.len(), correct.len());
    let mut plans = Vec::new();
    for (trial, workload) in all.iter().flat_map(|trial| {
        workloads::WORKLOADS
            .iter()
            .map(move |one| (trial, one.name))
    }) {
        let mut plan = trial.plan.clone();
        (plan.load.workload, plan.load.rate) = (workload.into(), Some(200));
        plans.extend(plan.validate().is_ok().then_some(plan));
    }
    assert!(plans.len() > 40, "{}", plans.len());
    let accused = checkers::on_cores(plans, |plan| {
        // Several leaders promise no order of operations, and so no rule that rests on one.
        let is_ordered = plan.expect.get(&Claim::LINEARIZABLE) == Some(&Expected::Held);
        let of_all = [
            Claim::NO_LOST_WRITES,
            Claim::CONVERGENCE,
            Claim::NO_CRASH,
            Claim::RECOVERS,
        ];
        let run = judged(&plan);
        let accusing = run.findings.iter().filter(|finding| {
            is_ordered || of_all.iter().any(|claim| finding.claim == *claim) || finding.is_garbage()
        });
        let names =
            std::collections::BTreeSet::from_iter(accusing.map(|one| (&one.claim, &one.anomaly)));
        (!names.is_empty()).then(|| format!("{}, {}: {names:?}", plan.name, plan.load.workload))
    });
    let accused = Vec::from_iter(accused.into_iter().flatten());
    assert!(accused.is_empty(), "{accused:#?}");
}

#[test]
fn a_single_node_is_not_asked_for_actions_that_may_need_peers() {
    let trials = set_of(&base_of("etcd"));
    let has_actions = |name: &str| {
        let trial = trials
            .iter()
            .find(|trial| trial.short_name() == name)
            .unwrap();
        trial
            .system
            .is(|system| !system.operations.actions.is_empty())
    };
    assert_eq!(
        ["rolling-upgrade", "single-upgrade"].map(has_actions),
        [true, false]
    );
}
