//! The final reads, repeated until the cluster has settled.
//!
//! A deposed leader can hold acknowledged writes for many seconds before it drops them. So all keys
//! are read on all nodes until at most one node leads, the nodes agree, and nothing changes any
//! more. Only the last round enters the history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use checkers::history::{F, Kind, Nanos, Op, Process, Value};
use workloads::finals::{self, Finals};
use workloads::generator::{self, Invocation};

use super::{Observable, Phases, RunError};
use crate::hosts::Equal;
use crate::run::interpreter::{Interpreter, World, nanos};
use crate::systems::clients::ANY_NODE;
use crate::systems::description::FinalReads;
use crate::systems::shards::first_key;
use crate::trial::evidence::Settling;
use crate::trial::evidence::replicas::Replicas;

/// How long a final read may take: there is no other load.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// How often a failed read is tried within one round.
const ATTEMPTS: usize = 8;
/// How many reads an overloaded node gets at a time.
const FEW: usize = 4;
/// How long a cluster must stay unchanged.
const STABLE: Nanos = 2_000_000_000;
/// How long the nodes may take to say their roles for the first time.
const FIRST_ROLES: Nanos = 3_000_000_000;
/// The time between two rounds.
const PAUSE: Nanos = 1_000_000_000;

impl<T: Observable> Phases<'_, T> {
    /// The roles before the load, of a system that a file describes.
    pub(super) async fn first_roles(&mut self) -> Settling {
        if self.plan.system.described().is_none() {
            return Settling::default();
        }
        let deadline = self.now() + FIRST_ROLES;
        loop {
            let roles = self.all_roles().await;
            if roles.silent.is_empty() || self.now() >= deadline || self.is_stopped() {
                return roles;
            }
            self.pause(PAUSE / 50).await;
        }
    }

    /// Records the final reads, after waiting at most for `limit`. A difference counts as lasting only after
    /// `recovered_by`. Also returns the responses of the last round.
    pub(super) async fn settle(
        &mut self,
        interpreter: &mut Interpreter,
        before: &Settling,
        equal: &Equal,
        (limit, recovered_by): (Duration, Nanos),
    ) -> Result<(Settling, Replicas), RunError> {
        let (mut all, layout) = (
            finals::final_ops(self.recorder.finals().keys(), &self.finally_read()),
            self.layout(),
        );
        all.retain(|read| {
            let of_key = first_key(read.key.as_ref(), &read.value)
                .and_then(|key| layout.keys.get(&key).copied());
            let of_node = read.node.as_ref().and_then(|node| layout.group_of(node));
            of_key
                .zip(of_node)
                .is_none_or(|(of_key, of_node)| of_key == of_node)
        });
        let (reads, drains): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|read| read.node.is_some());
        let mut deadline = self.now().saturating_add(nanos(limit));
        // The logs and states of the reference nodes have been compared already.
        let is_compared = self.plan.system.described().is_none();
        // A search is short of time, and no deposed leader holds anything if all states are equal.
        let is_hurried = self.plan.policy().is_drawn && equal.is_compared && equal.reached;
        // The steps have used up the time for recovery, and cannot tell a slow replica from a stuck one.
        let may_be_stuck = !is_compared
            && !equal.reached
            && !self.plan.may_differ()
            && self.now() >= recovered_by
            && self.plan.load.recovery() >= Settling::STUCK;
        let mut last: Option<(Nanos, Replicas, Settling)> = None;
        let (events, settled) = loop {
            let began = self.now();
            if self.plan.is_attached() {
                // An old connection may lead to where a proxy or a name no longer does.
                interpreter.reconnect();
            }
            let retired = self.retired(interpreter, &reads).await?;
            let mut reads = reads.clone();
            if self.plan.system.is(|system| system.client.forwards)
                && let roles = self.roles(before).await
                && let rivals @ [_, ..] = &roles.rivals(&roles.leaders)[..]
            {
                // A write is lost only if neither leader has it.
                let at = |node: &String| {
                    Vec::from_iter(reads.iter().map(|read| Invocation {
                        node: Some(node.as_str().into()),
                        ..read.clone()
                    }))
                };
                reads = rivals.iter().flat_map(at).collect();
            }
            reads.retain(|read| {
                retired
                    .iter()
                    .all(|name| Some(&**name) != read.node.as_deref())
            });
            let mut events = self.read_all(interpreter, reads).await?;
            let redirecting = attribute(&mut events);
            let mut replicas = Replicas::default();
            events.iter().for_each(|op| replicas.take(op));
            // Each round of reads can overload a slow leader until it is deposed. That time does not count against the cluster.
            if !is_compared && replicas.is_partly_read() && !self.reads_gently {
                self.reads_gently = true;
                deadline = self.now().saturating_add(nanos(limit));
            }
            let roles = Settling {
                uncompared: self
                    .uncompared(&events, &retired, &redirecting)
                    .filter(|_| !equal.is_compared),
                retired: [retired, redirecting].concat(),
                ..self.roles(before).await
            };
            let now = self.now();
            let same = last.filter(|(_, before, led)| (before, led) == (&replicas, &roles));
            let since = same.map_or(now, |(since, ..)| since);
            let is_read = replicas.unread().is_none();
            let agree = is_read
                && roles.leadership().is_ok()
                && (is_compared || replicas.difference().is_none());
            let stable = is_compared || is_hurried && agree || began >= since + STABLE;
            let is_watched = may_be_stuck
                && replicas.difference().is_some()
                && began < since + nanos(Settling::STUCK);
            // A round that is slow itself must still be repeated once.
            let is_first = since == now && began < deadline.saturating_add(STABLE);
            let may_stabilize = is_read && (!stable || is_watched) && (is_first || since < now);
            if agree && stable || now >= deadline && !may_stabilize || self.is_stopped() {
                let is_unread = !is_read || roles.leadership().is_err();
                if is_unread && self.plan.policy().measures_failover && !self.is_stopped() {
                    self.testbed.keep_data();
                }
                let has_lasted = stable
                    && !is_compared
                    && now >= recovered_by
                    && replicas.difference().is_some();
                let settling = Settling {
                    stable,
                    former: self.former_members(),
                    may_lag: self.plan.may_lag(),
                    unchanged_ms: has_lasted.then(|| (began - since) / 1_000_000),
                    unready: equal.unready().collect(),
                    leaders_before: before.leaders.clone(),
                    silent_before: before.silent.clone(),
                    ..roles
                };
                break (events, (settling, replicas));
            }
            last = Some((since, replicas, roles));
            self.pause(PAUSE).await;
        };
        let polls = next_polls(&events);
        self.record_final_reads(interpreter, events);
        self.poll_to_the_end(interpreter, polls).await?;
        self.drain(interpreter, drains, deadline).await?;
        Ok(settled)
    }

    /// The nodes that final reads ask.
    pub(super) fn finally_read(&self) -> Vec<Arc<str>> {
        match self.plan.system.is(|system| system.client.forwards) {
            true => vec![ANY_NODE.into()],
            false => self.with_data(),
        }
    }

    pub(super) fn with_data(&self) -> Vec<Arc<str>> {
        let (names, directory) = (self.testbed.names(), self.testbed.directory());
        let members = (0..self.plan.data_count())
            .zip(names)
            .filter(|(at, _)| directory.roster.has(*at));
        members.map(|(_, name)| name).collect()
    }

    /// A node whose procedure ended half-way is none of them: it may have the only copy of a write.
    fn former_members(&self) -> Vec<String> {
        let spare = self.testbed.directory().roster.spare.get() as usize;
        let names = &self.testbed.names()[..self.plan.data_count()];
        Vec::from_iter(names[names.len() - spare..].iter().map(ToString::to_string))
    }

    /// The nodes that are not read, because only the leader counts. None of a shard in which no node leads.
    async fn retired(
        &mut self,
        interpreter: &mut Interpreter,
        reads: &[Invocation],
    ) -> Result<Vec<String>, RunError> {
        let is_of_leader = self.plan.system.is(|system| {
            system.client.final_reads == Some(FinalReads::Leader) && !system.client.forwards
        });
        // After a failover the other nodes may be gone.
        if !is_of_leader && !self.plan.has_failover() {
            return Ok(Vec::new());
        }
        let roles = self.all_roles().await;
        let mut leaders = roles.leaders.clone();
        if is_of_leader && !self.plan.system.has_leader() {
            // The leader is the node that serves reads.
            let mut first = reads.to_vec();
            first.dedup_by(|one, other| one.node == other.node);
            let ends = self.read_all(interpreter, first).await?;
            let served = ends.iter().filter(|op| op.kind == Kind::Ok);
            leaders.extend(served.filter_map(|op| Some(op.node.as_ref()?.to_string())));
        }
        let names = self.with_data().into_iter().map(|name| name.to_string());
        Ok(names
            .filter(|name| {
                leaders.iter().any(|leader| roles.share_shard(leader, name))
                    && !leaders.contains(name)
            })
            .collect())
    }

    /// Why a round of final reads does not compare the replicas, and what would.
    fn uncompared(
        &self,
        events: &[Op],
        retired: &[String],
        redirecting: &[String],
    ) -> Option<String> {
        let client = &self.plan.system.described()?.client;
        let mut reads = events
            .iter()
            .filter_map(|op| ordinary(op.f.as_str()))
            .peekable();
        if reads.peek().is_none()
            || self.plan.has_failover()
            || self.layout().groups().iter().all(|group| group.len() < 2)
        {
            return None;
        }
        let is_local = client.capabilities().sees_redirections
            || client.final_reads == Some(FinalReads::EachNode)
            || reads.all(|f| self.testbed.reads_locally(f));
        let why = if !redirecting.is_empty() {
            format!(
                "{} redirected final reads, which count for the node that served them",
                redirecting.join(", ")
            )
        } else if !retired.is_empty() || !client.reads_followers() {
            "no follower was read; add a step state".to_owned()
        } else if !is_local {
            "followers may have forwarded the final reads; give the client a final-read that is local, \
             or set client.final-reads = \"each-node\" if its read is"
                .to_owned()
        } else {
            return None;
        };
        Some(format!("the replicas were not compared: {why}"))
    }

    /// One round. Reads that fail are repeated on new connections, as long as that helps.
    pub(super) async fn read_all(
        &mut self,
        interpreter: &mut Interpreter,
        mut reads: Vec<Invocation>,
    ) -> Result<Vec<Op>, RunError> {
        let mut events = Vec::new();
        let mut batches = match self.reads_gently {
            true => few_at_a_time(&reads),
            false => vec![reads.clone()],
        };
        for attempt in 0..ATTEMPTS {
            let (mut new, mut silent) = (Vec::new(), BTreeSet::new());
            for batch in batches {
                let node = batch.first().map(|read| read.node.clone());
                // Small batches would wait in turn for a node that has stopped responding.
                if silent.contains(&node) {
                    continue;
                }
                let mut operations = generator::list(batch);
                let ends = self.unrecorded(interpreter, &mut operations, TIMEOUT);
                let ends = ends.await?;
                silent.extend(ends.iter().all(|op| op.kind != Kind::Ok).then_some(node));
                new.extend(ends);
            }
            let failed = Finals::from_iter(&new).unanswered(&reads);
            events.extend(new);
            if failed.is_empty() || attempt > 0 && failed.len() == reads.len() {
                break;
            }
            batches = match self.plan.system.described() {
                Some(_) if self.reads_gently => few_at_a_time(&failed),
                Some(_) => gently(&reads, &failed),
                None => vec![failed.clone()],
            };
            reads = failed;
            interpreter.reconnect();
        }
        Ok(events)
    }

    async fn roles(&mut self, before: &Settling) -> Settling {
        let mut roles = self.all_roles().await;
        if self.plan.has_failover() {
            let all = self.with_data().into_iter().map(|name| name.to_string());
            roles.silent = all.filter(|_| roles.leaders.is_empty()).collect();
        }
        if !self.plan.system.is(|system| system.equals) {
            return roles;
        }
        // Where every node takes writes, none can be deposed. But one leader must not become two.
        let had_one = !before.leaders.is_empty()
            && before.rivals(&before.leaders).is_empty()
            && before.silent.is_empty()
            && !self.plan.has_failover();
        if !had_one || roles.rivals(&roles.leaders).is_empty() {
            roles.leaders.clear();
        }
        roles.silent.clear();
        roles
    }

    async fn all_roles(&mut self) -> Settling {
        let layout = self.layout();
        let shards = layout
            .shards
            .iter()
            .map(|members| layout.names(members))
            .collect();
        let mut roles = Settling {
            shards,
            ..Settling::default()
        };
        let Some(statuses) = self.testbed.statuses().await else {
            return roles;
        };
        for name in self.with_data() {
            match statuses
                .get(&name)
                .and_then(|status| status.get("role"))
                .and_then(Value::as_str)
            {
                Some("leader") => roles.leaders.push(name.to_string()),
                Some(_) => {}
                None => roles.silent.push(name.to_string()),
            }
        }
        roles
    }

    /// A final read that is the same request as an ordinary read is recorded as both. One that bypasses the clients' proxy is not.
    fn record_final_reads(&mut self, interpreter: &mut Interpreter, events: Vec<Op>) {
        let has_proxy = self
            .plan
            .system
            .is(|system| system.client.through.is_some());
        let must_agree = !self.plan.may_differ() && !has_proxy;
        let mut twins: BTreeMap<Process, Process> = BTreeMap::new();
        for op in events {
            let Op {
                time,
                process,
                kind,
                f,
                key,
                value,
                node,
                error,
                ..
            } = op;
            let read = Invocation {
                f,
                key,
                value,
                node,
            };
            let ordinary = ordinary(read.f.as_str());
            if let Some(f) = ordinary.filter(|f| must_agree && !self.testbed.reads_locally(f)) {
                let twin = twins.entry(process);
                let twin = *twin.or_insert_with(|| Process::Client(interpreter.reserve_process()));
                let read = Invocation {
                    f: F::new(f),
                    ..read.clone()
                };
                self.recorder.record(time, twin, kind, read, error.clone());
            }
            self.recorder.record(time, process, kind, read, error);
        }
    }

    /// A poll may return only a batch, so only an empty one shows where a log ends.
    async fn poll_to_the_end(
        &mut self,
        interpreter: &mut Interpreter,
        mut polls: Vec<Invocation>,
    ) -> Result<(), RunError> {
        let deadline = self
            .now()
            .saturating_add(nanos(self.plan.load.recovery().max(TIMEOUT)));
        while !polls.is_empty() && self.now() < deadline && !self.is_stopped() {
            let mut events = self.read_all(interpreter, polls).await?;
            attribute(&mut events);
            polls = next_polls(&events);
            self.record_final_reads(interpreter, events);
        }
        Ok(())
    }

    /// A drain changes its queue, so every attempt is recorded.
    async fn drain(
        &mut self,
        interpreter: &mut Interpreter,
        mut drains: Vec<Invocation>,
        deadline: Nanos,
    ) -> Result<(), RunError> {
        for attempt in 0.. {
            drains = self.recorder.finals().unanswered(&drains);
            if drains.is_empty()
                || attempt >= ATTEMPTS && self.now() >= deadline
                || self.is_stopped()
            {
                break;
            }
            if attempt > 0 {
                interpreter.reconnect();
                self.pause(PAUSE / 10).await;
            }
            let mut operations = generator::list(drains.clone());
            // It may take the elements one by one, and those of a drain that times out are unknown.
            let timeout = Duration::from_nanos(deadline.saturating_sub(self.now())).max(TIMEOUT);
            self.interpret(interpreter, &mut operations, timeout, None)
                .await?;
        }
        Ok(())
    }

    pub(super) async fn pause(&mut self, time: Nanos) {
        let until = self.now() + time;
        while self.now() < until {
            self.testbed.world().wait(until, &mut Vec::new()).await;
        }
    }

    pub(super) fn now(&mut self) -> Nanos {
        self.testbed.world().now()
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// The failed reads in batches. A node that served some and dropped others may be overloaded, so it gets few at a time.
fn gently(reads: &[Invocation], failed: &[Invocation]) -> Vec<Vec<Invocation>> {
    let counts = |reads: &[Invocation]| {
        let mut counts = BTreeMap::<_, usize>::new();
        for read in reads {
            *counts.entry(read.node.clone()).or_default() += 1;
        }
        counts
    };
    let (asked, missed) = (counts(reads), counts(failed));
    let (silent, busy): (Vec<_>, Vec<_>) =
        (failed.iter().cloned()).partition(|read| asked[&read.node] == missed[&read.node]);
    let few = few_at_a_time(&busy).into_iter();
    few.chain((!silent.is_empty()).then_some(silent)).collect()
}

/// Small batches, each for one node.
fn few_at_a_time(reads: &[Invocation]) -> Vec<Vec<Invocation>> {
    let by_node = reads.chunk_by(|one, other| one.node == other.node);
    Vec::from_iter(by_node.flat_map(|all| all.chunks(FEW)).map(<[_]>::to_vec))
}

/// For each poll that made progress, the one that goes on after its last message.
pub(super) fn next_polls(events: &[Op]) -> Vec<Invocation> {
    let mut open = BTreeMap::new();
    let next = events.iter().filter(|op| op.f == "poll").filter_map(|op| {
        let start = open
            .insert(op.process, op)
            .filter(|_| op.kind == Kind::Ok)?;
        let log = start.key.as_ref()?.as_str()?;
        let last = op
            .value
            .get(log)?
            .as_list()?
            .last()?
            .as_list()?
            .first()?
            .as_int()?;
        let from = Value::map([(log, Value::Int(last.checked_add(1)?))]);
        (last >= start.value.get(log)?.as_int()?).then(|| Invocation {
            node: start.node.clone(),
            ..Invocation::new(op.f.clone(), start.key.clone(), from)
        })
    });
    next.collect()
}

/// The read of clients that a final read stands for.
fn ordinary(f: &str) -> Option<&'static str> {
    match f {
        "final-read" | "final-read-counter" => Some("read"),
        "final-read-set" => Some("read-set"),
        _ => None,
    }
}

