//! The network of a container, as its sidecar sees and changes it.
//!
//! An attached container loses its network namespace when it ends. It then gets a new sidecar, and all rules of the
//! cluster are installed again with the addresses of that time.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::Container;
use super::sidecar::{Chain, Counters, Request, Sidecar, Stream};
use crate::hosts::remote::ask_all;
use crate::hosts::sockets::{self, Socket};
use crate::hosts::{Node, held};

/// The discard port. A kernel that refuses a connection there has received it.
const PROBE_PORT: u16 = 9;

/// A chain whose senders are also these containers, by the position of their nodes.
pub(crate) type Group = (Chain, Vec<usize>);

pub(super) struct Table {
    groups: Vec<Group>,
    /// What it counted before it was installed again.
    earlier: Counters,
}

fn add(sum: &mut Counters, more: Counters) {
    more.into_iter()
        .for_each(|(chain, packets)| *sum.entry(chain).or_default() += packets);
}

impl Container {
    pub(super) fn peer(&self, at: usize) -> Self {
        Self { at, ..self.clone() }
    }

    /// Whether it has a network namespace now.
    fn is_present(&self) -> bool {
        self.member().holder.is_some() || *self.member().is_up.borrow()
    }

    /// It starts when it is first needed.
    async fn sidecar(&self) -> Result<Arc<Sidecar>, String> {
        let member = self.member();
        let mut sidecar = member.sidecar.lock().await;
        if let Some(sidecar) = &*sidecar {
            return Ok(Arc::clone(sidecar));
        }
        if !held(&member.network).has_own_network() {
            return Err(format!(
                "the container {} shares its network namespace, which schism leaves alone; put it on a network",
                member.name
            ));
        }
        let started = match &member.holder {
            Some(holder) => Sidecar::within(holder).await,
            None if self.is_present() => Sidecar::beside(&member.name).await,
            None => Err("its container is down".to_owned()),
        };
        Ok(Arc::clone(sidecar.insert(Arc::new(started?))))
    }

    /// All its addresses, also floating ones. Of one that is down, the last that no other has taken.
    pub(crate) async fn addresses(&self) -> Result<Vec<IpAddr>, String> {
        if self.is_present() {
            let seen: Vec<IpAddr> = self.sidecar().await?.ask(&Request::Addresses).await?;
            match seen.is_empty() {
                false => self.note_addresses(seen),
                // It has crashed, and the engine may have restarted it.
                true => {
                    self.leave_network().await;
                    self.join_network().await?;
                }
            }
        }
        Ok(held(&self.member().addresses).clone())
    }

    fn note_addresses(&self, own: Vec<IpAddr>) {
        for at in self
            .fleet
            .members
            .keys()
            .filter(|at| !self.peer(**at).is_present())
        {
            held(&self.fleet.members[at].addresses).retain(|address| !own.contains(address));
        }
        *held(&self.member().addresses) = own;
    }

    /// An attached container has ended.
    pub(super) async fn leave_network(&self) {
        if self.member().holder.is_some() {
            return;
        }
        let mut tables = self.fleet.tables.lock().await;
        let Some(sidecar) = self.member().sidecar.lock().await.take() else {
            return;
        };
        for ((_, name), table) in tables.iter_mut().filter(|((at, _), _)| *at == self.at) {
            add(
                &mut table.earlier,
                sidecar
                    .ask(&Request::Count(name.clone()))
                    .await
                    .unwrap_or_default(),
            );
        }
        tokio::spawn(async move { sidecar.end().await });
    }

    /// An attached container has started.
    pub(super) async fn join_network(&self) -> Result<(), String> {
        let member = self.member();
        if member.holder.is_some() {
            return Ok(());
        }
        let now = self.inspect().await?;
        if !now.is_up() {
            member.is_up.send_replace(false);
            return Ok(());
        }
        self.note_addresses(now.ips().collect());
        *held(&member.network) = now;
        let mut tables = self.fleet.tables.lock().await;
        // Its peers come first, since they have their sidecars.
        let mut all = Vec::from_iter(tables.iter_mut());
        all.sort_by_key(|((at, _), _)| *at == self.at);
        for ((at, name), table) in all {
            let replaced = self.peer(*at).apply(name, &table.groups).await?;
            add(&mut table.earlier, replaced);
        }
        drop(tables);
        // The next partition must not wait for it.
        if self.fleet.members.values().any(|other| {
            other
                .sidecar
                .try_lock()
                .is_ok_and(|sidecar| sidecar.is_some())
        }) {
            self.sidecar().await?;
        }
        Ok(())
    }

    /// Returns the counters of the table that it replaces.
    async fn apply(&self, table: &str, groups: &[Group]) -> Result<Counters, String> {
        if !self.is_present() {
            return Ok(Counters::new());
        }
        let chains = groups.iter().map(|(chain, containers)| {
            let mut chain = chain.clone();
            chain.from.extend(
                containers
                    .iter()
                    .flat_map(|at| held(&self.fleet.members[at].addresses).clone()),
            );
            chain
        });
        self.sidecar()
            .await?
            .ask(&Request::Install(table.to_owned(), chains.collect()))
            .await
    }

