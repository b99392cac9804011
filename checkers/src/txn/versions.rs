//! Registers whose versions have no known order, because not every write read what it replaced.
//!
//! One order of all transactions that explains every read also orders the versions. Most histories of
//! real systems have one that is near the order of time. This begins with such an order and goes through it:
//! where a version was written too early for those who read the one before it, one of the two versions must
//! come first, readers included. These choices, and what is learned from wrong ones, are in [`choices`]. If
//! none is left, the transactions that show it are tried in all orders.
//!
//! **Source**: Papadimitriou, "The serializability of concurrent database updates", 1979, for the two
//! ways out of each conflict; Zhang, Mu et al., "Viper: A Fast Snapshot Isolation Checker", 2023, for
//! snapshots as two nodes for each transaction, one that reads and one that writes. To look for conflicts
//! in the order of time is ours, and tested against brute force.
//!
//! [`choices`]: super::choices

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, HashSet};

use rustc_hash::FxHashMap;

use super::choices::{Choices, Way};
use super::graph::kind::{ANY_RW, RANGE_RW, RT, SO, WR, WW};
use super::graph::{Digraph, Graph, NONE, components, narrow};
use super::levels::Level;
use super::table::Table;
use super::weak::Version;
use crate::Budget;

/// So many transactions at most are tried in all orders, in so many steps.
const FEW: usize = 20;
const STEPS: usize = 200_000;

/// Whether one order of all transactions explains every read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Explanation {
    Exists,
    /// None explains what these transactions read.
    Impossible(Vec<u32>),
    Unknown,
}

/// The blind keys of a history.
pub(super) struct Versions<'a> {
    pub(super) table: &'a Table<'a>,
    pub(super) graph: &'a Graph,
    /// By key: its versions.
    pub(super) keys: Vec<Vec<Version>>,
}

