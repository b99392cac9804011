//! What the three test binaries share.

#![allow(dead_code, reason = "each binary uses another part")]

pub(crate) mod place;
pub(crate) mod program;
pub(crate) mod runs;
pub(crate) mod stored;
pub(crate) mod transactions;
