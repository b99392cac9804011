//! Runs random faults against a `model`, and checks the invariants of the scheduler by their numbers.

mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use self::model::{BROKEN, DOWN, Model, Nodes, PAUSE, Place, is_exclusive, kind};
use super::record::Record;
use super::{Schedule, Scheduler};
use crate::nemesis::NemesisError;
use crate::nemesis::effects::{Effect, Overlap};
use crate::nemesis::fault::{Fault, Trigger};
use crate::nemesis::timetable::{self, Step};

const SEEDS: u64 = 300;
const ORIGIN: Duration = Duration::from_secs(1);
const LOAD: Duration = Duration::from_secs(3);

/// `#` becomes a number that tells the faults of a trial apart.
const KINDS: [&str; 23] = [
    "'kill'",
    "'kill'",
    "'kill'\nstep = 'after-append'",
    "'stop'",
    "'pause'",
    "'pause'",
    "'pause'\nstep = 'after-append'",
    "'partition'",
    "'partition'",
    "'clock'\nby-ms = #",
    "'loss'\npercent = #",
    "'slow'\nup-to-ms = #",
    "'slow'\nup-to-ms = #",
    "'throttle'\nkbit-per-s = #",
    "'unreachable'",
    "'power-loss'",
    "'disk-error'",
    "'disk-full'",
    "'disk-old'",
    "'disk-slow'\nsync-ms = #",
    "'leave'",
    "'command'\nrun = 'a'\nundo = 'b'\nproof = 'c'",
    "'action'\nrun = 'a'",
];

/// Faults on one node that chance seldom brings together.
const RACES: [&[&str]; 5] = [
    &[
        "kind = 'kill', step = 'after-append', at = '100ms', for = '300ms'",
        "kind = 'power-loss', at = '100ms', for = '800ms'",
    ],
    &[
        "kind = 'clock', by-ms = 1, at = '2s', for = '300ms', every = '500ms'",
        "kind = 'kill', at = '2200ms', for = '2s'",
    ],
    &[
        "kind = 'disk-old', at = '100ms', for = '500ms'",
        "kind = 'power-loss', at = '100ms', for = '100ms'",
    ],
    &[
        "kind = 'loss', percent = 1, at = '100ms', for = '500ms'",
        "kind = 'power-loss', at = '100ms', for = '100ms'",
    ],
    &[
        "kind = 'partition', at = '100ms', for = '500ms'",
        "kind = 'pause', at = '110ms', for = '100ms'",
    ],
];

fn fault(table: &str) -> Fault {
    toml::from_str(table).unwrap_or_else(|error| panic!("{table}\n{error}"))
}

