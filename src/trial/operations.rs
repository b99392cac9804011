//! What the fault `operations` needs of a system file, and the versions that a trial runs.

use std::collections::BTreeMap;

use super::Scenario;
use crate::nemesis::rounds::{Procedure, Rounds};
use crate::systems::description::{SystemFile, Word};
use crate::systems::workload::Objects;

/// What a system file lacks for a procedure.
pub(crate) fn lacks(system: &SystemFile, procedure: &Procedure) -> Option<&'static str> {
    let steps = &system.steps;
    let (has, what) = match procedure {
        Procedure::Actions | Procedure::Action(_) => {
            (!system.operations.actions.is_empty(), "operations.actions")
        }
        Procedure::Replace | Procedure::Resize => (
            steps.leave.is_some() && steps.join.is_some(),
            "the steps leave and join",
        ),
        Procedure::Promotion => (
            steps.promote.is_some() && steps.rejoin.is_some(),
            "the steps promote and rejoin",
        ),
        Procedure::Backup => (steps.backup.is_some(), "the steps backup and restore"),
        _ => return None,
    };
    (!has).then_some(what)
}

impl Scenario {
    /// The options that nodes have at some time, in place of those of the system.
    pub(crate) fn other_options(&self) -> Vec<BTreeMap<String, Word>> {
        let of_faults = self.faults.iter().map(|fault| fault.effect.options());
        let all = of_faults.chain(self.rounds().map(|one| one.old.clone()));
        all.filter(|options| !options.is_empty()).collect()
    }

    /// Whether it proves nothing unless a node has run two versions.
    pub(crate) fn upgrades(&self) -> bool {
        let is_version = |name: &String| name.ends_with("version");
        self.rounds().is_some_and(Rounds::upgrades)
            || self
                .other_options()
                .iter()
                .any(|options| options.keys().any(is_version))
    }

    /// Gives both versions the same options, so that either replaces the other.
    pub(super) fn complete_versions(&self, operations: &mut Rounds) {
        let chosen = self
            .system
            .described()
            .map(SystemFile::chosen)
            .unwrap_or_default();
        for (name, value) in chosen {
            if operations.old.contains_key(&name) || operations.options.contains_key(&name) {
                for options in [&mut operations.old, &mut operations.options] {
                    options
                        .entry(name.clone())
                        .or_insert(Word::Text(value.clone()));
                }
            }
        }
    }

    /// Whether it is known what a backup of its workload must hold.
    pub(super) fn is_accounted(&self) -> bool {
        matches!(
            self.load.objects(),
            Objects::Registers
                | Objects::Sets
                | Objects::Accounts
                | Objects::Lists
                | Objects::Counters
        ) || self.load.workload == "log"
    }

    pub(super) fn validate_operations(&self) -> Result<(), String> {
        self.validate_rounds()?;
        let Some((operations, system)) = self.rounds().zip(self.system.described()) else {
            return Ok(());
        };
        system.clone().choose(operations.old.clone())?;
        let (nodes, has_shards) = (self.data_count(), system.steps.shard.is_some());
        for procedure in &operations.procedures {
            let needs = lacks(system, procedure).or(match procedure {
                Procedure::Resize | Procedure::Backup if has_shards => {
                    Some("a system without shards")
                }
                Procedure::Resize if nodes < 5 => Some("five nodes"),
                Procedure::Replace if system.steps.changes_by_restart() => {
                    Some("a command for the step leave")
                }
                Procedure::Replace | Procedure::Damage | Procedure::Restart if nodes < 3 => {
                    Some("three nodes")
                }
                Procedure::Promotion if nodes < 2 => Some("two nodes"),
                Procedure::Backup if !self.is_accounted() => {
                    Some("the workload register, set, counter, log, append or bank")
                }
                _ => None,
            });
            if let Some(what) = needs {
                return Err(format!(
                    "the procedure {} needs {what}",
                    serde_json::json!(procedure)
                ));
            }
        }
        Ok(())
    }
}
