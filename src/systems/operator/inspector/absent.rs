//! Tries a command without its server. Whatever succeeds then shows nothing.

use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::{TcpListener, TcpSocket};

use super::reply::Reply;
use super::{FIRST, Inspector};
use crate::hosts::remote::quote;
use crate::systems::operator::stage::variable;

fn names(command: &str, variable: &str) -> bool {
    command
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .any(|word| word == variable)
}

impl Inspector {
    /// Runs a command against a port that refuses connections.
    pub(super) async fn without_server(&self, command: &str) -> Option<Reply> {
        let closed = TcpSocket::new_v4().ok()?;
        closed
            .bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))
            .ok()?;
        self.run_against(command, closed.local_addr().ok()?.port())
            .await
    }

    /// Whether a command asks the server, and not just a file. A script shows that only by connecting.
    pub(super) async fn asks_server(&self, command: &str) -> bool {
        let connects = async {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.ok()?;
            let port = listener.local_addr().ok()?.port();
            tokio::select! {
                biased;
                link = listener.accept() => link.ok(),
                _ = self.run_against(command, port) => None,
            }
        };
        names(command, "ADDRESS") || names(command, "ADDRESSES") || connects.await.is_some()
    }

    /// Each variable that names a node leads to this port instead.
    async fn run_against(&self, command: &str, port: u16) -> Option<Reply> {
        // A command with a port of its own must not reach a server of this machine. A lab has its own loopback.
        let is_in_lab = self
            .directory
            .notebook
            .opening()
            .is_some_and(|run| run.is_in_lab);
        let host = match is_in_lab || command.contains("$PORT") || command.contains("${PORT") {
            true => "127.0.0.1",
            false => "no..server",
        };
        let mut text = format!(
            "export ADDRESS={host} ADDRESSES={host} PORT={port} ENDPOINTS=127.0.0.1:{port}"
        );
        // Other roles have other ports.
        let host = if is_in_lab { host } else { "no..server" };
        for role in self
            .stage
            .shared
            .roles
            .iter()
            .filter(|role| !role.name.is_empty())
        {
            let role = variable(&role.name);
            text += &format!(" {role}_ADDRESSES={host} {role}_ENDPOINTS=127.0.0.1:{port}");
            text.extend(
                (1..=self.nodes.len()).map(|number| format!(" {role}_ADDRESS_{number}={host}")),
            );
        }
        let text = format!("{text}; eval {}", quote(command));
        self.run(&text, 0, true, FIRST / 5).await.ok()
    }
}
