//! The embedded lab: hosts on this machine, made of namespaces, each with a real `sshd`.
//!
//! [`enter`] is called while the program has one thread. Three processes come of it:
//!
//! | process | where | does |
//! |---|---|---|
//! | *outside* | on the machine | waits, passes signals on, exits as the program did |
//! | *keeper* | process 1 of the lab's namespaces | boots nodes, restarts them, reaps |
//! | *program* | in the lab's namespaces | returns from [`enter`] with a [`Lab`] and goes on |
//!
//! The keeper dies with *outside* (a death signal) and everything else dies with the keeper
//! (the kernel ends a process namespace with its process 1), so that even `kill -9` leaves
//! nothing. The program is not process 1 itself, because process 1 ignores every signal it has
//! no handler for, its own `abort` included, and has to reap processes that it did not start.
//!
//! All files of a lab lie on file systems mounted in its own mount namespace. The lab
//! does not know what runs on its hosts: they are reached over SSH like any others, through the
//! [`Host`] entries that it returns.

#![cfg_attr(
    not(target_os = "linux"),
    expect(dead_code, reason = "only Linux has labs")
)]

#[cfg(target_os = "linux")]
mod accounts;
#[cfg(target_os = "linux")]
pub mod background;
#[cfg_attr(not(target_os = "linux"), path = "elsewhere.rs")]
pub mod command;
#[cfg(target_os = "linux")]
pub(super) mod disk;
#[cfg(target_os = "linux")]
mod distance;
#[cfg(target_os = "linux")]
mod idmap;
#[cfg(target_os = "linux")]
mod keeper;
#[cfg(target_os = "linux")]
mod keys;
#[cfg(target_os = "linux")]
mod link;
pub(crate) mod memory;
#[cfg(target_os = "linux")]
mod node;
#[cfg(target_os = "linux")]
pub(super) mod outside;
pub(crate) mod place;
#[cfg(target_os = "linux")]
mod sshd;
#[cfg(target_os = "linux")]
pub(super) mod sys;
pub(crate) mod tools;
#[cfg(target_os = "linux")]
mod union;

#[cfg(not(target_os = "linux"))]
pub(crate) use command::Distances;
#[cfg(not(target_os = "linux"))]
pub use command::enter;
#[cfg(target_os = "linux")]
pub(crate) use distance::Distances;
#[cfg(target_os = "linux")]
pub(crate) use link::route;
pub(crate) use tools::find_tool;

#[cfg(not(target_os = "linux"))]
pub(crate) fn route(_: std::net::IpAddr) -> Result<(), LabError> {
    Err(LabError::step("add a route", "only Linux has labs"))
}

use std::fmt;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::hosts::image::Layer;
use crate::hosts::inventory::Host;

/// What lab to make.
#[derive(Clone, Debug)]
pub struct LabSpec {
    /// How many hosts, named `n1` and so on; 1 to 200.
    pub nodes: usize,
    /// Whether root uses user namespaces; an ordinary user always does.
    pub user_namespace: UserNamespace,
    /// What the hosts see over the machine's own files, the first above the others.
    pub layers: Vec<Layer>,
    /// Whether hosts have disks that forget what was not written to them when the power goes. Only
    /// root can have that, and the hosts' root is then the machine's, with fewer rights.
    pub disks: bool,
    /// For tests: stop for good at that point of the lab's life.
    pub halt_at: Option<Phase>,
}

impl Default for LabSpec {
    fn default() -> Self {
        Self {
            nodes: 5,
            user_namespace: UserNamespace::IfPossible,
            layers: Vec::new(),
            disks: false,
            halt_at: None,
        }
    }
}

/// Whether root puts the lab into a user namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum UserNamespace {
    /// Use one unless the kernel forbids it: the nodes' root then owns nothing on the machine.
    IfPossible,
    /// Use none; the nodes' root is the machine's, with fewer rights.
    Never,
}

/// A point in a lab's life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Phase {
    /// The keeper runs in its namespaces; nothing is mounted.
    Namespaces,
    /// The lab's directory is mounted and the bridge is up.
    Network,
    /// The nodes' processes run.
    Nodes,
    /// Every node answers.
    Ready,
    /// The program has ended; the lab has not.
    Teardown,
}

