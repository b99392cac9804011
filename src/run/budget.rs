//! The time of a campaign, and each trial's share of it: pure.

use std::collections::BTreeMap;
use std::time::Duration;

use super::pace::Pace;
use crate::nemesis::rounds::{Missed, Share};
use crate::systems::probe::Measured;
use crate::trial::Scenario;
use crate::trial::rounds::THOUSANDS;

/// The time of the standard trials without `--time`.
pub(crate) const DEFAULT_TIME: Duration = Duration::from_secs(600);
/// A follow-up needs this long to repeat a trial at all.
pub(crate) const LEAST_FOLLOW_UP: Duration = Duration::from_secs(20);
/// The time for the crashes, procedures or rounds of a first test, unless the cluster is slow to start.
const SHORT: Duration = Duration::from_secs(8);
/// The time that the last crash or round may need to end, with the final reads after it.
const LAST_ROUND: Duration = Duration::from_secs(35);
/// How long the labs may keep a core busy if they all start at once.
const STARTS_PER_CORE: Duration = Duration::from_secs(15);
/// A crash trial gets the time of this many starts of its cluster, within the limit.
const STARTS: (u32, Duration) = (4, Duration::from_secs(90));

/// The rate of rounds gives thousands of writes no sooner.
const SHORTEST_LAG: Duration = Duration::from_secs(30);

/// What a campaign knows before its first run.
#[derive(Default)]
pub(crate) struct Budget {
    /// By the name of the system.
    pub paces: BTreeMap<String, Measured>,
    /// What is left of `--time`.
    pub time: Option<Duration>,
    /// Whether that is [`DEFAULT_TIME`]. The checklist may then take longer, and rounds end when they cover nothing new.
    pub is_default: bool,
    /// The part of that time which the trials leave to the follow-up, once they have found a bug that is not `known`.
    pub follow_up: Duration,
    pub known: Vec<String>,
    /// What the first contact with the systems took.
    pub spent: Duration,
    /// If time is left after the trials, they run again with seeds that are this far apart.
    pub stride: Option<u64>,
    pub tried: Tried,
    /// How many runs share it.
    pub shares: u32,
}

/// What an earlier campaign has done, and so comes last.
#[derive(Default)]
pub(crate) struct Tried {
    pub points: Vec<String>,
    pub trials: Vec<String>,
}

impl Budget {
    pub(super) fn measured(&self, plan: &Scenario) -> Option<&Measured> {
        self.paces.get(
            &plan
                .label
                .as_ref()
                .filter(|_| plan.policy().is_of_set)?
                .mode,
        )
    }

    /// With more labs than these, the start of one would starve the others.
    pub(crate) fn most_labs(&self, cores: usize) -> Option<usize> {
        let start = self.paces.values().map(|pace| pace.start_cpu).max()?;
        let labs = (STARTS_PER_CORE.as_millis() * cores as u128).checked_div(start.as_millis())?;
        usize::try_from(labs.max(1)).ok()
    }

    /// The trial at a pace, with its share of the time. `left` is what `--time` has left.
    pub(super) fn fitted(
        &self,
        plan: &Scenario,
        pace: &Pace,
        left: Option<Duration>,
        is_short: bool,
    ) -> Scenario {
        let mut plan = pace.fit(plan);
        let Some(measured @ Measured { start, .. }) = self.measured(&plan) else {
            return plan;
        };
        let starts = (*start * STARTS.0).min(STARTS.1);
        let most = match left {
            _ if is_short => SHORT.max(starts),
            Some(left) => (left / 2).max(left.saturating_sub(LAST_ROUND + starts)),
            None => Duration::MAX,
        };
        let share = Share {
            campaign: self.time.map(|time| (time, self.shares)),
            most,
            least: starts,
            is_short,
        };
        let longer = plan.rounds_mut().map(|rounds| rounds.take_share(&share));
        plan.load.time += longer.unwrap_or_default();
        // Other workloads and other labs make it take several times as long.
        let lag = (measured.time_for(Some(Missed::THOUSANDS)) * 3).max(SHORTEST_LAG);
        if let Some(rounds) = plan.random_rounds_mut().filter(|all| lag * 4 > all.time()) {
            rounds.without.push(THOUSANDS.to_owned());
            rounds.without.dedup();
        }
        plan
    }

    /// If a node of this trial must fall far behind, returns how long that takes at the measured rate, and the trial's share of the time.
    pub(super) fn lag(&self, plan: &Scenario) -> Option<(Duration, Duration)> {
        let (pace, behind) = (self.measured(plan)?, plan.rounds()?.behind?);
        let share = self.time?.max(DEFAULT_TIME) / 3 + pace.start * STARTS.0;
        Some((pace.time_for(Some(behind)), share))
    }

