//! The raw responses to the operations of findings.

use std::collections::BTreeMap;
use std::path::Path;

use checkers::calls::Calls;

use super::CANDIDATES;
use super::shape::Shape;
use crate::report::recorded::Recorded;
use crate::report::verdict::RunVerdict;
use crate::store::{self, StoreError};
use crate::systems::notebook::{Notebook, RESPONSES, Response};

pub(crate) fn write_to(
    directory: &Path,
    verdict: &RunVerdict,
    calls: &Calls,
    notebook: &Notebook,
) -> Result<(), StoreError> {
    let ids = verdict
        .claims
        .iter()
        .flat_map(|claim| claim.findings.iter().take(CANDIDATES));
    let shown = ids
        .filter_map(|id| verdict.finding(id))
        .flat_map(|finding| Shape::of(calls, finding).calls());
    let all = BTreeMap::from_iter(shown.filter_map(|call| {
        let (invocation, completion) = calls.ops(call);
        Some((
            invocation.index,
            notebook.response(&invocation, &completion?)?,
        ))
    }));
    match all.is_empty() {
        true => Ok(()),
        false => store::write_json(&directory.join(RESPONSES), &all),
    }
}

pub(super) fn read(run: &Recorded) -> BTreeMap<usize, Response> {
    run.json(RESPONSES)
}
