//! `schism run` and `schism demo`: trials on hosts, over SSH; and the trials of the self-test and
//! the matrix on the hosts of a lab.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use clap::Args;

use super::image::{self, ImagesArgs};
use super::levels::{self, LevelsArgs};
use super::matrix::{MatrixArgs, OnHosts};
use super::ranges::{SeedRange, partition, seed_range};
use super::selftest::{self, SelftestArgs};
use super::trials::TrialArgs;
use super::{Console, Format, Refused, campaign_commands, campaign_end, json, matrix, merge};
use crate::hosts::doctor;
use crate::hosts::inventory::Host;
use crate::hosts::lab::{self, Entered, LabError, LabSpec, UserNamespace};
use crate::hosts::remote::quote;
use crate::report::campaign::{CampaignVerdict, Part, RunList, directory_of, summarise, worse};
use crate::report::describe::headline;
use crate::report::html::REPORT;
use crate::report::recorded::Recorded;
use crate::report::results::{COLUMNS, TrialRuns, rows};
use crate::report::table::plain;
use crate::report::terminal::{self, Summary};
use crate::report::verdict::{RunVerdict, Status};
use crate::report::{isolation, situations, timeline};
use crate::run::RunContext;
use crate::run::campaign::Campaign;
use crate::run::live::Screen;
use crate::run::progress::Mode;
use crate::store;
use crate::suites::selection::select;
use crate::trial::catalog::built_in;
use crate::trial::expect::Wanted;
use crate::trial::{Scenario, digest};

/// The exit code after Ctrl-C.
pub(super) const INTERRUPTED: u8 = 130;

/// A bug of schism, or a machine that refuses the simplest things.
fn internal(sentence: &str) -> Refused {
    Refused {
        code: crate::exit::INTERNAL,
        sentence: sentence.to_owned(),
    }
}

/// The flags of all commands that need hosts.
#[derive(Debug, Args)]
pub(crate) struct Common {
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
    /// The node program that is deployed; by default schism-node beside this program, or else this
    /// program itself.
    #[arg(long, env = "SCHISM_NODE_BINARY")]
    node_binary: Option<PathBuf>,
    #[command(flatten)]
    pub(super) images: ImagesArgs,
    /// How progress is shown.
    #[arg(long, default_value = "auto", env = "SCHISM_PROGRESS")]
    progress: Mode,
    /// Watch the run on the whole screen: the same as --progress live.
    #[arg(long, hide = true, conflicts_with = "progress")]
    live: bool,
    /// What is printed on standard output.
    #[arg(long, default_value = "human", env = "SCHISM_FORMAT")]
    format: Format,
    /// End each load with the first operation on a register that certainly contradicts
    /// linearizability, while the cluster still runs. The rest of the run follows as usual; claims
    /// about operations that were not reached are not violated.
    #[arg(long)]
    stop_on_first: bool,
    /// A claim that must hold, or an anomaly that must be found, in every run; with it nothing
    /// else decides the exit code.
    #[arg(long, value_name = "CLAIM|ANOMALY")]
    expect: Vec<Wanted>,
    /// Only a part of the runs, such as 2/3 for the second of three machines; `schism merge` puts
    /// the parts together.
    #[arg(long = "part", alias = "partition", value_name = "I/N", value_parser = partition)]
    partition: Option<Part>,
    /// The directory of the campaign, instead of a new one. Resumes an interrupted campaign: runs
    /// that have ended there are not run again. Machines that share a disk can share it.
    #[arg(long, value_name = "DIR")]
    into: Option<PathBuf>,
}

