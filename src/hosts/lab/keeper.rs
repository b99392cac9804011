//! The lab's process 1: boots the nodes, forks the program, then serves and reaps.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{Pid, Signal, WaitOptions};
use rustix::thread::UnshareFlags;

use super::node::{self, Blueprint};
use super::outside::{code_of, is_readable, pass_on, wait_for};
use super::sshd::{self, Sshd};
use super::sys::{self, Fork, SignalMask};
use super::tools::Borrowed;
use super::{Lab, LabError, LabSpec, Phase, Reply, Request, disk, idmap, keys, link};
use crate::hosts::inventory::{self, Host};

/// The keeper's line to the outer process.
pub(super) struct Pipes {
    /// One byte when the ids are mapped; its end means that the outer process is gone.
    pub(super) go: PipeReader,
    /// `.` when the lab is up, or `!` and why it is not.
    pub(super) report: PipeWriter,
}

/// How long a node may take until its sshd listens, on a very busy machine.
const BOOT_LIMIT: Duration = Duration::from_secs(30);

/// What a node has of its own besides a user namespace, a network and mounts locked by it.
const NODE_NAMESPACES: UnshareFlags = UnshareFlags::NEWNS
    .union(UnshareFlags::NEWPID)
    .union(UnshareFlags::NEWUTS)
    .union(UnshareFlags::NEWIPC)
    .union(UnshareFlags::NEWCGROUP);

/// Runs as the keeper to the lab's end; returns in the program alone.
pub(super) fn keep(
    spec: &LabSpec,
    mut pipes: Pipes,
    mask: &SignalMask,
    user_namespace: bool,
) -> Lab {
    let start = Instant::now();
    let booted = wait_for_ids(&mut pipes.go).and_then(|()| boot(spec, user_namespace));
    let result = booted.and_then(|booted| {
        halt(spec, Phase::Ready);
        fork_program(spec, booted, start.elapsed(), mask, &mut pipes.report)
    });
    match result {
        Ok(lab) => lab,
        Err(error) => {
            // The reader is the only process to report to, so an error is ignored.
            let said = write!(pipes.report, "!{error}");
            std::process::exit(if said.is_ok() { 3 } else { 70 })
        }
    }
}

fn wait_for_ids(go: &mut PipeReader) -> Result<(), LabError> {
    let failed = |error: io::Error| LabError::step("start the lab's keeper", error);
    go.read_exact(&mut [0]).map_err(failed)?;
    // Only now: the kernel forgets this wish whenever a process changes its ids.
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))
        .map_err(|error| failed(error.into()))?;
    // The outer process may have died before the wish was made; then its end is closed.
    if is_readable(go, 0)? {
        Err(failed(io::ErrorKind::BrokenPipe.into()))
    } else {
        Ok(())
    }
}

fn halt(spec: &LabSpec, phase: Phase) {
    if spec.halt_at == Some(phase) {
        let mut stderr = io::stderr();
        let said = writeln!(stderr, "halted at {phase:?}");
        assert!(said.is_ok(), "a test waits for this line");
        loop {
            std::thread::sleep(Duration::from_secs(3600));
        }
    }
}

struct Booted {
    blueprint: Blueprint,
    nodes: Vec<Option<Pid>>,
    hosts: Vec<Host>,
}

fn boot(spec: &LabSpec, user_namespace: bool) -> Result<Booted, LabError> {
    halt(spec, Phase::Namespaces);
    let scratch = make_scratch()?;
    link::make_bridge()?;
    link::try_firewall()?;
    halt(spec, Phase::Network);
    let keys = keys::make(&scratch.join("keys"))?;
    let uids = idmap::own_extents("uid_map").map_err(|e| LabError::step("read ids", e))?;
    let links = node::unshadow(&spec.layers, scratch.join("links"))
        .map_err(|e| LabError::step("link the programs of images", e))?;
    let mut blueprint = Blueprint {
        scratch: scratch.clone(),
        sshd: Sshd::find()?,
        ip: super::tool("ip", "iproute2")?,
        borrowed: Borrowed::find(),
        ids: idmap::node_ids(&uids, user_namespace),
        login_public: keys.login_public.clone(),
        host_key: keys.host.clone(),
        hosts: hosts_file(spec.nodes),
        layers: [&spec.layers[..], &[links]].concat(),
        disks: spec.disks.then_some(spec.nodes),
    };
    blueprint.merge_images()?;
    blueprint.make_shared()?;
    for node in 1..=spec.nodes {
        blueprint.make_data(node)?;
    }
    let mut hosts = hosts(spec.nodes, &keys);
    for host in &mut hosts {
        host.keeper = spec.disks.then(|| super::keeper_socket(&scratch));
    }
    fs::write(super::inventory_file(&scratch), inventory::render(&hosts))
        .map_err(|e| LabError::step("write lab.toml", e))?;
    write_ssh_config(&scratch, spec.nodes, &keys)
        .map_err(|e| LabError::step("write ssh_config", e))?;
    let numbers: Vec<usize> = (1..=spec.nodes).collect();
    let mut started = start_nodes(&blueprint, &numbers)?;
    halt(spec, Phase::Nodes);
    if let Err(error) = wait_until_listening(&blueprint, &started) {
        let log = fs::read_to_string(blueprint.log(1)).unwrap_or_default();
        blueprint.sshd.chroot = Some(sshd::wanted_chroot(&log).ok_or(error)?);
        for (node, pid) in started {
            end_node(node, Some(pid))?;
        }
        started = start_nodes(&blueprint, &numbers)?;
        wait_until_listening(&blueprint, &started)?;
    }
    let nodes = started.into_iter().map(|(_, pid)| Some(pid)).collect();
    Ok(Booted {
        blueprint,
        nodes,
        hosts,
    })
}

