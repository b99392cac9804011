//! The container that a process runs in a lab: that of `process.image`, or a service of a Compose file.

use std::path::PathBuf;

use super::SystemFile;
use super::process::{Process, StopSignal};
use super::roles::Role;
use crate::hosts::containers::{Difference, Service};
use crate::hosts::docker::in_lab::{self, Project};
use crate::hosts::image::Recipe;
use crate::hosts::oci::{self, Container, PASSED, launch};

impl Process {
    pub(crate) fn is_contained(&self) -> bool {
        self.image.is_some() || self.is_service
    }

    /// Shell definitions for steps and the launcher.
    pub(crate) fn container_variables(&self) -> String {
        let variables = self.env.iter().map(|(name, value)| {
            if value.contains('"') {
                format!("export {PASSED}{name}=\"$(cat <<SCHISM_END\n{value}\nSCHISM_END\n)\"\n")
            } else {
                format!("export {PASSED}{name}=\"{value}\"\n")
            }
        });
        String::from_iter(variables)
            + &format!("inside() {{ {} \"$@\"; }}\n", launch::inside(self.label()))
    }

    pub(super) fn check_image(&self) -> Result<(), String> {
        if self.image.is_none()
            && (self.command.is_some() || self.entrypoint.is_some() || !self.env.is_empty())
        {
            return Err("process.command, entrypoint and env are for process.image; name one, or write process.run".into());
        }
        if self.image.is_some() && self.run != Some(self.launcher()) {
            return Err("process.run and process.image both start the server; write its arguments as process.command".into());
        }
        match self
            .env
            .keys()
            .find(|name| !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
        {
            Some(name) => Err(format!(
                "process.env has {name:?}; use only letters, digits and `_`"
            )),
            None => Ok(()),
        }
    }

    pub(super) fn launcher(&self) -> String {
        launch::command(self.label(), self.command.as_deref().unwrap_or_default())
    }
}

impl Role {
    pub(crate) fn contained(&self) -> Option<&Process> {
        self.processes.iter().find(|process| process.is_contained())
    }
}

impl SystemFile {
    /// The nodes of a Compose file that runs in a lab, those with the data first.
    pub(crate) fn services_in_lab(&self) -> &[Service] {
        self.group.as_ref().map_or(&[], |group| &group.in_lab)
    }

    /// What its runs do otherwise than `docker compose up`.
    pub(crate) fn differences(&self) -> &[Difference] {
        self.group.as_ref().map_or(&[], |group| &group.differences)
    }

    pub(crate) fn project_in_lab(&self) -> Project {
        self.compose_file()
            .filter(|_| !self.services_in_lab().is_empty())
            .and_then(|file| in_lab::known(&file))
            .unwrap_or_default()
    }

    pub(crate) fn service_of(&self, node: &str) -> Option<Container> {
        let service = self
            .services_in_lab()
            .iter()
            .find(|service| service.node == node)?;
        self.project_in_lab()
            .into_iter()
            .map(|(_, own)| own)
            .find(|own| own.name == service.container)
    }

    pub(crate) fn container(
        &self,
        node: &str,
        role: &Role,
        process: &Process,
    ) -> Option<Container> {
        let Some(image) = &process.image else {
            return self.service_of(node).filter(|_| process.is_service);
        };
        Some(Container {
            name: node.to_owned(),
            names: vec![node.to_owned()],
            image: oci::located(&self.fill_text(image), &self.directory),
            entrypoint: process.entrypoint.clone(),
            user: process.user.clone(),
            stop_signal: (process.stop_signal != StopSignal::Term)
                .then(|| <&str>::from(process.stop_signal).to_owned()),
            files: role
                .upload
                .iter()
                .filter(|(_, to)| !to.starts_with(&role.directory()))
                .map(|(from, to)| (PathBuf::from(to), self.directory.join(from)))
                .collect(),
            ..Container::default()
        })
    }

    pub(crate) fn container_images(&self) -> Vec<Recipe> {
        let roles = self.roles();
        let own = roles.iter().flat_map(|role| {
            role.processes
                .iter()
                .filter_map(|process| self.container("", role, process))
        });
        let all = std::collections::BTreeSet::from_iter(
            own.chain(self.project_in_lab().into_iter().map(|(_, own)| own))
                .map(|own| own.image),
        );
        all.iter()
            .map(|image| Recipe::of_container(image))
            .collect()
    }

    /// Why its containers cannot run in a lab, whatever the Compose file says.
    pub(crate) fn needs_engine(&self) -> Option<String> {
        let steps = Vec::from_iter(
            self.roles
                .iter()
                .map(|role| &role.steps)
                .chain([&self.steps])
                .map(crate::settings::to_data),
        );
        let texts = crate::settings::to_data(&Self {
            group: None,
            directory: PathBuf::new(),
            name: String::new(),
            ..self.clone()
        })
        .to_string();
        let is_inside = |step: &serde_json::Value| step["here"] != true && step["user"].is_string();
        let has_own = !self.processes.is_empty()
            || self
                .roles
                .iter()
                .filter(|role| !role.on.0.is_empty() || role.name == self.data_role())
                .any(|role| {
                    !role.processes.is_empty() || !role.upload.is_empty() || !role.logs.is_empty()
                });
        (has_own
            || !self.upload.is_empty()
            || !self.logs.is_empty()
            || self.steps.install.is_some()
            || self.steps.wipe.is_some()
            || texts.contains("docker ")
            || steps
                .iter()
                .filter_map(|all| all.as_object())
                .flat_map(|all| all.values())
                .any(is_inside))
        .then(|| "the system file manages its containers itself".to_owned())
    }
}
