//! The shell commands of a system file.

use std::fmt;
use std::time::Duration;

use reqwest::Method;
use schemars::JsonSchema;
use serde::de::{self, value::MapAccessDeserializer};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::settings;
use crate::systems::clients::describe::BY_CLIENT;

/// Shell commands, by when they run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Steps {
    /// Deletes the data, before and after each run. schism has ended the processes that steps started by then.
    pub wipe: Option<Step>,
    /// Installs it on a node.
    pub install: Option<Step>,
    /// Starts a node.
    pub start: Option<Step>,
    /// Exits with 0 if the node is ready for requests.
    pub ready: Option<Step>,
    /// Makes a cluster of the nodes. Runs once, on the first of them, when all are ready and before one must lead.
    pub form: Option<Step>,
    /// Prints the name of the node's shard. Nodes that print the same when the cluster has formed stay one shard.
    pub shard: Option<Step>,
    /// Prints the name of the shard that holds `$KEY`; or, if its text has `$KEYS`, a line for each of these. A Redis client finds that out by itself.
    pub shard_of: Option<Step>,
    /// Exits with 0 if the node is the leader, and with 1 if it is not. Any other status means
    /// unknown. With `@write` or `@add`, the leader is the node that accepts such an operation.
    pub leads: Option<Step>,
    /// Runs once, at the leader, before the load.
    pub prepare: Option<Step>,
    /// Runs once, at the leader, after the load.
    pub finish: Option<Step>,
    /// Promotes a node to leader. The step may promote another reachable node instead, and must then print its name.
    pub promote: Option<Step>,
    /// Makes a node follow the one that leads, after the faults.
    pub rejoin: Option<Step>,
    /// Removes a node from its group. `$LEADER_ADDRESS` is another node, which is the leader if possible.
    pub leave: Option<Step>,
    /// Adds an empty node to the group, before that node starts. If `leave` and `join` are
    /// `@restart`, the others learn of a change by a rolling restart with the new list of peers.
    pub join: Option<Step>,
    /// Makes a full member of a node that has joined and started, such as a learner.
    pub joined: Option<Step>,
    /// Prints the members that the node knows, one to a line. It proves each change, and all nodes must agree.
    pub members: Option<Step>,
    /// Converts a node's files in an upgrade, between its stop and its start. It has the new options.
    pub upgrade: Option<Step>,
    /// Runs once, at the leader, when all nodes are upgraded.
    pub upgraded: Option<Step>,
    /// Writes a backup into the directory `$BACKUP`. It runs at the leader, or on each node if none leads.
    pub backup: Option<Step>,
    /// Restores `$BACKUP` on each wiped node, before it starts.
    pub restore: Option<Step>,
    /// Loads `$BACKUP` into a running, empty cluster. It runs once, at the leader, in place of `prepare`.
    pub import: Option<Step>,
    /// Prints what helps to understand a node that did not recover, such as its stack traces.
    pub diagnose: Option<Step>,
    /// Exits with 0 if the node has caught up with the leader. It runs after the faults, and before
    /// the load of a deployed cluster; `$PHASE` is `end` or `start`.
    pub settled: Option<Step>,
    /// Prints the node's data, or a digest of it, so that equal replicas print the same. A number
    /// at its start is the log position of that state.
    pub state: Option<Step>,
    /// Prints the server's wall clock, in milliseconds since 1970.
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

pub(super) fn only_deployed(what: &str) -> String {
    format!(
        "{what} is for systems that schism deploys: write deploy = true, if all that the nodes hold may be deleted, \
         or remove it"
    )
}

const BY_RESTART: &str = "@restart";
/// The steps that need a shell on the node.
const ON_THE_NODE: [&str; 7] = [
    "install", "start", "wipe", "backup", "restore", "import", "shard-of",
];

impl Steps {
    pub(crate) fn changes_by_restart(&self) -> bool {
        self.leave
            .as_ref()
            .is_some_and(|step| step.run == BY_RESTART)
    }

