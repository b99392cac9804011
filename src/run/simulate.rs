//! A run in memory: the phases of a run against simulated nodes in virtual time.
//!
//! All random numbers come from the plan's seed: the same plan gives the same history, to the
//! byte. Futures never wait here; everything that takes virtual time ends in [`World::wait`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use checkers::calls::Calls;
use checkers::faults::FaultKind;
use checkers::history::{Nanos, Value};
use fixtures::failpoint::{Action, Failpoint};
use rand::RngExt;
use workloads::generator::Invocation;

use crate::hosts::{DbError, Equal, NodeState};
use crate::nemesis::NemesisError;
use crate::nemesis::faults::{Faults, Injector};
use crate::nemesis::partition::Grudge;
use crate::nemesis::schedule::{AtStep, Change, Delay};
use crate::nemesis::task::NemesisTask;
use crate::nemesis::witness::{Crash, Seen};
use crate::report::verdict::RunVerdict;
use crate::run::interpreter::{Event, InterpretError, Recorder, Seeds, World, nanos};
use crate::run::phases::{self, Observable, READY_LIMIT, Recorded, RunError, Testbed};
use crate::run::progress::{Display, Mode};
use crate::systems::reference::{Ended, NETWORK, Simulated};
use crate::trial::Plan;
use crate::trial::evidence::SIMULATED;

/// Starting an operation takes this long, so no two begin at the same time.
const START_TAKES: Nanos = 5_000;
/// How often statuses are asked for while the nodes are waited for.
const POLL: Nanos = 10_000_000;

/// Carries out a plan in memory.
///
/// # Panics
///
/// If the plan was not validated.
#[must_use]
pub fn simulate(plan: &Plan) -> Recorded {
    record(plan, Recorder::new(None))
}

/// The same, with a history that the recorder keeps.
pub(crate) fn record(plan: &Plan, mut recorder: Recorder) -> Recorded {
    let Some(mode) = plan.replication() else {
        return Recorded {
            trouble: Some(format!(
                "{} runs on hosts only: use schism run",
                plan.system.as_str()
            )),
            ..Recorded::default()
        };
    };
    let seeds = Seeds::new(plan.seed);
    let node_seed = seeds.source("simulation").random();
    let cluster = Simulated::new(plan.node_count(), &mode, plan.clientele(), node_seed);
    let nodes = Rc::new(Nodes {
        names: cluster.names().to_vec(),
        cluster: RefCell::new(cluster),
        ahead_ms: RefCell::default(),
        promoted: Cell::default(),
        failed: Cell::default(),
    });
    let faults = Faults::new(Rc::clone(&nodes), seeds.source("targets"));
    let mut testbed = VirtualTime {
        nodes,
        nemesis: NemesisTask::new(faults),
        is_healed: false,
    };
    let mut display = Display::new(Mode::None, &plan.name);
    let stop = AtomicBool::new(false);
    let run = phases::run(plan, &mut testbed, &mut recorder, &mut display, &stop);
    let Poll::Ready(recorded) = pin!(run).poll(&mut Context::from_waker(Waker::noop())) else {
        unreachable!("nothing waits for real time in a simulation")
    };
    let (history, written) = recorder.finish();
    let unwritten = written.err().map(|error| format!("failed to {error}"));
    Recorded {
        history,
        trouble: recorded.trouble.or(unwritten),
        ..recorded
    }
}

/// Judges a simulated run as a run on hosts is judged.
///
/// # Panics
///
/// If the plan was not validated.
#[must_use]
pub fn judge(plan: &Plan, mut recorded: Recorded) -> RunVerdict {
    let calls = Calls::of_columns(std::mem::take(&mut recorded.history));
    let irregular = calls.irregular().map(|(_, why)| why.to_owned());
    phases::judge(plan, recorded, irregular.map_or(Ok(&calls), Err))
}

/// The simulated cluster as a world and as a testbed.
struct VirtualTime {
    nodes: Rc<Nodes>,
    nemesis: NemesisTask<'static, Faults<Rc<Nodes>>>,
    is_healed: bool,
}

