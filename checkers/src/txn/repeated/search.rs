//! The search for one order of some transactions.
//!
//! Transactions are numbered by their position among those. Each has a node for its snapshot and one for its
//! commit; at a serial level they are the same node.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use rustc_hash::FxHashMap;

use super::{Registers, Version};
use crate::Budget;
use crate::txn::Level;
use crate::txn::choices::{Choices, Way};
use crate::txn::graph::{NONE, narrow};
use crate::txn::versions::Explanation;

struct Problem<'p> {
    all: &'p Registers<'p>,
    txns: &'p [u32],
    /// Nodes for each transaction.
    width: u32,
    /// Only reads whose possible writers are all here: so a subset never has more constraints.
    reads: Vec<Vec<Version>>,
}

struct Search<'p> {
    problem: &'p Problem<'p>,
    choices: Choices,
    orders: FxHashMap<(u32, u32), Way>,
    /// By read: each possible writer, and the way that selects it.
    sources: FxHashMap<(u32, Version), Vec<(u32, Way)>>,
}

/// The ways of which one is needed, and the nodes that show it.
type Clause = (Vec<Way>, Vec<u32>);

/// If there is no order, the transactions in the result are only a guess at the cause.
pub(super) fn solve(
    all: &Registers<'_>,
    txns: &[u32],
    level: Level,
    budget: &Budget,
) -> Explanation {
    let is_here = |txn: u32| txn == NONE || txns.binary_search(&txn).is_ok();
    let mut is_closed: FxHashMap<Version, bool> = FxHashMap::default();
    let reads = txns.iter().map(|&txn| {
        let reads = all.reads[txn as usize].iter().copied();
        reads
            .filter(|read| {
                *is_closed
                    .entry(*read)
                    .or_insert_with(|| all.sources(txn, *read).all(is_here))
            })
            .collect()
    });
    let problem = Problem {
        all,
        txns,
        width: 2 - u32::from(level.is_serial()),
        reads: reads.collect(),
    };
    let edges = problem.edges(level);
    let Some(order) = problem.order(&edges) else {
        return Explanation::Impossible(Vec::new());
    };
    let choices = Choices::new(order, |node| edges[node as usize].iter().copied());
    Search {
        problem: &problem,
        choices,
        orders: FxHashMap::default(),
        sources: FxHashMap::default(),
    }
    .replay(budget)
}

impl Problem<'_> {
    fn begin(&self, txn: u32) -> u32 {
        txn * self.width
    }

    fn commit(&self, txn: u32) -> u32 {
        (txn + 1) * self.width - 1
    }

    fn call(&self, txn: u32) -> u32 {
        self.all.table.txns[self.txns[txn as usize] as usize]
    }

    fn sources(&self, txn: u32, read: Version) -> impl Iterator<Item = u32> {
        let sources = self.all.sources(self.txns[txn as usize], read);
        sources.map(|source| self.txns.binary_search(&source).map_or(NONE, narrow))
    }

    fn only_source(&self, txn: u32, read: Version) -> Option<u32> {
        let mut sources = self.sources(txn, read);
        sources.next().filter(|_| sources.next().is_none())
    }

    /// What holds in every order. Real time is a chain of further nodes, one for each invocation.
    fn edges(&self, level: Level) -> Vec<Vec<u32>> {
        let (table, count) = (self.all.table, narrow(self.txns.len()));
        let (calls, invocation) = (table.calls, |txn: u32| self.begin(count) + txn);
        let mut edges =
            vec![Vec::new(); invocation(if level.needs_time() { count } else { 0 }) as usize];
        let mut edge = |from: u32, to: u32| edges[from as usize].extend((from != to).then_some(to));
        let mut sessions: FxHashMap<u32, u32> = FxHashMap::default();
        for txn in 0..count {
            let (call, begin) = (self.call(txn), self.begin(txn));
            edge(begin, self.commit(txn));
            let previous = sessions
                .insert(calls.process_place(call), txn)
                .filter(|_| level.order() != 0);
            let writers = self.reads[txn as usize]
                .iter()
                .filter_map(|read| self.only_source(txn, *read));
            for earlier in writers.chain(previous).filter(|txn| *txn != NONE) {
                edge(self.commit(earlier), begin);
            }
            if level.needs_time() {
                edge(invocation(txn), begin);
                edge(invocation(txn.saturating_sub(1)), invocation(txn));
                let overlaps = |other: &u32| {
                    calls.begins[table.txns[*other as usize] as usize] <= calls.ends[call as usize]
                };
                let next = narrow(self.txns.partition_point(overlaps));
                if next < count {
                    edge(self.commit(txn), invocation(next));
                }
            }
        }
        edges
    }

    /// A topological order close to that of the invocations; none if there is a cycle.
    fn order(&self, edges: &[Vec<u32>]) -> Option<Vec<u32>> {
        let mut waits = vec![0_u32; edges.len()];
        edges
            .iter()
            .flatten()
            .for_each(|to| waits[*to as usize] += 1);
        let rank = |node: u32| Reverse((node < self.begin(narrow(self.txns.len())), node));
        let free = (0..narrow(edges.len())).filter(|node| waits[*node as usize] == 0);
        let (mut free, mut order): (BinaryHeap<_>, _) = (free.map(rank).collect(), Vec::new());
        while let Some(Reverse((_, node))) = free.pop() {
            order.push(node);
            for &to in &edges[node as usize] {
                waits[to as usize] -= 1;
                free.extend((waits[to as usize] == 0).then(|| rank(to)));
            }
        }
        (order.len() == edges.len()).then_some(order)
    }
}

