//! The one way to wait for a system under test.
//!
//! Progress renews a wait, so its timeout bounds a stall and not the work. Time counts less while this machine is short of CPU
//! time, so a slow machine makes a wait longer and does not change how it ends.

mod starvation;

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

/// Progress renews a wait for at most this many timeouts.
const RENEWALS: u32 = 10;
/// How often the load is read within the timeout of one piece of work.
const LOOKS: u32 = 30;
/// The longest time between two looks at a stalled system.
const LONGEST_PAUSE: Duration = Duration::from_secs(8);
/// Bounds a wait on a machine that hardly runs.
const MOST_SLOWNESS: f64 = 16.0;

/// Why a wait ended without its goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    /// Nothing progressed for the whole timeout. Only this can accuse a system.
    Stalled,
    /// It was still progressing.
    OutOfTime,
}

/// Whose time a wait counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    /// That of a simulation, or of servers that run elsewhere.
    Plain,
    /// That of servers which compete for the cores of this machine.
    Shared,
    /// The same in a lab, where it can be seen whether they wait for a core.
    Lab,
}

impl Clock {
    /// How many times longer than usual work takes now; at least 1.
    pub(crate) fn slowness(self) -> f64 {
        match self {
            Self::Plain => 1.0,
            Self::Shared | Self::Lab => {
                load_per_core().map_or(1.0, |load| load.clamp(1.0, MOST_SLOWNESS))
            }
        }
    }

    /// A timeout for one request.
    pub(crate) fn stretch(self, timeout: Duration) -> Duration {
        timeout.mul_f64(self.slowness())
    }

    /// Awaits work that may itself be what slows the machine down. None if it has timed out.
    pub(crate) async fn within<T>(
        self,
        timeout: Duration,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        within(timeout, || self.slowness(), work).await
    }
}

async fn within<T>(
    timeout: Duration,
    slowness: impl Fn() -> f64,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut wait = Wait::new(timeout, Clock::Plain, Duration::ZERO);
    let (mut work, step) = (std::pin::pin!(work), timeout / LOOKS);
    loop {
        if let Ok(done) = tokio::time::timeout(step, &mut work).await {
            return Some(done);
        }
        if wait.count(step, slowness()).is_some() {
            return None;
        }
    }
}

/// The load average lags by a minute, so the threads that are runnable now count too. A container sees the load of its whole host.
fn load_per_core() -> Option<f64> {
    let load: procfs_core::LoadAverage = procfs_core::FromRead::from_file("/proc/loadavg").ok()?;
    let (average, runnable) = (f64::from(load.one), f64::from(load.cur));
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let cores = stat.matches("\ncpu").count().max(1);
    let of_host = average.max(runnable - 1.0) / cores as f64;
    Some(of_host.max(throttling().unwrap_or(1.0)))
}

/// The slowness that a container's CPU quota causes, from the share of time in which none of its threads could run.
fn throttling() -> Option<f64> {
    let text = std::fs::read_to_string("/sys/fs/cgroup/cpu.pressure").ok()?;
    let (_, rest) = text.split_once("full avg10=")?;
    let percent: f64 = rest.split(' ').next()?.parse().ok()?;
    Some(100.0 / (100.0 - percent).max(1.0))
}

