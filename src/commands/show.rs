//! `schism show`: a run, one of its findings, or a campaign, in words.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use clap::Args;

use super::{
    Console, Found, Refused, campaign_end, find_recorded, one_run, set_summary, verdict_in,
};
use crate::hosts::remote::quote;
use crate::report::account::Account;
use crate::report::campaign::{self, AnyVerdict, missing_runs, summarise};
use crate::report::escape::one_line;
use crate::report::html::REPORT;
use crate::report::isolation::levels;
use crate::report::recorded::Recorded;
use crate::report::set::Set;
use crate::report::table::{Charset, plain};
use crate::report::terminal::{self, Summary};
use crate::suggest;

/// Flags of `schism show`.
#[derive(Debug, Args)]
pub(crate) struct ShowArgs {
    /// A run or a campaign: its directory, or its name below --runs.
    #[arg(default_value = "latest")]
    pub run: PathBuf,
    /// A finding of the run, as F1.
    pub finding: Option<String>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// The words.
pub(crate) fn run(args: &ShowArgs, console: &Console) -> Result<String, Refused> {
    let (width, charset) = (console.width, console.charset);
    let Some(id) = &args.finding else {
        return match find_recorded(&args.run, &args.runs)? {
            Found::Run(run) => Ok(summary(&Recorded::read(&run), width, charset)),
            Found::Campaign(directory, runs) => Ok(table(&directory, &runs, console)),
        };
    };
    let one = one_run(&args.run, &args.runs, |run| {
        format!("{} show {run} {id}", console.program)
    })?;
    let recorded = Recorded::read(&one);
    let verdict = &recorded.verdict;
    let finding = verdict.finding(id).ok_or_else(|| {
        let ids = verdict.findings.iter().map(|finding| finding.id.as_str());
        match verdict.findings.len() {
            0 => Refused::usage("this run has no findings"),
            1..20 => Refused::usage(suggest::unknown("finding", id, ids)),
            all => Refused::usage(format!(
                "no finding is called `{id}`; there are F1 to F{all}"
            )),
        }
    })?;
    let text = terminal::proof(&recorded, finding, width, charset);
    let mut text = terminal::fold(&text, width);
    if !crate::report::isolation::is_level(&finding.claim) {
        text += &plain(
            &format!(
                "\n{}\n",
                Account::of(&recorded, finding).text(&recorded, 20, width)
            ),
            charset,
        );
    }
    let first = &verdict.reproduce[..verdict.reproduce.len().min(1)];
    Ok(format!("{text}{}", terminal::closing(None, first)))
}

fn summary(recorded: &Recorded, width: usize, charset: Charset) -> String {
    let page = recorded.directory.join(REPORT);
    Summary {
        missing: &recorded.missing,
        run: Some(recorded),
        ..Summary::of_run(&recorded.verdict, page.exists().then_some(&page))
    }
    .render(width, charset)
}

/// The table of a campaign, and under it the runs without a verdict that can be read.
fn table(directory: &Path, runs: &[PathBuf], console: &Console) -> String {
    let (mut verdicts, mut unread) = (Vec::new(), String::new());
    let mut worst = (0, None);
    for run in runs {
        match verdict_in(run) {
            Ok(verdict) => {
                let lost = verdict.figure("loss", "lost").unwrap_or(0);
                if lost > worst.0 {
                    worst = (lost, Some(run));
                }
                verdicts.push(verdict.row());
            }
            Err(refused) => unread += &format!("  {}\n", refused.sentence),
        }
    }
    // In the order in which they were planned, where the campaign has it.
    let planned = match campaign::read(directory) {
        Ok(AnyVerdict::Campaign(campaign)) => campaign.runs,
        _ => Vec::new(),
    };
    let places = planned.iter().zip(0..);
    let places: HashMap<_, usize> = places
        .map(|(run, at)| ((&*run.name, run.seed), at))
        .collect();
    verdicts.sort_by_key(|run| {
        places
            .get(&(&*run.name, run.seed))
            .copied()
            .unwrap_or(usize::MAX)
    });
    let merged = summarise(directory, verdicts, missing_runs(directory));
    if let Some(set) = Set::of(directory, &merged.runs, merged.exit_code) {
        return set_summary(&set, &[], &unread, merged.why.as_deref(), console);
    }
    let table = match levels::is_campaign(&merged.runs) {
        true => super::levels::summary(&merged.runs, console.width),
        false => terminal::campaign(&merged.runs, console.width, console.charset),
    };
    let end = campaign_end(&merged, merged.exit_code, directory, console);
    let loss = worst.1.and_then(|run| lost_write(run, directory, console));
    let loss = loss.or_else(|| super::first_violation(&merged.runs, directory, console));
    let loss = loss.unwrap_or_default();
    format!("{table}\n\n{loss}{unread}{}", end.trim_end())
}

/// One lost write of the run that lost the most, and the command that lists all of its campaign.
fn lost_write(run: &Path, campaign: &Path, console: &Console) -> Option<String> {
    let text = super::story(run, console)?;
    Some(format!(
        "{} lost the most writes. One of them:\n\n{text}  all of them  {} ledger {} --fate lost\n\n",
        one_line(&run.file_name()?.to_string_lossy()),
        console.program,
        quote(&campaign.to_string_lossy()),
    ))
}
