//! Chooses the next run of a campaign. It reads no clock, so it also works in virtual time.
//!
//! Each entry of the checklist first gets one short test. Then come the repeats of undecided trials, the other trials in their
//! [order](super::order), and new seeds until the time is over.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::time::Duration;

use rand::RngExt;

use super::campaign::Campaign;
use super::episodes::{Tenancy, can_share_cluster};
use super::order;
use super::pace::{self, Pace};
use super::recorder::Seeds;
use super::reuse::{self, SlowSystems};
use super::runner::{Deadline, Done, Job, RunnerError, set_aside};
use crate::nemesis::effects::Effect;
use crate::report::bugs::Bug;
use crate::report::campaign::{Earlier, earlier};
use crate::report::rounds::Played;
use crate::report::verdict::word::Word;
use crate::report::verdict::{RunVerdict, Status};
use crate::store;
use crate::trial::Scenario;
use crate::trial::checklist::{Checklist, Entry, Item};
use crate::trial::evidence::GapKind;
use crate::trial::situation::Situations;

/// How often a trial that misses a situation is repeated, each time with twice the time.
const REPEATS: u32 = 2;
/// The step of a clock that stays back, as the standard trials write it. The seed chooses another.
const STEP_MS: i64 = -86_400_000;
/// An entry of the checklist that this number of trials have left open no longer moves a trial forward.
const TRIES: usize = 3;
/// Rounds cover nothing new once this number of clusters in a row have added no combination and no crash point.
const BARREN: usize = 2;
/// An audit has stalled if it goes without progress for this much longer than a start of the cluster, plus twice the longest such
/// time in the runs that have passed.
const STALL: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
struct Begun {
    at: usize,
    /// Without the one after a failed start.
    repeats: u32,
    has_failed_start: bool,
    is_short: bool,
    pace: Pace,
}

/// Plans are known by their position.
pub(super) struct Planner<'a> {
    campaign: &'a Campaign<'a>,
    /// The campaign's, and then those with new seeds.
    plans: Vec<Scenario>,
    /// What each plan can close on the checklist.
    items: Vec<BTreeSet<Item>>,
    checklist: Checklist,
    open: Vec<usize>,
    /// By directory.
    begun: BTreeMap<PathBuf, Begun>,
    /// The trials that wait for another attempt, each with its last verdict.
    repeats: VecDeque<(Begun, RunVerdict)>,
    pub verdicts: BTreeMap<usize, RunVerdict>,
    /// The plans for which the budget had no time.
    omitted: Vec<usize>,
    slow: SlowSystems,
    /// By system, how much its rounds had covered at the end of each cluster.
    covered: BTreeMap<String, Vec<usize>>,
    /// What the last run took to start and to end its cluster.
    overhead: Duration,
    /// Of the runs that have passed.
    shortest_run: Option<Duration>,
    /// The sorted times of the audits so far: of the other trials, and of those with procedures, which may restore backups.
    audits: [Vec<Duration>; 2],
    /// The longest time for which one of those audits saw no progress.
    quiet: Duration,
    has_new_bug: bool,
}

impl<'a> Planner<'a> {
    pub(super) fn resumed(campaign: &'a Campaign<'a>) -> Result<Self, RunnerError> {
        let mut planner = Self {
            campaign,
            plans: Vec::new(),
            items: Vec::new(),
            checklist: Checklist::read(campaign.directory),
            open: Vec::new(),
            begun: BTreeMap::new(),
            repeats: VecDeque::new(),
            verdicts: BTreeMap::new(),
            omitted: Vec::new(),
            slow: SlowSystems::default(),
            covered: BTreeMap::new(),
            overhead: Duration::ZERO,
            shortest_run: None,
            audits: Default::default(),
            quiet: Duration::ZERO,
            has_new_bug: false,
        };
        for plan in campaign.plans {
            if let Some(pace) = campaign.budget.measured(plan) {
                planner.slow.learn(plan, pace.start);
            }
            planner.add(plan.clone())?;
        }
        // An earlier command may have found something with a new seed.
        for at in 0..campaign.plans.len() {
            while let Some(plan) = planner.reseeded(at)
                && campaign.place_of(&plan).exists()
            {
                planner.add(plan)?;
            }
        }
        planner.sort();
        Ok(planner)
    }

