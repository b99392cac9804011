//! The hosts of a run, and the interface of a system that runs on them.

pub(crate) mod agent;
mod ansible;
pub(crate) mod attached;
pub mod connect;
pub mod containers;
pub(crate) mod control;
pub mod daemon;
pub(crate) mod disks;
pub(crate) mod docker;
pub mod doctor;
pub(crate) mod durability;
pub(crate) mod facts;
pub(crate) mod fatal;
pub mod footprint;
pub mod heal;
pub(crate) mod health;
pub mod image;
pub mod inventory;
pub mod lab;
pub(crate) mod local;
pub(crate) mod oci;
pub(crate) mod pods;
pub(crate) mod procedures;

pub mod remote;
pub(crate) mod roles;
pub(crate) mod scripts;
pub(crate) mod shortage;
pub(crate) mod sockets;
pub(crate) mod uncaught;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use checkers::history::Value;
use serde::{Deserialize, Serialize};

use crate::hosts::daemon::Daemon;
use crate::hosts::remote::{Remote, RemoteError};

/// The variable of a lab's host that names its region.
pub(crate) const REGION: &str = "region";

/// One host.
#[derive(Clone)]
pub struct Node {
    /// Its name in reports.
    pub name: Arc<str>,
    /// Where the other nodes and the clients reach it.
    pub address: IpAddr,
    /// Where something always listens, for probes of the network: its SSH server, or in a container
    /// the system itself.
    pub ssh_port: u16,
    /// How the control process reaches it.
    pub remote: Arc<dyn Remote>,
    /// Runs the commands that see and change its network: for a container that is another one.
    pub network: Arc<dyn Remote>,
    /// Whether it can be taken for a run, as hosts that are reached over SSH can.
    pub is_taken: bool,
    /// The container of Docker that it is.
    pub docker: Option<String>,
    /// Where it takes clients, if that differs from the other nodes.
    pub service_port: Option<u16>,
    /// Where the lab that it belongs to can cut its power.
    pub keeper: Option<PathBuf>,
    /// What its inventory says of it, for the steps of a system of the user's own.
    pub vars: BTreeMap<String, String>,
}

impl Node {
    /// One that is reached in one way, for everything.
    #[must_use]
    pub fn new(name: &str, address: IpAddr, remote: Arc<dyn Remote>) -> Self {
        Self {
            name: name.into(),
            address,
            ssh_port: 22,
            network: Arc::clone(&remote),
            remote,
            is_taken: true,
            docker: None,
            service_port: None,
            keeper: None,
            vars: BTreeMap::new(),
        }
    }

    /// Its container, once a run has it.
    pub(crate) fn container(&self) -> Option<&docker::Container> {
        self.remote.container()
    }
}

/// A file for the run's directory: its path there, and what it holds.
pub type Kept = (String, Vec<u8>);

/// All hosts, and the system on them.
pub struct Cluster {
    /// The hosts, in the order of the plan.
    pub nodes: Vec<Node>,
    /// How the system is installed and operated.
    pub db: Arc<dyn Db>,
}

/// Why a system did not do what it was asked. Continues "failed to …".
#[derive(Debug, thiserror::Error)]
pub enum DbError {
    /// The host did not do it.
    #[error(transparent)]
    Remote(#[from] RemoteError),
    /// The system is there, but not as it should be.
    #[error("{doing} on {node}: {cause}")]
    System {
        /// What was tried.
        doing: String,
        /// On which node; several are named together.
        node: String,
        /// What was seen instead, and what to try.
        cause: String,
    },
    /// A file of ours is missing or wrong.
    #[error("use {path}: {cause}")]
    Artefact {
        /// The file.
        path: PathBuf,
        /// What is wrong with it, and what to do.
        cause: String,
    },
}

/// Locks a mutex, even if another thread has panicked while it held it.
pub(crate) fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An error of a system, in words.
pub(crate) fn wrong(doing: &str, node: &str, cause: impl Into<String>) -> DbError {
    DbError::System {
        doing: doing.to_owned(),
        node: node.to_owned(),
        cause: cause.into(),
    }
}

/// A boxed future, so that [`Db`] can be a trait object.
pub type Job<'a, T> = Pin<Box<dyn Future<Output = Result<T, DbError>> + Send + 'a>>;

/// How a system is installed, started and observed. Optional abilities return none by default, and
/// faults that need them are refused.
pub trait Db: Send + Sync {
    /// The ports that it listens on. Only the nodes and the control machine can connect to them.
    fn ports(&self) -> &[u16];

