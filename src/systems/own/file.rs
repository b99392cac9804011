//! The file that describes a system of the user's own.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use schemars::JsonSchema;
use serde::de::{self, value::MapAccessDeserializer};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::http::Http;
use super::newer::RESERVED;
use super::redis::Redis;
use super::sql::Sql;
use super::template::PLACES;
use crate::hosts::containers::Group;
use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::secrets;
use crate::settings;
use crate::suggest;

/// A system of the user's own: how to steer its nodes, and how its clients work.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Options {
    /// What reports call it.
    pub name: String,
    /// The port on which its nodes accept clients.
    pub port: u16,
    /// Its other ports, for replication or administration.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_ports: Vec<u16>,
    /// Variables that must be set where schism runs: for the client, and for steps there. They are
    /// neither sent nor recorded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
    /// Whether schism starts and wipes it. Otherwise it is attached: it was there before, and
    /// nothing happens to it that is not allowed by name.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deploy: bool,
    /// What may be done to an attached system: `failover`, `partition`, `loss`, `kill`, `pause`, `promote`, `majority`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<String>,
    /// What a trial can choose under `[options]`. Steps have them as variables, the client gets
    /// them, and `{name}` stands for them in the names of packages.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, Choice>,
    /// Whether every node takes writes, so that no node leads.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub equals: bool,
    /// The minimum memory of a node, in megabytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u64>,
    /// The software that hosts of a lab need for it.
    #[serde(skip_serializing_if = "Recipe::is_empty")]
    pub image: Recipe,
    /// Whether the run moves clocks.
    #[serde(skip)]
    pub moves_clocks: bool,
    /// Files for the hosts: from here, relative to this file, to where. Only if it is deployed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upload: BTreeMap<PathBuf, String>,
    /// Files of the nodes that a run keeps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<String>,
    /// Runs on the control node every second; when it fails, or takes more than 5 s, the run ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard: Option<Step>,
    /// What its makers say of acknowledged writes; the first that fits what is chosen.
    #[serde(rename = "promise", skip_serializing_if = "Vec::is_empty")]
    pub promises: Vec<Quote>,
    /// The shell commands that manage its nodes.
    pub steps: Steps,
    /// Its process on a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub process: Option<Process>,
    /// How its clients work.
    pub client: Client,
    /// Set by schism: the directory of this file, where clients and local steps start.
    #[serde(skip_serializing_if = "is_empty")]
    pub directory: PathBuf,
    /// Its hosts. They become those of the trial.
    #[serde(rename = "host", skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<Host>,
    /// Its hosts, by the name of what runs them.
    #[serde(rename = "hosts", skip_serializing_if = "Option::is_none")]
    pub group: Option<Group>,
    /// A file with its hosts, relative to this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<PathBuf>,
}

/// A sentence of the makers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Quote {
    /// The options for which they say it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub when: BTreeMap<String, Word>,
    /// Their words.
    pub quote: String,
    /// Where they stand.
    pub source: String,
}

/// A value that can be chosen, and those that can be chosen instead. A single value stands for any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Choice {
    /// Any text will do.
    Free(Word),
    /// The first is chosen.
    OneOf(Vec<Word>),
}

/// A text, a number or a truth value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Word {
    /// A text.
    Text(String),
    /// A whole number.
    Number(i64),
    /// Yes or no.
    Truth(bool),
}

impl fmt::Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Number(number) => write!(f, "{number}"),
            Self::Truth(truth) => write!(f, "{truth}"),
        }
    }
}

impl Choice {
    /// What is chosen, as a text.
    pub(super) fn chosen(&self) -> String {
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
                let Some(at) = words.iter().position(|word| *word == wanted) else {
                    let words: Vec<String> = words.iter().map(Word::to_string).collect();
                    return Err(words.join(", "));
                };
                words[..=at].rotate_right(1);
            }
        }
        Ok(())
    }
}

/// What can be allowed for an attached system, besides its load.
const ALLOWED: [&str; 7] = [
    "failover",
    "loss",
    "partition",
    "kill",
    "pause",
    "promote",
    "majority",
];

