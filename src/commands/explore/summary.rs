//! What a search on hosts tried and found, for the terminal and for `search.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use checkers::Verdict;
use serde::Serialize;

use super::ExploreArgs;
use super::found::{Found, lines};
use crate::commands::Console;
use crate::nemesis::effects::crashes::Coverage;
use crate::nemesis::fault::Fault;
use crate::report::table::plain;
use crate::report::verdict::word::Word;
use crate::report::verdict::{RunVerdict, Status};
use crate::report::words::many;
use crate::report::{describe, terminal};
use crate::suites::explore::finding::Signature;
use crate::suites::explore::swarm::{Spent, Swarm};
use crate::systems::description::process::ALL;
use crate::trial::Scenario;
use crate::trial::checklist::{Checklist, Item, State};
use crate::trial::claim::Claim;
use crate::trial::situation::Situation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Clean,
    Violated,
    Undecided,
    NotValid,
}

impl Outcome {
    pub(super) fn of(verdict: &RunVerdict, signatures: &[Signature]) -> Self {
        let has_held = verdict
            .claims
            .iter()
            .any(|of| of.expected.is_some() && of.verdict == Verdict::Held);
        match verdict.status {
            _ if signatures.iter().any(|one| !one.is_suspect) => Self::Violated,
            _ if !signatures.is_empty() => Self::Undecided,
            Status::NotValid => Self::NotValid,
            _ if has_held && verdict.why.is_none() => Self::Clean,
            _ => Self::Undecided,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Clean => "clean",
            Self::Violated => "violated",
            Self::Undecided => "undecided",
            Self::NotValid => "not valid",
        }
    }

    pub(super) fn why(verdict: &RunVerdict) -> &str {
        let of_claim = || {
            verdict
                .claims
                .iter()
                .filter(|of| of.expected.is_some())
                .find_map(|of| of.why.as_deref())
        };
        verdict
            .why
            .as_deref()
            .or_else(of_claim)
            .or_else(|| verdict.findings.first().map(|finding| &*finding.anomaly))
            .unwrap_or("no claim was checked")
    }
}

#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Summary {
    schema: &'static str,
    system: String,
    version: Option<String>,
    pub against: String,
    pub checklist: Checklist,
    /// The entries that an episode tried, and did not decide.
    #[serde(skip)]
    undecided: BTreeSet<Item>,
    /// For each promise, in how many episodes it held.
    held: BTreeMap<Claim, u32>,
    pub seconds: u64,
    pub unit_seconds: f64,
    episodes: BTreeMap<&'static str, u32>,
    workloads: BTreeMap<String, u32>,
    operations: i64,
    /// Those that were proven.
    faults: BTreeMap<&'static str, u32>,
    /// The time of all episodes, with and without setting up and judging.
    gross_seconds: f64,
    net_seconds: f64,
    /// The episodes that were not clean under a fault that is not promised.
    #[serde(skip)]
    uncounted: u32,
    crash_points: Coverage,
    /// Of all runs in all labs, repeats included.
    lab_seconds: f64,
    /// The time of all loads, and the part of it in which writes were acknowledged. Repeats count, too.
    load_seconds: f64,
    writing_seconds: f64,
    reached: BTreeSet<Situation>,
    missed: BTreeSet<Situation>,
    /// How many pairs of situations some episode reached together.
    pairs: usize,
    /// What it never varied or drew, each with the remedy.
    left_out: Vec<String>,
    log_templates: usize,
    last_new_template_seconds: u64,
    pub findings: Vec<Found>,
    /// Divergence and nodes that did not recover, unless a repeat has confirmed them.
    pub suspects: Vec<Found>,
    /// The episodes that were undecided, slow to recover, or logged something new.
    pub kept: Vec<String>,
    /// Whether it could inject faults, and no episode with one was clean.
    #[serde(skip)]
    lacks_faults: bool,
}

fn list(counts: &BTreeMap<impl std::fmt::Display, u32>) -> String {
    Vec::from_iter(counts.iter().map(|(name, count)| format!("{count} {name}"))).join(", ")
}

impl Summary {
    pub(super) fn new(
        base: &Scenario,
        swarm: &Swarm,
        checklist: Checklist,
        args: &ExploreArgs,
    ) -> Self {
        Self {
            checklist,
            schema: "schism.search/1",
            system: base.system.name().to_owned(),
            against: Vec::from_iter(
                args.against
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            )
            .join(", "),
            held: swarm.promises.0.iter().map(|claim| (*claim, 0)).collect(),
            lacks_faults: swarm.kinds().next().is_some(),
            ..Self::default()
        }
    }

