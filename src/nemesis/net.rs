//! Network partitions and their proof. Each host gets an nftables table of schism, so that healing
//! removes only rules of schism.

mod firewall;
mod iptables;

use std::sync::Arc;
use std::time::{Duration, Instant};

pub(super) use self::firewall::removed;
use self::firewall::{Group, Listing, Table};
use super::partition::Grudge;
use super::{NemesisError, addresses};
use crate::hosts::docker::sidecar::Packets;
use crate::hosts::footprint::{CUTS, LOSS};
use crate::hosts::remote::{Command, on_all};
use crate::hosts::scripts::Library;
use crate::hosts::{Cluster, Node};

pub(super) const NETWORK_SCRIPTS: Library = Library(&[include_str!("scripts/network.sh")]);

/// How long the first probe waits for an answer, and the later ones. A local network answers
/// within a millisecond.
const PROBE: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(400)];
/// How long a connection that should be possible may fail.
const PROBE_LIMIT: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(10);

/// The counter of dropped packets that were not probes.
const OF_SYSTEM: &str = "system";

/// The rules of one node: whose packets it drops, and whose it only counts because that node has
/// stopped receiving it, and the counter proves that its packets still arrive.
fn rules(cluster: &Cluster, grudge: &Grudge, node: usize) -> Vec<Group> {
    let dropped = grudge.drops.get(&node).cloned().unwrap_or_default();
    let counted: Vec<usize> = (0..cluster.nodes.len())
        .filter(|other| !grudge.receives(*other, node) && grudge.receives(node, *other))
        .collect();
    let mut groups = vec![
        Group {
            packets: Packets::Except(firewall::probe_ports(cluster)),
            ..Group::counting(OF_SYSTEM, &dropped)
        },
        Group::counting("arrived", &dropped),
        Group {
            drops: true,
            ..Group::counting("dropped", &dropped)
        },
        Group::counting("counted", &counted),
    ];
    groups.retain(|group| !group.nodes.is_empty());
    groups
}

/// Whether packets can pass between two nodes without a fault. Containers may have no network in common, and an
/// attached one that is down has none.
fn are_linked(one: &Node, other: &Node) -> bool {
    let has_way = |from, to| firewall::of(from, "partition").has_route(to);
    has_way(one, other) && has_way(other, one)
}

/// Has a node lose so many percent of the packets that come from the others, or from those that are named, until
/// `limit`. Returns the nodes whose packets are lost.
pub(super) async fn start_loss(
    cluster: &Cluster,
    node: usize,
    percent: u64,
    from: &[Arc<str>],
    limit: Duration,
) -> Result<Vec<usize>, NemesisError> {
    let is_meant = |n: &usize| from.is_empty() || from.contains(&cluster.nodes[*n].name);
    let others = (0..cluster.nodes.len()).filter(|n| *n != node);
    let others: Vec<usize> = others.filter(is_meant).collect();
    let groups = [
        Group::counting("sent", &others),
        Group {
            packets: Packets::Percent(percent),
            drops: true,
            ..Group::counting("lost", &others)
        },
    ];
    let addresses = addresses::of(cluster, "lose packets").await?;
    let table = Table {
        cluster,
        name: LOSS,
        groups: &groups,
        addresses: &addresses,
        limit,
    };
    firewall::of(&cluster.nodes[node], "lose packets")
        .install(table)
        .await?;
    Ok(others)
}

/// Sends packets to the discard port.
pub(super) async fn send_probes(from: &Node, to: &Node, packets: u64) -> Result<(), NemesisError> {
    firewall::of(from, "send test packets")
        .send_probes(to, packets)
        .await
}

pub(super) async fn prove_loss(
    cluster: &Cluster,
    node: usize,
    percent: u64,
    senders: &[usize],
) -> Result<String, NemesisError> {
    let (receiver, begun) = (&cluster.nodes[node], Instant::now());
    // So many that about sixty are lost.
    let packets = 6_000 / percent.max(1);
    let (mut lost, mut sent) = (0, 0);
    // Another fault can hold them back.
    for sender in senders.iter().cycle() {
        send_probes(&cluster.nodes[*sender], receiver, packets - sent).await?;
        let listed = firewall::of(receiver, "lose packets").list(LOSS).await?;
        [lost, sent] = ["lost", "sent"].map(|group| listed.packets(group));
        if sent >= packets || begun.elapsed() > PROBE_LIMIT / 2 {
            break;
        }
    }
    let expected = sent * percent / 100;
    if lost < expected / 3 || lost > expected * 2 || lost == 0 {
        return Err(NemesisError::Unproven {
            fault: "loss".into(),
            evidence: format!("{} lost {lost} of {sent} packets", receiver.name),
        });
    }
    Ok(format!("{} lost {lost} of {sent} packets", receiver.name))
}

