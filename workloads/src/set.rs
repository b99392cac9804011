//! Grow-only sets: a few at a time, each retired after so many adds.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `add` | a whole number, different from all others of the run | the argument |
//! | `read-set` | nil | the list of its elements, in any order |
//!
//! `key` names the set: "s1", "s2", and so on. Every element that was ever acknowledged must be
//! there for ever, so no write can hide the loss of another: of all workloads this counts lost
//! writes most exactly.
//!
//! After recovery the operator reads every set on every node: see [`finals`](crate::finals).
//!
//! **Detects**: acknowledged elements that are lost or that some nodes lack, elements from
//! nowhere or twice, reads that no order of the adds explains, outages.

use std::ops::Range;

use checkers::history::{Op, Value};
use checkers::{Availability, Checker, Linearizable, Loss};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use crate::generator::Invocation;
use crate::load::{Load, Rotation, Values, on, percent};
use crate::{Options, Workload};

/// The workload, as a value.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let all: Vec<Box<dyn Checker>> = vec![
        Box::new(Linearizable::default()),
        Box::new(Loss),
        Box::new(Availability),
    ];
    Workload::new("set", Load::new(options, 100, 0), all)
}

/// How many of a hundred adds bring back what was removed, if anything was.
const AGAIN_PERCENT: u32 = 20;
/// With such a share of reads a short run may have none, which leaves linearizability undecided.
const RARE_PERCENT: Range<u32> = 1..10;

/// What is known of a set from which elements are removed.
#[derive(Debug, Default)]
struct Elements {
    /// Elements whose add was acknowledged, and whose remove was not requested.
    present: Vec<Value>,
    /// Elements whose remove was acknowledged, and whose second add was not requested.
    removed: Vec<Value>,
}

/// The sets in use.
#[derive(Debug)]
pub(crate) struct Sets {
    sets: Rotation<Elements>,
    read_percent: u32,
    /// Rare reads are half of the load until one has returned an element.
    awaits_read: bool,
    remove_percent: u32,
}

impl Sets {
    pub(crate) fn new(options: &Options, remove_percent: u32) -> Self {
        Self {
            sets: Rotation::new("s", options.active_sets, options.adds_per_set),
            read_percent: options.read_set_percent.min(100),
            awaits_read: RARE_PERCENT.contains(&options.read_set_percent),
            remove_percent: remove_percent.min(100),
        }
    }

    pub(crate) fn invocation(&mut self, values: &mut Values, rng: &mut ChaCha8Rng) -> Invocation {
        let place = self.sets.pick(rng);
        let reads = if self.awaits_read {
            50
        } else {
            self.read_percent
        };
        if percent(rng, reads) {
            return on(&self.sets.read(place), "read-set", Value::Nil);
        }
        let removes = self.remove_percent > 0 && percent(rng, self.remove_percent);
        let set = self.sets.change(place);
        let Elements { present, removed } = &mut set.state;
        if removes && !present.is_empty() {
            set.changes -= 1;
            let element = present.swap_remove(rng.random_range(0..present.len()));
            return on(&set.key, "remove", element);
        }
        if !removed.is_empty() && percent(rng, AGAIN_PERCENT) {
            let element = removed.swap_remove(rng.random_range(0..removed.len()));
            return on(&set.key, "add", element);
        }
        on(&set.key, "add", Value::Int(values.fresh()))
    }

    /// Remembers whether an element was read, which can be removed, and which added again.
    pub(crate) fn learn(&mut self, op: &Op) {
        if op.f == "read-set" && op.value.as_list().is_some_and(|all| !all.is_empty()) {
            self.awaits_read = false;
        }
        if self.remove_percent == 0 {
            return;
        }
        match (op.f.as_str(), self.sets.of(op)) {
            ("add", Some(set)) => set.state.present.push(op.value.clone()),
            ("remove", Some(set)) => set.state.removed.push(op.value.clone()),
            _ => {}
        }
    }

    /// An operation that did not happen can be tried again.
    pub(crate) fn take_back(&mut self, op: &Op) {
        match op.f.as_str() {
            "add" => self.sets.take_back(op),
            "remove" => {
                if let Some(set) = self.sets.of(op) {
                    set.state.present.push(op.value.clone());
                }
            }
            _ => {}
        }
    }
}
