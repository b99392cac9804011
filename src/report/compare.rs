//! Two runs side by side: verdicts, findings by fingerprint, figures, settings.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Verdict;
use serde_json::Value;

use super::document::{Document, Table};
use super::recorded::Recorded;
use super::table::thousands;
use super::words::{micros, permille, spaced};

/// The differences between two runs, as rows of tables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    /// The claim, its verdict before, its verdict now.
    pub claims: Vec<Vec<String>>,
    /// `new`, `resolved` or `ongoing`; the finding; how many there were and are; the fingerprint.
    pub findings: Vec<Vec<String>>,
    /// The figure, before, now, the change; the largest change first.
    pub figures: Vec<Vec<String>>,
    /// The setting, before, now.
    pub settings: Vec<Vec<String>>,
}

/// The states of findings, in the order of the table.
pub const STATES: [&str; 3] = ["new", "resolved", "ongoing"];

/// Figures about latency and availability; all others are left out.
const COMPARED: [&str; 2] = ["writable", "_us"];

/// Compares the directories of two runs.
#[must_use]
pub fn compare(before: &Recorded, now: &Recorded) -> Difference {
    let mut claims = rows(&verdicts(before), &verdicts(now));
    claims.sort();
    let mut settings = rows(&settings(before), &settings(now));
    settings.retain(|row| row[1] != row[2]);
    Difference {
        claims,
        findings: findings(before, now),
        figures: changes(&figures(before), &figures(now)),
        settings,
    }
}

/// A row for each name, with a dash where there is no value.
fn rows(before: &BTreeMap<String, String>, now: &BTreeMap<String, String>) -> Vec<Vec<String>> {
    let names: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
    let row = |name: &String| {
        let [before, now] = [before, now].map(|of| of.get(name).map_or("–", String::as_str));
        vec![name.clone(), before.to_owned(), now.to_owned()]
    };
    names.into_iter().map(row).collect()
}

fn verdicts(run: &Recorded) -> BTreeMap<String, String> {
    let claims = run.verdict.claims.iter();
    let verdicts = claims.map(|claim| {
        let verdict = match claim.verdict {
            Verdict::Held => "held",
            Verdict::Violated => "violated",
            Verdict::Undecided => "undecided",
        };
        (claim.claim.clone(), verdict.to_owned())
    });
    verdicts.collect()
}

fn findings(before: &Recorded, now: &Recorded) -> Vec<Vec<String>> {
    let [was, is] = [before, now].map(|run| {
        BTreeMap::from_iter(
            run.verdict
                .bugs()
                .into_iter()
                .map(|bug| (bug.fingerprint.clone(), bug)),
        )
    });
    let prints: BTreeSet<&String> = was.keys().chain(is.keys()).collect();
    let rows = prints.into_iter().filter_map(|print| {
        let (state, bug, count) = match (was.get(print), is.get(print)) {
            (None, Some(now)) => (0, now, now.findings.len().to_string()),
            (Some(was), None) => (1, was, format!("was {}", was.findings.len())),
            (Some(was), Some(now)) => (
                2,
                now,
                format!("{} (was {})", now.findings.len(), was.findings.len()),
            ),
            (None, None) => return None,
        };
        let what = format!("{}  {}", bug.findings.first()?, bug.name());
        Some((state, what, count, print.clone()))
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort();
    rows.into_iter()
        .map(|(state, what, count, print)| vec![STATES[state].to_owned(), what, count, print])
        .collect()
}

/// By name: the figures about latency and availability, of the whole run and of its parts.
fn figures(run: &Recorded) -> BTreeMap<String, i64> {
    let mut figures = BTreeMap::new();
    let availability = run.verdict.figures.get("availability");
    let availability = availability.and_then(Value::as_object);
    for (name, value) in availability.into_iter().flatten() {
        if let Some(value) = value.as_i64()
            && COMPARED.iter().any(|part| name.contains(part))
        {
            figures.insert(name.clone(), value);
        }
        let parts = value.as_object().filter(|_| name == "parts");
        for (part, of) in parts.into_iter().flatten() {
            for (name, value) in of.as_object().into_iter().flatten() {
                let value = value.as_i64();
                figures.extend(value.map(|value| (format!("{part}: {name}"), value)));
            }
        }
    }
    figures
}

/// A row for each figure that changed, the largest change first.
fn changes(before: &BTreeMap<String, i64>, now: &BTreeMap<String, i64>) -> Vec<Vec<String>> {
    let both = now.iter().filter_map(|(name, now)| {
        let before = before.get(name).filter(|before| *before != now)?;
        let change = (now - before) as f64 / before.abs().max(1) as f64;
        Some((name, *before, *now, change))
    });
    let mut both: Vec<_> = both.collect();
    both.sort_by(|one, other| other.3.abs().total_cmp(&one.3.abs()));
    let row = |(name, before, now, change): (&String, i64, i64, f64)| {
        let (name, written): (_, fn(i64) -> String) = match name.rsplit_once('_') {
            Some((name, "us")) => (name, micros),
            Some((name, "permille")) => (name, permille),
            _ => (name.as_str(), thousands),
        };
        let change = format!("{:+.0} %", change * 100.0);
        vec![spaced(name), written(before), written(now), change]
    };
    both.into_iter().map(row).collect()
}

/// The settings of the trial, with the names of their tables.
fn settings(run: &Recorded) -> BTreeMap<String, String> {
    fn add(prefix: &str, table: &toml::Table, settings: &mut BTreeMap<String, String>) {
        for (name, value) in table {
            match value {
                toml::Value::Table(table) => add(&format!("{prefix}{name}."), table, settings),
                value => drop(settings.insert(format!("{prefix}{name}"), value.to_string())),
            }
        }
    }
    let mut settings = BTreeMap::new();
    if let Some(plan) = &run.plan {
        add("", plan, &mut settings);
    }
    settings
}

impl Difference {
    /// The differences as a report, with so many figures; the names are those of the runs.
    #[must_use]
    pub fn document(&self, before: &str, now: &str, figures: usize) -> Document {
        let mut introduction = vec![format!("Before: {before}"), format!("Now: {now}")];
        if self.settings.iter().any(|row| row[0] == "seed") {
            let note = "Their seeds differ, so they had different operations and faults.";
            introduction.push(note.into());
        }
        let figures = &self.figures[..self.figures.len().min(figures)];
        let more = self.figures.len() - figures.len();
        let more = (more > 0).then(|| format!("{more} figures changed less; --all shows them."));
        let table = |title, head: &[&'static str], rows: &[Vec<String>]| Table {
            title,
            head: head.to_vec(),
            rows: rows.to_vec(),
        };
        Document {
            title: "What changed".into(),
            introduction,
            tables: vec![
                table("Claims", &["claim", "before", "now"], &self.claims),
                table(
                    "Findings",
                    &["state", "finding", "count", "fingerprint"],
                    &self.findings,
                ),
                table(
                    "Latency and availability that differ",
                    &["figure", "before", "now", "change"],
                    figures,
                ),
                table(
                    "Settings that differ",
                    &["setting", "before", "now"],
                    &self.settings,
                ),
            ],
            notes: more.into_iter().collect(),
        }
    }
}
