//! Everything that schism creates on a host, and how it is removed: directories, processes, rules of the
//! firewall, and a mark that says which run uses the host.
//!
//! Everything lies under [`HOME`], but for the directory of `process.run`. The directories there belong to root and only root writes to
//! them; what a system under test writes itself is in a `data` directory of its own user, who has
//! no rights. Its ports are open for the nodes and the control machine only.

mod will;

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use crate::databases;
use crate::hosts::remote::{Command, on_all, quote};
use crate::hosts::scripts::{FOOTPRINT, RULES};
use crate::hosts::{Db, DbError, Node, docker, wrong};

/// Where everything of schism lies on a host.
pub const HOME: &str = "/var/lib/schism";
/// A user without rights, for systems that need no user of a certain name. No distribution gives
/// this number to anyone.
pub const UNPRIVILEGED: &str = "61000";
/// The table of the firewall that cuts nodes off from each other. Those of overlapping partitions have a suffix.
pub const CUTS: &str = "inet schism";
/// The table that has a node lose packets.
pub const LOSS: &str = "inet schism_loss";

/// A variable of the environment that marks what a step of a deployed system starts, wherever its
/// program lies.
pub const MARK: &str = "SCHISM_DEPLOYED";

/// The mark of the first role. `ownership.sh` knows the marks by the digits of their value in bytes.
const FIRST_MARK: u64 = 7_246_000_000_000;

/// `$BACKUP` on each node.
pub(crate) const BACKUP: &str = "/var/lib/schism/backup";
/// The working directory of the command of `process.run`.
pub(crate) const DATA: &str = "/var/lib/schism-data";
/// What is known of the process of each such command, by its name. It is in memory, so a reboot forgets it.
pub(crate) const SERVER: &str = "/run/schism-server";
/// Written when a host has rebooted. An older pid file may name any process.
pub(crate) const REBOOTED: &str = "/run/schism-rebooted";
/// On a node with several processes: a script that prints the id of each.
pub(crate) const PROCESSES: &str = "/var/lib/schism/processes";

/// How long after its planned end a fault ends by itself.
pub const MARGIN: Duration = Duration::from_secs(10);

const TIMEOUT: Duration = Duration::from_secs(30);

/// Shell text: what runs the command after it as a user, who can get no other rights.
#[must_use]
pub fn as_user(user: &str) -> String {
    format!(
        "setpriv --no-new-privs --reuid={user} --regid=\"$(id -g {user} 2>/dev/null || echo {user})\" \
         --clear-groups"
    )
}

/// The number that marks the processes of the role at this position.
pub(crate) fn mark(role: usize) -> u64 {
    FIRST_MARK + role as u64
}

/// Shell text that puts a role's mark on all processes that are started after it.
pub(crate) fn marking(role: usize) -> String {
    let mark = mark(role);
    format!("export {MARK}={mark}; ulimit -Sm {mark} 2>/dev/null || :\n")
}

/// Whether a process with this limit of resident memory, in bytes, has the mark of a role.
pub(crate) fn is_mark(limit: u64) -> bool {
    (mark(0)..mark(976)).contains(&(limit / 1024))
}

/// Shell text: `is_gone` says whether a process has ended. One that was killed and not yet
/// collected is a zombie: it runs no more, but holds its ports until the last of its threads has
/// ended.
pub const IS_GONE: &str = include_str!("scripts/state.sh");

/// Shell text: says what [`Login`] reads.
pub const LOGIN: &str = "echo \"client ${SSH_CONNECTION%% *}\"\n\
                         echo \"addresses $(hostname -I 2>/dev/null)\"\n";

/// From where a host is commanded, and which addresses it has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Login {
    client: Option<IpAddr>,
    addresses: Vec<IpAddr>,
}

impl Login {
    /// Reads what [`LOGIN`] said on a host that others reach at `address`.
    #[must_use]
    pub fn read(said: &str, address: Option<IpAddr>) -> Self {
        let after = |word| said.lines().find_map(|line| line.strip_prefix(word));
        let parse = |text: &str| {
            let address = text.split('%').next()?.parse::<IpAddr>().ok()?;
            Some(address.to_canonical())
        };
        let addresses = after("addresses ").unwrap_or_default().split_whitespace();
        Self {
            client: after("client ").and_then(|client| parse(client.trim())),
            addresses: addresses.filter_map(parse).chain(address).collect(),
        }
    }
}

