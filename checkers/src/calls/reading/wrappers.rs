//! Takes a result out of what a client has wrapped it in: a record, a list with a flag, or a count.

use std::collections::{BTreeMap, BTreeSet};

use super::shapes::{
    COMPOSITE, LIST, MAP, NO, NOTHING, NUMBER, YES, fields, items, number, of_argument, only,
    shape, text,
};
use super::{Reading, names};
use crate::calls::functions::{Access, Function};
use crate::calls::operations::Role;
use crate::calls::{Calls, NO_VALUE};
use crate::history::Kind;
use crate::history::dictionary::{FALSE, NIL, TRUE};

pub(super) fn read(reading: &mut Reading) {
    for (f, name) in (0..).zip(reading.calls.fs.list().to_vec()) {
        let Some(function) = Function::named(&name) else {
            continue;
        };
        let phrase = match (function.role, function.access) {
            (Role::Read | Role::Get, _) => records(reading, f, &["write", "put", "cas"]),
            (Role::Dequeue | Role::Pop, _) => records(reading, f, &["enqueue", "push"]),
            (Role::Transaction | Role::Generate | Role::Send | Role::Other, _) => None,
            (role, Access::Writes) => flags(reading, f, role).or_else(|| counts(reading, f, role)),
            _ => None,
        };
        if let Some(phrase) = phrase {
            let phrase = format!("{phrase} from {name} as its result");
            reading.said.push((phrase, "--as"));
            reading.survey();
        }
    }
}

/// The acknowledged calls of a function that neither repeat their argument nor give it only now.
fn answered(calls: &Calls, f: u16, role: Role) -> Vec<usize> {
    let is_bare = matches!(role, Role::Acquire | Role::Release | Role::Delete);
    let mut own = calls.of_function(f);
    own.retain(|at| {
        let is_asked = is_bare || of_argument(calls, *at) != NOTHING;
        calls.outcome[*at] == Kind::Ok && !calls.is_echo(*at) && is_asked
    });
    own
}

/// Single values go in and records such as `{:value 1, :version 7}` come out.
fn records(reading: &mut Reading, f: u16, writers: &[&str]) -> Option<String> {
    if reading.profiles[usize::from(f)].results & MAP == 0 {
        return None;
    }
    let writers = Vec::from_iter(writers.iter().filter_map(|name| reading.profile(name)));
    let calls = &mut reading.calls;
    let mut written = BTreeSet::new();
    for at in writers.iter().flat_map(|(f, _)| calls.of_function(*f)) {
        let is_cas = calls.second[at] != NO_VALUE && calls.name(at.try_into().ok()?) == "cas";
        let value = match calls.second[at] {
            NO_VALUE => calls.argument[at],
            new if is_cas => new,
            _ => return None,
        };
        if shape(calls, value) & COMPOSITE != 0 {
            return None;
        }
        written.insert((calls.key[at], value));
    }
    let has_keys = writers.first()?.1.has_keys;
    let mut own = calls.of_function(f);
    own.retain(|at| {
        let is_record = calls.outcome[*at] == Kind::Ok && shape(calls, calls.result[*at]) == MAP;
        is_record && (calls.key[*at] != NIL || !has_keys)
    });
    // By field: how often it holds what was written.
    let mut hits: BTreeMap<u32, usize> = BTreeMap::new();
    for &at in &own {
        for [name, value] in fields(calls, calls.result[at]) {
            let is_hit = *value != NIL && written.contains(&(calls.key[at], *value));
            *hits.entry(*name).or_default() += usize::from(is_hit);
        }
    }
    let is_empty = hits.is_empty();
    let spelled = |name: u32| text(calls, name).unwrap_or_default();
    hits.retain(|name, hits| {
        names::is_value(spelled(*name)) || *hits > 0 && !names::is_circumstance(spelled(*name))
    });
    if hits.len() > 1 {
        hits.retain(|name, _| names::is_value(spelled(*name)));
    }
    let (field, phrase) = match Vec::from_iter(hits.into_keys())[..] {
        [field] => (field, format!("the field {}", spelled(field))),
        [] if is_empty && !own.is_empty() => (NIL, "nil for {}".to_owned()),
        _ => {
            for at in own {
                let why = "returns a record, but single values are written; record only the value";
                reading.doubts.add(calls, at, Some(calls.key[at]), why);
            }
            return None;
        }
    };
    for at in own {
        let all = fields(calls, calls.result[at]);
        let value = all.iter().find(|one| one[0] == field).map(|one| one[1]);
        // A record without the field may report an error as well as an absent value.
        let says_absent = |[_, part]: &[u32; 2]| {
            [NIL, FALSE].contains(part) || text(calls, *part).is_some_and(names::is_empty)
        };
        let has_error = all
            .iter()
            .any(|one| text(calls, one[0]).is_some_and(names::is_unknown) && !says_absent(one));
        if has_error || value.is_none() && !all.is_empty() && !all.iter().any(says_absent) {
            let why = "returns a record without a value; record it as failed, or its value as nil";
            reading.doubts.add(calls, at, Some(calls.key[at]), why);
        }
        calls.result[at] = value.unwrap_or(NIL);
    }
    Some(phrase)
}

