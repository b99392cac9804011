//! Whether a run passes. Exit codes, JUnit, summaries and pages all show this one decision.

use checkers::Verdict;

use super::{ClaimVerdict, Finding, RunVerdict, Status};
use crate::trial::claim::{Claim, Expected};
use crate::trial::expect::Wanted;

/// What flags say about passing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Terms<'a> {
    /// They replace the expectations of the trial.
    pub expect: &'a [Wanted],
    /// The claim and the anomaly of each kind of finding that is known, and fails nothing.
    pub known: &'a [(String, String)],
    /// Whether an undecided claim passes, if another one is decided.
    pub passes_undecided: bool,
}

/// The result of a test, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    Passed,
    /// Not held, and the terms allow that.
    Tolerated,
    NothingToCheck,
    Undecided,
    Failed,
    NotValid,
}

/// A claim, an expectation, or the run as a whole.
#[derive(Clone, Debug)]
pub(crate) struct Test<'v> {
    pub name: String,
    pub mark: Mark,
    /// Why it did not pass.
    pub why: String,
    /// The findings that fail it.
    pub findings: Vec<&'v Finding>,
}

/// All tests of a run.
#[derive(Clone, Debug)]
pub(crate) struct Decision<'v>(pub Vec<Test<'v>>);

impl<'v> Decision<'v> {
    /// The exit code.
    pub(crate) fn code(&self) -> u8 {
        let status = match self.0.iter().map(|test| test.mark).max() {
            Some(Mark::Passed | Mark::Tolerated) => Status::Held,
            Some(Mark::NothingToCheck) => Status::NothingToCheck,
            Some(Mark::Undecided) => Status::Undecided,
            Some(Mark::Failed) => Status::Violated,
            Some(Mark::NotValid) | None => Status::NotValid,
        };
        status.exit_code()
    }

    /// The tests that keep the run from passing.
    pub(crate) fn failing(&self) -> impl Iterator<Item = &Test<'v>> {
        self.0.iter().filter(|test| test.mark > Mark::Tolerated)
    }

    /// The exit code and what caused it, in a sentence.
    pub(crate) fn sentence(&self) -> String {
        let worst = self.0.iter().map(|test| test.mark).max();
        let causes = self
            .0
            .iter()
            .filter(|test| Some(test.mark) == worst && test.mark != Mark::Passed);
        let causes: Vec<&str> = causes.map(|test| test.why.as_str()).take(3).collect();
        match (self.code(), causes.join("; ")) {
            (0, causes) if causes.is_empty() => "Passed, exit 0.".to_owned(),
            (0, causes) => format!("Passed, exit 0, although {causes}."),
            (code, causes) => format!("Failed, exit {code}: {causes}."),
        }
    }
}

fn test<'v>(name: &str, mark: Mark, why: String) -> Test<'v> {
    Test {
        name: name.to_owned(),
        mark,
        why,
        findings: Vec::new(),
    }
}

