//! Network partitions and their proof. Each host gets an nftables table of schism, so that healing
//! removes only rules of schism.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::partition::Grudge;
use super::{NemesisError, addresses};
use crate::hosts::footprint::{CUTS, LOSS};
use crate::hosts::remote::{Command, on_all};
use crate::hosts::{Cluster, Node};

/// How long a probe waits for an answer; a local network answers within a millisecond.
const PROBE: &str = "0.4";
/// How long a connection that should be possible may fail.
const PROBE_LIMIT: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(10);

/// Packets from some nodes: the name of their counter, the nodes, a further condition, and what
/// becomes of them.
type Group = (&'static str, Vec<usize>, String, &'static str);

/// The counter of dropped packets that were not probes.
const OF_SYSTEM: &str = "system";

/// The rules of one node: whose packets it drops, and whose it only counts because that node has
/// stopped receiving it, and the counter proves that its packets still arrive.
fn rules(cluster: &Cluster, grudge: &Grudge, node: usize) -> Vec<Group> {
    let dropped = grudge.drops.get(&node).cloned().unwrap_or_default();
    let counted: Vec<usize> = (0..cluster.nodes.len())
        .filter(|other| !grudge.receives(*other, node) && grudge.receives(node, *other))
        .collect();
    let no_probe = "meta l4proto { tcp, udp } th dport != @probes th sport != @probes";
    let mut groups = vec![
        (OF_SYSTEM, dropped.clone(), no_probe.to_owned(), ""),
        ("dropped", dropped, String::new(), "drop"),
        ("counted", counted, String::new(), ""),
    ];
    groups.retain(|(_, nodes, ..)| !nodes.is_empty());
    groups
}

/// A table for what arrives from some nodes, also if the host only forwards it to a container. After
/// `limit` it holds for no address any more.
fn table(
    cluster: &Cluster,
    addresses: &[Vec<IpAddr>],
    name: &str,
    groups: &[Group],
    limit: Duration,
) -> String {
    if groups.is_empty() {
        return removed(name);
    }
    let seconds = limit.as_secs() + 1;
    // Other faults are proven by packets to the discard port.
    let ports = cluster.nodes.iter().map(|node| node.ssh_port).chain([9]);
    let ports: BTreeSet<String> = ports.map(|port| port.to_string()).collect();
    let ports = Vec::from_iter(ports).join(", ");
    let mut sets =
        format!("  set probes {{\n    type inet_service; elements = {{ {ports} }}\n  }}\n");
    let mut chain = String::new();
    for (group, nodes, condition, verdict) in groups {
        for (family, kind, is_this) in FAMILIES {
            let addresses: Vec<String> = nodes
                .iter()
                .flat_map(|n| addresses[*n].iter().copied())
                .filter(is_this)
                .map(|address| format!("{address} timeout {seconds}s"))
                .collect();
            if !addresses.is_empty() {
                let elements = addresses.join(", ");
                let set = format!("{group}_{family}");
                sets += &format!(
                    "  set {set} {{\n    type {kind}; flags timeout; elements = {{ {elements} }}\n  }}\n"
                );
                chain += &format!("    {family} saddr @{set} {condition} counter {verdict}\n");
            }
        }
    }
    // All of it is one transaction. The chain comes before destination NAT.
    format!(
        "{}table {name} {{\n{sets}  chain input {{\n    \
         type filter hook prerouting priority -110; policy accept;\n    iif lo accept\n{chain}  }}\n}}\n",
        removed(name)
    )
}

/// Removes a table, also where there is none: it is made first.
pub(super) fn removed(table: &str) -> String {
    format!("table {table}\ndelete table {table}\n")
}

