//! `schism ci`: a run for a build server: JUnit, a summary, annotations, outputs, and an exit code
//! that takes known findings into account.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use clap::Args;

use super::{Console, Refused, run_directory, runs_in};
use crate::report::account::Account;
use crate::report::campaign::{missing_runs, worse};
use crate::report::escape::{lines, output};
use crate::report::html::verdict_of_ci;
use crate::report::junit::{self, Suite};
use crate::report::known::KnownFile;
use crate::report::markdown::{self, Context};
use crate::report::recorded::Recorded;
use crate::report::set::Set;
use crate::report::set::brief::Style;
use crate::report::table::{Charset, plain};
use crate::report::verdict::decision::Terms;
use crate::report::verdict::word::Word;
use crate::report::verdict::{Finding, RunVerdict, Status};
use crate::report::{ci, conditions, describe, terminal};
use crate::store;
use crate::trial::checklist::{Checklist, State};
use crate::trial::expect::Wanted;

/// Flags of `schism ci`.
#[derive(Debug, Args)]
pub(crate) struct CiArgs {
    /// A run or a campaign: its directory, or its name below --runs.
    #[arg(default_value = "latest")]
    pub run: PathBuf,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// An earlier run or campaign, to tell new findings from ongoing ones.
    #[arg(long)]
    pub previous: Option<PathBuf>,
    /// A file of known findings: they do not fail a build until they expire.
    #[arg(long)]
    pub known: Option<PathBuf>,
    /// A claim that must hold, or an anomaly that must be found. Nothing else then decides the exit code.
    #[arg(long, value_name = "CLAIM|ANOMALY")]
    pub expect: Vec<Wanted>,
    /// How an undecided claim is reported.
    #[arg(long, default_value = "skip")]
    pub undecided: OnUndecided,
}

/// How an undecided claim is reported to a build server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum OnUndecided {
    /// A skipped test, and exit code 2.
    Skip,
    /// An error, and exit code 2.
    Fail,
    /// A skipped test, and no failure.
    Pass,
}

/// What GitHub reads, if the program runs there.
#[derive(Clone, Debug, Default)]
pub(crate) struct GitHub {
    /// Whether it reads annotations.
    pub actions: bool,
    /// The file for the summary of the step.
    pub summary: Option<PathBuf>,
    /// The file for the outputs of the step.
    pub output: Option<PathBuf>,
}

