//! The faults around a finding, in words.

use checkers::calls::Calls;
use checkers::faults::{AT_MS, FAULT_ID};
use checkers::history::Nanos;

use super::Step;
use super::cause::{Cause, Group, Kind};
use super::operations::Operation;
use super::shape::Shape;
use crate::nemesis::rounds::Crash;
use crate::trial::evidence::Observed;

use crate::nemesis::narration::narrate;
use crate::report::leaders::{Lead, leads};
use crate::report::recorded::{Recorded, nodes};
use crate::report::verdict::RunVerdict;
use crate::report::windows::{Window, single_faults};
use crate::report::words::listed;
use crate::systems::clients::ANY_NODE;
use crate::systems::layout::Layout;

pub(super) const MS: Nanos = 1_000_000;
/// A response so soon after a fault may still come from the state that it left.
pub(super) const JUST_AFTER: Nanos = 1000 * MS;

pub(super) struct Faults<'r> {
    verdict: &'r RunVerdict,
    pub calls: &'r Calls,
    /// Only schism's own runs record every fault and leader.
    is_run: bool,
    windows: Vec<Window>,
    leads: Vec<Lead>,
    nodes: Vec<&'r str>,
    layout: Layout,
}

pub(super) fn began(window: &Window) -> Nanos {
    window.from_ms.saturating_mul(MS)
}

pub(super) fn ended(window: &Window) -> Nanos {
    window.to_ms.map_or(Nanos::MAX, |ms| ms.saturating_mul(MS))
}

pub(super) fn restarts(window: &Window) -> bool {
    matches!(&*window.fault, "kill" | "stop" | "power-loss")
}

/// The start and the end of a fault in a cluster of these nodes.
pub(super) fn words(window: &Window, all: &[&str]) -> (String, String) {
    let (who, was) = match &window.nodes[..] {
        [] => ("the cluster".to_owned(), "was"),
        [one] => (one.clone(), "was"),
        some if all.iter().all(|node| some.iter().any(|one| one == node)) => {
            ("all nodes".to_owned(), "were")
        }
        some => (listed(some, "and"), "were"),
    };
    let (start, end) = narrate(&window.fault, &who, was);
    (start + &window.detail, end)
}

impl<'r> Faults<'r> {
    pub(super) fn of(run: &'r Recorded) -> Self {
        Self::new(&run.verdict, &run.calls, run.is_run())
    }

    pub(super) fn new(verdict: &'r RunVerdict, calls: &'r Calls, is_run: bool) -> Self {
        // A node serves until a fault is applied, some time after it was ordered.
        let mut records = verdict.faults.clone();
        for record in records.iter_mut().filter(|record| {
            matches!(
                &*record.fault,
                "kill" | "power-loss" | "pause" | "partition"
            )
        }) {
            record.begun_ms = record.number(AT_MS).unwrap_or(record.begun_ms);
        }
        // It may serve before it is seen to be ready.
        for record in records
            .iter_mut()
            .filter(|record| matches!(&*record.fault, "start" | "power-on"))
        {
            record.done_ms = record.number(AT_MS).or(record.done_ms);
        }
        let mut windows = single_faults(&records);
        for window in windows.iter_mut().filter(|window| window.fault == "hold") {
            let (cut, _) = narrate("cut-transfer", &window.nodes.join(" and "), "was");
            let mut own = records
                .iter()
                .filter(|record| record.begun_ms == window.from_ms);
            if own.any(|record| record.done["trigger"]["by"] == cut) {
                (window.fault, window.is_instant) = ("cut-transfer".to_owned(), true);
            }
        }
        let mut nodes = nodes(verdict, calls);
        nodes.retain(|node| *node != ANY_NODE);
        nodes.sort_unstable();
        Self {
            verdict,
            calls,
            is_run,
            nodes,
            leads: leads(calls),
            layout: verdict.section().unwrap_or_default(),
            windows,
        }
    }

    /// When the last restart began, and when it had succeeded or failed.
    pub(super) fn last_start(&self, before: Nanos) -> Vec<Nanos> {
        let last = self.verdict.faults.iter().rfind(|record| {
            record.begun_ms <= before / MS && matches!(&*record.fault, "start" | "power-on")
        });
        let times = last
            .into_iter()
            .flat_map(|record| [Some(record.begun_ms), record.done_ms]);
        times.flatten().map(|ms| ms.saturating_mul(MS)).collect()
    }

    /// Returns the start and the end of a fault, and says so if it hit the only leader.
    fn words(&self, window: &Window) -> (String, String) {
        let (mut start, end) = words(window, &self.nodes);
        if let (Some(lead), [node]) = (self.leader_at(window), &window.nodes[..])
            && lead.node == *node
            && let Some(rest) = start.strip_prefix(&format!("{node} "))
        {
            start = format!("{node}, the leader, {rest}");
        }
        (start, end)
    }

