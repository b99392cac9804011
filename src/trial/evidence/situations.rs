//! Which situations a history shows. Invocations count whatever their outcome, since a correct node refuses them.

mod absences;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::calls::Calls;
use checkers::calls::functions::Access;
use checkers::faults::{Event, Meaning};
use checkers::history::{Kind, Nanos, Value};

use crate::nemesis::fault::Trigger;
use crate::nemesis::rounds::Coverage;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::witness::Undone;
use crate::systems::description::process::ALL;
use crate::systems::description::roles::Role;
use crate::systems::layout::Layout;
use crate::trial::Scenario;
use crate::trial::situation::{Occurrence, Reach, Situation, Situations};

const SECOND: Nanos = 1_000_000_000;
/// Fewer invocations than this could miss a bug by chance.
const FEW: usize = 3;
/// A node that has missed so many writes lags.
const MANY: usize = 30;
/// A call that began at most so long before an outage may have run into it.
const JUST_BEFORE: Nanos = 1_000_000_000;

/// A call of a client.
struct Call<'c> {
    began: Nanos,
    ended: Nanos,
    node: Option<&'c str>,
    /// Behind a proxy, the leader of its time.
    served_by: Option<&'c str>,
    /// Its shard, if that is known.
    group: Option<usize>,
    key: u32,
    is_write: bool,
    is_ok: bool,
    /// Whether a later write of its key hides it.
    overwrites: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum How {
    Isolated,
    OneWay,
    Partial,
    Paused,
    Killed,
    PowerLoss,
    /// Cut off from some nodes of other roles.
    Link,
    /// A part of the system that holds no data is killed or paused.
    Beside,
}

/// A time during which nodes were away.
struct Outage {
    how: How,
    /// The event of its fault.
    index: usize,
    nodes: Vec<Arc<str>>,
    from: Nanos,
    to: Nanos,
    /// Whether it hit the leader.
    of_leader: bool,
    /// The shards of its nodes.
    groups: BTreeSet<usize>,
    /// The one process that it hit, or the nodes that it was cut off from.
    part: Option<String>,
    /// A clean stop says nothing about a crash.
    is_stop: bool,
}

impl Outage {
    fn has(&self, node: Option<&str>) -> bool {
        self.nodes.iter().any(|own| Some(&**own) == node)
    }

    fn is_total(&self) -> bool {
        !matches!(self.how, How::Partial | How::Link | How::Beside)
    }

    fn whom(&self) -> String {
        self.nodes.join(", ")
    }

    fn concerns(&self, call: &Call<'_>) -> bool {
        self.groups.is_empty() || call.group.is_some_and(|group| self.groups.contains(&group))
    }

    /// Whether the other one hit other nodes of the same shard.
    fn is_beside(&self, other: &Self) -> bool {
        self.is_apart_from(other) && !self.groups.is_disjoint(&other.groups)
    }

    fn is_apart_from(&self, other: &Self) -> bool {
        self.nodes.iter().all(|node| !other.nodes.contains(node))
    }
}

pub(super) struct Course<'c> {
    plan: &'c Scenario,
    layout: &'c Layout,
    /// Those of the load, by the time of their invocation.
    calls: Vec<Call<'c>>,
    outages: Vec<Outage>,
    /// The keys that final reads returned.
    read_at_end: BTreeSet<u32>,
    coverage: Option<Coverage>,
}

