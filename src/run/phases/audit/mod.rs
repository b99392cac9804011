//! The audit of a healed cluster. It is the same after faults, procedures and restores, and for every workload.
//!
//! 1. [`members`]: each member is ready and has settled, and the step `state` agrees.
//! 2. [`rest`]: all keys are [read](reads) until the replicas agree and stop changing.
//! 3. [`writes`], [`service`]: the cluster takes writes, and each member serves what it served before the faults.
//! 4. [`actions`]: the file's actions work.
//!
//! Reads come before writes, since a write can repair what a read would have shown.

mod actions;
mod bulk;
mod handover;
mod members;
mod probes;
mod reads;
mod rest;
mod restores;
mod roles;
mod service;
mod silence;
mod writes;

use std::time::Duration;

use checkers::history::Nanos;
use workloads::generator::Generator;

use self::rest::{Goal, Rest};
use self::service::Service;
use super::{Phases, RunError, Testbed};
use crate::hosts::Equal;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::{Observed, Settling, Writes, snapshots};
use crate::wait::Expiry;

/// The timeout in a run that has failed already.
const AFTER_VIOLATION: Duration = Duration::from_secs(15);
/// The least timeout for what a cluster gets to do after it has stalled once.
const AFTER_STALL: Duration = Duration::from_secs(10);

/// What the cluster did before any fault. Nothing else is demanded of it afterwards.
#[derive(Default)]
pub(super) struct Baseline {
    roles: Settling,
    services: Vec<Service>,
    /// It shows that the step `state` is fit to compare replicas.
    had_equal_states: bool,
}

/// How the load ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Aftermath {
    Open,
    /// No operation succeeded, so there is nothing to wait for.
    Unreached,
    Violated,
    /// A node does not start.
    LostNode,
}

pub(super) struct Audit<'a> {
    pub baseline: &'a Baseline,
    /// The writes of the load.
    pub ledger: &'a snapshots::Writes,
    pub workload: &'a mut dyn Generator,
    pub aftermath: Aftermath,
}

impl Scenario {
    /// Whether each member must recover, and not only the cluster. After a promotion, only the step `rejoin` brings the old leader back.
    fn audits_members(&self) -> bool {
        let is_asked = self.expect.get(&Claim::RECOVERS) == Some(&Expected::Held);
        (self.policy().is_chosen() || is_asked || self.runs_procedures())
            && self.system.described().is_some()
            && !self.is_attached()
            && !self.faults.is_empty()
            && (self.system.is(|system| system.steps.rejoin.is_some())
                || self
                    .faults
                    .iter()
                    .all(|fault| fault.promote_after.is_none()))
    }

    /// What the nodes are asked for in the end because a claim needs it.
    fn wanted_node_states(&self) -> Vec<&'static str> {
        let mut claims = self.claims();
        claims.extend(self.expect.keys());
        let needs = [
            ("prefix", "node-log"),
            ("resolver", "resolve"),
            ("convergence", "final-read"),
        ];
        let needed =
            |(checker, _): &(&str, _)| claims.iter().any(|claim| claim.checker() == *checker);
        needs.into_iter().filter(needed).map(|(_, f)| f).collect()
    }
}

