//! Brings the moment of a round about, and injects the round's fault there.

use std::time::Duration;

use rand::RngExt;

use super::absence::LONG_LAG;
use super::cluster::{Cluster, Crashing, Quorum};
use super::procedures::Step;
use super::{Aftermath, End, Fault, Ingredient, Length, Load, Moment, NodeRole, POLL, Round};
use crate::hosts::agent::files::Hit;
use crate::nemesis::backend::Backend;
use crate::nemesis::narration::narrate;
use crate::nemesis::scheduler::Life;
use crate::nemesis::servers::Servers;

/// The fewest and the most crashes of a chain. Its restarts are nested, so this also bounds the stack.
const CHAIN: (usize, usize) = (3, 20);

impl<'a, B: Backend> Cluster<'a, B> {
    /// Injects the round's fault. If it is to come inside a `step`, this also says when that step may begin.
    pub(super) async fn strike(
        &self,
        round: &Round,
        victim: usize,
        step: Option<&Step>,
    ) -> Result<(), End> {
        let leader = self
            .leader
            .get()
            .filter(|leader| *leader != victim && self.elects());
        let moment = match round.moment {
            _ if round.fault == Fault::None => return Ok(()),
            Moment::Election if leader.is_none() => Moment::Steady,
            Moment::CatchUp | Moment::PeerCatchUp if self.partitioned().is_empty() => {
                Moment::Steady
            }
            moment => moment,
        };
        self.steering.event.set(true);
        if round.fault == Fault::CutTransfer {
            return Box::pin(self.cut_transfer(victim)).await;
        }
        // TCP has backed off after a long lag, so a chain in a catch-up also begins with a restart, which makes the victim connect.
        let is_chain = moment == Moment::CatchUp && round.length == Length::Chained;
        if round.quorum && (moment == Moment::Start || is_chain) {
            return self
                .crash(self.chain(round, victim, moment, Quorum::Moves), None)
                .await;
        } else if moment == Moment::Start {
            let down = self.take_down(Fault::Kill, vec![victim]).await;
            return Box::pin(self.strike_start(round, victim, down)).await;
        }
        let (during, mut victims) = (moment.of_points(), vec![victim]);
        if round.fault.is_at_call() {
            victims.extend(
                self.connected(&[victim])
                    .into_iter()
                    .filter(|_| round.victim == NodeRole::Any),
            );
            let is_of_load = matches!(during, Moment::CatchUp | Moment::TornWrite);
            self.turn_to(if is_of_load { Moment::Steady } else { during })
                .await?;
            let all = (during == Moment::Compaction).then_some(usize::MAX);
            self.arm(&victims, (round.fault, during), all).await?;
        }
        let moved = match (moment, leader) {
            (Moment::Election, Some(leader)) => {
                let nodes = [vec![leader], self.connected(&[victim, leader])].concat();
                self.partition(self.minority(nodes)).await
            }
            (Moment::CatchUp, _) if round.quorum => {
                self.partition(self.rest_of_quorum(victim)).await
            }
            (Moment::CatchUp | Moment::PeerCatchUp, _) => self.partition(Vec::new()).await,
            _ => Ok(()),
        };
        step.inspect(|step| self.board.change(|_| step.may_begin.set(true)));
        let done = match round.fault.is_at_call() {
            true => Box::pin(self.strike_at_call(round, moment, &victims, step)).await,
            false => Box::pin(self.strike_at_random(round, moment, victim, step)).await,
        };
        moved.and(done)
    }

    /// Returns how soon after the beginning of a moment its fault comes.
    fn window(&self, moment: Moment) -> Duration {
        match moment {
            Moment::InsideProcedure => POLL / 3,
            Moment::CatchUp | Moment::PeerCatchUp => POLL * 2,
            Moment::Election => self.failover(),
            _ => Duration::ZERO,
        }
    }

    fn failover(&self) -> Duration {
        self.failover
            .get()
            .unwrap_or(self.timeout() / 8)
            .min(self.timeout())
    }

