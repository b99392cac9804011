//! Queues: a few at a time, each retired after so many elements were put in.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `enqueue` | a whole number, different from all others of the run | the argument |
//! | `dequeue` | nil | what was taken out, or nil: it was empty |
//! | `drain` | nil | the list of all that was left; asked for only after recovery |
//!
//! `key` is text: "q1", "q2", and so on. What goes in more often than it comes out is left for
//! the drain, which empties every queue after recovery: see [`finals`](crate::finals). So
//! every acknowledged element has come out in the end, or is lost.
//!
//! **Detects**: elements that are lost, come out twice, come from nowhere, or overtake what the
//! same process had put in before; outages.

use checkers::history::{Kind, Op, Value};
use checkers::queue::{Delivery, Order};
use checkers::{Availability, Checker, Queue};

use crate::generator::{Context, Generator, Next, some_process};
use crate::load::{Rotation, Values, on, percent};
use crate::{Options, Workload};

/// The workload, as a value. Of a hundred operations [`Options::read_percent`] are dequeues.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let queue = Queue {
        delivery: Delivery::ExactlyOnce,
        order: Order::Producer,
    };
    let all: Vec<Box<dyn Checker>> = vec![Box::new(queue), Box::new(Availability)];
    let load = Queues {
        queues: Rotation::new("q", options.active_keys, options.writes_per_key),
        dequeue_percent: options.read_percent.min(100),
        values: Values::default(),
    };
    Workload::new("queue", load, all)
}

#[derive(Debug)]
struct Queues {
    queues: Rotation<()>,
    dequeue_percent: u32,
    values: Values,
}

impl Generator for Queues {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(process) = some_process(ctx) else {
            return Next::Wait { until: None };
        };
        let place = self.queues.pick(ctx.rng);
        if percent(ctx.rng, self.dequeue_percent) {
            return Next::Invoke(process, on(self.queues.key(place), "dequeue", Value::Nil));
        }
        let value = Value::Int(self.values.fresh());
        let queue = self.queues.change(place);
        Next::Invoke(process, on(&queue.key, "enqueue", value))
    }

    fn update(&mut self, _: &Context<'_>, op: &Op) {
        if op.kind == Kind::Fail && op.f == "enqueue" {
            self.queues.take_back(op);
        }
    }
}
