//! Final reads of many registers in one request. The history has a read of each, so no checker knows of it.

use std::collections::BTreeMap;

use checkers::history::{Kind, Op, Process, Value};
use workloads::generator::Invocation;

use super::reads::calls;
use super::{Phases, RunError, Testbed};

const KEYS: usize = 20;

impl<T: Testbed> Phases<'_, T> {
    /// The events of the reads that succeeded in this way.
    pub(super) async fn read_in_bulk(&mut self, reads: &[Invocation]) -> Result<Vec<Op>, RunError> {
        if !self.testbed.reads_many() || self.reads_gently || !self.plan.load.has_registers() {
            return Ok(Vec::new());
        }
        let events = self.ask(joined(reads)).await?;
        Ok(split(&events, || self.interpreter.reserve_process()))
    }
}

/// Each keeps its first key, which tells its shard.
fn joined(reads: &[Invocation]) -> Vec<Invocation> {
    let by_node = reads.chunk_by(|one, other| (&one.node, &one.f) == (&other.node, &other.f));
    let batches = by_node
        .filter(|all| all[0].f == "final-read" && all.len() > 1)
        .flat_map(|all| all.chunks(KEYS));
    Vec::from_iter(batches.map(|batch| Invocation {
        value: Value::List(batch.iter().filter_map(|read| read.key.clone()).collect()),
        ..batch[0].clone()
    }))
}

/// The reads of one request are concurrent, so each needs a process.
fn split(events: &[Op], mut new_process: impl FnMut() -> u32) -> Vec<Op> {
    let (mut processes, mut single) = (BTreeMap::new(), Vec::new());
    for (start, end) in calls(events).filter(|(_, end)| end.kind == Kind::Ok) {
        let [keys, values] = [start, end].map(|op| op.value.as_list().unwrap_or_default());
        for (at, (key, value)) in keys.iter().zip(values).enumerate() {
            let process = Process::Client(
                *processes
                    .entry((start.process, at))
                    .or_insert_with(&mut new_process),
            );
            single.extend(
                [(start, Value::Nil), (end, value.clone())].map(|(op, value)| Op {
                    process,
                    key: Some(key.clone()),
                    value,
                    ..op.clone()
                }),
            );
        }
    }
    single.sort_by_key(|op| op.index);
    single
}

#[cfg(test)]
mod tests {
    use checkers::history::F;
    use checkers::history::notation::ops;

    use super::*;

    #[test]
    fn each_key_gets_its_own_value_and_a_failed_request_leaves_nothing() {
        let read = |(node, key): (&str, i64)| Invocation {
            node: Some(node.into()),
            ..Invocation::new(F::new("final-read"), Some(Value::Int(key)), Value::Nil)
        };
        let requests = joined(&[("n1", 1), ("n1", 2), ("n2", 1), ("n2", 2)].map(read));
        let mut events = ops("1:fr%n1 2:fr%n2 2:fail%n2 1:ok=7%n1");
        (events[0].value, events[1].value) = (requests[0].value.clone(), requests[1].value.clone());
        events[3].value = Value::List(vec![Value::Nil, Value::Int(7)]);
        let mut numbers = 10..;
        let single = split(&events, || numbers.next().unwrap());
        assert!(single.is_sorted_by_key(|op| op.kind != Kind::Invoke));
        assert_eq!(
            Vec::from_iter(calls(&single).map(|(start, end)| (
                start.key.clone().unwrap(),
                end.value.as_int(),
                end.node.as_deref()
            ))),
            [
                (Value::Int(1), None, Some("n1")),
                (Value::Int(2), Some(7), Some("n1"))
            ]
        );
    }
}
