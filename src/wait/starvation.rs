//! How long the processes of this lab wait for a core. A stalled cluster is idle, so other work hardly slows it down.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The least and the most time between two samples that are compared.
const SPAN: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(15));

struct Sample {
    at: Instant,
    /// By thread, in nanoseconds.
    delays: HashMap<i32, u64>,
    slowness: Option<f64>,
}

impl Sample {
    /// Delays may overlap, so their sum overstates the time that was lost.
    fn slowness_since(&self, last: &Self) -> Option<f64> {
        let passed = self.at - last.at;
        let lost = self.delays.iter().map(|(thread, delay)| {
            delay.saturating_sub(last.delays.get(thread).copied().unwrap_or(0))
        });
        let left = passed.checked_sub(Duration::from_nanos(lost.sum()))?;
        // A kernel without these statistics reports zeros.
        (passed <= SPAN.1 && self.delays.values().any(|delay| *delay > 0))
            .then(|| passed.div_duration_f64(left))
    }
}

/// A lab has a process namespace of its own.
fn delays() -> HashMap<i32, u64> {
    let ids = |directory: String| {
        let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok())
    };
    let others = ids("/proc".to_owned()).filter(|id| id.cast_unsigned() != std::process::id());
    let threads = others.flat_map(|id| ids(format!("/proc/{id}/task")));
    HashMap::from_iter(threads.filter_map(|thread| {
        let text = std::fs::read_to_string(format!("/proc/{thread}/schedstat")).ok()?;
        Some((thread, text.split(' ').nth(1)?.parse().ok()?))
    }))
}

/// An upper bound on how many times longer the lab's work takes, if one is known.
pub(super) fn slowness() -> Option<f64> {
    static LAST: Mutex<Option<Sample>> = Mutex::new(None);
    let mut last = LAST.lock().ok()?;
    if last.as_ref().is_none_or(|last| last.at.elapsed() >= SPAN.0) {
        let mut sample = Sample {
            delays: delays(),
            at: Instant::now(),
            slowness: None,
        };
        sample.slowness = last.as_ref().and_then(|last| sample.slowness_since(last));
        *last = Some(sample);
    }
    last.as_ref()?.slowness
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lab_that_hardly_waits_for_a_core_has_a_bound() {
        let begun = Instant::now();
        let sample = |at, delays: &[u64]| Sample {
            at: begun + Duration::from_secs(at),
            delays: (1..)
                .zip(delays.iter().map(|seconds| seconds * 1_000_000_000))
                .collect(),
            slowness: None,
        };
        for (at, delays, slowness) in [
            (4, &[7][..], Some(1.0)),
            (4, &[8, 1], Some(2.0)),
            (4, &[9, 3], None),
            (4, &[0], None),
            (60, &[7], None),
        ] {
            assert_eq!(
                sample(at, delays).slowness_since(&sample(0, &[7])),
                slowness
            );
        }
    }
}
