//! Stops the plan's clock at the first fault until writes are at stake. A cold server may take none for many seconds.

use std::time::Duration;

use super::{OVERRUN, Scheduler};

/// How many writes must have been acknowledged, and how long ago the last of them.
const WRITES: usize = 30;
const RECENT: Duration = Duration::from_millis(200);
/// If the fault had to wait, the load works for up to this long before it comes.
pub(crate) const WARM: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(20);

pub(super) struct WarmUp {
    /// When the first fault is planned.
    first: Duration,
    /// When it comes anyway, on the run's clock. The evidence then says that nothing was at stake.
    deadline: Duration,
    acknowledged: usize,
    last_write: Duration,
    not_before: Duration,
}

impl WarmUp {
    pub(super) fn new(origin: Duration, first: Duration) -> Self {
        Self {
            first,
            deadline: origin + first + OVERRUN * 2 / 3,
            acknowledged: 0,
            last_write: Duration::ZERO,
            not_before: Duration::ZERO,
        }
    }
}

impl Scheduler {
    /// `now` is on the run's clock.
    pub(super) fn is_warming_up(&mut self, now: Duration) -> bool {
        let Some(warm_up) = &mut self.warm_up else {
            return false;
        };
        let (mut state, origin) = (self.shared.board.state(), &self.shared.origin);
        if state.acknowledged > warm_up.acknowledged {
            (warm_up.acknowledged, warm_up.last_write) = (state.acknowledged, now);
        }
        if now < origin.get() + warm_up.first {
            return false;
        }
        origin.set(now - warm_up.first);
        // Their times are from the old origin.
        state.writes.clear();
        // A fault at the very start is meant for what the load has just created.
        let writes = if warm_up.first < RECENT {
            super::pacing::WRITES
        } else {
            WRITES
        };
        if warm_up.acknowledged < writes {
            warm_up.not_before = now + WARM.min(warm_up.first);
        }
        let works = warm_up.acknowledged >= writes
            && (warm_up.not_before..=warm_up.last_write + RECENT).contains(&now);
        if works || now >= warm_up.deadline {
            (self.warm_up, self.alarm) = (None, Duration::ZERO);
            return false;
        }
        self.alarm = warm_up.first + POLL;
        true
    }
}
