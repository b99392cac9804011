//! What clients, runs and suites need to know of each workload. They ask here, and never test its name.

use checkers::history::Value;

use self::Suite::{Apart, Beside, Contended, Standard};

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
    /// Keys whose changes are watched.
    Streams,
    /// Objects that only the workload's own checkers know.
    Opaque,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Suite {
    /// The standard trials with faults. The first workload that checks a promise runs in all, the others meet one failover.
    Standard,
    /// The standard trial that looks for races, without faults.
    Contended,
    /// Those that can run beside registers and each other, since their functions or keys tell them apart.
    Beside,
    /// Those that cannot, and so get a cluster of rounds to themselves.
    Apart,
}

/// In the order in which suites prefer them.
#[rustfmt::skip]
static TABLE: &[Properties] = &[
    row("register",       Objects::Registers,        &[Standard]),
    row("set",            Objects::Sets,             &[Standard, Beside]),
    row("log",            Objects::Opaque,           &[Standard, Beside]),
    row("queue",          Objects::Opaque,           &[Standard, Beside]),
    row("watch",          Objects::Streams,          &[Beside]),
    row("lease",          Objects::Leases,           &[Beside]),
    row("append",         Objects::Lists,            &[Standard, Contended, Beside]),
    row("ranges",         Objects::Opaque,           &[Contended, Apart]),
    row("counter",        Objects::Counters,         &[Standard, Beside]),
    row("convergence",    Objects::Deletable,        &[Standard, Apart]),
    row("command",        Objects::Opaque,           &[Standard, Apart]),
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
    row("write-skew",     Objects::Opaque,           &[Contended]),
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

    /// Whether an operation is its own, if it runs [beside](Suite::Beside) others.
    pub(crate) fn owns(&self, f: &str, key: Option<&Value>) -> bool {
        match f {
            "read" => self.objects == Objects::Counters && key.is_some_and(is_counter),
            "final-read-counter" => self.objects == Objects::Counters,
            "final-read-set" => self.objects == Objects::Sets,
            "drain" => self.operations().contains(&"dequeue"),
            _ => self.operations().contains(&f),
        }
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

/// Counters are read as registers are, and their keys are `c1`, `c2` and so on.
pub(crate) fn is_counter(key: &Value) -> bool {
    key.as_str()
        .and_then(|key| key.strip_prefix('c'))
        .is_some_and(|number| number.parse::<u64>().is_ok())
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
