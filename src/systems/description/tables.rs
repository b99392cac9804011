//! What a system promises, what its operators do, how long it may take, and which of its settings are varied.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Word;
use super::survival::{After, Workaround};
use crate::settings::{Pattern, is_default};

/// What a system promises.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub(crate) struct Guarantees {
    /// What it promises, besides its isolation level. Default: the claims of each `[[promise]]`, or else all that its workloads check.
    #[serde(skip_serializing_if = "is_default")]
    pub claims: Vec<String>,
    /// Faults that it promises to survive beyond those of processes and the network: `clock`, `power-loss`, `torn-write`, and on one
    /// node `disk-full`, `disk-error`, `disk-read-only`, `disk-old` and `damage`. `power-loss:one` means one node, but not all.
    /// `rollback` promises that an upgrade can be undone, and `rollback:one` that it can while the other nodes are still old.
    /// Without this key `power-loss`, `disk-error` and `clock` are tried, and a violation that needs them ends the run with exit 2.
    #[serde(skip_serializing_if = "is_default")]
    pub survives: Option<Vec<String>>,
    /// For a claim, the event after which it need not hold: `kill`, `kill:all`, `torn-write` or `failover`.
    #[serde(skip_serializing_if = "is_default")]
    pub except_after: BTreeMap<String, After>,
    /// Where the file departs from the makers' defaults to avoid a known bug. The summary of a pass names each.
    #[serde(skip_serializing_if = "is_default")]
    pub workarounds: Vec<Workaround>,
    /// Whether another node takes over by itself. Default: automatic if it is seen to elect a leader.
    #[serde(skip_serializing_if = "is_default")]
    pub failover: Option<Failover>,
    /// Whether its nodes keep their data in memory only. No standard trial or search then restarts one.
    #[serde(skip_serializing_if = "is_default")]
    pub in_memory: bool,
    /// Whether a key must get either conditional or plain writes, as with Cassandra's lightweight transactions.
    #[serde(skip_serializing_if = "is_default")]
    pub separate_cas: bool,
    /// Regular expressions for log lines that count as a crash. Default, if it is deployed and never restarts by
    /// design: a panic of Go or Rust, and the lines `Aborted` and `Segmentation fault` of a shell.
    #[serde(skip_serializing_if = "is_default")]
    pub fatal: Vec<Pattern>,
    /// Whether it needs an operator after it has lost its majority. Faults then hit one node at a time.
    #[serde(skip_serializing_if = "is_default")]
    pub needs_majority: bool,
}

/// The maintenance and the upgrades that schism tests, in addition to the procedures in `[steps]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub(crate) struct Operating {
    /// The files that `damage` hits, with wildcards. Default, in a lab: all that the servers write.
    #[serde(skip_serializing_if = "is_default")]
    pub files: Option<String>,
    /// The options of the old version in upgrades, such as `{ version = "1.2.0" }`. The new one is that of the other trials.
    #[serde(skip_serializing_if = "is_default")]
    pub upgrade_from: BTreeMap<String, Word>,
    /// Whether nodes of the old and the new version can work together. Default: true.
    #[serde(skip_serializing_if = "is_default")]
    pub rolling_upgrades: Option<bool>,
    /// Why no upgrade can be tested in this run, although the file describes one.
    #[serde(skip)]
    pub cannot_upgrade: Option<String>,
    /// The options of the new version in upgrades, if the other trials run the old one.
    #[serde(skip_serializing_if = "is_default")]
    pub upgrade: BTreeMap<String, Word>,
    /// Maintenance commands for the shell of a node, by name.
    #[serde(skip_serializing_if = "is_default")]
    pub actions: BTreeMap<String, String>,
    /// For an action, a command that succeeds once it has taken effect. Default: its exit status is the evidence.
    #[serde(skip_serializing_if = "is_default")]
    pub proofs: BTreeMap<String, String>,
}

/// How long the system may take to fail over and to recover.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub(crate) struct Timing {
    /// How long an automatic failover may take. Default: 40 s.
    #[serde(with = "humantime_serde", skip_serializing_if = "is_default")]
    #[schemars(with = "Option<String>")]
    pub failover_within: Option<Duration>,
    /// How long it may take to recover after the faults. Default: 60 s.
    #[serde(with = "humantime_serde", skip_serializing_if = "is_default")]
    #[schemars(with = "Option<String>")]
    pub recovery: Option<Duration>,
}

/// The configurations that are tested.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub(crate) struct Exploring {
    /// The options of the standard trials, unless `--options` names others.
    #[serde(skip_serializing_if = "is_default")]
    pub options: BTreeMap<String, Word>,
    /// Options that weaken no promise, with the values to draw from.
    #[serde(skip_serializing_if = "is_default")]
    pub vary: BTreeMap<String, Vec<Word>>,
    /// The cluster sizes to draw from, in a lab. Default: 3.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes: Vec<u8>,
}

/// Who replaces a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Failover {
    /// The system itself, so the claim `fails-over` counts.
    Automatic,
    /// An operator.
    Manual,
}
