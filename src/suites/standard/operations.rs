//! Fits the rounds of a standard trial to what a system file describes.

use crate::nemesis::rounds::{Condition, Fault, Procedure, Source};
use crate::systems::description::SystemFile;
use crate::systems::description::survival::ROLLBACK;
use crate::trial::Scenario;
use crate::trial::operations::lacks;

/// What a system's file would need for this trial.
pub(super) fn undescribed(file: &Scenario, system: &SystemFile) -> Option<&'static str> {
    match file.rounds()?.procedures.last()? {
        last if last.changes_version() => (system.old_version().is_empty()
            && system.operations.upgrade.is_empty())
        .then_some("operations.upgrade-from"),
        Procedure::Damage if !system.survives_on_one("damage") => {
            Some("\"damage\" in promises.survives")
        }
        last => lacks(system, last),
    }
}

pub(super) fn fit(trial: &mut Scenario, file: &Scenario) {
    let Some((system, mut fitted)) = trial
        .system
        .described()
        .cloned()
        .zip(trial.rounds().cloned())
    else {
        return;
    };
    let facts = &system.promises;
    if file.lab_size() == Some(1) {
        trial.resize(1);
        // The file describes its actions for a cluster, and one such as a transfer of leadership needs peers.
        if let Some(system) = trial.system.described_mut() {
            system.operations.actions.clear();
            system.operations.proofs.clear();
        }
    }
    if fitted.upgrades() {
        (fitted.old, fitted.options) = (system.old_version(), system.operations.upgrade.clone());
        let replaces = trial.data_count() >= 3 && !system.steps.changes_by_restart();
        fitted.procedures.retain(|one| {
            lacks(&system, one).is_none() && (*one != Procedure::Replace || replaces)
        });
        if fitted.has(&Procedure::RollingUpgrade) && system.survives(ROLLBACK) {
            fitted.procedures.push(Procedure::Rollback);
        } else if fitted.has(&Procedure::FullUpgrade)
            && system.survives_on_one(ROLLBACK)
            && system.mixes_versions()
            && trial.data_count() > 1
        {
            fitted.procedures.insert(0, Procedure::PartialRollback);
        }
    }
    // Later rounds would only blur which one it was.
    trial.load.stop_on_first = trial.promises_linearizability();
    // Without a failover, a victim and a partitioned minority would only wait.
    if facts.needs_majority || trial.has_fixed_primary() || trial.system.is_promoted() {
        fitted.quorum = Some(false);
    }
    if fitted.source == Source::Procedures {
        fitted.by = system.survives("power-loss").then_some(Fault::PowerLoss);
        if facts.needs_majority {
            fitted.under = vec![Condition::Nothing];
        } else if facts.in_memory {
            fitted.under = vec![
                Condition::Nothing,
                Condition::Partition,
                Condition::Failover,
            ];
        }
    }
    // These trials are short, and a copy of the data must have deletes to lose.
    if (fitted.has(&Procedure::Backup) || fitted.upgrades()) && trial.load.delete_percent > 0 {
        trial.load.delete_percent = 12;
    }
    // Frequent snapshots reach some bugs and hide others, such as a log that an election has left wrong.
    if [Procedure::FullUpgrade, Procedure::Resize, Procedure::Damage]
        .iter()
        .any(|one| fitted.has(one))
        || fitted.source == Source::CrashPoints && !fitted.cuts_elections()
    {
        super::fit::lower_thresholds(trial);
    } else if fitted.procedures == [Procedure::Actions] {
        // Maintenance takes time only with much data.
        super::fit::choose_varied(trial, <[_]>::last);
    }
    *trial.rounds_mut().expect("it has rounds") = fitted;
}

/// Why a system's file rules such a trial out.
pub(super) fn ruled_out(trial: &Scenario, base: &Scenario) -> Option<&'static str> {
    let (operations, system) = (trial.rounds()?, trial.system.described()?);
    if system.promises.in_memory && (operations.upgrades() || operations.has(&Procedure::Damage)) {
        return Some("the system file says promises.in-memory");
    }
    if !system.mixes_versions()
        && operations.has(&Procedure::RollingUpgrade)
        && trial.data_count() > 1
    {
        return Some("the system file says rolling-upgrades = false");
    }
    if operations.has(&Procedure::Promotion) && base.data_count() == 1 {
        return Some("there is only one node");
    }
    if system.promises.needs_majority && operations.has(&Procedure::FullUpgrade) {
        return Some("the system file says promises.needs-majority");
    }
    (trial.data_count() < base.data_count()
        && (!system.roles.is_empty() || system.steps.shard.is_some()))
    .then_some("one node cannot have all roles and shards")
}
