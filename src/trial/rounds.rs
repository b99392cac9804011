//! Which ingredients the rounds of a trial can have, and their draw.

use std::collections::BTreeSet;

use rand::rngs::ChaCha8Rng;

use super::Scenario;
use super::operations::lacks;
use super::undeclared::HARSH;
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::{
    Aftermath, Fault, Ingredient, Length, Load, Menu, Missed, Moment, NodeRole, Procedure, Rounds,
    Source,
};
use crate::systems::description::{SystemFile, Word};
use crate::systems::workload::Properties;

/// Some bugs need a young cluster, and others an old one.
const OF_ONE_CLUSTER: usize = 15;

/// What needs the tracer, as `without` names it.
pub(crate) const TRACED: [&str; 2] = ["crashes", "power-loss"];

/// The same for the longest absence.
pub(crate) const THOUSANDS: &str = "thousands";

impl Scenario {
    /// Returns the settings of its rounds, whatever their source.
    pub(crate) fn rounds(&self) -> Option<&Rounds> {
        self.faults.iter().find_map(|fault| fault.effect.rounds())
    }

    pub(crate) fn rounds_mut(&mut self) -> Option<&mut Rounds> {
        self.faults
            .iter_mut()
            .find_map(|fault| fault.effect.rounds_mut())
    }

    pub(crate) fn has_rounds(&self) -> bool {
        self.rounds().is_some()
    }

    /// Returns the settings of its rounds if they are drawn, or listed one by one.
    pub(crate) fn random_rounds(&self) -> Option<&Rounds> {
        self.rounds().filter(|all| all.source == Source::Random)
    }

    pub(crate) fn random_rounds_mut(&mut self) -> Option<&mut Rounds> {
        self.rounds_mut().filter(|all| all.source == Source::Random)
    }

    /// Whether a round may run a procedure.
    pub(crate) fn runs_procedures(&self) -> bool {
        self.rounds()
            .is_some_and(|all| all.source != Source::CrashPoints)
    }

    /// The options of `explore.vary` in a standard trial that sets them: each with its value, and with another if there is one.
    pub(crate) fn varied(&self) -> Vec<(String, String, Option<Word>)> {
        let Some(system) = self
            .system
            .described()
            .filter(|_| self.policy().is_chosen())
        else {
            return Vec::new();
        };
        let all = system.chosen().into_iter().filter_map(|(name, value)| {
            let (same, others): (Vec<_>, Vec<_>) = system
                .explore
                .vary
                .get(&name)?
                .iter()
                .cloned()
                .partition(|one| one.to_string() == value);
            (self.has_rounds() && !same.is_empty())
                .then(|| (name, value, others.into_iter().next()))
        });
        all.collect()
    }

    /// All that its cluster and its client allow.
    fn possible(&self) -> Option<Menu> {
        let (rounds, system, nodes) = (
            self.random_rounds()?,
            self.system.described()?,
            self.data_count(),
        );
        let (facts, has_leader) = (&system.promises, self.system.has_leader() && nodes > 1);
        let has_quorums = rounds.quorum != Some(false)
            && nodes >= 3
            && !self.has_fixed_primary()
            && !self.system.is_promoted();
        let is_possible = |one: &Ingredient| match one {
            Ingredient::Load(Load::Large) => self.load.large_kb > 0,
            Ingredient::Load(Load::Drain) => self
                .load
                .workloads()
                .any(|workload| Properties::of(workload).owns("dequeue", None)),
            Ingredient::Spread(_) => has_leader && system.equals && !system.client.chooses,
            Ingredient::Victim(NodeRole::Leader) | Ingredient::On(NodeRole::Leader) => has_leader,
            Ingredient::Victim(NodeRole::OtherRole) => self.node_count() > nodes,
            Ingredient::On(NodeRole::OtherRole) => false,
            Ingredient::Missed(Missed::Writes | Missed::Snapshot | Missed::Thousands)
            | Ingredient::Moment(Moment::CatchUp)
            | Ingredient::Fault(Fault::CutTransfer) => nodes > 1,
            Ingredient::Load(Load::Refused) => !facts.in_memory,
            Ingredient::Missed(Missed::Election | Missed::Everything) => {
                has_quorums && has_leader && !facts.in_memory
            }
            Ingredient::Moment(Moment::Election)
            | Ingredient::Aftermath(Aftermath::VictimLeads) => has_quorums && has_leader,
            Ingredient::Moment(Moment::PeerCatchUp) => nodes > 1 && !facts.needs_majority,
            Ingredient::Procedure(procedure @ (Procedure::Resize | Procedure::Upgrade)) => {
                rounds.procedures == [procedure.listed().clone()]
            }
            // Makers describe these only for a cluster of one version and one size.
            Ingredient::Procedure(
                Procedure::Replace | Procedure::Backup | Procedure::Promotion,
            ) if !rounds.procedures.is_empty() => false,
            Ingredient::Procedure(Procedure::Replace)
                if nodes < 3 || system.steps.changes_by_restart() =>
            {
                false
            }
            Ingredient::Procedure(Procedure::Promotion) if nodes < 2 => false,
            Ingredient::Procedure(Procedure::Backup)
                if system.steps.shard.is_some() || !self.is_accounted() =>
            {
                false
            }
            Ingredient::Procedure(procedure) => lacks(system, procedure).is_none(),
            Ingredient::Fault(Fault::StalledDisk) => !facts.in_memory,
            Ingredient::Fault(fault)
                if fault.kind().is_some_and(|kind| kind.nature().needs_peers) =>
            {
                self.node_count() > 1
            }
            Ingredient::Aftermath(Aftermath::VictimServes) => has_quorums,
            Ingredient::Aftermath(
                Aftermath::StopAll | Aftermath::KillAll | Aftermath::PowerOffAll,
            ) if facts.needs_majority => false,
            _ => {
                !(facts.in_memory
                    && matches!(
                        kind_of(one),
                        Some(Kind::Stop | Kind::Kill | Kind::PowerLoss | Kind::DiskError)
                    ))
            }
        };
        Some(Menu(all(system).into_iter().filter(is_possible).collect()))
    }

