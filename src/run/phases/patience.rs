//! How long a cluster gets to recover. If a slow machine may be the cause, the same cluster gets longer: a slow node then
//! recovers, and a stuck one does not.

use std::time::Duration;

use crate::run::runner::has_own_hosts;
use crate::run::runner::machine::Machine;
use crate::trial::Scenario;

/// The factor for an overloaded machine.
const LONGER: u32 = 2;

#[derive(Default)]
pub(super) struct Patience {
    limit: Duration,
    /// None if the nodes run elsewhere, or once it was overloaded.
    machine: Option<Machine>,
}

impl Patience {
    pub(super) fn new(plan: &Scenario, is_real_time: bool) -> Self {
        Self {
            limit: plan.load.recovery(),
            machine: (is_real_time && has_own_hosts(plan)).then(Machine::new),
        }
    }

    /// It never shrinks.
    pub(super) fn limit(&mut self) -> Duration {
        if self.machine.take_if(Machine::was_overloaded).is_some() {
            self.limit = self.limit.saturating_mul(LONGER);
        }
        self.limit
    }
}
