//! Takes a result out of what a client has wrapped it in: a record, a list with a flag, or a count.

use std::collections::BTreeSet;

use super::shapes::{
    COMPOSITE, LIST, MAP, NO, NOTHING, NUMBER, YES, fields, items, number, of_argument, only,
    shape, text,
};
use super::{Given, Reading, names};
use crate::by_key::narrow;
use crate::calls::functions::{Access, Function};
use crate::calls::operations::Role;
use crate::calls::{Calls, NO_VALUE};
use crate::history::Kind;
use crate::history::dictionary::{FALSE, NIL, TRUE};

pub(super) fn read(reading: &mut Reading, given: &Given) {
    for (f, name) in (0..).zip(reading.calls.fs.list().to_vec()) {
        let Some(function) = Function::named(&name) else {
            continue;
        };
        let phrase = match (function.role, function.access) {
            (Role::Read | Role::Get, _) => {
                records(reading, given, f, &["write", "put", "cas", "append"])
            }
            (Role::FinalRead, _) if has_versions(&reading.calls, f) => {
                records(reading, given, f, &["write", "put", "cas"])
            }
            (Role::Dequeue | Role::Pop, _) => records(reading, given, f, &["enqueue", "push"]),
            (Role::Transaction | Role::Generate | Role::Send | Role::Other, _) => None,
            (role, Access::Writes) => flags(reading, f, role).or_else(|| counts(reading, f, role)),
            _ => None,
        };
        if let Some(phrase) = phrase {
            let phrase = format!("{phrase} from {name} as its result");
            reading.changed(phrase, "--as");
        }
    }
}

fn has_versions(calls: &Calls, f: u16) -> bool {
    let mut own = calls
        .of_function(f)
        .into_iter()
        .filter(|at| !calls.is_echo(*at));
    own.any(|at| calls.part(calls.result[at], "version").is_some())
}

/// Whether a record only confirms a write: by a tag, the value that was written, or the version that it made.
fn confirms(calls: &Calls, record: &[[u32; 2]], written: u32) -> bool {
    let name = |field: &[u32; 2]| text(calls, field[0]).unwrap_or_default();
    let affirms = |field: &[u32; 2]| {
        let word = text(calls, field[1]);
        names::is_tag(name(field))
            && word.is_some_and(|word| names::is_success(word, "write") || word.ends_with("_ok"))
            || names::is_value(name(field)) && field[1] == written
            || names::is_version(name(field))
                && (number(calls, field[1]) > Some(0) || word.is_some_and(|word| !word.is_empty()))
    };
    let is_aside =
        |field: &[u32; 2]| names::is_circumstance(name(field)) || names::is_key(name(field));
    record.iter().any(affirms) && record.iter().all(|field| affirms(field) || is_aside(field))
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
fn records(reading: &mut Reading, given: &Given, f: u16, writers: &[&str]) -> Option<String> {
    if reading.profiles[usize::from(f)].results & MAP == 0 {
        return None;
    }
    let writers = Vec::from_iter(writers.iter().filter_map(|name| reading.profile(name)));
    let calls = &mut reading.calls;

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
    }
    let has_keys = writers.first()?.1.has_keys;
    let mut own = calls.of_function(f);
    own.retain(|at| {
        let is_record = calls.outcome[*at] == Kind::Ok && shape(calls, calls.result[*at]) == MAP;
        is_record && (calls.key[*at] != NIL || !has_keys)
    });
    let spelled = |name: u32| text(calls, name).unwrap_or_default();
    let all = own.iter().flat_map(|at| fields(calls, calls.result[*at]));
    let mut all = BTreeSet::from_iter(all.map(|one| one[0]));
    all.retain(|name| !names::is_status(spelled(*name)) && !names::is_presence(spelled(*name)));
    let is_empty = all.is_empty();
    all.retain(|name| !names::is_circumstance(spelled(*name)) && !names::is_key(spelled(*name)));
    if all.len() > 1 {
        all.retain(|name| names::is_value(spelled(*name)));
    }
    let (field, phrase) = match Vec::from_iter(all)[..] {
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
        if let Some(error) = status(calls, all).filter(|word| !says_done(calls, *word)) {
            let error = super::outcomes::spelled(calls, error);
            if names::is_refusal(&error)
                || names::is_unknown(&error)
                || names::absence(&names::mentions(&error)).is_some() && !names::is_empty(&error)
            {
                calls.revoke(at, Kind::Info, &error);
                continue;
            }
        }
        let is_missing = |[name, part]: &[u32; 2]| {
            *part == FALSE && text(calls, *name).is_some_and(names::is_presence)
        };
        let word = status(calls, all).filter(|word| !says_done(calls, *word));
        if all.iter().any(is_missing)
            || word.is_some_and(|word| text(calls, word).is_some_and(names::is_empty))
        {
            calls.result[at] = NIL;
            continue;
        }
        // A record without the field may report an error as well as an absent value.
        let says_absent = |[_, part]: &[u32; 2]| {
            [NIL, FALSE].contains(part)
                || says_done(calls, *part)
                || text(calls, *part).is_some_and(names::is_empty)
        };
        let meaning = word.and_then(|word| {
            let word = super::outcomes::spelled(calls, word);
            let outcome = given
                .outcomes
                .iter()
                .rfind(|one| one.0 == word)
                .map(|one| one.1);
            Some((
                outcome.or(given.absent.contains(&word).then_some(Kind::Info))?,
                word,
            ))
        });
        if let Some((Kind::Info | Kind::Fail, word)) = &meaning {
            calls.revoke(at, Kind::Info, word);
            continue;
        }
        let has_error = word.is_some() && meaning.is_none();
        if has_error || value.is_none() && !all.is_empty() && !all.iter().any(says_absent) {
            let why = "returns a record with an unknown status, or without a value; say what it means with --as";
            reading.doubts.add(calls, at, Some(calls.key[at]), why);
        }
        if let Some(version) = calls
            .part(calls.result[at], "version")
            .filter(|version| *version != NIL && value.is_some())
        {
            calls.versions.insert(narrow(at), version);
        }
        calls.result[at] = value.unwrap_or(NIL);
    }
    Some(phrase)
}

