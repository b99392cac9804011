//! The order of standard trials, their shares of `--time`, and estimates: pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use super::pace::{Pace, whole};
use super::runner::TARGET_PERCENT;
use crate::nemesis::effects::rounds::Missed;
use crate::nemesis::effects::{Effect, Outage};
use crate::settings::Span;
use crate::systems::probe::Measured;
use crate::trial::Scenario;
use crate::trial::rounds::THOUSANDS;

/// The trials that have found the most bugs for their time. The first ones also measure a failover.
const FIRST: [&str; 11] = [
    "deposed-leader",
    "split-brain",
    "all-killed",
    "power-loss",
    "crash-points",
    "rounds-1",
    "power-points",
    "deposed-reads",
    "io-errors",
    "rounds-2",
    "far-behind",
];
/// How long the labs may keep a core busy if they all start at once.
const STARTS_PER_CORE: Duration = Duration::from_secs(15);
/// A crash trial gets the time of this many starts of its cluster, within the limit.
const STARTS: (u32, Duration) = (4, Duration::from_secs(90));

/// A cluster that takes this long to start rarely hits all of its crash points.
const SLOW_START: Duration = Duration::from_secs(5);

/// The rate of rounds gives thousands of writes no sooner.
const SHORTEST_LAG: Duration = Duration::from_secs(30);

/// What a campaign knows before its first run.
#[derive(Default)]
pub(crate) struct Budget {
    /// By the name of the system.
    pub paces: BTreeMap<String, Measured>,
    /// What is left of `--time`.
    pub time: Option<Duration>,
    /// What the first contact with the systems took.
    pub spent: Duration,
    /// If time is left after the trials, they run again with seeds that are this far apart.
    pub stride: Option<u64>,
    pub tried: Tried,
    /// How many runs share it.
    pub shares: u32,
    /// Whether two clusters share the rounds of each one.
    pub is_split: bool,
}

/// What an earlier campaign has done, and so comes last.
#[derive(Default)]
pub(crate) struct Tried {
    pub points: Vec<String>,
    pub trials: Vec<String>,
}

/// Whether it only adds rounds to those of the first clusters.
fn is_further(plan: &Scenario) -> bool {
    plan.policy().is_of_set && plan.rounds().is_some() && !FIRST.contains(&plan.short_name())
}

impl Budget {
    /// The lowest runs first. After those that find most come the short scripts, so that each kind of bug gets its turn soon.
    /// In each group the longest leads, so that the labs end together.
    pub(crate) fn rank(&self, plan: &Scenario) -> impl Ord + use<> {
        let is_of_set = plan.policy().is_of_set;
        let at = FIRST
            .iter()
            .position(|name| is_of_set && *name == plan.short_name());
        // With that many labs, only the longest trials decide the time. Others wait for a measured failover.
        let length = self
            .is_split
            .then(|| (plan.short_name() == FIRST[0], self.estimate(plan, None)));
        (
            Reverse(length),
            is_further(plan),
            self.tried.trials.contains(&plan.name),
            !plan.hits_only_workers(),
            at.unwrap_or(FIRST.len()),
            // The parts of a search must agree on it, whatever their machines.
            (is_of_set && plan.rounds().is_none()).then(|| {
                (
                    plan.is_directed(),
                    Reverse(Self::default().estimate(plan, None)),
                )
            }),
        )
    }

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

    /// A system that gets few labs gets few clusters with rounds, unless `--time` asks for more.
    pub(crate) fn most_clusters(&self) -> usize {
        self.most_labs(2)
            .map_or(usize::MAX, |labs| (labs * 2).max(4))
    }

