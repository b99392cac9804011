//! Gives a list of trials to the runner, and makes an exit code of their verdicts.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Common;
use super::print::print_verdict;
use crate::commands::labs::{self, JobsArgs};
use crate::commands::{Console, Format, Refused, image, merge};
use crate::exit::INTERRUPTED;
use crate::report::campaign::{RunList, directory_of, summarise, worse};
use crate::report::escape::one_line;
use crate::report::known::KnownFile;
use crate::report::set::MOST_LISTED;
use crate::report::table::plain;
use crate::report::verdict::decision::Terms;
use crate::report::verdict::word::Word;
use crate::report::verdict::{RunVerdict, Status};
use crate::report::words::capital;
use crate::run::budget::LEAST_FOLLOW_UP;
use crate::run::campaign::{Campaign, Destination};
use crate::run::progress::Mode;
use crate::run::runner::Labs;
use crate::run::runner::{Halt, Overview, Runner};
use crate::trial::checklist::Checklist;
use crate::trial::claim::Claim;
use crate::trial::expect::Wanted;
use crate::trial::{Scenario, digest};

/// A campaign on hosts, and how its results are printed.
#[derive(Default)]
pub(super) struct Job<'a> {
    pub plans: Vec<Scenario>,
    pub checklist: Checklist,
    /// The name of its directory.
    pub name: &'a str,
    /// The command that runs it, but for its directory and its part.
    pub command: String,
    /// The command that heals its hosts, if they are the user's own.
    pub heal: Option<String>,
    pub reuses_cluster: bool,
    pub jobs: JobsArgs,
    pub images: image::ImagesArgs,
    pub fails_fast: bool,
    pub known: KnownFile,
    pub replay: Option<super::replay::Replay>,
    /// The time of `--follow-up`.
    pub follow_up: Option<Duration>,
    pub budget: crate::run::budget::Budget,
    /// What the first contact with its systems left open.
    pub doubts: Vec<String>,
    /// Makes the commands that repeat these of its plans.
    pub rerun: Option<&'a Rerun<'a>>,
    /// Whether the seeds of a trial are counted together, instead of a row for each.
    pub tally: bool,
    /// Whether anomalies are what it measures, so that they fail nothing.
    pub observes: bool,
    /// Makes a text of its own of the verdicts, and the exit code.
    pub summary: Option<&'a SummaryOf<'a>>,
}

type SummaryOf<'a> = dyn Fn(&[RunVerdict], &Path) -> Result<(String, u8), Refused> + 'a;

type Rerun<'a> = dyn Fn(&[&Scenario]) -> Vec<String> + 'a;

/// Runs a campaign, and records it from the beginning, however it ends.
pub(super) fn run_job(mut job: Job<'_>, common: &Common, console: &Console) -> Result<u8, Refused> {
    let consent = console.consent()?;
    for claim in common.output.expect.iter().filter_map(Wanted::held) {
        ask_for(claim, &mut job);
    }
    let mut names = HashSet::new();
    for plan in &mut job.plans {
        plan.on_hosts().map_err(Refused::usage)?;
        plan.load.stop_on_first |=
            common.stop_on_first || job.fails_fast && plan.promises_linearizability();
        if !names.insert((plan.name.clone(), plan.seed)) {
            let (name, seed) = (&plan.name, plan.seed);
            return Err(Refused::usage(format!(
                "there are two trials called {name} with seed {seed}: give one of them another name"
            )));
        }
    }
    let equipped = image::equip_clients(&mut job.plans, &job.images, consent, console.stderr);
    let digest = digest::of(&job.plans, &common.node_binary(), consent);
    let destination = Destination {
        runs: &common.output.runs,
        into: common.into.as_deref(),
        part: common.partition,
    };
    let is_single = job.plans.len() == 1
        && common.into.is_none()
        && common.partition.is_none()
        && job.summary.is_none()
        && job.budget.stride.is_none()
        && job.checklist.open().all(|entry| entry.planned);
    let list = match common.partition.filter(|_| job.budget.time.is_some()) {
        // Nobody knows which trials will fit, so each part gets all of them. Only the first is sure to run.
        Some(part) => {
            let first = job
                .plans
                .iter()
                .min_by_key(|plan| crate::run::order::position(plan))
                .expect("a job has a plan");
            let seeds = (0..part.of as u64).map(|other| first.seed.wrapping_add(other));
            let firsts = Vec::from_iter(seeds.map(|seed| first.with_seed(seed)));
            job.plans
                .iter_mut()
                .for_each(|plan| plan.seed = plan.seed.wrapping_add(part.number as u64 - 1));
            RunList::new(&firsts, &job.command, digest)
        }
        None => {
            let (list, mut places) = (RunList::new(&job.plans, &job.command, digest), 0..);
            job.plans.retain(|_| {
                places
                    .next()
                    .zip(common.partition)
                    .is_none_or(|(place, part)| part.has(place))
            });
            list
        }
    };
    let (directory, _locks) = destination.open(job.name, (!is_single).then_some(list))?;
    if destination.is_shared() {
        job.checklist.add(Checklist::read(&directory));
    }
    job.checklist.write_to(&directory)?;
    let campaign = Campaign {
        plans: &job.plans,
        directory: &directory,
        is_single,
        budget: &job.budget,
        is_shared: destination.is_shared(),
        reuses_cluster: job.reuses_cluster,
    };
    if job.plans.is_empty() {
        campaign.record(&summarise(&directory, Vec::new(), None))?;
        return Err(Refused {
            code: Status::NothingToCheck.exit_code(),
            sentence: "this part holds none of the runs".to_owned(),
        });
    }
    let record = |why: Option<&str>| campaign.record_not_begun(why).map_err(Refused::failed);
    record(None)?;
    let result = equipped.and_then(|()| run_campaign(&campaign, &job, common, console));
    if let Err(refused) = &result {
        record(Some(&refused.sentence))?;
    }
    result
}

