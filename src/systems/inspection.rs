//! What a run found out with a system's own load generator, invariants and assertions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Inspection {
    pub batches: Batches,
    /// By name.
    pub invariants: BTreeMap<String, Asked>,
    /// By message.
    pub assertions: BTreeMap<String, Assertion>,
    /// Why assertions may be missing.
    pub unread: Option<String>,
    /// The same, where a file shows that the system has assertions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<String>,
}

/// Those beside the operations of a client. Without a client, batches are in the history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Batches {
    pub ok: usize,
    /// When the last of them ended.
    pub last_ms: u64,
    pub error: Option<String>,
}

/// The replies for one invariant.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Asked {
    /// How often it held during the load, and at how many nodes in the end.
    pub held: usize,
    pub held_last: usize,
    pub unasked: usize,
    /// The first of each kind during the load, and in the end.
    pub denials: Vec<Sample>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Sample {
    pub kind: Denial,
    pub node: String,
    pub at_ms: u64,
    /// Whether it came after healing and settling.
    pub is_last: bool,
    pub output: Vec<String>,
}

/// A reply other than "it holds".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Denial {
    Broken,
    /// It failed without a word.
    Silent,
    /// It failed with exit status 1 and an error.
    Unclear,
    Unasked,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Assertion {
    /// It is an "always" that was evaluated, or an "unreachable".
    pub can_fail: bool,
    /// It was, or need not be.
    pub is_reached: bool,
    pub failure: Option<Failure>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub node: String,
    /// Its file and line.
    pub place: Option<String>,
    pub details: Option<String>,
}
