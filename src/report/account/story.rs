//! Which operations, faults and elections tell a finding.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos};

use super::cause::{self, Cause, POLL};
use super::faults::{Faults, JUST_AFTER, MS, began};
use super::operations::Operation;
use super::shape::Shape;
use super::{Step, crashed, failed_starts, logs};
use crate::nemesis::rounds::Moment;
use crate::report::recorded::Recorded;
use crate::report::verdict::Finding;
use crate::trial::claim::Claim;
use crate::trial::evidence::Observed;

/// This many operations of a proof are told, and this many faults and elections between them.
const MOST: (usize, usize) = (4, 8);
/// The log lines of a crash or an outage begin at one of the last `RECENT` faults.
pub(super) const RECENT: usize = 3;

pub(super) struct Story {
    pub steps: Vec<Step>,
    /// First the moments that matter most.
    pub moments: Vec<Nanos>,
    /// The time in which a fault can have caused it.
    pub bounds: (Nanos, Nanos),
    pub cause: Option<Cause>,
    /// Whether its faults are only those of the cause.
    pub is_decided: bool,
}

impl Story {
    pub(super) fn of(
        run: &Recorded,
        finding: &Finding,
        shape: &Shape,
        faults: &Faults<'_>,
    ) -> Self {
        let shown = shape.shown();
        let last = &shown[shown.len().saturating_sub(MOST.0)..];
        let mut steps = Vec::from_iter(last.iter().map(|op| op.step(shape.element())));
        let (from, to, death) = bounds(run, finding, shape, &steps);
        // Unless that crash interrupted a start, the node had recovered from all earlier ones.
        let from = crashed(finding)
            .and_then(|node| faults.failed_start(node, death?))
            .filter(|(crash, _)| crash.during != Moment::Start)
            .map_or(from, |(_, at)| at);
        let operations = shape.culprit().into_iter().chain(shown.iter().copied());
        let mut moments = Vec::from_iter(operations.map(|op| op.ended).filter(|at| *at <= to));
        let mut cause = faults.cause(shape);
        let traced = cause.as_ref().and_then(|cause| cause.restart.clone());
        let mut nodes = match shape {
            Shape::Stale { newer: first, read }
            | Shape::Uncommitted {
                write: first, read, ..
            } => [first, read].map(|op| faults.servers(op)).concat(),
            // Any node may have had a write that is lost.
            _ => Vec::from_iter(crashed(finding)),
        };
        if let Some(restart) = traced.as_ref().filter(|_| !nodes.is_empty()) {
            nodes.extend(restart.nodes.iter().map(String::as_str));
        }
        let is_clock = cause.as_ref().map(|cause| cause.kind) == Some(cause::Kind::Clock);
        // A fault that has only just ended still acts on the first operation of a proof that names no cause.
        let since = match (shape, shape.window()) {
            (Shape::Other(reads), _) if finding.claim == Claim::CONVERGENCE => {
                nodes.extend(reads.iter().filter_map(|read| read.node.as_deref()));
                last_overwrite(&run.calls, reads.first())
            }
            (Shape::Other(_), Some((first, _))) => first.saturating_sub(JUST_AFTER),
            // A clock may have been moved long before, and a cluster may still be settling from its last fault.
            _ if is_clock || cause.is_none() && matches!(shape, Shape::Lost { .. }) => {
                let earlier = faults.touching(&[], 0, if is_clock { from } else { to });
                let last = (earlier.filter(|one| !is_clock || one.fault == "clock")).last();
                last.map_or(from, |window| began(window).min(from))
            }
            _ => from,
        };
        let mut between = faults.steps(&nodes, since, to);
        if failed_starts(run, finding).is_some() {
            // Only a crash can have left the files from which a node does not start.
            let restarts =
                Vec::from_iter(faults.restarts_of(crashed(finding), from, to).map(began));
            between.retain(|step| restarts.contains(&step.at));
        } else {
            // A poll sees a new leader a little after it has begun to serve.
            let is_near = |step: &Step| (since.min(from)..=to + POLL).contains(&step.at);
            between.extend(faults.elections().filter(is_near));
        }
        between.sort_by_key(|step| step.at);
        // Without operations nothing bounds the time, and the first faults of a run tell little of its end.
        let recent = if shown.is_empty() { RECENT } else { usize::MAX };
        moments.extend(between.iter().rev().take(recent).map(|step| step.at));
        let (retry, earlier) = shape.retry(&run.calls).unzip();
        match earlier {
            Some(both) => steps.extend(both),
            None => steps.extend(shape.pending(&run.calls, to)),
        }
        if finding.claim == Claim::NO_CRASH {
            moments = match death {
                Some(at) => vec![at],
                None => [faults.last_start(to), moments].concat(),
            };
        }
        let (events, are_elections) = events(run, crashed(finding), from, to);
        if !events.is_empty() && finding.claim == Claim::PROCEDURES {
            moments = Vec::from_iter(events.iter().rev().map(|step| step.at).chain([to]));
        }
        cause = cause.or(retry);
        let decisive = cause.as_mut().and_then(|cause| cause.steps.take());
        let (is_decided, blamed) = (
            decisive.is_some(),
            cause.as_ref().and_then(|cause| cause.restart.as_ref()),
        );
        // These are never folded: each restart of a node that has crashed, and otherwise the first restart and the accused node's last.
        let own = Vec::from_iter(faults.restarts_of(accused(shape, finding), from, to));
        let mut suspects = Vec::from_iter(
            blamed
                .into_iter()
                .chain(own.last().copied())
                .filter(|_| !is_decided || blamed.is_some()),
        );
        let restarts = Vec::from_iter(
            faults
                .restarts_of(None, from, to)
                .take(1)
                .chain(own.iter().copied().filter(|_| crashed(finding).is_some())),
        );
        let kept = Vec::from_iter(suspects.iter().copied().chain(restarts).map(began));
        let mut told = match decisive {
            Some(steps) => steps,
            // Polls miss the winners of interrupted elections, so only their own events can tell them.
            None if are_elections && crashed(finding).is_none() => events,
            None => {
                let kept = [
                    kept,
                    Vec::from_iter(events.iter().rev().take(MOST.1).map(|step| step.at)),
                ]
                .concat();
                between.extend(events);
                between.sort_by_key(|step| step.at);
                thinned(between, !shown.is_empty(), &kept)
            }
        };
        faults.name_points(&mut told);
        let earlier = blamed.and_then(|restart| faults.crash_before(restart));
        steps.extend(
            earlier
                .filter(|step| step.at < from)
                .into_iter()
                .chain(told),
        );
        suspects.retain(|_| !matches!(shape, Shape::Stale { .. }) || blamed.is_some());
        steps.extend(suspects.first().and_then(|restart| faults.undone(restart)));
        steps.sort_by_key(|step| step.at);
        Self {
            steps,
            moments,
            bounds: (from, to),
            cause,
            is_decided,
        }
    }
}

