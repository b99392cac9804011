//! A `[[fault]]` table as it is written, and its way to a typed [`Fault`] and back.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value as Data, json};

use super::effects::Kind;
use super::effects::network::Direction;
use super::fault::{Fault, Reaction, THAT_NODE, Trigger};
use super::rounds::{self, Condition, Moment, Procedure, Round};
use super::target::{self, Target};
use crate::settings::{self, Span, Words};
use crate::systems::description::Word;

/// A fault in a trial file.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[schemars(extend("allOf" = required()))]
pub(crate) struct FaultTable {
    /// The fault.
    kind: Kind,
    /// The nodes that it hits. The name of a role stands for all its nodes.
    target: Aim,
    /// The role among whose nodes the target is chosen. Default: that of `process`, or else the one that holds the
    /// data. Without a role, `all` is every node.
    role: Option<String>,
    /// The shard among whose nodes the target is chosen, from 1. Default: one that has load; `majority` and `minority`
    /// hit each shard.
    shard: Option<NonZeroUsize>,
    /// With `kind = "kill"`, `"stop"` and `"pause"`: the name of a process, or `all`. Default: the role's first.
    process: Option<String>,
    /// The time of the fault, since the load began. Required without `when`.
    at: Option<Span>,
    /// With kill and pause: the fault waits until a node reaches this step of its protocol. Of
    /// several targets, it hits the first to get there.
    step: Option<String>,
    /// The duration of the fault. With `step`, it also limits the wait for that step. Required, except for an action.
    #[serde(rename = "for")]
    lasts: Option<Span>,
    /// Repeats the fault at this interval, from start to start.
    every: Option<Span>,
    /// Draws each interval at random, from 0.5 to 1.5 times `every`. An injection that would
    /// overlap another of its kind is skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    irregular: bool,
    /// The fault does not repeat after this time, since the load began.
    until: Option<Span>,
    /// Faults of one group take turns: one is chosen at random, and the next after its `every`.
    group: Option<String>,
    /// Its relative probability within its group. Default: 1.
    weight: Option<u32>,
    /// The operator promotes a follower this long after the fault began.
    promote_after: Option<Span>,
    /// With `kind = "kill"` and `"stop"`: the options with which the nodes start again, and which they keep. With the
    /// target `in-turn` and another version this is a rolling upgrade. With `"operations"`: those of the new version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    options: BTreeMap<String, Word>,
    /// With `kind = "clock"`: the jump of the wall clock in milliseconds; negative is backwards.
    by_ms: Option<i64>,
    /// With `kind = "clock"`: the clock drift in percent; negative is slower.
    rate_percent: Option<i64>,
    /// With `by-ms`: the clock jumps back and forth at this interval, in milliseconds.
    strobe_ms: Option<u32>,
    /// With `kind = "clock"`, in place of `for`: the clock stays wrong through restarts, the final reads and the check of recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    stays: Option<bool>,
    /// With `kind = "slow"`: the maximum of the random delay, in milliseconds.
    up_to_ms: Option<u64>,
    /// Nodes or roles. With `kind = "partition"`: the target is cut off only from these. With `"slow"`, `"hold"` and `"loss"`: only
    /// packets that come from these.
    #[serde(default, skip_serializing_if = "settings::is_default")]
    from: Words,
    /// With `kind = "partition"`: the packets that are dropped. Default: `both`.
    direction: Option<Direction>,
    /// With `kind = "slow"`: the percentage of packets that are duplicated.
    again_percent: Option<u8>,
    /// With `up-to-ms`: the percentage of packets that skip the delay, and so are reordered.
    overtake_percent: Option<u8>,
    /// With `kind = "throttle"`: the bandwidth from a node to all others together, in kilobits a second.
    kbit_per_s: Option<u32>,
    /// With `kind = "damage"`: names of files on each host that is hit, with wildcards.
    files: Option<String>,
    /// With `files`: the number of random bits flipped in each file.
    flip_bits: Option<u32>,
    /// With `files`: the number of bytes truncated from each file.
    cut_bytes: Option<u32>,
    /// With `kind = "loss"`: the percentage of packets that are dropped.
    percent: Option<u8>,
    /// With `kind = "failover"`: a shell command on the control node.
    /// With `kind = "command"` and `"action"`: a shell command that runs as root on each target. `$NODE` is its
    /// name, `$ADDRESS` its address, `$PORT` its port, and `$OTHERS` has those of the other nodes.
    /// An action also has the variables and the programs of the system's steps.
    run: Option<String>,
    /// With `run`: the command that heals the fault. The host runs it itself if schism has exited.
    undo: Option<String>,
    /// With `run`: a command that succeeds while the fault is active, and fails before and after.
    /// For an action it is optional, and must succeed afterwards.
    proof: Option<String>,
    /// With `kind = "stop"`: how long the process may take to exit before it is killed. Default: 30s.
    grace: Option<Span>,
    /// With `kind = "disk-slow"`: the delay of each sync, in milliseconds. Without it, syncs stall until
    /// the fault ends.
    sync_ms: Option<u32>,
    /// With `kind = "failover"`: how long it may take until a new or restarted primary is seen. Default: 2m.
    timeout: Option<Span>,
    /// With `kind = "partition"`: the target still reaches one other node, which reaches all.
    partial: Option<bool>,
    /// With `kind = "crashes"` and `"operations"`: what happens at a crash point. Default: `kill`. A `power-loss` also undoes some or all
    /// of what the server has not synced. A `disk-error` makes the call fail with EIO, and the server may exit or go on. It is then
    /// killed, or loses power if it survives that.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["kill", "power-loss", "disk-error"]))]
    by: Option<rounds::Fault>,
    /// With `kind = "crashes"`: what the victim of each round is doing, in turn. It takes writes (`load`), starts after a crash
    /// (`recovery`), returns after it has missed many writes (`catch-up`), or has just lost its leader (`election`). Default: these four.
    /// With `torn-write`, a power loss tears a write across two blocks. With `compaction`, the victim takes large values or many
    /// overwrites until it rolls or compacts its log. `vote` interrupts elections, and goes with no other moment.
    #[serde(
        default,
        skip_serializing_if = "Vec::is_empty",
        serialize_with = "Moment::all_as_during"
    )]
    #[schemars(with = "Vec<String>", extend("items" = {"type": "string", "enum": ["load", "recovery", "catch-up", "election", "torn-write", "compaction", "vote"]}))]
    during: Vec<Moment>,
    /// With `kind = "crashes"`: the only crash point, as a finding names it, or several with a vertical bar between them. Default: each in turn.
    #[serde(skip_serializing_if = "Option::is_none")]
    point: Option<String>,
    /// With `kind = "crashes"`, `"operations"` and `"rounds"`: crash points that were hit already, so others come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    tried: Vec<String>,
    /// With `kind = "crashes"`: how long rounds go on. Default: 30s. With `"operations"`: how long a procedure is repeated. Default: 20s.
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<Span>,
    /// With `kind = "crashes"`: how long the crashes may go on, as long as they hit new points. Default: `time`.
    #[serde(skip_serializing_if = "Option::is_none")]
    longest: Option<Span>,
    /// With `kind = "crashes"` and `"operations"`: how long a quorum gets to acknowledge writes, once the victim is ready. Default: 12s.
    #[serde(skip_serializing_if = "Option::is_none")]
    patience: Option<Span>,
    /// With `kind = "crashes"` and `"operations"`: whether partitions make the victim the only link between two quorums. Default: true.
    #[serde(skip_serializing_if = "Option::is_none")]
    quorum: Option<bool>,
    /// With `kind = "crashes"`: a victim misses this many writes, and then crashes at each point of its catch-up.
    /// Default: 600 writes or 4 s, and one crash.
    #[serde(skip_serializing_if = "Option::is_none")]
    behind: Option<usize>,
    /// With `kind = "operations"`: what the operator does, in order. Beside an upgrade, the others run once and without faults.
    /// `resize` adds the last two nodes, without which the cluster starts, and removes them again. `partial-rollback` upgrades one node
    /// and rolls it back. `restart` has the restarts of `damage` without any damage. The page on operations explains the others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>", extend("items" = {"type": "string", "enum": [
        "actions", "replace", "resize", "promotion", "rolling-upgrade", "full-upgrade", "partial-rollback", "rollback", "backup", "damage", "restart"
    ]}))]
    procedures: Vec<Procedure>,
    /// With `kind = "operations"`: the faults under which the procedures run. Default: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    under: Vec<Condition>,
    /// With `kind = "operations"`: the options of the old version, with which the cluster starts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    old: BTreeMap<String, Word>,
    /// With `kind = "rounds"`: the rounds, in order. None begins after `time`. Default: 15, which the seed draws.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    round: Vec<Round>,
    /// With `kind = "rounds"`: whether the rounds are played again and again, until `time` has passed or one violates a claim.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    repeat: bool,
    /// With `kind = "rounds"`: the values and kinds of fault that are not drawn, or `operations` for all procedures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without: Vec<String>,
    /// With `kind = "hold"`: this many bytes pass before the rest is held.
    #[serde(skip_serializing_if = "Option::is_none")]
    pass_bytes: Option<u32>,
    /// The name by which triggers and `except` refer to this fault.
    name: Option<String>,
    /// The trigger: `"new-leader"`, `"starting"`, `{ log = "REGEX" }`, `{ start-of = "NAME" }`,
    /// `{ end-of = "NAME" }`, `{ writes-during = "NAME" }` or `{ writes-after = "NAME" }`. It is armed from `at` on.
    #[serde(
        default,
        deserialize_with = "trigger",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "serde_json::Value", extend("type" = ["string", "object"]))]
    when: Option<Trigger>,
    /// With `when`: the time from the trigger to the fault.
    delay: Option<Span>,
    /// A trigger that names a fault, and heals this one. `for` is then the longest that it lasts.
    #[serde(
        default,
        deserialize_with = "trigger",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "serde_json::Value", extend("type" = ["string", "object"]))]
    heal_when: Option<Trigger>,
    /// With `heal-when`: the time from that trigger to the healing.
    heal_delay: Option<Span>,
    /// The name of a fault. The target is chosen among the nodes that it did not hit.
    except: Option<String>,
}

