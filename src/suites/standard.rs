//! The standard trials: what a system gets that comes without a trial.
//!
//! Each file of `trials/standard` takes one class of replication bugs. Here it gets the system, a workload that the
//! client has, and the claims that the system promises.

mod builder;
pub(super) mod fit;
pub(crate) mod modes;
pub(super) mod operations;
mod parts;
mod rounds;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use self::builder::Builder;
use crate::consent::Consent;
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::Procedure;
use crate::nemesis::target::Target;
use crate::suggest;
use crate::trial::checklist::{Checklist, State, Topic};
use crate::trial::claim::{Claim, Expected};
use crate::trial::file::SystemWord;
use crate::trial::situation::Situation;
use crate::trial::{Label, Scenario, SystemName, read};

/// The trials of a system.
#[derive(Default)]
pub(crate) struct Standard {
    pub trials: Vec<Scenario>,
    /// The trials and operations that the system does not get, and why.
    pub left_out: Vec<String>,
    pub checklist: Checklist,
}

/// Why a system does not get a trial.
enum Obstacle {
    /// Its file rules the trial out, which waives what only that trial checks.
    Key(String),
    /// schism cannot run it.
    Limit(String),
}

/// The system that a word names: a reference mode, a shipped database or a system file. None if it is no system.
pub(crate) fn system(word: &Path, consent: Option<Consent>) -> Result<Option<Scenario>, String> {
    let name = word.to_string_lossy();
    let system = match SystemWord::try_from(name.to_string()) {
        _ if word.is_file() => {
            read::is_system_file(word).then(|| SystemWord::File(word.to_owned()))
        }
        _ if word.extension().is_some() => None,
        Ok(shipped @ SystemWord::Shipped(_)) => Some(shipped),
        Ok(SystemWord::BuiltIn(SystemName::Own)) => None,
        Ok(SystemWord::BuiltIn(system)) => return Ok(mode(&name, Some(system))),
        _ => return Ok(mode(&name, None)),
    };
    let Some(system) = system else {
        return Ok(None);
    };
    let mut base = Scenario::of_system(system, consent).map_err(|error| error.to_string())?;
    base.name = base.system.name().to_owned();
    choose_options(&mut base)?;
    choose_recovery(&mut base);
    Ok(Some(base))
}

fn choose_recovery(base: &mut Scenario) {
    let recovery = base
        .system
        .described()
        .and_then(|system| system.timing.recovery);
    base.load.recovery = Some(crate::settings::Span(
        recovery.unwrap_or(Duration::from_secs(60)),
    ));
}

/// Applies `explore.options`.
fn choose_options(base: &mut Scenario) -> Result<(), String> {
    match base.system.described().filter(|system| system.deploy) {
        Some(system) => base.choose(system.explore.options.clone()),
        None => Ok(()),
    }
}

/// A reference mode of that name, or else the first of that system. It promises what holds in all its cases.
fn mode(name: &str, system: Option<SystemName>) -> Option<Scenario> {
    let all = super::selection::modes();
    let first = all.iter().find(|trial| trial.mode == name).or_else(|| {
        let mut of_system = all
            .iter()
            .filter(|trial| Some(trial.plan.system.kind()) == system);
        of_system
            .clone()
            .find(|trial| trial.mode == "semi-sync")
            .or(of_system.next())
    })?;
    let mut base = Scenario {
        name: first.mode.clone(),
        faults: Vec::new(),
        ..first.plan.clone()
    };
    // The standard trials do not move clocks.
    for case in all
        .iter()
        .filter(|case| case.mode == first.mode && !case.plan.has_fault(Kind::Clock))
    {
        let doubtful = case
            .plan
            .expect
            .iter()
            .filter(|(_, expected)| **expected != Expected::Held);
        base.expect
            .extend(doubtful.map(|(claim, _)| (*claim, Expected::Any)));
        base.waivers.extend(&case.plan.waivers);
    }
    if base.expect.get(&Claim::LINEARIZABLE) == Some(&Expected::Held) {
        // Then it promises all that is usual.
        base.expect
            .retain(|_, expected| *expected != Expected::Held);
    } else {
        base.expect.insert(Claim::NO_CRASH, Expected::Held);
    }
    base.load.recovery = Some(crate::settings::Span(
        base.load.recovery().max(Duration::from_secs(20)),
    ));
    Some(base)
}