    fn add(&mut self, plan: Scenario) -> Result<(), RunnerError> {
        match earlier(self.campaign.directory, &plan) {
            Earlier::Unfinished => self.open.push(self.plans.len()),
            Earlier::Finished(verdict) => {
                self.checklist.learn(&verdict);
                self.verdicts.insert(self.plans.len(), verdict.row());
            }
            Earlier::Other => {
                let place = self.campaign.place_of(&plan);
                return Err(RunnerError::Other(format!(
                    "{} has no run of this trial as it is now: choose another directory with --into",
                    place.display()
                )));
            }
        }
        self.items.push(match plan.policy().is_of_set {
            true => plan.items(),
            false => BTreeSet::new(),
        });
        self.plans.push(plan);
        Ok(())
    }

    /// The trials that an earlier campaign has run follow the others.
    fn sort(&mut self) {
        let (plans, tried) = (&self.plans, &self.campaign.budget.tried.trials);
        self.open.sort_by_cached_key(|at| {
            let plan = &plans[*at];
            let was_tried = tried.contains(&plan.name);
            (order::adds_rounds(plan), was_tried, order::position(plan))
        });
    }

    /// The load ends early enough for a usual audit, its logs and its check. One long audit must not shorten all later trials.
    /// A long lag takes the place of two labs, so it gets only its share of the time while other trials wait.
    fn deadline(&self, plan: &Scenario, now: Duration) -> Option<Deadline> {
        let budget = self.campaign.budget;
        let time = budget
            .time?
            .saturating_sub(budget.follow_up * u32::from(self.has_new_bug));
        let kinds = self.audits[..=usize::from(plan.runs_procedures())].iter();
        let medians = kinds.filter_map(|all| all.get(all.len() / 2).copied());
        let audit = medians.max().unwrap_or_default();
        let reserve = (self.overhead + audit * 3 / 2).max(Duration::from_secs(5));
        let load = time - reserve.clamp(time / 25, time / 4);
        let mut waiting = self.open.iter().map(|at| &self.plans[*at]);
        let is_other = |other: &Scenario| other.name != plan.name && !order::adds_rounds(other);
        let lag = budget.lag(plan).filter(|_| waiting.any(is_other));
        Some(Deadline {
            load: lag.map_or(load, |(_, share)| load.min(now + share)),
            audit: time,
        })
    }

    fn left(&self, plan: &Scenario, now: Duration) -> Option<Duration> {
        Some(self.deadline(plan, now)?.load.saturating_sub(now))
    }

    /// Whether a run of this plan may still end in time. The first one begins whatever the budget.
    fn fits(&self, at: usize, now: Duration) -> bool {
        let plan = &self.plans[at];
        let (lag, _) = self.campaign.budget.lag(plan).unwrap_or_default();
        let needed = match plan.ends_after_faults() {
            true => self.shortest_run.unwrap_or_default() + lag,
            false => plan.load.time,
        };
        self.left(plan, now).is_none_or(|left| needed < left)
            || self.verdicts.is_empty() && self.begun.is_empty() && self.repeats.is_empty()
    }

    fn tests(&self, at: usize, entry: &Entry) -> bool {
        self.items[at].contains(&entry.item) && self.plans[at].subject() == entry.system
    }

    /// The open entries of the checklist that no trial is testing at present.
    fn untested(&self) -> Vec<&Entry> {
        let waiting = self.repeats.iter().map(|(begun, _)| begun);
        let pending = Vec::from_iter(self.begun.values().chain(waiting).map(|one| one.at));
        Vec::from_iter(self.checklist.open().filter(|entry| {
            let tries = self.verdicts.keys().filter(|at| self.tests(**at, entry));
            !pending.iter().any(|at| self.tests(*at, entry)) && tries.count() < TRIES
        }))
    }

    /// Without `--time`, a trial that the checklist needs gets all the time that it takes.
    fn is_exempt(&self, at: usize) -> bool {
        let mut open = self.checklist.open();
        self.campaign.budget.is_default && open.any(|entry| self.tests(at, entry))
    }

