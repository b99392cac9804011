//! Histories as scripts write them: one record for each operation, with its start and its end, or one
//! for each event.
//!
//! `{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}`
//!
//! The records are JSON objects or the rows of a table, in any order. The first ones decide what each
//! field is. `docs/reference/history-format.md` describes the fields. The format is only read.

mod layout;
mod objects;
mod record;
mod status;
mod table;
mod times;

use super::hints::{Hints, Inferred};
use super::stream::Parse;
use crate::history::{Ending, ReadError, Sink, ValueRef};
pub(super) use layout::may_be_result;
use layout::{Layout, Sample};
pub(super) use objects::{Object, first_object, is_wrapped};
use record::Records;
pub(super) use table::is_table;

/// A line of this format, for messages.
pub(super) const EXAMPLE: &str =
    r#"{"client":"w1","f":"write","key":"x","value":1,"start":0.10,"end":0.12,"type":"ok"}"#;

/// How many records decide the layout.
const SAMPLE: usize = 256;

/// A field of a record.
#[derive(Clone, Copy)]
struct Cell<'t> {
    name: &'t str,
    /// Its text in the file.
    source: &'t str,
    /// None in a table.
    json: Option<ValueRef<'t>>,
}

impl<'t> Cell<'t> {
    /// None if it is empty.
    fn text(self) -> Option<&'t str> {
        match self.json {
            Some(ValueRef::Nil) => None,
            Some(ValueRef::Str(text)) => Some(text),
            _ => Some(self.source).filter(|source| !source.is_empty()),
        }
    }
}

/// Takes the cells of a record and its line, and says whether it wants more.
type Each<'e> = &'e mut dyn FnMut(&[Cell<'_>], usize) -> Result<bool, String>;

#[derive(Clone)]
enum Syntax {
    Objects(objects::Objects),
    Table(table::Table),
}

impl Syntax {
    /// None if more text is needed to tell.
    fn of(text: &str, last: bool, hints: &Hints) -> Result<Option<Self>, ReadError> {
        Ok(match super::after_comments(text).chars().next() {
            Some('{' | '[') => Some(Self::Objects(objects::Objects::with(hints))),
            None if last => Some(Self::Objects(objects::Objects::default())),
            _ if !last && text.trim_start().matches('\n').count() <= table::TITLE + SAMPLE => None,
            _ => Some(Self::Table(table::Table::of(text)?)),
        })
    }

    /// Hands on the whole records at the front of `text`; returns how many bytes they are.
    fn records(&mut self, text: &str, last: bool, each: Each<'_>) -> Result<usize, ReadError> {
        match self {
            Self::Objects(objects) => objects.read(text, last, each),
            Self::Table(table) => table.read(text, last, each),
        }
    }
}

#[derive(Default)]
pub(super) struct Lines {
    hints: Hints,
    /// Both are known once the sample is read.
    state: Option<(Syntax, Records)>,
    ending: Ending,
    inferred: Inferred,
}

impl Lines {
    pub(super) fn with(hints: &Hints) -> Self {
        Self {
            hints: hints.clone(),
            ..Self::default()
        }
    }

    fn begin(&self, text: &str, last: bool) -> Result<Option<(Syntax, Records)>, ReadError> {
        let Some(syntax) = Syntax::of(text, last, &self.hints)? else {
            return Ok(None);
        };
        let mut sample = Sample::default();
        let read = syntax.clone().records(text, last, &mut |cells, line| {
            sample.add(cells, line);
            Ok(sample.rows < SAMPLE)
        });
        if read.is_ok() && sample.rows < SAMPLE && !last {
            return Ok(None);
        }
        // A wrong record is found again when all are read, unless it leaves too few for a layout.
        let layout = Layout::of(&sample, &self.hints);
        let layout = layout.map_err(|reason| read.err().unwrap_or(wrong(sample.line, &reason)))?;
        Ok(Some((syntax, Records::new(layout, &self.hints))))
    }
}

impl Parse for Lines {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        if self.state.is_none() {
            self.state = self.begin(text, last)?;
        }
        let Some((syntax, records)) = &mut self.state else {
            return Ok(0);
        };
        let mut add = |cells: &[Cell<'_>], line| records.add(cells, line).map(|()| true);
        let used = syntax.records(text, last, &mut add)?;
        if last {
            self.ending.truncated = matches!(syntax, Syntax::Objects(objects) if objects.is_cut);
            self.ending.warnings = records.warnings()?;
            self.inferred = records.hand_on(sink)?;
        }
        Ok(used)
    }

    fn reads_whole(&self) -> bool {
        self.state.is_none()
    }

    fn line(&self) -> usize {
        match &self.state {
            None => 1,
            Some((Syntax::Objects(objects), _)) => objects.line,
            Some((Syntax::Table(table), _)) => table.line,
        }
    }

    fn inferred(&mut self) -> Inferred {
        std::mem::take(&mut self.inferred)
    }

    fn end(self) -> Ending {
        self.ending
    }
}

/// The beginning of a cell, for a message.
fn shown(cell: &str) -> String {
    match cell.char_indices().nth(60) {
        Some((end, _)) => format!("{}…", &cell[..end]),
        None => cell.to_owned(),
    }
}

fn wrong(line: usize, reason: &str) -> ReadError {
    ReadError::Line {
        line,
        reason: match reason.contains(" --") {
            true => reason.to_owned(),
            false => format!("{reason}; a right line is {EXAMPLE}"),
        },
    }
}
