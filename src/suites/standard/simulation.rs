//! Whole default runs in virtual time: the real planner, crash scheduler, audit and decision against simulated clusters.
//!
//! `SCHISM_PLANNER_SEEDS=1..1000` chooses the seeds.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Standard, system};
use crate::consent::Consent;
use crate::report::campaign::CampaignVerdict;
use crate::run::budget::{Budget, DEFAULT_TIME};
use crate::run::campaign::Campaign;
use crate::run::runner::Labs;
use crate::run::simulate::labs::VirtualLabs;
use crate::run::simulate::profiled::{Bug, Profile};
use crate::systems::probe::pace::{Measured, Throughput};
use crate::trial::Scenario;

const SECOND: Duration = Duration::from_secs(1);
const FILE: &str = "name = 'simulated'\nport = 1\nprocess.run = 'server'\nsteps.leads = 'true'
client = { program = ['client'], final-reads = 'each-node' }
operations.actions.compact = 'true'\n[promises]\nsurvives = ['power-loss']\n";

struct Ran {
    verdict: CampaignVerdict,
    labs: VirtualLabs,
    /// The number of planned runs at each verdict.
    planned: Vec<usize>,
    story: String,
}

fn plain() -> Profile {
    Profile {
        start: SECOND / 2,
        election: SECOND,
        ..Profile::default()
    }
}

fn seeds() -> std::ops::RangeInclusive<u64> {
    let range = std::env::var("SCHISM_PLANNER_SEEDS").unwrap_or("1..1".to_owned());
    let (first, last) = range.split_once("..").unwrap();
    first.parse().unwrap()..=last.parse().unwrap()
}

fn run(profile: Profile, seed: u64, time: Option<Duration>, width: usize) -> Ran {
    let is_taken = |trial: &mut Scenario| {
        trial.random_rounds().is_none() || ["rounds-1", "rounds-2"].contains(&trial.short_name())
    };
    run_some(profile, seed, time, width, is_taken)
}

/// Runs only the trials with these names, in one lab.
fn run_named(profile: Profile, seed: u64, time: Option<Duration>, names: &[&str]) -> Ran {
    let is_taken = |trial: &mut Scenario| names.contains(&trial.short_name());
    run_some(profile, seed, time, 1, is_taken)
}

fn run_some(
    profile: Profile,
    seed: u64,
    time: Option<Duration>,
    width: usize,
    is_taken: impl Fn(&mut Scenario) -> bool,
) -> Ran {
    let place = tempfile::tempdir().unwrap();
    let (file, failover) = (
        place.path().join("system.toml"),
        if profile.has_fixed_primary {
            "manual"
        } else {
            "automatic"
        },
    );
    let (claims, speaks) = match profile.effects.is_zero() {
        true => (
            "'linearizable', 'no-lost-writes'",
            &["read", "write", "add", "read-set"][..],
        ),
        false => ("'no-lost-writes'", &["add", "read-set"][..]),
    };
    std::fs::write(
        &file,
        format!("{FILE}failover = '{failover}'\nclaims = [{claims}]"),
    )
    .unwrap();
    let mut set = Standard::of(
        &Scenario {
            seed,
            ..system(&file, Some(Consent::given())).unwrap().unwrap()
        },
        speaks,
        &[],
    )
    .unwrap();
    // A simulated client cannot hang up, and 10,000 writes would be most of the work.
    set.trials
        .retain_mut(|trial| trial.load.abandon_percent == 0 && is_taken(trial));
    for rounds in set.trials.iter_mut().filter_map(Scenario::rounds_mut) {
        rounds.behind = rounds.behind.map(|_| 200);
    }
    set.checklist.write_to(place.path()).unwrap();
    let pace = Measured {
        start: profile.start,
        load: Some(Throughput {
            writes_per_s: 30,
            cpu: Duration::ZERO,
        }),
        ..Measured::default()
    };
    let budget = Budget {
        paces: [("simulated".to_owned(), pace)].into(),
        time: time.or(Some(DEFAULT_TIME)),
        is_default: time.is_none(),
        stride: Some(1),
        shares: 8,
        ..Budget::default()
    };
    let campaign = Campaign::of(&set.trials, place.path(), &budget);
    let (mut labs, mut planned, mut story) = (
        VirtualLabs::new(profile, width),
        Vec::new(),
        format!("seed {seed}, {time:?}, {profile:?}"),
    );
    let verdict = campaign.run(&mut labs, |_, run, count| {
        planned.push(count);
        story += &format!(
            "\n{}: {} {}",
            run.name,
            run.word().as_str(),
            if run.word().passes() {
                String::new()
            } else {
                format!(
                    "{} {:?}",
                    crate::report::describe::headline(run),
                    (&run.why, run.outcome().symptoms)
                )
            }
        );
        run.exit_code == 1
    });
    Ran {
        verdict: verdict.unwrap(),
        labs,
        planned,
        story,
    }
}

