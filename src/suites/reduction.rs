//! Looks for a small trial that shows a bug again, and measures what the bug needs.
//!
//! A [`Reduction`] only names the next trial and learns its result, so several can share the labs.

use std::time::Duration;

use super::ablation;
use super::shrink::{candidates, rounds};
use super::signature::{Rate, SIGNIFICANT};
use crate::nemesis::rounds::{Ingredient, Missed, Round, phrase};
use crate::report::bugs::Bug;
use crate::report::causes::{Causes, Variant};
use crate::report::metric::Metric;
use crate::report::verdict::RunVerdict;
use crate::settings::Span;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// The small trial runs this often, and so does each variant of it.
const REPEATS: u32 = 3;
/// A trial that has never shown the bug is given up after this many runs.
const MOST_STARTS: u32 = 8;

/// The runs of one trial.
#[derive(Clone, Copy, Default)]
struct Tally {
    /// This includes the runs that are under way, and those that decided nothing.
    begun: u32,
    ended: u32,
    rate: Rate,
    /// How many rounds the runs of `rate` played, and how long they took.
    rounds: u32,
    took: Duration,
}

/// The rounds of the campaign's other runs that could have shown the bug, and those among them that did.
#[derive(Default)]
pub(crate) struct Elsewhere {
    played: Vec<Round>,
    showing: Vec<Round>,
}

impl Elsewhere {
    /// Returns nothing if one of these runs has the bug, and it is not known in which of its rounds.
    pub(crate) fn of<'a>(runs: impl Iterator<Item = &'a RunVerdict>, bug: &Bug) -> Option<Self> {
        let mut all = Self::default();
        for (run, played) in runs.filter_map(|run| Some((run, run.rounds()?))) {
            let mut bugs = run.bugs().into_iter();
            if let Some(same) = bugs.find(|one| one.fingerprint == bug.fingerprint) {
                let showing = Some(run.rounds_showing(&same));
                all.showing.extend(showing.filter(|all| !all.is_empty())?);
            }
            all.played.extend(played.rounds);
        }
        Some(all)
    }

    /// Returns how often the rounds with all these values showed the bug, and how many other rounds there were. They are no evidence
    /// for the values if one of the others showed it too.
    fn compare(&self, values: &[Ingredient]) -> (Rate, u32) {
        let split = |rounds: &[Round]| {
            let has_all = |round: &Round| values.iter().all(|one| round.notable().contains(one));
            let with: u32 = rounds.iter().map(|round| u32::from(has_all(round))).sum();
            (with, u32::try_from(rounds.len()).unwrap_or(with) - with)
        };
        match (split(&self.showing), split(&self.played)) {
            ((shown, 0), (runs, others)) => (Rate { shown, runs }, others),
            _ => Default::default(),
        }
    }
}

#[derive(Default)]
pub(crate) struct Reduction {
    /// The trials that may show the bug, the smallest first.
    starts: Vec<Scenario>,
    /// The smallest trial that has shown it.
    pub best: Option<Scenario>,
    /// The trials that are one step smaller than the best.
    smaller: Vec<Scenario>,
    /// The best trial without each possible cause.
    variants: Vec<(String, Scenario)>,
    tallies: Vec<(Scenario, Tally)>,
    /// How many more runs smaller trials may get.
    pub tries: usize,
    pub elsewhere: Elsewhere,
    /// Whether it also looks for fewer nodes, clients and keys, in place of measuring the causes.
    is_thorough: bool,
    /// How long the load of the first run took.
    load: Duration,
}

/// Returns the trials that may show a violation of this claim again, the smallest first. `plan` is that of the run.
fn starts(plan: &Scenario, verdict: &RunVerdict, claim: Claim) -> Vec<Scenario> {
    let exposure = verdict.exposure();
    let aimed = exposure
        .crash
        .map(|crash| plan.aimed_at(&crash, &exposure.rivals));
    let mut all = Vec::from_iter(aimed);
    let mut whole = plan.clone();
    if let Some((played, count)) = exposure.played.zip(verdict.rounds_until(claim))
        && let played @ [.., last] = &played.rounds[..count]
        && !plan.rounds().is_some_and(|all| all.repeat)
    {
        let mut workloads = plan.each_workload().into_iter();
        let own = workloads.position(|one| one.expect.contains_key(&claim));
        let focused = rounds::fewer_workloads(plan, own.unwrap_or(0));
        let core = rounds::parts(last)
            .into_iter()
            .take(1)
            .map(|part| vec![part]);
        let latest = [1, 2, 4].into_iter().filter(|size| *size <= count);
        let lists = core.chain(latest.map(|size| played[count - size..].to_vec()));
        all.extend(lists.map(|list| repeated(focused.as_ref().unwrap_or(plan), list)));
        if let Some(rounds) = whole.rounds_mut() {
            rounds.round.truncate(count);
        }
    }
    all.retain(|one| one != plan && one.validate().is_ok());
    all.push(whole);
    all
}

