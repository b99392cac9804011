//! `schism pack`: one archive with all that a stranger needs to check what a run found.

mod issue;
mod portable;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use flate2::{Compression, write::GzEncoder};
use walkdir::WalkDir;

use self::portable::{Portable, SYSTEM};
use super::{Console, Refused, one_run, shrink, verdict_in};
use crate::hosts::disks::DISKS;
use crate::judge::Check;
use crate::report::describe;
use crate::report::html::{self, REPORT};
use crate::report::ledger::LEDGER;
use crate::report::recorded::Recorded;
use crate::report::verdict::{RunVerdict, Status};
use crate::secrets;
use crate::store::{self, HISTORY, PLAN, VERDICT};
use crate::trial::Scenario;
use crate::trial::received::README;

/// The proof of the verdict, as `schism verify` reads it.
const CERTIFICATE: &str = "certificate";
/// What a search knows of a finding: its rate, and the log lines that only failing runs have.
pub(super) const FINDING: &str = "finding.txt";
/// The bug report.
const ISSUE: &str = "REPORT.md";
/// What a recipient must know before repeating the run.
const WARNING: &str = "`schism run` executes the sender's commands and programs on your machine. It lists them and asks first.\n";
/// Files that name the sender's directories: they are written anew or left out.
const REWRITTEN: [&str; 6] = [
    REPORT,
    VERDICT,
    PLAN,
    "junit.xml",
    "summary.txt",
    "summary.md",
];

/// Flags of `schism pack`.
#[derive(Debug, Args)]
pub(crate) struct PackArgs {
    /// A run: its directory, or its name below --runs.
    #[arg(default_value = "latest")]
    pub run: PathBuf,
    /// The archive to write; if left out, one with the run's name, here.
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Include the kept disks, and the system's files as they are, although they may hold secrets.
    #[arg(long)]
    pub with_secrets: bool,
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
}

/// Writes the archive; returns where it is.
pub(crate) fn run(args: &PackArgs, console: &Console) -> Result<String, Refused> {
    let run = one_run(&args.run, &args.runs, |run| {
        format!("{} pack {run}", console.program)
    })?;
    // The name behind a link such as `latest`.
    let run = run
        .canonicalize()
        .map_err(|error| Refused::failed(format!("find {}: {error}", run.display())))?;
    let verdict = verdict_in(&run)?;
    let (plan, consent) = (Scenario::load(&run.join(PLAN))?, console.consent_so_far());
    match consent {
        Some(consent) => drop(plan.recall_secrets(consent)),
        None => console.warn(
            "this run came from elsewhere, so the archive gets no file from outside it; --yes includes those that its trial names",
        ),
    }
    if verdict.status == Status::Violated
        && plan.is_simulated()
        && !run.join(shrink::SMALLEST).exists()
        && let Err(refused) = shrink::of_run(&run)
    {
        console.warn(&format!(
            "the archive will have no smallest trial: {}",
            refused.sentence
        ));
    }
    let name = run.file_name().unwrap_or_default().to_string_lossy();
    let archive = (args.out.clone()).unwrap_or_else(|| PathBuf::from(format!("{name}.tar.gz")));
    let staging = archive.with_extension(format!("{}.part", std::process::id()));
    let mut private = vec![(run.clone(), ".".into())];
    private.extend(std::env::home_dir().map(|home| (home, "~".into())));
    let portable = Portable::of(&plan, private, consent);
    let has_secrets = consent.is_none_or(|consent| plan.secret_source(consent).is_some())
        || plan.system.is(|system| system.keep_disks);
    // A server's data cannot be scrubbed.
    let with_disks = args.with_secrets || !has_secrets;
    if !with_disks && run.join(DISKS).exists() {
        console.warn(
            "the disks are left out, since they may hold secrets; --with-secrets includes them",
        );
    }
    let to = staging.join(&*name);
    let filled = fill(&run, &portable, with_disks, &to).and_then(|()| match args.with_secrets {
        true => Ok(()),
        false => scrub_system(&to, console).map_err(|error| {
            Refused::failed(format!("remove the secrets from the archive: {error}"))
        }),
    });
    let own = portable
        .files
        .iter()
        .map(|(_, file)| format!("\n  with   {}", file.display()));
    let own: String = own.collect();
    let written = filled.and_then(|()| {
        compress(&staging, &archive)
            .map_err(|error| Refused::failed(format!("write {}: {error}", archive.display())))
    });
    if let Err(error) = fs::remove_dir_all(&staging) {
        tracing::warn!("{} stays: {error}", staging.display());
    }
    written?;
    let size = fs::metadata(&archive).map_or(0, |about| about.len());
    Ok(format!(
        "  wrote  {} ({} KB){own}\n\n  It has the report, the trial, the history and the logs. \
         {README} in it says how to check them.",
        archive.display(),
        size.div_ceil(1000)
    ))
}