    /// The replication group that an operation went to. Other roles and shards cannot have its write.
    pub(super) fn group(&self, op: &Operation) -> Option<Group<'_>> {
        let nodes = match self.layout.is_plain() {
            true => self.nodes.clone(),
            false => {
                let of_node = || self.layout.group_of(op.node.as_deref()?);
                let at = self
                    .layout
                    .group_of_call(self.calls, op.call)
                    .or_else(of_node)?;
                let members = self.layout.groups().into_iter().nth(at)?;
                Vec::from_iter(
                    members
                        .iter()
                        .filter_map(|at| Some(&**self.layout.nodes.get(*at)?)),
                )
            }
        };
        let is_member = |node: &String| nodes.contains(&&**node);
        // The crash of an agent leaves the data process of its node alone.
        let is_of_group = |window: &&Window| {
            (window.nodes.is_empty() || window.nodes.iter().any(is_member))
                && !self
                    .layout
                    .roles
                    .iter()
                    .skip(1)
                    .any(|(role, _)| window.detail == format!(" ({role})"))
        };
        Some(Group {
            windows: self.windows.iter().filter(is_of_group).collect(),
            leads: self
                .leads
                .iter()
                .filter(|lead| is_member(&lead.node))
                .collect(),
            nodes,
        })
    }

    /// Whether schism interrupted an election between two operations. Polls miss its winner, so only its chain can tell what happened.
    fn has_cut_election(&self, first: &Operation, last: &Operation) -> bool {
        let tally = Observed::of(self.calls).and_then(|observed| observed.seen.at_points);
        let between = first.began / MS..=last.ended / MS;
        tally.is_some_and(|tally| {
            tally.coverage.elections.is_some()
                && tally.story.iter().any(|step| between.contains(&step.at_ms))
        })
    }

    pub(super) fn cause(&self, shape: &Shape) -> Option<Cause> {
        match shape {
            Shape::Uncommitted { write, .. } if write.has_failed() => {
                Some(Cause::new(Kind::Refusal, String::new()))
            }
            _ if !self.is_run && self.windows.is_empty() => None,
            Shape::Lost { write, miss, .. } if self.has_cut_election(write, miss) => None,
            Shape::Lost { write, miss, .. } => {
                let found = shape.found(self.calls);
                let found = Vec::from_iter(found.iter().map(Operation::act));
                let (group, write, miss) = (self.group(write)?, write.act(), miss.act());
                (shape.is_emptied(self.calls))
                    .then(|| group.overwrite(write, miss))
                    .flatten()
                    .or_else(|| group.loss(write, miss, &found))
            }
            Shape::Stale { newer, read } => self.group(newer)?.staleness(newer.act(), read.act()),
            Shape::Uncommitted { read, later, .. } => {
                self.group(read)?.undoing(read.act(), later.as_ref()?.act())
            }
            Shape::Other(_) => None,
        }
    }

    /// The new leaders. One that was silent for a while is no news.
    pub(super) fn elections(&self) -> impl Iterator<Item = Step> {
        let mut all = Vec::from_iter(&self.leads);
        all.dedup_by_key(|lead| &lead.node);
        all.into_iter().skip(1).map(Step::election)
    }

    /// Returns the nodes that may have served an operation: the one that was asked, and the leaders to which that may have forwarded it.
    pub(super) fn servers<'o>(&'o self, op: &'o Operation) -> Vec<&'o str> {
        let near = |lead: &&Lead| {
            (lead.from.saturating_sub(JUST_AFTER)..=lead.to + JUST_AFTER).contains(&op.ended)
        };
        op.node
            .as_deref()
            .into_iter()
            .chain(self.leads.iter().filter(near).map(|lead| &*lead.node))
            .collect()
    }

    /// Returns the faults in this time that touched one of the nodes. Without nodes it returns all.
    pub(super) fn touching<'s>(
        &'s self,
        nodes: &'s [&str],
        from: Nanos,
        to: Nanos,
    ) -> impl Iterator<Item = &'s Window> {
        let touches = |window: &Window| {
            nodes.is_empty()
                || window.nodes.is_empty()
                || window.nodes.iter().any(|node| nodes.contains(&&**node))
        };
        self.windows
            .iter()
            .filter(move |window| window.meets(from, to) && touches(window))
    }

    pub(super) fn has_power_loss(&self, node: Option<&str>, from: Nanos, to: Nanos) -> bool {
        self.touching(node.as_slice(), from, to)
            .any(|window| window.fault == "power-loss")
    }

    /// Returns the leader at the start of a fault, if there was exactly one.
    pub(super) fn leader_at(&self, window: &Window) -> Option<&Lead> {
        let mut all = self
            .leads
            .iter()
            .filter(|lead| (lead.from..=lead.to + JUST_AFTER).contains(&began(window)));
        all.next().filter(|_| all.next().is_none())
    }

    /// Returns the starts of the faults in this time that touched one of the nodes, and the ends of a few.
    pub(super) fn steps(&self, nodes: &[&str], from: Nanos, to: Nanos) -> Vec<Step> {
        let met = Vec::from_iter(self.touching(nodes, from, to));
        let starts = met
            .iter()
            .map(|window| Step::meanwhile(began(window), self.words(window).0));
        let ends = met
            .iter()
            .filter(|window| !window.is_instant)
            .map(|window| Step::meanwhile(ended(window), self.words(window).1));
        starts
            .chain(ends.filter(|step| step.at <= to && met.len() <= 2))
            .collect()
    }

    /// What a restart took from a disk, if that was a power loss of one node.
    pub(super) fn undone(&self, restart: &Window) -> Option<Step> {
        let ("power-loss", [node]) = (&*restart.fault, &restart.nodes[..]) else {
            return None;
        };
        let mut records = self.verdict.faults.iter();
        let proof = records
            .find(|record| {
                record.fault == restart.fault && record.number(AT_MS) == Some(restart.from_ms)
            })?
            .record()
            .proof?;
        // The rest only proves that it was down.
        let (undone, _) = proof.rsplit_once(", and ")?;
        Some(Step::meanwhile(
            began(restart),
            format!("on the disk of {node}, {undone}"),
        ))
    }

    pub(super) fn restarts_of(
        &self,
        node: Option<&str>,
        from: Nanos,
        to: Nanos,
    ) -> impl Iterator<Item = &Window> {
        self.windows.iter().filter(move |window| {
            restarts(window)
                && window.meets(from, to)
                && node.is_none_or(|node| window.nodes.iter().any(|one| one == node))
        })
    }

    /// Returns the crashes of the rounds, each with its window.
    fn crashes(&self) -> Vec<(Crash, &Window)> {
        let tally = Observed::of(self.calls).and_then(|observed| observed.seen.at_points);
        let crashes = tally.into_iter().flat_map(|tally| tally.crashes);
        Vec::from_iter(crashes.filter_map(|crash| {
            let mut records = self.verdict.faults.iter();
            let at_ms = records
                .find(|record| record.number(FAULT_ID) == Some(crash.fault_id as u64))?
                .number(AT_MS)?;
            let window = self
                .windows
                .iter()
                .find(|window| restarts(window) && window.from_ms == at_ms)?;
            Some((crash, window))
        }))
    }

    /// Returns a crash of a round with its time, if the node died at this time in its first start after it.
    pub(super) fn failed_start(&self, node: &str, at: Nanos) -> Option<(Crash, Nanos)> {
        let mut all = self.crashes().into_iter();
        let (crash, window) =
            all.rfind(|(crash, window)| crash.node == node && began(window) <= at)?;
        (crash.broke_start && at <= ended(window).saturating_add(JUST_AFTER))
            .then_some((crash, began(window)))
    }

    /// Returns the crash at a point whose damage this restart was meant to expose. A round may crash its victim twice for that.
    pub(super) fn crash_before(&self, restart: &Window) -> Option<Step> {
        let all = self.crashes();
        let pair = all.windows(2).find(|pair| pair[1].1 == restart)?;
        let ((first, window), (second, _)) = (&pair[0], &pair[1]);
        let is_sequel = first.at.is_some()
            && second.at.is_none()
            && (&first.node, first.during) == (&second.node, second.during);
        is_sequel.then(|| Step::meanwhile(began(window), first.to_string()))
    }

    /// Names the crash point of each of these steps that has one.
    pub(super) fn name_points(&self, steps: &mut [Step]) {
        for (crash, window) in self
            .crashes()
            .into_iter()
            .filter(|(crash, _)| crash.at.is_some())
        {
            if let Some(step) = steps
                .iter_mut()
                .find(|step| step.at == began(window) && step.text == self.words(window).0)
            {
                step.text = crash.to_string();
            }
        }
    }

    /// The last fault of an operation's node, if that was in force or had just ended.
    fn of_node(&self, op: &Operation) -> Option<&Window> {
        let own = self.windows.iter().filter(|window| {
            op.node
                .as_ref()
                .is_some_and(|node| window.nodes.contains(node))
        });
        // A kill or a pause that has only been ordered leaves a node as it is.
        own.filter(|window| window.meets(op.ended.saturating_sub(JUST_AFTER), op.ended))
            .rfind(|window| {
                window.fault == "partition"
                    || (restarts(window) || window.fault == "pause")
                        && op.ended > began(window).midpoint(ended(window))
            })
    }

    /// Such as "while partitioned".
    pub(super) fn state(&self, op: &Operation) -> Option<&'static str> {
        let window = self.of_node(op)?;
        match &*window.fault {
            "partition" if window.covers(op.ended) => Some("while partitioned"),
            "partition" => Some("just after its partition"),
            "pause" => Some("as it resumed from a pause"),
            _ => restarts(window).then_some("just after its restart"),
        }
    }
}
