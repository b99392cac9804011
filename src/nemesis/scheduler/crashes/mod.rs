//! The fault `crashes`: short episodes under one load, each ended by events.
//!
//! Healthy peers repair a damaged node before any client sees it. So an episode makes its victim the only link between two
//! quorums:
//!
//! 1. A minority is partitioned. The victim and the others acknowledge writes.
//! 2. The victim freezes at a crash point, and is killed or loses power.
//! 3. Those others are partitioned, the minority returns, and the victim starts.
//! 4. Clients read what was acknowledged, and write. That is step 1 of the next episode.
//!
//! Each partition and each crash is an ordinary occurrence, with its proofs in the history.

mod aim;
mod scene;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rand::RngExt;

use self::aim::Aim;
use self::scene::Scene;
use super::life::Life;
use super::record::Record;
use crate::hosts::agent::files::{self, Hit, Point, Survival};
use crate::hosts::remote::on_all;
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::board::Role;
use crate::nemesis::effects::crashes::{Crash, Crashes, Harm, LONG_CATCH_UP, Moment, Tally};
use crate::nemesis::effects::disk::PowerLoss;
use crate::nemesis::effects::process::Kill;
use crate::nemesis::effects::{Effect, Outage};
use crate::nemesis::fault::{Fault, Reaction};
use crate::nemesis::on_hosts::offered;
use crate::nemesis::target::Target;
use crate::systems::description::process::ALL;

/// How long a trap waits for any new point, and for one that the trial names or after episodes without any.
const WINDOW: Duration = Duration::from_secs(3);
const NAMED_WINDOW: Duration = Duration::from_secs(8);
/// How long a majority gets to acknowledge writes. After that the partition is healed.
const PATIENCE: Duration = Duration::from_secs(12);
/// How often that wait begins again while a victim starts. It may never get ready without its peers.
const START_PATIENCES: usize = 2;
/// After this many such waits in a row there are no more partitions.
const STRIKES: usize = 2;
/// A node lags when it has missed this many writes, or those of this time.
const LAG: (usize, Duration) = (600, Duration::from_secs(4));
/// The restarts of a sweep are nested, so this also bounds the stack.
const MOST_IN_SWEEP: usize = 20;
/// How long a server goes on after an I/O error.
const AFTER_ERROR: Duration = Duration::from_millis(150);

/// Has the clients read what was acknowledged before a crash, before later writes hide a loss.
#[derive(Default)]
pub(crate) struct Audit {
    pub asked: AtomicUsize,
    /// It has caught up with `asked` when the reads are done.
    pub done: AtomicUsize,
}

/// The faults that episodes are made of. They stand after those of the trial, in the order of [`Part`].
pub(super) fn parts(faults: &[Fault], load: Duration) -> Vec<Fault> {
    let kill = Kill {
        process: Some(ALL.to_owned()),
        ..Kill::default()
    };
    let effects = [
        Effect::Partition(Default::default()),
        Effect::Kill(kill),
        Effect::PowerLoss(PowerLoss::default()),
    ];
    let first = faults.iter().find(|fault| fault.effect.crashes().is_some());
    let part = |effect| {
        Some(Fault {
            effect,
            target: None,
            lasts: load + super::OVERRUN,
            reaction: Reaction::default(),
            ..first?.clone()
        })
    };
    effects.into_iter().filter_map(part).collect()
}

#[derive(Clone, Copy)]
enum Part {
    Partition = 3,
    Kill = 2,
    PowerLoss = 1,
}

