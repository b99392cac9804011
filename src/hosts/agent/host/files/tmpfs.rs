//! Supplies what a disk has and the tmpfs of a lab lacks.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, fallocate};

use super::decoder::Decoder;
use super::op::{Op, bits, descriptor, file_system, has};
use crate::hosts::agent::host::sys::{Position, Tracee};

fn is_in_memory(path: &Path) -> bool {
    const TMPFS: u32 = 0x0102_1994;
    const RAMFS: u32 = 0x8584_58f6;
    matches!(file_system(path), Some(TMPFS | RAMFS))
}

/// Does the work of a refused `FALLOC_FL_ZERO_RANGE`.
pub(super) fn zero_range(op: &Op) -> Option<()> {
    let Op::Clear {
        file,
        range,
        keeps_size,
    } = op
    else {
        return None;
    };
    is_in_memory(&file.link).then_some(())?;
    let file = File::options().write(true).open(&file.link).ok()?;
    let allocate = |mode| fallocate(&file, mode, range.start, range.end - range.start).ok();
    allocate(FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE)?;
    allocate(if *keeps_size {
        FallocateFlags::KEEP_SIZE
    } else {
        FallocateFlags::empty()
    })
}

/// Narrows a call of `fallocate` to its last byte, which gives the file the same size. A disk only reserves the blocks, while tmpfs
/// would take memory and time for each page. Returns the offset and the length that the call had, which [`set_range`] must restore.
pub(super) fn narrow_allocation(thread: Tracee, at: &Position, op: &Op) -> Option<[u64; 2]> {
    let ([_, _, start, length, ..], file) = (at.arguments, op.target()?);
    let allocates =
        at.call == libc::SYS_fallocate && matches!(op, Op::Resize { .. } | Op::Reserve(..));
    (allocates && is_in_memory(&file.link)).then_some(())?;
    set_range(thread, [start.checked_add(length.checked_sub(1)?)?, 1]);
    Some([start, length])
}

/// An error means that the thread was killed.
pub(super) fn set_range(thread: Tracee, [start, length]: [u64; 2]) {
    drop((thread.set_argument(2, start)).and(thread.set_argument(3, length)));
}

/// Takes `O_DIRECT` out of a call that would fail with it, as on tmpfs before Linux 6.6. It promises no durability.
pub(super) fn drop_direct(call: &Decoder<'_>, at: &Position) -> Option<()> {
    let [first, second, third, ..] = at.arguments;
    let is_direct = |flags| has(flags, libc::O_DIRECT);
    let (argument, path) = match at.call {
        libc::SYS_openat if is_direct(third) => (2, call.path(first, second)?),
        libc::SYS_fcntl if is_direct(third) => {
            (2, fs::read_link(descriptor(call.thread.0, first)).ok()?)
        }
        #[cfg(target_arch = "x86_64")]
        libc::SYS_open if is_direct(second) => (1, call.path(super::op::CWD, first)?),
        _ => return None,
    };
    let directory = path
        .parent()
        .filter(|directory| call.names.is_data(&path) && is_in_memory(directory))?;
    let probe = File::options()
        .write(true)
        .custom_flags(libc::O_TMPFILE | libc::O_DIRECT)
        .open(directory);
    probe
        .err()
        .filter(|error| error.kind() == io::ErrorKind::InvalidInput)?;
    call.thread
        .set_argument(argument, at.arguments[argument] & !bits(libc::O_DIRECT))
        .ok()
}
