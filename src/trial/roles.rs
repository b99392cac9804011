//! The roles, processes and shards that a trial names, and how each process is observed.

use super::Scenario;
use super::scenario::Waiver;
use crate::nemesis::effects::Effect;
use crate::nemesis::fault::Fault;
use crate::nemesis::rounds::Procedure;
use crate::nemesis::table::target_words;
use crate::nemesis::target::Target;
use crate::nemesis::witness::{Service, Services};
use crate::suggest;
use crate::systems::description::process::ALL;
use crate::systems::description::roles::Role;
use crate::systems::layout::Layout;
use crate::systems::reference::CLIENT_PORT;

/// A panic of Go or Rust, and what a shell prints when its child dies of SIGSEGV or SIGABRT.
const USUALLY_FATAL: &str = r"^panic: |^fatal error: |^thread '.*' (\([0-9]+\) )?panicked at |^(Segmentation fault|Aborted)( \(core dumped\))?$";

impl Scenario {
    fn roles(&self) -> Vec<Role> {
        self.system
            .described()
            .map(|system| system.roles())
            .unwrap_or_default()
    }

    /// The role that a fault names, itself or by its process; or else that of the data.
    pub(super) fn role_of(&self, fault: &Fault) -> Option<Role> {
        let system = self.system.described()?;
        let has_process = |role: &Role| {
            role.process_names()
                .iter()
                .any(|name| Some(&**name) == fault.effect.process())
        };
        let mut roles = system.roles();
        roles.sort_by_key(|role| {
            (
                Some(&role.name) != fault.role.as_ref(),
                !has_process(role),
                role.name != system.data_role(),
            )
        });
        roles.into_iter().next()
    }

    pub(super) fn validate_roles(&self) -> Result<(), String> {
        if !self.uses_lab()
            && self
                .system
                .is(|system| system.roles().iter().any(|role| role.contained().is_some()))
        {
            return Err(
                "process.image runs only in a lab; remove the hosts, or write process.run"
                    .to_owned(),
            );
        }
        if let Some(count @ 1..) = self.system.described().map(|system| system.localhost.len())
            && !(self.uses_lab() && count == self.data_count())
        {
            return Err(format!(
                "localhost has the ports of {count} nodes; run it in a lab of that size, or change it"
            ));
        }
        let Some(system) = self
            .system
            .described()
            .filter(|system| !system.roles.is_empty())
        else {
            return Ok(());
        };
        system
            .check()
            .map_err(|reason| format!("system {}: {reason}", system.name))?;
        if let Some(role) = system
            .roles
            .iter()
            .find(|role| target_words().any(|word| word == role.name))
        {
            return Err(format!(
                "{} is a target of faults; give that role another name",
                role.name
            ));
        }
        system.check_nodes(&self.node_names())
    }

    /// Checks that the system has what a fault names.
    pub(super) fn validate_names(&self, fault: &Fault) -> Result<(), String> {
        let (roles, layout, system) = (self.roles(), self.layout(), self.system.name());
        let names = || layout.roles.iter().map(|(name, _)| name.as_str());
        match (&fault.role, &fault.target) {
            (Some(role), _) if layout.role(role).is_some() => {}
            (Some(word), Some(Target::All)) => {
                let words = Vec::from_iter(
                    target_words()
                        .map(String::from)
                        .chain(names().map(String::from))
                        .chain(self.regions.iter().map(|region| region.name.clone())),
                );
                return Err(suggest::unknown(
                    "target",
                    word,
                    words.iter().map(String::as_str),
                ));
            }
            (Some(_), _) if layout.roles.is_empty() => {
                return Err(format!("{system} has no roles; remove role"));
            }
            (Some(role), _) => return Err(suggest::unknown("role", role, names())),
            (None, _) => {}
        }
        let role = self.role_of(fault);
        if let Some(process) = fault.effect.process().filter(|name| *name != ALL) {
            let among = roles
                .iter()
                .filter(|role| fault.role.as_ref().is_none_or(|name| *name == role.name));
            let known = Vec::from_iter(
                among
                    .flat_map(Role::process_names)
                    .filter(|name| !name.is_empty()),
            );
            if known.is_empty() {
                return Err(format!("{system} has no named processes; remove process"));
            }
            if known.iter().all(|name| name != process) {
                return Err(suggest::unknown(
                    "process",
                    process,
                    known.iter().map(String::as_str),
                ));
            }
        }
        let is_of_data = role
            .as_ref()
            .is_none_or(|role| role.name.is_empty() || layout.holds_data(&role.name));
        if fault.shard.is_some()
            && !(is_of_data && self.system.is(|system| system.steps.shard.is_some()))
        {
            return Err(format!(
                "shard needs the step shard of {system}, and the role that holds the data; remove it"
            ));
        }
        let hit = match &fault.target {
            Some(Target::Nodes(names)) => names.clone(),
            Some(Target::Zones(zones)) => zones.concat(),
            _ => Vec::new(),
        };
        let named = role.filter(|_| {
            fault.role.is_some() || fault.effect.process().is_some_and(|name| name != ALL)
        });
        if let Some((system, role)) = self.system.described().zip(named)
            && let Some(node) = hit
                .iter()
                .find(|node| layout.position(node).is_some() && !system.carries(node, &role.name))
        {
            return Err(format!(
                "{node} does not have the role {}; name a node that has it",
                role.name
            ));
        }
        let senders = Vec::from_iter(fault.effect.senders().iter().map(ToString::to_string));
        if let Some(word) = layout
            .expand(&senders)
            .iter()
            .find(|name| layout.position(name).is_none())
        {
            let what = if layout.roles.is_empty() {
                "node"
            } else {
                "node or role"
            };
            return Err(suggest::unknown(
                what,
                word,
                layout.nodes.iter().map(String::as_str).chain(names()),
            ));
        }
        match (&fault.effect, &fault.target) {
            (Effect::Partition(cut), Some(Target::Ring | Target::Bridge)) if !cut.from.is_empty() || cut.direction.is_some() => {
                Err("from and direction need a target that names one side; choose another, or remove them".into())
            }
            (Effect::Leave(_), _) if !is_of_data => Err("only nodes with the data leave and join; remove role".into()),
            _ => Ok(()),
        }
    }

