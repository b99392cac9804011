//! Reads that show one thing in two ways: the same updates in different states, or one version
//! with two contents.

use std::collections::HashMap;

use super::state::{Read, State, versioned};
use crate::calls::objects::ObjectKind;
use crate::calls::operations::Role;
use crate::history::dictionary::Interned;

/// How much could have been contradicted, and two reads of each contradiction.
#[derive(Default)]
pub(super) struct Found {
    /// Reads that reveal updates, or a version.
    pub(super) reads: usize,
    /// How many of them revealed something that an earlier one had revealed.
    pub(super) compared: usize,
    pub(super) pairs: Vec<[u32; 2]>,
}

/// Finds reads that show the same thing and different contents.
///
/// `reveal` gives for a read a number of what it shows, and the contents; `is_same` says whether
/// two results of one number show the same.
fn contradictions(
    state: &State<'_>,
    reveal: impl Fn(&Read) -> Option<(u64, u32)>,
    is_same: impl Fn(u32, u32) -> bool,
) -> Found {
    let mut found = Found::default();
    let mut first: HashMap<u64, (&Read, u32)> = HashMap::new();
    for read in state.all_reads() {
        let Some((shown, contents)) = reveal(read) else {
            continue;
        };
        found.reads += 1;
        let (other, others) = *first.entry(shown).or_insert((read, contents));
        found.compared += usize::from(other.call != read.call);
        if others != contents && is_same(other.operation, read.operation) {
            found.pairs.push([other.call, read.call]);
        }
    }
    found
}

/// Reads that saw the same set of updates and different states.
///
/// A list shows both: its elements are its updates, its order is its state. So does a map of
/// `updates`, a list, and `state`.
///
/// **Cost**: linear in the elements of the results, and that of sorting those of one set.
pub(super) fn states(state: &State<'_>) -> Found {
    let calls = state.history;
    let updates = |result: u32| {
        let parts = calls
            .part(result, "updates")
            .zip(calls.part(result, "state"));
        let is_list = state.object.kind == ObjectKind::List;
        let (updates, contents) = parts.or(is_list.then_some((result, result)))?;
        match calls.values.get(updates) {
            Interned::List(updates) => Some((updates, contents)),
            _ => None,
        }
    };
    let sorted = |result: u32| {
        let mut updates = updates(result).map_or(Vec::new(), |(updates, _)| updates.to_vec());
        updates.sort_unstable();
        updates
    };
    // Equal sums are nearly always equal sets.
    let sum = |updates: &[u32]| {
        let mixed = updates.iter().map(|update| mix(*update));
        mixed.fold(0_u64, u64::wrapping_add)
    };
    contradictions(
        state,
        |read| updates(read.operation).map(|(updates, contents)| (sum(updates), contents)),
        |one, other| sorted(one) == sorted(other),
    )
}

/// Reads that show the same version with different contents.
pub(super) fn versions(state: &State<'_>) -> Found {
    // Many stores count from the start again after a delete.
    if state.object.has_any(&[Role::Delete]) {
        return Found::default();
    }
    let reveal = |read: &Read| {
        let apart = || Some((*state.history.versions.get(&read.call)?, read.operation));
        let (version, value) = versioned(state.history, read.operation).or_else(apart)?;
        Some((u64::from(version), value))
    };
    contradictions(state, reveal, |_, _| true)
}

/// Spreads a number over 64 bits (the finish of splitmix64).
fn mix(number: u32) -> u64 {
    let mut mixed = u64::from(number).wrapping_add(0x9E37_79B9_7F4A_7C15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}