/// What the schema says of `at` and `for`.
fn required() -> Data {
    let instant = Kind::ALL
        .iter()
        .filter(|kind| kind.row().undone_by.is_empty());
    json!([
        {"anyOf": [{"required": ["at"]}, {"required": ["when"]}]},
        {"anyOf": [{"required": ["for"]}, {"required": ["stays"]}, {"properties": {"kind": {"enum": Vec::from_iter(instant)}}}]},
    ])
}

#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Data", into = "Data")]
#[schemars(inline, transform = targets)]
enum Aim {
    // None for the node of the trigger.
    Target(Option<Target>),
    // Any other word. Only the system knows whether it is a role.
    Role(String),
}

/// The targets that are words.
pub(crate) fn target_words() -> impl Iterator<Item = &'static str> {
    target::words().chain([THAT_NODE])
}

fn targets(schema: &mut Schema) {
    *schema = target::schema(&mut SchemaGenerator::default());
    let forms = schema
        .get_mut("anyOf")
        .and_then(Data::as_array_mut)
        .expect("it has several forms");
    forms[0]["enum"] = target_words().collect();
    forms.push(json!({"type": "string", "description": "The name of a role."}));
}

impl TryFrom<Data> for Aim {
    type Error = String;

    fn try_from(written: Data) -> Result<Self, String> {
        match written.as_str() {
            Some(word) if target_words().any(|known| known == word) => {
                Ok(Self::Target(Target::named(word)))
            }
            Some(word) => Ok(Self::Role(word.to_owned())),
            None => Target::deserialize(&written)
                .map(|target| Self::Target(Some(target)))
                .map_err(|_| {
                    format!("{written} is not a target; write, for example, \"leader\" or [\"n1\"]")
                }),
        }
    }
}

