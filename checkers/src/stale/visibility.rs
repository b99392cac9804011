//! Visibility lag: how long acknowledged writes were missed by reads that began later.

use super::register::{NO_CALL, Register};
use crate::Report;
use crate::calls::{BEFORE, Calls, Rank};
use crate::percentile::summary;

/// The lags of all writes that a read could have missed.
#[derive(Default)]
pub(super) struct Visibility {
    /// Acknowledged writes after whose end a read of their register began.
    tested: usize,
    /// The other acknowledged writes.
    untested: usize,
    /// Certain lags above zero, in nanoseconds.
    certain: Vec<u64>,
    /// Possible lags above zero, in nanoseconds.
    possible: Vec<u64>,
}

impl Visibility {
    /// Adds the writes of one register.
    ///
    /// **Cost**: linear.
    pub(super) fn add(&mut self, calls: &Calls, register: &Register, last_reads: &[Rank]) {
        let last_read = register.reads().last();
        let last_read = last_read.map_or(BEFORE, |(call, _)| calls.begins[call as usize]);
        let possible_misses = possible_misses(register, last_reads);
        // The latest read of a certainly older value.
        let (mut certain_miss, mut older) = (BEFORE, 0);
        for (version, possible_miss) in register.versions.iter().zip(possible_misses) {
            while older < version.older as usize {
                certain_miss = certain_miss.max(last_reads[register.by_f[older] as usize]);
                older += 1;
            }
            if version.writer == NO_CALL || !calls.is_ok(version.writer) {
                continue;
            }
            let end = calls.ends[version.writer as usize];
            if last_read <= end {
                self.untested += 1;
                continue;
            }
            self.tested += 1;
            let lag = |miss: Rank| (miss > end).then(|| calls.time(miss) - calls.time(end));
            self.certain.extend(lag(certain_miss));
            self.possible.extend(lag(possible_miss));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.tested += other.tested;
        self.untested += other.untested;
        self.certain.extend(other.certain);
        self.possible.extend(other.possible);
    }

    pub(super) fn report(self, report: &mut Report) {
        report.figure("writes_visibility_tested", self.tested);
        report.figure("writes_visibility_untested", self.untested);
        for (name, mut lags) in [
            ("visibility_lag", self.certain),
            ("possible_visibility_lag", self.possible),
        ] {
            let zeros = self.tested - lags.len();
            for (percentile, lag) in summary(&mut lags, zeros) {
                report.figure(&format!("{name}_{percentile}_us"), lag / 1_000);
            }
        }
    }
}

/// By place of a value: the latest start of a read of another value that is not certainly newer.
fn possible_misses(register: &Register, last_reads: &[Rank]) -> Vec<Rank> {
    let mut misses = vec![BEFORE; last_reads.len()];
    // The two latest, so that a value's own read can be left out.
    let (mut latest, mut second) = (BEFORE, BEFORE);
    let mut next = 0;
    for place in register.by_f.iter().map(|&place| place as usize) {
        while next < register.versions[place].newer as usize {
            second = second.max(latest.min(last_reads[next]));
            latest = latest.max(last_reads[next]);
            next += 1;
        }
        misses[place] = if last_reads[place] == latest {
            second
        } else {
            latest
        };
    }
    misses
}