/// Ends a loss.
///
/// # Errors
///
/// [`NemesisError::Host`] when a command fails, and [`NemesisError::EndedEarly`] when nothing was lost any more.
pub async fn lose_no_more(cluster: &Cluster, node: usize) -> Result<String, NemesisError> {
    let node = &cluster.nodes[node];
    let table = firewall::of(node, "no-loss").remove(LOSS).await?;
    if !table.holds(None) {
        return Err(NemesisError::EndedEarly {
            fault: "loss",
            evidence: format!("{} lost no packets any more when it was to end", node.name),
        });
    }
    Ok(format!("{} loses none", node.name))
}

/// Drops packets as the grudge says, on all nodes at once, and proves it: nodes that are cut cannot
/// connect, the others still can, and in a one-way cut the counters show which side receives.
/// After `limit` the hosts end the cut themselves.
///
/// # Errors
///
/// [`NemesisError::Host`] when a command fails, [`NemesisError::Unproven`] when the probes
/// contradict the grudge.
pub async fn cut(
    cluster: &Cluster,
    grudge: &Grudge,
    limit: Duration,
) -> Result<String, NemesisError> {
    let cut = Cut::new(cluster, grudge, 0, &|| true);
    cut.start(limit).await?;
    cut.prove().await
}

/// Ends a cut everywhere and proves that all nodes reach each other. May be called at any time,
/// any number of times.
///
/// # Errors
///
/// As [`cut`], and [`NemesisError::EndedEarly`] when a host did not drop packets as `cut` says any
/// more.
pub async fn heal(cluster: &Cluster, cut: &Grudge) -> Result<String, NemesisError> {
    let cut = Cut::new(cluster, cut, 0, &|| true);
    cut.end(&[]).await?;
    cut.prove_ended().await
}

/// The system's own packets that a partition has stopped.
pub(super) struct Stopped {
    pub dropped: u64,
    /// Those among them that got a TCP reset.
    pub reset: u64,
}

impl std::fmt::Display for Stopped {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} of the system's packets had been dropped",
            self.dropped
        )?;
        match self.reset {
            0 => Ok(()),
            reset => write!(f, ", {reset} of them with a TCP reset"),
        }
    }
}

/// One partition. Each has a table of its own, so they can overlap.
pub(super) struct Cut<'a> {
    cluster: &'a Cluster,
    grudge: &'a Grudge,
    table: String,
    nodes: Vec<usize>,
    /// Whether no other fault disturbs the network. Only then must the other connections form.
    is_alone: &'a (dyn Fn() -> bool + Sync),
}

impl<'a> Cut<'a> {
    pub(super) fn new(
        cluster: &'a Cluster,
        grudge: &'a Grudge,
        slot: usize,
        is_alone: &'a (dyn Fn() -> bool + Sync),
    ) -> Self {
        let table = if slot == 0 {
            CUTS.to_owned()
        } else {
            format!("{CUTS}_{slot}")
        };
        Self {
            cluster,
            grudge,
            table,
            nodes: (0..cluster.nodes.len()).collect(),
            is_alone,
        }
    }

    pub(super) async fn start(&self, limit: Duration) -> Result<(), NemesisError> {
        let cluster = self.cluster;
        let addresses = addresses::of(cluster, "partition").await?;
        let started = on_all(&self.nodes, async |node| {
            let groups = rules(cluster, self.grudge, *node);
            let table = Table {
                cluster,
                name: &self.table,
                groups: &groups,
                addresses: &addresses,
                limit,
            };
            firewall::of(&cluster.nodes[*node], "partition")
                .install(table)
                .await
        });
        started.await.map(drop)
    }

