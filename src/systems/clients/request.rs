//! An operation as clients of the user's own get it, and what they may answer.

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::calls::functions::Access;
use checkers::history::Value;
use workloads::bank::{ACCOUNTS, OPENING, account};
use workloads::generator::Invocation;

use super::Answer;
use crate::systems::arguments::{self, unknown};
use crate::systems::description::own::BATCH;
use crate::systems::error::{ErrorKind, OpError};
use crate::systems::shards::Shards;
use crate::systems::workload::Objects;

/// All that such clients can be asked for. `create` is a compare-and-set of an absent key, `scan` is a
/// step of `txn`, and `delete` is in no history: with it a run removes its keys.
pub(crate) const OPERATIONS: &[&str] = &[
    "read",
    "write",
    "cas",
    "create",
    "add",
    "remove",
    "read-set",
    "increment",
    "decrement",
    "enqueue",
    "dequeue",
    "drain",
    "send",
    "poll",
    "publish",
    "watch",
    "grant",
    "renew",
    "generate",
    "txn",
    "scan",
    "insert",
    "acquire",
    "release",
    "guarded-write",
    "guarded-read",
    "transfer",
    "delete",
];

/// The final read of many registers. A program may speak it.
pub(crate) const READ_MANY: &str = "final-read-many";

/// An operation, as it is sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Request {
    /// One of [`OPERATIONS`].
    pub(crate) f: &'static str,
    /// The key with the prefix of the run.
    pub(crate) key: Option<String>,
    pub(crate) value: Value,
    /// Whether the state of the named node itself is wanted.
    pub(crate) is_final: bool,
    /// Whether a node that follows must not answer.
    pub(crate) must_lead: bool,
    /// Whether a read must be one that no replica could serve, whatever a proxy does with it.
    pub(crate) proves_primary: bool,
    /// The milliseconds by which a fault has put the clock of the client ahead.
    pub(crate) clock_ms: i64,
    /// The token of the lock that is given back.
    pub(crate) token: Option<i64>,
    /// What an earlier part of the operation gave: a version, a receipt, or the id or the steps of a transaction.
    pub(crate) carried: Option<serde_json::Value>,
}

/// Continues a list of a client's operations with the workloads that it can run.
pub(crate) fn enough_for<'w>(possible: impl Iterator<Item = &'w workloads::About>) -> String {
    match Vec::from_iter(possible.map(|workload| workload.name)).join(", ") {
        none if none.is_empty() => {
            ", which is enough for no workload; `schism list workloads` shows what each needs"
                .into()
        }
        names => format!(", enough for the workloads: {names}"),
    }
}

/// What it is called that an operation found something else than it needs; none if it needs nothing.
pub(crate) fn refused(f: &str) -> Option<OpError> {
    Some(match f {
        "cas" | "create" => ErrorKind::Mismatch.into(),
        "insert" => ErrorKind::Mismatch.with("there is a row already"),
        "acquire" => ErrorKind::Held.into(),
        "release" => ErrorKind::NotHeld.with("the lock has another token, or none"),
        "guarded-write" => ErrorKind::Refused.with("a higher token was here"),
        "transfer" => ErrorKind::Refused.with("the balance does not suffice"),
        _ => return None,
    })
}

/// The prefix of the keys of a run, from the first eight characters of its id.
pub(crate) fn prefix_of(run: &str) -> String {
    format!("{OWNER}{}-", &run[..8])
}

/// Whether a key has the prefix of a run already.
fn has_prefix(key: &str) -> bool {
    key.starts_with(OWNER)
}

const OWNER: &str = "schism-";

/// Names keys on the system under test, and the objects behind them.
#[derive(Clone, Debug)]
pub(crate) struct Names {
    /// With this begin all keys of a run.
    pub(crate) prefix: Arc<str>,
    /// Workloads share words that mean different objects.
    pub(crate) workload: &'static str,
    pub(crate) shards: Arc<Shards>,
}

impl Names {
    /// Of a bank: every account, and what it holds before the first operation.
    pub(crate) fn accounts(&self) -> BTreeMap<String, i64> {
        let has_accounts = Objects::of(self.workload) == Objects::Accounts;
        let all = (0..ACCOUNTS).filter(|_| has_accounts);
        let all = all.map(|place| (format!("{}{}", self.prefix, account(place)), OPENING));
        all.collect()
    }

    fn long(&self, key: &Value) -> Result<String, String> {
        let text = arguments::text(key).ok_or_else(|| format!("{key} is no key"))?;
        if has_prefix(&text) {
            return Ok(text);
        }
        // Accounts have their names before the shards are known.
        let is_account = self
            .accounts()
            .contains_key(&format!("{}{text}", self.prefix));
        let name = if is_account {
            text
        } else {
            self.shards.name(text)
        };
        Ok(format!("{}{name}", self.prefix))
    }

