//! `schism selftest`: whether every deliberate bug is found, and no correct mode accused.

use std::path::PathBuf;
use std::time::Instant;

use checkers::Verdict;
use clap::Args;

use super::{Console, Refused};
use crate::commands::ranges::{SeedRange, seed_range};
use crate::report::distinct;
use crate::report::results::{faults, middle, number};
use crate::report::table::plain;
use crate::report::verdict::{ClaimVerdict, RunVerdict};
use crate::suites::selection::{self, STORM, simulate_all, with_seeds};
use crate::suites::selftest::{BugTrial, ClaimResult, PERCENT, judge_claim, trials};
use crate::trial::Scenario;
use crate::trial::catalog::Trial;
use crate::trial::claim::Expected;

/// Flags of `schism selftest`.
#[derive(Debug, Args)]
pub(crate) struct SelftestArgs {
    /// The seeds of the trials of bugs, each with the bug and without.
    #[arg(long, default_value = "1..100", value_parser = few_seeds)]
    seeds: SeedRange,
    /// The seeds of the modes, under every fault.
    #[arg(long, default_value = "1..10", value_parser = few_seeds)]
    mode_seeds: SeedRange,
    /// Only the bugs and modes whose name begins with this.
    #[arg(long)]
    only: Option<String>,
    /// Run in a lab instead of in simulation, with the first seed. Each bug that can occur there
    /// gets one run with it and one without.
    #[arg(long)]
    pub(crate) lab: bool,
    /// With --lab: the node program that is deployed; the one beside this program if left out.
    #[arg(long, env = "SCHISM_NODE_BINARY")]
    pub(crate) node_binary: Option<PathBuf>,
    /// Where runs on the lab are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub(crate) runs: PathBuf,
}

impl SelftestArgs {
    fn wants(&self, name: &str) -> bool {
        self.only.as_ref().is_none_or(|word| name.starts_with(word))
    }
}

/// The modes that promise everything under any fault. They also run under one fault after another.
const STRICT: [&str; 4] = ["semi-sync", "sync", "raft", "quorum"];

/// Runs everything in memory; returns the tables and the exit code: 0 if every row is as it must
/// be, else 1.
pub(crate) fn run(args: &SelftestArgs, console: &Console) -> Result<(String, u8), Refused> {
    let begun = Instant::now();
    let (bugs, modes) = (trials(), selection::modes());
    let bug_rows = bugs.iter().filter(|trial| args.wants(&trial.plan.name));
    let bug_rows: Vec<Row> = bug_rows.map(|trial| bug_row(trial, args)).collect();
    let of_mode = modes.chunk_by(|one, other| one.mode == other.mode);
    let of_mode = of_mode.filter(|trials| args.wants(&trials[0].mode));
    let mode_rows: Vec<Row> = of_mode
        .filter_map(|trials| mode_row(trials, args))
        .collect();
    if bug_rows.is_empty() && mode_rows.is_empty() {
        let word = args.only.as_deref().unwrap_or_default();
        let names = bugs.iter().map(|trial| trial.plan.name.as_str());
        let names = names.chain(modes.iter().map(|trial| trial.mode.as_str()));
        return Err(Refused::usage(crate::suggest::unknown(
            "bug or mode",
            word,
            names,
        )));
    }
    let mut text = String::new();
    for (head, rows) in [(&BUGS[..], &bug_rows), (&MODES, &mode_rows)] {
        if !rows.is_empty() {
            text += &format!("{}\n\n", table(head, rows, console));
        }
    }
    let rows: Vec<&Row> = bug_rows.iter().chain(&mode_rows).collect();
    let wrong = rows
        .iter()
        .filter_map(|row| Some((&row.cells[0], row.problem.as_ref()?)));
    let problems: Vec<String> = wrong
        .map(|(name, why)| format!("  {name}: {why}\n"))
        .collect();
    text.extend(problems.iter().map(String::as_str));
    text += &format!(
        "  {} of {} rows as they must be; {} simulated runs, {} operations, in {:.1} s",
        rows.len() - problems.len(),
        rows.len(),
        number(rows.iter().map(|row| row.runs).sum()),
        number(rows.iter().map(|row| row.operations).sum()),
        begun.elapsed().as_secs_f64()
    );
    Ok((
        plain(&text, console.charset),
        u8::from(!problems.is_empty()),
    ))
}

const BUGS: [&str; 9] = [
    "bug",
    "system",
    "faults",
    "claim that it breaks",
    "found",
    "as",
    "after operations (median)",
    "of",
    "without it",
];

const MODES: [&str; 5] = ["mode", "what holds", "faults", "runs", "accused"];