impl Versions<'_> {
    /// The same without what was missing from ranges.
    pub(super) fn without_ranges(&self) -> Self {
        let keys = self.keys.iter().map(|versions| {
            let versions = versions.iter().filter(|version| !version.of_ranges);
            versions.cloned().collect()
        });
        Self {
            keys: keys.collect(),
            ..*self
        }
    }

    /// Whether there is an order of all transactions, or of their snapshots and commits, that explains
    /// every read as a level demands.
    pub(super) fn explain(&self, level: Level, budget: &Budget) -> Explanation {
        let graph = With {
            graph: self.graph,
            mask: level.mask(),
            snapshots: !level.is_serial(),
        };
        let Some(order) = self.order(&graph) else {
            let (_, knots) = components(&graph);
            return self.try_all(&graph, &knots);
        };
        let mut choices = Choices::new(order, |node| graph.all(node));
        let mut ways: FxHashMap<(u32, u32, u32), Way> = FxHashMap::default();
        let writes = self.writes();
        // The last version of each key up to a place, and what it was before each write.
        let mut last = vec![NONE; self.keys.len()];
        let mut passed: Vec<(u32, u32, u32)> = Vec::new();
        let mut place = 0;
        while let Some(&node) = choices.order().get(place as usize) {
            let own = writes.get(node as usize).map_or(&[][..], Vec::as_slice);
            let mut found = own.iter().filter_map(|&(key, other)| {
                let one = last[key as usize];
                let is_reversed = self.conflict(&graph, &choices, key, [one, other])?;
                Some((key, one, other, is_reversed))
            });
            let Some((key, one, other, is_reversed)) = found.next() else {
                for &(key, version) in own {
                    passed.push((place, key, last[key as usize]));
                    last[key as usize] = version;
                }
                place += 1;
                continue;
            };
            if !budget.allows(choices.bytes()) {
                return Explanation::Unknown;
            }
            let pair = (one.min(other), one.max(other));
            let way = *ways.entry((key, pair.0, pair.1)).or_insert_with(|| {
                let edges = [[pair.0, pair.1], [pair.1, pair.0]];
                choices.add(edges.map(|pair| self.edges(&graph, key, pair)))
            });
            if let Err(nodes) = choices.take(way + u32::from((pair.0 == other) != is_reversed)) {
                return nodes.map_or(Explanation::Unknown, |nodes| self.try_all(&graph, &nodes));
            }
            // What moved is looked at again.
            place = place.min(choices.first_moved());
            while let Some((_, key, version)) = passed.pop_if(|one| one.0 >= place) {
                last[key as usize] = version;
            }
        }
        Explanation::Exists
    }

    /// All nodes in an order near that of time; none if there is a circle.
    fn order(&self, graph: &With<'_>) -> Option<Vec<u32>> {
        let count = graph.nodes();
        let next = |node: u32| graph.all(node);
        let mut waits = vec![0_u32; count];
        for node in 0..narrow(count) {
            for to in next(node) {
                waits[to as usize] += 1;
            }
        }
        let when = |node: u32| match self.table.txns.get(graph.of(node) as usize) {
            Some(&call) => {
                let call = call as usize;
                let (begins, ends) = (self.table.calls.begins[call], self.table.calls.ends[call]);
                let ends = ends.min(begins.saturating_add(1 << 16));
                match (graph.snapshots, node == graph.of(node)) {
                    (false, _) => u64::from(begins) + u64::from(ends),
                    (true, false) => 2 * u64::from(begins),
                    (true, true) => 2 * u64::from(ends),
                }
            }
            None => 0,
        };
        let free = (0..narrow(count)).filter(|node| waits[*node as usize] == 0);
        let mut free: BinaryHeap<_> = free.map(|node| Reverse((when(node), node))).collect();
        let mut order = Vec::new();
        while let Some(Reverse((_, node))) = free.pop() {
            order.push(node);
            for to in next(node) {
                waits[to as usize] -= 1;
                if waits[to as usize] == 0 {
                    free.push(Reverse((when(to), to)));
                }
            }
        }
        (order.len() == count).then_some(order)
    }

    /// Whether one version of a key is not over before the next one, as the other was written too early:
    /// none if it is over. True if it seems that the other one came first.
    fn conflict(
        &self,
        graph: &With<'_>,
        choices: &Choices,
        key: u32,
        [one, other]: [u32; 2],
    ) -> Option<bool> {
        let versions = &self.keys[key as usize];
        let one = versions.get(one as usize)?;
        let writer = versions[other as usize].writer;
        let is_late = |txn: &&u32| {
            **txn != writer && choices.place(graph.reads(**txn)) > choices.place(writer)
        };
        if let Some(late) = one.readers.iter().find(is_late) {
            return Some(self.is_over(writer, *late));
        }
        let is_early = choices.place(graph.reads(writer)) < choices.place(one.writer);
        is_early.then_some(false)
    }

    /// What follows if one version of a key came before another.
    fn edges(&self, graph: &With<'_>, key: u32, versions: [u32; 2]) -> Vec<(u32, u32)> {
        let [one, other] = versions.map(|at| &self.keys[key as usize][at as usize]);
        let readers = one.readers.iter().filter(|txn| **txn != other.writer);
        let readers = readers.map(|txn| (graph.reads(*txn), other.writer));
        let written = (one.writer, graph.reads(other.writer));
        std::iter::once(written).chain(readers).collect()
    }

    /// Whether one transaction had ended before another one began.
    fn is_over(&self, one: u32, other: u32) -> bool {
        let calls = self.table.calls;
        let [one, other] = [one, other].map(|txn| self.table.txns[txn as usize] as usize);
        calls.ends[one] < calls.begins[other]
    }

    /// By transaction: each key that it wrote, and which version that is.
    fn writes(&self) -> Vec<Vec<(u32, u32)>> {
        let mut writes = vec![Vec::new(); self.graph.txns as usize];
        for (key, versions) in (0..).zip(&self.keys) {
            for (at, version) in (0..).zip(versions) {
                if let Some(own) = writes.get_mut(version.writer as usize) {
                    own.push((key, at));
                }
            }
        }
        writes
    }

    /// Tries a few transactions in all orders. What cannot be ordered alone cannot be ordered with others.
    fn try_all(&self, graph: &With<'_>, nodes: &[u32]) -> Explanation {
        let txns = nodes.iter().map(|node| graph.of(*node));
        let txns: BTreeSet<u32> = txns.filter(|txn| *txn < self.graph.txns).collect();
        let mut txns: Vec<u32> = txns.into_iter().collect();
        if txns.len() > FEW || self.is_possible(&txns, graph) != Some(false) {
            return Explanation::Unknown;
        }
        let mut at = 0;
        while at < txns.len() {
            let without = txns.remove(at);
            if self.is_possible(&txns, graph) != Some(false) {
                txns.insert(at, without);
                at += 1;
            }
        }
        Explanation::Impossible(txns)
    }

    /// Whether these transactions alone have an order; none if that takes too long. With snapshots they begin
    /// and end one by one, and none ends while another one is open that writes the same key.
    fn is_possible(&self, txns: &[u32], graph: &With<'_>) -> Option<bool> {
        let place = |txn: &u32| txns.iter().position(|other| other == txn);
        let (calls, mask) = (self.table.calls, graph.mask);
        let over = |one: u32, other: u32| {
            let is_earlier = one < other;
            let [one, other] = [one, other].map(|txn| self.table.txns[txn as usize]);
            let is_over = calls.ends[one as usize] < calls.begins[other as usize];
            // A session may end one at the moment at which it begins the next.
            let session = is_earlier && calls.process(one) == calls.process(other);
            calls.is_ok(one) && (mask & RT != 0 && is_over || mask & SO != 0 && session)
        };
        let among = |is_one: &dyn Fn(u32) -> bool| {
            let all = (0..txns.len()).filter(|at| is_one(txns[*at]));
            all.fold(0_u32, |all, at| all | 1 << at)
        };
        let before = |is_one: &dyn Fn(u32, u32) -> bool| -> Vec<u32> {
            let all = txns.iter();
            all.map(|txn| among(&|one| is_one(one, *txn))).collect()
        };
        // Who must have ended before each begins, and who must have begun before it ends.
        let first = if graph.snapshots {
            mask & !ANY_RW
        } else {
            mask
        };
        let leads = |one, other, mask| self.graph.leads(one, other, mask);
        let waits = before(&|one, other| leads(one, other, first) || over(one, other));
        let overtakes = before(&|one, other| leads(one, other, mask & ANY_RW));
        // What each reads and what it writes, and who else writes that.
        let mut reads: Vec<Vec<(usize, usize)>> = vec![Vec::new(); txns.len()];
        let mut writes: Vec<Vec<usize>> = vec![Vec::new(); txns.len()];
        let mut rivals = vec![0_u32; txns.len()];
        let mut keys = 0;
        for versions in &self.keys {
            let writers = among(&|txn| versions.iter().any(|version| version.writer == txn));
            if writers == 0 {
                continue;
            }
            for version in versions {
                let writer = match version.writer {
                    NONE => Some(txns.len()),
                    writer => place(&writer),
                };
                let Some(writer) = writer else { continue };
                if writer < txns.len() {
                    writes[writer].push(keys);
                    rivals[writer] |= writers & !(1 << writer);
                }
                for reader in version.readers.iter().filter_map(place) {
                    reads[reader].push((keys, writer));
                }
            }
            keys += 1;
        }
        let start = (0_u32, 0_u32, vec![txns.len(); keys]);
        let mut seen = HashSet::from([start.clone()]);
        let mut open = vec![start];
        while let Some((begun, done, last)) = open.pop() {
            if done.count_ones() as usize == txns.len() {
                return Some(true);
            }
            if seen.len() > STEPS {
                return None;
            }
            for at in (0..txns.len()).filter(|at| done >> at & 1 == 0) {
                let begins = begun >> at & 1 == 0;
                let can = match begins {
                    true => {
                        let mut reads = reads[at].iter();
                        waits[at] & !done == 0 && reads.all(|(key, writer)| last[*key] == *writer)
                    }
                    false => (overtakes[at] & !begun) | (rivals[at] & begun & !done) == 0,
                };
                if can {
                    let mut next = (begun | 1 << at, done, last.clone());
                    if !begins || !graph.snapshots {
                        next.1 |= 1 << at;
                        writes[at].iter().for_each(|key| next.2[*key] = at);
                    }
                    if seen.insert(next.clone()) {
                        open.push(next);
                    }
                }
            }
        }
        Some(false)
    }
}

