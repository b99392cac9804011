//! Episodes that come from other trials: the standard ones, pairs of those, and earlier episodes that were suspect.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedMutRandom, IndexedRandom};

use super::episode::log_uniform;
use super::points::far_behind_without_power;
use super::{Swarm, time};
use crate::nemesis::effects::Kind;
use crate::nemesis::effects::crashes::Coverage;
use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::target::Target;
use crate::run::budget::{self, Budget};
use crate::suites::standard::Standard;
use crate::trial::Scenario;
use crate::trial::checklist::{Checklist, Item, State, Topic};
use crate::trial::claim::Claim;
use crate::trial::situation::{Reach, Situation, Situations};

/// How often a trial is run for a situation that it misses.
const TRIES: u32 = 2;
/// How many suspect episodes wait to be run again.
const MOST_KEPT: usize = 8;

/// The situations that a search has reached, and the trials that reach the others.
#[derive(Debug, Default)]
pub(crate) struct Aim {
    standard: Vec<Scenario>,
    /// The positions of those that have not run yet.
    opening: VecDeque<usize>,
    pub reached: BTreeSet<Situation>,
    /// Those that one episode reached, the smaller first.
    pub pairs: BTreeSet<[Situation; 2]>,
    pub never_fails_over: bool,
    pub(super) inapplicable: BTreeSet<Situation>,
    tries: BTreeMap<Vec<usize>, u32>,
    /// Each with whether it has been repeated.
    kept: Vec<(Scenario, bool)>,
    /// The standard trials of crash points, each with those that its episodes have hit.
    pub(super) at_points: Vec<(Scenario, BTreeSet<String>)>,
    pub coverage: Coverage,
    /// The standard trials of an operator's procedures, and how many episodes were such.
    pub(super) operations: Vec<Scenario>,
    pub(super) operated: usize,
}

impl Aim {
    pub(super) fn learn(&mut self, plan: &Scenario, situations: &Situations) {
        let with = |status| situations.with(status).map(|one| one.situation);
        for first in with(Reach::Reached) {
            self.reached.insert(first);
            self.pairs.extend(
                with(Reach::Reached)
                    .filter(|second| first < *second)
                    .map(|second| [first, second]),
            );
        }
        // What a smaller cluster cannot do, the usual one may.
        let is_smaller = |usual: &Scenario| plan.data_count() < usual.data_count();
        if !self.standard.first().is_some_and(is_smaller) {
            self.inapplicable.extend(with(Reach::NotApplicable));
            self.never_fails_over |= situations.no_failover_ms.is_some();
        }
    }

    fn is_possible(&self, situation: Situation) -> bool {
        !(self.never_fails_over && situation.needs_failover()
            || self.inapplicable.contains(&situation))
    }

    /// The situations of a standard trial that can occur on this system.
    fn goals(&self, trial: usize) -> impl Iterator<Item = Situation> {
        self.standard[trial]
            .reach
            .iter()
            .copied()
            .filter(|one| self.is_possible(*one))
    }

    pub(crate) fn missed(&self) -> BTreeSet<Situation> {
        let all = (0..self.standard.len()).flat_map(|trial| self.goals(trial));
        all.filter(|one| !self.reached.contains(one)).collect()
    }

    /// An episode that was suspect is repeated, and then mutated.
    pub(crate) fn keep(&mut self, plan: &Scenario) {
        if self.kept.iter().all(|(kept, _)| kept.faults != plan.faults) {
            self.kept.push((plan.clone(), false));
            self.kept.drain(..self.kept.len().saturating_sub(MOST_KEPT));
        }
    }

    pub(super) fn has_kept(&self) -> bool {
        !self.kept.is_empty()
    }