/// The `[[fault]]` tables of a trial. They are of a few kinds, so that those of one kind meet.
fn tables(rng: &mut ChaCha8Rng, on_hosts: bool) -> Vec<String> {
    let begin = |kind: &str, number: usize| {
        format!(
            "name = 'f{number}'\nkind = {}\n",
            kind.replace('#', &number.to_string())
        )
    };
    let row = |kind: &str| {
        let lasts = if kind.contains("action") {
            ""
        } else {
            "for = '1s'"
        };
        fault(&format!(
            "{}at = '0s'\ntarget = 'random'\n{lasts}",
            begin(kind, 1)
        ))
        .effect
        .row()
    };
    let mut kinds = Vec::new();
    while kinds.len() < 3 {
        let kind = KINDS.choose(rng).unwrap();
        kinds.extend(Some((kind, row(kind))).filter(|(_, row)| on_hosts || row.in_memory));
    }
    let count = rng.random_range(2..=6);
    let table = |number| {
        let (kind, row) = kinds.choose(rng).unwrap();
        let (mut table, lasts) = (begin(kind, number), rng.random_range(1..12) * 100);
        let mut target = match *row.targets.choose(rng).unwrap() {
            word if word.starts_with('[') || rng.random_bool(0.3) => "['n1']".to_owned(),
            word => format!("'{word}'"),
        };
        let mut keys = vec![format!("at = '{}ms'", rng.random_range(0..25) * 100)];
        if !row.undone_by.is_empty() {
            keys.push(format!("for = '{lasts}ms'"));
        }
        if rng.random_bool(0.4) {
            keys.push(format!(
                "every = '{}ms'",
                lasts + rng.random_range(1..6) * 100
            ));
        }
        if rng.random_bool(0.15) {
            keys.push(format!(
                "promote-after = '{}ms'",
                rng.random_range(1..5) * 100
            ));
        }
        if number > 1 && rng.random_bool(0.3) {
            let other = rng.random_range(1..number);
            keys.push(match rng.random_range(0..if on_hosts { 5 } else { 4 }) {
                0 => "when = 'new-leader'".to_owned(),
                1 => "when = 'starting'".to_owned(),
                2 => format!("when.start-of = 'f{other}'"),
                3 => format!("when.end-of = 'f{other}'"),
                _ => "when.log = 'line'".to_owned(),
            });
            keys.push(format!("delay = '{}ms'", rng.random_range(0..3) * 50));
            if rng.random_bool(0.5) {
                target = "'that-node'".to_owned();
            }
        }
        writeln!(table, "target = {target}\n{}", keys.join("\n")).unwrap();
        table
    };
    (1..=count).map(table).collect()
}

/// An occurrence, as the history tells it. Times are on the run's clock.
struct Told {
    entry: usize,
    ordered: Duration,
    /// When the result of its start came, and the nodes that it hit.
    hit: Option<(Duration, Vec<usize>)>,
    steps: Vec<Step>,
    /// The step without a result.
    open: Option<Step>,
}

struct Run {
    scheduler: Scheduler,
    model: Rc<Model>,
    nodes: usize,
    told: BTreeMap<usize, Told>,
    has_failed: bool,
}

/// What the test must have met to mean something, and how often.
type Met = BTreeMap<&'static str, usize>;

impl Run {
    fn fault(&self, told: &Told) -> &Fault {
        &self.scheduler.shared.faults[told.entry]
    }

    /// Takes a step as the event loop does, and lets the time pass until the next.
    fn step(&mut self, is_ending: bool, log: &mut String, met: &mut Met) {
        let now = self.model.now.get();
        let (stepped, had_failed) = (self.scheduler.step(now), self.has_failed);
        for (entry, error) in &stepped.entries {
            writeln!(log, "{now:?} {} {} {error:?}", entry.f, entry.value).unwrap();
            self.has_failed |= error.is_some();
            self.take(entry.f.as_str(), &Record::of(&entry.value), is_ending, met);
        }
        if let Some(error) = stepped.error {
            // A node that is down or paused comes to no step.
            let is_fair = matches!(error, NemesisError::Unproven { .. })
                || error.to_string().contains(BROKEN);
            assert!(
                is_fair || had_failed,
                "6: one fault made another fail: {error}"
            );
            self.has_failed = true;
        }
        if !is_ending && !self.has_failed && self.told.values().all(|told| told.open.is_none()) {
            self.compare(met);
        }
        let mut timers = self.model.timers.borrow_mut();
        let next = timers
            .iter()
            .map(|(at, _)| *at)
            .fold(self.scheduler.alarm(), Duration::min);
        let next = next.clamp(now, now + Duration::from_millis(100));
        self.model.now.set(next);
        timers
            .extract_if(.., |(at, _)| *at <= next)
            .for_each(|(_, waker)| waker.wake());
    }

