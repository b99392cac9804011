//! What every node did before the faults, and so must do after them: take writes, show new ones, and serve old keys.
//!
//! Roles change, so only what all nodes of a group did is asked of them. These operations are in no history.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{F, Kind, Op, Value};
use workloads::generator::{self, Invocation};

use super::{Observable, Phases, RunError};
use crate::run::interpreter::{Interpreter, nanos};
use crate::systems::shards::pinned;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::replicas::{Refusal, Replicas, is_refusal};

/// Each write with the read that shows it at one node.
const OPERATIONS: [(&str, Option<&str>); 4] = [
    ("write", Some("final-read")),
    ("add", Some("final-read-set")),
    ("enqueue", None),
    ("send", None),
];
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);
/// Nodes get this long, even if the time for recovery is over.
const AT_LEAST: Duration = Duration::from_secs(10);

pub(super) struct Duty {
    nodes: Vec<Arc<str>>,
    shard: Option<usize>,
    write: &'static str,
    /// None if the nodes are to take the write themselves.
    read: Option<&'static str>,
}

/// By node: what it does not do.
type Lapses = BTreeMap<String, String>;

/// After a promotion, the old leader is the operator's to bring back.
fn has_duties(plan: &Scenario) -> bool {
    (plan.policy().is_chosen() || plan.expect.get(&Claim::RECOVERS) == Some(&Expected::Held))
        && !plan.is_attached()
        && !plan.faults.is_empty()
        && plan
            .faults
            .iter()
            .all(|fault| fault.promote_after.is_none())
}

impl<T: Observable> Phases<'_, T> {
    pub(super) async fn first_duties(
        &mut self,
        interpreter: &mut Interpreter,
    ) -> Result<Vec<Duty>, RunError> {
        let (plan, layout) = (self.plan, self.layout());
        let used = workloads::find(&plan.load.workload).map_or(&[][..], |about| about.operations);
        let operations = OPERATIONS
            .into_iter()
            .find(|(write, _)| used.contains(write));
        let Some((system, (write, read))) = plan
            .system
            .described()
            .zip(operations)
            .filter(|_| has_duties(plan))
        else {
            return Ok(Vec::new());
        };
        // Elsewhere a follower might take a write that it must not get.
        let takes =
            ((system.equals || system.client.forwards) && !system.client.chooses).then_some(None);
        let shows = read
            .filter(|_| system.client.forwards || !system.followers_refuse_reads())
            .map(Some);
        let (names, mut duties) = (self.testbed.names(), Vec::new());
        for (shard, group) in layout
            .groups()
            .iter()
            .enumerate()
            .filter(|(_, group)| group.len() > 1)
        {
            for read in takes
                .into_iter()
                .chain(shows.filter(|_| !plan.may_differ()))
            {
                let duty = Duty {
                    nodes: group.iter().map(|node| Arc::clone(&names[*node])).collect(),
                    shard: (!layout.shards.is_empty()).then_some(shard),
                    write,
                    read,
                };
                match self
                    .lapses_of(interpreter, &duty, plan.load.timeout * 3)
                    .await?
                {
                    Some(all) if all.is_empty() => duties.push(duty),
                    lapses => {
                        let first = lapses.and_then(|all| all.into_iter().next());
                        self.unchecked = Some(
                            first.map_or("no write succeeded".to_owned(), |(node, what)| {
                                format!("{node} {what}")
                            }),
                        );
                    }
                }
            }
        }
        Ok(duties)
    }

    pub(super) async fn lapses(
        &mut self,
        interpreter: &mut Interpreter,
        duties: &[Duty],
        replicas: &Replicas,
        left: Duration,
    ) -> Result<Lapses, RunError> {
        let limit = left.max(AT_LEAST);
        for duty in duties {
            let lapses = self.lapses_of(interpreter, duty, limit).await?;
            if let Some(lapses) = lapses.filter(|all| !all.is_empty()) {
                return Ok(lapses);
            }
        }
        // These nodes serve new keys, so they are up. The replica of one old key can be broken all the same.
        let mut lapses = Lapses::new();
        for refusal in replicas.refusals() {
            if duties.iter().any(|duty| duty.demands(&refusal))
                && let Some(error) = self.lasting_error(interpreter, &refusal, limit).await?
            {
                let Refusal { key, served_by, .. } = refusal;
                let what = format!("serves no reads of {key}, unlike {served_by} ({error})");
                lapses.insert(refusal.node.to_string(), what);
            }
        }
        Ok(lapses)
    }

    /// Repeats the read alone, so that no overload explains the error. None if it succeeds, or ends in silence.
    async fn lasting_error(
        &mut self,
        interpreter: &mut Interpreter,
        refusal: &Refusal<'_>,
        limit: Duration,
    ) -> Result<Option<String>, RunError> {
        let deadline = self.now().saturating_add(nanos(limit));
        let read = Invocation {
            node: Some(Arc::clone(refusal.node)),
            ..Invocation::new(refusal.f.clone(), Some(refusal.key.clone()), Value::Nil)
        };
        loop {
            interpreter.reconnect();
            let mut asked = generator::list(vec![read.clone()]);
            let ends = self.unrecorded(interpreter, &mut asked, TIMEOUT).await?;
            let error = ends.into_iter().find_map(|op| op.error);
            if error.is_none() || self.is_stopped() {
                return Ok(None);
            }
            if self.now() >= deadline {
                return Ok(error.filter(|error| is_refusal(error)));
            }
            self.pause(nanos(PAUSE * 10)).await;
        }
    }

    /// None if the run was interrupted, or no write was there to be shown.
    async fn lapses_of(
        &mut self,
        interpreter: &mut Interpreter,
        duty: &Duty,
        limit: Duration,
    ) -> Result<Option<Lapses>, RunError> {
        let (deadline, mut pause) = (self.now().saturating_add(nanos(limit)), PAUSE / 4);
        let members = self.with_data();
        let mut open = Lapses::from_iter(
            duty.nodes
                .iter()
                .filter(|node| members.contains(node))
                .map(|node| (node.to_string(), String::new())),
        );
        let mut written: Vec<Invocation> = Vec::new();
        loop {
            let write = duty.write(interpreter.reserve_process());
            let is_taken = |ends: Vec<Op>| ends.iter().any(|op| op.kind == Kind::Ok);
            if duty.read.is_some()
                && is_taken(
                    self.unrecorded(
                        interpreter,
                        &mut generator::list(vec![write.clone()]),
                        TIMEOUT,
                    )
                    .await?,
                )
            {
                written.push(write.clone());
            }
            // A slow replica shows the oldest write first. One that was away may never get that one.
            let writes = match duty.read {
                Some(_) => Vec::from_iter(
                    written
                        .first()
                        .into_iter()
                        .chain(written.iter().skip(1).rev().take(2)),
                ),
                None => vec![&write],
            };
            for write in writes {
                let mut asked =
                    generator::list(Vec::from_iter(open.keys().map(|node| duty.at(node, write))));
                duty.judge(
                    &self.unrecorded(interpreter, &mut asked, TIMEOUT).await?,
                    &write.value,
                    &mut open,
                );
            }
            if open.is_empty() || self.now() >= deadline || self.is_stopped() {
                return Ok(
                    (!self.is_stopped() && (duty.read.is_none() || !written.is_empty()))
                        .then_some(open),
                );
            }
            self.pause(nanos(pause)).await;
            pause = (pause * 2).min(PAUSE * 10);
            if pause > PAUSE * 4 {
                interpreter.reconnect();
            }
        }
    }
}

