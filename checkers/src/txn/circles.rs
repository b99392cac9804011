//! Circles: whether there is one of each kind, and the shortest.
//!
//! Whether a level is refuted is a question about strongly connected components, of the graph or of
//! its product with an automaton of two states. Circles with exactly one `rw` are found by asking
//! whether the end of each `rw` leads to its start without another one, for 64 of them at once.
//! Paths are only sought where one is known to exist.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use super::graph::kind::{ANY_RW, ON, RANGE_RW, RT, RW, SO, WR, WW};
use super::graph::{Core, Digraph, NONE, components, narrow};
use super::levels::{Level, Link, Nature, name};
use crate::cores::on_cores;

/// How many circles of each name are kept, the shortest.
const KEPT: usize = 5;

/// In how many components, and from how many edges of each, a shortest circle is sought.
const COMPONENTS: usize = 24;
const STARTS: usize = 24;

/// How many edges all searches together may look at before each takes the first circle.
const ENOUGH: usize = 30_000_000;

/// Which walks count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// All with these kinds of edges.
    Any,
    /// Those without two `rw` in a row.
    Apart,
    /// Those in which every `rw` follows something that makes visible.
    Visible,
}

/// The core times the states of a shape.
struct Product<'c> {
    core: &'c Core,
    mask: u8,
    shape: Shape,
}

impl Product<'_> {
    #[inline]
    fn turn(&self, state: u32, kind: u8) -> Option<u32> {
        if kind & self.mask == 0 {
            return None;
        }
        match (self.shape, kind) {
            (Shape::Any, _) => Some(0),
            (_, ON) => Some(state),
            (Shape::Apart, RW | RANGE_RW) => (state == 0).then_some(1),
            (Shape::Apart, _) => Some(0),
            (Shape::Visible, RW | RANGE_RW) => (state == 1).then_some(0),
            (Shape::Visible, kind) => Some(u32::from(kind != WW)),
        }
    }

    fn states(&self) -> u32 {
        if self.shape == Shape::Any { 1 } else { 2 }
    }
}

impl Digraph for Product<'_> {
    fn nodes(&self) -> usize {
        self.core.nodes.len() * self.states() as usize
    }

    #[inline]
    fn next(&self, node: u32, place: u32) -> u32 {
        let states = self.states();
        let edges = self.core.of(node / states);
        let at = edges.start + place;
        if at >= edges.end {
            return NONE;
        }
        let (to, kind) = self.core.edge(at);
        self.turn(node % states, kind)
            .map_or(node, |state| to * states + state)
    }
}

/// The part of a core in which there are circles of some kinds of edges.
pub(super) fn part(core: &Core, mask: u8) -> Core {
    let (mask, shape) = (mask | ON, Shape::Any);
    let found = components(&Product { core, mask, shape });
    let edges = |node| core.of(node).map(|at| core.edge(at));
    let steps = |node| edges(node).filter(|(_, kind)| kind & mask != 0);
    let mut part = Core::inside(found, core.txns, steps, |node| core.time[node as usize]);
    for node in &mut part.nodes {
        *node = core.nodes[*node as usize];
    }
    part
}

/// The circles that were found, by name.
pub(super) struct Circles<'c> {
    nature: &'c (dyn Fn(u32) -> Nature + Sync),
    pub(super) by_name: BTreeMap<&'static str, Vec<Vec<Link>>>,
    looked: usize,
    /// Who led to each state, and in which search.
    came: Vec<(u32, u32)>,
    search: u32,
}

impl<'c> Circles<'c> {
    /// None yet.
    pub(super) fn new(nature: &'c (dyn Fn(u32) -> Nature + Sync)) -> Self {
        Self {
            nature,
            by_name: BTreeMap::new(),
            looked: 0,
            came: Vec::new(),
            search: 0,
        }
    }

