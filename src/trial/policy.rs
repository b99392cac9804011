//! What follows from the purpose of a run.

use std::time::Duration;

use super::Scenario;
use super::claim::{Claim, Expected};
use super::scenario::Purpose;

/// How a scenario is run and judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    /// It is one of a set that tests a system. Its times adapt to what the others saw, and if the system does not start, the
    /// rest of the set is not run.
    pub is_of_set: bool,
    /// It is repeated with more time or less load while it misses a fault or a situation, or overloads its system.
    pub repeats: bool,
    /// It measures a failover: it asks about loss alone, its clients follow the primary, and data that it could not read stays.
    pub measures_failover: bool,
    /// Its faults were drawn, so one that hits is enough. Only stored searches have such trials.
    pub is_drawn: bool,
}

impl Policy {
    /// Whether schism chose the faults and limits, and not the user.
    pub(crate) fn is_chosen(self) -> bool {
        self.is_of_set || self.is_drawn
    }
}

impl Scenario {
    /// How long after the last fault most operations may still fail. None if a node rejoins only after the load.
    pub(crate) fn time_to_resume(&self) -> Option<Duration> {
        (self.system.described().is_some() && !self.system.is_promoted() && !self.has_failover())
            .then(|| self.load.recovery())
    }

    /// Whether its first fault waits until the load works. The owner of an attached system has agreed to the times.
    pub(crate) fn warms_up(&self) -> bool {
        self.policy().is_of_set && self.system.described().is_some() && !self.is_attached()
    }

    /// Whether a contradiction among its registers certainly fails a standard trial.
    pub(crate) fn promises_linearizability(&self) -> bool {
        self.policy().is_of_set
            && self.load.has_registers()
            && self.expect.get(&Claim::LINEARIZABLE) == Some(&Expected::Held)
    }

    /// A standard trial goes without the name of its system.
    pub(crate) fn short_name(&self) -> &str {
        let label = self.label.as_ref().filter(|_| self.policy().is_of_set);
        label.map_or(&self.name, |label| &label.fault)
    }

    /// Whether it is the standard trial of a real server's isolation. Its seed decides the number of keys.
    pub(crate) fn races_transactions(&self) -> bool {
        self.policy().is_of_set
            && self.faults.is_empty()
            && self.system.is(|system| system.deploy)
            && crate::systems::workload::Properties::of(&self.load.workload).has_transactions()
    }

    pub(crate) fn policy(&self) -> Policy {
        let is_of_set = self.purpose == Purpose::Standard;
        Policy {
            is_of_set,
            // The owner of an attached system has agreed to one run.
            repeats: (is_of_set || !self.reach.is_empty()) && !self.is_attached(),
            measures_failover: self.purpose == Purpose::Drill,
            is_drawn: self.purpose == Purpose::Episode,
        }
    }
}
