//! The files that servers have written, and where their data is.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use super::journal::{Inode, inode};
use super::names::{Names, root};
use super::op::Op;
use crate::hosts::agent::files::Stored;

const MOST_FILES: usize = 2000;
/// How much of a file is searched for data, and how many places in it are named.
const SEARCHED: u64 = 4 << 20;
const PLACES: usize = 32;

/// By inode, since files are renamed.
#[derive(Default)]
pub(super) struct Written {
    inodes: BTreeSet<Inode>,
    roots: BTreeSet<PathBuf>,
}

impl Written {
    pub(super) fn note(&mut self, op: &Op) {
        if let Some(file) = op.target().filter(|file| file.metadata.is_file())
            && self.inodes.len() < MOST_FILES * 100
            && self.inodes.insert(file.inode())
        {
            self.roots.insert(root(&file.path));
        }
    }

    pub(super) fn list(&self, names: &mut Names) -> Vec<Stored> {
        let (mut open, mut all) = (Vec::from_iter(self.roots.iter().cloned()), Vec::new());
        while let Some(path) = open.pop().filter(|_| all.len() < MOST_FILES) {
            match fs::symlink_metadata(&path) {
                Ok(about) if about.is_dir() => {
                    open.extend(
                        fs::read_dir(&path)
                            .into_iter()
                            .flatten()
                            .flatten()
                            .map(|entry| entry.path()),
                    );
                }
                Ok(about)
                    if about.is_file()
                        && self.inodes.contains(&inode(&about))
                        && names.is_data(&path) =>
                {
                    all.extend(data(&path).map(|data| Stored {
                        kind: names.of(path.parent().unwrap_or(&path), true)
                            + &names.of(&path, false),
                        path: path.to_string_lossy().into_owned(),
                        data,
                    }));
                }
                _ => {}
            }
        }
        all.sort_by(|one, other| one.path.cmp(&other.path));
        all
    }
}

/// Offsets of bytes that are not zero, evenly spread. Most of a preallocated log is zeros.
fn data(path: &Path) -> Option<Vec<u64>> {
    let mut bytes = Vec::new();
    File::open(path)
        .ok()?
        .take(SEARCHED)
        .read_to_end(&mut bytes)
        .ok()?;
    let all = Vec::from_iter(
        (0..)
            .zip(bytes)
            .filter(|(_, byte)| *byte != 0)
            .map(|(at, _)| at),
    );
    (!all.is_empty()).then(|| {
        all.iter()
            .copied()
            .step_by(all.len().div_ceil(PLACES))
            .collect()
    })
}
