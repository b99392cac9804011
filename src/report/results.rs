//! What the runs of a trial with several seeds found out together.

use std::collections::BTreeSet;

use checkers::Verdict;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::metric::Metric;
use super::table::thousands;
use super::verdict::decision::compare;
use super::verdict::word::Word;
use super::verdict::{RunVerdict, Status};
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};

/// A trial and its runs, each with a seed of its own.
#[derive(Clone, Debug)]
pub struct TrialRuns<'a> {
    /// The trial, with the first seed.
    pub plan: &'a Scenario,
    /// The runs.
    pub runs: Vec<&'a RunVerdict>,
}

/// The runs of a trial in numbers, as several machines add them up.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Counts {
    /// The name of the trial.
    pub trial: String,
    /// The number of runs.
    pub runs: usize,
    /// The number of operations.
    pub operations: i64,
    /// The number of runs that prove nothing.
    pub not_valid: usize,
    /// Why the first of them does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Why the first undecided run is undecided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undecided: Option<String>,
    /// The number of runs that hide that the nodes differ for good.
    pub unsound: usize,
    /// The verdicts on each claim.
    pub claims: Vec<ClaimCount>,
}

impl Counts {
    /// Adds the runs of the same trial with other seeds.
    pub(crate) fn add(&mut self, other: Self) {
        self.runs += other.runs;
        self.operations += other.operations;
        self.not_valid += other.not_valid;
        self.unsound += other.unsound;
        self.why = self.why.take().or(other.why);
        self.undecided = self.undecided.take().or(other.undecided);
        for claim in other.claims {
            match self.claims.iter_mut().find(|own| own.claim == claim.claim) {
                None => self.claims.push(claim),
                Some(own) => {
                    own.held += claim.held;
                    own.violated += claim.violated;
                    own.undecided += claim.undecided;
                    own.first_seed = own.first_seed.into_iter().chain(claim.first_seed).min();
                }
            }
        }
        let runs = self.runs;
        (self.claims.iter_mut()).for_each(|claim| claim.as_expected = claim.is_expected(runs));
    }

    /// Its seeds are decided as one run, which violates a claim if any of them does.
    pub(crate) fn word(&self) -> Word {
        let claims = self.claims.iter().map(|claim| {
            let is_open = claim.held + claim.violated < self.runs;
            let verdict = match claim.expected {
                Expected::Any if is_open => Verdict::Undecided,
                _ if claim.violated > 0 => Verdict::Violated,
                Expected::Violated if claim.held > 0 && self.not_valid == 0 => Verdict::Held,
                _ if is_open => Verdict::Undecided,
                _ => Verdict::Held,
            };
            compare(verdict, claim.expected)
        });
        let runs = [
            (self.not_valid, Word::NotValid),
            (self.unsound, Word::Undecided),
        ];
        Word::of_all(
            claims.chain(
                runs.into_iter()
                    .filter_map(|(count, word)| (count > 0).then_some(word)),
            ),
        )
    }
}

/// How often a claim held.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct ClaimCount {
    /// The claim.
    pub claim: Claim,
    /// What is expected: `held` with every seed, `violated` with at least one, or `any`.
    pub expected: Expected,
    /// The number of seeds with which it held.
    pub held: usize,
    /// The number of seeds with which it was refuted.
    pub violated: usize,
    /// The number of seeds with which it is undecided.
    pub undecided: usize,
    /// The smallest seed with which it was refuted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_seed: Option<u64>,
    /// Whether that is as expected.
    pub as_expected: bool,
}

impl ClaimCount {
    fn is_expected(&self, runs: usize) -> bool {
        match self.expected {
            Expected::Held => self.held == runs,
            Expected::Violated => self.violated > 0,
            Expected::Any => self.held + self.violated == runs,
        }
    }
}

impl<'a> TrialRuns<'a> {
    /// Puts the runs of each trial together. `runs` are those of `plans`, in the same order; a
    /// campaign that ended early has fewer.
    pub(crate) fn group(
        plans: &'a [Scenario],
        runs: impl IntoIterator<Item = &'a RunVerdict>,
    ) -> Vec<Self> {
        let mut trials: Vec<Self> = Vec::new();
        for (plan, run) in plans.iter().zip(runs) {
            match trials.iter_mut().find(|trial| trial.plan.name == plan.name) {
                Some(trial) => trial.runs.push(run),
                None => trials.push(Self {
                    plan,
                    runs: vec![run],
                }),
            }
        }
        trials
    }

