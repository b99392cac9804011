//! A model of ext4 with `data=ordered`: what is not yet durable, and how to undo it.
//!
//! Only a successful sync, or time, makes data durable. A file that the model cannot follow keeps its content, and is named.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::attributes;
use super::blocks::{BLOCK, WHOLE, touched};
use super::content::{Closed, Content, Kind, Renamed, Saved, Time};
use super::extents::Extents;
use super::fate::Fate;
use super::journal::{Entry, Inode, Logged, Named, Parents, inode, inode_at};
use super::losses::Losses;
use super::op::{Mode, Op, Target, descriptor};
use super::pages::Pages;

/// Linux writes back what has been dirty for so long.
const EXPIRY: Duration = Duration::from_secs(30);
const WRITEBACK_EVERY: Duration = Duration::from_secs(1);
/// With more saved bytes or open files than these, the oldest changes expire early.
const MOST_SAVED: usize = 256 << 20;
const MOST_FILES: usize = 2000;
const MOST_CLOSED: usize = 20_000;
const UNTRACED: &str = "a process that is not traced";

/// A call that has begun.
pub(super) struct Begun {
    call: &'static str,
    time: Time,
    op: Op,
    undo: io::Result<Undo>,
}

/// What is needed to undo a call.
enum Undo {
    Nothing,
    Content(Saved),
    Creation(Parents),
    Entry(Box<Entry>, Parents),
}

impl Begun {
    pub(super) fn op(&self) -> &Op {
        &self.op
    }

    /// A sync in a batch covers the requests before it.
    pub(super) fn after(self, disk: &Disk) -> Self {
        Self {
            time: disk.now,
            ..self
        }
    }

    pub(super) fn can_tear(&self) -> bool {
        matches!(&self.op, Op::Write { range, mode: Mode::Buffered, .. } if touched(range).nth(1).is_some())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Returned(u64),
    Failed,
    /// The files show what it did.
    Killed,
}

#[derive(Default)]
pub(super) struct Disk {
    now: Time,
    files: BTreeMap<Inode, Content>,
    closed: BTreeMap<Inode, Closed>,
    /// What has not been committed, oldest first.
    journal: Vec<Logged>,
    committed: Time,
    /// A sync commits all, unless an earlier commit had what its file needs. Writeback can come at any time, so that is open.
    usually_committed: Time,
    /// Files that were truncated to nothing, each with that descriptor. ext4 flushes them when it is closed.
    rewritten: BTreeMap<Inode, PathBuf>,
    /// Files that replaced others in the last commit, and when. ext4 has their data by the next one.
    landing: Vec<(Inode, Time)>,
    pub pages: Pages,
    /// The blocks that traced processes may have changed through maps when the power went.
    last_suspects: BTreeMap<Inode, Extents>,
    mapped_by_steps: BTreeSet<Inode>,
    ages: VecDeque<(Instant, Time)>,
    maps_secured: Option<Instant>,
    /// The files that it could not follow, each with what changed it.
    unseen: BTreeMap<PathBuf, String>,
}

impl Disk {
    pub(super) fn unseen(&self) -> &BTreeMap<PathBuf, String> {
        &self.unseen
    }

    /// Whether a call would change nothing, in the cache or on the disk.
    pub(super) fn is_idle(&self, op: &Op) -> bool {
        match op {
            Op::Write { range, .. } => range.is_empty(),
            Op::Resize { file, size, .. } => file.metadata.len() == *size,
            Op::Sync { file, .. } if file.metadata.is_dir() => self.journal.is_empty(),
            Op::Sync {
                file,
                range,
                is_data_only,
            } => {
                self.files.get(&file.inode()).is_none_or(Content::is_clean)
                    && !self.unseen.contains_key(&file.path)
                    && !self.needs_commit(file.inode(), range, *is_data_only)
            }
            _ => false,
        }
    }

    pub(super) fn begin(&mut self, call: &'static str, op: Op) -> Begun {
        if !self.rewritten.is_empty() {
            self.flush_closed();
        }
        let undo = self.prepare(&op);
        Begun {
            call,
            time: self.now,
            op,
            undo,
        }
    }