    /// Whether there is no circle that a level forbids, of those that ask for an order of writes.
    pub(super) fn stands(&mut self, core: &Core, level: Level) -> bool {
        let mask = WW | WR | level.order() | ON;
        match level {
            Level::ParallelSnapshot => {
                if self.seek(core, Shape::Any, mask, WW | WR) {
                    return false;
                }
                self.with_one(core, mask, false);
            }
            Level::UpdateSerializable => self.of_updates(core),
            Level::CursorStability => return !self.seek(core, Shape::Any, mask, WW),
            _ => return !self.seek(core, Shape::Apart, mask | ANY_RW, ANY_RW),
        }
        self.by_name.is_empty()
    }

    /// Whether one transaction must come before another at a level of snapshots.
    pub(super) fn leads(&mut self, core: &Core, level: Level, from: u32, to: u32) -> bool {
        let product = Product {
            core,
            mask: WW | WR | ANY_RW | level.order() | ON,
            shape: Shape::Apart,
        };
        // With or without an `rw` at the end.
        self.looked < ENOUGH
            && [0, 1].into_iter().any(|state| {
                let end = to * 2 + state;
                !self.path(&product, from * 2, end).is_empty()
            })
    }

    /// Finds a circle for every level that forbids one that is there. The parts have the circles without
    /// real time, and those without sessions.
    pub(super) fn of(
        [core, of_sessions, of_data]: [&Core; 3],
        nature: &'c (dyn Fn(u32) -> Nature + Sync),
    ) -> Self {
        let has_ranges = core.all().any(|(_, at)| core.edge(at).1 == RANGE_RW);
        let parts = vec![(of_data, 0, 0), (of_sessions, SO, SO), (core, SO | RT, RT)];
        let found = on_cores(parts, |(core, order, label)| {
            let mut circles = Self::new(nature);
            circles.seek_all(core, order, label, has_ranges);
            circles.by_name
        });
        let mut circles = Self::new(nature);
        for circle in found.into_iter().flat_map(BTreeMap::into_values).flatten() {
            circles.keep(circle);
        }
        circles
    }

    /// Finds circles that have one of the orders `label`, if there is one, and others of `order`.
    fn seek_all(&mut self, core: &Core, order: u8, label: u8, has_ranges: bool) {
        let seek = |circles: &mut Self, shape, mask: u8, first: u8| {
            let first = if label == 0 { first } else { label };
            circles.seek(core, shape, mask | order | ON, first)
        };
        if order == 0 {
            let txns = &core.nodes[..core.txns as usize];
            let is_unsure = |txn: &u32| (self.nature)(*txn) == Nature::Unsure;
            if txns.iter().any(is_unsure) {
                let is_sure = |node: u32| txns.get(node as usize).is_none_or(|txn| !is_unsure(txn));
                let sure = core.only(is_sure);
                self.seek(&sure, Shape::Any, WW | ON, WW);
            }
        }
        seek(self, Shape::Any, WW, WW);
        let cyclic = seek(self, Shape::Any, WW | WR, WR);
        if order == 0 {
            self.with_one(core, WW | WR | ON, cyclic);
        }
        seek(self, Shape::Apart, WW | WR | ANY_RW, ANY_RW);
        if order == 0 {
            seek(self, Shape::Visible, WW | WR | ANY_RW, ANY_RW);
            self.of_updates(core);
            // Repeatable read forbids those without reads of ranges.
            seek(self, Shape::Any, WW | WR | RW, RW);
        }
        if order != 0 || has_ranges {
            seek(self, Shape::Any, WW | WR | ANY_RW, RANGE_RW);
        }
    }

    /// Whether a level forbids a circle.
    pub(super) fn breaks(&self, level: Level, circle: &[Link]) -> bool {
        level.breaks(circle, self.nature)
    }

