//! The faults of a trial, and whether its system and its hosts can have them.

use std::collections::BTreeSet;
use std::time::Duration;

use fixtures::failpoint::Failpoint;

use super::Scenario;
use super::scenario::{Control, Subject};
use crate::hosts::doctor;
use crate::hosts::inventory::Via;
use crate::nemesis::effects::{Effect, Kind};
use crate::nemesis::fault::{Fault, Trigger, validate_triggers};
use crate::nemesis::rounds::{Crash, Moment, Rounds};
use crate::suggest;

use crate::nemesis::target::Target;
use crate::nemesis::timetable::{self, Occurrence, Step};

/// A fault comes at most so often.
const MOST_TIMES: u128 = 10_000;

impl Scenario {
    pub(crate) fn has_fault(&self, kind: Kind) -> bool {
        self.faults.iter().any(|fault| fault.effect.kind() == kind)
// Clocks must be prepared.
|| kind == Kind::Clock && self.random_rounds().is_some_and(|all| all.round.iter().any(|round| round.fault.kind() == Some(kind)))
    }

    /// Whether the data of its nodes is copied after each crash. That would delay faults whose times the user has chosen.
    pub(crate) fn keeps_disks(&self) -> bool {
        let crashes = self.has_fault(Kind::Kill) || self.has_fault(Kind::PowerLoss);
        self.uses_lab()
            && self.system.described().is_some()
            && !self.needs_disks()
            && (self.has_rounds() || crashes && self.policy().is_chosen())
    }

    /// Whether hosts need disks of their own, which only a lab has.
    pub(crate) fn needs_disks(&self) -> bool {
        self.lab_disks
            || self.breaks_disks()
            || self.has_fault(Kind::PowerLoss) && !self.watches_files()
    }

    /// Whether its servers run under the tracer of file calls.
    pub(crate) fn watches_files(&self) -> bool {
        let policy = self.policy();
        self.has_rounds()
            || self.keeps_clock()
            || self.has_fault(Kind::PowerLoss)
                && self.can_watch_files()
                && (policy.is_of_set || policy.is_drawn || !doctor::is_real_root())
    }

    pub(crate) fn can_watch_files(&self) -> bool {
        let has_shells = self.nodes.iter().all(|node| match &node.control {
            Control::Lab => true,
            Control::Shell(host) => host.via == Via::Ssh,
            Control::Endpoint(_) => false,
        });
        has_shells
            && self.system.is(|system| system.deploy)
            && !self.breaks_disks()
            && !self.lab_disks
    }

    /// The same trial with real disks in place of the tracer. Crash points cannot do without that.
    pub(crate) fn on_real_disks(&self) -> Option<Self> {
        // What containers share is on no node's disk, so a real power loss would spare it too.
        let shares_files = self.system.is(|system| {
            let project = system.project_in_lab();
            let mut mounts = project.iter().flat_map(|(_, own)| own.mounts.values());
            mounts.any(|one| one.shared.is_some())
        });
        let can = self.uses_lab() && self.watches_files() && !self.has_rounds() && !shares_files;
        (can && self.regions.is_empty()).then(|| Self {
            lab_disks: true,
            ..self.clone()
        })
    }

    /// Whether a clock stays wrong. Only a server that starts under the tracer never sees the right time.
    pub(crate) fn keeps_clock(&self) -> bool {
        self.faults.iter().any(|fault| fault.effect.stays())
    }

    /// The logs and pid files of all roles.
    pub(crate) fn files_without_data(&self) -> Vec<String> {
        let roles = self.system.described().into_iter().flat_map(|system| {
            self.nodes
                .iter()
                .flat_map(|node| system.roles_of(&node.name))
        });
        Vec::from_iter(BTreeSet::from_iter(roles.flat_map(|role| {
            let pid_files = role
                .processes
                .into_iter()
                .filter_map(|process| process.pid_file);
            pid_files.chain(role.logs)
        })))
    }

    fn breaks_disks(&self) -> bool {
        let kinds = [
            Kind::DiskError,
            Kind::DiskFull,
            Kind::DiskOld,
            Kind::DiskReadOnly,
        ];
        kinds.into_iter().any(|kind| self.has_fault(kind))
    }

