//! Checks that the parts of a scenario fit together.

use std::time::Duration;

use super::resolve::truth;
use super::scenario::{MAX_RPO, Subject, Waiver};
use super::{Scenario, SystemName, check_name};
use crate::hosts::inventory::Via;
use crate::suggest;
use crate::systems::clients::request::enough_for;
use crate::systems::description::roles::Role;
use crate::systems::workload::Objects;

impl Scenario {
    /// Refuses a trial that would never end. A stored one still opens.
    pub(crate) fn is_bounded(&self) -> Result<(), String> {
        match self.load.timeout > Duration::from_secs(3600) {
            true => Err(format!("{}: load.timeout must be at most 1h", self.name)),
            false => Ok(()),
        }
    }

    /// Checks what the form of a trial file alone does not say.
    pub(crate) fn validate(&self) -> Result<(), String> {
        check_name(&self.name)?;
        if self.nodes.is_empty() || self.lab_size() == Some(0) {
            return Err("lab.nodes is 0; give at least 1".into());
        }
        let Some(workload) = workloads::find(&self.load.workload) else {
            let names = workloads::WORKLOADS.iter().map(|workload| workload.name);
            return Err(suggest::unknown("workload", &self.load.workload, names));
        };
        // Asked for only where the load says so.
        let asked = |f: &&&str| match **f {
            "cas" => self.load.cas_percent > 0,
            "decrement" => self.load.decrement_percent > 0,
            _ => true,
        };
        let offered = self.system.operations();
        if self.load.delete_percent > 0
            && self.system.described().is_some()
            && !offered.contains(&"delete")
        {
            return Err(
                "load.delete-percent needs the operation delete; add it to the client".into(),
            );
        }
        let lacks = |f: &&&str| !offered.contains(f);
        if let Some(f) = workload.operations.iter().filter(asked).find(lacks) {
            let possible = workloads::WORKLOADS.iter().filter(|other| {
                let mut asked = other.operations.iter().filter(asked);
                asked.all(|f| offered.contains(f))
            });
            let remedy = match *f {
                "cas" | "decrement" => {
                    format!("; add {f} to its client, or set load.{f}-percent = 0")
                }
                _ => enough_for(possible),
            };
            let (workload, system) = (workload.name, self.system.name());
            let offered = match offered.is_empty() {
                true => "nothing".to_owned(),
                false => offered.join(", "),
            };
            return Err(format!(
                "the workload {workload} asks for {f}, which {system} does not do; it does \
                 {offered}{remedy}"
            ));
        }
        // The same word as that of counters, and more to answer.
        let unordered = matches!(
            self.system.kind(),
            SystemName::MultiLeader | SystemName::Leaderless
        );
        if self.load.objects() == Objects::Sequences && unordered {
            return Err(format!(
                "the workload {} asks each increment for the value that it made, which {} \
                 cannot give, as no node orders them; choose raft or leader-follower",
                workload.name,
                self.system.name()
            ));
        }
        self.load.validate()?;
        self.validate_beside()?;
        self.validate_roles()?;
        self.validate_regions()?;
        self.validate_faults()?;
        if self.lab_disks && !self.uses_lab() {
            return Err("lab.disks is for a lab on this machine; remove it, or the hosts".into());
        }
        if self.needs_disks() && !self.uses_lab() {
            let why = "faults of power and disks are for a lab on this machine, not for hosts of your own";
            return Err(why.into());
        }

        self.validate_system()
    }

    fn validate_system(&self) -> Result<(), String> {
        match &self.system {
            Subject::Reference(mode) => mode
                .validate(self.node_count())
                .map_err(|error| format!("{}: {error}", mode.name())),
            Subject::Described(system) => {
                for name in [
                    Waiver::MayDiffer,
                    Waiver::MayRestart,
                    Waiver::AcceptLossySettings,
                ]
                .map(|waiver| waiver.to_string())
                {
                    system
                        .chosen()
                        .get(&name)
                        .map(|value| truth(&name, value))
                        .transpose()?;
                }
                if system.options.contains_key(MAX_RPO)
                    && self.policy().measures_failover
                    && self.max_rpo().is_none()
                {
                    return Err(format!("options.{MAX_RPO} must be a time, such as \"5s\""));
                }
                system
                    .check()
                    .map_err(|reason| format!("system {}: {reason}", system.name))?;
                let hosts = self.hosts(&[]);
                if system.roles().iter().any(Role::runs)
                    && hosts.iter().any(|host| host.via == Via::Local)
                {
                    return Err(
                        "process.run needs a host for each node, and via = \"local\" is this machine; remove \
                         the hosts to get a lab"
                            .into(),
                    );
                }
                self.validate_consent(system)
            }
        }
    }
}
