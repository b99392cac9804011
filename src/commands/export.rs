//! `schism export`: histories and findings as CSV, for DuckDB, spreadsheets and the like.

use std::path::{Path, PathBuf};

use clap::Args;

use super::{Found, Refused, find_recorded, verdict_in};
use crate::report::csv;
use crate::store;

/// Flags of `schism export`.
#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    /// A run or a campaign: its directory, or its name below --runs.
    #[arg(default_value = "latest")]
    pub run: PathBuf,
    /// The directory that gets history.csv and findings.csv, or for a campaign a directory with
    /// them for each run; the run's own if left out.
    #[arg(long = "out", value_name = "DIR")]
    pub to: Option<PathBuf>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// Writes them; returns where they are, a line each.
pub(crate) fn run(args: &ExportArgs) -> Result<String, Refused> {
    let mut written = Vec::new();
    match find_recorded(&args.run, &args.runs)? {
        Found::Run(run) => written.extend(export(&run, args.to.as_deref().unwrap_or(&run))?),
        Found::Campaign(_, runs) => {
            for run in runs {
                let to = args.to.as_ref();
                let to = to.map(|to| to.join(run.file_name().unwrap_or_default()));
                written.extend(export(&run, to.as_deref().unwrap_or(&run))?);
            }
        }
    }
    let written = written.iter().map(|file| file.display().to_string());
    Ok(written.collect::<Vec<_>>().join("\n"))
}

fn export(run: &Path, to: &Path) -> Result<[PathBuf; 2], Refused> {
    std::fs::create_dir_all(to)
        .map_err(|error| Refused::failed(format!("make {}: {error}", to.display())))?;
    let read = store::read_history(&run.join(store::HISTORY))?;
    let history = to.join("history.csv");
    store::write_with(&history, |mut out| csv::history(&mut out, &read.ops))?;
    let verdict = verdict_in(run)?;
    let findings = to.join("findings.csv");
    store::write_with(&findings, |mut out| csv::findings(&mut out, &verdict))?;
    Ok([history, findings])
}
