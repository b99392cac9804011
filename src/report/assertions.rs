//! The assertions inside the servers that no run has reached. They change no verdict.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;
use crate::trial::evidence::Observed;

const NAMED: usize = 10;

/// Whether each was reached, by message. It is `figures.reached` of the verdict.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Reached(BTreeMap<String, bool>);

impl Reached {
    pub(super) fn of(calls: &Calls) -> Option<Self> {
        let all = Some(Observed::of(calls)?.own.assertions).filter(|all| !all.is_empty())?;
        Some(Self(
            all.into_iter()
                .map(|(message, one)| (message, one.is_reached))
                .collect(),
        ))
    }
}

/// A sentence with those that none of these runs has reached.
pub(super) fn unreached<'r>(runs: impl IntoIterator<Item = &'r RunVerdict>) -> Option<String> {
    let mut by_state = [BTreeSet::new(), BTreeSet::new()];
    for (message, is_reached) in runs
        .into_iter()
        .filter_map(RunVerdict::section::<Reached>)
        .flat_map(|all| all.0)
    {
        by_state[usize::from(is_reached)].insert(format!("{message:?}"));
    }
    let mut all = by_state[0].difference(&by_state[1]).cloned();
    let mut named = Vec::from_iter(all.by_ref().take(NAMED));
    named.extend(
        Some(all.count())
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more")),
    );
    (!named.is_empty()).then(|| format!("Assertions not reached: {}.", named.join(", ")))
}
