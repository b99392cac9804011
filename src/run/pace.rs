//! Gives a trial that must reach situations the time that its system needs.

use std::time::Duration;

use checkers::Verdict;
use rand::RngExt;

use super::budget::FEWEST_CLIENTS;
use crate::nemesis::effects::Effect;
use crate::nemesis::fault::Fault;
use crate::report::verdict::RunVerdict;
use crate::report::verdict::word::Word;
use crate::settings::Span;
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::trial::evidence::GapKind;
use crate::trial::situation::Situations;

/// How often a trial that misses a situation is repeated, each time with twice the time.
pub(crate) const REPEATS: u32 = 2;
/// The step of a clock that stays back, as the standard trials write it. The seed chooses another.
const STEP_MS: i64 = -86_400_000;
/// The fixed times of a trial suit systems that fail over within this time.
const QUICK_MS: u64 = 3_000;

/// Whether two standard trials are of the same set.
pub(super) fn is_same_set(one: &Scenario, other: &Scenario) -> bool {
    let mode = |plan: &Scenario| plan.label.as_ref().map(|label| label.mode.clone());
    one.policy().is_of_set && other.policy().is_of_set && mode(one) == mode(other)
}

/// Whether a standard trial has faults whose length depends on how fast its system fails over.
pub(super) fn needs_measure(plan: &Scenario) -> bool {
    plan.policy().is_of_set
        && plan.system.has_leader()
        && (plan.faults.iter().any(is_fixed) || plan.rounds().is_some())
}

fn is_fixed(fault: &Fault) -> bool {
    fault.reaction.heal_when.is_none()
        && fault.every.is_none()
        && fault.lasts >= Duration::from_secs(1)
}

/// A standard trial for its system, as others of its set have seen that. Any other trial stays as it is.
pub(super) fn adapted(plan: &Scenario, earlier: &[Situations]) -> Scenario {
    let mut plan = super::with_rounds(plan);
    if !plan.policy().is_of_set {
        return plan;
    }
    let seen = Situations::of_all(earlier.iter().cloned());
    // The owner of an attached system has agreed to the times.
    let slowness = earlier
        .iter()
        .find_map(|run| run.failover_ms)
        .filter(|_| !plan.is_attached())
        .map_or(1, |ms| ms.div_ceil(QUICK_MS).clamp(1, 10));
    stretch_fixed(&mut plan, u32::try_from(slowness).unwrap_or(1));
    let mut rng = super::recorder::Seeds::new(plan.seed).source(&plan.name);
    for fault in &mut plan.faults {
        match &mut fault.effect {
            Effect::Crashes(crashes) => {
                let failover = Duration::from_secs(slowness * QUICK_MS / 1000);
                crashes.patience = Some(Span(crashes.patience().max(failover * 2)));
            }
            Effect::Operations(all)
            | Effect::Rounds(crate::nemesis::effects::rounds::Rounds(all)) => {
                let failover = Duration::from_secs(slowness * QUICK_MS / 1000);
                all.patience = Some(Span(all.crashes().patience().max(failover * 2)));
            }
            // From ten minutes to two weeks.
            Effect::Clock(clock) if clock.stays && clock.by_ms == STEP_MS => {
                clock.by_ms = -600_000 << rng.random_range(0..12)
            }
            _ => {}
        }
    }
    if seen.no_failover_ms.is_some() {
        plan.do_without_failover();
    }
    plan
}

/// Whether another attempt may decide what this one did not.
pub(super) fn is_open(plan: &Scenario, verdict: &RunVerdict) -> bool {
    // The fault need not count for a second try to be worth it.
    let is_missed = verdict
        .outcome()
        .gap
        .is_some_and(|gap| gap.kind != GapKind::Inapplicable)
        && verdict.outcome().attempts.is_empty()
        && !verdict.has_symptoms();
    // A second failure of the harness is no chance, and more time does not help.
    let is_broken = verdict.word() == Word::NotValid && !verdict.outcome().attempts.is_empty();
    (verdict.has_only_gaps() || is_missed)
        && !is_broken
        && !verdict.cut_short
        && plan.policy().repeats
        && verdict.operations() > 0
}

