//! Histories as scripts write them: one record for each operation, with its start and its end.
//!
//! `{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}`
//!
//! The records are JSON Lines, a JSON array or the rows of a table, in any order.
//! `docs/history-format.md` describes the fields. The format is only read.

mod record;
mod table;
mod times;

use std::collections::{BTreeSet, HashMap};

use super::fields::Field;
use super::json::Json;
use super::scan::{Stop, seen};
use super::stream::{Parse, lines};
use crate::history::event::Tape;
use crate::history::read::COUNTS;
use crate::history::{Ending, Event, Kind, Nanos, Process, ReadError, Sink, Value, Warning};
use record::{Call, Cell, Ignored};
pub(super) use table::is_table;

/// A line of this format, for messages.
pub(super) const EXAMPLE: &str =
    r#"{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}"#;

#[derive(Default)]
pub(super) struct Lines {
    /// The first character that is not blank. It tells lines, arrays and tables apart.
    first: Option<char>,
    lines: usize,
    calls: Vec<Call>,
    ignored: Ignored,
    ending: Ending,
}

impl Parse for Lines {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        self.first = self.first.or_else(|| text.trim_start().chars().next());
        let mut used = text.len();
        match self.first {
            None | Some('{') => {
                used = lines(text, last, |line, is_cut| self.object_line(line, is_cut))?
            }
            Some(_) if !last => return Ok(0),
            Some('[') => {
                let mut json = Json::new(text, self.line());
                self.array(&mut json)
                    .map_err(|stop| wrong(json.line, &reason(stop)))?;
            }
            Some(_) => {
                self.calls = table::read(&("\n".repeat(self.lines) + text), &mut self.ignored)?
            }
        }
        if last {
            self.warn()?;
            hand_on(std::mem::take(&mut self.calls), sink)?;
        }
        Ok(used)
    }

    fn reads_whole(&self) -> bool {
        self.first.is_some_and(|first| first != '{')
    }

    fn line(&self) -> usize {
        self.lines + 1
    }

    fn end(self) -> Ending {
        self.ending
    }
}

impl Lines {
    fn object_line(&mut self, text: &str, is_cut: bool) -> Result<(), ReadError> {
        self.lines += 1;
        if text.trim().is_empty() {
            return Ok(());
        }
        let mut json = Json::new(text, self.lines);
        match self.object(&mut json) {
            Ok(()) if json.peek().is_ok() => {
                let found = seen(text, json.at);
                return Err(wrong(
                    self.lines,
                    &format!("expected the end of the line, found {found}"),
                ));
            }
            Ok(()) => {}
            Err(Stop::Short) if is_cut => self.ending.truncated = true,
            Err(stop) => return Err(wrong(self.lines, &reason(stop))),
        }
        Ok(())
    }

    fn array(&mut self, json: &mut Json<'_>) -> Result<(), Stop> {
        json.expect(b'[', "an array")?;
        while json.peek()? != b']' {
            self.object(json)?;
            if json.peek()? != b']' {
                json.expect(b',', "a comma or the end of the array")?;
            }
        }
        json.at += 1;
        match json.peek() {
            Ok(_) => Err(json.wrong("nothing after the end of the history")),
            Err(_) => Ok(()),
        }
    }

    fn object(&mut self, json: &mut Json<'_>) -> Result<(), Stop> {
        json.expect(b'{', "an object")?;
        let (line, mut tape, mut cells) = (json.line, Tape::default(), Vec::new());
        loop {
            tape.clear();
            json.field(&mut tape)?;
            let (name, start) = (json.name(), json.at);
            let node = json.value(&mut tape, 0)?;
            cells.push(Cell {
                name,
                value: tape.with_fractions(node),
                source: json.since(start),
            });
            if !json.another_field()? {
                break;
            }
        }
        self.calls
            .push(Call::of(cells, line, &mut self.ignored).map_err(Stop::wrong)?);
        Ok(())
    }

    /// Warns of what the events cannot carry.
    fn warn(&mut self) -> Result<(), ReadError> {
        if let Some(&line) = self.ignored.values().min() {
            let names: Vec<_> = self
                .ignored
                .keys()
                .take(10)
                .map(|name| format!("{name:?}"))
                .collect();
            let names = names.join(", ");
            let mut reads = self.calls.iter().filter(|call| call.is_read()).peekable();
            if reads.peek().is_some() && reads.all(|read| read.result == Value::Nil) {
                let reason = format!(
                    "no read has a result, and there are unknown fields ({names}); rename one to result, or remove them"
                );
                return Err(ReadError::Line { line, reason });
            }
            self.ending.warnings.push(Warning::new(
                line,
                format!("unknown fields are ignored: {names}"),
            ));
        }
        let counts = |call: &&Call| {
            call.has_result
                && call.result.as_int().is_some()
                && matches!(&*call.f, "increment" | "decrement")
        };
        let counted = self.calls.iter().find(counts);
        self.ending
            .warnings
            .extend(counted.map(|call| Warning::new(call.line, COUNTS)));
        Ok(())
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

/// Hands on the starts and ends of all calls in the order of their times.
fn hand_on(mut calls: Vec<Call>, sink: &mut impl Sink) -> Result<(), ReadError> {
    calls.sort_by_key(|call| (call.start, call.end.is_none(), call.end));
    let Some(first) = calls.first().map(|call| call.start) else {
        return Ok(());
    };
    let mut entries: Vec<(Nanos, usize, bool)> = Vec::with_capacity(2 * calls.len());
    for (place, call) in calls.iter().enumerate() {
        for (time, ends) in std::iter::once(call.start)
            .chain(call.end)
            .zip([false, true])
        {
            let reason = match time.since(first) {
                _ if time.notation != first.notation => {
                    "its times are written unlike those of other lines; use one notation, and a time zone for all or for none"
                }
                None => {
                    "its times are far from those of other lines; they must be numbers of seconds, or epoch times in one unit"
                }
                Some(time) => {
                    entries.push((time, place, ends));
                    continue;
                }
            };
            return Err(wrong(call.line, reason));
        }
    }
    let processes = processes(&calls)?;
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
                     operation at the same time names of their own",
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
    let means = |field: &str| names.iter().any(|name| record::field(name) == Some(field));
    if means("start") && (means("end") || !has("time") && !has("index"))
        || has("client") && !has("process")
    {
        Object::Call
    } else if names.iter().any(|name| Field::named(name).is_some()) {
        Object::Entry
    } else {
        Object::Unknown
    }
}
