//! One round of final reads.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use checkers::history::{F, Kind, Op, Process, Value};
use workloads::finals;
use workloads::generator::{self, Invocation};

use super::rest::PAUSE;
use super::silence::UntilSilent;
use super::{Phases, RunError, Testbed};
use crate::systems::description::FinalReads;
use crate::systems::shards::first_key;
use crate::trial::evidence::replicas::sorted;
use crate::trial::evidence::snapshots::Writes;
use crate::wait::Wait;

/// How long a final read may take: there is no other load.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// How often a failed read is tried within one round.
const ATTEMPTS: usize = 8;
/// How many reads an overloaded node gets at a time.
const FEW: usize = 4;

impl<T: Testbed> Phases<'_, T> {
    /// All but the drains. Clients read the lists and the accounts, if something checks them in the end.
    pub(super) fn final_reads(&self, ledger: &Writes) -> Vec<Invocation> {
        let mut reads = finals::final_ops(self.recorder.finals().keys(), &self.finally_read());
        reads.retain(|read| read.node.is_some());
        if self.plan.takes_backups() || self.plan.checks_lost_appends() {
            reads.extend(ledger.reads_of_clients());
        }
        self.of_own_shards(reads)
    }

    /// Leaves out the reads at nodes that do not hold their key.
    pub(super) fn of_own_shards(&self, mut reads: Vec<Invocation>) -> Vec<Invocation> {
        let layout = self.layout();
        reads.retain(|read| {
            let of_key = first_key(read.key.as_ref(), &read.value)
                .and_then(|key| layout.keys.get(&key).copied());
            let of_node = read.node.as_ref().and_then(|node| layout.group_of(node));
            of_key
                .zip(of_node)
                .is_none_or(|(of_key, of_node)| of_key == of_node)
        });
        reads
    }

    /// Reads everything once; also returns whether all of it succeeded. No load runs, so each new result is progress.
    pub(super) async fn read_round(
        &mut self,
        mut reads: Vec<Invocation>,
        wait: &mut Wait,
    ) -> Result<(Vec<Op>, bool), RunError> {
        let (mut events, mut is_read) = (Vec::new(), true);
        let (is_described, mut polling) = (
            self.plan.system.described().is_some(),
            self.wait(self.plan.load.recovery().max(TIMEOUT)),
        );
        // A poll may return only a batch, so only an empty one shows where a log ends.
        loop {
            let new = self.read_all(reads.clone()).await?;
            let failed =
                BTreeSet::from_iter(unanswered(&reads, &new).into_iter().map(|read| read.node));
            for (start, end) in calls(&new).filter(|(_, end)| is_described && end.kind == Kind::Ok)
            {
                wait.see((&start.node, &start.key, sorted(end.value.clone())));
                // Each round of reads can overload a slow leader until it is deposed.
                self.reads_gently |= failed.contains(&start.node);
            }
            (is_read, reads) = (is_read && failed.is_empty(), next_polls(&new));
            events.extend(new);
            polling.renew();
            if reads.is_empty() || self.is_over(&mut polling) {
                return Ok((events, is_read && reads.is_empty()));
            }
        }
    }

    /// Runs operations that are in no history.
    pub(super) async fn ask(&mut self, operations: Vec<Invocation>) -> Result<Vec<Op>, RunError> {
        let timeout = self.clock().stretch(TIMEOUT.max(self.plan.load.timeout));
        self.unrecorded(&mut UntilSilent::new(operations), timeout)
            .await
    }

    /// Why a round of final reads does not compare the replicas, and what would.
    pub(super) fn uncompared(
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

    /// Reads that fail are repeated on new connections, as long as that helps.
    pub(in crate::run::phases) async fn read_all(
        &mut self,
        mut reads: Vec<Invocation>,
    ) -> Result<Vec<Op>, RunError> {
        let mut events = self.read_in_bulk(&reads).await?;
        reads = unanswered(&reads, &events);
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
                let ends = self.ask(batch).await?;
                silent.extend(ends.iter().all(|op| op.kind != Kind::Ok).then_some(node));
                new.extend(ends);
            }
            let failed = unanswered(&reads, &new);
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
            self.interpreter.reconnect();
        }
        Ok(events)
    }

    /// A final read that is the same request as an ordinary read is recorded as both. One that bypasses the clients' proxy is not.
    pub(super) fn record_final_reads(&mut self, events: Vec<Op>) {
        let has_proxy = self
            .plan
            .system
            .is(|system| system.client.through.is_some());
        let must_agree = !self.plan.may_differ() && !has_proxy;
        let mut twins: BTreeMap<Process, Process> = BTreeMap::new();
        for op in events {
            let (time, process, kind, error) = (op.time, op.process, op.kind, op.error);
            let read = Invocation {
                node: op.node,
                ..Invocation::new(op.f, op.key, op.value)
            };
            let ordinary = ordinary(read.f.as_str());
            if let Some(f) = ordinary.filter(|f| must_agree && !self.testbed.reads_locally(f)) {
                let twin = twins.entry(process);
                let twin =
                    *twin.or_insert_with(|| Process::Client(self.interpreter.reserve_process()));
                let read = Invocation {
                    f: F::new(f),
                    ..read.clone()
                };
                self.recorder.record(time, twin, kind, read, error.clone());
            }
            self.recorder.record(time, process, kind, read, error);
        }
    }

    /// A drain changes its queue, so every attempt is recorded. Returns whether all succeeded.
    pub(super) async fn drain(&mut self, timeout: Duration) -> Result<bool, RunError> {
        let (mut drains, mut wait) = (
            finals::final_ops(self.recorder.finals().keys(), &[]),
            self.wait(timeout),
        );
        let begun = self.elapsed();
        for attempt in 0.. {
            drains = self.recorder.finals().unanswered(&drains);
            wait.see(drains.len());
            // Quick failures are repeated even without time, since each may only lead a client to the leader.
            let has_tried = attempt >= ATTEMPTS || attempt > 1 && self.elapsed() - begun > TIMEOUT;
            if drains.is_empty() || self.is_over(&mut wait) && has_tried || self.is_stopped() {
                break;
            }
            if attempt > 0 {
                self.interpreter.reconnect();
                self.pause(PAUSE / 10).await;
            }
            let mut operations = generator::list(drains.clone());
            // It may take the elements one by one, and those of a drain that times out are unknown.
            let timeout = self.clock().stretch(wait.left().max(TIMEOUT));
            self.interpret(&mut operations, timeout, None).await?;
        }
        Ok(drains.is_empty())
    }
}

/// Each completion with its invocation.
pub(super) fn calls(events: &[Op]) -> impl Iterator<Item = (&Op, &Op)> {
    let mut open = BTreeMap::new();
    events.iter().filter_map(move |op| {
        open.insert(op.process, op)
            .filter(|_| op.kind != Kind::Invoke)
            .zip(Some(op))
    })
}

fn unanswered(reads: &[Invocation], events: &[Op]) -> Vec<Invocation> {
    let done = calls(events).filter(|(_, end)| end.kind == Kind::Ok);
    let done =
        BTreeSet::from_iter(done.map(|(read, _)| (&read.node, &read.f, &read.key, &read.value)));
    Vec::from_iter(
        reads
            .iter()
            .filter(|read| !done.contains(&(&read.node, &read.f, &read.key, &read.value)))
            .cloned(),
    )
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
fn next_polls(events: &[Op]) -> Vec<Invocation> {
    let next = calls(events)
        .filter(|(_, op)| op.f == "poll" && op.kind == Kind::Ok)
        .filter_map(|(start, op)| {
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
pub(super) fn attribute(events: &mut Vec<Op>) -> Vec<String> {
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
        } else if served.is_some() && asked.0.is_some() && served != asked.0 {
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
