//! The subcommands, one file each: flags, and what they print.

pub(crate) mod check;
pub(crate) mod ci;
pub(crate) mod clean;
pub(crate) mod convert;
pub(crate) mod diff;
pub(crate) mod doctor;
pub(crate) mod drill;
pub(crate) mod explain;
pub(crate) mod export;
pub(crate) mod heal;
pub mod image;
pub(crate) mod init;
mod labs;
pub(crate) mod ledger;
pub(crate) mod levels;
pub(crate) mod list;
pub(crate) mod matrix;
pub(crate) mod merge;
mod options;
pub(crate) mod pack;
pub(crate) mod plan;
pub(crate) mod probe;
pub(crate) mod prune;
pub(crate) mod quorum;
pub(crate) mod ranges;
pub(crate) mod reading;
pub(crate) mod received;
mod repeat;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod runs;
pub(crate) mod schema;
pub(crate) mod selftest;
pub(crate) mod serve;
pub(crate) mod show;
pub(crate) mod shrink;
pub(crate) mod sim;
pub(crate) mod trend;
mod trials;
pub(crate) mod verify;

use std::path::{Path, PathBuf};

use clap::ValueEnum;

use crate::exit::Refused;
use crate::report::account::Account;
use crate::report::campaign::{self, AnyVerdict, CampaignVerdict};
use crate::report::catalogue;
use crate::report::escape::is_hidden;
use crate::report::html::REPORT;
use crate::report::recorded::Recorded;
use crate::report::set::Set;
use crate::report::table::{Charset, plain, render_within};
use crate::report::terminal;
use crate::report::verdict::RunVerdict;
use crate::report::verdict::word::Word;
use crate::run::live::HeldLog;
use crate::store::{self, HISTORY, PLAN, VERDICT};

impl From<crate::trial::PlanError> for Refused {
    fn from(error: crate::trial::PlanError) -> Self {
        Self::usage(error.to_string())
    }
}

/// The terminal, as commands use it.
#[derive(Clone, Debug)]
pub(crate) struct Console {
    /// The name under which this program was called, for commands that can be copied.
    pub program: String,
    /// Columns of the terminal.
    pub width: usize,
    /// The characters that may be printed.
    pub charset: Charset,
    /// Whether the terminal cannot redraw a line.
    pub is_dumb: bool,
    /// Whether a run ends with all its details, in place of the summary.
    pub is_verbose: bool,
    /// Prints a result.
    pub stdout: fn(&str),
    /// Prints a warning or an error.
    pub stderr: fn(&str),
    /// The log, while the live screen is shown.
    pub held_log: Option<HeldLog>,
    /// What must be asked before anything is executed.
    pub question: std::sync::Arc<received::Question>,
}

impl Console {
    /// Prints a result.
    pub(crate) fn print(&self, text: &str) {
        (self.stdout)(text);
    }

    /// A table that is not wider than the terminal.
    pub(crate) fn table(&self, head: &[&str], rows: &[Vec<String>]) -> String {
        render_within(head, rows, self.width, self.charset)
    }

    /// A text that is not wider than the terminal, without a line end after its last line.
    pub(crate) fn folded(&self, text: &str) -> String {
        terminal::fold(text, self.width).trim_end().to_owned()
    }

    /// Prints a warning or an error.
    pub(crate) fn warn(&self, text: &str) {
        (self.stderr)(text);
    }

    /// Prints the log that was held back, after the live screen has ended.
    pub(crate) fn release(&self) {
        let held = self
            .held_log
            .as_ref()
            .map(HeldLog::take)
            .unwrap_or_default();
        if !held.is_empty() {
            self.warn(String::from_utf8_lossy(&held).trim_end());
        }
    }
}

/// What is printed on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Words and tables.
    Human,
    /// Exactly verdict.json.
    Json,
}

/// JSON as in files, with the characters escaped that a terminal or a build server would interpret.
pub(crate) fn json(value: &impl serde::Serialize) -> String {
    let text = serde_json::to_string_pretty(value).expect("verdicts have a form in JSON");
    escaped(&text)
}

/// As [`json`], in one line.
pub(crate) fn json_line(value: &impl serde::Serialize) -> String {
    escaped(&serde_json::to_string(value).expect("verdicts have a form in JSON"))
}

/// Such characters occur only in the strings of a JSON text.
fn escaped(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && is_hidden(c) {
            let units = c.encode_utf16(&mut [0; 2]).to_vec();
            out.extend(units.iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            out.push(c);
        }
    }
    out.replace("##", "#\\u0023")
}

/// The directory of a run: as named, or of that name below `runs`.
pub(crate) fn run_directory(named: &Path, runs: &Path) -> Result<PathBuf, Refused> {
    let below = runs.join(named);
    let found = [named.to_owned(), below]
        .into_iter()
        .find(|path| path.is_dir());
    if let Some(directory) = &found {
        campaign::refuse_newer(directory).map_err(Refused::not_valid)?;
    }
    found.ok_or_else(|| {
        let (named, runs) = (named.display(), runs.display());
        Refused::usage(format!(
            "there is no run {named}, neither here nor in {runs}; `schism runs` lists them"
        ))
    })
}

/// What a command that reads runs has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// The directory of one run.
    Run(PathBuf),
    /// The directory of a campaign, and those of its runs, in order of their names.
    Campaign(PathBuf, Vec<PathBuf>),
}

