//! Waits for a quorum to acknowledge writes, and makes a quorum depend on one node.

use std::cell::Cell;
use std::time::Duration;

use super::Cluster;
use crate::hosts::remote::on_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::board::State;
use crate::nemesis::rounds::record::Stall;
use crate::nemesis::rounds::{End, Load, Rounds, Source};
use crate::nemesis::scheduler::WRITES;
use crate::nemesis::servers::Servers;
use crate::wait::ms;

const LEADER_POLL: Duration = Duration::from_millis(200);
/// After this many bare quorums in a row that took no writes, no partition chooses a quorum any more.
const STRIKES: usize = 2;
/// A quorum that takes this much longer than its victim's start is waiting for a silent peer.
const SILENCE: Duration = Duration::from_secs(5);

/// What has been learnt about how the cluster copes with a bare quorum.
pub(super) struct Quorums {
    strikes: Cell<usize>,
    /// How long a bare quorum gets to take writes. It grows once, since some servers wait long for a silent peer.
    timeout: Cell<Duration>,
    /// Whether partitions only serve to choose a quorum. Otherwise they test how a failure is detected, and must stay silent.
    may_reset: bool,
    pub resets: Cell<bool>,
}

impl Quorums {
    pub(super) fn new(settings: &Rounds, size: usize) -> Self {
        let is_possible = settings.quorum != Some(false) && size >= 3;
        Self {
            strikes: Cell::new(if is_possible { 0 } else { STRIKES }),
            timeout: Cell::new(settings.timeout()),
            may_reset: settings.source == Source::CrashPoints && !settings.cuts_elections(),
            resets: Cell::default(),
        }
    }
}

/// Whether the nodes of the fault with this id are ready again.
pub(super) fn has_started(state: &State, down: Option<usize>) -> bool {
    down.is_none_or(|id| !state.faults.contains_key(&id))
}