/// Which side of [`enter`] this process is on.
#[derive(Debug)]
pub enum Entered {
    /// The machine's side: the program has ended inside; exit with this code.
    Outside(u8),
    /// The lab's side: go on as the program.
    Inside(Lab),
}

/// Why there is no lab. Continues "failed to …".
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// A tool is not installed.
    #[error("find {tool}, which the lab needs; {}", place::install(.package))]
    MissingTool {
        /// The program.
        tool: &'static str,
        /// The Debian package that has it.
        package: &'static str,
    },
    /// One step failed.
    #[error("{what}: {cause}")]
    Step {
        /// What was tried.
        what: String,
        /// Why it did not work.
        cause: String,
    },
    /// Said by the lab's own side; already complete.
    #[error("{0}")]
    Inside(String),
}

impl LabError {
    /// For a step that fails where namespaces are restricted.
    fn refused(what: impl Into<String>, cause: impl fmt::Display) -> Self {
        Self::step(what, format!("{cause}; {}", place::namespaces()))
    }

    /// Adds a remedy to a step, which has none.
    fn advise(self, remedy: &str) -> Self {
        match self {
            Self::Step { what, cause } => Self::step(what, format!("{cause}; {remedy}")),
            other => other,
        }
    }

    fn step(what: impl Into<String>, cause: impl fmt::Display) -> Self {
        Self::Step {
            what: what.into(),
            cause: cause.to_string(),
        }
    }
}

/// Makes a lab and splits in two: see [`Entered`].
///
/// # Errors
///
/// When the machine lacks a tool, a right or ids (each error says the remedy), or a node does
/// not come up. Only the outside process sees an error, and nothing is left of the lab by then.
#[cfg(target_os = "linux")]
pub fn enter(spec: &LabSpec) -> Result<Entered, LabError> {
    if !(1..=200).contains(&spec.nodes) {
        return Err(LabError::step("make the lab", "it has 1 to 200 nodes"));
    }
    for (name, package) in [
        ("sshd", "openssh-server"),
        ("ssh-keygen", "openssh-client"),
        ("ip", "iproute2"),
        ("bash", "bash"),
        ("flock", "util-linux"),
        ("setpriv", "util-linux"),
    ] {
        tool(name, package)?;
    }
    let brings_nft = |layer: &Layer| layer.files.join("usr/sbin/nft").exists();
    if find_tool("iptables").is_none() && !spec.layers.iter().any(brings_nft) {
        tool("nft", "nftables")?;
    }
    if spec.disks && !rustix::process::geteuid().is_root() {
        let remedy =
            "only root can mount them; run schism as root, or without faults of power and disks";
        return Err(LabError::step("make disks for the hosts", remedy));
    }
    // Its answer is kept for the errors inside.
    place::namespaces();
    outside::split(spec)
}

/// Whether this platform can have a lab.
pub(crate) const IS_POSSIBLE: bool = cfg!(target_os = "linux");

/// Finds a program that Debian has in `package`.
fn tool(name: &'static str, package: &'static str) -> Result<PathBuf, LabError> {
    find_tool(name).ok_or(LabError::MissingTool {
        tool: name,
        package,
    })
}

/// A running lab, seen from inside.
#[derive(Debug)]
pub struct Lab {
    hosts: Vec<Host>,
    directory: PathBuf,
    boot_time: Duration,
}

/// What the program asks of the keeper.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
enum Request {
    Kill(usize),
    /// The power goes and comes back.
    Cut(usize),
    /// Nothing reaches the disk any more, until the power has gone and come back.
    BreakDisk(usize),
    RefuseWrites(usize),
    /// After the next cut the disk is as it is now.
    CopyDisk(usize),
    Start(usize),
}

/// The process id of a node's first process, if it has one, or why not.
type Reply = Result<Option<i32>, String>;

impl Lab {
    /// The lab's hosts, with the keys that open them.
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// The same as a file, readable inside the lab only.
    pub fn inventory_file(&self) -> PathBuf {
        inventory_file(&self.directory)
    }

    /// The directory with all its files.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// The file for `ssh -F`.
    pub(crate) fn ssh_config(&self) -> PathBuf {
        ssh_config(&self.directory)
    }

