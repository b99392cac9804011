//! What a campaign prints in the end.

use std::path::Path;

use super::campaign::Job;
use crate::commands::{Console, Format, campaign_end, first_violation, json, set_summary};
use crate::report::campaign::CampaignVerdict;
use crate::report::html::REPORT;
use crate::report::recorded::Recorded;
use crate::report::results::{COLUMNS, TrialRuns, rows};
use crate::report::set::Set;
use crate::report::set::brief::Style;
use crate::report::table::plain;
use crate::report::terminal::{self, Summary};
use crate::report::verdict::RunVerdict;
use crate::run::campaign::Campaign;
use crate::run::keep;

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
    // A drill has a summary of its own.
    let is_table = job.tally || campaign.plans[0].policy().measures_failover;
    let set =
        (format == Format::Human && !is_table).then(|| Set::of(directory, &verdict.runs, code));
    let set = set.flatten();
    let text = match (format, &verdict.runs[..]) {
        (Format::Json, [run]) if campaign.is_single => return console.print(&json(run)),
        (Format::Json, _) => return console.print(&json(&verdict.whole(directory))),
        (Format::Human, [run]) if campaign.is_single && !job.tally => {
            let mut run = RunVerdict {
                exit_code: code,
                ..run.clone()
            };
            run.notes.extend_from_slice(&job.doubts);
            single(&run, directory, console)
        }
        (Format::Human, runs) => match &set {
            Some(set) => set_summary(set, &job.doubts, &reruns, verdict.why.as_deref(), console),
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
    // A single run has written that file itself.
    if !campaign.is_single {
        keep(directory, ("summary.txt".into(), text.clone().into_bytes()));
    }
    let style = Style {
        program: &console.program,
        width,
        charset,
        state: &|_| String::new(),
    };
    let brief = set
        .filter(|_| !console.is_verbose)
        .map(|set| set.brief(&job.doubts, verdict.why.as_deref(), &style));
    console.print(&brief.map_or(text, |brief| plain(&brief, charset)));
}

fn single(verdict: &RunVerdict, directory: &Path, console: &Console) -> String {
    let page = directory.join(REPORT);
    let run = verdict.refutes().then(|| Recorded {
        verdict: verdict.clone(),
        ..Recorded::read(directory)
    });
    let summary = Summary {
        run: run.as_ref(),
        ..Summary::of_run(verdict, page.exists().then_some(&page))
    };
    summary.render(console.width, console.charset)
}
