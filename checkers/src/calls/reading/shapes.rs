//! The shapes of the arguments and results of each function.

use super::names;
use crate::calls::{Calls, NO_VALUE, SAME};
use crate::history::Kind;
use crate::history::dictionary::Interned;

/// A set of shapes.
pub(super) type Shapes = u16;

pub(super) const NOTHING: Shapes = 1;
pub(super) const YES: Shapes = 1 << 1;
pub(super) const NO: Shapes = 1 << 2;
pub(super) const NUMBER: Shapes = 1 << 3;
pub(super) const TEXT: Shapes = 1 << 4;
/// Text such as "OK".
pub(super) const DONE: Shapes = 1 << 5;
pub(super) const PAIR: Shapes = 1 << 6;
/// A list of any other length.
pub(super) const OTHER_LIST: Shapes = 1 << 7;
pub(super) const MAP: Shapes = 1 << 8;
pub(super) const STEPS: Shapes = 1 << 9;

pub(super) const LIST: Shapes = PAIR | OTHER_LIST;
pub(super) const COMPOSITE: Shapes = LIST | MAP;
pub(super) const SCALAR: Shapes = NUMBER | TEXT | DONE;
/// Results that say no more than that the operation succeeded.
pub(super) const ACKNOWLEDGEMENT: Shapes = NOTHING | YES | DONE;

#[inline]
pub(super) fn shape(calls: &Calls, value: u32) -> Shapes {
    if value == SAME {
        return PAIR;
    }
    match calls.values.get(value) {
        Interned::Nil => NOTHING,
        Interned::Bool(true) => YES,
        Interned::Bool(false) => NO,
        Interned::Int(_) => NUMBER,
        Interned::Str(text) if names::is_done(text) => DONE,
        Interned::Str(_) => TEXT,
        Interned::List([_, _]) => PAIR,
        Interned::List(_) => OTHER_LIST,
        Interned::Map(_) => MAP,
        Interned::Steps(_) => STEPS,
    }
}

#[inline]
pub(super) fn of_argument(calls: &Calls, at: usize) -> Shapes {
    match calls.second[at] {
        NO_VALUE => shape(calls, calls.argument[at]),
        _ => PAIR,
    }
}

/// Whether there is no other shape than these.
pub(super) fn only(shapes: Shapes, these: Shapes) -> bool {
    shapes & !these == 0
}

/// The elements of a list; none of any other value.
pub(super) fn items(calls: &Calls, value: u32) -> &[u32] {
    match (value != SAME).then(|| calls.values.get(value)) {
        Some(Interned::List(items)) => items,
        _ => &[],
    }
}

/// The names and values of a map; none of any other value.
pub(super) fn fields(calls: &Calls, value: u32) -> &[[u32; 2]] {
    match (value != SAME).then(|| calls.values.get(value)) {
        Some(Interned::Map(parts)) => parts.as_chunks().0,
        _ => &[],
    }
}

pub(super) fn text(calls: &Calls, value: u32) -> Option<&str> {
    match (value != SAME).then(|| calls.values.get(value)) {
        Some(Interned::Str(text)) => Some(text),
        _ => None,
    }
}

pub(super) fn number(calls: &Calls, value: u32) -> Option<i64> {
    match (value != SAME).then(|| calls.values.get(value)) {
        Some(Interned::Int(number)) => Some(number),
        _ => None,
    }
}

/// What the calls of one function look like.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Profile {
    pub(super) calls: usize,
    /// Those that did not fail.
    pub(super) effective: usize,
    pub(super) has_keys: bool,
    pub(super) arguments: Shapes,
    /// Of acknowledged calls.
    pub(super) results: Shapes,
    /// The results that differ from their argument.
    pub(super) answers: Shapes,
}

impl Profile {
    pub(super) fn all(calls: &Calls) -> Vec<Self> {
        let mut all = vec![Self::default(); calls.fs.list().len()];
        for at in 0..calls.len() {
            let profile = &mut all[usize::from(calls.f[at])];
            let argument = of_argument(calls, at);
            profile.calls += 1;
            profile.effective += usize::from(calls.outcome[at] != Kind::Fail);
            profile.has_keys |= calls.key[at] != crate::history::dictionary::NIL;
            profile.arguments |= argument;
            if calls.outcome[at] != Kind::Ok {
                continue;
            }
            if calls.is_echo(at) {
                profile.results |= argument;
            } else {
                let result = shape(calls, calls.result[at]);
                profile.results |= result;
                profile.answers |= result;
            }
        }
        all
    }

    /// Whether it has an argument or a result.
    pub(super) fn has_data(self) -> bool {
        !only(self.arguments, NOTHING) || !only(self.results, ACKNOWLEDGEMENT)
    }
}
