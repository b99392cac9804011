//! The phases of a run: set up, load with faults, heal, audit, judge.
//!
//! A run on hosts and a simulated run go through the same code; what they run on is a
//! [`Testbed`].

mod audit;
mod controller;
mod mixture;
mod operations;
mod overtime;
mod revisit;
mod round_check;
mod steered;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checkers::calls::Calls;
use checkers::history::{Columns, Kind, Nanos, Op, Process, Value};
use serde_json::json;
use workloads::generator::{Context, Generator, Next, time_limit};

use self::audit::{Aftermath, Audit};
use self::controller::Controller;
use self::overtime::Load;
use self::round_check::RoundCheck;
use self::steered::Steered;
use crate::hosts::procedures::Procedures;
use crate::hosts::{DbError, Equal, Node, NodeState};
use crate::nemesis::NemesisError;
use crate::nemesis::backend::Backend;
use crate::nemesis::scheduler::{Schedule, Scheduler};
use crate::nemesis::witness::Seen;
use crate::report::verdict::{Recovery, RunVerdict, Status};
use crate::run::interpreter::{
    InterpretError, Interpreter, Progress, Recorder, Script, Seeds, World, wait,
};
use crate::run::progress::Display;
use crate::run::runner::has_own_hosts;
use crate::settings;
use crate::systems::layout::Layout;
use crate::systems::routing::Directory;
use crate::trial::Scenario;
use crate::trial::evidence::{
    DONE, EVIDENCE, Evidence, INTERRUPTED, OUT_OF_TIME, Observed, Source, snapshots,
};
use crate::wait::{Clock, Expiry, Wait, ms};
use checkers::Budget;

/// How long a cluster gets to form.
pub(crate) const READY_LIMIT: Duration = Duration::from_secs(15);
/// How often the nodes are asked for their roles while the load runs.
const OBSERVE_EVERY: Duration = Duration::from_millis(200);
/// A longer load leaves no ledger for the audit, unless it takes backups: its history need not fit in memory.
const MOST_NOTED: usize = 500_000;
/// A run in which schism recorded nothing for longer than this says so.
const LATE: Duration = Duration::from_millis(20);

/// The nodes of a run: hosts or the simulated cluster.
pub(crate) trait Testbed {
    /// Where operations and faults happen.
    type World: World;
    type Backend: Backend + Clone + 'static;

    /// Where operations and faults happen.
    fn world(&mut self) -> &mut Self::World;

    /// The names of the nodes.
    fn names(&self) -> Vec<Arc<str>> {
        self.backend().names().to_vec()
    }

    /// Starts the nodes and waits until the cluster has formed.
    async fn set_up(&mut self) -> Result<(), RunError>;

    /// Whether the nodes have roles that can be asked for.
    fn has_roles(&self) -> bool;

    /// Undoes all faults.
    async fn heal(&mut self) -> Result<Value, NemesisError>;

    /// Waits until the nodes have the same state, at most for `limit`. The audit itself compares nodes that have steps.
    async fn await_equal(&mut self, _limit: Duration) -> Result<Equal, DbError> {
        Ok(Equal::default())
    }

    /// What the nodes keep that checkers read.
    async fn node_states(&mut self) -> Result<Vec<NodeState>, DbError> {
        Ok(Vec::new())
    }

    /// What its clients know of the nodes.
    fn directory(&self) -> Arc<Directory>;

    /// Where its faults happen.
    fn backend(&self) -> Self::Backend;

    /// The status of each node that answers; none if nodes have no roles.
    async fn statuses(&mut self) -> Option<Value>;

    /// See [`Connect::reads_locally`](crate::systems::client::Connect::reads_locally).
    fn reads_locally(&self, _f: &str) -> bool {
        true
    }

    /// Whether its client can read many registers in one final read.
    fn reads_many(&self) -> bool {
        false
    }

    /// When the budget ends the load, on the run's clock.
    fn deadline(&self) -> Option<Duration> {
        None
    }

    /// Whether its servers compete for the cores of this machine, if its hosts are schism's own.
    const SHARES_CORES: bool = false;

    /// The data could not be read back, and must stay for that.
    fn keep_data(&self) {}

