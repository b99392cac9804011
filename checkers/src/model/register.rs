//! One register with read, write and compare-and-set.

use std::collections::HashMap;

use super::Model;
use crate::history::{Call, Kind, Value};

/// What a register was asked, with what is known of the answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegisterCall {
    /// It answered this; `Nil` is an absent value.
    Read(Value),
    /// Set to this.
    Write(Value),
    /// Set from the first to the second, which it did.
    Cas(Value, Value),
    /// It was not this when a compare-and-set expected it.
    IsNot(Value),
}

/// A register: `read` → value, `write` value, `cas` [old, new], `delete`. Absent at first.
///
/// A compare-and-set that failed with an error that begins with "mismatch" is evidence that
/// the register had another value; any other failure proves nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Register(pub Value);

impl Model for Register {
    type Call = RegisterCall;
    const IMPERSONAL: bool = true;

    fn decode(call: &Call<'_>) -> Result<Option<RegisterCall>, String> {
        let argument = &call.invoke.value;
        let outcome = call.outcome();
        Ok(match call.invoke.f.as_str() {
            "read" => match call.complete.filter(|op| op.kind == Kind::Ok) {
                None => None,
                Some(end) if matches!(end.value, Value::List(_) | Value::Map(_)) => {
                    return Err("it returned several values, not one".to_owned());
                }
                Some(end) => Some(RegisterCall::Read(end.value.clone())),
            },
            "write" | "delete" if outcome == Kind::Fail => None,
            "delete" => Some(RegisterCall::Write(Value::Nil)),
            "write" => Some(RegisterCall::Write(argument.clone())),
            "cas" => match argument.as_list() {
                Some([old, _]) if outcome == Kind::Fail => {
                    let error = call.complete.and_then(|op| op.error.as_deref());
                    let found_another = error.is_some_and(|error| error.starts_with("mismatch"));
                    found_another.then(|| RegisterCall::IsNot(old.clone()))
                }
                Some([old, new]) => Some(RegisterCall::Cas(old.clone(), new.clone())),
                _ => return Err("its argument is not a list of an old and a new value".to_owned()),
            },
            _ if outcome == Kind::Fail => None,
            f => return Err(format!("{f} is not an operation of a register")),
        })
    }

    fn holding(&self, value: &Value) -> Self {
        Self(value.clone())
    }

    fn shown(&self) -> String {
        self.0.to_string()
    }

    fn can_fail(call: &RegisterCall) -> bool {
        !matches!(call, RegisterCall::Write(_))
    }

    fn step(&self, call: &RegisterCall) -> Option<Self> {
        match call {
            RegisterCall::Read(seen) => (*seen == self.0).then(|| self.clone()),
            RegisterCall::Write(new) => Some(Self(new.clone())),
            RegisterCall::Cas(old, new) => (*old == self.0).then(|| Self(new.clone())),
            RegisterCall::IsNot(value) => (*value != self.0).then(|| self.clone()),
        }
    }

    fn observes(call: &RegisterCall) -> bool {
        match call {
            RegisterCall::Read(_) | RegisterCall::IsNot(_) => true,
            RegisterCall::Cas(old, new) => old == new,
            RegisterCall::Write(_) => false,
        }
    }

    fn leads_to(&self, observing: &RegisterCall) -> bool {
        self.step(observing).is_some()
    }

    fn enables(call: &RegisterCall, observing: &RegisterCall) -> bool {
        match call {
            RegisterCall::Write(new) | RegisterCall::Cas(_, new) => {
                Self(new.clone()).leads_to(observing)
            }
            RegisterCall::Read(_) | RegisterCall::IsNot(_) => false,
        }
    }

    fn ends(call: &RegisterCall) -> [Option<Self>; 2] {
        let ends = match call {
            RegisterCall::Read(seen) => [Some(seen), None],
            RegisterCall::Write(new) => [None, Some(new)],
            RegisterCall::Cas(old, new) => [Some(old), Some(new)],
            RegisterCall::IsNot(_) => [None, None],
        };
        ends.map(|value| value.cloned().map(Self))
    }

    fn useful(calls: &[(&RegisterCall, bool)]) -> Vec<bool> {
        useful(calls)
    }
}

/// Marks what makes a value that is needed: seen or expected by a call that is needed itself.
/// What makes any other only destroys the one before it, which can only help a mismatch.
fn useful(calls: &[(&RegisterCall, bool)]) -> Vec<bool> {
    let mut useful = vec![false; calls.len()];
    if (calls.iter()).any(|(call, required)| *required && matches!(call, RegisterCall::IsNot(_))) {
        return vec![true; calls.len()];
    }
    let mut makers: HashMap<&Value, Vec<usize>> = HashMap::new();
    for (position, (call, _)) in calls.iter().enumerate() {
        if let RegisterCall::Write(new) | RegisterCall::Cas(_, new) = call {
            makers.entry(new).or_default().push(position);
        }
    }
    let mut work: Vec<usize> = (0..calls.len()).filter(|&call| calls[call].1).collect();
    while let Some(position) = work.pop() {
        let (RegisterCall::Read(value) | RegisterCall::Cas(value, _)) = calls[position].0 else {
            continue;
        };
        // Each value's makers are taken from the map once, so this is linear.
        for maker in makers.remove(value).unwrap_or_default() {
            useful[maker] = true;
            work.push(maker);
        }
    }
    useful
}
