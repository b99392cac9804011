//! What each side of a partition could do, and which of its writes the other side's then replaced.
//!
//! A write that a concurrent one replaces is not lost by the definition of `no-lost-writes`. For the application it is gone all the same,
//! and that is the main cost of several leaders.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos, Op, Value};
use serde::{Deserialize, Serialize};

use super::verdict::FaultRecord;
use super::windows::windows;
use crate::trial::Scenario;

/// This is `figures.sides` of a run that compares modes.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Sides {
    /// For the majority and the minority, how many writes were acknowledged and how many were sent.
    pub writes: Option<[(u32, u32); 2]>,
    /// The acknowledged writes to registers whose final value is from the other side, unless they count as lost. Of counters that both
    /// sides changed, it is the number of increments that are missing.
    pub dropped: Option<u32>,
    /// The acknowledged increments that are missing from all other counters.
    pub lost_increments: Option<u32>,
    /// The round trip of each pair of regions, in milliseconds and rising.
    pub round_trips: Vec<u64>,
    /// When each dropped write to a register was sent.
    #[serde(skip)]
    pub dropped_at: Vec<Nanos>,
}

type Call = (Op, Option<Op>);

impl Sides {
    pub(super) fn of_run(plan: &Scenario, calls: &Calls, faults: &[FaultRecord]) -> Self {
        let trips = plan
            .regions
            .iter()
            .flat_map(|one| one.round_trip_ms.values());
        let mut round_trips = Vec::from_iter(trips.copied());
        round_trips.sort_unstable();
        Self {
            round_trips,
            ..Self::of(calls, faults)
        }
    }

    pub(super) fn of(calls: &Calls, faults: &[FaultRecord]) -> Self {
        let all = Vec::from_iter((0..).take(calls.len()).map(|call| calls.ops(call)));
        let (mut sides, contested) = Self::of_partition(calls, &all, faults);
        for (key, missing) in missing_increments(&all) {
            let is_dropped = contested.contains(key);
            *sides.lost_increments.get_or_insert(0) += if is_dropped { 0 } else { missing };
            if sides.writes.is_some() {
                *sides.dropped.get_or_insert(0) += if is_dropped { missing } else { 0 };
            }
        }
        sides
    }

    /// Also returns the keys for which both sides acknowledged a write.
    fn of_partition<'c>(
        calls: &Calls,
        all: &'c [Call],
        faults: &[FaultRecord],
    ) -> (Self, BTreeSet<&'c Option<Value>>) {
        let Some(cut) = windows(faults)
            .into_iter()
            .find(|one| one.fault == "partition")
        else {
            return Default::default();
        };
        // The record of a fault begins before its effect.
        let done = faults
            .iter()
            .find(|one| one.fault == "partition")
            .and_then(|one| one.done_ms);
        let during = done.unwrap_or(cut.from_ms) * 1_000_000
            ..cut.to_ms.map_or(u64::MAX, |ms| ms * 1_000_000);
        let ledger = checkers::loss::ledger(calls);
        let lost = BTreeSet::from_iter(ledger.lost().filter_map(|row| row.index()));
        let side = |(start, end): &Call| {
            let node = end
                .as_ref()
                .and_then(|end| end.node.as_ref())
                .or(start.node.as_ref())?;
            let is_write =
                ["write", "add", "increment", "enqueue", "send", "txn"].contains(&start.f.as_str());
            (is_write && during.contains(&start.time))
                .then(|| usize::from(cut.nodes.iter().any(|one| **one == **node)))
        };
        let mut writes = [(0, 0); 2];
        let mut keys = BTreeMap::<_, [Vec<(&Op, bool)>; 2]>::new();
        for (side, (start, end)) in all.iter().filter_map(|call| Some((side(call)?, call))) {
            // A write that waits until the partition has ended was not possible during it.
            let is_ok = end
                .as_ref()
                .is_some_and(|end| end.kind == Kind::Ok && during.contains(&end.time));
            writes[side] = (writes[side].0 + u32::from(is_ok), writes[side].1 + 1);
            keys.entry(&start.key).or_default()[side]
                .push((start, is_ok && !lost.contains(&start.index)));
        }
        let finals = finals(all, "final-read");
        let losers = keys.iter().filter_map(|(key, sides)| {
            let kept = finals.get(key)?;
            let wins = |side: usize| sides[side].iter().any(|(op, _)| kept.contains(&&op.value));
            Some(&sides[(0..2).find(|side| !wins(*side) && wins(1 - side))?])
        });
        let dropped = losers.flatten().filter(|(_, counts)| *counts);
        let dropped_at = Vec::from_iter(dropped.map(|(write, _)| write.time));
        let sides = Self {
            writes: Some(writes),
            dropped: u32::try_from(dropped_at.len())
                .ok()
                .filter(|_| keys.keys().any(|key| finals.contains_key(key))),
            dropped_at,
            ..Self::default()
        };
        keys.retain(|_, sides| {
            sides
                .iter()
                .all(|side| side.iter().any(|(_, is_ok)| *is_ok))
        });
        (sides, keys.into_keys().collect())
    }
}

