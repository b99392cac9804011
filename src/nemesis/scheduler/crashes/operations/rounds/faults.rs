//! The fault of a round, at its moment.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;

use super::super::super::step::Then;
use super::super::super::{End, Part};
use super::super::{Operator, POLL};
use crate::hosts::agent::files::Hit;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::Outage;
use crate::nemesis::effects::crashes::Moment;
use crate::nemesis::effects::rounds::{Blow, Ingredient, Length, Pressure, Round, When};
use crate::nemesis::fault::Fault;
use crate::nemesis::narration::narrate;
use crate::nemesis::servers::Servers;

impl<B: Backend> Operator<'_, B> {
    fn failover(&self) -> Duration {
        self.round
            .failover
            .unwrap_or(self.patience() / 8)
            .min(self.patience())
    }

    fn up_to(&self, most: Duration) -> Duration {
        most.mul_f64(self.director.scene.life.shared.rng.borrow_mut().random())
    }

    pub(super) async fn strike(
        &mut self,
        round: &Round,
        mut moment: When,
        victim: usize,
    ) -> Result<(), End> {
        let leader = self
            .director
            .leader
            .filter(|leader| *leader != victim && self.elects());
        if moment == When::Election && leader.is_none()
            || matches!(moment, When::CatchUp | When::PeerCatchUp) && self.director.cut.is_none()
        {
            (moment, self.played().moment) = (When::Steady, When::Steady);
        }
        match round.load {
            Pressure::Burst => {
                self.steering().surges.set(true);
                self.sleep(POLL).await?;
            }
            Pressure::Quiet | Pressure::Trickle | Pressure::Drain => {
                self.sleep(POLL + self.up_to(POLL * 3)).await?
            }
            Pressure::Steady | Pressure::Large => {}
        }
        self.steering().has_news.set(true);
        self.director.aim.by = round.fault.harm().unwrap_or_default();
        // The time within which the fault comes, and for which a trap waits.
        let (during, window) = match moment {
            When::Start => return Box::pin(self.strike_start(round, victim)).await,
            When::Steady => (Moment::Load, Duration::ZERO),
            When::AfterProcedure => self
                .proceed(round)
                .await
                .map(|()| (Moment::Load, Duration::ZERO))?,
            When::InsideProcedure => (Moment::Compaction, POLL / 3),
            When::CatchUp => (Moment::CatchUp, POLL * 2),
            When::PeerCatchUp => (Moment::Load, POLL * 2),
            When::Election => (Moment::Election, self.failover()),
        };
        if round.fault.is_at_call() {
            self.director
                .turn_to(if moment == When::CatchUp {
                    Moment::Load
                } else {
                    during
                })
                .await?;
            self.director
                .arm(
                    victim,
                    during,
                    Some(usize::MAX).filter(|_| during == Moment::Compaction),
                )
                .await?;
        }
        if self.director.cut.is_some() {
            self.director.tell("the partition healed".to_owned());
        }
        let moved = match leader.filter(|_| moment == When::Election) {
            Some(leader) => self.partition(vec![leader]).await,
            None => self.director.cut(Vec::new()).await,
        };
        let (scene, action, has_ended) = (
            self.scene(),
            (moment == When::InsideProcedure).then(|| self.act(round)),
            Cell::new(false),
        );
        let action = async {
            if let Some(action) = action {
                action.await;
            }
            scene.life.board.change(|_| has_ended.set(true));
        };
        let fault = async {
            let hit = if round.fault.is_at_call() {
                let wait = async {
                    scene.life.board.during_load(|_| has_ended.get()).await;
                    self.sleep(window * 2 + POLL * 2).await
                };
                let hit = scene.sprung(victim, wait).await?;
                self.director.learn(victim, during, hit).await?
            } else {
                self.sleep(self.up_to(window)).await.map(|()| None)?
            };
            if moment == When::InsideProcedure && has_ended.get() && hit.is_none() {
                self.played().moment = When::AfterProcedure;
            }
            if round.fault.is_at_call() && hit.is_none() {
                return Box::pin(self.strike_late(round, victim)).await;
            }
            self.inflict(round, victim, during, hit).await
        };
        tokio::join!(action, Box::pin(fault)).1.and(moved)
    }

    /// The victim came to no crash point of its moment, which has passed. It gets its fault at any call.
    async fn strike_late(&mut self, round: &Round, victim: usize) -> Result<(), End> {
        if matches!(self.played().moment, When::CatchUp | When::PeerCatchUp) {
            self.played().moment = When::Steady;
        }
        let mut hit = None;
        if round.load != Pressure::Quiet {
            let _awaited = Arc::clone(&self.steering().awaits_writes);
            let trap = self
                .director
                .aim
                .any_call(self.director.leader == Some(victim));
            self.scene().hosts.arm(victim, trap).await?;
            hit = self
                .director
                .sprung(victim, Moment::Load, self.patience() / 8)
                .await?;
        }
        self.inflict(round, victim, Moment::Load, hit).await
    }

    async fn strike_start(&mut self, round: &Round, victim: usize) -> Result<(), End> {
        let (scene, down) = (self.scene(), self.down(Part::Kill, vec![victim]).await);
        let mut prepared = self.director.cut(Vec::new()).await;
        self.director.doing[victim].0 = Moment::Recovery;
        if round.fault.is_at_call() && prepared.is_ok() {
            prepared = self.director.arm(victim, Moment::Recovery, Some(1)).await;
        }
        let fault = async {
            prepared?;
            let (board, mut hit) = (scene.life.board, None);
            if round.fault.is_at_call() {
                hit = scene
                    .sprung(
                        victim,
                        board.during_load(|state| !state.faults.contains_key(&down.id)),
                    )
                    .await?;
                hit = self.director.learn(victim, Moment::Recovery, hit).await?;
            }
            board
                .during_load(|state| !state.nodes[victim].is(Outage::Down))
                .await;
            // A server that exits meanwhile must be seen to fail by itself.
            if hit.is_none()
                && !(board
                    .sleep(self.up_to(self.director.aim.points.restart / 2))
                    .await
                    && scene.hosts.runs(victim).await)
            {
                self.played().fault = Blow::None;
                return Ok(());
            }
            self.inflict(round, victim, Moment::Recovery, hit).await
        };
        let ((), done) = tokio::join!(scene.end(&down), Box::pin(fault));
        if down.has_stayed_down.get() {
            return self
                .director
                .start_again(&down.fault.effect, &[victim])
                .await;
        }
        done
    }

    /// `hit` is where the victim is frozen.
    async fn inflict(
        &mut self,
        round: &Round,
        victim: usize,
        during: Moment,
        mut hit: Option<Hit>,
    ) -> Result<(), End> {
        if round.fault.is_at_call() && hit.is_none() {
            self.played().fault = if round.fault == Blow::PowerLossAtCall {
                Blow::PowerLoss
            } else {
                Blow::Kill
            };
        }
        for _ in 0..if round.length == Length::Repeated {
            3
        } else {
            1
        } {
            let lasts = if round.length == Length::Noticed {
                self.failover() * 3 / 2 + self.up_to(self.failover() * 3 / 2)
            } else {
                self.up_to(POLL / 2)
            };
            let (scene, surges) = (self.scene(), &self.steering().surges);
            // The burst has done its work once the fault is in force.
            let calm = async {
                scene
                    .within(POLL * u32::from(surges.is_on()), |_| false)
                    .await;
                surges.set(false);
            };
            let fault = async {
                if round.fault.harm().is_none() || !scene.group.contains(&victim) {
                    return self.disturb(round, victim, lasts).await;
                }
                self.director.downtime = lasts;
                self.director
                    .crash(victim, during, hit.take(), Then::WAIT)
                    .await
            };
            tokio::join!(calm, Box::pin(fault)).1?;
        }
        Ok(())
    }

    async fn disturb(&mut self, round: &Round, victim: usize, lasts: Duration) -> Result<(), End> {
        let (scene, begun) = (self.scene(), self.now());
        let Some(effect) = round
            .fault
            .effect(scene.life.shared.rng.borrow_mut().random())
        else {
            return Ok(());
        };
        if effect.nature().outage == Outage::Down {
            let down = self
                .down(
                    if round.fault == Blow::Stop {
                        Part::Stop
                    } else {
                        Part::Kill
                    },
                    vec![victim],
                )
                .await;
            scene.within(lasts, |_| false).await;
            return self.up(down, None).await;
        }
        let all = &scene.life.shared.faults;
        let entry = all
            .iter()
            .rposition(|fault| fault.effect.kind() == effect.kind())
            .expect("each has a template");
        // This bounds its lease, and the wait for a sync that may never come.
        let most = if round.fault == Blow::StalledDisk {
            self.failover()
        } else {
            self.patience() * 5
        };
        let fault = Fault {
            effect,
            lasts: most,
            ..all[entry].clone()
        };
        let name = Ingredient::Fault(round.fault).words().1;
        let (words, end) = narrate(&name, &self.nodes[victim].name, "was");
        self.director.tell(words.clone());
        let life = scene.begin((entry, &fault), vec![victim], words).await;
        let deposes = matches!(round.fault, Blow::Pause | Blow::Partition)
            && round.length == Length::Noticed
            && self.director.leader == Some(victim)
            && self.elects();
        // The load does not idle while there may be two leaders, or while its packets are the target.
        let needs_traffic = matches!(round.fault, Blow::Slow | Blow::Loss) && !round.load.is_thin();
        let _busy = (deposes || needs_traffic).then(|| Arc::clone(&self.steering().awaits_writes));
        if life.has_missed.get() {
            self.played().fault = Blow::None;
        } else if deposes
            && scene
                .await_writes(&[victim], self.patience(), &mut self.director.leader)
                .await
        {
            // The procedure may have deposed it already.
            if !matches!(round.moment, When::InsideProcedure | When::AfterProcedure) {
                self.round.failover = Some(self.now() - begun);
            }
            scene
                .within(self.up_to(self.failover() * 2), |_| false)
                .await;
        } else {
            scene.within(lasts, |_| false).await;
        }
        if round.length == Length::Noticed && !life.has_missed.get() {
            self.director.tell(end);
        }
        scene.end(&life).await;
        scene.within(POLL * 3 * u32::from(deposes), |_| false).await;
        scene.goes_on()
    }
}