/// Returns when the register that this operation read was last overwritten. Its replicas cannot have diverged for good before that.
fn last_overwrite(calls: &Calls, read: Option<&Operation>) -> Nanos {
    let writes = read.into_iter().flat_map(|read| {
        (0..read.call).rev().filter(|call| {
            calls.key[*call as usize] == calls.key[read.call as usize]
                && calls.outcome[*call as usize] == Kind::Ok
                && matches!(calls.name(*call), "write" | "delete")
        })
    });
    let mut times = writes.map(|call| Operation::of(calls, call, false).began);
    times.next().unwrap_or(0)
}

/// The node that missed a write, or that crashed.
fn accused<'a>(shape: &'a Shape, finding: &'a Finding) -> Option<&'a str> {
    match shape {
        Shape::Lost { miss: read, .. } | Shape::Stale { read, .. } => read.node.as_deref(),
        _ => crashed(finding),
    }
}

/// The beginning and the end of a finding with this proof, and when its node died.
fn bounds(
    run: &Recorded,
    finding: &Finding,
    shape: &Shape,
    proof: &[Step],
) -> (Nanos, Nanos, Option<Nanos>) {
    let times = proof.iter().map(|step| step.at);
    let (from, to) = times.clone().min().zip(times.max()).unwrap_or((
        0,
        breached_at(run, finding)
            .or_else(|| finding.noticed(&run.calls))
            .or_else(|| crashed_at(run, finding))
            .or_else(|| reported_at(run, finding))
            .unwrap_or(run.length()),
    ));
    // A crash may be noticed several faults later.
    let death = crashed(finding)
        .filter(|_| run.is_run() && failed_starts(run, finding).is_none())
        .and_then(|node| logs::died_at(run, node, &finding.argument))
        .filter(|at| *at <= to);
    match shape {
        // What came after a write was first missed did not lose it.
        Shape::Lost { miss, .. } => (from, miss.ended, death),
        _ => (from, death.unwrap_or(to), death),
    }
}

/// When a procedure went wrong. No event of the history has that time.
fn breached_at(run: &Recorded, finding: &Finding) -> Option<Nanos> {
    let claim = run.verdict.claim(Claim::PROCEDURES)?;
    let at = claim.findings.iter().position(|id| *id == finding.id)?;
    let seen = Observed::of(&run.calls)?.seen;
    seen.operations()?.breaches.get(at)?.at_ms.checked_mul(MS)
}

