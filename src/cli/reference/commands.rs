//! The reference of commands and flags.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgAction, Command};

use super::{example, missing, page_head, table};
use crate::cli::help::{GROUPS, examples};

/// The command under which each row stands.
type Shown = BTreeMap<[String; 5], String>;

pub(super) fn page() -> String {
    let program = crate::cli::command();
    let mut text = page_head("Commands", "| task | commands |\n|---|---|");
    for (task, names) in GROUPS {
        let links = names.iter().map(|name| format!("[{name}](#schism-{name})"));
        text += &format!("| {task} | {} |\n", links.collect::<Vec<_>>().join(", "));
    }
    text += "\nA flag overrides its environment variable. The [exit codes](../exit-0.md) have a page of their \
             own.\nEvery command accepts `--help`, `--version` and these flags:\n";
    let mut shown = Shown::new();
    text += &arguments(&program, "schism", &mut shown).0;
    for name in GROUPS.iter().flat_map(|(_, names)| *names) {
        text += &section(program.find_subcommand(name).unwrap(), "schism", &mut shown);
    }
    text
}

fn section(command: &Command, parent: &str, shown: &mut Shown) -> String {
    let path = format!("{parent} {}", command.get_name());
    let (arguments, shared) = arguments(command, &path, shown);
    let mut text = format!("\n## {path}\n\n{}.{shared}\n", command.get_about().unwrap());
    if !command.has_subcommands() {
        text += &format!("\n    {}\n", examples(&path).join("\n    "));
    }
    text += &arguments;
    let visible = command
        .get_subcommands()
        .filter(|command| !command.is_hide_set());
    text.extend(visible.map(|command| section(command, &path, shown)));
    text
}

/// The table, and a sentence that links the flags which an earlier command has too.
fn arguments(command: &Command, path: &str, shown: &mut Shown) -> (String, String) {
    let (mut rows, mut links) = (Vec::new(), Vec::new());
    for arg in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
        let row = row(command.get_name(), arg);
        let first = shown.entry(row.clone()).or_insert_with(|| path.to_owned());
        match arg.get_long().filter(|_| first != path) {
            Some(flag) => links.push(format!("[`--{flag}`](#{})", first.replace(' ', "-"))),
            None => rows.push(row),
        }
    }
    let shared = (!links.is_empty()).then(|| format!(" Shared flags: {}.", links.join(", ")));
    (table("argument", &rows), shared.unwrap_or_default())
}

fn row(command: &str, arg: &Arg) -> [String; 5] {
    let flag = arg.get_long().map(|long| format!("--{long}"));
    let name = flag.unwrap_or_else(|| arg.get_value_names().unwrap()[0].to_string());
    let short = arg
        .get_short()
        .map_or(String::new(), |short| format!("`-{short}`, "));
    let takes_value = arg.get_action().takes_values();
    let default = match default(arg) {
        _ if arg.is_required_set() => "required".into(),
        Some(value) if takes_value => format!("`{value}`"),
        _ => String::new(),
    };
    // A default or a list of choices shows the form of a value already.
    let needs_example = takes_value && choices(arg).is_empty() && !default.starts_with('`');
    let example = needs_example.then(|| format!("`{}`", value(command, &name, arg)));
    let mut meaning = format!("{}.", arg.get_help().unwrap());
    if let Some(variable) = arg.get_env() {
        meaning += &format!(" Variable: `{}`.", variable.display());
    }
    [
        format!("{short}`{name}`"),
        type_of(arg),
        default,
        example.unwrap_or_default(),
        meaning,
    ]
}

fn default(arg: &Arg) -> Option<&str> {
    arg.get_default_values()
        .first()?
        .to_str()
        .filter(|value| !value.is_empty())
}

fn choices(arg: &Arg) -> Vec<String> {
    let values = arg.get_possible_values().into_iter();
    let values = values.filter(|value| !value.is_hide_set());
    values.map(|value| value.get_name().to_owned()).collect()
}

/// An example that the parser of the argument accepts.
fn value(command: &str, name: &str, arg: &Arg) -> String {
    let given = example("flags", &format!("{command} {name}")).or_else(|| example("flags", name));
    let Some(value) = given.map(|value| value.as_str().unwrap().to_owned()) else {
        return missing("flags", &format!("{command} {name}"));
    };
    let alone = Arg::new("value").value_parser(arg.get_value_parser().clone());
    let parsed = Command::new("schism")
        .arg(alone)
        .try_get_matches_from(["schism", "--", &value]);
    assert!(parsed.is_ok(), "{command} {name}: {}", parsed.unwrap_err());
    value
}

fn type_of(arg: &Arg) -> String {
    let types = [
        (TypeId::of::<PathBuf>(), "path"),
        (TypeId::of::<Duration>(), "duration"),
        (TypeId::of::<u8>(), "integer"),
        (TypeId::of::<u16>(), "integer"),
        (TypeId::of::<u32>(), "integer"),
        (TypeId::of::<u64>(), "integer"),
        (TypeId::of::<usize>(), "integer"),
        (TypeId::of::<std::num::NonZero<usize>>(), "integer"),
    ];
    let known = types
        .iter()
        .find(|(id, _)| arg.get_value_parser().type_id() == *id);
    let default = default(arg).unwrap_or_default();
    let name = match known {
        _ if !arg.get_action().takes_values() => "switch".into(),
        _ if !choices(arg).is_empty() => format!("`{}`", choices(arg).join("`, `")),
        _ if arg.get_id().as_str().ends_with("seeds") => "range".into(),
        Some((_, "integer")) if default.ends_with(char::is_alphabetic) => "size".into(),
        Some((_, name)) => (*name).to_owned(),
        None => "string".into(),
    };
    match arg.get_action() {
        ArgAction::Append | ArgAction::Count => name + "; repeatable",
        _ => name,
    }
}
