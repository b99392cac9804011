//! Injects and heals a fault on nodes that may have other faults.

use checkers::history::Value;

use rand::RngExt;

use super::life::Life;
use super::record::Record;
use crate::hosts::remote::ask_all;
use crate::nemesis::NemesisError;
use crate::nemesis::backend::AtStep;
use crate::nemesis::backend::{Backend, Failure, Partition, Proof};
use crate::nemesis::board::{Layer, PROCESS, Role, Spot, Stage, State};
use crate::nemesis::effects::network::{self, Direction};
use crate::nemesis::effects::{Effect, Outage, Overlap};
use crate::nemesis::fault::Trigger;
use crate::nemesis::partition::Grudge;
use crate::nemesis::rounds::{Load, play_all};
use crate::nemesis::servers::Servers;
use crate::nemesis::target::Target;

impl<B: Backend> Life<'_, B> {
    pub(super) async fn inject(&self) -> Result<Record, Failure> {
        if let Some(settings) = self.fault.effect.rounds() {
            return Box::pin(play_all(self, settings)).await;
        }
        let directory = &self.shared.directory;
        let mut _rest = None;
        if matches!(self.fault.effect, Effect::Partition(_)) && directory.cut_off_only_reads.is_on()
        {
            // No write is pending at the cut.
            _rest = Some(directory.steering.request(Load::Rest));
            self.board.sleep(self.shared.timeout / 3).await;
        }
        let (target, chosen) = self.choose().await?;
        let effect = &self.fault.effect;
        let reboots = self.board.change(|state| {
            state.hits += 1;
            state.reboots.len()
        });
        self.board.update(self.id, |live| {
            (live.stage, live.reboots_before) = (Stage::Starting, reboots);
            live.precedes
                .take_if(|_| live.nature.is_slow || effect.step().is_some());
        });
        self.nodes.replace(chosen.clone());
        let (proof, details) = match (effect, effect.step()) {
            (Effect::Partition(cut), _) => return self.partition(cut, &target, chosen).await,
            (_, Some(step)) => (
                self.fail_at_step(&chosen, step).await?,
                vec![("step", Value::str(step))],
            ),
            _ => {
                // Before it is done: a fault that fails half-way must be undone too.
                self.board.change(|state| {
                    chosen
                        .iter()
                        .for_each(|node| state.nodes[*node].layers.push(self.layer()))
                });
                (
                    self.on_each(&chosen, Role::Starts, async |spot| {
                        self.inject_on(spot).await
                    })
                    .await?,
                    self.parameters(),
                )
            }
        };
        Ok(self.described(Some(proof)).with(details))
    }

    /// Returns the proof; none if it had hit no node.
    pub(super) async fn heal(&self) -> Result<Option<String>, Failure> {
        let nodes = self.nodes.borrow().clone();
        if nodes.is_empty() {
            return Ok(None);
        }
        self.board
            .update(self.id, |live| live.stage = Stage::Ending);
        let partition = self.board.state().faults[&self.id].partition.clone();
        let Some(partition) = partition else {
            return self
                .on_each(&nodes, Role::Ends, async |spot| self.heal_on(spot).await)
                .await
                .map(Some);
        };
        let heal = async |spot| {
            self.undisturbed(spot, async |_| {
                self.backend.heal_partition(&partition, spot).await
            })
            .await
        };
        let proof = self.on_each(&[0], Role::Ends, heal).await?;
        self.board.update(self.id, |live| live.partition = None);
        Ok(Some(proof))
    }

    /// Acts on all nodes at once, and tells the other faults as soon as that is applied.
    async fn on_each<'a>(
        &'a self,
        nodes: &[usize],
        role: Role,
        act: impl AsyncFn(Spot<'a>) -> Proof,
    ) -> Proof {
        self.board.update(self.id, |live| {
            live.pending = nodes.iter().copied().collect()
        });
        let all = ask_all(nodes, async |node| {
            let spot = self.spot(*node, role);
            let done = act(spot).await;
            if !matches!(done, Err(Failure::Failed(_) | Failure::Other(_))) {
                spot.applied();
            }
            spot.unlock();
            done
        });
        let is_applied = || self.board.state().faults[&self.id].pending.is_empty();
        let mut all = Box::pin(all);
        let done = tokio::select! {
            biased;
            done = &mut all => Some(done),
            () = self.board.until(|state| state.faults[&self.id].pending.is_empty()) => None,
        };
        if is_applied() && role == Role::Starts {
            let promotion = self.promotion().filter(|_| self.fired.is_none());
            self.board.update(self.id, |live| {
                (live.stage, live.precedes) = (Stage::InForce, promotion)
            });
            self.announce(Trigger::StartOf);
        } else if is_applied() {
            self.board
                .update(self.id, |live| live.stage = Stage::Undone);
            self.announce(Trigger::EndOf);
        }
        joined(match done {
            Some(done) => done,
            None => all.await,
        })
    }

    async fn inject_on(&self, spot: Spot<'_>) -> Proof {
        let (effect, name) = (&self.fault.effect, &self.backend.names()[spot.node]);
        self.lock(spot).await;
        let below = self.of_same_kind(spot).pop();
        // A kill at a step reserves no node, so it may have come first.
        if below.is_none() && effect.nature().outage == Outage::Down {
            self.board
                .change(|state| state.nodes[spot.node].give_way(self.id));
        }
        if self.own_layer(spot).is_none() {
            return Err(Failure::Missed(format!("{name} was killed just then")));
        }
        self.board
            .change(|state| state.nodes[spot.node].begin(self.layer()));
        match (below, effect.nature().overlap) {
            (Some(below), Overlap::Holds)
                if self.shared.faults[below.entry].effect.process() == effect.process() =>
            {
                return Ok(format!("{name} has this fault already, and keeps it"));
            }
            (Some(below), Overlap::Replaces) => {
                let (effect, spot) = self.swapped(below, spot);
                self.heal_unless_rebooted(effect, spot).await?;
            }
            _ => {}
        }
        self.inject_undisturbed(effect, spot).await
    }

    async fn heal_on(&self, spot: Spot<'_>) -> Proof {
        let (effect, name) = (&self.fault.effect, &self.backend.names()[spot.node]);
        if self.own_layer(spot).is_some() {
            self.lock(spot).await;
        }
        if self.own_layer(spot).is_none() {
            return Ok(format!("it ended when {name} was killed"));
        }
        let mut layers = self.of_same_kind(spot);
        let is_newest = layers.last().is_some_and(|layer| layer.id == self.id);
        layers.retain(|layer| layer.id != self.id);
        let Some(below) = layers.pop() else {
            return self.heal_unless_rebooted(effect, spot).await;
        };
        let overlap = effect.nature().overlap;
        if is_newest && overlap == Overlap::Replaces {
            self.heal_unless_rebooted(
                effect,
                Spot {
                    role: Role::Swaps,
                    ..spot
                },
            )
            .await?;
        }
        spot.applied();
        if is_newest && overlap != Overlap::Holds {
            let (effect, spot) = self.swapped(below, spot);
            match self.inject_undisturbed(effect, spot).await {
                Ok(_) | Err(Failure::Missed(_)) => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(format!(
            "{name} keeps another {}",
            self.shared.faults[below.entry].kind()
        ))
    }

    async fn inject_undisturbed(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let inject = async |is_again: bool| {
            if is_again && matches!(effect.nature().overlap, Overlap::Apart | Overlap::Replaces) {
                drop(
                    self.backend
                        .heal(
                            effect,
                            Spot {
                                role: Role::Swaps,
                                ..spot
                            },
                        )
                        .await,
                );
            }
            if B::IS_REAL_TIME && effect.nature().asks_node {
                self.spot(spot.node, spot.role).until_it_responds().await;
            }
            self.backend.inject(effect, spot).await
        };
        self.undisturbed(spot, inject).await
    }

    async fn heal_unless_rebooted(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        match self
            .undisturbed(spot, async |_| self.backend.heal(effect, spot).await)
            .await
        {
            Err(_) if !self.restarts() && spot.rebooted().contains(&spot.node) => Ok(format!(
                "it ended when {} rebooted",
                self.backend.names()[spot.node]
            )),
            Err(Failure::Failed(why)) if self.may_stay_down => {
                self.has_stayed_down.set(true);
                self.board.change(|_| self.shared.has_lost_node.set(true));
                Ok(why)
            }
            Err(Failure::Failed(why)) if self.refuses_to_start(effect, spot).await => {
                self.board.change(|_| self.shared.has_lost_node.set(true));
                Ok(why)
            }
            done => done,
        }
    }

    /// Whether a command that started before a crash exits after it, twice. That is a finding, and no failure of the fault.
    async fn refuses_to_start(&self, effect: &Effect, spot: Spot<'_>) -> bool {
        let is_crash =
            matches!(effect, Effect::Kill(_) | Effect::PowerLoss(_)) && effect.options().is_empty();
        let Some(hosts) = self.backend.servers().filter(|_| is_crash) else {
            return false;
        };
        // Another fault could keep it from starting, so only a second attempt without any counts.
        let is_alone = |state: &State| {
            state
                .others(self.id)
                .all(|live| live.stage == Stage::Waiting)
        };
        let end = self.board.now().saturating_add(self.shared.recovery);
        while hosts.runs_server(effect, spot) {
            spot.stall(|state| is_alone(state) || state.is_past(end))
                .await;
            let hits = self.board.state().hits;
            let may_start = is_alone(&self.board.state());
            if !may_start || !matches!(Box::pin(hosts.start_again(effect, spot)).await, Ok(false)) {
                break;
            }
            let was_alone = self.board.state().hits == hits;
            if was_alone && hosts.runs_server(effect, spot) {
                return Box::pin(hosts.note_refusal(effect, spot, &[]))
                    .await
                    .is_ok();
            }
        }
        false
    }

    /// Tries again if another fault made it fail: by a reboot, or by silencing a node that it asks.
    async fn undisturbed(&self, spot: Spot<'_>, act: impl AsyncFn(bool) -> Proof) -> Proof {
        let nature = self.fault.effect.nature();
        if nature.outage == Outage::Down || nature.restarts_at_end && spot.role == Role::Ends {
            return Box::pin(act(false)).await;
        }
        let disturbances = || {
            let state = self.board.state();
            (
                state.reboots.len(),
                nature.asks_node.then_some(state.nodes[spot.node].outages),
            )
        };
        let mut is_again = false;
        loop {
            spot.stall(|state| state.rebooting == 0).await;
            let before = disturbances();
            match Box::pin(act(is_again)).await {
                Err(_) if disturbances() != before => is_again = true,
                done => return done,
            }
        }
    }

    /// Which packets a partition drops, and its sides. Of two, the second is the operator's.
    fn grudge(
        &self,
        cut: &network::Partition,
        target: &Target,
        chosen: Vec<usize>,
    ) -> (Grudge, Vec<Vec<usize>>) {
        let (layout, names) = (&self.shared.layout, self.backend.names());
        match target {
            Target::Ring => return (Grudge::ring(&chosen), vec![chosen]),
            Target::Bridge => return Grudge::bridge(&chosen),
            _ => {}
        }
        let mut others = Vec::from_iter((0..names.len()).filter(|node| !chosen.contains(node)));
        others.retain(|node| match cut.from.is_empty() {
            true => !layout.proxies.contains(node),
            false => cut.from.contains(&names[*node]),
        });
        let mut bridge = None;
        if cut.partial && !others.is_empty() {
            // Only a peer can pass on what the target says.
            let peers = layout
                .groups()
                .into_iter()
                .find(|group| group.contains(&chosen[0]) && group.len() > 2);
            let bridges = Vec::from_iter(
                others
                    .iter()
                    .copied()
                    .filter(|node| peers.as_ref().is_none_or(|peers| peers.contains(node))),
            );
            bridge = bridges
                .get(
                    self.shared
                        .rng
                        .borrow_mut()
                        .random_range(0..bridges.len().max(1)),
                )
                .copied();
            others.retain(|node| Some(*node) != bridge);
        }
        let usual = if *target == Target::OneWay {
            Direction::In
        } else {
            Direction::Both
        };
        let grudge =
            Grudge::apart(&chosen, &others).directed(cut.direction.unwrap_or(usual), &chosen);
        (
            grudge,
            [chosen, others]
                .into_iter()
                .chain(bridge.map(|node| vec![node]))
                .collect(),
        )
    }

    async fn partition(
        &self,
        cut: &network::Partition,
        target: &Target,
        chosen: Vec<usize>,
    ) -> Result<Record, Failure> {
        let nodes = self.backend.names().len();
        let (grudge, sides) = self.grudge(cut, target, chosen);
        if grudge.drops.is_empty() {
            self.nodes.take();
            return Err(Failure::Missed("all nodes are on one side".to_owned()));
        }
        // Of a ring and a bridge the operator reaches every node.
        let far = if let [far, _] = &sides[..] {
            &far[..]
        } else {
            &[]
        };
        let near = Vec::from_iter((0..nodes).filter(|node| !far.contains(node)));
        let isolated = Vec::from_iter(far.iter().copied().filter(|_| cut.from.is_empty()));
        let is_one_way = cut
            .direction
            .map_or(*target == Target::OneWay, |direction| {
                direction != Direction::Both
            });
        let from = (!cut.from.is_empty()).then(|| {
            (
                "from",
                Value::List(cut.from.iter().map(|name| Value::str(name)).collect()),
            )
        });
        let taken: Vec<usize> = self
            .board
            .state()
            .faults
            .values()
            .filter_map(|live| Some(live.partition.as_ref()?.slot))
            .collect();
        let slot = (0..taken.len())
            .find(|slot| !taken.contains(slot))
            .unwrap_or(taken.len());
        let partition = Partition {
            grudge,
            slot,
            near,
            isolated,
        };
        self.board
            .update(self.id, |live| live.partition = Some(partition.clone()));
        let cut = async |spot| {
            self.undisturbed(spot, async |_| {
                self.backend.partition(&partition, spot).await
            })
            .await
        };
        let proof = self.on_each(&[0], Role::Starts, cut).await?;
        let record = Record {
            target: Some(target.to_value()),
            groups: Some(sides.iter().map(|side| self.names(side)).collect()),
            ..Record::proven(Some(proof))
        };
        Ok(record
            .with([("one-way", Value::Bool(is_one_way))])
            .with(from))
    }

    async fn fail_at_step(&self, chosen: &[usize], step: &str) -> Proof {
        let at = AtStep {
            step: step.to_owned(),
            within: self.fault.lasts,
        };
        let fail = async {
            // A signal of another fault would look like this one.
            for node in chosen {
                self.lock(self.spot(*node, Role::Starts)).await;
            }
            let done = self
                .backend
                .fail_at_step(chosen, self.restarts(), &at)
                .await;
            chosen
                .iter()
                .for_each(|node| self.spot(*node, Role::Starts).unlock());
            done
        };
        let (hit, proof) = self.operate(fail).await?;
        if hit.is_empty() {
            let fault = format!("{} at {step}", self.fault.kind());
            return Err(NemesisError::Unproven {
                fault,
                evidence: proof,
            }
            .into());
        }
        self.board.change(|state| {
            hit.iter()
                .for_each(|node| state.nodes[*node].begin(self.layer()))
        });
        self.nodes.replace(hit.clone());
        self.on_each(&hit, Role::Starts, async |_| Ok(proof.clone()))
            .await
    }

    /// A released kind names its numbers even if they are 0.
    fn parameters(&self) -> Vec<(&'static str, Value)> {
        let (row, set) = (self.fault.effect.row(), self.fault.effect.parameters());
        let value = |name: &&'static str| {
            let value = set
                .iter()
                .find(|(other, _)| other == name)
                .map(|(_, value)| value.clone());
            Some((
                *name,
                value.or(row.needs_parameter.then_some(Value::Int(0)))?,
            ))
        };
        row.parameters
            .iter()
            .filter(|name| **name != "proof")
            .filter_map(value)
            .chain(
                self.fault
                    .effect
                    .process()
                    .map(|name| ("process", Value::str(name))),
            )
            .collect()
    }

    fn restarts(&self) -> bool {
        let nature = self.fault.effect.nature();
        nature.outage == Outage::Down || nature.restarts_at_end
    }

    /// Faults of one kind, and those of the process, change a node one at a time.
    async fn lock(&self, spot: Spot<'_>) {
        let nature = self.fault.effect.nature();
        match (nature.outage, nature.overlap) {
            (Outage::Down | Outage::Paused, _) => spot.lock(PROCESS).await,
            (_, Overlap::Apart) => {}
            _ => spot.lock(self.fault.kind()).await,
        }
    }

    fn layer(&self) -> Layer {
        Layer {
            id: self.id,
            entry: self.entry,
            outage: self.fault.effect.nature().outage,
            is_injected: false,
        }
    }

    fn own_layer(&self, spot: Spot<'_>) -> Option<Layer> {
        self.board.state().nodes[spot.node]
            .layers
            .iter()
            .find(|layer| layer.id == self.id)
            .copied()
    }

    /// The faults on a node that compete with this one, oldest first. A kill and a stop do.
    fn of_same_kind(&self, spot: Spot<'_>) -> Vec<Layer> {
        let kind = |effect: &Effect| (effect.row().undone_by, effect.nature().overlap);
        let own = kind(&self.fault.effect);
        let mut layers = self.board.state().nodes[spot.node].layers.clone();
        layers.retain(|layer| {
            layer.is_injected
                && own.1 != Overlap::Apart
                && kind(&self.shared.faults[layer.entry].effect) == own
        });
        layers
    }

    fn swapped<'a>(&self, layer: Layer, spot: Spot<'a>) -> (&Effect, Spot<'a>) {
        let fault = &self.shared.faults[layer.entry];
        (
            &fault.effect,
            Spot {
                id: layer.id,
                lasts: fault.lasts,
                role: Role::Swaps,
                ..spot
            },
        )
    }
}

/// The proofs of all nodes. A fault has missed only if it missed all of them.
fn joined(done: Vec<Proof>) -> Proof {
    let has_hit = done.iter().any(Result::is_ok);
    let mut words = Vec::new();
    for one in done {
        words.push(match one {
            Ok(words) | Err(Failure::Missed(words)) => words,
            Err(failure) => return Err(failure),
        });
    }
    words.dedup();
    if has_hit {
        Ok(words.join("; "))
    } else {
        Err(Failure::Missed(words.join("; ")))
    }
}
