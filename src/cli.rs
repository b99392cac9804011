//! The command line: reads the flags, runs the command, prints its result.

mod help;
mod latest;
mod received;
#[cfg(test)]
mod reference;

use std::io::{self, LineWriter, Write};
use std::path::PathBuf;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::layer::{Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::commands::run::against;
use crate::commands::{self, Console, doctor};
use crate::exit::Refused;
use crate::hosts::lab;
use crate::report::escape::output;
use crate::report::table::Charset;
use crate::run::campaign::{explain_attempt, record_attempt};
use crate::run::live::HeldLog;
use crate::run::progress::Mode;
use crate::run::runner::station;

/// schism finds out what a replicated system really promises.
#[derive(Debug, Parser)]
#[command(name = "schism", version, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    /// Print ASCII only.
    #[arg(long, global = true, env = "SCHISM_ASCII")]
    ascii: bool,
    /// End a run with all its details, and log more to standard error; twice for everything.
    #[arg(short, long, global = true, env = "SCHISM_VERBOSE", action = clap::ArgAction::Count)]
    verbose: u8,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run trials: deploy, apply load, inject faults, heal, check.
    Run(commands::run::RunArgs),
    /// Compare three replication modes under faults, locally.
    Demo(commands::run::DemoArgs),
    /// Print what a trial would do and when, without running it.
    Plan(commands::plan::PlanArgs),
    /// Simulate trials of the reference nodes, with many seeds.
    Sim(commands::sim::SimArgs),
    /// Check that schism finds each deliberate bug, and nothing else.
    Selftest(commands::selftest::SelftestArgs),
    /// Minimise a trial that violates a claim.
    Shrink(commands::shrink::ShrinkArgs),
    /// Test every replication mode under every fault.
    Matrix(commands::matrix::MatrixArgs),
    /// Measure staleness, loss and latency for all quorum sizes.
    Quorum(commands::quorum::QuorumArgs),
    /// Test your own cluster for data loss in a failover.
    Drill(commands::drill::DrillArgs),
    /// Test which anomalies each isolation level allows.
    Levels(commands::levels::LevelsArgs),
    /// Create a system file, a client and a trial to fill in.
    Init(commands::init::InitArgs),
    /// Test the steps and the client of a system file.
    Probe(commands::probe::ProbeArgs),
    /// Delete the test keys that a run left in your database.
    Clean(commands::clean::CleanArgs),
    /// Check a recorded run, or a history from another tool.
    Check(commands::check::CheckArgs),
    /// Print the fate of every write as CSV.
    Ledger(commands::ledger::LedgerArgs),
    /// Verify a certificate, independently of the checkers.
    Verify(commands::verify::VerifyArgs),
    /// Convert a history to another format.
    Convert(commands::convert::ConvertArgs),
    /// Write the HTML report of a run again.
    Report(commands::report::ReportArgs),
    /// Print a run, or one of its findings.
    Show(commands::show::ShowArgs),
    /// List all runs, newest first.
    Runs(commands::runs::RunsArgs),
    /// Show how verdicts and metrics changed from run to run.
    Trend(commands::trend::TrendArgs),
    /// Delete the directories of old runs.
    Prune(commands::prune::PruneArgs),
    /// Compare two runs or campaigns.
    Diff(commands::diff::DiffArgs),
    /// Write CI reports for a run: JUnit, summary, annotations.
    Ci(commands::ci::CiArgs),
    /// Merge the runs of several machines into one campaign.
    Merge(commands::merge::MergeArgs),
    /// Archive a run so that others can check its findings.
    Pack(commands::pack::PackArgs),
    /// Write a history and its findings as CSV.
    Export(commands::export::ExportArgs),
    /// Serve the HTML reports over HTTP.
    Serve(commands::serve::ServeArgs),
    /// Start and stop local test hosts.
    Lab(lab::command::LabArgs),
    /// Manage the software images of the lab's hosts.
    Image(commands::image::ImageArgs),
    /// Find missing prerequisites, locally or on your hosts.
    Doctor(doctor::DoctorCommand),
    /// Undo leftover faults; kill and wipe nodes that schism deployed.
    Heal(commands::heal::HealArgs),
    /// List systems, trials, workloads, faults, claims or models.
    List(commands::list::ListArgs),
    /// Explain a term, a claim, an anomaly or a finding.
    Explain(commands::explain::ExplainArgs),
    /// Print the JSON Schema of a trial, a system file or a verdict.
    Schema(commands::schema::SchemaArgs),
    /// Print completions for a shell.
    Completions {
        /// Which shell.
        shell: clap_complete::Shell,
    },
}

/// The command line with its help.
fn command() -> clap::Command {
    help::extend(received::with_flag(Cli::command()))
}

/// The whole command. Must be called while the process has one thread: the lab forks.
///
/// # Panics
///
/// A panic is a fault of ours; the caller turns it into [`INTERNAL`](crate::exit::INTERNAL).
#[must_use]
pub fn main() -> u8 {
    match against::is_meant(std::env::args_os().skip(1)) {
        true => against::for_bisection(
            std::panic::catch_unwind(execute).unwrap_or(crate::exit::INTERNAL),
        ),
        false => execute(),
    }
}