    fn take(&mut self, f: &str, record: &Record, is_ending: bool, met: &mut Met) {
        let (shared, now) = (Rc::clone(&self.scheduler.shared), self.model.now.get());
        let id = record.fault_id.expect("1: an entry has no id");
        let told = self.told.entry(id).or_insert_with(|| Told {
            entry: record.trigger.as_ref().map_or_else(
                || shared.occurrences[id - 1].entry,
                |cause| cause.of_fault - 1,
            ),
            ordered: now,
            hit: None,
            steps: Vec::new(),
            open: None,
        });
        let fault = &shared.faults[told.entry];
        let mut steps = [Step::Start, Step::Promotion, Step::End].into_iter();
        let step = steps
            .find(|step| fault.name_of(*step) == f)
            .expect("1: a step of another fault");
        if let Some(open) = told.open.take() {
            assert_eq!(open, step, "1: fault {id} takes two steps at once");
            if step == Step::Start && record.proven {
                let is_named = |node: &usize| {
                    record
                        .nodes
                        .as_ref()
                        .is_none_or(|names| names.contains(&format!("n{}", node + 1).into()))
                };
                let proof = record.proof.clone().unwrap_or_default();
                let is_hit = |node: &usize| {
                    is_named(node) && !proof.contains(&format!("n{} was killed", node + 1))
                };
                told.hit = Some((now, (0..self.nodes).filter(is_hit).collect()));
            }
            if let (None, Some(cause), Some(nodes)) =
                (&fault.target, &record.trigger, &record.nodes)
            {
                assert!(
                    nodes.iter().all(|node| cause.nodes.contains(node)),
                    "7: {id} hits other nodes than its trigger's"
                );
            }
            return;
        }
        assert!(
            !told.steps.contains(&step) && told.steps.is_empty() == (step == Step::Start),
            "1: {step:?} of {id} after {:?}",
            told.steps
        );
        told.steps.push(step);
        told.open = Some(step);
        let planned = Duration::from_millis(record.planned_ms.unwrap());
        assert!(now >= planned, "2: {step:?} of {id} is early");
        assert!(!is_ending, "8: {step:?} of {id} is ordered after the load");
        match &record.trigger {
            Some(cause) => {
                *met.entry("a trigger that fired").or_default() += 1;
                let fired = Duration::from_millis(cause.fired_ms);
                assert_eq!(
                    planned,
                    fired + fault.reaction.delay.unwrap_or_default(),
                    "7: the delay of {id}"
                );
                self.check_cause(fault, fired);
            }
            None if step == Step::Start => self.check_order(id, met),
            None => {}
        }
    }

    fn check_cause(&self, fault: &Fault, fired: Duration) {
        let (name, step) = match fault.trigger() {
            Some(Trigger::StartOf(name)) => (name, Step::Start),
            Some(Trigger::EndOf(name)) => (name, Step::End),
            _ => return,
        };
        assert!(
            fired >= ORIGIN + fault.at,
            "7: a trigger fired before it was armed"
        );
        let is_cause = |told: &Told| {
            let other = self.fault(told);
            other.reaction.name.as_ref() == Some(name)
                && (told.steps.contains(&step) || other.effect.is_instant())
        };
        assert!(
            self.told.values().any(is_cause),
            "7: no {step:?} of {name} came before its trigger"
        );
    }

    /// A timed fault has just been ordered.
    fn check_order(&self, id: usize, met: &mut Met) {
        let shared = &self.scheduler.shared;
        let own = shared.occurrences[id - 1];
        let is_sequential = timetable::is_sequential(&shared.faults, &shared.occurrences);
        for earlier in &shared.occurrences[..id - 1] {
            let (fault, told) = (&shared.faults[earlier.entry], self.told.get(&earlier.id));
            let last_step = earlier.at + fault.lasts.max(fault.promote_after.unwrap_or_default());
            if last_step > own.at || self.has_failed || fault.effect.is_instant() {
                continue;
            }
            let has_ended = told.is_some_and(|told| told.steps.contains(&Step::End));
            if is_sequential || shared.awaits_recovery {
                *met.entry("a fault that awaits recovery").or_default() += 1;
                assert!(
                    has_ended && told.unwrap().open.is_none(),
                    "3: {id} starts before {} has recovered",
                    earlier.id
                );
            } else if fault.kind() == shared.faults[own.entry].kind() {
                assert!(has_ended, "3: {id} overlaps {}", earlier.id);
            }
        }
        let has_rebooted = !shared.board.state().reboots.is_empty();
        for earlier in shared.occurrences.iter().filter(|other| other.at < own.at) {
            // Only a reboot stalls such a partition.
            let fault = &shared.faults[earlier.entry];
            let is_prompt = fault.kind() == "partition"
                && fault
                    .target
                    .as_ref()
                    .is_some_and(|target| !target.needs_leader() && target.as_str() != "ahead")
                && !has_rebooted;
            if is_prompt
                && self
                    .told
                    .get(&earlier.id)
                    .is_some_and(|told| told.open == Some(Step::Start))
            {
                let is_applied = self
                    .model
                    .by_id
                    .borrow()
                    .iter()
                    .any(|one| one.0 == earlier.id);
                assert!(is_applied, "2: {id} overtakes {}", earlier.id);
            }
        }
    }

