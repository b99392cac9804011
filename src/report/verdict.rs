//! `verdict.json`: everything that a run found out, as one value with a versioned schema.
//!
//! It is read leniently, as another version of schism may have written it: unknown fields are
//! ignored, missing ones have their default, and `unclear` names what could not be understood.

pub(crate) mod decision;
pub(crate) mod excuses;
mod judged;
pub(crate) mod outcome;
mod row;
mod sections;
pub(crate) mod word;

use std::collections::BTreeMap;

use checkers::lattice::Standing;
use checkers::{Dependency, Verdict};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

pub(super) use self::judged::refusals;
pub(crate) use self::judged::{coverage, faults};
use crate::hosts::facts::HostFacts;
use crate::nemesis::scheduler::record::Record;
use crate::settings;
use crate::systems::Promise;
use crate::systems::layout::Layout;
use crate::trial::Label;
use crate::trial::claim::{Claim, Expected};

/// The version of the schema; it changes when a reader of the old one would go wrong.
pub const SCHEMA: &str = "schism.verdict/1";

/// What a run found out.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct RunVerdict {
    /// `schism.verdict/1`.
    pub schema: String,
    /// The name of the trial.
    pub name: String,
    /// How the table of a campaign calls the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label: Option<Label>,
    /// Every random choice came from this number.
    pub seed: u64,
    /// The worst verdict of all claims, or that nothing could be judged.
    pub status: Status,
    /// The exit code of the run: 0 if everything came out as its trial expects, or, if that expects
    /// nothing, if every claim held.
    pub exit_code: u8,
    /// Why nothing could be judged, or why the run is partial.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Whether the run was ended early: a campaign that is resumed runs it again.
    #[serde(skip_serializing_if = "settings::is_default")]
    pub cut_short: bool,
    /// Assumptions where the format of a history leaves something open, and what else can be
    /// judged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// One entry for each claim.
    pub claims: Vec<ClaimVerdict>,
    /// The strongest guarantees that still stand, and the weakest that are refuted.
    #[schemars(with = "Value")]
    pub standing: Standing,
    /// The contradictions, numbered `F1`, `F2` …; within a claim the clearest first.
    pub findings: Vec<Finding>,
    /// The faults and their remedies, in order.
    pub faults: Vec<FaultRecord>,
    /// Whether the nodes became equal after all faults were healed.
    pub recovery: Recovery,
    /// How many operations of each kind ended how.
    pub coverage: BTreeMap<String, Outcomes>,
    /// The figures of each checker; units are in the names.
    pub figures: BTreeMap<String, Value>,
    /// The system under test.
    pub environment: Environment,
    /// Commands that repeat the judgement and the run.
    pub reproduce: Vec<String>,
    /// What could not be understood when it was read, in sentences.
    #[serde(skip)]
    pub unclear: Vec<String>,
}

/// The system under test, and how its errors were understood.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Environment {
    /// Its name.
    pub system: String,
    /// Its version, as the hosts report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Its replication mode, if its system file names modes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// When the run began, in UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub began: Option<String>,
    /// The hosts that it ran on, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, HostFacts>,
    /// What its makers promise, with its source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promise: Option<Promise>,
    /// Its options.
    pub configuration: Value,
    /// Its errors, and the outcome of a write that ends with each: `fail` if the system promises
    /// that the write never happens, else `info`. Errors that are not listed are `info`.
    pub errors: BTreeMap<String, String>,
}

/// The result of a run as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[derive(strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Status {
    /// Every claim held.
    Held,
    /// At least one claim is violated.
    Violated,
    /// None is violated, at least one undecided.
    Undecided,
    /// The harness, a host or a fault failed: the run proves nothing.
    NotValid,
    /// No operation succeeded, or no claim found anything to check.
    NothingToCheck,
    /// There is no verdict, or none that this version understands.
    #[default]
    #[serde(other)]
    #[schemars(skip)]
    Unknown,
}

impl Status {
    /// The exit code: part of the interface.
    pub(crate) fn exit_code(self) -> u8 {
        match self {
            Self::Held => 0,
            Self::Violated => 1,
            Self::Undecided => 2,
            Self::NotValid | Self::Unknown => crate::exit::NOT_VALID,
            Self::NothingToCheck => 4,
        }
    }

