//! `schism run` and `schism demo`: trials on hosts, over SSH; and the trials of the self-test and
//! the matrix on the hosts of a lab.

pub(crate) mod against;
mod boot;
mod campaign;
mod follow;
mod print;
mod replay;

use std::path::{Path, PathBuf};

use clap::Args;

use self::campaign::{Job, run_job};
use super::image::ImagesArgs;
use super::labs::JobsArgs;
use super::levels::{self, LevelsArgs};
use super::matrix::MatrixArgs;
use super::ranges::{SeedRange, partition, seed_range};
use super::selftest::{self, SelftestArgs};
use super::trials::TrialArgs;
use super::{Console, Format, Refused, campaign_commands, matrix};
use crate::hosts::doctor;
use crate::hosts::remote::quote;
use crate::report::campaign::{Part, read_runs};
use crate::report::known::KnownFile;
use crate::report::terminal;
use crate::run::budget::{DEFAULT_TIME, LEAST_FOLLOW_UP, Tried};
use crate::run::progress::Mode;
use crate::suites::selection::select;
use crate::trial::Scenario;
use crate::trial::catalog::built_in;
use crate::trial::expect::Wanted;

/// The flags of all commands that need hosts.
#[derive(Clone, Debug, Args)]
pub(crate) struct Output {
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
    /// How progress is shown.
    #[arg(long, default_value = "auto", env = "SCHISM_PROGRESS")]
    pub(crate) progress: Mode,
    /// What is printed on standard output.
    #[arg(long, default_value = "human", env = "SCHISM_FORMAT")]
    format: Format,
    /// A claim that must hold, or an anomaly that must be found, in every run. Nothing else then
    /// decides the exit code.
    #[arg(long, value_name = "CLAIM|ANOMALY")]
    expect: Vec<Wanted>,
}

/// The flags of the commands that run a campaign: `run` and `demo`.
#[derive(Clone, Debug, Args)]
pub(crate) struct Common {
    #[command(flatten)]
    pub(crate) output: Output,
    /// The node program that is deployed; by default schism-node beside this program, or else this
    /// program itself.
    #[arg(long, env = "SCHISM_NODE_BINARY")]
    node_binary: Option<PathBuf>,
    /// End the load as soon as an operation on a register proves a violation of linearizability.
    /// The rest of the run follows as usual. The shorter load may miss violations of other claims.
    #[arg(long)]
    stop_on_first: bool,
    /// Run only a part of the runs, such as 2/3 for the second of three machines; `schism merge`
    /// puts the parts together.
    #[arg(long = "part", value_name = "I/N", value_parser = partition)]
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
    /// Run every trial with each of these seeds, such as 1..20.
    #[arg(long, value_parser = seed_range)]
    seeds: Option<SeedRange>,
    /// Count over the seeds how often each claim of each trial was violated.
    #[arg(long)]
    tally: bool,
    /// Only print what schism would do to an attached system, or the roles of a Compose file's containers.
    #[arg(long)]
    plan: bool,
    /// Let consecutive runs of one deployed system use the same cluster, while it stays healthy.
    #[arg(long)]
    reuse_cluster: bool,
    /// End with the first violation, and leave out the other runs.
    #[arg(long)]
    fail_fast: bool,
    /// A file of known bugs, as for `schism ci`. They are reported, but do not fail the run or end it early.
    #[arg(long, value_name = "FILE")]
    known: Option<PathBuf>,
    /// The limit of the whole run. Without it, the standard trials take ten minutes, or until all promises are tested. Trials that do
    /// not fit are named. Time that is left goes to new seeds, unless --only names the trials. With --part, each part has seeds of its own.
    #[arg(long, value_parser = humantime_serde::re::humantime::parse_duration)]
    time: Option<std::time::Duration>,
    /// Continue the campaign in this directory, which may be of another build: take the seeds after its last one, and the crash points that it missed.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["seed", "seeds"])]
    after: Option<PathBuf>,
    /// How long schism looks for a small trial for each bug, and for its cause, after the trials. Without this flag, the standard trials
    /// leave a fifth of their time for that once they have found a bug, unless that is under 20 s or --fail-fast is given.
    #[arg(long, value_name = "TIME", env = "SCHISM_FOLLOW_UP", value_parser = humantime_serde::re::humantime::parse_duration)]
    follow_up: Option<std::time::Duration>,
    /// Given a run with a finding, or its bug.toml: repeat it with and without this option, such as version=1.2.1. The exit code is 0 if that
    /// fixes it, 1 if not, 125 if the runs are inconclusive, and 128 if the command is wrong.
    #[arg(long, value_name = "NAME=VALUE", value_parser = super::options::option, conflicts_with_all = ["from_disks", "plan"])]
    against: Vec<(String, crate::systems::description::Word)>,
    /// Given a run with a finding: start a lab on the disks that its crash left, and open a shell there if this is a terminal.
    #[arg(long, conflicts_with_all = ["options", "plan"])]
    from_disks: bool,
    /// Keep the disks of a finding although the system has secrets, which they may hold.
    #[arg(long, conflicts_with_all = ["against", "from_disks"])]
    keep_disks: bool,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    images: ImagesArgs,
    #[command(flatten)]
    pub(crate) common: Common,
}

