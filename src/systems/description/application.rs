//! An application on a database: its workers, and how they find that database.

use super::SystemFile;
use super::roles::Role;

impl SystemFile {
    /// The roles that serve no port, and so only work.
    pub(crate) fn workers(&self) -> impl Iterator<Item = &Role> {
        self.roles.iter().filter(|role| {
            role.name != self.data_role() && role.port == 0 && !role.processes.is_empty()
        })
    }

    /// Whether `add` only submits a job.
    pub(crate) fn has_late_effects(&self) -> bool {
        self.client
            .late_effects
            .unwrap_or_else(|| self.client.redelivers && self.workers().next().is_some())
    }

    /// The shipped database that it extends, with its options and that database's own client.
    pub(crate) fn extended(&self) -> Option<Self> {
        let (_, text) =
            super::shipped::shipped().find(|(name, _)| Some(*name) == self.extends.as_deref())?;
        let client = crate::settings::read::<Self>(text).ok()?.client;
        Some(Self {
            client: super::Client {
                role: self.client.role.clone(),
                ..client
            },
            ..self.clone()
        })
    }
}
