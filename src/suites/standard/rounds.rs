//! The clusters on which the default run plays rounds.

use std::time::Duration;

use crate::nemesis::rounds::{Fault, Ingredient, Length, NodeRole, Procedure, Round};
use crate::settings::Span;
use crate::suites::shrink::rounds::fewer_workloads;
use crate::systems::client::Route;
use crate::systems::description::SystemFile;
use crate::systems::description::survival::After;
use crate::systems::workload::Objects;
use crate::trial::Scenario;

/// The name of all of them.
pub(super) const ALL: &str = "rounds";
/// One node has fewer combinations, and the user's hosts take one cluster at a time.
const CLUSTERS: (usize, usize) = (4, 21);

/// The `special` clusters follow the first of each setting, and take the place of the last ones.
pub(super) fn all(trial: &Scenario, special: Vec<(String, Scenario)>) -> Vec<(String, Scenario)> {
    let mut all = clusters(trial);
    let first = CLUSTERS.0.min(all.len());
    all.splice(first..first, special);
    all.truncate(CLUSTERS.1);
    all
}

/// The cluster of a workload that cannot run beside others.
pub(super) fn apart(trial: &Scenario) -> Option<(String, Scenario)> {
    let (_, mut cluster) = clusters(trial).into_iter().next()?;
    cluster
        .random_rounds_mut()?
        .without
        .push(crate::trial::rounds::THOUSANDS.to_owned());
    Some((format!("{ALL}-{}", trial.load.workload), cluster))
}

/// The cluster whose leader is paused again and again beside leases. A lease is a promise about time, which a pause tests most, and few
/// drawn rounds have one that is long enough. What a leader does as it resumes is a race, so it takes many pauses, which cost little.
pub(super) fn of_leases(trial: &Scenario) -> Option<(String, Scenario)> {
    let mut workloads = trial.load.workloads();
    let at = workloads.position(|name| Objects::of(name) == Objects::Leases)?;
    let mut cluster = fewer_workloads(trial, at)?;
    let rounds = cluster.random_rounds_mut()?;
    rounds.round = vec![Round::of([
        Ingredient::Victim(NodeRole::Leader),
        Ingredient::Fault(Fault::Pause),
        Ingredient::Length(Length::Noticed),
    ])];
    (rounds.repeat, rounds.time) = (true, Some(Span(Duration::from_secs(60))));
    cluster.validate().ok()?;
    Some((format!("{ALL}-leases"), cluster))
}

/// The clusters take turns with the low thresholds, the other extreme, the makers' defaults, and a mixture. The settings are not
/// drawn, since each kind has bugs of its own, and a short run has time only for the first two.
fn choose_settings(cluster: &mut Scenario, system: &SystemFile, at: usize) {
    let varied = system.explore.vary.iter().enumerate();
    let options = varied.filter_map(|(nth, (name, values))| {
        let turn = match at % 4 {
            0 => 0,
            1 => values.len().checked_sub(1)? + at / 4 * (nth + 1),
            2 => return None,
            _ => at / 4 + nth,
        };
        let value = values.get(turn.checked_rem(values.len())?)?;
        Some((name.clone(), value.clone()))
    });
    let chosen = cluster.choose(options.collect());
    chosen.expect("the system file was checked");
}

fn clusters(trial: &Scenario) -> Vec<(String, Scenario)> {
    let Some(system) = trial.system.described() else {
        return Vec::new();
    };
    let count = if trial.data_count() == 1 || !trial.uses_lab() || trial.has_late_effects() {
        CLUSTERS.0
    } else {
        CLUSTERS.1
    };
    Vec::from_iter((0..count).map(|at| {
        let mut cluster = trial.clone();
        choose_settings(&mut cluster, system, at);
        // A follower that serves a read all the same, as just after its start, may be behind.
        if at % 4 == 2 && system.followers_refuse_reads() {
            cluster.load.clients_ask = Route::Random;
        }
        let rounds = cluster.random_rounds_mut().expect("it is their trial");
        // An excuse would cover much of a cluster's life, so what has one gets clusters of its own.
        let may_have_excuse = at % 4 == 3;
        let harsh = [Fault::PowerLoss, Fault::DiskError][at / 4 % 2];
        let is_undeclared = system.promises.survives.is_none()
            && !system.promises.in_memory
            && harsh
                .kind()
                .is_some_and(|kind| !system.survives_on_one(kind.row().name));
        rounds.by = (may_have_excuse && is_undeclared).then_some(harsh);
        let excused = system
            .exceptions()
            .filter(|_| !may_have_excuse)
            .flat_map(|(_, after)| match after {
                After::KillAll if trial.data_count() > 1 => &["kill-all", "power-off-all"][..],
                After::Kill | After::KillAll => &["kill", "power-loss", "disk-error"],
                After::TornWrite | After::Failover => &[],
            });
        // Half of the clusters run untraced. The others leave them the faults of links, to have more of their own.
        let of_others: &[&str] = match (at + at / 4) % 2 {
            _ if count == CLUSTERS.0 || system.promises.in_memory => &[],
            1 if rounds.by.is_none() => &crate::trial::rounds::TRACED,
            // A cut transfer holds and resets its connection, and needs the low thresholds of the first cluster.
            _ => &["lost-replies", "slow", "loss"],
        };
        rounds.without = std::collections::BTreeSet::from_iter(excused.chain(of_others))
            .into_iter()
            .map(|name| (*name).to_owned())
            .collect();
        // The longest absence is costly, so a quarter of the clusters have it, with both extremes of the settings.
        rounds
            .without
            .extend((at % 8 >= 2).then(|| crate::trial::rounds::THOUSANDS.to_owned()));
        (format!("{ALL}-{}", at + 1), cluster)
    }))
}

/// A cluster that is in the middle of the upgrade or the resizing of `scripted` during its rounds.
pub(super) fn changing(trial: &Scenario, scripted: &Scenario) -> Option<(String, Scenario)> {
    let all = scripted.rounds().filter(|_| scripted.data_count() > 1)?;
    let (procedure, name) = [
        (Procedure::RollingUpgrade, "upgrade"),
        (Procedure::Resize, "resize"),
    ]
    .into_iter()
    .find(|(procedure, _)| all.has(procedure))?;
    let (_, mut cluster) = clusters(trial).into_iter().next()?;
    if let Some(size) = scripted
        .lab_size()
        .filter(|size| Some(*size) != cluster.lab_size())
    {
        cluster.resize(size);
    }
    let rounds = cluster.random_rounds_mut()?;
    (rounds.procedures, rounds.old, rounds.options) =
        (vec![procedure], all.old.clone(), all.options.clone());
    Some((format!("{ALL}-{name}"), cluster))
}