    /// A trial at the pace of its system. Its rounds try last the points that others of its set have hit.
    fn fitted(&self, begun: &Begun, left: Option<Duration>) -> Scenario {
        let (budget, plan) = (self.campaign.budget, &self.plans[begun.at]);
        let mut fitted = budget.fitted(plan, &begun.pace, left, begun.is_short);
        if let Some(rounds) = fitted.rounds_mut() {
            let others = self
                .of_set(plan)
                .filter(|run| run.seed == plan.seed || budget.stride.is_some())
                .filter_map(|run| run.exposure().coverage);
            rounds.tried.extend(BTreeSet::from_iter(
                others
                    .flat_map(|coverage| coverage.hit)
                    .chain(budget.tried.points.clone()),
            ));
        }
        drawn(&fitted)
    }

    /// The verdicts of the set that a plan is of.
    fn of_set(&self, plan: &Scenario) -> impl Iterator<Item = &RunVerdict> {
        let same = self
            .verdicts
            .iter()
            .filter(move |(at, _)| is_same_set(plan, &self.plans[**at]));
        same.map(|(_, verdict)| verdict)
    }

    fn seen(&self, plan: &Scenario) -> Vec<Situations> {
        self.of_set(plan)
            .filter_map(RunVerdict::situations)
            .collect()
    }

    /// Whether a plan waits for a running trial of its set to measure a failover.
    fn must_wait(&self, plan: &Scenario) -> bool {
        let measures = |at: &usize| {
            is_same_set(plan, &self.plans[*at])
                && self.plans[*at].reach.iter().any(|one| one.needs_failover())
        };
        pace::needs_measure(plan)
            && self.begun.values().any(|one| measures(&one.at))
            && !self.verdicts.keys().any(measures)
    }

    /// The plans that differ from this one at most in their seed.
    fn alike(&self, at: usize) -> impl Iterator<Item = usize> {
        (0..self.plans.len()).filter(move |other| self.plans[*other].name == self.plans[at].name)
    }

    fn reseeded(&self, at: usize) -> Option<Scenario> {
        let stride = self.campaign.budget.stride?;
        let last = self.alike(at).map(|other| self.plans[other].seed).max()?;
        Some(self.plans[at].with_seed(last.checked_add(stride)?))
    }

    /// Whether a default run has had enough rounds of this plan's system.
    fn is_saturated(&self, plan: &Scenario) -> bool {
        let covered = self.covered.get(plan.subject());
        let latest = covered.and_then(|all| all.last_chunk::<{ BARREN + 1 }>());
        self.campaign.budget.is_default && latest.is_some_and(|all| all[0] == all[BARREN])
    }

    /// A trial that has held so far, with a new seed. Those whose seed decides what they do get most runs.
    fn further(&self, now: Duration) -> Option<Scenario> {
        self.campaign.budget.stride?;
        // Random rounds go on after a violation, since one bug must not hide the others.
        let goes_on = |run: &RunVerdict| {
            run.word() == Word::Held || run.word() == Word::Violated && run.rounds().is_some()
        };
        let is_worthwhile = |at: &usize| {
            let plan = &self.plans[*at];
            let mut runs = self.alike(*at).filter_map(|one| self.verdicts.get(&one));
            (!self.campaign.budget.is_default || plan.random_rounds().is_some())
                && !self.is_saturated(plan)
                && self.fits(*at, now)
                && runs.all(goes_on)
        };
        let ended = self.verdicts.range(..self.campaign.plans.len());
        let candidates = ended.map(|(at, _)| *at).filter(is_worthwhile);
        self.reseeded(candidates.min_by_key(|at| {
            let plan = &self.plans[*at];
            let weight = match plan.has_rounds() || plan.races_transactions() {
                true => 1,
                false => 3,
            };
            (self.alike(*at).count() * weight, order::position(plan))
        })?)
    }

    /// Takes the first trial that tests an entry of the checklist for the first time. Rounds are the last choice, since they are long.
    fn first_test(&mut self, now: Duration) -> Option<Begun> {
        let untested = self.untested();
        let is_first = |at: &&usize| {
            untested.iter().any(|entry| self.tests(**at, entry))
                && (self.campaign.budget.is_default || self.fits(**at, now))
                && !self.must_wait(&self.plans[**at])
        };
        let firsts = self.open.iter().filter(is_first);
        let at = *firsts.min_by_key(|at| self.plans[**at].random_rounds().is_some())?;
        let goes_on = self.campaign.budget.stride.is_some();
        Some(self.begin(at, goes_on && self.plans[at].has_rounds()))
    }