/// Why no further episode follows.
enum End {
    /// The load is over, or the run has its result.
    Over,
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for End {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

impl<B: Backend> Life<'_, B> {
    pub(super) async fn crashes(&self, crashes: &Crashes) -> Result<Record, Failure> {
        let (layout, hosts) = (&self.shared.layout, offered(self.backend.hosts(), "files")?);
        self.board.update(self.id, |live| live.precedes = None);
        let shard = self.fault.shard.map_or(layout.focus, |shard| shard - 1);
        let group = layout.groups().swap_remove(shard);
        let mut director = Director {
            strikes: if crashes.quorum == Some(false) || group.len() < 3 {
                STRIKES
            } else {
                0
            },
            scene: Scene {
                life: self,
                hosts,
                shard,
                group,
            },
            aim: Aim::new(crashes),
            crashes,
            cut: None,
            leader: None,
            at_first: Vec::new(),
            tally: Tally::default(),
        };
        let ended = director.episodes().await;
        let healed = director.cut(Vec::new()).await;
        let counted = director.count().await;
        let Director { tally, .. } = director;
        let coverage = tally.coverage.clone();
        hosts.note_crashes(tally);
        for done in [ended, healed, counted] {
            if let Err(End::Failed(failure)) = done {
                return Err(failure);
            }
        }
        match &crashes.point {
            Some(point) if coverage.hit.is_empty() && !self.board.state().is_ending => {
                Err(Failure::Missed(format!(
                    "no server came to the point {point}; it came to {}",
                    Vec::from_iter(coverage.points).join(", ")
                )))
            }
            _ => Ok(Record::proven(Some(coverage.to_string()))),
        }
    }
}

struct Director<'a, B> {
    scene: Scene<'a, B>,
    crashes: &'a Crashes,
    aim: Aim<'a>,
    /// The partition that is in force, and how many writes had been acknowledged when it began.
    cut: Option<(Life<'a, B>, usize)>,
    strikes: usize,
    leader: Option<usize>,
    /// How often each node had come to each point before the first episode. Points of the set-up do not count.
    at_first: Vec<Vec<(Point, u64)>>,
    tally: Tally,
}

impl<B: Backend> Director<'_, B> {
    async fn episodes(&mut self) -> Result<(), End> {
        let board = self.scene.life.board;
        let end = board.now() + self.crashes.time();
        self.count().await?;
        self.settle().await?;
        let moments = match &self.crashes.during[..] {
            [] => &[
                Moment::Load,
                Moment::CatchUp,
                Moment::Load,
                Moment::Recovery,
                Moment::Election,
            ],
            named => named,
        };
        for moment in moments.iter().cycle() {
            self.tally.coverage.episodes += 1;
            self.episode(*moment).await?;
            if self.tally.coverage.episodes == 1 {
                self.count().await?;
            }
            // One episode of a slow system can take all the time. Until a point is hit, each moment gets its turn.
            let coverage = &self.tally.coverage;
            let is_owed = coverage.hit.is_empty() && coverage.episodes < moments.len();
            if board.now() >= end && !is_owed || coverage.points.is_empty() {
                break;
            }
        }
        Ok(())
    }

    async fn count(&mut self) -> Result<(), End> {
        let (Scene { hosts, group, .. }, coverage) = (&self.scene, &mut self.tally.coverage);
        let all = on_all(group, |node| files::watched(&hosts.cluster.nodes[*node])).await?;
        if self.at_first.is_empty() {
            self.at_first
                .extend(all.iter().map(|watched| watched.points.clone()));
        }
        for (watched, at_first) in all.iter().zip(&self.at_first) {
            self.aim.count(&watched.points);
            let since = watched
                .points
                .iter()
                .filter(|point| !at_first.contains(point));
            coverage
                .points
                .extend(since.map(|(point, _)| point.to_string()));
            coverage.limits.extend(watched.caveats());
        }
        Ok(())
    }

    fn cut_off(&self) -> Vec<usize> {
        self.cut
            .iter()
            .flat_map(|(cut, _)| cut.nodes.borrow().clone())
            .collect()
    }

    fn acknowledged(&self) -> usize {
        self.scene.life.board.state().acknowledged
    }

    /// The largest minority of these nodes; none if the system does not go on without one.
    fn minority(&self, nodes: Vec<usize>) -> Vec<usize> {
        if self.strikes < STRIKES {
            self.scene.minority(nodes)
        } else {
            Vec::new()
        }
    }

    /// Partitions these nodes, and then heals the last partition.
    async fn cut(&mut self, nodes: Vec<usize>) -> Result<(), End> {
        let new = self
            .scene
            .partition(nodes)
            .await
            .map(|cut| (cut, self.acknowledged()));
        self.scene
            .heal(std::mem::replace(&mut self.cut, new).map(|(cut, _)| cut))
            .await;
        self.scene.goes_on()
    }

