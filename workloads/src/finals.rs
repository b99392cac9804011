//! The last reads: after recovery the operator reads every object on every node.
//!
//! | f | key | node | result when ok |
//! |---|---|---|---|
//! | `final-read` | the register | the node that is asked | its value, or nil: absent; a list of siblings where there are several |
//! | `final-read-set` | the set | the node that is asked | the list of its elements |
//! | `final-read-counter` | the counter | the node that is asked | its value |
//! | `poll` | the log; the argument is a map from it to 0, from where to read on | the node that is asked | all its messages |
//! | `drain` | the queue | any node | the list of all that is left in it |
//!
//! Final reads return one node's own state, in any role, and are not operations of clients;
//! the last polls and drains are. What was not answered may be asked again. A queue is drained
//! once, by the first node that is asked.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use checkers::history::{F, Kind, Op, Process, Value};

use crate::generator::Invocation;

/// The objects that a run touched, each once, in the order in which they were first touched.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    /// Registers that were written, or may have been.
    pub registers: Vec<Value>,
    /// Sets that were added to, or may have been.
    pub sets: Vec<Value>,
    /// Counters that were changed, or may have been.
    pub counters: Vec<Value>,
    /// Queues that something was put in, or may have been.
    pub queues: Vec<Value>,
    /// Logs that something was sent to, or may have been.
    pub logs: Vec<Value>,
}

/// What the last phase of a run has to know of its history: which objects need a final read, and
/// which final reads were answered. Takes the history entry by entry.
#[derive(Clone, Debug, Default)]
pub struct Finals {
    keys: Keys,
    /// The keys that are in each list of `keys`.
    seen: [HashSet<Value>; 5],
    /// Final reads without an end. An end need not repeat who was asked.
    open: HashMap<Process, Invocation>,
    answered: HashSet<Invocation>,
}

impl Finals {
    /// Takes the next entry.
    pub fn take(&mut self, op: &Op) {
        let (place, list) = match op.f.as_str() {
            "write" | "cas" => (0, &mut self.keys.registers),
            "add" => (1, &mut self.keys.sets),
            // An increment without a number makes the next value of a series, which no counter is.
            "increment" | "decrement" if op.value != Value::Nil => (2, &mut self.keys.counters),
            "enqueue" => (3, &mut self.keys.queues),
            "send" => (4, &mut self.keys.logs),
            f if f.starts_with("final-read") || f == "poll" || f == "drain" => {
                return self.read(op);
            }
            _ => return,
        };
        if op.kind == Kind::Invoke
            && let Some(key) = &op.key
            && !self.seen[place].contains(key)
        {
            self.seen[place].insert(key.clone());
            list.push(key.clone());
        }
    }

    fn read(&mut self, op: &Op) {
        if op.kind == Kind::Invoke {
            let read = Invocation {
                f: op.f.clone(),
                key: op.key.clone(),
                value: op.value.clone(),
                node: op.node.clone(),
            };
            self.open.insert(op.process, read);
        } else if let Some(read) = self.open.remove(&op.process)
            && op.kind == Kind::Ok
        {
            self.answered.insert(read);
        }
    }

    /// Which objects must be finally read: those with at least one begun change. Operations
    /// without a key count for none.
    #[must_use]
    pub fn keys(&self) -> &Keys {
        &self.keys
    }

    /// Those of `reads` that are not answered yet: to be asked again.
    #[must_use]
    pub fn unanswered(&self, reads: &[Invocation]) -> Vec<Invocation> {
        let is_open = |read: &&Invocation| !self.answered.contains(*read);
        reads.iter().filter(is_open).cloned().collect()
    }
}

impl<'o> FromIterator<&'o Op> for Finals {
    fn from_iter<I: IntoIterator<Item = &'o Op>>(ops: I) -> Self {
        let mut finals = Self::default();
        ops.into_iter().for_each(|op| finals.take(op));
        finals
    }
}

/// The final reads of these objects on these nodes, node by node; then queues are drained.
#[must_use]
pub fn final_ops(keys: &Keys, nodes: &[Arc<str>]) -> Vec<Invocation> {
    let mut reads = Vec::new();
    for node in nodes {
        let mut read = |f: &'static str, key: &Value, value: Value| {
            let mut read = Invocation::new(F::new(f), Some(key.clone()), value);
            read.node = Some(Arc::clone(node));
            reads.push(read);
        };
        for (f, keys) in [
            ("final-read", &keys.registers),
            ("final-read-set", &keys.sets),
            ("final-read-counter", &keys.counters),
        ] {
            for key in keys {
                read(f, key, Value::Nil);
            }
        }
        for key in &keys.logs {
            read("poll", key, crate::log::from(key, 0));
        }
    }
    let queues = keys.queues.iter();
    reads.extend(queues.map(|key| Invocation::new(F::new("drain"), Some(key.clone()), Value::Nil)));
    reads
}