/// Returns a trial that plays these rounds again and again, for about half a minute unless the system is slow.
fn repeated(plan: &Scenario, list: Vec<Round>) -> Scenario {
    let has_long_lag = list.iter().any(|round| round.missed == Missed::Thousands);
    let mut trial = rounds::with(plan, list);
    if let Some(rounds) = trial.rounds_mut() {
        let time = rounds.timeout() * if has_long_lag { 20 } else { 5 } / 2;
        (rounds.repeat, rounds.time) = (true, Some(Span(time)));
        (rounds.tried, rounds.without) = Default::default();
    }
    trial.reach.clear();
    trial
}

/// Returns the round of a trial that has only one.
fn only_round(plan: &Scenario) -> Option<&Round> {
    let all = &plan.random_rounds()?.round;
    all.first().filter(|_| all.len() == 1)
}

/// Returns the trial without each value of its only round.
fn without_each(plan: &Scenario) -> Vec<(Ingredient, Scenario)> {
    let all = only_round(plan).into_iter().flat_map(rounds::without_each);
    let all = all.map(|(gone, rest)| (gone, rounds::with(plan, vec![rest])));
    all.filter(|(_, trial)| trial.validate().is_ok()).collect()
}

/// Orders trials of rounds by how much a reader must take in.
fn size(plan: &Scenario) -> Option<(usize, usize)> {
    let all = &plan.random_rounds()?.round;
    Some((all.len(), all.iter().map(|one| one.notable().len()).sum()))
}

impl Reduction {
    /// Begins with a run that violated this claim. `known` is a trial that has shown the same before.
    pub(crate) fn new(
        (plan, verdict): (&Scenario, &RunVerdict),
        claim: Claim,
        known: Option<Scenario>,
        is_thorough: bool,
    ) -> Self {
        Self {
            starts: known
                .into_iter()
                .chain(starts(plan, verdict, claim))
                .collect(),
            tries: usize::MAX,
            is_thorough,
            load: Duration::from_millis(verdict.total(Metric::LoadMs).unsigned_abs()),
            ..Self::default()
        }
    }

    /// Gives its trials the system of this one, whose client has its drivers.
    pub(crate) fn equip(&mut self, equipped: &Scenario) {
        for start in &mut self.starts {
            start.system = equipped.system.clone();
        }
    }

    fn tally(&self, plan: &Scenario) -> Tally {
        let known = self.tallies.iter().find(|(other, _)| other == plan);
        known.map(|(_, tally)| *tally).unwrap_or_default()
    }

    fn count(&mut self, plan: &Scenario, change: impl FnOnce(&mut Tally)) {
        let mut tally = self.tally(plan);
        change(&mut tally);
        self.tallies.retain(|(other, _)| other != plan);
        self.tallies.push((plan.clone(), tally));
    }

    /// Returns how many runs are under way.
    pub(crate) fn running(&self) -> u32 {
        self.tallies
            .iter()
            .map(|(_, one)| one.begun - one.ended)
            .sum()
    }

    /// Returns how many runs have decided anything.
    pub(crate) fn runs(&self) -> u32 {
        self.tallies.iter().map(|(_, one)| one.rate.runs).sum()
    }

    /// Returns the trials that should run, each with the most runs that it gets.
    fn wanted(&self) -> Vec<(&Scenario, u32)> {
        let Some(best) = &self.best else {
            // More rounds are added only after fewer have failed. A round and its fault alone are tried together.
            let has_ended = |plan: &&Scenario| self.tally(plan).ended > 0;
            let is_single = |plan: &&Scenario| only_round(plan).is_some();
            let open = self.starts.iter().take_while(has_ended).count() + 1;
            let open = open.max(self.starts.iter().take_while(is_single).count());
            let most = |plan| MOST_STARTS.min(self.tally(plan).ended + REPEATS);
            return Vec::from_iter(self.starts.iter().take(open).map(|plan| (plan, most(plan))));
        };
        let smaller = self.smaller.iter().filter(|_| self.tries > 0);
        let attempts = self.tally(best).rate.attempts();
        let mut all = Vec::from_iter(smaller.map(|plan| (plan, attempts)));
        if !self.is_thorough {
            // The variants of a trial are of no use once a smaller one replaces it.
            let is_settled = all.iter().all(|(plan, _)| self.tally(plan).ended > 0);
            // The values of its round come first, since there is seldom time for the options too.
            let values = without_each(best);
            let are_measured = values
                .iter()
                .all(|(_, plan)| self.tally(plan).begun >= REPEATS);
            let count = if are_measured {
                usize::MAX
            } else {
                values.len()
            };
            let variants = self.variants.iter().filter(|_| is_settled).take(count);
            // A bug that some runs miss needs more of them, before chance is ruled out.
            let Rate { shown, runs } = self.tally(best).rate;
            let repeats = if shown < runs { 2 * REPEATS } else { REPEATS };
            all.insert(0, (best, repeats));
            all.extend(variants.map(|(_, plan)| (plan, repeats)));
        }
        all
    }

