//! The roles of a system. A file without `[role.NAME]` has one role, which has no name.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::process::{self, Process};
use super::{Steps, SystemFile, facts, named};
use crate::hosts::footprint::DATA;
use crate::hosts::image::Recipe;
use crate::settings::{self, Words, is_default};
use crate::suggest;

/// The steps that every role can have. The others concern the data.
const OF_ANY_ROLE: [&str; 7] = [
    "wipe", "install", "start", "ready", "form", "leads", "settled",
];

/// The role of containers that are not known to be part of the system. Partitions cut them off, too.
pub(crate) const OTHER: &str = "other";

/// Nodes that run the same software, such as the database, its coordinator or a proxy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Role {
    #[schemars(skip)]
    pub name: String,
    /// How many nodes it gets in a lab. Default: 1, or 3 for the role that holds the data.
    pub nodes: Option<u8>,
    /// The names of the role's hosts, or the name of another role whose hosts it shares.
    #[serde(skip_serializing_if = "is_default")]
    pub on: Words,
    /// The port on which it listens. Without one, it is ready as soon as it runs.
    #[serde(skip_serializing_if = "is_default")]
    pub port: u16,
    /// Its other ports.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_ports: Vec<u16>,
    /// The minimum memory of one of its nodes, in megabytes.
    pub memory_mb: Option<u64>,
    /// Its software, besides the `image` of all roles.
    #[serde(
        skip_serializing_if = "Recipe::is_empty",
        deserialize_with = "facts::image"
    )]
    #[schemars(with = "facts::Image")]
    pub image: Recipe,
    /// Its files, besides the `upload` of all roles.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upload: BTreeMap<PathBuf, String>,
    /// Its files that a run keeps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<String>,
    /// The shell commands that manage its nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub steps: Steps,
    /// Its process, or several by name.
    #[serde(
        rename = "process",
        with = "process::written",
        skip_serializing_if = "Vec::is_empty"
    )]
    #[schemars(with = "Process")]
    pub processes: Vec<Process>,
}

impl named::Named for Role {
    fn name(&mut self) -> &mut String {
        &mut self.name
    }
}

impl Role {
    /// Whether schism runs a command of it.
    pub(crate) fn runs(&self) -> bool {
        self.processes.iter().any(|process| process.run.is_some())
    }

    /// Whether no fault is aimed at it, and its end is no crash.
    pub(crate) fn is_bystander(&self) -> bool {
        self.name == OTHER && self.processes.iter().all(|process| process.is_service)
    }

    /// The working directory of its commands.
    pub(crate) fn directory(&self) -> String {
        match &*self.name {
            "" => DATA.to_owned(),
            name => format!("{DATA}/{name}"),
        }
    }

    /// The names of its processes. If it describes none, they are known by the name of the role.
    pub(crate) fn process_names(&self) -> Vec<String> {
        match &self.processes[..] {
            [] => vec![self.name.clone()],
            all => Vec::from_iter(all.iter().map(|process| process.name.clone())),
        }
    }

    /// Names its process, and makes its paths absolute.
    fn complete(&mut self) {
        for process in self
            .processes
            .iter_mut()
            .filter(|process| process.name.is_empty())
        {
            process.name.clone_from(&self.name);
        }
        for process in self
            .processes
            .iter_mut()
            .filter(|process| process.is_contained() && process.run.is_none())
        {
            process.run = Some(process.launcher());
        }
        if !self.runs() {
            return;
        }
        let directory = self.directory();
        let pid_files = self
            .processes
            .iter_mut()
            .flat_map(|process| &mut process.pid_file);
        for path in self
            .upload
            .values_mut()
            .chain(&mut self.logs)
            .chain(pid_files)
        {
            *path = Path::new(&directory).join(&*path).display().to_string();
        }
        let outputs = Vec::from_iter(self.processes.iter().filter_map(Process::output));
        self.logs.retain(|log| !outputs.contains(log));
        self.logs.splice(..0, outputs);
    }

    fn check(&self, is_deployed: bool, by_compose: bool) -> Result<(), String> {
        if self.nodes == Some(0) {
            return Err("nodes is 0; give at least 1".into());
        }
        process::check(self)?;
        self.steps.check(is_deployed, self.runs() || by_compose)?;
        match is_deployed || self.upload.is_empty() {
            true => Ok(()),
            false => Err(super::steps::only_deployed("upload")),
        }
    }
}

impl SystemFile {
    /// The name of the role that holds the data.
    pub(crate) fn data_role(&self) -> &str {
        self.client.role.as_deref().unwrap_or_default()
    }

