//! From a trial file to a [`Scenario`], and back. Every command gets its scenario here.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use fixtures::config::Replication;

use super::file::{Lab, SystemWord, TrialFile};
use super::load::Load;
use super::scenario::{Control, Member, Purpose, Subject};
use super::{PlanError, Scenario, SystemName, read};
use crate::hosts::image::Recipe;
use crate::hosts::inventory::{Host, Via};
use crate::secrets;
use crate::settings::{self, Span, is_default};
use crate::systems::description::own::COMMAND;
use crate::systems::description::{SystemFile, Word};

const LAB_NODES: u8 = 5;
/// So many operations a second an attached system gets, unless the trial says otherwise.
const RATE: u32 = 200;
/// The default of `load.recovery` for a real system. Sentinel alone takes ten seconds to demote an old primary.
const RECOVERY: Duration = Duration::from_secs(60);

impl Scenario {
    /// Fills in the defaults. It starts nothing and opens no file, so a trial that names a system file or an inventory is
    /// refused unless `follow` has read those. `named` is that system file.
    pub(crate) fn resolve(
        mut file: TrialFile,
        named: Option<SystemFile>,
        path: &Path,
    ) -> Result<Self, PlanError> {
        let wrong = |reason| PlanError::meaning(path, reason);
        let beside = |name: &Path| path.parent().unwrap_or(Path::new("")).join(name);
        let not_alone = |what: &str| {
            wrong(format!(
                "a trial in a run must stand alone, and this one names {what}; if you trust both files, move them out of the run"
            ))
        };
        if file.inventory.is_some() {
            return Err(not_alone("an inventory"));
        }
        refuse_stray_tables(&file).map_err(wrong)?;
        let described = |system| Subject::Described(Box::new(system));
        let mut system = match &file.system {
            SystemWord::BuiltIn(SystemName::LeaderFollower) => {
                Subject::Reference(file.leader_follower.into())
            }
            SystemWord::BuiltIn(SystemName::Raft) => Subject::Reference(file.raft.into()),
            SystemWord::BuiltIn(SystemName::MultiLeader) => {
                Subject::Reference(file.multi_leader.into())
            }
            SystemWord::BuiltIn(SystemName::Leaderless) => {
                Subject::Reference(file.leaderless.into())
            }
            SystemWord::BuiltIn(SystemName::Own) => {
                described(found_again(file.own.unwrap_or_default(), path))
            }
            SystemWord::Shipped(name) => {
                let mut system = read::shipped_system(name)?;
                let hosts = std::mem::take(&mut system.hosts);
                if file.hosts.is_empty() {
                    file.hosts = hosts;
                }
                described(system)
            }
            SystemWord::File(_) => described(named.ok_or_else(|| not_alone("a system file"))?),
        };
        system
            .described_mut()
            .map_or(Ok(()), SystemFile::imply)
            .map_err(|why| match &file.system {
                SystemWord::File(name) => PlanError::meaning(beside(name), why),
                _ => wrong(why),
            })?;
        let lab = file.lab.nodes.or(system.nodes()).unwrap_or(LAB_NODES);
        // A stored trial has its system inline, and says all about its load.
        if !matches!(file.system, SystemWord::BuiltIn(_)) {
            file.load.recovery.get_or_insert(Span(RECOVERY));
            file.load.rate = file.load.rate.or(system.is_attached().then_some(RATE));
        }
        if system.is(SystemFile::has_only_generator)
            && file.load.workload == Load::default().workload
        {
            file.load.workload = COMMAND.into();
        }
        file.load.recovery = Some(Span(file.load.recovery()));
        if let Some(image) = &mut file.lab.image {
            find_image(image, path);
        }
        let mut scenario = Self {
            name: file.name,
            seed: file.seed,
            label: file.label,
            purpose: file.purpose.unwrap_or_default(),
            nodes: members(file.hosts, lab, &system),
            system,
            lab_image: file.lab.image,
            lab_disks: file.lab.disks,
            regions: file.regions,
            load: file.load,
            faults: file.faults,
            expect: file.expect,
            reach: file.reach,
            waivers: BTreeMap::new(),
        };
        scenario.expand_regions();
        scenario.choose(file.options).map_err(wrong)?;
        Ok(scenario)
    }

    /// The scenario without its secrets, if its parts fit together.
    pub(crate) fn validated(self, path: &Path) -> Result<Self, PlanError> {
        let scenario = self.without_secrets(path)?;
        scenario
            .validate()
            .map_err(|reason| PlanError::meaning(path, reason))?;
        Ok(scenario)
    }

    /// Takes the options of a trial or a command line.
    pub(crate) fn choose(&mut self, options: BTreeMap<String, Word>) -> Result<(), String> {
        for (name, word) in options {
            match (settings::of_data(name.as_str().into()), &mut self.system) {
                (Ok(waiver), _) => drop(
                    self.waivers
                        .insert(waiver, truth(&name, &word.to_string())?),
                ),
                (_, Subject::Described(system)) => system.choose([(name, word)].into())?,
                (_, Subject::Reference(mode)) => {
                    return Err(format!(
                        "{name} stands under [options], which is for systems that a file describes; the \
                         table of {0} is [{0}]",
                        mode.name()
                    ));
                }
            }
        }
        Ok(())
    }

    /// A lab gets so many hosts for the data. Other hosts stay as they are.
    pub fn resize(&mut self, nodes: u8) {
        if self.uses_lab() {
            self.nodes = members(Vec::new(), nodes, &self.system);
        }
    }

