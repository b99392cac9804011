//! Every mode under every fault: what each mode keeps, and what that costs.

use serde::{Deserialize, Serialize};

use crate::report::document::{Document, Table};
use crate::report::html::grid::{self, Colour, Square};
use crate::report::html::pages;
use crate::report::metric::Metric;
use crate::report::results::{ClaimCount, TrialRuns, word};
use crate::report::table::{Charset, render, thousands};
use crate::trial::catalog::Trial;
use crate::trial::claim::Claim;

/// The results of a mode under a fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Cell {
    /// Its name, which is that of its directory.
    pub name: String,
    /// The mode.
    pub mode: String,
    /// The fault.
    pub fault: String,
    /// The trial file, with the first seed.
    pub trial: String,
    /// The seeds.
    pub seeds: Vec<u64>,
    /// The seed of the run that is kept: the first that refutes something, or the first.
    pub kept: u64,
    /// The verdicts on each claim.
    pub claims: Vec<ClaimCount>,
    /// The number of runs that prove nothing.
    pub not_valid: usize,
    /// Why the first of them does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The number of runs after which the nodes differed for good.
    pub unequal: usize,
    /// The latency of acknowledged writes in microseconds: the median of the medians of all seeds.
    pub write_p50_us: Option<i64>,
    /// The median of the 99th percentiles.
    pub write_p99_us: Option<i64>,
    /// The share of the load during which writes were accepted, in permille: the mean of all seeds.
    pub writable_permille: Option<i64>,
    /// The same before the fault.
    pub before_permille: Option<i64>,
    /// The same while the fault lasted.
    pub during_permille: Option<i64>,
    /// The same after the fault.
    pub after_permille: Option<i64>,
    /// The number of acknowledged writes.
    pub acknowledged: i64,
    /// How many of them were lost.
    pub lost: i64,
    /// The number of reads that could be judged.
    pub reads: i64,
    /// How many of them were stale.
    pub stale_reads: i64,
    /// Whether every claim is as expected.
    pub as_expected: bool,
    /// What a reader should know about this cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

impl Cell {
    /// Sums up the runs of a trial.
    pub(crate) fn new(trial: &Trial, results: &TrialRuns<'_>) -> Self {
        let claims = results.claims();
        let mean = |metric| {
            let figures = results.figures(metric);
            let count = i64::try_from(figures.len()).ok()?;
            figures.iter().sum::<i64>().checked_div(count)
        };
        let runs = &results.runs;
        let not_valid = results.not_valid().count();
        let kept = results.most_telling();
        Self {
            name: results.plan.name.clone(),
            mode: trial.mode.clone(),
            fault: trial.case.clone(),
            trial: results.plan.to_toml(),
            seeds: runs.iter().map(|run| run.seed).collect(),
            kept: kept.map_or(results.plan.seed, |run| run.seed),
            not_valid,
            why: results.not_valid().next().and_then(|run| run.why.clone()),
            unequal: runs
                .iter()
                .filter(|run| run.recovery.equal == Some(false))
                .count(),
            write_p50_us: results.median(Metric::WriteP50Us),
            write_p99_us: results.median(Metric::WriteP99Us),
            writable_permille: mean(Metric::WritablePermille),
            before_permille: mean(Metric::WritableBeforePermille),
            during_permille: mean(Metric::WritableDuringPermille),
            after_permille: mean(Metric::WritableAfterPermille),
            acknowledged: results.sum(Metric::Acknowledged),
            lost: results.sum(Metric::Lost),
            reads: results.sum(Metric::ReadsJudged),
            stale_reads: results.sum(Metric::StaleReads),
            as_expected: not_valid == 0
                && !runs.is_empty()
                && claims.iter().all(|claim| claim.as_expected),
            note: trial.note.clone(),
            claims,
        }
    }

    /// The refuted claims, a line each, and the cost of writes.
    fn in_short(&self) -> String {
        let seeds = self.seeds.len();
        let refuted = self.claims.iter().filter(|claim| claim.violated > 0);
        let refuted = refuted.map(|claim| match seeds {
            1 => refuted_word(claim.claim),
            _ => format!("{} {}/{seeds}", refuted_word(claim.claim), claim.violated),
        });
        let mut lines: Vec<String> = refuted.collect();
        if lines.is_empty() {
            lines.push("all held".into());
        }
        if self.not_valid > 0 {
            lines.push(format!("not valid {}", self.not_valid));
        }
        if !self.as_expected {
            lines[0].insert_str(0, "✗ ");
        }
        lines.push(format!(
            "{}/{} ms",
            ms(self.write_p50_us),
            ms(self.write_p99_us)
        ));
        let share = self.during_permille.or(self.writable_permille);
        lines.push(format!("writable {}\n", percent(share)));
        lines.join("\n")
    }