/// Flags of `schism run`.
#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    trials: TrialArgs,
    /// The seed, instead of the trial's own.
    #[arg(long, env = "SCHISM_SEED", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Every trial with each of these seeds, as 1..20.
    #[arg(long, value_parser = seed_range)]
    seeds: Option<SeedRange>,
    /// Count over the seeds how often each claim of each trial was violated.
    #[arg(long)]
    tally: bool,
    /// Print what would happen to systems that are attached, or the roles of containers, and end.
    #[arg(long)]
    plan: bool,
    /// Let consecutive runs of one deployed system use the same cluster, while it stays healthy.
    #[arg(long)]
    reuse_cluster: bool,
    /// Do it without asking.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Flags of `schism demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// The seed of every cell.
    #[arg(
        long,
        default_value_t = 1,
        env = "SCHISM_SEED",
        conflicts_with = "seeds"
    )]
    seed: u64,
    /// Every cell with each of these seeds, as 1..20.
    #[arg(long, value_parser = seed_range)]
    seeds: Option<SeedRange>,
    /// Only one cell, such as sync-leader-killed, or those of a mode or a fault: async, no-fault.
    #[arg(long)]
    only: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// A campaign on hosts, and how its results are printed.
#[derive(Default)]
struct Job<'a> {
    plans: Vec<Scenario>,
    /// The name of its directory.
    name: &'a str,
    /// The command that runs it, but for its directory and its part.
    command: String,
    /// The command that heals its hosts, if they are the user's own.
    heal: Option<String>,
    reuses_cluster: bool,
    /// Whether the seeds of a trial are counted together, instead of a row for each.
    tally: bool,
    /// Makes a text of its own of the verdicts, and the exit code.
    summary: Option<&'a SummaryOf<'a>>,
}

type SummaryOf<'a> = dyn Fn(&[RunVerdict], &Path) -> Result<(String, u8), Refused> + 'a;

impl Common {
    /// Whether the run is shown on the whole screen, where no line of the log may be printed.
    pub(crate) fn is_watched(&self) -> bool {
        self.live || self.progress == Mode::Live
    }

    fn node_binary(&self) -> PathBuf {
        self.node_binary
            .clone()
            .unwrap_or_else(doctor::node_program)
    }

    /// The defaults, except for where runs are recorded and what is deployed.
    fn recording_in(runs: &Path, node_binary: Option<&PathBuf>) -> Self {
        Self {
            runs: runs.to_owned(),
            node_binary: node_binary.cloned(),
            images: ImagesArgs::of_environment(),
            progress: Mode::Auto,
            live: false,
            format: Format::Human,
            stop_on_first: false,
            expect: Vec::new(),
            partition: None,
            into: None,
        }
    }
}

/// Runs trial files.
pub(crate) fn run(args: &RunArgs, console: &Console) -> Result<u8, Refused> {
    let (mut plans, mut own_hosts) = (Vec::new(), String::new());
    for file in &args.trials.trials {
        let trials = args.trials.of(file, &args.common.images, console)?;
        // What is done to containers ends with schism.
        if trials
            .iter()
            .any(|trial| !trial.uses_lab() && !trial.in_docker())
        {
            own_hosts += &format!(" {}", quote(&file.to_string_lossy()));
        }
        plans.extend(trials);
    }
    if let Some(seeds) = &args.seeds {
        plans = seeds.plans(&plans)?;
    }
    for plan in &mut plans {
        plan.seed = args.seed.unwrap_or(plan.seed);
    }
    let attached: Vec<String> = plans.iter().filter_map(Scenario::intent).collect();
    let mut projects = Vec::from_iter(plans.iter().filter_map(Scenario::project));
    projects.dedup();
    if args.plan {
        let nothing = "these trials touch no system of yours: they bring their own".to_owned();
        console.print(
            &projects
                .into_iter()
                .chain(attached)
                .reduce(|all, one| all + "\n" + &one)
                .unwrap_or(nothing),
        );
        return Ok(0);
    }
    projects.iter().for_each(|roles| console.warn(roles));
    if !attached.is_empty() && !args.yes {
        ask(&attached, console)?;
    }
    let name = match plans.as_slice() {
        [plan] => plan.name.clone(),
        [
            Scenario {
                label: Some(label),
                reach,
                ..
            },
            ..,
        ] if !reach.is_empty() && args.trials.trials.len() == 1 => label.mode.clone(),
        _ => "campaign".into(),
    };
    let heal = format!("{} heal{own_hosts}", console.program);
    let command = format!(
        "{} run {}{}",
        console.program,
        args.trials.words(),
        seeds(args.seeds.as_ref(), args.seed)
    );
    let job = Job {
        plans,
        name: &name,
        command,
        heal: Some(heal).filter(|_| !own_hosts.is_empty()),
        tally: args.tally,
        reuses_cluster: args.reuse_cluster,
        ..Job::default()
    };
    run_job(job, &args.common, console)
}

