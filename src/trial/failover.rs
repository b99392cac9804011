//! Whether a run tests the claim `fails-over`, and with which bound.

use std::time::Duration;

use super::Scenario;
use super::claim::{Claim, Expected};
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Trigger;
use crate::systems::description::Failover;

/// The faults of the standard trials wait a little longer.
const USUAL_BOUND: Duration = Duration::from_secs(40);
/// The duration of a fault that waits for a failover, where nothing fails over.
pub(crate) const WITHOUT_FAILOVER: Duration = Duration::from_secs(4);

impl Scenario {
    /// A leader that is away for so long without a successor will get none.
    pub(crate) fn failover_bound(&self) -> Duration {
        self.system
            .described()
            .and_then(|system| system.timing.failover_within)
            .unwrap_or(USUAL_BOUND)
    }

    /// Whether the trial or the system file names the claim `fails-over`.
    fn claims_failover(&self) -> bool {
        let is_stated = |claim: &String| *claim == Claim::FAILS_OVER;
        self.expect.contains_key(&Claim::FAILS_OVER)
            || self
                .system
                .is(|system| system.claims().iter().any(is_stated))
    }

    /// None if only the system's behaviour can tell.
    pub(crate) fn stated_failover(&self) -> Option<Failover> {
        let system = self.system.described()?;
        match self.system.is_promoted() {
            true => Some(Failover::Manual),
            false => self
                .claims_failover()
                .then_some(Failover::Automatic)
                .or(system.promises.failover),
        }
    }

    /// How long any connected majority may take no write. Systems without consensus rightly refuse one that may lack writes.
    pub(crate) fn majority_bound(&self) -> Option<Duration> {
        let system = self.system.described()?;
        let is_promised = self.expect.get(&Claim::LINEARIZABLE) == Some(&Expected::Held)
            || self.claims_failover();
        (is_promised
            && self.stated_failover() == Some(Failover::Automatic)
            && system.exceptions().all(|(claim, _)| *claim != Claim::FAILS_OVER)
            // Fresh clients must reach each node, and all members must be there.
            && !system.client.chooses && system.client.through.is_none()
            && (!self.runs_procedures() || self.random_rounds().is_some())
            && self.faults.len() == 1)
            .then(|| self.failover_bound().max(self.load.recovery()))
    }

    /// Whether a fault may last for the whole bound, and none slows the other nodes down.
    pub(crate) fn tests_failover(&self) -> bool {
        let takes_away = |kind| {
            matches!(
                kind,
                Kind::Partition | Kind::Kill | Kind::Stop | Kind::Pause
            )
        };
        self.system.described().is_some()
            && !self.policy().measures_failover
            && self.stated_failover().map_or(
                self.system.has_leader() && !self.policy().is_drawn,
                |stated| stated == Failover::Automatic,
            )
            && self
                .faults
                .iter()
                .all(|fault| takes_away(fault.effect.kind()))
            && self
                .faults
                .iter()
                .any(|fault| fault.lasts > self.failover_bound())
    }

    /// Whether the system file says that no other node ever leads.
    pub(crate) fn has_fixed_primary(&self) -> bool {
        self.stated_failover() == Some(Failover::Manual)
            && self.system.has_leader()
            && !self.system.is_promoted()
    }

    /// Drops the faults and situations that wait for a new leader.
    pub(crate) fn do_without_failover(&mut self) {
        self.reach.retain(|situation| !situation.needs_failover());
        let elected = self
            .faults
            .iter()
            .position(|fault| fault.trigger() == Some(&Trigger::NewLeader));
        self.faults.truncate(elected.unwrap_or(usize::MAX));
        for fault in &mut self.faults {
            if elected.is_some() || fault.awaits_failover() {
                (fault.reaction.heal_when, fault.reaction.heal_delay) = (None, None);
                fault.lasts = WITHOUT_FAILOVER;
            }
        }
    }

    /// Gives the faults of a standard trial the bound of its system.
    pub(crate) fn wait_for_failovers(&mut self) {
        let bound = self.failover_bound();
        for fault in self
            .faults
            .iter_mut()
            .filter(|fault| fault.reaction.heal_when.is_some() && fault.lasts > USUAL_BOUND)
        {
            if bound > USUAL_BOUND || fault.awaits_failover() {
                fault.lasts = fault.lasts - USUAL_BOUND + bound;
                self.load.time += bound.saturating_sub(USUAL_BOUND);
            }
        }
    }
}
