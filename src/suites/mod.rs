//! Sets of trials, and their tables of results.

pub(crate) mod ablation;
pub(crate) mod matrix;
pub(crate) mod promises;
pub(crate) mod quorum;
pub(crate) mod reduction;
pub mod selection;
pub(crate) mod selftest;
pub(crate) mod shrink;
pub(crate) mod signature;
pub(crate) mod standard;