/// Flags of `schism demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// The seed of every scenario.
    #[arg(
        long,
        default_value_t = 1,
        env = "SCHISM_SEED",
        conflicts_with = "seeds"
    )]
    seed: u64,
    /// Run every scenario with each of these seeds, such as 1..20.
    #[arg(long, value_parser = seed_range)]
    seeds: Option<SeedRange>,
    /// Run only one scenario, such as sync-leader-killed, or those of a mode or a fault, such as async or no-fault.
    #[arg(long)]
    only: Option<String>,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl Common {
    fn node_binary(&self) -> PathBuf {
        self.node_binary
            .clone()
            .unwrap_or_else(doctor::node_program)
    }

    /// The defaults, except for where runs are recorded and what is deployed.
    fn recording_in(runs: &Path, node_binary: Option<&PathBuf>) -> Self {
        Self {
            output: Output {
                runs: runs.to_owned(),
                progress: Mode::Auto,
                format: Format::Human,
                expect: Vec::new(),
            },
            node_binary: node_binary.cloned(),
            stop_on_first: false,
            partition: None,
            into: None,
        }
    }
}

/// Runs trial files.
pub(crate) fn run(args: &RunArgs, console: &Console) -> Result<u8, Refused> {
    if args.from_disks || !args.against.is_empty() {
        let [named] = &args.trials.trials[..] else {
            return Err(Refused::usage(
                "--against and --from-disks take one run; name its directory",
            ));
        };
        let flags = if args.from_disks {
            " --from-disks".to_owned()
        } else {
            super::options::words("against", &args.against)
        };
        // A bug's trial names its run too.
        let (named, trial) = match named.parent().zip(named.file_name()) {
            Some((run, name)) if named.is_file() => (&*Path::new(".").join(run), name.to_str()),
            _ => (&**named, None),
        };
        let run = super::one_run(named, &args.common.output.runs, |run| {
            format!("{} run {run}{flags}", console.program)
        })?;
        return match args.from_disks {
            true => boot::run(&run, args, console),
            false => against::run((&run, trial), args, console),
        };
    }
    run_trials(args, console)
}

/// The last seed of a campaign, and what it has tried. The first nightly job has none before it.
fn continued(directory: &Path, console: &Console) -> Result<(u64, Tried), Refused> {
    if !directory.exists() {
        console.warn(&format!(
            "{} is not there, so this is the first campaign",
            directory.display()
        ));
        return Ok((0, Tried::default()));
    }
    let runs = read_runs(directory).map_err(|why| {
        Refused::usage(format!(
            "--after needs the directory of a campaign: failed to {why}"
        ))
    })?;
    let hit = crate::report::crashes::coverage(&runs)
        .into_iter()
        .flat_map(|all| all.hit);
    Ok((
        runs.iter().map(|run| run.seed).max().unwrap_or(0),
        Tried {
            points: hit.collect(),
            trials: runs.iter().map(|run| run.name.clone()).collect(),
        },
    ))
}

