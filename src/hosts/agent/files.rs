//! Crash points and power loss, for servers that were started under the agent's tracer.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{PLACE, Request};
use crate::hosts::footprint::{HOME, SERVER};
use crate::hosts::remote::{Command, quote};
use crate::hosts::{DbError, Node};

/// Exists while a node is watched, also if its tracer has died.
pub(super) const WATCHING: &str = "/run/schism-agent/watching";
pub(crate) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// Has another id at each read.
pub(crate) const FRESH_ID: &str = "/proc/sys/kernel/random/uuid";

/// What a system call does to a file. `fdatasync` and `msync` are `Fsync`, `mkdir` and `link` are `Create`, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Call {
    Fsync,
    Rename,
    Truncate,
    Remove,
    Create,
    Write,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Side {
    Before,
    After,
}

/// A call on a file, whose name is the same on every node and in every run: `rename snapshot.tmp`, `fsync wal/*.log`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Point {
    pub call: Call,
    pub file: String,
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.call.serialize(&mut *f)?;
        write!(f, " {}", self.file)
    }
}

/// A point, as one place in the server's code comes to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Site {
    pub point: Point,
    /// Stands for that place. Zero if it is not known, and for buffered writes.
    pub caller: u16,
}

impl Site {
    /// Tells apart the syncs and the synchronous writes of one file.
    pub(crate) fn commit(&self) -> u16 {
        match self.point.call {
            Call::Fsync | Call::Write => self.caller,
            _ => 0,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Visited {
    pub site: Site,
    pub count: u64,
    /// Whether the clients' keys were seen in its file, or in that file's path.
    pub holds_data: bool,
    /// Whether the same code makes this call on a file of the same kind that belongs to a key.
    pub is_twin: bool,
    /// How long after a restart a server came to it, at the latest. Unbounded before the first kill.
    pub uptime: Duration,
}

/// Where a server is to freeze. It springs once, also in a server that is started later.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Trap {
    /// It springs at these points,
    pub at: Vec<(Side, Point)>,
    /// and at these calls on any file,
    pub at_any: Vec<(Side, Call)>,
    /// but for these.
    pub except: Vec<Site>,
    /// It also spares these, whichever code makes the call.
    pub spared: Vec<Point>,
    /// Whether it only springs after a write that a power loss can tear.
    pub needs_tear: bool,
    /// How long the other threads go on while the caller is held, as if the call were slow.
    pub linger: Duration,
    /// It springs only if the servers have not written for this long. The time before it was set counts.
    pub quiet: Duration,
    /// Whether setting it thaws the servers, so that none of their calls slips through.
    pub thaws: bool,
    /// It is set before that.
    pub gate: Gate,
}

/// What becomes of the data that some peers send. Segments without data pass, so connections still form and replies still leave.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) enum Gate {
    #[default]
    Open,
    /// The trap springs only after some has arrived. So all writes that one message causes count once.
    Counts(Vec<IpAddr>),
    /// It is dropped.
    Shut(Vec<IpAddr>),
}

/// Where a trap has frozen a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hit {
    pub side: Side,
    pub point: Point,
    /// Before a call: the one that its caller made last. After a call: the one that has followed it on earlier occasions.
    pub neighbour: Option<Point>,
    #[serde(default, skip_serializing_if = "crate::settings::is_default")]
    pub caller: u16,
}

impl Hit {
    pub(crate) fn site(&self) -> Site {
        Site {
            point: self.point.clone(),
            caller: self.caller,
        }
    }
}

/// What the tracer has seen on a node since [`watch`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Watched {
    /// Each point of its servers, with how often they came to it.
    pub points: Vec<Visited>,
    /// What a power loss could not undo now, in sentences.
    pub unseen: Vec<String>,
    pub uring: Uring,
    /// Whether the tracer has supplied something that tmpfs lacks.
    pub has_emulated: bool,
}

/// Servers get io_uring only if they do not start without it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Uring {
    #[default]
    Unasked,
    Refused,
    Allowed,
}

impl Watched {
    /// All that makes a power loss weaker than a real one, in words.
    pub(crate) fn caveats(&self) -> impl Iterator<Item = String> {
        let uring = match self.uring {
            Uring::Refused => Some("the servers were refused io_uring"),
            Uring::Allowed if !self.has_emulated => {
                Some("the servers did not start without io_uring, and were started again with it")
            }
            Uring::Allowed | Uring::Unasked => None,
        };
        uring
            .map(String::from)
            .into_iter()
            .chain(self.unseen.iter().cloned())
    }
}

/// What a power loss did to the files.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Forgotten {
    /// In a few words: "2 writes to wal and the rename of snapshot.tmp were undone".
    pub words: String,
    /// Whether only a part of some write has stayed, or a later block without an earlier one.
    pub is_torn: bool,
    /// A rename that has stayed without the file's data: "state.new to state".
    pub renamed_unsynced: Option<String>,
    /// A file that has lost what ext4 would have saved, though no manual page promises that.
    pub beyond_ext4: Option<String>,
    /// Why it was weaker than a real one.
    pub untested: Option<String>,
}

/// How much of what was not synced outlasts a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Survival {
    Nothing,
    /// Every creation, rename, removal and truncation, and as little data as ext4 allows.
    Names,
    /// All but the last block of each file's last write, if that spans blocks.
    Torn,
    /// Drawn from this seed. Writes can tear.
    Random(u64),
}

/// Which files are watched, and how they are named.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Scope {
    /// Files and directories that hold no data.
    pub ignored: Vec<String>,
    /// Directories that a reboot empties.
    pub volatile: Vec<String>,
    /// The names of all nodes.
    pub nodes: Vec<String>,
}

