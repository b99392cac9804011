//! The nodes in memory, in virtual time, with their clients and their operator.
//!
//! The nodes run the code that is deployed. Clients and operator do what the real ones do: they
//! share all that is not a socket with them. They reach every node at any time, as on hosts,
//! where only the packets between nodes are dropped. The same seed and the same calls give the
//! same answers at the same times.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{Nanos, Value};
use fixtures::config::{Mode, Replication, Switch};
use fixtures::drive::sim::{self, Event, Network, Outcome, Simulation};
use fixtures::failpoint::{Action, Arm, Failpoint};
use fixtures::protocol::{Promoted, Request, Response, Status};
use fixtures::record::Record;
use fixtures::replica::{self, MILLISECOND, Token};
use workloads::generator::Invocation;

use super::failover::{self, Consulted};
use super::operator::{self, ASK_LIMIT};
use super::session::{Asked, Session, Sessions};
use super::{ClusterKind, Directory, node_states};
use crate::hosts::{Equal, NodeState};
use crate::systems::client::{Clientele, NoAnswer, Reply};
use crate::wait::nanos;

/// Messages of nodes, clients and operator take this long, and disks too: a local network and a
/// modest disk, so that operations overlap and followers lag.
pub const NETWORK: Network = Network {
    delay_min: MILLISECOND / 5,
    delay_max: MILLISECOND,
    loss: 0.0,
    duplication: 0.0,
    sync_min: MILLISECOND / 2,
    sync_max: 3 * MILLISECOND,
};

/// So much later what clients ask reaches a node again, where it does: as a packet that was sent
/// twice, or a proxy that missed the answer.
const REPEATED_AFTER: Nanos = 30 * MILLISECOND;

/// A cluster in memory, its clients and its operator.
pub struct Simulated {
    sim: Box<dyn Simulation>,
    mode: Replication,
    kind: ClusterKind,
    names: Arc<[Arc<str>]>,
    /// Nodes that are up but stopped; they do not answer.
    paused: BTreeSet<usize>,
    /// Nodes that what clients ask reaches twice.
    repeating: BTreeSet<usize>,
    /// What will reach a node once more, and when.
    repeats: BTreeMap<(Nanos, Token), (usize, Request)>,
    sessions: Sessions,
    /// The process in each slot, once it has asked something.
    clients: Vec<Option<(u32, Session)>>,
    pub(crate) directory: Arc<Directory>,
    open: BTreeMap<Token, Open>,
    /// The deadlines of the open requests.
    deadlines: BTreeSet<(Nanos, Token)>,
    failover: Option<Failover>,
    /// Who is to fail at a step.
    step_fault: Option<PendingStepFault>,
    ended: Vec<Ended>,
}

/// The nodes of which the first to reach a step fails there.
struct PendingStepFault {
    nodes: Vec<usize>,
    step: Failpoint,
    deadline: Nanos,
}

/// Something that was asked for has come to an end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// A client's operation.
    Operation {
        /// The client's slot.
        slot: usize,
        /// The client's process.
        process: u32,
        /// The client's reply.
        reply: Reply,
    },
    /// The operator's promotion: what was done, or why nothing was, in words.
    Promotion(Result<Value, String>),
    /// Nodes that were to fail at a step: those that did, or why none did, in words.
    StepFault(Result<Vec<usize>, String>),
}

struct Open {
    slot: usize,
    process: u32,
    asked: Asked,
    deadline: Nanos,
}

/// A promotion under way.
struct Failover {
    mode: Mode,
    epoch: u64,
    /// After this time missing answers are no longer awaited.
    deadline: Nanos,
    consulted: Consulted,
    step: Step,
}

enum Step {
    /// These have been asked to promise.
    Fencing(BTreeMap<Token, usize>),
    /// This node has been asked to lead.
    Promoting(Token, usize),
}

impl Simulated {
    /// So many nodes, just started, and their clients; everything by chance comes from the
    /// seeds.
    ///
    /// # Panics
    ///
    /// If the mode is not valid for so many nodes.
    #[must_use]
    pub fn new(nodes: usize, mode: &Replication, clientele: Clientele, node_seed: u64) -> Self {
        let names: Arc<[Arc<str>]> = (1..=nodes)
            .map(|number| Arc::from(format!("n{number}").as_str()))
            .collect();
        let directory = Arc::<Directory>::default();
        let shared = Arc::clone(&directory);
        let kind = ClusterKind::of(mode, nodes);
        Self {
            sim: sim::simulate(nodes, mode, NETWORK, node_seed),
            mode: mode.clone(),
            kind,
            sessions: Sessions::new(names.iter().cloned(), clientele, shared, kind),
            names,
            paused: BTreeSet::new(),
            repeating: BTreeSet::new(),
            repeats: BTreeMap::new(),
            clients: (0..clientele.slots).map(|_| None).collect(),
            directory,
            open: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            failover: None,
            step_fault: None,
            ended: Vec::new(),
        }
    }

