//! The part of a verdict that a campaign keeps in memory for each of its runs.

use serde_json::Value;

use super::outcome::Outcome;
use super::sections::{COPIED, Summary};
use super::{Environment, Finding, Recovery, RunVerdict};
use crate::report::metric::{Metric, UNRECOVERED};
use crate::report::{bugs, losses};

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

impl RunVerdict {
    /// What the tables of a campaign need of the verdict. Of the findings of a kind only the one
    /// stays that is complete first, without its proof.
    pub(crate) fn row(mut self) -> Self {
        let has_outcome =
            self.section::<Outcome>().is_some() || self.exposure().unpromised.is_some();
        let outcome = has_outcome.then(|| self.outcome());
        if self.is_unreadable::<Outcome>() {
            self.unclear
                .push("its outcome is not understood".to_owned());
        }
        let mut bugs = self.section::<bugs::Bugs>();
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
        let (summary, losses) = (self.section::<Summary>(), losses::Losses::of(&self));
        let mut kept = ROW_METRICS.map(Metric::path).to_vec();
        kept.extend((self.figure(UNRECOVERED.0, UNRECOVERED.1)).map(|_| UNRECOVERED));
        self.figures.retain(|checker, figures| {
            if COPIED.contains(&checker.as_str()) {
                return true;
            }
            if let Value::Object(figures) = figures {
                figures.retain(|name, _| kept.contains(&(checker, name)));
            }
            kept.iter().any(|(other, _)| other == checker)
        });
        self.add_section(outcome);
        self.add_section(bugs);
        self.add_section(losses);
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
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::report::verdict::Status;
    use crate::trial::Scenario;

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
}
