//! G1c: transactions that poll each other's messages.

use std::collections::BTreeMap;

use super::gather::Logs;
use crate::calls::Calls;
use crate::history::Kind;
use crate::history::dictionary::NIL;
use crate::{Anomaly, explain};

pub(super) fn find(calls: &Calls, logs: &Logs) -> Option<Anomaly> {
    let txn = calls.function("txn")?;
    let counts =
        |call: u32| calls.f[call as usize] == txn && calls.outcome[call as usize] != Kind::Fail;
    let mut readers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for log in &logs.list {
        // None if a value was sent more than once.
        let mut senders = BTreeMap::new();
        for send in &log.sends {
            senders
                .entry(send.value)
                .and_modify(|only| *only = None)
                .or_insert(Some(send.call));
        }
        for poll in log.polls.iter().filter(|poll| counts(poll.call)) {
            if let Some(&Some(sender)) = senders.get(&poll.value)
                && sender != poll.call
                && counts(sender)
            {
                readers.entry(sender).or_default().push(poll.call);
            }
        }
    }
    let why = "Each of these transactions polled a message of another, in a cycle, so none can have committed first.";
    Some(explain::of_calls(
        calls,
        "G1c",
        NIL,
        &cycle(readers, calls.len())?,
        [why.to_owned()],
    ))
}

/// A depth-first search that uses up the edges.
fn cycle(mut edges: BTreeMap<u32, Vec<u32>>, nodes: usize) -> Option<Vec<u32>> {
    let (mut path, mut is_on_path): (Vec<u32>, _) = (Vec::new(), vec![false; nodes]);
    loop {
        let next = match path.last() {
            None => Some(*edges.keys().next()?),
            Some(last) => edges.get_mut(last).and_then(Vec::pop),
        };
        match next {
            Some(next) if is_on_path[next as usize] => {
                return Some(path.into_iter().skip_while(|node| *node != next).collect());
            }
            Some(next) => {
                is_on_path[next as usize] = true;
                path.push(next);
            }
            None => {
                let done = path.pop()?;
                is_on_path[done as usize] = false;
                edges.remove(&done);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_graph_of_four_nodes_has_a_cycle_exactly_if_petgraph_says_so() {
        for bits in 0..1_u32 << 16 {
            let has = |from: u32, to: u32| bits >> (4 * from + to) & 1 == 1;
            let next = |from: u32| (0..4).filter(move |to| has(from, *to));
            let pairs = (0..4).flat_map(|from| next(from).map(move |to| (from, to)));
            let graph = petgraph::graph::DiGraph::<(), ()>::from_edges(pairs);
            let found = super::cycle((0..4).map(|from| (from, next(from).collect())).collect(), 4)
                .unwrap_or_default();
            assert_eq!(
                !found.is_empty(),
                petgraph::algo::is_cyclic_directed(&graph)
            );
            assert!(
                found
                    .iter()
                    .zip(found.iter().cycle().skip(1))
                    .all(|(from, to)| has(*from, *to))
            );
        }
    }
}
