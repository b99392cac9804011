//! What only an attached system needs: preparing it safely, and seeing its failovers.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use checkers::history::Value;

use super::{Operator, STEP_LIMIT, held, step_limit};
use crate::hosts::attached::{Attached, WarmedUp};
use crate::hosts::durability::Durability;
use crate::hosts::remote::ask_all;
use crate::hosts::{DbError, Job, Node, wrong};
use crate::systems::clients::describe::{Description, is_same_epoch};
use crate::systems::clients::left::{TWO_WAY, UNFINISHED, UNREAD};
use crate::systems::host::until;

/// A proxy may take turns among servers, which must not look like a failover.
const SAMPLES: usize = 6;

/// What is known of the servers.
#[derive(Default)]
pub(super) struct Known {
    /// The epochs so far. For a step `leads` in the shell, the names of the last leaders.
    epochs: BTreeSet<String>,
    pub durability: Option<Durability>,
    /// The nodes that led without an epoch.
    nameless: BTreeSet<String>,
    pub is_prepared: bool,
    pub is_unread: bool,
}

impl Known {
    fn has(&self, epoch: &str) -> bool {
        self.epochs.iter().any(|known| is_same_epoch(known, epoch))
    }
}

impl Operator {
    /// Runs the step `prepare`.
    pub(super) async fn prepare(&self, nodes: &[Node], leader: usize) -> Result<(), DbError> {
        let (options, node) = (&self.shared.options, &nodes[leader]);
        let finish = options.steps.finish.as_ref();
        if !options.deploy && options.describes_itself() {
            let server = self.shared.describe(leader, true, step_limit()).await;
            let server = server.map_err(|why| wrong("describe the server", &node.name, why))?;
            if let Some(why) = options.obstacle(&server) {
                return Err(wrong("begin", &node.name, why));
            }
            if server.follows.is_some() {
                self.shared.left.write(TWO_WAY, "\n").map_err(unrecorded)?;
            }
        }
        if finish.is_some() {
            self.shared
                .left
                .write(UNFINISHED, &self.shared.names.prefix)
                .map_err(unrecorded)?;
        }
        if options.brings_schema() {
            let at = self.shared.proxy(0).unwrap_or(leader);
            let create = || {
                self.shared
                    .by_client("prepare", at, Value::Nil, step_limit())
            };
            // A proxy takes a while to find the leader.
            until(STEP_LIMIT, create).await.map_err(|why| {
                wrong(
                    "create the client's tables",
                    &self.shared.targets[at].name,
                    why,
                )
            })?;
        }
        if let Err(error) = self
            .stage()
            .step("prepare", options.steps.prepare.as_ref(), node, None)
            .await
        {
            // It may have got half-way. A server that responds and refuses both has nothing of this run.
            if self
                .stage()
                .step("finish", finish, node, None)
                .await
                .is_ok()
                || self.stage().answers(node).await.is_ok()
            {
                self.shared.left.write(UNFINISHED, "").map_err(unrecorded)?;
            }
            return Err(error);
        }
        held(&self.known).is_prepared = true;
        if options.deploy || !options.describes_itself() {
            held(&self.known).epochs.insert(node.name.to_string());
            return Ok(());
        }
        let unknown = |node: &Node, why| wrong("describe the server", &node.name, why);
        for _ in 0..SAMPLES.div_ceil(nodes.len()) {
            for (node, server) in nodes
                .iter()
                .zip(self.describe_all(nodes, step_limit()).await)
            {
                let (server, mut known) =
                    (server.map_err(|why| unknown(node, why))?, held(&self.known));
                known.nameless.extend(
                    (server.leads && server.epoch.is_none()).then(|| node.name.to_string()),
                );
                known.epochs.extend(server.epoch);
            }
        }
        Ok(())
    }

