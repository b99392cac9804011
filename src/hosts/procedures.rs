//! What an operator does to a running system, by the steps of its file.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::health::Health;
use super::{Job, Node};

/// One command of an operator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Act {
    Action(String),
    Leave,
    Join,
    Joined,
    Upgrade,
    Upgraded,
    Backup,
    Promote,
    Rejoin,
}

impl Act {
    pub(crate) fn step(&self) -> &'static str {
        self.into()
    }
}

impl fmt::Display for Act {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Action(name) => write!(f, "the action {name}"),
            _ => write!(f, "the step {}", self.step()),
        }
    }
}

/// What a node really runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// What the step `version` printed.
    pub version: Option<String>,
    /// Checksums of the server's binary, and of its arguments and library paths.
    pub binary: String,
    pub command: String,
}

impl Build {
    /// Two builds of one commit print the same version. Other arguments count only if there is no version to ask.
    pub(crate) fn differs(&self, other: &Self) -> bool {
        self.version != other.version
            || self.binary != other.binary
            || self.version.is_none() && self.command != other.command
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => f.write_str(version),
            None => write!(f, "build {:.4}{:.4}", self.binary, self.command),
        }
    }
}

/// Nodes are known by their position among `nodes`.
pub trait Procedures: Send + Sync {
    fn has(&self, act: &Act) -> bool;
    /// Their names, each with whether it has a proof.
    fn actions(&self) -> Vec<(String, bool)>;
    /// Whether members change by a rolling restart with a new list.
    fn changes_by_restart(&self) -> bool;
    /// Runs a command on a node. `leader` is the node that its variables name as that.
    fn take<'a>(&'a self, act: &'a Act, node: &'a Node, leader: usize) -> Job<'a, ()>;
    /// How often a command has succeeded in this run.
    fn successes(&self, act: &Act) -> usize;
    /// After a promotion, runs the step `rejoin` on the other nodes, which may restart them.
    fn rejoin<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()>;
    /// `phase` is the variable `PHASE` of the step `settled`.
    fn health<'a>(&'a self, nodes: &'a [Node], phase: &'a str) -> Job<'a, Health>;
    /// Finds the shards of the last keys, and runs the step `before-final-reads`.
    fn prepare_final_reads<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()>;
    /// Has a fresh client write at a node. Returns the error, if the node was tried and did not take the write.
    fn refusal(&self, node: usize, timeout: std::time::Duration) -> Job<'_, Option<String>>;
    /// The sorted lines of the step `members`, if there is one.
    fn members<'a>(&'a self, node: &'a Node) -> Option<Job<'a, Vec<String>>>;
    /// Ends a node's servers, and installs it anew. Its logs are kept.
    fn empty<'a>(&'a self, node: &'a Node) -> Job<'a, ()>;
    fn build<'a>(&'a self, node: &'a Node) -> Job<'a, Build>;
    /// A digest of a node's data; none if replicas cannot be compared. It fails if the node says that it is not well.
    fn replica<'a>(&'a self, node: &'a Node) -> Job<'a, Option<String>>;
    /// A digest of what a node itself has for this many of the newest keys; none if its reads are not local.
    fn local_reads<'a>(&'a self, node: &'a Node, keys: usize) -> Job<'a, Option<String>>;
    /// Takes a node for promoted, although its step did not say so.
    fn adopt(&self, leader: usize);
    /// Starts the client programs again. A driver may never connect to a new node at the address of one that it saw leave.
    fn renew_clients(&self);
    /// Fetches what the step `backup` has left on these nodes, as the next backup.
    fn fetch_backup<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()>;
    /// Wipes the cluster, and starts it from the backup at this position.
    fn restore<'a>(&'a self, nodes: &'a [Node], backup: usize) -> Job<'a, ()>;
    /// Keeps the states of a node's threads, and the output of the step `diagnose`.
    fn diagnose<'a>(&'a self, node: &'a Node) -> Job<'a, ()>;
}
