//! Episodes for hosts. Each has only a few kinds of fault and one workload, and repeats them densely
//! (Groce and others, "Swarm testing", 2012).

use std::path::Path;
use std::time::Duration;

use checkers::faults::FaultKind;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde_json::{Value as Data, json};

use super::promises::Promises;
use super::templates::Templates;
use crate::nemesis::schedule::FaultPlan;
use crate::nemesis::written;
use crate::report::verdict::RunVerdict;
use crate::systems::client::Route;
use crate::systems::own::newer::Exploring;
use crate::trial::Plan;
use crate::{settings, suggest};

/// What every replicated system should survive, with how often it is drawn.
const KINDS: [(&str, u32); 9] = [
    ("kill", 6),
    ("partition", 4),
    ("pause", 2),
    ("stop", 2),
    ("action", 3),
    ("disk-slow", 2),
    ("slow", 1),
    ("loss", 1),
    ("reset", 1),
];
/// What a system file can add.
const HARSHER: [&str; 2] = ["clock", "power-loss"];
/// Bounds of the unit of time, in seconds.
const UNIT: (f64, f64) = (0.5, 15.0);

#[derive(Debug)]
pub(crate) struct Swarm {
    pub promises: Promises,
    pub workloads: Vec<&'static str>,
    pub has_cas: bool,
    /// How long writes stop when a node fails, in seconds. All times are drawn relative to it.
    pub unit: f64,
    pub facts: Exploring,
    kinds: Vec<(&'static str, u32)>,
    /// Stretches the pauses between faults if they starve the system.
    slack: f64,
    templates: Templates,
}

fn one_of<T: Clone>(rng: &mut ChaCha8Rng, all: &[T]) -> T {
    all.choose(rng).expect("there is a choice").clone()
}

fn log_uniform(rng: &mut ChaCha8Rng, least: f64, most: f64) -> f64 {
    least * (most / least).powf(rng.random())
}

/// In hundredths of a second.
fn time(seconds: f64) -> Duration {
    Duration::from_secs_f64((seconds * 100.0).round().max(1.0)) / 100
}

fn text(seconds: f64) -> String {
    format!("{}ms", time(seconds).as_millis())
}

/// A `[[fault]]` table with the keys of both.
fn fault(mut table: Data, more: &Data) -> FaultPlan {
    more.as_object()
        .into_iter()
        .flatten()
        .for_each(|(key, value)| table[key] = value.clone());
    let mut trial = json!({"fault": [table]});
    written::pack(&mut trial);
    settings::of_data(trial["fault"][0].take()).expect("it has the keys of a fault")
}

impl Swarm {
    pub(crate) fn new(base: &Plan, promises: Promises) -> Result<Self, String> {
        let facts = base.own.newer().explore;
        if let Some(kind) = facts
            .survives
            .iter()
            .find(|kind| !HARSHER.contains(&kind.as_str()))
        {
            return Err(suggest::unknown("fault of explore.survives", kind, HARSHER));
        }
        let harsher = HARSHER
            .into_iter()
            .filter(|kind| facts.survives.iter().any(|other| other == kind));
        let mut kinds = Vec::from_iter(KINDS.into_iter().chain(harsher.map(|kind| (kind, 3))));
        kinds.retain(|(kind, _)| {
            (*kind != "action" || !facts.actions.is_empty())
                && (base.own.deploy || base.own.allow.iter().any(|word| word == kind))
        });
        Ok(Self {
            promises,
            workloads: Vec::new(),
            has_cas: false,
            unit: 1.0,
            facts,
            kinds,
            slack: 1.0,
            templates: Templates::default(),
        })
    }

    pub(crate) fn kinds(&self) -> impl Iterator<Item = &'static str> {
        self.kinds.iter().map(|(kind, _)| *kind)
    }

    pub(crate) fn templates(&self) -> usize {
        self.templates.len()
    }

    /// A trial that needs the largest lab of all episodes.
    pub(crate) fn largest(&self, base: &Plan) -> Plan {
        let mut plan = base.clone();
        plan.lab.nodes = self
            .facts
            .nodes
            .iter()
            .copied()
            .fold(base.lab.nodes, u8::max);
        plan.faults.extend(
            self.kinds()
                .filter(|kind| *kind == "power-loss")
                .map(|kind| {
                    fault(
                        json!({"kind": kind, "target": "all", "at": "1s", "for": "1s"}),
                        &Data::Null,
                    )
                }),
        );
        plan
    }

