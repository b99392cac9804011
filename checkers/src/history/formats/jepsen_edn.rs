//! Jepsen's histories in EDN: one map for each entry, in a vector, a list, or one after another.
//!
//! `{:index 0, :time 1200, :process 3, :type :invoke, :f :write, :value 7}`
//!
//! Records (`#jepsen.history.Op{…}`) are maps. `:key` and `:node` are extensions of schism for the object and
//! the node. Other fields are ignored. [`jepsen`](super::jepsen) describes
//! which fields may be missing and how independent keys are recognized.

use std::io::{self, Write};

use super::edn::Edn;
use super::fields::{Field, Fields};
use super::hints::Inferred;
use super::jepsen::{self, Conventions, Entries, Frame, Options};
use super::quick;
use super::scan::Stop;
use super::stream::Parse;
use crate::history::event::{Node, Tape};
use crate::history::read::{Ending, ReadError};
use crate::history::{Op, Process, Sink, Value};

pub(super) struct Maps {
    line: usize,
    frame: Frame,
    conventions: Conventions,
    truncated: bool,
}

impl Entries for Maps {
    fn new(options: Options) -> Self {
        Self {
            line: 1,
            frame: Frame::Unknown,
            conventions: Conventions::new(options),
            truncated: false,
        }
    }

    fn conventions(&mut self) -> &mut Conventions {
        &mut self.conventions
    }

    fn entries(
        &mut self,
        text: &str,
        last: bool,
        sink: &mut impl Sink,
    ) -> Result<usize, ReadError> {
        let mut tape = Tape::default();
        let mut edn = Edn::new(text, self.line);
        loop {
            let wrong = |line: usize, reason: String| Err(ReadError::Line { line, reason });
            let byte = match edn.peek() {
                Ok(byte) => byte,
                Err(Stop::Wrong(why)) => return wrong(edn.line, why.0),
                Err(Stop::Short) => {
                    self.line = edn.line;
                    let within = edn.at < text.len() && text[edn.at..].starts_with("#_");
                    if last && within && swallows(&text[edn.at + 2..]) {
                        return wrong(edn.line, UNCLOSED.to_owned());
                    }
                    self.truncated |= last && (within || matches!(self.frame, Frame::Open(_)));
                    return Ok(if last { text.len() } else { edn.at });
                }
            };
            let start = edn.at;
            self.line = edn.line;
            match (self.frame, byte) {
                (Frame::Unknown, b'[' | b'(') if !last && edn.rest()[1..].trim().is_empty() => {
                    return Ok(start);
                }
                (Frame::Unknown, b'[') if !jepsen::is_vector(edn.rest()) => {
                    self.frame = Frame::Open(b']')
                }
                (Frame::Unknown, b'(') => self.frame = Frame::Open(b')'),
                (Frame::Open(close), byte) if byte == close => self.frame = Frame::Closed,
                (Frame::Closed, _) => {
                    let Stop::Wrong(why) = edn.wrong("nothing after the end of the history") else {
                        unreachable!("it is wrong")
                    };
                    return wrong(edn.line, why.0);
                }
                (Frame::Unknown | Frame::None | Frame::Open(_), _) => {
                    if self.frame == Frame::Unknown {
                        self.frame = Frame::None;
                    }
                    tape.clear();
                    if let Some(quick) = quick::map(&mut edn, &mut tape) {
                        let event = quick.event(self.line, &tape);
                        if let Err(reason) = self.conventions.give(event, false, sink) {
                            return wrong(self.line, reason);
                        }
                        continue;
                    }
                    tape.clear();
                    let mut fields = Fields::new(self.line);
                    let handed = match entry(&mut edn, &mut tape, &mut fields) {
                        Ok(()) if edn.line > self.line && has_event_line(edn.since(start)) => {
                            Err(UNCLOSED.to_owned())
                        }
                        Ok(()) => self.conventions.hand_on(&mut fields, &mut tape, sink),
                        Err(Stop::Wrong(why)) => Err(why.0),
                        Err(Stop::Short) if last && swallows(&text[start..]) => {
                            Err(UNCLOSED.to_owned())
                        }
                        Err(Stop::Short) if last => {
                            self.truncated = true;
                            return Ok(text.len());
                        }
                        Err(Stop::Short) => return Ok(start),
                    };
                    if let Err(reason) = handed {
                        return wrong(self.line, reason);
                    }
                    continue;
                }
            }
            edn.at += 1;
        }
    }
}

