//! The run's directory: plan, history, verdict, logs; readable after a crash.
//!
//! `runs/<utc>-<name>/` holds `plan.toml`, `history.jsonl.zst`, `verdict.json`, `summary.txt`,
//! `findings/` and `nodes/<name>/`; `runs/latest` points at the newest.

mod decode;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime};

use checkers::calls::Calls;
use checkers::history::{Format, Hints, Inferred, Op, Read, ReadError, Warning, cobra, jsonl};
use humantime_serde::re::humantime;
use rustix::fs::{FlockOperation, Mode, OFlags, flock};
use rustix::io::Errno;
use walkdir::WalkDir;

use crate::exit::Refused;

/// The plan of the run, as it was carried out.
pub const PLAN: &str = "plan.toml";
/// The history: JSON Lines in zstd frames.
pub const HISTORY: &str = "history.jsonl.zst";
/// The verdict, in the schema that `schism schema verdict` prints.
pub const VERDICT: &str = "verdict.json";

/// The link to the newest run, in the directory of all runs.
pub(crate) const LATEST: &str = "latest";

/// A frame is closed at this size, so that little is lost when the process is killed.
const FRAME_BYTES: usize = 1 << 20;
/// A frame is closed at the latest after this time.
const FRAME_TIME: Duration = Duration::from_millis(200);
/// Level 1 is smaller and faster than level 3 on histories.
const ZSTD_LEVEL: i32 = 1;

/// Why a run directory could not be made, written or read. Continues "failed to …".
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A file or directory refused.
    #[error("{doing} {path}: {source}{}", remedy(.source))]
    Io {
        /// What was tried.
        doing: &'static str,
        /// With which file.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
    /// A history holds something that is not an operation.
    #[error("use {path}: {reason}")]
    Content {
        /// The file.
        path: PathBuf,
        /// Where and what.
        reason: String,
    },
}

impl From<StoreError> for Refused {
    fn from(error: StoreError) -> Self {
        Self::failed(error)
    }
}

fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull => "; free some space: what was recorded so far is kept",
        io::ErrorKind::PermissionDenied => "; choose another place with --runs",
        _ => "",
    }
}

fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StoreError {
    move |source| StoreError::Io {
        doing,
        path: path.to_owned(),
        source,
    }
}

fn content(path: &Path, reason: impl std::fmt::Display) -> StoreError {
    StoreError::Content {
        path: path.to_owned(),
        reason: reason.to_string(),
    }
}