/// Copies the files of the run, and writes those that must not name the sender's directories.
fn fill(run: &Path, portable: &Portable, with_disks: bool, to: &Path) -> Result<(), Refused> {
    let mut recorded = Recorded::read(run);
    let check = Check {
        time: Some(Duration::from_secs(60)),
        certificate: true,
        ..Check::default()
    };
    let certificate = check.run(run)?.certificate.and_then(Result::ok);
    recorded.verdict.reproduce = vec!["schism check .".into(), format!("schism run {PLAN}")];
    for file in &files(run, with_disks) {
        let target = to.join(file);
        let copied = fs::create_dir_all(target.parent().unwrap_or(to))
            .and_then(|()| store::open_file(&run.join(file)))
            .and_then(|mut from| io::copy(&mut from, &mut fs::File::create(&target)?));
        copied.map_err(|error| Refused::failed(format!("copy {file}: {error}")))?;
        // The smallest trial, and the episodes that must run before it.
        if file.ends_with(".toml")
            && !file.contains('/')
            && let Ok(trial) = Scenario::load(&run.join(file))
        {
            let trial = Portable::of(&trial, Vec::new(), portable.consent)
                .plan
                .to_toml();
            store::write_file(&target, trial.as_bytes())?;
        }
        if (file.starts_with("clients/") || file.starts_with("findings/") || file == FINDING)
            && let Ok(text) = fs::read_to_string(&target)
        {
            store::write_file(&target, portable.scrub(&text).as_bytes())?;
        }
    }
    for (from, place) in &portable.files {
        let copied = copy(from, &to.join(place));
        copied.map_err(|error| {
            Refused::failed(format!(
                "copy {}, which the trial needs: {error}",
                from.display()
            ))
        })?;
    }
    if portable
        .plan
        .system
        .is(|system| system.directory == Path::new(SYSTEM))
    {
        store::make(&to.join(SYSTEM))?;
    }
    let plan = portable.plan.to_toml();
    (recorded.plan, recorded.plan_text) = (plan.parse().ok(), Some(plan.clone()));
    let verdict = portable.scrub(&super::json(&recorded.verdict));
    recorded.verdict = RunVerdict::read(verdict.as_bytes()).map_err(Refused::not_valid)?;
    recorded.missing = recorded
        .missing
        .iter()
        .map(|what| portable.scrub(what))
        .collect();
    let page = html::page(&recorded);
    let readme = readme(&recorded, portable, to, certificate.is_some());
    let mut texts = vec![
        (REPORT, page),
        (README, readme),
        (PLAN, plan),
        (VERDICT, verdict),
    ];
    texts.extend(
        issue::text(&recorded, &portable.plan, to).map(|text| (ISSUE, portable.scrub(&text))),
    );
    texts.extend(certificate.map(|text| (CERTIFICATE, text)));
    for (file, text) in texts {
        store::write_file(&to.join(file), text.as_bytes())?;
    }
    Ok(())
}

