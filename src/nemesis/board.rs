//! What the tasks of all faults share: which are in force where, and the time.
//!
//! The scheduler polls all tasks again after any change, so a task waits by naming a condition.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use checkers::history::Value;

use super::backend::Partition;
use super::effects::{Nature, Outage};
use super::fault::Trigger;
use crate::hosts::footprint::MARGIN;

/// The lock of the faults that signal or start a node's process.
pub(super) const PROCESS: &str = "process";

pub(crate) struct Board(Mutex<State>);

/// Times count from the start of the load.
#[derive(Default)]
pub(super) struct State {
    pub now: Duration,
    /// The earliest time for which a task waits.
    pub alarm: Option<Duration>,
    pub has_changed: bool,
    /// The load is over: nothing starts, and everything is healed.
    pub is_ending: bool,
    /// By id, from when they are due until they are healed.
    pub faults: BTreeMap<usize, Live>,
    pub nodes: Vec<NodeState>,
    /// What triggers wait for: when, what, and on which nodes.
    pub events: Vec<(Duration, Trigger, Vec<usize>)>,
    /// How many faults have hit so far.
    pub hits: usize,
    /// The node of each reboot so far.
    pub reboots: Vec<usize>,
    /// How many are under way.
    pub rebooting: usize,
    /// When the last acknowledged writes of each shard and node were invoked. `None` is a node that is not known.
    pub writes: BTreeMap<(usize, Option<usize>), VecDeque<Duration>>,
    pub acknowledged: usize,
    /// Those of each node that is known.
    pub acknowledged_by: BTreeMap<usize, usize>,
    /// When the last occurrence was removed.
    pub last_removal: Option<Duration>,
}

/// An occurrence of a fault.
pub(super) struct Live {
    /// The fault's position in the trial.
    pub entry: usize,
    pub nature: Nature,
    /// The planned time of its end, or of its promotion if that is later.
    pub last_step: Duration,
    pub stage: Stage,
    /// Steps that are planned after this time wait for this fault's.
    pub precedes: Option<Duration>,
    /// How many of its parts wait for another fault.
    pub stalled: usize,
    /// The nodes on which its start, or its end, is not yet applied.
    pub pending: BTreeSet<usize>,
    /// When the last of those was.
    pub applied_at: Duration,
    pub reboots_before: usize,
    pub partition: Option<Partition>,
    /// See [`Spot::remark`].
    pub remarks: Vec<(Arc<str>, Value)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// It has no nodes yet.
    Waiting,
    Starting,
    InForce,
    /// In force until the load ends.
    Parked,
    Ending,
    /// Undone. The proof of that, or a node's recovery, is under way.
    Undone,
}

#[derive(Default)]
pub(super) struct NodeState {
    /// Its faults, oldest first.
    pub layers: Vec<Layer>,
    /// Which fault holds each lock.
    pub locks: BTreeMap<&'static str, usize>,
    /// The fault that has started its process, and waits until it is ready.
    pub started_by: Option<usize>,
    /// How many outages it has had.
    pub outages: usize,
}

/// A fault on a node.
#[derive(Clone, Copy)]
pub(super) struct Layer {
    pub id: usize,
    pub entry: usize,
    pub outage: Outage,
    /// Until then the node is only reserved for it.
    pub is_injected: bool,
}

impl Layer {
    fn keeps_down(&self) -> bool {
        self.outage == Outage::Down && self.is_injected
    }
}

impl NodeState {
    pub(super) fn is(&self, outage: Outage) -> bool {
        self.layers.iter().any(|layer| layer.outage == outage)
    }

    pub(super) fn has_outage(&self) -> bool {
        self.layers.iter().any(|layer| layer.outage != Outage::None)
    }

    pub(super) fn responds(&self) -> bool {
        !self.has_outage() && self.started_by.is_none()
    }

    /// Ends the reservation of a fault if another has taken the node down.
    pub(super) fn give_way(&mut self, id: usize) {
        if self.layers.iter().any(Layer::keeps_down) {
            self.layers.retain(|layer| layer.id != id);
        }
    }