/// Finds a run or a campaign as [`run_directory`] does.
pub(crate) fn find_recorded(named: &Path, runs: &Path) -> Result<Found, Refused> {
    let directory = run_directory(named, runs)?;
    let found = runs_in(&directory);
    if found.first() == Some(&directory) {
        return Ok(Found::Run(directory));
    }
    if !found.is_empty() {
        return Ok(Found::Campaign(directory, found));
    }
    if [HISTORY, VERDICT]
        .iter()
        .any(|file| directory.join(file).exists())
    {
        return Ok(Found::Run(directory));
    }
    let files = store::entries(&directory);
    let names = files.iter().take(5).filter_map(|file| file.file_name());
    let files = Vec::from_iter(names.map(|name| name.to_string_lossy()));
    let holds = match files.as_slice() {
        [] => "is empty".to_owned(),
        files => format!("holds no run, only {}", files.join(", ")),
    };
    Err(Refused::usage(format!(
        "{} {holds}; `schism runs` lists the others",
        named.display()
    )))
}

/// The directory of one run, for a command that reads no more than one; `command` makes the
/// command for a run of that name.
pub(crate) fn one_run(
    named: &Path,
    runs: &Path,
    command: impl Fn(&str) -> String,
) -> Result<PathBuf, Refused> {
    let found = match find_recorded(named, runs)? {
        Found::Run(directory) => return Ok(directory),
        Found::Campaign(_, found) => found,
    };
    let has_findings = |run: &&PathBuf| catalogue::entry(run).is_some_and(|entry| entry.found > 0);
    let with_findings: Vec<&PathBuf> = found.iter().filter(has_findings).collect();
    let example = with_findings.first().copied().unwrap_or(&found[0]);
    let example = named.join(example.file_name().unwrap_or_default());
    Err(Refused::usage(format!(
        "{} is a campaign of {} runs, {} of them with findings. Name one:\n  {}",
        named.display(),
        found.len(),
        with_findings.len(),
        command(&example.display().to_string())
    )))
}

/// The text under the table of a campaign.
pub(crate) fn campaign_end(
    verdict: &CampaignVerdict,
    exit_code: u8,
    directory: &Path,
    console: &Console,
) -> String {
    let missing = verdict.why.as_deref();
    let pages = [REPORT, matrix::PAGE].map(|page| directory.join(page));
    let page = pages.iter().find(|page| page.exists());
    let commands = campaign_commands(directory, console);
    let end = terminal::closing(page.map(PathBuf::as_path), &commands);
    terminal::campaign_end(&verdict.runs, missing, exit_code)
        + &terminal::fold(&verdict.checklist.text(), console.width)
        + &end
}

/// The story of a run's leading finding, and what to change.
fn story(run: &Path, console: &Console) -> Option<String> {
    let run = Recorded::read(run);
    let account = Account::lead(&run)?;
    let steps = crate::report::describe::next_steps(&run.verdict, Some(&account));
    let steps = String::from_iter(steps.iter().map(|(what, step)| terminal::line(what, step)));
    let text = format!(
        "{}\n{}",
        account.text(&run, 0, console.width),
        terminal::fold(&steps, console.width)
    );
    Some(plain(&text, console.charset))
}

/// That of the first run that fails a campaign, since its table gives no cause.
fn first_violation(runs: &[RunVerdict], directory: &Path, console: &Console) -> Option<String> {
    let run = runs.iter().find(|run| run.word() == Word::Violated)?;
    let name = campaign::directory_in(directory, run);
    let text = story(&directory.join(&name), console)?;
    Some(format!(
        "{}:\n{}\n\n",
        crate::report::escape::one_line(&name),
        text.trim_end()
    ))
}

/// The result of standard trials. `more` follows the answer.
fn set_summary(
    set: &Set<'_>,
    doubts: &[String],
    more: &str,
    missing: Option<&str>,
    console: &Console,
) -> String {
    let page = set.directory.join(REPORT);
    let answer = set.answer(doubts, &console.program, console.width, console.charset)
        + more
        + &String::from_iter(missing.map(|why| terminal::line("missing", why)))
        + &terminal::closing(page.exists().then_some(&page), &[]);
    let text = terminal::in_reading_order(answer, set.details(console.width), console.width);
    plain(text.trim_end(), console.charset)
}

/// The commands that judge all runs of a campaign and run them again.
pub(crate) fn campaign_commands(directory: &Path, console: &Console) -> [String; 2] {
    let (program, place) = (
        &console.program,
        crate::hosts::remote::quote(&directory.to_string_lossy()),
    );
    [
        format!("{program} check {place}"),
        format!("{program} run {place}/*/{PLAN}"),
    ]
}

/// The verdict in the directory of a run.
pub(crate) fn verdict_in(run: &Path) -> Result<RunVerdict, Refused> {
    match campaign::read(run) {
        Ok(AnyVerdict::Run(verdict)) => Ok(*verdict),
        Ok(AnyVerdict::Campaign(_)) => Err("it is the verdict of a campaign".to_owned()),
        Err(error) => Err(error),
    }
    .map_err(|error| Refused::failed(format!("read {}: {error}", run.join(VERDICT).display())))
}

/// The runs in a directory: itself, or those of a campaign, in order of their names.
pub(crate) fn runs_in(directory: &Path) -> Vec<PathBuf> {
    if directory.join(PLAN).exists() {
        return vec![directory.to_owned()];
    }
    let mut runs = store::entries(directory);
    runs.retain(|path| path.join(PLAN).exists());
    // Searches up to 0.4.0 stored a run without faults, which comes after their findings.
    let is_calibration = |run: &PathBuf| {
        run.file_name()
            .is_some_and(|name| name.to_string_lossy().starts_with("calibration"))
    };
    runs.sort_by_key(is_calibration);
    runs
}
