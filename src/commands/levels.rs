//! `schism levels`: which anomalies each isolation level of a database allows.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::{Console, Refused, campaign_commands};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::report::campaign::directory_of;
use crate::report::isolation::levels::{self, Tested};
use crate::report::terminal::{closing, fold, line};
use crate::report::verdict::RunVerdict;
use crate::report::verdict::decision::Terms;
use crate::report::verdict::word::Word;
use crate::report::{anomaly, html};
use crate::store;
use crate::systems::SystemName;
use crate::systems::attach::url::Url;
use crate::systems::client::Route;
use crate::systems::description::SystemFile;
use crate::trial::claim::Claim;
use crate::trial::file::SystemWord;
use crate::trial::{Label, Scenario};

/// Flags of `schism levels`.
#[derive(Debug, Args)]
pub(crate) struct LevelsArgs {
    /// A database by its name or URL, or a system file. Its option `isolation` names the levels.
    system: String,
    /// The seeds with which each level is tried.
    #[arg(long, default_value = "1..3", value_parser = seed_range)]
    pub(crate) seeds: SeedRange,
    /// Send read-only transactions to any node, such as a standby.
    #[arg(long)]
    read_anywhere: bool,
    #[command(flatten)]
    options: super::options::OptionsArgs,
    /// Do not ask for confirmation before testing an attached system.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(super) jobs: super::labs::JobsArgs,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub(crate) runs: PathBuf,
    /// How progress is shown.
    #[arg(long, default_value = "auto", env = "SCHISM_PROGRESS")]
    pub(crate) progress: crate::run::progress::Mode,
}

impl LevelsArgs {
    /// A trial for each level: clients read lists and append to them in transactions.
    pub(crate) fn plans(&self, console: &Console) -> Result<Vec<Scenario>, Refused> {
        if self.system == SystemName::Own.as_str() {
            let why =
                "a system of your own is in a file; name that, as in schism levels orders.toml";
            return Err(Refused::usage(why));
        }
        let (is_url, word) = (
            Url::is_meant(&self.system),
            SystemWord::try_from(self.system.clone()),
        );
        let is_file = matches!(word, Ok(SystemWord::File(_))) && !is_url;
        let mut plan = match word {
            _ if is_url => {
                super::drill::attach(
                    &self.system,
                    None,
                    true,
                    &super::image::ImagesArgs::default(),
                    console,
                )?
                .0
            }
            Ok(word) => Scenario::of_system(word, Some(console.consent()?))?,
            Err(unknown) => return Err(Refused::usage(unknown + "; or name a system file")),
        };
        self.options.apply(&mut plan)?;
        plan.resize(plan.system.nodes().unwrap_or(3));
        plan.load
            .rate
            .take_if(|_| plan.system.is(SystemFile::is_by_url));
        // A program of the user's own says only when it runs whether it can read ranges.
        let is_known = !is_file
            || plan
                .system
                .is(|system| system.client.program.is_empty() || system.is_by_url());
        let reads_ranges = is_known && plan.system.operations().contains(&"scan");
        plan.load.workload = if reads_ranges { "ranges" } else { "append" }.into();
        plan.load.clients = 10;
        plan.load.rate.get_or_insert(600);
        plan.load.time = Duration::from_secs(5);
        plan.load.keys = 4;
        if self.read_anywhere {
            plan.load.clients_ask = Route::Random;
        }
        let system = plan.system.name().to_owned();
        let levels = at_each_isolation(&plan).into_iter();
        let plans = levels.map(|(level, mut plan)| {
            plan.name = levels::trial_name(&system, &level);
            plan.label = (!level.is_empty()).then(|| Label {
                mode: system.clone(),
                fault: level,
            });
            plan.validate().map_err(Refused::usage)?;
            Ok(plan)
        });
        plans.collect()
    }
}

/// The trial at each isolation level of its system, and the name of the level. A system's only level has none.
fn at_each_isolation(plan: &Scenario) -> Vec<(String, Scenario)> {
    let levels = plan
        .system
        .described()
        .map(|system| system.choices("isolation"))
        .unwrap_or_default();
    if levels.is_empty() {
        return vec![(String::new(), plan.clone())];
    }
    let levels = levels.iter().map(|level| {
        let mut plan = plan.clone();
        let chosen = plan.choose([("isolation".to_owned(), level.clone())].into());
        chosen.expect("it is one of the choices");
        (level.to_string(), plan)
    });
    levels.collect()
}

