//! The firewall of a host, which its agent operates.

use std::net::SocketAddr;
use std::time::Duration;

use super::shell::Shell;
use super::{DISCARD, Firewall, Listing, Pending, Table, bare};
use crate::hosts::Node;
use crate::hosts::agent::direct::{self, Order};
use crate::nemesis::NemesisError;
use crate::nemesis::addresses::Addresses;

pub(super) struct Agent<'n>(pub Shell<'n>);

impl Agent<'_> {
    fn ask<'a, T: serde::de::DeserializeOwned>(&'a self, order: Order) -> Pending<'a, T> {
        Box::pin(async move {
            direct::ask(self.0.node, order)
                .await
                .map_err(|error| NemesisError::Host {
                    fault: self.0.fault.to_owned(),
                    cause: format!("failed to {error}"),
                })
        })
    }

    fn count<'a>(&'a self, table: &'a str, removes: bool) -> Pending<'a, Listing> {
        Box::pin(async move {
            self.ask(Order::Count {
                table: bare(table).to_owned(),
                removes,
            })
            .await
            .map(Listing::Sidecar)
        })
    }

    /// There no other firewall drops a probe, and it arrives at once.
    fn is_in_lab(&self) -> bool {
        self.0.node.agent().is_some_and(|can| can.is_in_lab)
    }
}

impl Firewall for Agent<'_> {
    fn addresses(&self) -> Pending<'_, Addresses> {
        Box::pin(async {
            let (own, control) = self.ask(Order::Addresses).await?;
            Ok(Addresses {
                main: self.0.node.address,
                own,
                control,
            })
        })
    }

    fn install<'a>(&'a self, table: Table<'a>) -> Pending<'a, ()> {
        let chains = table
            .groups
            .iter()
            .map(|group| table.chain(group, &group.nodes));
        self.ask(Order::Install {
            table: bare(table.name).to_owned(),
            chains: chains.collect(),
            lease: table.limit,
        })
    }

    fn list<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        self.count(table, false)
    }

    fn reset<'a>(&'a self, table: &'a str) -> Pending<'a, ()> {
        self.ask(Order::Reset(bare(table).to_owned()))
    }

    fn remove<'a>(&'a self, table: &'a str) -> Pending<'a, Listing> {
        self.count(table, true)
    }

    /// sshd forks for each connection.
    fn probe_port(&self, to: &Node) -> u16 {
        if self.is_in_lab() {
            DISCARD
        } else {
            to.ssh_port
        }
    }

    fn probe<'a>(&'a self, others: &[&Node], wait: Duration) -> Pending<'a, Vec<bool>> {
        let all = others
            .iter()
            .map(|to| SocketAddr::new(to.address, self.probe_port(to)));
        let is_near = self.is_in_lab() && !self.0.node.vars.contains_key(crate::hosts::REGION);
        self.ask(Order::Probe(
            all.collect(),
            if is_near { wait / 10 } else { wait },
        ))
    }

    fn send_probes<'a>(&'a self, to: &'a Node, packets: u64) -> Pending<'a, ()> {
        self.0.send_probes(to, packets)
    }

    fn end_probes<'a>(&'a self, table: &'a str) -> Pending<'a, ()> {
        self.0.end_probes(table)
    }
}