impl<B: Backend> Cluster<'_, B> {
    /// Whether the cluster goes on while a minority is partitioned.
    pub(crate) fn has_quorums(&self) -> bool {
        self.quorums.strikes.get() < STRIKES
    }

    /// Whether the nodes choose their leader themselves.
    pub(crate) fn elects(&self) -> bool {
        self.has_quorums() && self.hosts.has_leader()
    }

    /// Whether nodes other than these acknowledge `count` more writes within the limit.
    pub(crate) async fn write_beside(
        &self,
        apart: &[usize],
        count: usize,
        limit: Duration,
    ) -> bool {
        let _awaited = self.steering.request(Load::Awaited);
        let goal = self.board.state().missed_by(apart) + count;
        self.within(limit, |state| state.missed_by(apart) >= goal)
            .await
    }

    /// Whether `left` comes down to zero. Each new value of it renews the timeout.
    async fn await_progress(&self, timeout: Duration, left: impl Fn(&State) -> usize) -> bool {
        let mut wait = self.wait(timeout);
        loop {
            wait.see(left(&self.board.state()));
            if wait.expiry(self.now()).is_some()
                || self.goes_on().is_err()
                || self.shared.has_lost_node.get()
            {
                return false;
            }
            if self.within(timeout / 8, |state| left(state) == 0).await {
                return true;
            }
            self.notices_crash().await;
        }
    }

    /// Whether the nodes outside `apart` acknowledge new writes within the limit. It also finds their leader.
    /// The limit counts from when the nodes of the fault `down` are ready, which they may never be without their peers.
    pub(crate) async fn await_writes(
        &self,
        apart: &[usize],
        down: Option<usize>,
        limit: Duration,
    ) -> bool {
        let (near, since, is_over) = (self.others(apart), self.now(), Cell::new(false));
        let _awaited = self.steering.request(Load::Awaited);
        // Only a bare quorum must collect writes that the others lack.
        let wanted = if apart.is_empty() { 3 } else { WRITES };
        let left =
            |state: &State| wanted.saturating_sub(state.writes_since(self.shard, since, apart));
        let writes = async {
            self.within(limit * 3, |state| {
                left(state) == 0 || has_started(state, down)
            })
            .await;
            let has_writes = match apart {
                [] => self.await_progress(limit, left).await,
                // A system may refuse a bare quorum. Where it must not, `check_majority` waits longer.
                _ => self.within(limit, |state| left(state) == 0).await,
            };
            self.board.change(|_| is_over.set(true));
            has_writes
        };
        let find = async {
            self.leader.set(None);
            while !is_over.get() && self.goes_on().is_ok() && !self.shared.has_lost_node.get() {
                let interval = LEADER_POLL + ((self.now() - since) / 3).min(LEADER_POLL * 3);
                self.within(interval, |_| is_over.get()).await;
                if !self.hosts.has_leader() || self.find_leader(&near).await {
                    break;
                }
            }
        };
        let (has_writes, ()) = tokio::join!(writes, find);
        // An election can begin between those writes and the question.
        let mut wait = self.wait(limit / 4);
        while has_writes
            && apart.is_empty()
            && self.leader.get().is_none()
            && self.hosts.has_leader()
            && wait.expiry(self.now()).is_none()
            && self.board.sleep(LEADER_POLL).await
        {
            self.find_leader(&near).await;
        }
        has_writes
    }

    /// Asks these nodes which of them leads, and tells the clients. Returns whether one does.
    pub(crate) async fn find_leader(&self, among: &[usize]) -> bool {
        let found = self.life.backend.leader(among).await.ok().flatten();
        if let Some(leader) = found {
            self.leader.set(Some(leader));
            self.directory.announce(leader);
        }
        found.is_some()
    }

    /// Whether the quorum beside the partition acknowledges writes in time.
    pub(super) async fn await_quorum(&self, down: Option<usize>) -> bool {
        self.await_writes(&self.partitioned(), down, self.quorums.timeout.get())
            .await
    }

    /// Waits until writes are acknowledged, and returns whether that happened beside a partition. If not, it heals the partition.
    pub(crate) async fn settle(&self) -> Result<bool, End> {
        let last = self
            .tally
            .borrow()
            .crashes
            .last()
            .map(|crash| crash.fault_id);
        let begun = self.now();
        if !self.partitioned().is_empty() && self.await_quorum(last).await {
            let is_slow = self.now() > begun + self.aim.borrow().points.restart + SILENCE;
            self.quorums
                .resets
                .update(|resets| resets || self.quorums.may_reset && is_slow);
            return Ok(true);
        }
        self.check_majority().await?;
        self.give_up_quorum().await.map(|()| false)
    }

    /// Heals any partition, and waits until writes are acknowledged.
    pub(super) async fn give_up_quorum(&self) -> Result<(), End> {
        let (quorums, longest) = (&self.quorums, self.timeout() * 3);
        if !self.partitioned().is_empty() {
            quorums.strikes.update(|strikes| strikes + 1);
            quorums.resets.set(quorums.may_reset);
            if quorums.timeout.replace(longest) == longest {
                let limit = format!(
                    "a connected majority did not resume writes within {} s",
                    longest.as_secs()
                );
                self.tally.borrow_mut().coverage.limits.insert(limit);
            }
        }
        self.heal().await?;
        let has_writes = self
            .await_writes(&[], None, self.shared.recovery.min(longest))
            .await;
        has_writes.then_some(()).ok_or(End::Over)
    }

    /// Ends the rounds if a connected majority is stuck although the system promises that it is not. The load rests meanwhile, and
    /// fresh clients try each node, so that neither an overload nor a stuck client can accuse the system.
    pub(super) async fn check_majority(&self) -> Result<(), End> {
        let (shared, apart) = (self.shared, self.partitioned());
        let is_majority = !apart.is_empty() && apart.len() * 2 < self.size();
        let Some(bound) = shared.majority_bound.filter(|_| is_majority) else {
            return Ok(());
        };
        let (near, mut wait) = (self.others(&apart), self.wait(bound));
        let rest = self.steering.request(Load::Rest);
        let errors = loop {
            if self.notices_crash().await {
                return Ok(());
            }
            let timeout = shared.clock.stretch(shared.timeout * 4);
            let errors = on_all(&near, |node| self.steps.refusal(*node, timeout)).await;
            let errors: Option<Vec<String>> = errors.ok().and_then(|all| all.into_iter().collect());
            match errors {
                Some(_)
                    if !self.board.sleep(shared.timeout).await || shared.has_lost_node.get() =>
                {
                    return Ok(());
                }
                Some(errors) if wait.expiry(self.now()).is_some() => break errors,
                Some(_) => {}
                None => return Ok(()),
            }
        };
        drop(rest);
        for node in &near {
            // A node that is down leaves no majority, and the claim `no-crash` reports it.
            if !self.hosts.runs(*node).await {
                return Ok(());
            }
        }
        self.tally.borrow_mut().stall = Some(Stall {
            partitioned: self.life.names(&apart).join(", "),
            ms: ms(bound),
            errors: near
                .iter()
                .map(|node| self.name(*node).to_owned())
                .zip(errors)
                .collect(),
        });
        self.heal().await.and(Err(End::Over))
    }

    /// Has the clients read back what was acknowledged, and waits until they have done so and have written again.
    pub(crate) async fn read_back(&self) -> Result<(), End> {
        let number = self.steering.read_back.ask();
        if self.settle().await? {
            self.tally.borrow_mut().coverage.through_victim += 1;
            self.quorums.strikes.set(0);
        }
        self.await_reads(number).await
    }

    pub(crate) async fn await_reads(&self, number: u32) -> Result<(), End> {
        let reads = &self.steering.read_back;
        let limit = self.timeout() / if reads.is_thorough.is_on() { 4 } else { 12 };
        self.within(limit, |_| reads.done.get() >= number).await;
        self.goes_on()
    }

    /// Partitions a minority that has neither the leader nor `spared`. Returns whether the others acknowledge writes without it.
    pub(crate) async fn narrow_quorum(&self, spared: Option<usize>) -> Result<bool, End> {
        let spared = Vec::from_iter(self.leader.get().into_iter().chain(spared));
        self.move_partition(self.minority(self.others(&spared)))
            .await?;
        self.settle().await
    }

    /// Returns the nodes to partition so that the present minority and the victim form the next quorum.
    /// A victim that is in the minority itself keeps its leader, from which it must catch up.
    pub(crate) fn rest_of_quorum(&self, victim: usize) -> Vec<usize> {
        let apart = self.partitioned();
        if apart.is_empty() {
            return apart;
        }
        let leader = self.leader.get().filter(|_| apart.contains(&victim));
        self.minority(self.connected(&[&[victim], leader.as_slice()].concat()))
    }

    /// Has the clients read from a quorum in which only this node is up to date, which mostly makes it the leader.
    pub(crate) async fn read_through(&self, node: usize) -> Result<(), End> {
        let apart = self.partitioned();
        let is_narrow =
            !(apart.is_empty() || apart.contains(&node)) || self.narrow_quorum(Some(node)).await?;
        if is_narrow && self.leader.get() != Some(node) {
            self.move_partition(self.rest_of_quorum(node)).await?;
        }
        self.read_back().await?;
        if self.leader.get() == Some(node) {
            self.tell(format!("{} led again, and was read", self.name(node)));
        }
        Ok(())
    }
}
