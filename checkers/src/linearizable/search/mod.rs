//! The general search: any model, any values, exact, but not always in time.
//!
//! Calls are split into components that share no object, and each is judged by two engines: a
//! breadth-first one (`frontier.rs`), which forgets all but the window of concurrent calls, and
//! a depth-first one (`depth.rs`), which is quick to find one legal order. Both make the same
//! reductions (`window.rs`, `antichain.rs`), and keep one of all states that no call can
//! distinguish (`space.rs`). They take turns with budgets that grow fourfold (`portfolio.rs`), so that
//! one hard component does not starve the others and one engine's bad luck does not decide. Once
//! a component is refuted, no other gets another turn. What is refuted is shrunk before it is
//! shown (`shrink.rs`). Where many calls crashed or run at once, a guided depth-first run comes first
//! (`guide.rs`).

mod antichain;
mod depth;
mod frontier;
mod guide;
pub(super) mod portfolio;
mod problem;
pub(super) mod shrink;
mod space;
mod window;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

use portfolio::{Decided, Job};
use problem::{NONE, Shape, narrow};
use space::{Decoded, Steps};

pub(super) use problem::Item;
pub(super) use space::{AnyModel, Numbered};

use rustc_hash::FxHashMap;

use super::Judgement;
use super::grouping::pack;
use super::tally::{Doubt, Tallies, Tally};
use crate::by_key::in_batches;
use crate::calls::Calls;
use crate::cores::{cores, on_cores};
use crate::history::{Kind, Value};
use crate::model::{Model, Object};
use crate::sorting::sort_by_number;
use crate::{Budget, Checker, Report, Verdict};

/// What a search found.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Outcome {
    /// There is a legal order.
    Linearizable,
    /// There is none, already because of what comes before this event, a return.
    Refuted {
        at: u32,
        /// The states that were possible at that return, if they are known.
        states: Vec<u32>,
    },
    /// The limit was reached; the events before this one have a legal order.
    Spent { proven: u32 },
}

/// Which engine decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Engine {
    Frontier,
    DepthFirst,
    /// The first of the two that finds an order; which one is left open, as it depends on their speed.
    Either,
}

/// What one run of an engine may spend.
struct Limit<'b> {
    budget: &'b Budget,
    /// Each is raised when another run has decided enough.
    cancel: Vec<&'b AtomicBool>,
    max_configurations: u64,
    max_bytes: usize,
    configurations: u64,
    /// How often configurations were compared; many comparisons cost as much as one more
    /// configuration.
    compared: u64,
    /// Whether memory ran out, so that more time would not help.
    full: bool,
}

/// What a list may take until so many more are in it: while it grows, its old place and the new
/// one, twice as large, are both in use.
fn list_bytes<T>(list: &Vec<T>, more: usize) -> usize {
    let places = if list.len() + more > list.capacity() {
        list.capacity() * 3
    } else {
        list.capacity()
    };
    places * size_of::<T>()
}

/// How many comparisons take about as long as one configuration.
const COMPARISONS: u64 = 16;
/// Fewer calls than this have had their short turns before another thread would have begun.
const FEW: usize = 512;

impl<'b> Limit<'b> {
    fn new(budget: &'b Budget, max_configurations: u64, max_bytes: usize) -> Self {
        Self {
            budget,
            cancel: Vec::new(),
            max_configurations,
            max_bytes,
            configurations: 0,
            compared: 0,
            full: false,
        }
    }

    /// What was done, in configurations.
    fn work(&self) -> u64 {
        self.configurations + self.compared / COMPARISONS
    }

    /// Books `configurations` while `bytes` are in use; false if that was too much.
    fn spend(&mut self, configurations: usize, bytes: usize) -> bool {
        self.configurations += configurations as u64;
        self.full |= bytes > self.max_bytes;
        !self.full
            && self.work() <= self.max_configurations
            && !self.budget.is_spent()
            && !self.cancel.iter().any(|flag| flag.load(Ordering::Relaxed))
    }
}

