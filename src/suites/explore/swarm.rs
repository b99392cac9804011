//! Episodes for hosts. Each has only a few kinds of fault and one workload, and repeats them densely
//! (Groce and others, "Swarm testing", 2012).

mod episode;

use std::path::Path;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde_json::{Value as Data, json};

use super::deck::Decks;
use super::templates::Templates;
use crate::nemesis::fault::Fault;
use crate::report::metric::Metric;
use crate::suites::promises::Promises;

use crate::report::verdict::RunVerdict;
use crate::systems::description::Exploring;
use crate::systems::description::process::ALL;
use crate::trial::{Scenario, containers};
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
/// The operations a second of episodes that need as many as they can get.
const FULL_RATE: u32 = 2_000;
/// Bounds of the unit of time, in seconds.
const UNIT: (f64, f64) = (0.5, 15.0);

#[derive(Debug)]
pub(crate) struct Swarm {
    pub promises: Promises,
    pub workloads: Vec<&'static str>,
    pub has_cas: bool,
    /// How long writes stop when a node fails, in seconds. All times are drawn relative to it.
    pub unit: f64,
    /// How long one node takes to start again, in seconds.
    restart: f64,
    /// The acknowledged writes a second in recent episodes at the full rate.
    throughput: f64,
    pub facts: Exploring,
    kinds: Vec<(&'static str, u32)>,
    /// Stretches the pauses between faults if they starve the system.
    slack: f64,
    templates: Templates,
    decks: Decks,
}

/// In hundredths of a second.
fn time(seconds: f64) -> Duration {
    Duration::from_secs_f64((seconds * 100.0).round().max(1.0)) / 100
}

fn text(seconds: f64) -> String {
    format!("{}ms", time(seconds).as_millis())
}

/// A `[[fault]]` table with the keys of all.
fn fault(mut table: Data, more: &[&Data]) -> Fault {
    for (key, value) in more.iter().filter_map(|more| more.as_object()).flatten() {
        table[key] = value.clone();
    }
    settings::of_data(table).expect("it has the keys of a fault")
}

impl Swarm {
    pub(crate) fn new(base: &Scenario, promises: Promises) -> Result<Self, String> {
        let system = base
            .system
            .described()
            .ok_or("the reference nodes are searched in memory")?;
        let facts = system.explore.clone();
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
        let is_refused = |kind: &str| {
            settings::of_data(kind.into()).is_ok_and(|kind| containers::obstacle(kind).is_some())
        };
        kinds.retain(|(kind, _)| {
            (*kind != "action" || !facts.actions.is_empty())
                && !(is_refused(kind) && base.in_docker())
                && (system.deploy || system.allow.iter().any(|word| word.to_string() == *kind))
        });
        Ok(Self {
            promises,
            workloads: Vec::new(),
            has_cas: false,
            unit: 1.0,
            restart: 1.0,
            throughput: 700.0,
            facts,
            kinds,
            slack: 1.0,
            templates: Templates::default(),
            decks: Decks::default(),
        })
    }

    pub(crate) fn kinds(&self) -> impl Iterator<Item = &'static str> {
        self.kinds.iter().map(|(kind, _)| *kind)
    }

    /// Leaves out a kind of fault. Workloads are left out once the client has said what it speaks.
    pub(crate) fn skip(&mut self, name: &str) -> Result<(), String> {
        let kinds = KINDS.into_iter().map(|(kind, _)| kind).chain(HARSHER);
        let known =
            Vec::from_iter(kinds.chain(workloads::WORKLOADS.iter().map(|about| about.name)));
        if !known.contains(&name) {
            return Err(suggest::unknown("fault or workload of --skip", name, known));
        }
        self.kinds.retain(|(kind, _)| *kind != name);
        self.facts.actions.retain(|_, _| name != "action");
        Ok(())
    }

    pub(crate) fn has(&self, kind: &str) -> bool {
        self.kinds().any(|other| other == kind)
    }

    pub(crate) fn templates(&self) -> usize {
        self.templates.len()
    }