    /// Counts the verdicts on each claim of which the trial expects something. Without expectations
    /// every claim must hold.
    #[must_use]
    pub fn claims(&self) -> Vec<ClaimCount> {
        let with = |claim: Claim, verdict: Verdict| {
            (self.runs.iter()).filter(move |run| run.verdict_on(claim) == Some(verdict))
        };
        let mut expected = self.plan.expect.clone();
        let mut unnamed = Claim::OF_EVERY_RUN.to_vec();
        unnamed.retain(|claim| with(*claim, Verdict::Violated).count() > 0);
        if expected
            .keys()
            .all(|claim| Claim::OF_EVERY_RUN.contains(claim))
        {
            unnamed.extend(self.plan.claims());
        }
        for claim in unnamed {
            expected.entry(claim).or_insert(Expected::Held);
        }
        let expected = expected.into_iter().map(|(claim, expected)| {
            let mut count = ClaimCount {
                claim,
                expected,
                held: with(claim, Verdict::Held).count(),
                violated: with(claim, Verdict::Violated).count(),
                undecided: with(claim, Verdict::Undecided).count(),
                first_seed: with(claim, Verdict::Violated).map(|run| run.seed).min(),
                as_expected: true,
            };
            count.as_expected = count.is_expected(self.runs.len());
            count
        });
        expected.collect()
    }

    /// The same in numbers.
    pub(crate) fn counts(&self, operations: i64) -> Counts {
        let unjudged = || self.runs.iter().filter(|run| !run.is_judged());
        let why = unjudged().next().map(|first| {
            let why = first.why.as_deref().unwrap_or("nothing succeeded");
            format!("{} with seed {}: {why}", first.name, first.seed)
        });
        let mut open = self
            .runs
            .iter()
            .filter(|run| run.code() == Status::Undecided.exit_code());
        let undecided = open.find_map(|run| {
            let of_claims = run.claims.iter().filter_map(|claim| claim.why.as_ref());
            Some(format!(
                "seed {}: {}",
                run.seed,
                run.why.iter().chain(of_claims).next()?
            ))
        });
        Counts {
            trial: self.plan.name.clone(),
            runs: self.runs.len(),
            operations,
            not_valid: unjudged().count(),
            why,
            undecided,
            unsound: self.runs.iter().filter(|run| !run.is_sound()).count(),
            claims: self.claims(),
        }
    }

    /// The runs that prove nothing.
    pub(crate) fn not_valid(&self) -> impl Iterator<Item = &'a RunVerdict> {
        let runs = self.runs.iter().copied();
        runs.filter(|run| run.status == Status::NotValid)
    }

    /// The run to keep: the first that refutes a claim, or the first.
    pub(crate) fn most_telling(&self) -> Option<&'a RunVerdict> {
        let refuting = self.runs.iter().find(|run| run.refutes());
        refuting.or(self.runs.first()).copied()
    }

    /// A metric, from every run that has it, in rising order.
    pub(crate) fn figures(&self, metric: Metric) -> Vec<i64> {
        let runs = self.runs.iter();
        let mut figures: Vec<i64> = runs.filter_map(|run| run.metric(metric)).collect();
        figures.sort_unstable();
        figures
    }

    /// The sum of a figure over all runs.
    pub(crate) fn sum(&self, metric: Metric) -> i64 {
        self.figures(metric).iter().sum()
    }

    /// The median of a figure over all runs.
    pub(crate) fn median(&self, metric: Metric) -> Option<i64> {
        middle(&self.figures(metric))
    }
}

/// The middle one of sorted values; of an even number, the upper of the two.
pub(crate) fn middle<T: Copy>(sorted: &[T]) -> Option<T> {
    sorted.get(sorted.len() / 2).copied()
}

/// The columns of [`rows`].
pub const COLUMNS: [&str; 10] = [
    "trial",
    "system",
    "configuration",
    "workload",
    "faults",
    "claim",
    "expected",
    "violated",
    "events until",
    "as expected",
];

/// A row for each claim of which a trial expects something.
pub(crate) fn rows(trials: &[TrialRuns<'_>]) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for trial in trials {
        let all = trial.runs.len();
        let about = about(trial);
        for count in trial.claims() {
            let claims = trial.runs.iter().filter_map(|run| run.claim(count.claim));
            let met = claims
                .filter(|claim| count.expected.met_by(claim.verdict))
                .count();
            let invalid = match trial.not_valid().count() {
                0 => String::new(),
                invalid => format!(" ({invalid} not valid)"),
            };
            let until = entries_until(trial, count.claim);
            let mut row = about.clone();
            row.extend([
                count.claim.to_string(),
                word(count.expected).to_owned(),
                format!("{} of {all}", count.violated),
                until.map_or_else(|| "-".to_owned(), |until| until.to_string()),
                format!("{met} of {all}{invalid}"),
            ]);
            rows.push(row);
        }
        let differ = trial
            .runs
            .iter()
            .filter(|run| run.recovery.equal == Some(false));
        let differ = differ.count();
        if differ > 0 {
            let differ = format!("{differ} of {all}");
            let cells = ["members equal in the end", "-", &differ, "-", "-"];
            rows.push(about.into_iter().chain(cells.map(str::to_owned)).collect());
        }
    }
    rows
}

