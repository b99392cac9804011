//! The databases that come with schism: system files and clients from `fixtures/databases`.

use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::bundle::DATABASES;
use crate::hosts::image::{ImageError, Images};

/// The file of a directory that describes the system.
pub(crate) const SYSTEM: &str = "system.toml";

/// For steps on the control node: the directory of the shipped database that a file extends.
pub(crate) const BASE: &str = "SCHISM_BASE";

/// The names and texts of the files of a database.
pub(crate) fn files(name: &str) -> Option<&'static [(&'static str, &'static str)]> {
    Some(&DATABASES.get(name)?.files)
}

/// Returns the text of a database's file, if it has that.
pub(crate) fn text(name: &str, file: &str) -> Option<&'static str> {
    let (_, text) = files(name)?.iter().find(|(other, _)| *other == file)?;
    Some(*text)
}

/// The name and the system file of each.
pub(crate) fn shipped() -> impl Iterator<Item = (&'static str, &'static str)> {
    DATABASES
        .keys()
        .filter_map(|name| Some((*name, text(name, SYSTEM)?)))
}

/// Whether [`unpack`] named this directory.
pub(crate) fn is_unpacked(name: &str, directory: &Path) -> bool {
    let directory = directory.to_string_lossy();
    let hash = directory
        .rsplit_once(&format!("/systems/{name}-"))
        .map(|(_, hash)| hash);
    files(name).is_some()
        && hash.is_some_and(|hash| hash.len() == 16 && u64::from_str_radix(hash, 16).is_ok())
}

/// Writes the files of a database to a directory of their own, once; where they are.
pub(crate) fn unpack(name: &str, images: &Images) -> Result<PathBuf, ImageError> {
    let files = files(name).unwrap_or_default();
    let mut hash = Sha256::new();
    for (file, text) in files {
        hash.update(format!("{file} {}\n{text}", text.len()));
    }
    let hash = hex::encode(&hash.finalize()[..8]);
    images.keep(&format!("{name}-{hash}"), |place| {
        files
            .iter()
            .try_for_each(|(file, text)| fs::write(place.join(file), text))
    })
}