    /// A node that leads, unless another of its shard does too.
    pub(crate) async fn only_leader(&self, nodes: &[Node]) -> Result<usize, DbError> {
        let servers = self.describe_all(nodes, step_limit() / 6).await;
        let leaders = Vec::from_iter(servers.iter().enumerate().filter_map(|(at, server)| {
            Some((at, server.as_ref().ok().filter(|server| server.leads)?))
        }));
        let is_rival = |(at, other): &(usize, &Description)| {
            !self.shared.options.equals
                && other.shard == leaders[0].1.shard
                && (other.epoch != leaders[0].1.epoch
                    || other.epoch.is_none() && *at != leaders[0].0)
        };
        match &leaders[..] {
            [] => Err(wrong(
                "find the primary",
                "the cluster",
                "no server takes writes",
            )),
            all if all.iter().any(is_rival) => Err(wrong(
                "find the primary",
                "the cluster",
                "several servers take writes",
            )),
            [(first, _), ..] => Ok(*first),
        }
    }

    /// Returns the nodes that said that they lead when they were last asked.
    fn leader_names(&self) -> BTreeSet<String> {
        let roles = held(&self.roles).clone().into_iter();
        roles.filter_map(|(name, led)| led.map(|_| name)).collect()
    }

    async fn describe_all(
        &self,
        nodes: &[Node],
        limit: Duration,
    ) -> Vec<Result<Description, String>> {
        ask_all(nodes, |node| {
            self.shared
                .describe(self.stage().position(node), false, limit)
        })
        .await
    }
}

impl Attached for Operator {
    fn record_in(&self, directory: &Path) -> Result<(), DbError> {
        self.shared.left.keep_in(directory).map_err(unrecorded)
    }

    fn warm_up<'a>(&'a self, nodes: &'a [Node], leader: usize) -> Job<'a, WarmedUp> {
        Box::pin(self.read_load_back(nodes, leader))
    }

    fn keep_data(&self) {
        held(&self.known).is_unread = true;
        if let Err(error) = self.shared.left.write(UNREAD, &self.shared.names.prefix) {
            tracing::warn!("failed to {}", unrecorded(error));
        }
    }

    fn has_failed_over<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<String>> {
        Box::pin(async move {
            let nodes = self.with_data(nodes);
            if !self.shared.options.describes_itself() {
                let (leaders, mut known) = (self.leader_names(), held(&self.known));
                let new = leaders
                    .difference(&known.epochs)
                    .next()
                    .map(|name| format!("{name} leads now"));
                return Ok(new.inspect(|_| known.epochs = leaders));
            }
            self.shared.servers().only_primary_counts = true;
            if held(&self.known).epochs.is_empty() {
                let (leaders, mut known) = (self.leader_names(), held(&self.known));
                let new = leaders
                    .first()
                    .filter(|_| leaders.is_disjoint(&known.nameless));
                let new = new.map(|name| format!("{name} was a replica, and is the primary now"));
                return Ok(new.inspect(|_| known.nameless = leaders));
            }
            // Each question costs a login, and the nodes are asked all the time who leads.
            let epochs = Vec::from_iter(held(&self.roles).values().flatten().cloned());
            if epochs
                .iter()
                .all(|epoch| epoch.is_empty() || held(&self.known).has(epoch))
            {
                return Ok(None);
            }
            let limit = held(&self.pace).timeout();
            let servers = self.describe_all(nodes, limit).await;
            Ok(nodes.iter().zip(servers).find_map(|(node, server)| {
                let server = server.ok().filter(|server| server.leads)?;
                let (epoch, mut known) = (server.epoch.clone()?, held(&self.known));
                let is_new = !known.has(&epoch)
                    && known.epochs.insert(epoch)
                    && !known.nameless.remove(&*node.name)
                    && (server.router || !server.lacks_data);
                is_new.then(|| {
                    format!(
                        "{} is a new or restarted primary ({})",
                        node.name,
                        server.epoch.unwrap_or_default()
                    )
                })
            }))
        })
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it maps errors")]
pub(super) fn unrecorded(error: std::io::Error) -> DbError {
    wrong(
        "note what the run leaves",
        "this machine",
        error.to_string(),
    )
}
