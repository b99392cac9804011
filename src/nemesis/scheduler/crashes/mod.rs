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
mod chains;
mod episodes;
mod operations;
mod points;
mod scene;
mod stall;
mod step;
mod votes;
mod writers;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use self::aim::Aim;
use self::scene::Scene;
use super::life::Life;
use super::record::Record;
use crate::hosts::remote::on_all;
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::effects::Effect;
use crate::nemesis::effects::crashes::{Crashes, Moment, Tally};
use crate::nemesis::effects::disk::PowerLoss;
use crate::nemesis::effects::process::Kill;
use crate::nemesis::effects::rounds::Blow;
use crate::nemesis::fault::{Fault, Reaction};
use crate::nemesis::on_hosts::offered;
use crate::nemesis::servers::Servers;
use crate::systems::description::process::ALL;

/// How long the load is watched for its points before the first episode.
const SURVEY: Duration = Duration::from_millis(1500);
/// After this many quorums in a row that took no writes there are no more partitions.
const STRIKES: usize = 2;
/// A quorum that takes longer than this, beyond its victim's start, is waiting for a silent peer.
const SILENCE: Duration = Duration::from_secs(5);
const USUAL: [Moment; 5] = [
    Moment::Load,
    Moment::CatchUp,
    Moment::Load,
    Moment::Recovery,
    Moment::Election,
];

/// Has the clients read what was acknowledged before a crash, before later writes hide a loss.
#[derive(Default)]
pub(crate) struct Audit {
    pub asked: AtomicUsize,
    /// It has caught up with `asked` when the reads are done.
    pub done: AtomicUsize,
    pub is_reading: AtomicBool,
    /// Whether writes that timed out are read too. Interrupted elections leave many of those in the logs.
    pub is_thorough: AtomicBool,
}

