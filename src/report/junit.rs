//! A verdict for build servers: JUnit's XML in the dialect of Jenkins, which GitLab reads too.

use std::collections::HashMap;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::verdict::decision::{Decision, Found, Test};
use super::verdict::word::Word;
use super::verdict::{Finding, RunVerdict};

/// A run as a suite of tests, one for each claim.
#[derive(Clone, Debug)]
pub(crate) struct Suite<'t> {
    /// The verdict.
    pub verdict: &'t RunVerdict,
    /// Its tests.
    pub decision: &'t Decision<'t>,
    /// The name of the system.
    pub system: String,
    /// The name of the workload.
    pub workload: String,
    /// How long the run took, in seconds.
    pub seconds: f64,
    /// The directory of the run.
    pub directory: String,
}

/// All runs as one file, to which they are added one by one.
#[derive(Debug)]
pub(crate) struct Suites {
    /// Whether an undecided claim is an error, and not a skipped test.
    is_strict: bool,
    /// How many suites of each name there are.
    names: HashMap<String, u32>,
    report: Report,
}

impl Suites {
    /// A file without suites.
    pub(crate) fn new(is_strict: bool) -> Self {
        Self {
            is_strict,
            names: HashMap::new(),
            report: Report::new("schism"),
        }
    }

    /// Adds a run. Names of tests are unique: in a second run of the same name they end in `@r2`.
    pub(crate) fn add(&mut self, suite: &Suite<'_>, describe: impl Fn(&Finding) -> String) {
        let verdict = suite.verdict;
        let parts = [&suite.system, &suite.workload, &verdict.name].map(String::as_str);
        let same = self.names.entry(parts.join("/")).or_insert(0);
        *same += 1;
        let suffix = match *same {
            1 => String::new(),
            run => format!("@r{run}"),
        };
        let time = Duration::try_from_secs_f64(suite.seconds).unwrap_or_default();
        let mut tests = TestSuite::new(legal(&(parts.join("/") + &suffix)));
        tests.set_time(time).add_properties([
            ("seed", &*verdict.seed.to_string()),
            ("run", &*legal(&suite.directory)),
        ]);
        for test in &suite.decision.tests {
            let status = status(verdict, test, self.is_strict, &describe);
            let mut case = TestCase::new(legal(&format!("{}{suffix}", test.name)), status);
            case.set_classname(legal(&parts.join(".")));
            if test.found != Found::Nothing {
                case.set_system_out(format!(
                    "[[ATTACHMENT|{}/report.html]]",
                    legal(&suite.directory)
                ));
            }
            tests.add_test_case(case);
        }
        let total = self.report.time.unwrap_or_default().saturating_add(time);
        self.report.add_test_suite(tests).set_time(total);
    }

    /// The text of the file.
    pub(crate) fn into_text(self) -> String {
        self.report.to_string().expect("memory takes all")
    }
}

fn status(
    verdict: &RunVerdict,
    test: &Test<'_>,
    is_strict: bool,
    describe: &impl Fn(&Finding) -> String,
) -> TestCaseStatus {
    let claim = verdict.claims.iter().find(|claim| claim.claim == test.name);
    let reason = claim.and_then(|claim| claim.why.as_ref());
    let mut why = reason.map_or(test.why.clone(), |reason| format!("undecided: {reason}"));
    let of_type = |kind: NonSuccessKind, name: &str| {
        let mut status = TestCaseStatus::non_success(kind);
        status.set_type(legal(name));
        status
    };
    let mut status = match test.word {
        _ if test.found == Found::Nothing => TestCaseStatus::success(),
        Word::NotValid | Word::NoVerdict => of_type(NonSuccessKind::Error, "not-valid"),
        Word::NothingToCheck => of_type(NonSuccessKind::Error, "nothing-to-check"),
        Word::Undecided | Word::NotTested => match (is_strict, claim, test.found) {
            (false, Some(_), Found::Gap) => TestCaseStatus::skipped(),
            _ => of_type(NonSuccessKind::Error, "undecided"),
        },
        Word::Observed | Word::AsExpected | Word::Skipped | Word::Held => TestCaseStatus::skipped(),
        Word::Violated | Word::Unexpected => {
            let first = test.findings.first().copied();
            why.clone_from(
                first
                    .and_then(|finding| finding.argument.last())
                    .unwrap_or(&test.why),
            );
            let mut failure = of_type(
                NonSuccessKind::Failure,
                first.map_or("unexpected", |finding| &finding.anomaly),
            );
            let story = first.map_or(String::new(), describe);
            failure.set_description(legal(&(story + &verdict.reproduce.join("\n"))));
            failure
        }
    };
    status.set_message(legal(&why));
    status
}

