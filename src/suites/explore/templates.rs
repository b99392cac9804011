//! Log lines without their numbers, addresses and keys. Those that only failing runs have point to a cause.

use std::collections::BTreeMap;
use std::path::Path;

use crate::hosts::uncaught::is_continuation;
use crate::store;

/// How many lines a finding quotes.
const QUOTED: usize = 3;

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

impl Lines {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// A few of these lines that the healthy runs lack, warnings first.
    pub(crate) fn beyond(mut self, healthy: &Self) -> Vec<String> {
        self.0
            .retain(|template, _| !healthy.0.is_empty() && !healthy.0.contains_key(template));
        let mut lines = Vec::from_iter(self.0.into_values());
        lines.sort_by_key(|line| !is_alarming(line));
        lines.truncate(QUOTED);
        lines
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
    fn warnings_that_only_failing_runs_have_are_quoted_first() {
        let failed =
            || lines("a server is starting\nan election was won\nERROR: the journal is too old");
        assert_eq!(
            failed().beyond(&lines("a server is starting")),
            ["ERROR: the journal is too old", "an election was won"]
        );
        assert!(failed().beyond(&lines("")).is_empty());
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
