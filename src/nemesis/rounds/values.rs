//! The values that each key of a round can have. Values that the schema skips are only chosen by a source, and never drawn.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;

use crate::nemesis::effects::{Effect, Kind};
use crate::systems::description::process::ALL;

/// Defines an enum whose first variant is its default, with a list of the variants that are drawn.
macro_rules! values {
    ($(#[$about:meta])* $name:ident { $($(#[$own:meta])* $drawn:ident,)* $(; $($(#[$more:meta])* $other:ident,)*)? }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub(crate) enum $name {
            #[default]
            $($(#[$own])* $drawn,)*
            $($($(#[$more])* #[schemars(skip)] $other,)*)?
        }

        impl $name {
            pub(crate) const DRAWN: &[Self] = &[$(Self::$drawn),*];
        }
    };
}

values! {
    /// A node, by its role when it is chosen.
    NodeRole {
        /// Without a leader, any node with data.
        Follower,
        /// The leader.
        Leader,
        /// A coordinator, a proxy or a worker.
        OtherRole,
        ;
        /// Every connected member gets a trap, and the first one that reaches a crash point is the victim.
        Any,
        /// All members crash as soon as a step of the procedure has taken effect.
        All,
    }
}

values! {
    /// What the victim misses behind a partition, before its fault. A follower stands in for a leader that cannot fail over.
    Missed {
        /// It is not partitioned.
        Nothing,
        /// A few writes.
        Writes,
        /// Six hundred writes, which cause a snapshot at low thresholds.
        Snapshot,
        /// A leader election.
        Election,
        /// Six hundred writes and an election.
        Everything,
        /// Thousands of writes, since many servers keep that much of their log behind a snapshot.
        Thousands,
    }
}

values! {
    /// When the fault comes.
    Moment {
        /// While all nodes are healthy.
        #[serde(alias = "load")]
        Steady,
        /// While the victim starts after a kill.
        #[serde(alias = "recovery")]
        Start,
        /// As the victim returns from its partition.
        CatchUp,
        /// As another follower returns, which was partitioned in its place. The aftermath applies to that follower.
        PeerCatchUp,
        /// While the leader is partitioned.
        Election,
        /// While each step of the procedure runs.
        InsideProcedure,
        /// As soon as the procedure has ended.
        AfterProcedure,
        ;
        /// The victim writes across a block boundary, so that a power loss tears the write.
        TornWrite,
        /// The victim takes large values or many overwrites, until it rolls or compacts its files.
        Compaction,
        /// A node votes. The election is interrupted there, and so are the next ones.
        Vote,
    }
}

values! {
    /// The fault of the victim.
    Fault {
        /// No fault.
        None,
        /// A clean shutdown.
        Stop,
        /// SIGKILL.
        Kill,
        /// The same, but at a crash point.
        KillAtCall,
        /// A kill that also loses unsynced data.
        PowerLoss,
        /// The same, but at a crash point.
        PowerLossAtCall,
        /// A file call fails.
        DiskError,
        /// Its syncs hang.
        StalledDisk,
        /// SIGSTOP.
        Pause,
        /// The node is cut off from all others.
        Partition,
        /// It sends, and receives nothing.
        LostReplies,
        /// Messages to the node are held until the fault ends.
        Hold,
        /// Packets are delayed and reordered.
        Slow,
        /// A third of the packets are lost.
        Loss,
        /// Its connections are reset.
        Reset,
        /// Its wall clock jumps by an hour, forwards or back.
        Clock,
        /// The transfer from which it catches up is reset before its last byte, or sometimes earlier.
        CutTransfer,
    }
}

values! {
    /// How long the fault lasts.
    Length {
        /// It ends before the cluster notices it.
        Brief,
        /// Up to three times as long as a failover takes, so that leases and sessions can expire.
        Noticed,
        /// Brief, and three times in a row.
        Repeated,
        ;
        /// The victim crashes at one point after another, until it has started or caught up.
        Chained,
    }
}

values! {
    /// What follows the healing.
    Aftermath {
        /// Only the audit.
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
        /// The member that the procedure changed, or else the victim, becomes the leader. Then a peer is partitioned.
        VictimLeads,
    }
}

/// What an operator does.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Procedure {
    #[default]
    None,
    Replace,
    Backup,
    Promotion,
    /// A round adds one spare node to the members, or removes one again.
    Resize,
    /// A round upgrades one more member. Once all are upgraded, it runs the step `upgraded`.
    Upgrade,
    Action(String),
    /// This stands for rounds of each [`Action`](Self::Action) of the system file.
    Actions,
    /// This stands for a round of [`Upgrade`](Self::Upgrade) for each member.
    RollingUpgrade,
    FullUpgrade,
    /// One member is upgraded, and rolled back.
    PartialRollback,
    /// A round rolls one more member back.
    Rollback,
    Damage,
    /// The restarts of `Damage` without any damage, for its control run.
    Restart,
}

impl Procedure {
    /// Returns the steps of a system file that carry it out, or check it.
    pub(crate) fn steps(&self) -> &'static [&'static str] {
        match self {
            Self::Replace | Self::Resize => &["leave", "join", "joined", "members"],
            Self::Promotion => &["promote", "rejoin"],
            Self::Backup => &["backup", "restore", "import"],
            Self::Damage | Self::Restart => &["ready", "settled", "state"],
            _ if self.changes_version() => &["upgrade", "upgraded"],
            _ => &[],
        }
    }

    pub(crate) fn changes_version(&self) -> bool {
        use Procedure::{FullUpgrade, PartialRollback, Rollback, RollingUpgrade, Upgrade};
        [
            Upgrade,
            RollingUpgrade,
            FullUpgrade,
            PartialRollback,
            Rollback,
        ]
        .contains(self)
    }

    /// Returns the name under which the key `procedures` lists it.
    pub(crate) fn listed(&self) -> &Self {
        match self {
            Self::Action(_) => &Self::Actions,
            Self::Upgrade => &Self::RollingUpgrade,
            other => other,
        }
    }

    /// Whether it can run while a member is partitioned, and takes little time.
    pub(super) fn is_light(&self) -> bool {
        matches!(self, Self::None | Self::Action(_) | Self::Backup)
    }
}

impl Missed {
    pub(super) const SNAPSHOT: usize = 600;
    pub(crate) const THOUSANDS: usize = 6_000;
}

impl Moment {
    /// Writes the moment as the key `during` spells it.
    pub(crate) fn as_during<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Steady => to.serialize_str("load"),
            Self::Start => to.serialize_str("recovery"),
            other => other.serialize(to),
        }
    }

    pub(crate) fn all_as_during<S: Serializer>(all: &[Self], to: S) -> Result<S::Ok, S::Error> {
        let word = |one: &Self| one.as_during(serde_json::value::Serializer).ok();
        to.collect_seq(all.iter().filter_map(word))
    }

    pub(super) fn is_of_procedure(self) -> bool {
        matches!(self, Self::InsideProcedure | Self::AfterProcedure)
    }

    /// Returns the moment under which its crash points are counted. The calls of a procedure count like those of a compaction.
    pub(super) fn of_points(self) -> Self {
        match self {
            Self::PeerCatchUp | Self::AfterProcedure => Self::Steady,
            Self::InsideProcedure => Self::Compaction,
            other => other,
        }
    }
}

impl Fault {
    pub(crate) fn kind(self) -> Option<Kind> {
        Some(match self {
            Self::None => return None,
            Self::Stop => Kind::Stop,
            Self::Kill | Self::KillAtCall => Kind::Kill,
            Self::PowerLoss | Self::PowerLossAtCall => Kind::PowerLoss,
            Self::DiskError => Kind::DiskError,
            Self::StalledDisk => Kind::DiskSlow,
            Self::Pause => Kind::Pause,
            Self::Partition | Self::LostReplies => Kind::Partition,
            Self::Hold | Self::CutTransfer => Kind::Hold,
            Self::Slow => Kind::Slow,
            Self::Loss => Kind::Loss,
            Self::Reset => Kind::Reset,
            Self::Clock => Kind::Clock,
        })
    }

    pub(crate) fn is_crash(self) -> bool {
        self.is_at_call() || matches!(self, Self::Kill | Self::PowerLoss)
    }

    pub(crate) fn is_at_call(self) -> bool {
        matches!(
            self,
            Self::KillAtCall | Self::PowerLossAtCall | Self::DiskError
        )
    }

    /// Returns the same crash at a crash point.
    pub(super) fn at_call(self) -> Self {
        match self {
            Self::Kill => Self::KillAtCall,
            Self::PowerLoss => Self::PowerLossAtCall,
            other => other,
        }
    }

    /// Returns the crash of a victim that reaches no crash point. No call can fail then.
    pub(super) fn at_no_call(self) -> Self {
        match self {
            Self::KillAtCall | Self::DiskError => Self::Kill,
            Self::PowerLossAtCall => Self::PowerLoss,
            other => other,
        }
    }

    /// Returns the kill that can take the place of this crash.
    pub(crate) fn as_kill(self) -> Self {
        match self.is_at_call() {
            true => Self::KillAtCall,
            false => Self::Kill,
        }
    }

    /// Returns what the scheduler injects for it. `ahead` is the direction in which a clock jumps.
    pub(super) fn effect(self, ahead: bool) -> Option<Effect> {
        let mut table = match self {
            Self::LostReplies => json!({"direction": "in"}),
            Self::Slow => json!({"up-to-ms": 80, "overtake-percent": 30}),
            Self::Loss => json!({"percent": 33}),
            Self::Clock => json!({"by-ms": if ahead { 3_600_000 } else { -3_600_000 }}),
            Self::CutTransfer => json!({"cuts-transfer": true}),
            _ => json!({}),
        };
        table["kind"] = self.kind()?.row().name.into();
        let mut effect: Effect = serde_json::from_value(table).expect("these are its keys");
        effect.default_to(ALL);
        Some(effect)
    }
}
