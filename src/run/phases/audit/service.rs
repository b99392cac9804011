//! What the members served before the faults, and so must serve after them.
//!
//! Roles change, so only what all members of a group did is asked of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{F, Kind, Op, Value};
use workloads::generator::{self, Invocation};

use super::probes::{Probe, own_read};
use super::reads::{TIMEOUT, calls};
use super::rest::Rest;
use super::writes::FIRST_WRITE;
use super::{Phases, RunError, Testbed};
use crate::nemesis::effects::Kind as Fault;
use crate::systems::error::ErrorKind;
use crate::systems::shards::pinned;
use crate::trial::evidence::replicas::{Refusal, is_refusal};
use crate::trial::evidence::snapshots::Held;
use crate::wait::{Expiry, nanos};

/// The shortest and the longest time between two tries.
const PAUSE: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(1));

pub(super) struct Service {
    /// None stands for the node that a client chooses.
    nodes: Vec<Option<Arc<str>>>,
    shard: Option<usize>,
    task: Task,
}

enum Task {
    /// Each node takes a write.
    Takes(Probe),
    /// Each node serves a read of clients.
    Serves(Invocation),
    /// Each node's own copy gets a new write.
    Replicates(Probe),
    /// Clients read a new write.
    Keeps(Probe),
    /// Clients read the new value of a register from before the faults.
    Overwrites,
}

/// By node: its error, or none if it lacks the write.
type Open = BTreeMap<Option<Arc<str>>, Option<String>>;

/// By node: what it does not do.
type Lapses = BTreeMap<String, String>;

fn key(name: &str, shard: Option<usize>) -> Value {
    Value::str(&shard.map_or(name.to_owned(), |shard| pinned(name, shard)))
}

impl Service {
    fn probe(&self) -> &Probe {
        match &self.task {
            Task::Takes(probe) | Task::Replicates(probe) | Task::Keeps(probe) => probe,
            Task::Serves(_) | Task::Overwrites => &Probe::Register,
        }
    }

    /// The key and the value of a new write. A register is new too, since an older value can win if the clock went back.
    fn part(&self, number: u32) -> (Value, Value) {
        let name = match &self.task {
            Task::Overwrites | Task::Keeps(Probe::Queue) => "v0".to_owned(),
            _ if self.probe().collects() => "u0".to_owned(),
            _ => format!("u{number}"),
        };
        let value = if *self.probe() == Probe::Counter {
            1
        } else {
            number
        };
        (key(&name, self.shard), Value::Int(value.into()))
    }

    fn read(&self, key: &Value, written: &Op) -> Option<Invocation> {
        let mut read = self.probe().read(key, Some(written))?;
        if let Task::Replicates(probe) = &self.task {
            read.f = F::new(probe.local_read()?);
        }
        Some(read)
    }

    fn lapses(&self, open: Open) -> Lapses {
        let all = open.into_iter().map(|(node, error)| {
            let what = match (&self.task, error) {
                (Task::Takes(_), Some(error)) => format!("takes no writes ({error})"),
                (_, Some(error)) => format!("serves no reads ({error})"),
                (Task::Replicates(_), None) => "gets no new writes".to_owned(),
                (Task::Overwrites, None) => "keeps no overwrites".to_owned(),
                (_, None) => "keeps no new writes".to_owned(),
            };
            (node.as_deref().unwrap_or("the cluster").to_owned(), what)
        });
        all.collect()
    }
}

