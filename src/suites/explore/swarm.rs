//! Episodes for hosts. Each has only a few kinds of fault and one workload, and repeats them densely
//! (Groce and others, "Swarm testing", 2012).

mod aim;
mod chain;
mod episode;
mod gaps;
mod points;
mod shares;
mod spent;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value as Data, json};

use self::aim::Aim;
use self::shares::Shares;
pub(crate) use self::spent::Spent;
use super::deck::Decks;
use super::templates::{Lines, Templates};
use crate::nemesis::effects::Outage;
use crate::nemesis::fault::Fault;
use crate::report::metric::Metric;
use crate::suites::promises::Promises;

use crate::report::verdict::RunVerdict;
use crate::run::budget::FEWEST_CLIENTS;
use crate::systems::description::process::ALL;

use crate::systems::description::Exploring;
use crate::systems::probe::Pace;
use crate::trial::load::{CasKeys, Load};
use crate::trial::{Scenario, containers};
use crate::{settings, suggest};

/// What every replicated system should survive, with how often it is drawn.
const KINDS: [(&str, u32); 12] = [
    ("kill", 6),
    ("partition", 4),
    ("pause", 2),
    ("stop", 2),
    ("action", 3),
    ("disk-slow", 2),
    ("slow", 1),
    ("hold", 1),
    ("loss", 1),
    ("reset", 1),
    ("throttle", 1),
    ("unreachable", 1),
];
/// What a system file can add.
const HARSHER: [&str; 7] = [
    "clock",
    "power-loss",
    "disk-full",
    "disk-error",
    "disk-read-only",
    "disk-old",
    "damage",
];
/// These hit one node, once in the life of a cluster.
const ALONE: [&str; 6] = [
    "leave",
    "disk-full",
    "disk-error",
    "disk-read-only",
    "disk-old",
    "damage",
];
/// These need the disks of a lab.
pub(crate) const OF_DISKS: [&str; 4] = ["disk-full", "disk-error", "disk-read-only", "disk-old"];
/// A kind of fault is given up after it has failed in this many episodes in a row.
const STRIKES: u32 = 2;
/// The operations a second of episodes that need as many as they can get.
const FULL_RATE: u32 = 2_000;
const LEAST_RATE: u32 = 10;
/// Bounds of the unit of time, in seconds.
const UNIT: (f64, f64) = (0.5, 15.0);

#[derive(Debug)]
pub(crate) struct Swarm {
    pub promises: Promises,
    pub workloads: Vec<&'static str>,
    /// The workloads that have met the style that stresses them most.
    introduced: BTreeSet<&'static str>,
    pub cas_keys: Option<CasKeys>,
    /// The names of `--skip`.
    skipped: Vec<String>,
    /// How long writes stop when a node fails, in seconds. All times are drawn relative to it.
    pub unit: f64,
    /// How long one node takes to start again, in seconds.
    restart: f64,
    /// How long all nodes take to start together, in seconds; at least `unit`.
    cold_start: f64,
    /// What the first contact has measured.
    measured: Option<Pace>,
    /// The highest rate and the most clients, once an episode has overloaded the system.
    most_load: Option<(u32, u32)>,
    pub facts: Exploring,
    kinds: Vec<(&'static str, u32)>,
    /// Stretches the pauses between faults if they starve the system.
    slack: f64,
    /// For each kind, in how many episodes in a row it has failed.
    strikes: BTreeMap<&'static str, u32>,
    /// The kinds that were given up, each with the reason.
    dropped: Vec<String>,
    pub templates: Templates,
    pub aim: Aim,
    pub spent: Spent,
    pub shares: Shares,
    /// What the last episode was made from, if not drawn anew.
    pub origin: Option<String>,
    decks: Decks,
}

/// Whether the hosts can have this kind of fault.
fn is_possible(kind: &str, base: &Scenario) -> bool {
    !base.in_docker()
        || settings::of_data(kind.into()).is_ok_and(|kind| containers::obstacle(kind).is_none())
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

        let facts = Exploring {
            survives: Some(system.survived().into_iter().map(String::from).collect()),
            ..system.explore.clone()
        };
        let harsher = HARSHER.into_iter().filter(|kind| facts.promises(kind));
        if facts.files.is_none() && facts.promises("damage") && !base.uses_lab() {
            return Err(
                "explore.survives has damage; name the files to corrupt with explore.files".into(),
            );
        }
        base.clone()
            .choose(facts.upgrade.clone())
            .map_err(|why| format!("explore.upgrade: {why}"))?;
        let leave =
            (system.steps.leave.is_some() && system.deploy && !system.steps.changes_by_restart())
                .then_some("leave");
        let mut kinds = Vec::from_iter(
            KINDS
                .into_iter()
                .chain(harsher.chain(leave).map(|kind| (kind, 3))),
        );
        kinds.retain(|(kind, _)| {
            (*kind != "damage" || facts.files.is_some())
                && (*kind != "action" || !facts.actions.is_empty())
                && !(facts.in_memory
                    && matches!(*kind, "kill" | "stop" | "disk-slow" | "power-loss"))
                && is_possible(kind, base)
                && (system.deploy || system.allow.iter().any(|word| word.to_string() == *kind))
        });
        Ok(Self {
            promises,
            workloads: Vec::new(),
            introduced: BTreeSet::new(),
            cas_keys: None,
            skipped: Vec::new(),
            unit: 1.0,
            restart: 1.0,
            cold_start: 1.0,
            measured: None,
            most_load: None,
            facts,
            kinds,
            slack: 1.0,
            strikes: BTreeMap::new(),
            dropped: Vec::new(),
            templates: Templates::default(),
            aim: Aim::default(),
            spent: Spent::default(),
            shares: Shares::default(),
            origin: None,
            decks: Decks::default(),
        })
    }

