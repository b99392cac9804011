//! Operates the nodes: set up, observe, kill, start, promote.

use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::history::Value;
use fixtures::config::{Replication, Switch};
use fixtures::failpoint::{Action, Arm, Failpoint};
use fixtures::protocol::{
    Fence, Fenced, LogPage, OpError, Promote, Promoted, Resolution, Role, Status,
};
use fixtures::record::Record;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::failover::{self, Consulted};
use super::{CLIENT_PORT, ClusterKind, Nodes, PEER_PORT, START_LIMIT, node_states};
use crate::hosts::daemon::Daemon;
use crate::hosts::footprint::MARGIN;
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{
    Clocks, Db, DbError, Equal, Failure, Job, Leaders, Node, NodeState, Processes, Steps, wrong,
};
use crate::systems::host::{OBSERVE_LIMIT, retry, until};
use crate::systems::http::in_words;

/// How long a healthy node may take to answer the operator.
pub(super) const ASK_LIMIT: Duration = Duration::from_millis(500);
const POLL: Duration = Duration::from_millis(10);
/// How long a node that was started may be silent until its process is looked at.
const LOOK_AFTER: Duration = Duration::from_millis(500);

impl Nodes {
    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        node: &Node,
        path: &str,
        body: Option<&(impl Serialize + Sync)>,
    ) -> Result<T, DbError> {
        let url = format!(
            "http://{}{path}",
            std::net::SocketAddr::new(node.address, CLIENT_PORT)
        );
        let failed = |cause: String| wrong(&format!("ask {path}"), &node.name, cause);
        let request = match body {
            Some(body) => self.http.post(url).json(body),
            None => self.http.get(url),
        };
        let answer = request.timeout(ASK_LIMIT).send().await;
        let answer = answer.map_err(|error| failed(in_words(&error)))?;
        let good = answer.status().is_success();
        let text = answer
            .text()
            .await
            .map_err(|error| failed(in_words(&error)))?;
        if !good {
            let refusal = serde_json::from_str::<OpError>(&text).map(|error| error.message);
            return Err(failed(refusal.unwrap_or(text)));
        }
        serde_json::from_str(&text).map_err(|error| failed(format!("{error} in {text:?}")))
    }

    async fn status(&self, node: &Node) -> Result<Status, DbError> {
        self.ask(node, "/status", None::<&()>).await
    }

    /// What each node says of itself; those that do not answer are none.
    async fn statuses(&self, nodes: &[Node]) -> Vec<Result<Status, String>> {
        let answers = ask_all(nodes, async |node| self.status(node).await).await;
        let answers = answers.into_iter();
        answers
            .map(|answer| answer.map_err(|error| error.to_string()))
            .collect()
    }

    /// Waits until the node that was started answers. Fails at once if it has ended, or if a node
    /// of another run answers.
    async fn await_answer(&self, node: &Node) -> Result<Status, DbError> {
        let begun = Instant::now();
        let mut look_at = LOOK_AFTER;
        let why = loop {
            match self.status(node).await {
                Ok(status) if status.cluster == self.cluster => return Ok(status),
                Ok(status) => {
                    break format!("a node of another cluster answers, {:?}", status.cluster);
                }
                Err(error) if begun.elapsed() > START_LIMIT => {
                    break format!("no answer within {} s ({error})", START_LIMIT.as_secs());
                }
                Err(_) if begun.elapsed() > look_at => {
                    look_at += LOOK_AFTER;
                    if let Err(error) = self.process().prove_alive(node).await {
                        break error.to_string();
                    }
                }
                Err(_) => tokio::time::sleep(POLL).await,
            }
        };
        let said = self.process().last_words(node).await;
        let cause = format!("{why}; its log ends: {said:?}");
        Err(wrong("start the node", &node.name, cause))
    }

    /// The promises of the nodes that can be reached, and where their logs end.
    async fn consult(
        &self,
        nodes: &[Node],
        reachable: &[usize],
        epoch: u64,
        fencing: bool,
    ) -> Consulted {
        let answers = ask_all(reachable, async |position| {
            let node = &nodes[*position];
            let answer = if fencing {
                let fence = Fence { epoch };
                self.ask::<Fenced>(node, "/admin/fence", Some(&fence)).await
            } else {
                self.status(node)
                    .await
                    .map(|status| failover::unfenced(&status))
            };
            answer.ok().map(|answer| (*position, answer))
        })
        .await;
        let granted = answers.into_iter().flatten();
        granted.filter(|(_, answer)| answer.granted).collect()
    }

    /// Those of the chosen that do not say what they are.
    async fn silent(&self, nodes: &[Node], chosen: &[usize]) -> Vec<usize> {
        let answers = ask_all(chosen, async |position| {
            self.status(&nodes[*position]).await
        })
        .await;
        let silent = chosen
            .iter()
            .zip(answers)
            .filter(|(_, answer)| answer.is_err());
        silent.map(|(position, _)| *position).collect()
    }

    async fn node_states_of(&self, node: &Node) -> Result<Vec<NodeState>, DbError> {
        if self.leaders().is_none() {
            let path = "/resolutions";
            let resolved: Vec<Resolution> = self.ask(node, path, None::<&()>).await?;
            let states = resolved
                .iter()
                .map(|one| node_states::resolved(&node.name, one));
            return Ok(states.collect());
        }
        let applied = self.status(node).await?.applied;
        let mut records: Vec<Record> = Vec::new();
        loop {
            let from = records.last().map_or(1, |record| record.position + 1);
            let path = format!("/log?from={from}");
            let page: LogPage = self.ask(node, &path, None::<&()>).await?;
            let done = page.records.is_empty();
            records.extend(page.records);
            if done || records.last().is_some_and(|last| last.position >= applied) {
                let log = node_states::node_log(&node.name, applied, &records);
                return Ok(log.into_iter().collect());
            }
        }
    }

    async fn failover(&self, nodes: &[Node], reachable: &[usize]) -> Result<Value, DbError> {
        let refuse = |cause: String| wrong("promote a follower", "the cluster", cause);
        let mode = self.operated().map_err(refuse)?;
        failover::may_promote(mode).map_err(refuse)?;
        let near = ask_all(reachable, async |position| {
            self.status(&nodes[*position]).await
        })
        .await;
        let epoch = failover::next_epoch(near.iter().flatten());
        let consulted = self
            .consult(nodes, reachable, epoch, mode.fencing == Switch::On)
            .await;
        let chosen = failover::choose(mode, nodes.len(), epoch, &consulted);
        let chosen = chosen.map_err(refuse)?;
        let promoted: Promoted = self
            .ask(&nodes[chosen], "/admin/promote", Some(&Promote { epoch }))
            .await?;
        let status = self.status(&nodes[chosen]).await?;
        let names: Vec<Arc<str>> = nodes.iter().map(|node| Arc::clone(&node.name)).collect();
        let promotion =
            failover::describe(&names, &consulted, &promoted, &status).map_err(refuse)?;
        self.directory.announce(chosen);
        Ok(promotion)
    }
}

