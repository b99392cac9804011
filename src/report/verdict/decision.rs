//! The one function that decides a run. Exit codes, words, JUnit, summaries and pages all show its result.
//!
//! 1. The worst result wins.
//! 2. A symptom passes only if a file or flag allows it, or evidence explains it. A guess leaves it undecided.
//! 3. A later attempt can close a gap, and never removes a symptom.

#[cfg(test)]
mod tests;

use checkers::Verdict;
use serde::{Deserialize, Serialize};

use super::excuses::Excuse;
use super::outcome::{Control, Outcome, Symptom};
use super::word::Word;
use super::{ClaimVerdict, Finding, RunVerdict, Status};
use crate::report::luck::Luck;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::GapKind;
use crate::trial::expect::Wanted;
use crate::trial::undeclared::Unpromised;

/// What a command and its flags say about passing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Terms {
    /// They replace the expectations of the trial.
    pub expect: Vec<Wanted>,
    /// The fingerprints of the bugs that are known, and fail nothing.
    pub known: Vec<String>,
    /// Whether an undecided claim passes, if another one is decided.
    pub passes_undecided: bool,
    /// Whether anomalies are what the command measures, so that only the claims of every run can fail.
    pub measures: bool,
}

/// What a test found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// What was expected.
    Nothing,
    /// Something went wrong, and the terms or the trial allow it.
    Allowed,
    /// Something went wrong. It passes only with an excuse.
    Symptom,
    /// Something was not tested.
    Gap,
}

/// A claim, an expectation, a suspicion, another attempt, or the run as a whole.
#[derive(Clone, Debug)]
pub(crate) struct Test<'v> {
    pub name: String,
    pub word: Word,
    pub found: Found,
    /// Why it did not pass.
    pub why: String,
    /// What came of the excuse for its symptom.
    pub remark: Option<String>,
    /// The findings that fail it.
    pub findings: Vec<&'v Finding>,
}

#[derive(Clone, Debug)]
pub(crate) struct Decision<'v> {
    pub word: Word,
    pub tests: Vec<Test<'v>>,
}

impl<'v> Decision<'v> {
    pub(crate) fn code(&self) -> u8 {
        self.word.code()
    }

    /// The tests that keep the run from passing.
    pub(crate) fn failing(&self) -> impl Iterator<Item = &Test<'v>> {
        self.tests.iter().filter(|test| !test.word.passes())
    }

    pub(crate) fn symptoms(&self) -> impl Iterator<Item = &Test<'v>> {
        (self.tests.iter()).filter(|test| test.found == Found::Symptom)
    }

    /// The first reasons for its word.
    pub(crate) fn causes(&self) -> String {
        let causes = (self.tests.iter())
            .filter(|test| test.word == self.word && test.found != Found::Nothing);
        // The reason in parentheses is often the same for several claims.
        let mut said = std::collections::BTreeSet::new();
        let causes = causes.map(|test| match test.why.split_once(" (") {
            Some((what, reason)) if !said.insert(reason) => what,
            _ => test.why.as_str(),
        });
        Vec::from_iter(causes.take(3)).join("; ")
    }

    /// The exit code and what caused it, in a sentence.
    pub(crate) fn sentence(&self) -> String {
        match (self.code(), self.causes()) {
            (0, causes) if causes.is_empty() => "Passed, exit 0.".to_owned(),
            (0, causes) => format!("Passed, exit 0, although {causes}."),
            (code, causes) => format!("Failed, exit {code}: {causes}."),
        }
    }
}

fn test<'v>(name: &str, word: Word, found: Found, why: String) -> Test<'v> {
    Test {
        name: name.to_owned(),
        word,
        found,
        why,
        remark: None,
        findings: Vec::new(),
    }
}

/// The word for a claim of which something is expected, before any excuse.
pub(crate) fn compare(verdict: Verdict, expected: Expected) -> Word {
    match (verdict, expected) {
        (Verdict::Undecided, _) => Word::Undecided,
        (Verdict::Held, Expected::Violated) => Word::Unexpected,
        (Verdict::Held, _) => Word::Held,
        (Verdict::Violated, Expected::Held) => Word::Violated,
        (Verdict::Violated, _) => Word::AsExpected,
    }
}

/// What the checkers call a read of a value that nobody wrote.
const GARBAGE: [&str; 5] = [
    "phantom-read",
    "phantom-value",
    "phantom-element",
    "garbage-read",
    "watch-garbage",
];
/// The claims that are about availability. All others are about the data.
const OF_AVAILABILITY: [Claim; 3] = [Claim::NO_CRASH, Claim::RECOVERS, Claim::FAILS_OVER];

