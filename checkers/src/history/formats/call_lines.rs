//! JSON Lines as scripts write them: one call in each line, with its start and its end.
//!
//! `{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}`
//!
//! The lines may stand in any order. Times are seconds since any fixed time. `type` is
//! `ok`, `fail` or `info`, and only an `info` may lack its end. `value` is the argument or, of a
//! call that only returns something, what it returned; a call with both has the latter in
//! `result`. `key`, `value`, `result`, `node` and `error` may be left out, and `process` is another
//! name for `client`; any other field is an error. The format is only read.

use std::collections::{BTreeSet, HashMap};

use super::fields::Field;
use super::json::Json;
use super::scan::{Stop, seen};
use super::stream::{Parse, lines};
use crate::history::event::{Event, Node, Tape, ValueRef};
use crate::history::read::{Ending, ReadError};
use crate::history::{Kind, Nanos, Process, Sink, Value};

/// A line of this format, for messages.
pub(super) const EXAMPLE: &str =
    r#"{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}"#;

/// Functions that have no argument: their value is what they returned.
const RETURNS: [&str; 10] = [
    "read",
    "get",
    "r",
    "read-set",
    "dequeue",
    "pop",
    "generate",
    "final-read",
    "final-read-set",
    "final-read-counter",
];

/// No run takes as many seconds: such times are in another unit.
const LONGEST: f64 = 1e9;

/// One call, as its line has it.
struct Call {
    line: usize,
    client: String,
    f: String,
    key: Option<Value>,
    argument: Value,
    result: Value,
    start: f64,
    end: Option<f64>,
    kind: Kind,
    node: Option<String>,
    error: Option<String>,
}

#[derive(Default)]
pub(super) struct Lines {
    /// How many lines were read.
    lines: usize,
    calls: Vec<Call>,
    truncated: bool,
}

impl Parse for Lines {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        let used = lines(text, last, |line, is_cut| {
            let number = self.lines + 1;
            if !line.trim().is_empty() {
                match call(line, number) {
                    Ok(call) => self.calls.push(call),
                    Err(_) if is_cut => self.truncated = true,
                    Err(reason) => return Err(wrong(number, &reason)),
                }
            }
            self.lines = number;
            Ok(())
        })?;
        if last {
            hand_on(std::mem::take(&mut self.calls), sink)?;
        }
        Ok(used)
    }

    fn line(&self) -> usize {
        self.lines + 1
    }

    fn end(self) -> Ending {
        Ending {
            truncated: self.truncated,
            warnings: Vec::new(),
        }
    }
}

fn wrong(line: usize, reason: &str) -> ReadError {
    ReadError::Line {
        line,
        reason: format!("{reason}; a right line is {EXAMPLE}"),
    }
}

fn reason(stop: Stop) -> String {
    match stop {
        Stop::Short => "it ends too early".to_owned(),
        Stop::Wrong(why) => why.0,
    }
}

