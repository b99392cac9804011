//! The three kinds of fault that select a source of [rounds](crate::nemesis::rounds).

use serde::{Deserialize, Serialize};

use super::{Effect, Injection, Kind, Nature, Row, row};
use crate::nemesis::backend::Proof;
use crate::nemesis::on_hosts::Site;
use crate::nemesis::rounds::{Fault, Rounds, Source};

/// `shown` are the keys that `schism list faults` names, and `keys` the others that only this kind takes.
macro_rules! source {
    ($source:ident, $kind:literal, $about:literal, targets: $targets:expr, shown: [$($shown:literal),*], keys: [$($key:literal),*]) => {
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "Rounds")]
        pub(crate) struct $source(Rounds);

        impl From<Rounds> for $source {
            fn from(rounds: Rounds) -> Self {
                let by = rounds.by.filter(|by| *by != Fault::Kill);
                Self(Rounds { source: Source::$source, by, ..rounds })
            }
        }

        impl Injection for $source {
            const ROW: &'static Row = &Row { targets: &$targets, ..row($kind, "", &[$($shown),*], $about) };
            const NATURE: Nature = Nature { needs_agent: true, needs_process: true, ..Nature::PLAIN };

            fn keys() -> &'static [&'static str] {
                &["by", "tried", "time", "patience", "quorum", $($shown,)* $($key),*]
            }

            fn validate(&self) -> Result<(), String> {
                self.0.validate()
            }

            async fn inject(&self, _: &Site<'_>) -> Proof {
                Err(format!("{} are not a fault of one node", $kind).into())
            }
        }
    };
}

source!(CrashPoints, "crashes", "Nodes crash at the calls that change their files.",
    targets: ["random", "leader", "follower"], shown: ["by", "during", "point"], keys: ["longest", "behind"]);
source!(Procedures, "operations", "An operator's procedures run under faults.",
    targets: ["random"], shown: ["procedures", "under"], keys: ["old", "options"]);
source!(Random, "rounds", "Loads, procedures and faults are combined at random.",
    targets: ["random"], shown: ["without"], keys: ["procedures", "old", "options", "round", "repeat"]);

impl Effect {
    pub(crate) fn rounds(&self) -> Option<&Rounds> {
        match self {
            Self::Crashes(CrashPoints(all))
            | Self::Operations(Procedures(all))
            | Self::Rounds(Random(all)) => Some(all),
            _ => None,
        }
    }

    pub(crate) fn rounds_mut(&mut self) -> Option<&mut Rounds> {
        match self {
            Self::Crashes(CrashPoints(all))
            | Self::Operations(Procedures(all))
            | Self::Rounds(Random(all)) => Some(all),
            _ => None,
        }
    }

    /// Returns its kind, or that of the harshest fault in its rounds.
    pub(crate) fn harshest(&self) -> Kind {
        self.rounds()
            .and_then(Rounds::harshest)
            .unwrap_or(self.kind())
    }
}
