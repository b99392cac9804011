//! Who leads, and which nodes the final reads ask.

use std::sync::Arc;
use std::time::Duration;

use checkers::history::{Kind, Value};
use workloads::generator::Invocation;

use super::rest::PAUSE;
use super::{Phases, RunError, Testbed};
use crate::systems::clients::ANY_NODE;
use crate::systems::description::FinalReads;
use crate::trial::evidence::Settling;

/// How long the nodes may take to say their roles for the first time.
const FIRST_ROLES: Duration = Duration::from_secs(3);

impl<T: Testbed> Phases<'_, T> {
    /// The roles before the load, of a system that a file describes.
    pub(super) async fn first_roles(&mut self) -> Settling {
        if self.plan.system.described().is_none() {
            return Settling::default();
        }
        let mut wait = self.wait(FIRST_ROLES);
        loop {
            let roles = self.all_roles().await;
            if roles.silent.is_empty() || self.is_over(&mut wait) {
                return roles;
            }
            self.pause(PAUSE / 50).await;
        }
    }

    /// The nodes that final reads ask.
    pub(in crate::run::phases) fn finally_read(&self) -> Vec<Arc<str>> {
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
    pub(super) fn former_members(&self) -> Vec<String> {
        let spare = self.testbed.directory().roster.spare.get() as usize;
        let names = &self.testbed.names()[..self.plan.data_count()];
        Vec::from_iter(names[names.len() - spare..].iter().map(ToString::to_string))
    }

    /// The nodes that are not read, because only the leader counts. None of a shard in which no node leads.
    pub(super) async fn retired(&mut self, reads: &[Invocation]) -> Result<Vec<String>, RunError> {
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
            let ends = self.read_all(first).await?;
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

    pub(super) async fn roles(&mut self, before: &Settling) -> Settling {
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
}
