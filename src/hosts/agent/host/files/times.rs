//! Gives files the times of a wrong clock. The kernel stamps them by the host's, so each is stamped again when its call returns.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_OMIT, utimensat};
use rustix::time::ClockId;

use super::decoder::Decoder;
use super::names::Names;
use super::op::Op;
use super::{Files, calls};
use crate::hosts::agent::host::clock::{self, Change, SECOND};
use crate::hosts::agent::host::sys::{Position, Tracee};

/// A file whose time a call may set.
pub(in super::super) struct Stamp {
    path: PathBuf,
    /// The descriptor that leads to it while the caller lives.
    link: Option<PathBuf>,
    /// Earlier times of the host stay as they are.
    since: i64,
}

impl Stamp {
    /// Those of the call that a thread is about to make.
    pub(in super::super) fn all(thread: Tracee, at: &Position, change: &Change) -> Vec<Self> {
        let decoder = Decoder {
            thread,
            names: &Names::default(),
            has_dormant_maps: false,
        };
        let decoded = calls::is_reported(at).then(|| calls::decode(&decoder, at));
        let mut all = Vec::new();
        for (_, op) in decoded
            .flatten()
            .into_iter()
            .flat_map(|(_, intent)| intent.ops())
        {
            let since = match op {
                // Stores to maps make no call of their own.
                Op::Sync { .. } => change.began(),
                _ => clock::read(ClockId::RealtimeCoarse),
            };
            let named = |path: &Path| Self {
                path: path.to_owned(),
                link: None,
                since,
            };
            let parent = |path: &Path| named(path.parent().unwrap_or(path));
            match &op {
                Op::Create { path, .. } => all.extend([named(path), parent(path)]),
                Op::Remove(file) | Op::Leave(file) => all.push(parent(&file.path)),
                Op::Rename { from, to } => all.extend([parent(&from.path), parent(to)]),
                Op::Exchange(one, other) => all.extend([parent(&one.path), parent(&other.path)]),
                Op::Map(_) | Op::Flush(..) | Op::SyncAll(_) => {}
                _ => all.extend(op.target().map(|file| Self {
                    link: (file.link != file.path).then(|| file.link.clone()),
                    ..named(&file.path)
                })),
            }
        }
        all
    }

    /// Moves the time that the kernel has set, if any, and tells the disk's model.
    pub(in super::super) fn apply(&self, offset: i64, files: Option<&mut Files>) {
        if let Some(((old, new), files)) = self.shift(offset).zip(files) {
            files.disk.retime(&old, &new);
        }
    }

    fn shift(&self, offset: i64) -> Option<(Metadata, Metadata)> {
        let (path, flags, stat): (_, _, fn(&Path) -> _) = match &self.link {
            Some(link) if link.exists() => (link, AtFlags::empty(), Path::metadata),
            _ => (
                &self.path,
                AtFlags::SYMLINK_NOFOLLOW,
                Path::symlink_metadata,
            ),
        };
        let old = stat(path).ok()?;
        // Only the kernel sets a time that equals the ctime. Any other was chosen by the server, or is moved already.
        let changed = (old.ctime(), old.ctime_nsec());
        let real = changed.0.checked_mul(SECOND)? + changed.1;
        (offset != 0 && real >= self.since && (old.mtime(), old.mtime_nsec()) == changed)
            .then_some(())?;
        let wrong = real.saturating_add(offset);
        let wrong = Timespec {
            tv_sec: wrong.div_euclid(SECOND),
            tv_nsec: wrong.rem_euclid(SECOND),
        };
        let times = Timestamps {
            last_access: match (old.atime(), old.atime_nsec()) == changed {
                true => wrong,
                false => Timespec {
                    tv_sec: 0,
                    tv_nsec: UTIME_OMIT,
                },
            },
            last_modification: wrong,
        };
        utimensat(CWD, path, &times, flags).ok()?;
        Some((old, stat(path).ok()?))
    }
}
