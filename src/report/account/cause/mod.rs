//! Why a write went missing: who took it, who could not have it, and who led next. Where several faults could explain it, there is no cause.

mod loss;
mod reads;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use checkers::history::Nanos;

use super::Step;
use super::faults::{JUST_AFTER, began, ended, restarts, words};
use crate::databases::Event;
use crate::report::leaders::Lead;
use crate::report::remedy::FENCE;
use crate::report::windows::Window;

/// Leaders are polled a little more often.
pub(super) const POLL: Nanos = JUST_AFTER / 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A replica without the write became the leader.
    Promotion,
    /// The same, after a node that could have it had restarted.
    Election,
    /// A replica that had missed the write came back, restarted, and led without it.
    CatchUp,
    SplitBrain,
    /// All that could have it restarted, or were out of reach.
    Restart,
    /// Its leader restarted, and the replicas followed it.
    LeaderRestart,
    Clock,
    /// Both sides of a partition took writes.
    Merge,
    /// A later write of unknown outcome left its register empty.
    Overwrite,
    Retry,
    /// A leader that had been replaced served a read.
    DeposedLeader,
    /// The same, while its clock was wrong.
    Lease,
    /// A replica that was behind served a read.
    Lag,
    /// A node served a read after its restart.
    Recovery,
    /// A leader served a read after its election.
    NewLeader,
    /// A leader served a write that its successor lacked.
    Uncommitted,
    /// A write took effect although it had failed.
    Refusal,
}

impl Kind {
    /// Which of a database's own remedies come first.
    pub(crate) fn event(self) -> Option<Event> {
        match self {
            Self::Promotion | Self::Election | Self::CatchUp | Self::SplitBrain => {
                Some(Event::Failover)
            }
            Self::Restart | Self::LeaderRestart => Some(Event::Crash),
            _ => None,
        }
    }

    /// What to change, for any system.
    pub(crate) fn prevention(self) -> &'static str {
        match self {
            Self::Promotion => {
                "Acknowledge a write only when a quorum has it, and promote only a replica that has all acknowledged writes."
            }
            Self::Election => {
                "Check that a restarted node keeps each write that it has confirmed, and promote only a replica that has all acknowledged writes."
            }
            Self::CatchUp => {
                "Check that a crash during or after a catch-up leaves no gap in a replica's data, and promote only a replica that has all acknowledged writes."
            }
            Self::SplitBrain => FENCE,
            Self::Restart => {
                "Make each write durable before it is acknowledged, and check that recovery keeps it after a crash at any point."
            }
            Self::LeaderRestart => {
                "Make each write durable before it is acknowledged, or fail over before a restarted leader serves."
            }
            Self::Clock => "Order writes by a logical clock, and not by wall-clock timestamps.",
            Self::Merge => {
                "Take writes only on the side with a quorum, or merge both sides without dropping one."
            }
            Self::Overwrite => {
                "Replace a value atomically, so that a write that fails or is abandoned leaves the old one."
            }
            Self::Retry => "Give each request an id, so that a retry is applied only once.",
            Self::DeposedLeader => {
                "Have the leader confirm with a quorum, or by a lease, that it still leads before it serves a read."
            }
            Self::Lease => {
                "Measure leases on a monotonic clock, or have the leader confirm each read with a quorum."
            }
            Self::Lag => {
                "Read at a leader that a quorum confirms, or at a quorum that overlaps those of all earlier writes and reads."
            }
            Self::Recovery => {
                "Check that recovery keeps each acknowledged write, and that a restarted node catches up before it serves."
            }
            Self::NewLeader => {
                "Promote only a replica that has all acknowledged writes, and have it apply them before it serves."
            }
            Self::Uncommitted => "Serve only writes that a quorum has.",
            Self::Refusal => {
                "Report a write as failed only if it cannot take effect. Otherwise the client must give its outcome as unknown."
            }
        }
    }
}

pub(super) struct Cause {
    pub kind: Kind,
    /// Empty if the anomaly says it all.
    pub sentences: String,
    /// The faults and the election that show it. None if all of that time may matter.
    pub steps: Option<Vec<Step>>,
    /// The restart that may have lost the write.
    pub restart: Option<Window>,
    /// When an election or a restart had lost the write.
    lost_by: Option<Nanos>,
}

impl Cause {
    pub(super) fn new(kind: Kind, sentences: String) -> Self {
        Self {
            kind,
            sentences,
            steps: None,
            restart: None,
            lost_by: None,
        }
    }

    fn blaming(self, restart: Option<&Window>) -> Self {
        Self {
            restart: restart.cloned(),
            ..self
        }
    }

    fn at(self, at: Nanos) -> Self {
        Self {
            lost_by: Some(at),
            ..self
        }
    }

    fn shown_by(self, steps: Vec<Step>) -> Self {
        Self {
            steps: Some(steps),
            ..self
        }
    }
}

/// An operation, as far as its cause goes.
#[derive(Clone, Copy)]
pub(super) struct Act<'a> {
    /// The node that was asked.
    pub node: Option<&'a str>,
    /// Whether that node may have passed it on.
    pub is_forwarded: bool,
    pub is_write: bool,
    /// Whether it is a read that returned some write.
    pub has_value: bool,
    pub began: Nanos,
    pub ended: Nanos,
}

/// One replication group: its nodes, their faults and its leaders, each in the order of time.
pub(super) struct Group<'a> {
    pub nodes: Vec<&'a str>,
    pub windows: Vec<&'a Window>,
    pub leads: Vec<&'a Lead>,
}

