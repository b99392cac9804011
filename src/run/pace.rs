//! The pace of a system, from which the loads and timeouts of its trials follow: pure.
//!
//! The first contact measures it, other trials add the failover, and an undecided attempt slows it down for its repeat. Within a
//! run, the load controller takes over.

use std::time::Duration;

use checkers::Verdict;

use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::rounds::Rounds;
use crate::report::verdict::RunVerdict;
use crate::settings::Span;
use crate::systems::probe::Measured;
use crate::systems::probe::pace::Throughput;
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::trial::evidence::GapKind;
use crate::trial::situation::{Situation, Situations};
use crate::wait::whole;

/// The fixed times of a trial suit systems that fail over within this time.
const QUICK: Duration = Duration::from_secs(3);
/// A lighter load keeps two clients for each of three nodes.
const FEWEST_CLIENTS: u32 = 6;
/// A lagging node is away for this many operations, within the limit. Reads and requests to that node are among them.
const LAG: (u64, Duration) = (150, Duration::from_secs(20));

#[derive(Clone, Copy, Default)]
pub(super) struct Pace {
    measured: Measured,
    failover: Option<Duration>,
    never_fails_over: bool,
    /// How many attempts lacked time, and how many of those were overloaded. Each doubles the times, or also halves the load.
    misses: u32,
    overloads: u32,
}

impl Pace {
    pub(super) fn of(measured: Option<&Measured>) -> Self {
        Self {
            measured: measured.copied().unwrap_or_default(),
            ..Self::default()
        }
    }

    /// With what runs of the system have seen.
    pub(super) fn knowing(mut self, runs: &[Situations]) -> Self {
        self.failover = self.failover.or(runs
            .iter()
            .find_map(|run| run.failover_ms)
            .map(Duration::from_millis));
        self.never_fails_over = Situations::of_all(runs.iter().cloned())
            .no_failover_ms
            .is_some();
        self
    }

    /// The pace for a repeat of an undecided trial, if one may help. `seen` is from the other trials of its set.
    pub(super) fn after(
        self,
        plan: &Scenario,
        verdict: &RunVerdict,
        mut seen: Vec<Situations>,
    ) -> Option<Self> {
        let reach = self.fit(plan).reach;
        // A shorter fault would drop the claim, and pass.
        if verdict
            .claim(Claim::FAILS_OVER)
            .is_some_and(|claim| claim.verdict == Verdict::Undecided)
        {
            return self.slower(plan, verdict, &reach).or_else(|| {
                tracing::warn!("{} left fails-over undecided, and is repeated", plan.name);
                Some(self)
            });
        }
        // It may have begun before it was known that nothing fails over.
        seen.extend(verdict.situations());
        let wiser = self.knowing(&seen);
        if wiser.fit(plan).reach != reach {
            return Some(wiser);
        }
        self.slower(plan, verdict, &reach)
    }

    /// None unless the attempt was overloaded, or missed a fault or one of these situations.
    fn slower(self, plan: &Scenario, verdict: &RunVerdict, reach: &[Situation]) -> Option<Self> {
        let missed = verdict
            .situations()
            .and_then(|all| Some(all.first_missed(reach)?.situation));
        let gap = verdict.outcome().gap.map(|gap| gap.kind);
        let coverage = verdict.exposure().coverage;
        let wrong = match missed {
            _ if verdict.was_too_slow() => {
                "aborted or timed out before any fault, gets half the load".to_owned()
            }
            Some(situation) => format!("missed the situation {situation}"),
            // More time does not give a server files.
            None if coverage.is_some_and(|all| all.saw_no_files()) => return None,
            // Only these loads get longer in a repeat. One without faults may abandon writes.
            None if gap == Some(GapKind::Missed)
                && (plan.ends_after_faults() || plan.faults.is_empty()) =>
            {
                "missed a fault".to_owned()
            }
            None => return None,
        };
        let slower = Self {
            misses: self.misses + 1,
            overloads: self.overloads + u32::from(verdict.was_too_slow()),
            ..self
        };
        slower.fit(plan).validate().ok()?;
        tracing::warn!("{} {wrong}, and is repeated with more time", plan.name);
        Some(slower)
    }

    /// A trial at this pace. One that is not of a standard set changes only in a repeat.
    pub(super) fn fit(&self, plan: &Scenario) -> Scenario {
        let mut plan = plan.clone();
        if plan.policy().is_of_set {
            if let Some(taken) = self.measured.load {
                fit_load(&mut plan, taken);
                fit_lag(&mut plan);
            }
            self.fit_times(&mut plan);
        }
        let (load, factor) = (&mut plan.load, 1 << self.misses);
        load.rate = load.rate.map(|rate| rate.div_ceil(1 << self.overloads));
        // Clients that wait for each other never reach the rate.
        load.clients = load
            .clients
            .min((load.clients >> self.overloads).max(FEWEST_CLIENTS + load.clients_beside()));
        load.timeout *= factor;
        if plan.faults.is_empty() {
            load.time *= factor;
        }
        for reaction in plan.faults.iter_mut().map(|fault| &mut fault.reaction) {
            [&mut reaction.delay, &mut reaction.heal_delay]
                .into_iter()
                .flatten()
                .for_each(|time| *time *= factor);
        }
        stretch_fixed(&mut plan, factor);
        plan
    }

