//! The released forms of a system file. `docs/reference/system-file.md` describes the keys.
#![expect(missing_docs, reason = "the reference describes each key")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use fixtures::config::{self, Replication};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::packing::{self};
use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::hosts::{DbError, Node};
use crate::settings;
use crate::systems::client::Clientele;
use crate::systems::clients::{http::Http, redis::Redis, sql::Sql};
use crate::systems::described::Tenure;
use crate::systems::description::{Choice, Step, SystemFile, Word};
use crate::systems::{Promise, System, reference};

/// A sentence of the makers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Quote {
    /// The options for which they say it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub when: BTreeMap<String, Word>,
    /// Their words.
    #[serde(default)]
    pub quote: String,
    /// Where they stand.
    pub source: String,
}

/// A system of the user's own: how to steer its nodes, and how its clients work.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Options {
    pub name: String,
    pub port: u16,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_ports: Vec<u16>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deploy: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, Choice>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub equals: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u64>,
    #[serde(skip_serializing_if = "Recipe::is_empty")]
    pub image: Recipe,
    #[serde(skip)]
    pub moves_clocks: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upload: BTreeMap<PathBuf, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard: Option<Step>,
    #[serde(rename = "promise", skip_serializing_if = "Vec::is_empty")]
    pub promises: Vec<Quote>,
    pub steps: Steps,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub process: Option<Process>,
    pub client: Client,
    #[serde(skip_serializing_if = "settings::is_default")]
    pub directory: PathBuf,
    #[serde(rename = "host", skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<Host>,
    #[serde(rename = "hosts", skip_serializing_if = "Option::is_none")]
    pub group: Option<Group>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<PathBuf>,
}

/// Shell commands, by when they run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Steps {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wipe: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub install: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leads: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prepare: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finish: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promote: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leave: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub join: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settled: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<Step>,
}

/// How the process of a node is found: by exactly one of these keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub enum Process {
    Unit(String),
    Program(String),
    PidFile(String),
}

/// How clients ask the system: by a program, or by requests that are described here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Client {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub program: Vec<String>,
    #[serde(skip_serializing_if = "Recipe::is_empty")]
    pub drivers: Recipe,
    #[serde(skip)]
    pub environment: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub chooses: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<Http>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sql: Option<Sql>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redis: Option<Redis>,
}

/// Several hosts, by the name of what runs them: services of a compose file, or a StatefulSet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[schemars(extend("patternProperties" = {"^(selector|project|net_image)$": {"type": "string"}}))]
pub struct Group {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compose: Option<PathBuf>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    #[serde(alias = "selector")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub statefulset: Option<String>,
    #[serde(alias = "project")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(alias = "net_image")]
    pub net_image: Option<String>,
}

/// The switches of the nodes, as trial files give them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Switches<M>(pub M);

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

impl<M: config::Switches + Default + Into<Replication>> SystemOptions for Switches<M> {
    fn validate(&self, nodes: usize) -> Result<(), String> {
        self.0
            .validate(nodes)
            .map_err(|error| format!("{}: {error}", M::NAME))
    }

    fn operations(&self) -> Option<Vec<&'static str>> {
        reference::operations(&self.0.clone().into())
    }

    fn replication(&self) -> Option<Replication> {
        Some(self.0.clone().into())
    }

    fn build(
        &self,
        nodes: &[Node],
        clientele: Clientele,
        binary: &Path,
    ) -> Result<System, DbError> {
        reference::system(
            self.0.clone().into(),
            nodes,
            clientele,
            binary,
            Default::default(),
        )
    }
}

impl Options {
    fn described(&self) -> Result<SystemFile, String> {
        let mut described: SystemFile = packing::convert(packing::unpack(&settings::table(self)))?;
        described
            .client
            .environment
            .clone_from(&self.client.environment);
        described.imply()?;
        Ok(described)
    }
}

impl SystemOptions for Options {
    fn validate(&self, _nodes: usize) -> Result<(), String> {
        let checked = self.described().and_then(|system| system.check());
        checked.map_err(|reason| format!("own: {reason}"))
    }

    fn recipe(&self) -> Recipe {
        self.described()
            .map_or_else(|_| self.image.clone(), |system| system.chosen_image())
    }

    fn operations(&self) -> Option<Vec<&'static str>> {
        self.described().ok()?.client.described()
    }

    fn promise(&self) -> Option<Promise> {
        self.described().ok()?.promise()
    }

    fn build(&self, nodes: &[Node], clientele: Clientele, _: &Path) -> Result<System, DbError> {
        let described = self.described().map_err(|cause| DbError::System {
            doing: "read the system file".into(),
            node: "this machine".into(),
            cause,
        })?;
        described.system(
            &self.name,
            nodes,
            (clientele, &[]),
            Tenure::Whole,
            self.moves_clocks,
            Default::default(),
        )
    }
}
