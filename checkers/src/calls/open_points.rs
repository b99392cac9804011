//! What a format leaves open: what registers held at first, what a read of nil means, what a failed
//! compare-and-set shows, and which of two writes that nobody read came first.
//!
//! schism's own histories leave nothing open: registers are absent at first, nil is absent, and
//! the error of a compare-and-set says "mismatch" where another value was found.

use std::collections::BTreeMap;

use super::operations::Role;
use super::transactions::steps;
use super::{Calls, NEVER, NO_VALUE, Rank, narrow};
use crate::history::dictionary::{Act, Interned, NIL, Step};
use crate::history::{Kind, Value};

/// With this word begins the error of a compare-and-set that found another value.
pub(super) const MISMATCH: &str = "mismatch";

/// What registers held before the first call, by number.
#[derive(Clone, Debug, Default)]
pub(super) struct Initial {
    /// By number of the key.
    of: BTreeMap<u32, u32>,
    /// Of all other keys; nil if they were absent.
    others: u32,
}

/// What the user lets checkers assume of the versions of registers in transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assumption {
    /// No session finds an older version of a key than it found or wrote before.
    SequentialKeys,
    /// The same of all transactions of which one was over before the other began.
    LinearizableKeys,
    /// Versions follow each other as the ends of their transactions do in the history.
    CommitOrder,
}

impl Assumption {
    /// All of them.
    pub const ALL: [Self; 3] = [
        Self::SequentialKeys,
        Self::LinearizableKeys,
        Self::CommitOrder,
    ];

    /// Its name, as flags have it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::SequentialKeys => "sequential-keys",
            Self::LinearizableKeys => "linearizable-keys",
            Self::CommitOrder => "commit-order",
        }
    }
}

/// What is known of a value that was seen before any write had certainly taken effect.
#[derive(Clone, Copy)]
struct Shown {
    /// The earliest end of a call that saw it.
    seen: Rank,
    /// The earliest start of a call that may have written it, and how many may have.
    written: Rank,
    writers: usize,
    /// The earliest start of a write of it that failed.
    failed: Rank,
}

impl Calls {
    /// Values that transactions read before any write of the key was acknowledged, and that no write
    /// explains. If a read returned nil, keys begin absent.
    fn find_initial_of_transactions(&mut self) -> Vec<(Value, usize)> {
        if self.function("txn").is_none() || self.has_appends() || self.nil_reads() > 0 {
            return Vec::new();
        }
        let mut acknowledged = vec![NEVER; self.values.len()];
        let mut written: crate::hash::Table<(u32, u32), (Rank, usize)> =
            crate::hash::Table::default();
        let (mut early, has_order) = (Vec::new(), self.has_order());
        for call in 0..narrow(self.len()) {
            let (begins, ends) = (self.begins[call as usize], self.ends[call as usize]);
            super::transactions::each(self, call, |act, key, value| {
                let first = &mut acknowledged[key as usize];
                if act != Act::Read {
                    written.entry((key, value)).or_insert((begins, 0)).1 += 1;
                    *first = if self.is_ok(call) {
                        ends.min(*first)
                    } else {
                        *first
                    };
                } else if begins <= *first || !has_order {
                    early.push((key, value, ends));
                }
            });
        }
        for (key, value, ends) in early {
            let is_zero = self.values.get(value) == Interned::Int(0);
            let is_initial = match written.get(&(key, value)) {
                _ if !has_order => is_zero,
                // A unique write that began later is a read from the future.
                Some(&(begins, count)) => begins > ends && (count > 1 || is_zero),
                None => !self.is_composite(value),
            };
            if is_initial {
                self.initial.of.entry(key).or_insert(value);
            }
        }
        let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
        self.initial
            .of
            .values()
            .for_each(|value| *counts.entry(*value).or_default() += 1);
        if let [&only] = counts.keys().collect::<Vec<_>>()[..] {
            self.initial.others = only;
        }
        counts
            .into_iter()
            .map(|(value, count)| (self.value(value), count))
            .collect()
    }

    /// What the object of that key held before the first call, by number; nil if it was absent.
    #[must_use]
    pub fn initial(&self, key: u32) -> u32 {
        let initial = &self.initial;
        initial.of.get(&key).copied().unwrap_or(initial.others)
    }

    /// Whether any object held something before the first call.
    #[must_use]
    pub fn has_initial(&self) -> bool {
        self.initial.others != NIL || !self.initial.of.is_empty()
    }