    /// The virtual time, since the nodes were started.
    #[must_use]
    pub fn now(&self) -> Nanos {
        self.sim.now()
    }

    /// The names of the nodes, by position.
    #[must_use]
    pub fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    /// Has the client in a slot perform an operation within `timeout`. A new process number
    /// means a new client.
    pub fn invoke(&mut self, slot: usize, process: u32, op: &Invocation, timeout: Duration) {
        let client = &mut self.clients[slot];
        let session = match client {
            Some((number, session)) if *number == process => session,
            _ => {
                &mut client
                    .insert((process, self.sessions.open(slot, process)))
                    .1
            }
        };
        match session.ask(op) {
            Err(reply) => self.ended.push(Ended::Operation {
                slot,
                process,
                reply,
            }),
            Ok(asked) => {
                let token = self.sim.request(asked.position, asked.request.clone());
                let deadline = self.now() + nanos(timeout);
                self.deadlines.insert((deadline, token));
                if self.repeating.contains(&asked.position) {
                    let again = (self.now() + REPEATED_AFTER, token);
                    let request = (asked.position, asked.request.clone());
                    self.repeats.insert(again, request);
                }
                self.open.insert(
                    token,
                    Open {
                        slot,
                        process,
                        asked,
                        deadline,
                    },
                );
            }
        }
    }

    /// Lets time pass until something ends, at the latest until `until`; returns what ended.
    pub fn step(&mut self, until: Nanos) -> Vec<Ended> {
        if self.ended.is_empty() {
            let deadline = self.deadlines.first().map(|(at, _)| *at);
            let operator = self.failover.as_ref().map(|failover| failover.deadline);
            let again = self.repeats.first_key_value().map(|((at, _), _)| *at);
            // A node that fails at a step causes no event, so it must be polled.
            let look = self.step_fault.as_ref().map(|_| self.now() + MILLISECOND);
            let due = [deadline, operator, again, look].into_iter().flatten();
            let due = due.fold(until, Nanos::min);
            for event in self.sim.step_until_event(due) {
                self.answered(event);
            }
            self.time_out();
            self.repeat();
            self.check_step_fault();
        }
        std::mem::take(&mut self.ended)
    }

    /// Has the first of these nodes that comes to a step be killed there, or stopped; the
    /// others are left alone then. A step that none comes to in time ends in an error.
    pub fn fail_at(&mut self, nodes: &[usize], step: Failpoint, action: Action, within: Duration) {
        // Who is down or stopped before has not failed at the step.
        let well = |node: &&usize| self.sim.is_up(**node) && !self.sim.is_paused(**node);
        let nodes: Vec<usize> = nodes.iter().filter(well).copied().collect();
        let order = Arm {
            at: step,
            action,
            after: 0,
            lasts_ms: None,
        };
        for node in &nodes {
            self.sim.arm(*node, order);
        }
        self.step_fault = Some(PendingStepFault {
            nodes,
            step,
            deadline: self.now() + nanos(within),
        });
    }

    /// Looks whether a node has failed at its step.
    fn check_step_fault(&mut self) {
        let Some(step_fault) = &self.step_fault else {
            return;
        };
        let struck = |node: &&usize| !self.sim.is_up(**node) || self.sim.is_paused(**node);
        let struck: Vec<usize> = step_fault.nodes.iter().filter(struck).copied().collect();
        if struck.is_empty() && self.now() < step_fault.deadline {
            return;
        }
        for node in &step_fault.nodes {
            self.sim.disarm(*node);
        }
        let stopped = struck.iter().filter(|node| self.sim.is_paused(**node));
        self.paused.extend(stopped);
        let done = if struck.is_empty() {
            Err(format!(
                "no node came to {} in time",
                step_fault.step.name()
            ))
        } else {
            Ok(struck)
        };
        self.step_fault = None;
        self.ended.push(Ended::StepFault(done));
    }

    /// Kills a node.
    pub fn kill(&mut self, node: usize) {
        self.sim.crash(node);
        self.paused.remove(&node);
    }

    /// Starts a node that was killed.
    pub fn start(&mut self, node: usize) {
        self.sim.restart(node);
    }