    /// Takes the next trial in the order. One that can continue the free cluster of a slow system may go first.
    fn next_in_order(&mut self, cluster: &[Scenario], now: Duration) -> Option<Begun> {
        let ready = self.open.iter().copied().filter(|at| {
            let plan = &self.plans[*at];
            self.fits(*at, now)
                && !self.must_wait(plan)
                && !(order::adds_rounds(plan) && self.is_saturated(plan))
        });
        let ready = Vec::from_iter(ready.take(4));
        let continues =
            |at: &&usize| self.slow.tenancy(&self.plans[**at], cluster) == Tenancy::Later;
        let at = *ready.iter().find(continues).or(ready.first())?;
        Some(self.begin(at, false))
    }

    fn begin(&mut self, at: usize, is_short: bool) -> Begun {
        self.open.retain(|other| *other != at);
        let plan = &self.plans[at];
        Begun {
            at,
            repeats: 0,
            has_failed_start: false,
            is_short,
            pace: self.campaign.budget.pace(plan).knowing(&self.seen(plan)),
        }
    }

    /// Takes a trial that waits for another attempt. With `failed_start`, only one whose cluster did not start.
    fn repeat(&mut self, now: Duration, failed_start: bool) -> Option<Begun> {
        let place = self.repeats.iter().position(|(begun, verdict)| {
            !(failed_start && has_started(verdict))
                && (self.verdicts.is_empty()
                    || self.is_exempt(begun.at)
                    || self.fits(begun.at, now))
        })?;
        self.repeats.remove(place).map(|(begun, _)| begun)
    }

    pub(super) fn next(
        &mut self,
        cluster: &[Scenario],
        now: Duration,
    ) -> Result<Option<Job>, RunnerError> {
        let campaign = self.campaign;
        while self.open.is_empty()
            && let Some(plan) = self.further(now)
        {
            self.add(plan)?;
        }
        let first = self.repeat(now, true).or_else(|| self.first_test(now));
        let urgent = first.or_else(|| self.repeat(now, false));
        let Some(begun) = urgent.or_else(|| self.next_in_order(cluster, now)) else {
            return Ok(None);
        };
        let plan = &self.plans[begun.at];
        let (directory, is_repeat) = (
            campaign.place_of(plan),
            begun.repeats > 0 || begun.has_failed_start,
        );
        if is_repeat {
            set_aside(&directory)?;
        } else if !campaign.is_single {
            super::unfinished::make_room(&directory)?;
        }
        let is_alike = |first| reuse::is_alike(first, plan);
        let tenancy = match campaign.reuses_cluster && can_share_cluster(plan) {
            _ if is_repeat => self.slow.tenancy(plan, &[]),
            true if cluster.first().is_some_and(is_alike) => Tenancy::Later,
            true => Tenancy::First,
            false => self.slow.tenancy(plan, cluster),
        };
        let is_exempt = urgent.is_some() && self.is_exempt(begun.at);
        let deadline = self.deadline(plan, now);
        let job = Job {
            plan: self.fitted(&begun, self.left(plan, now).filter(|_| !is_exempt)),
            directory: directory.clone(),
            tenancy,
            deadline: is_exempt.then_some(Deadline::NEVER).or(deadline),
        };
        self.begun.insert(directory, begun);
        Ok(Some(job))
    }

    /// None if no repeat can close the gap of this run.
    fn pace_of_repeat(&self, begun: Begun, Done { job, verdict, .. }: &Done) -> Option<Pace> {
        let original = &self.plans[begun.at];
        if has_started(verdict) {
            return (begun.repeats < REPEATS && is_open(&job.plan, verdict))
                .then(|| begun.pace.after(original, verdict, self.seen(original)))?;
        }
        // It started at the first contact, so one failure may be a race in its bootstrap.
        let may_start = self.campaign.budget.measured(original).is_some()
            && !original.is_attached()
            && !begun.has_failed_start
            && verdict.outcome().attempts.iter().all(has_started)
            && verdict.has_only_gaps();
        may_start.then(|| {
            tracing::warn!(
                "the cluster of {} did not start, and gets another attempt",
                original.name
            );
            begun.pace
        })
    }

