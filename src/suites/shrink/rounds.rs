//! Smaller trials of rounds.

use super::changed;
use crate::nemesis::rounds::{Ingredient, Missed, Round};
use crate::trial::Scenario;

pub(crate) fn with(plan: &Scenario, all: Vec<Round>) -> Scenario {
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

/// Returns the round with only one of its parts: the fault, the procedure, the absence or the aftermath. Most bugs need only one.
pub(crate) fn parts(round: &Round) -> Vec<Round> {
    use Ingredient::{Aftermath, Fault, Length, Missed, On, Procedure, Thrice, Victim};
    let parts: [fn(&Ingredient) -> bool; 4] = [
        |one| matches!(one, Victim(_) | Fault(_) | Length(_)),
        |one| matches!(one, Procedure(_) | On(_) | Thrice(_)),
        |one| matches!(one, Victim(_) | Missed(_)),
        |one| matches!(one, Victim(_) | Aftermath(_)),
    ];
    let parts = parts.map(|has| Vec::from_iter(round.notable().into_iter().filter(has)));
    let parts = parts
        .into_iter()
        .filter(|part| !matches!(part[..], [] | [Victim(_)]));
    Vec::from_iter(parts.map(Round::of).filter(|part| part != round))
}

/// Returns the round without each of its values in turn.
pub(crate) fn without_each(round: &Round) -> Vec<(Ingredient, Round)> {
    Vec::from_iter(round.notable().into_iter().map(|gone| {
        let rest = Round::of(round.notable().into_iter().filter(|one| *one != gone));
        (gone, Round::of(rest.notable()))
    }))
}

/// A single round keeps only one of its parts. Otherwise one value gets its default, a node misses less, or a crash becomes a kill.
pub(super) fn plainer(plan: &Scenario, place: usize) -> Option<Scenario> {
    let mut all = plan.random_rounds()?.round.clone();
    let plainer = all.iter().enumerate().flat_map(|(at, round)| {
        let parts = parts(round).into_iter().filter(|_| all.len() == 1);
        let without = without_each(round).into_iter().rev().map(|(_, rest)| rest);
        let kill = round.clone().with(Ingredient::Fault(round.fault.as_kill()));
        let kill = (round.fault.is_crash() && kill != *round).then_some(kill);
        let halves = [Missed::Election, Missed::Snapshot]
            .map(|half| round.clone().with(Ingredient::Missed(half)));
        let halves = halves
            .into_iter()
            .filter(|_| round.missed == Missed::Everything);
        parts
            .chain(without)
            .chain(halves)
            .chain(kill)
            .map(move |other| (at, other))
    });
    let (at, round) = Vec::from_iter(plainer).into_iter().nth(place)?;
    all[at] = round;
    Some(with(plan, all))
}

/// None beside the main one, or only one.
pub(crate) fn fewer_workloads(plan: &Scenario, place: usize) -> Option<Scenario> {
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