    /// Waits until writes are acknowledged. Returns whether that happened beside a partition; else it heals that.
    async fn settle(&mut self) -> Result<bool, End> {
        let cut = self.cut_off();
        // A slow victim has its whole time after it has started.
        for _ in (0..=START_PATIENCES).filter(|_| !cut.is_empty()) {
            let board = self.scene.life.board;
            let was_starting = (self.tally.crashes.last())
                .is_some_and(|crash| board.state().faults.contains_key(&crash.fault_id));
            if self
                .scene
                .await_writes(&cut, PATIENCE, &mut self.leader)
                .await
            {
                return Ok(true);
            }
            if !was_starting {
                break;
            }
        }
        self.strikes += usize::from(!cut.is_empty());
        self.cut(Vec::new()).await?;
        let limit = self.scene.life.shared.recovery.min(PATIENCE * 3);
        self.scene
            .await_writes(&[], limit, &mut self.leader)
            .await
            .then_some(false)
            .ok_or(End::Over)
    }

    /// Step 1, unless the last episode has left that.
    async fn narrow(&mut self) -> Result<(), End> {
        let minority = self.minority(self.scene.others(self.leader.as_slice()));
        if self.cut.is_none() && !minority.is_empty() {
            self.cut(minority).await?;
            self.settle().await?;
        }
        Ok(())
    }

    fn victim(&mut self, moment: Moment) -> usize {
        let (life, near) = (self.scene.life, self.scene.others(&self.cut_off()));
        let leads = match &life.fault.target {
            _ if matches!(
                moment,
                Moment::Election | Moment::CatchUp | Moment::TornWrite
            ) =>
            {
                false
            }
            Some(Target::Leader) => true,
            Some(Target::Follower) => false,
            _ => {
                self.aim.lacks(true)
                    || !self.aim.lacks(false) && life.shared.rng.borrow_mut().random()
            }
        };
        let mut fitting = near
            .iter()
            .filter(|node| (Some(**node) == self.leader) == leads);
        *fitting.next().unwrap_or(&near[0])
    }

    async fn episode(&mut self, moment: Moment) -> Result<(), End> {
        self.narrow().await?;
        let (victim, lagging) = (self.victim(moment), self.cut_off());
        match (moment, self.leader, lagging.first()) {
            (Moment::CatchUp, _, Some(lagging)) => self.catch_up(*lagging).await,
            (Moment::Election, Some(leader), Some(_)) => self.election(victim, leader).await,
            (Moment::TornWrite, ..) => self.torn_write(victim).await,
            (Moment::Recovery | Moment::CatchUp, ..) => {
                self.crash(victim, moment, None, Then::CrashAgain).await
            }
            (Moment::Load | Moment::Election, ..) => {
                self.arm(victim, Moment::Load).await?;
                let hit = self.sprung(victim, Moment::Load).await?;
                self.crash(victim, Moment::Load, hit, Then::Serve).await
            }
        }
    }

    /// The victim returns after many writes, and then the quorum depends on what it has fetched.
    async fn catch_up(&mut self, victim: usize) -> Result<(), End> {
        let since = self.cut.as_ref().map_or(0, |(_, since)| *since);
        let (writes, limit) = self
            .crashes
            .behind
            .map_or(LAG, |writes| (writes, LONG_CATCH_UP));
        let lags = self
            .scene
            .within(limit, |state| state.acknowledged - since >= writes)
            .await;
        if !lags && self.crashes.behind.is_some() {
            self.tally.coverage.limits.insert(format!(
                "a victim missed fewer than {writes} writes, so it may have needed no snapshot"
            ));
        }
        self.count().await?;
        self.arm(victim, Moment::CatchUp).await?;
        // The next write needs the victim. So it gets the snapshot first, and little after it.
        let spared = Vec::from_iter(self.cut_off().into_iter().chain(self.leader));
        let moved = self.cut(self.minority(self.scene.others(&spared))).await;
        let hit = self.sprung(victim, Moment::CatchUp).await?;
        // After a long lag the victim may have backed off. A restart makes it connect.
        let sweeps = self.crashes.sweeps(Moment::CatchUp);
        if hit.is_some() || sweeps {
            let then = match sweeps {
                true => Then::Sweep {
                    left: MOST_IN_SWEEP,
                    end: self.scene.life.board.now() + LONG_CATCH_UP,
                },
                false => Then::Rejoin,
            };
            self.crash(victim, Moment::CatchUp, hit, then).await?;
        } else {
            self.settle().await?;
        }
        moved?;
        // It serves from its memory, or from what it has stored of that.
        if self.scene.life.shared.rng.borrow_mut().random() {
            return self.crash(victim, Moment::CatchUp, None, Then::Serve).await;
        }
        self.cut(self.rest(victim)).await?;
        self.audit().await
    }

