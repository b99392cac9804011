//! The containers of one cluster, from the start of a run to its end.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};

use tokio::sync::{RwLock, watch};

use super::engine::{self, Inspected};
use super::events::Events;
use super::guardian::Guardian;
use super::network::Table;
use super::project::Project;
use super::sidecar::Sidecar;
use super::{Container, SERVICE, isolate};
use crate::hosts::footprint::address_towards;
use crate::hosts::remote::exec::Exec;
use crate::hosts::{Node, held};

/// Set, it sends all clients through the sidecars, as where containers cannot be reached from this machine.
const RELAY: &str = "SCHISM_DOCKER_RELAY";

pub(super) struct Fleet {
    /// By the position of their nodes.
    pub members: BTreeMap<usize, Member>,
    /// The faults of the network that are in force, by node and name.
    pub tables: tokio::sync::Mutex<BTreeMap<(usize, String), Table>>,
    /// When the run began, by the engine's clock.
    pub since: Option<String>,
    pub events: Events,
    project: Mutex<Option<Project>>,
}

pub(super) struct Member {
    pub node: Arc<str>,
    pub name: String,
    pub exec: Exec,
    pub settings: BTreeMap<String, String>,
    /// The container that has its network namespace, in a project of schism.
    pub holder: Option<String>,
    /// What the engine last said of the container that has its network namespace, while that ran.
    pub network: Mutex<Inspected>,
    /// What its sidecar has seen, too.
    pub addresses: Mutex<Vec<IpAddr>>,
    pub sidecar: tokio::sync::Mutex<Option<Arc<Sidecar>>>,
    /// False while a fault has it down.
    pub is_up: watch::Sender<bool>,
    pub is_paused: AtomicBool,
    /// Each command in it holds this for reading.
    pub commands: RwLock<()>,
    /// Ends a fault of an attached container if schism is killed.
    pub guardian: Mutex<Option<Guardian>>,
    pub relay: OnceLock<SocketAddr>,
}

/// What a run needs of its containers.
#[derive(Default)]
pub(crate) struct Opening<'a> {
    /// The Compose file from which it starts them.
    pub file: Option<&'a Path>,
    /// Whether it restarts containers, which can then get other addresses.
    pub restarts: bool,
    /// The nodes whose address for clients the user has given.
    pub addressed: Vec<String>,
    /// Whether jobs may still run.
    pub leaves_jobs: bool,
}

/// The nodes with their containers in reach. It starts them if there is a file.
pub(crate) async fn open(mut nodes: Vec<Node>, opening: &Opening<'_>) -> Result<Vec<Node>, String> {
    let names = Vec::from_iter(
        nodes
            .iter()
            .enumerate()
            .filter_map(|(at, node)| Some((at, node.docker.clone()?))),
    );
    if names.is_empty() {
        return Ok(nodes);
    }
    let (file, asked) = (
        opening.file.map(Path::to_owned),
        Vec::from_iter(names.iter().map(|(_, name)| name.clone())),
    );
    let leaves_jobs = opening.leaves_jobs;
    let found =
        tokio::task::spawn_blocking(move || find(file.as_deref(), &asked, leaves_jobs)).await;
    let (project, found) = found.map_err(|error| error.to_string())??;
    let since = match project {
        Some(_) => None,
        None => Some(
            engine::ask(&["info", "-f", "{{.SystemTime}}"])
                .await?
                .trim()
                .to_owned(),
        ),
    };
    let events = Events::follow(found.iter().map(|(own, _)| own.name()))
        .map_err(|error| format!("cannot follow the engine's events: {error}"))?;
    let members = names
        .iter()
        .zip(found)
        .map(|((at, _), (own, holder))| (*at, Member::new(&nodes[*at].name, own, holder)));
    let fleet = Arc::new(Fleet {
        members: members.collect(),
        tables: Default::default(),
        since,
        events,
        project: Mutex::new(project),
    });
    for (at, member) in &fleet.members {
        let (node, container) = (
            &mut nodes[*at],
            Container {
                fleet: Arc::clone(&fleet),
                at: *at,
            },
        );
        if !opening.addressed.iter().any(|name| **name == *node.name) {
            node.address = container.address();
            let moves = opening.restarts && member.holder.is_none();
            let is_direct =
                !moves && member.is_routed() || !held(&member.network).has_own_network();
            if let Some(port) = node.service_port.filter(|port| *port != 0 && !is_direct) {
                let relay = container.open_relay(port).await?;
                member.relay.get_or_init(|| relay);
            }
        }
        (node.docker, node.remote) = (Some(member.name.clone()), Arc::new(container));
    }
    Ok(nodes)
}