impl RunVerdict {
    /// Decides whether the run passes on these terms.
    pub(crate) fn decide(&self, terms: &Terms<'_>) -> Decision<'_> {
        let claims = self
            .claims
            .iter()
            .map(|claim| self.test_claim(claim, terms));
        let mut tests: Vec<Test<'_>> = claims.collect();
        if self.is_judged() {
            tests.extend(
                terms
                    .expect
                    .iter()
                    .filter_map(|wanted| self.test_wanted(wanted)),
            );
        }
        // A build cannot rely on a run that decided nothing about the data.
        let decides =
            |test: &Test<'_>| test.mark == Mark::Passed && !Claim::is_of_every_run(&test.name);
        if terms.passes_undecided && tests.iter().any(decides) {
            let undecided = tests.iter_mut().filter(|test| test.mark == Mark::Undecided);
            undecided.for_each(|test| test.mark = Mark::Tolerated);
        }
        let mut run = self
            .test_run(terms)
            .map(|(mark, why)| test("run", mark, why));
        if self.exposure().unpromised.is_some() && self.unclear.is_empty() {
            // An interrupted run is still no pass.
            let excused = tests
                .iter_mut()
                .chain(run.as_mut().filter(|_| !self.cut_short));
            for test in excused.filter(|test| test.mark > Mark::Tolerated) {
                test.mark = Mark::Tolerated;
                test.why += ", under a condition that the system does not promise to survive";
            }
        }
        tests.extend(run);
        Decision(tests)
    }

    /// The exit code with `--expect`, and a sentence for each expectation that is not met.
    pub(crate) fn expecting(&self, expect: &[Wanted]) -> (u8, Vec<String>) {
        let decision = self.decide(&Terms {
            expect,
            ..Terms::default()
        });
        let unmet = decision.failing().filter(|_| !expect.is_empty());
        (
            decision.code(),
            unmet.map(|test| test.why.clone()).collect(),
        )
    }

    fn test_claim(&self, claim: &ClaimVerdict, terms: &Terms<'_>) -> Test<'_> {
        let name = &claim.claim;
        let all = claim.findings.iter().filter_map(|id| self.finding(id));
        let findings: Vec<&Finding> = all
            .clone()
            .filter(|finding| !terms.knows(finding))
            .collect();
        let is_known = findings.is_empty() && all.clone().next().is_some();
        let is_vital = Claim::is_of_every_run(name);
        let expected = if terms.expect.contains(&Wanted::Held(name.clone())) {
            Some(Expected::Held)
        } else if all.clone().any(|finding| terms.wants(finding)) {
            Some(Expected::Violated)
        } else if terms.expect.is_empty() && self.has_inserted_any() {
            Some(Expected::Held)
        } else if terms.expect.is_empty() {
            claim
                .expected
                .or((!self.has_expectations()).then_some(Expected::Held))
        } else {
            claim
                .expected
                .filter(|_| is_vital && claim.verdict == Verdict::Violated)
        };
        let (mark, why) = match (claim.verdict, expected) {
            (Verdict::Held, Some(Expected::Violated)) => {
                (Mark::Failed, "held, and the trial expects a violation")
            }
            (Verdict::Held, _) => (Mark::Passed, "held"),
            (Verdict::Violated, Some(Expected::Violated | Expected::Any)) => {
                (Mark::Passed, "is violated, as expected")
            }
            (Verdict::Violated, _) if is_known => {
                (Mark::Tolerated, "is violated by known findings")
            }
            (Verdict::Violated, None) if !is_vital => {
                (Mark::Tolerated, "is violated, and no expectation names it")
            }
            (Verdict::Violated, _) => (Mark::Failed, "must hold, and is violated"),
            // It is only reported for a system that promises it.
            (Verdict::Undecided, None)
                if *name == Claim::FAILS_OVER && terms.expect.is_empty() && self.is_judged() =>
            {
                (Mark::Undecided, "must hold, and is undecided")
            }
            (Verdict::Undecided, None) => (Mark::Tolerated, "is undecided"),
            (Verdict::Undecided, _) if !self.is_judged() => (Mark::Tolerated, "is undecided"),
            (Verdict::Undecided, Some(Expected::Held)) => {
                (Mark::Undecided, "must hold, and is undecided")
            }
            (Verdict::Undecided, Some(_)) => (Mark::Undecided, "is undecided"),
        };
        Test {
            findings,
            ..test(name, mark, format!("{name} {why}"))
        }
    }

    /// An expectation that no claim of the verdict stands for.
    fn test_wanted(&self, wanted: &Wanted) -> Option<Test<'_>> {
        let (name, mark, why) = match wanted {
            Wanted::Held(name) if self.claims.iter().any(|claim| claim.claim == *name) => {
                return None;
            }
            Wanted::Held(name) => (name, Mark::Failed, "must hold, and was not checked"),
            Wanted::Found(name) if self.findings.iter().any(|finding| finding.anomaly == *name) => {
                return None;
            }
            Wanted::Found(name) => (name, Mark::Failed, "must be found, and was not"),
        };
        Some(test(name, mark, format!("{name} {why}")))
    }

    /// What keeps the run from passing, whatever its claims say.
    fn test_run(&self, terms: &Terms<'_>) -> Option<(Mark, String)> {
        let why = || {
            self.why
                .clone()
                .unwrap_or_else(|| "no claim was checked".to_owned())
        };
        let unusable = |why: &str| {
            Some((
                Mark::NotValid,
                format!("its verdict.json cannot be used: {why}"),
            ))
        };
        let excuses_divergence = self.findings.iter().any(|finding| {
            finding.claim == Claim::CONVERGENCE.checker()
                && (terms.wants(finding) || terms.knows(finding))
        });
        match self.status {
            Status::NotValid => Some((Mark::NotValid, why())),
            Status::NothingToCheck => Some((Mark::NothingToCheck, why())),
            Status::Unknown => unusable("its status is not known"),
            Status::Violated if !self.refutes() => {
                unusable("it is violated, and names no claim that is")
            }
            Status::Held if self.count(Verdict::Held) == 0 => {
                unusable("it is held, and names no claim that is")
            }
            _ if !self.unclear.is_empty() => unusable(&self.unclear[0]),
            _ if self.cut_short || !self.is_sound() && !excuses_divergence => {
                Some((Mark::Undecided, why()))
            }
            _ => None,
        }
    }
}

impl Terms<'_> {
    fn knows(&self, finding: &Finding) -> bool {
        self.known
            .iter()
            .any(|(claim, anomaly)| *claim == finding.claim && *anomaly == finding.anomaly)
    }

