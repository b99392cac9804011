//! How busy this machine is, within the limits of a container.

use std::fs::read_to_string;
use std::time::{Duration, Instant};

use super::capacity::Sample;
use crate::hosts::doctor::memory_available_kb;
use crate::procfs;

pub(super) const INTERVAL: Duration = Duration::from_millis(500);

/// The counters of CPU time at one moment.
pub(in crate::run) struct Machine {
    at: Instant,
    /// In ticks, of all cores.
    idle: u64,
    total: u64,
    /// Of the control group.
    used: Duration,
    /// Of this process and its labs, if it was asked for.
    own: Option<Duration>,
}

/// The numbers after the first word of a line.
fn numbers(file: &str, word: &str) -> Vec<u64> {
    let text = read_to_string(file).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(word));
    line.unwrap_or_default()
        .split_whitespace()
        .flat_map(str::parse)
        .collect()
}

pub(super) fn free_mb() -> u64 {
    let of_group = |file, word| numbers(&format!("/sys/fs/cgroup/{file}"), word).pop();
    // The page cache is given back on demand.
    let used: u64 = ["anon ", "shmem "]
        .into_iter()
        .filter_map(|kind| of_group("memory.stat", kind))
        .sum();
    let left = of_group("memory.max", "").map_or(u64::MAX, |most| most.saturating_sub(used) >> 20);
    left.min(memory_available_kb() >> 10)
}

/// What all programs have used since the machine started.
pub(in crate::run) fn cpu_time() -> Duration {
    let now = Machine::new();
    Duration::from_millis(10 * now.total.saturating_sub(now.idle))
}

impl Machine {
    pub(in crate::run) fn new() -> Self {
        let ticks = numbers("/proc/stat", "cpu ");
        Self {
            at: Instant::now(),
            own: None,
            // With the time that waits for I/O. Guests are counted twice after the eighth.
            idle: ticks.iter().skip(3).take(2).sum(),
            total: ticks.iter().take(8).sum(),
            used: Duration::from_micros(
                numbers("/sys/fs/cgroup/cpu.stat", "usage_usec ")
                    .pop()
                    .unwrap_or(0),
            ),
        }
    }

    /// What it did since the last sample, if the next is due. A machine that does not say has none.
    pub(super) fn sample(&mut self, with_own: bool) -> Option<Sample> {
        if self.at.elapsed() < INTERVAL {
            return None;
        }
        let last = std::mem::replace(self, Self::new());
        let idle = (self.idle.saturating_sub(last.idle) * 100)
            .checked_div(self.total.saturating_sub(last.total))?;
        let allowed = (self.at - last.at).as_micros() * checkers::cores() as u128;
        let percent = |(now, last): (Duration, Duration)| {
            u64::try_from(now.saturating_sub(last).as_micros() * 100 / allowed).unwrap_or(100)
        };
        self.own =
            with_own.then(|| procfs::cpu_time(procfs::family(std::process::id().cast_signed())));
        Some(Sample {
            own_percent: self.own.zip(last.own).map(percent),
            busy_percent: 100_u64
                .saturating_sub(idle)
                .max(percent((self.used, last.used))),
            free_mb: free_mb(),
        })
    }
}
