//! Results that say that an operation did nothing: refusals, and what stands for an empty queue.
//! Other words may say that it was done.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::names;
use super::shapes::{
    ACKNOWLEDGEMENT, DONE, LIST, NO, NOTHING, NUMBER, SCALAR, STEPS, TEXT, YES, items, number,
    of_argument, only, shape, text,
};
use super::{Given, Reading};
use crate::calls::functions::{Access, Function};
use crate::calls::operations::Role;
use crate::calls::{Calls, NO_VALUE};
use crate::history::dictionary::{FALSE, NIL, TRUE};
use crate::history::{Kind, Value};

/// Results of functions that did nothing, by the numbers of both.
type Refusals = BTreeSet<(u16, u32)>;

pub(super) fn read(mut reading: Reading, given: &Given) -> Vec<Reading> {
    late_arguments(&mut reading);
    acknowledgements(&mut reading, given);
    let (mut sure, mut possible) = (Refusals::new(), Refusals::new());
    for (f, name) in (0..).zip(reading.calls.fs.list().to_vec()) {
        let Some(function) = Function::named(&name) else {
            continue;
        };
        match (&given.refusals, function.access) {
            (Some(results), Access::Writes | Access::Takes) => {
                let values = &mut reading.calls.values;
                let results = results.iter().map(|result| values.number(result));
                let results: Vec<u32> = results.collect();
                // Nil is also how most operations are acknowledged.
                let applies = |result: &u32| *result != NIL || is_tried(function.role);
                sure.extend(
                    results
                        .into_iter()
                        .filter(applies)
                        .map(|result| (f, result)),
                );
            }
            (None, Access::Writes) => {
                of_write(&reading, f, function.role, &mut sure, &mut possible);
                if observer(&reading, given, function.role).is_some() {
                    possible.extend(sure.take(&(f, FALSE)));
                }
            }
            (None, Access::Takes) => of_take(&reading, f, &mut sure, &mut possible),
            _ => {}
        }
    }
    let mut choices = vec![sure.clone()];
    if !possible.is_empty() {
        choices.insert(0, &sure | &possible);
    }
    let is_choice = choices.len() > 1;
    reading.branch(choices, |reading, refusals| {
        let results: BTreeSet<Value> = refusals
            .iter()
            .map(|one| reading.calls.value(one.1))
            .collect();
        if is_choice {
            let flags = results.iter().map(|result| match result {
                Value::Str(text) => format!("--refusal={}", super::choice::quoted(text)),
                result => format!("--refusal={result}"),
            });
            reading.flags.extend(flags);
            reading
                .flags
                .extend(results.is_empty().then(|| "--refusal=none".to_owned()));
        }
        refuse(reading, &refusals);
        if is_choice || given.refusals.is_some() {
            grants(reading);
        }
        observations(reading, given);
        batches(reading);
    })
}

/// Whether its result commonly says whether it succeeded.
fn is_tried(role: Role) -> bool {
    matches!(role, Role::Cas | Role::Acquire)
}

/// An argument that only the completion has.
fn late_arguments(reading: &mut Reading) {
    for name in [
        "add", "append", "enqueue", "push", "cas", "write", "put", "remove",
    ] {
        let Some((f, _)) = reading
            .profile(name)
            .filter(|(_, one)| one.arguments & NOTHING != 0)
        else {
            continue;
        };
        let calls = &mut reading.calls;
        for at in calls.of_function(f) {
            let result = calls.result[at];
            if of_argument(calls, at) == NOTHING
                && !only(shape(calls, result), ACKNOWLEDGEMENT | NO)
            {
                calls.ask(at, result);
            }
        }
        reading.survey();
    }
}

/// The different results of a function that are not its argument.
fn answers(calls: &Calls, f: u16) -> BTreeSet<u32> {
    let own = (0..calls.len()).filter(|at| calls.f[*at] == f && calls.outcome[*at] == Kind::Ok);
    let own = own.filter(|at| !calls.is_echo(*at));
    own.map(|at| calls.result[at]).collect()
}

