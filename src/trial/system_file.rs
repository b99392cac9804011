//! Trials of a system of the user's own: `system = "orders.toml"` names the file that describes it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;

use super::evidence::WAIVERS;
use super::{Plan, PlanError, read_text, read_toml};
use crate::hosts::inventory::{self, Via};
use crate::suggest;
use crate::systems::{SystemName, own};
use crate::{secrets, settings};

/// So many operations a second an attached system gets, unless the trial says otherwise.
const RATE: u32 = 200;
/// The default of `load.recovery`. Sentinel alone takes ten seconds to demote an old primary.
const RECOVERY: Duration = Duration::from_secs(60);

/// The trial with `system = "own"` where it names a file, and the file.
///
/// # Errors
///
/// Which system was probably meant, if there is none of that name.
pub(super) fn take(text: &str) -> Result<(String, Option<PathBuf>), String> {
    #[derive(Deserialize)]
    struct Named {
        system: toml::Spanned<String>,
    }
    let mut text = text.to_owned();
    // What is wrong with the trial is said when all of it is read.
    let Some(named) = toml::from_str::<Named>(&text).ok() else {
        return Ok((text, None));
    };
    let file = file(named.system.get_ref())?;
    if let Some(name) = own_tables(&text).first() {
        return Err(format!(
            "there is no table [{name}]: the options of {name} stand under [options]"
        ));
    }
    if file.is_some() {
        text.replace_range(named.system.span(), "\"own\"");
    }
    Ok((text, file))
}

/// The databases that come with schism and have a table of their own in a trial.
fn own_tables(text: &str) -> Vec<&'static str> {
    let settings = toml::from_str::<toml::Table>(text).unwrap_or_default();
    let names = own::shipped().map(|(name, _)| name);
    names.filter(|name| settings.contains_key(*name)).collect()
}

/// The same for settings that were read.
pub(super) fn take_from(settings: &mut toml::Table) -> Result<Option<PathBuf>, String> {
    let named = settings.get("system").and_then(toml::Value::as_str);
    let file = named.map_or(Ok(None), file)?;
    if file.is_some() {
        settings.insert("system".into(), "own".into());
    }
    Ok(file)
}

fn file(system: &str) -> Result<Option<PathBuf>, String> {
    let file = PathBuf::from(system);
    let is_file = file
        .extension()
        .is_some_and(|extension| extension == "toml");
    if is_file || shipped(system).is_some() {
        return Ok(Some(file));
    }
    match SystemName::ALL.iter().any(|known| known.as_str() == system) {
        true => Ok(None),
        false => Err(no_system(system)),
    }
}

/// The sentence for a system that does not exist.
pub(crate) fn no_system(system: &str) -> String {
    let built_in = SystemName::ALL.iter().map(|system| system.as_str());
    let names = built_in.chain(own::shipped().map(|(name, _)| name));
    let names: Vec<&str> = names.collect();
    suggest::unknown("system", system, names)
}

/// The system file of a database that comes with schism.
fn shipped(name: &str) -> Option<&'static str> {
    let found = own::shipped().find(|(other, _)| *other == name);
    found.map(|(_, text)| text)
}

impl Plan {
    /// A trial of the system that a file describes, for one client and without faults.
    pub(crate) fn of_system_file(file: &Path) -> Result<Self, PlanError> {
        let mut plan: Self =
            read_toml("name = \"probe\"\nsystem = \"own\"\nlab.nodes = 3\n", file)?;
        plan.load_system(file, Path::new(""))?;
        let offered = plan.operations();
        let fits =
            |workload: &&workloads::About| workload.operations.iter().all(|f| offered.contains(f));
        let other = workloads::WORKLOADS
            .iter()
            .find(fits)
            .filter(|_| !offered.contains(&"write"));
        plan.load.workload = other.map_or("register", |workload| workload.name).into();
        plan.checked(file)
    }

    /// A trial of a system that comes with schism, and with the defaults for everything.
    #[must_use]
    pub fn of_named(name: &str) -> Option<Self> {
        let built_in = SystemName::ALL
            .iter()
            .find(|system| system.as_str() == name);
        if let Some(system) = built_in {
            return Some(Self::of_system(*system));
        }
        shipped(name)?;
        Self::of_system_file(Path::new(name)).ok()
    }

    /// The trial at each level of isolation that the system has, and the name of the level. If the
    /// system has only one, that has no name.
    pub(crate) fn at_each_isolation(&self) -> Vec<(String, Self)> {
        let levels = self.own.choices("isolation").iter().map(|level| {
            let mut plan = self.clone();
            let wanted = [("isolation".to_owned(), level.clone())];
            let chosen = plan.own.choose(wanted.into());
            chosen.expect("it is one of the choices");
            (level.to_string(), plan)
        });
        let levels: Vec<_> = levels.collect();
        if levels.is_empty() {
            return vec![(String::new(), self.clone())];
        }
        levels
    }

