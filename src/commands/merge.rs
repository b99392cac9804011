//! `schism merge`: the runs of several machines as one campaign.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use walkdir::WalkDir;

use super::{Console, Refused, campaign_end, runs_in, sim, verdict_in};
use crate::report::campaign::{self, RunList, directories_of, missing_runs};
use crate::report::html::{REPORT, pages};
use crate::report::results::{COLUMNS, TrialRuns, rows};
use crate::report::set::Set;
use crate::report::verdict::{RunVerdict, Status};
use crate::store;
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;

/// Flags of `schism merge`.
#[derive(Debug, Args)]
pub(crate) struct MergeArgs {
    /// The directory that all parts of a campaign share, as `run --into` leaves it; or the
    /// directories of runs and campaigns, which are copied into a new one.
    #[arg(required = true)]
    pub from: Vec<PathBuf>,
    /// Where the new campaign is put.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// Count over the seeds how often each claim of each trial was violated.
    #[arg(long)]
    pub tally: bool,
}

/// Writes the verdict on all runs; returns it and the exit code.
pub(crate) fn run(args: &MergeArgs, console: &Console) -> Result<(String, u8), Refused> {
    for from in &args.from {
        campaign::refuse_newer(from).map_err(Refused::not_valid)?;
    }
    if let [from] = args.from.as_slice() {
        if let Some(merged) = sim::merge(from, console)? {
            return Ok(merged);
        }
        if list_in(from)?.is_some_and(|list| list.part.is_none()) {
            return conclude(from, None, args.tally, console);
        }
    }
    let (directory, missing) = gather(args)?;
    conclude(&directory, missing, args.tally, console)
}

fn list_in(directory: &Path) -> Result<Option<RunList>, Refused> {
    RunList::read(directory).map_err(Refused::usage)
}

/// Copies all runs into a new directory; returns it, and what was missing in directories that have no
/// list of their runs. Of a run that comes twice one copy is kept.
fn gather(args: &MergeArgs) -> Result<(PathBuf, Option<String>), Refused> {
    let (mut found, mut missing, mut list) = (Vec::new(), Vec::new(), RunList::default());
    for from in &args.from {
        let runs = runs_in(from);
        let place = from.display();
        match list_in(from)? {
            Some(own) => list.add(own),
            None if runs.is_empty() => {
                return Err(Refused::usage(format!("{place} holds no runs")));
            }
            // A directory without a verdict is no campaign, only a place for runs.
            None if from.join(store::VERDICT).exists() => {
                missing.extend(missing_runs(from).map(|why| format!("{place}: {why}")));
            }
            None => {}
        }
        found.extend(runs);
    }
    let directory = store::new_run(&args.runs, "merged")?;
    let mut checklist = Checklist::default();
    args.from
        .iter()
        .for_each(|from| checklist.add(Checklist::read(from)));
    checklist.write_to(&directory)?;
    for run in found {
        let plan = Scenario::load(&run.join(store::PLAN))?;
        let mut places = directories_of(&plan.name, plan.seed).map(|name| directory.join(name));
        let place = places.find(|place| !place.exists() || is_same_run(place, &run));
        let place = place.expect("the numbers do not end");
        if place.exists() {
            if is_finished(&place) || !is_finished(&run) {
                continue;
            }
            fs::remove_dir_all(&place).map_err(|error| {
                Refused::failed(format!("replace {}: {error}", place.display()))
            })?;
        }
        copy(&run, &place)
            .map_err(|error| Refused::failed(format!("copy {}: {error}", run.display())))?;
    }
    if !list.trials.is_empty() {
        list.write_to(&directory)?;
    }
    Ok((directory, (!missing.is_empty()).then(|| missing.join("; "))))
}

/// Whether two directories hold the same run, or one of them an attempt at it that did not end and found nothing.
fn is_same_run(one: &Path, other: &Path) -> bool {
    let is_same = |name| {
        let [one, other] = [one, other].map(|run| store::read_file(&run.join(name)).ok());
        one == other
    };
    let is_void =
        |run| !is_finished(run) && !verdict_in(run).is_ok_and(|verdict| verdict.has_symptoms());
    is_same(store::PLAN)
        && (is_same(store::VERDICT) || is_void(other) || is_void(one) && is_finished(other))
}

fn is_finished(run: &Path) -> bool {
    verdict_in(run).is_ok_and(|verdict| !verdict.cut_short)
}

