//! Ends the runs that reach their deadline, or that a signal interrupts.

use std::time::{Duration, Instant};

use super::{Ended, Halt, Labs, Runner, RunnerError};
use crate::run::unfinished;
use crate::trial::evidence::OUT_OF_TIME;

/// How long an interrupted run has to end by itself, if schism must not overrun.
const GRACE: Duration = Duration::from_millis(2500);
/// How long the histories of those that did not end are checked after SIGTERM.
const LAST_CHECK: Duration = Duration::from_secs(1);

/// The times at which the budget ends the parts of a run, on the clock of the [`Labs`].
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    pub load: Duration,
    /// The run is interrupted then, so that no wait accuses the system.
    pub audit: Duration,
}

impl Deadline {
    const YEAR: Duration = Duration::from_secs(365 * 86_400);
    /// For a run that may outlast the budget. Unlike one without a budget, it is not put off to be repeated alone.
    pub(crate) const NEVER: Self = Self {
        load: Self::YEAR,
        audit: Self::YEAR,
    };
}

impl Runner<'_> {
    /// A lab that does not end soon after its interruption is removed. Other hosts must be healed, however long that takes.
    pub(super) fn end_late_runs(&mut self) -> Result<(), RunnerError> {
        let (now, is_interrupted) = (self.now(), self.halt() == Some(Halt::Interrupted));
        let is_terminated = (self.terminated_at.get()).is_some_and(|at| at.elapsed() >= GRACE);
        let mut overdue = Vec::new();
        for (id, slot) in &mut self.slots {
            let job = slot.running.as_ref().map(|running| &running.job);
            let limit = job.and_then(|job| job.deadline).map(|end| end.audit);
            if is_interrupted || limit.is_some_and(|limit| now >= limit) {
                slot.station.interrupt();
            }
            let is_overdue = limit.is_some_and(|limit| now >= limit + GRACE.max(limit / 25));
            if (is_terminated || is_overdue) && job.is_some_and(|job| job.plan.uses_lab()) {
                slot.station.close();
                overdue.push(*id);
            }
        }
        let (cause, until) = match is_terminated {
            true => ("schism was terminated", Instant::now() + LAST_CHECK),
            false => (OUT_OF_TIME, Instant::now() + GRACE.max(now / 25)),
        };
        for id in overdue {
            let Some(running) = self.slots.remove(&id).and_then(|slot| slot.running) else {
                continue;
            };
            let ended = Ended {
                tested: running.begun.elapsed(),
                // A run that hangs has reported no progress.
                quiet: running.audited(),
                verdict: unfinished::conclude(&running.job, cause, until)?,
                has_cluster: false,
            };
            self.follow(running.end(id, ended), false)?;
        }
        Ok(())
    }
}
