//! Runs one command of an operator under one fault.

use std::cell::Cell;
use std::time::Duration;

use rand::RngExt;

use super::super::End;
use super::super::step::Then;
use super::Operator;
use crate::hosts::procedures::Act;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::crashes::Moment;
use crate::nemesis::effects::operations::Condition;

/// A server may do its work after the command has returned.
const AFTERMATH: Duration = Duration::from_millis(600);

/// What came of a command under its fault.
pub(super) struct Tried {
    pub result: Result<(), String>,
    /// `Nothing` if no server came to a crash point.
    pub met: Condition,
}

pub(super) fn in_words(error: impl std::fmt::Display) -> String {
    format!("failed to {error}")
}

impl<B: Backend> Operator<'_, B> {
    /// Runs a step on a node. An outage is left to the caller, who knows when the step has taken effect.
    pub(super) async fn step(
        &mut self,
        act: &Act,
        node: usize,
        under: Condition,
    ) -> Result<Tried, End> {
        let is_own = matches!(
            act,
            Act::Action(_) | Act::Backup | Act::Upgrade | Act::Upgraded
        );
        let leader = if is_own {
            self.leader()
        } else {
            self.beside(node)
        };
        let (system, nodes) = (self.system, self.nodes);
        let command = async {
            system
                .take(act, &nodes[node], leader)
                .await
                .map_err(in_words)
        };
        self.disturbed(
            act,
            (node, if is_own { node } else { leader }),
            under,
            command,
        )
        .await
    }

    /// `node` runs the command, and the server of `worker` carries it out.
    pub(super) async fn disturbed(
        &mut self,
        act: &Act,
        (node, worker): (usize, usize),
        under: Condition,
        command: impl Future<Output = Result<(), String>>,
    ) -> Result<Tried, End> {
        let scene = &self.scene();
        scene.goes_on()?;
        let (board, leader, limit) = (scene.life.board, self.leader(), self.patience());
        let is_member = scene.group.contains(&node);
        let delay = Duration::from_millis(scene.life.shared.rng.borrow_mut().random_range(0..60));
        match under {
            Condition::Partition => {
                let mut followers = scene.others(&[leader]);
                followers.sort_by_key(|other| [node, worker].contains(other));
                followers.truncate(((scene.group.len() - 1) / 2).max(1));
                self.partition(followers).await?;
            }
            // The request reaches a leader that cannot commit it.
            Condition::Failover if !is_member => self.partition(vec![leader, node]).await?,
            Condition::CrashPoint => {
                self.director.turn_to(Moment::Compaction).await?;
                self.director
                    .arm(worker, Moment::Compaction, Some(usize::MAX))
                    .await?;
            }
            _ => {}
        }
        self.director.tell(format!("{} ran {act}", self.name(node)));
        scene.life.shared.directory.steering.has_news.set(true);
        let has_ended = Cell::new(false);
        let command = async {
            let result = command.await;
            board.change(|_| has_ended.set(true));
            result
        };
        let fault = async {
            match under {
                Condition::Nothing | Condition::Outage => return Ok(Condition::Nothing),
                Condition::Partition => drop(scene.within(limit / 4, |_| has_ended.get()).await),
                Condition::Failover => {
                    if is_member {
                        self.sleep(delay).await?;
                        self.partition(vec![leader]).await?;
                    }
                    let limit = if scene.group.len() > 2 {
                        limit
                    } else {
                        limit / 4
                    };
                    scene
                        .await_writes(&self.director.cut_off(), limit, &mut self.director.leader)
                        .await;
                }
                Condition::CrashPoint => {
                    let wait = async {
                        board.during_load(|_| has_ended.get()).await;
                        board.sleep(AFTERMATH).await;
                    };
                    let hit = scene.sprung(worker, wait).await?;
                    let Some(hit) = self.director.learn(worker, Moment::Compaction, hit).await?
                    else {
                        return Ok(Condition::Nothing);
                    };
                    // The cluster may take no writes until the command has been finished.
                    Box::pin(self.director.crash(
                        worker,
                        Moment::Compaction,
                        Some(hit),
                        Then::WAIT,
                    ))
                    .await?;
                    // The old leader of a promotion must stay partitioned.
                    if *act != Act::Promote {
                        self.recover().await?;
                    }
                    return Ok(under);
                }
            }
            self.director.tell("the partition healed".to_owned());
            self.recover().await.map(|()| under)
        };
        let (result, met) = tokio::join!(command, Box::pin(fault));
        let met = met?;
        self.note_met(met);
        if result.is_err() {
            self.director
                .tell(format!("{act} failed, so its outcome is unknown"));
        }
        Ok(Tried { result, met })
    }

    pub(super) async fn partition(&mut self, mut nodes: Vec<usize>) -> Result<(), End> {
        nodes.sort_unstable();
        let names = self.director.scene.life.names(&nodes).join(" and ");
        self.director.tell(format!(
            "{names} {} partitioned",
            if nodes.len() > 1 { "were" } else { "was" }
        ));
        self.director.cut(nodes).await
    }

    /// Runs a step, and repeats it at the leader after healing until it succeeds.
    pub(super) async fn finish(
        &mut self,
        act: &Act,
        node: usize,
        under: Condition,
    ) -> Result<Tried, End> {
        let mut tried = self.step(act, node, under).await?;
        let (mut tries, mut wait) = (1, self.scene().wait(self.patience() / 2));
        // The wait for writes can take all the time.
        while tried.result.is_err() && (wait.expiry(self.now()).is_none() || tries < 3) {
            tries += 1;
            self.sleep(super::POLL * 3).await?;
            self.recover().await?;
            tried.result = self
                .step(act, self.leader(), Condition::Nothing)
                .await?
                .result;
        }
        if under == Condition::Outage && tried.result.is_ok() {
            self.outage().await?;
        }
        Ok(tried)
    }
}
