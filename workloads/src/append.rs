//! Transactions that read lists and append to them.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `txn` | one to four steps: `["r" key nil]` or `["append" key element]`, the element different from all others of the key | the same steps with the lists that were read |
//!
//! The keys are whole numbers. A few are in use at a time, and each is retired after a number of appends,
//! so that lists stay short.
//!
//! **Detects**: what a level of isolation forbids. A list shows the order in which it was written, so
//! that every read says which transactions came before it.
//!
//! The workload `ranges` adds `["scan" [key …] nil]`, which reads all lists in use at once and returns
//! `[[key list] …]` with those that are there. Lists are short, so that many are missing when they are
//! read: only by that a level differs from the next one that forbids phantoms.

use checkers::Isolation;
use checkers::history::Value;
use rand::RngExt;

use crate::generator::from_fn;
use crate::groups::{step, txn};
use crate::load::percent;
use crate::{Options, Workload};

/// The workload, as a value.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    transactions("append", "append", options)
}

/// The same with reads of ranges.
#[must_use]
pub fn ranges(options: &Options) -> Workload {
    let writes_per_key = options.writes_per_key.min(SHORT);
    let options = Options {
        writes_per_key,
        ..options.clone()
    };
    transactions("ranges", "append", &options)
}

/// How many elements a list gets where ranges are read.
const SHORT: u32 = 3;
/// How many of a hundred transactions begin with a range then.
const SCANS: u32 = 60;

/// Transactions that read keys and do `write` to them.
pub(crate) fn transactions(name: &'static str, write: &'static str, options: &Options) -> Workload {
    let keys = i64::try_from(options.active_keys.max(1)).unwrap_or(i64::MAX);
    let (reads, writes) = (
        options.read_percent,
        i64::from(options.writes_per_key.max(1)),
    );
    // The lists in use, each with its last element.
    let mut active: Vec<(i64, i64)> = (1..=keys).map(|key| (key, 0)).collect();
    let mut newest = keys;
    let scans = name == "ranges";
    let next = from_fn(move |ctx| {
        let scan = (scans && percent(ctx.rng, SCANS)).then(|| {
            let range = active.iter().map(|(key, _)| Value::Int(*key));
            Value::List(vec![
                Value::str("scan"),
                Value::List(range.collect()),
                Value::Nil,
            ])
        });
        let count = ctx.rng.random_range(1..=4);
        let steps = (0..count).map(|_| {
            let place = ctx.rng.random_range(0..active.len());
            let (key, last) = &mut active[place];
            if percent(ctx.rng, reads) {
                return step("r", *key, Value::Nil);
            }
            *last += 1;
            let write = step(write, *key, Value::Int(*last));
            if *last == writes {
                newest += 1;
                (*key, *last) = (newest, 0);
            }
            write
        });
        Some(txn(scan.into_iter().chain(steps).collect::<Vec<_>>()))
    });
    Workload::new(name, next, vec![Box::new(Isolation::default())])
}
