//! Change streams: clients publish to a few keys, and watch them.
//!
//! Each process continues after the last revision that it got. A new one, or one whose revision was
//! compacted, starts after the newest revision that any client knows, which its node may not have yet.
//! Some processes only watch: a publish that times out would end their streams.

use std::collections::{HashMap, HashSet};

use checkers::history::{Kind, Op, Process, Value};
use checkers::{About, Availability};
use rand::seq::IteratorRandom;

use crate::generator::{Context, Generator, Next};
use crate::load::{Rotation, Values, on, percent};
use crate::{Options, Workload};

pub(crate) fn workload(options: &Options) -> Workload {
    let watch = About::find("watch").expect("it is listed");
    let streams = Streams {
        keys: Rotation::new("w", options.active_keys, options.writes_per_key),
        watch_percent: options.read_percent.min(100),
        values: Values::default(),
        watchers: HashSet::new(),
    };
    Workload::new(
        "watch",
        streams,
        vec![(watch.build)(), Box::new(Availability)],
    )
}

struct Streams {
    keys: Rotation<Positions>,
    watch_percent: u32,
    values: Values,
    watchers: HashSet<Process>,
}

#[derive(Default)]
struct Positions {
    newest: i64,
    next: HashMap<Process, i64>,
}

impl Generator for Streams {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let place = self.keys.pick(ctx.rng);
        let key = self.keys.at(place);
        // The first three are at different nodes, if clients are pinned.
        let has_room = self.watchers.len() < ctx.total.div_ceil(4).max(3.min(ctx.total / 2));
        let recruit = ctx
            .free
            .iter()
            .filter(|process| has_room && !self.watchers.contains(process))
            .min()
            .copied();
        let free = ctx.free.iter().copied();
        if key.state.newest > 0
            && percent(ctx.rng, self.watch_percent)
            && let Some(process) = free
                .clone()
                .filter(|process| Some(*process) == recruit || self.watchers.contains(process))
                .choose(ctx.rng)
        {
            self.watchers.insert(process);
            let start = key
                .state
                .next
                .entry(process)
                .or_insert(key.state.newest.saturating_add(1));
            return Next::Invoke(process, on(&key.key, "watch", Value::Int(*start)));
        }
        let Some(process) = free
            .filter(|process| ctx.total <= self.watchers.len() || !self.watchers.contains(process))
            .choose(ctx.rng)
        else {
            return Next::Wait { until: None };
        };
        // One of several keys is never retired, since some bugs need an old watch and others a new one.
        if place == 1 {
            key.changes = 0;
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
        if op.kind == Kind::Info {
            self.watchers.remove(&op.process);
        }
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