    /// Counts an episode, and returns its line of progress.
    pub(super) fn count(
        &mut self,
        plan: &Scenario,
        verdict: &RunVerdict,
        outcome: Outcome,
        now: Duration,
        swarm: &Swarm,
    ) -> String {
        let (faults, now, templates) = (&plan.faults, now.as_secs(), swarm.templates.len());
        *self.episodes.entry(outcome.name()).or_default() += 1;
        self.checklist.learn(verdict);
        if matches!(outcome, Outcome::Undecided | Outcome::NotValid) && !verdict.as_expected() {
            self.undecided.extend(plan.items());
        }
        self.uncounted += u32::from(outcome != Outcome::Clean && verdict.as_expected());
        *self
            .workloads
            .entry(plan.load.workload.clone())
            .or_default() += 1;
        self.operations += verdict.operations();
        self.version = self
            .version
            .take()
            .or_else(|| verdict.environment.version.clone());
        for (claim, count) in &mut self.held {
            *count += u32::from(
                verdict
                    .claim(*claim)
                    .is_some_and(|of| of.verdict == Verdict::Held),
            );
        }
        let proven = verdict.faults.iter().filter(|step| step.record().proven);
        for kind in proven.filter_map(|step| {
            faults
                .iter()
                .map(Fault::kind)
                .find(|kind| *kind == step.fault)
        }) {
            *self.faults.entry(kind).or_default() += 1;
            self.lacks_faults &= outcome != Outcome::Clean || kind == "action";
        }
        if templates > self.log_templates {
            (self.log_templates, self.last_new_template_seconds) = (templates, now);
        }
        let mut faults: Vec<String> = faults
            .iter()
            .map(|fault| {
                let part = match (fault.effect.process(), fault.effect.senders().join(" ")) {
                    (Some(ALL), _) => " (all processes)".to_owned(),
                    (Some(process), _) => format!(" ({process})"),
                    (None, from) if from.is_empty() => from,
                    (None, from) => format!(" from {from}"),
                };
                format!("{} {}{part}", fault.kind(), fault.whom())
            })
            .collect();
        let order = faults.clone();
        faults.sort_by_key(|fault| order.iter().position(|other| other == fault));
        let faults =
            String::from_iter(faults.chunk_by(PartialEq::eq).map(|same| match same.len() {
                1 => format!(", {}", same[0]),
                count => format!(", {} {count} times", same[0]),
            }));
        let faults = swarm
            .origin
            .as_ref()
            .map_or(faults, |origin| format!(", {origin}"));
        let why = matches!(outcome, Outcome::NotValid | Outcome::Undecided)
            .then(|| format!(": {}", Outcome::why(verdict)));
        format!(
            "{:>4}:{:02}  {}{faults}: {}{}",
            now / 60,
            now % 60,
            plan.load.workload,
            outcome.name(),
            why.unwrap_or_default()
        )
    }

    pub(super) fn note_coverage(&mut self, base: &Scenario, swarm: &Swarm) {
        (self.reached, self.missed, self.pairs) = (
            swarm.aim.reached.clone(),
            swarm.aim.missed(),
            swarm.aim.pairs.len(),
        );
        self.crash_points.clone_from(&swarm.aim.coverage);
        self.left_out = swarm.gaps(base, |name| {
            self.faults.contains_key(name) || self.workloads.contains_key(name)
        });
        self.left_out.extend(
            base.system
                .described()
                .into_iter()
                .flat_map(|system| system.workarounds()),
        );
        self.checklist.mark(State::Waived, "--time", |entry| {
            entry.planned && !self.undecided.contains(&entry.item)
        });
        self.left_out
            .extend(self.crash_points.limits.iter().take(4).cloned());
    }

    pub(super) fn has_open_suspect(&self) -> bool {
        self.suspects
            .iter()
            .chain(&self.findings)
            .any(|found| found.word() == Word::Undecided)
    }

    pub(super) fn note_time(&mut self, wall: Duration, spent: Spent) {
        (self.seconds, self.load_seconds, self.writing_seconds) = (
            wall.as_secs(),
            spent.load.as_secs_f64(),
            spent.writing.as_secs_f64(),
        );
        self.lab_seconds = spent.wall.as_secs_f64();
    }

    pub(super) fn add_time(&mut self, gross: Duration, net: Duration) {
        self.gross_seconds += gross.as_secs_f64();
        self.net_seconds += net.as_secs_f64();
    }

    /// To find nothing counts only if the checklist is closed, and at least half of the episodes could have, one of them under faults.
    pub(super) fn word(&self) -> Word {
        let is_thin = self.lacks_faults
            || 2 * self.count_of(Outcome::Clean) + self.uncounted < self.episodes.values().sum();
        let found = self.findings.iter().chain(&self.suspects).map(Found::word);
        Word::of_all(
            found
                .chain(is_thin.then_some(Word::NotTested))
                .chain([self.checklist.word()]),
        )
    }

    fn count_of(&self, outcome: Outcome) -> u32 {
        self.episodes.get(outcome.name()).copied().unwrap_or(0)
    }

