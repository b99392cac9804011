//! `verdict.json`: everything that a run found out, as one value with a versioned schema.
//!
//! It is read leniently, as another version of schism may have written it: unknown fields are
//! ignored, missing ones have their default, and `unclear` names what could not be understood.

pub(crate) mod decision;
pub(crate) mod excuses;
pub(crate) mod outcome;
mod sections;
pub(crate) mod word;

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::faults::{events_of, is_remark};
use checkers::history::{Kind, Op};
use checkers::lattice::Standing;
use checkers::{Anomaly, Dependency, Report, Verdict};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use self::outcome::Outcome;
use self::sections::Summary;
use super::metric::{Metric, UNRECOVERED};
use crate::hosts::facts::HostFacts;
use crate::nemesis::scheduler::record::Record;
use crate::settings;
use crate::systems::Promise;
use crate::systems::layout::Layout;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::{Doubt, Evidence, Severity};
use crate::trial::{Label, Scenario};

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
    #[serde(skip_serializing_if = "is_false")]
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

impl Environment {
    fn of(plan: &Scenario) -> Self {
        let word = |definite| if definite { "fail" } else { "info" };
        let described = plan.system.described();
        let declared = described
            .iter()
            .flat_map(|system| system.refusals.iter().flatten());
        let errors = plan
            .system
            .kind()
            .errors()
            .into_iter()
            .chain(declared.map(|refusal| (refusal.error.0.to_string(), true)));
        Self {
            system: plan.system.name().into(),
            mode: described.and_then(|system| system.mode()),
            promise: described.and_then(|system| system.promise()),
            configuration: plan.system.configuration(),
            errors: errors
                .map(|(error, definite)| (error, word(definite).into()))
                .collect(),
            ..Self::default()
        }
    }
}

/// The result of a run as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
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
            Self::NotValid | Self::Unknown => 3,
            Self::NothingToCheck => 4,
        }
    }

    /// The word of `verdict.json`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Violated => "violated",
            Self::Undecided => "undecided",
            Self::NotValid => "not-valid",
            Self::NothingToCheck => "nothing-to-check",
            Self::Unknown => "unknown",
        }
    }

    /// Sign and word for a reader.
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Held => "✓ HELD",
            Self::Violated => "✗ VIOLATED",
            Self::Undecided => "? UNDECIDED",
            Self::NotValid => "! NOT VALID",
            Self::NothingToCheck => "! NOTHING TO CHECK",
            Self::Unknown => "! NO VERDICT",
        }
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

fn yes() -> bool {
    true
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde asks for a reference"
)]
fn is_false(value: &bool) -> bool {
    !value
}

