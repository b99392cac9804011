//! Upgrades and rollbacks.

use super::Done;
use crate::hosts::procedures::Act;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::process::chosen;
use crate::nemesis::rounds::cluster::Cluster;
use crate::nemesis::rounds::{Condition, End, Fault, Load, Moment, NodeRole, Procedure, Round};
use crate::nemesis::scheduler::Life;
use crate::nemesis::servers::Servers;

impl<B: Backend> Cluster<'_, B> {
    /// Returns the members that run the old version while others run the new one.
    pub(crate) fn outdated(&self) -> Vec<usize> {
        let (upgraded, mut all) = (&self.procedures.borrow().upgraded, self.all_members());
        all.retain(|node| !upgraded.is_empty() && !upgraded.contains(node));
        all
    }

    /// Returns the member whose version this procedure changes next. The other shards follow the one that gets the faults.
    pub(crate) fn next_to_change(&self, procedure: &Procedure) -> Option<usize> {
        let is_rollback = *procedure == Procedure::Rollback;
        let leads = |node: usize| {
            let shard = self.directory.shards.of_node(node).unwrap_or_default();
            self.directory.reported_leader(shard) == Some(node)
        };
        let (upgraded, all) = (
            &self.procedures.borrow().upgraded,
            self.all_members().into_iter(),
        );
        let due = all
            .filter(|node| procedure.changes_version() && upgraded.contains(node) == is_rollback);
        // A replica must understand what its primary sends, so it is never the older one.
        due.min_by_key(|node| {
            (
                !self.is_member(*node),
                !(self.elects() && self.is_member(*node)) && leads(*node) != is_rollback,
            )
        })
    }

    pub(super) async fn change_version(&self, round: &Round) -> Result<Done, End> {
        if self.procedures.borrow().upgraded.is_empty() {
            ask_all(&self.all_members(), |node| self.hosts.note_build(*node)).await;
        }
        let Some(node) = self.next_to_change(&round.procedure) else {
            return self.finalize(round).await;
        };
        match round.procedure {
            Procedure::FullUpgrade => {
                // The old version gets enough writes for a snapshot.
                let burst = self.steering.request(Load::Burst);
                self.sleep(self.timeout() / 3).await?;
                drop(burst);
                self.switch(round, &self.all_members(), true).await?;
            }
            Procedure::PartialRollback => {
                self.switch(round, &[node], true).await?;
                if self.has_quorums() && self.settings.allows(Condition::Partition) {
                    self.read_through(node).await?;
                }
                self.switch(round, &[node], false).await?;
            }
            _ => {
                self.switch(round, &[node], round.procedure == Procedure::Upgrade)
                    .await?
            }
        }
        self.subject.set(node);
        self.procedures.borrow_mut().changed = Some(node).filter(|node| self.is_member(*node));
        Ok(Ok(()))
    }

    /// Runs the step `upgraded` once, unless a rollback is still to come.
    async fn finalize(&self, round: &Round) -> Result<Done, End> {
        let is_first = !std::mem::replace(&mut self.procedures.borrow_mut().is_finalized, true);
        if !is_first || !self.steps.has(&Act::Upgraded) || self.settings.has(&Procedure::Rollback) {
            return Ok(Err("no member is left to change".to_owned()));
        }
        let at_leader = Round {
            on: NodeRole::Leader,
            thrice: false,
            ..round.clone()
        };
        self.act(&at_leader, &Act::Upgraded)
            .await?
            .map(Ok)
            .map_err(|why| self.give_up(why))
    }

    /// Restarts these nodes on the new or the old version. A fault inside the procedure comes in the first one's start.
    async fn switch(&self, round: &Round, nodes: &[usize], is_new: bool) -> Result<(), End> {
        let has_fault = round.moment == Moment::InsideProcedure && round.victim != NodeRole::All;
        let round = &Round {
            fault: if has_fault { round.fault } else { Fault::None },
            ..round.clone()
        };
        // A tool that converts files may refuse or ruin those of a crash.
        let (converts, leader) = (self.steps.has(&Act::Upgrade), self.leader_or_any());
        let how = if round.fault.is_crash() && !converts {
            Fault::Kill
        } else {
            Fault::Stop
        };
        let down = self.take_down(how, nodes.to_vec()).await;
        if let Some(node) = self.hosts.take_forced_stops().first() {
            let name = self.name(*node);
            let why = format!(
                "{name} did not stop cleanly, and was killed; name the signal that stops it in process.stop-signal"
            );
            if converts {
                return Err(self.abandon(&down, nodes, why).await);
            }
            self.procedures
                .borrow_mut()
                .outcome
                .shortfall
                .get_or_insert(why);
        }
        let (options, word) = if is_new {
            (&self.settings.options, "new")
        } else {
            (&self.settings.old, "old")
        };
        nodes
            .iter()
            .for_each(|node| self.hosts.change_options(*node, &chosen(options)));
        if is_new
            && let Err(why) = on_all(nodes, |node| self.take(&Act::Upgrade, *node, leader)).await
        {
            return Err(self.abandon(&down, nodes, why).await);
        }
        self.procedures
            .borrow_mut()
            .upgraded
            .retain(|node| !nodes.contains(node));
        self.procedures
            .borrow_mut()
            .upgraded
            .extend(nodes.iter().filter(|_| is_new));
        self.tell(format!(
            "{} started on the {word} version",
            self.life.names(nodes).join(", ")
        ));
        Box::pin(self.strike_start(round, nodes[0], down)).await?;
        ask_all(nodes, |node| self.hosts.note_build(*node)).await;
        self.read_back().await
    }

    /// Gives up, and expects nothing more of the nodes that are down.
    async fn abandon(&self, down: &Life<'_, B>, nodes: &[usize], why: String) -> End {
        ask_all(nodes, |node| self.dismiss(*node)).await;
        down.end_part().await;
        self.give_up(why)
    }
}