/// Writes the page of the campaign. Returns the summary, and the exit code. Anomalies are what it measures, so one fails it only
/// if the makers document a level that forbids it.
pub(crate) fn report(
    args: &LevelsArgs,
    runs: &[RunVerdict],
    directory: &Path,
    console: &Console,
) -> Result<(String, u8), Refused> {
    let page = directory.join(html::REPORT);
    store::write_file(&page, html::levels::page(directory, runs).as_bytes())?;
    let end = closing(Some(&page), &campaign_commands(directory, console));
    let terms = Terms {
        measures: true,
        ..Terms::default()
    };
    // A level without any operation has no result.
    let empty = Tested::all(runs)
        .iter()
        .find_map(Tested::why_not_valid)
        .map(|_| Word::NotValid);
    // The makers promise their levels for one server, and not for reads at its replicas.
    let broken = (contradicts_documentation(runs) && !args.read_anywhere).then_some(Word::Violated);
    for level in Tested::all(runs) {
        if args.read_anywhere || !contradicts_documentation(level.runs) {
            level
                .runs
                .iter()
                .try_for_each(|run| record(run, &terms, directory))?;
        }
    }
    let words = runs.iter().map(|run| run.decide(&terms).word);
    let code = Word::of_all(words.chain(empty).chain(broken)).code();
    Ok((
        format!("{}\n\n{}", summary(runs, console.width), end.trim_end()),
        code,
    ))
}

/// Stores the terms with a run of the campaign, so that its page and `schism show` give the same result as the command.
fn record(run: &RunVerdict, terms: &Terms, campaign: &Path) -> Result<(), Refused> {
    let place = campaign.join(directory_of(&run.name, run.seed));
    // A run that could not begin has no verdict of its own.
    if let Ok(mut verdict) = super::verdict_in(&place) {
        verdict.apply(terms.clone());
        crate::run::write_verdict(&verdict, &place)?;
        html::write_or_warn(&place);
    }
    Ok(())
}

fn contradicts_documentation(runs: &[RunVerdict]) -> bool {
    Tested::all(runs).iter().any(|level| {
        let verdict = level.documented().and_then(|one| one.verdict(level.runs));
        verdict == Some(checkers::Verdict::Violated) && level.why_not_valid().is_none()
    })
}

/// How a run violated `no-crash` or `recovers`.
fn harm(run: &RunVerdict) -> Option<&String> {
    let mut findings = run.findings.iter();
    findings
        .find(|finding| Claim::is_of_every_run(&finding.claim))?
        .argument
        .last()
}

/// What held and what was violated at each level.
pub(super) fn summary(runs: &[RunVerdict], width: usize) -> String {
    let mut text = format!(
        "{}, {}: the strongest isolation levels that held, and the weakest that were violated\n",
        levels::system(runs),
        levels::extent(runs)
    );
    for level in Tested::all(runs) {
        text += &format!("\n{}\n", level.name());
        if let Some(why) = level.why_not_valid() {
            text += &line("NOT VALID", why);
            continue;
        }
        if let Some(why) = level
            .runs
            .iter()
            .find_map(|run| harm(run).or(run.why.as_ref()))
        {
            text += &line("warning", why);
        }
        let standing = level.standing();
        let assessment = level
            .documented()
            .map(|documented| documented.assess(level.runs));
        for (what, names) in [
            ("held", standing.stands),
            ("violated", standing.refuted),
            ("anomalies", anomalies(&level)),
            ("note", Vec::from_iter(assessment)),
        ] {
            if !names.is_empty() {
                text += &line(what, &names.join(", "));
            }
        }
    }
    fold(&text, width).trim_end().to_owned()
}

/// All anomalies; those that only some runs had with their number.
fn anomalies(level: &Tested<'_>) -> Vec<String> {
    let all = level.runs.len();
    let counted = |name| match level.examples(name).len() {
        count if count == all => anomaly::title(name),
        count => format!("{} in {count} of {all} runs", anomaly::title(name)),
    };
    levels::anomalies(level.runs)
        .into_iter()
        .map(counted)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_run_has_observed_its_anomalies() {
        let (campaign, terms) = (
            tempfile::tempdir().unwrap(),
            Terms {
                measures: true,
                ..Terms::default()
            },
        );
        let run = serde_json::json!({
            "schema": "schism.verdict/1", "name": "level", "status": "violated", "exit-code": 1,
            "claims": [{"claim": "serializable", "verdict": "violated"}],
        });
        let (run, place) = (
            serde_json::from_value(run).unwrap(),
            campaign.path().join("level-s0"),
        );
        store::make(&place).unwrap();
        crate::run::write_verdict(&run, &place).unwrap();
        record(&run, &terms, campaign.path()).unwrap();
        let stored = crate::commands::verdict_in(&place).unwrap();
        assert_eq!(
            (run.word(), stored.word(), stored.exit_code),
            (Word::Violated, Word::Observed, 0)
        );
    }

    #[test]
    fn only_the_level_that_the_makers_document_must_hold() {
        let contradicts = |level: &str| {
            let run = serde_json::json!({
                "status": "violated",
                "label": {"mode": "postgresql", "fault": level},
                "environment": {"system": "postgresql"},
                "claims": [
                    {"claim": "snapshot-isolation", "verdict": "held"},
                    {"claim": "serializable", "verdict": "violated"},
                ],
            });
            contradicts_documentation(&[serde_json::from_value(run).unwrap()])
        };
        assert_eq!(
            ["repeatable read", "serializable"].map(contradicts),
            [false, true]
        );
    }
}
