//! Lost writes and stale reads among deletes and compare-and-sets, against all orders of small histories.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::history::{Kind, Value};
use checkers::{loss, stale};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::support::{Made, history, int};

/// Changes, and then one call of `last`. Change number `n` is of process `n`, and writes `n` unless it deletes.
fn made(seed: u64, last: &'static str) -> Vec<Made> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let (mut all, mut values) = (Vec::new(), vec![Value::Nil]);
    let count = rng.random_range(1..6_u32);
    for process in 0..=count {
        let (old, new) = (
            values[rng.random_range(0..values.len())].clone(),
            int(process.into()),
        );
        let f = if process == count {
            last
        } else {
            ["write", "cas", "delete"][rng.random_range(0..3)]
        };
        let argument = match f {
            "write" => new.clone(),
            "cas" => Value::List(vec![old.clone(), new.clone()]),
            _ => Value::Nil,
        };
        values.extend((f != "delete").then_some(new));
        let begins = if process == count {
            100
        } else {
            u64::from(process) * 3 + rng.random_range(1..8)
        };
        all.push(Made {
            process,
            begins,
            f,
            ends: begins + rng.random_range(0..8),
            kind: if process == count || rng.random_bool(0.75) {
                Kind::Ok
            } else {
                Kind::Info
            },
            result: if f.ends_with("read") {
                old
            } else {
                argument.clone()
            },
            argument,
            ..Made::default()
        });
    }
    all
}

fn written(change: &Made) -> &Value {
    change
        .argument
        .as_list()
        .map_or(&change.argument, |pair| &pair[1])
}

/// Every order of the acknowledged changes and any others that respects real time, and in which a compare-and-set
/// comes after the value that it found.
fn orders<'m>(changes: &'m [Made], order: &mut Vec<&'m Made>, each: &mut impl FnMut(&[&Made])) {
    let left = Vec::from_iter(
        changes
            .iter()
            .filter(|one| order.iter().all(|other| other.process != one.process)),
    );
    let due = left
        .iter()
        .filter(|one| one.kind == Kind::Ok)
        .map(|one| one.ends)
        .min();
    if due.is_none() {
        each(order);
    }
    for next in left
        .into_iter()
        .filter(|one| due.is_none_or(|due| one.begins <= due))
    {
        let found = next.argument.as_list().map_or(&Value::Nil, |pair| &pair[0]);
        if *found == Value::Nil || order.iter().any(|one| written(one) == found) {
            order.push(next);
            orders(changes, order, each);
            order.pop();
        }
    }
}

/// The acknowledged changes that come after `value` in every order that has it, and whether some order ends with it.
fn after(changes: &[Made], value: &Value) -> Option<(BTreeSet<u32>, bool)> {
    let mut found: Option<(BTreeSet<u32>, bool)> = None;
    orders(changes, &mut Vec::new(), &mut |order| {
        let later = Vec::from_iter(order.iter().rev().take_while(|one| written(one) != value));
        if later.len() < order.len() || *value == Value::Nil {
            let own = BTreeSet::from_iter(
                later
                    .iter()
                    .filter(|one| one.kind == Kind::Ok)
                    .map(|one| one.process),
            );
            let (always, is_last) = found.get_or_insert((own.clone(), false));
            always.retain(|one| own.contains(one));
            *is_last |= later.is_empty();
        }
    });
    found
}

#[test]
fn a_change_is_lost_if_it_follows_the_final_value_in_every_order() {
    let mut kinds = BTreeSet::new();
    for seed in 0..20_000 {
        let all = made(seed, "final-read");
        let (last, changes) = all.split_last().unwrap();
        let Some((truth, _)) = after(changes, &last.result) else {
            continue;
        };
        let calls = Calls::of(&history(&all));
        let ledger = loss::ledger(&calls);
        let lost = ledger.lost().map(|row| row.process().unwrap().to_string());
        assert_eq!(
            BTreeSet::from_iter(lost),
            truth
                .iter()
                .map(|one| checkers::history::Process::Client(*one).to_string())
                .collect(),
            "seed {seed}: {all:#?}"
        );
        kinds.extend(truth.iter().map(|one| all[*one as usize].f));
    }
    assert_eq!(kinds.len(), 3);
}

#[test]
fn a_value_is_stale_if_no_order_ends_with_it() {
    let mut counts = [0, 0];
    for seed in 0..20_000 {
        let all = made(seed, if seed % 2 == 0 { "read" } else { "cas" });
        let (last, changes) = all.split_last().unwrap();
        let found = last.result.as_list().map_or(&last.result, |pair| &pair[0]);
        let Some((_, is_fresh)) = after(changes, found) else {
            continue;
        };
        let lag = stale::lags(&Calls::of(&history(&all)))
            .pop_last()
            .unwrap()
            .1;
        assert_eq!(lag.versions_lo == 0, is_fresh, "seed {seed}: {all:#?}");
        assert!(
            lag.versions_lo <= lag.versions_hi && lag.behind_lo <= lag.behind_hi,
            "seed {seed}"
        );
        counts[usize::from(is_fresh)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 4_000), "{counts:?}");
}