    fn prepare(&mut self, op: &Op) -> io::Result<Undo> {
        let parents = |paths: &[&Path]| {
            let all = paths.iter().filter_map(|path| path.parent());
            Vec::from_iter(
                all.filter_map(|parent| Some((parent.to_owned(), parent.metadata().ok()?))),
            )
        };
        let logged = |entry, paths: &[&Path]| Ok(Undo::Entry(Box::new(entry), parents(paths)));
        match op {
            Op::Write { file, range, .. } => return self.save(file, Kind::Write, range.clone()),
            Op::Clear { file, range, .. } => return self.save(file, Kind::Clear, range.clone()),
            Op::Resize { file, size, .. } => {
                return self.save(
                    file,
                    Kind::Resize,
                    file.metadata.len().min(*size)..WHOLE.end,
                );
            }
            Op::Create { path, .. } => return Ok(Undo::Creation(parents(&[path]))),
            Op::Remove(file) => return logged(Entry::Remove(self.named(file)?), &[&file.path]),
            Op::Attributes(file) => return logged(Entry::Attributes(self.named(file)?), &[]),
            Op::Exchange(one, other) => {
                let entry = Entry::Exchange(self.named(one)?, Box::new(self.named(other)?));
                return logged(entry, &[&one.path, &other.path]);
            }
            Op::Rename { from, to } => {
                let replaced = Target::at(to.clone()).filter(Target::is_stored);
                let replaced = replaced
                    .map(|old| self.named(&old))
                    .transpose()?
                    .map(Box::new);
                self.collect(from.inode(), &WHOLE);
                let entry = Entry::Rename {
                    from: self.named(from)?,
                    to: to.clone(),
                    replaced,
                };
                return logged(entry, &[&from.path, to]);
            }
            Op::Sync { file, range, .. } | Op::Flush(file, range) => {
                drop(self.collect(file.inode(), range))
            }
            Op::SyncAll(_) => self.collect_all(),
            // Another thread may store as soon as the call has taken effect.
            Op::Map(file) => self.track(file)?.map()?,
            Op::Reserve(file, end) => self.track(file)?.allocated.push(*end),
            Op::Leave(_) | Op::Unfollowed(_) => {}
        }
        Ok(Undo::Nothing)
    }

    fn save(&mut self, file: &Target, kind: Kind, range: Range<u64>) -> io::Result<Undo> {
        let content = self.track(file)?;
        if !content.is_mapped() {
            return content.save(kind, range).map(Undo::Content);
        }
        self.collect(file.inode(), &range);
        self.content(file.inode())?
            .save(kind, range)
            .map(Undo::Content)
    }

    /// What a step does is durable.
    pub(super) fn end(&mut self, begun: Begun, ending: Ending, is_of_step: bool) {
        let Begun {
            call,
            time,
            op,
            undo,
        } = begun;
        self.now += 1;
        let recorded = undo.and_then(|undo| match (undo, op.target()) {
            (Undo::Content(saved), Some(file)) => self.record_content(&op, file, saved, ending),
            _ if ending == Ending::Failed => Ok(None),
            (Undo::Creation(parents), _) => self.record_creation(op.path(), parents),
            (Undo::Entry(entry, parents), _) => self.record_entry(*entry, parents),
            _ => self.record_other(&op, time, ending).map(|()| None),
        });
        match (recorded, &op) {
            (Ok(Some(file)), _) if is_of_step => {
                if self.needs_commit(file, &WHOLE, false)
                    && self.journals(|device| device == file.0)
                {
                    self.commit(self.now);
                }
                // A start script that runs chown does not sync what a killed server wrote.
                if !matches!(op, Op::Attributes(_)) {
                    self.secure(file, &WHOLE, self.now);
                }
            }
            (Ok(_), Op::Map(file)) if is_of_step => drop(self.mapped_by_steps.insert(file.inode())),
            (_, Op::Unfollowed(file)) if is_of_step && ending != Ending::Failed => {
                self.leave_alone(file.inode())
            }
            (_, Op::Unfollowed(_)) if ending != Ending::Failed => {
                self.abandon(&op, call.to_owned())
            }
            (Err(error), _) if matches!(ending, Ending::Returned(_)) => {
                self.abandon(&op, format!("{call} ({error})"))
            }
            _ => {}
        }
    }

