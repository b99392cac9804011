use checkers::history::notation::ops;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::*;

fn holding(parts: impl IntoIterator<Item = (Value, Value)>) -> Held {
    let mut held = Held::default();
    for (key, value) in parts {
        held.values.entry(key).or_default().insert(value);
    }
    held
}

/// Whether some order of some writes, with all that were acknowledged in time, leaves this state.
fn is_possible(all: &[Write], order: &mut Vec<usize>, held: &Held, time: Nanos) -> bool {
    let skipped = if all[0].replaces {
        order.len().saturating_sub(1)
    } else {
        0
    };
    let state = holding(
        order[skipped..]
            .iter()
            .flat_map(|at| all[*at].parts.clone()),
    );
    let is_due = |at: &usize| all[*at].acknowledged.is_some_and(|end| end < time);
    state == *held && (0..all.len()).filter(is_due).all(|at| order.contains(&at))
        || (0..all.len()).any(|next| {
            let is_late = order.iter().any(|at| {
                all[next]
                    .acknowledged
                    .is_some_and(|end| end < all[*at].began)
            });
            if order.contains(&next) || all[next].has_failed || is_late {
                return false;
            }
            order.push(next);
            let is_found = is_possible(all, order, held, time);
            order.pop();
            is_found
        })
}

#[test]
fn it_agrees_with_a_search_over_all_orders() {
    let mut counts = [0; 2];
    for seed in 0..5000 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let replaces = rng.random();
        let all = Vec::from_iter((0..rng.random_range(1..5)).map(|value| {
            let (began, fate) = (rng.random_range(0..10), rng.random_range(0..6));
            let keys = 0..if replaces { 1 } else { rng.random_range(1..3) };
            Write {
                parts: keys
                    .map(|key| (Value::Int(key), Value::Int(value)))
                    .collect(),
                replaces,
                began,
                acknowledged: (fate > 1).then(|| began + rng.random_range(0..4)),
                has_failed: fate == 0,
                ..Write::default()
            }
        }));
        let parts = all
            .iter()
            .flat_map(|write| write.parts.clone())
            .filter(|_| rng.random_ratio(2, 3));
        let (held, time) = (
            holding(parts.take(if replaces { 1 } else { 9 })),
            rng.random_range(0..14),
        );
        let expected = is_possible(&all, &mut Vec::new(), &held, time);
        let writes = Writes {
            all,
            ..Writes::default()
        };
        assert_eq!(
            writes.missing(&held, time).is_empty() && writes.torn(&held).is_empty(),
            expected,
            "seed {seed}"
        );
        counts[usize::from(expected)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 1000), "{counts:?}");
}

fn ledger(history: &str) -> Writes {
    let mut writes = Writes::default();
    ops(history).iter().for_each(|op| writes.take(op));
    writes
}

#[test]
fn a_copy_of_a_list_or_log_must_be_a_subsequence_of_its_source() {
    let read = |f, list: &[i64]| {
        let mut op = ops("0:r@x 0:ok@x").remove(1);
        let value = match f {
            "txn" => serde_json::json!([["r", "x", list]]),
            _ => serde_json::json!({ "x": Vec::from_iter(list.iter().enumerate()) }),
        };
        (op.f, op.key, op.value) = (
            F::new(f),
            Some(Value::str("x")),
            serde_json::from_value(value).unwrap(),
        );
        Held::of([&op])
    };
    let source = [1, 2, 1, 3];
    let subsequences =
        Vec::from_iter((0..16).map(|mask| {
            Vec::from_iter((0..4).filter(|at| mask >> at & 1 == 1).map(|at| source[at]))
        }));
    for number in 0..1024 {
        let copy = Vec::from_iter(
            (0..5)
                .map(|at| number >> (2 * at) & 3)
                .filter(|one| *one > 0),
        );
        for f in ["txn", "poll"] {
            let found = read(f, &copy).contradictions(&read(f, &source));
            assert_eq!(
                found.is_empty(),
                subsequences.contains(&copy),
                "{f} {copy:?}"
            );
        }
    }
}

#[test]
fn a_counter_is_wrong_if_no_subset_of_its_open_changes_explains_it() {
    let counter = |count| holding([(Value::Nil, Value::Int(count))]);
    for number in 0..512 {
        let increments =
            Vec::from_iter(
                [0, 3, 6]
                    .map(|shift| number >> shift & 7)
                    .map(|bits| Write {
                        parts: vec![(Value::Nil, Value::Int(bits % 2 * 2 - 1))],
                        acknowledged: [Some(1), Some(9), None, None]
                            [usize::try_from(bits / 2).unwrap()],
                        has_failed: bits / 2 == 3,
                        ..Write::default()
                    }),
            );
        let sums = increments.iter().fold(vec![0], |sums, write| {
            let with = sums
                .iter()
                .map(|sum| sum + write.parts[0].1.as_int().unwrap());
            let without = sums
                .iter()
                .copied()
                .filter(|_| write.acknowledged != Some(1));
            with.filter(|_| !write.has_failed).chain(without).collect()
        });
        let writes = Writes {
            increments,
            ..Writes::default()
        };
        for count in -4..=4 {
            assert_eq!(
                writes
                    .miscounted(&counter(count), &counter(sums[0]), 5)
                    .is_empty(),
                sums.contains(&count)
            );
        }
    }
}

#[test]
fn an_old_state_is_suspected_for_a_counter_and_after_too_many_writes() {
    for (count, most, lacks) in [(3, 9, false), (1, 9, true), (3, 1, true)] {
        let mut writes = Writes::default();
        for mut op in ops("0:w1@x 0:ok@x 0:w2@x 0:ok@x") {
            op.f = F::new("increment");
            writes.take_up_to(&op, most);
        }
        let reads = ops(&format!("9:frc@x 9:ok={count}@x"));
        assert_eq!(writes.lacks_some(&reads), lacks, "{count} {most}");
    }
}

#[test]
fn only_a_system_with_late_effects_gets_time_for_a_write_that_no_read_has_shown() {
    const LATE: &str = "0:a1@x 0:ok@x 0:rs@x 0:ok=[]@x 0:rs@x 0:ok=[1]@x 0:a2@x 0:ok@x";
    const PROMPT: &str = "0:a1@x 0:ok@x 0:rs@x 0:ok=[1]@x 0:a2@x 0:ok@x";
    for (history, held, awaits) in [
        (LATE, "[1]", true),
        (LATE, "[2]", false),
        (PROMPT, "[1]", false),
    ] {
        let reads = ops(&format!("9:frs@x 9:ok={held}@x"));
        assert_eq!(
            ledger(history).awaits_effects(&reads, true),
            awaits,
            "{history} {held}"
        );
    }
}