impl From<Aim> for Data {
    fn from(aim: Aim) -> Self {
        match aim {
            Aim::Target(target) => target.map_or(THAT_NODE.into(), |target| json!(target)),
            Aim::Role(name) => name.into(),
        }
    }
}

fn trigger<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Trigger>, D::Error> {
    let written = serde_json::Value::deserialize(from)?;
    Trigger::deserialize(&written).map(Some).map_err(|_| {
        serde::de::Error::custom(format!(
            "{written} is not a trigger; write when = \"new-leader\", \"starting\", \
             {{ log = \"REGEX\" }}, or one of start-of, end-of, writes-during and writes-after, \
             as in {{ end-of = \"NAME\" }}"
        ))
    })
}

impl TryFrom<FaultTable> for Fault {
    type Error = String;

    fn try_from(table: FaultTable) -> Result<Self, String> {
        let (keys, row) = (settings::to_data(&table), table.kind.row());
        let is_given = |key: &&str| keys.get(key).is_some();
        let of_any_kind = Kind::ALL
            .iter()
            .flat_map(|kind| kind.keys().iter().copied());
        if let Some(key) = of_any_kind
            .filter(is_given)
            .find(|key| !table.kind.keys().contains(key))
        {
            let kinds = Kind::ALL.iter().filter(|kind| kind.keys().contains(&key));
            let kinds = Vec::from_iter(kinds.map(|kind| kind.row().name)).join(" and ");
            return Err(format!(
                "{key} is for {kinds}, and not for a {}; remove it",
                row.name
            ));
        }
        if row.needs_parameter && !row.parameters.iter().any(is_given) {
            return Err(format!(
                "a {} needs {}",
                row.name,
                row.parameters.join(" or ")
            ));
        }
        let shares = [table.percent, table.again_percent, table.overtake_percent];
        if shares
            .iter()
            .flatten()
            .any(|percent| !(1..=100).contains(percent))
        {
            return Err("shares in percent must be from 1 to 100".into());
        }
        let time = |span: Option<Span>| span.map(|span| span.0);
        let needed = |key, span: Option<Span>, is_optional: bool| match span {
            None if !is_optional => Err(format!("missing field `{key}`")),
            span => Ok(time(span).unwrap_or_default()),
        };
        let (target, role) = match (table.target, table.role) {
            (Aim::Target(target), role) => (target, role),
            (Aim::Role(role), None) => (Some(Target::All), Some(role)),
            (Aim::Role(word), Some(_)) => {
                return Err(crate::suggest::unknown(
                    "target",
                    &word,
                    Vec::from_iter(target_words()),
                ));
            }
        };
        Ok(Self {
            target,
            role,
            shard: table.shard.map(Into::into),
            at: needed("at", table.at, table.when.is_some())?,
            lasts: needed(
                "for",
                table.lasts,
                row.undone_by.is_empty() || table.stays == Some(true),
            )?,
            every: time(table.every),
            irregular: table.irregular,
            until: time(table.until),
            group: table.group,
            weight: table.weight,
            promote_after: time(table.promote_after),
            reaction: Reaction {
                name: table.name,
                when: table.when,
                delay: time(table.delay),
                heal_when: table.heal_when,
                heal_delay: time(table.heal_delay),
                except: table.except,
            },
            effect: serde_json::from_value(keys).map_err(|error| error.to_string())?,
        })
    }
}

