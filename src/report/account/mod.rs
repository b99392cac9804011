//! What happened in a finding: its operations, faults and elections in the order of time, under its most specific name.
//!
//! It is made from the directory of a run, and changes nothing in the verdict.

pub(crate) mod cause;
mod circumstance;
mod faults;
mod grouping;
pub(crate) mod logs;
mod operations;
pub(crate) mod responses;
mod shape;
mod story;
mod text;

use checkers::calls::Calls;
use checkers::history::Nanos;

use self::faults::Faults;
pub(super) use self::grouping::bugs;
use self::operations::Operation;
use self::shape::Shape;
use self::story::{RECENT, Story};
use super::leaders::Lead;
use super::recorded::Recorded;
use super::verdict::{Finding, RunVerdict, refusals};
use super::words::capital;
use super::{anomaly, isolation};
use crate::hosts::fatal;
use crate::store::PLAN;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// This many findings of a claim are compared.
const CANDIDATES: usize = 20;

pub(crate) struct Account {
    pub id: String,
    /// Such as "lost write".
    pub name: String,
    /// The lower, the graver.
    pub rank: (usize, u8),
    /// What went wrong, in a sentence or two.
    pub gist: String,
    pub steps: Vec<Step>,
    /// What the proof assumes, or all its steps if it has no operations.
    pub reasons: Vec<String>,
    /// Whether a power loss in its story can explain it.
    pub may_be_unsynced: bool,
    /// When it happened; first the moments that matter most.
    moments: Vec<Nanos>,
    /// The time in which a fault can have caused it.
    window: (Nanos, Nanos),
    key: Option<String>,
    values: Vec<String>,
    /// The nodes that gave its responses, or that crashed.
    accused: Vec<String>,
    /// Whether data is lost, or has diverged.
    pub harms_data: bool,
    pub is_crash: bool,
    /// What a node that crashed has logged about that.
    pub last_words: Option<String>,
    /// Whether the gist says why it happened.
    pub has_cause: bool,
    /// Whether its steps are only those of the cause, so that no log is needed.
    is_decided: bool,
    pub cause: Option<cause::Kind>,
}

pub(crate) struct Step {
    pub at: Nanos,
    pub text: String,
    /// Otherwise it only happened meanwhile.
    pub is_proof: bool,
    pub response: Option<String>,
    is_election: bool,
    is_operation: bool,
}

impl Step {
    fn meanwhile(at: Nanos, text: String) -> Self {
        Self {
            at,
            text,
            is_proof: false,
            response: None,
            is_election: false,
            is_operation: false,
        }
    }

    fn election(lead: &Lead) -> Self {
        Self {
            is_election: true,
            ..Self::meanwhile(lead.from, format!("{} said that it leads", lead.node))
        }
    }
}

/// Whether another of these violated claims says the same more exactly.
pub(crate) fn is_told_by(claim: &str, violated: &[&str]) -> bool {
    let [linearizable, stale, lost] = [
        Claim::LINEARIZABLE,
        Claim::NO_STALE_READS,
        Claim::NO_LOST_WRITES,
    ]
    .map(Claim::as_str);
    claim == linearizable && violated.contains(&stale)
        || [linearizable, stale].contains(&claim) && violated.contains(&lost)
}

/// The node, if the finding is its crash.
pub(super) fn crashed(finding: &Finding) -> Option<&str> {
    Some(
        finding
            .key
            .as_deref()
            .filter(|_| finding.claim == Claim::NO_CRASH)?
            .trim_matches('"'),
    )
}

/// The options that the run's cluster had, and that others of its campaign may lack.
pub(crate) fn varied(run: &Recorded) -> Option<String> {
    run.is_run().then_some(())?;
    let all = Scenario::load(&run.directory.join(PLAN))
        .ok()?
        .varied()
        .into_iter();
    all.map(|(name, value, _)| format!("{name}={value}"))
        .reduce(|one, other| format!("{one}, {other}"))
}

/// The gist of a crash that recurs at each start.
fn failed_starts(run: &Recorded, finding: &Finding) -> Option<String> {
    let node = finding.key.as_deref()?.trim_matches('"');
    (finding.claim == Claim::NO_CRASH
        && run
            .verdict
            .exposure()
            .never_started
            .iter()
            .any(|one| one == node))
    .then(|| format!("{node} crashed at each start after its last fault."))
}

