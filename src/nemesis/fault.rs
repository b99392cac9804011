//! A fault as a typed value: when it comes, whom it hits, and what it does.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::effects::{Effect, Outage};
use super::target::Target;
use crate::suggest;

/// The target that names the node on which a trigger fired.
pub(crate) const THAT_NODE: &str = "that-node";

/// One `[[fault]]` of a trial. [`FaultPlan`](super::schedule::FaultPlan) describes the keys.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Fault {
    /// None for [`THAT_NODE`].
    #[serde(deserialize_with = "target")]
    pub target: Option<Target>,
    #[serde(with = "humantime_serde")]
    pub at: Duration,
    /// Zero for an action.
    #[serde(rename = "for", default, with = "humantime_serde")]
    pub lasts: Duration,
    #[serde(default, with = "humantime_serde")]
    pub every: Option<Duration>,
    #[serde(default)]
    pub irregular: bool,
    #[serde(default, with = "humantime_serde")]
    pub until: Option<Duration>,
    pub group: Option<String>,
    pub weight: Option<u32>,
    #[serde(default, with = "humantime_serde")]
    pub promote_after: Option<Duration>,
    #[serde(flatten)]
    pub reaction: Reaction,
    #[serde(flatten)]
    pub effect: Effect,
}

/// The keys by which faults react to the system, and to each other.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
pub(crate) struct Reaction {
    /// What the triggers `start-of` and `end-of` call this fault.
    pub name: Option<String>,
    /// The trigger: `"new-leader"`, `"starting"`, `{ log = "REGEX" }`, `{ start-of = "NAME" }` or
    /// `{ end-of = "NAME" }`. It is armed from `at` on.
    #[serde(default, deserialize_with = "trigger")]
    #[schemars(with = "serde_json::Value", extend("type" = ["string", "object"]))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when: Option<Trigger>,
    /// With `when`: the time from the trigger to the fault.
    #[serde(
        default,
        with = "humantime_serde",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub delay: Option<Duration>,
}

/// What a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Trigger {
    NewLeader,
    Starting,
    Log(String),
    StartOf(String),
    EndOf(String),
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewLeader => f.write_str("a new leader"),
            Self::Starting => f.write_str("a node that is starting"),
            Self::Log(pattern) => write!(f, "a log line that matches /{pattern}/"),
            Self::StartOf(name) => write!(f, "the start of {name}"),
            Self::EndOf(name) => write!(f, "the end of {name}"),
        }
    }
}

fn target<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Target>, D::Error> {
    let written = serde_json::Value::deserialize(from)?;
    let target = (written != THAT_NODE).then(|| Target::deserialize(written));
    target.transpose().map_err(serde::de::Error::custom)
}

fn trigger<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Trigger>, D::Error> {
    let written = serde_json::Value::deserialize(from)?;
    Trigger::deserialize(&written).map(Some).map_err(|_| {
        serde::de::Error::custom(format!(
            "{written} is not a trigger; write when = \"new-leader\", \"starting\", \
             {{ log = \"REGEX\" }}, {{ start-of = \"NAME\" }} or {{ end-of = \"NAME\" }}"
        ))
    })
}

impl Fault {
    pub(crate) fn kind(&self) -> &'static str {
        self.effect.row().name
    }

    pub(crate) fn trigger(&self) -> Option<&Trigger> {
        self.reaction.when.as_ref()
    }

    pub(crate) fn watches_logs(&self) -> bool {
        matches!(self.trigger(), Some(Trigger::Log(_)))
    }

    /// "leader", "n1 n2", or "n1 n2 or n3".
    pub(crate) fn whom(&self) -> String {
        match &self.target {
            None => THAT_NODE.to_owned(),
            Some(Target::Nodes(names)) => names.join(" "),
            Some(Target::Zones(zones)) => zones
                .iter()
                .map(|zone| zone.join(" "))
                .collect::<Vec<_>>()
                .join(" or "),
            Some(word) => word.as_str().to_owned(),
        }
    }

    /// Whether it may come at that time, as far as `until` goes.
    pub(super) fn is_before_end(&self, at: Duration) -> bool {
        self.until.is_none_or(|until| at < until)
    }

    /// Checks what the released keys alone do not say.
    pub(super) fn validate(&self) -> Result<(), String> {
        self.effect.validate()?;
        if self.effect.is_instant() && !self.lasts.is_zero() {
            return Err("this fault is not undone; remove for, or use the fault command".into());
        }
        if !self.is_before_end(self.at) {
            return Err("until must be later than at".into());
        }
        match self.trigger() {
            None if self.target.is_none() || self.reaction.delay.is_some() => Err(format!(
                "delay and {THAT_NODE} need a trigger, such as when = \"new-leader\""
            )),
            Some(_) if self.irregular || self.group.is_some() => {
                Err("a trigger sets the time; remove irregular and group, or when".into())
            }
            Some(Trigger::Log(pattern)) => regex_lite::Regex::new(pattern).map(drop).map_err(|error| {
                format!("the log pattern /{pattern}/ does not parse: {error}; escape special characters with \\")
            }),
            _ => Ok(()),
        }
    }
}

/// Checks that every trigger can fire.
pub(crate) fn validate_triggers(faults: &[Fault]) -> Result<(), String> {
    let names: Vec<&str> = faults
        .iter()
        .filter_map(|fault| fault.reaction.name.as_deref())
        .collect();
    if let Some(at) = (1..names.len()).find(|at| names[..*at].contains(&names[*at])) {
        return Err(format!(
            "two faults have the name {:?}; rename one",
            names[at]
        ));
    }
    for trigger in faults.iter().filter_map(Fault::trigger) {
        if let Trigger::StartOf(name) | Trigger::EndOf(name) = trigger
            && !names.contains(&&**name)
        {
            let near = suggest::nearest(name, names.iter().copied());
            let hint = near.map_or(format!("write name = {name:?} in that fault"), |near| {
                format!("did you mean `{near}`?")
            });
            return Err(format!(
                "a trigger waits for {trigger}, and no fault has that name; {hint}"
            ));
        }
    }
    let (mut come, mut wait): (Vec<&Fault>, Vec<&Fault>) = (Vec::new(), faults.iter().collect());
    while let Some(at) = wait.iter().position(|fault| can_fire(fault, &come)) {
        come.push(wait.remove(at));
    }
    let waiting = wait.iter().filter_map(|fault| {
        Some(format!(
            "the {} waits for {}",
            fault.kind(),
            fault.trigger()?
        ))
    });
    match waiting.collect::<Vec<_>>().join(", ") {
        none if none.is_empty() => Ok(()),
        all => Err(format!(
            "these triggers can never fire: {all}; let a fault that causes one of them come at a time"
        )),
    }
}

fn can_fire(fault: &Fault, come: &[&Fault]) -> bool {
    let mut come = come.iter();
    match fault.trigger() {
        None | Some(Trigger::NewLeader | Trigger::Log(_)) => true,
        Some(Trigger::Starting) => come.any(|other| {
            let nature = other.effect.nature();
            nature.outage == Outage::Down || nature.restarts_at_end
        }),
        Some(Trigger::StartOf(name) | Trigger::EndOf(name)) => {
            come.any(|other| other.reaction.name.as_ref() == Some(name))
        }
    }
}
