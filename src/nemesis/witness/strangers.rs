//! Hosts that the system file does not name. A partition does not cut a node off from them.

use std::net::SocketAddr;

use super::{Witness, held};
use crate::hosts::sockets::{self, Socket};
use crate::nemesis::addresses;

impl Witness {
    /// The sockets of a node's processes; none where they are not known.
    async fn sockets(&self, node: usize) -> Vec<Socket> {
        let part = self.parts(node)[0];
        if let Some(container) = self.host(part).container() {
            return container.sockets().await.unwrap_or_default();
        }
        let Some(control) = self
            .control(part)
            .filter(|_| self.host(part).is_taken && self.cluster.db.roles().is_some())
        else {
            return Vec::new();
        };
        // Other programs of the host are not the system's.
        let others = self
            .parts(node)
            .into_iter()
            .skip(1)
            .filter_map(|part| self.control(part));
        let finds = [control]
            .into_iter()
            .chain(others)
            .map(|control| control.daemon(self.host(part)).find());
        let processes = String::from_iter(
            finds.map(|find| format!("({find}echo $pid $(children)) 2>/dev/null\n")),
        );
        let said = self
            .run(part, sockets::of(&processes))
            .await
            .unwrap_or_default();
        said.lines().filter_map(sockets::parse).collect()
    }

    /// Records the connections that an isolated node has opened to hosts outside the cluster.
    pub(in crate::nemesis) async fn note_strangers(&self, node: usize) {
        let (part, all) = (self.parts(node)[0], self.sockets(node).await);
        let is_foreign = |peer: &SocketAddr| {
            !peer.ip().is_loopback()
                && self
                    .cluster
                    .nodes
                    .iter()
                    .all(|node| node.address != peer.ip())
        };
        let peers = Vec::from_iter(sockets::outgoing(&all).filter(is_foreign));
        if peers.is_empty() {
            return;
        }
        // Nodes can have further addresses.
        let addresses = addresses::of(&self.cluster, "partition")
            .await
            .unwrap_or_default()
            .concat();
        let mut seen = held(&self.seen);
        for peer in peers
            .into_iter()
            .filter(|peer| !addresses.contains(&peer.ip()))
        {
            let stranger = (self.name(part).to_owned(), peer.to_string());
            if !addresses.is_empty() && !seen.strangers.contains(&stranger) {
                seen.strangers.push(stranger);
            }
        }
    }
}
