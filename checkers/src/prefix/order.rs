//! One order of the values of a register, for all nodes.
//!
//! A value comes before another if it had certainly taken effect before the other's write began;
//! if a compare-and-set made the other of it; or if a node showed it in a read that was over
//! before a read of the same node, which shows the other, began. There is an order that all nodes
//! follow exactly if this has no cycle: then every node's state may be the prefix that ends with
//! what it shows.

use std::collections::BTreeMap;

use super::graph::{Edge, Graph, NO_CALL};
use crate::by_key::narrow;
use crate::calls::Calls;
use crate::calls::objects::Typed;
use crate::calls::operations::RegisterOperation;
use crate::history::Kind;
use crate::sorting::sort_by_number;
use crate::stale::register::Register;

/// A step of a cycle: a value, and the read that shows it on a node that then shows the next.
/// Without a read, real time or a compare-and-set puts the next value after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// The place of the value.
    pub(super) value: u32,
    /// The read of this value, and the later one of the same node of the next.
    pub(super) reads: Option<(u32, u32)>,
}

/// What the nodes' reads of one register show.
#[derive(Default)]
pub(super) struct Found {
    /// Reads of nodes that are known, and of others.
    pub(super) reads: usize,
    pub(super) reads_without_node: usize,
    /// Reads after which the same node showed something in a later read.
    pub(super) compared: usize,
    /// The calls that found what no write explains.
    pub(super) unexplained: Vec<Typed<RegisterOperation>>,
    /// A cycle, if there is one.
    pub(super) cycle: Option<Vec<Step>>,
}

/// A read: its call, and the place of what it shows.
type Shown<'r> = (&'r Typed<RegisterOperation>, u32);

/// **Cost**: that of sorting the reads of each node.
pub(super) fn judge(calls: &Calls, register: &Register) -> Found {
    let values = narrow(register.versions.len());
    // One vertex a value; one for each place in the order of `f`; one for each read.
    let mut edges = real_time(register, values);
    let mut next = 2 * values;
    let mut found = Found::default();
    let mut by_node: Vec<Vec<Shown<'_>>> = vec![Vec::new(); calls.nodes().len()];
    for call in register
        .calls
        .iter()
        .filter(|call| call.outcome == Kind::Ok)
    {
        if let RegisterOperation::Cas { old, new } = call.operation {
            if let (Some(old), Some(new)) = (register.place(old), register.place(new)) {
                edges.push(edge(narrow(old), narrow(new), NO_CALL));
            } else {
                found.unexplained.push(*call);
            }
        } else if let Some(place) = register.shown(call) {
            match calls.node(call.call) {
                Some(node) => by_node[usize::from(node)].push((call, narrow(place))),
                None => found.reads_without_node += 1,
            }
        } else if matches!(call.operation, RegisterOperation::Read(_)) {
            found.unexplained.push(*call);
        }
    }
    for begun in &by_node {
        found.reads += begun.len();
        found.compared += along_node(begun, next, &mut edges);
        next += narrow(begun.len());
    }
    if found.compared > 0 {
        found.cycle = cycle(&Graph::of(next as usize, edges), values);
    }
    found
}

fn edge(from: u32, to: u32, call: u32) -> Edge {
    Edge { from, to, call }
}

/// What certainly took effect before something else began, along the line of `f`.
fn real_time(register: &Register, values: u32) -> Vec<Edge> {
    let mut edges = Vec::new();
    for (at, &value) in (0..).zip(&register.by_f) {
        edges.push(edge(value, values + at, NO_CALL));
        if at > 0 {
            edges.push(edge(values + at - 1, values + at, NO_CALL));
        }
    }
    for (value, version) in (0..).zip(&register.versions) {
        if let Some(last) = version.older.checked_sub(1) {
            edges.push(edge(values + last, value, NO_CALL));
        }
    }
    edges
}

/// What one node showed, along the line of the ends of its reads; how many had a later one.
fn along_node(begun: &[Shown<'_>], first: u32, edges: &mut Vec<Edge>) -> usize {
    let mut ended = begun.to_vec();
    sort_by_number(&mut ended, |(read, _)| read.ends);
    for (at, (read, place)) in (0..).zip(&ended) {
        edges.push(edge(*place, first + at, read.call));
        if at > 0 {
            edges.push(edge(first + at - 1, first + at, NO_CALL));
        }
    }
    let mut over = 0;
    for (read, place) in begun {
        while over < ended.len() && ended[over].0.ends < read.begins {
            over += 1;
        }
        if over > 0 {
            edges.push(edge(first + narrow(over) - 1, *place, read.call));
        }
    }
    over
}

fn cycle(graph: &Graph, values: u32) -> Option<Vec<Step>> {
    let (component, _) = crate::txn::graph::components(graph);
    let mut seen: BTreeMap<u32, u32> = BTreeMap::new();
    let start = (0..values).find_map(|value| {
        let number = component[value as usize];
        let first = *seen.entry(number).or_insert(value);
        (first != value).then_some(first)
    })?;
    let own = component[start as usize];
    let within = |edge: &Edge| component[edge.to as usize] == own;
    let away = graph.path(start, within, |vertex| vertex < values && vertex != start)?;
    let turn = away.last()?.to;
    let back = graph.path(turn, within, |vertex| vertex == start)?;
    let mut steps: Vec<Step> = Vec::new();
    let mut shown_by = None;
    for edge in away.into_iter().chain(back) {
        if edge.from < values {
            steps.push(Step {
                value: edge.from,
                reads: None,
            });
            shown_by = (edge.call != NO_CALL).then_some(edge.call);
        }
        if edge.to < values
            && let Some(last) = steps.last_mut()
            && let Some(first) = shown_by
            && edge.call != NO_CALL
        {
            last.reads = Some((first, edge.call));
        }
    }
    Some(steps)
}
