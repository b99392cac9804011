//! Actions, backups and promotions.

use std::cell::Cell;
use std::time::Duration;

use super::{Done, in_words};
use crate::hosts::procedures::Act;
use crate::hosts::remote::on_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::rounds::cluster::Cluster;
use crate::nemesis::rounds::{Backup, Condition, End, Fault, Load, Moment, NodeRole, POLL, Round};
use crate::nemesis::servers::Servers;

impl<B: Backend> Cluster<'_, B> {
    /// Runs an action, or another step that its own node carries out. A server may refuse that in some roles.
    /// One that a fault may have interrupted is repeated at the leader, since the cluster may take no writes until it is finished.
    pub(super) async fn act(&self, round: &Round, act: &Act) -> Result<Done, End> {
        let attempt = async |number| {
            let leader = self.leader_or_any();
            let node = if number == 0 {
                self.choose(round.on, &[])
            } else {
                leader
            };
            let command = async {
                self.take(act, node, leader).await?;
                for _ in 0..if round.thrice { 2 } else { 0 } {
                    drop(self.take(act, node, leader).await);
                }
                Ok(())
            };
            self.step((round, number), act, [node, node], command).await
        };
        match round.moment {
            Moment::InsideProcedure => self.repeat(self.timeout() / 2, attempt).await,
            _ => attempt(0).await,
        }
    }

    /// Takes a backup at the leader, since a follower may lag. In a leaderless system each node has its own backup.
    pub(super) async fn back_up(&self, round: &Round) -> Result<Done, End> {
        let attempt = async |number| {
            self.settle().await?;
            let leader = self.leader_or_any();
            let nodes = match self.leader.get() {
                None if self.hosts.has_leader() => {
                    return Ok(Err(
                        "no node said that it leads, so no backup was taken".to_owned()
                    ));
                }
                None => self.members.borrow().clone(),
                Some(leader) => vec![leader],
            };
            // If no write comes while the command starts, even the last write must be in the backup.
            let rest = (round.victim == NodeRole::All).then(|| self.steering.request(Load::Rest));
            self.sleep(POLL / 6 * u32::from(rest.is_some())).await?;
            let times = Cell::new((0, 0));
            let command = async {
                let (began_ms, _rest) = (self.stamp(), rest);
                on_all(&nodes, |node| self.take(&Act::Backup, *node, leader)).await?;
                let hosts =
                    Vec::from_iter(nodes.iter().map(|node| self.hosts.nodes()[*node].clone()));
                self.steps.fetch_backup(&hosts).await.map_err(in_words)?;
                times.set((began_ms, self.stamp()));
                Ok(())
            };
            let done = self
                .step((round, number), &Act::Backup, [leader, leader], command)
                .await?;
            let (began_ms, ended_ms) = times.get();
            let under = if number == 0 {
                Condition::of(&self.played())
            } else {
                Condition::Nothing
            };
            let backup = done.is_ok().then_some(Backup {
                began_ms,
                ended_ms,
                under,
            });
            self.results.borrow_mut().backups.extend(backup);
            Ok(done)
        };
        self.repeat(Duration::ZERO, attempt).await
    }

    /// Partitions the leader, promotes another node, and has the rest rejoin.
    pub(super) async fn promote(&self, round: &Round) -> Result<(), End> {
        let old = self.leader_or_any();
        // A partition of a follower comes first, so that this follower is behind when the operator chooses.
        let lags = Condition::of(round) == Condition::Partition;
        for node in lags.then(|| self.beside(old)).into_iter().chain([old]) {
            self.partition(vec![node]).await?;
            self.sleep(POLL * 3).await?;
        }
        let round = &Round {
            fault: if lags { Fault::None } else { round.fault },
            ..round.clone()
        };
        let mut others = self.others(&[old]);
        others.sort_unstable();
        // A promotion that failed may have taken effect, and a second one would make two leaders.
        let attempt = async |number| {
            let command = async { self.life.backend.promote(&others).await.map(drop) };
            let done = self
                .step((round, number), &Act::Promote, [others[0]; 2], command)
                .await?;
            self.sleep(POLL * 3 * u32::from(done.is_err())).await?;
            Ok(match self.find_leader(&others).await {
                true => Ok(()),
                false => done.and(Err("no node says that it leads".to_owned())),
            })
        };
        let done = self.repeat(Duration::ZERO, attempt).await?;
        done.map_err(|why| self.give_up(format!("no promotion took effect: {why}")))?;
        let new = self.leader_or_any();
        self.steps.adopt(new);
        self.await_writes(&[old], None, self.timeout() / 4).await;
        self.heal().await?;
        self.leader.set(Some(new));
        for node in self.others(&[new]) {
            self.tell(format!("{} ran {}", self.name(node), Act::Rejoin));
            let rejoin = || self.hosts.around(self.take(&Act::Rejoin, node, new));
            if rejoin().await.is_err() {
                rejoin().await.map_err(|why| self.give_up(why))?;
            }
        }
        Ok(())
    }
}
