//! What must hold before a failover is worth causing.

use std::collections::BTreeSet;
use std::time::Duration;

use checkers::history::Value;

use super::Operator;
use crate::hosts::attached::WarmedUp;
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{DbError, Node, wrong};
use crate::systems::attach::is_proxy;
use crate::systems::clients::request::Request;
use crate::systems::host::until;
use crate::systems::workload::Objects;

/// How long the load may take to get a write into each shard.
const LIMIT: Duration = Duration::from_secs(10);
/// A replica that lacks a write for longer is behind.
const LAG: Duration = Duration::from_millis(500);

impl Operator {
    /// The elements of a set at a node.
    pub(crate) async fn elements(&self, node: usize, key: &str) -> Result<BTreeSet<Value>, String> {
        let request = Request {
            f: "read-set",
            key: Some(key.to_owned()),
            is_final: true,
            ..Request::default()
        };
        let mut link = self.shared.open(u32::MAX);
        let set = link.ask(node, &request, LIMIT / 2).await.into_result()?;
        Ok(set.as_list().unwrap_or_default().iter().cloned().collect())
    }

    /// Reads the load's writes back on each shard. `first` is the leader that is to fail.
    pub(super) async fn read_load_back(
        &self,
        nodes: &[Node],
        first: usize,
    ) -> Result<WarmedUp, DbError> {
        let groups = Vec::from_iter(
            self.groups()
                .into_iter()
                .enumerate()
                .filter(|_| Objects::of(self.shared.names.workload) == Objects::Sets),
        );
        let behind = on_all(&groups, |(shard, group)| self.behind(nodes, *shard, group)).await?;
        let target = &self.shared.targets[first];
        let server = match self.shared.options.describes_itself() {
            true => self.shared.describe(first, false, LIMIT).await.ok(),
            false => None,
        };
        let server =
            server.filter(|server| is_proxy(&(target.address.clone(), target.port), server));
        Ok(WarmedUp {
            behind: behind.concat(),
            behind_proxy: server.and_then(|server| server.address),
        })
    }

    /// The replicas of a group that lack what its leader has.
    async fn behind(
        &self,
        nodes: &[Node],
        shard: usize,
        group: &[usize],
    ) -> Result<Vec<String>, DbError> {
        let (names, leader) = (
            &self.shared.names,
            self.directory
                .last_of(shard)
                .map_or(group[0], |(_, leader)| leader),
        );
        let written = until(LIMIT, || async {
            let mut keys = Vec::from_iter(self.shared.left.keys().clone());
            let placed = names.shards.keys().placed.clone();
            keys.retain(|key| {
                placed.is_empty()
                    || placed.values().any(|(name, at)| {
                        *at == Some(shard) && key.strip_prefix(&*names.prefix) == Some(name)
                    })
            });
            let error = self.shared.servers().commonest_error();
            let error = error.map_or(String::new(), |error| {
                format!(" (most failed with: {error})")
            });
            let mut why = format!("no write of the load is there{error}");
            for key in keys {
                match self.elements(leader, &key).await {
                    Ok(elements) if !elements.is_empty() => return Ok((key, elements)),
                    read => why = read.err().unwrap_or(why),
                }
            }
            Err(why)
        });
        let (key, elements) = written.await.map_err(|why| {
            wrong(
                "read the load back",
                &nodes[leader].name,
                format!("{why}; no failover was caused"),
            )
        })?;
        let replicas = Vec::from_iter(group.iter().copied().filter(|at| *at != leader));
        let has_all = async |at: usize| {
            self.elements(at, &key)
                .await?
                .is_superset(&elements)
                .then_some(())
                .ok_or_else(String::new)
        };
        let caught_up = ask_all(&replicas, |at| until(LAG, || has_all(*at))).await;
        let behind = replicas
            .iter()
            .zip(caught_up)
            .filter(|(_, caught_up)| caught_up.is_err());
        Ok(behind.map(|(at, _)| nodes[*at].name.to_string()).collect())
    }
}