/// A budget that ends before the checklist is closed leaves the run undecided.
fn code_without_a_bug(verdict: &CampaignVerdict) -> u8 {
    verdict.checklist.unchecked().map_or(0, |_| 2)
}

/// Until every entry that was tested at all has had a trial, each trial has an entry that none before it had. A trial may also
/// stand in for one that left its entry open.
fn assert_breadth_comes_first(labs: &VirtualLabs, verdict: &CampaignVerdict) {
    let mut untested = BTreeSet::from_iter(labs.begun.iter().flat_map(Scenario::items));
    untested.retain(|item| {
        verdict
            .checklist
            .entries
            .iter()
            .any(|entry| entry.item == *item)
    });
    for plan in &labs.begun {
        let (before, items) = (untested.len(), plan.items());
        untested.retain(|item| !items.contains(item));
        let mut entries = verdict.checklist.entries.iter();
        assert!(
            before == 0
                || untested.len() < before
                || entries.any(|entry| entry.why == plan.short_name()),
            "{} came before {untested:?}",
            plan.name
        );
    }
}

fn holds(profile: Profile) {
    for seed in seeds() {
        let Ran {
            verdict,
            labs,
            story,
            ..
        } = run(profile, seed, None, 4);
        assert_eq!(
            verdict.exit_code,
            0,
            "{story}\n{:?}",
            verdict.checklist.unchecked()
        );
        let hit = crate::report::crashes::coverage(&verdict.runs).unwrap().hit;
        assert!(hit.contains("rename snapshot"), "{hit:?}, {story}");
        // The repeats of an overloaded server may leave no time for `crash-recovery`.
        let has_start = hit.contains("truncate wal in a start");
        assert!(has_start || profile.capacity.is_some(), "{hit:?}, {story}");
        assert!(labs.now() <= DEFAULT_TIME * 11 / 10, "{story}");
        assert_breadth_comes_first(&labs, &verdict);

        let time = SECOND * 240;
        let Ran {
            verdict,
            labs,
            story,
            ..
        } = run(profile, seed, Some(time), 1);
        assert!(verdict.runs.iter().all(|run| run.exit_code == 0), "{story}");
        assert_eq!(verdict.exit_code, code_without_a_bug(&verdict), "{story}");
        assert!(labs.now() <= time * 11 / 10, "{:?}, {story}", labs.now());
        assert_breadth_comes_first(&labs, &verdict);
    }
}

#[test]
fn only_a_second_failed_start_ends_a_run() {
    let codes = |failed_starts| {
        let profile = Profile {
            failed_starts,
            ..plain()
        };
        let ran = run_named(profile, 1, None, &["all-killed", "power-loss"]);
        Vec::from_iter(ran.verdict.runs.iter().map(|run| run.exit_code))
    };
    assert_eq!(codes(&[0]), [0, 0]);
    assert_eq!(codes(&[0, 1]), [3]);
}

#[test]
fn a_failed_start_in_a_repeat_costs_no_attempt() {
    let attempts = |failed_starts| {
        let profile = Profile {
            failed_starts,
            capacity: Some(7),
            ..plain()
        };
        let ran = run_named(profile, 1, None, &["contention"]);
        (ran.labs.begun.len(), ran.verdict.runs[0].exit_code)
    };
    assert_eq!(attempts(&[]), (3, 0));
    assert_eq!(attempts(&[1]), (4, 0));
    assert_eq!(attempts(&[1, 2]), (3, 3));
}

