//! Numbers of one object that must rise along real time.

use crate::calls::{Calls, Rank};

/// A number that an object had, as a call shows that began and ended at these moments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry<V> {
    pub(crate) value: V,
    pub(crate) call: u32,
    pub(super) begins: u64,
    pub(super) ends: u64,
}

impl<V> Entry<V> {
    /// With the order of the entries as moments.
    pub(crate) fn new(calls: &Calls, call: u32, value: V) -> Self {
        let moment = |ranks: &[Rank]| u64::from(ranks[call as usize]);
        Self {
            value,
            call,
            begins: moment(&calls.begins),
            ends: moment(&calls.ends),
        }
    }
}

/// Calls `each` with every number that an earlier call had, and the first call that had it.
///
/// **Cost**: O(n log n).
pub(super) fn repeated<V: Ord>(all: &[Entry<V>], each: &mut dyn FnMut(&Entry<V>, &Entry<V>)) {
    let mut sorted: Vec<&Entry<V>> = all.iter().collect();
    sorted.sort_unstable_by_key(|one| (&one.value, one.call));
    for same in sorted.chunk_by(|one, other| one.value == other.value) {
        for again in &same[1..] {
            each(same[0], again);
        }
    }
}

/// Calls `each` with every one of `later` and the highest number that was certain strictly before
/// it began, if there was any. `later` stand in the order of their starts.
///
/// **Cost**: O(n log n).
pub(crate) fn sweep<V: Copy + Ord>(
    evidence: &[Entry<V>],
    later: &[Entry<V>],
    each: &mut dyn FnMut(&Entry<V>, &Entry<V>),
) {
    let mut sooner: Vec<&Entry<V>> = evidence.iter().collect();
    sooner.sort_by_cached_key(|one| (one.ends, one.call));
    let mut sooner = sooner.into_iter().peekable();
    let mut highest: Option<&Entry<V>> = None;
    for later in later {
        while let Some(one) = sooner.next_if(|one| one.ends < later.begins) {
            if highest.is_none_or(|highest| one.value > highest.value) {
                highest = Some(one);
            }
        }
        if let Some(highest) = highest {
            each(highest, later);
        }
    }
}
