//! `schism schema`: the form of what is written and read, as JSON Schema.

use clap::Args;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, schema_for};
use serde_json::{Value, json};

use crate::report::campaign::CampaignVerdict;
use crate::report::verdict::RunVerdict;
use crate::systems::description::SystemFile;
use crate::trial::file::TrialFile;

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
        Schema::Verdict => written::<RunVerdict>(),
        Schema::Campaign => written::<CampaignVerdict>(),
        Schema::Trial => format!("{:#}", trial()),
        Schema::System => format!("{:#}", schema_for!(SystemFile).to_value()),
    }
}

/// The schema of a file that schism writes.
fn written<T: JsonSchema>() -> String {
    let settings = SchemaSettings::default().for_serialize();
    let schema = settings.into_generator().into_root_schema_for::<T>();
    serde_json::to_string_pretty(&schema).expect("the schema has a form in JSON")
}

/// The schema of a trial file, with its modes and cases.
pub(crate) fn trial() -> Value {
    let mut schema = schema_for!(TrialFile).to_value();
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
