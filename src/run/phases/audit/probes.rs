//! The operations with which the audit tries a cluster, for each workload. They are in no history.

use checkers::calls::functions::Access;
use checkers::history::{F, Op, Process, Value};
use workloads::generator::{Context, Invocation, Next};

use crate::run::interpreter::Seeds;
use crate::systems::workload::{Objects, Properties};
use crate::trial::load::Load;

/// How many operations of a workload are drawn to learn their form.
const SAMPLES: usize = 200;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Probe {
    Register,
    Set,
    Counter,
    Log,
    Queue,
    /// Transactions of one step with this name.
    Transaction(&'static str),
    /// A write of the workload that no read shows, such as the grant of a lease.
    Blind(Invocation),
}

fn samples(load: &Load) -> Vec<Invocation> {
    let (mut generator, rng) = (load.build().generator, &mut Seeds::new(0).source("audit"));
    let ctx = &mut Context {
        now: 0,
        free: &[Process::Client(0)],
        total: 1,
        rng,
    };
    Vec::from_iter((0..SAMPLES).filter_map(|_| match generator.next(ctx) {
        Next::Invoke(_, op) => Some(op),
        _ => None,
    }))
}

/// A read of the workload's own keys.
pub(super) fn own_read(load: &Load) -> Option<Invocation> {
    samples(load)
        .into_iter()
        .find(|op| Access::of(op.f.as_str(), &op.value) == Access::Reads)
}

fn on(f: &'static str, key: &Value, value: Value) -> Invocation {
    Invocation::new(F::new(f), Some(key.clone()), value)
}

fn transaction(step: &str, key: &Value, value: Value) -> Invocation {
    let step = Value::List(vec![Value::str(step), key.clone(), value]);
    Invocation::new(F::new("txn"), None, Value::List(vec![step]))
}

impl Probe {
    /// None if each write would change what the load checks, as a transfer does.
    pub(super) fn of(load: &Load) -> Option<Self> {
        let used = workloads::find(&load.workload)?.operations;
        let plain = [
            ("write", Self::Register),
            ("add", Self::Set),
            ("send", Self::Log),
            ("enqueue", Self::Queue),
        ];
        match plain.into_iter().find(|(f, _)| used.contains(f)) {
            Some((_, probe)) => Some(probe),
            None if load.objects() == Objects::Counters => Some(Self::Counter),
            None if load.objects() == Objects::Lists => Some(Self::Transaction("append")),
            None if matches!(used, ["txn"] | ["txn", "insert"]) => Some(Self::Transaction("w")),
            None if load.objects() == Objects::Accounts
                || Properties::of(&load.workload).has_transactions() =>
            {
                None
            }
            None => samples(load)
                .into_iter()
                .find(|op| Access::of(op.f.as_str(), &op.value) != Access::Reads)
                .map(Self::Blind),
        }
    }

    /// Whether one key takes any number of writes, and shows each. A broker is slow to create a topic.
    pub(super) fn collects(&self) -> bool {
        matches!(self, Self::Set | Self::Log | Self::Queue)
    }

    pub(super) fn write(&self, key: &Value, value: Value) -> Invocation {
        match self {
            Self::Register => on("write", key, value),
            Self::Set => on("add", key, value),
            Self::Counter => on("increment", key, value),
            Self::Log => on("send", key, value),
            Self::Queue => on("enqueue", key, value),
            Self::Transaction(step) => transaction(step, key, value),
            Self::Blind(write) => Invocation {
                key: write.key.as_ref().and(Some(key.clone())),
                ..write.clone()
            },
        }
    }

    /// The read of clients that shows a write with this completion.
    pub(super) fn read(&self, key: &Value, written: Option<&Op>) -> Option<Invocation> {
        Some(match self {
            Self::Register | Self::Counter => on("read", key, Value::Nil),
            Self::Set => on("read-set", key, Value::Nil),
            Self::Log => {
                let offset = written.and_then(|op| op.value.as_int()).unwrap_or(0);
                on(
                    "poll",
                    key,
                    Value::map([(key.as_str()?, Value::Int(offset))]),
                )
            }
            Self::Queue => on("dequeue", key, Value::Nil),
            Self::Transaction(_) => transaction("r", key, Value::Nil),
            Self::Blind(_) => return None,
        })
    }

    /// The function that reads one node's own copy.
    pub(super) fn local_read(&self) -> Option<&'static str> {
        match self {
            Self::Register => Some("final-read"),
            Self::Set => Some("final-read-set"),
            Self::Counter => Some("final-read-counter"),
            Self::Log => Some("poll"),
            Self::Queue | Self::Transaction(_) | Self::Blind(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_workload_has_an_operation_to_try_each_node_with() {
        for about in workloads::WORKLOADS {
            let load = Load {
                workload: about.name.into(),
                ..Load::default()
            };
            let write = Probe::of(&load).map(|probe| probe.write(&Value::str("u1"), Value::Int(1)));
            let op = write.or_else(|| own_read(&load)).expect(about.name);
            assert!(about.operations.contains(&op.f.as_str()), "{}", about.name);
        }
    }
}
