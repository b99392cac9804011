//! What repeats of a violation have measured.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;
use crate::settings::is_default;
use crate::store;

/// The small trial that shows the first bug of a run again.
pub(crate) const BUG: &str = "bug.toml";
/// The trial that repeats only the crash after which a run failed.
pub(crate) const AT_POINT: &str = "at-point.toml";
/// The trial files of a run that repeat its finding, the best first.
pub(crate) const REPEATS: [&str; 3] = [BUG, AT_POINT, store::PLAN];

/// Each bug has its own, and `figures.causes` of the verdict repeats those of the first. They change no result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Causes {
    /// The first is the small trial itself.
    pub variants: Vec<Variant>,
    /// Whether a start from the kept disks showed it again.
    pub disks_show_it: bool,
    /// The size of the small trial, if it is smaller than that of the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smallest: Option<String>,
    /// The name of the small trial in the directory of the run, and how long one run of it takes.
    #[serde(skip_serializing_if = "is_default")]
    pub trial: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub seconds: u64,
    /// A sentence on what its round needs.
    #[serde(skip_serializing_if = "is_default")]
    pub needs: Option<String>,
    /// The number of tries, if none of them showed it again.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Variant {
    /// Such as "with kills in place of the fault power-loss".
    pub words: String,
    pub shown: u32,
    /// Those that could have shown it.
    pub runs: u32,
    /// Whether it differs in an option of the system.
    #[serde(default, rename = "is-option")]
    pub is_option: bool,
}

impl Causes {
    /// The options that prevented a violation which every repeat showed. One run of each could be chance.
    pub(super) fn workaround(&self) -> Option<String> {
        let (same, others) = self.variants.split_first()?;
        let cures = others
            .iter()
            .filter(|one| one.is_option && one.runs > 1 && one.shown == 0);
        let cures = Vec::from_iter(cures.map(|one| &*one.words));
        (same.runs > 1 && same.shown == same.runs && !cures.is_empty()).then(|| {
            format!(
                "It did not recur {}. Try that as a workaround.",
                cures.join(", or ")
            )
        })
    }

    /// Returns the name of the directory that has a run of the small trial.
    pub(crate) fn kept(&self) -> String {
        let number = self
            .trial
            .as_deref()
            .and_then(|name| name.strip_prefix("bug")?.strip_suffix(".toml"));
        let is_plain = |number: &&str| number.chars().all(|c| c == '-' || c.is_ascii_digit());
        format!("{SHORTEST}{}", number.filter(is_plain).unwrap_or_default())
    }

    /// Returns the rates that were measured.
    pub(crate) fn rates(&self) -> Option<String> {
        if self.missed > 0 {
            return Some(not_reproduced(self.missed));
        }
        let run = self.variants.iter().filter(|one| one.runs > 0);
        let mut all =
            Vec::from_iter(run.map(|one| format!("{} of {} {}", one.shown, one.runs, one.words)));
        all.extend(self.smallest.iter().map(|size| {
            format!(
                "{} shows it with {size}",
                self.trial.as_deref().unwrap_or("min-schedule.toml")
            )
        }));
        (!all.is_empty()).then(|| all.join("; "))
    }
}

pub(crate) fn not_reproduced(tries: u32) -> String {
    format!("not reproduced in {}", super::words::many(tries, "try"))
}

impl RunVerdict {
    pub(crate) fn causes(&self) -> Causes {
        self.section().unwrap_or_default()
    }

    /// Whether a start from the kept disks is worth a try.
    pub(crate) fn may_show_on_disks(&self) -> bool {
        let causes = self.causes();
        causes.disks_show_it
            || causes.rates().is_none() && !self.exposure().never_started.is_empty()
    }

    pub(crate) fn note_causes(&mut self, causes: Causes) {
        self.add_section(Some(causes));
    }
}

/// The replays and comparisons of a run, one to a line.
const LATER: &str = "replays.txt";

/// A run may be read-only, and that fails nothing.
pub(crate) fn note_later(run: &Path, line: &str) {
    let lines = later(run)
        .into_iter()
        .chain([super::escape::one_line(line).to_string()]);
    match store::write_file(
        &run.join(LATER),
        String::from_iter(lines.map(|line| line + "\n")).as_bytes(),
    ) {
        Ok(()) => super::html::write_or_warn(run),
        Err(error) => tracing::debug!("failed to {error}"),
    }
}

pub(crate) fn later(run: &Path) -> Vec<String> {
    let text = store::read_file(&run.join(LATER)).unwrap_or_default();
    String::from_utf8_lossy(&text)
        .lines()
        .map(str::to_owned)
        .collect()
}

/// The directory of the shortest run that showed the same finding.
pub(crate) const SHORTEST: &str = "smallest";
