//! Known findings: a file that names them by fingerprint, with an owner and a day on which the
//! entry expires.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::recorded::Recorded;
use crate::settings;
use serde::Deserialize;

/// A file of known findings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownFile {
    /// Each of them.
    #[serde(default)]
    pub known: Vec<KnownIssue>,
}

/// A known finding: it is reported and does not fail a build until it expires.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownIssue {
    /// As `schism ci` and `schism diff` print it.
    pub fingerprint: String,
    /// Who looks after it.
    pub owner: String,
    /// The last day on which it counts as known, as YYYY-MM-DD.
    #[serde(deserialize_with = "day")]
    pub expires: String,
    /// Why, or where it is discussed.
    #[serde(default)]
    pub reason: String,
}

impl KnownFile {
    /// Reads a file. Without one no finding is known.
    pub(crate) fn load(path: Option<&Path>) -> Result<Self, String> {
        let Some(path) = path else {
            return Ok(Self::default());
        };
        let text = crate::store::read_text(path)
            .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        Self::parse(&text).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// Reads the text of a file.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let file: Self = settings::read(text).map_err(|wrong| wrong.to_string())?;
        for known in &file.known {
            if !is_day(&known.expires) {
                let day = &known.expires;
                return Err(format!("{day:?} is no day; write expires = \"YYYY-MM-DD\""));
            }
            if known.owner.trim().is_empty() {
                return Err(format!("{} has no owner", known.fingerprint));
            }
        }
        Ok(file)
    }

    /// Returns the fingerprints that are known on this day.
    pub(crate) fn current(&self, today: &str) -> Vec<String> {
        let current = self
            .known
            .iter()
            .filter(|known| known.expires.as_str() >= today);
        current.map(|known| known.fingerprint.clone()).collect()
    }

    /// Gives each entry of 0.5.0 or earlier the fingerprint of the bug that it matches in these runs. One that matches several bugs
    /// excuses none, since it cannot say which was meant. Returns a warning for each such entry.
    pub(crate) fn migrate(&mut self, runs: &[PathBuf]) -> Vec<String> {
        let mut matches = BTreeMap::<String, BTreeMap<String, String>>::new();
        let mut present = BTreeSet::new();
        for run in runs.iter().filter(|_| !self.known.is_empty()) {
            let run = Recorded::read(run);
            let workload = run.planned("load.workload").unwrap_or_default();
            for verdict in run.verdict.outcome().attempts.iter().chain([&run.verdict]) {
                for bug in verdict.bugs() {
                    let findings = bug.findings.iter().filter_map(|id| verdict.finding(id));
                    for old in findings
                        .flat_map(|finding| verdict.earlier_fingerprints(finding, &workload))
                    {
                        matches
                            .entry(old)
                            .or_default()
                            .insert(bug.fingerprint.clone(), bug.name());
                    }
                    present.insert(bug.fingerprint);
                }
            }
        }
        let mut warnings = Vec::new();
        for entry in self
            .known
            .iter_mut()
            .filter(|entry| !present.contains(&entry.fingerprint))
        {
            let (old, bugs) = (
                &entry.fingerprint,
                matches.get(&entry.fingerprint).into_iter().flatten(),
            );
            let named = Vec::from_iter(
                bugs.clone()
                    .map(|(print, name)| format!("{print} for \"{name}\"")),
            );
            match Vec::from_iter(bugs)[..] {
                [] => {}
                [(only, _)] => {
                    warnings.push(format!("the known fingerprint {old} is from an earlier release; replace it with {}", named[0]));
                    entry.fingerprint.clone_from(only);
                }
                _ => warnings.push(format!("the known fingerprint {old} matches several bugs, so it excuses none; replace it with {}", named.join(", or "))),
            }
        }
        warnings
    }

    /// The entry for a fingerprint that expires last.
    pub(crate) fn entry(&self, fingerprint: &str) -> Option<&KnownIssue> {
        let entries = self
            .known
            .iter()
            .filter(|known| known.fingerprint == fingerprint);
        // Days in this form are in the order of their letters.
        entries.max_by(|a, b| a.expires.cmp(&b.expires))
    }
}

/// Reads a day that is written as a date of TOML, or in quotes.
fn day<'d, D: serde::Deserializer<'d>>(input: D) -> Result<String, D::Error> {
    let data = serde_json::Value::deserialize(input)?;
    Ok(
        match (data.as_str(), toml::value::Datetime::deserialize(&data)) {
            (Some(text), _) => text.to_owned(),
            (None, Ok(date)) => date.to_string(),
            (None, Err(_)) => data.to_string(),
        },
    )
}

fn is_day(text: &str) -> bool {
    let bytes = text.as_bytes();
    bytes.len() == 10
        && bytes.iter().enumerate().all(|(place, byte)| match place {
            4 | 7 => *byte == b'-',
            _ => byte.is_ascii_digit(),
        })
        && (1..=12).contains(&text[5..7].parse().unwrap_or(0))
        && (1..=31).contains(&text[8..10].parse().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_finding_expires() {
        let text = "[[known]]\nfingerprint = \"ab\"\nowner = \"x\"\nexpires = \"2026-03-31\"\n";
        let file = KnownFile::parse(text).expect("it is right");
        let mut context = crate::report::markdown::Context {
            known: file,
            today: "2026-03-31".into(),
            previous: None,
        };
        assert_eq!(context.state("ab"), " [known until 2026-03-31, x]");
        assert_eq!(context.state("cd"), "");
        context.today = "2026-04-01".into();
        assert_eq!(context.state("ab"), " [known, EXPIRED on 2026-03-31, x]");
    }

    #[test]
    fn wrong_entries_are_refused() {
        let with = |field: &str, to: &str| {
            let text = "[[known]]\nfingerprint = \"ab\"\nowner = \"x\"\nexpires = \"2026-03-31\"\n";
            KnownFile::parse(&text.replace(field, to))
        };
        assert!(with("2026-03-31", "soon").is_err());
        assert!(with("2026-03-31", "2026-13-01").is_err());
        assert!(with("owner = \"x\"", "owner = \" \"").is_err());
        assert!(with("owner", "ovner").is_err());
    }
}