    /// Whether the hosts are taken for the run, as far as they can be. That needs root there.
    fn takes_hosts(&self) -> bool {
        true
    }

    /// What must work on this machine before any host is touched.
    fn begin<'a>(&'a self) -> Job<'a, ()> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Removes what an earlier run left that schism does not find by itself. Afterwards nothing
    /// listens on the system's ports.
    fn wipe<'a>(&'a self, _node: &'a Node) -> Job<'a, ()> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Installs, configures and starts the system on one node, where nothing is left of an earlier
    /// run.
    fn setup<'a>(&'a self, node: &'a Node, all: &'a [Node]) -> Job<'a, ()>;

    /// Waits until the cluster is formed, and checks that it is empty.
    fn await_ready<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, ()>;

    /// Waits, after all faults are healed, until the nodes are equal again; returns whether they
    /// came to be within the limit, and what each said last. The audit itself compares a system that has steps.
    fn await_equal<'a>(&'a self, _nodes: &'a [Node], _limit: Duration) -> Job<'a, Equal> {
        Box::pin(async { Ok(Equal::default()) })
    }

    /// The log files of a node, for the run's directory.
    fn log_files(&self, node: &Node) -> Vec<String>;

    /// Removes what a run leaves in the system and on this machine; what is to be kept of it. There
    /// are no nodes where the run could not have them.
    fn end<'a>(&'a self, _nodes: &'a [Node]) -> Job<'a, Vec<Kept>> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    /// Which version of the system was found on the hosts, once it is set up.
    fn version(&self) -> Option<String> {
        None
    }

    /// Killing, starting, pausing and resuming, where the system can.
    fn processes(&self) -> Option<&dyn Processes> {
        None
    }

    /// What each node that answers says of itself, by name: a map with its `role` and `epoch`,
    /// where nodes have such; none where they have not.
    fn statuses<'a>(&'a self, _nodes: &'a [Node]) -> Option<Job<'a, Value>> {
        None
    }

    /// The parts of the nodes' states that checkers read, once the run is over.
    fn node_states<'a>(&'a self, _nodes: &'a [Node]) -> Job<'a, Vec<NodeState>> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    /// Whether a node whose disk took no write once must be started again.
    fn gives_up_at_disk_errors(&self) -> bool {
        false
    }

    /// Steps at which its processes can be made to fail, where the system has such.
    fn steps(&self) -> Option<&dyn Steps> {
        None
    }

    /// Clocks of its own that can go wrong, where the system has such.
    fn clocks(&self) -> Option<&dyn Clocks> {
        None
    }

    /// Nodes that leave and join, where the system can do that.
    fn members(&self) -> Option<&dyn Members> {
        None
    }

    #[doc(hidden)]
    fn attached(&self) -> Option<&dyn attached::Attached> {
        None
    }

    #[doc(hidden)]
    fn durability(&self) -> Option<durability::Durability> {
        None
    }

    #[doc(hidden)]
    fn roles(&self) -> Option<&dyn roles::Roles> {
        None
    }

    /// Leaders and promotion, where the system has them.
    fn leaders(&self) -> Option<&dyn Leaders> {
        None
    }
}

/// Part of the state of a node, recorded as an operation so that checkers can read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeState {
    /// The node that keeps it.
    pub node: Arc<str>,
    /// The operation: `node-log` or `resolve`.
    pub f: &'static str,
    /// Of what.
    pub key: Value,
    /// What went in.
    pub argument: Value,
    /// What came out.
    pub result: Value,
}

/// Whether the nodes came to agree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Equal {
    /// Whether they did, within the limit.
    pub reached: bool,
    /// Whether anything showed that: some systems can only be asked whether they answer.
    pub is_compared: bool,
    /// What each node said last, for the report.
    pub states: Vec<(String, Value)>,
}

/// Options of a system with their values.
pub type Chosen = BTreeMap<Arc<str>, Value>;

/// What can be done to a system's process on a node. Each proves itself before it answers, and
/// the answer is the proof, in words.
pub trait Processes: Send + Sync {
    /// The process on a node.
    fn daemon(&self, node: &Node) -> Daemon;