    /// What is drawn: of the harsh faults only those that the file declares, and that of `by`.
    pub(crate) fn menu(&self) -> Option<Menu> {
        let (mut menu, rounds, system) = (
            self.possible()?,
            self.random_rounds()?,
            self.system.described()?,
        );
        menu.0.retain(|one| {
            let is_allowed = kind_of(one)
                .filter(|kind| HARSH.contains(kind) && Some(*kind) != rounds.by().kind())
                .is_none_or(|kind| match one {
                    Ingredient::Fault(_) if self.data_count() > 1 => {
                        system.survives_on_one(kind.row().name)
                    }
                    _ => system.survives(kind.row().name),
                });
            is_allowed && !names(one).iter().any(|name| rounds.without.contains(name))
        });
        let whole = menu.clone();
        // Such as a moment inside an action, without any action.
        let needs = |later: &Ingredient, is_earlier: fn(&Ingredient) -> bool| {
            whole.0.iter().any(|one| {
                is_earlier(one) && (one >= later || is_earlier(later) || whole.allows(one, later))
            })
        };
        menu.0
            .retain(|one| needs(one, |one| matches!(one, Ingredient::Procedure(_))));
        Some(menu)
    }

    /// Unless the trial lists them.
    pub(crate) fn draw_rounds(&mut self, rng: &mut ChaCha8Rng) {
        if let Some((mut menu, rounds)) = self
            .menu()
            .zip(self.random_rounds_mut())
            .filter(|(_, rounds)| rounds.round.is_empty())
        {
            // The first round measures how long a failover takes, which times the faults of the others.
            let (mut first, mut rare) = (menu.failovers(), menu.rare_rounds().into_iter());
            for at in 0..OF_ONE_CLUSTER {
                let fixed = (at % 2 == 1).then(|| rare.next()).flatten();
                let is_drawn = fixed.is_none();
                let round =
                    fixed.unwrap_or_else(|| first.take().as_ref().unwrap_or(&menu).draw(rng));
                // A new member has no past, so a cluster that replaced them all the time would never get old.
                if round.procedure == Procedure::Replace {
                    menu.0.remove(&Ingredient::Procedure(Procedure::Replace));
                }
                // It costs as much as five other rounds.
                if round.missed == Missed::Thousands {
                    menu.0.remove(&Ingredient::Missed(Missed::Thousands));
                }
                // It excludes most values of the other dimensions.
                if is_drawn && round.load == Load::Refused {
                    menu.0.remove(&Ingredient::Load(Load::Refused));
                }
                rounds.round.push(round);
            }
        }
    }