    fn fit_times(&self, plan: &mut Scenario) {
        let Measured {
            start, large_kb, ..
        } = self.measured;
        // The owner of an attached system has agreed to the times.
        let failover = self
            .failover
            .filter(|_| !plan.is_attached())
            .unwrap_or(QUICK);
        let slowness = (1..10)
            .find(|times| QUICK * *times >= failover)
            .unwrap_or(10);
        stretch_fixed(plan, slowness);
        let load = &mut plan.load;
        if !plan.system.is(|system| system.timing.recovery.is_some()) && start * 3 > load.recovery()
        {
            load.recovery = Some(Span(whole(start * 3)));
        }
        let patience = (QUICK * slowness * 2).max(load.timeout * 4);
        if let Some(rounds) = plan
            .faults
            .iter_mut()
            .find_map(|fault| fault.effect.rounds_mut())
        {
            // This only bounds the load, and labs beside this one slow the writes down.
            let lag = (self.measured.time_for(rounds.behind) * 16).min(Duration::from_secs(3600));
            load.time += rounds.slow_down(patience, start) + lag;
            if rounds.fills_logs() && self.measured.load.is_some() {
                load.large_kb = large_kb;
            }
        }
        if self.never_fails_over {
            plan.do_without_failover();
        }
    }
}

impl Measured {
    /// How long a node must be partitioned to miss these writes.
    pub(crate) fn time_for(&self, writes: Option<usize>) -> Duration {
        let seconds = writes
            .zip(self.load)
            .map(|(writes, load)| writes as u64 / u64::from(load.writes_per_s.max(1)));
        Duration::from_secs(seconds.unwrap_or(0))
    }
}

/// Whether a standard trial has faults whose length depends on how fast its system fails over.
pub(super) fn needs_measure(plan: &Scenario) -> bool {
    plan.policy().is_of_set
        && plan.system.has_leader()
        && (plan.faults.iter().any(is_fixed) || plan.random_rounds().is_some())
}

fn is_fixed(fault: &Fault) -> bool {
    fault.reaction.heal_when.is_none()
        && fault.every.is_none()
        && fault.lasts >= Duration::from_secs(1)
}

/// Half of what the healthy cluster took, since faults take nodes away. A read counts as a third of a write.
fn fit_load(plan: &mut Scenario, taken: Throughput) {
    // A leader without a quorum has one waiting write for each client that reaches it. At a low rate most clients are idle.
    let has_backlog = plan.reach.contains(&Situation::QuorumLoss)
        || plan.rounds().is_some_and(Rounds::cuts_elections);
    let backlog = has_backlog.then_some(plan.load.clients);
    let load = &mut plan.load;
    // Writes overlap only if they queue.
    let percent = match plan.reach.contains(&Situation::Contention) {
        true => 200,
        false => 50,
    };
    let cost = 100 - u32::from(load.read_percent.unwrap_or(0)) * 2 / 3;
    let most = (taken.writes_per_s.saturating_mul(percent) / cost).max(2);
    if load.rate.is_some_and(|rate| rate > most) {
        load.rate = Some(most);
        load.clients = load
            .clients
            .min((most / 4).max(FEWEST_CLIENTS) + load.clients_beside());
        let operations = if load.abandon_percent > 0 { 1500 } else { 100 };
        load.time = load
            .time
            .max(Duration::from_secs((operations / most).min(45).into()));
    }
    // Each client may have to wait for all others, several times over.
    load.timeout = load.timeout.max(
        whole(Duration::from_secs(8) * load.clients / taken.writes_per_s)
            .min(Duration::from_secs(8)),
    );
    load.clients = backlog.unwrap_or(load.clients);
}

/// A node lags by writes, so it stays away longer at a low rate.
fn fit_lag(plan: &mut Scenario) {
    let Some(rate) = (plan.load.rate).filter(|_| plan.reach.contains(&Situation::LaggingNode))
    else {
        return;
    };
    let needed = (Duration::from_secs(LAG.0) / rate.max(1)).min(LAG.1);
    for reaction in plan.faults.iter_mut().map(|fault| &mut fault.reaction) {
        if matches!(reaction.when, Some(Trigger::WritesDuring(_))) {
            reaction.delay = reaction.delay.max(Some(whole(needed)));
        }
    }
}

