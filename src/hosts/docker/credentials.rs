//! The secrets of a Compose file: its `secrets`, and those in its variables, commands, configs and mounts.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value as Data, json};

use super::isolate;
use crate::secrets::{self, files};

fn note(file: &Path) -> String {
    format!("secrets of {}", file.display())
}

/// The names of the secrets and files of a project that has been read.
pub(crate) fn sources(file: &Path) -> Vec<String> {
    let kept = secrets::kept(&note(file)).unwrap_or_default();
    serde_json::from_value(kept).unwrap_or_default()
}

/// From now on the secrets of this project are scrubbed.
pub(super) fn learn(file: &Path, model: &Data) {
    let mut sources = Vec::new();
    for (_, service) in isolate::services(model) {
        let mut service = service.clone();
        secrets::map_texts(&mut service, &|text| text.replace("$$", "$"));
        for (name, value) in service["environment"].as_object().into_iter().flatten() {
            secrets::remember_variable(name, value.as_str().unwrap_or_default());
        }
        let commands = [
            &service["command"],
            &service["entrypoint"],
            &service["healthcheck"]["test"],
        ];
        for command in commands {
            let words = crate::hosts::oci::words(command).map(|all| all.join(" "));
            secrets::remember_variable("", words.as_deref().or(command.as_str()).unwrap_or(""));
        }
        for kind in ["secrets", "configs"] {
            for one in service[kind].as_array().into_iter().flatten() {
                let name = one.as_str().or(one["source"].as_str()).unwrap_or_default();
                let is_secret = kind == "secrets";
                let mut has_secret = is_secret;
                for (path, content) in contents(name, &model[kind][name]) {
                    has_secret |= files::learn(&path, &content);
                    if is_secret {
                        files::learn_whole(&content);
                    }
                }
                sources.extend(has_secret.then(|| format!("{kind}.{name}")));
            }
        }
    }
    for top in isolate::mounts::of_user(model) {
        for (path, content) in read_all(&top) {
            let name = path.file_name().unwrap_or_default().display();
            sources.extend(files::learn(&path, &content).then(|| name.to_string()));
        }
    }
    secrets::keep(&note(file), json!(sources));
}

/// What an entry of `secrets` or `configs` stands for.
fn contents(name: &str, entry: &Data) -> Vec<(PathBuf, Vec<u8>)> {
    if let Some(file) = entry["file"].as_str() {
        return read_all(file.as_ref());
    }
    let of_variable = (entry["environment"].as_str()).and_then(|name| std::env::var(name).ok());
    let text = entry["content"].as_str().map(str::to_owned).or(of_variable);
    Vec::from_iter(text.map(|text| (name.into(), text.into_bytes())))
}

/// The small files below a path. Links inside it are not followed, since a container sees only their text.
pub(super) fn read_all(top: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let (mut open, mut all) = (vec![top.to_owned()], Vec::new());
    while let Some(path) = open.pop() {
        open.extend(isolate::mounts::entries(&path).filter(|inner| !inner.is_symlink()));
        if files::may_have_one(&path, path.strip_prefix(top).unwrap_or(&path)) {
            all.extend(fs::read(&path).map(|content| (path, content)));
        }
    }
    all
}
