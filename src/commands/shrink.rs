//! `schism shrink`: the smallest trial that still violates a claim.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;

use super::image::{self, ImagesArgs};
use super::{Console, Refused, repeat, run_directory, runs_in, verdict_in};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::consent::Consent;
use crate::report::causes::{BUG, not_reproduced};
use crate::report::metric::Metric;
use crate::report::table::plain;
use crate::report::verdict::RunVerdict;
use crate::report::words::many;
use crate::store::{self, PLAN};
use crate::suites::reduction::Reduction;
use crate::suites::selection::{named, simulate_all};
use crate::suites::shrink::smallest;
use crate::suites::signature::Signature;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};

/// What the smallest schedule of a run is called in its directory.
pub(crate) const SMALLEST: &str = "min-schedule.toml";

/// What the name of a trial that was shrunk ends with.
pub(super) const SHRUNK: &str = "-smallest";

/// So many seeds are tried with each smaller trial: what is shorter makes other choices.
const SEEDS: u64 = 8;

/// Flags of `schism shrink`.
#[derive(Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// A trial file, a mode under a fault as raft-leader-killed, or a run: its directory, or its
    /// name below --runs.
    what: PathBuf,
    /// The claim that must still be violated. Default: the first violated claim.
    #[arg(long)]
    claim: Option<Claim>,
    /// The seeds among which schism looks for a violation.
    #[arg(long, default_value = "1..100", value_parser = seed_range)]
    seeds: SeedRange,
    /// The maximum number of smaller trials to try.
    #[arg(long, default_value_t = 400)]
    tries: usize,
    /// The time after which no further run starts on hosts.
    #[arg(long, default_value = "5m", value_parser = humantime_serde::re::humantime::parse_duration)]
    time: Duration,
    /// Do not ask for confirmation before testing an attached system or a received run.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    jobs: super::labs::JobsArgs,
    /// The file to write; if left out, min-schedule.toml in the run's directory or here.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
}

/// Writes the smallest trial of a run into its directory.
pub(crate) fn of_run(run_directory: &Path) -> Result<String, Refused> {
    let trial = Scenario::load(&run_directory.join(PLAN))?;
    simulated(&trial, None, 1..=100, 400, &run_directory.join(SMALLEST))
}

/// A run that refuted a claim.
#[derive(Clone)]
pub(crate) struct Shown {
    pub(crate) plan: Scenario,
    pub(crate) claim: Claim,
    /// What came of any excuse.
    pub(crate) conditions: Vec<String>,
    operations: i64,
    /// How long its load ran.
    time: Duration,
}

/// Writes the smallest trial, and says how small it is.
pub(crate) fn run(args: &ShrinkArgs, console: &Console) -> Result<u8, Refused> {
    let (trial, run) = trial(args, console.consent()?)?;
    let place = args.out.clone();
    let place = place.unwrap_or_else(|| run.clone().unwrap_or_default().join(SMALLEST));
    if !trial.is_simulated() {
        return on_hosts(args, (trial, run.as_deref()), &place, console);
    }
    let text = simulated(&trial, args.claim, args.seeds.0.clone(), args.tries, &place)?;
    console.print(&plain(&text, console.charset));
    Ok(0)
}

