//! What to do about each bug of a set, without giving the same advice twice.

use super::{Found, Set};
use crate::report::describe::{Advice, next_steps};

impl Found {
    /// Returns what to do about it, each line with its label.
    pub(crate) fn advice(&self) -> Advice {
        let is_only_cause = self.bug.causes.needs.is_none();
        let measured = self.measured.clone().filter(|_| is_only_cause);
        let mut all = Vec::from_iter(measured.map(|words| ("cause", words)));
        all.extend(next_steps(&self.run.verdict, self.account.as_ref()));
        all
    }
}

impl Set<'_> {
    /// Returns the advice for the bug at this position.
    pub(crate) fn advice(&self, at: usize) -> Advice {
        let earlier = Vec::from_iter(self.found[..at].iter().map(Found::advice));
        without_repeats(&self.found[at].advice(), &earlier)
    }
}

/// Refers to an earlier bug instead of repeating its advice. A line without a label continues the one before it.
fn without_repeats(own: &Advice, earlier: &[Advice]) -> Advice {
    let given_for = |(label, text): &(&str, String)| {
        let is_same = |one: &(&str, String)| one.1 == *text && [one.0, ""].contains(label);
        earlier.iter().position(|all| all.iter().any(is_same))
    };
    let mut all = Advice::new();
    for lines in own.chunk_by(|_, (label, _)| label.is_empty()) {
        let new = lines[1..].iter().filter(|line| given_for(line).is_none());
        match given_for(&lines[0]).filter(|_| lines[0].0 != "cause") {
            Some(bug) => {
                let more = String::from_iter(new.map(|(_, text)| format!(" {text}")));
                all.push((lines[0].0, format!("See bug {}.{more}", bug + 1)));
            }
            None => all.extend(lines[..1].iter().chain(new).cloned()),
        }
    }
    all
}

#[test]
fn a_reference_to_an_earlier_bug_is_followed_by_what_is_new() {
    let line = |label, text: &str| (label, text.to_owned());
    let first = vec![line("prevention", "Wait."), line("", "Fence.")];
    let second = [first.clone(), vec![line("", "Sync.")]].concat();
    assert_eq!(without_repeats(&second, &[]), second);
    let shortened = without_repeats(&second, &[first]);
    assert_eq!(shortened, [line("prevention", "See bug 1. Sync.")]);
}
