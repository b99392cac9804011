//! Reads the bundle from a source tree. The build script uses this file too.

use std::path::Path;
use std::{fs, io};

pub(crate) const TRIALS: &str = "trials";
pub(crate) const DATABASES: &str = "fixtures/databases";

/// The path and the text of each file of [`TRIALS`] or [`DATABASES`], in order.
pub(crate) fn read(root: &Path, folder: &str) -> io::Result<Vec<(String, String)>> {
    let mut names = fs::read_dir(root.join(folder))?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect::<io::Result<Vec<String>>>()?;
    // Editors and Python leave files beside ours.
    names.retain(|name| !name.starts_with('.') && name != "__pycache__");
    names.sort();
    let mut files = Vec::new();
    for name in names {
        let path = format!("{folder}/{name}");
        if root.join(&path).is_dir() {
            files.extend(read(root, &path)?);
        } else if name.ends_with(".toml") || path.starts_with(DATABASES) && !name.ends_with(".md") {
            let text = fs::read_to_string(root.join(&path))?;
            files.push((path, text));
        }
    }
    Ok(files)
}
