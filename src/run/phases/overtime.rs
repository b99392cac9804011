//! A load that waits for its faults. On a slow machine they come late, and a fault after the last
//! operation tests nothing.

use std::sync::OnceLock;
use std::time::Duration;

use checkers::history::{Nanos, Op};
use workloads::generator::{Context, Generator, Next};

use crate::run::interpreter::nanos;
use crate::trial::Plan;

/// After a late last fault the load goes on for half of the planned time, and at most for this long.
const TAIL: Duration = Duration::from_secs(5);

/// When a load ends.
pub(super) struct Overtime {
    /// The longest that the load may take.
    pub limit: Duration,
    planned_end: Nanos,
    tail: Nanos,
    /// Known once the schedule is done.
    end: OnceLock<Nanos>,
}

impl Overtime {
    pub(super) fn new(plan: &Plan, begun: Nanos, may_overrun: bool) -> Self {
        let time = plan.load.time;
        let last = plan
            .moments()
            .last()
            .map_or(Duration::ZERO, |moment| moment.at);
        let (limit, end) = match may_overrun {
            true => (
                time.saturating_add(Duration::from_secs(60)),
                OnceLock::new(),
            ),
            false => (time, OnceLock::from(Nanos::MAX)),
        };
        Self {
            limit,
            planned_end: begun.saturating_add(nanos(time)),
            tail: nanos(TAIL.min((time - last) / 2)),
            end,
        }
    }
}

/// A schedule that sets the end of the load when it is done.
pub(super) struct Schedule<'a>(pub &'a mut dyn Generator, pub &'a Overtime);

impl Generator for Schedule<'_> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let (next, time) = (self.0.next(ctx), self.1);
        if next == Next::Done {
            time.end
                .get_or_init(|| time.planned_end.max(ctx.now + time.tail));
        }
        next
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.0.update(ctx, op);
    }
}

/// Operations until that end.
pub(super) struct Load<'a>(pub &'a mut dyn Generator, pub &'a Overtime);

impl Generator for Load<'_> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        match self.1.end.get() {
            Some(end) if ctx.now >= *end => Next::Done,
            _ => self.0.next(ctx),
        }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.0.update(ctx, op);
    }
}