/// The one word with which a change is answered means that it was done, if the word says so, or a
/// release follows it.
fn acknowledgements(reading: &mut Reading, given: &Given) {
    for (f, name) in (0..).zip(reading.calls.fs.list().to_vec()) {
        let (profile, role) = (reading.profiles[usize::from(f)], Role::of(&name));
        let writes = Function::named(&name).is_some_and(|one| one.access == Access::Writes);
        let is_own = matches!(role, Role::Generate | Role::Send | Role::Other);
        if !writes || is_own || profile.answers & (TEXT | YES | DONE) != TEXT {
            continue;
        }
        let calls = &mut reading.calls;
        let released = (role == Role::Acquire).then(|| Sequels::of(calls, f).released);
        let mut words = answers(calls, f);
        words.retain(|result| {
            let is_named = |all: &Vec<Value>| all.contains(&calls.value(*result));
            let Some(word) = text(calls, *result).filter(|_| !given.refusals.iter().any(is_named))
            else {
                return false;
            };
            let is_refusal = names::is_refusal(word) || names::is_unknown(word);
            match &released {
                // "locked" may mean either.
                Some(released) => {
                    released.contains(result) && (!is_refusal || names::is_success(word, &name))
                }
                None => !is_refusal,
            }
        });
        let [word] = Vec::from_iter(words)[..] else {
            continue;
        };
        let mut own = calls.of_function(f);
        own.retain(|at| calls.outcome[*at] == Kind::Ok && calls.result[*at] == word);
        let is_said = text(calls, word).is_some_and(|word| names::is_success(word, &name));
        // A swap returns what an earlier call wrote.
        if calls.argument.contains(&word) && role != Role::Acquire || released.is_none() && !is_said
        {
            continue;
        }
        own.into_iter().for_each(|at| calls.result[at] = TRUE);
        let phrase = format!("{} from {name} as done", calls.value(word));
        reading.changed(phrase, "--refusal");
    }
}

/// Once the refusals are named, any other word grants a lock.
fn grants(reading: &mut Reading) {
    let own = reading.profile("acquire");
    let Some((f, _)) = own.filter(|(_, one)| one.answers & TEXT != 0) else {
        return;
    };
    let calls = &mut reading.calls;
    for at in calls.of_function(f) {
        let word = text(calls, calls.result[at]).filter(|_| !calls.is_echo(at));
        if word.is_some_and(|word| !names::is_unknown(word) && !names::is_refusal(word)) {
            calls.result[at] = TRUE;
        }
    }
    reading.survey();
}

/// The read that a change amounts to if it returns false because it had nothing to do, and its result.
fn observer(reading: &Reading, given: &Given, role: Role) -> Option<(&'static str, u32)> {
    let has = |name| reading.profile(name).is_some();
    let (read, result) = match role {
        Role::Remove => ("contains", FALSE),
        Role::Add if has("remove") || has("contains") => ("contains", TRUE),
        Role::Delete if has("write") => ("read", NIL),
        _ => return None,
    };
    let fits = given
        .model
        .is_none_or(|model| model.functions().contains(&read));
    let is_judged = given.checkers.iter().all(|name| *name == "linearizable");
    (fits && is_judged && !given.nil_is_unknown).then_some((read, result))
}

/// Where false is no refusal, it says that an element was there already, or was not.
fn observations(reading: &mut Reading, given: &Given) {
    for name in ["add", "remove", "delete"] {
        let own = reading
            .profile(name)
            .filter(|(_, one)| one.answers & NO != 0);
        let (Some((f, _)), Some((read, result))) = (own, observer(reading, given, Role::of(name)))
        else {
            continue;
        };
        let calls = &mut reading.calls;
        for at in calls.of_function(f) {
            if calls.outcome[at] == Kind::Ok && calls.result[at] == FALSE && !calls.is_echo(at) {
                calls.result[at] = result;
                calls.recast(at, read);
            }
        }
        let phrase = format!("false from {name} as having nothing to do");
        reading.changed(phrase, "--refusal");
    }
}

