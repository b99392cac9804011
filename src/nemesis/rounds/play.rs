//! The one loop over rounds, and the function that plays a round.

use std::time::Duration;

use rand::RngExt;

use super::cluster::{Cluster, Crashing, Quorum};
use super::sources::{self, Progress, Source};
use super::{
    Aftermath, End, Fault, Load, Missed, Moment, NodeRole, POLL, Procedure, Round, Rounds,
};
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::scheduler::Life;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::servers::Servers;

/// The number of large values with which a round fills the logs.
const LARGE_VALUES: u32 = 20;
/// The number of requests that are refused in a row. It is more than a low threshold for snapshots.
const REFUSALS: u32 = 1_200;

/// Plays the rounds of one fault of a trial, and leaves their record with the servers' witness.
pub(in crate::nemesis) async fn play_all<B: Backend>(
    life: &Life<'_, B>,
    settings: &Rounds,
) -> Result<Record, Failure> {
    let cluster = Cluster::new(life, settings)?;
    life.board.update(life.id, |live| live.precedes = None);
    let (mut source, begun) = (
        sources::of(settings, life.fault.target.as_ref()),
        life.board.now(),
    );
    let _sparse = source
        .mostly_waits()
        .then(|| cluster.steering.request(Load::Sparse));
    let ended = Box::pin(cluster.play_from(&mut *source, begun)).await;
    cluster.set_load(Load::Steady);
    let (healed, counted) = (cluster.heal().await, cluster.count().await);
    let proof = cluster.with_progress(begun, |progress| {
        sources::conclude(&*source, progress, ended.is_ok())
    });
    let mut tally = cluster.tally.take();
    tally.operations = Some(cluster.results.take());
    if !source.tells_story() {
        tally.story.clear();
    }
    cluster.hosts.note_crashes(tally);
    for done in [ended, healed, counted] {
        if let Err(End::Failed(failure)) = done {
            return Err(failure);
        }
    }
    proof
        .map(|proof| Record::proven(Some(proof)))
        .map_err(Failure::Missed)
}