    /// A fault has just got hold of the node.
    pub(super) fn begin(&mut self, layer: Layer) {
        if layer.outage == Outage::Down {
            // What is started again is not paused.
            self.layers.retain(|other| other.outage != Outage::Paused);
            self.started_by = None;
        }
        self.outages += usize::from(layer.outage != Outage::None);
        self.layers.retain(|other| other.id != layer.id);
        self.layers.push(Layer {
            is_injected: true,
            ..layer
        });
    }
}

impl State {
    pub(super) fn others(&self, id: usize) -> impl Iterator<Item = &Live> {
        self.faults
            .iter()
            .filter(move |(other, _)| **other != id)
            .map(|(_, live)| live)
    }

    /// Whether some fault will still do something before the load ends.
    pub(super) fn is_busy(&self) -> bool {
        // A recovery may have to wait until that one is healed.
        let is_any_parked = self.faults.values().any(|live| live.stage == Stage::Parked);
        self.faults.values().any(|live| match live.stage {
            Stage::Waiting | Stage::Parked => false,
            Stage::Undone => !is_any_parked,
            _ => live.stalled == 0 || !is_any_parked,
        })
    }

    /// Whether a fault is due and can still start. It cannot if all wait for one that outlasts the load.
    pub(super) fn has_waiting(&self) -> bool {
        let any = |stage| self.faults.values().any(|live| live.stage == stage);
        let is_stuck = |live: &Live| live.stage == Stage::Parked || live.stalled > 0;
        any(Stage::Waiting) && !(any(Stage::Parked) && self.faults.values().all(is_stuck))
    }

    /// Whether that time has come. If not, tasks are polled when it has.
    pub(super) fn is_past(&mut self, time: Duration) -> bool {
        if self.now < time {
            self.alarm = Some(self.alarm.map_or(time, |alarm| alarm.min(time)));
        }
        self.now >= time
    }

    pub(super) fn nodes_where(&self, holds: impl Fn(&NodeState) -> bool) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|node| holds(&self.nodes[*node]))
            .collect()
    }
}

impl Board {
    pub(crate) fn new(nodes: usize) -> Self {
        let nodes = std::iter::repeat_with(NodeState::default)
            .take(nodes)
            .collect();
        Self(Mutex::new(State {
            nodes,
            ..State::default()
        }))
    }

