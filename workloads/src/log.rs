//! Logs in Kafka's style: a few at a time, each retired after so many messages.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `send` | a whole number, different from all others of the run | its offset |
//! | `poll` | a map from the log to the offset from which to read on | a map from the log to the list of `[offset, value]` found there, perhaps only the first of them |
//!
//! `key` is the log, text: "l1", "l2", and so on. Each process goes on where its last answered
//! poll of a log ended; so nodes keep nothing of consumers. After recovery every log is polled
//! from its start on every node: see [`finals`](crate::finals).
//!
//! **Detects**: messages that are lost or passed over, that stand at two offsets, offsets with
//! two messages, polls that go back, messages from nowhere or of failed sends; how far polls are
//! behind; outages.

use std::collections::HashMap;

use checkers::history::{Kind, Op, Process, Value};
use checkers::{Availability, Checker, Log};

use crate::generator::{Context, Generator, Next, some_process};
use crate::load::{Rotation, Values, on, percent};
use crate::{Options, Workload};

/// The workload, as a value. Of a hundred operations [`Options::read_percent`] are polls.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let all: Vec<Box<dyn Checker>> = vec![Box::new(Log), Box::new(Availability)];
    let load = Logs {
        logs: Rotation::new("l", options.active_keys, options.writes_per_key),
        poll_percent: options.read_percent.min(100),
        values: Values::default(),
        next: HashMap::new(),
    };
    Workload::new("log", load, all)
}

/// What a poll asks for: to read a log from this offset on.
pub(crate) fn from(key: &Value, offset: i64) -> Value {
    let text = match key {
        Value::Str(text) => text.to_string(),
        _ => key.to_string(),
    };
    Value::map([(text.as_str(), Value::Int(offset))])
}

#[derive(Debug)]
struct Logs {
    logs: Rotation<()>,
    poll_percent: u32,
    values: Values,
    /// Where each process reads on.
    next: HashMap<(Process, Value), i64>,
}

impl Generator for Logs {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(process) = some_process(ctx) else {
            return Next::Wait { until: None };
        };
        let place = self.logs.pick(ctx.rng);
        if percent(ctx.rng, self.poll_percent) {
            let key = self.logs.read(place);
            let offset = self.next.get(&(process, key.clone())).copied().unwrap_or(0);
            return Next::Invoke(process, on(&key, "poll", from(&key, offset)));
        }
        let value = Value::Int(self.values.fresh());
        let log = self.logs.change(place);
        Next::Invoke(process, on(&log.key, "send", value))
    }

    fn update(&mut self, _: &Context<'_>, op: &Op) {
        let Some(key) = &op.key else { return };
        match (op.kind, op.f.as_str()) {
            (Kind::Fail, "send") => self.logs.take_back(op),
            (Kind::Ok, "poll") => {
                let Value::Str(name) = key else { return };
                let messages = op.value.get(name).and_then(Value::as_list);
                let last =
                    messages.and_then(|messages| messages.last()?.as_list()?.first()?.as_int());
                if let Some(last) = last {
                    self.next.insert((op.process, key.clone()), last + 1);
                }
            }
            _ => {}
        }
    }
}
