//! Measures what the violations of a campaign depend on. Nothing here changes a result.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::Common;
use super::campaign::Job;
use crate::commands::repeat::{self, Repeater};
use crate::commands::shrink::{SMALLEST, Shown};
use crate::commands::{Console, Refused, image, verdict_in};
use crate::hosts::disks::DISKS;
use crate::report::account::logs;
use crate::report::causes::{Causes, Variant};
use crate::report::html;
use crate::report::metric::Metric;
use crate::report::verdict::RunVerdict;
use crate::report::verdict::word::Word;
use crate::report::words::about;
use crate::run::campaign::Campaign;
use crate::run::{self, AT_POINT};
use crate::store::PLAN;
use crate::suites::ablation;
use crate::suites::signature::Signature;
use crate::trial::Scenario;

const REPEATS: usize = 3;

/// The trial that repeats a run.
pub(super) fn trial_of(run: &Path, console: &Console) -> Result<Scenario, Refused> {
    let file = Some(run.join(AT_POINT)).filter(|file| file.exists());
    Ok(Scenario::open(
        &file.unwrap_or(run.join(PLAN)),
        console.consent()?,
    )?)
}

/// Tells the run that holds this trial file whether its finding has recurred.
pub(super) fn note_replay(
    file: &Path,
    flags: &str,
    campaign: &Campaign<'_>,
    runs: &[RunVerdict],
) -> Option<()> {
    let name = [PLAN, AT_POINT, SMALLEST]
        .into_iter()
        .find(|name| file.ends_with(name))?;
    let place = file.parent()?;
    let signature = Signature::of_run(&verdict_in(place).ok()?)?;
    let all = runs
        .iter()
        .filter_map(|run| verdict_in(&campaign.place_of(&campaign.plan_of(run)?)).ok());
    let shown = Vec::from_iter(
        all.filter(RunVerdict::is_judged)
            .map(|run| signature.is_shown_by(&run)),
    );
    (!shown.is_empty()).then(|| {
        crate::report::causes::note_later(
            place,
            &format!(
                "{name}{flags}: shown in {} of {} runs",
                shown.iter().filter(|one| **one).count(),
                shown.len()
            ),
        )
    })
}

/// Follows the run that showed each symptom soonest, since its repeats are shortest.
pub(super) fn all(
    campaign: &Campaign<'_>,
    runs: &mut [RunVerdict],
    time: Duration,
    job: &Job<'_>,
    common: &Common,
    console: &Console,
) -> Result<(), Refused> {
    let is_search = job.budget.stride.is_some();
    let place = |run: &RunVerdict| {
        let plan = campaign.plan_of(run)?;
        ((plan.uses_lab() || is_search && !plan.is_attached()) && plan.system.described().is_some())
            .then(|| campaign.place_of(&plan))
    };
    let healthy = Vec::from_iter(
        runs.iter()
            .filter(|run| run.word() == Word::Held)
            .filter_map(place),
    );
    let mut firsts: Vec<(Signature, PathBuf, &mut RunVerdict)> = Vec::new();
    let mut violated = Vec::from_iter(runs.iter_mut().filter(|run| run.word() == Word::Violated));
    violated.sort_by_cached_key(|run| run.rounds_to_violation());
    for run in violated {
        let Some(place) = place(run) else { continue };
        let signature = Signature::of_run(&verdict_in(&place)?);
        if let Some(signature) =
            signature.filter(|one| firsts.iter().all(|(other, ..)| other != one))
        {
            logs::note_healthy(&place, &healthy);
            firsts.push((signature, place, run));
        }
    }
    if firsts.is_empty() || time.is_zero() {
        return Ok(());
    }
    let mut plans = firsts
        .iter()
        .map(|(_, place, _)| trial_of(place, console))
        .collect::<Result<Vec<_>, _>>()?;
    image::equip_clients(&mut plans, &job.images, console.consent()?, console.stderr)?;
    if common.output.progress != run::progress::Mode::Json {
        for (signature, _, run) in &firsts {
            console.warn(&format!("{}: {signature}", run.name));
        }
        console.warn(&format!(
            "measuring the causes for up to {}; Ctrl-C or --follow-up 0s skips that",
            about(time)
        ));
    }
    let (end, mut left) = (Instant::now() + time, firsts.len());
    let work = |repeater: &mut Repeater<'_>| {
        for ((signature, place, row), plan) in firsts.into_iter().zip(&plans) {
            let share = end
                .saturating_duration_since(Instant::now())
                .div_f64(left as f64);
            left -= 1;
            let (mut whole, deadline) = (verdict_in(&place)?, Instant::now() + share);
            let mut causes = Causes {
                disks_show_it: !repeater.is_stopped() && disks_show_it(&place, deadline),
                ..Causes::default()
            };
            let time = Duration::from_millis(whole.total(Metric::LoadMs).unsigned_abs());
            let mut shrunk = None;
            if is_search || plan.random_rounds().is_some() {
                (causes.smallest, shrunk) = shrink(
                    repeater,
                    plan,
                    &whole,
                    (&signature, &place),
                    deadline - share / 3,
                )?
                .unzip();
            }
            // A whole cluster's rounds would not end in time.
            let plan = shrunk
                .as_ref()
                .filter(|_| plan.random_rounds().is_some())
                .unwrap_or(plan);
            causes.variants = measure(repeater, (plan, time), (&signature, &place), deadline)?;
            let boot = format!(
                "{} run {} --from-disks",
                console.program,
                run::printed(&place)
            );
            for verdict in [&mut whole, row] {
                verdict.note_causes(causes.clone());
                if causes.disks_show_it && verdict.reproduce.len() == 2 {
                    verdict.reproduce.push(boot.clone());
                }
            }
            run::write_verdict(&whole, &place).map_err(Refused::failed)?;
            html::write_or_warn(&place);
        }
        Ok(0)
    };
    repeat::with_hosts(
        &plans,
        (&job.images, job.jobs, common.output.progress),
        &common.output.runs,
        console,
        work,
    )
    .map(drop)
}

