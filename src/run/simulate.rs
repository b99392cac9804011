//! A run in memory: the phases of a run against simulated nodes in virtual time.
//!
//! All random numbers come from the plan's seed: the same plan gives the same history, to the
//! byte. Futures never wait here; everything that takes virtual time ends in [`World::wait`].

#[cfg(test)]
pub(crate) mod labs;
#[cfg(test)]
pub(crate) mod profiled;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use checkers::calls::Calls;
use checkers::history::{Nanos, Value};
use fixtures::config::Replication;
use fixtures::failpoint::{Action, Failpoint};
use rand::RngExt;
use workloads::generator::Invocation;

use crate::hosts::{DbError, Equal, NodeState};
use crate::nemesis::NemesisError;
use crate::nemesis::backend::AtStep;
use crate::nemesis::backend::{Backend, Partition, Proof, Spot};
use crate::nemesis::effects::Effect;
use crate::nemesis::effects::network::Delay;
use crate::nemesis::effects::network::Loss;
use crate::nemesis::partition::Grudge;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::witness::{Crash, Seen};
use crate::report::verdict::RunVerdict;
use crate::run::interpreter::{Event, InterpretError, Recorder, Roles, Seeds, World};
use crate::run::phases::{self, READY_LIMIT, Recorded, RunError, Testbed};
use crate::run::progress::{Display, Mode};
use crate::systems::reference::{Directory, Ended, NETWORK, Simulated};
use crate::trial::Scenario;
use crate::trial::evidence::SIMULATED;
use crate::trial::evidence::Source;
use crate::trial::scenario::Subject;
use crate::wait::nanos;

/// Starting an operation takes this long, so no two begin at the same time.
const START_TAKES: Nanos = 5_000;
/// How often statuses are asked for while the nodes are waited for.
const POLL: Nanos = 10_000_000;

/// Carries out a scenario in memory.
#[must_use]
pub fn in_memory(plan: &Scenario) -> Recorded {
    record(plan, Recorder::new(None))
}

/// The same, with a history that the recorder keeps.
pub(crate) fn record(plan: &Scenario, recorder: Recorder) -> Recorded {
    let Subject::Reference(mode) = &plan.system else {
        return Recorded {
            trouble: Some(format!(
                "{} runs on hosts only: use schism run",
                plan.system.name()
            )),
            ..Recorded::default()
        };
    };
    record_on(
        plan,
        &mut VirtualTime::new(plan, mode),
        recorder,
        &AtomicBool::new(false),
    )
}

fn record_on(
    plan: &Scenario,
    testbed: &mut impl Testbed,
    mut recorder: Recorder,
    stop: &AtomicBool,
) -> Recorded {
    let mut display = Display::new(Mode::None, &plan.name, None);
    let run = phases::run(plan, testbed, &mut recorder, &mut display, stop);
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
#[must_use]
pub fn verdict(plan: &Scenario, mut recorded: Recorded) -> RunVerdict {
    let calls = Calls::of_columns(std::mem::take(&mut recorded.history));
    let irregular = calls.irregular().map(|(_, why)| why.to_owned());
    let calls = irregular.map_or(Ok(&calls), Err);
    phases::judge(plan, recorded, calls, Source::Run)
}

/// The simulated cluster as a world and as a testbed.
struct VirtualTime {
    nodes: Rc<Nodes>,
    is_healed: bool,
}

/// The simulated cluster, shared between the event loop and the nemesis.
struct Nodes {
    names: Vec<Arc<str>>,
    cluster: RefCell<Simulated>,
    /// By how much the wall clocks of nodes are wrong.
    ahead_ms: RefCell<BTreeMap<usize, i64>>,
    /// Those in force, by slot.
    partitions: RefCell<BTreeMap<usize, Grudge>>,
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

    /// The one order is to ask the nodes for their roles.
    fn ask_roles(&mut self) -> Option<Roles> {
        Some(Ok(self
            .nodes
            .cluster
            .borrow()
            .observe()
            .unwrap_or_default()))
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
        }
    }
}

impl VirtualTime {
    fn new(plan: &Scenario, mode: &Replication) -> Self {
        let seeds = Seeds::new(plan.seed);
        let node_seed = seeds.source("simulation").random();
        let cluster = Simulated::new(plan.node_count(), mode, plan.clientele(), node_seed);
        let nodes = Rc::new(Nodes {
            names: cluster.names().to_vec(),
            cluster: RefCell::new(cluster),
            ahead_ms: RefCell::default(),
            partitions: RefCell::default(),
            promoted: Cell::default(),
            failed: Cell::default(),
        });

        Self {
            nodes,
            is_healed: false,
        }
    }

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
    type Backend = Rc<Nodes>;

    fn world(&mut self) -> &mut Self {
        self
    }

    async fn set_up(&mut self) -> Result<(), RunError> {
        let formed = self.wait_until(READY_LIMIT, Simulated::formed);
        formed.then_some(()).ok_or(RunError::NotFormed)
    }

    fn has_roles(&self) -> bool {
        self.nodes.cluster.borrow().observe().is_some()
    }

