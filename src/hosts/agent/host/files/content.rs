//! The unsynced changes to one file's content.

mod undo;

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::SystemTime;

pub(super) use self::undo::Loss;
use super::blocks::{self, BLOCK, Blocks, WHOLE, ZEROS, covered, touched};
use super::extents::Extents;

/// Numbers the calls of a node.
pub(super) type Time = u64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Write,
    /// Sets the size, and frees what lies beyond it.
    Resize,
    /// Turns a range into zeros.
    Clear,
}

struct Change {
    time: Time,
    kind: Kind,
    range: Range<u64>,
    old_size: u64,
    new_size: u64,
    old_modified: SystemTime,
}

/// What a block held before a change.
enum Before {
    Bytes(Vec<u8>),
    /// The length of the prefix that the change kept; the rest was zeros. This saves a read at each append.
    Prefix(usize),
}

impl Before {
    /// Zeros are a hole unless they were seen to be written.
    fn new(bytes: Option<Vec<u8>>, is_written: bool) -> Self {
        let bytes = bytes.or_else(|| is_written.then(|| ZEROS.to_vec()));
        bytes.map_or(Self::Prefix(0), Self::Bytes)
    }

    fn is_hole(&self) -> bool {
        matches!(self, Self::Prefix(0))
    }
}

/// What a call is about to replace.
pub(super) struct Saved {
    pub kind: Kind,
    pub range: Range<u64>,
    is_append: bool,
    old: Blocks,
}

/// A rename of a file that had unsynced changes.
pub(super) struct Renamed {
    pub time: Time,
    pub from: PathBuf,
    /// Its size, if it replaced another file. ext4 then commits that with the name, but not the data.
    pub size: Option<u64>,
}

/// What is remembered of a file that has nothing to lose.
pub(super) struct Closed {
    size: u64,
    modified: SystemTime,
    written: Extents,
}

pub(super) struct Content {
    /// Read-only, since a program that is open for writing cannot be run.
    pub file: File,
    pub path: PathBuf,
    /// As the last call that was seen left them.
    pub size: u64,
    modified: SystemTime,
    /// The size on the disk, and the time of the last truncation that it includes.
    durable: (u64, Time),
    changes: Vec<Change>,
    /// The changes of each block since it was last synced, oldest first.
    dirty: BTreeMap<u64, Vec<(Time, Before)>>,
    /// What a file that is mapped for writing held when it was last looked at.
    copy: Option<Blocks>,
    /// What the disk has of blocks whose sync failed. Linux takes them for clean until they are written again.
    dropped: Blocks,
    /// The blocks that writes have allocated. `SEEK_DATA` cannot tell: a read can turn a hole into data for it.
    written: Extents,
    /// Where calls of `fallocate` ended. ext4 can commit these as its size.
    pub allocated: Vec<u64>,
    /// Whether it has not had a name yet, as after `O_TMPFILE`.
    pub awaits_name: bool,
    /// Whether writeback was started, so that its blocks can land in any order.
    pub is_flushed: bool,
    /// ext4 would have saved the changes up to this time, though nothing promises that.
    pub landed: Time,
    pub renamed: Option<Renamed>,
    /// The first change of its attributes that a power loss has undone.
    pub attributes_undone: Option<Time>,
}

impl Content {
    pub(super) fn new(file: File, path: PathBuf, closed: Option<Closed>) -> io::Result<Self> {
        let now = file.metadata()?;
        let closed =
            closed.filter(|old| old.size == now.len() && Some(old.modified) == now.modified().ok());
        Ok(Self {
            file,
            path,
            size: now.len(),
            modified: now.modified()?,
            durable: (now.len(), 0),
            changes: Vec::new(),
            dirty: BTreeMap::new(),
            copy: None,
            dropped: Blocks::new(),
            written: closed.map(|old| old.written).unwrap_or_default(),
            awaits_name: now.nlink() == 0,
            is_flushed: false,
            allocated: Vec::new(),
            landed: 0,
            renamed: None,
            attributes_undone: None,
        })
    }

    /// Only durable allocations are remembered.
    pub(super) fn close(mut self) -> Option<Closed> {
        for (block, steps) in &self.dirty {
            if steps.iter().any(|(_, before)| before.is_hole()) {
                self.written.remove(*block..block + 1);
            }
        }
        self.written.remove(covered(&(self.size..WHOLE.end)));
        self.written.runs().next()?;
        self.has_name().then_some(Closed {
            size: self.size,
            modified: self.modified,
            written: self.written,
        })
    }

    pub(super) fn link(&self) -> String {
        format!("/proc/self/fd/{}", self.file.as_raw_fd())
    }

    pub(super) fn has_name(&self) -> bool {
        self.file.metadata().is_ok_and(|now| now.nlink() > 0)
    }

