//! Linearizability of every object that has a model.
//!
//! **Claim**: every operation took effect at one instant between its start and its end, on
//! one copy of the data. An operation of unknown outcome may take effect at any instant after
//! its start, or never; one that failed never does. Intervals are closed: an end and a start
//! at the same time are concurrent, never ordered.
//!
//! **Needs**: objects whose model is known. The operations show it, or [`Linearizable::of`] names
//! it where they fit several models, as those of queues and locks do. Where written values are all
//! different, most objects are judged in near-linear time; all else by general search
//! ([`Search`]), which ends undecided once the budget is spent. Objects are judged one by one,
//! since linearizability is local (Herlihy and Wing, "Linearizability: a correctness condition for
//! concurrent objects", 1990).
//!
//! **Names**: of registers "stale-read", "stale-cas", "not-linearizable" (a contradiction in
//! time between two values), "future-read", "phantom-read" (a value that no call wrote),
//! "dirty-read" (a value whose write failed), "lost-update" (two compare-and-sets from one value),
//! "cas-cycle"; of other objects those that their modules name.
//!
//! **Figures**: `keys`, `keys_violated`, `keys_undecided`, `keys_without_reads`, `ops_checked`,
//! `reads`, `writes` (compare-and-sets among them), `adds`, `set_reads`, `info_ops`,
//! `contradictions` (all that were found; the anomalies list the first
//! [`Linearizable::LISTED`], and one of each other name); which algorithm decided how many objects, as `keys_by_blocks` or
//! `keys_by_depth_first`; where the search was needed `configurations`, and of undecided keys
//! `ops_proven`.
//!
//! **Cost**: O(n log n) in operations and in elements read; operations of unknown outcome cost
//! no more than others. The search: exponential in the number of concurrent operations at
//! worst.
//!
//! **Source**: that of each algorithm stands in its file, from Gibbons and Korach, "Testing shared
//! memories", 1997, on.

mod append;
mod blocks;
mod certificate;
mod collection;
mod container;
mod counter;
pub(crate) use counter::of_one_step as counter_of_one_step;
mod exact;
mod fifo;
pub(crate) mod grouping;
mod infer;
mod lock;
mod parts;
mod register;
pub mod search;
mod tally;
pub(crate) mod ties;
#[cfg(test)]
mod trial;
mod unordered;
mod zones;

pub use certificate::Order;
pub use search::Search;

use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::history::dictionary::NIL;
use crate::history::{Kind, Value};
use crate::model::{self, Known, Model};
use crate::{Anomaly, Budget, Checker, Report, Verdict};
use blocks::Blocks;
use collection::Collections;
use counter::Counters;
use exact::{Exact, Finding};
use fifo::Fifo;
use grouping::narrow;
use infer::{Ignored, Kinds};
use lock::Mutexes;
use search::{AnyModel, Numbered};
use tally::{Doubt, Tallies, Tally};
use unordered::Unordered;

/// Judges every object of a history that has a model; see the [module](self).
///
/// **Memory**: up to 28 bytes a call, and up to 20 more while one object is judged.
#[derive(Clone, Copy, Debug, Default)]
pub struct Linearizable {
    /// The model of all objects; none if the operations show it.
    asked: Option<Known>,
    in_process_order: bool,
}

impl Linearizable {
    /// How many contradictions are written out.
    pub const LISTED: usize = 20;

    /// Judges every object by this model.
    #[must_use]
    pub fn of(model: Known) -> Self {
        Self {
            asked: Some(model),
            ..Self::default()
        }
    }

    /// Keeps the operations of a process in order even at equal times, as a coarse clock records them.
    #[must_use]
    pub fn in_process_order(self) -> Self {
        Self {
            in_process_order: true,
            ..self
        }
    }
}

impl Checker for Linearizable {
    fn name(&self) -> &str {
        "linearizable"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        if !self.in_process_order {
            return self.report(calls, budget, false);
        }
        ties::judge(calls, budget, |calls, in_order| {
            let report = self.report(calls, budget, in_order);
            if in_order {
                ties::across_keys(report, calls, budget)
            } else {
                report
            }
        })
    }
}

impl Linearizable {
    fn report(self, calls: &Calls, budget: &Budget, in_order: bool) -> Report {
        let mut report = Report::new("linearizable", Verdict::Held);
        let kinds = Kinds::of(calls, self.asked);
        for (name, count) in count_ops(calls, &kinds) {
            report.figure(name, count);
        }
        let (tallies, spent, doubtful) = judge_kinds(calls, &kinds, budget, in_order);
        tally::conclude(&mut report, tallies, doubtful, spent);
        kinds.without_model(calls).qualify(&mut report, calls);
        report
    }
}

