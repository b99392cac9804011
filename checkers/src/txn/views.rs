//! Read atomic and causal: which versions a transaction saw, and which it missed.
//!
//! Here it counts that who read a list saw all of its elements, not only the last one. So these two
//! levels need more than the links between neighbours, but only where there are circles: a
//! transaction that missed what it depends on is in one.

use super::circles::Order;
use super::graph::kind::{SO, WR};
use super::graph::{Core, NONE, components};
use super::infer::Reader;
use super::levels::Link;
use super::table::Table;
use crate::cores::{on_cores, workers};

/// A contradiction of one of the two levels: what the reader missed, and the way from
/// there to the reader.
pub(super) struct Missed {
    pub(super) path: Vec<Link>,
    pub(super) reader: u32,
    /// The kind of its anti-dependency on what it missed.
    pub(super) kind: u8,
}

/// Who missed what another one wrote: the key, the kind of the anti-dependency, and the writer.
type Miss = (u32, u32, u8, u32);

/// What the transactions of each component saw, the writer first, and missed. Only that can be part of a circle.
fn views(table: &Table<'_>, core: &Core) -> (Vec<(u32, u32)>, Vec<Miss>) {
    let (component, _) = components(core);
    let mut place = vec![(NONE, NONE); table.txns.len()];
    for at in 0..core.txns {
        place[core.nodes[at as usize] as usize] = (at, component[at as usize]);
    }
    let cores = workers(table.len());
    let all = on_cores((0..cores).collect(), |share| {
        let mut reader = Reader::new(table, 0, 1);
        let (mut all_seen, mut all_missed) = (Vec::new(), Vec::new());
        for key in table.share(share, cores) {
            let mut steps = table.on(key).iter();
            if !steps.any(|step| place[step.txn() as usize].0 != NONE) {
                continue;
            }
            reader.key(key);
            reader.all.edges.clear();
            let in_core = |txn: u32| place[txn as usize].0 != NONE;
            reader.views(in_core, |txn, seen, missed, kind| {
                let (own, component) = place[txn as usize];
                let near = |writers: &[u32]| -> Vec<u32> {
                    let places = writers.iter().map(|writer| place[*writer as usize]);
                    let places = places.filter(|other| other.1 == component && other.0 != own);
                    places.map(|other| other.0).collect()
                };
                all_seen.extend(near(seen).into_iter().map(|writer| (writer, own)));
                let missed = near(missed).into_iter();
                all_missed.extend(missed.map(|writer| (own, key, kind, writer)));
            });
        }
        (all_seen, all_missed)
    });
    let (seen, missed): (Vec<_>, Vec<_>) = all.into_iter().unzip();
    let (mut seen, mut missed) = (seen.concat(), missed.concat());
    seen.sort_unstable();
    seen.dedup();
    missed.sort_unstable();
    missed.dedup();
    (seen, missed)
}

/// The first contradictions of read atomic, and those of causal consistency.
pub(super) fn judge(table: &Table<'_>, core: &Core, listed: usize) -> [Vec<Missed>; 2] {
    let (seen, missed) = views(table, core);
    let fractured = missed.iter();
    let fractured =
        fractured.filter(|(reader, .., writer)| seen.binary_search(&(*writer, *reader)).is_ok());
    let fractured = fractured
        .take(listed)
        .map(|&(reader, _, kind, writer)| Missed {
            path: vec![(writer, WR)],
            reader,
            kind,
        });
    let fractured = fractured.collect();
    // Causality: the order of sessions, and every version before those that saw it.
    let sessions = core.all().filter_map(|(from, at)| {
        let (to, kind) = core.edge(at);
        (kind == SO).then_some((from, to, SO))
    });
    let seen = seen.iter().map(|&(writer, reader)| (writer, reader, WR));
    let causal = Core::made(core.txns, sessions.chain(seen));
    if !components(&causal).1.is_empty() {
        // A circle of causality itself, which is found as such.
        return [fractured, Vec::new()];
    }
    let order = Order::of(&causal, SO | WR);
    let by_read: Vec<&[Miss]> = missed
        .chunk_by(|one, other| (one.0, one.1, one.2) == (other.0, other.1, other.2))
        .collect();
    let queries = by_read.iter().map(|missed| {
        let writers = missed.iter().map(|(.., writer)| *writer);
        (writers.collect(), vec![missed[0].0])
    });
    let stale = order.reach(&causal, SO | WR, queries);
    let stale = stale.into_iter().map(|query| {
        let missed = by_read[query];
        let (reader, _, kind, _) = missed[0];
        let paths = missed.iter();
        let paths = paths.map(|(.., writer)| path(&causal, *writer, reader));
        let path = paths.flatten().min_by_key(Vec::len).unwrap_or_default();
        Missed { path, reader, kind }
    });
    [fractured, stale.collect()]
}

/// The links of a shortest path, if there is one.
pub(super) fn path(core: &Core, from: u32, to: u32) -> Option<Vec<Link>> {
    let mut came = vec![(NONE, 0); core.nodes.len()];
    came[from as usize].0 = from;
    let mut queue = std::collections::VecDeque::from([from]);
    while let Some(node) = queue.pop_front()
        && node != to
    {
        for at in core.of(node) {
            let (next, kind) = core.edge(at);
            if came[next as usize].0 == NONE {
                came[next as usize] = (node, kind);
                queue.push_back(next);
            }
        }
    }
    let mut links = Vec::new();
    let mut node = to;
    while node != from {
        let (before, kind) = came[node as usize];
        if before == NONE {
            return None;
        }
        links.push((before, kind));
        node = before;
    }
    links.reverse();
    Some(links)
}
