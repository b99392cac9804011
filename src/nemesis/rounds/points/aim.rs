//! Chooses the next round, and the crash points of its trap: pure.
//!
//! A trap takes any point but those that it names, so it also finds those that no server has come to yet.
//!
//! # Invariants
//!
//! `tests` checks them against random servers.
//!
//! 1. No round begins after `longest`, once a point was hit.
//! 2. After `time`, rounds go on only while a point may be left. So they end, whatever the budget.
//! 3. With enough time, every point that servers keep coming to is hit.
//! 4. A moment without calls of its own gets a crash at a call of the load.
//! 5. Under load, the files with the clients' data go first, unless a trap has waited for them in vain.
//! 6. With enough time, both a leader and a follower crash while they start.
//!
//! `time` is longer for a server that restarts quickly, so that each point of its load is hit in several passes.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Known, Points, name, point};
use crate::hosts::agent::files::{Call, Point, Side, Site, Trap};
use crate::nemesis::rounds::{Fault, Moment, Rounds};

/// The side of each call on which most is at stake. Every other pass takes the other side, once the call's points were hit.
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
/// A point that this many traps have missed is not waited for. A trap still takes it if it comes.
const MOST_MISSES: u8 = 2;
/// The harm of a crash can depend on the operation that it interrupts. So the load's points get this many passes, if rounds
/// are this short, and within three times the trial's time.
const PASSES: (usize, Duration) = (4, Duration::from_secs(2));

/// A pass hits each point of a moment once. It ends when a trap for all the rest does not spring.
#[derive(Default)]
struct Pass {
    number: usize,
    /// Each with whether the victim led.
    spent: BTreeSet<(Site, bool)>,
}

/// Whose starts have had a trap. A primary recovers by other code than a standby, and only its own start shows those points.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Started {
    Nobody,
    Only { leader: bool },
    All,
}

/// The lowest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    misses: u8,
    /// The pass has hit the same call on the same file, from another caller or in the other role.
    is_variant: bool,
    lacks_data: bool,
    is_tried: bool,
    is_rare: bool,
    is_plain_call: bool,
}

pub(crate) struct Aim<'a> {
    rounds: &'a Rounds,
    pub(in crate::nemesis::rounds) points: Points,
    /// What the next crash does.
    pub by: Fault,
    passes: BTreeMap<Moment, Pass>,
    /// The sites that the last traps waited for.
    awaited: BTreeSet<Site>,
    /// The renames of a catch-up that have had a crash before them, and none after them.
    half_hit: BTreeSet<Point>,
    /// Whether a catch-up has passed without a crash. Until then its traps spare the points that earlier clusters have hit.
    has_seen_catch_up: bool,
    started: Started,
    turn: usize,
    /// After `time`, only points that were never hit are wanted.
    is_overtime: bool,
    /// How many rounds have begun since the last new point.
    fruitless: usize,
}

impl<'a> Aim<'a> {
    pub(crate) fn new(rounds: &'a Rounds) -> Self {
        Self {
            rounds,
            points: Points::default(),
            by: rounds.by(),
            passes: BTreeMap::new(),
            awaited: BTreeSet::new(),
            half_hit: BTreeSet::new(),
            has_seen_catch_up: false,
            started: Started::Nobody,
            turn: 0,
            is_overtime: false,
            fruitless: 0,
        }
    }

    /// The moment of the next round, among those that the cluster can have.
    pub(crate) fn next(&mut self, moments: &[Moment], elapsed: Duration) -> Option<Moment> {
        // One round of a slow system can take all the time.
        let is_owed =
            self.turn <= moments.len() && self.points.known.values().all(|known| !known.is_hit);
        self.is_overtime |= elapsed >= self.rounds.time() && !self.repeats_passes(elapsed);
        let may_go_on = elapsed < self.rounds.longest() && self.fruitless < moments.len() + 4;
        let at = |turn: usize| moments[turn % moments.len()];
        let turn = (self.turn..self.turn + moments.len()).find(|turn| {
            is_owed || !self.is_overtime || may_go_on && self.may_have_more(at(*turn))
        })?;
        self.turn = turn + 1;
        self.fruitless = if self.is_overtime {
            self.fruitless + 1
        } else {
            0
        };
        Some(at(turn))
    }

    fn repeats_passes(&self, elapsed: Duration) -> bool {
        let passes = self
            .passes
            .get(&Moment::Steady)
            .map_or(0, |pass| pass.number);
        self.rounds.during == [Moment::Steady]
            && passes < PASSES.0
            && elapsed < self.rounds.longest().min(self.rounds.time() * 3)
            && elapsed < PASSES.1 * u32::try_from(self.turn).unwrap_or(u32::MAX)
    }

    fn may_have_more(&self, moment: Moment) -> bool {
        self.passes.get(&moment).is_none_or(|pass| pass.number == 0)
            || self.unstarted_role(moment).is_some()
            || moment == Moment::CatchUp && !self.half_hit.is_empty()
            || [false, true]
                .into_iter()
                .any(|leads| !self.open(moment, leads).is_empty())
    }

