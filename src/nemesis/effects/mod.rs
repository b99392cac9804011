//! What faults do. Each is a type with its parameters, which injects, proves and heals it on a host.

pub(crate) mod clock;
pub(crate) mod command;
pub(crate) mod damage;
pub(crate) mod disk;
mod failover;
mod hold;
pub(crate) mod network;
pub(crate) mod process;
mod rounds;
mod script;

use checkers::faults::{FAULTS, FaultKind};
use checkers::history::Value;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::backend::Proof;
use super::on_hosts::Site;
use crate::settings;
use crate::systems::description::Permission;

/// A kind of fault.
trait Injection: DeserializeOwned {
    /// Its name, what the history calls its end, and its line in `schism list faults`.
    const ROW: &'static Row;
    const NATURE: Nature;

    /// Returns the keys of a `[[fault]]` that are its own.
    fn keys() -> &'static [&'static str] {
        settings::keys::<Self>()
    }

    /// Checks its parameters.
    fn validate(&self) -> Result<(), String> {
        Ok(())
    }

    /// Injects it on one node and proves it. Calls `site.spot.applied()` between the two.
    async fn inject(&self, site: &Site<'_>) -> Proof;

    /// Undoes it in the same way. It is also called after an injection that failed half-way. The default suits a
    /// fault that leaves nothing on a host.
    async fn heal(&self, _: &Site<'_>) -> Proof {
        Ok(String::new())
    }
}

/// What the scheduler must know to run a fault beside others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Nature {
    pub outage: Outage,
    pub overlap: Overlap,
    /// Its proof asks the node, which must respond meanwhile.
    pub asks_node: bool,
    /// Probes between hosts may fail while it lasts.
    pub disturbs_network: bool,
    /// It takes long to apply, so later faults do not wait for that.
    pub is_slow: bool,
    /// It works on a node that a log trigger has frozen.
    pub hits_frozen: bool,
    pub restarts_at_end: bool,
    pub needs_agent: bool,
    pub needs_process: bool,
    pub needs_peers: bool,
}

/// How a fault keeps its node from responding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outage {
    None,
    Unreachable,
    Paused,
    Down,
}

/// What happens when a node gets a second fault of a kind. But for `Apart`, the newest is in force,
/// and when it ends the one before it is again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overlap {
    /// Both are in force.
    Apart,
    /// Injecting one overwrites the other.
    Overwrites,
    /// One must be healed before the other is injected.
    Replaces,
    /// The node stays as it is until both have ended.
    Holds,
}

impl Nature {
    const PLAIN: Self = Self {
        outage: Outage::None,
        overlap: Overlap::Apart,
        asks_node: false,
        disturbs_network: false,
        is_slow: false,
        hits_frozen: false,
        restarts_at_end: false,
        needs_agent: false,
        needs_process: false,
        needs_peers: false,
    };
}

/// A kind of fault in the history, and in `schism list faults`.
#[derive(Debug)]
pub(crate) struct Row {
    pub name: &'static str,
    /// What the history calls its end; empty if it has none.
    pub undone_by: &'static str,
    pub targets: &'static [&'static str],
    pub parameters: &'static [&'static str],
    /// Whether one of the parameters must be given.
    pub needs_parameter: bool,
    pub on_hosts: bool,
    pub in_memory: bool,
    pub about: &'static str,
}

/// The row of a fault that readers of histories know by name.
const fn known(kind: FaultKind) -> Row {
    let known = &FAULTS[kind as usize];
    Row {
        name: known.name,
        undone_by: known.undone_by,
        targets: known.targets,
        parameters: known.parameters,
        needs_parameter: !known.parameters.is_empty(),
        on_hosts: known.on_hosts,
        in_memory: known.in_memory,
        about: known.about,
    }
}

/// The row of any other fault. Its end must have a name that they know, or none.
const fn row(
    name: &'static str,
    undone_by: &'static str,
    parameters: &'static [&'static str],
    about: &'static str,
) -> Row {
    let targets = FAULTS[FaultKind::Kill as usize].targets;
    Row {
        name,
        undone_by,
        targets,
        parameters,
        needs_parameter: false,
        on_hosts: true,
        in_memory: false,
        about,
    }
}

