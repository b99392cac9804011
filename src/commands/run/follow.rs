//! The follow-up of a campaign, which looks for a small trial and a cause for each bug. Nothing here changes a result.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::Common;
use super::campaign::Job;
use crate::commands::repeat::{self, Repeater};
use crate::commands::shrink::{SMALLEST, Shown};
use crate::commands::{Console, Refused, image, verdict_in};
use crate::hosts::disks::DISKS;
use crate::report::account::logs;
use crate::report::bugs::Bug;
use crate::report::causes::{BUG, Causes};
use crate::report::escape::one_line;
use crate::report::html;
use crate::report::verdict::RunVerdict;
use crate::report::verdict::word::Word;
use crate::report::words::{about, many};
use crate::run::campaign::Campaign;
use crate::run::{self, progress::Mode};
use crate::store::{self, PLAN};
use crate::suites::reduction::{Elsewhere, Reduction};
use crate::suites::signature::Signature;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// One bug, and the run from which its small trial is made.
struct Case {
    bug: Bug,
    signature: Signature,
    /// The position of that run in the campaign, its directory and its trial.
    row: usize,
    place: PathBuf,
    plan: Scenario,
    reduction: Reduction,
    /// What is known before the repeats.
    causes: Causes,
    /// The directories of the campaign's runs that held.
    healthy: Vec<PathBuf>,
    /// The run of the best trial.
    shown: Option<Shown>,
}

/// Returns a case for each bug that is not known. A scripted trial is the best example, since it is short. Then come listed rounds,
/// which can be repeated one by one.
fn cases(
    campaign: &Campaign<'_>,
    runs: &[RunVerdict],
    known: &[String],
    console: &Console,
) -> Result<Vec<Case>, Refused> {
    let is_search = campaign.budget.stride.is_some();
    let places = runs.iter().enumerate().filter_map(|(row, run)| {
        let plan = campaign.plan_of(run)?;
        let is_own = plan.uses_lab() || is_search && !plan.is_attached();
        let kind = (plan.has_rounds(), plan.random_rounds().is_none());
        (is_own && plan.system.described().is_some()).then(|| (kind, row, campaign.place_of(&plan)))
    });
    let mut places = Vec::from_iter(places);
    places.sort();
    let with = |word| {
        places
            .iter()
            .filter(move |(_, row, _)| runs[*row].word() == word)
    };
    let healthy = Vec::from_iter(with(Word::Held).map(|(.., place)| place.clone()));
    let (mut cases, mut seen) = (Vec::<Case>::new(), known.to_vec());
    for (_, row, place) in with(Word::Violated) {
        let place = &runs[*row].proven_in(place);
        let verdict = verdict_in(place)?;
        for bug in verdict.failing_bugs() {
            let Some(signature) =
                Signature::of_bug(&verdict, &bug).filter(|_| !seen.contains(&bug.fingerprint))
            else {
                continue;
            };
            seen.push(bug.fingerprint.clone());
            logs::note_healthy(place, &healthy);
            let plan = Scenario::open(&place.join(PLAN), console.consent()?)?;
            let mut reduction = Reduction::new((&plan, &verdict), signature.claim, None, false);
            let others = runs
                .iter()
                .enumerate()
                .filter(|(other, _)| other != row)
                .map(|(_, run)| run);
            let checks = others.filter(|run| run.claim(signature.claim).is_some());
            reduction.elsewhere = Elsewhere::of(checks, &bug).unwrap_or_default();
            if !is_search && plan.random_rounds().is_none() {
                reduction.tries = 0;
            }
            let trial = match cases.iter().filter(|case| case.row == *row).count() {
                0 => BUG.to_owned(),
                earlier => format!("bug-{}.toml", earlier + 1),
            };
            let causes = Causes {
                trial: Some(trial),
                ..Causes::default()
            };
            cases.push(Case {
                bug,
                signature,
                row: *row,
                place: place.clone(),
                plan,
                reduction,
                causes,
                healthy: healthy.clone(),
                shown: None,
            });
        }
    }
    for case in &mut cases {
        let others = seen.iter().filter(|other| **other != case.bug.fingerprint);
        case.signature.others = others.cloned().collect();
    }
    Ok(cases)
}