/// Reads the call of a line.
fn call(text: &str, line: usize) -> Result<Call, String> {
    let mut json = Json::new(text, line);
    let mut tape = Tape::default();
    let mut fields: HashMap<&str, (Node<'_>, &str)> = HashMap::new();
    json.expect(b'{', "an object").map_err(reason)?;
    loop {
        json.field(&mut tape).map_err(reason)?;
        let (name, start) = (json.name(), json.at);
        let value = json.value(&mut tape, 0).map_err(reason)?;
        if fields.insert(name, (value, json.since(start))).is_some() {
            return Err(format!("the field {name} stands twice"));
        }
        if !json.another_field().map_err(reason)? {
            break;
        }
    }
    if json.peek().is_ok() {
        let found = seen(text, json.at);
        return Err(format!("expected the end of the line, found {found}"));
    }
    let mut take = |name: &str| fields.remove(name).filter(|(node, _)| *node != Node::Nil);
    let lacks = |name: &str| format!("it has no {name}");
    let words = |(node, source): (Node<'_>, &str)| match tape.view(node) {
        ValueRef::Str(text) => text.to_owned(),
        _ => source.to_owned(),
    };
    let value = |(node, _): (Node<'_>, &str)| match tape.odd(node) {
        Some(odd) => Err(format!(
            "{odd} is neither an integer, nor text, null, true or false"
        )),
        None => Ok(Value::from(tape.view(node))),
    };
    let client = take("client").or_else(|| take("process"));
    let client = client.map(words).ok_or_else(|| lacks("client"))?;
    let f = take("f").map(words).ok_or_else(|| lacks("f"))?;
    let kind = match take("type").map(words).as_deref() {
        Some("ok") => Kind::Ok,
        Some("fail") => Kind::Fail,
        Some("info") => Kind::Info,
        Some(other) => return Err(format!("type {other:?} is none of ok, fail and info")),
        None => return Err(lacks("type")),
    };
    let start = take("start").ok_or_else(|| lacks("start"))?;
    let start = seconds("start", start)?;
    let end = take("end").map(|end| seconds("end", end)).transpose()?;
    match end {
        Some(end) if end < start => return Err("it ends before it starts".to_owned()),
        None if kind != Kind::Info => return Err(lacks("end")),
        Some(_) | None => {}
    }
    let key = take("key").map(value).transpose()?;
    let given = take("value").map(value).transpose()?;
    let result = take("result").map(value).transpose()?;
    let (node, error) = (take("node").map(words), take("error").map(words));
    fields.retain(|_, (node, _)| *node != Node::Nil);
    if let Some(name) = fields.keys().min() {
        return Err(format!("the field {name:?} is not known"));
    }
    let (argument, result) = match (given, result) {
        (given, Some(result)) => (given.unwrap_or_default(), result),
        (Some(given), None) if RETURNS.contains(&&*f) => (Value::Nil, given),
        (given, None) => (given.clone().unwrap_or_default(), given.unwrap_or_default()),
    };
    Ok(Call {
        line,
        client,
        f,
        key,
        argument,
        result,
        start,
        end,
        kind,
        node,
        error,
    })
}

fn seconds(name: &str, (node, source): (Node<'_>, &str)) -> Result<f64, String> {
    let number = match node {
        Node::Int(_) | Node::Odd(_) => source.parse().ok().filter(|time: &f64| time.is_finite()),
        _ => None,
    };
    number.ok_or_else(|| format!("{name} {source} is no number of seconds"))
}

/// Hands on the starts and ends of all calls in the order of their times.
fn hand_on(mut calls: Vec<Call>, sink: &mut impl Sink) -> Result<(), ReadError> {
    let end = |call: &Call| call.end.unwrap_or(f64::INFINITY);
    calls.sort_by(|a, b| {
        let starts = a.start.total_cmp(&b.start);
        starts.then(end(a).total_cmp(&end(b)))
    });
    let Some(first) = calls.first().map(|call| call.start) else {
        return Ok(());
    };
    let far = |call: &&Call| call.end.unwrap_or(call.start) - first > LONGEST;
    if let Some(call) = calls.iter().find(far) {
        let reason = "its times are far from those of other lines; they must be numbers of seconds";
        return Err(wrong(call.line, reason));
    }
    let processes = processes(&calls)?;
    let mut entries: Vec<(Nanos, usize, bool)> = Vec::with_capacity(2 * calls.len());
    for (place, call) in calls.iter().enumerate() {
        entries.push((nanos(call.start - first), place, false));
        entries.extend(call.end.map(|end| (nanos(end - first), place, true)));
    }
    // At equal times the calls of one client keep their order.
    entries.sort_unstable();
    for (time, place, ends) in entries {
        let call = &calls[place];
        let mut tape = Tape::default();
        let value = if ends && call.kind == Kind::Ok {
            &call.result
        } else {
            &call.argument
        };
        let key = call.key.as_ref().map(|key| tape.value(key));
        let value = tape.value(value);
        sink.event(&Event {
            line: call.line,
            index: None,
            time: Some(time),
            process: Process::Client(processes[place]),
            kind: if ends { call.kind } else { Kind::Invoke },
            f: &call.f,
            key: key.map(|key| tape.view(key)),
            value: tape.view(value),
            node: call.node.as_deref(),
            error: call.error.as_deref().filter(|_| ends),
        });
    }
    Ok(())
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is from zero on and below 2^60"
)]
fn nanos(seconds: f64) -> Nanos {
    (seconds * 1e9).round() as Nanos
}

/// The process of each call: a client's own number or, after a call with unknown outcome, a new
/// one.
fn processes(calls: &[Call]) -> Result<Vec<u32>, ReadError> {
    let names: BTreeSet<&str> = calls.iter().map(|call| &*call.client).collect();
    let mut numbers = numbers(&names);
    let mut next = numbers.values().max().map_or(0, |most| most + 1);
    let mut last: HashMap<&str, &Call> = HashMap::new();
    let mut processes = Vec::with_capacity(calls.len());
    for call in calls {
        let number = numbers.entry(&call.client).or_default();
        if let Some(before) = last.insert(&call.client, call) {
            if before.kind == Kind::Info {
                *number = next;
                next += 1;
            } else if before.end.is_some_and(|end| end > call.start) {
                let reason = format!(
                    "client {} starts {} while its {} of line {} is still open; give clients that \
                     call at the same time names of their own",
                    call.client, call.f, before.f, before.line
                );
                return Err(wrong(call.line, &reason));
            }
        }
        processes.push(*number);
    }
    Ok(processes)
}

/// A number for each name: the one in which it ends, if those all differ.
fn numbers<'n>(names: &BTreeSet<&'n str>) -> HashMap<&'n str, u32> {
    let own = |name: &'n str| {
        let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit());
        let number = digits.parse().ok().filter(|number| *number < 1 << 31);
        number.map(|number: u32| (name, number))
    };
    let own: Option<HashMap<&str, u32>> = names.iter().map(|name| own(name)).collect();
    let differ =
        |own: &HashMap<&str, u32>| own.values().collect::<BTreeSet<_>>().len() == names.len();
    own.filter(differ)
        .unwrap_or_else(|| names.iter().copied().zip(0..).collect())
}

/// What the first object of a JSON text is.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Object {
    /// A call with its start and its end.
    Call,
    /// An entry of a history.
    Entry,
    /// Neither.
    Unknown,
}

/// What the first object of a text is, by the names of its fields.
pub(super) fn first_object(text: &str) -> Object {
    let mut json = Json::new(text, 1);
    let mut tape = Tape::default();
    let mut names = BTreeSet::new();
    if json.expect(b'{', "an object").is_ok() {
        while json.field(&mut tape).is_ok() {
            names.insert(json.name());
            if json.value(&mut tape, 0).is_err() || json.another_field() != Ok(true) {
                break;
            }
        }
    }
    let has = |name: &str| names.contains(name);
    if has("start") && has("end") || has("client") && !has("process") {
        Object::Call
    } else if names.iter().any(|name| Field::named(name).is_some()) {
        Object::Entry
    } else {
        Object::Unknown
    }
}