    /// A trial that needs the largest lab of all episodes.
    pub(crate) fn largest(&self, base: &Scenario) -> Scenario {
        let mut plan = base.clone();
        plan.resize(
            self.facts
                .nodes
                .iter()
                .copied()
                .chain(base.lab_size())
                .max()
                .unwrap_or(0),
        );
        plan.faults.extend(
            self.kinds()
                .filter(|kind| *kind == "power-loss")
                .map(|kind| {
                    fault(
                        json!({"kind": kind, "target": "all", "at": "1s", "for": "1s"}),
                        &[],
                    )
                }),
        );
        plan
    }

    /// A trial without faults that runs each action once, and if possible one in which the leader fails.
    pub(crate) fn calibration(&self, base: &Scenario) -> (Scenario, Option<Scenario>) {
        let mut calm = base.clone();
        self.workloads[0].clone_into(&mut calm.load.workload);
        let load = &mut calm.load;
        (load.clients, load.keys, load.time, load.timeout) = (6, 2, time(3.0), time(3.0));
        (load.rate, load.read_percent, load.writes_per_key) =
            (Some(load.rate.unwrap_or(100).min(100)), Some(10), 1_000);
        self.promises.expect(&mut calm);
        let lasts = if base.node_count() > 2 { 6.0 } else { 0.3 };
        // If the leader is unknown, each node fails in turn.
        let (whom, turns) = match base.system.has_leader() {
            true => (json!({"target": "leader"}), 1),
            false => (
                json!({"target": "in-turn", "every": text(lasts + 3.0)}),
                base.data_count(),
            ),
        };
        let with = |(kind, more): (&str, Data)| {
            let mut plan = Scenario {
                faults: vec![fault(
                    json!({"kind": kind, "at": "1s", "for": text(lasts)}),
                    &[&whom, &more],
                )],
                ..calm.clone()
            };
            if plan.services().all.len() > plan.node_count() {
                plan.faults[0].effect.default_to(ALL);
            }
            (plan.load.time, plan.load.timeout) = (time((lasts + 3.0) * turns as f64), time(1.0));
            plan.validate().is_ok().then_some(plan)
        };
        let choices = ["kill", "partition", "pause"].into_iter().flat_map(|kind| {
            [
                (kind, json!({"promote-after": "200ms"})),
                (kind, Data::Null),
            ]
        });
        let failing = choices.filter(|(kind, _)| self.has(kind)).find_map(with);
        let actions = self.facts.actions.values().filter(|_| !base.is_attached());
        calm.faults.extend(actions.map(|run| {
            fault(
                json!({"kind": "action", "target": "random", "at": "1s", "run": run}),
                &[],
            )
        }));
        (calm, failing)
    }

    pub(crate) fn calibrate(&mut self, failing: &RunVerdict) {
        let gap = failing.total(Metric::LongestWriteGapMs).unsigned_abs();
        let starts = failing
            .faults
            .iter()
            .filter(|step| step.fault == "start")
            .filter_map(|step| step.done_ms?.checked_sub(step.begun_ms));
        let restart = starts.max().map(Duration::from_millis);
        self.unit = Duration::from_millis(gap)
            .max(restart.unwrap_or_default())
            .as_secs_f64()
            .clamp(UNIT.0, UNIT.1);
        self.restart = restart.map_or(self.unit, |time| time.as_secs_f64().clamp(UNIT.0, UNIT.1));
    }