/// Runs a drill.
pub(crate) fn drill(args: &super::drill::DrillArgs, console: &Console) -> Result<u8, Refused> {
    if let Some(run) = &args.finish {
        return super::drill::finish::run(run, &args.common.images, console);
    }
    let (plan, intent) = args.trial(console)?;
    if args.plan {
        console.print(&intent);
        return Ok(0);
    }
    if !args.yes {
        ask(&[intent], console)?;
    }
    let name = plan.name.clone();
    run_job(
        Job {
            plans: vec![plan],
            name: &name,
            ..Job::default()
        },
        &args.common,
        console,
    )
}

/// The flags for these seeds.
fn seeds(range: Option<&SeedRange>, seed: Option<u64>) -> String {
    let range = range.map(|seeds| format!(" --seeds {}..{}", seeds.0.start(), seeds.0.end()));
    let one = seed.map(|seed| format!(" --seed {seed}"));
    range.or(one).unwrap_or_default()
}

/// Asks whether attached systems may be tested.
pub(super) fn ask(intents: &[String], console: &Console) -> Result<(), Refused> {
    use std::io::IsTerminal;
    intents.iter().for_each(|intent| console.warn(intent));
    if !std::io::stdin().is_terminal() {
        return Err(Refused::usage(
            "this is no terminal, so schism cannot ask; --yes agrees beforehand",
        ));
    }
    console.warn("Go on? [y/N]");
    let mut answer = String::new();
    let read = std::io::stdin().read_line(&mut answer);
    match read {
        Ok(_) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => Ok(()),
        Ok(_) | Err(_) => Err(Refused::usage("nothing was done")),
    }
}

/// Runs the cells of the demo.
pub(crate) fn demo(args: &DemoArgs, console: &Console) -> Result<u8, Refused> {
    let trials = select(built_in("demo/"), args.only.as_deref()).map_err(Refused::usage)?;
    let plans: Vec<Scenario> = trials.into_iter().map(|trial| trial.plan).collect();
    let range = args.seeds.as_ref();
    let only = args.only.as_ref();
    let only = only.map_or_else(String::new, |only| format!(" --only {only}"));
    let seeds = seeds(range, (args.seed != 1).then_some(args.seed));
    let range = range.map_or(args.seed..=args.seed, |seeds| seeds.0.clone());
    let job = Job {
        plans: SeedRange(range).plans(&plans)?,
        name: "demo",
        command: format!("{} demo{only}{seeds}", console.program),
        ..Job::default()
    };
    run_job(job, &args.common, console)
}

/// Looks for the deliberate bugs on hosts of a lab.
pub(crate) fn selftest(args: &SelftestArgs, console: &Console) -> Result<u8, Refused> {
    let job = Job {
        plans: selftest::on_hosts(args)?,
        name: "selftest",
        summary: Some(&|verdicts, directory| {
            let (text, code) = selftest::summary(args, verdicts, console);
            let end = terminal::closing(None, &campaign_commands(directory, console));
            Ok((format!("{text}\n{}", end.trim_end()), code))
        }),
        ..Job::default()
    };
    let common = Common::recording_in(&args.runs, args.node_binary.as_ref());
    run_job(job, &common, console)
}

