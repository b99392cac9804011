//! Gives an application's workers one address that follows the primary, as a managed database does.
//!
//! The agent on each worker's host forwards that address, so the faults between a worker and the database still reach its connections.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::stage::Stage;
use super::{Operator, held};
use crate::hosts::agent::{self, Job};
use crate::hosts::remote::on_all;
use crate::hosts::{DbError, Node};

/// This is `$DB_PRIMARY`.
pub(super) const PRIMARY: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 15_400);
const JOB: &str = "primary";
/// The agent ends with the run, so the lease only has to be longer than that.
const LEASE: Duration = Duration::from_secs(7 * 24 * 3600);
const POLL: Duration = Duration::from_millis(100);

impl Stage {
    /// Whether this node is to have the address. A sharded database has no single primary.
    fn has_workers(&self, node: &Node) -> bool {
        let options = &self.shared.options;
        options.has_primary_address()
            && self.shared.names.shards.members().is_empty()
            && options
                .workers()
                .any(|role| options.carries(&node.name, &role.name))
    }

    /// Whether this node has the address.
    pub(super) fn forwards(&self, node: &Node) -> bool {
        node.agent().is_some() && self.has_workers(node)
    }

    /// Brings the agent to the workers. A host that cannot run it still serves an application that uses the other variables.
    pub(super) async fn offer_primary(&self, nodes: &[Node]) -> Result<(), DbError> {
        let lacks_agent = |node: &&Node| {
            self.has_workers(node) && node.remote.ssh().is_some() && node.agent().is_none()
        };
        for node in nodes.iter().filter(lacks_agent) {
            if let Err(error) = agent::install(node).await {
                tracing::warn!("{} has no $DB_PRIMARY: failed to {error}", node.name);
            }
        }
        self.point_workers(nodes).await
    }

    fn primary(&self) -> Option<usize> {
        self.directory.last().map(|(_, at)| at)
    }

    /// Leads the address to the current primary, and closes the connections to the previous one.
    async fn point_workers(&self, nodes: &[Node]) -> Result<(), DbError> {
        let workers = Vec::from_iter(nodes.iter().filter(|node| self.forwards(node)));
        let primary = &nodes[self.primary().unwrap_or_default()];
        let to = SocketAddr::new(primary.address, self.member(primary).port);
        on_all(&workers, async |node| {
            agent::end(node, JOB).await?;
            agent::start(node, JOB, Job::Forward { from: PRIMARY, to }, LEASE).await
        })
        .await
        .map(drop)
    }
}

impl Operator {
    /// Moves the address whenever the clients are told of another primary.
    pub(super) fn follow_primary(&self, nodes: &[Node]) {
        let (stage, nodes) = (self.stage(), nodes.to_vec());
        if !nodes.iter().any(|node| stage.forwards(node)) {
            return;
        }
        let mut pointed = stage.primary();
        held(&self.watches).spawn(async move {
            loop {
                tokio::time::sleep(POLL).await;
                let primary = stage.primary();
                // After a failure, the next turn tries again.
                if primary != pointed && stage.point_workers(&nodes).await.is_ok() {
                    pointed = primary;
                }
            }
        });
    }
}
