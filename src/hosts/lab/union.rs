//! Merges directories into one read-only view.
//!
//! overlayfs hides the mounts below a directory, and in a user namespace refuses such a directory. So the way to each
//! mount is rebuilt on a tmpfs, entry by entry. The same serves wherever else overlayfs refuses.

use std::collections::BTreeMap;
use std::ffi::{CString, OsString};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rustix::mount::{MountFlags, mount, mount_bind_recursive};

use super::place::mount_points;

/// Makes `target`, on a tmpfs, show all `sources`. The first is on top.
pub(super) fn merge(sources: &[PathBuf], target: &Path) -> io::Result<()> {
    let sources: io::Result<Vec<_>> = sources.iter().map(fs::canonicalize).collect();
    show(&sources?, target, &mount_points())
}

/// Fills the directory `target` with those entries of `source` that it lacks.
pub(super) fn mirror(source: &Path, target: &Path) -> io::Result<()> {
    show_entries(&[source.to_owned()], target, &[])
}

/// One that all users of a node can enter, whatever the umask.
pub(super) fn make_directory(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), make_directory)?;
    fs::create_dir(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o755))
}

fn show(sources: &[PathBuf], target: &Path, mounts: &[PathBuf]) -> io::Result<()> {
    let top = &sources[0];
    if top.is_symlink() {
        return symlink(fs::read_link(top)?, target);
    }
    if top.is_file() {
        File::create(target)?;
        return Ok(mount_bind_recursive(top, target)?);
    }
    // Sockets and devices would lead out of the lab.
    if !top.is_dir() {
        return Ok(());
    }
    make_directory(target)?;
    let is_directory = |path: &&PathBuf| path.is_dir() && !path.is_symlink();
    let sources = &sources[..sources.iter().take_while(is_directory).count()];
    if sources.len() == 1 {
        return Ok(mount_bind_recursive(top, target)?);
    }
    let has_mounts = |source: &PathBuf| {
        mounts
            .iter()
            .any(|at| at != source && at.starts_with(source))
    };
    if sources.iter().any(has_mounts) || overlay(sources, target).is_err() {
        show_entries(sources, target, mounts)?;
    }
    Ok(())
}

fn show_entries(sources: &[PathBuf], target: &Path, mounts: &[PathBuf]) -> io::Result<()> {
    let mut entries = BTreeMap::<OsString, Vec<PathBuf>>::new();
    for source in sources {
        let listed = match fs::read_dir(source) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => continue,
            listed => listed?,
        };
        for entry in listed {
            let entry = entry?;
            entries
                .entry(entry.file_name())
                .or_default()
                .push(entry.path());
        }
    }
    for (name, sources) in entries {
        let target = target.join(name);
        if !target.exists() {
            show(&sources, &target, mounts)?;
        }
    }
    Ok(())
}

fn overlay(sources: &[PathBuf], target: &Path) -> io::Result<()> {
    let paths = Vec::from_iter(sources.iter().map(|path| path.to_string_lossy()));
    let options = format!("lowerdir={}", paths.join(":"));
    // The kernel would cut the options off, or split them there.
    if options.len() >= 4096 || paths.iter().any(|path| path.contains([':', ',', '\\'])) {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let flags = MountFlags::RDONLY | MountFlags::NODEV;
    Ok(mount(
        "schism-lab",
        target,
        "overlay",
        flags,
        Some(&*CString::new(options)?),
    )?)
}
