//! `schism sim`: trials in memory, in virtual time, with many seeds.

use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Args;
use serde::{Deserialize, Serialize};

use super::matrix::keep;
use super::merge::conclude;
use super::{Console, Refused};
use crate::commands::ranges::{SeedRange, partition, seed_range};
use crate::hosts::remote::quote;
use crate::report::campaign::{Part, worse};
use crate::report::results::{ClaimCount, Counts, TrialRuns, number, word};
use crate::report::table::plain;
use crate::report::verdict::Status;
use crate::report::verdict::word::Word;
use crate::run::simulate::{self, in_memory};
use crate::settings;
use crate::store;
use crate::suites::selection::named;
use crate::trial::{Scenario, digest};

/// Flags of `schism sim`.
#[derive(Debug, Args)]
pub(crate) struct SimArgs {
    /// Modes of the reference nodes, such as raft, each under every fault; a mode under one fault,
    /// such as raft-leader-killed; or trial files, whose hosts and image are ignored.
    #[arg(required = true, value_name = "MODE|TRIAL")]
    trials: Vec<String>,
    /// Run every trial with each of these seeds.
    #[arg(long, default_value = "1..20", value_parser = seed_range)]
    seeds: SeedRange,
    /// Keep one run of each trial below this directory, for schism show, check and report: the
    /// first that violates a claim, or the first.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Run only a part of the runs, such as 2/3 for the second of three machines.
    #[arg(long = "part", value_name = "I/N", value_parser = partition, requires = "into")]
    partition: Option<Part>,
    /// Write the counts into this directory, where schism merge adds up those of all parts. A part
    /// that is there already is not run again.
    #[arg(long, value_name = "DIR")]
    into: Option<PathBuf>,
}

/// The counts of one part, as a file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Counted {
    /// The command that runs all parts, but for its directory and its part.
    command: String,
    /// Of the trials and this program; empty if an earlier release wrote the counts.
    #[serde(default)]
    digest: String,
    part: Part,
    trials: Vec<Counts>,
}

/// So many runs are in memory at a time.
const BATCH: usize = 1000;

/// Runs the trials and counts the verdicts on each claim over the seeds; returns the table and the
/// exit code: 0 if every claim that must hold held with every seed and every claim that must be
/// violated was violated with at least one, else 1; 2 if that is undecided, and 3 if a run was not valid.
pub(crate) fn run(args: &SimArgs, console: &Console) -> Result<(String, u8), Refused> {
    let part = args.partition.unwrap_or(Part { number: 1, of: 1 });
    let command = command(args, &console.program);
    let file = args.into.as_ref().map(|directory| {
        let name = format!("sim-{}-of-{}.json", part.number, part.of);
        directory.join(name)
    });
    let mut trials = Vec::new();
    for word in &args.trials {
        trials.extend(named(word, console.consent_so_far()).map_err(Refused::usage)?);
    }
    let mut digest = String::new();
    if let Some(directory) = &args.into {
        // The simulated nodes are part of this program.
        digest = digest::of(
            &trials,
            &std::env::current_exe().map_err(Refused::failed)?,
            console.consent()?,
        );
        let mut parts = files_in(directory).into_iter().flat_map(|file| read(&file));
        if parts.any(|part| !part.digest.is_empty() && part.digest != digest) {
            return Err(Refused::not_valid(format!(
                "{} has counts of other trials, or of another build of schism: choose another \
                 directory with --into",
                directory.display()
            )));
        }
    }
    if let Some(file) = &file
        && let Ok(counted) = read(file)
        && counted.digest == digest
        && counted.command == command
    {
        let (text, code) = table(&counted.trials, console);
        return Ok((
            format!("{text}\n  {} was there already", file.display()),
            code,
        ));
    }
    let begun = Instant::now();
    let mut place = 0..;
    let mut counts = Vec::new();
    for trial in &trials {
        let seeds = args
            .seeds
            .0
            .clone()
            .filter(|_| place.next().is_some_and(|place| part.has(place)));
        counts.extend(count(args, trial, seeds)?);
    }
    let took = begun.elapsed().as_secs_f64();
    if let Some(directory) = &args.keep {
        // What it says of them is in the table below.
        conclude(directory, None, false, console)?;
    }
    if let (Some(directory), Some(file)) = (&args.into, &file) {
        store::make(directory)?;
        let counted = Counted {
            command,
            digest,
            part,
            trials: counts.clone(),
        };
        store::write_json(file, &counted)?;
    }
    let runs: usize = counts.iter().map(|trial| trial.runs).sum();
    let (text, code) = table(&counts, console);
    let rate = runs as f64 / took.max(f64::EPSILON);
    let speed = format!(" operations, in {took:.1} s: {rate:.0} runs a second");
    Ok((text.replacen(" operations", &speed, 1), code))
}

