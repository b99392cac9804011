//! The rate of a load, and what its faults ask of it.

use rand::RngExt;

use std::sync::atomic::Ordering;

use checkers::history::{F, Kind, Nanos, Op};
use workloads::generator::{Context, Generator, Invocation, Next};

use super::controller::Controller;
use super::revisit::MOST_SKIPPED;
use crate::nemesis::effects::operations::Procedure;
use crate::nemesis::scheduler::crashes::Audit;
use crate::systems::steering::Steering;
use crate::trial::Scenario;
use crate::trial::load::CasKeys;
use crate::trial::situation::Situation;

const SECOND: Nanos = 1_000_000_000;
/// Operations a second in a surge. More would only make the history long.
const SURGE: u32 = 2_000;
/// An audit may raise a lower rate to this. Its reads are cheap, and a slow server would spend most of an episode on them.
const AUDIT: u32 = 100;
/// No event tells of the end of a rest.
const REST_POLL: Nanos = SECOND / 100;

/// In rounds the rate applies for this long after each event, and then falls by this factor.
const EVENTFUL: (Nanos, u32) = (SECOND / 3, 10);

pub(super) struct Steered<'s, G> {
    operations: G,
    steering: &'s Steering,
    audit: &'s Audit,
    controller: &'s mut Controller,
    rate: Option<u32>,
    /// For how long missed operations are made up for. Those of a whole outage would overload a server that has just started.
    backlog: Nanos,
    /// From when the rate is counted, and how many operations there were since.
    counted: Option<(Nanos, u64)>,
    last_rate: Option<u32>,
    /// Whether a key may get both plain and conditional writes.
    may_mix: bool,
    /// How many operations are invoked together. Evenly spaced ones never overlap on a server that responds quickly.
    volley: u64,
    /// When a trickle has its next operation.
    next_drop: Nanos,
    /// Only in rounds and membership changes, which mostly wait: when the load begins to idle.
    busy_until: Option<Nanos>,
}

impl<'s, G> Steered<'s, G> {
    pub(super) fn new(
        plan: &Scenario,
        steering: &'s Steering,
        audit: &'s Audit,
        controller: &'s mut Controller,
        operations: G,
    ) -> Self {
        Self {
            operations,
            steering,
            controller,
            audit,
            rate: plan.load.rate,
            backlog: if plan.warms_up() { SECOND } else { Nanos::MAX },
            counted: None,
            volley: if plan.rounds().is_some()
                || plan.warms_up() && plan.reach.contains(&Situation::Contention)
            {
                4
            } else {
                1
            },
            next_drop: 0,
            busy_until: (plan.rounds().is_some()
                || plan.warms_up()
                    && plan.operations().is_some_and(|all| {
                        matches!(all.procedures[..], [Procedure::Replace | Procedure::Resize])
                    }))
            .then_some(Nanos::MAX),
            last_rate: None,
            may_mix: plan.load.has_registers() && plan.load.cas_keys != CasKeys::Own,
        }
    }

    fn due(&mut self, now: Nanos) -> Option<Nanos> {
        let (factor, most) = match self.audit.is_reading.load(Ordering::Relaxed) {
            _ if self.steering.surges.is_on() => (8, SURGE),
            true => (4, AUDIT),
            false => (1, 0),
        };
        let steering = self.steering;
        if let Some(until) = &mut self.busy_until {
            if steering.has_news.is_on() {
                steering.has_news.set(false);
                *until = now + EVENTFUL.0;
            }
            steering.idles.set(
                now > *until
                    && factor == 1
                    && !steering.grows.is_on()
                    && !steering.drains.is_on()
                    && !steering.is_awaited(),
            );
        }
        let rate = (self.rate).map(|rate| {
            let rate = if steering.idles.is_on() {
                (rate / EVENTFUL.1).max(rate.min(4))
            } else {
                rate
            };
            (rate.saturating_mul(factor).min(most).max(rate) * self.controller.percent)
                .div_ceil(100)
        });
        self.counted.take_if(|_| rate != self.last_rate);
        self.last_rate = rate;
        let (rate, (from, count)) = rate.zip(self.counted.as_mut())?;
        let offset =
            u128::from(*count / self.volley * self.volley) * u128::from(SECOND) / u128::from(rate);
        let due = from.saturating_add(offset.try_into().unwrap_or(Nanos::MAX));
        *from += now.saturating_sub(due).saturating_sub(self.backlog);
        Some(due)
    }
}

impl<G: Generator> Generator for Steered<'_, G> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let until = self.due(ctx.now).filter(|due| ctx.now < *due);
        let steering = self.steering;
        let until = until.map(|due| {
            if steering.idles.is_on() {
                due.min(ctx.now + REST_POLL * 4)
            } else {
                due
            }
        });
        let is_thin = steering.is_quiet.is_on()
            || steering.trickles.is_on()
                && (ctx.free.len() < ctx.total || ctx.now < self.next_drop);
        let rests = steering.rests.is_on() || is_thin && !steering.is_awaited();
        // A burst after it would overflow the server's queue of connections.
        self.counted.take_if(|_| rests);
        let until = until.or(rests.then_some(ctx.now + REST_POLL));
        if until.is_some() {
            return Next::Wait { until };
        }
        let mut next = self.operations.next(ctx);
        for _ in 0..MOST_SKIPPED {
            let is = |f: &str| matches!(&next, Next::Invoke(_, op) if op.f == f);
            if !(is("read") && steering.only_writes.is_on()
                || is("enqueue") && steering.drains.is_on() && ctx.rng.random_ratio(19, 20))
            {
                break;
            }
            next = self.operations.next(ctx);
        }
        if let Next::Invoke(_, op) = &mut next {
            self.next_drop = ctx.now + SECOND / 10;
            self.counted.get_or_insert((ctx.now, 0)).1 += 1;
            if self.may_mix
                && self.steering.is_plain.is_on()
                && op.f == "cas"
                && let Some([_, new]) = op.value.as_list()
            {
                *op = Invocation::new(F::new("write"), op.key.clone(), new.clone());
            }
        }
        next
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        let steering = self.steering;
        // So thin a load overloads nothing.
        if op.kind == Kind::Ok || !(steering.idles.is_on() || steering.trickles.is_on()) {
            self.controller.take(op, steering.has_faults.is_on());
        }
        self.operations.update(ctx, op);
    }
}
