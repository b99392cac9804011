//! The directory of a run: everything in it that can be read, and what is missing.

use std::path::{Path, PathBuf};

use checkers::calls::Calls;
use serde_json::Value;

use super::verdict::{RunVerdict, coverage, faults};
use crate::store::{self, HISTORY, Loaded, PLAN, Recording, VERDICT};

/// Only so much of a log is read. It is more than a run keeps, so the end of a kept log is read too.
pub(super) const LOG_BYTES: u64 = 33 << 20;
/// Everything that a run left.
#[derive(Debug)]
pub struct Recorded {
    /// The directory, as it was named.
    pub directory: PathBuf,
    /// The plan as text.
    pub plan_text: Option<String>,
    /// The plan, if it is TOML.
    pub plan: Option<toml::Table>,
    /// The verdict; one with the status unknown if there is none.
    pub verdict: RunVerdict,
    /// The history; empty if there is none.
    pub calls: Calls,
    /// What is missing or could not be read, in sentences.
    pub missing: Vec<String>,
}

/// The nodes that were asked, and those that only the recovery names.
pub(super) fn nodes<'r>(verdict: &'r RunVerdict, calls: &'r Calls) -> Vec<&'r str> {
    let mut names: Vec<&str> = calls.nodes().iter().map(|node| &**node).collect();
    for name in verdict.recovery.nodes.keys() {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    names
}

/// When a phase of the run began.
pub(super) fn phase(calls: &Calls, name: &str) -> Option<u64> {
    let mut phases = calls.nemesis().iter().filter(|op| op.f == *"phase");
    Some(phases.find(|op| op.value.as_str() == Some(name))?.time)
}

impl Recorded {
    /// Reads a run's directory. Nothing that is wrong with it is an error.
    #[must_use]
    pub fn read(directory: &Path) -> Self {
        let mut missing = Vec::new();
        let plan_text = match store::read_file(&directory.join(PLAN)) {
            Ok(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            Err(error) => {
                missing.push(format!("{PLAN} cannot be read: {error}"));
                None
            }
        };
        let plan = plan_text.as_deref().and_then(|text| {
            let read = text.parse::<toml::Table>();
            let note = |error: &toml::de::Error| format!("{PLAN} is no plan: {}", error.message());
            missing.extend(read.as_ref().err().map(note));
            read.ok()
        });
        let verdict = verdict_of(directory, &mut missing);
        let calls = history_of(directory, &mut missing);
        let mut verdict = verdict.unwrap_or_else(|| RunVerdict {
            coverage: coverage(&calls),
            faults: faults(calls.nemesis()),
            seed: (plan.as_ref())
                .and_then(|plan| plan.get("seed")?.as_integer()?.try_into().ok())
                .unwrap_or(1),
            ..RunVerdict::default()
        });
        if verdict.name.is_empty() {
            let named = plan.as_ref().and_then(|plan| plan.get("name")?.as_str());
            let base = directory.file_name().unwrap_or_default().to_string_lossy();
            verdict.name = named.map_or(base.into_owned(), str::to_owned);
        }
        // A URL gives no logs.
        let has_hosts =
            !verdict.environment.hosts.is_empty() || verdict.environment.began.is_none();
        if has_hosts && !directory.join("nodes").exists() {
            missing.push("no logs of the nodes were kept".to_owned());
        }

        let mut run = Self {
            directory: directory.to_owned(),
            plan_text,
            plan,
            verdict,
            calls,
            missing,
        };
        if !run.calls.is_empty() && run.verdict.section::<super::bugs::Bugs>().is_none() {
            let responses = super::account::responses::read(&run);
            run.verdict.note_bugs(&run.calls, &responses);
        }
        run
    }

    /// A history that another program recorded, and the verdict on it.
    pub(crate) fn of_history(calls: Calls, mut verdict: RunVerdict) -> Self {
        let calls = calls.spread();
        verdict.faults = faults(calls.nemesis());
        Self {
            directory: PathBuf::new(),
            plan_text: None,
            plan: None,
            verdict,
            calls,
            missing: Vec::new(),
        }
    }

    /// Whether schism recorded it; otherwise there is a history and nothing else.
    pub(crate) fn is_run(&self) -> bool {
        !self.directory.as_os_str().is_empty()
    }

    /// A file of hints, which older runs lack.
    pub(super) fn json<T: serde::de::DeserializeOwned + Default>(&self, name: &str) -> T {
        let text = self
            .is_run()
            .then(|| store::read_file(&self.directory.join(name)).ok())
            .flatten();
        serde_json::from_slice(&text.unwrap_or_default()).unwrap_or_default()
    }

    /// A value of the plan, as `load.clients`, in words.
    pub(crate) fn planned(&self, path: &str) -> Option<String> {
        let mut names = path.split('.');
        let mut value = self.plan.as_ref()?.get(names.next()?)?;
        for name in names {
            value = value.get(name)?;
        }
        Some(match value {
            toml::Value::String(text) => text.clone(),
            other => other.to_string(),
        })
    }

    /// The names of all nodes: first those that clients asked, by number, then those that only
    /// recovered.
    pub(crate) fn nodes(&self) -> Vec<&str> {
        nodes(&self.verdict, &self.calls)
    }

    /// When the last entry of the history was made, in nanoseconds.
    pub(crate) fn length(&self) -> u64 {
        let calls = &self.calls;
        let last = calls.begins.iter().chain(&calls.ends);
        let last = last.filter(|rank| **rank != checkers::calls::NEVER).max();
        let nemesis = calls.nemesis().last().map_or(0, |op| op.time);
        last.map_or(0, |rank| calls.time(*rank)).max(nemesis)
    }
}

fn verdict_of(directory: &Path, missing: &mut Vec<String>) -> Option<RunVerdict> {
    let read = store::read_file(&directory.join(VERDICT)).map_err(|error| error.to_string());
    match read.and_then(|text| RunVerdict::read(&text)) {
        Ok(verdict) => {
            let unclear = verdict.unclear.iter();
            missing.extend(unclear.map(|what| format!("{VERDICT}: {what}")));
            Some(verdict)
        }
        Err(error) => {
            missing.push(format!(
                "{VERDICT} cannot be read: {error}. Nothing here is a verdict; \
                 `schism check {}` checks what was recorded",
                directory.display()
            ));
            None
        }
    }
}

fn history_of(directory: &Path, missing: &mut Vec<String>) -> Calls {
    let path = directory.join(HISTORY);
    let opened = store::open_file(&path).map_err(|error| format!("failed to open it: {error}"));
    let loaded = opened.and_then(|_| {
        let loaded = Recording::File(path).load();
        loaded.map_err(|error| format!("failed to {error}"))
    });
    match loaded {
        Ok(Loaded {
            calls, warnings, ..
        }) => {
            let warnings = warnings.iter().take(20);
            missing.extend(warnings.map(|warning| format!("{HISTORY}: {warning}")));
            calls
        }
        Err(error) => {
            missing.push(format!(
                "the history cannot be shown ({error}): no timeline, no pictures"
            ));
            Calls::default()
        }
    }
}

/// A number in a figure that is a map.
pub(crate) fn number(value: &Value, name: &str) -> Option<i64> {
    value.get(name)?.as_i64()
}