/// `load` has the times at which the load began and ended.
pub(super) fn of(
    plan: &Scenario,
    layout: &Layout,
    calls: &Calls,
    events: &[Event<'_>],
    undone: &[Undone],
    load: (Nanos, Nanos),
) -> Situations {
    let course = Course::new(plan, layout, calls, events, undone, load.1);
    let possible = Situation::ALL
        .iter()
        .copied()
        .filter(|situation| course.has_parts_for(*situation));
    let list = possible.map(|situation| {
        let (status, detail) = match (course.find(situation), course.excludes(situation)) {
            (Some(evidence), _) => (Reach::Reached, evidence),
            (None, Some(why)) => (Reach::NotApplicable, why.to_owned()),
            (None, None) if plan.policy().is_of_set => (
                Reach::Missed,
                format!("in a trial file, {}", situation.remedy()),
            ),
            (None, None) => (Reach::Missed, situation.remedy().to_owned()),
        };
        Occurrence {
            situation,
            status,
            detail,
        }
    });
    let bound = plan.failover_bound().as_secs() * SECOND;
    let seen = super::Observed::of(calls).and_then(|observed| observed.failovers);
    let fresh = seen.as_ref().map_or(&[][..], |seen| &seen.fresh);
    let leaders = course
        .outages
        .iter()
        .filter(|outage| course.calls_for_failover(outage));
    let failovers = leaders
        .clone()
        .filter_map(|outage| Some(course.failover(outage)?.ended - outage.from));
    let (failover, absence) = (
        failovers.max(),
        leaders
            .filter(|outage| outage.how != How::OneWay && !course.needs_victim(outage))
            .filter(|outage| !outage.has_fresh_write(fresh))
            .map(|outage| course.time_to_fail_over(outage))
            .max(),
    );
    let (ms, is_described) = (
        |time: Nanos| time / 1_000_000,
        plan.system.described().is_some(),
    );
    let no_second_failover = course.refuses_second_failover(fresh);
    let mut situations = Situations {
        no_second_failover,
        list: list.collect(),
        failover_ms: failover.map(ms),
        no_failover_ms: absence
            .filter(|time| *time >= bound && !no_second_failover)
            .map(ms),
        leader_kept_ms: absence
            .filter(|time| *time < bound && failover.is_none() && is_described)
            .map(ms),
        ..Situations::default()
    };
    if seen.is_some() {
        course.add_remarks(fresh, &mut situations);
    }
    situations.excuse();
    situations
}

impl<'c> Course<'c> {
    /// `end` is that of the load.
    pub(super) fn new(
        plan: &'c Scenario,
        layout: &'c Layout,
        history: &'c Calls,
        events: &[Event<'c>],
        undone: &[Undone],
        end: Nanos,
    ) -> Self {
        let elections = elections(events);
        let (mut calls, mut read_at_end) = (Vec::new(), BTreeSet::new());
        for (call, (at, access)) in (0..).zip(history.accesses().enumerate()) {
            let (began, is_ok) = (
                history.time(history.begins[at]),
                history.outcome[at] == Kind::Ok,
            );
            if began >= end {
                read_at_end.extend(is_ok.then_some(history.key[at]));
                continue;
            }
            let (ended, group) = (
                history.ended(call).unwrap_or(end),
                layout.group_of_call(history, call),
            );
            let node = history
                .node(call)
                .map(|node| &*history.nodes()[usize::from(node)]);
            let leader = || {
                elections
                    .iter()
                    .rfind(|(at, node)| *at <= ended && layout.group_of(node) == group)
            };
            calls.push(Call {
                began,
                ended,
                node,
                served_by: node.or_else(|| Some(leader()?.1)),
                group,
                key: history.key[at],
                is_write: access == Access::Writes,
                is_ok,
                overwrites: matches!(history.name(call), "write" | "cas"),
            });
        }
        Self {
            plan,
            layout,
            calls,
            outages: outages(plan, layout, history, events, undone, end),
            read_at_end,
            coverage: super::Observed::of(history)
                .and_then(|observed| Some(observed.seen.at_points?.coverage))
                .filter(|coverage| coverage.elections.is_none()),
        }
    }

    fn between(&self, from: Nanos, to: Nanos) -> impl Iterator<Item = &Call<'c>> + Clone {
        let first = self.calls.partition_point(|call| call.began <= from);
        self.calls[first..]
            .iter()
            .take_while(move |call| call.began < to)
    }

    /// The calls for its shards.
    fn during<'a>(&'a self, outage: &'a Outage) -> impl Iterator<Item = &'a Call<'c>> + Clone {
        self.between(outage.from, outage.to)
            .filter(|call| outage.concerns(call))
    }

    /// How many nodes its shards have.
    fn size(&self, outage: &Outage) -> usize {
        let groups = self.layout.groups();
        outage.groups.iter().map(|group| groups[*group].len()).sum()
    }

    /// A system without roles, or with one process, has nothing to say of these.
    fn has_parts_for(&self, situation: Situation) -> bool {
        let layout = self.layout;
        match situation {
            Situation::CutFromRole | Situation::RoleDown => layout.roles.len() > 1,
            Situation::CrashPoint => {
                self.coverage.is_some() && self.plan.random_rounds().is_none()
                    || self.plan.reach.contains(&situation)
            }
            Situation::ProcessDown => self.plan.services().all.len() > layout.nodes.len(),
            _ => true,
        }
    }

    fn written_elsewhere<'a>(&'a self, outage: &'a Outage) -> impl Iterator<Item = &'a Call<'c>> {
        self.during(outage).filter(|call| {
            call.is_write && call.is_ok && call.ended < outage.to && !outage.has(call.served_by)
        })
    }

    /// The first write that another node acknowledged during an outage.
    fn failover<'a>(&'a self, outage: &'a Outage) -> Option<&'a Call<'c>> {
        self.written_elsewhere(outage).min_by_key(|call| call.ended)
    }

    fn has_writes_after(&self, time: Nanos) -> bool {
        self.between(time, Nanos::MAX)
            .any(|call| call.is_write && call.is_ok)
    }

    /// Where no leader is known, any node may be it.
    fn may_lead(&self, outage: &Outage) -> bool {
        outage.is_total() && self.may_be_leader(outage)
    }

    fn may_be_leader(&self, outage: &Outage) -> bool {
        outage.of_leader || !self.plan.system.has_leader()
    }

    /// Why the system or its client cannot get there.
    fn excludes(&self, situation: Situation) -> Option<&'static str> {
        use Situation::*;
        let (system, nodes) = (
            &self.plan.system,
            self.layout.groups().iter().map(Vec::len).min().unwrap_or(0),
        );
        let is_promoted_once = system.is(|system| system.steps.promote.is_some());
        let names_nodes =
            self.calls.is_empty() || self.calls.iter().any(|call| call.node.is_some());
        Some(match situation {
            AllKilled | Contention | CutFromRole | RoleDown | ProcessDown => return None,
            CrashPoint
                if self
                    .coverage
                    .as_ref()
                    .is_none_or(|all| !all.points.is_empty()) =>
            {
                return None;
            }
            CrashPoint => "no server was seen to change a file",
            PowerLoss
                if self.plan.reach.contains(&situation)
                    || system.is(|system| system.survives("power-loss")) =>
            {
                return None;
            }
            PowerLoss => "promises.survives does not name power-loss",
            OldWritesRead if self.read_at_end.is_empty() => "the workload has no final reads",
            OldWritesRead => return None,
            _ if nodes < 2 => "there is one node",
            PartialPartition | OldLeaderReturns | LaggingNode | RepeatedElections if nodes < 3 => {
                if self.layout.shards.is_empty() {
                    "it needs three nodes"
                } else {
                    "it needs three nodes in a shard"
                }
            }
            BothSides if self.plan.has_fixed_primary() => "the primary is fixed",
            EachNodeCutOff if system.has_leader() => "the leader is known",
            DeposedLeader | OneWayPartition | OldLeaderReturns | RepeatedElections
                if !system.has_leader() =>
            {
                "no leader is known"
            }
            OldLeaderReturns | RepeatedElections if is_promoted_once => {
                "an operator promotes only once in a run"
            }
            DeposedLeader | BothSides | PausedLeader | OldLeaderReturns if !names_nodes => {
                "the client does not say which node served a request"
            }
            _ => return None,
        })
    }

    /// The evidence that a situation occurred.
    fn find(&self, situation: Situation) -> Option<String> {
        let any = |shows: fn(&Self, &Outage) -> Option<String>| {
            self.outages.iter().find_map(|outage| shows(self, outage))
        };
        match situation {
            Situation::DeposedLeader => any(Self::deposed),
            Situation::BothSides => any(Self::both_sides),
            Situation::PausedLeader => any(Self::paused),
            Situation::PartialPartition => any(|run, outage| {
                run.used(outage, How::Partial, "could reach only some of the others")
            }),
            Situation::OneWayPartition => {
                any(|run, outage| run.used(outage, How::OneWay, "could send but not receive"))
            }
            Situation::OldLeaderReturns => any(Self::returns),
            Situation::LaggingNode => any(Self::lags),
            Situation::RepeatedElections => any(Self::succeeded_briefly),
            Situation::QuorumLoss => any(Self::without_quorum),
            Situation::AllKilled => {
                any(|run, outage| run.all_down(outage, How::Killed, "were killed"))
            }
            Situation::PowerLoss => {
                any(|run, outage| run.all_down(outage, How::PowerLoss, "lost power"))
            }
            Situation::EachNodeCutOff => self.each_node(),
            Situation::OldWritesRead => self.old_writes(),
            Situation::Contention => self.contention(),
            Situation::CrashPoint => self
                .coverage
                .as_ref()
                .filter(|all| !all.hit.is_empty())
                .map(ToString::to_string),
            Situation::CutFromRole => any(Self::cut_from_role),
            Situation::RoleDown => any(Self::role_down),
            Situation::ProcessDown => any(Self::process_down),
        }
    }

    fn meanwhile(&self, outage: &Outage, words: &str) -> Option<String> {
        let calls = self.during(outage).count();
        (calls >= FEW).then(|| format!("{calls} operations were invoked while {words}"))
    }

    fn cut_from_role(&self, outage: &Outage) -> Option<String> {
        let others = outage
            .part
            .as_ref()
            .filter(|_| outage.how == How::Link && self.may_be_leader(outage))?;
        self.meanwhile(
            outage,
            &format!("{} was cut off from {others}", outage.whom()),
        )
    }

    fn role_down(&self, outage: &Outage) -> Option<String> {
        let roles = self.plan.system.described()?.roles();
        let is_hit = |role: &&Role| match &outage.part {
            Some(process) => role.process_names().contains(process),
            None => self.layout.role(&role.name).is_some_and(|nodes| {
                self.layout
                    .names(nodes)
                    .iter()
                    .any(|node| outage.has(Some(node)))
            }),
        };
        let role = roles
            .iter()
            .filter(|role| !self.layout.holds_data(&role.name))
            .find(is_hit)
            .filter(|_| outage.how == How::Beside)?;
        self.meanwhile(
            outage,
            &format!("{} was down on {}", role.name, outage.whom()),
        )
    }

    fn process_down(&self, outage: &Outage) -> Option<String> {
        let system = self.plan.system.described()?;
        let process = outage.part.as_ref().filter(|_| outage.how != How::Link)?;
        let processes = system
            .roles_of(outage.nodes.first()?)
            .iter()
            .flat_map(Role::process_names)
            .count();
        self.meanwhile(outage, &format!("{process} was down on {}", outage.whom()))
            .filter(|_| processes > 1)
    }

    fn deposed(&self, outage: &Outage) -> Option<String> {
        let first = self
            .failover(outage)
            .filter(|_| outage.of_leader && matches!(outage.how, How::Isolated | How::OneWay))?;
        let late = self
            .between(first.ended, outage.to)
            .filter(|call| outage.has(call.node));
        let (writes, reads) = (
            late.clone().filter(|call| call.is_write).count(),
            late.filter(|call| !call.is_write).count(),
        );
        // A workload that hardly reads is judged by its writes.
        let mostly_writes =
            self.calls.iter().filter(|call| !call.is_write).count() * 4 < self.calls.len();
        (reads >= FEW || mostly_writes && writes >= FEW).then(|| {
            format!("{reads} reads and {writes} writes were sent to {} after {} had acknowledged a write", outage.whom(), first.node.unwrap_or("another node"))
        })
    }

    fn both_sides(&self, outage: &Outage) -> Option<String> {
        let writes = self
            .during(outage)
            .filter(|call| call.is_write && call.node.is_some());
        let (here, there) = (
            writes.clone().filter(|call| outage.has(call.node)).count(),
            writes.filter(|call| !outage.has(call.node)).count(),
        );
        (outage.how == How::Isolated && here.min(there) >= FEW).then(|| {
            format!(
                "{here} writes were sent to {} while it was partitioned, and {there} to the others",
                outage.whom()
            )
        })
    }

    fn paused(&self, outage: &Outage) -> Option<String> {
        let first = self
            .failover(outage)
            .filter(|_| outage.how == How::Paused && self.may_lead(outage))?;
        let waiting = self
            .between(first.ended, outage.to)
            .filter(|call| outage.has(call.node) && call.ended >= outage.to)
            .count();
        (waiting > 0).then(|| {
            format!("{} resumed with {waiting} requests waiting, sent after {} had acknowledged a write", outage.whom(), first.node.unwrap_or("another node"))
        })
    }

    fn used(&self, outage: &Outage, how: How, words: &str) -> Option<String> {
        let is_meant = outage.how == how && self.may_be_leader(outage);
        self.meanwhile(outage, &format!("{} {words}", outage.whom()))
            .filter(|_| is_meant)
    }

    fn returns(&self, old: &Outage) -> Option<String> {
        self.failover(old)
            .filter(|_| old.of_leader && old.is_total())?;
        let writes = self
            .during(old)
            .filter(|call| call.is_write && old.has(call.node))
            .count();
        let is_back = |time| {
            !self
                .outages
                .iter()
                .any(|other| !other.is_apart_from(old) && (other.from..other.to).contains(&time))
        };
        let next = self.outages.iter().find(|next| {
            next.of_leader
                && next.is_total()
                && next.groups == old.groups
                && next.from > old.to
                && is_back(next.from)
        })?;
        (writes > 0 && old.how != How::Killed).then(|| {
            format!("{} rejoined after {writes} writes that it could not commit, and could be elected when {} failed", old.whom(), next.whom())
        })
    }

    fn lags(&self, slow: &Outage) -> Option<String> {
        let missed = self.written_elsewhere(slow).count();
        let is_away = |other: &&Outage| {
            self.may_lead(other)
                && other.is_beside(slow)
                && other.from <= slow.to
                && other.to > slow.to
        };
        let leader = self
            .outages
            .iter()
            .find(is_away)
            .filter(|_| slow.is_total() && missed >= MANY)?;
        Some(format!(
            "{} missed {missed} writes, and returned while {} was away",
            slow.whom(),
            leader.whom()
        ))
    }

    fn succeeded_briefly(&self, first: &Outage) -> Option<String> {
        let is_next = |next: &&Outage| {
            next.of_leader
                && next.is_total()
                && next.is_beside(first)
                && (first.from..first.to).contains(&next.from)
        };
        let next = self
            .outages
            .iter()
            .find(is_next)
            .filter(|_| first.of_leader && first.is_total())?;
        Some(format!(
            "{} failed {:.1} s after {}, which it had succeeded",
            next.whom(),
            (next.from - first.from) as f64 / 1e9,
            first.whom()
        ))
    }

    fn without_quorum(&self, outage: &Outage) -> Option<String> {
        let (nodes, away) = (self.size(outage), outage.nodes.len());
        // With a long timeout, every client may be waiting already.
        let waiting = self
            .between(outage.from.saturating_sub(JUST_BEFORE), outage.from + 1)
            .filter(|call| outage.concerns(call) && call.ended > outage.from.midpoint(outage.to));
        let writes = Vec::from_iter(
            (waiting.chain(self.during(outage)))
                .filter(|call| call.is_write && !outage.has(call.node)),
        );
        // A write that waits through the outage keeps its client from sending more, however long the outage is.
        let half = outage.to.saturating_sub(outage.from) / 2;
        let has_waited = (writes.iter()).any(|call| call.ended.saturating_sub(call.began) > half);
        let writes = writes.len();
        (outage.is_total()
            && away * 2 >= nodes
            && away < nodes
            && (writes >= FEW || writes > 1 && has_waited)
            && self.has_writes_after(outage.to))
        .then(|| {
            format!(
                "{writes} writes were sent or waiting during the absence of {}, and writes succeeded afterwards",
                outage.whom()
            )
        })
    }

    fn all_down(&self, outage: &Outage, how: How, words: &str) -> Option<String> {
        let before = self
            .between(0, outage.from)
            .filter(|call| call.is_write && call.is_ok)
            .count();
        let data = self.layout.nodes[..self.layout.data].iter();
        (outage.how == how
            && !outage.is_stop
            && data.clone().all(|node| outage.has(Some(node)))
            && before >= FEW)
            .then(|| format!("all nodes {words} after {before} acknowledged writes"))
    }

    fn each_node(&self) -> Option<String> {
        let alone = self.outages.iter().filter(|outage| {
            outage.how == How::Isolated && outage.nodes.len() * 2 <= self.size(outage)
        });
        let nodes = BTreeSet::from_iter(alone.flat_map(|outage| &outage.nodes)).len();
        (nodes == self.layout.data).then(|| format!("each of {nodes} nodes was partitioned"))
    }

    fn old_writes(&self) -> Option<String> {
        let writes = || {
            self.calls
                .iter()
                .filter(|call| call.is_write && self.read_at_end.contains(&call.key))
        };
        let mut by_key: BTreeMap<u32, usize> = BTreeMap::new();
        writes().for_each(|call| *by_key.entry(call.key).or_default() += 1);
        let visible = writes().filter(|call| !call.overwrites || by_key[&call.key] == 1);
        let (ok, doubtful): (Vec<_>, Vec<_>) = visible.partition(|call| call.is_ok);
        (ok.len() >= FEW && !doubtful.is_empty()).then(|| {
            format!("the final reads cover {} acknowledged and {} failed or unknown writes that nothing overwrote", ok.len(), doubtful.len())
        })
    }

    fn contention(&self) -> Option<String> {
        let mut busy_until: BTreeMap<u32, Nanos> = BTreeMap::new();
        let overlaps = |call: &&Call<'_>| {
            let until = busy_until.entry(call.key).or_default();
            std::mem::replace(until, call.ended.max(*until)) > call.began
        };
        let answered = self.calls.iter().filter(|call| call.is_write && call.is_ok);
        let overlapping = answered.filter(overlaps).count();
        (overlapping >= FEW).then(|| {
            format!("{overlapping} acknowledged writes overlapped another one of the same object")
        })
    }
}

