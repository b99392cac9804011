//! What a history that others recorded is about, by what its clients asked, and what fits it.

use checkers::calls::Calls;
use checkers::history::Kind;
use checkers::history::dictionary::{Interned, NIL};
use checkers::model::Known;

use crate::trial::claim::Claim;

/// What to do with a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Workload {
    /// Linearizability does not fit it, but this claim does.
    Judged(Vec<Claim>),
    /// Transactions on lists: all levels of isolation.
    Transactions,
    /// There is nothing to check, for this reason.
    Nothing(&'static str),
}

impl Workload {
    /// None if it is not one of those that are known here.
    pub(super) fn of(calls: &Calls) -> Option<Self> {
        let used = Used::of(calls);
        let judged = |claims: &[&str]| {
            Some(Self::Judged(
                claims
                    .iter()
                    .map(|claim| claim.parse().expect("it is a claim"))
                    .collect(),
            ))
        };
        if used.only(&["echo"]) {
            let why = "the clients asked only for echoes, which have no state that could be wrong";
            Some(Self::Nothing(why))
        } else if used.has("broadcast") && used.only(&["broadcast", "read"]) {
            judged(&["set-full"])
        } else if used.only(&["publish", "watch"]) {
            judged(&["watch"])
        } else if used.only(&["grant", "renew"]) {
            judged(&["leases"])
        } else if used.only(&LOG) && (used.has("send") || used.has("poll") || sends(calls)) {
            judged(&["log"])
        } else if !calls.has_order() && used.only(&["read", "write", "cas"]) {
            judged(&["linearizable", "sequential"])
        } else if used.only(&["txn"]) || calls.has_appends() {
            Some(Self::Transactions)
        } else if used.only(&["read", "transfer"]) && reads_maps(calls) {
            judged(&["bank", "bank-overdraft"])
        } else if used.has("drain") && used.only(&["enqueue", "dequeue", "drain"]) {
            judged(&["queue"])
        } else {
            None
        }
    }
}

/// The claims that judge what nodes hold in the end. Linearizability does not look at that.
pub(super) fn of_final_reads(calls: &Calls) -> Vec<Claim> {
    let has = |name| calls.function(name).is_some();
    let loss = (has("final-read") || has("final-read-set")).then_some(Claim::NO_LOST_WRITES);
    let counter = Claim::of_checker("pn-counter").filter(|_| has("final-read-counter"));
    loss.into_iter().chain(counter).collect()
}

/// What a test of a log asks, as Jepsen's Kafka test does.
const LOG: [&str; 8] = [
    "send",
    "poll",
    "txn",
    "assign",
    "subscribe",
    "unsubscribe",
    "crash",
    "debug-topic-partitions",
];

/// The functions that clients called; final reads of the operator are not among them.
struct Used<'c>(Vec<&'c str>);

impl<'c> Used<'c> {
    fn of(calls: &'c Calls) -> Self {
        let names = calls.fs.list();
        let mut used = vec![false; names.len()];
        for f in &calls.f {
            used[usize::from(*f)] = true;
        }
        let used = names.iter().zip(used).filter(|(_, used)| *used);
        let names = used.map(|(name, _)| &**name);
        Self(
            names
                .filter(|name| !name.starts_with("final-read"))
                .collect(),
        )
    }

    fn has(&self, name: &str) -> bool {
        self.0.contains(&name)
    }

    fn only(&self, names: &[&str]) -> bool {
        !self.0.is_empty() && self.0.iter().all(|name| names.contains(name))
    }
}

/// Whether some read returned something, and all that did returned a map.
fn reads_maps(calls: &Calls) -> bool {
    let read = calls.function("read");
    let count = u32::try_from(calls.len()).expect("calls are numbered with 32 bits");
    let mut returned = (0..count)
        .filter(|&call| {
            let at = call as usize;
            Some(calls.f[at]) == read && calls.outcome[at] == Kind::Ok
        })
        .map(|call| calls.result(call))
        .filter(|&result| result != NIL)
        .peekable();
    let is_map = |value: u32| matches!(calls.values.get(value), Interned::Map(_));
    returned.peek().is_some() && returned.all(is_map)
}

/// Whether the first transaction begins with a send or a poll.
fn sends(calls: &Calls) -> bool {
    let txn = calls.function("txn");
    let first = calls.f.iter().position(|f| Some(*f) == txn);
    // Of a list of two steps the argument is the first.
    let step = first.map(|at| match calls.values.get(calls.argument[at]) {
        Interned::List(&[step, ..]) if is_list(calls, step) => step,
        _ => calls.argument[at],
    });
    let name = step.map(|step| match calls.values.get(step) {
        Interned::List(&[name, ..]) => calls.values.get(name),
        _ => Interned::Nil,
    });
    matches!(name, Some(Interned::Str("send" | "poll")))
}

fn is_list(calls: &Calls, value: u32) -> bool {
    matches!(calls.values.get(value), Interned::List(_))
}

/// What promises less than linearizability, where such objects often do; and what judges it.
pub(super) fn weaker(model: Known) -> Option<&'static str> {
    match model {
        Known::Counter => Some(
            "linearizable is more than a g-counter or a pn-counter promises; \
             --claim pn-counter checks these",
        ),
        Known::Set | Known::GrowOnlySet => Some(
            "linearizable is more than a set that converges promises; --claim set-full checks \
             whether elements are lost",
        ),
        Known::MultiRegister => Some(
            "of transactions, linearizable means strict serializability, which weaker isolation levels do not promise",
        ),
        _ => None,
    }
}
