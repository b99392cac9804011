//! Takes nodes down, and starts them again.
//!
//! A server may not get ready without its peers, so a round never just waits for a start. It goes on beside it.

use std::time::Duration;

use rand::RngExt;

use super::Cluster;
use super::writes::has_started;
use crate::hosts::agent::files::{Hit, Survival};
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::board::State;
use crate::nemesis::effects::{Effect, Outage};
use crate::nemesis::rounds::{Crash, End, Fault, Moment, POLL};
use crate::nemesis::scheduler::Life;
use crate::nemesis::servers::Servers;

/// How long a server goes on after an I/O error.
const AFTER_ERROR: Duration = Duration::from_millis(150);

/// A crash, and the way in which its victim comes back.
#[derive(Clone, Copy)]
pub(crate) struct Crashing {
    pub victim: usize,
    pub fault: Fault,
    pub during: Moment,
    pub quorum: Quorum,
    pub downtime: Duration,
    /// How many more times the victim may crash before it serves, and the time after which it does not.
    pub chain: (usize, Duration),
}

/// What happens to the quorum while a victim is down.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quorum {
    /// It stays as it is, and must take writes again.
    Stays,
    /// The partitioned minority takes the place of the victim's peers, and clients read through the victim.
    Moves,
    /// It has moved in an earlier crash of the chain.
    HasMoved,
    /// It stays as it is, and need not take writes, since the round has more to do first.
    Waits,
}

impl Crashing {
    pub(crate) fn new(victim: usize, (fault, during): (Fault, Moment), quorum: Quorum) -> Self {
        Self {
            victim,
            fault,
            during,
            quorum,
            downtime: Duration::ZERO,
            chain: (0, Duration::ZERO),
        }
    }
}

impl<'a, B: Backend> Cluster<'a, B> {
    /// Crashes the victim, which is frozen at `hit`, and starts it again.
    pub(crate) async fn crash(&self, mut plan: Crashing, hit: Option<Hit>) -> Result<(), End> {
        let (victim, crash) = (plan.victim, self.prepare_crash(plan, hit).await?);
        let (fault, survival) = self.loss_of(&crash);
        let adjust = |scheduled: &mut crate::nemesis::fault::Fault| {
            if let Effect::PowerLoss(loss) = &mut scheduled.effect {
                loss.survival = Some(survival);
            }
        };
        let moves = plan.quorum == Quorum::Moves;
        let next = if moves {
            self.rest_of_quorum(victim)
        } else {
            Vec::new()
        };
        let (down, new, counted) = tokio::join!(
            self.inject(fault, vec![victim], crash.to_string(), adjust),
            self.isolate(next.clone(), self.quorums.resets.get()),
            self.count()
        );
        if crash.was_leader {
            self.note_doing(&self.others(&[]), Moment::Election);
        }
        let mut old = None;
        if moves {
            self.note_move(&next);
            plan.quorum = if new.is_some() {
                Quorum::HasMoved
            } else {
                Quorum::Stays
            };
            old = self.partition.replace(new);
        }
        if down.nodes.borrow().is_empty() {
            // The load has ended first, so the victim is still frozen.
            let released = self.hosts.release(victim, false).await;
            tokio::join!(self.undo(old), down.end_part());
            return released.map_err(End::from).and(Err(End::Over));
        }
        if crash.by == Fault::DiskError {
            self.hosts.has_exited(victim).await;
        }
        self.tell(crash.to_string());
        self.tally.borrow_mut().crashes.push(Crash {
            fault_id: down.id,
            ..crash
        });
        let ((), done) = tokio::join!(self.undo(old), Box::pin(self.come_back(down, plan)));
        counted.and(done)
    }

