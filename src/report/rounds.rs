//! What rounds have covered: the pairs of ingredients that occurred together, of those that can.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::verdict::RunVerdict;
use super::words::many;
use crate::nemesis::rounds::{Ingredient, Menu, Round, phrase};
use crate::nemesis::witness::Seen;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// The rounds of one run, or of several.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Played {
    pub menu: Menu,
    /// As they really went.
    pub rounds: Vec<Round>,
    /// For each round, an index of the history that is not after its beginning.
    beginnings: Vec<usize>,
    workloads: BTreeSet<String>,
    /// The addition to the system file that would test most.
    advice: Option<String>,
}

impl RunVerdict {
    pub(crate) fn rounds(&self) -> Option<Played> {
        self.exposure().played
    }

    /// How many rounds had begun when this claim was first violated. Later ones cannot be the cause.
    pub(crate) fn rounds_until(&self, claim: Claim) -> Option<usize> {
        let (played, findings) = (
            self.rounds()?,
            self.findings.iter().filter(|one| one.claim == claim),
        );
        let shown = findings.filter_map(|one| one.ops.iter().max()).min();
        let later = played
            .beginnings
            .iter()
            .skip(1)
            .filter(|begun| shown.is_some_and(|shown| *begun > shown));
        Some(played.rounds.len().saturating_sub(later.count()))
    }

    /// Returns the rounds in which a bug occurred. A proof that spans more than two rounds belongs to none of them.
    pub(crate) fn rounds_showing(&self, bug: &Bug) -> Vec<Round> {
        let played = self.rounds().unwrap_or_default();
        let round = |index: &usize| {
            played
                .beginnings
                .partition_point(|begun| begun <= index)
                .checked_sub(1)
        };
        let places = bug.findings.iter().filter_map(|id| {
            let ops = &self.finding(id)?.ops;
            let (first, last) = (
                round(ops.iter().min()?).unwrap_or(0),
                round(ops.iter().max()?)?,
            );
            (last <= first + 1).then_some(last)
        });
        BTreeSet::from_iter(places)
            .into_iter()
            .filter_map(|at| played.rounds.get(at).cloned())
            .collect()
    }

    /// Returns how many rounds had begun at its earliest violation. A trial without rounds has none.
    pub(crate) fn rounds_to_violation(&self) -> Option<usize> {
        let broken = self.violations().0.into_iter();
        broken
            .filter_map(|one| self.rounds_until(one.claim.parse().ok()?))
            .min()
    }
}

fn advice(plan: &Scenario) -> Option<&'static str> {
    let (system, has_peers) = (plan.system.described()?, plan.data_count() > 1);
    let all = [
        (
            has_peers && system.steps.state.is_none() && !plan.may_differ(),
            "the step state, to compare the replicas after each round",
        ),
        (
            system.explore.vary.is_empty(),
            "low thresholds in explore.vary, so that logs are compacted",
        ),
        (
            system.operations.actions.is_empty(),
            "maintenance commands in operations.actions",
        ),
        (
            plan.load.beside.is_empty() && plan.load.takes_others(),
            "more data types in the client, such as txn",
        ),
        (
            has_peers && system.steps.leave.is_none(),
            "the steps leave and join",
        ),
    ];
    all.into_iter()
        .find_map(|(is_missing, words)| is_missing.then_some(words))
}

impl Played {
    pub(super) fn of(plan: &Scenario, seen: &Seen, calls: &Calls) -> Option<Self> {
        let index = |ms: &u64| {
            calls
                .nemesis()
                .iter()
                .rfind(|op| op.time / 1_000_000 < *ms)
                .map_or(0, |op| op.index)
        };
        Some(Self {
            beginnings: seen
                .operations()?
                .rounds_begun_ms
                .iter()
                .map(index)
                .collect(),
            menu: plan.menu()?,
            rounds: seen.operations()?.rounds.clone(),
            workloads: plan.load.workloads().cloned().collect(),
            advice: advice(plan).map(str::to_owned),
        })
    }

    pub(crate) fn of_all(runs: &[RunVerdict]) -> Option<Self> {
        runs.iter()
            .filter_map(RunVerdict::rounds)
            .reduce(|mut all, one| {
                all.menu.0.extend(one.menu.0);
                all.rounds.extend(one.rounds);
                all.workloads.extend(one.workloads);
                all
            })
    }

    /// Each possible pair, with the number of rounds that had it.
    pub(crate) fn pairs(&self) -> BTreeMap<[&Ingredient; 2], usize> {
        let (menu, rounds) = (
            &self.menu,
            Vec::from_iter(
                self.rounds
                    .iter()
                    .map(|round| BTreeSet::from_iter(round.ingredients())),
            ),
        );
        let pairs = menu.0.iter().flat_map(|one| {
            menu.0
                .iter()
                .filter(|later| menu.allows(one, later))
                .map(move |later| [one, later])
        });
        pairs
            .map(|pair| {
                (
                    pair,
                    rounds
                        .iter()
                        .filter(|round| pair.iter().all(|one| round.contains(one)))
                        .count(),
                )
            })
            .collect()
    }

