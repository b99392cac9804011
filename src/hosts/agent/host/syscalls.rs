//! Which system calls wait for a deadline, and which for the disk.

use std::io;

use super::clock::{Change, SECOND};
use super::sys::{Position, Tracee};
use crate::procfs;

/// A copy of a deadline goes so far below the stack pointer, beyond the red zone.
const SCRATCH: u64 = 256;
pub(super) const SYS_SYNC_FILE_RANGE: i64 = if cfg!(target_arch = "x86_64") {
    277
} else {
    84
};
const SYS_FUTEX_WAITV: i64 = 449;

/// The kernel compares an absolute deadline with the host's clock, so the call gets a corrected
/// copy. Returns the argument that was replaced and its value, to be restored after the call.
pub(super) fn correct_deadline(
    thread: Tracee,
    at: &Position,
    change: &Change,
) -> io::Result<Option<(usize, u64)>> {
    let [first, flags, ..] = at.arguments;
    let is_absolute = flags & 1 == 1;
    // The argument, and how many words it points to. The last two are the deadline.
    let (argument, words) = match at.call {
        // LOCK_PI, WAIT_BITSET, WAIT_REQUEUE_PI, LOCK_PI2
        libc::SYS_futex if matches!(flags & 0x7f, 6 | 9 | 11 | 13) => (3, 2),
        SYS_FUTEX_WAITV => (3, 2),
        // Not the clocks of processor time.
        libc::SYS_clock_nanosleep if is_absolute && matches!(first, 0 | 1 | 7 | 11) => (2, 2),
        libc::SYS_timerfd_settime | libc::SYS_timer_settime if is_absolute => (2, 4),
        libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive => (4, 2),
        _ => return Ok(None),
    };
    let pointer = at.arguments[argument];
    if pointer == 0 {
        return Ok(None);
    }
    let read = (0..words).map(|word| thread.peek(pointer.wrapping_add(8 * word)));
    let mut words = read.collect::<io::Result<Vec<i64>>>()?;
    let [.., seconds, nanoseconds @ 0..SECOND] = &mut words[..] else {
        return Ok(None);
    };
    let deadline = seconds
        .checked_mul(SECOND)
        .and_then(|whole| whole.checked_add(*nanoseconds));
    // Zero disarms a timer, and an overflow means never.
    let Some(deadline @ 1..) = deadline else {
        return Ok(None);
    };
    let real = change.real_deadline(deadline);
    (*seconds, *nanoseconds) = (real / SECOND, real % SECOND);
    let copy = at.stack.wrapping_sub(SCRATCH) & !15;
    for (address, word) in (copy..).step_by(8).zip(words) {
        thread.poke(address, word)?;
    }
    thread.set_argument(argument, copy)?;
    Ok(Some((argument, pointer)))
}

/// Whether the call returns only when data is on the disk.
pub(super) fn syncs(thread: Tracee, at: &Position) -> bool {
    let has = |flags: u64, flag: i32| flags & u64::from(flag.unsigned_abs()) != 0;
    let is_synchronous = || {
        let flags = procfs::field(thread.0, &format!("fdinfo/{}", at.arguments[0]), "flags");
        let flags = flags.and_then(|flags| u64::from_str_radix(&flags, 8).ok());
        flags.is_some_and(|flags| has(flags, libc::O_DSYNC))
    };
    match at.call {
        libc::SYS_fsync | libc::SYS_fdatasync | libc::SYS_syncfs | libc::SYS_sync => true,
        // WAIT_BEFORE or WAIT_AFTER
        SYS_SYNC_FILE_RANGE => has(at.arguments[3], 1 | 4),
        libc::SYS_msync => has(at.arguments[2], libc::MS_SYNC),
        // RWF_DSYNC or RWF_SYNC
        libc::SYS_pwritev2 => has(at.arguments[5], 2 | 4) || is_synchronous(),
        libc::SYS_write | libc::SYS_writev | libc::SYS_pwrite64 | libc::SYS_pwritev => {
            is_synchronous()
        }
        _ => false,
    }
}