impl<T: Testbed> Phases<'_, T> {
    pub(super) async fn baseline(&mut self) -> Result<Baseline, RunError> {
        let mut baseline = Baseline {
            roles: self.first_roles().await,
            ..Baseline::default()
        };
        self.await_first_write(&baseline.roles).await?;
        if self.plan.audits_members() {
            baseline.services = self.first_services().await?;
            baseline.had_equal_states = self.has_equal_states().await;
        }
        Ok(baseline)
    }

    /// Audits the cluster of the load, and then one for each of its backups.
    pub(super) async fn audit(
        &mut self,
        mut audit: Audit<'_>,
    ) -> Result<(Observed, Equal), RunError> {
        self.begin("recover");
        let (healed_at, plan, ledger) = (self.now(), self.plan, audit.ledger);
        let mut goal = Goal {
            reads: self.final_reads(ledger),
            // A job may run late even if none did during the load, and run again if a failover has undone it.
            is_complete: &|events| match plan.has_late_effects() {
                true => !ledger.lacks_some(events),
                false => !ledger.awaits_effects(events, plan.reads_at_leader()),
            },
            may_recover: self.was_down && plan.system.described().is_some(),
            // Equal states after faults that ended on writes leave no deposed leader to wait for.
            is_hurried: plan.policy().is_of_set
                && audit.baseline.had_equal_states
                && !self.was_down,
        };
        let members = self.await_members(&audit, &goal).await?;
        self.note_awaited(|| members.awaited());
        self.begin("final");
        // All keys have their shards by now.
        goal.reads = self.final_reads(ledger);
        let mut rest = self.await_rest(&audit, &goal, members).await?;
        self.note_awaited(|| rest.awaited());
        self.record_final_reads(rest.events.clone());
        let is_drained = self.drain(self.next_timeout(&audit, &rest)).await?;
        self.note_awaited(|| "the queues to be emptied".to_owned());
        self.record_node_states().await?;
        let writes = self
            .await_service(&mut audit, &rest, (healed_at, is_drained))
            .await?;
        self.note_awaited(|| "each node to serve new writes".to_owned());
        if let Some(inspector) = self.testbed.directory().notebook.inspector() {
            let may_wait = writes.succeeded && audit.aftermath != Aftermath::LostNode;
            let limit =
                self.clock().stretch(self.next_timeout(&audit, &rest)) * u32::from(may_wait);
            let mut wait = self.wait(limit);
            inspector.conclude(limit, self.stop).await;
            // The invariants report no progress, so the whole wait for them counts as a stall.
            self.expiry(&mut wait);
            self.note_awaited(|| "the invariants to hold".to_owned());
        }
        if !(self.is_stopped()
            || rest.equal.reached
                && writes.succeeded
                && writes.lapses.is_empty()
                && rest.settling.leadership().is_ok())
        {
            self.testbed.diagnose().await;
        }
        self.observed.settling = Some(std::mem::take(&mut rest.settling));
        self.observed.writes = Some(writes);
        let mut observed = self.observe().await;
        let results = (observed.seen.at_points.as_mut()).and_then(|all| all.operations.as_mut());
        if let Some(results) = results.filter(|all| !all.backups.is_empty()) {
            Box::pin(self.restore_all(&mut audit, &rest, results)).await?;
        }
        Ok((observed, rest.equal))
    }

    /// Steps 3 and 4.
    async fn await_service(
        &mut self,
        audit: &mut Audit<'_>,
        rest: &Rest,
        (healed_at, is_drained): (Nanos, bool),
    ) -> Result<Writes, RunError> {
        let timeout = self.next_timeout(audit, rest);
        // The drains have waited for the cluster to take a request.
        let for_writes = timeout * u32::from(is_drained);
        let mut writes = self
            .try_writes(audit.workload, (healed_at, for_writes), &rest.settling)
            .await?;
        if rest.expiry == Some(Expiry::OutOfTime) {
            writes.misdirected.clone_from(&rest.settling.awaited);
        } else if writes.succeeded
            && audit.aftermath == Aftermath::Open
            && self.plan.audits_members()
        {
            writes.lapses = self.lapses(&audit.baseline.services, rest, timeout).await?;
            if !writes.lapses.is_empty() {
                writes.after_ms = (self.now() - healed_at) / 1_000_000;
            } else if rest.expiry.is_none() {
                writes.action = self.failing_action(audit, &rest.settling).await?;
            }
        }
        Ok(writes)
    }

    fn timeout(&self, audit: &Audit<'_>) -> Duration {
        match audit.aftermath {
            Aftermath::Open => self.plan.load.recovery(),
            Aftermath::Unreached => Duration::ZERO,
            Aftermath::Violated | Aftermath::LostNode => {
                self.plan.load.recovery().min(AFTER_VIOLATION)
            }
        }
    }

    /// A cluster that has stalled has had its time, but the reads may have left a real server overloaded.
    fn next_timeout(&self, audit: &Audit<'_>, rest: &Rest) -> Duration {
        let timeout = self.timeout(audit);
        match rest.expiry {
            None => timeout,
            Some(_) if self.plan.system.described().is_none() => Duration::ZERO,
            Some(_) => (timeout / 4).max(timeout.min(AFTER_STALL)),
        }
    }

    async fn record_node_states(&mut self) -> Result<(), RunError> {
        let wanted = self.plan.wanted_node_states();
        if !wanted.is_empty() {
            let process = self.interpreter.reserve_process();
            for state in self.testbed.node_states().await? {
                if wanted.contains(&state.f) {
                    let now = self.now();
                    self.recorder.record_node_state(now, process, state);
                }
            }
        }
        Ok(())
    }
}
