//! Inspects the members after a round.
//!
//! The inspection gives no verdict, except for two replicas that differ at one log position. If a member is not well, the rounds
//! end before a later one can repair it, and the audit judges the cluster.

use std::time::Duration;

use super::Cluster;
use crate::hosts::health::Member;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::rounds::{End, Load, POLL};
use crate::nemesis::servers::Servers;

/// The number of keys that each member is asked for after a round.
const NEWEST: usize = 24;

impl<B: Backend> Cluster<'_, B> {
    /// Finds out, once, whether the replicas of the healthy cluster are equal. Two versions may print their states differently.
    pub(crate) async fn learn_health(&self) -> Result<(), End> {
        if self.compares.get().is_none() {
            let may_agree =
                self.shared.replicas_agree && !self.settings.upgrades() && self.size() > 1;
            let compares = may_agree && self.is_well(true, self.timeout() / 4).await?;
            self.compares.get_or_init(|| compares);
        }
        Ok(())
    }

    /// Heals the partition, and ends the rounds unless every member is well.
    pub(crate) async fn inspect(&self) -> Result<(), End> {
        self.heal().await?;
        let is_well = self
            .is_well(self.compares.get() == Some(&true), self.timeout() * 3)
            .await?;
        is_well.then_some(()).ok_or(End::Over)
    }

    /// Whether a server has crashed by itself. That is the finding, so nothing waits for the cluster afterwards.
    pub(super) async fn notices_crash(&self) -> bool {
        let members = self.all_members();
        let crashed = ask_all(&members, |node| self.hosts.has_crashed(*node)).await;
        let has_crashed = crashed.contains(&true);
        (self.shared.has_lost_node).update(|has_lost| has_lost || has_crashed);
        has_crashed
    }

    /// Whether the operations so far violate a claim.
    pub(crate) async fn shows_violation(&self) -> bool {
        let (end, _awaited) = (
            &self.steering.round_end,
            self.steering.request(Load::Awaited),
        );
        end.is_due.set(end.is_checked.is_on());
        self.within(self.timeout() / 12, |_| !end.is_due.is_on())
            .await;
        end.has_violation.is_on()
    }

    /// Whether the members return the same for the newest keys. It stands in for the step `state`.
    async fn reads_agree(&self) -> bool {
        let (nodes, members) = (self.hosts.nodes(), self.members.borrow().clone());
        // The shards have different keys.
        if self.shared.layout.groups().len() > 1 {
            return true;
        }
        let read = on_all(&members, |node| {
            self.steps.local_reads(&nodes[*node], NEWEST)
        })
        .await;
        read.is_ok_and(|all| all.iter().all(|one| *one == all[0]))
    }

    /// Whether all members get ready in time, and with `compares` whether their states become equal.
    async fn is_well(&self, compares: bool, timeout: Duration) -> Result<bool, End> {
        let (nodes, mut wait) = (self.hosts.nodes(), self.wait(timeout));
        // Members that are ready and stay different get less time, since the audit waits for them again.
        let mut lag = self.wait(self.timeout());
        loop {
            if self.notices_crash().await {
                return Err(End::Over);
            }
            let rest = self.steering.request(Load::Rest);
            self.sleep(POLL / 4 + wait.quiet() / 3).await?;
            let health = self.steps.health(nodes, "end").await?;
            if compares && let Some(pair) = health.proven_conflict(self.steps, nodes).await? {
                self.results.borrow_mut().conflict = Some(pair.each_ref().map(Member::excerpt));
                return Err(End::Over);
            }
            let has_states = health.0.iter().any(|one| one.state.is_some());
            let is_well = health.unready().is_empty()
                && (!compares
                    || health.has_equal_states() && (has_states || self.reads_agree().await));
            drop(rest);
            if !health.unready().is_empty() {
                lag.renew();
            }
            if is_well || wait.expiry(self.now()).or(lag.expiry(self.now())).is_some() {
                return Ok(is_well);
            }
            // A replica may need a write to notice that it lags.
            let _awaited =
                (wait.quiet() > self.timeout() / 4).then(|| self.steering.request(Load::Awaited));
            self.sleep(POLL).await?;
        }
    }
}
