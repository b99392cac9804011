//! The batches of a load generator that a system brings along.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `batch` | nil | nil |
//!
//! **Detects**: outages. The history does not show what a batch did, so the system's own invariants judge its data.

use checkers::Availability;
use checkers::history::{F, Value};

use crate::generator::{Invocation, from_fn};
use crate::{Options, Workload};

pub(crate) fn workload(_: &Options) -> Workload {
    Workload::new(
        "command",
        from_fn(|_| Some(Invocation::new(F::new("batch"), None, Value::Nil))),
        vec![Box::new(Availability)],
    )
}
