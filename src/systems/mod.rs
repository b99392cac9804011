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

/// What is known about a system without its options.
#[derive(Debug)]
pub struct About {
    /// The word that trial files use, and the name of the table with its options.
    pub name: &'static str,
    /// The operations of workloads that its clients offer, with some choice of its options.
    pub operations: &'static [&'static str],
    /// Its errors; see [`SystemName::errors`].
    pub errors: fn() -> Vec<(String, bool)>,
    /// Whether an operator makes another node lead; else the nodes decide for themselves.
    pub is_promoted_by_operator: bool,
    /// Whether its nodes also run in memory.
    pub is_simulated: bool,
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

/// Makes the list of systems: what each is, in one sentence, its variant, and its [`About`].
macro_rules! systems {
    ($(#[doc = $what:literal] $name:ident = $about:expr,)*) => {
        /// The systems that can be tested.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum SystemName {
            $(#[doc = $what] $name,)*
        }

        impl SystemName {
            /// All systems, in the order of the lists.
            pub const ALL: [Self; [$($what),*].len()] = [$(Self::$name),*];

            /// What it is, for lists.
            #[must_use]
            pub fn about(self) -> &'static str {
                let what = match self {
                    $(Self::$name => $what,)*
                };
                what.trim_start()
            }

            fn row(self) -> &'static About {
                match self {
                    $(Self::$name => &$about,)*
                }
            }
        }
    };
}

systems! {
    /// the reference node for leader–follower replication
    LeaderFollower = reference::LEADER_FOLLOWER,
    /// the reference node for Raft
    Raft = reference::RAFT,
    /// the reference node for multi-leader replication
    MultiLeader = reference::MULTI_LEADER,
    /// the reference node for leaderless replication
    Leaderless = reference::LEADERLESS,
    /// a system of your own, which a file describes
    Own = described::ABOUT,
}

impl Default for SystemName {
    fn default() -> Self {
        Self::ALL[0]
    }
}

impl SystemName {
    /// The word that trial files use, and the name of the table with its options.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.row().name
    }

    /// The operations of workloads that its clients offer, with some choice of its options.
    #[must_use]
    pub fn operations(self) -> &'static [&'static str] {
        self.row().operations
    }

    /// Whether an operator makes another node lead; else the nodes decide for themselves.
    #[must_use]
    pub fn is_promoted_by_operator(self) -> bool {
        self.row().is_promoted_by_operator
    }

    /// Whether its nodes also run in memory.
    #[must_use]
    pub fn is_simulated(self) -> bool {
        self.row().is_simulated
    }

    /// Its errors, and whether each promises that an operation that changes something did not
    /// happen and never will. After any other error the outcome is unknown.
    #[must_use]
    pub fn errors(self) -> Vec<(String, bool)> {
        (self.row().errors)()
    }
}

/// A table of errors as [`About::errors`] returns it.
fn table(errors: &[(&str, bool)]) -> Vec<(String, bool)> {
    let own = |(error, definite): &(&str, bool)| ((*error).to_owned(), *definite);
    errors.iter().map(own).collect()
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
