//! Asks before a command executes anything of a run that came from elsewhere.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use super::{Console, Refused, run::ask};
use crate::consent::Consent;
use crate::report::causes::REPEATS;
use crate::report::distinct;
use crate::trial::received;

/// What the user may have to be asked about.
#[derive(Debug)]
pub(crate) struct Question {
    /// Every path that a word of the command line can mean.
    pub places: Vec<PathBuf>,
    pub has_agreed: AtomicBool,
}

impl Console {
    /// Lists what the received runs on the command line would execute, and asks once. The user's own files need no question.
    pub(crate) fn consent(&self) -> Result<Consent, Refused> {
        let lines = self.question.lines();
        if !lines.is_empty() {
            ask(&lines, self)?;
        }
        self.question.has_agreed.store(true, Ordering::Relaxed);
        Ok(Consent::given())
    }

    /// The consent that needs no question, for a command that can do its main work without one.
    pub(crate) fn consent_so_far(&self) -> Option<Consent> {
        self.question.lines().is_empty().then(Consent::given)
    }
}

impl Question {
    /// What the user has yet to agree to.
    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.has_agreed.load(Ordering::Relaxed) {
            return lines;
        }
        for file in self.places.iter().flat_map(|place| files(place)) {
            let Some(run) = received::run_of(&file) else {
                continue;
            };
            let effects = received::effects(&file)
                .unwrap_or_else(|error| vec![format!("what schism cannot list: {error}")]);
            let head = format!(
                "{} came from elsewhere. It would run and use these, with your files and environment:",
                run.display()
            );
            let indented = effects
                .iter()
                .map(|effect| format!("  {}", effect.replace('\n', "\n    | ")));
            let head = (!effects.is_empty()).then_some(head);
            lines.extend(head.into_iter().chain(indented));
        }
        distinct(lines)
    }
}

/// The file itself, or the trials of a run or a campaign.
fn files(place: &Path) -> Vec<PathBuf> {
    let below = std::fs::read_dir(place).into_iter().flatten().flatten();
    let runs = below.map(|entry| entry.path()).chain([place.to_owned()]);
    let trials = runs.flat_map(|run| REPEATS.map(|name| run.join(name)));
    trials
        .chain([place.to_owned()])
        .filter(|file| file.is_file())
        .collect()
}
