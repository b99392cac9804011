//! What follows a loss in every report: the settings that were read, and what to change.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::account::cause::Kind as Cause;
use super::losses::Losses;
use super::verdict::RunVerdict;
use crate::databases::Event;
use crate::hosts::durability::Durability;
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::trial::Scenario;
use crate::trial::evidence::{Observed, Settling};

pub(super) const FENCE: &str = "Fence the old primary before another takes writes: stop it, or close its connections. Do not fail back \
                     automatically. Synchronous replication does not prevent split brain.";

const COMPLETE_LATER: &str = "Only the workers had faults, so the application lost this work. Complete a job only after its \
                              effect is stored.";

/// Its section of a verdict.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Remedy {
    product: Option<String>,
    settings: BTreeMap<String, String>,
    /// Empty without a loss.
    prevention: Vec<String>,
    /// The event that a prevention is about, if it has one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    events: Vec<Option<Event>>,
    /// No setting explains the loss, so the prevention only says what to check.
    #[serde(rename = "is-guess", skip_serializing_if = "std::ops::Not::not")]
    is_guess: bool,
}

impl Remedy {
    /// None for a database that schism does not know, unless its client describes it.
    pub(super) fn of(plan: &Scenario, calls: &Calls, verdict: &RunVerdict) -> Option<Self> {
        let observed = Observed::of(calls)?;
        let durability = observed.seen.durability?;
        let mut events = events(plan, calls, &observed.settling.unwrap_or_default());
        // The user's own command may have cut the power.
        let has_lost_power = plan.has_failover()
            || verdict
                .faults
                .iter()
                .any(|one| one.fault == Kind::PowerLoss.row().name);
        events.extend(has_lost_power.then_some(Event::PowerLoss));
        let (has_lost, advice) = (Losses::of(verdict).is_some(), advice(&durability, &events));
        let event_of = |text: &String| durability.remedies.iter().find(|one| one.text == *text)?.at;
        Some(Self {
            events: Vec::from_iter(advice.iter().filter(|_| has_lost).map(event_of)),
            is_guess: has_lost && advice.is_empty() && !plan.hits_only_workers(),
            prevention: match has_lost {
                true if plan.hits_only_workers() => vec![COMPLETE_LATER.to_owned()],
                true => explained(advice, &durability.unknown, &events),
                false => Vec::new(),
            },
            product: durability.product,
            settings: durability.settings,
        })
    }
}

/// What may have caused a loss in this run.
fn events(plan: &Scenario, calls: &Calls, end: &Settling) -> Vec<Event> {
    let is_crash = |fault: &Fault| {
        fault.effect.rounds().is_some()
            || matches!(
                fault.effect.kind(),
                Kind::Kill | Kind::Stop | Kind::PowerLoss
            )
    };
    let kept_leader = match end.leaders.is_empty() {
        true => plan
            .faults
            .iter()
            .all(|fault| fault.target == Some(Target::All)),
        // After several failovers it may lead again.
        false => {
            end.leaders == end.leaders_before
                && (super::leaders::leads(calls).iter()).all(|one| end.leaders.contains(&one.node))
                && plan.faults.iter().all(|fault| {
                    fault.target == Some(Target::All)
                        || plan.faults.len() == 1 && fault.every.is_none()
                })
        }
    };
    // Procedures move the leader, which may be back in the end.
    let kept_leader = kept_leader
        && (!plan.runs_procedures()
            || plan.random_rounds().is_some()
                && (plan.data_count() == 1 || plan.has_fixed_primary()));
    if !plan.faults.iter().any(is_crash) && !plan.has_failover() {
        vec![Event::Failover]
    } else if plan.faults.iter().all(is_crash)
        && (kept_leader || plan.node_count() == 1 && plan.uses_lab())
    {
        vec![Event::Crash]
    } else {
        vec![Event::Failover, Event::Crash]
    }
}

/// The advice against a loss by these events.
pub(super) fn advice(durability: &Durability, events: &[Event]) -> Vec<String> {
    if durability.split_brain.is_some() {
        return vec![FENCE.to_owned()];
    }
    let shipped = durability
        .remedies
        .iter()
        .filter(|advice| advice.at.is_none_or(|at| events.contains(&at)));
    Vec::from_iter(
        shipped
            .map(|advice| &advice.text)
            .chain(&durability.advice)
            .cloned(),
    )
}

/// The advice, or else why there is none.
pub(super) fn explained(advice: Vec<String>, unknown: &[String], events: &[Event]) -> Vec<String> {
    if !advice.is_empty() {
        return advice;
    }
    let why = match unknown.iter().any(|what| what == "settings") {
        true => "The settings could not be read.",
        false => "No reported setting explains the loss.",
    };
    let has = |event| events.contains(&event);
    let check = match has(Event::Failover) {
        true if has(Event::Crash) => {
            "Check that a restarted server still has all its writes, and that a failover promotes a replica that has them."
        }
        true => "Check that the failover promotes a replica that has all writes.",
        false => "Check that the data is on storage that outlasts a restart.",
    };
    vec![format!("{why} {check}")]
}

/// The name of the database, if the system has that of a project or a URL.
pub(crate) fn product(verdict: &RunVerdict) -> Option<String> {
    verdict.section::<Remedy>()?.product
}