    fn check_procedures(&self) -> Result<(), &'static str> {
        let of_backups = [&self.backup, &self.restore, &self.import];
        if self.changes_by_restart()
            != self
                .join
                .as_ref()
                .is_some_and(|step| step.run == BY_RESTART)
        {
            Err(
                "only one of the steps leave and join is @restart; write that for both, or for neither",
            )
        } else if self.backup.is_some() != (self.restore.is_some() || self.import.is_some()) {
            Err("a backup is tested by restoring it; give the step backup, and restore or import")
        } else if of_backups.into_iter().flatten().any(|step| step.here) {
            Err("$BACKUP is on the nodes; remove here from the steps backup, restore and import")
        } else if self.joined.is_some() && self.join.is_none() {
            Err("the step joined follows the step join; add that")
        } else {
            Ok(())
        }
    }

    /// `runs` says whether schism starts the servers without them.
    pub(super) fn check(&self, is_deployed: bool, runs: bool) -> Result<(), String> {
        for (name, step) in [("start", &self.start), ("wipe", &self.wipe)] {
            if is_deployed && step.is_none() && !runs {
                return Err(format!(
                    "deploy = true needs the step {name}, or in place of start and wipe a foreground \
                     command: process.run = \"server --port $PORT\""
                ));
            }
        }
        for (name, step) in [
            ("install", &self.install),
            ("wipe", &self.wipe),
            ("form", &self.form),
        ] {
            if !is_deployed && step.is_some() {
                return Err(only_deployed(&format!("the step {name}")));
            }
        }
        self.check_procedures()?;
        let steps = settings::to_data(self);
        for (name, step) in steps.as_object().into_iter().flatten() {
            let step: Step = settings::of_data(step.clone()).unwrap_or_default();
            if step.call().is_some() && ON_THE_NODE.contains(&name.as_str()) {
                return Err(format!(
                    "the step {name} cannot be a request; write a shell command"
                ));
            }
            if step.matches.is_some() && !matches!(step.call(), Some(Call::Http(..))) {
                return Err(format!(
                    "the step {name} has matches, which is for HTTP requests such as \"@get /health\""
                ));
            }
        }
        let mut by_client = steps
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(_, step)| step["run"] == BY_CLIENT);
        if let Some((name, _)) = by_client.find(|(name, _)| {
            !["leads", "shard", "shard-of", "prepare", "finish"].contains(&name.as_str())
        }) {
            return Err(format!(
                "the client cannot take the step {name}; write a shell command"
            ));
        }
        if self.leads.as_ref().and_then(Step::operation).is_some()
            && !(is_deployed && self.shard.is_none())
        {
            return Err("only a deployed system without shards finds its leader by writing; give leads a shell command".into());
        }
        if self.promote.is_some() && self.leads.is_none() {
            return Err("the step promote needs the step leads, which says who leads".into());
        }
        if self.promote.is_some() && self.shard.is_some() {
            return Err("the step promote is for one replication group, and the step shard says that there are several; remove one".into());
        }
        Ok(())
    }
}

/// A shell command as a string, or a table with these keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(remote = "Self", deny_unknown_fields)]
#[schemars(!remote, extend("type" = ["string", "object"]))]
pub(crate) struct Step {
    /// The command, for `/bin/sh`. `@get`, `@post`, `@put` and `@delete` are HTTP requests, with a path and an optional body.
    /// `@client NAME` calls the client program. For `leads`, `shard`, `prepare` and `finish`, `@client` alone uses the client's operation for that.
    pub run: String,
    /// What the body of the response to an HTTP request must match. Its first group is the output of the step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matches: Option<settings::Pattern>,
    /// Those that only this use of the step has.
    #[serde(skip)]
    pub variables: Vec<(String, String)>,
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

impl Step {
    /// The operation that only a leader accepts, if the step is that.
    pub(crate) fn operation(&self) -> Option<&'static str> {
        ["write", "add"]
            .into_iter()
            .find(|f| self.run.strip_prefix('@') == Some(f))
    }

    /// The same with one more variable.
    pub(crate) fn with(&self, variable: &str, value: &str) -> Self {
        let mut step = self.clone();
        step.variables.push((variable.to_owned(), value.to_owned()));
        step
    }

    /// None for a step that is no request.
    pub(crate) fn call(&self) -> Option<Call<'_>> {
        let (word, rest) = self.run.trim().split_once(char::is_whitespace)?;
        let rest = rest.trim_start();
        let (url, body) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        match word {
            BY_CLIENT => Some(Call::Client(rest)),
            "@get" => Some(Call::Http(Method::GET, url, body)),
            "@post" => Some(Call::Http(Method::POST, url, body)),
            "@put" => Some(Call::Http(Method::PUT, url, body)),
            "@delete" => Some(Call::Http(Method::DELETE, url, body)),
            _ => None,
        }
    }
}

/// A step that needs no shell.
pub(crate) enum Call<'a> {
    /// The method, the path or URL, and the body.
    Http(Method, &'a str, &'a str),
    /// The name that the client program is given.
    Client(&'a str),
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
