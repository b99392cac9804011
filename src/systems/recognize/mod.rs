//! Completes the description of a system from its Compose project: the role of each container, and the client.
//!
//! `survey` looks at the running containers, and `login` finds a shipped client that gets into them.

pub(crate) mod in_lab;
pub(super) mod login;
mod survey;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use self::survey::{Survey, Wanted};
use super::description::roles::{OTHER, Role};
use super::description::{Client, SystemFile};
use crate::consent::Consent;
use crate::hosts::connect;
use crate::hosts::containers::Workload;
use crate::hosts::containers::{Runtime, Service};
use crate::hosts::docker::in_lab::Refusal;
use crate::hosts::docker::project::Project;
use crate::hosts::docker::{self, Opening, SERVICE, compose};
use crate::hosts::image::Images;
use crate::hosts::inventory::{Host, Via};
use crate::settings::{self, Words};
use crate::suggest;

const DATA: &str = "data";
const COORDINATOR: &str = "coordinator";
const PROXY: &str = "proxy";
/// It must end before the load, and is no node.
const JOB: &str = "job";

/// The variable of a host that names a database on it which is not under test.
pub(crate) const UNTESTED: &str = "untested";

/// The default of `hosts.on`.
const ON: &str = "SCHISM_COMPOSE_ON";
/// That of the main thread.
const STACK: usize = 8 << 20;

/// What a container is for.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct Part {
    role: String,
    /// 0 if it is not known, or does not matter.
    port: u16,
    /// The database on it, if that is not the one under test.
    untested: Option<String>,
}

impl Part {
    fn new(role: &str, port: u16) -> Self {
        Self {
            role: role.to_owned(),
            untested: None,
            port,
        }
    }
}

impl SystemFile {
    /// All that a Compose file says by itself.
    pub(crate) fn of_compose(file: &Path) -> Self {
        Self {
            deploy: true,
            group: Some(Workload::of_compose(
                file.file_name().unwrap_or_default().into(),
                Vec::new(),
            )),
            ..Self::default()
        }
    }

    /// The Compose file from which each run starts its containers.
    pub(crate) fn compose_file(&self) -> Option<PathBuf> {
        let is_own = self.deploy
            && self.steps.start.is_none()
            && self.roles.iter().all(|role| role.steps.start.is_none());
        Some(
            self.directory
                .join(self.group.as_ref().filter(|_| is_own)?.compose.as_ref()?),
        )
    }

    /// Whether it says how to ask the nodes.
    pub(crate) fn has_client(&self) -> bool {
        let client = &self.client;
        client.like.is_some() || !client.program.is_empty() || client.described().is_some()
    }

    /// Makes hosts of the containers of `hosts.compose`, and fills in what the file leaves out. It starts the project
    /// to see that, unless it is attached. Of a server that it does not know, the client stays empty.
    pub(crate) fn take_containers(&mut self, consent: Consent) -> Result<Vec<Host>, String> {
        let chosen = std::env::var(ON)
            .ok()
            .map(|word| {
                settings::of_data(word.into())
                    .map_err(|_| format!("{ON} is neither lab nor engine; correct it"))
            })
            .transpose()?;
        let chosen = self.group.as_ref().and_then(|group| group.on).or(chosen);
        let Some((file, images)) = self
            .compose_file()
            .zip(Images::usual())
            .filter(|_| chosen != Some(Runtime::Engine))
        else {
            return self.take_project(None, consent);
        };
        let obstacle = self
            .needs_engine()
            .or((!crate::hosts::lab::IS_POSSIBLE).then(|| "only Linux has labs".to_owned()));
        let why = match obstacle.map_or_else(
            || docker::in_lab::read(&file, &images),
            |why| Err(Refusal::NeedsEngine(why)),
        ) {
            Err(Refusal::Wrong(why)) => return Err(why),
            Err(Refusal::NeedsEngine(why)) => why,
            Ok((project, differences)) => {
                match self.take_project(Some((&project, &images)), consent) {
                    Err(why) => why,
                    taken => {
                        self.group.get_or_insert_default().differences = differences;
                        return taken;
                    }
                }
            }
        };
        if chosen.is_some() {
            return Err(format!("it cannot run in a lab: {why}"));
        }
        docker::engine::call(&["version"])
            .map_err(|absent| format!("it cannot run in a lab ({why}), and {absent}"))?;
        tracing::warn!(
            "it runs on the engine, without rounds, crash points, power loss and clock faults: {why}"
        );
        self.take_project(None, consent)
    }