/// Stretches the faults that no event ends.
fn stretch_fixed(plan: &mut Scenario, factor: u32) {
    let mut added = Duration::ZERO;
    for fault in plan
        .faults
        .iter_mut()
        .filter(|fault| fault.reaction.heal_when.is_none() && fault.every.is_none())
    {
        added += fault.lasts * (factor - 1);
        fault.lasts *= factor;
    }
    plan.load.time += added;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::catalog::built_in;
    use crate::trial::failover::WITHOUT_FAILOVER;
    use crate::trial::scenario::Purpose;

    fn standard(path: &str) -> Scenario {
        Scenario {
            purpose: Purpose::Standard,
            ..built_in(path).remove(0).plan
        }
    }

    #[test]
    fn an_undecided_failover_is_repeated_in_full() {
        let plan = standard("standard/leader/");
        let lasts = |claims| {
            let never = Situations {
                no_failover_ms: Some(42_000),
                ..Situations::default()
            };
            let verdict = RunVerdict {
                claims: serde_json::from_str(claims).unwrap(),
                ..RunVerdict::default()
            };
            Pace::default()
                .after(&plan, &verdict, vec![never])
                .unwrap()
                .fit(&plan)
                .faults[0]
                .lasts
        };
        assert_eq!(lasts("[]"), WITHOUT_FAILOVER);
        assert_eq!(
            lasts(r#"[{"claim": "fails-over", "verdict": "undecided"}]"#),
            plan.faults[0].lasts
        );
    }

    #[test]
    fn an_undecided_failover_gets_more_time_if_its_situation_was_missed() {
        let plan = standard("standard/leader/");
        let timeout = |status: &str| {
            let one =
                serde_json::json!({"situation": plan.reach[0], "status": status, "detail": ""});
            let figures = serde_json::json!({"situations": {"list": [one]}});
            let claims = r#"[{"claim": "fails-over", "verdict": "undecided"}]"#;
            let verdict = RunVerdict {
                claims: serde_json::from_str(claims).unwrap(),
                figures: serde_json::from_value(figures).unwrap(),
                ..RunVerdict::default()
            };
            let pace = Pace::default().after(&plan, &verdict, Vec::new());
            pace.unwrap().fit(&plan).load.timeout
        };
        assert_eq!(
            ["reached", "missed"].map(timeout),
            [plan.load.timeout, plan.load.timeout * 2]
        );
    }

    #[test]
    fn a_trial_whose_second_fault_never_came_gets_more_time() {
        let plan = standard("standard/leaderless/3-");
        let timeout = |kind: GapKind| {
            let figures = serde_json::json!({"outcome": {"gap": {"kind": kind, "why": ""}}});
            let verdict = RunVerdict {
                figures: serde_json::from_value(figures).unwrap(),
                ..RunVerdict::default()
            };
            let pace = Pace::default().after(&plan, &verdict, Vec::new());
            pace.map(|pace| pace.fit(&plan).load.timeout)
        };
        assert_eq!(
            [GapKind::Missed, GapKind::Unproven].map(timeout),
            [Some(plan.load.timeout * 2), None]
        );
    }

    #[test]
    fn a_trial_that_abandoned_no_write_gets_more_time() {
        let mut plan = standard("standard/leaderless/3-");
        (plan.faults, plan.reach, plan.load.until_recovered) = Default::default();
        let figures = serde_json::json!({"outcome": {"gap": {"kind": GapKind::Missed, "why": ""}}});
        let verdict = RunVerdict {
            figures: serde_json::from_value(figures).unwrap(),
            ..RunVerdict::default()
        };
        let pace = Pace::default().after(&plan, &verdict, Vec::new()).unwrap();
        assert_eq!(pace.fit(&plan).load.time, plan.load.time * 2);
    }

    #[test]
    fn a_trial_of_a_server_without_files_is_not_repeated() {
        let plan = standard("standard/leaderless/3-");
        let figures = serde_json::json!({
            "outcome": {"gap": {"kind": GapKind::Missed, "why": ""}},
            "exposure": {"coverage": {"episodes": 1, "hit": [], "points": [], "through-victim": 0}},
        });
        let verdict = RunVerdict {
            figures: serde_json::from_value(figures).unwrap(),
            ..RunVerdict::default()
        };
        assert!(Pace::default().after(&plan, &verdict, Vec::new()).is_none());
    }

    #[test]
    fn only_standard_trials_adapt_to_their_neighbours() {
        let slow = Situations {
            failover_ms: Some(9_000),
            ..Situations::default()
        };
        let never = Situations {
            no_failover_ms: Some(42_000),
            ..Situations::default()
        };
        for seen in [[slow], [never]] {
            let adapts = |purpose| {
                built_in("standard/leader/").into_iter().any(|trial| {
                    let plan = Scenario {
                        purpose,
                        ..trial.plan
                    };
                    Pace::default().knowing(&seen).fit(&plan) != plan
                })
            };
            assert_eq!(
                [Purpose::Trial, Purpose::Standard].map(adapts),
                [false, true]
            );
        }
    }

    #[test]
    fn a_node_lags_longer_at_a_slow_server() {
        let lagging = standard("standard/leaderless/3-");
        let delay = |writes_per_s| {
            let load = Some(Throughput {
                writes_per_s,
                cpu: Duration::ZERO,
            });
            let fitted = Pace::of(Some(&Measured {
                load,
                ..Measured::default()
            }))
            .fit(&lagging);
            fitted.faults[1].reaction.delay.unwrap().as_secs()
        };
        assert_eq!([2000, 24, 1].map(delay), [2, 10, 20]);
    }
}
