//! Runs trials on hosts repeatedly, for `explore` and `shrink`. Only the last run is on the disk, unless it
//! is kept.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use checkers::Verdict;

use super::image::ImagesArgs;
use super::run::{on_hosts_of, stop_on_signal};
use super::shrink::Shown;
use super::{Console, Refused, verdict_in};
use crate::hosts::remote::quote;
use crate::hosts::{connect, doctor};
use crate::report::verdict::RunVerdict;
use crate::report::{html, terminal};
use crate::run::episodes::Episodes;
use crate::run::progress::Mode;
use crate::run::{self, RunContext};
use crate::store;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::swarm::Spent;
use crate::systems::clients::left::{LEFT, UNFINISHED};
use crate::trial::Scenario;

pub(super) struct Repeater<'c> {
    pub episodes: Episodes,
    pub console: &'c Console,
    /// Where the last run is.
    pub last: PathBuf,
    /// How long the last run on a new cluster took.
    pub took: Duration,
    /// The verdict of the last repeat.
    pub repeated: Option<RunVerdict>,
    pub progress: Mode,
    /// The loads of all runs.
    pub spent: Spent,
}

/// Works on the hosts of the first trial, which has the most nodes. The trials must be equipped.
pub(super) fn with_hosts(
    plans: &[Scenario],
    images: &ImagesArgs,
    directory: &Path,
    console: &Console,
    work: impl FnOnce(&mut Repeater<'_>) -> Result<u8, Refused>,
) -> Result<u8, Refused> {
    // Two levels down, so that it is no run of a campaign.
    let scratch = directory.join(format!("running-{}", crate::hosts::footprint::nonce()));
    on_hosts_of(plans, images, console, async |lab| {
        let nodes = connect::nodes(&plans[0].hosts(&lab)).map_err(Refused::not_valid)?;
        let stop = Arc::<AtomicBool>::default();
        tokio::spawn(stop_on_signal(
            Arc::clone(&stop),
            Mode::None,
            None,
            console.clone(),
        ));
        let context = RunContext {
            node_binary: doctor::node_program(),
            program: console.program.clone(),
            progress: Mode::None,
            stop,
        };
        let mut repeater = Repeater {
            episodes: Episodes::new(nodes, context),
            console,
            last: scratch.join("run"),
            took: Duration::ZERO,
            repeated: None,
            progress: Mode::Auto,
            spent: Spent::default(),
        };
        let code = work(&mut repeater);
        repeater.left_nothing()?;
        remove(&scratch).and(code)
    })
}

fn has_left_data(run: &Path) -> bool {
    [LEFT, UNFINISHED]
        .iter()
        .any(|file| run.join(file).exists())
}

fn remove(directory: &Path) -> Result<(), Refused> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Refused::failed(
            format!("remove {}: {error}", directory.display()),
        )),
        _ => Ok(()),
    }
}

/// Moves a run, in place of what was there, and writes its page.
pub(super) fn move_run(from: &Path, to: &Path) -> Result<(), Refused> {
    remove(to)?;
    store::make(to).map_err(Refused::failed)?;
    std::fs::rename(from, to)
        .map_err(|error| Refused::failed(format!("move a run to {}: {error}", to.display())))?;
    let (mut verdict, [old, new]) = (
        verdict_in(to)?,
        [from, to].map(|place| quote(&place.to_string_lossy()).to_string()),
    );
    verdict
        .reproduce
        .iter_mut()
        .for_each(|command| *command = command.replace(&old, &new));
    run::write_verdict(&verdict, to).map_err(Refused::failed)?;
    html::write_or_warn(to);
    Ok(())
}

