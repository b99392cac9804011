//! What a decision needs besides the claims: the symptoms and the gap of a run, its earlier attempts and its control run.

use std::path::{Path, PathBuf};

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::RunVerdict;
use super::decision::Terms;
use super::excuses::Excuse;
use super::word::Word;
use crate::hosts::shortage;
use crate::nemesis::effects::Kind;
use crate::settings::is_default;
use crate::store::{self, ATTEMPTS, CONTROL, VERDICT};
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;
use crate::trial::claim::Claim;
use crate::trial::evidence::Gap;
use crate::trial::undeclared::Unpromised;

/// It is `figures.outcome` of the verdict.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Outcome {
    /// The first of each claim, node and excuse. A violated claim without any has no excuse.
    pub symptoms: Vec<Symptom>,
    #[serde(skip_serializing_if = "is_default")]
    pub gap: Option<Gap>,
    /// If a step failed: the violated claims that the failure cannot explain.
    #[serde(skip_serializing_if = "is_default")]
    pub proven: Vec<String>,
    /// The rows of the earlier attempts, in order.
    pub attempts: Vec<RunVerdict>,
    #[serde(skip_serializing_if = "is_default")]
    pub control: Option<Control>,
}

/// Something that went wrong.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Symptom {
    pub claim: String,
    #[serde(skip_serializing_if = "is_default")]
    pub node: Option<String>,
    /// When it showed; none for the end of the run.
    #[serde(skip_serializing_if = "is_default")]
    pub at_ms: Option<u64>,
    /// What was seen and what would settle it, if no checker has proven a violation.
    #[serde(skip_serializing_if = "is_default")]
    pub suspicion: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub excuse: Option<Excuse>,
    /// The write that was lost or missed, if one is known: when it began, and its shard.
    #[serde(skip)]
    pub write: Option<(u64, Option<usize>)>,
}

/// The run without the undeclared fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Control {
    Run(Box<RunVerdict>),
    /// 0.3.0 made none, and its stored runs keep their exit code if the fault occurred.
    NotRecorded,
}

/// A crash is often why the step failed. Other violations stand if the history had them before that step began.
pub(super) fn before_failure(plan: &Scenario, calls: &Calls, verdict: &RunVerdict) -> Vec<String> {
    let events = calls.nemesis();
    // A server may well crash when the lab has no space left.
    let was_short = (verdict.why.as_ref()).is_some_and(|why| why.contains(shortage::REASON));
    let failed = events.iter().position(|op| op.error.is_some());
    let Some(at) = failed.filter(|_| !was_short) else {
        return Vec::new();
    };
    let id = |at: usize| events[at].value.get(checkers::faults::FAULT_ID);
    // The order of a fault, or the beginning of the phase.
    let order = (0..at).rfind(|other| events[*other].f == events[at].f && id(*other) == id(at));
    let began = events[order.unwrap_or(at)].time;
    let stands = |claim: &String| {
        *claim == Claim::NO_CRASH
            || *claim == Claim::ASSERTIONS
            || plan.violates_by(calls, claim, began)
    };
    verdict
        .violated()
        .map(|one| one.claim.clone())
        .filter(stands)
        .collect()
}

impl RunVerdict {
    pub(crate) fn outcome(&self) -> Outcome {
        self.section().unwrap_or_else(|| self.implied_outcome())
    }

    /// Returns the outcome on these terms. A known bug fails the control run no more than it fails any other.
    pub(super) fn outcome_on(&self, terms: &Terms) -> Outcome {
        let mut outcome = self.outcome();
        if let Some(Control::Run(control)) = &mut outcome.control {
            control.apply(Terms {
                known: terms.known.clone(),
                ..Terms::default()
            });
        }
        outcome
    }

    /// Returns the control run if this run fails only because that one failed too. Only the control run then proves a bug, since
    /// each violation of this one came after a fault that does not count.
    pub(crate) fn failed_control(&self) -> Option<Self> {
        let Control::Run(control) = self.outcome_on(&self.terms()).control? else {
            return None;
        };
        (control.word() == Word::Violated && self.word() == Word::Violated).then_some(*control)
    }

    /// Returns the directory of the run that proves the bugs of this one, which is in `place`.
    pub(crate) fn proven_in(&self, place: &Path) -> PathBuf {
        Some(place.join(CONTROL))
            .filter(|control| control.join(VERDICT).exists() && self.failed_control().is_some())
            .unwrap_or_else(|| place.to_owned())
    }

    /// The symptom of replicas that differ although they must not.
    pub(super) fn divergence(&self) -> Option<Symptom> {
        (self.is_judged() && !self.is_sound()).then(|| Symptom {
            claim: Claim::CONVERGENCE.to_string(),
            suspicion: self.why.clone().or(Some("the replicas differ".to_owned())),
            ..Symptom::default()
        })
    }

    /// That of a verdict without the section: of a history, of reference nodes, or of an earlier release.
    fn implied_outcome(&self) -> Outcome {
        let mut outcome = Outcome {
            symptoms: Vec::from_iter(self.divergence()),
            ..Outcome::default()
        };
        let Some(unpromised) = self.exposure().unpromised else {
            return outcome;
        };
        let had = |kind: Kind| {
            let mut done = self.faults.iter().filter(|one| one.done_ms.is_some());
            done.any(|one| one.fault == kind.row().name)
        };
        let excuse = match unpromised {
            Unpromised::TornWrite => Some(Excuse::torn_write()),
            Unpromised::Fault(Kind::Clock) if !had(Kind::Clock) => None,
            // An I/O error is recorded with the power loss after it.
            Unpromised::Fault(Kind::PowerLoss | Kind::DiskError) if !had(Kind::PowerLoss) => None,
            _ => Some(Excuse::Needs(unpromised)),
        };
        outcome.symptoms.extend(self.violated().map(|one| Symptom {
            claim: one.claim.clone(),
            ..Symptom::default()
        }));
        for symptom in &mut outcome.symptoms {
            symptom.excuse.clone_from(&excuse);
        }
        outcome.control = Some(Control::NotRecorded);
        outcome
    }

    /// Stores the outcome, and the exit code that follows.
    pub(super) fn conclude(&mut self, outcome: Outcome) {
        self.add_section(Some(outcome));
        self.exit_code = self.code();
    }

    /// Adds the earlier attempts, the control run and the checklist from the run's directory. `stored` has those whose files are gone.
    pub(crate) fn recall(&mut self, directory: &Path, stored: Outcome) {
        let row = |place: &Path| {
            let text = store::read_file(&place.join(VERDICT)).ok()?;
            Some(Self::read(&text).ok()?.row())
        };
        let places = (1..).map(|number: u32| directory.join(ATTEMPTS).join(number.to_string()));
        let places = places.take_while(|place| place.exists());
        let mut attempts = Vec::from_iter(places.filter_map(|place| row(&place)));
        for attempt in &mut attempts {
            attempt.conclude(Outcome {
                attempts: Vec::new(),
                ..attempt.outcome()
            });
        }
        let control = row(&directory.join(CONTROL)).map(|row| Control::Run(Box::new(row)));
        let outcome = Outcome {
            attempts: std::cmp::max_by_key(stored.attempts, attempts, Vec::len),
            control: control.or(stored.control),
            ..self.outcome()
        };
        if !outcome.attempts.is_empty() || outcome.control.is_some() {
            self.conclude(outcome);
        }
        let checklist = Checklist::of(directory, std::slice::from_ref(self));
        self.add_section(Some(checklist).filter(|list| !is_default(list)));
    }
}