impl Standard {
    /// `speaks` has the operations of the system's client. `only` selects trials by name.
    pub(crate) fn of(base: &Scenario, speaks: &[&str], only: &[String]) -> Result<Self, String> {
        let (builder, checklist) = (
            Builder::new(base, speaks, only)?,
            Checklist::of_promises(base),
        );
        let trials = builder.trials(&checklist);
        let clusters = trials
            .iter()
            .filter(|(_, trial)| trial.random_rounds().is_some())
            .map(|(name, _)| name.clone());
        let only = &Vec::from_iter(only.iter().flat_map(|word| {
            match word == rounds::ALL && base.can_watch_files() {
                true => clusters.clone().collect(),
                false => vec![word.clone()],
            }
        }));
        let names = trials.iter().map(|(name, _)| name.as_str());
        if let Some(word) = only
            .iter()
            .find(|word| names.clone().all(|name| name != *word))
        {
            return Err(suggest::unknown(
                "standard trial of this system",
                word,
                names,
            ));
        }
        let mut set = Self {
            checklist,
            ..Self::default()
        };
        set.select(trials, &builder, only);
        if only.is_empty() && base.can_watch_files() && !builder.lacking.is_empty() {
            set.left_out.push(format!(
                "more operations would be tested with: {}",
                builder.lacking.join("; ")
            ));
        }
        let unused = fit::unused(&set.trials, speaks);
        if only.is_empty() && base.system.described().is_some() && !unused.is_empty() {
            set.left_out.push(format!(
                "no standard trial uses these operations of the client: {}",
                unused.join(", ")
            ));
        }
        Ok(set)
    }

    /// Keeps the trials that can run and are asked for, and tells the checklist why the others do not run.
    fn select(&mut self, trials: Vec<(String, Scenario)>, builder: &Builder<'_>, only: &[String]) {
        let (base, checklist) = (builder.base, &mut self.checklist);
        let (mut unselected, mut ruled_out) = (Vec::new(), Vec::new());
        let mut left_out: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, mut trial) in trials {
            trial.name = format!("{}-{}", base.name, name.replace('_', "-"));
            trial.label = Some(Label {
                mode: base.name.clone(),
                fault: name.clone(),
            });
            let needs_lab = trial.has_fault(Kind::PowerLoss)
                || trial.has_rounds()
                || builder.of_lab.contains(&name);
            let (is_named, file) = (
                only.contains(&name),
                builder.files.iter().find(|file| file.name == name),
            );
            let obstacle = file
                .and_then(|file| wrong_size(file, base))
                .or_else(|| obstacle(&trial, base, needs_lab, file.is_some() && !is_named));
            let why = obstacle
                .as_ref()
                .map(|(Obstacle::Key(why) | Obstacle::Limit(why))| why.clone());
            checklist.plan(&trial, why.as_deref());
            if let Some(Obstacle::Key(why)) = obstacle {
                ruled_out.push((trial.items(), why));
            }
            match why {
                None if is_named || only.is_empty() => {
                    if trial.has_fixed_primary() {
                        trial.do_without_failover();
                    }
                    self.trials.push(trial)
                }
                None => unselected.push(trial),
                Some(why)
                    if is_named
                        || only.is_empty() && (!needs_lab || base.system.described().is_some()) =>
                {
                    left_out.entry(why).or_default().push(name)
                }
                Some(_) => {}
            }
        }
        for (items, why) in ruled_out {
            checklist.mark(State::Waived, &why, |entry| {
                !entry.planned && items.contains(&entry.item)
            });
        }
        waive_foreign(checklist, base);
        unselected
            .iter()
            .for_each(|trial| checklist.leave_out(trial, "--only"));
        checklist.mark(State::Waived, "--only", |entry| {
            !only.is_empty() && !entry.planned
        });
        self.left_out
            .extend(left_out.into_iter().map(|(why, names)| {
                let verb = if names.len() == 1 { "is" } else { "are" };
                format!("{} {verb} left out: {why}", names.join(", "))
            }));
    }
}

