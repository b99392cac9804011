//! Reads the arguments of a call, and finds the files that they stand for.

use std::ffi::{CString, OsString};
use std::fs::{self, File};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use super::blocks::WHOLE;
use super::journal::inode_at;
use super::maps;
use super::memory::Volatile;
use super::names::Names;
use super::op::{CWD, Mode, Op, Target, bits, descriptor, has};
use crate::hosts::agent::host::sys::{self, Tracee};

/// What a call is about to do.
#[expect(clippy::large_enum_variant, reason = "the large one is the usual one")]
pub(super) enum Intent {
    One(Op),
    Several(Vec<Op>),
    /// The requests of `io_submit`, each with its position.
    Batch(Vec<(u64, Op)>),
    /// It makes something that a reboot removes.
    Volatile(Volatile),
    /// It maps a file for reading, and `mprotect` could make that writable.
    DormantMap,
    /// It moves, resizes or copies the map at this address.
    Remap(u64),
    /// It syncs something that cannot be found.
    Hidden,
}

impl Intent {
    /// What it does to the disk, each with its position in a batch.
    pub(super) fn ops(self) -> Vec<(Option<u64>, Op)> {
        match self {
            Self::One(op) => vec![(None, op)],
            Self::Several(ops) => ops.into_iter().map(|op| (None, op)).collect(),
            Self::Batch(ops) => ops.into_iter().map(|(at, op)| (Some(at), op)).collect(),
            Self::Volatile(_) | Self::DormantMap | Self::Remap(_) | Self::Hidden => Vec::new(),
        }
    }
}

/// None if the call concerns no data, or is bound to fail.
pub(super) type Decoded = Option<Intent>;

pub(super) struct Decoder<'a> {
    pub thread: Tracee,
    pub names: &'a Names,
    /// Without any, `mprotect` needs no look at the maps. Allocators call it often.
    pub has_dormant_maps: bool,
}

impl From<Op> for Decoded {
    fn from(op: Op) -> Self {
        Some(Intent::One(op))
    }
}

fn span(start: u64, length: u64) -> Range<u64> {
    start.min(WHOLE.end)..start.saturating_add(length).min(WHOLE.end)
}