    /// The victim helps to depose the leader, and then forms a quorum with it.
    async fn election(&mut self, victim: usize, leader: usize) -> Result<(), End> {
        self.arm(victim, Moment::Election).await?;
        let spared = [self.cut_off(), vec![victim, leader]].concat();
        let moved = self
            .cut(self.minority([vec![leader], self.scene.others(&spared)].concat()))
            .await;
        match self.sprung(victim, Moment::Election).await? {
            None => drop(self.settle().await?),
            hit => {
                self.crash(victim, Moment::Election, hit, Then::Rejoin)
                    .await?
            }
        }
        moved?;
        self.crash(victim, Moment::Election, None, Then::Serve)
            .await
    }

    /// The victim recovers from a torn write, and acknowledges more. Its next recovery must find those behind the tear.
    async fn torn_write(&mut self, victim: usize) -> Result<(), End> {
        self.arm(victim, Moment::TornWrite).await?;
        if let hit @ Some(_) = self.sprung(victim, Moment::TornWrite).await? {
            self.crash(victim, Moment::TornWrite, hit, Then::Rejoin)
                .await?;
        }
        self.crash(victim, Moment::TornWrite, None, Then::Serve)
            .await
    }

    /// The nodes that have what the victim has, if a minority lacks that.
    fn rest(&self, victim: usize) -> Vec<usize> {
        match &self.cut_off()[..] {
            [] => Vec::new(),
            cut => self.minority(self.scene.others(&[cut, &[victim]].concat())),
        }
    }

    async fn arm(&mut self, victim: usize, moment: Moment) -> Result<(), End> {
        let trap = self.aim.trap(moment, self.leader == Some(victim));
        Ok(files::arm(&self.scene.hosts.cluster.nodes[victim], trap).await?)
    }

    async fn sprung(&mut self, victim: usize, moment: Moment) -> Result<Option<Hit>, End> {
        let node = &self.scene.hosts.cluster.nodes[victim];
        let is_slow = self.tally.coverage.hit.is_empty() && self.tally.coverage.episodes > 1;
        let hit = files::sprung(
            node,
            if self.crashes.sweeps(moment) {
                PATIENCE
            } else if self.crashes.point.is_some() || is_slow {
                NAMED_WINDOW
            } else {
                WINDOW
            },
        )
        .await?;
        self.aim.learn(
            moment,
            self.leader == Some(victim),
            hit.as_ref().map(|hit| &hit.point),
        );
        Ok(hit)
    }

    /// Steps 2 to 4. `hit` is where the victim is frozen.
    async fn crash(
        &mut self,
        victim: usize,
        during: Moment,
        hit: Option<Hit>,
        then: Then,
    ) -> Result<(), End> {
        // The director changes while the parts of the scene run.
        let scene = &Scene {
            group: self.scene.group.clone(),
            ..self.scene
        };
        let (life, node, by) = (
            scene.life,
            &scene.hosts.cluster.nodes[victim],
            self.crashes.by,
        );
        // No call can fail without a point, and nothing can be undone without a file.
        let has_no_files =
            self.at_first.iter().all(Vec::is_empty) && self.tally.coverage.points.is_empty();
        let by = if hit.is_none() && (by == Harm::DiskError || has_no_files) {
            Harm::Kill
        } else {
            by
        };
        if by == Harm::DiskError && scene.goes_on().is_ok() {
            scene.hosts.may_exit(life.spot(victim, Role::Swaps)).await;
            self.tally
                .first_error_ms
                .get_or_insert(life.stamp(life.board.now()));
            files::release(node, true).await?;
            life.board.sleep(AFTER_ERROR).await;
        }
        let mut crash = Crash {
            fault_id: 0,
            node: node.name.to_string(),
            was_leader: self.leader == Some(victim),
            by,
            during,
            at: hit,
        };
        let (entry, fault) = self.harm(&crash);
        let rest = match then {
            Then::Rejoin | Then::Sweep { .. } => Vec::new(),
            Then::Serve | Then::CrashAgain => self.rest(victim),
        };
        let next = then.next(life.board.now());
        let (down, cut) = tokio::join!(
            scene.begin((entry, &fault), vec![victim], crash.to_string()),
            scene.partition(rest)
        );
        let old = cut.and_then(|cut| self.cut.replace((cut, self.acknowledged())));
        let prepared = if down.nodes.borrow().is_empty() {
            // The load has ended first.
            files::release(node, false)
                .await
                .map_err(End::from)
                .and(Err(End::Over))
        } else {
            if by == Harm::DiskError {
                scene.hosts.has_exited(victim).await;
            }
            crash.fault_id = down.id;
            let names = crash.at.iter().map(|hit| hit.point.to_string());
            self.tally.coverage.points.extend(names.clone());
            self.tally.coverage.hit.extend(names);
            self.tally.crashes.push(crash);
            if next.is_some() {
                self.arm(victim, during).await
            } else {
                Ok(())
            }
        };
        let is_moved = old.is_some();
        let start = async {
            tokio::join!(scene.heal(old.map(|(cut, _)| cut)), scene.end(&down));
        };
        // A server may not be ready before it has its peers, so nothing here waits for the start.
        let serve = async {
            prepared?;
            if let Some(next) = next
                && let Some(hit) = self.sprung(victim, during).await?
            {
                life.board
                    .during_load(|state| !state.nodes[victim].is(Outage::Down))
                    .await;
                Box::pin(self.crash(victim, during, Some(hit), next)).await?;
                self.tally.coverage.through_victim += usize::from(is_moved && self.cut.is_some());
            } else if is_moved {
                self.audit().await?;
            } else {
                life.shared.audit.asked.fetch_add(1, Ordering::Relaxed);
                self.settle().await?;
            }
            if !scene
                .within(PATIENCE, |state| !state.faults.contains_key(&down.id))
                .await
            {
                self.cut(Vec::new()).await?;
            }
            Ok(())
        };
        let ((), served): ((), Result<(), End>) = tokio::join!(start, serve);
        if down.has_stayed_down.get() {
            // It may have needed a peer to start.
            drop(self.cut(Vec::new()).await);
            if !scene
                .hosts
                .start_again(&fault.effect, life.spot(victim, Role::Swaps))
                .await?
            {
                self.tally.refused_torn = scene.hosts.was_torn(victim);
                return Err(End::Over);
            }
            life.shared.has_lost_node.set(false);
            return self.settle().await.map(drop);
        }
        served
    }