/// The durability settings of the primary before the load, each as `name = value`.
pub(crate) fn settings(verdict: &RunVerdict) -> Vec<String> {
    assignments(&verdict.section::<Remedy>().unwrap_or_default().settings)
}

pub(super) fn assignments(settings: &BTreeMap<String, String>) -> Vec<String> {
    Vec::from_iter(settings.iter().map(crate::databases::assignment))
}

/// After a loss: how to prevent it, in sentences.
pub(crate) fn prevention(verdict: &RunVerdict) -> Vec<String> {
    verdict.section::<Remedy>().unwrap_or_default().prevention
}

/// Whether its prevention only says what to check.
pub(super) fn is_guess(verdict: &RunVerdict) -> bool {
    verdict.section::<Remedy>().is_some_and(|one| one.is_guess)
        && verdict.causes().workaround().is_none()
}

/// The prevention and the settings, as lines with their labels. Where no setting explains a violation, a measured workaround comes
/// first, then what prevents its `cause` in any system, and then a guess.
pub(crate) fn answers(verdict: &RunVerdict, cause: Option<Cause>) -> Vec<(&'static str, String)> {
    let mut remedy = verdict.section::<Remedy>().unwrap_or_default();
    let other = verdict
        .causes()
        .workaround()
        .or(cause.map(|cause| cause.prevention().to_owned()));
    if let Some(other) = other.filter(|_| remedy.is_guess || remedy.prevention.is_empty()) {
        return vec![("prevention", other)];
    }
    let event = cause.and_then(Cause::event);
    if let Some(at) = remedy
        .events
        .iter()
        .position(|own| event.is_some() && *own == event)
        && let Some(first) = remedy.prevention.get_mut(..=at)
    {
        first.rotate_right(1);
    }
    match remedy.prevention {
        none if none.is_empty() => Vec::new(),
        advice => Vec::from_iter(
            labelled("prevention", advice).chain(labelled("settings", settings(verdict))),
        ),
    }
}

/// Only the first line has the label.
pub(super) fn labelled(
    label: &'static str,
    lines: impl IntoIterator<Item = String>,
) -> impl Iterator<Item = (&'static str, String)> {
    std::iter::once(label)
        .chain(std::iter::repeat(""))
        .zip(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::durability::{Advice, SplitBrain};

    #[test]
    fn a_measured_workaround_replaces_a_guess() {
        use crate::report::causes::{Causes, Variant};
        let told = |is_guess, repeats: (u32, u32), other: (u32, u32), is_option| {
            let variant = |words: &str, (shown, runs), is_option| Variant {
                words: words.to_owned(),
                shown,
                runs,
                is_option,
            };
            let mut verdict = RunVerdict::default();
            verdict.add_section(Some(Remedy {
                prevention: vec!["advice".to_owned()],
                is_guess,
                ..Remedy::default()
            }));
            verdict.note_causes(Causes {
                variants: vec![
                    variant("repeats", repeats, false),
                    variant("without login", other, is_option),
                ],
                ..Causes::default()
            });
            answers(&verdict, None).remove(0).1
        };
        assert_eq!(
            told(true, (3, 3), (0, 3), true),
            "It did not recur without login. Try that as a workaround."
        );
        assert_eq!(told(false, (3, 3), (0, 3), true), "advice");
        assert_eq!(told(true, (2, 3), (0, 3), true), "advice");
        assert_eq!(told(true, (3, 3), (1, 3), true), "advice");
        assert_eq!(told(true, (1, 1), (0, 1), true), "advice");
        assert_eq!(told(true, (3, 3), (0, 3), false), "advice");
    }

    #[test]
    fn a_cause_picks_the_prevention() {
        let told = |is_guess, cause| {
            let mut verdict = RunVerdict::default();
            verdict.add_section(Some(Remedy {
                prevention: vec!["wait".to_owned(), "sync".to_owned()],
                events: vec![Some(Event::Failover), Some(Event::Crash)],
                is_guess,
                ..Remedy::default()
            }));
            Vec::from_iter(answers(&verdict, cause).into_iter().map(|(_, text)| text))
        };
        assert_eq!(told(false, None), ["wait", "sync"]);
        assert_eq!(told(false, Some(Cause::Restart)), ["sync", "wait"]);
        assert_eq!(
            told(true, Some(Cause::Restart)),
            [Cause::Restart.prevention()]
        );
    }

    #[test]
    fn advice_fits_what_happened() {
        let remedies = [
            (Some(Event::Failover), "wait"),
            (Some(Event::Crash), "sync"),
            (None, "commit"),
        ];
        let mut durability = Durability {
            remedies: remedies
                .map(|(at, text)| Advice {
                    at,
                    text: text.to_owned(),
                })
                .into(),
            ..Durability::default()
        };
        durability = crate::settings::of_data(crate::settings::to_data(&durability)).unwrap();
        assert_eq!(advice(&durability, &[Event::Crash]), ["sync", "commit"]);
        assert_eq!(advice(&durability, &[Event::Failover]), ["wait", "commit"]);
        durability.split_brain = Some(SplitBrain {
            servers: Vec::new(),
            duration_us: 1,
        });
        assert_eq!(advice(&durability, &[Event::Failover]), [FENCE]);
    }
}
