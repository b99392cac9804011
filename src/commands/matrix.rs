//! `schism matrix`: every mode under every fault, as a table and as files.

use std::fs;
use std::io::IsTerminal;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use clap::Args;

use super::{Console, Refused, verdict_in};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::report::campaign::{Earlier, earlier, summarise, worse};
use crate::report::results::TrialRuns;
use crate::report::table::plain;
use crate::report::terminal::{closing, fold};
use crate::report::verdict::RunVerdict;
use crate::run::campaign::Destination;
use crate::run::phases;
use crate::run::recorder::Recorder;
use crate::run::simulate::record;
use crate::settings;
use crate::store::{self, HISTORY, Journal, PLAN, Recording, VERDICT};
use crate::suites::matrix::{self, Cell, document, grid, notes};
use crate::suites::selection::{STORM, modes, select, simulate_all};
use crate::trial::Scenario;
use crate::trial::catalog::Trial;
use crate::trial::claim::Expected;
use crate::trial::evidence::Source;

/// Flags of `schism matrix`.
#[derive(Clone, Debug, Args)]
pub(crate) struct MatrixArgs {
    /// The seeds for each cell of the table, which is one mode under one fault.
    #[arg(long, default_value = "1..10", value_parser = seed_range)]
    seeds: SeedRange,
    /// Run only a mode, a fault or one cell, such as raft, leader-killed or raft-leader-killed.
    #[arg(long)]
    only: Option<String>,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub(crate) runs: PathBuf,
    /// The directory of this campaign, instead of a new one. Resumes an interrupted campaign: cells
    /// that are in it already, with the same trial and the same seeds, are not run again.
    #[arg(long, value_name = "DIR")]
    pub(crate) into: Option<PathBuf>,
    /// Run in labs instead of in simulation. This uses only the first seed, and skips the faults
    /// that need a simulation or real disks.
    #[arg(long)]
    pub(crate) lab: bool,
    /// With --lab: the number of labs side by side; as many as cores if left out.
    #[arg(long, requires = "lab", value_name = "N")]
    pub(crate) labs: Option<NonZero<usize>>,
    /// With --lab: the node program that is deployed; the one beside this program if left out.
    #[arg(long, env = "SCHISM_NODE_BINARY")]
    pub(crate) node_binary: Option<PathBuf>,
}

/// The results of a cell, in its directory.
const CELL: &str = "cell.json";

/// The table as a page.
pub(super) const PAGE: &str = "matrix.html";

impl MatrixArgs {
    fn trials(&self) -> Result<Vec<Trial>, Refused> {
        let mut trials = modes();
        trials.retain(|trial| trial.case != STORM);
        select(trials, self.only.as_deref()).map_err(Refused::usage)
    }
}

/// Runs the cells in memory and writes a directory for each, and the table as `matrix.md`,
/// `matrix.json` and `matrix.html`; returns the table in short and the exit code: 0 if every cell
/// is as expected, else 1.
pub(crate) fn run(args: &MatrixArgs, console: &Console) -> Result<(String, u8), Refused> {
    let trials = args.trials()?;
    let destination = Destination {
        runs: &args.runs,
        into: args.into.as_deref(),
        part: None,
    };
    let (directory, _locks) = destination.open("matrix", None)?;
    let begun = Instant::now();
    let (mut cells, mut runs, mut resumed) = (Vec::new(), 0, 0);
    let is_watched = std::io::stderr().is_terminal();
    for trial in &trials {
        let plans = args.seeds.plans(std::slice::from_ref(&trial.plan))?;
        let place = directory.join(&trial.plan.name);
        let cell = match recorded_cell(&place, &plans) {
            Some(cell) => {
                resumed += 1;
                cell
            }
            None => {
                runs += plans.len();
                let verdicts = simulate_all(&plans);
                let cell = Cell::new(trial, &TrialRuns::group(&plans, &verdicts)[0]);
                keep(&trial.plan, cell.kept, &place)?;
                store::write_json(&place.join(CELL), &cell)?;
                cell
            }
        };
        cells.push(cell);
        if is_watched {
            let (done, all) = (cells.len(), trials.len());
            console.warn(&format!("[{done}/{all}] {}", trial.plan.name));
        }
    }
    let took = begun.elapsed().as_secs_f64();
    let resumed = match resumed {
        0 => String::new(),
        resumed => format!(", {resumed} cells were there already"),
    };
    let verdicts = cells
        .iter()
        .map(|cell| verdict_in(&directory.join(&cell.name)));
    let verdicts = verdicts.map(|verdict| verdict.map(RunVerdict::row));
    let verdicts = verdicts.collect::<Result<Vec<_>, _>>()?;
    let verdict = summarise(&directory, verdicts, None);
    verdict.write_to(&directory)?;
    let runs = format!("{runs} simulated runs in {took:.1} s{resumed}");
    write_tables(args, &trials, &cells, &directory, &runs, console)
}

/// The cell in a directory, if it is of these plans.
fn recorded_cell(place: &Path, plans: &[Scenario]) -> Option<Cell> {
    let cell: Cell = settings::read_json(&fs::read(place.join(CELL)).ok()?).ok()?;
    let is_same = cell.trial == plans[0].to_toml()
        && cell.seeds.iter().eq(plans.iter().map(|plan| &plan.seed));
    is_same.then_some(cell)
}