/// Measures the modes on hosts of labs.
pub(crate) fn matrix(args: &MatrixArgs, console: &Console) -> Result<u8, Refused> {
    if args.part.is_some() {
        // A lab ends with the process that started it.
        lab::end_with_parent()
            .map_err(|error| internal(&format!("cannot be tied to its parent: {error}")))?;
    } else if let Some((text, code)) = matrix::side_by_side(args, console)? {
        console.print(&text);
        return Ok(code);
    }
    let plans = matrix::on_hosts(args)?.into_iter();
    let job = Job {
        plans: plans.map(|(_, plan)| plan).collect(),
        name: "matrix",
        command: format!("{} matrix --lab", console.program),
        summary: Some(&|verdicts, directory| {
            let runs = format!("{} runs on hosts", verdicts.len());
            OnHosts::find(args, Some(directory))?.summary(args, directory, &runs, console)
        }),
        ..Job::default()
    };
    let common = Common {
        progress: args.part.map_or(Mode::Auto, |_| Mode::None),
        partition: args.part,
        into: args.into.clone(),
        ..Common::recording_in(&args.runs, args.node_binary.as_ref())
    };
    run_job(job, &common, console)
}

/// Measures the levels of isolation of a database.
pub(crate) fn levels(args: &LevelsArgs, console: &Console) -> Result<u8, Refused> {
    let plans = args.plans(console)?;
    let plans = args.seeds.plans(&plans)?;
    if let Some(intent) = plans
        .first()
        .and_then(Scenario::intent)
        .filter(|_| !args.yes)
    {
        let runs = format!("  runs     {}, one after the other", plans.len());
        ask(&[intent, runs], console)?;
    }
    let job = Job {
        plans,
        name: "levels",
        summary: Some(&|verdicts, directory| levels::report(verdicts, directory, console)),
        ..Job::default()
    };
    let common = Common {
        progress: args.progress,
        ..Common::recording_in(&args.runs, None)
    };
    run_job(job, &common, console)
}

/// Runs a campaign, and records it from the beginning, however it ends.
fn run_job(mut job: Job<'_>, common: &Common, console: &Console) -> Result<u8, Refused> {
    let mut names = HashSet::new();
    for plan in &mut job.plans {
        plan.on_hosts().map_err(Refused::usage)?;
        plan.load.stop_on_first |= common.stop_on_first;
        if !names.insert((plan.name.clone(), plan.seed)) {
            let (name, seed) = (&plan.name, plan.seed);
            return Err(Refused::usage(format!(
                "there are two trials called {name} with seed {seed}: give one of them another name"
            )));
        }
    }
    let equipped = image::equip_clients(&mut job.plans, &common.images, console.stderr);
    let digest = digest::of(&job.plans, &common.node_binary());
    let mut list = RunList::new(&job.plans, &job.command, digest);
    if let Some(directory) = &common.into {
        list.continues(directory).map_err(Refused::not_valid)?;
    }
    let is_shared = common.into.is_some() && common.partition.is_some();
    if let Some(part) = common.partition {
        list.parts = part.of;
        list.part = (!is_shared).then_some(part.number);
        let mut place = 0..;
        (job.plans).retain(|_| place.next().is_some_and(|place| part.has(place)));
    }
    let directory = match &common.into {
        Some(directory) => store::make(directory).map(|()| directory.clone()),
        None => store::new_run(&common.runs, job.name),
    };
    let directory = directory.map_err(Refused::failed)?;
    let is_in_part = common.into.is_some() || common.partition.is_some();
    let campaign = Campaign {
        plans: &job.plans,
        directory: &directory,
        is_single: job.plans.len() == 1 && !is_in_part && job.summary.is_none(),
        is_shared,
        reuses_cluster: job.reuses_cluster,
    };
    if !campaign.is_single {
        list.write_to(&directory).map_err(Refused::failed)?;
    }
    if job.plans.is_empty() {
        campaign
            .record(&summarise(Vec::new(), None))
            .map_err(Refused::failed)?;
        return Err(Refused {
            code: Status::NothingToCheck.exit_code(),
            sentence: "this part holds none of the runs".to_owned(),
        });
    }
    let record = |why: Option<&str>| campaign.record_not_begun(why).map_err(Refused::failed);
    record(None)?;
    let run = async |hosts: Vec<Host>| run_campaign(&campaign, &hosts, &job, common, console).await;
    let result = equipped.and_then(|()| on_hosts_of(campaign.plans, &common.images, console, run));
    if let Err(refused) = &result {
        record(Some(&refused.sentence))?;
    }
    result
}

