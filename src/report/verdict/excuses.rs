//! The symptoms of a run, and the one table of what can excuse them.
//!
//! An excuse covers one symptom at one node and time. A kill covers only earlier writes, on the shard whose data it hit.
//! None covers a run, or a failure of the harness.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::calls::functions::Access;
use checkers::faults::{Event, events_of};
use checkers::history::{Kind as Completion, Op, Process, Value};
use serde::{Deserialize, Serialize};

use super::outcome::Symptom;
use super::{Finding, RunVerdict};
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::Fault;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::witness::Seen;
use crate::systems::description::SystemFile;
use crate::systems::description::process::ALL;
use crate::systems::description::survival::After;
use crate::systems::layout::Layout;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::Observed;
use crate::trial::undeclared::Unpromised;

const MS: u64 = 1_000_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Excuse {
    /// A file allows it; this says how.
    Declared(String),
    /// It came after a fault that the system file says it need not survive. It passes only if the control run is clean.
    NotPromised(Unpromised),
    /// It came after a fault about which the system file says nothing. Even with a clean control run, only an outage passes.
    Needs(Unpromised),
    /// It may be correct, so it is undecided. This has the line that settles it.
    Guessed(String),
}

/// The first that applies is the symptom's excuse.
const EXCUSES: [fn(&Run<'_>, &Symptom) -> Option<Excuse>; 6] = [
    within_the_accepted_rpo,
    excepted_by_the_file,
    outage_after_an_allowed_crash,
    after_an_undeclared_fault,
    refusal_of_a_torn_write,
    outage_after_a_failed_step,
];

fn within_the_accepted_rpo(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    let (rpo, most) = (run.rpo?, run.plan.max_rpo()?);
    (symptom.claim == Claim::NO_LOST_WRITES && rpo < most).then(|| {
        let most = humantime_serde::re::humantime::format_duration(most);
        Excuse::Declared(format!("that is within the accepted RPO of {most}"))
    })
}

fn excepted_by_the_file(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    // A trial of the user's own says what it expects.
    run.plan.policy().is_chosen().then_some(())?;
    let mut exceptions = run.system.exceptions();
    exceptions.find_map(|(claim, after)| {
        let (applies, event) = match after {
            After::Kill => (run.was_killed(false, symptom), "a kill"),
            After::KillAll => (run.was_killed(true, symptom), "a kill of all nodes"),
            After::TornWrite => (run.refused_torn_write(symptom), "a torn write"),
            After::Failover => (
                run.has_no_second_failover && symptom.suspicion.is_some(),
                "a first failover",
            ),
        };
        (applies && *claim == symptom.claim).then(|| {
            Excuse::Declared(format!(
                "the system file does not promise {claim} after {event}"
            ))
        })
    })
}

fn outage_after_an_allowed_crash(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    let expected = run.plan.expect.get(&Claim::NO_CRASH);
    let is_allowed = |crash: &Symptom| {
        expected.is_some_and(|one| *one != Expected::Held)
            || excepted_by_the_file(run, crash).is_some()
    };
    run.follows_from_crashes(symptom, is_allowed)
        .then(|| Excuse::Declared("it follows from a crash that is allowed".to_owned()))
}

fn after_an_undeclared_fault(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    let unpromised = run.plan.unpromised()?;
    let came_before = match unpromised {
        Unpromised::Fault(Kind::DiskError | Kind::Damage) => run
            .first_io_error_ms()
            .is_some_and(|first| symptom.at_ms.is_none_or(|at| at >= first)),
        Unpromised::Fault(kind) => run.before(symptom).any(|one| one.f == kind.row().name),
        // A node that works alone must keep its data through a clean stop.
        Unpromised::Nodes(1) => false,
        Unpromised::Nodes(_) | Unpromised::TornWrite => true,
    };
    came_before.then_some(match unpromised.is_stated_in(run.system) {
        true => Excuse::NotPromised(unpromised),
        false => Excuse::Needs(unpromised),
    })
}

fn refusal_of_a_torn_write(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    let is_refusal = run.refused_torn_write(symptom)
        || run.follows_from_crashes(symptom, |crash| run.refused_torn_write(crash));
    (is_refusal && run.plan.policy().is_chosen() && !run.system.survives("torn-write"))
        .then(Excuse::torn_write)
}

fn outage_after_a_failed_step(run: &Run<'_>, symptom: &Symptom) -> Option<Excuse> {
    let why = run
        .seen
        .operations()
        .filter(|all| all.is_unfinished)?
        .untested
        .as_ref()?;
    (symptom.claim == Claim::RECOVERS || symptom.claim == Claim::CONVERGENCE)
        .then(|| Excuse::Guessed(format!("a procedure was left half-way: {why}")))
}

impl Excuse {
    pub(super) fn torn_write() -> Self {
        Self::Guessed(format!(
            "a server may refuse to start after a torn write; allow that with \
             promises.except-after.no-crash = \"torn-write\", or forbid it with {}",
            Unpromised::TornWrite.setting()
        ))
    }
}

/// What excuses are computed from.
struct Run<'a> {
    plan: &'a Scenario,
    system: &'a SystemFile,
    /// The faults that were proven.
    faults: Vec<Event<'a>>,
    seen: Seen,
    layout: Layout,
    /// The kills and power losses of the data, by the position of their fault, each with its victims.
    kills: Vec<(usize, Vec<usize>)>,
    has_no_second_failover: bool,
    /// Of a drill: how long a stretch of writes it lost, if that is all that went wrong with them.
    rpo: Option<std::time::Duration>,
}

