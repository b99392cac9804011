//! `schism report`: the page of a run or a campaign, drawn from its directory alone.

use std::path::PathBuf;

use clap::Args;

use super::{Found, Refused, find_recorded, merge, verdict_in};
use crate::report::html;

/// Flags of `schism report`.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Runs and campaigns: their directories, or their names below --runs.
    #[arg(default_value = "latest")]
    pub run: Vec<PathBuf>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// Draws the pages; returns where they are, a line each.
pub(crate) fn run(args: &ReportArgs) -> Result<String, Refused> {
    let mut written = Vec::new();
    for run in &args.run {
        match find_recorded(run, &args.runs)? {
            Found::Run(run) => written.push(html::write(&run)?),
            Found::Campaign(directory, runs) => {
                let mut rows = Vec::new();
                for run in &runs {
                    written.push(html::write(run)?);
                    rows.push(verdict_in(run).unwrap_or_default().row());
                }
                written.push(merge::draw(&directory, &runs, &rows)?);
            }
        }
    }
    let written = written.iter().map(|page| page.display().to_string());
    Ok(written.collect::<Vec<_>>().join("\n"))
}