#[test]
fn progress_counts_the_new_seeds_that_still_run() {
    let is_taken =
        |trial: &mut Scenario| ["all-killed", "power-loss"].contains(&trial.short_name());
    let ran = run_some(plain(), 1, Some(SECOND * 90), 2, is_taken);
    assert_eq!(ran.planned[..3], [2, 3, 4], "{}", ran.story);
}

#[test]
fn slow_starts() {
    holds(Profile {
        start: SECOND * 12,
        ..plain()
    });
}

#[test]
fn slow_failovers() {
    holds(Profile {
        election: SECOND * 8,
        ..plain()
    });
}

#[test]
fn a_fixed_primary() {
    holds(Profile {
        has_fixed_primary: true,
        ..plain()
    });
}

#[test]
fn evicted_members() {
    holds(Profile {
        eviction: SECOND * 5,
        ..plain()
    });
}

#[test]
fn shed_load() {
    holds(Profile {
        capacity: Some(7),
        ..plain()
    });
}

#[test]
fn late_effects() {
    holds(Profile {
        effects: SECOND * 4,
        ..plain()
    });
}

#[test]
fn a_supervisor() {
    holds(Profile {
        supervisor: Some(SECOND * 3),
        ..plain()
    });
}

#[test]
fn a_machine_without_cpu_time() {
    holds(Profile {
        starvation: SECOND * 3 / 4,
        ..plain()
    });
}

#[test]
fn a_bug_that_showed_never_passes() {
    for seed in seeds() {
        for bug in [Bug::NeverStarts, Bug::NeverServes, Bug::Forgets] {
            let profile = Profile {
                bug: Some(bug),
                ..plain()
            };
            let whole = run(profile, seed, None, 1);
            assert_eq!(whole.verdict.exit_code, 1, "{}", whole.story);
            let time = Duration::from_secs(50 + seed % 100);
            let short = run(profile, seed, Some(time), 1);
            let has_failed = short.verdict.runs.iter().any(|run| run.exit_code != 0);
            // A node that is down for the last seconds cannot be told from a slow one.
            let was_cut_off = short.labs.has_shown && short.labs.now() >= time;
            assert!(
                was_cut_off || has_failed == short.labs.has_shown,
                "{}",
                short.story
            );
            assert!(
                !has_failed || short.verdict.exit_code != 0,
                "{}",
                short.story
            );
        }
    }
}

#[test]
fn further_time_goes_to_new_seeds() {
    let time = SECOND * 600;
    let Ran {
        verdict,
        labs,
        story,
        ..
    } = run(plain(), 1, Some(time), 4);
    assert!(
        verdict.exit_code == 0 && verdict.runs.iter().any(|run| run.seed == 2),
        "{story}"
    );
    assert!(labs.now().abs_diff(time) <= time / 10, "{story}");
}

/// The trial holds, and its victim was needed for a quorum.
fn serves_through_its_victim(name: &str, profile: Profile) {
    for seed in seeds() {
        let Ran { verdict, story, .. } = run_named(profile, seed, None, &[name]);
        let coverage = crate::report::crashes::coverage(&verdict.runs).unwrap();
        assert!(
            verdict.runs[0].exit_code == 0 && coverage.through_victim > 0,
            "{coverage:?}, {story}"
        );
    }
}

#[test]
fn a_start_that_waits_for_a_silent_peer() {
    serves_through_its_victim(
        "crash-points",
        Profile {
            silent_peer: SECOND * 40,
            ..plain()
        },
    );
}

#[test]
fn an_evicted_member_that_needs_all_peers() {
    serves_through_its_victim(
        "far-behind",
        Profile {
            eviction: SECOND * 10,
            longest_lag: Some(200),
            ..plain()
        },
    );
}

