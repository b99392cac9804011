//! What a standard trial left untested. Unlike a symptom, a gap can be closed by a repeat.

use serde::{Deserialize, Serialize};

use super::facts::Facts;
use super::{Doubt, Severity};
use crate::nemesis::effects::Kind;
use crate::nemesis::effects::disk::UNTESTED;
use crate::nemesis::rounds::Moment;
use crate::trial::situation::{Occurrence, Reach};

pub(super) const NO_CUT: &str = "no election could be cut at a voter's write to a file";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gap {
    pub kind: GapKind,
    pub why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum GapKind {
    /// The trial's fault or situation did not occur.
    Missed,
    /// The tracer could not undo all that a power loss would have.
    Unfollowed,
    /// The run showed that it cannot occur in this system.
    Inapplicable,
    /// It occurred, and other evidence is missing.
    Unproven,
    /// Evidence is missing because a node has crashed.
    NodeDown,
}

pub(super) fn of(facts: &Facts<'_>, doubt: Option<&Doubt>) -> Option<Gap> {
    let (kind, why) = match doubt {
        Some(doubt) if doubt.severity != Severity::Partial => return None,
        Some(doubt) if doubt.cause == super::Cause::Untested => {
            let mut faults = facts.calls.nemesis().iter();
            match faults
                .any(|op| op.f == Kind::PowerLoss.row().name && op.value.get(UNTESTED).is_some())
            {
                true => (GapKind::Unfollowed, doubt.why.clone()),
                false => (GapKind::Missed, doubt.why.clone()),
            }
        }
        _ if !facts.plan.policy().is_of_set => return None,
        Some(doubt) if facts.seen().is_some_and(|seen| !seen.crashes.is_empty()) => {
            (GapKind::NodeDown, doubt.why.clone())
        }
        Some(doubt) if doubt.cause.is_missed_fault() => (GapKind::Missed, doubt.why.clone()),
        Some(doubt) => (GapKind::Unproven, doubt.why.clone()),
        // What did not happen on an overloaded machine may well happen on an idle one.
        None if facts.plan.has_fault(Kind::Crashes)
            && facts.observed.is_some_and(|all| all.starved) =>
        {
            let why = inapplicable(facts)?;
            (
                GapKind::Missed,
                format!("the machine was overloaded, and {why}"),
            )
        }
        None => (GapKind::Inapplicable, inapplicable(facts)?),
    };
    Some(Gap { kind, why })
}

fn inapplicable(facts: &Facts<'_>) -> Option<String> {
    let plan = Some(facts.plan).filter(|plan| !plan.runs_procedures())?;
    if let Some(crashes) = plan.rounds() {
        let coverage = &facts.seen()?.at_points.as_ref()?.coverage;
        let has_quorums = crashes.quorum != Some(false)
            && facts.layout.groups().iter().all(|group| group.len() >= 3);
        return if let Some(cuts) = coverage.elections {
            (cuts == 0).then(|| NO_CUT.to_owned())
        } else if coverage.hit.is_empty() {
            // The other trials must reach a crash point.
            Some("no write crossed a block boundary, so none could be torn".to_owned())
        } else if crashes.during.contains(&Moment::Compaction)
            && coverage.replaces_files == Some(false)
        {
            Some("no file was ever replaced, even under the heavier load; name the server's thresholds in explore.vary".to_owned())
        } else {
            (has_quorums && coverage.through_victim == 0).then(|| {
                "no quorum that needed a crashed node took writes, so its peers may have hidden a loss"
                    .to_owned()
            })
        };
    }
    let all = facts.situations.as_ref()?;
    // If the driver chooses the nodes, a failover is all that the history can show.
    let is_unobservable = all.failover_ms.is_some() && all.clinging.is_none()
        || !plan.reach.is_empty() && plan.reach.iter().all(|one| !one.needs_failover())
        || !plan.system.has_leader()
        // These faults test a node without any failover.
        || plan.reach.is_empty() && (plan.faults.is_empty() || plan.has_fault(Kind::Clock) || plan.needs_disks() || plan.hits_only_workers());
    let is_wanted = |one: &&Occurrence| plan.reach.contains(&one.situation);
    if all.with(Reach::Reached).any(|one| is_wanted(&one))
        || is_unobservable && !facts.awaits_impossible()
    {
        return None;
    }
    // A trial loses its situations once another has shown that.
    let first = all.with(Reach::NotApplicable).find(is_wanted);
    Some(first.map_or("nothing fails over".to_owned(), |one| one.detail.clone()))
}
