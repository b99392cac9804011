//! A system file on the reference nodes in memory. A profile makes them behave as real servers do.

mod servers;
mod steps;

use workloads::generator::Invocation;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checkers::history::{Nanos, Value};

use self::servers::Cluster;
use super::VirtualTime;
use crate::hosts::Node;
use crate::hosts::procedures::Procedures;
use crate::nemesis::NemesisError;
use crate::nemesis::witness::Seen;
use crate::run::interpreter::{Event, InterpretError, Roles, World};
use crate::run::phases::{RunError, Testbed};
use crate::run::runner::Deadline;
use crate::systems::client::{Outcome, Reply};
use crate::systems::routing::Directory;
use crate::trial::Scenario;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Profile {
    pub start: Duration,
    /// The clusters that do not start, numbered from 0 after the first contact.
    pub failed_starts: &'static [usize],
    /// How much longer a start takes beside a partition, which no first contact measures.
    pub silent_peer: Duration,
    pub election: Duration,
    pub has_fixed_primary: bool,
    /// How long a node that was partitioned stays out after healing.
    pub eviction: Duration,
    /// A node that has missed this many writes comes back only while there is no partition.
    pub longest_lag: Option<u32>,
    /// It refuses the operations beyond this many a second.
    pub capacity: Option<u32>,
    /// How long an acknowledged element stays out of its set.
    pub effects: Duration,
    /// A node that is down for so long is started by something else.
    pub supervisor: Option<Duration>,
    /// For this part of every five seconds no server gets CPU time.
    pub starvation: Duration,
    pub bug: Option<Bug>,
}

/// What a node does after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// If that was at a rename.
    NeverStarts,
    NeverServes,
    /// Its reads of registers find nothing.
    Forgets,
}

pub(super) struct Profiled {
    inner: VirtualTime,
    cluster: Rc<Cluster>,
    deadline: Option<Deadline>,
    /// Set at the deadline of the audit.
    pub stop: Arc<AtomicBool>,
    pub healed_at: Option<Duration>,
    /// By slot.
    open: BTreeMap<usize, Invocation>,
    refused: Vec<Event>,
    /// The present second, and its operations.
    load: (u64, u32),
    /// When each element shows.
    added: BTreeMap<(Option<Value>, Value), Duration>,
}

impl Profiled {
    pub(super) fn new(plan: &Scenario, profile: Profile, deadline: Option<Deadline>) -> Self {
        let ms = u64::try_from(profile.election.as_millis()).expect("it is short");
        let mode = match profile.has_fixed_primary {
            true => serde_json::json!({"replication": "leader-follower", "ack": "sync"}),
            false => {
                serde_json::json!({"replication": "raft", "election-timeout-ms": ms, "heartbeat-ms": ms / 4})
            }
        };
        let inner = VirtualTime::new(plan, &serde_json::from_value(mode).expect("it is a mode"));
        Self {
            cluster: Rc::new(Cluster::new(Rc::clone(&inner.nodes), profile)),
            inner,
            deadline,
            stop: Arc::default(),
            healed_at: None,
            open: BTreeMap::new(),
            refused: Vec::new(),
            load: (0, 0),
            added: BTreeMap::new(),
        }
    }

    pub(super) fn age(&self) -> Duration {
        self.cluster.now()
    }

    pub(super) fn has_shown(&self) -> bool {
        self.cluster.has_shown.get()
    }

    fn amend(&mut self, op: Invocation, reply: &mut Reply) {
        let (cluster, now) = (&self.cluster, self.age());
        let node = self
            .inner
            .nodes
            .names
            .iter()
            .position(|name| Some(name) == reply.node.as_ref());
        match (
            &mut reply.outcome,
            op.f.as_str(),
            node.and_then(|node| cluster.bug_of(node)),
        ) {
            (outcome, _, Some(Bug::NeverServes)) => {
                *outcome = Outcome::Info("internal error".to_owned())
            }
            (Outcome::Ok(value), "read" | "final-read", Some(Bug::Forgets)) => *value = Value::Nil,
            (Outcome::Ok(Value::List(all)), "read-set" | "final-read-set", _) => {
                all.retain(|one| {
                    self.added
                        .get(&(op.key.clone(), one.clone()))
                        .is_none_or(|at| *at <= now)
                })
            }
            (Outcome::Ok(_), "write" | "cas" | "add", _) => {
                self.added
                    .insert((op.key, op.value), now + cluster.profile.effects);
                cluster.store();
            }
            _ => {}
        }
    }
}

impl World for Profiled {
    fn now(&self) -> Nanos {
        self.inner.now()
    }

    fn start(
        &mut self,
        slot: usize,
        process: u32,
        op: &Invocation,
        timeout: Duration,
    ) -> Result<(), InterpretError> {
        let second = self.age().as_secs();
        self.load = (
            second,
            if self.load.0 == second {
                self.load.1 + 1
            } else {
                1
            },
        );
        if op.node.is_none()
            && self
                .cluster
                .profile
                .capacity
                .is_some_and(|most| self.load.1 > most)
        {
            self.refused.push(Event::Reply {
                slot,
                reply: Reply::not_sent(op, "too many requests".to_owned()),
            });
            return Ok(());
        }
        self.open.insert(slot, op.clone());
        self.inner.start(slot, process, op, timeout)
    }

    fn ask_roles(&mut self) -> Option<Roles> {
        self.inner.ask_roles()
    }

    async fn wait(&mut self, until: Nanos, events: &mut Vec<Event>) {
        self.inner
            .wait(if self.refused.is_empty() { until } else { 0 }, events)
            .await;
        for event in &mut *events {
            if let Event::Reply { slot, reply } = event
                && let Some(op) = self.open.remove(slot)
            {
                self.amend(op, reply);
            }
        }
        events.append(&mut self.refused);
        self.cluster.tick();
        let is_late = self.deadline.is_some_and(|end| self.age() >= end.audit);
        self.stop.store(is_late, Ordering::Relaxed);
    }
}

impl Testbed for Profiled {
    type World = Self;
    type Backend = Rc<Cluster>;

    fn world(&mut self) -> &mut Self {
        self
    }

    async fn set_up(&mut self) -> Result<(), RunError> {
        self.inner.wait_until(
            self.cluster.profile.start + self.cluster.profile.election,
            |_| false,
        );
        self.inner.set_up().await
    }

    fn has_roles(&self) -> bool {
        true
    }

    async fn heal(&mut self) -> Result<Value, NemesisError> {
        self.healed_at = Some(self.age());
        self.inner.heal().await
    }

    fn directory(&self) -> Arc<Directory> {
        self.inner.directory()
    }

    fn backend(&self) -> Rc<Cluster> {
        Rc::clone(&self.cluster)
    }

    fn deadline(&self) -> Option<Duration> {
        self.deadline.map(|end| end.load)
    }

    async fn statuses(&mut self) -> Option<Value> {
        self.inner.statuses().await
    }

    fn steps(&self) -> Option<(&dyn Procedures, &[Node])> {
        Some((&self.cluster.steps, &self.cluster.hosts))
    }

    async fn seen(&mut self) -> Seen {
        Seen {
            at_points: self.cluster.tally.take(),
            ..self.inner.seen().await
        }
    }
}
