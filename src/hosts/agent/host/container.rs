//! `schism agent container VERB LABEL`: runs the programs of an image in a chroot, on a host of a lab.
//!
//! The root is a plain directory, so the tracer and the copies of disks see it as any other data. Its mounts exist only for its processes.

mod mounts;
mod process;
mod resolver;
mod root;
mod supervisor;

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;

use rustix::process::{Pid, PidfdFlags, pidfd_open};
use rustix::thread::{
    ThreadNameSpaceType as Namespaces, UnshareFlags, move_into_thread_name_spaces,
};

use super::disk::ledger::{Ledger, Origin};
use crate::hosts::lab;
use crate::hosts::oci::{self, Placed, Root, STATE};

const SETTINGS: &str = "settings.json";
/// Has the id of the container's main process.
const PID: &str = "pid";
/// The owner that a lab shows for the files of all other users.
const OVERFLOW: u64 = 65_534;

/// Returns the exit status.
pub(super) fn main() -> io::Result<u8> {
    let words = Vec::from_iter(std::env::args().skip(3));
    let [verb, label, words @ ..] = &words[..] else {
        return resolver::serve().map(|()| 0);
    };
    let state = Path::new(STATE).join(label);
    if verb == "place" {
        return place(serde_json::from_reader(io::stdin().lock())?, &state).map(|()| 0);
    }
    let mut placed: Placed = serde_json::from_slice(&fs::read(state.join(SETTINGS))?)?;
    match &**verb {
        "copy" => copy(&placed, words).map(|()| 0),
        "share" => mounts::share(&placed).map(|()| 0),
        "read" => {
            enter(&placed, &state)?;
            io::copy(
                &mut File::open(words.concat())?.take(1 << 20),
                &mut io::stdout(),
            )
            .map(|_| 0)
        }
        "exec" => {
            enter(&placed, &state)?;
            let status = process::command(&placed.container, words)?.status();
            let status = status.map_err(|error| process::failure(words, &error))?;
            let code = status.code().or(status.signal().map(|signal| 128 + signal));
            Ok(code
                .and_then(|code| code.try_into().ok())
                .unwrap_or(u8::MAX))
        }
        _ => {
            placed.container.command = Some(words.to_vec())
                .filter(|words| !words.is_empty())
                .or(placed.container.command);
            supervisor::run(&placed, &state.join(PID))
        }
    }
}

/// Prints a word if the root is new.
fn place(mut placed: Placed, state: &Path) -> io::Result<()> {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    let config = oci::config("/".as_ref(), &placed.container.image)?;
    placed.container = placed.container.completed(&config);
    if root::build(&placed)? {
        writeln!(io::stdout(), "new")?;
    }
    let own = &placed.container;
    let files = [
        ("/etc/hosts", placed.hosts.clone()),
        ("/etc/hostname", format!("{}\n", own.names[0])),
        (
            "/etc/resolv.conf",
            format!("nameserver {}\n", resolver::ADDRESS),
        ),
        ("/.dockerenv", String::new()),
    ];
    let root = Root(&placed.root);
    fs::create_dir_all(root.resolve("/etc")?)?;
    for (name, text) in files {
        let file = root.name(name)?;
        drop(fs::remove_file(&file));
        fs::write(file, text)?;
    }
    mounts::OF_HOST
        .iter()
        .try_for_each(|path| fs::create_dir_all(root.resolve(path)?))?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(state)?;
    fs::write(state.join(resolver::HOSTS), &placed.hosts)?;
    fs::write(state.join("new"), serde_json::to_vec(&placed)?)?;
    fs::rename(state.join("new"), state.join(SETTINGS))?;
    drop(fs::write(
        "/proc/sys/net/ipv4/ip_unprivileged_port_start",
        "0",
    ));
    resolver::start()
}

/// Joins the container if it runs, and else makes its mounts anew.
fn enter(placed: &Placed, state: &Path) -> io::Result<()> {
    let main = fs::read_to_string(state.join(PID))
        .ok()
        .and_then(|id| id.parse().ok());
    let is_inside =
        |id: &i32| fs::read_link(format!("/proc/{id}/root")).is_ok_and(|root| root == placed.root);
    if let Some(main) = main.filter(is_inside).and_then(Pid::from_raw) {
        let mut all = Namespaces::MOUNT | Namespaces::HOST_NAME_AND_NIS_DOMAIN_NAME;
        all.set(Namespaces::PROCESS_ID, placed.container.is_init);
        move_into_thread_name_spaces(pidfd_open(main, PidfdFlags::empty())?.as_fd(), all)?;
    } else {
        lab::sys::unshare(UnshareFlags::NEWNS | UnshareFlags::NEWUTS)?;
        mounts::make(placed)?;
    }
    change_root(placed)
}

fn change_root(placed: &Placed) -> io::Result<()> {
    std::os::unix::fs::chroot(&placed.root)?;
    let directory = placed.container.directory.as_deref().unwrap_or_default();
    let directory = Path::new("/").join(directory);
    // It may lie in a shared volume that another container has filled.
    fs::create_dir_all(&directory).and_then(|()| std::env::set_current_dir(directory))
}

/// Unpacks the user's files with their owners, as a bind mount would show them. `outside` has the user's own ids.
fn copy(placed: &Placed, outside: &[String]) -> io::Result<()> {
    let mut ledger = Ledger::open()?;
    let owner = |id: u64, outside: &String| match id {
        0 => outside.parse::<u16>().ok().map(u32::from),
        OVERFLOW if outside != "0" => Some(0),
        _ => u16::try_from(id).ok().map(u32::from),
    };
    change_root(placed)?;
    for entry in tar::Archive::new(io::stdin().lock()).entries()? {
        let mut entry = entry?;
        let (path, header) = (Path::new("/").join(entry.path()?), entry.header().clone());
        entry.unpack_in("/")?;
        let (user, group) = (
            owner(header.uid()?, &outside[0]),
            owner(header.gid()?, &outside[1]),
        );
        std::os::unix::fs::lchown(&path, user, group)?;
        let about = path.symlink_metadata()?;
        if about.is_file() {
            let inside = path.canonicalize()?;
            let outside = placed
                .root
                .join(inside.strip_prefix("/").unwrap_or(&inside));
            ledger.add(&outside, &about, Origin::User);
        }
    }
    ledger.save()
}
