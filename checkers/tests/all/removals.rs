//! Removals, deletes and refused compare-and-sets in the claims of loss and freshness, against all orders of the changes.

use checkers::calls::Calls;
use checkers::history::notation::ops;
use checkers::history::{History, Kind, Value};
use checkers::{About, Budget, Report, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::support::{Made, history, int, list, made, mismatching, seeds};

/// As a run records it: a compare-and-set that failed has found another value.
fn check(checker: &str, calls: &[Made], settling: &'static str) -> Report {
    let mut all = mismatching(history(calls)).into_ops();
    for mut op in ops("+1 n:phase n:evidence") {
        (op.index, op.value) = (
            all.len(),
            Value::map([("settling", Value::map([(settling, Value::Bool(true))]))]),
        );
        all.push(op);
    }
    let calls = Calls::of(&History::new(all).expect("it is lawful"));
    (About::find(checker).expect("it exists").build)().judge(&calls, &Budget::unlimited())
}

fn pair(cas: &Made) -> &[Value] {
    cas.argument.as_list().expect("it is a pair")
}

fn is_refusal(call: &Made) -> bool {
    call.f == "cas" && call.kind == Kind::Fail
}

fn is_required(call: &Made) -> bool {
    call.is_ok() || is_refusal(call)
}

/// Whether some order that respects real time explains all results. A set has one element.
fn has_order(left: &[&Made], state: &Value) -> bool {
    !left.iter().any(|call| is_required(call))
        || left.iter().enumerate().any(|(at, call)| {
            let next = match call.f {
                _ if left
                    .iter()
                    .any(|other| is_required(other) && other.ends < call.begins) =>
                {
                    None
                }
                _ if is_refusal(call) => (pair(call)[0] != *state).then(|| state.clone()),
                _ if call.kind == Kind::Fail => None,
                "cas" => (pair(call)[0] == *state).then(|| pair(call)[1].clone()),
                "write" | "delete" => Some(call.argument.clone()),
                "add" => Some(list([int(1)])),
                "remove" => Some(list([])),
                _ => (call.is_ok() && call.result == *state).then(|| state.clone()),
            };
            next.is_some_and(|next| has_order(&[&left[..at], &left[at + 1..]].concat(), &next))
        })
}

/// Calls of these functions on one register. Call `n` writes `n`.
fn register(rng: &mut ChaCha8Rng, fs: &[&'static str]) -> Vec<Made> {
    let count = rng.random_range(2..7);
    let mut calls = made(rng, count, 2, |rng, number| {
        let (new, old) = (i64::try_from(number).expect("few"), some(rng, number));
        let new = if rng.random_ratio(1, 6) {
            Value::Nil
        } else {
            int(new)
        };
        match fs[rng.random_range(0..fs.len())] {
            "write" => ("write", new.clone(), new),
            "delete" => ("delete", Value::Nil, Value::Nil),
            "read" => ("read", Value::Nil, old),
            f => (f, list([old.clone(), new.clone()]), list([old, new])),
        }
    });
    for call in calls.iter_mut().filter(|call| call.f == "refused") {
        (call.f, call.kind) = ("cas", Kind::Fail);
    }
    calls
}

/// Nil, or the value of one of the last calls before that number.
fn some(rng: &mut ChaCha8Rng, number: usize) -> Value {
    let value = i64::try_from(number).expect("few") - rng.random_range(1..4);
    if value < 0 || rng.random_ratio(1, 4) {
        Value::Nil
    } else {
        int(value)
    }
}

fn with_finals(mut calls: Vec<Made>, f: &'static str, result: &Value) -> Vec<Made> {
    for (process, node) in (100..).zip(["n1", "n2", "n3"]) {
        let read = Made::of(f, Value::Nil, result.clone());
        calls.push(read.at(process, 500, 501).on(node));
    }
    calls
}

/// A checker objects to a history, by a violation or an unexplained operation, unless `is_right`. If that is none, it may.
fn compare(checkers: &[&str], case: impl Fn(&mut ChaCha8Rng) -> (Vec<Made>, Option<bool>)) {
    for checker in checkers {
        let (seeds, mut counts) = (seeds() / 20, [0; 3]);
        for seed in 0..seeds {
            let (calls, is_right) = case(&mut ChaCha8Rng::seed_from_u64(seed));
            let report = check(checker, &calls, "stable");
            let objects =
                report.verdict == Verdict::Violated || report.number("unexplained").is_some();
            assert_ne!(
                Some(objects),
                is_right,
                "{checker}, seed {seed}: {calls:?} {report:?}"
            );
            counts[report.verdict as usize] += 1;
        }
        assert!(
            counts[0].min(counts[2]) * 100 > seeds,
            "{checker}: {counts:?}"
        );
    }
}

fn set(rng: &mut ChaCha8Rng) -> Vec<Made> {
    let count = rng.random_range(1..6);
    let mut calls = made(rng, count, 2, |rng, number| {
        (
            if number == 0 || rng.random() {
                "add"
            } else {
                "remove"
            },
            int(1),
            int(1),
        )
    });
    calls[0].kind = Kind::Ok;
    with_finals(
        calls,
        "final-read-set",
        &list(rng.random_bool(0.5).then_some(int(1))),
    )
}

#[test]
fn a_set_has_lost_a_change_if_no_order_leads_to_its_end() {
    compare(&["loss", "set"], |rng| {
        let calls = set(rng);
        let is_right = has_order(&Vec::from_iter(&calls), &list([]));
        (calls, Some(is_right))
    });
    // Nodes that all lack an element have converged.
    compare(&["convergence"], |rng| {
        let calls = set(rng);
        let is_right = calls[calls.len() - 1].result == list([])
            || has_order(&Vec::from_iter(&calls), &list([]));
        (calls, Some(is_right))
    });
}

#[test]
fn where_replicas_may_lag_only_the_changes_of_one_node_have_an_order() {
    for (fs, left) in [
        (&["add", "remove"][..], list([int(1)])),
        (&["add", "remove", "add"], list([])),
    ] {
        for (remover, is_lost) in [("n1", true), ("n2", false)] {
            let calls = (0..).zip(fs).map(|(at, &f)| Made {
                f,
                begins: 2 * at,
                ends: 2 * at + 1,
                argument: int(1),
                node: if f == "add" { "n1" } else { remover },
                ..Made::default()
            });
            let calls = with_finals(calls.collect(), "final-read-set", &left);
            for checker in ["loss", "set"] {
                assert_eq!(
                    check(checker, &calls, "may-lag").verdict == Verdict::Violated,
                    is_lost,
                    "{checker}: {calls:?}"
                );
            }
        }
    }
}

#[test]
fn a_register_has_lost_a_change_if_no_order_leads_to_its_end() {
    compare(&["loss"], |rng| {
        let calls = register(rng, &["write", "write", "delete", "refused"]);
        let left = some(rng, calls.len());
        let calls = with_finals(calls, "final-read", &left);
        let is_right = has_order(
            &Vec::from_iter(calls.iter().filter(|call| !is_refusal(call))),
            &Value::Nil,
        );
        (calls, Some(is_right))
    });
}

#[test]
fn a_read_or_a_refusal_is_stale_if_no_order_of_the_writes_explains_it() {
    for checker in ["read-after-write", "stale"] {
        compare(&[checker], |rng| {
            let calls = register(rng, &["write", "write", "delete", "read", "refused"]);
            let (writes, reads): (Vec<_>, Vec<_>) = calls
                .iter()
                .partition(|call| ["write", "delete"].contains(&call.f));
            let is_regular = reads
                .iter()
                .all(|read| has_order(&[&writes[..], &[*read]].concat(), &Value::Nil));
            // With several reads, `stale` lies between a regular register and an atomic one.
            let is_known = checker != "stale"
                || !is_regular
                || has_order(&Vec::from_iter(&calls), &Value::Nil);
            (calls, is_known.then_some(is_regular))
        });
    }
}

#[test]
fn no_claim_objects_to_a_linearizable_register() {
    compare(
        &["loss", "stale", "read-after-write", "convergence"],
        |rng| {
            let calls = register(rng, &["write", "write", "delete", "read", "cas", "refused"]);
            let left = some(rng, calls.len());
            let calls = with_finals(calls, "final-read", &left);
            let is_right = has_order(&Vec::from_iter(&calls), &Value::Nil);
            (calls, is_right.then_some(true))
        },
    );
}
