//! Log lines without their numbers, addresses and keys. Rare ones mark moments at which a fault is worth trying.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use crate::nemesis::fault::Fault;
use crate::store;

const MOST: usize = 1_000;
/// How many templates one trigger waits for.
const MOST_OF_TRIGGER: usize = 12;

#[derive(Debug, Default)]
pub(super) struct Templates(BTreeMap<String, Seen>);

#[derive(Debug, Default)]
struct Seen {
    episodes: u32,
    /// Those of the last episode that had it.
    faults: Vec<Fault>,
    /// Whether an episode without maintenance had it.
    is_ordinary: bool,
}

/// The longest phrase of a line. It has only letters and spaces, so it is its own regular expression.
pub(super) fn template(line: &str) -> Option<&str> {
    let phrases = line.split(|c: char| !c.is_ascii_alphanumeric() && c != ' ');
    let phrases = phrases.flat_map(|phrase| {
        let (mut runs, mut start, mut at) = (Vec::new(), 0, 0);
        for word in phrase.split_inclusive(' ') {
            if word.bytes().any(|byte| byte.is_ascii_digit()) {
                runs.push(&phrase[start..at]);
                start = at + word.len();
            }
            at += word.len();
        }
        runs.into_iter().chain([&phrase[start..]])
    });
    phrases
        .map(str::trim)
        .filter(|phrase| phrase.contains(' ') && (10..200).contains(&phrase.len()))
        .max_by_key(|phrase| phrase.len())
}

impl Templates {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn learn(&mut self, run: &Path, faults: &[Fault], has_maintenance: bool) {
        let mut seen = BTreeSet::new();
        for (log, _) in store::files_below(&run.join("nodes"), Path::new("")).unwrap_or_default() {
            let text = store::read_file(&log).unwrap_or_default();
            seen.extend(
                String::from_utf8_lossy(&text)
                    .lines()
                    .filter_map(template)
                    .map(str::to_owned),
            );
        }
        for template in seen {
            if self.0.len() < MOST || self.0.contains_key(&template) {
                let entry = self.0.entry(template).or_default();
                (entry.episodes, entry.faults) = (entry.episodes + 1, faults.to_vec());
                entry.is_ordinary |= !has_maintenance;
            }
        }
    }

    /// A template, and faults that have caused it. One that takes long to cause is drawn less often.
    pub(super) fn rare(&self, rng: &mut ChaCha8Rng) -> Option<(&str, &[Fault])> {
        let all = Vec::from_iter(self.0.iter().filter(|(_, seen)| !seen.faults.is_empty()));
        let (template, seen) = all
            .choose_weighted(rng, |(_, seen)| {
                let seconds: f64 = seen
                    .faults
                    .iter()
                    .map(|fault| fault.lasts.as_secs_f64())
                    .sum();
                f64::from(seen.episodes).powi(-2) / seconds.max(1.0)
            })
            .ok()?;
        Some((template, &seen.faults))
    }

    /// A regular expression for the lines that only maintenance has caused, and most often.
    pub(super) fn of_maintenance(&self) -> Option<String> {
        let mut all = Vec::from_iter(self.0.iter().filter(|(_, seen)| !seen.is_ordinary));
        all.sort_by_key(|(_, seen)| std::cmp::Reverse(seen.episodes));
        let templates = all
            .iter()
            .take(MOST_OF_TRIGGER)
            .map(|(template, _)| template.as_str());
        Some(Vec::from_iter(templates).join("|")).filter(|any| !any.is_empty())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_template_has_no_identifier() {
        assert_eq!(
            super::template(r#"{"ts":1.5,"msg":"ab3f9e became candidate at term 7"}"#),
            Some("became candidate at term")
        );
        assert_eq!(super::template("12:00 é 10.0.0.1 ok"), None);
    }
}