    /// The steps of a system that a file describes, and its nodes.
    fn steps(&self) -> Option<(&dyn Procedures, &[Node])> {
        None
    }

    /// See [`Procedures::rejoin`].
    async fn rejoin(&mut self) -> Result<(), DbError> {
        Ok(())
    }

    /// Finds the servers' processes again, after a restore has replaced them.
    async fn watch_anew(&mut self) {}

    /// Keeps what may explain why nodes did not recover.
    async fn diagnose(&mut self) {}

    /// Looks at the nodes a last time; returns all that was seen of them.
    async fn seen(&mut self) -> Seen;
}

/// Why a run proves nothing.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The system did not do what it was asked.
    #[error("failed to {0}")]
    Db(#[from] DbError),
    /// The event loop ended early.
    #[error("{0}")]
    Interpret(#[from] InterpretError),
    /// A fault could not be injected or undone.
    #[error("{0}")]
    Nemesis(#[from] NemesisError),
    /// The simulated cluster did not form.
    #[error("the simulated cluster did not form")]
    NotFormed,
}

/// What a run left.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// The history of a simulated run; that of a run on hosts is on disk.
    pub history: Columns,
    /// Whether the nodes became equal in the end.
    pub recovery: Recovery,
    /// Why the run proves nothing, if it does not.
    pub trouble: Option<String>,
    /// Why the load was ended early, if a contradiction ended it.
    pub stopped: Option<String>,
    /// The longest time for which the cluster made no progress after its faults.
    pub(crate) quiet: Duration,
}

/// Runs a trial. Faults are undone after any error; the history is in `recorder`.
pub(crate) async fn run<T: Testbed>(
    plan: &Scenario,
    testbed: &mut T,
    recorder: &mut Recorder,
    display: &mut Display,
    stop: &AtomicBool,
) -> Recorded {
    let mut phases = Phases {
        plan,
        testbed,
        recorder,
        display,
        stop,
        interpreter: Interpreter::new(plan.load.clients, &Seeds::new(plan.seed)),
        stopped: None,
        faults: None,
        observed: Observed::default(),
        reads_gently: false,
        was_down: false,
        quiet: Duration::ZERO,
    };
    let result = phases.run().await;
    if result.is_err() {
        // A crash may be the cause.
        let observed = phases.observe().await;
        phases.note_evidence(&observed);
        // The first error is the one that is reported.
        drop(phases.heal().await);
    }
    let (stopped, quiet) = (phases.stopped, phases.quiet);
    let trouble = result.as_ref().err().map(ToString::to_string);
    if let Some(trouble) = &trouble {
        recorder.note_failure(testbed.world().now(), trouble);
    }
    Recorded {
        history: Columns::default(),
        recovery: result.unwrap_or_default(),
        trouble,
        stopped,
        quiet,
    }
}

impl Recorded {
    /// The entries of the history.
    #[must_use]
    pub fn ops(&self) -> Vec<Op> {
        self.history.ops()
    }
}

struct Phases<'a, T> {
    plan: &'a Scenario,
    testbed: &'a mut T,
    recorder: &'a mut Recorder,
    display: &'a mut Display,
    stop: &'a AtomicBool,
    interpreter: Interpreter,
    stopped: Option<String>,
    /// From the start of the load until they are healed.
    faults: Option<Scheduler>,
    /// The evidence so far. [`Self::observe`] completes it.
    observed: Observed,
    /// Whether final reads go a few at a time, since a node broke off a round of them.
    reads_gently: bool,
    /// Whether the load ended before the cluster had taken a write after its last fault.
    was_down: bool,
    /// The longest time so far for which the cluster has made no progress after its faults.
    quiet: Duration,
}