    /// In a lab it returns no hosts.
    fn take_project(
        &mut self,
        lab: Option<(&docker::in_lab::Project, &Images)>,
        consent: Consent,
    ) -> Result<Vec<Host>, String> {
        let group = self.group.clone().unwrap_or_default();
        let (file, own) = (
            self.directory
                .join(group.compose.as_deref().unwrap_or(Path::new(""))),
            self.compose_file(),
        );
        if self.name.is_empty() {
            self.name = compose::system_name(&file);
        }
        let (mut jobs, mut differences) = (Vec::new(), Vec::new());
        let mut all = match &own {
            None => group.containers(&self.directory)?,
            Some(file) => {
                let units = match lab {
                    Some((project, _)) => project.iter().map(|(unit, _)| unit.clone()).collect(),
                    None => {
                        let project = Project::start(file)?;
                        let units = project.units();
                        differences = project.differences();
                        project.spare();
                        units
                    }
                };
                let (nodes, others): (Vec<_>, Vec<_>) = units
                    .into_iter()
                    .filter(|unit| !unit.is_guest)
                    .partition(|unit| unit.can_be_node);
                jobs.extend(others.into_iter().map(|unit| unit.name));
                let host = |name: &str| Host {
                    via: Via::Docker,
                    container: Some(format!("{SERVICE}{name}")),
                    ..Host::local(name)
                };
                Vec::from_iter(
                    nodes
                        .into_iter()
                        .map(|unit| (host(&unit.name), unit.service)),
                )
            }
        };
        let mut parts = self.given(&group, &all, &jobs)?;
        let data = self.client.role.clone().unwrap_or_else(|| DATA.to_owned());
        let is_complete = self.has_client() && parts.iter().flatten().any(|part| part.role == data);
        if own.is_some() || !is_complete {
            let port = self.role(&data).map_or(0, |role| role.port).max(self.port);
            let wanted = Wanted {
                given: parts,
                data: data.clone(),
                // The workers of an application need to know its database.
                port: Some(port)
                    .filter(|port| self.has_client() && (*port != 0 || !self.has_late_effects())),
                is_starting: own.is_some(),
            };
            let (found, shipped) = match lab {
                Some((project, images)) => {
                    in_lab::survey(project.clone(), wanted, images, consent)?
                }
                None => Self::survey(&all, wanted, own.as_deref(), consent)?,
            };
            shipped
                .into_iter()
                .for_each(|shipped| self.take_shipped(shipped));
            parts = found.into_iter().map(Some).collect();
        }
        let mut roles = BTreeMap::<String, (Vec<String>, u16)>::new();
        let mut hosts = Vec::new();
        for ((mut host, _), part) in all.drain(..).zip(parts) {
            let Part {
                role,
                port,
                untested,
            } = part.unwrap_or_else(|| Part::new(OTHER, 0));
            if role == JOB {
                jobs.push(host.name);
                continue;
            }
            // In `on`, the name of a role means all its nodes.
            let is_role = [&*data, COORDINATOR, PROXY, OTHER].contains(&&*host.name)
                || self.role(&host.name).is_some();
            if is_role && (own.is_some() || role != data) {
                host.name += "-1";
            }
            host.vars
                .extend(untested.map(|title| (UNTESTED.to_owned(), title)));
            host.service_port = Some(port).filter(|port| *port != 0);
            roles
                .entry(role)
                .or_insert((Vec::new(), port))
                .0
                .push(host.name.clone());
            hosts.push(host);
        }
        self.assign(roles, data);
        self.group = own.map(|_| Workload::of_compose(group.compose.unwrap_or_default(), jobs));
        if let Some(group) = &mut self.group {
            group.differences = differences;
        }
        if lab.is_some() {
            hosts.sort_by_key(|host| !self.carries(&host.name, self.data_role()));
            let service = |mut host: Host| Service {
                container: host.container.unwrap_or_default().split_off(SERVICE.len()),
                node: host.name,
                port: host.service_port,
                untested: host.vars.remove(UNTESTED),
            };
            self.group.get_or_insert_default().in_lab = hosts.drain(..).map(service).collect();
        }
        Ok(hosts)
    }

