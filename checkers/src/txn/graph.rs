//! Who must come before whom: transactions as nodes, with the order of sessions and real time
//! implied, and strongly connected components without recursion.
//!
//! Besides transactions there are two kinds of nodes that only save edges. A **joint** stands
//! between many readers and many writers. A **barrier** stands for a moment: what ended before it
//! leads to it, and it leads to what began after it and to the next barrier.

pub(super) use crate::by_key::narrow;
use crate::calls::{Calls, NEVER};
use crate::cores::on_cores;
use crate::history::Kind;
use crate::sorting::grouped;

/// No node, and no successor at that place.
pub(crate) const NONE: u32 = u32::MAX;

/// Why one transaction comes before another: a bit for each kind.
pub(super) mod kind {
    /// The later one replaced what the earlier one wrote.
    pub(in crate::txn) const WW: u8 = 1;
    /// The later one read what the earlier one wrote.
    pub(in crate::txn) const WR: u8 = 2;
    /// The later one replaced what the earlier one read.
    pub(in crate::txn) const RW: u8 = 4;
    /// The later one wrote a key that was missing from a range which the earlier one read. Adya calls
    /// this a predicate anti-dependency, and the one before an item anti-dependency.
    pub(in crate::txn) const RANGE_RW: u8 = 8;
    /// Both kinds of anti-dependency.
    pub(in crate::txn) const ANY_RW: u8 = RW | RANGE_RW;
    /// From a joint or a barrier: the reason is that of the edge that led there.
    pub(in crate::txn) const ON: u8 = 16;
    /// One session did both.
    pub(in crate::txn) const SO: u8 = 32;
    /// The earlier one was over before the later one began.
    pub(in crate::txn) const RT: u8 = 64;
}

const PLACE: u32 = (1 << 30) - 1;

/// How often moments are looked for that fit all edges.
const ROUNDS: usize = 50;

/// An edge as it is collected. The kind is one of the first four, or [`ON`](kind::ON) from a joint.
#[derive(Clone, Copy)]
pub(super) struct Edge {
    from: u32,
    /// The node, and in the highest two bits the kind.
    to: u32,
}

impl Edge {
    #[inline]
    pub(super) fn new(from: u32, to: u32, kind: u8) -> Self {
        let to = to | (kind.trailing_zeros() & 3) << 30;
        Self { from, to }
    }
}

/// A graph whose edges are asked for one by one.
pub(crate) trait Digraph {
    /// How many nodes there are.
    fn nodes(&self) -> usize;
    /// The successor at that place; [`NONE`] after the last. The node itself where there is none
    /// at that place, but perhaps at a later one.
    fn next(&self, node: u32, place: u32) -> u32;
}

/// All transactions of a history.
pub(super) struct Graph {
    /// How many transactions there are.
    pub(super) txns: u32,
    joints: u32,
    starts: Vec<u32>,
    edges: Vec<u32>,
    /// The next transaction of the session.
    session: Vec<u32>,
    /// The first barrier after its end.
    after: Vec<u32>,
    /// The first transaction that began after each barrier.
    barriers: Vec<u32>,
}

impl Graph {
    /// Of the edges that each core collected.
    pub(super) fn new(calls: &Calls, txns: &[u32], joints: u32, edges: &[Vec<Edge>]) -> Self {
        let count = narrow(txns.len()) + joints;
        let edges = edges.iter().flatten().map(|edge| (edge.from, edge.to));
        let (starts, edges) = grouped(count, edges);
        let (after, barriers) = match calls.has_order() {
            true => barriers(calls, txns),
            false => (vec![NONE; txns.len()], Vec::new()),
        };
        Self {
            txns: narrow(txns.len()),
            joints,
            starts,
            edges,
            session: sessions(calls, txns),
            after,
            barriers,
        }
    }

    /// What a session did after a transaction; [`NONE`] if nothing.
    pub(super) fn next_of_session(&self, txn: u32) -> u32 {
        self.session[txn as usize]
    }

    fn first_barrier(&self) -> u32 {
        self.txns + self.joints
    }

