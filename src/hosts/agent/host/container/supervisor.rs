//! Starts the main process of a container, gives it its stop signal, and starts it again as its restart policy says.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Signal, WaitOptions, kill_process_group, waitpid};
use rustix::thread::UnshareFlags;

use super::{change_root, mounts, process};
use crate::hosts::lab::outside::code_of;
use crate::hosts::lab::sys::{self, Fork};
use crate::hosts::oci::{Placed, Restart};

/// As in Docker, the delay before a restart doubles up to the second of these, and begins anew after a life of [`STABLE`].
const DELAYS: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(60)];
const STABLE: Duration = Duration::from_secs(10);
/// An engine never gives up. After so many short lives, which take 100 s, a node counts as unable to start.
const SHORT_LIVES: u32 = 10;

/// Returns the last exit status of the container.
pub(super) fn run(placed: &Placed, pid_file: &Path) -> io::Result<u8> {
    let container = &placed.container;
    sys::block_signals()?;
    let (signals, mut restarts, mut short_lives) = (sys::signal_fd()?, 0, 0);
    // It may open /dev/stdout as another user.
    drop(fs::set_permissions(
        "/proc/self/fd/1",
        Permissions::from_mode(0o666),
    ));
    loop {
        let begun = Instant::now();
        let (status, is_stopped) = live(placed, pid_file, &signals)?;
        short_lives *= u32::from(begun.elapsed() < STABLE);
        let is_due = match container.restart {
            Restart::Never => false,
            Restart::OnFailure(most) => status != 0 && most.is_none_or(|most| restarts < most),
            Restart::Always => true,
        };
        if is_stopped || !container.is_bystander && (!is_due || short_lives >= SHORT_LIVES) {
            return Ok(status);
        }
        let delay = is_due.then(|| DELAYS[1].min(DELAYS[0] * (1 << short_lives.min(SHORT_LIVES))));
        let sequel = delay
            .map(|delay| format!(", and restarts in {delay:?}"))
            .unwrap_or_default();
        writeln!(
            io::stderr(),
            "schism: the container ended with status {status}{sequel}"
        )?;
        let ended = Instant::now();
        while delay.is_none_or(|delay| ended.elapsed() < delay) {
            if is_told_to_stop(
                &signals,
                delay.map(|delay| delay.saturating_sub(ended.elapsed())),
            ) {
                return Ok(status);
            }
        }
        (restarts, short_lives) = (restarts + 1, short_lives + 1);
    }
}

/// Runs the container once. Returns its exit status, and whether it was told to stop.
fn live(placed: &Placed, pid_file: &Path, signals: &OwnedFd) -> io::Result<(u8, bool)> {
    let container = &placed.container;
    // A job uses the network of another container, which gets its own settings back.
    let mut earlier = Vec::new();
    for (name, value) in &container.limits.sysctls {
        let file = format!("/proc/sys/{}", name.replace('.', "/"));
        let old = fs::read(&file).and_then(|old| fs::write(&file, value).map(|()| old));
        earlier.push((
            file,
            old.map_err(|error| io::Error::other(format!("{name} cannot be set: {error}")))?,
        ));
    }
    let mut namespaces = UnshareFlags::NEWNS | UnshareFlags::NEWUTS;
    namespaces.set(UnshareFlags::NEWPID, container.is_init);
    let Fork::Parent(main) = sys::fork_into(namespaces)? else {
        rustix::process::setsid()?;
        mounts::make(placed)?;
        change_root(placed)?;
        let words = container.words();
        let mut command = process::command(container, &words)?;
        super::super::sys::reset_signals();
        sys::unblock_signals();
        return Err(process::failure(&words, &command.exec()));
    };
    fs::write(pid_file, main.to_string())?;
    let mut is_stopped = false;
    let status = loop {
        if let Some((_, status)) = waitpid(Some(main), WaitOptions::NOHANG)? {
            break code_of(status);
        }
        if is_told_to_stop(signals, None) {
            is_stopped = true;
            // The shell knows the names of all signals.
            let name = container
                .stop_signal
                .as_deref()
                .unwrap_or("TERM")
                .trim_start_matches("SIG");
            Command::new("sh")
                .args(["-c", "kill -$0 $1", name, &main.to_string()])
                .status()?;
        }
    };
    // Without a process 1 of its own, its other processes would survive it.
    kill_process_group(main, Signal::KILL).unwrap_or_default();
    earlier
        .into_iter()
        .for_each(|(file, old)| drop(fs::write(file, old)));
    Ok((status, is_stopped))
}

/// Waits for any signal, and returns whether SIGTERM was among them.
fn is_told_to_stop(signals: &OwnedFd, limit: Option<Duration>) -> bool {
    let limit = limit.and_then(|limit| Timespec::try_from(limit).ok());
    poll(&mut [PollFd::new(signals, PollFlags::IN)], limit.as_ref()).unwrap_or_default();
    std::iter::from_fn(|| sys::next_signal(signals)).any(|signal| signal.number == libc::SIGTERM)
}
