//! The file's actions on a healed cluster. A crash can leave a lock behind, so that no compaction ever succeeds again.

use std::time::Duration;

use super::rest::PAUSE;
use super::{Audit, Phases, RunError, Testbed};
use crate::hosts::procedures::Act;
use crate::nemesis::effects::Outage;
use crate::nemesis::fault::Fault;
use crate::trial::evidence::{FailingAction, Settling};

impl<T: Testbed> Phases<'_, T> {
    /// The first action that keeps failing. Actions can be slow, so they run only after restarts and procedures.
    pub(super) async fn failing_action(
        &mut self,
        audit: &mut Audit<'_>,
        roles: &Settling,
    ) -> Result<Option<FailingAction>, RunError> {
        let restarts = |fault: &Fault| {
            fault.effect.rounds().is_some() || fault.effect.nature().outage == Outage::Down
        };
        let is_due = self.plan.faults.iter().any(restarts);
        let all = (self.testbed.steps())
            .filter(|_| is_due)
            .map(|(steps, _)| steps.actions());
        for (name, _) in all.unwrap_or_default() {
            let (act, mut wait) = (Act::Action(name.clone()), self.wait(self.timeout(audit)));
            let (directory, layout) = (self.testbed.directory(), self.layout());
            let group = layout.groups().swap_remove(layout.focus);
            let member = group.into_iter().find(|node| directory.roster.has(*node));
            while let Some((steps, nodes)) = self.testbed.steps() {
                let leader = directory
                    .reported_leader(layout.focus)
                    .or(member)
                    .unwrap_or(0);
                let Err(error) = steps.take(&act, &nodes[leader], leader).await else {
                    break;
                };
                let successes = steps.successes(&act);
                // The timeout counts from the first failure.
                wait.see(());
                if self.is_over(&mut wait) {
                    let error = format!("failed to {error}");
                    return Ok((!self.is_stopped()).then_some(FailingAction {
                        name,
                        error,
                        successes,
                    }));
                }
                self.pause(PAUSE).await;
                // A compaction may refuse if nothing has changed.
                let now = self.now();
                self.try_writes(audit.workload, (now, Duration::ZERO), roles)
                    .await?;
            }
        }
        Ok(None)
    }
}
