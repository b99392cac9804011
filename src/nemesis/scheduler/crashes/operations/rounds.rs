//! Plays rounds, and looks at the members after each.
//!
//! That look gives no verdict, but for two replicas that differ at one log position. If a member is not well, the rounds end
//! before a later one repairs it, and the audit judges the cluster.

mod faults;

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;

use super::super::{End, Part, STRIKES};
use super::{Operator, POLL};
use crate::hosts::health::Member;
use crate::hosts::procedures::Act;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::crashes::Moment;
use crate::nemesis::effects::operations::Condition;
use crate::nemesis::effects::rounds::{Aftermath, Blow, Missed, Pressure, Round, Task, When, Who};
use crate::nemesis::servers::Servers;
use crate::systems::steering::Steering;

/// A few writes, and more than a low threshold for snapshots.
const WRITES: (usize, usize) = (8, 150);
const LARGE_VALUES: u32 = 20;

impl<'a, B: Backend> Operator<'a, B> {
    pub(super) async fn rounds(&mut self) -> Result<(), End> {
        // The procedures get their faults from the round.
        (self.round.begun, self.round.is_prelude) = (self.now(), true);
        self.director.settle().await?;
        let (plan, shared) = (self.plan, self.director.scene.life.shared);
        if plan.upgrades() {
            Box::pin(self.mix_versions()).await?;
        } else if plan.spare() > 0 {
            Box::pin(self.grow_or_shrink()).await?;
        }
        let compares = shared.replicas_agree
            && !plan.upgrades()
            && self.director.scene.group.len() > 1
            && self.is_well(true, self.patience() / 4).await?;
        let mut ended = Ok(());
        for (done, round) in (0..).zip(&plan.round) {
            let elapsed = self.now() - self.round.begun;
            if done > 0
                && (plan.time.is_some_and(|time| elapsed >= time.0)
                    || self.now() + elapsed / done > shared.limit())
            {
                break;
            }
            self.director.tally.coverage.episodes += 1;
            self.results.rounds.push(round.clone());
            self.results.rounds_begun_ms.push(self.stamp());
            self.steering().spreads.set(round.spread);
            ended = Box::pin(self.play(round, compares)).await;
            self.steering().spreads.set(false);
            self.press(Pressure::Steady);
            if ended.is_err() {
                break;
            }
        }
        while ended.is_ok() && !self.outdated.is_empty() {
            ended = Box::pin(self.upgrade_next()).await.map(drop);
        }
        let roster = &shared.directory.roster;
        let (count, has_all) = (self.results.rounds.len(), !roster.is_changing());
        self.results.proved.push(format!(
            "{count} round{}",
            if count == 1 { "" } else { "s" }
        ));
        match ended {
            Err(End::Over) if has_all && count > 1 => Ok(()),
            ended => ended,
        }
    }

