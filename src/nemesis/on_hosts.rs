//! Injects faults on hosts. A [`Witness`] confirms them: a command that succeeded proves nothing about
//! the system.

mod servers;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;

use super::backend::AtStep;
use super::backend::{Backend, Failure, Partition, Proof, Spot};
use super::effects::{Effect, Outage};
use super::net::Cut;
use super::witness::Witness;
use crate::hosts::remote::{Command, RemoteError, ask_all, on_all};
use crate::hosts::{self, Cluster, DbError, Node, Processes, agent};

/// The hosts of a cluster, and who observes them.
#[derive(Clone)]
pub(crate) struct OnHosts {
    pub(crate) cluster: Arc<Cluster>,
    pub(super) witness: Arc<Witness>,
    names: Vec<Arc<str>>,
    /// Whether a partition is a drill's failover, and so waits for the warm-up.
    pub(crate) is_drill: bool,
}

/// The host on which a fault is injected or healed.
pub(crate) struct Site<'a> {
    pub cluster: &'a Cluster,
    pub witness: &'a Witness,
    pub spot: Spot<'a>,
    /// The processes that the fault concerns, as the witness numbers them.
    pub parts: Vec<usize>,
}

impl<'a> Site<'a> {
    pub(super) fn node(&self) -> &'a Node {
        &self.cluster.nodes[self.spot.node]
    }

    /// The other nodes of these names; all if there are no names.
    pub(super) fn peers(&self, names: &[Arc<str>]) -> std::vec::IntoIter<&'a Node> {
        let others = self
            .cluster
            .nodes
            .iter()
            .filter(|node| node.name != self.node().name);
        Vec::from_iter(others.filter(|node| names.is_empty() || names.contains(&node.name)))
            .into_iter()
    }

    /// The first of its processes.
    pub(super) fn part(&self) -> usize {
        self.parts[0]
    }

    /// The same for one process.
    pub(super) fn of(&self, part: usize) -> Self {
        Self {
            parts: vec![part],
            ..*self
        }
    }

    pub(super) fn processes(&self) -> Result<&'a dyn Processes, String> {
        offered(
            self.witness.control(self.part()),
            "processes that can be killed",
        )
    }

    pub(super) async fn has_crashed(&self) -> bool {
        ask_all(&self.parts, |part| self.witness.has_crashed(*part))
            .await
            .contains(&true)
    }

    /// The fault may end its processes from now on. Returns whether one had crashed before.
    pub(super) async fn excuse(&self) -> bool {
        let had_crashed = self.has_crashed().await;
        self.parts
            .iter()
            .for_each(|part| self.witness.excuse_part(*part));
        had_crashed
    }

    /// The same for the rest of the run.
    pub(super) fn excuse_for_good(&self) {
        self.parts
            .iter()
            .for_each(|part| self.witness.excuse_for_good(*part));
    }

    /// Its processes have just started.
    pub(super) async fn watch(&self) {
        ask_all(&self.parts, |part| self.witness.watch(*part)).await;
    }

    /// Runs a script as root; returns what it printed.
    pub(super) async fn run(&self, script: &str) -> Result<String, Failure> {
        match self
            .node()
            .remote
            .run(&Command::private_shell(script).as_root())
            .await
        {
            Ok(output) => Ok(output.stdout.trim().to_owned()),
            Err(RemoteError::Failed {
                node, stderr_tail, ..
            }) if !stderr_tail.is_empty() => Err(format!(
                "on {node}: {}",
                crate::secrets::scrub(&stderr_tail).replace('\n', "; ")
            )
            .into()),
            Err(error) => Err(DbError::from(error).into()),
        }
    }
}

impl OnHosts {
    pub(crate) fn new(cluster: Arc<Cluster>, witness: Arc<Witness>) -> Self {
        let names = cluster
            .nodes
            .iter()
            .map(|node| Arc::clone(&node.name))
            .collect();
        Self {
            cluster,
            witness,
            names,
            is_drill: false,
        }
    }

    /// All processes of a node.
    pub(super) fn processes(&self, node: usize) -> Vec<&dyn Processes> {
        Vec::from_iter(
            self.witness
                .parts(node)
                .into_iter()
                .filter_map(|part| self.witness.control(part)),
        )
    }

    fn some(&self, among: &[usize]) -> Vec<Node> {
        Vec::from_iter(among.iter().map(|node| self.cluster.nodes[*node].clone()))
    }

    /// Without an effect it is about the node's first process.
    fn site<'a>(&'a self, effect: Option<&Effect>, spot: Spot<'a>) -> Site<'a> {
        let mut parts = self.witness.parts(spot.node);
        if !effect.is_some_and(Effect::hits_all_processes) {
            let named = parts.iter().find(|part| {
                Some(&*self.witness.service(**part).process) == effect.and_then(Effect::process)
            });
            parts = vec![*named.unwrap_or(&parts[0])];
        }
        Site {
            parts,
            cluster: &self.cluster,
            witness: &self.witness,
            spot,
        }
    }
}

impl Backend for OnHosts {
    const IS_REAL_TIME: bool = true;
    type Servers = Self;

    fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    fn servers(&self) -> Option<&Self> {
        Some(self)
    }

    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String> {
        let (leaders, nodes) = (
            offered(self.cluster.db.leaders(), "leader")?,
            self.some(among),
        );
        Ok(leaders
            .leader(&nodes)
            .await
            .map_err(in_words)?
            .map(|at| among[at]))
    }

    async fn leader_of(&self, role: &str, among: &[usize]) -> Result<Option<usize>, String> {
        let (roles, nodes) = (offered(self.cluster.db.roles(), "roles")?, self.some(among));
        Ok(roles
            .leader_of(role, &nodes)
            .await
            .map_err(in_words)?
            .map(|at| among[at]))
    }

    async fn statuses(&self) -> Result<Value, String> {
        match self.cluster.db.statuses(&self.cluster.nodes) {
            Some(statuses) => statuses.await.map_err(in_words),
            None => Ok(Value::map([])),
        }
    }

    async fn inject(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let site = self.site(Some(effect), spot);
        let proof = effect.inject(&site).await?;
        if effect.nature().outage == Outage::Down {
            self.witness.keep_disk(spot.node, spot.id).await;
            site.parts
                .iter()
                .for_each(|part| self.witness.follow_restart(*part));
        }
        Ok(proof)
    }

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        effect.heal(&self.site(Some(effect), spot)).await
    }

    async fn partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        let mut remark = String::new();
        if let Some(system) = self.cluster.db.attached().filter(|_| self.is_drill) {
            remark = system
                .warm_up(&self.cluster.nodes, spot.node)
                .await?
                .announce();
        }
        let is_alone = || spot.has_network_alone();
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &is_alone);
        cut.start(spot.lease()).await?;
        spot.applied();
        let strangers = ask_all(&partition.isolated, |node| {
            self.witness.note_strangers(*node)
        });
        Ok(tokio::join!(cut.prove(), strangers).0? + &remark)
    }

    async fn is_unfelt(&self, partition: &Partition) -> bool {
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &|| false);
        matches!(cut.dropped().await, Ok(0))
    }

    async fn heal_partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        let is_alone = || spot.has_network_alone();
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &is_alone);
        let stopped = cut.end(&spot.rebooted()).await?;
        spot.applied();
        self.witness.note_dropped(spot.id, stopped.dropped);
        Ok(format!("{}; {stopped}", cut.prove_ended().await?))
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kills: bool,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        let (witness, steps) = (
            &self.witness,
            offered(self.cluster.db.steps(), "steps at which it can fail")?,
        );
        // A reference node has one process.
        ask_all(nodes, |node| witness.has_crashed(witness.parts(*node)[0])).await;
        let action = if kills {
            hosts::Failure::Kill
        } else {
            hosts::Failure::Stop
        };
        let done = steps
            .fail_at(&self.cluster.nodes, nodes, &at.step, action, at.within)
            .await;
        if kills {
            let hit = done.as_ref().map_or(nodes, |(hit, _)| hit);
            hit.iter().for_each(|node| witness.excuse(*node));
        }
        let (hit, proof) = done.map_err(in_words)?;
        on_all(&hit, |node| {
            witness.prove_silent(witness.parts(*node)[0], kills)
        })
        .await?;
        Ok((hit, proof))
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        let leaders = offered(self.cluster.db.leaders(), "leader")?;
        self.witness
            .around(leaders.promote(&self.cluster.nodes, reachable))
            .await
            .map_err(in_words)
    }

    async fn watch_logs(
        &self,
        spot: Spot<'_>,
        pattern: &str,
        freeze: Option<Duration>,
        found: impl FnOnce(String),
        ends: impl Future<Output = ()>,
    ) -> Result<(), Failure> {
        let (site, name) = (self.site(None, spot), format!("watch.{}", spot.id));
        let node = site.node();
        let freeze = freeze.zip(site.processes().ok()).map(|(delay, processes)| {
            let daemon = processes.daemon(node);
            agent::Freeze {
                find: daemon.find(),
                delay,
                pause_file: daemon.pause_file(),
            }
        });
        let job = agent::Watch {
            files: self.witness.logs(spot.node),
            pattern: pattern.to_owned(),
            freeze,
        };
        agent::start(node, &name, agent::Job::Watch(job), spot.lease()).await?;
        let has_ended = Cell::new(false);
        let watch = async {
            while !has_ended.get() {
                match agent::effect(node, &name, Duration::from_secs(2)).await {
                    Ok(Some(line)) => {
                        found(line);
                        break;
                    }
                    Err(error) if !has_ended.get() => return Err(error),
                    _ => {}
                }
            }
            Ok(())
        };
        let end = async {
            ends.await;
            has_ended.set(true);
            agent::end(node, &name).await
        };
        tokio::try_join!(watch, end)?;
        Ok(())
    }
}

pub(super) fn offered<T>(what: Option<T>, name: &str) -> Result<T, String> {
    what.ok_or_else(|| format!("the system has no {name}"))
}

fn in_words(error: DbError) -> String {
    Failure::from(error).to_string()
}
