//! What a reboot removes. Only what traced processes have made is touched, since the host may have other work.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CString;
use std::fs;
use std::path::{Path, PathBuf};

use super::journal::{Inode, inode, inode_at};
use crate::hosts::agent::host::sys::{self, Ipc};

/// What a call is about to make.
pub(super) enum Volatile {
    /// With the file that has this name now.
    File(Option<Inode>, PathBuf),
    /// With the ids that exist already.
    Ipc(Ipc, BTreeSet<i32>),
    /// A POSIX message queue.
    Queue(CString),
}

impl Volatile {
    pub(super) fn ipc(kind: Ipc) -> Option<Self> {
        let name = match kind {
            Ipc::Memory => "shm",
            Ipc::Semaphores => "sem",
            Ipc::Queue => "msg",
        };
        let table = fs::read_to_string(format!("/proc/sysvipc/{name}")).ok()?;
        let ids = table
            .lines()
            .filter_map(|line| line.split_whitespace().nth(1)?.parse().ok());
        Some(Self::Ipc(kind, ids.collect()))
    }
}

#[derive(Default)]
pub(super) struct Memory {
    files: BTreeMap<PathBuf, Inode>,
    objects: Vec<(Ipc, i32)>,
    queues: BTreeSet<CString>,
}

impl Memory {
    /// The directories of steps stay. A host makes such directories again when it boots.
    pub(super) fn add(&mut self, made: Volatile, result: u64, is_of_step: bool) {
        match made {
            Volatile::File(old, path) => {
                let new = path
                    .symlink_metadata()
                    .ok()
                    .filter(|new| Some(inode(new)) != old && !(is_of_step && new.is_dir()));
                self.files.extend(new.map(|new| (path, inode(&new))));
            }
            Volatile::Queue(name) => self
                .queues
                .extend((!sys::lacks_queue(&name)).then_some(name)),
            Volatile::Ipc(kind, known) => {
                let id = i32::try_from(result).ok().filter(|id| !known.contains(id));
                self.objects.extend(id.map(|id| (kind, id)));
            }
        }
    }

    pub(super) fn empty(self) {
        for (path, file) in self.files {
            if inode_at(&path) == Some(file) {
                remove(&path, file.0);
            }
        }
        self.objects
            .into_iter()
            .for_each(|(kind, id)| kind.remove(id));
        self.queues.iter().for_each(|name| sys::remove_queue(name));
    }
}

/// Spares whatever is mounted below it.
fn remove(path: &Path, device: u64) {
    match path
        .symlink_metadata()
        .ok()
        .filter(|found| inode(found).0 == device)
    {
        Some(found) if found.is_dir() => {
            for entry in fs::read_dir(path).into_iter().flatten().flatten() {
                remove(&entry.path(), device);
            }
            drop(fs::remove_dir(path));
        }
        Some(_) => drop(fs::remove_file(path)),
        None => {}
    }
}
