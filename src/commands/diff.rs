//! `schism diff`: what changed from one run or campaign to another.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::Args;

use super::{Console, Found, Refused, find_recorded, one_run};
use crate::report::compare::{Difference, STATES, compare};
use crate::report::recorded::Recorded;
use crate::report::table::{plain, render_within};
use crate::store;

/// Flags of `schism diff`.
#[derive(Debug, Args)]
pub(crate) struct DiffArgs {
    /// The earlier run or campaign: its directory, or its name below --runs.
    pub before: PathBuf,
    /// The later run or campaign.
    #[arg(default_value = "latest")]
    pub now: PathBuf,
    /// Show all figures that changed, instead of the ten that changed most.
    #[arg(long)]
    pub all: bool,
    /// Also write the comparison as an HTML file. This works only for two single runs.
    #[arg(long = "page", value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// The tables: of two campaigns a row for each run, of two runs what changed in them.
pub(crate) fn run(args: &DiffArgs, console: &Console) -> Result<String, Refused> {
    let found = [&args.before, &args.now].map(|named| find_recorded(named, &args.runs));
    let [before, now] = found;
    if let (Found::Campaign(_, before), Found::Campaign(_, now)) = (before?, now?)
        && args.html.is_none()
    {
        return Ok(campaigns(args, &before, &now, console));
    }
    let program = &console.program;
    let (before, now) = (args.before.display(), args.now.display());
    let one = one_run(&args.before, &args.runs, |run| {
        format!("{program} diff {run} {now}")
    })?;
    let other = one_run(&args.now, &args.runs, |run| {
        format!("{program} diff {before} {run}")
    })?;
    let [one, other] = [one, other].map(|run| Recorded::read(&run));
    let names = [&one, &other].map(|run| run.directory.display().to_string());
    let figures = if args.all { usize::MAX } else { 10 };
    let document = compare(&one, &other).document(&names[0], &names[1], figures);
    if let Some(file) = &args.html {
        store::write_file(file, document.to_html().as_bytes())?;
    }
    Ok(document.to_text(console.width, console.charset))
}

/// A row for each run of two campaigns; those of the same name are compared.
fn campaigns(args: &DiffArgs, before: &[PathBuf], now: &[PathBuf], console: &Console) -> String {
    let mut names: BTreeMap<&OsStr, [Option<&Path>; 2]> = BTreeMap::new();
    for (side, runs) in [before, now].into_iter().enumerate() {
        for run in runs {
            names
                .entry(run.file_name().unwrap_or_default())
                .or_default()[side] = Some(run);
        }
    }
    let mut both = None;
    let rows = names.iter().map(|(name, sides)| {
        let name = name.to_string_lossy().into_owned();
        let [claims, findings] = match sides {
            [Some(before), Some(now)] => {
                both.get_or_insert_with(|| name.clone());
                in_short(&compare(&Recorded::read(before), &Recorded::read(now)))
            }
            [Some(_), None] => ["only before".to_owned(), String::new()],
            [None, _] => ["only now".to_owned(), String::new()],
        };
        vec![name, claims, findings]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let head = ["run", "claims that changed", "findings"];
    let mut text = render_within(&head, &rows, console.width, console.charset);
    if let Some(name) = both {
        let [before, now] = [&args.before, &args.now].map(|run| run.join(&name));
        text += &format!(
            "\n\n  one run in full  {} diff {} {}",
            console.program,
            before.display(),
            now.display()
        );
    }
    plain(&text, console.charset)
}

/// The claims whose verdicts differ, and how many kinds of findings are new, resolved and ongoing.
fn in_short(difference: &Difference) -> [String; 2] {
    let claims = difference.claims.iter().filter(|row| row[1] != row[2]);
    let claims: Vec<String> = claims
        .map(|row| format!("{}: {} → {}", row[0], row[1], row[2]))
        .collect();
    let findings = STATES.map(|state| {
        let of_state = difference.findings.iter().filter(|row| row[0] == state);
        (of_state.count(), state)
    });
    let findings = findings.iter().filter(|(count, _)| *count > 0);
    let findings: Vec<String> = findings
        .map(|(count, state)| format!("{count} {state}"))
        .collect();
    let or_none = |list: Vec<String>| match list.as_slice() {
        [] => "none".to_owned(),
        list => list.join(", "),
    };
    [or_none(claims), or_none(findings)]
}