/// Has a node lose so many percent of the packets that come from the others, or from those that are named, until
/// `limit`; proven by
/// packets that another node sends.
///
/// # Errors
///
/// As [`cut`].
pub async fn lose(
    cluster: &Cluster,
    node: usize,
    percent: u64,
    from: &[Arc<str>],
    limit: Duration,
) -> Result<String, NemesisError> {
    let is_meant = |n: &usize| from.is_empty() || from.contains(&cluster.nodes[*n].name);
    let others = (0..cluster.nodes.len()).filter(|n| *n != node);
    let others: Vec<usize> = others.filter(is_meant).collect();
    let lost = format!("numgen random mod 100 < {percent}");
    let groups = [
        ("sent", others.clone(), String::new(), ""),
        ("lost", others.clone(), lost, "drop"),
    ];
    let addresses = addresses::of(cluster, "lose packets").await?;
    let rules = table(cluster, &addresses, LOSS, &groups, limit);
    let command = Command::args(["nft", "-f", "-"]).stdin(rules);
    let receiver = &cluster.nodes[node];
    run(receiver, &command, "lose packets").await?;
    // So many that about sixty are lost.
    let packets = 6_000 / percent.max(1);
    let send = format!(
        "exec bash -c 'for one in $(seq {packets}); do echo >/dev/udp/{}/9; done' 2>/dev/null",
        receiver.address
    );
    let (mut lost, mut sent) = (0, 0);
    // Another fault can keep one of them from sending.
    for sender in others {
        run(
            &cluster.nodes[sender],
            &Command::shell(&send),
            "lose packets",
        )
        .await?;
        let listed = run(receiver, &listing(LOSS), "lose packets").await?;
        [lost, sent] = ["lost", "sent"].map(|group| self::packets(&listed, group));
        if sent >= packets {
            break;
        }
    }
    let cuts = run(receiver, &listing_of_cuts(), "lose packets").await?;
    if sent < packets && cuts.contains("expires") {
        return Ok(format!("{} is cut off, and gets none", receiver.name));
    }
    let expected = sent * percent / 100;
    if lost < expected / 2 || lost > expected * 2 || lost == 0 {
        return Err(NemesisError::Unproven {
            fault: "loss".into(),
            evidence: format!("{} lost {lost} of {sent} packets", receiver.name),
        });
    }
    Ok(format!("{} lost {lost} of {sent} packets", receiver.name))
}

/// Ends a [loss](lose).
///
/// # Errors
///
/// [`NemesisError::Host`] when a command fails, and [`NemesisError::EndedEarly`] when nothing was lost any more.
pub async fn lose_no_more(cluster: &Cluster, node: usize) -> Result<String, NemesisError> {
    let node = &cluster.nodes[node];
    let listed = run(node, &listing(LOSS), "no-loss").await;
    let command = Command::args(["nft", "-f", "-"]).stdin(removed(LOSS));
    run(node, &command, "no-loss").await?;
    // What is over has no addresses left.
    if !listed?.contains("expires") {
        return Err(NemesisError::EndedEarly {
            fault: "loss",
            evidence: format!("{} lost no packets any more when it was to end", node.name),
        });
    }
    Ok(format!("{} loses none", node.name))
}

/// As [`listing`], of the table that may not be there.
fn listing_of_cuts() -> Command {
    Command::shell(format!("nft list table {CUTS} 2>/dev/null || true"))
}

fn listing(table: &str) -> Command {
    let words = ["nft", "list", "table"].into_iter();
    Command::args(words.chain(table.split(' ')))
}

type IsFamily = fn(&IpAddr) -> bool;
const FAMILIES: [(&str, &str, IsFamily); 2] = [
    ("ip", "ipv4_addr", IpAddr::is_ipv4),
    ("ip6", "ipv6_addr", IpAddr::is_ipv6),
];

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
    let nodes: Vec<usize> = (0..cluster.nodes.len()).collect();
    let addresses = addresses::of(cluster, "partition").await?;
    on_all(&nodes, async |node| {
        let rules = table(
            cluster,
            &addresses,
            CUTS,
            &rules(cluster, grudge, *node),
            limit,
        );
        let command = Command::args(["nft", "-f", "-"]).stdin(rules);
        run(&cluster.nodes[*node], &command, "partition").await
    })
    .await?;
    let proof = prove(cluster, grudge).await?;
    // In containers the probes used the system's own port, whose packets count from now on.
    let flush = Command::args(["nft", "-f", "-"]).stdin(format!("flush set {CUTS} probes\n"));
    let counts =
        |node: &usize| !cluster.nodes[*node].is_taken && !rules(cluster, grudge, *node).is_empty();
    let containers: Vec<usize> = nodes.into_iter().filter(counts).collect();
    on_all(&containers, |node| {
        run(&cluster.nodes[*node], &flush, "partition")
    })
    .await?;
    Ok(proof)
}