pub(super) fn number(number: u64) -> Value {
    Value::Int(i64::try_from(number).unwrap_or(i64::MAX))
}

/// Who leads the highest epoch, by position, among those that answered.
pub(super) fn leader<'a>(statuses: impl Iterator<Item = Option<&'a Status>>) -> Option<usize> {
    let leads = statuses.enumerate().filter_map(|(position, status)| {
        let status = status.filter(|status| status.role == Role::Leader)?;
        Some((status.epoch, position))
    });
    leads.max().map(|(_, position)| position)
}

/// A cluster with a leader is formed when one node leads, all others follow it, and it receives
/// their messages; other clusters as soon as all nodes answer.
pub(super) fn formed(kind: ClusterKind, statuses: &[Status]) -> Result<(), String> {
    if kind != ClusterKind::WithLeader {
        return Ok(());
    }
    let leaders: Vec<&Status> = statuses.iter().filter(|s| s.role == Role::Leader).collect();
    let [leader] = leaders[..] else {
        return Err(format!("{} nodes lead", leaders.len()));
    };
    for status in statuses {
        if status.leader.as_deref() != Some(&leader.name) {
            return Err(format!("{} does not follow {}", status.name, leader.name));
        }
    }
    match leader.peers.iter().find(|peer| peer.silent_ms > 400) {
        Some(peer) => Err(format!("{} gets no answer from {}", leader.name, peer.name)),
        None if leader.secured == 0 => Err(format!("{} does not serve yet", leader.name)),
        None => Ok(()),
    }
}

