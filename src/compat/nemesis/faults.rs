//! Injects faults, remembers which are active, and undoes them: the same for hosts and for the
//! simulation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use checkers::faults::{FAULTS, Fault, FaultKind, Meaning};
use checkers::history::Value;
use rand::rngs::ChaCha8Rng;
use workloads::generator::Invocation;

use super::orders::number;
use super::schedule::{self, AtStep, Change};
use crate::hosts::remote::on_all;
use crate::nemesis::partition::{Grudge, sides};
use crate::nemesis::target::{self, Target};
use crate::nemesis::{Nemesis, NemesisError};

/// Changes nodes and their network. Each change is proven before it is answered; the answer is
/// the proof, in words. An error continues "failed to kill: …".
pub trait Injector {
    /// The names of the nodes.
    fn names(&self) -> &[Arc<str>];

    /// The node that leads, by position. Waits for an election that is under way.
    fn leader(&self) -> impl Future<Output = Result<Option<usize>, String>>;

    /// Drops packets exactly as `grudge` says, planned to last so long.
    fn partition(
        &self,
        grudge: &Grudge,
        lasts: Duration,
    ) -> impl Future<Output = Result<String, NemesisError>>;

    /// Heals the network, in which packets are dropped as `cut` says. An error if that has ended
    /// before.
    fn heal(&self, cut: &Grudge) -> impl Future<Output = Result<String, NemesisError>>;

    /// Changes one node.
    fn change(&self, node: usize, change: Change) -> impl Future<Output = Result<String, String>>;

    /// Has the first of these nodes that comes to a step be killed or paused there; returns which
    /// nodes failed.
    fn fail_at_step(
        &self,
        nodes: &[usize],
        kind: FaultKind,
        at: &AtStep,
    ) -> impl Future<Output = Result<(Vec<usize>, String), String>>;

    /// Makes one of the `reachable` nodes lead; returns which, and why that one.
    fn promote(&self, reachable: &[usize]) -> impl Future<Output = Result<Value, String>>;

    /// The role of each node that answers.
    fn statuses(&self) -> impl Future<Output = Result<Value, String>>;
}

/// After these a process is started again.
const STOPS: [FaultKind; 6] = [
    FaultKind::Damage,
    FaultKind::DiskError,
    FaultKind::DiskReadOnly,
    FaultKind::Kill,
    FaultKind::Leave,
    FaultKind::PowerLoss,
];

/// Injects faults, remembers what is broken, and undoes it.
pub struct Faults<I> {
    injector: I,
    rng: ChaCha8Rng,
    /// The nodes on the operator's side of a partition.
    near: Vec<usize>,
    /// The partition that is in force.
    cut: Grudge,
    /// The last node whose turn it was.
    turn: Option<usize>,
    /// The nodes that a fault may have hit and that are not healed.
    broken: BTreeMap<FaultKind, BTreeSet<usize>>,
}

impl<I: Injector> Faults<I> {
    /// Nothing is broken yet; `rng` chooses among targets.
    #[must_use]
    pub fn new(injector: I, rng: ChaCha8Rng) -> Self {
        Self {
            near: (0..injector.names().len()).collect(),
            injector,
            rng,
            cut: Grudge::default(),
            turn: None,
            broken: BTreeMap::new(),
        }
    }

    /// Undoes every fault.
    ///
    /// # Errors
    ///
    /// The first fault that could not be undone; the others were undone all the same.
    pub async fn recover(&mut self) -> Result<Value, NemesisError> {
        let mut undone = Vec::new();
        // The network first, and clocks last: only a process that runs can set them.
        for fault in FAULTS.iter().rev() {
            undone.push((fault.undone_by, self.undo(fault).await));
        }
        let undone = undone.into_iter().map(|(name, done)| Ok((name, done?)));
        let mut undone: BTreeMap<&str, Value> = undone.collect::<Result<_, NemesisError>>()?;
        // Released names of the same fields.
        for (alias, name) in [
            ("network", "heal"),
            ("resumed", "resume"),
            ("started", "start"),
            ("clocks", "reset-clock"),
        ] {
            undone.insert(alias, undone[name].clone());
        }
        Ok(Value::map(undone))
    }