impl<T: Testbed> Phases<'_, T> {
    /// What a healthy cluster may serve, each with whether its file says that it does.
    fn candidates(&self) -> Vec<(Service, bool)> {
        let (plan, layout, names) = (self.plan, self.layout(), self.testbed.names());
        let Some(system) = plan.system.described() else {
            return Vec::new();
        };
        let (client, probe, mut all) = (&system.client, Probe::of(&plan.load), Vec::new());
        let reads_followers = client.forwards || !system.followers_refuse_reads();
        for (shard, group) in layout.groups().iter().enumerate() {
            let shard = (!layout.shards.is_empty()).then_some(shard);
            let read = (probe.as_ref()).and_then(|probe| probe.read(&key("u0", shard), None));
            let mut add = |task: Option<Task>, applies: bool, is_declared| {
                let nodes = match task {
                    Some(Task::Keeps(_) | Task::Overwrites) => vec![None],
                    _ => Vec::from_iter(group.iter().map(|node| Some(Arc::clone(&names[*node])))),
                };
                all.extend(
                    task.filter(|_| applies)
                        .map(|task| (Service { nodes, shard, task }, is_declared)),
                );
            };
            let (has_peers, has_local_read) = (
                group.len() > 1,
                probe.as_ref().and_then(Probe::local_read).is_some(),
            );
            let picks_nodes = has_peers && !client.chooses;
            // Elsewhere a follower might take a write that it must not get.
            add(
                probe.clone().map(Task::Takes),
                picks_nodes && (system.equals || client.forwards),
                client.through.is_none(),
            );
            add(
                probe.clone().map(Task::Replicates),
                has_peers && has_local_read && reads_followers && !plan.may_differ(),
                true,
            );
            add(probe.clone().map(Task::Keeps), read.is_some(), false);
            add(
                Some(Task::Overwrites),
                probe == Some(Probe::Register) && !plan.has_fault(Fault::Clock),
                false,
            );
            let read = read.or_else(|| own_read(&plan.load).filter(|_| shard.is_none()));
            // A dequeue is a write too.
            add(
                read.map(Task::Serves),
                picks_nodes && reads_followers && probe != Some(Probe::Queue),
                client.forwards,
            );
        }
        all
    }

    /// A node that is slow to start gets the time for recovery. If it never serves, its recovery cannot be checked.
    pub(super) async fn first_services(&mut self) -> Result<Vec<Service>, RunError> {
        let is_of_role: fn(&str) -> bool = |error| ErrorKind::parse(error).blames_request();
        let (load, mut services) = (&self.plan.load, Vec::new());
        for (service, is_declared) in self.candidates() {
            let (timeout, is_final) = match is_declared {
                true => (load.recovery().max(FIRST_WRITE), is_of_role),
                false => (load.timeout * 3, is_refusal as _),
            };
            let Some(open) = self.try_service(&service, timeout, is_final).await? else {
                self.observed.unchecked = Some("no write succeeded".to_owned());
                break;
            };
            let depends_on_role = open
                .values()
                .all(|error| error.as_deref().is_some_and(is_of_role));
            match service.lapses(open).pop_first() {
                None => services.push(service),
                Some(_) if !is_declared => {}
                Some((node, what)) if depends_on_role => {
                    self.observed.unchecked = Some(format!("{node} {what}"))
                }
                Some((node, what)) => {
                    self.observed.unserved = Some(format!("{node} {what}"));
                    break;
                }
            }
        }
        Ok(services)
    }

    pub(super) async fn lapses(
        &mut self,
        services: &[Service],
        rest: &Rest,
        timeout: Duration,
    ) -> Result<Lapses, RunError> {
        for service in services {
            // New work waits behind the old.
            if rest.settling.pending.is_some()
                && !matches!(service.task, Task::Takes(_) | Task::Serves(_))
            {
                continue;
            }
            let open = self.try_service(service, timeout, |_| false).await?;
            if let Some(open) = open.filter(|all| !all.is_empty()) {
                return Ok(service.lapses(open));
            }
        }
        let unready =
            (rest.settling.unready.iter()).filter(|_| rest.expiry == Some(Expiry::Stalled));
        let mut lapses = Lapses::from_iter(
            unready.map(|(node, why)| (node.clone(), format!("does not get ready ({why})"))),
        );
        // These nodes serve new keys, so they are up. The replica of one old key can be broken all the same.
        for refusal in rest.replicas.refusals() {
            let demands = |service: &Service| {
                matches!(service.task, Task::Replicates(_))
                    && service.nodes.contains(&Some(Arc::clone(refusal.node)))
            };
            if services.iter().any(demands)
                && !lapses.contains_key(&**refusal.node)
                && let Some(error) = self.lasting_error(&refusal, timeout).await?
            {
                let Refusal { key, served_by, .. } = refusal;
                lapses.insert(
                    refusal.node.to_string(),
                    format!("serves no reads of {key}, unlike {served_by} ({error})"),
                );
            }
        }
        Ok(lapses)
    }

    /// Repeats the read alone, and with more time than its peer had, so that no overload explains the error.
    async fn lasting_error(
        &mut self,
        refusal: &Refusal<'_>,
        timeout: Duration,
    ) -> Result<Option<String>, RunError> {
        let from = (refusal.key.as_str())
            .filter(|_| *refusal.f == "poll")
            .map_or(Value::Nil, |log| Value::map([(log, Value::Int(0))]));
        let read = Invocation {
            node: Some(Arc::clone(refusal.node)),
            ..Invocation::new(refusal.f.clone(), Some(refusal.key.clone()), from)
        };
        let mut wait = self.wait(timeout);
        loop {
            self.interpreter.reconnect();
            let (mut asked, patient) = (
                generator::list(vec![read.clone()]),
                self.clock().stretch(TIMEOUT * 3),
            );
            let ends = self.unrecorded(&mut asked, patient).await?;
            let error = ends.into_iter().find_map(|op| op.error);
            if error.is_none() || self.is_over(&mut wait) {
                return Ok(error.filter(|_| !self.is_stopped()));
            }
            self.pause(nanos(PAUSE.1)).await;
        }
    }

    /// The nodes that stall, or whose errors are final. None if the run was interrupted, or no write was there to be shown.
    async fn try_service(
        &mut self,
        service: &Service,
        timeout: Duration,
        is_final: fn(&str) -> bool,
    ) -> Result<Option<Open>, RunError> {
        let (mut wait, mut pause, members) = (self.wait(timeout), PAUSE.0, self.with_data());
        let nodes = (service.nodes.iter())
            .filter(|node| node.as_ref().is_none_or(|node| members.contains(node)));
        let mut open = Open::from_iter(nodes.map(|node| (node.clone(), None)));
        let mut written: Vec<((Value, Value), Invocation)> = Vec::new();
        loop {
            let mut fresh = || {
                let (key, value) = service.part(self.interpreter.reserve_process());
                (service.probe().write(&key, value.clone()), (key, value))
            };
            let at = |node: &Option<Arc<str>>, op: &Invocation| Invocation {
                node: node.clone(),
                ..op.clone()
            };
            let asked = match &service.task {
                Task::Takes(_) => Vec::from_iter(open.keys().map(|node| at(node, &fresh().0))),
                Task::Serves(read) => Vec::from_iter(open.keys().map(|node| at(node, read))),
                Task::Replicates(_) | Task::Keeps(_) | Task::Overwrites => {
                    let (write, part) = fresh();
                    let events = self.ask(vec![write]).await?;
                    let done = events.iter().find(|op| op.kind == Kind::Ok);
                    written.extend(
                        done.and_then(|done| service.read(&part.0, done))
                            .map(|read| (part, read)),
                    );
                    // A slow replica shows the oldest write first. One that was away may never get that one.
                    let some = written
                        .iter()
                        .take(1)
                        .chain(written.iter().skip(1).rev().take(2));
                    Vec::from_iter(
                        some.flat_map(|(_, read)| open.keys().map(move |node| at(node, read))),
                    )
                }
            };
            let is_tried = !asked.is_empty();
            for (start, end) in calls(&self.ask(asked).await?) {
                let held = Held::of([end]);
                if end.kind == Kind::Ok
                    && (written.is_empty() || written.iter().any(|(part, _)| held.has(part)))
                {
                    open.remove(&start.node);
                } else if let Some(error) = open.get_mut(&start.node) {
                    error.clone_from(&end.error);
                }
            }
            wait.see((is_tried, open.len()));
            // A first error may only have led a client to the leader.
            let is_refused = pause > PAUSE.0
                && open
                    .values()
                    .all(|error| error.as_deref().is_some_and(is_final));
            if open.is_empty() || is_refused || self.is_over(&mut wait) {
                return Ok((is_tried && !self.is_stopped()).then_some(open));
            }
            self.pause(nanos(pause)).await;
            pause = (pause * 2).min(PAUSE.1);
            if pause > PAUSE.1 / 2 {
                self.interpreter.reconnect();
            }
        }
    }
}