impl Audit {
    /// Returns the number of the new audit.
    fn ask(&self) -> usize {
        self.asked.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// The faults that episodes are made of. They stand after those of the trial and of rounds, in the order of [`Part`].
pub(super) fn parts(faults: &[Fault], load: Duration) -> Vec<Fault> {
    let kill = Kill {
        process: Some(ALL.to_owned()),
        ..Kill::default()
    };
    let mut stop = Effect::Stop(Default::default());
    stop.default_to(ALL);
    let effects = [
        stop,
        Effect::Partition(Default::default()),
        Effect::Kill(kill),
        Effect::PowerLoss(PowerLoss::default()),
    ];
    let first = faults.iter().find(|fault| fault.effect.is_directed());
    let part = |effect| {
        Some(Fault {
            effect,
            target: None,
            lasts: load + super::OVERRUN,
            reaction: Reaction::default(),
            ..first?.clone()
        })
    };
    Blow::ALL
        .into_iter()
        .filter_map(|blow| blow.effect(true))
        .chain(effects)
        .filter_map(part)
        .collect()
}

#[derive(Clone, Copy)]
enum Part {
    Stop = 4,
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
    fn director<'a>(&'a self, crashes: &'a Crashes) -> Result<Director<'a, B>, Failure> {
        let (layout, hosts) = (
            &self.shared.layout,
            offered(self.backend.servers(), "files")?,
        );
        self.board.update(self.id, |live| live.precedes = None);
        let shard = self.fault.shard.map_or(layout.focus, |shard| shard - 1);
        let mut group = layout.groups().swap_remove(shard);
        group.retain(|node| self.shared.directory.roster.has(*node));
        Ok(Director {
            strikes: if may_partition(crashes, &group) {
                0
            } else {
                STRIKES
            },
            scene: Scene {
                life: self,
                hosts,
                shard,
                group,
                resets: false,
            },
            aim: Aim::new(crashes),
            crashes,
            cut: None,
            leader: None,
            doing: vec![(Moment::Load, false); layout.nodes.len()],
            begun: self.board.now(),
            quorum_patience: crashes.patience(),
            may_reset: false,
            has_lagged: false,
            downtime: Duration::ZERO,
            removed: Vec::new(),
            joining: None,
            tally: Tally::default(),
        })
    }

    pub(super) async fn crashes(&self, crashes: &Crashes) -> Result<Record, Failure> {
        let mut director = self.director(crashes)?;
        let hosts = director.scene.hosts;
        let ended = director.episodes().await;
        let moments = director.moments();
        self.shared.directory.steering.is_plain.set(false);
        let healed = director.cut(Vec::new()).await;
        let counted = director.count().await;
        let tally = director.conclude(&moments);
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

fn with_count<B: Backend>(cut: Life<'_, B>) -> (Life<'_, B>, usize) {
    let count = cut.board.state().missed_by(&cut.nodes.borrow());
    (cut, count)
}

fn may_partition(crashes: &Crashes, group: &[usize]) -> bool {
    crashes.quorum != Some(false) && group.len() >= 3
}

struct Director<'a, B: Backend> {
    scene: Scene<'a, B>,
    crashes: &'a Crashes,
    aim: Aim<'a>,
    /// The partition that is in force, and how many writes the other side had acknowledged when it began.
    cut: Option<(Life<'a, B>, usize)>,
    strikes: usize,
    leader: Option<usize>,
    /// What each node has done since its points were last counted, and whether it led.
    doing: Vec<(Moment, bool)>,
    begun: Duration,
    /// How long a bare quorum gets to take writes. It grows once, since some servers wait long for a silent peer.
    quorum_patience: Duration,
    /// Whether partitions only serve to choose a quorum. Elections and operations are tested with silent ones.
    may_reset: bool,
    /// Whether a victim has missed as many writes as `behind` says.
    has_lagged: bool,
    /// How long a victim stays down.
    downtime: Duration,
    /// The nodes whose removal has taken effect, until they are started again. They excuse no failed start.
    removed: Vec<usize>,
    /// The node that is being added, and has not been started.
    joining: Option<usize>,
    tally: Tally,
}

impl<B: Backend> Director<'_, B> {
    async fn episodes(&mut self) -> Result<(), End> {
        self.count().await?;
        self.settle().await?;
        if self.crashes.cuts_elections() {
            let ended = self.interrupt_elections().await;
            return ended.and(self.release().await);
        }
        self.may_reset = true;
        self.turn_to(Moment::Load).await?;
        self.scene
            .within(SURVEY.min(self.crashes.time() / 4), |_| false)
            .await;
        self.count().await?;
        while let Some(moment) = self.aim.next(&self.moments(), self.elapsed()) {
            self.tally.coverage.episodes += 1;
            Box::pin(self.episode(moment)).await?;
            if self.aim.points.known.is_empty() {
                break;
            }
        }
        Ok(())
    }

    fn elapsed(&self) -> Duration {
        self.scene.life.board.now() - self.begun
    }

    /// Without partitions a node catches up when it starts, and no leader can be deposed.
    fn moments(&self) -> Vec<Moment> {
        let named = match &self.crashes.during[..] {
            [] => &USUAL,
            named => named,
        };
        let has_leader = self.scene.hosts.has_leader();
        Vec::from_iter(named.iter().map(|moment| match moment {
            Moment::CatchUp if self.strikes >= STRIKES => Moment::Recovery,
            Moment::Election if self.strikes >= STRIKES || !has_leader => {
                if named.contains(&Moment::Recovery) {
                    Moment::Recovery
                } else {
                    Moment::Load
                }
            }
            moment => *moment,
        }))
    }

    async fn count(&mut self) -> Result<(), End> {
        let Scene { hosts, group, .. } = &self.scene;
        let all = on_all(group, |node| hosts.watched(*node)).await?;
        for (node, watched) in group.iter().zip(all) {
            self.aim
                .points
                .take(*node, self.doing[*node], &watched.points);
            self.tally.coverage.limits.extend(watched.caveats());
        }
        Ok(())
    }

    /// What the quorum does from now on belongs to this moment.
    async fn turn_to(&mut self, moment: Moment) -> Result<(), End> {
        self.count().await?;
        for node in self.scene.others(&self.cut_off()) {
            self.doing[node] = (moment, self.leader == Some(node));
        }
        Ok(())
    }

    /// A fault counts the points of its own moments, and of others in which it has hit one.
    fn conclude(mut self, moments: &[Moment]) -> Tally {
        if self.crashes.cuts_elections() {
            return self.tally;
        }
        self.tally.coverage.lacked_time =
            self.crashes.longest.is_some() && self.elapsed() >= self.crashes.longest();
        let (points, coverage) = (&self.aim.points, &mut self.tally.coverage);
        if moments.contains(&Moment::Compaction)
            && self
                .scene
                .life
                .shared
                .directory
                .steering
                .large_written
                .get()
                == 0
        {
            coverage
                .limits
                .insert("the client wrote no large value".to_owned());
        }
        let hit = self.tally.crashes.iter().filter(|crash| crash.at.is_some());
        let mut moments = std::collections::BTreeSet::from_iter(
            hit.map(|crash| crash.during).chain(moments.iter().copied()),
        );
        if moments
            .iter()
            .all(|moment| points.of(*moment).next().is_none())
        {
            moments.extend(USUAL);
        }
        moments.into_iter().for_each(|moment| self.cover(moment));
        self.tally
    }

    fn cover(&mut self, moment: Moment) {
        let (points, coverage) = (&self.aim.points, &mut self.tally.coverage);
        for (name, is_hit) in points.named(moment) {
            coverage.hit.extend(is_hit.then(|| name.clone()));
            coverage.points.insert(name);
        }
        coverage.replaces_files = Some(points.has_replaced_files());
    }

    /// The nodes that were partitioned return, and these ones lose their leader.
    fn note_cut(&mut self, nodes: &[usize]) {
        for (nodes, moment) in [
            (&self.cut_off()[..], Moment::CatchUp),
            (nodes, Moment::Election),
        ] {
            nodes.iter().for_each(|node| self.doing[*node].0 = moment);
        }
    }

    fn cut_off(&self) -> Vec<usize> {
        self.cut
            .iter()
            .flat_map(|(cut, _)| cut.nodes.borrow().clone())
            .collect()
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
        self.note_cut(&nodes);
        let new = self.scene.partition(nodes).await.map(with_count);
        self.scene
            .heal(std::mem::replace(&mut self.cut, new).map(|(cut, _)| cut))
            .await;
        self.scene.goes_on()
    }

    /// Waits until writes are acknowledged. Returns whether that happened beside a partition; else it heals that.
    async fn settle(&mut self) -> Result<bool, End> {
        let (cut, last) = (
            self.cut_off(),
            self.tally.crashes.last().map(|crash| crash.fault_id),
        );
        let (patience, begun) = (self.quorum_patience, self.elapsed());
        if !cut.is_empty()
            && self
                .scene
                .await_quorum(&cut, last, patience, &mut self.leader)
                .await
        {
            self.scene.resets |=
                self.may_reset && self.elapsed() > begun + self.aim.points.restart + SILENCE;
            return Ok(true);
        }
        self.check_majority().await?;
        self.give_up_quorum().await.map(|()| false)
    }

    /// Heals any partition, and waits until writes are acknowledged.
    async fn give_up_quorum(&mut self) -> Result<(), End> {
        if self.cut.is_some() {
            self.strikes += 1;
            self.scene.resets |= self.may_reset;
            let longest = self.crashes.patience() * 3;
            if std::mem::replace(&mut self.quorum_patience, longest) == longest {
                self.tally.coverage.limits.insert(format!(
                    "a connected majority did not resume writes within {} s",
                    longest.as_secs()
                ));
            }
        }
        self.cut(Vec::new()).await?;
        let limit = self
            .scene
            .life
            .shared
            .recovery
            .min(self.crashes.patience() * 3);
        let has_writes = self.scene.await_writes(&[], limit, &mut self.leader).await;
        has_writes.then_some(()).ok_or(End::Over)
    }
}
