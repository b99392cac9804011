//! The fixed order of the standard trials.

use crate::trial::Scenario;
use crate::trial::situation::Situation::{self, LaggingNode, PartialPartition, QuorumLoss};

/// A place in the order.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Named(&'static str),
    /// The scripts that aim at this situation.
    Reaching(Situation),
    /// The other trials with a fixed script of faults, which take seconds.
    Scripts,
    /// The other trials with crashes or procedures, and the rounds of an upgrade, a resizing or a further workload.
    Directed,
    /// The other clusters with rounds, which differ only in their settings.
    FurtherRounds,
}

/// The first trials are short and measure a failover. The next ones have found the most bugs for their time.
/// The scripts for quorums precede `far-behind`, because on a slow server it takes the place of two labs for minutes.
const ORDER: [Place; 21] = [
    Place::Named("deposed-leader"),
    Place::Named("split-brain"),
    Place::Named("all-killed"),
    Place::Named("power-loss"),
    Place::Named("paused-leader"),
    Place::Named("paused-node"),
    Place::Named("crash-points"),
    Place::Named("rounds-leases"),
    Place::Named("rounds-1"),
    Place::Named("power-points"),
    Place::Named("deposed-reads"),
    Place::Named("io-errors"),
    Place::Named("interrupted-elections"),
    Place::Reaching(LaggingNode),
    Place::Reaching(QuorumLoss),
    Place::Reaching(PartialPartition),
    Place::Named("far-behind"),
    Place::Named("rounds-2"),
    Place::Scripts,
    Place::Directed,
    Place::FurtherRounds,
];

fn place(plan: &Scenario) -> Place {
    let name = plan.short_name();
    let is_numbered = name.ends_with(|last: char| last.is_ascii_digit());
    let named = ORDER.into_iter().find(|place| match place {
        Place::Reaching(situation) => plan.reach.contains(situation),
        _ => matches!(place, Place::Named(own) if *own == name),
    });
    match named {
        _ if !plan.policy().is_of_set => Place::Scripts,
        Some(place) => place,
        None if plan.random_rounds().is_some() && is_numbered => Place::FurtherRounds,
        None if plan.has_rounds() => Place::Directed,
        None => Place::Scripts,
    }
}

/// The lowest runs first. Faults of an application's workers precede those of its database, which others have tested.
pub(crate) fn position(plan: &Scenario) -> impl Ord + use<> {
    let own = place(plan);
    let at = ORDER.iter().position(|place| *place == own);
    (!plan.hits_only_workers(), at)
}

/// Whether it only adds rounds to those of the first clusters.
pub(super) fn adds_rounds(plan: &Scenario) -> bool {
    place(plan) == Place::FurtherRounds
}