    pub(super) fn is_mapped(&self) -> bool {
        self.copy.is_some()
    }

    pub(super) fn is_clean(&self) -> bool {
        self.changes.is_empty() && self.dropped.is_empty() && !self.is_mapped()
    }

    pub(super) fn has_changed_since(&self, time: Time) -> bool {
        self.changes.last().is_some_and(|last| last.time > time)
    }

    /// The last unsynced write to these bytes that needs the journal: for a new block, or a new size.
    pub(super) fn last_allocation(&self, range: &Range<u64>) -> Option<Time> {
        let grows = |time: Time| {
            self.change_at(time)
                .is_some_and(|change| change.new_size > change.old_size)
        };
        let steps = self
            .dirty
            .range(touched(range))
            .flat_map(|(_, steps)| steps);
        steps
            .filter(|(time, before)| before.is_hole() || grows(*time))
            .map(|(time, _)| *time)
            .max()
    }

    pub(super) fn saved_bytes(&self) -> usize {
        let steps = self.dirty.values().flatten();
        steps
            .filter(|(_, before)| matches!(before, Before::Bytes(_)))
            .count()
            * ZEROS.len()
    }

    /// Whether something has changed it that was not seen.
    pub(super) fn differs(&self, now: &Metadata) -> bool {
        now.len() != self.size || !self.is_mapped() && now.modified().ok() != Some(self.modified)
    }

    pub(super) fn restamp(&mut self) -> io::Result<()> {
        let now = self.file.metadata()?;
        (self.size, self.modified) = (now.len(), now.modified()?);
        Ok(())
    }

    pub(super) fn retime(&mut self, old: &Metadata, new: &Metadata) {
        if old.modified().ok() == Some(self.modified) {
            self.modified = new.modified().unwrap_or(self.modified);
        }
    }

    pub(super) fn save(&self, kind: Kind, range: Range<u64>) -> io::Result<Saved> {
        let old = blocks::read(
            &self.file,
            touched(&(range.start..range.end.min(self.size))),
        )?;
        Ok(Saved {
            is_append: range.start >= self.size,
            kind,
            range,
            old,
        })
    }

    /// Returns whether the call has changed anything.
    pub(super) fn record(&mut self, saved: Saved, time: Time) -> io::Result<bool> {
        let Saved {
            kind,
            mut range,
            is_append,
            mut old,
        } = saved;
        let (old_size, old_modified) = (self.size, self.modified);
        self.restamp()?;
        if kind == Kind::Write {
            range.end = range.end.min(self.size);
            // One call of AIO can have several appends.
            self.size = if range.is_empty() {
                old_size
            } else {
                old_size.max(range.end)
            };
        }
        if range.is_empty() || kind == Kind::Resize && self.size == old_size {
            return Ok(false);
        }
        let blocks = touched(&range);
        let mut push = |block, before| self.dirty.entry(block).or_default().push((time, before));
        if kind == Kind::Write {
            for block in blocks.clone() {
                match is_append {
                    true => push(
                        block,
                        Before::Prefix(blocks::before(old_size.min(range.start), block)),
                    ),
                    false => push(
                        block,
                        Before::new(old.remove(&block), self.written.contains(block)),
                    ),
                }
            }
            self.written.add(blocks.clone());
        } else {
            self.written.remove(covered(&range));
            old.into_iter()
                .for_each(|(block, bytes)| push(block, Before::Bytes(bytes)));
        }
        if !self.dropped.is_empty() {
            self.dropped.retain(|block, _| !blocks.contains(block));
        }
        if kind == Kind::Clear {
            self.allocated.push(range.end);
            self.is_flushed = true;
        }
        // Growth replaces nothing.
        if kind == Kind::Resize && self.size > old_size {
            range = 0..0;
        }
        if let Some(copy) = &mut self.copy {
            blocks::refresh(&self.file, copy, touched(&range))?;
        }
        self.changes.push(Change {
            time,
            kind,
            range,
            old_size,
            new_size: self.size,
            old_modified,
        });
        Ok(true)
    }

    pub(super) fn map(&mut self) -> io::Result<()> {
        if !self.is_mapped() {
            self.copy = Some(blocks::read(&self.file, touched(&WHOLE))?);
        }
        Ok(())
    }

