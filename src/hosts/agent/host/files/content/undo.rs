//! What a power loss leaves of one file's content.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::super::blocks::{BLOCK, covered, touched};
use super::super::fate::Fate;
use super::{Change, Content, Kind, Time};

/// What a file has lost.
#[derive(Default)]
pub(in super::super) struct Loss {
    pub writes: usize,
    pub is_torn: bool,
    /// Its earlier name, if it lost what was written before a rename that has stayed.
    pub renamed_from: Option<PathBuf>,
    /// Whether ext4 would have saved some of it.
    pub is_beyond_ext4: bool,
}

/// The times of the changes of which a part is lost, and of those of which a part stays.
#[derive(Default)]
struct Outcome {
    lost: BTreeSet<Time>,
    kept: BTreeSet<Time>,
    /// Whether zeros stand where an append was.
    has_zeros: bool,
}

impl Content {
    /// Undoes only the last block of the last write, if that has several.
    pub(in super::super) fn tear(&self) -> io::Result<Loss> {
        let torn = self
            .changes
            .last()
            .filter(|last| last.kind == Kind::Write)
            .and_then(|last| {
                let block = touched(&last.range).skip(1).last()?;
                Some((last, block, self.dirty.get(&block)?.len()))
            });
        let Some((change, block, steps)) = torn else {
            return Ok(Loss::default());
        };
        let file = self.writable()?;
        file.write_all_at(&self.versions(block)?[steps - 1].1, block * BLOCK)?;
        file.set_len(change.old_size.max(block * BLOCK))?;
        file.set_modified(self.modified)?;
        Ok(Loss {
            writes: 1,
            is_torn: true,
            ..Loss::default()
        })
    }

    /// Undoes unsynced changes. The journal was last committed at `commit`.
    pub(in super::super) fn lose(&self, commit: Time, fate: &mut dyn Fate) -> io::Result<Loss> {
        if self.changes.is_empty() && self.dropped.is_empty() {
            return Ok(Loss::default());
        }
        let (file, sizes) = (self.writable()?, self.sizes(commit));
        let modified = file.metadata()?.modified()?;
        let usual = self
            .renamed
            .as_ref()
            .filter(|renamed| renamed.time > self.durable.1);
        let usual = usual
            .and_then(|renamed| renamed.size)
            .unwrap_or(0)
            .max(sizes[0]);
        let size = fate.size(&self.file, &sizes, usual);
        let Outcome {
            lost,
            kept,
            has_zeros,
        } = self.lose_blocks(&file, size, commit, fate)?;
        let is_write = |time: &&Time| {
            self.change_at(**time)
                .is_some_and(|change| change.kind == Kind::Write)
        };
        let first = lost.iter().find(is_write).copied().unwrap_or(Time::MAX);
        let renamed = self.renamed.as_ref().filter(|renamed| first < renamed.time);
        let mut loss = Loss {
            writes: lost.iter().filter(is_write).count(),
            // A rename is there to prevent a torn file, so it earns no excuse for one.
            is_torn: renamed.is_none() && (has_zeros || kept.last() >= Some(&first)),
            renamed_from: renamed.map(|renamed| renamed.from.clone()),
            is_beyond_ext4: first <= self.landed || size < usual,
        };
        for (block, old) in self.dropped.range(..size.div_ceil(BLOCK)) {
            file.write_all_at(old, block * BLOCK)?;
            loss.is_torn |= lost.is_empty() || !kept.is_empty() || (block + 1) * BLOCK < size;
            loss.writes = loss.writes.max(1);
        }
        file.set_len(size)?;
        // The time is in the journal.
        let undone = self.changes.iter().find(|change| change.time > commit);
        let undone =
            undone.filter(|change| self.attributes_undone.is_none_or(|time| change.time < time));
        file.set_modified(undone.map_or(modified, |change| change.old_modified))?;
        Ok(loss)
    }

    /// The writes whose size the journal may have, in order.
    fn appends(&self, commit: Time) -> impl Iterator<Item = &Change> {
        let (size, since) = self.durable;
        self.changes.iter().filter(move |change| {
            (since + 1..=commit).contains(&change.time)
                && change.new_size > size.max(change.old_size)
        })
    }

    /// The file ends where it did at its last sync, or where a write, an allocation or an unsynced block does.
    fn sizes(&self, commit: Time) -> Vec<u64> {
        let least = self.durable.0;
        let mut sizes = BTreeSet::from_iter(self.appends(commit).map(|change| change.new_size));
        let most = sizes.last().copied().unwrap_or(least);
        sizes.extend(
            self.dirty
                .range(least / BLOCK..most / BLOCK)
                .map(|(block, _)| (block + 1) * BLOCK),
        );
        sizes.extend(
            self.allocated
                .iter()
                .filter(|end| (least + 1..most).contains(end)),
        );
        Vec::from_iter([least].into_iter().chain(sizes))
    }

    fn lose_blocks(
        &self,
        file: &File,
        size: u64,
        commit: Time,
        fate: &mut dyn Fate,
    ) -> io::Result<Outcome> {
        let grown = self
            .appends(commit)
            .find(|change| size > self.durable.0 && change.new_size >= size);
        let undone = Vec::from_iter(
            self.changes
                .iter()
                .filter(|change| change.kind != Kind::Write && change.time > commit),
        );
        let freed = if self.is_flushed { covered } else { touched };
        let (mut outcome, may_leave_zeros, mut has_gap) =
            (Outcome::default(), fate.leaves_zeros(), false);
        for (block, steps) in &self.dirty {
            let times = steps.iter().map(|(time, _)| *time);
            if block * BLOCK >= size {
                outcome.lost.extend(times);
                continue;
            }
            // A new block is found only through the journal.
            let mut latest = match undone
                .iter()
                .find(|change| freed(&change.range).contains(block))
            {
                _ if steps[0].1.is_hole() => commit,
                Some(change) => change.time - 1,
                None => Time::MAX,
            };
            // Appends land in order, unless the server has started the writeback itself.
            let filled = grown
                .filter(|_| *block >= self.durable.0 / BLOCK)
                .and_then(|grown| times.clone().rfind(|time| *time <= grown.time))
                .unwrap_or(0);
            if has_gap && !self.is_flushed {
                latest = 0;
            }
            let earliest = if may_leave_zeros { 0 } else { filled };
            let mut versions = self.versions(*block)?;
            versions.retain(|(time, _)| (earliest..=latest).contains(time));
            let (chosen, bytes) = &versions[fate.version(&self.file, *block, &versions)];
            file.write_all_at(bytes, block * BLOCK)?;
            has_gap |= *chosen < filled;
            for change in times.filter_map(|time| self.change_at(time)) {
                let is_within = change.range.start < size;
                if change.time <= *chosen && is_within {
                    outcome.kept.insert(change.time);
                } else {
                    outcome.lost.insert(change.time);
                    outcome.has_zeros |=
                        change.time <= commit && change.old_size < size.min(change.new_size);
                }
            }
        }
        Ok(outcome)
    }

    fn writable(&self) -> io::Result<File> {
        File::options().write(true).open(self.link())
    }
}
