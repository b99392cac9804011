//! Faults that follow the system: they end, and others begin, when clients get their writes acknowledged.

use std::sync::Arc;
use std::task::Wake;
use std::time::Duration;

use workloads::generator::Invocation;

use super::life::Life;
use super::{Scheduler, Shared};
use crate::nemesis::backend::Backend;
use crate::nemesis::board::{Stage, State};
use crate::nemesis::effects::{Effect, Outage};
use crate::nemesis::fault::{Fault, Trigger};

/// The number of acknowledged writes that shows that a cluster works.
pub(in crate::nemesis) const WRITES: usize = 10;
/// How long a load that ends after its faults waits for the trigger of the last one.
const IDLE: Duration = Duration::from_secs(1);
/// How long clients may take to find the new primary after a failover. Drivers look for it every 10 s.
const REDISCOVERY: Duration = Duration::from_secs(15);

impl Scheduler {
    /// Whether any fault waits for writes.
    pub(crate) fn counts_writes(&self) -> bool {
        let waits = |fault: &Fault| {
            let mut triggers = [&fault.reaction.when, &fault.reaction.heal_when]
                .into_iter()
                .flatten();
            triggers.any(|trigger| {
                matches!(trigger, Trigger::WritesDuring(_) | Trigger::WritesAfter(_))
            }) || matches!(fault.effect, Effect::Failover(_))
                || fault.effect.rounds().is_some()
        };
        self.warm_up.is_some()
            || self.shared.ends_after_faults
            || self.shared.faults.iter().any(waits)
    }

    /// A write that was invoked at that time of the run is acknowledged. Behind a proxy, the leader is taken to have
    /// done that.
    pub(crate) fn acknowledged(&self, write: &Invocation, invoked: Duration) {
        let (shards, named) = (
            &self.shared.directory.shards,
            self.names
                .iter()
                .position(|name| Some(name) == write.node.as_ref()),
        );
        let shard = named
            .and_then(|node| shards.of_node(node))
            .or_else(|| shards.of_operation(write.key.as_ref(), &write.value));
        let Some(shard) = shard.or(shards.members().is_empty().then_some(0)) else {
            return;
        };
        let node = named.or_else(|| self.shared.directory.reported_leader(shard));
        let mut state = self.shared.board.state();
        state.acknowledged += 1;
        if let Some(node) = named {
            *state.acknowledged_by.entry(node).or_default() += 1;
        }
        let writes = state.writes.entry((shard, node)).or_default();
        writes.push_back(invoked.saturating_sub(self.shared.origin.get()));
        if writes.len() > WRITES {
            writes.pop_front();
        }
        Arc::clone(&self.bell).wake();
    }
}

impl State {
    /// How many writes other nodes have acknowledged. Under multi-leader replication a partitioned node takes writes too.
    pub(in crate::nemesis) fn missed_by(&self, nodes: &[usize]) -> usize {
        self.acknowledged
            - nodes
                .iter()
                .filter_map(|node| self.acknowledged_by.get(node))
                .sum::<usize>()
    }

    /// Whether a partition lies between two nodes.
    pub(super) fn is_cut(&self, one: usize, other: usize) -> bool {
        let in_force = self
            .faults
            .values()
            .filter(|live| live.stage < Stage::Undone);
        let mut partitions = in_force.filter_map(|live| live.partition.as_ref());
        partitions.any(|cut| !cut.grudge.connected(one, other))
    }

    /// The nodes that run and cannot hear the larger side: those that are paused or partitioned.
    pub(super) fn cut_off(&self) -> Vec<usize> {
        let in_force = self
            .faults
            .values()
            .filter(|live| live.stage < Stage::Undone);
        let partitions = Vec::from_iter(in_force.filter_map(|live| live.partition.as_ref()));
        let is_cut_off = |node: &usize| {
            let state = &self.nodes[*node];
            !state.is(Outage::Down)
                && (state.is(Outage::Paused)
                    || partitions.iter().any(|cut| !cut.near.contains(node)))
        };
        (0..self.nodes.len()).filter(is_cut_off).collect()
    }

    /// Whether each of these shards has acknowledged writes since the given time, at nodes other than the given ones.
    pub(in crate::nemesis) fn has_writes(
        &self,
        shards: &[usize],
        since: Duration,
        except: &[usize],
    ) -> bool {
        (shards.iter()).all(|shard| self.writes_since(*shard, since, except) >= WRITES)
    }

