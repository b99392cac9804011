//! Trials of a system of the user's own: `system = "orders.toml"` names the file that describes it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;

use super::evidence::WAIVERS;
use super::{Plan, PlanError, read_text, read_toml};
use crate::hosts::footprint::MARGIN;
use crate::hosts::inventory::{self, Host, Via};
use crate::nemesis::effects::Effect;
use crate::nemesis::fault::Fault;
use crate::nemesis::schedule::FaultKind;
use crate::nemesis::target::Target;
use crate::suggest;
use crate::systems::{SystemName, own};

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
            let own = read_toml(text, &place)?;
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

    /// What a run does to a system that is attached, for its owner; none for other systems.
    pub(crate) fn intent(&self) -> Option<String> {
        if !self.is_attached() {
            return None;
        }
        let (own, load) = (&self.own, &self.load);
        let names: Vec<&str> = self.hosts.iter().map(|host| host.name.as_str()).collect();
        let rate = load
            .rate
            .map_or("as many operations as it answers".into(), |rate| {
                format!("{rate} operations a second")
            });
        let mut lines = vec![
            format!("{} is attached: {}", own.name, names.join(", ")),
            format!(
                "  load     {rate} for {:?} by {} clients, on keys that begin with schism-",
                load.time, load.clients
            ),
        ];
        for fault in &self.typed_faults() {
            let (target, lasts) = (fault.whom(), fault.lasts);
            let what = match fault.effect {
                Effect::Partition(_) => format!("{target}: cut off from the others for {lasts:?}"),
                Effect::Pause(_) => format!("{target}: its process is stopped for {lasts:?}"),
                Effect::Kill(_) => {
                    format!("{target}: its process is killed, and started after {lasts:?}")
                }
                _ => format!("{target}: {} for {lasts:?}", fault.kind()),
            };
            let end = match fault.effect {
                Effect::Kill(_) => {
                    "; if schism itself is killed meanwhile, start it yourself".into()
                }
                _ => format!("; the host ends that {:?} later by itself", MARGIN),
            };
            lines.push(format!("  at {:<6}{what}{end}", format!("{:?}", fault.at)));
            if let Some(wait) = fault.promote_after {
                lines.push(format!(
                    "  at {:<6}another node is made to lead",
                    format!("{:?}", fault.at + wait)
                ));
            }
        }
        lines.push(
            "  after    the keys are read on every node, and deleted if the client can do that"
                .into(),
        );
        let promotes = self
            .faults
            .iter()
            .any(|fault| fault.promote_after.is_some());
        let steps = &own.steps;
        for (name, step, runs, place) in [
            (
                "prepare",
                &steps.prepare,
                true,
                "on the leader, before the load",
            ),
            (
                "start",
                &steps.start,
                self.has_fault(FaultKind::Kill),
                "on each killed node",
            ),
            ("promote", &steps.promote, promotes, "on the new leader"),
            (
                "rejoin",
                &steps.rejoin,
                promotes,
                "on all other nodes, after the faults",
            ),
            ("finish", &steps.finish, true, "on the leader, at the end"),
        ] {
            if let Some(step) = step.as_ref().filter(|_| runs) {
                lines.push(format!("  step     {name} runs {place}:"));
                lines.extend(
                    step.run
                        .trim()
                        .lines()
                        .map(|line| format!("             {line}")),
                );
            }
        }
        lines.push("  never    installs, wipes or touches other keys, unless your steps do".into());
        Some(lines.join("\n"))
    }

    /// An attached system needs hosts, and its owner's word for each kind of fault.
    pub(super) fn validate_attached(&self) -> Result<(), String> {
        if self.system != SystemName::Own {
            return Ok(());
        }
        let name = &self.own.name;
        if self.is_attached() && self.hosts.is_empty() && self.inventory.is_none() {
            return Err(format!(
                "{name} is attached, and has no hosts; write at least one [[host]] in its file, or \
                 deploy = true to try it in a lab on this machine"
            ));
        }
        self.typed_faults()
            .iter()
            .try_for_each(|fault| self.permits(fault))
    }

    fn in_docker(&self) -> bool {
        self.hosts.iter().any(|host| host.via == Via::Docker)
    }

    fn permits(&self, fault: &Fault) -> Result<(), String> {
        let (own, kind) = (&self.own, fault.kind());
        let target = fault.target.as_ref().unwrap_or(&Target::Random);
        let name = &own.name;
        own.clone().choose(fault.effect.options())?;
        if !fault.effect.options().is_empty() && !own.deploy {
            return Err(format!(
                "{name} is attached: schism cannot change its options"
            ));
        }
        if target.needs_leader() && own.steps.leads.is_none() {
            return Err(format!(
                "the {kind} hits the {}, and {name} has no step leads, which says who leads",
                target.as_str()
            ));
        }
        if *target == Target::Ahead {
            return Err(format!(
                "schism does not know how far the logs of {name} go: choose follower instead of ahead"
            ));
        }
        if fault.promote_after.is_some() && own.steps.promote.is_none() {
            return Err(format!("promote-after needs the step promote of {name}"));
        }
        match fault.effect {
            Effect::Partition(_)
            | Effect::Loss(_)
            | Effect::Reset(_)
            | Effect::Slow(_)
            | Effect::Throttle(_)
            | Effect::Unreachable(_)
                if self.hosts.iter().any(|host| host.via == Via::Local) =>
            {
                return Err("nodes on this machine share its network, which cannot be cut".into());
            }
            Effect::Partition(_) | Effect::Loss(_) if self.hosts.iter().any(lacks_tools) => {
                return Err(format!(
                    "the {kind} of the containers of {name} needs net_image at each host: an image with \
                     nft and bash"
                ));
            }
            Effect::Stop(_) | Effect::DiskSlow(_) if self.in_docker() => {
                return Err(format!(
                    "the {kind} cannot be done to containers; use kill or pause"
                ));
            }
            _ if fault.effect.nature().needs_process
                && own.process.is_none()
                && !self.in_docker() =>
            {
                return Err(format!(
                    "the {kind} needs the process of {name}; write, for example, [process] and \
                     program = \"/usr/bin/postgres\""
                ));
            }
            Effect::Leave(_)
                if !own.deploy || own.steps.leave.is_none() || own.steps.join.is_none() =>
            {
                return Err(format!(
                    "the fault leave needs {name} to be deployed, and its steps leave and join"
                ));
            }
            Effect::Repeat(_) => return Err(format!("the fault {kind} cannot be done to {name}")),
            Effect::Partition(_) | Effect::Loss(_) | Effect::Kill(_) | Effect::Pause(_) => {}
            _ if own.deploy => {}
            _ => {
                return Err(format!(
                    "the fault {kind} is only for nodes that schism deploys, and {name} is attached"
                ));
            }
        }
        if !self.is_attached() {
            return Ok(());
        }
        let hits_most = target.hits_most(self.node_count());
        let needed = [
            Some(kind),
            fault.promote_after.map(|_| "promote"),
            hits_most.then_some("majority"),
        ];
        let missing = needed
            .into_iter()
            .flatten()
            .find(|word| !own.allow.iter().any(|other| other == word));
        missing.map_or(Ok(()), |word| {
            Err(format!(
                "{name} is attached, and its file does not allow this {kind}; write allow = [{word:?}] \
                 there if it may happen"
            ))
        })
    }
}

/// Whether nothing can change the network of a container or pod.
fn lacks_tools(host: &Host) -> bool {
    matches!(host.via, Via::Docker | Via::Kubectl) && host.net_image.is_none()
}