    pub(super) fn text(&self, code: u8, details: &Path, console: &Console) -> String {
        let head = match code {
            0 if !self.findings.is_empty() => "! OBSERVED, beyond what is promised".to_owned(),
            0 => match self.count_of(Outcome::Undecided) + self.count_of(Outcome::NotValid) {
                0 => "✓ NOTHING FOUND".to_owned(),
                open => format!("✓ NOTHING FOUND, {} not tested", many(open, "episode")),
            },
            1 => format!("✗ {}", many(self.findings.len(), "finding").to_uppercase()),
            2 if self.has_open_suspect() => "? UNDECIDED: a suspect remains".to_owned(),
            2 if !self.checklist.word().passes() => "? UNDECIDED: the checklist is open".to_owned(),
            2 => "? UNDECIDED: too few clean episodes".to_owned(),
            _ => "? INTERRUPTED".to_owned(),
        };
        let (gross, faults) = (
            self.gross_seconds.max(1.0),
            self.faults.values().sum::<u32>(),
        );
        let share = |seconds: f64| (100.0 * seconds / self.lab_seconds.max(gross)).min(100.0);
        let names = |all: &BTreeSet<Situation>| {
            Vec::from_iter(all.iter().map(ToString::to_string)).join(", ")
        };
        let mut facts = vec![
            ("episodes", list(&self.episodes)),
            (
                "time",
                format!(
                    "{:.0} % without load, {:.0} % with acknowledged writes",
                    100.0 - share(self.load_seconds),
                    share(self.writing_seconds)
                ),
            ),
            (
                "workloads",
                format!(
                    "{}; {}",
                    list(&self.workloads),
                    many(self.operations, "operation")
                ),
            ),
            (
                "faults",
                match faults {
                    0 => "none".to_owned(),
                    _ => format!(
                        "{}; {:.0} a minute in each lab",
                        list(&self.faults),
                        60.0 * f64::from(faults) / gross
                    ),
                },
            ),
            ("held in", list(&self.held)),
        ];
        facts.extend(
            self.checklist
                .lines()
                .into_iter()
                .map(|(state, text)| (state.name(), text)),
        );
        if self.crash_points.episodes > 0 {
            facts.push((
                "crashes",
                match self.crash_points.points.is_empty() {
                    true => crate::report::crashes::NOT_TESTED.to_owned(),
                    false => self.crash_points.to_string(),
                },
            ));
        }
        if !self.reached.is_empty() {
            facts.push((
                "reached",
                format!(
                    "{}; {} of them",
                    names(&self.reached),
                    many(self.pairs, "pair")
                ),
            ));
        }
        if !self.missed.is_empty() {
            facts.push(("missed", format!("{}: more --time", names(&self.missed))));
        }
        facts.extend(
            std::iter::once("left out")
                .chain(std::iter::repeat(""))
                .zip(self.left_out.iter().cloned()),
        );
        facts.push((
            "logs",
            format!(
                "{}, the last new one after {} s",
                many(self.log_templates, "template"),
                self.last_new_template_seconds
            ),
        ));
        facts.push(("details", details.display().to_string()));
        let version = describe::bare(self.version.as_deref().unwrap_or_default(), &self.system);
        let mut text = format!(
            "{head}  {} {version}   {} s   exit {code}\n{}",
            self.system,
            self.seconds,
            lines(&facts)
        );
        text.extend(self.findings.iter().map(|found| found.text(&self.against)));
        text.extend(self.suspects.iter().map(Found::suspicion));
        plain(
            terminal::fold(&text, console.width).trim_end(),
            console.charset,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::shrink::Shown;
    use crate::suites::explore::finding::Rate;

    #[test]
    fn a_repeat_can_confirm_a_suspect_and_none_clears_it() {
        let (plan, claim) = (Scenario::of_named("etcd").unwrap(), Claim::CONVERGENCE);
        let signature = Signature {
            claim,
            anomaly: "divergence".into(),
            line: None,
            is_suspect: true,
        };
        let shown = Shown::of(&plan, claim, &RunVerdict::default());
        let mut summary = Summary {
            episodes: [(Outcome::Clean.name(), 9)].into(),
            suspects: vec![Found::new(vec![signature], shown, "run".into())],
            ..Summary::default()
        };
        for (shown, runs, code) in [(0, 0, 2), (0, 2, 2), (0, 99, 2), (1, 2, 1)] {
            summary.suspects[0].rate = Rate { shown, runs };
            assert_eq!(summary.word().code(), code);
        }
    }

    #[test]
    fn a_search_with_mostly_undecided_episodes_is_no_pass() {
        for (clean, undecided, code) in [(5, 0, 0), (5, 5, 0), (5, 6, 2), (0, 1, 2)] {
            let summary = Summary {
                episodes: [
                    (Outcome::Clean.name(), clean),
                    (Outcome::Undecided.name(), undecided),
                ]
                .into(),
                ..Summary::default()
            };
            assert_eq!(summary.word().code(), code, "{clean} and {undecided}");
        }
    }
}
