//! The reference nodes, in each of their replication modes, as systems under test.
//!
//! `Nodes` installs and operates the nodes over SSH and HTTP, and [`Clients`] opens their clients.
//! [`Simulated`] does both for nodes in memory and in virtual time. Both share the sessions of clients and
//! the decisions of the operator. A client sends one request for each operation: no retries and no
//! redirects.

mod client;
mod clocks;
mod failover;
mod node_states;
mod operator;
mod session;
mod simulated;
mod words;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fixtures::config::{Conflict, Member, Mode, NodeConfig, Replication};

use super::System;
use super::http::http;
use crate::hosts::daemon::{Daemon, Found};
use crate::hosts::footprint::{self, HOME, UNPRIVILEGED};
use crate::hosts::remote::Command;
use crate::hosts::{DbError, Node};
use crate::systems::client::{AnyConnect, Clientele};

pub use super::routing::Directory;
pub use client::Clients;
pub(super) use session::errors;
pub use simulated::{Ended, NETWORK, Simulated};

/// Whether a register keeps all concurrent values, so that a read may return several.
pub(crate) fn has_siblings(mode: &Replication) -> bool {
    match mode {
        Replication::MultiLeader(mode) => mode.conflict == Conflict::Merge,
        Replication::Leaderless(mode) => mode.versions == fixtures::config::Versions::Vector,
        Replication::LeaderFollower(_) | Replication::Raft(_) => false,
    }
}

/// The system on these nodes. `binary` is their program.
pub(crate) fn system(
    mode: Replication,
    nodes: &[Node],
    clientele: Clientele,
    binary: &Path,
    directory: Arc<Directory>,
) -> Result<System, DbError> {
    let kind = ClusterKind::of(&mode, nodes.len());
    let clients = Clients::new(nodes, clientele, Arc::clone(&directory), kind);
    let db = Nodes {
        mode,
        binary: Binary::read(binary)?,
        http: http().build().expect("no setting of it can fail"),
        directory,
        cluster: format!("schism-{}", footprint::nonce()),
    };
    Ok(System {
        db: Arc::new(db),
        clients: AnyConnect(Arc::new(clients)),
    })
}

/// The operations that clients speak where one node orders the writes.
pub(super) const ORDERED: &[&str] = &[
    "read",
    "write",
    "cas",
    "add",
    "remove",
    "read-set",
    "increment",
    "decrement",
    "enqueue",
    "dequeue",
    "drain",
    "send",
    "poll",
    "generate",
    "acquire",
    "release",
    "guarded-write",
    "guarded-read",
    "transfer",
    "txn",
    "scan",
    "insert",
];
/// Those where several nodes take writes and merge them.
pub(super) const MERGED: &[&str] = &[
    "read",
    "write",
    "add",
    "remove",
    "read-set",
    "increment",
    "decrement",
    "generate",
];
pub(crate) const CLIENT_PORT: u16 = 7400;
const PEER_PORT: u16 = 7401;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// A node starts within a tenth of a second; a loaded machine may need far longer.
const START_LIMIT: Duration = Duration::from_secs(10);

/// The nodes of a cluster, as files and processes on hosts.
struct Nodes {
    mode: Replication,
    binary: Binary,
    http: reqwest::Client,
    directory: Arc<Directory>,
    /// The name of the cluster, which no other run has: nodes say it, and turn others away.
    cluster: String,
}

/// How the nodes of a cluster relate, which decides where clients send requests and when all are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterKind {
    /// One leads, the others follow.
    WithLeader,
    /// Equals that in the end hold the same.
    Peers,
    /// Equals each of which holds only a part.
    Sharded,
}

impl ClusterKind {
    /// The kind of a cluster of `nodes` in this mode.
    #[must_use]
    pub fn of(mode: &Replication, nodes: usize) -> Self {
        match mode {
            Replication::LeaderFollower(_) | Replication::Raft(_) => Self::WithLeader,
            Replication::Leaderless(mode) if mode.n < nodes => Self::Sharded,
            Replication::Leaderless(_) | Replication::MultiLeader(_) => Self::Peers,
        }
    }
}

