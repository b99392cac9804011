//! What a search does with an episode that went wrong: it repeats, shrinks, packs and compares it.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::TRIES;
use super::found::{self, Found};
use super::search::Search;
use crate::commands::pack::{self, FINDING, PackArgs};
use crate::commands::repeat::{Attempt, SIGNIFICANT, move_run};
use crate::commands::shrink::{SMALLEST, Shown};
use crate::commands::{Refused, options};
use crate::report::campaign::directory_of;
use crate::report::verdict::word::Word;
use crate::settings::Span;
use crate::store;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::templates::Lines;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

const REPEATS: u32 = 5;
/// How many findings with one anomaly their logs can tell apart.
const MOST_ALIKE: usize = 3;
/// The least time that a candidate of the shrinker gets to recover.
const SHORT_RECOVERY: Duration = Duration::from_secs(8);

/// An episode that showed something.
pub(super) struct Sighting<'a> {
    pub attempt: &'a Attempt,
    /// Causes before their symptoms.
    pub signatures: Vec<Signature>,
    pub logged: Lines,
}

impl Search<'_, '_> {
    /// Counts it for a finding that is known, or else keeps and repeats it.
    pub(super) fn note(&mut self, seen: Sighting<'_>) -> Result<(), Refused> {
        let (signature, plan) = (seen.signatures[0].clone(), &seen.attempt.0.job.plan);
        let templates = &self.swarm.templates;
        let all = self
            .summary
            .findings
            .iter_mut()
            .chain(&mut self.summary.suspects);
        let mut alike = Vec::from_iter(all.filter(|found| found.symptoms.contains(&signature)));
        // A finding that does not count must not hide one that does.
        let word = seen.attempt.0.verdict.worst_symptom();
        alike.retain(|found| found.word() <= word);
        let is_same = |found: &&mut Found| {
            !found.is_repeated() || !templates.tells_apart(&found.logged, &seen.logged)
        };
        if let Some(at) = alike
            .iter()
            .position(is_same)
            .or((alike.len() >= MOST_ALIKE).then_some(0))
        {
            alike[at].episodes += 1;
            return Ok(());
        }
        let name = directory_of(&plan.name, plan.seed);
        let (run, word) = match signature.is_suspect {
            true => (self.aside(&name), "suspect"),
            false => (self.directory.join(&name), "found"),
        };
        self.repeater.keep(seen.attempt, &run)?;
        self.repeater
            .say(&format!("  {word}  {signature}: {}", run.display()));
        let found = Found {
            after_seconds: self.begun.elapsed().as_secs(),
            past: seen.attempt.0.past.clone(),
            logged: seen.logged,
            ..Found::new(
                seen.signatures,
                Shown::of(plan, signature.claim, &seen.attempt.0.verdict),
                run,
            )
        };
        self.decide(found, self.begun + self.args.time)
    }

    /// Repeats and files it. A violation that a repeat shows in its place is noted, too.
    fn decide(&mut self, mut found: Found, deadline: Instant) -> Result<(), Refused> {
        self.repeated = None;
        let confirmed = self.confirm(&mut found, deadline);
        let instead = self.violations_instead(&found);
        self.file(found).and(confirmed)?;
        match self.repeated.take().filter(|_| !instead.is_empty()) {
            Some(attempt) => self.note(Sighting {
                attempt: &attempt,
                signatures: instead,
                logged: Lines::of_run(attempt.place()),
            }),
            None => Ok(()),
        }
    }

    /// What the last repeat of a suspect showed in its place. A slow node can hide a loss from the final reads.
    fn violations_instead(&mut self, found: &Found) -> Vec<Signature> {
        let promises = self.swarm.promises.clone();
        let verdict = self.repeated.iter().map(|attempt| &attempt.0.verdict);
        let verdict = verdict.filter(|_| found.signature.is_suspect && !found.is_repeated());
        let shown = verdict
            .flat_map(|verdict| Signature::of_episode(&found.shown.plan, verdict, &promises));
        shown.filter(|signature| !signature.is_suspect).collect()
    }