/// Ends a cut everywhere and proves that all nodes reach each other. May be called at any time,
/// any number of times.
///
/// # Errors
///
/// As [`cut`], and [`NemesisError::EndedEarly`] when a host did not drop packets as `cut` says any
/// more.
pub async fn heal(cluster: &Cluster, cut: &Grudge) -> Result<String, NemesisError> {
    Ok(heal_and_count(cluster, cut).await?.0)
}

/// As [`heal`], with the number of the system's own packets that the partition dropped.
pub(super) async fn heal_and_count(
    cluster: &Cluster,
    cut: &Grudge,
) -> Result<(String, u64), NemesisError> {
    let nodes: Vec<usize> = (0..cluster.nodes.len()).collect();
    let script = format!("nft list table {CUTS} 2>/dev/null; exec nft -f -");
    let command = Command::shell(script).stdin(removed(CUTS));
    let tables = on_all(&nodes, async |node| {
        run(&cluster.nodes[*node], &command, "heal").await
    })
    .await?;
    let proof = prove_open(cluster).await?;
    let is_open = |node: &&usize| {
        let dropped = cut.drops.get(node).into_iter().flatten();
        let mut addresses = dropped.map(|other| cluster.nodes[*other].address);
        addresses.any(|address| !drops(&tables[**node], address))
    };
    match nodes.iter().find(is_open) {
        None => Ok((
            proof,
            tables.iter().map(|table| packets(table, OF_SYSTEM)).sum(),
        )),
        Some(node) => Err(NemesisError::EndedEarly {
            fault: "partition",
            evidence: format!(
                "{} dropped no packets any more when it was to be healed",
                cluster.nodes[*node].name
            ),
        }),
    }
}

/// Whether a listing has the address in a set; one whose time is over is in none.
fn drops(table: &str, address: IpAddr) -> bool {
    let mut words = table.split([' ', ',', '\t', '\n']);
    words.any(|word| word.parse() == Ok(address))
}

