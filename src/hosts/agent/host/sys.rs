//! System calls that have no safe wrapper: ptrace, seccomp, userfaultfd and packet sockets.
#![expect(unsafe_code, reason = "each use says why it is sound")]

use std::ffi::{CStr, CString};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::os::unix::thread::JoinHandleExt;
use std::process::Command;
use std::thread::JoinHandle;

use rustix::mount::{MountPropagationFlags, mount_bind, mount_change};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use crate::hosts::lab::sys::check;

/// Where the second to the fifth argument of a system call are among the registers.
const ARGUMENTS: [usize; 4] = if cfg!(target_arch = "x86_64") {
    [13, 12, 7, 9]
} else {
    [1, 2, 3, 4]
};
const RESULT: usize = if cfg!(target_arch = "x86_64") { 10 } else { 0 };
const RDI: usize = 14;
const ORIG_RAX: usize = 15;
const RIP: usize = 16;

/// How a stopped thread goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resume {
    /// It runs, and gets this signal unless that is 0.
    With(i32),
    /// Its process was stopped by a signal, and stays so.
    Paused,
}

/// How far a thread goes on.
#[derive(Clone, Copy)]
pub(super) enum Until {
    /// To the next start or end of any system call.
    Syscall,
    /// To the next call that its seccomp filter reports.
    Filtered,
    Detached,
}

/// Why a thread needs its tracer.
pub(super) enum Event {
    Exited { is_killed: bool },
    Syscall,
    Filtered,
    Forked,
    Exec,
    Stopped(Resume),
}

/// `struct ptrace_syscall_info`
#[repr(C)]
#[derive(Default)]
pub(super) struct Position {
    op: u8,
    arch: u32,
    pub instruction: u64,
    pub stack: u64,
    pub call: i64,
    pub arguments: [u64; 6],
}

impl Position {
    pub(super) fn enters_syscall(&self) -> bool {
        self.op == 1
    }

    /// What the call returns, if the thread is at its end.
    pub(super) fn result(&self) -> Option<i64> {
        (self.op == 2).then_some(self.call)
    }

    pub(super) fn is_at_syscall(&self) -> bool {
        self.op != 0
    }
}

/// A thread of another process. Only the thread that seized it can use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tracee(pub i32);

impl Tracee {
    /// # Safety
    ///
    /// Where `request` takes `data` as a pointer, it must point to memory of the right type.
    unsafe fn request(self, request: impl Into<i64>, address: u64, data: u64) -> io::Result<()> {
        // SAFETY: the caller vouches for `data`; `address` is never one of this process.
        check(unsafe {
            libc::syscall(
                libc::SYS_ptrace,
                request.into(),
                i64::from(self.0),
                address,
                data,
            )
        })
    }

    /// Traces the thread, and all that it starts. With a filter they cannot work untraced, so they die with the tracer.
    pub(super) fn seize(self, has_filter: bool) -> io::Result<()> {
        use libc::*;
        let options = PTRACE_O_TRACESYSGOOD
            | PTRACE_O_TRACECLONE
            | PTRACE_O_TRACEFORK
            | PTRACE_O_TRACEVFORK
            | PTRACE_O_TRACEEXEC
            | if has_filter {
                PTRACE_O_TRACESECCOMP | PTRACE_O_EXITKILL
            } else {
                0
            };
        // SAFETY: `data` is a number.
        unsafe { self.request(PTRACE_SEIZE, 0, options.unsigned_abs().into()) }
    }

    pub(super) fn interrupt(self) -> io::Result<()> {
        // SAFETY: `data` is unused.
        unsafe { self.request(libc::PTRACE_INTERRUPT, 0, 0) }
    }

    /// Lets it go on. A thread that was killed cannot.
    pub(super) fn resume(self, how: Resume, until: Until) -> io::Result<()> {
        let (request, signal) = match (how, until) {
            (Resume::With(signal), Until::Syscall) => (libc::PTRACE_SYSCALL, signal),
            (Resume::With(signal), Until::Filtered) => (libc::PTRACE_CONT, signal),
            (Resume::With(signal), Until::Detached) => (libc::PTRACE_DETACH, signal),
            (Resume::Paused, Until::Detached) => (libc::PTRACE_DETACH, 0),
            (Resume::Paused, _) => (libc::PTRACE_LISTEN, 0),
        };
        // SAFETY: `data` is a number.
        unsafe { self.request(request, 0, signal.unsigned_abs().into()) }
    }

    pub(super) fn position(self) -> io::Result<Position> {
        const GET_SYSCALL_INFO: i32 = 0x420e;
        let mut position = Position::default();
        // SAFETY: the kernel writes at most that size, and all fields are integers.
        unsafe {
            self.request(
                GET_SYSCALL_INFO,
                size_of::<Position>() as u64,
                &raw mut position as u64,
            )?
        };
        Ok(position)
    }

