//! The faults `crashes`, `operations` and `rounds`, which all play rounds.
//!
//! A [`Round`] is a value that names a load, a victim, a procedure, a fault and an aftermath. A module of `sources` chooses
//! the next round, and `play` carries it out on the `cluster`. Each partition and each crash in a round is an ordinary fault
//! of the scheduler, so its proof is in the history.

mod absence;
mod cluster;
mod elections;
mod menu;
mod play;
mod points;
mod procedures;
mod record;
mod round;
mod settings;
mod sources;
mod strike;
mod values;
mod words;

use std::time::Duration;

pub(super) use self::cluster::templates;
pub(crate) use self::menu::{Ingredient, Menu};
pub(super) use self::play::play_all;
pub(crate) use self::record::{Backup, Breach, Coverage, Crash, Flaw, Results, Tally, Told};
pub(crate) use self::round::Round;
pub(crate) use self::settings::{Condition, Rounds, Share, Source};
pub(crate) use self::values::{Aftermath, Fault, Length, Missed, Moment, NodeRole, Procedure};
pub(crate) use self::words::phrase;
use super::backend::Failure;
use super::effects::Kind;
pub(crate) use crate::systems::steering::Load;

/// The interval at which a round asks the nodes while it waits.
const POLL: Duration = Duration::from_millis(300);

/// Whether the fault of this name only selects a source of rounds. The faults of those rounds have records of their own.
pub(crate) fn selects_rounds(fault: &str) -> bool {
    [Kind::Crashes, Kind::Operations, Kind::Rounds]
        .map(|kind| kind.row().name)
        .contains(&fault)
}

/// The reason why no further round follows.
enum End {
    /// The load is over, or the run has its result.
    Over,
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for End {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}