/// The host on which schism runs, or through which it reaches another one. A partition would cut
/// schism off from hosts that it has to heal.
#[must_use]
pub fn gateway(logins: &[Login]) -> Option<usize> {
    let is_client = |address| {
        logins
            .iter()
            .any(|login| login.client.as_ref() == Some(address))
    };
    (logins.iter()).position(|login| login.addresses.iter().any(is_client))
}

/// A number in words that no other run has.
#[must_use]
pub fn nonce() -> String {
    // The keys of the standard library's hashes are random.
    format!("{:016x}", RandomState::new().hash_one(std::process::id()))
}

/// A run that uses hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    name: String,
    nonce: String,
}

impl Run {
    /// One that uses no host yet. The name is for people.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            nonce: nonce(),
        }
    }

    /// Takes the hosts for a system and removes what an earlier run left there. Its ports are closed
    /// to all but the nodes and this machine. Hosts that are not reached over SSH cannot be taken.
    ///
    /// # Errors
    ///
    /// [`DbError`] when a host refuses, is used by another run, or has a server or data that no run
    /// of schism left there. The hosts are free again then.
    pub async fn occupy(&self, nodes: &[Node], db: &dyn Db) -> Result<Vec<Login>, DbError> {
        let wipe = || on_all(nodes, async |node| db.wipe(node).await);
        if !(db.takes_hosts() && nodes.iter().all(|node| node.is_taken)) {
            return wipe().await.map(|_| Vec::new());
        }
        let occupied = async {
            let logins = self.take(nodes).await?;
            claim(nodes, db).await?;
            wipe().await?;
            if !db.ports().is_empty() {
                close(nodes, db.ports(), &logins).await?;
            }
            Ok(logins)
        };
        let occupied = occupied.await;
        if occupied.is_err() {
            // The first error says more.
            drop(self.leave(nodes).await);
        }
        occupied
    }

    async fn take(&self, nodes: &[Node]) -> Result<Vec<Login>, DbError> {
        let script = FOOTPRINT.call("occupy", &[&self.nonce, &self.name]) + LOGIN;
        on_all(nodes, async |node| {
            let said = as_root(node, script.clone()).await?;
            let Some(who) = said.strip_prefix("used ") else {
                return Ok(Login::read(&said, Some(node.address)));
            };
            let cause = format!(
                "the run {} uses it; wait for its end, or end it with `schism heal`",
                who.trim()
            );
            Err(wrong("begin a run", &node.name, cause))
        })
        .await
    }

    /// Removes everything from the hosts that this run has taken.
    ///
    /// # Errors
    ///
    /// [`DbError`] when a host refuses; the others were left.
    pub async fn leave(&self, nodes: &[Node]) -> Result<(), DbError> {
        let script = FOOTPRINT.call("leave", &[&self.nonce]);
        let taken = Vec::from_iter(nodes.iter().filter(|node| node.is_taken).cloned());
        let left = on_all(&taken, async |node| as_root(node, script.clone()).await);
        left.await.map(drop)
    }
}

/// Takes the ports of a deployed system and the paths that it deletes, unless somebody else uses them.
async fn claim(nodes: &[Node], db: &dyn Db) -> Result<(), DbError> {
    if db.attached().is_some() {
        return Ok(());
    }
    let (ports, secret) = (listed(db.ports()), nonce() + &nonce());
    let equip = format!(
        "[ $? = 0 ] && equip unprivileged {} signal {}\n",
        quote(include_str!("scripts/unprivileged.sh")),
        quote(&format!("#!/bin/sh\n{FOOTPRINT}signal_pid_file \"$@\"\n")),
    );
    on_all(nodes, async |node| {
        let paths = match db.roles() {
            Some(roles) => roles.deletions(node).await?,
            None => Vec::new(),
        };
        let arguments = Vec::from_iter([&ports].into_iter().chain(&paths).map(String::as_str));
        let script = FOOTPRINT.call("claim", &arguments) + &equip;
        let command = Command::shell(script).stdin(secret.clone());
        let said = node.remote.run(&command.timeout(TIMEOUT).as_root()).await?;
        check_free(node, &said.stdout)
    })
    .await
    .map(drop)
}

fn listed<T: ToString>(all: impl IntoIterator<Item = T>) -> String {
    Vec::from_iter(all.into_iter().map(|one| one.to_string())).join(" ")
}