    /// All roles, complete, in the order in which they start.
    pub(crate) fn roles(&self) -> Vec<Role> {
        let mut roles = self.roles.clone();
        if roles.is_empty() {
            roles.push(Role::default());
        }
        for role in &mut roles {
            if role.name == self.data_role() {
                *role = Role {
                    nodes: self.nodes,
                    port: self.port,
                    other_ports: self.other_ports.clone(),
                    memory_mb: role.memory_mb.or(self.memory_mb),
                    logs: [&self.logs[..], &role.logs].concat(),
                    steps: self.steps.clone(),
                    processes: self.processes.clone(),
                    ..role.clone()
                };
            }
            role.upload = self
                .upload
                .clone()
                .into_iter()
                .chain(role.upload.clone())
                .collect();
            if !self.services_in_lab().is_empty() && role.processes.is_empty() {
                role.processes.push(Process {
                    is_service: true,
                    ..Process::default()
                });
            }
            role.complete();
        }
        roles
    }

    /// The roles of a node: that of the data first, and the others in their order.
    pub(crate) fn roles_of(&self, node: &str) -> Vec<Role> {
        let mut roles = self.roles();
        roles.retain(|role| self.carries(node, &role.name));
        roles.sort_by_key(|role| role.name != self.data_role());
        roles
    }

    /// Whether a node has a role. Without `on`, `etcd1` has the role `etcd`, and the data is on the remaining nodes.
    pub(crate) fn carries(&self, node: &str, role: &str) -> bool {
        let Some(own) = self.role(role) else {
            return true;
        };
        let is_named = |role: &Role| match &role.on.0[..] {
            [] => node
                .strip_prefix(&role.name)
                .is_some_and(|number| number.parse::<u8>().is_ok()),
            names => names.iter().any(|name| name == node),
        };
        if own.on.0.is_empty() && role == self.data_role() {
            return !self
                .roles
                .iter()
                .any(|other| other.name != role && is_named(other));
        }
        let mut shared = own.on.0.iter().filter(|name| self.role(name).is_some());
        is_named(own) || shared.any(|other| self.carries(node, other))
    }

    pub(crate) fn role(&self, name: &str) -> Option<&Role> {
        self.roles.iter().find(|role| role.name == name)
    }

    /// The node names of a lab, starting with its `data` data nodes.
    pub(crate) fn lab_nodes(&self, data: u8) -> Vec<String> {
        let services = self
            .services_in_lab()
            .iter()
            .map(|service| service.node.clone());
        let others = self
            .roles
            .iter()
            .filter(|role| role.name != self.data_role() && role.on.0.is_empty());
        let counts = others.map(|role| (&*role.name, role.nodes.unwrap_or(1)));
        let counts = [("n", if services.len() == 0 { data } else { 0 })]
            .into_iter()
            .chain(counts);
        Vec::from_iter(
            services.chain(counts.flat_map(|(name, count)| {
                (1..=count).map(move |number| format!("{name}{number}"))
            })),
        )
    }

    /// Sets what other keys imply. The keys of the role that holds the data move to the top of the file, where a
    /// file without roles has them.
    pub(crate) fn imply(&mut self) -> Result<(), String> {
        if let Some(name) = self.choose_data_role()? {
            let at = self
                .roles
                .iter()
                .position(|role| role.name == name)
                .expect("it is a role");
            let role = &mut self.roles[at];
            let (mut top, own) = (
                settings::to_data(&self.steps),
                settings::to_data(&role.steps),
            );
            let twice = own
                .as_object()
                .into_iter()
                .flatten()
                .find_map(|(key, step)| {
                    std::mem::replace(&mut top[key], step.clone())
                        .is_object()
                        .then(|| format!("the step {key}"))
                });
            let both = [
                ("port", role.port != 0 && self.port != 0),
                ("nodes", role.nodes.is_some() && self.nodes.is_some()),
                (
                    "process",
                    !role.processes.is_empty() && !self.processes.is_empty(),
                ),
            ];
            let both = both
                .into_iter()
                .find_map(|(key, is_twice)| is_twice.then(|| key.to_owned()));
            if let Some(key) = twice.or(both) {
                return Err(format!(
                    "{key} stands in role.{name} and at the top of the file, which is about that role; remove one"
                ));
            }
            (self.steps, role.steps) = (
                settings::of_data(top).expect("they are steps"),
                Steps::default(),
            );
            self.port += std::mem::take(&mut role.port);
            self.nodes = role.nodes.take().or(self.nodes).or(Some(3));
            self.other_ports.append(&mut role.other_ports);
            self.processes.append(&mut role.processes);
            self.client.role = Some(name);
        }
        self.imply_localhost();
        self.deploy |= self.roles().iter().any(Role::runs);
        self.take_client()
    }