    /// From now on a node that sends across the partition gets a TCP reset, so it need not wait for a timeout.
    pub(super) async fn reset(&self) -> Result<(), NemesisError> {
        let nodes = self.with_rules();
        let all = on_all(&nodes, async |node| {
            firewall::of(&self.cluster.nodes[*node], "partition")
                .reset(&self.table)
                .await
        });
        all.await.map(drop)
    }

    /// How many of the system's own packets it has dropped so far.
    pub(super) async fn dropped(&self) -> Result<u64, NemesisError> {
        Ok(self
            .listings()
            .await?
            .iter()
            .map(|table| table.packets(OF_SYSTEM))
            .sum())
    }

    async fn listings(&self) -> Result<Vec<Listing>, NemesisError> {
        on_all(&self.with_rules(), async |node| {
            firewall::of(&self.cluster.nodes[*node], "partition")
                .list(&self.table)
                .await
        })
        .await
    }

    /// Hosts that have rebooted lost their rules.
    pub(super) async fn end(&self, rebooted: &[usize]) -> Result<Stopped, NemesisError> {
        let nodes = &self.cluster.nodes;
        let tables = on_all(nodes, async |node| {
            firewall::of(node, "heal").remove(&self.table).await
        })
        .await?;
        let is_open = |(node, dropped): &(&usize, &Vec<usize>)| {
            !rebooted.contains(node)
                && dropped
                    .iter()
                    .any(|other| !tables[**node].holds(Some(nodes[*other].address)))
        };
        match self.grudge.drops.iter().find(is_open) {
            None => Ok(Stopped {
                dropped: tables.iter().map(|table| table.packets(OF_SYSTEM)).sum(),
                reset: tables.iter().map(Listing::resets).sum(),
            }),
            Some((node, _)) => Err(NemesisError::EndedEarly {
                fault: "partition",
                evidence: format!(
                    "{} dropped no packets any more when it was to be healed",
                    nodes[*node].name
                ),
            }),
        }
    }

    pub(super) async fn prove_ended(&self) -> Result<String, NemesisError> {
        if !(self.is_alone)() {
            return Ok("its rules are gone".to_owned());
        }
        Cut::new(self.cluster, &Grudge::default(), 0, self.is_alone)
            .prove()
            .await
    }

    /// Connects from node to node and compares with the grudge. A connection that should be refused and
    /// forms disproves a cut at once; one that should form may need more than one try on busy hosts.
    pub(super) async fn prove(&self) -> Result<String, NemesisError> {
        let fault = if self.grudge.drops.is_empty() {
            "heal"
        } else {
            "partition"
        };
        let (begun, mut wait) = (Instant::now(), PROBE[0]);
        let (cut, open) = loop {
            match self.compare(fault, wait).await? {
                Seen::AsSaid { cut, open } => break (cut, open),
                Seen::Silent(_) if begun.elapsed() < PROBE_LIMIT => wait = PROBE[1],
                Seen::Silent(evidence) | Seen::Reached(evidence) => {
                    return Err(NemesisError::Unproven {
                        fault: fault.into(),
                        evidence,
                    });
                }
            }
        };
        on_all(&self.with_rules(), async |node| {
            firewall::of(&self.cluster.nodes[*node], fault)
                .end_probes(&self.table)
                .await
        })
        .await?;
        Ok(format!("{cut} connections refused to form, {open} formed"))
    }

    async fn compare(&self, fault: &str, wait: Duration) -> Result<Seen, NemesisError> {
        let (cluster, grudge, is_alone) = (self.cluster, self.grudge, (self.is_alone)());
        let seen = on_all(&self.nodes, async |from| {
            let mut others = self.nodes.clone();
            others.retain(|to| to != from && (is_alone || !grudge.connected(*from, *to)));
            others.retain(|to| are_linked(&cluster.nodes[*from], &cluster.nodes[*to]));
            probe(cluster, *from, others, wait, fault).await
        });
        let (mut cut, mut open, mut silent) = (0, 0, None);
        for (from, reached) in seen.await?.into_iter().enumerate() {
            for (to, reached) in reached {
                let (one, other) = (&cluster.nodes[from].name, &cluster.nodes[to].name);
                match (grudge.connected(from, to), reached) {
                    (true, true) => open += 1,
                    (false, false) => cut += 1,
                    (true, false) => silent = Some(format!("{one} could not reach {other}")),
                    (false, true) => {
                        return Ok(Seen::Reached(format!("{one} still reached {other}")));
                    }
                }
            }
        }
        let silent = silent
            .filter(|_| (self.is_alone)())
            .or(self.unused_rule().await?);
        Ok(silent.map_or(Seen::AsSaid { cut, open }, Seen::Silent))
    }