/// Follows all bugs at once, within this time and in as many labs as the campaign had `room` for.
pub(super) fn all(
    campaign: &Campaign<'_>,
    (runs, known): (&mut [RunVerdict], &[String]),
    (time, room): (Duration, usize),
    job: &Job<'_>,
    common: &Common,
    console: &Console,
) -> Result<(), Refused> {
    let (begun, mut cases) = (Instant::now(), cases(campaign, runs, known, console)?);
    if cases.is_empty() || time.is_zero() {
        return Ok(());
    }
    let mut plans = Vec::from_iter(cases.iter().map(|case| case.plan.clone()));
    image::equip_clients(&mut plans, &job.images, console.consent()?, console.stderr)?;
    for (case, plan) in cases.iter_mut().zip(&plans) {
        case.reduction.equip(plan);
    }
    if common.output.progress != Mode::Json {
        let (bugs, time) = (many(cases.len(), "bug"), about(time));
        console.warn(&format!(
            "looking for the causes of {bugs} for up to {time}; Ctrl-C skips that"
        ));
    }
    let work = |repeater: &mut Repeater<'_>| {
        repeater.runner.capacity.resume(room);
        for some in cases.chunks_mut(room) {
            let deadline = begun + time / 4;
            let may_boot = !repeater.is_stopped() && Instant::now() < deadline;
            let boots = Vec::from_iter(
                some.iter()
                    .map(|case| may_boot.then(|| case.boot_from_disks()).flatten()),
            );
            for (case, boot) in some.iter_mut().zip(boots) {
                case.causes.disks_show_it = boot.is_some_and(|boot| shows_it(boot, deadline));
            }
        }
        reduce(repeater, &mut cases, begun, time)?;
        for case in &cases {
            case.conclude(&mut runs[case.row], console)?;
        }
        Ok(0)
    };
    let labs = (&job.images, job.jobs, common.output.progress);
    repeat::with_hosts(&plans, labs, &common.output.runs, console, work).map(drop)
}

/// Gives each free lab to the bug that has the fewest. The last quarter of the time only measures the trials that were found.
fn reduce(
    repeater: &mut Repeater<'_>,
    cases: &mut [Case],
    begun: Instant,
    time: Duration,
) -> Result<(), Refused> {
    loop {
        let supply = || {
            let mut order =
                Vec::from_iter(cases.iter_mut().map(|case| &mut case.reduction).enumerate());
            order.sort_by_key(|(_, one)| (one.running(), one.best.is_some(), one.runs()));
            order.into_iter().find_map(|(at, reduction)| {
                if begun.elapsed() > time - time / 4 {
                    reduction.tries = 0;
                }
                Some((at, reduction.next()?))
            })
        };
        let Some((at, attempt)) = repeater.next(Some(begun + time), supply)? else {
            return Ok(());
        };
        let case = &mut cases[at];
        if attempt.teach(&mut case.reduction, &case.signature) {
            let shown = Shown::of(
                &attempt.0.job.plan,
                case.signature.claim,
                &attempt.0.verdict,
            );
            if case.shown.is_none() {
                repeater.say(&format!("  reproduced: {}", one_line(&case.bug.name())));
            }
            if shown.plan.faults != case.plan.faults {
                repeater.keep(&attempt, &case.place.join(case.causes.kept()))?;
                case.causes.smallest = Some(shown.size());
            }
            case.shown = Some(shown);
        } else if attempt.decides(&case.signature) == Some(false) {
            logs::note_healthy(&case.place, &[attempt.place().to_owned()]);
        }
    }
}

impl Case {
    /// Starts a lab on the kept disks, if they can show the bug. A lab is entered by a process without threads, so this runs the command
    /// that it will print.
    fn boot_from_disks(&self) -> Option<Child> {
        // The first finding of a lost write may be a stale read.
        let verdict = verdict_in(&self.place).ok()?;
        let is_on_disk = [Claim::NO_CRASH, Claim::NO_LOST_WRITES]
            .into_iter()
            .filter_map(|claim| verdict.claim(claim))
            .any(|of| of.findings.iter().any(|id| self.bug.findings.contains(id)));
        (is_on_disk && self.place.join(DISKS).exists()).then_some(())?;
        let mut command = Command::new(std::env::current_exe().ok()?);
        command
            .arg("run")
            .arg(&self.place)
            .args(["--from-disks", "--yes"]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command.spawn().ok()
    }

    /// Writes the small trial, and adds what was measured to the verdict of the run and to its `row` in the campaign.
    fn conclude(&self, row: &mut RunVerdict, console: &Console) -> Result<(), Refused> {
        let causes = Causes {
            trial: self.causes.trial.clone().filter(|_| self.shown.is_some()),
            smallest: self.causes.smallest.clone(),
            disks_show_it: self.causes.disks_show_it,
            ..self.reduction.causes()
        };
        if let Some((shown, name)) = self.shown.as_ref().zip(causes.trial.as_ref()) {
            // The first fails while the bug is there, and the second expects the bug.
            let smallest = (name == BUG).then(|| (SMALLEST, shown.trial()));
            for (name, trial) in [(&**name, shown.plan.clone())].into_iter().chain(smallest) {
                store::write_file(&self.place.join(name), trial.to_toml().as_bytes())?;
            }
        }
        if causes.smallest.is_some() {
            logs::note_healthy(&self.place.join(causes.kept()), &self.healthy);
        }
        let mut whole = verdict_in(&self.place)?;
        let boot = format!(
            "{} run {} --from-disks",
            console.program,
            run::printed(&self.place)
        );
        for verdict in [&mut whole, row] {
            verdict.note_causes_of(&self.bug.fingerprint, &causes);
            if causes.disks_show_it && verdict.reproduce.len() == 2 {
                verdict.reproduce.push(boot.clone());
            }
        }
        run::write_verdict(&whole, &self.place)?;
        html::write_or_warn(&self.place);
        Ok(())
    }
}

fn shows_it(mut boot: Child, deadline: Instant) -> bool {
    while matches!(boot.try_wait(), Ok(None)) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    drop(boot.kill());
    boot.wait().is_ok_and(|status| status.code() == Some(1))
}