    /// No step is under way, so the model must have what the history says, and no more.
    fn compare(&self, met: &mut Met) {
        let (mut places, mut ids) = (BTreeMap::<Place, Vec<&Told>>::new(), BTreeSet::new());
        for (id, told) in self
            .told
            .iter()
            .filter(|(_, told)| !told.steps.contains(&Step::End))
        {
            let effect = &self.fault(told).effect;
            let Some((_, nodes)) = told.hit.as_ref().filter(|_| !effect.is_instant()) else {
                continue;
            };
            if matches!(effect, Effect::Partition(_)) || !is_exclusive(effect) {
                ids.insert(*id);
                continue;
            }
            for node in nodes {
                places.entry((*node, kind(effect))).or_default().push(told);
            }
        }
        let by_id = self.model.by_id.borrow();
        assert_eq!(
            BTreeSet::from_iter(by_id.iter().map(|(id, ..)| *id)),
            ids,
            "5: partitions and commands"
        );
        let in_force = self.model.in_force.borrow();
        for place in in_force.keys() {
            assert!(places.contains_key(place), "5: {place:?} is left in force");
        }
        for (place, layers) in places {
            let newest = layers.iter().map(|told| told.ordered).max();
            let Some(effect) = in_force.get(&place) else {
                *met.entry("a fault that a kill or a reboot ended")
                    .or_default() += 1;
                let wiped = self.model.wiped.borrow().get(&place).copied();
                assert!(wiped >= newest, "5: {place:?} is not in force");
                continue;
            };
            *met.entry("two faults of a kind on a node").or_default() +=
                usize::from(layers.len() > 1);
            // Of two that started at the same time, either may be the newer.
            let mut candidates = layers
                .iter()
                .filter(|told| told.hit.as_ref().map(|(at, _)| *at) >= newest);
            assert!(
                matches!(place.1, DOWN | PAUSE)
                    || matches!(effect.nature().overlap, Overlap::Apart | Overlap::Holds)
                    || candidates.any(|told| self.fault(told).effect == *effect),
                "5: {place:?} has {effect:?}, which is not the newest"
            );
        }
    }
}

