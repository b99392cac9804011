//! A run of a trial file that lies in the directory of an earlier run with a finding.

use std::path::{Path, PathBuf};

use crate::commands::verdict_in;
use crate::report::causes::{not_reproduced, note_later};
use crate::report::verdict::RunVerdict;
use crate::run::campaign::Campaign;
use crate::suites::signature::{Rate, Signature};

pub(super) struct Replay {
    /// The directory of the earlier run.
    place: PathBuf,
    /// The name of the file, and the flags that change its trial.
    words: String,
    finding: Signature,
}

impl Replay {
    pub(super) fn of(file: &Path, flags: &str) -> Option<Self> {
        let file = file.canonicalize().ok()?;
        let (place, name) = (file.parent()?, file.file_name()?.to_str()?);
        Some(Self {
            finding: Signature::of_trial(&verdict_in(place).ok()?, name)?,
            place: place.to_owned(),
            words: name.to_owned() + flags,
        })
    }

    /// Tells the earlier run whether its finding has recurred. If it has not, returns a headline and a sentence that say so.
    pub(super) fn conclude(
        &self,
        campaign: &Campaign<'_>,
        runs: &[RunVerdict],
    ) -> Option<[String; 2]> {
        let whole = |run| verdict_in(&campaign.place_of(&campaign.plan_of(run)?)).ok();
        let (mut rate, mut tries) = (Rate::default(), 0);
        for run in runs.iter().filter_map(whole).filter(RunVerdict::is_judged) {
            rate.add(Some(self.finding.is_shown_by(&run)));
            let listed = campaign.plans[0].rounds().filter(|all| all.repeat);
            let rounds = run.rounds().zip(listed);
            let repeats =
                rounds.and_then(|(played, all)| played.rounds.len().checked_div(all.round.len()));
            tries += repeats.unwrap_or(1).max(1);
        }
        (rate.runs > 0).then_some(())?;
        note_later(
            &self.place,
            &format!("{}: shown in {rate} runs", self.words),
        );
        (rate.shown == 0).then(|| {
            [
                not_reproduced(tries.try_into().unwrap_or(u32::MAX)),
                format!("The earlier finding was: {}. It may be rare, so this does not prove a fix. --against compares two versions.", self.finding),
            ]
        })
    }
}
