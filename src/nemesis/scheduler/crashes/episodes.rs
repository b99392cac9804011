//! The episode of each moment.

use std::time::Duration;

use rand::RngExt;

use super::step::Then;
use super::{Director, End, STRIKES};
use crate::nemesis::backend::Backend;
use crate::nemesis::board::State;
use crate::nemesis::effects::crashes::{LONG_CATCH_UP, Moment};
use crate::nemesis::target::Target;

/// A node lags when it has missed this many writes, or those of this time.
const LAG: (usize, Duration) = (600, Duration::from_secs(4));
/// The fewest and the most crashes of a chain. Its restarts are nested, so this also bounds the stack.
const CHAIN: (usize, usize) = (3, 20);

impl<B: Backend> Director<'_, B> {
    pub(super) async fn episode(&mut self, moment: Moment) -> Result<(), End> {
        self.turn_to(Moment::Load).await?;
        if self.crashes.chains(moment) && self.aim.points.restart.is_zero() {
            // An undisturbed start shows its points, and how many crashes there is time for.
            let victim = self.victim(moment);
            self.crash(victim, Moment::Recovery, None, Then::REJOIN)
                .await?;
            self.turn_to(Moment::Load).await?;
        }
        // The best points have had their quorum. The rest can still show a failed start.
        if self.tally.coverage.through_victim >= 2
            && self.strikes < STRIKES
            && self.aim.must_hurry(self.elapsed())
        {
            self.strikes = STRIKES;
            self.cut(Vec::new()).await?;
        }
        self.narrow(None).await?;
        let steering = &self.scene.life.shared.directory.steering;
        steering
            .is_plain
            .set(moment != Moment::TornWrite && self.tally.coverage.episodes.is_multiple_of(3));
        let (victim, lagging) = (self.victim(moment), self.cut_off());
        match (moment, self.leader, lagging.first()) {
            (Moment::CatchUp, _, Some(lagging)) => self.catch_up(*lagging).await,
            (Moment::Election, Some(leader), Some(_)) => self.election(victim, leader).await,
            (Moment::TornWrite, ..) => self.torn_write(victim).await,
            (Moment::Compaction, ..) => self.compaction(victim).await,
            (Moment::Recovery | Moment::CatchUp, ..) => {
                let has_choice = !self.has_role() && self.scene.group.len() > 1;
                let leader = self.leader.filter(|_| has_choice);
                self.aim.note_start(leader.map(|leader| leader == victim));
                let chain = self.chain(Moment::Recovery).unwrap_or(1);
                self.crash(
                    victim,
                    Moment::Recovery,
                    None,
                    Then {
                        chain,
                        ..Then::SERVE
                    },
                )
                .await
            }
            (Moment::Load | Moment::Election | Moment::Vote, ..) => {
                let victims = self.with_others(victim, Moment::Load);
                self.arm_all(&victims, Moment::Load, None).await?;
                match self.sprung_under_load(&victims, self.window()).await? {
                    (_, None) if self.has_hit() => Ok(()),
                    (victim, hit) => self.crash(victim, Moment::Load, hit, Then::SERVE).await,
                }
            }
        }
    }

    fn has_hit(&self) -> bool {
        self.tally.crashes.iter().any(|crash| crash.at.is_some())
    }

    /// How long a trap waits under load: longer for a point that the trial names, and after an episode without any.
    fn window(&self) -> Duration {
        let is_slow = !self.has_hit() && self.tally.coverage.episodes > 1;
        self.crashes.patience()
            * if self.crashes.point.is_some() || is_slow {
                8
            } else {
                3
            }
            / 12
    }

    /// A long lag is too costly to waste, so its chain may overrun the budget.
    pub(super) fn time_for_chain(&self, moment: Moment) -> Duration {
        let extra = if moment == Moment::CatchUp {
            LONG_CATCH_UP
        } else {
            self.crashes.patience()
        };
        (self.crashes.longest() + extra).saturating_sub(self.elapsed())
    }

    /// For how many crashes in a row there is time, if the moment has chains.
    pub(super) fn chain(&self, moment: Moment) -> Option<usize> {
        let left = self.time_for_chain(moment);
        let count = usize::try_from(left.as_millis() / self.aim.points.restart.as_millis().max(1));
        self.crashes
            .chains(moment)
            .then(|| count.unwrap_or(CHAIN.1).clamp(CHAIN.0, CHAIN.1))
    }

    /// Step 1, unless the last episode has left that.
    async fn narrow(&mut self, victim: Option<usize>) -> Result<(), End> {
        let spared = Vec::from_iter(self.leader.into_iter().chain(victim));
        let minority = self.minority(self.scene.others(&spared));
        if self.cut.is_none() && !minority.is_empty() {
            self.cut(minority).await?;
            self.settle().await?;
            self.turn_to(Moment::Load).await?;
        }
        Ok(())
    }

    fn victim(&mut self, moment: Moment) -> usize {
        let (life, near) = (self.scene.life, self.scene.others(&self.cut_off()));
        let leads = match &life.fault.target {
            _ if matches!(
                moment,
                Moment::Election | Moment::CatchUp | Moment::TornWrite
            ) =>
            {
                false
            }
            Some(Target::Leader) => true,
            Some(Target::Follower) => false,
            _ => (self.aim.wants_leader(moment))
                .unwrap_or_else(|| life.shared.rng.borrow_mut().random()),
        };
        let mut fitting = near
            .iter()
            .filter(|node| (Some(**node) == self.leader) == leads);
        *fitting.next().unwrap_or(&near[0])
    }

    /// Whether the trial names the role of its victims.
    fn has_role(&self) -> bool {
        matches!(
            self.scene.life.fault.target,
            Some(Target::Leader | Target::Follower)
        )
    }

    /// The victim, and the others that may take its place.
    fn with_others(&self, victim: usize, moment: Moment) -> Vec<usize> {
        let mut victims = vec![victim];
        if !self.has_role() && self.aim.wants_any_node(moment) {
            victims.extend(self.scene.others(&[self.cut_off(), vec![victim]].concat()));
        }
        victims
    }

    /// Has the partitioned nodes miss writes. Only `behind` is a promise, so it takes as long as the server needs.
    async fn lag(&mut self, behind: Option<usize>) {
        let (surges, begun) = (
            &self.scene.life.shared.directory.steering.surges,
            self.elapsed(),
        );
        let since = self.cut.as_ref().map_or(0, |(_, since)| *since);
        let cut = self.cut_off();
        let missed = |state: &State| state.missed_by(&cut) - since;
        let Some(writes) = behind else {
            surges
                .during(self.scene.within(LAG.1, |state| missed(state) >= LAG.0))
                .await;
            return;
        };
        let timeout = LONG_CATCH_UP.max(self.scene.life.shared.load / 4);
        let lags =
            (self.scene).await_progress(timeout, |state| writes.saturating_sub(missed(state)));
        if surges.during(lags).await {
            (self.has_lagged, self.tally.untested) = (true, None);
            // The crashes after it keep their time.
            self.begun += self
                .elapsed()
                .saturating_sub(self.crashes.longest().max(begun));
        } else if !self.has_lagged {
            let missed = missed(&self.scene.life.board.state());
            self.tally.untested = Some(format!(
                "its victim missed only {missed} of {writes} writes, so it may have needed no snapshot"
            ));
        }
    }

    /// The victim returns after many writes, and then the quorum depends on what it has fetched.
    async fn catch_up(&mut self, victim: usize) -> Result<(), End> {
        let shared = self.scene.life.shared;
        // A long lag is for a snapshot, and this server has sent none.
        let behind = (self.crashes.behind).filter(|_| !self.aim.only_appends(Moment::CatchUp));
        self.lag(behind).await;
        self.count().await?;
        // The next write needs the victim. So it gets the snapshot first, and little after it.
        if let Some(chain) = self.chain(Moment::CatchUp) {
            // After a long lag TCP has backed off. A restart makes the victim connect, and it returns while it is down.
            let then = Then {
                chain,
                ..Then::SERVE
            };
            self.crash(victim, Moment::CatchUp, None, then).await?;
        } else {
            self.arm(victim, Moment::CatchUp, None).await?;
            let moved = self.cut(self.rest(victim)).await;
            match self
                .sprung_before_service(victim, Moment::CatchUp, None)
                .await?
            {
                None => drop(self.settle().await?),
                hit => {
                    self.crash(victim, Moment::CatchUp, hit, Then::REJOIN)
                        .await?
                }
            }
            moved?;
        }
        if behind.is_some() && self.cut.is_none() && self.strikes < STRIKES {
            // It needed all its peers to catch up. A cluster that has evicted a member gives it its vote back only after a while.
            let probation = self.crashes.patience() * 2;
            self.scene.within(probation, |_| false).await;
            self.narrow(Some(victim)).await?;
        }
        // It serves from its memory, or from what it has stored of that.
        if shared.rng.borrow_mut().random() {
            return self.crash(victim, Moment::CatchUp, None, Then::SERVE).await;
        }
        self.cut(self.rest(victim)).await?;
        self.audit().await
    }

    /// The victim helps to depose the leader, and then forms a quorum with it.
    async fn election(&mut self, victim: usize, leader: usize) -> Result<(), End> {
        self.turn_to(Moment::Election).await?;
        self.arm(victim, Moment::Election, None).await?;
        let spared = [self.cut_off(), vec![victim, leader]].concat();
        let moved = self
            .cut(self.minority([vec![leader], self.scene.others(&spared)].concat()))
            .await;
        match self
            .sprung_before_service(victim, Moment::Election, None)
            .await?
        {
            None => drop(self.settle().await?),
            hit => {
                self.crash(victim, Moment::Election, hit, Then::REJOIN)
                    .await?
            }
        }
        moved?;
        self.crash(victim, Moment::Election, None, Then::SERVE)
            .await
    }

    /// The victim recovers from a torn write, and acknowledges more. Its next recovery must find those behind the tear.
    async fn torn_write(&mut self, victim: usize) -> Result<(), End> {
        self.arm(victim, Moment::TornWrite, None).await?;
        if let hit @ Some(_) = self
            .sprung(victim, Moment::TornWrite, self.window())
            .await?
        {
            let is_plain = !self.tally.coverage.episodes.is_multiple_of(3);
            self.scene
                .life
                .shared
                .directory
                .steering
                .is_plain
                .set(is_plain);
            self.crash(victim, Moment::TornWrite, hit, Then::REJOIN)
                .await?;
        }
        self.crash(victim, Moment::TornWrite, None, Then::SERVE)
            .await
    }

    /// The nodes that have what the victim has, if a minority lacks that. A victim that lags needs its leader.
    pub(super) fn rest(&self, victim: usize) -> Vec<usize> {
        match &self.cut_off()[..] {
            [] => Vec::new(),
            cut => {
                let leader = self.leader.filter(|_| cut.contains(&victim));
                self.minority(
                    self.scene
                        .others(&[cut, &[victim], leader.as_slice()].concat()),
                )
            }
        }
    }

    /// The load grows until a node comes to a point that the usual load does not have.
    async fn compaction(&mut self, victim: usize) -> Result<(), End> {
        let steering = &self.scene.life.shared.directory.steering;
        let more = if steering.large_kb.get() > 0 {
            &steering.grows
        } else {
            &steering.surges
        };
        self.turn_to(Moment::Compaction).await?;
        let victims = self.with_others(victim, Moment::Compaction);
        self.arm_all(&victims, Moment::Compaction, Some(usize::MAX))
            .await?;
        // A log rolls after so many bytes, however long a slow server takes for them.
        let fills = async {
            let (patience, mut written) = (self.crashes.patience(), steering.large_written.get());
            self.scene.within(patience, |_| false).await;
            while std::mem::replace(&mut written, steering.large_written.get()) < written
                && self.elapsed() < self.crashes.longest()
            {
                self.scene.within(patience / 4, |_| false).await;
            }
        };
        let first = more
            .during(self.scene.first_sprung(&victims, fills))
            .await?;
        match self
            .learn_first(&victims, Moment::Compaction, first)
            .await?
        {
            (_, None) => Ok(()),
            (victim, hit) => {
                self.crash(victim, Moment::Compaction, hit, Then::SERVE)
                    .await
            }
        }
    }
}