/// Writes the tables; returns the one in short and the exit code.
fn write_tables(
    args: &MatrixArgs,
    trials: &[Trial],
    cells: &[Cell],
    directory: &Path,
    runs: &str,
    console: &Console,
) -> Result<(String, u8), Refused> {
    let place = directory.display();
    let only = args
        .only
        .as_ref()
        .map_or(String::new(), |word| format!(" --only {word}"));
    let lab = if args.lab { " --lab" } else { "" };
    let (first, last) = (args.seeds.0.start(), args.seeds.0.end());
    let commands = [
        format!("schism check {place}"),
        format!("schism matrix{only}{lab} --seeds {first}..{last}"),
    ];
    let met = cells.iter().filter(|cell| cell.as_expected).count();
    let about = format!(
        "Measured {}: {met} of {} cells as expected; {runs}, seeds {first} to {last}.",
        store::utc_time(SystemTime::now()),
        cells.len()
    );
    let document = document(cells);
    let page = directory.join(PAGE);
    store::write_file(
        &directory.join("matrix.md"),
        document.to_markdown().as_bytes(),
    )?;
    store::write_json(&directory.join("matrix.json"), &cells)?;
    let (text, picture) = matrix::page(cells, &about, &commands[1]);
    store::write_file(&page.with_extension("svg"), picture.as_bytes())?;
    store::write_file(&page, text.as_bytes())?;
    let notes = notes(cells)
        .iter()
        .map(|note| format!("\n  {note}"))
        .collect::<String>();
    let text = format!(
        "{}\n{}\n  {met} of {} cells as expected; {runs}\n  table        {place}/matrix.md\n{}",
        grid(trials, cells, console.width, console.charset),
        fold(&notes, console.width),
        cells.len(),
        closing(Some(&page), &commands)
    );
    Ok((
        plain(text.trim_end(), console.charset),
        u8::from(met < cells.len()),
    ))
}

/// Simulates a trial with a seed and writes its directory as a run on hosts does.
pub(super) fn keep(trial: &Scenario, seed: u64, place: &Path) -> Result<(), Refused> {
    if place.join(HISTORY).exists() {
        return Err(Refused::usage(format!(
            "{} holds a run already: remove it, or name another directory",
            place.display()
        )));
    }
    let plan = trial.with_seed(seed);
    store::make(place)?;
    store::write_file(&place.join(PLAN), plan.to_toml().as_bytes())?;
    let journal = Journal::create(&place.join(HISTORY))?;
    let recorded = record(&plan, Recorder::new(Some(journal)));
    let loaded = Recording::File(place.join(HISTORY)).load()?;
    let mut verdict = phases::judge(&plan, recorded, Ok(&loaded.calls), Source::Run);
    let directory = place.display();
    verdict.reproduce = vec![
        format!("schism check {directory}"),
        format!("schism sim {directory}/{PLAN} --seeds {seed}..{seed}"),
    ];
    store::write_json(&place.join(VERDICT), &verdict).map_err(Refused::failed)
}

/// The trials of all cells that hosts can run, each with its plan.
pub(crate) fn on_hosts(args: &MatrixArgs) -> Result<Vec<(Trial, Scenario)>, Refused> {
    let seed = *args.seeds.0.start();
    let trials = args.trials()?.into_iter();
    let trials: Vec<_> = trials
        .filter_map(|trial| for_hosts(&trial.plan, seed).map(|plan| (trial, plan)))
        .collect();
    if trials.is_empty() {
        return Err(Refused::usage("hosts can run none of these cells"));
    }
    Ok(trials)
}

/// Writes the tables of the cells that ran on hosts; see [`run`].
pub(crate) fn summary(
    args: &MatrixArgs,
    verdicts: &[RunVerdict],
    directory: &Path,
    console: &Console,
) -> Result<(String, u8), Refused> {
    let cells =
        on_hosts(args)?
            .into_iter()
            .filter_map(|(trial, plan)| match earlier(directory, &plan) {
                Earlier::Finished(verdict) => Some(Cell::new(
                    &trial,
                    &TrialRuns {
                        plan: &plan,
                        runs: vec![&verdict],
                    },
                )),
                Earlier::Unfinished | Earlier::Other => None,
            });
    let (cells, runs) = (
        Vec::from_iter(cells),
        format!("{} runs on hosts", verdicts.len()),
    );
    let (text, code) = write_tables(args, &args.trials()?, &cells, directory, &runs, console)?;
    Ok(
        match verdicts
            .iter()
            .find(|run| cells.iter().all(|cell| cell.name != run.name))
        {
            Some(run) => (
                format!(
                    "{text}\n  {} proves nothing; --into {} repeats it",
                    run.name,
                    directory.display()
                ),
                worse(code, run.exit_code),
            ),
            None => (text, code),
        },
    )
}

/// The plan of a cell for hosts; none if only simulated nodes can have its fault. Links have their
/// own latency, and there is one seed. So a violation that needs slow links, or that wrong clocks
/// cause with most seeds, need not happen.
fn for_hosts(plan: &Scenario, seed: u64) -> Option<Scenario> {
    let mut plan = plan.with_seed(seed);
    let is_of_network = |fault: &Fault| fault.effect.kind().is_of_network();
    let by_chance = |fault: &Fault| is_of_network(fault) || fault.effect.kind() == Kind::Clock;
    if plan.faults.iter().any(by_chance) {
        let expected = plan.expect.values_mut();
        for expected in expected.filter(|expected| **expected == Expected::Violated) {
            *expected = Expected::Any;
        }
    }
    plan.faults.retain(|fault| !is_of_network(fault));
    (plan.on_hosts().is_ok() && !plan.needs_disks()).then_some(plan)
}
