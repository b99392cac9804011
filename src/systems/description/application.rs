//! An application on a database: its workers, and how they find that database.

use super::SystemFile;
use super::roles::Role;
use crate::systems::attach::url::Url;
use crate::systems::recognize::login;

impl SystemFile {
    /// The roles that serve no port, and so only work.
    pub(crate) fn workers(&self) -> impl Iterator<Item = &Role> {
        self.roles.iter().filter(|role| {
            role.name != self.data_role() && role.port == 0 && !role.processes.is_empty()
        })
    }

    /// Whether its workers get one address that follows the primary.
    pub(crate) fn has_primary_address(&self) -> bool {
        self.deploy
            && self.steps.leads.is_some()
            && (self.extends.is_some() || self.is_on_recognized())
            && self.workers().next().is_some()
    }

    /// Whether `add` only submits a job.
    pub(crate) fn has_late_effects(&self) -> bool {
        self.client
            .late_effects
            .unwrap_or_else(|| self.client.redelivers && self.workers().next().is_some())
    }

    /// Whether it runs on a database that was recognized in a Compose file.
    pub(crate) fn is_on_recognized(&self) -> bool {
        self.has_late_effects() && self.url().is_some()
    }

    /// The client of the shipped database that it extends.
    pub(crate) fn base_client(&self) -> Option<super::Client> {
        let text = super::shipped::text(self.extends.as_deref()?, super::shipped::SYSTEM)?;
        Some(crate::settings::read::<Self>(text).ok()?.client)
    }

    /// The same with the client of its database, which can describe the servers.
    pub(crate) fn extended(&self) -> Option<Self> {
        if self.client.redis.is_some() || self.client.sql.is_some() {
            return None;
        }
        let client = if self.is_on_recognized() {
            login::system(&self.url()?).ok()?.client
        } else {
            self.base_client()
                .filter(|client| client.program.is_empty())?
        };
        Some(Self {
            client: super::Client {
                role: self.client.role.clone(),
                through: self.client.through.clone(),
                ..client
            },
            ..self.clone()
        })
    }

    /// How drivers name its database at these endpoints.
    pub(crate) fn driver_url(&self, endpoints: &str) -> Option<String> {
        let usual = self
            .known_database()?
            .base()
            .url
            .deployed
            .as_ref()?
            .replace("{endpoints}", endpoints);
        let Some(found) = self.url() else {
            return Some(usual);
        };
        let mut url = Url::parse(&usual).ok()?;
        (url.user, url.password) = (
            found.user,
            found.password.as_deref().map(crate::secrets::reveal),
        );
        url.database = found
            .database
            .or_else(|| url.database.and(url.user.clone()));
        Some(url.to_string())
    }
}
