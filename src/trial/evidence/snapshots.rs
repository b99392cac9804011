//! Whether a copy of the data, such as a backup, has the writes that were acknowledged before it: pure.

mod held;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use checkers::history::{F, Kind, Nanos, Op, Process, Value};
use workloads::finals::{self, Finals};
use workloads::generator::Invocation;

pub(crate) use self::held::Held;

/// The writes of a history. No key gets the same value twice.
#[derive(Default)]
pub(crate) struct Writes {
    all: Vec<Write>,
    open: BTreeMap<Process, usize>,
    finals: Finals,
    lists: BTreeSet<Value>,
    has_accounts: bool,
    /// The changes of counters. Their values are amounts.
    increments: Vec<Write>,
    /// By key, the acknowledged values that no read has shown.
    unseen: BTreeMap<Value, Vec<Unseen>>,
    reads_began: BTreeMap<Process, Nanos>,
    /// Whether a node has shown a write only some time after it had acknowledged it, as a job queue does.
    has_late_effects: bool,
    /// Whether the load had too many writes to keep.
    has_forgotten: bool,
}

#[derive(Default, PartialEq)]
pub(crate) struct Write {
    /// Keys with their values or elements.
    pub parts: Vec<(Value, Value)>,
    /// That of its invocation.
    pub index: usize,
    /// Its function.
    f: Option<F>,
    replaces: bool,
    pub began: Nanos,
    pub acknowledged: Option<Nanos>,
    has_failed: bool,
}

struct Unseen {
    value: Value,
    node: Option<Arc<str>>,
    acknowledged: Nanos,
    /// Whether a later read at that node has lacked it.
    was_missed: bool,
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.parts[0] {
            (key, Value::Nil) => write!(f, "the delete of key {key}"),
            (key, value) => write!(f, "{value} in key {key}"),
        }
    }
}