/// When each node began to say that it leads. One that was silent in between brings no news.
pub(super) fn elections<'e>(events: &[Event<'e>]) -> Vec<(Nanos, &'e str)> {
    let (mut all, mut led) = (Vec::new(), BTreeMap::new());
    for event in events.iter().filter(|event| event.f == "status") {
        let Value::Map(nodes) = event.value else {
            continue;
        };
        for (node, status) in nodes {
            let leads = status.get("role").and_then(Value::as_str) == Some("leader");
            if led.insert(node, leads) != Some(true) && leads {
                all.push((event.began, &**node));
            }
        }
    }
    all
}

/// The proven faults that took nodes away.
fn outages(
    plan: &Scenario,
    layout: &Layout,
    history: &Calls,
    events: &[Event<'_>],
    undone: &[Undone],
    end: Nanos,
) -> Vec<Outage> {
    // Only the first process of the role with the data serves clients.
    let services = plan.services().all;
    let server = services.first().map(|service| &*service.process);
    let (mut outages, mut open) = (Vec::<Outage>::new(), BTreeMap::new());
    // The nodes that have said last that they lead.
    let mut leaders: Vec<&Arc<str>> = Vec::new();
    for event in events
        .iter()
        .filter(|event| !event.failed && event.began < end)
    {
        if let ("status", Value::Map(nodes)) = (event.f.as_str(), event.value) {
            let leads =
                |status: &Value| status.get("role").and_then(Value::as_str) == Some("leader");
            leaders = nodes
                .iter()
                .filter(|(_, status)| leads(status))
                .map(|(name, _)| name)
                .collect();
            continue;
        }
        if let Meaning::Undoes(_) = Meaning::of(event.f.as_str()) {
            if let Some(at) = open.remove(&event.id()) {
                let outage: &mut Outage = &mut outages[at];
                outage.to = event.began.clamp(outage.from, outage.to.max(outage.from));
            }
            continue;
        }
        let record = Record::of(event.value);
        let order = history
            .nemesis()
            .binary_search_by_key(&event.index, |op| op.index)
            .ok();
        let target = order.and_then(|at| history.nemesis()[at].value.get("target")?.as_str());
        let mut part = event
            .value
            .get("process")
            .and_then(Value::as_str)
            .filter(|name| *name != ALL)
            .map(str::to_owned);
        let (mut how, nodes) = match (event.f.as_str(), record.groups.as_deref()) {
            ("partition", Some([one, others])) if event.value.get("from").is_some() => {
                part = Some(others.join(", "));
                let is_by_role = others.iter().all(|node| layout.group_of(node).is_none())
                    || layout.roles.len() > 1 && layout.data == layout.nodes.len();
                (
                    if is_by_role { How::Link } else { How::Partial },
                    one.clone(),
                )
            }
            ("partition", Some([one, _]))
                if event.value.get("one-way") == Some(&Value::Bool(true)) =>
            {
                (How::OneWay, one.clone())
            }
            ("partition", Some([one, _])) => (How::Isolated, one.clone()),
            ("partition", Some([one, other, _])) if target == Some("bridge") => {
                (How::Partial, [&one[..], other].concat())
            }
            ("partition", Some([one, ..])) => (How::Partial, one.clone()),
            ("pause", _) => (How::Paused, record.nodes.unwrap_or_default()),
            ("kill" | "stop", _) => (How::Killed, record.nodes.unwrap_or_default()),
            ("power-loss", _) => (How::PowerLoss, record.nodes.unwrap_or_default()),
            _ => continue,
        };
        let groups = BTreeSet::from_iter(nodes.iter().filter_map(|node| layout.group_of(node)));
        if matches!(how, How::Killed | How::Paused)
            && (groups.is_empty() || part.is_some() && part.as_deref() != server)
        {
            how = How::Beside;
        }
        part.take_if(|_| how == How::Partial);
        let is_elected = record.trigger.is_some_and(|cause| {
            cause.by == Trigger::NewLeader.to_string() && cause.nodes == nodes
        });
        let of_leader = match target {
            _ if groups.is_empty() => false,
            Some("leader" | "one-way") => true,
            Some("follower" | "followers") => false,
            _ => is_elected || nodes.iter().any(|node| leaders.contains(&node)),
        };
        if record.proven {
            let from = record.at_ms.map_or(event.ended, |ms| ms * 1_000_000);
            open.insert(event.id(), outages.len());
            let early = undone
                .iter()
                .find(|undone| Some(undone.fault_id) == record.fault_id);
            outages.push(Outage {
                how,
                index: event.index,
                nodes,
                from,
                to: early.map_or(end.max(from), |undone| from + undone.after_ms * 1_000_000),
                of_leader,
                groups,
                part,
                is_stop: event.f == "stop",
            });
        }
    }
    outages
}
