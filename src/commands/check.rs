//! `schism check`: judges recorded histories, of schism and of other programs.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use checkers::calls::Assumption;
use checkers::history::Value;
use checkers::model::{Known, UnknownModel};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};

use super::reading::{ReadingArgs, literal};
use super::{
    Console, Format, Found, Refused, campaign_end, find_recorded, json, json_line, verdict_in,
};
use crate::judge::{self, CheckResult};
use crate::report::campaign::{WHOLE_RUNS, missing_runs, summarise, worse};
use crate::report::html;
use crate::report::recorded::Recorded;
use crate::report::table::plain;
use crate::report::terminal;
use crate::report::verdict::Status;
use crate::report::verdict::decision::Terms;
use crate::store::{self, PLAN};
use crate::suggest;
use crate::trial::claim::Claim;
use crate::trial::expect::Wanted;

/// Flags of `schism check`.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// A history file, compressed or not, or - for standard input. The formats include JSON Lines,
    /// CSV, and those of Jepsen and Porcupine. It can also be the directory of a Jepsen test, or a
    /// run or campaign, given by its directory or its name below --runs.
    #[arg(required = true)]
    pub what: Vec<PathBuf>,
    /// Check the files as one history, as when each client has written its own. They need one clock.
    #[arg(long)]
    pub join: bool,
    /// Check each file on its own, even if the files look like the parts of one history.
    #[arg(long, conflicts_with = "join")]
    pub separate: bool,
    /// Check what a file has as if it were the whole history, even if the file is cut off or a read has no start.
    #[arg(long)]
    pub partial: bool,
    /// Check only these claims. By default, a run gets all its claims, and another history gets
    /// linearizable, or a claim that fits its operations better. Some have settings:
    /// bank:total=100, locks:permits=3,ttl=10s; `schism list claims` has all.
    #[arg(long = "claim", value_name = "CLAIM")]
    pub claims: Vec<Claim>,
    /// The model of the objects, such as fifo-queue or semaphore:3. You need it only if the
    /// operations are ambiguous. `schism list models` has all.
    #[arg(long, value_parser = model_named)]
    pub model: Option<Known>,
    /// Check linearizability against your own model: a shell command that maps a state and an operation to the next states.
    #[arg(long, value_name = "CMD", conflicts_with_all = ["model", "claims", "initial", "certificate", "assume", "refusals"])]
    pub model_program: Option<String>,
    #[command(flatten)]
    pub reading: ReadingArgs,
    /// Leave out the operations of this name, if they change no data. Can be repeated.
    #[arg(long, value_name = "OPERATION", conflicts_with = "certificate")]
    pub ignore: Vec<String>,
    /// What registers held before the first call, such as 0, nil if they were absent, or unknown for whatever
    /// their first reads show. By default, schism infers it; in its own runs they are absent.
    #[arg(long, value_name = "VALUE", value_parser = |text: &str| Ok::<_, String>(literal(text)))]
    pub initial: Option<Value>,
    /// What a read that returned nil found: no value, or a value that was not recorded.
    #[arg(long, default_value = "absent")]
    pub nil: Nil,
    /// What a failed compare-and-set proves. By default it proves that the register had another value
    /// only if its error begins with the word mismatch. The value mismatch says that each failure
    /// proves this, and implies --model cas-register.
    #[arg(long, default_value = "nothing")]
    pub failed_cas: FailedCas,
    /// What schism may assume about the order of a register's versions in transactions: that no
    /// session sees it go back, that it follows real time, or that it is the order in which the
    /// transactions end in the history. Can be repeated.
    #[arg(long, value_name = "ASSUMPTION", value_parser = assumption())]
    pub assume: Vec<Assumption>,
    /// The time limit of the search, such as 10m. Claims without an answer by then are undecided.
    #[arg(long, default_value = "60s", value_parser = humantime_serde::re::humantime::parse_duration)]
    pub time: Duration,
    /// How much memory a search may use, such as 500MB or 4GiB.
    #[arg(long, default_value = "2GiB")]
    pub memory: bytesize::ByteSize,
    /// Search every object to the end. By default, the first contradiction ends the search.
    #[arg(long)]
    pub all: bool,
    /// Write the proof of the verdict here, for schism verify: a legal order, or a contradiction.
    #[arg(long, value_name = "FILE")]
    pub certificate: Option<PathBuf>,
    /// Write an HTML report.
    #[arg(long, value_name = "FILE")]
    pub page: Option<PathBuf>,
    /// A claim that must hold, or an anomaly that must be found, in every history. Nothing else
    /// then decides the exit code. schism checks the claims that this needs in addition to those of
    /// --claim, and all claims of a run.
    #[arg(long, value_name = "CLAIM|ANOMALY")]
    pub expect: Vec<Wanted>,
    /// What is printed on standard output.
    #[arg(long, default_value = "human")]
    pub format: Format,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// What a read of nil found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Nil {
    /// No value.
    Absent,
    /// A value that was not recorded.
    Unknown,
}