pub(super) fn reads_list(op: &Op, list: &Value) -> bool {
    steps(&op.value, "r").any(|(key, _)| key == list)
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

impl Writes {
    /// Takes an operation, unless it has ever had this many writes.
    pub(crate) fn take_up_to(&mut self, op: &Op, most: usize) {
        if !self.has_forgotten && self.all.len() + self.increments.len() < most {
            return self.take(op);
        }
        *self = Self::default();
        self.has_forgotten = true;
    }

    fn list_of(&mut self, op: &Op) -> &mut Vec<Write> {
        match op.f.as_str() {
            "increment" | "decrement" => &mut self.increments,
            _ => &mut self.all,
        }
    }

    fn complete(&mut self, op: &Op) {
        if let Some(at) = self.open.remove(&op.process) {
            let write = &mut self.list_of(op)[at];
            write.acknowledged = (op.kind == Kind::Ok).then_some(op.time);
            write.has_failed = op.kind == Kind::Fail;
            if op.kind == Kind::Ok && matches!(op.f.as_str(), "write" | "add") {
                let (key, value) = write.parts[0].clone();
                let unseen = self.unseen.entry(key).or_default();
                // Only the last value of a register can be awaited.
                if op.f == "write" {
                    unseen.clear();
                }
                unseen.push(Unseen {
                    value,
                    node: op.node.clone(),
                    acknowledged: op.time,
                    was_missed: false,
                });
            }
        } else if let Some(began) = self
            .reads_began
            .remove(&op.process)
            .filter(|_| op.kind == Kind::Ok)
            && let Some(unseen) = op.key.as_ref().and_then(|key| self.unseen.get_mut(key))
        {
            let shown = BTreeSet::from_iter(
                op.value
                    .as_list()
                    .unwrap_or(std::slice::from_ref(&op.value)),
            );
            unseen.retain_mut(|one| {
                let is_shown = shown.contains(&one.value);
                self.has_late_effects |= is_shown && one.was_missed;
                one.was_missed |= one.acknowledged < began && one.node == op.node;
                !is_shown
            });
        }
    }

    /// Whether these final reads lack writes that may still show.
    pub(crate) fn awaits_effects(&self, reads: &[Op], reads_at_leader: bool) -> bool {
        // Nothing compares the replicas of a list, so one that lags may have served it.
        let may_lag = !reads_at_leader && reads.iter().any(|op| op.f == "txn");
        may_lag
            && self
                .missing(&Held::of(reads), Nanos::MAX)
                .iter()
                .any(|write| self.lists.contains(&write.parts[0].0))
            || self.has_late_effects && self.lacks_some(reads) && !self.lacks_seen_write(reads)
    }

    /// Whether these final reads may lack an acknowledged write to a key that they have read.
    pub(crate) fn lacks_some(&self, reads: &[Op]) -> bool {
        let (held, end) = (Held::of(reads), Nanos::MAX);
        let missing = self.missing(&held, end);
        self.has_forgotten
            || missing.iter().any(|write| held.has_key(&write.parts[0].0))
            || !self.miscounted(&held, &Held::default(), end).is_empty()
    }

    /// Whether these final reads lack a write that had taken effect.
    pub(crate) fn lacks_seen_write(&self, reads: &[Op]) -> bool {
        self.missing(&Held::of(reads), Nanos::MAX)
            .iter()
            .any(|write| {
                let (key, value) = &write.parts[0];
                let mut unseen = self.unseen.get(key).into_iter().flatten();
                !unseen.any(|one| write.replaces || one.value == *value)
            })
    }

    pub(crate) fn take(&mut self, op: &Op) {
        if op.kind != Kind::Invoke {
            return self.complete(op);
        }
        self.finals.take(op);
        self.has_accounts |= op.f == "transfer";
        let parts = match (op.f.as_str(), &op.key, op.value.as_list()) {
            ("cas", Some(key), Some([_, new])) => vec![(key.clone(), new.clone())],
            ("write" | "delete" | "add" | "send", Some(key), _) => {
                vec![(key.clone(), op.value.clone())]
            }
            ("increment" | "decrement", Some(key), _) => {
                let sign = if op.f == "increment" { 1 } else { -1 };
                Vec::from_iter(
                    op.value
                        .as_int()
                        .map(|amount| (key.clone(), Value::Int(sign * amount))),
                )
            }
            // The element need no longer be there.
            ("remove", Some(key), _) => {
                let part = (key.clone(), op.value.clone());
                let added = self.all.iter_mut().rfind(|write| write.parts[0] == part);
                added
                    .into_iter()
                    .for_each(|write| write.acknowledged = None);
                return;
            }
            ("read" | "read-set", ..) => {
                self.reads_began.insert(op.process, op.time);
                return;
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
            let at = self.list_of(op).len();
            self.open.insert(op.process, at);
            self.list_of(op).push(Write {
                parts,
                index: op.index,
                f: Some(op.f.clone()),
                replaces: matches!(op.f.as_str(), "write" | "cas" | "delete"),
                began: op.time,
                acknowledged: None,
                has_failed: false,
            });
        }
    }

    /// The operations that read all of them at these nodes.
    pub(crate) fn reads(&self, nodes: &[Arc<str>]) -> Vec<Invocation> {
        let mut reads = finals::final_ops(self.finals.keys(), nodes);
        // Queues are not noted, and a drain would change them.
        reads.retain(|read| read.node.is_some());
        [reads, self.reads_of_clients()].concat()
    }

    /// The reads of lists and accounts, which name no node.
    pub(crate) fn reads_of_clients(&self) -> Vec<Invocation> {
        let mut reads = Vec::from_iter(self.lists.iter().map(|key| {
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
        let mut parts = self
            .all
            .iter()
            .chain(&self.increments)
            .flat_map(|write| &write.parts);
        parts.all(|(key, _)| held.has_key(key)) && held.total.is_some() == self.has_accounts
    }

    pub(crate) fn acknowledged_before(&self, time: Nanos) -> impl Iterator<Item = &Write> {
        self.all
            .iter()
            .filter(move |write| write.acknowledged.is_some_and(|at| at < time))
    }

    /// With the changes of counters.
    pub(crate) fn count_before(&self, time: Nanos) -> usize {
        let all = self.all.iter().chain(&self.increments);
        all.filter(|write| write.acknowledged.is_some_and(|at| at < time))
            .count()
    }

    /// The keys that had taken a write with this function by then, each once.
    pub(crate) fn written_by(&self, f: F, time: Nanos) -> impl Iterator<Item = &Value> {
        let (mut seen, plain) = (
            BTreeSet::new(),
            self.acknowledged_before(time)
                .filter(move |write| write.f.as_ref() == Some(&f)),
        );
        plain
            .map(|write| &write.parts[0].0)
            .filter(move |key| seen.insert(*key))
    }

    /// The counters of a copy that no moment since that time explains, unless those of its source are wrong too.
    pub(crate) fn miscounted(&self, held: &Held, source: &Held, time: Nanos) -> Vec<String> {
        let mut bounds: BTreeMap<&Value, [i64; 2]> = BTreeMap::new();
        for write in &self.increments {
            let ((key, amount), is_due) = (
                &write.parts[0],
                write.acknowledged.is_some_and(|at| at < time),
            );
            let (amount, [least, most]) = (
                amount.as_int().filter(|_| !write.has_failed).unwrap_or(0),
                bounds.entry(key).or_default(),
            );
            *least += if is_due { amount } else { amount.min(0) };
            *most += if is_due { amount } else { amount.max(0) };
        }
        Vec::from_iter(bounds.into_iter().filter_map(|(key, [least, most])| {
            let wrong = |held: &Held| {
                let mut counts = held.values.get(key)?.iter().filter_map(Value::as_int);
                let first = counts.clone().next();
                first.filter(|_| counts.all(|count| !(least..=most).contains(&count)))
            };
            let count = wrong(held).filter(|_| wrong(source).is_none())?;
            Some(format!(
                "counter {key} is {count}, and must be from {least} to {most}"
            ))
        }))
    }

    /// The writes acknowledged before that time that are neither held nor replaced by a write that may have come later.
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
        let foreign = values.filter(|part| {
            *part.1 != Value::Nil
                && !possible.contains(part)
                && !self.finals.keys().counters.contains(part.0)
        });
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
