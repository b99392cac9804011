//! One occurrence of a fault, from its start to its end.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{F, Value};
use workloads::generator::Invocation;

use super::Shared;
use super::record::{Cause, Record};
use super::triggers::Fired;
use crate::hosts::footprint::MARGIN;
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::board::{Board, Live, Role, Spot, Stage, State};
use crate::nemesis::effects::{Effect, Outage};
use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::target::Target;
use crate::nemesis::timetable::{Occurrence, Step};

/// A fault on hosts that starts within this time of its plan also ends as planned.
const ON_TIME: Duration = Duration::from_millis(100);

pub(in crate::nemesis) struct Life<'a, B> {
    pub shared: &'a Shared,
    pub board: &'a Board,
    pub backend: &'a B,
    pub fault: Cow<'a, Fault>,
    pub id: usize,
    pub entry: usize,
    pub(super) fired: Option<Fired>,
    /// The nodes that it hit.
    pub nodes: RefCell<Vec<usize>>,
    /// When `heal-when` ended it.
    pub paced_end: Cell<Option<Duration>>,
    /// Whether a node that does not start again is left to the fault that this one is a part of.
    pub(super) may_stay_down: bool,
    pub has_stayed_down: Cell<bool>,
    pub has_missed: Cell<bool>,
    at: Duration,
}

impl<'a, B: Backend> Life<'a, B> {
    pub(super) fn new(
        shared: &'a Shared,
        backend: &'a B,
        occurrence: Occurrence,
        fired: Option<Fired>,
    ) -> Self {
        let Occurrence { id, entry, at } = occurrence;
        let (board, fault) = (&shared.board, &shared.faults[entry]);
        let live = Live {
            entry,
            nature: fault.effect.nature(),
            last_step: at.saturating_add(fault.lasts.max(fault.promote_after.unwrap_or_default())),
            stage: Stage::Waiting,
            precedes: None,
            stalled: 0,
            pending: BTreeSet::new(),
            applied_at: at,
            reboots_before: 0,
            partition: None,
            remarks: Vec::new(),
        };
        board.change(|state| state.faults.insert(id, live));
        Self {
            shared,
            board,
            backend,
            fault: Cow::Borrowed(fault),
            id,
            entry,
            fired,
            nodes: RefCell::default(),
            paced_end: Cell::default(),
            may_stay_down: false,
            has_stayed_down: Cell::default(),
            has_missed: Cell::default(),
            at,
        }
    }

    /// Injects a fault that is a part of this one, on these nodes and at once. `entry` is the position of its template.
    pub(in crate::nemesis) async fn begin_part(
        &self,
        (entry, fault): (usize, Fault),
        nodes: Vec<usize>,
        by: String,
    ) -> Self {
        let (id, at) = (self.shared.last_id.get() + 1, self.board.now());
        self.shared.last_id.set(id);
        let fired = Some(Fired { at, nodes, by });
        let part = Self {
            may_stay_down: fault.effect.nature().outage == Outage::Down,
            fault: Cow::Owned(fault),
            ..Self::new(
                self.shared,
                self.backend,
                Occurrence { id, entry, at },
                fired,
            )
        };
        Box::pin(part.take(Step::Start, at)).await;
        part
    }

    /// Undoes a fault that is a part of another one.
    pub(in crate::nemesis) async fn end_part(&self) {
        let now = self.board.now();
        self.paced_end.set(Some(now));
        Box::pin(self.take(Step::End, now)).await;
        Box::pin(self.finish()).await;
    }

    pub(super) async fn run(&self) {
        let is_due = |state: &mut State| state.is_ending || self.is_clear(state);
        self.spot(0, Role::Swaps).stall(is_due).await;
        if !self.board.state().is_ending {
            tokio::select! {
                biased;
                _ = self.steps() => {}
                () = self.watch_writes() => {}
            }
        }
        self.finish().await;
    }

    /// Heals it after the load if it is still in force, and takes it off the board.
    pub(super) async fn finish(&self) {
        if self.is_in_force() {
            self.board.update(self.id, |live| {
                (live.stage, live.precedes) = (Stage::Parked, None)
            });
            self.board.until(|state| state.is_ending).await;
            self.heal_after_load().await;
        }
        self.board.change(|state| {
            state.faults.remove(&self.id);
            state.last_removal = Some(state.now);
            state
                .nodes
                .iter_mut()
                .for_each(|node| node.layers.retain(|layer| layer.id != self.id));
        });
    }

    /// Stops at the first step that fails, or that is not within the load.
    async fn steps(&self) -> Option<()> {
        self.take(Step::Start, self.at).await?;
        let promotion = self.promotion();
        let early = promotion.filter(|at| *at < self.planned(Step::End));
        if let Some(at) = early {
            self.take(Step::Promotion, at).await?;
        }
        if self.fault.effect.is_instant() {
            self.heal().await.ok()?;
        } else {
            let end = self.paced_end(self.end()).await?;
            self.until_felt(end + MARGIN / 2).await;
            self.take(Step::End, end).await?;
        }
        if let Some(at) = promotion.filter(|_| early.is_none()) {
            self.take(Step::Promotion, at).await?;
        }
        self.await_recovery().await;
        Some(())
    }