    async fn inject(&mut self, fault: &Fault, order: &Invocation) -> Result<Value, NemesisError> {
        let (target, chosen) = self.choose(fault, order).await?;
        if fault.kind == FaultKind::Partition {
            return self.partition(target, chosen, order).await;
        }
        if let Some(at) = AtStep::of(order) {
            return self.fail_at_step(fault, &chosen, &at).await;
        }
        // Remembered before it is done: a fault that fails half-way must be undone too.
        self.broken.entry(fault.kind).or_default().extend(&chosen);
        if STOPS.contains(&fault.kind)
            && let Some(paused) = self.broken.get_mut(&FaultKind::Pause)
        {
            // What is started again is not paused.
            paused.retain(|node| !chosen.contains(node));
        }
        let change = Change::injects(fault.kind, order);
        let numbers = fault.parameters.iter();
        let numbers = numbers.map(|name| (*name, Value::Int(number(order, name))));
        self.change(fault, fault.name, chosen, change, numbers.collect())
            .await
    }

    async fn undo(&mut self, fault: &Fault) -> Result<Value, NemesisError> {
        if fault.kind == FaultKind::Partition {
            return self.heal().await;
        }
        let broken = self.broken.get(&fault.kind).into_iter().flatten().copied();
        let can_be_told = |node: &usize| fault.kind != FaultKind::Clock || self.answers(*node);
        let chosen: Vec<usize> = broken.filter(can_be_told).collect();
        if chosen.is_empty() {
            return Ok(Value::map([("nodes", Value::List(Vec::new()))]));
        }
        let change = Change::undoes(fault.kind);
        let done = self
            .change(fault, fault.undone_by, chosen.clone(), change, Vec::new())
            .await?;
        if let Some(broken) = self.broken.get_mut(&fault.kind) {
            broken.retain(|node| !chosen.contains(node));
        }
        Ok(done)
    }

