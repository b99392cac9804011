//! The mounts that only the processes of one container see.

use std::ffi::CString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::mount::{
    MountFlags, MountPropagationFlags, mount, mount_bind_recursive, mount_change, mount_remount,
};

use super::root::{self, Built};
use crate::hosts::agent::files::{Order, WATCHING};
use crate::hosts::footprint::BACKUP;
use crate::hosts::oci::{Content, Placed, Root, VOLUMES};

/// The directories of the host that a container sees, if they exist.
pub(super) const OF_HOST: [&str; 4] = ["/proc", "/sys", "/dev", BACKUP];

fn failed(place: impl AsRef<Path>) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        io::Error::other(format!(
            "{} cannot be mounted: {error}",
            place.as_ref().display()
        ))
    }
}

/// Fills each shared volume that is still empty from the container's own copy, as an engine does.
pub(super) fn share(placed: &Placed) -> io::Result<()> {
    let (_lock, mut places) = (root::lock_shared()?, Vec::new());
    fs::create_dir_all(VOLUMES)?;
    for (target, one) in &placed.container.mounts {
        let Some(name) = &one.shared else { continue };
        let (own, shared) = (
            Root(&placed.root).resolve(&target.to_string_lossy())?,
            Path::new(VOLUMES).join(name),
        );
        // A directory that only stands in for one that the image lacks must not undo the owner that another image has given.
        let has_more = own.metadata()?.uid() != 0
            || fs::read_dir(&own).is_ok_and(|mut all| all.next().is_some());
        let is_empty = fs::read_dir(&shared).is_ok_and(|mut all| all.next().is_none());
        if (!shared.exists() || is_empty && has_more)
            && !Command::new("cp")
                .arg("-aT")
                .args([&own, &shared])
                .status()?
                .success()
        {
            return Err(io::Error::other(format!(
                "{} cannot be shared",
                target.display()
            )));
        }
        places.push((own.display().to_string(), !placed.container.is_bystander));
    }
    // A node's power loss must not undo writes that other nodes have seen.
    match fs::exists(WATCHING)? {
        true => super::super::tell_tracer(Order::Share(places)),
        false => Ok(()),
    }
}

/// This process must have mounts and a host name of its own.
pub(super) fn make(
    Placed {
        container, root, ..
    }: &Placed,
) -> io::Result<()> {
    mount_change(
        "/var/lib",
        MountPropagationFlags::PRIVATE | MountPropagationFlags::REC,
    )?;
    rustix::system::sethostname(container.names[0].as_bytes())?;
    let (inside, is_frozen) = (Root(root), container.limits.has_read_only_root);
    // They are opened first, since one mount may cover the source of another.
    let mut sources = Vec::new();
    for (target, one) in &container.mounts {
        let own = inside.resolve(&target.to_string_lossy())?;
        let source = one
            .shared
            .as_ref()
            .map_or(own, |name| Path::new(VOLUMES).join(name));
        sources.push(File::open(source).map_err(failed(target))?);
    }
    let mut mounted = Vec::from_iter(is_frozen.then(|| root.clone()));
    if is_frozen {
        mount_bind_recursive(root, root)?;
    }
    for (at, path) in Built::read(root)?.software.iter().enumerate() {
        let lower = root::copy_of(&container.image).join(&path[1..]);
        overlay(
            &lower,
            &root::changes(root).join(at.to_string()),
            &inside.resolve(path)?,
            is_frozen,
        )
        .map_err(failed(path))?;
    }
    for path in OF_HOST.into_iter().filter(|path| Path::new(path).exists()) {
        mount_bind_recursive(path, inside.resolve(path)?)
            .map_err(|error| failed(path)(error.into()))?;
    }
    if rustix::process::getpid().is_init() {
        let flags =
            MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        mount("proc", inside.resolve("/proc")?, "proc", flags, None)
            .map_err(|error| failed("/proc")(error.into()))?;
        // It has the host's boot id.
        mount_bind_recursive("/proc/sys/kernel", inside.resolve("/proc/sys/kernel")?)?;
    }
    for ((target, one), source) in container.mounts.iter().zip(sources) {
        let (place, about) = (
            inside.resolve(&target.to_string_lossy())?,
            source.metadata()?,
        );
        // A directory that is only the container's own needs no mount.
        let needs_one = one.is_read_only || one.shared.is_some() || about.is_file();
        let done = match &one.content {
            Content::Memory(options) => memory(&place, about.mode(), options),
            _ if needs_one || mounted.iter().any(|above| place.starts_with(above)) => {
                bind(&source, &place)
            }
            _ => continue,
        };
        done.map_err(failed(target))?;
        mounted.push(place.clone());
        if one.is_read_only {
            freeze(&place)?;
        }
    }
    match is_frozen {
        true => freeze(root),
        false => Ok(()),
    }
}

fn bind(source: &File, place: &Path) -> io::Result<()> {
    if !place.exists() && source.metadata()?.is_dir() {
        fs::create_dir_all(place)?;
    } else if !place.exists() {
        File::create(place)?;
    }
    Ok(mount_bind_recursive(
        format!("/proc/self/fd/{}", source.as_raw_fd()),
        place,
    )?)
}

fn freeze(place: &Path) -> io::Result<()> {
    Ok(mount_remount(
        place,
        MountFlags::BIND | MountFlags::RDONLY | MountFlags::NODEV,
        c"",
    )?)
}

fn memory(place: &Path, mode: u32, options: &str) -> io::Result<()> {
    let mut flags = MountFlags::NODEV | MountFlags::NOSUID;
    flags.set(
        MountFlags::NOEXEC,
        !options.split(',').any(|option| option == "exec"),
    );
    let values = options.split(',').filter(|option| option.contains('='));
    let values = String::from_iter(values.map(|option| format!(",{option}")));
    let values = CString::new(format!("mode={:o}{values}", mode & 0o7777))?;
    Ok(mount("tmpfs", place, "tmpfs", flags, values.as_c_str())?)
}

/// The directories are named by descriptors, since the options of a mount cannot have every path.
fn overlay(lower: &Path, changes: &Path, place: &Path, is_frozen: bool) -> io::Result<()> {
    let [upper, work]: [PathBuf; 2] = ["upper", "work"].map(|name| changes.join(name));
    let all = [File::open(lower)?, File::open(upper)?, File::open(work)?];
    let [lower, upper, work] = all
        .each_ref()
        .map(|one| format!("/proc/self/fd/{}", one.as_raw_fd()));
    let options = CString::new(format!(
        "userxattr,lowerdir={lower},upperdir={upper},workdir={work}"
    ))?;
    let mut flags = MountFlags::NODEV;
    flags.set(MountFlags::RDONLY, is_frozen);
    Ok(mount(
        "overlay",
        place,
        "overlay",
        flags,
        options.as_c_str(),
    )?)
}
