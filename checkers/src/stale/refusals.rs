//! A compare-and-set that was refused with a mismatch has read some other value than it expected.

use std::cell::LazyCell;

use super::register::Register;
use crate::calls::operations::RegisterOperation;
use crate::calls::{Calls, Rank};
use crate::history::Kind;

/// The refusals for which every other value had certainly been replaced, in the order of their starts. Each has the
/// place of the version that lasted longest, if there is any.
///
/// **Cost**: O(n log n).
pub(super) fn wrong(history: &Calls, register: &Register) -> Vec<(u32, Option<usize>)> {
    let versions = &register.versions;
    let is_evidence = LazyCell::new(|| history.trusts_mismatches());
    let longest = LazyCell::new(|| longest(register));
    let failed = register
        .calls
        .iter()
        .filter(|call| call.outcome == Kind::Fail);
    let wrong = failed.filter_map(|call| {
        let RegisterOperation::Cas { old, .. } = call.operation else {
            return None;
        };
        let begun = versions.partition_point(|version| version.a <= call.ends);
        let other = longest[begun - 1]
            .into_iter()
            .flatten()
            .find(|(_, place)| versions[*place as usize].value != old);
        let is_wrong = other.is_none_or(|(gone, _)| gone < call.begins)
            && history.is_mismatch(call.call)
            && *is_evidence;
        is_wrong.then_some((call.call, other.map(|(_, place)| place as usize)))
    });
    wrong.collect()
}

/// By place: the two versions so far that may have lasted longest and differ in value, each with its end.
fn longest(register: &Register) -> Vec<[Option<(Rank, u32)>; 2]> {
    let mut best: [Option<(Rank, u32)>; 2] = [None; 2];
    let each = (0..).zip(&register.versions).map(|(place, version)| {
        let is_same = best[0]
            .is_some_and(|(_, first)| register.versions[first as usize].value == version.value);
        let rival = &mut best[usize::from(!is_same)];
        *rival = Some((register.gone(version), place)).max(*rival);
        best = [best[0].max(best[1]), best[0].min(best[1])];
        best
    });
    each.collect()
}