    /// Returns whether the trial has its verdict. It has none if it waits for a repeat, or if the budget ended it too early.
    pub(super) fn learn(
        &mut self,
        done: &Done,
        now: Duration,
        may_repeat: bool,
    ) -> Result<bool, RunnerError> {
        let Done { job, verdict, .. } = done;
        self.overhead = done.took.saturating_sub(done.tested);
        self.slow.learn(&job.plan, self.overhead);
        let begun = self.begun.remove(&job.directory).expect("it was supplied");
        let has_held = verdict.word() == Word::Held;
        if has_held {
            let audits = &mut self.audits[usize::from(job.plan.runs_procedures())];
            audits.push(done.audited);
            audits.sort();
            self.quiet = self.quiet.max(done.quiet);
            self.shortest_run = Some(self.shortest_run.unwrap_or(done.took).min(done.took));
        }
        let is_late = job.deadline.is_some_and(|end| now >= end.load);
        let pace = self.campaign.budget.measured(&job.plan);
        let usual = self.quiet * 2 + pace.map_or(Duration::ZERO, |one| one.start);
        let has_stalled = verdict.cut_short && done.quiet > usual + STALL;
        // A campaign needs one verdict, so the last run that the time ends is kept if there is no other.
        let is_only = self.verdicts.is_empty() && self.begun.is_empty();
        if is_late && !(has_held || has_stalled || verdict.has_symptoms() || is_only) {
            self.omit(begun.at)?;
            return Ok(false);
        }
        if may_repeat
            && !is_late
            && let Some(pace) = self.pace_of_repeat(begun, done)
        {
            let again = Begun {
                at: begun.at,
                repeats: begun.repeats + u32::from(has_started(verdict)),
                has_failed_start: begun.has_failed_start || !has_started(verdict),
                is_short: begun.is_short && !has_started(verdict),
                pace,
            };
            self.repeats.push_back((again, verdict.clone()));
            return Ok(false);
        }
        let original = &self.plans[begun.at];
        // The other trials of its set would fail to start in the same way.
        if !has_started(verdict) && self.begun.is_empty() && !self.of_set(original).any(has_started)
        {
            self.open
                .retain(|other| !is_same_set(original, &self.plans[*other]));
        }
        self.keep(begun.at, verdict.clone());
        // The trial gets its full time at its place in the order.
        if let Some(plan) = self
            .reseeded(begun.at)
            .filter(|_| begun.is_short && has_held)
        {
            self.add(plan)?;
            self.sort();
        }
        Ok(true)
    }

    fn keep(&mut self, at: usize, verdict: RunVerdict) {
        self.checklist.learn(&verdict);
        let is_new = |bug: &Bug| !self.campaign.budget.known.contains(&bug.fingerprint);
        self.has_new_bug |=
            verdict.word() == Word::Violated && verdict.proven_bugs().iter().any(is_new);
        let has_rounds = verdict.rounds().is_some();
        let kept = match self.campaign.is_single {
            true => verdict,
            false => verdict.row(),
        };
        self.verdicts.insert(at, kept);
        if has_rounds {
            let runs = Vec::from_iter(self.of_set(&self.plans[at]).cloned());
            let pairs = Played::of_all(&runs).map_or(0, |all| all.covered());
            let points = crate::report::crashes::coverage(&runs).map_or(0, |all| all.hit.len());
            let system = self.plans[at].subject().to_owned();
            self.covered.entry(system).or_default().push(pairs + points);
        }
    }

    fn omit(&mut self, at: usize) -> Result<(), RunnerError> {
        self.omitted.push(at);
        Ok(store::remove(&self.campaign.place_of(&self.plans[at]))?)
    }

    /// Returns the campaign's plans that the budget has left out. If it ended for another reason, they are missing instead.
    pub(super) fn end(&mut self, is_out_of_time: bool) -> Result<Vec<usize>, RunnerError> {
        for (begun, verdict) in std::mem::take(&mut self.repeats) {
            match is_out_of_time {
                true => self.omit(begun.at)?,
                // A resumed campaign repeats it.
                false if !self.campaign.is_single => {
                    store::remove(&self.campaign.place_of(&self.plans[begun.at]))?
                }
                false => self.keep(begun.at, verdict),
            }
        }
        let unbegun = self.open.iter().filter(|_| is_out_of_time);
        let all = self.omitted.iter().chain(unbegun).copied();
        Ok(all.filter(|at| *at < self.campaign.plans.len()).collect())
    }

    /// How many runs the campaign has, with the new seeds so far.
    pub(super) fn runs(&self) -> usize {
        self.plans.len()
    }
}

fn has_started(run: &RunVerdict) -> bool {
    run.status != Status::NotValid || run.operations() > 0
}

