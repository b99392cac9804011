//! Sorts the findings of a run into bugs.
//!
//! A bug is known by its symptom, its fatal line, and what the accused node had just been through. One incident often violates several
//! claims, and harms several keys in different ways. So a finding that follows from a graver one joins the bug of that one.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::history::Nanos;

use super::circumstance::STALE_READ;
use super::faults::{Faults, JUST_AFTER, MS};
use super::responses::Responses;
use super::shape::Shape;
use super::{crashed, gravity};
use crate::report::bugs::Bug;
use crate::report::isolation;
use crate::report::verdict::{Finding, RunVerdict};
use crate::trial::claim::Claim;

/// Of the findings with one claim, anomaly and line, this many are examined, since each takes a pass over the history.
/// The rest join the bug of the first one.
pub(super) const EXAMINED: usize = 100;

const TOGETHER: Nanos = 20 * MS;
const LOST_DELETE: &str = "lost delete";

struct Incident<'v> {
    finding: &'v Finding,
    shape: Shape,
    /// The first and the last moment of its proof, if that has operations.
    window: Option<(Nanos, Nanos)>,
}

impl Incident<'_> {
    /// Whether it only says that some operations have no order, or that a read lacked a write.
    fn is_unspecific(&self) -> bool {
        self.finding.claim == Claim::LINEARIZABLE || !matches!(self.shape, Shape::Other(_))
    }

    fn follows_from(&self, graver: &Self) -> bool {
        let (own, other) = (self.finding, graver.finding);
        if [Claim::RECOVERS, Claim::CONVERGENCE, Claim::FAILS_OVER]
            .iter()
            .any(|claim| own.claim == *claim)
        {
            return crashed(other).is_some()
                || own.claim == Claim::CONVERGENCE && matches!(graver.shape, Shape::Lost { .. });
        }
        if isolation::is_level(&own.claim) {
            // The gravest anomaly of isolation implies the others, and a lost append causes cycles too.
            return isolation::is_level(&other.claim)
                || matches!(&graver.shape, Shape::Lost { write, .. } if write.f == "txn");
        }
        // Reads that waited for a new leader are answered together, whichever node each was sent to.
        if let (Shape::Stale { read, .. }, Shape::Stale { read: other, .. }) =
            (&self.shape, &graver.shape)
            && read.ended.abs_diff(other.ended) < TOGETHER
        {
            return true;
        }
        let Some(((from, to), (other_from, other_to))) = self.window.zip(graver.window) else {
            return false;
        };
        let overlaps = from <= other_to && other_from <= to;
        let is_vague = matches!(self.shape, Shape::Other(_));
        // Writes that went missing together were acknowledged at about the same time.
        let is_same_loss = matches!(graver.shape, Shape::Lost { .. })
            && from.abs_diff(other_from) < 2 * JUST_AFTER;
        self.is_unspecific()
            && overlaps
            && (own.key == other.key || graver.is_unspecific() && (is_vague || is_same_loss))
    }
}

/// Returns the bugs, the gravest first. The first finding of each is the one that says most.
pub(in crate::report) fn bugs(
    verdict: &RunVerdict,
    calls: &Calls,
    responses: &Responses,
) -> Vec<Bug> {
    let faults = Faults::new(verdict, calls, true);
    let mut alike = BTreeMap::<_, Vec<&Finding>>::new();
    for finding in &verdict.findings {
        alike
            .entry((&finding.claim, &finding.anomaly, finding.cause()))
            .or_default()
            .push(finding);
    }
    let examined = alike
        .values()
        .flat_map(|all| all.iter().copied().take(EXAMINED));
    let mut incidents = Vec::from_iter(examined.map(|finding| {
        let mut shape = Shape::of(calls, finding);
        shape.name_nodes(responses);
        Incident {
            finding,
            window: shape.window(),
            shape,
        }
    }));
    incidents.sort_by_cached_key(|one| {
        let level = checkers::Level::find(&one.finding.claim)
            .filter(|_| isolation::is_level(&one.finding.claim));
        (level, gravity(one.finding, &one.shape, &faults))
    });
    // An anomaly that the trial allows must not lend its fingerprint to one that fails the run.
    let allowed = verdict.violations().1;
    incidents.sort_by_key(|one| allowed.iter().any(|claim| claim.claim == one.finding.claim));
    // Few bugs bring several deleted keys back and lose nothing else, so that symptom needs no circumstance.
    let lost = incidents.iter().filter_map(|one| match &one.shape {
        Shape::Lost { write, .. } => Some((write.call, write.is_delete())),
        _ => None,
    });
    let lost = BTreeMap::from_iter(lost);
    let loses_only_deletes = lost.len() > 1 && lost.values().all(|is_delete| *is_delete);
    let (mut bugs, mut places) = (Vec::<Bug>::new(), Vec::<usize>::new());
    for (at, incident) in incidents.iter().enumerate() {
        // A failover that loses a write does so whatever kind of write it is.
        let symptom = match &incident.shape {
            lost @ Shape::Lost { .. } if loses_only_deletes && !faults.is_failover(lost) => {
                Some(LOST_DELETE)
            }
            Shape::Lost { .. } => Some("lost write"),
            Shape::Uncommitted { .. } => Some("dirty read"),
            Shape::Stale { .. } => Some("stale read"),
            Shape::Other(_) if incident.finding.anomaly == STALE_READ => Some("stale read"),
            // A watch that goes back repeats events or delivers older ones, depending on where it began.
            Shape::Other(_) => ["watch-duplicate", "watch-out-of-order"]
                .contains(&&*incident.finding.anomaly)
                .then_some("watch out of order"),
        };
        let own = Bug::of(
            incident.finding,
            symptom,
            faults
                .been_through(&incident.shape, incident.finding)
                .filter(|_| symptom != Some(LOST_DELETE)),
        );
        let cause = incidents[..at]
            .iter()
            .position(|graver| incident.follows_from(graver));
        let same = bugs
            .iter()
            .position(|bug| bug.fingerprint == own.fingerprint);
        let place = same.or(cause.map(|at| places[at])).unwrap_or(bugs.len());
        match bugs.get_mut(place) {
            Some(bug) => bug.findings.extend(own.findings),
            None => bugs.push(own),
        }
        places.push(place);
    }
    for all in alike.values().filter(|all| all.len() > EXAMINED) {
        if let Some(bug) = bugs
            .iter_mut()
            .find(|bug| bug.findings.contains(&all[0].id))
        {
            bug.findings
                .extend(all[EXAMINED..].iter().map(|finding| finding.id.clone()));
        }
    }
    bugs
}
