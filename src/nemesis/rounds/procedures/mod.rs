//! An operator's procedures. Each runs once when a round names it, and any of its steps can meet the round's fault.
//!
//! # Invariants
//!
//! 1. A step may fail under its fault. It is then repeated after healing, unless it has taken effect.
//! 2. Writes are demanded only of a healed cluster with all its members.
//! 3. A node is wiped only after it has left.
//! 4. A procedure that does not end makes the run untested.

mod damage;
mod maintenance;
mod members;
mod upgrades;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use super::cluster::Cluster;
use super::{Breach, End, Fault, Flaw, Load, Moment, NodeRole, POLL, Procedure, Round};
use crate::hosts::procedures::Act;
use crate::nemesis::backend::Backend;
use crate::nemesis::servers::Servers;

/// What the procedures of a cluster remember from round to round.
#[derive(Default)]
pub(super) struct State {
    pub outcome: Outcome,
    /// The nodes whose removal has taken effect, until they are started again. They excuse no failed start.
    pub removed: Vec<usize>,
    /// The node that is being added, and has not been started.
    pub joining: Option<usize>,
    /// The member that the present round has added, or given another version.
    pub changed: Option<usize>,
    /// The number of nodes that have joined. The first shows that the file's steps for that work.
    joined: usize,
    is_shrinking: bool,
    /// Whether the last wait for writes saw none.
    is_stalled: bool,
    /// The members that run the new version.
    upgraded: Vec<usize>,
    is_finalized: bool,
    damaged: Option<damage::Damaged>,
    /// How often each kind of file was damaged.
    wounds: BTreeMap<String, usize>,
}

/// What the last procedure tells the source of the rounds.
#[derive(Default)]
pub(super) struct Outcome {
    /// Why it did not take effect.
    pub error: Option<String>,
    /// What did not go as planned, although it went on.
    pub shortfall: Option<String>,
    /// Whether a further round would damage a kind of file for the first time.
    pub has_more: bool,
    /// What all its rounds have shown, if only the procedure knows that.
    pub summary: Option<String>,
}

/// A step that runs beside the round's fault.
pub(super) struct Step {
    /// The node that runs its command.
    pub node: usize,
    /// Whether the whole step runs under the fault. Otherwise the fault comes at some time within it.
    pub waits_for_fault: bool,
    pub may_begin: Cell<bool>,
    pub has_ended: Cell<bool>,
}

/// The result of a command, with the words for its failure.
type Done = Result<(), String>;

fn in_words(error: impl std::fmt::Display) -> String {
    format!("failed to {error}")
}