fn run_trials(args: &RunArgs, console: &Console) -> Result<u8, Refused> {
    let (last_seed, tried) = args
        .after
        .as_ref()
        .map(|earlier| continued(earlier, console))
        .transpose()?
        .unzip();
    let seed = args.seed.or(last_seed.map(|last| last.wrapping_add(1)));

    let known = KnownFile::load(args.known.as_deref()).map_err(Refused::usage)?;
    let (mut plans, mut own_hosts) = (Vec::new(), String::new());
    let mut sources = Vec::new();
    let (images, mut doubts) = (&args.images, Vec::new());
    let mut budget = crate::run::budget::Budget::default();
    let mut meet = |base: &mut Scenario| {
        if !args.plan {
            if !args.trials.chooses_upgrades() {
                super::labs::fetch_old_version(base, images, console)?;
            }
            doubts.extend(super::labs::meet(
                base,
                !args.trials.names_leaderless(),
                &mut budget,
                images,
                console,
            )?);
        }
        Ok(())
    };
    let (all, checklist) = args.trials.all(images, &mut meet, true, console)?;
    for (file, trials) in all {
        // What is done to containers ends with schism.
        if trials
            .iter()
            .any(|trial| !trial.uses_lab() && !trial.in_docker())
        {
            own_hosts += &format!(" {}", quote(&file.to_string_lossy()));
        }
        sources.push((
            file.as_path(),
            Vec::from_iter(trials.iter().map(|trial| trial.name.clone())),
        ));
        plans.extend(trials);
    }
    if let Some(seeds) = &args.seeds {
        plans = seeds.plans(&plans)?;
    }
    for plan in &mut plans {
        plan.seed = seed.unwrap_or(plan.seed);
        if let Some(system) = plan.system.described_mut() {
            system.keep_disks |= args.keep_disks;
        }
    }
    let is_whole = !args.trials.is_narrowed() && plans.iter().all(|plan| plan.policy().is_of_set);
    let goes_on = is_whole && args.time.is_some();
    let mut attached: Vec<String> = plans.iter().filter_map(Scenario::intent).collect();
    if goes_on && !attached.is_empty() {
        attached.push(
            "  search   these runs are repeated with other seeds until --time is over".to_owned(),
        );
    }
    let mut projects = Vec::from_iter(plans.iter().filter_map(Scenario::project));
    projects.dedup();
    let guard = || -> Result<Vec<_>, _> {
        let all = plans
            .iter()
            .map(|plan| super::drill::guard(plan, None, console));
        all.collect()
    };
    if args.plan {
        let risks = super::drill::forecasts(plans.iter().zip(guard()?), console);
        let nothing = "these trials touch no system of yours: they bring their own".to_owned();
        let deployed =
            std::collections::BTreeSet::from_iter(plans.iter().filter_map(Scenario::deployment));
        console.print(
            &projects
                .into_iter()
                .chain(deployed)
                .chain(attached)
                .reduce(|all, one| all + "\n" + &one)
                .unwrap_or(nothing),
        );
        risks.iter().for_each(|risk| console.print(risk));
        return Ok(0);
    }
    projects.iter().for_each(|roles| console.warn(roles));
    if !attached.is_empty() && !args.yes {
        ask(&attached, console)?;
    }
    guard()?;
    let name = match plans.as_slice() {
        [plan] => plan.name.clone(),
        [
            plan @ Scenario {
                label: Some(label), ..
            },
            ..,
        ] if plan.policy().is_of_set && args.trials.trials.len() == 1 => label.mode.clone(),
        _ if !args.trials.modes.is_empty() => "modes".into(),
        _ => "campaign".into(),
    };
    // The parts of a campaign must agree on its runs, whatever their machines.
    budget.is_default =
        is_whole && args.time.is_none() && args.seeds.is_none() && args.common.partition.is_none();
    // The time of downloads does not count.
    let time = args.time.or(budget.is_default.then_some(DEFAULT_TIME));
    budget.time = time.map(|time| time.saturating_sub(budget.spent));
    let may_follow = args.follow_up.is_none() && !args.fail_fast && !budget.paces.is_empty();
    let fifth = time.filter(|_| may_follow).map(|time| time / 5);
    budget.follow_up = fifth
        .filter(|time| *time >= LEAST_FOLLOW_UP)
        .unwrap_or_default();
    budget.known = known.current(&crate::store::utc_stamp(std::time::SystemTime::now())[..10]);
    budget.tried = tried.unwrap_or_default();
    // An attached system is not measured, and gets only the runs that its owner has agreed to.
    budget.stride = (goes_on || budget.is_default && !budget.paces.is_empty())
        .then(|| args.common.partition.map_or(1, |part| part.of as u64));
    budget.shares = plans.len().try_into().unwrap_or(u32::MAX);
    let heal = format!("{} heal{own_hosts}", console.program);
    let command = format!(
        "{} run {}{}",
        console.program,
        args.trials.words(),
        seeds(args.seeds.as_ref(), seed)
            + &String::from_iter(args.time.map(|time| format!(" --time {}s", time.as_secs())))
    );
    let job =
        Job {
            plans,
            name: &name,
            command,
            checklist,
            heal: (!own_hosts.is_empty()).then_some(heal),
            tally: args.tally,
            reuses_cluster: args.reuse_cluster,
            // The runs on one cluster may build on each other, and a comparison measures latencies.
            jobs: if args.reuse_cluster || !args.trials.modes.is_empty() && args.jobs.jobs.is_none()
            {
                JobsArgs::ONE
            } else {
                args.jobs
            },
            fails_fast: args.fail_fast,
            known,
            doubts,
            follow_up: args.follow_up,
            images: args.images.clone(),
            replay: match &args.trials.trials[..] {
                [file] => replay::Replay::of(file, &args.trials.options.words()),
                _ => None,
            },
            budget,
            rerun: Some(&|failed| {
                let mut flags = String::from_iter(
                    args.common
                        .output
                        .expect
                        .iter()
                        .map(|wanted| format!(" --expect {}", quote(&wanted.to_string()))),
                );
                flags.extend(args.common.node_binary.iter().map(|program| {
                    format!(" --node-binary {}", quote(&program.to_string_lossy()))
                }));
                Vec::from_iter(
                    args.trials
                        .words_for(&sources, failed)
                        .iter()
                        .map(|words| format!("{} run {words}{flags}", console.program)),
                )
            }),
            ..Job::default()
        };
    run_job(job, &args.common, console)
}