    /// Lets every register hold this value before the first call.
    pub fn begin_with(&mut self, value: &Value) {
        self.initial = Initial {
            of: BTreeMap::new(),
            others: self.values.number(value),
        };
    }

    /// Lets checkers assume this of the versions of registers in transactions.
    pub fn assume(&mut self, all: &[Assumption]) {
        self.assumed = all.to_vec();
        self.assumed.sort_unstable();
        self.assumed.dedup();
    }

    /// What they may assume.
    pub(crate) fn assumed(&self) -> &[Assumption] {
        &self.assumed
    }

    /// Finds what registers held before the first call: a value that was read before any write
    /// had certainly taken effect, and that no write explains. Each register has one at most, and
    /// none if some read found it absent. Returns these values, each with how many registers
    /// began with it.
    ///
    /// **Cost**: linear; 6 bytes a value.
    pub fn find_initial(&mut self) -> Vec<(Value, usize)> {
        let roles = Role::all(self);
        let mut shown = self.shown_first(&roles);
        if shown.is_empty() {
            return self.find_initial_of_transactions();
        }
        for at in 0..self.len() {
            let new = match roles[usize::from(self.f[at])] {
                Role::Write | Role::Put => self.argument[at],
                Role::Cas => self.second[at],
                _ => continue,
            };
            let Some(shown) = shown.get_mut(&(self.key[at], new)) else {
                continue;
            };
            let begins = self.begins[at];
            if self.outcome[at] != Kind::Fail {
                shown.written = shown.written.min(begins);
                shown.writers += 1;
            } else if roles[usize::from(self.f[at])] != Role::Cas {
                shown.failed = shown.failed.min(begins);
            }
        }
        // Of each register the best candidate: one that no write explains, or one of several
        // writes of the same value; then the one that was seen first.
        let mut best: Vec<(u32, (bool, Rank, u32))> = Vec::new();
        for ((key, value), shown) in shown {
            let explained = shown.written <= shown.seen;
            if shown.failed <= shown.seen || explained && shown.writers < 2 {
                continue;
            }
            let candidate = (explained, shown.seen, value);
            match best.last_mut() {
                Some((of, best)) if *of == key => *best = candidate.min(*best),
                _ => best.push((key, candidate)),
            }
        }
        let best = best.into_iter().map(|(key, (_, _, value))| (key, value));
        self.initial.of.clear();
        self.initial.of.extend(best);
        let mut counts: BTreeMap<u32, u32> = BTreeMap::new();
        for value in self.initial.of.values() {
            *counts.entry(*value).or_default() += 1;
        }
        let counts = counts.into_iter();
        counts
            .map(|(value, count)| (self.value(value), count as usize))
            .collect()
    }

    /// The values that calls saw that may have come before all writes, by key and value.
    fn shown_first(&self, roles: &[Role]) -> BTreeMap<(u32, u32), Shown> {
        let keys = self.values.len();
        // The earliest end of a write that certainly took effect: its index, as entries at the same
        // time stand in the order in which they were seen.
        let mut first = vec![u32::MAX; keys];
        let (mut absent, mut deleted) = (vec![false; keys], vec![false; keys]);
        // Stores that know no absent keys return an empty text.
        let get = self.function("get");
        // The first invocation that adds to a key: a read must be over by then.
        let mut added = vec![u32::MAX; keys];
        let is_nothing = |at: usize| match self.values.get(self.result[at]) {
            Interned::Nil => true,
            Interned::Str(text) => text.is_empty() && Some(self.f[at]) == get,
            _ => false,
        };
        for at in 0..self.len() {
            let (key, outcome) = (self.key[at] as usize, self.outcome[at]);
            match roles[usize::from(self.f[at])] {
                Role::Read | Role::Get => absent[key] |= outcome == Kind::Ok && is_nothing(at),
                Role::Write | Role::Put | Role::Cas if outcome == Kind::Ok => {
                    first[key] = first[key].min(self.end_index[at]);
                    absent[key] |= self.second[at] != NO_VALUE && self.argument[at] == NIL;
                }
                Role::Add | Role::Increment | Role::Decrement => {
                    added[key] = added[key].min(self.index[at])
                }
                Role::Delete => deleted[key] |= outcome != Kind::Fail,
                _ => {}
            }
        }
        let mut shown = BTreeMap::new();
        for at in 0..self.len() {
            let value = match roles[usize::from(self.f[at])] {
                Role::Read | Role::Get if is_nothing(at) => continue,
                Role::Read | Role::Get => self.result[at],
                Role::Cas if self.second[at] != NO_VALUE => self.argument[at],
                _ => continue,
            };
            let key = self.key[at];
            let early = self.outcome[at] == Kind::Ok && self.index[at] < first[key as usize];
            let is_counter = added[key as usize] != u32::MAX;
            let early = early
                && self.end_index[at] < added[key as usize]
                && !(is_counter && self.values.get(value) == Interned::Int(0));
            let began_absent = absent[key as usize] && !deleted[key as usize];
            if !early || began_absent || value == NIL || self.is_composite(value) {
                continue;
            }
            let fresh = Shown {
                seen: NEVER,
                written: NEVER,
                writers: 0,
                failed: NEVER,
            };
            let shown = shown.entry((key, value)).or_insert(fresh);
            shown.seen = shown.seen.min(self.ends[at]);
        }
        shown
    }

