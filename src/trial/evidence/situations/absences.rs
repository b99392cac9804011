//! The outages that call for a failover, and those that are only reported.

use checkers::history::Nanos;

use super::{Course, How, Outage, SECOND};
use crate::systems::notebook::Fresh;
use crate::trial::claim::Claim;
use crate::trial::evidence::failover::Absence;
use crate::trial::situation::{Reach, Situations};

const MS: Nanos = 1_000_000;
/// A shorter time without writes may be an election, or a driver that reconnects.
const NOTABLE: Nanos = 5 * SECOND;

impl Outage {
    /// Whether the other nodes served a fresh client meanwhile.
    pub(super) fn has_fresh_write(&self, fresh: &[Fresh]) -> bool {
        let mut written = fresh.iter().flat_map(|one| &one.written);
        written.any(|(at, node)| (self.from..self.to).contains(&(at * MS)) && !self.has(Some(node)))
    }
}

impl Course<'_> {
    pub(in super::super) fn absences(&self) -> Vec<Absence> {
        let all = self.outages.iter();
        all.filter_map(|outage| self.absence(outage)).collect()
    }

    fn absence(&self, outage: &Outage) -> Option<Absence> {
        let how = match outage.how {
            How::Isolated => "partitioned",
            How::Paused => "paused",
            How::Killed => "killed",
            _ => return None,
        };
        let bound = self.plan.failover_bound().as_secs() * SECOND;
        let (mut from, mut to) = (outage.from, outage.to);
        for other in self
            .outages
            .iter()
            .filter(|other| other.index != outage.index)
        {
            match other.from <= outage.from {
                // Many systems rightly wait before a second failover, or have no replica in sync yet.
                true if other.of_leader && other.to + bound > outage.from => return None,
                true => from = from.max(other.to),
                false => to = to.min(other.from),
            }
        }
        (self.may_be_leader(outage) && outage.nodes.len() * 2 < self.size(outage) && from < to)
            .then(|| Absence {
                node: outage.whom(),
                how,
                index: outage.index,
                from: from / MS,
                to: to / MS,
                written: self.failover(outage).map(|call| call.ended / MS),
            })
    }

    /// Where only a replica in sync may lead, a new leader has none yet. A system that promises linearizability gets no such excuse.
    pub(super) fn refuses_second_failover(&self, fresh: &[Fresh]) -> bool {
        let bound = self.plan.failover_bound().as_secs() * SECOND;
        let mut leaders = self.outages.iter().filter(|outage| outage.of_leader);
        let first = leaders.next().map(|outage| &outage.nodes);
        let mut later = leaders.filter(|outage| {
            Some(&outage.nodes) != first
                && self.calls_for_failover(outage)
                && !self.needs_victim(outage)
        });
        self.plan.policy().is_of_set
            && !self.plan.expect.contains_key(&Claim::LINEARIZABLE)
            && later.any(|outage| {
                self.time_to_fail_over(outage) >= bound
                    && self.failover(outage).is_none()
                    && !outage.has_fresh_write(fresh)
            })
    }

    /// Whether it took the leader away, and at most half of its shard.
    pub(super) fn calls_for_failover(&self, outage: &Outage) -> bool {
        outage.of_leader && outage.is_total() && outage.nodes.len() * 2 <= self.size(outage)
    }

    /// The longest part of an outage in which no fault hit another node of its shard, so that they could elect a leader.
    pub(super) fn time_to_fail_over(&self, outage: &Outage) -> Nanos {
        let mut others = Vec::from_iter(self.outages.iter().filter(|other| {
            !other.groups.is_disjoint(&outage.groups)
                && other.nodes.iter().any(|node| !outage.has(Some(node)))
        }));
        others.sort_by_key(|other| other.from);
        let (mut since, mut longest) = (outage.from, 0);
        for other in others {
            longest = longest.max(other.from.min(outage.to).saturating_sub(since));
            since = since.max(other.to);
        }
        longest.max(outage.to.saturating_sub(since))
    }

    /// Whether a crash trial has left only a quorum with its victim. A system may refuse that, since the victim may lack writes.
    pub(super) fn needs_victim(&self, outage: &Outage) -> bool {
        let is_victim = |other: &Outage| {
            matches!(other.how, How::Killed | How::PowerLoss)
                && other.nodes != outage.nodes
                && (other.from.saturating_sub(SECOND)..other.to).contains(&outage.from)
        };
        outage.how == How::Isolated
            && self.plan.has_rounds()
            && !self.plan.runs_procedures()
            && self.outages.iter().any(is_victim)
    }

    fn has_no_write(&self, outage: &Outage, since: Nanos) -> bool {
        outage.to >= since + NOTABLE
            && !self.during(outage).any(|call| {
                let counts = outage.how == How::Partial || !outage.has(call.node);
                counts && call.is_write && call.is_ok && (since..outage.to).contains(&call.ended)
            })
    }

    /// Adds the outages under partial partitions, and the failovers that only fresh clients saw.
    pub(super) fn add_remarks(&self, fresh: &[Fresh], situations: &mut Situations) {
        for outage in &self.outages {
            let (whom, seconds) = (outage.whom(), (outage.to - outage.from) / SECOND);
            if matches!(outage.how, How::Partial | How::OneWay)
                && self.has_no_write(outage, outage.from)
            {
                situations.outage = Some(format!(
                    "A partial partition of {whom} stopped writes for {seconds} s, which is no violation."
                ));
            }
            let unseen = self
                .absence(outage)
                .filter(|absence| absence.written.is_none());
            let Some((at, node)) = unseen.and_then(|absence| absence.freshly_written(fresh)) else {
                continue;
            };
            (situations.no_failover_ms, situations.leader_kept_ms) = (None, None);
            if self.has_no_write(outage, at * MS) {
                situations.clinging = Some(format!(
                    "The system failed over and the driver did not: without {whom}, only a fresh client could write, at {node}."
                ));
                for one in situations
                    .list
                    .iter_mut()
                    .filter(|one| one.status == Reach::Missed && one.situation.needs_failover())
                {
                    (one.status, one.detail) = (
                        Reach::NotApplicable,
                        "the driver clings to the old leader".to_owned(),
                    );
                }
            }
        }
    }
}