    /// Each of these returns the file that has changed.
    fn record_content(
        &mut self,
        op: &Op,
        target: &Target,
        mut saved: Saved,
        ending: Ending,
    ) -> io::Result<Option<Inode>> {
        let (file, now, kind) = (target.inode(), self.now, saved.kind);
        let content = self.content(file)?;
        match (kind, ending) {
            (Kind::Write, Ending::Returned(length)) => {
                saved.range.end = saved
                    .range
                    .end
                    .min(saved.range.start.saturating_add(length))
            }
            (Kind::Write | Kind::Clear, Ending::Failed) => saved.range = 0..0,
            _ => {}
        }
        let range = saved.range.clone();
        if !content.record(saved, now)? {
            return Ok(None);
        }
        match (op, ending) {
            (
                Op::Write {
                    mode: Mode::Synced { is_data_only },
                    ..
                },
                Ending::Returned(_),
            ) => self.sync(target, &range, *is_data_only, now),
            (
                Op::Write {
                    mode: Mode::Direct, ..
                },
                _,
            ) => self.flush(file, &range),
            (
                Op::Resize {
                    size: 0, opener, ..
                },
                Ending::Returned(number),
            ) => {
                let link = opener.map_or(target.link.clone(), |thread| descriptor(thread, number));
                self.rewritten.insert(file, link);
            }
            _ => {}
        }
        if kind != Kind::Write {
            self.log(Entry::Extents(file), Vec::new());
        }
        Ok(Some(file))
    }

    fn record_creation(&mut self, path: &Path, parents: Parents) -> io::Result<Option<Inode>> {
        let Some(new) = Target::at(path.to_owned()).filter(Target::is_stored) else {
            return Ok(None);
        };
        let named = self.named(&new)?;
        self.move_to(new.inode(), path);
        self.log(Entry::Create(named), parents);
        Ok(Some(new.inode()))
    }

    fn record_entry(&mut self, entry: Entry, parents: Parents) -> io::Result<Option<Inode>> {
        let Some((_, old)) = entry.subject() else {
            return Ok(None);
        };
        let (file, is_there) = (old.inode(), inode_at(&old.path) == Some(old.inode()));
        match &entry {
            Entry::Attributes(_) => {
                self.files
                    .get_mut(&file)
                    .map(Content::restamp)
                    .transpose()?;
                if !is_there {
                    return Ok(None);
                }
            }
            _ if is_there => return Ok(None),
            Entry::Rename { to, replaced, .. } => {
                self.move_to(file, to);
                self.files.entry(file).and_modify(|content| {
                    content.is_flushed |= replaced.is_some() && !content.is_clean()
                });
            }
            Entry::Exchange(one, other) => {
                self.move_to(file, &other.path);
                self.move_to(other.inode(), &one.path);
            }
            _ => {}
        }
        self.log(entry, parents);
        Ok(Some(file))
    }

    /// A sync covers what was written before it `began`.
    fn record_other(&mut self, op: &Op, began: Time, ending: Ending) -> io::Result<()> {
        match op {
            Op::Reserve(file, _) => self.content(file.inode())?.restamp()?,
            Op::Leave(file) => self.leave_alone(file.inode()),
            _ if ending == Ending::Killed => {}
            Op::Sync {
                file,
                range,
                is_data_only,
            } => self.sync(file, range, *is_data_only, began),
            Op::SyncAll(within) => {
                let has = |device| within.as_ref().is_none_or(|file| file.is_on(device));
                if self.journals(has) {
                    self.commit(began);
                }
                for (_, content) in self.files.iter_mut().filter(|(file, _)| has(file.0)) {
                    content.secure(&WHOLE, began);
                }
            }
            Op::Flush(file, range) => self.flush(file.inode(), range),
            _ => {}
        }
        Ok(())
    }

    fn move_to(&mut self, file: Inode, path: &Path) {
        if let Some(content) = self.files.get_mut(&file) {
            (content.path, content.awaits_name) = (path.to_owned(), false);
        }
    }

    fn log(&mut self, entry: Entry, parents: Parents) {
        self.journal.push(Logged {
            time: self.now,
            entry,
            parents,
        });
    }

    fn flush(&mut self, file: Inode, range: &Range<u64>) {
        if let Some(content) = self
            .files
            .get_mut(&file)
            .filter(|content| !content.is_clean())
        {
            content.is_flushed = true;
            match content.last_allocation(range).is_some() {
                true => self.log(Entry::Flush(file), Vec::new()),
                false => content.landed = self.now,
            }
        }
    }

    fn flush_closed(&mut self) {
        for (file, link) in std::mem::take(&mut self.rewritten) {
            if link.starts_with("/proc")
                && fs::metadata(&link).is_ok_and(|open| inode(&open) == file)
            {
                self.rewritten.insert(file, link);
            } else {
                self.now += 1;
                self.flush(file, &WHOLE);
            }
        }
    }