    /// A trial without faults that runs each action once, and if possible one in which the leader fails.
    pub(crate) fn calibration(&self, base: &Plan) -> (Plan, Option<Plan>) {
        let mut calm = base.clone();
        self.workloads[0].clone_into(&mut calm.load.workload);
        let load = &mut calm.load;
        (load.clients, load.keys, load.time, load.timeout) = (6, 2, time(3.0), time(3.0));
        (load.rate, load.read_percent, load.writes_per_key) =
            (Some(load.rate.unwrap_or(100).min(100)), Some(10), 1_000);
        self.promises.expect(&mut calm);
        let target = if base.own.steps.leads.is_some() {
            "leader"
        } else {
            "random"
        };
        let with = |(kind, more): (&str, Data)| {
            let lasts = if base.node_count() > 2 { 6.0 } else { 0.3 };
            let mut plan = Plan {
                faults: vec![fault(
                    json!({"kind": kind, "target": target, "at": "1s", "for": text(lasts)}),
                    &more,
                )],
                ..calm.clone()
            };
            (plan.load.time, plan.load.timeout) = (time(lasts + 3.0), time(1.0));
            plan.validate().is_ok().then_some(plan)
        };
        let mut choices = ["kill", "partition", "pause"].into_iter().flat_map(|kind| {
            [
                (kind, json!({"promote-after": "200ms"})),
                (kind, Data::Null),
            ]
        });
        let failing = choices.find_map(with);
        let actions = self.facts.actions.values().filter(|_| base.own.deploy);
        calm.faults.extend(actions.map(|run| {
            fault(
                json!({"kind": "action", "target": "random", "at": "1s", "run": run}),
                &Data::Null,
            )
        }));
        (calm, failing)
    }

    pub(crate) fn calibrate(&mut self, failing: &RunVerdict) {
        let gap = failing
            .figure("availability", "longest_write_gap_ms")
            .unwrap_or(0)
            .unsigned_abs();
        let starts = failing
            .faults
            .iter()
            .filter(|step| step.fault == "start")
            .filter_map(|step| step.done_ms?.checked_sub(step.begun_ms));
        self.unit = Duration::from_millis(starts.fold(gap, u64::max))
            .as_secs_f64()
            .clamp(UNIT.0, UNIT.1);
    }

    pub(crate) fn learn(&mut self, plan: &Plan, verdict: &RunVerdict, run: &Path) {
        let timed = plan
            .typed_faults()
            .iter()
            .take_while(|fault| fault.trigger().is_none())
            .count();
        self.templates.learn(run, &plan.faults[..timed]);
        // A system that never syncs cannot feel a slow disk.
        let syncs = Vec::from_iter(
            verdict
                .faults
                .iter()
                .filter(|step| step.fault == "disk-slow"),
        );
        if !syncs.is_empty()
            && syncs.iter().all(|step| step.had_no_target())
            && verdict.figure("availability", "answered_permille") > Some(500)
        {
            self.kinds.retain(|(kind, _)| *kind != "disk-slow");
        }
        self.slack = match verdict
            .figure("availability", "answered_permille")
            .filter(|_| timed > 0)
        {
            Some(..200) => (self.slack * 1.4).min(8.0),
            Some(500..) => (self.slack * 0.8).max(0.3),
            _ => self.slack,
        };
    }

    pub(super) fn vary(&self, base: &mut Plan, rng: &mut ChaCha8Rng) {
        if base.own.deploy {
            let options = self
                .facts
                .vary
                .iter()
                .filter_map(|(name, values)| Some((name.clone(), values.choose(rng)?.clone())));
            base.own
                .choose(options.collect())
                .expect("the system file was checked");
            base.lab.nodes = self
                .facts
                .nodes
                .choose(rng)
                .map_or(base.lab.nodes, |nodes| (*nodes).max(1));
        }
    }

