//! The values that the rounds of a cluster can have, which of them go together, and the random draw among them.

use std::collections::BTreeSet;
use std::fmt;
use std::mem::discriminant;

use rand::rngs::ChaCha8Rng;
use rand::seq::IteratorRandom;
use serde::{Deserialize, Serialize};

use super::{Aftermath, Fault, Length, Load, Missed, Moment, NodeRole, Procedure, Round};

/// A dimension with its value. They are drawn in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ingredient {
    Load(Load),
    Spread(bool),
    Victim(NodeRole),
    Missed(Missed),
    Procedure(Procedure),
    On(NodeRole),
    Thrice(bool),
    Fault(Fault),
    Moment(Moment),
    Length(Length),
    Aftermath(Aftermath),
}

/// The ingredients that a cluster can get.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Menu(pub BTreeSet<Ingredient>);

impl Ingredient {
    /// Its dimension and its value, as a trial file spells them.
    pub(crate) fn words(&self) -> (String, String) {
        let written = serde_json::json!(self);
        let (dimension, value) = written
            .as_object()
            .and_then(|all| all.iter().next())
            .expect("it has a value");
        (
            dimension.clone(),
            value
                .get("action")
                .unwrap_or(value)
                .as_str()
                .map_or(value.to_string(), str::to_owned),
        )
    }

    /// Whether a later dimension means anything beside it.
    pub(super) fn uses(&self, later: &Self) -> bool {
        match (self, later) {
            (Self::Procedure(procedure), Self::On(_)) => {
                matches!(procedure, Procedure::Action(_) | Procedure::Replace)
            }
            (Self::Procedure(procedure), Self::Thrice(_)) => {
                matches!(procedure, Procedure::Action(_))
            }
            (Self::Fault(Fault::None), Self::Moment(_) | Self::Length(_))
            | (Self::Fault(Fault::CutTransfer), Self::Length(_)) => false,
            _ => discriminant(self) != discriminant(later),
        }
    }

    /// `elects`: whether the cluster goes on without its leader.
    fn allows(&self, later: &Self, elects: bool) -> bool {
        self.uses(later)
            && match (self, later) {
                (Self::Victim(_), Self::Missed(Missed::Nothing)) => true,
                // Any write between the refusals and the crash could repair what they have left.
                (Self::Load(Load::Refused), Self::Missed(missed)) => *missed == Missed::Nothing,
                (Self::Load(Load::Refused), Self::Moment(moment)) => *moment == Moment::Steady,
                (Self::Load(Load::Refused), Self::Fault(fault)) => {
                    matches!(fault, Fault::Stop | Fault::Kill | Fault::PowerLoss)
                }
                (Self::Missed(missed), Self::Fault(Fault::CutTransfer)) => {
                    matches!(
                        missed,
                        Missed::Snapshot | Missed::Everything | Missed::Thousands
                    )
                }
                (Self::Victim(NodeRole::Leader), Self::Fault(Fault::CutTransfer)) => elects,
                (Self::Fault(Fault::CutTransfer), Self::Moment(moment)) => {
                    *moment == Moment::CatchUp
                }
                (Self::Victim(NodeRole::OtherRole), Self::Fault(fault)) => matches!(
                    fault,
                    Fault::None | Fault::Stop | Fault::Kill | Fault::Pause | Fault::Partition
                ),
                (
                    Self::Victim(NodeRole::OtherRole),
                    Self::Missed(_)
                    | Self::Moment(Moment::Start | Moment::CatchUp | Moment::PeerCatchUp)
                    | Self::Aftermath(Aftermath::VictimServes | Aftermath::VictimLeads),
                )
                | (Self::Victim(NodeRole::Leader), Self::Moment(Moment::Election))
                | (
                    Self::Missed(Missed::Nothing),
                    Self::Moment(Moment::CatchUp | Moment::PeerCatchUp),
                )
                | (
                    Self::Procedure(Procedure::None | Procedure::Resize),
                    Self::Moment(Moment::AfterProcedure),
                )
                | (Self::Procedure(Procedure::None), Self::Moment(Moment::InsideProcedure)) => {
                    false
                }
                (Self::Victim(NodeRole::Leader), Self::Moment(Moment::CatchUp))
                | (Self::Procedure(Procedure::Replace), Self::On(NodeRole::Leader)) => elects,
                _ => true,
            }
    }
}

