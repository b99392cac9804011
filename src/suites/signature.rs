//! What tells findings apart, and how often one comes again.

use std::fmt;

use crate::report::bugs::Bug;
use crate::report::verdict::word::Word;
use crate::report::verdict::{Finding, RunVerdict};
use crate::trial::claim::{Claim, Expected};

/// Two rates differ if chance explains that less often.
pub(crate) const SIGNIFICANT: f64 = 0.05;

/// What a repeat must show to count as the same bug. A smaller trial may reach it by other faults, so these are no part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Signature {
    pub claim: Claim,
    pub anomaly: String,
    /// Of a crash, the words of its fatal line. Of an assertion or an invariant, its name.
    pub line: Option<String>,
    /// It is about recovery or convergence. Without a proof it is undecided until a repeat shows it too.
    pub is_suspect: bool,
    /// Whether it failed its run. A violation that the system file allows is then not the same.
    counts: bool,
    /// The fingerprints of the other bugs of its campaign, which may violate the same claim.
    pub others: Vec<String>,
}

impl Signature {
    fn of_finding(verdict: &RunVerdict, claim: Claim, finding: &Finding) -> Self {
        Self {
            claim,
            anomaly: finding.anomaly.clone(),
            line: finding.cause().filter(|line| !line.is_empty()),
            is_suspect: false,
            counts: verdict.has_symptoms() && verdict.worst_symptom() == Word::Violated,
            others: Vec::new(),
        }
    }

    pub(crate) fn of_bug(verdict: &RunVerdict, bug: &Bug) -> Option<Self> {
        let finding = verdict.finding(bug.findings.first()?)?;
        Some(Self::of_finding(
            verdict,
            finding.claim.parse().ok()?,
            finding,
        ))
    }

    /// Returns that of the bug which the trial file with this name, in the directory of the run, is to show.
    pub(crate) fn of_trial(verdict: &RunVerdict, name: &str) -> Option<Self> {
        let mut bugs = verdict.failing_bugs().into_iter();
        let own = bugs.find(|bug| bug.causes.trial.as_deref() == Some(name));
        own.map_or_else(|| Self::of_run(verdict), |bug| Self::of_bug(verdict, &bug))
    }

    /// Those of the violated claims, causes before their symptoms.
    pub(crate) fn all(verdict: &RunVerdict) -> Vec<Self> {
        Self::all_but(verdict, &[])
    }

    fn all_but(verdict: &RunVerdict, fingerprints: &[String]) -> Vec<Self> {
        let mut bugs = verdict.bugs();
        bugs.retain(|bug| fingerprints.contains(&bug.fingerprint));
        let findings = verdict.claims.iter().flat_map(|of| {
            let ids = of.findings.iter();
            ids.filter(|id| bugs.iter().all(|bug| !bug.findings.contains(id)))
                .filter_map(|id| Some((of.claim.parse().ok()?, verdict.finding(id)?)))
        });
        let mut findings = Vec::from_iter(findings);
        findings.dedup_by_key(|(claim, one)| (*claim, one.anomaly.clone(), one.cause()));
        let all = findings.into_iter();
        let mut all = Vec::from_iter(all.map(|(claim, one)| Self::of_finding(verdict, claim, one)));
        all.sort_by_key(|one| {
            (
                one.claim != Claim::NO_CRASH,
                one.claim != Claim::NO_LOST_WRITES,
                one.claim == Claim::RECOVERS,
            )
        });
        all.dedup();
        all
    }

    /// Replicas that differ in the end, and nodes that did not recover, whether or not a claim is violated.
    fn suspects(verdict: &RunVerdict) -> impl Iterator<Item = Self> {
        let is_down = verdict
            .claim(Claim::RECOVERS)
            .is_some_and(|of| !of.findings.is_empty());
        let all = [
            (
                is_down
                    || verdict.unrecovered().is_some()
                    || verdict
                        .outcome()
                        .symptoms
                        .iter()
                        .any(|one| one.claim == Claim::RECOVERS),
                Claim::RECOVERS,
                "no-recovery",
            ),
            (
                verdict.differing().is_some() || verdict.recovery.equal == Some(false),
                Claim::CONVERGENCE,
                "divergence",
            ),
        ];
        let is_whole = verdict.is_judged() && !verdict.cut_short;
        let seen = all
            .into_iter()
            .filter(move |(is_seen, ..)| *is_seen && is_whole);
        seen.map(|(_, claim, anomaly)| Self {
            claim,
            anomaly: anomaly.to_owned(),
            line: None,
            is_suspect: true,
            counts: false,
            others: Vec::new(),
        })
    }

    /// What a run that failed is best known by.
    pub(crate) fn of_run(verdict: &RunVerdict) -> Option<Self> {
        let told = verdict.violations().0;
        let mut all = Self::all(verdict);
        all.retain(|one| {
            told.iter().any(|of| of.claim == one.claim)
                || verdict
                    .claim(one.claim)
                    .is_some_and(|of| of.expected == Some(Expected::Violated))
        });
        all.into_iter()
            .chain(Self::suspects(verdict).filter(|_| verdict.has_symptoms()))
            .next()
    }

    /// Another workload or seed may give the same bug another anomaly's name.
    pub(crate) fn is_shown_by(&self, verdict: &RunVerdict) -> bool {
        let suspects = Self::suspects(verdict).filter(|_| self.is_suspect);
        let mut others = Self::all_but(verdict, &self.others)
            .into_iter()
            .chain(suspects);
        let is_allowed = verdict.has_symptoms() && verdict.worst_symptom() != Word::Violated;
        !(self.counts && is_allowed)
            && others.any(|other| (other.claim, &other.line) == (self.claim, &self.line))
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} violates {}", self.anomaly, self.claim)?;
        self.line.iter().try_for_each(|line| write!(f, ": {line}"))
    }
}

/// Of the runs that could have shown a finding, how many did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rate {
    pub shown: u32,
    pub runs: u32,
}

impl Rate {
    pub(crate) fn add(&mut self, shown: Option<bool>) {
        self.shown += u32::from(shown == Some(true));
        self.runs += u32::from(shown.is_some());
    }

    /// This many runs miss a finding of this rate about once in seven. The run that found it counts, too.
    pub(crate) fn attempts(self) -> u32 {
        (2 * (self.runs + 1)).div_ceil(self.shown + 1)
    }

    /// The p-value of Fisher's exact test, one-sided, for this rate being above the other.
    pub(crate) fn fisher(self, other: Self) -> f64 {
        let choose = |n: u32, k: u32| {
            (0..k)
                .map(|i| f64::from(n.saturating_sub(i)) / f64::from(i + 1))
                .product::<f64>()
        };
        let shown = self.shown + other.shown;
        let tail: f64 = (self.shown..=shown)
            .map(|here| choose(self.runs, here) * choose(other.runs, shown - here))
            .sum();
        tail / choose(self.runs + other.runs, shown)
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.shown, self.runs)
    }
}

#[cfg(test)]
mod tests {
    use super::Rate;

    #[test]
    fn fisher_gives_the_values_of_the_tea_tasting() {
        for (here, there, p) in [
            (4, 0, 1.0 / 70.0),
            (3, 1, 17.0 / 70.0),
            (0, 0, 1.0),
            (0, 4, 1.0),
        ] {
            assert!(
                (Rate {
                    shown: here,
                    runs: 4
                }
                .fisher(Rate {
                    shown: there,
                    runs: 4
                }) - p)
                    .abs()
                    < 1e-9
            );
        }
    }
}
