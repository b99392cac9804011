//! Fingerprints, by which findings of different runs are compared.
//!
//! A crash, an assertion and an invariant name their bug. An anomaly in the data does not, so its workload, mode and kinds of
//! faults stand in for that.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};

use super::verdict::{Finding, RunVerdict};
use super::windows::is_fault;
use crate::hosts::fatal;
use crate::nemesis::effects::Kind as Fault;
use crate::trial::claim::Claim;

impl Finding {
    /// The fatal line of a crash, the message of an assertion, or the name of an invariant.
    pub(crate) fn cause(&self) -> Option<String> {
        let key = self.key.as_deref()?.trim_matches('"');
        if self.claim == Claim::NO_CRASH {
            // Each step but the last quotes a line of the node's log.
            let quoted = self.argument.split_last()?.1.iter();
            let lines = Vec::from_iter(quoted.filter_map(|step| Some(step.split_once(": ")?.1)));
            return Some(fatal::cause(&lines, key));
        }
        (self.claim == Claim::ASSERTIONS || self.claim == Claim::INVARIANTS).then(|| key.to_owned())
    }

    /// Its anomaly, with the cause if it has one.
    pub(crate) fn bug(&self) -> String {
        match self.cause() {
            Some(cause) => format!("{}: {cause}", self.anomaly),
            None => self.anomaly.clone(),
        }
    }
}

/// The fingerprint of a finding: twelve hexadecimal digits.
fn of(verdict: &RunVerdict, finding: &Finding, workload: &str) -> String {
    let of_trial = || of_circumstances(verdict, finding, workload, planned(verdict));
    match finding.cause().as_deref() {
        None => of_trial(),
        Some("") => hash(["silent", &of_trial()]),
        Some(cause) => hash([&finding.claim, &finding.anomaly, cause]),
    }
}

/// Up to 0.4.0 every finding had this one.
fn broad(verdict: &RunVerdict, finding: &Finding, workload: &str) -> String {
    of_circumstances(verdict, finding, workload, injected(verdict))
}

fn injected(verdict: &RunVerdict) -> BTreeSet<&str> {
    let all = verdict.faults.iter().map(|fault| fault.fault.as_str());
    all.filter(|fault| is_fault(fault)).collect()
}

/// Some faults draw others, anew with each seed. The name of the trial stands for those; all clusters with rounds are alike.
fn planned(verdict: &RunVerdict) -> BTreeSet<&str> {
    let all = injected(verdict);
    let has = |kind: Fault| all.contains(kind.row().name);
    if has(Fault::Rounds) {
        [Fault::Rounds.row().name].into()
    } else if has(Fault::Crashes) || has(Fault::Operations) {
        [verdict.name.as_str()].into()
    } else {
        all
    }
}

fn of_circumstances(
    verdict: &RunVerdict,
    finding: &Finding,
    workload: &str,
    faults: BTreeSet<&str>,
) -> String {
    let mode = verdict.label.as_ref().map_or("", |label| &label.mode);
    hash(
        [&finding.claim, &finding.anomaly, workload, mode]
            .into_iter()
            .chain(faults),
    )
}

fn hash<'p>(parts: impl IntoIterator<Item = &'p str>) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        // Lengths keep parts apart.
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hex::encode(&hash.finalize()[..6])
}

/// Findings with the same fingerprint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Kind {
    /// The first of them.
    pub first: String,
    /// The claim that they refute.
    pub claim: String,
    /// Their anomaly.
    pub anomaly: String,
    /// See [`Finding::bug`].
    pub bug: String,
    /// The fingerprint that they share with other causes.
    pub broad: String,
    /// How many there are.
    pub count: usize,
}

/// The findings of a run by fingerprint.
pub(crate) fn kinds(verdict: &RunVerdict, workload: &str) -> BTreeMap<String, Kind> {
    let mut kinds: BTreeMap<String, Kind> = BTreeMap::new();
    let mut of_names: BTreeMap<(&str, String), String> = BTreeMap::new();
    for finding in &verdict.findings {
        let names = (finding.claim.as_str(), finding.bug());
        let print = of_names
            .entry(names)
            .or_insert_with(|| of(verdict, finding, workload));
        let kind = kinds.entry(print.clone()).or_insert_with(|| Kind {
            first: finding.id.clone(),
            claim: finding.claim.clone(),
            anomaly: finding.anomaly.clone(),
            bug: finding.bug(),
            broad: broad(verdict, finding, workload),
            count: 0,
        });
        kind.count += 1;
    }
    kinds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drawn_faults_make_no_difference() {
        let print = |name: &str, faults: &[&str]| {
            let mut verdict = RunVerdict {
                name: name.into(),
                ..RunVerdict::default()
            };
            for fault in faults {
                verdict.faults.push(Default::default());
                verdict.faults.last_mut().unwrap().fault = (*fault).into();
            }
            of(&verdict, &Finding::default(), "register")
        };
        for drawing in ["rounds", "crashes", "operations"] {
            assert_eq!(
                print("a", &[drawing, "kill"]),
                print("a", &[drawing, "partition", "stop"])
            );
        }
        assert_ne!(
            print("backups", &["operations"]),
            print("actions", &["operations"])
        );
        assert_ne!(print("a", &["kill"]), print("a", &["partition"]));
    }

    #[test]
    fn the_claim_makes_a_difference_and_the_key_does_not() {
        let verdict = RunVerdict::default();
        let finding = |claim: &str, key: &str| Finding {
            claim: claim.into(),
            anomaly: "stale-read".into(),
            key: Some(key.into()),
            ..Finding::default()
        };
        let print = |claim: &str, key: &str| of(&verdict, &finding(claim, key), "mixed");
        assert_eq!(print("linearizable", "r1"), print("linearizable", "r2"));
        assert_ne!(print("linearizable", "r1"), print("no-stale-reads", "r1"));
        assert_eq!(print("linearizable", "r1").len(), 12);
    }
}
