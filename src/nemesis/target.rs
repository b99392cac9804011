//! Which nodes a fault hits: pure choices.

use std::sync::Arc;

use checkers::history::Value;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

/// Whom a fault hits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, EnumIter, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Target {
    /// The node that leads when the fault is injected.
    Leader,
    /// A node that does not lead, by chance.
    Follower,
    /// All nodes that do not lead.
    Followers,
    /// Of the nodes that do not lead, the one whose log goes furthest.
    Ahead,
    /// A node by chance.
    Random,
    /// Another node each time, in their order: a rolling restart.
    InTurn,
    /// As many as can be without a majority, by chance.
    Minority,
    /// As few as make a majority, by chance.
    Majority,
    /// Every node.
    All,
    /// Partitions only: two groups by chance, as equal as can be.
    Halves,
    /// Partitions only: the leader receives nothing, but its own packets arrive.
    OneWay,
    /// Partitions only: each node reaches a majority, and no two reach the same.
    Ring,
    /// Partitions only: two groups by chance, and one node that reaches both.
    Bridge,
    /// The nodes of these names.
    #[serde(untagged)]
    #[strum(serialize = "[\"n1\", …]")]
    Nodes(Vec<String>),
    /// All nodes of one of these zones, by chance.
    #[serde(untagged)]
    #[strum(serialize = "[[\"n1\", …], …]")]
    Zones(Vec<Vec<String>>),
}

/// The targets that are words.
fn plain() -> impl Iterator<Item = Target> {
    Target::iter().filter(|target| !matches!(target, Target::Nodes(_) | Target::Zones(_)))
}

pub(super) fn words() -> impl Iterator<Item = &'static str> {
    plain().map(|target| target.as_str())
}

/// The form of a target in the schema of trial files.
pub(crate) fn schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "anyOf": [
        { "type": "string", "enum": Vec::from_iter(words()) },
        { "type": "array", "items": { "type": "string" }, "description": "The names of nodes." },
        { "type": "array", "items": { "type": "array", "items": { "type": "string" } },
          "description": "Zones, each with the names of its nodes: one of them is hit, at random." },
    ] })
}

impl Target {
    /// That of a word.
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        plain().find(|target| target.as_str() == word)
    }

    /// The word that trial files use; of names and zones an example.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// The target as an order of the schedule has it.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let list =
            |names: &Vec<String>| Value::List(names.iter().map(|name| Value::str(name)).collect());
        match self {
            Self::Nodes(names) => list(names),
            Self::Zones(zones) => Value::List(zones.iter().map(list).collect()),
            other => Value::str(other.as_str()),
        }
    }

    /// Whether it cannot be found without knowing who leads.
    #[must_use]
    pub fn needs_leader(&self) -> bool {
        matches!(
            self,
            Self::Leader | Self::Follower | Self::Followers | Self::OneWay
        )
    }

    /// Whether it takes a majority of so many nodes from the others, or more.
    #[must_use]
    pub fn hits_most(&self, nodes: usize) -> bool {
        match self {
            Self::All | Self::Majority | Self::Halves | Self::Followers => true,
            Self::Ring | Self::Bridge => true,
            Self::Nodes(names) => names.len() > nodes / 2,
            Self::Zones(zones) => zones.iter().any(|zone| zone.len() > nodes / 2),
            Self::Leader | Self::Follower | Self::Ahead | Self::OneWay => false,
            Self::Random | Self::InTurn | Self::Minority => false,
        }
    }

    /// Checks that a cluster of these nodes has it.
    ///
    /// # Errors
    ///
    /// What it lacks, in words.
    pub fn is_in(&self, nodes: &[String]) -> Result<(), String> {
        let least = match self {
            Self::Minority | Self::Bridge => 3,
            Self::Ring => 4,
            Self::Zones(zones) if !zones.is_empty() => {
                let mut zones = zones.iter();
                return zones.try_for_each(|zone| Self::Nodes(zone.clone()).is_in(nodes));
            }
            Self::Zones(_) => return Err("a target without nodes hits nothing".to_owned()),
            Self::Nodes(names) => {
                let missing = names.iter().find(|name| !nodes.contains(name));
                return match missing {
                    _ if names.is_empty() => Err("a target without nodes hits nothing".to_owned()),
                    Some(name) => Err(crate::suggest::unknown(
                        "node",
                        name,
                        nodes.iter().map(|node| &**node),
                    )),
                    None => Ok(()),
                };
            }
            _ => 0,
        };
        match nodes.len() < least {
            true => Err(format!(
                "the target {} takes at least {least} nodes, and there are {}",
                self.as_str(),
                nodes.len()
            )),
            false => Ok(()),
        }
    }
}

/// Of these nodes, the follower with the newest end of its log: its epoch, and its position.
pub(crate) fn ahead(names: &[Arc<str>], statuses: &Value, nodes: &[usize]) -> Option<usize> {
    let follower_end = |node: &usize| {
        let status = statuses.get(&names[*node])?;
        let end = status.get("last")?.as_list()?.iter().map(Value::as_int);
        let follows = status.get("role")?.as_str() != Some("leader");
        follows.then(|| end.collect::<Vec<_>>())
    };
    let ends = (nodes.iter()).filter_map(|node| Some((follower_end(node)?, *node)));
    ends.max().map(|(_, node)| node)
}