/// Runs a trial with each of its seeds; none if it has none in this part.
fn count(
    args: &SimArgs,
    plan: &Scenario,
    seeds: impl Iterator<Item = u64>,
) -> Result<Option<Counts>, Refused> {
    let mut counts: Option<Counts> = None;
    let mut kept: Option<(bool, u64)> = None;
    let mut all = seeds.map(|seed| plan.with_seed(seed)).peekable();
    while all.peek().is_some() {
        let plans: Vec<Scenario> = all.by_ref().take(BATCH).collect();
        let verdicts = checkers::on_cores(plans.iter().collect(), |plan| {
            let verdict = simulate::verdict(plan, in_memory(plan));
            (verdict.operations(), verdict.row())
        });
        let operations = verdicts.iter().map(|(operations, _)| operations).sum();
        let results = TrialRuns::group(&plans, verdicts.iter().map(|(_, run)| run));
        let results = &results[0];
        let telling = results.most_telling().map(|run| (run.refutes(), run.seed));
        kept = match kept {
            Some((false, _)) if telling.is_some_and(|(refutes, _)| refutes) => telling,
            None => telling,
            kept => kept,
        };
        let next = results.counts(operations);
        match &mut counts {
            None => counts = Some(next),
            Some(counts) => counts.add(next),
        }
    }
    if let (Some(directory), Some((_, seed))) = (&args.keep, kept) {
        keep(plan, seed, &directory.join(&plan.name))?;
    }
    Ok(counts)
}

/// The files with counts in a directory.
fn files_in(directory: &Path) -> Vec<PathBuf> {
    let is_counted = |name: &str| name.starts_with("sim-") && name.ends_with(".json");
    let mut files = store::entries(directory);
    files.retain(|file| is_counted(&file.file_name().unwrap_or_default().to_string_lossy()));
    files
}

/// Adds up the counts in a directory; none if there are none.
pub(super) fn merge(directory: &Path, console: &Console) -> Result<Option<(String, u8)>, Refused> {
    let files = files_in(directory);
    let mut parts: Vec<Counted> = Vec::new();
    for file in &files {
        let counted = read(file)
            .map_err(|why| Refused::usage(format!("{} cannot be used: {why}", file.display())))?;
        parts.push(counted);
    }
    let Some(first) = parts.first() else {
        return Ok(None);
    };
    let (command, of) = (first.command.clone(), first.part.of);
    let is_other = |part: &Counted| {
        part.command != command || part.digest != first.digest || part.part.of != of
    };
    if let Some(place) = parts.iter().position(is_other) {
        return Err(Refused::usage(format!(
            "{} is of another campaign than {}: remove one of them",
            files[place].display(),
            files[0].display()
        )));
    }
    let missing = (1..=of).filter(|number| !parts.iter().any(|part| part.part.number == *number));
    let missing: Vec<String> = missing.map(|number| number.to_string()).collect();
    let mut counts: Vec<Counts> = Vec::new();
    for trial in parts.into_iter().flat_map(|part| part.trials) {
        match counts.iter_mut().find(|own| own.trial == trial.trial) {
            Some(own) => own.add(trial),
            None => counts.push(trial),
        }
    }
    let (text, code) = table(&counts, console);
    Ok(Some(match missing.first() {
        None => (text, code),
        Some(number) => {
            let (names, place) = (missing.join(", "), directory.display());
            let why = format!(
                "parts {names} of {of} are missing; again: {command} --into {place} --part \
                 {number}/{of}"
            );
            (
                format!("{text}\n  {why}"),
                worse(code, Status::NotValid.exit_code()),
            )
        }
    }))
}

fn read(file: &Path) -> Result<Counted, String> {
    let text = store::read_file(file).map_err(|error| error.to_string())?;
    settings::read_json(&text)
}

fn command(args: &SimArgs, program: &str) -> String {
    let trials: Vec<String> = args.trials.iter().map(|word| quote(word)).collect();
    let (first, last) = (args.seeds.0.start(), args.seeds.0.end());
    format!("{program} sim {} --seeds {first}..{last}", trials.join(" "))
}

const HEAD: [&str; 6] = [
    "trial",
    "claim",
    "expected",
    "violated",
    "first seed",
    "as expected",
];

/// The table, and the exit code.
fn table(trials: &[Counts], console: &Console) -> (String, u8) {
    let rows = trials
        .iter()
        .flat_map(|trial| trial.claims.iter().map(move |claim| row(trial, claim)));
    let rows: Vec<Vec<String>> = rows.collect();
    let runs: usize = trials.iter().map(|trial| trial.runs).sum();
    let operations: i64 = trials.iter().map(|trial| trial.operations).sum();
    let mut text = format!(
        "{}\n\n  {} simulated runs, {} operations",
        console.table(&HEAD, &rows),
        number(runs),
        number(usize::try_from(operations).unwrap_or(0)),
    );
    let not_valid: usize = trials.iter().map(|trial| trial.not_valid).sum();
    let first = trials.iter().find_map(|trial| trial.why.as_ref());
    text.extend(first.map(|why| format!("\n  {not_valid} were not valid; the first, {why}")));
    for trial in trials
        .iter()
        .filter(|trial| trial.word() == Word::Undecided)
    {
        let why = trial.undecided.as_deref().unwrap_or("it has no verdict");
        text += &format!("\n  {} is undecided: {why}", trial.trial);
    }
    let code = Word::of_all(trials.iter().map(Counts::word)).code();
    (plain(&text, console.charset), code)
}

fn row(trial: &Counts, claim: &ClaimCount) -> Vec<String> {
    let refuted = format!("{} of {}", claim.violated, trial.runs);
    let first = claim.first_seed;
    vec![
        trial.trial.clone(),
        claim.claim.to_string(),
        word(claim.expected).to_owned(),
        refuted,
        first.map_or_else(|| "-".to_owned(), |seed| seed.to_string()),
        if claim.as_expected { "yes" } else { "no" }.to_owned(),
    ]
}
