//! Plays one round on a restored cluster, in which a follower becomes the leader and a peer then fails.
//!
//! A restore can leave a follower in a state that does no harm until it leads.

use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;
use workloads::generator::from_fn;

use super::probes::Probe;
use super::{Phases, RunError, Testbed};
use crate::nemesis::rounds::{Aftermath, Ingredient, Round, Rounds, Source};
use crate::nemesis::witness::Crash;
use crate::run::interpreter::Recorder;
use crate::run::phases::controller::Controller;
use crate::run::phases::steered::Steered;
use crate::trial::Scenario;

/// The number of writes a second during the round.
const RATE: u32 = 50;

/// What the round did.
pub(super) struct Handover {
    /// Whether the follower really became the leader.
    pub has_led: bool,
    pub crash: Option<Crash>,
}

/// Returns the trial with that round as its only fault.
fn with_only_handover(plan: &Scenario) -> Scenario {
    let mut plan = plan.clone();
    plan.faults.retain(|fault| fault.effect.rounds().is_some());
    plan.faults.truncate(1);
    plan.faults[0].at = Duration::ZERO;
    (plan.load.until_recovered, plan.load.rate) = (true, Some(RATE));
    if let Some(rounds) = plan.rounds_mut() {
        *rounds = Rounds {
            source: Source::Random,
            patience: rounds.patience,
            round: vec![Round::of([Ingredient::Aftermath(Aftermath::VictimLeads)])],
            ..Rounds::default()
        };
    }
    plan
}

impl<T: Testbed> Phases<'_, T> {
    /// The round stays out of the history, which is that of the cluster from which the backup came. Its writes have a key of their own.
    pub(super) async fn hand_over(&mut self, probe: &Probe) -> Result<Handover, RunError> {
        let (plan, origin) = (with_only_handover(self.plan), self.elapsed());
        self.testbed.watch_anew().await;
        let known_crashes = self.testbed.seen().await.crashes.len();
        let done_at = Arc::clone(&self.schedule(&plan, origin)?.done_at);
        let mut values = (1..).map(Value::Int);
        let writes = from_fn(|_| {
            let value = values.next().filter(|_| done_at.get().is_none())?;
            Some(probe.write(&Value::str("h0"), value))
        });
        // The round must be able to pause the writes, or it would never find the replicas equal.
        let directory = self.testbed.directory();
        let mut controller = Controller::new(&plan, Arc::default(), || 1.0);
        let mut writes = Steered::new(&plan, &directory, &mut controller, writes);
        let history = std::mem::replace(self.recorder, Recorder::new(None));
        let played = self.interpret(&mut writes, plan.load.timeout, None).await;
        let healed = self.heal().await;
        *self.recorder = history;
        played?;
        healed?;
        let seen = self.testbed.seen().await;
        let results = seen.at_points.and_then(|tally| tally.operations);
        let finished = results.iter().filter(|all| all.untested.is_none());
        let mut rounds = finished.flat_map(|all| &all.rounds);
        Ok(Handover {
            has_led: rounds.any(|round| round.aftermath == Aftermath::VictimLeads),
            crash: seen.crashes.into_iter().nth(known_crashes),
        })
    }
}
