//! The settings of a container that a client needs to log in, wherever its image takes them from.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use super::engine::{self, Inspected};
use crate::hosts::held;
use crate::secrets;

/// No secret or configuration is larger.
const MOST_BYTES: u64 = 1 << 20;

/// Its variables, also those that a `NAME_FILE` stands for, and its flags. From now on their secrets are known, and that
/// of its command or configuration file.
pub(super) fn learn(node: &str, container: &Inspected) -> BTreeMap<String, String> {
    learn_by(node, container, &|file| read(container, file))
}

pub(crate) async fn learn_in_lab(
    launch: &crate::hosts::oci::launch::Launch<'_>,
) -> BTreeMap<String, String> {
    let (name, state) = (
        &launch.container.name,
        Inspected::in_lab(&launch.container, false),
    );
    let wanted = std::sync::Mutex::new(Vec::new());
    learn_by(name, &state, &|file| {
        held(&wanted).push(file.to_owned());
        None
    });
    let mut files = BTreeMap::new();
    for file in wanted.into_inner().unwrap_or_default() {
        files.extend(launch.read(&file).await.map(|text| (file, text)));
    }
    learn_by(name, &state, &|file| files.get(file).cloned())
}

fn learn_by(
    node: &str,
    container: &Inspected,
    read: &dyn Fn(&str) -> Option<String>,
) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for (name, value) in container
        .environment()
        .filter(|(_, value)| !value.is_empty())
    {
        all.insert(name.to_owned(), value.to_owned());
        let is_for_login = |name: &&str| {
            ["PASS", "USER", "_DB", "DATABASE"]
                .iter()
                .any(|word| name.contains(word))
        };
        if let Some(name) = name.strip_suffix("_FILE").filter(is_for_login)
            && let Some(text) = read(value)
        {
            all.insert(name.to_owned(), text.trim_end_matches('\n').to_owned());
        }
    }
    let command = container.command();
    let words = Vec::from_iter(
        command
            .split([' ', '\n', '=', ';', '"', '\'', '(', ')'])
            .filter(|word| !word.is_empty()),
    );
    let files = |is_wanted: fn(&str) -> bool| {
        words
            .iter()
            .filter(move |word| is_wanted(word))
            .filter_map(|file| read(file))
    };
    if let Some(secret) = files(|word| word.starts_with("/run/secrets/")).next() {
        all.insert(
            "secret".to_owned(),
            secret.trim_end_matches('\n').to_owned(),
        );
    }
    let configuration =
        String::from_iter(files(|word| word.ends_with(".conf")).map(|text| uncommented(&text)));
    secrets::learn_from_container(
        node,
        all.iter().map(|(name, value)| (&**name, &**value)),
        &format!("{command}\n{configuration}"),
    );
    let flags = words.windows(2).filter(|pair| pair[0].starts_with("--"));
    all.extend(flags.map(|pair| (pair[0].to_owned(), pair[1].to_owned())));
    all
}

fn uncommented(text: &str) -> String {
    let lines = text
        .trim_start_matches('\u{feff}')
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    String::from_iter(lines.map(|line| line.replace('\t', " ") + "\n"))
}

/// The engine reads it, so the image needs no shell.
fn read(container: &Inspected, file: &str) -> Option<String> {
    let path = Path::new("/")
        .join(&container.config.working_dir)
        .join(file);
    let copied = engine::command(&[
        "cp",
        "-L",
        &format!("{}:{}", container.name(), path.display()),
        "-",
    ])
    .output()
    .ok()?;
    let (mut archive, mut bytes) = (tar::Archive::new(&copied.stdout[..]), Vec::new());
    archive
        .entries()
        .ok()?
        .next()?
        .ok()?
        .take(MOST_BYTES)
        .read_to_end(&mut bytes)
        .ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}
