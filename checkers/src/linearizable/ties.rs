//! Operations of one process keep their order, even if one ends at the time at which the next begins.
//!
//! Those of different processes are concurrent at equal times. Both together are no order of intervals,
//! which the fast algorithms need. So the history is checked with less order, where a violation stands;
//! then with more, where a pass stands; and only then by a search that follows each process.

use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::history::{Call, Process, Value};
use crate::model::{Model, Object};
use crate::{Budget, Checker, Guarantee, Report, Sessions, Verdict};

/// `check` is told whether it must use [`InOrder`].
pub(crate) fn judge(
    calls: &Calls,
    budget: &Budget,
    check: impl Fn(&Calls, bool) -> Report,
) -> Report {
    let report = check(calls, false);
    let stricter = (report.verdict == Verdict::Held)
        .then(|| calls.without_ties())
        .flatten();
    if budget.is_spent() && stricter.is_some() {
        return Report::undecided(&report.checker, crate::budget::SPENT);
    }
    if stricter.is_none_or(|stricter| check(&stricter, false).verdict == Verdict::Held) {
        return report;
    }
    check(calls, true)
}

/// With ties, keys are not independent. A violation across registers is one of sequential consistency.
pub(super) fn across_keys(report: Report, calls: &Calls, budget: &Budget) -> Report {
    let sequential = (report.verdict == Verdict::Held)
        .then(|| Sessions::of(Guarantee::Sequential).judge(calls, budget));
    match sequential {
        Some(Report {
            verdict: verdict @ Verdict::Violated,
            anomalies,
            ..
        }) => Report {
            verdict,
            anomalies,
            ..report
        },
        _ => report,
    }
}

/// A model in which no operation can follow a later one of its process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct InOrder<M>(M, BTreeMap<Process, usize>);

impl<M> InOrder<M> {
    pub(crate) fn new(model: M) -> Self {
        Self(model, BTreeMap::new())
    }
}

impl<M: Model> Model for InOrder<M> {
    type Call = (Process, usize, M::Call);

    fn decode(call: &Call<'_>) -> Result<Option<Self::Call>, String> {
        Ok(M::decode(call)?.map(|decoded| (call.invoke.process, call.invoke.index, decoded)))
    }

    fn step(&self, (process, index, call): &Self::Call) -> Option<Self> {
        let mut next = Self(self.0.step(call)?, self.1.clone());
        (next.1.insert(*process, *index) < Some(*index)).then_some(next)
    }

    fn holding(&self, value: &Value) -> Self {
        Self::new(self.0.holding(value))
    }

    fn shown(&self) -> String {
        self.0.shown()
    }

    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes() + 192 + 32 * self.1.len()
    }

    fn objects(call: &Call<'_>) -> Vec<Object> {
        M::objects(call)
    }

    fn useful(calls: &[(&Self::Call, bool)]) -> Vec<bool> {
        let inner: Vec<_> = calls
            .iter()
            .map(|(call, required)| (&call.2, *required))
            .collect();
        M::useful(&inner)
            .into_iter()
            .zip(inner)
            .map(|(useful, (call, _))| useful && !M::observes(call))
            .collect()
    }
}
