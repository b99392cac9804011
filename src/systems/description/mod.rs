//! The file that describes a system of the user's own.

mod application;
pub(crate) mod deletions;
mod facts;
mod images;
mod like;
pub(crate) mod modes;
mod named;
pub(crate) mod own;
pub(crate) mod peers;
pub(crate) mod process;
mod promises;
pub(crate) mod refusals;
pub(crate) mod roles;
pub(crate) mod shipped;
mod steps;
pub(crate) mod survival;
mod tables;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::facts::{ImageFor, Probing};
use self::process::Process;
use self::refusals::Refusal;
use self::roles::Role;
pub(crate) use self::steps::{Call, Step, Steps};
pub(crate) use self::tables::{Exploring, Failover, Guarantees, Operating, Timing};
use super::clients::http::Http;
use super::clients::redis::Redis;
use super::clients::sql::Sql;
use super::clients::template::PLACES;
use crate::hosts::containers::Workload;
use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::secrets;
use crate::settings::{self, is_default};
use crate::suggest;

/// The remedy if followers refuse or forward final reads.
pub(crate) const READ_THE_LEADER: &str =
    "give the client a final-read that is local, or set client.final-reads = \"leader\"";

/// A system file says how schism manages the nodes of a system, and how its clients work.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[schemars(rename = "SystemFile", title = "System file", extend("anyOf" = [{"required": ["name", "client", "port"]}, {"required": ["name", "client", "role"]}, {"required": ["name", "client", "localhost"]}, {"required": ["name", "load"]}, {"required": ["hosts"]}, {"required": ["extends"]}]))]
pub(crate) struct SystemFile {
    /// The system's name in reports.
    pub name: String,
    /// The shipped database, system file or Compose file that this file extends. If this file adds roles, that is the role `db`.
    #[serde(alias = "like")]
    pub extends: Option<String>,
    /// The port on which its nodes accept clients. Required, here or in the role that holds the data.
    pub port: u16,
    /// Its other ports, for replication or administration.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_ports: Vec<u16>,
    /// For a server with hard-coded ports on `localhost`: each node's port, or list of ports. A lab leads them to that node.
    /// It implies `nodes`, and each node's first port is its `port`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub localhost: Vec<peers::Ports>,
    /// How `$PEERS` lists each node, and `$OTHERS` each other node: with `{node}`, `{address}`, `{port}` and `{index}`, or
    /// sums such as `{index-1}`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peers: Option<String>,
    /// The separator in `$PEERS` and `$OTHERS`. Default: a comma.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peers_separator: Option<String>,
    /// How many nodes a lab gets, unless the trial sets `lab.nodes`.
    pub nodes: Option<u8>,
    /// The environment variables that the client and the steps on the control node need. schism
    /// neither sends them to hosts nor records them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
    /// Whether a finding keeps the nodes' disks although the system has secrets, which they may hold.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keep_disks: bool,
    /// Whether schism starts and wipes the system. Otherwise the system is attached, and gets only
    /// the faults in `allow`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deploy: bool,
    /// The faults and procedures that schism may apply to an attached system.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<Permission>,
    /// The settings that a trial or `--options` can choose. Steps get them as variables, and the client
    /// in its greeting. `{name}` stands for one in the names of packages and in `image.program`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, Choice>,
    /// Whether every node takes writes, so that no node leads.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub equals: bool,
    /// The minimum memory of a node, in megabytes.
    pub memory_mb: Option<u64>,
    /// The software that hosts of a lab need for it.
    #[serde(
        skip_serializing_if = "Recipe::is_empty",
        deserialize_with = "facts::image"
    )]
    #[schemars(with = "facts::Image")]
    pub image: Recipe,
    /// The files to copy to the hosts of a deployed system. Each key is a source, relative to this file,
    /// and its value is the target. With `process.run`, a relative target is in the node's directory.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upload: BTreeMap<PathBuf, String>,
    /// Files of the nodes that a run keeps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<String>,
    /// Runs on the control node every second; when it fails, or takes more than 5 s, the run ends.
    pub guard: Option<Step>,
    /// What its makers promise. Reports show the first quote that fits the options.
    #[serde(rename = "promise", skip_serializing_if = "Vec::is_empty")]
    pub quotes: Vec<Quote>,
    /// The shell commands that manage its nodes.
    pub steps: Steps,
    /// Its process on a node, or several by name.
    #[serde(
        rename = "process",
        with = "process::written",
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(with = "Process")]
    pub processes: Vec<Process>,
    /// Its roles, by name, in the order in which they start. `port`, `nodes`, `steps`, `process` and `logs` at the top of
    /// the file belong to the one that holds the data.
    #[serde(
        rename = "role",
        deserialize_with = "named::read",
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(with = "BTreeMap<String, Role>", extend("type" = ["object", "array"]))]
    pub roles: Vec<Role>,
    /// How its clients work.
    pub client: Client,
    /// A load generator. A system that has one needs no client.
    pub load: Option<own::Generator>,
    /// The system's invariants, by name. Every run checks them as the claim `invariants`.
    #[serde(rename = "invariant", skip_serializing_if = "BTreeMap::is_empty")]
    pub invariants: BTreeMap<String, own::Invariant>,
    /// Set by schism: the directory of this file, where clients and local steps start.
    #[serde(skip_serializing_if = "is_empty")]
    pub directory: PathBuf,
    /// Set by schism: the durability settings that the primary of a Compose project has reported.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reported_settings: BTreeMap<String, String>,
    /// Set by schism: the name of this file, if it has secrets. A stored trial reads them there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secrets_from: Option<PathBuf>,
    /// The hosts on which the system runs.
    #[serde(
        rename = "host",
        deserialize_with = "crate::hosts::inventory::read_hosts",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub hosts: Vec<Host>,
    /// The Compose services or pods on which the system runs. With `compose` and `deploy`, each run starts a project of its own.
    #[serde(rename = "hosts")]
    pub group: Option<Workload>,
    /// A file with its hosts, relative to this one.
    pub inventory: Option<PathBuf>,
    /// The errors after which a write certainly had no effect. If the list is given, any other *fail* is
    /// recorded as *info*.
    #[serde(rename = "refusal")]
    pub refusals: Option<Vec<Refusal>>,
    /// Images that replace `image` for some values of an option. The first that matches is used.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub image_for: Vec<ImageFor>,
    /// Its replication modes.
    #[serde(rename = "mode", skip_serializing_if = "Vec::is_empty")]
    pub modes: Vec<modes::Mode>,
    /// What `schism probe` needs to know.
    #[serde(skip_serializing_if = "is_default")]
    pub probe: Probing,
    /// What it promises.
    #[serde(skip_serializing_if = "is_default")]
    pub promises: Guarantees,
    /// Its maintenance and its upgrades.
    #[serde(skip_serializing_if = "is_default")]
    pub operations: Operating,
    /// How long it may take to fail over and to recover.
    #[serde(skip_serializing_if = "is_default")]
    pub timing: Timing,
    /// The configurations that are tested.
    #[serde(skip_serializing_if = "is_default")]
    pub explore: Exploring,
}

