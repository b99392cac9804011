//! The systems that can be tested: the `reference` nodes, and those that a file describes.
//!
//! Of the latter, `description` is the file, `operator` runs its steps and `clients` its requests; `described` puts
//! them together. `attach` makes a description from a URL, `recognize` from a Compose project, and `probe` tests one.

mod arguments;
pub(crate) mod attach;
pub mod client;
pub(crate) mod clients;
pub(crate) mod described;
pub(crate) mod description;
pub(crate) mod error;
mod host;
mod http;
pub(crate) mod inspection;
pub(crate) mod layout;
pub(crate) mod notebook;
mod operator;
pub(crate) mod probe;
pub(crate) mod recognize;
pub mod reference;
pub(crate) mod regions;
pub(crate) mod roster;
pub mod routing;
pub(crate) mod shards;
pub(crate) mod steering;
mod tls;
pub(crate) mod workload;

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hosts::Db;
use crate::systems::client::AnyConnect;

/// A system under test, ready to be deployed and asked.
pub struct System {
    /// How it is installed and operated.
    pub db: Arc<dyn Db>,
    /// Opens its clients.
    pub clients: AnyConnect,
}

/// What the makers of a system say of its acknowledged writes, in their own words.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Promise {
    /// Their words.
    pub quote: String,
    /// Where they say it.
    pub source: String,
}

/// The systems that can be tested.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::EnumMessage,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum SystemName {
    /// the reference node for leader–follower replication
    #[default]
    LeaderFollower,
    /// the reference node for Raft
    Raft,
    /// the reference node for multi-leader replication
    MultiLeader,
    /// the reference node for leaderless replication
    Leaderless,
    /// a system of your own, which a file describes
    Own,
}

impl SystemName {
    /// All systems, in the order of the lists.
    pub(crate) const ALL: [Self; 5] = [
        Self::LeaderFollower,
        Self::Raft,
        Self::MultiLeader,
        Self::Leaderless,
        Self::Own,
    ];

    /// What it is, for lists. This is the comment of its variant.
    pub(crate) fn about(self) -> &'static str {
        strum::EnumMessage::get_documentation(&self).unwrap_or_default()
    }

    /// The word that trial files use, and the name of the table with its options.
    pub(crate) fn as_str(self) -> &'static str {
        self.into()
    }

    /// The operations of workloads that its clients offer, with some choice of its options.
    pub(crate) fn operations(self) -> &'static [&'static str] {
        match self {
            Self::LeaderFollower | Self::Raft => reference::ORDERED,
            Self::MultiLeader | Self::Leaderless => reference::MERGED,
            Self::Own => clients::request::OPERATIONS,
        }
    }

    /// Whether an operator makes another node lead; else the nodes decide for themselves.
    pub(crate) fn is_promoted_by_operator(self) -> bool {
        matches!(self, Self::LeaderFollower | Self::Own)
    }

    /// Whether its nodes also run in memory.
    pub(crate) fn is_simulated(self) -> bool {
        self != Self::Own
    }

    /// Its errors, and whether each promises that an operation that changes something did not
    /// happen and never will. After any other error the outcome is unknown.
    pub(crate) fn errors(self) -> Vec<(String, bool)> {
        let own = |(error, definite): &(&str, bool)| ((*error).to_owned(), *definite);
        match self {
            Self::Own => described::ERRORS.iter().map(own).collect(),
            _ => reference::errors(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_systems_are_in_the_list_under_the_words_of_trial_files() {
        let schema = schemars::schema_for!(SystemName);
        let variants = schema.get("oneOf").and_then(|variants| variants.as_array());
        let words: Vec<&str> = variants
            .expect("a variant each, with what it is")
            .iter()
            .filter_map(|variant| variant["const"].as_str())
            .collect();
        assert_eq!(words, SystemName::ALL.map(SystemName::as_str));
    }
}
