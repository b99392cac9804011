//! What repeats of a violation have measured.

use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;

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
}

impl Causes {
    /// The rates, and what was not measured.
    pub(crate) fn rates(&self) -> Option<String> {
        let (run, left): (Vec<_>, Vec<_>) = self.variants.iter().partition(|one| one.runs > 0);
        let mut all = Vec::from_iter(
            run.iter()
                .map(|one| format!("{} of {} {}", one.shown, one.runs, one.words)),
        );
        if !left.is_empty() {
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

    pub(crate) fn note_causes(&mut self, causes: Causes) {
        self.add_section(Some(causes));
    }
}
