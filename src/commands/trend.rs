//! `schism trend`: how the verdicts and figures of each trial changed over its runs.

use std::path::PathBuf;

use clap::Args;

use super::{Console, Refused};
use crate::report::catalogue;
use crate::report::table::Charset;
use crate::report::trend::{HEAD, in_digits, rows, trends};

/// Flags of `schism trend`.
#[derive(Debug, Args)]
pub(crate) struct TrendArgs {
    /// Show only the trials whose name contains this text.
    #[arg(default_value = "")]
    pub only: String,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// The number of recent runs of each trial.
    #[arg(long, default_value_t = 30)]
    pub limit: usize,
}

/// The table.
pub(crate) fn run(args: &TrendArgs, console: &Console) -> Result<String, Refused> {
    let entries = catalogue::list(&args.runs)
        .map_err(|error| Refused::usage(format!("cannot list {}: {error}", args.runs.display())))?;
    let mut trends = trends(entries.iter().rev().map(|entry| entry.path.as_path()));
    trends.retain(|plan, _| plan.contains(&args.only));
    if trends.is_empty() {
        return Ok(format!("no runs of such a plan in {}", args.runs.display()));
    }
    let mut rows = rows(&trends, args.limit);
    if console.charset == Charset::Ascii {
        for cell in rows.iter_mut().flatten() {
            *cell = in_digits(cell).replace('✗', "x");
        }
    }
    Ok(console.table(&HEAD, &rows))
}