impl<T: Testbed> Phases<'_, T> {
    async fn run(&mut self) -> Result<Recovery, RunError> {
        let load = &self.plan.load;
        self.display.phase("set up");
        self.testbed.directory().large_kb.set(load.large_kb);
        self.testbed.set_up().await?;
        let baseline = Box::pin(self.baseline()).await?;
        let mut ledger = snapshots::Writes::default();
        self.note_awaited(|| "the new cluster to serve".to_owned());
        let (mut workload, aftermath) = self.load(&mut ledger).await?;
        self.note_awaited(|| "the load and its faults to end".to_owned());

        self.begin("heal");
        self.note("heal", Value::Nil);
        let healed = self.heal().await?;
        self.note("heal", healed);
        if let Some(inspector) = self.testbed.directory().notebook.inspector() {
            inspector.end_load().await;
        }
        let audit = Audit {
            baseline: &baseline,
            ledger: &ledger,
            workload: &mut *workload,
            aftermath,
        };
        let (observed, equal) = Box::pin(self.audit(audit)).await?;
        self.note_evidence(&observed);
        self.begin(if self.is_stopped() { INTERRUPTED } else { DONE });
        let states = equal.states.into_iter();
        Ok(Recovery {
            equal: equal.is_compared.then_some(equal.reached),
            nodes: states.map(|(name, state)| (name, json!(state))).collect(),
        })
    }

    /// Runs the load with its faults. Returns the workload, which can go on.
    async fn load(
        &mut self,
        ledger: &mut snapshots::Writes,
    ) -> Result<(Box<dyn Generator>, Aftermath), RunError> {
        let (load, directory) = (&self.plan.load, self.testbed.directory());
        self.begin("load");
        directory.cut_off_only_reads.set(load.cut_off_only_reads);
        directory.abandon_percent.set(load.abandon_percent.into());
        let (origin, shards) = (self.elapsed(), self.layout().shards.len());
        self.schedule(self.plan, origin)?;
        if load.stop_on_first || self.plan.promises_linearizability() {
            let watch = self.recorder.watch.get_or_insert_default();
            (watch.stops, watch.has_counters) = (load.stop_on_first, !load.beside.is_empty());
        }
        let observe = self.testbed.has_roles().then_some(OBSERVE_EVERY);
        let built = load.build_for(shards, self.plan.has_late_effects());
        let main = revisit::sometimes(
            operations::fitted(built.generator, load),
            load.revisit_percent,
            Arc::clone(&directory.steering.read_back),
        );
        let mut workload = mixture::with_others(main, load, shards);
        let awaited = self
            .faults
            .as_ref()
            .filter(|faults| faults.limit() > load.time || self.plan.ends_after_faults());
        let operations = Load::new(self.plan, &mut *workload, origin, awaited);
        let limit = self.testbed.deadline().map_or(operations.limit, |end| {
            operations.limit.min(end.saturating_sub(origin))
        });
        let clock = self.clock();
        let overtime = Arc::clone(&self.interpreter.overtime);
        let mut controller = Controller::new(self.plan, overtime, move || clock.slowness());
        let operations = RoundCheck::new(self.plan, &directory.steering.round_end, operations);
        let noted = Noted {
            operations: Steered::new(self.plan, &directory, &mut controller, operations),
            ledger,
            most: match self.plan.system.described() {
                Some(_) if self.plan.takes_backups() => usize::MAX,
                Some(_) => MOST_NOTED,
                None => 0,
            },
        };
        let loaded = self
            .interpret(&mut time_limit(limit, noted), load.timeout, observe)
            .await?;
        directory.abandon_percent.set(0);
        self.interpreter.overtime.set(0);
        self.observed.throttled = controller.changes;
        self.observed.starved = controller.was_starved;
        self.was_down = controller.outage.is_some();
        self.quiet = Duration::from_nanos(controller.outage.map_or(0, |at| self.now() - at));
        let late = Duration::from_nanos(loaded.late);
        if late > LATE {
            let ms = Value::Int(ms(late).cast_signed());
            self.note("late", Value::map([("by-ms", ms)]));
        }
        let has_failed = self.end_watch() && self.plan.promises_linearizability();
        let aftermath = if loaded.ok == 0 {
            Aftermath::Unreached
        } else if self.faults.as_ref().is_some_and(Scheduler::has_lost_node) {
            Aftermath::LostNode
        } else if has_failed {
            Aftermath::Violated
        } else {
            Aftermath::Open
        };
        Ok((workload, aftermath))
    }

    /// Returns whether the load has shown a contradiction, and says so.
    fn end_watch(&mut self) -> bool {
        let Some(seen) = self.recorder.watch.take().and_then(|watch| watch.first) else {
            return false;
        };
        let (seconds, what) = (Duration::from_nanos(seen.time).as_secs_f64(), seen.what);
        if self.plan.load.stop_on_first {
            let why = format!("the load was stopped early, {seconds:.3} s into the run, {what}");
            self.stopped = Some(why);
        } else {
            self.display.contradiction(&seen.anomaly);
        }
        true
    }

    /// Prepares the faults of this plan, for a load that begins at `origin`.
    fn schedule(&mut self, plan: &Scenario, origin: Duration) -> Result<&Scheduler, NemesisError> {
        let (load, layout) = (&plan.load, self.layout());
        let schedule = Schedule {
            faults: plan
                .faults_on(&layout)
                .map_err(|cause| NemesisError::Host {
                    fault: "plan the faults".to_owned(),
                    cause,
                })?,
            layout,
            seed: plan.seed,
            rng: Seeds::new(plan.seed).source("targets"),
            origin,
            load: load.time,
            deadline: self.testbed.deadline().unwrap_or(Duration::MAX),
            is_attached: plan.is_attached(),
            ends_after_faults: plan.ends_after_faults(),
            warms_up: plan.warms_up(),
            survives_power_loss: plan
                .system
                .is(|system| system.survives_on_one("power-loss")),
            recovery: load.recovery(),
            clock: self.clock(),
            replicas_agree: !plan.may_differ(),
            majority_bound: plan.majority_bound(),
            timeout: load.timeout,
            directory: self.testbed.directory(),
        };
        schedule.directory.let_stay(plan.stay_percent());
        let faults = Scheduler::new(self.testbed.backend(), schedule);
        Ok(self.faults.insert(faults))
    }

    /// Undoes every fault, also after the first error.
    async fn heal(&mut self) -> Result<Value, NemesisError> {
        let Some(mut faults) = self.faults.take() else {
            return Ok(Value::Nil);
        };
        faults.end();
        let mut first_error = None;
        loop {
            let now = self.now();
            let stepped = faults.step(Duration::from_nanos(now));
            for (entry, error) in stepped.entries {
                self.recorder
                    .record(now, Process::Nemesis, Kind::Info, entry, error);
            }
            first_error = first_error.or(stepped.error);
            if !faults.has_tasks() {
                break;
            }
            wait(
                self.testbed.world(),
                now + 100_000_000,
                &mut Vec::new(),
                Some(&faults),
            )
            .await;
        }
        match (first_error, self.testbed.heal().await) {
            (Some(error), _) | (_, Err(error)) => Err(error),
            (_, Ok(Value::Nil)) => Ok(Value::Nil),
            (_, Ok(network)) => Ok(faults.healed(network)),
        }
    }

    async fn interpret(
        &mut self,
        load: &mut dyn Generator,
        timeout: Duration,
        observe: Option<Duration>,
    ) -> Result<Progress, RunError> {
        let script = Script {
            load,
            timeout,
            observe,
            stop: self.stop,
            progress: &mut |progress, ops| self.display.update(progress, ops),
        };
        let world = self.testbed.world();
        let done = self
            .interpreter
            .run_with(world, self.recorder, script, self.faults.as_mut())
            .await?;
        self.display.carry(&done);
        Ok(done)
    }

    /// Runs operations without faults; returns their events instead of recording them.
    async fn unrecorded(
        &mut self,
        load: &mut dyn Generator,
        timeout: Duration,
    ) -> Result<Vec<Op>, RunError> {
        let history = std::mem::replace(self.recorder, Recorder::new(None));
        let done = self.interpret(load, timeout, None).await;
        let (events, _) = std::mem::replace(self.recorder, history).finish();
        done.map(|_| events.ops())
    }

    async fn observe(&mut self) -> Observed {
        let mut observed = std::mem::take(&mut self.observed);
        // A restore may still fail, and the evidence is then taken again.
        self.observed.starved = observed.starved;
        observed.seen = self.testbed.seen().await;
        if let Some(writes) = &mut observed.writes {
            // `no-crash` is about those.
            writes.lapses.retain(|node, _| {
                observed
                    .seen
                    .crashes
                    .iter()
                    .all(|crash| crash.node != *node)
            });
        }
        let notebook = &self.testbed.directory().notebook;
        observed.failovers = notebook
            .failover_bound()
            .map(|_| notebook.failovers().clone());
        if let Some(inspector) = notebook.inspector() {
            observed.own = inspector.inspection().await;
        }
        observed.layout = Some(self.layout()).filter(|layout| !layout.is_plain());
        observed
    }

    fn note_evidence(&mut self, observed: &Observed) {
        let value = serde_json::from_value(settings::to_data(observed));
        self.note(EVIDENCE, value.expect("evidence has no fractions"));
    }

    /// With the shards, once the cluster has formed.
    fn layout(&self) -> Layout {
        self.plan.layout().with(&self.testbed.directory().shards)
    }

    fn clock(&self) -> Clock {
        match T::SHARES_CORES && has_own_hosts(self.plan) {
            true if self.plan.uses_lab() => Clock::Lab,
            true => Clock::Shared,
            false => Clock::Plain,
        }
    }

    fn wait(&mut self, timeout: Duration) -> Wait {
        Wait::new(timeout, self.clock(), self.elapsed())
    }

    fn expiry(&mut self, wait: &mut Wait) -> Option<Expiry> {
        let expiry = wait.expiry(self.elapsed());
        self.quiet = self.quiet.max(wait.quiet());
        expiry
    }

    /// Whether the wait has expired, or the run was interrupted.
    fn is_over(&mut self, wait: &mut Wait) -> bool {
        self.expiry(wait).is_some() || self.is_stopped()
    }

    /// An interruption ends a long pause within a second.
    async fn pause(&mut self, time: Nanos) {
        let until = self.now() + time;
        while self.now() < until {
            let next = until.min(self.now() + 1_000_000_000);
            self.testbed.world().wait(next, &mut Vec::new()).await;
            if self.is_stopped() {
                break;
            }
        }
    }

    fn now(&mut self) -> Nanos {
        self.testbed.world().now()
    }

    fn elapsed(&mut self) -> Duration {
        Duration::from_nanos(self.now())
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Notes the step that has just ended, if it is the first that an interruption has cut short.
    fn note_awaited(&mut self, awaited: impl FnOnce() -> String) {
        if self.is_stopped() && self.observed.interruption.is_none() {
            let is_late = self
                .testbed
                .deadline()
                .is_some_and(|end| self.elapsed() >= end);
            let cause = if is_late {
                OUT_OF_TIME
            } else {
                "the run was interrupted"
            };
            self.observed.interruption =
                Some(format!("{cause} while schism waited for {}", awaited()));
        }
    }

    fn begin(&mut self, phase: &'static str) {
        self.note("phase", Value::str(phase));
        self.display.phase(phase);
    }

    fn note(&mut self, f: &'static str, value: Value) {
        let now = self.testbed.world().now();
        self.recorder.note(now, f, value);
    }
}

