//! Judges a system's own invariants and assertions, and whether its load generator worked.

use checkers::calls::Calls;
use checkers::faults::events_of;
use checkers::history::Value;
use checkers::{Anomaly, Report, Verdict};

use super::Observed;
use super::facts::Facts;
use crate::systems::description::own::{Holds, Invariant};
use crate::systems::inspection::{Asked, Denial, Inspection, Sample};
use crate::trial::Scenario;
use crate::trial::claim::Claim;

const MS: u64 = 1_000_000;

/// The reports on those of its own claims that the system has.
pub(super) fn reports(plan: &Scenario, calls: &Calls, observed: &Observed) -> Vec<Report> {
    let all = [
        invariants(plan, calls, observed),
        assertions(calls, &observed.own),
        super::procedures::report(calls, observed),
    ];
    all.into_iter().flatten().collect()
}

fn first_fault_ms(calls: &Calls) -> Option<u64> {
    let events = events_of(calls.nemesis());
    Some(events.iter().find(|event| event.id().is_some())?.began / MS)
}

/// Whether a reply shows a violation, and not a server that is down or a cluster that had no time.
fn is_proof(sample: &Sample, invariant: &Invariant, calls: &Calls, observed: &Observed) -> bool {
    let is_well = observed.seen.crashes.is_empty()
        && match sample.is_last {
            true => {
                observed
                    .writes
                    .as_ref()
                    .is_some_and(|writes| writes.succeeded)
                    && observed
                        .settling
                        .as_ref()
                        .is_some_and(|end| end.unready.is_empty())
            }
            false => first_fault_ms(calls).is_none_or(|first| sample.at_ms < first),
        };
    match sample.kind {
        Denial::Broken => is_well || invariant.when == Holds::Always,
        Denial::Silent => is_well,
        Denial::Unclear | Denial::Unasked => false,
    }
}

fn invariants(plan: &Scenario, calls: &Calls, observed: &Observed) -> Option<Report> {
    let all = Some(&plan.system.described()?.invariants).filter(|all| !all.is_empty())?;
    let (mut broken, mut why, never) = (Vec::new(), None, Asked::default());
    let (mut answers, mut unasked) = (0, 0);
    for (name, invariant) in all {
        let asked = observed.own.invariants.get(name).unwrap_or(&never);
        let proof = asked
            .denials
            .iter()
            .find(|one| is_proof(one, invariant, calls, observed));
        broken.extend(proof.map(|sample| finding(name, invariant, sample, calls)));
        if proof.is_none() {
            why = why
                .or_else(|| doubt(name, asked))
                .or_else(|| gap(name, invariant, asked));
        }
        answers += asked.held + asked.held_last + usize::from(proof.is_some());
        unasked += asked.unasked;
    }
    let mut report = report(Claim::INVARIANTS, broken, why);
    report.figure("answers", answers);
    report.figure("unasked", unasked);
    Some(report)
}

pub(super) fn report(claim: Claim, anomalies: Vec<Anomaly>, doubt: Option<String>) -> Report {
    match doubt {
        why if !anomalies.is_empty() => Report {
            anomalies,
            why,
            ..Report::new(claim.checker(), Verdict::Violated)
        },
        Some(why) => Report::undecided(claim.checker(), why),
        None => Report::new(claim.checker(), Verdict::Held),
    }
}

/// Its proof is the last event of the nemesis before it, which places it among the faults.
fn finding(name: &str, invariant: &Invariant, sample: &Sample, calls: &Calls) -> Anomaly {
    let when = match sample.is_last {
        true => "after the cluster had settled".to_owned(),
        false => format!("at {:.1} s", sample.at_ms as f64 / 1e3),
    };
    let (said, mut because) = match &sample.output[..] {
        [] => ("nothing", Vec::new()),
        [line] => (&**line, Vec::new()),
        lines => (
            "several lines",
            Vec::from_iter(lines.iter().map(|line| format!("output: {line}"))),
        ),
    };
    let wanted = invariant
        .prints
        .as_deref()
        .map(str::trim)
        .filter(|wanted| !wanted.is_empty());
    let wanted = wanted
        .map(|wanted| format!(", not {wanted}"))
        .unwrap_or_default();
    let caveat = match first_fault_ms(calls).is_none_or(|first| sample.at_ms < first) {
        true => " No fault had come, so the load alone breaks it, or the rule itself may be wrong.",
        false => "",
    };
    because.push(format!(
        "The invariant {name} did not hold on {} {when}: it printed {said}{wanted}.{caveat}",
        sample.node
    ));
    let before = calls
        .nemesis()
        .iter()
        .rfind(|op| op.time / MS <= sample.at_ms)
        .or(calls.nemesis().first());
    Anomaly {
        name: "broken-invariant".to_owned(),
        key: Some(Value::str(name)),
        ops: Vec::from_iter(before.map(|op| op.index)),
        because,
        cycle: Vec::new(),
    }
}

