//! `schism shrink`: the smallest trial that still refutes a claim, found in memory.

use std::path::{Path, PathBuf};

use checkers::Verdict;
use clap::Args;

use super::{Refused, run_directory, runs_in};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::report::table::{Charset, plain};
use crate::report::words::many;
use crate::store::{self, PLAN};
use crate::suites::shrink::smallest;
use crate::suites::{named, simulate_all};
use crate::trial::Plan;
use crate::trial::claim::{Claim, Expected};

/// What the smallest schedule of a run is called in its directory.
pub(crate) const SMALLEST: &str = "min-schedule.toml";

/// So many seeds are tried with each smaller trial: what is shorter makes other choices.
const SEEDS: u64 = 8;

/// Flags of `schism shrink`.
#[derive(Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// A trial file, a mode under a fault as raft-leader-killed, or a run: its directory, or its
    /// name below --runs.
    what: PathBuf,
    /// What must still be refuted; if left out, the first claim that is.
    #[arg(long)]
    claim: Option<Claim>,
    /// Where to look for a run that refutes it.
    #[arg(long, default_value = "1..100", value_parser = seed_range)]
    seeds: SeedRange,
    /// The maximum number of smaller trials to try.
    #[arg(long, default_value_t = 400)]
    tries: usize,
    /// The file to write; if left out, min-schedule.toml in the run's directory or here.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
}

/// Writes the smallest trial of a run into its directory.
pub(crate) fn of_run(run_directory: &Path) -> Result<String, Refused> {
    let args = ShrinkArgs {
        what: run_directory.to_owned(),
        claim: None,
        seeds: SeedRange(1..=100),
        tries: 400,
        out: None,
        runs: PathBuf::new(),
    };
    run(&args, Charset::Unicode)
}

/// A run that refuted a claim.
pub(crate) struct Shown {
    pub(crate) plan: Plan,
    pub(crate) claim: Claim,
    pub(crate) operations: i64,
}

/// Writes the smallest trial; returns a text that says how small it is.
pub(crate) fn run(args: &ShrinkArgs, charset: Charset) -> Result<String, Refused> {
    let (trial, place) = trial(args)?;
    if !trial.system.is_simulated() {
        let (name, system) = (&trial.name, trial.system.as_str());
        return Err(Refused::usage(format!(
            "{name}: {system} runs on hosts alone, and smaller schedules are sought in memory; \
             take faults out of a copy of its trial file"
        )));
    }
    let seeds = args.seeds.0.clone();
    // The seed of the run first: it showed something once.
    let seeds = std::iter::once(trial.seed).chain(seeds.filter(|seed| *seed != trial.seed));
    let seeds: Vec<u64> = seeds.collect();
    let first = seeds
        .chunks(16)
        .find_map(|seeds| shows(&trial, seeds, args.claim));
    let first = first.ok_or_else(|| {
        let what = args
            .claim
            .map_or("nothing".to_owned(), |claim| format!("{claim} is not"));
        let (name, count) = (&trial.name, seeds.len());
        Refused {
            code: 1,
            sentence: format!(
                "{name}: {what} refuted in memory with any of {count} seeds; try more with --seeds"
            ),
        }
    })?;
    Ok(plain(&first.write_smallest(args.tries, &place)?, charset))
}

impl Shown {
    /// Writes the smallest trial that still refutes the claim to `place`, after at most so many tries; returns a text
    /// that says how small it is.
    pub(crate) fn write_smallest(&self, tries: usize, place: &Path) -> Result<String, Refused> {
        let claim = self.claim;
        let (mut tried, mut last) = (0, None);
        let least = smallest(&self.plan, |plan| {
            if tried >= tries || plan.validate().is_err() {
                return None;
            }
            tried += 1;
            let seeds: Vec<u64> = (plan.seed..plan.seed + SEEDS).collect();
            let shown = shows(plan, &seeds, Some(claim))?;
            let seed = shown.plan.seed;
            last = Some(shown);
            Some(seed)
        });
        let left = last
            .as_ref()
            .map_or(self.operations, |shown| shown.operations);
        let mut least = least;
        if !least.name.ends_with("-smallest") {
            least.name += "-smallest";
        }
        least.label = None;
        least.expect = [(claim, Expected::Violated)].into();
        store::write_file(place, least.to_toml().as_bytes()).map_err(Refused::failed)?;
        let again = format!(
            "schism sim {} --seeds {1}..{1}",
            place.display(),
            least.seed
        );
        let text = format!(
            "  {claim} was refuted with {}\n  and still is with    {}\n  after {tried} smaller trials, \
         in memory and in virtual time\n\n  wrote  {}\n  again  {again}",
            size(&self.plan, self.operations),
            size(&least, left),
            place.display(),
        );
        Ok(text)
    }
}

fn trial(args: &ShrinkArgs) -> Result<(Plan, PathBuf), Refused> {
    let here = || args.out.clone().unwrap_or_else(|| PathBuf::from(SMALLEST));
    if let Ok(directory) = run_directory(&args.what, &args.runs) {
        if directory.join(PLAN).exists() {
            let plan = Plan::load(&directory.join(PLAN))
                .map_err(|error| Refused::usage(error.to_string()))?;
            let place = args.out.clone();
            return Ok((plan, place.unwrap_or_else(|| directory.join(SMALLEST))));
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
    let plans = named(&word).map_err(Refused::usage)?;
    match <[Plan; 1]>::try_from(plans) {
        Ok([plan]) => Ok((plan, here())),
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
fn shows(plan: &Plan, seeds: &[u64], claim: Option<Claim>) -> Option<Shown> {
    let with_seed = |&seed| Plan {
        seed,
        ..plan.clone()
    };
    let plans: Vec<Plan> = seeds.iter().map(with_seed).collect();
    let verdicts = simulate_all(&plans);
    plans
        .into_iter()
        .zip(&verdicts)
        .find_map(|(plan, verdict)| {
            let mut violated = (verdict.claims.iter())
                .filter(|of| of.verdict == Verdict::Violated)
                .filter_map(|of| of.claim.parse::<Claim>().ok());
            Some(Shown {
                plan,
                claim: violated.find(|of| claim.is_none_or(|claim| claim == *of))?,
                operations: verdict.operations(),
            })
        })
}

/// How large a trial is, in words.
fn size(plan: &Plan, operations: i64) -> String {
    format!(
        "seed {}: {}, {}, {}, {}, {} in {:.2} s",
        plan.seed,
        many(plan.faults.len(), "fault"),
        many(plan.lab.nodes, "node"),
        many(plan.load.clients, "client"),
        many(plan.load.keys, "key"),
        many(operations, "operation"),
        plan.load.time.as_secs_f64(),
    )
}
