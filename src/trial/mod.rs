//! What one run tests.
//!
//! `read` turns text into the `file` types, `follow` fetches what they name elsewhere, `resolve` turns them into a `Scenario`,
//! and `validate`, `faults` and `consent` check it. Everything else in schism works on the `Scenario`.

pub(crate) mod beside;
pub mod catalog;
pub(crate) mod checklist;
pub mod claim;
mod consent;
pub(crate) mod containers;
pub(crate) mod credentials;
pub(crate) mod digest;
pub(crate) mod evidence;
pub(crate) mod expect;
pub(crate) mod failover;
mod faults;
pub(crate) mod file;
mod follow;
pub(crate) mod jobs;
pub mod load;
pub(crate) mod operations;
mod own;
pub(crate) mod policy;
pub(crate) mod read;
pub(crate) mod received;
mod regions;
mod resolve;
mod roles;
pub(crate) mod rounds;
pub(crate) mod scenario;
pub(crate) mod situation;
mod transfer;
pub(crate) mod undeclared;
mod validate;

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::scenario::Scenario;
pub use crate::systems::SystemName;

/// The trial's labels in the table of a campaign.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Label {
    /// The replication mode.
    pub mode: String,
    /// The name of the fault.
    pub fault: String,
}

/// Checks a name that is to become a directory's, whether it was read in a trial or in a verdict.
pub(crate) fn check_name(name: &str) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(format!(
            "the name {name:?} must consist of letters, digits and `-`: it names a directory"
        ));
    }
    Ok(())
}

/// An invalid trial: what is wrong, where, and what to write instead.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The file could not be read.
    #[error("cannot read {path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// The file is not a plan.
    #[error("{path}, line {line}: {reason}")]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The line, counted from one.
        line: usize,
        /// What is wrong, and what was probably meant.
        reason: String,
    },
    /// The values do not go together.
    #[error("{path}: {reason}")]
    Meaning {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        reason: String,
    },
}

impl PlanError {
    fn meaning(path: impl Into<PathBuf>, reason: impl Into<String>) -> Self {
        Self::Meaning {
            path: path.into(),
            reason: reason.into(),
        }
    }
}
