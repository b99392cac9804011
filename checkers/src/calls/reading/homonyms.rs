//! Names with a second ordinary meaning. Where a history fits that one, the first is a guess, which never accuses.
//!
//! | name | taken as | may also be |
//! |---|---|---|
//! | `consume`, `receive`, `poll` | a dequeue | a read of a topic, which gives every consumer each message |
//! | `insert`, `create` | a write | without effect if the key is there |
//! | `update` | a write | without effect if the key is absent |
//! | `push` | an append | at the front of the list |
//! | `get`, with `put` and no key | a read | a dequeue |

use std::collections::{BTreeMap, BTreeSet};

use super::names::{self, Hint};
use super::shapes::items;
use super::{Alternative, Choice, Given, Reading};
use crate::calls::Calls;
use crate::history::Kind;
use crate::history::dictionary::NIL;

/// Whether the calls of a function fit another meaning of its name, for which there is no model.
pub(super) fn is_open(calls: &Calls, given: &Given, f: u16, meaning: &str) -> bool {
    let name = &*calls.fs.list()[usize::from(f)];
    if given.model.is_some() || given.meanings.iter().any(|one| one.0 == name) {
        return false;
    }
    let is = |words| names::is_one_of(words, name);
    let has = |words| {
        calls
            .fs
            .list()
            .iter()
            .any(|name| names::is_one_of(words, name))
    };
    match meaning {
        "dequeue" if is("consume receive recv poll") => {
            !has("enqueue enq offer queue")
                && !given.checkers.contains(&"queue")
                && fans_out(calls, f)
        }
        "write" | "put" if is("insert create") => may_do_nothing(calls, f, true),
        "write" | "put" if is("update") => has("insert create") && may_do_nothing(calls, f, false),
        "append" if is("push") => prepends(calls, f),
        _ => false,
    }
}

/// Many queues call their operations put and get.
pub(super) fn offer_queue(reading: &mut Reading, given: &Given) {
    let is_bare = |name| reading.profile(name).is_some_and(|(_, one)| !one.has_keys);
    let is_free = given.model.is_none()
        && given.meanings.is_empty()
        && given.checkers.iter().all(|name| *name == "linearizable");
    if is_free
        && is_bare("put")
        && is_bare("get")
        && reading.profiles.len() == 2
        && gets_each_once(&reading.calls)
    {
        let [taken, other] = ["read", "dequeue"].map(|is| Choice::As("get".into(), is.into()));
        reading
            .alternatives
            .push(Alternative::new(taken, other, false));
    }
}

/// Whether several values were returned, and none twice.
fn gets_each_once(calls: &Calls) -> bool {
    let gets = calls
        .function("get")
        .into_iter()
        .flat_map(|f| calls.of_function(f));
    let got = gets
        .filter(|at| calls.outcome[*at] == Kind::Ok)
        .map(|at| calls.result[at]);
    let got = Vec::from_iter(got.filter(|value| *value != NIL));
    got.len() > 1 && BTreeSet::from_iter(&got).len() == got.len()
}

/// Whether some message reached several consumers, and none reached one twice.
fn fans_out(calls: &Calls, f: u16) -> bool {
    let sent = BTreeSet::from_iter(
        (0..calls.len())
            .filter(|at| calls.f[*at] != f)
            .map(|at| calls.argument[at]),
    );
    let mut consumers: BTreeMap<(u32, u32), BTreeSet<u32>> = BTreeMap::new();
    for at in calls
        .of_function(f)
        .into_iter()
        .filter(|at| calls.outcome[*at] == Kind::Ok)
    {
        let messages = items(calls, calls.result[at])
            .iter()
            .chain([&calls.result[at]]);
        for message in messages.filter(|one| **one != NIL && sent.contains(one)) {
            if !consumers
                .entry((calls.key[at], *message))
                .or_default()
                .insert(calls.process[at])
            {
                return false;
            }
        }
    }
    consumers.values().any(|all| all.len() > 1)
}

/// Whether some calls came when their key `was_there`, or was not, and no read shows that one of them had an effect.
fn may_do_nothing(calls: &Calls, f: u16, was_there: bool) -> bool {
    let hints = Vec::from_iter(calls.fs.list().iter().map(|name| names::of_function(name)));
    let (mut there, mut suspects, mut read) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for at in (0..calls.len()).filter(|at| calls.outcome[*at] != Kind::Fail) {
        let key = calls.key[at];
        match hints[usize::from(calls.f[at])] {
            _ if calls.f[at] == f && there.contains(&key) == was_there => {
                suspects.insert((key, calls.argument[at]))
            }
            Hint::Means(["read" | "get", ..]) => read.insert((key, calls.result[at])),
            Hint::Means(["delete" | "remove", ..]) => there.remove(&key),
            _ => there.insert(key),
        };
    }
    !suspects.is_empty() && suspects.is_disjoint(&read)
}

/// Whether most lists that were read begin with a later element than they end with.
fn prepends(calls: &Calls, f: u16) -> bool {
    let pushed = BTreeMap::from_iter(
        calls
            .of_function(f)
            .into_iter()
            .map(|at| ((calls.key[at], calls.argument[at]), at)),
    );
    let votes = (0..calls.len()).filter_map(|at| {
        let [first, .., last] = *items(calls, calls.result[at]) else {
            return None;
        };
        let [first, last] = [first, last].map(|element| pushed.get(&(calls.key[at], element)));
        Some(first?.cmp(last?) as i64)
    });
    votes.sum::<i64>() > 0
}