/// Makes `runs/<utc>-<name>/`, with a number behind it if that exists, and points
/// `runs/latest` at it.
pub(crate) fn new_run(runs: &Path, name: &str) -> Result<PathBuf, StoreError> {
    make(runs)?;
    let stamp = utc_stamp(SystemTime::now());
    for attempt in 1..1000 {
        let suffix = if attempt == 1 {
            String::new()
        } else {
            format!("-{attempt}")
        };
        let base = format!("{stamp}-{name}{suffix}");
        let path = runs.join(&base);
        match fs::create_dir(&path) {
            Ok(()) => {
                point_latest(runs, base.as_ref());
                return Ok(path);
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(io_error("make", &path)(error)),
        }
    }
    Err(io_error("make", runs)(io::ErrorKind::AlreadyExists.into()))
}

/// A relative `target` is below `runs`. An error is only a warning, since the run itself can still be recorded.
pub(crate) fn point_latest(runs: &Path, target: &Path) {
    let link = runs.join(LATEST);
    let fresh = runs.join(format!(".latest-{}", std::process::id()));
    let moved = std::os::unix::fs::symlink(target, &fresh).and_then(|()| fs::rename(&fresh, &link));
    if let Err(error) = moved {
        // On a full disk the old link can still be removed, and must not name an older run.
        drop(fs::remove_file(&link));
        tracing::warn!("failed to move the link {}: {error}", link.display());
    }
}

/// Locks a file for as long as the result lives. Returns none if another process has a lock that conflicts.
pub(crate) fn lock(path: &Path, is_shared: bool) -> Result<Option<File>, StoreError> {
    let mut options = File::options();
    let file = options.read(true).append(true).create(true).open(path);
    let file = file.map_err(io_error("write", path))?;
    let kind = match is_shared {
        true => FlockOperation::NonBlockingLockShared,
        false => FlockOperation::NonBlockingLockExclusive,
    };
    // Other errors come from file systems that have no locks, such as some of those on compute clusters.
    Ok((flock(&file, kind) != Err(Errno::WOULDBLOCK)).then_some(file))
}

/// `2026-11-22T23-15-16Z`: sorts by time and stands in a file name.
pub(crate) fn utc_stamp(now: SystemTime) -> String {
    let time = humantime::format_rfc3339_seconds(now.max(SystemTime::UNIX_EPOCH));
    time.to_string().replace(':', "-")
}

/// `2026-11-22 23:15 UTC`, for people.
pub(crate) fn utc_time(now: SystemTime) -> String {
    let stamp = utc_stamp(now);
    let (date, time) = stamp.split_once('T').expect("a stamp has both");
    format!("{date} {} UTC", time[..5].replace('-', ":"))
}

/// Writes a file whole or not at all.
pub(crate) fn write_file(path: &Path, contents: &[u8]) -> Result<(), StoreError> {
    write_with(path, |file| file.write_all(contents))
}

/// Puts a new file in the place of `path` once `write` has written all of it. No link is followed:
/// a link at `path` is replaced, and what it points to stays as it is.
pub(crate) fn write_with(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), StoreError> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let fresh = path.with_file_name(format!(".{name}.{}.part", std::process::id()));
    let written = create_new(&fresh).and_then(|file| {
        let mut file = BufWriter::new(file);
        write(&mut file)?;
        file.flush()
    });
    let written = written.and_then(|()| fs::rename(&fresh, path));
    if written.is_err()
        && let Err(error) = fs::remove_file(&fresh)
    {
        tracing::debug!("{} stays: {error}", fresh.display());
    }
    written.map_err(io_error("write", path))
}

/// A new file, in the place of one that an interrupted command left.
fn create_new(path: &Path) -> io::Result<File> {
    match File::create_new(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::remove_file(path)?;
            File::create_new(path)
        }
        created => created,
    }
}

/// Opens a file of a run's directory. Only regular files are opened: a link may lead out of the
/// directory, and reading a pipe or a device may never end.
pub(crate) fn open_file(path: &Path) -> io::Result<File> {
    let refused = |why| io::Error::new(io::ErrorKind::InvalidInput, why);
    // Without waiting: a pipe that no process writes to would hold this up.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = match rustix::fs::open(path, flags | OFlags::NOCTTY, Mode::empty()) {
        Err(Errno::LOOP) => return Err(refused("it is a link, and links are not followed")),
        opened => File::from(opened?),
    };
    if file.metadata()?.is_file() {
        Ok(file)
    } else {
        Err(refused("it is not a regular file"))
    }
}

/// The contents of a file of a run's directory.
pub(crate) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open_file(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Writes a value as JSON, whole or not at all.
pub(crate) fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<(), StoreError> {
    write_with(path, |out| Ok(serde_json::to_writer_pretty(out, value)?))
}

/// Makes a directory, unless it is there.
pub(crate) fn make(directory: &Path) -> Result<(), StoreError> {
    fs::create_dir_all(directory).map_err(io_error("make", directory))
}

/// The directory in which a run that was repeated has its earlier attempts.
pub(crate) const ATTEMPTS: &str = "attempts";
/// What a pass of a campaign needs.
pub(crate) const CHECKLIST: &str = "checklist.json";
/// The directory of a run's control run.
pub(crate) const CONTROL: &str = "control";
/// The directory of a run with the state of nodes that did not recover.
pub(crate) const DIAGNOSIS: &str = "diagnosis";

/// Removes a directory, if it is there.
pub(crate) fn remove(directory: &Path) -> Result<(), StoreError> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(io_error("remove", directory)),
    }
}