    /// The standard trials that may reach a new situation, or else the pairs of them that may reach a new pair.
    pub(super) fn candidates(&self) -> Vec<Vec<usize>> {
        let (all, missed) = (0..self.standard.len(), self.missed());
        let is_open =
            |trials: &Vec<usize>| self.tries.get(trials).is_none_or(|tries| *tries < TRIES);
        let alone = all
            .clone()
            .filter(|trial| self.goals(*trial).any(|one| missed.contains(&one)));
        let alone = Vec::from_iter(alone.map(|trial| vec![trial]).filter(is_open));
        if !alone.is_empty() {
            return alone;
        }
        let is_new = |trials: &Vec<usize>| {
            let faults = || trials.iter().map(|trial| &self.standard[*trial].faults);
            let mut pairs = self.goals(trials[0]).flat_map(|first| {
                self.goals(trials[1])
                    .map(move |second| [first.min(second), first.max(second)])
            });
            // An election during the first trial would fire a fault of the second.
            let is_early =
                |fault: &Fault| fault.trigger().is_some_and(|when| when.fault().is_none());
            // An old leader rejoins only after the load.
            faults()
                .flatten()
                .filter(|fault| fault.promote_after.is_some())
                .count()
                < 2
                && faults().all(|faults| !faults.is_empty())
                && !self.standard[trials[1]].faults.iter().any(is_early)
                && pairs.any(|pair| pair[0] != pair[1] && !self.pairs.contains(&pair))
        };
        let pairs = all
            .clone()
            .flat_map(|first| all.clone().map(move |second| vec![first, second]));
        pairs.filter(is_new).filter(is_open).collect()
    }
}

/// The second faults begin when the system has recovered from the first.
fn joined(first: &[Fault], second: &[Fault]) -> Vec<Fault> {
    let (mut faults, rename) = (first.to_vec(), |name: &mut String| {
        name.insert_str(0, "then-")
    });
    let last = faults
        .last_mut()
        .map(|last| last.reaction.name.get_or_insert("last".into()).clone());
    for mut fault in second.iter().cloned() {
        let reaction = &mut fault.reaction;
        let triggers = [&mut reaction.when, &mut reaction.heal_when]
            .into_iter()
            .flatten();
        let names = triggers
            .filter_map(Trigger::fault_mut)
            .chain(&mut reaction.name)
            .chain(&mut reaction.except);
        names.for_each(rename);
        if reaction.when.is_none() {
            reaction.when = last.clone().map(Trigger::WritesAfter);
        }
        faults.push(fault);
    }
    faults
}

impl Swarm {
    /// Takes the standard trials that need no fault and no workload that the search leaves out.
    pub(crate) fn begin_with_standard(&mut self, base: &Scenario, speaks: &[&str]) -> Checklist {
        let Standard {
            mut trials,
            mut checklist,
            ..
        } = Standard::of(base, speaks, &[]).unwrap_or_default();
        trials.retain(|trial| {
            self.workloads.contains(&&*trial.load.workload)
                && (trial.data_count() == base.data_count()
                    || trial.operations().is_some() && trial.unpromised().is_none())
                && trial.faults.iter().all(|fault| self.may_have(fault))
        });
        let items = BTreeSet::from_iter(trials.iter().flat_map(Scenario::items));
        let is_promised = |name: &str| {
            name == Claim::FAILS_OVER.as_str()
                || self
                    .promises
                    .0
                    .iter()
                    .any(|claim| claim.to_string() == name)
        };
        let stated = Checklist::of_promises(base).entries;
        // The standard trials assume some claims that a search does not.
        checklist.entries.retain(|entry| {
            entry.item.kind != Topic::Claim
                || is_promised(&entry.item.name)
                || stated.iter().any(|one| one.item == entry.item)
        });
        let is_drawn = |item: &Item| {
            items.contains(item)
                || item.kind == Topic::Node
                || self.has(&item.name)
                || item.name != Claim::FAILS_OVER && is_promised(&item.name)
        };
        checklist.mark(State::Waived, "--skip", |entry| {
            !self.skipped.is_empty() && entry.planned && !is_drawn(&entry.item)
        });
        checklist
            .entries
            .iter_mut()
            .for_each(|entry| entry.planned |= is_drawn(&entry.item));
        if let Some(pace) = &self.measured {
            for trial in &mut trials {
                *trial = Budget::default().at_pace(trial, pace, None);
            }
        }
        self.aim.operations = trials
            .extract_if(.., |trial| trial.operations().is_some())
            .collect();
        trials.extend(far_behind_without_power(&trials));
        let at_points = trials.extract_if(.., |trial| trial.has_fault(Kind::Crashes));
        self.aim.at_points = at_points.map(|trial| (trial, BTreeSet::new())).collect();
        self.cas_keys = crate::suites::standard::fit::cas_keys(base, speaks);
        self.aim.opening = (0..trials.len()).collect();
        (self.aim.opening.make_contiguous()).sort_by_key(|at| budget::rank(&trials[*at]));
        self.aim.never_fails_over = base.data_count() == 1;
        self.aim.standard = trials;
        checklist
    }