impl Decoder<'_> {
    pub(super) fn write(
        &self,
        number: u64,
        offset: Option<u64>,
        length: impl Fn() -> Option<u64>,
        own_flags: u64,
    ) -> Decoded {
        const RWF_NOAPPEND: i32 = 0x20;
        let file = self.opened(number)?;
        let (position, flags) = self.state(number)?;
        let either = |of_file, of_call| has(flags, of_file) || has(own_flags, of_call);
        let start = match either(libc::O_APPEND, libc::RWF_APPEND) && !has(own_flags, RWF_NOAPPEND)
        {
            true => file.metadata.len(),
            false => offset.unwrap_or(position),
        };
        let is_data_only = !either(libc::O_SYNC, libc::RWF_SYNC);
        let mode = if !is_data_only || either(libc::O_DSYNC, libc::RWF_DSYNC) {
            Mode::Synced { is_data_only }
        } else if has(flags, libc::O_DIRECT) {
            Mode::Direct
        } else {
            Mode::Buffered
        };
        let range = span(start, length()?);
        (!range.is_empty()).then_some(Intent::One(Op::Write { file, range, mode }))
    }

    /// Reads an array of pointers to `iocb`.
    pub(super) fn submit(&self, count: u64, address: u64) -> Decoded {
        let requests = (0..count.min(1 << 16)).map_while(|at| {
            let request = self.word(address.checked_add(8 * at)?)?;
            let field = |at: u64| self.word(request.checked_add(8 * at)?);
            let (flags, code, number) = (field(1)? >> 32, field(2)? & 0xffff, field(2)? >> 32);
            let intent = match code {
                1 => self.write(number, field(5), || field(4), flags),
                8 => self.write(number, field(5), || self.total(field(3)?, field(4)?), flags),
                2 | 3 => self.sync(number, code == 3),
                _ => None,
            };
            Some((at, intent))
        });
        let mut ops = Vec::<(u64, Op)>::new();
        for (at, intent) in requests {
            let Some(Intent::One(op)) = intent else {
                continue;
            };
            // What lies between two writes to the same bytes cannot be saved. Two with O_APPEND look like that, too.
            let overlaps = |file: &Target, range: &Range<u64>| {
                ops.iter().any(|(_, other)| {
                    matches!(other, Op::Write { file: same, range: earlier, .. }
                        if same.inode() == file.inode() && earlier.start < range.end && range.start < earlier.end)
                })
            };
            let op = match op {
                Op::Write { file, range, .. } if overlaps(&file, &range) => Op::Unfollowed(file),
                op => op,
            };
            ops.push((at, op));
        }
        Some(Intent::Batch(ops))
    }

    /// The position and the flags of a descriptor.
    fn state(&self, number: u64) -> Option<(u64, u64)> {
        let mut text = [0; 64];
        let mut file = File::open(format!(
            "/proc/{}/fdinfo/{}",
            self.thread.0,
            number & bits(-1)
        ))
        .ok()?;
        let length = file.read(&mut text).ok()?;
        let mut words = str::from_utf8(&text[..length])
            .ok()?
            .split_ascii_whitespace();
        Some((
            words.nth(1)?.parse().ok()?,
            u64::from_str_radix(words.nth(1)?, 8).ok()?,
        ))
    }

    pub(super) fn sync(&self, number: u64, is_data_only: bool) -> Decoded {
        match self.behind(number) {
            Ok(file) => Op::Sync {
                file,
                range: WHOLE,
                is_data_only,
            }
            .into(),
            Err(_) => Some(Intent::Hidden),
        }
    }

    pub(super) fn sync_file_system(&self, number: u64) -> Decoded {
        self.behind(number)
            .map_or(Some(Intent::Hidden), |file| Op::SyncAll(Some(file)).into())
    }

    pub(super) fn sync_map(&self, address: u64, length: u64) -> Decoded {
        let Ok(maps) = maps::shared(self.thread.0, &span(address, length), self.names) else {
            return Some(Intent::Hidden);
        };
        let syncs = maps.into_iter().map(|(file, range)| Op::Sync {
            file,
            range,
            is_data_only: true,
        });
        Some(Intent::Several(syncs.collect()))
    }

    pub(super) fn flush(&self, number: u64, start: u64, length: u64) -> Decoded {
        Op::Flush(
            self.opened(number)?,
            span(start, if length == 0 { WHOLE.end } else { length }),
        )
        .into()
    }

    pub(super) fn map(&self, protection: u64, flags: u64, number: u64) -> Decoded {
        let file = self
            .opened(number)
            .filter(|_| !has(flags, libc::MAP_ANONYMOUS))?;
        match has(protection, libc::PROT_WRITE) {
            _ if !has(self.state(number)?.1, libc::O_RDWR) => None,
            true => Op::Map(file).into(),
            false => Some(Intent::DormantMap),
        }
    }

    pub(super) fn protect(&self, address: u64, length: u64) -> Decoded {
        self.has_dormant_maps.then_some(())?;
        let maps = maps::shared(self.thread.0, &span(address, length), self.names).ok()?;
        Some(Intent::Several(
            maps.into_iter().map(|(file, _)| Op::Map(file)).collect(),
        ))
    }

    pub(super) fn resize(&self, file: Target, size: u64) -> Decoded {
        file.metadata
            .is_file()
            .then_some(Op::Resize {
                file,
                size,
                opener: None,
            })?
            .into()
    }

    pub(super) fn allocate(&self, number: u64, mode: u64, start: u64, length: u64) -> Decoded {
        let (file, range) = (self.opened(number)?, span(start, length));
        let keeps_size = has(mode, libc::FALLOC_FL_KEEP_SIZE);
        match i32::try_from(mode & bits(!libc::FALLOC_FL_KEEP_SIZE)) {
            Ok(0) if !keeps_size && range.end > file.metadata.len() => self.resize(file, range.end),
            Ok(0) => Op::Reserve(file, range.end).into(),
            Ok(libc::FALLOC_FL_PUNCH_HOLE) if !keeps_size => None,
            Ok(libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE) => Op::Clear {
                file,
                range,
                keeps_size,
            }
            .into(),
            _ => Op::Unfollowed(file).into(),
        }
    }

    pub(super) fn open(&self, directory: u64, name: u64, flags: u64) -> Decoded {
        let mut path = self.path(directory, name)?;
        if !path.exists() {
            if let Ok(target) = fs::read_link(&path) {
                path = resolved(&path.parent()?.join(target))?;
            }
            return self
                .create(path, false)
                .filter(|_| has(flags, libc::O_CREAT));
        }
        let file = self
            .at(path.canonicalize().ok()?)
            .filter(|file| file.metadata.is_file())?;
        let truncates = has(flags, libc::O_TRUNC) && !has(flags, libc::O_EXCL | libc::O_CREAT);
        truncates
            .then_some(Op::Resize {
                file,
                size: 0,
                opener: Some(self.thread.0),
            })?
            .into()
    }

    pub(super) fn create(&self, path: PathBuf, is_directory: bool) -> Decoded {
        path.symlink_metadata().err()?;
        match self.names.is_data(&path) {
            true => Op::Create { path, is_directory }.into(),
            false => self.volatile(path),
        }
    }

    /// Only a socket with a path makes a file.
    pub(super) fn bind(&self, address: u64, length: u64) -> Decoded {
        (self.word(address)? & 0xffff == bits(libc::AF_UNIX)).then_some(())?;
        let path = self.path_within(CWD, address + 2, (length & bits(-1)).checked_sub(2)?)?;
        self.volatile(path)
    }

    pub(super) fn queue(&self, name: u64) -> Decoded {
        let name = CString::new(self.text(name, bits(libc::PATH_MAX))).ok()?;
        sys::lacks_queue(&name).then_some(Intent::Volatile(Volatile::Queue(name)))
    }

    fn volatile(&self, path: PathBuf) -> Decoded {
        self.names
            .is_volatile(&path)
            .then(|| Intent::Volatile(Volatile::File(inode_at(&path), path)))
    }

    pub(super) fn remove(&self, path: PathBuf) -> Decoded {
        Op::Remove(self.at(path)?).into()
    }

    pub(super) fn rename(&self, from: PathBuf, to: PathBuf, flags: u64) -> Decoded {
        let from = Target::at(from)?;
        match (self.names.is_data(&from.path), self.names.is_data(&to)) {
            (false, false) => self.volatile(to),
            _ if !from.is_stored() => None,
            (true, true) if flags & u64::from(libc::RENAME_EXCHANGE) != 0 => {
                Op::Exchange(from, Target::at(to)?).into()
            }
            (true, true) => Op::Rename { from, to }.into(),
            _ => Op::Leave(from).into(),
        }
    }

    /// Without a name it concerns the descriptor.
    pub(super) fn attributes(&self, directory: u64, name: u64, flags: u64) -> Decoded {
        let file = if self.text(name, 1).is_empty() {
            self.behind(directory)
                .ok()
                .filter(|file| file.is_stored() && self.names.is_data(&file.path))
        } else if has(flags, libc::AT_SYMLINK_NOFOLLOW) {
            self.at(self.path(directory, name)?)
        } else {
            self.followed(directory, name)
        };
        Op::Attributes(file?).into()
    }

    fn behind(&self, number: u64) -> io::Result<Target> {
        let link = descriptor(self.thread.0, number);
        Ok(Target {
            path: fs::read_link(&link)?,
            metadata: fs::metadata(&link)?,
            link,
        })
    }

    /// The data file behind a descriptor.
    pub(super) fn opened(&self, number: u64) -> Option<Target> {
        let link = descriptor(self.thread.0, number);
        let path = fs::read_link(&link)
            .ok()
            .filter(|path| self.names.is_data(path))?;
        let metadata = fs::metadata(&link).ok().filter(fs::Metadata::is_file)?;
        Some(Target {
            link,
            path,
            metadata,
        })
    }

    /// The data that a path leads to.
    pub(super) fn followed(&self, directory: u64, name: u64) -> Option<Target> {
        self.at(self.path(directory, name)?.canonicalize().ok()?)
    }

    fn at(&self, path: PathBuf) -> Option<Target> {
        Target::at(path).filter(|file| file.is_stored() && self.names.is_data(&file.path))
    }

    /// Resolves all but the last part of the path at an address.
    pub(super) fn path(&self, directory: u64, address: u64) -> Option<PathBuf> {
        self.path_within(directory, address, bits(libc::PATH_MAX))
    }

    fn path_within(&self, directory: u64, address: u64, length: u64) -> Option<PathBuf> {
        let path = PathBuf::from(OsString::from_vec(self.text(address, length)));
        let own = PathBuf::from(format!("/proc/{}", self.thread.0));
        resolved(
            &match (path.strip_prefix("/proc/self"), path.strip_prefix("/")) {
                (Ok(below), _) => own.join(below),
                (_, Ok(below)) => own.join("root").join(below),
                _ => descriptor(self.thread.0, directory).join(path),
            },
        )
    }

    fn text(&self, address: u64, length: u64) -> Vec<u8> {
        // Aligned words never reach into the next page.
        let words = (address & !7..address.saturating_add(length)).step_by(8);
        let bytes = words
            .map_while(|at| self.word(at))
            .flat_map(u64::to_ne_bytes);
        let bytes = bytes
            .skip((address & 7) as usize)
            .zip(0..length)
            .map(|(byte, _)| byte);
        bytes.take_while(|byte| *byte != 0).collect()
    }

    /// The length of an array of `iovec`.
    pub(super) fn total(&self, address: u64, count: u64) -> Option<u64> {
        (0..count.min(bits(libc::UIO_MAXIOV))).try_fold(0_u64, |sum, at| {
            sum.checked_add(self.word(address.checked_add(16 * at + 8)?)?)
        })
    }

    pub(super) fn word(&self, address: u64) -> Option<u64> {
        self.thread.peek(address).ok().map(i64::cast_unsigned)
    }
}

fn resolved(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}
