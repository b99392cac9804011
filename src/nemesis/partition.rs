//! Which packets a partition drops: pure.

use std::collections::BTreeMap;

use super::effects::network::Direction;

/// A grudge: for each node, by position, the nodes whose packets it drops.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grudge {
    /// For each node, the nodes whose packets it drops, rising.
    pub drops: BTreeMap<usize, Vec<usize>>,
}

impl Grudge {
    /// The first node reaches both halves of the others. Also returns the groups: the halves, and then that node.
    pub(super) fn bridge(order: &[usize]) -> (Self, Vec<Vec<usize>>) {
        let (bridge, others) = order.split_at(1);
        let (one, other) = others.split_at(others.len() / 2);
        let sides = vec![one.to_vec(), other.to_vec(), bridge.to_vec()];
        (Self::apart(one, other), sides)
    }

    /// The nodes of each group drop the packets of the other group.
    pub(super) fn apart(one: &[usize], other: &[usize]) -> Self {
        let mut drops = BTreeMap::new();
        for (inside, outside) in [(one, other), (other, one)] {
            let mut outside = outside.to_vec();
            outside.sort_unstable();
            drops.extend(inside.iter().map(|node| (*node, outside.clone())));
        }
        drops.retain(|_, dropped| !dropped.is_empty());
        Self { drops }
    }

    /// Only the packets that go to the target's nodes, or that come from them, are dropped.
    pub(super) fn directed(mut self, direction: Direction, target: &[usize]) -> Self {
        self.drops.retain(|node, _| match direction {
            Direction::Both => true,
            Direction::In => target.contains(node),
            Direction::Out => !target.contains(node),
        });
        self
    }

    /// Each node receives its neighbours on a ring, as few as make a majority with itself.
    pub(super) fn ring(order: &[usize]) -> Self {
        let (count, near) = (order.len(), (order.len() / 2).div_ceil(2));
        let far = |at: usize| {
            let others = (near + 1)..(count - near).max(near + 1);
            let mut far: Vec<usize> = others.map(|step| order[(at + step) % count]).collect();
            far.sort_unstable();
            far
        };
        let drops = order.iter().enumerate().map(|(at, node)| (*node, far(at)));
        Self {
            drops: drops.filter(|(_, dropped)| !dropped.is_empty()).collect(),
        }
    }

    /// The nodes of `apart` and all the others drop each other's packets.
    #[must_use]
    pub fn split(nodes: usize, apart: &[usize]) -> Self {
        let (inside, outside): (Vec<usize>, Vec<usize>) =
            (0..nodes).partition(|node| apart.contains(node));
        Self::apart(&inside, &outside)
    }

    /// Whether packets from `from` still arrive at `to`.
    #[must_use]
    pub fn receives(&self, to: usize, from: usize) -> bool {
        !self
            .drops
            .get(&to)
            .is_some_and(|dropped| dropped.contains(&from))
    }

    /// Whether the two can still talk, which takes both directions.
    #[must_use]
    pub fn connected(&self, one: usize, other: usize) -> bool {
        self.receives(one, other) && self.receives(other, one)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_cuts_both_ways_and_nothing_else() {
        let grudge = Grudge::split(5, &[0, 3]);
        for one in 0..5 {
            for other in 0..5 {
                let same_side = [0, 3].contains(&one) == [0, 3].contains(&other);
                assert_eq!(grudge.connected(one, other), same_side, "{one} {other}");
            }
        }
    }

    #[test]
    fn on_a_ring_each_node_reaches_a_majority_of_its_own() {
        for count in 4..10 {
            let order: Vec<usize> = (0..count).rev().collect();
            let grudge = Grudge::ring(&order);
            let reached = |node: usize| -> Vec<usize> {
                let others = (0..count).filter(|other| grudge.connected(node, *other));
                others.collect()
            };
            let all: std::collections::BTreeSet<Vec<usize>> = (0..count).map(reached).collect();
            assert!(
                all.iter().all(|reached| reached.len() > count / 2),
                "{count}: {all:?}"
            );
            assert!(
                all.iter().all(|reached| reached.len() < count),
                "{count}: {all:?}"
            );
            assert!(all.len() > 1, "{count}: {all:?}");
        }
    }

    #[test]
    fn a_bridge_reaches_both_sides() {
        let (grudge, _) = Grudge::bridge(&[3, 0, 4, 1, 2]);
        assert!((0..5).all(|other| grudge.connected(3, other)));
        assert!(grudge.connected(0, 4) && grudge.connected(1, 2));
        assert!(!grudge.connected(0, 1) && !grudge.connected(4, 2));
    }

    #[test]
    fn a_deaf_node_is_still_heard() {
        let grudge = Grudge::split(3, &[1]).directed(Direction::In, &[1]);
        assert!(grudge.receives(0, 1) && !grudge.receives(1, 0) && !grudge.connected(0, 1));
        assert!(grudge.connected(0, 2));
    }
}