impl RunVerdict {
    /// Decides whether the run passes on these terms.
    pub(crate) fn decide(&self, terms: &Terms) -> Decision<'_> {
        let outcome = self.outcome_on(terms);
        let claims = self.claims.iter();
        let mut tests = Vec::from_iter(claims.map(|claim| self.test_claim(claim, &outcome, terms)));
        if self.is_judged() {
            tests.extend(
                terms
                    .expect
                    .iter()
                    .filter_map(|wanted| self.test_wanted(wanted)),
            );
            tests.extend(self.test_suspicions(&outcome, terms));
            self.weigh_gaps(&mut tests, &outcome, terms);
        }
        tests.extend(
            self.test_run(terms)
                .map(|(word, why)| test("run", word, Found::Gap, why)),
        );
        // A failure of the harness may be what broke a claim, unless that was broken before.
        let stands =
            |test: &Test<'_>| test.word == Word::Violated && outcome.proven.contains(&test.name);
        let broken = tests
            .iter()
            .map(|test| test.word)
            .find(|word| word.code() == Word::NotValid.code() && !tests.iter().any(stands));
        let own = broken
            .or(tests.iter().map(|test| test.word).min())
            .unwrap_or(Word::NotValid);
        let earlier = Vec::from_iter(
            (1..)
                .zip(&outcome.attempts)
                .map(|(number, attempt)| attempt.test_as_attempt(number, terms)),
        );
        let word = earlier.iter().map(|test| test.word).fold(own, Word::min);
        tests.extend(earlier);
        Decision { word, tests }
    }

    /// The word for a symptom that nothing expects, and what came of its excuse.
    fn weigh(&self, symptom: &Symptom, control: Option<&Control>) -> (Word, Option<String>) {
        let plain = match symptom.suspicion {
            Some(_) => Word::Undecided,
            None => Word::Violated,
        };
        let (fault, is_allowed) = match &symptom.excuse {
            None => return (plain, symptom.suspicion.clone()),
            Some(Excuse::Declared(how)) => return (Word::Observed, Some(how.clone())),
            Some(Excuse::Guessed(line)) => return (Word::Undecided, Some(line.clone())),
            Some(Excuse::NotPromised(fault)) => (fault, true),
            Some(Excuse::Needs(fault)) => (fault, self.kept_its_data(symptom)),
        };
        let evidence = match control {
            Some(Control::NotRecorded) => format!("this run had {fault}"),
            Some(Control::Run(run)) if run.word().passes() && !run.word().is_untested() => {
                format!("the same test without {fault} passed")
            }
            Some(Control::Run(run)) if run.word() == Word::Violated => {
                return (
                    plain,
                    Some(format!("the same test without {fault} failed too")),
                );
            }
            Some(Control::Run(_)) | None => {
                let why = format!("no control run showed whether it needs {fault}");
                return (Word::Undecided, Some(why));
            }
        };
        let (word, reading) = match is_allowed {
            true => (
                Word::Observed,
                format!("that counts only with {}", fault.setting()),
            ),
            false => (
                Word::Undecided,
                "the system file does not say whether the system must cope with that".to_owned(),
            ),
        };
        (word, Some(format!("{evidence}; {reading}")))
    }

    /// Whether the symptom is only an outage, and every claim about the data was shown to hold in spite of it.
    fn kept_its_data(&self, symptom: &Symptom) -> bool {
        let is_outage = |name: &str| OF_AVAILABILITY.iter().any(|claim| claim.as_str() == name);
        let mut of_data = self.claims.iter().filter(|one| {
            one.expected == Some(Expected::Held)
                && !is_outage(&one.claim)
                // A node that is down cannot be compared.
                && (one.claim != Claim::CONVERGENCE || one.verdict == Verdict::Violated)
        });
        is_outage(&symptom.claim) && of_data.all(|one| one.verdict == Verdict::Held)
    }

    /// Whether it does not pass, although nothing went wrong. Only then can a repeat help.
    pub(crate) fn has_only_gaps(&self) -> bool {
        let decision = self.decide(&Terms::default());
        decision.word != Word::Unexpected
            && !decision.word.passes()
            && decision.failing().all(|test| test.found == Found::Gap)
            // The next attempt would have the same settings.
            && Luck::of(self).is_none()
    }

    /// The word for a finding of a search. One that the decision does not know is never a pass.
    pub(crate) fn worst_symptom(&self) -> Word {
        let decision = self.decide(&Terms::default());
        decision
            .symptoms()
            .map(|test| test.word)
            .min()
            .unwrap_or(Word::Undecided)
    }

    pub(crate) fn has_symptoms(&self) -> bool {
        self.decide(&Terms::default()).symptoms().next().is_some()
    }

    /// Whether a control run can still change its result.
    pub(crate) fn awaits_control(&self) -> bool {
        let (outcome, decision) = (self.outcome(), self.decide(&Terms::default()));
        let is_open = |symptom: &Symptom| {
            matches!(
                symptom.excuse,
                Some(Excuse::Needs(_) | Excuse::NotPromised(_))
            ) && decision
                .symptoms()
                .any(|test| test.name == symptom.test_name())
        };
        outcome.control.is_none()
            && decision.word == Word::Undecided
            && outcome.symptoms.iter().any(is_open)
    }

    /// The exit code with `--expect`, and a sentence for each expectation that is not met.
    pub(crate) fn expecting(&self, expect: &[Wanted]) -> (u8, Vec<String>) {
        self.on_terms(&Terms::expecting(expect))
    }

    /// The same with all terms of a command.
    pub(crate) fn on_terms(&self, terms: &Terms) -> (u8, Vec<String>) {
        let decision = self.decide(terms);
        let unmet = decision.failing().filter(|_| !terms.expect.is_empty());
        (
            decision.code(),
            unmet.map(|test| test.why.clone()).collect(),
        )
    }

    /// What the trial alone expects of a claim.
    fn promised(&self, claim: &ClaimVerdict) -> Option<Expected> {
        // `fails-over` is only reported for a system that promises it.
        let must_hold = !self.has_expectations()
            || claim.claim == Claim::FAILS_OVER
            || Claim::is_of_every_run(&claim.claim) && claim.verdict == Verdict::Violated;
        match self.has_inserted_any() {
            true => Some(Expected::Held),
            false => claim.expected.or(must_hold.then_some(Expected::Held)),
        }
    }

    fn test_claim(&self, claim: &ClaimVerdict, outcome: &Outcome, terms: &Terms) -> Test<'_> {
        let (name, promised) = (&claim.claim, self.promised(claim));
        let all = claim.findings.iter().filter_map(|id| self.finding(id));
        let known = terms.known_in(self);
        let findings = Vec::from_iter(all.clone().filter(|finding| !known.contains(&finding.id)));
        let is_known = findings.is_empty() && all.clone().next().is_some();
        let is_asked = terms.expect.contains(&Wanted::Held(name.clone()));
        // No database may return a value that nobody wrote, whatever else its file or the command asks for.
        let has_garbage = promised.is_none_or(|one| one == Expected::Held)
            && (findings.iter()).any(|finding| finding.is_garbage() && !terms.wants(finding));
        let expected = if is_asked || has_garbage {
            Some(Expected::Held)
        } else if all.clone().any(|finding| terms.wants(finding)) {
            Some(Expected::Violated)
        } else if terms.expect.is_empty() && !terms.measures {
            promised
        } else {
            promised.filter(|_| Claim::is_of_every_run(name) && claim.verdict == Verdict::Violated)
        };
        let expects = |wanted| self.claims.iter().any(|one| one.expected == Some(wanted));
        // A violation that passes heads the report if the run is about it.
        let allowed = match promised {
            Some(Expected::Held) => Word::Observed,
            Some(_) if expects(Expected::Violated) || !expects(Expected::Held) => Word::AsExpected,
            _ => Word::Held,
        };
        let compared = expected.map(|expected| compare(claim.verdict, expected));
        let (mut word, found, why) = match (claim.verdict, compared) {
            (Verdict::Held, Some(Word::Unexpected)) => (
                Word::Unexpected,
                Found::Gap,
                "held, and the trial expects a violation",
            ),
            (Verdict::Held, _) => (Word::Held, Found::Nothing, "held"),
            (Verdict::Violated, Some(Word::AsExpected)) => {
                (allowed, Found::Nothing, "is violated, as expected")
            }
            (Verdict::Violated, Some(_)) if is_known && claim.why.is_some() => (
                Word::Undecided,
                Found::Gap,
                "is violated by known findings, and otherwise undecided",
            ),
            (Verdict::Violated, _) if is_known => {
                (allowed, Found::Allowed, "is violated by known findings")
            }
            (Verdict::Violated, None) => (
                allowed,
                Found::Allowed,
                "is violated, and no expectation names it",
            ),
            (Verdict::Violated, Some(word)) => (word, Found::Symptom, "must hold, and is violated"),
            (Verdict::Undecided, Some(word)) if self.is_judged() => match expected {
                Some(Expected::Held) => (word, Found::Gap, "must hold, and is undecided"),
                _ => (word, Found::Gap, "is undecided"),
            },
            (Verdict::Undecided, _) => (Word::Held, Found::Gap, "is undecided"),
        };
        let symptoms = outcome
            .symptoms
            .iter()
            .filter(|one| found == Found::Symptom && one.test_name() == *name);
        let mut remark = None;
        if let Some(worst) = symptoms
            .map(|one| self.weigh(one, outcome.control.as_ref()))
            .min()
            .filter(|(word, _)| !(has_garbage && word.passes()))
        {
            (word, remark) = worst;
        }
        let why = match &remark {
            Some(remark) => format!("{name} is violated ({remark})"),
            None if is_known && found == Found::Gap => {
                format!("{name} {why}: {}", claim.why.as_deref().unwrap_or_default())
            }
            None => match self.section::<Luck>().filter(|luck| luck.claim == *name) {
                Some(luck) => format!("{name} {why}: {}", luck.reason()),
                None => format!("{name} {why}"),
            },
        };
        Test {
            findings,
            remark,
            ..test(name, word, found, why)
        }
    }

    /// The symptoms that prove nothing, unless a violation of their claim is allowed.
    fn test_suspicions(&self, outcome: &Outcome, terms: &Terms) -> Vec<Test<'_>> {
        let (mut tests, known): (Vec<Test<'_>>, _) = (Vec::new(), terms.known_in(self));
        for symptom in &outcome.symptoms {
            let claim = self.claims.iter().find(|one| one.claim == symptom.claim);
            let is_expected = claim
                .and_then(|one| one.expected)
                .is_some_and(|one| one != Expected::Held);
            let is_named = self.findings.iter().any(|finding| {
                finding.claim == symptom.claim
                    && (terms.wants(finding) || known.contains(&finding.id))
            });
            if let Some(why) = symptom
                .suspicion
                .clone()
                .filter(|_| !is_expected && !is_named)
            {
                let (word, mut remark) = self.weigh(symptom, outcome.control.as_ref());
                remark.take_if(|_| claim.is_some_and(|one| one.verdict == Verdict::Violated));
                tests.push(Test {
                    remark,
                    ..test(&symptom.test_name(), word, Found::Symptom, why)
                });
            }
        }
        tests.sort_by_key(|test| (test.name.clone(), test.word));
        tests.dedup_by_key(|test| test.name.clone());
        tests
    }

    /// Adds the gap of a standard trial. A gap counts unless its fault does not, or a crash that is allowed has left it.
    fn weigh_gaps(&self, tests: &mut Vec<Test<'_>>, outcome: &Outcome, terms: &Terms) {
        let kind = outcome.gap.as_ref().map(|gap| gap.kind);
        tests.extend(outcome.gap.iter().map(|gap| {
            let word = match gap.kind {
                GapKind::Inapplicable => Word::Skipped,
                GapKind::Missed | GapKind::Unfollowed | GapKind::Unproven | GapKind::NodeDown => {
                    Word::Undecided
                }
            };
            test("evidence", word, Found::Gap, gap.why.clone())
        }));
        // A build cannot rely on a run that decided nothing about the data.
        let has_decided = tests
            .iter()
            .any(|test| test.found == Found::Nothing && !Claim::is_of_every_run(&test.name));
        let has_allowed_crash = kind == Some(GapKind::NodeDown)
            && tests
                .iter()
                .any(|test| test.name == Claim::NO_CRASH && test.word.passes());
        let word = match kind {
            _ if self.exposure().unpromised.is_some() || has_allowed_crash => Word::Skipped,
            _ if terms.passes_undecided && has_decided => Word::Held,
            Some(GapKind::Missed | GapKind::Unfollowed) => Word::NotTested,
            _ => Word::Undecided,
        };
        for test in tests {
            if (test.found, test.word) == (Found::Gap, Word::Undecided) {
                test.word = word;
            }
        }
    }

    /// What is left of an attempt after a later one: its symptoms.
    fn test_as_attempt<'v>(&self, number: usize, terms: &Terms) -> Test<'v> {
        let (name, decision) = (format!("attempt {number}"), self.decide(terms));
        match decision.symptoms().min_by_key(|test| test.word) {
            Some(worst) => {
                let why = format!("in {name}, {}", worst.why);
                Test {
                    remark: Some(why.clone()),
                    ..test(&name, worst.word, Found::Symptom, why)
                }
            }
            None => {
                let why = self.why.as_deref().unwrap_or("it decided nothing");
                test(
                    &name,
                    Word::Held,
                    Found::Gap,
                    format!("{name} was repeated: {why}"),
                )
            }
        }
    }

    /// An expectation that no claim of the verdict stands for.
    fn test_wanted(&self, wanted: &Wanted) -> Option<Test<'_>> {
        let (name, word, why) = match wanted {
            Wanted::Held(name) if self.claims.iter().any(|claim| claim.claim == *name) => {
                return None;
            }
            Wanted::Held(name) => (name, Word::Undecided, "must hold, and was not checked"),
            Wanted::Found(name) if self.findings.iter().any(|finding| finding.anomaly == *name) => {
                return None;
            }
            Wanted::Found(name) => (name, Word::Unexpected, "must be found, and was not"),
        };
        Some(test(name, word, Found::Gap, format!("{name} {why}")))
    }

    /// What keeps the run from passing, whatever its claims say.
    fn test_run(&self, terms: &Terms) -> Option<(Word, String)> {
        let why = || {
            self.why
                .clone()
                .unwrap_or_else(|| "no claim was checked".to_owned())
        };
        let unusable =
            |word, why: &str| Some((word, format!("its verdict.json cannot be used: {why}")));
        match self.status {
            // That the system runs on more nodes was schism's guess.
            Status::NotValid | Status::NothingToCheck
                if self.exposure().did_not_form
                    && !self.cut_short
                    && matches!(self.exposure().unpromised, Some(Unpromised::Nodes(_))) =>
            {
                Some((Word::Skipped, why()))
            }
            Status::NotValid => Some((Word::NotValid, why())),
            Status::NothingToCheck => Some((Word::NothingToCheck, why())),
            Status::Unknown if self.schema.is_empty() && self.unclear.is_empty() => Some((
                Word::NoVerdict,
                "it has no readable verdict.json; `schism check` checks what was recorded".into(),
            )),
            Status::Unknown => unusable(Word::NoVerdict, "its status is not known"),
            Status::Violated if !self.refutes() => {
                unusable(Word::NotValid, "it is violated, and names no claim that is")
            }
            Status::Held if self.count(Verdict::Held) == 0 => {
                unusable(Word::NotValid, "it is held, and names no claim that is")
            }
            _ if !self.unclear.is_empty() => unusable(Word::NotValid, &self.unclear[0]),
            _ if self.is_unreadable::<Outcome>() => {
                unusable(Word::NotValid, "its outcome is not understood")
            }
            _ if self.cut_short || !self.is_judged() || terms.measures && self.why.is_some() => {
                Some((Word::Undecided, why()))
            }
            _ => None,
        }
    }
}

impl Finding {
    /// Whether a read returned a value that nobody wrote. The sum of a counter is no such value.
    pub(crate) fn is_garbage(&self) -> bool {
        GARBAGE.contains(&self.anomaly.as_str()) && !self.claim.ends_with("counter")
    }
}

impl Symptom {
    fn test_name(&self) -> String {
        match self.suspicion {
            Some(_) => format!("{} in doubt", self.claim),
            None => self.claim.clone(),
        }
    }
}

impl Terms {
    pub(crate) fn expecting(expect: &[Wanted]) -> Self {
        Self {
            expect: expect.to_vec(),
            ..Self::default()
        }
    }

    /// Returns the ids of the findings of known bugs.
    fn known_in(&self, verdict: &RunVerdict) -> Vec<String> {
        let bugs = if self.known.is_empty() {
            Vec::new()
        } else {
            verdict.bugs()
        };
        let known = bugs
            .into_iter()
            .filter(|bug| self.known.contains(&bug.fingerprint));
        known.flat_map(|bug| bug.findings).collect()
    }

    fn wants(&self, finding: &Finding) -> bool {
        self.expect
            .iter()
            .any(|wanted| matches!(wanted, Wanted::Found(name) if *name == finding.anomaly))
    }
}