    /// Stops a node's clockwork.
    pub fn pause(&mut self, node: usize) {
        if self.sim.is_up(node) {
            self.sim.pause(node);
            self.paused.insert(node);
        }
    }

    /// Lets it go on.
    pub fn resume(&mut self, node: usize) {
        self.sim.resume(node);
        self.paused.remove(&node);
    }

    /// The nodes themselves, to do something to them or to the network.
    pub fn nodes(&mut self) -> &mut dyn Simulation {
        &mut *self.sim
    }

    /// Has what clients ask of a node reach it again a little later, from now on or no longer.
    /// The second answer is dropped.
    pub fn repeat_requests(&mut self, node: usize, again: bool) {
        if again {
            self.repeating.insert(node);
        } else {
            self.repeating.remove(&node);
        }
    }

    /// Whether one node leads and all others follow it.
    #[must_use]
    pub fn formed(&self) -> bool {
        let all: Option<Vec<Status>> = self.statuses().into_iter().collect();
        all.is_some_and(|all| operator::formed(self.kind, &all).is_ok())
    }

    /// Whether the nodes are equal, and the state of each.
    #[must_use]
    pub fn equal(&self) -> Equal {
        let statuses = self.statuses().into_iter().enumerate();
        let statuses = statuses.map(|(node, status)| {
            let state_hash = self.sim.state_hash(node).unwrap_or_default();
            let whole = |status| Status {
                state_hash,
                ..status
            };
            status.map(whole).ok_or("no answer".into())
        });
        operator::compare(self.kind, self.names.iter(), statuses.collect())
    }

    /// The status of each node that answers; none for clusters without a leader.
    #[must_use]
    pub fn observe(&self) -> Option<Value> {
        let led = self.kind == ClusterKind::WithLeader;
        led.then(|| node_states::statuses(self.statuses().iter().flatten()))
    }

    /// What the nodes keep that proves something.
    #[must_use]
    pub fn node_states(&self) -> Vec<NodeState> {
        let mut states = Vec::new();
        for (node, status) in self.statuses().into_iter().enumerate() {
            let Some(status) = status else { continue };
            let name = &self.names[node];
            if self.kind == ClusterKind::WithLeader {
                let mut records: Vec<Record> = Vec::new();
                let after = |records: &[Record]| records.last().map_or(0, |last| last.position);
                while let Some(page) = self.sim.log(node, 1 + after(&records))
                    && !page.records.is_empty()
                {
                    records.extend(page.records);
                }
                states.extend(node_states::node_log(name, status.applied, &records));
            }
            let resolved = self.sim.resolutions(node);
            states.extend(resolved.iter().map(|one| node_states::resolved(name, one)));
        }
        states
    }

    /// The node that leads with the highest epoch, by position, among those that answer.
    #[must_use]
    pub fn leader(&self) -> Option<usize> {
        operator::leader(self.statuses().iter().map(Option::as_ref))
    }

    /// Has the operator begin to make one of the `reachable` nodes lead.
    pub fn promote(&mut self, reachable: &[usize]) {
        let Replication::LeaderFollower(mode) = self.mode.clone() else {
            let why = format!("with {} no node can be promoted", self.mode.name());
            return self.ended.push(Ended::Promotion(Err(why)));
        };
        if let Err(why) = failover::may_promote(&mode) {
            return self.ended.push(Ended::Promotion(Err(why)));
        }
        let statuses = self.statuses();
        let near = || {
            let of = |node: &usize| Some((*node, statuses[*node].as_ref()?));
            reachable.iter().filter_map(of)
        };
        let epoch = failover::next_epoch(near().map(|(_, status)| status));
        let mut failover = Failover {
            epoch,
            deadline: self.now() + nanos(ASK_LIMIT),
            consulted: Consulted::new(),
            mode: mode.clone(),
            step: Step::Fencing(BTreeMap::new()),
        };
        if mode.fencing == Switch::On {
            let asked = reachable
                .iter()
                .map(|node| (self.sim.fence(*node, epoch), *node));
            failover.step = Step::Fencing(asked.collect());
        } else {
            let unfenced = near().map(|(node, status)| (node, failover::unfenced(status)));
            failover.consulted = unfenced.collect();
        }
        self.go_on(failover);
    }

    /// What each node says of itself; none of those that do not answer.
    fn statuses(&self) -> Vec<Option<Status>> {
        let answers = |node: &usize| !self.paused.contains(node);
        (0..self.names.len())
            .map(|node| Some(node).filter(answers).and_then(|n| self.sim.status(n)))
            .collect()
    }

