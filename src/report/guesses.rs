//! The guesses on which the verdict on another program's history depends.

use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Guesses {
    /// Whether a claim is undecided because of how the history may be read.
    pub(crate) reading: bool,
    /// The commands that may decide it.
    pub(crate) commands: Vec<String>,
}

impl Guesses {
    /// What a headline says of them.
    pub(crate) fn condition(&self) -> Option<&'static str> {
        self.reading.then_some("depends on how the history is read")
    }
}

impl RunVerdict {
    pub(crate) fn guesses(&self) -> Guesses {
        self.section().unwrap_or_default()
    }

    pub(crate) fn set_guesses(&mut self, guesses: Guesses) {
        self.add_section(Some(guesses).filter(|one| *one != Guesses::default()));
    }
}