/// A request to the tracer.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Order {
    Watch(Scope),
    /// Names directories that other nodes have too, each with whether a server may keep data there. No fault touches them.
    Share(Vec<(String, bool)>),
    /// Traces a process and all that it starts. What a step starts is a server only once the step has ended.
    Follow {
        process: i32,
        is_step: bool,
    },
    Settle,
    AllowUring,
    Report,
    List,
    Arm(Trap),
    OpenGate,
    CountDropped,
    Await(Duration),
    Release {
        fails: bool,
    },
    Cut(Survival),
    /// A cut whose choices follow a real disk.
    #[cfg(test)]
    Imitate(serde_json::Value),
}

/// Watches the servers that start from now on, and forgets all earlier calls. It ends with the agent.
pub(crate) async fn watch(
    node: &Node,
    nodes: &[Node],
    mut ignored: Vec<String>,
) -> Result<(), DbError> {
    let volatile = ["/run", "/dev/shm"].map(String::from).into();
    ignored.push(SERVER.to_owned());
    ignored.extend(["bin", "commands", "run", "server"].map(|own| format!("{HOME}/{own}")));
    let nodes = Vec::from_iter(nodes.iter().map(|node| node.name.to_string()));
    ask::<()>(
        node,
        Order::Watch(Scope {
            ignored,
            volatile,
            nodes,
        }),
    )
    .await?;
    node.remote
        .run(&Command::args(["touch", WATCHING]).as_root())
        .await?;
    // A host that forbids tracing says so now, before a server is blamed for not starting.
    let nothing = Command::args([&format!("{PLACE}/schism"), "agent", "trace-step", "true"]);
    node.remote.run(&nothing.as_root()).await?;
    Ok(())
}

/// Servers start untraced from now on. The agent still takes orders, and reports no calls.
pub(crate) async fn look_away(node: &Node) -> Result<(), DbError> {
    node.remote
        .run(&Command::args(["rm", WATCHING]).as_root())
        .await?;
    Ok(())
}

pub(crate) async fn is_watched(node: &Node) -> Result<bool, DbError> {
    let test = Command::shell(format!("[ ! -e {WATCHING} ] || echo yes")).as_root();
    Ok(!super::poll::run(node, &test).await?.stdout.is_empty())
}

/// A shell command for root: runs the command after it as a server, under the tracer if the node is watched.
pub(crate) fn as_server() -> String {
    launcher("server")
}

/// Runs the script of a step in the same way, as `user` or else as the login user.
pub(crate) fn as_step(script: String, user: Option<&str>) -> Command {
    let step = Command::private_shell(script);
    let traced = format!(
        "user={}; set --; [ \"$user\" = root ] || set -- runuser -u \"$user\" --\n\
         exec {} \"$@\" /bin/sh -c {}",
        user.map_or("${SUDO_USER:-root}".to_owned(), quote),
        launcher("step"),
        quote(&step.to_shell("root")),
    );
    Command::shell(traced).stdin(step.stdin).as_root()
}

fn launcher(kind: &str) -> String {
    format!("$([ ! -e {WATCHING} ] || echo {PLACE}/schism agent trace-{kind})")
}

/// Makes all durable that has been written so far.
pub(crate) async fn settle(node: &Node) -> Result<(), DbError> {
    ask(node, Order::Settle).await
}

pub(crate) async fn allow_uring(node: &Node) -> Result<(), DbError> {
    ask(node, Order::AllowUring).await
}

/// An error means that the tracer is dead.
pub(crate) async fn watched(node: &Node) -> Result<Watched, DbError> {
    ask(node, Order::Report).await
}

/// A file that a server has written.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub path: String,
    /// The same for files of one kind, such as the segments of one log.
    pub kind: String,
    /// Some offsets at which it has data; at least one.
    pub data: Vec<u64>,
}

pub(crate) async fn stored(node: &Node) -> Result<Vec<Stored>, DbError> {
    ask(node, Order::List).await
}

/// Fails if the node is watched and its tracer has died, which ends the servers too.
pub(crate) async fn prove_tracer(node: &Node) -> Result<(), DbError> {
    match is_watched(node).await? {
        true => watched(node).await.map(drop),
        false => Ok(()),
    }
}

/// Replaces any earlier trap.
pub(crate) async fn arm(node: &Node, trap: Trap) -> Result<(), DbError> {
    ask(node, Order::Arm(trap)).await
}

/// Leaves the trap as it is.
pub(crate) async fn open_gate(node: &Node) -> Result<(), DbError> {
    ask(node, Order::OpenGate).await
}

/// How many packets the gate has dropped since it was shut.
pub(crate) async fn dropped(node: &Node) -> Result<u64, DbError> {
    ask(node, Order::CountDropped).await
}

/// Waits until the trap has sprung and all of the node's servers are frozen. After `limit` it removes the trap instead,
/// which ends other such waits too.
pub(crate) async fn sprung(node: &Node, limit: Duration) -> Result<Option<Hit>, DbError> {
    ask(node, Order::Await(limit)).await
}

/// Removes the trap and its gate, and thaws the servers. With `fails`, the call before which they were frozen returns EIO.
pub(crate) async fn release(node: &Node, fails: bool) -> Result<(), DbError> {
    ask(node, Order::Release { fails }).await
}

/// Kills all traced processes at once, waits for their end, undoes what was not synced, and removes what they had in memory.
pub(crate) async fn cut_power(node: &Node, survival: Survival) -> Result<Forgotten, DbError> {
    ask(node, Order::Cut(survival)).await
}

async fn ask<T: DeserializeOwned>(node: &Node, order: Order) -> Result<T, DbError> {
    super::ask_json(node, Request::Files(order)).await
}