impl<B: Backend> Cluster<'_, B> {
    async fn play_from(&self, source: &mut dyn Source, begun: Duration) -> Result<(), End> {
        // The first count has the calls of the set-up, which are no crash points.
        self.count().await?;
        self.settle().await?;
        self.turn_to(Moment::Steady).await?;
        self.pause(source.survey()).await;
        loop {
            self.turn_to(Moment::Steady).await?;
            let Some(round) = self.with_progress(begun, |progress| source.next(progress)) else {
                return Ok(());
            };
            self.results.borrow_mut().rounds.push(round.clone());
            self.results.borrow_mut().rounds_begun_ms.push(self.stamp());
            self.has_landed.set(false);
            self.procedures.borrow_mut().changed = None;
            match &round.elections {
                Some(chain) => Box::pin(self.interrupt_elections(chain)).await?,
                None => Box::pin(self.play(&round)).await?,
            }
            // Later rounds would only show the same damage again. The planner gives the search a new cluster.
            if self.shows_violation().await {
                return Ok(());
            }
        }
    }

    /// Shows a source what it needs to know of the cluster.
    fn with_progress<T>(&self, begun: Duration, ask: impl FnOnce(&mut Progress<'_, '_>) -> T) -> T {
        let is_ending = self.goes_on().is_err();
        ask(&mut Progress {
            elapsed: self.now() - begun,
            left: self.shared.limit().saturating_sub(self.now()),
            is_ending,
            size: (self.size(), self.all_members().len()),
            has_all_members: !self.roster.is_changing(),
            has_leader: self.hosts.has_leader(),
            has_quorums: self.has_quorums(),
            has_coordinator: !self.coordinators().is_empty(),
            has_large_values: self.directory.large_written.get() > 0,
            actions: self.steps.actions(),
            outcome: &mut self.procedures.borrow_mut().outcome,
            aim: &mut self.aim.borrow_mut(),
            rng: &mut self.rng(),
            tally: &mut self.tally.borrow_mut(),
            results: &mut self.results.borrow_mut(),
        })
    }

    async fn play(&self, round: &Round) -> Result<(), End> {
        let _spread = round.spread.then(|| self.steering.request(Load::Spread));
        self.open(round).await?;
        let is_early = !round.moment.is_of_procedure();
        if is_early && !round.procedure.is_light() {
            self.proceed(round).await?;
        }
        let (mut victim, mut absent) = Box::pin(self.keep_away(round)).await?;
        if round.load == Load::Large {
            self.fill().await;
        }
        if is_early && round.procedure.is_light() && round.procedure != Procedure::None {
            self.proceed(round).await?;
            // An action may hand the leadership on.
            let before = self.leader.get();
            self.find_leader(&self.connected(&[])).await;
            if self.leader.get() != before && !self.partitioned().contains(&victim) {
                victim = self.victim(round);
                absent = self.partitioned().pop().unwrap_or(victim);
            }
        }
        let stays_away = match round.moment {
            Moment::CatchUp | Moment::Start => absent == victim,
            Moment::InsideProcedure => absent == victim && round.procedure.changes_version(),
            Moment::PeerCatchUp => absent != victim,
            _ => false,
        };
        if !(stays_away || round.quorum || self.partitioned().is_empty()) {
            self.partition(Vec::new()).await?;
            self.settle().await?;
        }
        self.subject.set(victim);
        self.lead_in(round).await?;
        if !is_early {
            self.proceed(round).await?;
        }
        if round.moment != Moment::InsideProcedure {
            Box::pin(self.strike(round, victim, None)).await?;
        }
        if stays_away && round.moment == Moment::PeerCatchUp {
            self.subject.set(absent);
        }
        Box::pin(self.close(round)).await
    }

    /// Brings the cluster and the load into the state in which the round begins.
    async fn open(&self, round: &Round) -> Result<(), End> {
        if !round.quorum {
            self.heal().await?;
            self.learn_health().await?;
            self.write().await;
        } else if self.partitioned().is_empty() && self.has_quorums() {
            // Otherwise the last round has left a bare quorum.
            self.narrow_quorum(None).await?;
        }
        // The others come later in the round.
        let is_later = matches!(round.load, Load::Burst | Load::Large | Load::Refused)
            || round.moment == Moment::TornWrite;
        self.set_load(if is_later { Load::Steady } else { round.load });
        Ok(())
    }

    /// Lets the round's load have its effect just before the fault.
    async fn lead_in(&self, round: &Round) -> Result<(), End> {
        match round.load {
            Load::Burst => {
                self.set_load(Load::Burst);
                self.sleep(POLL).await
            }
            Load::Quiet | Load::Trickle | Load::Drain => {
                self.sleep(POLL + self.up_to(POLL * 3)).await
            }
            Load::Refused => {
                let (refused, _quiet) =
                    (&self.steering.refused, self.steering.request(Load::Quiet));
                // Leases and sessions that expire are writes too, so they must be over first.
                self.sleep(self.timeout() / 4).await?;
                let before = refused.get();
                self.set_load(Load::Refused);
                if self
                    .within(self.timeout() / 12, |_| refused.get() > before)
                    .await
                {
                    self.within(self.timeout(), |_| refused.get() >= before + REFUSALS)
                        .await;
                }
                if refused.get() == before {
                    self.played().load = Load::Quiet;
                }
                self.set_load(Load::Quiet);
                self.goes_on()
            }
            _ => Ok(()),
        }
    }

    async fn fill(&self) {
        let (written, _large) = (
            &self.directory.large_written,
            self.steering.request(Load::Large),
        );
        let before = written.get();
        self.within(self.timeout() / 4, |_| {
            written.get() >= before + LARGE_VALUES
        })
        .await;
        if written.get() == before {
            self.played().load = Load::Steady;
        }
    }

    /// Plays the aftermath, and checks the cluster before and after it.
    async fn close(&self, round: &Round) -> Result<(), End> {
        // Healthy peers would repair a victim on which the quorum is to depend, and a damaged node is allowed to be unwell.
        let inspects =
            !round.quorum && !matches!(round.procedure, Procedure::Damage | Procedure::Restart);
        if matches!(round.load, Load::Burst | Load::Refused) {
            self.set_load(Load::Steady);
        }
        if inspects {
            self.inspect().await?;
        }
        if round.spread && !matches!(round.load, Load::Quiet | Load::Trickle) {
            // Only its own clients show what a member has done to their streams and sessions, and a restart would end those.
            let _burst = self.steering.request(Load::Burst);
            self.write_beside(&[], 75, self.timeout() / 8).await;
        }
        if round.aftermath != Aftermath::Nothing {
            self.follow_up(round, self.subject.get()).await?;
            if inspects {
                self.inspect().await?;
            }
        }
        self.set_load(Load::Steady);
        if round.quorum {
            Ok(())
        } else {
            self.read_back().await
        }
    }

    async fn follow_up(&self, round: &Round, node: usize) -> Result<(), End> {
        if round.quorum
            && round.missed == Missed::Thousands
            && self.partitioned().is_empty()
            && self.has_quorums()
        {
            // The victim needed all its peers to catch up. A cluster that has evicted a member returns its vote only after a while.
            self.pause(self.timeout() * 2).await;
            self.narrow_quorum(Some(node)).await?;
        }
        let (fault, nodes) = match round.aftermath {
            Aftermath::Nothing => return Ok(()),
            Aftermath::RestartVictim if round.quorum => {
                return self
                    .crash(
                        Crashing::new(node, (round.fault, round.moment), Quorum::Moves),
                        None,
                    )
                    .await;
            }
            Aftermath::RestartVictim => (Fault::Kill, vec![node]),
            Aftermath::StopAll => (Fault::Stop, self.all_members()),
            Aftermath::KillAll => (Fault::Kill, self.all_members()),
            Aftermath::PowerOffAll => (Fault::PowerLoss, self.all_members()),
            Aftermath::VictimServes => return self.serve(node).await,
            Aftermath::VictimLeads => {
                let changed = self.procedures.borrow().changed;
                return self.lead(changed.unwrap_or(node)).await;
            }
        };
        self.restart(fault, nodes, Duration::ZERO).await
    }

    /// Lets the quorum depend on this node.
    async fn serve(&self, node: usize) -> Result<(), End> {
        let before = self.tally.borrow().coverage.through_victim;
        if self.has_quorums() {
            self.settle().await?;
            self.read_through(node).await?;
        }
        let has_served = self.tally.borrow().coverage.through_victim > before;
        self.played().aftermath = if has_served {
            Aftermath::VictimServes
        } else {
            Aftermath::Nothing
        };
        Ok(())
    }

    /// Makes this node the leader, and then partitions the peers that elected it. It must go on with the others, which it has to
    /// bring up to date first.
    async fn lead(&self, node: usize) -> Result<(), End> {
        self.serve(node).await?;
        if self.leader.get() != Some(node) || self.partitioned().is_empty() {
            return Ok(());
        }
        let peers = self.minority(self.connected(&[node]));
        self.heal().await?;
        self.settle().await?;
        self.partition(peers).await?;
        self.played().aftermath = Aftermath::VictimLeads;
        self.read_back().await
    }

    /// Returns a node with this role. A follower is one of `spared` only if there is no other.
    pub(super) fn choose(&self, role: NodeRole, spared: &[usize]) -> usize {
        let layout = &self.shared.layout;
        match role {
            NodeRole::Leader | NodeRole::All => self.leader_or_any(),
            NodeRole::OtherRole => self.rng().random_range(layout.data..layout.nodes.len()),
            NodeRole::Follower | NodeRole::Any => {
                let followers = self.connected(self.leader.get().as_slice()).into_iter();
                let best = followers.min_by_key(|node| spared.contains(node));
                best.unwrap_or_else(|| self.leader_or_any())
            }
        }
    }

    pub(super) fn up_to(&self, most: Duration) -> Duration {
        most.mul_f64(self.rng().random())
    }
}
