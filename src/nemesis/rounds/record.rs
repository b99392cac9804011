//! What the rounds of a run leave in its history. Evidence and reports read it, so its format is stored data.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Condition, Fault, Moment, Round};
use crate::hosts::agent::files::{Hit, Side};

/// One crash in a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Crash {
    /// That of its kill or power loss in the history.
    pub fault_id: usize,
    pub node: String,
    pub was_leader: bool,
    pub by: Fault,
    #[serde(serialize_with = "Moment::as_during")]
    pub during: Moment,
    /// None if it came to no point in time, and crashed where it was.
    pub at: Option<Hit>,
    /// Whether the first start after it failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub broke_start: bool,
}

impl Crash {
    /// Returns the name of its point in the coverage.
    pub(crate) fn covered(&self) -> Option<String> {
        Some(super::points::name(
            self.during,
            &self.at.as_ref()?.point,
            1,
        ))
    }

    /// Its point, as a trial names it.
    pub(crate) fn point(&self) -> Option<String> {
        let Hit { side, point, .. } = self.at.as_ref()?;
        Some(format!("{} {point}", serde_json::json!(side).as_str()?))
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, harm) = (
            &self.node,
            if self.by == Fault::Kill {
                "was killed"
            } else {
                "lost power"
            },
        );
        let Some(Hit {
            side,
            point,
            neighbour,
            ..
        }) = &self.at
        else {
            return write!(f, "{node} {harm}");
        };
        match (side, neighbour) {
            _ if self.by == Fault::DiskError => write!(f, "{node} got an I/O error from `{point}`"),
            (Side::Before, Some(last)) => write!(f, "{node} {harm} between `{last}` and `{point}`"),
            (Side::After, Some(next)) => write!(f, "{node} {harm} between `{point}` and `{next}`"),
            (Side::Before, None) => write!(f, "{node} {harm} before `{point}`"),
            (Side::After, None) => write!(f, "{node} {harm} after `{point}`"),
        }?;
        f.write_str(match self.during {
            Moment::Start => " while it started",
            Moment::CatchUp => " while it caught up",
            Moment::Election | Moment::Vote => " during an election",
            Moment::TornWrite => " in a write across two blocks",
            _ => "",
        })
    }
}

/// What crashes have covered, in one run or in several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Coverage {
    /// The points that servers came to in the moments of the fault, and those that were hit.
    pub points: BTreeSet<String>,
    pub hit: BTreeSet<String>,
    #[serde(rename = "episodes")]
    pub rounds: usize,
    /// The rounds after which writes were acknowledged by a quorum that needed the victim.
    pub through_victim: usize,
    /// The files that a power loss leaves alone, and other limits of what was tested.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub limits: BTreeSet<String>,
    /// Whether a running server created, renamed or removed a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces_files: Option<bool>,
    /// Whether the budget ended the rounds.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacked_time: bool,
    /// How many elections were cut as intended, if that was tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub elections: Option<usize>,
}

impl Coverage {
    /// Whether it aimed at files, and no server changed one.
    pub(crate) fn saw_no_files(&self) -> bool {
        self.points.is_empty() && self.elections.is_none()
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.points.extend(other.points);
        self.hit.extend(other.hit);
        self.limits.extend(other.limits);
        self.replaces_files = self.replaces_files.max(other.replaces_files);
        self.lacked_time |= other.lacked_time;
        self.elections = self
            .elections
            .into_iter()
            .chain(other.elections)
            .reduce(|one, other| one + other);
        self.rounds += other.rounds;
        self.through_victim += other.through_victim;
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(cuts) = self.elections.filter(|_| self.points.is_empty()) {
            let plural = if cuts == 1 { "" } else { "s" };
            return write!(f, "{cuts} interrupted election{plural}");
        }
        let (hit, all, rounds) = (self.hit.len(), self.points.len(), self.rounds);
        let plural = if rounds == 1 { "" } else { "s" };
        write!(f, "{hit} of {all} crash points in {rounds} round{plural}")
    }
}

/// What the crashes of a run did.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Tally {
    pub coverage: Coverage,
    pub crashes: Vec<Crash>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub story: Vec<Told>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<Results>,
    /// Whether a server did not start again after a write of it was torn.
    pub refused_torn: bool,
    /// When the first call failed or the first file was damaged, in milliseconds since the run began.
    pub first_error_ms: Option<u64>,
    /// Why the trial missed its purpose.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub untested: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
}

/// A connected majority that took no write, although the system promises that it does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stall {
    pub partitioned: String,
    pub ms: u64,
    /// The last error of each node of the majority.
    pub errors: Vec<(String, String)>,
}

/// One event of a round.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Told {
    /// The number of the round, from 1.
    pub chain: usize,
    /// Since the run began.
    pub at_ms: u64,
    pub words: String,
}

/// What the rounds of a run were, and what their procedures did.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Results {
    /// A phrase for each procedure that took effect.
    pub proved: Vec<String>,
    /// Why one did not.
    pub untested: Option<String>,
    /// Whether that left the cluster half-way.
    pub is_unfinished: bool,
    /// How often members, replicas or a backup were compared.
    pub comparisons: usize,
    /// The ids of the faults that took all members down. Other nodes may have left, or not yet joined.
    pub outages: Vec<usize>,
    pub breaches: Vec<Breach>,
    pub backups: Vec<Backup>,
    /// The rounds that began, as they really went.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rounds: Vec<Round>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rounds_begun_ms: Vec<u64>,
    /// Two replicas with their states, which differed at one log position after a round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conflict: Option<[(String, String); 2]>,
}

/// A violation of the claim `procedures`. Times are since the run began.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Breach {
    pub anomaly: Flaw,
    pub at_ms: u64,
    /// The last is the conclusion.
    pub because: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Flaw {
    IncompleteBackup,
    TornBackup,
    BrokenRestore,
    BrokenAction,
    MemberDisagreement,
    ForgottenChange,
    SilentDamage,
}

impl Flaw {
    /// Its consequence, for a headline.
    pub(crate) fn harm(self) -> &'static str {
        match self {
            Self::IncompleteBackup => "a backup lacked acknowledged writes",
            Self::TornBackup => "a backup was no consistent snapshot",
            Self::BrokenRestore => "a restored cluster did not work",
            Self::BrokenAction => "an action no longer worked after the faults",
            Self::MemberDisagreement => "the nodes disagreed on their members",
            Self::ForgottenChange => "a restart undid a membership change",
            Self::SilentDamage => {
                "a damaged node differed from its peers, and said that it was healthy"
            }
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Backup {
    pub began_ms: u64,
    pub ended_ms: u64,
    pub under: Condition,
}

impl Told {
    /// Whether it only repeats a fault, which the history has too. The other events are steps, and what a procedure does to a node.
    pub(crate) fn is_fault(&self) -> bool {
        let of_procedures = [
            " ran ",
            " started ",
            "outcome is unknown",
            "its old disk",
            " was killed, and ",
            "was replaced",
        ];
        !of_procedures.iter().any(|words| self.words.contains(words))
    }
}
