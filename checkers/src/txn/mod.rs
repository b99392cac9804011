//! Isolation of transactions: which anomalies a history shows, and which levels it refutes.
//!
//! One pass over the steps on each key finds what needs no circle, and which transaction must come
//! before which ([`infer`]). All of that, the order of sessions and that of real time make one graph
//! ([`graph`]). If it has no circle, one order of the transactions explains everything, and every
//! level stands. Else the circles alone are looked at, and each level is a question about them
//! ([`circles`], [`levels`], [`views`]).
//!
//! **Source**: Adya, "Weak consistency", 1999; Cerone, Bernardi and Gotsman, "A framework for
//! transactional consistency models with atomic visibility", 2015; Kingsbury and Alvaro, "Elle", 2020,
//! for the order of appends. That levels are decided by components of products, without a search for
//! paths, is ours, and tested against brute force.

mod choices;
mod circles;
pub(crate) mod graph;
mod infer;
mod levels;
mod loose;
#[cfg(test)]
mod oracle;
mod repeated;
mod table;
mod versions;
mod views;
mod weak;
mod words;

use std::cell::LazyCell;
use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::cores::{on_cores, workers};
use crate::history::Kind;
use crate::{Anomaly, Budget, Checker, Report, Verdict};
use circles::Circles;
use graph::kind::{ANY_RW, RANGE_RW, SO, WR, WW};
use graph::{Core, Edge, Graph};
use infer::{Found, Inferred, LISTED, Loose, Reader};
pub use levels::Level;
use levels::Nature;
use table::{Holds, Table};
use versions::{Explanation, Versions};
use views::Missed;
use weak::{Seen, Weak};
use words::Words;

/// The least memory that a transaction takes, and each of its steps.
const BYTES: usize = 24;

/// Judges one or several levels of isolation over one reading of the history.
#[derive(Clone, Debug)]
pub struct Isolation {
    name: &'static str,
    levels: Vec<Level>,
}

impl Default for Isolation {
    fn default() -> Self {
        Self::some("isolation", &Level::ALL)
    }
}

impl Isolation {
    /// Some levels: a report of that name with a part for each.
    #[must_use]
    pub fn some(name: &'static str, levels: &[Level]) -> Self {
        let levels = levels.to_vec();
        Self { name, levels }
    }

    /// One level: a report with its name.
    #[must_use]
    pub fn of(level: Level) -> Self {
        Self::some(level.name(), &[level])
    }
}

impl Checker for Isolation {
    fn name(&self) -> &str {
        self.name
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        let judged = Judged::of(calls, &self.levels, budget);
        if let [one] = self.levels.as_slice()
            && one.name() == self.name
        {
            return judged.report(*one, |_| true);
        }
        // Each anomaly is described once, for the weakest of the levels that it refutes.
        let mut levels = self.levels.clone();
        levels.sort_unstable();
        let mut parts = Vec::new();
        for (at, level) in levels.iter().enumerate() {
            let weaker = &levels[..at];
            parts.push(judged.report(*level, |refuted| {
                weaker.iter().all(|weaker| refuted & bit(*weaker) == 0)
            }));
        }
        crate::compose::of_parts(self.name, parts)
    }
}

fn bit(level: Level) -> u32 {
    1 << level as u32
}

/// Everything that a history shows, for all levels.
struct Judged {
    /// The anomalies that are described, each with the levels that it refutes.
    anomalies: Vec<(u32, Anomaly)>,
    figures: BTreeMap<&'static str, usize>,
    /// Why what is not refuted is open.
    open: Option<String>,
    /// The same of single levels.
    unsure: BTreeMap<Level, String>,
    /// How many transactions cannot be read; `open` names the first.
    unreadable: usize,
}

impl Judged {
    /// Decides open levels by a search that needs no unique values.
    fn by_values(&mut self, table: &Table<'_>, asked: &[Level], budget: &Budget) {
        let registers = repeated::Registers::of(table);
        self.direct(table, &registers.found);
        if !registers.found.is_empty() {
            return;
        }
        if !registers.has_power {
            self.open = lacking(table, &Inferred::default(), 0);
            return;
        }
        if let Some(why) = self.open.take() {
            self.unsure
                .extend(Level::ALL.map(|level| (level, why.clone())));
        }
        for level in Level::SERIAL.into_iter().chain(Level::SNAPSHOTS) {
            let is_needed = |asked: &Level| {
                level.proves(*asked) && self.unsure.contains_key(asked) && !self.refutes(*asked)
            };
            if level.needs_time() && !table.calls.has_order()
                || self.refutes(level)
                || !asked.iter().any(is_needed)
            {
                continue;
            }
            match registers.explain(level, budget) {
                Explanation::Exists => self.unsure.retain(|other, _| !level.proves(*other)),
                Explanation::Unknown => {
                    drop(self.unsure.insert(level, crate::budget::SPENT.to_owned()))
                }
                Explanation::Impossible(txns) => self.add(
                    |other| match other {
                        Level::RepeatableRead => Level::Serializable.proves(level),
                        other => other.is_of_order() && other.proves(level),
                    },
                    Words::new(table).no_order(&txns, level),
                ),
            }
        }
    }