/// Makes an empty directory, in place of what was there.
pub(crate) fn renew(directory: &Path) -> Result<(), StoreError> {
    remove(directory).and_then(|()| make(directory))
}

/// Writes the history to disk while it grows, on a thread of its own.
#[derive(Debug)]
pub struct Journal {
    sender: mpsc::Sender<Vec<Op>>,
    thread: JoinHandle<io::Result<()>>,
    path: PathBuf,
}

impl Journal {
    /// Begins a new file.
    ///
    /// # Errors
    ///
    /// [`StoreError::Io`] when it cannot be made.
    ///
    /// # Panics
    ///
    /// When the system cannot start a thread.
    pub fn create(path: &Path) -> Result<Self, StoreError> {
        let file = File::create_new(path).map_err(io_error("make", path))?;
        let (sender, receiver) = mpsc::channel();
        let thread = std::thread::Builder::new()
            .name("journal".into())
            .spawn(move || write_frames(file, &receiver))
            .expect("the system starts a thread");
        Ok(Self {
            sender,
            thread,
            path: path.to_owned(),
        })
    }

    /// Hands over entries; they are on disk a fraction of a second later. Returns false once
    /// the disk has refused: [`Journal::finish`] then returns the reason.
    pub(crate) fn append(&self, ops: Vec<Op>) -> bool {
        self.sender.send(ops).is_ok()
    }

    /// Waits until all is on disk.
    pub(crate) fn finish(self) -> Result<(), StoreError> {
        drop(self.sender);
        let written = self
            .thread
            .join()
            .expect("the journal's thread does not panic");
        written.map_err(io_error("write", &self.path))
    }
}

/// Frames are independent of each other: everything before a torn one can be read.
fn write_frames(mut file: File, receiver: &mpsc::Receiver<Vec<Op>>) -> io::Result<()> {
    let mut lines = Vec::with_capacity(FRAME_BYTES + 4096);
    let mut due = None;
    let mut open = true;
    while open {
        let patience = due.map_or(Duration::from_secs(3600), |due: std::time::Instant| {
            due.saturating_duration_since(std::time::Instant::now())
        });
        match receiver.recv_timeout(patience) {
            Ok(ops) => {
                for op in &ops {
                    jsonl::write(&mut lines, op)?;
                }
                due = due.or_else(|| Some(std::time::Instant::now() + FRAME_TIME));
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => open = false,
        }
        let late = due.is_some_and(|due| due <= std::time::Instant::now());
        if !lines.is_empty() && (lines.len() >= FRAME_BYTES || late || !open) {
            file.write_all(&zstd::bulk::compress(&lines, ZSTD_LEVEL)?)?;
            lines.clear();
            due = None;
        }
    }
    file.sync_data()
}

/// Opens a regular file that the user names, which may be a link. A pipe or a device could block, or
/// never end.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    let about = fs::metadata(path)?;
    if about.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    if !about.is_file() {
        let reason =
            "it is a pipe or a device, not a regular file; a pipe can be standard input, named -";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
    }
    File::open(path)
}

/// The text of a file that the user has written.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    open(path).and_then(decode::text)
}

/// All files `*.log` of a directory, one for each client of Cobra; none if there are none.
fn logs_in(directory: &Path) -> io::Result<Option<Vec<u8>>> {
    let entries = fs::read_dir(directory)?.collect::<io::Result<Vec<_>>>()?;
    let mut files: Vec<PathBuf> = entries.iter().map(fs::DirEntry::path).collect();
    files.retain(|file| file.extension().is_some_and(|kind| kind == "log"));
    files.sort();
    let logs = files.iter().map(|file| {
        let mut log = Vec::new();
        open(file)?.read_to_end(&mut log)?;
        Ok((file.file_name().unwrap_or_default().to_string_lossy(), log))
    });
    let logs = logs.collect::<io::Result<Vec<_>>>()?;
    let all = cobra::join(logs.iter().map(|(name, log)| (&**name, &log[..])));
    Ok((!logs.is_empty()).then_some(all))
}

