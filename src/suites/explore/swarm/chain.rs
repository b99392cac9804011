//! Episodes whose faults follow the system: each waits for the one before, and mostly for new acknowledged writes.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value as Data, json};

use super::episode::{leader, log_uniform, one_of};
use super::{ALONE, Swarm, fault, text, time};
use crate::nemesis::effects::Outage;
use crate::nemesis::effects::crashes::LONG_CATCH_UP;
use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::target::Target;
use crate::trial::Scenario;

/// When a fault comes, seen from the one before.
#[derive(Clone, Copy)]
enum Phase {
    /// Soon after its start, and so often during an election.
    Begun,
    /// While it lasts, and other nodes acknowledge writes.
    Bypassed,
    /// Soon after its end, while its nodes start or catch up.
    Recovering,
    /// After its end, when writes are acknowledged again.
    Recovered,
}

/// A rolling restart into `explore.upgrade`.
const UPGRADE: &str = "upgrade";

/// Slows the disks just before each fault of a chain. Those of a lab sync in microseconds, so the power would hardly ever
/// fail during a sync.
pub(super) fn during_syncs(chain: Vec<Fault>) -> Vec<Fault> {
    let pairs = (1..).zip(chain).flat_map(|(number, mut next)| {
        let name = format!("slow{number}");
        let table = json!({"kind": "disk-slow", "sync-ms": 50, "target": "all", "at": "1s", "for": "800ms", "name": name});
        let mut slow = fault(table, &[]);
        slow.at = std::mem::take(&mut next.at);
        // Only a node that serves writes syncs.
        slow.reaction.when = match next.reaction.when.replace(Trigger::StartOf(name)) {
            Some(Trigger::EndOf(before)) => Some(Trigger::WritesAfter(before)),
            other => other,
        };
        slow.reaction.delay = next.reaction.delay.replace(time(0.5));
        [slow, next]
    });
    pairs.collect()
}

impl Swarm {
    fn chain(&self, tables: Vec<Data>, phases: &[Phase], rng: &mut ChaCha8Rng) -> Vec<Fault> {
        let links = tables.into_iter().enumerate().map(|(before, table)| {
            let (starting, writing) = match table["target"].as_str() {
                Some("all" | "followers") => (self.cold_start, self.cold_start),
                _ => (self.restart, self.unit.min(self.restart)),
            };
            let (event, longest) = match one_of(rng, phases) {
                Phase::Begun => ("start-of", self.unit),
                Phase::Bypassed => ("writes-during", self.unit / 4.0),
                Phase::Recovering => ("end-of", starting),
                Phase::Recovered => ("writes-after", writing * self.slack.min(1.0)),
            };
            let pace = match before {
                0 => json!({"at": "2s"}),
                _ => json!({"when": {event: format!("f{before}")}, "delay": text(rng.random_range(0.0..longest))}),
            };
            fault(table, &[&pace, &json!({"name": format!("f{}", before + 1)})])
        });
        links.collect()
    }

    /// A short fault, as often as the system recovers from it within the load's time.
    pub(super) fn repeatedly(
        &self,
        kind: &str,
        target: &str,
        plan: &Scenario,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Fault> {
        let cycle = match target {
            "follower" | "random" => self.restart + 1.0,
            // The majority is lost. On average, the clients then write for half as long as it took to start.
            _ => self.cold_start + (self.cold_start / 2.0).max(1.0),
        };
        let count = (3..20).find(|count| f64::from(*count) * cycle >= plan.load.time.as_secs_f64());
        let table = self.table(kind, target, 0.1, rng);
        let tables = (0..count.unwrap_or(20)).map(|_| table.clone()).collect();
        self.chain(
            tables,
            &[Phase::Recovered, Phase::Recovered, Phase::Recovering],
            rng,
        )
    }

    /// Each fault has a target of its own, so one node can lag while the leader changes.
    pub(super) fn staggered(
        &mut self,
        plan: &Scenario,
        rng: &mut ChaCha8Rng,
    ) -> Option<Vec<Fault>> {
        let targets: &[&str] = match plan.system.has_leader() {
            true if plan.system.is_promoted() => &["follower", "follower", "leader"],
            true => &["leader", "follower"],
            false => &["random"],
        };
        let mut tables = Vec::new();
        for _ in 0..rng.random_range(3..=5) {
            let kind = self.kind(&["partition", "partition", "kill", "pause", "stop"], rng)?;
            let target = self.decks.deal("staggered", targets, rng);
            tables.push(self.table(kind, target, log_uniform(rng, 1.5, 3.0) * self.unit, rng));
        }
        let phases = [
            Phase::Begun,
            Phase::Bypassed,
            Phase::Bypassed,
            Phase::Recovering,
            Phase::Recovered,
            Phase::Recovered,
        ];
        Some(self.chain(tables, &phases, rng))
    }

    /// What [`Self::change`] can do.
    pub(super) fn changes(&self) -> Vec<&'static str> {
        let upgrades = !self.facts.upgrade.is_empty() && self.has("stop");
        let kinds = ALONE.into_iter().filter(|kind| self.has(kind));
        kinds.chain(upgrades.then_some(UPGRADE)).collect()
    }