    /// A trial of the user's own that repeats one crash of this one.
    pub(crate) fn aimed_at(&self, crash: &Crash, rivals: &[Crash]) -> Self {
        let rivals = rivals.iter().filter(|rival| rival.during == crash.during);
        let crashes = Vec::from_iter([crash].into_iter().chain(rivals));
        let mut trial = Self {
            purpose: Default::default(),
            reach: Vec::new(),
            ..self.clone()
        };
        let has_role = self.system.has_leader()
            && self.data_count() > 1
            && crashes.iter().all(|one| one.was_leader == crash.was_leader);
        for fault in &mut trial.faults {
            if fault
                .effect
                .rounds_mut()
                .is_some_and(|all| all.aim_at(&crashes))
                && has_role
            {
                fault.target = Some(if crash.was_leader {
                    Target::Leader
                } else {
                    Target::Follower
                });
            }
        }
        if crash.during != Moment::Compaction && trial.faults != self.faults {
            trial.load.large_kb = 0;
        }
        trial
    }

    /// What the faults without a trigger do, and when.
    pub(crate) fn steps(&self) -> Vec<(Duration, Step, Occurrence)> {
        timetable::steps(&self.faults, self.load.time, self.seed)
    }

    pub(crate) fn has_concurrent_faults(&self) -> bool {
        let faults = &self.faults;
        let occurrences = timetable::occurrences(faults, self.load.time, self.seed);
        !timetable::is_sequential(faults, &occurrences)
            || self.has_rounds()
            || faults.iter().any(|fault| fault.trigger().is_some())
    }

    /// Whether the load ends when the cluster has recovered from the last fault.
    pub(crate) fn ends_after_faults(&self) -> bool {
        self.load.until_recovered && !self.faults.is_empty()
    }

    pub(crate) fn has_failover(&self) -> bool {
        self.has_fault(Kind::Failover)
    }

    pub(crate) fn needs_agent(&self) -> bool {
        let needs = |fault: &Fault| fault.effect.nature().needs_agent || fault.watches_logs();
        self.system.described().is_some() && self.has_fault(Kind::Clock)
            || self.watches_files()
            || self.faults.iter().any(needs)
// It makes faults cheaper, and a lab has it without an upload.
|| self.uses_lab() && self.warms_up()
    }

    /// Checks that hosts can do what it asks for, and not simulated nodes alone.
    pub(crate) fn on_hosts(&self) -> Result<(), String> {
        self.is_bounded()?;
        let is_reference = self.system.described().is_none();
        let impossible = self.faults.iter().find_map(|fault| match fault.effect.kind() {
            Kind::Leave if is_reference => Some("the fault leave is for systems whose file has the steps leave and join".to_owned()),
            Kind::Operations | Kind::Rounds if is_reference => Some(format!("the fault {} is for systems that a file describes", fault.kind())),
            Kind::Crashes if is_reference => Some("the fault crashes is for systems that a file describes; give a kill a step instead".to_owned()),
            _ if is_reference && !fault.effect.options().is_empty() => {
                Some("a fault can change the options of systems that a file describes, and of no others".to_owned())
            }
            kind => (!kind.row().on_hosts).then(|| format!("the fault {} is done to simulated nodes alone; try schism sim", fault.kind())),
        });
        impossible.map_or(Ok(()), |why| Err(format!("{}: {why}", self.name)))
    }

    /// A step must be one that the nodes come to.
    fn validate_step(&self, word: &str) -> Result<(), String> {
        let system = self.system.name();
        let Subject::Reference(replication) = &self.system else {
            return Err(format!(
                "step is for the reference nodes: {system} cannot be made to fail at {word}; leave \
                 it out"
            ));
        };
        let steps = Failpoint::ALL.iter().copied();
        let steps = steps.filter(|step| step.is_step_of(replication));
        let names: Vec<&str> = steps.map(Failpoint::name).collect();
        if names.contains(&word) {
            return Ok(());
        }
        match Failpoint::find(word) {
            Some(_) => Err(format!(
                "the nodes of {system} never come to the step {word}; choose {}",
                names.join(", ")
            )),
            None => Err(suggest::unknown("step", word, names.iter().copied())),
        }
    }