/// Runs an engine with configurations of the width that the problem needs; none if there is
/// no such width. The depth-first engine puts the legal order that it finds into `order`.
fn run(
    engine: Engine,
    shape: &Shape,
    steps: &mut Steps<'_>,
    limit: &mut Limit<'_>,
    plan: Option<&guide::Plan>,
    order: Option<&mut Vec<u32>>,
) -> Option<Outcome> {
    macro_rules! at_width {
        ($($words:literal),*) => {
            match (engine, shape.words) {
                $((Engine::Frontier, 0..=$words) => {
                    Some(frontier::search::<$words>(shape, steps, limit))
                }
                (Engine::DepthFirst, 0..=$words) => {
                    Some(depth::search::<$words>(shape, steps, limit, plan, order))
                })*
                _ => None,
            }
        };
    }
    at_width!(1, 2, 3, 4, 8, 16, 64)
}

/// Judges every object of a history by a [`Model`]: the claim is that of
/// [`linearizable`](super), the way that of this [module](self).
///
/// **Figures**: those of [`Linearizable`](super::Linearizable) that concern keys, and
/// `keys_by_frontier`, `keys_by_depth_first`, `keys_by_search` (either of them), `configurations`, `ops_checked`, `info_ops`,
/// `ops_proven` (of undecided keys: the calls in the prefix that has a legal order).
#[derive(Clone, Debug)]
pub struct Search<M> {
    name: String,
    initial: M,
}

impl<M: Model> Search<M> {
    /// Judges each object as a copy that begins in `initial`.
    #[must_use]
    pub fn new(name: &str, initial: M) -> Self {
        Self {
            name: name.to_owned(),
            initial,
        }
    }
}

/// Calls that are judged together: those of one object, or of objects that some call connects.
pub(super) struct Component {
    pub(super) key: Value,
    /// Their numbers, in the order of their starts.
    pub(super) calls: Vec<u32>,
    pub(super) items: Vec<Item>,
    unreadable: Option<String>,
}

impl Component {
    fn new(key: Value) -> Self {
        Self {
            key,
            calls: Vec::new(),
            items: Vec::new(),
            unreadable: None,
        }
    }

    /// It has power if some call certainly took effect that could have contradicted another, and
    /// some call may have changed something.
    fn linearizable(&self, job: &Job) -> Judgement {
        let could = |item: &Item| item.is_required() && job.model.can_fail(item.call);
        let changes = |item: &Item| !job.shape.observes[item.call as usize];
        Judgement {
            power: self.items.iter().any(could) && self.items.iter().any(changes),
            ..Judgement::default()
        }
    }

    fn undecided(&self, calls: &Calls, decided: &Decided) -> Judgement {
        let so_far = match decided.proven_until {
            Some(item) => {
                let (_, complete) = calls.ops(self.calls[item]);
                let until = complete.map_or(0, |op| op.time);
                format!(
                    "the {} operations that began before {} have a legal order",
                    decided.proven_calls,
                    crate::explain::Clock::new([until], calls.is_untimed()).time(until)
                )
            }
            None => "nothing was searched".to_owned(),
        };
        Judgement::undecided(Some(format!(
            "the budget was spent after {} configurations; {so_far}",
            decided.configurations
        )))
    }
}

/// Checks linearizability with a model that is configured at run time.
pub(crate) fn decoded_by<M: Model>(
    initial: M,
    decode: space::Decode<M>,
    calls: &Calls,
    budget: &Budget,
) -> Report {
    let mut model = Numbered::new(initial);
    model.decoder = Some(decode);
    judge("linearizable", &model, calls, budget)
}

impl<M: Model> Checker for Search<M> {
    fn name(&self) -> &str {
        &self.name
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        judge(
            &self.name,
            &Numbered::new(self.initial.clone()),
            calls,
            budget,
        )
    }
}

fn judge(name: &str, model: &dyn AnyModel, calls: &Calls, budget: &Budget) -> Report {
    let mut tally = Tally::default();
    let mut report = Report::new(name, Verdict::Held);
    let every = (0..u32::try_from(calls.len()).expect("they are numbered")).collect();
    let open = begin(model, calls, &[every], budget, &mut tally);
    let open: Vec<_> = open.into_iter().map(|open| (0, open)).collect();
    let mut tallies = vec![(None, tally)];
    finish(&open, calls, budget, &mut tallies);
    let (ops, info) = (tallies[0].1.sums.ops, tallies[0].1.sums.info);
    report.figure("ops_checked", ops);
    report.figure("info_ops", info);
    super::tally::conclude(&mut report, tallies, Doubt::default(), false);
    report
}