    /// Returns a sentence about what all rounds that showed a bug have in common. `example` is a run with that bug, and only runs with
    /// its workloads count. Since every pair of values is a candidate, the test is corrected for their number (Bonferroni).
    pub(super) fn cause(
        runs: &[RunVerdict],
        example: &RunVerdict,
        showing: &[Round],
    ) -> Option<String> {
        let workloads = example.rounds()?.workloads;
        let mut alike = runs.to_vec();
        alike.retain(|run| run.rounds().is_some_and(|one| one.workloads == workloads));
        let (all, shown) = (Self::of_all(&alike)?, showing.len());
        let (first, total) = (showing.first()?.ingredients(), all.rounds.len());
        let has = |round: &Round, values: &[&Ingredient]| {
            values.iter().all(|one| round.ingredients().contains(one))
        };
        let pairs = first.iter().flat_map(|one| {
            first
                .iter()
                .filter(move |later| one < *later)
                .map(move |later| vec![one, later])
        });
        let candidates = first.iter().map(|one| vec![one]).chain(pairs);
        let common = candidates.filter(|values| showing.iter().all(|round| has(round, values)));
        let counted = common.map(|values| {
            (
                all.rounds
                    .iter()
                    .filter(|round| has(round, &values))
                    .count(),
                values,
            )
        });
        let (count, values) = counted.min_by_key(|(count, _)| *count)?;
        // This is the chance that as many rounds, drawn at random, all have these values.
        let chance: f64 = (0..shown)
            .map(|at| count.saturating_sub(at) as f64 / total.saturating_sub(at).max(1) as f64)
            .product();
        let values = phrase(values);
        (shown <= count && chance * all.pairs().len() as f64 <= 0.05).then(|| {
            format!("It occurred in {shown} of the {count} rounds with {values}, and in none of the other {}.", total - count)
        })
    }

    /// How many of the possible pairs some round had.
    pub(crate) fn covered(&self) -> usize {
        self.pairs().values().filter(|count| **count > 0).count()
    }

    pub(crate) fn sentences(&self) -> String {
        let (pairs, workloads) = (
            self.pairs(),
            Vec::from_iter(self.workloads.iter().cloned()).join(", "),
        );
        let (covered, rounds) = (self.covered(), many(self.rounds.len(), "round"));
        let advice = String::from_iter(
            self.advice
                .iter()
                .map(|words| format!(" To test more, add {words}.")),
        );
        format!(
            "{rounds} of {workloads} covered {covered} of {} combinations of faults, loads and procedures.{advice}",
            pairs.len()
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::report::verdict::Finding;

    #[test]
    fn a_cause_is_stated_only_if_chance_cannot_explain_it() {
        let faults = ["pause", "kill", "partition", "stop", "clock"];
        let round = |at: usize| json!({"victim": if at.is_multiple_of(4) { "leader" } else { "follower" }, "fault": faults[at % 5]});
        let menu = faults
            .map(|fault| json!({"fault": fault}))
            .into_iter()
            .chain(["leader", "follower"].map(|victim| json!({"victim": victim})));
        let played =
            json!({"rounds": Vec::from_iter((0..80).map(round)), "menu": Vec::from_iter(menu)});
        let runs = [RunVerdict {
            figures: serde_json::from_value(json!({"exposure": {"played": played}})).unwrap(),
            ..RunVerdict::default()
        }];
        let all = runs[0].rounds().unwrap().rounds;
        let cause = |showing: &[usize]| {
            Played::cause(
                &runs,
                &runs[0],
                &Vec::from_iter(showing.iter().map(|at| all[*at].clone())),
            )
        };
        assert_eq!(
            cause(&[0, 20, 60]).unwrap(),
            "It occurred in 3 of the 4 rounds with a pause of the leader, and in none of the other 76."
        );
        assert_eq!(
            [cause(&[]), cause(&[20]), cause(&[0, 21, 62])],
            [None, None, None]
        );
    }

    #[test]
    fn rounds_after_the_first_proof_are_not_needed() {
        let needed = |ops: &[usize]| {
            let finding = Finding {
                claim: Claim::LINEARIZABLE.to_string(),
                ops: ops.into(),
                ..Finding::default()
            };
            let figures = json!({"exposure": {"played": {"rounds": [{}, {}, {}], "beginnings": [5, 20, 40]}}});
            let verdict = RunVerdict {
                findings: vec![finding],
                figures: serde_json::from_value(figures).unwrap(),
                ..RunVerdict::default()
            };
            verdict.rounds_until(Claim::LINEARIZABLE).unwrap()
        };
        assert_eq!(
            [&[1][..], &[7, 30], &[7, 90], &[]].map(needed),
            [1, 2, 3, 3]
        );
    }
}
