//! Checks the operations so far whenever a round ends, so that a violation belongs to that round.
//!
//! The result only ends the rounds. The verdict comes from the whole history, after the audit.

use std::time::Duration;

use checkers::calls::Calls;
use checkers::history::{History, Op};
use checkers::{Budget, Verdict};
use workloads::generator::{Context, Generator, Next};

use crate::systems::steering::RoundEnd;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};

/// The load waits during a check, so a search that takes longer is left to the end of the run.
const TIME: Duration = Duration::from_millis(300);
/// A longer history is checked only at the end of the run.
const MOST_EVENTS: usize = 100_000;

pub(super) struct RoundCheck<'a, G> {
    operations: G,
    plan: &'a Scenario,
    round_end: &'a RoundEnd,
    /// This is `None` if no round is checked.
    events: Option<Vec<Op>>,
}

impl<'a, G> RoundCheck<'a, G> {
    pub(super) fn new(plan: &'a Scenario, round_end: &'a RoundEnd, operations: G) -> Self {
        // A job that has not run yet would look lost.
        let checks = plan.random_rounds().is_some() && !plan.has_late_effects();
        round_end.is_checked.set(checks);
        Self {
            operations,
            plan,
            round_end,
            events: checks.then(Vec::new),
        }
    }
}

/// Whether these events violate a claim that the trial asks about.
fn violates(plan: &Scenario, events: &[Op]) -> bool {
    // A side workload has keys of its own. Drawn rounds go on after its violation, so that a common bug there hides no other.
    let repeats = plan.rounds().is_some_and(|all| all.repeat);
    let counts = |op: &&Op| repeats || plan.load.owner(op.f.as_str(), op.key.as_ref()) == 0;
    let Ok(history) = History::new(events.iter().filter(counts).cloned().collect()) else {
        return false;
    };
    let calls = Calls::of(&history);
    let reports = Budget::unlimited().run_for(TIME, |budget| plan.check(&calls, budget));
    let violated = reports
        .iter()
        .filter(|one| one.verdict == Verdict::Violated);
    let mut claims = violated.filter_map(|report| Claim::of_checker(&report.checker));
    claims.any(|claim| match plan.expected(claim) {
        Some(expected) => expected != Expected::Any,
        None => plan.expect.is_empty(),
    })
}

impl<G: Generator> Generator for RoundCheck<'_, G> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        self.operations.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.operations.update(ctx, op);
        let Some(events) = &mut self.events else {
            return;
        };
        events.push(op.clone());
        if self.round_end.is_due.is_on() {
            self.round_end
                .has_violation
                .set(violates(self.plan, events));
            self.round_end.is_due.set(false);
        }
        if events.len() > MOST_EVENTS {
            self.round_end.is_checked.set(false);
            self.events = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::ops;

    use super::*;

    #[test]
    fn only_a_violation_of_a_claim_that_the_trial_asks_about_ends_the_rounds() {
        const STALE: &str = "0:w1 0:ok 0:w2 0:ok 1:r 1:ok=1";
        for (expect, history, ends) in [
            ("linearizable = 'held'", STALE, true),
            ("linearizable = 'any'", STALE, false),
            ("no-lost-writes = 'held'", STALE, false),
            ("no-lost-writes = 'held'", "0:w1 0:ok 0:w2", false),
            ("linearizable = 'held'", "0:w1 0:ok 0:w2 1:r 1:ok=2", false),
        ] {
            let trial =
                format!("name = 't'\nsystem = 'etcd'\nload.workload = 'register'\nexpect.{expect}");
            let plan = Scenario::parse(&trial, "t".as_ref()).unwrap();
            assert_eq!(violates(&plan, &ops(history)), ends, "{expect}: {history}");
        }
    }
}
