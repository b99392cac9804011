//! Jepsen's text logs, and its `history.txt`: process, type, function and value in a
//! line, with tabs between them.
//!
//! `INFO  jepsen.util - 3 :invoke :write 7`
//!
//! Text before the process is ignored, and so are lines without an entry. An error may follow the
//! value. The times of a log are not usable, so the line number is used as time, and only the order
//! counts. If an entry is `fail` or `info`, a keyword as its value (`:timed-out`) is the error.
//!
//! The console of a failed run ends with a report that repeats the first part of the history and
//! then lists orders that were tried. It is ignored. In a file that holds nothing but such a
//! report, the repeated part is the history.

use std::io::{self, Write};

use super::edn::Edn;
use super::fields::{Field, Fields};
use super::jepsen::{self, Conventions, Entries, Options};
use super::jepsen_edn::{self, is_keyword};
use super::scan::{Stop, seen};
use super::stream::{self, Parse};
use crate::history::event::{Node, Tape};
use crate::history::read::{Ending, ReadError, UNTIMED, Warning};
use crate::history::{Kind, Op, Process, Sink};

/// Writes one operation and a line end, or says why a log cannot hold it: one with a key, a
/// node or a function that is no keyword, or whose error the place of the value cannot hold.
/// Index and time are not written.
///
/// # Errors
///
/// Those of `out`.
pub(super) fn write(out: &mut impl Write, op: &Op) -> io::Result<Result<(), String>> {
    if let Err(reason) = can_hold(op) {
        return Ok(Err(reason));
    }
    out.write_all(b"INFO  jepsen.util - ")?;
    match op.process {
        Process::Client(number) => write!(out, "{number}")?,
        Process::Nemesis => out.write_all(b":nemesis")?,
    }
    write!(out, "\t:{}\t:{}\t", op.kind.as_str(), op.f)?;
    jepsen_edn::value(out, &op.value)?;
    if let Some(error) = &op.error {
        write!(out, "\t{error}")?;
    }
    out.write_all(b"\n").map(Ok)
}

fn can_hold(op: &Op) -> Result<(), String> {
    if op.key.is_some() {
        return Err("it has a key".to_owned());
    }
    if op.node.is_some() {
        return Err("it names a node".to_owned());
    }
    if !is_keyword(op.f.as_str()) {
        return Err(format!("its function {:?} is no keyword", op.f.as_str()));
    }
    let error = op.error.as_deref().unwrap_or("x");
    let starts = error.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !starts || error.trim_end() != error || error.contains(['\n', '\r']) {
        return Err(format!(
            "its error {error:?} does not fit at the end of a line"
        ));
    }
    Ok(())
}

pub(super) struct Lines {
    line: usize,
    entries: usize,
    others: usize,
    report: Report,
    conventions: Conventions,
    ending: Ending,
}

impl Entries for Lines {
    fn new(options: Options) -> Self {
        Self {
            line: 1,
            entries: 0,
            others: 0,
            report: Report::Before,
            conventions: Conventions::new(options),
            ending: Ending::default(),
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
        stream::lines(text, last, |line, is_last| {
            tape.clear();
            self.report = self.report.after(line, self.line, self.entries);
            if let Report::Ignored { repeated, .. } = &mut self.report {
                *repeated += usize::from(head(line).is_some());
                self.line += 1;
                return Ok(());
            }
            let handed = match entry(line, self.line, &mut tape) {
                Ok(Some(mut fields)) => self
                    .conventions
                    .hand_on(&mut fields, &mut tape, sink)
                    .map(|()| true),
                Ok(None) => Ok(false),
                Err(reason) => Err(reason),
            };
            match handed {
                Ok(true) => self.entries += 1,
                Ok(false) => self.others += usize::from(!line.trim().is_empty()),
                Err(_) if is_last => {}
                Err(reason) => {
                    let line = self.line;
                    return Err(ReadError::Line { line, reason });
                }
            }
            if is_last {
                self.unfinished(handed == Ok(true));
            } else {
                self.line += 1;
            }
            Ok(())
        })
    }
}

impl Lines {
    /// The file does not end with a line end.
    fn unfinished(&mut self, is_entry: bool) {
        if is_entry {
            let text = "the last line does not end: its value may be truncated";
            self.ending.warnings.push(Warning::new(self.line, text));
        } else {
            self.ending.truncated = true;
        }
    }
}

impl Parse for Lines {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        jepsen::parse(self, text, last, sink)
    }

    fn line(&self) -> usize {
        self.line
    }

    fn end(mut self) -> Ending {
        let warnings = &mut self.ending.warnings;
        if self.entries > 0 {
            warnings.push(Warning::new(None, UNTIMED));
        }
        if let Report::Ignored { line, repeated } = self.report {
            let text = format!(
                "Jepsen's report about the history begins here; its {repeated} events repeat \
                 the history and are ignored"
            );
            warnings.push(Warning::new(line, text));
        }
        if self.others > 0 {
            let text = match self.others {
                1 => "1 line of the log holds no event".to_owned(),
                others => format!("{others} lines of the log hold no event"),
            };
            warnings.push(Warning::new(None, text));
        }
        warnings.extend(self.conventions.warnings());
        self.ending
    }
}

