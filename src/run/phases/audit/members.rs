//! Waits until each member is ready and has settled, and the step `state` agrees.

use std::time::Duration;

use super::rest::Goal;
use super::{Aftermath, Audit, Phases, RunError, Testbed};
use crate::hosts::Equal;
use crate::hosts::health::{Condition, Health, Member};
use crate::wait::{Wait, nanos};

/// The shortest and the longest time between two looks at a cluster that makes progress.
const POLL: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));

/// What the members said last.
pub(super) struct Members {
    /// The final reads go on with it.
    pub wait: Wait,
    pub equal: Equal,
    pub health: Health,
    /// The first two replicas that differed at one log position.
    pub conflict: Option<[Member; 2]>,
}

impl Members {
    pub(super) fn awaited(&self) -> String {
        match (self.health.unready().pop_first(), self.health.unsettled()) {
            (Some((node, why)), _) => format!("{node} to be ready ({why})"),
            (None, Some(why)) => format!("the cluster to settle ({why})"),
            (None, None) => "the replicas to become equal".to_owned(),
        }
    }
}

impl<T: Testbed> Phases<'_, T> {
    /// Before the load.
    pub(super) async fn has_equal_states(&mut self) -> bool {
        if self.plan.may_differ()
            || self.plan.data_count() < 2
            || self.plan.system.is(|system| system.steps.state.is_none())
        {
            return false;
        }
        let mut wait = self.wait(self.plan.load.timeout * 3);
        while let Some((steps, nodes)) = self.testbed.steps() {
            if steps
                .health(nodes, "start")
                .await
                .is_ok_and(|health| health.has_equal_states())
            {
                return true;
            }
            if self.is_over(&mut wait) {
                break;
            }
            self.pause(nanos(POLL.0 + wait.pause())).await;
        }
        false
    }

    pub(super) async fn await_members(
        &mut self,
        audit: &Audit<'_>,
        goal: &Goal<'_>,
    ) -> Result<Members, RunError> {
        let (timeout, health) = (self.timeout(audit), Health::default());
        let mut members = Members {
            wait: self.wait(timeout),
            equal: Equal::from(&health),
            health,
            conflict: None,
        };
        // After a failover the old primary may stay down.
        if self.plan.has_failover() {
            return Ok(members);
        }
        if self.testbed.steps().is_none() {
            // The reference nodes compare their own logs.
            members.equal = self.testbed.await_equal(timeout).await?;
        } else {
            self.testbed.rejoin().await?;
            members.wait = self.wait(timeout);
            self.await_health(audit, goal, &mut members, Health::is_well)
                .await?;
            if let Some((steps, nodes)) = self.testbed.steps() {
                let done = steps.prepare_final_reads(nodes).await;
                // A node that is down is the finding, and may be why the step failed.
                if members.health.unready().is_empty() {
                    done?;
                }
            }
            if members.health.is_well() && !members.equal.reached {
                members.wait.renew();
                let is_equal = |health: &Health| Equal::from(health).reached;
                self.await_health(audit, goal, &mut members, is_equal)
                    .await?;
            }
        }
        if members.equal.reached {
            members.wait = self.wait(timeout);
        }
        Ok(members)
    }

    async fn await_health(
        &mut self,
        audit: &Audit<'_>,
        goal: &Goal<'_>,
        members: &mut Members,
        is_reached: fn(&Health) -> bool,
    ) -> Result<(), RunError> {
        let begun = self.elapsed();
        loop {
            let asked = self.elapsed();
            self.look(members).await?;
            if is_reached(&members.health)
                || audit.aftermath == Aftermath::LostNode
                || self.is_stopped()
            {
                return Ok(());
            }
            // The steps cannot tell a backlog that drains from one that is stuck, but reads can. They begin early, since each
            // answer of a replica renews the wait when it is first seen.
            if self.is_over(&mut members.wait) || members.wait.quiet() >= self.timeout(audit) / 20 {
                self.read_round(goal.reads.clone(), &mut members.wait)
                    .await?;
            }
            if self.is_over(&mut members.wait) {
                return Ok(());
            }
            // An expensive step must leave the processor to the system under test.
            let pause = (self.elapsed() - asked).max((asked - begun) / 10);
            self.pause(nanos(pause.clamp(POLL.0, POLL.1).max(members.wait.pause())))
                .await;
        }
    }

    /// Asks the steps once.
    pub(super) async fn look(&mut self, members: &mut Members) -> Result<(), RunError> {
        let Some((steps, nodes)) = self.testbed.steps() else {
            return Ok(());
        };
        let health = steps.health(nodes, "end").await?;
        if members.conflict.is_none() {
            members.conflict = health.proven_conflict(steps, nodes).await?;
            if members.conflict.is_some() && !self.plan.may_differ() {
                members.wait = self.wait(members.wait.left().min(super::AFTER_VIOLATION));
            }
        }
        for one in health
            .0
            .iter()
            .filter(|one| !matches!(one.condition, Condition::NotReady(_)))
        {
            members
                .wait
                .see((&one.name, one.condition == Condition::Well));
        }
        for one in health.lagging() {
            members.wait.see((&one.name, one.printed()));
        }
        (members.equal, members.health) = (Equal::from(&health), health);
        Ok(())
    }
}