    /// The request for an operation of a workload.
    pub(crate) fn request(&self, op: &Invocation) -> Result<Request, String> {
        let word = match op.f.as_str() {
            "final-read" | "final-read-counter" => "read",
            "final-read-set" => "read-set",
            word => word,
        };
        let known = OPERATIONS.iter().chain([&BATCH]).find(|f| **f == word);
        let mut request = Request {
            f: known.ok_or_else(|| unknown(op))?,
            key: op.key.as_ref().map(|key| self.long(key)).transpose()?,
            value: op.value.clone(),
            // The audit also asks each node for the reads of clients.
            is_final: op.node.is_some() && !matches!(op.f.as_str(), "read" | "read-set"),
            ..Request::default()
        };
        match (request.f, op.value.as_list()) {
            ("cas", Some([Value::Nil, new])) => {
                (request.f, request.value) = ("create", new.clone());
            }
            ("read", Some(keys)) if op.f == "final-read" => {
                let keys = keys.iter().map(|key| Ok(Value::str(&self.long(key)?)));
                request.value = Value::List(keys.collect::<Result<_, String>>()?);
                (request.f, request.key) = (READ_MANY, None);
            }
            ("txn", Some(steps)) => {
                let steps = steps.iter().map(|step| self.step(step));
                request.value = Value::List(steps.collect::<Result<_, _>>()?);
            }
            ("poll", _) => request.value = offset(op),
            ("transfer", _) => request.value = self.transfer(&op.value)?,
            _ => {}
        }
        Ok(request)
    }

    fn step(&self, step: &Value) -> Result<Value, String> {
        let Some([f, key, value]) = step.as_list() else {
            return Err(format!("{step} is no step of a transaction"));
        };
        let long = |key| Ok::<_, String>(Value::str(&self.long(key)?));
        let key = match key.as_list() {
            Some(range) => Value::List(range.iter().map(long).collect::<Result<_, _>>()?),
            None => long(key)?,
        };
        Ok(Value::List(vec![f.clone(), key, value.clone()]))
    }

    fn transfer(&self, value: &Value) -> Result<Value, String> {
        let account = |name| self.long(value.get(name).unwrap_or(&Value::Nil));
        let (from, to) = (account("from")?, account("to")?);
        let amount = value.get("amount").cloned().unwrap_or_default();
        Ok(Value::map([
            ("from", Value::str(&from)),
            ("to", Value::str(&to)),
            ("amount", amount),
        ]))
    }

    /// The result of an operation that a client answered with that value.
    ///
    /// # Errors
    ///
    /// What it must be, if it cannot be one: a checker would take a number in quotes for a value
    /// that nobody wrote.
    pub(crate) fn result(
        &self,
        op: &Invocation,
        request: &Request,
        value: Value,
    ) -> Result<Value, &'static str> {
        match (request.f, Objects::of(self.workload)) {
            ("read", Objects::Counters) if value == Value::Nil => Ok(Value::Int(0)),
            ("read", Objects::Accounts) => self.balances(value),
            ("read" | "increment", Objects::Sequences) | ("guarded-read", _) => {
                let token = if request.f == "guarded-read" {
                    ["token", "value"]
                } else {
                    ["value", "ts"]
                };
                let value = named(token, value);
                let fits = matches!(value, Value::Nil | Value::Map(_));
                only(fits, value, "an object or null")
            }
            ("read" | "dequeue", _) => {
                let fits = matches!(value, Value::Nil | Value::Int(_));
                only(fits, value, "an integer or null")
            }
            (READ_MANY, _) => {
                let fits = value
                    .as_list()
                    .zip(op.value.as_list())
                    .is_some_and(|(values, keys)| {
                        values.len() == keys.len()
                            && values
                                .iter()
                                .all(|one| matches!(one, Value::Nil | Value::Int(_)))
                    });
                only(fits, value, "a list with an integer or null for each key")
            }
            ("publish", _) => only(value.as_int().is_some(), value, "a revision, an integer"),
            ("renew", _) if value == Value::Nil => Ok(value),
            ("grant" | "renew", _) => {
                only(value.as_int() > Some(0), value, "a TTL in milliseconds")
            }
            ("send", _) => only(value.as_int().is_some(), value, "an offset, an integer"),
            ("read-set" | "drain", _) => only(is_numbers(&value), value, "a list of integers"),
            ("poll" | "watch", _) => {
                let is_message =
                    |item: &Value| is_numbers(item) && item.as_list().map(<[_]>::len) == Some(2);
                let fits = value
                    .as_list()
                    .is_some_and(|items| items.iter().all(is_message));
                if request.f == "watch" {
                    return only(fits, value, "a list of [revision, value]");
                }
                let messages = only(fits, value, "a list of [offset, value]")?;
                let log = op.key.as_ref().and_then(Value::as_str).unwrap_or_default();
                Ok(Value::map([(log, messages)]))
            }
            ("generate", _) => {
                let fits = matches!(value, Value::Int(_) | Value::Str(_));
                only(fits, value, "an integer or text")
            }
            ("acquire", _) => {
                let value = named(["token", "ttl-ms"], value);
                let fits = matches!(value, Value::Nil | Value::Int(_) | Value::Map(_));
                only(fits, value, "a token, an integer, or null")
            }
            ("txn", _) => {
                const STEPS: &str = "the steps, with what was read in place of null";
                with_reads(&op.value, &request.value, &value).ok_or(STEPS)
            }
            // What changes something returns its argument.
            _ => Ok(op.value.clone()),
        }
    }

    fn balances(&self, value: Value) -> Result<Value, &'static str> {
        const BALANCES: &str = "an object with the balance of each account, integers";
        let Value::Map(accounts) = value else {
            return Err(BALANCES);
        };
        let short = accounts.iter().map(|(name, balance)| {
            let name = name.strip_prefix(&*self.prefix).unwrap_or(name);
            balance.as_int().map(|balance| (name, Value::Int(balance)))
        });
        let accounts: Option<Vec<_>> = short.collect();
        accounts.map(Value::map).ok_or(BALANCES)
    }
}