/// The metrics of a run that a campaign keeps.
const ROW_METRICS: [Metric; 11] = [
    Metric::ReadP50Us,
    Metric::WritesOk,
    Metric::Acknowledged,
    Metric::Lost,
    Metric::ReadsJudged,
    Metric::StaleReads,
    Metric::BehindMaxUs,
    Metric::WriteP50Us,
    Metric::WriteP99Us,
    Metric::ReadP99Us,
    Metric::WritablePermille,
];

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

    /// The verdict on a history, from the reports of the checkers. Only here a claim becomes held.
    pub(crate) fn new(
        plan: &Scenario,
        calls: &Calls,
        reports: &[Report],
        recovery: Recovery,
        evidence: Evidence,
    ) -> Self {
        let mut verdict = Self::unjudged(plan, Status::Unknown, None, recovery);
        verdict.faults = faults(calls.nemesis());
        verdict.coverage = coverage(calls);
        verdict.notes.extend(standstill(calls.nemesis()));
        let mut claims: Vec<(Claim, &Report)> = reports
            .iter()
            .filter_map(|report| Some((Claim::of_checker(&report.checker)?, report)))
            .collect();
        let place = |claim: Claim| Claim::all().position(|c| c.checker() == claim.checker());
        claims.sort_by_key(|(claim, _)| (place(*claim), *claim));
        for (claim, report) in claims {
            verdict.add_claim(plan, claim, report);
        }
        verdict
            .findings
            .iter_mut()
            .for_each(|finding| name_refusals(finding, calls));
        verdict.standing = Standing::of(reports);
        for report in reports {
            let figures = serde_json::to_value(&report.figures);
            let figures = figures.expect("figures have a form in JSON");
            verdict.figures.insert(report.checker.clone(), figures);
        }
        if plan.policy().measures_failover && plan.is_attached() {
            verdict.add_section(super::drill::figures(calls));
        }
        let some_ok = verdict.coverage.values().any(|outcomes| outcomes.ok > 0);
        verdict.status = match verdict.claims.iter().map(|claim| claim.verdict).max() {
            Some(Verdict::Held) if some_ok => Status::Held,
            Some(Verdict::Undecided) if some_ok => Status::Undecided,
            Some(Verdict::Violated) => Status::Violated,
            _ => Status::NothingToCheck,
        };
        verdict.limit(&evidence.doubts);
        if evidence.has_failed_over {
            super::luck::Luck::weigh(plan, calls, &mut verdict);
        }
        if evidence.differ.is_some() {
            verdict.recovery.equal = Some(false);
        }
        verdict.add_section(Summary::of(&evidence));
        verdict.notes.extend(evidence.notes);
        let layout = evidence.layout.map(|layout| Layout {
            keys: BTreeMap::new(),
            ..layout
        });
        verdict.add_section(layout);
        let compares = plan.purpose == crate::trial::scenario::Purpose::Comparison;
        verdict.add_section(compares.then(|| super::sides::Sides::of(calls, &verdict.faults)));
        verdict.add_section(super::assumed::Assumed::of(plan));
        verdict.add_section(super::unsynced::Unsynced::of(calls, &verdict));
        verdict.add_section(super::remedy::Remedy::of(plan, calls, &verdict));
        verdict.add_section(
            plan.system
                .described()
                .and_then(|_| super::assertions::Reached::of(calls)),
        );
        verdict.add_section(evidence.situations);
        verdict.add_section(super::checklist::Aims::of(plan, &verdict));
        verdict.add_section(super::crashes::Exposure::of(plan, calls, &verdict));
        if plan.system.described().is_some() || evidence.gap.is_some() {
            verdict.add_section(Some(Outcome {
                symptoms: excuses::symptoms(plan, calls, &verdict, evidence.suspicions),
                gap: evidence.gap,
                proven: outcome::before_failure(plan, calls, &verdict),
                ..Outcome::default()
            }));
        }
        verdict.exit_code = verdict.code();
        // Simulations of the reference nodes run by the thousand, so theirs are sorted only when a run is read.
        if plan.system.described().is_some() {
            verdict.note_bugs(calls);
        }
        verdict
    }

    /// The nodes by role and shard, each group with its title; nothing for one replication group.
    pub(crate) fn groups(&self) -> Vec<(String, Vec<String>)> {
        let layout = self.section::<Layout>();
        layout.map(|layout| layout.titled()).unwrap_or_default()
    }

    /// The verdict on a run on which no claim can be judged.
    pub(crate) fn unjudged(
        plan: &Scenario,
        status: Status,
        why: Option<String>,
        recovery: Recovery,
    ) -> Self {
        Self {
            schema: SCHEMA.into(),
            name: plan.name.clone(),
            label: plan.label.clone(),
            seed: plan.seed,
            status,
            exit_code: status.exit_code(),
            why,
            recovery,
            environment: Environment::of(plan),
            ..Self::default()
        }
    }

    /// What stands in the place of a verdict until there is one. If memory ends while a run is judged, its
    /// history can be judged again, with what only the run could see of its nodes.
    pub(crate) fn unfinished(plan: &Scenario, recovery: Recovery) -> Self {
        let why = Some("it was ended before it had a result".to_owned());
        Self {
            cut_short: true,
            ..Self::unjudged(plan, Status::NotValid, why, recovery)
        }
    }

    /// Whether its campaign has a result for it. A run that `--time` has ended is undecided, and is not missing.
    pub(crate) fn has_ended(&self) -> bool {
        let is_late = |why: &String| why.starts_with(crate::trial::evidence::OUT_OF_TIME);
        !self.cut_short || self.why.as_ref().is_some_and(is_late)
    }

    /// Notes why the load was ended early, if a contradiction ended it. Such a run need not have
    /// seen its faults, so it proves nothing unless the checkers find a contradiction as well.
    pub(crate) fn note_stopped(&mut self, stopped: Option<String>) {
        let Some(why) = stopped else {
            return;
        };
        if self.status == Status::Violated {
            self.why = Some(why);
        } else if self.status != Status::NotValid {
            self.status = Status::NotValid;
            self.exit_code = self.status.exit_code();
            self.why = Some(format!(
                "{why}; the checkers do not find that, which is a fault of schism: please report it"
            ));
        }
    }

    /// What the tables of a campaign need of the verdict. Of the findings of a kind only the one
    /// stays that is complete first, without its proof.
    pub(crate) fn row(mut self) -> Self {
        let has_outcome =
            self.section::<Outcome>().is_some() || self.exposure().unpromised.is_some();
        let (outcome, terms) = (
            has_outcome.then(|| self.outcome()),
            self.section::<decision::Terms>(),
        );
        if self.is_unreadable::<Outcome>() {
            self.unclear
                .push("its outcome is not understood".to_owned());
        }
        let mut bugs = self.section::<super::bugs::Bugs>();
        let all = self.bugs();
        let bug_of = |finding: &Finding| {
            all.iter()
                .position(|bug| bug.findings.contains(&finding.id))
        };
        let mut findings: Vec<Finding> = Vec::new();
        for finding in std::mem::take(&mut self.findings) {
            let last: Vec<usize> = finding.ops.iter().max().copied().into_iter().collect();
            let is_same = |other: &&mut Finding| {
                (&other.claim, &other.anomaly, bug_of(other))
                    == (&finding.claim, &finding.anomaly, bug_of(&finding))
            };
            match findings.iter_mut().find(is_same) {
                Some(first) if first.ops <= last => {}
                None if finding.cause().is_some() => findings.push(finding),
                Some(first) => (first.id, first.ops) = (finding.id, last),
                None => findings.push(Finding {
                    ops: last,
                    argument: Vec::new(),
                    cycle: Vec::new(),
                    key: None,
                    ..finding
                }),
            }
        }
        let lists = self.claims.iter_mut().map(|claim| &mut claim.findings);
        let of_bugs = bugs.iter_mut().flat_map(|bugs| &mut bugs.all);
        for ids in lists.chain(of_bugs.map(|bug| &mut bug.findings)) {
            ids.retain(|id| findings.iter().any(|kept| kept.id == *id));
        }
        let (summary, situations) = (self.section::<Summary>(), self.situations());
        let exposure = self.section::<super::crashes::Exposure>();
        let losses = super::losses::Losses::of(&self);
        let assumed = self.section::<super::assumed::Assumed>();
        let remedy = self.section::<super::remedy::Remedy>();
        let luck = self.section::<super::luck::Luck>();
        let unsynced = self.section::<super::unsynced::Unsynced>();
        let causes = self.section::<super::causes::Causes>();
        let mut kept = ROW_METRICS.map(Metric::path).to_vec();
        kept.extend((self.figure(UNRECOVERED.0, UNRECOVERED.1)).map(|_| UNRECOVERED));
        let (uncaught, sides) = (self.uncaught(), self.section::<super::sides::Sides>());
        let aims = self.section::<super::checklist::Aims>();
        let reached = self.section::<super::assertions::Reached>();
        self.figures.retain(|checker, figures| {
            if let Value::Object(figures) = figures {
                figures.retain(|name, _| kept.contains(&(checker, name)));
            }
            kept.iter().any(|(other, _)| other == checker)
        });
        self.add_section(outcome);
        self.add_section(terms);
        self.add_section(bugs);
        self.add_section(uncaught);
        self.add_section(sides);
        self.add_section(aims);
        self.add_section(causes);
        self.add_section(reached);
        self.add_section(situations);
        self.add_section(exposure);
        self.add_section(losses);
        self.add_section(assumed);
        self.add_section(remedy);
        self.add_section(luck);
        self.add_section(unsynced);
        self.add_section(summary.map(|summary| Summary {
            without_faults: None,
            ..summary
        }));
        Self {
            figures: self.figures,
            findings,
            recovery: Recovery {
                equal: self.recovery.equal,
                ..Recovery::default()
            },
            environment: Environment {
                system: self.environment.system,
                version: self.environment.version,
                mode: self.environment.mode,
                began: self.environment.began,
                ..Environment::default()
            },
            schema: self.schema,
            name: self.name,
            label: self.label,
            seed: self.seed,
            status: self.status,
            exit_code: self.exit_code,
            why: self.why,
            cut_short: self.cut_short,
            claims: self.claims,
            unclear: self.unclear,
            ..Self::default()
        }
    }

    /// Withdraws verdicts that the run does not support. A violation is a proof, and stays.
    fn limit(&mut self, doubts: &[Doubt]) {
        let Some(Doubt { severity, why, .. }) = doubts.first().cloned() else {
            return;
        };
        self.cut_short = severity == Severity::CutShort;
        if severity == Severity::NotValid {
            self.status = Status::NotValid;
            // Without the expected claims, an anomaly that the system allows would look like a broken promise.
            let has_allowed = self
                .claims
                .iter()
                .any(|claim| claim.verdict == Verdict::Violated && claim.expected.is_none());
            self.claims.retain(|claim| {
                claim.verdict == Verdict::Violated || has_allowed && claim.expected.is_some()
            });
        } else if self.status == Status::Held
            || self.cut_short && self.status == Status::NothingToCheck
        {
            self.status = Status::Undecided;
        }
        for claim in &mut self.claims {
            let doubt = doubts
                .iter()
                .find(|doubt| doubt.cause.touches(&claim.claim));
            if let Some(doubt) = doubt.filter(|_| claim.verdict == Verdict::Held) {
                claim.verdict = Verdict::Undecided;
                claim.why = Some(doubt.why.clone());
                claim.as_expected = claim.expected.is_none();
            }
        }
        self.standing.stands.clear();
        self.why = Some(why);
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

    fn add_claim(&mut self, plan: &Scenario, claim: Claim, report: &Report) {
        let expected = plan.expected(claim);
        // What refutes several levels of isolation is one finding.
        let mut ids = Vec::new();
        for anomaly in &report.anomalies {
            let new = finding(self.findings.len() + 1, claim, anomaly);
            let known = self.findings.iter().find(|known| {
                !new.cycle.is_empty() && known.cycle == new.cycle && known.anomaly == new.anomaly
            });
            ids.push(known.map_or_else(|| new.id.clone(), |known| known.id.clone()));
            if known.is_none() {
                self.findings.push(new);
            }
        }
        // Reports tell the first finding, and this kind may be the only one that fails the run.
        ids.sort_by_cached_key(|id| !self.finding(id).is_some_and(Finding::is_garbage));
        self.claims.push(ClaimVerdict {
            claim: claim.to_string(),
            verdict: report.verdict,
            expected,
            as_expected: expected.is_none_or(|expected| expected.met_by(report.verdict)),
            why: report.why.clone(),
            findings: ids,
        });
    }
}

