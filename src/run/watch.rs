//! Judging registers while the history is written: the first contradiction ends the load.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use checkers::history::{History, Kind, Nanos, Op, Process, Value};
use checkers::model::Known;
use checkers::{Budget, Checker, Linearizable};

/// A register with fewer entries is judged after each answer.
const FEW: usize = 16;
/// A larger one is judged so long after an answer, and longer the more entries it has.
const PAUSE: Nanos = 20_000_000;
const PAUSE_PER_ENTRY: Nanos = 5_000;

/// Looks for the first contradiction among the registers.
#[derive(Debug, Default)]
pub struct Watch {
    registers: Vec<Register>,
    places: HashMap<Value, usize>,
    /// Of each process with an open call, the place of its register.
    open: HashMap<Process, usize>,
    /// When to judge which register.
    due: BinaryHeap<Reverse<(Nanos, usize)>>,
    /// The first contradiction.
    pub first: Option<Seen>,
    /// Whether that ends the load.
    pub stops: bool,
    /// Whether the keys of counters must be left out, since their reads have the same name.
    pub(crate) has_counters: bool,
}

/// The entries of one register.
#[derive(Debug, Default)]
struct Register {
    ops: Vec<Op>,
    is_due: bool,
    /// Whether it had calls that registers do not have.
    is_other: bool,
}

/// A contradiction.
#[derive(Debug)]
pub struct Seen {
    pub(crate) time: Nanos,
    /// Its name and key.
    pub(crate) anomaly: String,
    /// The same with the entry that completed it, and the conclusion of its proof.
    pub what: String,
}

impl Watch {
    /// Takes the next entry; after a contradiction nothing is looked at any more.
    pub(crate) fn take(&mut self, op: &Op) {
        if self.first.is_some() || op.process == Process::Nemesis {
            return;
        }
        self.judge_due(op.time);
        let place = if op.kind == Kind::Invoke {
            let key = op.key.clone().unwrap_or_default();
            let place = *self.places.entry(key).or_insert(self.registers.len());
            if place == self.registers.len() {
                self.registers.push(Register::default());
            }
            self.open.insert(op.process, place);
            place
        } else if let Some(place) = self.open.remove(&op.process) {
            place
        } else {
            return;
        };
        let register = &mut self.registers[place];
        if !Known::Register.functions().contains(&op.f.as_str())
            || self.has_counters
                && op
                    .key
                    .as_ref()
                    .is_some_and(crate::systems::workload::is_counter)
        {
            register.is_other = true;
        }
        if register.is_other {
            register.ops = Vec::new();
            return;
        }
        register.ops.push(op.clone());
        // Only an answer can contradict anything.
        if op.kind != Kind::Ok {
            return;
        }
        if register.ops.len() < FEW {
            self.judge(place);
        } else if !std::mem::replace(&mut register.is_due, true) {
            let pause = PAUSE + PAUSE_PER_ENTRY * register.ops.len() as Nanos;
            self.due.push(Reverse((op.time + pause, place)));
        }
    }

    fn judge_due(&mut self, now: Nanos) {
        while let Some(&Reverse((due, place))) = self.due.peek()
            && due <= now
        {
            self.due.pop();
            self.registers[place].is_due = false;
            self.judge(place);
        }
    }

    fn judge(&mut self, place: usize) {
        let ops = self.registers[place].ops.clone();
        let Ok(history) = History::new(ops) else {
            return;
        };
        let report = Linearizable::of(Known::Register).check(&history, &Budget::unlimited());
        let complete = |entries: &[usize]| history.by_index(*entries.last()?);
        let found = report.anomalies.iter();
        let found = found.filter_map(|anomaly| Some((complete(&anomaly.ops)?, anomaly)));
        let Some((last, anomaly)) = found.min_by_key(|(last, _)| last.index) else {
            return;
        };
        let key = anomaly.key.as_ref();
        let key = key.map_or(String::new(), |key| format!(" of {key}"));
        let conclusion = anomaly.because.last().map_or("", String::as_str);
        let anomaly = format!("{}{key}", anomaly.name);
        self.first = Some(Seen {
            time: last.time,
            what: format!("at event {}: {anomaly}: {conclusion}", last.index),
            anomaly,
        });
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::ops;

    use super::*;

    #[test]
    fn the_first_contradiction_is_kept_and_described() {
        let mut watch = Watch::default();
        for op in ops("0:w1 0:ok 0:w2 0:ok 1:r") {
            watch.take(&op);
        }
        assert!(watch.first.is_none());
        for op in ops("0:w1 0:ok 0:w2 0:ok 1:r 1:ok=1 1:r 1:ok=nil").split_off(5) {
            watch.take(&op);
        }
        let why = watch.first.expect("there is one").what;
        assert!(why.contains("event 5: stale-read of \"x\": "), "{why}");
    }

    #[test]
    fn a_large_register_is_judged_a_little_later() {
        let mut watch = Watch::default();
        let writes = (1..=20).map(|value| format!("0:w{value} 0:ok "));
        let writes: String = writes.collect();
        for op in ops(&(writes + "1:r 1:ok=1 +30 0:w21 0:ok")) {
            watch.take(&op);
        }
        let why = watch.first.expect("there is one").what;
        assert!(why.contains("event 41: stale-read"), "{why}");
    }

    #[test]
    fn other_objects_are_not_judged() {
        let mut watch = Watch::default();
        for op in ops("0:a1@x 0:ok 1:r 1:ok=7") {
            watch.take(&op);
        }
        assert!(watch.first.is_none());
    }
}