    /// It may be one that the system cannot have.
    pub(super) fn episode(&self, base: &Plan, rng: &mut ChaCha8Rng) -> Plan {
        let mut plan = base.clone();
        self.load(&mut plan, rng);
        self.promises.expect(&mut plan);
        let count = one_of(rng, &[0, 1, 1, 1, 1, 2, 2, 2, 2, 3]);
        let kinds = self
            .kinds
            .sample_weighted(rng, count, |(_, weight)| *weight)
            .expect("the weights are positive");
        plan.faults = Vec::from_iter(kinds)
            .into_iter()
            .map(|(kind, _)| self.repeated(kind, count, &plan, rng))
            .collect();
        if plan.faults.is_empty() {
            plan.load.time /= 2;
        } else if plan.own.steps.promote.is_some() && rng.random_ratio(1, 3) {
            let (kind, at) = (
                one_of(rng, &["kill", "partition", "pause"]),
                rng.random_range(1.0..3.0),
            );
            let promotion = json!({"promote-after": text(log_uniform(rng, 0.1, 1.0) * self.unit), "for": text(3.0 * self.unit)});
            plan.faults = vec![fault(
                json!({"kind": kind, "target": "leader", "at": text(at)}),
                &promotion,
            )];
        } else if !self.facts.needs_majority && rng.random_ratio(1, 4) {
            self.add_trigger(&mut plan, rng);
        }
        plan.own.moves_clocks = plan.has_fault(FaultKind::Clock);
        plan
    }

    fn load(&self, plan: &mut Plan, rng: &mut ChaCha8Rng) {
        let (workload, load) = (one_of(rng, &self.workloads), &mut plan.load);
        // An attached system has a rate that its owner agreed to.
        let rate = one_of(rng, &[200, 600, 2_000]).min(load.rate.unwrap_or(u32::MAX));
        workload.clone_into(&mut load.workload);
        (load.rate, load.clients) = (
            Some(rate),
            one_of(rng, &[5, 10, 20, 40]).min(if plan.own.deploy { 40 } else { load.clients }),
        );
        load.time = time(
            (log_uniform(rng, 2.0, 6.0) * self.unit * self.slack.max(1.0))
                .clamp(15.0, 60.0)
                .round(),
        );
        load.timeout = time((one_of(rng, &[0.5, 1.0, 5.0]) * self.unit).clamp(1.0, 10.0));
        load.cas_percent = if self.has_cas && workload == "register" {
            one_of(rng, &[0, 30])
        } else {
            0
        };
        let (keys, writes, reads): (&[usize], &[u32], &[u8]) = match workload {
            // Each register is read on every node in the end.
            "register" => (&[2, 10, 30], &[rate / 40 + 2, 50], &[0, 5, 50, 80]),
            "set" => (&[10], &[50], &[0, 2]),
            "log" | "queue" => (&[1, 2], &[100_000], &[0, 10]),
            "watch" => (&[1, 3], &[1_000, 100_000], &[3, 30]),
            _ => (&[2, 5, 10], &[3, 8, 32], &[30, 50]),
        };
        (load.keys, load.writes_per_key, load.read_percent) = (
            one_of(rng, keys),
            one_of(rng, writes),
            Some(one_of(rng, reads)),
        );
        if plan.own.equals {
            load.clients_ask = one_of(rng, &[Route::Leader, Route::Pinned, Route::Random]);
        }
    }

    /// One of `count` kinds, repeated until shortly before the end.
    fn repeated(&self, kind: &str, count: usize, plan: &Plan, rng: &mut ChaCha8Rng) -> FaultPlan {
        let length = plan.load.time.as_secs_f64();
        let lasts = (log_uniform(rng, 0.1, 4.0).min(log_uniform(rng, 0.1, 4.0)) * self.unit)
            .min(length / 3.0);
        // A shorter one may meet no packet and no sync.
        let lasts = if matches!(kind, "kill" | "stop" | "pause") {
            lasts
        } else {
            lasts.max(0.5)
        };
        let pause = log_uniform(rng, 0.3, 1.5) * self.unit * self.slack * (count as f64).sqrt();
        let at = 0.5 + rng.random_range(0.0..self.unit.min(length / 6.0));
        let mut table = json!({
            "kind": kind, "target": self.target(kind, plan, rng), "at": text(at), "every": text(lasts + pause), "irregular": true,
            "until": text((length - lasts - self.unit).max(at + 0.1)),
        });
        if kind != "action" {
            table["for"] = text(lasts).into();
        }
        if self.spares_majority(plan) {
            table["group"] = "one-at-a-time".into();
        }
        fault(table, &self.parameters(kind, rng))
    }