/// A proof that rests on a *fail* is only as true as the client's reading of the error.
pub(super) fn refusals(finding: &Finding, calls: &Calls) -> Vec<String> {
    let failed = calls
        .by_indices(&finding.ops)
        .into_iter()
        .filter(|call| calls.outcome[*call as usize] == Kind::Fail);
    let errors: std::collections::BTreeSet<(&str, String)> = failed
        .filter_map(|call| Some((calls.name(call), calls.ops(call).1?.error?)))
        .collect();
    Vec::from_iter(errors.into_iter().take(3).map(|(f, error)| {
        format!(
            "The client classed the error {error:?} of a {f} as fail; the proof relies on that."
        )
    }))
}

fn name_refusals(finding: &mut Finding, calls: &Calls) {
    let (sentences, at) = (
        refusals(finding, calls),
        finding.argument.len().saturating_sub(1),
    );
    finding.argument.splice(at..at, sentences);
}

fn finding(number: usize, claim: Claim, anomaly: &Anomaly) -> Finding {
    Finding {
        id: format!("F{number}"),
        claim: claim.to_string(),
        anomaly: anomaly.name.clone(),
        key: anomaly.key.as_ref().map(ToString::to_string),
        ops: anomaly.ops.clone(),
        argument: anomaly.because.clone(),
        cycle: anomaly.cycle.clone(),
    }
}

