//! Reports on transaction isolation: which findings to show, and under which headline.

pub(crate) mod documented;
pub(crate) mod levels;
pub(crate) mod text;
pub(crate) mod transactions;

use checkers::{Level, lattice};

use super::verdict::{ClaimVerdict, Finding, RunVerdict};
use super::words::{capital, spaced};
use super::{anomaly, describe};
use crate::databases::Documented;

/// Whether a claim is an isolation level.
pub(crate) fn is_level(claim: &str) -> bool {
    Level::find(claim).is_some()
}

/// The level that the clients requested, in the database's own words.
fn configured_level(verdict: &RunVerdict) -> Option<&str> {
    verdict.environment.configuration.get("isolation")?.as_str()
}

fn documented(verdict: &RunVerdict) -> Option<&'static Documented> {
    Documented::find(&verdict.environment.system, configured_level(verdict)?)
}

/// The finding of the headline: against the documented level, or else against the weakest one. None
/// if a claim that is no isolation level is violated too.
pub(crate) fn lead(verdict: &RunVerdict) -> Option<&Finding> {
    if !verdict.violated().all(|claim| is_level(&claim.claim)) {
        return None;
    }
    let promised =
        documented(verdict).and_then(|documented| Level::find(documented.level.as_ref()?));
    let claim = verdict.violated().min_by_key(|claim| {
        let level = Level::find(&claim.claim);
        (level != promised, level)
    })?;
    Some(original(verdict, verdict.first_finding(claim)?))
}

/// `PostgreSQL 15.20 at repeatable read: write skew (G2-item)`
pub(crate) fn headline(verdict: &RunVerdict) -> Option<String> {
    let finding = lead(verdict)?;
    let (system, title) = (describe::system(verdict), anomaly::title_of(finding));
    Some(match configured_level(verdict) {
        Some(level) => format!("{system} at {}: {title}", level.to_lowercase()),
        None if verdict.environment.system.is_empty() => {
            format!("{} violates {}", capital(&title), spaced(&finding.claim))
        }
        None => format!("{}: {title}", describe::subject(verdict)),
    })
}

/// Whether the makers document the anomalies of a run, with their words.
pub(crate) fn documentation(verdict: &RunVerdict) -> Vec<String> {
    if lead(verdict).is_none() || configured_level(verdict).is_none() {
        return Vec::new();
    }
    let Some(documented) = documented(verdict) else {
        return vec![documented::UNKNOWN.into()];
    };
    let assessment = documented.assess(std::slice::from_ref(verdict));
    vec![assessment, documented.quotation()]
}

/// Whether two findings are one counterexample. The verdict lists a cycle under each name that a
/// level has for it, because `--expect` and fingerprints go by name.
fn is_same(one: &Finding, other: &Finding) -> bool {
    let edges = |finding: &Finding| {
        let edges = finding.cycle.iter();
        let mut edges: Vec<_> = edges.map(|e| (e.from, e.to, e.kind.clone())).collect();
        edges.sort_unstable();
        edges
    };
    (&one.ops, &one.key) == (&other.ops, &other.key)
        && edges(one) == edges(other)
        && (!one.cycle.is_empty() || one.anomaly == other.anomaly)
}

/// All findings with the counterexample of this one, in order.
pub(crate) fn copies<'v>(verdict: &'v RunVerdict, finding: &'v Finding) -> Vec<&'v Finding> {
    if !is_level(&finding.claim) {
        return vec![finding];
    }
    let all = verdict.findings.iter();
    all.filter(|other| is_level(&other.claim) && is_same(other, finding))
        .collect()
}

/// The first of [`copies`]: reports show only this one.
pub(crate) fn original<'v>(verdict: &'v RunVerdict, finding: &'v Finding) -> &'v Finding {
    copies(verdict, finding).first().unwrap_or(&finding)
}

/// Whether one level is strictly stronger than another.
fn implies(level: &str, other: &str) -> bool {
    let weaker = lattice::find(level).map(|level| level.weaker());
    level != other && weaker.iter().flatten().any(|one| one.checker() == other)
}

/// The weakest levels that a counterexample is listed against.
pub(crate) fn violated_by(verdict: &RunVerdict, finding: &Finding) -> String {
    let copies = copies(verdict, finding);
    let claims = verdict.claims.iter();
    let claims = claims.filter(|claim| copies.iter().any(|copy| claim.findings.contains(&copy.id)));
    let all: Vec<&str> = claims.map(|claim| claim.claim.as_str()).collect();
    let mut weakest = all.clone();
    weakest.retain(|level| !all.iter().any(|other| implies(level, other)));
    weakest.join(", ")
}

/// The finding that a summary shows for a claim. A level needs none if a weaker one is violated,
/// unless the headline names it.
pub(crate) fn example<'v>(verdict: &'v RunVerdict, claim: &ClaimVerdict) -> Option<&'v Finding> {
    let finding = original(verdict, verdict.first_finding(claim)?);
    let is_weaker =
        |other: &ClaimVerdict| is_level(&other.claim) && implies(&claim.claim, &other.claim);
    let is_implied = is_level(&claim.claim) && verdict.violated().any(is_weaker);
    (!is_implied || lead(verdict) == Some(finding)).then_some(finding)
}
