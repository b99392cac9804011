//! The interface through which a fault changes the load.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A change to the load. A trial file can name only the first seven.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Load {
    /// The trial's rate.
    #[default]
    Steady,
    /// Eight times that, just before the fault.
    Burst,
    /// One operation at a time, ten a second.
    Trickle,
    /// Only health checks.
    Quiet,
    /// Large values beside the steady load.
    Large,
    /// Queues run empty.
    Drain,
    /// Only requests that the server refuses, until a snapshot is due.
    Refused,
    /// Compare-and-sets become plain writes, because a later transaction can hide a torn one.
    #[schemars(skip)]
    BlindWrites,
    /// No read is invoked, so that a backlog of writes grows quickly.
    #[serde(skip)]
    OnlyWrites,
    /// Nothing is invoked, whatever else is requested.
    #[serde(skip)]
    Rest,
    /// A fault waits for writes, so a quiet, trickling or sparse load runs at its full rate.
    #[serde(skip)]
    Awaited,
    /// Each client sends its requests to a member of its own.
    #[serde(skip)]
    Spread,
    /// The rate falls to a tenth between events.
    #[serde(skip)]
    Sparse,
}

#[derive(Debug, Default)]
pub(crate) struct Steering {
    /// The number of live requests for each change.
    requests: [AtomicU32; Load::Sparse as usize + 1],
    /// It is set when a fault begins or ends, and cleared by the load.
    pub event: Switch,
    pub read_back: Arc<ReadBack>,
    pub round_end: RoundEnd,
    /// How many requests the servers have refused under [`Load::Refused`].
    pub refused: Number,
}

impl Steering {
    /// Changes the load until the returned request is dropped.
    #[must_use]
    pub(crate) fn request(&self, load: Load) -> Request<'_> {
        let count = &self.requests[load as usize];
        count.fetch_add(1, Ordering::Relaxed);
        Request(count)
    }

    pub(crate) fn has(&self, load: Load) -> bool {
        self.requests[load as usize].load(Ordering::Relaxed) > 0
    }
}

pub(crate) struct Request<'a>(&'a AtomicU32);

impl Drop for Request<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A round asks for a check of the operations so far, and the load answers.
#[derive(Debug, Default)]
pub(crate) struct RoundEnd {
    /// Whether the load does such checks at all.
    pub is_checked: Switch,
    pub is_due: Switch,
    pub has_violation: Switch,
}

/// The clients read acknowledged writes back after a fault, before later writes can hide a loss.
#[derive(Debug, Default)]
pub(crate) struct ReadBack {
    pub asked: Number,
    /// It equals `asked` once the reads are done.
    pub done: Number,
    pub is_reading: Switch,
    /// Whether writes that timed out are read too. Interrupted elections leave many of those in the logs.
    pub is_thorough: Switch,
}

impl ReadBack {
    /// Starts a read-back, and returns its number.
    pub(crate) fn ask(&self) -> u32 {
        self.asked.0.fetch_add(1, Ordering::Relaxed) + 1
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