/// What a compare-and-set shows that failed without a reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FailedCas {
    /// Only that it did not happen.
    Nothing,
    /// That there was another value.
    Mismatch,
}

fn assumption() -> impl TypedValueParser<Value = Assumption> {
    let names = PossibleValuesParser::new(Assumption::ALL.map(Assumption::name));
    names.map(|name| {
        let mut all = Assumption::ALL.into_iter();
        all.find(|one| one.name() == name).expect("it is possible")
    })
}

fn model_named(name: &str) -> Result<Known, String> {
    name.parse().map_err(|error| match error {
        UnknownModel::Name(name) => suggest::unknown("model", &name, Known::ALL.map(Known::name)),
        UnknownModel::Permits => error.to_string(),
    })
}

/// Judges recordings and prints the verdicts: of one history a summary, of a campaign its table, of
/// several histories a line each. Returns the exit code.
pub(crate) fn run(args: &CheckArgs, console: &Console) -> Result<u8, Refused> {
    judge::memory::within_limits(|| check_all(args, console))
}

fn check_all(args: &CheckArgs, console: &Console) -> Result<u8, Refused> {
    if args.model_program.is_some() {
        args.reading.fields.refuse_rewritings("--model-program")?;
    }
    let is_open = !args.join && !args.separate && args.what.len() > 1;
    let is_one = args.join
        || is_open && are_files(args) && args.reading.check().may_belong_together(&args.what);
    let (histories, joined) = args.what.split_at(if is_one { 1 } else { args.what.len() });
    let of_one = [
        ("--certificate", args.certificate.is_some()),
        ("--page", args.page.is_some()),
    ];
    let of_one = of_one.into_iter().find(|(_, is_given)| *is_given);
    let refused = |flag| {
        let sentence = format!("{flag} is about one history; name one, or leave {flag} out");
        Err(Refused::usage(sentence))
    };
    if let Some((flag, _)) = of_one
        && histories.len() > 1
    {
        return refused(flag);
    }
    let found: Vec<Found> = histories.iter().map(|named| found(named, args)).collect();
    let what = match found.as_slice() {
        [Found::Run(what)] => what,
        [Found::Campaign(directory, runs)] => {
            return match of_one {
                Some((flag, _)) => refused(flag),
                None => Ok(campaign(args, directory, runs, console)),
            };
        }
        found => {
            let each = found.iter().flat_map(|found| match found {
                Found::Run(what) => std::slice::from_ref(what),
                Found::Campaign(_, runs) => runs,
            });
            let mut code = several(args, each, console);
            for found in found {
                if let Found::Campaign(directory, _) = found
                    && let Some(why) = missing_runs(directory)
                {
                    console.warn(&format!("{}: runs are missing: {why}", directory.display()));
                    code = worse(code, Status::NotValid.exit_code());
                }
            }
            return Ok(code);
        }
    };
    let mut result = check(args, what, joined, console)?;
    if let Some(file) = &args.certificate {
        write_certificate(&result, file, console)?;
    }
    if let (Some(page), Some(calls)) = (&args.page, result.calls.take()) {
        let verdict = result.verdict.clone();
        let recorded = match what.join(PLAN).is_file() {
            true => Recorded {
                verdict,
                ..Recorded::read(what)
            },
            false => Recorded::of_history(calls, verdict),
        };
        store::write_file(page, html::page(&recorded).as_bytes())?;
        console.warn(&format!("wrote {}", page.display()));
    }
    let (code, unmet) = result.verdict.expecting(&args.expect);
    match args.format {
        Format::Json => console.print(&json(&result.verdict)),
        Format::Human => {
            // The text names the exit code of the program.
            result.verdict.apply(Terms::expecting(&args.expect));
            console.print(&judge::summary(&result, console.width, console.charset));
        }
    }
    warn_of(&unmet, what, console);
    Ok(code)
}