fn judge_kinds(
    calls: &Calls,
    kinds: &Kinds,
    budget: &Budget,
    in_order: bool,
) -> (Tallies, bool, Doubt) {
    let mut group = Group::new(calls, budget, kinds);
    let mut tallies: Tallies = Vec::new();
    for (place, &known) in kinds.list.iter().enumerate() {
        group.place = place;
        group.by(known, in_order);
        tallies.push((Some(known), std::mem::take(&mut group.tally)));
    }
    // Of all models together: none is finished before all had one turn.
    search::finish(&group.open, calls, budget, &mut tallies);
    let why = kinds.doubtful.first();
    let why = why.map(|(key, doubt)| tally::named(&calls.value(*key), doubt));
    let doubt = Doubt {
        keys: kinds.doubtful.len(),
        why,
    };
    (tallies, group.spent, doubt)
}

/// What was found of one object.
#[derive(Debug, Default)]
struct Judgement {
    /// The contradictions written out, each with the time at which it was complete.
    found: Vec<(u64, Anomaly)>,
    /// All contradictions, written out or not.
    contradictions: usize,
    /// Why it cannot be decided, if nothing contradicts.
    undecided: Option<String>,
    /// Whether some successful read and some operation that may have changed the object were
    /// there to contradict each other.
    power: bool,
}

impl Judgement {
    fn undecided(why: Option<String>) -> Self {
        Self {
            undecided: why,
            ..Self::default()
        }
    }
}

/// The judgement on an object with one contradiction.
fn violated(found: (u64, Anomaly)) -> Judgement {
    Judgement {
        found: vec![found],
        contradictions: 1,
        power: true,
        ..Judgement::default()
    }
}

/// The objects of one model.
struct Group<'a> {
    calls: &'a Calls,
    budget: &'a Budget,
    kinds: &'a Kinds,
    /// The place of the model among the kinds.
    place: usize,
    tally: Tally,
    /// What the search has yet to decide, each with the place of its model.
    open: Vec<(usize, search::Unfinished)>,
    /// Whether the budget ended before all was judged.
    spent: bool,
}

