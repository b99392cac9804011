//! Whether a copy of the data, such as a backup, has the writes that were acknowledged before it: pure.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use checkers::history::{F, Kind, Nanos, Op, Process, Value};
use workloads::finals::{self, Finals};
use workloads::generator::Invocation;

/// The writes of a history. No key gets the same value twice.
#[derive(Default)]
pub(crate) struct Writes {
    all: Vec<Write>,
    open: BTreeMap<Process, usize>,
    finals: Finals,
    lists: BTreeSet<Value>,
    has_accounts: bool,
}

#[derive(PartialEq)]
pub(crate) struct Write {
    /// Keys with their values or elements.
    pub parts: Vec<(Value, Value)>,
    replaces: bool,
    pub began: Nanos,
    pub acknowledged: Option<Nanos>,
    has_failed: bool,
}

/// All that any node returned, by key.
#[derive(Default, PartialEq)]
pub(crate) struct Held {
    values: BTreeMap<Value, BTreeSet<Value>>,
    /// The sum of all accounts.
    pub total: Option<i64>,
}

/// The key and the argument of each such step of a transaction.
fn steps<'v>(txn: &'v Value, name: &'v str) -> impl Iterator<Item = (&'v Value, &'v Value)> {
    txn.as_list()
        .into_iter()
        .flatten()
        .filter_map(move |step| match step.as_list()? {
            [f, key, value] if f.as_str() == Some(name) => Some((key, value)),
            _ => None,
        })
}

impl Held {
    /// Takes the result of a read.
    pub(crate) fn take(&mut self, f: &F, key: Option<&Value>, result: &Value) {
        let mut add = |key: &Value, value: &Value| {
            let all = value.as_list().unwrap_or(std::slice::from_ref(value));
            // A message of a log comes after its offset.
            let all = all
                .iter()
                .map(|one| one.as_list().and_then(<[Value]>::last).unwrap_or(one));
            self.values
                .entry(key.clone())
                .or_default()
                .extend(all.cloned());
        };
        match (key, result) {
            (_, txn) if *f == "txn" => steps(txn, "r").for_each(|(key, list)| add(key, list)),
            (Some(key), polled) if *f == "poll" => add(
                key,
                key.as_str()
                    .and_then(|log| polled.get(log))
                    .unwrap_or(&Value::Nil),
            ),
            (Some(key), value) => add(key, value),
            (None, Value::Map(accounts)) => {
                self.total = Some(accounts.values().filter_map(Value::as_int).sum())
            }
            (None, _) => {}
        }
    }

    fn has(&self, (key, value): &(Value, Value)) -> bool {
        self.values.get(key).is_some_and(|all| all.contains(value))
    }
}

impl Writes {
    pub(crate) fn take(&mut self, op: &Op) {
        if op.kind != Kind::Invoke {
            if let Some(at) = self.open.remove(&op.process) {
                self.all[at].acknowledged = (op.kind == Kind::Ok).then_some(op.time);
                self.all[at].has_failed = op.kind == Kind::Fail;
            }
            return;
        }
        self.finals.take(op);
        self.has_accounts |= op.f == "transfer";
        let parts = match (op.f.as_str(), &op.key, op.value.as_list()) {
            ("cas", Some(key), Some([_, new])) => vec![(key.clone(), new.clone())],
            ("write" | "delete" | "add" | "send", Some(key), _) => {
                vec![(key.clone(), op.value.clone())]
            }
            ("txn", ..) => {
                self.lists
                    .extend(steps(&op.value, "append").map(|(key, _)| key.clone()));
                Vec::from_iter(
                    steps(&op.value, "append").map(|(key, value)| (key.clone(), value.clone())),
                )
            }
            _ => return,
        };
        if !parts.is_empty() {
            self.open.insert(op.process, self.all.len());
            self.all.push(Write {
                parts,
                replaces: matches!(op.f.as_str(), "write" | "cas" | "delete"),
                began: op.time,
                acknowledged: None,
                has_failed: false,
            });
        }
    }

    /// The operations that read all of them at these nodes.
    pub(crate) fn reads(&self, nodes: &[std::sync::Arc<str>]) -> Vec<Invocation> {
        let mut reads = finals::final_ops(self.finals.keys(), nodes);
        reads.extend(self.lists.iter().map(|key| {
            let step = Value::List(vec![Value::str("r"), key.clone(), Value::Nil]);
            Invocation::new(F::new("txn"), None, Value::List(vec![step]))
        }));
        reads.extend(
            self.has_accounts
                .then(|| Invocation::new(F::new("read"), None, Value::Nil)),
        );
        reads
    }

    pub(crate) fn are_read(&self, held: &Held) -> bool {
        let mut parts = self.all.iter().flat_map(|write| &write.parts);
        parts.all(|(key, _)| held.values.contains_key(key))
            && held.total.is_some() == self.has_accounts
    }

    pub(crate) fn acknowledged_before(&self, time: Nanos) -> impl Iterator<Item = &Write> {
        self.all
            .iter()
            .filter(move |write| write.acknowledged.is_some_and(|at| at < time))
    }

    /// Those of them that are neither held nor replaced by a write that may have come later.
    pub(crate) fn missing(&self, held: &Held, time: Nanos) -> Vec<&Write> {
        let mut newest: BTreeMap<&Value, Nanos> = BTreeMap::new();
        for write in self
            .all
            .iter()
            .filter(|write| write.replaces && !write.has_failed && held.has(&write.parts[0]))
        {
            let end = newest.entry(&write.parts[0].0).or_default();
            *end = write.acknowledged.unwrap_or(Nanos::MAX).max(*end);
        }
        Vec::from_iter(self.acknowledged_before(time).filter(|write| {
            match write.replaces {
                true => newest
                    .get(&write.parts[0].0)
                    .is_none_or(|end| *end < write.began),
                false => !write.parts.iter().all(|part| held.has(part)),
            }
        }))
    }

    /// What no moment of a correct store can hold, in words.
    pub(crate) fn torn(&self, held: &Held) -> Vec<String> {
        let possible = self
            .all
            .iter()
            .filter(|write| !write.has_failed)
            .flat_map(|write| &write.parts);
        let possible = BTreeSet::from_iter(possible.map(|(key, value)| (key, value)));
        let values = held
            .values
            .iter()
            .flat_map(|(key, all)| all.iter().map(move |value| (key, value)));
        let foreign = values.filter(|part| *part.1 != Value::Nil && !possible.contains(part));
        let halves = self.all.iter().filter_map(|write| {
            let (key, value) = write.parts.iter().find(|part| held.has(part))?;
            let (other_key, other) = write.parts.iter().find(|part| !held.has(part))?;
            Some(format!("it has {value} in key {key}, but not {other} in key {other_key}, of the same transaction"))
        });
        halves
            .chain(foreign.map(|(key, value)| {
                format!("it has {value} in key {key}, which no write has put there")
            }))
            .collect()
    }
}
