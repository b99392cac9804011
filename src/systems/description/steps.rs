//! The shell commands of a system file.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::de::{self, value::MapAccessDeserializer};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Shell commands, by when they run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Steps {
    /// Removes all that an earlier run left, before and after each run.
    pub wipe: Option<Step>,
    /// Installs it on a node.
    pub install: Option<Step>,
    /// Starts a node.
    pub start: Option<Step>,
    /// Exit status 0: the node answers.
    pub ready: Option<Step>,
    /// Exit status 0: the node leads; 1: it does not; else nobody can tell.
    pub leads: Option<Step>,
    /// Runs once, at the leader, before the load.
    pub prepare: Option<Step>,
    /// Runs once, at the leader, after the load.
    pub finish: Option<Step>,
    /// Makes a node lead. It can choose another one that can be reached, and print its name.
    pub promote: Option<Step>,
    /// Makes a node follow the one that leads, after the faults.
    pub rejoin: Option<Step>,
    /// Takes a node out of its group. `$LEADER_ADDRESS` is that of another one, the leader if it can be.
    pub leave: Option<Step>,
    /// Lets the group know that a node without any data joins, before it is started.
    pub join: Option<Step>,
    /// Exit status 0: the node has all that the leader has.
    pub settled: Option<Step>,
    /// Prints all that the node holds, or a digest of it: nodes that are equal print the same. If it
    /// begins with a number, that is the place in the log after which the node holds it.
    pub state: Option<Step>,
    /// Prints the time that the node has, in milliseconds since 1970.
    pub time: Option<Step>,
    /// The first line that it prints is the version.
    pub version: Option<Step>,
    /// Prints what the leader reports of its settings, as lines of `name=value`, after the start and after each
    /// promotion. If a line names an option and has another value, the run is not valid.
    pub settings: Option<Step>,
    /// Runs at the leader before each load. Unlike `prepare`, it runs again on a cluster that is reused.
    pub before_load: Option<Step>,
    /// Runs once, at the leader, between healing and the final reads.
    pub before_final_reads: Option<Step>,
}

/// A shell command as a string, or a table with these keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", deny_unknown_fields)]
#[schemars(!remote, extend("type" = ["string", "object"]))]
pub struct Step {
    /// The command, for `/bin/sh`. For `leads`, `prepare` and `finish`, `@client` has the client do it.
    pub run: String,
    /// The user that runs it. Default: the login user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// How long it may take.
    #[serde(
        default,
        with = "humantime_serde::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub timeout: Option<Duration>,
    /// Whether it runs on the control node, once for each node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub here: bool,
}

impl Serialize for Step {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Step {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl<'de> de::Visitor<'de> for Visitor {
            type Value = Step;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a shell command, or { run = \"…\", user = \"…\", timeout = \"30s\" }")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Step, E> {
                Ok(Step {
                    run: text.to_owned(),
                    ..Step::default()
                })
            }
            fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<Step, A::Error> {
                Step::deserialize(MapAccessDeserializer::new(map))
            }
        }
        deserializer.deserialize_any(Visitor)
    }
}