impl From<Fault> for FaultTable {
    fn from(fault: Fault) -> Self {
        let (row, parameters) = (fault.effect.row(), fault.effect.parameters());
        let mut keys = json!({"kind": row.name, "target": THAT_NODE});
        for (key, value) in parameters {
            keys[key] = json!(value);
        }
        // Zeros are left out, unless that leaves none.
        if row.needs_parameter && row.parameters.iter().all(|key| keys.get(key).is_none()) {
            keys[row.parameters[0]] = 0.into();
        }
        Self {
            target: Aim::Target(fault.target),
            role: fault.role,
            shard: fault.shard.and_then(NonZeroUsize::new),
            at: Some(Span(fault.at)),
            lasts: (!row.undone_by.is_empty()).then_some(Span(fault.lasts)),
            every: fault.every.map(Span),
            irregular: fault.irregular,
            until: fault.until.map(Span),
            group: fault.group,
            weight: fault.weight,
            promote_after: fault.promote_after.map(Span),
            name: fault.reaction.name,
            when: fault.reaction.when,
            delay: fault.reaction.delay.map(Span),
            heal_when: fault.reaction.heal_when,
            heal_delay: fault.reaction.heal_delay.map(Span),
            except: fault.reaction.except,
            ..settings::of_data(keys).expect("the parameters of an effect are keys of the table")
        }
    }
}