    /// Returns the record of the crash. For an I/O error, it first lets the frozen call fail.
    async fn prepare_crash(&self, plan: Crashing, hit: Option<Hit>) -> Result<Crash, End> {
        let Crashing { victim, during, .. } = plan;
        let by = match plan.fault {
            Fault::DiskError if hit.is_some() => Fault::DiskError,
            // A power loss can undo nothing if the server has no files.
            _ if hit.is_none() && self.aim.borrow().points.sites().is_empty() => Fault::Kill,
            fault => fault.at_no_call(),
        };
        if by == Fault::DiskError && self.goes_on().is_ok() {
            self.hosts.may_exit(self.spot(victim)).await;
            self.tally
                .borrow_mut()
                .first_error_ms
                .get_or_insert(self.stamp());
            self.hosts.release(victim, true).await?;
            // Outside the load, the server needs more time to act on what it has not stored.
            self.board
                .sleep(AFTER_ERROR * if during == Moment::Steady { 1 } else { 6 })
                .await;
        }
        let (node, was_leader) = (
            self.name(victim).to_owned(),
            self.leader.get() == Some(victim),
        );
        Ok(Crash {
            fault_id: 0,
            node,
            was_leader,
            by,
            during,
            at: hit,
            broke_start: false,
        })
    }

    /// Returns the fault that ends the server, and what survives if that is a power loss.
    /// The first power loss at a point keeps the names of files and loses their data, which exposes the most.
    fn loss_of(&self, crash: &Crash) -> (Fault, Survival) {
        let site = |crash: &Crash| crash.at.as_ref().map(Hit::site);
        let is_first = crash.at.is_some()
            && self
                .tally
                .borrow()
                .crashes
                .iter()
                .all(|other| site(other) != site(crash));
        let mut rng = self.rng();
        match (crash.by, rng.random_range(0..4)) {
            (Fault::DiskError, _) if self.shared.survives_power_loss => {
                (Fault::PowerLoss, Survival::Nothing)
            }
            (Fault::DiskError, _) => (Fault::Kill, Survival::Nothing),
            (by, _) if crash.during == Moment::TornWrite => (by, Survival::Torn),
            (by, drawn) if is_first || drawn == 0 => (by, Survival::Names),
            (by, 1) => (by, Survival::Random(rng.random())),
            (by, _) => (by, Survival::Nothing),
        }
    }

    /// Starts the nodes that are down. In a chain, the victim crashes again at its next crash point.
    pub(crate) async fn come_back(&self, down: Life<'a, B>, plan: Crashing) -> Result<(), End> {
        let (
            Crashing {
                victim,
                during,
                chain: (left, end),
                ..
            },
            id,
        ) = (plan, down.id);
        // A trap would also take the calls of the recovery, and that crash could repair what the last one has left. So the victim
        // first starts without a trap, behind a partition that keeps it from catching up.
        let was_at_point = self
            .tally
            .borrow()
            .crashes
            .last()
            .is_some_and(|crash| crash.at.is_some());
        let recovers_first = left > 0 && during == Moment::CatchUp && was_at_point;
        let apart = self
            .isolate(Vec::from_iter(recovers_first.then_some(victim)), true)
            .await;
        let arm = async || {
            self.note_doing(&[victim], during);
            self.arm(&[victim], (plan.fault, during), Some(left)).await
        };
        self.note_doing(&[victim], Moment::Start);
        let mut armed = if left > 0 && !recovers_first {
            arm().await
        } else {
            Ok(())
        };
        let serve = async {
            if recovers_first {
                self.until_process_exists(victim).await;
                let restart = self.aim.borrow().points.restart.max(POLL * 2);
                self.within(restart, |state| has_started(state, Some(id)))
                    .await;
                armed = self.count().await.and(arm().await);
                self.undo(apart).await;
            }
            armed?;
            self.steering.read_back.ask();
            if left > 0
                && let hit @ Some(_) = self
                    .await_trap_before_service(victim, during, Some(id))
                    .await?
            {
                self.until_process_exists(victim).await;
                self.has_landed.set(true);
                let chain = (if self.now() < end { left - 1 } else { 0 }, end);
                return Box::pin(self.crash(Crashing { chain, ..plan }, hit)).await;
            }
            match plan.quorum {
                Quorum::Moves | Quorum::HasMoved => self.read_back().await,
                Quorum::Stays => self.settle().await.map(drop),
                Quorum::Waits => Ok(()),
            }
        };
        let took = self
            .start_beside(vec![(down, plan.downtime)], serve)
            .await?;
        if left == 0 {
            self.aim.borrow_mut().points.restart = took;
        }
        Ok(())
    }

    pub(crate) async fn until_process_exists(&self, node: usize) {
        self.board
            .during_load(|state| !state.nodes[node].is(Outage::Down))
            .await;
    }