/// So many verdicts are read at once; then only their rows are kept.
const AT_ONCE: usize = 1000;

/// Judges the runs in a directory together. Of each only a row is kept in memory.
pub(super) fn conclude(
    directory: &Path,
    missing: Option<String>,
    tally: bool,
    console: &Console,
) -> Result<(String, u8), Refused> {
    let directories = runs_in(directory);
    let mut places: Vec<PathBuf> = Vec::with_capacity(directories.len());
    let mut verdicts: Vec<RunVerdict> = Vec::with_capacity(directories.len());
    let (mut unread, mut finished) = (None, HashSet::new());
    for some in directories.chunks(AT_ONCE) {
        let read = checkers::on_cores(some.iter().collect(), |run| {
            verdict_in(run).map(RunVerdict::row)
        });
        for (place, verdict) in some.iter().zip(read) {
            match verdict {
                Ok(verdict) => {
                    if verdict.has_ended() {
                        finished.insert(place.as_path());
                    }
                    places.push(place.clone());
                    verdicts.push(verdict);
                }
                Err(refused) => unread = unread.or(Some(refused.sentence)),
            }
        }
    }
    let listed =
        list_in(directory)?.map(|list| list.missing(directory, |run| finished.contains(run)));
    let listed = listed.unwrap_or(unread);
    let missing: Vec<String> = missing.into_iter().chain(listed).collect();
    let missing = (!missing.is_empty()).then(|| missing.join("; "));
    let table = tally
        .then(|| table(&places, &verdicts, console))
        .transpose()?;
    let merged = campaign::summarise(directory, verdicts, missing);
    merged.write_to(directory)?;
    draw(directory, &places, &merged.runs)?;
    let table = table.map_or_else(String::new, |table| format!("{table}\n\n"));
    let sentence = format!("{table}  {} runs in {}", places.len(), directory.display());
    let end = campaign_end(&merged, merged.exit_code, directory, console);
    Ok((format!("{sentence}\n{}", end.trim_end()), merged.exit_code))
}

/// The runs of each trial counted together.
fn table(places: &[PathBuf], runs: &[RunVerdict], console: &Console) -> Result<String, Refused> {
    let plan = |place: &PathBuf| Scenario::load(&place.join(store::PLAN));
    let plans = places.iter().map(plan).collect::<Result<Vec<_>, _>>()?;
    let results = TrialRuns::group(&plans, runs);
    Ok(console.table(&COLUMNS, &rows(&results)))
}

/// Draws the page of a campaign, and its table as a picture. `places` are the directories of its
/// runs. Returns the path of the page.
pub(crate) fn draw(
    directory: &Path,
    places: &[PathBuf],
    runs: &[RunVerdict],
) -> Result<PathBuf, Refused> {
    let name = |path: &Path| {
        let name = path.file_name().unwrap_or_default();
        name.to_string_lossy().into_owned()
    };
    let names: Vec<String> = places.iter().map(|place| name(place)).collect();
    let (mut page, picture) = pages::with_checklist(
        &name(directory),
        &names,
        runs,
        &Checklist::of(directory, runs),
    );
    if crate::report::isolation::levels::is_campaign(runs) {
        page = crate::report::html::levels::page(directory, runs);
    } else if let Some(modes) = crate::report::html::modes::page(directory, &names, runs) {
        page = modes;
    } else {
        let code = runs.iter().map(|run| run.exit_code).fold(
            Checklist::of(directory, runs).word().code(),
            campaign::worse,
        );
        let code = match code {
            1 => code,
            _ => missing_runs(directory).map_or(code, |_| Status::NotValid.exit_code()),
        };
        page =
            Set::of(directory, runs, code).map_or(page, |set| crate::report::html::set::page(&set));
    }
    let path = directory.join(REPORT);
    store::write_file(&path, page.as_bytes())?;
    store::write_file(&path.with_extension("svg"), picture.as_bytes())?;
    Ok(path)
}

fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    for entry in WalkDir::new(from) {
        let entry = entry?;
        let target = to.join(
            entry
                .path()
                .strip_prefix(from)
                .map_err(std::io::Error::other)?,
        );
        if entry.depth() == 0 || entry.file_type().is_dir() {
            fs::create_dir_all(target)?;
        } else if entry.file_type().is_file() {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
