//! Runs every occurrence of a fault as a task of its own, in real or in virtual time.
//!
//! All tasks run on one thread and share the [`Board`]. After any change to it all are polled again, so a
//! task waits by naming a condition, and nothing changes between two of its `await`s.
//!
//! # States
//!
//! An occurrence goes through the stages of the board. Its steps are the start, perhaps a promotion,
//! and the end.
//!
//! ```text
//! Waiting ─► Starting ─► InForce ─► Ending ─► Undone ─► removed
//!    │          └───────────┴─► Parked ─┘
//!    └─► removed, if it finds no node or the load ends
//! ```
//!
//! `Starting` and `Ending` last until the step is *applied* on all nodes; its proof comes later. A fault
//! is `Parked` if its end is after the load, or after an error. Each node has a *layer* for each of its
//! faults, from when it is chosen until the end is applied. A fault that waits for another is *stalled*.
//!
//! # Invariants
//!
//! `tests` checks them with random faults against a model of the nodes.
//!
//! 1. Every order in the history gets one result. An occurrence starts first, and takes each step once, one
//!    at a time.
//! 2. No step is early. A step waits until those planned before it are applied, but not for their proofs,
//!    and not for one that is slow, stalled, or looking for a node.
//! 3. Faults of one kind that were planned apart stay apart. If no two faults were planned to overlap, or the
//!    cluster is attached, each also waits until the nodes have recovered from those before it.
//! 4. A node gets one call at a time for its process, and one for each other kind of fault. Only a running
//!    process is killed, and only a dead one started. There is one promotion or fault at a step at a time.
//! 5. Between steps the nodes have what the history says. Of several faults of a kind the newest is in force,
//!    and when it ends the one before it is again. A kill ends a pause, and a reboot ends what was in memory.
//! 6. No fault makes another fail: what a reboot or an outage disturbed is tried again. Only a fault
//!    at a step fails, if others keep its nodes from that step.
//! 7. A triggered fault comes `delay` after its trigger, which fires no earlier than `at`.
//!    With `heal-when` a fault ends `heal-delay` after that trigger, or as planned if that is earlier.
//! 8. After [`Scheduler::end`] nothing is ordered, and all is healed, also what failed half-way.
//! 9. Faults never wait for each other in a cycle, so the load and the healing end.

mod choice;
mod layers;
mod life;
mod pacing;
pub(crate) mod record;
#[cfg(test)]
mod tests;
mod triggers;
pub(crate) mod warm_up;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use checkers::faults::FAULTS;
use checkers::history::Value;
use rand::rngs::ChaCha8Rng;
use tokio::sync::Notify;
use workloads::generator::Invocation;

pub(super) use self::life::Life;
pub(super) use self::pacing::WRITES;
use self::record::Record;
use self::warm_up::WarmUp;
use super::NemesisError;
use super::backend::{Backend, Failure};
use super::board::Board;
use super::effects::Effect;
use super::fault::Fault;
use super::rounds;
use super::timetable::{self, Occurrence};
use crate::systems::layout::Layout;
use crate::systems::routing::Directory;
use crate::wait::Clock;

/// How much longer than planned a load may take for the sake of late faults.
const OVERRUN: Duration = Duration::from_secs(60);

/// The faults of a load.
pub(crate) struct Schedule {
    pub faults: Vec<Fault>,
    pub seed: u64,
    /// Chooses among targets.
    pub rng: ChaCha8Rng,
    /// When the load began, on the run's clock.
    pub origin: Duration,
    pub load: Duration,
    /// When the budget ends the load, on the run's clock.
    pub deadline: Duration,
    /// Whether the owner of the system agreed to the times of the plan, and to no others.
    pub is_attached: bool,
    /// Whether the load ends when the cluster has recovered from the last fault.
    pub ends_after_faults: bool,
    /// Whether the first fault waits until the load works.
    pub warms_up: bool,
    /// Whether a power loss may follow an I/O error.
    pub survives_power_loss: bool,
    /// Whether the replicas of a healed cluster must become equal.
    pub replicas_agree: bool,
    pub clock: Clock,
    /// How long a connected majority may take no write, if the system promises that it does.
    pub majority_bound: Option<Duration>,
    /// How long a fault waits for writes after it has ended.
    pub recovery: Duration,
    /// How long an invocation can outlast the load.
    pub timeout: Duration,
    /// Tells the clients which nodes are cut off.
    pub directory: Arc<Directory>,
    pub layout: Layout,
}

/// What a step of the scheduler did.
#[derive(Default)]
pub(crate) struct Stepped {
    /// For the history, each with its error.
    pub entries: Vec<(Invocation, Option<String>)>,
    /// Whether an order was given. Another one may be due at once.
    pub has_ordered: bool,
    /// The first error. The run proves nothing then.
    pub error: Option<NemesisError>,
}