/// How many operations of each kind ended how, without the phases of the run and the faults.
pub(crate) fn coverage(calls: &Calls) -> BTreeMap<String, Outcomes> {
    let mut of: Vec<Outcomes> = vec![Outcomes::default(); calls.fs.list().len()];
    for (at, kind) in calls.outcome.iter().enumerate() {
        let outcomes = &mut of[usize::from(calls.f[at])];
        match kind {
            Kind::Ok => outcomes.ok += 1,
            Kind::Fail => outcomes.fail += 1,
            Kind::Info | Kind::Invoke => outcomes.info += 1,
        }
    }
    for (f, error) in calls.errors() {
        let kind = error.split(':').next().unwrap_or_default().to_owned();
        *of[usize::from(f)].errors.entry(kind).or_default() += 1;
    }
    let named = calls.fs.list().iter().zip(of);
    named
        .map(|(name, outcomes)| (name.to_string(), outcomes))
        .filter(|(_, outcomes)| *outcomes != Outcomes::default())
        .collect()
}

/// That schism itself stood still during the load, if it did.
fn standstill(nemesis: &[Op]) -> Option<String> {
    let late = nemesis.iter().find(|op| op.f == "late")?;
    let ms = late.value.get("by-ms")?.as_int()?;
    Some(format!(
        "schism recorded nothing for {ms} ms at one time, so some latencies are too long"
    ))
}