    /// The thread or process that it has just [started](Event::Forked).
    pub(super) fn child(self) -> io::Result<Self> {
        let mut id = 0_u64;
        // SAFETY: the kernel writes one word.
        unsafe { self.request(libc::PTRACE_GETEVENTMSG, 0, &raw mut id as u64)? };
        id.try_into().map(Self).map_err(io::Error::other)
    }

    pub(super) fn peek(self, address: u64) -> io::Result<i64> {
        let mut word = 0_i64;
        // SAFETY: the kernel writes one word.
        unsafe { self.request(libc::PTRACE_PEEKDATA, address, &raw mut word as u64)? };
        Ok(word)
    }

    /// Writes to read-only memory too, and does not need a writable `/proc`.
    pub(super) fn poke(self, address: u64, word: i64) -> io::Result<()> {
        // SAFETY: `data` is a number.
        unsafe { self.request(libc::PTRACE_POKEDATA, address, word.cast_unsigned()) }
    }

    /// Sets argument 1 to 4 of the system call at which it is stopped, counted from 0.
    pub(super) fn set_argument(self, argument: usize, value: u64) -> io::Result<()> {
        self.set_register(ARGUMENTS[argument - 1], value)
    }

    /// Skips the call at which its filter has stopped it. The call returns this error.
    pub(super) fn fail_call(self, error: i32) -> io::Result<()> {
        const ARM_SYSTEM_CALL: u64 = 0x404;
        let result = i64::from(-error).cast_unsigned();
        if cfg!(target_arch = "x86_64") {
            self.set_register(ORIG_RAX, u64::MAX)?;
            return self.set_result(result);
        }
        let mut none = -1_i32;
        let mut vector = libc::iovec {
            iov_base: (&raw mut none).cast(),
            iov_len: size_of::<i32>(),
        };
        // SAFETY: the vector describes `none`.
        unsafe {
            self.request(
                libc::PTRACE_SETREGSET,
                ARM_SYSTEM_CALL,
                &raw mut vector as u64,
            )?
        };
        self.set_result(result)
    }

    pub(super) fn set_result(self, value: u64) -> io::Result<()> {
        self.set_register(RESULT, value)
    }

    /// Replaces the call at which its filter has stopped it. Only for x86-64.
    pub(super) fn divert(self, call: i64, argument: u64) -> io::Result<()> {
        self.set_register(RDI, argument)?;
        self.set_register(ORIG_RAX, call.cast_unsigned())
    }

    /// At the end of a [diverted](Self::divert) call, goes back to before the original one.
    pub(super) fn rewind(self, to: &Position) -> io::Result<()> {
        const SYSCALL_LENGTH: u64 = 2;
        self.set_register(RDI, to.arguments[0])?;
        self.set_register(RESULT, to.call.cast_unsigned())?;
        self.set_register(RIP, to.instruction - SYSCALL_LENGTH)
    }

    fn set_register(self, index: usize, value: u64) -> io::Result<()> {
        const GENERAL: u64 = 1;
        let mut registers = [0_u64; 34];
        let first = registers.as_mut_ptr();
        let mut vector = libc::iovec {
            iov_base: first.cast(),
            iov_len: size_of::<[u64; 34]>(),
        };
        // SAFETY: the vector describes `registers`, and the index is within them.
        unsafe {
            self.request(libc::PTRACE_GETREGSET, GENERAL, &raw mut vector as u64)?;
            first.add(index).write(value);
            self.request(libc::PTRACE_SETREGSET, GENERAL, &raw mut vector as u64)
        }
    }
}

/// Waits for an event of this thread's tracees. Fails if it has none, or is [woken](wake).
pub(super) fn next_event() -> io::Result<(Tracee, Event)> {
    let mut status = 0;
    // SAFETY: it writes one integer.
    let thread = unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL | libc::__WNOTHREAD) };
    check(thread)?;
    let event = match (libc::WSTOPSIG(status), status >> 16) {
        _ if !libc::WIFSTOPPED(status) => Event::Exited {
            is_killed: libc::WIFSIGNALED(status),
        },
        (signal, 0) if signal == libc::SIGTRAP | 0x80 => Event::Syscall,
        (signal, 0) => Event::Stopped(Resume::With(signal)),
        (_, libc::PTRACE_EVENT_EXEC) => Event::Exec,
        (_, libc::PTRACE_EVENT_SECCOMP) => Event::Filtered,
        (_, libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK | libc::PTRACE_EVENT_CLONE) => {
            Event::Forked
        }
        (libc::SIGTRAP, _) => Event::Stopped(Resume::With(0)),
        _ => Event::Stopped(Resume::Paused),
    };
    Ok((Tracee(thread), event))
}

