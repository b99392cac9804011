//! The rate of a load, and what its faults ask of it.

use rand::RngExt;

use checkers::history::{F, Kind, Nanos, Op};
use workloads::generator::{Context, Generator, Invocation, Next};

use super::controller::Controller;
use super::revisit::MOST_SKIPPED;
use crate::systems::routing::Directory;
use crate::systems::steering::Load;
use crate::trial::Scenario;
use crate::trial::load::CasKeys;
use crate::trial::situation::Situation;

const SECOND: Nanos = 1_000_000_000;
/// Operations a second in a surge. More would only make the history long.
const SURGE: u32 = 2_000;
/// An audit may raise a lower rate to this. Its reads are cheap, and a slow server would spend most of a round on them.
const AUDIT: u32 = 100;
/// No event tells of the end of a rest.
const REST_POLL: Nanos = SECOND / 100;

/// In a sparse load the rate applies for this long after each event, and then falls by this factor.
const EVENTFUL: (Nanos, u32) = (SECOND / 3, 10);

pub(super) struct Steered<'s, G> {
    operations: G,
    directory: &'s Directory,
    controller: &'s mut Controller,
    rate: Option<u32>,
    /// For how long missed operations are made up for. Those of a whole outage would overload a server that has just started.
    backlog: Nanos,
    /// From when the rate is counted, and how many operations there were since.
    counted: Option<(Nanos, u64)>,
    last_rate: Option<u32>,
    /// Whether a key may get both plain and conditional writes.
    may_mix: bool,
    /// Whether operations are invoked in volleys. Evenly spaced ones never overlap on a server that responds quickly.
    contends: bool,
    /// When a trickle has its next operation.
    next_drop: Nanos,
    /// When a sparse load begins to idle.
    busy_until: Nanos,
}

impl<'s, G> Steered<'s, G> {
    pub(super) fn new(
        plan: &Scenario,
        directory: &'s Directory,
        controller: &'s mut Controller,
        operations: G,
    ) -> Self {
        Self {
            operations,
            directory,
            controller,
            rate: plan.load.rate,
            backlog: if plan.warms_up() { SECOND } else { Nanos::MAX },
            counted: None,
            contends: plan.warms_up() && plan.reach.contains(&Situation::Contention),
            next_drop: 0,
            busy_until: 0,
            last_rate: None,
            may_mix: plan.load.has_registers() && plan.load.cas_keys != CasKeys::Own,
        }
    }

    fn due(&mut self, now: Nanos) -> Option<Nanos> {
        let steering = &self.directory.steering;
        let (factor, most) = match steering.read_back.is_reading.is_on() {
            _ if steering.has(Load::Burst) => (8, SURGE),
            true => (4, AUDIT),
            false => (1, 0),
        };
        if steering.event.is_on() {
            steering.event.set(false);
            self.busy_until = now + EVENTFUL.0;
        }
        let is_sparse = steering.has(Load::Sparse);
        let is_needed = factor > 1
            || [Load::Large, Load::Drain, Load::Awaited]
                .into_iter()
                .any(|load| steering.has(load));
        self.directory
            .is_idle
            .set(is_sparse && now > self.busy_until && !is_needed);
        let volley = if is_sparse || self.contends { 4 } else { 1 };
        let rate = (self.rate).map(|rate| {
            let rate = if self.directory.is_idle.is_on() {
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
        let offset = u128::from(*count / volley * volley) * u128::from(SECOND) / u128::from(rate);
        let due = from.saturating_add(offset.try_into().unwrap_or(Nanos::MAX));
        *from += now.saturating_sub(due).saturating_sub(self.backlog);
        Some(due)
    }
}

impl<G: Generator> Generator for Steered<'_, G> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let until = self.due(ctx.now).filter(|due| ctx.now < *due);
        let steering = &self.directory.steering;
        let until = until.map(|due| {
            if self.directory.is_idle.is_on() {
                due.min(ctx.now + REST_POLL * 4)
            } else {
                due
            }
        });
        let is_thin = steering.has(Load::Quiet)
            || steering.has(Load::Refused)
            || steering.has(Load::Trickle)
                && (ctx.free.len() < ctx.total || ctx.now < self.next_drop);
        let rests = steering.has(Load::Rest) || is_thin && !steering.has(Load::Awaited);
        // A burst after it would overflow the server's queue of connections.
        self.counted.take_if(|_| rests);
        let until = until.or(rests.then_some(ctx.now + REST_POLL));
        if until.is_some() {
            return Next::Wait { until };
        }
        let mut next = self.operations.next(ctx);
        for _ in 0..MOST_SKIPPED {
            let is = |f: &str| matches!(&next, Next::Invoke(_, op) if op.f == f);
            if !(is("read") && steering.has(Load::OnlyWrites)
                || is("enqueue") && steering.has(Load::Drain) && ctx.rng.random_ratio(19, 20))
            {
                break;
            }
            next = self.operations.next(ctx);
        }
        if let Next::Invoke(_, op) = &mut next {
            self.next_drop = ctx.now + SECOND / 10;
            self.counted.get_or_insert((ctx.now, 0)).1 += 1;
            if self.may_mix
                && steering.has(Load::BlindWrites)
                && op.f == "cas"
                && let Some([_, new]) = op.value.as_list()
            {
                *op = Invocation::new(F::new("write"), op.key.clone(), new.clone());
            }
        }
        next
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        let steering = &self.directory.steering;
        // So thin a load overloads nothing.
        if op.kind == Kind::Ok || !(self.directory.is_idle.is_on() || steering.has(Load::Trickle)) {
            self.controller.take(op, self.directory.has_faults.is_on());
        }
        self.operations.update(ctx, op);
    }
}
