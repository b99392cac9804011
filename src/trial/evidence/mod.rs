//! The evidence without which no claim of a run is held.
//!
//! A checker that finds no violation has only shown that the history has none. [`Evidence`] says
//! whether the run could have shown one. All of it comes from the history and the trial, so a
//! stored run gets the same verdict again.

mod audit;
mod claims;
mod course;
mod ending;
pub(crate) mod eviction;
mod facts;
mod failover;
mod gaps;
pub(crate) mod load;
mod own;
mod planned;
mod procedures;
pub(crate) mod replicas;
mod rules;
mod shards;
mod situations;
pub(crate) mod snapshots;
mod suspicions;

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::calls::Calls;
use checkers::faults::events_of;
use serde::{Deserialize, Serialize};

pub(crate) use self::audit::{Divergence, FailingAction, Pending};
use self::ending::Ending;
use self::facts::Facts;
pub(crate) use self::gaps::{Gap, GapKind};
use self::replicas::Replicas;
pub(crate) use self::rules::{Cause, Doubt, Severity};
use crate::nemesis::rounds::Procedure;
use crate::nemesis::witness::Seen;
use crate::settings;
use crate::systems::client::Route;
use crate::systems::layout::Layout;
use crate::systems::reference::ClusterKind;
use crate::systems::workload::Objects;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};
use crate::trial::scenario::{Subject, Waiver};
use crate::trial::situation::Situations;

/// The phase with which a run ends that nothing cut short.
pub(crate) const DONE: &str = "done";
/// The phase with which a run ends that its user interrupted.
pub(crate) const INTERRUPTED: &str = "interrupted";
/// How the reason of a run begins if `--time` has ended it.
pub(crate) const OUT_OF_TIME: &str = "the time ran out";
/// What proves a fault in memory, where nothing else can have happened.
pub(crate) const SIMULATED: &str = "simulated";
/// The event of the history that has what a run [`Observed`].
pub(crate) const EVIDENCE: &str = "evidence";

/// What a run observed besides the operations of its clients.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Observed {
    pub seen: Seen,
    pub settling: Option<Settling>,
    pub writes: Option<Writes>,
    /// What went wrong before any fault, so that the recovery of each node was not checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
    /// What a member never served, although the system file says that it does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unserved: Option<String>,
    /// What an interrupted run was waiting for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interruption: Option<String>,
    /// The choices of the load controller: milliseconds since the run began, and the percentage of the planned load.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub throttled: Vec<(u64, u32)>,
    /// Whether many operations timed out outside the faults, while the machine had more work than cores.
    #[serde(skip_serializing_if = "settings::is_default")]
    pub starved: bool,
    #[serde(skip_serializing_if = "settings::is_default")]
    pub own: crate::systems::inspection::Inspection,
    /// None unless the run tests failover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failovers: Option<crate::systems::notebook::Failovers>,
    /// None for one replication group and nothing else.
    pub layout: Option<Layout>,
}

/// The state of the cluster at the last round of final reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Settling {
    /// The nodes that said that they lead.
    pub leaders: Vec<String>,
    /// The nodes of each shard, if there are shards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<Vec<String>>,
    /// The nodes that were asked for their role and did not say it.
    pub silent: Vec<String>,
    /// The nodes that were not read because only the leader counts, and those that redirected a read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<String>,
    /// The nodes that a membership change has removed. Checkers read it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former: Vec<String>,
    /// Whether a node may take a write without knowing the earlier ones. Checkers read it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_lag: bool,
    /// Whether roles and final reads had stopped changing.
    pub stable: bool,
    /// If the nodes differed when the time for recovery was over: for how long no final read had changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchanged_ms: Option<u64>,
    /// What the audit still waited for in the end, unless other fields say it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub awaited: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending: Option<Pending>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub divergence: Option<Divergence>,
    /// The nodes that did not get ready after healing, and why.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unready: BTreeMap<String, String>,
    /// Why nothing shows that the replicas are equal, even if all final reads agree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uncompared: Option<String>,
    /// As `leaders` and `silent`, before the load. Only of a system that a file describes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leaders_before: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub silent_before: Vec<String>,
}

