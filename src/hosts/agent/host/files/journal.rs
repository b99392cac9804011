//! What ext4 keeps in its journal, and how each entry is undone.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, renameat_with};

use super::attributes::{self, Extended};
use super::blocks::{self, BLOCK, WHOLE, touched};
use super::content::{Content, Time};

/// A device, and an inode on it.
pub(super) type Inode = (u64, u64);
type Files = BTreeMap<Inode, Content>;

pub(super) fn inode(metadata: &Metadata) -> Inode {
    (metadata.dev(), metadata.ino())
}

pub(super) fn inode_at(path: &Path) -> Option<Inode> {
    path.symlink_metadata().ok().as_ref().map(inode)
}

/// A name, and what it stood for.
pub(super) struct Named {
    pub path: PathBuf,
    pub metadata: Metadata,
    pub extended: Extended,
    /// Where it led, if it was a symbolic link.
    pub leads_to: Option<PathBuf>,
}

pub(super) enum Entry {
    Create(Named),
    Remove(Named),
    Rename {
        from: Named,
        to: PathBuf,
        replaced: Option<Box<Named>>,
    },
    Exchange(Named, Box<Named>),
    Attributes(Named),
    /// A truncation, a preallocation or a hole. The file's content has the details.
    Extents(Inode),
    /// The file's earlier writes are on their way. That promises nothing.
    Flush(Inode),
}

/// Directories as they were before a call changed them.
pub(super) type Parents = Vec<(PathBuf, Metadata)>;

pub(super) struct Logged {
    pub time: Time,
    pub entry: Entry,
    pub parents: Parents,
}

impl Entry {
    /// What was done, and to which name.
    pub(super) fn subject(&self) -> Option<(&'static str, &Named)> {
        match self {
            Self::Create(named) => Some(("creation", named)),
            Self::Remove(named) => Some(("removal", named)),
            Self::Rename { from, .. } | Self::Exchange(from, _) => Some(("rename", from)),
            Self::Attributes(named) => Some(("change of attributes", named)),
            Self::Extents(_) | Self::Flush(_) => None,
        }
    }

    pub(super) fn inodes(&self) -> impl Iterator<Item = Inode> {
        let (first, second) = match self {
            Self::Create(named) | Self::Remove(named) | Self::Attributes(named) => {
                (named.inode(), None)
            }
            Self::Rename { from, replaced, .. } => {
                (from.inode(), replaced.as_ref().map(|old| old.inode()))
            }
            Self::Exchange(one, other) => (one.inode(), Some(other.inode())),
            Self::Extents(file) | Self::Flush(file) => (*file, None),
        };
        [first].into_iter().chain(second)
    }

    /// Whether a sync of this file must commit it.
    pub(super) fn is_needed_by(&self, file: Inode, is_data_only: bool) -> bool {
        let is_needed = match self {
            Self::Flush(_) => false,
            Self::Extents(_) => true,
            Self::Create(new) if new.metadata.nlink() == 1 => true,
            _ => !is_data_only,
        };
        is_needed && self.inodes().any(|other| other == file)
    }

    /// Returns false, and changes nothing, if something unseen is in the way.
    pub(super) fn undo(&self, files: &mut Files) -> io::Result<bool> {
        let rename = |from: &Path, to: &Path, how| renameat_with(CWD, from, CWD, to, how).is_ok();
        match self {
            Self::Create(named) | Self::Attributes(named) if !named.is_at(&named.path, files) => {
                Ok(false)
            }
            Self::Rename { from, to, .. } if !from.is_at(to, files) => Ok(false),
            Self::Create(new) if new.metadata.is_dir() => Ok(fs::remove_dir(&new.path).is_ok()),
            Self::Create(new) => Ok(fs::remove_file(&new.path).is_ok()),
            Self::Remove(old)
                if inode_at(&old.path).is_some()
                    || !old.path.parent().is_some_and(Path::exists) =>
            {
                Ok(false)
            }
            Self::Remove(old) => old.restore(files).map(|()| true),
            Self::Rename { from, to, replaced } => {
                let is_back = rename(to, &from.path, RenameFlags::NOREPLACE);
                if let Some(old) = replaced.as_ref().filter(|_| is_back) {
                    old.restore(files)?;
                }
                Ok(is_back)
            }
            Self::Exchange(one, other) => Ok(one.is_at(&other.path, files)
                && rename(&one.path, &other.path, RenameFlags::EXCHANGE)),
            Self::Attributes(old) => Ok(old.restore_attributes().is_ok()),
            Self::Extents(_) | Self::Flush(_) => Ok(true),
        }
    }
}

impl Named {
    pub(super) fn inode(&self) -> Inode {
        inode(&self.metadata)
    }

    /// False if another file has taken its place.
    fn is_at(&self, path: &Path, files: &Files) -> bool {
        let content = files.get(&self.inode()).filter(|_| self.metadata.is_file());
        content.is_none_or(|content| {
            content.file.metadata().ok().as_ref().map(inode) == inode_at(path)
        })
    }

    fn restore(&self, files: &mut Files) -> io::Result<()> {
        let path = &self.path;
        if let Some(target) = &self.leads_to {
            symlink(target, path)?;
        } else if self.metadata.is_dir() {
            fs::create_dir(path)?;
        } else {
            let content = files
                .get_mut(&self.inode())
                .ok_or(io::ErrorKind::NotFound)?;
            // Only a file that still has a name can get another.
            if linkat(CWD, content.link(), CWD, path, AtFlags::SYMLINK_FOLLOW).is_err() {
                let copy = File::create_new(path)?;
                blocks::scan(&content.file, touched(&WHOLE), |block, bytes| {
                    copy.write_all_at(bytes, block * BLOCK)
                })?;
                copy.set_len(content.size)?;
                content.file = File::open(path)?;
            }
        }
        self.restore_attributes()
    }

    fn restore_attributes(&self) -> io::Result<()> {
        attributes::restore(&self.path, &self.metadata, &self.extended)
    }
}
