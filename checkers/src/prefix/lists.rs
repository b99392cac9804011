//! Lists and logs that must be prefixes of one another, and what must not shrink on a node.

use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::invariants::ordered::{Entry, sweep};
use crate::sorting::sort_by_number;

/// Two calls that show what cannot both be prefixes of one order, or a node that went back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Conflict {
    pub(super) first: u32,
    pub(super) second: u32,
    /// Where the two differ first.
    pub(super) at: usize,
}

/// How many results were compared with the longest, and those that are no prefix of it, each by
/// the first call that returned it. Equal results are compared once.
///
/// **Cost**: linear in the elements of different results.
pub(super) fn not_prefixes(calls: &Calls, reads: &[(u32, u64)]) -> (usize, Vec<Conflict>) {
    let mut firsts: BTreeMap<u32, u32> = BTreeMap::new();
    for &(call, _) in reads {
        firsts.entry(calls.result(call)).or_insert(call);
    }
    let items = |number: u32| calls.items(number);
    let longest = firsts
        .iter()
        .max_by_key(|(number, call)| (items(**number).len(), std::cmp::Reverse(**call)));
    let Some((&longest, &first)) = longest else {
        return (0, Vec::new());
    };
    let whole = items(longest);
    let mut conflicts: Vec<Conflict> = (firsts.iter())
        .filter_map(|(&number, &call)| {
            let own = items(number);
            let at = own
                .iter()
                .zip(whole)
                .position(|(own, whole)| own != whole)?;
            Some(Conflict {
                first,
                second: call,
                at,
            })
        })
        .collect();
    sort_by_number(&mut conflicts, |conflict| conflict.second);
    (reads.len() - 1, conflicts)
}

/// How many reads followed another of their node, and those in which the node shows less than in
/// one that was over before; `reads` stand in the order of their starts, with what they reveal.
///
/// **Cost**: that of sorting.
pub(super) fn shrunk(calls: &Calls, reads: &[(u32, u64)]) -> (usize, Vec<Conflict>) {
    let mut by_node: Vec<Vec<Entry<u64>>> = vec![Vec::new(); calls.nodes().len()];
    for &(call, size) in reads {
        if let Some(node) = calls.node(call) {
            by_node[usize::from(node)].push(Entry::new(calls, call, size));
        }
    }
    let mut compared = 0;
    let mut conflicts = Vec::new();
    for sizes in &by_node {
        sweep(sizes, sizes, &mut |most: &Entry<u64>, read: &Entry<u64>| {
            compared += 1;
            if read.value < most.value {
                conflicts.push(Conflict {
                    first: most.call,
                    second: read.call,
                    at: usize::try_from(read.value).unwrap_or(usize::MAX),
                });
            }
        });
    }
    (compared, conflicts)
}