/// Proves that all nodes reach each other.
///
/// # Errors
///
/// [`NemesisError::Host`] when a command fails, [`NemesisError::Unproven`] when a node does not
/// reach another.
pub async fn prove_open(cluster: &Cluster) -> Result<String, NemesisError> {
    prove(cluster, &Grudge::default()).await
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

/// Connects from every node to every other and compares with the grudge. A connection that
/// should be refused and forms disproves a cut at once; one that should form may need more than
/// one try on hosts that are busy.
async fn prove(cluster: &Cluster, grudge: &Grudge) -> Result<String, NemesisError> {
    let fault = if grudge.drops.is_empty() {
        "heal"
    } else {
        "partition"
    };
    let begun = Instant::now();
    let (cut, open) = loop {
        match compare(cluster, grudge, fault).await? {
            Seen::AsSaid { cut, open } => break (cut, open),
            Seen::Silent(_) if begun.elapsed() < PROBE_LIMIT => {}
            Seen::Silent(evidence) | Seen::Reached(evidence) => {
                return Err(NemesisError::Unproven {
                    fault: fault.into(),
                    evidence,
                });
            }
        }
    };
    prove_counters(cluster, grudge).await?;
    Ok(format!("{cut} connections refused to form, {open} formed"))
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

async fn compare(cluster: &Cluster, grudge: &Grudge, fault: &str) -> Result<Seen, NemesisError> {
    let nodes: Vec<usize> = (0..cluster.nodes.len()).collect();
    let seen = on_all(&nodes, async |node| probe(cluster, *node, fault).await).await?;
    let (mut cut, mut open) = (0, 0);
    let mut silent = None;
    for (from, reached) in seen.into_iter().enumerate() {
        for (to, reached) in reached {
            let (one, other) = (&cluster.nodes[from].name, &cluster.nodes[to].name);
            match (grudge.connected(from, to), reached) {
                (true, true) => open += 1,
                (false, false) => cut += 1,
                (true, false) => silent = Some(format!("{one} could not reach {other}")),
                (false, true) => return Ok(Seen::Reached(format!("{one} still reached {other}"))),
            }
        }
    }
    Ok(silent.map_or(Seen::AsSaid { cut, open }, Seen::Silent))
}

/// In a one-way cut connections fail in both directions, so only the counters show which
/// direction is cut: every node with a rule must have seen packets of the others.
async fn prove_counters(cluster: &Cluster, grudge: &Grudge) -> Result<(), NemesisError> {
    let nodes: Vec<usize> = (0..cluster.nodes.len())
        .filter(|node| !rules(cluster, grudge, *node).is_empty())
        .collect();
    let list = listing(CUTS);
    let tables = on_all(&nodes, async |node| {
        run(&cluster.nodes[*node], &list, "partition").await
    })
    .await?;
    for (node, table) in nodes.iter().zip(tables) {
        let is_unused = |(group, ..): &Group| *group != OF_SYSTEM && packets(&table, group) == 0;
        if rules(cluster, grudge, *node).iter().any(is_unused) {
            let evidence = format!(
                "no packet arrived at a rule on {}",
                cluster.nodes[*node].name
            );
            return Err(NemesisError::Unproven {
                fault: "partition".into(),
                evidence,
            });
        }
    }
    Ok(())
}

/// How many packets the rules of a group have counted, from a listing.
fn packets(table: &str, group: &str) -> u64 {
    let set = format!("@{group}_");
    let rules = table.lines().filter(|line| line.contains(&set));
    let after = rules.filter_map(|rule| rule.split("counter packets ").nth(1));
    after
        .filter_map(|rest| rest.split_whitespace().next()?.parse::<u64>().ok())
        .sum()
}

/// Which other nodes a TCP connection from this node reaches.
async fn probe(
    cluster: &Cluster,
    from: usize,
    fault: &str,
) -> Result<Vec<(usize, bool)>, NemesisError> {
    let others: Vec<usize> = (0..cluster.nodes.len()).filter(|to| *to != from).collect();
    let tries: String = others
        .iter()
        .map(|to| {
            let Node {
                address, ssh_port, ..
            } = &cluster.nodes[*to];
            format!("(exec 3<>/dev/tcp/{address}/{ssh_port}) & tries=\"$tries {to}:$!\"\n")
        })
        .collect();
    // As few processes as can be, as the hosts may be busy; a probe without an answer is ended by the
    // timer.
    let script = format!(
        "{tries}\
         (sleep {PROBE}; for try in $tries; do kill ${{try#*:}}; done) >/dev/null & timer=$!\n\
         for try in $tries; do\n  \
           wait ${{try#*:}} && echo ${{try%:*}} up || echo ${{try%:*}} cut\n\
         done 2>/dev/null\n\
         kill $timer || true"
    );
    let script = format!(
        "command -v bash >/dev/null || exit 9\nexec bash 2>/dev/null <<'END'\n{script}\nEND"
    );
    let printed = run(&cluster.nodes[from], &Command::shell(script), fault).await?;
    others
        .into_iter()
        .map(|to| {
            let says = |word| printed.lines().any(|line| line == format!("{to} {word}"));
            match (says("up"), says("cut")) {
                (true, false) => Ok((to, true)),
                (false, true) => Ok((to, false)),
                _ => Err(NemesisError::Unproven {
                    fault: fault.to_owned(),
                    evidence: format!(
                        "the probe on {} printed {printed:?}",
                        cluster.nodes[from].name
                    ),
                }),
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_says_whom_a_host_drops() {
        let table = "set dropped_ip {\n\t\telements = { 10.0.0.2 timeout 3s expires 2s960ms, \
                     10.0.0.13 timeout 3s expires 2s }\n}";
        let dropped = |address: [u8; 4]| drops(table, address.into());
        assert!(dropped([10, 0, 0, 2]) && dropped([10, 0, 0, 13]));
        assert!(!dropped([10, 0, 0, 1]) && !dropped([10, 0, 0, 3]));
    }

    #[test]
    fn counters_are_read() {
        let table = "ip saddr @dropped_ip counter packets 12 bytes 720 drop\n\
                     ip6 saddr @dropped_ip6 counter packets 3 bytes 9 drop\n\
                     ip saddr @counted_ip counter packets 0 bytes 0\n";
        assert_eq!(
            ["dropped", "counted"].map(|group| packets(table, group)),
            [15, 0]
        );
    }
}
