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