    /// Whether the next victim should lead. None if either will do.
    pub(crate) fn wants_leader(&self, moment: Moment) -> Option<bool> {
        let best = |leads| {
            self.open(moment, leads)
                .first()
                .map(|(rank, _)| std::cmp::Reverse(*rank))
        };
        self.unstarted_role(moment)
            .or((best(true) != best(false)).then(|| best(true) > best(false)))
    }

    /// A victim gets traps in its start. `leads` is None if there is no choice of roles.
    pub(crate) fn note_start(&mut self, leads: Option<bool>) {
        self.started = match (self.started, leads) {
            (Started::Nobody, Some(leader)) => Started::Only { leader },
            _ => Started::All,
        };
    }

    fn unstarted_role(&self, moment: Moment) -> Option<bool> {
        match (moment, self.started) {
            (Moment::Start, Started::Only { leader }) => Some(!leader),
            _ => None,
        }
    }

    /// Whether the points that are left are rare. Then every node gets a trap, and the first that comes to one is the victim.
    pub(crate) fn wants_any_node(&self, moment: Moment) -> bool {
        let has_missed = self.points.of(moment).any(|(_, known)| known.misses > 0);
        self.rounds.point.is_none()
            && (self.is_overtime || moment == Moment::Compaction || has_missed)
    }

    fn is_spent(&self, moment: Moment, site: &Site, leads: bool) -> bool {
        // A node may save its own snapshot and its leader's under one name.
        let is_same = |other: &Site| match moment {
            Moment::CatchUp => other == site,
            _ => (&other.point, other.commit()) == (&site.point, site.commit()),
        };
        let pass = self.passes.get(&moment);
        if self.is_overtime && pass.is_some_and(|pass| pass.number > 0) {
            let mut known = self.points.known.iter();
            return known
                .any(|((when, other), known)| known.is_hit && *when == moment && is_same(other));
        }
        // Leaders and followers append to their logs by different paths.
        let has_roles = moment == Moment::Steady && self.points.is_routine(site);
        let mut spent = pass.iter().flat_map(|pass| &pass.spent);
        spent.any(|(other, led)| is_same(other) && (*led == leads || !has_roles))
    }

    /// The sites that are worth waiting for, the best first.
    fn open(&self, moment: Moment, leads: bool) -> Vec<(Rank, &Site)> {
        let has_roles = matches!(moment, Moment::Steady | Moment::Start);
        let open = self.points.of(moment).filter(|(site, known)| {
            (known.roles[usize::from(leads)] || !has_roles)
                && known.misses < MOST_MISSES
                && !self.is_spent(moment, site, leads)
        });
        let mut open =
            Vec::from_iter(open.map(|(site, known)| (self.rank(moment, site, known), site)));
        open.sort();
        open
    }

    fn rank(&self, moment: Moment, site: &Site, known: &Known) -> Rank {
        let mut spent = self
            .passes
            .get(&moment)
            .into_iter()
            .flat_map(|pass| &pass.spent);
        // The first point is where clients wait for their acknowledgements. It goes first in both roles.
        let is_log = spent.clone().count() == 1;
        Rank {
            misses: known.misses,
            is_variant: spent
                .any(|(other, _)| other.point == site.point && (other != site || !is_log)),
            lacks_data: !self.points.holds_data(site),
            is_tried: self.rounds.tried.contains(&name(moment, &site.point, 1)),
            is_rare: !self.points.is_routine(site),
            is_plain_call: site.point.call > Call::Truncate,
        }
    }

    /// A trap for each of some nodes, by whether it leads.
    /// `chain` is the number of crashes in a row for which there is time, if the victim crashes again while it starts.
    pub(crate) fn traps(
        &mut self,
        moment: Moment,
        leads: &[bool],
        chain: Option<usize>,
    ) -> Vec<Trap> {
        self.awaited.clear();
        Vec::from_iter(leads.iter().map(|leads| self.trap(moment, *leads, chain)))
    }

    /// A trap for the next call of the load, even if that has had its crash.
    pub(crate) fn any_call(&mut self, leads: bool) -> Trap {
        Trap {
            except: Vec::new(),
            ..self.traps(Moment::Steady, &[leads], Some(0)).remove(0)
        }
    }