/// Writes junit.xml and summary.md beside the verdict, and the files for GitHub; returns the text
/// to print and the exit code.
pub(crate) fn run(
    args: &CiArgs,
    github: &GitHub,
    console: &Console,
) -> Result<(String, u8), Refused> {
    let charset = console.charset;
    let directory = run_directory(&args.run, &args.runs)?;
    let runs = runs_in(&directory);
    let missing = missing_runs(&directory);
    let place = directory.display();
    if runs.is_empty() {
        let why = missing.map_or_else(String::new, |why| format!(": {why}"));
        return Err(Refused::not_valid(format!("{place} holds no run{why}")));
    }
    let mut context = context(args)?;
    let (mut text, mut summary, mut failing) = (String::new(), String::new(), Vec::new());
    let mut warnings = Vec::new();
    for warning in context.known.migrate(&runs) {
        warnings.push(("known bugs".to_owned(), warning));
    }
    let of_known = String::from_iter(
        warnings
            .iter()
            .map(|(_, warning)| format!("warning: {warning}\n")),
    );
    let (mut worst, mut fine, mut findings) = (0, 0, 0);
    // The status of the run that decides the exit code.
    let mut decisive = None;
    let mut suites = junit::Suites::new(args.undecided == OnUndecided::Fail);
    if let Some(why) = &missing {
        decisive = Some(Status::NotValid);
        worst = Status::NotValid.exit_code();
        text += &format!("runs are missing: {why}   exit {worst}\n");
        failing.push(("runs are missing".to_owned(), why.clone()));
        let why = format!("runs are missing: {why}");
        let verdict = add_whole(
            &mut suites,
            ("missing-runs", Status::NotValid, why),
            &directory,
        );
        summary += &markdown::run(&verdict, &context, |_| String::new());
    }
    let mut result = String::new();
    // Only rows of all runs are kept: a campaign may have thousands.
    let mut rows: Vec<RunVerdict> = Vec::with_capacity(runs.len());
    for run in &runs {
        let mut run = Recorded::read(run);
        run.verdict.apply(terms(args, &context));
        let verdict = &run.verdict;
        let decision = verdict.decision();
        let is_notable = decision.word == Word::Skipped
            || decision.word.passes() && decision.symptoms().next().is_some();
        let warning = is_notable.then(|| describe::headline(verdict));
        let (code, sentences) = (decision.code(), reasons(&run, &context));
        result = decision.sentence();
        verdict_of_ci::put(&run.directory, &result)?;
        fine += usize::from(code == 0);
        // Of a campaign the table has the runs that are fine.
        if runs.len() == 1 || code != 0 || is_notable {
            summary += &markdown::run(verdict, &context, |finding| describe(&run, finding));
        }
        if decisive.is_none() || worse(worst, code) != worst {
            decisive = Some(verdict.status);
        }
        worst = worse(worst, code);
        findings += verdict.findings.len();
        text += &format!(
            "{}  {}   exit {code}\n",
            verdict.word().as_str(),
            verdict.name
        );
        for (title, sentence) in &sentences {
            text += &format!("  {title}: {sentence}\n");
        }
        failing.extend(sentences);
        if let Some(warning) = warning {
            text += &format!("  warning: {warning}\n");
            warnings.push((verdict.name.clone(), warning));
        }
        let suite = Suite {
            verdict,
            decision: &decision,
            system: run.planned("system").unwrap_or_else(|| "system".into()),
            workload: (run.planned("load.workload")).unwrap_or_else(|| "workload".into()),
            seconds: run.length() as f64 / 1e9,
            directory: run.directory.display().to_string(),
        };
        suites.add(&suite, |finding| describe(&run, finding) + "\n");
        rows.push(run.verdict.row());
    }
    let warned = warnings.len();
    let checklist = Checklist::of(&directory, &rows);
    let may_be_open = worst != 0 || !args.expect.is_empty() || args.undecided == OnUndecided::Pass;
    let unchecked = checklist
        .unchecked()
        .filter(|_| !may_be_open)
        .map(|names| format!("nothing checked the {names}"));
    if let Some(why) = &unchecked {
        (worst, decisive) = (Status::Undecided.exit_code(), Some(Status::Undecided));
        text += &format!("{}  checklist   exit {worst}\n", Word::Undecided.as_str());
        add_whole(
            &mut suites,
            ("checklist", Status::Undecided, why.clone()),
            &directory,
        );
    }
    text += &checklist.text();
    summary += &markdown::checklist(&checklist);
    for (state, entries) in checklist.lines() {
        match state {
            State::Open if unchecked.is_some() => failing.push((state.to_string(), entries)),
            State::Open | State::Waived => warnings.push((state.to_string(), entries)),
            State::Skipped | State::Checked => {}
        }
    }
    if !console.is_verbose {
        text = terminal::fold(&text, console.width);
    }
    if let Some(set) = Set::of(&directory, &rows, worst) {
        let style = Style {
            program: &console.program,
            width: console.width,
            charset,
            state: &|fingerprint| context.state(fingerprint),
        };
        let (title, body) = of_set(&set, missing.as_deref(), &context, &style);
        // One run has room for its proofs.
        let details = match rows.len() {
            1 => format!("<details><summary>Claims and proofs</summary>\n\n{summary}</details>\n"),
            _ => markdown::checklist(&checklist),
        };
        summary = markdown::set(&title, &body) + &details;
        if !console.is_verbose {
            text = format!("{title}\n{body}");
        }
        // The same bug fails many trials.
        let mut titles = BTreeSet::new();
        failing.retain(|(title, _)| rows.len() == 1 || titles.insert(title.clone()));
    } else if rows.len() > 1 {
        let table = terminal::campaign(&rows, 120, Charset::Unicode);
        summary.insert_str(
            0,
            &markdown::campaign(fine, warned, rows.len(), unchecked.is_some(), &table),
        );
    }
    if runs[0] != directory || unchecked.is_some() {
        let word = if worst == 0 { "Passed" } else { "Failed" };
        let missing = String::from_iter(
            missing
                .as_ref()
                .map(|_| ", and runs are missing".to_owned())
                .or(unchecked.map(|why| format!(", but {why}"))),
        );
        result = format!(
            "{word}, exit {worst}: {fine} of {} runs passed{missing}.",
            rows.len()
        );
        verdict_of_ci::put(&directory, &result)?;
    }
    summary.extend(
        of_known
            .lines()
            .map(|line| format!("\n{}\n", markdown::line(line))),
    );
    let below_title = summary.find('\n').unwrap_or(0);
    summary.insert_str(below_title, &format!("\n\n**{}**", markdown::line(&result)));
    let junit = suites.into_text();
    for (name, text) in [("junit.xml", &junit), ("summary.md", &summary)] {
        store::write_file(&directory.join(name), text.as_bytes())?;
    }
    if let Some(file) = &github.summary {
        append(file, markdown::shortened(&summary))?;
    }
    if let Some(file) = &github.output {
        let status = decisive.unwrap_or(Status::NotValid);
        append(
            file,
            &ci::outputs(status, findings, &place.to_string(), worst),
        )?;
    }
    let mut text = output(&lines(&(of_known + &text))).into_owned();
    if github.actions {
        let annotations = [("error", failing), ("warning", warnings)]
            .map(|(level, all)| ci::annotations(level, &rows[0].name, &all))
            .concat();
        write!(text, "\n{}", annotations.join("\n")).expect("a string takes all text");
    }
    Ok((plain(text.trim_end(), charset), worst))
}

