//! Removes a run's data from an attached system, unless that could stop its replication.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use checkers::history::Value;

use super::attached::unrecorded;
use super::{Operator, step_limit};
use crate::hosts::{DbError, Node, wrong};
use crate::systems::clients::Answer;
use crate::systems::clients::left::{ELSEWHERE, LEFT, POSTPONED, TWO_WAY, UNFINISHED, UNREAD};
use crate::systems::clients::request::Request;
use crate::systems::description::Step;
use crate::systems::host::retry;

/// After this many keys in a row that cannot be deleted the others are left, too.
const ATTEMPTS: usize = 3;
/// How long replication may take to catch up.
const LAG: Duration = Duration::from_secs(3);

impl Operator {
    /// Fails while another server can still send the leader changes to the run's data.
    async fn has_all_changes(&self, leader: usize) -> Result<(), String> {
        let written = self.shared.left.read(TWO_WAY);
        let server = self.shared.describe(leader, true, step_limit()).await;
        if server.is_err() && written.is_none() {
            return Ok(());
        }
        let server = server
            .map_err(|why| format!("its data stays, since the primary does not respond ({why})"))?;
        let stays = |why: &str| {
            format!(
                "its data stays on {}, which {why}: a change that arrives after the removal would stop replication",
                server.title()
            )
        };
        if !server.follows.unwrap_or(written.is_none()) {
            return Err(stays("is not connected to its source"));
        }
        let mut sets = BTreeMap::<&str, BTreeSet<&str>>::new();
        for (key, element) in written
            .iter()
            .flat_map(|text| text.lines())
            .filter_map(|line| line.split_once(' '))
        {
            sets.entry(key).or_default().insert(element);
        }
        for (key, mut missing) in sets {
            let there = self.elements(leader, key).await;
            for element in there.map_err(|why| stays(&format!("cannot be read ({why})")))? {
                missing.remove(&*element.to_string());
            }
            if !missing.is_empty() {
                return Err(stays("lacks writes that its source may still send"));
            }
        }
        Ok(())
    }

    /// After split brain, a removal reaches only one side.
    pub(super) fn note_other_copies(&self) -> Result<(), DbError> {
        let Some(split) = self.shared.servers().split_brain() else {
            return Ok(());
        };
        let sentence = format!(
            "test data is on {}, and a removal reaches only the one behind the URL; rebuild the other, or delete its tables or keys that have {} in their names",
            split.servers.join(" and "),
            self.shared
                .names
                .prefix
                .split('-')
                .nth(1)
                .unwrap_or_default()
        );
        self.shared
            .left
            .write(ELSEWHERE, &sentence)
            .map_err(unrecorded)
    }

    /// Deletes the run's keys, and runs the step `finish`. The client's own drops them with their tables.
    pub(crate) async fn clean_up(
        &self,
        nodes: &[Node],
        finishes: bool,
        is_forced: bool,
    ) -> Result<(), DbError> {
        let (left, leader) = (&self.shared.left, self.some_leader(nodes).await);
        if !is_forced
            && self.shared.options.describes_itself()
            && let Err(why) = retry(LAG, || self.has_all_changes(leader)).await
        {
            left.write(POSTPONED, &why).map_err(unrecorded)?;
            let cause = format!(
                "{why}; try again later, or run `schism clean --force` if no old primary returns with its data"
            );
            return Err(wrong("clean up", &nodes[leader].name, cause));
        }
        let finish = self
            .shared
            .options
            .steps
            .finish
            .as_ref()
            .filter(|_| finishes);
        let mut keys = Vec::from_iter(left.keys().clone());
        if finish.is_some_and(Step::is_by_client) {
            keys.clear();
        } else {
            keys = self.delete(leader, keys).await;
            left.shorten(keys.clone()).map_err(unrecorded)?;
        }
        if finish.is_some() {
            self.stage()
                .step("finish", finish, &nodes[leader], None)
                .await?;
            left.shorten(keys.clone())
                .and_then(|()| left.write(UNFINISHED, ""))
                .map_err(unrecorded)?;
        }
        for file in [UNREAD, TWO_WAY, POSTPONED] {
            left.write(file, "").map_err(unrecorded)?;
        }
        let cause = format!(
            "{} are still there; {LEFT} names them, and the client must speak delete",
            keys.len()
        );
        keys.is_empty()
            .then_some(())
            .ok_or_else(|| wrong("delete all keys", &nodes[leader].name, cause))
    }

    /// Deletes keys, as clients do; those that are left.
    pub(crate) async fn delete(&self, leader: usize, keys: Vec<String>) -> Vec<String> {
        if keys.is_empty() {
            return keys;
        }
        let mut link = self.shared.open(u32::MAX);
        let (mut left, mut keys, mut unanswered) = (Vec::new(), keys.into_iter(), 0);
        for key in keys.by_ref() {
            let request = Request::new("delete", Some(key.clone()), Value::Nil);
            match link
                .ask(
                    self.shared
                        .proxy(0)
                        .unwrap_or_else(|| self.leader_for(&key, leader)),
                    &request,
                    Duration::from_secs(5),
                )
                .await
            {
                Answer::Ok(_) => unanswered = 0,
                _ => {
                    left.push(key);
                    unanswered += 1;
                }
            }
            if unanswered == ATTEMPTS {
                break;
            }
        }
        left.extend(keys);
        left
    }
}
