//! Judges what an operator's procedures did.

use checkers::calls::Calls;
use checkers::{Anomaly, Report};

use super::Observed;
use super::facts::Facts;
use crate::trial::claim::Claim;

/// None if nothing was compared.
pub(super) fn report(calls: &Calls, observed: &Observed) -> Option<Report> {
    let results = observed
        .seen
        .operations()
        .filter(|all| all.comparisons > 0)?;
    let anomalies = results.breaches.iter().map(|breach| {
        // That places it among the faults.
        let next = calls
            .nemesis()
            .iter()
            .find(|op| op.time / 1_000_000 >= breach.at_ms);
        Anomaly {
            name: serde_json::json!(breach.anomaly)
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            key: None,
            ops: Vec::from_iter(next.map(|op| op.index)),
            because: breach.because.clone(),
            cycle: Vec::new(),
        }
    });
    let mut report = super::own::report(Claim::PROCEDURES, anomalies.collect(), None);
    report.figure("comparisons", results.comparisons);
    Some(report)
}

/// That a procedure or an upgrade did not take effect.
pub(super) fn untested(facts: &Facts<'_>) -> Option<String> {
    let seen = facts.seen()?;
    seen.operations().and_then(|all| all.untested.clone()).or_else(|| {
        let (node, builds) = seen.builds.first_key_value()?;
        (facts.plan.upgrades() && seen.builds.values().all(|all| all.len() < 2)).then(|| {
            let ran = builds.first().map_or("an unknown version".to_owned(), ToString::to_string);
            format!("the upgrade changed nothing: {node} ran only {ran}; make the start use the option, and the step version ask the server")
        })
    })
}