/// Returns the values that the nodes hold in the end, by key.
fn finals<'c>(all: &'c [Call], f: &str) -> BTreeMap<&'c Option<Value>, Vec<&'c Value>> {
    let mut finals = BTreeMap::<_, Vec<&Value>>::new();
    let ends = all.iter().filter_map(|(_, end)| end.as_ref());
    for end in ends.filter(|end| end.f == *f && end.kind == Kind::Ok) {
        // A system that merges returns all concurrent values.
        let values = (end.value.as_list()).unwrap_or(std::slice::from_ref(&end.value));
        finals.entry(&end.key).or_default().extend(values);
    }
    finals
}

/// Returns for each counter how many acknowledged increments no node has in the end. An increment that timed out can hide one.
fn missing_increments(all: &[Call]) -> impl Iterator<Item = (&Option<Value>, u32)> {
    let finals = finals(all, "final-read-counter").into_iter();
    finals.filter_map(move |(key, sums)| {
        let ends = all.iter().filter_map(|(_, end)| end.as_ref());
        let done =
            ends.filter(|end| end.f == "increment" && end.kind == Kind::Ok && end.key == *key);
        let kept = sums.iter().map(|sum| sum.as_int().unwrap_or(0)).max()?;
        let missing = i64::try_from(done.count()).ok()? - kept;
        Some((key, u32::try_from(missing).unwrap_or(0)))
    })
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::h;

    use super::*;

    #[test]
    fn the_writes_of_the_side_whose_value_is_gone_are_dropped() {
        let faults = serde_json::json!([{"fault": "partition", "begun-ms": 0, "done-ms": 0, "done": {"groups": [["n1"], ["n2", "n3"]]}}]);
        let faults: Vec<FaultRecord> = serde_json::from_value(faults).unwrap();
        let writes = "0:w1%n1 0:ok%n1 0:w2%n1 0:ok%n1 2:w4%n1 2:info%n1 1:w3%n2 1:ok%n2";
        for (kept, dropped) in [("3", 2), ("[2,3]", 0)] {
            let history = h(&format!("{writes} 9:fr%n1 9:ok={kept}%n1"));
            let sides = Sides::of(&Calls::of(&history), &faults);
            assert_eq!(
                (sides.writes, sides.dropped),
                (Some([(1, 1), (2, 3)]), Some(dropped)),
                "{kept}"
            );
        }
        // Three increments are acknowledged, and one is left. It is a conflict only if both sides took some.
        for (second, faults, expected) in [
            ("n2", &faults[..], (Some(0), Some(2))),
            ("n1", &faults[..], (Some(2), Some(0))),
            ("n2", &[], (Some(2), None)),
        ] {
            let text = format!(
                "0:w1%n1 0:ok%n1 0:w1%n1 0:ok%n1 1:w1%{second} 1:ok%{second} 9:fr%n1 9:ok=1%n1"
            );
            let mut ops = h(&text).ops().to_vec();
            for op in &mut ops {
                op.f = checkers::history::F::new(if op.f == "write" {
                    "increment"
                } else {
                    "final-read-counter"
                });
            }
            let sides = Sides::of(
                &Calls::of(&checkers::history::History::new(ops).unwrap()),
                faults,
            );
            assert_eq!((sides.lost_increments, sides.dropped), expected, "{second}");
        }
    }
}
