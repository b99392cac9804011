//! Faults that wait for something to happen.

use std::cell::{Cell, OnceCell};
use std::time::Duration;

use super::Shared;
use super::life::Life;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::{Backend, Failure, POLL};
use crate::nemesis::board::{Role, Spot, Stage, State};
use crate::nemesis::effects::Outage;
use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::timetable::Occurrence;

/// A trigger has fired.
#[derive(Clone)]
pub(super) struct Fired {
    pub at: Duration,
    pub nodes: Vec<usize>,
    /// What happened, in words.
    pub by: String,
}

/// Arms the trigger of a fault: once, or with `every` again after each occurrence.
pub(super) async fn run<B: Backend>(shared: &Shared, backend: &B, entry: usize) {
    let (board, fault) = (&shared.board, &shared.faults[entry]);
    let mut next = Some(fault.at);
    while let Some(since) = next.filter(|at| *at < shared.load && fault.is_before_end(*at))
        && board.during_load(|state| state.is_past(since)).await
    {
        let id = shared.last_id.get() + 1;
        shared.last_id.set(id);
        let armed = Armed {
            shared,
            backend,
            fault,
            id,
            since,
            fired: OnceCell::new(),
            is_decided: Cell::new(false),
        };
        tokio::join!(armed.observe(), armed.strike(entry));
        let again = armed.fired.get().zip(fault.every);
        next = again.map(|(fired, every)| fired.at.saturating_add(every).max(board.now()));
    }
    shared.armed.set(shared.armed.get() - 1);
}

struct Armed<'a, B> {
    shared: &'a Shared,
    backend: &'a B,
    fault: &'a Fault,
    id: usize,
    since: Duration,
    fired: OnceCell<Fired>,
    /// Whether it has fired or expired.
    is_decided: Cell<bool>,
}

impl<B: Backend> Armed<'_, B> {
    async fn strike(&self, entry: usize) {
        let (shared, board) = (self.shared, &self.shared.board);
        board
            .during_load(|state| self.fired.get().is_some() || self.has_expired(state))
            .await;
        board.change(|_| self.is_decided.set(true));
        if let Some(fired) = self.fired.get() {
            let occurrence = Occurrence {
                id: self.id,
                entry,
                at: fired.at.saturating_add(self.delay()),
            };
            shared.armed.set(shared.armed.get() - 1);
            Life::new(shared, self.backend, occurrence, Some(fired.clone()))
                .run()
                .await;
            shared.armed.set(shared.armed.get() + 1);
        }
    }

    /// Late faults may still cause it after the planned end of the load.
    fn has_expired(&self, state: &mut State) -> bool {
        self.fault.until.is_some_and(|until| state.is_past(until))
            || self.shared.has_run_out(state)
            || state.is_past(self.shared.load) && !state.is_busy() && !state.has_waiting()
    }

    fn delay(&self) -> Duration {
        self.fault.reaction.delay.unwrap_or_default()
    }

    fn fire(&self, at: Duration, nodes: Vec<usize>, by: String) {
        if !self.is_decided.get() {
            self.shared
                .board
                .change(|_| drop(self.fired.set(Fired { at, nodes, by })));
        }
    }

    async fn observe(&self) {
        let nodes: Vec<usize> = (0..self.backend.names().len()).collect();
        let observed = match self.fault.trigger() {
            Some(Trigger::Log(pattern)) => {
                ask_all(&nodes, |node| self.log_line(*node, pattern)).await
            }
            Some(Trigger::NewLeader) => {
                let leader = Cell::new(None);
                let layout = &self.shared.layout;
                let nodes = layout
                    .groups()
                    .swap_remove(self.fault.shard.map_or(layout.focus, |shard| shard - 1));
                tokio::select! {
                    biased;
                    () = self.shared.board.until(|_| self.is_decided.get()) => return,
                    observed = ask_all(&nodes, |node| self.new_leader(*node, &leader)) => observed,
                }
            }
            Some(trigger) => return self.event(trigger).await,
            None => return,
        };
        for failure in observed.into_iter().filter_map(Result::err) {
            self.shared.fail("watch for a trigger", failure);
        }
    }

    /// What another fault does.
    async fn event(&self, trigger: &Trigger) {
        let find = |state: &State| {
            let recent = &state.events[state.events.partition_point(|(at, ..)| *at < self.since)..];
            // Not what its own last occurrence caused.
            let is_new = |at: Duration| at > self.since || self.since == self.fault.at;
            recent
                .iter()
                .find(|(at, event, _)| event == trigger && is_new(*at))
                .cloned()
        };
        self.shared
            .board
            .until(|state| self.is_decided.get() || find(state).is_some())
            .await;
        let found = find(&self.shared.board.state());
        if let Some((at, _, nodes)) = found {
            self.fire(at, nodes, trigger.to_string());
        }
    }

    /// A leader that was only paused, or slow to respond, is not new.
    async fn new_leader(&self, node: usize, first: &Cell<Option<usize>>) -> Result<(), Failure> {
        let (board, mut has_followed) = (&self.shared.board, false);
        loop {
            let asked = board.now();
            let (is_down, is_silent) = {
                let state = &board.state().nodes[node];
                (state.is(Outage::Down), state.has_outage())
            };
            if is_down {
                first.set(first.get().filter(|first| *first != node));
                has_followed = true;
            } else if is_silent {
                // It keeps its role.
            } else if self.backend.leader(&[node]).await? != Some(node) {
                has_followed = true;
            } else if has_followed && first.get() != Some(node) {
                self.fire(board.now(), vec![node], Trigger::NewLeader.to_string());
            } else {
                first.set(Some(node));
            }
            // A slow step must leave the processor to the system under test.
            let pause = if B::IS_REAL_TIME {
                POLL.max((board.now() - asked) * 2)
            } else {
                POLL / 50
            };
            if !board.sleep(pause).await {
                return Ok(());
            }
        }
    }

    /// If the fault hits that node, its host freezes it at once, and thaws it when the fault is applied.
    /// Of several nodes that log the line at the same time, one is hit.
    async fn log_line(&self, node: usize, pattern: &str) -> Result<(), Failure> {
        let board = &self.shared.board;
        let freezes = self.fault.target.is_none()
            && self.fault.effect.nature().hits_frozen
            && self.fault.effect.step().is_none();
        let freeze = freezes.then(|| self.delay());
        let found = |line| {
            self.fire(
                board.now().saturating_sub(freeze.unwrap_or_default()),
                vec![node],
                line,
            )
        };
        let is_over = |state: &mut State| {
            let is_hit = self.fired.get().is_some_and(|fired| fired.nodes == [node]);
            let is_coming = state
                .faults
                .get(&self.id)
                .is_some_and(|live| live.stage < Stage::InForce);
            self.is_decided.get() && !(is_hit && is_coming)
        };
        loop {
            board.until(|state| state.rebooting == 0).await;
            let (reboots, lasts) = (board.state().reboots.len(), self.shared.limit());
            let spot = Spot {
                overtime: Duration::ZERO,
                board,
                id: self.id,
                node,
                lasts: lasts.saturating_sub(board.now()),
                role: Role::Swaps,
            };
            match self
                .backend
                .watch_logs(spot, pattern, freeze, found, board.until(is_over))
                .await
            {
                Err(_) if board.state().reboots.len() != reboots => {}
                done => return done,
            }
        }
    }
}