/// Equal: formed, with the same contents, and where one leads the same log end applied
/// everywhere. No node keeps hints for another one.
pub(super) fn equal(kind: ClusterKind, statuses: &[Status]) -> Result<(), String> {
    formed(kind, statuses)?;
    let first = &statuses[0];
    if let Some(status) = statuses.iter().find(|status| status.hints > 0) {
        return Err(format!("{} keeps {} hints", status.name, status.hints));
    }
    let differs = statuses.iter().find(|status| match kind {
        ClusterKind::WithLeader => {
            status.last_position != first.last_position
                || status.applied != status.last_position
                || status.state_hash != first.state_hash
        }
        ClusterKind::Peers => status.state_hash != first.state_hash,
        ClusterKind::Sharded => false,
    });
    match differs {
        Some(status) => Err(format!("{} differs from {}", status.name, first.name)),
        None => Ok(()),
    }
}

/// Whether the nodes are equal, and what each of them says.
pub(super) fn compare<'a>(
    kind: ClusterKind,
    names: impl Iterator<Item = &'a Arc<str>>,
    statuses: Vec<Result<Status, String>>,
) -> Equal {
    let states = names.zip(&statuses).map(|(name, status)| {
        let state = match status {
            Ok(status) => describe(status),
            Err(why) => Value::str(why),
        };
        (name.to_string(), state)
    });
    let states = states.collect();
    let all: Result<Vec<Status>, String> = statuses.into_iter().collect();
    let reached = all.is_ok_and(|all| equal(kind, &all).is_ok());
    Equal {
        reached,
        is_compared: true,
        states,
    }
}

fn describe(status: &Status) -> Value {
    let dropped: usize = status
        .dropped
        .iter()
        .map(|dropped| dropped.writes.len())
        .sum();
    Value::map([
        ("role", Value::str(node_states::role(status.role))),
        ("epoch", number(status.epoch)),
        ("log-end", number(status.last_position)),
        ("applied", number(status.applied)),
        ("state", Value::str(&status.state_hash)),
        ("dropped-writes", number(dropped as u64)),
        ("degraded", Value::Bool(status.degraded)),
    ])
}

impl Db for Nodes {
    fn setup<'a>(&'a self, node: &'a Node, all: &'a [Node]) -> Job<'a, ()> {
        Box::pin(async move {
            self.install(node).await?;
            self.configure(node, all).await?;
            self.process().start(node).await?;
            self.await_answer(node).await.map(drop)
        })
    }

    fn await_ready<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, ()> {
        Box::pin(async move {
            let kind = ClusterKind::of(&self.mode, nodes.len());
            let is_formed = || async {
                let statuses: Result<Vec<Status>, String> =
                    self.statuses(nodes).await.into_iter().collect();
                let statuses = statuses?;
                formed(kind, &statuses).map(|()| statuses)
            };
            let statuses = until(limit, is_formed).await;
            let statuses = statuses.map_err(|why| wrong("form the cluster", "the nodes", why))?;
            match statuses.iter().find(|status| status.keys > 0) {
                None => Ok(()),
                Some(full) => {
                    let cause = format!("{} keys are left from something else", full.keys);
                    Err(wrong("begin with an empty store", &full.name, cause))
                }
            }
        })
    }

    fn await_equal<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, Equal> {
        Box::pin(async move {
            let kind = ClusterKind::of(&self.mode, nodes.len());
            let names = || nodes.iter().map(|node| &node.name);
            let compared = || async {
                let equal = compare(kind, names(), self.statuses(nodes).await);
                if equal.reached { Ok(equal) } else { Err(equal) }
            };
            Ok(retry(limit, compared).await.unwrap_or_else(|equal| equal))
        })
    }

    fn ports(&self) -> &[u16] {
        &[CLIENT_PORT, PEER_PORT]
    }

    fn log_files(&self, _: &Node) -> Vec<String> {
        let daemon = self.process();
        vec![daemon.log(), daemon.args[1].clone()]
    }

    fn statuses<'a>(&'a self, nodes: &'a [Node]) -> Option<Job<'a, Value>> {
        self.leaders()?;
        Some(Box::pin(async move {
            let limit = OBSERVE_LIMIT;
            let ask = async |node| tokio::time::timeout(limit, self.status(node)).await;
            let answers = ask_all(nodes, ask).await;
            Ok(node_states::statuses(answers.iter().flatten().flatten()))
        }))
    }

    fn node_states<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Vec<NodeState>> {
        Box::pin(async move {
            let states = on_all(nodes, async |node| self.node_states_of(node).await).await?;
            Ok(states.into_iter().flatten().collect())
        })
    }

    fn processes(&self) -> Option<&dyn Processes> {
        Some(self)
    }

    fn steps(&self) -> Option<&dyn Steps> {
        Some(self)
    }

    fn gives_up_at_disk_errors(&self) -> bool {
        true
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        match &self.mode {
            Replication::LeaderFollower(_) | Replication::Raft(_) => Some(self),
            Replication::MultiLeader(_) | Replication::Leaderless(_) => None,
        }
    }
}

