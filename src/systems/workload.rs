//! What clients, runs and suites need to know of each workload. They ask here, and never test its name.

use self::Stress::{CatchUp, Contention, Crashes, Failovers, Overlap};
use self::Suite::{Contended, Search, Standard};

/// A row of [`TABLE`].
#[derive(Debug)]
pub(crate) struct Properties {
    pub name: &'static str,
    pub objects: Objects,
    /// The suites that choose it by themselves.
    suites: &'static [Suite],
    /// Where it is most likely to find a bug, the likeliest first.
    pub stresses: &'static [Stress],
    pub draws: Draws,
}

/// What the keys of a workload hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Objects {
    /// Registers that are independent of each other.
    Registers,
    /// Sets that only grow, and that the final reads account for.
    Sets,
    RegistersAndSets,
    /// Registers, and sets from which elements are removed.
    Deletable,
    /// Counters that are 0 while they are absent.
    Counters,
    /// Counters whose increments return the new value, so that one node must order them.
    Sequences,
    /// Lists that transactions append to.
    Lists,
    /// Accounts, which are opened once, before the load.
    Accounts,
    /// Leases, which expire unless they are renewed in time.
    Leases,
    /// Objects that only the workload's own checkers know.
    Opaque,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    /// The standard trials with faults. The first workload that checks a promise runs in all, the others meet one failover.
    Standard,
    /// The standard trial that looks for races, without faults.
    Contended,
    /// Every search. Other workloads join it only for a promise that these do not check.
    Search,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stress {
    Contention,
    /// For workloads that account for every write without reading meanwhile.
    Crashes,
    CatchUp,
    Failovers,
    /// Faults that overlap, and changes of the cluster.
    Overlap,
}

/// The values from which a search draws a load.
#[derive(Debug)]
pub(crate) struct Draws {
    pub keys: &'static [usize],
    /// By the rate of the load.
    pub writes_per_key: fn(u32) -> Vec<u32>,
    /// In ascending order.
    pub read_percent: &'static [u8],
}

const FEW_KEYS: Draws = Draws {
    keys: &[2, 5, 10],
    writes_per_key: |_| vec![3, 8, 32],
    read_percent: &[30, 50],
};
const REGISTERS: Draws = Draws {
    keys: &[2, 10, 30],
    // Each register is read on every node in the end.
    writes_per_key: |rate| vec![rate / 40 + 2, 50],
    read_percent: &[0, 5, 50, 80],
};
const SETS: Draws = Draws {
    keys: &[10],
    writes_per_key: |_| vec![50],
    read_percent: &[0, 2],
};
const MESSAGES: Draws = Draws {
    keys: &[1, 2],
    writes_per_key: |_| vec![100_000],
    read_percent: &[0, 10],
};
const EVENTS: Draws = Draws {
    keys: &[1, 3],
    read_percent: &[3, 30],
    ..MESSAGES
};

const RACES: &[Stress] = &[Contention, Failovers, Overlap];
const FAULTS: &[Stress] = &[Overlap, Failovers, Contention];
const ALL: &[Stress] = &[Crashes, CatchUp, Failovers, Overlap, Contention];

/// In the order in which suites prefer them.
#[rustfmt::skip]
static TABLE: &[Properties] = &[
    row("register",       Objects::Registers,        &[Standard, Search], FAULTS, REGISTERS),
    row("set",            Objects::Sets,             &[Standard, Search], &[Crashes, CatchUp, Overlap], SETS),
    row("log",            Objects::Opaque,           &[Standard, Search], ALL, MESSAGES),
    row("queue",          Objects::Opaque,           &[Standard, Search], ALL, MESSAGES),
    row("watch",          Objects::Opaque,           &[Search],           &[CatchUp, Overlap], EVENTS),
    row("lease",          Objects::Leases,           &[Search],           &[Failovers], FEW_KEYS),
    row("append",         Objects::Lists,            &[Standard, Contended, Search], &[Contention, Overlap], FEW_KEYS),
    row("ranges",         Objects::Opaque,           &[Search],           RACES, FEW_KEYS),
    row("counter",        Objects::Counters,         &[Standard],         RACES, FEW_KEYS),
    row("convergence",    Objects::Deletable,        &[Standard, Search], FAULTS, FEW_KEYS),
    row("command",        Objects::Opaque,           &[Standard, Search], ALL, FEW_KEYS),
    row("bank",           Objects::Accounts,         &[Contended],        RACES, FEW_KEYS),
    row("lock",           Objects::Opaque,           &[Contended],        RACES, FEW_KEYS),
    row("mixed",          Objects::RegistersAndSets, &[],                 RACES, FEW_KEYS),
    row("monotonic",      Objects::Sequences,        &[],                 RACES, FEW_KEYS),
    row("sessions",       Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("set-full",       Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("unique-ids",     Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("long-fork",      Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("causal-reverse", Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("wr",             Objects::Opaque,           &[],                 RACES, FEW_KEYS),
    row("write-skew",     Objects::Opaque,           &[],                 RACES, FEW_KEYS),
];

/// For a name that is not validated yet, and for a library user's own workload.
static UNKNOWN: Properties = row("", Objects::Opaque, &[], RACES, FEW_KEYS);

const fn row(
    name: &'static str,
    objects: Objects,
    suites: &'static [Suite],
    stresses: &'static [Stress],
    draws: Draws,
) -> Properties {
    Properties {
        name,
        objects,
        suites,
        stresses,
        draws,
    }
}

impl Properties {
    pub(crate) fn of(workload: &str) -> &'static Self {
        TABLE
            .iter()
            .find(|row| row.name == workload)
            .unwrap_or(&UNKNOWN)
    }

    pub(crate) fn is_in(&self, suite: Suite) -> bool {
        self.suites.contains(&suite)
    }

    fn operations(&self) -> &'static [&'static str] {
        workloads::find(self.name).map_or(&[], |about| about.operations)
    }

    pub(crate) fn has_messages(&self) -> bool {
        self.operations()
            .iter()
            .any(|f| matches!(*f, "send" | "enqueue"))
    }

    pub(crate) fn has_transactions(&self) -> bool {
        self.operations().contains(&"txn")
    }

    /// Whether a client with these operations can run it. A load need not have `cas` and `decrement`.
    pub(crate) fn runs_with(&self, offered: &[&str]) -> bool {
        self.operations()
            .iter()
            .all(|f| matches!(*f, "cas" | "decrement") || offered.contains(f))
    }
}

impl Objects {
    pub(crate) fn of(workload: &str) -> Self {
        Properties::of(workload).objects
    }

    /// Whether their final reads can show that replicas converge.
    pub(crate) fn show_convergence(self) -> bool {
        matches!(
            self,
            Self::Registers | Self::Sets | Self::RegistersAndSets | Self::Deletable
        )
    }

    /// Whether a run cannot take over the cluster of an earlier one.
    pub(crate) fn need_new_cluster(self) -> bool {
        self == Self::Accounts
    }
}

impl Suite {
    pub(crate) fn workloads(self) -> impl Iterator<Item = &'static str> + Clone {
        TABLE
            .iter()
            .filter(move |row| row.is_in(self))
            .map(|row| row.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_workload_has_one_row() {
        for about in workloads::WORKLOADS {
            assert_eq!(Properties::of(about.name).name, about.name);
        }
        assert_eq!(TABLE.len(), workloads::WORKLOADS.len());
    }
}
