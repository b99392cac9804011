//! The ledger against a simulated store that forgets its tail, and knows what it forgot.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::history::{History, Kind, Nanos, Value};
use checkers::{Budget, Checker, Loss, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::support::{Made, int};

struct Write {
    begins: Nanos,
    ends: Nanos,
    /// When it took effect, if it did.
    effect: Option<Nanos>,
    kind: Kind,
    is_forgotten: bool,
}

/// Writes to one register, of which those that took effect within a stretch of time are
/// forgotten; the value of each is its position.
fn simulate(rng: &mut ChaCha8Rng, concurrent: bool) -> Vec<Write> {
    let forgotten = rng.random_range(0..100)..rng.random_range(0..150);
    let mut at = 1;
    let mut writes: Vec<Write> = (0..rng.random_range(1..12))
        .map(|_| {
            at = if concurrent {
                rng.random_range(1..100)
            } else {
                at + 10
            };
            let length = if concurrent {
                rng.random_range(0..40)
            } else {
                5
            };
            let kind = if rng.random_bool(0.8) {
                Kind::Ok
            } else {
                Kind::Info
            };
            let effect = match kind {
                Kind::Ok => Some(at + rng.random_range(0..=length)),
                _ => rng.random_bool(0.5).then(|| at + rng.random_range(0..60)),
            };
            let is_forgotten = effect.is_some_and(|effect| forgotten.contains(&effect));
            Write {
                begins: at,
                ends: at + length,
                effect,
                kind,
                is_forgotten,
            }
        })
        .collect();
    writes.sort_by_key(|write| write.begins);
    writes
}

/// The write that is left in the end.
fn left(writes: &[Write]) -> Option<usize> {
    let kept = |i: &usize| writes[*i].effect.is_some() && !writes[*i].is_forgotten;
    (0..writes.len())
        .filter(kept)
        .max_by_key(|&i| (writes[i].effect, i))
}

fn history(writes: &[Write]) -> History {
    let number = |i: usize| int(i64::try_from(i).expect("few writes"));
    let mut made: Vec<Made> = Vec::new();
    for (i, write) in writes.iter().enumerate() {
        let process = u32::try_from(i).expect("few writes");
        made.push(Made {
            kind: write.kind,
            ..Made::of("write", number(i), number(i)).at(process, write.begins, write.ends)
        });
    }
    let held = left(writes).map_or(Value::Nil, number);
    made.push(Made::of("final-read", Value::Nil, held).at(99, 1_000, 1_001));
    crate::support::history(&made)
}

/// Forgotten although acknowledged, with nothing newer left.
fn truly_lost(writes: &[Write]) -> BTreeSet<i64> {
    let last = left(writes).and_then(|i| writes[i].effect);
    (0_i64..)
        .zip(writes)
        .filter(|(_, w)| w.kind == Kind::Ok && w.is_forgotten && w.effect > last)
        .map(|(i, _)| i)
        .collect()
}

fn named_lost(writes: &[Write]) -> (BTreeSet<i64>, Verdict) {
    let report = Loss.check(&history(writes), &Budget::unlimited());
    let ids = report.figures["lost_ids"].as_list().expect("a list");
    let value = |pair: &Value| {
        pair.as_list().expect("a pair")[1]
            .as_int()
            .expect("a number")
    };
    let counted = report.number("lost").expect("a figure");
    assert_eq!(usize::try_from(counted), Ok(ids.len()));
    (ids.iter().map(value).collect(), report.verdict)
}

#[test]
fn what_is_called_lost_is_lost() {
    let (mut lost, mut named) = (0, 0);
    for seed in 0..30_000 {
        let writes = simulate(&mut ChaCha8Rng::seed_from_u64(seed), true);
        let truth = truly_lost(&writes);
        let (found, verdict) = named_lost(&writes);
        assert!(
            found.is_subset(&truth),
            "seed {seed}: {found:?} of {truth:?}"
        );
        assert_eq!(
            verdict == Verdict::Violated,
            !found.is_empty(),
            "seed {seed}"
        );
        lost += truth.len();
        named += found.len();
    }
    println!("{named} of {lost} lost writes named");
    assert!(named * 3 > lost, "only {named} of {lost} were found");
}

#[test]
fn without_concurrency_every_lost_write_is_named() {
    let mut lost = 0;
    for seed in 0..30_000 {
        let mut writes = simulate(&mut ChaCha8Rng::seed_from_u64(seed), false);
        // What is known of an unknown outcome is too little to name all.
        writes.retain(|write| write.kind == Kind::Ok);
        if writes.is_empty() {
            continue;
        }
        let truth = truly_lost(&writes);
        assert_eq!(named_lost(&writes).0, truth, "seed {seed}");
        lost += truth.len();
    }
    assert!(lost > 1_000);
}

#[test]
fn the_initial_value_needs_no_write() {
    let judge = |text: &str| {
        let mut calls = Calls::of(&checkers::history::notation::h(text));
        calls.begin_with(&Value::Int(0));
        Loss.judge(&calls, &Budget::unlimited())
    };
    // A failed compare-and-set changed nothing, so the node rightly holds what was there.
    let report = judge("1:c0,1 1:fail 9:fr 9:ok=0%n1");
    assert_eq!(report.number("phantom"), Some(0), "{report:#?}");
    let report = judge("1:w1 1:ok 9:fr 9:ok=0%n1");
    assert_eq!(report.number("lost"), Some(1), "{report:#?}");
    // It was written again, so nobody can tell which of the two is left.
    let report = judge("1:w1 1:ok 1:w0 1:ok 9:fr 9:ok=0%n1");
    assert_eq!(report.verdict, Verdict::Undecided, "{report:#?}");
}
