//! Builds the root directory of a container.
//!
//! Large directories that only hold software become overlays, and the rest is copied with its owners. The users of a host own
//! nothing in the cache, so an overlay could not copy a file up from there. Each lab therefore has one copy of the image for all hosts.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use crate::hosts::agent::host::disk::ledger::{Ledger, Origin};
use crate::hosts::docker::project::short_hash;
use crate::hosts::oci::{self, Content, Entry, Kind, Placed, Root, SHARED, Tree};

/// What is smaller is copied. An entry counts as at least a page.
const LARGE: u64 = 512 << 10;
const PAGE: u64 = 4096;
/// Near the root, entry points write to directories of these names.
const WRITTEN: [&str; 10] = [
    "etc", "conf", "config", "data", "log", "logs", "tmp", "run", "root", "home",
];

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Built {
    image: String,
    /// The directories that are overlays.
    pub software: Vec<String>,
    /// The image's files outside volumes.
    files: Vec<String>,
}

impl Built {
    fn file(root: &Path) -> PathBuf {
        root.with_extension("json")
    }

    pub(super) fn read(root: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(Self::file(root))?)?)
    }
}

/// Has what a container changed in each of its overlays.
pub(super) fn changes(root: &Path) -> PathBuf {
    root.with_extension("changes")
}

/// The lab's copy of an image.
pub(super) fn copy_of(image: &str) -> PathBuf {
    oci::place(SHARED.as_ref(), image)
}

/// Other hosts wait until this is dropped.
pub(super) fn lock_shared() -> io::Result<File> {
    let lock = File::open(SHARED)?;
    flock(&lock, FlockOperation::LockExclusive)?;
    Ok(lock)
}

/// Adds a directory to the lab's copy of an image, unless another container has done that.
fn copy_for_all(image: &str, tree: &Tree, directory: &str) -> io::Result<()> {
    let (_lock, files) = (
        lock_shared()?,
        oci::place("/".as_ref(), image).join(oci::FILES),
    );
    let (copy, done) = (
        copy_of(image),
        copy_of(image).with_extension(short_hash(directory.as_bytes())),
    );
    if done.exists() {
        return Ok(());
    }
    fs::create_dir_all(copy.join(&directory[1..]))?;
    for (path, entry) in tree.below(directory) {
        let place = copy.join(&path[1..]);
        if entry.kind == Kind::Directory || place.symlink_metadata().is_err() {
            make(&place, entry, &files.join(&path[1..]))?;
        }
    }
    fs::write(done, "")
}

