//! The standard trials: what a system gets that comes without a trial.
//!
//! Each file of `trials/standard` takes one class of replication bugs. Here it gets the system, a workload that the
//! client has, and the claims that the system promises.

pub(super) mod fit;
pub(super) mod operations;
mod parts;
mod rounds;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use super::promises::Promises;
use super::selection::modes;
use crate::consent::Consent;
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Trigger;
use crate::nemesis::rounds::Procedure;
use crate::nemesis::target::Target;
use crate::suggest;
use crate::systems::reference;
use crate::systems::workload::{Objects, Properties, Suite};
use crate::trial::catalog::built_in;
use crate::trial::checklist::{Checklist, State, Topic};
use crate::trial::claim::{Claim, Expected};
use crate::trial::file::SystemWord;
use crate::trial::load::Load;
use crate::trial::scenario::{Purpose, Subject};
use crate::trial::situation::Situation;
use crate::trial::{Label, Scenario, SystemName, read};

/// The delay before a promotion. Leases have run out by then.
const PROMOTE_AFTER: Duration = Duration::from_secs(1);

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
    let all = modes();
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
        let promises = Promises::of(base)?.with_invariants(base);
        let form = if base.system.has_leader() {
            "standard/leader/"
        } else {
            "standard/leaderless/"
        };
        let of = |directory| built_in(directory).into_iter().map(|trial| trial.plan);
        let (mut of_lab, mut lacking) = (Vec::new(), Vec::new());
        if let Some(system) = base.system.described() {
            of_lab.extend(of("standard/lab/"));
            of_lab
                .extend(of("standard/declared/").filter(|file| system.survives_on_one(&file.name)));
            for file in of("standard/operations/") {
                match operations::undescribed(&file, system) {
                    _ if only.contains(&file.name) => of_lab.push(file),
                    None if base.data_count() == 1 && file.data_count() == 1 => {}
                    None => of_lab.push(file),
                    // Few systems have an operator choose the leader.
                    Some(_) if file.system.is_promoted() => {}
                    Some(what) => lacking.push(what),
                }
            }
        }
        let files = Vec::from_iter(
            of(form)
                .chain(of_lab.clone())
                .chain(of("standard/any/"))
                .chain(parts::files(base)),
        );
        let fit = |file: &Scenario, workload: &str| fitted(file, base, workload, speaks, &promises);
        let speaks_all = |workload: &&str| Properties::of(workload).runs_with(speaks);
        let deletes = |workload: &str| Objects::of(workload) == Objects::Deletable;
        let checks = |workload: &&str| {
            let claims = fit(&files[0], workload).expect;
            claims.iter().any(|(claim, expected)| {
                *expected == Expected::Held && (*claim != Claim::CONVERGENCE || deletes(workload))
            })
        };
        let has_siblings =
            matches!(&base.system, Subject::Reference(mode) if reference::has_siblings(mode));
        let mut spoken = Suite::Standard
            .workloads()
            .filter(speaks_all)
            .filter(|workload| !(has_siblings && Objects::of(workload) == Objects::Registers));
        let useful = Vec::from_iter(spoken.clone().filter(checks));
        let main = useful.iter().copied().find(|workload| !deletes(workload)).or(spoken.next()).ok_or_else(|| {
            format!(
                "the client of {} does {}, and no standard trial has a workload for that; give it read and write, or add and read-set",
                base.name,
                if speaks.is_empty() { "nothing".to_owned() } else { speaks.join(", ") }
            )
        })?;
        let mut trials = Vec::from_iter(
            files
                .iter()
                .map(|file| (file.name.clone(), fit(file, main))),
        );
        // Transactions would keep the load to one shard.
        let may_join = |workload: &&str| {
            *workload != main
                && trials[0].1.load.takes_others()
                && !(Properties::of(workload).has_transactions()
                    && base.system.is(|system| system.steps.shard.is_some()))
        };
        let beside = Vec::from_iter(
            Suite::Beside
                .workloads()
                .filter(speaks_all)
                .filter(checks)
                .filter(may_join)
                .filter(|_| base.can_watch_files()),
        );
        for file in of("standard/rounds/").filter(|_| base.can_watch_files()) {
            let trial = fit(&file, main);
            let scripted = files.iter().zip(&trials).filter(|(file, (_, one))| {
                one.runs_procedures()
                    && wrong_size(file, base).is_none()
                    && obstacle(one, base, true, true).is_none()
            });
            let changing = scripted.filter_map(|(_, (_, one))| rounds::changing(&trial, one));
            let apart = Suite::Apart
                .workloads()
                .filter(speaks_all)
                .filter(checks)
                .filter(|workload| *workload != main)
                .filter_map(|workload| rounds::apart(&fit(&file, workload)));
            let special = changing.chain(apart).collect();
            trials.extend(rounds::all(&trial, special));
        }
        for (_, trial) in trials
            .iter_mut()
            .filter(|(_, trial)| trial.load.workload == main && trial.has_rounds())
        {
            trial.load.beside = beside.iter().map(|name| (*name).to_owned()).collect();
            trial.load.clients += trial.load.clients_beside();
            let compares = trial.expect.contains_key(&Claim::CONVERGENCE)
                || trial.data_count() == base.data_count();
            promises.expect(trial);
            trial
                .expect
                .retain(|claim, _| compares || *claim != Claim::CONVERGENCE);
        }
        let contention = files
            .iter()
            .rfind(|file| file.faults.is_empty())
            .expect("one trial has no fault");
        let contended = Suite::Contended
            .workloads()
            .filter(speaks_all)
            .filter(checks)
            .map(|workload| (contention, workload));
        // Only transactions show a torn backup.
        let backups = files
            .iter()
            .find(|file| file.rounds().is_some_and(|all| all.has(&Procedure::Backup)));
        let of_transactions = backups.zip(
            ["append", "bank"]
                .into_iter()
                .filter(speaks_all)
                .find(checks),
        );
        // One node has no failover.
        let first = files.iter().find(|file| {
            base.node_count() == 1
                && !base.is_attached()
                && file.reach.contains(&Situation::AllKilled)
        });
        let others = useful
            .iter()
            .map(|workload| (first.unwrap_or(&files[0]), *workload))
            .chain(contended)
            .chain(of_transactions)
            .filter(|(_, workload)| *workload != main);
        // Rounds cover these, so they run only by name.
        let is_named =
            |file: &Scenario, workload: &str| only.contains(&format!("{}-{workload}", file.name));
        let others = others.filter(|(file, workload)| {
            file.faults.is_empty() || !beside.contains(workload) || is_named(file, workload)
        });
        trials
            .extend(others.map(|(file, workload)| {
                (format!("{}-{workload}", file.name), fit(file, workload))
            }));
        // A stated claim that none of these workloads checks gets one that does.
        let mut checklist = Checklist::of_promises(base);
        for workload in workloads::WORKLOADS
            .iter()
            .map(|about| about.name)
            .filter(speaks_all)
            .filter(|_| !base.is_attached())
        {
            let file = first.unwrap_or(&files[0]);
            let trial = fit(file, workload);
            let is_stated = |claim: &Claim| {
                checklist
                    .entries
                    .iter()
                    .any(|entry| entry.item == Topic::Claim.named(claim))
                    || base.system.described().is_some()
                        && base.expect.get(claim) == Some(&Expected::Held)
            };
            let is_new = |claim: &Claim| {
                trials
                    .iter()
                    .all(|(_, other)| !other.expect.contains_key(claim))
            };
            if trial
                .expect
                .keys()
                .any(|claim| is_stated(claim) && is_new(claim))
            {
                trials.push((format!("{}-{workload}", file.name), trial));
            }
        }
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
        if let Some(word) = only
            .iter()
            .find(|word| trials.iter().all(|(name, _)| name != *word))
        {
            return Err(suggest::unknown(
                "standard trial of this system",
                word,
                trials.iter().map(|(name, _)| name.as_str()),
            ));
        }
        let (mut set, mut unselected, mut ruled_out) = (Self::default(), Vec::new(), Vec::new());
        let mut left_out: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, mut trial) in trials {
            trial.name = format!("{}-{}", base.name, name.replace('_', "-"));
            trial.label = Some(Label {
                mode: base.name.clone(),
                fault: name.clone(),
            });
            let needs_lab = trial.has_fault(Kind::PowerLoss)
                || trial.has_rounds()
                || of_lab.iter().any(|file| file.name == name);
            let (is_named, is_file) = (
                only.contains(&name),
                files.iter().any(|file| file.name == name),
            );
            let obstacle = files
                .iter()
                .find(|file| file.name == name)
                .and_then(|file| wrong_size(file, base))
                .or_else(|| obstacle(&trial, base, needs_lab, is_file && !is_named));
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
                    set.trials.push(trial)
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
        waive_foreign(&mut checklist, base);
        unselected
            .iter()
            .for_each(|trial| checklist.leave_out(trial, "--only"));
        checklist.mark(State::Waived, "--only", |entry| {
            !only.is_empty() && !entry.planned
        });
        set.checklist = checklist;
        set.left_out
            .extend(left_out.into_iter().map(|(why, names)| {
                format!(
                    "{} {} left out: {why}",
                    names.join(", "),
                    if names.len() == 1 { "is" } else { "are" }
                )
            }));
        lacking.dedup();
        if only.is_empty() && base.can_watch_files() && !lacking.is_empty() {
            set.left_out.push(format!(
                "more operations would be tested with: {}",
                lacking.join("; ")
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

/// A standard trial for this system and workload.
fn fitted(
    file: &Scenario,
    base: &Scenario,
    workload: &str,
    speaks: &[&str],
    promises: &Promises,
) -> Scenario {
    let mut load = Load {
        workload: workload.to_owned(),
        recovery: base.load.recovery,
        clients_ask: base.load.clients_ask,
        ..file.load.clone()
    };
    if base.is_attached() {
        load.rate = load.rate.min(base.load.rate).or(base.load.rate);
    }
    if !load.has_registers() {
        (load.revisit_percent, load.read_percent, load.writes_per_key) =
            (0, None, Load::default().writes_per_key);
    }
    let mut trial = Scenario {
        load,
        faults: file.faults.clone(),
        reach: file.reach.clone(),
        purpose: Purpose::Standard,
        ..base.clone()
    };
    trial.expect = BTreeMap::from_iter(
        base.expect
            .clone()
            .into_iter()
            .filter(|(claim, _)| *claim == Claim::CONVERGENCE),
    );
    promises.expect(&mut trial);
    fit::operations(&mut trial, speaks);
    fit::faults(&mut trial);
    if let Some(size) = file
        .lab_size()
        .filter(|size| *size > 3 && Some(*size) > base.lab_size() && base.can_resize())
    {
        trial.resize(size);
        // Random minorities may all miss the leader. These have every node once.
        let names = &trial.node_names()[..trial.data_count()];
        if trial
            .system
            .is(|system| system.roles.is_empty() && system.steps.shard.is_none())
            && !trial.has_rounds()
        {
            let mut names = names.iter().cycle().cloned();
            for fault in &mut trial.faults {
                fault.target = Some(Target::Nodes(names.by_ref().take(2).collect()));
                fault.reaction.except = None;
            }
        }
    }
    operations::fit(&mut trial, file);
    if trial.data_count() == 1 && base.data_count() > 1 {
        trial.expect.remove(&Claim::CONVERGENCE);
    }
    parts::hit_whole_nodes(&mut trial);
    trial.wait_for_failovers();
    // Faults that take each node in turn do so for any number of nodes.
    while trial.reach.contains(&Situation::EachNodeCutOff)
        && trial.faults.len() < trial.data_count()
    {
        let mut next = trial.faults.last().expect("it has faults").clone();
        let name = format!("turn-{}", trial.faults.len() + 1);
        next.reaction.when = next
            .reaction
            .name
            .replace(name.clone())
            .map(Trigger::WritesAfter);
        next.reaction.heal_when = Some(Trigger::WritesDuring(name));
        trial.load.time += next.lasts;
        trial.faults.push(next);
    }
    if base.system.is_promoted() {
        let of_leader = |fault: &&mut crate::nemesis::fault::Fault| {
            fault.reaction.heal_when.is_some()
                && fault.effect.kind() != Kind::Clock
                && fault.effect.senders().is_empty()
                && matches!(fault.target, None | Some(Target::Leader | Target::OneWay))
        };
        trial
            .faults
            .iter_mut()
            .filter(of_leader)
            .for_each(|fault| fault.promote_after = Some(PROMOTE_AFTER));
        spare_old_leader(&mut trial);
    }
    trial
}

/// After a promotion the old leader is no follower: it rejoins only after the load.
fn spare_old_leader(trial: &mut Scenario) {
    if trial.system.described().is_none() || trial.data_count() < 3 {
        return;
    }
    let mut faults = trial.faults.iter_mut();
    let deposing = faults.find(|fault| fault.promote_after.is_some());
    let name = deposing.and_then(|fault| fault.reaction.name.clone());
    for fault in faults.filter(|fault| fault.target == Some(Target::Follower)) {
        fault.reaction.except.clone_from(&name);
    }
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
