//! What a system's own load generator and invariants mean for a trial.

use super::Scenario;
use super::claim::{Claim, Expected};
use crate::systems::description::own::{COMMAND, Generator};

/// Enough for some to stay with a deposed leader.
const COPIES: u32 = 6;

impl Scenario {
    /// The generator, if its batches are the operations of the load.
    pub(super) fn batches(&self) -> Option<&Generator> {
        self.system
            .described()?
            .load
            .as_ref()
            .filter(|_| self.load.workload == COMMAND)
    }

    pub(crate) fn has_late_effects(&self) -> bool {
        self.system.is(|system| system.has_late_effects())
    }

    pub(crate) fn hits_only_workers(&self) -> bool {
        let is_worker = |name: &String| {
            self.system
                .is(|system| system.workers().any(|role| role.name == *name))
        };
        self.has_late_effects()
            && !self.faults.is_empty()
            && self
                .faults
                .iter()
                .all(|fault| fault.role.as_ref().is_some_and(is_worker))
    }

    /// What judges such a load.
    pub(super) fn claim_of_batches(&self) -> Option<Claim> {
        self.batches()?;
        self.system
            .is(|system| !system.invariants.is_empty())
            .then_some(Claim::INVARIANTS)
    }

    /// A batch is a process that sends many requests, so there are fewer at once, and each has more time.
    pub(crate) fn fitted_to_batches(&self) -> Self {
        let mut plan = self.clone();
        if let Some(load) = self.batches() {
            plan.load.clients = plan.load.clients.min(load.copies.unwrap_or(COPIES));
            plan.load.timeout = plan.load.timeout.max(load.limit());
        }
        plan
    }

    /// What must come out of a claim. Expecting other claims does not waive the system's own.
    pub(crate) fn expected(&self, claim: Claim) -> Option<Expected> {
        let mut others = self.expect.iter();
        let has_others = others.any(|(other, expected)| {
            *expected != Expected::Any || !Claim::is_of_every_run(other.checker())
        });
        let own = (has_others && Claim::is_own(claim.checker())).then_some(Expected::Held);
        self.expect.get(&claim).copied().or(own)
    }
}