/// A guarantee from the system's documentation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Quote {
    /// The options under which the guarantee applies.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub when: BTreeMap<String, Word>,
    /// A quotation from that source, which reports show.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub quote: String,
    /// The claims that the guarantee implies. Those of every promise that applies must hold, unless `promises.claims` names others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<String>,
    /// Faults to add to `promises.survives` with these options.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub survives: Vec<String>,
    /// Faults that the system need not survive with these options. They are still tried, and a loss that needs one passes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub need_not_survive: Vec<String>,
    /// Exceptions to add to `promises.except-after` with these options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub except_after: BTreeMap<String, survival::After>,
    /// The default of `operations.upgrade-from` with these options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrade_from: BTreeMap<String, Word>,
    /// The default of `operations.rolling-upgrades` in upgrades from that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolling_upgrades: Option<bool>,
    /// The document or URL that states the guarantee.
    pub source: String,
}

/// A value that can be chosen, and those that can be chosen instead. A single value stands for any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum Choice {
    /// Any text will do.
    Free(Word),
    /// The first is chosen.
    OneOf(Vec<Word>),
}

/// A text, a number or a truth value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
#[serde(untagged)]
pub(crate) enum Word {
    /// A text.
    #[strum(transparent)]
    Text(String),
    /// A whole number.
    #[strum(transparent)]
    Number(i64),
    /// Yes or no.
    #[strum(transparent)]
    Truth(bool),
}

impl Choice {
    /// What is chosen, as a text.
    pub(crate) fn chosen(&self) -> String {
        match self {
            Self::Free(word) => word.to_string(),
            Self::OneOf(words) => words.first().map_or(String::new(), Word::to_string),
        }
    }

