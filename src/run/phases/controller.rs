//! The load controller: it lowers the load of an overloaded cluster, and raises it again on success.
//!
//! Only invocations outside faults count. An overload has both successes and failures, which tells it from an outage.

use checkers::calls::functions::{Access, Function};
use checkers::history::{Kind, Nanos, Op};

use crate::run::interpreter::nanos;
use crate::systems::error::ErrorKind;
use crate::trial::Scenario;

const LEAST_PERCENT: u32 = 4;
/// The excess of failures over successes that shows an overload.
const EXCESS: u32 = 5;

pub(super) struct Controller {
    /// Of the planned rate.
    pub percent: u32,
    /// Each new percentage, with the milliseconds since the run began.
    pub changes: Vec<(u64, u32)>,
    /// How long it counts for one decision. None if the user has chosen the load.
    period: Option<Nanos>,
    since: Option<Nanos>,
    served: u32,
    failed: u32,
    /// No write has succeeded since the last fault.
    is_down: bool,
}

impl Controller {
    pub(super) fn new(plan: &Scenario) -> Self {
        Self {
            percent: 100,
            changes: Vec::new(),
            period: plan.warms_up().then(|| nanos(plan.load.timeout)),
            since: None,
            served: 0,
            failed: 0,
            is_down: false,
        }
    }

    pub(super) fn take(&mut self, op: &Op, has_faults: bool) {
        let Some(period) = self.period else { return };
        if has_faults {
            self.is_down = true;
            // Invocations from the time of the fault are still to time out.
            (self.since, self.served, self.failed) = (Some(op.time + 2 * period), 0, 0);
        }
        let since = *self.since.get_or_insert(op.time);
        if op.kind == Kind::Invoke || op.time < since {
            return;
        }
        let may_be_refused = op.kind == Kind::Fail
            && Function::named(op.f.as_str()).is_some_and(|f| f.is_conditional);
        match ErrorKind::of(op) {
            None => {
                self.served += 1;
                self.is_down &= Access::of(op.f.as_str(), &op.value) != Access::Writes;
            }
            Some(ErrorKind::NotConnected | ErrorKind::NotLeader | ErrorKind::Abandoned) => {}
            // An outage can outlast its fault.
            Some(_) if self.is_down => {}
            Some(kind) => {
                self.failed +=
                    u32::from(!(may_be_refused || kind.blames_request() || kind.is_conflict()))
            }
        }
        // Refusals come at once, so they need no whole period.
        if op.time >= since + period
            || op.kind == Kind::Fail && self.served > 0 && self.failed >= self.served + EXCESS
        {
            let percent = match (self.served, self.failed) {
                (0, _) => self.percent,
                (_, 0) => (self.percent * 3 / 2).min(100),
                (served, failed) if failed * 3 > served => (self.percent * served
                    / (served + failed))
                    .min(self.percent / 2)
                    .max(LEAST_PERCENT),
                _ => self.percent,
            };
            self.changes
                .extend((percent != self.percent).then_some((op.time / 1_000_000, percent)));
            (self.percent, self.since, self.served, self.failed) = (percent, Some(op.time), 0, 0);
        }
    }
}