const UNCLOSED: &str =
    "a bracket or quote of this event is not closed before the next event; close it";

/// Whether another event begins inside this unfinished one. Then the file was not just cut off.
fn swallows(unfinished: &str) -> bool {
    const TRIED: usize = 100;
    let braces = || unfinished.match_indices('{').map(|(at, _)| at);
    let first = braces().next();
    let mut inner = braces().take(TRIED).chain(braces().rev().take(TRIED));
    has_event_line(unfinished)
        || inner.any(|at| Some(at) != first && begins_event(&unfinished[at..]))
}

/// Whether a later line begins an event. Events inside a value are indented further.
fn has_event_line(text: &str) -> bool {
    text.lines()
        .skip(1)
        .any(|line| !line.starts_with("  ") && begins_event(line))
}

fn begins_event(text: &str) -> bool {
    let mut fields = Fields::new(1);
    // It counts even if it is broken too.
    drop(entry(
        &mut Edn::new(text, 1),
        &mut Tape::default(),
        &mut fields,
    ));
    fields.kind.is_some()
}

impl Maps {
    /// Whether keys are independent; none if the next event must go through this parser.
    pub(super) fn bypass(&self) -> Option<bool> {
        self.conventions
            .settled()
            .filter(|_| self.frame != Frame::Closed)
    }

    /// Counts a line that bypassed this parser.
    pub(super) fn skip_line(&mut self) {
        self.line += 1;
    }
}

impl Parse for Maps {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        jepsen::parse(self, text, last, sink)
    }

    fn line(&self) -> usize {
        self.line
    }

    fn inferred(&mut self) -> Inferred {
        self.conventions.inferred()
    }

    fn end(self) -> Ending {
        Ending {
            truncated: self.truncated,
            warnings: self.conventions.warnings(),
        }
    }
}

/// Reads the entry at which `edn` stands.
fn entry<'a>(edn: &mut Edn<'a>, tape: &mut Tape<'a>, fields: &mut Fields<'a>) -> Result<(), Stop> {
    if edn.peek()? == b'#' {
        edn.tag()?;
    }
    if edn.peek()? == b'[' {
        return vector(edn, tape, fields);
    }
    if edn.peek()? != b'{' {
        return Err(edn.wrong("a map"));
    }
    edn.at += 1;
    loop {
        let name = match edn.peek()? {
            b'}' => break,
            b':' => Some(edn.keyword()?),
            _ => {
                edn.value(tape, 0)?;
                None
            }
        };
        if edn.peek()? == b'}' {
            return Err(edn.wrong("a value for the last name of the map"));
        }
        let start = edn.at;
        let node = edn.value(tape, 0)?;
        let source = edn.since(start);
        match (name, name.and_then(Field::named)) {
            (_, Some(field)) => {
                let node = if field == Field::Time {
                    nanoseconds(node)
                } else {
                    node
                };
                fields
                    .set(field, node, || source, tape)
                    .map_err(Stop::wrong)?;
            }
            (Some(name), None) => fields.other(name, node, source),
            (None, None) => {}
        }
    }
    edn.at += 1;
    Ok(())
}