    pub(super) fn validate_faults(&self) -> Result<(), String> {
        for (number, fault) in (1..).zip(&self.faults) {
            let valid = self
                .validate_fault(fault)
                .and_then(|()| self.validate_needs(fault));
            valid.map_err(|why| format!("fault {number}: {why}"))?;
        }
        self.validate_operations()?;
        if let Some(fault) = self
            .faults
            .iter()
            .find(|fault| fault.effect.rounds().is_some())
        {
            let kind = fault.kind();
            let may_meet = |other: &Fault| {
                std::ptr::eq(other, fault)
                    || matches!(
                        other.effect.kind(),
                        Kind::Action | Kind::Slow | Kind::DiskSlow
                    )
            };
            if !self.faults.iter().all(may_meet) || fault.every.is_some() || fault.role.is_some() {
                return Err(format!(
                    "the fault {kind} chooses its own nodes, partitions and repeats; remove every, role, and all other faults but action, slow and disk-slow"
                ));
            }
            if self.lab_disks {
                return Err(format!(
                    "the fault {kind} needs the tracer, which real disks replace; remove lab.disks"
                ));
            }
            if self.system.described().is_some() && !self.can_watch_files() {
                return Err(format!(
                    "the fault {kind} needs servers that schism starts, in a lab or over SSH"
                ));
            }
            if let Some(crashes) = self.rounds().filter(|_| !self.runs_procedures())
                && fault.at + crashes.longest() > self.load.time
            {
                return Err(format!(
                    "the crashes take {:?}; give them a shorter time, or the load a longer one",
                    crashes.longest()
                ));
            }
        }
        let load = &self.load;
        if (load.cut_off_only_reads || load.abandon_percent > 0)
            && self.system.described().is_none()
        {
            return Err("load.cut-off-only-reads and load.abandon-percent are not for the reference nodes; remove them".into());
        }
        if load.large_kb > 0 && !self.rounds().is_some_and(Rounds::fills_logs) {
            return Err("load.large-kb needs the fault crashes with during = [\"compaction\"]; add that, or remove it".into());
        }
        if self.keeps_clock() && !self.can_watch_files() {
            return Err("a clock stays wrong only in servers that schism starts from a system file; write for in place of stays".into());
        }
        validate_triggers(&self.faults)
    }

    /// The nodes of a fault's role.
    pub(super) fn group_of(&self, fault: &Fault) -> Vec<String> {
        let mut nodes = self.node_names();
        if let Some((system, role)) = self.system.described().zip(self.role_of(fault)) {
            nodes.retain(|node| system.carries(node, &role.name));
        }
        nodes
    }

    fn validate_fault(&self, fault: &Fault) -> Result<(), String> {
        self.validate_names(fault)?;
        fault.validate(self.load.time)?;
        let nodes = match &fault.target {
            Some(Target::Nodes(_) | Target::Zones(_)) => self.node_names(),
            _ => self.group_of(fault),
        };
        fault
            .target
            .iter()
            .try_for_each(|target| target.is_in(&nodes))?;
        let every = fault.every.unwrap_or(Duration::MAX);
        let times = self.load.time.as_nanos() / every.as_nanos().max(1);
        if times > MOST_TIMES {
            let f = fault.kind();
            return Err(format!(
                "the {f} comes every {every:?}, {times} times in the load; at most {MOST_TIMES} \
                     times are possible"
            ));
        }
        if let Some(step) = fault.effect.step() {
            self.validate_step(step)?;
        }
        if fault.promote_after.is_some() && !self.system.kind().is_promoted_by_operator() {
            return Err(format!(
                "promote-after is for systems whose leader an operator chooses; the nodes of {} \
                     choose it themselves",
                self.system.name()
            ));
        }
        Ok(())
    }

    fn validate_needs(&self, fault: &Fault) -> Result<(), String> {
        let system = self.system.name();
        let needs_followers = fault.promote_after.is_some()
            || matches!(
                fault.target,
                Some(Target::Follower | Target::Followers | Target::Ahead)
            );
        // Behind the address of an attached system can be any number of nodes.
        let is_alone = fault.effect.nature().needs_peers && self.node_count() < 2
            || needs_followers && self.group_of(fault).len() < 2;
        if is_alone && !self.is_attached() {
            return Err(format!(
                "this {} needs at least two nodes; give more under [lab]",
                fault.kind()
            ));
        }
        if matches!(&fault.effect, Effect::Partition(cut) if cut.partial)
            && (self.node_count() < 3
                || matches!(
                    fault.target,
                    Some(Target::OneWay | Target::Ring | Target::Bridge)
                ))
        {
            return Err(
                "a partial partition needs three nodes, and a target that names one side".into(),
            );
        }
        if matches!(fault.effect, Effect::Failover(_)) && !self.is_attached() {
            return Err(
                "a failover is for attached clusters; use kill, partition or action".into(),
            );
        }
        match fault.trigger() {
            Some(Trigger::Log(_))
                if self
                    .system
                    .is(|system| system.roles().iter().all(|role| role.logs.is_empty())) =>
            {
                Err(format!(
                    "a log trigger needs logs, and {system} has none; write logs = [\"FILE\"] in its file"
                ))
            }
            Some(Trigger::Log(_)) if self.is_attached() => Err(format!(
                "a log trigger needs the agent, and nothing is uploaded to {system}, which is attached; \
                 choose another trigger"
            )),
            Some(Trigger::NewLeader) if !self.system.has_leader() => Err(format!(
                "{system} has no leader, or no step leads that finds it; choose another trigger"
            )),
            _ => Ok(()),
        }
    }
}