/// Gives a command a seccomp filter. Unlike `seccompiler::apply_filter`, it keeps `sudo` working where it can.
pub(super) fn filter_calls(command: &mut Command, filter: seccompiler::BpfProgram) {
    let install = move || {
        let program = libc::sock_fprog {
            len: filter.len().try_into().unwrap_or_default(),
            filter: filter.as_ptr().cast_mut().cast(),
        };
        // SAFETY: the kernel only reads the instructions, which have the layout of `sock_filter`.
        let set = || {
            check(unsafe {
                libc::syscall(
                    libc::SYS_seccomp,
                    libc::SECCOMP_SET_MODE_FILTER,
                    0,
                    &raw const program,
                )
            })
        };
        set().or_else(|_| {
            rustix::thread::set_no_new_privs(true)?;
            set()
        })
    };
    // SAFETY: it makes only system calls, and does not allocate.
    unsafe { command.pre_exec(install) };
}

/// Write-protects pages of another process. The kernel lifts the protection at the first store, and stops no thread for it.
pub(super) struct Protector {
    faults: OwnedFd,
    pagemap: File,
}

impl Protector {
    /// `O_CLOEXEC` and `UFFD_USER_MODE_ONLY`, which needs no privilege.
    pub(super) const FLAGS: u64 = 0x8_0001;

    /// Takes a new userfaultfd of that process. Fails before Linux 6.7.
    pub(super) fn new(process: i32, descriptor: i32) -> io::Result<Self> {
        const UFFDIO_API: u64 = 0xc018_aa3f;
        /// `WP_HUGETLBFS_SHMEM`, `WP_UNPOPULATED` and `WP_ASYNC`
        const FEATURES: u64 = 1 << 12 | 1 << 13 | 1 << 15;
        let id = Pid::from_raw(process).ok_or(io::ErrorKind::NotFound)?;
        let owner = pidfd_open(id, PidfdFlags::empty())?;
        let new = Self {
            faults: pidfd_getfd(owner, descriptor, PidfdGetfdFlags::empty())?,
            pagemap: File::open(format!("/proc/{process}/pagemap"))?,
        };
        new.ask(UFFDIO_API, [0xaa, FEATURES, 0, 0]).map(|()| new)
    }

    pub(super) fn register(&self, at: &Range<u64>) -> io::Result<()> {
        const UFFDIO_REGISTER: u64 = 0xc020_aa00;
        const MODE_WP: u64 = 2;
        self.ask(UFFDIO_REGISTER, [at.start, at.end - at.start, MODE_WP, 0])
    }

    pub(super) fn protect(&self, at: &Range<u64>) -> io::Result<()> {
        const UFFDIO_WRITEPROTECT: u64 = 0xc018_aa06;
        const MODE_WP: u64 = 1;
        self.ask(
            UFFDIO_WRITEPROTECT,
            [at.start, at.end - at.start, MODE_WP, 0],
        )
    }

    fn ask(&self, request: u64, mut words: [u64; 4]) -> io::Result<()> {
        // SAFETY: each request above uses at most four words, and no address in them is one of this process.
        check(unsafe {
            libc::syscall(
                libc::SYS_ioctl,
                self.faults.as_raw_fd(),
                request,
                &raw mut words,
            )
        })
    }

    /// The addresses that still have their protection.
    pub(super) fn protected(&self, mut at: Range<u64>) -> io::Result<Vec<Range<u64>>> {
        const PAGEMAP_SCAN: u64 = 0xc060_6610;
        const CHECK_WPASYNC: u64 = 2;
        const WRITTEN: u64 = 2;
        /// A page without an entry may have been written and then evicted.
        const PRESENT_OR_SWAPPED: u64 = 8 | 16;
        let (mut all, mut runs) = (Vec::new(), [[0_u64; 3]; 256]);
        while !at.is_empty() {
            // `struct pm_scan_arg`. The second line is its masks: inverted, required, any of, returned.
            #[rustfmt::skip]
            let mut scan = [
                96, CHECK_WPASYNC, at.start, at.end, 0, &raw mut runs as u64, runs.len() as u64, 0,
                WRITTEN, WRITTEN, PRESENT_OR_SWAPPED, WRITTEN,
            ];
            // SAFETY: the kernel writes to `scan`, and to `runs` within the length given.
            let count = unsafe {
                libc::syscall(
                    libc::SYS_ioctl,
                    self.pagemap.as_raw_fd(),
                    PAGEMAP_SCAN,
                    &raw mut scan,
                )
            };
            let count = usize::try_from(count).map_err(|_| io::Error::last_os_error())?;
            all.extend(runs[..count].iter().map(|[start, end, _]| *start..*end));
            at.start = if count == runs.len() {
                runs[count - 1][1]
            } else {
                at.end
            };
        }
        Ok(all)
    }
}