    /// The word of `verdict.json`.
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }
}

/// The verdict on a claim.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClaimVerdict {
    /// The claim; another version may know others.
    #[schemars(with = "Claim")]
    pub claim: String,
    /// Held, undecided or violated.
    #[schemars(with = "String")]
    pub verdict: Verdict,
    /// What the trial expects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<Expected>,
    /// Whether the verdict is as expected; true if nothing is expected.
    #[serde(default = "yes")]
    pub as_expected: bool,
    /// Why it is undecided, or what else it leaves open if it is violated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The findings that refute it.
    #[serde(default)]
    pub findings: Vec<String>,
}

impl ClaimVerdict {
    /// One without a reason and without findings.
    pub(super) fn new(claim: &str, verdict: Verdict, expected: Option<Expected>) -> Self {
        Self {
            claim: claim.to_owned(),
            verdict,
            expected,
            as_expected: expected.is_none_or(|expected| expected.met_by(verdict)),
            why: None,
            findings: Vec::new(),
        }
    }
}

fn yes() -> bool {
    true
}

/// One contradiction and its proof.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Finding {
    /// `F1`, `F2` …
    pub id: String,
    /// The claim that it refutes.
    #[schemars(with = "Claim")]
    pub claim: String,
    /// The usual name of such a contradiction.
    pub anomaly: String,
    /// The object, where there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The entries of the history that prove it, by index.
    pub ops: Vec<usize>,
    /// One sentence for each step.
    pub argument: Vec<String>,
    /// The cycle, where operations depend on each other in one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<EdgeSchema>")]
    pub cycle: Vec<Dependency>,
}

/// Why one operation must have come before another.
#[derive(JsonSchema)]
#[schemars(rename = "Edge")]
#[expect(
    dead_code,
    reason = "only the schema of `Dependency`, whose crate has none"
)]
struct EdgeSchema {
    /// The index of the earlier operation's invocation.
    from: usize,
    /// That of the later operation.
    to: usize,
    /// The kind of dependency, such as `wr`, `ww`, `rw` or `so`.
    kind: String,
    /// In a sentence.
    why: String,
}

/// A fault or a remedy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct FaultRecord {
    /// Its name, such as `partition` or `heal`; `schism list faults` has all.
    pub fault: String,
    /// When it was ordered, in milliseconds since the run began.
    pub begun_ms: u64,
    /// When it was done and proven; none if it never was, or if there was no node that it could hit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub done_ms: Option<u64>,
    /// What exactly was done, and the proof.
    pub done: Value,
}

impl FaultRecord {
    /// What `done` says.
    pub(crate) fn record(&self) -> Record {
        Record::of(&self.done)
    }

    /// Whether there was no node that it could hit.
    pub(crate) fn had_no_target(&self) -> bool {
        self.record().no_target.is_some()
    }

    /// One of the numbers that `checkers::faults` names.
    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.done.get(name)?.as_u64()
    }

    /// The nodes that it hit, if it names any.
    pub(crate) fn nodes(&self) -> Vec<&str> {
        let nodes = self.done.get("nodes").unwrap_or(&self.done).as_array();
        nodes
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .collect()
    }
}

/// Whether the nodes became equal after all faults were healed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Recovery {
    /// Whether they did, within the time that the trial gives them; none if that was not checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub equal: Option<bool>,
    /// The status of each node at the end.
    pub nodes: BTreeMap<String, Value>,
}

impl Recovery {
    /// The nodes that did not become equal, in words.
    pub(crate) fn unequal(&self) -> Option<Vec<(&str, &Value)>> {
        // The status of a reference node has its role, too.
        let states = self
            .nodes
            .iter()
            .map(|(node, state)| (node.as_str(), state.get("state").unwrap_or(state)));
        (self.equal == Some(false)).then(|| states.collect())
    }
}

/// How operations ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Outcomes {
    /// They happened.
    pub ok: u64,
    /// They did not happen.
    pub fail: u64,
    /// Their outcome is unknown.
    pub info: u64,
    /// The errors of those that failed or are unknown, by kind: the text before the first colon.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub errors: BTreeMap<String, u64>,
}

impl Outcomes {
    /// How many succeeded, failed, and have an unknown outcome.
    pub(crate) fn counts(&self) -> [u64; 3] {
        [self.ok, self.fail, self.info]
    }
}