/// Causes come before their symptoms.
fn rank(finding: &Finding) -> usize {
    let last = [
        Claim::NO_CRASH,
        Claim::FAILS_OVER,
        Claim::CONVERGENCE,
        Claim::RECOVERS,
    ];
    last.iter()
        .position(|claim| finding.claim == *claim)
        .map_or(0, |at| at + 1)
}

fn candidates(verdict: &RunVerdict) -> impl Iterator<Item = &Finding> {
    let claims = verdict.violations().0.into_iter();
    claims
        .flat_map(|claim| claim.findings.iter().take(CANDIDATES))
        .filter_map(|id| verdict.finding(id))
}

/// The finding that says most. Anomalies of isolation have a form of their own.
fn leading<'v>(verdict: &'v RunVerdict, calls: &Calls, faults: &Faults<'_>) -> Option<&'v Finding> {
    let findings = candidates(verdict).filter(|finding| !isolation::is_level(&finding.claim));
    findings.min_by_key(|finding| gravity(finding, &Shape::of(calls, finding), faults))
}

/// The finding with the lowest value is the gravest, and has the fewest possible causes.
fn gravity(finding: &Finding, shape: &Shape, faults: &Faults<'_>) -> impl Ord + use<> {
    let (is_delete, distance) = shape.distance();
    // A garbage read fails a run in which stale reads are allowed, so it comes before them.
    let kind = if finding.is_garbage() {
        1
    } else {
        shape.rank()
    };
    (
        rank(finding),
        kind,
        is_delete,
        faults.cause(shape).is_none(),
        distance,
    )
}

impl Account {
    pub(crate) fn lead(run: &Recorded) -> Option<Self> {
        Some(Self::of(
            run,
            leading(&run.verdict, &run.calls, &Faults::of(run))?,
        ))
    }

    pub(crate) fn of(run: &Recorded, finding: &Finding) -> Self {
        let (mut shape, faults) = (Shape::of(&run.calls, finding), Faults::of(run));
        shape.name_nodes(&responses::read(run));
        let shown = shape.shown();
        let key = finding
            .key
            .as_deref()
            .filter(|_| !shown.is_empty())
            .map(|key| key.trim_matches('"'));
        let Story {
            steps,
            moments,
            bounds: (from, to),
            cause,
            is_decided,
        } = Story::of(run, finding, &shape, &faults);
        let (conclusion, reasons) = finding
            .argument
            .split_last()
            .map_or(("", &[][..]), |(last, rest)| (last, rest));
        let object = key.map_or("the object".to_owned(), |key| format!("key {key}"));
        let (name, gist) = told(&shape, &object, &faults).map_or_else(
            || {
                (
                    anomaly::title_of(finding),
                    failed_starts(run, finding)
                        .or_else(|| {
                            let (crash, _) = faults.failed_start(crashed(finding)?, to)?;
                            Some(format!("{crash}, and crashed in its next start."))
                        })
                        .unwrap_or(conclusion.to_owned()),
                )
            },
            |(name, gist)| (name.to_owned(), gist),
        );
        let sentences = cause
            .as_ref()
            .map(|cause| &cause.sentences)
            .filter(|text| !text.is_empty());
        Self {
            id: finding.id.clone(),
            rank: (rank(finding), shape.rank()),
            name,
            gist: match sentences {
                Some(sentences) => format!("{gist} {sentences}"),
                None => gist,
            },
            reasons: if shown.is_empty() {
                reasons.to_vec()
            } else {
                refusals(finding, &run.calls)
            },
            may_be_unsynced: !matches!(shape, Shape::Stale { .. })
                && !shape.culprit().is_some_and(Operation::has_failed)
                && faults.has_power_loss(crashed(finding), from, to),
            steps,
            moments,
            window: (from, to),
            key: key.map(str::to_owned),
            accused: match crashed(finding) {
                Some(node) => vec![node.to_owned()],
                None => shown.iter().filter_map(|op| op.node.clone()).collect(),
            },
            has_cause: sentences.is_some(),
            is_decided,
            cause: cause.as_ref().map(|cause| cause.kind),
            harms_data: matches!(shape, Shape::Lost { .. })
                || [Claim::NO_LOST_WRITES, Claim::CONVERGENCE]
                    .iter()
                    .any(|claim| finding.claim == *claim),
            is_crash: finding.claim == Claim::NO_CRASH,
            last_words: crashed(finding)
                .and(fatal::gravest(&finding.quoted()))
                .map(|line| logs::gist(&fatal::message(line))),
            values: shape
                .culprit()
                .into_iter()
                .flat_map(|op| op.value.as_int())
                .map(|value| value.to_string())
                .collect(),
        }
    }

