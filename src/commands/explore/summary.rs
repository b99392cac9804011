//! What a search on hosts tried and found, for the terminal and for `search.json`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use checkers::Verdict;
use serde::Serialize;

use super::ExploreArgs;
use crate::commands::Console;
use crate::commands::shrink::{SMALLEST, Shown};
use crate::nemesis::fault::Fault;
use crate::report::html::REPORT;
use crate::report::table::plain;
use crate::report::terminal;
use crate::report::verdict::{RunVerdict, Status};
use crate::report::words::many;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::swarm::Swarm;
use crate::systems::description::process::ALL;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Clean,
    Violated,
    Undecided,
    NotValid,
}

impl Outcome {
    pub(super) fn of(verdict: &RunVerdict, violations: &[Signature]) -> Self {
        let has_held = verdict
            .claims
            .iter()
            .any(|of| of.expected.is_some() && of.verdict == Verdict::Held);
        match verdict.status {
            _ if !violations.is_empty() => Self::Violated,
            Status::NotValid => Self::NotValid,
            _ if has_held => Self::Clean,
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
            .unwrap_or("no claim was checked")
    }
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Found {
    #[serde(flatten)]
    pub signature: Signature,
    /// All that its first episode showed.
    #[serde(skip)]
    pub symptoms: Vec<Signature>,
    pub after_seconds: u64,
    /// How many episodes showed it.
    pub episodes: u32,
    /// Of the first of them, repeated on new clusters.
    pub rate: Rate,
    /// How often it was repeated. The rate leaves out the runs that could not have shown it.
    #[serde(skip)]
    pub repeats: u32,
    /// Of the first of them, without and with `--against`.
    pub compared: Option<[Rate; 2]>,
    pub run: PathBuf,
    #[serde(skip)]
    pub shown: Shown,
}

impl Found {
    pub(super) fn is_confirmed(&self) -> bool {
        self.rate.shown > 0 || self.episodes > 1
    }

    pub(super) fn archive(&self) -> PathBuf {
        self.run.with_extension("tar.gz")
    }

    fn text(&self, against: &str) -> String {
        let (run, episodes) = (self.run.display(), many(self.episodes, "episode"));
        let compared = self.compared.map(|[here, there]| {
            format!(
                "  compared   {here} runs, and {there} with {against} (p = {:.3})\n",
                here.fisher(there)
            )
        });
        format!(
            "\n✗ {}\n  found      after {} s, in {episodes}; again in {} runs\n  smallest   {}\n{}  trial      {run}/{SMALLEST}\n  \
             page       {run}/{REPORT}\n  archive    {}\n",
            self.signature,
            self.after_seconds,
            self.rate,
            self.shown.size(),
            compared.unwrap_or_default(),
            self.archive().display(),
        )
    }
}

#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Summary {
    schema: &'static str,
    system: String,
    version: Option<String>,
    against: String,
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
    log_templates: usize,
    last_new_template_seconds: u64,
    pub findings: Vec<Found>,
    /// Whether it could inject faults, and no episode with one was clean.
    #[serde(skip)]
    lacks_faults: bool,
}

fn list(counts: &BTreeMap<impl std::fmt::Display, u32>) -> String {
    Vec::from_iter(counts.iter().map(|(name, count)| format!("{count} {name}"))).join(", ")
}

impl Summary {
    pub(super) fn new(base: &Scenario, swarm: &Swarm, args: &ExploreArgs) -> Self {
        Self {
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
        (now, templates): (Duration, usize),
    ) -> String {
        let (faults, now) = (&plan.faults, now.as_secs());
        *self.episodes.entry(outcome.name()).or_default() += 1;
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
        let faults: String = faults
            .iter()
            .map(|fault| {
                let part = match (fault.effect.process(), fault.effect.senders().join(" ")) {
                    (Some(ALL), _) => " (all processes)".to_owned(),
                    (Some(process), _) => format!(" ({process})"),
                    (None, from) if from.is_empty() => from,
                    (None, from) => format!(" from {from}"),
                };
                format!(", {} {}{part}", fault.kind(), fault.whom())
            })
            .collect();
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

    pub(super) fn add_time(&mut self, gross: Duration, net: Duration) {
        self.gross_seconds += gross.as_secs_f64();
        self.net_seconds += net.as_secs_f64();
    }

    /// To find nothing counts only if at least half of the episodes could have, one of them under faults.
    pub(super) fn exit_code(&self) -> u8 {
        let clean = self
            .episodes
            .get(Outcome::Clean.name())
            .copied()
            .unwrap_or(0);
        let status = match self.findings.is_empty() {
            false => Status::Violated,
            true if self.lacks_faults || 2 * clean < self.episodes.values().sum() => {
                Status::Undecided
            }
            true => Status::Held,
        };
        status.exit_code()
    }

    pub(super) fn text(&self, code: u8, details: &Path, console: &Console) -> String {
        let head = match code {
            0 => "✓ NOTHING FOUND".to_owned(),
            1 => format!("✗ {}", many(self.findings.len(), "finding").to_uppercase()),
            2 => "? UNDECIDED: too few clean episodes".to_owned(),
            _ => "? INTERRUPTED".to_owned(),
        };
        let (gross, faults) = (
            self.gross_seconds.max(1.0),
            self.faults.values().sum::<u32>(),
        );
        let lines = [
            format!(
                "{head}  {} {}   {} s   exit {code}",
                self.system,
                self.version.as_deref().unwrap_or_default(),
                self.seconds
            ),
            format!(
                "  episodes   {}; {:.0} % of the time between them",
                list(&self.episodes),
                100.0 - 100.0 * self.net_seconds / gross
            ),
            format!(
                "  workloads  {}; {}",
                list(&self.workloads),
                many(self.operations, "operation")
            ),
            match faults {
                0 => "  faults     none".to_owned(),
                _ => format!(
                    "  faults     {}; {:.0} a minute",
                    list(&self.faults),
                    60.0 * f64::from(faults) / gross
                ),
            },
            format!("  held in    {}", list(&self.held)),
            format!(
                "  logs       {}, the last new one after {} s",
                many(self.log_templates, "template"),
                self.last_new_template_seconds
            ),
            format!("  details    {}\n", details.display()),
        ];
        let findings: String = self
            .findings
            .iter()
            .map(|found| found.text(&self.against))
            .collect();
        plain(
            terminal::fold(&(lines.join("\n") + &findings), console.width).trim_end(),
            console.charset,
        )
    }
}