    /// Corrects the record of the round. A procedure has several steps, and one fault that came as planned counts for all of them.
    fn note_fault(&self, round: &Round, fault: Fault, moment: Moment) {
        if !self.has_landed.get() && round.fault != Fault::None {
            self.has_landed
                .set((fault, moment) == (round.fault, round.moment));
            let mut played = self.played();
            (played.fault, played.moment) = (fault, moment);
        }
    }

    /// The same for a crash that was to come at a call.
    fn note_crash(&self, round: &Round, hit: Option<&Hit>, moment: Moment) {
        let fault = hit.map_or(round.fault.at_no_call(), |_| round.fault);
        self.note_fault(round, fault, moment);
    }

    async fn strike_at_random(
        &self,
        round: &Round,
        mut moment: Moment,
        victim: usize,
        step: Option<&Step>,
    ) -> Result<(), End> {
        if step.is_none_or(|step| !step.waits_for_fault) {
            self.sleep(self.up_to(self.window(moment))).await?;
        }
        if step.is_some_and(|step| step.has_ended.get()) {
            moment = Moment::AfterProcedure;
        }
        self.note_fault(round, round.fault, moment);
        self.inflict(round, (victim, None), moment.of_points(), step)
            .await
    }

    /// The traps of the victims are set.
    async fn strike_at_call(
        &self,
        round: &Round,
        moment: Moment,
        victims: &[usize],
        step: Option<&Step>,
    ) -> Result<(), End> {
        let (during, has_hit) = (
            moment.of_points(),
            self.tally
                .borrow()
                .crashes
                .iter()
                .any(|crash| crash.at.is_some()),
        );
        // A point that the trial names gets more time, and so does a server that has reached none in the first round.
        let is_rare =
            self.settings.point.is_some() || !has_hit && self.results.borrow().rounds.len() > 1;
        let long = self.timeout() * if is_rare { 8 } else { 3 } / 12;
        let (victim, hit) = match moment {
            Moment::Compaction => self.await_trap(victims, during, self.fill_logs()).await?,
            Moment::TornWrite => self.await_trap(victims, during, self.pause(long)).await?,
            Moment::Steady if round.quorum => self.await_trap_under_load(victims, long).await?,
            _ if round.quorum => (
                victims[0],
                self.await_trap_before_service(victims[0], during, None)
                    .await?,
            ),
            _ => {
                let wait = async {
                    self.board
                        .during_load(|_| step.is_none_or(|step| step.has_ended.get()))
                        .await;
                    self.pause((self.window(moment) + POLL) * 2).await;
                };
                self.await_trap(victims, during, wait).await?
            }
        };
        if hit.is_some() || round.quorum && moment == Moment::Steady && !has_hit {
            self.note_crash(round, hit.as_ref(), moment);
            if moment == Moment::TornWrite {
                self.set_load(round.load);
            }
            return self.inflict(round, (victim, hit), during, step).await;
        }
        if !round.quorum {
            return self.strike_late(round, victim, moment).await;
        }
        self.note_fault(round, Fault::None, moment);
        self.settle().await.map(drop)
    }

    /// Keeps the load heavy while the server takes large values, since a log rolls after a number of bytes however long that takes.
    async fn fill_logs(&self) {
        let (written, end) = (
            &self.directory.large_written,
            self.now() + self.settings.longest(),
        );
        let load = if self.directory.large_kb.get() > 0 {
            Load::Large
        } else {
            Load::Burst
        };
        let (_heavy, mut before) = (self.steering.request(load), written.get());
        self.pause(self.timeout()).await;
        while std::mem::replace(&mut before, written.get()) < before && self.now() < end {
            self.pause(self.timeout() / 4).await;
        }
    }