    /// Finds it, without doing anything to it.
    fn find<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { self.daemon(node).identify(node).await })
    }

    /// The signal that shuts it down, without `SIG`.
    #[doc(hidden)]
    fn stop_signal(&self) -> &'static str {
        "TERM"
    }

    /// Has it start with other options of the system from now on.
    fn change_options(&self, _node: &Node, _options: &Chosen) {}

    /// Starts it again and waits until it answers.
    fn start<'a>(&'a self, node: &'a Node) -> Job<'a, String>;

    /// Waits once more until it answers, after other faults kept [`start`](Self::start) from seeing that.
    fn await_start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        self.find(node)
    }

    /// Kills it with SIGKILL.
    fn kill<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { self.daemon(node).kill(node).await })
    }

    /// Stops it with SIGSTOP. Its host continues it after `limit` if nothing else does.
    fn pause<'a>(&'a self, node: &'a Node, limit: Duration) -> Job<'a, String> {
        Box::pin(async move { self.daemon(node).pause(node, limit).await })
    }

    /// Continues it with SIGCONT.
    fn resume<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { self.daemon(node).resume(node).await })
    }
}

/// What happens to a process at a step of its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It is killed.
    Kill,
    /// It is stopped.
    Stop,
}

/// Making processes fail at a step of their protocol.
pub trait Steps: Send + Sync {
    /// Has the first of these nodes fail that comes to the step, and takes the order back from
    /// the others; answers which failed, by position, and the proof in words. None failed if
    /// no node came there within `limit`. One that stopped is continued by its host after as long.
    fn fail_at<'a>(
        &'a self,
        nodes: &'a [Node],
        chosen: &'a [usize],
        step: &'a str,
        action: Failure,
        limit: Duration,
    ) -> Job<'a, (Vec<usize>, String)>;
}

/// Changing which nodes belong to the group.
pub trait Members: Send + Sync {
    /// Takes a node out, ends its process, and removes all that it has.
    fn leave<'a>(&'a self, nodes: &'a [Node], leaves: usize) -> Job<'a, String>;

    /// Has a node that has nothing join, and waits until it answers.
    fn join<'a>(&'a self, nodes: &'a [Node], joins: usize) -> Job<'a, String>;
}

/// Making the clocks of a system's process go wrong.
pub trait Clocks: Send + Sync {
    /// Has the clocks of the process on a node go wrong, or sets them right, and proves that the process reads them.
    /// They are right again after `lasts` if nothing else sets them.
    fn set<'a>(&'a self, node: &'a Node, order: ClockOrder, lasts: Duration) -> Job<'a, ()>;

    /// What the process takes for the time, where it can be asked.
    fn show<'a>(&'a self, node: &'a Node) -> Option<Job<'a, Shown>>;
}

/// How clocks are to go wrong from now on; zeros set them right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockOrder {
    /// The wall clock is ahead of the right time by so many milliseconds.
    pub ahead_ms: i64,
    /// All clocks run faster by so many percent.
    pub rate_percent: i64,
    /// The wall clock is ahead and right by turns, each for so many milliseconds, if this is not zero.
    pub strobe_ms: u64,
}

impl ClockOrder {
    /// Returns how many milliseconds the wall clock is ahead when the order has lasted so long.
    pub(crate) fn ahead_after(self, lasted: Duration) -> i64 {
        let ms = u64::try_from(lasted.as_millis()).unwrap_or_default();
        match ms.checked_div(self.strobe_ms) {
            Some(turn) if turn % 2 == 1 => 0,
            _ => self.ahead_ms + ms.cast_signed() * self.rate_percent / 100,
        }
    }
}

/// What the clocks of a process show, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Shown {
    /// Since 1970.
    pub wall_ns: i128,
    /// Since any time.
    pub monotonic_ns: i128,
}

/// What can be found out about leadership, and done about it.
pub trait Leaders: Send + Sync {
    /// The node that leads with the highest epoch, by position, among those that answer.
    fn leader<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<usize>>;

    /// Makes one of the `reachable` nodes lead, as an operator on their side of the network
    /// would; the answer names the node, and the log positions that decided. Refused by
    /// systems whose nodes choose their leader themselves.
    fn promote<'a>(&'a self, _nodes: &'a [Node], _reachable: &'a [usize]) -> Job<'a, Value> {
        let cause = "its nodes choose their leader themselves";
        let refused = wrong("promote a node", "the cluster", cause);
        Box::pin(std::future::ready(Err(refused)))
    }
}