    fn of(calls: &Calls, asked: &[Level], budget: &Budget) -> Self {
        let open = |why: Option<String>| Self {
            anomalies: Vec::new(),
            figures: BTreeMap::new(),
            open: why,
            unsure: BTreeMap::new(),
            unreadable: 0,
        };
        let spent = || open(Some(crate::budget::SPENT.to_owned()));
        if !budget.allows(calls.len() * BYTES) {
            return spent();
        }
        let table = Table::of(calls);
        if let Some((unreadable, _)) = table.unreadable {
            // What they wrote may explain any anomaly.
            return Self {
                unreadable,
                ..open(lacking(&table, &Inferred::default(), 0))
            };
        }
        if !budget.allows((calls.len() + table.len()) * BYTES) {
            return spent();
        }
        // Weaker levels do not depend on the order of versions.
        let sees = asked.iter().any(|level| *level > Level::ReadCommitted);
        let (mut inferred, edges) = infer(&table, sees);
        if budget.is_spent() {
            return spent();
        }
        let joints = inferred.joints;
        let dependencies = edges.iter().map(Vec::len).sum();
        let clear = graph::moments(calls, &table.txns, joints, &edges);
        let graph = LazyCell::new(|| Graph::new(calls, &table.txns, joints, &edges));
        let mut judged = Self {
            anomalies: Vec::new(),
            figures: BTreeMap::from([
                ("transactions", table.txns.len()),
                ("steps", table.len()),
                ("reads", inferred.reads),
                ("dependencies", dependencies),
            ]),
            open: lacking(&table, &inferred, dependencies),
            unsure: BTreeMap::new(),
            unreadable: 0,
        };
        judged.direct(&table, &inferred.found);
        if let Some(core) = clear.is_none().then(|| graph.core()).flatten() {
            judged.circles(&table, &core, &inferred.loose);
        }
        // Something follows from an unknown outcome only if a write of it was seen.
        let happened = |txn| table.outcome(txn) == Kind::Ok || graph.has_data_edges(txn);
        for seen in &mut inferred.seen {
            seen.writes.retain(|(_, txn)| happened(*txn));
        }
        let is_explained = |clear: &Vec<u64>| weak::explains(&inferred.seen, clear);
        let of_registers =
            || (0..graph::narrow(table.keys.len())).all(|key| table.holds(key) == Holds::Register);
        let is_by_values = calls.assumed().is_empty() && !table.has_misses() && of_registers();
        let repeats = is_by_values && inferred.left_out.is_some();
        if sees
            && !repeats
            && !inferred.blind.is_empty()
            && !clear.as_ref().is_some_and(is_explained)
        {
            judged.versions(&table, &graph, &inferred, asked, budget);
        }
        let is_open = inferred.left_out.is_some()
            || asked
                .iter()
                .any(|level| level.is_of_order() && judged.unsure.contains_key(level));
        if is_open && is_by_values && inferred.found.is_empty() {
            judged.by_values(&table, asked, budget);
        }
        if !calls.has_order() {
            let levels = Level::ALL.into_iter().filter(|level| level.needs_time());
            let why =
                "needs the real-time order of the transactions, which the history does not record";
            judged
                .unsure
                .extend(levels.map(|level| (level, why.to_owned())));
        }
        judged
    }

    fn refutes(&self, level: Level) -> bool {
        let mut all = self.anomalies.iter();
        all.any(|(levels, _)| levels & bit(level) != 0)
    }