    /// For looking, and for changes that no task waits for.
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state();
        state.has_changed = true;
        change(&mut state)
    }

    pub(super) fn update(&self, id: usize, change: impl FnOnce(&mut Live)) {
        self.change(|state| state.faults.get_mut(&id).map(change));
    }

    pub(super) fn now(&self) -> Duration {
        self.state().now
    }

    pub(super) async fn until(&self, mut holds: impl FnMut(&mut State) -> bool) {
        poll_fn(|_| {
            if holds(&mut self.state()) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    /// The same, but not beyond the load; returns whether the load still runs.
    pub(super) async fn during_load(&self, mut holds: impl FnMut(&mut State) -> bool) -> bool {
        self.until(|state| state.is_ending || holds(state)).await;
        !self.state().is_ending
    }

    pub(super) async fn sleep(&self, time: Duration) -> bool {
        let until = self.now().saturating_add(time);
        self.during_load(|state| state.is_past(until)).await
    }
}

/// One fault on one node, as the code that injects or heals it sees it.
#[derive(Clone, Copy)]
pub(crate) struct Spot<'a> {
    pub(crate) board: &'a Board,
    pub id: usize,
    pub node: usize,
    pub lasts: Duration,
    /// How much longer it may last: one that outlasts the load is healed after the last invocation.
    pub overtime: Duration,
    pub(crate) role: Role,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Starts,
    Ends,
    /// It makes room for another fault of its kind, or takes over from one.
    Swaps,
}

impl Spot<'_> {
    /// After this time the host undoes the fault by itself.
    pub(super) fn lease(self) -> Duration {
        self.lasts
            .saturating_add(MARGIN.max(self.overtime.saturating_add(MARGIN / 2)))
    }

    /// The fault has started, or ended, on this node. Its proof may still take a while.
    pub(super) fn applied(self) {
        if self.role == Role::Swaps {
            return;
        }
        self.board.change(|state| {
            let node = &mut state.nodes[self.node];
            let own = node.layers.iter().position(|layer| layer.id == self.id);
            if let Some(own) = own.filter(|_| self.role == Role::Ends)
                && node.layers.remove(own).keeps_down()
                && !node.layers.iter().any(Layer::keeps_down)
            {
                node.started_by = Some(self.id);
                node.locks.retain(|_, holder| *holder != self.id);
                state
                    .events
                    .push((state.now, Trigger::Starting, vec![self.node]));
            }
            if let Some(live) = state.faults.get_mut(&self.id)
                && live.pending.remove(&self.node)
            {
                live.applied_at = state.now;
            }
        });
    }

    /// Adds a field to the history's entry for the start of this fault.
    pub(super) fn remark(self, field: &'static str, text: &str) {
        self.board.update(self.id, |live| {
            live.remarks.push((field.into(), Value::str(text)))
        });
    }

    /// Whether no other fault disturbs the network.
    pub(super) fn has_network_alone(self) -> bool {
        let disturbs = |live: &Live| live.nature.disturbs_network && live.stage != Stage::Waiting;
        !self.board.state().others(self.id).any(disturbs)
    }

    /// None while another fault is in force. Two equal numbers show that there was none in between.
    pub(super) fn calm(self) -> Option<usize> {
        let state = self.board.state();
        let is_calm = state
            .others(self.id)
            .all(|live| matches!(live.stage, Stage::Waiting | Stage::Undone) || live.stalled > 0);
        is_calm.then_some(state.hits)
    }

    pub(super) fn responds(self) -> bool {
        self.board.state().nodes[self.node].responds()
    }

    pub(super) fn is_down(self) -> bool {
        self.board.state().nodes[self.node].is(Outage::Down)
    }

    pub(super) async fn until_it_responds(self) {
        self.stall(|state| state.nodes[self.node].responds()).await;
    }

    /// Returns when another fault ends the process that this one started.
    pub(super) async fn is_taken_down_again(self) {
        let is_hit = |state: &mut State| state.nodes[self.node].started_by != Some(self.id);
        self.board
            .until(|state| self.role == Role::Ends && is_hit(state))
            .await;
    }

    /// Waits until a fault that is ending may restart its node. Returns false if it only makes room for
    /// another of its kind.
    pub(super) async fn take_down(self) -> bool {
        let Some(entry) = self
            .board
            .state()
            .faults
            .get(&self.id)
            .map(|live| live.entry)
        else {
            return true;
        };
        if self.role == Role::Swaps {
            return false;
        }
        let is_free =
            |node: &NodeState| !node.is(Outage::Down) && !node.locks.contains_key(PROCESS);
        self.stall(|state| is_free(&state.nodes[self.node])).await;
        self.lock(PROCESS).await;
        let layer = Layer {
            id: self.id,
            entry,
            outage: Outage::Down,
            is_injected: true,
        };
        self.board
            .change(|state| state.nodes[self.node].begin(layer));
        true
    }

    /// Reboots the host. Faults whose commands fail meanwhile try again.
    pub(super) async fn reboot<T>(self, reboot: impl Future<Output = T>) -> T {
        self.board.change(|state| {
            state.reboots.push(self.node);
            state.rebooting += 1;
        });
        let done = reboot.await;
        self.board.change(|state| state.rebooting -= 1);
        done
    }

    /// The nodes that have rebooted since this fault started, which ended it there.
    pub(super) fn rebooted(self) -> Vec<usize> {
        let state = self.board.state();
        state.reboots[state
            .faults
            .get(&self.id)
            .map_or(0, |live| live.reboots_before)..]
            .to_vec()
    }

    pub(super) async fn lock(self, name: &'static str) {
        self.stall(|state| !state.nodes[self.node].locks.contains_key(name))
            .await;
        self.board
            .change(|state| state.nodes[self.node].locks.insert(name, self.id));
    }

    pub(super) fn unlock(self) {
        self.board.change(|state| {
            let node = &mut state.nodes[self.node];
            node.locks.retain(|_, holder| *holder != self.id);
            node.started_by.take_if(|id| *id == self.id);
        });
    }

    /// Waits for another fault, which therefore must not wait for this one.
    pub(super) async fn stall(self, mut holds: impl FnMut(&mut State) -> bool) {
        if holds(&mut self.board.state()) {
            return;
        }
        self.board.update(self.id, |live| live.stalled += 1);
        self.board.until(holds).await;
        self.board.update(self.id, |live| live.stalled -= 1);
    }
}