    /// Installs a table of rules. It lasts until it is removed, or schism ends.
    pub(crate) async fn install(&self, table: &str, groups: Vec<Group>) -> Result<(), String> {
        let mut tables = self.fleet.tables.lock().await;
        let key = (self.at, table.to_owned());
        tables.insert(
            key.clone(),
            Table {
                groups,
                earlier: Counters::new(),
            },
        );
        self.apply(table, &tables[&key].groups).await.map(drop)
    }

    /// The counters of a table; none if it is not installed. It `removes` the table after that.
    pub(crate) async fn count(
        &self,
        table: &str,
        removes: bool,
    ) -> Result<Option<Counters>, String> {
        let (mut tables, key) = (self.fleet.tables.lock().await, (self.at, table.to_owned()));
        let Some(mut counters) = tables.get(&key).map(|table| table.earlier.clone()) else {
            return Ok(None);
        };
        if removes {
            tables.remove(&key);
        }
        let sidecar = self.member().sidecar.lock().await.clone();
        if let Some(sidecar) = sidecar {
            let request = if removes {
                Request::Install(key.1, Vec::new())
            } else {
                Request::Count(key.1)
            };
            add(&mut counters, sidecar.ask(&request).await?);
        }
        Ok(Some(counters))
    }

    /// Where it can probe another node: on each network that both have now.
    pub(crate) fn ways_to(&self, node: &Node) -> Vec<SocketAddr> {
        let Some(other) = node.container() else {
            return Vec::from_iter(
                self.is_present()
                    .then_some((node.address, node.ssh_port).into()),
            );
        };
        let (own, theirs) = (
            held(&self.member().network).clone(),
            held(&other.member().network).clone(),
        );
        let shared = BTreeMap::from_iter(own.addresses());
        let ways = theirs.addresses().into_iter().filter(|(network, _)| {
            shared.contains_key(network) && self.is_present() && other.is_present()
        });
        Vec::from_iter(ways.map(|(_, address)| (address, PROBE_PORT).into()))
    }

    /// Whether a connection gets a response on any of these ways.
    pub(crate) async fn reaches(
        &self,
        ways: &[SocketAddr],
        wait: Duration,
    ) -> Result<bool, String> {
        let sidecar = self.sidecar().await?;
        let reached = ask_all(ways, async |to| {
            sidecar.ask::<bool>(&Request::Probe(*to, wait)).await
        })
        .await;
        Ok(reached
            .into_iter()
            .collect::<Result<Vec<_>, _>>()?
            .contains(&true))
    }

    /// Sends datagrams to the discard port of another node, if it can reach that.
    pub(crate) async fn send_probes(&self, node: &Node, packets: u64) -> Result<(), String> {
        match self.ways_to(node).first() {
            Some(way) => {
                self.sidecar()
                    .await?
                    .ask(&Request::Send((way.ip(), PROBE_PORT).into(), packets))
                    .await
            }
            None => Ok(()),
        }
    }

    pub(crate) async fn sockets(&self) -> Result<Vec<Socket>, String> {
        let table: String = self.sidecar().await?.ask(&Request::Sockets).await?;
        Ok(table.lines().filter_map(sockets::parse).collect())
    }

    /// The peer of a connection that it has opened through a gateway or a published port.
    pub(crate) async fn peer_behind_gateway(&self) -> Result<Option<SocketAddr>, String> {
        let networks = Vec::from_iter(
            self.fleet
                .members
                .values()
                .map(|member| held(&member.network).clone()),
        );
        let is_node = |peer: &SocketAddr| {
            peer.ip().is_loopback()
                || self
                    .fleet
                    .members
                    .values()
                    .any(|member| held(&member.addresses).contains(&peer.ip()))
        };
        let is_published = |peer: &SocketAddr| {
            networks
                .iter()
                .flat_map(|network| network.published())
                .any(|(port, _)| port == peer.port())
        };
        let is_gateway = |peer: &SocketAddr| {
            networks
                .iter()
                .flat_map(|network| network.gateways())
                .any(|gateway| gateway == peer.ip())
        };
        let sockets = self.sockets().await?;
        Ok(sockets::outgoing(&sockets)
            .find(|peer| !is_node(peer) && (is_published(peer) || is_gateway(peer))))
    }

    /// A connection to one of its ports, through its sidecar.
    pub(crate) async fn connect(&self, port: u16) -> Result<Stream, String> {
        let connected = self
            .sidecar()
            .await?
            .connect((self.address(), port).into())
            .await;
        if connected.is_err() && self.member().holder.is_none() {
            self.addresses().await?;
        }
        connected
    }
}
