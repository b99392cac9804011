//! Builds each standard trial from its template and the system. The planner later adds only the measured pace.

use std::time::Duration;

use super::{fit, obstacle, operations, parts, rounds, wrong_size};
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Trigger;
use crate::nemesis::rounds::Procedure;
use crate::nemesis::target::Target;
use crate::suites::promises::Promises;
use crate::systems::reference;
use crate::systems::workload::{Objects, Properties, Suite};
use crate::trial::Scenario;
use crate::trial::catalog::built_in;
use crate::trial::checklist::{Checklist, Topic};
use crate::trial::claim::{Claim, Expected};
use crate::trial::load::Load;
use crate::trial::scenario::{Purpose, Subject};
use crate::trial::situation::Situation;

/// The delay before a promotion. Leases have run out by then.
const PROMOTE_AFTER: Duration = Duration::from_secs(1);

/// A trial with its short name.
type Named = (String, Scenario);

pub(super) struct Builder<'a> {
    pub base: &'a Scenario,
    /// The operations of the system's client.
    speaks: &'a [&'a str],
    only: &'a [String],
    promises: Promises,
    /// The templates, and the names of those that need a lab.
    pub files: Vec<Scenario>,
    pub of_lab: Vec<String>,
    /// What the system file would need for further procedures.
    pub lacking: Vec<&'static str>,
    /// The workloads that check a promise, the main one, and those that run beside it in every trial with rounds.
    useful: Vec<&'static str>,
    main: &'static str,
    beside: Vec<&'static str>,
}

fn templates(directory: &str) -> impl Iterator<Item = Scenario> {
    built_in(directory).into_iter().map(|trial| trial.plan)
}

