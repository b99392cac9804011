//! Makes the verdict of a run from its history, the reports of the checkers and its evidence.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::faults::{events_of, is_remark};
use checkers::history::{Kind, Op};
use checkers::lattice::Standing;
use checkers::{Anomaly, Report, Verdict};
use serde_json::Value;

use super::outcome::{self, Outcome};
use super::sections::Summary;
use super::{
    ClaimVerdict, Environment, FaultRecord, Finding, Outcomes, Recovery, RunVerdict, SCHEMA,
    Status, excuses,
};
use crate::report::{
    assertions, assumed, checklist, crashes, drill, luck, remedy, sides, unsynced,
};
use crate::systems::layout::Layout;
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::trial::evidence::{Doubt, Evidence, Severity};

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

impl RunVerdict {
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
            verdict.add_section(drill::figures(calls));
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
            luck::Luck::weigh(plan, calls, &mut verdict);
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
        verdict.add_section(compares.then(|| sides::Sides::of_run(plan, calls, &verdict.faults)));
        verdict.add_section(assumed::Assumed::of(plan));
        verdict.add_section(unsynced::Unsynced::of(calls, &verdict));
        verdict.add_section(remedy::Remedy::of(plan, calls, &verdict));
        verdict.add_section(
            plan.system
                .described()
                .and_then(|_| assertions::Reached::of(calls)),
        );
        verdict.add_section(evidence.situations);
        verdict.add_section(checklist::Aims::of(plan, &verdict));
        verdict.add_section(crashes::Exposure::of(plan, calls, &verdict));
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
            verdict.note_bugs(calls, &Default::default());
        }
        verdict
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

    /// Withdraws verdicts that the run does not support. A violation is a proof, and stays.
    pub(super) fn limit(&mut self, doubts: &[Doubt]) {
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

    fn add_claim(&mut self, plan: &Scenario, claim: Claim, report: &Report) {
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
            why: report.why.clone(),
            findings: ids,
            ..ClaimVerdict::new(&claim.to_string(), report.verdict, plan.expected(claim))
        });
    }
}

/// A proof that rests on a *fail* is only as true as the client's reading of the error.
pub(in crate::report) fn refusals(finding: &Finding, calls: &Calls) -> Vec<String> {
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
}
