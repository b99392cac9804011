//! Increments whose values rise; the page is `checkers/pages/monotonic.md`.

use rustc_hash::FxHashMap;

use super::ordered::{Entry, repeated, sweep};
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::calls::{Calls, NO_VALUE};
use crate::findings::Findings;
use crate::history::dictionary::{Interned, NIL};

/// The values of committed increments differ, and rise along real time and along the
/// timestamps that the system gave them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Monotonic;

/// A committed value with its timestamp, if it has one, and the call that shows it.
type Row = Entry<(i64, Option<i64>)>;

/// `{value, ts}`, or a number.
fn row(calls: &Calls, number: u32) -> Option<(i64, Option<i64>)> {
    let int = |number: u32| calls.int(number);
    let part = |name| calls.part(number, name).and_then(int);
    match int(number) {
        Some(value) => Some((value, None)),
        None => Some((part("value")?, part("ts"))),
    }
}

impl ObjectChecker for Monotonic {
    const NAME: &'static str = "monotonic";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "increment";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &[
        "increments",
        "increments_after_a_value",
        "timestamps_after_another",
    ];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        let roles = object.history.objects().roles();
        roles.contains(&Role::Increment) && object.has_any(&[Role::Increment, Role::Read])
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = object.history;
        let (mut increments, mut rows): (Vec<Row>, Vec<Row>) = (Vec::new(), Vec::new());
        for call in object
            .with_role(Role::Increment)
            .filter(|call| history.is_ok(*call))
        {
            // An increment that answers its argument does not show its value.
            let result = history.result(call);
            let row = row(history, result).filter(|_| result != history.argument[call as usize]);
            match row {
                Some(row) => increments.push(Entry::new(history, call, row)),
                None => {
                    findings.count("increments_without_value", 1);
                    findings
                        .unexplained
                        .add(call, "it needs the new value in its result");
                }
            }
        }
        findings.count("increments", increments.len());
        rows.extend_from_slice(&increments);
        rows.extend(read_rows(object, findings));
        repeated(&values(&increments), &mut |first, again| {
            findings.violation(object, "duplicate-value", || {
                let conclusion = format!("Two increments both returned {}.", again.value);
                (vec![first.call, again.call], conclusion)
            });
        });
        judge_timestamps(object, &mut rows, findings);
        let is_increment = |call: u32| {
            increments
                .binary_search_by_key(&call, |one| one.call)
                .is_ok()
        };
        let (known, later) = (values(&rows), values(&increments));
        sweep(&known, &later, &mut |sooner, later| {
            findings.count("increments_after_a_value", 1);
            // Two increments of one value are a contradiction of their own.
            let is_known = later.value == sooner.value && is_increment(sooner.call);
            if later.value <= sooner.value && !is_known {
                findings.violation(object, "value-went-back", || {
                    let conclusion = format!(
                        "The value had reached {1}, but a later increment returned {0}.",
                        later.value, sooner.value
                    );
                    (vec![sooner.call, later.call], conclusion)
                });
            }
        });
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        if count("increments_after_a_value") == 0 {
            Some("needs an increment that began after another was acknowledged or seen".to_owned())
        } else {
            None
        }
    }
}

/// The same without timestamps.
fn values(rows: &[Row]) -> Vec<Entry<i64>> {
    let values = rows.iter().map(|row| Entry {
        value: row.value.0,
        call: row.call,
        begins: row.begins,
        ends: row.ends,
    });
    values.collect()
}

/// What reads returned: a value, or a list of rows, each by the read that was over first.
fn read_rows(object: &Object<'_>, findings: &mut Findings) -> Vec<Row> {
    let history = object.history;
    let mut seen: FxHashMap<u32, Row> = FxHashMap::default();
    for call in object
        .with_role(Role::Read)
        .filter(|call| history.is_ok(*call))
    {
        let at = call as usize;
        if history.argument[at] != NIL || history.second[at] != NO_VALUE {
            continue;
        }
        let result = history.result(call);
        let items = match history.values.get(result) {
            Interned::List(items) => items,
            _ => &[result],
        };
        for &item in items {
            if let Some(row) = row(history, item) {
                let entry = Entry::new(history, call, row);
                let first = seen.entry(item).or_insert(entry);
                if entry.ends < first.ends {
                    *first = entry;
                }
            } else if item != NIL && object.has_any(&[Role::Increment]) {
                findings
                    .unexplained
                    .add(call, "it needs a number or {value, ts} as its result");
                break;
            }
        }
    }
    let mut rows: Vec<Row> = seen.into_values().collect();
    rows.sort_unstable_by_key(|row| (row.call, row.value));
    rows
}

/// Values must rise with their timestamps.
fn judge_timestamps(object: &Object<'_>, rows: &mut [Row], findings: &mut Findings) {
    rows.sort_unstable_by_key(|row| (row.value.1, row.value.0, row.call));
    // The highest value of all lower timestamps.
    let mut highest: Option<&Row> = None;
    let stamped = rows.iter().position(|row| row.value.1.is_some());
    let stamped = &rows[stamped.unwrap_or(rows.len())..];
    for same in stamped.chunk_by(|one, other| one.value.1 == other.value.1) {
        let (low, last) = (&same[0], &same[same.len() - 1]);
        if let Some(high) = highest {
            findings.count("timestamps_after_another", 1);
            if low.value.0 <= high.value.0 {
                findings.violation(object, "timestamp-disorder", || {
                    let stamp = |row: &Row| row.value.1.unwrap_or_default();
                    let conclusion = format!(
                        "Value {} has timestamp {}, but the lower value {} has the later \
                         timestamp {}.",
                        high.value.0,
                        stamp(high),
                        low.value.0,
                        stamp(low)
                    );
                    (vec![high.call, low.call], conclusion)
                });
            }
        }
        if highest.is_none_or(|high| high.value.0 < last.value.0) {
            highest = Some(last);
        }
    }
}
