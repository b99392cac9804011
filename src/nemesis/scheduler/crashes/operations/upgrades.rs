//! Upgrades and rollbacks.

use super::super::{End, Part};
use super::Operator;
use super::conditions::in_words;
use crate::hosts::procedures::Act;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::operations::{Condition, Procedure};
use crate::nemesis::effects::process::chosen;
use crate::nemesis::scheduler::life::Life;
use crate::nemesis::servers::Servers;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Old,
    New,
}

impl<B: Backend> Operator<'_, B> {
    /// Notes the present builds, and returns the order in which the members change.
    async fn begin_upgrade(&self, is_rollback: bool) -> Vec<usize> {
        let (scene, leader) = (self.scene(), self.director.leader);
        ask_all(&self.all_members(), |node| scene.hosts.note_build(*node)).await;
        let mut nodes = scene.others(&[]);
        // A replica must understand what its primary sends.
        nodes.sort_by_key(|node| !self.elects() && (Some(*node) == leader) != is_rollback);
        nodes
    }

    async fn finalize_upgrade(&mut self) -> Result<(), End> {
        if self.system.has(&Act::Upgraded) && !self.plan.has(Procedure::Rollback) {
            let under = self.deal(&Act::Upgraded);
            let tried = self.finish(&Act::Upgraded, self.leader(), under).await?;
            tried.result.map_err(|why| self.give_up(why))?;
        }
        Ok(())
    }

    /// Upgrades the first member, before the rounds.
    pub(super) async fn mix_versions(&mut self) -> Result<(), End> {
        let nodes = self.begin_upgrade(false).await;
        self.outdated = [&nodes, &self.all_members()[nodes.len()..]].concat();
        self.outdated.reverse();
        self.upgrade_next().await.map(drop)
    }

    /// Returns whether a member was left.
    pub(super) async fn upgrade_next(&mut self) -> Result<bool, End> {
        let Some(node) = self.outdated.pop() else {
            return Ok(false);
        };
        self.switch(Part::Stop, &[node], Version::New, false)
            .await?;
        if self.outdated.is_empty() {
            self.finalize_upgrade().await?;
        }
        Ok(true)
    }

    pub(super) async fn upgrade(&mut self, procedure: Procedure) -> Result<String, End> {
        let (scene, all) = (self.scene(), self.all_members());
        let nodes = self.begin_upgrade(procedure == Procedure::Rollback).await;
        let proved = match procedure {
            Procedure::PartialRollback => {
                for version in [Version::New, Version::Old] {
                    self.switch(Part::Stop, &nodes[..1], version, false).await?;
                    self.serve(nodes[0]).await?;
                }
                return Ok(format!("rolled {} back", self.name(nodes[0])));
            }
            Procedure::Rollback => {
                self.in_turn(&nodes, Version::Old).await?;
                return Ok("rolled each node back".to_owned());
            }
            Procedure::FullUpgrade => {
                // The old version gets enough writes for a snapshot.
                scene
                    .life
                    .shared
                    .directory
                    .steering
                    .surges
                    .during(self.sleep(self.patience() / 3))
                    .await?;
                // A tool that converts files may refuse those of a crash.
                let is_clean = !self.allows(Condition::Outage) || self.system.has(&Act::Upgrade);
                self.switch(
                    if is_clean { Part::Stop } else { Part::Kill },
                    &[&nodes, &all[nodes.len()..]].concat(),
                    Version::New,
                    true,
                )
                .await?;
                if is_clean {
                    "upgraded all nodes at once"
                } else {
                    "upgraded all nodes at once, after a kill"
                }
            }
            _ => {
                self.in_turn(&nodes, Version::New).await?;
                "upgraded each node in turn"
            }
        };
        self.finalize_upgrade().await?;
        if self.allows(Condition::Outage) {
            self.outage().await?;
        }
        Ok(proved.to_owned())
    }

    /// The first node stops cleanly. The second is killed, and the last has to catch up from the other version.
    async fn in_turn(&mut self, nodes: &[usize], version: Version) -> Result<(), End> {
        for (turn, node) in nodes.iter().copied().enumerate() {
            let is_last = turn + 1 == nodes.len();
            if is_last && self.elects() && self.allows(Condition::Partition) {
                self.partition(vec![node]).await?;
                self.director.audit().await?;
                self.note_met(Condition::Partition);
            }
            let is_killed = turn % 2 == 1
                && self.allows(Condition::CrashPoint)
                && !self.system.has(&Act::Upgrade);
            self.switch(
                if is_killed { Part::Kill } else { Part::Stop },
                &[node],
                version,
                turn == 1,
            )
            .await?;
            for (name, _) in self.system.actions().into_iter().filter(|_| !is_last) {
                // Each version must understand the other's maintenance. A server may also refuse that meanwhile.
                self.step(&Act::Action(name), self.leader(), Condition::Nothing)
                    .await?;
            }
            if !is_last && self.allows(Condition::Failover) {
                // A node of each version leads the mixed cluster.
                let (leader, next) = (
                    self.director.leader,
                    if turn == 0 { node } else { nodes[turn + 1] },
                );
                if leader == Some(next) {
                    self.partition(vec![next]).await?;
                    self.director.audit().await?;
                    self.recover().await?;
                } else {
                    self.serve(next).await?;
                }
                if self.director.leader != leader {
                    self.note_met(Condition::Failover);
                }
            }
            if turn == 0 && !is_last && self.allows(Condition::Outage) {
                self.outage().await?;
            }
        }
        // The other shards follow without faults.
        let (mut others, directory) = (
            self.all_members().split_off(nodes.len()),
            &self.scene().life.shared.directory,
        );
        let leads = |node: usize| {
            directory
                .shards
                .of_node(node)
                .and_then(|shard| directory.reported_leader(shard))
                == Some(node)
        };
        others.sort_by_key(|node| leads(*node) == (version == Version::New));
        for node in others {
            self.switch(Part::Stop, &[node], version, false).await?;
        }
        Ok(())
    }

    /// Nothing more is expected of the nodes that are down.
    async fn abandon(&mut self, down: &Life<'_, B>, why: String) -> End {
        let nodes = down.nodes.borrow().clone();
        for node in nodes {
            self.dismiss(node).await;
        }
        self.scene().end(down).await;
        self.give_up(why)
    }

    async fn switch(
        &mut self,
        part: Part,
        nodes: &[usize],
        version: Version,
        crashes: bool,
    ) -> Result<(), End> {
        let (scene, leader) = (self.scene(), self.leader());
        let down = self.down(part, nodes.to_vec()).await;
        let healed = self.director.cut(Vec::new()).await;
        if let Some(node) = scene.hosts.take_forced_stops().first() {
            let why = format!(
                "{} did not stop cleanly, and was killed; name the signal that stops it in process.stop-signal",
                self.name(*node)
            );
            // A tool that converts files may ruin those of a crash.
            if self.system.has(&Act::Upgrade) {
                return Err(self.abandon(&down, why).await);
            }
            self.round.shortfall.get_or_insert(why);
        }
        let (options, word) = match version {
            Version::Old => (&self.plan.old, "old"),
            Version::New => (&self.plan.options, "new"),
        };
        let converted = on_all(nodes, async |node| {
            scene.hosts.change_options(*node, &chosen(options));
            match version {
                Version::New => {
                    self.system
                        .take(&Act::Upgrade, &self.nodes[*node], leader)
                        .await
                }
                Version::Old => Ok(()),
            }
        })
        .await;
        if let Err(error) = converted {
            return Err(self.abandon(&down, in_words(error)).await);
        }
        self.director.tell(format!(
            "{} started on the {word} version",
            scene.life.names(nodes).join(", ")
        ));
        let victim = (crashes && self.allows(Condition::CrashPoint)).then_some(nodes[0]);
        Box::pin(self.up(down, victim)).await.and(healed)?;
        ask_all(nodes, |node| scene.hosts.note_build(*node)).await;
        self.director.audit().await
    }
}
