//! The firewall of a container, which its sidecar operates.

use std::net::SocketAddr;
use std::time::Duration;

use super::bare;
use super::{DISCARD, Firewall, Listing, Pending, Table};
use crate::hosts::Node;
use crate::hosts::docker::Container;
use crate::hosts::remote::on_all;
use crate::nemesis::NemesisError;
use crate::nemesis::addresses::Addresses;

pub(super) struct Sidecar<'n> {
    pub node: &'n Node,
    pub container: &'n Container,
    pub fault: &'n str,
}

impl Sidecar<'_> {
    fn ask<'a, T>(
        &'a self,
        work: impl Future<Output = Result<T, String>> + Send + 'a,
    ) -> Pending<'a, T> {
        Box::pin(async move {
            work.await.map_err(|why| NemesisError::Host {
                fault: self.fault.to_owned(),
                cause: format!("on {}, {why}", self.node.name),
            })
        })
    }

    async fn count(&self, table: &str, removes: bool) -> Result<Listing, String> {
        let counters = self.container.count(bare(table), removes).await?;
        Ok(Listing::Sidecar(counters))
    }
}

impl Firewall for Sidecar<'_> {
    fn addresses(&self) -> Pending<'_, Addresses> {
        self.ask(async {
            Ok(Addresses {
                own: self.container.addresses().await?,
                main: self.container.address(),
                control: None,
            })
        })
    }

    fn install<'a>(&'a self, table: Table<'a>) -> Pending<'a, ()> {
        let groups = table.groups.iter().map(|group| {
            // The addresses of containers change, and the fleet follows them.
            let (containers, hosts): (Vec<usize>, Vec<usize>) = group
                .nodes
                .iter()
                .partition(|at| table.cluster.nodes[**at].container().is_some());
            let chain = table.chain(group, &hosts);
            (chain, containers)
        });
        self.ask(self.container.install(bare(table.name), groups.collect()))
    }

    fn list<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        self.ask(self.count(table, false))
    }

    fn remove<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        self.ask(self.count(table, true))
    }

    fn has_route(&self, to: &Node) -> bool {
        !self.container.ways_to(to).is_empty()
    }

    fn probe_port(&self, to: &Node) -> u16 {
        to.container().map_or(to.ssh_port, |_| DISCARD)
    }

    fn probe<'a>(&'a self, others: &[&Node], wait: Duration) -> Pending<'a, Vec<bool>> {
        let ways = Vec::from_iter(others.iter().map(|to| self.container.ways_to(to)));
        self.ask(async move { on_all(&ways, |ways| self.container.reaches(ways, wait)).await })
    }

    fn send_probes<'a>(&'a self, to: &'a Node, packets: u64) -> Pending<'a, ()> {
        self.ask(self.container.send_probes(to, packets))
    }

    fn end_probes<'a>(&'a self, _: &'a str) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn peer_behind_gateway(&self) -> Pending<'_, Option<SocketAddr>> {
        self.ask(self.container.peer_behind_gateway())
    }
}