/// When the last status that is part of a proof was recorded.
fn reported_at(run: &Recorded, finding: &Finding) -> Option<Nanos> {
    let mut statuses = run.calls.nemesis().iter().filter(|op| op.f == *"status");
    Some(statuses.rfind(|op| finding.ops.contains(&op.index))?.time)
}

/// When the crash of a finding was noticed.
fn crashed_at(run: &Recorded, finding: &Finding) -> Option<Nanos> {
    let node = crashed(finding)?;
    let crashes = Observed::of(&run.calls)?.seen.crashes;
    crashes
        .iter()
        .find(|crash| crash.node == node)?
        .seen_ms?
        .checked_mul(MS)
}

/// Returns what schism did besides its faults, and whether it interrupted elections. That is in the rounds in which the time begins and
/// ends, or for a crash in the last round that names its node.
fn events(run: &Recorded, node: Option<&str>, from: Nanos, to: Nanos) -> (Vec<Step>, bool) {
    let tally = Observed::of(&run.calls)
        .and_then(|observed| observed.seen.at_points)
        .unwrap_or_default();
    let are_elections = tally.coverage.elections.is_some();
    let mut all = tally.story;
    all.retain(|one| one.at_ms <= to / MS && (are_elections || !one.is_fault()));
    let last = |at: Nanos| {
        all.iter()
            .rfind(|one| one.at_ms <= at / MS)
            .map(|one| one.chain)
    };
    let own = node
        .and_then(|node| all.iter().rfind(|one| one.words.contains(node)))
        .map(|one| one.chain);
    let shown = [last(from), last(to), own];
    let told = Vec::from_iter(all.iter().filter(|one| shown.contains(&Some(one.chain))));
    let steps = told
        .chunk_by(|one, next| one.words == next.words)
        .map(|same| {
            let times = (same.len() > 1).then(|| format!(", {} times", same.len()));
            Step::meanwhile(
                same[0].at_ms * MS,
                same[0].words.clone() + &times.unwrap_or_default(),
            )
        });
    (steps.collect(), are_elections)
}

/// The first fault after an operation, the next leader and the suspected `restarts` matter as much as the last steps before the proof.
fn thinned(steps: Vec<Step>, has_beginning: bool, restarts: &[Nanos]) -> Vec<Step> {
    if steps.len() <= MOST.1 {
        return steps;
    }
    let election = steps.iter().position(|step| step.is_election);
    let mut kept = match election.filter(|_| has_beginning) {
        // With the fault that led to it.
        Some(at) => BTreeSet::from([0, at.saturating_sub(1), at]),
        None => BTreeSet::from_iter(has_beginning.then_some(0)),
    };
    for at in (0..steps.len()).rev() {
        kept.extend((kept.len() < MOST.1 - 1).then_some(at));
    }
    kept.extend((0..steps.len()).filter(|at| restarts.contains(&steps[*at].at)));
    let all = Vec::from_iter(
        steps
            .into_iter()
            .enumerate()
            .map(|(at, step)| (kept.contains(&at), step)),
    );
    let lengths = Vec::from_iter(all.chunk_by(|one, next| !one.0 && !next.0).map(<[_]>::len));
    let mut all = all.into_iter().map(|(_, step)| step);
    Vec::from_iter(lengths.into_iter().filter_map(|length| {
        let first = all.by_ref().take(length).reduce(|first, _| first)?;
        Some(match length {
            1 => first,
            _ => Step::meanwhile(first.at, format!("({length} more faults and elections)")),
        })
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_election_after_a_write_is_never_folded() {
        for election in 0..200 {
            let steps = (0..200).map(|at| Step {
                is_election: at >= election && at % 7 == election % 7,
                ..Step::meanwhile(at, String::new())
            });
            let shown = thinned(steps.collect(), true, &[]);
            let first = shown.iter().find(|step| step.is_election).unwrap();
            assert_eq!((first.at, shown.last().unwrap().at), (election, 199));
            assert!(shown.len() <= MOST.1 + 1);
        }
    }

    #[test]
    fn the_suspected_restart_is_never_folded() {
        for restart in 0..200 {
            let steps = (0..200).map(|at| Step {
                is_election: at % 7 == 3,
                ..Step::meanwhile(at, at.to_string())
            });
            let shown = thinned(steps.collect(), true, &[restart]);
            assert!(shown.iter().any(|step| step.text == restart.to_string()));
            assert!(shown.len() <= MOST.1 + 3);
        }
    }
}
