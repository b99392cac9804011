//! The frequent steps of faults, which the agent takes without starting a process. Other hosts use shell scripts.

use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::hosts::docker::sidecar::Chain;
use crate::hosts::remote::{Command, quote};
use crate::hosts::{DbError, Node};

/// The counter of the packets that got a TCP reset.
pub(crate) const RESETS: &str = "resets";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// Responds with its own, and that of the control node.
    Addresses,
    /// Replaces a table of the firewall, until its lease ends.
    Install {
        table: String,
        chains: Vec<Chain>,
        lease: Duration,
    },
    /// Also resets the TCP connections to the senders of a table's first chain, if the kernel can.
    Reset(String),
    /// Responds with its counters, if the table is there.
    Count { table: String, removes: bool },
    /// Responds with whether each connection is accepted or refused within that time.
    Probe(Vec<SocketAddr>, Duration),
    /// Responds with the start time, the id and the state of each process that has not ended, a line each.
    States(Vec<i32>),
    /// Responds with a proof that the process of this pid file runs.
    Find(String),
    /// Responds with the states of that process, and of the oldest one that listens on this port.
    Discover(String, u16),
    /// Responds with the proof, or with nothing if some of its descendants must be spared.
    Signal {
        pid_file: String,
        pause_file: String,
        signal: Signalling,
    },
    /// Responds with the first line of a file, if there is one.
    FirstLine(String),
    /// See [`disks::copy`](crate::hosts::disks::copy).
    CopyDisk(String),
}

/// What happens to a process and its descendants.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Signalling {
    Kill,
    /// With its lease.
    Pause(Duration),
    Resume,
    /// By the signal of this name. The proof has the ids that should exit.
    Terminate(String),
}

pub(crate) async fn ask<T: serde::de::DeserializeOwned>(
    node: &Node,
    order: Order,
) -> Result<T, DbError> {
    super::ask_json(node, super::Request::Direct(order)).await
}

/// None if the file is missing or empty.
pub(crate) async fn first_line(node: &Node, file: &str) -> Result<Option<String>, DbError> {
    if node.agent().is_some() {
        return ask(node, Order::FirstLine(file.to_owned())).await;
    }
    let script = format!("head -n 1 {} 2>/dev/null || :", quote(file));
    let said = node.remote.run(&Command::shell(script).as_root()).await?;
    Ok(said.stdout.lines().next().map(str::to_owned))
}