impl Repeater<'_> {
    pub(super) fn is_stopped(&self) -> bool {
        self.episodes.context.stop.load(Ordering::Relaxed)
    }

    pub(super) fn say(&self, text: &str) {
        match self.progress {
            Mode::None => {}
            Mode::Json => self
                .console
                .warn(&serde_json::json!({"event": "progress", "text": text.trim()}).to_string()),
            _ => self
                .console
                .warn(terminal::fold(text, self.console.width).trim_end()),
        }
    }

    /// Only a run's directory knows what it left on an attached system.
    fn left_nothing(&self) -> Result<(), Refused> {
        match has_left_data(&self.last) {
            true => Err(Refused::not_valid(format!(
                "an episode left its data on the system, so no other follows; remove it with `schism clean {}`",
                self.last.display()
            ))),
            false => Ok(()),
        }
    }

    pub(super) fn run(&mut self, plan: &Scenario) -> Result<RunVerdict, Refused> {
        self.left_nothing()?;
        remove(&self.last)?;
        store::make(&self.last).map_err(Refused::failed)?;
        let verdict = self
            .episodes
            .run(plan, &self.last)
            .map_err(Refused::failed)?;
        self.spent.add(&verdict);
        let has_recovered = verdict
            .claim(crate::trial::claim::Claim::RECOVERS)
            .is_some_and(|of| of.verdict != Verdict::Violated);
        let is_healthy = has_recovered && verdict.unrecovered().is_none();
        if plan.is_attached() && !is_healthy && !self.is_stopped() {
            self.say("the attached system may be unhealthy, so it gets no more faults");
            self.episodes.context.stop.store(true, Ordering::Relaxed);
        }
        Ok(verdict)
    }

    /// Moves the last run away. If that has left data on an attached system, no other follows.
    pub(super) fn keep(&self, place: &Path) -> Result<(), Refused> {
        move_run(&self.last, place)?;
        if has_left_data(place) {
            self.say(&format!(
                "it left its data on the system; remove that with `schism clean {}`",
                place.display()
            ));
            self.episodes.context.stop.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Runs the trial on a new cluster, after the episodes of `past`.
    pub(super) fn anew(
        &mut self,
        past: &[Scenario],
        plan: &Scenario,
    ) -> Result<RunVerdict, Refused> {
        let begun = Instant::now();
        self.episodes.wipe();
        let replayed = past.iter().try_for_each(|earlier| match self.is_stopped() {
            true => Ok(()),
            false => self.run(earlier).map(drop),
        });
        let verdict = replayed.and_then(|()| self.run(plan));
        self.episodes.wipe();
        self.took = begun.elapsed();
        verdict
    }

    /// Whether the trial shows the finding again; nothing if the run could not have.
    pub(super) fn shows(
        &mut self,
        past: &[Scenario],
        plan: &Scenario,
        finding: &Signature,
    ) -> Result<Option<bool>, Refused> {
        let verdict = self.anew(past, plan)?;
        let is_shown = finding.is_shown_by(&verdict);
        let could_have = match finding.is_suspect {
            true => verdict.is_judged(),
            false => verdict.claim(finding.claim).is_some(),
        };
        let counts = is_shown || could_have && !verdict.cut_short;
        self.repeated = Some(verdict);
        Ok(counts.then_some(is_shown))
    }

    /// Whether a candidate of the shrinker still shows the finding. Its run is then kept in `place`.
    pub(super) fn still_shows(
        &mut self,
        past: &[Scenario],
        plan: &Scenario,
        (finding, rate): (&Signature, Rate),
        deadline: Instant,
        place: &Path,
    ) -> Result<Option<Shown>, Refused> {
        for _ in 0..rate.attempts() {
            // A candidate is mostly shorter than the last.
            if self.is_stopped() || Instant::now() + self.took / 2 >= deadline {
                break;
            }
            let verdict = self.anew(past, plan)?;
            if finding.is_shown_by(&verdict) {
                self.keep(place)?;
                let shown = Shown::of(plan, finding.claim, &verdict);
                self.say(&format!("  smaller  {}", shown.size()));
                return Ok(Some(shown));
            }
        }
        Ok(None)
    }
}
