//! Each crash point, and what came of it.

use super::markup::{Markup, code, table, text};
use crate::report::crashes::coverage;
use crate::report::verdict::RunVerdict;

/// None if no run had one.
pub(super) fn points_table(runs: &[RunVerdict]) -> Option<Markup> {
    let all = coverage(runs).filter(|all| !all.points.is_empty())?;
    let exposures = Vec::from_iter(runs.iter().map(|run| (run, run.exposure())));
    let mut rows = Vec::from_iter(all.points.iter().map(|point| {
        let hits = Vec::from_iter(exposures.iter().filter(|(_, exposure)| {
            exposure
                .coverage
                .as_ref()
                .is_some_and(|own| own.hit.contains(point))
        }));
        let results =
            hits.iter().map(
                |(run, _)| match run.word().passes() && !run.has_symptoms() {
                    false => (1, "hit in a trial that did not hold"),
                    true => (3, "survived"),
                },
            );
        let trials = hits.iter().map(|(run, _)| run.short_name());
        (
            results.min().unwrap_or((2, "not hit")),
            point,
            Vec::from_iter(trials).join(", "),
        )
    }));
    rows.sort();
    let rows = rows
        .into_iter()
        .map(|((_, result), point, trials)| vec![code(point.clone()), text(result), text(trials)]);
    Some(table("Crash points", "Point|Result|Hit in", rows))
}
