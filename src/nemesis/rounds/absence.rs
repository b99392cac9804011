//! Chooses the victim of a round, has it miss writes behind a partition, and cuts the transfer that brings them.

use std::time::Duration;

use rand::RngExt;

use super::cluster::Cluster;
use super::{End, Fault, Load, Missed, Moment, NodeRole, Round};
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::Effect;
use crate::nemesis::narration::narrate;

/// How long a victim may take to fall as far `behind` as a trial asks, unless the load is much longer.
pub(super) const LONG_LAG: Duration = Duration::from_secs(75);

impl<B: Backend> Cluster<'_, B> {
    /// Waits for a few writes.
    pub(super) async fn write(&self) -> bool {
        self.write_beside(&[], 8, self.timeout() / 4).await
    }

    pub(super) fn victim(&self, round: &Round) -> usize {
        match round.moment {
            Moment::CatchUp if round.quorum => self.partitioned().pop(),
            Moment::InsideProcedure => self.next_to_change(&round.procedure),
            _ => None,
        }
        .unwrap_or_else(|| self.spare_outdated(self.choose(round.victim, &[])))
    }

    /// Replaces a victim that still runs the old version, since an upgrade does not test that version's own bugs.
    pub(super) fn spare_outdated(&self, victim: usize) -> usize {
        let outdated = self.outdated();
        let Some(other) = self
            .others(&outdated)
            .pop()
            .filter(|_| outdated.contains(&victim))
        else {
            return victim;
        };
        let leads = self.leader.get() == Some(other);
        self.played().victim = if leads {
            NodeRole::Leader
        } else {
            NodeRole::Follower
        };
        other
    }

    /// Returns the victim, and the node that has missed writes. That is another one if the victim is a leader that cannot fail over,
    /// or if the fault is to come while a peer catches up.
    pub(super) async fn keep_away(&self, round: &Round) -> Result<(usize, usize), End> {
        let (victim, leader) = (self.victim(round), self.leader.get());
        let mut absent = victim;
        if round.moment == Moment::PeerCatchUp || leader == Some(victim) && !self.elects() {
            let apart = [&[victim], leader.as_slice(), &self.outdated()].concat();
            absent = self.others(&apart).pop().unwrap_or(victim);
        }
        if round.missed != Missed::Nothing {
            self.played().missed = Missed::Nothing;
            let missed = self.miss(round, absent).await?;
            self.played().missed = missed;
        }
        // There may have been an election meanwhile.
        let is_stale = absent != victim && round.victim == NodeRole::Leader;
        Ok((if is_stale { self.victim(round) } else { victim }, absent))
    }

    /// Returns what the node has really missed. It stays partitioned, unless the others take no writes without it.
    async fn miss(&self, round: &Round, node: usize) -> Result<Missed, End> {
        let (was_leader, begun) = (self.leader.get() == Some(node), self.now());
        if !self.partitioned().contains(&node) {
            self.partition(vec![node]).await?;
            // A system that names no leader may still have to elect one.
            let has_writes = if self.has_quorums() {
                self.settle().await?
            } else {
                self.write().await
            };
            if !has_writes {
                self.partition(Vec::new()).await?;
                return self.settle().await.map(|_| Missed::Nothing);
            }
        }
        if was_leader {
            self.failover.set(Some(self.now() - begun));
        }
        let long = match self.settings.behind {
            Some(writes) => (writes, LONG_LAG.max(self.shared.load / 2)),
            None => (
                Missed::THOUSANDS,
                self.settings
                    .time
                    .map_or(self.timeout() * 10, |time| time.0 / 2),
            ),
        };
        if round.missed == Missed::Thousands && self.lag(long).await {
            return Ok(Missed::Thousands);
        }
        let short = (
            Missed::SNAPSHOT,
            self.timeout() / if round.quorum { 3 } else { 1 },
        );
        let is_far =
            !matches!(round.missed, Missed::Writes | Missed::Election) && self.lag(short).await;
        let mut has_election =
            matches!(round.missed, Missed::Election | Missed::Everything) && self.elects();
        if has_election && !was_leader {
            self.restart(Fault::Kill, vec![self.beside(node)], Duration::ZERO)
                .await?;
            has_election = self.settle().await?;
        }
        Ok(match (is_far, has_election) {
            (false, false) => Missed::Writes,
            (true, false) => Missed::Snapshot,
            (false, true) => Missed::Election,
            (true, true) => Missed::Everything,
        })
    }

    /// Lets the partitioned victim return, and resets the connection on which it catches up. Its process stays alive.
    pub(super) async fn cut_transfer(&self, victim: usize) -> Result<(), End> {
        self.played().fault = Fault::None;
        if !self.partitioned().contains(&victim) {
            return Ok(());
        }
        // Further writes would follow the transfer without a pause, and hide where it ends.
        let rest = self.steering.request(Load::Rest);
        let (words, _) = narrate("cut-transfer", self.name(victim), "was");
        // One cut in four comes within the first 4 KB to 1 MB.
        let is_early = self.rng().random_ratio(1, 4);
        let least = 1_usize << self.rng().random_range(12..20);
        let early = self.rng().random_range(least..least * 2);
        let adjust = |scheduled: &mut crate::nemesis::fault::Fault| {
            scheduled.lasts = self.timeout() * 2 / 3;
            if let Effect::Hold(hold) = &mut scheduled.effect {
                hold.pass_bytes = if is_early { early } else { 0 };
            }
        };
        let cut = async {
            let life = self
                .inject(Fault::CutTransfer, vec![victim], words.clone(), adjust)
                .await;
            if !life.has_missed.get() {
                self.played().fault = Fault::CutTransfer;
                self.tell(words.clone());
            }
            life.end_part().await;
        };
        let returns = async {
            self.until_applied().await;
            self.partition(Vec::new()).await
        };
        tokio::join!(biased; cut, returns).1?;
        drop(rest);
        // A replica that has stored nothing since would only repeat its catch-up after a restart.
        self.inspect().await?;
        self.write().await;
        Ok(())
    }

    /// Whether the partitioned nodes miss this many more writes within the limit.
    async fn lag(&self, (writes, limit): (usize, Duration)) -> bool {
        let _requests = [Load::Burst, Load::OnlyWrites].map(|load| self.steering.request(load));
        self.write_beside(&self.partitioned(), writes, limit).await
    }
}
