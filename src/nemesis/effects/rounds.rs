//! Rounds: combinations of a load, an absence, a procedure, a fault and an aftermath. The crash scheduler plays them.

mod values;

use std::collections::BTreeSet;
use std::fmt;
use std::mem::discriminant;

use rand::rngs::ChaCha8Rng;
use rand::seq::IteratorRandom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::values::{Aftermath, Blow, Length, Missed, Pressure, Task, When, Who};
use super::crashes::{Crashes, Harm};
use super::operations::{Operations, Procedure};
use super::{Effect, Injection, Kind, Nature, Row, row};
use crate::nemesis::backend::Proof;
use crate::nemesis::on_hosts::Site;
use crate::settings::is_default;
use crate::systems::description::process::ALL;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Rounds(pub Operations);

/// One round. Each key is a dimension.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Round {
    /// The load. Default: `steady`.
    #[serde(skip_serializing_if = "is_default")]
    pub load: Pressure,
    /// Whether each member has clients of its own, whatever happens to it. It needs `equals` and a leader, which they follow otherwise.
    #[serde(skip_serializing_if = "is_default")]
    pub spread: bool,
    /// The node that gets the fault. Default: `follower`.
    #[serde(skip_serializing_if = "is_default")]
    pub victim: Who,
    /// What it misses before that. Default: `nothing`.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Missed,
    /// `"replace"`, `"backup"`, `"promotion"`, `"resize"`, `"upgrade"` or `{ action = "NAME" }`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(with = "serde_json::Value", extend("type" = ["string", "object"]))]
    pub procedure: Task,
    /// The node of an action or a replacement. Default: `follower`.
    #[serde(skip_serializing_if = "is_default")]
    pub on: Who,
    /// Whether the action runs three times in a row.
    #[serde(skip_serializing_if = "is_default")]
    pub thrice: bool,
    /// The fault. Default: `none`.
    #[serde(skip_serializing_if = "is_default")]
    pub fault: Blow,
    /// When it comes. Default: `steady`.
    #[serde(skip_serializing_if = "is_default")]
    pub moment: When,
    /// How long it lasts. Default: `brief`.
    #[serde(skip_serializing_if = "is_default")]
    pub length: Length,
    /// What follows. Default: `nothing`.
    #[serde(skip_serializing_if = "is_default")]
    pub aftermath: Aftermath,
}

/// A dimension with its value. They are drawn in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ingredient {
    Load(Pressure),
    Spread(bool),
    Victim(Who),
    Missed(Missed),
    Procedure(Task),
    On(Who),
    Thrice(bool),
    Fault(Blow),
    Moment(When),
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
    fn uses(&self, later: &Self) -> bool {
        match (self, later) {
            (Self::Procedure(task), Self::On(_)) => matches!(task, Task::Action(_) | Task::Replace),
            (Self::Procedure(task), Self::Thrice(_)) => matches!(task, Task::Action(_)),
            (Self::Fault(Blow::None), Self::Moment(_) | Self::Length(_)) => false,
            _ => discriminant(self) != discriminant(later),
        }
    }

    /// `elects`: whether the cluster goes on without its leader.
    fn allows(&self, later: &Self, elects: bool) -> bool {
        self.uses(later)
            && match (self, later) {
                (Self::Victim(_), Self::Missed(Missed::Nothing)) => true,
                (Self::Victim(Who::OtherRole), Self::Fault(blow)) => matches!(
                    blow,
                    Blow::None | Blow::Stop | Blow::Kill | Blow::Pause | Blow::Partition
                ),
                (
                    Self::Victim(Who::OtherRole),
                    Self::Missed(_)
                    | Self::Moment(When::Start | When::CatchUp | When::PeerCatchUp)
                    | Self::Aftermath(Aftermath::VictimServes),
                )
                | (Self::Victim(Who::Leader), Self::Moment(When::Election))
                | (
                    Self::Missed(Missed::Nothing),
                    Self::Moment(When::CatchUp | When::PeerCatchUp),
                )
                | (
                    Self::Procedure(Task::None | Task::Resize),
                    Self::Moment(When::AfterProcedure),
                ) => false,
                (Self::Victim(Who::Leader), Self::Moment(When::CatchUp))
                | (Self::Procedure(Task::Replace), Self::On(Who::Leader)) => elects,
                (Self::Procedure(task), Self::Moment(When::InsideProcedure)) => {
                    matches!(task, Task::Action(_))
                }
                _ => true,
            }
    }
}

impl Menu {
    /// Whether both can be in one round.
    pub(crate) fn allows(&self, one: &Ingredient, later: &Ingredient) -> bool {
        one < later && one.allows(later, self.0.contains(&Ingredient::Moment(When::Election)))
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
        drawn
            .into_iter()
            .cloned()
            .fold(Round::default(), Round::with)
    }

