//! Inspects the members after a round.
//!
//! The inspection gives no verdict, except for two replicas that differ at one log position. If a member is not well, the rounds
//! end before a later one can repair it, and the audit judges the cluster.

use std::time::Duration;

use super::Cluster;
use crate::hosts::health::Member;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::rounds::{End, Load, POLL};
use crate::nemesis::servers::Servers;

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

    /// Whether all members get ready in time, and with `compares` whether their states become equal.
    async fn is_well(&self, compares: bool, timeout: Duration) -> Result<bool, End> {
        let (nodes, mut wait) = (self.hosts.nodes(), self.wait(timeout));
        loop {
            if ask_all(&self.all_members(), |node| self.hosts.has_crashed(*node))
                .await
                .contains(&true)
            {
                self.shared.has_lost_node.set(true);
                return Err(End::Over);
            }
            let rest = self.steering.request(Load::Rest);
            self.sleep(POLL / 4 + wait.quiet() / 3).await?;
            let health = self.steps.health(nodes, "end").await?;
            if compares && let Some(pair) = health.proven_conflict(self.steps, nodes).await? {
                self.results.borrow_mut().conflict = Some(pair.each_ref().map(Member::excerpt));
                return Err(End::Over);
            }
            drop(rest);
            let is_well = health.unready().is_empty() && (!compares || health.has_equal_states());
            if is_well || wait.expiry(self.now()).is_some() {
                return Ok(is_well);
            }
            // A replica may need a write to notice that it lags.
            let _awaited =
                (wait.quiet() > self.timeout() / 4).then(|| self.steering.request(Load::Awaited));
            self.sleep(POLL).await?;
        }
    }
}
