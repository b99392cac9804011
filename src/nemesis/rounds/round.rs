//! A round, which is the unit of all work with crash points, procedures and random combinations.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::sources::elections::Chain;
use super::{Aftermath, Fault, Ingredient, Length, Load, Missed, Moment, NodeRole, Procedure};
use crate::settings::is_default;

/// One round, which combines a load, a fault and a procedure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Round {
    /// The load. Default: `steady`.
    #[serde(skip_serializing_if = "is_default")]
    pub load: Load,
    /// Whether each member has clients of its own, whatever happens to it. It needs `equals` and a leader, which they follow otherwise.
    #[serde(skip_serializing_if = "is_default")]
    pub spread: bool,
    /// The node that gets the fault. Default: `follower`.
    #[serde(skip_serializing_if = "is_default")]
    pub victim: NodeRole,
    /// What the victim misses before the fault. Default: `nothing`.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Missed,
    /// `"replace"`, `"backup"`, `"promotion"`, `"resize"`, `"upgrade"` or `{ action = "NAME" }`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(with = "serde_json::Value", extend("type" = ["string", "object"]))]
    pub procedure: Procedure,
    /// The node of an action or a replacement. Default: `follower`.
    #[serde(skip_serializing_if = "is_default")]
    pub on: NodeRole,
    /// Whether the action runs three times in a row.
    #[serde(skip_serializing_if = "is_default")]
    pub thrice: bool,
    /// The fault. Default: `none`.
    #[serde(skip_serializing_if = "is_default")]
    pub fault: Fault,
    /// When the fault comes. Default: `steady`.
    #[serde(skip_serializing_if = "is_default")]
    pub moment: Moment,
    /// How long it lasts. Default: `brief`.
    #[serde(skip_serializing_if = "is_default")]
    pub length: Length,
    /// What happens after the fault. Default: `nothing`.
    #[serde(skip_serializing_if = "is_default")]
    pub aftermath: Aftermath,
    /// Whether the victim is the only link between two quorums. Its trap then also waits longer for a crash point.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(skip)]
    pub quorum: bool,
    /// The elections that are interrupted, if the moment is `vote`.
    #[serde(skip)]
    pub(super) elections: Option<Chain>,
}

impl Round {
    /// Returns the round that has these values, and the default in each other dimension.
    pub(crate) fn of(values: impl IntoIterator<Item = Ingredient>) -> Self {
        values.into_iter().fold(Self::default(), Self::with)
    }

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

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.notable()[..] {
            [] => f.write_str("only the load"),
            all => f.write_str(&Vec::from_iter(all.iter().map(ToString::to_string)).join(" ")),
        }
    }
}