    /// The successor at a place, with its kind.
    #[inline]
    pub(super) fn step(&self, node: u32, place: u32) -> Option<(u32, u8)> {
        let first = self.first_barrier();
        if node < first {
            let from = self.starts[node as usize] + place;
            let end = self.starts[node as usize + 1];
            if from < end {
                let edge = self.edges[from as usize];
                let is_joint = node >= self.txns;
                let kind = if is_joint {
                    kind::ON
                } else {
                    1 << (edge >> 30)
                };
                return Some((edge & PLACE, kind));
            }
            if node >= self.txns {
                return None;
            }
            let next = self.session[node as usize];
            let barrier = self.after[node as usize];
            return match from - end {
                0 if next != NONE => Some((next, kind::SO)),
                0 | 1 if barrier != NONE && from - end == u32::from(next != NONE) => {
                    Some((first + barrier, kind::RT))
                }
                _ => None,
            };
        }
        let barrier = (node - first) as usize;
        let begins = self.barriers[barrier] + place;
        let end = *self.barriers.get(barrier + 1).unwrap_or(&self.txns);
        if begins < end {
            return Some((begins, kind::ON));
        }
        let last = barrier + 1 == self.barriers.len();
        (begins == end && !last).then_some((node + 1, kind::ON))
    }

    /// Which order, that of a session or of real time, an edge from a node stands for.
    pub(super) fn order(&self, node: u32, kind: u8) -> u8 {
        if node < self.first_barrier() {
            kind & (kind::SO | kind::RT)
        } else {
            kind::RT
        }
    }

    /// The first transaction that is about as late as a node.
    pub(super) fn when(&self, node: u32) -> u32 {
        match node {
            barrier if barrier >= self.first_barrier() => {
                self.barriers[(barrier - self.first_barrier()) as usize]
            }
            joint if joint >= self.txns => {
                // Joints lead to transactions in the end.
                let steps = (0..).map_while(|at| self.step(joint, at));
                steps.map(|(to, _)| to).min().map_or(0, |to| self.when(to))
            }
            txn => txn,
        }
    }

    /// Whether it comes before another one by reading or writing.
    pub(super) fn has_data_edges(&self, txn: u32) -> bool {
        self.starts[txn as usize] < self.starts[txn as usize + 1]
    }

    /// Whether one transaction comes before another for something that they read or wrote, by an
    /// edge of `mask`.
    pub(super) fn leads(&self, one: u32, other: u32, mask: u8) -> bool {
        let edges = self.starts[one as usize]..self.starts[one as usize + 1];
        edges.into_iter().any(|at| {
            let edge = self.edges[at as usize];
            edge & PLACE == other && mask >> (edge >> 30) & 1 == 1
        })
    }

    /// The part in which there are circles: none if there is no circle at all.
    pub(super) fn core(&self) -> Option<Core> {
        let found = components(self);
        if found.1.is_empty() {
            return None;
        }
        let steps = |node| (0..).map_while(move |at| self.step(node, at));
        Some(Core::inside(found, self.txns, steps, |node| {
            self.when(node)
        }))
    }
}

impl Digraph for Graph {
    fn nodes(&self) -> usize {
        self.first_barrier() as usize + self.barriers.len()
    }

    #[inline]
    fn next(&self, node: u32, place: u32) -> u32 {
        if node < self.first_barrier() {
            let at = self.starts[node as usize] + place;
            if at < self.starts[node as usize + 1] {
                return self.edges[at as usize] & PLACE;
            }
        }
        self.step(node, place).map_or(NONE, |(to, _)| to)
    }
}

/// A moment of its own for each transaction, between its start and its end, such that every edge leads to a
/// later moment; of equal ones the first transaction is first. If there are such moments, there is no circle.
///
/// **Cost**: linear. Few edges are looked at twice, as most transactions had ended before those that
/// depend on them began.
pub(super) fn moments(
    calls: &Calls,
    txns: &[u32],
    joints: u32,
    edges: &[Vec<Edge>],
) -> Option<Vec<u64>> {
    if !calls.has_order() {
        return None;
    }
    let nodes = txns.len() + joints as usize;
    let (mut begins, mut ends) = (vec![0; nodes], vec![NEVER; nodes]);
    for (txn, call) in txns.iter().map(|call| *call as usize).enumerate() {
        begins[txn] = calls.begins[call];
        if calls.outcome[call] == Kind::Ok {
            ends[txn] = calls.ends[call];
        }
    }
    let is_open = |edge: &Edge| ends[edge.from as usize] >= begins[(edge.to & PLACE) as usize];
    let open = on_cores(edges.iter().collect(), |edges| {
        edges.iter().copied().filter(is_open).collect::<Vec<Edge>>()
    });
    let sessions = (0..).zip(sessions(calls, txns));
    let sessions = sessions.filter(|(_, next)| *next != NONE);
    let sessions = sessions.map(|(txn, next)| Edge::new(txn, next, kind::WW));
    let open = [open.concat(), sessions.filter(is_open).collect()].concat();
    // The first moment of each: the higher half is a time of the history.
    let mut moments: Vec<u64> = begins.iter().map(|time| u64::from(*time) << 32).collect();
    for _ in 0..ROUNDS {
        let mut is_moved = false;
        for edge in &open {
            let (least, to) = (moments[edge.from as usize] + 1, (edge.to & PLACE) as usize);
            if moments[to] < least {
                if least >> 32 > u64::from(ends[to]) {
                    return None;
                }
                moments[to] = least;
                is_moved = true;
            }
        }
        if !is_moved {
            return Some(moments);
        }
    }
    None
}

