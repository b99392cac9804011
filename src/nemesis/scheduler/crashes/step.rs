//! One crash of an episode, and the start that follows it.

use std::cell::Cell;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::RngExt;

use super::scene::{START_PATIENCES, has_started};
use super::{Director, End, Part, may_partition};
use crate::hosts::agent::files::{Hit, Survival};
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::board::Role;
use crate::nemesis::effects::crashes::{Crash, Harm, Moment};
use crate::nemesis::effects::{Effect, Outage};
use crate::nemesis::fault::Fault;
use crate::nemesis::servers::Servers;

/// How long a server goes on after an I/O error.
const AFTER_ERROR: Duration = Duration::from_millis(150);
/// How long a trap stays set after the victim serves again.
const AFTERMATH: Duration = Duration::from_millis(700);

/// What follows a crash.
#[derive(Clone, Copy)]
pub(super) struct Then {
    pub quorum: Quorum,
    /// How many more times the victim may crash before it serves.
    pub chain: usize,
}

/// The nodes beside which the victim starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Quorum {
    Stays,
    /// The minority takes the place of the others.
    Moves,
    /// It did so earlier in the chain.
    HasMoved,
    /// They take no writes until an operator steps in.
    Waits,
}

impl Then {
    pub(super) const WAIT: Self = Self {
        quorum: Quorum::Waits,
        chain: 0,
    };
    pub(super) const SERVE: Self = Self {
        quorum: Quorum::Moves,
        chain: 0,
    };
    pub(super) const REJOIN: Self = Self {
        quorum: Quorum::Stays,
        chain: 0,
    };
}

