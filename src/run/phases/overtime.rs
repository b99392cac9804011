//! A load that waits for its faults. On a slow machine they come late, and a fault after the last
//! operation tests nothing. It also waits for the operations that a pass needs, since a stall can use up a short load.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use checkers::calls::functions::{Access, Function};
use checkers::history::{F, Kind, Op};
use workloads::generator::{Context, Generator, Next};

use crate::nemesis::scheduler::Scheduler;
use crate::systems::error::ErrorKind;
use crate::trial::Scenario;
use crate::trial::evidence::load::{FEWEST_WRITES, Recent};

/// After a late last fault the load goes on for half of the planned time, and at most for this long.
const TAIL: Duration = Duration::from_secs(5);

/// The same for a load that ends after its faults.
const PACED_TAIL: Duration = Duration::from_secs(2);

/// How long a load goes on for operations that a pass needs.
const GRACE: Duration = Duration::from_secs(4);

/// Operations until the planned end, or until a while after the last fault.
pub(super) struct Load<'a> {
    operations: &'a mut dyn Generator,
    /// The longest that the load may take.
    pub limit: Duration,
    planned_end: Duration,
    tail: Duration,
    faults_done_at: Arc<OnceLock<Duration>>,
    grace: Duration,
    /// How many more acknowledged writes a pass needs.
    missing_writes: usize,
    /// A pass needs an operation that succeeds after this time. None once there was one.
    awaits_success: Option<Duration>,
    /// How long it goes on after the faults while some operations work, and others mostly fail.
    time_to_resume: Duration,
    /// The failures after the faults, of each function that has worked.
    recent: BTreeMap<F, Recent>,
    /// The last success at a time when some function mostly failed.
    failing_at: Duration,
}

impl<'a> Load<'a> {
    /// `faults` are those that it may wait for.
    pub(super) fn new(
        plan: &Scenario,
        operations: &'a mut dyn Generator,
        begun: Duration,
        faults: Option<&Scheduler>,
    ) -> Self {
        let (time, is_paced) = (plan.load.time, plan.ends_after_faults());
        let last = plan.steps().last().map_or(Duration::ZERO, |(at, ..)| *at);
        // A fault that outlasts the load has a lease for the planned time only.
        let is_healed = plan
            .faults
            .iter()
            .all(|fault| fault.every.is_none() && fault.at + fault.lasts < time);
        let starts = plan.faults.iter().map(|fault| fault.at);
        Self {
            grace: if is_healed && !is_paced {
                GRACE
            } else {
                Duration::ZERO
            },
            time_to_resume: (plan.time_to_resume())
                .filter(|_| is_paced && plan.warms_up())
                .unwrap_or_default(),
            recent: BTreeMap::new(),
            failing_at: Duration::ZERO,
            missing_writes: FEWEST_WRITES,
            awaits_success: Some(begun + starts.fold(time / 2, Duration::max)),
            operations,
            limit: faults.map_or(time, Scheduler::limit),
            planned_end: if is_paced {
                begun
            } else {
                begun.saturating_add(time)
            },
            tail: if is_paced {
                PACED_TAIL
            } else {
                TAIL.min((time - last) / 2)
            },
            faults_done_at: faults
                .map(|faults| Arc::clone(&faults.done_at))
                .unwrap_or_default(),
        }
    }

    fn resumed_at(&self, faults_done: Duration) -> Duration {
        self.failing_at
            .clamp(faults_done, faults_done.saturating_add(self.time_to_resume))
    }

    fn watch_failures(&mut self, op: &Op) {
        if op.kind == Kind::Ok {
            self.recent.entry(op.f.clone()).or_default().add(false);
            if self.recent.values().any(|recent| recent.mostly_failed()) {
                self.failing_at = Duration::from_nanos(op.time);
            }
        } else if self.faults_done_at.get().is_some()
            && ErrorKind::of(op) != Some(ErrorKind::NotLeader)
            && let Some(recent) = self.recent.get_mut(&op.f)
        {
            let is_conditional = Function::named(op.f.as_str()).is_some_and(|f| f.is_conditional);
            recent.add(!(op.kind == Kind::Fail && is_conditional));
        }
    }
}

impl Generator for Load<'_> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let grace = match self.missing_writes > 0 || self.awaits_success.is_some() {
            true => self.grace,
            false => Duration::ZERO,
        };
        match self.faults_done_at.get() {
            Some(done)
                if Duration::from_nanos(ctx.now)
                    >= self.planned_end.max(self.resumed_at(*done) + self.tail) + grace =>
            {
                Next::Done
            }
            _ => self.operations.next(ctx),
        }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        if op.kind != Kind::Invoke && !self.time_to_resume.is_zero() {
            self.watch_failures(op);
        }
        if op.kind == Kind::Ok {
            self.awaits_success
                .take_if(|after| Duration::from_nanos(op.time) > *after);
            if self.missing_writes > 0 && Access::of(op.f.as_str(), &op.value) == Access::Writes {
                self.missing_writes -= 1;
            }
        }
        self.operations.update(ctx, op);
    }
}