impl Search<'_> {
    fn replay(mut self, budget: &Budget) -> Explanation {
        let problem = self.problem;
        // By key: its last writer and value.
        let mut state = vec![(NONE, NONE); problem.all.table.keys.len()];
        let (mut undo, mut place) = (Vec::new(), 0);
        while let Some(&node) = self.choices.order().get(place as usize) {
            let txn = node / problem.width;
            let own = problem.txns.get(txn as usize);
            let reads = own
                .filter(|_| node == problem.begin(txn))
                .map_or(&[][..], |_| &problem.reads[txn as usize]);
            let writes = own
                .filter(|_| node == problem.commit(txn))
                .map_or(&[][..], |own| &problem.all.writes[*own as usize]);
            let wrong = reads
                .iter()
                .find_map(|read| self.wrong_read(txn, *read, state[read.0 as usize]));
            let wrong = wrong.or_else(|| {
                writes
                    .iter()
                    .find_map(|write| self.overlap(txn, state[write.0 as usize].0))
            });
            let Some((ways, nodes)) = wrong else {
                for &(key, value) in writes {
                    undo.push((
                        place,
                        key,
                        std::mem::replace(&mut state[key as usize], (txn, value)),
                    ));
                }
                place += 1;
                continue;
            };
            if !budget.allows(self.choices.bytes()) {
                return Explanation::Unknown;
            }
            if let Err(nodes) = self.choices.require(ways, nodes) {
                let txns = nodes
                    .iter()
                    .flatten()
                    .filter_map(|node| problem.txns.get((node / problem.width) as usize));
                return Explanation::Impossible(
                    txns.copied().collect::<BTreeSet<_>>().into_iter().collect(),
                );
            }
            place = place.min(self.choices.first_moved());
            while let Some((_, key, before)) = undo.pop_if(|one| one.0 >= place) {
                state[key as usize] = before;
            }
        }
        Explanation::Exists
    }

    fn wrong_read(&mut self, txn: u32, read: Version, (last, value): (u32, u32)) -> Option<Clause> {
        let problem = self.problem;
        if value == read.1 || last == NONE && problem.all.is_initial(read) {
            return None;
        }
        let (reader, choices) = (problem.begin(txn), &mut self.choices);
        let node = |source: u32| (source != NONE).then(|| problem.commit(source));
        let (source, selected) = if let Some(source) = problem.only_source(txn, read) {
            (source, None)
        } else {
            let sources = self.sources.entry((txn, read)).or_insert_with(|| {
                let edge = |source| {
                    node(source)
                        .map(|writer| (writer, reader))
                        .into_iter()
                        .collect()
                };
                problem
                    .sources(txn, read)
                    .map(|source| (source, choices.add([edge(source), Vec::new()])))
                    .collect()
            });
            let Some(&(source, way)) = sources.iter().find(|(_, way)| choices.is_taken(*way))
            else {
                let place = |source| node(source).map_or(0, |writer| choices.place(writer));
                sources.sort_by_key(|(source, _)| place(*source).abs_diff(choices.place(reader)));
                let nodes = sources
                    .iter()
                    .filter_map(|(source, _)| node(*source))
                    .chain([reader]);
                return Some((
                    sources.iter().map(|(_, way)| *way).collect(),
                    nodes.collect(),
                ));
            };
            (source, Some(way))
        };
        let between = problem.commit(last);
        let earlier = node(source).map(|writer| (between, writer));
        let (mut ways, nodes) =
            self.one_of(earlier.into_iter().chain([(reader, between)]).collect());
        ways.extend(selected.map(|way| way ^ 1));
        Some((ways, nodes))
    }

    /// Of two writers of a key, one commits before the other takes its snapshot.
    fn overlap(&mut self, txn: u32, last: u32) -> Option<Clause> {
        let problem = self.problem;
        let overlaps = last != NONE
            && self.choices.place(problem.commit(last)) > self.choices.place(problem.begin(txn));
        overlaps.then(|| {
            self.one_of(
                [(last, txn), (txn, last)]
                    .map(|(one, other)| (problem.commit(one), problem.begin(other)))
                    .to_vec(),
            )
        })
    }

    /// Prefers the edge that changes the order least.
    fn one_of(&mut self, mut edges: Vec<(u32, u32)>) -> Clause {
        edges.sort_by_key(|edge| {
            self.choices
                .place(edge.0)
                .abs_diff(self.choices.place(edge.1))
        });
        let ways = edges.iter().map(|&(from, to)| {
            let (low, high) = (from.min(to), from.max(to));
            let way = self
                .orders
                .entry((low, high))
                .or_insert_with(|| self.choices.add([vec![(low, high)], vec![(high, low)]]));
            *way + u32::from(from > to)
        });
        (
            ways.collect(),
            edges.iter().flat_map(|edge| [edge.0, edge.1]).collect(),
        )
    }
}