    /// Chooses that, if it is possible; else what is.
    fn choose(&mut self, wanted: Word) -> Result<(), String> {
        match self {
            Self::Free(word) => *word = wanted,
            Self::OneOf(words) => {
                let Some(at) = words
                    .iter()
                    .position(|word| word.to_string() == wanted.to_string())
                else {
                    let words: Vec<String> = words.iter().map(Word::to_string).collect();
                    return Err(words.join(", "));
                };
                words[..=at].rotate_right(1);
            }
        }
        Ok(())
    }
}

/// What may be done to an attached system, besides its load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Permission {
    Failover,
    Loss,
    Partition,
    Kill,
    Pause,
    Promote,
    Majority,
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn is_empty(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

/// How clients talk to the system: through a program, or with requests that this table describes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Client {
    /// The shipped database whose client and schema to use. The other keys change that client.
    pub like: Option<String>,
    /// The role that holds the data. Default: the only one with a step `leads`.
    pub role: Option<String>,
    /// The role of a proxy, to which clients send all but the final reads.
    pub through: Option<String>,
    /// A program that speaks JSON Lines, and its arguments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub program: Vec<String>,
    /// What the program needs on this machine besides a language: packages with its driver.
    #[serde(
        skip_serializing_if = "Recipe::is_empty",
        deserialize_with = "facts::image"
    )]
    #[schemars(with = "facts::Image")]
    pub drivers: Recipe,
    /// Where it finds them.
    #[serde(skip)]
    pub environment: BTreeMap<String, String>,
    /// Where the program of `like` is.
    #[serde(skip)]
    pub directory: Option<PathBuf>,
    /// Whether the client itself chooses the node, except for final reads.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub chooses: bool,
    /// HTTP requests.
    pub http: Option<Http>,
    /// Statements for a server that speaks the protocol of PostgreSQL.
    pub sql: Option<Sql>,
    /// Commands for a server that speaks the protocol of Redis.
    pub redis: Option<Redis>,
    /// Whether a node may forward a read to another one. The history then does not say which node served it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forwards: bool,
    /// Whether a queue delivers a message again until the client acknowledges it, which it does at its next operation.
    /// `queue` then means at-least-once delivery, and a dequeue that times out explains no loss.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub redelivers: bool,
    /// Whether `add` only submits a job, and `read-set` returns the jobs that ran. Default: true if a role without a port works beside
    /// the database, in a file with `extends` or `redelivers`.
    pub late_effects: Option<bool>,
    /// Which nodes are read at the end of a run. Default: each, but only a read that is known to be local supports
    /// `convergence`.
    pub final_reads: Option<FinalReads>,
}

/// Which nodes are read at the end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FinalReads {
    /// Every node, and each returns what it holds itself.
    EachNode,
    /// Only the leader, because followers refuse reads or forward them. Final reads then do not compare the replicas.
    Leader,
}

impl Client {
    /// Whether a final read is meant to show what a follower holds.
    pub(crate) fn reads_followers(&self) -> bool {
        !self.forwards && self.final_reads != Some(FinalReads::Leader)
    }

    /// Whether a message comes again unless it is acknowledged.
    pub(crate) fn acknowledges(&self) -> bool {
        self.redelivers || self.http.iter().any(|http| http.ack.is_some())
    }

    /// The operations that are described; none if a program says what it does.
    pub(crate) fn described(&self) -> Option<Vec<&'static str>> {
        let http = self.http.as_ref().map(Http::operations);
        let sql = || self.sql.as_ref().map(Sql::operations);
        let redis = || self.redis.as_ref().map(Redis::operations);
        http.or_else(sql).or_else(redis)
    }
}

impl SystemFile {
    /// Chooses what a trial asks for.
    pub(crate) fn choose(&mut self, options: BTreeMap<String, Word>) -> Result<(), String> {
        for (name, wanted) in options {
            let Some(option) = self.options.get_mut(&name) else {
                let options = self.chosen();
                if options.is_empty() {
                    return Err(format!("{} has no options; remove {name}", self.name));
                }
                let what = format!("option of {}", self.name);
                let names = options.keys().map(String::as_str);
                return Err(suggest::unknown(&what, &name, names));
            };
            let text = wanted.to_string();
            option.choose(wanted).map_err(|possible| {
                format!(
                    "{} cannot have {name} = {text:?}; choose {possible}",
                    self.name
                )
            })?;
        }
        Ok(())
    }

    /// What can be chosen for an option; nothing if there is no such choice.
    pub(crate) fn choices(&self, option: &str) -> &[Word] {
        match self.options.get(option) {
            Some(Choice::OneOf(words)) => words,
            _ => &[],
        }
    }

