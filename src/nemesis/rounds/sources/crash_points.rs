//! The source of the fault `crashes`: each round crashes a node at a point that has not been hit yet.
//!
//! Healthy peers repair a damaged node before any client sees it. So each round makes its victim the only link between two quorums:
//!
//! 1. A minority is partitioned. The victim and the others acknowledge writes.
//! 2. The victim freezes at a crash point, and is killed or loses power.
//! 3. Those others are partitioned, the minority returns, and the victim starts.
//! 4. Clients read what was acknowledged, and write. That is step 1 of the next round.

use std::time::Duration;

use rand::RngExt;

use super::{Progress, SURVEY, Source};
use crate::nemesis::rounds::{Aftermath, Length, Load, Missed, Moment, NodeRole, Round, Rounds};
use crate::nemesis::target::Target;

const USUAL: [Moment; 5] = [
    Moment::Steady,
    Moment::CatchUp,
    Moment::Steady,
    Moment::Start,
    Moment::Election,
];

pub(super) struct CrashPoints<'a> {
    settings: &'a Rounds,
    /// The role of all victims, if the trial names one.
    role: Option<NodeRole>,
    /// The moment that waits for an undisturbed start of a node.
    postponed: Option<Moment>,
    has_asked_for_lag: bool,
}

impl<'a> CrashPoints<'a> {
    pub(super) fn new(settings: &'a Rounds, target: Option<&Target>) -> Self {
        let role = match target {
            Some(Target::Leader) => Some(NodeRole::Leader),
            Some(Target::Follower) => Some(NodeRole::Follower),
            _ => None,
        };
        Self {
            settings,
            role,
            postponed: None,
            has_asked_for_lag: false,
        }
    }

    /// Returns the moments in turn. Without partitions a node catches up when it starts, and no leader can be deposed.
    fn moments(&self, progress: &Progress<'_, '_>) -> Vec<Moment> {
        let named = if self.settings.during.is_empty() {
            &USUAL[..]
        } else {
            &self.settings.during
        };
        let elects = progress.has_quorums && progress.has_leader;
        Vec::from_iter(named.iter().map(|moment| match moment {
            Moment::CatchUp if !progress.has_quorums => Moment::Start,
            Moment::Election if !elects && named.contains(&Moment::Start) => Moment::Start,
            Moment::Election if !elects => Moment::Steady,
            moment => *moment,
        }))
    }

    fn victim(&self, moment: Moment, progress: &mut Progress<'_, '_>) -> NodeRole {
        match self.role {
            _ if matches!(
                moment,
                Moment::Election | Moment::CatchUp | Moment::TornWrite
            ) =>
            {
                NodeRole::Follower
            }
            Some(role) => role,
            None if moment != Moment::Start && progress.aim.wants_any_node(moment) => NodeRole::Any,
            None => match progress
                .aim
                .wants_leader(moment)
                .unwrap_or_else(|| progress.rng.random())
            {
                true => NodeRole::Leader,
                false => NodeRole::Follower,
            },
        }
    }
}

impl Source for CrashPoints<'_> {
    fn next(&mut self, progress: &mut Progress<'_, '_>) -> Option<Round> {
        let (settings, number) = (self.settings, progress.results.rounds.len() + 1);
        if number > 1 && progress.aim.points.known.is_empty() {
            return None;
        }
        let (postponed, moments) = (self.postponed.take(), self.moments(progress));
        let moment = postponed.or_else(|| progress.aim.next(&moments, progress.elapsed))?;
        let victim = self.victim(moment, progress);
        let mut round = Round {
            victim,
            fault: settings.by().at_no_call(),
            ..Round::default()
        };
        if settings.chains(moment) && progress.aim.points.restart.is_zero() && postponed.is_none() {
            // An undisturbed start shows its points, and for how many crashes a chain has time.
            self.postponed = Some(moment);
            return Some(round);
        }
        (round.fault, round.moment, round.quorum) = (settings.by().at_call(), moment, true);
        if number.is_multiple_of(3) != (moment == Moment::TornWrite) {
            round.load = Load::BlindWrites;
        }
        if settings.chains(moment) {
            round.length = Length::Chained;
        }
        match moment {
            Moment::Start => {
                let has_choice = self.role.is_none() && progress.has_leader && progress.size.0 > 1;
                progress
                    .aim
                    .note_start(has_choice.then_some(victim == NodeRole::Leader));
            }
            Moment::CatchUp => {
                // A long lag is for a snapshot, so a server that has sent none gets no second one.
                let is_long = settings.behind.is_some() && !progress.aim.only_appends(moment);
                self.has_asked_for_lag |= is_long;
                round.missed = if is_long {
                    Missed::Thousands
                } else {
                    Missed::Snapshot
                };
                // The victim serves from its memory, or from what it has stored of that.
                round.aftermath = if progress.rng.random() {
                    Aftermath::RestartVictim
                } else {
                    Aftermath::VictimServes
                };
            }
            // Only a second recovery shows a forgotten vote, or that writes behind a tear are lost.
            Moment::Election | Moment::TornWrite => round.aftermath = Aftermath::RestartVictim,
            _ => {}
        }
        Some(round)
    }

    fn conclude(&self, progress: &mut Progress<'_, '_>, _: bool) -> Result<String, String> {
        let (settings, mut moments) = (self.settings, self.moments(progress));
        if moments.contains(&Moment::Compaction) && !progress.has_large_values {
            progress
                .tally
                .coverage
                .limits
                .insert("the client wrote no large value".to_owned());
        }
        let has_points = |moment: &Moment| progress.aim.points.of(*moment).next().is_some();
        if progress.tally.coverage.points.is_empty() && !moments.iter().any(has_points) {
            moments.extend(USUAL);
        }
        moments
            .into_iter()
            .for_each(|moment| progress.cover(moment));
        let has_lagged = progress
            .results
            .rounds
            .iter()
            .any(|round| round.missed == Missed::Thousands);
        if let Some(writes) = settings
            .behind
            .filter(|_| self.has_asked_for_lag && !has_lagged)
        {
            progress.tally.untested = Some(format!(
                "the partitioned node did not miss {writes} writes in time, so it may have needed no snapshot"
            ));
        }
        let coverage = &mut progress.tally.coverage;
        coverage.lacked_time = settings.longest.is_some() && progress.elapsed >= settings.longest();
        match &settings.point {
            Some(point) if coverage.hit.is_empty() && !progress.is_ending => {
                let reached = Vec::from_iter(coverage.points.clone()).join(", ");
                Err(format!(
                    "no server came to the point {point}; it came to {reached}"
                ))
            }
            _ => Ok(coverage.to_string()),
        }
    }

    fn survey(&self) -> Duration {
        SURVEY.min(self.settings.time() / 4)
    }

    fn tells_story(&self) -> bool {
        false
    }
}