impl<'a> Builder<'a> {
    pub(super) fn new(
        base: &'a Scenario,
        speaks: &'a [&'a str],
        only: &'a [String],
    ) -> Result<Self, String> {
        let (mut of_lab, mut lacking) = (Vec::new(), Vec::new());
        if let Some(system) = base.system.described() {
            of_lab.extend(templates("standard/lab/"));
            of_lab.extend(
                templates("standard/declared/").filter(|file| system.survives_on_one(&file.name)),
            );
            for file in templates("standard/operations/") {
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
        lacking.dedup();
        let form = if base.system.has_leader() {
            "standard/leader/"
        } else {
            "standard/leaderless/"
        };
        let mut builder = Self {
            base,
            speaks,
            only,
            promises: Promises::of(base)?.with_invariants(base),
            of_lab: of_lab.iter().map(|file| file.name.clone()).collect(),
            files: templates(form)
                .chain(of_lab)
                .chain(templates("standard/any/"))
                .chain(parts::files(base))
                .collect(),
            lacking,
            useful: Vec::new(),
            main: "",
            beside: Vec::new(),
        };
        builder.choose_workloads()?;
        Ok(builder)
    }

    fn choose_workloads(&mut self) -> Result<(), String> {
        let (base, speaks) = (self.base, self.speaks);
        let has_siblings =
            matches!(&base.system, Subject::Reference(mode) if reference::has_siblings(mode));
        let mut spoken = Suite::Standard.workloads().filter(|workload| {
            Properties::of(workload).runs_with(speaks)
                && !(has_siblings && Objects::of(workload) == Objects::Registers)
        });
        self.useful = self.checked(spoken.clone()).collect();
        let main = self
            .useful
            .iter()
            .copied()
            .find(|workload| Objects::of(workload) != Objects::Deletable);
        self.main = main.or(spoken.next()).ok_or_else(|| {
            let does = if speaks.is_empty() { "nothing".to_owned() } else { speaks.join(", ") };
            format!("the client of {} does {does}, and no standard trial has a workload for that; give it read and write, or add and read-set", base.name)
        })?;
        if base.can_watch_files() && self.build(&self.files[0], self.main).load.takes_others() {
            // Transactions would keep the load to one shard.
            let has_shards = base.system.is(|system| system.steps.shard.is_some());
            let may_join = |workload: &&str| {
                *workload != self.main
                    && !(has_shards && Properties::of(workload).has_transactions())
            };
            self.beside = self
                .checked(Suite::Beside.workloads())
                .filter(may_join)
                .collect();
        }
        Ok(())
    }

    /// Returns those of the workloads that the client speaks, and that check a promise.
    fn checked(
        &self,
        workloads: impl Iterator<Item = &'static str>,
    ) -> impl Iterator<Item = &'static str> {
        workloads
            .filter(|workload| Properties::of(workload).runs_with(self.speaks))
            .filter(|workload| {
                let deletes = Objects::of(workload) == Objects::Deletable;
                let mut claims = self.build(&self.files[0], workload).expect.into_iter();
                claims.any(|(claim, expected)| {
                    expected == Expected::Held && (claim != Claim::CONVERGENCE || deletes)
                })
            })
    }

    /// Returns all trials that the system might get.
    pub(super) fn trials(&self, checklist: &Checklist) -> Vec<Named> {
        let (base, files, main) = (self.base, &self.files, self.main);
        let named = |file: &Scenario| (file.name.clone(), self.build(file, main));
        let mut trials = Vec::from_iter(files.iter().map(named));
        for file in templates("standard/rounds/").filter(|_| base.can_watch_files()) {
            trials.extend(self.with_random_rounds(&file, &trials));
        }
        // One node has no failover.
        let is_alone = base.node_count() == 1 && !base.is_attached();
        let first = files
            .iter()
            .find(|file| is_alone && file.reach.contains(&Situation::AllKilled))
            .unwrap_or(&files[0]);
        let contention = files
            .iter()
            .rfind(|file| file.faults.is_empty())
            .expect("one trial has no fault");
        let contended = self
            .checked(Suite::Contended.workloads())
            .map(|workload| (contention, workload));
        // Only transactions show a torn backup.
        let backups = files
            .iter()
            .find(|file| file.rounds().is_some_and(|all| all.has(&Procedure::Backup)));
        let of_transactions = backups.zip(self.checked(["append", "bank"].into_iter()).next());
        for (file, workload) in self
            .useful
            .iter()
            .map(|workload| (first, *workload))
            .chain(contended)
            .chain(of_transactions)
        {
            let name = format!("{}-{workload}", file.name);
            // Rounds cover the workloads beside the main one, so their own trials with faults run only by name.
            if workload != main
                && (file.faults.is_empty()
                    || !self.beside.contains(&workload)
                    || self.only.contains(&name))
            {
                trials.push((name, self.build(file, workload)));
            }
        }
        // A stated claim that none of these workloads checks gets one that does.
        let is_stated = |&claim: &&Claim| {
            checklist
                .entries
                .iter()
                .any(|entry| entry.item == Topic::Claim.named(claim))
                || base.system.described().is_some()
                    && base.expect.get(claim) == Some(&Expected::Held)
        };
        let workloads = workloads::WORKLOADS.iter().map(|about| about.name);
        for workload in workloads
            .filter(|name| Properties::of(name).runs_with(self.speaks) && !base.is_attached())
        {
            let trial = self.build(first, workload);
            let is_new = |claim| !trials.iter().any(|(_, one)| one.expect.contains_key(claim));
            if trial.expect.keys().filter(is_stated).any(is_new) {
                trials.push((format!("{}-{workload}", first.name), trial));
            }
        }
        trials
    }

    /// Returns the clusters that play the rounds of this template. `scripted` has the trials of the other templates.
    fn with_random_rounds(&self, file: &Scenario, scripted: &[Named]) -> Vec<Named> {
        let (base, trial) = (self.base, self.build(file, self.main));
        let scripted = self.files.iter().zip(scripted).filter(|(file, (_, one))| {
            one.runs_procedures()
                && wrong_size(file, base).is_none()
                && obstacle(one, base, true, true).is_none()
        });
        let changing = scripted.filter_map(|(_, (_, one))| rounds::changing(&trial, one));
        let apart = (self.checked(Suite::Apart.workloads())).filter(|one| *one != self.main);
        let special = changing
            .chain(rounds::of_leases(&trial))
            .chain(apart.filter_map(|workload| rounds::apart(&self.build(file, workload))));
        rounds::all(&trial, special.collect())
    }

    /// Builds the trial of one template and workload.
    pub(super) fn build(&self, file: &Scenario, workload: &str) -> Scenario {
        let base = self.base;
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
        trial.expect.retain(|claim, _| *claim == Claim::CONVERGENCE);
        self.promises.expect(&mut trial);
        fit::operations(&mut trial, self.speaks);
        fit::faults(&mut trial);
        grow(&mut trial, file, base);
        operations::fit(&mut trial, file);
        if trial.has_rounds() && workload == self.main {
            trial.load.beside = self.beside.iter().map(|name| (*name).to_owned()).collect();
            trial.load.clients += trial.load.clients_beside();
            self.promises.expect(&mut trial);
        }
        if trial.data_count() == 1 && base.data_count() > 1 {
            trial.expect.remove(&Claim::CONVERGENCE);
        }
        parts::hit_whole_nodes(&mut trial);
        trial.wait_for_failovers();
        take_turns(&mut trial);
        if base.system.is_promoted() {
            add_promotions(&mut trial);
        }
        trial
    }
}

/// Gives the trial as many nodes as its template has, if that is more than usual.
fn grow(trial: &mut Scenario, file: &Scenario, base: &Scenario) {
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
}

/// Faults that take each node in turn do so for any number of nodes.
fn take_turns(trial: &mut Scenario) {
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
}

/// Has the operator promote a follower after each fault that takes the leader away.
fn add_promotions(trial: &mut Scenario) {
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
    // The old leader is then no follower, since it rejoins only after the load.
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