/// For each transaction the next one of its session. A session ends with an unknown outcome.
fn sessions(calls: &Calls, txns: &[u32]) -> Vec<u32> {
    let mut next = vec![NONE; txns.len()];
    let mut last: Vec<u32> = Vec::new();
    for (txn, &call) in (0..).zip(txns) {
        if !calls.is_ok(call) && calls.ends[call as usize] != NEVER {
            continue;
        }
        let process = calls.process_place(call) as usize;
        if process >= last.len() {
            last.resize((process + 1).next_power_of_two(), NONE);
        }
        let before = std::mem::replace(&mut last[process], txn);
        if before != NONE {
            next[before as usize] = txn;
        }
    }
    next
}

/// For each transaction that was acknowledged the first barrier after its end; and for each barrier the first
/// transaction that began after it.
fn barriers(calls: &Calls, txns: &[u32]) -> (Vec<u32>, Vec<u32>) {
    let ended = |call: u32| calls.is_ok(call).then(|| calls.ends[call as usize]);
    let ends = txns.iter().filter_map(|&call| ended(call));
    let begins = txns.iter().map(|&call| calls.begins[call as usize]);
    let ranks = ends.clone().chain(begins).max().unwrap_or(0) as usize + 1;
    // For each moment: whether something ended then, and later the barrier after it.
    let mut at = vec![NONE; ranks];
    for end in ends {
        at[end as usize] = 0;
    }
    let mut barriers = Vec::new();
    let mut waiting = 0;
    for (txn, &call) in (0..).zip(txns) {
        let begins = calls.begins[call as usize] as usize;
        let (mut any, this) = (false, narrow(barriers.len()));
        for end in &mut at[waiting..begins.max(waiting)] {
            any |= *end != NONE;
            *end = this;
        }
        waiting = begins.max(waiting);
        if any {
            barriers.push(txn);
        }
    }
    at[waiting..].fill(NONE);
    let after = |&call: &u32| ended(call).map_or(NONE, |end| at[end as usize]);
    (txns.iter().map(after).collect(), barriers)
}

/// The component of each node, and the nodes of all components of two or more.
///
/// Components are numbered such that edges between them lead to higher numbers.
///
/// **Cost**: linear; 4 bytes a node, and at most 16 more.
///
/// **Source**: Pearce, "A space-efficient algorithm for finding strongly connected components",
/// 2016, without recursion.
pub(crate) fn components(graph: &impl Digraph) -> (Vec<u32>, Vec<u32>) {
    struct Frame {
        node: u32,
        place: u32,
        root: bool,
    }
    let count = graph.nodes();
    let mut number = vec![0_u32; count];
    let mut path: Vec<Frame> = Vec::new();
    let (mut open, mut knots) = (Vec::new(), Vec::new());
    let (mut index, mut component) = (1, narrow(count) + 1);
    // Most edges lead to later nodes. Beginning with the last ones keeps the path short.
    for start in (0..narrow(count)).rev() {
        if number[start as usize] != 0 {
            continue;
        }
        number[start as usize] = index;
        index += 1;
        path.push(Frame {
            node: start,
            place: 0,
            root: true,
        });
        while let Some(frame) = path.last_mut() {
            let node = frame.node;
            let next = graph.next(node, frame.place);
            if next != NONE {
                let seen = number[next as usize];
                if seen == 0 {
                    // The place is looked at again once all behind it is known.
                    number[next as usize] = index;
                    index += 1;
                    path.push(Frame {
                        node: next,
                        place: 0,
                        root: true,
                    });
                    continue;
                }
                if seen < number[node as usize] {
                    number[node as usize] = seen;
                    frame.root = false;
                }
                frame.place += 1;
                continue;
            }
            if frame.root {
                index -= 1;
                let alone = knots.len();
                while let Some(&other) = open.last()
                    && number[node as usize] <= number[other as usize]
                {
                    open.pop();
                    knots.push(other);
                    number[other as usize] = component;
                    index -= 1;
                }
                if knots.len() > alone {
                    knots.push(node);
                }
                number[node as usize] = component;
                component -= 1;
            } else {
                open.push(node);
            }
            path.pop();
        }
    }
    (number, knots)
}

