//! The crash points that servers have reached, by moment. This module and `aim` are pure.

mod aim;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) use self::aim::Aim;
use super::Moment;
use crate::hosts::agent::files::{Call, Point, Site, Visited};
use crate::settings;

/// A point is routine if a server came to it this often, and at least a tenth as often as to any other.
const ROUTINE: u64 = 20;
/// A start may go on in the background for this long after the server is ready.
const AFTER_READY: Duration = Duration::from_secs(3);
/// This ends the name of a point in a catch-up.
const IN_CATCH_UP: &str = " in a catch-up";

#[derive(Default)]
pub(super) struct Known {
    /// Whether followers came to it, and leaders.
    pub roles: [bool; 2],
    pub is_hit: bool,
    /// How many traps have waited for it in vain.
    pub misses: u8,
}

#[derive(Default)]
pub(super) struct Points {
    pub known: BTreeMap<(Moment, Site), Known>,
    /// The last report of each node.
    counts: BTreeMap<usize, BTreeMap<Site, u64>>,
    routine: BTreeSet<Point>,
    with_data: BTreeSet<String>,
    twins: BTreeSet<Site>,
    /// The longest uptime of a server that came to each site under load.
    uptimes: BTreeMap<Site, Duration>,
    /// How long the last victim took to start.
    pub restart: Duration,
}

impl Points {
    /// Takes a report of a node that was in this moment since its last one. The first has the set-up, which does not count.
    pub(super) fn take(&mut self, node: usize, (moment, leads): (Moment, bool), all: &[Visited]) {
        let counts = all.iter().map(|one| (one.site.clone(), one.count));
        let earlier = self.counts.insert(node, counts.collect());
        let most = all.iter().map(|one| one.count).max().unwrap_or(0);
        for Visited {
            site,
            count,
            holds_data,
            is_twin,
            uptime,
        } in all
        {
            self.twins.extend(is_twin.then(|| site.clone()));
            self.with_data
                .extend(holds_data.then(|| site.point.file.clone()));
            if earlier
                .as_ref()
                .is_some_and(|earlier| earlier.get(site) != Some(count))
            {
                self.see(moment, site, leads);
                if moment == Moment::Steady {
                    let longest = self.uptimes.entry(site.clone()).or_default();
                    *longest = (*longest).max(*uptime);
                }
                if moment == Moment::Steady && *count >= ROUTINE.max(most / 10) {
                    self.routine.insert(site.point.clone());
                }
            }
        }
    }

    pub(super) fn see(&mut self, moment: Moment, site: &Site, leads: bool) -> &mut Known {
        let known = self.known.entry((moment, site.clone())).or_default();
        known.roles[usize::from(leads)] = true;
        known
    }

    /// Every site that a server has come to, also in the set-up.
    pub(super) fn sites(&self) -> BTreeSet<&Site> {
        let reported = self.counts.values().flat_map(BTreeMap::keys);
        reported
            .chain(self.known.keys().map(|(_, site)| site))
            .collect()
    }

    pub(super) fn is_routine(&self, site: &Site) -> bool {
        self.routine.contains(&site.point)
    }

    pub(super) fn holds_data(&self, site: &Site) -> bool {
        self.with_data.contains(&site.point.file)
    }

    pub(super) fn occurs(&self, moment: Moment, site: &Site) -> bool {
        let known = self.known.get(&(moment, site.clone()));
        known
            .is_some_and(|known| known.is_hit || moment != Moment::Steady || !self.ends_start(site))
    }

    /// Whether the load has this call only since a start went on in the background, as when it removes old files.
    fn ends_start(&self, site: &Site) -> bool {
        let is_early = |uptime: &Duration| *uptime < self.restart + AFTER_READY;
        self.uptimes.get(site).is_some_and(is_early) && self.occurs(Moment::Start, site)
    }

    /// Whether the call is there because of the moment. The load goes on in all of them, and a chain of crashes has starts.
    pub(super) fn is_own(&self, moment: Moment, site: &Site) -> bool {
        let others: &[Moment] = match moment {
            Moment::Start | Moment::Compaction => &[Moment::Steady],
            Moment::CatchUp => &[Moment::Steady, Moment::Start],
            Moment::Election => &[Moment::Steady, Moment::Start, Moment::CatchUp],
            _ => &[],
        };
        !others.iter().any(|other| self.occurs(*other, site))
            && (others.len() < 2 || !self.is_routine(site))
    }

    /// No trap waits for such a call, since the keys' files have it too. In a start it comes without waiting.
    fn is_rare_twin(&self, moment: Moment, site: &Site) -> bool {
        moment != Moment::Start && self.twins.contains(site) && !self.is_routine(site)
    }

    pub(super) fn of(&self, moment: Moment) -> impl Iterator<Item = (&Site, &Known)> {
        self.known.iter().filter_map(move |((other, site), known)| {
            let counts = || {
                self.occurs(moment, site)
                    && self.is_own(moment, site)
                    && !self.is_rare_twin(moment, site)
            };
            (*other == moment && (known.is_hit || counts())).then_some((site, known))
        })
    }

    /// The names of a moment's points, each with whether it was hit. Commits to one file are numbered, the hit ones first.
    pub(super) fn named(&self, moment: Moment) -> Vec<(String, bool)> {
        let mut points: BTreeMap<&Point, BTreeMap<u16, bool>> = BTreeMap::new();
        for (site, known) in self.of(moment) {
            *points
                .entry(&site.point)
                .or_default()
                .entry(site.commit())
                .or_default() |= known.is_hit;
        }
        let named = points.into_iter().flat_map(|(point, commits)| {
            let hit = commits.values().filter(|is_hit| **is_hit).count();
            (1..=commits.len()).map(move |number| (name(moment, point, number), number <= hit))
        });
        named.collect()
    }

    /// Whether a running server rolled, compacted or replaced a file.
    pub(super) fn has_replaced_files(&self) -> bool {
        self.known.keys().any(|(moment, site)| {
            *moment != Moment::Start
                && matches!(site.point.call, Call::Rename | Call::Remove | Call::Create)
        })
    }
}

/// Returns the name of a crash point. `commit` numbers the places in the code from which the server commits to that file.
pub(super) fn name(moment: Moment, point: &Point, commit: usize) -> String {
    let when = match moment {
        Moment::Start => " in a start",
        Moment::CatchUp => IN_CATCH_UP,
        Moment::Election => " in an election",
        _ => "",
    };
    match commit {
        1 => format!("{point}{when}"),
        _ => format!("{point}{when} (commit {commit})"),
    }
}

/// Parses a call and a file, as in `fsync wal`.
pub(super) fn point(name: &str) -> Option<Point> {
    let (call, file) = name.split_once(' ')?;
    Some(Point {
        call: settings::of_data(call.into()).ok()?,
        file: file.to_owned(),
    })
}
