//! Decides when the servers are frozen.

use std::time::{Duration, Instant};

use super::gate::Keeper;
use super::sites::Sites;
use super::{Caller, Reply, Tracee};
use crate::hosts::agent::files::{Call, Hit, Side, Site, Trap};

/// Frozen servers go on after this time, in case schism is gone.
const LEASE: Duration = Duration::from_secs(60);
/// Once a frozen process is killed, the others go on after this time, unless they are killed too.
const KILL_TIME: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Trapper {
    pub sites: Sites,
    pub gate: Keeper,
    armed: Option<Trap>,
    /// When a server last wrote, or was thawed.
    quiet_since: Option<Instant>,
    sprung: Option<Sprung>,
    /// Set when all servers have stopped.
    hit: Option<Hit>,
    listeners: Vec<(Reply, Instant)>,
}

struct Sprung {
    caller: Option<Caller>,
    hit: Hit,
    phase: Phase,
    until: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Lingering,
    Freezing,
    Frozen,
    Dying,
}

impl Trapper {
    pub(super) fn arm(&mut self, trap: Trap) {
        self.disarm();
        self.armed = Some(trap);
    }

    pub(super) fn disarm(&mut self) {
        (self.armed, self.hit) = (None, None);
        for (reply, _) in self.listeners.drain(..) {
            reply.send(&self.hit);
        }
    }

    /// A server has come to a point. Returns whether the trap springs.
    pub(super) fn reach(
        &mut self,
        caller: Caller,
        side: Side,
        site: &Site,
        can_tear: bool,
    ) -> bool {
        let (point, quiet_since) = (&site.point, self.quiet_since);
        if side == Side::After {
            self.sites.count(caller.thread, site);
            if point.call == Call::Write {
                self.quiet_since = Some(Instant::now());
            }
        }
        if self.sprung.is_some()
            || self
                .armed
                .as_ref()
                .is_some_and(|trap| trap.needs_tear && !can_tear)
        {
            return false;
        }
        let Some(trap) = self.armed.take_if(|trap| {
            let is_wanted = trap.at.iter().any(|at| (at.0, &at.1) == (side, point))
                || trap.at_any.contains(&(side, point.call))
                    && !trap.except.contains(site)
                    && !trap.spared.contains(point);
            is_wanted
                && quiet_since.is_none_or(|since| since.elapsed() >= trap.quiet)
                && !self.gate.awaits_data()
        }) else {
            return false;
        };
        let neighbour = match side {
            Side::Before => self.sites.before(caller.thread, site),
            Side::After => self.sites.usually_after(site),
        };
        self.sprung = Some(Sprung {
            caller: Some(caller),
            hit: Hit {
                side,
                point: point.clone(),
                neighbour,
                caller: site.caller,
            },
            phase: Phase::Lingering,
            until: Instant::now() + trap.linger,
        });
        self.freeze_if_due();
        true
    }

    /// Returns whether the other threads are to stop now.
    pub(super) fn freeze_if_due(&mut self) -> bool {
        let is_due = self.phase() == Some(Phase::Lingering) && self.has_expired();
        if is_due {
            self.enter(Phase::Freezing, LEASE);
        }
        is_due
    }

    /// All threads have stopped.
    pub(super) fn confirm(&mut self) {
        self.enter(Phase::Frozen, LEASE);
        self.hit = self.sprung.as_ref().map(|sprung| sprung.hit.clone());
    }

    /// A server's process was killed.
    pub(super) fn note_victim(&mut self) {
        self.sites.note_kill();
        if self.phase() == Some(Phase::Frozen) {
            self.enter(Phase::Dying, KILL_TIME);
        }
    }

    /// A thread has ended.
    pub(super) fn forget(&mut self, thread: Tracee) {
        self.sites.forget(thread);
        if let Some(sprung) = &mut self.sprung
            && sprung
                .caller
                .take_if(|caller| caller.thread == thread)
                .is_some()
        {
            self.enter(Phase::Dying, KILL_TIME);
        }
    }

    /// Returns the caller if its call is still to be made.
    pub(super) fn thaw(&mut self) -> Option<Caller> {
        let sprung = self.sprung.take()?;
        self.quiet_since = Some(Instant::now());
        sprung.caller.filter(|_| sprung.hit.side == Side::Before)
    }

    pub(super) fn report_to(&mut self, reply: Reply, limit: Duration) {
        self.listeners.push((reply, Instant::now() + limit));
    }

    pub(super) fn report(&mut self) {
        if matches!(self.phase(), Some(Phase::Lingering | Phase::Freezing)) {
            return;
        }
        if self
            .listeners
            .iter()
            .any(|(_, limit)| self.armed.is_none() || *limit <= Instant::now())
        {
            self.armed = None;
            self.listeners
                .drain(..)
                .for_each(|(reply, _)| reply.send(&self.hit));
        }
    }

    pub(super) fn holds(&self, thread: Tracee) -> bool {
        self.sprung
            .as_ref()
            .and_then(|sprung| sprung.caller)
            .is_some_and(|caller| caller.thread == thread)
    }

    pub(super) fn is_busy(&self) -> bool {
        self.sprung.is_some() || !self.listeners.is_empty() || self.gate.is_set()
    }

    pub(super) fn is_freezing(&self) -> bool {
        self.phase() == Some(Phase::Freezing)
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.phase().is_some_and(|phase| phase != Phase::Lingering)
    }

    pub(super) fn has_victims(&self) -> bool {
        self.phase() == Some(Phase::Dying)
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_frozen() && self.has_expired()
    }

    fn has_expired(&self) -> bool {
        self.sprung
            .as_ref()
            .is_some_and(|sprung| sprung.until <= Instant::now())
    }

    fn phase(&self) -> Option<Phase> {
        self.sprung.as_ref().map(|sprung| sprung.phase)
    }

    fn enter(&mut self, phase: Phase, lasts: Duration) {
        if let Some(sprung) = &mut self.sprung {
            (sprung.phase, sprung.until) = (phase, Instant::now() + lasts);
        }
    }
}