/// The positions of the nodes that a fault hits, out of those that it can hit. `one` is the node that leads, if one is
/// known, or the one that is ahead or whose turn it is, if that is the target. None if the target cannot be found. Rising, but for a ring
/// and a bridge, which are in the order in which they stand.
#[must_use]
pub fn pick(
    target: &Target,
    names: &[Arc<str>],
    nodes: &[usize],
    one: Option<usize>,
    rng: &mut ChaCha8Rng,
) -> Option<Vec<usize>> {
    let some = |count: usize, rng: &mut ChaCha8Rng| {
        let mut chosen = nodes.to_vec();
        while chosen.len() > count {
            chosen.remove(rng.random_range(0..chosen.len()));
        }
        chosen
    };
    let of_names = |named: &[String]| {
        let is_named = |node: &usize| named.iter().any(|name| **name == *names[*node]);
        nodes.iter().copied().filter(is_named).collect::<Vec<_>>()
    };
    let except_leader = || nodes.iter().copied().filter(|node| Some(*node) != one);
    let chosen = match target {
        Target::Leader | Target::OneWay | Target::Ahead | Target::InTurn => Vec::from_iter(one),
        Target::Follower => {
            let followers: Vec<usize> = except_leader().collect();
            Vec::from_iter(followers.choose(rng).copied())
        }
        Target::Followers => except_leader().filter(|_| one.is_some()).collect(),
        Target::Random => Vec::from_iter(nodes.choose(rng).copied()),
        Target::All => nodes.to_vec(),
        Target::Halves => some(nodes.len() / 2, rng),
        Target::Minority => some(names.len().saturating_sub(1) / 2, rng),
        Target::Majority => some(names.len() / 2 + 1, rng),
        Target::Ring | Target::Bridge => {
            let mut order = nodes.to_vec();
            order.shuffle(rng);
            order
        }
        Target::Nodes(named) => of_names(named),
        Target::Zones(zones) => {
            let zones = zones.iter().map(|zone| of_names(zone));
            let zones: Vec<_> = zones.filter(|zone| !zone.is_empty()).collect();
            zones.choose(rng).cloned().unwrap_or_default()
        }
    };
    (!chosen.is_empty()).then_some(chosen)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    /// Of five nodes.
    fn drawn(target: &Target, nodes: &[usize], leader: Option<usize>, seed: u64) -> Vec<usize> {
        let names = ["n1", "n2", "n3", "n4", "n5"].map(Arc::from);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        pick(target, &names, nodes, leader, &mut rng).unwrap_or_default()
    }

    #[test]
    fn picks_whom_it_says() {
        let five = [0, 1, 2, 3, 4];
        let named = Target::Nodes(vec!["n5".into(), "n1".into()]);
        let zones = [&["n1", "n2"][..], &["n3", "n4", "n5"]];
        let zones = zones.map(|zone| zone.iter().map(|name| (*name).to_owned()).collect());
        let zones = Target::Zones(zones.into());
        for seed in 0..100 {
            let of = |target| drawn(target, &five, Some(2), seed);
            assert_eq!(of(&Target::Leader), [2]);
            assert_ne!(of(&Target::Follower), [2]);
            assert_eq!(of(&Target::Followers), [0, 1, 3, 4]);
            assert_eq!(of(&Target::Halves).len(), 2);
            assert_eq!(of(&Target::Minority).len(), 2);
            assert_eq!(of(&Target::Majority).len(), 3);
            assert_eq!(of(&named), [0, 4]);
            let zone = of(&zones);
            assert!(zone == [0, 1] || zone == [2, 3, 4], "{zone:?}");
            // A zone without a node that it can hit is not chosen.
            assert_eq!(drawn(&zones, &[3], None, seed), [3]);
            // Whom it cannot hit, it leaves out.
            assert_eq!(drawn(&named, &[1, 4], None, seed), [4]);
            assert!(drawn(&Target::Leader, &five, None, seed).is_empty());
            assert!(drawn(&Target::Followers, &five, None, seed).is_empty());
            assert_eq!(drawn(&Target::All, &five[..3], None, seed), [0, 1, 2]);
        }
        assert!(drawn(&Target::Follower, &[0], Some(0), 1).is_empty());
    }

    #[test]
    fn a_seed_decides() {
        let draws = |first: u64| {
            let seeds = first..first + 20;
            seeds
                .map(|seed| drawn(&Target::Random, &[0, 1, 2, 3, 4], None, seed))
                .collect::<Vec<_>>()
        };
        assert_eq!(draws(7), draws(7));
        assert_ne!(draws(7), draws(80));
    }

    #[test]
    fn a_target_that_the_cluster_lacks_is_refused() {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let lacks = |target: Target| target.is_in(&nodes).unwrap_err();
        assert!(lacks(Target::Nodes(vec!["n4".into()])).contains("n4"));
        assert!(lacks(Target::Zones(vec![vec!["n1".into()], vec!["n4".into()]])).contains("n4"));
        assert!(lacks(Target::Zones(vec![vec!["n1".into()], Vec::new()])).contains("nothing"));
        assert!(lacks(Target::Ring).contains("at least 4 nodes"));
        assert!(Target::Bridge.is_in(&nodes).is_ok());
    }
}