/// Runs a drill.
pub(crate) fn drill(args: &super::drill::DrillArgs, console: &Console) -> Result<u8, Refused> {
    if let Some(run) = &args.finish {
        return super::drill::finish::run(run, &args.images, console);
    }
    let (plan, intent) = args.trial(console)?;
    if args.plan {
        console.print(&intent);
        return Ok(0);
    }
    if !args.yes {
        ask(&[intent], console)?;
        // The answer may have taken long.
        super::drill::guard(&plan, None, console)?;
    }
    let name = plan.name.clone();
    run_job(
        Job {
            plans: vec![plan],
            name: &name,
            images: args.images.clone(),
            ..Job::default()
        },
        &Common {
            output: args.output.clone(),
            ..Common::recording_in(&args.output.runs, None)
        },
        console,
    )
}

/// The flags for these seeds.
fn seeds(range: Option<&SeedRange>, seed: Option<u64>) -> String {
    let range = range.map(|seeds| format!(" --seeds {}..{}", seeds.0.start(), seeds.0.end()));
    let one = seed.map(|seed| format!(" --seed {seed}"));
    range.or(one).unwrap_or_default()
}

/// Shows what would happen, and asks whether it may.
pub(crate) fn ask(intents: &[String], console: &Console) -> Result<(), Refused> {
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
        // It measures latencies.
        jobs: JobsArgs::ONE,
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
        jobs: JobsArgs::ONE,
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
    let plans = matrix::on_hosts(args)?.into_iter();
    let job = Job {
        plans: plans.map(|(_, plan)| plan).collect(),
        name: "matrix",
        jobs: JobsArgs {
            jobs: args.labs.or(std::num::NonZero::new(checkers::cores())),
        },
        command: format!("{} matrix --lab", console.program),
        summary: Some(&|verdicts, directory| matrix::summary(args, verdicts, directory, console)),
        ..Job::default()
    };
    let common = Common {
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
        observes: true,
        jobs: args.jobs,
        summary: Some(&|verdicts, directory| levels::report(args, verdicts, directory, console)),
        ..Job::default()
    };
    let mut common = Common::recording_in(&args.runs, None);
    common.output.progress = args.progress;
    run_job(job, &common, console)
}