/// Shortens a text, and drops the two characters that XML forbids and the library lets through.
fn legal(text: &str) -> String {
    let allowed = text
        .chars()
        .filter(|c| !matches!(c, '\u{fffe}' | '\u{ffff}'));
    allowed.take(20_000).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::verdict::decision::Terms;
    use crate::report::verdict::{ClaimVerdict, Status};
    use crate::trial::claim::Expected;
    use checkers::Verdict;

    fn claim(name: &str, verdict: Verdict, expected: Option<Expected>) -> ClaimVerdict {
        ClaimVerdict {
            why: (verdict == Verdict::Undecided).then(|| "budget & time".into()),
            findings: Vec::from_iter((verdict == Verdict::Violated).then(|| "F1".into())),
            ..ClaimVerdict::new(name, verdict, expected)
        }
    }

    fn verdict() -> RunVerdict {
        RunVerdict {
            name: "cell".into(),
            status: Status::Violated,
            seed: 7,
            claims: vec![
                claim("linearizable", Verdict::Violated, Some(Expected::Held)),
                claim("no-stale-reads", Verdict::Violated, Some(Expected::Any)),
                claim("no-lost-writes", Verdict::Held, None),
                claim("causal", Verdict::Undecided, Some(Expected::Held)),
            ],
            findings: vec![Finding {
                id: "F1".into(),
                anomaly: "stale-read".into(),
                argument: vec!["read \"41\" <after> 42\0".into()],
                ..Finding::default()
            }],
            ..RunVerdict::default()
        }
    }

    fn render(verdicts: &[&RunVerdict], is_strict: bool) -> String {
        let mut suites = Suites::new(is_strict);
        for verdict in verdicts {
            let suite = Suite {
                verdict,
                decision: &verdict.decide(&Terms::default()),
                system: "kv".into(),
                workload: "mixed".into(),
                seconds: 1.5,
                directory: "runs/latest".into(),
            };
            suites.add(&suite, |finding| format!("story {}", finding.id));
        }
        suites.into_text()
    }

    #[test]
    fn a_violation_fails_and_what_a_mode_permits_does_not() {
        let verdict = verdict();
        let text = render(&[&verdict], false);
        insta::assert_snapshot!(text);
        assert!(!text.contains('\0'));
        let strict = render(&[&verdict], true);
        assert!(
            strict.contains("errors=\"1\"") && !strict.contains("<skipped"),
            "{strict}"
        );
    }

    #[test]
    fn names_are_unique_and_a_run_that_proves_nothing_is_an_error() {
        let verdict = verdict();
        let invalid = RunVerdict {
            name: "cell".into(),
            status: Status::NotValid,
            ..RunVerdict::default()
        };
        let text = render(&[&verdict, &verdict, &invalid], false);
        let tests = text.split("<testcase ").skip(1);
        let names = tests.filter_map(|test| test.split(['/', '>']).next());
        let mut names: Vec<&str> = names.collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!((names.len(), all), (9, 9), "{names:?}");
        assert!(
            text.contains("<error ") && text.contains("type=\"not-valid\""),
            "{text}"
        );
    }
}