    /// Gives half of each cluster's rounds to one with the next seed, if these cores would idle until it ends.
    /// Some bugs need an old cluster, so it is not split further.
    pub(crate) fn split(&mut self, plans: &mut Vec<Scenario>, cores: usize) {
        let labs = self.most_labs(cores).unwrap_or(usize::MAX).min(cores * 2);
        let serial: Duration = plans.iter().map(|plan| self.estimate(plan, None)).sum();
        let clusters = plans.iter().filter(|plan| plan.rounds().is_some());
        self.is_split = plans
            .iter()
            .all(|plan| plan.policy().is_of_set && plan.uses_lab())
            && clusters
                .clone()
                .any(|plan| self.estimate(plan, None).mul_f64(labs as f64) > serial);
        if self.is_split {
            let twins = Vec::from_iter(clusters.map(|plan| Scenario {
                seed: plan.seed.wrapping_add(1),
                ..plan.clone()
            }));
            plans.extend(twins);
        }
    }

    /// How many clusters share the rounds of one.
    pub(super) fn parts(&self) -> u32 {
        1 + u32::from(self.is_split)
    }

    /// The trial at a pace, with its share of the time. `left` is what `--time` has left.
    pub(super) fn fitted(&self, plan: &Scenario, pace: &Pace, left: Option<Duration>) -> Scenario {
        let mut plan = pace.fit(plan);
        let Some(measured @ Measured { start, .. }) = self.measured(&plan) else {
            return plan;
        };
        for fault in &mut plan.faults {
            let is_of_rounds = matches!(fault.effect, Effect::Rounds(_));
            if let Some(all) = fault.effect.operations_mut() {
                if let Some((time, left)) = self.time.zip(left).filter(|_| is_of_rounds) {
                    all.time = Some(Span(whole(all.time().min(time / 3).min(left / 2))));
                } else if let Some(time) = self.time.filter(|_| !is_of_rounds) {
                    all.time = Some(Span(whole((time / 32).max(all.time().min(time / 12)))));
                }
                plan.load.time += all.time() * 4;
                // Other workloads and other labs make it take several times as long.
                let lag = measured.time_for(Some(Missed::THOUSANDS)) * 3;
                if is_of_rounds && lag.max(SHORTEST_LAG) * 4 > all.time() {
                    all.without.push(THOUSANDS.to_owned());
                    all.without.dedup();
                }
                if is_of_rounds && self.is_split {
                    all.time = Some(Span(whole(all.time() / self.parts())));
                }
            } else if let Effect::Crashes(crashes) = &mut fault.effect {
                let usual = crashes
                    .longest()
                    .max(whole(*start * STARTS.0).min(STARTS.1));
                let longest = self.time.zip(left).map_or(usual, |(all, left)| {
                    whole(
                        (all / self.shares.clamp(1, 8))
                            .max(usual.min(all / 3))
                            .min(left / 2),
                    )
                });
                crashes.time = Some(Span(crashes.time().min(longest)));
                crashes.longest = crashes.longest.and(Some(Span(longest)));
                plan.load.time += longest;
            }
        }
        plan
    }

    /// What the first contact tells of its pace.
    pub(super) fn pace(&self, plan: &Scenario) -> Pace {
        Pace::of(self.measured(plan))
    }

    /// About how long a run takes.
    pub(super) fn estimate(&self, plan: &Scenario, left: Option<Duration>) -> Duration {
        let (start, plan) = (
            self.measured(plan)
                .map_or(Duration::ZERO, |pace| pace.start),
            self.fitted(plan, &self.pace(plan), left),
        );
        let faults = plan
            .faults
            .iter()
            .map(|fault| match fault.effect.crashes() {
                // A slow server uses its whole budget, and then finishes its last episode.
                Some(crashes) if start >= SLOW_START => crashes.longest() + start * 2,
                Some(crashes) => (crashes.time() + crashes.longest()) / 2 + start,
                None if plan.rounds().is_some() => plan.rounds().map_or(start, |all| {
                    let nodes = u32::try_from(plan.data_count()).unwrap_or(1);
                    let usual = Duration::from_secs(62) * nodes + start * 15;
                    all.time().min(usual / self.parts()) + start
                }),
                None if fault.effect.is_directed() => Duration::from_secs(30) + start * 6,
                None if fault.effect.nature().outage == Outage::Down => {
                    Duration::from_secs(4) + start
                }
                None => fault.lasts.min(Duration::from_secs(7)),
            });
        let load = if plan.ends_after_faults() {
            faults.sum()
        } else {
            plan.load.time
        };
        let behind = plan
            .faults
            .iter()
            .find_map(|fault| fault.effect.crashes()?.behind);
        let load = load
            + self
                .measured(&plan)
                .map_or(Duration::ZERO, |pace| pace.time_for(behind));
        // Most trials of a slow system share a cluster.
        start.min(start / 4 + Duration::from_secs(6)) + load + Duration::from_secs(8)
    }