/// The writes that were tried after healing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Writes {
    pub attempts: usize,
    pub succeeded: bool,
    /// From healing to the last of them.
    pub after_ms: u64,
    /// Their most frequent error.
    pub error: Option<String>,
    /// Why their failure proves nothing: they may have gone to the wrong node, or come too early.
    pub misdirected: Option<String>,
    /// The nodes that no longer do what all did before the faults, each with what that is. Checkers read it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lapses: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action: Option<FailingAction>,
}

impl Observed {
    /// None in histories of other tools and of releases that observed nothing.
    pub(crate) fn of(calls: &Calls) -> Option<Self> {
        let event = calls.nemesis().iter().rfind(|op| op.f == EVIDENCE)?;
        let data = serde_json::to_value(&event.value).unwrap_or_default();
        Some(settings::of_data(data).unwrap_or_default())
    }
}

impl Settling {
    /// Replicas that were unchanged for so long are not catching up.
    pub(crate) const STUCK: Duration = Duration::from_secs(10);

    fn stuck_ms(&self) -> Option<u64> {
        self.unchanged_ms
            .filter(|ms| Duration::from_millis(*ms) >= Self::STUCK)
    }

    /// Whether another node leads than before the load, so that the primary is not fixed.
    fn has_new_leader(&self) -> bool {
        self.leaders.len() == self.leaders_before.len() && self.leaders != self.leaders_before
    }

    /// Whether it is certain that at most one node of each shard leads.
    pub(crate) fn leadership(&self) -> Result<(), String> {
        match (&self.rivals(&self.leaders)[..], &self.silent[..]) {
            ([], []) => Ok(()),
            (rivals, []) => Err(format!("{} each say that they lead", rivals.join(" and "))),
            (_, silent) => Err(format!("the role of {} is unknown", silent.join(" and "))),
        }
    }

    pub(crate) fn share_shard(&self, one: &str, other: &str) -> bool {
        let has = |members: &[String], node| members.iter().any(|member| member == node);
        self.shards.is_empty()
            || self
                .shards
                .iter()
                .any(|members| has(members, one) && has(members, other))
    }

    /// Of these leaders, those that are not the only one of their shard.
    pub(crate) fn rivals(&self, leaders: &[String]) -> Vec<String> {
        let has_rival = |one: &&String| {
            leaders
                .iter()
                .any(|other| other != *one && self.share_shard(one, other))
        };
        leaders.iter().filter(has_rival).cloned().collect()
    }
}

/// Where a history comes from, which decides what evidence it must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// A run that has just ended.
    Run,
    /// A stored run. One of an earlier release is checked by the evidence that it could record.
    Stored,
    /// A history without its trial.
    File,
}

/// What the [`rules`] say of a run. Only [`Evidence::of`] makes one.
#[derive(Clone, Debug)]
pub(crate) struct Evidence {
    /// The rules that it does not meet, in their order.
    pub doubts: Vec<Doubt>,
    pub gap: Option<Gap>,
    /// What went wrong without a proof, each with the claim that it concerns.
    pub suspicions: Vec<(Claim, String)>,
    /// What the run tested.
    pub situations: Option<Situations>,
    /// None for one replication group and nothing else.
    pub layout: Option<Layout>,
    /// The replicas that differ in the end, in words.
    pub differ: Option<String>,
    /// Whether they must not, and have stopped catching up.
    pub is_stuck: bool,
    /// The nodes that did not recover, and a second leader, in words.
    pub unrecovered: Option<String>,
    /// Whether they may differ.
    pub may_differ: bool,
    /// Whether it is a run that had no fault.
    pub is_without_faults: bool,
    /// Whether another node took over from a leader. The failover of a drill always counts.
    pub has_failed_over: bool,
    /// What a reader should know, although it changes no verdict.
    pub notes: Vec<String>,
}