/// Enters a lab if a plan needs it, and does the work there; `work` gets the lab's hosts.
pub(super) fn on_hosts_of<F: Future<Output = Result<u8, Refused>>>(
    plans: &[Scenario],
    images: &ImagesArgs,
    console: &Console,
    work: impl FnOnce(Vec<Host>) -> F,
) -> Result<u8, Refused> {
    let in_lab = plans.iter().filter(|plan| plan.uses_lab());
    let lab = match in_lab.map(Scenario::node_count).max() {
        None => None,
        Some(nodes) => {
            let disks = plans.iter().any(Scenario::needs_disks);
            let spec = LabSpec {
                nodes,
                disks,
                user_namespace: match disks {
                    true => UserNamespace::Never,
                    false => UserNamespace::IfPossible,
                },
                layers: image::lab_layers(plans, &images.images()?, console.stderr)?,
                ..LabSpec::default()
            };
            let no_lab = |error: LabError| Refused {
                code: crate::exit::NO_LAB,
                ..Refused::failed(error)
            };
            match lab::enter(&spec).map_err(no_lab)? {
                Entered::Outside(code) => return Ok(code),
                Entered::Inside(lab) => Some(lab),
            }
        }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| internal(&format!("cannot start the runtime: {error}")))?;
    let hosts = lab.as_ref().map_or(Vec::new(), |lab| lab.hosts().to_vec());
    runtime.block_on(work(hosts))
}

async fn run_campaign(
    campaign: &Campaign<'_>,
    lab_hosts: &[Host],
    job: &Job<'_>,
    common: &Common,
    console: &Console,
) -> Result<u8, Refused> {
    let stop = Arc::new(AtomicBool::new(false));
    let progress = match common.progress {
        _ if common.live => Mode::Live,
        // Such a terminal cannot redraw a line.
        Mode::Auto if console.is_dumb => Mode::Plain,
        progress => progress,
    };
    tokio::spawn(stop_on_signal(
        Arc::clone(&stop),
        progress,
        job.heal.clone(),
        console.clone(),
    ));
    let context = RunContext {
        node_binary: common.node_binary(),
        program: console.program.clone(),
        progress,
        stop: Arc::clone(&stop),
    };
    let (mut done, all) = (0, campaign.plans.len());
    let mut has_shown = false;
    let report = |verdict: &RunVerdict| {
        done += 1;
        if all > 1 && common.format == Format::Human {
            let unexpected = if verdict.as_expected() || !verdict.has_expectations() {
                ""
            } else {
                "   NOT AS EXPECTED"
            };
            let status = plain(verdict.status.words(), console.charset);
            let (name, seed) = (&verdict.name, verdict.seed);
            console.warn(&format!(
                "[{done}/{all}] {name} seed {seed}: {status}{unexpected}"
            ));
            let is_standard = campaign
                .plans
                .iter()
                .any(|plan| plan.name == *name && !plan.reach.is_empty());
            if is_standard && verdict.refutes() && !verdict.as_expected() {
                let place = campaign.directory.join(directory_of(name, seed));
                console.warn(&violation(
                    verdict,
                    &place,
                    !std::mem::replace(&mut has_shown, true),
                    console,
                ));
            }
        }
    };
    let verdict = campaign
        .run(lab_hosts, &context, report)
        .await
        .map_err(|error| Refused::not_valid(error.to_string()))?;
    if let earlier @ 1.. = verdict.runs.len() - done {
        let place = campaign.directory.display();
        console.warn(&format!(
            "{earlier} of {all} runs were in {place} already, and did not run again"
        ));
    }
    if let Some(summary) = job.summary {
        let (text, code) = summary(&verdict.runs, campaign.directory)?;
        console.print(&text);
        return Ok(code);
    }
    let mut code = verdict
        .why
        .as_ref()
        .map_or(0, |_| Status::NotValid.exit_code());
    let mut unmet = Vec::new();
    for run in &verdict.runs {
        let (own, sentences) = run.expecting(&common.expect);
        code = worse(code, own);
        unmet.extend(
            sentences
                .iter()
                .map(|unmet| format!("{}: {unmet}", run.name)),
        );
    }
    if stop.load(Ordering::Relaxed) {
        code = INTERRUPTED;
    }
    if !campaign.is_single && !campaign.is_shared {
        let place = |run: &RunVerdict| PathBuf::from(directory_of(&run.name, run.seed));
        let places: Vec<PathBuf> = verdict.runs.iter().map(place).collect();
        if let Err(refused) = merge::draw(campaign.directory, &places, &verdict.runs) {
            console.warn(&refused.sentence);
        }
    }
    print_verdict(campaign, verdict, code, job.tally, common.format, console);
    unmet.iter().for_each(|sentence| console.warn(sentence));
    Ok(code)
}

