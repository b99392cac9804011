//! The values of each dimension of a round. A missed bug is answered by a new one.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The load of a round.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Pressure {
    /// The trial's rate.
    #[default]
    Steady,
    /// Eight times that, just before the fault.
    Burst,
    /// One operation at a time, ten a second.
    Trickle,
    /// Only health checks.
    Quiet,
    /// Large values beside the steady load.
    Large,
    /// Queues run empty.
    Drain,
}

impl Pressure {
    pub(crate) const ALL: [Self; 6] = [
        Self::Steady,
        Self::Burst,
        Self::Trickle,
        Self::Quiet,
        Self::Large,
        Self::Drain,
    ];

    /// Whether it is meant to have few operations.
    pub(crate) fn is_thin(self) -> bool {
        matches!(self, Self::Quiet | Self::Trickle)
    }
}

/// A node, by its role when it is chosen.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Who {
    /// Without a leader, any node with data.
    #[default]
    Follower,
    /// The leader.
    Leader,
    /// A coordinator, a proxy or a worker.
    OtherRole,
}

impl Who {
    pub(crate) const ALL: [Self; 3] = [Self::Follower, Self::Leader, Self::OtherRole];
}

/// What the victim misses behind a partition, before its fault. A follower stands in for a leader that cannot fail over.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Missed {
    /// It is not partitioned.
    #[default]
    Nothing,
    /// A few writes.
    Writes,
    /// Enough writes for a snapshot at low thresholds.
    Snapshot,
    /// A leader election.
    Election,
    /// As many writes, and an election.
    Everything,
    /// Thousands of writes, since many servers keep that much of their log behind a snapshot.
    Thousands,
}

impl Missed {
    pub(crate) const THOUSANDS: usize = 6_000;
    pub(crate) const ALL: [Self; 6] = [
        Self::Nothing,
        Self::Writes,
        Self::Snapshot,
        Self::Election,
        Self::Everything,
        Self::Thousands,
    ];
}

/// When the fault comes.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum When {
    /// While the cluster is whole.
    #[default]
    Steady,
    /// While the victim starts after a kill.
    Start,
    /// As the victim returns from its partition.
    CatchUp,
    /// As another follower returns, which was partitioned in its place. The aftermath takes that follower.
    PeerCatchUp,
    /// While the leader is partitioned.
    Election,
    /// While the action runs.
    InsideProcedure,
    /// As soon as the procedure has ended.
    AfterProcedure,
}

impl When {
    pub(crate) const ALL: [Self; 7] = [
        Self::Steady,
        Self::Start,
        Self::CatchUp,
        Self::PeerCatchUp,
        Self::Election,
        Self::InsideProcedure,
        Self::AfterProcedure,
    ];
}

/// The fault of the victim.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Blow {
    /// No fault.
    #[default]
    None,
    /// A clean shutdown.
    Stop,
    /// SIGKILL.
    Kill,
    /// The same at a crash point.
    KillAtCall,
    /// It also loses what it has not synced.
    PowerLoss,
    /// The same at a crash point.
    PowerLossAtCall,
    /// A file call fails.
    DiskError,
    /// Its syncs hang.
    StalledDisk,
    /// SIGSTOP.
    Pause,
    /// From all other nodes.
    Partition,
    /// It sends, and receives nothing.
    LostReplies,
    /// What it is sent arrives when the fault ends.
    Hold,
    /// Packets are delayed and reordered.
    Slow,
    /// A third of the packets are lost.
    Loss,
    /// Its connections are reset.
    Reset,
    /// Its wall clock jumps by an hour, forwards or back.
    Clock,
}

impl Blow {
    pub(crate) const ALL: [Self; 16] = [
        Self::None,
        Self::Stop,
        Self::Kill,
        Self::KillAtCall,
        Self::PowerLoss,
        Self::PowerLossAtCall,
        Self::DiskError,
        Self::StalledDisk,
        Self::Pause,
        Self::Partition,
        Self::LostReplies,
        Self::Hold,
        Self::Slow,
        Self::Loss,
        Self::Reset,
        Self::Clock,
    ];
}

/// How long the fault lasts.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Length {
    /// It ends before the cluster notices it.
    #[default]
    Brief,
    /// Up to three times as long as a failover takes, so that leases and sessions can expire.
    Noticed,
    /// Brief, and three times in a row.
    Repeated,
}

impl Length {
    pub(crate) const ALL: [Self; 3] = [Self::Brief, Self::Noticed, Self::Repeated];
}

/// What follows the healing.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Aftermath {
    /// Only the audit.
    #[default]
    Nothing,
    /// The victim is killed and started.
    RestartVictim,
    /// All members shut down, and start.
    StopAll,
    /// All are killed.
    KillAll,
    /// All lose power.
    PowerOffAll,
    /// The quorum depends on the victim, which mostly makes it the leader.
    VictimServes,
}

impl Aftermath {
    pub(crate) const ALL: [Self; 6] = [
        Self::Nothing,
        Self::RestartVictim,
        Self::StopAll,
        Self::KillAll,
        Self::PowerOffAll,
        Self::VictimServes,
    ];
}

/// What an operator does.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Task {
    /// Nothing.
    #[default]
    None,
    /// Replaces a member by an empty node.
    Replace,
    /// Takes a backup. The last one is restored in the end.
    Backup,
    /// Promotes a follower.
    Promotion,
    /// Adds a member, or removes one that was added. It needs `procedures = ["resize"]`.
    Resize,
    /// Upgrades one more member. It needs `procedures = ["rolling-upgrade"]`.
    Upgrade,
    /// Runs the file's action of this name.
    Action(String),
}
