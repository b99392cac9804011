//! The secrets that a system gets from outside its file: from variables, uploads and the sources of its client.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{Scenario, digest};
use crate::databases::{self, Setting};
use crate::secrets::{self, literals};
use crate::systems::description::SystemFile;
use crate::{settings, store};

/// A larger file is a program or data.
const LARGEST: u64 = 1 << 18;
const CODE: [&str; 14] = [
    "py", "js", "mjs", "cjs", "ts", "go", "rs", "rb", "pl", "java", "c", "cc", "cpp", "h",
];
/// These directories have the code of others, with passwords only as examples.
const OF_OTHERS: [&str; 4] = ["node_modules", "site-packages", "vendor", ".git"];

impl Scenario {
    /// Where it gets a secret of the user's, in words.
    pub(crate) fn secret_source(&self) -> Option<String> {
        let outside = learn(self.system.described()?).into_iter().next();
        let is_marked = !secrets::variables(&self.to_toml()).is_empty();
        outside.or(is_marked.then(|| "its settings".to_owned()))
    }
}

/// From now on those secrets are scrubbed. Returns the variables and files that have them.
pub(crate) fn learn(system: &SystemFile) -> Vec<String> {
    let written = settings::to_data(system).to_string();
    let places = written.split("{env.").skip(1);
    let declared = (places.filter_map(|rest| rest.split(['}', '|']).next()))
        .chain(system.env.iter().map(String::as_str));
    let mut sources = Vec::new();
    for name in declared {
        secrets::remember(&std::env::var(name).unwrap_or_default());
        sources.push(format!("${name}"));
    }
    for (_, secret) in secrets::of_environment() {
        secrets::remember_inherited(secret);
    }
    // The logins of a shipped database are made up for the lab.
    if system.directory.as_os_str().is_empty() || system.is_unpacked() {
        return sources;
    }
    let files = texts(system);
    let texts = files.iter().map(|(_, text)| text).chain([&written]);
    let mut words = BTreeSet::from_iter(
        texts.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '_')),
    );
    // Drivers and tools read these without being told.
    if !system.client.program.is_empty() || system.own_commands().next().is_some() {
        let logins = databases::all().iter().map(|database| &database.login);
        words.extend(
            logins.filter_map(|login| Some(login.variables.get(&Setting::Password)?.as_str())),
        );
    }
    for (name, secret) in secrets::of_environment() {
        if words.contains(name.as_str()) {
            secrets::remember(secret);
            sources.push(format!("${name}"));
        }
    }
    for (file, text) in &files {
        for secret in written_in(file, text) {
            secrets::remember(secret);
            sources.push(file.file_name().unwrap_or_default().display().to_string());
        }
    }
    sources
}

fn written_in<'t>(file: &Path, text: &'t str) -> Vec<&'t str> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let (name, whole) = (
        name.trim_end_matches(".txt"),
        text.trim_start_matches('\u{feff}').trim(),
    );
    if !whole.contains('\n') && literals::is_setting(name, whole) {
        return vec![whole];
    }
    literals::all(
        text,
        file.extension()
            .is_some_and(|end| CODE.iter().any(|code| end == *code)),
    )
}

/// The small text files that a run uses.
fn texts(system: &SystemFile) -> Vec<(PathBuf, String)> {
    let images = system
        .roles
        .iter()
        .map(|role| &role.image)
        .chain([&system.image]);
    let of_images = images.flat_map(|image| image.directory.iter().chain(&image.program));
    let mut tops = digest::files_of(system);
    tops.extend(of_images.map(|path| system.fill_path(path)));
    (tops.iter())
        .flat_map(|top| store::files_below(top, Path::new("")).unwrap_or_default())
        .filter(|(_, below)| {
            !below
                .iter()
                .any(|part| OF_OTHERS.iter().any(|name| part == *name))
        })
        .filter(|(file, _)| {
            file.metadata()
                .is_ok_and(|about| about.is_file() && about.len() <= LARGEST)
        })
        .filter_map(|(file, _)| {
            let bytes = std::fs::read(&file)
                .ok()
                .filter(|bytes| !bytes.contains(&0))?;
            Some((file, String::from_utf8_lossy(&bytes).into_owned()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::systems::description::shipped::shipped;

    #[test]
    fn no_shipped_database_has_a_secret_of_the_user() {
        let plans = Vec::from_iter(shipped().filter_map(|(name, _)| Scenario::of_named(name)));
        assert!(plans.len() > 10);
        for plan in plans {
            assert_eq!(plan.secret_source(), None, "{}", plan.system.name());
        }
    }
}
