//! The systems that can be tested, one directory each. The list `systems!` below names them all.

mod arguments;
pub mod client;
mod host;
mod http;
pub mod own;
pub mod reference;
pub mod routing;
mod tls;

/// Moved to `hosts::daemon`.
#[deprecated(note = "moved to `hosts::daemon`")]
pub mod daemon {
    pub use crate::hosts::daemon::*;
}

use std::path::Path;
use std::sync::Arc;

use fixtures::config::Replication;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hosts::image::Recipe;
use crate::hosts::{Db, DbError, Node};
use crate::systems::client::{AnyConnect, Clientele};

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

/// The options of a system, as its table in a trial file gives them.
pub trait SystemOptions: AnyOptions {
    /// Checks that the options go together, for a cluster of `nodes`.
    ///
    /// # Errors
    ///
    /// The first contradiction, in words.
    fn validate(&self, nodes: usize) -> Result<(), String>;

    /// The software that hosts need besides the machine's own.
    fn recipe(&self) -> Recipe {
        Recipe::default()
    }

    /// The operations that clients offer with these options; none if all of [`About::operations`].
    fn operations(&self) -> Option<Vec<&'static str>> {
        None
    }

    /// What its makers promise with these options; none if they say nothing that fits.
    fn promise(&self) -> Option<Promise> {
        None
    }

    /// How reference nodes replicate; none for other systems.
    fn replication(&self) -> Option<Replication> {
        None
    }

    /// The system on these nodes. `node_binary` is the program of the reference nodes.
    ///
    /// # Errors
    ///
    /// [`DbError`] when a file that it needs on this machine is missing or wrong.
    fn build(
        &self,
        nodes: &[Node],
        clientele: Clientele,
        node_binary: &Path,
    ) -> Result<System, DbError>;
}

/// What every type of options can do.
pub trait AnyOptions {
    /// Whether nothing differs from the defaults.
    fn are_default(&self) -> bool;

    /// The options in JSON.
    fn to_json(&self) -> serde_json::Value;
}

impl<O: Default + PartialEq + Serialize> AnyOptions for O {
    fn are_default(&self) -> bool {
        *self == O::default()
    }

    fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).expect("options have a form in JSON")
    }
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
    /// the reference node for consensus by Raft
    Raft = reference::RAFT,
    /// the reference node for replication with several leaders
    MultiLeader = reference::MULTI_LEADER,
    /// the reference node for replication without leaders
    Leaderless = reference::LEADERLESS,
    /// a system of your own, which a file describes
    Own = own::ABOUT,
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

    /// The operations of workloads that its clients offer, with some choice of its options;
    /// [`Plan::operations`](crate::trial::Plan::operations) has those of a trial.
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
