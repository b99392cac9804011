//! A finding of a search on hosts, or what may become one, and how it is described.

use std::path::PathBuf;

use serde::Serialize;

use crate::commands::shrink::{SMALLEST, Shown};
use crate::report::html::REPORT;
use crate::report::verdict::word::Word;
use crate::report::words::many;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::templates::Lines;
use crate::trial::Scenario;

/// How often a suspect is repeated. A repeat can confirm it, and none clears it.
const TRIES: u32 = 2;

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Found {
    #[serde(flatten)]
    pub signature: Signature,
    /// All that its first episode showed.
    #[serde(skip)]
    pub symptoms: Vec<Signature>,
    pub after_seconds: u64,
    /// How many episodes showed it.
    pub episodes: u32,
    /// Of the first of them, repeated on new clusters.
    pub rate: Rate,
    /// The same after a replay of the cluster's earlier episodes.
    pub replayed: Rate,
    #[serde(skip)]
    pub past: Vec<Scenario>,
    /// How often it was repeated. The rates leave out the runs that could not have shown it.
    #[serde(skip)]
    pub repeats: u32,
    /// Of the first of them, without and with `--against`.
    pub compared: Option<[Rate; 2]>,
    pub shrunk: bool,
    /// The exit code that it alone gives the search.
    pub exit_code: u8,
    /// What all runs that showed it have logged.
    #[serde(skip)]
    pub logged: Lines,
    /// The most telling of those that no other run has.
    pub log_lines: Vec<String>,
    pub run: PathBuf,
    #[serde(skip)]
    pub shown: Shown,
}

impl Found {
    /// The first symptom is the cause.
    pub(super) fn new(symptoms: Vec<Signature>, shown: Shown, run: PathBuf) -> Self {
        Self {
            signature: symptoms[0].clone(),
            symptoms,
            after_seconds: 0,
            episodes: 1,
            rate: Rate::default(),
            replayed: Rate::default(),
            past: Vec::new(),
            repeats: 0,
            compared: None,
            shrunk: false,
            exit_code: shown.word.code(),
            logged: Lines::default(),
            log_lines: Vec::new(),
            run,
            shown,
        }
    }

    pub(super) fn is_repeated(&self) -> bool {
        self.rate.shown + self.replayed.shown > 0
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.is_repeated() || self.episodes > 1 && !self.signature.is_suspect
    }

    /// What it means for the search. A suspicion that comes again on a new cluster counts as a violation.
    pub(super) fn word(&self) -> Word {
        match self.shown.word {
            Word::Undecided if self.is_repeated() && self.shown.conditions.is_empty() => {
                Word::Violated
            }
            word => word,
        }
    }

    pub(super) fn has_had_its_repeats(&self) -> bool {
        self.signature.is_suspect
            && !self.is_repeated()
            && self.rate.runs + self.replayed.runs >= TRIES
    }

    /// The earlier episodes, if it has come again only after them.
    pub(super) fn needed_past(&self) -> &[Scenario] {
        match (self.rate.shown, self.replayed.shown) {
            (0, 1..) => &self.past,
            _ => &[],
        }
    }

    /// The files of those, in its run.
    pub(super) fn past_files(&self) -> impl Iterator<Item = String> + use<> {
        (1..=self.needed_past().len()).map(|number| format!("before-{number}.toml"))
    }

    pub(super) fn archive(&self) -> PathBuf {
        self.run.with_extension("tar.gz")
    }

    pub(super) fn rates(&self) -> String {
        match (self.rate.runs, self.replayed.runs) {
            (0, 0) => "not repeated".to_owned(),
            (_, 0) => format!("again in {} runs", self.rate),
            _ => format!(
                "again in {} runs, and in {} after the cluster's earlier episodes",
                self.rate, self.replayed
            ),
        }
    }

    /// What is known of it. `place` is what the names of its files begin with.
    pub(super) fn facts(&self, against: &str, place: &str) -> Vec<(&'static str, String)> {
        let found = format!(
            "after {} s, in {}; {}",
            self.after_seconds,
            many(self.episodes, "episode"),
            self.rates()
        );
        let size = (
            if self.shrunk {
                "smallest"
            } else {
                "not shrunk"
            },
            self.shown.size(),
        );
        let mut facts = vec![("found", found), size];
        facts.extend(
            self.shown
                .crash
                .iter()
                .map(|crash| ("crash", crash.to_string())),
        );
        facts.extend(
            self.shown
                .conditions
                .iter()
                .map(|one| ("condition", one.clone())),
        );
        facts.extend(self.compared.map(|[here, there]| {
            (
                "compared",
                format!(
                    "{here} runs, and {there} with {against} (p = {:.3})",
                    here.fisher(there)
                ),
            )
        }));
        let labels = std::iter::once("only here").chain(std::iter::repeat(""));
        facts.extend(labels.zip(self.log_lines.iter().cloned()));
        let files = self.past_files().chain([SMALLEST.to_owned()]);
        let files = Vec::from_iter(files.map(|file| format!("{place}{file}")));
        facts.push(match &files[..] {
            [only] => ("trial", only.clone()),
            all => (
                "again",
                format!("schism run --reuse-cluster {}", all.join(" ")),
            ),
        });
        facts
    }

    pub(super) fn text(&self, against: &str) -> String {
        let place = format!("{}/", self.run.display());
        let mut facts = self.facts(against, &place);
        facts.extend([
            ("page", place + REPORT),
            ("archive", self.archive().display().to_string()),
        ]);
        format!("\n✗ {}\n{}", self.signature, lines(&facts))
    }

    /// Of a suspect that no repeat has confirmed.
    pub(super) fn suspicion(&self) -> String {
        let facts = [
            (
                "seen",
                format!(
                    "after {} s, in {}; {}",
                    self.after_seconds,
                    many(self.episodes, "episode"),
                    self.rates()
                ),
            ),
            ("page", self.run.join(REPORT).display().to_string()),
        ];
        format!(
            "\n? {}: seen, but not confirmed\n{}",
            self.signature.anomaly,
            lines(&facts)
        )
    }
}

pub(super) fn lines(facts: &[(&str, String)]) -> String {
    String::from_iter(
        facts
            .iter()
            .map(|(label, text)| format!("  {label:<10} {text}\n")),
    )
}
