//! `search.json`, in the format `schism.search/1`. An episode is a run.

use checkers::Verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::Serialize;

use crate::commands::explore::ExploreArgs;
use crate::nemesis::effects::Kind;
use crate::nemesis::effects::crashes::Coverage;
use crate::report::campaign::directory_of;
use crate::report::metric::Metric;
use crate::report::verdict::RunVerdict;
use crate::report::verdict::word::Word;
use crate::run::campaign::Campaign;
use crate::run::planner::Progress;
use crate::store;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::templates::Lines;
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;
use crate::trial::claim::Claim;
use crate::trial::situation::{Reach, Situation};

#[derive(Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::commands::run) struct Summary {
    schema: &'static str,
    system: String,
    version: Option<String>,
    against: String,
    checklist: Checklist,
    /// For each promise, in how many episodes it held.
    held: BTreeMap<String, u32>,
    seconds: u64,
    /// The time of the last failover.
    unit_seconds: f64,
    episodes: BTreeMap<&'static str, u32>,
    workloads: BTreeMap<String, u32>,
    operations: i64,
    /// Those that were proven.
    faults: BTreeMap<String, u32>,
    /// The time of all episodes, with and without setting up and judging.
    gross_seconds: f64,
    net_seconds: f64,
    crash_points: Coverage,
    lab_seconds: f64,
    /// The time of all loads, and the part of it in which writes were acknowledged.
    load_seconds: f64,
    writing_seconds: f64,
    reached: BTreeSet<Situation>,
    missed: BTreeSet<Situation>,
    /// How many pairs of situations some episode reached together.
    pairs: usize,
    left_out: Vec<String>,
    log_templates: usize,
    last_new_template_seconds: u64,
    pub(super) findings: Vec<Found>,
    /// Those without a proof.
    suspects: Vec<Found>,
    /// The episodes that were undecided, from the directory of this file.
    kept: Vec<String>,
    #[serde(skip)]
    pub(super) place: PathBuf,
    #[serde(skip)]
    healthy: Lines,
    #[serde(skip)]
    together: BTreeSet<[Situation; 2]>,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Found {
    #[serde(flatten)]
    pub signature: Signature,
    after_seconds: u64,
    episodes: u32,
    /// Of its first episode, repeated.
    pub rate: Rate,
    /// Deprecated, and always zero.
    replayed: Rate,
    pub compared: Option<[Rate; 2]>,
    pub shrunk: bool,
    pub exit_code: u8,
    /// Some that no earlier healthy run has logged.
    log_lines: Vec<String>,
    pub run: PathBuf,
    #[serde(skip)]
    pub took: std::time::Duration,
}

impl Summary {
    pub(super) fn new(base: &Scenario, args: &ExploreArgs) -> Self {
        Self {
            schema: "schism.search/1",
            system: base.name.clone(),
            against: Vec::from_iter(
                args.against
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            )
            .join(", "),
            ..Self::default()
        }
    }

    /// It is saved each time, so that a job that is killed leaves what it found.
    pub(in crate::commands::run) fn count(
        &mut self,
        plan: &Scenario,
        verdict: &RunVerdict,
        campaign: &Campaign<'_>,
        progress: Progress,
    ) {
        (self.place, self.seconds) = (
            campaign
                .directory
                .join(directory_of("search", campaign.plans[0].seed)),
            progress.elapsed.as_secs(),
        );
        self.gross_seconds += progress.took.as_secs_f64();
        self.net_seconds += progress.tested.as_secs_f64();
        self.lab_seconds = self.gross_seconds;
        for workload in plan.load.workloads() {
            *self.workloads.entry(workload.clone()).or_default() += 1;
        }
        self.checklist.add(Checklist::read(campaign.directory));
        self.checklist.learn(verdict);
        self.add_figures(verdict);
        self.add_outcome(verdict, campaign.place_of(plan), progress.took);
        self.save();
    }

    fn add_figures(&mut self, verdict: &RunVerdict) {
        let load = verdict.total(Metric::LoadMs) as f64 / 1e3;
        self.load_seconds += load;
        self.writing_seconds += load * verdict.total(Metric::WritablePermille) as f64 / 1e3;
        self.operations += verdict.operations();
        self.version = self
            .version
            .take()
            .or_else(|| verdict.environment.version.clone());
        self.crash_points
            .add(verdict.exposure().coverage.unwrap_or_default());
        for of in verdict
            .claims
            .iter()
            .filter(|of| of.expected.is_some() || Claim::is_of_every_run(&of.claim))
        {
            *self.held.entry(of.claim.clone()).or_default() +=
                u32::from(of.verdict == Verdict::Held);
        }
        for step in verdict.faults.iter().filter(|step| {
            step.record().proven && Kind::ALL.iter().any(|kind| kind.row().name == step.fault)
        }) {
            *self.faults.entry(step.fault.clone()).or_default() += 1;
        }
        let Some(all) = verdict.situations() else {
            return;
        };
        self.unit_seconds = all
            .failover_ms
            .map_or(self.unit_seconds, |ms| ms as f64 / 1e3);
        let with = |reach| all.with(reach).map(|one| one.situation);
        self.together.extend(with(Reach::Reached).flat_map(|one| {
            with(Reach::Reached)
                .filter(move |other| one < *other)
                .map(move |other| [one, other])
        }));
        self.pairs = self.together.len();
        self.reached.extend(with(Reach::Reached));
        self.missed.extend(with(Reach::Missed));
        self.missed.retain(|one| !self.reached.contains(one));
    }

    fn add_outcome(&mut self, verdict: &RunVerdict, run: PathBuf, took: std::time::Duration) {
        let (word, logged) = (verdict.word(), Lines::of_run(&run));
        let outcome = match word {
            Word::Violated | Word::Observed => "violated",
            Word::Held | Word::Skipped => "clean",
            Word::NotValid => "not valid",
            _ => "undecided",
        };
        *self.episodes.entry(outcome).or_default() += 1;
        if let Some(signature) = Signature::of_run(verdict).filter(|_| word != Word::Held) {
            let all = if word == Word::Undecided {
                &mut self.suspects
            } else {
                &mut self.findings
            };
            match all
                .iter_mut()
                .find(|found| found.signature == signature && found.exit_code == word.code())
            {
                Some(found) => found.episodes += 1,
                None => all.push(Found {
                    signature,
                    after_seconds: self.seconds,
                    episodes: 1,
                    rate: Rate::default(),
                    replayed: Rate::default(),
                    compared: None,
                    shrunk: false,
                    exit_code: word.code(),
                    log_lines: logged.beyond(&self.healthy),
                    run,
                    took,
                }),
            }
        } else if word.passes() {
            self.healthy.extend(logged);
            if self.healthy.len() > self.log_templates {
                (self.log_templates, self.last_new_template_seconds) =
                    (self.healthy.len(), self.seconds);
            }
        } else {
            self.kept
                .push(format!("../{}", directory_of(&verdict.name, verdict.seed)));
        }
    }

    pub(super) fn save(&mut self) {
        // It has no place before the first episode.
        let Some(campaign) = self.place.parent() else {
            return;
        };
        self.checklist.add(Checklist::read(campaign));
        self.left_out =
            Vec::from_iter(self.checklist.left_out.iter().flat_map(|(flag, trials)| {
                trials.iter().map(move |trial| format!("{trial}: {flag}"))
            }));
        if let Err(error) = store::make(&self.place)
            .and_then(|()| store::write_json(&self.place.join("search.json"), self))
        {
            tracing::warn!("failed to {error}");
        }
    }
}
