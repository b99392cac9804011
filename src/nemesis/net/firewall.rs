//! The tables of rules on one node: by `nft` or `iptables` on a host, and by the sidecar of a container.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use super::{iptables, on_sidecar, run};
use crate::hosts::docker::sidecar::{Chain, Counters, Packets};
use crate::hosts::footprint::LOSS;
use crate::hosts::remote::Command;
use crate::hosts::{Cluster, Node};
use crate::nemesis::NemesisError;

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
                let after = rules.filter_map(|rule| rule.split("counter packets ").nth(1));
                after
                    .filter_map(|rest| rest.split_whitespace().next()?.parse::<u64>().ok())
                    .sum()
            }
        }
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

fn priority(table: &str) -> i32 {
    if table == LOSS {
        COUNTS + 5
    } else {
        COUNTS + 10
    }
}

/// The ports by which faults are proven. Sidecars probe each other at the discard port.
pub(super) fn probe_ports(cluster: &Cluster) -> Vec<u16> {
    let are_containers = cluster.nodes.iter().all(|node| node.container().is_some());
    let ports = cluster
        .nodes
        .iter()
        .filter(|_| !are_containers)
        .map(|node| node.ssh_port);
    Vec::from_iter(BTreeSet::from_iter(ports.chain([9])))
}

fn listed(ports: &[u16]) -> String {
    Vec::from_iter(ports.iter().map(u16::to_string)).join(",")
}

/// A sidecar's name for a table.
fn bare(table: &str) -> &str {
    table.rsplit(' ').next().unwrap_or(table)
}

/// Replaces a table in one transaction. On a host it holds for no address after `limit`.
pub(super) async fn install(
    (cluster, node): (&Cluster, usize),
    table: &str,
    groups: &[Group],
    addresses: &[Vec<IpAddr>],
    limit: Duration,
    fault: &str,
) -> Result<(), NemesisError> {
    let node = &cluster.nodes[node];
    let Some(container) = node.container() else {
        let ports = listed(&probe_ports(cluster));
        let script = match table == LOSS {
            true => "exec nft -f -".to_owned(),
            false => iptables::unless(
                "exec nft -f -",
                &iptables::install(table, groups, addresses, &ports, limit),
            ),
        };
        return run(
            node,
            &Command::shell(script).stdin(text(addresses, table, groups, &ports, limit)),
            fault,
        )
        .await
        .map(drop);
    };
    let groups = groups.iter().map(|group| {
        let (containers, hosts): (Vec<usize>, Vec<usize>) = group
            .nodes
            .iter()
            .partition(|at| cluster.nodes[**at].container().is_some());
        let chain = Chain {
            name: group.name.to_owned(),
            priority: if group.drops { priority(table) } else { COUNTS },
            from: hosts
                .into_iter()
                .flat_map(|at| addresses[at].clone())
                .collect(),
            packets: group.packets.clone(),
            drops: group.drops,
        };
        (chain, containers)
    });
    on_sidecar(
        node,
        fault,
        container.install(bare(table), groups.collect()),
    )
    .await
}

pub(super) async fn list(node: &Node, table: &str, fault: &str) -> Result<Listing, NemesisError> {
    if let Some(container) = node.container() {
        return on_sidecar(node, fault, container.count(bare(table), false))
            .await
            .map(Listing::Sidecar);
    }
    let script = iptables::unless(
        &format!("exec nft list table {table}"),
        &iptables::list(table),
    );
    run(node, &Command::shell(script), fault)
        .await
        .map(Listing::Text)
}

/// Lists a table and removes it, if it is there.
pub(super) async fn remove(node: &Node, table: &str, fault: &str) -> Result<Listing, NemesisError> {
    if let Some(container) = node.container() {
        return on_sidecar(node, fault, container.count(bare(table), true))
            .await
            .map(Listing::Sidecar);
    }
    let nft = format!("nft list table {table} 2>/dev/null; exec nft -f -");
    let command =
        Command::shell(iptables::unless(&nft, &iptables::remove(table))).stdin(removed(table));
    run(node, &command, fault).await.map(Listing::Text)
}

/// Removes a table, also where there is none: it is made first.
pub(in crate::nemesis) fn removed(table: &str) -> String {
    format!("table {table}\ndelete table {table}\n")
}

type IsFamily = fn(&IpAddr) -> bool;
const FAMILIES: [(&str, &str, IsFamily); 2] = [
    ("ip", "ipv4_addr", IpAddr::is_ipv4),
    ("ip6", "ipv6_addr", IpAddr::is_ipv6),
];

/// For `nft`. It concerns what arrives, also if the host only forwards it to a container.
fn text(
    addresses: &[Vec<IpAddr>],
    name: &str,
    groups: &[Group],
    ports: &str,
    limit: Duration,
) -> String {
    if groups.is_empty() {
        return removed(name);
    }
    let seconds = limit.as_secs() + 1;
    let mut sets =
        format!("  set probes {{\n    type inet_service; elements = {{ {ports} }}\n  }}\n");
    let (mut counts, mut drops) = (String::new(), String::new());
    for group in groups {
        let condition = match group.packets {
            Packets::All => String::new(),
            Packets::Except(_) => {
                "meta l4proto { tcp, udp } th dport != @probes th sport != @probes".to_owned()
            }
            Packets::Percent(percent) => {
                format!("numgen random mod 100 <= {}", percent.saturating_sub(1))
            }
        };
        let (chain, verdict) = if group.drops {
            (&mut drops, "drop")
        } else {
            (&mut counts, "")
        };
        for (family, kind, is_this) in FAMILIES {
            let addresses = group
                .nodes
                .iter()
                .flat_map(|n| addresses[*n].iter().copied())
                .filter(is_this);
            let elements =
                Vec::from_iter(addresses.map(|address| format!("{address} timeout {seconds}s")))
                    .join(", ");
            if !elements.is_empty() {
                let set = format!("{}_{family}", group.name);
                sets += &format!(
                    "  set {set} {{\n    type {kind}; flags timeout; elements = {{ {elements} }}\n  }}\n"
                );
                *chain += &format!("    {family} saddr @{set} {condition} counter {verdict}\n");
            }
        }
    }
    let chain = |(chain, priority, rules): (&str, i32, String)| {
        format!(
            "  chain {chain} {{\n    type filter hook prerouting priority {priority}; policy accept;\n    iif lo accept\n{rules}  }}\n"
        )
    };
    let chains = [("count", COUNTS, counts), ("input", priority(name), drops)].map(chain);
    format!(
        "{}table {name} {{\n{sets}{}}}\n",
        removed(name),
        chains.concat()
    )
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
