//! The firewall of a host or a pod, by `nft` or `iptables`.

use std::net::IpAddr;
use std::time::Duration;

use super::{
    COUNTS, Firewall, Group, Listing, Pending, RESET, Table, priority, probe_ports, removed,
};
use crate::hosts::Node;
use crate::hosts::docker::sidecar::Packets;
use crate::hosts::footprint::LOSS;
use crate::hosts::remote::{Command, quote};
use crate::hosts::scripts::Library;
use crate::nemesis::NemesisError;
use crate::nemesis::addresses::Addresses;
use crate::nemesis::net::{NETWORK_SCRIPTS, OF_SYSTEM, iptables, run};

const PROBES: Library = Library(&[include_str!("../../scripts/probe.sh")]);

pub(super) struct Shell<'n> {
    pub node: &'n Node,
    pub fault: &'n str,
}

impl Shell<'_> {
    fn run<'a, T: 'a>(&'a self, command: Command, read: fn(String) -> T) -> Pending<'a, T> {
        Box::pin(async move { run(self.node, &command, self.fault).await.map(read) })
    }
}

fn bash(function: &str, arguments: &[String]) -> Command {
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    let script = quote(&PROBES.call(function, &arguments));
    // Under sshd, Bash would read the user's startup file.
    Command::shell(format!(
        "command -v bash >/dev/null || exit 9\nexec bash --norc -c {script} 2>/dev/null"
    ))
}

impl Firewall for Shell<'_> {
    fn addresses(&self) -> Pending<'_, Addresses> {
        Box::pin(async {
            let list = Command::shell(NETWORK_SCRIPTS.call("addresses", &[]));
            let printed = run(self.node, &list, self.fault).await?;
            Ok(Addresses::parse(self.node.address, &printed))
        })
    }

    fn install<'a>(&'a self, table: Table<'a>) -> Pending<'a, ()> {
        let Table {
            cluster,
            name,
            groups,
            addresses,
            limit,
        } = table;
        let ports = Vec::from_iter(probe_ports(cluster).iter().map(u16::to_string)).join(",");
        let script = match name == LOSS {
            true => "exec nft -f -".to_owned(),
            false => iptables::unless(
                "exec nft -f -",
                &iptables::install(name, groups, addresses, &ports, limit),
            ),
        };
        let rules = text(addresses, name, groups, &ports, limit);
        self.run(Command::shell(script).stdin(rules), drop)
    }

    fn list<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        let nft = format!("exec nft list table {table}");
        let script = iptables::unless(&nft, &iptables::list(table));
        self.run(Command::shell(script), Listing::Text)
    }

    fn reset<'a>(&'a self, table: &'a str) -> Pending<'a, ()> {
        // The table lacks the set of an unused family, and the kernel may lack the module. The partition holds without them.
        let rules = FAMILIES.map(|(family, ..)| {
            let rules = format!(
                "add chain {table} output {{ type filter hook output priority {COUNTS}; }}; \
                 add rule {table} output {family} daddr @{OF_SYSTEM}_{family} tcp dport != @probes tcp sport != @probes counter {RESET}"
            );
            format!("nft {} 2>/dev/null || true\n", quote(&rules))
        });
        self.run(Command::shell(rules.concat()), drop)
    }

    fn remove<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        let nft = format!("nft list table {table} 2>/dev/null; exec nft -f -");
        let script = iptables::unless(&nft, &iptables::remove(table));
        self.run(Command::shell(script).stdin(removed(table)), Listing::Text)
    }

    fn probe_port(&self, to: &Node) -> u16 {
        to.ssh_port
    }

    fn probe<'a>(&'a self, others: &[&Node], wait: Duration) -> Pending<'a, Vec<bool>> {
        let mut arguments = vec![wait.as_secs_f64().to_string()];
        arguments.extend(
            others
                .iter()
                .map(|to| format!("{}/{}", to.address, self.probe_port(to))),
        );
        let count = others.len();
        Box::pin(async move {
            let printed = run(self.node, &bash("probe", &arguments), self.fault).await?;
            let results = printed.lines().filter(|line| matches!(*line, "up" | "cut"));
            let reached = Vec::from_iter(results.map(|line| line == "up"));
            if reached.len() != count {
                return Err(NemesisError::Unproven {
                    fault: self.fault.to_owned(),
                    evidence: format!("the probe on {} printed {printed:?}", self.node.name),
                });
            }
            Ok(reached)
        })
    }

    fn send_probes<'a>(&'a self, to: &'a Node, packets: u64) -> Pending<'a, ()> {
        self.run(
            bash("send", &[packets.to_string(), to.address.to_string()]),
            drop,
        )
    }

    fn end_probes<'a>(&'a self, table: &'a str) -> Pending<'a, ()> {
        if self.node.is_taken {
            return Box::pin(async { Ok(()) });
        }
        // A pod has no SSH server, so its probes used the system's own port.
        let flush = format!("flush set {table} probes\n");
        self.run(Command::args(["nft", "-f", "-"]).stdin(flush), drop)
    }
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