/// Each cluster plays the same single round.
#[test]
fn a_default_run_ends_early_when_its_rounds_cover_nothing_new() {
    let narrow = |trial: &mut Scenario| {
        let Some(all) = trial.random_rounds_mut() else {
            return false;
        };
        all.round = vec![Default::default()];
        true
    };
    let [default, timed] =
        [None, Some(SECOND * 300)].map(|time| run_some(plain(), 1, time, 1, narrow));
    assert!(default.labs.now() < SECOND * 200, "{}", default.story);
    assert!(default.verdict.runs.len() >= 3, "{}", default.story);
    assert!(timed.labs.now() > SECOND * 250, "{}", timed.story);
}

#[test]
fn a_default_run_outlasts_its_time_only_for_its_checklist() {
    let slow = Profile {
        start: SECOND * 100,
        ..plain()
    };
    let ran = run(slow, 1, None, 1);
    assert!(
        ran.labs.now() > DEFAULT_TIME && ran.verdict.exit_code == 0,
        "{}",
        ran.story
    );
    let closes = |run: &crate::report::verdict::RunVerdict| {
        let mut entries = ran.verdict.checklist.entries.iter();
        entries.any(|entry| run.name.ends_with(&entry.why))
    };
    assert!(ran.verdict.runs.iter().all(closes), "{}", ran.story);
}

#[test]
fn the_time_ends_a_wait_for_a_stalled_cluster_and_accuses_nobody() {
    let profile = Profile {
        bug: Some(Bug::NeverServes),
        ..plain()
    };
    for time in [20, 40].map(Duration::from_secs) {
        let ran = run_named(profile, 1, Some(time), &["all-killed"]);
        assert!(
            ran.labs.now() <= time * 11 / 10,
            "{:?}, {}",
            ran.labs.now(),
            ran.story
        );
        assert_eq!(ran.verdict.exit_code, 2, "{}", ran.story);
        let why = ran.verdict.runs[0].why.clone().unwrap();
        assert!(
            why.starts_with("the time ran out while schism waited for"),
            "{why}"
        );
    }
}

/// The time ends the audit of `all-killed`, after another trial has passed.
#[test]
fn a_stall_in_the_last_trial_leaves_the_run_undecided() {
    let profile = Profile {
        bug: Some(Bug::NeverServes),
        ..plain()
    };
    let is_taken = |trial: &mut Scenario| {
        trial.load.rate = Some(200);
        ["deposed-leader", "all-killed"].contains(&trial.short_name())
    };
    for time in [45, 65].map(Duration::from_secs) {
        let ran = run_some(profile, 1, Some(time), 1, is_taken);
        let codes = Vec::from_iter(ran.verdict.runs.iter().map(|run| run.exit_code));
        assert_eq!(codes, [0, 2], "{}", ran.story);
    }
}

/// The time ends the load, or also the audit, while the restarted nodes elect a leader.
#[test]
fn a_cluster_that_has_no_leader_yet_has_lost_nothing() {
    let profile = Profile {
        election: SECOND * 8,
        ..plain()
    };
    for time in [24, 27, 33].map(Duration::from_secs) {
        let ran = run_named(profile, 1, Some(time), &["all-killed"]);
        assert!(!ran.verdict.runs[0].refutes(), "{}", ran.story);
    }
}

/// With six clients, these seeds have all of them wait at the paused followers.
#[test]
fn a_slow_server_gets_writes_while_it_has_no_quorum() {
    let profile = Profile {
        has_fixed_primary: true,
        ..plain()
    };
    for seed in [2, 4, 13] {
        let ran = run_named(profile, seed, None, &["quorum-loss"]);
        assert_eq!(ran.verdict.runs[0].exit_code, 0, "{}", ran.story);
    }
}

/// This trial names no situation, and its first attempt overloads the server with this seed.
#[test]
fn every_standard_trial_is_repeated_after_an_overload() {
    let profile = Profile {
        capacity: Some(7),
        ..plain()
    };
    let ran = run_named(profile, 16, None, &["interrupted-elections"]);
    assert!(ran.labs.begun.len() > 1, "{}", ran.story);
    assert_eq!(ran.verdict.runs[0].exit_code, 0, "{}", ran.story);
}
