//! The agent: schism's own binary on a host, for what a shell cannot do.
//!
//! `schism agent` reads requests from standard input, a line each, passes them to the host's server, which it
//! starts if need be, and prints the responses. It stays on its SSH session, so a request starts no process.
//! Every job has a lease. The server undoes a job when it
//! is told to, or when the lease ends.

pub(crate) mod direct;
pub(crate) mod files;
#[cfg(target_os = "linux")]
mod host;
pub(crate) mod poll;

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use serde::{Deserialize, Serialize};

#[cfg(target_os = "linux")]
pub(super) use self::host::delay::DelayHere;
use super::footprint::{HOME, as_root};
use super::lab::tools::on_path;
use super::remote::{Command, Exit, RemoteError};
use super::{ClockOrder, DbError, Node, wrong};

/// Has the agent's socket and a link to its binary. It is in memory, because disks may fail.
const PLACE: &str = "/run/schism-agent";
/// Where the hosts of a lab see the binary.
pub(super) const IN_LAB: &str = "/run/lab-agent";
/// Names a `schism` that was built for the hosts.
const VARIABLE: &str = "SCHISM_AGENT";

/// This process's binary, if it is schism and not another user of the library.
static OWN_BINARY: OnceLock<PathBuf> = OnceLock::new();

/// What the agent does for as long as a lease lasts. `find` is a script that sets `pid` to the
/// node's main process; the agent runs it again after a restart.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Job {
    Watch(Watch),
    Delay(Delay),
    Hold(Hold),
    /// Forwards TCP connections, and closes them when it ends.
    Forward {
        from: std::net::SocketAddr,
        to: std::net::SocketAddr,
    },
    /// Notes when these logs grow. Its effect is the [`Sizes`] of each, as JSON.
    Growth(Vec<String>),
    /// Offsets the clocks of the node's processes.
    Clock {
        find: String,
        #[serde(flatten)]
        order: ClockOrder,
    },
    /// Delays each of their system calls that waits for the disk.
    SlowSync {
        find: String,
        by: Duration,
    },
}

/// Milliseconds since 1970, each with the size that a file had then.
pub(crate) type Sizes = Vec<(u64, u64)>;

/// Waits for a new log line that matches a pattern.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Watch {
    pub files: Vec<String>,
    pub pattern: String,
    pub freeze: Option<Freeze>,
}

/// Stops the node with SIGSTOP after that line, so that a fault finds it in that state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Freeze {
    pub find: String,
    pub delay: Duration,
    /// Exists while a pause is in force. The node then stays stopped.
    pub pause_file: String,
}

/// Holds back the frames that a device receives, and sends them back through it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Delay {
    pub device: String,
    pub at_least: Duration,
    /// The longest random delay that is added to that.
    pub up_to: Duration,
    pub again_percent: u64,
    pub overtake_percent: u64,
}

/// Keeps the frames with data that a device receives, until the job ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Hold {
    pub device: String,
    pub pass_bytes: usize,
    /// Whether it cuts one bulk transfer instead: after `pass_bytes` unless that is 0, and at the latest before its last byte.
    pub cuts_transfer: bool,
    /// What comes from these TCP ports is a probe. It does not pass, and is not counted.
    pub probe_ports: Vec<u16>,
}

#[derive(Debug, Serialize, Deserialize)]
enum Request {
    /// Responds when the job is in force. It replaces a job of the same name.
    Start {
        name: String,
        job: Job,
        lease: Duration,
    },
    /// Responds when the job has had an effect, or after `limit`.
    Wait {
        name: String,
        limit: Duration,
    },
    /// Responds when the job is undone.
    End {
        name: String,
    },
    /// Responds with JSON.
    Files(files::Order),
    /// The same.
    Direct(direct::Order),
    Hello,
    /// Undoes all jobs, and exits.
    Quit,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Abilities {
    pub has_nftables: bool,
    pub is_in_lab: bool,
}

impl Node {
    /// None unless the run has an open channel to an agent there. The shell does the work then.
    pub(crate) fn agent(&self) -> Option<Abilities> {
        *self.remote.ssh()?.agent.lock().ok()?
    }

