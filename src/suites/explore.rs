//! Trials that are drawn at random.
//!
//! A simulation shows the state of its nodes: a trial that reaches a new one is kept, and most others are changes of
//! those. Hosts do not, so a search of those is a campaign that goes on.

pub(crate) mod finding;

pub(crate) mod templates;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use checkers::faults::{FAULTS, Meaning};
use checkers::history::{Kind, Op, Process, Value};
use fixtures::failpoint::Failpoint;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

pub use crate::compat::functions::Explorer;
use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::report::verdict::RunVerdict;
use crate::run::interpreter::STATUS;
use crate::run::simulate::{self, in_memory};
use crate::settings;
use crate::trial::Scenario;

/// So many trials are run before the next are drawn.
const TOGETHER: usize = 16;
/// No trial has more faults.
const FAULTS_AT_MOST: usize = 5;
/// How long a load lasts, in virtual time.
const LOAD: Duration = Duration::from_secs(2);
/// The load of a new trial is divided by one of these. Many bugs show early, so short trials find them with fewer
/// operations.
const SHORTER: [u32; 8] = [32, 16, 16, 16, 8, 8, 4, 1];
/// Of ten trials, so many are changes of one that was kept.
const CHANGED: u32 = 7;
/// What was drawn and cannot be carried out is drawn anew; after so many times the trial is taken without faults.
const DRAWS: usize = 50;

/// Random simulated trials of one system.
#[derive(Debug)]
pub(crate) struct Sampler {
    base: Scenario,
    rng: ChaCha8Rng,
    /// Whether trials that reach new states are kept, and most are short.
    learns: bool,
    kept: Vec<Scenario>,
    seen: HashSet<u64>,
    /// How many trials were run.
    pub trials: usize,
    /// How many operations they had.
    pub operations: u64,
}

impl Sampler {
    /// Varies the load and the faults of `base`. If it does not learn, every trial is drawn anew, and
    /// has the whole load.
    pub(crate) fn new(base: &Scenario, seed: u64, learns: bool) -> Self {
        let mut base = base.clone();
        base.faults.clear();
        base.load.time = base.load.time.min(LOAD);
        Self {
            base,
            rng: ChaCha8Rng::seed_from_u64(seed),
            learns,
            kept: Vec::new(),

            seen: HashSet::new(),
            trials: 0,
            operations: 0,
        }
    }

    /// How many different states of the nodes were reached.
    pub(crate) fn states(&self) -> usize {
        self.seen.len()
    }

    /// Runs some more trials on all cores, and returns them with their verdicts.
    pub(crate) fn step(&mut self) -> Vec<(Scenario, RunVerdict)> {
        let plans: Vec<Scenario> = (0..TOGETHER).map(|_| self.draw()).collect();
        let done = checkers::on_cores(plans.iter().collect(), |plan| {
            let recorded = in_memory(plan);
            let states = states(&recorded.ops());
            (states, simulate::verdict(plan, recorded))
        });
        let mut verdicts = Vec::new();
        for (plan, (states, verdict)) in plans.into_iter().zip(done) {
            self.trials += 1;
            self.operations += u64::try_from(verdict.operations()).unwrap_or(0);
            let before = self.seen.len();
            self.seen.extend(states);
            if self.learns && self.seen.len() > before {
                self.kept.push(plan.clone());
            }
            verdicts.push((plan, verdict));
        }
        verdicts
    }

    fn draw(&mut self) -> Scenario {
        for _ in 0..DRAWS {
            let mut plan = self.simulated();
            plan.seed = self.rng.random_range(1..1_000_000);
            if plan.validate().is_ok() {
                return plan;
            }
        }
        self.base.clone()
    }

    fn simulated(&mut self) -> Scenario {
        let is_change = self.rng.random_range(0..10) < CHANGED;
        // What was kept last reached furthest.
        let recent = &self.kept[self.kept.len().saturating_sub(64)..];
        let mut plan = match recent.choose(&mut self.rng).filter(|_| is_change) {
            Some(kept) => kept.clone(),
            None => self.fresh(),
        };
        self.change(&mut plan);
        plan
    }

    fn fresh(&mut self) -> Scenario {
        let mut plan = self.base.clone();
        if self.learns {
            plan.load.time /= *SHORTER.choose(&mut self.rng).expect("there are some");
        }
        for _ in 0..self.rng.random_range(0..3) {
            plan.faults.push(self.fault(&plan));
        }
        plan
    }

    /// Changes one to three things.
    fn change(&mut self, plan: &mut Scenario) {
        for _ in 0..self.rng.random_range(1..4) {
            let count = plan.faults.len();
            let place = self.rng.random_range(0..count.max(1));
            match self.rng.random_range(0..8) {
                0..=2 if count < FAULTS_AT_MOST => plan.faults.push(self.fault(plan)),
                3 if count > 0 => drop(plan.faults.remove(place)),
                4 | 5 if count > 0 => plan.faults[place].at = self.time(plan.load.time),
                6 if count > 0 => plan.faults[place].lasts = self.time(plan.load.time / 2),
                _ => {
                    let load = &mut plan.load;
                    load.clients = *[1, 2, 5, 10].choose(&mut self.rng).expect("there are some");
                    load.keys = *[1, 3, 10].choose(&mut self.rng).expect("there are some");
                }
            }
        }
    }

