//! What a round of reads returned.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::history::{F, Kind, Op, Value};

use super::steps;

#[derive(Clone, Default, PartialEq)]
pub(crate) struct Held {
    /// None for all that any node returned.
    pub node: Option<Arc<str>>,
    pub(super) values: BTreeMap<Value, BTreeSet<Value>>,
    /// The elements of lists and logs, by position.
    ordered: BTreeMap<Value, BTreeMap<i64, Value>>,
    /// The elements that one read of a set or list had twice.
    repeated: BTreeSet<(Value, Value)>,
    /// The sum of all accounts.
    pub total: Option<i64>,
}

impl Held {
    pub(crate) fn of<'o>(events: impl IntoIterator<Item = &'o Op>) -> Self {
        let mut held = Self::default();
        for op in events.into_iter().filter(|op| op.kind == Kind::Ok) {
            held.take(&op.f, op.key.as_ref(), &op.value);
        }
        held
    }

    /// Takes the result of a read.
    pub(crate) fn take(&mut self, f: &F, key: Option<&Value>, result: &Value) {
        match (key, result) {
            (_, txn) if *f == "txn" => {
                for (key, list) in steps(txn, "r") {
                    self.add(key, list);
                    let elements = list.as_list().into_iter().flatten().cloned();
                    self.ordered
                        .insert(key.clone(), (0..).zip(elements).collect());
                }
            }
            (Some(key), polled) if *f == "poll" => {
                let batch = key.as_str().and_then(|log| polled.get(log)?.as_list());
                let values = self.values.entry(key.clone()).or_default();
                for message in batch.into_iter().flatten() {
                    if let Some([Value::Int(offset), value]) = message.as_list() {
                        values.insert(value.clone());
                        self.ordered
                            .entry(key.clone())
                            .or_default()
                            .insert(*offset, value.clone());
                    }
                }
            }
            (Some(key), value) => self.add(key, value),
            (None, Value::Map(accounts)) => {
                self.total = Some(accounts.values().filter_map(Value::as_int).sum())
            }
            (None, _) => {}
        }
    }

    /// The copy of each node. The others stand in for the keys that it did not return.
    pub(crate) fn by_node(events: &[Op]) -> Vec<Self> {
        let done = || events.iter().filter(|op| op.kind == Kind::Ok);
        let nodes = BTreeSet::from_iter(done().filter(|op| op.key.is_some()).map(|op| &op.node));
        Vec::from_iter(nodes.into_iter().map(|node| {
            let keys =
                BTreeSet::from_iter(done().filter(|op| op.node == *node).flat_map(|op| &op.key));
            let counts = |op: &&Op| {
                op.node == *node || op.key.as_ref().is_none_or(|key| !keys.contains(key))
            };
            Self {
                node: node.clone(),
                ..Self::of(done().filter(counts))
            }
        }))
    }

    fn add(&mut self, key: &Value, result: &Value) {
        let mut elements = BTreeSet::new();
        for one in result.as_list().unwrap_or(std::slice::from_ref(result)) {
            if !elements.insert(one.clone()) {
                self.repeated.insert((key.clone(), one.clone()));
            }
        }
        self.values.entry(key.clone()).or_default().extend(elements);
    }

    pub(crate) fn has(&self, (key, value): &(Value, Value)) -> bool {
        self.values.get(key).is_some_and(|all| all.contains(value))
    }

    pub(crate) fn has_key(&self, key: &Value) -> bool {
        self.values.contains_key(key)
    }

    /// Where a copy has another number, order or total than its source, in words.
    pub(crate) fn contradictions(&self, source: &Self) -> Vec<String> {
        let twice = (self.repeated.difference(&source.repeated))
            .map(|(key, value)| format!("it has {value} twice in key {key}"));
        let misplaced = self.ordered.iter().filter_map(|(key, list)| {
            let mut rest = source.ordered.get(key)?.values();
            let mut common = list.values().filter(|one| source.values[key].contains(one));
            let value = common.find(|one| !rest.any(|other| other == *one))?;
            Some(format!("it has {value} twice or out of order in key {key}"))
        });
        let totals = self
            .total
            .zip(source.total)
            .filter(|(one, other)| one != other);
        let total =
            totals.map(|(total, right)| format!("its accounts add up to {total}, not {right}"));
        twice.chain(misplaced).chain(total).collect()
    }
}
