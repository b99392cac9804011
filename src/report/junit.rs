//! A verdict for build servers: JUnit's XML in the dialect of Jenkins, which GitLab reads too.

use std::collections::HashMap;

use super::verdict::decision::{Decision, Found, Test};
use super::verdict::word::Word;
use super::verdict::{Finding, RunVerdict};

/// How an undecided claim is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undecided {
    /// As a skipped test.
    Skipped,
    /// As an error.
    Error,
}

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

/// The result of a test.
enum Outcome {
    Passed,
    Failed(String),
    Error(String),
    Skipped(String),
}

/// All runs as one file, to which they are added one by one.
#[derive(Debug)]
pub(crate) struct Suites {
    undecided: Undecided,
    /// How many suites of each name there are.
    names: HashMap<String, u32>,
    counts: Counts,
    seconds: f64,
    body: String,
}

impl Suites {
    /// A file without suites.
    pub(crate) fn new(undecided: Undecided) -> Self {
        Self {
            undecided,
            names: HashMap::new(),
            counts: Counts::default(),
            seconds: 0.0,
            body: String::new(),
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
        let tests = suite.decision.tests.iter();
        let tests = tests.map(|test| {
            (
                &*test.name,
                outcome(verdict, test, self.undecided, &describe),
            )
        });
        let tests: Vec<(&str, Outcome)> = tests.collect();
        let mut own = Counts::default();
        let class = xml(&parts.join("."));
        let directory = xml(&suite.directory);
        let cases = tests.iter().map(|(name, outcome)| {
            own.add(outcome);
            let name = xml(&format!("{name}{suffix}"));
            let test = format!("    <testcase classname=\"{class}\" name=\"{name}\"");
            match outcome {
                Outcome::Passed => format!("{test}/>\n"),
                Outcome::Failed(text) | Outcome::Error(text) | Outcome::Skipped(text) => format!(
                    "{test}>{text}<system-out>[[ATTACHMENT|{directory}/report.html]]</system-out>\
                     </testcase>\n"
                ),
            }
        });
        let cases: String = cases.collect();
        self.body += &format!(
            "  <testsuite name=\"{}{suffix}\" {own} time=\"{:.3}\">\n    <properties>\
             <property name=\"seed\" value=\"{}\"/><property name=\"run\" value=\"{directory}\"/>\
             </properties>\n{cases}  </testsuite>\n",
            xml(&parts.join("/")),
            suite.seconds,
            verdict.seed,
        );
        let counts = self.counts.0.iter_mut().zip(own.0);
        counts.for_each(|(all, own)| *all += own);
        self.seconds += suite.seconds;
    }

    /// The text of the file.
    pub(crate) fn into_text(self) -> String {
        format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
             <testsuites name=\"schism\" {} time=\"{:.3}\">\n{}</testsuites>\n",
            self.counts, self.seconds, self.body
        )
    }
}

/// How many tests there are, and how many of them failed, ended in an error and were skipped.
#[derive(Debug, Default)]
struct Counts([u32; 4]);

impl Counts {
    fn add(&mut self, outcome: &Outcome) {
        self.0[0] += 1;
        match outcome {
            Outcome::Passed => {}
            Outcome::Failed(_) => self.0[1] += 1,
            Outcome::Error(_) => self.0[2] += 1,
            Outcome::Skipped(_) => self.0[3] += 1,
        }
    }
}

impl std::fmt::Display for Counts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [tests, failures, errors, skipped] = self.0;
        write!(
            f,
            "tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\""
        )
    }
}

fn outcome(
    verdict: &RunVerdict,
    test: &Test<'_>,
    undecided: Undecided,
    describe: &impl Fn(&Finding) -> String,
) -> Outcome {
    let claim = verdict.claims.iter().find(|claim| claim.claim == test.name);
    let reason = claim.and_then(|claim| claim.why.as_ref());
    let why = xml(&reason.map_or(test.why.clone(), |reason| format!("undecided: {reason}")));
    let error = |kind: &str| Outcome::Error(format!("<error type=\"{kind}\" message=\"{why}\"/>"));
    let skipped = || Outcome::Skipped(format!("<skipped message=\"{why}\"/>"));
    match test.word {
        _ if test.found == Found::Nothing => Outcome::Passed,
        Word::NotValid | Word::NoVerdict => error("not-valid"),
        Word::NothingToCheck => error("nothing-to-check"),
        Word::Undecided | Word::NotTested => match (undecided, claim, test.found) {
            (Undecided::Skipped, Some(_), Found::Gap) => skipped(),
            _ => error("undecided"),
        },
        Word::Observed | Word::AsExpected | Word::Skipped | Word::Held => skipped(),
        Word::Violated | Word::Unexpected => {
            let first = test.findings.first().copied();
            let kind = first.map_or("unexpected", |finding| &finding.anomaly);
            let message = first
                .and_then(|finding| finding.argument.last())
                .unwrap_or(&test.why);
            let text = first.map_or(String::new(), describe);
            let text = format!("{text}{}", verdict.reproduce.join("\n"));
            let [kind, message, text] = [kind, message, &text].map(xml);
            Outcome::Failed(format!(
                "<failure type=\"{kind}\" message=\"{message}\">{text}</failure>"
            ))
        }
    }
}

/// Text of XML; characters that the standard forbids are replaced.
fn xml(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars().take(20_000) {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            '\n' => out.push_str("&#10;"),
            '\t' => out.push(c),
            '\u{fffe}' | '\u{ffff}' => out.push('\u{fffd}'),
            _ if c.is_control() => out.push('\u{fffd}'),
            _ => out.push(c),
        }
    }
    out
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
            claim: name.into(),
            verdict,
            expected,
            as_expected: true,
            why: (verdict == Verdict::Undecided).then(|| "budget & time".into()),
            findings: Vec::from_iter((verdict == Verdict::Violated).then(|| "F1".into())),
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

    fn render(verdicts: &[&RunVerdict], undecided: Undecided) -> String {
        let mut suites = Suites::new(undecided);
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
        let text = render(&[&verdict], Undecided::Skipped);
        insta::assert_snapshot!(text);
        assert!(!text.contains('\0'));
        let strict = render(&[&verdict], Undecided::Error);
        assert!(strict.contains("errors=\"1\" skipped=\"0\""), "{strict}");
    }

    #[test]
    fn names_are_unique_and_a_run_that_proves_nothing_is_an_error() {
        let verdict = verdict();
        let invalid = RunVerdict {
            name: "cell".into(),
            status: Status::NotValid,
            ..RunVerdict::default()
        };
        let text = render(&[&verdict, &verdict, &invalid], Undecided::Skipped);
        let tests = text.split("<testcase ").skip(1);
        let names = tests.filter_map(|test| test.split(['/', '>']).next());
        let mut names: Vec<&str> = names.collect();
        let all = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!((names.len(), all), (9, 9), "{names:?}");
        assert!(text.contains("<error type=\"not-valid\""), "{text}");
    }
}
