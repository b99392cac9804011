//! A node: from a fork in new namespaces to `sshd` as its process 1.
//!
//! The node sees the machine's own root file system, read-only, with private files over the
//! places that programs write to. All of it is mounted *before* the node enters a user namespace
//! of its own, and the kernel then locks those mounts: not even the node's root can undo them,
//! and the ids it has own nothing on the machine.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind_recursive, mount_change,
    mount_move, mount_remount, unmount,
};
use rustix::thread::{CapabilitySet, Gid, Uid, UnshareFlags};

use super::accounts::Accounts;
use super::idmap::NodeIds;
use super::sshd::Sshd;
use super::tools::Borrowed;
use super::{LabError, disk, link, place, sys, union};
use crate::hosts::image::Layer;
use crate::hosts::{agent, oci};

/// What all nodes of a lab have in common.
pub(super) struct Blueprint {
    /// The lab's own directory, which nodes must not see.
    pub(super) scratch: PathBuf,
    /// The server to run.
    pub(super) sshd: Sshd,
    /// The program that sets up a node's network.
    pub(super) ip: PathBuf,
    pub(super) borrowed: Borrowed,
    /// Whom a node's users are.
    pub(super) ids: NodeIds,
    /// The public key that opens the node.
    pub(super) login_public: String,
    /// The private host key.
    pub(super) host_key: String,
    /// The text of `/etc/hosts`.
    pub(super) hosts: String,
    /// What is laid over the machine's own files.
    pub(super) layers: Vec<Layer>,
    /// How many nodes have disks, if they have.
    pub(super) disks: Option<usize>,
}

/// Places that a node writes to and finds again after a restart, with their modes.
pub(super) const KEPT: [(&str, u32); 5] = [
    ("/root", 0o700),
    ("/home", 0o755),
    ("/var/tmp", 0o1777),
    ("/var/lib", 0o755),
    ("/var/log", 0o755),
];

/// Places that are empty after each boot, with their modes.
const VOLATILE: [(&str, u32); 2] = [("/run", 0o755), ("/tmp", 0o1777)];

/// Where nodes see images.
const LAID_OVER: [&str; 2] = ["usr", "etc"];

impl Blueprint {
    /// Where a node's kept files lie, as the control host sees them.
    pub(super) fn data(&self, node: usize) -> PathBuf {
        self.scratch.join("nodes").join(format!("n{node}"))
    }

    /// Lays the images over the machine's files, in the lab's directory.
    pub(super) fn merge_images(&self) -> Result<(), LabError> {
        for name in LAID_OVER {
            let roots = self
                .layers
                .iter()
                .map(|layer| &*layer.files)
                .chain([Path::new("/")]);
            let sources = Vec::from_iter(
                roots
                    .map(|root| root.join(name))
                    .filter(|path| path.is_dir()),
            );
            if sources.len() > 1 {
                union::merge(&sources, &self.scratch.join(name))
                    .map_err(|e| LabError::step(format!("lay an image over /{name}"), e))?;
            }
        }
        Ok(())
    }

    /// Makes the directory that all nodes share.
    pub(super) fn make_shared(&self) -> Result<(), LabError> {
        let shared = self.scratch.join("shared");
        fs::create_dir(&shared).map_err(|e| LabError::step("make the shared directory", e))?;
        self.hand_over(&shared, 0o700)
    }

    /// Where a node's sshd logs.
    pub(super) fn log(&self, node: usize) -> PathBuf {
        self.scratch.join("logs").join(format!("n{node}.log"))
    }

    /// Makes the kept places of a node, once in its life.
    pub(super) fn make_data(&self, node: usize) -> Result<(), LabError> {
        let data = self.data(node);
        fs::create_dir_all(&data).map_err(|e| LabError::step("make a node's directory", e))?;
        match self.disks {
            Some(_) => disk::make(&data).map_err(|error| match place::is_container() {
                true => error.advise("start this container as privileged, for its loop devices"),
                false => error.advise(&place::modules("loop ext4")),
            })?,
            None => self.hand_over(&data, 0o755)?,
        }
        for (place, mode) in KEPT {
            let kept = kept_name(&data, place);
            fs::create_dir(&kept).map_err(|e| LabError::step("make a node's directory", e))?;
            self.hand_over(&kept, mode)?;
        }
        Ok(())
    }