    /// A file that stands alone, and resolves to the same scenario.
    pub(crate) fn to_file(&self) -> TrialFile {
        let is_by_url = self.system.described().is_some_and(SystemFile::is_by_url);
        let waivers = self
            .waivers
            .iter()
            .map(|(waiver, is_set)| (waiver.to_string(), Word::Truth(*is_set)));
        let mut file = TrialFile {
            seed: self.seed,
            label: self.label.clone(),
            purpose: (is_by_url || self.purpose != Purpose::Trial).then_some(self.purpose),
            options: waivers.collect(),
            load: self.load.clone(),
            faults: self.faults.clone(),
            expect: self.expect.clone(),
            reach: self.reach.clone(),
            lab: Lab {
                nodes: Some(self.lab_size().unwrap_or(LAB_NODES)),
                image: self.lab_image.clone(),
                disks: self.lab_disks,
            },
            regions: self.regions.clone(),
            hosts: self.hosts(&[]),
            ..TrialFile::new(&self.name, SystemWord::BuiltIn(self.system.kind()))
        };
        match self.system.clone() {
            Subject::Reference(Replication::LeaderFollower(mode)) => file.leader_follower = mode,
            Subject::Reference(Replication::Raft(mode)) => file.raft = mode,
            Subject::Reference(Replication::MultiLeader(mode)) => file.multi_leader = mode,
            Subject::Reference(Replication::Leaderless(mode)) => file.leaderless = mode,
            Subject::Described(system) => file.own = Some(*system),
        }
        file
    }

    /// The text of `plan.toml`. It does not name the cache in which a shipped database was unpacked.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut file = self.to_file();
        if let Some(system) = file.own.as_mut().filter(|system| system.is_unpacked()) {
            system.directory.clear();
        }
        settings::write(&file)
    }

    pub(crate) fn without_secrets(self, path: &Path) -> Result<Self, PlanError> {
        let Some(system) = self.system.described() else {
            return Ok(self);
        };
        let original = settings::to_data(&self.to_file());
        let mut data = original.clone();
        secrets::hide(&system.name, &mut data);
        if data == original {
            return Ok(self);
        }
        if data["own"]["client"]["program"] != original["own"]["client"]["program"] {
            tracing::warn!(
                "client.program has a secret, which every user of this machine can see; pass it in a variable"
            );
        }
        let mut file: TrialFile =
            settings::of_data(data).map_err(|error| PlanError::meaning(path, error.to_string()))?;
        if let Some(hidden) = &mut file.own {
            hidden
                .client
                .environment
                .clone_from(&system.client.environment);
        }
        Self::resolve(file, None, path)
    }
}

pub(super) fn truth(option: &str, value: &str) -> Result<bool, String> {
    value
        .parse()
        .map_err(|_| format!("options.{option} is {value:?}; write true or false"))
}

/// The settings of a system that is not tested would have no effect.
fn refuse_stray_tables(file: &TrialFile) -> Result<(), String> {
    let tables = [
        (
            SystemName::LeaderFollower,
            is_default(&file.leader_follower),
        ),
        (SystemName::Raft, is_default(&file.raft)),
        (SystemName::MultiLeader, is_default(&file.multi_leader)),
        (SystemName::Leaderless, is_default(&file.leaderless)),
        (SystemName::Own, file.own.as_ref().is_none_or(is_default)),
    ];
    let chosen = match file.system {
        SystemWord::BuiltIn(system) => system,
        SystemWord::Shipped(_) | SystemWord::File(_) => SystemName::Own,
    };
    match tables
        .into_iter()
        .find(|(system, is_empty)| *system != chosen && !is_empty)
    {
        None => Ok(()),
        Some((table, _)) => Err(format!(
            "there are options in [{table}], but the system is {}; write system = {table:?}",
            String::from(file.system.clone()),
            table = table.as_str()
        )),
    }
}

fn members(mut hosts: Vec<Host>, lab: u8, system: &Subject) -> Vec<Member> {
    if hosts.is_empty() {
        let plain = SystemFile::default();
        let names = system
            .described()
            .unwrap_or(&plain)
            .lab_nodes(lab)
            .into_iter();
        return names
            .map(|name| Member {
                name,
                control: Control::Lab,
            })
            .collect();
    }
    if let Some(system) = system.described() {
        hosts.sort_by_key(|host| !system.carries(&host.name, system.data_role()));
    }
    let is_by_url = system.described().is_some_and(SystemFile::is_by_url);
    // Whatever `ssh` has not been asked for keeps its default.
    hosts
        .iter_mut()
        .for_each(|host| host.omitted = Default::default());
    let member = |host: Host| Member {
        name: host.name.clone(),
        control: match is_by_url && host.via == Via::Local {
            true => Control::Endpoint(Box::new(host)),
            false => Control::Shell(Box::new(host)),
        },
    };
    hosts.into_iter().map(member).collect()
}

/// Finds the files of a stored system, which may come from another machine.
fn found_again(mut system: SystemFile, trial: &Path) -> SystemFile {
    let directory = &system.directory;
    if system.is_unpacked() && !directory.exists() {
        system.directory.clear();
    } else if directory.is_relative()
        && !directory.as_os_str().is_empty()
        && let Ok(beside) = trial.with_file_name(directory).canonicalize()
    {
        system.directory = beside;
    }
    let of_roles = system.roles.iter_mut().map(|role| &mut role.image);
    for image in of_roles.chain([&mut system.image, &mut system.client.drivers]) {
        find_image(image, trial);
    }
    system
}

/// A relative path is beside the trial, or else in the working directory.
fn find_image(image: &mut Recipe, trial: &Path) {
    for path in image
        .directory
        .iter_mut()
        .chain(&mut image.program)
        .filter(|path| path.is_relative())
    {
        if let Ok(beside) = std::path::absolute(trial.with_file_name(&*path))
            && (beside.exists() || path.to_string_lossy().contains('{'))
        {
            *path = beside;
        }
    }
}