    pub(crate) fn set_pace(&mut self, pace: Pace) {
        self.measured = Some(pace);
    }

    pub(crate) fn kinds(&self) -> impl Iterator<Item = &'static str> {
        self.kinds.iter().map(|(kind, _)| *kind)
    }

    /// Leaves out a kind of fault. Workloads are left out once the client has said what it speaks.
    pub(crate) fn skip(&mut self, name: &str) -> Result<(), String> {
        let kinds = KINDS
            .into_iter()
            .map(|(kind, _)| kind)
            .chain(HARSHER)
            .chain(["leave", "crashes", "operations"]);
        let known =
            Vec::from_iter(kinds.chain(workloads::WORKLOADS.iter().map(|about| about.name)));
        if !known.contains(&name) {
            return Err(suggest::unknown("fault or workload of --skip", name, known));
        }
        self.kinds.retain(|(kind, _)| *kind != name);
        self.skipped.push(name.to_owned());
        self.facts.actions.retain(|_, _| name != "action");
        Ok(())
    }

    pub(crate) fn has(&self, kind: &str) -> bool {
        self.kinds().any(|other| other == kind)
    }

    pub(crate) fn give_up(&mut self, kind: &str, why: &str) {
        self.kinds.retain(|(other, _)| *other != kind);
        self.dropped.push(format!("{kind}: {why}"));
    }

    /// Whether an episode leaves its nodes changed, so that the next one needs a new cluster.
    pub(crate) fn spoils_cluster(plan: &Scenario) -> bool {
        let mut faults = plan.faults.iter();
        plan.unpromised().is_some()
            || faults
                .any(|fault| ALONE.contains(&fault.kind()) || !fault.effect.options().is_empty())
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
        let rng = &mut ChaCha8Rng::seed_from_u64(0);
        let of_disks = self.kinds().filter(|kind| OF_DISKS.contains(kind));
        let mut tables = Vec::from_iter(of_disks.map(|kind| self.table(kind, "random", 1.0, rng)));
        tables
            .extend((!self.facts.upgrade.is_empty()).then(|| self.upgrade(&"random".into(), rng)));
        plan.faults.extend(
            tables
                .into_iter()
                .map(|table| fault(table, &[&json!({"at": "1s"})])),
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
        self.cold_start = self.unit;
    }

    fn learn_cold_start(&mut self, plan: &Scenario, verdict: &RunVerdict) {
        let starts = verdict.faults.iter().filter(|step| {
            matches!(&*step.fault, "start" | "power-on") && step.nodes().len() >= plan.data_count()
        });
        let took =
            Vec::from_iter(starts.filter_map(|step| step.done_ms?.checked_sub(step.begun_ms)));
        if let Some(mean) = took.iter().sum::<u64>().checked_div(took.len() as u64) {
            self.cold_start = Duration::from_millis(mean)
                .as_secs_f64()
                .clamp(self.unit, UNIT.1);
        }
    }

    /// Whether writes stopped for much longer than the faults of an episode explain.
    pub(crate) fn was_slow(&self, plan: &Scenario, verdict: &RunVerdict) -> bool {
        let longest = plan.faults.iter().map(|fault| fault.lasts).max();
        let gap = Duration::from_millis(verdict.total(Metric::LongestWriteGapMs).unsigned_abs());
        longest.is_some_and(|longest| gap > longest + plan.load.timeout + time(4.0 * self.unit))
    }

    /// Gives up the kinds of fault that this system or machine cannot have, such as a slow disk where nothing syncs.
    fn strike(&mut self, plan: &Scenario, verdict: &RunVerdict) {
        for kind in Vec::from_iter(self.kinds()) {
            let steps = Vec::from_iter(verdict.faults.iter().filter(|step| step.fault == kind));
            let is_basic = KINDS[..5].iter().any(|(basic, _)| *basic == kind);
            if is_basic || steps.is_empty() {
                continue;
            }
            let is_proven = steps.iter().any(|step| step.record().proven);
            // Its nodes may have been down just then.
            let takes_down = |fault: &Fault| {
                fault.kind() != kind && fault.effect.nature().outage == Outage::Down
            };
            if !is_proven && plan.faults.iter().any(takes_down) {
                continue;
            }
            let strikes = self.strikes.entry(kind).or_default();
            *strikes = if is_proven { 0 } else { *strikes + 1 };
            let is_certain =
                kind == "disk-slow" && verdict.metric(Metric::AnsweredPermille) > Some(500);
            if *strikes >= if is_certain { 1 } else { STRIKES } {
                let why = steps[0].record().no_target.or(verdict.why.clone());
                self.give_up(kind, why.as_deref().unwrap_or("nothing proves it"));
            }
        }
    }

    pub(crate) fn learn(&mut self, plan: &Scenario, verdict: &RunVerdict, logged: &Lines) {
        let is_cause = |fault: &&Fault| fault.trigger().is_none() || fault.every.is_none();
        let causes = Vec::from_iter(plan.faults.iter().filter(is_cause).cloned());
        let has_maintenance = plan.faults.iter().any(|fault| fault.kind() == "action");
        self.templates.learn(logged, &causes, has_maintenance);
        if let Some(situations) = verdict.situations().filter(|_| verdict.is_judged()) {
            self.aim.learn(plan, &situations);
        }
        self.aim.learn_points(plan, verdict);
        self.strike(plan, verdict);
        self.learn_cold_start(plan, verdict);
        if verdict.was_too_slow() {
            self.lighten(&plan.load);
        }
        self.slack = match verdict
            .metric(Metric::AnsweredPermille)
            .filter(|_| !causes.is_empty() && !plan.load.until_recovered)
        {
            Some(..200) => (self.slack * 1.4).min(8.0),
            Some(500..) => (self.slack * 0.8).max(0.3),
            _ => self.slack,
        };
    }

    /// Later episodes stay well below a load at which most operations failed.
    fn lighten(&mut self, load: &Load) {
        let rate = load.rate.unwrap_or(FULL_RATE) / 4;
        self.most_load = Some((rate.max(LEAST_RATE), (load.clients / 2).max(FEWEST_CLIENTS)));
    }

    /// The next episode, with the size and the options of `base`.
    pub(crate) fn next(&mut self, base: &Scenario, rng: &mut ChaCha8Rng) -> Scenario {
        let mut base = base.clone();
        base.load.time = base.load.time.min(super::LOAD);
        for source in self.shares.order() {
            for _ in 0..super::DRAWS {
                let Some(mut plan) = self.episode(source, &base, rng) else {
                    break;
                };
                if let Some((rate, clients)) = self.most_load {
                    plan.load.rate = Some(plan.load.rate.map_or(rate, |own| own.min(rate)));
                    plan.load.clients = plan.load.clients.min(clients);
                }
                plan.seed = rng.random_range(1..1_000_000);
                if plan.validate().is_ok() {
                    let expected = self.expected(&plan);
                    self.shares.begin(plan.seed, source, expected);
                    return plan;
                }
            }
        }
        base
    }

    /// Draws the size and the options of the next cluster.
    pub(crate) fn vary(&mut self, base: &mut Scenario, rng: &mut ChaCha8Rng) {
        if base.is_attached() {
            return;
        }
        let varied = self
            .facts
            .vary
            .iter()
            .filter(|(_, values)| !values.is_empty());
        let options = varied.map(|(name, values)| {
            (
                name.clone(),
                self.decks.deal(&format!("vary {name}"), values, rng),
            )
        });
        base.choose(options.collect())
            .expect("the system file was checked");
        if !self.facts.nodes.is_empty() {
            base.resize(self.decks.deal("nodes", &self.facts.nodes, rng).max(1));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::shares::Source::{Drawn, Points, Standard};
    use super::*;

    fn drawn(base: &Scenario, skipped: &[&str]) -> Vec<Scenario> {
        let mut swarm = Swarm::new(base, Promises::of(base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register", "set", "watch"];
        for name in skipped {
            swarm.skip(name).unwrap();
        }
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        (0..150).map(|_| swarm.next(base, rng)).collect()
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
                .chain(["power-loss", "leave"])
                .collect()
        );
    }

    #[test]
    fn more_time_is_not_advised_for_a_partition_of_one_node() {
        let is_advised = |size| {
            let mut base = Scenario::of_named("etcd").unwrap();
            base.system.described_mut().unwrap().explore.nodes.clear();
            base.resize(size);
            let swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
            swarm.gaps(&base, |_| false).concat().contains("partition")
        };
        assert_eq!([1, 3].map(is_advised), [false, true]);
    }

    #[test]
    fn what_a_file_claims_to_survive_is_drawn_for_one_node() {
        let mut base = Scenario::of_named("etcd").unwrap();
        let facts = &mut base.system.described_mut().unwrap().explore;
        (facts.survives, facts.files) = (
            Some(HARSHER.map(String::from).into()),
            Some("/var/lib/x/*".into()),
        );
        facts.upgrade = settings::of_data(json!({"heartbeat-ms": 50})).unwrap();
        let plans = drawn(&base, &[]);
        assert!(kinds(&plans).is_superset(&HARSHER.into()));
        let harms = |plan: &Scenario| {
            plan.faults
                .iter()
                .filter(|fault| ALONE.contains(&fault.kind()))
                .count()
        };
        assert_eq!(plans.iter().map(harms).max(), Some(1));
        let upgraded = |plan: &Scenario| {
            plan.faults
                .iter()
                .filter(|fault| !fault.effect.options().is_empty())
                .count()
        };
        assert_eq!(
            BTreeSet::from_iter(plans.iter().map(upgraded)),
            [0, 3].into()
        );
    }

    #[test]
    fn it_begins_with_the_standard_trials_and_then_joins_them() {
        let base = Scenario::of_named("etcd").unwrap();
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register"];
        swarm.skip("pause").unwrap();
        swarm.begin_with_standard(&base, &["read", "write", "cas", "create"]);
        swarm.aim.reached = swarm.aim.missed();
        let (rng, mut origins) = (&mut ChaCha8Rng::seed_from_u64(1), Vec::new());
        for turn in 0..300 {
            let source = [Standard, Drawn, Points][turn % 3];
            let plan = swarm.episode(source, &base, rng);
            if let Some((plan, origin)) = plan.zip(swarm.origin.take()) {
                assert_eq!(plan.validate(), Ok(()), "{origin}");
                assert!(!origin.ends_with("+ repeated-elections"));
                origins.push(origin);
            }
        }
        let at_points = origins.extract_if(.., |origin| {
            [
                "-points",
                "-recovery",
                "torn-writes",
                "far-behind",
                "large-values",
                "interrupted-elections",
            ]
            .iter()
            .any(|end| origin.ends_with(end))
        });
        assert_eq!(at_points.count(), 100);
        let first = [
            "deposed-leader",
            "all-killed",
            "power-loss",
            "deposed-reads",
        ];
        let alone = origins.iter().filter(|origin| !origin.contains(" + "));
        assert_eq!(Vec::from_iter(alone.take(4).cloned()), first);
        assert!(
            origins
                .iter()
                .filter(|origin| origin.contains(" + "))
                .count()
                > 5
        );
    }

    #[test]
    fn each_standard_trial_runs_even_without_its_situation() {
        let base = Scenario::of_named("etcd").unwrap();
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register"];
        swarm.begin_with_standard(&base, &["read", "write", "cas", "create"]);
        swarm.aim.inapplicable = swarm.aim.missed();
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let origins = BTreeSet::from_iter((0..80).filter_map(|_| {
            swarm.next(&base, rng);
            swarm.origin.take()
        }));
        for name in ["deposed-leader", "contention", "far-behind"] {
            assert!(origins.contains(name), "{name} is not in {origins:?}");
        }
    }

    #[test]
    fn each_workload_soon_meets_its_stress() {
        let base = Scenario::of_named("etcd").unwrap();
        for seed in 0..10 {
            let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
            swarm.workloads = vec!["register", "set", "watch", "lease"];
            swarm.begin_with_standard(&base, &["read", "write", "cas", "create"]);
            let (rng, mut plans) = (&mut ChaCha8Rng::seed_from_u64(seed), Vec::new());
            let mut spent = Duration::ZERO;
            while spent < Duration::from_secs(400) {
                let plan = swarm.next(&base, rng);
                spent += swarm.expected(&plan);
                plans.push(plan);
            }
            let faults = |workload: &str| {
                let plan = plans.iter().find(|plan| plan.load.workload == workload);
                &plan.unwrap().faults
            };
            assert_eq!(faults("watch")[0].lasts, time(30.0));
            assert_eq!(faults("lease").len(), 3);
            let all = Some(crate::nemesis::target::Target::All);
            assert!(faults("set").iter().any(|fault| fault.target == all));
        }
    }

    #[test]
    fn standard_trials_go_at_the_pace_of_a_slow_server() {
        let base = Scenario::of_named("etcd").unwrap();
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register"];
        let load = json!({"writes_per_s": 20, "sheds": false, "cpu": Duration::ZERO});
        swarm.set_pace(Pace {
            load: serde_json::from_value(load).unwrap(),
            ..Pace::default()
        });
        swarm.begin_with_standard(&base, &["read", "write", "cas", "create"]);
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        for source in [Standard, Points].repeat(3) {
            let plan = swarm.episode(source, &base, rng).unwrap();
            assert!(plan.load.rate <= Some(30), "{:?}", swarm.origin);
        }
    }

    #[test]
    fn episodes_stay_below_a_load_that_was_too_much() {
        let base = Scenario::of_named("etcd").unwrap();
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.workloads = vec!["register"];
        let mut load = base.load.clone();
        (load.rate, load.clients) = (Some(FULL_RATE), 40);
        swarm.lighten(&load);
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let loads = Vec::from_iter((0..40).map(|_| swarm.next(&base, rng).load));
        assert_eq!(loads.iter().map(|load| load.rate.unwrap()).max(), Some(500));
        assert!(loads.iter().all(|load| load.clients <= 20));
    }

    #[test]
    fn a_serializable_system_is_searched_for_write_skew() {
        for (isolation, is_drawn) in [("serializable", true), ("repeatable read", false)] {
            let mut base = Scenario::of_named("postgresql").unwrap();
            base.choose(settings::of_data(json!({"isolation": isolation})).unwrap())
                .unwrap();
            let promises = Promises::of(&base, &[]).unwrap().with_write_skew();
            let (workloads, _) = promises.workloads(&base, &["txn", "insert"], &[]);
            assert_eq!(workloads.contains(&"write-skew"), is_drawn, "{isolation}");
        }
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
    fn crashes_of_all_nodes_follow_a_slow_start() {
        let mut base = Scenario::of_named("zookeeper").unwrap();
        base.load.time = time(30.0);
        let mut swarm = Swarm::new(&base, Promises::of(&base, &[]).unwrap()).unwrap();
        swarm.cold_start = 6.0;
        let faults = swarm.repeatedly("kill", "all", &base, &mut ChaCha8Rng::seed_from_u64(1));
        let latest = faults.iter().filter_map(|fault| fault.reaction.delay).max();
        assert_eq!(faults.len(), 4);
        assert!((time(swarm.unit)..time(6.0)).contains(&latest.unwrap()));
        base.faults = faults;
        swarm.pace(&mut base);
        assert!(swarm.expected(&base) > time(24.0));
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
        let outages = plans[..24]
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