/// A component that its first turn did not prove to be linearizable.
pub(super) struct Unfinished {
    component: Component,
    job: Job,
    /// What came of the first turn.
    first: Decided,
}

impl Unfinished {
    /// What is known of it in the end; describing a refutation costs `effort`.
    fn judgement(
        &self,
        calls: &Calls,
        decided: &Decided,
        budget: &Budget,
        effort: u64,
    ) -> Judgement {
        let Self { component, job, .. } = self;
        match &decided.outcome {
            Outcome::Linearizable => component.linearizable(job),
            Outcome::Refuted { .. } => {
                let found = shrink::anomaly(job, calls, component, decided, budget, effort);
                super::violated(found)
            }
            Outcome::Spent { .. } => {
                budget.run_out();
                component.undecided(calls, decided)
            }
        }
    }
}

/// Judges groups of calls that have no object in common, gives each object one short turn, and
/// counts what came of those that this proves to be linearizable. The others are returned, in
/// the order of the groups; [`finish`] judges them.
pub(super) fn begin(
    model: &dyn AnyModel,
    calls: &Calls,
    groups: &[Vec<u32>],
    budget: &Budget,
    tally: &mut Tally,
) -> Vec<Unfinished> {
    let cores = if calls.len() < FEW { 1 } else { cores() };
    let states = in_batches(
        groups.len(),
        cores,
        // Each object is counted even if the budget is spent.
        &Budget::unlimited(),
        || (Decoder::new(model), Tally::default(), Vec::new()),
        |(decoder, mine, open): &mut (Decoder, Tally, Vec<(u64, Unfinished)>), place| {
            for mut component in split(calls, &groups[place], decoder) {
                mine.sums.count(&component.items);
                if component.unreadable.is_some() {
                    mine.take(&component.key, Judgement::undecided(component.unreadable));
                    continue;
                }
                let job = Job::new(&*decoder.model, &mut component.items);
                let first = portfolio::first(&job, budget);
                if first.outcome == Outcome::Linearizable {
                    searched(mine, &first);
                    mine.take(&component.key, component.linearizable(&job));
                    continue;
                }
                let order = pack(narrow(place), component.calls[0]);
                let one = Unfinished {
                    component,
                    job,
                    first,
                };
                open.push((order, one));
            }
        },
    );
    let mut open: Vec<(u64, Unfinished)> = Vec::new();
    for (_, mine, unfinished) in states.expect("it had no limit") {
        tally.join(mine);
        open.extend(unfinished);
    }
    sort_by_number(&mut open, |(order, _)| *order);
    open.into_iter().map(|(_, open)| open).collect()
}

/// Gives the components that are still open longer turns, until one is refuted, each is decided
/// or the budget is spent, and counts what came of them. Each has the place of its tally.
pub(super) fn finish(
    open: &[(usize, Unfinished)],
    calls: &Calls,
    budget: &Budget,
    tallies: &mut Tallies,
) {
    let refuted = tallies.iter().any(|(_, tally)| tally.is_violated());
    let jobs: Vec<&Job> = open.iter().map(|(_, open)| &open.job).collect();
    let first = open.iter().map(|(_, open)| open.first.clone()).collect();
    let decided = portfolio::decide(&jobs, first, refuted, budget);
    let is_refuted = |one: &Decided| matches!(one.outcome, Outcome::Refuted { .. });
    let refuted = decided.iter().filter(|one| is_refuted(one)).count() as u64;
    let effort = shrink::CONFIGURATIONS / refuted.max(1);
    let both = Vec::from_iter(open.iter().zip(&decided));
    let judgements = on_cores(both.clone(), |((_, open), decided)| {
        open.judgement(calls, decided, budget, effort)
    });
    for (((place, open), decided), judgement) in both.into_iter().zip(judgements) {
        let tally = &mut tallies[*place].1;
        searched(tally, decided);
        tally.take(&open.component.key, judgement);
    }
}

