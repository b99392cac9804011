//! Where faults happen: on hosts, or in the simulation.

use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;

pub(crate) use super::board::Spot;
use super::effects::Effect;
use super::partition::Grudge;

use super::NemesisError;
use crate::hosts::DbError;

/// How long a fault that needs the leader waits for an election.
pub(crate) const ELECTION_LIMIT: Duration = Duration::from_secs(3);
pub(crate) const POLL: Duration = Duration::from_millis(50);

/// What shows that a fault has started or ended, in words.
pub(crate) type Proof = Result<String, Failure>;

/// Why there is no proof.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Continues "failed to kill: …". The run ends.
    #[error("{0}")]
    Failed(String),
    /// The same, as a whole sentence.
    #[error(transparent)]
    Other(#[from] NemesisError),
    /// The fault hit nothing this time. The run goes on, since a repetition may.
    #[error("{0}")]
    Missed(String),
}

impl From<String> for Failure {
    fn from(cause: String) -> Self {
        Self::Failed(cause)
    }
}

impl From<DbError> for Failure {
    fn from(error: DbError) -> Self {
        Self::Failed(format!("failed to {error}"))
    }
}

/// A step of its protocol at which a reference node is to fail.
#[derive(Clone, Debug)]
pub(crate) struct AtStep {
    pub step: String,
    /// How long it may take until a node comes there.
    pub within: Duration,
}

/// A partition that is in force.
#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub grudge: Grudge,
    /// No other partition has this number while it lasts.
    pub slot: usize,
    /// The nodes on the operator's side.
    pub near: Vec<usize>,
    /// Those that are meant to reach nothing outside their side, but for the clients' proxy.
    pub isolated: Vec<usize>,
}

/// Changes nodes and their network. Any number of calls may be under way.
pub(crate) trait Backend {
    /// Whether its calls take time of their own.
    const IS_REAL_TIME: bool;
    type Servers: super::servers::Servers;

    fn names(&self) -> &[Arc<str>];

    /// None for the reference nodes in memory.
    fn servers(&self) -> Option<&Self::Servers> {
        None
    }

    /// Which of these nodes leads now.
    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String>;

    /// The same for another role than that of the data.
    async fn leader_of(&self, role: &str, _among: &[usize]) -> Result<Option<usize>, String> {
        Err(format!("there is no role {role}"))
    }

    /// The role of each node that answers.
    async fn statuses(&self) -> Result<Value, String>;

    async fn inject(&self, effect: &Effect, spot: Spot<'_>) -> Proof;

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof;

    async fn partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof;

    /// Whether the partition has not yet dropped a packet of the system.
    async fn is_unfelt(&self, _: &Partition) -> bool {
        false
    }

    async fn heal_partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof;

    /// Has the first of these nodes that comes to a step be killed, or else paused; returns which failed.
    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kills: bool,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String>;

    /// Makes one of the `reachable` nodes lead; returns which, and why that one.
    async fn promote(&self, reachable: &[usize]) -> Result<Value, String>;

    /// Watches the logs of a node until `ends`, and gives the first line that matches to `found`. With
    /// `freeze`, the node is stopped so long after that line, until `ends`.
    async fn watch_logs(
        &self,
        _spot: Spot<'_>,
        _pattern: &str,
        _freeze: Option<Duration>,
        _found: impl FnOnce(String),
        _ends: impl Future<Output = ()>,
    ) -> Result<(), Failure> {
        Err("these nodes have no logs".to_owned().into())
    }
}
