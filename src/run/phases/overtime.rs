//! A load that waits for its faults. On a slow machine they come late, and a fault after the last
//! operation tests nothing.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use checkers::history::Op;
use workloads::generator::{Context, Generator, Next};

use crate::nemesis::scheduler::Scheduler;
use crate::trial::Scenario;

/// After a late last fault the load goes on for half of the planned time, and at most for this long.
const TAIL: Duration = Duration::from_secs(5);

/// The same for a load that ends after its faults.
const PACED_TAIL: Duration = Duration::from_secs(2);

/// Operations until the planned end, or until a while after the last fault.
pub(super) struct Load<'a> {
    operations: &'a mut dyn Generator,
    /// The longest that the load may take.
    pub limit: Duration,
    planned_end: Duration,
    tail: Duration,
    faults_done_at: Arc<OnceLock<Duration>>,
}

impl<'a> Load<'a> {
    /// `faults` are those that it may wait for.
    pub(super) fn new(
        plan: &Scenario,
        operations: &'a mut dyn Generator,
        begun: Duration,
        faults: Option<&Scheduler>,
    ) -> Self {
        let (time, is_paced) = (plan.load.time, plan.ends_after_faults());
        let last = plan.steps().last().map_or(Duration::ZERO, |(at, ..)| *at);
        Self {
            operations,
            limit: faults.map_or(time, Scheduler::limit),
            planned_end: if is_paced {
                begun
            } else {
                begun.saturating_add(time)
            },
            tail: if is_paced {
                PACED_TAIL
            } else {
                TAIL.min((time - last) / 2)
            },
            faults_done_at: faults
                .map(|faults| Arc::clone(&faults.done_at))
                .unwrap_or_default(),
        }
    }
}

impl Generator for Load<'_> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        match self.faults_done_at.get() {
            Some(done)
                if Duration::from_nanos(ctx.now) >= self.planned_end.max(*done + self.tail) =>
            {
                Next::Done
            }
            _ => self.operations.next(ctx),
        }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.operations.update(ctx, op);
    }
}
