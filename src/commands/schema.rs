//! `schism schema`: the form of what is written and read, as JSON Schema.

use clap::Args;
use schemars::schema_for;
use serde_json::{Value, json};

use crate::report::{campaign, verdict};
use crate::systems::own;
use crate::trial::Plan;

/// Flags of `schism schema`.
#[derive(Debug, Args)]
pub(crate) struct SchemaArgs {
    /// The kind of file.
    pub what: Schema,
}

/// What has a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Schema {
    /// verdict.json of a run.
    Verdict,
    /// verdict.json of a campaign.
    Campaign,
    /// A trial file.
    Trial,
    /// A system file.
    System,
}

/// The schema.
pub(crate) fn run(args: &SchemaArgs) -> String {
    match args.what {
        Schema::Verdict => verdict::schema(),
        Schema::Campaign => campaign::schema(),
        Schema::Trial => format!("{:#}", trial()),
        Schema::System => format!("{:#}", system()),
    }
}

/// The schema of a system file.
pub(crate) fn system() -> Value {
    let mut schema = schema_for!(own::Options).to_value();
    own::newer::complete_schema(&mut schema, "");
    schema["title"] = "System file".into();
    schema["required"] = json!(["name", "port", "client"]);
    schema
}

/// The schema of a trial file: that of [`Plan`], plus what is resolved before a `Plan` is read,
/// namely the system's file, the modes and the cases.
pub(crate) fn trial() -> Value {
    let mut schema = schema_for!(Plan).to_value();
    crate::nemesis::written::complete_schema(&mut schema["$defs"]["FaultPlan"]);
    own::newer::complete_schema(&mut schema, "/$defs/Options");
    let databases: Vec<&str> = own::shipped().map(|(name, _)| name).collect();
    schema["properties"]["system"] = json!({
        "description": "The system under test: a reference mode, a shipped database, or the path \
                        of a system file, relative to the trial file.",
        "default": schema["properties"]["system"]["default"],
        "anyOf": [
            {"$ref": "#/$defs/SystemName"},
            {"type": "string", "enum": databases},
            {"type": "string", "pattern": "\\.toml$"},
        ],
    });
    schema["$defs"]["Variant"] = variant(&schema);
    for (key, description) in [
        (
            "mode",
            "Variants of the trial. The file stands for each mode combined with each case.",
        ),
        (
            "case",
            "Variants that are combined with each mode, usually faults.",
        ),
    ] {
        let items = json!({"$ref": "#/$defs/Variant"});
        schema["properties"][key] =
            json!({"description": description, "type": "array", "items": items});
    }
    schema["required"] = json!([]);
    schema["anyOf"] = json!([{"required": ["name"]}, {"required": ["mode"]}]);
    schema["dependentRequired"] = json!({"case": ["mode"]});
    schema
}

/// A `[[mode]]` or a `[[case]]`.
fn variant(trial: &Value) -> Value {
    let string = |description| json!({"type": "string", "description": description});
    let mut keys = json!({
        "name": string("Its part of the trial's name."),
        "label": string("Its name in tables."),
        "note": string("A remark for readers of the results."),
        "cases": {
            "description": "In a mode: overrides for single cases, by name.",
            "type": "object",
            "additionalProperties": {"$ref": "#/$defs/Variant"},
        },
    });
    for (key, _) in trial["properties"].as_object().into_iter().flatten() {
        if keys.get(key).is_none() {
            keys[key] = json!({"$ref": format!("#/properties/{key}")});
        }
    }
    json!({
        "description": "A mode or a case. It may also have any top-level key, which overrides that \
                        of the file. The faults of a case are added to the others.",
        "type": "object",
        "properties": keys,
        "additionalProperties": false,
    })
}