/// Rules out a trial that is written for another number of nodes than a cluster of fixed size has.
fn wrong_size(file: &Scenario, base: &Scenario) -> Option<Obstacle> {
    let size = file.lab_size()?;
    let differs =
        size == 1 && base.data_count() > 1 || usize::from(size) > base.data_count().max(3);
    (differs && base.can_watch_files() && !base.can_resize())
        .then(|| Obstacle::Key(format!("it needs a cluster of {size}")))
}

fn obstacle(
    trial: &Scenario,
    base: &Scenario,
    needs_lab: bool,
    is_optional: bool,
) -> Option<Obstacle> {
    let limit = |why: &str| Some(Obstacle::Limit(why.to_owned()));
    if needs_lab && !base.uses_lab() && !base.can_watch_files() {
        return limit("it needs a lab, or servers that schism starts over SSH");
    }
    if trial.needs_disks() && !base.uses_lab() {
        return limit("only a lab has disks that schism may break");
    }
    if trial.needs_disks()
        && base.system.described().is_some()
        && !crate::hosts::doctor::is_real_root()
    {
        return limit("faults of real disks need root");
    }
    if let Some(system) = base.system.described().filter(|_| trial.upgrades())
        && let Some(why) = &system.operations.cannot_upgrade
    {
        return limit(why);
    }
    (operations::ruled_out(trial, base).map(str::to_owned))
        .or_else(|| fit::ruled_out(trial, base))
        .or_else(|| fit::unasked(trial).filter(|_| is_optional))
        .or_else(|| impossible(trial).map(str::to_owned))
        .map(Obstacle::Key)
        .or_else(|| {
            // The steps `leave` and `join` describe either of these, and the rest of the file says which.
            let is_optional = trial.rounds().is_some_and(|all| {
                matches!(all.procedures[..], [Procedure::Replace | Procedure::Resize])
            });
            trial.validate().err().map(if is_optional {
                Obstacle::Key
            } else {
                Obstacle::Limit
            })
        })
}

/// An attached cluster gets only what its owner allows. The claims and procedures of a recognized database depend on
/// options that its containers need not have, but a fault that it promises to survive must be tested there too.
fn waive_foreign(checklist: &mut Checklist, base: &Scenario) {
    let Some(system) = base.system.described() else {
        return;
    };
    let (facts, is_attached) = (&system.promises, base.is_attached());
    let is_recognized = system.known_database().is_some()
        && (is_attached || system.compose_file().is_some() || base.in_docker());
    checklist.mark(State::Waived, "the cluster is attached", |entry| {
        is_attached && !entry.planned && (entry.item.kind != Topic::Claim || is_recognized)
    });
    checklist.mark(State::Waived, "it runs in containers", |entry| {
        is_recognized
            && !entry.planned
            && entry.item.kind != Topic::Fault
            && !facts.claims.contains(&entry.item.name)
    });
}

fn impossible(trial: &Scenario) -> Option<&'static str> {
    let promotions = trial
        .faults
        .iter()
        .filter(|fault| fault.promote_after.is_some())
        .count();
    let loses_majority = trial.reach.iter().any(|situation| {
        matches!(
            situation,
            Situation::QuorumLoss
                | Situation::AllKilled
                | Situation::PowerLoss
                | Situation::LaggingNode
                | Situation::RepeatedElections
        )
    });
    let needs_peers = trial.faults.iter().any(|fault| {
        fault.effect.nature().needs_peers
            || matches!(fault.target, Some(Target::Follower | Target::Followers))
    });
    let why = if needs_peers && trial.node_count() == 1 && !trial.is_attached() {
        "there is only one node"
    } else if trial.data_count() < 3
        && trial.reach.contains(&Situation::LaggingNode)
            | trial.reach.contains(&Situation::RepeatedElections)
    {
        "it needs three nodes"
    } else if promotions > 1 && trial.system.described().is_some() {
        "it needs several failovers, and an old leader rejoins only after the load"
    } else if loses_majority && trial.system.is(|system| system.promises.needs_majority) {
        "the system file says promises.needs-majority"
    } else {
        return None;
    };
    Some(why)
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
