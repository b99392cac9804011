//! An operator's procedures under faults. The crash scheduler runs them.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::crashes::{Crashes, Harm};
use super::rounds::{Round, Rounds};
use super::{Effect, Injection, Nature, Row, row};
use crate::nemesis::backend::Proof;
use crate::nemesis::on_hosts::Site;
use crate::settings::Span;
use crate::systems::description::Word;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Operations {
    pub procedures: Vec<Procedure>,
    pub under: Vec<Condition>,
    pub old: BTreeMap<String, Word>,
    pub options: BTreeMap<String, Word>,
    pub by: Harm,
    pub time: Option<Span>,
    pub patience: Option<Span>,
    pub quorum: Option<bool>,
    /// These two are for [`Rounds`].
    pub round: Vec<Round>,
    pub without: Vec<String>,
}

/// What an operator does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Procedure {
    /// Runs each of `operations.actions`.
    Actions,
    /// Replaces a follower and the leader by empty nodes.
    Replace,
    /// Adds the last two nodes, without which the cluster starts, and removes them again.
    Resize,
    /// Promotes a follower, and has the other nodes rejoin.
    Promotion,
    /// Upgrades one node after another.
    RollingUpgrade,
    /// Kills all nodes, and starts them on the new version.
    FullUpgrade,
    /// Upgrades one node, and rolls it back.
    PartialRollback,
    /// Rolls one node after another back to the old version.
    Rollback,
    /// Takes backups. Each is restored after the final reads.
    Backup,
    /// Damages one file after another on one node.
    Damage,
    /// The same restarts without damage.
    Restart,
}

impl Procedure {
    /// The steps of a system file that carry it out, or check it.
    pub(crate) fn steps(self) -> &'static [&'static str] {
        match self {
            Self::Actions => &[],
            Self::Replace | Self::Resize => &["leave", "join", "joined", "members"],
            Self::Promotion => &["promote", "rejoin"],
            Self::RollingUpgrade | Self::FullUpgrade | Self::PartialRollback | Self::Rollback => {
                &["upgrade", "upgraded"]
            }
            Self::Backup => &["backup", "restore", "import"],
            Self::Damage | Self::Restart => &["ready", "settled", "state"],
        }
    }

    pub(crate) fn changes_version(self) -> bool {
        matches!(
            self,
            Self::RollingUpgrade | Self::FullUpgrade | Self::PartialRollback | Self::Rollback
        )
    }
}

/// The fault that meets a step of a procedure.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Condition {
    /// No fault.
    Nothing,
    /// A minority of followers is partitioned.
    Partition,
    /// The leader is partitioned.
    Failover,
    /// A node crashes at a call that the load does not make.
    CrashPoint,
    /// All nodes crash as soon as the step has ended.
    Outage,
}

impl Condition {
    pub(crate) const ALL: [Self; 5] = [
        Self::Nothing,
        Self::Partition,
        Self::Failover,
        Self::CrashPoint,
        Self::Outage,
    ];

    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Nothing => "without a fault",
            Self::Partition => "during a partition",
            Self::Failover => "during a failover",
            Self::CrashPoint => "with a crash inside",
            Self::Outage => "before all nodes crashed",
        }
    }
}

impl Operations {
    pub(crate) fn has(&self, procedure: Procedure) -> bool {
        self.procedures.contains(&procedure)
            || self
                .round
                .iter()
                .any(|round| round.procedure.procedure() == Some(procedure))
    }

    pub(crate) fn upgrades(&self) -> bool {
        self.procedures.iter().any(|one| one.changes_version())
    }

    pub(super) fn validate_versions(&self) -> Result<(), String> {
        if self.upgrades() == (self.old.is_empty() && self.options.is_empty()) {
            return Err("an upgrade and its old version go together; write, for example, procedures = [\"rolling-upgrade\"] and old.version = \"1.0\"".to_owned());
        }
        Ok(())
    }

    /// Whether nodes are down or no members for a time, without a fault of their own in the history.
    pub(crate) fn takes_nodes_out(&self) -> bool {
        use Procedure::{Damage, Replace, Resize, Restart};
        [Replace, Resize, Damage, Restart]
            .into_iter()
            .any(|one| self.has(one))
    }

    /// How many nodes are no members at first.
    pub(crate) fn spare(&self) -> u32 {
        if self.has(Procedure::Resize) { 2 } else { 0 }
    }

    /// After this time a procedure that has met each condition is not repeated.
    pub(crate) fn time(&self) -> Duration {
        self.time.map_or(Duration::from_secs(20), |span| {
            span.0.min(Duration::from_secs(86_400))
        })
    }

    /// The settings of its crashes.
    pub(crate) fn crashes(&self) -> Crashes {
        Crashes {
            by: self.by,
            time: Some(Span(Duration::ZERO)),
            patience: self.patience,
            quorum: self.quorum,
            ..Crashes::default()
        }
    }
}

impl Injection for Operations {
    const ROW: &'static Row = &Row {
        targets: &["random"],
        ..row(
            "operations",
            "",
            &["procedures", "under"],
            "An operator's procedures run under faults.",
        )
    };
    const NATURE: Nature = Crashes::NATURE;

    fn validate(&self) -> Result<(), String> {
        let why = if self.procedures.is_empty() {
            "the fault operations needs procedures, such as procedures = [\"replace\"]"
        } else if !(self.round.is_empty() && self.without.is_empty()) {
            "round and without are for the fault rounds; remove them"
        } else if self.by == Harm::DiskError {
            "operations meet no I/O errors; write by = \"kill\" or \"power-loss\""
        } else if self.has(Procedure::Resize) && self.procedures.len() > 1 {
            "resize goes with no other procedure; give it a trial of its own"
        } else {
            return self.validate_versions();
        };
        Err(why.to_owned())
    }

    async fn inject(&self, _: &Site<'_>) -> Proof {
        Err("operations are not a fault of one node".to_owned().into())
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        self.inject(site).await
    }
}

impl Effect {
    pub(crate) fn operations(&self) -> Option<&Operations> {
        match self {
            Self::Operations(all) | Self::Rounds(Rounds(all)) => Some(all),
            _ => None,
        }
    }

    pub(crate) fn operations_mut(&mut self) -> Option<&mut Operations> {
        match self {
            Self::Operations(all) | Self::Rounds(Rounds(all)) => Some(all),
            _ => None,
        }
    }

    /// Whether the crash scheduler makes it of other faults.
    pub(crate) fn is_directed(&self) -> bool {
        matches!(
            self,
            Self::Crashes(_) | Self::Operations(_) | Self::Rounds(_)
        )
    }
}

/// What the procedures of a run did.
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
