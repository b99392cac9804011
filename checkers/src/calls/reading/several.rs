//! Reads and writes of several keys at once, such as `{:x 1, :y 2}` or `[[:x 1] [:y 2]]`. They are
//! transactions.

use std::collections::{BTreeMap, BTreeSet};

use super::shapes::{
    ACKNOWLEDGEMENT, COMPOSITE, LIST, MAP, NUMBER, SCALAR, fields, items, only, shape,
};
use super::values::name_of;
use super::{Given, NO_KEY, Reading};
use crate::Level;
use crate::calls::Calls;
use crate::calls::operations::Role;
use crate::history::Kind;
use crate::history::dictionary::{Act, NIL, Step};

/// The most steps that are made.
const STEPS: usize = 1 << 24;

/// Values by the name of their key.
type Entries = BTreeMap<u32, u32>;

/// A call with the steps of its invocation and of its completion.
type Rewritten = (usize, [Vec<Step>; 2]);

pub(super) fn read(reading: &mut Reading, given: &Given) {
    let takes_steps = |name: &&str| *name == "linearizable" || Level::find(name).is_some();
    let of = |names: &[&str]| {
        let profiles = names.iter().filter_map(|name| reading.profile(name));
        profiles.fold(0, |all, (_, one)| all | one.results | one.arguments)
    };
    let (read, changed) = (of(&["read", "get"]), of(&["write", "put", "append", "add"]));
    let mut called = reading.calls.fs.list().iter().zip(&reading.profiles);
    let has_others = called.any(|(name, profile)| match Role::of(name) {
        Role::Read | Role::Get | Role::Write | Role::Put => false,
        Role::Append | Role::Add => !only(read, COMPOSITE | ACKNOWLEDGEMENT) || read & NUMBER != 0,
        _ => profile.calls > 0,
    });
    if (read | changed) & COMPOSITE == 0
        || has_others
        || given.model.is_some()
        || given.key.as_deref() == Some(NO_KEY)
        || !given.checkers.iter().all(takes_steps)
    {
        return;
    }
    let calls = &mut reading.calls;
    let all = match reading.profiles.iter().any(|one| one.has_keys) {
        true => snapshots(calls),
        false => named(calls),
    };
    let Some(all) = all.filter(|all| !all.is_empty()) else {
        return;
    };
    for (at, steps) in all {
        let [asked, answered] = steps.map(|steps| calls.values.of_steps(&steps));
        calls.ask(at, asked);
        calls.result[at] = answered;
        calls.recast(at, "txn");
    }
    let phrase = "values with several keys as transactions".to_owned();
    reading.changed(phrase, "--key");
}

/// Those of a map, or of a list of pairs.
fn entries(calls: &mut Calls, value: u32) -> Option<Entries> {
    if shape(calls, value) & COMPOSITE == 0 {
        return None;
    }
    let mut all = fields(calls, value).to_vec();
    for pair in items(calls, value).to_vec() {
        let &[key, value] = items(calls, pair) else {
            return None;
        };
        only(shape(calls, key), SCALAR).then_some(())?;
        all.push([name_of(calls, key), value]);
    }
    let entries: Entries = all.iter().map(|[name, value]| (*name, *value)).collect();
    (entries.len() == all.len()).then_some(entries)
}

fn reads(keys: &[[u32; 2]], found: &Entries) -> [Vec<Step>; 2] {
    [&Entries::new(), found].map(|found| {
        let value = |name| found.get(name).copied().unwrap_or(NIL);
        let steps = keys
            .iter()
            .map(|[name, key]| Step::new(Act::Read, *key, value(name)));
        steps.collect()
    })
}

fn is_read(calls: &Calls, roles: &[Role], at: usize) -> bool {
    matches!(roles[usize::from(calls.f[at])], Role::Read | Role::Get)
}

/// Among operations with keys, a read without one returns all keys.
fn snapshots(calls: &mut Calls) -> Option<Vec<Rewritten>> {
    let own = Vec::from_iter((0..calls.len()).filter(|at| calls.key[*at] == NIL));
    own.first()?;
    let keys: BTreeSet<u32> = calls
        .key
        .iter()
        .copied()
        .filter(|key| *key != NIL)
        .collect();
    (own.len().saturating_mul(keys.len()) <= STEPS).then_some(())?;
    let keys = Vec::from_iter(keys.into_iter().map(|key| [name_of(calls, key), key]));
    let names: BTreeSet<u32> = keys.iter().map(|[name, _]| *name).collect();
    let (roles, mut all) = (Role::all(calls), Vec::new());
    for at in own {
        let result = calls.answered(at);
        (is_read(calls, &roles, at) && calls.asked(at) == NIL).then_some(())?;
        let found = match calls.outcome[at] {
            Kind::Ok => entries(calls, result)?,
            _ => Entries::new(),
        };
        found
            .keys()
            .all(|name| names.contains(name))
            .then_some(())?;
        all.push((at, reads(&keys, &found)));
    }
    Some(all)
}

/// Writes have entries, and reads ask for some of them by name.
fn named(calls: &mut Calls) -> Option<Vec<Rewritten>> {
    let roles = Role::all(calls);
    let (readers, writers): (Vec<usize>, Vec<usize>) =
        (0..calls.len()).partition(|at| is_read(calls, &roles, *at));
    readers.iter().find(|at| calls.argument[**at] != NIL)?;
    let (mut all, mut written) = (Vec::new(), BTreeSet::<u32>::new());
    for at in writers {
        let (asked, answered) = (calls.asked(at), calls.answered(at));
        let is_done = asked == answered || only(shape(calls, answered), ACKNOWLEDGEMENT);
        let writes = matches!(roles[usize::from(calls.f[at])], Role::Write | Role::Put);
        (writes && (is_done || calls.outcome[at] != Kind::Ok)).then_some(())?;
        let entries = entries(calls, asked)?;
        written.extend(entries.keys());
        let steps = entries.into_iter();
        let steps = Vec::from_iter(steps.map(|(key, value)| Step::new(Act::Write, key, value)));
        all.push((at, [steps.clone(), steps]));
    }
    let mut is_named = false;
    for at in readers {
        let (asked, answered) = (calls.asked(at), calls.answered(at));
        let names: Vec<u32> = match entries(calls, asked) {
            Some(entries) if entries.values().all(|value| *value == NIL) => {
                entries.into_keys().collect()
            }
            None if only(shape(calls, asked), SCALAR) => vec![name_of(calls, asked)],
            None if only(shape(calls, asked), LIST) => {
                let keys = items(calls, asked).to_vec().into_iter();
                keys.map(|key| name_of(calls, key)).collect()
            }
            _ => return None,
        };
        names.first()?;
        is_named |= names.iter().any(|name| written.contains(name));
        let in_order = |values: &[u32]| names.iter().copied().zip(values.to_vec()).collect();
        let found = match entries(calls, answered) {
            _ if calls.outcome[at] != Kind::Ok => Entries::new(),
            Some(found) if found.keys().all(|name| names.contains(name)) => found,
            _ if only(shape(calls, asked), SCALAR) && shape(calls, answered) != MAP => {
                in_order(&[answered])
            }
            None if items(calls, answered).len() == names.len() => in_order(items(calls, answered)),
            _ => return None,
        };
        let keys = Vec::from_iter(names.iter().map(|name| [*name, *name]));
        all.push((at, reads(&keys, &found)));
    }
    is_named.then_some(all)
}