/// What a search did.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sums {
    searched: usize,
    ops: usize,
    info: usize,
    configurations: u64,
    proven: usize,
}

impl Sums {
    fn count(&mut self, items: &[Item]) {
        self.ops += items.len();
        self.info += items.iter().filter(|item| !item.is_required()).count();
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.searched += other.searched;
        self.ops += other.ops;
        self.info += other.info;
        self.configurations += other.configurations;
        self.proven += other.proven;
    }

    pub(super) fn add_figures(&self, report: &mut Report) {
        if self.searched > 0 {
            report.figure("configurations", self.configurations);
        }
        if self.proven > 0 {
            report.figure("ops_proven", self.proven);
        }
    }
}

fn searched(tally: &mut Tally, decided: &Decided) {
    tally.sums.searched += 1;
    tally.sums.configurations += decided.configurations;
    match decided.by {
        Some(Engine::Frontier) => tally.decided("frontier", 1),
        Some(Engine::DepthFirst) => tally.decided("depth_first", 1),
        Some(Engine::Either) => tally.decided("search", 1),
        None => tally.sums.proven += decided.proven_calls,
    }
}

/// A legal order for each component of these calls, by number; the key of one for which none
/// was found is an error.
pub(super) fn orders(
    model: &dyn AnyModel,
    calls: &Calls,
    of: &[u32],
    budget: &Budget,
) -> Vec<Result<Vec<u32>, Value>> {
    let mut decoder = Decoder::new(model);
    let components = split(calls, of, &mut decoder);
    let ordered = components.into_iter().map(|mut component| {
        let order = Job::new(&*decoder.model, &mut component.items).order(budget);
        let number = |item: &u32| component.calls[*item as usize];
        match order {
            Some(order) => Ok(order.iter().map(number).collect()),
            None => Err(component.key.clone()),
        }
    });
    ordered.collect()
}

/// All on which the meaning of a call may depend, in numbers.
type Print = (u32, u16, u32, u32, u32, Kind, u32, u32);

/// Decodes calls; of those that are alike one.
struct Decoder {
    model: Box<dyn AnyModel>,
    known: FxHashMap<Print, u32>,
    decoded: Vec<Decoded>,
}

impl Decoder {
    fn new(model: &dyn AnyModel) -> Self {
        Self {
            model: model.with_calls_of(&mut []),
            known: FxHashMap::default(),
            decoded: Vec::new(),
        }
    }

    fn print(calls: &Calls, call: u32, is_impersonal: bool) -> Print {
        let at = call as usize;
        let who = if is_impersonal { NONE } else { call };
        (
            calls.key[at],
            calls.f[at],
            calls.argument[at],
            calls.second[at],
            calls.result(call),
            calls.outcome[at],
            calls.error(call).unwrap_or(NONE),
            who,
        )
    }

    /// Its place among those that were decoded.
    fn decode(&mut self, calls: &Calls, call: u32, print: Print) -> u32 {
        if let Some(&place) = self.known.get(&print) {
            return place;
        }
        let ops = calls.ops(call);
        let seen = calls.call(&ops);
        self.decoded.push(self.model.decode(&seen));
        let place = u32::try_from(self.decoded.len() - 1).expect("there are fewer than calls");
        self.known.insert(print, place);
        place
    }
}

