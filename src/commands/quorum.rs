//! `schism quorum`: all pairs of read and write quorums, strict and sloppy, as tables and a
//! picture.

use std::path::PathBuf;
use std::time::Instant;

use clap::Args;

use super::{Console, Refused};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::report::results::TrialRuns;
use crate::report::table::plain;
use crate::report::terminal::fold;
use crate::report::verdict::{RunVerdict, Status};
use crate::store;
use crate::suites::quorum::{Point, SPARE, plan, svg, tables};
use crate::suites::selection::simulate_all;
use crate::trial::Scenario;

/// Flags of `schism quorum`.
#[derive(Debug, Args)]
pub(crate) struct QuorumArgs {
    /// The number of replicas of a key; quorums range from 1 to this number.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=9))]
    n: u8,
    /// The seeds for each pair of read and write quorums.
    #[arg(long, default_value = "1..10", value_parser = seed_range)]
    seeds: SeedRange,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
}

/// Measures all pairs in memory and writes `quorum.json` and the picture `quorum.svg`; returns the
/// tables and the exit code: 0, or 3 if a run was not valid.
pub(crate) fn run(args: &QuorumArgs, console: &Console) -> Result<(String, u8), Refused> {
    let n = usize::from(args.n);
    let begun = Instant::now();
    let pairs = [false, true]
        .into_iter()
        .flat_map(|sloppy| (1..=n).flat_map(move |r| (1..=n).map(move |w| plan(n, r, w, sloppy))));
    let plans = args.seeds.plans(&pairs.collect::<Vec<Scenario>>())?;
    let verdicts = simulate_all(&plans);
    let points: Vec<Point> = TrialRuns::group(&plans, &verdicts)
        .iter()
        .map(Point::new)
        .collect();
    let took = begun.elapsed().as_secs_f64();
    let directory = store::new_run(&args.runs, "quorum")?;
    store::write_json(&directory.join("quorum.json"), &points)?;
    let picture = directory.join("quorum.svg");
    store::write_file(&picture, svg(n, &points).as_bytes())?;
    let mut text = tables(n, &points, console.charset);
    text += &fold(
        &format!(
            "  *: r + w > n, so every read overlaps every finished write. It can still miss a write that is \
         not finished and that another read has seen.\n  {n} replicas on {} nodes, links of up to \
         20 ms, a node cut off for 1 s of 2.5 s; stand-ins keep writes for 500 ms.\n\n  \
         {} simulated runs in {took:.1} s\n  picture  {}",
            n + SPARE,
            plans.len(),
            picture.display()
        ),
        console.width,
    );
    let not_valid = |verdict: &&RunVerdict| verdict.status == Status::NotValid;
    let count = verdicts.iter().filter(not_valid).count();
    let Some(first) = verdicts.iter().find(not_valid) else {
        return Ok((plain(text.trim_end(), console.charset), 0));
    };
    let why = first.why.as_deref().unwrap_or_default();
    text += &format!("  {count} runs are not valid; the first: {why}");
    Ok((plain(&text, console.charset), Status::NotValid.exit_code()))
}