impl Digraph for Core {
    fn nodes(&self) -> usize {
        self.nodes.len()
    }

    #[inline]
    fn next(&self, node: u32, place: u32) -> u32 {
        let edges = self.of(node);
        let at = edges.start + place;
        if at < edges.end {
            self.edges[at as usize].0
        } else {
            NONE
        }
    }
}

/// The nodes that are in circles, with the edges between them.
pub(super) struct Core {
    /// How many of its nodes are transactions: the first ones.
    pub(super) txns: u32,
    /// Their numbers in the whole graph.
    pub(super) nodes: Vec<u32>,
    /// Roughly when each node is, so that neighbours are near each other.
    pub(super) time: Vec<u32>,
    starts: Vec<u32>,
    edges: Vec<(u32, u8)>,
}

impl Core {
    /// The components of two nodes or more of a graph with so many transactions.
    pub(super) fn inside<I: Iterator<Item = (u32, u8)>>(
        (component, mut knots): (Vec<u32>, Vec<u32>),
        txns: u32,
        steps: impl Fn(u32) -> I,
        when: impl Fn(u32) -> u32,
    ) -> Self {
        knots.sort_unstable();
        let mut place = vec![NONE; component.len()];
        for (at, node) in (0..).zip(&knots) {
            place[*node as usize] = at;
        }
        let (mut starts, mut edges) = (vec![0], Vec::new());
        for &node in &knots {
            edges.extend(steps(node).filter_map(|(to, kind)| {
                let inside = component[to as usize] == component[node as usize];
                inside.then(|| (place[to as usize], kind))
            }));
            starts.push(narrow(edges.len()));
        }
        Self {
            txns: narrow(knots.partition_point(|node| *node < txns)),
            time: knots.iter().map(|node| when(*node)).collect(),
            nodes: knots,
            starts,
            edges,
        }
    }

    /// Of transactions alone, with these edges.
    pub(super) fn made(txns: u32, edges: impl Iterator<Item = (u32, u32, u8)> + Clone) -> Self {
        let (starts, mut edges) = grouped(txns, edges.map(|(from, to, kind)| (from, (to, kind))));
        for of_one in starts.windows(2) {
            edges[of_one[0] as usize..of_one[1] as usize].sort_unstable();
        }
        Self {
            txns,
            nodes: (0..txns).collect(),
            time: (0..txns).collect(),
            starts,
            edges,
        }
    }

    /// The places of a node's edges.
    #[inline]
    pub(super) fn of(&self, node: u32) -> std::ops::Range<u32> {
        self.starts[node as usize]..self.starts[node as usize + 1]
    }

    /// Where the edge at that place leads, and its kind.
    #[inline]
    pub(super) fn edge(&self, at: u32) -> (u32, u8) {
        self.edges[at as usize]
    }

    /// All edges: where they come from, and their places.
    pub(super) fn all(&self) -> impl Iterator<Item = (u32, u32)> + Clone {
        (0..narrow(self.nodes.len())).flat_map(|node| self.of(node).map(move |at| (node, at)))
    }

    /// The same with more edges by writing.
    pub(super) fn with(&self, more: &[(u32, u32)]) -> Self {
        let own = self.all().map(|(from, at)| (from, self.edge(at)));
        let own = own.map(|(from, (to, kind))| (from, to, kind));
        let more = more.iter().map(|&(from, to)| (from, to, kind::WW));
        Self {
            txns: self.txns,
            nodes: self.nodes.clone(),
            time: self.time.clone(),
            ..Self::made(narrow(self.nodes.len()), own.chain(more))
        }
    }

    /// The same nodes with the edges from those that are `allowed`.
    pub(super) fn only(&self, allowed: impl Fn(u32) -> bool) -> Self {
        let mut only = Self {
            txns: self.txns,
            nodes: self.nodes.clone(),
            time: self.time.clone(),
            starts: vec![0],
            edges: Vec::new(),
        };
        for node in 0..narrow(self.nodes.len()) {
            if allowed(node) {
                only.edges.extend(self.of(node).map(|at| self.edge(at)));
            }
            only.starts.push(narrow(only.edges.len()));
        }
        only
    }
}