    /// What the first contact tells of its pace.
    pub(super) fn pace(&self, plan: &Scenario) -> Pace {
        Pace::of(self.measured(plan))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{campaign::Campaign, planner::Planner};
    use crate::systems::probe::pace::Throughput;
    use crate::trial::Label;
    use crate::trial::catalog::built_in;
    use crate::trial::scenario::Purpose;

    fn budget(start: u64, writes_per_s: u32, time: Option<u64>) -> Budget {
        let (start, cpu) = (Duration::from_secs(start), Duration::ZERO);
        let load = Some(Throughput { writes_per_s, cpu });
        let pace = Measured {
            start,
            start_cpu: start * 2,
            load,
            large_kb: 60,
        };
        Budget {
            paces: [("etcd".to_owned(), pace)].into(),
            time: time.map(Duration::from_secs),
            shares: 30,
            ..Budget::default()
        }
    }

    fn trials() -> Vec<Scenario> {
        let base = Scenario::of_named("etcd").unwrap();
        Vec::from_iter(built_in("standard/lab/").into_iter().map(|file| Scenario {
            purpose: Purpose::Standard,
            label: Some(Label {
                mode: "etcd".to_owned(),
                fault: file.plan.name.clone(),
            }),
            system: base.system.clone(),
            ..file.plan
        }))
    }

    #[test]
    fn far_behind_precedes_most_scripts_and_other_long_trials_follow_them() {
        let mut trials = trials();
        trials.sort_by_key(crate::run::order::position);
        let names = Vec::from_iter(trials.into_iter().map(|plan| plan.name));
        let places = ["io-errors", "far-behind", "clock-jumps", "crash-recovery"]
            .map(|name| names.iter().position(|one| one == name).unwrap());
        assert!(places.is_sorted(), "{names:?}");
    }

    #[test]
    fn a_lag_gets_only_its_share_of_the_time_while_other_trials_wait() {
        let second = |writes_per_s, count| {
            let (mut plans, place) = (trials(), tempfile::tempdir().unwrap());
            let names = &["crash-points", "far-behind", "clock-jumps"][..count];
            plans.retain(|plan| names.contains(&&*plan.name));
            let budget = budget(0, writes_per_s, Some(600));
            let campaign = Campaign::of(&plans, place.path(), &budget);
            let mut planner = Planner::resumed(&campaign).unwrap();
            let [_, job] = [(); 2].map(|()| planner.next(&[], Duration::ZERO).unwrap());
            job.map(|job| format!("{} {:?}", job.plan.name, job.deadline.unwrap().load))
        };
        assert_eq!(second(2000, 3).unwrap(), "far-behind 200s");
        assert_eq!(second(20, 3).unwrap(), "clock-jumps 576s");
        assert_eq!(second(20, 2).unwrap(), "far-behind 576s");
        assert_eq!(second(10, 2), None);
    }

    #[test]
    fn every_trial_stays_valid_at_any_pace_and_a_slow_system_gets_less_load_and_more_time() {
        let trials = trials();
        let trial = trials
            .iter()
            .find(|trial| trial.name == "crash-points")
            .unwrap();
        for (budget, labs, rate, [timeout, patience, longest]) in [
            (budget(1, 2000, None), 15, 300, [1, 12, 120]),
            (budget(60, 10, None), 1, 5, [4, 30, 120]),
            (budget(1, 2000, Some(30)), 15, 300, [1, 12, 10]),
            (budget(600, 1, Some(7200)), 1, 2, [8, 300, 900]),
        ] {
            for trial in &trials {
                let fitted = budget.fitted(trial, &budget.pace(trial), budget.time, false);
                fitted.validate().unwrap();
                let behind = |plan: &Scenario| plan.rounds()?.behind;
                assert_eq!(behind(&fitted), behind(trial));
                if trial.name == "interrupted-elections" {
                    assert_eq!(fitted.load.clients, 40);
                }
            }
            let Scenario { load, faults, .. } =
                budget.fitted(trial, &budget.pace(trial), budget.time, false);
            let crashes = faults[0].effect.rounds().unwrap();
            assert_eq!((budget.most_labs(2), load.rate), (Some(labs), Some(rate)));
            assert_eq!(
                [load.timeout, crashes.timeout(), crashes.longest()].map(|time| time.as_secs()),
                [timeout, patience, longest]
            );
        }
    }
}