/// The next attempt at a trial whose last one was `tried`. `seen` is from the other trials of its set.
pub(super) fn repeat(
    original: &Scenario,
    mut seen: Vec<Situations>,
    tried: &Scenario,
    verdict: &RunVerdict,
) -> Option<Scenario> {
    // A shorter fault would drop the claim, and pass.
    if verdict
        .claim(Claim::FAILS_OVER)
        .is_some_and(|claim| claim.verdict == Verdict::Undecided)
    {
        tracing::warn!("{} left fails-over undecided, and is repeated", tried.name);
        return Some(tried.clone());
    }
    // It may have begun before it was known that nothing fails over.
    seen.extend(verdict.situations());
    let adapted = adapted(original, &seen);
    if adapted.reach != tried.reach {
        return Some(adapted);
    }
    let (longer, wrong) = again(tried, verdict)?;
    tracing::warn!("{} {wrong}, and is repeated with more time", longer.name);
    Some(longer)
}

/// The trial with more time, and what went wrong, if time is what it lacked.
fn again(plan: &Scenario, verdict: &RunVerdict) -> Option<(Scenario, String)> {
    let mut plan = plan.clone();
    let wrong = if verdict.was_too_slow() {
        plan.load.rate = plan.load.rate.map(|rate| rate.div_ceil(2));
        // Clients that wait for each other never reach the rate.
        plan.load.clients = plan
            .load
            .clients
            .min((plan.load.clients / 2).max(FEWEST_CLIENTS + plan.load.clients_beside()));
        "aborted or timed out before any fault, gets half the load".to_owned()
    } else {
        let missed = verdict.situations()?.first_missed(&plan.reach)?.situation;
        format!("missed the situation {missed}")
    };
    stretch_fixed(&mut plan, 2);
    plan.load.timeout *= 2;
    if plan.faults.is_empty() {
        plan.load.time *= 2;
    }
    for reaction in plan.faults.iter_mut().map(|fault| &mut fault.reaction) {
        [&mut reaction.delay, &mut reaction.heal_delay]
            .into_iter()
            .flatten()
            .for_each(|time| *time *= 2);
    }
    plan.validate().is_ok().then_some((plan, wrong))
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
    use crate::report::verdict::Status;
    use crate::trial::catalog::built_in;
    use crate::trial::failover::WITHOUT_FAILOVER;
    use crate::trial::scenario::Purpose;

    #[test]
    fn an_allowed_anomaly_does_not_prevent_a_repeat() {
        let plan = Scenario {
            purpose: Purpose::Standard,
            ..built_in("standard/leader/").remove(0).plan
        };
        let is_repeated = |loss: &str| {
            let mut verdict = RunVerdict {
                status: Status::Violated,
                ..RunVerdict::default()
            };
            verdict.claims = serde_json::from_value(serde_json::json!([
                {"claim": "linearizable", "verdict": "violated"},
                {"claim": "no-lost-writes", "verdict": loss, "expected": "held"},
            ]))
            .unwrap();
            verdict.coverage.entry("read".into()).or_default().ok = 1;
            is_open(&plan, &verdict)
        };
        assert_eq!(
            ["held", "violated", "undecided"].map(is_repeated),
            [false, false, true]
        );
    }

    #[test]
    fn an_undecided_failover_is_repeated_in_full() {
        let plan = Scenario {
            purpose: Purpose::Standard,
            ..built_in("standard/leader/").remove(0).plan
        };
        let lasts = |claims| {
            let never = Situations {
                no_failover_ms: Some(42_000),
                ..Situations::default()
            };
            let verdict = RunVerdict {
                claims: serde_json::from_str(claims).unwrap(),
                ..RunVerdict::default()
            };
            repeat(&plan, vec![never], &plan, &verdict).unwrap().faults[0].lasts
        };
        assert_eq!(lasts("[]"), WITHOUT_FAILOVER);
        assert_eq!(
            lasts(r#"[{"claim": "fails-over", "verdict": "undecided"}]"#),
            plan.faults[0].lasts
        );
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
                    adapted(&plan, &seen) != plan
                })
            };
            assert_eq!(
                [Purpose::Trial, Purpose::Standard].map(adapts),
                [false, true]
            );
        }
    }
}