impl Run<'_> {
    fn excuse(&self, symptom: &Symptom) -> Option<Excuse> {
        EXCUSES.iter().find_map(|excuse| excuse(self, symptom))
    }

    /// A proof need not list the read that showed it, such as the final read after a lost write. So a violation is too early for its
    /// excuse only if the history up to then has one.
    fn violations<'f>(
        &self,
        claim: &str,
        findings: impl Iterator<Item = &'f Finding>,
        calls: &Calls,
    ) -> Vec<Symptom> {
        let at = |at_ms| Symptom {
            claim: claim.to_owned(),
            at_ms,
            ..Symptom::default()
        };
        if Claim::is_own(claim) {
            return findings
                .map(|finding| at(finding.noticed(calls).map(|time| time / MS)))
                .collect();
        }
        let in_the_end = self.excuse(&at(None));
        let (mut all, early): (Vec<_>, Vec<_>) = findings
            .map(|finding| at(shown_ms(finding, calls)))
            .partition(|one| self.excuse(one) == in_the_end);
        let last = early.iter().filter_map(|one| one.at_ms).max();
        all.extend(last.map(|ms| {
            at(self
                .plan
                .violates_by(calls, claim, (ms + 1) * MS)
                .then_some(ms))
        }));
        all
    }

    /// A violation among writes that no kill covers, of a claim that need not hold after a kill.
    fn uncovered<'f>(
        &self,
        claim: &str,
        findings: impl Iterator<Item = &'f Finding>,
        calls: &Calls,
    ) -> Option<Symptom> {
        let symptom = |write| Symptom {
            claim: claim.to_owned(),
            write,
            ..Symptom::default()
        };
        excepted_by_the_file(self, &symptom(None))
            .filter(|_| !Claim::is_of_every_run(claim) && !Claim::is_own(claim))?;
        let bare = |call: u32| {
            let write = (
                calls.time(calls.begins[call as usize]),
                self.layout.group_of_call(calls, call),
            );
            Some(symptom(Some(write))).filter(|one| excepted_by_the_file(self, one).is_none())
        };
        if claim == Claim::NO_LOST_WRITES.as_str()
            && let Some(lost) = checkers::loss::ledger(calls)
                .lost()
                .find_map(|row| bare(row.call?))
        {
            return Some(lost);
        }
        let accesses = Vec::from_iter(calls.accesses());
        let is_write = |call: &u32| accesses[*call as usize] == Access::Writes;
        // The proof of a stale read has the old write too. In other proofs any write may be the one that is gone.
        let is_stale = [Claim::NO_STALE_READS, Claim::READ_AFTER_WRITE]
            .iter()
            .any(|one| one.as_str() == claim);
        for finding in findings {
            let writes = calls.by_indices(&finding.ops).into_iter().filter(is_write);
            if let Some(found) = (if is_stale { writes.max() } else { writes.min() }).and_then(bare)
            {
                return Some(found);
            }
        }
        // Only the first violations have findings, so the keys that no kill has touched are checked by themselves.
        let mut firsts = BTreeMap::new();
        for call in (0..).take(calls.len()).filter(is_write) {
            firsts.entry(calls.key[call as usize]).or_insert(call);
        }
        let young = BTreeMap::from_iter(
            firsts
                .into_iter()
                .filter_map(|(key, call)| Some((calls.value(key), bare(call)?))),
        );
        let counts = |op: &Op| {
            op.process == Process::Nemesis
                || op.key.as_ref().is_some_and(|key| young.contains_key(key))
        };
        young
            .values()
            .next()
            .filter(|_| self.plan.violates_among(calls, claim, counts))
            .cloned()
    }

    fn before(&self, symptom: &Symptom) -> impl Iterator<Item = &Event<'_>> {
        self.faults
            .iter()
            .filter(move |fault| precedes(fault, symptom))
    }

    /// `wholly`: all nodes of a shard at once.
    fn was_killed(&self, wholly: bool, symptom: &Symptom) -> bool {
        let (began, shard) = symptom.write.unwrap_or_default();
        let shard = shard.or_else(|| self.layout.group_of(symptom.node.as_ref()?));
        let groups = self.layout.groups();
        let groups = shard.and_then(|at| groups.get(at..=at)).unwrap_or(&groups);
        self.kills.iter().any(|(at, victims)| {
            let is_hit = |group: &Vec<usize>| match wholly {
                true => group.iter().all(|node| victims.contains(node)),
                false => group.iter().any(|node| victims.contains(node)),
            };
            precedes(&self.faults[*at], symptom)
                && began <= self.faults[*at].ended
                && groups.iter().any(is_hit)
        })
    }

    fn first_io_error_ms(&self) -> Option<u64> {
        let tally = self.seen.at_points.as_ref()?;
        tally.first_error_ms.or_else(|| {
            // 0.3.0 recorded only the crash, which followed within a second.
            let crash = tally
                .crashes
                .iter()
                .find(|one| one.by == Fault::DiskError)?;
            let id = i64::try_from(crash.fault_id).ok();
            let event = self.faults.iter().find(|fault| fault.id() == id)?;
            Some((event.began / MS).saturating_sub(1000))
        })
    }

    fn refused_torn_write(&self, symptom: &Symptom) -> bool {
        let tally = self.seen.at_points.iter().filter(|all| all.refused_torn);
        tally.filter_map(|all| all.crashes.last()).any(|crash| {
            let id = i64::try_from(crash.fault_id).ok();
            symptom.claim == Claim::NO_CRASH
                && crash.by == Fault::PowerLoss
                && symptom.node.as_ref() == Some(&crash.node)
                && self.before(symptom).any(|fault| fault.id() == id)
        })
    }

    fn crashes(&self) -> impl Iterator<Item = Symptom> {
        self.seen.crashes.iter().map(|crash| Symptom {
            claim: Claim::NO_CRASH.to_string(),
            node: Some(crash.node.clone()),
            at_ms: crash.seen_ms,
            ..Symptom::default()
        })
    }

    /// A node that is down cannot be compared, and without a majority no write need succeed.
    fn follows_from_crashes(&self, symptom: &Symptom, counts: impl Fn(&Symptom) -> bool) -> bool {
        let nodes = self.crashes().filter(counts).map(|crash| crash.node);
        let down = std::collections::BTreeSet::from_iter(nodes).len();
        symptom.claim == Claim::RECOVERS && down * 2 >= self.plan.data_count()
            || symptom.claim == Claim::CONVERGENCE && symptom.suspicion.is_some() && down > 0
    }
}