/// Mounts the lab's own directory over an empty one of the machine's, for this lab's eyes only:
/// unlike a temporary directory it cannot be left behind.
fn make_scratch() -> Result<PathBuf, LabError> {
    mount_change(
        "/",
        MountPropagationFlags::PRIVATE | MountPropagationFlags::REC,
    )
    .map_err(|e| LabError::refused("make mounts private", e))?;
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", "/proc", "proc", flags, None).map_err(|e| LabError::refused("mount /proc", e))?;
    let is_empty =
        |path: &&&str| fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
    let places = ["/mnt", "/media", "/srv", "/var/empty", "/opt"];
    // Shared memory serves where every such directory is in use: it belongs to no user's files.
    let scratch = PathBuf::from(places.iter().find(is_empty).unwrap_or(&"/dev/shm"));
    node::mount_tmpfs(&scratch, &format!("mode=700,{}", super::memory::size()?))?;
    for directory in ["keys", "nodes", "logs", "volatile", "proc"] {
        fs::create_dir(scratch.join(directory))
            .map_err(|e| LabError::step("make the lab's directory", e))?;
    }
    Ok(scratch)
}

fn hosts_file(nodes: usize) -> String {
    let mut text = format!("127.0.0.1 localhost\n{} control\n", link::CONTROL);
    for node in 1..=nodes {
        text += &format!("{} n{node}\n", link::address(node));
    }
    text
}

fn hosts(nodes: usize, keys: &keys::Keys) -> Vec<Host> {
    (1..=nodes)
        .map(|node| {
            let name = format!("n{node}");
            Host::pinned(
                name,
                link::address(node),
                keys.login.clone(),
                keys.host_public.clone(),
            )
        })
        .collect()
}

/// For people: `ssh -F FILE n1`.
fn write_ssh_config(scratch: &Path, nodes: usize, keys: &keys::Keys) -> io::Result<()> {
    let known = scratch.join("known_hosts");
    fs::write(&known, format!("* {}\n", keys.host_public))?;
    let mut text = String::new();
    for node in 1..=nodes {
        text += &format!("Host n{node}\n  HostName {}\n", link::address(node));
    }
    text += &format!(
        "Host *\n  User root\n  IdentityFile {}\n  IdentitiesOnly yes\n  \
         UserKnownHostsFile {}\n  GlobalKnownHostsFile /dev/null\n  LogLevel ERROR\n",
        keys.login.display(),
        known.display()
    );
    fs::write(super::ssh_config(scratch), text)
}

struct Starting {
    node: usize,
    pid: Pid,
    report: PipeReader,
    go: PipeWriter,
}

/// Starts those nodes side by side; returns when each has become its sshd.
fn start_nodes(blueprint: &Blueprint, numbers: &[usize]) -> Result<Vec<(usize, Pid)>, LabError> {
    let mut starting = Vec::new();
    for &node in numbers {
        starting.push(fork_node(blueprint, node)?);
    }
    let started: Vec<(usize, Pid)> = starting.iter().map(|s| (s.node, s.pid)).collect();
    let result = release_nodes(blueprint, &mut starting, &started);
    if result.is_err() {
        for (_, pid) in &started {
            pass_on(*pid, libc::SIGKILL);
        }
    }
    result.map(|()| started)
}