    /// Changes all these nodes at once.
    async fn change(
        &self,
        fault: &Fault,
        order: &str,
        chosen: Vec<usize>,
        change: Change,
        mut said: Vec<(&'static str, Value)>,
    ) -> Result<Value, NemesisError> {
        let done = on_all(&chosen, |node| self.injector.change(*node, change.clone())).await;
        let mut proofs = done.map_err(|cause| failed(order, cause))?;
        proofs.dedup();
        if !fault.is_of_network() || chosen.len() < self.injector.names().len() {
            said.push(("nodes", self.names(chosen)));
        }
        Ok(proven(said, &proofs.join("; ")))
    }

    async fn choose(
        &mut self,
        fault: &Fault,
        order: &Invocation,
    ) -> Result<(Target, Vec<usize>), NemesisError> {
        let no_target = |cause: String| NemesisError::NoTarget {
            fault: order.f.to_string(),
            cause,
        };
        let target = Target::of(order).map_err(no_target)?;
        let mut one = None;
        if target.needs_leader() {
            let found = self.injector.leader().await;
            one = found.map_err(|cause| failed(order.f.as_str(), cause))?;
        }
        // What is dead can only be cut off.
        let can_hit = |node: &usize| match fault.kind {
            FaultKind::Partition => true,
            FaultKind::Clock => self.answers(*node),
            // A node is asked whether it has started.
            kind if STOPS.contains(&kind) && self.is(*node, &[FaultKind::Unreachable]) => false,
            _ => !self.is(*node, &STOPS),
        };
        let nodes = (0..self.injector.names().len()).filter(can_hit);
        let nodes: Vec<usize> = nodes.collect();
        if nodes.is_empty() {
            return Err(no_target("all are killed at that time".into()));
        }
        if target == Target::Ahead {
            let statuses = self.injector.statuses().await;
            let statuses = statuses.map_err(|cause| failed(order.f.as_str(), cause))?;
            one = target::ahead(self.injector.names(), &statuses, &nodes);
        }
        if target == Target::InTurn {
            let next = nodes.iter().find(|node| Some(**node) > self.turn);
            one = next.or(nodes.first()).copied();
            self.turn = one;
        }
        let names = self.injector.names();
        let chosen = target::pick(&target, names, &nodes, one, &mut self.rng);
        let why = match (&target, one) {
            (Target::Ahead, None) => "no follower says how far its log goes",
            (_, None) if target.needs_leader() => "no node says that it leads",
            _ => "none of them runs at that time",
        };
        let chosen = chosen.ok_or_else(|| no_target(why.into()))?;
        Ok((target, chosen))
    }

    async fn partition(
        &mut self,
        target: Target,
        chosen: Vec<usize>,
        order: &Invocation,
    ) -> Result<Value, NemesisError> {
        let nodes = self.injector.names().len();
        let grudge = Grudge::of(&target, nodes, &chosen);
        let sides = sides(&target, nodes, chosen);
        // Of a ring and a bridge the operator reaches every node.
        self.near = match sides.as_slice() {
            [_, near] => near.clone(),
            _ => (0..nodes).collect(),
        };
        self.cut = Grudge::default();
        let cut = self.injector.partition(&grudge, schedule::lasts(order));
        let proof = cut.await?;
        self.cut = grudge;
        let groups = sides.into_iter().map(|side| self.names(side));
        let said = [
            ("target", target.to_value()),
            ("groups", Value::List(groups.collect())),
            ("one-way", Value::Bool(target == Target::OneWay)),
        ];
        Ok(proven(said, &proof))
    }

    async fn heal(&mut self) -> Result<Value, NemesisError> {
        self.near = (0..self.injector.names().len()).collect();
        let cut = std::mem::take(&mut self.cut);
        let proof = self.injector.heal(&cut).await?;
        Ok(proven([], &proof))
    }

    async fn fail_at_step(
        &mut self,
        fault: &Fault,
        chosen: &[usize],
        at: &AtStep,
    ) -> Result<Value, NemesisError> {
        let done = self.injector.fail_at_step(chosen, fault.kind, at).await;
        let (hit, proof) = done.map_err(|cause| failed(fault.name, cause))?;
        if hit.is_empty() {
            return Err(NemesisError::Unproven {
                fault: format!("{} at {}", fault.name, at.step),
                evidence: proof,
            });
        }
        self.broken.entry(fault.kind).or_default().extend(&hit);
        let said = [("nodes", self.names(hit)), ("step", Value::str(&at.step))];
        Ok(proven(said, &proof))
    }

    /// The operator sits on the larger side of a partition and asks the nodes that it reaches.
    async fn promote(&self) -> Result<Value, NemesisError> {
        let near = self.near.iter().copied();
        let reachable: Vec<usize> = near.filter(|node| self.runs(*node)).collect();
        let promoted = self.injector.promote(&reachable).await;
        promoted.map_err(|cause| failed("promote", cause))
    }

    /// Whether the process on a node is neither killed nor paused.
    fn runs(&self, node: usize) -> bool {
        !self.is(node, &STOPS) && !self.is(node, &[FaultKind::Pause])
    }

    /// Whether a node can be asked for something by its clients, and by schism.
    fn answers(&self, node: usize) -> bool {
        self.runs(node) && !self.is(node, &[FaultKind::Unreachable])
    }

    /// Whether a node has one of these faults.
    fn is(&self, node: usize, kinds: &[FaultKind]) -> bool {
        let mut hit = kinds.iter().filter_map(|kind| self.broken.get(kind));
        hit.any(|hit| hit.contains(&node))
    }

    fn names(&self, positions: Vec<usize>) -> Value {
        let name = |node: usize| Value::Str(Arc::clone(&self.injector.names()[node]));
        Value::List(positions.into_iter().map(name).collect())
    }
}

impl<I: Injector> Nemesis for Faults<I> {
    async fn invoke(&mut self, order: &Invocation) -> Result<Value, NemesisError> {
        match (Meaning::of(order.f.as_str()), order.f.as_str()) {
            (Meaning::Injects(fault), _) => self.inject(fault, order).await,
            (Meaning::Undoes(fault), _) => self.undo(fault).await,
            (_, "promote") => self.promote().await,
            (_, "status") => {
                let statuses = self.injector.statuses().await;
                statuses.map_err(|cause| failed("status", cause))
            }
            (_, other) => Err(failed(other, "no such fault is known".into())),
        }
    }
}

fn proven<'a>(said: impl IntoIterator<Item = (&'a str, Value)>, proof: &str) -> Value {
    let proof = [("proven", Value::Bool(true)), ("proof", Value::str(proof))];
    Value::map(said.into_iter().chain(proof))
}

fn failed(fault: &str, cause: String) -> NemesisError {
    NemesisError::Host {
        fault: fault.to_owned(),
        cause,
    }
}
