//! What a campaign prints after each run, and in the end.

use std::path::Path;

use super::campaign::Job;
use crate::commands::{Console, Format, campaign_end, first_violation, json, set_end, set_summary};
use crate::report::account::Account;
use crate::report::campaign::CampaignVerdict;
use crate::report::describe::headline;
use crate::report::escape::one_line;
use crate::report::html::REPORT;
use crate::report::recorded::Recorded;
use crate::report::results::{COLUMNS, TrialRuns, rows};
use crate::report::set::Set;
use crate::report::table::plain;
use crate::report::terminal::{self, Summary};
use crate::report::timeline;
use crate::report::verdict::RunVerdict;
use crate::run::campaign::Campaign;
use crate::store;

/// What a run found, while the campaign goes on. Only the first comes with its account.
pub(super) fn violation(
    verdict: &RunVerdict,
    place: &Path,
    is_first: bool,
    console: &Console,
) -> String {
    let mut text = terminal::fold(
        &format!("  {}", one_line(&headline(verdict))),
        console.width,
    );
    if let Some(run) = is_first.then(|| Recorded::read(place)) {
        text.extend(Account::lead(&run).map(|account| account.text(&run, 0, console.width)));
    }
    plain(text.trim_end(), console.charset)
}

/// Prints the verdicts; the text names the exit code of the program.
pub(super) fn print_verdict(
    campaign: &Campaign<'_>,
    verdict: &CampaignVerdict,
    code: u8,
    job: &Job<'_>,
    reruns: &[String],
    format: Format,
    console: &Console,
) {
    let (width, charset, directory) = (console.width, console.charset, campaign.directory);
    let reruns = String::from_iter(
        reruns
            .iter()
            .map(|command| format!("  only failed  {command}\n")),
    );
    let text = match (format, &verdict.runs[..]) {
        (Format::Json, [run]) if campaign.is_single => return console.print(&json(run)),
        (Format::Json, _) => return console.print(&json(&verdict.whole(directory))),
        (Format::Human, [run]) if campaign.is_single && !job.tally => {
            let mut run = RunVerdict {
                exit_code: code,
                ..run.clone()
            };
            run.notes.extend_from_slice(&job.doubts);
            return console.print(&single(&run, directory, console));
        }
        (Format::Human, runs) => match Set::of(directory, runs, code).filter(|_| !job.tally) {
            Some(set) => set_summary(
                &set,
                &job.doubts,
                &(reruns + &set_end(verdict, directory)),
                console,
            ),
            None => {
                let omitted = crate::report::campaign::omitted(directory)
                    .map(|sentence| terminal::fold(&sentence, width));
                let reruns = reruns + &omitted.unwrap_or_default();
                let table = match job.tally {
                    true => console.table(&COLUMNS, &rows(&TrialRuns::group(campaign.plans, runs))),
                    false => terminal::campaign(runs, width, charset),
                };
                plain(
                    format!(
                        "{table}\n\n{}{}{reruns}",
                        first_violation(runs, directory, console).unwrap_or_default(),
                        campaign_end(verdict, code, directory, console)
                    )
                    .trim_end(),
                    charset,
                )
            }
        },
    };
    if let Err(error) = store::write_file(&directory.join("summary.txt"), text.as_bytes()) {
        tracing::warn!("failed to {error}");
    }
    console.print(&text);
}

fn single(verdict: &RunVerdict, directory: &Path, console: &Console) -> String {
    let page = directory.join(REPORT);
    let run = verdict.refutes().then(|| Recorded {
        verdict: verdict.clone(),
        ..Recorded::read(directory)
    });
    let summary = Summary {
        bars: &|finding| {
            run.iter()
                .flat_map(|run| timeline::recorded_bars(run, finding))
                .collect()
        },
        run: run.as_ref(),
        ..Summary::of_run(verdict, page.exists().then_some(&page))
    };
    summary.render(console.width, console.charset)
}