/// The program that is deployed.
#[derive(Clone, Debug)]
struct Binary {
    path: PathBuf,
    /// The directory on a host is named for the contents.
    hash: String,
    machine: u16,
}

impl Nodes {
    /// The switches of the only mode in which an operator promotes.
    fn operated(&self) -> Result<&Mode, String> {
        match &self.mode {
            Replication::LeaderFollower(mode) => Ok(mode),
            other => Err(format!("with {} no node can be promoted", other.name())),
        }
    }

    fn process(&self) -> Daemon {
        Daemon {
            program: format!("{HOME}/bin/{}/schism-node", self.binary.hash),
            args: vec!["--config".into(), format!("{HOME}/node/config.json")],
            directory: format!("{HOME}/node"),
            user: UNPRIVILEGED,
            found: Found::Kept,
        }
    }

    /// Puts the program on the host, unless it is there.
    async fn install(&self, node: &Node) -> Result<(), DbError> {
        self.check_machine(node).await?;
        let program = self.process().program;
        let uploaded = node.remote.upload(&self.binary.path, &program, 0o755);
        Ok(uploaded.await?)
    }

    async fn check_machine(&self, node: &Node) -> Result<(), DbError> {
        let command = Command::args(["uname", "-m"]).timeout(COMMAND_TIMEOUT);
        let machine = node.remote.run(&command).await?.stdout.trim().to_owned();
        match elf_machine(&machine) {
            Some(number) if number != self.binary.machine => Err(DbError::Artefact {
                path: self.binary.path.clone(),
                cause: format!(
                    "it is built for another machine than {}, which is {machine}; build \
                     schism-node there, or for that target, and name it with --node-binary",
                    node.name
                ),
            }),
            _ => Ok(()),
        }
    }

    async fn configure(&self, node: &Node, all: &[Node]) -> Result<(), DbError> {
        let members = all.iter().map(|node| Member {
            name: node.name.to_string(),
            client_address: SocketAddr::new(node.address, CLIENT_PORT),
            peer_address: SocketAddr::new(node.address, PEER_PORT),
        });
        let config = NodeConfig {
            name: node.name.to_string(),
            cluster: self.cluster.clone(),
            nodes: members.collect(),
            initial_leader: all[0].name.to_string(),
            data_dir: format!("{HOME}/node/data").into(),
            mode: self.mode.clone(),
        };
        let text = serde_json::to_vec_pretty(&config).expect("a configuration has a form in JSON");
        let daemon = self.process();
        daemon.put(node, &daemon.args[1], text).await
    }
}

impl Binary {
    fn read(path: &Path) -> Result<Self, DbError> {
        use sha2::{Digest, Sha256};
        let wrong = |cause: String| DbError::Artefact {
            path: path.to_owned(),
            cause,
        };
        let bytes = std::fs::read(path).map_err(|error| {
            wrong(format!(
                "{error}; name a build of schism with --node-binary"
            ))
        })?;
        if bytes.len() < 20 || !bytes.starts_with(b"\x7fELF") {
            return Err(wrong(
                "it is not a program for Linux; name a Linux build of schism with --node-binary"
                    .into(),
            ));
        }
        let machine = u16::from_le_bytes([bytes[18], bytes[19]]);
        let hash = hex::encode(&Sha256::digest(&bytes)[..8]);
        Ok(Self {
            path: path.to_owned(),
            hash,
            machine,
        })
    }
}

/// The number by which ELF files call a machine that `uname -m` names.
fn elf_machine(name: &str) -> Option<u16> {
    match name {
        "x86_64" => Some(62),
        "aarch64" => Some(183),
        "riscv64" => Some(243),
        "i386" | "i686" => Some(3),
        "armv7l" => Some(40),
        "ppc64le" => Some(21),
        "s390x" => Some(22),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_not_a_node_program() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
        let error = Binary::read(&path).unwrap_err().to_string();
        assert!(error.contains("not a program for Linux"), "{error}");
        let error = Binary::read(Path::new("missing-node"))
            .unwrap_err()
            .to_string();
        assert!(error.contains("--node-binary"), "{error}");
    }
}
