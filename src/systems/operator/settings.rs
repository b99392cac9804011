//! Reads the settings back from the server: a run must be of the configuration that it names, and a loss needs its remedy.

use std::collections::BTreeMap;

use super::{Operator, held, step_limit};
use crate::databases::{self, Database, Event, Exposure};
use crate::hosts::durability::{Advice, Durability};
use crate::hosts::{DbError, Node, wrong};
use crate::systems::clients::describe::Description;
use crate::systems::clients::redis;
use crate::systems::description::SystemFile;

/// The file of a run with what the step `settings` printed.
pub(super) const SETTINGS: &str = "settings.txt";

impl SystemFile {
    /// What a server reports, and the options that bear on a loss.
    pub(crate) fn durability_settings(&self, server: &Description) -> BTreeMap<String, String> {
        let remedies = self.known_database().map_or(&[][..], Database::remedies);
        let mut settings = self.chosen();
        settings.retain(|name, _| remedies.iter().any(|remedy| remedy.when.contains_key(name)));
        settings.extend(server.settings.clone());
        settings
    }

    /// The shipped system whose options it has.
    fn lab(&self) -> Option<&str> {
        // A shipped system has no directory until it is unpacked.
        let is_shipped = self.is_unpacked()
            || self.directory.as_os_str().is_empty() && self.database().is_none();
        (self.deploy && is_shipped)
            .then_some(&*self.name)
            .or(self.extends.as_deref())
    }

    /// Whether it is a shipped database, and does not just borrow the client of one.
    pub(crate) fn is_known_database(&self) -> bool {
        self.database().is_some() || self.lab().and_then(databases::find).is_some()
    }

    /// What lets a failover lose writes, as far as the options or a survey of the containers show it before a run.
    pub(crate) fn foreseen_exposure(&self) -> Option<Exposure> {
        let database = self.known_database().filter(|_| self.is_known_database());
        let database = database.filter(|database| !database.leaderless)?;
        let server = Description {
            settings: match self.lab() {
                Some(_) => database.settings_of(&self.chosen()),
                None => self.reported_settings.clone(),
            },
            ..Description::default()
        };
        self.exposure(
            &self.durability_settings(&server),
            false,
            &[Event::Failover],
        )
    }

    /// See [`Database::exposure`].
    pub(crate) fn exposure(
        &self,
        settings: &BTreeMap<String, String>,
        is_partial: bool,
        events: &[Event],
    ) -> Option<Exposure> {
        self.known_database()?
            .exposure(settings, is_partial, events, self.lab())
    }
}

impl Operator {
    /// Notes the durability settings of the leader, and the advice for them. A server need not tell them.
    pub(super) async fn read_durability(&self, leader: usize) {
        let (system, database) = (&self.shared.options, self.shared.options.known_database());
        if database.is_none() && !system.describes_itself() {
            return;
        }
        let mut server = Description::default();
        let shared = &self.shared;
        if shared.describer().programs.is_none()
            || system.describes_itself()
            || held(&self.speaks).iter().any(|f| f == "describe")
        {
            match shared.describe(leader, true, step_limit()).await {
                Ok(said) => server = said,
                Err(why) => drop(server.unknown.insert("settings".to_owned(), why)),
            }
        }
        let mut settings = system.durability_settings(&server);
        if let Some(version) = server.version.filter(|_| system.describes_itself()) {
            self.version.get_or_init(|| version);
        }
        let remedies = database.map_or(&[][..], Database::remedies);
        let remedies = Vec::from_iter(remedies.iter().filter_map(|remedy| {
            Some(Advice {
                at: remedy.at,
                text: remedy.advice(&settings, system.lab())?,
            })
        }));
        // What a program waits for is not known.
        if let Some(wait) = settings
            .get_mut(redis::WAIT_SETTING)
            .filter(|_| shared.programs.is_some())
        {
            "unknown".clone_into(wait);
        }
        let product = system
            .database()
            .filter(|_| !system.is_on_recognized())
            .map(|database| {
                server
                    .product
                    .as_deref()
                    .and_then(databases::find)
                    .unwrap_or(database)
            });
        held(&self.known).durability = Some(Durability {
            remedies,
            settings,
            advice: server.advice,
            has_replicas: server.replica_count > 0,
            unknown: server.unknown.into_keys().collect(),
            product: product
                .map(|database| database.title().to_owned())
                .or(database
                    .filter(|base| {
                        (system.extends.is_some() || system.is_on_recognized())
                            && base.name != system.name
                    })
                    .map(|base| format!("{} on {}", system.name, base.title()))),
            ..Durability::default()
        });
    }

    pub(super) async fn prove_settings(&self, node: &Node) -> Result<(), DbError> {
        let Some(step) = &self.shared.options.steps.settings else {
            return Ok(());
        };
        let said = self
            .stage()
            .step("settings", Some(step), node, None)
            .await?;
        let refused = |cause: String| {
            Err(wrong(
                "prove the settings",
                &node.name,
                crate::secrets::scrub(&cause),
            ))
        };
        if !said.contains('=') {
            return refused("the step settings printed no name=value; correct it".to_owned());
        }
        let (chosen, changed) = (
            self.shared.options.chosen(),
            held(&self.shared.changed).get(&node.name).cloned(),
        );
        for (name, value) in said.lines().filter_map(|line| line.split_once('=')) {
            let (name, value) = (name.trim(), value.trim());
            let wanted = changed
                .as_ref()
                .and_then(|changed| changed.get(name)?.as_str())
                .or(chosen.get(name).map(String::as_str));
            if let Some(wanted) = wanted.filter(|wanted| !wanted.eq_ignore_ascii_case(value)) {
                return refused(format!(
                    "the server reports {name}={value}, and the trial chose {wanted}; correct the step start or promote"
                ));
            }
        }
        *held(&self.settings) += &format!("# {}\n{said}\n", node.name);
        Ok(())
    }
}
