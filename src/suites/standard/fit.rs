//! Fits the operations and the harsher faults of a standard trial to a described system.

use std::time::Duration;

use crate::nemesis::effects::{Effect, Kind};
use crate::nemesis::rounds::{Fault, Moment};
use crate::nemesis::target::Target;
use crate::systems::client::Route;
use crate::systems::description::Word;
use crate::systems::workload::Properties;
use crate::trial::Scenario;
use crate::trial::load::CasKeys;
use crate::trial::situation::Situation;
use crate::trial::undeclared::HARSH;

/// The registers that can get compare-and-sets with this client.
pub(crate) fn cas_keys(base: &Scenario, speaks: &[&str]) -> Option<CasKeys> {
    let creates = speaks.contains(&"create") || base.system.described().is_none();
    match (
        creates,
        base.system.is(|system| system.promises.separate_cas),
    ) {
        _ if !speaks.contains(&"cas") => None,
        (true, true) => Some(CasKeys::Own),
        (true, false) => Some(CasKeys::Any),
        (false, false) => Some(CasKeys::Present),
        (false, true) => None,
    }
}

/// `trial` has its expectations.
pub(super) fn operations(trial: &mut Scenario, speaks: &[&str]) {
    if trial.system.described().is_some() && Properties::of(&trial.load.workload).has_messages() {
        // A broker replicates each topic or queue apart, and is slow to create one. Only a backlog can be lost.
        // The trial `crash-points` is the exception: it must also meet the calls that create one.
        let kills_under_load = trial
            .rounds()
            .is_some_and(|all| all.by() == Fault::Kill && all.during == [Moment::Steady]);
        let (load, writes) = (
            &mut trial.load,
            if kills_under_load { 100 } else { 100_000 },
        );
        (load.keys, load.writes_per_key, load.read_percent) = (2, writes, Some(30));
    }
    if trial.races_transactions() {
        // Most of them abort, and a race of isolation takes thousands that commit.
        trial.load.time *= 4;
    }
    if trial.has_late_effects() {
        // A job may run much later, so its set must still be read then. Workers that cannot keep up would seem to stall.
        let load = &mut trial.load;
        (load.keys, load.writes_per_key, load.read_percent, load.rate) = (
            2,
            100_000,
            Some(15),
            Some(load.rate.unwrap_or(u32::MAX).min(40)),
        );
        // The workers need time to follow a failover. Many drivers first try an old address for 10 s.
        if let [fault] = &mut trial.faults[..]
            && fault.reaction.heal_when.is_some()
        {
            fault.reaction.heal_delay =
                fault.reaction.heal_delay.max(Some(Duration::from_secs(20)));
        }
    }
    if trial.system.is(|system| system.deploy) {
        let load = &mut trial.load;
        (load.cas_percent, load.delete_percent) =
            (load.cas_percent.max(10), load.delete_percent.max(2));
    }
    match cas_keys(trial, speaks)
        .filter(|_| trial.load.has_registers() && trial.load.cas_percent > 0)
    {
        Some(keys) => trial.load.cas_keys = keys,
        None => trial.load.cas_percent = 0,
    }
    if !(speaks.contains(&"delete")
        && trial.promises_linearizability()
        && trial
            .system
            .is(|system| system.deploy && !system.promises.separate_cas))
    {
        trial.load.delete_percent = 0;
    }
}

/// The operations of the client that none of the trials uses.
pub(super) fn unused<'s>(trials: &[Scenario], speaks: &[&'s str]) -> Vec<&'s str> {
    let uses = |trial: &Scenario, f: &str| match f {
        "cas" | "create" => trial.load.cas_percent > 0,
        "delete" => trial.load.delete_percent > 0,
        "decrement" => trial.load.decrement_percent > 0,
        _ => trial
            .load
            .workloads()
            .filter_map(|name| workloads::find(name))
            .any(|about| about.operations.contains(&f)),
    };
    speaks
        .iter()
        .copied()
        .filter(|f| !trials.iter().any(|trial| uses(trial, f)))
        .collect()
}

pub(super) fn faults(trial: &mut Scenario) {
    let Some(facts) = trial
        .system
        .described()
        .map(|system| system.promises.clone())
    else {
        return;
    };
    let is_fixed = trial.has_fixed_primary();
    if trial.warms_up() && trial.reach.contains(&Situation::AllKilled) {
        // The first kill comes while tables and queues are young, and the second after as many writes as ever.
        let wait = std::mem::replace(&mut trial.faults[0].at, Duration::from_millis(50));
        trial.faults[1].reaction.delay = Some(wait);
    }
    if trial.keeps_clock() && (trial.data_count() < 3 || is_fixed) {
        let kill = &mut trial.faults[1];
        (kill.reaction.heal_when, kill.lasts) = (None, Duration::from_millis(300));
    }
    let is_alone = trial.data_count() == 1 && !trial.is_attached();
    for fault in &mut trial.faults {
        if is_alone
            && fault.role.is_none()
            && fault.target == Some(Target::InTurn)
            && fault.reaction.heal_when.is_some()
        {
            // No other node can take the writes that would end it.
            super::parts::brief(fault);
        }
        if matches!(fault.effect, Effect::Kill(_)) && facts.in_memory && fault.role.is_none() {
            fault.effect = Effect::Pause(Default::default());
        }
        if !trial.system.has_leader()
            && fault.role.is_none()
            && matches!(fault.target, Some(Target::Leader | Target::Follower))
        {
            fault.target = Some(Target::Random);
        }
    }
    // Requests then wait at nodes that start or campaign, and at those that forward them and get no reply.
    if (trial.has_rounds() || trial.has_fault(Kind::Slow))
        && trial
            .system
            .is(|system| system.client.forwards || system.equals && !trial.system.has_leader())
    {
        trial.load.clients_ask = Route::Random;
    }
    if trial.load.cut_off_only_reads
        && (trial.system.is_promoted()
            || trial
                .system
                .is(|system| system.promises.except_after.contains_key("fails-over")))
    {
        trial.faults.truncate(1);
    }
}