    fn steering(&self) -> &'a Steering {
        &self.director.scene.life.shared.directory.steering
    }

    /// The present round as it really goes.
    fn played(&mut self) -> &mut Round {
        self.results.rounds.last_mut().expect("one has begun")
    }

    fn press(&self, load: Pressure) {
        let steering = self.steering();
        steering.has_news.set(true);
        steering.is_quiet.set(load == Pressure::Quiet);
        steering.trickles.set(load == Pressure::Trickle);
        steering.drains.set(load == Pressure::Drain);
        steering.surges.set(false);
    }

    /// Whether other nodes than these acknowledge `count` more writes.
    async fn write_beside(&self, apart: &[usize], count: usize, limit: Duration) -> bool {
        let (scene, _awaited) = (self.scene(), Arc::clone(&self.steering().awaits_writes));
        let goal = scene.life.board.state().missed_by(apart) + count;
        scene
            .within(limit, |state| state.missed_by(apart) >= goal)
            .await
    }

    async fn write(&self) -> bool {
        self.write_beside(&[], WRITES.0, self.patience() / 4).await
    }

    async fn lag(&self, victim: usize, count: usize, limit: Duration) -> bool {
        let Steering {
            surges,
            only_writes,
            ..
        } = self.steering();
        surges
            .during(only_writes.during(self.write_beside(&[victim], count, limit)))
            .await
    }

    fn choose(&self, who: Who) -> usize {
        let (scene, leader) = (&self.director.scene, self.director.leader);
        let (layout, apart) = (
            &scene.life.shared.layout,
            [&self.director.cut_off(), leader.as_slice()].concat(),
        );
        match who {
            Who::Leader => self.leader(),
            Who::Follower => scene.others(&apart).pop().unwrap_or_else(|| self.leader()),
            Who::OtherRole => scene
                .life
                .shared
                .rng
                .borrow_mut()
                .random_range(layout.data..layout.nodes.len()),
        }
    }

    /// The old version's own bugs are not what an upgrade tests, so its members are spared.
    fn victim(&mut self, who: Who) -> usize {
        let victim = self.choose(who);
        if !self.outdated.contains(&victim) {
            return victim;
        }
        let victim = self.director.scene.others(&self.outdated)[0];
        self.played().victim = if self.director.leader == Some(victim) {
            Who::Leader
        } else {
            Who::Follower
        };
        victim
    }

    /// The node that is partitioned before the fault.
    fn absentee(&self, victim: usize, moment: When) -> usize {
        let (scene, leader) = (&self.director.scene, self.director.leader);
        if moment != When::PeerCatchUp && (leader != Some(victim) || self.elects()) {
            return victim;
        }
        let apart = [&[victim], leader.as_slice(), &self.outdated].concat();
        scene.others(&apart).pop().unwrap_or(victim)
    }

    /// Asks who leads, since an action may hand that role on. It waits for no write, which would end a quiet time.
    async fn has_new_leader(&mut self) -> bool {
        let scene = self.scene();
        let near = scene.others(&self.director.cut_off());
        match scene.life.backend.leader(&near).await {
            Ok(Some(leader)) => self.director.leader.replace(leader) != Some(leader),
            Ok(None) | Err(_) => false,
        }
    }

    async fn play(&mut self, round: &Round, compares: bool) -> Result<(), End> {
        self.director.turn_to(Moment::Load).await?;
        self.write().await;
        self.press(round.load);
        let moment = if round.fault == Blow::None {
            When::Steady
        } else {
            round.moment
        };
        let is_early = !matches!(moment, When::InsideProcedure | When::AfterProcedure);
        // Only these go with a member that is away.
        let is_light = matches!(round.procedure, Task::Action(_) | Task::Backup);
        if is_early && !is_light {
            self.proceed(round).await?;
        }
        let mut victim = self.victim(round.victim);
        let mut absent = self.absentee(victim, moment);
        Box::pin(self.miss(absent, round.missed)).await?;
        if absent != victim && round.victim == Who::Leader {
            // There may have been an election.
            victim = self.victim(Who::Leader);
        }
        if round.load == Pressure::Large {
            self.fill().await;
        }
        if is_early && is_light {
            self.proceed(round).await?;
            if self.has_new_leader().await && !self.director.cut_off().contains(&victim) {
                victim = self.victim(round.victim);
                absent = self.director.cut_off().pop().unwrap_or(victim);
            }
        }
        let stays_away = match moment {
            When::CatchUp | When::Start => absent == victim,
            When::PeerCatchUp => absent != victim,
            _ => false,
        };
        if !stays_away && self.director.cut.is_some() {
            self.heal_and_settle().await?;
        }
        Box::pin(self.strike(round, moment, victim)).await?;
        self.steering().surges.set(false);
        self.inspect(compares).await?;
        if round.spread && !round.load.is_thin() {
            // Only its own clients show what a member has done to their streams and sessions, and a restart would end those.
            let burst = self.write_beside(&[], WRITES.1 / 2, self.patience() / 8);
            self.steering().surges.during(burst).await;
        }
        if round.aftermath != Aftermath::Nothing {
            let node = if stays_away { absent } else { victim };
            Box::pin(self.follow_up(round.aftermath, node)).await?;
            self.inspect(compares).await?;
        }
        self.press(Pressure::Steady);
        self.director.audit().await
    }

    async fn heal_and_settle(&mut self) -> Result<(), End> {
        self.director.tell("the partition healed".to_owned());
        self.director.cut(Vec::new()).await?;
        self.director.settle().await.map(drop)
    }

    async fn fill(&mut self) {
        let (steering, scene) = (self.steering(), self.scene());
        let before = steering.large_written.get();
        steering
            .grows
            .during(scene.within(self.patience() / 4, |_| {
                steering.large_written.get() >= before + LARGE_VALUES
            }))
            .await;
        if steering.large_written.get() == before {
            self.played().load = Pressure::Steady;
        }
    }

    /// Leaves the victim partitioned, unless the others take no writes without it.
    async fn miss(&mut self, victim: usize, missed: Missed) -> Result<(), End> {
        if missed == Missed::Nothing {
            return Ok(());
        }
        let (was_leader, begun) = (self.director.leader == Some(victim), self.now());
        self.played().missed = Missed::Nothing;
        self.partition(vec![victim]).await?;
        // A system that names no leader may still have to elect one.
        if !(if self.director.strikes < STRIKES {
            self.director.settle().await?
        } else {
            self.write().await
        }) {
            return self.heal_and_settle().await;
        }
        self.round.failover = was_leader
            .then(|| self.now() - begun)
            .or(self.round.failover);
        if missed == Missed::Thousands
            && self
                .lag(
                    victim,
                    Missed::THOUSANDS,
                    self.plan
                        .time
                        .map_or(self.patience() * 10, |time| time.0 / 2),
                )
                .await
        {
            self.played().missed = missed;
            return Ok(());
        }
        let is_far = matches!(
            missed,
            Missed::Snapshot | Missed::Everything | Missed::Thousands
        ) && self.lag(victim, WRITES.1, self.patience()).await;
        let mut has_election =
            matches!(missed, Missed::Election | Missed::Everything) && self.elects();
        if has_election && !was_leader {
            self.restart(Part::Kill, vec![self.beside(victim)]).await?;
            has_election = self.director.settle().await?;
        }
        self.played().missed = match (is_far, has_election) {
            (false, false) => Missed::Writes,
            (true, false) => Missed::Snapshot,
            (false, true) => Missed::Election,
            (true, true) => Missed::Everything,
        };
        Ok(())
    }

    /// Whether the action succeeds. A server may refuse it in this role, or under a fault.
    fn act(&mut self, round: &Round) -> impl Future<Output = bool> + use<'a, B> {
        let act = match &round.procedure {
            Task::Action(name) => Some(Act::Action(name.clone())),
            _ => None,
        };
        let (system, node, leader, times) = (
            self.system,
            &self.nodes[self.choose(round.on)],
            self.leader(),
            if round.thrice { 3 } else { 1 },
        );
        act.iter()
            .for_each(|act| self.director.tell(format!("{} ran {act}", node.name)));
        let (steering, load) = (self.steering(), round.load);
        async move {
            // Online maintenance goes wrong when writes overtake it.
            let _busy = matches!(load, Pressure::Steady | Pressure::Large)
                .then(|| Arc::clone(&steering.awaits_writes));
            steering.surges.set(load == Pressure::Burst);
            let mut successes = 0;
            while successes < times
                && let Some(act) = &act
                && system.take(act, node, leader).await.is_ok()
            {
                successes += 1;
            }
            steering.surges.set(false);
            successes > 0
        }
    }

    async fn proceed(&mut self, round: &Round) -> Result<(), End> {
        let is_done = match round.procedure {
            Task::None => true,
            Task::Action(_) => self.act(round).await,
            _ if self.is_short_of_time() => false,
            Task::Backup => Box::pin(self.backup(Condition::Nothing)).await?.is_ok(),
            Task::Promotion => Box::pin(self.promotions()).await.map(|_| true)?,
            Task::Resize => Box::pin(self.grow_or_shrink()).await.map(|()| true)?,
            Task::Upgrade => Box::pin(self.upgrade_next()).await?,
            Task::Replace => {
                let node = if self.elects() {
                    self.choose(round.on)
                } else {
                    self.follower()
                };
                Box::pin(self.remove(node, false)).await?;
                Box::pin(self.add(node)).await.map(|()| true)?
            }
        };
        if !is_done {
            let played = self.played();
            played.procedure = Task::None;
            if played.moment == When::AfterProcedure {
                played.moment = When::Steady;
            }
        }
        Ok(())
    }

    async fn follow_up(&mut self, aftermath: Aftermath, victim: usize) -> Result<(), End> {
        match aftermath {
            Aftermath::Nothing => Ok(()),
            Aftermath::RestartVictim => self.restart(Part::Kill, vec![victim]).await,
            Aftermath::StopAll => self.restart(Part::Stop, self.all_members()).await,
            Aftermath::KillAll => self.restart(Part::Kill, self.all_members()).await,
            Aftermath::PowerOffAll => self.restart(Part::PowerLoss, self.all_members()).await,
            Aftermath::VictimServes => {
                let before = self.director.tally.coverage.through_victim;
                self.director.settle().await?;
                self.director.read_at(victim).await?;
                if self.director.tally.coverage.through_victim == before {
                    self.played().aftermath = Aftermath::Nothing;
                }
                Ok(())
            }
        }
    }

    async fn inspect(&mut self, compares: bool) -> Result<(), End> {
        self.director.cut(Vec::new()).await?;
        self.is_well(compares, self.patience() * 3)
            .await?
            .then_some(())
            .ok_or(End::Over)
    }

    /// Whether all members get ready in time, and with `compares` their states equal.
    async fn is_well(&mut self, compares: bool, timeout: Duration) -> Result<bool, End> {
        let (scene, steering) = (self.scene(), self.steering());
        let mut wait = scene.wait(timeout);
        loop {
            if ask_all(&self.all_members(), |node| scene.hosts.has_crashed(*node))
                .await
                .contains(&true)
            {
                scene.life.shared.has_lost_node.set(true);
                return Err(End::Over);
            }
            let look = async {
                self.sleep(POLL / 4 + wait.quiet() / 3).await?;
                let health = self.system.health(self.nodes, "end").await?;
                let conflict = if compares {
                    health.proven_conflict(self.system, self.nodes).await?
                } else {
                    None
                };
                Ok::<_, End>((health, conflict))
            };
            let (health, conflict) = steering.rests.during(look).await?;
            if let Some(pair) = conflict {
                self.results.conflict = Some(pair.each_ref().map(Member::excerpt));
                return Err(End::Over);
            }
            let is_well = health.unready().is_empty() && (!compares || health.has_equal_states());
            if is_well || wait.expiry(self.now()).is_some() {
                return Ok(is_well);
            }
            // A replica may need a write to notice that it lags.
            let _awaited =
                (wait.quiet() > self.patience() / 4).then(|| Arc::clone(&steering.awaits_writes));
            self.sleep(POLL).await?;
        }
    }
}
