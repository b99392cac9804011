//! A container as the survey sees it, on an engine or in a lab.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::RESPONSE;
use crate::hosts::docker::engine::{self, Inspected};
use crate::hosts::docker::{Container, project, settings};
use crate::hosts::footprint::DATA;
use crate::hosts::oci::ROOT;
use crate::hosts::oci::launch::Launch;
use crate::hosts::remote::Command;
use crate::hosts::sockets::{self, Socket};

pub(in super::super) enum Surveyed<'a> {
    Engine(&'a Container),
    Lab {
        launch: &'a Launch<'a>,
        settings: BTreeMap<String, String>,
    },
}

impl<'a> Surveyed<'a> {
    pub(in super::super) async fn in_lab(launch: &'a Launch<'a>) -> Self {
        Self::Lab {
            launch,
            settings: settings::learn_in_lab(launch).await,
        }
    }

    /// With `must_start`, an error if it has failed.
    pub(super) async fn state(&self, must_start: bool) -> Result<Inspected, String> {
        match self {
            Self::Engine(container) => {
                let state = container.inspect().await?;
                project::failure(&state)
                    .filter(|_| must_start)
                    .map_or(Ok(state), Err)
            }
            Self::Lab { launch, .. } => match launch.status().await? {
                Some(status @ 1..) => Err(launch
                    .failure(&format!("failed with exit status {status}"))
                    .await),
                status => Ok(Inspected::in_lab(&launch.container, status.is_some())),
            },
        }
    }

    pub(super) async fn sockets(&self) -> Result<Vec<Socket>, String> {
        match self {
            Self::Engine(container) => container.sockets().await,
            Self::Lab { launch, .. } => {
                let table = launch.run(Command::shell("cat /proc/net/tcp*")).await?;
                // That is the host's sshd.
                Ok(table
                    .lines()
                    .filter_map(sockets::parse)
                    .filter(|socket| socket.local.port() != 22)
                    .collect())
            }
        }
    }

    /// The names of its processes, or none if they cannot be listed.
    pub(super) async fn programs(&self) -> Vec<String> {
        let table = match self {
            Self::Engine(container) => match container.inspect().await {
                Ok(state) => engine::call(&["top", state.name(), "-o", "pid,comm"]),
                Err(why) => Err(why),
            },
            Self::Lab { launch, .. } => {
                let root = format!("{DATA}/{}{ROOT}", launch.label);
                let list = format!(
                    "echo; for one in /proc/[0-9]*; do [ ! $one/root -ef {root} ] || cat $one/comm; done; :"
                );
                launch.run(Command::shell(list)).await
            }
        };
        let table = table.unwrap_or_default();
        let rows = table.lines().skip(1);
        rows.filter_map(|row| Some(row.split_whitespace().last()?.to_owned()))
            .collect()
    }

    /// What it responds at once.
    pub(super) async fn exchange(&self, port: u16, bytes: &[u8]) -> Option<Vec<u8>> {
        if let Self::Engine(container) = self {
            return Some(
                container
                    .connect(port)
                    .await
                    .ok()?
                    .exchange(bytes, RESPONSE)
                    .await,
            );
        }
        let (mut stream, mut response) = (
            TcpStream::connect(self.endpoint(port).await?).await.ok()?,
            Vec::with_capacity(1 << 14),
        );
        stream.write_all(bytes).await.ok()?;
        drop(tokio::time::timeout(RESPONSE, stream.read_buf(&mut response)).await);
        Some(response)
    }

    /// Where a client reaches that port.
    pub(super) async fn endpoint(&self, port: u16) -> Option<SocketAddr> {
        match self {
            Self::Engine(container) => container.open_relay(port).await.ok(),
            Self::Lab { launch, .. } => Some((launch.node.address, port).into()),
        }
    }

    pub(super) fn names(&self) -> Vec<String> {
        match self {
            Self::Engine(container) => container.names(),
            Self::Lab { launch, .. } => [
                &launch.container.names[..],
                &[launch.node.address.to_string()],
            ]
            .concat(),
        }
    }

    pub(in super::super) fn setting(&self, name: &str) -> Option<String> {
        match self {
            Self::Engine(container) => container.setting(name),
            Self::Lab { settings, .. } => settings.get(name).cloned(),
        }
    }

    pub(super) fn last_words(&self) -> String {
        match self {
            Self::Engine(container) => container.last_words(),
            Self::Lab { .. } => String::new(),
        }
    }
}