fn precedes(fault: &Event<'_>, symptom: &Symptom) -> bool {
    // A crash that a fault comes upon is noticed while that fault is injected.
    let since = if symptom.claim == Claim::NO_CRASH {
        fault.ended
    } else {
        fault.began
    };
    symptom.at_ms.is_none_or(|at| at >= since / MS)
}

/// See [`Run::kills`]. A node's first process holds its data.
fn kills(
    plan: &Scenario,
    layout: &Layout,
    faults: &[Event<'_>],
    seen: &Seen,
) -> Vec<(usize, Vec<usize>)> {
    let (services, outages) = (
        plan.services().all,
        seen.operations().map_or(&[][..], |all| &all.outages),
    );
    let is_kill = |fault: &Event<'_>| {
        [Kind::Kill, Kind::PowerLoss]
            .iter()
            .any(|kind| fault.f == kind.row().name)
    };
    Vec::from_iter(
        faults
            .iter()
            .enumerate()
            .filter(|(_, fault)| is_kill(fault))
            .map(|(at, fault)| {
                let (record, process) = (
                    Record::of(fault.value),
                    fault
                        .value
                        .get("process")
                        .and_then(Value::as_str)
                        .filter(|name| *name != ALL),
                );
                // The other nodes had left.
                let is_outage = record.fault_id.is_some_and(|id| outages.contains(&id));
                let is_victim = |node: &usize| {
                    let first = services.iter().find(|service| service.node == *node);
                    is_outage
                        || record
                            .nodes
                            .iter()
                            .flatten()
                            .any(|name| layout.position(name) == Some(*node))
                            && process
                                .zip(first)
                                .is_none_or(|(name, first)| name == first.process)
                };
                (at, (0..layout.data).filter(is_victim).collect())
            }),
    )
}

