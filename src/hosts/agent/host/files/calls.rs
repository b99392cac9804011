//! The table of the system calls that can change or sync a file. `docs/internals/power-loss.md` has the rule and the source of each.

use std::{fs, io};

use libc::*;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule,
};

use self::When::{Always, Among, Flag};
use super::decoder::{Decoded, Decoder, Intent};
use super::memory::Volatile;
use super::op::{CWD, Op, bits, descriptor, has};
use crate::hosts::agent::host::sys::{Ipc, Position, Tracee};
use crate::hosts::agent::host::syscalls::SYS_SYNC_FILE_RANGE;

const IS_X86: bool = cfg!(target_arch = "x86_64");
const SYS_SENDFILE: i64 = if IS_X86 { 40 } else { 71 };
const SYS_RENAMEAT: i64 = if IS_X86 { 264 } else { 38 };
const OPENS: &[i32] = &[O_CREAT, O_TRUNC, O_DIRECT];
/// `FICLONE` and `FICLONERANGE`
const CLONES: &[i32] = &[0x4004_9409, 0x4020_940d];
/// `SYNC_FILE_RANGE_WRITE`
const STARTS_WRITEBACK: i32 = 2;
const NOFOLLOW: u64 = bits(AT_SYMLINK_NOFOLLOW);

