//! Starts containers on the hosts of a lab.

use std::net::IpAddr;

use super::server::Server;
use super::stage::Stage;
use super::{Operator, wrong};
use crate::hosts::oci::launch::{self, Launch};
use crate::hosts::{DbError, Node};

impl Stage {
    fn names(&self) -> Vec<(IpAddr, Vec<String>)> {
        let names = |node: &String| {
            self.shared
                .options
                .service_of(node)
                .map_or(vec![node.clone()], |own| own.names)
        };
        self.shared
            .nodes
            .iter()
            .filter_map(|node| Some((node.ip.parse().ok()?, names(&node.name))))
            .collect()
    }

    /// Starts a container that has exited again, if its restart policy says so; returns whether it did.
    pub(super) async fn restart_container(
        &self,
        node: &Node,
        restarts: u32,
    ) -> Result<bool, DbError> {
        if restarts >= launch::RESTARTS
            || !self
                .shared
                .options
                .service_of(&node.name)
                .is_some_and(|own| own.restarts)
        {
            return Ok(false);
        }
        tokio::time::sleep(launch::backoff(restarts)).await;
        self.servers(node)[0].start().await.map(|()| true)
    }
}

impl<'a> Server<'a> {
    fn launch(&self) -> Option<Launch<'a>> {
        let system = self
            .process
            .is_contained()
            .then(|| self.stage.system_on(self.node))?;
        Some(Launch {
            container: system.container(&self.node.name, self.stage.role(), self.process)?,
            node: self.node,
            label: self.process.label().to_owned(),
        })
    }

    pub(super) async fn furnish_container(&self) -> Result<(), DbError> {
        let Some(launch) = self.launch() else {
            return Ok(());
        };
        launch
            .furnish(&self.stage.role().directory(), self.stage.names())
            .await
            .map_err(|why| wrong("make the container", &self.node.name, why))
    }
}

impl Operator {
    /// Starts the services of a Compose file. Its jobs run on the host of the last one.
    pub(super) async fn start_project(&self, nodes: &[Node]) -> Result<(), DbError> {
        let (stages, system, last) = (self.stages(), &self.shared.options, &nodes[nodes.len() - 1]);
        let servers = Vec::from_iter(nodes.iter().flat_map(|node| {
            stages
                .iter()
                .filter(|stage| stage.has(node))
                .flat_map(|stage| stage.servers(node))
                .filter(|server| server.process.is_service)
        }));
        let mut all = Vec::from_iter(servers.iter().filter_map(Server::launch));
        let jobs = system.group.as_ref().map_or(&[][..], |group| &group.jobs);
        let of_jobs = system
            .project_in_lab()
            .into_iter()
            .filter(|(unit, _)| jobs.contains(&unit.name));
        all.extend(of_jobs.enumerate().map(|(at, (_, container))| Launch {
            container,
            node: last,
            label: format!("job-{at}"),
        }));
        let (all, servers, names) = (&all, &servers, &self.stage().names());
        let start = |at: usize| async move {
            match servers.get(at) {
                Some(server) => server
                    .start()
                    .await
                    .map_err(|error| format!("failed to {error}")),
                None => {
                    all[at]
                        .spawn(
                            [
                                &names[..],
                                &[(last.address, all[at].container.names.clone())],
                            ]
                            .concat(),
                        )
                        .await
                }
            }
        };
        launch::start_all(all, jobs, start)
            .await
            .map_err(|why| wrong("start the project", "the lab", why))
    }
}