macro_rules! effects {
    ($($name:ident($kind:ty),)*) => {
        /// What a fault does, with its parameters.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        pub(crate) enum Effect {
            $($name($kind),)*
        }

        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub(crate) enum Kind {
            $($name,)*
        }

        impl Kind {
            pub(crate) const ALL: &[Self] = &[$(Self::$name),*];

            pub(crate) fn row(self) -> &'static Row {
                match self { $(Self::$name => <$kind>::ROW,)* }
            }

            pub(crate) fn nature(self) -> Nature {
                match self { $(Self::$name => <$kind>::NATURE,)* }
            }

            /// The keys of a `[[fault]]` that are its own.
            pub(crate) fn keys(self) -> &'static [&'static str] {
                match self { $(Self::$name => <$kind>::keys(),)* }
            }
        }

        impl Effect {
            pub(crate) fn kind(&self) -> Kind {
                match self { $(Self::$name(_) => Kind::$name,)* }
            }

            pub(crate) fn nature(&self) -> Nature {
                self.kind().nature()
            }

            pub(super) fn validate(&self) -> Result<(), String> {
                match self { $(Self::$name(effect) => effect.validate(),)* }
            }

            pub(super) async fn inject(&self, site: &Site<'_>) -> Proof {
                match self { $(Self::$name(effect) => Box::pin(effect.inject(site)).await,)* }
            }

            pub(super) async fn heal(&self, site: &Site<'_>) -> Proof {
                match self { $(Self::$name(effect) => Box::pin(effect.heal(site)).await,)* }
            }
        }
    };
}

effects! {
    Action(command::Action),
    Clock(clock::Clock),
    Command(command::Command),
    Crashes(rounds::CrashPoints),
    Damage(damage::Damage),
    DiskError(disk::Error),
    DiskFull(disk::Full),
    DiskOld(disk::Old),
    DiskReadOnly(disk::ReadOnly),
    DiskSlow(disk::Slow),
    Failover(failover::Failover),
    Hold(hold::Hold),
    Kill(process::Kill),
    Leave(process::Leave),
    Loss(network::Loss),
    Operations(rounds::Procedures),
    Pause(process::Pause),
    Partition(network::Partition),
    PowerLoss(disk::PowerLoss),
    Repeat(network::Repeat),
    Reset(network::Reset),
    Rounds(rounds::Random),
    Slow(network::Delay),
    Stop(process::Stop),
    Throttle(network::Throttle),
    Unreachable(network::Unreachable),
}

impl Kind {
    /// What the owner of an attached system must allow; none if it is only for deployed ones.
    pub(crate) fn permission(self) -> Option<Permission> {
        settings::of_data(self.row().name.into()).ok()
    }

    /// Whether it disturbs messages at random.
    pub(crate) fn is_of_network(self) -> bool {
        matches!(self, Self::Loss | Self::Slow)
    }
}

impl Effect {
    pub(crate) fn row(&self) -> &'static Row {
        self.kind().row()
    }

    /// Whether it has no end.
    pub(crate) fn is_instant(&self) -> bool {
        self.row().undone_by.is_empty() || self.stays()
    }

    /// Whether it is undone only when the run has ended.
    pub(crate) fn stays(&self) -> bool {
        matches!(self, Self::Clock(clock) if clock.stays)
    }

    /// The parameters that are set, for the history and for people.
    pub(crate) fn parameters(&self) -> Vec<(String, Value)> {
        let Ok(Value::Map(all)) = serde_json::from_value(settings::to_data(self)) else {
            unreachable!("parameters are a table without fractions")
        };
        let unset = [Value::Int(0), Value::List(Vec::new()), Value::map([])];
        let set = all
            .into_iter()
            .filter(|(name, value)| &**name != "kind" && !unset.contains(value));
        set.map(|(name, value)| (name.to_string(), value)).collect()
    }
}