    /// Reads the system file; its path is relative to the trial's.
    pub(super) fn load_system(&mut self, file: &Path, trial: &Path) -> Result<(), PlanError> {
        let name = file.to_string_lossy();
        if let Some(text) = shipped(&name) {
            let place = PathBuf::from(format!("fixtures/databases/{name}/system.toml"));
            let mut own: own::Options = read_toml(text, &place)?;
            if self.hosts.is_empty() {
                self.hosts = std::mem::take(&mut own.hosts);
            }
            return self.adopt(own, trial);
        }
        let file = trial.parent().unwrap_or(Path::new("")).join(file);
        let wrong = |reason| PlanError::Meaning {
            path: file.clone(),
            reason,
        };
        let mut own: own::Options = read_toml(&read_text(&file)?, &file)?;
        let directory = file
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let directory = std::fs::canonicalize(directory.unwrap_or(Path::new(".")));
        own.directory = directory.map_err(|error| wrong(error.to_string()))?;
        let mut hosts = std::mem::take(&mut own.hosts);
        if let Some(group) = own.group.take() {
            hosts.extend(group.hosts(&own.directory).map_err(wrong)?);
        }
        for host in hosts.iter_mut().filter(|host| host.via != Via::Ssh) {
            // Probes of a container's network connect to the system.
            host.service_port = host.service_port.or(Some(own.port));
        }
        if let Some(inventory) = own.inventory.take() {
            let loaded = inventory::load(&own.directory.join(inventory));
            hosts.extend(loaded.map_err(|error| wrong(format!("failed to {error}")))?);
        }
        if !hosts.is_empty() {
            inventory::resolve(&mut hosts, &own.directory);
            inventory::check(&hosts).map_err(|error| wrong(format!("failed to {error}")))?;
            self.hosts = hosts;
        }
        self.adopt(own, trial)
    }

    /// Takes the system with what the trial chooses of it.
    fn adopt(&mut self, mut own: own::Options, trial: &Path) -> Result<(), PlanError> {
        let options = std::mem::take(&mut self.options).into_iter();
        let (waivers, options) = options.partition(|(name, _)| WAIVERS.contains(&name.as_str()));
        self.options = waivers;
        let chosen = own.choose(options);
        chosen.map_err(|reason| PlanError::Meaning {
            path: trial.to_owned(),
            reason,
        })?;
        if !own.deploy && self.load.rate.is_none() {
            self.load.rate = Some(RATE);
        }
        self.own = own;
        Ok(())
    }

    /// Finds the files of a stored trial, which may come from another machine.
    pub(super) fn find_files(&mut self, trial: &Path) {
        let own = &mut self.own;
        if own.is_unpacked() && !own.directory.exists() {
            own.directory.clear();
        } else if own.directory.is_relative() && !own.directory.as_os_str().is_empty() {
            let beside = trial.with_file_name(&own.directory);
            if let Ok(beside) = beside.canonicalize() {
                own.directory = beside;
            }
        }
    }

    /// Gives a real system more time to recover, unless these settings of the trial have a limit.
    pub(super) fn allow_real_recovery(&mut self, settings: &toml::Table) {
        if settings
            .get("load")
            .and_then(|load| load.get("recovery"))
            .is_none()
        {
            self.load.recovery = RECOVERY;
        }
    }

    /// Whether the system was there before the run, and stays.
    pub(crate) fn is_attached(&self) -> bool {
        self.system == SystemName::Own && !self.own.deploy
    }

    /// Whether schism has no shell on its nodes.
    pub(crate) fn has_only_endpoints(&self) -> bool {
        self.own.is_by_url() && self.hosts.iter().all(|host| host.via == Via::Local)
    }

    pub(super) fn hide_secrets(&mut self) {
        if self.system != SystemName::Own {
            return;
        }
        let Ok(mut data) = toml::from_str::<serde_json::Value>(&self.to_toml()) else {
            return;
        };
        let original = data.clone();
        secrets::hide(&self.own.name, &mut data);
        if data["own"]["client"]["program"] != original["own"]["client"]["program"] {
            tracing::warn!(
                "client.program has a secret, which every user of this machine can see; pass it in a variable"
            );
        }
        if data != original {
            super::pack(&mut data);
            let environment = std::mem::take(&mut self.own.client.environment);
            *self = settings::of_data(data).expect("only free texts have secrets");
            self.own.client.environment = environment;
        }
    }
}