/// With its usual thresholds a database takes no snapshot within a trial.
pub(super) fn lower_thresholds(trial: &mut Scenario) {
    choose_varied(trial, <[Word]>::first);
}

pub(super) fn choose_varied(trial: &mut Scenario, pick: fn(&[Word]) -> Option<&Word>) {
    let vary = trial
        .system
        .described()
        .into_iter()
        .flat_map(|system| &system.explore.vary);
    let picked = vary.filter_map(|(name, values)| Some((name.clone(), pick(values)?.clone())));
    trial
        .choose(picked.collect())
        .expect("the system file was checked");
}

/// Why a trial runs only if `--only` names it.
pub(super) fn unasked(trial: &Scenario) -> Option<String> {
    let system = trial.system.described()?;
    if system.has_late_effects()
        && trial.has_fault(Kind::Crashes)
        && (system.extends.is_some() || system.is_on_recognized())
        && trial.faults[0].effect.harshest() != Kind::DiskError
    {
        return Some("that tests the database, and not the application".to_owned());
    }
    let needs_failover = trial.reach.iter().any(|one| one.needs_failover());
    if needs_failover && trial.data_count() == 1 && system.deploy {
        return Some("no other node can take over".to_owned());
    }
    if needs_failover && trial.has_fixed_primary() {
        return Some(
            "the primary is fixed, since promises.failover is manual and there is no step promote"
                .to_owned(),
        );
    }
    system.promises.survives.as_ref()?;
    let mut harms = trial.faults.iter().map(|fault| fault.effect.harshest());
    let kind =
        harms.find(|kind| HARSH.contains(kind) && !system.survives_on_one(kind.row().name))?;
    Some(format!(
        "promises.survives does not name {}",
        kind.row().name
    ))
}

/// Why a system's file rules a trial out.
pub(super) fn ruled_out(trial: &Scenario, base: &Scenario) -> Option<String> {
    let mut harms = trial.faults.iter().map(|fault| fault.effect.harshest());
    let Some(system) = trial.system.described() else {
        return harms
            .find(|kind| HARSH.contains(kind))
            .map(|_| "the reference nodes get that in trials of their own".to_owned());
    };
    let facts = &system.promises;
    let needs_disk = trial.has_fault(Kind::Crashes)
        || [Situation::AllKilled, Situation::PowerLoss]
            .iter()
            .any(|one| trial.reach.contains(one));
    if facts.in_memory && needs_disk {
        return Some("the system file says promises.in-memory".to_owned());
    }
    let lags = trial
        .rounds()
        .filter(|crashes| crashes.behind.is_some() || crashes.cuts_elections());
    if lags.is_some_and(|crashes| crashes.cuts_elections()) && !trial.system.has_leader() {
        return Some("no leader is known".to_owned());
    }
    if lags.is_some_and(|crashes| crashes.quorum == Some(false) || trial.data_count() < 3) {
        return Some("it needs three nodes that choose their quorum themselves".to_owned());
    }
    if trial.keeps_clock() && trial.data_count() == 1 && trial.faults[0].target == Some(Target::All)
    {
        return Some("with one node it is the same as clock-stays-back".to_owned());
    }
    let picks_nodes =
        trial.system.has_leader() && !system.client.chooses && system.client.through.is_none();
    if trial.load.cut_off_only_reads && !(picks_nodes && trial.load.has_registers()) {
        return Some("it needs clients that read registers at the leader".to_owned());
    }
    let is_subtle = trial.has_fault(Kind::Slow) && !trial.has_fault(Kind::Partition);
    if is_subtle && !(trial.load.has_registers() && trial.promises_linearizability()) {
        return Some("the system promises no linearizable registers".to_owned());
    }
    // A command that is given its peers probably takes any number of them.
    let lists_peers = |run: &String| {
        ["ENDPOINTS", "ADDRESSES", "NODES", "PEERS", "OTHERS"]
            .iter()
            .any(|list| run.contains(list))
    };
    let may_grow = system.roles.is_empty()
        && system.explore.nodes.is_empty()
        && base.data_count() >= 3
        && system
            .roles()
            .iter()
            .flat_map(|role| &role.processes)
            .filter_map(|process| process.run.as_ref())
            .any(lists_peers);
    (trial.data_count() > base.data_count()
        && !may_grow
        // Its steps say how any node joins.
        && !(trial.runs_procedures() && system.explore.nodes.is_empty() && base.data_count() == 3 && system.localhost.is_empty())
        && trial
            .lab_size()
            .is_none_or(|size| !system.explore.nodes.contains(&size)))
    .then(|| format!("explore.nodes does not name {}", trial.data_count()))
}
