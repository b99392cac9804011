//! What was deleted and came back.

use std::collections::{BTreeMap, HashMap};

use super::state::{Read, State};
use crate::calls::operations::StateOperation;
use crate::calls::{BEFORE, NEVER, Rank};
use crate::history::dictionary::NIL;
use crate::sets::removals::Removals;

/// Something that was there after its delete, and the calls that prove it.
pub(super) struct Resurrected {
    pub(super) value: u32,
    pub(super) proof: Vec<u32>,
    /// Whether a final read shows it, and not a later read of a node that had lacked it.
    pub(super) is_final: bool,
}

/// A value that was certainly there before its delete began, and was not put there again.
struct Deleted {
    add: u32,
    delete: u32,
    /// When the delete was over.
    gone: Rank,
}

/// How many deletes of an object could have been undone, and those that were.
///
/// **Cost**: linear in its calls and in the elements of its reads, and its reads once more for
/// each value that came back.
pub(super) fn resurrected(state: &State<'_>) -> (usize, Vec<Resurrected>) {
    let mut deleted = deleted(state);
    let tested = deleted.len();
    if tested == 0 {
        return (0, Vec::new());
    }
    let mut found = Vec::new();
    for read in &state.finals {
        for value in state.contents(read).values() {
            if deleted
                .get(value)
                .is_some_and(|deleted| read.begins > deleted.gone)
                && let Some(Deleted { add, delete, .. }) = deleted.remove(value)
            {
                found.push(Resurrected {
                    value: *value,
                    proof: vec![add, delete, read.call],
                    is_final: true,
                });
            }
        }
    }
    // By value and node: the last read of a client that shows it although it was deleted.
    let mut shown: BTreeMap<(u32, u16), &Read> = BTreeMap::new();
    for read in &state.reads {
        let Some(node) = state.history.node(read.call) else {
            continue;
        };
        for value in state.contents(read).values() {
            if deleted
                .get(value)
                .is_some_and(|deleted| read.begins > deleted.gone)
            {
                shown.insert((*value, node), read);
            }
        }
    }
    for ((value, node), present) in shown {
        let Deleted { add, delete, gone } = deleted[&value];
        let absent = state.reads.iter().find(|read| {
            state.history.node(read.call) == Some(node)
                && read.begins > gone
                && read.ends < present.begins
                && !state.contents(read).has(value)
        });
        found.extend(absent.map(|absent| Resurrected {
            value,
            proof: vec![add, delete, absent.call, present.call],
            is_final: false,
        }));
    }
    (tested, found)
}

fn deleted(state: &State<'_>) -> HashMap<u32, Deleted> {
    // By value: the call that put it there, and when the last such call was over.
    let mut added: BTreeMap<u32, (u32, Rank)> = BTreeMap::new();
    // Deletes of the whole register, each with the time when it or a later one was over.
    let mut wipes = Vec::new();
    let mut removes = Vec::new();
    for change in &state.changes {
        match change.operation {
            StateOperation::Put(NIL) => wipes.push((change.begins, change.ends, change.call)),
            StateOperation::Put(value) | StateOperation::Add(value) => {
                let entry = added.entry(value).or_insert((change.call, BEFORE));
                entry.1 = entry.1.max(change.ends);
            }
            StateOperation::Remove(value) => removes.push((value, change)),
            _ => return HashMap::new(),
        }
    }
    let mut deleted: HashMap<u32, Deleted> = HashMap::new();
    let mut delete = |value: u32, (begins, gone, call): (Rank, Rank, u32)| {
        let Some(&(add, over)) = added.get(&value) else {
            return;
        };
        let is_sooner = deleted.get(&value).is_none_or(|other| gone < other.gone);
        if gone != NEVER && over < begins && is_sooner {
            let delete = call;
            deleted.insert(value, Deleted { add, delete, gone });
        }
    };
    // Where replicas may lag, a remove need not take what was added at another node: add-wins sets do not.
    if state.history.settling("may-lag").is_some() {
        let removals = Removals::of(state.object);
        removes.retain(|(_, remove)| !removals.may_be_added(remove.call));
    }
    for (value, change) in removes {
        delete(value, (change.begins, change.ends, change.call));
    }
    // A delete of the whole register takes every value that was there before: of those that began
    // later, the one that was over first.
    let mut soonest = wipes.clone();
    for at in (1..soonest.len()).rev() {
        if soonest[at].1 < soonest[at - 1].1 {
            soonest[at - 1] = soonest[at];
        }
    }
    for (value, (_, over)) in &added {
        let first = wipes.partition_point(|(begins, _, _)| begins <= over);
        if let Some(wipe) = soonest.get(first) {
            delete(*value, *wipe);
        }
    }
    deleted
}