fn is_within(path: &str, above: &str) -> bool {
    path.strip_prefix(above)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn is_written(path: &str, entry: &Entry) -> bool {
    let is_usual = || {
        path.matches('/').count() <= 4
            && path
                .rsplit('/')
                .next()
                .is_some_and(|name| WRITTEN.contains(&name))
    };
    entry.kind == Kind::Directory && (entry.owner.0 != 0 || entry.mode & 0o022 != 0 || is_usual())
}

/// Returns whether it was not there, or of another image. In an upgrade, the volumes and all that the old image did not bring stay.
pub(super) fn build(
    Placed {
        container, root, ..
    }: &Placed,
) -> io::Result<bool> {
    let (old, inside) = (Built::read(root).ok(), Root(root));
    let is_current = old.as_ref().is_some_and(|old| old.image == container.image);
    if is_current && copy_of(&container.image).exists() {
        return Ok(false);
    }
    let image = oci::place("/".as_ref(), &container.image);
    let tree: Tree = serde_json::from_slice(&fs::read(image.join(oci::TREE))?)?;
    if let Some(old) = old.as_ref().filter(|_| is_current) {
        // The root has come from the disks of another lab.
        let copied = old
            .software
            .iter()
            .try_for_each(|path| copy_for_all(&old.image, &tree, path));
        return copied.map(|()| false);
    }
    drop(fs::remove_dir_all(changes(root)));
    old.iter()
        .flat_map(|old| &old.files)
        .for_each(|path| drop(inside.name(path).and_then(fs::remove_file)));
    let resolved = |paths: Vec<&Path>| {
        paths
            .iter()
            .map(|path| tree.resolve(&path.to_string_lossy()))
            .collect::<io::Result<Vec<_>>>()
    };
    let volumes = container
        .mounts
        .iter()
        .filter(|(_, one)| one.content != Content::Copy);
    let volumes = resolved(volumes.map(|(path, _)| &**path).collect())?;
    let covered = resolved(container.files.keys().map(PathBuf::as_path).collect())?;
    let directory = resolved(container.directory.iter().map(Path::new).collect())?;
    let written = tree
        .0
        .iter()
        .filter(|(path, entry)| is_written(path, entry))
        .map(|(path, _)| path);
    let written = Vec::from_iter(
        written
            .chain([&volumes, &covered, &directory].into_iter().flatten())
            .map(String::as_str)
            .chain(["/var/lib", "/var/tmp", "/opt", "/srv"]),
    );
    let size = |entry: &Entry| {
        if let Kind::File(size) = entry.kind {
            size.max(PAGE)
        } else {
            PAGE
        }
    };
    let mut built = Built {
        image: container.image.clone(),
        ..Built::default()
    };
    fs::create_dir_all(root)?;
    let mut ledger = Ledger::open()?;
    for (path, entry) in &tree.0 {
        let is_in = |all: &[String]| all.iter().rev().any(|above| is_within(path, above));
        if is_in(&built.software) || is_in(&covered) || is_in(&volumes) && old.is_some() {
            continue;
        }
        let is_software = entry.kind == Kind::Directory
            && !is_in(&volumes)
            && size(entry) + tree.below(path).map(|(_, entry)| size(entry)).sum::<u64>() >= LARGE
            && !written.iter().any(|one| is_within(one, path));
        let place = match entry.kind {
            Kind::Directory => inside.resolve(path)?,
            _ => inside.name(path)?,
        };
        make(&place, entry, &image.join(oci::FILES).join(&path[1..]))
            .map_err(|error| io::Error::other(format!("{path}: {error}")))?;
        ledger.add(&place, &place.symlink_metadata()?, Origin::Image);
        if is_software {
            copy_for_all(&container.image, &tree, path)?;
            let changes = changes(root).join(built.software.len().to_string());
            fs::create_dir_all(changes.join("work"))?;
            make(&changes.join("upper"), entry, &place)?;
            built.software.push(path.clone());
        }
        built
            .files
            .extend((entry.kind != Kind::Directory && !is_in(&volumes)).then(|| path.clone()));
    }
    ledger.save()?;
    for (path, one) in &container.mounts {
        let place = inside.resolve(&path.to_string_lossy())?;
        let mode = match one.content {
            Content::Volume => 0o755,
            Content::Data => 0o777,
            Content::Memory(_) => 0o1777,
            Content::Copy => continue,
        };
        if !place.exists() {
            fs::create_dir_all(&place)?;
            fs::set_permissions(place, Permissions::from_mode(mode))?;
        }
    }
    directory
        .iter()
        .try_for_each(|path| fs::create_dir_all(inside.resolve(path)?))?;
    fs::write(Built::file(root), serde_json::to_vec(&built)?).map(|()| true)
}

/// Only a file needs its source.
fn make(path: &Path, entry: &Entry, source: &Path) -> io::Result<()> {
    if entry.kind != Kind::Directory && fs::remove_file(path).is_err() {
        drop(fs::remove_dir_all(path));
    }
    match &entry.kind {
        Kind::Directory if path.is_dir() => return Ok(()),
        Kind::Directory => fs::create_dir_all(path)?,
        Kind::Link(to) => return symlink(to, path),
        Kind::File(_) => {
            let (mut from, mut to) = (File::open(source)?, File::create(path)?);
            io::copy(&mut from, &mut to)?;
            to.set_modified(from.metadata()?.modified()?)?;
        }
    }
    lchown(path, Some(entry.owner.0), Some(entry.owner.1))?;
    fs::set_permissions(path, Permissions::from_mode(entry.mode))
}