/// Makes each redirected read one of the node that served it, without its failed attempts. Returns the nodes that
/// redirected.
fn attribute(events: &mut Vec<Op>) -> Vec<String> {
    let mut open = BTreeMap::new();
    let mut calls = Vec::new();
    for (at, op) in events.iter().enumerate() {
        match op.kind {
            Kind::Invoke => drop(open.insert(op.process, at)),
            _ => calls.extend(open.remove(&op.process).map(|start| (start, at))),
        }
    }
    let read = |op: &Op| (op.node.clone(), op.f.clone(), op.key.clone());
    let (mut redirected, mut dropped) = (BTreeSet::new(), BTreeSet::new());
    // The attempt that succeeded is the last one.
    for (start, end) in calls.into_iter().rev() {
        let (asked, served) = (read(&events[start]), events[end].node.clone());
        if events[end].kind != Kind::Ok {
            dropped.extend(
                redirected
                    .contains(&asked)
                    .then_some([start, end])
                    .into_iter()
                    .flatten(),
            );
        } else if served.is_some() && served != asked.0 {
            events[start].node = served;
            redirected.insert(asked);
        }
    }
    let mut positions = 0..;
    events.retain(|_| positions.next().is_some_and(|at| !dropped.contains(&at)));
    let nodes = redirected.into_iter().filter_map(|(node, ..)| node);
    let nodes: BTreeSet<String> = nodes.map(|node| node.to_string()).collect();
    Vec::from_iter(nodes)
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::ops;

    use super::*;

    #[test]
    fn only_a_node_that_served_some_reads_gets_the_rest_in_small_batches() {
        let reads = |node: &str, count| {
            let read = Invocation {
                node: Some(node.into()),
                ..Invocation::new(F::new("final-read"), None, Value::Nil)
            };
            vec![read; count]
        };
        let asked = [reads("n1", 9), reads("n2", 9)].concat();
        let failed = [reads("n1", 9), reads("n2", 6)].concat();
        let batches = gently(&asked, &failed);
        assert_eq!(Vec::from_iter(batches.iter().map(Vec::len)), [4, 2, 9]);
    }

    #[test]
    fn a_redirected_read_is_one_of_the_node_that_served_it() {
        let mut events =
            ops("1:fr%n2 2:fr%n3 1:fail%n2 2:fail%n3 3:fr%n2 3:ok=7%n1 4:fr%n1 4:ok=7%n1");
        assert_eq!(attribute(&mut events), ["n2"]);
        let nodes = Vec::from_iter(events.iter().filter_map(|op| op.node.as_deref()));
        assert_eq!(nodes, ["n3", "n3", "n1", "n1", "n1", "n1"]);
    }
}
