//! `schism agent disk VERB`: copies the data of a lab's host into a compressed archive, and puts such a copy back.
//!
//! A copy has only what was written on the host. Of the files that schism placed there it has just a list, since the set-up of a new
//! lab brings them again.

pub(super) mod ledger;

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use self::ledger::{Ledger, Origin, Stamp};
use crate::hosts::disks::{MOST_COPIES, MOST_MB, PLACE};
use crate::hosts::footprint::HOME;

const DATA: &str = "/var/lib";
/// The member of a copy that lists what it leaves out.
const LIST: &str = "schism/left-out.json";
/// A copy delays the restart of its node, and most of it is often a preallocated log of zeros. So the fastest compression is enough.
const LEVEL: i32 = -5;

type Entries = Vec<(PathBuf, Metadata)>;

#[derive(Serialize, Deserialize)]
struct LeftOut {
    path: String,
    /// The placed file that has its content. It differs from `path` if the server has copied or renamed that file.
    source: String,
    /// Whether the server has written to it. Those writes are in no copy.
    is_changed: bool,
    owner: (u32, u32),
    mode: u32,
    modified: SystemTime,
}

pub(super) fn main() -> io::Result<()> {
    let words = Vec::from_iter(std::env::args().skip(3));
    match &Vec::from_iter(words.iter().map(String::as_str))[..] {
        ["copy", name] => copy(name, false),
        ["put", archive] => put(archive),
        ["uploaded"] => {
            let mut ledger = Ledger::open()?;
            for path in serde_json::from_reader::<_, Vec<PathBuf>>(io::stdin().lock())? {
                ledger.add(&path.canonicalize()?, &path.metadata()?, Origin::User);
            }
            ledger.save()
        }
        _ => Err(io::ErrorKind::InvalidInput.into()),
    }
}

/// All below the data directory on its own file system, parents first.
fn entries() -> io::Result<Entries> {
    let (device, mut open, mut all) = (
        fs::metadata(DATA)?.dev(),
        vec![PathBuf::from(DATA)],
        Vec::new(),
    );
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| entry.path() != Path::new(HOME))
        {
            let Ok(about) = entry.metadata() else {
                continue;
            };
            open.extend((about.is_dir() && about.dev() == device).then(|| entry.path()));
            all.extend(
                (about.is_dir() || about.is_file() || about.is_symlink())
                    .then(|| (entry.path(), about)),
            );
        }
    }
    Ok(all)
}

/// Whether a file is one of the user's under another name, or has the same content.
fn is_same(file: &Path, stamp: Stamp, (source, placed): (&str, Stamp)) -> bool {
    let is_intact = || fs::metadata(source).is_ok_and(|about| Stamp::of(&about) == placed);
    let is_equal = || fs::read(file).is_ok_and(|own| fs::read(source).is_ok_and(|all| all == own));
    stamp == placed || stamp.size == placed.size && stamp.size > 0 && is_intact() && is_equal()
}

/// Divides the host's data into what a copy has, and what it leaves out.
fn divide() -> io::Result<(Entries, Vec<LeftOut>)> {
    let (placed, mut written, mut left_out) = (Ledger::open()?.placed, Vec::new(), Vec::new());
    let of_user = Vec::from_iter(placed.iter().filter_map(|(path, (origin, stamp))| {
        (*origin == Origin::User).then_some((path.as_str(), *stamp))
    }));
    for (file, about) in entries()? {
        let (path, stamp) = (file.to_string_lossy().into_owned(), Stamp::of(&about));
        let source = match placed.get(&path) {
            _ if !about.is_file() => None,
            Some((_, old)) if *old == stamp => Some((&*path, false)),
            // It may still have a part of what the user wrote, unless that was nothing.
            Some((Origin::User, old)) if old.size > 0 => Some((&*path, true)),
            _ => (of_user.iter())
                .find(|one| is_same(&file, stamp, **one))
                .map(|(source, _)| (*source, false)),
        };
        match source {
            None => written.push((file, about)),
            Some((source, is_changed)) => left_out.push(LeftOut {
                path: path.clone(),
                source: source.to_owned(),
                is_changed,
                owner: (about.uid(), about.gid()),
                mode: about.mode(),
                modified: about.modified()?,
            }),
        }
    }
    Ok((written, left_out))
}

