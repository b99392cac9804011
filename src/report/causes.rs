//! What repeats of a violation have measured.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;
use crate::store;

/// It is `figures.causes` of the verdict, and changes no result.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Causes {
    /// The first is the unchanged trial.
    pub variants: Vec<Variant>,
    /// Whether a start from the kept disks showed it again.
    pub disks_show_it: bool,
    /// The size of the trial in `min-schedule.toml`, if it was shrunk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smallest: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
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

    /// The rates, and what was not measured.
    pub(crate) fn rates(&self) -> Option<String> {
        let (run, left): (Vec<_>, Vec<_>) = self.variants.iter().partition(|one| one.runs > 0);
        let mut all = Vec::from_iter(
            run.iter()
                .map(|one| format!("{} of {} {}", one.shown, one.runs, one.words)),
        );
        if !left.is_empty() && !run.is_empty() {
            all.push(format!(
                "no result {}",
                Vec::from_iter(left.iter().map(|one| &*one.words)).join(", or ")
            ));
        }
        all.extend(
            self.smallest
                .iter()
                .map(|size| format!("min-schedule.toml shows it with {size}")),
        );
        (!run.is_empty() || self.smallest.is_some()).then(|| all.join("; "))
    }
}

impl RunVerdict {
    pub(crate) fn causes(&self) -> Causes {
        self.section().unwrap_or_default()
    }

    /// Whether a start from the kept disks is worth a try.
    pub(crate) fn may_show_on_disks(&self) -> bool {
        let causes = self.causes();
        causes.disks_show_it
            || causes.variants.is_empty() && !self.exposure().never_started.is_empty()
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