/// A row of a table, and why it is not as it must be.
struct Row {
    cells: Vec<String>,
    problem: Option<String>,
    runs: usize,
    operations: usize,
}

/// A terminal that is narrower than this gets only the columns of a bug that are no `DETAILS`.
const WIDE: usize = 150;
const DETAILS: [&str; 5] = [BUGS[1], BUGS[2], BUGS[3], BUGS[6], BUGS[7]];

fn table(head: &[&str], rows: &[Row], console: &Console) -> String {
    let is_brief = console.width < WIDE && head[0] == BUGS[0];
    let shown =
        Vec::from_iter((0..head.len()).filter(|at| !(is_brief && DETAILS.contains(&head[*at]))));
    let rows = rows.iter().map(|row| {
        let sign = if row.problem.is_none() { "✓" } else { "✗" };
        Vec::from_iter(
            shown
                .iter()
                .map(|at| row.cells[*at].clone())
                .chain([sign.to_owned()]),
        )
    });
    let head = Vec::from_iter(shown.iter().map(|at| head[*at]).chain([""]));
    console.table(&head, &Vec::from_iter(rows))
}

/// The first cells of a row about a bug.
fn about(trial: &BugTrial) -> Vec<String> {
    let plan = &trial.plan;
    let (system, claim) = (plan.system.name(), trial.claim.as_str());
    vec![
        plan.name.clone(),
        system.to_owned(),
        faults(plan),
        claim.to_owned(),
    ]
}

fn bug_row(trial: &BugTrial, args: &SelftestArgs) -> Row {
    let results = |plan: &Scenario| {
        let plans = with_seeds(std::slice::from_ref(plan), &args.seeds.0);
        checkers::on_cores(plans.iter().collect(), |plan| {
            judge_claim(plan, trial.claim)
        })
    };
    let (with, without) = (results(&trial.plan), results(&trial.twin));
    let count = |results: &[ClaimResult], verdict| {
        results
            .iter()
            .filter(|result| result.verdict == verdict)
            .count()
    };
    let (found, accused) = (
        count(&with, Verdict::Violated),
        count(&without, Verdict::Violated),
    );
    let undecided = count(&without, Verdict::Undecided);
    // With the bug a run may prove nothing; then the bug is not found. Without it every run must be
    // valid.
    let trouble = without.iter().find_map(|result| result.trouble.as_ref());
    let problem = match trouble {
        Some(trouble) => Some(format!("without the bug, a run is not valid: {trouble}")),
        None if found * 100 < with.len() * PERCENT => {
            Some(format!("found with {found} of {} seeds", with.len()))
        }
        None if accused > 0 => Some(format!("without the bug, accused with {accused} seeds")),
        None if undecided > 0 => Some(format!("without the bug, undecided with {undecided} seeds")),
        None => None,
    };
    let median = |mut numbers: Vec<usize>| {
        numbers.sort_unstable();
        middle(&numbers).map_or_else(|| "-".to_owned(), number)
    };
    let mut cells = about(trial);
    cells.extend([
        format!("{found} of {}", with.len()),
        most_frequent(with.iter().filter_map(|result| result.anomaly.as_deref())),
        median(with.iter().filter_map(|result| result.after).collect()),
        median(with.iter().map(|result| result.operations).collect()),
        format!("{accused} of {}", without.len()),
    ]);
    Row {
        cells,
        problem,
        runs: with.len() + without.len(),
        operations: with
            .iter()
            .chain(&without)
            .map(|result| result.operations)
            .sum(),
    }
}

/// None for a mode that promises nothing under any fault.
fn mode_row(trials: &[Trial], args: &SelftestArgs) -> Option<Row> {
    let mode = trials[0].mode.as_str();
    let trials = trials
        .iter()
        .filter(|trial| trial.case != STORM || STRICT.contains(&mode));
    let plans = trials.map(|trial| {
        let mut plan = trial.plan.clone();
        plan.expect
            .retain(|_, expected| *expected == Expected::Held);
        plan
    });
    let plans: Vec<Scenario> = plans.filter(|plan| !plan.expect.is_empty()).collect();
    if plans.is_empty() {
        return None;
    }
    let verdicts = simulate_all(&with_seeds(&plans, &args.mode_seeds.0));
    let unmet: Vec<&RunVerdict> = verdicts.iter().filter(|verdict| !is_met(verdict)).collect();
    let accused = unmet.iter().filter(|verdict| violated(verdict).is_some());
    let problem = unmet.first().map(|first| {
        let what = match violated(first) {
            Some(claim) => format!("{} is violated", claim.claim),
            None => first.why.clone().unwrap_or_else(|| "undecided".into()),
        };
        let (unmet, all) = (unmet.len(), verdicts.len());
        let (name, seed) = (&first.name, first.seed);
        format!("{unmet} of {all} runs; the first, {name} with seed {seed}: {what}")
    });
    let mut claims: Vec<_> = plans.iter().flat_map(|plan| plan.expect.keys()).collect();
    claims.sort_unstable();
    claims.dedup();
    let claims: Vec<&str> = claims.iter().map(|claim| claim.as_str()).collect();
    let operations: i64 = verdicts.iter().map(RunVerdict::operations).sum();
    Some(Row {
        cells: vec![
            mode.to_owned(),
            claims.join(", "),
            plans.len().to_string(),
            number(verdicts.len()),
            accused.count().to_string(),
        ],
        problem,
        runs: verdicts.len(),
        operations: usize::try_from(operations).unwrap_or(0),
    })
}

