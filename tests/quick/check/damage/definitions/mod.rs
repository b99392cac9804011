//! Every claim as its page defines it, by trying all orders or all pairs. No code is shared with the checkers.

mod collections;
mod invariants;
mod registers;
mod transactions;

use checkers::history::Kind;
use checkers::{Guarantee, Level};
use serde_json::Value;

use super::history::{Call, items};
use super::store::Store;

/// Whether a claim holds. None if its definition does not cover the history, as when a unique value repeats.
pub(super) type Truth = Option<bool>;

pub(super) fn holds(claim: &str, calls: &[Call]) -> Truth {
    calls.iter().all(is_well_formed).then_some(())?;
    // Nothing shows that an object which is only read is a counter.
    (!calls
        .iter()
        .all(|call| call.key == "c" && call.f.contains("read")))
    .then_some(())?;
    if let Some(level) = Level::find(claim) {
        return transactions::isolation(level, calls);
    }
    if let Some(guarantee) = Guarantee::find(claim) {
        return registers::session(guarantee, calls);
    }
    let of_object: fn(&[Call]) -> Truth = match claim {
        "linearizable" => |calls| Some(linearizable(calls)),
        "no-lost-writes" => |calls| {
            if calls[0].key == "l" {
                collections::set(calls)
            } else {
                registers::loss(calls)
            }
        },
        "prefix" => |calls| {
            if calls[0].key == "l" {
                collections::prefix(calls)
            } else {
                registers::prefix(calls)
            }
        },
        "no-stale-reads" => registers::fresh,
        "read-after-write" => registers::regular,
        "counter" => registers::counter,
        "pn-counter" => registers::pn_counter,
        "convergence" => collections::convergence,
        "set" => collections::set,
        "set-full" => collections::set_full,
        "queue" => collections::queue,
        "log" => collections::log,
        "watch" => collections::watch,
        "long-fork" => transactions::long_fork,
        "causal-reverse" => |calls| transactions::in_order(calls, false),
        "sequential-keys" => |calls| transactions::in_order(calls, true),
        "write-skew" => transactions::write_skew,
        "unique-ids" => |calls| invariants::numbers(calls, "generate", true, false),
        "ordered-ids" => |calls| invariants::numbers(calls, "generate", false, true),
        "fencing-tokens" => |calls| invariants::numbers(calls, "acquire", true, true),
        "leases" => invariants::leases,
        "locks" => invariants::locks,
        "guarded-resource" => invariants::guarded,
        "bank" => invariants::bank,
        "bank-overdraft" => invariants::overdraft,
        "monotonic" => invariants::monotonic,
        "resolver" => invariants::resolver,
        "leader-terms" => invariants::terms,
        "no-crash" => return Some(evidence(calls)?["seen"]["crashes"].as_array()?.is_empty()),
        "recovers" => return evidence(calls)?["writes"]["succeeded"].as_bool(),
        _ => panic!("{claim} has no definition"),
    };
    let mut calls = calls.to_vec();
    calls.sort_by_key(|call| call.key.to_string());
    let all = Vec::from_iter(
        calls
            .chunk_by(|one, other| one.key == other.key)
            .map(of_object),
    );
    if all.contains(&Some(false)) {
        Some(false)
    } else {
        all.iter().all(Option::is_some).then_some(true)
    }
}

fn evidence(calls: &[Call]) -> Option<&Value> {
    Some(&calls.iter().rfind(|call| call.f == "evidence")?.result)
}

/// Whether it is an operation of its object, and its completion repeats what it must.
fn is_well_formed(call: &Call) -> bool {
    let (argument, result) = (&call.argument, &call.result);
    let is_echo = argument == result || !call.is_ok();
    let is_step = |(asked, done): (&Value, &Value)| {
        let is_read = matches!(asked[0].as_str(), Some("r" | "scan")) && asked[2].is_null();
        [asked, done].map(|step| items(step).len()) == [3, 3]
            && (&asked[0], &asked[1]) == (&done[0], &done[1])
            && asked[0].is_string()
            && (asked[0] == "scan" || asked[1].is_number())
            && (is_read || asked[2].is_number() && asked[2] == done[2] && asked[0] != "r")
    };
    match &*call.f {
        "add" | "read-set" | "final-read-set" if call.key != "l" => false,
        "write" | "final-read" if call.key == "l" => false,
        "read" if call.key == "l" => result.is_array() || !call.is_ok(),
        "read" if call.key == "c" => result.is_number() || !call.is_ok(),
        "increment" if call.key == "x" => true,
        "write" | "put" | "add" | "remove" | "append" | "enqueue" | "push" | "increment"
        | "decrement" => is_echo && argument.is_number(),
        "cas" => {
            is_echo
                && items(argument).len() == 2
                && argument[1].is_number()
                && argument[0] != argument[1]
        }
        "delete" | "release" | "insert" | "guarded-write" => is_echo,
        "txn" => {
            items(argument).len() == items(result).len()
                && items(argument).iter().zip(items(result)).all(is_step)
        }
        _ => true,
    }
}

/// The acknowledged calls of these functions.
fn done<'c>(calls: &'c [Call], fs: &str) -> Vec<&'c Call> {
    possible(calls, fs)
        .into_iter()
        .filter(|call| call.is_ok())
        .collect()
}

/// Those that did not fail.
fn possible<'c>(calls: &'c [Call], fs: &str) -> Vec<&'c Call> {
    let own = calls
        .iter()
        .filter(|call| fs.split(' ').any(|f| f == call.f));
    own.filter(|call| call.outcome != Kind::Fail).collect()
}

/// The final reads, if there is at most one of each node and nothing follows them.
fn finals(calls: &[Call]) -> Option<Vec<&Call>> {
    let all = Vec::from_iter(calls.iter().skip_while(|call| !call.is_final()));
    let are_last =
        all.iter().all(|call| call.is_final()) && pairs(&all, |one, other| one.node != other.node);
    are_last.then(|| all.into_iter().filter(|call| call.is_ok()).collect())
}

/// Whether this holds of any two, in both orders.
fn pairs<T>(all: &[T], holds: impl Fn(&T, &T) -> bool) -> bool {
    (0..all.len())
        .all(|one| (0..all.len()).all(|other| one == other || holds(&all[one], &all[other])))
}

fn differ<T: PartialEq>(all: impl IntoIterator<Item = T>) -> bool {
    pairs(&Vec::from_iter(all), |one, other| one != other)
}

/// A result, with the elements of a set in one order.
fn plain(call: &Call, result: &Value) -> Value {
    let mut result = result.clone();
    if let Some(set) = result.as_array_mut().filter(|_| call.f.ends_with("-set")) {
        set.sort_by_key(Value::as_i64);
    }
    result
}

fn linearizable(calls: &[Call]) -> bool {
    has_order(
        &Vec::from_iter(calls.iter().filter(|call| !call.is_final())),
        &Store::default(),
    )
}

fn has_order(left: &[&Call], store: &Store) -> bool {
    left.iter().all(|call| !call.is_ok())
        || left.iter().enumerate().any(|(at, call)| {
            if call.outcome == Kind::Fail || left.iter().any(|other| other.precedes(call)) {
                return false;
            }
            let mut store = store.clone();
            let fits = |result| !call.is_ok() || plain(call, &result) == plain(call, &call.result);
            store.apply(call).is_some_and(fits)
                && has_order(&[&left[..at], &left[at + 1..]].concat(), &store)
        })
}
