//! Which data nodes are members, while a trial changes that.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};

use super::steering::Number;
use crate::hosts::held;

#[derive(Debug, Default)]
pub(crate) struct Roster {
    /// This many of the last data nodes are in no list of peers, and get no requests.
    pub spare: Number,
    absent: Mutex<BTreeSet<usize>>,
}

impl Roster {
    /// The nodes of which nothing is expected: spare ones, and those that have not yet joined again.
    pub(crate) fn absent(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        held(&self.absent)
    }

    /// Whether a member is leaving or joining.
    pub(crate) fn is_changing(&self) -> bool {
        self.absent().len() != self.spare.get() as usize
    }

    pub(crate) fn has(&self, node: usize) -> bool {
        !self.absent().contains(&node)
    }
}