    /// A stored trial has neither the settings of its containers nor their secrets. A survey finds both again.
    pub(super) fn find_project(&self, file: &Path, consent: Consent) -> Result<(), String> {
        let images = Images::usual()
            .ok_or("there is no HOME to keep its images below; set SCHISM_IMAGES")?;
        let (project, _) = docker::in_lab::read(file, &images)
            .map_err(|(Refusal::Wrong(why) | Refusal::NeedsEngine(why))| why)?;
        if let Some(gone) = self
            .services_in_lab()
            .iter()
            .find(|one| self.service_of(&one.node).is_none())
        {
            return Err(format!(
                "it has no service {} any more; run that file itself",
                gone.container
            ));
        }
        if crate::secrets::missing(&settings::to_data(self).to_string()).is_some() {
            let given = vec![None; project.iter().filter(|(unit, _)| unit.can_be_node).count()];
            in_lab::survey(
                project,
                Wanted {
                    given,
                    data: DATA.to_owned(),
                    port: Some(self.port),
                    is_starting: false,
                },
                &images,
                consent,
            )?;
        }
        Ok(())
    }

    /// What the file says of each container. `jobs` are known already.
    fn given(
        &self,
        group: &Workload,
        all: &[(Host, String)],
        jobs: &[String],
    ) -> Result<Vec<Option<Part>>, String> {
        let data = self.client.role.as_deref().unwrap_or(DATA);
        let port = |role: &Role| {
            if role.name == data {
                role.port.max(self.port)
            } else {
                role.port
            }
        };
        let of_roles = self
            .roles
            .iter()
            .map(|role| (Part::new(&role.name, port(role)), &role.on.0));
        let lists = Vec::from_iter(
            [
                (Part::new(data, self.port), &group.services),
                (Part::new(JOB, 0), &group.jobs),
            ]
            .into_iter()
            .chain(of_roles),
        );
        let is =
            |(host, service): &(Host, String), name: &String| *name == host.name || name == service;
        let mut named = lists.iter().flat_map(|(_, names)| names.iter());
        if let Some(name) =
            named.find(|name| !jobs.contains(name) && !all.iter().any(|one| is(one, name)))
        {
            return Err(suggest::unknown(
                "service",
                name,
                all.iter().map(|(_, service)| service.as_str()),
            ));
        }
        let part = |one| {
            lists
                .iter()
                .find(|(_, names)| names.iter().any(|name| is(one, name)))
                .map(|(part, _)| part.clone())
        };
        Ok(all.iter().map(part).collect())
    }