    /// The options with what is chosen.
    pub(crate) fn chosen(&self) -> BTreeMap<String, String> {
        let options = self.options.iter();
        options
            .map(|(name, choice)| (name.clone(), choice.chosen()))
            .collect()
    }

    /// A text of the file with the options filled in.
    fn fill_text(&self, text: &str) -> String {
        let fill = |text: String, (option, value): (String, String)| {
            text.replace(&format!("{{{option}}}"), &value)
        };
        self.chosen().into_iter().fold(text.to_owned(), fill)
    }

    /// A path with the options filled in. One that is absolute replaces what stands before it.
    pub(crate) fn fill_path(&self, path: &Path) -> PathBuf {
        path.iter()
            .map(|part| {
                part.to_str()
                    .map_or(part.to_owned(), |part| self.fill_text(part).into())
            })
            .collect()
    }

    /// A recipe of the file with the options filled in.
    pub(crate) fn fill_in(&self, recipe: &Recipe) -> Recipe {
        let mut recipe = recipe.clone();
        let is_default =
            |(option, value): &(String, String)| option.ends_with("version") && value == "debian";
        for (option, _) in self.chosen().into_iter().filter(is_default) {
            // Debian's package without a number depends on the release's default version.
            for package in &mut recipe.packages {
                *package = package
                    .replace(&format!("openjdk-{{{option}}}"), "default")
                    .replace(&format!("-{{{option}}}"), "");
            }
        }
        for path in recipe.program.iter_mut().chain(&mut recipe.directory) {
            *path = self.fill_path(path);
        }
        recipe.filled_in(|name| self.fill_text(name))
    }

    /// The client with the options filled in, and the prefix of the run's tables.
    pub(crate) fn filled_client(&self, tables: &str) -> Client {
        let mut data = settings::to_data(&self.client);
        secrets::map_texts(&mut data, &|text| {
            self.fill_text(text).replace("{tables}", tables)
        });
        let client: Client = settings::of_data(data).expect("texts stay texts");
        Client {
            environment: self.client.environment.clone(),
            directory: self.client.directory.clone(),
            ..client
        }
    }

    /// With its secrets, for clients and steps.
    pub(crate) fn revealed(&self) -> Result<Self, String> {
        let mut data = settings::to_data(self);
        secrets::map_texts(&mut data, &secrets::reveal);
        let mut revealed: Self = settings::of_data(data).map_err(|error| error.to_string())?;
        revealed
            .client
            .environment
            .clone_from(&self.client.environment);
        revealed.client.directory.clone_from(&self.client.directory);
        Ok(revealed)
    }