fn is_empty(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

/// Shell commands, by when they run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Steps {
    /// Removes all that an earlier run left, before and after each run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wipe: Option<Step>,
    /// Installs it on a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub install: Option<Step>,
    /// Starts a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<Step>,
    /// Exit status 0: the node answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Step>,
    /// Exit status 0: the node leads; 1: it does not; else nobody can tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leads: Option<Step>,
    /// Runs once, at the leader, before the load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prepare: Option<Step>,
    /// Runs once, at the leader, after the load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finish: Option<Step>,
    /// Makes a node lead. It can choose another one that can be reached, and print its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promote: Option<Step>,
    /// Makes a node follow the one that leads, after the faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejoin: Option<Step>,
    /// Takes a node out of its group. `$LEADER_ADDRESS` is that of another one, the leader if it can be.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leave: Option<Step>,
    /// Lets the group know that a node without any data joins, before it is started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub join: Option<Step>,
    /// Exit status 0: the node has all that the leader has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settled: Option<Step>,
    /// Prints all that the node holds, or a digest of it: nodes that are equal print the same. If it
    /// begins with a number, that is the place in the log after which the node holds it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<Step>,
    /// Prints the time that the node has, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Step>,
    /// The first line that it prints is the version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<Step>,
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

/// How the process of a node is found: by exactly one of these keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub enum Process {
    /// It is the main process of this service of systemd.
    Unit(String),
    /// It runs this program. Its children may run it, too.
    Program(String),
    /// The file with its process id.
    PidFile(String),
}

/// How clients ask the system: by a program, or by requests that are described here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Client {
    /// A program that speaks JSON Lines, and its arguments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub program: Vec<String>,
    /// What the program needs on this machine besides a language: packages with its driver.
    #[serde(skip_serializing_if = "Recipe::is_empty")]
    pub drivers: Recipe,
    /// Where it finds them.
    #[serde(skip)]
    pub environment: BTreeMap<String, String>,
    /// Whether the client itself chooses the node, except for final reads.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub chooses: bool,
    /// HTTP requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<Http>,
    /// Statements for a server that speaks the protocol of PostgreSQL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sql: Option<Sql>,
    /// Commands for a server that speaks the protocol of Redis.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redis: Option<Redis>,
}

impl Client {
    /// The operations that are described; none if a program says what it does.
    pub(super) fn described(&self) -> Option<Vec<&'static str>> {
        let http = self.http.as_ref().map(Http::names);
        let sql = || self.sql.as_ref().map(Sql::operations);
        let redis = || self.redis.as_ref().map(Redis::operations);
        http.or_else(sql).or_else(redis)
    }
}

