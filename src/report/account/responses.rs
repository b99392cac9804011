//! The raw responses to the operations of findings.

use std::collections::BTreeMap;

use checkers::calls::Calls;

use super::grouping::EXAMINED;
use super::shape::Shape;
use crate::report::recorded::Recorded;
use crate::report::verdict::RunVerdict;
use crate::systems::notebook::{Notebook, RESPONSES, Response};

/// The responses, by the index of their invocations. They name the node that was asked where the history does not.
pub(crate) type Responses = BTreeMap<usize, Response>;

pub(crate) fn of(verdict: &RunVerdict, calls: &Calls, notebook: &Notebook) -> Responses {
    let ids = verdict
        .claims
        .iter()
        .flat_map(|claim| claim.findings.iter().take(EXAMINED));
    let shown = ids
        .filter_map(|id| verdict.finding(id))
        .flat_map(|finding| Shape::of(calls, finding).calls());
    BTreeMap::from_iter(shown.filter_map(|call| {
        let (invocation, completion) = calls.ops(call);
        Some((
            invocation.index,
            notebook.response(&invocation, &completion?)?,
        ))
    }))
}

pub(crate) fn read(run: &Recorded) -> Responses {
    run.json(RESPONSES)
}