    /// Returns the next trial to run. Each gets one run before any gets a second.
    pub(crate) fn next(&mut self) -> Option<Scenario> {
        let wanted = self.wanted().into_iter();
        let open = wanted.filter(|(plan, most)| self.tally(plan).begun < *most);
        let (plan, _) = open.min_by_key(|(plan, _)| self.tally(plan).begun)?;
        let plan = plan.clone();
        self.tries -= usize::from(self.tries > 0 && self.smaller.contains(&plan));
        self.count(&plan, |tally| tally.begun += 1);
        Some(plan)
    }

    /// Takes the result of a run, which played this many rounds. Returns whether its trial is the new best.
    pub(crate) fn learn(
        &mut self,
        plan: &Scenario,
        shown: Option<bool>,
        (rounds, took): (usize, Duration),
    ) -> bool {
        self.count(plan, |tally| {
            tally.ended = tally.begun.min(tally.ended + 1);
            tally.rate.add(shown);
            if shown.is_some() {
                tally.rounds += u32::try_from(rounds).unwrap_or(0);
                tally.took += took;
            }
        });
        let is_smaller = |best| self.smaller.contains(plan) || size(plan) < size(best);
        let is_best = shown == Some(true) && self.best.as_ref().is_none_or(is_smaller);
        if is_best {
            let values = without_each(plan).into_iter();
            let values =
                values.map(|(gone, trial)| (format!("without {}", phrase([&gone])), trial));
            self.variants = values.chain(ablation::of(plan, self.load)).collect();
            self.smaller = candidates(plan, self.is_thorough);
            self.best = Some(plan.clone());
        }
        is_best
    }

    /// Returns a sentence on the values of the round without which the bug did not occur, unless chance can explain that.
    fn needs(&self, best: &Scenario) -> Option<String> {
        let of_rounds = |tally: Tally| Rate {
            shown: tally.rate.shown,
            runs: tally.rounds,
        };
        let with = of_rounds(self.tally(best));
        let others = without_each(best).into_iter();
        let others = others.map(|(gone, trial)| (gone, of_rounds(self.tally(&trial))));
        let (values, rates): (Vec<_>, Vec<_>) =
            others.filter(|(_, without)| without.shown == 0).unzip();
        let is_rarer = |runs| with.fisher(Rate { shown: 0, runs }) <= SIGNIFICANT;
        let proven = values
            .iter()
            .zip(&rates)
            .filter(|(_, rate)| is_rarer(rate.runs));
        let proven = Vec::from_iter(proven.map(|(value, _)| value));
        let needs = (!proven.is_empty()).then(|| format!("It needs {}. ", phrase(proven.clone())));
        // There may have been no time to tell the values apart, but together they can be compared with the rest of the campaign too.
        let (pooled, others) = self.elsewhere.compare(&values);
        let all = Rate {
            shown: with.shown + pooled.shown,
            runs: with.runs + pooled.runs,
        };
        let runs = others + rates.iter().map(|rate| rate.runs).sum::<u32>();
        let rounds = match proven.len() == values.len() {
            true => "such rounds".to_owned(),
            false => format!("rounds with {}", phrase(&values)),
        };
        let needs = needs.unwrap_or_default();
        let is_significant =
            !values.is_empty() && all.fisher(Rate { shown: 0, runs }) <= SIGNIFICANT;
        is_significant
            .then(|| format!("{needs}It occurred in {all} {rounds}, and in none of {runs} others."))
    }

