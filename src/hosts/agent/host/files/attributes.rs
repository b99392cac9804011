//! What a file has besides its bytes: owner, mode, times and extended attributes.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;

use rustix::fs::{
    AtFlags, CWD, Timespec, Timestamps, XattrFlags, lgetxattr, llistxattr, lremovexattr, lsetxattr,
    utimensat,
};

pub(super) type Extended = BTreeMap<Vec<u8>, Vec<u8>>;

pub(super) fn extended(path: &Path) -> Extended {
    let names = filled(|buffer| llistxattr(path, buffer)).unwrap_or_default();
    let names = names
        .split(|byte| *byte == 0)
        .filter(|name| !name.is_empty());
    names
        .filter_map(|name| {
            Some((
                name.to_vec(),
                filled(|buffer| lgetxattr(path, name, buffer))?,
            ))
        })
        .collect()
}

/// No list of names and no value is longer than 64 KiB.
fn filled(read: impl Fn(&mut [u8]) -> rustix::io::Result<usize>) -> Option<Vec<u8>> {
    let mut bytes = vec![0; 1 << 16];
    read(&mut bytes).ok().map(|length| bytes[..length].to_vec())
}

pub(super) fn restore(path: &Path, metadata: &Metadata, old: &Extended) -> io::Result<()> {
    lchown(path, Some(metadata.uid()), Some(metadata.gid()))?;
    let now = extended(path);
    for name in now.keys().filter(|name| !old.contains_key(*name)) {
        lremovexattr(path, &name[..])?;
    }
    for (name, value) in old
        .iter()
        .filter(|(name, value)| now.get(*name) != Some(value))
    {
        lsetxattr(path, &name[..], value, XattrFlags::empty())?;
    }
    if !metadata.is_symlink() {
        fs::set_permissions(path, metadata.permissions())?;
    }
    restore_times(path, metadata)
}

pub(super) fn restore_times(path: &Path, metadata: &Metadata) -> io::Result<()> {
    let time = |tv_sec, tv_nsec| Timespec { tv_sec, tv_nsec };
    let times = Timestamps {
        last_access: time(metadata.atime(), metadata.atime_nsec()),
        last_modification: time(metadata.mtime(), metadata.mtime_nsec()),
    };
    Ok(utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