    fn answered(&mut self, event: Event) {
        let Event { token, outcome, .. } = event;
        if let Some(open) = self.open.remove(&token) {
            self.deadlines.remove(&(open.deadline, token));
            let answer = match outcome {
                Outcome::Answered(reply) => Ok(of_operation(reply)),
                Outcome::Refused => Err(NoAnswer::not_connected()),
                Outcome::Broken => Err(NoAnswer::Lost("the connection was reset".into())),
            };
            self.conclude(open, answer);
        } else if let Some(failover) = self.failover.take() {
            // Otherwise the answer came after its deadline.
            self.continue_failover(failover, token, outcome);
        }
    }

    fn time_out(&mut self) {
        let now = self.now();
        while let Some((at, token)) = self.deadlines.first().copied()
            && at <= now
        {
            self.deadlines.remove(&(at, token));
            if let Some(open) = self.open.remove(&token) {
                self.conclude(open, Err(NoAnswer::TimedOut));
            }
        }
        if let Some(mut failover) = self.failover.take_if(|failover| failover.deadline <= now) {
            match &mut failover.step {
                Step::Fencing(waiting) => {
                    waiting.clear();
                    self.go_on(failover);
                }
                Step::Promoting(_, node) => {
                    let why = format!("{} did not answer in time", self.names[*node]);
                    self.ended.push(Ended::Promotion(Err(why)));
                }
            }
        }
    }

    fn repeat(&mut self) {
        let now = self.now();
        while let Some(first) = self.repeats.first_entry()
            && first.key().0 <= now
        {
            let (node, request) = first.remove();
            self.sim.request(node, request);
        }
    }

    fn conclude(&mut self, open: Open, answer: Result<Response, NoAnswer>) {
        let Open {
            slot,
            process,
            asked,
            ..
        } = open;
        let client = self.clients[slot].as_mut();
        let (_, session) = client.expect("a client that asked has a session");
        let reply = session.conclude(&asked, answer);
        self.ended.push(Ended::Operation {
            slot,
            process,
            reply,
        });
    }

    /// Takes in what the operator was answered.
    fn continue_failover(&mut self, mut failover: Failover, token: Token, outcome: Outcome) {
        match (&mut failover.step, outcome) {
            (Step::Fencing(waiting), outcome) => {
                if let Some(node) = waiting.remove(&token)
                    && let Outcome::Answered(replica::Reply::Fenced(Ok(fenced))) = outcome
                    && fenced.granted
                {
                    failover.consulted.push((node, fenced));
                }
                self.go_on(failover);
            }
            (Step::Promoting(asked, node), outcome) if *asked == token => {
                let done = match outcome {
                    Outcome::Answered(replica::Reply::Promoted(Ok(promoted))) => {
                        self.finish(*node, &failover.consulted, &promoted)
                    }
                    Outcome::Answered(_) | Outcome::Refused | Outcome::Broken => {
                        Err(format!("{} would not lead: {outcome:?}", self.names[*node]))
                    }
                };
                self.ended.push(Ended::Promotion(done));
            }
            (Step::Promoting(..), _) => self.failover = Some(failover),
        }
    }

    /// Promotes, once everybody who was asked has promised, refused or been silent.
    fn go_on(&mut self, mut failover: Failover) {
        if let Step::Fencing(waiting) = &failover.step
            && waiting.is_empty()
        {
            failover.consulted.sort_by_key(|(node, _)| *node);
            let nodes = self.names.len();
            match failover::choose(&failover.mode, nodes, failover.epoch, &failover.consulted) {
                Err(why) => return self.ended.push(Ended::Promotion(Err(why))),
                Ok(node) => {
                    let token = self.sim.promote(node, failover.epoch);
                    failover.step = Step::Promoting(token, node);
                    failover.deadline = self.now() + nanos(ASK_LIMIT);
                }
            }
        }
        self.failover = Some(failover);
    }

    fn finish(
        &self,
        node: usize,
        consulted: &Consulted,
        promoted: &Promoted,
    ) -> Result<Value, String> {
        let status = self.sim.status(node).ok_or("it is down again")?;
        let promotion = failover::describe(&self.names, consulted, promoted, &status)?;
        self.directory.announce(node);
        Ok(promotion)
    }
}

fn of_operation(reply: replica::Reply) -> Response {
    match reply {
        replica::Reply::Op(response) => response,
        replica::Reply::Fenced(_) | replica::Reply::Promoted(_) => {
            unreachable!("operations are not answered so")
        }
    }
}