fn release_nodes(
    blueprint: &Blueprint,
    starting: &mut [Starting],
    started: &[(usize, Pid)],
) -> Result<(), LabError> {
    for Starting {
        node, pid, report, ..
    } in starting.iter_mut()
    {
        let mut word = [0];
        let read = report
            .read(&mut word)
            .map_err(|e| LabError::step("hear from a node", e))?;
        if read == 0 || word != *b"." {
            return Err(node_error(*node, report));
        }
        if blueprint.ids.user_namespace {
            idmap::map_node(*pid, blueprint.ids)
                .map_err(|e| LabError::refused(format!("map the ids of n{node}"), e))?;
        }
    }
    link::connect(started)?;
    for Starting {
        node, go, report, ..
    } in starting.iter_mut()
    {
        if go.write_all(b".").is_err() {
            return Err(node_error(*node, report));
        }
    }
    for Starting { node, report, .. } in starting {
        // The pipe closes when sshd takes over; before that it can only carry bad news.
        let mut word = [0];
        if report
            .read(&mut word)
            .map_err(|e| LabError::step("hear from a node", e))?
            > 0
        {
            return Err(node_error(*node, report));
        }
    }
    Ok(())
}

fn end_node(node: usize, pid: Option<Pid>) -> Result<(), LabError> {
    if let Some(pid) = pid {
        pass_on(pid, libc::SIGKILL);
        rustix::process::waitpid(Some(pid), WaitOptions::empty())
            .map_err(|e| LabError::step(format!("kill n{node}"), e))?;
    }
    if link::is_connected(node) {
        link::disconnect(node)
    } else {
        Ok(())
    }
}

fn node_error(node: usize, report: &mut PipeReader) -> LabError {
    let mut cause = String::new();
    if let Err(error) = report.read_to_string(&mut cause) {
        cause = error.to_string();
    }
    LabError::step(format!("boot n{node}"), cause)
}

fn fork_node(blueprint: &Blueprint, node: usize) -> Result<Starting, LabError> {
    let failed = |error: io::Error| LabError::step(format!("start n{node}"), error);
    let (report, mut report_write) = io::pipe().map_err(failed)?;
    let (mut go_read, go) = io::pipe().map_err(failed)?;
    // Opened out here: a file open for writing in the node's copy of the mounts would keep them
    // from becoming read-only.
    let log = File::create(blueprint.log(node)).map_err(failed)?;
    match sys::fork_into(NODE_NAMESPACES).map_err(failed)? {
        Fork::Parent(pid) => Ok(Starting {
            node,
            pid,
            report,
            go,
        }),
        Fork::Child => {
            drop((report, go));
            // A node's sshd must receive SIGTERM and SIGCHLD again.
            sys::unblock_signals();
            let error = node::become_node(blueprint, node, log, &mut report_write, &mut go_read);
            let said = write!(report_write, "!{error}");
            std::process::exit(if said.is_ok() { 3 } else { 70 })
        }
    }
}

