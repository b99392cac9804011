//! What a run has put into an attached system. It is on disk first, so `clean` works after SIGKILL.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock};

use super::request::Request;
use crate::hosts::held;

/// The file of a run that names the keys that are still there.
pub(crate) const LEFT: &str = "left.txt";
/// The file with the run's prefix, until its step `finish` has succeeded.
pub(crate) const UNFINISHED: &str = "unfinished.txt";

/// The file with the same, if a drill could not read its data back.
pub(crate) const UNREAD: &str = "unread.txt";

/// The file with the acknowledged writes to a primary that is a replica too, as `KEY ELEMENT`.
pub(crate) const TWO_WAY: &str = "two-way.txt";
/// The file that says why the data could not be removed yet.
pub(crate) const POSTPONED: &str = "postponed.txt";
/// The file that says which servers a removal may not reach.
pub(crate) const ELSEWHERE: &str = "elsewhere.txt";

/// What the run in `directory` has left, for its verdict. `place` is that directory as a word of a command.
pub(crate) fn notes(directory: &Path, program: &dyn Display, place: &dyn Display) -> Vec<String> {
    let read = |file| fs::read_to_string(directory.join(file)).ok();
    let here = if read(UNREAD).is_some() {
        Some(format!(
            "its data could not be read back, and stays; when there is a primary, run: {program} drill --finish {place}"
        ))
    } else if let Some(why) = read(POSTPONED) {
        Some(format!(
            "{why}; when replication has caught up, run: {program} clean {place}"
        ))
    } else {
        read(LEFT).or(read(UNFINISHED)).map(|_| format!("its data, such as the keys in {LEFT}, is still on the system; `schism clean` removes it"))
    };
    here.into_iter().chain(read(ELSEWHERE)).collect()
}

#[derive(Default)]
pub(crate) struct Left {
    keys: Mutex<BTreeSet<String>>,
    directory: OnceLock<PathBuf>,
}

impl Left {
    /// Takes over what the directory has.
    pub(crate) fn keep_in(&self, directory: &Path) -> io::Result<()> {
        self.directory.get_or_init(|| directory.to_owned());
        if directory.join(LEFT).exists() {
            self.keys().extend(
                fs::read_to_string(directory.join(LEFT))?
                    .lines()
                    .map(str::to_owned),
            );
        }
        Ok(())
    }

    pub(crate) fn keys(&self) -> MutexGuard<'_, BTreeSet<String>> {
        held(&self.keys)
    }

    pub(crate) fn add(&self, key: &str) -> io::Result<()> {
        let mut keys = self.keys();
        if let Some(directory) = self.directory.get().filter(|_| !keys.contains(key)) {
            File::options()
                .create(true)
                .append(true)
                .open(directory.join(LEFT))?
                .write_all(format!("{key}\n").as_bytes())?;
        }
        keys.insert(key.to_owned());
        Ok(())
    }

    /// Adds a write to [`TWO_WAY`], if the run has that file.
    pub(super) fn acknowledge(&self, write: &Request) -> io::Result<()> {
        let file = self
            .directory
            .get()
            .map(|directory| directory.join(TWO_WAY));
        let Some((file, key)) = file.filter(|file| file.exists()).zip(write.key.as_ref()) else {
            return Ok(());
        };
        File::options()
            .append(true)
            .open(file)?
            .write_all(format!("{key} {}\n", write.value).as_bytes())
    }

    pub(crate) fn read(&self, file: &str) -> Option<String> {
        fs::read_to_string(self.directory.get()?.join(file)).ok()
    }

    /// Only these keys are left.
    pub(crate) fn shorten(&self, keys: Vec<String>) -> io::Result<()> {
        let text: String = keys.iter().map(|key| format!("{key}\n")).collect();
        *self.keys() = keys.into_iter().collect();
        self.write(LEFT, &text)
    }

    /// An empty text removes the file.
    pub(crate) fn write(&self, file: &str, text: &str) -> io::Result<()> {
        match self.directory.get().map(|directory| directory.join(file)) {
            Some(file) if !text.is_empty() => {
                crate::store::write_file(&file, text.as_bytes()).map_err(io::Error::other)
            }
            Some(file) if file.exists() => fs::remove_file(file),
            _ => Ok(()),
        }
    }
}