    fn sync(&mut self, target: &Target, range: &Range<u64>, is_data_only: bool, until: Time) {
        let file = target.inode();
        let needed = match target.metadata.is_dir() {
            true => Some(until),
            false => self.needed_commit(file, range, is_data_only),
        };
        let has_new_time = || {
            self.files
                .get(&file)
                .is_some_and(|content| content.has_changed_since(self.committed))
        };
        if (needed.is_some() || !is_data_only && has_new_time())
            && self.journals(|device| target.is_on(device))
        {
            self.commit(needed.unwrap_or(0).min(until));
            self.usually_committed = until;
        }
        self.secure(file, range, until);
    }

    /// How far a sync of these bytes must commit the journal.
    fn needed_commit(&self, file: Inode, range: &Range<u64>, is_data_only: bool) -> Option<Time> {
        let entry = self
            .journal
            .iter()
            .rfind(|logged| logged.entry.is_needed_by(file, is_data_only));
        let write = self
            .files
            .get(&file)
            .and_then(|content| content.last_allocation(range));
        write.max(entry.map(|logged| logged.time))
    }

    fn needs_commit(&self, file: Inode, range: &Range<u64>, is_data_only: bool) -> bool {
        self.needed_commit(file, range, is_data_only).is_some()
    }

    /// False if the journal has only changes of other devices.
    fn journals(&self, has: impl Fn(u64) -> bool) -> bool {
        let mut files = self.journal.iter().flat_map(|logged| logged.entry.inodes());
        self.journal.is_empty() || files.any(|file| has(file.0))
    }

    fn secure(&mut self, file: Inode, range: &Range<u64>, until: Time) {
        self.files
            .entry(file)
            .and_modify(|content| content.secure(range, until));
    }

    fn commit(&mut self, until: Time) {
        if until <= self.committed {
            return;
        }
        self.committed = until;
        for (file, time) in self.landing.drain(..) {
            self.files
                .entry(file)
                .and_modify(|content| content.landed = content.landed.max(time));
        }
        let count = self.journal.partition_point(|logged| logged.time <= until);
        for Logged { time, entry, .. } in self.journal.drain(..count) {
            let Some(content) = entry
                .inodes()
                .next()
                .and_then(|file| self.files.get_mut(&file))
            else {
                continue;
            };
            match entry {
                Entry::Extents(_) => content.commit(time),
                Entry::Flush(_) => content.landed = content.landed.max(time),
                Entry::Rename {
                    from,
                    replaced: Some(_),
                    ..
                } => {
                    self.landing.push((from.inode(), time));
                    content.renamed = Some(Renamed {
                        time,
                        size: Some(from.metadata.len()),
                        from: from.path,
                    });
                }
                Entry::Rename { from, .. } | Entry::Exchange(from, _) => {
                    content.renamed = Some(Renamed {
                        time,
                        size: None,
                        from: from.path,
                    });
                }
                Entry::Create(_) | Entry::Remove(_) | Entry::Attributes(_) => {}
            }
        }
    }

    /// A wrong clock has moved the time of a file, which is no unseen change.
    pub(super) fn retime(&mut self, old: &Metadata, new: &Metadata) {
        if let Some(content) = self.files.get_mut(&inode(old)) {
            content.retime(old, new);
        }
    }

    /// Makes everything durable.
    pub(super) fn settle(&mut self) {
        self.unseen.retain(|_, by| by != UNTRACED);
        self.commit(self.now);
        self.files.values_mut().for_each(Content::leave_alone);
    }

    /// Returns the blocks that were changed through maps.
    fn collect(&mut self, file: Inode, range: &Range<u64>) -> Vec<u64> {
        let Some(content) = self
            .files
            .get_mut(&file)
            .filter(|content| content.is_mapped())
        else {
            return Vec::new();
        };
        self.now += 1;
        let suspects = self.pages.take_suspects(file, &content.file, range);
        content
            .collect(&suspects, self.now)
            .unwrap_or_else(|error| {
                self.give_up(file, format!("mmap ({error})"));
                Vec::new()
            })
    }

    fn collect_all(&mut self) {
        for file in Vec::from_iter(self.files.keys().copied()) {
            self.collect(file, &WHOLE);
        }
    }