    async fn heal(&mut self) -> Result<Value, NemesisError> {
        self.is_healed = true;
        Ok(Record::proven(Some(SIMULATED.into())).into())
    }

    async fn await_equal(&mut self, limit: Duration) -> Result<Equal, DbError> {
        self.wait_until(limit, |cluster| cluster.equal().reached);
        Ok(self.nodes.cluster.borrow().equal())
    }

    async fn node_states(&mut self) -> Result<Vec<NodeState>, DbError> {
        Ok(self.nodes.cluster.borrow().node_states())
    }

    fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.nodes.cluster.borrow().directory)
    }

    fn backend(&self) -> Rc<Nodes> {
        Rc::clone(&self.nodes)
    }

    async fn statuses(&mut self) -> Option<Value> {
        self.nodes.cluster.borrow().observe()
    }

    async fn seen(&mut self) -> Seen {
        if !self.is_healed {
            return Seen::default();
        }
        let mut cluster = self.nodes.cluster.borrow_mut();
        let names = self.nodes.names.iter().enumerate();
        let down = names.filter(|(node, _)| !cluster.nodes().is_up(*node));
        let crashes = down.map(|(_, name)| Crash {
            seen_ms: None,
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

impl Nodes {
    fn cut_network(&self) -> Proof {
        let mut cluster = self.cluster.borrow_mut();
        cluster.nodes().heal();
        for (node, dropped) in self
            .partitions
            .borrow()
            .values()
            .flat_map(|grudge| &grudge.drops)
        {
            for from in dropped {
                cluster.nodes().cut(*from, *node);
            }
        }
        Ok(SIMULATED.into())
    }
}

impl Backend for Rc<Nodes> {
    const IS_REAL_TIME: bool = false;
    type Servers = crate::nemesis::on_hosts::OnHosts;

    fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String> {
        Ok(self
            .cluster
            .borrow()
            .leader()
            .filter(|leader| among.contains(leader)))
    }

    async fn partition(&self, partition: &Partition, _: Spot<'_>) -> Proof {
        self.partitions
            .borrow_mut()
            .insert(partition.slot, partition.grudge.clone());
        self.cut_network()
    }

    async fn heal_partition(&self, partition: &Partition, _: Spot<'_>) -> Proof {
        self.partitions.borrow_mut().remove(&partition.slot);
        self.cut_network()
    }

    async fn inject(&self, effect: &Effect, Spot { node, .. }: Spot<'_>) -> Proof {
        let mut cluster = self.cluster.borrow_mut();
        match effect {
            // A node that is killed loses what it had not synced, too.
            Effect::Kill(_) | Effect::PowerLoss(_) => cluster.kill(node),
            Effect::DiskError(_) => cluster.nodes().break_disk(node),
            Effect::Pause(_) => cluster.pause(node),
            Effect::Clock(clock) => {
                let before = self.ahead_ms.borrow_mut().insert(node, clock.by_ms);
                let nodes = cluster.nodes();
                nodes.set_clock_rate(node, clock.rate_percent * 10_000);
                nodes.set_wall_clock(node, (clock.by_ms - before.unwrap_or(0)) * 1_000_000);
                nodes.set_strobe(node, clock.strobe_ms * 1_000_000);
            }
            Effect::Repeat(_) => cluster.repeat_requests(node, true),
            Effect::Slow(Delay { from, .. }) | Effect::Loss(Loss { from, .. })
                if !from.is_empty() =>
            {
                return Err("one link alone is bad on hosts only".to_owned().into());
            }
            Effect::Slow(delay) => {
                let network = cluster.nodes().network(node);
                // Here messages always overtake each other.
                network.delay_max =
                    nanos(Duration::from_millis(delay.up_to_ms)).max(NETWORK.delay_min);
                network.duplication = delay.again_percent as f64 / 100.0;
            }
            Effect::Loss(loss) => cluster.nodes().network(node).loss = loss.percent as f64 / 100.0,
            _ => return Err("this fault is for hosts alone".to_owned().into()),
        }
        Ok(SIMULATED.into())
    }

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        if let Effect::Clock(_) = effect {
            return self.inject(&Effect::Clock(Default::default()), spot).await;
        }
        let (mut cluster, node) = (self.cluster.borrow_mut(), spot.node);
        match effect {
            Effect::Kill(_) | Effect::PowerLoss(_) => cluster.start(node),
            Effect::DiskError(_) => {
                cluster.kill(node);
                cluster.start(node);
            }
            Effect::Pause(_) => cluster.resume(node),
            Effect::Repeat(_) => cluster.repeat_requests(node, false),
            Effect::Slow(_) => {
                let network = cluster.nodes().network(node);
                (network.delay_max, network.duplication) = (NETWORK.delay_max, 0.0);
            }
            Effect::Loss(_) => cluster.nodes().network(node).loss = 0.0,
            _ => {}
        }
        Ok(SIMULATED.into())
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kills: bool,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        let step = Failpoint::find(&at.step);
        let step = step.ok_or_else(|| format!("no step is called {:?}", at.step))?;
        let action = if kills { Action::Kill } else { Action::Stop };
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
    std::future::poll_fn(|context| {
        context.waker().wake_by_ref();
        result.take().map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
