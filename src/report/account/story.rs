//! Which operations, faults and elections tell a finding.

use std::collections::BTreeSet;

use checkers::history::Nanos;

use super::cause::Cause;
use super::faults::{Faults, MS, began};
use super::shape::Shape;
use super::{Step, crashed, failed_starts, logs};
use crate::nemesis::rounds::Told;
use crate::report::recorded::Recorded;
use crate::report::verdict::Finding;
use crate::trial::claim::Claim;
use crate::trial::evidence::Observed;

/// This many operations of a proof are told, and this many faults and elections between them.
const MOST: (usize, usize) = (4, 5);
/// The log lines of a crash or an outage begin at one of the last `RECENT` faults.
pub(super) const RECENT: usize = 3;

pub(super) struct Story {
    pub steps: Vec<Step>,
    /// First the moments that matter most.
    pub moments: Vec<Nanos>,
    /// The time in which a fault can have caused it.
    pub bounds: (Nanos, Nanos),
    pub cause: Option<Cause>,
    pub has_chain: bool,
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
        let operations = shape.culprit().into_iter().chain(shown.iter().copied());
        let mut moments = Vec::from_iter(operations.map(|op| op.ended).filter(|at| *at <= to));
        let elections = |from| {
            faults
                .elections()
                .filter(move |step| (from..=to).contains(&step.at))
        };
        let mut between = faults.steps(from, to);
        between.extend(elections(from));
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
            faults.name_points(&mut between);
        }
        let chains = Chains::of(run, shape, from, to);
        let mut chain = chains.steps();
        let has_chain = !chain.is_empty();
        if has_chain && finding.claim == Claim::PROCEDURES {
            moments = Vec::from_iter(chain.iter().rev().map(|step| step.at).chain([to]));
        }
        // A round tells only what schism did.
        if let Some(begun) = run.verdict.rounds().and(chain.first()).map(|step| step.at) {
            chain.extend(elections(begun).last());
        }
        let mut cause = faults.cause(shape).or(retry);
        let decisive = cause.as_mut().and_then(|cause| cause.steps.take());
        let is_decided = decisive.is_some();
        let mut suspects = Vec::from_iter(cause.as_ref().and_then(|cause| cause.restart.as_ref()));
        if !is_decided {
            suspects.extend(faults.decisive_restarts(shape, accused(shape, finding), from, to));
        }
        let restarts = Vec::from_iter(suspects.iter().copied().map(began));
        steps.extend(match decisive {
            Some(steps) => steps,
            None if has_chain => {
                between.retain(|step| restarts.contains(&step.at) && chains.omit(step.at));
                chain.extend(between);
                chain
            }
            None => thinned(between, !shown.is_empty(), &restarts),
        });
        steps.extend(suspects.first().and_then(|restart| faults.undone(restart)));
        steps.sort_by_key(|step| step.at);
        Self {
            steps,
            moments,
            bounds: (from, to),
            cause,
            has_chain,
            is_decided,
        }
    }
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

/// The chains of interrupted elections, procedures or rounds of a run.
struct Chains {
    all: Vec<Told>,
    /// Those at the beginning and at the end of a finding.
    shown: [Option<usize>; 2],
    to_ms: u64,
}

impl Chains {
    fn of(run: &Recorded, shape: &Shape, from: Nanos, to: Nanos) -> Self {
        let shown = shape.shown();
        // The last write is the one that went missing, such as a delete.
        let writes = shown
            .iter()
            .filter(|op| op.is_write && op.ended < to && matches!(shape, Shape::Other(_)));
        let written = writes.map(|op| op.ended).max().unwrap_or(from);
        let tally = Observed::of(&run.calls).and_then(|observed| observed.seen.at_points);
        let all = tally.map(|tally| tally.story).unwrap_or_default();
        Self::new(all, if shown.is_empty() { to } else { written }, to)
    }

    fn new(all: Vec<Told>, from: Nanos, to: Nanos) -> Self {
        let shown = [from, to].map(|at| {
            let last = all.iter().rfind(|one| one.at_ms <= at / MS);
            last.or(all.first()).map(|one| one.chain)
        });
        Self {
            all,
            shown,
            to_ms: to / MS,
        }
    }

    fn shows(&self, one: &Told) -> bool {
        self.shown.contains(&Some(one.chain)) && one.at_ms <= self.to_ms
    }

    /// Whether a fault at this time belongs to a chain that is not shown.
    fn omit(&self, at: Nanos) -> bool {
        let nearest = self
            .all
            .iter()
            .min_by_key(|one| one.at_ms.abs_diff(at / MS));
        nearest.is_some_and(|one| !self.shows(one))
    }

    fn steps(&self) -> Vec<Step> {
        let told = Vec::from_iter(self.all.iter().filter(|one| self.shows(one)));
        let repeats = told.chunk_by(|one, next| one.words == next.words);
        Vec::from_iter(repeats.map(|same| {
            let times = (same.len() > 1).then(|| format!(", {} times", same.len()));
            Step::meanwhile(
                same[0].at_ms * MS,
                same[0].words.clone() + &times.unwrap_or_default(),
            )
        }))
    }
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

    #[test]
    fn a_restart_in_a_round_that_is_not_told_is_added_once() {
        let told = |chain, at_ms| Told {
            chain,
            at_ms,
            words: format!("step at {at_ms}"),
        };
        let all =
            (0..5).flat_map(|chain| [100, 400].map(|ms| told(chain, chain as u64 * 1000 + ms)));
        let chains = Chains::new(all.collect(), 1200 * MS, 3900 * MS);
        let times = Vec::from_iter(chains.steps().iter().map(|step| step.at / MS));
        assert_eq!(times, [1100, 1400, 3100, 3400]);
        // A step is recorded just before or just after its fault.
        for (at_ms, is_omitted) in [(1450, false), (2050, true), (2450, true), (3050, false)] {
            assert_eq!(chains.omit(at_ms * MS), is_omitted, "{at_ms}");
        }
    }
}