    /// Page tables end with their processes, so this comes between stopping and killing them.
    pub(super) fn read_pages(&mut self) {
        let mut pages = std::mem::take(&mut self.pages);
        for (file, content) in &self.files {
            let suspects = pages.take_suspects(*file, &content.file, &WHOLE);
            self.last_suspects.insert(*file, suspects);
        }
    }

    /// Compares all of each map. A change that no page table shows may have been synced unseen, and must not be undone.
    fn collect_last(&mut self) {
        for file in Vec::from_iter(self.files.keys().copied()) {
            let changed = self.collect(file, &WHOLE);
            if let Some(suspects) = self.last_suspects.get(&file)
                && !changed.iter().all(|block| suspects.contains(*block))
            {
                self.give_up(file, UNTRACED.to_owned());
            }
        }
    }

    pub(super) fn end_step(&mut self) {
        std::mem::take(&mut self.mapped_by_steps)
            .into_iter()
            .for_each(|file| self.secure_map(file));
    }

    fn secure_map(&mut self, file: Inode) {
        for block in self.collect(file, &WHOLE) {
            let range = block * BLOCK..(block + 1) * BLOCK;
            if self.needs_commit(file, &range, true) {
                self.commit(self.now);
            }
            self.secure(file, &range, self.now);
        }
    }

    /// A later sync does not write the blocks that this one should have.
    pub(super) fn fail_sync(&mut self, file: Inode, range: &Range<u64>) {
        if self.files.contains_key(&file) {
            self.collect(file, range);
            self.commit(self.now);
            drop(
                self.content(file)
                    .and_then(|content| content.fail_sync(range)),
            );
        }
    }

    /// Lets later syncs write those blocks after all.
    pub(super) fn forgive(&mut self) {
        self.files.values_mut().for_each(Content::forgive);
    }

    /// Secures what is old, and closes files that have nothing to lose. No change may be under way.
    pub(super) fn write_back(&mut self, now: Instant) {
        if self
            .ages
            .back()
            .is_some_and(|(last, _)| now < *last + WRITEBACK_EVERY)
        {
            return;
        }
        self.flush_closed();
        self.close_clean();
        while let Some((_, time)) = self
            .ages
            .front()
            .copied()
            .filter(|(at, _)| *at + EXPIRY <= now || self.is_full())
        {
            self.ages.pop_front();
            self.commit(time);
            self.files
                .values_mut()
                .for_each(|content| content.secure(&WHOLE, time));
            self.close_clean();
        }
        self.ages.push_back((now, self.now));
        // Stores to maps have no times, so they expire together.
        if *self.maps_secured.get_or_insert(now) + EXPIRY <= now {
            self.maps_secured = None;
            Vec::from_iter(self.files.keys().copied())
                .into_iter()
                .for_each(|file| self.secure_map(file));
        }
    }

    fn is_full(&self) -> bool {
        self.files.len() > MOST_FILES
            || self.files.values().map(Content::saved_bytes).sum::<usize>() > MOST_SAVED
    }

    fn close_clean(&mut self) {
        let needed =
            BTreeSet::from_iter(self.journal.iter().flat_map(|logged| logged.entry.inodes()));
        for (file, content) in std::mem::take(&mut self.files) {
            if needed.contains(&file)
                || !content.is_clean() && (content.awaits_name || content.has_name())
            {
                self.files.insert(file, content);
            } else {
                self.pages.forget(file);
                self.closed
                    .extend(content.close().map(|closed| (file, closed)));
            }
        }
        while self.closed.len() > MOST_CLOSED {
            self.closed.pop_first();
        }
    }

    /// Leaves the files as a power loss could. Their writers must have ended. Without a fate it only tears last writes.
    pub(super) fn cut(&mut self, fate: Option<&mut dyn Fate>) -> io::Result<Losses> {
        let mut old = std::mem::take(self);
        let losses = old.lose(fate)?;
        self.closed = old.closed;
        for mut content in old.files.into_values() {
            content.restamp()?;
            let file = inode(&content.file.metadata()?);
            self.closed
                .extend(content.close().map(|closed| (file, closed)));
        }
        Ok(losses)
    }

