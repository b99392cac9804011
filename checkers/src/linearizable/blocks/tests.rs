//! Registers against the brute-force judge, and many of them against one by one.

use std::collections::BTreeMap;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::Blocks;
use crate::calls::Calls;
use crate::history::{Kind, Value};
use crate::linearizable::exact::{Exact, Finding, by_key};
use crate::linearizable::parts::judge_all;
use crate::linearizable::search::Item;
use crate::linearizable::search::oracle::possible;
use crate::linearizable::trial::agree;
use crate::made::{Made, history, mismatching, seeds_or, spaced};
use crate::model::{Known, Model, Register};
use crate::{Budget, Checker, Linearizable, Verdict};

/// A few processes; values are unique, or repeat now and then.
fn made(rng: &mut ChaCha8Rng) -> Vec<Made> {
    let (count, width) = (rng.random_range(1..8), rng.random_range(1..5));
    let (repeats, mut written) = (rng.random_bool(0.1), 0);
    let mut made = spaced(rng, count, width, 1, |rng, _, call| {
        let value = |rng: &mut ChaCha8Rng| match rng.random_range(0..=written) {
            0 => Value::Nil,
            value => Value::Int(value),
        };
        let new = |rng: &mut ChaCha8Rng| {
            if repeats && written > 0 {
                Value::Int(rng.random_range(1..=written))
            } else {
                Value::Int(written + 1)
            }
        };
        (call.f, call.argument, call.result) = match rng.random_range(0..3) {
            0 => ("read", Value::Nil, value(rng)),
            1 => {
                let new = new(rng);
                ("write", new.clone(), new)
            }
            _ => {
                let pair = Value::List(vec![value(rng), new(rng)]);
                ("cas", pair.clone(), pair)
            }
        };
        written += i64::from(call.f != "read");
    });
    // Reads of a value that was made later are as likely as those of one made before.
    let (last, nil) = (written, Value::Nil);
    for call in &mut made {
        if call.f == "read" && rng.random_bool(0.3) {
            call.result = match rng.random_range(0..=last) {
                0 => nil.clone(),
                value => Value::Int(value),
            };
        }
    }
    made
}

/// A few registers at once. Their values differ, unless `shared`; keys look like values.
fn several(rng: &mut ChaCha8Rng, shared: bool) -> Calls {
    let mut all = Vec::new();
    for key in 0..rng.random_range(1..5_u32) {
        let shift = if shared { 0 } else { i64::from(key) * 100 };
        let shifted = |value: &mut Value| match value {
            Value::Int(number) => *number += shift,
            Value::List(pair) => {
                for value in pair {
                    if let Value::Int(number) = value {
                        *number += shift;
                    }
                }
            }
            _ => {}
        };
        for mut call in made(rng) {
            shifted(&mut call.argument);
            shifted(&mut call.result);
            call.process += key * 100;
            call.key = Value::Int(i64::from(key) * 101);
            all.push(call);
        }
    }
    Calls::of(&mismatching(history(&all)))
}

#[test]
fn many_registers_are_judged_as_each_of_them() {
    let (mut fine, mut wrong, mut searched) = (0, 0, 0);
    for seed in 0..10_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let calls = several(&mut rng, seed % 5 == 0);
        let mut objects: Vec<(u32, u32)> = Vec::new();
        for &key in &calls.key {
            match objects.iter_mut().find(|(other, _)| *other == key) {
                Some((_, count)) => *count += 1,
                None => objects.push((key, 1)),
            }
        }
        for blocks in [Blocks::new(&calls), Blocks::strict(&calls)] {
            let (mut expected, mut others) = ([0, 0], Vec::new());
            for (key, rows) in by_key(&blocks, &calls, &|_| true) {
                match blocks.judge(&calls, &rows) {
                    Finding::Linearizable { power } => expected[usize::from(power)] += 1,
                    other => others.push((key, other)),
                }
            }
            others.sort_by_key(|(key, _)| *key);
            let objects = objects.iter().copied();
            let (none, budget) = (BTreeMap::new(), Budget::unlimited());
            let mut found = judge_all(&blocks, &calls, objects, &none, &budget);
            found.others.sort_by_key(|(key, _)| *key);
            assert_eq!(found.fine, expected, "seed {seed}");
            assert_eq!(found.others, others, "seed {seed}");
            fine += expected[0] + expected[1];
            for (_, finding) in others {
                match finding {
                    Finding::Violated(_) => wrong += 1,
                    Finding::Search => searched += 1,
                    other => panic!("seed {seed}: {other:?}"),
                }
            }
        }
    }
    assert!(
        fine > 5_000 && wrong > 5_000 && searched > 100,
        "{fine} {wrong} {searched}"
    );
}

#[test]
fn registers_agree_with_brute_force() {
    let (mut valid, mut invalid, mut searched) = (0, 0, 0);
    let seeds = seeds_or(200_000);
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        match agree(Blocks::new, &Register::default(), &made(&mut rng)) {
            Some(true) => valid += 1,
            Some(false) => invalid += 1,
            None => searched += 1,
        }
    }
    assert!(
        valid * 4 > seeds && invalid * 4 > seeds && searched * 10 < seeds,
        "{valid} {invalid} {searched}"
    );
}

#[test]
fn refusals_and_deletes_agree_with_brute_force() {
    let (mut wrong_refusals, mut with_deletes) = (0, 0);
    for seed in 0..seeds_or(100_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut made = made(&mut rng);
        for call in &mut made {
            match call.f {
                "cas" if call.kind == Kind::Ok && rng.random_bool(0.6) => call.kind = Kind::Fail,
                "write" if seed % 4 == 0 && rng.random_bool(0.5) => {
                    (call.f, call.argument, call.result) = ("delete", Value::Nil, Value::Nil);
                }
                _ => {}
            }
        }
        let calls = Calls::of(&mismatching(history(&made)));
        let items = (0..).take(calls.len()).filter_map(|call| {
            let ops = calls.ops(call);
            Some(Item {
                call: Register::decode(&calls.call(&ops)).unwrap()?,
                begins: calls.begins[call as usize],
                ends: calls.ends[call as usize],
            })
        });
        let truth = possible(&items.collect::<Vec<_>>(), &Register::default());
        let report = Linearizable::of(Known::CasRegister).judge(&calls, &Budget::unlimited());
        assert_eq!(
            report.verdict != Verdict::Violated,
            truth,
            "seed {seed}: {made:#?}"
        );
        let mut sentences = report.anomalies.iter().flat_map(|anomaly| &anomaly.because);
        wrong_refusals += usize::from(sentences.any(|one| one.contains("but was refused")));
        with_deletes +=
            usize::from(report.verdict == Verdict::Held && calls.function("delete").is_some());
    }
    assert!(
        wrong_refusals > 500 && with_deletes > 500,
        "{wrong_refusals} {with_deletes}"
    );
}