/// Lets the trials check a claim of `--expect`. Standard trials whose workload cannot do that would stay undecided, and are left out.
fn ask_for(claim: Claim, job: &mut Job<'_>) {
    if job.plans.iter().any(|plan| plan.can_check(claim)) {
        let is_useless = |plan: &mut Scenario| plan.policy().is_of_set && !plan.can_check(claim);
        for plan in job.plans.extract_if(.., is_useless) {
            job.checklist.leave_out(&plan, "--expect");
        }
    }
    job.plans.iter_mut().for_each(|plan| plan.also_check(claim));
}

fn run_campaign(
    campaign: &Campaign<'_>,
    job: &Job<'_>,
    common: &Common,
    console: &Console,
) -> Result<u8, Refused> {
    let layers = labs::layers(campaign.plans, &job.images, console)?;
    let mut settings = job.jobs.settings(&layers, console, console.consent()?);
    settings.heal.clone_from(&job.heal);
    settings.is_calm = campaign.plans.iter().all(|plan| plan.faults.is_empty());
    settings.context.node_binary = common.node_binary();
    settings.context.progress = match common.output.progress {
        // Such a terminal cannot redraw a line.
        Mode::Auto if console.is_dumb => Mode::Plain,
        progress => progress,
    };
    let mut runner = Runner::new(settings);
    let (mut done, all) = (0, campaign.plans.len());
    runner
        .capacity
        .restrict(job.budget.most_labs(checkers::cores()));
    let spent = job.budget.spent;
    let overview = Overview {
        time: job.budget.time.map(|left| (left + spent, spent)),
        planned: all,
        ..Overview::default()
    };
    let overview = (all > MOST_LISTED && campaign.plans[0].policy().is_of_set)
        .then(|| runner.show_as_whole(overview))
        .flatten();
    let mut bugs = HashSet::new();
    let today = &crate::store::utc_stamp(std::time::SystemTime::now())[..10];
    let mut terms = Terms {
        known: job.known.current(today),
        measures: job.observes,
        ..Terms::expecting(&common.output.expect)
    };
    let report = |plan: &Scenario, verdict: &RunVerdict, all: usize| {
        let word = verdict.decide(&terms).word;
        let has_failed = word.code() == Status::Violated.exit_code();
        done += 1;
        let failing = verdict.proven_bugs().into_iter().filter(|_| has_failed);
        let new = Vec::from_iter(failing.filter(|bug| bugs.insert(bug.fingerprint.clone())));
        if let Some(mut overview) = overview.as_ref().map(|shared| shared.borrow_mut()) {
            (overview.done, overview.planned, overview.bugs) = (done, all, bugs.len());
        }
        let is_notable = overview.is_none() || ![Word::Held, Word::Skipped].contains(&word);
        if all > 1 && common.output.format == Format::Human && is_notable {
            let status = match word {
                Word::Held if job.replay.is_some() => "not reproduced",
                word => word.as_str(),
            };
            let mut text = format!(
                "[{done}/{all}] {} seed {}: {status}",
                verdict.name, verdict.seed
            );
            text.extend(
                new.iter()
                    .map(|bug| format!("\n  new bug: {}", one_line(&bug.name()))),
            );
            console.warn(&plain(&console.folded(&text), console.charset));
        }
        has_failed && (job.fails_fast || plan.policy().is_of_set && common.stop_on_first)
    };
    let mut verdict = campaign.run(&mut runner, report)?;
    let is_interrupted = runner.halt() == Some(Halt::Interrupted);
    // A default run may end a little later, so that a late finding gets its trial too.
    let left = job
        .budget
        .time
        .unwrap_or_default()
        .saturating_sub(runner.now());
    let least = LEAST_FOLLOW_UP * 2 * u32::from(job.budget.is_default);
    let share =
        Some(left.max(least).min(job.budget.follow_up)).filter(|time| *time >= LEAST_FOLLOW_UP / 2);
    let follow_up = job.follow_up.or(share).unwrap_or_default();
    let room = runner.capacity.peak;
    drop(runner);
    if let earlier @ 1.. = verdict.runs.len() - done {
        let place = campaign.directory.display();
        console.warn(&format!(
            "{earlier} of {all} runs were in {place} already, and did not run again"
        ));
    }
    if let Some(summary) = job.summary {
        let (text, code) = summary(&verdict.runs, campaign.directory)?;
        console.print(&text);
        return Ok(match &verdict.why {
            _ if is_interrupted => INTERRUPTED,
            Some(why) => {
                console.warn(why);
                worse(code, Status::NotValid.exit_code())
            }
            None => code,
        });
    }
    let mut known = job.known.clone();
    let warnings = known.migrate(&crate::commands::runs_in(campaign.directory));
    warnings.iter().for_each(|warning| console.warn(warning));
    terms.known = known.current(today);
    if !is_interrupted
        && let Err(refused) = super::follow::all(
            campaign,
            (&mut verdict.runs, &terms.known),
            (follow_up, room),
            job,
            common,
            console,
        )
    {
        console.warn(&format!(
            "the causes were not measured: {}",
            refused.sentence
        ));
    }
    let replay = job.replay.as_ref().filter(|_| !is_interrupted);
    let missed = replay.and_then(|replay| replay.conclude(campaign, &verdict.runs));
    let mut code = verdict
        .why
        .as_ref()
        .map_or(0, |_| Status::NotValid.exit_code());
    if common.output.expect.is_empty() {
        code = worse(code, verdict.checklist.word().code());
    }
    let (mut unmet, mut failed) = (Vec::new(), HashSet::new());
    for run in &verdict.runs {
        let (own, sentences) = run.on_terms(&Terms {
            measures: false,
            ..terms.clone()
        });
        code = worse(code, own);
        failed.extend((own != 0).then_some((&run.name, run.seed)));
        unmet.extend(
            sentences
                .iter()
                .map(|unmet| format!("{}: {unmet}", run.name)),
        );
    }
    if is_interrupted {
        code = INTERRUPTED;
    }
    if !campaign.is_single && !campaign.is_shared {
        let place = |run: &RunVerdict| PathBuf::from(directory_of(&run.name, run.seed));
        let places: Vec<PathBuf> = verdict.runs.iter().map(place).collect();
        if let Err(refused) = merge::draw(campaign.directory, &places, &verdict.runs) {
            console.warn(&refused.sentence);
        }
    }
    let failed = Vec::from_iter(
        verdict
            .runs
            .iter()
            .filter(|run| failed.contains(&(&run.name, run.seed)))
            .filter_map(|run| campaign.plan_of(run)),
    );
    let failed = Vec::from_iter(&failed);
    let reruns = job.rerun.map(|rerun| rerun(&failed)).unwrap_or_default();
    for run in verdict
        .runs
        .iter_mut()
        .filter(|_| common.output.format == Format::Human)
    {
        run.apply(terms.clone());
    }
    match missed.filter(|_| code == 0 && common.output.format == Format::Human) {
        Some([headline, sentence]) => {
            let text = format!("✓ {}   exit 0\n  {sentence}", capital(&headline));
            console.print(&plain(&console.folded(&text), console.charset));
        }
        None => print_verdict(
            campaign,
            &verdict,
            code,
            job,
            &reruns,
            common.output.format,
            console,
        ),
    }
    unmet.iter().for_each(|sentence| console.warn(sentence));
    Ok(code)
}