    /// Records what was stored through maps as one write. Returns its blocks.
    pub(super) fn collect(&mut self, suspects: &Extents, time: Time) -> io::Result<Vec<u64>> {
        let Some(copy) = &mut self.copy else {
            return Ok(Vec::new());
        };
        let (mut changed, mut replaced) = (Vec::new(), Vec::new());
        for run in suspects.runs() {
            replaced.extend(blocks::refresh(&self.file, copy, run)?);
        }
        for (block, old) in replaced {
            self.dirty
                .entry(block)
                .or_default()
                .push((time, Before::new(old, self.written.contains(block))));
            self.written.add(block..block + 1);
            self.dropped.remove(&block);
            changed.push(block);
        }
        if !changed.is_empty() {
            let modified = self.file.metadata()?.modified()?;
            self.changes.push(Change {
                time,
                kind: Kind::Write,
                range: 0..0,
                old_size: self.size,
                new_size: self.size,
                old_modified: std::mem::replace(&mut self.modified, modified),
            });
        }
        Ok(changed)
    }

    /// Takes the file for durable as it is.
    pub(super) fn leave_alone(&mut self) {
        if self.file.metadata().is_ok_and(|now| self.differs(&now)) {
            self.written = Extents::default();
        }
        drop(self.restamp());
        (self.changes, self.dirty, self.dropped) = Default::default();
        self.durable.0 = self.size;
        if self.copy.take().is_some() {
            drop(self.map());
        }
    }

    /// The journal has the truncation or the hole of that time. That secures no other block.
    pub(super) fn commit(&mut self, time: Time) {
        let Some(change) = self.change_at(time) else {
            return;
        };
        let (range, kind) = (change.range.clone(), change.kind);
        if change.new_size != change.old_size {
            self.durable = (change.new_size, time);
        }
        self.forget(covered(&range), time);
        let last = range.start / BLOCK;
        if kind == Kind::Resize
            && !range.is_empty()
            && let Some(steps) = self.dirty.get_mut(&last)
        {
            steps.retain(|(at, _)| *at != time);
            for (_, before) in steps.iter_mut().filter(|(at, _)| *at < time) {
                if let Before::Bytes(bytes) = before {
                    bytes[blocks::before(range.start, last)..].fill(0);
                }
            }
            if steps.is_empty() {
                self.dirty.remove(&last);
            }
        }
    }

    /// Makes these bytes durable as they were at a time. Truncations until then must have been committed.
    pub(super) fn secure(&mut self, range: &Range<u64>, until: Time) {
        let count = self.changes.partition_point(|change| change.time <= until);
        let last_block = if *range == WHOLE && count == self.changes.len() {
            self.dirty.clear();
            None
        } else {
            self.forget(touched(range), until)
        };
        let is_whole = *range == WHOLE || self.dirty.is_empty();
        if let Some(last) = self.changes[..count]
            .last()
            .filter(|last| last.time > self.durable.1)
        {
            let end = if is_whole {
                WHOLE.end
            } else {
                last_block.map_or(0, |block| (block + 1) * BLOCK)
            };
            self.durable.0 = self.durable.0.max(last.new_size.min(end));
        }
        if is_whole {
            self.changes.drain(..count);
            self.allocated
                .retain(|end| (self.durable.0..self.size).contains(end));
            self.is_flushed &= !self.changes.is_empty();
        }
    }

    /// Drops the older versions of these blocks. Returns the last one that had any.
    fn forget(&mut self, blocks: Range<u64>, until: Time) -> Option<u64> {
        let (mut last, mut clean) = (None, Vec::new());
        for (block, steps) in self.dirty.range_mut(blocks) {
            if steps
                .drain(..steps.partition_point(|(time, _)| *time <= until))
                .len()
                > 0
            {
                last = Some(*block);
            }
            clean.extend(steps.is_empty().then_some(*block));
        }
        clean
            .iter()
            .for_each(|block| drop(self.dirty.remove(block)));
        last
    }

    /// Its truncations must have been committed.
    pub(super) fn fail_sync(&mut self, range: &Range<u64>) -> io::Result<()> {
        for (block, _) in self.dirty.range(touched(range)) {
            self.dropped
                .insert(*block, self.versions(*block)?.swap_remove(0).1);
        }
        Ok(())
    }

    pub(super) fn forgive(&mut self) {
        self.dropped.clear();
    }

    fn change_at(&self, time: Time) -> Option<&Change> {
        let at = self
            .changes
            .binary_search_by_key(&time, |change| change.time);
        at.ok().map(|at| &self.changes[at])
    }

    /// What a dirty block has held since its last sync, and from when on. The first time is 0.
    fn versions(&self, block: u64) -> io::Result<Vec<(Time, Vec<u8>)>> {
        let (mut all, mut bytes) = (Vec::new(), blocks::read_one(&self.file, block)?);
        for (time, before) in self.dirty[&block].iter().rev() {
            let earlier = match before {
                Before::Bytes(bytes) => bytes.clone(),
                Before::Prefix(kept) => [&bytes[..*kept], &ZEROS[*kept..]].concat(),
            };
            all.push((*time, std::mem::replace(&mut bytes, earlier)));
        }
        all.push((0, bytes));
        all.reverse();
        Ok(all)
    }
}
