//! What a scenario needs of Docker, and what cannot be done there.

use super::Scenario;
use crate::hosts::Node;
use crate::hosts::docker::{self, Opening};
use crate::hosts::inventory::{SERVICE_NAME, Via};
use crate::hosts::remote::on_all;
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::systems::description::SystemFile;
use crate::systems::recognize::UNTESTED;

impl Scenario {
    pub(crate) fn in_docker(&self) -> bool {
        self.hosts(&[]).iter().any(|host| host.via == Via::Docker)
    }

    pub(crate) fn in_pods(&self) -> bool {
        self.hosts(&[]).iter().any(|host| host.via == Via::Kubectl)
    }

    /// Whether its faults need a container with tools for the network in each pod.
    pub(crate) fn adds_tools_to_pods(&self) -> bool {
        let kinds = [
            Kind::Partition,
            Kind::Loss,
            Kind::Reset,
            Kind::Slow,
            Kind::Throttle,
            Kind::Unreachable,
        ];
        self.in_pods() && kinds.into_iter().any(|kind| self.has_fault(kind))
    }

    /// The nodes with their containers in reach, until [`docker::release`]. It starts those of a Compose file.
    pub(crate) async fn open_containers(&self, mut nodes: Vec<Node>) -> Result<Vec<Node>, String> {
        if let Some(system) = self.system.described().filter(|_| self.uses_lab()) {
            let addresses = Vec::from_iter(
                nodes
                    .iter()
                    .filter_map(|node| system.service_of(&node.name)?.address),
            );
            crate::hosts::oci::launch::readdress(&mut nodes, &addresses).await?;
        }
        let pods = Vec::from_iter(
            nodes
                .iter()
                .filter_map(|node| node.network.pod())
                .filter(|_| self.adds_tools_to_pods()),
        );
        on_all(&pods, |pod| pod.await_tools()).await?;
        let file = self.system.described().and_then(SystemFile::compose_file);
        let addressed = self
            .hosts(&[])
            .into_iter()
            .filter(|host| !host.address.is_empty() || host.vars.contains_key(SERVICE_NAME));
        let opening = Opening {
            file: file.as_deref(),
            restarts: self.has_fault(Kind::Kill) || self.has_fault(Kind::Stop),
            addressed: addressed.map(|host| host.name).collect(),
            leaves_jobs: false,
        };
        docker::open(nodes, &opening).await
    }

    /// What its runs do otherwise than `docker compose up`: either what may hide a loss, or the rest.
    pub(crate) fn differences(&self, may_hide_loss: bool) -> impl Iterator<Item = String> {
        let all = self
            .system
            .described()
            .into_iter()
            .flat_map(SystemFile::differences);
        all.filter(move |one| one.may_hide_loss == may_hide_loss)
            .map(|one| one.text.clone())
    }

    /// The role of each container, if runs start them.
    pub(crate) fn project(&self) -> Option<String> {
        let system = self.system.described()?;
        let (file, hosts) = (
            system.compose_file()?,
            self.hosts(&Vec::from_iter(system.services_in_lab().iter().map(
                |one| {
                    crate::hosts::inventory::Host {
                        vars: one
                            .untested
                            .iter()
                            .map(|title| (UNTESTED.to_owned(), title.clone()))
                            .collect(),
                        ..crate::hosts::inventory::Host::local(&one.node)
                    }
                },
            ))),
        );
        let mut roles = system.roles();
        roles.sort_by_key(|role| role.name != system.data_role());
        let mut lines = vec![format!(
            "Each run starts {} {} of its own, and removes it.",
            file.file_name()?.display(),
            if self.uses_lab() {
                "in a lab"
            } else {
                "as a project"
            }
        )];
        for role in roles {
            let names = Vec::from_iter(
                hosts
                    .iter()
                    .map(|host| &*host.name)
                    .filter(|name| system.carries(name, &role.name)),
            )
            .join(", ");
            let server = system
                .database()
                .filter(|_| role.name == system.data_role());
            let server = server.map_or(String::new(), |database| {
                format!("{} on ", database.title())
            });
            let port = if role.port == 0 {
                String::new()
            } else {
                format!(": {server}port {}", role.port)
            };
            let name = if role.name.is_empty() {
                "data"
            } else {
                &role.name
            };
            // The roles that a file adds are no containers.
            lines.extend((!names.is_empty()).then(|| format!("  {name:<12} {names}{port}")));
        }
        let jobs = system
            .group
            .iter()
            .map(|group| group.jobs.join(", "))
            .filter(|jobs| !jobs.is_empty());
        lines.extend(jobs.map(|jobs| format!("  {:<12} {jobs}", "job")));
        let untested = Vec::from_iter(
            hosts
                .iter()
                .filter_map(|host| Some(format!("{} ({})", host.name, host.vars.get(UNTESTED)?))),
        );
        if !untested.is_empty() {
            lines.push(format!("  {:<12} {}", "not tested", untested.join(", ")));
        }
        lines.extend(
            system
                .differences()
                .iter()
                .map(|one| format!("  {:<12} {}", "difference", one.text)),
        );
        Some(lines.join("\n"))
    }
}

/// Why a kind of fault cannot be done to containers.
pub(crate) fn obstacle(kind: Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Partition
        | Kind::Loss
        | Kind::Kill
        | Kind::Stop
        | Kind::Pause
        | Kind::Failover
        | Kind::Command
        | Kind::Action
        | Kind::Repeat => return None,
        Kind::Clock => "they share the clock of the engine's machine",
        Kind::Crashes | Kind::Operations | Kind::Rounds => "schism does not start their servers",
        Kind::Damage
        | Kind::DiskError
        | Kind::DiskFull
        | Kind::DiskOld
        | Kind::DiskReadOnly
        | Kind::DiskSlow
        | Kind::PowerLoss => "they share the disk of the engine's machine",
        Kind::Leave => "the engine cannot take a node's data away and keep its container",
        Kind::Hold | Kind::Reset | Kind::Slow | Kind::Throttle | Kind::Unreachable => {
            "the sidecar only drops packets between nodes"
        }
    })
}

pub(super) fn check(fault: &Fault) -> Result<(), String> {
    match obstacle(fault.effect.kind()) {
        Some(why) => Err(format!("the fault {} cannot be done to containers, since {why}; use partition, loss, kill, stop or pause", fault.kind())),
        None if fault.watches_logs() => Err("a log line cannot trigger a fault on containers, since schism runs nothing in them; use another trigger".to_owned()),
        None => Ok(()),
    }
}
