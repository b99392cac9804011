//! Which blocks of a large mapped file may have changed, so that a sync need not compare the others.
//!
//! A page is write-protected before it is compared. It is unchanged while every map of it keeps that protection, and no map has
//! come or gone. In any doubt all blocks are compared.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;

use rustix::fs::{SeekFrom, seek};

use super::blocks::{BLOCK, touched};
use super::extents::Extents;
use super::journal::Inode;
use super::maps::{self, Region};
use super::op::Op;
use crate::hosts::agent::host::sys::Protector;
use crate::procfs;

/// Up to this many blocks are quicker to compare than to look up.
const FEW: u64 = 256;

#[derive(Default)]
pub(super) struct Pages {
    /// By process. None if it could not get one.
    protectors: BTreeMap<i32, Option<Protector>>,
    files: BTreeMap<Inode, Mapped>,
}

#[derive(Default)]
struct Mapped {
    /// The processes that may have it mapped, each with its maps at the last look.
    holders: BTreeMap<i32, Vec<Region>>,
    /// The blocks that were compared since those last changed.
    compared: Extents,
}

impl Pages {
    pub(super) fn is_in_use(&self) -> bool {
        self.protectors.values().any(Option::is_some)
    }

    /// Whether a process should make a userfaultfd before this call, which no other can do for it. Each is asked once.
    pub(super) fn asks(&mut self, process: i32, thread: i32, op: &Op) -> bool {
        let size = match op {
            Op::Map(file) => file.metadata.len(),
            Op::Sync { file, .. } if self.files.contains_key(&file.inode()) => file.metadata.len(),
            _ => 0,
        };
        if !cfg!(target_arch = "x86_64")
            || size <= FEW * BLOCK
            || self.protectors.contains_key(&process)
        {
            return false;
        }
        self.protectors.insert(process, None);
        // A filter besides the tracer's may kill it for that call.
        procfs::field(thread, "status", "Seccomp_filters").is_some_and(|count| count == "1")
    }

    pub(super) fn on_descriptor(&mut self, process: i32, descriptor: u64) {
        let protector = i32::try_from(descriptor)
            .ok()
            .and_then(|number| Protector::new(process, number).ok());
        self.protectors.insert(process, protector);
    }

    pub(super) fn on_map(&mut self, process: i32, file: Inode) {
        let mapped = self.files.entry(file).or_default();
        mapped.holders.insert(process, Vec::new());
    }

    /// The file whose pages are protected at an address.
    pub(super) fn file_at(&self, process: i32, address: u64) -> Option<Inode> {
        let held = self
            .files
            .values()
            .filter_map(|mapped| mapped.holders.get(&process));
        let region = held
            .flatten()
            .find(|region| region.addresses.contains(&address));
        region.map(|region| region.file)
    }

    /// A child inherits maps without their protection.
    pub(super) fn on_fork(&mut self, child: i32) {
        if self.files.is_empty() {
            return;
        }
        let regions = maps::regions(child).ok();
        for (file, mapped) in &mut self.files {
            if regions
                .as_ref()
                .is_none_or(|all| all.iter().any(|region| region.file == *file))
            {
                mapped.holders.insert(child, Vec::new());
            }
        }
    }

    /// A process has ended, or runs another program.
    pub(super) fn on_end(&mut self, process: i32) {
        self.protectors.remove(&process);
        self.files.retain(|_, mapped| {
            if mapped.holders.remove(&process).is_some() {
                mapped.compared = Extents::default();
            }
            !mapped.holders.is_empty()
        });
    }

    pub(super) fn forget(&mut self, file: Inode) {
        self.files.remove(&file);
    }

    /// The blocks of these bytes that may have changed. The caller must compare them, since they count as unchanged from now on.
    pub(super) fn take_suspects(
        &mut self,
        file: Inode,
        open: &File,
        bytes: &Range<u64>,
    ) -> Extents {
        let blocks = touched(bytes);
        let is_large = blocks.end - blocks.start > FEW;
        let Some(mapped) = self.files.get_mut(&file).filter(|_| is_large) else {
            return blocks.into();
        };
        let suspects = mapped.take_suspects(&self.protectors, file, open, &blocks);
        suspects.unwrap_or_else(|_| {
            mapped.compared = Extents::default();
            blocks.into()
        })
    }
}

impl Mapped {
    fn take_suspects(
        &mut self,
        protectors: &BTreeMap<i32, Option<Protector>>,
        file: Inode,
        open: &File,
        blocks: &Range<u64>,
    ) -> io::Result<Extents> {
        let mut suspects = Extents::default();
        for (process, known) in &mut self.holders {
            let protector = protectors.get(process).and_then(Option::as_ref);
            let protector = protector.ok_or(io::ErrorKind::Unsupported)?;
            let mut regions = maps::regions(*process)?;
            regions.retain(|region| region.file == file);
            if regions.is_empty() || regions != *known {
                (*known, self.compared) = (regions, Extents::default());
            }
            for region in known {
                match protector.register(&region.addresses) {
                    // Its file was opened for reading only.
                    Err(error)
                        if error.raw_os_error() == Some(libc::EPERM) && !region.is_writable =>
                    {
                        continue;
                    }
                    registered => registered?,
                }
                let written = renew(protector, region, open, blocks)?;
                written.runs().for_each(|run| suspects.add(run));
            }
        }
        let mut new = Extents::from(blocks.clone());
        self.compared.runs().for_each(|run| new.remove(run));
        new.runs().for_each(|run| suspects.add(run));
        self.compared.add(blocks.clone());
        Ok(suspects)
    }
}

/// Protects these blocks in one map. Returns those that were unprotected.
fn renew(
    protector: &Protector,
    region: &Region,
    open: &File,
    blocks: &Range<u64>,
) -> io::Result<Extents> {
    let Range { start, end } = region.addresses;
    let block = |address: u64| (address - start + region.offset) / BLOCK;
    let address = |block: u64| block * BLOCK - region.offset + start;
    let within = blocks.start.max(block(start))..blocks.end.min(block(end));
    let mut written = Extents::from(within.clone());
    if within.is_empty() {
        return Ok(written);
    }
    for run in protector.protected(address(within.start)..address(within.end))? {
        written.remove(block(run.start)..block(run.end));
    }
    for mut left in written.runs() {
        while let Some(run) = next_data(open, &left) {
            protector.protect(&(address(run.start)..address(run.end)))?;
            left.start = run.end;
        }
    }
    Ok(written)
}

/// Skips large holes. They are quick to compare, and their protection would need page tables.
fn next_data(file: &File, blocks: &Range<u64>) -> Option<Range<u64>> {
    let mut run = blocks.clone();
    if run.end - run.start > FEW {
        let start = seek(file, SeekFrom::Data(run.start * BLOCK)).ok()?;
        let end = seek(file, SeekFrom::Hole(start)).ok()?;
        run = start / BLOCK..run.end.min(end.div_ceil(BLOCK));
    }
    (!run.is_empty()).then_some(run)
}
