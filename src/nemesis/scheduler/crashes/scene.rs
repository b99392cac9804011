//! The steps that episodes of crashes are made of: faults that begin and end on demand, and waits for writes.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use rand::seq::SliceRandom;

use super::{End, Part};
use crate::hosts::agent::files::Hit;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::board::State;
use crate::nemesis::effects::Outage;
use crate::nemesis::fault::Fault;
use crate::nemesis::scheduler::life::Life;
use crate::nemesis::scheduler::pacing::WRITES;
use crate::nemesis::scheduler::triggers::Fired;
use crate::nemesis::servers::Servers;
use crate::nemesis::timetable::{Occurrence, Step};
use crate::wait::Wait;

/// How often a quorum is broken while one trap waits, and for how long. A partition is silent until it is proven, so the writes
/// under way get their reset only when TCP sends again. For a new connection that takes a second.
const OUTAGES: (usize, Duration) = (4, Duration::from_millis(1200));
const LEADER_POLL: Duration = Duration::from_millis(200);
/// How many times its limit the wait for a quorum is put off while a victim starts. It may never get ready without its peers.
pub(super) const START_PATIENCES: u32 = 3;

/// What all episodes share.
pub(super) struct Scene<'a, B: Backend> {
    pub life: &'a Life<'a, B>,
    pub hosts: &'a B::Servers,
    pub shard: usize,
    pub group: Vec<usize>,
    /// Whether partitions reset connections.
    pub resets: bool,
}

impl<'a, B: Backend> Scene<'a, B> {
    /// A copy, since the director changes while the parts of the scene run.
    pub(super) fn again(&self) -> Self {
        Self {
            group: self.group.clone(),
            ..*self
        }
    }

    pub(super) fn template(&self, part: Part) -> (usize, &'a Fault) {
        let faults = &self.life.shared.faults;
        let entry = faults.len() - part as usize;
        (entry, &faults[entry])
    }

    /// Injects a part. The caller must [`end`](Self::end) it, whether that worked or not.
    pub(super) async fn begin<'f>(
        &self,
        (entry, fault): (usize, &'f Fault),
        nodes: Vec<usize>,
        by: String,
    ) -> Life<'f, B>
    where
        'a: 'f,
    {
        let Life {
            shared,
            board,
            backend,
            ..
        } = *self.life;
        let (id, at) = (shared.last_id.get() + 1, board.now());
        shared.last_id.set(id);
        let mut part = Life::new(
            shared,
            backend,
            Occurrence { id, entry, at },
            Some(Fired { at, nodes, by }),
        );
        (part.fault, part.may_stay_down) = (fault, fault.effect.nature().outage == Outage::Down);
        Box::pin(part.take(Step::Start, at)).await;
        part
    }

    pub(super) async fn end(&self, part: &Life<'_, B>) {
        let now = part.board.now();
        part.paced_end.set(Some(now));
        Box::pin(part.take(Step::End, now)).await;
        Box::pin(part.finish()).await;
    }