/// What a run found, while the campaign goes on. Only the first comes with its proof.
fn violation(verdict: &RunVerdict, place: &Path, with_proof: bool, console: &Console) -> String {
    let mut text = format!("  {}\n", headline(verdict));
    let claim = verdict
        .claims
        .iter()
        .find(|claim| !claim.as_expected && !claim.findings.is_empty());
    if let Some(finding) = claim
        .and_then(|claim| verdict.finding(&claim.findings[0]))
        .filter(|_| with_proof)
    {
        let bars = timeline::recorded_bars(&Recorded::read(place), finding);
        text += &format!(
            "\n{}\n",
            terminal::describe(verdict, finding, &bars, console.width, console.charset)
        );
    }
    plain(&terminal::fold(&text, console.width), console.charset)
}

/// The result of trials that had to reach situations, and what they tested.
fn tested(runs: &[RunVerdict], code: u8, width: usize) -> Option<String> {
    let all = situations::of_runs(runs)?;
    let failed = runs
        .iter()
        .filter(|run| run.exit_code == Status::Violated.exit_code());
    let mut text = match failed.clone().next() {
        Some(first) => format!(
            "VIOLATED  in {} of {} trials. {}",
            failed.count(),
            runs.len(),
            headline(first)
        ),
        None if code == Status::NotValid.exit_code() => {
            "NOT VALID  No violation was found, but some trials prove nothing.".to_owned()
        }
        None if code != 0 => {
            "UNDECIDED  No violation was found, but not every trial is a pass.".to_owned()
        }
        None if runs.iter().any(RunVerdict::refutes) => {
            "HELD  All that is promised held. What is marked as violated is not promised."
                .to_owned()
        }
        None => format!("HELD  in all {} trials.", runs.len()),
    };
    if let Some(caveat) = all.caveat().filter(|caveat| !text.contains(caveat)) {
        text += &format!(" {caveat}");
    }
    Some(terminal::fold(
        &format!("{}\n{text}\n", situations::lines(&all)),
        width,
    ))
}

/// Whether this process was started so that it survives the terminal, as by `nohup`.
fn outlives_terminal() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    // Bit 0 is signal 1, SIGHUP.
    ignored.is_some_and(|mask| mask & 1 == 1)
}

