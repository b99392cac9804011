//! What a file leaves open about its fields and its times: what the user says of it, and what a reader
//! makes of the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::calls::reading::names::{self, Hint};

/// What the user says of a file.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Hints {
    /// The field that holds the key.
    pub key: Option<String>,
    /// Names in the file, each with the one of [`Self::FIELDS`] that it stands for.
    pub fields: Vec<(String, String)>,
    /// The unit of times that are numbers.
    pub unit: Option<Unit>,
}

impl Hints {
    /// What a field of a record can be.
    pub const FIELDS: [&str; 13] = [
        "client", "f", "key", "value", "result", "start", "end", "time", "type", "node", "error",
        "success", "none",
    ];
}

/// What a reader inferred.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Inferred {
    /// What was not obvious: a phrase, and the flag that changes it.
    pub said: Vec<(String, &'static str)>,
    /// Unknown fields that may hold the key.
    pub keys: Vec<String>,
    /// Those that may hold it although their names speak of something else, such as `host`.
    pub unlikely_keys: Vec<String>,
    /// Unknown fields in which false may say that an operation did nothing.
    pub successes: Vec<String>,
    /// The plausible units of time, if there are several. The first was used.
    pub units: Vec<Unit>,
}

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// `s`.
    Seconds,
    /// `ms`.
    Milliseconds,
    /// `us`.
    Microseconds,
    /// `ns`.
    Nanoseconds,
}

impl Unit {
    /// All of them, the longest first.
    pub const ALL: [Self; 4] = [
        Self::Seconds,
        Self::Milliseconds,
        Self::Microseconds,
        Self::Nanoseconds,
    ];

    /// Its symbol, as flags have it.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        ["s", "ms", "us", "ns"][self as usize]
    }

    pub(super) fn nanos(self) -> u64 {
        [1_000_000_000, 1_000_000, 1_000, 1][self as usize]
    }

    /// The unit in which this time is a date between 2001 and 2100.
    pub(super) fn of_epoch(time: i128) -> Option<Self> {
        let seconds = |unit: Self| time.saturating_mul(unit.nanos().into()) / 1_000_000_000;
        let mut all = Self::ALL.into_iter();
        all.find(|unit| (1_000_000_000..4_100_000_000).contains(&seconds(*unit)))
    }

    pub(super) fn said(self) -> (String, &'static str) {
        (format!("times as {self}"), "--time-unit")
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["seconds", "milliseconds", "microseconds", "nanoseconds"][*self as usize])
    }
}

/// Unknown fields, each with its first values and with how many it had.
#[derive(Default)]
pub(super) struct Spare(BTreeMap<String, (BTreeSet<String>, usize)>);

impl Spare {
    const FIELDS: usize = 32;
    const VALUES: usize = 1_000;

    /// Notes the value of a field in one operation.
    pub(super) fn note(&mut self, name: &str, value: &str) {
        if !self.0.contains_key(name) && self.0.len() < Self::FIELDS {
            self.0.insert(name.to_owned(), Default::default());
        }
        if let Some((values, count @ ..Self::VALUES)) = self.0.get_mut(name) {
            values.insert(value.to_owned());
            *count += 1;
        }
    }

    /// Notes those that divide the operations into groups, as a key does.
    pub(super) fn offer_keys(&self, inferred: &mut Inferred) {
        for (name, (values, count)) in &self.0 {
            let keys = match names::is_circumstance(name) {
                true => &mut inferred.unlikely_keys,
                false => &mut inferred.keys,
            };
            if (2..*count).contains(&values.len()) && keys.len() < 3 {
                keys.push(name.clone());
            }
        }
    }
}

/// Unknown fields that were false in an acknowledged call, each with its function.
#[derive(Default)]
pub(super) struct Denials(Vec<(String, String)>);

impl Denials {
    pub(super) fn note(&mut self, name: &str, f: &str) {
        let is_new = !self.0.iter().any(|one| one.0 == name && one.1 == f);
        if is_new && self.0.len() < Spare::FIELDS {
            self.0.push((name.to_owned(), f.to_owned()));
        }
    }

    /// Those of operations that a healthy system refuses.
    pub(super) fn successes(&self) -> Vec<String> {
        let refused = self.0.iter().filter(|(name, f)| {
            let hint = names::of_function(f);
            matches!(hint, Hint::Means(["cas" | "acquire" | "transfer"]))
                && !names::is_circumstance(name)
                && !names::is_unknown(name)
        });
        let all: BTreeSet<&String> = refused.map(|(name, _)| name).collect();
        all.into_iter().take(3).cloned().collect()
    }
}