/// What the tasks know.
pub(super) struct Shared {
    pub board: Board,
    pub layout: Layout,
    pub faults: Vec<Fault>,
    occurrences: Vec<Occurrence>,
    /// When the times of the plan begin, on the run's clock. A warm-up moves it.
    origin: Cell<Duration>,
    pub survives_power_loss: bool,
    pub clock: Clock,
    pub majority_bound: Option<Duration>,
    pub load: Duration,
    may_overrun: bool,
    pub replicas_agree: bool,
    deadline: Duration,
    ends_after_faults: bool,
    pub recovery: Duration,
    pub timeout: Duration,
    /// Whether a fault waits until the nodes have recovered from those planned to end before it.
    awaits_recovery: bool,
    pub rng: RefCell<ChaCha8Rng>,
    /// The last node whose turn it was.
    turn: Cell<Option<usize>>,
    pub last_id: Cell<usize>,
    /// How many triggers may still fire.
    armed: Cell<usize>,
    /// Whether a promotion, or a fault at a step, is under way. There is one at a time.
    is_operating: Cell<bool>,
    pub directory: Arc<Directory>,
    /// Whether a node has refused to start after a crash.
    pub has_lost_node: Cell<bool>,
    stepped: RefCell<Stepped>,
    /// What was healed after the load, by the name of its end.
    healed: RefCell<BTreeMap<&'static str, Healed>>,
}

impl Shared {
    pub(super) fn limit(&self) -> Duration {
        let failovers = self.faults.iter().filter_map(|fault| match &fault.effect {
            Effect::Failover(failover) => Some(failover.timeout() + OVERRUN / 4),
            _ => None,
        });
        self.load
            .saturating_add(
                failovers
                    .chain(self.may_overrun.then_some(OVERRUN))
                    .max()
                    .unwrap_or_default(),
            )
            .min(self.deadline.saturating_sub(self.origin.get()))
    }

    /// Ends the run; returns the error in words.
    fn fail(&self, doing: &str, failure: Failure) -> String {
        let error = match failure {
            Failure::Other(error) => error,
            Failure::Failed(cause) | Failure::Missed(cause) => NemesisError::Host {
                fault: doing.to_owned(),
                cause,
            },
        };
        let words = error.to_string();
        self.stepped.borrow_mut().error.get_or_insert(error);
        words
    }
}

/// Nodes, and proofs.
type Healed = (Vec<Arc<str>>, Vec<String>);
type Task = Pin<Box<dyn Future<Output = ()>>>;

/// Tells the event loop that a task can go on.
#[derive(Default)]
struct Bell {
    has_rung: AtomicBool,
    listener: Notify,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.has_rung.store(true, Ordering::SeqCst);
        self.listener.notify_one();
    }
}

pub(crate) struct Scheduler {
    shared: Rc<Shared>,
    coming: VecDeque<Occurrence>,
    warm_up: Option<WarmUp>,
    spawn: Box<dyn Fn(Occurrence) -> Task>,
    tasks: Vec<Task>,
    bell: Arc<Bell>,
    names: Vec<Arc<str>>,
    /// When the tasks must be polled at the latest.
    alarm: Duration,
    /// When all was done that is to be done during the load, on the run's clock.
    pub done_at: Arc<OnceLock<Duration>>,
}