/// A graph with no other edges than `mask` has.
///
/// With snapshots a transaction is two nodes: its own is where it writes, and one behind all others is
/// where it reads.
struct With<'g> {
    graph: &'g Graph,
    mask: u8,
    snapshots: bool,
}

impl With<'_> {
    /// Where a transaction reads.
    fn reads(&self, txn: u32) -> u32 {
        if self.snapshots && txn != NONE {
            narrow(self.graph.nodes()) + txn
        } else {
            txn
        }
    }

    /// The node of the graph behind one of these.
    fn of(&self, node: u32) -> u32 {
        let first = narrow(self.graph.nodes());
        if node >= first { node - first } else { node }
    }

    /// The successors of a node.
    fn all(&self, node: u32) -> impl Iterator<Item = u32> + '_ {
        let all = (0..).map(move |place| self.next(node, place));
        let all = all.take_while(|to| *to != NONE);
        all.filter(move |to| *to != node)
    }

    /// Where an edge of the graph leads from this node: to the node itself if it is none of its edges.
    fn turn(&self, node: u32, to: u32, kind: u8) -> u32 {
        let (of, txns) = (self.of(node), self.graph.txns);
        let order = self.graph.order(of, kind);
        let reads = node != of;
        let is_anti = kind & ANY_RW != 0;
        if (order | kind & RANGE_RW) & !self.mask != 0
            || self.snapshots && of < txns && reads != is_anti
        {
            return node;
        }
        // What came before was there when a transaction began.
        if to < txns && (order != 0 || kind & (WR | WW) != 0) {
            return self.reads(to);
        }
        to
    }
}

impl Digraph for With<'_> {
    fn nodes(&self) -> usize {
        self.graph.nodes()
            + if self.snapshots {
                self.graph.txns as usize
            } else {
                0
            }
    }

    fn next(&self, node: u32, place: u32) -> u32 {
        let of = self.of(node);
        let mut place = place;
        if of != node {
            if place == 0 {
                return of;
            }
            place -= 1;
        }
        match self.graph.step(of, place) {
            Some((to, kind)) => self.turn(node, to, kind),
            None => NONE,
        }
    }
}