    /// About how much CPU time a run takes.
    fn cpu_time(&self, plan: &Scenario) -> Duration {
        let Some(pace) = self.measured(plan) else {
            return Duration::ZERO;
        };
        let rate = self.fitted(plan, &self.pace(plan), self.time).load.rate;
        let each_second = pace.load.map_or(Duration::ZERO, |load| {
            load.cpu * rate.unwrap_or(u32::MAX).min(load.writes_per_s)
        });
        pace.start_cpu + each_second.mul_f64(self.estimate(plan, self.time).as_secs_f64())
    }

    /// About how long all of them take: in these labs, or in as many as the cores allow.
    pub(crate) fn total<'p>(
        &self,
        plans: impl Iterator<Item = &'p Scenario>,
        labs: f64,
    ) -> Duration {
        let (each, cpu): (Vec<_>, Vec<_>) = plans
            .map(|plan| (self.estimate(plan, self.time), self.cpu_time(plan)))
            .unzip();
        let serial = each.iter().sum::<Duration>();
        let cores = (checkers::cores() as u64 * TARGET_PERCENT) as f64 / 100.0;
        let by_cpu = cpu.iter().sum::<Duration>().div_f64(cores).min(serial);
        let even = serial.div_f64(labs);
        each.into_iter().fold(even.max(by_cpu), Duration::max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::systems::probe::pace::Throughput;
    use crate::trial::Label;
    use crate::trial::catalog::built_in;
    use crate::trial::scenario::Purpose;

    fn budget(start: u64, writes_per_s: u32, time: Option<u64>) -> Budget {
        let (start, load) = (
            Duration::from_secs(start),
            Some(Throughput {
                writes_per_s,

                cpu: Duration::ZERO,
            }),
        );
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
    fn short_trials_come_before_long_ones_on_any_machine() {
        let [fast, slow] = [budget(1, 2000, None), budget(30, 5, Some(600))].map(|budget| {
            let mut trials = trials();
            trials.sort_by_key(|plan| budget.rank(plan));
            Vec::from_iter(trials.into_iter().map(|plan| plan.name))
        });
        assert_eq!(fast, slow);
        let places = ["crash-points", "clock-jumps", "crash-recovery"]
            .map(|name| fast.iter().position(|one| one == name).unwrap());
        assert!(places.is_sorted(), "{fast:?}");
    }

    #[test]
    fn more_labs_save_no_time_if_the_cores_are_busy() {
        let (trials, mut budget) = (trials(), budget(1, 2000, None));
        let serial = budget.total(trials.iter(), 1.0);
        assert!(budget.total(trials.iter(), 4.0) < serial / 2);
        let pace = budget.paces.get_mut("etcd").unwrap();
        pace.load.as_mut().unwrap().cpu = Duration::from_secs(10);
        assert_eq!(budget.total(trials.iter(), 4.0), serial);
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
                let fitted = budget.fitted(trial, &budget.pace(trial), budget.time);
                fitted.validate().unwrap();
                let behind = |plan: &Scenario| plan.faults.first()?.effect.crashes()?.behind;
                assert_eq!(behind(&fitted), behind(trial));
                if trial.name == "interrupted-elections" {
                    assert_eq!(fitted.load.clients, 40);
                }
            }
            let Scenario { load, faults, .. } =
                budget.fitted(trial, &budget.pace(trial), budget.time);
            let crashes = faults[0].effect.crashes().unwrap();
            assert_eq!((budget.most_labs(2), load.rate), (Some(labs), Some(rate)));
            assert_eq!(
                [load.timeout, crashes.patience(), crashes.longest()].map(|time| time.as_secs()),
                [timeout, patience, longest]
            );
        }
    }
}