impl Options {
    /// Chooses what a trial asks for.
    pub(crate) fn choose(&mut self, options: BTreeMap<String, Word>) -> Result<(), String> {
        for (name, wanted) in options {
            let Some(option) = self.options.get_mut(&name).filter(|_| name != RESERVED) else {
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
        let options = self.options.iter().filter(|(name, _)| *name != RESERVED);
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

    /// A recipe of the file with the options filled in.
    pub(super) fn fill_in(&self, recipe: &Recipe) -> Recipe {
        recipe.filled_in(|name| self.fill_text(name))
    }

    /// The client with the options filled in, and the prefix of the run's tables.
    pub(super) fn filled_client(&self, tables: &str) -> Client {
        let mut data = settings::to_data(&self.client);
        secrets::map_texts(&mut data, &|text| {
            self.fill_text(text).replace("{tables}", tables)
        });
        let client: Client = settings::of_data(data).expect("texts stay texts");
        Client {
            environment: self.client.environment.clone(),
            ..client
        }
    }

    /// As a system file has it.
    pub(crate) fn written(&self) -> toml::Table {
        let mut table = settings::table(self);
        super::newer::unpack(&mut table);
        table
    }

    /// With its secrets, for clients and steps.
    pub(super) fn revealed(&self) -> Self {
        let mut data = settings::to_data(&self.written());
        secrets::map_texts(&mut data, &secrets::reveal);
        super::newer::pack(&mut data);
        let mut revealed: Self = settings::of_data(data).expect("texts stay texts");
        revealed.moves_clocks = self.moves_clocks;
        revealed
            .client
            .environment
            .clone_from(&self.client.environment);
        revealed
    }

    /// What is wrong with it, and what to write instead.
    pub(super) fn check(&self) -> Result<(), String> {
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
        self.check_steps()?;
        self.check_newer()?;
        let is_unknown = |word: &&String| !ALLOWED.contains(&word.as_str());
        match self.allow.iter().find(is_unknown) {
            Some(word) => Err(suggest::unknown("word of allow", word, ALLOWED)),
            None => Ok(()),
        }
    }

    fn check_client(&self) -> Result<(), String> {
        let client = &self.filled_client("");
        let ways = [
            !client.program.is_empty(),
            client.http.is_some(),
            client.sql.is_some(),
            client.redis.is_some(),
        ];
        if ways.iter().filter(|way| **way).count() != 1 {
            return Err(
                "[client] needs one of program = [\"python3\", \"client.py\"], http, sql and redis"
                    .into(),
            );
        }
        if let Some(http) = &client.http {
            http.check()?;
        }
        if let Some(sql) = &client.sql {
            sql.check()?;
        }
        client.redis.as_ref().map_or(Ok(()), Redis::check)
    }

    fn check_steps(&self) -> Result<(), String> {
        let Steps {
            install,
            start,
            wipe,
            promote,
            leads,
            ..
        } = &self.steps;
        if self.deploy {
            for (name, step) in [("start", start), ("wipe", wipe)] {
                if step.is_none() {
                    return Err(format!(
                        "deploy = true needs the step {name}; without deploy the system is attached, \
                         and nothing is installed or wiped"
                    ));
                }
            }
        } else {
            for (name, is_there) in [
                ("the step install", install.is_some()),
                ("the step wipe", wipe.is_some()),
                ("upload", !self.upload.is_empty()),
            ] {
                if is_there {
                    return Err(format!(
                        "{name} is for systems that schism deploys: write deploy = true, if all that \
                         the nodes hold may be deleted, or remove it"
                    ));
                }
            }
        }
        let steps = settings::to_data(&self.steps);
        let mut by_client = steps
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(_, step)| step["run"] == super::description::BY_CLIENT);
        if let Some((name, _)) =
            by_client.find(|(name, _)| !["leads", "prepare", "finish"].contains(&name.as_str()))
        {
            return Err(format!(
                "the client cannot take the step {name}; write a shell command"
            ));
        }
        if promote.is_some() && leads.is_none() {
            return Err("the step promote needs the step leads, which says who leads".into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: &str = "name = 'a'\nport = 1\nclient.program = ['x']\n";

    fn said(text: &str) -> String {
        match settings::read::<Options>(text) {
            Ok(options) => options.check().err().unwrap_or_default(),
            Err(error) => error.reason,
        }
    }

    #[test]
    fn a_step_is_a_text_or_a_table_and_is_written_as_a_table() {
        let text = format!(
            "{CLIENT}[steps]\nready = 'true'\nleads = {{ run = 'false', here = true, timeout = '2s' }}\n"
        );
        let options: Options = settings::read(&text).unwrap();
        assert_eq!(options.steps.ready.as_ref().unwrap().run, "true");
        assert!(options.steps.leads.as_ref().unwrap().here);
        let written = settings::write(&options);
        assert_eq!(settings::read::<Options>(&written).unwrap(), options);
    }

    #[test]
    fn an_option_is_one_of_those_that_the_file_names() {
        let text = format!(
            "{CLIENT}image.wheels = ['db=={{version}}']\n[options]\nversion = '1.0'\nacks = [1, 'all', 0]\n"
        );
        let mut options: Options = settings::read(&text).unwrap();
        let choose = |options: &mut Options, text: &str| {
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
