//! Chooses the crash points of the next episode: pure.
//!
//! A trap takes any point that this pass has not hit, so it also finds those that no server has come to yet. A pass ends when
//! its trap no longer springs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::hosts::agent::files::{Call, Point, Side, Trap};
use crate::nemesis::effects::crashes::{Crashes, Harm, Moment, point};

/// Where most is at stake. The first three have the first pass to themselves.
const EXPOSED: [(Side, Call); 6] = [
    (Side::Before, Call::Fsync),
    (Side::After, Call::Rename),
    (Side::After, Call::Truncate),
    (Side::After, Call::Remove),
    (Side::After, Call::Create),
    (Side::After, Call::Write),
];
/// A call can be this slow. Meanwhile other threads may acknowledge what is not yet on the disk.
const LINGER: Duration = Duration::from_millis(40);
/// A point is frequent if a server came to it this often, and at least a tenth as often as to any other.
const FREQUENT: u64 = 20;

#[derive(Clone, Default)]
struct Pass {
    number: usize,
    /// Each with whether the victim led.
    hit: BTreeSet<(Point, bool)>,
}

pub(super) struct Aim<'a> {
    crashes: &'a Crashes,
    passes: BTreeMap<Moment, Pass>,
    frequent: BTreeSet<Point>,
}

impl<'a> Aim<'a> {
    pub(super) fn new(crashes: &'a Crashes) -> Self {
        Self {
            crashes,
            passes: BTreeMap::new(),
            frequent: BTreeSet::new(),
        }
    }

    pub(super) fn count(&mut self, points: &[(Point, u64)]) {
        let most = points.iter().map(|(_, count)| *count).max().unwrap_or(0);
        let frequent = points
            .iter()
            .filter(|(_, count)| *count >= FREQUENT.max(most / 10));
        self.frequent
            .extend(frequent.map(|(point, _)| point.clone()));
    }

    fn pass(&mut self, moment: Moment) -> &mut Pass {
        let tried = self.crashes.tried.iter().filter_map(|name| point(name));
        self.passes.entry(moment).or_insert_with(|| Pass {
            // A start has few points, and a failed write matters as much as a failed sync.
            number: usize::from(
                moment == Moment::Recovery
                    || self.crashes.sweeps(moment)
                    || self.crashes.by == Harm::DiskError
                    || !self.crashes.tried.is_empty(),
            ),
            hit: tried
                .flat_map(|point| [(point.clone(), false), (point, true)])
                .collect(),
        })
    }

    pub(super) fn trap(&mut self, moment: Moment, leads: bool) -> Trap {
        let fails = self.crashes.by == Harm::DiskError;
        let needs_tear = moment == Moment::TornWrite;
        let trap = Trap {
            linger: if fails || needs_tear {
                Duration::ZERO
            } else {
                LINGER
            },
            needs_tear,
            ..Trap::default()
        };
        if let Some(named) = self.crashes.named() {
            return Trap {
                at: vec![named],
                ..trap
            };
        }
        if needs_tear {
            return Trap {
                at_any: vec![(Side::After, Call::Write)],
                ..trap
            };
        }
        let Pass { number, hit } = self.pass(moment).clone();
        let calls = &EXPOSED[..if number == 0 { 3 } else { EXPOSED.len() }];
        let sided = |&(side, call)| match (side, number > 0 && number % 2 == 0) {
            _ if fails => (Side::Before, call),
            (Side::Before, true) => (Side::After, call),
            (Side::After, true) => (Side::Before, call),
            (side, false) => (side, call),
        };
        // Leaders and followers append to their logs by different paths.
        let spent = hit
            .into_iter()
            .filter(|(point, led)| *led == leads || !self.frequent.contains(point));
        // The appends of the load would spring every trap before what is special to a moment.
        let routine = self
            .frequent
            .iter()
            .filter(|_| matches!(moment, Moment::CatchUp | Moment::Election));
        Trap {
            at_any: calls.iter().map(sided).collect(),
            except: spent
                .map(|(point, _)| point)
                .chain(routine.cloned())
                .collect(),
            ..trap
        }
    }

    /// Whether an episode under load still has a frequent point to try on a leader, or on a follower.
    pub(super) fn lacks(&mut self, leads: bool) -> bool {
        let hit = self.pass(Moment::Load).hit.clone();
        self.frequent.iter().any(|point| {
            hit.contains(&(point.clone(), !leads)) && !hit.contains(&(point.clone(), leads))
        })
    }

    pub(super) fn learn(&mut self, moment: Moment, leads: bool, hit: Option<&Point>) {
        let pass = self.pass(moment);
        match hit {
            Some(point) => drop(pass.hit.insert((point.clone(), leads))),
            None if pass.number == 0 => pass.number = 1,
            None => {
                *pass = Pass {
                    number: pass.number + 1,
                    hit: BTreeSet::new(),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Where the traps spring in a follower that makes these calls over and over.
    fn hits(by: Harm, moment: Moment, episodes: usize) -> Vec<String> {
        let calls = [
            ("write wal", 900),
            ("fsync wal", 900),
            ("create tmp", 2),
            ("rename tmp", 2),
        ]
        .map(|(name, count)| (point(name).unwrap(), count));
        let crashes = Crashes {
            by,
            ..Crashes::default()
        };
        let mut aim = Aim::new(&crashes);
        aim.count(&calls);
        let hits = (0..episodes).filter_map(|_| {
            let trap = aim.trap(moment, false);
            let mut open = calls
                .iter()
                .filter(|(point, _)| !trap.except.contains(point));
            let hit = open.find_map(|(point, _)| {
                Some((
                    trap.at_any.iter().find(|(_, call)| *call == point.call)?.0,
                    point,
                ))
            });
            aim.learn(moment, false, hit.map(|(_, point)| point));
            hit.map(|(side, point)| format!("{side:?} {point}"))
        });
        hits.collect()
    }

    #[test]
    fn syncs_and_renames_go_first_and_then_every_point_from_both_sides() {
        let all = hits(Harm::PowerLoss, Moment::Load, 10);
        assert_eq!(all[..2], ["Before fsync wal", "After rename tmp"]);
        assert_eq!((all.len(), BTreeSet::from_iter(&all).len()), (8, 8));
    }

    #[test]
    fn a_catch_up_is_not_spent_on_appends_and_an_error_comes_before_its_call() {
        let all = hits(Harm::DiskError, Moment::CatchUp, 3);
        assert_eq!(all, ["Before create tmp", "Before rename tmp"]);
    }
}
