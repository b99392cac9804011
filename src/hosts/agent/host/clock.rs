//! The wrong clock of a node, as its tracer needs it.

#[path = "../../../../fixtures/clock/change.rs"]
mod change;

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

pub(super) use self::change::Change;
use crate::hosts::ClockOrder;

pub(super) const SECOND: i64 = 1_000_000_000;
const MS: i64 = 1_000_000;
/// The rate changes this much later, when all processes know of it. Else clocks could go back.
const NOTICE: i64 = 50 * MS;

impl Change {
    /// The change that takes over from this one.
    pub(super) fn followed_by(&self, order: ClockOrder, lease: Duration) -> Self {
        let now = read(ClockId::Monotonic);
        let from = now + NOTICE;
        Self {
            ahead: order.ahead_ms.saturating_mul(MS),
            percent: order.rate_percent,
            from,
            until: now.saturating_add(i64::try_from(lease.as_nanos()).unwrap_or(i64::MAX)),
            earlier: self.offset(false, now).max(self.offset(false, from)),
            strobe: order.strobe_ms.cast_signed().saturating_mul(MS),
            reports: 1,
        }
    }

    pub(super) fn end(&mut self) {
        let notice = if self.percent == 0 && self.earlier == 0 {
            0
        } else {
            NOTICE
        };
        self.until = self.until.min(read(ClockId::Monotonic) + notice);
    }

    /// When it was ordered, by the host's wall clock.
    pub(super) fn began(&self) -> i64 {
        read(ClockId::Realtime) - read(ClockId::Monotonic) + self.from - NOTICE
    }

    /// How far the wall clock is ahead now.
    pub(super) fn wall_offset(&self) -> i64 {
        self.offset(true, read(ClockId::Monotonic))
    }

    pub(super) fn is_over(&self) -> bool {
        read(ClockId::Monotonic) >= self.until
    }

    /// Whether the monotonic clock has come back, too.
    pub(super) fn is_right(&self) -> bool {
        self.is_over() && self.offset(false, read(ClockId::Monotonic)) == 0
    }

    /// The time of the host at which the process's clock will show `deadline`. Timers do not say
    /// which clock they use, but the two are decades apart.
    pub(super) fn real_deadline(&self, deadline: i64) -> i64 {
        let (now, wall) = (read(ClockId::Monotonic), read(ClockId::Realtime));
        let shown_wall = wall.saturating_add(self.offset(true, now));
        let is_wall = deadline.abs_diff(shown_wall) < deadline.abs_diff(now);
        let real = if is_wall { wall } else { now };
        let offset = self.offset(is_wall, now);
        let left = deadline.saturating_sub(real).saturating_sub(offset).max(0);
        let wait = match now < self.until {
            true => (left / (100 + self.percent).max(1) + 1).saturating_mul(100),
            false => left.saturating_add(left.min(offset)),
        };
        real.saturating_add(wait)
    }

    pub(super) fn to_bytes(self) -> Vec<u8> {
        let Self {
            ahead,
            percent,
            from,
            until,
            earlier,
            strobe,
            reports,
        } = self;
        [ahead, percent, from, until, earlier, strobe, reports]
            .map(i64::to_ne_bytes)
            .concat()
    }
}

pub(super) fn read(clock: ClockId) -> i64 {
    let time = clock_gettime(clock);
    time.tv_sec * SECOND + time.tv_nsec
}