/// Removes the secrets from the copies of the client and the uploads. A binary file that has one is left out.
fn scrub_system(archive: &Path, console: &Console) -> io::Result<()> {
    if !archive.join(SYSTEM).exists() {
        return Ok(());
    }
    for (file, name) in store::files_below(&archive.join(SYSTEM), SYSTEM.as_ref())? {
        let (bytes, mode) = (fs::read(&file)?, fs::metadata(&file)?.permissions());
        let change = match str::from_utf8(&bytes).map(secrets::scrub_file) {
            Ok(text) if text.as_bytes() != bytes => {
                store::write_file(&file, text.as_bytes()).map_err(io::Error::other)?;
                fs::set_permissions(&file, mode)?;
                "has *** in place of a secret"
            }
            Err(_) if secrets::are_in_bytes(&bytes) => {
                fs::remove_file(&file)?;
                "is left out, since it has a secret"
            }
            _ => continue,
        };
        let sentence = format!("{} {change}", name.display());
        console.warn(&format!("{sentence}; --with-secrets includes it as it is"));
        let mut readme = fs::File::options()
            .append(true)
            .open(archive.join(README))?;
        writeln!(readme, "\n{sentence}.")?;
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    for (file, target) in store::files_below(from, to)? {
        fs::create_dir_all(target.parent().unwrap_or(to))?;
        fs::copy(file, target)?;
    }
    Ok(())
}

/// What was found, on what, and how to check it.
fn readme(
    recorded: &Recorded,
    portable: &Portable,
    archive: &Path,
    has_certificate: bool,
) -> String {
    let verdict = &recorded.verdict;
    let paragraphs = [describe::story(verdict), describe::background(verdict)];
    let paragraphs = paragraphs.iter().filter(|sentences| !sentences.is_empty());
    let mut text: String = paragraphs
        .map(|sentences| sentences.join("\n") + "\n\n")
        .collect();
    if let Ok(finding) = fs::read_to_string(recorded.directory.join(FINDING)) {
        text += &format!("From a search: {}\n", portable.scrub(&finding));
    }
    let mut files = vec![
        (REPORT, "the report, for a browser"),
        (PLAN, "the trial"),
        (
            HISTORY,
            "every operation: when it began, how and when it ended",
        ),
        (VERDICT, "the verdict, for programs"),
        (LEDGER, "the fate of every write"),
        ("nodes/", "what the nodes logged"),
    ];
    if verdict.refutes() || verdict.has_symptoms() {
        files.insert(0, (ISSUE, "the bug report, to paste into an issue"));
    }
    if !portable.files.is_empty() {
        files.push((SYSTEM, "the client, and the files for the hosts"));
    }
    let mut commands = vec![("schism check .".to_owned(), "checks the history again")];
    if has_certificate {
        files.push((CERTIFICATE, "the proof of the verdict on linearizability"));
        let command = format!("schism verify . {CERTIFICATE}");
        commands.push((command, "checks the proof, with code that no checker uses"));
    }
    let again = match portable.plan.uses_lab() {
        true => "runs the trial again",
        false => "runs it again, once you have put your hosts in it",
    };
    commands.push((format!("schism run {PLAN}"), again));
    if verdict.may_show_on_disks() && archive.join(DISKS).exists() {
        commands.push((
            "schism run . --from-disks".to_owned(),
            "shows it from the kept data",
        ));
    }
    if let Ok(smallest) = Scenario::load(&recorded.directory.join(shrink::SMALLEST)) {
        files.push(match smallest.name.ends_with(shrink::SHRUNK) {
            true => (shrink::SMALLEST, "the smallest trial that still shows it"),
            false => (shrink::SMALLEST, "the same trial; it was not shrunk"),
        });
        commands.push(match smallest.is_simulated() {
            true => (
                format!("schism sim {}", shrink::SMALLEST),
                "runs the smallest trial, in memory",
            ),
            false => (
                format!("schism run {}", shrink::SMALLEST),
                "runs that trial",
            ),
        });
    }
    for (file, what) in files {
        text += &format!("  {file:<20} {what}\n");
    }
    text += &format!(
        "\nWith schism {} or newer, in this directory:\n\n",
        env!("CARGO_PKG_VERSION")
    );
    for (command, what) in commands {
        text += &format!("  {command:<32} {what}\n");
    }
    text.extend(
        portable
            .plan
            .system
            .described()
            .map(|_| format!("\n{WARNING}")),
    );
    text
}

fn compress(staging: &Path, archive: &Path) -> io::Result<()> {
    let file = GzEncoder::new(fs::File::create(archive)?, Compression::default());
    let mut tar = tar::Builder::new(file);
    // The sender's user name is nobody's business.
    tar.mode(tar::HeaderMode::Deterministic);
    tar.append_dir_all("", staging)?;
    tar.into_inner()?.finish().map(drop)
}

/// Returns the files of a run that are copied as they are. Links are not followed.
fn files(run: &Path, with_disks: bool) -> Vec<String> {
    let all = WalkDir::new(run).sort_by_file_name().into_iter();
    let all =
        all.filter_entry(|entry| with_disks || entry.depth() == 0 || entry.file_name() != DISKS);
    let files = all.flatten().filter(|entry| entry.file_type().is_file());
    let names =
        files.filter_map(|file| Some(file.path().strip_prefix(run).ok()?.to_str()?.to_owned()));
    names.filter(|name| !REWRITTEN.contains(&&**name)).collect()
}