/// Whether two standard trials are of the same set.
fn is_same_set(one: &Scenario, other: &Scenario) -> bool {
    let mode = |plan: &Scenario| plan.label.as_ref().map(|label| label.mode.clone());
    one.policy().is_of_set && other.policy().is_of_set && mode(one) == mode(other)
}

/// Whether another attempt may decide what this one did not.
fn is_open(plan: &Scenario, verdict: &RunVerdict) -> bool {
    // The fault need not count for a second try to be worth it.
    let is_missed = verdict
        .outcome()
        .gap
        .is_some_and(|gap| gap.kind != GapKind::Inapplicable)
        && verdict.outcome().attempts.is_empty()
        && !verdict.has_symptoms();
    // A second failure of the harness is no chance, and more time does not help.
    let is_broken = verdict.word() == Word::NotValid && !verdict.outcome().attempts.is_empty();
    (verdict.has_only_gaps() || is_missed)
        && !is_broken
        && !verdict.cut_short
        && plan.policy().repeats
        && verdict.operations() > 0
}

/// With what its seed decides.
fn drawn(plan: &Scenario) -> Scenario {
    let mut drawn = super::with_rounds(plan);
    let mut rng = Seeds::new(plan.seed).source(&plan.name);
    if plan.races_transactions() {
        drawn.load.keys = rng.random_range(2..=10);
    }
    for fault in drawn.faults.iter_mut().filter(|_| plan.policy().is_of_set) {
        if let Effect::Clock(clock) = &mut fault.effect
            && clock.stays
            && clock.by_ms == STEP_MS
        {
            // From ten minutes to two weeks.
            clock.by_ms = -600_000 << rng.random_range(0..12);
        }
    }
    drawn
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::budget::Budget;
    use crate::trial::catalog::built_in;
    use crate::trial::scenario::Purpose;

    #[test]
    fn a_repeat_that_the_budget_ends_is_left_out_unless_an_attempt_had_a_symptom() {
        let plans = Vec::from_iter(built_in("standard/leader/").into_iter().map(|one| one.plan));
        let run = |status, loss: &str| {
            let claims = serde_json::json!([{"claim": "no-lost-writes", "verdict": loss, "expected": "held"}]);
            RunVerdict {
                status,
                claims: serde_json::from_value(claims).unwrap(),
                ..RunVerdict::default()
            }
        };
        let is_left_out = |first: RunVerdict| {
            let (place, now) = (tempfile::tempdir().unwrap(), Duration::ZERO);
            let budget = Budget::default();
            let campaign = Campaign::of(&plans, place.path(), &budget);
            let mut planner = Planner::resumed(&campaign).unwrap();
            let mut second = run(Status::Undecided, "undecided");
            let figures = serde_json::json!({"outcome": {"attempts": [first]}});
            second.figures = serde_json::from_value(figures).unwrap();
            for verdict in [run(Status::Held, "held"), second] {
                let mut job = planner.next(&[], now).unwrap().unwrap();
                job.deadline = Some(Deadline {
                    load: now,
                    audit: now,
                });
                let done = Done {
                    job,
                    verdict,
                    took: now,
                    tested: now,
                    audited: now,
                    quiet: now,
                    slot: 0,
                };
                planner.learn(&done, now, true).unwrap();
            }
            planner.omitted.len() == 1
        };
        assert!(is_left_out(run(Status::Undecided, "undecided")));
        assert!(!is_left_out(run(Status::Violated, "violated")));
    }

    #[test]
    fn an_allowed_anomaly_does_not_prevent_a_repeat() {
        let plan = Scenario {
            purpose: Purpose::Standard,
            ..built_in("standard/leader/").remove(0).plan
        };
        let is_repeated = |loss: &str| {
            let mut verdict = RunVerdict {
                status: Status::Violated,
                ..RunVerdict::default()
            };
            verdict.claims = serde_json::from_value(serde_json::json!([
                {"claim": "linearizable", "verdict": "violated"},
                {"claim": "no-lost-writes", "verdict": loss, "expected": "held"},
            ]))
            .unwrap();
            verdict.coverage.entry("read".into()).or_default().ok = 1;
            is_open(&plan, &verdict)
        };
        assert_eq!(
            ["held", "violated", "undecided"].map(is_repeated),
            [false, false, true]
        );
    }
}