    fn lose(&mut self, mut fate: Option<&mut dyn Fate>) -> io::Result<Losses> {
        self.close_clean();
        for file in Vec::from_iter(self.files.keys().copied()) {
            let content = self.content(file)?;
            if content.differs(&content.file.metadata()?) {
                self.give_up(file, UNTRACED.to_owned());
            }
        }
        let mut losses = Losses::default();
        if let Some(fate) = &mut fate {
            self.collect_last();
            let named = self
                .journal
                .iter()
                .rfind(|logged| !matches!(logged.entry, Entry::Flush(_)));
            let usual = self.committed.max(self.usually_committed);
            let named = named.map_or(usual, |logged| usual.max(logged.time));
            self.roll_back(
                fate.commit(self.committed..=self.now, usual, named),
                &mut losses,
            )?;
        }
        let mut files = Vec::from_iter(self.files.values().filter(|content| content.has_name()));
        // Inode numbers differ between runs of one seed.
        files.sort_by_key(|content| &content.path);
        for content in files {
            let loss = match &mut fate {
                Some(fate) => content.lose(self.committed, *fate)?,
                None => content.tear()?,
            };
            losses.add_writes(&content.path, loss);
        }
        losses.unseen = std::mem::take(&mut self.unseen);
        Ok(losses)
    }

    /// Undoes the entries after a time, and commits the others.
    fn roll_back(&mut self, mut commit: Time, losses: &mut Losses) -> io::Result<()> {
        while let Some(logged) = self.journal.pop_if(|logged| logged.time > commit) {
            if !logged.entry.undo(&mut self.files)? {
                // A new directory may hold a log or a socket.
                if let Some((_, named)) = logged
                    .entry
                    .subject()
                    .filter(|(_, named)| !named.metadata.is_dir())
                {
                    self.unseen.insert(named.path.clone(), UNTRACED.to_owned());
                }
                commit = logged.time;
                self.journal.push(logged);
                break;
            }
            if let Entry::Attributes(named) = &logged.entry
                && let Some(content) = self.files.get_mut(&named.inode())
            {
                content.attributes_undone = Some(logged.time);
            }
            for (path, metadata) in &logged.parents {
                drop(attributes::restore_times(path, metadata));
            }
            match (&logged.entry, logged.entry.subject()) {
                (Entry::Extents(file), _) => {
                    losses.add_entry("truncation", &self.content(*file)?.path, false)
                }
                (_, Some((what, named))) => {
                    losses.add_entry(what, &named.path, named.metadata.is_dir())
                }
                _ => {}
            }
        }
        self.commit(commit);
        Ok(())
    }

    /// The file keeps its content, and so all earlier names must stay.
    fn leave_alone(&mut self, file: Inode) {
        self.commit(self.now);
        self.files.entry(file).and_modify(Content::leave_alone);
    }

    fn give_up(&mut self, file: Inode, by: String) {
        self.leave_alone(file);
        if let Some(content) = self.files.get(&file).filter(|content| content.has_name()) {
            self.unseen.entry(content.path.clone()).or_insert(by);
        }
    }

    fn abandon(&mut self, op: &Op, by: String) {
        self.leave_alone(op.target().map(Target::inode).unwrap_or_default());
        self.unseen.insert(op.path().to_owned(), by);
    }

    fn track(&mut self, target: &Target) -> io::Result<&mut Content> {
        let file = target.inode();
        match self.files.get(&file) {
            None => {
                // The server may have other mounts than the agent, and no link can be made across mounts.
                let path = if inode_at(&target.path) == Some(file) {
                    &target.path
                } else {
                    &target.link
                };
                let closed = self.closed.remove(&file);
                let content = Content::new(File::open(path)?, target.path.clone(), closed)?;
                self.files.insert(file, content);
            }
            Some(known) if !known.differs(&target.metadata) => {}
            Some(known) if known.is_clean() && !self.needs_commit(file, &WHOLE, false) => {
                self.content(file)?.leave_alone()
            }
            Some(_) => self.give_up(file, UNTRACED.to_owned()),
        }
        self.content(file)
    }

    fn content(&mut self, file: Inode) -> io::Result<&mut Content> {
        Ok(self.files.get_mut(&file).ok_or(io::ErrorKind::NotFound)?)
    }

    fn named(&mut self, target: &Target) -> io::Result<Named> {
        if target.metadata.is_file() {
            self.track(target)?;
        }
        Ok(Named {
            path: target.path.clone(),
            metadata: target.metadata.clone(),
            extended: attributes::extended(&target.path),
            leads_to: target
                .metadata
                .is_symlink()
                .then(|| fs::read_link(&target.path))
                .transpose()?,
        })
    }
}
