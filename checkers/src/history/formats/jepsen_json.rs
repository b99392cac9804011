//! Jepsen's histories in JSON, as it and elle-cli write them: an array of objects, or one
//! object after another.
//!
//! `[{"process":3,"type":"invoke","f":"write","value":7}, …]`
//!
//! `index`, `time`, `value` and `error` may be left out, `key` and `node` may be there, and
//! other fields are ignored. The rest is in [`jepsen`](super::jepsen).

use std::io::{self, Write};

use super::fields::Fields;
use super::hints::Inferred;
use super::jepsen::{self, Conventions, Entries, Frame, Options};
use super::json::Json;
use super::jsonl;
use super::scan::Stop;
use super::stream::Parse;
use crate::history::event::Tape;
use crate::history::read::{Ending, ReadError};
use crate::history::{Op, Sink};

/// Writes all operations as one array, an object a line.
///
/// # Errors
///
/// Those of `out`.
pub(super) fn write(out: &mut impl Write, ops: &[Op]) -> io::Result<()> {
    let mut before: &[u8] = b"[";
    for op in ops {
        out.write_all(before)?;
        before = b",\n";
        jsonl::object(out, op)?;
    }
    out.write_all(if ops.is_empty() { b"[]\n" } else { b"]\n" })
}

pub(super) struct Objects {
    line: usize,
    frame: Frame,
    /// Whether the entry above is still to be followed by a comma, or by the end of the array.
    after: bool,
    conventions: Conventions,
    truncated: bool,
}

impl Entries for Objects {
    fn new(options: Options) -> Self {
        Self {
            line: 1,
            frame: Frame::Unknown,
            after: false,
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
        let mut json = Json::new(text, self.line);
        loop {
            let next = json.between();
            let start = json.at;
            self.line = json.line;
            let Ok(byte) = next else {
                self.truncated |= last && matches!(self.frame, Frame::Open(_));
                return Ok(start);
            };
            let stop = match (self.frame, byte) {
                (Frame::Unknown, b'[') if !last && text[start + 1..].trim().is_empty() => {
                    return Ok(start);
                }
                (Frame::Unknown, b'[') if !jepsen::is_vector(&text[start..]) => {
                    self.frame = Frame::Open(b']');
                    json.at += 1;
                    continue;
                }
                (Frame::Open(close), byte) if byte == close => {
                    self.frame = Frame::Closed;
                    json.at += 1;
                    continue;
                }
                (Frame::Open(_), b',') if self.after => {
                    self.after = false;
                    json.at += 1;
                    continue;
                }
                (Frame::Closed, _) => json.wrong("nothing after the end of the history"),
                (Frame::Open(_), _) if self.after => json.wrong("a comma or the end of the array"),
                (Frame::Unknown | Frame::None | Frame::Open(_), _) => {
                    if self.frame == Frame::Unknown {
                        self.frame = Frame::None;
                    }
                    tape.clear();
                    let mut fields = Fields::new(self.line);
                    match entry(&mut json, &mut tape, &mut fields) {
                        Ok(()) => match self.conventions.hand_on(&mut fields, &mut tape, sink) {
                            Ok(()) => {
                                self.after = true;
                                continue;
                            }
                            Err(reason) if fields.lacks_any() => {
                                Stop::wrong(jsonl::no_entry(&reason))
                            }
                            Err(reason) => Stop::wrong(reason),
                        },
                        Err(stop) => stop,
                    }
                }
            };
            match stop {
                Stop::Short if last => {
                    self.truncated = true;
                    return Ok(text.len());
                }
                Stop::Short => return Ok(start),
                Stop::Wrong(why) => {
                    let (line, reason) = (self.line, why.0);
                    return Err(ReadError::Line { line, reason });
                }
            }
        }
    }
}

impl Parse for Objects {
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

/// Reads the object at the front.
fn entry<'a>(
    json: &mut Json<'a>,
    tape: &mut Tape<'a>,
    fields: &mut Fields<'a>,
) -> Result<(), Stop> {
    if json.peek()? == b'[' {
        return vector(json, tape, fields);
    }
    json.expect(b'{', "an object")?;
    if json.peek()? == b'}' {
        json.at += 1;
        return Ok(());
    }
    loop {
        let field = json.field(tape)?;
        let start = json.at;
        let name = json.name();
        let node = json.value(tape, 0)?;
        let source = json.since(start);
        match field {
            Some(field) => fields
                .set(field, node, || source, tape)
                .map_err(Stop::wrong)?,
            None => fields.other(name, node, source),
        }
        if !json.another_field()? {
            return Ok(());
        }
    }
}

fn vector<'a>(
    json: &mut Json<'a>,
    tape: &mut Tape<'a>,
    fields: &mut Fields<'a>,
) -> Result<(), Stop> {
    let mut parts = Vec::new();
    while json.peek()? != b']' {
        json.expect(
            if parts.is_empty() { b'[' } else { b',' },
            "a comma or the end of a list",
        )?;
        json.peek()?;
        let start = json.at;
        parts.push((json.value(tape, 0)?, json.since(start)));
    }
    json.at += 1;
    fields.set_all(&parts, tape).map_err(Stop::wrong)
}
