//! What a run needs of a system that was there before it.

use std::path::Path;

use super::{DbError, Job, Node};

/// An attached system.
pub trait Attached: Send + Sync {
    /// From now on, what is put into the system is first noted in this directory.
    fn record_in(&self, directory: &Path) -> Result<(), DbError>;

    /// What shows a failover or a restart since the load began, or since the last one.
    fn has_failed_over<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<String>>;

    /// The durability settings that the server reported, and how to prevent a loss that they allow.
    fn durability(&self) -> Option<serde_json::Value>;
}
