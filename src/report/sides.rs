//! What each side of a partition could do, and which of its writes the other side's then replaced.
//!
//! A write that a concurrent one replaces is not lost by the definition of `no-lost-writes`. For the application it is gone all the same,
//! and that is the main cost of several leaders.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use checkers::history::{Kind, Op, Value};
use serde::{Deserialize, Serialize};

use super::verdict::FaultRecord;
use super::windows::windows;

/// This is `figures.sides` of a run that compares modes. Without a partition it is empty.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Sides {
    /// For the majority and the minority, how many writes were acknowledged and how many were sent.
    pub writes: Option<[(u32, u32); 2]>,
    /// The acknowledged writes to registers whose final value is from the other side, unless they count as lost.
    pub dropped: Option<u32>,
}

impl Sides {
    pub(super) fn of(calls: &Calls, faults: &[FaultRecord]) -> Self {
        let Some(cut) = windows(faults)
            .into_iter()
            .find(|one| one.fault == "partition")
        else {
            return Self::default();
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
        let all = Vec::from_iter((0..).take(calls.len()).map(|call| calls.ops(call)));
        let side = |(start, end): &(Op, Option<Op>)| {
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
        let mut registers = BTreeMap::<_, [Vec<(&Op, bool)>; 2]>::new();
        for (side, (start, end)) in all.iter().filter_map(|call| Some((side(call)?, call))) {
            // A write that waits until the partition has ended was not possible during it.
            let is_ok = end
                .as_ref()
                .is_some_and(|end| end.kind == Kind::Ok && during.contains(&end.time));
            writes[side] = (writes[side].0 + u32::from(is_ok), writes[side].1 + 1);
            if start.f == "write" {
                registers.entry(&start.key).or_default()[side]
                    .push((start, is_ok && !lost.contains(&start.index)));
            }
        }
        let mut finals = BTreeMap::<_, Vec<&Value>>::new();
        for end in all.iter().filter_map(|(_, end)| end.as_ref()) {
            if end.f == "final-read" && end.kind == Kind::Ok {
                // A system that merges returns all concurrent values.
                let values = end
                    .value
                    .as_list()
                    .unwrap_or(std::slice::from_ref(&end.value));
                finals.entry(&end.key).or_default().extend(values);
            }
        }
        let dropped = registers.iter().filter_map(|(key, sides)| {
            let kept = finals.get(key)?;
            let wins = |side: usize| {
                sides[side]
                    .iter()
                    .any(|(write, _)| kept.contains(&&write.value))
            };
            let loser = (0..2).find(|side| !wins(*side) && wins(1 - side))?;
            Some(
                sides[loser]
                    .iter()
                    .map(|(_, counts)| u32::from(*counts))
                    .sum::<u32>(),
            )
        });
        Self {
            writes: Some(writes),
            dropped: (!registers.is_empty() && !finals.is_empty()).then(|| dropped.sum()),
        }
    }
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
    }
}
