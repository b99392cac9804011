//! Log lines without their numbers, addresses and keys. Rare ones mark moments at which a fault is worth trying,
//! and those that only failing runs have point to a cause.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use crate::hosts::uncaught::is_continuation;
use crate::nemesis::fault::Fault;
use crate::store;

const MOST: usize = 1_000;
/// How many templates one trigger waits for.
const MOST_OF_TRIGGER: usize = 12;

/// How many lines a finding quotes.
const QUOTED: usize = 3;
/// With fewer runs that did not fail, most lines would seem to be those of a failure.
const INNOCENT_RUNS: u32 = 5;

#[derive(Debug, Default)]
pub(crate) struct Templates {
    seen: BTreeMap<String, Seen>,
    /// Those of the runs that did not fail, and the number of these.
    innocent: (BTreeSet<String>, u32),
}

/// The log of a run: a line for each template.
#[derive(Debug, Default)]
pub(crate) struct Lines(BTreeMap<String, String>);

impl Lines {
    pub(crate) fn of_run(run: &Path) -> Self {
        let mut lines = Self::default();
        for (log, _) in store::files_below(&run.join("nodes"), Path::new("")).unwrap_or_default() {
            lines.add(&String::from_utf8_lossy(
                &store::read_file(&log).unwrap_or_default(),
            ));
        }
        lines
    }

    fn add(&mut self, log: &str) {
        for line in log.lines().filter(|line| !is_continuation(line)) {
            if let Some(template) =
                template(line).filter(|template| !self.0.contains_key(*template))
            {
                let shown = line.chars().filter(|letter| !letter.is_control()).take(200);
                self.0.insert(template.to_owned(), shown.collect());
            }
        }
    }

    pub(crate) fn keep_common(&mut self, other: &Self) {
        self.0.retain(|template, _| other.0.contains_key(template));
    }
}

/// Whether a line has the level of a warning, or worse.
fn is_alarming(line: &str) -> bool {
    let mut words = line.split(|letter: char| !letter.is_ascii_alphabetic());
    let levels = [
        "warn", "warning", "wrn", "w", "err", "error", "e", "fatal", "ftl", "f", "panic",
        "critical",
    ];
    words.any(|word| {
        levels
            .iter()
            .any(|level| word.eq_ignore_ascii_case(level) && (level.len() > 1 || word != *level))
    })
}

#[derive(Debug, Default)]
struct Seen {
    episodes: u32,
    /// Those of the last episode that had it.
    faults: Vec<Fault>,
    /// Whether an episode without maintenance had it.
    is_ordinary: bool,
    /// Whether it first came without faults, as what every start logs.
    is_calm: bool,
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
    pub(crate) fn len(&self) -> usize {
        self.seen.len()
    }

    pub(super) fn learn(&mut self, logged: &Lines, faults: &[Fault], has_maintenance: bool) {
        for template in logged.0.keys() {
            if self.seen.len() < MOST || self.seen.contains_key(template) {
                let entry = self.seen.entry(template.clone()).or_default();
                (entry.episodes, entry.faults) = (entry.episodes + 1, faults.to_vec());
                entry.is_ordinary |= !has_maintenance;
                entry.is_calm |= faults.is_empty() && entry.episodes == 1;
            }
        }
    }

    /// A run that logged this did not fail.
    pub(crate) fn acquit(&mut self, logged: &Lines) {
        self.innocent.0.extend(logged.0.keys().cloned());
        self.innocent.1 += 1;
    }

    fn suspicious<'l>(&self, logged: &'l Lines) -> impl Iterator<Item = (&'l String, &'l String)> {
        logged
            .0
            .iter()
            .filter(|(template, _)| !self.innocent.0.contains(*template))
    }

    /// A few of these lines that only failing runs have, warnings first.
    pub(crate) fn only_in(&self, logged: &Lines) -> Vec<String> {
        let mut lines = Vec::from_iter(self.suspicious(logged).map(|(_, line)| line.clone()));
        lines.sort_by_key(|line| !is_alarming(line));
        lines.truncate(if self.innocent.1 > 0 { QUOTED } else { 0 });
        lines
    }

    /// Whether two failures seem to have different causes: the first has warnings that only failing runs have, and
    /// the second has none of them.
    pub(crate) fn tells_apart(&self, first: &Lines, second: &Lines) -> bool {
        let mut warnings = self
            .suspicious(first)
            .filter(|(_, line)| is_alarming(line))
            .peekable();
        self.innocent.1 >= INNOCENT_RUNS
            && warnings.peek().is_some()
            && warnings.all(|(template, _)| !second.0.contains_key(template))
    }

    /// A template, and faults that have caused it. One that takes long to cause is drawn less often.
    pub(super) fn rare(&self, rng: &mut ChaCha8Rng) -> Option<(&str, &[Fault])> {
        let all = Vec::from_iter(
            self.seen
                .iter()
                .filter(|(_, seen)| !seen.faults.is_empty() && !seen.is_calm),
        );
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
        let mut all = Vec::from_iter(self.seen.iter().filter(|(_, seen)| !seen.is_ordinary));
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
    use super::*;

    fn lines(log: &str) -> Lines {
        let mut lines = Lines::default();
        lines.add(log);
        lines
    }

    #[test]
    fn warnings_that_only_failing_runs_have_are_quoted_and_tell_bugs_apart() {
        let usual = "1 WARN lost the connection to 7\n";
        let first = lines(&format!(
            "{usual}2 INFO applied a snapshot\n  in a stack trace\n3 ERROR: the log has a gap\n"
        ));
        let (same, other) = (lines("9 ERROR: the log has a gap"), lines(usual));
        let mut templates = Templates::default();
        assert_eq!(templates.only_in(&first), [""; 0]);
        templates.acquit(&other);
        assert_eq!(
            templates.only_in(&first),
            ["3 ERROR: the log has a gap", "2 INFO applied a snapshot"]
        );
        assert!(!templates.tells_apart(&first, &other));
        (1..INNOCENT_RUNS).for_each(|_| templates.acquit(&other));
        assert!(templates.tells_apart(&first, &other));
        assert!(!templates.tells_apart(&first, &same) && !templates.tells_apart(&other, &first));
    }

    #[test]
    fn a_template_has_no_identifier() {
        assert_eq!(
            template(r#"{"ts":1.5,"msg":"ab3f9e became candidate at term 7"}"#),
            Some("became candidate at term")
        );
        assert_eq!(template("12:00 é 10.0.0.1 ok"), None);
    }
}
