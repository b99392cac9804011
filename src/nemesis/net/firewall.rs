//! The tables of rules on one node: by `nft` or `iptables` on a host without the agent, by the agent, or by the sidecar of a container.

mod agent;
mod shell;
mod sidecar;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::time::Duration;

use crate::hosts::docker::sidecar::Chain;
use crate::hosts::docker::sidecar::{Counters, Packets};
use crate::hosts::footprint::LOSS;
use crate::hosts::{Cluster, Node};
use crate::nemesis::NemesisError;
use crate::nemesis::addresses::Addresses;

type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T, NemesisError>> + Send + 'a>>;

/// The rules of one node, and the probes that prove them.
pub(super) trait Firewall: Send + Sync {
    fn addresses(&self) -> Pending<'_, Addresses>;

    /// Replaces a table in one transaction.
    fn install<'a>(&'a self, table: Table<'a>) -> Pending<'a, ()>;

    fn list<'a>(&'a self, table: &'a str) -> Pending<'a, Listing>;

    /// Has a partition's table also reset the node's connections to those that it drops, if the node can.
    fn reset<'a>(&'a self, _table: &'a str) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Lists a table and removes it, if it is there.
    fn remove<'a>(&'a self, table: &'a str) -> Pending<'a, Listing>;

    /// Whether its packets can reach another node without a fault.
    fn has_route(&self, _to: &Node) -> bool {
        true
    }

    fn probe_port(&self, to: &Node) -> u16;

    /// Which of these nodes a TCP connection reaches.
    fn probe<'a>(&'a self, others: &[&Node], wait: Duration) -> Pending<'a, Vec<bool>>;

    /// Sends datagrams to the discard port.
    fn send_probes<'a>(&'a self, to: &'a Node, packets: u64) -> Pending<'a, ()>;

    /// From now on, the table counts all packets of the system's port as the system's.
    fn end_probes<'a>(&'a self, table: &'a str) -> Pending<'a, ()>;

    /// A peer that it reaches through a gateway, whose packets no rule can tell apart.
    fn peer_behind_gateway(&self) -> Pending<'_, Option<SocketAddr>> {
        Box::pin(async { Ok(None) })
    }
}

/// `fault` is for its errors.
pub(super) fn of<'n>(node: &'n Node, fault: &'n str) -> Box<dyn Firewall + 'n> {
    match node.container() {
        Some(container) => Box::new(sidecar::Sidecar {
            node,
            container,
            fault,
        }),
        None if node.agent().is_some_and(|can| can.has_nftables) => {
            Box::new(agent::Agent(shell::Shell { node, fault }))
        }
        None => Box::new(shell::Shell { node, fault }),
    }
}

pub(super) struct Table<'a> {
    pub cluster: &'a Cluster,
    pub name: &'a str,
    pub groups: &'a [Group],
    /// Those of each node.
    pub addresses: &'a [Vec<IpAddr>],
    /// If schism dies, its rules end after this time at the latest.
    pub limit: Duration,
}

/// The name of a table without its family.
fn bare(table: &str) -> &str {
    table.rsplit(' ').next().unwrap_or(table)
}

impl Table<'_> {
    /// The chain of a group, for these of its nodes.
    fn chain(&self, group: &Group, nodes: &[usize]) -> Chain {
        Chain {
            name: group.name.to_owned(),
            priority: if group.drops {
                priority(self.name)
            } else {
                COUNTS
            },
            from: nodes
                .iter()
                .flat_map(|at| self.addresses[*at].clone())
                .collect(),
            packets: group.packets.clone(),
            only_data: false,
            drops: group.drops,
            resets: false,
        }
    }
}

const DISCARD: u16 = 9;
const RESET: &str = "reject with tcp reset";

/// All tables count before any drops, and a loss comes before a partition, so each can be proven beside the others.
/// All of it comes before destination NAT.
const COUNTS: i32 = -120;

/// Packets from some nodes.
pub(super) struct Group {
    /// That of their counter.
    pub name: &'static str,
    pub nodes: Vec<usize>,
    pub packets: Packets,
    pub drops: bool,
}

impl Group {
    pub(super) fn counting(name: &'static str, nodes: &[usize]) -> Self {
        Self {
            name,
            nodes: nodes.to_vec(),
            packets: Packets::All,
            drops: false,
        }
    }
}

/// What a node says of a table.
pub(super) enum Listing {
    Text(String),
    /// None if the table is not there.
    Sidecar(Option<Counters>),
}

impl Listing {
    /// How many packets the rules of a group have counted.
    pub(super) fn packets(&self, group: &str) -> u64 {
        match self {
            Self::Sidecar(counters) => counters.iter().filter_map(|all| all.get(group)).sum(),
            Self::Text(table) => {
                let set = format!("@{group}_");
                let rules = table.lines().filter(|line| line.contains(&set));
                rules.filter_map(counted).sum()
            }
        }
    }

    /// How many packets it has answered with a TCP reset.
    pub(super) fn resets(&self) -> u64 {
        let Self::Text(table) = self else {
            return self.packets(crate::hosts::agent::direct::RESETS);
        };
        let rules = table.lines().filter(|line| line.contains(RESET));
        rules.filter_map(counted).sum()
    }

    /// Whether it still holds for this address, or else for any. One whose time is over is in no set.
    pub(super) fn holds(&self, address: Option<IpAddr>) -> bool {
        match (self, address) {
            (Self::Sidecar(counters), _) => counters.is_some(),
            (Self::Text(table), None) => table.contains("expires"),
            (Self::Text(table), Some(address)) => table
                .split([' ', ',', '\t', '\n'])
                .any(|word| word.parse() == Ok(address)),
        }
    }
}

fn counted(rule: &str) -> Option<u64> {
    let rest = rule.split("counter packets ").nth(1)?;
    rest.split_whitespace().next()?.parse().ok()
}

fn priority(table: &str) -> i32 {
    if table == LOSS {
        COUNTS + 5
    } else {
        COUNTS + 10
    }
}

/// The ports by which faults are proven.
pub(super) fn probe_ports(cluster: &Cluster) -> Vec<u16> {
    let mut ports = BTreeSet::from([DISCARD]);
    for from in &cluster.nodes {
        // Other faults are proven by connections to sshd.
        ports.extend(from.is_taken.then_some(from.ssh_port));
        let firewall = of(from, "partition");
        ports.extend(cluster.nodes.iter().map(|to| firewall.probe_port(to)));
    }
    Vec::from_iter(ports)
}

/// Removes a table, also where there is none: it is made first.
pub(in crate::nemesis) fn removed(table: &str) -> String {
    format!("table {table}\ndelete table {table}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_says_whom_a_host_drops() {
        let table = "set dropped_ip {\n\t\telements = { 10.0.0.2 timeout 3s expires 2s960ms, \
                     10.0.0.13 timeout 3s expires 2s }\n}";
        let dropped =
            |address: [u8; 4]| Listing::Text(table.to_owned()).holds(Some(address.into()));
        assert!(dropped([10, 0, 0, 2]) && dropped([10, 0, 0, 13]));
        assert!(!dropped([10, 0, 0, 1]) && !dropped([10, 0, 0, 3]));
    }

    #[test]
    fn counters_are_read() {
        let table = "ip saddr @dropped_ip counter packets 12 bytes 720 drop\n\
                     ip6 saddr @dropped_ip6 counter packets 3 bytes 9 drop\n\
                     ip saddr @counted_ip counter packets 0 bytes 0\n";
        assert_eq!(
            ["dropped", "counted"].map(|group| Listing::Text(table.to_owned()).packets(group)),
            [15, 0]
        );
    }
}
