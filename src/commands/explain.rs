//! `schism explain`: the meaning of a word, or a finding with the meaning of its anomaly.

use std::path::PathBuf;

use clap::Args;

use super::show::{self, ShowArgs};
use super::{Console, Refused, one_run};
use crate::judge::glossary;
use crate::report::recorded::Recorded;
use crate::report::table::plain;

/// Flags of `schism explain`.
#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// A term, such as anti-dependency, or a finding of a run, such as F1. Without it, all terms
    /// are listed.
    pub word: Option<String>,
    /// The run of the finding: its directory, or its name below --runs.
    #[arg(default_value = "latest")]
    pub run: PathBuf,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// The words, at most 100 columns wide.
pub(crate) fn run(args: &ExplainArgs, console: &Console) -> Result<String, Refused> {
    let width = console.width.min(100);
    let Some(word) = &args.word else {
        return Ok(glossary::words().join("\n"));
    };
    let text = if is_finding(word) {
        finding(word, args, console, width)?
    } else {
        glossary::explain(word, width).map_err(Refused::usage)?
    };
    Ok(plain(&text, console.charset))
}

/// `F` and a number.
fn is_finding(word: &str) -> bool {
    let number = word.strip_prefix(['F', 'f']).unwrap_or_default();
    !number.is_empty() && number.bytes().all(|sign| sign.is_ascii_digit())
}

/// The finding, and the meaning of its anomaly.
fn finding(
    id: &str,
    args: &ExplainArgs,
    console: &Console,
    width: usize,
) -> Result<String, Refused> {
    let run = one_run(&args.run, &args.runs, |run| {
        format!("{} explain {id} {run}", console.program)
    })?;
    let shown = ShowArgs {
        run: run.clone(),
        finding: Some(id.to_owned()),
        runs: args.runs.clone(),
    };
    let shown = show::run(&shown, console)?;
    let recorded = Recorded::read(&run);
    let anomaly = recorded.verdict.finding(id).map(|finding| &finding.anomaly);
    let meaning = anomaly.and_then(|anomaly| glossary::explain(anomaly, width).ok());
    Ok(match meaning {
        Some(meaning) => format!("{}\n\n{meaning}", shown.trim_end()),
        None => shown,
    })
}
