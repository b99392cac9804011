//! What a trial and its faults ask of the load.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

#[derive(Debug, Default)]
pub(crate) struct Steering {
    /// The rate does not apply, so that a node falls far behind or a log fills up.
    pub surges: Switch,
    /// Compare-and-sets become plain writes. A later transaction can hide a torn one.
    pub is_plain: Switch,
    /// No read is invoked, so that a deposed leader gets a long backlog.
    pub only_writes: Switch,
    /// Nothing is invoked.
    pub rests: Switch,
    /// A fault is in force, or the members change, so timeouts are no sign of an overload.
    pub has_faults: Switch,
    /// Nothing is invoked, or one operation at a time and slowly. Both give way while a fault waits for writes.
    pub is_quiet: Switch,
    pub trickles: Switch,
    /// A fault has begun or ended, or a round has gone on. The load turns it off again.
    pub has_news: Switch,
    /// Rounds only wait, so the load and the polls are sparse.
    pub idles: Switch,
    /// Each such wait holds a clone.
    pub awaits_writes: std::sync::Arc<()>,
    /// Hardly anything is enqueued, so that queues run empty.
    pub drains: Switch,
    /// Each client asks a member of its own.
    pub spreads: Switch,
    /// Large values are written.
    pub grows: Switch,
    /// As the keys of `[load]`.
    pub cut_off_only_reads: Switch,
    pub abandon_percent: Number,
    pub large_kb: Number,
    /// How many large values were acknowledged.
    pub large_written: Number,
}

impl Steering {
    pub(crate) fn is_awaited(&self) -> bool {
        std::sync::Arc::strong_count(&self.awaits_writes) > 1
    }
}

#[derive(Debug, Default)]
pub(crate) struct Switch(AtomicBool);

impl Switch {
    pub(crate) fn set(&self, is_on: bool) {
        self.0.store(is_on, Ordering::Relaxed);
    }

    pub(crate) fn is_on(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// It is on until the work is done.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        self.set(true);
        let done = work.await;
        self.set(false);
        done
    }
}

#[derive(Debug, Default)]
pub(crate) struct Number(AtomicU32);

impl Number {
    pub(crate) fn set(&self, number: u32) {
        self.0.store(number, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }
}
