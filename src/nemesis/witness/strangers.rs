//! Hosts that the system file does not name. A partition does not cut a node off from them.

use std::net::SocketAddr;

use super::{Witness, held};
use crate::hosts::sockets;
use crate::nemesis::addresses;

impl Witness {
    /// Records the connections that an isolated node has opened to hosts outside the cluster.
    pub(in crate::nemesis) async fn note_strangers(&self, node: usize) {
        let part = self.parts(node)[0];
        // A look starts a dozen processes, and such connections last.
        if std::mem::replace(&mut held(&self.parts[part]).was_isolated, true) {
            return;
        }
        let all = self.observer(part).sockets().await;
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