    /// How long it took until every host answered.
    pub fn boot_time(&self) -> Duration {
        self.boot_time
    }

    /// Boots a host again, killing it first if it runs; returns when it answers, with its new
    /// process id. What lies in `/root`, `/home` and `/var` is as it was; `/run` and `/tmp` are
    /// empty. Blocks for some hundred milliseconds.
    ///
    /// # Errors
    ///
    /// When there is no such node, or it does not come up; the end of its log is in the error.
    pub fn restart_node(&self, node: &str) -> Result<i32, LabError> {
        let number = self.number(node)?;
        self.ask(&Request::Kill(number))?;
        self.ask(&Request::Start(number))?
            .ok_or_else(|| LabError::step(format!("restart {node}"), "it has no process"))
    }

    fn number(&self, node: &str) -> Result<usize, LabError> {
        let count = self.hosts.len();
        node.strip_prefix('n')
            .and_then(|digits| digits.parse().ok())
            .filter(|number| (1..=count).contains(number))
            .ok_or_else(|| {
                let cause = format!("the lab's nodes are n1 to n{count}");
                LabError::step(format!("find {node}"), cause)
            })
    }

    fn ask(&self, request: &Request) -> Result<Option<i32>, LabError> {
        ask(&keeper_socket(&self.directory), request)
    }
}

/// Where the keeper listens.
fn keeper_socket(directory: &Path) -> PathBuf {
    directory.join("keeper")
}

fn ask(keeper: &Path, request: &Request) -> Result<Option<i32>, LabError> {
    let failed = |error: std::io::Error| LabError::step("ask the lab's keeper", error);
    let mut keeper = BufReader::new(UnixStream::connect(keeper).map_err(failed)?);
    let mut line = serde_json::to_string(request).expect("a request is plain data") + "\n";
    let sent = keeper.get_mut().write_all(line.as_bytes());
    sent.map_err(failed)?;
    line.clear();
    keeper.read_line(&mut line).map_err(failed)?;
    let reply: Reply = serde_json::from_str(&line)
        .map_err(|error| LabError::step("understand the lab's keeper", error))?;
    reply.map_err(LabError::Inside)
}

/// Cuts the power of a host for a moment: every process on it ends, and what was not yet written to
/// its disk is gone. Returns when the host answers again. Blocks for about a second.
///
/// # Errors
///
/// When the lab's hosts have no disks, or the host does not come up.
pub fn cut_power(keeper: &Path, node: &str) -> Result<(), LabError> {
    let number = number(node)?;
    ask(keeper, &Request::Cut(number))?;
    ask(keeper, &Request::Start(number)).map(drop)
}

/// Has every write to a host's disk fail from now on, and every sync, until its power was cut.
///
/// # Errors
///
/// When the lab's hosts have no disks.
pub fn break_disk(keeper: &Path, node: &str) -> Result<(), LabError> {
    ask(keeper, &Request::BreakDisk(number(node)?)).map(drop)
}

/// Has a host's disk take no more writes from now on, until its power was cut. It can be read.
///
/// # Errors
///
/// When the lab's hosts have no disks, or the kernel cannot do that.
pub fn refuse_writes(keeper: &Path, node: &str) -> Result<(), LabError> {
    ask(keeper, &Request::RefuseWrites(number(node)?)).map(drop)
}

/// Copies the disk of a host. When its power is cut, it comes back with the copy.
///
/// # Errors
///
/// When the lab's hosts have no disks, or there is no room.
pub fn copy_disk(keeper: &Path, node: &str) -> Result<(), LabError> {
    ask(keeper, &Request::CopyDisk(number(node)?)).map(drop)
}

/// The number in the name of a host.
fn number(node: &str) -> Result<usize, LabError> {
    let digits = node.strip_prefix('n');
    let number = digits.and_then(|digits| digits.parse().ok());
    number.ok_or_else(|| LabError::step(format!("find {node}"), "it is no host of a lab"))
}

fn inventory_file(directory: &Path) -> PathBuf {
    directory.join("lab.toml")
}

/// A configuration for the `ssh` command that knows the nodes.
fn ssh_config(directory: &Path) -> PathBuf {
    directory.join("ssh_config")
}