/// `{:swapped false}` and `[1 2 false]` say whether a change happened.
fn flags(reading: &mut Reading, f: u16, role: Role) -> Option<String> {
    let (profile, calls) = (reading.profiles[usize::from(f)], &mut reading.calls);
    // A record with one value has the result as its argument too.
    let is_lock = matches!(role, Role::Acquire | Role::Release);
    if is_lock && profile.arguments & NO != 0 && only(profile.arguments, YES | NO | NOTHING) {
        for at in calls.of_function(f) {
            calls.ask(at, NIL);
        }
        return Some("true or false".to_owned());
    }
    // An upsert that has not `created` has still written, and `locked` may mean either.
    let operation = calls.fs.list()[usize::from(f)].clone();
    let is_outcome = |name: &str| match role {
        Role::Write | Role::Put => names::is_done(name),
        _ => names::is_success(name, &operation) && !names::is_refusal(name),
    };
    let mut is_changed = false;
    let own = (profile.answers & COMPOSITE != 0).then(|| answered(calls, f, role))?;
    for at in own {
        let (result, asked) = (calls.result[at], calls.asked(at));
        let is_flag = |value: u32| [FALSE, TRUE].contains(&value);
        let all = fields(calls, result);
        let is_blank = |[_, part]: &[u32; 2]| *part == NIL || text(calls, *part) == Some("");
        let mut named = all
            .iter()
            .filter(|[name, value]| is_flag(*value) && text(calls, *name).is_some_and(is_outcome));
        let flag = match (items(calls, result), named.next(), named.next()) {
            ([echo @ .., flag], ..) if echo == [asked] || echo == items(calls, asked) => {
                Some(*flag).filter(|flag| is_flag(*flag) && !echo.is_empty())
            }
            // A grant keeps its details.
            (_, Some([_, flag]), None) => Some(*flag).filter(|flag| !is_lock || *flag == FALSE),
            _ => (shape(calls, result) == MAP && all.iter().all(is_blank)).then_some(NIL),
        };
        is_changed |= flag.is_some();
        calls.result[at] = flag.unwrap_or(result);
    }
    is_changed.then(|| "the flag".to_owned())
}

/// Many stores return how many elements or keys have changed.
fn counts(reading: &mut Reading, f: u16, role: Role) -> Option<String> {
    let has = |name| reading.profile(name).map(|(_, one)| one.results);
    let is_set = || {
        has("remove").or(has("contains")).is_some()
            || has("read").is_some_and(|results| results & LIST != 0)
    };
    let may_count = matches!(role, Role::Remove | Role::Delete) || role == Role::Add && is_set();
    if !may_count || reading.profiles[usize::from(f)].answers != NUMBER {
        return None;
    }
    let calls = &mut reading.calls;
    let own = answered(calls, f, role);
    own.first()?;
    let flags = own.iter().map(|at| match number(calls, calls.result[*at]) {
        Some(0) => Some(FALSE),
        Some(1) => Some(TRUE),
        _ => None,
    });
    for (at, flag) in own.iter().zip(flags.collect::<Option<Vec<u32>>>()?) {
        calls.result[*at] = flag;
    }
    Some("true or false for 1 or 0".to_owned())
}