    /// Empties the volatile places of a node, and returns the directory that has them.
    fn renew_volatile(&self, node: usize) -> Result<PathBuf, LabError> {
        let failed = |error| LabError::step("empty /run and /tmp of a node", error);
        let all = self.scratch.join("volatile").join(format!("n{node}"));
        if all.exists() {
            fs::remove_dir_all(&all).map_err(failed)?;
        }
        for (place, mode) in VOLATILE {
            let source = kept_name(&all, place);
            fs::create_dir_all(&source).map_err(failed)?;
            self.hand_over(&source, mode)?;
        }
        Ok(all)
    }

    fn owner(&self) -> String {
        format!("uid={0},gid={0}", self.ids.base)
    }

    fn hand_over(&self, path: &Path, mode: u32) -> Result<(), LabError> {
        let base = Some(self.ids.base);
        chown(path, base, base)
            .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
            .map_err(|error| LabError::step(format!("hand {} to the node", path.display()), error))
    }

    fn put(&self, path: &str, text: &str, mode: u32) -> Result<(), LabError> {
        fs::write(path, text).map_err(|e| LabError::step(format!("write {path}"), e))?;
        self.hand_over(Path::new(path), mode)
    }
}

fn kept_name(data: &Path, place: &str) -> PathBuf {
    data.join(place.trim_start_matches('/').replace('/', "-"))
}

/// Runs as the first process of a node's namespaces and becomes its sshd. Says `.` on `report`
/// when it waits for its ids and its cable, and returns only the reason why it failed.
pub(super) fn become_node(
    blueprint: &Blueprint,
    node: usize,
    log: File,
    report: &mut impl Write,
    go: &mut impl Read,
) -> LabError {
    match prepare(blueprint, node, log, report, go) {
        Ok(mut sshd) => LabError::step("start sshd", sshd.exec()).advise(&blueprint.sshd.remedy()),
        Err(error) => error,
    }
}

fn prepare(
    blueprint: &Blueprint,
    node: usize,
    log: File,
    report: &mut impl Write,
    go: &mut impl Read,
) -> Result<Command, LabError> {
    // Out of the terminal's reach: Ctrl-C is the program's, not the hosts'.
    rustix::process::setsid().map_err(|e| LabError::step("leave the terminal", e))?;
    let copy = log
        .try_clone()
        .map_err(|e| LabError::step("open the log", e))?;
    make_places(blueprint, node)?;
    make_devices()?;
    make_etc(blueprint, node)?;
    if let Some(chroot) = &blueprint.sshd.chroot {
        make_mount_point(chroot)?;
        mount_tmpfs(chroot, &format!("mode=755,{},ro", blueprint.owner()))?;
    }
    make_proc()?;
    rustix::system::sethostname(format!("n{node}").as_bytes())
        .map_err(|e| LabError::step("set the host name", e))?;

    let own = if blueprint.ids.user_namespace {
        UnshareFlags::NEWUSER | UnshareFlags::NEWNS | UnshareFlags::NEWNET
    } else {
        UnshareFlags::NEWNET
    };
    own_socket_table();
    sys::unshare(own).map_err(|e| LabError::refused("enter the node's own namespaces", e))?;
    report
        .write_all(b".")
        .map_err(|e| LabError::step("report", e))?;
    go.read_exact(&mut [0])
        .map_err(|e| LabError::step("wait for the network", e))?;

    become_root()?;
    no_ipv6();
    cap_backoff();
    usual_backlogs();
    link::configure_node(&blueprint.ip, node)?;
    if !blueprint.ids.user_namespace {
        drop_capabilities()?;
    }
    let mut sshd = Command::new(&blueprint.sshd.program);
    sshd.args(["-D", "-e", "-f", "/run/sshd/config"])
        .env_clear()
        .env("PATH", &blueprint.borrowed.path)
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(copy)
        .stderr(log);
    Ok(sshd)
}

