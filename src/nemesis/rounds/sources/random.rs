//! The source of the fault `rounds`. The trial lists its rounds, or has [drawn](crate::nemesis::rounds::Menu::draw) them from its seed.

use super::{Progress, Source, many};
use crate::nemesis::rounds::{Moment, Procedure, Round, Rounds};

pub(super) struct Random<'a> {
    settings: &'a Rounds,
    /// The number of listed rounds that have begun.
    begun: u32,
    is_finishing: bool,
}

impl<'a> Random<'a> {
    pub(super) fn new(settings: &'a Rounds) -> Self {
        Self {
            settings,
            begun: 0,
            is_finishing: false,
        }
    }
}

impl Source for Random<'_> {
    fn next(&mut self, progress: &mut Progress<'_, '_>) -> Option<Round> {
        let (settings, last) = (self.settings, progress.results.rounds.last());
        let only = |procedure| {
            Some(Round {
                procedure,
                ..Round::default()
            })
        };
        // A cluster that changes during its rounds begins with the first change.
        match (last, &settings.procedures[..]) {
            (None, [Procedure::Resize]) => return only(Procedure::Resize),
            (None, [_]) => return only(Procedure::Upgrade),
            _ => {}
        }
        let (at, is_over) = match self.begun as usize {
            begun if settings.repeat => {
                let at = begun.checked_rem(settings.round.len())?;
                (at, at == 0 && progress.elapsed >= settings.time())
            }
            begun => (
                begun,
                settings.time.is_some_and(|time| progress.elapsed >= time.0),
            ),
        };
        let is_late = self.begun > 0 && (is_over || progress.elapsed / self.begun > progress.left);
        let Some(mut round) = settings.round.get(at).filter(|_| !is_late).cloned() else {
            // An upgrade goes on until a round finds nothing left to do.
            let is_done =
                std::mem::replace(&mut self.is_finishing, true) && progress.outcome.error.is_some();
            return only(Procedure::Upgrade).filter(|_| settings.upgrades() && !is_done);
        };
        self.begun += 1;
        if progress.is_short_of_time(settings) && !matches!(round.procedure, Procedure::Action(_)) {
            round.procedure = Procedure::None;
            if round.moment.is_of_procedure() {
                round.moment = Moment::Steady;
            }
        }
        Some(round)
    }

    fn conclude(
        &self,
        progress: &mut Progress<'_, '_>,
        has_finished: bool,
    ) -> Result<String, String> {
        // The time may end any round but the first, unless that leaves a member missing.
        if !(has_finished || progress.has_all_members && self.begun > 1) {
            progress.note_unfinished(self.settings);
        }
        let proved = many(progress.results.rounds.len(), "round");
        progress.results.proved.push(proved.clone());
        Ok(proved)
    }

    fn mostly_waits(&self) -> bool {
        true
    }
}
