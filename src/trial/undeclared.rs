//! Faults that schism tries although the system file does not declare them, and the control run without them.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Scenario;
use super::situation::Situation;
use crate::nemesis::effects::{Effect, Kind};
use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::systems::description::SystemFile;
use crate::systems::description::process::ALL;
use crate::systems::description::survival::TORN_WRITE;

/// The faults that count only if `survives` names them.
pub(crate) const HARSH: [Kind; 4] = [Kind::PowerLoss, Kind::DiskError, Kind::Clock, Kind::Damage];

/// What schism chose for a run beyond the promises of the system file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Unpromised {
    Fault(Kind),
    /// Another size of the cluster than its file names.
    Nodes(u8),
    /// Only in verdicts of 0.3.0.
    TornWrite,
}

impl Unpromised {
    /// Whether the file has said that its system need not cope with it.
    pub(crate) fn is_stated_in(self, system: &SystemFile) -> bool {
        match self {
            Self::Fault(kind) => system.speaks_of(kind.row().name),
            Self::TornWrite => system.speaks_of(TORN_WRITE),
            Self::Nodes(_) => !system.explore.nodes.is_empty(),
        }
    }

    /// The line of a system file with which it counts, and the one with which it does not. `survived` is what the file declares.
    pub(crate) fn settling_lines(self, survived: &[String]) -> [String; 2] {
        let name = match self {
            Self::Fault(kind) => kind.row().name,
            Self::TornWrite => TORN_WRITE,
            Self::Nodes(_) => return [self.setting(), "explore.nodes = [3]".to_owned()],
        };
        let with = [survived, &[name.to_owned()]].concat();
        [&with[..], survived].map(|all| format!("promises.survives = {all:?}"))
    }

    /// What makes it count, in a system file.
    pub(crate) fn setting(self) -> String {
        match self {
            Self::Fault(kind) => format!("{:?} in promises.survives", kind.row().name),
            Self::TornWrite => "\"torn-write\" in promises.survives".to_owned(),
            Self::Nodes(count) => format!("explore.nodes = [3, {count}]"),
        }
    }
}

impl fmt::Display for Unpromised {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(kind) => write!(f, "the fault {}", kind.row().name),
            Self::TornWrite => f.write_str("a torn write"),
            Self::Nodes(count) => write!(f, "{count} nodes"),
        }
    }
}

impl Scenario {
    pub(crate) fn unpromised(&self) -> Option<Unpromised> {
        let policy = self.policy();
        let system = self.system.described().filter(|_| policy.is_chosen())?;
        let is_new = |size: &u8| {
            policy.is_of_set
                && match self.runs_procedures() {
                    true => *size == 1 && system.nodes != Some(1),
                    false => *size == 5 && system.nodes.unwrap_or(3) < 5,
                }
                && !system.explore.nodes.contains(size)
                && system.roles.is_empty()
        };
        let fault = self.faults.iter().find(|fault| self.is_undeclared(fault));
        fault
            .map(|fault| Unpromised::Fault(fault.effect.harshest()))
            .or(self
                .lab_size()
                .filter(|_| self.can_resize())
                .filter(is_new)
                .map(Unpromised::Nodes))
    }

    fn is_undeclared(&self, fault: &Fault) -> bool {
        let kind = fault.effect.harshest();
        let hits_one = self.data_count() > 1
            && matches!(
                fault.target,
                None | Some(Target::Leader | Target::Follower | Target::Random | Target::InTurn)
            );
        HARSH.contains(&kind)
            && !matches!(&fault.effect, Effect::Clock(clock) if *clock == clock.right())
            && !self.system.is(|system| match hits_one {
                true => system.survives_on_one(kind.row().name),
                false => system.survives(kind.row().name),
            })
    }

    /// The same run without what is [unpromised](Self::unpromised). Each fault keeps its place, since others may wait for it: a
    /// kill replaces a power loss or an I/O error, and a clock jumps by nothing.
    pub(crate) fn control(&self) -> Self {
        let mut control = self.milder(|fault| self.is_undeclared(fault));
        control.name += "-control";
        if let Some(Unpromised::Nodes(_)) = self.unpromised() {
            control.resize(self.system.nodes().unwrap_or(3));
        }
        control
    }

    /// The same run with a mild fault in place of each of these harsh ones.
    pub(crate) fn milder(&self, is_replaced: impl Fn(&Fault) -> bool) -> Self {
        let mut control = self.clone();
        for fault in control.faults.iter_mut().filter(|fault| is_replaced(fault)) {
            if let Some(rounds) = fault.effect.rounds_mut() {
                rounds.soften();
            } else if let Effect::Clock(clock) = &fault.effect {
                fault.effect = Effect::Clock(clock.right());
            } else {
                fault.effect = Effect::Kill(Default::default());
                if self.services().all.len() > self.node_count() {
                    fault.effect.default_to(ALL);
                }
            }
        }
        for situation in control
            .reach
            .iter_mut()
            .filter(|one| **one == Situation::PowerLoss)
        {
            *situation = Situation::AllKilled;
        }
        control
    }
}
