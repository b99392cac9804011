//! Bugs: the groups of findings that have one fingerprint in every trial and with every seed.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::account::responses::Responses;
use super::causes::Causes;
use super::verdict::{Finding, RunVerdict};
use super::windows::is_fault;
use crate::hosts::fatal;
use crate::nemesis::effects::Kind;
use crate::trial::claim::Claim;

/// This is `figures.bugs` of a verdict with findings.
#[derive(Serialize, Deserialize)]
pub(super) struct Bugs {
    pub all: Vec<Bug>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bug {
    /// It has twelve hexadecimal digits.
    pub fingerprint: String,
    pub symptom: String,
    /// What the accused node had just been through, as in "after a restart".
    pub circumstance: Option<String>,
    /// The fatal line of a crash, the message of an assertion, or the name of an invariant.
    pub line: Option<String>,
    /// The ids of its findings in this run. The first one says most.
    pub findings: Vec<String>,
    #[serde(default, skip_serializing_if = "crate::settings::is_default")]
    pub causes: Causes,
}

impl Finding {
    /// Returns the lines of the node's log that the proof of a crash quotes. Each step but the last has one.
    pub(super) fn quoted(&self) -> Vec<&str> {
        let steps = self.argument.iter().rev().skip(1).rev();
        Vec::from_iter(steps.filter_map(|step| Some(step.split_once(": ")?.1)))
    }

    /// The fatal line of a crash, the message of an assertion, or the name of an invariant.
    pub(crate) fn cause(&self) -> Option<String> {
        let key = self.key.as_deref()?.trim_matches('"');
        if self.claim == Claim::NO_CRASH {
            return Some(fatal::cause(&self.quoted(), key));
        }
        (self.claim == Claim::ASSERTIONS || self.claim == Claim::INVARIANTS).then(|| key.to_owned())
    }
}

impl Bug {
    /// Returns the bug of one finding. Without a `symptom` the finding's anomaly is that. A line names the bug by itself.
    pub(super) fn of(finding: &Finding, symptom: Option<&str>, circumstance: Option<&str>) -> Self {
        let line = finding.cause().filter(|line| !line.is_empty());
        let circumstance = circumstance.filter(|_| line.is_none());
        let fingerprint = match &line {
            Some(line) => hash([&*finding.claim, &finding.anomaly, line]),
            None => hash([
                symptom.unwrap_or(&finding.anomaly),
                circumstance.unwrap_or_default(),
            ]),
        };
        Self {
            fingerprint,
            symptom: symptom.map_or_else(|| super::anomaly::title_of(finding), str::to_owned),
            circumstance: circumstance.map(str::to_owned),
            line,
            findings: vec![finding.id.clone()],
            causes: Causes::default(),
        }
    }

    /// Returns its name, as in "stale read after a restart" or "crash: panic bad record".
    pub(crate) fn name(&self) -> String {
        match (&self.line, &self.circumstance) {
            (Some(line), _) => format!("{}: {line}", self.symptom),
            (None, Some(circumstance)) => format!("{} {circumstance}", self.symptom),
            (None, None) => self.symptom.clone(),
        }
    }
}

impl RunVerdict {
    /// Sorts the findings into bugs.
    pub(crate) fn note_bugs(&mut self, calls: &Calls, responses: &Responses) {
        if !self.findings.is_empty() {
            self.add_section(Some(Bugs {
                all: super::account::bugs(self, calls, responses),
            }));
        }
    }

    /// Returns its bugs, the gravest first. If its history was not read, they go only by the anomaly and the line.
    pub(crate) fn bugs(&self) -> Vec<Bug> {
        if let Some(Bugs { all }) = self.section() {
            return all;
        }
        let mut all = Vec::<Bug>::new();
        for own in self
            .findings
            .iter()
            .map(|finding| Bug::of(finding, None, None))
        {
            match all
                .iter_mut()
                .find(|bug| bug.fingerprint == own.fingerprint)
            {
                Some(bug) => bug.findings.extend(own.findings),
                None => all.push(own),
            }
        }
        all
    }

    /// Returns the bugs that the run is about, without the findings that its trial allows.
    pub(crate) fn failing_bugs(&self) -> Vec<Bug> {
        let (mut all, told) = (self.bugs(), self.violations().0);
        for bug in &mut all {
            let is_told = |one: &Finding| told.iter().any(|claim| claim.claim == one.claim);
            bug.findings
                .retain(|id| self.finding(id).is_some_and(is_told));
        }
        all.retain(|bug| !bug.findings.is_empty());
        // A stored run of 0.5.0 has one set of causes.
        if all.iter().all(|bug| bug.causes == Causes::default())
            && let Some(first) = all.first_mut()
        {
            first.causes = self.causes();
        }
        all
    }

    /// Returns the bugs that a summary reports for this run, which may be those of its [control](Self::failed_control).
    pub(crate) fn proven_bugs(&self) -> Vec<Bug> {
        (self.failed_control().as_ref().unwrap_or(self)).failing_bugs()
    }

    /// Notes what repeats have measured of the bug with this fingerprint.
    pub(crate) fn note_causes_of(&mut self, fingerprint: &str, causes: &Causes) {
        let (mut all, failing) = (self.bugs(), self.failing_bugs());
        for bug in all.iter_mut().filter(|bug| bug.fingerprint == fingerprint) {
            bug.causes = causes.clone();
        }
        self.add_section(Some(Bugs { all }));
        if failing
            .first()
            .is_some_and(|bug| bug.fingerprint == fingerprint)
        {
            self.note_causes(causes.clone());
            if let Some((command, name)) = self.reproduce.get_mut(1).zip(causes.trial.as_ref()) {
                command.replace_range(command.rfind('/').map_or(0, |at| at + 1).., name);
            }
        }
    }

    /// Returns the fingerprints that 0.4.0 and 0.5.0 gave a finding, since stored lists of known findings have them.
    /// They depend on the workload, the mode, and the faults or the name of the trial.
    pub(super) fn earlier_fingerprints(&self, finding: &Finding, workload: &str) -> [String; 2] {
        let mode = self.label.as_ref().map_or("", |label| &label.mode);
        let with = |faults: &BTreeSet<&str>| {
            hash(
                [&finding.claim, &finding.anomaly, workload, mode]
                    .into_iter()
                    .chain(faults.iter().copied()),
            )
        };
        let injected = BTreeSet::from_iter(
            self.faults
                .iter()
                .map(|fault| &*fault.fault)
                .filter(|fault| is_fault(fault)),
        );
        let has = |kind: Kind| injected.contains(kind.row().name);
        let planned = if has(Kind::Rounds) {
            with(&[Kind::Rounds.row().name].into())
        } else if has(Kind::Crashes) || has(Kind::Operations) {
            with(&[&*self.name].into())
        } else {
            with(&injected)
        };
        let newer = match finding.cause().as_deref() {
            None => planned,
            Some("") => hash(["silent", &planned]),
            Some(line) => hash([&*finding.claim, &finding.anomaly, line]),
        };
        [with(&injected), newer]
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_circumstance_makes_a_difference_and_the_claim_and_the_key_do_not() {
        let print = |claim: &str, key: &str, circumstance| {
            let finding = Finding {
                claim: claim.into(),
                key: Some(key.into()),
                ..Finding::default()
            };
            Bug::of(&finding, Some("stale read"), Some(circumstance)).fingerprint
        };
        let first = print("linearizable", "r1", "after a restart");
        assert_eq!(first, print("no-stale-reads", "r2", "after a restart"));
        assert_ne!(first, print("linearizable", "r1", "under a wrong clock"));
    }
}