fn run<const ON_HOSTS: bool>(race: Option<&[&str]>, seed: u64, log: &mut String, met: &mut Met) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let tables = race.map_or_else(
        || tables(&mut rng, ON_HOSTS),
        |race| {
            Vec::from_iter(
                race.iter()
                    .map(|keys| keys.replace(", ", "\n") + "\ntarget = ['n1']\n"),
            )
        },
    );
    let (nodes, is_attached) = (rng.random_range(4..=5), ON_HOSTS && rng.random_bool(0.1));
    writeln!(
        log,
        "{nodes} nodes, attached: {is_attached}\n[[fault]]\n{}",
        tables.join("[[fault]]\n")
    )
    .unwrap();
    let model = Rc::new(Model::new(nodes, ChaCha8Rng::from_rng(&mut rng)));
    model.now.set(ORIGIN);
    model
        .breaks_after
        .set(rng.random_bool(0.1).then(|| rng.random_range(0..6)));
    let interrupt = rng
        .random_bool(0.2)
        .then(|| ORIGIN + LOAD.mul_f64(rng.random()));
    let faults = tables.iter().map(|table| fault(table)).collect();
    let schedule = Schedule {
        ends_after_faults: false,
        recovery: Duration::ZERO,
        timeout: Duration::ZERO,
        directory: Default::default(),
        layout: crate::systems::layout::Layout::of(
            None,
            (1..=nodes).map(|node| format!("n{node}")).collect(),
        ),
        faults,
        seed,
        rng,
        origin: ORIGIN,
        warms_up: false,
        survives_power_loss: false,
        clock: crate::wait::Clock::Plain,
        majority_bound: None,
        replicas_agree: true,
        deadline: Duration::MAX,
        load: LOAD,
        is_attached,
    };
    let scheduler = Scheduler::new(Nodes::<ON_HOSTS>(Rc::clone(&model)), schedule);
    let mut run = Run {
        scheduler,
        model: Rc::clone(&model),
        nodes,
        told: BTreeMap::new(),
        has_failed: false,
    };

    let is_over = |run: &Run| {
        let now = model.now.get();
        run.has_failed
            || interrupt.is_some_and(|at| now >= at)
            || now >= ORIGIN + LOAD && run.scheduler.done_at.get().is_some()
    };
    let mut steps = 0..100_000;
    while !is_over(&run) {
        assert!(steps.next().is_some(), "9: the load does not end");
        run.step(false, log, met);
    }
    if let Some(done) = run
        .scheduler
        .done_at
        .get()
        .filter(|_| ON_HOSTS && !is_attached)
    {
        assert!(
            *done < ORIGIN + run.scheduler.limit(),
            "9: faults waited for each other until the limit"
        );
    }
    writeln!(log, "{:?} the load ends", model.now.get()).unwrap();
    *met.entry("an error").or_default() += usize::from(run.has_failed);
    *met.entry("a fault that outlasts the load").or_default() += model.in_force.borrow().len();
    run.scheduler.end();
    let mut steps = 0..10_000;
    while run.scheduler.has_tasks() {
        assert!(steps.next().is_some(), "9: the healing does not end");
        run.step(true, log, met);
    }

    assert!(
        run.told.values().all(|told| told.open.is_none()),
        "1: an order has no result"
    );
    assert_eq!(*model.in_force.borrow(), BTreeMap::new(), "8: not healed");
    assert_eq!(*model.by_id.borrow(), BTreeSet::new(), "8: not healed");
    let state = run.scheduler.shared.board.state();
    let left = state
        .nodes_where(|node| !node.responds() || !node.layers.is_empty() || !node.locks.is_empty());
    assert!(
        state.faults.is_empty() && left.is_empty(),
        "8: the board still has {left:?}"
    );
}

/// A failure shows the seed, the faults and the history.
fn holds<const ON_HOSTS: bool>(race: Option<&[&str]>, seeds: u64) -> Met {
    let mut met = Met::new();
    for seed in 0..seeds {
        let mut log = String::new();
        let result = catch_unwind(AssertUnwindSafe(|| {
            run::<ON_HOSTS>(race, seed, &mut log, &mut met)
        }));
        assert!(result.is_ok(), "seed {seed}: {log}");
    }
    met
}

fn has_met(met: &Met, cases: usize) {
    let often = met.values().filter(|count| **count >= 10);
    assert!(often.count() >= cases, "the trials are too tame: {met:#?}");
}

#[test]
fn invariants_hold_on_hosts() {
    has_met(&holds::<true>(None, SEEDS), 6);
}

#[test]
fn invariants_hold_in_races() {
    for race in RACES {
        holds::<true>(Some(race), SEEDS / 10);
    }
}

#[test]
fn invariants_hold_in_the_simulation() {
    has_met(&holds::<false>(None, SEEDS), 6);
}