    /// It counts at most [`WRITES`] of each node.
    pub(in crate::nemesis) fn writes_since(
        &self,
        wanted: usize,
        since: Duration,
        except: &[usize],
    ) -> usize {
        let others = self.writes.iter().filter(|((shard, node), _)| {
            *shard == wanted && node.is_none_or(|node| !except.contains(&node))
        });
        others
            .flat_map(|(_, writes)| writes)
            .filter(|invoked| **invoked > since)
            .count()
    }
}

impl Shared {
    /// Whether the load is to end after its faults, and none is left that could fire a trigger.
    pub(super) fn has_run_out(&self, state: &mut State) -> bool {
        self.ends_after_faults
            && state.faults.is_empty()
            && self
                .occurrences
                .last()
                .is_none_or(|last| last.at < state.now)
            && state
                .last_removal
                .is_some_and(|at| state.is_past(at + IDLE))
    }
}

impl<B: Backend> Life<'_, B> {
    fn is_awaited(&self, event: fn(String) -> Trigger) -> bool {
        let trigger = self.fault.reaction.name.clone().map(event);
        trigger.is_some_and(|trigger| {
            self.shared
                .faults
                .iter()
                .any(|fault| fault.waits_for(&trigger))
        })
    }

    /// The shards with load that it hit, or all of those if it hit none.
    fn shards(&self) -> Vec<usize> {
        let (layout, nodes) = (&self.shared.layout, self.nodes.borrow());
        let groups = layout.groups();
        let loaded =
            (0..groups.len()).filter(|shard| !layout.has_only_focus || *shard == layout.focus);
        let hit = Vec::from_iter(
            loaded
                .clone()
                .filter(|shard| groups[*shard].iter().any(|node| nodes.contains(node))),
        );
        if hit.is_empty() {
            loaded.collect()
        } else {
            hit
        }
    }

    /// Announces it when other nodes acknowledge writes during this fault. Never returns.
    pub(super) async fn watch_writes(&self) {
        if self.is_awaited(Trigger::WritesDuring) {
            let has_writes = |state: &mut State| {
                let live = &state.faults[&self.id];
                live.stage == Stage::InForce
                    && state.has_writes(&self.shards(), live.applied_at, &self.nodes.borrow())
            };
            self.board.until(has_writes).await;
            self.announce(Trigger::WritesDuring);
        }
        std::future::pending().await
    }

    /// Waits for `heal-when`, but not beyond the planned end. Returns when the fault is to end.
    pub(super) async fn paced_end(&self, planned: Option<Duration>) -> Option<Duration> {
        let Some(trigger) = &self.fault.reaction.heal_when else {
            return planned;
        };
        let began = self.board.state().faults[&self.id].applied_at;
        let due = |state: &State| {
            let fired = state
                .events
                .iter()
                .find(|(at, event, _)| event == trigger && *at >= began);
            let healed = fired.map(|(at, ..)| {
                at.saturating_add(self.fault.reaction.heal_delay.unwrap_or_default())
            });
            healed.into_iter().chain(planned).min()
        };
        let is_due = |state: &mut State| {
            self.nodes.borrow().is_empty() || due(state).is_some_and(|due| state.is_past(due))
        };
        self.board.during_load(is_due).await.then_some(())?;
        let now = self.board.now();
        self.paced_end.set(Some(now));
        Some(now)
    }

    /// After the fault has ended: waits until writes are acknowledged again, if anything depends on that.
    pub(super) async fn await_recovery(&self) {
        let is_awaited = self.shared.ends_after_faults || self.is_awaited(Trigger::WritesAfter);
        if self.shared.has_lost_node.get() {
            return;
        }
        if is_awaited || matches!(self.fault.effect, Effect::Failover(_)) {
            let (since, recovery) = (self.board.now(), self.shared.recovery);
            let limit = since.saturating_add(match is_awaited {
                true => recovery,
                false => recovery.min(REDISCOVERY),
            });
            let is_over = |state: &mut State| {
                state.has_writes(&self.shards(), since, &[]) || state.is_past(limit)
            };
            if self.board.during_load(is_over).await
                && self.board.state().has_writes(&self.shards(), since, &[])
            {
                self.announce(Trigger::WritesAfter);
            }
        }
    }
}