/// Where a log stands with respect to Jepsen's report about a history that is not linearizable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Report {
    /// There was none yet.
    Before,
    /// It repeats the history, and nothing else in the file holds it.
    Only,
    /// It began at this line, and so many entries in it are ignored.
    Ignored { line: usize, repeated: usize },
}

impl Report {
    /// Where the log stands at this line, after so many entries.
    fn after(self, text: &str, line: usize, entries: usize) -> Self {
        const BEGIN: &str = "Linearizable prefix was:";
        // What follows the repeated part, in the versions of Jepsen that print it.
        const END: [&str; 3] = [
            "Last consistent worlds were",
            "Just prior to that operation",
            "World with fixed history",
        ];
        let ignored = Self::Ignored { line, repeated: 0 };
        match self {
            Self::Before if text.contains(BEGIN) && entries == 0 => Self::Only,
            Self::Before if text.contains(BEGIN) => ignored,
            Self::Only if END.iter().any(|end| text.starts_with(end)) => ignored,
            Self::Before | Self::Only | Self::Ignored { .. } => self,
        }
    }
}

/// The entry that a line holds, if it holds one.
fn entry<'a>(
    text: &'a str,
    line: usize,
    tape: &mut Tape<'a>,
) -> Result<Option<Fields<'a>>, String> {
    let Some((process, kind, rest)) = head(text) else {
        if is_damaged(text) {
            return Err("it looks like an event, but has no process and type as in 3 :ok :read 7; correct it".to_owned());
        }
        return Ok(None);
    };
    let mut fields = Fields::new(line);
    fields.time = Some(line as u64);
    fields.process = Some(process);
    fields.kind = Some(kind);
    let mut edn = Edn::new(rest, line);
    edn.whole = true;
    if edn.peek() != Ok(b':') {
        let found = seen(rest, edn.at);
        return Err(format!("expected a function after the type, found {found}"));
    }
    let f = edn.keyword().map_err(reason)?;
    fields.set(Field::F, Node::Str(f), || f, tape)?;
    let after = edn.at;
    match value(&mut edn, &mut fields, tape) {
        // The text of the nemesis has no fixed form and is kept as it is.
        Err(_) if process == Process::Nemesis => {
            tape.clear();
            let rest = rest[after..].trim();
            fields.value = if rest.is_empty() {
                Node::Nil
            } else {
                Node::Str(rest)
            };
            fields.error = None;
            Ok(Some(fields))
        }
        Err(stop) => Err(reason(stop)),
        Ok(()) => Ok(Some(fields)),
    }
}

fn value<'a>(edn: &mut Edn<'a>, fields: &mut Fields<'a>, tape: &mut Tape<'a>) -> Result<(), Stop> {
    let ended = |stop: Stop| {
        if stop == Stop::Short {
            Ok(None)
        } else {
            Err(stop)
        }
    };
    let Some(byte) = edn.peek().map(Some).or_else(ended)? else {
        return Ok(());
    };
    let is_keyword = byte == b':';
    let node = edn.value(tape, 0)?;
    if let (Node::Odd(word), Some(Process::Nemesis)) = (node, fields.process) {
        return Err(Stop::wrong(format!("{word} begins a sentence")));
    }
    let unsure = matches!(fields.kind, Some(Kind::Fail | Kind::Info));
    if is_keyword && unsure && fields.process != Some(Process::Nemesis) {
        fields.error = Some(node);
    } else {
        fields.value = node;
    }
    if edn.peek().map(Some).or_else(ended)?.is_some() {
        if edn.rest().contains("\t:") && head(edn.text()).is_some() {
            return Err(Stop::wrong("two events share this line; break it"));
        }
        fields.error = Some(Node::Str(edn.rest().trim_end()));
    }
    Ok(())
}

/// Whether a line without an event has the columns of one.
fn is_damaged(text: &str) -> bool {
    let columns: Vec<&str> = text.split('\t').map(str::trim).collect();
    let is_number = |word: &str| word.parse::<u32>().is_ok();
    let has_process = columns[0].rsplit(' ').next().is_some_and(is_number);
    let has_type = |column: &&str| {
        [":invoke", ":ok", ":fail"]
            .iter()
            .any(|kind| column.ends_with(kind))
    };
    text.contains("\t:") && (has_process || columns.iter().any(has_type))
}

fn reason(stop: Stop) -> String {
    match stop {
        Stop::Short => "the line ends too early".to_owned(),
        Stop::Wrong(why) => why.0,
    }
}

/// The process and the type that a line names one after the other, and what follows.
fn head(text: &str) -> Option<(Process, Kind, &str)> {
    let mut before = None;
    let mut rest = text;
    loop {
        rest = rest.trim_start();
        let end = rest
            .find(|c: char| c.is_ascii_whitespace())
            .unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        let kind = match word {
            "" => return None,
            ":invoke" => Some(Kind::Invoke),
            ":ok" => Some(Kind::Ok),
            ":fail" => Some(Kind::Fail),
            ":info" => Some(Kind::Info),
            _ => None,
        };
        if let (Some(kind), Some(process)) = (kind, before) {
            return Some((process, kind, after));
        }
        before = match word {
            ":nemesis" => Some(Process::Nemesis),
            _ => word.parse().ok().map(Process::Client),
        };
        rest = after;
    }
}

/// Whether a text is a log: one of its lines holds an entry.
pub(super) fn is_log(text: &str) -> bool {
    text.lines().any(|line| head(line).is_some())
}
