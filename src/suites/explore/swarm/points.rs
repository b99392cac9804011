//! Episodes at crash points. Those that no episode has hit come first.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IteratorRandom, SliceRandom};
use serde_json::json;

use super::aim::Aim;
use super::episode::tolerant;
use super::{Swarm, fault, text, time};
use crate::nemesis::effects::Effect;
use crate::nemesis::effects::crashes::{Harm, Moment};
use crate::nemesis::fault::Fault;
use crate::report::verdict::RunVerdict;
use crate::settings::Span;
use crate::trial::Scenario;
use crate::trial::undeclared::HARSH;

/// What tells the standard trials of crash points apart.
fn class(plan: &Scenario) -> Option<(Harm, Moment)> {
    let crashes = plan.faults.first()?.effect.crashes()?;
    Some((crashes.by, *crashes.during.iter().min()?))
}

/// The standard trial in which the victim needs a snapshot, with power losses in place of kills.
pub(super) fn far_behind_without_power(trials: &[Scenario]) -> Option<Scenario> {
    trials
        .iter()
        .filter_map(class)
        .find(|(by, _)| *by == Harm::PowerLoss)?;
    trials.iter().cloned().find_map(|mut trial| {
        let Effect::Crashes(crashes) = &mut trial.faults.first_mut()?.effect else {
            return None;
        };
        crashes.behind?;
        crashes.by = Harm::PowerLoss;
        trial.label.as_mut()?.fault.insert_str(0, "power-");
        Some(trial)
    })
}

impl Aim {
    pub(super) fn learn_points(&mut self, plan: &Scenario, verdict: &RunVerdict) {
        let Some(coverage) = verdict
            .exposure()
            .coverage
            .filter(|coverage| coverage.elections.is_none())
        else {
            return;
        };
        for (_, hit) in self
            .at_points
            .iter_mut()
            .filter(|(trial, _)| class(trial) == class(plan))
        {
            match coverage.hit.is_subset(hit) {
                true => hit.clear(),
                false => hit.extend(coverage.hit.iter().cloned()),
            }
        }
        self.coverage.add(coverage);
        if self.coverage.points.is_empty() && self.coverage.episodes > 0 {
            self.at_points.clear();
        }
    }
}

impl Swarm {
    /// Whether a fault of a standard trial is not left out. The standard trials have asked `explore.survives` already.
    pub(super) fn may_have(&self, fault: &Fault) -> bool {
        let harm = fault.effect.harm();
        let is_skipped = self
            .skipped
            .iter()
            .any(|name| name == fault.kind() || name == harm.row().name);
        if fault.effect.operations().is_some() {
            return !is_skipped
                && self.has("partition")
                && !self.skipped.iter().any(|name| {
                    ["kill", "stop", "power-loss", "leave", "action"].contains(&&**name)
                });
        }
        !is_skipped && (HARSH.contains(&harm) || self.has(harm.row().name))
    }

    /// The next standard trial of an operator's procedures. Each first runs with its own options, and then with drawn ones.
    pub(super) fn operations(&mut self, base: &Scenario) -> Option<Scenario> {
        let (all, turn) = (&self.aim.operations, self.aim.operated);
        let trial = &all[turn.checked_rem(all.len())?];
        self.aim.operated += 1;
        self.origin = Some(trial.short_name().to_owned());
        let mut plan = Scenario {
            system: if turn < all.len() { trial } else { base }.system.clone(),
            nodes: trial.nodes.clone(),
            load: trial.load.clone(),
            faults: trial.faults.clone(),
            ..base.clone()
        };
        self.promises.expect(&mut plan);
        plan.expect
            .retain(|claim, _| trial.expect.contains_key(claim));
        Some(plan)
    }

    pub(super) fn at_points(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> String {
        let at = self
            .decks
            .deal("points", &Vec::from_iter(0..self.aim.at_points.len()), rng);
        let (trial, hit) = &self.aim.at_points[at];
        // A slow system has few crashes in an episode, and each trial would spend them on the same first points.
        let all = &self.aim.coverage;
        let wants_new = all.hit.len() * 2 < all.points.len()
            && self.decks.deal("new points", &[true, true, false], rng);
        let hit = if wants_new { &all.hit } else { hit };
        (plan.load, plan.faults) = (trial.load.clone(), trial.faults.clone());
        let seconds = (12.0 * self.unit).clamp(20.0, 60.0);
        if let Effect::Crashes(crashes) = &mut plan.faults[0].effect {
            crashes.during.shuffle(rng);
            crashes.longest = crashes.longest.filter(|_| crashes.behind.is_some());
            (crashes.tried, crashes.time) =
                (hit.iter().cloned().collect(), Some(Span(time(seconds))));
            crashes.quorum = crashes
                .quorum
                .or((self.aim.never_fails_over || !self.has("partition")).then_some(false));
            if crashes.quorum == Some(false) {
                crashes.during.retain(|moment| *moment != Moment::Vote);
            }
        }
        // Maintenance has crash points of its own.
        if let Some(action) = self
            .facts
            .actions
            .values()
            .choose(rng)
            .filter(|_| rng.random())
        {
            let table = json!({"kind": "action", "target": "all", "at": "1s", "every": "2s", "until": text(seconds), "run": tolerant(action)});
            plan.faults.push(fault(table, &[]));
        }
        trial
            .label
            .as_ref()
            .map(|label| label.fault.clone())
            .unwrap_or_default()
    }
}