    /// A partition that comes only once goes on until it has dropped a packet. Its link may be idle, or its
    /// nodes down.
    async fn until_felt(&self, limit: Duration) {
        let partition = self.board.state().faults[&self.id].partition.clone();
        if let Some(partition) =
            partition.filter(|_| self.shared.may_overrun && self.fault.every.is_none())
        {
            while self.board.now() < limit
                && self.backend.is_unfelt(&partition).await
                && self.board.sleep(ON_TIME * 2).await
            {}
        }
    }

    /// Takes a step when it is due, and records it.
    pub(super) async fn take(&self, step: Step, due: Duration) -> Option<()> {
        let planned = self.planned(step);
        if step != Step::End && self.fired.is_none() {
            self.board
                .update(self.id, |live| live.precedes = Some(planned));
        }
        let is_next = |state: &mut State| {
            let is_earlier =
                |live: &Live| live.stalled == 0 && live.precedes.is_some_and(|at| at < planned);
            state.is_past(due)
                && (self.fired.is_some() || !state.others(self.id).any(is_earlier))
                && state.now < self.shared.limit()
                && !std::mem::replace(&mut self.shared.stepped.borrow_mut().has_ordered, true)
        };
        self.board.during_load(is_next).await.then_some(())?;
        let order = if step == Step::Start {
            self.fault.order()
        } else {
            Vec::new()
        };
        self.record(step, Record::default().with(order), None);
        let timed = |record| {
            let applied_at = self.board.state().faults[&self.id].applied_at;
            let at_ms = (!self.nodes.borrow().is_empty()).then(|| self.stamp(applied_at));
            Record { at_ms, ..record }
        };
        let done = match step {
            Step::Start => self.inject().await.map(timed),
            Step::Promotion => self.promote().await,
            Step::End => self.heal().await.map(|proof| timed(self.described(proof))),
        };
        self.board.update(self.id, |live| live.precedes = None);
        match done {
            Ok(record) => self.record(step, record, None),
            Err(Failure::Missed(why)) => {
                self.has_missed.set(true);
                let no_target = Some(why);
                self.record(
                    step,
                    Record {
                        no_target,
                        ..Record::default()
                    },
                    None,
                );
            }
            Err(failure) => {
                let error = self.shared.fail(self.doing(step), failure);
                self.record(step, Record::default(), Some(error));
                return None;
            }
        }
        Some(())
    }