    fn wants(&self, finding: &Finding) -> bool {
        self.expect
            .iter()
            .any(|wanted| matches!(wanted, Wanted::Found(name) if *name == finding.anomaly))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::crashes::Exposure;
    use crate::trial::policy::Unpromised;

    #[test]
    fn an_interruption_does_not_make_an_unpromised_violation_count() {
        let five = Some(Unpromised::Nodes(5));
        for (unpromised, cut_short, code) in [(five, false, 0), (five, true, 2), (None, true, 1)] {
            let claims = r#"[{"claim": "linearizable", "verdict": "violated"}]"#;
            let mut verdict = RunVerdict {
                status: Status::Violated,
                claims: serde_json::from_str(claims).unwrap(),
                cut_short,
                ..RunVerdict::default()
            };
            verdict.add_section(Some(Exposure {
                unpromised,
                ..Exposure::default()
            }));
            assert_eq!(verdict.decide(&Terms::default()).code(), code);
        }
    }

    #[test]
    fn claims_must_hold_and_anomalies_be_found() {
        let verdict = RunVerdict {
            status: Status::Undecided,
            claims: vec![ClaimVerdict {
                claim: "linearizable".into(),
                verdict: Verdict::Undecided,
                expected: None,
                as_expected: true,
                why: None,
                findings: Vec::new(),
            }],
            findings: vec![Finding {
                anomaly: "stale-read".into(),
                ..Finding::default()
            }],
            ..RunVerdict::default()
        };
        let wanted = |name: &str| name.parse::<Wanted>().expect("it is one");
        let all = ["linearizable", "no-lost-writes", "stale-read", "lost-write"].map(wanted);
        let expected = [
            "linearizable must hold, and is undecided",
            "no-lost-writes must hold, and was not checked",
            "lost-write must be found, and was not",
        ];
        assert_eq!(
            verdict.expecting(&all),
            (1, expected.map(String::from).to_vec())
        );
        assert_eq!(verdict.expecting(&all[..1]).0, 2);
        let error = "stale-raed".parse::<Wanted>().expect_err("it is misspelt");
        assert!(error.contains("stale-read"), "{error}");
    }
}