/// Writes the smallest trial that shows it in time, and keeps its run. Returns it with its size, unless that is the same.
fn shrink(
    repeater: &mut Repeater<'_>,
    plan: &Scenario,
    verdict: &RunVerdict,
    (signature, place): (&Signature, &Path),
    deadline: Instant,
) -> Result<Option<(String, Scenario)>, Refused> {
    let (first, kept) = (
        Shown::of(plan, signature.claim, verdict),
        place.join(crate::report::causes::SHORTEST),
    );
    let least = first.smallest(usize::MAX, |plans| {
        repeater.still_shows(plans, (signature, Default::default()), deadline, &kept)
    })?;
    first.write(&least, &place.join(SMALLEST))?;
    Ok(kept.exists().then(|| {
        html::write_or_warn(&kept);
        (least.size(), least.plan)
    }))
}

/// Each variant gets one run before any gets a second.
fn measure(
    repeater: &mut Repeater<'_>,
    (plan, time): (&Scenario, Duration),
    (signature, place): (&Signature, &Path),
    deadline: Instant,
) -> Result<Vec<Variant>, Refused> {
    let all = [
        vec![("repeats".to_owned(), plan.clone())],
        ablation::of(plan, time),
    ]
    .concat();
    let (words, plans): (Vec<_>, Vec<_>) = all.into_iter().unzip();
    let mut variants =
        Vec::from_iter(words.into_iter().zip(&plans).map(|(words, other)| Variant {
            words,
            is_option: other.system != plan.system,
            shown: 0,
            runs: 0,
        }));
    repeater.each(
        plans.iter().cycle().take(plans.len() * REPEATS).cloned(),
        deadline,
        |repeater, attempt| {
            let at = plans.iter().position(|plan| *plan == attempt.0.job.plan);
            if let Some((at, is_shown)) = at.zip(attempt.decides(signature)) {
                let one = &mut variants[at];
                (one.shown, one.runs) = (one.shown + u32::from(is_shown), one.runs + 1);
                repeater.say(&format!("  {} of {} {}", one.shown, one.runs, one.words));
                if !is_shown {
                    logs::note_healthy(place, &[attempt.place().to_owned()]);
                }
            }
            Ok(false)
        },
    )?;
    Ok(variants)
}

/// A lab is entered by a process without threads, so this runs the command that it will print.
fn disks_show_it(run: &Path, deadline: Instant) -> bool {
    let program = std::env::current_exe()
        .ok()
        .filter(|_| run.join(DISKS).exists());
    let child = program.and_then(|program| {
        let mut command = Command::new(program);
        command.arg("run").arg(run).args(["--from-disks", "--yes"]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .ok()
    });
    let Some(mut child) = child else {
        return false;
    };
    while matches!(child.try_wait(), Ok(None)) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    drop(child.kill());
    child.wait().is_ok_and(|status| status.code() == Some(1))
}
