//! The situations in which replication bugs show. A pass says which of them occurred.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A situation that a history can show.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::VariantArray,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Situation {
    /// Clients use a partitioned leader after another node has acknowledged a write.
    DeposedLeader,
    /// Clients write on both sides of a partition.
    BothSides,
    /// Every node is partitioned once. It is needed where the leader is unknown.
    EachNodeCutOff,
    /// A paused leader resumes with requests waiting, after another node has acknowledged a write.
    PausedLeader,
    /// Two nodes cannot reach each other, and a third reaches both.
    PartialPartition,
    /// The leader sends, and receives nothing.
    OneWayPartition,
    /// A leader with uncommitted writes rejoins, and then its successor fails.
    OldLeaderReturns,
    /// A node misses many writes, and returns while the leader is away.
    LaggingNode,
    /// A leader fails right after its election.
    RepeatedElections,
    /// A node takes writes without a quorum, and then gets the quorum back.
    QuorumLoss,
    /// All nodes are killed at once.
    AllKilled,
    /// All nodes lose power at once.
    PowerLoss,
    /// Values that were written once, and writes that were not acknowledged, are read at the end.
    OldWritesRead,
    /// Writes to one object overlap.
    Contention,
    /// The leader is cut off from the nodes of one other role, and from no others.
    CutFromRole,
    /// The nodes of a role without data are killed or paused.
    RoleDown,
    /// One of several processes of a node is killed or paused.
    ProcessDown,
    /// A server crashes at a call that changes its files.
    CrashPoint,
}

impl Situation {
    pub(crate) const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Whether another node must take over for it to occur.
    pub(crate) fn needs_failover(self) -> bool {
        matches!(
            self,
            Self::DeposedLeader
                | Self::PausedLeader
                | Self::OldLeaderReturns
                | Self::LaggingNode
                | Self::RepeatedElections
        )
    }

    /// What a trial needs to reach it.
    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::DeposedLeader => {
                "partition the leader until another node takes writes, and for a few seconds more"
            }
            Self::BothSides => "partition a node that clients use, for longer than load.timeout",
            Self::EachNodeCutOff => "partition each node in turn",
            Self::PausedLeader => {
                "pause the leader until another node takes writes, and for a few seconds more"
            }
            Self::PartialPartition => "add a partition with partial = true",
            Self::OneWayPartition => "add a partition with the target one-way",
            Self::OldLeaderReturns => {
                "partition the leader, heal it after the failover, and kill the next leader"
            }
            Self::LaggingNode => {
                "partition a follower for many writes, and heal it while the leader is away"
            }
            Self::RepeatedElections => {
                "partition the leader, and the next one when = \"new-leader\""
            }
            Self::QuorumLoss => "pause or kill a majority, and heal it during the load",
            Self::AllKilled => "kill all nodes during the load",
            Self::PowerLoss => "cut the power of all nodes, in a lab",
            Self::OldWritesRead => {
                "set load.writes-per-key = 1, and add a fault that makes writes fail"
            }
            Self::Contention => "use more clients on fewer keys",
            Self::CutFromRole => "partition the leader with from = \"ROLE\"",
            Self::RoleDown => "kill or pause with the name of a role as the target",
            Self::CrashPoint => "add the fault crashes, or give it more time",
            Self::ProcessDown => "kill or pause with process = \"NAME\"",
        }
    }
}

impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Whether a situation occurred, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reach {
    Reached,
    Missed,
    NotApplicable,
}

/// What a run shows of one situation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Occurrence {
    pub situation: Situation,
    pub status: Reach,
    /// The evidence, the remedy, or why it does not apply.
    pub detail: String,
}

/// What a run tested. It is `figures.situations` of the verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Situations {
    pub list: Vec<Occurrence>,
    /// Those that the trial was written to reach.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wanted: Vec<Situation>,
    /// The longest time from the loss of a leader to the first write at another node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover_ms: Option<u64>,
    /// For how long a leader was away without any other node acknowledging a write, if that was the longest bound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_failover_ms: Option<u64>,
    /// The same for any shorter time, of one run of a described system in which nothing failed over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_kept_ms: Option<u64>,
    /// Whether a new leader got no successor in time, in a system that may refuse that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub no_second_failover: bool,
    /// That only fresh clients saw a failover, in a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clinging: Option<String>,
    /// That a partial partition stopped all writes, in a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<String>,
}

impl Situations {
    pub(crate) fn with(&self, status: Reach) -> impl Iterator<Item = &Occurrence> {
        self.list.iter().filter(move |one| one.status == status)
    }

    /// The first of these that was missed.
    pub(crate) fn first_missed(&self, required: &[Situation]) -> Option<&Occurrence> {
        self.with(Reach::Missed)
            .find(|one| required.contains(&one.situation))
    }

    /// What several runs tested together.
    pub(crate) fn of_all(runs: impl IntoIterator<Item = Self>) -> Self {
        let mut all = Self::default();
        for run in runs {
            all.failover_ms = all.failover_ms.max(run.failover_ms);
            all.no_failover_ms = all.no_failover_ms.max(run.no_failover_ms);
            all.no_second_failover |= run.no_second_failover;
            all.clinging = all.clinging.or(run.clinging);
            all.outage = all.outage.or(run.outage);
            all.list.extend(run.list);
            all.wanted.extend(run.wanted);
        }
        all.list.sort_by_key(|one| (one.situation, one.status));
        all.list.dedup_by_key(|one| one.situation);
        all.excuse();
        all
    }

    /// Where nothing fails over, what needs a new leader does not apply.
    pub(crate) fn excuse(&mut self) {
        self.no_failover_ms.take_if(|_| self.failover_ms.is_some());
        for one in &mut self.list {
            if self.no_failover_ms.is_some()
                && one.status == Reach::Missed
                && one.situation.needs_failover()
            {
                (one.status, one.detail) = (Reach::NotApplicable, "nothing fails over".to_owned());
            }
        }
    }

    /// A sentence on the wanted situations that this system cannot get into, or in which it cannot be seen.
    fn never_arose(&self) -> Option<String> {
        let mut by_reason = BTreeMap::<_, Vec<_>>::new();
        for one in self.with(Reach::NotApplicable) {
            if self.wanted.contains(&one.situation) {
                let names = by_reason.entry(&one.detail).or_default();
                names.push(one.situation.to_string());
            }
        }
        let sentences = by_reason.iter().map(|(reason, names)| {
            format!(
                "This result does not cover {}, since {reason}.",
                names.join(" or ")
            )
        });
        sentences.reduce(|all, next| format!("{all} {next}"))
    }

    /// The sentence that no headline may leave out.
    pub(crate) fn caveat(&self) -> Option<String> {
        let Some(seconds) = self.no_failover_ms.map(|ms| ms.div_ceil(1000)) else {
            let second = "After one failover, no node took over from the next leader.";
            return self
                .clinging
                .clone()
                .or(self.no_second_failover.then(|| second.to_owned()))
                .or(self.outage.clone())
                .or_else(|| self.never_arose());
        };
        Some(format!(
            "Nothing fails over: no other node acknowledged a write while the leader was away for {seconds} s."
        ))
    }
}