impl RunVerdict {
    /// Reads a `verdict.json`, also one of another version.
    pub(crate) fn read(text: &[u8]) -> Result<Self, String> {
        if let Some(verdict) = Self::read_exactly(text) {
            return Ok(verdict);
        }
        let fields: Value = serde_json::from_slice(text).map_err(|error| error.to_string())?;
        let Value::Object(fields) = fields else {
            return Err("it is not a JSON object".to_owned());
        };
        let is_understood =
            |name: &str, value: &Value| settings::of_data::<Self>(json!({ name: value })).is_ok();
        let (mut known, mut unclear) = (Map::new(), Vec::new());
        for (name, mut value) in fields {
            if let Value::Array(entries) = &mut value {
                let all = entries.len();
                entries.retain(|entry| is_understood(&name, &json!([entry])));
                if entries.len() < all {
                    let lost = all - entries.len();
                    unclear.push(format!("{lost} of its {name} are not understood"));
                }
            } else if !is_understood(&name, &value) {
                unclear.push(format!("its {name} is not understood"));
                continue;
            }
            known.insert(name, value);
        }
        let verdict = settings::of_data::<Self>(known.into());
        let mut verdict = verdict.map_err(|error| error.to_string())?;
        if verdict.schema != SCHEMA {
            let schema = &verdict.schema;
            unclear.insert(0, format!(
                "its schema is {schema}, and this program knows {SCHEMA}: shown as far as understood"
            ));
        }
        verdict.unclear = unclear;
        Ok(verdict)
    }

    /// Reads a `verdict.json` of this version; none if it is anything else.
    pub(crate) fn read_exactly(text: &[u8]) -> Option<Self> {
        let verdict = settings::read_json::<Self>(text).ok();
        let mut verdict = verdict.filter(|verdict| verdict.schema == SCHEMA)?;
        // 0.3.0 stored exit code 0 for every such run.
        if verdict.exposure().unpromised.is_some() {
            verdict.exit_code = verdict.code();
        }
        Some(verdict)
    }

    /// The nodes by role and shard, each group with its title; nothing for one replication group.
    pub(crate) fn groups(&self) -> Vec<(String, Vec<String>)> {
        let layout = self.section::<Layout>();
        layout.map(|layout| layout.titled()).unwrap_or_default()
    }

    /// Whether its campaign has a result for it. A run that `--time` has ended is undecided, and is not missing.
    pub(crate) fn has_ended(&self) -> bool {
        let is_late = |why: &String| why.starts_with(crate::trial::evidence::OUT_OF_TIME);
        !self.cut_short || self.why.as_ref().is_some_and(is_late)
    }

    /// Whether every claim came out as the trial expects; if it expects nothing, whether all held.
    pub(crate) fn as_expected(&self) -> bool {
        self.code() == 0
    }

    /// The exit code of the run, if no flag has a say.
    pub(crate) fn code(&self) -> u8 {
        self.decide(&decision::Terms::default()).code()
    }

    /// Whether there is a claim with a verdict, and everything was understood.
    pub(crate) fn is_judged(&self) -> bool {
        let judged = [Status::Held, Status::Violated, Status::Undecided];
        judged.contains(&self.status) && !self.claims.is_empty() && self.unclear.is_empty()
    }