    /// Some hundredths of a second, at most so long.
    fn time(&mut self, longest: Duration) -> Duration {
        let hundredths = u64::try_from(longest.as_millis() / 10).unwrap_or(u64::MAX);
        Duration::from_millis(self.rng.random_range(2..hundredths.max(3)) * 10)
    }

    fn fault(&mut self, plan: &Scenario) -> Fault {
        let rng = &mut self.rng;
        // Not those that only a simulation can have: of a repeated request the first copy may be refused, and the
        // second take effect at a node that leads by then. No mode promises anything about that.
        let possible = Vec::from_iter(FAULTS.iter().filter(|row| row.in_memory && row.on_hosts));
        let row = *possible.choose(rng).expect("some faults are simulated");
        let words = if row.is_of_network() {
            &["all"]
        } else {
            row.targets
        };
        let targets = words.iter().filter_map(|word| Target::named(word));
        let nodes = plan.node_names();
        let targets: Vec<Target> = targets
            .filter(|target| target.is_in(&nodes).is_ok())
            .collect();
        let target = targets.choose(rng).cloned().unwrap_or(Target::All);
        let steps = Failpoint::ALL.map(Failpoint::name);
        let step = (steps.choose(rng)).filter(|_| row.at_step && rng.random_ratio(1, 4));
        let step = step.map(|step| (*step).to_owned());
        let others = ["again-percent", "overtake-percent", "strobe-ms"];
        let parameters = row.parameters.iter().filter(|name| !others.contains(name));
        let parameters: Vec<&str> = parameters.copied().collect();
        let parameter = parameters.choose(rng).copied();
        let mut number = |name, least: i64, most: i64| {
            (parameter == Some(name)).then(|| rng.random_range(least..=most))
        };
        let numbers = [
            ("by-ms", -2_000, 2_000),
            ("rate-percent", -80, 200),
            ("up-to-ms", 1, 100),
            ("percent", 1, 50),
        ];
        let mut table =
            json!({"kind": row.name, "target": target, "step": step, "at": "0s", "for": "0s"});
        for (name, least, most) in numbers {
            table[name] = json!(number(name, least, most));
        }
        let promotes = plan.system.is_promoted() && self.rng.random_ratio(1, 2);
        let (at, lasts) = (self.time(plan.load.time), self.time(plan.load.time / 2));
        Fault {
            at,
            lasts,
            promote_after: promotes.then(|| self.time(plan.load.time / 5)),
            ..settings::of_data(table).expect("it has the keys of a fault")
        }
    }
}

/// What a run came to, in numbers that are equal where it is nearly the same: which roles the nodes had, how far
/// their epochs and logs were apart, under which faults, and how operations failed.
fn states(ops: &[Op]) -> HashSet<u64> {
    let mut states = HashSet::new();
    let mut add = |state: &dyn Fn(&mut DefaultHasher)| {
        let mut hasher = DefaultHasher::new();
        state(&mut hasher);
        states.insert(hasher.finish());
    };
    let mut active: BTreeSet<&str> = BTreeSet::new();
    for op in ops {
        if op.process != Process::Nemesis {
            if matches!(op.kind, Kind::Fail | Kind::Info) {
                let why = op.error.as_deref().unwrap_or_default();
                let why = why.split(|c: char| c.is_ascii_digit()).next();
                add(&|hasher| (op.f.as_str(), op.kind as u8, why, &active).hash(hasher));
            }
            continue;
        }
        match Meaning::of(op.f.as_str()) {
            Meaning::Injects(fault) => drop(active.insert(fault.name)),
            Meaning::Undoes(fault) => drop(active.remove(fault.name)),
            Meaning::Harmless | Meaning::Unknown => {}
        }
        if op.f == STATUS
            && let Value::Map(nodes) = &op.value
        {
            let apart = apart(nodes);
            add(&|hasher| (&apart, &active).hash(hasher));
        }
    }
    states
}

/// For each node its role, and how far the ends of the other logs are before its own, in powers of two.
fn apart<K>(nodes: &BTreeMap<K, Value>) -> Vec<(String, [u32; 3])> {
    let number = |value: Option<&Value>| value.and_then(Value::as_int).unwrap_or(0);
    let of = |status: &Value| {
        let last = status.get("last").and_then(Value::as_list).unwrap_or(&[]);
        [
            number(status.get("epoch")),
            number(last.first()),
            number(last.get(1)),
        ]
    };
    let all: Vec<[i64; 3]> = nodes.values().map(of).collect();
    let most = [0, 1, 2].map(|part| all.iter().map(|one| one[part]).max().unwrap_or(0));
    let size = |behind: i64| 64 - behind.leading_zeros();
    let mut apart: Vec<(String, [u32; 3])> = (nodes.values().zip(&all))
        .map(|(status, one)| {
            let role = status.get("role").and_then(Value::as_str);
            let behind = [0, 1, 2].map(|part| size(most[part] - one[part]));
            (role.unwrap_or_default().to_owned(), behind)
        })
        .collect();
    apart.sort_unstable();
    apart
}