    /// A letter for each refuted claim.
    fn in_letters(&self) -> String {
        let refuted = self.claims.iter().filter(|claim| claim.violated > 0);
        let letters = refuted.map(|claim| match claim.claim.as_str() {
            "no-lost-writes" => 'L',
            "no-stale-reads" => 'S',
            "linearizable" => 'N',
            "convergence" => 'D',
            _ => 'X',
        });
        let letters: String = letters.collect();
        let unexpected = if self.as_expected { "" } else { "✗ " };
        match letters.as_str() {
            "" if self.not_valid > 0 => "! not valid".into(),
            "" => format!("{unexpected}✓"),
            letters => format!("{unexpected}{letters}"),
        }
    }

    /// The cell as the page shows it; its run has the name of the cell.
    fn square(&self) -> Square {
        let refuted = self.claims.iter().filter(|claim| claim.violated > 0);
        let refuted = refuted.map(|claim| claim.claim.as_str());
        let mut results = grid::results(refuted, self.lost, self.stale_reads);
        let colour = match results.as_slice() {
            _ if self.lost > 0 => Colour::Lost,
            [_, ..] => Colour::Refuted,
            [] if self.not_valid > 0 => Colour::Open,
            [] => Colour::Held,
        };
        if results.is_empty() {
            let word = if self.not_valid > 0 {
                "not valid"
            } else {
                "all claims held"
            };
            results.push(word.into());
        }
        let share = self.during_permille.or(self.writable_permille);
        let (p99, writable) = (ms(self.write_p99_us), percent(share));
        Square {
            mode: self.mode.clone(),
            fault: self.fault.replace('-', " "),
            colour,
            results,
            cost: format!("p99 {p99} ms, writable {writable}"),
            link: None,
            lost: self.lost,
            is_safe: self.not_valid == 0
                && self.claims.iter().any(|claim| {
                    claim.claim == Claim::NO_LOST_WRITES
                        && claim.held > 0
                        && claim.violated + claim.undecided == 0
                }),
            acknowledged: self.acknowledged,
            write_p50_us: self.write_p50_us,
        }
    }

    /// The row of the table that has everything.
    fn row(&self) -> Vec<String> {
        let claims = self.claims.iter().map(|claim| {
            let sign = if claim.as_expected { "" } else { "✗ " };
            let verdicts = match (claim.violated, claim.undecided) {
                (0, 0) => "held".to_owned(),
                (violated, 0) => format!("violated {violated}/{}", self.seeds.len()),
                (violated, open) => format!("violated {violated}, undecided {open}"),
            };
            format!(
                "{sign}{}: {verdicts} ({})",
                claim.claim,
                word(claim.expected)
            )
        });
        let of = |part, all| format!("{} of {}", thousands(part), thousands(all));
        vec![
            self.mode.clone(),
            self.fault.clone(),
            claims.collect::<Vec<_>>().join("; "),
            ms(self.write_p50_us),
            ms(self.write_p99_us),
            percent(self.before_permille.or(self.writable_permille)),
            percent(self.during_permille),
            percent(self.after_permille),
            of(self.lost, self.acknowledged),
            of(self.stale_reads, self.reads),
            if self.as_expected { "yes" } else { "no" }.to_owned(),
        ]
    }
}

/// The table of modes and faults, in short: with a letter for each refuted claim where the terminal
/// is too narrow for words.
pub(crate) fn grid(trials: &[Trial], cells: &[Cell], width: usize, charset: Charset) -> String {
    let table = grid_of(trials, cells, charset, Cell::in_short);
    if table.lines().all(|line| line.chars().count() <= width) {
        return table;
    }
    let table = grid_of(trials, cells, charset, Cell::in_letters);
    format!(
        "{table}\n\n  L lost writes, S stale reads, N not linearizable, D nodes differ, X another claim"
    )
}