fn execute() -> u8 {
    if let Some(code) = crate::hosts::agent::main() {
        return code;
    }
    let log_to =
        |level, log: station::Log| log_with(level, BoxMakeWriter::new(move || log.clone()));
    if let Some(code) = station::main(log_to).or_else(crate::systems::recognize::in_lab::main) {
        return code;
    }
    crate::hosts::shortage::allow_many_files();
    // clap's own command `help` takes no flags.
    if std::env::args_os().skip(1).eq(["help", "--all"]) {
        print(help::all(command()).trim_end());
        return 0;
    }
    let mut words = Vec::from_iter(std::env::args_os());
    let runs = latest::runs_of(&words);
    if let Some(runs) = &runs {
        for word in &mut words {
            *word = latest::followed(word, runs).unwrap_or(word.clone());
        }
        record_attempt(runs, "it was ended before its first trial");
    }
    let matches = command().try_get_matches_from(words);
    let (cli, matches) =
        match matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
            Ok(parsed) => parsed,
            Err(error) => {
                if let Some(runs) = &runs {
                    explain_attempt(runs, "its command line was wrong");
                }
                let code = if error.use_stderr() {
                    crate::exit::USAGE
                } else {
                    0
                };
                return error.print().map_or(code, |()| code);
            }
        };
    let held = cli.command.is_watched().then(HeldLog::default);
    log_to_stderr(cli.verbose, held.clone());
    let charset = if cli.ascii || !speaks_utf8() {
        Charset::Ascii
    } else {
        Charset::Unicode
    };
    let console = Console {
        program: match std::env::args().next() {
            Some(path) if path.contains('/') => crate::run::printed(path.as_ref()),
            name => name.unwrap_or_else(|| "schism".into()),
        },
        width: width(),
        charset,
        is_dumb: std::env::var("TERM").is_ok_and(|terminal| terminal == "dumb"),
        is_verbose: cli.verbose > 0,
        stdout,
        stderr,
        held_log: held,
        question: received::question(&matches).into(),
    };
    let width = console.width;
    let done = match cli.command {
        Command::Run(args) => commands::run::run(&args, &console),
        Command::Demo(args) => commands::run::demo(&args, &console),
        Command::Sim(args) => coded(commands::sim::run(&args, &console)),
        Command::Selftest(args) if args.lab => commands::run::selftest(&args, &console),
        Command::Selftest(args) => coded(commands::selftest::run(&args, &console)),
        Command::Matrix(args) if args.lab => commands::run::matrix(&args, &console),
        Command::Matrix(args) => coded(commands::matrix::run(&args, &console)),
        Command::Quorum(args) => coded(commands::quorum::run(&args, &console)),
        Command::Drill(args) => commands::run::drill(&args, &console),
        Command::Levels(args) => commands::run::levels(&args, &console),
        Command::Shrink(args) => commands::shrink::run(&args, &console),
        Command::Check(args) => commands::check::run(&args, &console),
        Command::Ledger(args) => args.run(&mut escaped()).map(|()| 0),
        Command::Verify(args) => coded(commands::verify::run(&args)),
        Command::Convert(args) => commands::convert::run(&args, stderr).map(|()| 0),
        Command::Init(args) => printed(commands::init::run(&args, &console)),
        Command::Probe(args) => commands::probe::run(&args, &console),
        Command::Clean(args) => printed(commands::clean::run(&args, &console)),
        Command::Report(args) => printed(commands::report::run(&args)),
        Command::Show(args) => printed(commands::show::run(&args, &console)),
        Command::Runs(args) => printed(commands::runs::run(&args, width, charset)),
        Command::Trend(args) => printed(commands::trend::run(&args, &console)),
        Command::Prune(args) => printed(commands::prune::run(&args)),
        Command::Diff(args) => printed(commands::diff::run(&args, &console)),
        Command::Ci(args) => commands::ci::run(&args, &github(), &console).map(|(text, code)| {
            // Its annotations are commands to the build server, so they are not escaped.
            print(&text);
            code
        }),
        Command::Merge(args) => coded(commands::merge::run(&args, &console)),
        Command::Pack(args) => printed(commands::pack::run(&args, &console)),
        Command::Export(args) => printed(commands::export::run(&args)),
        Command::Serve(args) => {
            printed(commands::serve::run(&args, stdout).map(|()| String::new()))
        }
        Command::Lab(args) => lab::command::run(&args, &mut escaped()).map_err(Refused::failed),
        Command::Image(args) => printed(commands::image::run(&args, &console, stderr)),
        Command::Doctor(args) => doctor::run(&args, &mut escaped(), &console),
        Command::Heal(args) => printed(commands::heal::run(&args, &console)),
        Command::List(args) => printed(Ok(commands::list::run(&args, &console))),
        Command::Plan(args) => printed(commands::plan::run(&args, &console)),
        Command::Explain(args) => printed(commands::explain::run(&args, &console)),
        Command::Schema(args) => printed(Ok(commands::schema::run(&args))),
        Command::Completions { shell } => {
            clap_complete::generate(
                shell,
                &mut received::with_flag(Cli::command()),
                "schism",
                &mut Out,
            );
            Ok(0)
        }
    };
    crate::hosts::docker::project::remove_spare();
    console.release();
    let done = done.map(|code| {
        if UNPRINTED.get().is_some() {
            crate::report::verdict::Status::NotValid.exit_code()
        } else {
            code
        }
    });
    done.unwrap_or_else(|refused| {
        if let Some(runs) = &runs {
            explain_attempt(runs, &refused.sentence);
        }
        stderr(&refused.sentence);
        refused.code
    })
}

