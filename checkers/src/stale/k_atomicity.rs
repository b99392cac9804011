//! The least k such that every read of a register returns one of the last k values, exactly, where
//! a search can afford it.

use std::collections::HashSet;

use super::register::Register;
use crate::calls::Calls;
use crate::calls::operations::RegisterOperation;
use crate::history::{Call, Kind, Value};
use crate::model::Model;
use crate::{Budget, Checker, Search, Verdict};

/// Objects with more calls than this are not searched.
const CALLS: usize = 200;

/// Nor are more objects than this.
const OBJECTS: usize = 16;

/// How far above its lower bound k is sought.
const STEPS: usize = 3;

/// What a search of one object may use.
const BYTES: usize = 1 << 20;

/// A register of which a read may return any of the last few values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Recent {
    /// The last values, the newest at the end.
    values: Vec<Value>,
    k: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum RecentCall {
    Read(Value),
    Write(Value),
}

impl Model for Recent {
    type Call = RecentCall;
    const IMPERSONAL: bool = true;

    fn decode(call: &Call<'_>) -> Result<Option<RecentCall>, String> {
        let argument = &call.invoke.value;
        Ok(match call.invoke.f.as_str() {
            _ if call.outcome() == Kind::Fail => None,
            "read" => (call.complete.filter(|op| op.kind == Kind::Ok))
                .map(|op| RecentCall::Read(op.value.clone())),
            "write" => Some(RecentCall::Write(argument.clone())),
            "cas" => match argument.as_list() {
                Some([_, new]) => Some(RecentCall::Write(new.clone())),
                _ => return Err("its argument is not a list of two values".to_owned()),
            },
            f => return Err(format!("{f} is not an operation of a register")),
        })
    }

    fn shown(&self) -> String {
        Value::List(self.values.clone()).to_string()
    }

    fn step(&self, call: &RecentCall) -> Option<Self> {
        match call {
            RecentCall::Read(value) => self.values.contains(value).then(|| self.clone()),
            RecentCall::Write(value) => {
                let kept = self.values.len().min(self.k - 1);
                let mut values = self.values[self.values.len() - kept..].to_vec();
                values.push(value.clone());
                Some(Self { values, k: self.k })
            }
        }
    }

    fn observes(call: &RecentCall) -> bool {
        matches!(call, RecentCall::Read(_))
    }

    fn useful(calls: &[(&RecentCall, bool)]) -> Vec<bool> {
        let read: HashSet<&Value> = (calls.iter())
            .filter_map(|(call, _)| match call {
                RecentCall::Read(value) => Some(value),
                RecentCall::Write(_) => None,
            })
            .collect();
        // A write that nobody read only drives older values out.
        let useful = calls.iter().map(|(call, _)| match call {
            RecentCall::Read(_) => true,
            RecentCall::Write(value) => read.contains(value),
        });
        useful.collect()
    }
}

/// What is known of k over all registers.
#[derive(Default)]
pub(super) struct KAtomicity {
    /// The most versions that a read was certainly behind.
    behind: usize,
    /// The calls of each register that is not atomic.
    registers: Vec<Vec<u32>>,
    is_too_large: bool,
}

impl KAtomicity {
    pub(super) fn add_read(&mut self, versions_behind: usize) {
        self.behind = self.behind.max(versions_behind);
    }

    pub(super) fn add_non_atomic(&mut self, register: &Register) {
        let calls = register.calls.iter();
        let calls = calls.filter(|call| !matches!(call.operation, RegisterOperation::FinalRead(_)));
        self.is_too_large |= self.registers.len() == OBJECTS || calls.clone().nth(CALLS).is_some();
        if !self.is_too_large {
            self.registers.push(calls.map(|call| call.call).collect());
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.behind = self.behind.max(other.behind);
        self.registers.extend(other.registers);
        self.is_too_large |= other.is_too_large || self.registers.len() > OBJECTS;
    }

    pub(super) fn at_least(&self) -> usize {
        self.behind + 1
    }

    /// The least k; none if the search exceeds its limits.
    pub(super) fn exact(mut self, calls: &Calls, budget: &Budget) -> Option<usize> {
        if self.is_too_large {
            return None;
        }
        // The result must not depend on which core took which register.
        self.registers.sort_unstable();
        let budget = budget.clone().with_max_bytes(BYTES);
        let mut k = self.at_least();
        for register in &self.registers {
            let own = Calls::of(&calls.history(register));
            let initial = calls.initial(calls.key[*register.first()? as usize]);
            loop {
                let values = vec![calls.value(initial)];
                let search = Search::new("k-atomic", Recent { values, k });
                match search.judge(&own, &budget).verdict {
                    Verdict::Held => break,
                    Verdict::Violated if k < self.at_least() + STEPS => k += 1,
                    Verdict::Violated | Verdict::Undecided => return None,
                }
            }
        }
        Some(k)
    }
}
