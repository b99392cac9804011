//! Decides which operation of the table each function is.
//!
//! Shape and name give each function its candidates. A choice for all functions must leave every object
//! with the operations of one family. A meaning that a name only resembles is a guess, which never
//! accuses.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::names::{self, Hint};
use super::shapes::{
    ACKNOWLEDGEMENT, COMPOSITE, LIST, MAP, NO, NOTHING, NUMBER, OTHER_LIST, PAIR, Profile, SCALAR,
    STEPS, Shapes, TEXT, YES, fields, items, only, shape,
};
use super::{Choice, Given, Reading, homonyms, steps};
use crate::by_key::narrow;
use crate::calls::Calls;
use crate::calls::functions::{Access, Function};
use crate::calls::operations::Role;
use crate::history::dictionary::NIL;
use crate::history::{FINAL, Kind};

/// The operations that one object can have.
const FAMILIES: [&[&str]; 17] = [
    &["read", "write", "cas", "delete", "final-read"],
    &["get", "put", "append", "delete", "final-read"],
    &[
        "add",
        "remove",
        "contains",
        "read",
        "read-set",
        "final-read-set",
    ],
    &["broadcast", "read"],
    &[
        "add",
        "increment",
        "decrement",
        "read",
        "final-read-counter",
    ],
    &["append", "read"],
    &["enqueue", "dequeue", "drain"],
    &["push", "pop"],
    &["acquire", "release", "guarded-write", "guarded-read"],
    &["transfer", "read"],
    &["txn", "read", "write", "get", "put", "append", "add"],
    &["txn", "insert"],
    &["txn", "send", "poll", "assign", "subscribe"],
    &["publish", "watch"],
    &["grant", "renew"],
    &["generate"],
    &["node-log", "resolve"],
];

/// The checkers that compare what single nodes hold.
const OF_NODES: [&str; 4] = ["loss", "convergence", "resolver", "prefix"];

/// How many choices are tried.
const CHOICES: usize = 20_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Candidate<'n> {
    /// None if the function stays unknown.
    meaning: Option<&'n str>,
    is_guess: bool,
    /// Whether a name of the table gets another meaning.
    is_change: bool,
}

const UNKNOWN: Candidate<'_> = Candidate {
    meaning: None,
    is_guess: false,
    is_change: false,
};

const fn sure(meaning: &str) -> Candidate<'_> {
    Candidate {
        meaning: Some(meaning),
        ..UNKNOWN
    }
}

pub(super) fn read(mut reading: Reading, given: &Given) -> Vec<Reading> {
    set_aside(&mut reading, given);
    homonyms::offer_queue(&mut reading, given);
    let names = reading.calls.fs.list().to_vec();
    let candidates: Vec<Vec<Candidate<'_>>> = (0..)
        .zip(&names)
        .map(|(f, name)| candidates(&reading, given, f, name))
        .collect();
    let choices = choose(&reading, given, &candidates);
    let differs = |f: usize| {
        let meaning = choices[0][f].meaning;
        choices.iter().any(|one| one[f].meaning != meaning)
    };
    let differ: Vec<bool> = (0..names.len()).map(differs).collect();
    reading.branch(choices, |reading, choice| {
        let mut phrases = Vec::new();
        for (f, (name, candidate)) in names.iter().zip(&choice).enumerate() {
            let Some(meaning) = candidate.meaning else {
                reading.unknown.push(name.to_string());
                continue;
            };
            let is_open = u16::try_from(f)
                .is_ok_and(|f| homonyms::is_open(&reading.calls, given, f, meaning));
            let is_guess = (candidate.is_guess || is_open) && reading.profiles[f].effective > 0;
            let flag = Choice::As(name.to_string(), meaning.to_owned()).to_string();
            reading
                .flags
                .extend((differ[f] || is_guess).then_some(flag));
            if meaning != &**name {
                phrases.push(format!("{name} as {meaning}"));
                adapt(reading, f, name, meaning);
            }
            reading.is_guess |= is_guess;
        }
        if !phrases.is_empty() {
            let all = names.iter().zip(&choice);
            let all = all.map(|(name, candidate)| candidate.meaning.unwrap_or(name));
            reading.calls.rename(&all.collect::<Vec<_>>());
            reading.changed(phrases.join(", "), "--as");
        }
    })
}

