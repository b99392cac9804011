//! The trials and databases that come with schism.
//!
//! A development build reads them from its source tree, so an edit needs no rebuild. Where it cannot
//! see that tree, as in a container, it uses the embedded copy, as a release always does.

mod tree;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

/// A path and a text.
type File = (&'static str, &'static str);

const EMBEDDED: &[File] = include!(concat!(env!("OUT_DIR"), "/bundle.rs"));

/// The trial files, by their paths from the root of the source tree.
pub(crate) static TRIALS: LazyLock<Vec<File>> = LazyLock::new(|| files(tree::TRIALS));

/// The files of each database, by their names.
pub(crate) static DATABASES: LazyLock<BTreeMap<&str, Database>> = LazyLock::new(|| {
    let mut all = BTreeMap::<&str, Database>::new();
    for (path, text) in files(tree::DATABASES) {
        match path[tree::DATABASES.len() + 1..].split_once('/') {
            Some((name, "about.toml")) => all.entry(name).or_default().about = text,
            Some((name, file)) => all.entry(name).or_default().files.push((file, text)),
            None => {}
        }
    }
    all
});

#[derive(Default)]
pub(crate) struct Database {
    /// Its `about.toml`; empty if it has none.
    pub about: &'static str,
    /// Its system files and clients.
    pub files: Vec<File>,
}

fn files(folder: &str) -> Vec<File> {
    if let Some(root) = option_env!("SCHISM_SOURCE_TREE")
        && let Ok(files) = tree::read(Path::new(root), folder)
    {
        let keep = |(path, text): (String, String)| -> File { (path.leak(), text.leak()) };
        return files.into_iter().map(keep).collect();
    }
    let below = EMBEDDED.iter().filter(|(path, _)| path.starts_with(folder));
    below.copied().collect()
}