/// The kinds of objects of System V.
#[derive(Clone, Copy)]
pub(super) enum Ipc {
    Memory,
    Semaphores,
    Queue,
}

impl Ipc {
    /// Does nothing if the object is gone.
    pub(super) fn remove(self, id: i32) {
        // SAFETY: `IPC_RMID` uses no buffer.
        unsafe {
            match self {
                Self::Memory => libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut()),
                Self::Semaphores => libc::semctl(id, 0, libc::IPC_RMID),
                Self::Queue => libc::msgctl(id, libc::IPC_RMID, std::ptr::null_mut()),
            }
        };
    }
}

/// Whether no POSIX message queue has this name, which is without its slash.
pub(super) fn lacks_queue(name: &CStr) -> bool {
    // SAFETY: the name ends with a zero, and only the new descriptor is closed.
    let opened = unsafe {
        let queue = libc::syscall(libc::SYS_mq_open, name.as_ptr(), libc::O_RDONLY, 0, 0_u64);
        check(queue).map(|()| libc::syscall(libc::SYS_close, queue))
    };
    opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

pub(super) fn remove_queue(name: &CStr) {
    // SAFETY: the name ends with a zero.
    unsafe { libc::syscall(libc::SYS_mq_unlink, name.as_ptr()) };
}

/// Mounts one file over another, for this process and its descendants only.
pub(super) fn cover(target: &str, source: &str) -> io::Result<()> {
    // SAFETY: it takes no pointer, and leaves descriptors alone.
    check(unsafe { libc::unshare(libc::CLONE_NEWNS) })?;
    mount_change(
        "/proc",
        MountPropagationFlags::PRIVATE | MountPropagationFlags::REC,
    )?;
    Ok(mount_bind(source, target)?)
}

/// Gives all signals their default action. A shell ignores some in the background, and the C library two of its own.
pub(super) fn reset_signals() {
    let default = [0_u64; 4];
    for signal in 1..=64 {
        // SAFETY: zeros are the default action, which the kernel only reads. It refuses SIGKILL and SIGSTOP.
        unsafe {
            libc::syscall(
                libc::SYS_rt_sigaction,
                signal,
                default.as_ptr(),
                0_usize,
                8_usize,
            )
        };
    }
}

/// Interrupts the system call in which a thread of this process waits.
pub(super) fn wake(thread: &JoinHandle<()>) {
    extern "C" fn nothing(_: i32) {}
    // SAFETY: zeros are a valid `sigaction`, the handler does nothing, and a thread's id is valid
    // while its handle exists.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = nothing as *const () as usize;
        libc::sigaction(libc::SIGUSR1, &raw const action, std::ptr::null_mut());
        libc::pthread_kill(thread.as_pthread_t() as _, libc::SIGUSR1);
    }
}

/// The length of the header before each frame of a [`packet_socket`].
pub(super) const FRAME_PREFIX: usize = 10;

/// A socket for the frames that a device receives. Each has a header that says which checksums and
/// segments are still to be computed.
pub(super) fn packet_socket(device: &str) -> io::Result<OwnedFd> {
    const VNET_HDR: i32 = 15;
    const IGNORE_OUTGOING: i32 = 23;
    const ALL_PROTOCOLS: u16 = 3;
    let socket = socket_with(
        AddressFamily::PACKET,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let set = |level: i32, option: i32, value: i32| {
        // SAFETY: it reads the four bytes of `value`.
        check(unsafe {
            libc::setsockopt(
                socket.as_raw_fd(),
                level,
                option,
                (&raw const value).cast(),
                4,
            )
        })
    };
    set(libc::SOL_PACKET, VNET_HDR, 1)?;
    set(libc::SOL_PACKET, IGNORE_OUTGOING, 1)?;
    set(libc::SOL_SOCKET, libc::SO_RCVBUFFORCE, 1 << 24)
        .or_else(|_| set(libc::SOL_SOCKET, libc::SO_RCVBUF, 1 << 24))?;
    let name = CString::new(device)?;
    // SAFETY: the name ends with a zero, and zeros are a valid address, which has 20 bytes.
    unsafe {
        let mut address: libc::sockaddr_ll = std::mem::zeroed();
        address.sll_family = AddressFamily::PACKET.as_raw();
        address.sll_protocol = ALL_PROTOCOLS.to_be();
        address.sll_ifindex = libc::if_nametoindex(name.as_ptr()).cast_signed();
        // Index 0 would mean all devices.
        check(address.sll_ifindex - 1)?;
        check(libc::bind(
            socket.as_raw_fd(),
            (&raw const address).cast(),
            20,
        ))?;
    }
    Ok(socket)
}