    fn keep(&mut self, mut circle: Vec<Link>) {
        let kept = self.by_name.entry(name(&circle)).or_default();
        // The same circle begins with the same transaction.
        let first = (0..circle.len())
            .min_by_key(|&at| circle[at].0)
            .unwrap_or(0);
        circle.rotate_left(first);
        if !kept.contains(&circle) {
            let place = kept.partition_point(|other| other.len() <= circle.len());
            kept.insert(place, circle);
        }
        // Circles of one name may refute different levels: those that do are not thrown out.
        if kept.len() > KEPT {
            let refuted = |circle: &Vec<Link>| {
                let levels = Level::ALL.iter().enumerate();
                let broken = levels.filter(|(_, level)| level.breaks(circle, self.nature));
                broken.fold(0_u32, |all, (bit, _)| all | 1 << bit)
            };
            let all: Vec<u32> = kept.iter().map(refuted).collect();
            let needless = (0..kept.len()).rev().find(|&at| {
                let others = (0..kept.len()).filter(|other| *other != at);
                all[at] & !others.fold(0, |union, other| union | all[other]) == 0
            });
            if let Some(needless) = needless {
                kept.remove(needless);
            }
        }
    }

    /// Whether there is a circle of that shape, in which case one is kept that has an edge of the
    /// kind `first`, if there is such an edge in a circle.
    fn seek(&mut self, core: &Core, shape: Shape, mask: u8, first: u8) -> bool {
        let product = Product { core, mask, shape };
        let (component, knots) = components(&product);
        if knots.is_empty() {
            return false;
        }
        let states = product.states();
        // By component: how many edges were tried.
        let mut tried: BTreeMap<u32, usize> = BTreeMap::new();
        for (from, at) in core.all().filter(|(from, _)| *from < core.txns) {
            let (to, kind) = core.edge(at);
            if kind & first == 0 {
                continue;
            }
            for state in 0..states {
                let Some(next) = product.turn(state, kind) else {
                    continue;
                };
                let (start, end) = (from * states + state, to * states + next);
                let number = component[start as usize];
                if number != component[end as usize] || start == end {
                    continue;
                }
                let count = tried.len();
                let tries = tried.entry(number).or_insert(0);
                let limit = match self.looked {
                    0..ENOUGH if count <= COMPONENTS => STARTS,
                    0..ENOUGH => 0,
                    _ => 1,
                };
                if *tries >= limit || count > COMPONENTS {
                    continue;
                }
                *tries += 1;
                let path = self.path(&product, end, start);
                let walk = std::iter::once((from, kind)).chain(path);
                self.cut(core, shape, walk.collect());
            }
        }
        true
    }

    /// The links of a shortest path; none if there is no path.
    fn path(&mut self, product: &Product<'_>, from: u32, to: u32) -> Vec<Link> {
        let states = product.states();
        let room = (product.core.nodes.len() * 2).max(self.came.len());
        self.came.resize(room, (0, 0));
        self.search += 1;
        self.came[from as usize] = (from, self.search);
        let mut queue = VecDeque::from([from]);
        // What a joint or a barrier leads to is as near as itself.
        while let Some(node) = queue.pop_front()
            && node != to
        {
            for at in product.core.of(node / states) {
                self.looked += 1;
                let (next, kind) = product.core.edge(at);
                let Some(state) = product.turn(node % states, kind) else {
                    continue;
                };
                let next = next * states + state;
                if self.came[next as usize].1 == self.search {
                    continue;
                }
                self.came[next as usize] = (node, self.search);
                if next / states >= product.core.txns {
                    queue.push_front(next);
                } else {
                    queue.push_back(next);
                }
            }
        }
        let mut links = Vec::new();
        let mut node = to;
        if self.came[to as usize].1 != self.search {
            return links;
        }
        while node != from {
            let (before, _) = self.came[node as usize];
            let txn = before / states;
            if txn < product.core.txns {
                // Of several reasons the first: it makes the worst anomaly.
                let edges = product.core.of(txn).map(|at| product.core.edge(at));
                let edges = edges.filter(|(next, kind)| {
                    let state = product.turn(before % states, *kind);
                    *next == node / states && state == Some(node % states)
                });
                links.push((txn, edges.map(|(_, kind)| kind).min().unwrap_or(0)));
            }
            node = before;
        }
        links.reverse();
        links
    }

