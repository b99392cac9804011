//! What the accused node of a finding had just been through. It is a part of the bug's name and of its fingerprint.

use checkers::history::Nanos;

use super::cause::{Group, Kind};
use super::faults::{Faults, ended, restarts};
use super::operations::Operation;
use super::shape::Shape;
use crate::report::verdict::Finding;
use crate::report::windows::Window;

pub(super) const STALE_READ: &str = "stale-read";

/// Where several apply, the first one counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    PowerLoss,
    Clock,
    Restart,
    /// A node serves reads again after a restart, or after a partition in which it did not lead.
    Return,
    CutOff,
    /// A write did not reach the replicas that took over, or the other side of a partition.
    Unreplicated,
}

impl Class {
    fn of(window: &Window) -> Option<Self> {
        match &*window.fault {
            "clock" => Some(Self::Clock),
            "partition" | "pause" | "hold" | "unreachable" => Some(Self::CutOff),
            _ => restarts(window).then_some(Self::Restart),
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::PowerLoss => "after a power loss",
            Self::Clock => "under a wrong clock",
            Self::Restart => "after a restart",
            Self::Return => "after a restart or a reconnection",
            Self::CutOff => "after a partition or a pause",
            Self::Unreplicated => "after a failover or a partition",
        }
    }
}

impl Faults<'_> {
    /// Returns what the accused node had just been through, in the words of a bug's name. There are only a few such classes, since
    /// one bug shows after a kill as after a clean stop, and after a pause as after a partition.
    pub(super) fn been_through(&self, shape: &Shape, finding: &Finding) -> Option<&'static str> {
        let is_spared = |own: Group<'_>| own.windows.is_empty();
        let class = match (shape, super::crashed(finding)) {
            (_, Some(node)) => {
                let noticed = finding.noticed(self.calls).unwrap_or(Nanos::MAX);
                self.touching(&[node], 0, noticed)
                    .last()
                    .and_then(Class::of)
            }
            (Shape::Uncommitted { write, .. }, _) if write.has_failed() => None,
            (Shape::Lost { write, miss, .. }, _) => match self.before_loss(write, miss) {
                // Faults that hit only other roles, such as workers, cannot have affected replication.
                class @ Some(_) if self.group(write).is_some_and(is_spared) => class,
                Some(Class::CutOff) => Some(Class::Unreplicated),
                _ if self.is_failover(shape) => Some(Class::Unreplicated),
                other => other,
            },
            (
                Shape::Stale { newer: first, read }
                | Shape::Uncommitted {
                    write: first, read, ..
                },
                _,
            ) => {
                // Polls may have missed the leader that served a forwarded read, but the trace of the write finds its restart.
                match self.cause(shape).and_then(|cause| cause.restart) {
                    Some(_) => Some(Class::Return),
                    None => self.before_read(first, read),
                }
            }
            // Concurrent writes can leave it open which read of a contradiction is the stale one.
            (Shape::Other(all), _) if finding.anomaly == STALE_READ => {
                let reads = all.iter().filter(|op| op.is_read() && !op.is_final());
                reads
                    .filter_map(|read| self.before_read(&all[0], read))
                    .min()
            }
            (Shape::Other(_), _) => return None,
        };
        // A date from a clock that was ahead goes on hiding later writes after that clock is right again.
        let earlier = || {
            let (began, _) = shape
                .window()
                .filter(|_| !shape.culprit().is_some_and(Operation::has_failed))?;
            self.touching(&[], 0, began)
                .filter_map(Class::of)
                .find(|class| *class == Class::Clock)
        };
        class.or_else(earlier).map(Class::words)
    }

    /// Whether another node took over without the write. It does not matter which fault removed the old leader.
    pub(super) fn is_failover(&self, shape: &Shape) -> bool {
        let kind = self.cause(shape).map(|cause| cause.kind);
        matches!(kind, Some(Kind::Promotion | Kind::SplitBrain))
    }

    /// Any node may have had a write that is lost, unless its writer was partitioned from all others.
    fn before_loss(&self, write: &Operation, miss: &Operation) -> Option<Class> {
        let writer = write.node.as_slice();
        let is_alone = self.touching(&[], write.began, write.began).any(|one| {
            let is_whole = one.fault == "partition" && one.detail.is_empty();
            is_whole && one.nodes == writer && one.covers(write.ended)
        });
        let spares_writer = |one: &Window| writer.iter().any(|node| !one.nodes.contains(node));
        let classes =
            self.touching(&[], write.began, miss.ended)
                .filter_map(|window| match &*window.fault {
                    _ if is_alone && restarts(window) && spares_writer(window) => None,
                    "power-loss" => Some(Class::PowerLoss),
                    // A clock can only give a write the wrong date.
                    "clock" if !window.meets(write.began, write.ended) => None,
                    _ => Class::of(window),
                });
        let earlier = || self.touching(&[], 0, write.began);
        // A clock that stays wrong is recorded as an instant, but it is still in force.
        let clock = earlier().find(|one| one.fault == "clock" && one.is_instant);
        // A leader that has come back may go on acknowledging writes, until it learns of its successor.
        let hits_writer = |one: &&Window| writer.iter().any(|node| one.nodes.contains(node));
        let before = clock.or_else(|| earlier().last().filter(hits_writer));
        classes.min().or_else(|| Class::of(before?))
    }

    fn before_read(&self, missed: &Operation, read: &Operation) -> Option<Class> {
        let (nodes, from, to) = (self.servers(read), missed.began, read.ended);
        // A node that is cut off during a read could not have known better, whatever it has been through before.
        let asked = &nodes[..nodes.len().min(1)];
        let is_cut_off = |window: &Window| Class::of(window) == Some(Class::CutOff);
        let is_isolated = !asked.is_empty() && self.touching(asked, to, to).any(is_cut_off);
        // A follower that returns from a partition is behind, just as one that returns from a restart.
        let has_returned = |window: &Window| {
            is_cut_off(window)
                && ended(window) <= read.ended
                && self
                    .leader_at(window)
                    .is_some_and(|leader| !window.nodes.contains(&leader.node))
        };
        let class = |window: &Window| match Class::of(window)? {
            Class::Restart if is_isolated => None,
            Class::Restart => Some(Class::Return),
            _ if !is_isolated
                && has_returned(window)
                && asked
                    .iter()
                    .all(|node| window.nodes.iter().any(|one| one == node)) =>
            {
                Some(Class::Return)
            }
            class => Some(class),
        };
        let among = |nodes: &[&str]| self.touching(nodes, from, to).filter_map(class).min();
        // A partition has two sides, and the write may have been on the smaller one.
        let of_writer = || {
            let writer = [missed.node.as_deref()?];
            let is_apart = self.touching(&writer, from, missed.ended).any(is_cut_off);
            is_apart.then_some(Class::CutOff)
        };
        among(&nodes)
            .or_else(|| among(&[]).filter(|_| read.is_forwarded))
            .or_else(of_writer)
    }
}
