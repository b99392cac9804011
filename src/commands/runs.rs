//! `schism runs`: all runs, newest first.

use std::path::PathBuf;
use std::time::SystemTime;

use clap::Args;

use super::Refused;
use crate::report::catalogue::{self, Entry, ago};
use crate::report::table::{Charset, render, render_within, thousands};

/// Flags of `schism runs`.
#[derive(Debug, Args)]
pub(crate) struct RunsArgs {
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// The maximum number of runs.
    #[arg(long, default_value_t = 30)]
    pub limit: usize,
    /// List only the runs whose name or verdict contains this text.
    #[arg(long, default_value = "")]
    pub only: String,
}

/// The table.
pub(crate) fn run(args: &RunsArgs, width: usize, charset: Charset) -> Result<String, Refused> {
    let entries = catalogue::list(&args.runs)
        .map_err(|error| Refused::usage(format!("cannot list {}: {error}", args.runs.display())))?;
    let fits = |entry: &&Entry| entry.id.contains(&args.only) || entry.status.contains(&args.only);
    let all: Vec<&Entry> = entries.iter().filter(fits).collect();
    if all.is_empty() {
        return Ok(format!("no runs in {}", args.runs.display()));
    }
    let shown = &all[..all.len().min(args.limit)];
    let table = table(shown, width, charset);
    let left = all.len() - shown.len();
    if left == 0 {
        return Ok(table);
    }
    Ok(format!(
        "{table}\n\n  {left} more; --limit {} shows all",
        all.len()
    ))
}

fn table(entries: &[&Entry], width: usize, charset: Charset) -> String {
    let now = SystemTime::now();
    let sign = |status: &str| match status {
        "held" => "✓ held".to_owned(),
        "violated" => "✗ violated".to_owned(),
        "undecided" => "? undecided".to_owned(),
        other if other.ends_with("runs, as expected") => format!("✓ {other}"),
        other => format!("! {}", other.replace('-', " ")),
    };
    let row = |entry: &&Entry| {
        let first = entry.findings.join(" ");
        vec![
            entry.id.clone(),
            ago(entry.when, now),
            sign(&entry.status),
            thousands(entry.operations),
            format!("{}/{}", entry.claims.0, entry.claims.1),
            match (entry.found, first.as_str()) {
                (0, _) => String::new(),
                (found, "") => found.to_string(),
                (found, first) => format!("{found} ({first})"),
            },
        ]
    };
    let rows: Vec<Vec<String>> = entries.iter().map(row).collect();
    let head = ["id", "when", "verdict", "ops", "held", "findings"];
    let whole = render(&head, &rows, charset);
    if whole.lines().all(|line| line.chars().count() <= width) {
        return whole;
    }
    // A narrow terminal gets only the name and the verdict.
    let rows: Vec<Vec<String>> = rows
        .iter()
        .map(|r| vec![r[0].clone(), r[2].clone()])
        .collect();
    render_within(&["id", "verdict"], &rows, width, charset)
}