/// Brings the calls of a function to the form of its meaning.
fn adapt(reading: &mut Reading, f: usize, name: &str, meaning: &str) {
    let calls = &mut reading.calls;
    let is_bare = Function::named(meaning).is_some_and(|function| !function.has_argument);
    // A record with one value has it as argument and as result.
    let is_shared = is_bare && reading.profiles[f].answers == 0;
    let mark = (meaning == "read" && names::is_final(name)).then(|| calls.values.text(FINAL));
    for at in (0..calls.len()).filter(|_| is_shared || mark.is_some()) {
        if usize::from(calls.f[at]) != f {
            continue;
        }
        if is_shared {
            calls.ask(at, NIL);
        }
        if let Some(mark) = mark.filter(|_| calls.outcome[at] == Kind::Ok) {
            calls.errors.insert(narrow(at), mark);
        }
    }
}

/// Leaves out the functions that are about clients or nodes by their names, and that carry no data of
/// the other operations.
fn set_aside(reading: &mut Reading, given: &Given) {
    let calls = &reading.calls;
    let names = calls.fs.list();
    let is_aside = |name: &str| {
        names::of_function(name) == Hint::Aside && !given.meanings.iter().any(|(f, _)| f == name)
    };
    let aside: Vec<bool> = names.iter().map(|name| is_aside(name)).collect();
    if !aside.contains(&true) || !aside.contains(&false) || is_log(calls) {
        return;
    }
    let (mut data, mut read) = (vec![false; calls.values.len()], 0);
    for at in (0..calls.len()).filter(|at| !aside[usize::from(calls.f[*at])]) {
        for value in [calls.argument[at], calls.second[at]] {
            scalars(calls, value, &mut |value| data[value as usize] = true);
        }
        read |= reading.profiles[usize::from(calls.f[at])].answers;
    }
    let mut gone = Vec::new();
    for (f, name) in (0..).zip(names).filter(|(f, _)| aside[usize::from(*f)]) {
        let profile = reading.profiles[usize::from(f)];
        // An empty list, or a number, can show a loss without naming what is lost.
        let mut has_data = profile.results & (LIST | NUMBER | read & !ACKNOWLEDGEMENT) != 0;
        for at in calls.of_function(f) {
            for value in [calls.argument[at], calls.second[at], calls.result[at]] {
                scalars(calls, value, &mut |value| has_data |= data[value as usize]);
            }
        }
        if !has_data && !is_of_nodes(reading, given, f, name) {
            gone.push(name.to_string());
        }
    }
    if !gone.is_empty() {
        reading.calls.leave_out(&gone);
        let phrase = format!("{} as not about the data", gone.join(" and "));
        reading.changed(phrase, "--as");
    }
}

pub(super) fn is_log(calls: &Calls) -> bool {
    ["assign", "subscribe"].map(|name| calls.function(name)) != [None; 2]
        && ["send", "poll", "txn"].map(|name| calls.function(name)) != [None; 3]
        || ["send", "poll"].iter().all(|f| calls.function(f).is_some())
}

/// Hands on the numbers and texts within a value.
fn scalars(calls: &Calls, value: u32, each: &mut impl FnMut(u32)) {
    if value as usize >= calls.values.len() {
        return;
    }
    if let crate::history::dictionary::Interned::Steps(steps) = calls.values.get(value) {
        steps
            .iter()
            .for_each(|step| scalars(calls, step.value(), each));
    } else if only(shape(calls, value), NUMBER | TEXT) {
        each(value);
    }
    let inside = fields(calls, value).iter().map(|[_, value]| value);
    for part in items(calls, value).iter().chain(inside) {
        scalars(calls, *part, each);
    }
}

