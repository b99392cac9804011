//! How each node ended a run, and what would help if the cluster did not settle.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use checkers::history::Kind;
use checkers::loss::{Fate, Ledger, Row};

use super::replicas::{Replicas, Unread};
use super::{Observed, Settling};
use crate::systems::description::READ_THE_LEADER;
use crate::systems::error::ErrorKind;

/// The end of a run.
pub(super) struct Ending<'a> {
    pub calls: &'a Calls,
    pub replicas: &'a Replicas,
    /// None if the run observed nothing.
    pub observed: Option<&'a Observed>,
    /// Whether the replicas differ.
    pub differ: bool,
    /// The key that gives the cluster more time to recover.
    pub limit: &'static str,
}

impl Unread<'_> {
    fn kind(&self) -> ErrorKind {
        ErrorKind::parse(self.error)
    }

    /// Whether one node serves reads, and the others turn them all down.
    fn is_by_followers(&self) -> bool {
        let is_answer = !self.kind().is_silence();
        self.served == 1
            && !self.is_partial
            && (self.kind().blames_request() || is_answer && self.nodes.len() > 1)
    }

    fn is_by_all(&self) -> bool {
        self.served == 0 && self.kind().blames_request()
    }
}

impl Ending<'_> {
    pub(super) fn settling(&self) -> Option<&Settling> {
        self.observed?.settling.as_ref()
    }

    pub(super) fn more_time(&self) -> String {
        format!("raise {} if it needs more time", self.limit)
    }

    fn has_crashed(&self, node: &str) -> bool {
        let mut crashes = self
            .observed
            .iter()
            .flat_map(|observed| &observed.seen.crashes);
        crashes.any(|crash| crash.node == node)
    }

    /// What may help these nodes, which do not work.
    fn remedy<'n>(&self, mut nodes: impl Iterator<Item = &'n str>) -> String {
        match nodes.all(|node| self.has_crashed(node)) {
            true => "a crash came before".to_owned(),
            false => format!("see the logs, and {}", self.more_time()),
        }
    }

    /// Why the cluster did not settle, and the remedy.
    pub(super) fn unsettled(&self) -> Option<String> {
        let awaited = || {
            Some(format!(
                "{}; {}",
                self.settling()?.awaited.as_ref()?,
                self.more_time()
            ))
        };
        let is_pending = self
            .settling()
            .is_some_and(|end| end.pending.is_some() && end.unready.is_empty());
        let why = (awaited().filter(|_| is_pending))
            .or_else(|| self.unread())
            .or_else(|| self.restless())
            .or_else(awaited)?;
        Some(format!("the cluster did not settle: {why}"))
    }

    fn unread(&self) -> Option<String> {
        let unread = self.replicas.unread()?;
        let remedy = if unread.is_by_followers() {
            READ_THE_LEADER.to_owned()
        } else if unread.is_by_all() && unread.kind() != ErrorKind::NotLeader {
            "correct the client's read".to_owned()
        } else {
            self.remedy(unread.nodes.iter().copied())
        };
        let (nodes, error) = (unread.nodes.join(", "), unread.error);
        let place = if nodes == crate::systems::clients::ANY_NODE {
            String::new()
        } else {
            format!(" on {nodes}")
        };
        Some(format!("final reads failed{place} ({error}); {remedy}"))
    }

    fn restless(&self) -> Option<String> {
        let Some(settling) = &self.observed?.settling else {
            return Some("the run did not wait for that".to_owned());
        };
        if let Some(why) = settling.unready.values().next() {
            let nodes = Vec::from_iter(settling.unready.keys().map(String::as_str));
            let remedy = self.remedy(nodes.iter().copied());
            return Some(format!(
                "{} did not get ready ({why}); {remedy}",
                nodes.join(", ")
            ));
        }
        if let Err(why) = settling.leadership() {
            let remedy = match &settling.silent[..] {
                [] if !settling.rivals(&settling.leaders_before).is_empty() => {
                    "several did before any fault, so correct the step leads, add a step shard, or set equals = true".to_owned()
                }
                [] => format!("raise {} if an old leader needs more time to step down", self.limit),
                silent if silent.iter().all(|node| settling.silent_before.contains(node)) => {
                    "it was before any fault, too, so make the step leads exit with status 1 at a follower"
                        .to_owned()
                }
                silent => self.remedy(silent.iter().map(String::as_str)),
            };
            return Some(format!("{why}; {remedy}"));
        }
        if !settling.stable {
            return Some(format!(
                "its final reads kept changing; {}",
                self.more_time()
            ));
        }
        // Even where replicas may differ, the next resynchronization drops what the leader lacks.
        let ledger = self.differ.then(|| checkers::loss::ledger(self.calls))?;
        settling.leaders.iter().find_map(|leader| {
            let lacked = lacked_by(leader, &ledger);
            (lacked > 0).then(|| {
                format!(
                    "the leader {leader} lacks {lacked} acknowledged writes that other nodes hold; {}",
                    self.stuck().unwrap_or_else(|| self.more_time())
                )
            })
        })
    }

    fn stuck(&self) -> Option<String> {
        let ms = self.settling()?.stuck_ms()?;
        Some(format!("no final read changed in the last {} s", ms / 1000))
    }

    /// That replicas differ although they must not, and the remedy.
    pub(super) fn unequal(&self, has_operator: bool) -> String {
        let remedy = match self.stuck() {
            Some(stuck) if has_operator => format!("{stuck}; check the step rejoin"),
            Some(stuck) => stuck,
            None if self
                .settling()
                .is_some_and(|end| end.unchanged_ms.is_some()) =>
            {
                format!("raise {} if they need more time", self.limit)
            }
            None => {
                format!(
                    "raise {}, or set options.may-differ = true if they need not",
                    self.limit
                )
            }
        };
        format!("the replicas did not become equal; {remedy}")
    }

    /// The nodes that did not recover, and a second leader, in words.
    pub(super) fn unrecovered(&self) -> Option<String> {
        // If nothing ever worked, there was nothing to recover.
        let settling = self
            .settling()
            .filter(|_| self.calls.outcome.contains(&Kind::Ok))?;
        let silent = settling
            .silent
            .iter()
            .filter(|node| !settling.silent_before.contains(node));
        let mut down: BTreeSet<&str> = settling
            .unready
            .keys()
            .chain(silent)
            .map(String::as_str)
            .collect();
        let unread = self.replicas.unread();
        let unread = unread.filter(|unread| !unread.is_by_followers() && !unread.is_by_all());
        down.extend(unread.into_iter().flat_map(|unread| unread.nodes));
        down.retain(|node| !self.has_crashed(node) && *node != crate::systems::clients::ANY_NODE);
        let down = (!down.is_empty())
            .then(|| format!("{} did not recover", Vec::from_iter(down).join(", ")));
        let rivals = settling.rivals(&settling.leaders);
        let leaders = (!rivals.is_empty())
            .then(|| format!("{} each say that they lead", rivals.join(" and ")));
        let all = Vec::from_iter(down.into_iter().chain(leaders));
        (!all.is_empty()).then(|| all.join(", and "))
    }
}

/// The acknowledged writes that only other nodes hold. A value that the node has since replaced does not count: those are behind.
fn lacked_by(node: &str, ledger: &Ledger<'_>) -> usize {
    let held = ledger
        .rows()
        .filter(|row| matches!(row.fate, Fate::Present | Fate::Recovered));
    let (lacked, own): (Vec<_>, Vec<_>) = held.partition(|row| row.lacking().contains(&node));
    let registers = own.iter().filter(|row| !row.is_element);
    let written = BTreeMap::from_iter(registers.map(|row| (row.key(), row.began())));
    let is_replaced = |row: &Row<'_>| {
        written
            .get(&row.key())
            .is_some_and(|began| *began > row.ended())
    };
    lacked
        .iter()
        .filter(|row| row.fate == Fate::Present && !is_replaced(row))
        .count()
}