fn on_hosts(
    args: &ShrinkArgs,
    (trial, run): (Scenario, Option<&Path>),
    place: &Path,
    console: &Console,
) -> Result<u8, Refused> {
    trial.on_hosts().map_err(Refused::usage)?;
    if let Some(intent) = trial.intent().filter(|_| !args.yes) {
        super::run::ask(
            &[
                intent,
                format!("  runs     this and smaller trials, for {:?}", args.time),
            ],
            console,
        )?;
    }
    let (images, mut plans) = (ImagesArgs::default(), [trial]);
    let consent = console.consent()?;
    image::equip_clients(&mut plans, &images, consent, console.stderr)?;
    let [trial] = &plans;
    let directory = store::new_run(&args.runs, &format!("{}-smallest", trial.name))?;
    let is_named = |finding: &Signature| match args.claim {
        Some(asked) => asked == finding.claim,
        None => {
            trial.expect.is_empty()
                || trial.expected(finding.claim).is_some()
                || Claim::OF_EVERY_RUN.contains(&finding.claim)
        }
    };
    let find = |verdict: RunVerdict| {
        Some((
            Signature::all(&verdict).into_iter().find(is_named)?,
            verdict,
        ))
    };
    let labs = (&images, args.jobs, crate::run::progress::Mode::Auto);
    repeat::with_hosts(&plans, labs, &args.runs, console, |repeater| {
        let deadline = Instant::now() + args.time;
        let in_time =
            |plan: Option<Scenario>| Some((0, plan.filter(|_| Instant::now() < deadline)?));
        let missed = |runs| Refused {
            code: 1,
            sentence: format!(
                "{}: {}; give it more --time",
                trial.name,
                not_reproduced(runs)
            ),
        };
        // A trial file must first show a violation.
        let (mut found, mut runs) = (run.and_then(|run| find(verdict_in(run).ok()?)), 0);
        let (finding, verdict) = loop {
            if let Some(found) = found {
                break found;
            }
            let (_, attempt) = repeater
                .next(None, || in_time(Some(trial.clone())))?
                .ok_or_else(|| missed(runs))?;
            repeater.keep(&attempt, &directory)?;
            (found, runs) = (find(attempt.0.verdict.clone()), runs + 1);
        };
        repeater.say(&format!("  {finding}"));
        let known = run
            .map(|run| run.join(BUG))
            .filter(|file| file.exists() && args.claim.is_none());
        let known = known
            .map(|file| Scenario::open(&file, consent))
            .transpose()?;
        let mut reduction = Reduction::new((trial, &verdict), finding.claim, known, true);
        reduction.equip(trial);
        reduction.tries = args.tries;
        let first = Shown::of(trial, finding.claim, &verdict);
        let mut least = (runs > 0).then(|| first.clone());
        while let Some((_, attempt)) = repeater.next(None, || in_time(reduction.next()))? {
            if attempt.teach(&mut reduction, &finding) {
                repeater.keep(&attempt, &directory)?;
                let shown = Shown::of(&attempt.0.job.plan, finding.claim, &attempt.0.verdict);
                repeater.say(&format!(
                    "  it recurred with {}",
                    least.insert(shown).size()
                ));
            }
        }
        console.print(&first.write(&least.ok_or_else(|| missed(reduction.runs()))?, place)?);
        Ok(0)
    })
}

/// Writes the smallest trial that still refutes the claim to `place`, after at most so many tries; returns a text
/// that says how small it is.
fn simulated(
    trial: &Scenario,
    claim: Option<Claim>,
    seeds: RangeInclusive<u64>,
    tries: usize,
    place: &Path,
) -> Result<String, Refused> {
    // The seed of the run first: it showed something once.
    let seeds = std::iter::once(trial.seed).chain(seeds.filter(|seed| *seed != trial.seed));
    let seeds: Vec<u64> = seeds.collect();
    let first = seeds
        .chunks(16)
        .find_map(|seeds| shows(trial, seeds, claim));
    let first = first.ok_or_else(|| {
        let what = claim.map_or("nothing".to_owned(), |claim| format!("{claim} is not"));
        let (name, count) = (&trial.name, seeds.len());
        Refused {
            code: 1,
            sentence: format!(
                "{name}: {what} violated in memory with any of {count} seeds; try more with --seeds"
            ),
        }
    })?;
    let (mut tries, mut least) = (0..tries, first.clone());
    smallest(&first.plan, |plan| {
        tries.next()?;
        let seeds = Vec::from_iter(plan.seed..plan.seed + SEEDS);
        least = shows(plan, &seeds, Some(first.claim))?;
        Some(least.plan.seed)
    });
    first.write(&least, place)
}

impl Shown {
    pub(crate) fn of(plan: &Scenario, claim: Claim, verdict: &RunVerdict) -> Self {
        let measured = verdict
            .metric(Metric::LoadMs)
            .filter(|_| plan.ends_after_faults());
        Self {
            plan: plan.clone(),
            conditions: crate::report::conditions::remarks(verdict),
            claim,
            operations: verdict.operations(),
            time: measured.map_or(plan.load.time, |ms| {
                Duration::from_millis(ms.unsigned_abs())
            }),
        }
    }

