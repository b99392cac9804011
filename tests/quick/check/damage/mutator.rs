//! Damages a history in one place. It knows lists, maps and numbers, and no operation or checker.

use checkers::history::Kind;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::history::Call;

pub(super) fn damage(calls: &mut Vec<Call>, rng: &mut ChaCha8Rng) {
    let before = calls.clone();
    while *calls == before {
        let (at, other) = (
            rng.random_range(0..calls.len()),
            before.choose(rng).unwrap(),
        );
        let call = &mut calls[at];
        match rng.random_range(0..16) {
            0 | 1 => rearrange(calls, rng),
            2 => call.outcome = *[Kind::Ok, Kind::Fail, Kind::Info].choose(rng).unwrap(),
            3 => call.key = other.key.clone(),
            4 | 5 if other.f == call.f && call.result != call.argument => {
                call.result = other.result.clone()
            }
            _ => change(call, &before, rng),
        }
    }
}

/// Drops, repeats, swaps or moves one element.
fn rearrange<T: Clone>(list: &mut Vec<T>, rng: &mut ChaCha8Rng) {
    let [from, to] = [(); 2].map(|()| rng.random_range(0..list.len()));
    match rng.random_range(0..4) {
        0 => drop(list.remove(from)),
        1 => list.insert(to, list[from].clone()),
        2 => list.swap(from, to),
        _ => {
            let moved = list.remove(from);
            list.insert(to, moved);
        }
    }
}

/// All parts of a value, each with its JSON pointer.
pub(super) fn parts(value: &Value, path: String) -> Vec<(String, &Value)> {
    let mut all: Vec<_> = match value {
        Value::Array(items) => (0..)
            .zip(items)
            .flat_map(|(at, item)| parts(item, format!("{path}/{at}")))
            .collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, item)| parts(item, format!("{path}/{name}")))
            .collect(),
        _ => Vec::new(),
    };
    all.push((path, value));
    all
}

/// Changes a part of the result. Where that repeats the argument, it mostly changes both.
fn change(call: &mut Call, all: &[Call], rng: &mut ChaCha8Rng) {
    let path = parts(&call.result, String::new())
        .choose(rng)
        .unwrap()
        .0
        .clone();
    let numbers = all
        .iter()
        .flat_map(|call| parts(&call.result, String::new()));
    let numbers = numbers
        .map(|(_, part)| part.clone())
        .filter(Value::is_number);
    let numbers = Vec::from_iter(numbers.chain([json!(99), json!(-7), Value::Null]));
    let (new, inserts) = (numbers.choose(rng).unwrap(), rng.random_bool(0.2));
    let asked = call
        .argument
        .pointer_mut(&path)
        .filter(|part| !part.is_null() && rng.random_bool(0.9));
    let same = rng.random();
    for part in asked.into_iter().chain(call.result.pointer_mut(&path)) {
        let rng = &mut ChaCha8Rng::seed_from_u64(same);
        match part {
            Value::Array(items) if items.is_empty() || inserts => {
                items.insert(rng.random_range(0..=items.len()), new.clone())
            }
            Value::Array(items) => rearrange(items, rng),
            Value::Object(fields) => {
                let name = Vec::from_iter(fields.keys().cloned()).choose(rng).cloned();
                fields.retain(|other, _| Some(other) != name.as_ref());
            }
            Value::Bool(flag) => *flag = !*flag,
            Value::String(_) => {}
            Value::Null | Value::Number(_) => *part = new.clone(),
        }
    }
}