impl Scheduler {
    pub(crate) fn new<B: Backend + Clone + 'static>(backend: B, schedule: Schedule) -> Self {
        let (faults, origin, load) = (schedule.faults, schedule.origin, schedule.load);
        let occurrences = timetable::occurrences(&faults, load, schedule.seed);
        let triggered: Vec<usize> = (0..faults.len())
            .filter(|entry| faults[*entry].trigger().is_some())
            .collect();
        let shared = Rc::new(Shared {
            board: Board::new(backend.names().len()),
            layout: schedule.layout,
            origin: Cell::new(origin),
            survives_power_loss: schedule.survives_power_loss,
            clock: schedule.clock,
            majority_bound: schedule.majority_bound,
            deadline: schedule.deadline,
            load,
            replicas_agree: schedule.replicas_agree,
            may_overrun: B::IS_REAL_TIME && !schedule.is_attached,
            ends_after_faults: schedule.ends_after_faults,
            recovery: schedule.recovery,
            timeout: schedule.timeout,
            awaits_recovery: schedule.is_attached
                || timetable::is_sequential(&faults, &occurrences),
            rng: RefCell::new(schedule.rng),
            turn: Cell::default(),
            last_id: Cell::new(occurrences.len()),
            armed: Cell::new(triggered.len()),
            is_operating: Cell::default(),
            stepped: RefCell::default(),
            healed: RefCell::default(),
            faults: [&faults[..], &rounds::templates(&faults, load + OVERRUN)].concat(),
            occurrences,
            directory: schedule.directory,
            has_lost_node: Cell::default(),
        });
        let tasks = triggered.into_iter().map(|entry| -> Task {
            let (shared, backend) = (Rc::clone(&shared), backend.clone());
            Box::pin(async move { triggers::run(&shared, &backend, entry).await })
        });
        Self {
            tasks: tasks.collect(),
            warm_up: (shared.occurrences.first())
                .filter(|_| schedule.warms_up)
                .map(|first| WarmUp::new(origin, first.at)),
            names: backend.names().to_vec(),
            coming: shared.occurrences.iter().copied().collect(),
            shared: Rc::clone(&shared),
            spawn: Box::new(move |occurrence| {
                let (shared, backend) = (Rc::clone(&shared), backend.clone());
                Box::pin(async move { Life::new(&shared, &backend, occurrence, None).run().await })
            }),
            bell: Arc::default(),
            alarm: Duration::ZERO,
            done_at: Arc::default(),
        }
    }

    /// Lets the tasks go on as far as they can. `now` is on the run's clock.
    pub(crate) fn step(&mut self, now: Duration) -> Stepped {
        if self.is_warming_up(now) {
            return Stepped::default();
        }
        let (shared, board) = (&self.shared, &self.shared.board);
        let now = now.saturating_sub(shared.origin.get());
        if !self.bell.has_rung.swap(false, Ordering::SeqCst) && now < self.alarm {
            return Stepped::default();
        }
        while let Some(occurrence) = self.coming.front().copied().filter(|next| next.at <= now) {
            self.coming.pop_front();
            self.tasks.push((self.spawn)(occurrence));
        }
        let waker = Waker::from(Arc::clone(&self.bell));
        board.change(|state| {
            (state.now, state.alarm) = (now, self.coming.front().map(|next| next.at))
        });
        while std::mem::take(&mut board.state().has_changed) {
            self.tasks.retain_mut(|task| {
                task.as_mut()
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            });
        }
        let (stepped, mut state) = (shared.stepped.take(), board.state());
        let cut_off = state.cut_off();
        shared.directory.cut_off(&cut_off);
        (shared.directory).cut_regions(|one, other| state.is_cut(one, other));
        if stepped.has_ordered {
            shared.directory.steering.event.set(true);
        }
        shared.directory.has_faults.set(
            state.faults.values().any(|live| live.partition.is_some())
                || state.nodes.iter().any(|node| !node.layers.is_empty())
                || shared.directory.roster.is_changing(),
        );
        let away = (0..state.nodes.len())
            .filter(|at| cut_off.contains(at) || state.nodes[*at].has_outage());
        shared.directory.notebook.set_away(away.collect());
        let is_done = self.coming.is_empty()
            && shared.armed.get() == 0
            && !state.has_waiting()
            && !state.is_busy();
        if self.done_at.get().is_none() && (is_done || state.is_past(shared.limit())) {
            self.done_at.get_or_init(|| shared.origin.get() + now);
        }
        self.alarm = if stepped.has_ordered {
            now
        } else {
            state.alarm.unwrap_or(Duration::MAX)
        };
        stepped
    }

    pub(crate) fn has_lost_node(&self) -> bool {
        self.shared.has_lost_node.get()
    }

    /// The longest that the load may take.
    pub(crate) fn limit(&self) -> Duration {
        self.shared.limit()
    }

    /// When the next step is due unless a task [wakes](Self::woken) before, on the run's clock.
    pub(crate) fn alarm(&self) -> Duration {
        self.shared.origin.get().saturating_add(self.alarm)
    }

    pub(crate) async fn woken(&self) {
        self.bell.listener.notified().await;
    }

    /// From now on steps heal everything. What is under way is finished first, since it could otherwise
    /// take effect after the healing.
    pub(crate) fn end(&mut self) {
        self.coming.clear();
        self.warm_up = None;
        self.shared.board.change(|state| state.is_ending = true);
        self.alarm = Duration::ZERO;
    }

    pub(crate) fn has_tasks(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// What was healed after the load, with the proof that the `network` is whole.
    pub(crate) fn healed(&self, network: Value) -> Value {
        let mut healed = self.shared.healed.take();
        let mut all = BTreeMap::new();
        for end in FAULTS.iter().map(|row| row.undone_by) {
            let (nodes, proofs) = healed.remove(end).unwrap_or_default();
            let proof = (!proofs.is_empty()).then(|| proofs.join("; "));
            let record = Record {
                nodes: Some(nodes),
                ..Record::proven(proof)
            };
            all.insert(end, record.into());
        }
        all.insert("heal", network);
        Value::map(all)
    }
}