impl Menu {
    /// Whether both can be in one round.
    pub(crate) fn allows(&self, one: &Ingredient, later: &Ingredient) -> bool {
        one < later
            && one.allows(
                later,
                self.0.contains(&Ingredient::Moment(Moment::Election)),
            )
    }

    /// Each dimension gets any of the values that go with the earlier ones.
    pub(crate) fn draw(&self, rng: &mut ChaCha8Rng) -> Round {
        let mut drawn: Vec<&Ingredient> = Vec::new();
        for values in Vec::from_iter(&self.0)
            .chunk_by(|one, other| discriminant(*one) == discriminant(*other))
        {
            let mut values = Vec::from_iter(
                values
                    .iter()
                    .copied()
                    .filter(|value| drawn.iter().all(|one| self.allows(one, value))),
            );
            // A restart of all is one value, of three kinds. It also repairs whatever is wrong only in memory.
            let restarts = values.extract_if(.., |value| {
                matches!(
                    value,
                    Ingredient::Aftermath(
                        Aftermath::StopAll | Aftermath::KillAll | Aftermath::PowerOffAll
                    )
                )
            });
            let restart = restarts.choose(rng);
            drawn.extend(values.into_iter().chain(restart).choose(rng));
        }
        let round = Round::of(drawn.into_iter().cloned());
        let leads = round
            .clone()
            .with(Ingredient::Aftermath(Aftermath::VictimLeads));
        let changes_member = matches!(
            round.procedure,
            Procedure::Replace | Procedure::Resize | Procedure::Upgrade
        );
        match changes_member
            && round.aftermath == Aftermath::Nothing
            && self.misfit(&leads).is_none()
        {
            true => leads,
            false => round,
        }
    }

    /// Returns the rounds that every cluster gets, since they need several values together and the draw would rarely give them.
    pub(crate) fn rare_rounds(&self) -> Vec<Round> {
        let cut = Round::of([
            Ingredient::Missed(Missed::Snapshot),
            Ingredient::Fault(Fault::CutTransfer),
            Ingredient::Moment(Moment::CatchUp),
            Ingredient::Aftermath(Aftermath::RestartVictim),
        ]);
        let refused = Round::of([
            Ingredient::Load(Load::Refused),
            Ingredient::Fault(Fault::Kill),
        ]);
        Vec::from_iter(
            [refused, cut]
                .into_iter()
                .filter(|round| self.misfit(round).is_none()),
        )
    }

    /// Only the rounds that pause or partition the leader of a whole cluster until it is deposed. None if it has no such round.
    pub(crate) fn failovers(&self) -> Option<Self> {
        let mut menu = self.clone();
        menu.0.retain(|one| match one {
            Ingredient::Load(load) => *load != Load::Refused,
            Ingredient::Victim(who) => *who == NodeRole::Leader,
            Ingredient::Missed(missed) => *missed == Missed::Nothing,
            Ingredient::Fault(fault) => matches!(fault, Fault::Pause | Fault::Partition),
            Ingredient::Moment(moment) => *moment == Moment::Steady,
            Ingredient::Length(length) => *length == Length::Noticed,
            _ => true,
        });
        self.0
            .contains(&Ingredient::Moment(Moment::Election))
            .then_some(menu)
    }

    /// An ingredient of the round that it lacks, or that does not go with an earlier one.
    pub(crate) fn misfit(&self, round: &Round) -> Option<Ingredient> {
        let all = round.ingredients();
        round.notable().into_iter().find(|later| {
            !self.0.contains(later)
                || all
                    .iter()
                    .any(|one| one < later && !self.allows(one, later))
        })
    }
}

impl fmt::Display for Ingredient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (dimension, value) = self.words();
        write!(f, "{dimension}={value}")
    }
}
