//! The faults of a trial, and whether its system and its hosts can have them.

use std::time::Duration;

use super::{Plan, SystemName};
use crate::nemesis::effects::Effect;
use crate::nemesis::fault::{Fault, Trigger, validate_triggers};
use crate::nemesis::schedule::FaultPlan;
use crate::nemesis::target::Target;
use crate::nemesis::timetable::{self, Occurrence, Step};

/// A fault comes at most so often.
const MOST_TIMES: u128 = 10_000;

impl Plan {
    /// # Panics
    ///
    /// If the plan was not validated.
    pub(crate) fn typed_faults(&self) -> Vec<Fault> {
        self.faults
            .iter()
            .map(|fault| fault.typed().expect("it was validated"))
            .collect()
    }

    /// What the faults without a trigger do, and when.
    pub(crate) fn steps(&self) -> Vec<(Duration, Step, Occurrence)> {
        timetable::steps(&self.typed_faults(), self.load.time, self.seed)
    }

    pub(crate) fn has_concurrent_faults(&self) -> bool {
        let faults = self.typed_faults();
        let occurrences = timetable::occurrences(&faults, self.load.time, self.seed);
        !timetable::is_sequential(&faults, &occurrences)
            || faults.iter().any(|fault| fault.trigger().is_some())
    }

    pub(crate) fn has_failover(&self) -> bool {
        self.is_attached()
            && self
                .typed_faults()
                .iter()
                .any(|fault| matches!(fault.effect, Effect::Failover(_)))
    }

    /// Whether it asks what a fault costs a cluster that was named by URL.
    pub(crate) fn is_drill(&self) -> bool {
        self.own.is_by_url() && !self.faults.is_empty() && self.load.workload == "set"
    }

    pub(crate) fn needs_agent(&self) -> bool {
        let needs = |fault: &Fault| fault.effect.nature().needs_agent || fault.watches_logs();
        self.own.moves_clocks || self.typed_faults().iter().any(needs)
    }

    pub(super) fn validate_faults(&self) -> Result<(), String> {
        for (number, fault) in (1..).zip(&self.faults) {
            let valid = self
                .validate_fault(fault)
                .and_then(|()| self.validate_needs(&fault.typed()?));
            valid.map_err(|why| format!("fault {number}: {why}"))?;
        }
        validate_triggers(&self.typed_faults())
    }

    fn validate_fault(&self, fault: &FaultPlan) -> Result<(), String> {
        fault.validate(self.load.time)?;
        let nodes = self.node_names();
        fault.target.is_in(&nodes)?;
        if !fault.from.is_empty() {
            Target::Nodes(fault.from.clone()).is_in(&nodes)?;
        }
        let every = fault.every.unwrap_or(Duration::MAX);
        let times = self.load.time.as_nanos() / every.as_nanos().max(1);
        if times > MOST_TIMES {
            let f = fault.typed()?.kind();
            return Err(format!(
                "the {f} comes every {every:?}, {times} times in the load; at most {MOST_TIMES} \
                     times are possible"
            ));
        }
        if let Some(step) = &fault.step {
            self.validate_step(step)?;
        }
        if fault.promote_after.is_some() && !self.system.is_promoted_by_operator() {
            return Err(format!(
                "promote-after is for systems whose leader an operator chooses; the nodes of {} \
                     choose it themselves",
                self.system.as_str()
            ));
        }
        Ok(())
    }

    fn validate_needs(&self, fault: &Fault) -> Result<(), String> {
        let (system, is_own) = (self.system_name(), self.system == SystemName::Own);
        let needs_peers = fault.effect.nature().needs_peers
            || fault.promote_after.is_some()
            || matches!(
                fault.target,
                Some(Target::Follower | Target::Followers | Target::Ahead)
            );
        // Behind the address of an attached system can be any number of nodes.
        if needs_peers && self.node_count() < 2 && !self.is_attached() {
            return Err(format!(
                "this {} needs at least two nodes; give more under [lab]",
                fault.kind()
            ));
        }
        if matches!(fault.effect, Effect::Failover(_)) && !self.is_attached() {
            return Err(
                "a failover is for attached clusters; use kill, partition or action".into(),
            );
        }
        let has_leader = match self.system {
            SystemName::Own => self.own.steps.leads.is_some(),
            system => matches!(system, SystemName::LeaderFollower | SystemName::Raft),
        };
        match fault.trigger() {
            Some(Trigger::Log(_)) if is_own && self.own.logs.is_empty() => Err(format!(
                "a log trigger needs logs, and {system} has none; write logs = [\"FILE\"] in its file"
            )),
            Some(Trigger::Log(_)) if self.is_attached() => Err(format!(
                "a log trigger needs the agent, and nothing is uploaded to {system}, which is attached; \
                 choose another trigger"
            )),
            Some(Trigger::NewLeader) if !has_leader => Err(format!(
                "{system} has no leader, or no step leads that finds it; choose another trigger"
            )),
            _ => Ok(()),
        }
    }
}