fn wait_until_listening(blueprint: &Blueprint, nodes: &[(usize, Pid)]) -> Result<(), LabError> {
    let deadline = Instant::now() + BOOT_LIMIT;
    for (node, pid) in nodes {
        while !is_listening(*pid) {
            let is_dead = has_died(*pid);
            if is_dead || Instant::now() > deadline {
                let log = fs::read_to_string(blueprint.log(*node)).unwrap_or_default();
                let lines: Vec<&str> = log.lines().collect();
                let tail = lines[lines.len().saturating_sub(5)..].join("; ");
                let what = if is_dead {
                    "its sshd ended"
                } else {
                    "its sshd does not listen"
                };
                let cause = format!("{what}: {tail}; {}", blueprint.sshd.remedy());
                return Err(LabError::step(format!("boot n{node}"), cause));
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    }
    Ok(())
}

/// Whether something in the node's network listens on port 22. Asked of the kernel, because a
/// connection would make sshd fork and start a handshake.
fn is_listening(node: Pid) -> bool {
    let table = format!("/proc/{}/net/tcp", node.as_raw_nonzero());
    fs::read_to_string(table).is_ok_and(|text| {
        text.lines().any(|line| {
            let mut words = line.split_whitespace().skip(1);
            words.next().is_some_and(|local| local.ends_with(":0016")) && words.nth(1) == Some("0A")
        })
    })
}

fn has_died(node: Pid) -> bool {
    crate::procfs::state(node.as_raw_nonzero().get()).is_none()
}

/// Forks the program off. Returns there; the keeper itself goes on to serve and never returns.
fn fork_program(
    spec: &LabSpec,
    booted: Booted,
    boot_time: Duration,
    mask: &SignalMask,
    report: &mut PipeWriter,
) -> Result<Lab, LabError> {
    let failed = |error: io::Error| LabError::step("start the program", error);
    let socket = super::keeper_socket(&booted.blueprint.scratch);
    let requests = UnixListener::bind(socket).map_err(failed)?;
    report.write_all(b".").map_err(failed)?;
    match sys::fork().map_err(failed)? {
        Fork::Child => {
            mask.restore();
            Ok(Lab {
                hosts: booted.hosts,
                directory: booted.blueprint.scratch,
                boot_time,
            })
        }
        Fork::Parent(program) => {
            let mut keeper = Keeper {
                blueprint: booted.blueprint,
                nodes: booted.nodes,
                requests,
                program,
                broken: Vec::new(),
            };
            let code = keeper.serve().unwrap_or_else(|error| {
                tracing::error!("the lab's keeper gives up: {error}");
                70
            });
            halt(spec, Phase::Teardown);
            std::process::exit(code.into())
        }
    }
}

struct Keeper {
    blueprint: Blueprint,
    /// The first process of each node, while it runs; n1 comes first.
    nodes: Vec<Option<Pid>>,
    requests: UnixListener,
    program: Pid,
    /// Nodes whose disks take no writes until they are mounted again.
    broken: Vec<usize>,
}

impl Keeper {
    /// Serves until the program ends; returns its code.
    fn serve(&mut self) -> Result<u8, LabError> {
        let signals = sys::signal_fd().map_err(|e| LabError::step("watch the lab", e))?;
        loop {
            wait_for(&[signals.as_fd(), self.requests.as_fd()])?;
            while let Some(signal) = sys::next_signal(&signals) {
                if signal.number != libc::SIGCHLD && !signal.from_terminal {
                    pass_on(self.program, signal.number);
                }
            }
            if let Some(code) = self.reap() {
                return Ok(code);
            }
            if is_readable(&self.requests, 0)?
                && let Err(error) = self.answer()
            {
                tracing::debug!("a request to the lab's keeper was not heard: {error}");
            }
        }
    }

    /// Collects the dead; returns the program's code if it is among them.
    fn reap(&mut self) -> Option<u8> {
        while let Ok(Some((pid, status))) = rustix::process::wait(WaitOptions::NOHANG) {
            if pid == self.program {
                return Some(code_of(status));
            }
            for node in &mut self.nodes {
                node.take_if(|first| *first == pid);
            }
        }
        None
    }

    /// Answers one request.
    fn answer(&mut self) -> io::Result<()> {
        let mut asked = BufReader::new(self.requests.accept()?.0);
        let mut line = String::new();
        asked.read_line(&mut line)?;
        let reply: Reply = match serde_json::from_str(&line) {
            Ok(request) => self.carry_out(&request).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let text = serde_json::to_string(&reply).expect("a reply is plain data") + "\n";
        asked.get_mut().write_all(text.as_bytes())
    }

    fn carry_out(&mut self, request: &Request) -> Result<Option<i32>, LabError> {
        match *request {
            Request::Start(node) => return self.start(node),
            Request::Kill(node) => self.kill(node)?,
            Request::Cut(node) => {
                let place = self.disk_of(node)?;
                self.kill(node)?;
                disk::forget(&place)?;
                self.broken.push(node);
            }
            Request::BreakDisk(node) => {
                disk::fail(&self.disk_of(node)?)?;
                self.broken.push(node);
            }
            Request::RefuseWrites(node) => {
                disk::refuse_writes(&self.disk_of(node)?, self.running(node)?)?
            }
            Request::CopyDisk(node) => disk::copy(&self.disk_of(node)?, self.running(node)?)?,
        }
        Ok(None)
    }

    /// The first process of a node that runs.
    fn running(&self, node: usize) -> Result<i32, LabError> {
        self.pid(node)
            .ok_or_else(|| LabError::step("find a host", "it does not run"))
    }

    /// Where the disk of a node is mounted.
    fn disk_of(&self, node: usize) -> Result<PathBuf, LabError> {
        let none = || LabError::step("find a disk", "the hosts of this lab have none");
        self.blueprint.disks.as_ref().ok_or_else(none)?;
        Ok(self.blueprint.data(node))
    }

    fn pid(&self, node: usize) -> Option<i32> {
        self.nodes[node - 1].map(|pid| pid.as_raw_nonzero().get())
    }

    fn kill(&mut self, node: usize) -> Result<(), LabError> {
        end_node(node, self.nodes[node - 1].take())
    }

    fn start(&mut self, node: usize) -> Result<Option<i32>, LabError> {
        if self.broken.contains(&node) {
            disk::mount_again(&self.blueprint.data(node))?;
            self.broken.retain(|other| *other != node);
        }
        let started = start_nodes(&self.blueprint, &[node])?;
        wait_until_listening(&self.blueprint, &started)?;
        self.nodes[node - 1] = Some(started[0].1);
        Ok(self.pid(node))
    }
}