    fn trap(&mut self, moment: Moment, leads: bool, chain: Option<usize>) -> Trap {
        let fails = self.by == Fault::DiskError;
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
        if let Some(named) = self.rounds.named() {
            return Trap {
                at: vec![named[self.turn.saturating_sub(1) % named.len()].clone()],
                ..trap
            };
        }
        if needs_tear {
            return Trap {
                at_any: vec![(Side::After, Call::Write)],
                ..trap
            };
        }
        let is_flipped =
            self.passes.entry(moment).or_default().number % 2 == 1 && !self.is_overtime;
        let open = self.open(moment, leads);
        // Points that are too rare to wait for one by one are taken as they come.
        let takes_any = self.wants_any_node(moment);
        let count = chain
            .unwrap_or_else(|| open.partition_point(|(rank, _)| takes_any || *rank == open[0].0));
        let (awaited, later) = open.split_at(count.min(open.len()));
        let sided = |(side, call)| match (side, is_flipped && self.has_hit_all(moment, call)) {
            _ if fails => (Side::Before, call),
            (Side::Before, true) => (Side::After, call),
            (Side::After, true) => (Side::Before, call),
            (side, false) => (side, call),
        };
        let at_any = EXPOSED.map(sided).into();
        let mut except = self.points.sites();
        except.retain(|site| {
            self.is_of_other_moment(moment, site, chain.is_some())
                || self.is_spent(moment, site, leads)
        });
        except.extend(
            later
                .iter()
                .filter(|(rank, _)| rank.misses == 0)
                .map(|(_, site)| site),
        );
        let except = except.into_iter().cloned().collect();
        let awaited = Vec::from_iter(awaited.iter().map(|(_, site)| (*site).clone()));
        self.awaited.extend(awaited);
        let trap = Trap {
            at_any,
            except,
            ..trap
        };
        match moment {
            Moment::CatchUp => self.for_catch_up(trap),
            _ => trap,
        }
    }

    /// A catch-up is too costly for several passes, and a rename is where it takes effect. So each rename gets a crash before it, and
    /// in the next catch-up one after it.
    fn for_catch_up(&self, mut trap: Trap) -> Trap {
        for (side, _) in trap
            .at_any
            .iter_mut()
            .filter(|(_, call)| *call == Call::Rename)
        {
            *side = Side::Before;
        }
        trap.at.extend(
            self.half_hit
                .iter()
                .map(|point| (Side::After, point.clone())),
        );
        let tried = self.rounds.tried.iter().filter(|_| !self.has_seen_catch_up);
        trap.spared
            .extend(tried.filter_map(|name| point(name.strip_suffix(super::IN_CATCH_UP)?)));
        trap
    }

    /// Whether a trap of this moment ignores the site. The appends of the load would otherwise spring every trap first, while its
    /// rare calls stay, since they may do more harm in another moment.
    fn is_of_other_moment(&self, moment: Moment, site: &Site, is_chain: bool) -> bool {
        let points = &self.points;
        let is_of_load = points.occurs(Moment::Steady, site);
        match moment {
            Moment::Compaction => is_of_load,
            Moment::Start => {
                is_of_load && points.is_routine(site) && points.of(moment).next().is_some()
            }
            Moment::CatchUp | Moment::Election if !self.only_appends(moment) => {
                points.is_routine(site)
                    || is_chain && !is_of_load && points.occurs(Moment::Start, site)
            }
            _ => false,
        }
    }

    /// Whether this call has had a crash at each point that is still waited for. A rare point may get only one.
    fn has_hit_all(&self, moment: Moment, call: Call) -> bool {
        let all = Vec::from_iter(
            self.points
                .of(moment)
                .filter(|(site, _)| site.point.call == call),
        );
        let hit = all.iter().filter(|(_, known)| known.is_hit);
        let hit = BTreeSet::from_iter(hit.map(|(site, _)| (&site.point, site.commit())));
        !hit.is_empty()
            && all.iter().all(|(site, known)| {
                hit.contains(&(&site.point, site.commit())) || known.misses >= MOST_MISSES
            })
    }

    /// Whether a trap has waited through this moment, and the server made no call there that the load does not make.
    pub(crate) fn only_appends(&self, moment: Moment) -> bool {
        self.passes.get(&moment).is_some_and(|pass| pass.number > 0)
            && self.points.of(moment).next().is_none()
    }

    /// Whether the last traps wait for a point that some server has come to.
    pub(crate) fn awaits_known(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Where the last trap sprang.
    pub(crate) fn learn(&mut self, moment: Moment, leads: bool, hit: Option<Site>) {
        self.has_seen_catch_up |= moment == Moment::CatchUp && hit.is_none();
        if let Some(site) = hit {
            let is_rename = moment == Moment::CatchUp
                && site.point.call == Call::Rename
                && self.by != Fault::DiskError;
            if is_rename && !self.half_hit.remove(&site.point) {
                self.half_hit.insert(site.point.clone());
            }
            let known = self.points.see(moment, &site, leads);
            known.misses = 0;
            if !std::mem::replace(&mut known.is_hit, true) {
                self.fruitless = 0;
            }
            self.passes
                .entry(moment)
                .or_default()
                .spent
                .insert((site, leads));
            return;
        }
        for site in std::mem::take(&mut self.awaited) {
            let known = self.points.known.get_mut(&(moment, site));
            known.into_iter().for_each(|known| known.misses += 1);
        }
        if self
            .open(moment, leads)
            .iter()
            .all(|(rank, _)| rank.misses > 0)
        {
            let pass = self.passes.entry(moment).or_default();
            pass.number += 1;
            pass.spent.clear();
        }
    }
}