    /// Registers that were written without having been read leave the order of their versions open:
    /// a level stands if one order of all transactions explains every read.
    ///
    /// Read atomic and causal need less, and are decided first. An order is sought only for levels that
    /// are `asked` for.
    fn versions(
        &mut self,
        table: &Table<'_>,
        graph: &Graph,
        inferred: &Inferred,
        asked: &[Level],
        budget: &Budget,
    ) {
        let keys = &inferred.blind;
        let mut decided: Vec<Level> = Vec::new();
        let mut all_keys = 0..graph::narrow(table.keys.len());
        if all_keys.all(|key| table.holds(key) == Holds::Register) {
            let weak = [Level::ReadAtomic, Level::TransactionalCausal];
            for level in weak.into_iter().filter(|level| asked.contains(level)) {
                decided.extend(self.weak(table, graph, &inferred.seen, level, budget));
            }
        }
        let blind = LazyCell::new(|| {
            let all = inferred.seen.iter();
            let of_key = |key| all.clone().flat_map(|seen| seen.versions(key)).collect();
            let keys = keys.iter().copied().map(of_key).collect();
            Versions { table, graph, keys }
        });
        let mut explained: Vec<Level> = Vec::new();
        // Snapshots also need an order of appends that nobody read, which this search does not have.
        let snapshots = Level::SNAPSHOTS.into_iter();
        let snapshots = snapshots.filter(|_| inferred.loose.is_empty());
        // Without ranges repeatable read is serializability.
        let apart = table.has_misses().then_some(Level::RepeatableRead);
        for level in Level::SERIAL.into_iter().chain(apart).chain(snapshots) {
            let is_timeless = level.needs_time() && !table.calls.has_order();
            let is_open = |asked: &&Level| {
                **asked >= Level::CursorStability
                    && !decided.contains(asked)
                    && !self.refutes(**asked)
                    && !explained.iter().any(|other| other.proves(**asked))
            };
            let mut open = asked.iter().filter(is_open);
            let is_needed = open.any(|asked| level.proves(*asked));
            if is_timeless
                || !is_needed
                || self.refutes(level)
                || explained.iter().any(|other| other.proves(level))
            {
                continue;
            }
            let explanation = match apart == Some(level) {
                true => blind.without_ranges().explain(level, budget),
                false => blind.explain(level, budget),
            };
            match explanation {
                Explanation::Exists => explained.push(level),
                Explanation::Impossible(txns) => {
                    let anomaly = Words::new(table).no_order(&txns, level);
                    let refuted = |other: Level| {
                        let is_same = apart.is_none() && other == Level::RepeatableRead;
                        let other = if is_same { Level::Serializable } else { other };
                        other == level || other.is_of_order() && other.proves(level)
                    };
                    self.add(refuted, anomaly);
                }
                Explanation::Unknown => {}
            }
        }
        let key = table.calls.value(table.keys[keys[0] as usize]);
        let why = format!(
            "no order of the writes was found that explains every read, and none is excluded: registers \
             such as {key} had blind writes; lists would show their order"
        );
        for level in Level::ALL {
            let stands = explained.iter().any(|other| other.proves(level));
            let is_open = level >= Level::CursorStability && !decided.contains(&level);
            if is_open && !stands && !self.refutes(level) {
                self.unsure.insert(level, why.clone());
            }
        }
    }

    /// The level if it is decided without an order of everything.
    fn weak(
        &mut self,
        table: &Table<'_>,
        graph: &Graph,
        seen: &[Seen],
        level: Level,
        budget: &Budget,
    ) -> Option<Level> {
        if self.refutes(level) {
            return None;
        }
        let causal = level == Level::TransactionalCausal;
        match weak::judge(graph, seen, causal, budget) {
            Weak::Exists => {}
            Weak::Unknown => return None,
            Weak::Circle(circle, shown) => {
                let name = match causal {
                    true => "causality-violation",
                    false => "fractured-read",
                };
                let anomaly = Words::new(table).unordered(name, &circle, &shown);
                let of_range = circle.iter().any(|(_, kind)| *kind == RANGE_RW);
                self.add(
                    |other| other == level || other.sees_versions(causal, of_range, level),
                    anomaly,
                );
            }
        }
        Some(level)
    }

    fn add(&mut self, refuted: impl Fn(Level) -> bool, anomaly: Anomaly) {
        let refuted = Level::ALL.into_iter().filter(|level| refuted(*level));
        let refuted = refuted.fold(0, |all, level| all | bit(level));
        self.anomalies.push((refuted, anomaly));
    }

    fn direct(&mut self, table: &Table<'_>, found: &Found) {
        if found.is_empty() {
            return;
        }
        let words = Words::new(table);
        for (name, (count, list)) in found {
            self.figures.insert(name, *count);
            for direct in list {
                self.add(|level| level.forbids(name), words.direct(name, direct));
            }
        }
    }

    fn circles(&mut self, table: &Table<'_>, core: &Core, loose: &[Loose]) {
        let data = WW | WR | ANY_RW;
        let of_sessions = circles::part(core, data | SO);
        let of_data = circles::part(&of_sessions, data);
        let nature = |txn| words::nature(table, txn);
        let circles = Circles::of([core, &of_sessions, &of_data], &nature);
        let mut words = Words::new(table);
        self.figures
            .insert("transactions_in_circles", core.txns as usize);
        for (name, list) in &circles.by_name {
            for circle in list {
                let anomaly = words.circle(name, circle);
                self.add(|level| circles.breaks(level, circle), anomaly);
            }
        }
        let [fractured, stale] = views::judge(table, &of_sessions, LISTED);
        let mut missed = |name: &str, weakest: Level, missed: &Missed| {
            let mut circle = missed.path.clone();
            circle.push((missed.reader, missed.kind));
            for (txn, _) in &mut circle {
                *txn = of_sessions.nodes[*txn as usize];
            }
            let anomaly = words.circle(name, &circle);
            let session = circle.iter().any(|(_, kind)| *kind == SO);
            let of_range = missed.kind == RANGE_RW;
            self.add(
                |level| level == weakest || level.sees_versions(session, of_range, weakest),
                anomaly,
            );
        };
        for one in &fractured {
            missed("fractured-read", Level::ReadAtomic, one);
        }
        for one in &stale {
            missed("causality-violation", Level::TransactionalCausal, one);
        }
        self.guess(table, core, &nature, loose);
    }

