//! Deprecated constants for the limits on what reports list.

use crate::findings::LISTED;
use crate::{Convergence, Counter, Log, PnCounter, Prefix, Queue, Set, SetFull, Stale};
use crate::{convergence, counter, stale};

macro_rules! limits {
    ($($checker:ident::$name:ident = $limit:expr,)*) => {$(
        impl $checker {
            /// A limit on what a report lists.
            #[deprecated(note = "take the length of the list in the report")]
            pub const $name: usize = $limit;
        }
    )*};
}

limits! {
    Convergence::KEYS = convergence::summary::KEYS,
    Convergence::LISTED = LISTED,
    Counter::EVIDENCE = counter::interval::EVIDENCE,
    Counter::LISTED = LISTED,
    Log::LISTED = LISTED,
    PnCounter::LISTED = LISTED,
    Prefix::LISTED = LISTED,
    Queue::LISTED = LISTED,
    Set::LISTED = LISTED,
    SetFull::LISTED = LISTED,
    Stale::EXPLAINED = LISTED,
    Stale::FAULTS = stale::breakdown::FAULTS,
    Stale::SESSIONS = stale::breakdown::SESSIONS,
}