    pub(crate) fn set_agent(&self, abilities: Option<Abilities>) {
        if let Some(Ok(mut known)) = self.remote.ssh().map(|ssh| ssh.agent.lock()) {
            *known = abilities;
        }
    }
}

/// The effect that the job has had so far, in words.
type Response = Result<Option<String>, String>;

/// Runs the agent if the command line asks for it; returns the exit code then.
pub(crate) fn main() -> Option<u8> {
    OWN_BINARY.get_or_init(|| std::env::current_exe().unwrap_or_default());
    #[cfg(target_os = "linux")]
    if std::env::args_os().nth(1)? == "agent" {
        let word = std::env::args().nth(2).unwrap_or_default();
        return super::docker::sidecar::server::main(&word).or_else(|| Some(host::main()));
    }
    None
}

/// Starts a job on a node.
pub(crate) async fn start(
    node: &Node,
    name: &str,
    job: Job,
    lease: Duration,
) -> Result<(), DbError> {
    let name = name.to_owned();
    ask(node, &Request::Start { name, job, lease })
        .await
        .map(drop)
}

/// The effect of a job, in words; none if it has had none within `limit`.
pub(crate) async fn effect(
    node: &Node,
    name: &str,
    limit: Duration,
) -> Result<Option<String>, DbError> {
    ask(
        node,
        &Request::Wait {
            name: name.to_owned(),
            limit,
        },
    )
    .await
}

/// Undoes a job, if there is one; returns its effect.
pub(crate) async fn end(node: &Node, name: &str) -> Result<Option<String>, DbError> {
    ask(
        node,
        &Request::End {
            name: name.to_owned(),
        },
    )
    .await
}

/// Brings the agent to a host, and starts it.
pub(crate) async fn install(node: &Node) -> Result<(), DbError> {
    let path = binary();
    let unusable = |cause: String| DbError::Artefact {
        path: path.clone(),
        cause: format!(
            "it cannot be the agent on {}: {cause}; set {VARIABLE} to a schism built for that host",
            node.name
        ),
    };
    let file = path
        .metadata()
        .map_err(|error| unusable(error.to_string()))?;
    // The hosts of a lab may see this very file.
    let copy = format!("{HOME}/bin/schism-agent");
    let identity = format!(
        "{} {} {} {}",
        file.dev(),
        file.ino(),
        file.size(),
        file.ctime()
    );
    let link = format!(
        "install -d -m 700 {PLACE} || exit\n\
         [ \"$(stat -Lc '%d %i %s %Z' {IN_LAB} 2>/dev/null)\" = '{identity}' ] && [ -x {IN_LAB} ] &&\n\
         exec ln -sf {IN_LAB} {PLACE}/schism\n\
         ln -sf {copy} {PLACE}/schism && echo upload"
    );
    if !as_root(node, link).await?.is_empty() {
        node.remote.upload(&path, &copy, 0o755).await?;
    }
    match send(node, &Request::Hello).await {
        Err(RemoteError::Failed { stderr_tail, .. }) => Err(unusable(stderr_tail)),
        other => {
            let said = other?.map_err(unusable)?;
            node.set_agent(said.and_then(|json| serde_json::from_str(&json).ok()));
            Ok(())
        }
    }
}

pub(crate) fn binary() -> PathBuf {
    let named = std::env::var_os(VARIABLE).map(PathBuf::from);
    named
        .or_else(|| OWN_BINARY.get().cloned())
        .or_else(|| on_path("schism").next())
        .unwrap_or_else(|| "schism".into())
}

async fn ask(node: &Node, request: &Request) -> Result<Option<String>, DbError> {
    let response = match send(node, request).await {
        // The host has restarted.
        Err(RemoteError::Failed {
            exit: Exit::Status(127),
            ..
        }) => {
            install(node).await?;
            send(node, request).await?
        }
        other => other?,
    };
    response.map_err(|cause| wrong("use the agent", &node.name, cause))
}

/// The job of a clock fault. There is one for a node, since a process has one clock.
pub(crate) const CLOCK: &str = "clock";

fn command(request: &impl Serialize) -> Command {
    let line = serde_json::to_string(request).expect("a request is plain data") + "\n";
    Command::args([&format!("{PLACE}/schism"), "agent"])
        .stdin(line)
        .as_root()
}

async fn send(node: &Node, request: &Request) -> Result<Response, RemoteError> {
    let wait = match request {
        Request::Files(files::Order::Await(limit)) => *limit,
        _ => Duration::ZERO,
    };
    let command = command(request).timeout(Command::TIMEOUT + wait);
    let done = match node.remote.ssh() {
        Some(ssh) if node.agent().is_some() => ssh.converse(&command).await,
        _ => node.remote.run(&command).await,
    };
    let printed = done?.stdout;
    Ok(serde_json::from_str(&printed).unwrap_or_else(|_| Err(format!("it responded {printed:?}"))))
}

async fn ask_json<T: serde::de::DeserializeOwned>(
    node: &Node,
    request: Request,
) -> Result<T, DbError> {
    let json = ask(node, &request).await?;
    serde_json::from_str(&json.unwrap_or_default())
        .map_err(|error| wrong("understand the agent", &node.name, error.to_string()))
}