/// When a call stops for the tracer.
pub(super) enum When {
    Always,
    /// That argument has one of these flags.
    Flag(u8, &'static [i32]),
    /// It has one of these values.
    Among(u8, &'static [i32]),
    /// `F_SETFL` with `O_DIRECT`
    SetsDirect,
}

type Row = (
    &'static str,
    i64,
    When,
    fn(&Decoder<'_>, [u64; 6]) -> Decoded,
);

#[rustfmt::skip]
const CALLS: &[Row] = &[
    ("write", SYS_write, Always, |c, [fd, _, n, ..]| c.write(fd, None, || Some(n), 0)),
    ("pwrite64", SYS_pwrite64, Always, |c, [fd, _, n, at, ..]| c.write(fd, Some(at), || Some(n), 0)),
    ("writev", SYS_writev, Always, |c, [fd, v, n, ..]| c.write(fd, None, || c.total(v, n), 0)),
    ("pwritev", SYS_pwritev, Always, |c, [fd, v, n, at, ..]| c.write(fd, Some(at), || c.total(v, n), 0)),
    ("pwritev2", SYS_pwritev2, Always, |c, [fd, v, n, at, _, flags]| {
        c.write(fd, (at != u64::MAX).then_some(at), || c.total(v, n), flags)
    }),
    ("sendfile", SYS_SENDFILE, Always, |c, [fd, _, _, n, ..]| c.write(fd, None, || Some(n), 0)),
    ("splice", SYS_splice, Always, |c, [_, _, fd, at, n, _]| c.write(fd, c.word(at), || Some(n), 0)),
    ("copy_file_range", SYS_copy_file_range, Always, |c, [_, _, fd, at, n, _]| c.write(fd, c.word(at), || Some(n), 0)),
    ("io_submit", SYS_io_submit, Always, |c, [_, n, all, ..]| c.submit(n, all)),
    ("mmap", SYS_mmap, Flag(3, &[MAP_SHARED]), |c, [_, _, how, flags, fd, _]| c.map(how, flags, fd)),
    ("mprotect", SYS_mprotect, Flag(2, &[PROT_WRITE]), |c, [at, n, ..]| c.protect(at, n)),
    ("pkey_mprotect", SYS_pkey_mprotect, Flag(2, &[PROT_WRITE]), |c, [at, n, ..]| c.protect(at, n)),
    ("mremap", SYS_mremap, Always, |_, [at, ..]| Some(Intent::Remap(at))),
    ("remap_file_pages", SYS_remap_file_pages, Always, |_, [at, ..]| Some(Intent::Remap(at))),

    ("fsync", SYS_fsync, Always, |c, [fd, ..]| c.sync(fd, false)),
    ("fdatasync", SYS_fdatasync, Always, |c, [fd, ..]| c.sync(fd, true)),
    ("msync", SYS_msync, Flag(2, &[MS_SYNC]), |c, [at, n, ..]| c.sync_map(at, n)),
    ("sync", SYS_sync, Always, |_, _| Op::SyncAll(None).into()),
    ("syncfs", SYS_syncfs, Always, |c, [fd, ..]| c.sync_file_system(fd)),
    ("sync_file_range", SYS_SYNC_FILE_RANGE, Flag(3, &[STARTS_WRITEBACK]), |c, [fd, at, n, ..]| c.flush(fd, at, n)),

    ("truncate", SYS_truncate, Always, |c, [name, n, ..]| c.resize(c.followed(CWD, name)?, n)),
    ("ftruncate", SYS_ftruncate, Always, |c, [fd, n, ..]| c.resize(c.opened(fd)?, n)),
    ("fallocate", SYS_fallocate, Always, |c, [fd, mode, at, n, ..]| c.allocate(fd, mode, at, n)),

    ("openat", SYS_openat, Flag(2, OPENS), |c, [fd, name, flags, ..]| c.open(fd, name, flags)),
    ("openat2", SYS_openat2, Always, |c, [fd, name, how, ..]| c.open(fd, name, c.word(how)?)),
    ("mkdirat", SYS_mkdirat, Always, |c, [fd, name, ..]| c.create(c.path(fd, name)?, true)),
    ("mknodat", SYS_mknodat, Always, |c, [fd, name, ..]| c.create(c.path(fd, name)?, false)),
    ("linkat", SYS_linkat, Always, |c, [_, _, fd, name, ..]| c.create(c.path(fd, name)?, false)),
    ("symlinkat", SYS_symlinkat, Always, |c, [_, fd, name, ..]| c.create(c.path(fd, name)?, false)),
    ("unlinkat", SYS_unlinkat, Always, |c, [fd, name, ..]| c.remove(c.path(fd, name)?)),
    ("renameat", SYS_RENAMEAT, Always, |c, [fd, old, to, new, ..]| c.rename(c.path(fd, old)?, c.path(to, new)?, 0)),
    ("renameat2", SYS_renameat2, Always, |c, [fd, old, to, new, how, _]| c.rename(c.path(fd, old)?, c.path(to, new)?, how)),

    ("fchmod", SYS_fchmod, Always, |c, [fd, ..]| c.attributes(fd, 0, 0)),
    ("fchmodat", SYS_fchmodat, Always, |c, [fd, name, ..]| c.attributes(fd, name, 0)),
    ("fchmodat2", 452, Always, |c, [fd, name, _, flags, ..]| c.attributes(fd, name, flags)),
    ("fchown", SYS_fchown, Always, |c, [fd, ..]| c.attributes(fd, 0, 0)),
    ("fchownat", SYS_fchownat, Always, |c, [fd, name, _, _, flags, _]| c.attributes(fd, name, flags)),
    ("utimensat", SYS_utimensat, Always, |c, [fd, name, _, flags, ..]| c.attributes(fd, name, flags)),
    ("setxattr", SYS_setxattr, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("lsetxattr", SYS_lsetxattr, Always, |c, [name, ..]| c.attributes(CWD, name, NOFOLLOW)),
    ("fsetxattr", SYS_fsetxattr, Always, |c, [fd, ..]| c.attributes(fd, 0, 0)),
    ("setxattrat", 463, Always, |c, [fd, name, flags, ..]| c.attributes(fd, name, flags)),
    ("removexattr", SYS_removexattr, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("lremovexattr", SYS_lremovexattr, Always, |c, [name, ..]| c.attributes(CWD, name, NOFOLLOW)),
    ("fremovexattr", SYS_fremovexattr, Always, |c, [fd, ..]| c.attributes(fd, 0, 0)),
    ("removexattrat", 466, Always, |c, [fd, name, flags, ..]| c.attributes(fd, name, flags)),

    ("bind", SYS_bind, Always, |c, [_, address, n, ..]| c.bind(address, n)),
    ("shmget", SYS_shmget, Always, |_, _| Volatile::ipc(Ipc::Memory).map(Intent::Volatile)),
    ("semget", SYS_semget, Always, |_, _| Volatile::ipc(Ipc::Semaphores).map(Intent::Volatile)),
    ("msgget", SYS_msgget, Always, |_, _| Volatile::ipc(Ipc::Queue).map(Intent::Volatile)),
    ("mq_open", SYS_mq_open, Flag(1, &[O_CREAT]), |c, [name, ..]| c.queue(name)),

    ("ioctl", SYS_ioctl, Among(1, CLONES), |c, [fd, ..]| Op::Unfollowed(c.opened(fd)?).into()),
    // See `rings` and `tmpfs`.
    ("io_uring_setup", SYS_io_uring_setup, Always, |_, _| None),
    ("io_uring_enter", SYS_io_uring_enter, Always, |_, _| None),
    ("fcntl", SYS_fcntl, When::SetsDirect, |_, _| None),
];

#[cfg(not(target_arch = "x86_64"))]
const OLDER_CALLS: &[Row] = &[];

#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const OLDER_CALLS: &[Row] = &[
    ("open", SYS_open, Flag(1, OPENS), |c, [name, flags, ..]| c.open(CWD, name, flags)),
    ("creat", SYS_creat, Always, |c, [name, ..]| c.open(CWD, name, bits(O_CREAT | O_TRUNC))),
    ("mkdir", SYS_mkdir, Always, |c, [name, ..]| c.create(c.path(CWD, name)?, true)),
    ("mknod", SYS_mknod, Always, |c, [name, ..]| c.create(c.path(CWD, name)?, false)),
    ("link", SYS_link, Always, |c, [_, name, ..]| c.create(c.path(CWD, name)?, false)),
    ("symlink", SYS_symlink, Always, |c, [_, name, ..]| c.create(c.path(CWD, name)?, false)),
    ("unlink", SYS_unlink, Always, |c, [name, ..]| c.remove(c.path(CWD, name)?)),
    ("rmdir", SYS_rmdir, Always, |c, [name, ..]| c.remove(c.path(CWD, name)?)),
    ("rename", SYS_rename, Always, |c, [old, new, ..]| c.rename(c.path(CWD, old)?, c.path(CWD, new)?, 0)),
    ("chmod", SYS_chmod, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("chown", SYS_chown, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("lchown", SYS_lchown, Always, |c, [name, ..]| c.attributes(CWD, name, NOFOLLOW)),
    ("utime", SYS_utime, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("utimes", SYS_utimes, Always, |c, [name, ..]| c.attributes(CWD, name, 0)),
    ("futimesat", SYS_futimesat, Always, |c, [fd, name, ..]| c.attributes(fd, name, 0)),
];

pub(super) fn table() -> impl Iterator<Item = &'static Row> {
    CALLS.iter().chain(OLDER_CALLS)
}

impl When {
    fn rules(&self) -> Result<Vec<SeccompRule>, BackendError> {
        let compare = |argument, how, value| {
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, how, bits(value))
        };
        let has = |argument, flag| compare(argument, SeccompCmpOp::MaskedEq(bits(flag)), flag);
        let is = |argument, value| compare(argument, SeccompCmpOp::Eq, value);
        match *self {
            Always => Ok(Vec::new()),
            Flag(argument, flags) => flags
                .iter()
                .map(|flag| SeccompRule::new(vec![has(argument, *flag)?]))
                .collect(),
            Among(argument, values) => values
                .iter()
                .map(|value| SeccompRule::new(vec![is(argument, *value)?]))
                .collect(),
            Self::SetsDirect => Ok(vec![SeccompRule::new(vec![
                is(1, F_SETFL)?,
                has(2, O_DIRECT)?,
            ])?]),
        }
    }
}

/// Stops a thread at each call of the table.
pub(in super::super) fn filter() -> io::Result<BpfProgram> {
    let compile = || -> Result<BpfProgram, BackendError> {
        let rules = table().map(|(_, number, when, _)| Ok((*number, when.rules()?)));
        let (rules, machine) = (
            rules.collect::<Result<_, _>>()?,
            std::env::consts::ARCH.try_into()?,
        );
        SeccompFilter::new(
            rules,
            SeccompAction::Allow,
            SeccompAction::Trace(0),
            machine,
        )?
        .try_into()
    };
    let mut program = compile().map_err(io::Error::other)?;
    // seccompiler would kill a 32-bit program.
    for step in &mut program {
        if u32::from(step.code) == BPF_RET && step.k == SECCOMP_RET_KILL_PROCESS {
            step.k = SECCOMP_RET_ALLOW;
        }
    }
    Ok(program)
}

/// Whether the [`filter`] would stop a thread at this call.
pub(super) fn is_reported(at: &Position) -> bool {
    let argument = |index: u8| at.arguments[usize::from(index)] & bits(-1);
    let row = table().find(|row| row.1 == at.call);
    row.is_some_and(|row| match row.2 {
        Always => true,
        Flag(index, flags) => flags.iter().any(|flag| has(argument(index), *flag)),
        Among(index, values) => values.iter().any(|value| argument(index) == bits(*value)),
        When::SetsDirect => argument(1) == bits(F_SETFL) && has(argument(2), O_DIRECT),
    })
}

/// Whether a call must wait while another changes a file. Writes to sockets and pipes need not.
pub(super) fn takes_turns(thread: Tracee, at: &Position) -> bool {
    ![SYS_write, SYS_writev].contains(&at.call)
        || fs::read_link(descriptor(thread.0, at.arguments[0])).is_ok_and(|path| path.is_absolute())
}

/// The name of a call, and what it is about to do.
pub(super) fn decode(decoder: &Decoder<'_>, at: &Position) -> Option<(&'static str, Intent)> {
    let (name, _, _, decode) = table().find(|row| row.1 == at.call)?;
    Some((name, decode(decoder, at.arguments)?))
}