/// A failure that is no proof, and what would settle it.
fn doubt(name: &str, asked: &Asked) -> Option<String> {
    const EITHER: &str = "that may be a violation or an outage, so make it print what is wrong to standard output, and exit with status 2 if it cannot ask";
    let sample = asked
        .denials
        .iter()
        .find(|one| one.kind != Denial::Unasked)?;
    let (node, said) = (&sample.node, sample.output.join("; "));
    Some(match sample.kind {
        Denial::Broken => format!(
            "the invariant {name} printed {said} on {node}, but the cluster had not recovered"
        ),
        Denial::Silent => format!("the invariant {name} failed on {node} without output; {EITHER}"),
        Denial::Unclear | Denial::Unasked => {
            format!("the invariant {name} failed on {node} ({said}); {EITHER}")
        }
    })
}

fn gap(name: &str, invariant: &Invariant, asked: &Asked) -> Option<String> {
    let is_last = asked.held_last == 0 || asked.denials.iter().any(|one| one.is_last);
    let sample = asked.denials.iter().find(|one| one.is_last == is_last);
    let why = sample
        .map(|one| format!(" on {} ({})", one.node, one.output.join("; ")))
        .unwrap_or_default();
    let when = if is_last {
        "in the end"
    } else {
        "during the load"
    };
    (is_last || invariant.when == Holds::Always && asked.held == 0)
        .then(|| format!("the invariant {name} could not be asked {when}{why}"))
}

/// An invariant may have been broken. No repeat removes that.
pub(super) fn unclear_invariant(facts: &Facts<'_>) -> Option<String> {
    let observed = facts.observed?;
    invariants(facts.plan, facts.calls, observed)
        .filter(|report| report.verdict == Verdict::Undecided)?;
    observed
        .own
        .invariants
        .iter()
        .find_map(|(name, asked)| doubt(name, asked))
}

/// Beside a client, the history does not show whether the generator worked.
pub(super) fn idle_generator(facts: &Facts<'_>) -> Option<String> {
    facts
        .plan
        .system
        .described()?
        .load
        .as_ref()
        .filter(|_| facts.plan.batches().is_none())?;
    let (batches, (begun, ended)) = (&facts.observed?.own.batches, facts.run.load_times()?);
    let since = first_fault_ms(facts.calls)
        .unwrap_or(0)
        .max(begun.midpoint(ended) / MS);
    let error = batches
        .error
        .as_ref()
        .map(|error| format!(" ({error})"))
        .unwrap_or_default();
    (batches.last_ms <= since).then(|| {
        format!(
            "no batch of load.run succeeded after {:.1} s{error}",
            batches.last_ms as f64 / 1e3
        )
    })
}

fn assertions(calls: &Calls, own: &Inspection) -> Option<Report> {
    let evaluated = Some(own.assertions.values().filter(|one| one.can_fail).count())
        .filter(|count| *count > 0 || own.lost.is_some())?;
    let failed = own.assertions.iter().filter_map(|(message, one)| {
        let failure = one.failure.as_ref()?;
        let place = failure
            .place
            .as_ref()
            .map(|place| format!(", in {place}"))
            .unwrap_or_default();
        let details = failure
            .details
            .iter()
            .map(|details| format!("details: {details}"));
        Some(Anomaly {
            name: "failed-assertion".to_owned(),
            key: Some(Value::str(message)),
            ops: Vec::from_iter(calls.nemesis().last().map(|op| op.index)),
            because: details
                .chain([format!(
                    "The assertion {message:?} failed on {}{place}.",
                    failure.node
                )])
                .collect(),
            cycle: Vec::new(),
        })
    });
    let mut report = report(
        Claim::ASSERTIONS,
        failed.collect(),
        own.lost.clone().or(own.unread.clone()),
    );
    report.figure("evaluated", evaluated);
    Some(report)
}