fn of_write(reading: &Reading, f: u16, role: Role, sure: &mut Refusals, possible: &mut Refusals) {
    let (calls, profile) = (&reading.calls, reading.profiles[usize::from(f)]);
    if role == Role::Generate {
        return;
    }
    if profile.answers & NO != 0 {
        sure.insert((f, FALSE));
    }
    if profile.answers & TEXT == 0
        && !(is_tried(role) && profile.answers & (NUMBER | YES | DONE) != 0)
    {
        return;
    }
    let all = answers(calls, f);
    let is_word = |result: &&u32| {
        text(calls, **result).is_some_and(|word| names::is_refusal(word) || names::is_unknown(word))
    };
    sure.extend(all.iter().filter(is_word).map(|result| (f, *result)));
    if !is_tried(role) {
        return;
    }
    let numbers: Vec<i64> = all.iter().filter_map(|one| number(calls, *one)).collect();
    let is_flag = numbers.len() == 2 && numbers.contains(&0) && numbers.contains(&1);
    let is_granted = profile.results & (YES | DONE) != 0 || numbers.iter().any(|token| *token > 0);
    let suspects = all
        .iter()
        .copied()
        .filter(|one| number(calls, *one).is_some_and(|n| n <= 0));
    let nil = (profile.results & NOTHING != 0).then_some(NIL);
    let words = all.iter().copied().filter(|one| shape(calls, *one) == TEXT);
    let words = words.filter(|one| role == Role::Acquire && !sure.contains(&(f, *one)));
    let suspects = Vec::from_iter(suspects.chain(nil).chain(words).filter(|_| is_granted));
    let sequels = match role {
        Role::Acquire => Sequels::of(calls, f),
        _ => Sequels::default(),
    };
    for result in suspects {
        if sequels.released.contains(&result) {
            continue;
        }
        let is_zero = is_flag && number(calls, result).is_some();
        match is_zero || sequels.retried.contains(&result) {
            true => sure.insert((f, result)),
            false => possible.insert((f, result)),
        };
    }
}

/// The results of acquires, by what their process did next with that lock.
#[derive(Default)]
struct Sequels {
    /// It believed that it had the lock.
    released: BTreeSet<u32>,
    /// It believed that it had not.
    retried: BTreeSet<u32>,
}

impl Sequels {
    fn of(calls: &Calls, acquire: u16) -> Self {
        let (mut sequels, mut last) = (Self::default(), FxHashMap::default());
        let release = calls.function("release");
        for at in 0..calls.len() {
            let (f, is_ok) = (calls.f[at], calls.outcome[at] == Kind::Ok);
            let result = (f == acquire && is_ok).then_some(calls.result[at]);
            let before = last.insert((calls.process[at], calls.key[at]), result);
            if f == acquire {
                sequels.retried.extend(before.flatten());
            } else if Some(f) == release && is_ok {
                sequels.released.extend(before.flatten());
            }
        }
        sequels
    }
}