    fn confirm(&mut self, found: &mut Found, deadline: Instant) -> Result<(), Refused> {
        let plan = found.shown.plan.clone();
        let load = self.swarm.expected(&plan);
        self.repeat(found, &plan, |found| {
            found.is_repeated() || found.has_had_its_repeats() || Instant::now() + load >= deadline
        })
    }

    /// A suspect becomes a finding when it is confirmed, or if its own run has decided it.
    fn file(&mut self, mut found: Found) -> Result<(), Refused> {
        found.exit_code = found.word().code();
        if found.signature.is_suspect && !found.is_confirmed() && found.word() == Word::Undecided {
            self.summary.suspects.push(found);
            return Ok(());
        }
        let run = self
            .directory
            .join(found.run.file_name().unwrap_or_default());
        let moved = if run == found.run {
            Ok(())
        } else {
            move_run(&found.run, &run)
        };
        found.run = run;
        self.summary.findings.push(found);
        moved
    }

    /// Repeats an episode on new clusters, until it is enough or all repeats are made. While none has shown the
    /// finding, every second one replays the cluster's past.
    fn repeat(
        &mut self,
        found: &mut Found,
        plan: &Scenario,
        is_enough: impl Fn(&Found) -> bool,
    ) -> Result<(), Refused> {
        while found.repeats < REPEATS && !self.repeater.is_stopped() && !is_enough(found) {
            // Other labs must not be what keeps a suspect from recovering.
            let width = if found.signature.is_suspect {
                1
            } else {
                self.repeater.runner.width(plan)
            };
            let pasts = (found.repeats..REPEATS).take(width).map(|repeat| {
                match found.is_repeated() || repeat.is_multiple_of(2) {
                    true => found.needed_past(),
                    false => &found.past[..],
                }
            });
            for attempt in self.repeater.anew(pasts.map(|past| (past, plan.clone())))? {
                found.repeats += 1;
                let (shown, logged) = (
                    attempt.shows(&found.signature),
                    Lines::of_run(attempt.place()),
                );
                [&mut found.replayed, &mut found.rate][usize::from(attempt.0.past.is_empty())]
                    .add(shown);
                self.repeated = Some(attempt);
                if shown != Some(true) && !self.violations_instead(found).is_empty() {
                    // Such a run is not to be overwritten.
                    (found.rate, found.replayed) = Default::default();
                    found.repeats = REPEATS;
                    return Ok(());
                }
                match shown {
                    Some(true) => found.logged.keep_common(&logged),
                    Some(false) => self.swarm.templates.acquit(&logged),
                    None => {}
                }
            }
            self.repeater.say(&format!("  {}", found.rates()));
        }
        Ok(())
    }

    /// Gives each suspect and each finding its time after the search.
    pub(super) fn follow_all(&mut self) -> Result<(), Refused> {
        let open = self
            .summary
            .suspects
            .extract_if(.., |found| !found.has_had_its_repeats());
        let mut done = Ok(());
        for found in Vec::from_iter(self.summary.findings.drain(..).chain(open)) {
            let (deadline, count) = (
                Instant::now() + self.args.follow_up,
                self.summary.findings.len(),
            );
            done = match done {
                Ok(()) => self.decide(found, deadline),
                Err(error) => self.file(found).and(Err(error)),
            };
            for mut found in self.summary.findings.split_off(count) {
                done = done
                    .and_then(|()| self.confirm(&mut found, deadline))
                    .and_then(|()| self.follow_up(&mut found, deadline));
                self.summary.findings.push(found);
            }
        }
        done
    }

    fn follow_up(&mut self, found: &mut Found, deadline: Instant) -> Result<(), Refused> {
        let (plan, past) = (found.shown.plan.clone(), found.past.clone());
        if found.is_repeated() {
            // The rest of the time is for the rate.
            let left = deadline.saturating_duration_since(Instant::now());
            self.shrink(found, Instant::now() + left * 3 / 4)?;
        }
        let needed = std::mem::replace(&mut found.past, past);
        let (is_hurried, took) = (self.args.stop_on_first, self.repeater.took);
        self.repeat(found, &plan, |_| {
            is_hurried || Instant::now() + took > deadline
        })?;
        self.compare(found, &plan)?;
        found.past = needed;
        found.log_lines = self.swarm.templates.only_in(&found.logged);
        self.hand_over(found)
    }

