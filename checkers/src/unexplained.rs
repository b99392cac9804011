//! Operations that a claim is about, and that its checker cannot judge.
//!
//! A checker judges each operation, or its claim's definition makes that irrelevant, or it ends up here. A claim
//! with such an operation is never held, since that operation may be the one that violates it.

use std::borrow::Cow;

use crate::calls::Calls;
use crate::{Report, Verdict};

/// Why a read is unexplained if no write that did not fail had begun to write its result.
pub(crate) const UNWRITTEN: &str = "it found a value that no client can have written by then";

#[derive(Clone, Debug, Default)]
pub(crate) struct Unexplained {
    count: usize,
    /// The call that began first, and why.
    first: Option<(u32, Cow<'static, str>)>,
}

impl Unexplained {
    pub(crate) fn add(&mut self, call: u32, reason: impl Into<Cow<'static, str>>) {
        self.join(Self {
            count: 1,
            first: Some((call, reason.into())),
        });
    }

    pub(crate) fn join(&mut self, other: Self) {
        self.count += other.count;
        self.first = self.first.take().into_iter().chain(other.first).min();
    }

    /// Enters them in the report on their claim.
    pub(crate) fn qualify(&self, report: &mut Report, calls: &Calls) {
        let Some((call, reason)) = &self.first else {
            return;
        };
        let first = format!("{} at index {}", calls.name(*call), calls.index(*call));
        report.add_unexplained(self.count, || match self.count {
            1 => format!("the {first} is unexplained: {reason}"),
            count => format!("{count} operations are unexplained, first the {first}: {reason}"),
        });
    }
}

impl Report {
    /// Raises the figure `unexplained`; a reading and a checker may count the same calls. Only a violation stands beside such operations.
    pub(crate) fn add_unexplained(&mut self, count: usize, why: impl FnOnce() -> String) {
        if count == 0 {
            return;
        }
        let before = self
            .number("unexplained")
            .and_then(|count| usize::try_from(count).ok());
        self.figure("unexplained", count.max(before.unwrap_or(0)));
        if self.verdict != Verdict::Violated {
            (self.verdict, self.why) = (Verdict::Undecided, Some(why()));
        }
    }
}
