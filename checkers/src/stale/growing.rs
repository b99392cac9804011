//! Counters and lists that only grow: a read reveals how far, so that no value need be unique.
//!
//! A list's version is its length, a counter's its sum. Before a moment it had certainly grown
//! as far as what was acknowledged by then, or as far as a read that was over by then had seen
//! it; and possibly as far as everything that had begun.

use rustc_hash::FxHashMap;

use super::Lag;
use super::register::Seen;
use crate::calls::objects::{Object, ObjectKind, Typed, Unreadable};
use crate::calls::operations::{CounterOperation, ListOperation};
use crate::calls::{BEFORE, Calls, NEVER, Rank};
use crate::findings::Findings;
use crate::history::Kind;
use crate::sorting::sort_by_number;
use crate::unexplained::UNWRITTEN;

/// Of more changes than this only the last are listed as proof.
const LISTED: usize = 8;

/// What a call shows of an object that only grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Growth {
    /// It grows by so much.
    By(u64),
    /// It had grown so far.
    Seen(u64),
}

/// The calls of a list, or of a counter; none if the counter does not only grow.
pub(crate) fn growth(object: &Object<'_>) -> Result<Option<Vec<Typed<Growth>>>, Unreadable> {
    let mut calls = Vec::with_capacity(object.calls.len());
    if object.kind == ObjectKind::List {
        for call in object.operations() {
            let call = call?;
            calls.extend(match call.operation {
                ListOperation::Append(_) if call.outcome == Kind::Fail => None,
                ListOperation::Append(_) => Some(call.with(Growth::By(1))),
                ListOperation::Read(items) => Some(call.with(Growth::Seen(items.len() as u64))),
            });
        }
        return Ok(Some(calls));
    }
    let mut negative = None;
    for call in object.operations() {
        let call = call?;
        match call.operation {
            CounterOperation::Change(..0) => return Ok(None),
            CounterOperation::Change(by) => calls.push(call.with(Growth::By(by.unsigned_abs()))),
            CounterOperation::Read(..0) => negative = negative.or(Some(call.call)),
            CounterOperation::Read(sum) => calls.push(call.with(Growth::Seen(sum.unsigned_abs()))),
            CounterOperation::FinalRead(_) => {}
        }
    }
    negative.map_or(Ok(Some(calls)), |call| {
        Err(Unreadable {
            call,
            reason: UNWRITTEN,
        })
    })
}

/// Counts the reads that show more than had begun when they ended, or an element that nobody had begun to append.
///
/// **Cost**: O(n log n), and linear in the elements that were read.
pub(crate) fn account(object: &Object<'_>, calls: &[Typed<Growth>], findings: &mut Findings) {
    let (history, possible) = (object.history, possible(calls));
    let mut appended: FxHashMap<u32, Rank> = FxHashMap::default();
    if object.kind == ObjectKind::List {
        let appends = calls
            .iter()
            .rev()
            .filter(|call| matches!(call.operation, Growth::By(_)));
        appended.extend(appends.map(|call| (history.argument[call.call as usize], call.begins)));
    }
    // The last list that was looked up, and by length the moment from which its prefix can have been there.
    let (mut known, mut since): (&[u32], _) = (&[], vec![BEFORE]);
    let mut begun = 0_u64;
    for call in calls {
        let seen = match call.operation {
            Growth::By(by) => {
                begun = begun.saturating_add(by);
                continue;
            }
            Growth::Seen(seen) => seen,
        };
        let items = history.items(history.result(call.call));
        if !known.starts_with(items) {
            if !items.starts_with(known) {
                since.truncate(1);
            }
            for item in &items[since.len() - 1..] {
                since.push(since[since.len() - 1].max(*appended.get(item).unwrap_or(&NEVER)));
            }
            known = items;
        }
        let reached = || possible.get(possible.partition_point(|grown| grown.to < seen));
        if since[items.len()] > call.ends
            || seen > begun && reached().is_none_or(|grown| grown.at > call.ends)
        {
            findings.unexplained.add(call.call, UNWRITTEN);
        }
    }
}