/// `is_still` says that no server runs.
pub(super) fn copy(name: &str, is_still: bool) -> io::Result<()> {
    let (written, left_out) = divide()?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(PLACE)?;
    let bytes = written.iter().map(|(_, about)| about.blocks() * 512);
    if bytes.sum::<u64>() > u64::from(MOST_MB) << 20 {
        return fs::remove_dir_all(PLACE);
    }
    let mut older = Vec::from_iter(fs::read_dir(PLACE)?.flatten());
    older.sort_by_cached_key(|copy| copy.metadata().and_then(|about| about.modified()).ok());
    older
        .iter()
        .rev()
        .skip(MOST_COPIES - 1)
        .try_for_each(|copy| fs::remove_file(copy.path()))?;
    let list = Path::new(DATA).join(LIST);
    fs::create_dir_all(HOME)?;
    fs::write(&list, serde_json::to_vec(&left_out)?)?;
    let paths = written.iter().map(|(path, _)| path).chain([&list]);
    let names = Vec::from_iter(paths.filter_map(|path| path.strip_prefix(DATA).ok()));
    let archive = NamedTempFile::new_in(PLACE)?;
    let mut compressed = zstd::Encoder::new(archive.as_file(), LEVEL)?;
    match is_still {
        true => pack_still(&names, &mut compressed)?,
        false => pack_changing(&names, &mut compressed)?,
    }
    compressed.finish()?;
    archive.persist(Path::new(PLACE).join(name))?;
    Ok(())
}

fn pack_still(names: &[&Path], to: &mut impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(to);
    archive.follow_symlinks(false);
    for name in names {
        match archive.append_path_with_name(Path::new(DATA).join(name), name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            done => done?,
        }
    }
    archive.finish()
}

/// Only the program `tar` copes with files that change meanwhile. It then exits with status 1.
fn pack_changing(names: &[&Path], to: &mut impl Write) -> io::Result<()> {
    let mut list = NamedTempFile::new()?;
    for name in names {
        list.write_all(&[name.as_os_str().as_encoded_bytes(), b"\0"].concat())?;
    }
    let mut tar = Command::new("tar")
        .args(["-cS", "-b128", "--numeric-owner", "--ignore-failed-read"])
        .args(["--no-recursion", "--null", "-f-", "-T"])
        .arg(list.path())
        .current_dir(DATA)
        .stdout(Stdio::piped())
        .spawn()?;
    let copied = io::copy(&mut tar.stdout.take().expect("it is piped"), to);
    let status = copied.and(tar.wait())?;
    match status.code() {
        Some(0 | 1) => Ok(()),
        _ => Err(io::Error::other(format!("tar ended with {status}"))),
    }
}

/// Replaces the data of a host that has been set up. Prints the user's files that the server had changed.
fn put(archive: &str) -> io::Result<()> {
    let listed = Command::new("tar").args(["xOf", archive, LIST]).output()?;
    let left_out: Vec<LeftOut> = match listed.status.success() {
        true => serde_json::from_slice(&listed.stdout)?,
        false => Vec::new(),
    };
    // The files of a Compose job are missing, since no job runs on old data.
    let mut saved = Vec::new();
    for one in left_out
        .iter()
        .filter(|one| Path::new(&one.source).exists())
    {
        let content = NamedTempFile::new()?.into_temp_path();
        fs::copy(&one.source, &content)?;
        saved.push((one, content));
    }
    let script = "for one in *; do [ \"$one\" = schism ] || mountpoint -q \"$one\" || rm -rf --one-file-system \"./$one\"; done\n\
                  tar xpf \"$0\" --numeric-owner";
    let mut replace = Command::new("sh");
    replace.args(["-c", script, archive]).current_dir(DATA);
    if !replace.status()?.success() {
        return Err(io::Error::other("the copy cannot be unpacked"));
    }
    for (one, content) in saved {
        let mut file = File::create(&one.path)?;
        io::copy(&mut File::open(content)?, &mut file)?;
        fchown(&file, Some(one.owner.0), Some(one.owner.1))?;
        file.set_permissions(Permissions::from_mode(one.mode))?;
        file.set_modified(one.modified)?;
        if one.is_changed {
            writeln!(io::stdout(), "{}", one.path)?;
        }
    }
    Ok(())
}