    /// How many reads of registers, in transactions too, returned nil.
    #[must_use]
    pub fn nil_reads(&self) -> usize {
        let roles = Role::all(self);
        let of_registers = roles
            .iter()
            .any(|role| matches!(role, Role::Write | Role::Put | Role::Cas));
        let txn = self.function("txn");
        let reads_nil = |at: usize| {
            let mut found = false;
            steps(self, narrow(at), true, |act, _, value| {
                found |= act == Act::Read && value == NIL;
                true
            });
            found
        };
        let is_nil = |at: &usize| {
            let f = self.f[*at];
            let single = of_registers && matches!(roles[usize::from(f)], Role::Read | Role::Get);
            self.outcome[*at] == Kind::Ok
                && (single && self.result[*at] == NIL || Some(f) == txn && reads_nil(*at))
        };
        (0..self.len()).filter(is_nil).count()
    }

    /// Takes it that reads of nil did not record what they found. Returns how many there were.
    pub fn forget_nil_reads(&mut self) -> usize {
        let count = self.nil_reads();
        self.objects.take();
        let txn = self.function("txn");
        let reads = ["read", "get"].map(|name| self.function(name));
        for at in 0..self.len() {
            let (f, result) = (Some(self.f[at]), self.result[at]);
            if self.outcome[at] != Kind::Ok {
                continue;
            }
            if f == txn {
                if let Some(known) = self.known_steps(at) {
                    self.result[at] = self.values.of_steps(&known);
                }
            } else if result == NIL && reads.contains(&f) {
                let call = narrow(at);
                self.lapsed.insert(call, self.time(self.ends[at]));
                self.outcome[at] = Kind::Info;
                self.ends[at] = NEVER;
            }
        }
        count
    }

    /// The steps of a transaction without those that read nil; none if there are no such.
    fn known_steps(&self, call: usize) -> Option<Vec<Step>> {
        let (mut known, mut all) = (Vec::new(), 0);
        steps(self, narrow(call), true, |act, key, value| {
            all += 1;
            if act != Act::Read || value != NIL {
                known.push(Step::new(act, key, value));
            }
            true
        });
        (known.len() < all).then_some(known)
    }

    /// Whether the error of a call says that it found another value than it expected.
    #[must_use]
    pub fn is_mismatch(&self, call: u32) -> bool {
        let error = self.errors.get(&call).map(|text| self.values.get(*text));
        matches!(error, Some(Interned::Str(text)) if text.starts_with(MISMATCH))
    }

    /// Whether a [mismatch](Self::is_mismatch) is evidence. The clients of a run say so only if they found another value.
    pub(crate) fn trusts_mismatches(&self) -> bool {
        self.trusts_mismatches || self.has_phases()
    }

    /// Takes it that every compare-and-set that failed found another value. Returns how many
    /// there were.
    pub fn trust_failed_cas(&mut self) -> usize {
        let cas = self.function("cas");
        let mut count = 0;
        for call in 0..narrow(self.len()) {
            let at = call as usize;
            if Some(self.f[at]) != cas || self.outcome[at] != Kind::Fail {
                continue;
            }
            count += 1;
            if !self.is_mismatch(call) {
                let error = self.error(call).map(|text| self.text(text));
                let error =
                    error.map_or(MISMATCH.to_owned(), |error| format!("{MISMATCH}: {error}"));
                self.errors.insert(call, self.values.text(&error));
            }
        }
        count
    }
}
