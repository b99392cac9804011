//! The result of `schism levels`: the runs at each configured level, taken together.

use std::collections::{BTreeMap, BTreeSet};

use checkers::lattice::{Standing, find};
use checkers::{Level, Report, Verdict};

use crate::databases::Documented;
use crate::report::verdict::{Finding, RunVerdict, Status};
use crate::report::words::many;
use crate::report::{anomaly, describe};

/// The name of the trial of a system at a level.
pub(crate) fn trial_name(system: &str, level: &str) -> String {
    let name = format!("{system}-{}", level.replace([' ', '_'], "-").to_lowercase());
    name.trim_end_matches('-').to_owned()
}

/// Whether these are the runs of one `schism levels`.
pub(crate) fn is_campaign(runs: &[RunVerdict]) -> bool {
    // A standard trial may have transactions beside its other workloads.
    if runs
        .iter()
        .any(|run| run.section::<crate::report::checklist::Aims>().is_some())
    {
        return false;
    }

    // The page finds the directory of a run by its name and seed.
    let mut seen = BTreeSet::new();
    let has_level = |run: &RunVerdict| run.claims.iter().any(|claim| super::is_level(&claim.claim));
    // The standard trials are named alike, but have other workloads, and faults.
    let is_like_levels = |run: &RunVerdict| {
        (has_level(run) || run.claims.is_empty())
            && run.faults.iter().all(|fault| fault.fault == "heal")
    };
    runs.iter().any(has_level)
        && runs.iter().all(is_like_levels)
        && runs.iter().all(|run| {
            let level = run.label.as_ref().map_or("", |label| &label.fault);
            run.name == trial_name(&runs[0].environment.system, level)
                && seen.insert((&run.name, run.seed))
        })
}

/// The database and its version.
pub(crate) fn system(runs: &[RunVerdict]) -> String {
    match runs.iter().find(|run| run.environment.version.is_some()) {
        Some(run) => describe::system(run),
        None => runs
            .first()
            .map(|run| run.environment.system.clone())
            .unwrap_or_default(),
    }
}

/// `3 runs at each level`
pub(crate) fn extent(runs: &[RunVerdict]) -> String {
    let seeds: BTreeSet<u64> = runs.iter().map(|run| run.seed).collect();
    format!("{} at each level", many(seeds.len(), "run"))
}

/// The anomalies of the runs, those that violate weaker levels first. A session-order or real-time
/// cycle is omitted where the run also has the plain cycle, which says more.
pub(crate) fn anomalies(runs: &[RunVerdict]) -> Vec<&str> {
    let findings = runs.iter().flat_map(|run| {
        run.findings.iter().filter(|finding| {
            let base = anomaly::split_order(&finding.anomaly);
            base.is_none_or(|(base, _)| run.findings.iter().all(|other| other.anomaly != base))
        })
    });
    let mut findings: Vec<&Finding> = findings.collect();
    findings.sort_by_key(|finding| Level::find(&finding.claim));
    let mut seen = BTreeSet::new();
    let names = findings.into_iter().map(|finding| finding.anomaly.as_str());
    names.filter(|name| seen.insert(*name)).collect()
}

/// The runs at one configured level; there is at least one.
pub(crate) struct Tested<'v> {
    pub(crate) runs: &'v [RunVerdict],
}

impl<'v> Tested<'v> {
    pub(crate) fn all(runs: &'v [RunVerdict]) -> Vec<Self> {
        let levels = runs.chunk_by(|one, other| one.name == other.name);
        levels.map(|runs| Self { runs }).collect()
    }

    pub(crate) fn name(&self) -> &'v str {
        let label = self.runs[0].label.as_ref();
        label.map_or("its only level", |label| &label.fault)
    }

    /// Why one of the runs proves nothing.
    pub(crate) fn why_not_valid(&self) -> Option<&'v str> {
        let invalid = [Status::NotValid, Status::NothingToCheck, Status::Unknown];
        let run = self.runs.iter().find(|run| invalid.contains(&run.status))?;
        Some(run.why.as_deref().unwrap_or("it has no verdict"))
    }

    /// The strongest levels that held in all runs, and the weakest that one of them violated.
    pub(crate) fn standing(&self) -> Standing {
        let mut worst: BTreeMap<&str, Verdict> = BTreeMap::new();
        for claim in self.runs.iter().flat_map(|run| &run.claims) {
            let verdict = worst.entry(&claim.claim).or_insert(Verdict::Held);
            *verdict = claim.verdict.max(*verdict);
        }
        let reports = worst.into_iter().filter_map(|(claim, verdict)| {
            let level = find(claim)?;
            Some(Report::new(level.checker(), verdict))
        });
        Standing::of(&reports.collect::<Vec<_>>())
    }

    /// The runs that show an anomaly, each with an example.
    pub(crate) fn examples(&self, anomaly: &str) -> Vec<(&'v RunVerdict, &'v Finding)> {
        let example = |run: &'v RunVerdict| {
            Some((
                run,
                run.findings
                    .iter()
                    .find(|finding| finding.anomaly == anomaly)?,
            ))
        };
        self.runs.iter().filter_map(example).collect()
    }

    pub(crate) fn documented(&self) -> Option<&'static Documented> {
        Documented::find(&self.runs[0].environment.system, self.name())
    }
}
