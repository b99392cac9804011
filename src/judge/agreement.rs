//! Checks a history in each of its readings, and keeps the verdicts that they share. No reading wins by
//! its results: those can only make a verdict undecided.

use std::time::{Duration, Instant};

use checkers::calls::Calls;
use checkers::calls::reading::{Alternative, Choice, Reading};
use checkers::model::Known;
use checkers::{Report, Verdict};

use super::{Assessment, Check, omissions};
use crate::store::Recording;
use crate::trial::Scenario;
use crate::trial::evidence::Evidence;

/// How long a reading is checked only to name its verdict, once the result is undecided.
const TO_NAME: Duration = Duration::from_secs(1);
/// How many readings are named for each verdict.
const NAMED: usize = 3;

/// A history that is being checked.
pub(super) struct Subject<'s> {
    pub(super) plan: &'s Scenario,
    pub(super) files: &'s [Recording],
    pub(super) evidence: &'s dyn Fn(&Calls) -> Evidence,
    pub(super) begun: Instant,
}

/// The verdicts of one reading, in the order of the claims that are shown.
struct Outcome {
    flags: Vec<String>,
    verdicts: Vec<Verdict>,
}

impl Check {
    /// What the readings, and the alternatives that they leave open, agree on.
    pub(super) fn agreed(&self, subject: &Subject<'_>, readings: &mut [Reading]) -> Assessment {
        let (mut shown, mut outcomes) = self.assess_each(subject, readings);
        let reading = &readings[shown.reading];
        let mut same = Vec::from_iter(outcomes.iter().map(|one| one.flags.join(" ")));
        if outcomes
            .iter()
            .all(|one| one.verdicts == outcomes[0].verdicts)
        {
            let is_complete = self.assess_alternatives(subject, reading, &shown, &mut outcomes);
            for report in shown
                .reports
                .iter_mut()
                .filter(|one| !is_complete && one.verdict != Verdict::Undecided)
            {
                let why = "the time ran out before every reading was checked: raise --time, or name the key with --key";
                (report.verdict, report.why) = (Verdict::Undecided, Some(why.to_owned()));
                report.anomalies.clear();
                outcomes.clear();
            }
        }
        if self.may_be_separate {
            outcomes
                .iter_mut()
                .for_each(|one| one.flags.insert(0, "--join".to_owned()));
            let verdict = self.separately(subject.files);
            let is_same = verdict == worst(&shown.reports);
            let verdicts = shown
                .reports
                .iter()
                .map(|one| if is_same { one.verdict } else { verdict });
            outcomes.push(Outcome {
                flags: vec!["--separate".to_owned()],
                verdicts: verdicts.collect(),
            });
            same = Vec::from_iter(outcomes.iter().map(|one| one.flags.join(" ")));
        }
        agree(&mut shown, &outcomes, readings);
        if worst(&shown.reports) != Verdict::Undecided && same.len() > 1 {
            shown.notes.push(format!(
                "the verdict is the same with {}",
                same.join(", with ")
            ));
        }
        shown
    }

    /// Checks each reading with each model that fits. Returns the one to show, and the outcomes of all.
    fn assess_each(
        &self,
        subject: &Subject<'_>,
        readings: &mut [Reading],
    ) -> (Assessment, Vec<Outcome>) {
        let (mut all, mut flags) = (Vec::<Assessment>::new(), Vec::new());
        for (place, reading) in readings.iter_mut().enumerate() {
            let models = self.models(&reading.calls);
            let notes = self.settle(&mut reading.calls);
            let mut tokens = (!self.is_asked())
                .then(|| super::tokens::check(&reading.calls))
                .flatten();
            tokens.iter_mut().for_each(|report| reading.qualify(report));
            for model in models
                .iter()
                .copied()
                .map(Some)
                .chain(models.is_empty().then_some(None))
            {
                let model = model.map(Choice::Model);
                let verdicts = Vec::from_iter(all.iter().map(|one| worst(&one.reports)));
                let is_open = verdicts
                    .iter()
                    .any(|one| *one != verdicts[0] || *one == Verdict::Undecided);
                let left = self
                    .time
                    .map(|time| time.saturating_sub(subject.begun.elapsed()));
                let time = left.into_iter().chain(is_open.then_some(TO_NAME)).min();
                let mut one = self.with(model.as_slice()).assess(
                    subject.plan,
                    reading,
                    subject.evidence,
                    time,
                );
                one.reading = place;
                let is_new =
                    |new: &Report| one.reports.iter().all(|other| other.checker != new.checker);
                one.reports.extend(tokens.clone().filter(is_new));
                one.notes.splice(..0, notes.iter().cloned());
                all.push(one);
                flags.push(Vec::from_iter(
                    reading
                        .flags
                        .iter()
                        .cloned()
                        .chain(model.map(|model| model.to_string())),
                ));
            }
        }
        // What no order of delivery explains is the better proof.
        let is_weakest = |one: &Assessment| {
            one.reading == 0
                && one.check.model == Some(Known::UnorderedQueue)
                && worst(&one.reports) == Verdict::Violated
        };
        let shown = all.iter().position(is_weakest).unwrap_or(0);
        let each = flags.into_iter().zip(&all);
        let outcomes = each.map(|(flags, one)| Outcome {
            flags,
            verdicts: beside(&all[shown].reports, &one.reports),
        });
        let outcomes = outcomes.collect();
        (all.swap_remove(shown), outcomes)
    }

