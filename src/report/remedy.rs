//! What follows a loss in every report: the settings that were read, and what to change.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::losses::Losses;
use super::verdict::RunVerdict;
use crate::databases::Event;
use crate::hosts::durability::Durability;
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::trial::Scenario;
use crate::trial::evidence::{Observed, Settling};

const FENCE: &str = "Fence the old primary before another takes writes: stop it, or close its connections. Do not fail back \
                     automatically. Synchronous replication does not prevent split brain.";

/// Its section of a verdict.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Remedy {
    product: Option<String>,
    settings: BTreeMap<String, String>,
    /// Empty without a loss.
    prevention: Vec<String>,
}

impl Remedy {
    /// None for a database that schism does not know, unless its client describes it.
    pub(super) fn of(plan: &Scenario, calls: &Calls, verdict: &RunVerdict) -> Option<Self> {
        let observed = Observed::of(calls)?;
        let durability = observed.seen.durability?;
        let mut events = events(plan, &observed.settling.unwrap_or_default());
        // The user's own command may have cut the power.
        let has_lost_power = plan.has_failover()
            || verdict
                .faults
                .iter()
                .any(|one| one.fault == Kind::PowerLoss.row().name);
        events.extend(has_lost_power.then_some(Event::PowerLoss));
        Some(Self {
            prevention: match Losses::of(verdict).is_some() {
                true if plan.hits_only_workers() => vec!["Only the workers had faults, so the application lost this work. Complete a job only after its effect is stored.".to_owned()], true => explained(advice(&durability, &events), &durability.unknown, &events),
                false => Vec::new(),
            },
            product: durability.product,
            settings: durability.settings,
        })
    }
}

/// What may have caused a loss in this run.
fn events(plan: &Scenario, end: &Settling) -> Vec<Event> {
    let is_crash = |fault: &Fault| {
        matches!(
            fault.effect.kind(),
            Kind::Kill
                | Kind::Stop
                | Kind::PowerLoss
                | Kind::Crashes
                | Kind::Operations
                | Kind::Rounds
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
                && plan.faults.iter().all(|fault| {
                    fault.target == Some(Target::All)
                        || plan.faults.len() == 1 && fault.every.is_none()
                })
        }
    };
    // Procedures move the leader, which may be back in the end.
    let kept_leader = kept_leader
        && (plan.operations().is_none()
            || plan.rounds().is_some() && (plan.data_count() == 1 || plan.has_fixed_primary()));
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
    let check = match events.contains(&Event::Failover) {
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
    Vec::from_iter(settings.iter().map(|(name, value)| match &**value {
        "" => format!("{name} = ''"),
        value => format!("{name} = {value}"),
    }))
}

/// After a loss: how to prevent it, in sentences.
pub(crate) fn prevention(verdict: &RunVerdict) -> Vec<String> {
    verdict.section::<Remedy>().unwrap_or_default().prevention
}

/// After a loss: the settings and the prevention, as lines with their labels.
pub(crate) fn answers(verdict: &RunVerdict) -> Vec<(&'static str, String)> {
    match prevention(verdict) {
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
