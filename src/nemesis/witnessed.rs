//! Injects faults on hosts, and has a [`Witness`] confirm each: a command that succeeded proves
//! nothing about the system.

use std::sync::Arc;
use std::time::Duration;

use checkers::faults::FaultKind;
use checkers::history::Value;

use super::faults::Injector;
use super::hosts::Hosts;
use super::partition::Grudge;
use super::schedule::{AtStep, Change};
use super::witness::Witness;
use super::{NemesisError, addresses, net};
use crate::hosts::Cluster;
use crate::hosts::remote::{ask_all, on_all};

/// The hosts of a cluster, and who observes them.
pub(crate) struct Witnessed {
    cluster: Arc<Cluster>,
    hosts: Hosts,
    witness: Arc<Witness>,
}

impl Witnessed {
    pub(crate) fn new(cluster: Arc<Cluster>, witness: Arc<Witness>) -> Self {
        Self {
            hosts: Hosts::new(Arc::clone(&cluster)),
            cluster,
            witness,
        }
    }

    /// Checks that the system can feel a fault, and excuses the node if the fault may end it.
    async fn prepare(&self, node: usize, kind: FaultKind) -> Result<(), String> {
        use FaultKind::*;
        let witness = &self.witness;
        if matches!(kind, Slow | Throttle | Reset) {
            let proven = addresses::prove_one_network(&self.cluster, node, kind.as_str()).await;
            return proven.map_err(|error| error.to_string());
        }
        if !witness.has_crashed(node).await && matches!(kind, DiskFull | DiskError | DiskReadOnly) {
            witness.prove_disk_use(node).await?;
        }
        match kind {
            Damage | DiskFull => witness.excuse_for_good(node),
            Command | DiskError | DiskReadOnly | Leave | PowerLoss => witness.excuse(node),
            _ => {}
        }
        Ok(())
    }

    /// Kills or pauses a node. One that has crashed is down already, and that is the finding.
    async fn silence(&self, node: usize, change: Change) -> Result<String, String> {
        let kills = !matches!(change, Change::Pause(_));
        self.witness.has_crashed(node).await;
        let done = self.unless_crashed(node, change).await?;
        if kills {
            self.witness.excuse(node);
        }
        let silent = self.witness.prove_silent(node, kills).await?;
        Ok(format!("{done}, and {silent}"))
    }

    async fn unless_crashed(&self, node: usize, change: Change) -> Result<String, String> {
        let kills = matches!(change, Change::Kill(_));
        let had_crashed = self.witness.is_crashed(node);
        match self.hosts.change(node, change).await {
            Err(_) if had_crashed => Ok(format!("{} had crashed", self.names()[node])),
            Err(error) if kills => {
                // It may have got half-way.
                self.witness.excuse(node);
                Err(error)
            }
            done => done,
        }
    }
}

impl Injector for Witnessed {
    fn names(&self) -> &[Arc<str>] {
        self.hosts.names()
    }

    async fn leader(&self) -> Result<Option<usize>, String> {
        self.hosts.leader().await
    }

    async fn partition(&self, grudge: &Grudge, lasts: Duration) -> Result<String, NemesisError> {
        self.hosts.partition(grudge, lasts).await
    }

    async fn heal(&self, cut: &Grudge) -> Result<String, NemesisError> {
        let (proof, dropped) = net::heal_and_count(&self.cluster, cut).await?;
        if cut.drops.is_empty() {
            return Ok(proof);
        }
        self.witness.note_dropped(dropped);
        Ok(format!(
            "{proof}; {dropped} of the system's packets had been dropped"
        ))
    }

    async fn change(&self, node: usize, change: Change) -> Result<String, String> {
        match &change {
            Change::Kill(_) | Change::Pause(_) => return self.silence(node, change).await,
            Change::Resume => return self.unless_crashed(node, change).await,
            Change::Leave => {
                self.prepare(node, FaultKind::Leave).await?;
                return self.silence(node, change).await;
            }
            Change::Damage(_) => {
                self.prepare(node, FaultKind::Damage).await?;
                return self.silence(node, change).await;
            }
            Change::Cut | Change::RenewDisk => self.prepare(node, FaultKind::PowerLoss).await?,
            Change::BreakDisk => self.prepare(node, FaultKind::DiskError).await?,
            Change::LockDisk => self.prepare(node, FaultKind::DiskReadOnly).await?,
            Change::Slow(Some(_)) => self.prepare(node, FaultKind::Slow).await?,
            Change::Run(commands, _) => self.prepare(node, commands.kind()).await?,
            _ => {}
        }
        let starts = matches!(
            change,
            Change::Start
                | Change::StartDamaged
                | Change::Join
                | Change::RenewDisk
                | Change::Undo(FaultKind::Command | FaultKind::DiskFull)
        );
        let done = self.hosts.change(node, change).await?;
        if starts {
            self.witness.watch(node).await;
        }
        Ok(done)
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kind: FaultKind,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        let (witness, kills) = (&self.witness, kind != FaultKind::Pause);
        ask_all(nodes, |node| witness.has_crashed(*node)).await;
        let done = self.hosts.fail_at_step(nodes, kind, at).await;
        if kills {
            let hit = done.as_ref().map_or(nodes, |(hit, _)| hit);
            hit.iter().for_each(|node| witness.excuse(*node));
        }
        let (hit, proof) = done?;
        on_all(&hit, |node| witness.prove_silent(*node, kills)).await?;
        Ok((hit, proof))
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        self.witness.around(self.hosts.promote(reachable)).await
    }

    async fn statuses(&self) -> Result<Value, String> {
        self.hosts.statuses().await
    }
}