    /// Adds the outcomes of the alternatives that change a verdict: of each one alone, or else of all together.
    /// Returns whether there was time for all.
    fn assess_alternatives(
        &self,
        subject: &Subject<'_>,
        reading: &Reading,
        shown: &Assessment,
        outcomes: &mut Vec<Outcome>,
    ) -> bool {
        let is_late = || {
            self.time
                .is_some_and(|time| subject.begun.elapsed() >= time)
        };
        let own = outcomes[0].verdicts.clone();
        let matters = |one: &&Alternative| one.is_likely || own.contains(&Verdict::Violated);
        let open = Vec::from_iter(reading.alternatives.iter().filter(matters));
        let is_open = !open.is_empty();
        let differing = |some: &[&Alternative]| {
            if is_late() {
                return None;
            }
            let check = self.with(&others(some, reading));
            // A reading in which the file is no history is none.
            let (mut readings, _) = check.readings(subject.files).ok()?;
            let (mut other, outcomes) = check.assess_each(subject, &mut readings);
            agree(&mut other, &outcomes, &readings);
            let is_likely = some.iter().all(|one| one.is_likely);
            let both = beside(&shown.reports, &other.reports).into_iter().zip(&own);
            let verdicts = both.map(|(other, own)| {
                if is_likely || *own == Verdict::Violated {
                    other
                } else {
                    *own
                }
            });
            Some(Vec::from_iter(verdicts)).filter(|verdicts| *verdicts != own)
        };
        let mut found = Vec::from_iter(
            open.iter()
                .filter_map(|one| Some((vec![*one], differing(&[one])?))),
        );
        // Of the answers to one question, the last is the most particular.
        let mut together = Vec::from_iter(open.into_iter().rev());
        together.dedup_by_key(|one| one.taken.clone());
        if found.is_empty() && together.len() > 1 {
            found.extend(differing(&together).map(|verdicts| (together, verdicts)));
        }
        if is_open && is_late() {
            return false;
        }
        let mut taken = Vec::from_iter(
            found
                .iter()
                .flat_map(|(some, _)| some)
                .map(|one| one.taken.clone()),
        );
        taken.dedup();
        if !found.is_empty() {
            outcomes.truncate(1);
            outcomes[0].flags = taken.iter().map(ToString::to_string).collect();
        }
        for (some, verdicts) in found {
            let mut flags = others(&some, reading);
            let stays = |one: &&Choice| {
                !matches!(one, Choice::Key(_)) && some.iter().all(|other| other.taken != **one)
            };
            flags.extend(taken.iter().filter(stays).cloned());
            outcomes.push(Outcome {
                flags: flags.iter().map(ToString::to_string).collect(),
                verdicts,
            });
        }
        true
    }
}

/// The flags that take the other answer to each of these.
fn others(some: &[&Alternative], reading: &Reading) -> Vec<Choice> {
    let (mut flags, mut key) = (Vec::new(), Vec::new());
    for one in some {
        match &one.other {
            Choice::Key(names) => key.push(names.clone()),
            other => flags.push(other.clone()),
        }
    }
    flags.extend(
        (!key.is_empty()).then(|| Choice::Key([key, reading.key.clone()].concat().join(","))),
    );
    flags
}

fn worst(reports: &[Report]) -> Verdict {
    let verdicts = reports.iter().map(|report| report.verdict);
    verdicts.max().unwrap_or(Verdict::Undecided)
}

/// The verdicts of another reading on the claims that are `shown`. If it has other claims, its worst counts.
fn beside(shown: &[Report], other: &[Report]) -> Vec<Verdict> {
    let verdicts = |reports: &[Report]| reports.iter().map(|one| one.verdict).collect();
    if shown
        .iter()
        .map(|one| &one.checker)
        .eq(other.iter().map(|one| &one.checker))
    {
        verdicts(other)
    } else if worst(shown) == worst(other) {
        verdicts(shown)
    } else {
        vec![worst(other); shown.len()]
    }
}

/// Makes undecided what the readings disagree on, or agree on only by a guess.
fn agree(shown: &mut Assessment, all: &[Outcome], readings: &[Reading]) {
    for (place, report) in shown.reports.iter_mut().enumerate() {
        let is_guess = report.verdict == Verdict::Violated
            && readings.iter().any(|one| one.is_guess)
            || omissions::may_change(&readings[shown.reading], report);
        let is_unanimous = all.iter().all(|one| one.verdicts[place] == report.verdict);
        if !is_guess && is_unanimous {
            continue;
        }
        let mut each = Vec::new();
        for (verdict, word) in [
            (Verdict::Violated, "violated"),
            (Verdict::Held, "held"),
            (Verdict::Undecided, "undecided"),
        ] {
            for one in all
                .iter()
                .filter(|one| one.verdicts[place] == verdict)
                .take(NAMED)
            {
                let flags = one.flags.join(" ");
                each.push(format!("{word} with {flags}"));
                // A single command would look like the answer.
                if !is_unanimous && !shown.guesses.commands.contains(&flags) {
                    shown.guesses.commands.push(flags);
                }
            }
        }
        each.extend(is_unanimous.then(|| "schism cannot check the other readings".to_owned()));
        report.why = Some(format!(
            "it depends on how the history is read: {}",
            each.join("; ")
        ));
        report.verdict = Verdict::Undecided;
        report.anomalies.clear();
        shown.guesses.reading = true;
    }
}