    pub(crate) fn learn(&mut self, plan: &Scenario, verdict: &RunVerdict, run: &Path) {
        let timed = plan
            .faults
            .iter()
            .take_while(|fault| fault.trigger().is_none())
            .count();
        let has_maintenance = plan.faults.iter().any(|fault| fault.kind() == "action");
        self.templates
            .learn(run, &plan.faults[..timed], has_maintenance);
        // A system that never syncs cannot feel a slow disk.
        let syncs = Vec::from_iter(
            verdict
                .faults
                .iter()
                .filter(|step| step.fault == "disk-slow"),
        );
        if !syncs.is_empty()
            && syncs.iter().all(|step| step.had_no_target())
            && verdict.metric(Metric::AnsweredPermille) > Some(500)
        {
            self.kinds.retain(|(kind, _)| *kind != "disk-slow");
        }
        if plan.load.rate >= Some(FULL_RATE)
            && let Some(acknowledged) = verdict
                .metric(Metric::WritesOk)
                .and_then(|ok| u32::try_from(ok).ok())
        {
            self.throughput =
                (f64::from(acknowledged) / plan.load.time.as_secs_f64()).max(self.throughput * 0.7);
        }
        self.slack = match verdict
            .metric(Metric::AnsweredPermille)
            .filter(|_| timed > 0)
        {
            Some(..200) => (self.slack * 1.4).min(8.0),
            Some(500..) => (self.slack * 0.8).max(0.3),
            _ => self.slack,
        };
    }

    pub(super) fn vary(&self, base: &mut Scenario, rng: &mut ChaCha8Rng) {
        if !base.is_attached() {
            let options = self
                .facts
                .vary
                .iter()
                .filter_map(|(name, values)| Some((name.clone(), values.choose(rng)?.clone())));
            base.choose(options.collect())
                .expect("the system file was checked");
            if let Some(nodes) = self.facts.nodes.choose(rng) {
                base.resize((*nodes).max(1));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::Sampler;
    use super::*;

    fn drawn(base: &Scenario, skipped: &[&str]) -> Vec<Scenario> {
        let mut swarm = Swarm::new(base, Promises::of(base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register", "set", "watch"];
        for name in skipped {
            swarm.skip(name).unwrap();
        }
        let mut explorer = Sampler::new(base, 1, false);
        explorer.swarm = Some(swarm);
        (0..150).map(|_| explorer.draw()).collect()
    }

    fn kinds(plans: &[Scenario]) -> BTreeSet<&'static str> {
        plans
            .iter()
            .flat_map(|plan| &plan.faults)
            .map(|fault| fault.kind())
            .collect()
    }

    #[test]
    fn every_kind_is_drawn_for_a_deployed_system() {
        assert_eq!(
            kinds(&drawn(&Scenario::of_named("etcd").unwrap(), &[])),
            KINDS
                .map(|(kind, _)| kind)
                .into_iter()
                .chain(["power-loss"])
                .collect()
        );
    }

    #[test]
    fn calibration_reaches_a_leader_that_is_unknown() {
        let base = Scenario::of_named("nats").unwrap();
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["set"];
        let failing = swarm.calibration(&base).1.unwrap();
        assert_eq!(
            failing.faults[0].target,
            Some(crate::nemesis::target::Target::InTurn)
        );
        assert_eq!(failing.load.time, time(27.0));
    }

    #[test]
    fn a_skipped_kind_is_never_drawn() {
        for system in ["etcd", "postgresql"] {
            for (kind, _) in KINDS {
                assert!(
                    !kinds(&drawn(&Scenario::of_named(system).unwrap(), &[kind])).contains(kind),
                    "{system} {kind}"
                );
            }
        }
    }

    #[test]
    fn the_workloads_that_suit_a_long_outage_soon_meet_one() {
        let plans = drawn(&Scenario::of_named("etcd").unwrap(), &[]);
        let outages = plans[..17]
            .iter()
            .filter(|plan| plan.faults.iter().any(|fault| fault.lasts > time(10.0)));
        assert_eq!(
            BTreeSet::from_iter(outages.map(|plan| &*plan.load.workload)),
            ["set", "watch"].into()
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
        let plans = drawn(&Scenario::parse(&text, Path::new("t")).unwrap(), &[]);
        assert_eq!(kinds(&plans), ["pause"].into());
        for plan in plans {
            assert!(plan.load.rate == Some(30) && plan.faults.len() < 2);
            assert!(plan.faults.iter().all(|fault| fault.promote_after.is_none()
                && !fault.target.as_ref().unwrap().hits_most(3)));
        }
    }
}
