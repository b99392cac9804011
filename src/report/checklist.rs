//! Closes a campaign's checklist by its verdicts, and puts it into the words that every report shows.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use checkers::Verdict;
use serde::{Deserialize, Serialize};

use super::campaign::RunList;
use super::verdict::RunVerdict;
use super::verdict::word::Word;
use super::words::many;
use crate::settings;
use crate::store::{self, CHECKLIST, StoreError};
use crate::trial::Scenario;
use crate::trial::checklist::{Checklist, Entry, Item, State, Topic};
use crate::trial::claim::Claim;
use crate::trial::evidence::GapKind;

/// The entries that a run was meant to close. It is `figures.aims` of the verdict.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Aims {
    system: String,
    items: BTreeSet<Item>,
}

impl Aims {
    pub(super) fn of(plan: &Scenario, verdict: &RunVerdict) -> Option<Self> {
        let mut items = plan.policy().is_chosen().then(|| plan.items())?;
        // An episode of a search passes if only one of its faults hit.
        if plan.policy().is_drawn && !plan.has_rounds() {
            let was_proven = |name: &str| {
                verdict
                    .faults
                    .iter()
                    .any(|one| one.fault == name && one.record().proven)
            };
            items.retain(|item| item.kind != Topic::Fault || was_proven(&item.name));
        }
        // Nobody knows before which rounds there is time for.
        let played = verdict.faults.iter().filter(|one| {
            plan.random_rounds().is_some() && plan.unpromised().is_none() && one.record().proven
        });
        items.extend(played.map(|one| Topic::Fault.named(&one.fault)));
        Some(Self {
            system: plan.subject().to_owned(),
            items,
        })
    }
}

impl Checklist {
    /// As it was stored; empty if the directory has none. One that cannot be read is open.
    pub(crate) fn read(directory: &Path) -> Self {
        let path = directory.join(CHECKLIST);
        if !path.exists() {
            return Self::default();
        }
        let text = store::read_file(&path).map_err(|error| error.to_string());
        let read =
            text.and_then(|text| serde_json::from_slice(&text).map_err(|error| error.to_string()));
        read.unwrap_or_else(|why| Self {
            entries: vec![Entry {
                system: String::new(),
                item: Topic::Claim.named("list"),
                state: State::Open,
                why: format!("{CHECKLIST} cannot be read ({why}); run the campaign again"),
                planned: true,
            }],
            ..Self::default()
        })
    }

    pub(crate) fn write_to(&self, directory: &Path) -> Result<(), StoreError> {
        match settings::is_default(self) {
            true => Ok(()),
            false => store::write_json(&directory.join(CHECKLIST), self),
        }
    }

    /// That of a directory, with the evidence of these runs.
    pub(crate) fn of(directory: &Path, runs: &[RunVerdict]) -> Self {
        let mut list = Self::read(directory);
        if !list.entries.is_empty() {
            runs.iter().for_each(|run| list.learn(run));
            if RunList::read(directory)
                .ok()
                .flatten()
                .is_some_and(|all| all.has_other_parts(runs.len()))
            {
                list.mark(State::Waived, "--part", |entry| entry.planned);
            }
        }
        list
    }

    pub(crate) fn learn(&mut self, run: &RunVerdict) {
        let Some(aims) = run.section::<Aims>() else {
            return;
        };
        let (word, trial) = (run.word(), run.short_name());
        let is_decided = word == Word::Violated || word.passes() && word != Word::Skipped;
        let has_failed_over = is_decided
            && run
                .situations()
                .is_some_and(|all| all.failover_ms.is_some());
        self.mark(State::Checked, trial, |Entry { system, item, .. }| {
            let has_verdict = || {
                run.claims
                    .iter()
                    .any(|one| one.claim == item.name && one.verdict != Verdict::Undecided)
            };
            *system == aims.system
                && match item.kind {
                    Topic::Claim if item.name == Claim::FAILS_OVER => {
                        has_verdict() || has_failed_over
                    }
                    Topic::Claim => aims.items.contains(item) && has_verdict(),
                    Topic::Fault | Topic::Procedure | Topic::Node => {
                        aims.items.contains(item) && is_decided
                    }
                }
        });
        if let Some(gap) = run
            .outcome()
            .gap
            .filter(|gap| word == Word::Skipped && gap.kind == GapKind::Inapplicable)
        {
            self.mark(State::Skipped, &gap.why, |entry| {
                entry.system == aims.system && aims.items.contains(&entry.item)
            });
        }
    }

    pub(crate) fn word(&self) -> Word {
        self.open().next().map_or(Word::Held, |_| Word::Undecided)
    }

    /// The open entries, in words.
    pub(crate) fn unchecked(&self) -> Option<String> {
        Some(self.names(self.open()).join("; ")).filter(|names| !names.is_empty())
    }

    /// A phrase for each system and topic.
    fn names<'e>(&self, entries: impl IntoIterator<Item = &'e Entry>) -> Vec<String> {
        let has_systems = self
            .entries
            .iter()
            .any(|entry| entry.system != self.entries[0].system);
        let entries = Vec::from_iter(entries);
        let groups = entries.chunk_by(|one, other| {
            (&one.system, one.item.kind) == (&other.system, other.item.kind)
        });
        Vec::from_iter(groups.map(|group| {
            let names = Vec::from_iter(group.iter().map(|entry| &*entry.item.name)).join(", ");
            let system = has_systems.then(|| format!(" of {}", group[0].system));
            format!(
                "{}{} {names}{}",
                group[0].item.kind,
                if group.len() > 1 { "s" } else { "" },
                system.unwrap_or_default()
            )
        }))
    }

    /// The whole list, the open entries first.
    pub(crate) fn lines(&self) -> Vec<(State, String)> {
        let mut groups: BTreeMap<(State, &str), Vec<&Entry>> = BTreeMap::from_iter(
            self.left_out
                .keys()
                .map(|flag| ((State::Waived, &**flag), Vec::new())),
        );
        for entry in &self.entries {
            let why = if entry.state == State::Checked {
                ""
            } else {
                &entry.why
            };
            groups.entry((entry.state, why)).or_default().push(entry);
        }
        let lines = groups.into_iter().flat_map(|((state, why), entries)| {
            let mut names = self.names(entries.iter().copied());
            names.extend(
                self.left_out
                    .get(why)
                    .map(|trials| many(trials.len(), "trial")),
            );
            let words = Vec::from_iter(entries.iter().map(|entry| &*entry.item.name));
            let texts = match state {
                State::Checked => names,
                State::Open => vec![format!(
                    "{} ({why}); --skip {} waives that",
                    names.join("; "),
                    crate::hosts::remote::quote(&words.join(","))
                )],
                State::Waived | State::Skipped => {
                    vec![format!("{} ({why})", names.join("; "))]
                }
            };
            texts.into_iter().map(move |text| (state, text))
        });
        lines.collect()
    }

    /// For a terminal.
    pub(crate) fn text(&self) -> String {
        String::from_iter(
            self.lines()
                .iter()
                .map(|(state, text)| super::lines::line(&state.to_string(), text)),
        )
    }
}

impl RunVerdict {
    /// Empty unless the run is a campaign by itself.
    pub(crate) fn checklist(&self) -> Checklist {
        self.section().unwrap_or_default()
    }
}
