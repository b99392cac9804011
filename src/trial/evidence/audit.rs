//! Judges what the audit saw beyond the final reads that checkers know.

use std::fmt;

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos, Op, Value};
use checkers::{Anomaly, Report};
use serde::{Deserialize, Serialize};

use super::snapshots::{Held, Writes};
use super::{EVIDENCE, Observed};
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// How many lost appends get a finding.
const MOST_FINDINGS: usize = 10;

/// Work that was not done when the audit ended, so that the final reads cannot accuse the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Pending {
    /// The replicas were still catching up.
    Replication,
    /// The step `settled` failed, and no read had ever shown the missing writes.
    Effects,
}

/// Two replicas that differ by the step `state`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Divergence {
    pub states: [(String, String); 2],
    /// None if they differ at one log position.
    pub unchanged_ms: Option<u64>,
}

impl Divergence {
    pub(crate) fn evidence(&self) -> impl Iterator<Item = String> {
        self.states
            .iter()
            .map(|(node, state)| format!("the state of {node} is “{state}”"))
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [(one, _), (other, _)] = &self.states;
        match self.unchanged_ms {
            Some(ms) => write!(
                f,
                "{one} and {other} differ by the step state, and made no progress for {} s",
                ms / 1000
            ),
            None => write!(
                f,
                "{one} and {other} held different data at the same log position"
            ),
        }
    }
}

/// An action that kept failing on the healed cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FailingAction {
    pub name: String,
    pub error: String,
    /// Earlier in the run.
    pub successes: usize,
}

impl FailingAction {
    /// Whether the run has shown that it works, and more than once.
    pub(super) fn is_proven(&self) -> bool {
        self.successes > 1
    }
}

impl fmt::Display for FailingAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the action {} keeps failing on the healed cluster ({})",
            self.name, self.error
        )
    }
}

/// The violations that the audit and the crash scheduler have proven themselves.
pub(super) fn violations(
    plan: &Scenario,
    calls: &Calls,
    observed: &Observed,
) -> Vec<(Claim, Anomaly)> {
    let evidence = calls.nemesis().iter().rfind(|op| op.f == EVIDENCE);
    let anomaly = |name: &str, key: &str, because| Anomaly {
        name: name.to_owned(),
        key: Some(Value::str(key)),
        ops: Vec::from_iter(evidence.map(|op| op.index)),
        because,
        cycle: Vec::new(),
    };
    let mut all = Vec::new();
    let divergence = (observed.settling.as_ref())
        .and_then(|end| end.divergence.clone())
        .or_else(|| {
            Some(Divergence {
                states: observed.seen.operations()?.conflict.clone()?,
                unchanged_ms: None,
            })
        });
    if let Some(found) = divergence.filter(|_| !plan.may_differ()) {
        let name = found
            .unchanged_ms
            .map_or("version-conflict", |_| "divergence");
        all.push((
            Claim::CONVERGENCE,
            anomaly(
                name,
                "state",
                found.evidence().chain([format!("{found}.")]).collect(),
            ),
        ));
    }
    let action = observed.writes.as_ref().and_then(|all| all.action.as_ref());
    if let Some(FailingAction {
        name,
        error,
        successes,
    }) = action.filter(|action| action.is_proven())
    {
        let conclusion = format!(
            "The action {name} succeeded {successes} times, and then never again on the healed cluster."
        );
        all.push((
            Claim::PROCEDURES,
            anomaly("broken-action", name, vec![error.clone(), conclusion]),
        ));
    }
    if let Some(stall) = (observed.seen.at_points.as_ref()).and_then(|tally| tally.stall.as_ref()) {
        let tried = (stall.errors.iter())
            .map(|(node, error)| format!("A fresh client tried {node} ({error})."));
        let conclusion = format!(
            "{} was partitioned, and the connected majority took no write for {} s.",
            stall.partitioned,
            stall.ms / 1000
        );
        all.push((
            Claim::FAILS_OVER,
            anomaly(
                "no-failover",
                &stall.partitioned,
                tried.chain([conclusion]).collect(),
            ),
        ));
    }
    all
}

/// The event with which the final reads began.
pub(super) fn final_phase(calls: &Calls) -> Option<&Op> {
    calls
        .nemesis()
        .iter()
        .find(|op| op.f == "phase" && op.value.as_str() == Some("final"))
}

/// The claim `no-lost-writes` for transactions. No isolation level below strict serializability forbids a lost commit.
pub(super) fn lost_appends(calls: &Calls, events: &[Op]) -> Report {
    let begun = final_phase(calls).map_or(usize::MAX, |phase| phase.index);
    let (load, reads) = events.split_at(events.partition_point(|op| op.index < begun));
    let (mut writes, held) = (Writes::default(), Held::of(reads));
    load.iter().for_each(|op| writes.take(op));
    let acknowledged = writes.count_before(Nanos::MAX);
    let lacked = |(key, value): &&(Value, Value)| {
        held.has_key(key) && !held.has(&(key.clone(), value.clone()))
    };
    let lost = Vec::from_iter(
        writes
            .acknowledged_before(Nanos::MAX)
            .filter_map(|write| Some((write, write.parts.iter().find(lacked)?))),
    );
    let anomalies = lost.iter().take(MOST_FINDINGS).map(|(write, (key, value))| {
        let read = reads.iter().rfind(|op| op.kind == Kind::Invoke && super::snapshots::reads_list(op, key));
        Anomaly {
            name: "lost-write".to_owned(),
            key: Some(key.clone()),
            ops: Vec::from_iter([write.index].into_iter().chain(read.map(|op| op.index))),
            because: vec![format!("A committed transaction appended {value} to {key}, and the final read of {key} lacks it.")],
            cycle: Vec::new(),
        }
    });
    let doubt = match acknowledged {
        0 => Some("no transaction committed an append"),
        _ => (!writes.are_read(&held)).then_some("needs a final read of every list"),
    };
    let mut report = super::own::report(
        Claim::NO_LOST_WRITES,
        anomalies.collect(),
        doubt.map(str::to_owned),
    );
    report.figure("acknowledged", acknowledged);
    report.figure("lost", lost.len());
    report
}
