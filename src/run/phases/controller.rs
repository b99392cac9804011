//! The load controller: it lowers the load of an overloaded cluster, and raises it again on success.
//!
//! Only invocations outside faults count. An overload has both successes and failures, which tells it from an outage.
//! If all operations time out on a starved machine, or many at the least load, the timeout grows.

use std::sync::Arc;
use std::time::Duration;

use checkers::calls::functions::{Access, Function};
use checkers::history::{Kind, Nanos, Op};

use crate::systems::error::ErrorKind;
use crate::systems::steering::Number;
use crate::trial::Scenario;
use crate::wait::nanos;

const LEAST_PERCENT: u32 = 4;
/// The excess of failures over successes that shows an overload.
const EXCESS: u32 = 5;
/// An outage that outlasts its fault by this many periods may be a starvation.
const OUTAGE: Nanos = 10;

pub(super) struct Controller {
    /// Of the planned rate.
    pub percent: u32,
    /// Each new percentage, with the milliseconds since the run began.
    pub changes: Vec<(u64, u32)>,
    /// Whether many operations timed out while the machine had more work than cores.
    pub was_starved: bool,
    /// How long it counts for one decision. None if the user has chosen the load.
    period: Option<Nanos>,
    since: Option<Nanos>,
    served: u32,
    failed: u32,
    /// The failures that a longer timeout could have prevented.
    late: u32,
    /// The end of the last fault, until a write succeeds.
    down_since: Option<Nanos>,
    /// When a fault was last in force, unless a write has succeeded since. Unlike `down_since`, it is exact, and every load has it.
    pub outage: Option<Nanos>,
    /// In percent of the timeout.
    overtime: Arc<Number>,
    slowness: Box<dyn Fn() -> f64 + Send>,
}

impl Controller {
    pub(super) fn new(
        plan: &Scenario,
        overtime: Arc<Number>,
        slowness: impl Fn() -> f64 + Send + 'static,
    ) -> Self {
        Self {
            percent: 100,
            changes: Vec::new(),
            was_starved: false,
            period: plan.warms_up().then(|| nanos(plan.load.timeout)),
            since: None,
            served: 0,
            failed: 0,
            late: 0,
            down_since: None,
            outage: None,
            overtime,
            slowness: Box::new(slowness),
        }
    }

    pub(super) fn take(&mut self, op: &Op, has_faults: bool) {
        let is_write = || Access::of(op.f.as_str(), &op.value) == Access::Writes;
        self.outage.take_if(|_| op.kind == Kind::Ok && is_write());
        self.outage = has_faults.then_some(op.time).or(self.outage);
        let Some(period) = self.period else { return };
        if has_faults {
            self.down_since = Some(op.time);
            // Invocations from the time of the fault are still to time out.
            self.count_from(op.time + 2 * period + period / 100 * Nanos::from(self.overtime.get()));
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
                self.down_since.take_if(|_| is_write());
            }
            Some(ErrorKind::NotConnected | ErrorKind::NotLeader | ErrorKind::Abandoned) => {}
            // An outage can outlast its fault.
            Some(kind) if self.down_since.is_some() => {
                let is_long = self
                    .down_since
                    .is_some_and(|at| op.time > at + OUTAGE * period);
                self.late += u32::from(is_long && kind.is_slowness());
            }
            Some(kind) => {
                self.late += u32::from(kind.is_slowness());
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
            self.fit_timeout();
            self.changes
                .extend((percent != self.percent).then_some((op.time / 1_000_000, percent)));
            self.percent = percent;
            self.count_from(op.time);
        }
    }

    fn count_from(&mut self, since: Nanos) {
        (self.since, self.served, self.failed, self.late) = (Some(since), 0, 0, 0);
    }

    /// Work that has timed out goes on, and a client's next process needs CPU time too. So a starved cluster may never catch up.
    fn fit_timeout(&mut self) {
        let are_many_late = self.late * 3 > self.served;
        self.was_starved |= are_many_late && (self.slowness)() > 1.0;
        let mut timeout = 100 + self.overtime.get();
        let is_rate_spent = self.percent == LEAST_PERCENT || self.served == 0;
        if is_rate_spent && are_many_late {
            timeout *= 2;
        } else if self.percent == 100 && self.served > 0 && self.late == 0 {
            timeout -= timeout / 10;
        }
        if timeout > 100 {
            let most = Duration::from_secs(100).mul_f64((self.slowness)());
            timeout = timeout.min(most.as_secs().try_into().unwrap_or(u32::MAX));
        }
        self.overtime.set(timeout.saturating_sub(100));
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::{F, Process, Value};
    use workloads::generator::Invocation;

    use super::*;
    use crate::trial::catalog::built_in;

    const SECOND: Nanos = 1_000_000_000;

    /// The longest and the last timeout in seconds, from one of 1 s, and whether the machine counts as starved.
    /// `error` has the number of an operation and its timeout.
    fn timeouts(
        slowness: f64,
        fault_ends: u64,
        error: impl Fn(u64, u32) -> Option<ErrorKind>,
    ) -> (u32, u32, bool) {
        let overtime = Arc::new(Number::default());
        let plan = built_in("standard/leader/").remove(0).plan;
        let mut controller = Controller::new(&plan, Arc::clone(&overtime), move || slowness);
        controller.period = Some(SECOND);
        let seconds = || 1 + overtime.get() / 100;
        let all = (0..1200).map(|number| {
            let error = error(number, seconds());
            let write = Invocation::new(F::new("write"), None, Value::Int(1));
            let kind = error.map_or(Kind::Ok, |_| Kind::Info);
            let mut op = write.event(number * SECOND / 10, Process::Client(0), kind);
            op.error = error.map(|error| error.to_string());
            controller.take(&op, number < fault_ends);
            seconds()
        });
        (all.max().unwrap(), seconds(), controller.was_starved)
    }

    #[test]
    fn the_timeout_grows_as_far_as_needed_and_ends_with_the_starvation() {
        // None, or a third of the operations, still succeed.
        for quick in [0, 1] {
            // It shrinks until operations time out again, and then doubles. So it stays below twice the latency.
            for (latency, expected) in [(1, 1..2), (2, 2..4), (3, 3..6), (999, 6..7)] {
                let error = |number, timeout| {
                    (number < 150 && number % 3 >= quick && latency > timeout)
                        .then_some(ErrorKind::TimedOut)
                };
                let (longest, last, _) = timeouts(6.0, 0, error);
                assert!(expected.contains(&longest), "{quick} {latency}: {longest}");
                assert_eq!(last, 1, "{quick} {latency}");
            }
        }
    }

    #[test]
    fn only_a_long_outage_after_a_fault_lengthens_the_timeout() {
        let longest = |end| {
            let error = |number, _| (number < end).then_some(ErrorKind::TimedOut);
            timeouts(6.0, 50, error).0
        };
        assert_eq!([140, 300].map(longest), [1, 6]);
    }

    #[test]
    fn an_idle_machine_a_fault_or_an_error_leaves_the_timeout_alone() {
        let late = |_, _| Some(ErrorKind::TimedOut);
        assert_eq!(timeouts(6.0, 0, late), (6, 6, true));
        assert_eq!(timeouts(1.0, 0, late), (1, 1, false));
        assert_eq!(timeouts(6.0, u64::MAX, late), (1, 1, false));
        assert_eq!(
            timeouts(6.0, 0, |_, _| Some(ErrorKind::ConnectionLost)),
            (1, 1, false)
        );
    }
}