/// Set once a result could not be printed.
static UNPRINTED: std::sync::OnceLock<()> = std::sync::OnceLock::new();

impl Command {
    /// Whether the run is shown on the whole screen, where no line of the log may be printed.
    fn is_watched(&self) -> bool {
        Mode::Live
            == match self {
                Self::Run(args) => args.common.output.progress,
                Self::Demo(args) => args.common.output.progress,
                Self::Levels(args) => args.progress,
                _ => return false,
            }
    }
}

/// Logs to standard error, or to memory until the live screen ends.
fn log_to_stderr(verbose: u8, held: Option<HeldLog>) {
    let level = match verbose {
        0 => LevelFilter::WARN,
        1 => LevelFilter::INFO,
        _ => LevelFilter::DEBUG,
    };
    let writer = match held {
        Some(held) => BoxMakeWriter::new(move || held.clone()),
        None => BoxMakeWriter::new(|| Escaped(io::stderr())),
    };
    log_with(level, writer);
}

fn log_with(level: LevelFilter, writer: BoxMakeWriter) {
    let layer = tracing_subscriber::fmt::layer()
        .with_writer(writer)
        .with_target(false)
        .without_time()
        // It would panic where a line cannot be printed, as on a terminal that is closed.
        .log_internal_errors(false);
    let own = Targets::new().with_target("schism", level);
    tracing_subscriber::registry()
        .with(layer.with_filter(own))
        .init();
}

/// The columns of the terminal: those of `COLUMNS`, else those that it reports, else no limit.
fn width() -> usize {
    let given = std::env::var("COLUMNS")
        .ok()
        .and_then(|columns| columns.parse().ok());
    let terminal = || rustix::termios::tcgetwinsize(io::stdout()).ok();
    let asked = || {
        terminal()
            .map(|size| usize::from(size.ws_col))
            .filter(|columns| *columns > 0)
    };
    given.or_else(asked).unwrap_or(usize::MAX)
}

/// The locale's own rule: the first of these that is set decides.
fn speaks_utf8() -> bool {
    let set = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(set);
    locale.is_none_or(|locale| {
        let locale = locale.to_ascii_lowercase();
        locale.contains("utf-8") || locale.contains("utf8")
    })
}

/// Prints the text of a command and returns its exit code.
fn coded(result: Result<(String, u8), Refused>) -> Result<u8, Refused> {
    result.map(|(text, code)| {
        stdout(&text);
        code
    })
}

/// What GitHub reads, if the program runs there.
fn github() -> commands::ci::GitHub {
    let actions = std::env::var("GITHUB_ACTIONS").is_ok_and(|value| value == "true");
    let file = |name| {
        std::env::var_os(name)
            .filter(|_| actions)
            .map(PathBuf::from)
    };
    commands::ci::GitHub {
        actions,
        summary: file("GITHUB_STEP_SUMMARY"),
        output: file("GITHUB_OUTPUT"),
    }
}

/// Prints the text of a command.
fn printed(result: Result<String, Refused>) -> Result<u8, Refused> {
    coded(result.map(|text| (text, 0)))
}

/// Prints a result.
fn stdout(text: &str) {
    print(&output(text));
}

fn print(text: &str) {
    if let Err(error) = writeln!(Out, "{text}") {
        UNPRINTED.get_or_init(|| ());
        stderr(&format!("the result could not be printed: {error}"));
    }
}

/// Standard output for commands that print while they run.
fn escaped() -> LineWriter<Escaped<Out>> {
    LineWriter::new(Escaped(Out))
}

/// Escapes text from hosts and histories; see [`output`]. It expects whole lines.
struct Escaped<W>(W);

impl<W: Write> Write for Escaped<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        self.0.write_all(output(&text).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Standard output. A reader that ends early, such as `head`, changes neither the work nor the exit
/// code.
struct Out;

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match io::stdout().write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(bytes.len()),
            written => written,
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match io::stdout().flush() {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            flushed => flushed,
        }
    }
}

/// Prints a warning or an error. A closed terminal must not end a run before its faults are healed.
fn stderr(text: &str) {
    let _closed = writeln!(io::stderr(), "{}", output(text));
}
