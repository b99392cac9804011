//! What a result depends on, in words: excuses, gaps, other attempts and undeclared faults.

use std::collections::BTreeSet;

use super::verdict::RunVerdict;
use super::verdict::excuses::Excuse;
use super::verdict::outcome::Control;
use super::verdict::word::Word;
use super::words::capital;
use super::{describe, distinct};
use crate::systems::description::survival::ONE;
use crate::trial::undeclared::{HARSH, Unpromised};

/// What came of the symptoms that decide its word, in sentences.
pub(crate) fn remarks(verdict: &RunVerdict) -> Vec<String> {
    let decision = verdict.decision();
    let deciding = decision
        .symptoms()
        .filter(|test| test.word == decision.word);
    let remarks = deciding.filter_map(|test| test.remark.as_ref());
    let remarks = remarks.filter(|remark| Some(*remark) != verdict.why.as_ref());
    distinct(remarks.map(|remark| capital(remark) + "."))
}

/// The two lines of a system file that would decide a run whose data did not survive an undeclared fault.
pub(crate) fn settling_steps(verdict: &RunVerdict) -> Vec<(&'static str, String)> {
    let mut symptoms = verdict.outcome().symptoms.into_iter();
    let undeclared = symptoms.find_map(|symptom| match symptom.excuse {
        Some(Excuse::Needs(fault)) => Some(fault),
        _ => None,
    });
    let Some(fault) = undeclared.filter(|_| verdict.word() == Word::Undecided) else {
        return Vec::new();
    };
    let [counts, allowed] = fault.settling_lines(&verdict.exposure().survives);
    vec![
        ("if a bug", format!("add {counts}")),
        ("if allowed", format!("add {allowed}")),
    ]
}

/// Why it is NOT TESTED, if it is.
pub(crate) fn untested(verdict: &RunVerdict) -> Option<String> {
    let gap = verdict.outcome().gap.map(|gap| gap.why);
    let of_claim = || verdict.claims.iter().find_map(|claim| claim.why.clone());
    (gap.or(verdict.why.clone()).or_else(of_claim)).filter(|_| verdict.word().is_untested())
}

/// The name and the result of each earlier attempt, and of the control run.
pub(crate) fn other_runs(verdict: &RunVerdict) -> Vec<(String, String)> {
    let outcome = verdict.outcome();
    let names = (1..).map(|number| format!("attempt {number}"));
    let mut all = Vec::from_iter(names.zip(outcome.attempts));
    if let Some(Control::Run(control)) = outcome.control {
        all.push(("control".to_owned(), *control));
    }
    Vec::from_iter(all.into_iter().map(|(name, run)| {
        let why = describe::harms(&run, run.violations().0)
            .or(run.why.clone())
            .or(untested(&run));
        let why = why.map(|why| format!(": {why}")).unwrap_or_default();
        (name, format!("{}{why}", run.word().as_str()))
    }))
}

/// What a pass of these runs must say: their workarounds, and the line that guards the undeclared faults which they survived.
pub(crate) fn of_a_pass(runs: &[RunVerdict]) -> Vec<String> {
    let all = Vec::from_iter(runs.iter().map(|run| (run.exposure(), run.word())));
    let workarounds = BTreeSet::from_iter(all.iter().flat_map(|(one, _)| one.workarounds.clone()));
    let survived = HARSH.into_iter().filter(|kind| {
        let tried = all
            .iter()
            .filter(|(one, _)| one.unpromised == Some(Unpromised::Fault(*kind)));
        Word::of_all(tried.map(|(_, word)| *word).chain([Word::Skipped])) == Word::Held
    });
    let new = Vec::from_iter(survived.map(|kind| kind.row().name));
    let declared = all
        .iter()
        .flat_map(|(one, _)| &one.survives)
        .map(String::as_str);
    let kept = declared.filter(|word| !new.contains(&word.trim_end_matches(ONE)));
    let line = Vec::from_iter(BTreeSet::from_iter(kept.chain(new.clone())));
    let guard = (!new.is_empty()).then(|| format!("It survived faults that its file does not declare. To guard that, write promises.survives = {line:?}"));
    workarounds.into_iter().chain(guard).collect()
}