    /// The next standard trial. It finds bugs even if the history cannot show its situation, as when nodes forward requests.
    pub(super) fn opening(&mut self, plan: &mut Scenario) -> Option<String> {
        loop {
            let trial = self.aim.opening.pop_front()?;
            if !self.aim.never_fails_over || self.aim.goals(trial).count() > 0 {
                return Some(self.take(&[trial], trial, plan));
            }
        }
    }

    pub(super) fn aimed(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> String {
        let candidates = self.aim.candidates();
        let trials = candidates
            .choose(rng)
            .expect("this style is drawn only if there is one");
        // A pair gets each workload in turn.
        let mut loads = BTreeMap::new();
        for trial in trials
            .iter()
            .copied()
            .chain((0..self.aim.standard.len()).filter(|_| trials.len() > 1))
        {
            let Scenario { load, faults, .. } = &self.aim.standard[trial];
            if trials.contains(&trial) || !faults.is_empty() {
                loads.entry(load.workload.clone()).or_insert(trial);
            }
        }
        let load = self
            .decks
            .deal("aimed", &Vec::from_iter(loads.into_values()), rng);
        self.take(trials, load, plan)
    }

    /// Gives the plan the faults of one or two standard trials, and the load of one. Returns their names.
    fn take(&mut self, trials: &[usize], load: usize, plan: &mut Scenario) -> String {
        *self.aim.tries.entry(trials.to_vec()).or_default() += 1;
        plan.load = self.aim.standard[load].load.clone();
        let mut names = Vec::new();
        for trial in trials.iter().map(|trial| &self.aim.standard[*trial]) {
            plan.faults = match names.is_empty() {
                true => trial.faults.clone(),
                false => joined(&plan.faults, &trial.faults),
            };
            plan.load.timeout = plan.load.timeout.max(trial.load.timeout);
            names.extend(trial.label.iter().map(|label| label.fault.as_str()));
        }
        for fault in plan.faults.iter_mut().filter(|_| self.aim.never_fails_over) {
            fault.lasts = fault.lasts.min(time(2.0 * self.unit.max(2.0)));
        }
        names.join(" + ")
    }

    pub(super) fn again(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> String {
        let (kept, is_repeated) = self
            .aim
            .kept
            .pop()
            .expect("this style is drawn only if there is one");
        (plan.load, plan.faults) = (kept.load.clone(), kept.faults.clone());
        if !is_repeated {
            self.aim.kept.push((kept, true));
            return "repeated".to_owned();
        }
        for fault in plan
            .faults
            .iter_mut()
            .filter(|fault| fault.every.is_none() && !fault.lasts.is_zero())
        {
            let delay = fault
                .reaction
                .delay
                .iter_mut()
                .chain(&mut fault.reaction.heal_delay);
            for span in delay.chain([&mut fault.lasts]) {
                *span = time(span.as_secs_f64() * log_uniform(rng, 0.5, 2.0));
            }
        }
        if let Some(fault) = plan
            .faults
            .choose_mut(rng)
            .filter(|fault| fault.promote_after.is_none() && rng.random())
        {
            fault.target = match fault.target.take() {
                Some(Target::Leader) => Some(Target::Follower),
                Some(Target::Follower) => Some(Target::Leader),
                other => other,
            };
        }
        "mutated".to_owned()
    }
}
