//! Counts the crash points that servers reach, and waits for the traps that freeze a server at one.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::Cluster;
use super::writes::has_started;
use crate::hosts::agent::files::Hit;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::board::State;
use crate::nemesis::rounds::{End, Fault, Load, Moment};
use crate::nemesis::servers::Servers;

/// How long a trap stays set after its victim serves again.
const AFTER_SERVICE: Duration = Duration::from_millis(700);
/// How often a quorum is broken while one trap waits, and for how long. A partition is silent until it is proven, so the writes
/// under way get their reset only when TCP sends again. For a new connection that takes a second.
const OUTAGES: (usize, Duration) = (4, Duration::from_millis(1200));

impl<B: Backend> Cluster<'_, B> {
    /// Counts the calls since the last count. From now on, those of the connected members belong to this moment.
    pub(crate) async fn turn_to(&self, moment: Moment) -> Result<(), End> {
        self.count().await?;
        for node in self.connected(&[]) {
            self.doing.borrow_mut()[node] = (moment, self.leader.get() == Some(node));
        }
        Ok(())
    }

    pub(crate) async fn count(&self) -> Result<(), End> {
        let members = self.members.borrow().clone();
        let all = on_all(&members, |node| self.hosts.watched(*node)).await?;
        for (node, watched) in members.into_iter().zip(all) {
            self.aim
                .borrow_mut()
                .points
                .take(node, self.doing.borrow()[node], &watched.points);
            self.tally
                .borrow_mut()
                .coverage
                .limits
                .extend(watched.caveats());
        }
        Ok(())
    }

    pub(crate) fn note_doing(&self, nodes: &[usize], moment: Moment) {
        nodes
            .iter()
            .for_each(|node| self.doing.borrow_mut()[*node].0 = moment);
    }

    /// Notes that the partitioned nodes will catch up, and that these ones will lose their leader.
    pub(super) fn note_move(&self, nodes: &[usize]) {
        self.note_doing(&self.partitioned(), Moment::CatchUp);
        self.note_doing(nodes, Moment::Election);
    }

    /// Sets a trap on each victim. `chain` is the number of crashes in a row for which there is time.
    pub(crate) async fn arm(
        &self,
        victims: &[usize],
        (fault, moment): (Fault, Moment),
        chain: Option<usize>,
    ) -> Result<(), End> {
        let leads = Vec::from_iter(victims.iter().map(|node| self.doing.borrow()[*node].1));
        self.aim.borrow_mut().by = fault;
        let traps = self.aim.borrow_mut().traps(moment, &leads, chain);
        for (node, trap) in victims.iter().zip(traps) {
            self.hosts.arm(*node, trap).await?;
        }
        Ok(())
    }

    /// Waits for the trap of one node, and removes it when `wait` is over.
    pub(crate) async fn sprung(&self, node: usize, wait: impl Future) -> Result<Option<Hit>, End> {
        let mut hit = Box::pin(self.hosts.sprung(node, self.shared.limit()));
        tokio::select! {
            hit = &mut hit => return Ok(hit?),
            _ = Box::pin(wait) => {}
        }
        Ok(tokio::try_join!(hit, self.hosts.sprung(node, Duration::ZERO))?.0)
    }

    /// Waits until one of the victims is frozen in its trap, or `wait` is over. Returns that victim, or else the first one.
    pub(crate) async fn await_trap(
        &self,
        victims: &[usize],
        moment: Moment,
        wait: impl Future,
    ) -> Result<(usize, Option<Hit>), End> {
        let (is_over, first) = (Cell::new(false), RefCell::new((victims[0], None)));
        let over = || self.board.until(|_| is_over.get());
        let all = ask_all(victims, async |node| {
            let hit = self.sprung(*node, over()).await?;
            if hit.is_some() && first.borrow().1.is_some() {
                self.hosts.release(*node, false).await?;
            } else if hit.is_some() {
                first.replace((*node, hit));
                self.board.change(|_| is_over.set(true));
            }
            Ok::<_, End>(())
        });
        let limit = async {
            tokio::select! {
                () = over() => {}
                _ = Box::pin(wait) => self.board.change(|_| is_over.set(true)),
            }
        };
        let (all, ()) = tokio::join!(Box::pin(all), limit);
        all.into_iter().collect::<Result<(), End>>()?;
        let (victim, hit) = first.into_inner();
        if self.goes_on().is_err() {
            self.hosts.release(victim, false).await?;
            return Err(End::Over);
        }
        let leads = self.doing.borrow()[victim].1;
        self.aim
            .borrow_mut()
            .learn(moment, leads, hit.as_ref().map(Hit::site));
        Ok((victim, hit))
    }

    /// Waits for a trap under load. A known point that does not come gets more writes and more time, as a checkpoint needs them.
    pub(crate) async fn await_trap_under_load(
        &self,
        victims: &[usize],
        limit: Duration,
    ) -> Result<(usize, Option<Hit>), End> {
        let (is_known, is_over) = (self.aim.borrow().awaits_known(), Cell::new(false));
        let quarters = match (is_known, self.aim.borrow().wants_any_node(Moment::Steady)) {
            (true, true) => 12,
            (true, false) => 6,
            (false, _) => 3,
        };
        let wait = async {
            self.pause(limit / 4).await;
            let _burst = is_known.then(|| self.steering.request(Load::Burst));
            self.pause(limit * quarters / 4).await;
        };
        let first = async {
            let first = self.await_trap(victims, Moment::Steady, wait).await;
            self.board.change(|_| is_over.set(true));
            first
        };
        tokio::join!(
            first,
            Box::pin(self.cause_rollbacks(victims[0], limit / 2, &is_over))
        )
        .0
    }

    /// Leaves a victim in a leaderless system without a quorum after each `pause`, since some calls come only when a write is rolled back.
    async fn cause_rollbacks(&self, victim: usize, pause: Duration, is_over: &Cell<bool>) {
        if self.hosts.has_leader() || self.settings.quorum == Some(false) || self.size() < 3 {
            return;
        }
        for _ in 0..OUTAGES.0 {
            let (since, apart) = (self.now() + pause, self.partitioned());
            let is_due =
                |state: &State| is_over.get() || state.writes_since(self.shard, since, &apart) > 0;
            if !self.within(pause * 4, is_due).await || is_over.get() {
                return;
            }
            let mut nodes = self.connected(&[victim]);
            nodes.truncate(nodes.len() + 1 - self.size() / 2);
            let outage = self.isolate(nodes, true).await;
            self.within(OUTAGES.1, |_| is_over.get()).await;
            self.undo(outage).await;
        }
    }

    /// Waits for a trap until the quorum takes writes, and the victim has started after the fault `down`.
    pub(crate) async fn await_trap_before_service(
        &self,
        victim: usize,
        moment: Moment,
        down: Option<usize>,
    ) -> Result<Option<Hit>, End> {
        let (is_whole, is_stalled) = (self.partitioned().is_empty(), Cell::new(false));
        // If the quorum does not need the victim, its writes do not show that the catch-up is over.
        let afterwards =
            match moment == Moment::CatchUp && is_whole && self.aim.borrow().awaits_known() {
                true => self.timeout() / 2,
                false => AFTER_SERVICE,
            };
        let serves = async {
            is_stalled.set(!self.await_quorum(down).await);
            if !is_stalled.get() {
                self.within(self.timeout(), |state| has_started(state, down))
                    .await;
                self.pause(afterwards).await;
            }
        };
        let (_, hit) = self.await_trap(&[victim], moment, serves).await?;
        if hit.is_some() || !is_stalled.get() {
            return Ok(hit);
        }
        self.check_majority().await?;
        if moment != Moment::CatchUp || is_whole {
            return self.give_up_quorum().await.map(|()| None);
        }
        // The cluster may have evicted the victim, and need the others to take it back.
        let fault = self.aim.borrow().by;
        self.arm(&[victim], (fault, moment), Some(usize::MAX))
            .await?;
        let healed = self.give_up_quorum().await;
        let (_, hit) = self
            .await_trap(&[victim], moment, self.pause(self.timeout()))
            .await?;
        if healed.is_err() && hit.is_some() {
            self.hosts.release(victim, false).await?;
        }
        healed.map(|()| hit)
    }

    /// Removes all traps, and thaws every member.
    pub(crate) async fn release_all(&self) -> Result<(), End> {
        on_all(&self.others(&[]), |node| self.hosts.release(*node, false)).await?;
        Ok(())
    }
}