    /// The moment has passed without a crash point of its own, so the victim crashes at the next call of the load.
    async fn strike_late(&self, round: &Round, victim: usize, moment: Moment) -> Result<(), End> {
        let mut hit = None;
        if round.load != Load::Quiet {
            let _awaited = self.steering.request(Load::Awaited);
            let trap = self
                .aim
                .borrow_mut()
                .any_call(self.leader.get() == Some(victim));
            self.hosts.arm(victim, trap).await?;
            (_, hit) = self
                .await_trap(&[victim], Moment::Steady, self.pause(self.timeout() / 8))
                .await?;
        }
        let moment = match moment {
            Moment::InsideProcedure => Moment::AfterProcedure,
            Moment::CatchUp | Moment::PeerCatchUp => Moment::Steady,
            other => other,
        };
        self.note_crash(round, hit.as_ref(), moment);
        self.inflict(round, (victim, hit), Moment::Steady, None)
            .await
    }

    /// Plans crashes at the points of a start or a catch-up. A chain may overrun the trial's time, since a long lag is too costly to waste.
    fn chain(&self, round: &Round, victim: usize, during: Moment, quorum: Quorum) -> Crashing {
        let first = self.results.borrow().rounds_begun_ms[0];
        let left = self
            .settings
            .longest()
            .saturating_sub(Duration::from_millis(self.stamp() - first));
        let time = left
            + if during == Moment::CatchUp {
                LONG_LAG
            } else {
                self.timeout()
            };
        let fitting = time.as_millis() / self.aim.borrow().points.restart.as_millis().max(1);
        let count = match round.length {
            Length::Chained => usize::try_from(fitting)
                .unwrap_or(CHAIN.1)
                .clamp(CHAIN.0, CHAIN.1),
            Length::Repeated => 3,
            Length::Brief | Length::Noticed => 1,
        };
        Crashing {
            chain: (count, self.now() + time),
            ..Crashing::new(victim, (round.fault, during), quorum)
        }
    }

    /// Starts the nodes that are down, and injects the round's fault while the victim starts.
    pub(super) async fn strike_start(
        &self,
        round: &Round,
        victim: usize,
        down: Life<'a, B>,
    ) -> Result<(), End> {
        let healed = self.heal().await;
        if round.fault.is_at_call() {
            let done = self
                .come_back(
                    down,
                    self.chain(round, victim, Moment::Start, Quorum::Waits),
                )
                .await;
            self.note_fault(round, Fault::None, round.moment);
            return healed.and(done);
        }
        self.note_doing(&[victim], Moment::Start);
        let fault = async {
            self.until_process_exists(victim).await;
            let restart = self.aim.borrow().points.restart;
            // A server that exits meanwhile must be seen to fail by itself.
            if round.fault != Fault::None
                && self.board.sleep(self.up_to(restart / 2)).await
                && self.hosts.runs(victim).await
            {
                self.note_fault(round, round.fault, round.moment);
                return self
                    .inflict(round, (victim, None), Moment::Start, None)
                    .await;
            }
            self.note_fault(round, Fault::None, round.moment);
            Ok(())
        };
        healed.and(
            self.start_beside(vec![(down, Duration::ZERO)], fault)
                .await
                .map(drop),
        )
    }

    /// Injects the fault for its length, and undoes it. `hit` is where the victim is frozen.
    async fn inflict(
        &self,
        round: &Round,
        (victim, mut hit): (usize, Option<Hit>),
        during: Moment,
        step: Option<&Step>,
    ) -> Result<(), End> {
        let quorum = match (round.quorum, round.aftermath) {
            (false, _) => Quorum::Waits,
            (true, Aftermath::Nothing) => Quorum::Moves,
            (true, _) => Quorum::Stays,
        };
        if step.is_none() {
            self.subject.set(victim);
        }
        for _ in 0..if round.length == Length::Repeated {
            3
        } else {
            1
        } {
            let lasts = match round.length {
                Length::Noticed => self.failover() * 3 / 2 + self.up_to(self.failover() * 3 / 2),
                _ if round.quorum => Duration::ZERO,
                _ => self.up_to(POLL / 2),
            };
            let fault = async {
                if round.fault.is_crash() && self.is_member(victim) {
                    let plan = Crashing {
                        downtime: lasts,
                        ..Crashing::new(victim, (round.fault, during), quorum)
                    };
                    self.crash(plan, hit.take()).await
                } else if round.fault.is_crash() || round.fault == Fault::Stop {
                    self.restart(round.fault.at_no_call(), vec![victim], lasts)
                        .await
                } else {
                    self.disturb(round, victim, lasts, step).await
                }
            };
            // A burst has done its work once the fault is in force.
            let calm = async {
                if round.load == Load::Burst {
                    self.pause(POLL).await;
                    self.set_load(Load::Steady);
                }
            };
            tokio::join!(biased; Box::pin(fault), calm).0?;
        }
        Ok(())
    }