/// Whether a function of an operator's name shows the state of single nodes, as in a run of schism:
/// its processes do nothing else, and it names a node or has keys of its own.
fn is_of_nodes(reading: &Reading, given: &Given, f: u16, name: &str) -> bool {
    let (calls, role) = (&reading.calls, Role::of(name));
    if !role.is_operator() || role == Role::Status {
        return false;
    }
    if given.checkers.iter().any(|name| OF_NODES.contains(name)) {
        return true;
    }
    let own = calls.of_function(f);
    let processes: BTreeSet<u32> = own.iter().map(|at| calls.process[*at]).collect();
    let keys: BTreeSet<u32> = own.iter().map(|at| calls.key[*at]).collect();
    let roles = Role::all(calls);
    let mut clients = (0..calls.len()).filter(|at| !roles[usize::from(calls.f[*at])].is_operator());
    match role.is_final_read() {
        true => {
            own.iter().all(|at| calls.node[*at] != 0)
                && clients.all(|at| !processes.contains(&calls.process[at]))
        }
        false => !keys.contains(&NIL) && clients.all(|at| !keys.contains(&calls.key[at])),
    }
}

fn candidates<'n>(
    reading: &Reading,
    given: &'n Given,
    f: u16,
    name: &'n str,
) -> Vec<Candidate<'n>> {
    let (calls, profile) = (&reading.calls, reading.profiles[usize::from(f)]);
    if let Some((_, meaning)) = given.meanings.iter().rfind(|(other, _)| other == name) {
        return vec![sure(meaning)];
    }
    if profile.calls == 0 {
        return vec![UNKNOWN];
    }
    if profile.arguments == STEPS || steps::is_transaction(calls, f, profile) {
        return vec![sure("txn")];
    }
    let is_operator = Role::of(name).is_operator();
    let is_known = Function::named(name).is_some() && !is_operator;
    let is_own = is_known || is_of_nodes(reading, given, f, name);
    // Whether a node's last state counts as a read is open only for linearizability.
    let is_settled = !given.checkers.iter().all(|name| *name == "linearizable");
    let mut all = Vec::from_iter(is_own.then_some(sure(name)));
    let (meanings, is_guess): (&[&str], bool) = match names::of_function(name) {
        Hint::Means(meanings) => (meanings, false),
        Hint::Resembles(meanings) => (
            meanings,
            !calls
                .fs
                .list()
                .iter()
                .any(|other| names::are_akin(name, other)),
        ),
        // A change that nothing names could explain any result away, so only reads are guessed.
        Hint::Neutral if !is_own && profile.arguments == NOTHING && calls.fs.list().len() > 1 => {
            (&["read", "get"], true)
        }
        Hint::Aside | Hint::Special | Hint::Neutral => (&[], false),
    };
    // What is inserted is an element if lists are read, and else a row.
    let has_lists = reading.profiles.iter().any(|one| one.answers & LIST != 0);
    let mut called = calls.fs.list().iter().zip(&reading.profiles);
    let has_rows = !has_lists
        && called.any(|(name, one)| {
            matches!(
                names::of_function(name),
                Hint::Means(["read" | "get", ..]) | Hint::Resembles(["read" | "get", ..])
            ) && one.results & SCALAR != 0
        });
    let meanings = match meanings {
        ["add", "write", ..] if has_lists => &meanings[..1],
        ["add", "write", ..] if has_rows => &meanings[1..],
        ["put", others @ .., "add"] if profile.arguments & COMPOSITE != 0 || has_rows => {
            &meanings[..=others.len()]
        }
        _ => meanings,
    };
    let fitting = meanings.iter().filter(|meaning| {
        !(is_own && **meaning == name) && admits(meaning, profile, is_guess, calls, f)
    });
    all.extend(fitting.map(|meaning| Candidate {
        meaning: Some(meaning),
        is_guess,
        is_change: is_known || is_own && is_settled,
    }));
    // One last read of a queue finds what a drain would.
    let is_last = names::is_final(name) && names::reads(name) && profile.calls == 1;
    let drains = is_last && !is_own && admits("drain", profile, true, calls, f);
    all.extend(drains.then_some(Candidate {
        is_change: true,
        ..sure("drain")
    }));
    all.extend((!is_own).then_some(UNKNOWN));
    all
}

