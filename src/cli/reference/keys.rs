//! The reference of the keys of trial files and system files.

use std::cell::RefCell;

use serde_json::{Value, json};

use super::{example, missing, page_head, table};
use crate::commands::schema;

pub(super) const TRIAL: &str = "trial-file.md";
pub(super) const SYSTEM: &str = "system-file.md";
pub(super) const MODES: &str = "modes.md";

/// Each table of the schema in order: its page, its definition and its heading.
const TABLES: &[(&str, &str, &str)] = &[
    (TRIAL, "TrialFile", "Top level"),
    (TRIAL, "Load", "`[load]`"),
    (TRIAL, "FaultTable", "`[[fault]]`"),
    (TRIAL, "Round", "Round"),
    (TRIAL, "Lab", "`[lab]`"),
    (TRIAL, "Region", "`[[region]]`"),
    (TRIAL, "Label", "`[label]`"),
    (TRIAL, "Variant", "Variant"),
    (TRIAL, "Host", "`[[host]]`"),
    (SYSTEM, "SystemFile", "Top level"),
    (SYSTEM, "Steps", "`[steps]`"),
    (SYSTEM, "Step", "Step"),
    (SYSTEM, "Process", "`[process]`"),
    (SYSTEM, "Role", "`[role.NAME]`"),
    (SYSTEM, "Workload", "`[hosts]`"),
    (SYSTEM, "Image", "Image"),
    (SYSTEM, "Quote", "`[[promise]]`"),
    (SYSTEM, "ImageFor", "`[[image-for]]`"),
    (SYSTEM, "NamedMode", "`[[mode]]`"),
    (SYSTEM, "Refusal", "`[[refusal]]`"),
    (SYSTEM, "Probing", "`[probe]`"),
    (SYSTEM, "Guarantees", "`[promises]`"),
    (SYSTEM, "Workaround", "`[[promises.workarounds]]`"),
    (SYSTEM, "Operating", "`[operations]`"),
    (SYSTEM, "Timing", "`[timing]`"),
    (SYSTEM, "Exploring", "`[explore]`"),
    (SYSTEM, "Generator", "`[load]`"),
    (SYSTEM, "Invariant", "`[invariant.NAME]`"),
    (SYSTEM, "Client", "`[client]`"),
    (SYSTEM, "Sql", "`[client.sql]`"),
    (SYSTEM, "Transaction", "`[client.sql.txn]`"),
    (SYSTEM, "Redis", "`[client.redis]`"),
    (SYSTEM, "Transaction2", "`[client.redis.txn]`"),
    (SYSTEM, "Http", "`[client.http]`"),
    (SYSTEM, "Tls", "TLS"),
    (SYSTEM, "HttpTransaction", "`[client.http.txn]`"),
    (SYSTEM, "HttpOperation", "Request"),
    (SYSTEM, "Rule", "Rule"),
    (SYSTEM, "ErrorRule", "`[[client.http.error]]`"),
    (MODES, "Mode", "`[leader-follower]`"),
    (MODES, "RaftMode", "`[raft]`"),
    (MODES, "MultiLeaderMode", "`[multi-leader]`"),
    (MODES, "LeaderlessMode", "`[leaderless]`"),
];

pub(super) fn trial() -> String {
    let introduction = "A trial file is TOML; [Trials](../trials.md) shows how to write one. A duration \
                        is a string with a unit,\nsuch as `\"500ms\"`. `schism schema trial` prints \
                        the JSON Schema.";
    page_head("Trial file", introduction) + &Schema::new().sections(TRIAL)
}

pub(super) fn system() -> String {
    let introduction = "A system file is TOML; [Your own system](../own-system.md) shows how to write \
                        one.\n`schism schema system` prints the JSON Schema.";
    page_head("System file", introduction) + &Schema::new().sections(SYSTEM)
}