/// A load whose writes are noted, unless they are too many.
struct Noted<'w, G> {
    operations: G,
    ledger: &'w mut snapshots::Writes,
    most: usize,
}

impl<G: Generator> Generator for Noted<'_, G> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        self.operations.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.ledger.take_up_to(op, self.most);
        self.operations.update(ctx, op);
    }
}

/// Judges what a run left: `calls` is its history, or why that cannot be used.
pub(crate) fn judge(
    plan: &Scenario,
    recorded: Recorded,
    calls: Result<&Calls, String>,
    source: Source,
) -> RunVerdict {
    let Recorded {
        recovery,
        trouble,
        stopped,
        ..
    } = recorded;
    let calls = match calls {
        Ok(calls) => calls,
        Err(why) => {
            let why = Some(trouble.unwrap_or(why));
            return RunVerdict::unjudged(plan, Status::NotValid, why, recovery);
        }
    };
    // The limits of `schism check`: a search that needs more leaves its claim undecided.
    let budget = Budget::unlimited().with_max_bytes(2 << 30);
    let reports = budget.run_for(Duration::from_secs(60), |budget| plan.check(calls, budget));
    let evidence = Evidence::of(plan, calls, source, trouble, recovery.unequal());
    let mut verdict = RunVerdict::new(plan, calls, &reports, recovery, evidence);
    verdict.note_stopped(stopped);
    verdict
}