/// How far an object had grown from a moment on.
#[derive(Clone, Copy, Debug)]
struct Grown {
    at: Rank,
    to: u64,
}

/// How far an object had certainly grown after each moment, rising in both.
fn certain(calls: &[Typed<Growth>]) -> Vec<Grown> {
    let ended = calls.iter().filter(|call| call.ends != NEVER);
    let mut ended: Vec<&Typed<Growth>> = ended.collect();
    sort_by_number(&mut ended, |call| call.ends);
    let mut certain: Vec<Grown> = Vec::new();
    let (mut acknowledged, mut highest) = (0_u64, 0);
    for call in ended {
        let to = match call.operation {
            Growth::Seen(to) => to,
            Growth::By(by) => {
                acknowledged = acknowledged.saturating_add(by);
                acknowledged
            }
        };
        if to > highest {
            highest = to;
            certain.push(Grown { at: call.ends, to });
        }
    }
    certain
}

/// How far it can have grown after each moment, rising in both.
fn possible(calls: &[Typed<Growth>]) -> Vec<Grown> {
    let mut to = 0_u64;
    let grown = calls.iter().filter_map(|call| match call.operation {
        Growth::Seen(_) => None,
        Growth::By(by) => {
            to = to.saturating_add(by);
            Some(Grown {
                at: call.begins,
                to,
            })
        }
    });
    grown.collect()
}

/// Judges every read, in the order of their starts.
///
/// **Cost**: O(n log n).
pub(crate) fn judge(history: &Calls, calls: &[Typed<Growth>], mut each: impl FnMut(Seen)) {
    let (certain, possible) = (certain(calls), possible(calls));
    for call in calls {
        let Growth::Seen(seen) = call.operation else {
            continue;
        };
        let i = call.begins;
        let before = |grown: &[Grown]| grown.partition_point(|grown| grown.at < i);
        let certain = &certain[..before(&certain)];
        let possible = &possible[..before(&possible)];
        let missed = |grown: &[Grown]| {
            let versions = grown.last().map_or(0, |last| last.to.saturating_sub(seen));
            let first = grown.get(grown.partition_point(|grown| grown.to <= seen));
            let behind = first.map_or(0, |first| history.time(i) - history.time(first.at));
            (usize::try_from(versions).unwrap_or(usize::MAX), behind)
        };
        let (versions_lo, behind_lo) = missed(certain);
        let (versions_hi, behind_hi) = missed(possible);
        let effective = certain.last().map_or(0, |last| last.to);
        each(Seen {
            call: call.call,
            lag: Lag {
                versions_lo,
                versions_hi: versions_hi.max(versions_lo),
                behind_lo,
                behind_hi: behind_hi.max(behind_lo),
            },
            effective: usize::try_from(effective).unwrap_or(usize::MAX),
            first: certain.first().map_or(NEVER, |first| first.at),
            last: certain.last().map_or(NEVER, |last| last.at),
        });
    }
}

/// Calls that were over before a read began, and had made the object larger than the read saw it.
pub(crate) fn proof(calls: &[Typed<Growth>], read: u32) -> Vec<u32> {
    let Some(read) = calls.iter().find(|call| call.call == read) else {
        return Vec::new();
    };
    let Growth::Seen(seen) = read.operation else {
        return Vec::new();
    };
    let over = || calls.iter().filter(|call| call.ends < read.begins);
    let further = over().filter(|call| matches!(call.operation, Growth::Seen(to) if to > seen));
    if let Some(further) = further.min_by_key(|call| call.ends) {
        return vec![further.call];
    }
    let mut changes: Vec<(Rank, u64, u32)> = over()
        .filter_map(|call| match call.operation {
            Growth::By(by) => Some((call.ends, by, call.call)),
            Growth::Seen(_) => None,
        })
        .collect();
    changes.sort_unstable();
    let mut sum = 0;
    let needed = changes.iter().take_while(|(_, by, _)| {
        let is_needed = sum <= seen;
        sum += by;
        is_needed
    });
    let needed: Vec<u32> = needed.map(|(_, _, call)| *call).collect();
    needed[needed.len().saturating_sub(LISTED)..].to_vec()
}