    fn spares_majority(&self, plan: &Plan) -> bool {
        self.facts.needs_majority
            || plan.is_attached() && !plan.own.allow.iter().any(|word| word == "majority")
    }

    fn target(&self, kind: &str, plan: &Plan, rng: &mut ChaCha8Rng) -> &'static str {
        let mut targets = vec!["random"];
        if plan.node_count() > 1 && plan.own.steps.leads.is_some() {
            targets.extend(["leader", "follower"]);
        }
        if plan.node_count() > 1 && !self.spares_majority(plan) {
            targets.extend(if kind == "partition" {
                ["random", "one-way", "bridge"]
            } else {
                ["majority", "all", "all"]
            });
        }
        one_of(rng, &targets)
    }

    fn parameters(&self, kind: &str, rng: &mut ChaCha8Rng) -> Data {
        match kind {
            "stop" => json!({"grace": text(3.0 * self.unit)}),
            "slow" => json!({"up-to-ms": one_of(rng, &[20, 200])}),
            "loss" => json!({"percent": one_of(rng, &[10, 30])}),
            "disk-slow" => json!({"sync-ms": one_of(rng, &[50, 300, 2_000])}),
            "clock" => json!({"by-ms": one_of(rng, &[-10_000, -200, 200, 10_000])}),
            // The calibration has shown that it works. A cluster under faults may refuse it.
            "action" => {
                json!({"run": format!("(\n{}\n) || true", one_of(rng, &Vec::from_iter(self.facts.actions.values())).trim())})
            }
            _ => Data::Null,
        }
    }

    fn add_trigger(&self, plan: &mut Plan, rng: &mut ChaCha8Rng) {
        let when = match self.templates.rare(rng).filter(|_| rng.random_ratio(3, 4)) {
            Some((template, causes)) => {
                plan.faults = causes.to_vec();
                json!({"log": template})
            }
            None => one_of(rng, &["new-leader", "starting"]).into(),
        };
        let (kind, lasts) = (
            one_of(rng, &["kill", "kill", "stop", "pause"]),
            log_uniform(rng, 0.1, 1.0) * self.unit,
        );
        let table = json!({
            "kind": kind, "target": "that-node", "when": when, "delay": one_of(rng, &["0ms", "0ms", "3ms", "30ms"]), "at": "500ms",
            "for": text(lasts), "every": text(lasts + self.unit * self.slack), "until": text(plan.load.time.as_secs_f64() * 0.75),
        });
        plan.faults.push(fault(table, &self.parameters(kind, rng)));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::Explorer;
    use super::*;

    fn drawn(base: &Plan) -> Vec<Plan> {
        let mut swarm = Swarm::new(base, Promises::of(base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register"];
        let mut explorer = Explorer::new(base, 1, false);
        explorer.swarm = Some(swarm);
        (0..150).map(|_| explorer.draw()).collect()
    }

    fn kinds(plans: &[Plan]) -> BTreeSet<&'static str> {
        plans
            .iter()
            .flat_map(Plan::typed_faults)
            .map(|fault| fault.kind())
            .collect()
    }

    #[test]
    fn every_kind_is_drawn_for_a_deployed_system() {
        assert_eq!(
            kinds(&drawn(&Plan::of_named("etcd").unwrap())),
            KINDS.map(|(kind, _)| kind).into()
        );
    }

    #[test]
    fn an_attached_system_gets_only_what_it_allows() {
        let hosts: String = (1..4)
            .map(|n| format!("[[host]]\nname = 'n{n}'\naddress = '127.0.0.{n}'\nagent = true\n"))
            .collect();
        let text = format!(
            "name = 't'\nsystem = 'own'\nload.rate = 30\n[own]\nname = 'x'\nport = 1\nallow = ['pause']\nprocess.unit = 'x'\n\
             client.program = ['x']\nsteps = {{ leads = 'x', promote = 'x' }}\nexplore.actions.x = 'x'\n{hosts}"
        );
        let plans = drawn(&Plan::parse(&text, Path::new("t")).unwrap());
        assert_eq!(kinds(&plans), ["pause"].into());
        for plan in plans {
            assert!(plan.load.rate == Some(30) && plan.faults.len() < 2);
            assert!(
                plan.faults
                    .iter()
                    .all(|fault| fault.promote_after.is_none() && !fault.target.hits_most(3))
            );
        }
    }
}
