//! The cluster as a round sees it: its members, its leader, and the faults that begin and end on demand.
//!
//! All parts of a round run on one thread and may overlap, as a fault overlaps a step. So the state is in cells, and no borrow
//! is held across an `await`.

mod health;
mod restarts;
mod traps;
mod writes;

use std::cell::{Cell, OnceCell, RefCell, RefMut};
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

pub(super) use self::restarts::{Crashing, Quorum};
use self::writes::Quorums;
use super::points::Aim;
use super::{End, Fault, Load, Moment, Results, Round, Rounds, Tally, Told, elections, procedures};
use crate::hosts::procedures::Procedures;
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::board::{Board, Role, Spot, Stage, State};
use crate::nemesis::fault::{self, Reaction};
use crate::nemesis::on_hosts::offered;
use crate::nemesis::scheduler::{Life, Shared};
use crate::nemesis::servers::Servers;
use crate::systems::roster::Roster;
use crate::systems::routing::Directory;
use crate::systems::steering::{Request, Steering};
use crate::wait::Wait;

/// Returns a scheduled fault for each [`Fault`] that a round can inject. The scheduler appends them to the faults of the trial.
pub(in crate::nemesis) fn templates(faults: &[fault::Fault], lasts: Duration) -> Vec<fault::Fault> {
    let first = faults.iter().find(|fault| fault.effect.rounds().is_some());
    let template = |fault: &Fault| {
        Some(fault::Fault {
            effect: fault.effect(true)?,
            target: None,
            lasts,
            reaction: Reaction::default(),
            ..first?.clone()
        })
    };
    Fault::DRAWN.iter().filter_map(template).collect()
}

pub(super) struct Cluster<'a, B: Backend> {
    /// The fault of the trial whose rounds these are.
    pub life: &'a Life<'a, B>,
    pub settings: &'a Rounds,
    pub shared: &'a Shared,
    pub board: &'a Board,
    pub hosts: &'a B::Servers,
    pub steps: &'a dyn Procedures,
    pub directory: &'a Directory,
    pub steering: &'a Steering,
    pub roster: &'a Roster,
    pub shard: usize,
    /// The members of that shard whose servers should run.
    pub members: RefCell<Vec<usize>>,
    pub leader: Cell<Option<usize>>,
    /// The partition that stays in force until a round moves or heals it.
    partition: RefCell<Option<Life<'a, B>>>,
    quorums: Quorums,
    pub aim: RefCell<Aim<'a>>,
    /// What each node has been doing since its crash points were last counted, and whether it was the leader.
    doing: RefCell<Vec<(Moment, bool)>>,
    /// Whether the replicas were equal before the first fault, so that they can be compared after each round.
    compares: OnceCell<bool>,
    /// How long the last failover took.
    pub failover: Cell<Option<Duration>>,
    /// The present round's change to the load.
    load: RefCell<Option<Request<'a>>>,
    /// The node that the aftermath of the present round takes.
    pub subject: Cell<usize>,
    /// Whether the fault of the present round has come as planned at least once.
    pub has_landed: Cell<bool>,
    pub procedures: RefCell<procedures::State>,
    pub elections: RefCell<elections::Learnt>,
    pub tally: RefCell<Tally>,
    pub results: RefCell<Results>,
}

impl<'a, B: Backend> Cluster<'a, B> {
    pub(super) fn new(life: &'a Life<'a, B>, settings: &'a Rounds) -> Result<Self, Failure> {
        let (shared, hosts) = (life.shared, offered(life.backend.servers(), "files")?);
        let (layout, directory) = (&shared.layout, &*shared.directory);
        let shard = life.fault.shard.map_or(layout.focus, |shard| shard - 1);
        let mut members = layout.groups().swap_remove(shard);
        members.retain(|node| directory.roster.has(*node));
        Ok(Self {
            life,
            settings,
            shared,
            board: life.board,
            hosts,
            steps: offered(hosts.procedures(), "steps")?,
            directory,
            steering: &directory.steering,
            roster: &directory.roster,
            shard,
            quorums: Quorums::new(settings, members.len()),
            subject: Cell::new(members[0]),
            members: RefCell::new(members),
            leader: Cell::default(),
            partition: RefCell::default(),
            aim: RefCell::new(Aim::new(settings)),
            doing: RefCell::new(vec![(Moment::Steady, false); layout.nodes.len()]),
            compares: OnceCell::new(),
            failover: Cell::default(),
            load: RefCell::default(),
            has_landed: Cell::default(),
            procedures: RefCell::default(),
            elections: RefCell::default(),
            tally: RefCell::default(),
            results: RefCell::default(),
        })
    }