    /// One node is replaced or harmed, or all are upgraded in turn. Then the leader fails, so that they must serve.
    pub(super) fn change(&mut self, plan: &Scenario, rng: &mut ChaCha8Rng) -> Vec<Fault> {
        let changes = self.changes();
        let mut tables = match self.decks.deal("change", &changes, rng) {
            UPGRADE => {
                let nodes = plan.layout().groups().concat().into_iter();
                Vec::from_iter(
                    nodes.map(|node| self.upgrade(&json!([plan.node_names()[node]]), rng)),
                )
            }
            kind => vec![self.table(kind, one_of(rng, &["random", leader(plan)]), self.unit, rng)],
        };
        let kind = self
            .kind(&["kill", "partition"], rng)
            .filter(|_| !self.spares_majority(plan));
        tables.extend(kind.map(|kind| self.table(kind, leader(plan), 2.0 * self.unit, rng)));
        self.chain(tables, &[Phase::Recovered], rng)
    }

    pub(super) fn upgrade(&self, target: &Data, rng: &mut ChaCha8Rng) -> Data {
        let mut table = self.table("stop", "random", 0.1, rng);
        (table["target"], table["options"]) = (target.clone(), json!(self.facts.upgrade));
        table
    }

    pub(super) fn table(&self, kind: &str, target: &str, lasts: f64, rng: &mut ChaCha8Rng) -> Data {
        let mut table = self.parameters(kind, rng);
        (table["kind"], table["target"], table["for"]) =
            (kind.into(), target.into(), text(lasts).into());
        table
    }

    /// How long writes stay away after a fault.
    fn recovery(&self, fault: &Fault) -> Duration {
        let is_down = fault.effect.nature().outage == Outage::Down;
        time(match fault.target {
            Some(Target::All | Target::Followers) if is_down => self.cold_start,
            _ => self.unit,
        })
    }

    /// If its faults wait for each other, the load ends after them.
    pub(super) fn pace(&self, plan: &mut Scenario) {
        if plan
            .faults
            .iter()
            .any(|fault| fault.reaction.name.is_some())
        {
            plan.load.until_recovered = true;
            let longest = plan
                .faults
                .iter()
                .map(|fault| fault.lasts + 3 * self.recovery(fault));
            plan.load.time = time((longest.sum::<Duration>().as_secs_f64() + 30.0).ceil());
        }
    }

    /// How long the load of an episode will probably take.
    pub(crate) fn expected(&self, plan: &Scenario) -> Duration {
        let of_fault = |fault: &Fault| {
            let lasts = match fault.reaction.heal_when {
                Some(_) => fault.lasts.min(time(2.0 * self.unit + 2.0)),
                None if fault.kind() == "disk-slow" => Duration::ZERO,
                None => fault.lasts + self.recovery(fault),
            };
            lasts + fault.reaction.delay.unwrap_or_default()
        };
        if let Some(crashes) = plan.faults.iter().find_map(|fault| fault.effect.crashes()) {
            let lag = self
                .measured
                .as_ref()
                .map(|pace| pace.time_for(crashes.behind))
                .unwrap_or_default();
            return crashes.time() + crashes.behind.map_or(time(5.0), |_| LONG_CATCH_UP.max(lag));
        }
        if let Some(operations) = plan.operations() {
            return operations.time() + time(15.0 * self.unit);
        }
        match plan.load.until_recovered {
            true => plan.faults.iter().map(of_fault).sum::<Duration>() + time(3.0),
            false => plan.load.time,
        }
    }
}