    /// The first power loss at a point keeps the names and loses the data, which exposes the most.
    fn harm(&self, crash: &Crash) -> (usize, Fault) {
        let (entry, template) = self.scene.template(match crash.by {
            Harm::PowerLoss => Part::PowerLoss,
            Harm::DiskError if self.scene.life.shared.survives_power_loss => Part::PowerLoss,
            Harm::DiskError | Harm::Kill => Part::Kill,
        });
        let (mut fault, mut rng) = (template.clone(), self.scene.life.shared.rng.borrow_mut());
        if let Effect::PowerLoss(loss) = &mut fault.effect {
            let is_first = crash
                .at
                .as_ref()
                .is_some_and(|hit| !self.tally.coverage.hit.contains(&hit.point.to_string()));
            loss.survival = Some(match rng.random_range(0..4) {
                _ if crash.by == Harm::DiskError => Survival::Nothing,
                _ if crash.during == Moment::TornWrite => Survival::Torn,
                _ if is_first => Survival::Names,
                0 | 1 => Survival::Nothing,
                2 => Survival::Names,
                _ => Survival::Random(rng.random()),
            });
        }
        (entry, fault)
    }

    /// Step 4.
    async fn audit(&mut self) -> Result<(), End> {
        let audit = &self.scene.life.shared.audit;
        let asked = audit.asked.fetch_add(1, Ordering::Relaxed) + 1;
        if self.settle().await? {
            self.tally.coverage.through_victim += 1;
            self.strikes = 0;
        }
        self.scene
            .within(WINDOW / 3, |_| audit.done.load(Ordering::Relaxed) >= asked)
            .await;
        self.scene.goes_on()
    }
}

/// What follows a crash.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Then {
    /// The victim starts, in a quorum with the minority.
    Serve,
    /// The same, and it crashes again while it starts.
    CrashAgain,
    /// It starts beside the same nodes as before.
    Rejoin,
    /// The same, and it crashes at the next point that was not hit. It still lags, so its peers send their state again.
    Sweep { left: usize, end: Duration },
}

impl Then {
    /// What follows the next crash, if the victim is to crash again before it serves.
    fn next(self, now: Duration) -> Option<Self> {
        match self {
            Self::Serve | Self::Rejoin => None,
            Self::CrashAgain => Some(Self::Rejoin),
            Self::Sweep { left, end } => (left > 1 && now < end).then(|| Self::Sweep {
                left: left - 1,
                end,
            }),
        }
    }
}