    /// Whether something was judged, and the replicas are equal or need not be.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        // Verdicts of earlier releases do not say whether they may differ: any violation allowed it.
        let may_differ = self.evidence().may_differ.unwrap_or(self.refutes());
        self.is_judged() && (may_differ || self.recovery.equal != Some(false))
    }

    /// The replicas that differ in the end, in words.
    pub(crate) fn differing(&self) -> Option<String> {
        self.evidence().differ
    }

    /// The nodes that did not recover, and a second leader, in words.
    pub(crate) fn unrecovered(&self) -> Option<String> {
        self.evidence().unrecovered
    }

    /// Whether it is of a run whose trial has no fault.
    pub(crate) fn is_without_faults(&self) -> bool {
        self.evidence().without_faults == Some(true)
    }

    /// Whether it is undecided because its operations timed out before any fault.
    pub(crate) fn was_too_slow(&self) -> bool {
        self.evidence().too_slow
    }

    /// Whether a claim is violated.
    pub(crate) fn refutes(&self) -> bool {
        self.count(Verdict::Violated) > 0
    }

    /// How many claims have this verdict.
    pub(crate) fn count(&self, verdict: Verdict) -> usize {
        let same = |claim: &&ClaimVerdict| claim.verdict == verdict;
        self.claims.iter().filter(same).count()
    }

    /// Whether the trial expects something of a claim. To excuse a crash excuses nothing else.
    pub(crate) fn has_expectations(&self) -> bool {
        let expects = |claim: &ClaimVerdict| match claim.expected {
            Some(Expected::Any) => !Claim::is_of_every_run(&claim.claim),
            expected => expected.is_some(),
        };
        self.claims.iter().any(expects)
    }

    /// Whether `sim` of an earlier release kept this run, and wrote `any` for every claim because
    /// the trial expected nothing.
    pub(crate) fn has_inserted_any(&self) -> bool {
        self.claim(Claim::NO_CRASH).is_none()
            && self
                .reproduce
                .get(1)
                .is_some_and(|again| again.starts_with("schism sim "))
            && self
                .claims
                .iter()
                .all(|claim| claim.expected == Some(Expected::Any))
    }

    /// The verdict on a claim, if it was judged.
    #[must_use]
    pub fn claim(&self, claim: Claim) -> Option<&ClaimVerdict> {
        self.claims.iter().find(|of| of.claim == claim)
    }

    /// The same without its details.
    pub(crate) fn verdict_on(&self, claim: Claim) -> Option<Verdict> {
        self.claim(claim).map(|of| of.verdict)
    }

    pub(crate) fn violated(&self) -> impl Iterator<Item = &ClaimVerdict> {
        (self.claims.iter()).filter(|claim| claim.verdict == Verdict::Violated)
    }

    /// The name of the run among those of its mode.
    pub(crate) fn short_name(&self) -> &str {
        self.label.as_ref().map_or(&self.name, |label| &label.fault)
    }

    /// A finding by its id; the case of letters does not matter.
    pub(crate) fn finding(&self, id: &str) -> Option<&Finding> {
        (self.findings.iter()).find(|finding| finding.id.eq_ignore_ascii_case(id))
    }

    /// The first finding against a claim.
    #[must_use]
    pub fn first_finding(&self, claim: &ClaimVerdict) -> Option<&Finding> {
        // A campaign's row may have kept another one of that kind.
        self.finding(claim.findings.first()?)
            .or_else(|| self.findings.iter().find(|one| one.claim == claim.claim))
    }

    /// How many operations of clients there were.
    pub fn operations(&self) -> i64 {
        let all = self.coverage.values().flat_map(Outcomes::counts);
        i64::try_from(all.sum::<u64>()).unwrap_or(i64::MAX)
    }

    /// A figure of a checker, if it is there and a number.
    #[must_use]
    pub fn figure(&self, checker: &str, name: &str) -> Option<i64> {
        self.figures.get(checker)?.get(name)?.as_i64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_of_another_version_is_read_as_far_as_possible() {
        let text = br#"{"schema": "schism.verdict/7", "name": "n", "status": "odd", "seed": "x",
            "claims": [{"claim": "new", "verdict": "violated", "findings": ["F1"]}, 3],
            "findings": [{"id": "F1", "anomaly": "G-single", "ops": [1, 2], "extra": 1}],
            "figures": {"new": {"x": 4}}, "weather": "wet"}"#;
        let verdict = RunVerdict::read(text).expect("it is an object");
        assert_eq!(
            (verdict.name.as_str(), verdict.status),
            ("n", Status::Unknown)
        );
        assert_eq!(verdict.claims[0].claim, "new");
        assert_eq!(
            verdict
                .first_finding(&verdict.claims[0])
                .map(|f| f.ops.len()),
            Some(2)
        );
        assert_eq!(verdict.figure("new", "x"), Some(4));
        let unclear = verdict.unclear.join("\n");
        for part in [
            "schism.verdict/7",
            "1 of its claims are not",
            "its seed is not understood",
        ] {
            assert!(unclear.contains(part), "{part}: {unclear}");
        }
        assert!(RunVerdict::read(b"[1]").is_err() && RunVerdict::read(b"{\"schema\"").is_err());
    }
}
