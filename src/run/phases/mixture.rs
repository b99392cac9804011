//! Runs several workloads at once. Each process stays with one of them, and the main one gets at least half of the invocations.

use std::collections::{HashMap, VecDeque};

use checkers::history::{Kind, Nanos, Op, Process};
use rand::RngExt;
use workloads::generator::{Context, Generator, Next};

use crate::trial::load::Load;

/// The other workloads together get at most this part of the trial's rate, in operations a second. Their operations cost more, and a
/// high rate is meant for the writes of the main one.
const BESIDE: u32 = 25;
/// While the main workload waits for its clients, the others get a new chance after this time.
const RETRY: Nanos = 20_000_000;

struct Lane {
    workload: Box<dyn Generator>,
    seats: usize,
}

struct Mixture {
    lanes: Vec<Lane>,
    /// The share of the invocations that the other workloads get.
    share: f64,
    seated: HashMap<Process, usize>,
    /// The lanes of the next processes. A lane has adjacent slots, and so clients at each node.
    vacant: VecDeque<usize>,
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
            .unwrap_or_else(|| load.build_for(shards, false).generator),
        seats: load.clients as usize,
    });
    let lanes = Vec::from_iter(lanes);
    Box::new(Mixture {
        vacant: lanes
            .iter()
            .enumerate()
            .flat_map(|(at, lane)| vec![at; lane.seats])
            .collect(),
        lanes,
        share: (f64::from(BESIDE) / f64::from(load.rate.unwrap_or(0))).min(0.5),
        seated: HashMap::new(),
    })
}

impl Generator for Mixture {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let lanes = &mut self.lanes;
        let mut new = Vec::from_iter(
            ctx.free
                .iter()
                .filter(|process| !self.seated.contains_key(process)),
        );
        new.sort_unstable();
        for process in new {
            self.seated
                .insert(*process, self.vacant.pop_front().unwrap_or(0));
        }
        let (first, count) = match ctx.rng.random_bool(self.share) {
            true => (ctx.rng.random_range(1..lanes.len()), lanes.len()),
            false if self.share < 0.5 => (0, 1),
            false => (0, lanes.len()),
        };
        for at in (first..lanes.len()).chain(0..first).take(count) {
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
        Next::Wait {
            until: (count < lanes.len()).then_some(ctx.now + RETRY),
        }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        let Some(lane) = self.seated.get(&op.process).map(|at| &mut self.lanes[*at]) else {
            return;
        };
        lane.workload.update(ctx, op);
        if op.kind == Kind::Info {
            self.vacant.extend(self.seated.remove(&op.process));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use checkers::history::Value;
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_workload_keeps_adjacent_slots_when_its_processes_time_out() {
        let load = Load {
            workload: "register".to_owned(),
            beside: vec!["set".to_owned(), "watch".to_owned()],
            clients: 12,
            ..Load::default()
        };
        let mut mixture = with_others(load.build_for(1, false).generator, &load, 1);
        let (mut slots, mut nodes) = (
            Vec::from_iter((0..12).map(Process::Client)),
            BTreeMap::<_, BTreeSet<_>>::new(),
        );
        let rng = &mut rand::rngs::ChaCha8Rng::seed_from_u64(1);
        for turn in 0..2000_u32 {
            let ctx = &mut Context {
                now: 0,
                free: &slots.clone(),
                total: 12,
                rng,
            };
            let Next::Invoke(process, call) = mixture.next(ctx) else {
                panic!("all are free")
            };
            let slot = slots.iter().position(|one| *one == process).unwrap();
            nodes.entry(call.f.to_string()).or_default().insert(slot);
            let kind = if turn % 7 == 0 && call.f != "watch" {
                Kind::Info
            } else {
                Kind::Ok
            };
            let mut op = call.event(0, process, kind);
            op.value = Value::Int(turn.into());
            mixture.update(ctx, &op);
            if kind == Kind::Info {
                slots[slot] = Process::Client(12 + turn);
            }
        }
        assert_eq!(nodes["write"], [0, 1, 2].into());
        assert_eq!(nodes["add"], [3, 4, 5].into());
        assert_eq!(nodes["watch"].len(), 3);
    }
}