fn vector<'a>(edn: &mut Edn<'a>, tape: &mut Tape<'a>, fields: &mut Fields<'a>) -> Result<(), Stop> {
    edn.at += 1;
    let mut parts = Vec::new();
    while edn.peek()? != b']' {
        let start = edn.at;
        parts.push((edn.value(tape, 0)?, edn.since(start)));
    }
    edn.at += 1;
    fields.set_all(&parts, tape).map_err(Stop::wrong)
}

/// A time with a fraction is in seconds, unless it is too large for that.
#[expect(
    clippy::cast_possible_truncation,
    reason = "it is rounded, and the cast saturates"
)]
fn nanoseconds(time: Node<'_>) -> Node<'_> {
    match time {
        Node::Odd(text) if text.contains('.') => match text.parse::<f64>() {
            Ok(seconds @ ..5e9) => Node::Int((seconds * 1e9).round() as i64),
            Ok(nanoseconds) => Node::Int(nanoseconds.round() as i64),
            Err(_) => time,
        },
        _ => time,
    }
}

/// Writes one operation as a map, and a line end.
///
/// The key is a field of its own, `:key`, so that what is written reads back the same.
///
/// # Errors
///
/// Those of `out`.
pub(super) fn write(out: &mut impl Write, op: &Op) -> io::Result<()> {
    write!(out, "{{:index {}, :time {}, ", op.index, op.time)?;
    essence(out, op)?;
    if let Some(node) = &op.node {
        out.write_all(b", :node ")?;
        string(out, node)?;
    }
    if let Some(error) = &op.error {
        out.write_all(b", :error ")?;
        string(out, error)?;
    }
    out.write_all(b"}\n")
}

/// Writes process, type, function, key and value.
pub(super) fn essence(out: &mut impl Write, op: &Op) -> io::Result<()> {
    match op.process {
        Process::Client(number) => write!(out, ":process {number}")?,
        Process::Nemesis => out.write_all(b":process :nemesis")?,
    }
    write!(out, ", :type :{}, :f ", op.kind.as_str())?;
    name(out, op.f.as_str())?;
    if let Some(key) = &op.key {
        out.write_all(b", :key ")?;
        value(out, key)?;
    }
    out.write_all(b", :value ")?;
    value(out, &op.value)
}

/// Whether a text can be a keyword and be read back from it.
pub(super) fn is_keyword(text: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.?!*+<>=".contains(&byte);
    text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.bytes().all(plain)
}

/// Writes a keyword, or a string where a keyword will not do.
fn name(out: &mut impl Write, text: &str) -> io::Result<()> {
    if is_keyword(text) {
        write!(out, ":{text}")
    } else {
        string(out, text)
    }
}

fn string(out: &mut impl Write, text: &str) -> io::Result<()> {
    // The escapes of JSON are all escapes of EDN.
    Ok(serde_json::to_writer(out, text)?)
}

/// Writes a value.
pub(super) fn value(out: &mut impl Write, of: &Value) -> io::Result<()> {
    match of {
        Value::Nil => out.write_all(b"nil"),
        Value::Bool(truth) => write!(out, "{truth}"),
        Value::Int(number) => write!(out, "{number}"),
        Value::Str(text) => string(out, text),
        Value::List(items) => {
            out.write_all(b"[")?;
            for (position, item) in items.iter().enumerate() {
                if position > 0 {
                    out.write_all(b" ")?;
                }
                match item {
                    // Transactions: Elle knows their operations by keywords.
                    Value::Str(text)
                        if position == 0 && ["r", "w", "append"].contains(&&**text) =>
                    {
                        name(out, text)?;
                    }
                    item => value(out, item)?,
                }
            }
            out.write_all(b"]")
        }
        Value::Map(entries) => {
            out.write_all(b"{")?;
            for (position, (entry, item)) in entries.iter().enumerate() {
                if position > 0 {
                    out.write_all(b", ")?;
                }
                name(out, entry)?;
                out.write_all(b" ")?;
                value(out, item)?;
            }
            out.write_all(b"}")
        }
    }
}
