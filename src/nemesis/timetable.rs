//! When the faults without a trigger come: pure.

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::history::Value;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::fault::{Fault, THAT_NODE};
use super::target::Target;

/// One time that a fault comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Occurrence {
    /// Its identity in the history, counted from 1.
    pub id: usize,
    /// The fault's position in the trial.
    pub entry: usize,
    /// Since the load began.
    pub at: Duration,
}

/// A step of an occurrence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Start,
    Promotion,
    End,
}

impl Fault {
    /// What the history calls a step.
    pub(crate) fn name_of(&self, step: Step) -> &'static str {
        match step {
            Step::Start => self.kind(),
            Step::Promotion => "promote",
            Step::End => self.effect.row().undone_by,
        }
    }

    /// What the history says when it is ordered.
    pub(crate) fn order(&self) -> Vec<(String, Value)> {
        let lasts = i64::try_from(self.lasts.as_millis()).unwrap_or(i64::MAX);
        let target = self
            .target
            .as_ref()
            .map_or(Value::str(THAT_NODE), Target::to_value);
        let mut order = self.effect.parameters();
        order.extend([
            ("target".into(), target),
            ("for-ms".into(), Value::Int(lasts)),
        ]);
        order.extend(
            self.role
                .iter()
                .map(|role| ("role".into(), Value::str(role))),
        );
        order
    }
}

/// The occurrences within `load`, by time. Those of irregular faults are drawn from `seed`.
pub(crate) fn occurrences(faults: &[Fault], load: Duration, seed: u64) -> Vec<Occurrence> {
    // Faults of a group take turns; any other one is alone.
    let mut groups: Vec<Vec<(usize, &Fault)>> = Vec::new();
    for (entry, fault) in faults
        .iter()
        .enumerate()
        .filter(|(_, fault)| fault.trigger().is_none())
    {
        match groups
            .iter_mut()
            .find(|group| group[0].1.group == fault.group)
        {
            Some(group) if fault.group.is_some() => group.push((entry, fault)),
            _ => groups.push(vec![(entry, fault)]),
        }
    }
    let mut all: Vec<(Duration, usize)> = Vec::new();
    for (stream, group) in (0..).zip(groups) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(stream);
        all.extend(turns(&group, load, &mut rng));
    }
    all.sort_by_key(|(at, _)| *at);
    let is_irregular = |kind| {
        faults
            .iter()
            .any(|fault| fault.kind() == kind && fault.irregular)
    };
    let mut ends: BTreeMap<&str, Duration> = BTreeMap::new();
    all.retain(|(at, entry)| {
        let fault = &faults[*entry];
        let end = ends.entry(fault.kind()).or_default();
        let fits = *at >= *end || !is_irregular(fault.kind());
        if fits {
            *end = (*end).max(at.saturating_add(fault.lasts));
        }
        fits
    });
    (1..)
        .zip(all)
        .map(|(id, (at, entry))| Occurrence { id, entry, at })
        .collect()
}

/// Their steps within `load`, by time. A fault that would outlast the load is healed after it.
pub(crate) fn steps(
    faults: &[Fault],
    load: Duration,
    seed: u64,
) -> Vec<(Duration, Step, Occurrence)> {
    let mut steps = Vec::new();
    for occurrence in occurrences(faults, load, seed) {
        let fault = &faults[occurrence.entry];
        let end = (!fault.effect.is_instant()).then_some(fault.lasts);
        for (after, step) in [
            (Some(Duration::ZERO), Step::Start),
            (fault.promote_after, Step::Promotion),
            (end, Step::End),
        ] {
            steps
                .extend(after.map(|after| (occurrence.at.saturating_add(after), step, occurrence)));
        }
    }
    steps.retain(|(at, ..)| *at < load);
    // What ends goes before what begins at the same time.
    steps.sort_by_key(|(at, step, _)| (*at, *step != Step::End));
    steps
}

/// Whether no fault is planned to start while another lasts.
pub(crate) fn is_sequential(faults: &[Fault], occurrences: &[Occurrence]) -> bool {
    occurrences
        .windows(2)
        .all(|pair| pair[1].at - pair[0].at >= faults[pair[0].entry].lasts)
}

/// Which of these faults comes when: one at a time, by weight.
fn turns(
    group: &[(usize, &Fault)],
    load: Duration,
    rng: &mut ChaCha8Rng,
) -> Vec<(Duration, usize)> {
    let first_after = |time: Option<Duration>| {
        let times = group.iter().map(|(_, fault)| fault.at);
        times.filter(|at| Some(*at) > time).min()
    };
    let mut all = Vec::new();
    let mut next = first_after(None);
    while let Some(at) = next.filter(|at| *at < load) {
        let may_come = |(_, fault): &&(usize, &Fault)| fault.at <= at && fault.is_before_end(at);
        let open: Vec<_> = group.iter().filter(may_come).collect();
        let Ok((entry, fault)) = open.choose_weighted(rng, |(_, fault)| fault.weight.unwrap_or(1))
        else {
            next = first_after(Some(at));
            continue;
        };
        all.push((at, *entry));
        next = fault.every.map(|every| match fault.irregular {
            true => {
                let ms = every.mul_f64(rng.random_range(0.5..1.5)).as_millis();
                let wait = Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX));
                at + wait.max(fault.lasts)
            }
            false => at + every,
        });
    }
    all
}
