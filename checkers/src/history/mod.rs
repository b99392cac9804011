//! Histories: operations in the order in which they were observed, their values, and file formats.

pub mod columns;
pub mod dictionary;
mod event;
mod formats;
#[expect(
    clippy::module_inception,
    reason = "the file holds the type `History`, as the others hold `Op` and `Value`"
)]
mod history;
mod mixed;
pub(crate) mod names;
#[doc(hidden)]
pub mod notation;
mod op;
mod read;
pub(crate) mod repair;
mod value;

pub use columns::Columns;
pub use event::{Entries, Event, Items, Sink, ValueRef};
pub use formats::hints::{Hints, Inferred, Unit};
pub(crate) use formats::tokens::Token;
pub use formats::{Format, Unknown, WriteError, binary, cobra, jepsen, jsonl};
pub use history::{Call, History, Malformed};
pub use op::{F, Kind, Nanos, Op, Process};
pub use read::{Ending, Ops, Read, ReadError, Warning};
pub use value::Value;

/// What the nemesis says first in a history that has no order of what different clients did.
pub const NO_ORDER: &str = "no-order";

/// What a read that Maelstrom marks with `:final? true` has in the place of an error.
pub(crate) const FINAL: &str = "final?";

/// The same of an `assign` that Jepsen marks with `:seek-to-beginning? true`.
pub(crate) const REWINDS: &str = "seek-to-beginning?";

/// The same of an increment whose result is a count that happens to equal its argument.
pub(crate) const COUNTED: &str = "the result is a count";