    /// Cuts a closed walk where it meets a transaction twice, until it is a circle.
    fn cut(&mut self, core: &Core, shape: Shape, mut walk: Vec<Link>) {
        let counts = |walk: &[Link]| {
            let before = walk.iter().cycle().skip(walk.len() - 1);
            let mut pairs = before
                .zip(walk)
                .map(|((_, before), (_, kind))| (*before, *kind));
            match shape {
                Shape::Any => true,
                Shape::Apart => {
                    pairs.all(|(before, kind)| before & ANY_RW == 0 || kind & ANY_RW == 0)
                }
                Shape::Visible => {
                    pairs.all(|(before, kind)| kind & ANY_RW == 0 || before & (WW | ANY_RW) == 0)
                }
            }
        };
        loop {
            let mut places: BTreeMap<u32, usize> = BTreeMap::new();
            let again = (walk.iter().enumerate())
                .find_map(|(at, (txn, _))| places.insert(*txn, at).map(|from| (from, at)));
            let Some((from, to)) = again else {
                break;
            };
            // One of the two parts is of the same shape, as the ends of only one can clash.
            let inner: Vec<Link> = walk.drain(from..to).collect();
            if !counts(&walk) || counts(&inner) && inner.len() < walk.len() {
                walk = inner;
            }
        }
        for (txn, _) in &mut walk {
            *txn = core.nodes[*txn as usize];
        }
        self.keep(walk);
    }

    /// Circles with exactly one `rw`, the others being of `mask`.
    fn with_one(&mut self, core: &Core, mask: u8, cyclic: bool) {
        let product = Product {
            core,
            mask,
            shape: Shape::Any,
        };
        let ends = |(from, at): (u32, u32)| {
            let (to, kind) = core.edge(at);
            (kind & ANY_RW != 0).then_some((from, to, kind))
        };
        let found: Vec<(u32, u32, u8)> = if cyclic {
            // The levels that this would refute are refuted: some are sought to be named.
            let (component, _) = components(&product);
            let same = |(from, to, _): &(u32, u32, u8)| {
                component[*from as usize] == component[*to as usize]
            };
            core.all()
                .filter_map(ends)
                .filter(same)
                .take(STARTS)
                .collect()
        } else {
            let edges: Vec<(u32, u32, u8)> = core.all().filter_map(ends).collect();
            let order = Order::of(core, mask);
            let queries = edges.iter().map(|&(from, to, _)| (vec![to], vec![from]));
            let reached = order.reach(core, mask, queries);
            reached.into_iter().map(|query| edges[query]).collect()
        };
        for (from, to, kind) in found {
            let path = self.path(&product, to, from);
            let walk = std::iter::once((from, kind)).chain(path);
            self.cut(core, Shape::Any, walk.collect());
        }
    }

    /// Circles of transactions that write, and at most one that does not.
    fn of_updates(&mut self, core: &Core) {
        let mask = WW | WR | ANY_RW | ON;
        let txns = core.nodes[..core.txns as usize].iter();
        let reads: Vec<bool> = txns
            .map(|txn| (self.nature)(*txn) == Nature::Reads)
            .collect();
        let only = core.only(|node| reads.get(node as usize) != Some(&true));
        if self.seek(&only, Shape::Any, mask, mask) {
            return;
        }
        let product = Product {
            core: &only,
            mask,
            shape: Shape::Any,
        };
        // Whether what replaced something that a reader saw leads back to it.
        let readers: Vec<u32> = (0..core.txns).filter(|txn| reads[*txn as usize]).collect();
        let replaced = |txn: u32| {
            let edges = core.of(txn).map(|at| core.edge(at));
            edges.filter(|(_, kind)| kind & ANY_RW != 0)
        };
        let queries = readers.iter();
        let queries = queries.map(|&txn| (replaced(txn).map(|(to, _)| to).collect(), vec![txn]));
        let order = Order::of(&only, mask);
        for query in order.reach(&only, mask, queries) {
            let reader = readers[query];
            let mut walks = replaced(reader).map(|(next, kind)| {
                let path = self.path(&product, next, reader);
                (!path.is_empty()).then(|| [vec![(reader, kind)], path].concat())
            });
            if let Some(walk) = walks.find_map(|walk| walk) {
                self.cut(core, Shape::Any, walk);
            }
        }
    }
}

