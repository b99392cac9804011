//! Registers whose values repeat, so that a read has several possible writers.
//!
//! This replays the transactions in a candidate order. A read that finds a wrong value adds a clause to
//! [`Choices`](super::choices::Choices): one of its possible writers precedes it, and no other write lies between them. An order
//! that replays proves the level. A transaction with an unknown outcome always counts as committed,
//! because nothing keeps it from coming last.
//!
//! **Source**: `VeriStrong` (arXiv 2511.14067), for the writer as a choice of the solver.

mod search;

use rustc_hash::FxHashMap;

use super::Level;
use super::graph::{NONE, narrow};
use super::infer::{Direct, Found, LISTED};
use super::table::{Step, Table};
use super::versions::Explanation;
use crate::Budget;
use crate::history::Kind;
use crate::history::dictionary::NIL;

/// A key's position in the table, and a value.
type Version = (u32, u32);

/// The budget for shrinking a counterexample, in transactions searched.
const SHRINKING: usize = 1_000_000;

pub(super) struct Registers<'t> {
    table: &'t Table<'t>,
    /// By transaction: what it read before it wrote the key, and its last write of each key.
    reads: Vec<Vec<Version>>,
    writes: Vec<Vec<Version>>,
    writers: FxHashMap<Version, Vec<u32>>,
    /// Anomalies that no order explains.
    pub(super) found: Found,
    /// Whether any transaction read a key that another wrote.
    pub(super) has_power: bool,
}

impl<'t> Registers<'t> {
    pub(super) fn of(table: &'t Table<'t>) -> Self {
        let empty = vec![Vec::new(); table.txns.len()];
        let mut all = Self {
            table,
            reads: empty.clone(),
            writes: empty,
            writers: FxHashMap::default(),
            found: Found::new(),
            has_power: false,
        };
        for key in 0..narrow(table.keys.len()) {
            let runs = table
                .on(key)
                .chunk_by(|one, other| one.txn() == other.txn());
            let runs = runs.filter(|run| table.outcome(run[0].txn()) != Kind::Fail);
            let mut writers = Vec::new();
            for last in runs
                .clone()
                .filter_map(|run| run.iter().rfind(|step| step.writes()))
            {
                all.writes[last.txn() as usize].push((key, last.value()));
                all.writers
                    .entry((key, last.value()))
                    .or_default()
                    .push(last.txn());
                writers.push(last.txn());
            }
            for run in runs {
                all.has_power |= !run[0].writes() && writers.iter().any(|txn| *txn != run[0].txn());
                all.note_reads(key, run);
            }
        }
        all
    }

    fn note_reads(&mut self, key: u32, run: &[Step]) {
        let mut own = None;
        for step in run {
            let (txn, version) = (step.txn(), (key, step.value()));
            if step.writes() {
                own = Some(step.value());
            } else if own == Some(step.value()) {
                continue;
            } else if own.is_some() {
                self.report(
                    "internal",
                    version,
                    vec![txn],
                    "after its transaction wrote another value",
                );
            } else if self.sources(txn, version).next().is_some() {
                self.reads[txn as usize].push(version);
            } else if self.found.values().map(|(count, _)| count).sum::<usize>() < LISTED {
                self.unexplained(txn, version);
            }
        }
    }

    fn unexplained(&mut self, txn: u32, version: Version) {
        let mut steps = self.table.on(version.0).iter();
        let writer = steps
            .find(|step| step.writes() && step.value() == version.1)
            .map(|step| step.txn());
        let name = match writer {
            None => "garbage-read",
            Some(writer) if writer == txn => "future-read",
            Some(writer) if self.table.outcome(writer) == Kind::Fail => "G1a",
            Some(_) => "G1b",
        };
        let txns = writer
            .into_iter()
            .filter(|writer| *writer != txn)
            .chain([txn])
            .collect();
        self.report(name, version, txns, "but no other transaction committed it");
    }

    fn report(&mut self, name: &'static str, (key, value): Version, txns: Vec<u32>, why: &str) {
        let (count, list) = self.found.entry(name).or_default();
        *count += 1;
        if list.len() < LISTED {
            let value = crate::explain::short(&self.table.calls.value(value));
            list.push(Direct {
                key: self.table.keys[key as usize],
                txns,
                why: format!("{value} was read, {why}."),
            });
        }
    }

    fn is_initial(&self, (key, value): Version) -> bool {
        value == NIL || value == self.table.calls.initial(self.table.keys[key as usize])
    }

    /// The possible writers of a read. [`NONE`] is the initial state.
    fn sources(&self, reader: u32, version: Version) -> impl Iterator<Item = u32> {
        let writers = self.writers.get(&version).into_iter().flatten().copied();
        writers
            .filter(move |txn| *txn != reader)
            .chain(self.is_initial(version).then_some(NONE))
    }

    pub(super) fn explain(&self, level: Level, budget: &Budget) -> Explanation {
        let solve = |txns: &[u32]| search::solve(self, txns, level, budget);
        let all =
            (0..narrow(self.reads.len())).filter(|txn| self.table.outcome(*txn) != Kind::Fail);
        let mut txns: Vec<u32> = all.collect();
        let is_impossible = |txns: &[u32]| matches!(solve(txns), Explanation::Impossible(_));
        match solve(&txns) {
            Explanation::Impossible(suspects) if is_impossible(&suspects) => txns = suspects,
            Explanation::Impossible(_) => {}
            other => return other,
        }
        let (mut size, mut searched) = (txns.len(), 0);
        while size > 1 {
            size = size.div_ceil(2);
            let mut end = txns.len();
            while end > 0 && searched < SHRINKING && !budget.is_spent() {
                let start = end.saturating_sub(size);
                let fewer = [&txns[..start], &txns[end..]].concat();
                searched += fewer.len();
                if is_impossible(&fewer) {
                    txns = fewer;
                }
                end = start;
            }
        }
        Explanation::Impossible(txns)
    }
}