/// Engines such as Slurm send TERM to each process of a job, and to the job as a whole: what comes
/// within this time is one signal.
const ONE_SIGNAL: Duration = Duration::from_secs(1);

/// The first signal ends the load; the second one ends the program, and with it the lab. `heal` is
/// the command for hosts that continue to run.
pub(super) async fn stop_on_signal(
    stop: Arc<AtomicBool>,
    progress: Mode,
    heal: Option<String>,
    console: Console,
) {
    use tokio::signal::unix::{SignalKind, signal};
    let mut kinds = vec![
        SignalKind::terminate(),
        SignalKind::interrupt(),
        SignalKind::quit(),
    ];
    if !outlives_terminal() {
        kinds.push(SignalKind::hangup());
    }
    let signals: std::io::Result<Vec<_>> = kinds.into_iter().map(signal).collect();
    let Ok(mut signals) = signals else {
        tracing::warn!("cannot listen for signals: Ctrl-C will end the run at once");
        return;
    };
    let mut terminated: Option<Instant> = None;
    loop {
        let which = std::future::poll_fn(|context| {
            let mut signals = signals.iter_mut();
            let came = signals.position(|signal| signal.poll_recv(context).is_ready());
            came.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        if which == 0 {
            let now = Instant::now();
            let first = *terminated.get_or_insert(now);
            if first != now && now - first < ONE_SIGNAL {
                continue;
            }
        }
        if stop.swap(true, Ordering::Relaxed) {
            if progress == Mode::Live {
                Screen::give_back();
                console.release();
            }
            if let Some(heal) = heal {
                console.warn(&format!(
                    "ended at once: the hosts end faults by themselves some seconds after their \
                     time; to end all that runs there now: {heal}"
                ));
            }
            std::process::exit(i32::from(INTERRUPTED));
        }
        // The live screen shows it as a phase.
        if progress != Mode::Live {
            console.warn(
                "stopping: faults are healed and what was recorded is checked; again to end at once",
            );
        }
    }
}

/// Prints the verdicts; the text names the exit code of the program.
fn print_verdict(
    campaign: &Campaign<'_>,
    mut verdict: CampaignVerdict,
    code: u8,
    tally: bool,
    format: Format,
    console: &Console,
) {
    let (width, charset, directory) = (console.width, console.charset, campaign.directory);
    match (format, &mut verdict.runs[..]) {
        (Format::Json, [run]) if campaign.is_single => console.print(&json(run)),
        (Format::Json, _) => console.print(&json(&verdict.whole(directory))),
        (Format::Human, [run]) if campaign.is_single && !tally => {
            run.exit_code = code;
            let page = directory.join(REPORT);
            let page = page.exists().then_some(&*page);
            // Only the history has the statements of transactions.
            let recorded = isolation::lead(run).map(|_| Recorded::read(directory));
            let summary = Summary {
                bars: &|finding| {
                    recorded
                        .iter()
                        .flat_map(|run| timeline::recorded_bars(run, finding))
                        .collect()
                },
                ..Summary::of_run(run, page)
            };
            console.print(&summary.render(width, charset));
        }
        (Format::Human, _) => {
            let table = if tally {
                let results = TrialRuns::group(campaign.plans, &verdict.runs);
                console.table(&COLUMNS, &rows(&results))
            } else {
                terminal::campaign(&verdict.runs, width, charset)
            };
            let end = campaign_end(&verdict, code, directory, console);
            let is_standard = campaign.plans.iter().all(|plan| !plan.reach.is_empty());
            let tested = tested(&verdict.runs, code, width)
                .filter(|_| is_standard)
                .unwrap_or_default();
            let text = plain(&format!("{table}\n\n{tested}{}", end.trim_end()), charset);
            let summary = directory.join("summary.txt");
            if let Err(error) = store::write_file(&summary, text.as_bytes()) {
                tracing::warn!("failed to {error}");
            }
            console.print(&text);
        }
    }
}