/// The columns about the trial itself.
fn about(trial: &TrialRuns<'_>) -> Vec<String> {
    let plan = trial.plan;
    let version = trial
        .runs
        .iter()
        .find_map(|run| run.environment.version.as_deref());
    let system = format!("{} {}", plan.system.name(), version.unwrap_or_default());
    vec![
        plan.name.clone(),
        system.trim().to_owned(),
        configuration(plan),
        plan.load.workload.clone(),
        faults(plan),
    ]
}

/// How many entries of the history it takes to refute a claim: the median of the runs.
fn entries_until(trial: &TrialRuns<'_>, claim: Claim) -> Option<usize> {
    let until = trial.runs.iter().filter_map(|run| {
        let findings = run.findings.iter().filter(|finding| finding.claim == claim);
        let last = findings.filter_map(|finding| finding.ops.iter().max());
        last.min().map(|last| last + 1)
    });
    let mut until: Vec<usize> = until.collect();
    until.sort_unstable();
    middle(&until)
}

/// An expectation as trial files write it.
pub(crate) fn word(expected: Expected) -> &'static str {
    match expected {
        Expected::Held => "held",
        Expected::Violated => "violated",
        Expected::Any => "any",
    }
}

/// The options that do not have their default.
fn configuration(plan: &Scenario) -> String {
    let named = Scenario::of_named(plan.system.name());
    let default = named.map_or(Value::Null, |plan| plan.system.configuration());
    let own = plan.system.configuration();
    let changed = own.as_object().into_iter().flatten();
    let changed = changed.filter(|(name, value)| default.get(*name) != Some(*value));
    let changed: Vec<String> = changed.map(setting).collect();
    changed.join(", ")
}

fn setting((name, value): (&String, &Value)) -> String {
    match value {
        Value::String(text) => format!("{name} {text}"),
        Value::Object(settings) => {
            let settings: Vec<String> = settings.iter().map(setting).collect();
            format!("{name} {}", settings.join(" "))
        }
        other => format!("{name} {other}"),
    }
}

/// The kinds of faults of a trial.
pub(crate) fn faults(plan: &Scenario) -> String {
    let faults = plan.faults.iter().map(|fault| {
        let again = if fault.every.is_some() {
            ", again and again"
        } else {
            ""
        };
        let promoted = if fault.promote_after.is_some() {
            ", promoted"
        } else {
            ""
        };
        let (kind, target) = (fault.kind(), fault.whom());
        format!("{kind} {target}{again}{promoted}")
    });
    let faults: BTreeSet<String> = faults.collect();
    if faults.is_empty() {
        return "none".into();
    }
    faults.into_iter().collect::<Vec<_>>().join("; ")
}

/// A number of runs or operations.
pub(crate) fn number(count: usize) -> String {
    thousands(i64::try_from(count).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::verdict::{ClaimVerdict, Finding, Recovery};
    use super::*;

    #[test]
    fn seeds_of_a_trial_are_counted_together() {
        let text = "name = \"x\"\nsystem = \"redis\"\n[options]\nwait = 2\n[[fault]]\nkind = \"kill\"\n\
                    target = \"leader\"\nat = \"1s\"\nfor = \"1s\"\n[expect]\nlinearizable = \"violated\"\n";
        let plan = Scenario::parse(text, Path::new("x")).unwrap();
        let run = |refuted: bool| {
            let mut run = RunVerdict::unjudged(&plan, Status::Violated, None, Recovery::default());
            let verdict = if refuted {
                Verdict::Violated
            } else {
                Verdict::Held
            };
            let claim = ClaimVerdict::new("linearizable", verdict, Some(Expected::Violated));
            run.claims.push(claim);
            if refuted {
                run.findings.push(Finding {
                    id: "F1".into(),
                    claim: "linearizable".into(),
                    anomaly: "stale-read".into(),
                    ops: vec![3, 9],
                    ..Finding::default()
                });
            }
            run
        };
        let plans = [plan.clone(), plan.clone()];
        let mut runs = [run(true), run(false)];
        let tallied = |runs: &[RunVerdict]| rows(&TrialRuns::group(&plans, runs));
        let as_expected = |plans: &[Scenario], runs: &[RunVerdict]| {
            TrialRuns::group(plans, runs)
                .iter()
                .all(|trial| trial.counts(0).word().code() == 0)
        };
        let expected = [
            "x",
            "redis",
            "wait 2",
            "mixed",
            "kill leader",
            "linearizable",
            "violated",
            "1 of 2",
            "10",
            "1 of 2",
        ];
        assert_eq!(tallied(&runs), [expected]);
        assert!(as_expected(&plans, &runs), "it breaks with one seed");
        assert!(!as_expected(&plans[1..], &runs[1..]), "with none");
        runs[1].recovery.equal = Some(false);
        assert!(!as_expected(&plans, &runs), "the nodes differ");
        let both = tallied(&runs);
        assert_eq!(
            (both.len(), both[1][5].as_str()),
            (2, "members equal in the end")
        );
        assert_eq!(both[1][7], "1 of 2");
    }
}
