//! A trial file as it is written. Its schema, its reference and its messages come from these types.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use fixtures::config::{LeaderlessMode, Mode, MultiLeaderMode, RaftMode};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::claim::{Claim, Expected};
use super::load::Load;
use super::scenario::Purpose;
use super::situation::Situation;
use super::{Label, SystemName};
use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::nemesis::fault::Fault;
use crate::nemesis::table::FaultTable;
use crate::settings::is_default;
use crate::suggest;
use crate::systems::description::shipped::shipped;
use crate::systems::description::{SystemFile, Word};
use crate::systems::regions::Region;

/// A trial: what is tested, with which load and faults, and what is expected.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[schemars(title = "Trial file")]
pub(crate) struct TrialFile {
    /// Names the run's directory; letters, digits and `-`.
    pub name: String,
    /// Every random choice of the run comes from this number.
    #[serde(default = "default_seed")]
    pub seed: u64,
    /// The trial's labels in the table of a campaign.
    pub label: Option<Label>,
    /// A file with hosts of your own, relative to the trial file.
    pub inventory: Option<PathBuf>,
    /// A `drill` reports RPO and RTO, and does not check linearizability. Default: `trial`.
    pub purpose: Option<Purpose>,
    /// The system under test: a reference mode, a shipped database, or the path of a system file, relative
    /// to the trial file.
    #[serde(default)]
    pub system: SystemWord,
    /// The settings for `system = "leader-follower"`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub leader_follower: Mode,
    /// The settings for `system = "raft"`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub raft: RaftMode,
    /// The settings for `system = "multi-leader"`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub multi_leader: MultiLeaderMode,
    /// The settings for `system = "leaderless"`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub leaderless: LeaderlessMode,
    /// A system of your own. A trial names its file instead: `system = "orders.toml"`.
    pub own: Option<SystemFile>,
    /// The values of the system file's options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, Word>,
    /// The workload, its clients and its duration.
    #[serde(default)]
    pub load: Load,
    /// The faults and their schedule.
    #[serde(default, rename = "fault", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<FaultTable>")]
    pub faults: Vec<Fault>,
    /// The expected verdicts. A run with expectations passes if all of them are met.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub expect: BTreeMap<Claim, Expected>,
    /// The situations that the run must reach. If it misses one, it is repeated with more time, and then undecided.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reach: Vec<Situation>,
    /// The hosts of the lab. It is ignored if the trial has hosts of its own.
    #[serde(default)]
    pub lab: Lab,
    /// The regions of the lab, with fixed round trips between them.
    #[serde(default, rename = "region", skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<Region>,
    /// Hosts of your own, instead of the embedded lab.
    #[serde(
        default,
        rename = "host",
        deserialize_with = "crate::hosts::inventory::read_hosts",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub hosts: Vec<Host>,
}

fn default_seed() -> u64 {
    1
}

impl TrialFile {
    /// A file with only these two keys.
    pub(crate) fn new(name: &str, system: SystemWord) -> Self {
        Self {
            name: name.to_owned(),
            seed: default_seed(),
            system,
            ..Self::default()
        }
    }
}

/// The embedded lab.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Lab {
    /// How many hosts. Default: `nodes` of the system file, or 5.
    pub nodes: Option<u8>,
    /// The software of its hosts, besides that of your machine. Default: what the system needs.
    pub image: Option<Recipe>,
    /// Whether a power loss cuts real ext4 disks, which also hold `/tmp`. It needs root.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disks: bool,
}

/// How a trial or a command names a system.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum SystemWord {
    /// A reference mode, or `own` for the table of that name.
    BuiltIn(SystemName),
    Shipped(String),
    File(PathBuf),
}

impl Default for SystemWord {
    fn default() -> Self {
        Self::BuiltIn(SystemName::default())
    }
}

impl TryFrom<String> for SystemWord {
    type Error = String;

    fn try_from(word: String) -> Result<Self, String> {
        if Path::new(&word)
            .extension()
            .is_some_and(|extension| extension == "toml")
            || crate::hosts::docker::compose::is_file(word.as_ref())
        {
            return Ok(Self::File(word.into()));
        }
        let built_in = SystemName::ALL.map(|system| (system.as_str(), Self::BuiltIn(system)));
        let shipped = shipped().map(|(name, _)| (name, Self::Shipped(name.to_owned())));
        let all = Vec::from_iter(built_in.into_iter().chain(shipped));
        let found = all
            .iter()
            .find(|(name, _)| *name == word)
            .map(|(_, system)| system.clone());
        found.ok_or_else(|| suggest::unknown("system", &word, all.iter().map(|(name, _)| *name)))
    }
}

impl From<SystemWord> for String {
    fn from(system: SystemWord) -> Self {
        match system {
            SystemWord::BuiltIn(system) => system.as_str().to_owned(),
            SystemWord::Shipped(name) => name,
            SystemWord::File(file) => file.display().to_string(),
        }
    }
}

impl JsonSchema for SystemWord {
    fn schema_name() -> Cow<'static, str> {
        "System".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [
            generator.subschema_for::<SystemName>(),
            {"type": "string", "enum": Vec::from_iter(shipped().map(|(name, _)| name))},
            {"type": "string", "pattern": "\\.(toml|ya?ml)$"},
        ]})
    }
}
