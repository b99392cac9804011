//! The runs that repeat, compare and shrink a finding. Each leaves the disk again, unless it is kept.

use std::path::{Path, PathBuf};
use std::time::Instant;

use super::image::ImagesArgs;
use super::labs::{self, JobsArgs};
use super::{Console, Refused, verdict_in};
use crate::report::html;
use crate::run;
use crate::run::episodes::Tenancy;
use crate::run::progress::Mode;
use crate::run::runner::Labs;
use crate::run::runner::{Done, Halt, Job, Runner, RunnerError};
use crate::store;
use crate::suites::reduction::Reduction;
use crate::suites::signature::Signature;
use crate::systems::clients::left::{LEFT, UNFINISHED};
use crate::trial::Scenario;

pub(super) struct Repeater<'c> {
    pub runner: Runner<'c>,
    console: &'c Console,
    scratch: PathBuf,
    progress: Mode,
}

/// A run that has ended. Its directory goes with it, unless that knows of data on an attached system.
pub(super) struct Attempt(pub Done);

impl Drop for Attempt {
    fn drop(&mut self) {
        if !has_left_data(self.place()) {
            drop(store::remove(self.place()));
        }
    }
}

impl Attempt {
    pub(super) fn place(&self) -> &Path {
        &self.0.job.directory
    }

    /// Whether it shows the finding. Only a clean run that reached its situation counts against that.
    pub(super) fn decides(&self, finding: &Signature) -> Option<bool> {
        let verdict = &self.0.verdict;
        let could_have = match finding.is_suspect {
            true => verdict.is_judged(),
            false => verdict.claim(finding.claim).is_some(),
        };
        let is_clean = verdict.outcome().gap.is_none()
            && verdict.why.is_none()
            && !verdict.cut_short
            && Signature::of_run(verdict).is_none();
        let is_shown = finding.is_shown_by(verdict);
        (is_shown || could_have && is_clean).then_some(is_shown)
    }

    /// Tells a reduction the result. Returns whether this is a run of its new best trial.
    pub(super) fn teach(&self, reduction: &mut Reduction, finding: &Signature) -> bool {
        let Done {
            job, verdict, took, ..
        } = &self.0;
        let rounds = verdict.rounds().map_or(0, |all| all.rounds.len());
        reduction.learn(&job.plan, self.decides(finding), (rounds, *took))
    }
}

/// The trials must be equipped, and have all images that the work needs.
pub(super) fn with_hosts(
    plans: &[Scenario],
    (images, jobs, progress): (&ImagesArgs, JobsArgs, Mode),
    directory: &Path,
    console: &Console,
    work: impl FnOnce(&mut Repeater<'_>) -> Result<u8, Refused>,
) -> Result<u8, Refused> {
    // Two levels down, so that they are no runs of a campaign.
    let scratch = directory.join(format!("running-{}", crate::hosts::footprint::nonce()));
    let layers = labs::layers(plans, images, console)?;
    let mut settings = jobs.settings(&layers, console, console.consent()?);
    settings.disks = plans.iter().any(Scenario::needs_disks);
    if progress.resolved() == Mode::Line && !console.is_dumb {
        settings.context.progress = Mode::Line;
    }
    let mut repeater = Repeater {
        runner: Runner::new(settings),
        console,
        scratch: scratch.clone(),
        progress,
    };
    let code = work(&mut repeater);
    repeater.runner.abandon()?;
    if let Some(run) = super::runs_in(&scratch)
        .iter()
        .find(|run| has_left_data(run))
    {
        return Err(Refused::not_valid(format!(
            "an episode left its data on the system, so no other follows; remove it with `schism clean {}`",
            run.display()
        )));
    }
    store::remove(&scratch).map_err(Refused::failed).and(code)
}

pub(super) fn has_left_data(run: &Path) -> bool {
    [LEFT, UNFINISHED]
        .iter()
        .any(|file| run.join(file).exists())
}

/// Moves a run, in place of what was there, and writes its page.
pub(super) fn move_run(from: &Path, to: &Path) -> Result<(), Refused> {
    store::renew(to)?;
    std::fs::rename(from, to)
        .map_err(|error| Refused::failed(format!("move a run to {}: {error}", to.display())))?;
    let (mut verdict, [old, new]) = (verdict_in(to)?, [from, to].map(run::printed));
    verdict
        .reproduce
        .iter_mut()
        .for_each(|command| *command = command.replace(&old, &new));
    run::write_verdict(&verdict, to)?;
    html::write_or_warn(to);
    Ok(())
}

impl Repeater<'_> {
    pub(super) fn is_stopped(&self) -> bool {
        self.runner.halt().is_some()
    }

    pub(super) fn say(&self, text: &str) {
        match self.progress {
            Mode::None => {}
            Mode::Json => self
                .console
                .warn(&serde_json::json!({"event": "progress", "text": text.trim()}).to_string()),
            _ => self.console.warn(&self.console.folded(text)),
        }
    }

    /// Returns the next run that ends, or `None` at the deadline or when none is left. `supply` is asked whenever a lab is free.
    /// Each trial gets a new cluster, and a number by which the caller knows its run.
    pub(super) fn next(
        &mut self,
        deadline: Option<Instant>,
        mut supply: impl FnMut() -> Option<(usize, Scenario)>,
    ) -> Result<Option<(usize, Attempt)>, Refused> {
        let job = |(number, plan)| {
            let directory = self
                .scratch
                .join(format!("{number}-{}", crate::hosts::footprint::nonce()));
            store::make(&directory)?;
            Ok::<_, RunnerError>(Job {
                plan,
                directory,
                tenancy: Tenancy::Last,
                deadline: None,
            })
        };
        self.runner.deadline = deadline;
        let Some(done) = self.runner.next(|_, _| supply().map(job).transpose())? else {
            return Ok(None);
        };
        if self.runner.halt() == Some(Halt::Unsafe) {
            self.say("the attached system may be unhealthy, so it gets no more faults");
        }
        self.runner.is_unsafe |= has_left_data(&done.job.directory);
        let name = done
            .job
            .directory
            .file_name()
            .and_then(|name| name.to_str());
        let number = name.and_then(|name| name.split_once('-')?.0.parse().ok());
        Ok(Some((
            number.expect("its name begins with it"),
            Attempt(done),
        )))
    }

    /// Moves a run to where it stays.
    pub(super) fn keep(&self, attempt: &Attempt, place: &Path) -> Result<(), Refused> {
        move_run(attempt.place(), place)?;
        if has_left_data(place) {
            self.say(&format!(
                "it left its data on the system; remove that with `schism clean {}`",
                place.display()
            ));
        }
        Ok(())
    }
}