impl<B: Backend> Cluster<'_, B> {
    /// Carries out the round's procedure. If that does not take effect, the record of the round has none.
    pub(super) async fn proceed(&self, round: &Round) -> Result<(), End> {
        self.turn_to(Moment::InsideProcedure.of_points()).await?;
        let done = match &round.procedure {
            Procedure::None | Procedure::Actions | Procedure::RollingUpgrade => Ok(()),
            Procedure::Action(name) => {
                Box::pin(self.act(round, &Act::Action(name.clone()))).await?
            }
            Procedure::Backup => Box::pin(self.back_up(round)).await?,
            Procedure::Promotion => Box::pin(self.promote(round)).await.map(Ok)?,
            Procedure::Replace => Box::pin(self.replace(round)).await?,
            Procedure::Resize => Box::pin(self.resize(round)).await.map(Ok)?,
            Procedure::Damage | Procedure::Restart => Box::pin(self.damage(round)).await.map(Ok)?,
            Procedure::Upgrade
            | Procedure::FullUpgrade
            | Procedure::PartialRollback
            | Procedure::Rollback => Box::pin(self.change_version(round)).await?,
        };
        // A change of members has had its outage after each step.
        if done.is_ok()
            && round.victim == NodeRole::All
            && !matches!(round.procedure, Procedure::Replace | Procedure::Resize)
        {
            self.outage(round).await?;
        }
        if done.is_err() {
            let mut played = self.played();
            played.procedure = Procedure::None;
            if round.moment == Moment::InsideProcedure && !self.has_landed.get() {
                (played.fault, played.victim) = Default::default();
            }
            if round.moment.is_of_procedure() {
                played.moment = Moment::Steady;
            }
        }
        self.procedures.borrow_mut().outcome.error = done.err();
        Ok(())
    }

    /// Makes attempts until one succeeds. It gives up after four, once the timeout has passed. Each attempt gets its number, from 0.
    async fn repeat(
        &self,
        timeout: Duration,
        attempt: impl AsyncFn(u32) -> Result<Done, End>,
    ) -> Result<Done, End> {
        let (mut wait, mut number) = (self.wait(timeout), 0);
        loop {
            let done = Box::pin(attempt(number)).await?;
            if done.is_ok() || number >= 3 && wait.expiry(self.now()).is_some() {
                return Ok(done);
            }
            self.sleep(POLL * 3).await?;
            number += 1;
        }
    }

    /// Runs the command of a step on `node`, while the server of `worker` carries it out. The first attempt meets the round's fault.
    async fn step(
        &self,
        (round, attempt): (&Round, u32),
        act: &Act,
        [node, worker]: [usize; 2],
        command: impl Future<Output = Done>,
    ) -> Result<Done, End> {
        let has_fault = attempt == 0
            && round.moment == Moment::InsideProcedure
            && round.fault != Fault::None
            && round.victim != NodeRole::All;
        let victim = has_fault.then(|| self.victim_in_step(round, node, worker));
        let is_lasting = !round.fault.is_crash() && round.fault != Fault::Stop;
        let step = Step {
            node,
            waits_for_fault: victim
                .is_some_and(|victim| is_lasting && (victim != worker || !self.is_member(node))),
            may_begin: Cell::new(false),
            has_ended: Cell::new(false),
        };
        let fault = async {
            let done = match victim {
                Some(victim) => Box::pin(self.strike(round, victim, Some(&step))).await,
                None => self.goes_on(),
            };
            self.board.change(|_| step.may_begin.set(true));
            done
        };
        let run = async {
            self.board.until(|_| step.may_begin.get()).await;
            if step.waits_for_fault {
                self.until_applied().await;
            }
            self.goes_on()?;
            self.tell(format!("{} ran {act}", self.name(node)));
            // Online maintenance goes wrong when writes overtake it.
            let _busy = self.steering.request(match round.load {
                Load::Steady | Load::Large => Load::Awaited,
                own => own,
            });
            Ok::<_, End>(Box::pin(command).await)
        };
        let run = async {
            let done = run.await;
            self.board.change(|_| step.has_ended.set(true));
            done
        };
        let (struck, done) = tokio::join!(biased; fault, run);
        let done = struck.and(done)?;
        if done.is_err() && round.moment == Moment::InsideProcedure {
            self.tell(format!("{act} failed, so its outcome is unknown"));
        }
        // No node takes writes until a promotion has succeeded.
        if *act != Act::Promote
            && (has_fault || done.is_err() && round.moment == Moment::InsideProcedure)
        {
            self.recover().await?;
        }
        Ok(done)
    }

    /// A crash goes to the server that does the work if that has the victim's role. Another fault spares the step's own nodes.
    fn victim_in_step(&self, round: &Round, node: usize, worker: usize) -> usize {
        let role = if self.leader.get() == Some(worker) {
            NodeRole::Leader
        } else {
            NodeRole::Follower
        };
        let victim = match round.fault.is_crash() && round.victim == role {
            true => worker,
            false => self.choose(round.victim, &[node, worker]),
        };
        // A node that is leaving may exit at any time, so only its network can be disturbed.
        let may_exit = !self.roster.has(victim) && round.fault != Fault::Partition;
        self.spare_outdated(if may_exit { worker } else { victim })
    }

    /// Runs a step of the system file, for which `leader` is the leader.
    async fn take(&self, act: &Act, node: usize, leader: usize) -> Done {
        self.steps
            .take(act, &self.hosts.nodes()[node], leader)
            .await
            .map_err(in_words)
    }

    /// Heals the partition, and has the clients read. A cluster that lacks a member need not take writes.
    async fn recover(&self) -> Result<(), End> {
        self.heal().await?;
        self.steering.read_back.ask();
        let has_writes = self.await_writes(&[], None, self.timeout()).await;
        self.procedures.borrow_mut().is_stalled = !has_writes;
        self.goes_on()
    }

    fn has_writes(&self) -> bool {
        !self.procedures.borrow().is_stalled
    }

    /// Crashes all members at once, and starts them again.
    async fn outage(&self, round: &Round) -> Result<(), End> {
        self.restart(round.fault, self.all_members(), Duration::ZERO)
            .await?;
        self.recover().await
    }

    /// From now on an exit of this node is no crash, and nothing is expected of it.
    async fn dismiss(&self, node: usize) {
        self.hosts.may_exit(self.spot(node)).await;
        self.roster.absent().insert(node);
    }

    /// Kills the processes of a dismissed node. They may have ended by themselves.
    async fn halt(&self, node: usize) -> Result<(), End> {
        self.members.borrow_mut().retain(|other| *other != node);
        Ok(self.hosts.halt(node).await?)
    }

    /// Starts the processes of a dismissed node, and waits until it is ready.
    async fn launch(&self, node: usize) -> Done {
        self.hosts.launch(node).await.map_err(in_words)
    }

    fn admit(&self, node: usize) {
        let mut members = self.members.borrow_mut();
        if let Err(place) = members.binary_search(&node) {
            members.insert(place, node);
        }
    }

    /// Ends the rounds half-way through a procedure, without blaming the system.
    fn give_up(&self, why: String) -> End {
        let mut results = self.results.borrow_mut();
        (results.untested, results.is_unfinished) = (Some(why), true);
        End::Over
    }

    /// Ends the rounds with a violation of the claim `procedures`.
    fn breach(&self, anomaly: Flaw, mut because: Vec<String>) -> End {
        if let Some(last) = because.last_mut().filter(|_| self.settings.upgrades()) {
            *last += " That was the old version, before the upgrade.";
        }
        let at_ms = self.stamp();
        self.results.borrow_mut().breaches.push(Breach {
            anomaly,
            at_ms,
            because,
        });
        // The time for recovery has passed already, so the audit need not wait again.
        self.shared.has_lost_node.set(true);
        End::Over
    }
}
