//! Registers and sets from which elements are removed: what must become equal, and stay deleted.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `read`, `write`, `cas` | as in [`register`](crate::register) | |
//! | `add` | a whole number, different from all others of the run, or one that was removed from this set | the argument |
//! | `remove` | an element whose add was acknowledged | the argument |
//! | `read-set` | nil | the list of its elements, in any order |
//!
//! `key` names the set: "s1", "s2", and so on. An element is removed only after its add was
//! acknowledged, and added again only after its remove was, so that a node that brings it back
//! otherwise has undone a delete.
//!
//! After recovery the operator reads every register and every set on every node: see
//! [`finals`](crate::finals).
//!
//! **Detects**: nodes that differ in the end, and in what; how long they took to become equal;
//! deletes that are undone; nodes that do not follow one order; stale reads and by how much;
//! outages.

use checkers::{Availability, Checker, Convergence, Prefix, Stale};

use crate::load::Load;
use crate::{Options, Workload};

/// The workload, as a value.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let all: Vec<Box<dyn Checker>> = vec![
        Box::new(Convergence),
        Box::new(Prefix),
        Box::new(Stale::default()),
        Box::new(Availability),
    ];
    // With a share of zero either could not be judged.
    Workload::new(
        "convergence",
        Load::new(
            options,
            options.set_percent.clamp(1, 99),
            options.remove_percent,
        ),
        all,
    )
}
