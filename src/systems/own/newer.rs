//! The keys of a system file that the public [`Options`] cannot hold.
//!
//! `Options` is exhaustive, so it cannot grow without breaking programs. These keys are kept as JSON in one
//! reserved entry of `Options::options`.

use std::collections::BTreeMap;
use std::time::Duration;

use regex_lite::Regex;
use schemars::{JsonSchema, schema_for};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Data, json};

use super::file::{Options, Step, Word};
use super::refusals::Refusal;
use super::request::OPERATIONS;
use crate::hosts::image::Recipe;
use crate::{settings, suggest};

pub(super) const RESERVED: &str = "+";
/// Each key, after its table.
const KEYS: [(Option<&str>, &str); 8] = [
    (None, "refusal"),
    (None, "image-for"),
    (None, "probe"),
    (None, "explore"),
    (Some("steps"), "settings"),
    (Some("steps"), "before-load"),
    (Some("steps"), "before-final-reads"),
    (Some("client"), "forwards"),
];

#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct Newer {
    /// The errors after which a write certainly had no effect. If the list is given, any other *fail* is
    /// recorded as *info*.
    pub refusal: Option<Vec<Refusal>>,
    /// Images that replace `image` for some values of an option. The first that matches is used.
    image_for: Vec<ImageFor>,
    /// What `schism probe` needs to know.
    pub(super) probe: Probing,
    /// What `schism explore` needs to know.
    pub explore: Exploring,
    /// Prints what the leader reports of its settings, as lines of `name=value`, after the start and after each
    /// promotion. If a line names an option and has another value, the run is not valid.
    pub(super) settings: Option<Step>,
    /// Runs at the leader before each load. Unlike `prepare`, it runs again on a cluster that is reused.
    pub before_load: Option<Step>,
    /// Runs once, at the leader, between healing and the final reads.
    pub before_final_reads: Option<Step>,
    /// Whether another node than the one that is asked may serve a read. Histories then name no node.
    pub forwards: bool,
}

/// An image for some values of an option.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ImageFor {
    /// The option.
    option: String,
    /// A regular expression for its value.
    matches: String,
    /// The software.
    image: Recipe,
}

/// Facts for `schism probe`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Probing {
    /// How long nodes are paused. It must outlast the server's failure detector.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub outage: Duration,
    /// Why a check cannot be tried, by the name that `probe --strict` prints.
    pub skip: BTreeMap<String, String>,
}

impl Default for Probing {
    fn default() -> Self {
        Self {
            outage: Duration::from_secs(8),
            skip: BTreeMap::new(),
        }
    }
}

/// Facts for `schism explore`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Exploring {
    /// What it promises, besides its isolation level. Default: all that its workloads check.
    pub claims: Vec<String>,
    /// Faults that it promises to survive beyond those of processes and the network: `clock`, `power-loss`.
    pub survives: Vec<String>,
    /// Options that weaken no promise, with the values to draw from.
    pub vary: BTreeMap<String, Vec<Word>>,
    /// Maintenance commands for the shell of a node, by name.
    pub actions: BTreeMap<String, String>,
    /// Regular expressions for log lines that count as a crash.
    pub fatal: Vec<String>,
    /// The cluster sizes to draw from, in a lab. Default: 3.
    pub nodes: Vec<u8>,
    /// Whether it needs an operator after it has lost its majority. Faults then hit one node at a time.
    #[serde(rename = "needs-majority")]
    pub needs_majority: bool,
}

impl Options {
    pub(crate) fn newer(&self) -> Newer {
        self.read_newer().unwrap_or_default()
    }

    fn read_newer(&self) -> Result<Newer, String> {
        let Some(packed) = self.options.get(RESERVED) else {
            return Ok(Newer::default());
        };
        settings::read_json(packed.chosen().as_bytes())
            .map_err(|why| suggest::with_suggestion(&why))
    }

    /// The image for the chosen options.
    pub(super) fn chosen_image(&self) -> Recipe {
        let chosen = self.chosen();
        let fits = |other: &ImageFor| {
            let both = Regex::new(&other.matches)
                .ok()
                .zip(chosen.get(&other.option));
            both.is_some_and(|(pattern, value)| pattern.is_match(value))
        };
        let other = self.newer().image_for.into_iter().find(fits);
        self.fill_in(other.as_ref().map_or(&self.image, |other| &other.image))
    }

    pub(super) fn check_newer(&self) -> Result<(), String> {
        let Newer {
            refusal,
            image_for,
            explore,
            ..
        } = self.read_newer()?;
        let refusals = refusal.iter().flatten();
        let patterns = refusals
            .clone()
            .map(|refusal| &refusal.error)
            .chain(image_for.iter().map(|image| &image.matches));
        for pattern in patterns.chain(&explore.fatal) {
            Regex::new(pattern).map_err(|error| format!("the pattern /{pattern}/ does not parse: {error}; escape special characters with \\"))?;
        }
        if let Some(f) = refusals
            .flat_map(|refusal| &refusal.operations)
            .find(|f| !OPERATIONS.contains(&f.as_str()))
        {
            return Err(suggest::unknown(
                "operation of a refusal",
                f,
                OPERATIONS.iter().copied(),
            ));
        }
        let options = self.chosen();
        if let Some(image) = image_for
            .iter()
            .find(|image| !options.contains_key(&image.option))
        {
            return Err(suggest::unknown(
                "option of image-for",
                &image.option,
                options.keys().map(String::as_str),
            ));
        }
        for (name, values) in explore.vary {
            for value in values {
                self.clone()
                    .choose([(name.clone(), value)].into())
                    .map_err(|why| format!("explore.vary: {why}"))?;
            }
        }
        Ok(())
    }
}

/// Prepares a system file as it is written for [`Options`].
pub(crate) fn pack(system: &mut Data) {
    let mut take = |(table, key): (Option<&str>, &str)| {
        let table = match table {
            Some(table) => system.get_mut(table)?,
            None => &mut *system,
        };
        table.as_object_mut()?.remove_entry(key)
    };
    let newer: serde_json::Map<_, _> = KEYS.into_iter().filter_map(&mut take).collect();
    if !newer.is_empty()
        && let options @ (Data::Null | Data::Object(_)) = &mut system["options"]
    {
        options[RESERVED] = Data::Object(newer).to_string().into();
    }
}

/// The inverse of [`pack`].
pub(crate) fn unpack(system: &mut toml::Table) {
    let packed = system
        .get_mut("options")
        .and_then(|options| options.as_table_mut()?.remove(RESERVED));
    let mut newer: toml::Table = packed
        .and_then(|packed| serde_json::from_str(packed.as_str()?).ok())
        .unwrap_or_default();
    for (table, key) in KEYS {
        let table = match table {
            Some(table) => system.get_mut(table).and_then(toml::Value::as_table_mut),
            None => Some(&mut *system),
        };
        if let Some((table, value)) = table.zip(newer.remove(key)) {
            table.insert(key.to_owned(), value);
        }
    }
}

/// Adds the keys to a schema that has `Options` at the JSON pointer `system`.
pub(crate) fn complete_schema(schema: &mut Data, system: &str) {
    let mut newer = schema_for!(Newer).to_value();
    for (table, key) in KEYS {
        let table = match table {
            Some("steps") => "/$defs/Steps",
            Some(_) => "/$defs/Client",
            None => system,
        };
        schema.pointer_mut(table).expect("it has the table")["properties"][key] =
            newer["properties"][key].take();
    }
    for (name, definition) in newer["$defs"].as_object().into_iter().flatten() {
        if schema["$defs"][name].is_null() {
            schema["$defs"][name] = json!(definition);
        }
    }
}
