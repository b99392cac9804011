//! Says what a power loss has undone.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::content::Loss;
use super::names::Names;
use crate::hosts::agent::files::Forgotten;

const MOST_SHOWN: usize = 3;

#[derive(Default)]
pub(super) struct Losses {
    writes: Vec<(PathBuf, Loss)>,
    /// What was done to which file, and whether that is a directory; the latest first.
    entries: Vec<(&'static str, PathBuf, bool)>,
    /// The files that were left alone, each with what changed it.
    pub unseen: BTreeMap<PathBuf, String>,
}

impl Losses {
    pub(super) fn add_writes(&mut self, path: &Path, loss: Loss) {
        self.writes.push((path.into(), loss));
    }

    pub(super) fn add_entry(&mut self, what: &'static str, path: &Path, is_directory: bool) {
        self.entries.push((what, path.into(), is_directory));
    }

    pub(super) fn describe(&self, names: &mut Names) -> Forgotten {
        let mut writes = BTreeMap::<String, usize>::new();
        for (path, loss) in self.writes.iter().filter(|(_, loss)| loss.writes > 0) {
            *writes.entry(names.of(path, false)).or_default() += loss.writes;
        }
        let mut parts = Vec::from_iter(writes.iter().map(|(name, count)| match count {
            1 => format!("1 write to {name}"),
            _ => format!("{count} writes to {name}"),
        }));
        for (what, path, is_directory) in self.entries.iter().rev() {
            let part = format!("the {what} of {}", names.of(path, *is_directory));
            if !parts.contains(&part) {
                parts.push(part);
            }
        }
        if parts.len() > MOST_SHOWN + 1 {
            let others = parts.split_off(MOST_SHOWN).len();
            parts.push(format!("{others} other changes"));
        }
        let mut words = match &parts[..] {
            [] => "nothing was undone".to_owned(),
            [only] if writes.values().all(|count| *count == 1) => format!("{only} was undone"),
            [only] => format!("{only} were undone"),
            [most @ .., last] => format!("{} and {last} were undone", most.join(", ")),
        };
        let all = || self.writes.iter();
        let is_torn = all().any(|(_, loss)| loss.is_torn);
        if is_torn {
            words += ", leaving a torn write";
        }
        Forgotten {
            words,
            is_torn,
            renamed_unsynced: all().find_map(|(path, loss)| {
                Some(format!(
                    "{} to {}",
                    names.of(loss.renamed_from.as_ref()?, false),
                    names.of(path, false)
                ))
            }),
            beyond_ext4: all()
                .find(|(_, loss)| loss.is_beyond_ext4)
                .map(|(path, _)| names.of(path, false)),
            untested: unseen(&self.unseen, names).next(),
        }
    }
}

/// A sentence for each file that the model could not follow.
pub(super) fn unseen(
    files: &BTreeMap<PathBuf, String>,
    names: &mut Names,
) -> impl Iterator<Item = String> {
    files.iter().map(|(path, by)| {
        format!(
            "schism cannot undo what {by} did to {}",
            names.of(path, false)
        )
    })
}