impl Finding {
    /// Of a broken invariant or a failed assertion: the time of the last event before it was noticed.
    pub(in crate::report) fn noticed(&self, calls: &Calls) -> Option<u64> {
        let index = self.ops.first().filter(|_| Claim::is_own(&self.claim))?;
        Some(calls.nemesis().iter().find(|op| op.index == *index)?.time)
    }
}

/// When the last operation of a proof completed. None if the proof has no operation.
fn shown_ms(finding: &Finding, calls: &Calls) -> Option<u64> {
    let time = |call: u32| match calls.outcome[call as usize] {
        Completion::Ok | Completion::Fail => calls.ended(call),
        Completion::Info | Completion::Invoke => Some(calls.time(calls.begins[call as usize])),
    };
    let times = calls.by_indices(&finding.ops).into_iter().filter_map(time);
    times.max().map(|time| time / MS)
}

/// All symptoms of a run of a described system, each with its excuse.
pub(super) fn symptoms(
    plan: &Scenario,
    calls: &Calls,
    verdict: &RunVerdict,
    suspicions: Vec<(Claim, String)>,
) -> Vec<Symptom> {
    let mut all = Vec::from_iter(verdict.divergence());
    let Some(system) = plan.system.described() else {
        return all;
    };
    let mut faults = events_of(calls.nemesis());
    faults.retain(|fault| fault.id().is_some() && Record::of(fault.value).proven);
    let observed = Observed::of(calls).unwrap_or_default();
    let layout = observed.layout.unwrap_or_else(|| plan.layout());
    let run = Run {
        plan,
        system,
        kills: kills(plan, &layout, &faults, &observed.seen),
        faults,
        seen: observed.seen,
        layout,
        rpo: crate::report::drill::bounded_rpo(verdict, calls),
        has_no_second_failover: (verdict.situations()).is_some_and(|all| all.no_second_failover),
    };
    for claim in verdict.violated() {
        let findings = claim.findings.iter().filter_map(|id| verdict.finding(id));
        all.extend(run.uncovered(&claim.claim, findings.clone(), calls));
        match claim.claim == Claim::NO_CRASH {
            true => all.extend(run.crashes()),
            false => all.extend(run.violations(&claim.claim, findings, calls)),
        }
    }
    all.extend(suspicions.into_iter().map(|(claim, why)| Symptom {
        claim: claim.to_string(),
        suspicion: Some(why),
        ..Symptom::default()
    }));
    all.sort_by_key(|symptom| symptom.at_ms.unwrap_or(u64::MAX));
    let mut distinct: Vec<Symptom> = Vec::new();
    for mut symptom in all {
        (symptom.excuse, symptom.write) = (run.excuse(&symptom), None);
        let timeless = |one: &Symptom| Symptom {
            at_ms: None,
            ..one.clone()
        };
        if !distinct
            .iter()
            .any(|one| timeless(one) == timeless(&symptom))
        {
            distinct.push(symptom);
        }
    }
    distinct
}