fn hits(window: &Window, node: &str) -> bool {
    window.nodes.iter().any(|one| one == node)
}

/// Whether it kept `node` from hearing `source`. A partition with a detail cuts only some links.
fn separates(window: &Window, source: &str, node: &str) -> bool {
    match &*window.fault {
        "partition" => window.detail.is_empty() && hits(window, source) != hits(window, node),
        _ => takes_away(window) && hits(window, node) && !hits(window, source),
    }
}

/// Whether the others cannot hear its nodes.
fn takes_away(window: &Window) -> bool {
    restarts(window) || ["partition", "pause"].contains(&&*window.fault)
}

/// What a node was while the fault separated it from `source`.
fn absence(window: &Window, source: &str) -> String {
    match &*window.fault {
        "partition" => format!("cut off from {source}"),
        "pause" => "paused".to_owned(),
        _ => "down".to_owned(),
    }
}

impl<'a> Group<'a> {
    /// The node that took an operation: the one that was asked, or the leader behind it or behind a proxy.
    fn taker(&self, act: Act<'a>) -> Option<&'a str> {
        let asked = act.node.filter(|node| self.nodes.contains(node));
        if asked.is_some() && !act.is_forwarded {
            return asked;
        }
        let near = self.leaders_behind(act);
        let is_sound = |node: &&str| {
            let mut own = self.windows.iter().filter(|window| hits(window, node));
            near.contains(node) && !own.any(|window| takes_away(window) && window.covers(act.ended))
        };
        let only = near.first().copied().filter(|_| near.len() == 1);
        only.or(self.leader_at(act.ended).filter(is_sound))
            .or(asked)
    }

    /// The leaders that an operation could reach. A new one serves before a poll sees it, and an old one after the last poll that did.
    fn leaders_behind(&self, act: Act<'a>) -> BTreeSet<&'a str> {
        let asked = act.node.filter(|node| self.nodes.contains(node));
        let near = self.leads.iter().filter(|lead| {
            (lead.from.saturating_sub(2 * JUST_AFTER)..=lead.to + POLL).contains(&act.ended)
                && asked.is_none_or(|node| !self.is_apart(&lead.node, node, act.ended))
        });
        near.map(|lead| &*lead.node).collect()
    }

    fn is_apart(&self, source: &str, node: &str, at: Nanos) -> bool {
        self.windows
            .iter()
            .any(|window| window.covers(at) && separates(window, source, node))
    }

    /// Returns a clock fault that was in force then. Without a leader, an earlier one counts too if it was the last fault or was never undone.
    fn moved_clock(&self, at: Nanos) -> Option<&'a Window> {
        let earlier = || {
            self.windows
                .iter()
                .copied()
                .filter(|window| began(window) <= at)
        };
        earlier()
            .rfind(|window| window.fault == "clock")
            .filter(|clock| {
                clock.covers(at)
                    || self.leads.is_empty()
                        && (clock.is_instant || earlier().all(|one| began(one) <= ended(clock)))
            })
    }

    /// The restarts in that time, of one node or of any.
    fn restarts(&self, node: Option<&str>, from: Nanos, to: Nanos) -> Vec<&'a Window> {
        Vec::from_iter(self.windows.iter().copied().filter(|window| {
            restarts(window) && window.meets(from, to) && node.is_none_or(|node| hits(window, node))
        }))
    }

    /// The last time until then that a node began to lead. A poll may see that late.
    fn lead_of(&self, node: &str, at: Nanos) -> Option<&'a Lead> {
        let own = || self.leads.iter().copied().filter(|lead| lead.node == node);
        own()
            .rfind(|lead| lead.from <= at)
            .or_else(|| own().find(|lead| lead.from <= at + JUST_AFTER))
    }

    fn leader_at(&self, at: Nanos) -> Option<&'a str> {
        let lead = self
            .leads
            .iter()
            .rfind(|lead| (lead.from..=lead.to).contains(&at));
        lead.map(|lead| &*lead.node)
    }

    /// The leaders after `own` that led in that time.
    fn successors(&self, own: &Lead, from: Nanos, to: Nanos) -> Vec<&'a Lead> {
        let later = self.leads.iter().copied().filter(|lead| {
            lead.from > own.from && lead.to + JUST_AFTER >= from && lead.from <= to + JUST_AFTER
        });
        let mut all = Vec::from_iter(later.skip_while(|lead| lead.node == own.node));
        all.dedup_by_key(|lead| &lead.node);
        // Only the one that served at the end can have been seen late.
        let served = all.iter().filter(|lead| lead.from <= to).count();
        let is_late = served == 0 || all[served - 1].to + POLL < to;
        all.truncate(served + usize::from(is_late));
        all
    }

    /// The start of a fault, without its process.
    fn told(&self, window: &Window) -> String {
        let plain = Window {
            detail: String::new(),
            ..window.clone()
        };
        words(&plain, &self.nodes).0
    }

    /// The starts of these faults, and an election.
    fn steps(&self, windows: &[&Window], next: &Lead) -> Vec<Step> {
        let starts = windows
            .iter()
            .map(|window| Step::meanwhile(began(window), words(window, &self.nodes).0));
        let mut steps = Vec::from_iter(starts);
        steps.dedup_by(|next, last| (next.at, &next.text) == (last.at, &last.text));
        steps.push(Step::election(next));
        steps
    }
}
