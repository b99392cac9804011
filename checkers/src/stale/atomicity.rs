//! By how much the starts of reads, or all intervals, must be stretched for a history of
//! registers to be atomic.
//!
//! The calls that write and read one value are contiguous in every legal order. Of such a group
//! let `f` be the earliest end and `s` the latest start: some call of A must come before some
//! call of B exactly if `f(A) < s(B)`, and there is a legal order exactly if no two groups must
//! each come before the other. Moving the starts of reads back by Δ lowers `s` down to the start
//! of the write at most; stretching every interval by Γ/2 at both ends lowers the distance from
//! `f` to `s` by Γ. Both only ever remove constraints, so one sweep over the groups in the order
//! of `f` finds the least that suffices: while no two groups passed must each come before the
//! other, at most one of them has an `s` after the `f` of the next, and only with that one the
//! next can be at odds; then as much is stretched as those two need, and no less would do.
//!
//! **Source**: Golab, Li and Shah, "Analyzing consistency properties for fun and profit", 2011
//! (Δ); Golab, Rahman, AuYoung, Keeton and Gupta, "Client-centric benchmarking of eventual
//! consistency for cloud storage systems", 2014 (Γ); zones after Gibbons and Korach, 1997.

use super::register::Register;
use crate::calls::{BEFORE, Calls, NEVER, Rank};
use crate::history::Kind;

/// Before everything, with room for what is subtracted from it.
const ALWAYS: i64 = i64::MIN / 4;

/// A group of calls on one value: the earliest end, the start of the write, and the latest start
/// of a read.
#[derive(Clone, Copy, Debug)]
struct Zone {
    f: i64,
    written: i64,
    read: i64,
}

/// What must be stretched, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stretch {
    /// The starts of reads, back by this; none if no such stretch suffices, as some value was
    /// seen before its write began.
    pub(super) delta: Option<u64>,
    /// Every interval, by this in all.
    pub(super) gamma: u64,
}

impl Default for Stretch {
    fn default() -> Self {
        Self {
            delta: Some(0),
            gamma: 0,
        }
    }
}

impl Stretch {
    /// The least that makes this register atomic.
    ///
    /// **Cost**: O(n log n).
    pub(super) fn of(calls: &Calls, register: &Register, last_reads: &[Rank]) -> Self {
        let zones = zones(calls, register, last_reads);
        let early = zones
            .iter()
            .map(|zone| zone.written - zone.f)
            .fold(0, i64::max);
        Self {
            delta: (early == 0).then(|| reads_back(&zones).unsigned_abs()),
            gamma: all_longer(&zones, early).unsigned_abs(),
        }
    }

    /// Raises it to what suffices for both.
    pub(super) fn merge(&mut self, other: Self) {
        self.delta = self.delta.zip(other.delta).map(|(a, b)| a.max(b));
        self.gamma = self.gamma.max(other.gamma);
    }
}

/// The zones of the values that certainly took effect, in the order of `f`.
fn zones(calls: &Calls, register: &Register, last_reads: &[Rank]) -> Vec<Zone> {
    // A version's `f` ignores reads that ended before its write began. Here they count.
    let mut ends: Vec<Rank> = register.versions.iter().map(|version| version.f).collect();
    for call in register
        .calls
        .iter()
        .filter(|call| call.outcome == Kind::Ok)
    {
        if let Some(place) = call
            .operation
            .seen()
            .and_then(|value| register.place(value))
        {
            ends[place] = ends[place].min(call.ends);
        }
    }
    let time = |rank| match rank {
        BEFORE => ALWAYS,
        rank => i64::try_from(calls.time(rank))
            .unwrap_or(i64::MAX)
            .min(-ALWAYS),
    };
    let places = register.by_f.iter().map(|&place| place as usize);
    let zones = places
        .filter(|&place| ends[place] != NEVER)
        .map(|place| Zone {
            f: time(ends[place]),
            written: time(register.versions[place].a),
            read: time(last_reads[place]),
        });
    let mut zones: Vec<Zone> = zones.collect();
    zones.sort_unstable_by_key(|zone| zone.f);
    zones
}

/// The least by which the starts of reads must be moved back; `zones` stand in the
/// order of `f`, and no value was seen before its write began.
fn reads_back(zones: &[Zone]) -> i64 {
    let mut by = 0;
    // Of those passed, that written last and that read last: one has the latest `s`.
    let mut open: Option<(&Zone, &Zone)> = None;
    for zone in zones {
        let Some((written, read)) = &mut open else {
            open = Some((zone, zone));
            continue;
        };
        let s = |zone: &Zone| zone.written.max(zone.read - by);
        let other = if s(written) > s(read) {
            *written
        } else {
            *read
        };
        if zone.f < s(other) && other.f < s(zone) {
            let (first, second) = (other.read - zone.f, zone.read - other.f);
            // The other's write began before its own `f`: moving its reads back is enough.
            by = if zone.written > other.f {
                first
            } else {
                first.min(second)
            };
        }
        if zone.written > written.written {
            *written = zone;
        }
        if zone.read > read.read {
            *read = zone;
        }
    }
    by
}

/// The least from `by` on by which every interval must be longer; `zones` stand in the order of
/// `f`.
fn all_longer(zones: &[Zone], mut by: i64) -> i64 {
    let (mut open_f, mut open_s) = (i64::MAX / 2, i64::MIN / 2);
    for zone in zones {
        let own = zone.written.max(zone.read);
        if zone.f < open_s - by && open_f < own - by {
            by = (open_s - zone.f).min(own - open_f);
        }
        if own > open_s {
            (open_f, open_s) = (zone.f, own);
        }
    }
    by
}
