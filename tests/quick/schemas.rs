//! `schism schema` accepts the shipped trial files and system files, and rejects mistakes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::program::files_below;

/// Validates TOML against the schema of that name.
fn validator(name: &str) -> impl Fn(&str) -> Result<(), String> {
    let output = Command::new(env!("CARGO_BIN_EXE_schism"))
        .args(["schema", name])
        .output();
    let schema = serde_json::from_slice(&output.expect("it starts").stdout).expect("it is JSON");
    let (mut compiler, mut schemas) = (boon::Compiler::new(), boon::Schemas::new());
    compiler
        .add_resource("schema.json", schema)
        .expect("the name is valid");
    let index = compiler
        .compile("schema.json", &mut schemas)
        .expect("it is a schema");
    move |text| {
        let data: Value = toml::from_str(text).expect("it is TOML");
        schemas
            .validate(&data, index)
            .map_err(|error| format!("{error:#}"))
    }
}

#[test]
fn every_shipped_file_is_accepted() {
    let (trial, system) = (validator("trial"), validator("system"));
    for directory in ["trials", "examples", "fixtures/databases"] {
        let mut files = files_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join(directory));
        files.retain(|file| file.extension() == Some("toml".as_ref()));
        assert!(files.len() > 5, "{directory}: {files:?}");
        // An attach.toml is only a part of a system file. The drills load it.
        // An about.toml is neither.
        let is_whole =
            |file: &&PathBuf| !file.ends_with("attach.toml") && !file.ends_with("about.toml");
        for file in files.iter().filter(is_whole) {
            let text = fs::read_to_string(file).unwrap();
            let keys: toml::Table = text.parse().unwrap();
            let is_system = keys.contains_key("client") || keys.contains_key("invariant");
            let result = if is_system {
                system(&text)
            } else {
                trial(&text)
            };
            assert_eq!(result, Ok(()), "{}", file.display());
        }
    }
}

#[test]
fn the_trial_that_a_run_records_is_accepted() {
    let trial = validator("trial");
    for name in ["raft", "postgresql", "redis", "kafka"] {
        let plan = schism::trial::Scenario::of_named(name).unwrap();
        assert_eq!(trial(&plan.to_toml()), Ok(()), "{name}");
    }
}

#[test]
fn mistakes_in_a_trial_are_rejected() {
    let trial = validator("trial");
    trial("name = 't'\nsystem = 'compose.yaml'").unwrap();
    assert!(trial("seed = 1").unwrap_err().contains("name"));
    for (line, named) in [
        ("system = 'postgress'", "/system"),
        ("raft.reeds = 'lease'", "reeds"),
        ("leaderless.r = 'two'", "/leaderless/r"),
        ("host = [{ adress = 'x' }]", "adress"),
        ("mode = [{ load.clinets = 1 }]", "clinets"),
        ("case = [{ name = 'x' }]", "mode"),
    ] {
        let error = trial(&format!("name = 't'\n{line}")).expect_err(line);
        assert!(error.contains(named), "{line}: {error}");
    }
}

#[test]
fn mistakes_in_a_system_file_are_rejected() {
    let system = validator("system");
    assert!(system("name = 's'").unwrap_err().contains("port"));
    for (line, named) in [
        ("steps.leeds = 'x'", "leeds"),
        ("steps.ready = 3", "/steps/ready"),
        ("steps.ready = { user = 'x' }", "run"),
        ("client.sql.txn.apend = 'x'", "apend"),
    ] {
        let text = format!("name = 's'\nport = 1\nclient.chooses = true\n{line}");
        let error = system(&text).expect_err(line);
        assert!(error.contains(named), "{line}: {error}");
    }
}