fn make_places(blueprint: &Blueprint, node: usize) -> Result<(), LabError> {
    let root = Path::new("/");
    mount_change(
        root,
        MountPropagationFlags::PRIVATE | MountPropagationFlags::REC,
    )
    .map_err(|e| LabError::step("make mounts private", e))?;
    for name in LAID_OVER {
        let merged = blueprint.scratch.join(name);
        if merged.exists() {
            bind(&merged, &root.join(name))?;
        }
    }
    // Opened before the node's own places hide them.
    let borrowed = blueprint.borrowed.directories.iter();
    let borrowed = Vec::from_iter(borrowed.filter_map(|path| Some((path, File::open(path).ok()?))));
    let binary = File::open(agent::binary());
    let volatile = blueprint.renew_volatile(node)?;
    sys::make_tree_read_only(root)
        .map_err(|e| LabError::step("make the file system read-only (Linux 5.12 can)", e))?;
    for (place, _) in VOLATILE {
        bind_writable(&kept_name(&volatile, place), Path::new(place))?;
    }
    fs::create_dir(oci::SHARED).map_err(|e| LabError::step("make the shared directory", e))?;
    bind_writable(&blueprint.scratch.join("shared"), Path::new(oci::SHARED))?;
    // A node does not see a schism in /tmp or in a home directory. Without this mount, each trial would upload it.
    if let Ok(binary) = File::create(agent::IN_LAB).and(binary) {
        drop(bind_opened(&binary, Path::new(agent::IN_LAB)));
    }
    for (place, _) in KEPT {
        if Path::new(place).is_dir() {
            bind_writable(&kept_name(&blueprint.data(node), place), Path::new(place))?;
        }
    }
    for (path, directory) in borrowed {
        reveal(blueprint, path, &directory)?;
    }
    // A disk can be mounted again only when no node has it any more.
    for other in 1..=blueprint.disks.unwrap_or(0) {
        unmount(blueprint.data(other), UnmountFlags::DETACH)
            .map_err(|e| LabError::step("leave the disks of others alone", e))?;
    }
    // The kernel gives a container its own /proc only if the node has one over which nothing is mounted.
    let flags = MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", blueprint.scratch.join("proc"), "proc", flags, None)
        .map_err(|e| LabError::step("mount /proc", e))?;
    // The lab's own directory holds the login key.
    hide(&blueprint.scratch)
}

/// A lowest layer, in which links to the images' programs hide the machine's programs of the same names in
/// `/usr/local`. Those would come first on the path.
pub(super) fn unshadow(layers: &[Layer], files: PathBuf) -> std::io::Result<Layer> {
    for local in ["usr/local/bin", "usr/local/sbin"] {
        for entry in fs::read_dir(Path::new("/").join(local))
            .into_iter()
            .flatten()
        {
            let name = entry?.file_name();
            let programs = ["usr/sbin", "usr/bin"].map(|place| Path::new(place).join(&name));
            let is_brought = |program: &&PathBuf| {
                layers
                    .iter()
                    .any(|layer| layer.files.join(program).symlink_metadata().is_ok())
            };
            if let Some(program) = programs.iter().find(is_brought) {
                let place = files.join(local);
                fs::create_dir_all(&place)?;
                for directory in place.ancestors().take(3) {
                    fs::set_permissions(directory, fs::Permissions::from_mode(0o755))?;
                }
                symlink(Path::new("/").join(program), place.join(name))?;
            }
        }
    }
    Ok(Layer {
        files,
        users: Vec::new(),
    })
}

/// Shows a directory of the machine at its own path, since programs have that compiled in.
fn reveal(blueprint: &Blueprint, path: &Path, directory: &File) -> Result<(), LabError> {
    let is_closed = |above: &&Path| {
        above
            .metadata()
            .is_ok_and(|about| about.mode() & 1 == 0 && about.uid() != blueprint.ids.base)
    };
    if let Some(closed) = path.ancestors().skip(1).filter(is_closed).last() {
        mount_tmpfs(closed, "mode=755")?;
    }
    let is_own = ["/run", "/tmp"]
        .into_iter()
        .chain(KEPT.map(|(place, _)| place))
        .any(|own| path == Path::new(own));
    // An empty one is the mount point of an earlier boot.
    if is_own || fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some()) {
        return Ok(());
    }
    make_mount_point(path)?;
    bind_opened(directory, path)
}

fn bind_opened(source: &File, target: &Path) -> Result<(), LabError> {
    let source = format!("/proc/self/fd/{}", source.as_raw_fd());
    bind(Path::new(&source), target)
}

/// Makes a directory. If its parent is the machine's, the node gets a likeness of that parent.
fn make_mount_point(path: &Path) -> Result<(), LabError> {
    if union::make_directory(path).is_ok() {
        return Ok(());
    }
    let failed = |error| LabError::step(format!("make {}", path.display()), error);
    let parent = path
        .ancestors()
        .find(|above| above.is_dir())
        .unwrap_or(path);
    let stage = Path::new("/run/parent");
    fs::create_dir(stage).map_err(failed)?;
    mount_tmpfs(stage, "mode=755")?;
    union::mirror(parent, stage).map_err(failed)?;
    mount_move(stage, parent).map_err(|e| failed(e.into()))?;
    fs::remove_dir(stage)
        .and_then(|()| union::make_directory(path))
        .map_err(failed)?;
    let flags = MountFlags::BIND | MountFlags::RDONLY | MountFlags::NODEV;
    mount_remount(parent, flags, c"").map_err(|e| failed(e.into()))
}

