//! Rewrites the ways in which other tools and people spell operations into those that the checkers know.
//!
//! `docs/history-format.md` lists the rules. Runs of schism need none, and a model program gets the
//! operations as they were recorded.

use std::collections::{BTreeSet, HashMap};

use checkers::calls::{Calls, NO_VALUE};
use checkers::history::dictionary::{FALSE, Interned, NIL};
use checkers::history::{F, Kind, Op, Process, Value};

/// Operations whose completion repeats their argument.
pub(super) const CHANGES: [&str; 11] = [
    "write",
    "put",
    "cas",
    "delete",
    "add",
    "remove",
    "increment",
    "decrement",
    "append",
    "enqueue",
    "push",
];

/// Whether a rule may apply. Most histories need none, and are not read a second time.
pub(super) fn may_apply(calls: &Calls) -> bool {
    let [txn, write, cas] = ["txn", "write", "cas"].map(|name| calls.function(name));
    let changes: Vec<bool> = calls
        .fs
        .list()
        .iter()
        .map(|f| CHANGES.contains(&&**f))
        .collect();
    let is_steps = |value: u32| matches!(calls.values.get(value), Interned::Steps(_));
    let is_unusual = |(at, &result): (usize, &u32)| {
        let (f, argument) = (Some(calls.f[at]), calls.argument[at]);
        txn.is_some() && calls.key[at] != NIL
            || f == txn && !(is_steps(argument) && (result == NIL || is_steps(result)))
            || f == cas
                && (result == FALSE
                    || calls.second[at] != NO_VALUE && calls.is_composite(calls.second[at]))
            || f == write && (calls.second[at] != NO_VALUE || calls.is_composite(argument))
            || changes[usize::from(calls.f[at])]
                && argument == NIL
                && calls.second[at] == NO_VALUE
                && result != NIL
    };
    !calls.has_phases()
        && (calls.function("transfer").is_some()
            || calls.results().iter().enumerate().any(is_unusual))
}

/// In Jepsen's formats, the key of a transaction names an independent database.
pub(super) fn rewrite(ops: &mut [Op], is_jepsen: bool) {
    if ops
        .iter()
        .any(|op| op.process == Process::Nemesis && op.f == "phase")
    {
        return;
    }
    let mut ops: Vec<&mut Op> = ops
        .iter_mut()
        .filter(|op| op.process != Process::Nemesis)
        .collect();
    completions(&mut ops);
    transactions(&mut ops, is_jepsen);
    documents(&mut ops);
    balances(&mut ops);
}

fn completions(ops: &mut [&mut Op]) {
    let mut open: HashMap<Process, &mut Op> = HashMap::new();
    for op in ops {
        if op.kind == Kind::Invoke {
            open.insert(op.process, op);
            continue;
        }
        let Some(invocation) = open.remove(&op.process) else {
            continue;
        };
        let needs_argument = matches!(
            op.f.as_str(),
            "add" | "append" | "enqueue" | "push" | "txn" | "cas" | "write" | "put"
        );
        if op.kind == Kind::Ok && op.f == "cas" && op.value == Value::Bool(false) {
            (op.kind, op.error) = (Kind::Fail, Some("mismatch".to_owned()));
            op.value = invocation.value.clone();
        } else if needs_argument && invocation.value == Value::Nil && !is_acknowledgement(&op.value)
        {
            invocation.value = op.value.clone();
        }
    }
}

/// Whether a result says no more than that the operation succeeded.
pub(super) fn is_acknowledgement(result: &Value) -> bool {
    matches!(result, Value::Nil | Value::Bool(true))
        || result
            .as_str()
            .is_some_and(|text| text.eq_ignore_ascii_case("ok"))
}

fn step_name(f: &str) -> Option<&'static str> {
    match f {
        "r" | "read" | "get" => Some("r"),
        "w" | "write" | "put" => Some("w"),
        "append" => Some("append"),
        "add" => Some("add"),
        _ => None,
    }
}

