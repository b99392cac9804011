//! Counters: a few at a time, each retired after so many changes.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `increment` | 1 | the argument |
//! | `decrement` | 1; asked for only if [`Options::decrement_percent`] says so | the argument |
//! | `read` | nil | the value, a whole number; 0 before the first change |
//!
//! `key` is text: "c1", "c2", and so on. All changes are by one, so that counters that only rise
//! are judged exactly, and what a read counts too few is a number of changes. After recovery the
//! operator reads every counter on every node: see [`finals`](crate::finals).
//!
//! **Detects**: changes that are lost or counted twice, reads that no order of the changes
//! explains, nodes that disagree in the end, outages.

use checkers::history::{Kind, Op, Value};
use checkers::{Availability, Checker, Counter, PnCounter};

use crate::generator::{Context, Generator, Next, some_process};
use crate::load::{Rotation, on, percent};
use crate::{Options, Workload};

/// The workload, as a value.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let all: Vec<Box<dyn Checker>> = vec![
        Box::new(Counter),
        Box::new(PnCounter),
        Box::new(Availability),
    ];
    let load = Counters {
        counters: Rotation::new("c", options.active_keys, options.writes_per_key),
        read_percent: options.read_percent.min(100),
        decrement_percent: options.decrement_percent.min(100),
    };
    Workload::new("counter", load, all)
}

#[derive(Debug)]
struct Counters {
    counters: Rotation<()>,
    read_percent: u32,
    decrement_percent: u32,
}

impl Generator for Counters {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(process) = some_process(ctx) else {
            return Next::Wait { until: None };
        };
        let place = self.counters.pick(ctx.rng);
        if percent(ctx.rng, self.read_percent) {
            return Next::Invoke(process, on(&self.counters.read(place), "read", Value::Nil));
        }
        let f = match percent(ctx.rng, self.decrement_percent) {
            true => "decrement",
            false => "increment",
        };
        let counter = self.counters.change(place);
        Next::Invoke(process, on(&counter.key, f, Value::Int(1)))
    }

    fn update(&mut self, _: &Context<'_>, op: &Op) {
        if op.kind == Kind::Fail && matches!(op.f.as_str(), "increment" | "decrement") {
            self.counters.take_back(op);
        }
    }
}
