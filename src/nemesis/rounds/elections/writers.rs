//! Tells a candidate from its voters by their writes, and thaws them behind a gate.
//!
//! A quorum without a leader writes nothing. The first node that writes again is the candidate, and the next one its voter.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::time::Duration;

use crate::hosts::agent::files::{Call, Gate, Side, Trap};
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::rounds::End;
use crate::nemesis::rounds::cluster::Cluster;
use crate::nemesis::servers::Servers;

/// After this time without a write, the next one belongs to an election.
const QUIET: Duration = Duration::from_millis(130);
/// How long a message and the writes that it causes may take.
pub(super) const MESSAGE: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(super) struct Writers {
    /// With the time of its write.
    pub first: Option<(usize, Duration)>,
    /// It is frozen.
    pub second: Option<usize>,
}

/// Where a voter is after its vote.
#[derive(PartialEq, Eq)]
pub(super) enum Voter {
    /// Frozen at the first batch of its candidate.
    HasBatch,
    /// Frozen as a candidate, since it has refused the vote.
    Stands,
    Idle,
}

fn at_write(quiet: Duration, gate: Gate) -> Trap {
    Trap {
        at_any: vec![(Side::After, Call::Write)],
        thaws: true,
        quiet,
        gate,
        ..Trap::default()
    }
}

impl<B: Backend> Cluster<'_, B> {
    /// Thaws these nodes, and has each freeze at its first write after a quiet time.
    pub(super) async fn await_candidates(&self, nodes: &[usize]) -> Result<(), End> {
        self.thaw_behind(Gate::Open, nodes).await
    }

    /// The same behind a gate.
    pub(super) async fn thaw_behind(&self, gate: Gate, nodes: &[usize]) -> Result<(), End> {
        let trap = at_write(QUIET, gate);
        on_all(nodes, |node| self.hosts.arm(*node, trap.clone())).await?;
        Ok(())
    }

    /// Thaws a node without a trap, behind a gate.
    pub(super) async fn let_go(&self, gate: Gate, node: usize) -> Result<(), End> {
        let trap = Trap {
            thaws: true,
            gate,
            ..Trap::default()
        };
        Ok(self.hosts.arm(node, trap).await?)
    }

    pub(super) async fn open_gates(&self, nodes: &[usize]) -> Result<(), End> {
        on_all(nodes, |node| self.hosts.open_gate(*node)).await?;
        Ok(())
    }

    /// The proof of a cut: whether a gate of these nodes soon drops a message.
    pub(super) async fn drops_at(&self, nodes: &[usize]) -> Result<bool, End> {
        for wait in [Duration::ZERO, MESSAGE / 2, MESSAGE] {
            self.pause(wait).await;
            if self.has_dropped(nodes).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn has_dropped(&self, nodes: &[usize]) -> Result<bool, End> {
        let counts = on_all(nodes, |node| self.hosts.dropped(*node)).await?;
        Ok(counts.iter().any(|count| *count > 0))
    }

    /// A winner appends an entry and sends it to its voters. A loser is silent until its next timeout.
    /// `before` counts its writes until the vote.
    pub(super) async fn acts_as_leader(
        &self,
        candidate: usize,
        voters: &[usize],
        before: u64,
    ) -> Result<bool, End> {
        let (writes, has_sent) = tokio::join!(self.writes_of(candidate), self.has_dropped(voters));
        Ok(writes? > before && has_sent?)
    }

    /// Thaws the first node that freezes before `wait` is over, and waits for one that answers it. The rest lose their traps.
    pub(super) async fn first_writers(
        &self,
        nodes: &[usize],
        wait: impl Future,
    ) -> Result<Writers, End> {
        let (board, is_over, frozen) = (self.board, Cell::new(false), RefCell::new(Vec::new()));
        let all = ask_all(nodes, async |node| {
            let hit = self.sprung(*node, board.until(|_| is_over.get())).await?;
            board.change(|state| frozen.borrow_mut().extend(hit.map(|_| (*node, state.now))));
            Ok::<_, End>(())
        });
        let first = async {
            tokio::select! {
                () = board.until(|_| !frozen.borrow().is_empty()) => {}
                _ = wait => return Ok(Writers::default()),
            }
            let (first, at) = frozen.borrow()[0];
            // A trap would hold it at its first entry.
            self.let_go(Gate::Open, first).await?;
            let thawed = at + (board.now() - at) / 2;
            self.within(MESSAGE, |_| frozen.borrow().len() > 1).await;
            // One that froze earlier is a candidate too.
            let second = frozen
                .borrow()
                .get(1)
                .filter(|(_, at)| *at > thawed)
                .map(|(node, _)| *node);
            Ok(Writers {
                first: Some((first, at)),
                second,
            })
        };
        let (all, writers) = tokio::join!(all, async {
            let writers = first.await;
            board.change(|_| is_over.set(true));
            writers
        });
        all.into_iter().collect::<Result<(), End>>().and(writers)
    }

    /// Takes a frozen voter to its first write after the next message from its candidate, which has these addresses.
    pub(super) async fn step_past_vote(
        &self,
        (candidate, addresses): (usize, Vec<IpAddr>),
        voter: usize,
        before: u64,
    ) -> Result<Voter, End> {
        self.hosts
            .arm(voter, at_write(Duration::ZERO, Gate::Counts(addresses)))
            .await?;
        Ok(match self.hosts.sprung(voter, MESSAGE * 2).await? {
            None => Voter::Idle,
            // Most leaders begin with an entry, which is quicker to see than their role.
            Some(_) if self.writes_of(candidate).await? > before || self.leads(candidate).await => {
                Voter::HasBatch
            }
            Some(_) => Voter::Stands,
        })
    }

    pub(super) async fn leads(&self, node: usize) -> bool {
        let leader = self.life.backend.leader(&[node]).await;
        leader.is_ok_and(|leader| leader.is_some())
    }

    pub(super) async fn writes_of(&self, node: usize) -> Result<u64, End> {
        let all = self.hosts.watched(node).await?.points.into_iter();
        Ok(all
            .filter(|one| one.site.point.call == Call::Write)
            .map(|one| one.count)
            .sum())
    }
}
