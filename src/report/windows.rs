//! When something was broken, from the faults and remedies of a verdict.

use std::collections::BTreeMap;

use checkers::faults::{FAULT_ID, INSTANT, Meaning};
use serde_json::Value;

use crate::nemesis::rounds::selects_rounds;
use crate::report::verdict::FaultRecord;
use crate::systems::description::process::ALL;

/// A time during which something was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    pub(crate) fault: String,
    pub(crate) nodes: Vec<String>,
    /// Its process, or the nodes from which it cuts off; empty if it names neither.
    pub(crate) detail: String,
    /// In milliseconds since the run began.
    pub(crate) from_ms: u64,
    /// None if it was never undone.
    pub(crate) to_ms: Option<u64>,
    /// Then `to_ms` is the end of its injection, and nothing undid it.
    pub(crate) is_instant: bool,
}

/// The windows, in order. An unknown name counts as a fault, until the next `heal`.
pub(crate) fn windows(faults: &[FaultRecord]) -> Vec<Window> {
    let mut windows: Vec<Window> = Vec::new();
    let mut by_id: BTreeMap<u64, usize> = BTreeMap::new();
    for record in faults {
        let id = record.number(FAULT_ID);
        let mut nodes: Vec<String> = record.nodes().into_iter().map(str::to_owned).collect();
        if nodes.is_empty() {
            nodes = cut_off(record);
        }
        match Meaning::of(&record.fault) {
            Meaning::Harmless => {}
            _ if record.had_no_target() => {}
            Meaning::Undoes(_) if id.is_some() => {
                if let Some(at) = id.and_then(|id| by_id.get(&id)) {
                    windows[*at].to_ms = Some(record.done_ms.unwrap_or(record.begun_ms));
                }
            }
            Meaning::Undoes(undone) => {
                let open = windows.iter_mut().filter(|window| window.to_ms.is_none());
                let ended = open.filter(|window| {
                    let is_named = nodes.is_empty()
                        || window.nodes.is_empty()
                        || window.nodes.iter().any(|node| nodes.contains(node));
                    record.fault == "heal" || (window.fault == undone.name && is_named)
                });
                let at = record.done_ms.unwrap_or(record.begun_ms);
                ended.for_each(|window| window.to_ms = Some(at));
            }
            Meaning::Injects(_) | Meaning::Unknown => {
                by_id.extend(id.map(|id| (id, windows.len())));
                windows.push(Window {
                    fault: record.fault.clone(),
                    nodes,
                    detail: detail(record),
                    from_ms: record.begun_ms,
                    to_ms: record.done.get(INSTANT).and(record.done_ms),
                    is_instant: record.done.get(INSTANT).is_some(),
                });
            }
        }
    }
    windows
}

fn detail(record: &FaultRecord) -> String {
    let from = record
        .done
        .get("from")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let from = Vec::from_iter(from.filter_map(Value::as_str)).join(" ");
    match record.done.get("process").and_then(Value::as_str) {
        Some(ALL) => String::new(),
        Some(process) => format!(" ({process})"),
        None if from.is_empty() => from,
        None => format!(" from {from}"),
    }
}

/// The smaller side of a partition in two, or the target if it is cut off from certain nodes. Nothing if both sides
/// are equal or there are more.
fn cut_off(record: &FaultRecord) -> Vec<String> {
    let groups = record.done.get("groups").and_then(Value::as_array);
    let groups = groups.into_iter().flatten().filter_map(Value::as_array);
    let mut groups: Vec<&Vec<Value>> = groups.collect();
    let is_of_link = record.done.get("from").is_some();
    groups.sort_by_key(|group| if is_of_link { 0 } else { group.len() });
    match groups.as_slice() {
        [few, many] if is_of_link || few.len() < many.len() => {
            let names = few.iter().filter_map(Value::as_str);
            names.map(str::to_owned).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether a record is a fault, and neither a remedy nor harmless.
pub(crate) fn is_fault(name: &str) -> bool {
    matches!(Meaning::of(name), Meaning::Injects(_) | Meaning::Unknown)
}

impl Window {
    /// "kill of n1".
    pub(crate) fn in_words(&self) -> String {
        if self.nodes.is_empty() {
            return self.fault.clone();
        }
        format!("{} of {}{}", self.fault, self.nodes.join(" "), self.detail)
    }

    /// Whether it covers a moment, given in nanoseconds.
    pub(crate) fn covers(&self, nanos: u64) -> bool {
        let ms = nanos / 1_000_000;
        self.from_ms <= ms && self.to_ms.is_none_or(|to| ms <= to)
    }

    /// Whether it has a moment in common with a stretch of nanoseconds.
    pub(crate) fn meets(&self, from: u64, to: u64) -> bool {
        self.from_ms <= to / 1_000_000 && self.to_ms.is_none_or(|end| from / 1_000_000 <= end)
    }
}

/// Without the faults that only direct others, which have windows of their own.
pub(crate) fn single_faults(faults: &[FaultRecord]) -> Vec<Window> {
    let mut all = windows(faults);
    all.retain(|window| !selects_rounds(&window.fault));
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn record(fault: &str, begun_ms: u64, nodes: &[&str]) -> FaultRecord {
        FaultRecord {
            fault: fault.into(),
            begun_ms,
            done_ms: Some(begun_ms + 5),
            done: json!({ "nodes": nodes }),
        }
    }

    #[test]
    fn a_partition_hits_its_smaller_side() {
        let sides = |groups: Value| {
            let mut fault = record("partition", 10, &[]);
            fault.done = json!({ "groups": groups });
            windows(&[fault])[0].nodes.join(" ")
        };
        assert_eq!(sides(json!([["n1"], ["n2", "n3"]])), "n1");
        assert_eq!(sides(json!([["n1", "n2", "n3"], ["n4", "n5"]])), "n4 n5");
        assert_eq!(sides(json!([["n1"], ["n2"]])), "");
    }

    #[test]
    fn remedies_end_windows_and_an_unknown_name_is_a_fault() {
        let faults = [
            record("kill", 10, &["n1"]),
            record("kill", 20, &["n2"]),
            record("promote", 25, &[]),
            record("start", 30, &["n1"]),
            record("clock-skew", 40, &["n3"]),
            record("heal", 50, &[]),
            record("pause", 60, &["n4"]),
        ];
        let spans: Vec<_> = windows(&faults)
            .iter()
            .map(|w| (w.in_words(), w.from_ms, w.to_ms))
            .collect();
        let expected = [
            ("kill of n1".to_owned(), 10, Some(35)),
            ("kill of n2".to_owned(), 20, Some(55)),
            ("clock-skew of n3".to_owned(), 40, Some(55)),
            ("pause of n4".to_owned(), 60, None),
        ];
        assert_eq!(spans, expected);
    }
}
