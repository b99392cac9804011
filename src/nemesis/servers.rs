//! What the crash scheduler needs of a cluster besides its faults. Nodes are known by their position.

use std::net::IpAddr;
use std::time::Duration;

use super::backend::{Failure, Partition, Spot};
use super::effects::Effect;
use super::rounds::Tally;
use crate::hosts::agent::files::{Hit, Trap, Watched};
use crate::hosts::procedures::Procedures;
use crate::hosts::{Chosen, DbError, Node};

/// The servers of hosts, or simulated ones. The defaults suit those that nothing observes from outside.
pub(crate) trait Servers {
    fn nodes(&self) -> &[Node];
    fn procedures(&self) -> Option<&dyn Procedures>;
    fn has_leader(&self) -> bool;

    /// These four are as in [`files`](crate::hosts::agent::files).
    async fn arm(&self, node: usize, trap: Trap) -> Result<(), DbError>;
    async fn sprung(&self, node: usize, limit: Duration) -> Result<Option<Hit>, DbError>;
    async fn release(&self, node: usize, fails: bool) -> Result<(), DbError>;
    async fn watched(&self, node: usize) -> Result<Watched, DbError>;

    /// Whether all its processes exist.
    async fn runs(&self, node: usize) -> bool;
    /// Kills its processes. They may have ended by themselves.
    async fn halt(&self, node: usize) -> Result<(), DbError>;
    /// Starts them, and waits until it is ready.
    async fn launch(&self, node: usize) -> Result<(), DbError>;
    /// Gives a node that did not start after a crash a second chance. Returns whether it runs.
    async fn start_again(&self, effect: &Effect, spot: Spot<'_>) -> Result<bool, Failure>;
    /// Whether the fault's process is a command of `process.run`, and no damage explains that it does not start.
    fn runs_server(&self, effect: &Effect, spot: Spot<'_>) -> bool;
    fn note_crashes(&self, tally: Tally);

    async fn open_gate(&self, _node: usize) -> Result<(), DbError> {
        Ok(())
    }
    /// How many packets its gate has dropped.
    async fn dropped(&self, _node: usize) -> Result<u64, DbError> {
        Ok(0)
    }
    /// Those of each node.
    async fn addresses(&self) -> Result<Vec<Vec<IpAddr>>, Failure> {
        Ok(Vec::from_iter(
            self.nodes().iter().map(|node| vec![node.address]),
        ))
    }
    /// From now on a node that sends across the partition gets a TCP reset.
    async fn reset(&self, _: &Partition) {}
    fn change_options(&self, _node: usize, _: &Chosen) {}
    /// Whether a process has ended without a fault.
    async fn has_crashed(&self, _node: usize) -> bool {
        false
    }
    /// Whether its last power loss has torn a write.
    fn was_torn(&self, _node: usize) -> bool {
        false
    }
    /// An exit after an injected error is correct.
    async fn may_exit(&self, _: Spot<'_>) {}
    /// The processes that got the error have ended, so it explains no later exit.
    async fn has_exited(&self, _node: usize) {}
    /// Records the finding that a node did not take its second chance.
    async fn note_refusal(
        &self,
        _: &Effect,
        _: Spot<'_>,
        _removed: &[usize],
    ) -> Result<(), Failure> {
        Ok(())
    }
    /// Begins to observe a node that has just joined.
    async fn adopt(&self, _node: usize) {}
    async fn note_build(&self, _node: usize) {}
    /// The nodes that have ignored a stop since the last call.
    fn take_forced_stops(&self) -> Vec<usize> {
        Vec::new()
    }
    /// Runs a step that may restart any node.
    async fn around<T>(&self, step: impl Future<Output = T>) -> T {
        step.await
    }
}