    /// In a one-way cut connections fail in both directions, so only the counters show which
    /// direction is cut: every node with a rule must have seen packets of the others.
    async fn unused_rule(&self) -> Result<Option<String>, NemesisError> {
        let (cluster, nodes, tables) = (self.cluster, self.with_rules(), self.listings().await?);
        // Another fault may drop them first.
        let must_count = |group| group != OF_SYSTEM && (group != "dropped" || (self.is_alone)());
        let unused = nodes.iter().zip(tables).find(|(node, table)| {
            let mut rules = rules(cluster, self.grudge, **node).into_iter();
            let is_linked =
                |other: &usize| are_linked(&cluster.nodes[**node], &cluster.nodes[*other]);
            rules.any(|group| {
                must_count(group.name)
                    && table.packets(group.name) == 0
                    && group.nodes.iter().any(is_linked)
            })
        });
        Ok(unused.map(|(node, _)| {
            format!(
                "no packet arrived at a rule on {}",
                cluster.nodes[*node].name
            )
        }))
    }

    fn with_rules(&self) -> Vec<usize> {
        let nodes = self.nodes.iter().copied();
        nodes
            .filter(|node| !rules(self.cluster, self.grudge, *node).is_empty())
            .collect()
    }
}

/// Proves that all nodes reach each other.
///
/// # Errors
///
/// [`NemesisError::Host`] when a command fails, [`NemesisError::Unproven`] when a node does not
/// reach another.
pub async fn prove_open(cluster: &Cluster) -> Result<String, NemesisError> {
    Cut::new(cluster, &Grudge::default(), 0, &|| true)
        .prove()
        .await
}

pub(super) async fn run(
    node: &Node,
    command: &Command,
    fault: &str,
) -> Result<String, NemesisError> {
    let command = command.clone().timeout(TIMEOUT).as_root();
    let output = node.network.run(&command).await;
    output
        .map(|output| output.stdout)
        .map_err(|error| NemesisError::Host {
            fault: fault.to_owned(),
            cause: format!("failed to {error}"),
        })
}

pub(super) async fn addresses_of(
    node: &Node,
    fault: &str,
) -> Result<addresses::Addresses, NemesisError> {
    firewall::of(node, fault).addresses().await
}

/// Refuses partitions of containers that reach each other through their machine, whose packets no rule can tell apart.
pub(crate) async fn prove_direct(cluster: &Cluster) -> Result<(), NemesisError> {
    for node in &cluster.nodes {
        let firewall = firewall::of(node, "partition");
        if let Some(peer) = firewall.peer_behind_gateway().await? {
            let cause = format!(
                "{} is connected to {peer}, a gateway or a published port, which a partition cannot cut; have it use the name and the port of that service",
                node.name
            );
            return Err(NemesisError::Host {
                fault: "partition".to_owned(),
                cause,
            });
        }
    }
    Ok(())
}

/// What the probes saw.
enum Seen {
    /// As many pairs cut, and as many open, as the grudge says.
    AsSaid { cut: usize, open: usize },
    /// A pair that should be open did not connect in time.
    Silent(String),
    /// A pair that should be cut connected.
    Reached(String),
}

/// Which other nodes a TCP connection from this node reaches.
async fn probe(
    cluster: &Cluster,
    from: usize,
    others: Vec<usize>,
    wait: Duration,
    fault: &str,
) -> Result<Vec<(usize, bool)>, NemesisError> {
    if others.is_empty() {
        return Ok(Vec::new());
    }
    let nodes = Vec::from_iter(others.iter().map(|to| &cluster.nodes[*to]));
    let firewall = firewall::of(&cluster.nodes[from], fault);
    let reached = firewall.probe(&nodes, wait).await?;
    Ok(others.into_iter().zip(reached).collect())
}