/// The simulated cluster, shared between the event loop and the nemesis.
struct Nodes {
    names: Vec<Arc<str>>,
    cluster: RefCell<Simulated>,
    /// By how much the wall clocks of nodes are wrong.
    ahead_ms: RefCell<BTreeMap<usize, i64>>,
    /// The result of a promotion that has ended.
    promoted: Cell<Option<Result<Value, String>>>,
    /// The nodes that failed at a step.
    failed: Cell<Option<Result<Vec<usize>, String>>>,
}

impl World for VirtualTime {
    fn now(&self) -> Nanos {
        self.nodes.cluster.borrow().now()
    }

    fn start(
        &mut self,
        slot: usize,
        process: u32,
        operation: &Invocation,
        timeout: Duration,
    ) -> Result<(), InterpretError> {
        let mut cluster = self.nodes.cluster.borrow_mut();
        cluster.invoke(slot, process, operation, timeout);
        Ok(())
    }

    fn order(&mut self, order: &Invocation) -> Option<Result<Value, NemesisError>> {
        self.nemesis.start(order);
        self.nemesis.poll()
    }

    async fn wait(&mut self, until: Nanos, events: &mut Vec<Event>) {
        let now = self.now();
        let until = if until > now {
            until
        } else {
            now + START_TAKES
        };
        let ended = self.nodes.cluster.borrow_mut().step(until);
        for ended in ended {
            match ended {
                Ended::Operation { slot, reply, .. } => events.push(Event::Reply { slot, reply }),
                Ended::Promotion(done) => self.nodes.promoted.set(Some(done)),
                Ended::StepFault(done) => self.nodes.failed.set(Some(done)),
            }
            events.extend(self.nemesis.poll().map(Event::Nemesis));
        }
    }
}

impl VirtualTime {
    /// Lets time pass until `done`; returns whether that was within the limit.
    fn wait_until(&mut self, limit: Duration, done: impl Fn(&Simulated) -> bool) -> bool {
        let mut cluster = self.nodes.cluster.borrow_mut();
        let end = cluster.now() + nanos(limit);
        while !done(&cluster) {
            let now = cluster.now();
            if now >= end {
                return false;
            }
            let ended = cluster.step(now + POLL);
            assert!(
                ended.is_empty(),
                "there is no load while the nodes are waited for"
            );
        }
        true
    }
}

impl Testbed for VirtualTime {
    type World = Self;

    fn world(&mut self) -> &mut Self {
        self
    }

    fn names(&self) -> Vec<Arc<str>> {
        self.nodes.names.clone()
    }

    async fn set_up(&mut self) -> Result<(), RunError> {
        let formed = self.wait_until(READY_LIMIT, Simulated::formed);
        formed.then_some(()).ok_or(RunError::NotFormed)
    }

    fn has_roles(&self) -> bool {
        self.nodes.cluster.borrow().observe().is_some()
    }

    async fn heal(&mut self) -> Result<Value, NemesisError> {
        let healed = self.nemesis.idle().await.recover().await;
        self.is_healed = healed.is_ok();
        healed
    }

    async fn await_equal(&mut self, limit: Duration) -> Result<Equal, DbError> {
        self.wait_until(limit, |cluster| cluster.equal().reached);
        Ok(self.nodes.cluster.borrow().equal())
    }

    async fn node_states(&mut self) -> Result<Vec<NodeState>, DbError> {
        Ok(self.nodes.cluster.borrow().node_states())
    }
}

impl Observable for VirtualTime {
    const IS_REAL_TIME: bool = false;

    async fn statuses(&mut self) -> Option<Value> {
        self.nodes.cluster.borrow().observe()
    }

    fn reads_locally(&self, _: &str) -> bool {
        true
    }

    async fn seen(&mut self) -> Seen {
        if !self.is_healed {
            return Seen::default();
        }
        let mut cluster = self.nodes.cluster.borrow_mut();
        let names = self.nodes.names.iter().enumerate();
        let down = names.filter(|(node, _)| !cluster.nodes().is_up(*node));
        let crashes = down.map(|(_, name)| Crash {
            node: name.to_string(),
            how: "it is down after healing".to_owned(),
            log: Vec::new(),
        });
        Seen {
            nodes: self.nodes.names.len(),
            crashes: crashes.collect(),
            ..Seen::default()
        }
    }
}