    pub(super) fn now(&self) -> Duration {
        self.board.now()
    }

    /// Returns the present time in milliseconds since the run began.
    pub(super) fn stamp(&self) -> u64 {
        self.life.stamp(self.now())
    }

    pub(super) fn timeout(&self) -> Duration {
        self.settings.timeout()
    }

    pub(super) fn rng(&self) -> RefMut<'_, ChaCha8Rng> {
        self.shared.rng.borrow_mut()
    }

    pub(super) fn name(&self, node: usize) -> &'a str {
        &self.hosts.nodes()[node].name
    }

    pub(super) fn spot(&self, node: usize) -> Spot<'a> {
        self.life.spot(node, Role::Swaps)
    }

    /// Adds an event to the story of the present round.
    pub(super) fn tell(&self, words: String) {
        let (chain, at_ms) = (self.results.borrow().rounds.len(), self.stamp());
        self.tally.borrow_mut().story.push(Told {
            chain,
            at_ms,
            words,
        });
    }

    /// Returns the record of the present round, which is corrected wherever the round does not go as planned.
    pub(super) fn played(&self) -> RefMut<'_, Round> {
        RefMut::map(self.results.borrow_mut(), |all| {
            all.rounds.last_mut().expect("a round has begun")
        })
    }

    pub(super) fn set_load(&self, load: Load) {
        self.steering.event.set(true);
        self.load.replace(Some(self.steering.request(load)));
    }

    pub(super) fn goes_on(&self) -> Result<(), End> {
        (!self.board.state().is_ending)
            .then_some(())
            .ok_or(End::Over)
    }

    pub(super) async fn sleep(&self, time: Duration) -> Result<(), End> {
        self.board.sleep(time).await.then_some(()).ok_or(End::Over)
    }

    /// Waits until the condition holds, and returns whether it does. The limit, the end of the load and a node that does not start
    /// also end the wait.
    pub(super) async fn within(&self, limit: Duration, holds: impl Fn(&State) -> bool) -> bool {
        let end = self.now() + limit;
        let is_over = |state: &mut State| {
            // A condition may read a counter of the clients, whose change wakes no task. So this sets an alarm for the next look.
            state.is_past(state.now + crate::nemesis::backend::POLL);
            holds(state) || state.is_past(end) || self.shared.has_lost_node.get()
        };
        self.board.during_load(is_over).await && holds(&self.board.state())
    }

    /// Lets time pass. Unlike [`sleep`](Self::sleep) it cannot fail, so it suits a caller that must still undo a fault.
    pub(super) async fn pause(&self, time: Duration) {
        self.within(time, |_| false).await;
    }

    pub(super) fn wait(&self, timeout: Duration) -> Wait {
        Wait::new(timeout, self.shared.clock, self.now())
    }

    pub(super) fn size(&self) -> usize {
        self.members.borrow().len()
    }

    pub(super) fn is_member(&self, node: usize) -> bool {
        self.members.borrow().contains(&node)
    }

    /// Returns the members of all shards, those of this shard first.
    pub(super) fn all_members(&self) -> Vec<usize> {
        let mut groups = self.shared.layout.groups();
        groups.swap_remove(self.shard);
        let others = groups
            .into_iter()
            .flatten()
            .filter(|node| self.roster.has(*node));
        self.members
            .borrow()
            .iter()
            .copied()
            .chain(others)
            .collect()
    }

    /// Returns the members other than these, in random order.
    pub(super) fn others(&self, apart: &[usize]) -> Vec<usize> {
        let mut others = self.members.borrow().clone();
        others.retain(|node| !apart.contains(node));
        others.shuffle(&mut self.rng());
        others
    }

    /// Returns the members outside the partition other than these, in random order.
    pub(super) fn connected(&self, apart: &[usize]) -> Vec<usize> {
        self.others(&[&self.partitioned(), apart].concat())
    }

    /// Returns the leader unless that is this node, and else any other member.
    pub(super) fn beside(&self, node: usize) -> usize {
        let others = self.others(&[node]);
        let leader = self.leader.get().filter(|leader| others.contains(leader));
        leader.or(others.first().copied()).unwrap_or(node)
    }

    /// Returns the leader, or any member if none is known.
    pub(super) fn leader_or_any(&self) -> usize {
        self.beside(usize::MAX)
    }

    /// Returns the first of these nodes that fit into a minority.
    pub(super) fn minority(&self, mut nodes: Vec<usize>) -> Vec<usize> {
        nodes.truncate((self.size() - 1) / 2);
        nodes.sort_unstable();
        nodes
    }

    /// Injects a fault, after `adjust` has changed its template. The caller must [`undo`](Self::undo) it, even if it has missed.
    pub(super) async fn inject(
        &self,
        fault: Fault,
        nodes: Vec<usize>,
        why: String,
        adjust: impl FnOnce(&mut fault::Fault),
    ) -> Life<'a, B> {
        let entry = self.shared.faults.len() - Fault::DRAWN.len() + fault as usize;
        let mut scheduled = self.shared.faults[entry].clone();
        adjust(&mut scheduled);
        self.life.begin_part((entry, scheduled), nodes, why).await
    }

    pub(super) async fn undo(&self, fault: Option<Life<'_, B>>) {
        if let Some(fault) = fault {
            fault.end_part().await;
        }
    }

    /// Waits until the fault that has just begun is in force. Its proof takes longer.
    pub(super) async fn until_applied(&self) {
        let id = self.shared.last_id.get();
        let is_applied = |state: &mut State| {
            state
                .faults
                .get(&id)
                .is_none_or(|live| live.stage >= Stage::InForce)
        };
        self.board.during_load(is_applied).await;
    }

    pub(super) fn partitioned(&self) -> Vec<usize> {
        let partition = self.partition.borrow();
        partition
            .iter()
            .flat_map(|life| life.nodes.borrow().clone())
            .collect()
    }

    /// Begins a partition of these nodes, unless there are none. With `resets`, it also resets the connections that cross it.
    async fn isolate(&self, nodes: Vec<usize>, resets: bool) -> Option<Life<'a, B>> {
        if nodes.is_empty() {
            return None;
        }
        let life = self
            .inject(Fault::Partition, nodes, "a round".into(), |_| ())
            .await;
        let live =
            (self.board.state().faults.get(&life.id)).and_then(|live| live.partition.clone());
        if let Some(partition) = live.filter(|_| resets) {
            self.hosts.reset(&partition).await;
        }
        Some(life)
    }

    /// Partitions these nodes, and only then heals the previous partition, so that the two sides never meet.
    pub(super) async fn move_partition(&self, nodes: Vec<usize>) -> Result<(), End> {
        self.note_move(&nodes);
        let new = self.isolate(nodes, self.quorums.resets.get()).await;
        self.undo(self.partition.replace(new)).await;
        self.goes_on()
    }

    /// Moves the partition, and adds that to the story.
    pub(super) async fn partition(&self, mut nodes: Vec<usize>) -> Result<(), End> {
        nodes.sort_unstable();
        let names = self.life.names(&nodes).join(" and ");
        match nodes.len() {
            0 if self.partitioned().is_empty() => {}
            0 => self.tell("the partition healed".to_owned()),
            1 => self.tell(format!("{names} was partitioned")),
            _ => self.tell(format!("{names} were partitioned")),
        }
        self.move_partition(nodes).await
    }

    pub(super) async fn heal(&self) -> Result<(), End> {
        self.move_partition(Vec::new()).await
    }
}
