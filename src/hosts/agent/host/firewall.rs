//! The agent's tables of nftables. Each ends with its lease, or with the agent.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use crate::hosts::agent::direct::RESETS;
use crate::hosts::docker::sidecar::nftables::Firewall;
use crate::hosts::docker::sidecar::{Chain, Counters, Packets};

#[derive(Default)]
pub(super) struct Tables {
    firewall: Firewall,
    /// The end of each lease, with the table's first chain.
    leases: BTreeMap<String, (Instant, Chain)>,
}

fn of_resets(table: &str) -> String {
    format!("{table}_{RESETS}")
}

impl Tables {
    /// Whether the kernel takes its rules.
    pub(super) fn works(&mut self) -> bool {
        let chain = Chain {
            name: "test".to_owned(),
            priority: 0,
            from: vec![[127, 0, 0, 1].into()],
            packets: Packets::Percent(1),
            only_data: false,
            drops: false,
            resets: false,
        };
        self.install("schism_test", &[chain], Duration::ZERO)
            .and_then(|()| self.remove("schism_test"))
            .is_ok()
    }

    pub(super) fn install(
        &mut self,
        table: &str,
        chains: &[Chain],
        lease: Duration,
    ) -> io::Result<()> {
        let Some(first) = chains.first() else {
            return self.remove(table);
        };
        self.firewall.replace(table, chains)?;
        self.leases
            .insert(table.to_owned(), (Instant::now() + lease, first.clone()));
        Ok(())
    }

    /// The partition holds without it.
    pub(super) fn reset(&mut self, table: &str) {
        if let Some((_, first)) = self
            .leases
            .get(table)
            .filter(|(_, first)| matches!(first.packets, Packets::Except(_)))
        {
            drop(self.firewall.replace(
                &of_resets(table),
                &[Chain {
                    name: RESETS.to_owned(),
                    resets: true,
                    ..first.clone()
                }],
            ));
        }
    }

    pub(super) fn count(&mut self, table: &str) -> io::Result<Option<Counters>> {
        let mut counters = self.firewall.count(table)?;
        counters.extend(self.firewall.count(&of_resets(table))?);
        Ok(self.leases.contains_key(table).then_some(counters))
    }

    pub(super) fn remove(&mut self, table: &str) -> io::Result<()> {
        if self.leases.contains_key(table) {
            self.firewall.replace(&of_resets(table), &[])?;
            self.firewall.replace(table, &[])?;
            self.leases.remove(table);
        }
        Ok(())
    }

    pub(super) fn expire(&mut self) {
        for (table, (end, _)) in self.leases.clone() {
            if end <= Instant::now() {
                drop(self.remove(&table));
            }
        }
    }

    pub(super) fn clear(&mut self) {
        self.firewall.clear();
    }
}

pub(super) fn reaches(to: &SocketAddr, wait: Duration) -> bool {
    TcpStream::connect_timeout(to, wait)
        .err()
        .is_none_or(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}
