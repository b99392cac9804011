//! Actions, backups and promotions.

use super::super::End;
use super::conditions::in_words;
use super::{Operator, POLL};
use crate::hosts::procedures::Act;
use crate::hosts::remote::on_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::crashes::Moment;
use crate::nemesis::effects::operations::{Backup, Condition};
use crate::nemesis::servers::Servers;

/// How often a backup or a promotion is tried after healing.
const TRIES: u32 = 3;
/// The crashes inside actions may take this many times the procedure's `time`.
const AT_POINTS: u32 = 6;

impl<B: Backend> Operator<'_, B> {
    pub(super) async fn actions(&mut self) -> Result<String, End> {
        let (all, mut proved) = (self.system.actions(), Vec::new());
        let share = self.plan.time() / u32::try_from(all.len()).unwrap_or(1).max(1);
        for (name, has_proof) in all {
            let (act, mut successes) = (Act::Action(name.clone()), 0);
            'conditions: for under in self.conditions() {
                let deadline = self.now() + share * AT_POINTS;
                loop {
                    self.director.tally.coverage.episodes += 1;
                    let node = if under == Condition::CrashPoint && successes % 2 == 1 {
                        self.follower()
                    } else {
                        self.leader()
                    };
                    // Online maintenance goes wrong when writes overtake it.
                    let surges = &self.scene().life.shared.directory.steering.surges;
                    surges.set(under == Condition::Nothing);
                    let tried = self.finish(&act, node, under).await;
                    surges.set(false);
                    let tried = tried?;
                    let has_failed = tried.result.is_err();
                    match tried.result {
                        Ok(()) => successes += 1,
                        Err(why) if successes == 0 => {
                            self.results.untested = Some(format!("{act} never took effect: {why}"))
                        }
                        // The audit decides whether it ever works again.
                        Err(_) => {}
                    }
                    self.director.audit().await?;
                    // Further failures would only pile up what each leaves behind.
                    if has_failed {
                        break 'conditions;
                    }
                    // Only a second success shows that it can be repeated.
                    if successes == 1 && !self.round.is_prelude {
                        continue;
                    }
                    // Each try crashes at another point. The load comes to those of a checkpoint too rarely.
                    if tried.met != Condition::CrashPoint || self.now() >= deadline {
                        break;
                    }
                }
            }
            let evidence = if has_proof { "" } else { " by its exit status" };
            proved.push(format!(
                "{name} succeeded {successes} time{}{evidence}",
                if successes == 1 { "" } else { "s" }
            ));
        }
        if !self.round.is_prelude {
            self.director.cover(Moment::Compaction);
        }
        Ok(proved.join(", "))
    }

    pub(super) async fn backups(&mut self) -> Result<String, End> {
        let scene = self.scene();
        for planned in self.conditions() {
            self.director.tally.coverage.episodes += 1;
            // A backup is torn only by the writes that come meanwhile.
            let mut result = scene
                .life
                .shared
                .directory
                .steering
                .surges
                .during(self.backup(planned))
                .await?;
            for _ in 0..TRIES {
                if result.is_err() {
                    self.sleep(POLL).await?;
                    self.director.settle().await?;
                    result = self.backup(Condition::Nothing).await?;
                }
            }
            if let Err(why) = result {
                self.results.untested = Some(why);
                break;
            }
            if planned == Condition::Outage {
                self.outage().await?;
            }
            self.director.audit().await?;
        }
        Ok(match self.results.backups.len() {
            1 => "took 1 backup".to_owned(),
            count => format!("took {count} backups"),
        })
    }

    /// At the leader, since a follower may lag. In a leaderless system each node has its own backup.
    pub(super) async fn backup(&mut self, under: Condition) -> Result<Result<(), String>, End> {
        let (scene, system) = (self.scene(), self.system);
        self.director.settle().await?;
        let leader = self.leader();
        let nodes = match self.director.leader {
            Some(leader) => vec![leader],
            None if scene.hosts.has_leader() => {
                return Ok(Err(
                    "no node said that it leads, so no backup was taken".to_owned()
                ));
            }
            None => scene.group.clone(),
        };
        let nodes = Vec::from_iter(nodes.iter().map(|node| self.nodes[*node].clone()));
        let (mut began_ms, mut ended_ms) = (0, 0);
        // A command takes a while to start. If no write comes meanwhile, even the last one must be in the backup.
        let rests = &scene.life.shared.directory.steering.rests;
        rests.set(under == Condition::Outage);
        self.sleep(POLL / 6 * u32::from(rests.is_on())).await?;
        let command = async {
            began_ms = scene.life.stamp(scene.life.board.now());
            on_all(&nodes, |node| system.take(&Act::Backup, node, leader))
                .await
                .map_err(in_words)?;
            system.fetch_backup(&nodes).await.map_err(in_words)?;
            ended_ms = scene.life.stamp(scene.life.board.now());
            Ok(())
        };
        let tried = Box::pin(self.disturbed(&Act::Backup, (leader, leader), under, command)).await;
        rests.set(false);
        let tried = tried?;
        self.results
            .backups
            .extend(tried.result.is_ok().then_some(Backup {
                began_ms,
                ended_ms,
                under: tried.met,
            }));
        Ok(tried.result)
    }

    /// The old leader is partitioned until it rejoins, so that is the failover of every promotion.
    pub(super) async fn promotions(&mut self) -> Result<String, End> {
        let (scene, all) = (self.scene(), self.conditions());
        for under in all.iter().copied() {
            self.director.tally.coverage.episodes += 1;
            let old = self.leader();
            if under == Condition::Partition {
                // One follower is behind when the operator chooses.
                self.partition(vec![self.follower()]).await?;
                self.sleep(POLL * 3).await?;
                self.note_met(under);
            }
            self.partition(vec![old]).await?;
            self.sleep(POLL * 3).await?;
            let new = Box::pin(self.promote(old, under)).await?;
            scene
                .await_writes(&[old], self.patience() / 4, &mut None)
                .await;
            self.director.cut(Vec::new()).await?;
            self.director.leader = Some(new);
            for node in scene.others(&[new]) {
                self.director
                    .tell(format!("{} ran {}", self.name(node), Act::Rejoin));
                let rejoin = || {
                    scene
                        .hosts
                        .around(self.system.take(&Act::Rejoin, &self.nodes[node], new))
                };
                if rejoin().await.is_err()
                    && let Err(error) = rejoin().await
                {
                    return Err(self.give_up(in_words(error)));
                }
            }
            if under == Condition::Outage {
                self.outage().await?;
            }
            self.director.audit().await?;
        }
        Ok(format!(
            "promoted a follower {} times, and the others rejoined",
            all.len()
        ))
    }

    /// Returns the new leader. A promotion that failed may have taken effect, and a second one would make two leaders.
    async fn promote(&mut self, old: usize, under: Condition) -> Result<usize, End> {
        let scene = self.scene();
        let (backend, mut others, mut why) =
            (scene.life.backend, scene.others(&[old]), String::new());
        others.sort_unstable();
        for turn in 0..=TRIES {
            let under = if turn == 0 && under == Condition::CrashPoint {
                under
            } else {
                Condition::Nothing
            };
            let command = async { backend.promote(&others).await.map(drop) };
            why = self
                .disturbed(&Act::Promote, (others[0], others[0]), under, command)
                .await?
                .result
                .err()
                .unwrap_or(why);
            self.sleep(POLL * 3 * u32::from(!why.is_empty())).await?;
            if let Some(new) = backend.leader(&others).await? {
                self.system.adopt(new);
                return Ok(new);
            }
        }
        Err(self.give_up(format!("no promotion took effect: {why}")))
    }
}