/// The faults and remedies in the entries of the nemesis.
pub(crate) fn faults(nemesis: &[Op]) -> Vec<FaultRecord> {
    let orders = nemesis.iter().filter(|op| !is_remark(op.f.as_str()));
    let record = |event: checkers::faults::Event<'_>| {
        let error = event.done.and_then(|op| op.error.as_deref());
        let value = serde_json::to_value(event.value).expect("values have a form in JSON");
        FaultRecord {
            fault: event.f.to_string(),
            begun_ms: event.began / 1_000_000,
            done_ms: event
                .done
                .filter(|_| !event.failed)
                .map(|op| op.time / 1_000_000),
            done: error.map_or(value, Value::from),
        }
    };
    events_of(orders).into_iter().map(record).collect()
}

/// The schema of [`RunVerdict`], in JSON.
pub(crate) fn schema() -> String {
    let settings = SchemaSettings::default().for_serialize();
    let schema = settings
        .into_generator()
        .into_root_schema_for::<RunVerdict>();
    serde_json::to_string_pretty(&schema).expect("the schema has a form in JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_was_stopped_for_nothing_is_not_held() {
        let plan = Scenario::parse("name = \"x\"\n", std::path::Path::new("x")).expect("a plan");
        let with = |status| {
            let mut verdict = RunVerdict::unjudged(&plan, status, None, Recovery::default());
            verdict.note_stopped(Some("seen".to_owned()));
            (verdict.status, verdict.exit_code, verdict.why)
        };
        let why = Some("seen".to_owned());
        assert_eq!(with(Status::Violated), (Status::Violated, 1, why));
        for status in [Status::Held, Status::Undecided] {
            let (status, code, why) = with(status);
            assert_eq!((status, code), (Status::NotValid, 3));
            assert!(why.is_some_and(|why| why.starts_with("seen; ")));
        }
    }

    #[test]
    fn a_row_names_its_anomaly_if_a_later_finding_was_complete_first() {
        let claims = json!([{"claim": "watch", "verdict": "violated", "findings": ["F1", "F2"]}]);
        let mut run: RunVerdict = serde_json::from_value(json!({"claims": claims})).unwrap();
        run.findings
            .extend([("F1", 9), ("F2", 3)].map(|(id, op)| Finding {
                id: id.into(),
                claim: "watch".into(),
                anomaly: "watch-out-of-order".into(),
                ops: vec![op],
                ..Finding::default()
            }));
        let row = run.row();
        assert_eq!(row.first_finding(&row.claims[0]).unwrap().id, "F2");
    }

    #[test]
    fn a_row_keeps_how_many_nodes_did_not_recover() {
        let plan = Scenario::parse("name = \"x\"\n", std::path::Path::new("x")).expect("a plan");
        let mut verdict = RunVerdict::unjudged(&plan, Status::Violated, None, Recovery::default());
        let figures = json!({"unrecovered_nodes": 2, "attempts": 9});
        verdict.figures.insert("recovers".to_owned(), figures);
        let kept = &verdict.row().figures["recovers"];
        assert_eq!(*kept, json!({"unrecovered_nodes": 2}));
    }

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
