//! Injects faults on hosts. A [`Witness`] confirms them: a command that succeeded proves nothing about
//! the system.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;

use super::backend::AtStep;
use super::backend::{Backend, Failure, Partition, Proof, Spot};
use super::effects::Effect;
use super::net::Cut;
use super::witness::Witness;
use crate::hosts::remote::{Command, RemoteError, ask_all, on_all};
use crate::hosts::{self, Cluster, DbError, Node, Processes, agent};

/// The hosts of a cluster, and who observes them.
#[derive(Clone)]
pub(crate) struct OnHosts {
    pub(crate) cluster: Arc<Cluster>,
    witness: Arc<Witness>,
    names: Vec<Arc<str>>,
}

/// The host on which a fault is injected or healed.
pub(crate) struct Site<'a> {
    pub cluster: &'a Cluster,
    pub witness: &'a Witness,
    pub spot: Spot<'a>,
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

    pub(super) fn processes(&self) -> Result<&'a dyn Processes, String> {
        offered(self.cluster.db.processes(), "processes that can be killed")
    }

    /// The fault may end the node from now on. Returns whether it had crashed before.
    pub(super) async fn excuse(&self) -> bool {
        let had_crashed = self.witness.has_crashed(self.spot.node).await;
        self.witness.excuse(self.spot.node);
        had_crashed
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
        }
    }

    fn site<'a>(&'a self, spot: Spot<'a>) -> Site<'a> {
        Site {
            cluster: &self.cluster,
            witness: &self.witness,
            spot,
        }
    }
}

impl Backend for OnHosts {
    const IS_REAL_TIME: bool = true;

    fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String> {
        let nodes: Vec<Node> = among
            .iter()
            .map(|node| self.cluster.nodes[*node].clone())
            .collect();
        let leader = offered(self.cluster.db.leaders(), "leader")?
            .leader(&nodes)
            .await;
        Ok(leader.map_err(in_words)?.map(|at| among[at]))
    }

    async fn statuses(&self) -> Result<Value, String> {
        match self.cluster.db.statuses(&self.cluster.nodes) {
            Some(statuses) => statuses.await.map_err(in_words),
            None => Ok(Value::map([])),
        }
    }

    async fn inject(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        effect.inject(&self.site(spot)).await
    }

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        effect.heal(&self.site(spot)).await
    }

    async fn partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        let is_alone = || spot.has_network_alone();
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &is_alone);
        cut.start(spot.lease()).await?;
        spot.applied();
        Ok(cut.prove().await?)
    }

    async fn is_unfelt(&self, partition: &Partition) -> bool {
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &|| false);
        matches!(cut.dropped().await, Ok(0))
    }

    async fn heal_partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        let is_alone = || spot.has_network_alone();
        let cut = Cut::new(&self.cluster, &partition.grudge, partition.slot, &is_alone);
        let dropped = cut.end(&spot.rebooted()).await?;
        spot.applied();
        self.witness.note_dropped(spot.id, dropped);
        Ok(format!(
            "{}; {dropped} of the system's packets had been dropped",
            cut.prove_ended().await?
        ))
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
        ask_all(nodes, |node| witness.has_crashed(*node)).await;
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
        on_all(&hit, |node| witness.prove_silent(*node, kills)).await?;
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
        let (site, name) = (self.site(spot), format!("watch.{}", spot.id));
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