    /// First the cluster's past, and then the episode.
    fn shrink(&mut self, found: &mut Found, deadline: Instant) -> Result<(), Refused> {
        let (mut past, mut start) = (found.needed_past().to_vec(), found.shown.clone());
        let rate = if past.is_empty() {
            found.rate
        } else {
            found.replayed
        };
        if ![Claim::RECOVERS, Claim::CONVERGENCE].contains(&found.signature.claim) {
            let short = Duration::from_secs_f64(4.0 * self.swarm.unit).max(SHORT_RECOVERY);
            start.plan.load.recovery = Some(Span(start.plan.load.recovery().min(short)));
        }
        let (finding, place, mut smaller) = ((&found.signature, rate), &found.run, None);
        let mut attempt = |past: &[Scenario], plans: &[Scenario]| {
            let shown = self
                .repeater
                .still_shows(past, plans, finding, deadline, place)?;
            smaller = shown.clone().or(smaller.take());
            Ok(shown)
        };
        for at in (0..past.len()).rev() {
            let fewer = [&past[..at], &past[at + 1..]].concat();
            if attempt(&fewer, std::slice::from_ref(&start.plan))?.is_some() {
                past = fewer;
            }
        }
        start.smallest(TRIES, |plans| attempt(&past, plans))?;
        if let Some(smaller) = smaller {
            let word = found.shown.word.min(smaller.word);
            (found.shown, found.shrunk, found.past) = (smaller, true, past);
            found.shown.word = word;
        }
        Ok(())
    }

    /// It takes the original episode: the smallest may show the finding too rarely to tell the options apart.
    fn compare(&mut self, found: &mut Found, plan: &Scenario) -> Result<(), Refused> {
        if self.args.against.is_empty() {
            return Ok(());
        }
        let own = [found.needed_past(), std::slice::from_ref(plan)].concat();
        let mut other = own.clone();
        other
            .iter_mut()
            .try_for_each(|plan| options::choose(&self.args.against, plan))?;
        let [here, there] = found.compared.insert([Rate::default(); 2]);
        let deadline = Instant::now() + self.args.follow_up;
        while Instant::now() < deadline && here.fisher(*there) > SIGNIFICANT {
            let pair = [&own, &other]
                .map(|plans| (&plans[..plans.len() - 1], plans[plans.len() - 1].clone()));
            let [first, second] = &self.repeater.anew(pair)?[..] else {
                break;
            };
            here.add(first.shows(&found.signature));
            there.add(second.shows(&found.signature));
            self.repeater
                .say(&format!("  compared  {here} against {there}"));
        }
        Ok(())
    }

    /// Writes its trials and its archive.
    fn hand_over(&self, found: &Found) -> Result<(), Refused> {
        let trial = match found.signature.is_suspect {
            true => found.shown.plan.clone(),
            false => found.shown.trial(found.shrunk),
        };
        let past = found
            .past_files()
            .zip(found.needed_past())
            .map(|(file, plan)| (file, plan.to_toml()));
        let facts = format!(
            "{}\n{}",
            found.signature,
            found::lines(&found.facts(&self.summary.against, ""))
        );
        for (file, text) in past.chain([
            (SMALLEST.to_owned(), trial.to_toml()),
            (FINDING.to_owned(), facts),
        ]) {
            store::write_file(&found.run.join(file), text.as_bytes()).map_err(Refused::failed)?;
        }
        let args = PackArgs {
            with_secrets: false,
            run: found.run.clone(),
            out: Some(found.archive()),
            runs: PathBuf::new(),
        };
        pack::run(&args, self.repeater.console).map(drop)
    }
}