/// What a directory holds, sorted by name; nothing if it cannot be read.
pub(crate) fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.sort();
    paths
}

/// Whether the directory holds logs of Cobra.
pub(crate) fn is_of_cobra(directory: &Path) -> bool {
    entries(directory).into_iter().any(|file| {
        file.extension().is_some_and(|kind| kind == "log")
            && matches!(
                Recording::File(file).read(|_, _| Ok(())),
                Ok(Opened::Read(Format::Cobra, ()))
            )
    })
}

/// The history in the directory of a Jepsen test or, if it is a whole store, of its last test.
pub(crate) fn jepsen_history(directory: &Path) -> Option<PathBuf> {
    let places = [directory.to_owned(), directory.join("latest")];
    let files = places.iter().flat_map(|place| {
        let names = ["history.edn", "history.edn.gz", "history.txt"];
        names.map(|name| place.join(name))
    });
    files.into_iter().find(|file| file.is_file())
}

/// A recorded history: a file, or bytes that were read whole, so that they can be read again.
#[derive(Clone, Debug)]
pub enum Recording {
    /// A file.
    File(PathBuf),
    /// Those of standard input, or of all logs in a directory.
    Bytes(PathBuf, Vec<u8>),
}

impl Recording {
    /// The recording of that name: a file, or the directory of a run, of a Jepsen test or of Cobra's
    /// logs; `-` is standard input, which is read to its end.
    pub(crate) fn named(path: &Path) -> Result<Self, StoreError> {
        if path != Path::new("-") {
            let directory = path.is_dir().then_some(path);
            let own = directory.map(|directory| directory.join(HISTORY));
            let own = own.filter(|history| history.is_file());
            let history = own.or_else(|| directory.and_then(jepsen_history));
            if history.is_none()
                && let Some(directory) = directory
                && let Some(logs) = logs_in(directory).map_err(io_error("read", path))?
            {
                return Ok(Self::Bytes(path.to_owned(), logs));
            }
            return Ok(Self::File(history.unwrap_or_else(|| path.to_owned())));
        }
        let mut bytes = Vec::new();
        let read = io::stdin().lock().read_to_end(&mut bytes);
        read.map_err(io_error("read", path))?;
        Ok(Self::Bytes("standard input".into(), bytes))
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::File(path) | Self::Bytes(path, _) => path,
        }
    }

    /// Hands the recording, uncompressed, and its format to `read`; none if it is empty.
    fn read<T>(
        &self,
        read: impl FnOnce(Format, &mut (dyn BufRead + Send)) -> Result<T, ReadError>,
    ) -> Result<Opened<T>, StoreError> {
        let path = self.path();
        let (raw, length): (decode::Input<'_>, u64) = match self {
            Self::File(path) => {
                let file = open(path).map_err(io_error("open", path))?;
                let length = file.metadata().map_err(io_error("open", path))?.len();
                (Box::new(BufReader::with_capacity(READ_BYTES, file)), length)
            }
            Self::Bytes(_, bytes) => (Box::new(&bytes[..]), bytes.len() as u64),
        };
        let mut input = decode::unpacked(raw, length).map_err(io_error("read", path))?;
        let head = match input.fill_buf() {
            Ok(head) => head,
            // Cut off before the first frame was whole.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Ok(Opened::Nothing { truncated: true });
            }
            Err(error) => return Err(io_error("read", path)(error)),
        };
        if head.is_empty() {
            return Ok(Opened::Nothing { truncated: false });
        }
        let format = Format::detect(head).map_err(|unknown| content(path, unknown))?;
        let read = read(format, &mut input).map_err(|error| content(path, error))?;
        Ok(Opened::Read(format, read))
    }

    /// All operations, up to where the recording was cut off, if it was.
    pub(crate) fn history(&self, hints: &Hints) -> Result<(Read, Inferred), StoreError> {
        Ok(
            match self.read(|format, input| format.read_with(input, hints))? {
                Opened::Nothing { truncated } => {
                    let read = Read {
                        truncated,
                        ..Read::default()
                    };
                    (read, Inferred::default())
                }
                Opened::Read(_, read) => read,
            },
        )
    }

    /// The calls, repaired where necessary.
    pub(crate) fn load(&self) -> Result<Loaded, StoreError> {
        Ok(self.load_with(&Hints::default())?.0)
    }

    /// The same, and what was inferred. The recording is read again as operations only if it needs a rare
    /// repair, or has an error.
    pub(crate) fn load_with(&self, hints: &Hints) -> Result<(Loaded, Inferred), StoreError> {
        let loaded = |calls, format, warnings| Loaded {
            calls,
            format,
            warnings,
        };
        if let Opened::Read(format, (calls, warnings, inferred)) =
            self.read(|format, input| format.calls_with(input, hints))?
            && calls.irregular().is_none()
        {
            return Ok((loaded(calls, Some(format), warnings), inferred));
        }
        let (read, inferred) = self.history(hints)?;
        let format = read.format;
        let (history, mut warnings) = read
            .history()
            .map_err(|error| content(self.path(), error))?;
        warnings.retain(|warning| !warning.is_untimed());
        Ok((loaded(Calls::of(&history), format, warnings), inferred))
    }
}

