//! Starts containers on the hosts of a lab.

use std::net::IpAddr;

use super::server::Server;
use super::stage::Stage;
use super::{Operator, wrong};
use crate::hosts::oci::launch::{self, Launch};
use crate::hosts::oci::{Container, VOLUMES};
use crate::hosts::remote::Command;
use crate::hosts::{DbError, Kept, Node};

impl Stage {
    fn neighbours(&self) -> Vec<(IpAddr, Container)> {
        let container = |node: &String| {
            self.shared.options.service_of(node).unwrap_or(Container {
                name: node.clone(),
                names: vec![node.clone()],
                ..Container::default()
            })
        };
        self.shared
            .nodes
            .iter()
            .filter_map(|node| Some((node.ip.parse().ok()?, container(&node.name))))
            .collect()
    }
}

impl<'a> Server<'a> {
    fn launch(&self) -> Option<Launch<'a>> {
        let system = self
            .process
            .is_contained()
            .then(|| self.stage.system_on(self.node))?;
        Some(Launch {
            container: Container {
                is_bystander: self.stage.role().is_bystander(),
                ..system.container(&self.node.name, self.stage.role(), self.process)?
            },
            node: self.node,
            label: self.process.label().to_owned(),
        })
    }

    pub(super) async fn furnish_container(&self) -> Result<(), DbError> {
        let Some(launch) = self.launch() else {
            return Ok(());
        };
        launch
            .furnish(&self.stage.role().directory(), &self.stage.neighbours())
            .await
            .map_err(|why| wrong("make the container", &self.node.name, why))
    }
}

impl Operator {
    /// The jobs of a Compose file in a lab. They run on the host of its last service.
    fn jobs<'a>(&self, nodes: &'a [Node]) -> Vec<Launch<'a>> {
        let system = &self.shared.options;
        let names = system.group.as_ref().map_or(&[][..], |group| &group.jobs);
        let all = system
            .project_in_lab()
            .into_iter()
            .filter(|(unit, _)| names.contains(&unit.name));
        Vec::from_iter(all.enumerate().map(|(at, (_, container))| Launch {
            container,
            node: &nodes[nodes.len() - 1],
            label: format!("job-{at}"),
        }))
    }

    pub(super) async fn logs_of_jobs(&self, nodes: &[Node]) -> Vec<Kept> {
        let mut all = Vec::new();
        for job in self.jobs(nodes) {
            all.push((
                format!("jobs/{}.log", job.container.name),
                job.log().await.into_bytes(),
            ));
        }
        all
    }

    /// Starts the services of a Compose file, with shared volumes that have nothing of an earlier start.
    pub(super) async fn start_project(&self, nodes: &[Node]) -> Result<(), DbError> {
        nodes[0]
            .remote
            .run(&Command::args(["rm", "-rf", VOLUMES]).as_root())
            .await?;
        let stages = self.stages();
        let servers = Vec::from_iter(nodes.iter().flat_map(|node| {
            stages
                .iter()
                .filter(|stage| stage.has(node))
                .flat_map(|stage| stage.servers(node))
                .filter(|server| server.process.is_service)
        }));
        let mut all = Vec::from_iter(servers.iter().filter_map(Server::launch));
        all.extend(self.jobs(nodes));
        let jobs = Vec::from_iter(
            all[servers.len()..]
                .iter()
                .map(|job| job.container.name.clone()),
        );
        let (all, servers, neighbours) = (&all, &servers, &self.stage().neighbours());
        let start = |at: usize| async move {
            match servers.get(at) {
                Some(server) => server
                    .start()
                    .await
                    .map_err(|error| format!("failed to {error}")),
                None => all[at].spawn(neighbours).await,
            }
        };
        launch::start_all(all, &jobs, false, start)
            .await
            .map_err(|why| wrong("start the project", "the lab", why))
    }
}
