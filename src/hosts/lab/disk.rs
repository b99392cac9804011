//! Disks of hosts: file systems of their own, which forget what was not yet written when the power goes.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::fs::{major, minor};
use rustix::mount::{UnmountFlags, unmount};
use rustix::process::Signal;

use super::tools::succeeded;
use super::{LabError, sys};
use crate::procfs;

pub(in crate::hosts) const MOUNT_OPTIONS: &str = "loop,noatime,commit=300,errors=remount-ro";
/// How much a disk holds; it takes only what is written.
const SIZE: u64 = 4 << 30;
/// How much of all that waits to be written the kernel lets wait for one disk at least, in percent.
const SHARE: &str = "10";
/// How long the kernel may take to let go of a disk.
const RELEASE_LIMIT: Duration = Duration::from_secs(5);

fn image(place: &Path) -> PathBuf {
    place.with_extension("disk")
}

fn run(program: &'static str, arguments: &[&Path], options: &[&str]) -> Result<(), LabError> {
    let package = match program {
        "mkfs.ext4" => "e2fsprogs",

        "cp" => "coreutils",
        _ => "mount",
    };
    let path = super::tool(program, package)?;
    let done = Command::new(path).args(options).args(arguments).output();
    succeeded(done).map_err(|cause| LabError::step(format!("run {program}"), cause))
}

/// Makes a disk, and mounts it at `place`.
pub(super) fn make(place: &Path) -> Result<(), LabError> {
    let image = image(place);
    File::create(&image)
        .and_then(|file| file.set_len(SIZE))
        .map_err(|error| LabError::step("make a disk", error))?;
    run(
        "mkfs.ext4",
        &[&image],
        &["-q", "-m", "0", "-E", "nodiscard"],
    )?;
    mount(place)
}

/// Data reaches the disk when it is synced, or after half a minute or more.
fn mount(place: &Path) -> Result<(), LabError> {
    run("mount", &[&image(place), place], &["-o", MOUNT_OPTIONS])?;
    let device = device(place)?;
    // Else the kernel writes early to a device that it does not know yet.
    let share = format!(
        "/sys/class/bdi/{}:{}/min_ratio",
        major(device),
        minor(device)
    );
    if let Err(error) = fs::write(&share, SHARE) {
        tracing::debug!("left {share} alone: {error}");
    }
    Ok(())
}

fn device(place: &Path) -> Result<u64, LabError> {
    let found = fs::metadata(place).map(|place| place.dev());
    found.map_err(|error| LabError::step("find the device of a disk", error))
}

/// Takes no more writes, and loses those that were not synced. No process may use the disk at that moment: its sync
/// could report success, and what it wrote be lost.
pub(super) fn forget(place: &Path) -> Result<(), LabError> {
    let done = File::open(place).and_then(|disk| sys::shut_down(&disk, true));
    done.map_err(|error| LabError::step("cut the power of a disk", error))
}

/// Fails from now on. All that was written before is there when it is mounted again.
pub(super) fn fail(place: &Path) -> Result<(), LabError> {
    let done = File::open(place).and_then(|disk| sys::shut_down(&disk, false));
    done.map_err(|error| LabError::step("have a disk fail", error))
}

/// Can be read, and takes no more writes, as after an error that the kernel found.
pub(super) fn refuse_writes(place: &Path, host: i32) -> Result<(), LabError> {
    let failed = |error| LabError::step("make a disk read-only", error);
    let device = device(place)?;
    let device = format!("/sys/dev/block/{}:{}", major(device), minor(device));
    let device = fs::canonicalize(device).map_err(failed)?;
    let name = device.file_name().unwrap_or_default();
    let error = Path::new("/sys/fs/ext4")
        .join(name)
        .join("trigger_fs_error");
    // Of a sync that is under way the kernel would say that it succeeded, and lose what it wrote.
    at_rest(place, host, || fs::write(error, "1").map_err(failed))
}

/// Keeps a copy of all that a disk holds now. It takes the place of the disk when that is mounted again.
pub(super) fn copy(place: &Path, host: i32) -> Result<(), LabError> {
    // Half a copy must never take the place of a disk.
    let (image, unfinished) = (image(place), place.with_extension("unfinished"));
    at_rest(place, host, || {
        run("cp", &[&image, &unfinished], &["--sparse=always"])
    })?;
    fs::rename(unfinished, copy_of(place)).map_err(|error| LabError::step("copy a disk", error))
}

/// Acts while the disk is synced and all processes of its host are stopped. A frozen file system would
/// outlive the lab, because its writers cannot be killed.
fn at_rest(
    place: &Path,
    host: i32,
    act: impl FnOnce() -> Result<(), LabError>,
) -> Result<(), LabError> {
    let (begun, mut stopped) = (Instant::now(), BTreeSet::new());
    let rests = |thread: i32| match procfs::state(thread) {
        // The parent of a stopped child of vfork.
        Some('D') => fs::read_to_string(format!("/proc/{thread}/wchan"))
            .is_ok_and(|call| call.contains("clone") || call.contains("fork")),
        state => matches!(state, None | Some('T' | 't')),
    };
    let done = loop {
        let mut busy = procfs::family(host);
        busy.retain(|process| !procfs::threads(*process).into_iter().all(rests));
        if busy.is_empty() && !stopped.is_empty() {
            let synced = File::open(place).and_then(|disk| Ok(rustix::fs::syncfs(disk)?));
            break synced
                .map_err(|error| LabError::step("sync a disk", error))
                .and_then(|()| act());
        }
        if begun.elapsed() > RELEASE_LIMIT * 4 {
            break Err(LabError::step(
                "stop a host",
                "some of its processes still run",
            ));
        }
        stopped.extend(
            busy.into_iter()
                .filter(|process| procfs::signal(*process, Signal::STOP)),
        );
        std::thread::sleep(Duration::from_millis(2));
    };
    for process in stopped.into_iter().rev() {
        procfs::signal(process, Signal::CONT);
    }
    done
}

fn copy_of(place: &Path) -> PathBuf {
    place.with_extension("copy")
}

/// Mounts a disk again, when nothing uses it any more.
pub(super) fn mount_again(place: &Path) -> Result<(), LabError> {
    let failed = |cause: String| LabError::step("mount a disk again", cause);
    let device = device(place)?;
    let device = PathBuf::from(format!(
        "/sys/dev/block/{}:{}",
        major(device),
        minor(device)
    ));
    // Another lab may take the device as soon as it is free. The kernel then counts it as a new disk.
    let sequence = || fs::read(device.join("diskseq")).ok();
    let (begun, ours) = (Instant::now(), sequence());
    unmount(place, UnmountFlags::DETACH).map_err(|error| failed(error.to_string()))?;
    // The mounts of a host that has died go a moment later; until then the old file system is there.
    while device.join("loop").exists() && sequence() == ours {
        if begun.elapsed() > RELEASE_LIMIT {
            return Err(failed(format!("something still uses {}", place.display())));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    match fs::rename(copy_of(place), image(place)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(failed(error.to_string())),
        _ => mount(place),
    }
}