/// A result that nobody put in stands for an empty queue if it is unlike the elements.
fn of_take(reading: &Reading, f: u16, sure: &mut Refusals, possible: &mut Refusals) {
    let calls = &reading.calls;
    let puts = ["enqueue", "push"].map(|name| calls.function(name));
    let mut is_put = vec![false; calls.values.len()];
    let (mut elements, mut least) = (0, i64::MAX);
    for at in (0..calls.len()).filter(|at| puts.contains(&Some(calls.f[*at]))) {
        is_put[calls.argument[at] as usize] = true;
        elements |= of_argument(calls, at);
        least = least.min(number(calls, calls.argument[at]).unwrap_or(i64::MAX));
    }
    let mut strangers: BTreeMap<u32, usize> = BTreeMap::new();
    for at in (0..calls.len()).filter(|at| calls.f[*at] == f && calls.outcome[*at] == Kind::Ok) {
        let result = calls.result[at];
        if only(shape(calls, result), SCALAR | NO) && !is_put[result as usize] {
            *strangers.entry(result).or_default() += 1;
        }
    }
    for (&result, &count) in &strangers {
        let is_word = text(calls, result).is_some_and(|word| {
            names::is_empty(word) || names::is_unknown(word) || names::is_refusal(word)
        });
        let is_unlike = shape(calls, result) & elements == 0 && strangers.len() == 1;
        let is_below = matches!(number(calls, result), Some(mark @ -1..=0) if mark < least);
        if result == FALSE || is_word || (is_unlike || is_below) && count > 2 {
            sure.insert((f, result));
        } else if is_unlike || is_below {
            possible.insert((f, result));
        }
    }
}

fn refuse(reading: &mut Reading, refusals: &Refusals) {
    if refusals.is_empty() {
        return;
    }
    let calls = &mut reading.calls;
    let mut said = BTreeSet::new();
    for at in 0..calls.len() {
        let (f, result) = (calls.f[at], calls.result[at]);
        let is_echo = calls.is_echo(at) && result != NIL;
        if calls.outcome[at] != Kind::Ok || !refusals.contains(&(f, result)) || is_echo {
            continue;
        }
        let function = Function::named(&calls.fs.list()[usize::from(f)]);
        let takes = function.is_some_and(|function| function.access == Access::Takes);
        let word = text(calls, result).unwrap_or_default();
        let meaning = if names::is_unknown(word) {
            calls.revoke(at, Kind::Info, "unknown");
            "an unknown outcome"
        } else if takes && !names::is_refusal(word) {
            calls.result[at] = NIL;
            "empty"
        } else {
            // Only these say that a compare-and-set found another value.
            let is_cas = function.is_some_and(|function| function.role == Role::Cas);
            let differs = is_cas && (word.is_empty() || word == "mismatch");
            calls.revoke(at, Kind::Fail, if differs { "mismatch" } else { "refused" });
            "a refusal"
        };
        said.insert((f, result, meaning));
    }
    for (f, result, meaning) in said {
        let (name, result) = (&calls.fs.list()[usize::from(f)], calls.value(result));
        let phrase = format!("{result} from {name} as {meaning}");
        reading.said.push((phrase, "--refusal"));
    }
    reading.survey();
}

/// A dequeue that returns a list of elements is a bounded drain.
fn batches(reading: &mut Reading) {
    let Some((f, profile)) = reading.profile("dequeue") else {
        return;
    };
    let elements = reading
        .profile("enqueue")
        .map_or(0, |(_, one)| one.arguments);
    if profile.results & LIST == 0 || elements & (LIST | STEPS) != 0 {
        return;
    }
    let calls = &mut reading.calls;
    let own = calls.of_function(f);
    let is_large = own
        .iter()
        .any(|at| items(calls, calls.result[*at]).len() > 1);
    for at in own {
        let result = calls.result[at];
        match (calls.outcome[at], items(calls, result)) {
            (Kind::Ok, _) if shape(calls, result) & LIST == 0 => {}
            (Kind::Ok, []) => calls.result[at] = NIL,
            (Kind::Ok, &[one]) => calls.result[at] = one,
            (Kind::Ok, batch) => {
                let most = Value::Int(batch.len().try_into().unwrap_or(i64::MAX));
                (calls.argument[at], calls.second[at]) = (calls.values.number(&most), NO_VALUE);
                calls.recast(at, "drain");
            }
            (Kind::Info, _) if is_large => calls.recast(at, "drain"),
            _ => {}
        }
    }
    let phrase = "lists from dequeue as batches".to_owned();
    reading.changed(phrase, "--as");
}
