//! The released form of a fault. `docs/reference/trial-file.md` describes the keys.
#![expect(missing_docs, reason = "the reference describes each key")]

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::faults::FAULTS;
pub use checkers::faults::FaultKind;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

pub use super::orders::{AtStep, Change, Delay, Moment, Timeline, check_apart, lasts, moments};
use crate::compat::packing;
pub use crate::nemesis::effects::network::Senders;
use crate::nemesis::fault::Fault;
use crate::nemesis::target::{self, Target};
use crate::settings;
use crate::systems::description::Word;

/// A fault in a trial file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FaultPlan {
    #[schemars(schema_with = "kinds")]
    pub kind: FaultKind,
    #[schemars(schema_with = "target::schema")]
    pub target: Target,
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub at: Duration,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    #[serde(rename = "for", with = "humantime_serde")]
    #[schemars(with = "String")]
    pub lasts: Duration,
    #[serde(
        default,
        with = "humantime_serde",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub every: Option<Duration>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub irregular: bool,
    #[serde(
        default,
        with = "humantime_serde",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub until: Option<Duration>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(
        default,
        with = "humantime_serde",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub promote_after: Option<Duration>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub options: BTreeMap<String, Word>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_percent: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strobe_ms: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub up_to_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub again_percent: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overtake_percent: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kbit_per_s: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flip_bits: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_bytes: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
}

/// The names of all faults, for the schema of trial files.
fn kinds(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "string", "enum": FAULTS.each_ref().map(|fault| fault.name) })
}

impl FaultPlan {
    /// A fault that comes once, without parameters.
    #[must_use]
    pub fn new(kind: FaultKind, target: Target, at: Duration, lasts: Duration) -> Self {
        Self {
            kind,
            target,
            at,
            step: None,
            lasts,
            every: None,
            irregular: false,
            until: None,
            group: None,
            weight: None,
            promote_after: None,
            options: BTreeMap::new(),
            by_ms: None,
            rate_percent: None,
            strobe_ms: None,
            up_to_ms: None,
            from: Vec::new(),
            again_percent: None,
            overtake_percent: None,
            kbit_per_s: None,
            files: None,
            flip_bits: None,
            cut_bytes: None,
            percent: None,
            run: None,
            undo: None,
            proof: None,
        }
    }

    /// Checks that it can happen, within a load of that length.
    ///
    /// # Errors
    ///
    /// What is wrong with it, in words.
    pub fn validate(&self, load: Duration) -> Result<(), String> {
        self.typed()?.validate(load)
    }

    /// An error if its keys do not fit its kind.
    pub(super) fn typed(&self) -> Result<Fault, String> {
        packing::convert(packing::unpack(&settings::table(self)))
    }
}