    fn survey(
        all: &[(Host, String)],
        wanted: Wanted,
        file: Option<&Path>,
        consent: Consent,
    ) -> Result<(Vec<Part>, Option<Self>), String> {
        let hosts = Vec::from_iter(all.iter().map(|(host, _)| host.clone()));
        let look = async {
            let nodes = docker::open(
                connect::nodes(&hosts, consent)?,
                &Opening {
                    file,
                    leaves_jobs: true,
                    ..Opening::default()
                },
            )
            .await?;
            let found = Survey::new(
                nodes
                    .iter()
                    .filter_map(|node| Some((node, survey::Surveyed::Engine(node.container()?))))
                    .collect(),
                wanted,
            )
            .finish()
            .await;
            let project = docker::release(&nodes).await;
            project
                .filter(|_| found.is_ok())
                .into_iter()
                .for_each(Project::spare);
            found
        };
        // A file can be read inside a runtime.
        std::thread::scope(|scope| {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(|error| error.to_string())?;
            let looking = std::thread::Builder::new()
                .stack_size(STACK)
                .spawn_scoped(scope, move || runtime.block_on(look));
            let looking = looking.map_err(|error| error.to_string())?;
            looking
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Takes the client of a shipped database, and what belongs to it. What the file says itself stays.
    fn take_shipped(&mut self, mut shipped: Self) {
        shipped.options.append(&mut self.options);
        (self.options, self.equals) = (shipped.options, self.equals || shipped.equals);
        self.timing.recovery = self.timing.recovery.or(shipped.timing.recovery);
        self.promises.fatal.append(&mut shipped.promises.fatal);
        self.reported_settings = shipped.reported_settings;
        // An application keeps its own. The database's client only says who leads.
        if self.has_client() {
            self.steps.leads = self.steps.leads.take().or(shipped.steps.leads);
            return;
        }
        if self.deploy {
            shipped.steps.finish = None;
        }
        let mut steps = settings::to_data(&shipped.steps);
        for (name, step) in settings::to_data(&self.steps)
            .as_object()
            .into_iter()
            .flatten()
        {
            steps[name] = step.clone();
        }
        self.steps = settings::of_data(steps).expect("they are steps");
        let own = std::mem::take(&mut self.client);
        self.client = Client {
            role: own.role,
            through: own.through,
            final_reads: own.final_reads.or(shipped.client.final_reads),
            ..shipped.client
        };
        self.refusals = self.refusals.take().or(shipped.refusals);
        self.quotes.extend(shipped.quotes);
        // The workarounds stay behind, since the user's containers do not have them.
        let (own, known) = (&mut self.promises, shipped.promises);
        if own.claims.is_empty() {
            own.claims = known.claims;
        }
        own.failover = own.failover.or(known.failover);
        own.survives = own.survives.take().or(known.survives);
        for (claim, event) in known.except_after {
            own.except_after.entry(claim).or_insert(event);
        }
    }

    /// Each role gets its nodes, and the port of the first.
    fn assign(&mut self, roles: BTreeMap<String, (Vec<String>, u16)>, data: String) {
        if self.role(&data).is_none_or(|role| role.port == 0) && self.port == 0 {
            self.port = roles.get(&data).map_or(0, |(_, port)| *port);
        }
        if self.roles.is_empty() && roles.keys().all(|name| *name == data) {
            return;
        }
        if roles.contains_key(PROXY) {
            self.client.through.get_or_insert_with(|| PROXY.to_owned());
        }
        for (name, (nodes, port)) in roles {
            if self.role(&name).is_none() {
                self.roles.push(Role {
                    name: name.clone(),
                    ..Role::default()
                });
            }
            for role in self.roles.iter_mut().filter(|role| role.name == name) {
                // The data is on the nodes that no other role has.
                role.on = Words(if name == data {
                    Vec::new()
                } else {
                    nodes.clone()
                });
                if name != data && role.port == 0 {
                    role.port = port;
                }
            }
        }
        self.roles
            .sort_by_key(|role| (role.name != COORDINATOR, role.name != data));
        self.client.role = Some(data);
    }
}

#[cfg(test)]
mod tests {
    use super::SystemFile;
    use crate::systems::description::shipped::shipped;

    #[test]
    fn containers_inherit_what_their_database_survives_unless_their_file_says_otherwise() {
        let (_, etcd) = shipped().find(|(name, _)| *name == "etcd").unwrap();
        let shipped: SystemFile = crate::settings::read(etcd).unwrap();
        assert!(shipped.promises.survives.is_some());
        for (stated, expected) in [
            (None, shipped.promises.survives.clone()),
            (Some(Vec::new()), Some(Vec::new())),
        ] {
            let mut own = SystemFile::default();
            own.promises.survives = stated;
            own.take_shipped(shipped.clone());
            assert_eq!(own.promises.survives, expected);
        }
    }
}