impl Duty {
    fn demands(&self, refusal: &Refusal<'_>) -> bool {
        self.read == Some(refusal.f.as_str()) && self.nodes.contains(refusal.node)
    }

    /// Each write has a register of its own, since an older value can win if the clock went back.
    fn write(&self, number: u32) -> Invocation {
        let key = format!("u{}", if self.write == "write" { number } else { 0 });
        let key = self.shard.map_or(key.clone(), |shard| pinned(&key, shard));
        Invocation::new(
            F::new(self.write),
            Some(Value::str(&key)),
            Value::Int(number.into()),
        )
    }

    fn at(&self, node: &str, write: &Invocation) -> Invocation {
        let read = self
            .read
            .map(|f| Invocation::new(F::new(f), write.key.clone(), Value::Nil));
        Invocation {
            node: Some(node.into()),
            ..read.unwrap_or_else(|| write.clone())
        }
    }

    /// Removes the nodes that did their duty.
    fn judge(&self, events: &[Op], value: &Value, open: &mut Lapses) {
        let mut asked = BTreeMap::new();
        for op in events {
            let Some(node) = asked
                .insert(op.process, op.node.as_deref())
                .flatten()
                .filter(|_| op.kind != Kind::Invoke)
            else {
                continue;
            };
            let shows =
                op.value == *value || op.value.as_list().is_some_and(|all| all.contains(value));
            match (self.read, &op.error) {
                (None, Some(error)) => {
                    open.insert(node.to_owned(), format!("takes no writes ({error})"))
                }
                (Some(_), Some(error)) => {
                    open.insert(node.to_owned(), format!("serves no reads ({error})"))
                }
                (Some(_), None) if !shows => {
                    open.insert(node.to_owned(), "gets no new writes".to_owned())
                }
                (_, None) => open.remove(node),
            };
        }
    }
}
