//! The sources of rounds. A source reads no clock and touches no node: it sees only its [`Progress`].

mod crash_points;
pub(super) mod elections;
mod procedures;
mod random;

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;

use super::points::Aim;
use super::procedures::Outcome;
use super::{Moment, Results, Round, Rounds, Tally, settings};
use crate::nemesis::target::Target;

/// How long the load is watched for its crash points before the first round.
const SURVEY: Duration = Duration::from_millis(1500);

/// The state of the cluster between two rounds.
pub(super) struct Progress<'p, 'a> {
    /// The time since the fault began, and the time until the load must end.
    pub elapsed: Duration,
    pub left: Duration,
    pub is_ending: bool,
    /// The number of members in the shard that gets the faults, and in all shards.
    pub size: (usize, usize),
    pub has_all_members: bool,
    pub has_leader: bool,
    /// Whether the cluster goes on while a minority is partitioned.
    pub has_quorums: bool,
    pub has_coordinator: bool,
    pub has_large_values: bool,
    /// The names of the file's actions, each with whether it has a proof.
    pub actions: Vec<(String, bool)>,
    pub outcome: &'p mut Outcome,
    /// The crash points that servers have reached, and those that were hit. All sources share them.
    pub aim: &'p mut Aim<'a>,
    pub rng: &'p mut ChaCha8Rng,
    pub tally: &'p mut Tally,
    /// This has the rounds so far, as they really went.
    pub results: &'p mut Results,
}

pub(super) trait Source {
    /// Returns the next round, or `None` after the last one.
    fn next(&mut self, progress: &mut Progress<'_, '_>) -> Option<Round>;

    /// Notes what the rounds have left untested. Returns the words for what they did, or why they missed their aim altogether.
    fn conclude(
        &self,
        progress: &mut Progress<'_, '_>,
        has_finished: bool,
    ) -> Result<String, String>;

    /// Returns how long the load is watched before the first round.
    fn survey(&self) -> Duration {
        Duration::ZERO
    }

    /// Whether its rounds mostly wait, so that the load can be sparse between their events.
    fn mostly_waits(&self) -> bool {
        false
    }

    /// Whether a report needs the events of its rounds. Otherwise the list of crashes says all.
    fn tells_story(&self) -> bool {
        true
    }
}

pub(super) fn of<'a>(settings: &'a Rounds, target: Option<&Target>) -> Box<dyn Source + 'a> {
    match settings.source {
        settings::Source::CrashPoints if settings.cuts_elections() => {
            Box::new(elections::Agenda::new(settings))
        }
        settings::Source::CrashPoints => Box::new(crash_points::CrashPoints::new(settings, target)),
        settings::Source::Procedures => Box::new(procedures::Procedures::new(settings)),
        settings::Source::Random => Box::new(random::Random::new(settings)),
    }
}

/// Counts the rounds and the points of every moment in which one was hit, and then lets the source conclude.
pub(super) fn conclude(
    source: &dyn Source,
    progress: &mut Progress<'_, '_>,
    has_finished: bool,
) -> Result<String, String> {
    progress.tally.coverage.rounds = progress.results.rounds.len();
    let hit = progress
        .tally
        .crashes
        .iter()
        .filter(|crash| crash.at.is_some());
    for moment in BTreeSet::from_iter(hit.map(|crash| crash.during)) {
        progress.cover(moment);
    }
    source.conclude(progress, has_finished)
}

impl Progress<'_, '_> {
    /// Adds the crash points of a moment to the coverage.
    fn cover(&mut self, moment: Moment) {
        let (points, coverage) = (&self.aim.points, &mut self.tally.coverage);
        for (name, is_hit) in points.named(moment) {
            coverage.hit.extend(is_hit.then(|| name.clone()));
            coverage.points.insert(name);
        }
        coverage.replaces_files = Some(points.has_replaced_files());
    }

    /// Whether the load may end in the middle of a further procedure.
    fn is_short_of_time(&self, settings: &Rounds) -> bool {
        self.left < settings.timeout() * 2
    }

    /// Marks the run as untested, unless a procedure has shown a violation.
    fn note_unfinished(&mut self, settings: &Rounds) {
        if self.results.breaches.is_empty() {
            self.results.is_unfinished |= self.is_ending && settings.takes_nodes_out();
            let why = match self.is_ending {
                true => "the procedures needed more time than the trial or --time gave them",
                false => "the procedures did not come to their end",
            };
            self.results.untested.get_or_insert(why.to_owned());
        }
    }
}

fn many(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