    /// What is wrong with it, and what to write instead.
    pub(crate) fn check(&self) -> Result<(), String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
        if self.name.is_empty() || !self.name.chars().all(is_plain) {
            return Err(format!(
                "the name {:?} must consist of letters, digits and `-`; write, for example, name = \
                 \"orders-db\"",
                self.name
            ));
        }
        if self.port == 0 {
            return Err("it has no port; write, for example, port = 5432".into());
        }
        if let Some(name) = self
            .options
            .keys()
            .find(|name| PLACES.contains(&name.as_str()))
        {
            return Err(format!(
                "the option {name} has the name of a part of each operation; give it another one"
            ));
        }
        self.check_client()?;
        self.check_own()?;
        self.check_roles()?;
        self.check_peers()?;
        self.check_facts()
    }

    fn check_client(&self) -> Result<(), String> {
        let client = &self.filled_client("");
        let ways = [
            !client.program.is_empty(),
            client.http.is_some(),
            client.sql.is_some(),
            client.redis.is_some(),
        ];
        if ways.iter().filter(|way| **way).count() != 1 && !self.has_only_generator() {
            return Err(
                "[client] needs one of program = [\"python3\", \"client.py\"], http, sql, redis and like; or name a load generator as load.run"
                    .into(),
            );
        }
        if client.final_reads == Some(FinalReads::Leader) && self.equals {
            return Err(
                "client.final-reads = \"leader\" needs a leader, and equals = true says that there is none; \
                 remove one, or write client.forwards = true"
                    .into(),
            );
        }
        match (&self.steps.shard, &self.steps.shard_of) {
            (None, Some(_)) => {
                return Err(
                    "the step shard-of needs the step shard, which prints the shard of a node"
                        .into(),
                );
            }
            (Some(_), None) if client.redis.is_none() => {
                return Err(
                    "the step shard needs the step shard-of, which prints the shard of $KEY".into(),
                );
            }
            _ => {}
        }
        if let Some(http) = &client.http {
            http.check()?;
        }
        if let Some(sql) = &client.sql {
            sql.check()?;
        }
        client.redis.as_ref().map_or(Ok(()), Redis::check)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: &str = "name = 'a'\nport = 1\nclient.program = ['x']\n";

    fn said(text: &str) -> String {
        match settings::read::<SystemFile>(text) {
            Ok(mut options) => options
                .imply()
                .and_then(|()| options.check())
                .err()
                .unwrap_or_default(),
            Err(error) => suggest::with_suggestion(&error.reason),
        }
    }

    #[test]
    fn a_step_is_a_text_or_a_table_and_is_written_as_a_table() {
        let text = format!(
            "{CLIENT}[steps]\nready = 'true'\nleads = {{ run = 'false', here = true, timeout = '2s' }}\n"
        );
        let options: SystemFile = settings::read(&text).unwrap();
        assert_eq!(options.steps.ready.as_ref().unwrap().run, "true");
        assert!(options.steps.leads.as_ref().unwrap().here);
        let written = settings::write(&options);
        assert_eq!(settings::read::<SystemFile>(&written).unwrap(), options);
    }

    #[test]
    fn an_option_is_one_of_those_that_the_file_names() {
        let text = format!(
            "{CLIENT}image.wheels = ['db=={{version}}']\n[options]\nversion = '1.0'\nacks = [1, 'all', 0]\n"
        );
        let mut options: SystemFile = settings::read(&text).unwrap();
        let choose = |options: &mut SystemFile, text: &str| {
            options.choose(settings::read(text).expect("options"))
        };
        assert_eq!(options.chosen()["acks"], "1");
        choose(&mut options, "acks = 'all'\nversion = '1.1'").unwrap();
        assert_eq!(options.chosen()["acks"], "all");
        assert_eq!(options.fill_in(&options.image).wheels, ["db==1.1"]);
        choose(&mut options, "acks = 1").unwrap();
        let error = choose(&mut options, "acks = 2").unwrap_err();
        assert!(error.contains("choose 1, all, 0"), "{error}");
        let error = choose(&mut options, "ack = 1").unwrap_err();
        assert!(error.contains("did you mean `acks`?"), "{error}");
    }

    #[test]
    fn the_version_debian_names_the_default_package() {
        let text = "image.packages = ['db-{version}', 'openjdk-{java-version}-jre', 'a-{kind}']\n\
                    options = { version = 'debian', java-version = 'debian', kind = 'debian' }";
        let mut system: SystemFile = settings::read(text).unwrap();
        assert_eq!(
            system.chosen_image().packages,
            ["db", "default-jre", "a-debian"]
        );
        system
            .choose(settings::read("version = 9\njava-version = 8").unwrap())
            .unwrap();
        assert_eq!(
            system.chosen_image().packages,
            ["db-9", "openjdk-8-jre", "a-debian"]
        );
    }

    #[test]
    fn each_mistake_is_named_with_its_remedy() {
        assert_eq!(said(CLIENT), "");
        for (text, word) in [
            (
                "name = 'a b'\nport = 1\nclient.program = ['x']",
                "letters, digits",
            ),
            ("name = 'a'\nclient.program = ['x']", "port = 5432"),
            ("name = 'a'\nport = 1", "[client] needs one of"),
            (&format!("{CLIENT}steps.wipe = 'rm'"), "deploy = true"),
            (&format!("{CLIENT}deploy = true"), "needs the step start"),
            (&format!("{CLIENT}nodes = 0"), "at least 1"),
            (&format!("{CLIENT}process.run = ' '"), "is empty"),
            (
                &format!("{CLIENT}process = {{ run = 'x', unit = 'x' }}"),
                "exactly one of run, unit",
            ),
            (
                &format!("{CLIENT}process = {{ run = 'x', user = 'a; b' }}"),
                "the name of a user",
            ),
            (
                &format!("{CLIENT}process.run = 'x'\nsteps.start = 'x'"),
                "both start the server",
            ),
            (
                &format!("{CLIENT}equals = true\nclient.final-reads = 'leader'"),
                "needs a leader",
            ),
            (&format!("{CLIENT}allow = ['kil']"), "did you mean `kill`?"),
            (
                &format!("{CLIENT}steps.leeds = 'x'"),
                "unknown field `leeds`",
            ),
            (&format!("{CLIENT}steps.ready = 3"), "a shell command"),
            (
                &format!("{CLIENT}steps.promote = 'x'"),
                "needs the step leads",
            ),
        ] {
            let said = said(text);
            assert!(said.contains(word), "{text}: {said}");
        }
    }
}
