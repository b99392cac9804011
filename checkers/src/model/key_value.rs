//! Keys with values: one key that can be appended to, and several registers at once.

use std::collections::BTreeMap;

use super::{Distinct, Model, Object};
use crate::history::{Call, Kind, Value};

/// What a key was asked, with what is known of the answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KeyCall {
    /// It held this; `Nil` if it was absent.
    Get(Value),
    /// Set to this.
    Put(Value),
    /// This was joined to its end; an absent key holds the empty text.
    Append(Value),
    /// Made absent.
    Delete,
}

/// One key of a store: `get` → value, `put` value, `append` text, `delete`. Absent at first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct KeyValue(pub Value);

impl Model for KeyValue {
    type Call = KeyCall;
    const IMPERSONAL: bool = true;

    fn decode(call: &Call<'_>) -> Result<Option<KeyCall>, String> {
        let argument = call.invoke.value.clone();
        Ok(match call.invoke.f.as_str() {
            _ if call.outcome() == Kind::Fail => None,
            "get" => call
                .complete
                .filter(|op| op.kind == Kind::Ok)
                .map(|op| KeyCall::Get(op.value.clone())),
            "put" => Some(KeyCall::Put(argument)),
            "append" if argument.as_str().is_some() => Some(KeyCall::Append(argument)),
            "append" => return Err("its argument is not text".to_owned()),
            "delete" => Some(KeyCall::Delete),
            f => return Err(format!("{f} is not an operation of a store")),
        })
    }

    fn holding(&self, value: &Value) -> Self {
        Self(value.clone())
    }

    fn shown(&self) -> String {
        self.0.to_string()
    }

    fn can_fail(call: &KeyCall) -> bool {
        matches!(call, KeyCall::Get(_))
    }

    fn step(&self, call: &KeyCall) -> Option<Self> {
        match call {
            KeyCall::Get(seen) => (*seen == self.0).then(|| self.clone()),
            KeyCall::Put(value) => Some(Self(value.clone())),
            KeyCall::Append(tail) => {
                let head = match &self.0 {
                    Value::Nil => "",
                    held => held.as_str()?,
                };
                let tail = tail.as_str()?;
                Some(Self(Value::Str([head, tail].concat().into())))
            }
            KeyCall::Delete => Some(Self(Value::Nil)),
        }
    }

    fn observes(call: &KeyCall) -> bool {
        matches!(call, KeyCall::Get(_))
    }

    fn leads_to(&self, observing: &KeyCall) -> bool {
        let KeyCall::Get(seen) = observing else {
            return true;
        };
        match (&self.0, seen) {
            (Value::Nil, Value::Str(_)) => true,
            (Value::Str(held), Value::Str(seen)) => seen.starts_with(&**held),
            (held, seen) => held == seen,
        }
    }

    fn enables(call: &KeyCall, observing: &KeyCall) -> bool {
        match call {
            KeyCall::Get(_) | KeyCall::Append(_) => false,
            KeyCall::Put(value) => Self(value.clone()).leads_to(observing),
            KeyCall::Delete => Self(Value::Nil).leads_to(observing),
        }
    }

    /// A text can be seen again only if some get returned a text that begins with it.
    fn distinct(calls: &[KeyCall]) -> Option<Distinct<'_, Self>> {
        let seen = calls.iter().filter_map(|call| match call {
            KeyCall::Get(seen) => seen.as_str().map(str::as_bytes),
            KeyCall::Put(_) | KeyCall::Append(_) | KeyCall::Delete => None,
        });
        let begins = super::beginning(seen);
        Some(Box::new(move |state| {
            state.0.as_str().is_none_or(|text| begins(text.as_bytes()))
        }))
    }

    fn heap_bytes(&self) -> usize {
        self.0.as_str().map_or(0, str::len)
    }
}

/// What several registers were asked at once: each read's answer, and each write, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MultiCall(Vec<(bool, Value, Value)>);

/// Several registers: `txn` of a list of `["r", key, value]` and `["w", key, value]`, all at
/// one instant. Registers that no call connects are judged apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MultiRegister {
    /// What those hold that were written.
    pub written: BTreeMap<Value, Value>,
    /// What the others hold.
    pub initial: Value,
}

/// The steps of a transaction: whether each writes, its key, and its value.
fn steps(value: &Value) -> Result<Vec<(bool, Value, Value)>, String> {
    let wrong = "it is not a list of [\"r\" or \"w\", key, value]";
    let steps = value.as_list().ok_or(wrong)?.iter().map(|step| {
        let Some([f, key, value]) = step.as_list() else {
            return Err(wrong.to_owned());
        };
        let is_list = matches!(value, Value::List(_) | Value::Map(_));
        match f.as_str() {
            Some("append") => Err(on_lists("appends to")),
            Some("r") if is_list => Err(on_lists("reads")),
            Some("r") => Ok((false, key.clone(), value.clone())),
            Some("w") => Ok((true, key.clone(), value.clone())),
            _ => Err(wrong.to_owned()),
        }
    });
    steps.collect()
}

fn on_lists(what: &str) -> String {
    format!("it {what} a list, and only transactions on registers can be checked")
}

/// The keys of a transaction's steps, also if these cannot be read; none if some step has no key.
fn keys(value: &Value) -> Option<Vec<Value>> {
    let steps = value.as_list()?.iter();
    steps.map(|step| step.as_list()?.get(1).cloned()).collect()
}

impl Model for MultiRegister {
    type Call = MultiCall;
    const IMPERSONAL: bool = true;

    fn decode(call: &Call<'_>) -> Result<Option<MultiCall>, String> {
        let op = match call.complete.filter(|op| op.kind != Kind::Info) {
            Some(end) if end.kind == Kind::Fail => return Ok(None),
            Some(end) => end,
            None => call.invoke,
        };
        if call.invoke.f != "txn" {
            return Err(format!("{} is not a transaction", call.invoke.f));
        }
        let mut steps = steps(&op.value)?;
        if call.outcome() != Kind::Ok {
            // What it read is not known.
            steps.retain(|(writes, ..)| *writes);
        }
        Ok(Some(MultiCall(steps)))
    }

    fn holding(&self, value: &Value) -> Self {
        Self {
            initial: value.clone(),
            ..self.clone()
        }
    }

    fn shown(&self) -> String {
        match self.written.len() {
            0 => "nothing written".to_owned(),
            count @ 9.. => format!("{count} keys with values"),
            _ => {
                let held = self.written.iter();
                let held = held.map(|(key, value)| format!("{key} = {value}"));
                held.collect::<Vec<_>>().join(", ")
            }
        }
    }

    fn can_fail(call: &MultiCall) -> bool {
        call.0.iter().any(|(writes, ..)| !writes)
    }

    fn step(&self, call: &MultiCall) -> Option<Self> {
        let mut next = self.clone();
        for (writes, key, value) in &call.0 {
            if *writes {
                next.written.insert(key.clone(), value.clone());
            } else if next.written.get(key).unwrap_or(&next.initial) != value {
                return None;
            }
        }
        Some(next)
    }

    fn observes(call: &MultiCall) -> bool {
        call.0.iter().all(|(writes, ..)| !writes)
    }

    fn heap_bytes(&self) -> usize {
        super::tree_bytes::<(Value, Value)>(self.written.len())
    }

    fn objects(call: &Call<'_>) -> Vec<Object> {
        let keys = keys(&call.invoke.value).unwrap_or_default();
        keys.into_iter().map(Object::whole).collect()
    }
}
