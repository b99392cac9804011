//! Runs several workloads at once. Each process stays with one of them, and the main one gets half of the invocations.

use std::collections::HashMap;

use checkers::history::{Kind, Op, Process};
use rand::RngExt;
use workloads::generator::{Context, Generator, Next};

use crate::trial::load::Load;

struct Lane {
    workload: Box<dyn Generator>,
    seats: usize,
    taken: usize,
}

struct Mixture {
    lanes: Vec<Lane>,
    seated: HashMap<Process, usize>,
}

pub(super) fn with_others(
    main: Box<dyn Generator>,
    load: &Load,
    shards: usize,
) -> Box<dyn Generator> {
    if load.beside.is_empty() {
        return main;
    }
    let mut main = Some(main);
    let lanes = load.each().into_iter().map(|load| Lane {
        workload: main
            .take()
            .unwrap_or_else(|| load.build_for(shards).generator),
        seats: load.clients as usize,
        taken: 0,
    });
    Box::new(Mixture {
        lanes: lanes.collect(),
        seated: HashMap::new(),
    })
}

impl Generator for Mixture {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let lanes = &mut self.lanes;
        for process in ctx.free {
            self.seated.entry(*process).or_insert_with(|| {
                let at = (0..lanes.len())
                    .min_by_key(|at| lanes[*at].taken * 1000 / lanes[*at].seats)
                    .unwrap_or(0);
                lanes[at].taken += 1;
                at
            });
        }
        let first = if ctx.rng.random() {
            0
        } else {
            ctx.rng.random_range(1..lanes.len())
        };
        for at in (first..lanes.len()).chain(0..first) {
            let free = Vec::from_iter(
                ctx.free
                    .iter()
                    .copied()
                    .filter(|process| self.seated[process] == at),
            );
            let own = &mut Context {
                now: ctx.now,
                free: &free,
                total: lanes[at].seats,
                rng: ctx.rng,
            };
            if !free.is_empty()
                && let next @ Next::Invoke(..) = lanes[at].workload.next(own)
            {
                return next;
            }
        }
        Next::Wait { until: None }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        let Some(lane) = self.seated.get(&op.process).map(|at| &mut self.lanes[*at]) else {
            return;
        };
        lane.workload.update(ctx, op);
        if op.kind == Kind::Info {
            lane.taken -= 1;
            self.seated.remove(&op.process);
        }
    }
}