fn transactions(ops: &mut [&mut Op], is_jepsen: bool) {
    let mut has_steps = false;
    for op in ops.iter_mut().filter(|op| op.f == "txn") {
        let Value::List(steps) = &mut op.value else {
            continue;
        };
        for step in steps {
            let Value::List(parts) = step else { continue };
            let [Value::Str(f), key, ..] = &mut parts[..] else {
                continue;
            };
            let Some(name) = step_name(f) else { continue };
            (*f, has_steps) = (name.into(), true);
            if let Some(database) = op.key.as_ref().filter(|_| is_jepsen) {
                *key = Value::List(vec![database.clone(), key.clone()]);
            }
            if name == "r" && parts.len() == 2 {
                parts.push(Value::Nil);
            }
        }
    }
    // Beside transactions, a single operation is a transaction of one step.
    let mut arguments = HashMap::new();
    for op in ops.iter_mut().filter(|_| has_steps) {
        let (Some(name), Some(key)) = (step_name(op.f.as_str()), op.key.clone()) else {
            continue;
        };
        let mut value = std::mem::take(&mut op.value);
        if op.kind == Kind::Invoke {
            arguments.insert(op.process, value.clone());
        } else if name != "r" && is_acknowledgement(&value) {
            value = arguments.remove(&op.process).unwrap_or_default();
        }
        (op.f, op.key) = (F::new("txn"), None);
        op.value = Value::List(vec![Value::List(vec![name.into(), key, value])]);
    }
}

/// A map or list that is written to a register is one value. It is compared as text, because the checkers
/// take a list that is read for siblings.
fn documents(ops: &mut [&mut Op]) {
    let is_document = |value: &Value, has_key: bool| match value {
        Value::Map(_) => true,
        // These may be steps, or an independent key and its value.
        Value::List(items) => {
            has_key || items.len() != 2 && items.iter().all(|item| item.as_list().is_none())
        }
        _ => false,
    };
    let writes = ops.iter().filter(|op| {
        op.kind == Kind::Invoke
            && match (op.f.as_str(), op.value.as_list()) {
                ("write", _) => is_document(&op.value, op.key.is_some()),
                ("cas", Some([_, new])) => is_document(new, op.key.is_some()),
                _ => false,
            }
    });
    let keys: BTreeSet<Option<Value>> = writes.map(|op| op.key.clone()).collect();
    let flatten = |value: &mut Value| {
        if matches!(value, Value::List(_) | Value::Map(_)) {
            *value = value.to_string().into();
        }
    };
    for op in ops.iter_mut().filter(|op| keys.contains(&op.key)) {
        match (op.f.as_str(), &mut op.value) {
            ("cas", Value::List(pair)) => pair.iter_mut().for_each(flatten),
            ("read" | "write" | "final-read", value) => flatten(value),
            _ => {}
        }
    }
}

/// Balances may be a list, and a read may leave out an empty account.
fn balances(ops: &mut [&mut Op]) {
    let transfers = ops.iter().filter(|op| op.f == "transfer");
    let named = transfers
        .flat_map(|op| ["from", "to"].map(|end| op.value.get(end)))
        .flatten();
    let accounts: BTreeSet<String> = named
        .map(|account| {
            account
                .as_str()
                .map_or_else(|| account.to_string(), str::to_owned)
        })
        .collect();
    for op in ops
        .iter_mut()
        .filter(|op| !accounts.is_empty() && op.f == "read" && op.kind == Kind::Ok)
    {
        if let Value::List(list) = &op.value {
            op.value = Value::Map(
                list.iter()
                    .enumerate()
                    .map(|(at, balance)| (at.to_string().into(), balance.clone()))
                    .collect(),
            );
        } else if let Value::Map(balances) = &mut op.value {
            for account in &accounts {
                balances
                    .entry(account.as_str().into())
                    .or_insert(Value::Int(0));
            }
        }
    }
}