pub(super) fn modes() -> String {
    let schema = Schema::new();
    let introduction = "A trial selects a mode of the [reference nodes](../../fixtures/README.md) with \
                        `system`, and configures\nit in the table of the same name.";
    let mut text = page_head("Mode settings", introduction) + &schema.sections(MODES);
    text += "\n## Bugs\n\n`trials/bugs` has a trial for each deliberate bug.\n\n| bug | effect |\n|---|---|\n";
    for (name, effect) in schema.choices(&schema.root["$defs"]["Bug"]) {
        text += &format!("| `{name}` | {} |\n", effect.replace('\n', " "));
    }
    text
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn description(node: &Value) -> &str {
    node["description"].as_str().unwrap_or_default()
}

/// The definition that a node refers to.
fn target(node: &Value) -> Option<&str> {
    node["$ref"].as_str()?.strip_prefix("#/$defs/")
}

/// A link to the section of a definition, if it has one.
fn link(definition: &str) -> Option<String> {
    if definition == "Bug" {
        return Some("[bug](#bugs)".into());
    }
    let definition = if definition == "Recipe" {
        "Image"
    } else {
        definition
    };
    let (page, _, heading) = TABLES.iter().find(|table| table.1 == definition)?;
    let anchor = heading
        .to_lowercase()
        .replace(['`', '[', ']', '.'], "")
        .replace(' ', "-");
    let is_named = !heading.contains(['`', ' ']);
    let name = if is_named { &anchor } else { "table" };
    Some(format!("[{name}]({page}#{anchor})"))
}

/// The schema of a trial, which includes that of a system file.
struct Schema {
    root: Value,
    /// The examples shown so far, each after the schema of its key.
    examples: RefCell<Vec<(Value, Value)>>,
}

impl Schema {
    fn new() -> Self {
        let mut root = schema::trial();
        root["$defs"]["TrialFile"] =
            json!({"properties": root["properties"], "required": ["name"]});

        Self {
            root,
            examples: RefCell::default(),
        }
    }

    fn sections(&self, page: &str) -> String {
        let mut text = String::new();
        for (_, name, heading) in TABLES.iter().filter(|table| table.0 == page) {
            let definition = &self.root["$defs"][name];
            let forms = std::iter::once(definition).chain(list(&definition["oneOf"]));
            let mut rows = Vec::new();
            for form in forms {
                for (key, node) in form["properties"].as_object().into_iter().flatten() {
                    let is_inherited = node.get("$ref").is_some() && target(node).is_none();
                    // The Redis client shares the type of the SQL client, and does not use these.
                    let is_unused = *name == "Transaction2" && ["begin", "scan"].contains(&&**key);
                    if !is_inherited && !is_unused {
                        rows.push(self.row(name, form, key));
                    }
                }
            }
            assert!(!rows.is_empty(), "the schema has no table {name}");
            rows.sort_by_key(|[_, _, default, ..]| default != "required");
            let head = format!("\n## {heading}\n\n{}", description(definition));
            text += &format!("{}\n{}", head.trim_end(), table("key", &rows));
        }
        self.validate_examples();
        text
    }

    fn row(&self, table: &str, form: &Value, key: &str) -> [String; 5] {
        let node = &form["properties"][key];
        let kind = self.types(node).join(" or ");
        // The schema omits a default that is not serialised, which is the zero of its type.
        let default = match (&node["default"], node["type"].as_str()) {
            _ if list(&self.root["$defs"][table]["required"]).contains(&key.into()) => {
                "required".into()
            }
            (Value::Null, Some("boolean")) => "`false`".into(),
            (Value::Null, Some("integer")) => "`0`".into(),
            (Value::Null | Value::Object(_), _) => String::new(),
            (value, _) => format!("`{value}`"),
        };
        let mut meaning = description(node.get("description").map_or(form, |_| node)).to_owned();
        for (choice, about) in self
            .choices(node)
            .iter()
            .filter(|choice| !choice.1.is_empty())
        {
            meaning += &format!("<br>`{choice}`: {about}");
        }
        [
            format!("`{key}`"),
            kind,
            default,
            self.example(table, key, node),
            meaning,
        ]
    }

    /// The nodes that a node refers to, or offers a choice of.
    fn alternatives<'s>(&'s self, node: &'s Value) -> impl Iterator<Item = &'s Value> {
        let target = target(node).map(|name| &self.root["$defs"][name]);
        target
            .into_iter()
            .chain(list(&node["anyOf"]))
            .chain(list(&node["oneOf"]))
    }

    /// The strings that a node enumerates, each with its description.
    fn choices<'s>(&'s self, node: &'s Value) -> Vec<(&'s str, &'s str)> {
        let one = node["const"].as_str().map(|name| (name, description(node)));
        let several = list(&node["enum"])
            .iter()
            .filter_map(|name| Some((name.as_str()?, "")));
        let nested = self.alternatives(node).flat_map(|node| self.choices(node));
        one.into_iter().chain(several).chain(nested).collect()
    }

    fn types(&self, node: &Value) -> Vec<String> {
        if let Some(link) = target(node).and_then(link) {
            return vec![link];
        }
        assert!(node.get("properties").is_none(), "TABLES lacks {node}");
        if node.get("enum").is_some() || node["oneOf"][0].get("const").is_some() {
            let names = self
                .choices(node)
                .into_iter()
                .map(|(name, _)| format!("`{name}`"));
            return vec![names.collect::<Vec<_>>().join(", ")];
        }
        if self.alternatives(node).next().is_some() {
            return self
                .alternatives(node)
                .flat_map(|node| self.types(node))
                .collect();
        }
        let of = |key: &str| match self.types(&node[key]).as_slice() {
            [one] => one.clone(),
            several => format!("({})", several.join(" or ")),
        };
        // An optional key has the types `[T, "null"]`.
        match node["type"].as_str().or(node["type"][0].as_str()) {
            Some("null") => Vec::new(),
            Some("array") => vec![format!("array of {}", of("items"))],
            Some("object") => vec![format!("table of {}", of("additionalProperties"))],
            name => vec![name.unwrap_or("any").to_owned()],
        }
    }

    /// The example of a key. Booleans and enumerations need none.
    fn example(&self, table: &str, key: &str, node: &Value) -> String {
        let value = match example(table, key) {
            Some(value) => value,
            None if node["type"] == "boolean" || !self.choices(node).is_empty() => {
                return String::new();
            }
            None => return missing(table, key),
        };
        self.examples
            .borrow_mut()
            .push((node.clone(), json!(value)));
        format!("`{value}`")
    }

    /// Validates all examples at once, because compiling the schema is slow.
    fn validate_examples(&self) {
        let (nodes, values): (Vec<Value>, Vec<Value>) = self.examples.take().into_iter().unzip();
        let schema = json!({
            "$defs": self.root["$defs"],
            "properties": self.root["properties"],
            "prefixItems": nodes,
        });
        let (mut compiler, mut schemas) = (boon::Compiler::new(), boon::Schemas::new());
        compiler.add_resource("examples.json", schema).unwrap();
        let index = compiler.compile("examples.json", &mut schemas).unwrap();
        let values = Value::Array(values);
        let result = schemas.validate(&values, index);
        assert!(result.is_ok(), "{:#}\nin {values}", result.unwrap_err());
    }
}