    pub(super) fn size(&self) -> String {
        let (plan, operations) = (&self.plan, self.operations);
        match plan.random_rounds().map(|all| &all.round[..]) {
            Some([round]) if !round.notable().is_empty() => {
                return format!(
                    "1 round ({})",
                    crate::nemesis::rounds::phrase(&round.notable())
                );
            }
            Some(all) => return many(all.len(), "round"),
            None => {}
        }
        format!(
            "seed {}: {}, {}, {}, {}, {} in {:.2} s",
            plan.seed,
            many(plan.faults.len(), "fault"),
            many(plan.node_count(), "node"),
            many(plan.load.clients, "client"),
            many(plan.load.keys, "key"),
            many(operations, "operation"),
            self.time.as_secs_f64(),
        )
    }

    /// Its trial, which expects the violation.
    pub(super) fn trial(&self) -> Scenario {
        let mut trial = self.plan.clone();
        if !trial.name.ends_with(SHRUNK) {
            trial.name += SHRUNK;
        }
        if self.plan.unpromised().is_some() || !self.conditions.is_empty() {
            trial.purpose = Default::default();
        }
        trial.label = None;
        trial.expect = [(self.claim, Expected::Violated)].into();
        trial
    }

    /// Writes the smaller trial; returns a text that compares the two.
    pub(super) fn write(&self, smaller: &Self, place: &Path) -> Result<String, Refused> {
        let (claim, least) = (self.claim, smaller.trial());
        store::write_file(place, least.to_toml().as_bytes())?;
        let place = place.display();
        let again = match least.is_simulated() {
            true => format!("schism sim {place} --seeds {0}..{0}", least.seed),
            false => format!("schism run {place}"),
        };
        let (before, after) = (self.size(), smaller.size());
        let text = format!(
            "  {claim} was violated with {before}\n  and still is with {after}\n\n  wrote  {place}\n  again  {again}"
        );
        Ok(text)
    }
}

/// Returns the trial, and the directory of its run if it has one.
fn trial(args: &ShrinkArgs, consent: Consent) -> Result<(Scenario, Option<PathBuf>), Refused> {
    if let Ok(mut directory) = run_directory(&args.what, &args.runs) {
        // Of a search, its only finding.
        let failed = runs_in(&directory).into_iter().filter(|run| {
            verdict_in(run).is_ok_and(|verdict| verdict.refutes() && !verdict.as_expected())
        });
        if let [only] = &Vec::from_iter(failed)[..] {
            directory.clone_from(only);
        }
        // A run on hosts moves the link `latest`.
        if directory.ancestors().any(Path::is_symlink) {
            directory = directory.canonicalize().unwrap_or(directory);
        }
        if directory.join(PLAN).exists() {
            let plan = Scenario::open(&directory.join(PLAN), consent)?;
            return Ok((plan, Some(directory)));
        }
        let runs = runs_in(&directory);
        if !runs.is_empty() {
            let runs: Vec<String> = runs.iter().map(|run| run.display().to_string()).collect();
            let (directory, runs) = (directory.display(), runs.join(", "));
            return Err(Refused::usage(format!(
                "{directory} has several runs; name one of: {runs}"
            )));
        }
    }
    let word = args.what.to_string_lossy();
    let plans = named(&word, Some(consent)).map_err(Refused::usage)?;
    match <[Scenario; 1]>::try_from(plans) {
        Ok([plan]) => Ok((plan, None)),
        Err(plans) => {
            let names: Vec<&str> = plans.iter().map(|plan| plan.name.as_str()).collect();
            let names = names.join(", ");
            Err(Refused::usage(format!(
                "{word} is a mode under every fault; name one: {names}"
            )))
        }
    }
}

/// The first of these seeds with which the claim, or any, is refuted.
fn shows(plan: &Scenario, seeds: &[u64], claim: Option<Claim>) -> Option<Shown> {
    let plans = Vec::from_iter(seeds.iter().map(|seed| plan.with_seed(*seed)));
    let verdicts = simulate_all(&plans);
    plans
        .into_iter()
        .zip(&verdicts)
        .find_map(|(plan, verdict)| {
            let mut violated = verdict
                .violated()
                .filter_map(|of| of.claim.parse::<Claim>().ok());
            Some(Shown::of(
                &plan,
                violated.find(|of| claim.is_none_or(|claim| claim == *of))?,
                verdict,
            ))
        })
}