    /// The faults for the scheduler: with nodes in place of roles, and with the process that each role implies.
    pub(crate) fn faults_on(&self, layout: &Layout) -> Result<Vec<Fault>, String> {
        let mut faults = self.faults.clone();
        for (number, fault) in (1..).zip(&mut faults) {
            if let Some(shard) = fault.shard.filter(|shard| *shard > layout.shards.len()) {
                return Err(format!(
                    "fault {number} names shard {shard}, and there are {}; correct it",
                    layout.shards.len()
                ));
            }
            if let Some(operations) = fault.effect.rounds_mut() {
                self.complete_versions(operations);
            }
            let senders = Vec::from_iter(fault.effect.senders().iter().map(ToString::to_string));
            fault.effect.set_senders(
                layout
                    .expand(&senders)
                    .into_iter()
                    .map(Into::into)
                    .collect(),
            );
            let Some(role) = self.role_of(fault).filter(|_| !layout.roles.is_empty()) else {
                continue;
            };
            if fault.effect.process().is_some_and(|name| name != ALL) {
                fault.role = Some(role.name.clone());
            } else if fault.role.is_some() {
                fault.effect.default_to(&role.process_names()[0]);
            }
        }
        Ok(faults)
    }

    /// How the system is observed from outside.
    pub(crate) fn services(&self) -> Services {
        let may_restart = self.waives(Waiver::MayRestart);
        let Some(system) = self.system.described() else {
            let all = (0..self.node_count()).map(|node| Service {
                node,
                port: CLIENT_PORT,
                may_restart,
                ..Service::default()
            });
            return Services {
                all: all.collect(),
                ..Services::default()
            };
        };
        let mut all = Vec::new();
        for (node, member) in self.nodes.iter().enumerate() {
            for role in system.roles_of(&member.name) {
                for (at, name) in role.process_names().into_iter().enumerate() {
                    let process = role.processes.get(at).cloned().unwrap_or_default();
                    let mut logs = role.logs.clone();
                    logs.sort_by_key(|log| Some(log) != process.output().as_ref());
                    all.push(Service {
                        node,
                        process: name,
                        port: role.port,
                        logs,
                        may_restart: may_restart || process.may_restart || role.is_bystander(),
                        is_supervised: process.may_restart,
                        has_siblings: role.processes.len() > 1,
                        is_foreign: process.run.is_none(),
                    });
                }
            }
        }
        let mut fatal = Vec::from_iter(system.promises.fatal.iter().cloned().map(String::from));
        // A process that a wrapper replaces within milliseconds leaves no other trace.
        let is_logged = |service: &Service| !service.logs.is_empty() && !service.may_restart;
        if fatal.is_empty() && system.deploy && all.iter().all(is_logged) {
            fatal.push(USUALLY_FATAL.to_owned());
        }
        if system.deploy && all.iter().any(|service| !service.logs.is_empty()) {
            fatal.push(crate::hosts::uncaught::SANITIZER_REPORT.to_owned());
        }
        Services {
            all,
            fatal,
            keeps_disks: self.keeps_disks(),
            is_promoted_by_steps: self
                .faults
                .iter()
                .any(|fault| fault.promote_after.is_some())
                || self
                    .rounds()
                    .is_some_and(|all| all.has(&Procedure::Promotion)),
        }
    }
}

#[cfg(test)]
mod tests;