fn hide(place: &Path) -> Result<(), LabError> {
    if place.is_dir() {
        mount_tmpfs(place, "mode=755,size=4k,ro")
    } else {
        Ok(())
    }
}

/// A small `/dev`: nothing there reaches the machine's disks or memory.
fn make_devices() -> Result<(), LabError> {
    let failed = |error: std::io::Error| LabError::step("make /dev", error);
    let stage = Path::new("/run/dev");
    fs::create_dir(stage).map_err(failed)?;
    mount_tmpfs(stage, "mode=755")?;
    for device in ["null", "zero", "full", "random", "urandom", "tty"] {
        File::create(stage.join(device)).map_err(failed)?;
        bind(&Path::new("/dev").join(device), &stage.join(device))?;
    }
    for directory in ["pts", "shm"] {
        fs::create_dir(stage.join(directory)).map_err(failed)?;
    }
    // Shared memory lies in `/run`, so that it counts toward the lab's limit.
    let shared = Path::new("/run/shm");
    fs::create_dir(shared).map_err(failed)?;
    fs::set_permissions(shared, fs::Permissions::from_mode(0o1777)).map_err(failed)?;
    bind(shared, &stage.join("shm"))?;
    mount(
        "devpts",
        stage.join("pts"),
        "devpts",
        MountFlags::empty(),
        Some(c"newinstance,ptmxmode=666,mode=620"),
    )
    .map_err(|e| LabError::step("mount /dev/pts", e))?;
    for (link, target) in [
        ("ptmx", "pts/ptmx"),
        ("fd", "/proc/self/fd"),
        ("stdin", "fd/0"),
        ("stdout", "fd/1"),
        ("stderr", "fd/2"),
    ] {
        symlink(target, stage.join(link)).map_err(failed)?;
    }
    mount_move(stage, "/dev").map_err(|e| LabError::step("move /dev into place", e))?;
    fs::remove_dir(stage).map_err(failed)
}

/// An `/etc` of the node's own, with the machine's files and directories mounted into it. Mounts
/// over single files of the machine would go when a package replaces those, and with them the users
/// of the node.
fn make_etc(blueprint: &Blueprint, node: usize) -> Result<(), LabError> {
    let failed = |error: std::io::Error| LabError::step("make /etc", error);
    fs::create_dir("/run/sshd").map_err(failed)?;
    blueprint.hand_over(Path::new("/run/sshd"), 0o755)?;
    blueprint.put("/run/sshd/host_key", &blueprint.host_key, 0o600)?;
    blueprint.put("/run/sshd/authorized_keys", &blueprint.login_public, 0o644)?;
    blueprint.put(
        "/run/sshd/config",
        &blueprint.sshd.config(node, &blueprint.borrowed.path),
        0o644,
    )?;

    let (etc, stage) = (Path::new("/etc"), Path::new("/run/etc"));
    fs::create_dir(stage).map_err(failed)?;
    mount_tmpfs(stage, "mode=755")?;
    let read = |file| String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned();
    let Accounts { passwd, group } =
        Accounts::of_node(&read("/etc/passwd"), &read("/etc/group"), &blueprint.layers);
    // Without PAM, sshd refuses every key of an account that is locked.
    let shadow = "root:*:19000:0:99999:7:::\nsshd:*:19000::::::\n";
    blueprint.put("/run/etc/hostname", &format!("n{node}\n"), 0o644)?;
    blueprint.put("/run/etc/hosts", &blueprint.hosts, 0o644)?;
    blueprint.put("/run/etc/passwd", &passwd, 0o644)?;
    blueprint.put("/run/etc/group", &group, 0o644)?;
    blueprint.put("/run/etc/shadow", shadow, 0o600)?;
    // The machine's own keys are not the node's.
    fs::create_dir("/run/etc/ssh").map_err(failed)?;
    union::mirror(etc, stage).map_err(failed)?;
    mount_move(stage, etc).map_err(|e| LabError::step("move /etc into place", e))?;
    fs::remove_dir(stage).map_err(failed)?;
    let flags = MountFlags::BIND | MountFlags::RDONLY | MountFlags::NODEV;
    mount_remount(etc, flags, c"").map_err(|e| LabError::step("make /etc read-only", e))
}

/// A fresh `/proc`, read-only but for the node's own network settings.
fn make_proc() -> Result<(), LabError> {
    let proc = Path::new("/proc");
    mount(
        "proc",
        proc,
        "proc",
        MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC,
        None,
    )
    .map_err(|e| LabError::step("mount /proc", e))?;
    let net = Path::new("/proc/sys/net");
    if net.is_dir() {
        mount_bind_recursive(net, net).map_err(|e| LabError::step("keep /proc/sys/net", e))?;
    }
    let flags = MountFlags::BIND
        | MountFlags::RDONLY
        | MountFlags::NOSUID
        | MountFlags::NODEV
        | MountFlags::NOEXEC;
    mount_remount(proc, flags, c"").map_err(|e| LabError::step("make /proc read-only", e))
}

