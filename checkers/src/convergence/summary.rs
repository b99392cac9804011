//! Figures over all keys: which differ between which nodes, and how long the others took.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::finals::{Finals, Settled};
use crate::Report;
use crate::calls::Calls;
use crate::calls::objects::Object;
use crate::history::{Nanos, Value};
use crate::percentile::summary;
use crate::report::int;

/// How many differing keys are listed.
pub(crate) const KEYS: usize = 100;

/// The end states that one core saw. A key is represented by its first call, which orders keys.
#[derive(Default)]
pub(crate) struct Summary {
    differing: Vec<u32>,
    /// By pair of nodes: in how many keys they differ.
    pairs: BTreeMap<(u16, u16), usize>,
    settled: Vec<(u32, Settled)>,
}

impl Summary {
    pub(super) fn add_differing(&mut self, object: &Object<'_>, finals: &Finals<'_>) {
        self.differing.push(object.calls[0]);
        for (one, contents) in finals.contents() {
            for (other, _) in finals.contents().filter(|(_, others)| *others != contents) {
                *self.pairs.entry((one, other)).or_default() += 1;
            }
        }
    }

    pub(super) fn add_settled(&mut self, object: &Object<'_>, settled: Settled) {
        self.settled.push((object.calls[0], settled));
    }

    pub(super) fn join(mut self, other: Self) -> Self {
        self.differing.extend(other.differing);
        for (pair, keys) in other.pairs {
            *self.pairs.entry(pair).or_default() += keys;
        }
        self.settled.extend(other.settled);
        self
    }

    /// Adds the figures; `healed` is the time of the last remedy, or zero.
    pub(super) fn report(mut self, calls: &Calls, healed: Nanos, report: &mut Report) {
        let key = |call: &u32| calls.value(calls.key[*call as usize]);
        self.differing.sort_unstable();
        let keys = Value::List(self.differing.iter().take(KEYS).map(key).collect());
        report.figures.insert("differing_keys".to_owned(), keys);
        report
            .figures
            .insert("differing_by_nodes".to_owned(), self.matrix(calls));
        let slowest = self.settled.iter().max_by_key(|(call, settled)| {
            (
                settled.not_before.saturating_sub(settled.changed),
                Reverse(*call),
            )
        });
        if let Some((call, _)) = slowest {
            report.figures.insert("slowest_key".to_owned(), key(call));
            self.add_times("converged_after_last_write", 0, report);
            if healed > 0 {
                self.add_times("converged_after_heal", healed, report);
            }
        }
    }

    fn matrix(&self, calls: &Calls) -> Value {
        let nodes = calls.objects().nodes();
        let name = |node: u16| &*calls.nodes()[usize::from(node)];
        let rows = nodes.iter().filter(|_| nodes.len() > 1).map(|&one| {
            let keys = |other| int(self.pairs.get(&(one, other)).copied().unwrap_or(0));
            let others = nodes.iter().filter(|&&other| other != one);
            (
                name(one),
                Value::map(others.map(|&other| (name(other), keys(other)))),
            )
        });
        Value::map(rows)
    }

    /// The time to converge from the last change of each key, or from `since` if that is later.
    fn add_times(&self, name: &str, since: Nanos, report: &mut Report) {
        let bounds = self.settled.iter().map(|(_, settled)| {
            let took = |until: Nanos| until.saturating_sub(since.max(settled.changed));
            (
                took(settled.not_before) / 1_000,
                took(settled.by).div_ceil(1_000),
            )
        });
        let (lower, upper): (Vec<u64>, Vec<u64>) = bounds.unzip();
        for (bound, mut times) in [("at_least", lower), ("at_most", upper)] {
            for (percentile, time) in summary(&mut times, 0) {
                report.figure(&format!("{name}_{percentile}_{bound}_us"), time);
            }
        }
    }
}
