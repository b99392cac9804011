//! Change streams: clients publish to a few keys, and watch them.
//!
//! Each process continues after the last revision that it got. A new one, or one whose revision was
//! compacted, starts after the newest revision that any client knows, which its node may not have yet.

use std::collections::HashMap;

use checkers::history::{Kind, Op, Process, Value};
use checkers::{About, AllOf, Availability};

use crate::generator::{Context, Generator, Next, some_process};
use crate::load::{Rotation, Values, on, percent};
use crate::{Options, Workload};

pub(crate) fn workload(options: &Options) -> Workload {
    let watch = About::find("watch").expect("it is listed");
    let streams = Streams {
        keys: Rotation::new("w", options.active_keys, options.writes_per_key),
        watch_percent: options.read_percent.min(100),
        values: Values::default(),
    };
    Workload {
        name: "watch",
        generator: Box::new(streams),
        checker: Box::new(AllOf::new(
            "watch",
            vec![(watch.build)(), Box::new(Availability)],
        )),
    }
}

struct Streams {
    keys: Rotation<Positions>,
    watch_percent: u32,
    values: Values,
}

#[derive(Default)]
struct Positions {
    newest: i64,
    next: HashMap<Process, i64>,
}

impl Generator for Streams {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(process) = some_process(ctx) else {
            return Next::Wait { until: None };
        };
        let place = self.keys.pick(ctx.rng);
        let key = self.keys.at(place);
        if key.state.newest > 0 && percent(ctx.rng, self.watch_percent) {
            let start = key
                .state
                .next
                .entry(process)
                .or_insert(key.state.newest.saturating_add(1));
            return Next::Invoke(process, on(&key.key, "watch", Value::Int(*start)));
        }
        Next::Invoke(
            process,
            on(
                &self.keys.change(place).key,
                "publish",
                Value::Int(self.values.fresh()),
            ),
        )
    }

    fn update(&mut self, _: &Context<'_>, op: &Op) {
        let Some(Positions { newest, next }) = self.keys.of(op).map(|key| &mut key.state) else {
            return;
        };
        match (op.kind, op.f.as_str()) {
            (Kind::Ok, "publish") => *newest = op.value.as_int().unwrap_or(0).max(*newest),
            (Kind::Fail, "publish") => self.keys.take_back(op),
            (Kind::Ok, _) => {
                let last = op
                    .value
                    .as_list()
                    .and_then(|events| events.last()?.as_list()?.first()?.as_int());
                next.extend(last.map(|last| (op.process, last.saturating_add(1))));
            }
            (Kind::Fail, _)
                if op
                    .error
                    .as_ref()
                    .is_some_and(|error| error.starts_with("compacted")) =>
            {
                next.remove(&op.process);
            }
            _ => {}
        }
    }
}
