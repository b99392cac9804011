//! Groups of three keys, each written once, and reads of whole groups.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `txn` | `[["w" key value]]`, the value different from all others of the run | the argument |
//! | `txn` | `[["r" key nil] …]`, the keys of a group | the same steps with what was read, nil where a key is not there |
//!
//! Keys are whole numbers; those of a group follow each other. Each is written by the client that
//! is free, by one transaction of its own, so that the writes of a group are independent.
//!
//! **Detects**: two reads that saw two writes in opposite orders, which snapshot isolation
//! forbids; reads of what failed or was never written.

use checkers::invariants::LongFork;

use crate::groups::Groups;
use crate::{Options, Workload};

/// The workload, as a value: [`Options::read_percent`] says how much is read.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    Workload::new(
        "long-fork",
        Groups::new(options, 3),
        vec![Box::new(LongFork)],
    )
}