fn grid_of(
    trials: &[Trial],
    cells: &[Cell],
    charset: Charset,
    shown: fn(&Cell) -> String,
) -> String {
    let (mut modes, mut faults): (Vec<&str>, Vec<(&str, &str)>) = (Vec::new(), Vec::new());
    for trial in trials {
        let label = trial.plan.label.as_ref().map_or("", |label| &label.fault);
        let fault = (trial.case.as_str(), label);
        if !cells.iter().any(|cell| cell.name == trial.plan.name) {
            continue;
        }
        if !modes.contains(&trial.mode.as_str()) {
            modes.push(&trial.mode);
        }
        if !faults.contains(&fault) {
            faults.push(fault);
        }
    }
    let row = |mode: &&str| {
        let cells = faults.iter().map(|(fault, _)| {
            let mut cells = cells.iter();
            let cell = cells.find(|cell| cell.mode == *mode && cell.fault == *fault);
            cell.map_or_else(|| "-".to_owned(), shown)
        });
        std::iter::once((*mode).to_owned()).chain(cells).collect()
    };
    let rows: Vec<Vec<String>> = modes.iter().map(row).collect();
    // Two short lines instead of a long one.
    let faults = faults.iter().map(|(_, label)| label.replacen(' ', "\n", 1));
    let head: Vec<String> = std::iter::once("mode".to_owned()).chain(faults).collect();
    let head: Vec<&str> = head.iter().map(String::as_str).collect();
    render(&head, &rows, charset)
}

/// The cells that are not as expected, and the notes.
pub(crate) fn notes(cells: &[Cell]) -> Vec<String> {
    let unmet = cells.iter().filter(|cell| !cell.as_expected).map(|cell| {
        let claims = cell.claims.iter().filter(|claim| !claim.as_expected);
        let claims = claims.map(|claim| {
            format!(
                "{} must be {}, and was violated with {} and undecided with {} of {} seeds",
                claim.claim,
                word(claim.expected),
                claim.violated,
                claim.undecided,
                cell.seeds.len()
            )
        });
        let why = cell
            .why
            .iter()
            .map(|why| format!("a run is not valid: {why}"));
        let reasons: Vec<String> = claims.chain(why).collect();
        format!("{} is not as expected: {}.", cell.name, reasons.join("; "))
    });
    // Several cells can have the same note.
    let mut noted: Vec<(&str, Vec<&str>)> = Vec::new();
    for cell in cells {
        let Some(note) = cell.note.as_deref() else {
            continue;
        };
        match noted.iter_mut().find(|(other, _)| *other == note) {
            Some((_, names)) => names.push(&cell.name),
            None => noted.push((note, vec![&cell.name])),
        }
    }
    let noted = noted
        .iter()
        .map(|(note, names)| format!("{}: {note}", names.join(", ")));
    unmet.chain(noted).collect()
}

/// The page of all cells, and its table as a picture.
pub(crate) fn page(cells: &[Cell], about: &str, command: &str) -> (String, String) {
    let squares: Vec<Square> = cells.iter().map(Cell::square).collect();
    (
        pages::matrix(&squares, about, command, &document(cells)),
        grid::picture(&squares),
    )
}

/// Everything about all cells.
pub(crate) fn document(cells: &[Cell]) -> Document {
    let introduction = "\"violated n/m\" means: with n of m seeds. A claim that must hold must hold \
        with every seed. A claim that must be violated must be refuted with at least one. \"any\" means \
        that the mode permits both. Latencies are those of acknowledged writes, the median over the \
        seeds. \"writable\" is the share of the time in which writes were accepted, without gaps of \
        250 ms and more.";
    let head = vec![
        "mode",
        "fault",
        "verdicts (expected)",
        "write p50 ms",
        "p99 ms",
        "writable before",
        "during",
        "after",
        "writes lost",
        "stale reads",
        "as expected",
    ];
    Document {
        title: "Modes and faults".into(),
        introduction: vec![introduction.into()],
        tables: vec![Table {
            title: "",
            head,
            rows: cells.iter().map(Cell::row).collect(),
        }],
        notes: notes(cells),
    }
}

/// How a cell calls a refuted claim.
fn refuted_word(claim: Claim) -> String {
    match claim.as_str() {
        "linearizable" => "not lin".into(),
        "no-lost-writes" => "lost".into(),
        "no-stale-reads" => "stale".into(),
        "convergence" => "diverged".into(),
        other => format!("no {other}"),
    }
}

/// Microseconds as milliseconds.
pub(crate) fn ms(us: Option<i64>) -> String {
    match us {
        None => "-".to_owned(),
        Some(us) if us < 9_950 => format!("{:.1}", us as f64 / 1_000.0),
        Some(us) => format!("{:.0}", us as f64 / 1_000.0),
    }
}

fn percent(permille: Option<i64>) -> String {
    permille.map_or_else(|| "-".to_owned(), |p| format!("{:.0} %", p as f64 / 10.0))
}