pub(crate) fn ms(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(crate) fn nanos(time: Duration) -> u64 {
    time.as_nanos().try_into().unwrap_or(u64::MAX)
}

/// Rounds a time down to whole seconds, but not to zero.
pub(crate) fn whole(time: Duration) -> Duration {
    Duration::from_secs(time.as_secs().max(1))
}

/// The caller looks at the system, reports progress, and asks for the [expiry](Self::expiry), in a loop.
pub(crate) struct Wait {
    timeout: Duration,
    clock: Clock,
    asked_at: Duration,
    progressed_at: Duration,
    /// The time that has counted: in all, and since the last progress.
    spent: Duration,
    quiet: Duration,
    has_progressed: bool,
    facts: HashSet<u64>,
}

impl Wait {
    pub(crate) fn new(timeout: Duration, clock: Clock, now: Duration) -> Self {
        Self {
            timeout,
            clock,
            asked_at: now,
            progressed_at: now,
            spent: Duration::ZERO,
            quiet: Duration::ZERO,
            has_progressed: false,
            facts: HashSet::new(),
        }
    }

    pub(crate) fn renew(&mut self) {
        self.has_progressed = true;
    }

    /// A fact is progress only the first time, so a livelock is a stall.
    pub(crate) fn see(&mut self, fact: impl Hash) {
        let mut hasher = DefaultHasher::new();
        fact.hash(&mut hasher);
        self.has_progressed |= self.facts.insert(hasher.finish());
    }

    /// None while the wait goes on.
    pub(crate) fn expiry(&mut self, now: Duration) -> Option<Expiry> {
        let passed = now.saturating_sub(std::mem::replace(&mut self.asked_at, now));
        if self.has_progressed {
            self.progressed_at = now;
        }
        let slowness = self.clock.slowness();
        let own = (self.clock == Clock::Lab && slowness > 1.0 && !self.quiet.is_zero())
            .then(|| starvation::slowness(slowness))
            .flatten();
        self.count(
            passed,
            own.map_or(slowness, |own| {
                own.max(throttling().unwrap_or(1.0)).min(slowness)
            }),
        )
    }

    fn count(&mut self, passed: Duration, slowness: f64) -> Option<Expiry> {
        let counted = passed.div_f64(slowness);
        self.spent += counted;
        self.quiet = match std::mem::take(&mut self.has_progressed) {
            true => Duration::ZERO,
            false => self.quiet + counted,
        };
        match self.quiet >= self.timeout {
            true => Some(Expiry::Stalled),
            false => {
                (self.spent >= self.timeout.saturating_mul(RENEWALS)).then_some(Expiry::OutOfTime)
            }
        }
    }

    /// The time since the last progress.
    pub(crate) fn quiet(&self) -> Duration {
        self.quiet
    }

    /// The time until the next look. It grows during a stall, since looks take CPU time, and that makes every wait longer.
    pub(crate) fn pause(&self) -> Duration {
        let stalled = self.asked_at.saturating_sub(self.progressed_at);
        (stalled / 3).min(LONGEST_PAUSE).min(self.left())
    }

    /// The least time until it stalls.
    pub(crate) fn left(&self) -> Duration {
        self.timeout.saturating_sub(self.quiet)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How and after how many seconds a wait of 10 s ends, if it sees one fact each second.
    fn end(slowness: u32, fact: impl Fn(u32) -> u32) -> (Expiry, u32) {
        let mut wait = Wait::new(Duration::from_secs(10), Clock::Plain, Duration::ZERO);
        let ended = (1..9999).find_map(|second| {
            wait.see(fact(second / slowness));
            Some((wait.count(Duration::from_secs(1), slowness.into())?, second))
        });
        ended.unwrap()
    }

    #[test]
    fn progress_renews_it_and_a_slow_machine_only_makes_it_longer() {
        for slow in [1, 2, 8] {
            assert_eq!(end(slow, |_| 0), (Expiry::Stalled, 10 * slow + 1));
            assert_eq!(end(slow, |at| at.min(40)), (Expiry::Stalled, 50 * slow));
            assert_eq!(end(slow, |at| at / 9), (Expiry::OutOfTime, 100 * slow));
            assert_eq!(end(slow, |at| at % 3).0, Expiry::Stalled);
        }
    }

    #[test]
    fn a_stall_takes_few_looks_and_ends_on_time() {
        let (timeout, mut now) = (Duration::from_secs(60), Duration::ZERO);
        let mut wait = Wait::new(timeout, Clock::Plain, now);
        let looks = (1..99).find(|_| {
            now += wait.pause().max(Duration::from_secs(1));
            wait.expiry(now).is_some()
        });
        assert_eq!((looks, now), (Some(15), timeout));
    }

    #[tokio::test]
    async fn work_gets_longer_on_a_slow_machine() {
        for slow in [1, 4] {
            let looks = std::cell::Cell::new(0);
            let slowness = || {
                looks.set(looks.get() + 1);
                f64::from(slow)
            };
            let timeout = Duration::from_millis(1) * LOOKS;
            let never = std::future::pending::<()>();
            assert_eq!(within(timeout, slowness, never).await, None);
            assert_eq!(looks.get(), LOOKS * slow);
            assert_eq!(within(timeout, slowness, async { 7 }).await, Some(7));
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_load_of_this_machine_can_be_read() {
        assert!(load_per_core().is_some_and(|load| load >= 1.0));
    }
}