    async fn begin_disturbance(
        &self,
        fault: Fault,
        victim: usize,
        words: String,
        step: Option<&Step>,
    ) -> Life<'a, B> {
        let is_ahead = self.rng().random();
        // A node that is no member stays with the victim, so that its request reaches a leader that cannot commit it.
        let outsider = step
            .map(|step| step.node)
            .filter(|node| fault == Fault::Partition && !self.is_member(*node));
        let leads = self.leader.get() == Some(victim);
        let nodes = Vec::from_iter([victim].into_iter().chain(outsider.filter(|_| leads)));
        let adjust = |scheduled: &mut crate::nemesis::fault::Fault| {
            scheduled.effect = fault.effect(is_ahead).expect("it is a fault");
            // This bounds its lease, and the wait for a sync that may never come.
            scheduled.lasts = if fault == Fault::StalledDisk {
                self.failover()
            } else {
                self.timeout() * 5
            };
        };
        self.inject(fault, nodes, words, adjust).await
    }

    /// Injects a fault that leaves the victim's processes alive, and undoes it.
    async fn disturb(
        &self,
        round: &Round,
        victim: usize,
        lasts: Duration,
        step: Option<&Step>,
    ) -> Result<(), End> {
        let (fault, begun) = (round.fault, self.now());
        let (words, end) = narrate(
            &Ingredient::Fault(fault).words().1,
            self.name(victim),
            "was",
        );
        self.tell(words.clone());
        let leads = self.leader.get() == Some(victim);
        let life = self.begin_disturbance(fault, victim, words, step).await;
        let deposes = matches!(fault, Fault::Pause | Fault::Partition)
            && round.length == Length::Noticed
            && leads
            && self.elects();
        // The load does not idle while there may be two leaders, or while its packets are the target.
        let needs_traffic = matches!(fault, Fault::Slow | Fault::Loss)
            && !matches!(round.load, Load::Quiet | Load::Trickle);
        let _awaited = (deposes || needs_traffic).then(|| self.steering.request(Load::Awaited));
        // Half of a cluster cannot elect a leader.
        let limit = if self.size() > 2 {
            self.timeout()
        } else {
            self.timeout() / 4
        };
        if life.has_missed.get() {
            self.played().fault = Fault::None;
        } else if deposes && self.await_writes(&[victim], None, limit).await {
            // A procedure may have deposed it already.
            if !round.moment.is_of_procedure() {
                self.failover.set(Some(self.now() - begun));
            }
            // Leases and sessions get time to expire. A step only needs the failover.
            self.pause(self.up_to(self.failover() * 2 * u32::from(step.is_none())))
                .await;
        } else {
            self.pause(lasts).await;
            let step = step.filter(|step| step.waits_for_fault && fault != Fault::StalledDisk);
            self.within(self.timeout() / 4, |_| {
                step.is_none_or(|step| step.has_ended.get())
            })
            .await;
        }
        if (round.length == Length::Noticed || step.is_some()) && !life.has_missed.get() {
            self.tell(end);
        }
        life.end_part().await;
        self.pause(POLL * 3 * u32::from(deposes && step.is_none()))
            .await;
        self.goes_on()
    }
}
