//! Sets of trials, and their tables of results.

pub(crate) mod ablation;
pub mod explore;
pub(crate) mod matrix;
pub(crate) mod promises;
pub(crate) mod quorum;
pub(crate) mod selection;
pub(crate) mod selftest;
pub(crate) mod shrink;
pub(crate) mod standard;

pub use crate::compat::functions::{modes, named, select, simulate_all, with_seeds};