/// The status or the error in a record, the worst first.
fn status(calls: &Calls, record: &[[u32; 2]]) -> Option<u32> {
    let named = record
        .iter()
        .filter(|[name, _]| text(calls, *name).is_some_and(names::is_status));
    let words = named
        .map(|one| one[1])
        .filter(|word| ![NIL, FALSE].contains(word) && text(calls, *word) != Some(""));
    words.min_by_key(|word| says_done(calls, *word))
}

fn says_done(calls: &Calls, status: u32) -> bool {
    text(calls, status).is_some_and(names::is_done)
        || matches!(number(calls, status), Some(0 | 200 | 201 | 204))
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
        // `{"deleted": 1}`. A write may count no change where the value was there already.
        let count = || {
            all.iter().find_map(|[name, count]| {
                let flag = match (
                    number(calls, *count).or_else(|| text(calls, *count)?.parse().ok())?,
                    role,
                ) {
                    (0, Role::Delete | Role::Remove) => FALSE,
                    (1, Role::Delete | Role::Remove | Role::Add | Role::Write | Role::Put) => TRUE,
                    _ => return None,
                };
                let is_fine = status(calls, all).is_none_or(|word| says_done(calls, word))
                    && all.iter().all(|one| one[1] != FALSE);
                (is_fine && names::is_count(text(calls, *name)?, &operation)).then_some(flag)
            })
        };
        let flag = match (items(calls, result), named.next(), named.next()) {
            ([echo @ .., flag], ..) if echo == [asked] || echo == items(calls, asked) => {
                Some(*flag).filter(|flag| is_flag(*flag) && !echo.is_empty())
            }
            // A grant keeps its details.
            (_, Some([_, flag]), None) => Some(*flag).filter(|flag| !is_lock || *flag == FALSE),
            _ if status(calls, all).is_some() => {
                status(calls, all).and_then(|word| match says_done(calls, word) {
                    // Another flag may say that a condition was not met.
                    true if is_lock
                        || role == Role::Cas && all.iter().any(|one| one[1] == FALSE) =>
                    {
                        None
                    }
                    true => Some(TRUE),
                    false => (word != TRUE).then_some(word),
                })
            }
            // A refused condition may return the present version too.
            _ if !is_lock
                && confirms(calls, all, asked)
                && (role != Role::Cas
                    || all
                        .iter()
                        .any(|one| text(calls, one[0]).is_some_and(names::is_tag))) =>
            {
                Some(TRUE)
            }
            _ => count().or_else(|| {
                (shape(calls, result) == MAP && all.iter().all(is_blank)).then_some(NIL)
            }),
        };
        is_changed |= flag.is_some();
        calls.result[at] = flag.unwrap_or(result);
    }
    is_changed.then(|| "the status".to_owned())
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