impl Evidence {
    /// `trouble` is an error of the run that its history may lack. `states` has the nodes' own
    /// states, if they differed in the end.
    pub(crate) fn of(
        plan: &Scenario,
        calls: &Calls,
        source: Source,
        trouble: Option<String>,
        states: Option<Vec<(&str, &serde_json::Value)>>,
    ) -> Self {
        let replicas = Replicas::of(calls);
        let observed = Observed::of(calls).or((source == Source::Run).then(Observed::default));
        let observed = observed.as_ref();
        let layout = observed
            .and_then(|observed| observed.layout.clone())
            .unwrap_or_else(|| plan.layout());
        let unequal = states.map(|states| shards::difference(&layout, &states));
        let differ = replicas
            .difference()
            .filter(|_| !plan.is_sharded())
            .or(unequal);
        let may_differ = plan.may_differ();
        if source == Source::File && !calls.has_phases() {
            // Nothing is known of the run behind another tool's history.
            return Self {
                doubts: Vec::from_iter(differ.filter(|_| !may_differ).map(|differ| Doubt {
                    cause: Cause::Unsettled,
                    severity: Severity::Partial,
                    why: format!("the final reads disagree: {differ}"),
                })),
                gap: None,
                suspicions: Vec::new(),
                situations: None,
                layout: None,
                differ: None,
                is_stuck: false,
                unrecovered: None,
                may_differ,
                is_without_faults: false,
                has_failed_over: false,
                notes: Vec::new(),
            };
        }
        let events = events_of(calls.nemesis());
        let ending = Ending {
            calls,
            replicas: &replicas,
            observed,
            differ: differ.is_some(),
            limit: if plan.policy().is_of_set && plan.system.described().is_some() {
                "timing.recovery"
            } else {
                "load.recovery"
            },
        };
        let facts = Facts::new(plan, &layout, &events, ending, source, trouble);
        let (mut doubts, notes) = rules::apply(&facts);
        // A history without a trial expects no faults, so it is never invalid.
        for doubt in &mut doubts {
            if source == Source::File && doubt.severity == Severity::NotValid {
                doubt.severity = Severity::Partial;
            }
        }
        let stuck_ms = facts.ending.settling().and_then(Settling::stuck_ms);
        let has_ended = facts.run.cut_short().is_none();
        Self {
            gap: gaps::of(&facts, doubts.first()),
            suspicions: suspicions::of(&facts),
            has_failed_over: failover::occurred(&facts, &events),
            doubts,
            situations: facts.situations.map(|all| Situations {
                wanted: plan.reach.clone(),
                ..all
            }),
            layout: (!layout.is_plain()).then(|| layout.clone()),
            is_stuck: differ.is_some() && !may_differ && stuck_ms.is_some(),
            differ,
            unrecovered: facts.ending.unrecovered().filter(|_| has_ended),
            may_differ,
            is_without_faults: source != Source::File && plan.faults.is_empty(),
            notes,
        }
    }

    /// Whether claims without a violation are held: only if the run meets every rule.
    pub(crate) fn holds(&self) -> Result<(), Doubt> {
        self.doubts.first().cloned().map_or(Ok(()), Err)
    }
}

impl Scenario {
    /// Whether the trial or the system file says that replicas may differ in the end.
    pub(crate) fn may_differ(&self) -> bool {
        let convergence = self.expect.get(&Claim::CONVERGENCE);
        self.waives(Waiver::MayDiffer)
            || convergence.is_some_and(|expected| *expected != Expected::Held)
    }

    /// Whether all nodes take writes by themselves, and the system does not promise that they know each other's.
    pub(crate) fn may_lag(&self) -> bool {
        let has_equals = self.system.is(|system| system.equals)
            || self.system.kind() == super::SystemName::MultiLeader;
        has_equals && !self.expects_fresh_reads()
    }

    pub(crate) fn expects_fresh_reads(&self) -> bool {
        let is_fresh = |claim: &Claim| {
            Claim::OF_FRESH_READS
                .iter()
                .any(|fresh| fresh.as_str() == claim.as_str())
        };
        (self.expect.iter()).any(|(claim, expected)| is_fresh(claim) && *expected == Expected::Held)
    }

    /// Whether a read of clients goes to the node that took the writes.
    pub(crate) fn reads_at_leader(&self) -> bool {
        self.data_count() == 1
            || self.system.has_leader()
                && self.load.clients_ask == Route::Leader
                && !self.system.is(|system| system.equals)
    }

    pub(crate) fn takes_backups(&self) -> bool {
        self.rounds().is_some_and(|all| all.has(&Procedure::Backup))
    }

    pub(crate) fn checks_lost_appends(&self) -> bool {
        self.load
            .workloads()
            .any(|workload| Objects::of(workload) == Objects::Lists)
            && self.system.described().is_some()
            && self.expect.contains_key(&Claim::NO_LOST_WRITES)
    }

    /// Whether each node holds only a part of the keys.
    pub(crate) fn is_sharded(&self) -> bool {
        matches!(&self.system, Subject::Reference(mode) if ClusterKind::of(mode, self.node_count()) == ClusterKind::Sharded)
    }
}