/// An error if the host has reported a listener or a file that is not schism's.
fn check_free(node: &Node, said: &str) -> Result<(), DbError> {
    let (doing, cause) = match said.trim().split_once(' ') {
        Some(("taken", port)) => (
            format!("listen on port {port}"),
            format!("another program listens there. {}", who_listens(port)),
        ),
        Some(("found", file)) => (
            "begin a run".to_owned(),
            format!(
                "it would delete {file}, which no run of schism left there. Name other hosts, or \
                 remove that data yourself; `schism run --plan` lists all that a run deletes"
            ),
        ),
        _ => return Ok(()),
    };
    Err(wrong(&doing, &node.name, cause))
}

/// Closes ports, which must be free, to all but the nodes and this machine.
async fn close(nodes: &[Node], ports: &[u16], logins: &[Login]) -> Result<(), DbError> {
    // Behind a jump host the nodes see another address than that of the login, and they may reach
    // each other by addresses that the inventory does not name.
    let here = (nodes.iter()).filter_map(|node| address_towards(node.address));
    let of_nodes = nodes.iter().map(|node| node.address);
    let said =
        (logins.iter()).flat_map(|login| login.addresses.iter().chain(&login.client).copied());
    let allowed: BTreeSet<IpAddr> = here.chain(of_nodes).chain(said).collect();
    let script = FOOTPRINT.call("close_ports", &[&listed(ports), &listed(allowed)]);
    on_all(nodes, async |node| {
        check_free(node, &as_root(node, script.clone()).await?)
    })
    .await
    .map(drop)
}

/// What to do about a program that listens on a port which a run needs.
fn who_listens(port: &str) -> String {
    let mut all = databases::all().iter();
    let usual = all.find(|database| {
        port.parse()
            .is_ok_and(|port| database.ports.contains(&port))
    });
    let usual = usual.map_or("system", |database| database.title());
    format!(
        "This trial installs its own {usual} on these hosts; the one that runs there is not tested \
         and must not be stopped for it: name other hosts, or none for a lab on this machine"
    )
}

/// Removes everything from a host, whichever run put it there.
///
/// # Errors
///
/// [`DbError`] with what could not be removed; all else was.
pub async fn remove(node: &Node) -> Result<(), DbError> {
    if let Some(container) = &node.docker {
        // The rules of a sidecar end with it.
        return docker::heal::revive(container)
            .await
            .map_err(|cause| wrong("heal", &node.name, cause));
    }
    if !node.is_taken {
        let command = Command::shell(RULES.call("remove_rules", &[])).timeout(TIMEOUT);
        node.network.run(&command).await?;
        return Ok(());
    }
    as_root(node, FOOTPRINT.call("vacate", &[])).await.map(drop)
}

/// Returns what the script has printed.
pub(crate) async fn as_root(node: &Node, script: String) -> Result<String, DbError> {
    let command = Command::shell(script).timeout(TIMEOUT).as_root();
    Ok(node.remote.run(&command).await?.stdout)
}

/// The address of this machine from which it reaches another one; nothing is sent.
pub(super) fn address_towards(other: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = match other {
        IpAddr::V4(_) => [0, 0, 0, 0].into(),
        IpAddr::V6(_) => [0_u16; 8].into(),
    };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).ok()?;
    socket.connect(SocketAddr::new(other, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::hosts::remote::scripted::Scripted;

    #[tokio::test]
    async fn a_database_that_runs_there_need_not_be_stopped() {
        let remote = Scripted::new("n1", |_| Ok("taken 5432\n".to_owned()));
        let node = Node::new("n1", [127, 0, 0, 1].into(), Arc::new(remote));
        let refused = close(&[node], &[5432], &[]).await;
        let said = refused.expect_err("the port is taken").to_string();
        assert!(said.starts_with("listen on port 5432 on n1: "), "{said}");
        let not_tested = "installs its own PostgreSQL on these hosts; the one that runs there is \
                          not tested and must not be stopped for it";
        assert!(said.contains(not_tested), "{said}");
    }

    fn login(client: &str, addresses: &str) -> Login {
        Login::read(&format!("client {client}\naddresses {addresses} \n"), None)
    }

    #[test]
    fn a_control_machine_or_jump_host_among_the_hosts_is_found() {
        let apart = [
            login("10.0.0.9", "10.0.0.1 fe80::1"),
            login("::ffff:10.0.0.9", "10.0.0.2 fe80::2"),
        ];
        assert_eq!(gateway(&apart), None);
        let through_the_second = [login("10.0.0.2", "10.0.0.1"), apart[1].clone()];
        assert_eq!(gateway(&through_the_second), Some(1));
        let by_a_link_address = [login("fe80::2%eth0", "10.0.0.1"), apart[1].clone()];
        assert_eq!(gateway(&by_a_link_address), Some(1));
    }
}
