//! The claims that a standard trial assumed, because the system file states none.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::escape::one_line;
use super::lines::{fold, line};
use super::verdict::RunVerdict;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Assumed {
    claims: Vec<String>,
}

impl Assumed {
    pub(super) fn of(plan: &Scenario) -> Option<Self> {
        let is_assumed =
            plan.policy().is_of_set && plan.system.is(|system| system.claims().is_empty());
        // Every system is held to the others.
        let claims = plan.expect.iter().filter(|(claim, expected)| {
            **expected == Expected::Held
                && **claim != Claim::CONVERGENCE
                && !Claim::is_own(claim.checker())
                && !Claim::is_of_every_run(claim.checker())
        });
        is_assumed.then(|| Self {
            claims: claims.map(|(claim, _)| claim.to_string()).collect(),
        })
    }
}

/// The sentence that these runs or rows assumed their claims, and the line of the system file that states them.
pub(crate) fn notice(runs: &[RunVerdict]) -> Option<(String, String)> {
    let assumed = runs.iter().filter_map(RunVerdict::section::<Assumed>);
    let all = Vec::from_iter(BTreeSet::from_iter(
        assumed.flat_map(|assumed| assumed.claims),
    ));
    let key = format!("promises.claims = {all:?}");
    let sentence = format!(
        "The system file states no claims, so these were assumed: {}. To state them:",
        all.join(", ")
    );
    (!all.is_empty()).then_some((sentence, key))
}

/// The same for a terminal; empty if they assumed nothing.
pub(super) fn text(runs: &[RunVerdict], width: usize) -> String {
    notice(runs).map_or_else(String::new, |(sentence, key)| {
        let sentence = fold(&line("claims", &sentence), width);
        format!("{sentence}  {}\n", one_line(&key))
    })
}