    fn choose_data_role(&self) -> Result<Option<String>, String> {
        let names = || self.roles.iter().map(|role| role.name.as_str());
        for (key, name) in [
            ("role", &self.client.role),
            ("through", &self.client.through),
        ] {
            match name {
                Some(name) if self.roles.is_empty() => {
                    return Err(format!(
                        "client.{key} is {name:?}, and the file has no roles; write [role.{name}], or remove it"
                    ));
                }
                Some(name) if self.role(name).is_none() => {
                    return Err(suggest::unknown(
                        &format!("role of client.{key}"),
                        name,
                        names(),
                    ));
                }
                _ => {}
            }
        }
        if self.client.role.is_some() || self.roles.is_empty() {
            return Ok(self.client.role.clone());
        }
        let mut possible = Vec::from_iter(
            self.roles
                .iter()
                .filter(|role| Some(&role.name) != self.client.through.as_ref()),
        );
        if possible.len() > 1 {
            possible.retain(|role| role.steps.leads.is_some());
        }
        match possible[..] {
            [role] => Ok(Some(role.name.clone())),
            _ => Err(format!(
                "it does not say which role holds the data; write one of {} as client.role",
                Vec::from_iter(names()).join(", ")
            )),
        }
    }

    pub(super) fn check_roles(&self) -> Result<(), String> {
        let (roles, mut processes) = (self.roles(), Vec::new());
        for role in &roles {
            let name = &role.name;
            let within = |why| {
                if self.roles.is_empty() {
                    why
                } else {
                    format!("role.{name}: {why}")
                }
            };
            role.check(self.deploy, self.compose_file().is_some())
                .map_err(within)?;
            if !self.roles.is_empty() {
                self.check_place(role).map_err(within)?;
            }
            for process in role.process_names() {
                if processes.contains(&process) {
                    return Err(format!(
                        "two processes are called {process}; give one of them another name"
                    ));
                }
                processes.push(process);
            }
        }
        match self
            .client
            .through
            .as_deref()
            .and_then(|name| self.role(name))
        {
            Some(proxy) if proxy.name == self.data_role() => Err(format!(
                "client.through and client.role both name {}; remove through",
                proxy.name
            )),
            Some(proxy) if proxy.port == 0 => Err(format!(
                "clients go through role.{}, which has no port; write one",
                proxy.name
            )),
            _ => Ok(()),
        }
    }

    /// Checks what concerns a role among others.
    fn check_place(&self, role: &Role) -> Result<(), String> {
        named::check(&role.name)?;
        if role.name == "n" || role.name.ends_with(|c: char| c.is_ascii_digit()) {
            return Err("its nodes are called by its name and a number, so it cannot be n or end with a digit; rename it".into());
        }
        let mut shared = role.on.0.iter().filter_map(|name| self.role(name));
        if let Some(other) =
            shared.find(|other| other.on.0.iter().any(|name| self.role(name).is_some()))
        {
            return Err(format!(
                "it is on {}, which is on another role itself; name that one",
                other.name
            ));
        }
        if role.name == self.data_role() {
            return Ok(());
        }
        if role.nodes.is_some() && role.on.0.iter().any(|name| self.role(name).is_some()) {
            return Err("with on, it has as many nodes as that role; remove nodes".into());
        }
        let steps = settings::to_data(&role.steps);
        let mut steps = steps.as_object().into_iter().flatten();
        match steps
            .find(|(name, step)| !OF_ANY_ROLE.contains(&name.as_str()) || step["run"] == "@client")
        {
            Some((name, _)) => Err(format!(
                "this step {name} is for the role that holds the data; move it to role.{}",
                self.data_role()
            )),
            None => Ok(()),
        }
    }

    /// Checks that each role has a node, and each node a role.
    pub(crate) fn check_nodes(&self, nodes: &[String]) -> Result<(), String> {
        for role in &self.roles {
            let known = nodes.iter().chain(self.roles.iter().map(|role| &role.name));
            if let Some(name) = role
                .on
                .0
                .iter()
                .find(|name| known.clone().all(|other| other != *name))
            {
                let what = format!("host or role in role.{}.on", role.name);
                return Err(suggest::unknown(&what, name, known.map(String::as_str)));
            }
            if !nodes.iter().any(|node| self.carries(node, &role.name)) {
                return Err(format!(
                    "no node has the role {0}; name its hosts, as in role.{0}.on = [{1:?}]",
                    role.name, nodes[0]
                ));
            }
        }
        match nodes.iter().find(|node| self.roles_of(node).is_empty()) {
            Some(node) => Err(format!(
                "the host {node} has no role; name it under on in a role, or remove it"
            )),
            None => Ok(()),
        }
    }

    /// Puts roles and processes into the order in which the file has them.
    pub(crate) fn order_as_in(&mut self, file: &toml::Value) {
        named::order(&mut self.roles, file.get("role"));
        named::order(&mut self.processes, file.get("process"));
        for role in &mut self.roles {
            let own = file
                .get("role")
                .and_then(|all| all.get(&role.name)?.get("process"));
            named::order(&mut role.processes, own);
        }
    }
}