impl<B: Backend> Director<'_, B> {
    pub(super) async fn arm(
        &mut self,
        victim: usize,
        moment: Moment,
        chain: Option<usize>,
    ) -> Result<(), End> {
        self.arm_all(&[victim], moment, chain).await
    }

    pub(super) async fn arm_all(
        &mut self,
        victims: &[usize],
        moment: Moment,
        chain: Option<usize>,
    ) -> Result<(), End> {
        let leads = Vec::from_iter(victims.iter().map(|node| self.doing[*node].1));
        for (node, trap) in victims.iter().zip(self.aim.traps(moment, &leads, chain)) {
            self.scene.hosts.arm(*node, trap).await?;
        }
        Ok(())
    }

    /// Waits for the trap, at most for `limit`.
    pub(super) async fn sprung(
        &mut self,
        victim: usize,
        moment: Moment,
        limit: Duration,
    ) -> Result<Option<Hit>, End> {
        let hit = self
            .scene
            .sprung(victim, self.scene.within(limit, |_| false))
            .await?;
        self.learn(victim, moment, hit).await
    }

    /// The same under load, for the first of some nodes. A point that is known and does not come gets more writes and more time,
    /// as a checkpoint needs them. Without a leader, a trap that waits long also gets writes that miss their quorum.
    pub(super) async fn sprung_under_load(
        &mut self,
        victims: &[usize],
        limit: Duration,
    ) -> Result<(usize, Option<Hit>), End> {
        let (surges, is_known) = (
            &self.scene.life.shared.directory.steering.surges,
            self.aim.awaits_known(),
        );
        let wait = async {
            self.scene.within(limit / 4, |_| false).await;
            surges.set(is_known);
            let quarters = match (is_known, self.aim.wants_any_node(Moment::Load)) {
                (true, true) => 12,
                (true, false) => 6,
                (false, _) => 3,
            };
            self.scene.within(limit * quarters / 4, |_| false).await;
        };
        let is_over = Cell::new(false);
        let first = async {
            let first = self.scene.first_sprung(victims, wait).await;
            self.scene.life.board.change(|_| is_over.set(true));
            first
        };
        let rollbacks = async {
            if may_partition(self.crashes, &self.scene.group) && !self.scene.hosts.has_leader() {
                let (cut, pause) = (self.cut_off(), limit / 2);
                (self.scene.break_quorum(victims[0], &cut, pause, &is_over)).await;
            }
        };
        let (first, ()) = tokio::join!(first, Box::pin(rollbacks));
        surges.set(false);
        self.learn_first(victims, Moment::Load, first?).await
    }

    /// Returns the victim: the node that sprang, or else the first.
    pub(super) async fn learn_first(
        &mut self,
        victims: &[usize],
        moment: Moment,
        first: Option<(usize, Hit)>,
    ) -> Result<(usize, Option<Hit>), End> {
        let (victim, hit) = first.unzip();
        let victim = victim.unwrap_or(victims[0]);
        Ok((victim, self.learn(victim, moment, hit).await?))
    }

    /// Waits for the trap until the quorum takes writes, and the victim has started after the fault `down`.
    pub(super) async fn sprung_before_service(
        &mut self,
        victim: usize,
        moment: Moment,
        down: Option<usize>,
    ) -> Result<Option<Hit>, End> {
        let (cut, patience, mut leader) = (self.cut_off(), self.quorum_patience, None);
        let (scene, is_stalled) = (&self.scene, Cell::new(false));
        // If the quorum does not need the victim, its writes do not show that the catch-up is over.
        let aftermath = match moment == Moment::CatchUp && cut.is_empty() && self.aim.awaits_known()
        {
            true => self.crashes.patience() / 2,
            false => AFTERMATH,
        };
        let serves = async {
            is_stalled.set(!scene.await_quorum(&cut, down, patience, &mut leader).await);
            if !is_stalled.get() {
                scene
                    .within(patience, |state| has_started(state, down))
                    .await;
                scene.within(aftermath, |_| false).await;
            }
        };
        let hit = scene.sprung(victim, serves).await?;
        if hit.is_none() && is_stalled.get() {
            self.check_majority().await?;
        }
        if hit.is_none() && is_stalled.get() && moment == Moment::CatchUp && !cut.is_empty() {
            // The cluster may have evicted the victim, and need the others to take it back.
            self.arm(victim, moment, self.chain(moment)).await?;
            let healed = self.give_up_quorum().await;
            let hit = self.sprung(victim, moment, self.crashes.patience()).await?;
            if healed.is_err() && hit.is_some() {
                self.scene.hosts.release(victim, false).await?;
            }
            return healed.map(|()| hit);
        }
        let hit = self.learn(victim, moment, hit).await?;
        if hit.is_none() && is_stalled.get() {
            self.give_up_quorum().await?;
        }
        Ok(hit)
    }

    pub(super) async fn learn(
        &mut self,
        victim: usize,
        moment: Moment,
        hit: Option<Hit>,
    ) -> Result<Option<Hit>, End> {
        if self.scene.goes_on().is_err() {
            self.scene.hosts.release(victim, false).await?;
            return Err(End::Over);
        }
        self.aim
            .learn(moment, self.doing[victim].1, hit.as_ref().map(Hit::site));
        Ok(hit)
    }

    /// Steps 2 to 4. `hit` is where the victim is frozen.
    pub(super) async fn crash(
        &mut self,
        victim: usize,
        during: Moment,
        hit: Option<Hit>,
        then: Then,
    ) -> Result<(), End> {
        let scene = &self.scene.again();
        let (life, node, by) = (scene.life, &scene.hosts.nodes()[victim], self.aim.by);
        // No call can fail without a point, and nothing can be undone without a file.
        let has_no_files = self.aim.points.sites().is_empty();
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
            scene.hosts.release(victim, true).await?;
            // Outside the load, it needs time to act on what it has not stored.
            life.board
                .sleep(AFTER_ERROR * if during == Moment::Load { 1 } else { 6 })
                .await;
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
        let rest = match then.quorum {
            Quorum::Stays | Quorum::HasMoved | Quorum::Waits => Vec::new(),
            Quorum::Moves => self.rest(victim),
        };
        let (down, cut, counted) = tokio::join!(
            scene.begin((entry, &fault), vec![victim], crash.to_string()),
            scene.partition(rest.clone()),
            self.count()
        );
        if crash.was_leader {
            self.doing
                .iter_mut()
                .for_each(|doing| doing.0 = Moment::Election);
        }
        if !rest.is_empty() {
            self.note_cut(&rest);
        }
        self.doing[victim].0 = if then.chain > 0 {
            during
        } else {
            Moment::Recovery
        };
        let old = cut.and_then(|cut| self.cut.replace(super::with_count(cut)));
        let prepared = if down.nodes.borrow().is_empty() {
            // The load has ended first.
            scene
                .hosts
                .release(victim, false)
                .await
                .map_err(End::from)
                .and(Err(End::Over))
        } else {
            if by == Harm::DiskError {
                scene.hosts.has_exited(victim).await;
            }
            crash.fault_id = down.id;
            if !self.tally.story.is_empty() {
                self.tell(crash.to_string());
            }
            self.tally.crashes.push(crash);
            match then.chain {
                0 => counted,
                chain => counted.and(self.arm(victim, during, Some(chain)).await),
            }
        };
        let is_moved = old.is_some() || then.quorum == Quorum::HasMoved;
        let downtime = std::mem::take(&mut self.downtime);
        let start = async {
            scene.within(downtime, |_| false).await;
            let begun = life.board.now();
            tokio::join!(scene.heal(old.map(|(cut, _)| cut)), scene.end(&down));
            life.board.now() - begun
        };
        // A server may not be ready before it has its peers, so nothing here waits for the start.
        let serve = async {
            prepared?;
            life.shared.audit.ask();
            if then.chain > 0
                && let Some(hit) = self
                    .sprung_before_service(victim, during, Some(down.id))
                    .await?
            {
                life.board
                    .during_load(|state| !state.nodes[victim].is(Outage::Down))
                    .await;
                let has_time = !self.time_for_chain(during).is_zero();
                let next = Then {
                    quorum: if is_moved {
                        Quorum::HasMoved
                    } else {
                        Quorum::Stays
                    },
                    chain: if has_time { then.chain - 1 } else { 0 },
                };
                Box::pin(self.crash(victim, during, Some(hit), next)).await?;
            } else if is_moved {
                self.audit().await?;
            } else if then.quorum != Quorum::Waits {
                self.settle().await?;
            }
            let limit = self.crashes.patience() * START_PATIENCES / 2;
            if !scene
                .within(limit, |state| has_started(state, Some(down.id)))
                .await
            {
                self.cut(Vec::new()).await?;
            }
            Ok(())
        };
        let (restart, served): (_, Result<(), End>) = tokio::join!(start, serve);
        if then.chain == 0 {
            self.aim.points.restart = restart;
        }
        if down.has_stayed_down.get() {
            return self.start_again(&fault.effect, &[victim]).await;
        }
        served
    }

    /// A node that did not start may have needed a peer for that.
    pub(super) async fn start_again(
        &mut self,
        effect: &Effect,
        nodes: &[usize],
    ) -> Result<(), End> {
        let (life, hosts) = (self.scene.life, self.scene.hosts);
        drop(self.cut(Vec::new()).await);
        let mut refusing = self.start_together(effect, nodes).await?;
        // A server may exit unless it reaches every configured member.
        if let Some(joining) = self.joining.filter(|_| refusing.is_some()) {
            // It may not get ready before the others run.
            tokio::select! {
                _ = hosts.launch(joining) => {}
                _ = life.board.sleep(self.crashes.patience() / 2) => {}
            }
            refusing = self.start_together(effect, nodes).await?;
            hosts.halt(joining).await?;
        }
        if let Some(node) = refusing {
            let spot = life.spot(node, Role::Swaps);
            hosts.note_refusal(effect, spot, &self.removed).await?;
            self.tally.refused_torn = hosts.was_torn(node);
            return Err(End::Over);
        }
        life.shared.has_lost_node.set(false);
        self.settle().await.map(drop)
    }

    /// Returns the first of the nodes that does not run afterwards.
    async fn start_together(&self, effect: &Effect, nodes: &[usize]) -> Result<Option<usize>, End> {
        let (life, hosts) = (self.scene.life, self.scene.hosts);
        let start = |node: &usize| hosts.start_again(effect, life.spot(*node, Role::Swaps));
        for (node, runs) in nodes.iter().zip(ask_all(nodes, start).await) {
            if !runs? {
                return Ok(Some(*node));
            }
        }
        Ok(None)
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
            let site = |crash: &Crash| crash.at.as_ref().map(Hit::site);
            let is_first = crash.at.is_some()
                && self
                    .tally
                    .crashes
                    .iter()
                    .all(|other| site(other) != site(crash));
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
    pub(super) async fn audit(&mut self) -> Result<(), End> {
        let asked = self.scene.life.shared.audit.ask();
        if self.settle().await? {
            self.tally.coverage.through_victim += 1;
            self.strikes = 0;
        }
        self.await_audit(asked).await
    }

    pub(super) async fn await_audit(&self, asked: usize) -> Result<(), End> {
        let audit = &self.scene.life.shared.audit;
        let share = if audit.is_thorough.load(Ordering::Relaxed) {
            4
        } else {
            12
        };
        self.scene
            .within(self.crashes.patience() / share, |_| {
                audit.done.load(Ordering::Relaxed) >= asked
            })
            .await;
        self.scene.goes_on()
    }
}