/// An order of the nodes of a graph without circles, near that of time.
pub(super) struct Order {
    place: Vec<u32>,
    nodes: Vec<u32>,
}

impl Order {
    /// The nodes in that order.
    pub(super) fn nodes(&self) -> &[u32] {
        &self.nodes
    }

    /// The order by the edges of `mask`.
    pub(super) fn of(core: &Core, mask: u8) -> Self {
        let mut waits = vec![0_u32; core.nodes.len()];
        let next = |node: u32| {
            let edges = core.of(node).map(|at| core.edge(at));
            edges.filter(|(_, kind)| kind & mask != 0).map(|(to, _)| to)
        };
        let all = || 0..narrow(core.nodes.len());
        for node in all() {
            for to in next(node) {
                waits[to as usize] += 1;
            }
        }
        let free = all().filter(|node| waits[*node as usize] == 0);
        let entry = |node: u32| Reverse((core.time[node as usize], node));
        let mut free: BinaryHeap<_> = free.map(entry).collect();
        let mut place = vec![NONE; core.nodes.len()];
        let mut nodes = Vec::new();
        while let Some(Reverse((_, node))) = free.pop() {
            place[node as usize] = narrow(nodes.len());
            nodes.push(node);
            for to in next(node) {
                waits[to as usize] -= 1;
                if waits[to as usize] == 0 {
                    free.push(entry(to));
                }
            }
        }
        Self { place, nodes }
    }

    /// The numbers of some queries of which a first node leads to a second one, or is one; at least
    /// one if there is any.
    ///
    /// **Cost**: for 64 queries the edges between the first and the last of their nodes.
    pub(super) fn reach(
        &self,
        core: &Core,
        mask: u8,
        queries: impl Iterator<Item = (Vec<u32>, Vec<u32>)>,
    ) -> Vec<usize> {
        let places = |nodes: Vec<u32>| -> Vec<u32> {
            let places = nodes.iter().map(|node| self.place[*node as usize]);
            places.filter(|place| *place != NONE).collect()
        };
        /// First and last place, number, from, to.
        type Open = (u32, u32, usize, Vec<u32>, Vec<u32>);
        let mut open: Vec<Open> = Vec::new();
        for (number, (from, to)) in queries.enumerate() {
            let (from, to) = (places(from), places(to));
            if let (Some(&first), Some(&last)) = (from.iter().min(), to.iter().max())
                && first <= last
            {
                open.push((first, last, number, from, to));
            }
        }
        open.sort_unstable();
        let mut bits = vec![0_u64; self.nodes.len()];
        let mut found = Vec::new();
        for batch in open.chunks(64) {
            let first = batch[0].0 as usize;
            let last = batch.iter().map(|query| query.1).max().unwrap_or(0) as usize;
            for (bit, query) in batch.iter().enumerate() {
                for &place in &query.3 {
                    bits[place as usize] |= 1 << bit;
                }
            }
            for place in first..=last {
                let set = bits[place];
                if set == 0 {
                    continue;
                }
                for at in core.of(self.nodes[place]) {
                    let (to, kind) = core.edge(at);
                    let to = self.place[to as usize];
                    if kind & mask != 0 && to != NONE && to as usize <= last {
                        bits[to as usize] |= set;
                    }
                }
            }
            for (bit, query) in batch.iter().enumerate() {
                if query
                    .4
                    .iter()
                    .any(|&place| bits[place as usize] >> bit & 1 == 1)
                {
                    found.push(query.2);
                }
            }
            // Sources may lie behind the last target.
            for query in batch {
                for &place in &query.3 {
                    bits[place as usize] = 0;
                }
            }
            bits[first..=last].fill(0);
            if found.len() >= KEPT {
                break;
            }
        }
        found
    }
}