/// Whether every claim that must hold was judged and holds. That the nodes are equal in the end is
/// not asked here.
fn is_met(verdict: &RunVerdict) -> bool {
    let mut expected = verdict
        .claims
        .iter()
        .filter(|claim| claim.expected.is_some());
    verdict.has_expectations() && expected.all(|claim| claim.as_expected)
}

/// The claim that must hold and is violated.
fn violated(verdict: &RunVerdict) -> Option<&ClaimVerdict> {
    verdict.violated().find(|claim| !claim.as_expected)
}

/// The most frequent name; of several, the first.
fn most_frequent<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names = Vec::from_iter(names);
    let count = |name: &&str| names.iter().filter(|other| **other == *name).count();
    let last_first = distinct(names.iter().copied()).into_iter().rev();
    last_first.max_by_key(count).unwrap_or("-").to_owned()
}

/// The trials that hosts can run: each with its bug, and its twin under another name.
pub(crate) fn on_hosts(args: &SelftestArgs) -> Result<Vec<Scenario>, Refused> {
    let pairs = trials_for_hosts(args).into_iter().flat_map(|trial| {
        let name = twin_name(&trial);
        [trial.plan, Scenario { name, ..trial.twin }]
    });
    let first = *args.seeds.0.start();
    let plans = with_seeds(&pairs.collect::<Vec<_>>(), &(first..=first));
    if plans.is_empty() {
        return Err(Refused::usage("hosts can show no bug of that name"));
    }
    Ok(plans)
}

fn twin_name(trial: &BugTrial) -> String {
    format!("{}-without", trial.plan.name)
}

fn trials_for_hosts(args: &SelftestArgs) -> Vec<BugTrial> {
    let mut trials = trials();
    trials.retain(|trial| args.wants(&trial.plan.name) && trial.plan.on_hosts().is_ok());
    trials
}

/// The table of the runs of [`on_hosts`], and the exit code: 0 if every bug was found and no twin
/// accused, else 1.
pub(crate) fn summary(
    args: &SelftestArgs,
    verdicts: &[RunVerdict],
    console: &Console,
) -> (String, u8) {
    let rows = trials_for_hosts(args).into_iter().map(|trial| {
        let [with, without] = [trial.plan.name.clone(), twin_name(&trial)].map(|name| {
            let verdict = verdicts.iter().find(|verdict| verdict.name == name);
            verdict?.verdict_on(trial.claim)
        });
        let word = |verdict| match verdict {
            Some(Verdict::Violated) => "violated".to_owned(),
            Some(Verdict::Held) => "held".to_owned(),
            Some(Verdict::Undecided) => "undecided".to_owned(),
            None => "not valid".to_owned(),
        };
        let is_right = (with, without) == (Some(Verdict::Violated), Some(Verdict::Held));
        Row {
            cells: [about(&trial), vec![word(with), word(without)]].concat(),
            problem: (!is_right).then(|| "not as it must be".to_owned()),
            runs: 2,
            operations: 0,
        }
    });
    let rows: Vec<Row> = rows.collect();
    let head = [&BUGS[..4], &["with it", "without it"]].concat();
    let right = rows.iter().filter(|row| row.problem.is_none()).count();
    let text = format!(
        "{}\n\n  {right} of {} rows as they must be; {} runs on hosts",
        table(&head, &rows, console),
        rows.len(),
        verdicts.len()
    );
    (plain(&text, console.charset), u8::from(right < rows.len()))
}

/// All runs of a mode are in memory at once.
fn few_seeds(text: &str) -> Result<SeedRange, String> {
    Some(seed_range(text)?)
        .filter(|seeds| seeds.0.end() - seeds.0.start() < 20_000)
        .ok_or_else(|| "give at most 20,000 seeds, or use `sim`".to_owned())
}