/// A recording in memory.
#[derive(Debug)]
pub(crate) struct Loaded {
    /// Its calls.
    pub calls: Calls,
    /// Its format; none if it is empty.
    pub format: Option<Format>,
    /// What was repaired or is missing; the verdict includes it.
    pub warnings: Vec<Warning>,
}

enum Opened<T> {
    Nothing { truncated: bool },
    Read(Format, T),
}

/// Reads a history file in any format that [`Format::detect`] knows, compressed with zstd or
/// not, up to where it was cut off, if it was. An empty file is an empty history.
///
/// # Errors
///
/// Those of [`Recording::history`].
pub fn read_history(path: &Path) -> Result<Read, StoreError> {
    Ok(Recording::File(path.to_owned())
        .history(&Hints::default())?
        .0)
}

const READ_BYTES: usize = 1 << 18;

/// Writes a history file in that format, whole or not at all.
pub(crate) fn write_history(path: &Path, format: Format, ops: &[Op]) -> Result<(), StoreError> {
    let mut bytes = Vec::new();
    format
        .write(&mut bytes, ops)
        .map_err(|error| content(path, error))?;
    write_file(path, &bytes)
}

/// A file, or all files below a directory, each with its path below `to`. Links are followed.
pub(crate) fn files_below(from: &Path, to: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let mut files = Vec::new();
    for entry in WalkDir::new(from).follow_links(true).sort_by_file_name() {
        let entry = entry?;
        if !entry.file_type().is_dir() {
            let below = entry.path().components().skip(from.components().count());
            files.push((
                entry.path().to_owned(),
                to.components().chain(below).collect(),
            ));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_more_than_the_limit_comes_out_of_a_compressed_file() {
        let packed = zstd::bulk::compress(&[b' '; 1000], 1).expect("memory takes all");
        let unpacked = |limit: u64| {
            let decoder = zstd::stream::read::Decoder::new(&packed[..]).expect("it is zstd");
            io::copy(&mut decode::Unpacked::new(decoder, limit), &mut io::sink())
        };
        assert_eq!(unpacked(1000).expect("it is within the limit"), 1000);
        let error = unpacked(999).expect_err("it is not").to_string();
        assert!(
            error.contains("which no history of its length holds"),
            "{error}"
        );
    }

    #[test]
    fn stamps_are_dates() {
        let at = |seconds| utc_stamp(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        assert_eq!(at(0), "1970-01-01T00-00-00Z");
        assert_eq!(at(951_782_400), "2000-02-29T00-00-00Z");
        assert_eq!(at(1_795_389_316), "2026-11-22T23-15-16Z");
    }
}