fn become_root() -> Result<(), LabError> {
    let failed = |error: rustix::io::Errno| LabError::step("become the node's root", error);
    let (uid, gid) = (Uid::ROOT, Gid::ROOT);
    rustix::thread::set_thread_groups(&[]).map_err(failed)?;
    rustix::thread::set_thread_res_gid(gid, gid, gid).map_err(failed)?;
    rustix::thread::set_thread_res_uid(uid, uid, uid).map_err(failed)
}

/// Faults are injected for IPv4; a second way between nodes would go round them.
fn no_ipv6() {
    for scope in ["all", "default"] {
        let file = format!("/proc/sys/net/ipv6/conf/{scope}/disable_ipv6");
        if let Err(error) = fs::write(&file, "1") {
            tracing::debug!("left {file} alone: {error}");
        }
    }
}

/// Gives the next network namespace a small table of sockets of its own, on Linux 6.1 and later. Otherwise each read of
/// `/proc/net/tcp` walks the table of the whole machine, which takes milliseconds.
fn own_socket_table() {
    drop(fs::write(
        "/proc/sys/net/ipv4/tcp_child_ehash_entries",
        "4096",
    ));
}

/// The kernel derives these limits from the size of that table, so they get the values of a host with 8 GB.
fn usual_backlogs() {
    for (name, value) in [
        ("tcp_max_syn_backlog", "512"),
        ("tcp_max_tw_buckets", "32768"),
    ] {
        drop(fs::write(format!("/proc/sys/net/ipv4/{name}"), value));
    }
}

/// TCP doubles its pause between retransmissions up to two minutes, so a connection would stall long after a partition has healed,
/// and a healthy node would seem not to recover. More retries keep connections from timing out much sooner than usual.
fn cap_backoff() {
    let settings = [
        ("tcp_rto_max_ms", "2000"),
        ("tcp_retries2", "255"),
        ("tcp_syn_retries", "64"),
        ("tcp_synack_retries", "32"),
        ("tcp_orphan_retries", "50"),
    ];
    // Before Linux 6.15 the first is missing, and the others must stay.
    let set = |(name, value)| fs::write(format!("/proc/sys/net/ipv4/{name}"), value);
    if let Err(error) = settings.into_iter().try_for_each(set) {
        tracing::debug!("left the backoff of TCP alone: {error}");
    }
}

/// Without a user namespace the node's root is the machine's: it must not set the clock, load
/// modules, make device files or reach for raw memory.
fn drop_capabilities() -> Result<(), LabError> {
    for capability in [
        CapabilitySet::SYS_TIME,
        CapabilitySet::SYS_MODULE,
        CapabilitySet::SYS_RAWIO,
        CapabilitySet::SYSLOG,
        CapabilitySet::MAC_ADMIN,
        CapabilitySet::MAC_OVERRIDE,
        CapabilitySet::MKNOD,
        CapabilitySet::SYS_BOOT,
    ] {
        rustix::thread::remove_capability_from_bounding_set(capability)
            .map_err(|e| LabError::step("drop capabilities", e))?;
    }
    Ok(())
}

fn bind(source: &Path, target: &Path) -> Result<(), LabError> {
    mount_bind_recursive(source, target)
        .map_err(|e| LabError::step(format!("mount over {}", target.display()), e))
}

/// Binds a directory whose own mount is read-only by now.
fn bind_writable(source: &Path, target: &Path) -> Result<(), LabError> {
    bind(source, target)?;
    mount_remount(target, MountFlags::BIND | MountFlags::NODEV, c"")
        .map_err(|e| LabError::step(format!("make {} writable", target.display()), e))
}

/// A new in-memory file system at `place`.
pub(super) fn mount_tmpfs(place: &Path, options: &str) -> Result<(), LabError> {
    let (flags, options) = match options.strip_suffix(",ro") {
        Some(rest) => (MountFlags::RDONLY, rest),
        None => (MountFlags::empty(), options),
    };
    let options = std::ffi::CString::new(options).expect("mount options have no zero byte");
    mount(
        "schism-lab",
        place,
        "tmpfs",
        flags | MountFlags::NODEV,
        Some(options.as_c_str()),
    )
    .map_err(|e| LabError::step(format!("mount a tmpfs at {}", place.display()), e))
}