    pub(super) async fn partition(&self, nodes: Vec<usize>) -> Option<Life<'a, B>> {
        if nodes.is_empty() {
            return None;
        }
        let by = "an episode of crashes".into();
        let cut = self.begin(self.template(Part::Partition), nodes, by).await;
        let live =
            (self.life.board.state().faults.get(&cut.id)).and_then(|live| live.partition.clone());
        if let Some(partition) = live.filter(|_| self.resets) {
            self.hosts.reset(&partition).await;
        }
        Some(cut)
    }

    pub(super) async fn heal(&self, cut: Option<Life<'_, B>>) {
        if let Some(cut) = cut {
            self.end(&cut).await;
        }
    }

    /// Leaves the victim without a quorum, briefly and again after each `pause`, so that it rolls back the writes under way.
    pub(super) async fn break_quorum(
        &self,
        victim: usize,
        cut: &[usize],
        pause: Duration,
        is_over: &Cell<bool>,
    ) {
        let scene = Self {
            resets: true,
            ..self.again()
        };
        for _ in 0..OUTAGES.0 {
            let since = self.life.board.now() + pause;
            let is_busy = |state: &State| state.writes_since(self.shard, since, cut) > 0;
            let is_due = self.within(pause * 4, |state| is_over.get() || is_busy(state));
            if !is_due.await || is_over.get() {
                return;
            }
            let mut nodes = self.others(&[cut, &[victim]].concat());
            nodes.truncate(nodes.len() + 1 - self.group.len() / 2);
            let outage = scene.partition(nodes).await;
            self.within(OUTAGES.1, |_| is_over.get()).await;
            self.heal(outage).await;
        }
    }

    pub(super) fn goes_on(&self) -> Result<(), End> {
        if self.life.board.state().is_ending {
            Err(End::Over)
        } else {
            Ok(())
        }
    }

    /// Whether it holds within the limit. A node that does not start ends the wait.
    pub(super) async fn within(&self, limit: Duration, holds: impl Fn(&State) -> bool) -> bool {
        let board = self.life.board;
        let end = board.now() + limit;
        board
            .during_load(|state| {
                holds(state) || state.is_past(end) || self.life.shared.has_lost_node.get()
            })
            .await
            && holds(&board.state())
    }

    pub(super) fn wait(&self, timeout: Duration) -> Wait {
        Wait::new(timeout, self.life.shared.clock, self.life.board.now())
    }

    /// Whether `left` comes down to zero. Each new value of it renews the timeout.
    pub(super) async fn await_progress(
        &self,
        timeout: Duration,
        left: impl Fn(&State) -> usize,
    ) -> bool {
        let (board, mut wait) = (self.life.board, self.wait(timeout));
        loop {
            wait.see(left(&board.state()));
            if wait.expiry(board.now()).is_some()
                || self.goes_on().is_err()
                || self.life.shared.has_lost_node.get()
            {
                return false;
            }
            if self.within(timeout / 8, |state| left(state) == 0).await {
                return true;
            }
        }
    }

    pub(super) fn others(&self, apart: &[usize]) -> Vec<usize> {
        let mut others = Vec::from_iter(
            self.group
                .iter()
                .copied()
                .filter(|node| !apart.contains(node)),
        );
        others.shuffle(&mut self.life.shared.rng.borrow_mut());
        others
    }

    /// The largest minority, of these nodes first.
    pub(super) fn minority(&self, mut nodes: Vec<usize>) -> Vec<usize> {
        nodes.truncate((self.group.len() - 1) / 2);
        nodes.sort_unstable();
        nodes
    }

    /// Waits for a node's trap, and removes it when `wait` is over.
    pub(super) async fn sprung(&self, node: usize, wait: impl Future) -> Result<Option<Hit>, End> {
        let mut hit = Box::pin(self.hosts.sprung(node, self.life.shared.limit()));
        tokio::select! {
            hit = &mut hit => return Ok(hit?),
            _ = Box::pin(wait) => {}
        }
        Ok(tokio::try_join!(hit, self.hosts.sprung(node, Duration::ZERO))?.0)
    }

    /// The same for several nodes. Only the first that springs stays frozen.
    pub(super) async fn first_sprung(
        &self,
        nodes: &[usize],
        wait: impl Future,
    ) -> Result<Option<(usize, Hit)>, End> {
        let (board, is_over, first) = (self.life.board, Cell::new(false), RefCell::new(None));
        let over = || board.until(|_| is_over.get());
        let all = ask_all(nodes, async |node| {
            let hit = self.sprung(*node, over()).await?;
            if hit.is_some() && first.borrow().is_some() {
                self.hosts.release(*node, false).await?;
            } else if let Some(hit) = hit {
                first.replace(Some((*node, hit)));
                board.change(|_| is_over.set(true));
            }
            Ok::<_, End>(())
        });
        let limit = async {
            tokio::select! {
                () = over() => {}
                _ = Box::pin(wait) => board.change(|_| is_over.set(true)),
            }
        };
        let (all, ()) = tokio::join!(all, limit);
        all.into_iter().collect::<Result<(), End>>()?;
        Ok(first.take())
    }

    /// Whether the nodes outside `cut` acknowledge writes within the limit. Their leader is announced as soon as there is one.
    pub(super) async fn await_writes(
        &self,
        cut: &[usize],
        limit: Duration,
        leader: &mut Option<usize>,
    ) -> bool {
        self.await_quorum(cut, None, limit, leader).await
    }

    /// The same, but the limit counts from when the victim of the fault `down` is ready.
    pub(super) async fn await_quorum(
        &self,
        cut: &[usize],
        down: Option<usize>,
        limit: Duration,
        leader: &mut Option<usize>,
    ) -> bool {
        let (
            Life {
                board,
                backend,
                shared,
                ..
            },
            near,
        ) = (self.life, self.others(cut));
        let (since, is_over) = (board.now(), Cell::new(false));
        let _awaited = std::sync::Arc::clone(&shared.directory.steering.awaits_writes);
        // Only a bare quorum must collect writes that the others lack.
        let wanted = if cut.is_empty() { 3 } else { WRITES };
        let writes = async {
            let left =
                |state: &State| wanted.saturating_sub(state.writes_since(self.shard, since, cut));
            let is_ready = |state: &State| left(state) == 0 || has_started(state, down);
            self.within(limit * START_PATIENCES, is_ready).await;
            let has_writes = match cut {
                [] => self.await_progress(limit, left).await,
                // A system may refuse a bare quorum, and the episodes have a budget. `check_majority` waits where it must not.
                _ => self.within(limit, |state| left(state) == 0).await,
            };
            board.change(|_| is_over.set(true));
            has_writes
        };
        let find = async {
            *leader = None;
            while leader.is_none() && !is_over.get() {
                self.within(
                    LEADER_POLL + ((board.now() - since) / 3).min(LEADER_POLL * 3),
                    |_| is_over.get(),
                )
                .await;
                // A system without a leader refuses the question.
                let Ok(found) = backend.leader(&near).await else {
                    break;
                };
                *leader = found.inspect(|leader| shared.directory.announce(*leader));
                if self.goes_on().is_err() || shared.has_lost_node.get() {
                    break;
                }
            }
        };
        let (has_writes, ()) = tokio::join!(writes, find);
        // An election can begin between those writes and the question.
        let mut wait = self.wait(limit / 4);
        while has_writes
            && cut.is_empty()
            && leader.is_none()
            && self.hosts.has_leader()
            && wait.expiry(board.now()).is_none()
            && board.sleep(LEADER_POLL).await
        {
            *leader = backend
                .leader(&near)
                .await
                .ok()
                .flatten()
                .inspect(|leader| shared.directory.announce(*leader));
        }
        has_writes
    }
}

pub(super) fn has_started(state: &State, down: Option<usize>) -> bool {
    down.is_none_or(|id| !state.faults.contains_key(&id))
}