impl Injector for Rc<Nodes> {
    fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    async fn leader(&self) -> Result<Option<usize>, String> {
        Ok(self.cluster.borrow().leader())
    }

    async fn partition(&self, grudge: &Grudge, _: Duration) -> Result<String, NemesisError> {
        let mut cluster = self.cluster.borrow_mut();
        cluster.nodes().heal();
        for (node, dropped) in &grudge.drops {
            for from in dropped {
                cluster.nodes().cut(*from, *node);
            }
        }
        Ok(SIMULATED.into())
    }

    async fn heal(&self, _: &Grudge) -> Result<String, NemesisError> {
        self.cluster.borrow_mut().nodes().heal();
        Ok(SIMULATED.into())
    }

    async fn change(&self, node: usize, change: Change) -> Result<String, String> {
        let mut cluster = self.cluster.borrow_mut();
        match change {
            // A node that is killed loses what it had not synced, too.
            Change::Kill(_) | Change::Cut => cluster.kill(node),
            Change::BreakDisk => cluster.nodes().break_disk(node),
            Change::RenewDisk => {
                cluster.kill(node);
                cluster.start(node);
            }
            Change::Start => cluster.start(node),
            Change::Pause(_) => cluster.pause(node),
            Change::Resume => cluster.resume(node),
            Change::Clock(order, _) => {
                let before = self.ahead_ms.borrow_mut().insert(node, order.ahead_ms);
                let ahead_ms = order.ahead_ms - before.unwrap_or(0);
                let nodes = cluster.nodes();
                nodes.set_clock_rate(node, order.rate_percent * 10_000);
                nodes.set_wall_clock(node, ahead_ms * 1_000_000);
                nodes.set_strobe(node, order.strobe_ms * 1_000_000);
            }
            Change::Repeat(again) => cluster.repeat_requests(node, again),
            Change::Slow(Some((Delay { from, .. }, _))) | Change::Lose(Some((_, from, _)))
                if !from.is_empty() =>
            {
                return Err("one link alone is bad on hosts only".to_owned());
            }
            Change::Slow(delay) => {
                let delay = delay.map(|(delay, _)| delay);
                let up_to = delay
                    .as_ref()
                    .map(|delay| nanos(Duration::from_millis(delay.up_to_ms)));
                let network = cluster.nodes().network(node);
                // Here messages always overtake each other.
                network.delay_max = up_to.unwrap_or(NETWORK.delay_max).max(NETWORK.delay_min);
                let again = delay.map_or(0, |delay| delay.again_percent);
                network.duplication = again as f64 / 100.0;
            }
            Change::Lose(percent) => {
                let percent = percent.map_or(0.0, |(percent, ..)| percent as f64);
                cluster.nodes().network(node).loss = percent / 100.0;
            }
            _ => return Err("this fault is for hosts alone".to_owned()),
        }
        Ok(SIMULATED.into())
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kind: FaultKind,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        let step = Failpoint::find(&at.step);
        let step = step.ok_or_else(|| format!("no step is called {:?}", at.step))?;
        let action = match kind {
            FaultKind::Pause => Action::Stop,
            _ => Action::Kill,
        };
        (self.cluster.borrow_mut()).fail_at(nodes, step, action, at.within);
        Ok((taken(&self.failed).await?, SIMULATED.into()))
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        self.cluster.borrow_mut().promote(reachable);
        taken(&self.promoted).await
    }

    async fn statuses(&self) -> Result<Value, String> {
        Ok(self.cluster.borrow().observe().unwrap_or_default())
    }
}

/// Waits until [`World::wait`] has put a result there.
async fn taken<T>(result: &Cell<Option<T>>) -> T {
    std::future::poll_fn(|_| result.take().map_or(Poll::Pending, Poll::Ready)).await
}
