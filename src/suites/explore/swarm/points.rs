//! Episodes at crash points. Those that no episode has hit come first.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IteratorRandom, SliceRandom};
use serde_json::json;

use super::aim::Aim;
use super::episode::{FAR_BEHIND, tolerant};
use super::{FULL_RATE, Swarm, fault, text, time};
use crate::nemesis::effects::Effect;
use crate::nemesis::effects::crashes::{Harm, Moment};
use crate::nemesis::fault::Fault;
use crate::report::verdict::RunVerdict;
use crate::settings::Span;
use crate::systems::workload::{Objects, Properties};
use crate::trial::Scenario;
use crate::trial::undeclared::HARSH;

/// What tells the standard trials of crash points apart.
fn class(plan: &Scenario) -> Option<(Harm, Moment)> {
    let crashes = plan.faults.first()?.effect.crashes()?;
    Some((crashes.by, *crashes.during.iter().min()?))
}

/// A variant of a trial of catch-ups in which the victim needs a snapshot, even if its peers keep a long log.
pub(super) fn far_behind(trial: &Scenario, base: &Scenario) -> Option<Scenario> {
    let mut trial = trial.clone();
    let Effect::Crashes(crashes) = &mut trial.faults.first_mut()?.effect else {
        return None;
    };
    if !crashes.during.contains(&Moment::CatchUp)
        || crashes.quorum == Some(false)
        || base.data_count() < 3
    {
        return None;
    }
    (crashes.during, crashes.behind) = (vec![Moment::CatchUp], Some(FAR_BEHIND.into()));
    let load = &mut trial.load;
    load.rate = Some(FULL_RATE.min(base.load.rate.unwrap_or(u32::MAX)));
    load.clients = 40;
    if Properties::of(&load.workload).objects == Objects::Registers {
        (load.keys, load.writes_per_key, load.cas_percent) = (40, 20, 0);
    }
    trial.label.as_mut()?.fault.insert_str(0, "lagging-");
    Some(trial)
}

impl Aim {
    pub(super) fn learn_points(&mut self, plan: &Scenario, verdict: &RunVerdict) {
        let Some(coverage) = verdict.exposure().coverage else {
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
        !is_skipped && (HARSH.contains(&harm) || self.has(harm.row().name))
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
            (crashes.tried, crashes.time) =
                (hit.iter().cloned().collect(), Some(Span(time(seconds))));
            crashes.quorum = crashes
                .quorum
                .or((self.aim.never_fails_over || !self.has("partition")).then_some(false));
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