/// Returns the first line of the summary of a run or of standard trials, and the rest. It names every bug, since a list of known ones needs them.
fn of_set(
    set: &Set<'_>,
    missing: Option<&str>,
    context: &Context,
    style: &Style<'_>,
) -> (String, String) {
    let others = set.found.iter().zip(1..).skip(set.in_blocks().len());
    let mut lines = set.body(&[], style);
    lines.extend(others.clone().next().map(|_| "\nFurther findings:".into()));
    lines.extend(others.flat_map(|(found, number)| found.title(number, style)));
    let mut gone = BTreeSet::from_iter(context.previous.iter().flatten());
    gone.retain(|print| set.found.iter().all(|one| one.bug.fingerprint != **print));
    lines.extend(
        gone.iter()
            .map(|print| format!("  The bug {print} of the previous run did not occur.")),
    );
    lines.extend(set.links(missing, style));
    (set.title(), lines.join("\n"))
}

/// Adds a test that is about the campaign as a whole.
fn add_whole(
    suites: &mut junit::Suites,
    (name, status, why): (&str, Status, String),
    directory: &Path,
) -> RunVerdict {
    let verdict = RunVerdict {
        name: name.to_owned(),
        status,
        exit_code: status.exit_code(),
        why: Some(why),
        ..RunVerdict::default()
    };
    let suite = Suite {
        verdict: &verdict,
        decision: &verdict.decide(&Terms::default()),
        system: "schism".to_owned(),
        workload: "campaign".to_owned(),
        seconds: 0.0,
        directory: directory.display().to_string(),
    };
    suites.add(&suite, |_| String::new());
    verdict
}

fn describe(run: &Recorded, finding: &Finding) -> String {
    terminal::proof(run, finding, 120, Charset::Unicode)
}

fn append(file: &PathBuf, text: &str) -> Result<(), Refused> {
    let opened = OpenOptions::new().create(true).append(true).open(file);
    opened
        .and_then(|mut opened| opened.write_all(text.as_bytes()))
        .map_err(|error| Refused::failed(format!("write {}: {error}", file.display())))
}

fn context(args: &CiArgs) -> Result<Context, Refused> {
    let previous = match &args.previous {
        None => None,
        Some(previous) => {
            let runs = runs_in(&run_directory(previous, &args.runs)?).into_iter();
            let verdicts = runs.map(|run| Recorded::read(&run).verdict);
            let bugs = verdicts.flat_map(|run| [run.bugs(), run.proven_bugs()].concat());
            Some(bugs.map(|bug| bug.fingerprint).collect())
        }
    };
    Ok(Context {
        known: KnownFile::load(args.known.as_deref()).map_err(Refused::usage)?,
        today: store::utc_stamp(SystemTime::now())[..10].to_owned(),
        previous,
    })
}

fn terms(args: &CiArgs, context: &Context) -> Terms {
    Terms {
        known: context.known.current(&context.today),
        passes_undecided: args.undecided == OnUndecided::Pass,
        ..Terms::expecting(&args.expect)
    }
}

/// Why a run fails: titles and sentences, one for each bug.
fn reasons(run: &Recorded, context: &Context) -> Vec<(String, String)> {
    let (verdict, proven) = (&run.verdict, run.verdict.proven_in(&run.directory));
    if proven != run.directory {
        let mut control = Recorded::read(&proven);
        control.verdict.apply(verdict.terms());
        return reasons(&control, context);
    }
    let (mut bugs, mut reasons) = (verdict.bugs(), Vec::new());
    for test in verdict.decision().failing() {
        if test.findings.is_empty() {
            reasons.push((verdict.name.clone(), test.why.clone()));
        }
        bugs.retain(|bug| {
            let Some(first) = test
                .findings
                .iter()
                .find(|one| bug.findings.contains(&one.id))
            else {
                return true;
            };
            let (print, state) = (&bug.fingerprint, context.state(&bug.fingerprint));
            let story = Account::of(run, first).sentences();
            reasons.push((
                format!("{}: {}", test.name, bug.name()),
                format!(
                    "{}, fingerprint {print}{state}",
                    story.trim_end_matches('.')
                ),
            ));
            false
        });
    }
    let steps = conditions::settling_steps(verdict).into_iter();
    reasons.extend(steps.map(|(title, step)| (title.to_owned(), step)));
    reasons
}