/// Whether an operation can have this shape. A guess must have it exactly.
fn admits(meaning: &str, profile: Profile, is_guess: bool, calls: &Calls, f: u16) -> bool {
    let Profile {
        arguments,
        results,
        answers,
        ..
    } = profile;
    let takes = |shapes: Shapes| only(arguments, shapes);
    let is_acknowledged = !is_guess || only(answers, ACKNOWLEDGEMENT | NO);
    let returns = (takes(NOTHING) || answers == 0 || !is_guess)
        && (!is_guess || !only(results, ACKNOWLEDGEMENT));
    let has_argument = !is_guess || arguments & NOTHING == 0;
    // A drain comes after all that was put in.
    let is_last = || {
        let first = calls.f.iter().position(|other| *other == f).unwrap_or(0);
        calls.argument[first..]
            .iter()
            .zip(&calls.f[first..])
            .all(|(argument, of)| *argument == NIL || *of == f)
    };
    match meaning {
        "read" | "get" | "generate" | "dequeue" | "pop" => returns,
        "drain" => returns && only(results, LIST | NOTHING) && (!is_guess || is_last()),
        "write" | "put" | "add" | "append" | "enqueue" | "push" | "remove" => {
            has_argument && is_acknowledged
        }
        "cas" => takes(if is_guess { PAIR } else { PAIR | MAP }) && is_acknowledged,
        "contains" => takes(SCALAR) && only(results, YES | NO) && answers != 0,
        "increment" => takes(if is_guess { NOTHING } else { NOTHING | NUMBER }) && is_acknowledged,
        "decrement" => takes(NOTHING | NUMBER) && is_acknowledged,
        // Without a key, it may clear anything.
        "delete" => {
            let others = || calls.key.iter().any(|key| *key != NIL);
            takes(NOTHING) && is_acknowledged && (profile.has_keys || !others())
        }
        "acquire" | "release" => !is_guess || takes(NOTHING) && is_acknowledged,
        "transfer" => takes(MAP | OTHER_LIST) && is_acknowledged,
        _ => false,
    }
}

/// The sets of functions that are called on one object.
fn groups(calls: &Calls) -> Vec<Vec<usize>> {
    let count = calls.fs.list().len();
    if count > 64 {
        return vec![(0..count).collect()];
    }
    let mut masks: FxHashMap<u32, u64> = FxHashMap::default();
    let (mut key, mut mask) = (NIL, 0_u64);
    for (at, f) in calls.f.iter().enumerate() {
        if calls.key[at] != key {
            *masks.entry(key).or_default() |= mask;
            (key, mask) = (calls.key[at], 0);
        }
        mask |= 1 << f;
    }
    *masks.entry(key).or_default() |= mask;
    let masks: BTreeSet<u64> = masks.into_values().collect();
    let functions = |mask: u64| (0..count).filter(|f| mask >> f & 1 == 1).collect();
    masks.into_iter().map(functions).collect()
}

/// Whether these operations, with the profiles of their functions, can be those of one object.
fn is_coherent(group: &[(&str, Profile)], given: &Given, is_literal: bool) -> bool {
    let has = |names: &[&str]| group.iter().any(|(meaning, _)| names.contains(meaning));
    let within = |family: &[&str]| group.iter().all(|(meaning, _)| family.contains(meaning));
    let of_model = given.model.is_none_or(|model| {
        let is_own = |name: &str| model.functions().contains(&name) || Role::of(name).is_operator();
        group.iter().all(|(meaning, _)| is_own(meaning))
    });
    let of_family = FAMILIES.iter().enumerate().any(|(place, family)| {
        within(family) && (!family.contains(&"txn") || place > 10 || has(&["txn"]))
    });
    // Only linearizability knows get and put, which are needed only beside append.
    let for_others = given.checkers.iter().any(|name| *name != "linearizable");
    let is_needless = has(&["get", "put"]) && !has(&["append", "txn"]) && given.model.is_none();
    let is_stack = has(&["push", "pop"]) && given.checkers.contains(&"queue");
    if !of_model || !of_family || is_stack || is_needless && (for_others || !is_literal) {
        return false;
    }
    let of = |names: &[&str], part: fn(&Profile) -> Shapes| {
        let some = group.iter().filter(|(meaning, _)| names.contains(meaning));
        some.fold(0, |all, (_, profile)| all | part(profile))
    };
    if is_literal {
        // Other tools insert elements; here an insert has a pair.
        return !has(&["insert"]) || only(of(&["insert"], |one| one.arguments), PAIR);
    }
    let read = of(&["read", "get"], |one| one.results) & !NOTHING;
    let written = of(&["write", "put"], |one| one.arguments | one.results);
    if has(&["txn"]) {
        true
    } else if has(&["transfer"]) {
        only(read, COMPOSITE)
    } else if has(&["increment", "decrement"]) || has(&["add"]) && read & NUMBER != 0 {
        let added = of(&["add"], |one| one.arguments);
        only(read | added, NUMBER) && !has(&["remove", "contains"])
    } else if has(&["get"]) && has(&["append"]) {
        only(read | of(&["append"], |one| one.arguments), TEXT)
    } else if has(&["add", "append", "remove"]) {
        only(read, LIST)
    } else {
        // A register returns what was written, perhaps as a row or in a record.
        written == 0 || read & PAIR == 0 || written & COMPOSITE != 0
    }
}