    /// Some levels ask for an order of writes that nobody read.
    fn guess(
        &mut self,
        table: &Table<'_>,
        core: &Core,
        nature: &(dyn Fn(u32) -> Nature + Sync),
        loose: &[Loose],
    ) {
        let all = self.anomalies.iter();
        let refuted = all.fold(0, |all, (levels, _)| all | levels);
        let open: Vec<Level> = (Level::ORDER_WRITES.iter())
            .filter(|(level, stronger)| {
                // One order of everything is also one of these writes.
                refuted & bit(*level) == 0 && refuted & bit(*stronger) != 0
            })
            .map(|(level, _)| *level)
            .collect();
        for (level, key) in loose::unsure(table, core, nature, loose, open) {
            let key = table.calls.value(table.keys[key as usize]);
            let why = format!(
                "it depends on the order of writes that nobody read, such as those of key {key}; \
                 a read of every key at the end would show it"
            );
            self.unsure.insert(level, why);
        }
    }

    /// The report on one level, with the anomalies for which `is_listed` holds.
    fn report(&self, level: Level, is_listed: impl Fn(u32) -> bool) -> Report {
        let refuted = self
            .anomalies
            .iter()
            .filter(|(levels, _)| levels & bit(level) != 0);
        let mut report = match self.open.as_ref().or_else(|| self.unsure.get(&level)) {
            _ if refuted.clone().next().is_some() => Report::new(level.name(), Verdict::Violated),
            Some(why) => Report::undecided(level.name(), why),
            None => Report::new(level.name(), Verdict::Held),
        };
        report.add_unexplained(self.unreadable, || self.open.clone().unwrap_or_default());
        for (name, number) in &self.figures {
            report.figure(name, *number);
        }
        let listed = refuted.clone().filter(|(levels, _)| is_listed(*levels));
        report.anomalies = listed.map(|(_, anomaly)| anomaly.clone()).collect();
        if report.anomalies.is_empty() {
            // What refutes it is described for a weaker level; one of these is named again.
            report
                .anomalies
                .extend(refuted.take(1).map(|(_, anomaly)| anomaly.clone()));
        }
        report
    }
}

/// Reads all keys, on all cores: each has keys with about as many steps. Notes who read and wrote them, if
/// `sees` is true.
fn infer(table: &Table<'_>, sees: bool) -> (Inferred, Vec<Vec<Edge>>) {
    let cores = workers(table.len());
    let read = |core: usize| {
        let (mut reader, mut seen) = (Reader::new(table, core, cores), Seen::default());
        reader.unasked = if sees { 0 } else { ANY_RW };
        for key in table.share(core, cores) {
            reader.key(key);
            if sees && table.holds(key) == Holds::Register {
                reader.see(key, &mut seen);
            }
        }
        reader.all.seen.extend(sees.then_some(seen));
        reader.all
    };
    let mut all: Vec<Inferred> = on_cores((0..cores).collect(), read);
    let edges = all.iter_mut();
    let edges = edges.map(|one| std::mem::take(&mut one.edges)).collect();
    let joined = all.into_iter().reduce(|mut all, other| {
        all.join(other);
        all
    });
    (joined.unwrap_or_default(), edges)
}

/// Why nothing can be held.
fn lacking(table: &Table<'_>, inferred: &Inferred, edges: usize) -> Option<String> {
    let calls = table.calls;
    if let Some((count, first)) = table.unreadable {
        let index = calls.index(first);
        return Some(format!(
            "{count} transactions cannot be read, the first at index {index}: their steps must be \
             [\"r\" key value], [\"w\" key value], [\"append\" key element], \
             [\"add\" key element] or [\"scan\" [key ...] [[key value] ...]]"
        ));
    }
    if let Some((count, key, why)) = inferred.left_out {
        let key = calls.value(table.keys[key as usize]);
        return Some(format!(
            "{count} keys were left out, the first is {key}: {why}"
        ));
    }
    if edges == 0 || inferred.reads == 0 {
        let why = "needs transactions that read what others wrote; nothing was tested";
        return Some(why.to_owned());
    }
    None
}