type Found = (Option<Project>, Vec<(Inspected, Option<Inspected>)>);

/// Each container, and its holder.
fn find(file: Option<&Path>, names: &[String], leaves_jobs: bool) -> Result<Found, String> {
    let names = Vec::from_iter(
        names
            .iter()
            .map(|name| name.strip_prefix(SERVICE).unwrap_or(name)),
    );
    let Some(file) = file else {
        let all = engine::inspect(&names)?;
        if let Some(down) = all
            .iter()
            .find(|container| container.state.status != "running")
        {
            return Err(format!(
                "the container {} is {}; start it, or run `schism heal` on the trial",
                down.name(),
                down.state.status
            ));
        }
        return Ok((
            None,
            all.into_iter().map(|container| (container, None)).collect(),
        ));
    };
    let project = Project::start(file)?;
    let mut all = if leaves_jobs {
        project.containers()?
    } else {
        project.await_jobs(&names)?
    };
    let found =
        names.iter().map(
            |name| match (all.remove(*name), all.remove(&isolate::holder(name))) {
                (Some(own), holder @ Some(_)) => Ok((own, holder)),
                _ => Err(format!(
                    "{} has no service {name} any more; run that file itself",
                    file.display()
                )),
            },
        );
    Ok((Some(project), found.collect::<Result<_, _>>()?))
}

impl Member {
    fn new(node: &Arc<str>, own: Inspected, holder: Option<Inspected>) -> Self {
        let settings = super::settings::learn(node, &own);
        let (name, holder_name) = (
            own.name().to_owned(),
            holder.as_ref().map(|holder| holder.name().to_owned()),
        );
        let network = holder.unwrap_or(own);
        Self {
            node: Arc::clone(node),
            exec: Exec::new(
                node,
                ["docker", "exec", "-i", &name].map(str::to_owned).into(),
            ),
            name,
            settings,
            holder: holder_name,
            addresses: Mutex::new(network.ips().collect()),
            network: Mutex::new(network),
            sidecar: Default::default(),
            is_up: watch::Sender::new(true),
            is_paused: AtomicBool::new(false),
            commands: RwLock::new(()),
            guardian: Mutex::default(),
            relay: OnceLock::new(),
        }
    }

    /// Whether this machine is the gateway of its network. With Docker Desktop or a rootless engine it is not.
    fn is_routed(&self) -> bool {
        let network = held(&self.network);
        let own = network.ips().next().and_then(address_towards);
        std::env::var_os(RELAY).is_none() && network.gateways().any(|gateway| Some(gateway) == own)
    }
}

/// Ends the sidecars of these nodes, and their faults. Returns their project, which is removed when it is dropped.
pub(crate) async fn release(nodes: &[Node]) -> Option<Project> {
    let fleet = &nodes.iter().find_map(Node::container)?.fleet;
    let members = Vec::from_iter(fleet.members.values());
    crate::hosts::remote::ask_all(&members, async |member| {
        member.is_up.send_replace(false);
        if let Some(sidecar) = member.sidecar.lock().await.take() {
            sidecar.end().await;
        }
        held(&member.guardian).take();
    })
    .await;
    held(&fleet.project).take()
}
