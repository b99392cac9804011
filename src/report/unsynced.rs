//! What the power losses before a violation say about its cause. These are hints, and change no verdict.

use checkers::calls::Calls;
use checkers::faults::events_of;
use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;
use crate::nemesis::effects::disk::{BEYOND_EXT4, RENAMED_UNSYNCED};
use crate::settings::is_default;

/// It is `figures.unsynced` of the verdict.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Unsynced {
    renamed: Option<String>,
    beyond_ext4: Option<String>,
}

impl Unsynced {
    /// None if there is nothing to say.
    pub(super) fn of(calls: &Calls, verdict: &RunVerdict) -> Option<Self> {
        verdict.findings.first()?;
        let shown = verdict
            .findings
            .iter()
            .filter_map(|finding| finding.ops.iter().max())
            .min();
        let events = events_of(calls.nemesis());
        let last = |field| {
            let earlier = events
                .iter()
                .filter(|event| shown.is_none_or(|shown| event.index < *shown));
            earlier
                .rev()
                .find_map(|event| Some(event.value.get(field)?.as_str()?.to_owned()))
        };
        Some(Self {
            renamed: last(RENAMED_UNSYNCED),
            beyond_ext4: last(BEYOND_EXT4),
        })
        .filter(|hints| !is_default(hints))
    }
}

/// Each with its label.
pub(super) fn hints(verdict: &RunVerdict) -> impl Iterator<Item = (&'static str, String)> {
    let Unsynced {
        renamed,
        beyond_ext4,
    } = verdict
        .section()
        .filter(|_| {
            verdict.word() != super::verdict::word::Word::Held
                || verdict.exposure().proved.is_empty()
        })
        .unwrap_or_default();
    let renamed = renamed.map(|names| {
        format!("The server renamed {names} without a sync, and a power loss kept the name but not the data. If the server needs that data, call fsync on the file before the rename.")
    });
    let beyond = beyond_ext4.map(|file| {
        format!("A power loss undid unsynced writes to {file} that ext4 would usually have saved by then. Only the manual page fsync(2) permits that loss.")
    });
    [("unsynced", renamed), ("model", beyond)]
        .into_iter()
        .filter_map(|(label, text)| Some((label, text?)))
}