/// A candidate for each function.
type Meanings<'n> = Vec<Candidate<'n>>;

/// The choices that leave the fewest functions unknown, and change the fewest names. There is at least one.
fn choose<'n>(reading: &Reading, given: &Given, all: &[Vec<Candidate<'n>>]) -> Vec<Meanings<'n>> {
    let calls = &reading.calls;
    let first = |candidates: &Vec<Candidate<'n>>| match candidates[0] {
        Candidate { is_guess: true, .. } => UNKNOWN,
        candidate => candidate,
    };
    let literal: Vec<Candidate<'n>> = all.iter().map(first).collect();
    let fallback = vec![literal.clone()];
    let count = all
        .iter()
        .try_fold(1_usize, |count, one| count.checked_mul(one.len()));
    let Some(count) = count.filter(|count| (2..=CHOICES).contains(count)) else {
        return fallback;
    };
    let holds = |choice: &[Candidate<'_>], group: &[usize]| {
        let known = group
            .iter()
            .filter_map(|f| Some((choice[*f].meaning?, reading.profiles[*f])));
        let is_own = |f: &usize| {
            choice[*f]
                .meaning
                .is_none_or(|one| one == &*calls.fs.list()[*f])
        };
        is_coherent(&known.collect::<Vec<_>>(), given, group.iter().all(is_own))
    };
    let called: Vec<usize> = (0..all.len())
        .filter(|f| reading.profiles[*f].calls > 0)
        .collect();
    let is_plain = |f: &usize| all[*f][1..].iter().all(|other| other.is_change);
    if called.iter().all(is_plain) && holds(&literal, &called) {
        return fallback;
    }
    let groups = groups(calls);
    let choices = (0..count).map(|mut number| {
        let digit = |candidates: &Vec<Candidate<'n>>| {
            let candidate = candidates[number % candidates.len()];
            number /= candidates.len();
            candidate
        };
        all.iter().map(digit).collect::<Vec<_>>()
    });
    let mut choices: Vec<_> = choices
        .filter(|choice| groups.iter().all(|group| holds(choice, group)))
        .collect();
    let cost = |choice: &[Candidate<'_>]| {
        let count = |is: fn(&Candidate<'_>) -> bool| choice.iter().filter(|one| is(one)).count();
        (
            count(|one| one.meaning.is_none()),
            count(|one| one.is_change),
        )
    };
    let Some(least) = choices.iter().map(|choice| cost(choice)).min() else {
        return fallback;
    };
    choices.retain(|choice| cost(choice) == least);
    distinct(choices, &reading.profiles)
}

fn only_reads(meaning: &str) -> bool {
    Function::named(meaning).is_some_and(|f| f.access == Access::Reads)
}

/// Keeps one of the choices that differ only in functions whose calls all failed.
fn distinct<'n>(mut choices: Vec<Meanings<'n>>, profiles: &[Profile]) -> Vec<Meanings<'n>> {
    let mut seen = BTreeSet::new();
    choices.retain(|choice| {
        let effective = choice
            .iter()
            .zip(profiles)
            .filter(|(_, one)| one.effective > 0);
        seen.insert(effective.map(|(one, _)| one.meaning).collect::<Vec<_>>())
    });
    choices
}

/// Whether the name of an unknown function says that it changes nothing.
pub(super) fn only_observes(name: &str, profile: Profile) -> bool {
    only(profile.arguments, NOTHING)
        && match names::of_function(name) {
            Hint::Means(meanings) | Hint::Resembles(meanings) => {
                meanings.iter().all(|one| only_reads(one))
            }
            Hint::Aside => name != "resolve",
            Hint::Special | Hint::Neutral => false,
        }
}
