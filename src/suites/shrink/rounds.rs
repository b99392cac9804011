//! Smaller trials of rounds.

use super::changed;
use crate::nemesis::rounds::{Ingredient, Round};
use crate::trial::Scenario;

fn with(plan: &Scenario, all: Vec<Round>) -> Scenario {
    changed(plan, |smaller| {
        if let Some(rounds) = smaller.random_rounds_mut() {
            rounds.round = all;
        }
    })
}

/// The last rounds first, though often an earlier one is the cause. Then all but a half, a quarter and so on.
pub(super) fn fewer(plan: &Scenario, place: usize) -> Option<Scenario> {
    let all = &plan.random_rounds()?.round;
    let sizes = std::iter::successors(Some(all.len() / 2), |size| Some(size / 2))
        .take_while(|size| *size > 0);
    let gaps = sizes.flat_map(|size| {
        (0..all.len())
            .step_by(size)
            .map(move |from| from..all.len().min(from + size))
    });
    let gap = [1, 2, 4]
        .into_iter()
        .filter(|kept| kept * 2 < all.len())
        .map(|kept| 0..all.len() - kept)
        .chain(gaps)
        .nth(place)?;
    Some(with(plan, [&all[..gap.start], &all[gap.end..]].concat()))
}

/// One dimension gets its default, or a crash becomes a kill.
pub(super) fn plainer(plan: &Scenario, place: usize) -> Option<Scenario> {
    let mut all = plan.random_rounds()?.round.clone();
    let (at, round) = all
        .iter()
        .enumerate()
        .flat_map(|(at, round)| {
            let kill = round
                .fault
                .is_crash()
                .then(|| Ingredient::Fault(round.fault.as_kill()));
            let others = Round::default()
                .values()
                .into_iter()
                .rev()
                .chain(kill)
                .map(|value| round.clone().with(value).notable());
            others
                .filter(|other| *other != round.notable())
                .map(move |other| (at, other.into_iter().fold(Round::default(), Round::with)))
        })
        .nth(place)?;
    all[at] = round;
    Some(with(plan, all))
}

/// None beside the main one, or only one.
pub(super) fn fewer_workloads(plan: &Scenario, place: usize) -> Option<Scenario> {
    let all = plan.each_workload();
    let kept = [&all[0], all.get(place)?];
    Some(changed(plan, |smaller| {
        smaller
            .load
            .beside
            .retain(|workload| *workload == kept[1].load.workload);
        smaller
            .expect
            .retain(|claim, _| kept.iter().any(|one| one.expect.contains_key(claim)));
    }))
}