/// Sorts calls into components, in the order of their first calls.
fn split(calls: &Calls, of: &[u32], decoder: &mut Decoder) -> Vec<Component> {
    if !decoder.model.is_impersonal() {
        // Nothing is ever found again.
        *decoder = Decoder::new(&*decoder.model);
    }
    // No other group has these keys.
    decoder.known.clear();
    let (is_impersonal, mut kinds) = (decoder.model.is_impersonal(), Vec::with_capacity(of.len()));
    // The operations of a key are far apart. In a loop that only loads, their cache misses overlap.
    for some in of.chunks(256) {
        let prints = Vec::from_iter(
            some.iter()
                .map(|&call| Decoder::print(calls, call, is_impersonal)),
        );
        kinds.extend(
            some.iter()
                .zip(prints)
                .map(|(&call, print)| decoder.decode(calls, call, print)),
        );
    }
    let times = Vec::from_iter(
        of.iter()
            .map(|&call| (calls.begins[call as usize], calls.ends[call as usize])),
    );
    let decoded = &decoder.decoded;
    let mut present = kinds.clone();
    present.sort_unstable();
    present.dedup();
    let mut whole: HashMap<&Value, bool> = HashMap::new();
    for object in present.iter().flat_map(|&kind| &decoded[kind as usize].0) {
        *whole.entry(&object.key).or_default() |= object.part.is_none();
    }
    let mut union = Union::default();
    let mut ids: HashMap<Object, usize> = HashMap::new();
    // Of each kind of call: one of its objects.
    let mut homes: FxHashMap<u32, (usize, Object)> = FxHashMap::default();
    for &kind in &present {
        let mut home: Option<(usize, Object)> = None;
        for object in &decoded[kind as usize].0 {
            let mut object = object.clone();
            if whole[&object.key] {
                object.part = None;
            }
            let id = *ids.entry(object.clone()).or_insert_with(|| union.add());
            match &home {
                None => home = Some((id, object)),
                Some((home, _)) => union.join(*home, id),
            }
        }
        if let Some(home) = home {
            homes.insert(kind, home);
        }
    }
    let mut components: Vec<Component> = Vec::new();
    let mut at: FxHashMap<usize, usize> = FxHashMap::default();
    for ((&call, kind), (begins, ends)) in of.iter().zip(&kinds).zip(times) {
        let Some((home, object)) = homes.get(kind) else {
            continue;
        };
        let place = *at.entry(union.find(*home)).or_insert_with(|| {
            let key = match &object.part {
                None => object.key.clone(),
                Some(part) => Value::List(vec![object.key.clone(), part.clone()]),
            };
            components.push(Component::new(key));
            components.len() - 1
        });
        let component = &mut components[place];
        match &decoded[*kind as usize].1 {
            Ok(None) => {}
            Ok(Some(decoded)) => {
                component.calls.push(call);
                component.items.push(Item {
                    call: *decoded,
                    begins,
                    ends,
                });
            }
            Err(reason) => {
                component
                    .unreadable
                    .get_or_insert_with(|| unreadable(calls, call, reason));
            }
        }
    }
    let unplaced = of.iter().zip(&kinds).find_map(|(&call, &kind)| {
        let (objects, decoded) = &decoded[kind as usize];
        let reason = decoded.as_ref().err()?;
        let may_matter = objects.is_empty() && calls.outcome[call as usize] != Kind::Fail;
        may_matter.then(|| unreadable(calls, call, reason))
    });
    if let Some(reason) = unplaced {
        // It may have touched any object.
        if components.is_empty() {
            components.push(Component::new(Value::Nil));
        }
        for component in &mut components {
            component.unreadable.get_or_insert_with(|| reason.clone());
        }
    }
    components.retain(|component| !component.items.is_empty() || component.unreadable.is_some());
    components
}

pub(super) fn unreadable(calls: &Calls, call: u32, reason: &str) -> String {
    let (f, index) = (calls.name(call), calls.index(call));
    format!("the {f} at index {index} cannot be read: {reason}")
}

/// Disjoint sets.
#[derive(Default)]
struct Union {
    parent: Vec<usize>,
}

impl Union {
    fn add(&mut self) -> usize {
        self.parent.push(self.parent.len());
        self.parent.len() - 1
    }

    fn find(&mut self, mut of: usize) -> usize {
        while self.parent[of] != of {
            self.parent[of] = self.parent[self.parent[of]];
            of = self.parent[of];
        }
        of
    }

    fn join(&mut self, a: usize, b: usize) {
        let (a, b) = (self.find(a), self.find(b));
        self.parent[b.max(a)] = a.min(b);
    }
}

#[cfg(test)]
mod limits;
#[cfg(test)]
pub(in crate::linearizable) mod oracle;
