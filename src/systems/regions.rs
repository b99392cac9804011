//! The regions of a lab: where its nodes and clients are, and how far apart.
//!
//! The lab delays the packets between nodes. All clients share one address, so each waits by itself for the way to its node.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::suggest;

/// The proof of a partition takes a connection that needs much longer for one that cannot form.
const MOST_MS: u64 = 300;

/// A region of the lab. Its name stands for its nodes in `target` and `from` of a fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Region {
    /// Its name, which the steps of its nodes get as `$REGION`.
    pub name: String,
    /// Its nodes. The regions without this key share the remaining nodes in turn.
    #[serde(skip_serializing_if = "Option::is_none")]
    nodes: Option<Vec<String>>,
    /// Whether it has clients. The regions that do share them in turn. Default: true.
    #[serde(skip_serializing_if = "Option::is_none")]
    clients: Option<bool>,
    /// The round trip to other regions in milliseconds, from 1 to 300. Give each pair once.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub round_trip_ms: BTreeMap<String, u64>,
}

/// The regions of one cluster. Regions and nodes are known by their position. The default has no regions.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    /// The region of each node.
    pub nodes: Vec<usize>,
    /// The regions that have clients.
    clients: Vec<usize>,
    /// Half the round trip between two regions.
    ways: BTreeMap<(usize, usize), Duration>,
}

impl Placement {
    pub(crate) fn new(regions: &[Region], nodes: &[String]) -> Result<Self, String> {
        if regions.is_empty() {
            return Ok(Self::default());
        }
        let those = |test: fn(&Region) -> bool| {
            Vec::from_iter((0..regions.len()).filter(|at| test(&regions[*at])))
        };
        let mut listed = BTreeMap::new();
        for (at, region) in regions.iter().enumerate() {
            for node in region.nodes.iter().flatten() {
                if !nodes.contains(node) {
                    return Err(suggest::unknown("node", node, nodes.iter().map(|n| &**n)));
                } else if listed.insert(node, at).is_some() {
                    return Err(format!("{node} is listed twice; put it into one region"));
                }
            }
        }
        let mut in_turn = those(|one| one.nodes.is_none()).into_iter().cycle();
        let region_of = |node| {
            let region = listed.get(node).copied().or_else(|| in_turn.next());
            region.ok_or_else(|| format!("{node} is in no region; add it to the nodes of one"))
        };
        let placement = Self {
            nodes: nodes.iter().map(region_of).collect::<Result<_, _>>()?,
            clients: those(|one| one.clients != Some(false)),
            ways: ways(regions)?,
        };
        match placement.clients.is_empty() {
            true => Err("no region has clients; remove clients = false from one".into()),
            false => Ok(placement),
        }
    }

    pub(crate) fn nodes_in(&self, region: usize) -> impl Iterator<Item = usize> + Clone {
        (0..self.nodes.len()).filter(move |node| self.nodes[*node] == region)
    }

    /// Returns the region of the client in that slot.
    pub(super) fn of_client(&self, slot: usize) -> Option<usize> {
        Some(self.clients[slot.checked_rem(self.clients.len())?])
    }

    /// Returns the time that a packet takes from a region to a node.
    pub(crate) fn way(&self, region: usize, node: usize) -> Duration {
        let way = self.ways.get(&(region, self.nodes[node]));
        way.copied().unwrap_or_default()
    }

    /// Returns each pair of a region and a node that its clients cannot reach, because no node of the one region is
    /// connected to a node of the other.
    pub(super) fn apart(&self, is_cut: impl Fn(usize, usize) -> bool) -> Vec<(usize, usize)> {
        let is_apart = |(region, node): &(usize, usize)| {
            let theirs = self.nodes_in(self.nodes[*node]);
            self.nodes.contains(region)
                && (self.nodes_in(*region)).all(|one| theirs.clone().all(|to| is_cut(one, to)))
        };
        let pairs = |region: &usize| std::iter::repeat(*region).zip(0..self.nodes.len());
        Vec::from_iter(self.clients.iter().flat_map(pairs).filter(is_apart))
    }
}

fn ways(regions: &[Region]) -> Result<BTreeMap<(usize, usize), Duration>, String> {
    let names = || regions.iter().map(|region| &*region.name);
    let mut ways = BTreeMap::new();
    for (at, one) in regions.iter().enumerate() {
        let others = || names().filter(|name| *name != one.name);
        let mut named = one.round_trip_ms.keys();
        if let Some(name) = named.find(|name| others().all(|other| other != *name)) {
            return Err(suggest::unknown("other region", name, others()));
        }
        for (before, other) in regions[..at].iter().enumerate() {
            let (first, second) = (&other.name, &one.name);
            let given = [(one, first), (other, second)].map(|(of, to)| of.round_trip_ms.get(to));
            let ms = match given {
                _ if first == second => return Err(format!("two regions are called {first}")),
                [Some(ms @ 1..=MOST_MS), None] | [None, Some(ms @ 1..=MOST_MS)] => *ms,
                _ => {
                    return Err(format!(
                        "{first} and {second} need one round trip of 1 to {MOST_MS} ms; give it once, as in round-trip-ms.{second} = 80 for {first}"
                    ));
                }
            };
            let way = Duration::from_millis(ms) / 2;
            ways.extend([((at, before), way), ((before, at), way)]);
        }
    }
    Ok(ways)
}

/// Waits while a request or its answer is on its way.
pub(super) async fn travel(way: Duration) {
    // Even an empty sleep lasts until the timer's next tick.
    if !way.is_zero() {
        tokio::time::sleep(way).await;
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Places four nodes into these regions.
    pub(in crate::systems) fn placed(regions: &str) -> Result<Placement, String> {
        let all: BTreeMap<String, Vec<Region>> =
            toml::from_str(&format!("all = [{regions}]")).unwrap();
        Placement::new(&all["all"], &["n1", "n2", "n3", "n4"].map(String::from))
    }

    #[test]
    fn a_wrong_region_is_refused_with_the_reason() {
        let eu = "name = 'eu', round-trip-ms.us = 80";
        for (first, second, why) in [
            ("name = 'eu'", "", "need one round trip"),
            (eu, ", round-trip-ms.eu = 90", "give it once"),
            ("name = 'eu', round-trip-ms.us = 301", "", "1 to 300"),
            ("name = 'eu', round-trip-ms.usa = 80", "", "usa"),
            ("name = 'us'", "", "two regions"),
            (eu, ", nodes = ['n5']", "n5"),
            (eu, ", nodes = ['n1', 'n1']", "twice"),
            (&format!("{eu}, nodes = []"), ", nodes = []", "no region"),
        ] {
            let said = placed(&format!("{{{first}}}, {{name = 'us'{second}}}")).unwrap_err();
            assert!(said.contains(why), "{said}");
        }
    }
}
