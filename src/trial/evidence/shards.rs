//! What is judged for each shard by itself.

use checkers::availability::Availability;
use checkers::calls::Calls;
use checkers::history::{History, Value};
use checkers::{Budget, Checker, Report};

use super::replicas;
use crate::systems::layout::Layout;

/// The figures of availability that are those of the worst shard.
const OF_THE_WORST: [&str; 6] = [
    "answered_permille",
    "longest_write_gap_ms",
    "writable_after_permille",
    "writable_before_permille",
    "writable_during_permille",
    "writable_permille",
];

/// Which replicas of one shard have other states.
pub(super) fn difference(layout: &Layout, states: &[(&str, &serde_json::Value)]) -> String {
    let of_group = |group| {
        let is_member = |node: &str| layout.is_plain() || layout.group_of(node) == Some(group);
        replicas::difference(states.iter().copied().filter(|(node, _)| is_member(node)))
    };
    let differences = Vec::from_iter((0..layout.groups().len()).filter_map(of_group));
    match differences.is_empty() {
        true => "the nodes have not caught up with each other".to_owned(),
        false => differences.join("; "),
    }
}

/// Writes on other shards must not hide the outage of one.
pub(super) fn worst_availability(layout: &Layout, calls: &Calls, reports: &mut [Report]) {
    let whole = reports
        .iter_mut()
        .find(|report| report.checker == Availability.name());
    let Some(whole) = whole.filter(|_| !layout.shards.is_empty()) else {
        return;
    };
    let mut by_shard = vec![Vec::new(); layout.shards.len()];
    for call in (0..).take(calls.len()) {
        if let Some(shard) = layout.group_of_call(calls, call) {
            let (invocation, completion) = calls.ops(call);
            by_shard[shard].extend([invocation].into_iter().chain(completion));
        }
    }
    let loaded = (1..).zip(by_shard).filter(|(_, ops)| !ops.is_empty());
    let judged = loaded.filter_map(|(shard, mut ops)| {
        ops.extend_from_slice(calls.nemesis());
        ops.sort_by_key(|op| op.index);
        Some((
            shard,
            Availability.check(&History::new(ops).ok()?, &Budget::unlimited()),
        ))
    });
    let Some((shard, worst)) = judged.min_by_key(|(_, report)| report.number("writable_permille"))
    else {
        return;
    };
    whole
        .figures
        .insert("worst_shard".to_owned(), Value::Int(shard));
    whole.figures.extend(
        worst
            .figures
            .into_iter()
            .filter(|(name, _)| OF_THE_WORST.contains(&name.as_str())),
    );
}