    /// Returns what the runs have measured.
    pub(crate) fn causes(&self) -> Causes {
        let Some(best) = &self.best else {
            return Causes {
                missed: self.runs(),
                ..Causes::default()
            };
        };
        let others = self.variants.iter().map(|(words, plan)| (&**words, plan));
        let variants = [("repeats", best)].into_iter().chain(others);
        let own = self.tally(best);
        Causes {
            variants: Vec::from_iter(variants.map(|(words, plan)| Variant {
                words: words.to_owned(),
                shown: self.tally(plan).rate.shown,
                runs: self.tally(plan).rate.runs,
                is_option: plan.system != best.system,
            })),
            needs: self.needs(best),
            seconds: (own.took / own.rate.runs).as_secs(),
            ..Causes::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::nemesis::rounds::{Aftermath, Fault, NodeRole};

    /// Reduces a violation in the last of three rounds, on `labs` labs. A run shows it at once, or plays its rounds six times.
    fn reduced(labs: usize, shows: impl Fn(&[Round]) -> bool) -> Reduction {
        let played = json!([
            {"fault": "kill"},
            {"aftermath": "stop-all", "load": "quiet"},
            {"victim": "leader", "fault": "pause", "length": "noticed", "load": "burst", "aftermath": "kill-all"},
        ]);
        let trial = "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nload = { workload = 'register', time = '5m', until-recovered = true }\n\
                     fault = [{ kind = 'rounds', target = 'random', at = '1s' }]";
        let plan = Scenario::parse(trial, "t".as_ref()).unwrap();
        let plan = rounds::with(&plan, serde_json::from_value(played.clone()).unwrap());
        let verdict = RunVerdict {
            figures: serde_json::from_value(json!({"exposure": {"played": {"rounds": played}}}))
                .unwrap(),
            ..RunVerdict::default()
        };
        let mut reduction = Reduction::new((&plan, &verdict), Claim::LINEARIZABLE, None, false);
        let mut running = std::collections::VecDeque::new();
        for _ in 0..500 {
            running.extend(Vec::from_iter(
                (running.len()..labs).map_while(|_| reduction.next()),
            ));
            let Some(trial) = running.pop_front() else {
                return reduction;
            };
            let list = trial.rounds().map_or(&[][..], |all| &all.round);
            let is_shown = shows(list);
            let rounds = list.len() * if is_shown { 1 } else { 6 };
            reduction.learn(&trial, Some(is_shown), (rounds, Duration::from_secs(20)));
        }
        panic!("it does not end");
    }

    #[test]
    fn a_bug_of_one_round_keeps_only_what_it_needs() {
        let pauses_leader =
            |round: &Round| (round.victim, round.fault) == (NodeRole::Leader, Fault::Pause);
        for labs in 1..6 {
            let reduction = reduced(labs, |list| list.iter().any(pauses_leader));
            let best = reduction.best.as_ref().unwrap();
            assert_eq!(
                only_round(best).unwrap().to_string(),
                "victim=leader fault=pause"
            );
            assert_eq!(
                Scenario::parse(&best.to_toml(), "t".as_ref())
                    .unwrap()
                    .faults,
                best.faults
            );
            assert_eq!(
                reduction.causes().needs.unwrap(),
                "It needs a pause of the leader. It occurred in 3 of 3 such rounds, and in none of 36 others."
            );
        }
    }

    #[test]
    fn without_time_for_variants_a_round_is_compared_with_the_campaign() {
        let mut reduction = reduced(1, |list| {
            list.iter().any(|round| round.fault == Fault::Pause)
        });
        let best = reduction.best.clone().unwrap();
        reduction.tallies.retain(|(plan, _)| *plan == best);
        let same = only_round(&best).unwrap().clone();
        let mut needs = |others: usize, showing: &Round| {
            reduction.elsewhere = Elsewhere {
                played: [vec![Round::default(); others], vec![same.clone(); 2]].concat(),
                showing: vec![showing.clone()],
            };
            reduction.causes().needs
        };
        assert_eq!(needs(1, &same), None);
        assert_eq!(
            needs(20, &same).unwrap(),
            "It occurred in 4 of 5 rounds with a pause, and in none of 20 others."
        );
        assert_eq!(needs(20, &Round::default()), None);
    }

    #[test]
    fn an_earlier_round_is_added_only_if_the_bug_needs_it() {
        let reduction = reduced(3, |list| {
            let has = |aftermath| list.iter().any(|round| round.aftermath == aftermath);
            has(Aftermath::StopAll) && has(Aftermath::KillAll)
        });
        let rounds = &reduction.best.as_ref().unwrap().rounds().unwrap().round;
        let words = Vec::from_iter(rounds.iter().map(ToString::to_string));
        assert_eq!(words, ["aftermath=stop-all", "aftermath=kill-all"]);
    }

    #[test]
    fn a_bug_that_never_recurs_gets_no_trial_and_no_cause() {
        let causes = reduced(2, |_| false).causes();
        assert_eq!(causes.rates().unwrap(), "not reproduced in 32 tries");
        assert_eq!((causes.needs, causes.variants.len()), (None, 0));
    }
}
