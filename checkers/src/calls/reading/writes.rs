//! Writes that return data: the value that they replaced, or the version that they made.

use std::collections::BTreeSet;

use super::shapes::{NOTHING, NUMBER, TEXT, number, only};
use super::{Given, Reading};
use crate::calls::Calls;
use crate::calls::operations::Role;
use crate::history::Kind;
use crate::history::dictionary::{NIL, TRUE};

/// Fewer different numbers may be status codes.
const VERSIONS: usize = 4;

/// Each key with each value that was written to it.
pub(super) fn written(calls: &Calls) -> BTreeSet<(u32, u32)> {
    let roles = Role::all(calls);
    let each = (0..calls.len()).filter_map(|at| match roles[usize::from(calls.f[at])] {
        Role::Write | Role::Put => Some((calls.key[at], calls.argument[at])),
        Role::Cas => Some((calls.key[at], calls.second[at])),
        _ => None,
    });
    each.collect()
}

pub(super) fn read(reading: &mut Reading, given: &Given) {
    let Some((f, profile)) = reading.profile("write").or(reading.profile("put")) else {
        return;
    };
    if profile.answers & (NUMBER | TEXT) == 0
        || !only(profile.answers, NUMBER | TEXT | NOTHING)
        || !only(profile.arguments, NUMBER | TEXT)
    {
        return;
    }
    let has_cas = reading.profile("append").is_none()
        && given
            .model
            .is_none_or(|model| model.functions().contains(&"cas"));
    let deletes = reading.profile("delete").map_or(0, |(_, one)| one.calls);
    let calls = &mut reading.calls;
    let (name, written) = (calls.fs.list()[usize::from(f)].clone(), written(calls));
    let mut own = calls.of_function(f);
    let is_unique = BTreeSet::from_iter(own.iter().map(|at| (calls.key[*at], calls.argument[*at])))
        .len()
        == own.len();
    own.retain(|at| calls.outcome[*at] == Kind::Ok);
    let (echoes, own): (Vec<_>, Vec<_>) = own.into_iter().partition(|at| calls.is_echo(*at));
    let results = BTreeSet::from_iter(own.iter().map(|at| (calls.key[*at], calls.result[*at])));
    let absent = results.iter().filter(|(_, result)| *result == NIL).count();
    let strange = results.difference(&written).count() - absent;
    let keys = BTreeSet::from_iter(results.iter().map(|(key, _)| key)).len();
    // In a table, a write with the result null repeats its argument. Only the first of a key, or one after a delete, finds nil.
    let firsts = BTreeSet::from_iter(echoes.iter().map(|at| calls.key[*at])).len() + deletes;
    let echoes_are_nil = absent == 0
        && is_unique
        && echoes.len() <= firsts
        && echoes
            .iter()
            .any(|at| results.contains(&(calls.key[*at], calls.argument[*at])))
        && results
            .iter()
            .any(|(_, result)| !matches!(number(calls, *result), Some(0..=2 | 200..=204)));
    // No version, count or status is nil.
    let what = if (absent > 0 || echoes_are_nil) && strange == 0 && has_cas {
        for at in own.into_iter().chain(echoes) {
            let old = if echoes_are_nil && calls.is_echo(at) {
                NIL
            } else {
                calls.result[at]
            };
            let pair = calls.values.list(&[old, calls.argument[at]]);
            calls.ask(at, pair);
            calls.result[at] = pair;
            calls.recast(at, "cas");
        }
        let names = calls.fs.list().to_vec();
        let names = names.iter().map(|name| match &**name {
            "get" => "read",
            "put" => "write",
            name => name,
        });
        calls.rename(&Vec::from_iter(names));
        "the value that it replaced, like a cas"
    } else if strange >= VERSIONS * keys
        && results.len() == own.len()
        && results
            .iter()
            .all(|(_, result)| number(calls, *result) > Some(0))
    {
        own.into_iter().for_each(|at| calls.result[at] = TRUE);
        "a version"
    } else {
        return;
    };
    reading.changed(format!("the result of {name} as {what}"), "--field");
}