    /// The time of its cause. The reads that show it may come much later.
    pub(crate) fn span(&self) -> Option<[Nanos; 2]> {
        let last = self
            .steps
            .iter()
            .rposition(|step| !step.is_proof)
            .unwrap_or(self.steps.len().checked_sub(1)?);
        let first = self
            .steps
            .iter()
            .position(|step| step.is_proof)
            .map_or(last.saturating_sub(RECENT - 1), |_| 0);
        Some([self.steps[first].at, self.steps[last].at])
    }

    /// Whether its proof quotes this line of a log.
    pub(crate) fn quotes(&self, line: &str) -> bool {
        self.is_crash && logs::is_quoted(line, &self.reasons)
    }

    pub(crate) fn title(&self) -> String {
        capital(&self.name)
    }

    /// What to search the servers' logs for: its key as they know it, and its time on their clocks.
    pub(crate) fn bearings(&self, run: &Recorded) -> Option<String> {
        let times: crate::systems::notebook::LogTimes =
            run.json(crate::systems::notebook::LOG_TIMES);
        let at_ms = self.moments.first().filter(|_| times.began_ms > 0)? / 1_000_000;
        let wall = std::time::UNIX_EPOCH
            + std::time::Duration::from_millis(
                times
                    .began_ms
                    .checked_add(at_ms)
                    .filter(|ms| *ms < 1 << 46)?,
            );
        let key = self
            .key
            .iter()
            .filter(|_| !times.prefix.is_empty())
            .filter(|key| !key.starts_with(crate::systems::notebook::STATE_KEY))
            .map(|key| format!(", and {key} is {}{key}", times.prefix));
        Some(format!(
            "{:.2} s is {}{}",
            at_ms as f64 / 1e3,
            humantime_serde::re::humantime::format_rfc3339_millis(wall),
            String::from_iter(key)
        ))
    }

    /// The time of each step, with as few digits as tell the operations apart.
    pub(crate) fn times(&self) -> Vec<String> {
        let with = |digits: usize| {
            Vec::from_iter(
                self.steps
                    .iter()
                    .map(|step| format!("{:.digits$} s", step.at as f64 / 1e9)),
            )
        };
        let differ = |times: &Vec<String>| {
            (1..times.len()).all(|at| {
                times[at] != times[at - 1]
                    || !(self.steps[at].is_proof || self.steps[at - 1].is_proof)
            })
        };
        (1..3).map(with).find(differ).unwrap_or_else(|| with(3))
    }
}

/// The name and the gist of the shapes that have a simple story.
fn told(shape: &Shape, key: &str, faults: &Faults<'_>) -> Option<(&'static str, String)> {
    let state = |op: &Operation| {
        faults
            .state(op)
            .map(|state| format!(" {state}"))
            .unwrap_or_default()
    };
    Some(match shape {
        Shape::Lost { write, miss, .. } => (
            write.lost_as(),
            format!(
                "{} acknowledged {} on {key}{}. That is gone: later {} {}.",
                write.subject(),
                write.what,
                state(write),
                miss.who(),
                miss.result(shape.element())
            ),
        ),
        Shape::Uncommitted { read, write, later } => (
            "dirty read",
            format!(
                "{} {} for {key}{}. That write {}{}.",
                read.subject(),
                read.result(None),
                state(read),
                write.fate(),
                if later.is_some() { ", and is gone" } else { "" }
            ),
        ),
        Shape::Stale { newer, read } => (
            if read.is_write {
                "stale compare-and-set"
            } else if newer.is_write {
                "stale read"
            } else {
                "non-monotonic read"
            },
            format!(
                "{} {} for {key}{}, after {} had {}.",
                read.subject(),
                read.result(shape.element()),
                state(read),
                newer.who(),
                newer.result(None)
            ),
        ),
        Shape::Other(_) => return None,
    })
}