fn are_files(args: &CheckArgs) -> bool {
    args.what.iter().all(|what| what.is_file())
}

/// A run or campaign of that name; a file is judged like a run.
fn found(named: &Path, args: &CheckArgs) -> Found {
    let is_directory = named.is_dir() || (!named.exists() && args.runs.join(named).is_dir());
    let found = is_directory.then(|| find_recorded(named, &args.runs).ok());
    found
        .flatten()
        .unwrap_or_else(|| Found::Run(named.to_owned()))
}

/// Judges the runs of a campaign by the expectations of their trials.
fn campaign(args: &CheckArgs, directory: &Path, runs: &[PathBuf], console: &Console) -> u8 {
    let (mut verdicts, mut missing, mut code) = (Vec::new(), missing_runs(directory), 0);
    for run in runs {
        match check(args, run, &[], console) {
            Ok(result) => {
                let (own, unmet) = result.verdict.expecting(&args.expect);
                warn_of(&unmet, run, console);
                code = worse(code, own);
                verdicts.push(match runs.len() > WHOLE_RUNS {
                    true => result.verdict.row(),
                    false => result.verdict,
                });
            }
            Err(refusal) => {
                missing.get_or_insert(refusal.sentence);
            }
        }
    }
    let judged = summarise(directory, verdicts, missing);
    if args.expect.is_empty() {
        code = worse(code, judged.checklist.word().code());
    }
    if judged.why.is_some() {
        code = worse(code, Status::NotValid.exit_code());
    }
    match args.format {
        Format::Json => console.print(&json(&judged)),
        Format::Human => {
            let table = terminal::campaign(&judged.runs, console.width, console.charset);
            let end = campaign_end(&judged, code, directory, console);
            console.print(&format!("{table}\n\n{}", end.trim_end()));
        }
    }
    code
}

fn several<'w>(args: &CheckArgs, each: impl Iterator<Item = &'w PathBuf>, console: &Console) -> u8 {
    let mut results = Vec::new();
    let mut code = 0;
    for what in each {
        let result = check(args, what, &[], console);
        match (&result, args.format) {
            // One verdict a line, as soon as it is there.
            (Ok(result), Format::Json) => console.print(&json_line(&result.verdict)),
            (Err(refusal), Format::Json) => console.warn(&refusal.sentence),
            (_, Format::Human) => {}
        }
        let (own, unmet) = match &result {
            Ok(result) => result.verdict.expecting(&args.expect),
            Err(_) => (Status::NotValid.exit_code(), Vec::new()),
        };
        warn_of(&unmet, what, console);
        code = worse(code, own);
        results.push((what.clone(), result));
    }
    if args.format == Format::Human {
        let table = judge::table(&results, console.width, console.charset);
        console.print(&plain(&table, console.charset));
        if are_files(args) && !args.separate {
            console.warn("each file was checked on its own; --join checks them as one history");
        }
    }
    code
}

/// Checks one history, which the files that are `joined` continue.
fn check(
    args: &CheckArgs,
    what: &Path,
    joined: &[PathBuf],
    console: &Console,
) -> Result<CheckResult, Refused> {
    let trusts_first_reads = args.initial == Some(Value::str("unknown"));
    let command = again(args, what, joined, &console.program);
    let begun = Instant::now();
    let mut result = judge::Check {
        claims: claims(args, what),
        model: model(args),
        initial: args.initial.clone().filter(|_| !trusts_first_reads),
        nil_is_unknown: args.nil == Nil::Unknown,
        failed_cas_is_mismatch: args.failed_cas == FailedCas::Mismatch,
        assume: args.assume.clone(),
        time: Some(args.time),
        memory: Some(args.memory.0.try_into().unwrap_or(usize::MAX)),
        all: args.all,
        certificate: args.certificate.is_some(),
        calls: args.page.is_some(),
        model_program: args.model_program.clone(),
        wanted: args.expect.iter().filter_map(Wanted::held).collect(),
        ignored: args.ignore.clone(),
        joined: joined.to_vec(),
        may_be_separate: !args.join && !joined.is_empty(),
        accepts_partial: args.partial,
        trusts_first_reads,
        command: command.clone(),
        ..args.reading.check()
    }
    .run(what)?;
    tracing::info!(
        "{}: read and checked in {:.3} s, {} MB of memory at the peak",
        what.display(),
        begun.elapsed().as_secs_f64(),
        judge::peak_megabytes()
    );
    result.verdict.reproduce = vec![command];
    // The recorded verdict has the command that runs it again.
    let recorded = verdict_in(what).ok();
    let run_again = recorded.and_then(|verdict| verdict.reproduce.into_iter().nth(1));
    result.verdict.reproduce.extend(run_again);
    Ok(result)
}