/// The near-linear algorithm that judges the objects of a model, if there is one, with its name,
/// and the model, by which search judges the rest.
type Ways = (Option<(&'static str, Box<dyn Exact>)>, Box<dyn AnyModel>);

fn ways(known: Known, calls: &Calls, budget: &Budget, in_order: bool) -> Ways {
    fn numbered(in_order: bool, model: impl Model) -> Box<dyn AnyModel> {
        match in_order {
            true => Box::new(Numbered::new(ties::InOrder::new(model))),
            false => Box::new(Numbered::new(model)),
        }
    }
    let absent = match known {
        Known::KeyValue => Linearizable::absent(calls),
        _ => Value::Nil,
    };
    let is_empty = absent == Value::str("");
    let model = match known {
        Known::Register | Known::CasRegister => numbered(in_order, model::Register::default()),
        Known::FifoQueue => numbered(in_order, model::FifoQueue::default()),
        Known::UnorderedQueue => numbered(in_order, model::UnorderedQueue::default()),
        Known::KeyValue => numbered(in_order, model::KeyValue(absent)),
        Known::Mutex => numbered(in_order, model::Mutex::default()),
        Known::GrowOnlySet => numbered(in_order, model::GrowOnlySet::default()),
        Known::Counter => numbered(in_order, model::Counter::default()),
        Known::AppendList => numbered(in_order, model::AppendList::default()),
        Known::MultiRegister => numbered(in_order, model::MultiRegister::default()),
        Known::PriorityQueue => numbered(in_order, model::PriorityQueue::default()),
        Known::Stack => numbered(in_order, model::Stack::default()),
        Known::ReentrantMutex => numbered(in_order, model::ReentrantMutex::default()),
        Known::Semaphore(permits) => numbered(in_order, model::Semaphore::new(permits)),
        Known::Set => numbered(in_order, model::Set::default()),
        Known::UniqueIds => numbered(in_order, model::UniqueId::default()),
    };
    let algorithm: (&'static str, Box<dyn Exact>) = match known {
        Known::Register => ("blocks", Box::new(Blocks::new(calls))),
        Known::CasRegister => ("blocks", Box::new(Blocks::strict(calls))),
        Known::FifoQueue => ("sweep", Box::new(Fifo::new(calls))),
        Known::UnorderedQueue => ("sweep", Box::new(Unordered::new(calls))),
        Known::KeyValue => ("blocks", Box::new(append::Appends::new(calls, is_empty))),
        Known::Mutex => ("turns", Box::new(Mutexes::new(calls))),
        Known::GrowOnlySet => ("inclusion", Box::new(Collections::sets(calls))),
        Known::Counter => ("deadlines", Box::new(Counters::within(calls, budget))),
        Known::AppendList => ("blocks", Box::new(Collections::lists(calls))),
        _ => return (None, model),
    };
    ((!in_order).then_some(algorithm), model)
}

impl<'a> Group<'a> {
    fn new(calls: &'a Calls, budget: &'a Budget, kinds: &'a Kinds) -> Self {
        Self {
            calls,
            budget,
            kinds,
            place: 0,
            tally: Tally::default(),
            open: Vec::new(),
            spent: false,
        }
    }
}

impl Group<'_> {
    fn by(&mut self, known: Known, in_order: bool) {
        let (algorithm, model) = ways(known, self.calls, self.budget, in_order);
        if in_order && known != Known::MultiRegister {
            return self.search_objects(&*model, &self.keys());
        }
        if let Some((name, exact)) = algorithm {
            return self.judge_exact(name, &*exact, &*model);
        }
        let groups = self.readable();
        let groups = self.connected(groups);
        // Several registers have no key of their own: all begin alike.
        self.search_in(&*self.holding(&*model, NIL), &groups);
    }

    /// The objects of this model, in the order of their first calls.
    fn keys(&self) -> Vec<u32> {
        let keys = self.kinds.objects.iter().map(|(key, _)| *key);
        keys.filter(|key| self.kinds.is(*key, self.place)).collect()
    }

    /// Where some call may connect objects, they are judged together.
    fn connected(&self, groups: Vec<Vec<u32>>) -> Vec<Vec<u32>> {
        if self.kinds.list[self.place] == Known::MultiRegister {
            let mut all = groups.concat();
            all.sort_unstable();
            vec![all]
        } else {
            groups
        }
    }

    /// The calls of each object of this model that can be judged; of the others says why not.
    fn readable(&mut self) -> Vec<Vec<u32>> {
        let mut groups = self.groups(&self.keys());
        groups.retain(|group| !group.is_empty());
        groups.sort_unstable_by_key(|group| group[0]);
        groups.retain(|group| {
            let key = self.calls.key[group[0] as usize];
            let unreadable = self.unreadable(key, group);
            if let Some(reason) = &unreadable {
                let judgement = Judgement::undecided(Some(reason.clone()));
                self.tally.take(&self.calls.value(key), judgement);
            }
            unreadable.is_none()
        });
        groups
    }

    /// Why no algorithm can judge an object.
    fn unreadable(&self, key: u32, group: &[u32]) -> Option<String> {
        if let Some(reason) = self.kinds.foreign.get(&key) {
            return Some(reason.clone());
        }
        let crossed = group.iter().find(|call| self.calls.is_crossed(**call))?;
        Some(self.crossed(*crossed))
    }

    fn search_in(&mut self, model: &dyn AnyModel, groups: &[Vec<u32>]) {
        let open = search::begin(model, self.calls, groups, self.budget, &mut self.tally);
        let place = self.place;
        self.open.extend(open.into_iter().map(|open| (place, open)));
    }

    /// The state in which the object of that key began.
    fn holding(&self, model: &dyn AnyModel, key: u32) -> Box<dyn AnyModel> {
        match self.calls.initial(key) {
            NIL => model.with_calls_of(&mut []),
            value => model.holding(&self.calls.value(value)),
        }
    }

    /// Searches these objects; those that began alike together.
    fn search_objects(&mut self, model: &dyn AnyModel, keys: &[u32]) {
        let mut alike: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for &key in keys {
            let value = self.calls.initial(key);
            alike.entry(value).or_default().push(key);
        }
        for keys in alike.into_values() {
            let groups = self.groups(&keys);
            self.search_in(&*self.holding(model, keys[0]), &groups);
        }
    }

    /// Judges all objects by an algorithm that needs no search, and the rest by search.
    fn judge_exact(&mut self, name: &'static str, exact: &dyn Exact, model: &dyn AnyModel) {
        let calls = self.calls;
        let mine = self.kinds.objects.iter().copied();
        let mine = mine.filter(|(key, _)| self.kinds.is(*key, self.place));
        let unreadable = self.unreadable_by(exact);
        let mut to_search = Vec::new();
        let mine = mine.filter(|(key, _)| {
            let exactly =
                exact.knows_initial() || calls.initial(*key) == NIL || unreadable.contains_key(key);
            to_search.extend((!exactly).then_some(*key));
            exactly
        });
        let found = parts::judge_all(exact, calls, mine, &unreadable, self.budget);
        self.spent |= found.spent;
        for (power, objects) in [false, true].into_iter().zip(found.fine) {
            self.tally.decided(name, objects);
            self.tally.fine(power, objects);
        }
        for (key, finding) in found.others {
            let judgement = match finding {
                Finding::Unreadable(reason) => Judgement::undecided(Some(reason)),
                Finding::Search => {
                    to_search.push(key);
                    continue;
                }
                Finding::Violated(found) => {
                    self.tally.decided(name, 1);
                    let key = calls.value(key);
                    let listed = found.listed.iter();
                    Judgement {
                        found: listed.map(|one| one.to_anomaly(calls, &key)).collect(),
                        contradictions: found.count,
                        power: true,
                        ..Judgement::default()
                    }
                }
                Finding::Linearizable { power } => {
                    self.tally.decided(name, 1);
                    self.tally.fine(power, 1);
                    continue;
                }
            };
            self.tally.take(&calls.value(key), judgement);
        }
        self.search_objects(model, &to_search);
    }

    /// Objects that no algorithm can judge, and why.
    fn unreadable_by(&self, exact: &dyn Exact) -> BTreeMap<u32, String> {
        let calls = self.calls;
        let ignored = Ignored::of(calls);
        let mut unreadable = self.kinds.foreign.clone();
        for call in calls.crossed() {
            let constrains = matches!(exact.row(calls, call), Ok(Some(_)));
            if constrains && !ignored.is(calls, call) {
                let why = || self.crossed(call);
                unreadable
                    .entry(calls.key[call as usize])
                    .or_insert_with(why);
            }
        }
        unreadable
    }

    fn crossed(&self, call: u32) -> String {
        format!(
            "the operation at index {} was invoked on one key and completed on another",
            self.calls.index(call)
        )
    }

    /// The calls of each of these objects, failed ones too.
    fn groups(&self, keys: &[u32]) -> Vec<Vec<u32>> {
        let mut places = vec![u32::MAX; self.calls.values.len()];
        for (place, key) in (0..).zip(keys) {
            places[*key as usize] = place;
        }
        let mut groups = vec![Vec::new(); keys.len()];
        // Both kinds of register share a model, which takes a mismatch as evidence.
        let is_lenient = self.kinds.list[self.place] == Known::Register;
        let says_nothing = |call: u32| {
            is_lenient
                && self.calls.outcome[call as usize] == Kind::Fail
                && self.calls.is_mismatch(call)
        };
        let ignored = Ignored::of(self.calls);
        for call in 0..narrow(self.calls.len()) {
            let place = places[self.calls.key[call as usize] as usize];
            if !ignored.is(self.calls, call)
                && !says_nothing(call)
                && let Some(group) = groups.get_mut(place as usize)
            {
                group.push(call);
            }
        }
        groups
    }
}

fn count_ops(calls: &Calls, kinds: &Kinds) -> [(&'static str, usize); 6] {
    let (mut reads, mut writes, mut adds, mut set_reads) = (0, 0, 0, 0);
    let (mut info, mut ok) = (0, 0);
    for (name, ended) in calls.fs.list().iter().zip(&kinds.ended) {
        let [acknowledged, unknown] = [Kind::Ok, Kind::Info].map(|kind| ended[kind as usize]);
        let (count, unknown) = match &**name {
            "read" | "get" => (&mut reads, 0),
            "read-set" => (&mut set_reads, 0),
            "write" | "cas" | "put" | "delete" => (&mut writes, unknown),
            "add" => (&mut adds, unknown),
            name if infer::is_known(name) => (&mut 0, unknown),
            _ => continue,
        };
        *count += acknowledged + unknown;
        ok += acknowledged;
        info += unknown;
    }
    [
        ("reads", reads),
        ("writes", writes),
        ("adds", adds),
        ("set_reads", set_reads),
        ("info_ops", info),
        ("ops_checked", ok + info),
    ]
}