impl Processes for Nodes {
    fn daemon(&self, _: &Node) -> Daemon {
        self.process()
    }

    fn start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            self.process().start(node).await?;
            self.await_start(node).await
        })
    }

    fn await_start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let status = self.await_answer(node).await?;
            Ok(format!(
                "{} answers, its log ends at {}",
                status.name, status.last_position
            ))
        })
    }
}

impl Steps for Nodes {
    fn fail_at<'a>(
        &'a self,
        nodes: &'a [Node],
        chosen: &'a [usize],
        step: &'a str,
        action: Failure,
        limit: Duration,
    ) -> Job<'a, (Vec<usize>, String)> {
        Box::pin(async move {
            let order = Arm {
                at: Failpoint::find(step).ok_or_else(|| {
                    wrong(
                        "fail at a step",
                        "the nodes",
                        format!("none is called {step:?}"),
                    )
                })?,
                action: match action {
                    Failure::Kill => Action::Kill,
                    Failure::Stop => Action::Stop,
                },
                after: 0,
                lasts_ms: u64::try_from((limit + MARGIN).as_millis()).ok(),
            };
            // Who is silent before has not failed at the step.
            let before = self.silent(nodes, chosen).await;
            let up = chosen.iter().filter(|node| !before.contains(node)).copied();
            let chosen: &[usize] = &up.collect::<Vec<_>>();
            // Who comes to the step at once may fail before it answers.
            let arm = async |position: &usize| {
                let node = &nodes[*position];
                let armed = self.ask::<bool>(node, "/admin/failpoint", Some(&order));
                armed.await.is_ok()
            };
            ask_all(chosen, arm).await;
            let begun = Instant::now();
            loop {
                let silent = self.silent(nodes, chosen).await;
                if silent.is_empty() && begun.elapsed() < limit {
                    tokio::time::sleep(POLL).await;
                    continue;
                }
                // A node that confirms the disarming has not failed, and will not.
                let disarm = async |position: &usize| {
                    let node = &nodes[*position];
                    let disarmed = self.ask::<bool>(node, "/admin/disarm", Some(&()));
                    disarmed.await.is_ok()
                };
                let disarmed = ask_all(chosen, disarm).await;
                let failed = chosen
                    .iter()
                    .zip(disarmed)
                    .filter(|(_, disarmed)| !disarmed);
                let failed: Vec<usize> = failed.map(|(position, _)| *position).collect();
                if failed.is_empty() {
                    let why = format!("no node came to {step} within {} ms", limit.as_millis());
                    return Ok((failed, why));
                }
                let proofs = on_all(&failed, async |position| {
                    let node = &nodes[*position];
                    match action {
                        Failure::Kill => self.process().prove_gone(node).await,
                        Failure::Stop => self.process().prove_stopped(node).await,
                    }
                })
                .await?;
                return Ok((failed, format!("at {step}: {}", proofs.join("; "))));
            }
        })
    }
}

impl Leaders for Nodes {
    fn leader<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<usize>> {
        Box::pin(async move {
            let statuses = self.statuses(nodes).await;
            Ok(leader(statuses.iter().map(|status| status.as_ref().ok())))
        })
    }

    fn promote<'a>(&'a self, nodes: &'a [Node], reachable: &'a [usize]) -> Job<'a, Value> {
        Box::pin(self.failover(nodes, reachable))
    }
}