/// The model of --model, or the only one for which failed compare-and-sets matter.
fn model(args: &CheckArgs) -> Option<Known> {
    let implied = (args.failed_cas == FailedCas::Mismatch).then_some(Known::CasRegister);
    args.model.or(implied)
}

/// The claims of --claim, and those that decide the expectations. For a run, none means all of its
/// own.
fn claims(args: &CheckArgs, what: &Path) -> Vec<Claim> {
    let mut claims = args.claims.clone();
    if !claims.is_empty() || !what.is_dir() {
        claims.extend(args.expect.iter().flat_map(Wanted::claims));
    }
    claims
}

fn warn_of(unmet: &[String], what: &Path, console: &Console) {
    for sentence in unmet {
        console.warn(&format!("{}: {sentence}", what.display()));
    }
}

fn write_certificate(result: &CheckResult, file: &Path, console: &Console) -> Result<(), Refused> {
    match &result.certificate {
        Some(Ok(text)) => store::write_file(file, text.as_bytes())?,
        Some(Err(why)) => console.warn(&format!("no certificate was written: {why}")),
        None => console.warn(
            "no certificate was written: only verdicts on linearizability have one, and isolation levels that are violated",
        ),
    }
    Ok(())
}

/// The command that judges one recording as this one did.
fn again(args: &CheckArgs, what: &Path, joined: &[PathBuf], program: &str) -> String {
    let model = args.model.map(|model| format!(" --model {model}"));
    let quoted = |flag: &str, word: String, quote: bool| {
        let quote = if quote { "'" } else { "" };
        format!(" --{flag} {quote}{word}{quote}")
    };
    let claims = (args.claims.iter())
        .map(|claim| quoted("claim", claim.to_string(), claim.bound().is_some()));
    let expected = (args.expect.iter()).map(|wanted| {
        let word = wanted.to_string();
        let quote = word.contains(' ');
        quoted("expect", word, quote)
    });
    let initial = args.initial.as_ref().map(|value| match value {
        Value::Str(text) => format!(" --initial '{text}'"),
        value => format!(" --initial {value}"),
    });
    let nil = (args.nil == Nil::Unknown).then(|| " --nil unknown".to_owned());
    let failed = args.failed_cas == FailedCas::Mismatch;
    let failed = failed.then(|| " --failed-cas mismatch".to_owned());
    let assumed = args.assume.iter();
    let assumed = assumed.map(|assumption| format!(" --assume {}", assumption.name()));
    let flags = model.into_iter().chain(initial).chain(nil).chain(failed);
    let own = args
        .model_program
        .iter()
        .map(|command| ("model-program", command));
    let own = own.chain(args.ignore.iter().map(|f| ("ignore", f)));
    let own = own.map(|(flag, text)| format!(" --{flag} {}", crate::hosts::remote::quote(text)));
    let word = |word: &str| format!(" {}", crate::hosts::remote::quote(word));
    let reading = args.reading.again().into_iter().map(|one| word(&one));
    let more = joined.iter().map(|file| word(&file.to_string_lossy()));
    let switches = [(args.join, "--join"), (args.partial, "--partial")];
    let switches = switches.into_iter().filter(|(is_given, _)| *is_given);
    let more: String = more.chain(switches.map(|(_, flag)| word(flag))).collect();
    let flags = flags.chain(assumed).chain(own).chain(reading);
    let flags: String = flags.chain(claims).chain(expected).collect();
    format!(
        "{program} check {}{more}{flags}",
        crate::hosts::remote::quote(&what.to_string_lossy())
    )
}