    /// Continues "failed to …".
    fn doing(&self, step: Step) -> &'static str {
        match (&self.fault.effect, step) {
            (Effect::Action(_), Step::Start) => "run an action",
            (Effect::Failover(_), Step::Start) => "cause the failover",
            _ => self.fault.name_of(step),
        }
    }

    fn planned(&self, step: Step) -> Duration {
        if let (Step::End, Some(end)) = (step, self.paced_end.get()) {
            return end;
        }
        self.at.saturating_add(match step {
            Step::Start => Duration::ZERO,
            Step::Promotion => self.fault.promote_after.unwrap_or_default(),
            Step::End => self.fault.lasts,
        })
    }

    pub(super) fn promotion(&self) -> Option<Duration> {
        let at = self
            .fault
            .promote_after
            .map(|_| self.planned(Step::Promotion));
        at.filter(|at| *at < self.shared.load || self.fired.is_some())
    }

    /// Whether the faults that were planned to end before this one are out of its way.
    fn is_clear(&self, state: &State) -> bool {
        let is_rolling = self.fault.target == Some(Target::InTurn)
            || matches!(self.fault.effect, Effect::Leave(_));
        let mut earlier = state.faults.range(..self.id).map(|(_, live)| live);
        self.fired.is_some()
            || earlier.all(|live| {
                let awaits_recovery =
                    self.shared.awaits_recovery || is_rolling && live.entry == self.entry;
                let is_apart = live.stage == Stage::Undone
                    || self.shared.faults[live.entry].kind() != self.fault.kind();
                live.last_step > self.at || !awaits_recovery && is_apart
            })
    }

    /// When it ends; none if after the load. A late fault lasts as long as planned, unless another waits for
    /// it.
    fn end(&self) -> Option<Duration> {
        let (shared, lasts, planned) = (self.shared, self.fault.lasts, self.planned(Step::End));
        let began = self.board.state().faults[&self.id].applied_at;
        let usual = if B::IS_REAL_TIME {
            ON_TIME.min(lasts / 3)
        } else {
            Duration::ZERO
        };
        if planned >= shared.load || began.saturating_sub(self.at) <= usual.max(lasts / 10) {
            return Some(planned).filter(|end| *end < shared.load);
        }
        let next = shared.occurrences.iter().skip(self.id).find(|next| {
            next.at >= planned
                && (shared.awaits_recovery || shared.faults[next.entry].kind() == self.fault.kind())
        });
        let shortest = if shared.may_overrun {
            lasts * 2 / 3
        } else {
            Duration::ZERO
        };
        Some(
            next.map_or(Duration::MAX, |next| next.at)
                .clamp(began + shortest, began + lasts),
        )
    }

    /// The operator sits on the larger side of each partition, and asks the nodes that run there.
    async fn promote(&self) -> Result<Record, Failure> {
        let promote = async {
            let mut reachable = self
                .board
                .state()
                .nodes_where(|node| !node.is(Outage::Down) && !node.is(Outage::Paused));
            for partition in self
                .board
                .state()
                .faults
                .values()
                .filter_map(|live| live.partition.as_ref())
            {
                reachable.retain(|node| partition.near.contains(node));
            }
            self.backend.promote(&reachable).await
        };
        Ok(match self.operate(promote).await? {
            Value::Map(details) => Record::default().with(details),
            _ => Record::default(),
        })
    }

    /// Runs what only one fault at a time can.
    pub(super) async fn operate<T>(&self, operation: impl Future<Output = T>) -> T {
        self.spot(0, Role::Swaps)
            .stall(|_| !self.shared.is_operating.replace(true))
            .await;
        let done = operation.await;
        self.board.change(|_| self.shared.is_operating.set(false));
        done
    }

    fn is_in_force(&self) -> bool {
        let state = self.board.state();
        let mut layers = state.nodes.iter().flat_map(|node| &node.layers);
        layers.any(|layer| layer.id == self.id) || state.faults[&self.id].partition.is_some()
    }

    async fn heal_after_load(&self) {
        let name = self.fault.name_of(Step::End);
        match self.heal().await {
            Ok(proof) => {
                let mut healed = self.shared.healed.borrow_mut();
                let (nodes, proofs) = healed.entry(name).or_default();
                nodes.extend(self.names(&self.nodes.borrow()));
                proofs.extend(proof);
            }
            Err(failure) => drop(self.shared.fail(name, failure)),
        }
    }

    /// Tells the triggers that wait for this fault.
    pub(super) fn announce(&self, event: fn(String) -> Trigger) {
        if let Some(name) = &self.fault.reaction.name {
            let nodes = self.nodes.borrow().clone();
            self.board
                .change(|state| state.events.push((state.now, event(name.clone()), nodes)));
        }
    }

    /// The nodes that it hit, and the proof.
    pub(super) fn described(&self, proof: Option<String>) -> Record {
        let (nodes, effect) = (self.nodes.borrow(), &self.fault.effect);
        let is_everywhere = matches!(effect, Effect::Partition(_))
            || effect.kind().is_of_network() && nodes.len() == self.backend.names().len();
        Record {
            nodes: (!is_everywhere).then(|| self.names(&nodes)),
            ..Record::proven(proof)
        }
    }

    pub(in crate::nemesis) fn names(&self, nodes: &[usize]) -> Vec<Arc<str>> {
        nodes
            .iter()
            .map(|node| Arc::clone(&self.backend.names()[*node]))
            .collect()
    }

    pub(in crate::nemesis) fn spot(&self, node: usize, role: Role) -> Spot<'a> {
        Spot {
            board: self.board,
            id: self.id,
            node,
            lasts: self.fault.lasts,
            overtime: match self.planned(Step::End) >= self.shared.load {
                true => self.shared.timeout,
                false => Duration::ZERO,
            },
            role,
        }
    }

    fn record(&self, step: Step, mut record: Record, error: Option<String>) {
        if let Some(live) = self
            .board
            .state()
            .faults
            .get(&self.id)
            .filter(|_| step == Step::Start)
        {
            record.details.extend(live.remarks.iter().cloned());
        }
        record.fault_id = Some(self.id);
        record.planned_ms = Some(self.stamp(self.planned(step)));
        if step == Step::Start {
            record.instant = self.fault.effect.is_instant();
            record.trigger = self.fired.as_ref().map(|fired| Cause {
                of_fault: self.entry + 1,
                fired_ms: self.stamp(fired.at),
                nodes: self.names(&fired.nodes),
                by: fired.by.clone(),
            });
        }
        let entry = Invocation::new(F::new(self.fault.name_of(step)), None, record.into());
        self.shared
            .stepped
            .borrow_mut()
            .entries
            .push((entry, error));
    }

    /// A time of the load, in milliseconds since the run began.
    pub(in crate::nemesis) fn stamp(&self, time: Duration) -> u64 {
        crate::wait::ms(self.shared.origin.get().saturating_add(time))
    }
}
