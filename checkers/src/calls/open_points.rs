//! What a format leaves open: what registers held at first, what a read of nil means, what a failed
//! compare-and-set shows, and which of two writes that nobody read came first.
//!
//! schism's own histories leave nothing open: registers are absent at first, nil is absent, and
//! the error of a compare-and-set says "mismatch" where another value was found.

use std::collections::BTreeMap;

use super::operations::Role;
use super::transactions::steps;
use super::{Calls, NEVER, narrow};
use crate::history::dictionary::{Act, Interned, NIL, Step};
use crate::history::{Kind, Value};

/// With this word begins the error of a compare-and-set that found another value.
pub(super) const MISMATCH: &str = "mismatch";

/// What registers held before the first call, by number.
#[derive(Clone, Debug, Default)]
pub(super) struct Initial {
    /// By number of the key.
    pub(super) of: BTreeMap<u32, u32>,
    /// Of all other keys; nil if they were absent.
    others: u32,
}

/// What the user lets checkers assume of the versions of registers in transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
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
        self.into()
    }
}

impl Calls {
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
