//! Names with a second ordinary meaning. Where a history fits that one, the first is a guess, which never accuses.
//!
//! | name | taken as | may also be |
//! |---|---|---|
//! | `consume`, `receive`, `poll` | a dequeue | a read of a topic, which gives every consumer each message |
//! | `insert`, `create` | a write | without effect if the key is there |
//! | `update` | a write | without effect if the key is absent; a merge into a document, or a sum |
//! | `push` | an append | at the front of the list |
//! | `get`, with `put` and no key | a read | a dequeue |

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::names::{self, Hint};
use super::shapes::{fields, items, number};
use super::{Alternative, Choice, Given, Reading};
use crate::calls::{BEFORE, Calls, NEVER, Rank};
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
        "write" | "put" if is("update") => may_do_nothing(calls, f, false) || may_merge(calls, f),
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

/// The calls that did not fail, by key and then in order.
fn by_key(calls: &Calls) -> Vec<usize> {
    let mut all = Vec::from_iter((0..calls.len()).filter(|at| calls.outcome[*at] != Kind::Fail));
    crate::sorting::sort_by_number(&mut all, |at| calls.key[*at]);
    all
}

/// What a read returned, and the parts of that: a value may come in a row or a record.
fn shown(calls: &Calls, at: usize) -> impl Iterator<Item = u32> {
    let result = calls.result[at];
    let named = fields(calls, result)
        .iter()
        .filter(|one| super::shapes::text(calls, one[0]).is_some_and(names::is_value));
    named
        .map(|one| one[1])
        .chain(items(calls, result).iter().copied())
        .chain([result])
}

/// Whether some calls may have come when their key `was_there`, or was not, and no read shows an effect of one that
/// certainly did.
fn may_do_nothing(calls: &Calls, f: u16, was_there: bool) -> bool {
    // Whether a function leaves its key there; none if it does not change that.
    let effects = Vec::from_iter((0..).zip(calls.fs.list()).map(|(other, name)| {
        match names::of_function(name) {
            Hint::Means(["read" | "get", ..]) | Hint::Resembles(["read" | "get", ..]) => None,
            Hint::Means(["delete" | "remove", ..]) | Hint::Resembles(["delete" | "remove", ..]) => {
                Some(false)
            }
            _ => (other != f || was_there).then_some(true),
        }
    }));
    let effect = |at: usize| effects[usize::from(calls.f[at])];
    let mut is_possible = false;
    for own in by_key(calls).chunk_by(|one, other| calls.key[*one] == calls.key[*other]) {
        let reads = own
            .iter()
            .filter(|at| calls.f[**at] != f && effect(**at).is_none());
        let read = BTreeSet::from_iter(reads.flat_map(|at| shown(calls, *at)));
        let changes = [false, true].map(|state| {
            Vec::from_iter(own.iter().copied().filter(|at| effect(*at) == Some(state)))
        });
        // For absent and present: how many changes have begun, the latest end among them, and the earliest end of one that
        // began after all opposite ones were over.
        let (mut begun, mut over, mut since): (_, [Rank; 2], _) =
            ([0; 2], [BEFORE; 2], [BEFORE, NEVER]);
        for &at in own {
            let state = effect(at).map(usize::from);
            state.into_iter().for_each(|state| begun[state] += 1);
            let is_certain = |state: bool| {
                let next = changes[usize::from(!state)].get(begun[usize::from(!state)]);
                since[usize::from(state)] < calls.begins[at]
                    && next.is_none_or(|next| calls.begins[*next] > calls.ends[at])
            };
            if calls.f[at] == f {
                if is_certain(was_there) && read.contains(&calls.argument[at]) {
                    return false;
                }
                is_possible |= calls.outcome[at] == Kind::Ok && !is_certain(!was_there);
            }
            if let Some(state) = state {
                (over[state], since[1 - state]) = (over[state].max(calls.ends[at]), NEVER);
                if over[1 - state] < calls.begins[at] {
                    since[state] = since[state].min(calls.ends[at]);
                }
            }
        }
    }
    is_possible
}

/// Whether a read returned a document or a number that nobody wrote, which several updates may have made together.
fn may_merge(calls: &Calls, f: u16) -> bool {
    let reads = Vec::from_iter(calls.fs.list().iter().map(|name| {
        matches!(
            names::of_function(name),
            Hint::Means(["read" | "get", ..]) | Hint::Resembles(["read" | "get", ..])
        )
    }));
    let is_read = |at: &usize| reads[usize::from(calls.f[*at])];
    let (mut written, mut updated) = (FxHashMap::default(), FxHashMap::default());
    for at in (0..calls.len()).filter(|at| !is_read(at)) {
        written.extend(
            [calls.argument[at], calls.second[at]].map(|value| ((calls.key[at], value), ())),
        );
        if calls.f[at] == f {
            updated.entry(calls.key[at]).or_insert(calls.begins[at]);
        }
    }
    (0..calls.len()).filter(is_read).any(|at| {
        let (key, result) = (calls.key[at], calls.result[at]);
        (number(calls, result).is_some() || !fields(calls, result).is_empty())
            && updated
                .get(&key)
                .is_some_and(|first| *first <= calls.ends[at])
            && shown(calls, at).all(|value| !written.contains_key(&(key, value)))
    })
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
