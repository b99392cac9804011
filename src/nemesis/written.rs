//! Converts between a `[[fault]]` table, the public [`FaultPlan`], and the typed [`Fault`].
//!
//! `FaultPlan`, `FaultKind` and `Target` are exhaustive, so they cannot grow without breaking programs.
//! What they cannot hold is kept as JSON in one reserved entry of `FaultPlan::options`, and the fields
//! get the nearest released value. Only this module knows that.

use std::collections::BTreeSet;

use schemars::SchemaGenerator;
use serde::Deserialize;
use serde_json::{Map, Value as Data, json};

use super::effects::Effect;
use super::fault::{Fault, Reaction, THAT_NODE};
use super::schedule::FaultPlan;
use crate::settings;

/// No option of a system can have this name.
const RESERVED: &str = "+";
/// The keys of [`Reaction`].
const REACTION: [&str; 3] = ["name", "when", "delay"];
/// The keys that `FaultPlan` has for every kind.
const COMMON: [&str; 10] = [
    "target",
    "at",
    "for",
    "every",
    "irregular",
    "until",
    "group",
    "weight",
    "promote-after",
    "options",
];

impl FaultPlan {
    /// The typed fault; an error if its keys do not fit its kind.
    pub(crate) fn typed(&self) -> Result<Fault, String> {
        let mut table = settings::table(self);
        unpack_fault(&mut table);
        Fault::deserialize(settings::to_data(&table)).map_err(|error| error.to_string())
    }

    /// Whether it changes options of the system.
    pub(crate) fn has_options(&self) -> bool {
        self.options.keys().any(|name| name != RESERVED)
    }
}

/// Makes the faults of a trial file fit `FaultPlan`.
pub(crate) fn pack(trial: &mut Data) {
    let faults = trial.get_mut("fault").and_then(Data::as_array_mut);
    faults
        .into_iter()
        .flatten()
        .filter_map(Data::as_object_mut)
        .for_each(pack_fault);
}

/// The reverse of [`pack`].
pub(crate) fn unpack(trial: &mut toml::Table) {
    let faults = trial.get_mut("fault").and_then(toml::Value::as_array_mut);
    faults
        .into_iter()
        .flatten()
        .filter_map(toml::Value::as_table_mut)
        .for_each(unpack_fault);
}

fn pack_fault(fault: &mut Map<String, Data>) {
    let kind = fault.get("kind").cloned().unwrap_or_default();
    let newer = Effect::ROWS
        .iter()
        .find(|row| kind == row.name && kind != row.kind.as_str());
    let fits = |(key, value): &(String, Data)| match key.as_str() {
        "target" => value != THAT_NODE,
        key if newer.is_some() => COMMON.contains(&key),
        key => !REACTION.contains(&key),
    };
    let mut rest: Map<String, Data>;
    (*fault, rest) = std::mem::take(fault).into_iter().partition(fits);
    if rest.contains_key("target") {
        fault.insert("target".into(), "random".into());
    }
    if rest.contains_key("when") {
        fault.entry("at").or_insert("0s".into());
    }
    if let Some(row) = newer {
        fault.insert("kind".into(), row.kind.as_str().into());
        if row.undone_by.is_empty() && !fault.contains_key("for") {
            fault.insert("for".into(), "1ns".into());
            rest.insert("for".into(), Data::Null);
        }
    }
    if !rest.is_empty()
        && let Data::Object(options) = fault.entry("options").or_insert(json!({}))
    {
        options.insert(RESERVED.into(), Data::Object(rest).to_string().into());
    }
}

fn unpack_fault(fault: &mut toml::Table) {
    let Some(options) = fault.get_mut("options").and_then(toml::Value::as_table_mut) else {
        return;
    };
    let rest = options
        .get(RESERVED)
        .and_then(|rest| serde_json::from_str::<Map<_, _>>(rest.as_str()?).ok());
    let Some(rest) = rest else { return };
    options.remove(RESERVED);
    if options.is_empty() {
        fault.remove("options");
    }
    for (key, value) in rest {
        match toml::Value::try_from(value) {
            Ok(value) => fault.insert(key, value),
            Err(_null) => fault.remove(&key),
        };
    }
}

/// Adds the newer words to an error that lists the released kinds, targets or keys.
pub(crate) fn complete(error: &str) -> String {
    let newer = Effect::ROWS
        .iter()
        .filter(|row| row.name != row.kind.as_str());
    let kinds: BTreeSet<&str> = newer.map(|row| row.name).collect();
    let lists = [
        ("`throttle`, `unreachable`", Vec::from_iter(kinds)),
        ("`ring`, `bridge`", vec![THAT_NODE]),
        ("`undo`, `proof`", REACTION.to_vec()),
    ];
    lists.iter().fold(error.to_owned(), |error, (end, words)| {
        error.replace(end, &format!("{end}, `{}`", words.join("`, `")))
    })
}

/// Adds the newer kinds, targets and keys to the schema of `FaultPlan`.
pub(crate) fn complete_schema(schema: &mut Data) {
    let generator = || {
        SchemaGenerator::default()
            .settings()
            .clone()
            .with(|settings| settings.inline_subschemas = true)
            .into_generator()
    };
    let effects = generator().into_root_schema_for::<Effect>().to_value();
    let reaction = generator().into_root_schema_for::<Reaction>().to_value();
    let keys = &mut schema["properties"];
    for part in effects["oneOf"]
        .as_array()
        .into_iter()
        .flatten()
        .chain([&reaction])
    {
        for (key, form) in part["properties"].as_object().into_iter().flatten() {
            if keys[key].is_null() {
                keys[key] = form.clone();
            }
        }
    }
    keys["kind"]["enum"] = Effect::ROWS.iter().map(|row| row.name).collect();
    if let Some(words) = keys["target"]["anyOf"][0]["enum"].as_array_mut() {
        words.push(THAT_NODE.into());
    }
    let instant = Effect::ROWS.iter().filter(|row| row.undone_by.is_empty());
    let instant: Data = instant.map(|row| row.name).collect();
    schema["required"] = json!(["kind", "target"]);
    schema["allOf"] = json!([
        {"anyOf": [{"required": ["at"]}, {"required": ["when"]}]},
        {"anyOf": [{"required": ["for"]}, {"properties": {"kind": {"enum": instant}}}]},
    ]);
}