/// From where a poll reads on.
fn offset(op: &Invocation) -> Value {
    let log = op.key.as_ref().and_then(Value::as_str).unwrap_or_default();
    op.value.get(log).cloned().unwrap_or(Value::Int(0))
}

fn only(fits: bool, value: Value, must_be: &'static str) -> Result<Value, &'static str> {
    if fits { Ok(value) } else { Err(must_be) }
}

/// Two values in a list, with their names; a list of nothing is nothing.
fn named(names: [&str; 2], value: Value) -> Value {
    match value.as_list() {
        Some([Value::Nil, Value::Nil]) => Value::Nil,
        Some([one, other]) => Value::map([(names[0], one.clone()), (names[1], other.clone())]),
        _ => value,
    }
}

fn is_numbers(value: &Value) -> bool {
    let items = value.as_list();
    items.is_some_and(|items| items.iter().all(|item| item.as_int().is_some()))
}

/// The steps as they were asked for, with what the answer to the request read in place of null; none if
/// the answer has other steps.
fn with_reads(asked: &Value, sent: &Value, answered: &Value) -> Option<Value> {
    let (asked, sent, answered) = (asked.as_list()?, sent.as_list()?, answered.as_list()?);
    if sent.len() != answered.len() {
        return None;
    }
    let done = asked
        .iter()
        .zip(sent)
        .zip(answered)
        .map(|((step, sent), answer)| {
            let ([f, key, _], [_, long, _]) = (step.as_list()?, sent.as_list()?) else {
                return None;
            };
            let [other, its, value] = answer.as_list()? else {
                return None;
            };
            let read = match f.as_str() {
                _ if (f, long) != (other, its) => None,
                Some("r") => is_held(value).then(|| value.clone()),
                Some("scan") => in_range(key.as_list()?, long.as_list()?, value.as_list()?),
                _ => return Some(step.clone()),
            };
            Some(Value::List(vec![f.clone(), key.clone(), read?]))
        });
    done.collect::<Option<_>>().map(Value::List)
}

fn is_held(value: &Value) -> bool {
    matches!(value, Value::Nil | Value::Int(_)) || is_numbers(value)
}

/// What a range holds, with the keys of the workload instead of the long ones.
fn in_range(keys: &[Value], long: &[Value], held: &[Value]) -> Option<Value> {
    let pair = |pair: &Value| {
        let [key, value] = pair.as_list()? else {
            return None;
        };
        let place = long.iter().position(|other| other == key)?;
        is_held(value).then(|| Value::List(vec![keys[place].clone(), value.clone()]))
    };
    held.iter()
        .map(pair)
        .collect::<Option<_>>()
        .map(Value::List)
}

impl Request {
    pub(crate) fn new(f: &'static str, key: Option<String>, value: Value) -> Self {
        Self {
            f,
            key,
            value,
            ..Self::default()
        }
    }

    /// Whether it is for a step, and not for a workload.
    pub(crate) fn is_step(&self) -> bool {
        matches!(self.f, "describe" | "prepare" | "finish")
    }

    /// Whether it changes nothing.
    pub(crate) fn only_reads(&self) -> bool {
        matches!(self.f, "describe" | READ_MANY) || Access::of(self.f, &self.value) == Access::Reads
    }

    /// The steps of a transaction: what each does, and a request with its key and value.
    pub(crate) fn steps(&self) -> Result<Vec<(&str, Self)>, String> {
        let steps = self.value.as_list().unwrap_or_default().iter();
        let steps = steps.map(|step| {
            let Some([Value::Str(f), key, value]) = step.as_list() else {
                return Err(format!("{step} is no step"));
            };
            let request = Self {
                f: "txn",
                key: key.as_str().map(str::to_owned),
                value: if key.as_list().is_some() { key } else { value }.clone(),
                ..Self::default()
            };
            Ok((&**f, request))
        });
        steps.collect()
    }

    /// The answer to a transaction, from what each of its steps answered.
    pub(crate) fn with_answers(&self, answers: impl IntoIterator<Item = Value>) -> Answer {
        let steps = self.value.as_list().unwrap_or_default().iter();
        let done = steps
            .zip(answers)
            .map(|(step, answer)| match step.as_list() {
                Some([f, key, value]) => {
                    let reads = matches!(f.as_str(), Some("r" | "scan"));
                    let read = if reads { answer } else { value.clone() };
                    Value::List(vec![f.clone(), key.clone(), read])
                }
                _ => step.clone(),
            });
        Answer::Ok(Value::List(done.collect()))
    }

    /// The keys that it may bring into being.
    pub(crate) fn keys(&self) -> Vec<&str> {
        if self.only_reads() || self.f == "delete" {
            return Vec::new();
        }
        let steps = (self.f == "txn").then(|| self.value.as_list()).flatten();
        let of_steps = steps.into_iter().flatten();
        let of_steps = of_steps.filter_map(|step| step.as_list()?.get(1)?.as_str());
        self.key.as_deref().into_iter().chain(of_steps).collect()
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::F;

    use super::*;

    fn names(workload: &'static str) -> Names {
        Names {
            shards: Arc::default(),
            prefix: "p-".into(),
            workload,
        }
    }

    fn json(text: &str) -> Value {
        serde_json::from_str(text).unwrap()
    }

    fn op(f: &'static str, key: Option<Value>, value: &str) -> Invocation {
        Invocation::new(F::new(f), key, json(value))
    }

    #[test]
    fn keys_have_the_prefix_on_the_way_and_not_in_the_history() {
        let names = names("long-fork");
        let op = op("txn", None, r#"[["r",3,null],["append",4,7]]"#);
        let request = names.request(&op).unwrap();
        assert_eq!(
            request.value,
            json(r#"[["r","p-3",null],["append","p-4",7]]"#)
        );
        assert_eq!(request.keys(), ["p-3", "p-4"]);
        let answer = json(r#"[["r","p-3",[1,2]],["append","p-4",7]]"#);
        let result = names.result(&op, &request, answer);
        assert_eq!(result, Ok(json(r#"[["r",3,[1,2]],["append",4,7]]"#)));
        let other = json(r#"[["r","p-5",1],["append","p-4",7]]"#);
        assert!(names.result(&op, &request, other).is_err());
    }

    #[test]
    fn a_result_of_the_wrong_kind_is_refused() {
        let key = || Some(Value::str("r1"));
        for (workload, f, answer, result) in [
            ("register", "read", "7", Some("7")),
            ("register", "read", "null", Some("null")),
            ("register", "read", "\"7\"", None),
            ("counter", "read", "null", Some("0")),
            ("register", "write", "\"OK\"", Some("5")),
            ("set", "read-set", "[1,2]", Some("[1,2]")),
            ("set", "read-set", "null", None),
            ("log", "poll", "[[0,5]]", Some(r#"{"r1":[[0,5]]}"#)),
            ("log", "poll", "[5]", None),
        ] {
            let argument = if f == "write" { "5" } else { "null" };
            let op = op(f, key(), argument);
            let names = names(workload);
            let request = names.request(&op).unwrap();
            let said = names.result(&op, &request, json(answer)).ok();
            assert_eq!(said, result.map(json), "{f} {answer}");
        }
    }

    #[test]
    fn a_compare_and_set_of_an_absent_key_is_another_operation() {
        let op = op("cas", Some(Value::str("r1")), "[null,5]");
        let request = names("register").request(&op).unwrap();
        assert_eq!((request.f, request.value), ("create", Value::Int(5)));
    }
}