    /// Stops these nodes, kills them or cuts their power. The caller must [start](Self::start_beside) them again.
    pub(crate) async fn take_down(&self, fault: Fault, nodes: Vec<usize>) -> Life<'a, B> {
        let is_outage = nodes.len() == self.all_members().len();
        let (who, was) = match nodes[..] {
            [node] => (self.name(node), "was"),
            _ => ("all members", "were"),
        };
        let name = fault.kind().map_or("", |kind| kind.row().name);
        let words = crate::nemesis::narration::narrate(name, who, was).0;
        self.tell(words.clone());
        let down = self.inject(fault, nodes, words, |_| ()).await;
        self.results
            .borrow_mut()
            .outages
            .extend(is_outage.then_some(down.id));
        down
    }

    pub(crate) async fn restart(
        &self,
        fault: Fault,
        nodes: Vec<usize>,
        downtime: Duration,
    ) -> Result<(), End> {
        let down = self.take_down(fault, nodes).await;
        self.start_beside(vec![(down, downtime)], async { Ok(()) })
            .await
            .map(drop)
    }

    /// Starts the nodes of each fault after its downtime, while `meanwhile` runs. Returns how long the slowest start took.
    pub(crate) async fn start_beside(
        &self,
        downs: Vec<(Life<'a, B>, Duration)>,
        meanwhile: impl Future<Output = Result<(), End>>,
    ) -> Result<Duration, End> {
        let starts = ask_all(&downs, async |(down, downtime)| {
            self.pause(*downtime).await;
            let begun = self.now();
            down.end_part().await;
            self.now() - begun
        });
        let others = async {
            meanwhile.await?;
            let are_ready = |state: &State| {
                downs
                    .iter()
                    .all(|(down, _)| has_started(state, Some(down.id)))
            };
            if !self.within(self.timeout() * 3 / 2, are_ready).await {
                self.heal().await?;
            }
            Ok(())
        };
        let (took, done): (_, Result<(), End>) = tokio::join!(Box::pin(starts), Box::pin(others));
        let took = took.into_iter().max().unwrap_or_default();
        if downs.iter().all(|(down, _)| !down.has_stayed_down.get()) {
            return done.map(|()| took);
        }
        for crash in &mut self.tally.borrow_mut().crashes {
            let mut downs = downs.iter();
            crash.broke_start |=
                downs.any(|(down, _)| down.id == crash.fault_id && down.has_stayed_down.get());
        }
        let nodes = Vec::from_iter(
            downs
                .iter()
                .flat_map(|(down, _)| down.nodes.borrow().clone()),
        );
        Box::pin(self.start_again(&downs[0].0.fault.effect, &nodes))
            .await
            .map(|()| took)
    }

    /// Gives nodes that did not start another attempt in a healed cluster, since they may have needed a peer.
    async fn start_again(&self, effect: &Effect, nodes: &[usize]) -> Result<(), End> {
        let first_refusal = async || {
            let all = ask_all(nodes, |node| {
                self.hosts.start_again(effect, self.spot(*node))
            })
            .await;
            let all = all.into_iter().collect::<Result<Vec<bool>, _>>()?;
            Ok::<_, End>(all.iter().position(|runs| !runs).map(|at| nodes[at]))
        };
        drop(self.heal().await);
        let (mut refusing, joining) = (first_refusal().await?, self.procedures.borrow().joining);
        // A server may exit unless it reaches every configured member. That member may not get ready before the others run.
        if let Some(joining) = joining.filter(|_| refusing.is_some()) {
            tokio::select! {
                _ = self.hosts.launch(joining) => {}
                _ = self.board.sleep(self.timeout() / 2) => {}
            }
            refusing = first_refusal().await?;
            self.hosts.halt(joining).await?;
        }
        if let Some(node) = refusing {
            let removed = self.procedures.borrow().removed.clone();
            self.hosts
                .note_refusal(effect, self.spot(node), &removed)
                .await?;
            self.tally.borrow_mut().refused_torn = self.hosts.was_torn(node);
            return Err(End::Over);
        }
        self.shared.has_lost_node.set(false);
        self.settle().await.map(drop)
    }
}
