//! What clients, runs and suites need to know of each workload. They ask here, and never test its name.

use self::Suite::{Contended, Search, Standard};

/// A row of [`TABLE`].
#[derive(Debug)]
pub(crate) struct Properties {
    pub name: &'static str,
    pub objects: Objects,
    /// The suites that choose it by themselves.
    suites: &'static [Suite],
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

/// In the order in which suites prefer them.
#[rustfmt::skip]
static TABLE: &[Properties] = &[
    row("register",       Objects::Registers,        &[Standard, Search]),
    row("set",            Objects::Sets,             &[Standard, Search]),
    row("log",            Objects::Opaque,           &[Standard, Search]),
    row("queue",          Objects::Opaque,           &[Standard, Search]),
    row("watch",          Objects::Opaque,           &[Search]),
    row("lease",          Objects::Leases,           &[Search]),
    row("append",         Objects::Lists,            &[Standard, Contended, Search]),
    row("ranges",         Objects::Opaque,           &[Search]),
    row("counter",        Objects::Counters,         &[Standard]),
    row("convergence",    Objects::Deletable,        &[Standard, Search]),
    row("command",        Objects::Opaque,           &[Standard, Search]),
    row("bank",           Objects::Accounts,         &[Contended]),
    row("lock",           Objects::Opaque,           &[Contended]),
    row("mixed",          Objects::RegistersAndSets, &[]),
    row("monotonic",      Objects::Sequences,        &[]),
    row("sessions",       Objects::Opaque,           &[]),
    row("set-full",       Objects::Opaque,           &[]),
    row("unique-ids",     Objects::Opaque,           &[]),
    row("long-fork",      Objects::Opaque,           &[]),
    row("causal-reverse", Objects::Opaque,           &[]),
    row("wr",             Objects::Opaque,           &[]),
    row("write-skew",     Objects::Opaque,           &[]),
];

/// For a name that is not validated yet, and for a library user's own workload.
static UNKNOWN: Properties = row("", Objects::Opaque, &[]);

const fn row(name: &'static str, objects: Objects, suites: &'static [Suite]) -> Properties {
    Properties {
        name,
        objects,
        suites,
    }
}

impl Properties {
    pub(crate) fn of(workload: &str) -> &'static Self {
        TABLE
            .iter()
            .find(|row| row.name == workload)
            .unwrap_or(&UNKNOWN)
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
            .filter(move |row| row.suites.contains(&self))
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