    /// Whether none of its faults needs the tracer, which makes servers slower and hides some of their races.
    pub(crate) fn has_only_untraced_rounds(&self) -> bool {
        let is_traced = |one: Ingredient| names(&one).iter().any(|name| TRACED.contains(&&**name));
        self.faults.len() == 1
            && self.random_rounds().is_some_and(|all| {
                !all.round
                    .iter()
                    .flat_map(|round| round.values())
                    .any(is_traced)
            })
    }

    /// The words that `without` takes.
    pub(crate) fn ingredient_names(&self) -> BTreeSet<String> {
        self.system
            .described()
            .map(all)
            .unwrap_or_default()
            .iter()
            .flat_map(names)
            .collect()
    }

    pub(super) fn validate_rounds(&self) -> Result<(), String> {
        let Some((menu, rounds)) = self.possible().zip(self.random_rounds()) else {
            return Ok(());
        };
        if let Some(word) = rounds
            .without
            .iter()
            .find(|word| !self.ingredient_names().contains(*word))
        {
            return Err(crate::suggest::unknown(
                "value of without",
                word,
                self.ingredient_names().iter().map(String::as_str),
            ));
        }
        (1..).zip(&rounds.round).try_for_each(|(number, round)| menu.misfit(round).map_or(Ok(()), |one| Err(format!("round {number} cannot have {one} with this system and its other keys; remove it"))))
    }
}

fn all(system: &SystemFile) -> Vec<Ingredient> {
    let procedures = [
        Procedure::None,
        Procedure::Replace,
        Procedure::Backup,
        Procedure::Promotion,
        Procedure::Resize,
        Procedure::Upgrade,
    ]
    .into_iter()
    .chain(
        system
            .operations
            .actions
            .keys()
            .cloned()
            .map(Procedure::Action),
    );
    let loads = [
        Load::Steady,
        Load::Burst,
        Load::Trickle,
        Load::Quiet,
        Load::Large,
        Load::Drain,
        Load::Refused,
    ];
    (procedures.map(Ingredient::Procedure))
        .chain([false, true].map(Ingredient::Thrice))
        .chain([false, true].map(Ingredient::Spread))
        .chain(loads.map(Ingredient::Load))
        .chain(NodeRole::DRAWN.iter().copied().map(Ingredient::Victim))
        .chain(Missed::DRAWN.iter().copied().map(Ingredient::Missed))
        .chain(NodeRole::DRAWN.iter().copied().map(Ingredient::On))
        .chain(Fault::DRAWN.iter().copied().map(Ingredient::Fault))
        .chain(Moment::DRAWN.iter().copied().map(Ingredient::Moment))
        .chain(Length::DRAWN.iter().copied().map(Ingredient::Length))
        .chain(Aftermath::DRAWN.iter().copied().map(Ingredient::Aftermath))
        .collect()
}

/// The fault that it brings.
fn kind_of(one: &Ingredient) -> Option<Kind> {
    match one {
        Ingredient::Fault(fault) => fault.kind(),
        Ingredient::Moment(Moment::Start)
        | Ingredient::Missed(Missed::Election | Missed::Everything)
        | Ingredient::Aftermath(Aftermath::RestartVictim | Aftermath::KillAll) => Some(Kind::Kill),
        Ingredient::Moment(Moment::Election)
        | Ingredient::Missed(Missed::Writes | Missed::Snapshot | Missed::Thousands)
        | Ingredient::Aftermath(Aftermath::VictimServes | Aftermath::VictimLeads) => {
            Some(Kind::Partition)
        }
        Ingredient::Aftermath(Aftermath::StopAll) => Some(Kind::Stop),
        Ingredient::Aftermath(Aftermath::PowerOffAll) => Some(Kind::PowerLoss),
        _ => None,
    }
}

fn names(one: &Ingredient) -> Vec<String> {
    let groups: &[&str] = match one {
        Ingredient::Procedure(Procedure::None) => return Vec::new(),
        Ingredient::Spread(true) => &["spread"],
        Ingredient::Procedure(Procedure::Action(_)) => &["operations", "actions", "action"],
        Ingredient::Procedure(_) => &["operations"],
        Ingredient::Missed(Missed::Election | Missed::Everything) => &["partition"],
        Ingredient::Fault(Fault::CutTransfer) => &["partition", "reset"],
        Ingredient::Fault(fault) if fault.is_at_call() => &["crashes"],
        _ => &[],
    };
    groups
        .iter()
        .copied()
        .chain(kind_of(one).map(|kind| kind.row().name))
        .map(str::to_owned)
        .chain([one.words().1])
        .collect()
}
