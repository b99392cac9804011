//! Writes with `If-Match` or `If-None-Match` are compare-and-sets. The readers give them these names, and the pair of
//! what they expect and what they write.

use rustc_hash::FxHashMap;

use super::shapes::{number, text};
use super::{Alternative, Choice, Given, Reading, names};
use crate::by_key::narrow;
use crate::calls::NO_VALUE;
use crate::calls::open_points::MISMATCH;
use crate::history::Kind;
use crate::history::dictionary::NIL;

/// It expects this value, or nil.
pub(crate) const IF_VALUE: &str = "write-if-value";
/// It expects a version that this value had. Versions may start again after a delete.
pub(crate) const IF_VERSION: &str = "write-if-version";
/// It expects a tag that no response has shown. That may be the value itself.
pub(crate) const IF_TAG: &str = "write-if-tag";

pub(super) fn read(reading: &mut Reading, given: &Given) {
    let calls = &mut reading.calls;
    let names = calls.fs.list().to_vec();
    let is_conditional = |name: &str| [IF_VALUE, IF_VERSION, IF_TAG].contains(&name);
    if !names.iter().any(|name| is_conditional(name)) {
        return;
    }
    let reads = Vec::from_iter(names.iter().map(|name| names::reads(name)));
    // How often each key may have got each value. What was only read has a zero.
    let mut written: FxHashMap<(u32, u32), usize> = FxHashMap::default();
    for at in (0..calls.len()).filter(|at| calls.outcome[*at] != Kind::Fail) {
        let (value, count) = match calls.second[at] {
            _ if reads[usize::from(calls.f[at])] => (calls.result[at], 0),
            NO_VALUE => (calls.argument[at], 1),
            new => (new, 1),
        };
        *written.entry((calls.key[at], value)).or_default() += count;
    }
    for (f, name) in (0..).zip(&names).filter(|(_, name)| is_conditional(name)) {
        let (mut is_guess, mut is_repeated) = (false, false);
        for at in calls.of_function(f) {
            let (key, old) = (calls.key[at], calls.argument[at]);
            let writes = if old == NIL {
                Some(&0)
            } else {
                written.get(&(key, old))
            };
            let error = calls.error(narrow(at)).and_then(|error| text(calls, error));
            let is_unmet = error
                .map(names::mentions)
                .is_some_and(|says| says("412") || says("precondition-failed"));
            match (calls.outcome[at], writes) {
                (Kind::Fail, _) if !is_unmet => continue,
                (outcome, None) => {
                    let why = "expects a tag or version that schism cannot match to one write; record the tag of each read and write in a field etag, and write each value once";
                    let changed = (outcome != Kind::Fail).then_some(key);
                    reading.doubts.add(calls, at, changed, why);
                    continue;
                }
                // If the value was written twice, it may have been there with another tag.
                (Kind::Fail, Some(2..)) if given.outcomes.iter().any(|one| one.0 == "412") => {
                    continue;
                }
                (Kind::Fail, Some(writes)) => {
                    is_repeated |= *writes > 1;
                    let error = calls.values.text(&format!("{MISMATCH}: 412"));
                    calls.errors.insert(narrow(at), error);
                }
                _ => {}
            }
            is_guess |= match &**name {
                IF_TAG => number(calls, old).is_some(),
                IF_VERSION => written.get(&(key, NIL)) > Some(&0),
                _ => false,
            };
        }
        if given.meanings.iter().all(|one| one.0 != **name) {
            let taken = Choice::As(name.to_string(), "cas".to_owned());
            reading.is_guess |= is_guess;
            reading.flags.extend(is_guess.then(|| taken.to_string()));
            let other = Choice::As("412".to_owned(), "fail".to_owned());
            let alternative = is_repeated.then(|| Alternative::new(taken, other, false));
            reading.alternatives.extend(alternative);
        }
    }
    calls.trusts_mismatches = true;
    calls.rename(&Vec::from_iter(
        names
            .iter()
            .map(|name| if is_conditional(name) { "cas" } else { name }),
    ));
}