    /// Only the rounds that pause or partition the leader of a whole cluster until it is deposed. None if it has no such round.
    pub(crate) fn failovers(&self) -> Option<Self> {
        let mut menu = self.clone();
        menu.0.retain(|one| match one {
            Ingredient::Victim(who) => *who == Who::Leader,
            Ingredient::Missed(missed) => *missed == Missed::Nothing,
            Ingredient::Fault(blow) => matches!(blow, Blow::Pause | Blow::Partition),
            Ingredient::Moment(moment) => *moment == When::Steady,
            Ingredient::Length(length) => *length == Length::Noticed,
            _ => true,
        });
        self.0
            .contains(&Ingredient::Moment(When::Election))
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

impl Round {
    pub(crate) fn with(mut self, ingredient: Ingredient) -> Self {
        match ingredient {
            Ingredient::Load(value) => self.load = value,
            Ingredient::Spread(value) => self.spread = value,
            Ingredient::Victim(value) => self.victim = value,
            Ingredient::Missed(value) => self.missed = value,
            Ingredient::Procedure(value) => self.procedure = value,
            Ingredient::On(value) => self.on = value,
            Ingredient::Thrice(value) => self.thrice = value,
            Ingredient::Fault(value) => self.fault = value,
            Ingredient::Moment(value) => self.moment = value,
            Ingredient::Length(value) => self.length = value,
            Ingredient::Aftermath(value) => self.aftermath = value,
        }
        self
    }

    pub(crate) fn values(&self) -> [Ingredient; 11] {
        [
            Ingredient::Load(self.load),
            Ingredient::Spread(self.spread),
            Ingredient::Victim(self.victim),
            Ingredient::Missed(self.missed),
            Ingredient::Procedure(self.procedure.clone()),
            Ingredient::On(self.on),
            Ingredient::Thrice(self.thrice),
            Ingredient::Fault(self.fault),
            Ingredient::Moment(self.moment),
            Ingredient::Length(self.length),
            Ingredient::Aftermath(self.aftermath),
        ]
    }

    /// The values of the dimensions that apply.
    pub(crate) fn ingredients(&self) -> Vec<Ingredient> {
        let all = self.values();
        Vec::from_iter(
            all.iter()
                .filter(|later| all.iter().all(|one| one >= later || one.uses(later)))
                .cloned(),
        )
    }

    /// Those that are not the default.
    pub(crate) fn notable(&self) -> Vec<Ingredient> {
        let plain = Self::default().values();
        self.ingredients()
            .into_iter()
            .filter(|one| !plain.contains(one))
            .collect()
    }
}

impl fmt::Display for Ingredient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (dimension, value) = self.words();
        write!(f, "{dimension}={value}")
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.notable()[..] {
            [] => f.write_str("only the load"),
            all => f.write_str(&Vec::from_iter(all.iter().map(ToString::to_string)).join(" ")),
        }
    }
}

impl Task {
    pub(crate) fn procedure(&self) -> Option<Procedure> {
        Some(match self {
            Self::None => return None,
            Self::Replace => Procedure::Replace,
            Self::Backup => Procedure::Backup,
            Self::Promotion => Procedure::Promotion,
            Self::Resize => Procedure::Resize,
            Self::Upgrade => Procedure::RollingUpgrade,
            Self::Action(_) => Procedure::Actions,
        })
    }
}

impl Blow {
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
            Self::Hold => Kind::Hold,
            Self::Slow => Kind::Slow,
            Self::Loss => Kind::Loss,
            Self::Reset => Kind::Reset,
            Self::Clock => Kind::Clock,
        })
    }

    /// None unless it is a crash.
    pub(crate) fn harm(self) -> Option<Harm> {
        [Harm::Kill, Harm::PowerLoss, Harm::DiskError]
            .into_iter()
            .find(|harm| Some(harm.kind()) == self.kind())
    }

    pub(crate) fn is_at_call(self) -> bool {
        matches!(
            self,
            Self::KillAtCall | Self::PowerLossAtCall | Self::DiskError
        )
    }

    /// The kill that can take the place of a crash.
    pub(crate) fn as_kill(self) -> Self {
        if self.is_at_call() {
            Self::KillAtCall
        } else {
            Self::Kill
        }
    }

    /// As an ordinary fault. `ahead` is for a clock.
    pub(crate) fn effect(self, ahead: bool) -> Option<Effect> {
        let mut table = match self {
            Self::LostReplies => serde_json::json!({"direction": "in"}),
            Self::Slow => serde_json::json!({"up-to-ms": 80, "overtake-percent": 30}),
            Self::Loss => serde_json::json!({"percent": 33}),
            Self::Clock => serde_json::json!({"by-ms": if ahead { 3_600_000 } else { -3_600_000 }}),
            _ => serde_json::json!({}),
        };
        table["kind"] = self.kind()?.row().name.into();
        let mut effect: Effect = serde_json::from_value(table).expect("these are its keys");
        effect.default_to(ALL);
        Some(effect)
    }
}

impl Injection for Rounds {
    const ROW: &'static Row = &Row {
        targets: &["random"],
        ..row(
            "rounds",
            "",
            &["without"],
            "Loads, procedures and faults are combined at random.",
        )
    };
    const NATURE: Nature = Crashes::NATURE;

    fn validate(&self) -> Result<(), String> {
        let all = &self.0;
        let is_lasting = matches!(
            all.procedures[..],
            [] | [Procedure::Resize | Procedure::RollingUpgrade]
        );
        if !(is_lasting && all.under.is_empty()) {
            return Err("rounds take no under, and of procedures only resize or rolling-upgrade; they draw the others, unless without names them".to_owned());
        }
        all.validate_versions()
    }

    async fn inject(&self, _: &Site<'_>) -> Proof {
        Err("rounds are not a fault of one node".to_owned().into())
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        self.inject(site).await
    }
}
