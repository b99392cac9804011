//! The operations of all records, as numbers.

mod events;

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::layout::{Field, Layout, misspelled};
use super::status::{of_code, status};
use super::times::{self, Notation, Stamp};
use super::{Cell, shown, table};
use crate::calls::functions::Function;
use crate::calls::operations::Role;
use crate::calls::reading::names::{self, Hint};
use crate::calls::reading::{Alternative, Choice};
use crate::history::columns::Names;
use crate::history::dictionary::{Dictionary, FALSE, NIL};

use crate::history::formats::conditions::{Conditions, Remarks, spelled};
use crate::history::formats::hints::{Hints, Inferred, Unit};
use crate::history::formats::spare::{Denial, Spare, is_no_error};
use crate::history::{COUNTED, Kind, ReadError, ValueRef, Warning};

/// One operation. Texts and values are numbers of the dictionary, and nil if there are none.
#[derive(Clone, Copy)]
struct Row {
    start: Stamp,
    end: Stamp,
    line: u32,
    client: u32,
    key: u32,
    argument: u32,
    result: u32,
    node: u32,
    error: u32,
    /// The place of its remarks; those at 0 are empty.
    remarks: u32,
    f: u16,
    kind: Kind,
}

/// What the name of a function says of a record with one value.
#[derive(Clone, Copy)]
struct Form {
    /// The value is the result.
    is_bare: bool,
    /// A result is a count, even if it equals the argument.
    counts: bool,
    compares: bool,
}

#[derive(Default)]
pub(super) struct Records {
    layout: Layout,
    rows: Vec<Row>,
    values: Dictionary,
    fs: Names,
    forms: Vec<Form>,
    notation: Option<Notation>,
    /// By client: the row of its invocation, if records are events.
    open: FxHashMap<u32, usize>,
    /// Unknown fields, each with the first line that has it.
    ignored: BTreeMap<String, usize>,
    spare: Spare,
    conditions: Conditions,
    remarks: Vec<Remarks>,
    hints: Hints,
    /// The fields of the key, if there are several.
    key: Vec<String>,
    /// The first line that is no operation.
    remark: Option<usize>,
}

/// The cells of a record, by [`Field`].
struct Cells<'t>([Option<Cell<'t>>; Field::Phase as usize + 1]);

impl<'t> Cells<'t> {
    fn get(&self, field: Field) -> Option<Cell<'t>> {
        self.0[field as usize].filter(|cell| cell.text().is_some())
    }

    fn text(&self, field: Field) -> Option<&'t str> {
        self.0[field as usize]?.text()
    }

    fn need(&self, field: Field) -> Result<&'t str, String> {
        let name = Hints::FIELDS.get(field as usize).unwrap_or(&"type");
        self.text(field).ok_or_else(|| format!("it has no {name}"))
    }

    fn kind(&self, field: Field, hints: &Hints) -> Result<Kind, String> {
        let word = self.need(field)?;
        let given = hints
            .outcomes
            .iter()
            .rfind(|one| one.0.eq_ignore_ascii_case(word));
        let kind = given
            .map(|one| one.1)
            .or_else(|| status(word))
            .or_else(|| of_code(word));
        kind.ok_or_else(|| {
            let flag = Choice::As(shown(word), "OUTCOME".to_owned());
            format!(
                "type {:?} is none of ok, fail and info; say which it is with {flag}",
                shown(word)
            )
        })
    }
}

impl Records {
    pub(super) fn new(layout: Layout, hints: &Hints) -> Self {
        Self {
            key: Some(layout.key())
                .filter(|all| all.len() > 1)
                .unwrap_or_default(),
            layout,
            remarks: vec![Remarks::default()],
            hints: hints.clone(),
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, all: &[Cell<'_>], line: usize) -> Result<(), String> {
        let mut cells = Cells([None; _]);
        let is_event = self.layout.has(Field::Phase);
        for (position, cell) in all.iter().enumerate() {
            if let Some(field) = self
                .layout
                .field(position, cell.name)
                .filter(|field| *field != Field::Unused)
            {
                table::exact(*cell).or_else(|why| {
                    if Stamp::is_never(cell.source) {
                        Ok(())
                    } else {
                        Err(why)
                    }
                })?;
                if cells.0[field as usize]
                    .replace(*cell)
                    .is_some_and(|other| field != Field::Key || other.name == cell.name)
                {
                    return Err(format!("the field {} appears twice", cell.name));
                }
            }
        }
        for (name, field, f) in &self.layout.scoped {
            if cells
                .text(Field::F)
                .is_some_and(|own| own.eq_ignore_ascii_case(f))
            {
                cells.0 = cells.0.map(|cell| cell.filter(|cell| cell.name != name));
                cells.0[*field as usize] = all.iter().find(|cell| cell.name == name).copied();
            }
        }
        let is_fine = |error: &str| {
            is_no_error(error)
                || self
                    .hints
                    .outcomes
                    .iter()
                    .any(|one| one.0 == error && one.1 == Kind::Ok)
        };
        if cells.text(Field::Error).is_some_and(is_fine) {
            cells.0[Field::Error as usize] = None;
        }
        if self.is_remark(&cells) {
            self.remark.get_or_insert(line);
            return Ok(());
        }
        let invokes = !is_event || cells.kind(Field::Phase, &self.hints)? == Kind::Invoke;
        let client = self.client(&cells)?;
        let mut text = |field| cells.text(field).map_or(NIL, |text| self.values.text(text));
        let (node, error) = (text(Field::Node), text(Field::Error));
        let mut row = Row {
            start: Stamp::NEVER,
            end: Stamp::NEVER,
            line: u32::try_from(line).map_err(|_| "there are too many lines before it")?,
            client: self.values.text(client),
            f: match (invokes, cells.get(Field::F)) {
                (false, None) => self.open_function(client)?,
                _ => self.function(&cells)?,
            },
            key: self.key(all, &cells),
            argument: self.value(&cells, Field::Value)?,
            result: self.value(&cells, Field::Result)?,
            node,
            error,
            kind: Kind::Info,
            remarks: 0,
        };
        if self.forms[usize::from(row.f)].compares && self.layout.has(Field::Expected) && invokes {
            let new = [Field::New, Field::Value]
                .into_iter()
                .find(|new| cells.get(*new).is_some());
            let pair = [
                self.value(&cells, Field::Expected)?,
                self.value(&cells, new.unwrap_or(Field::New))?,
            ];
            row.argument = self.values.list(&pair);
        }
        let typed = match cells.get(Field::Type) {
            Some(_) if is_event && invokes => None,
            None if is_event || !self.layout.has(Field::Type) => None,
            _ => Some(cells.kind(Field::Type, &self.hints)?),
        };
        // The reading decides what a status such as 404 says of a value.
        let code = cells
            .text(Field::Type)
            .filter(|word| typed.is_some_and(|kind| kind != Kind::Ok) && status(word).is_none());
        if let Some(code) = code {
            row.error = self.values.text(
                format!("{code} {}", cells.text(Field::Error).unwrap_or_default()).trim_end(),
            );
        }
        let mut denial = None;
        if cells.0.iter().flatten().count() < all.len() || cells.get(Field::Success).is_some() {
            let is_ok = typed.map_or(error == NIL, |kind| kind == Kind::Ok)
                && (!is_event || cells.kind(Field::Phase, &self.hints)? == Kind::Ok);
            denial = self.note_unknown(all, &cells, &mut row, invokes, is_ok)?;
        }
        match denial {
            Some(Denial::Refused) => row.result = FALSE,
            Some(Denial::Absent) => (row.argument, row.result) = (NIL, NIL),
            Some(Denial::Unknown) | None => {}
        }
        let typed = if denial == Some(Denial::Unknown) {
            Some(Kind::Info)
        } else {
            typed
        };
        if is_event {
            return self.event(row, &cells, invokes, typed);
        }
        cells.need(Field::Start)?;
        row.start = self.stamp(&cells, Field::Start)?;
        let end = cells.text(Field::End).or(cells.text(Field::Duration));
        let is_blank = |end: &str| !end.contains(|c: char| c.is_ascii_digit());
        let is_endless = end
            .is_some_and(|end| Stamp::is_never(end) || typed == Some(Kind::Info) && is_blank(end));
        if !is_endless {
            row.end = match cells.get(Field::Duration) {
                Some(duration) => self.after(row.start, duration)?,
                None => self.stamp(&cells, Field::End)?,
            };
        }
        row.kind = match typed {
            Some(kind) => kind,
            None if error == NIL && row.end != Stamp::NEVER => Kind::Ok,
            None => Kind::Info,
        };
        match row.kind {
            Kind::Invoke => {
                return Err(
                    "it is an invocation, and the records above are whole operations".to_owned(),
                );
            }
            Kind::Info if row.end < row.start => row.end = Stamp::NEVER,
            Kind::Info => {}
            Kind::Ok if is_endless => row.kind = Kind::Info,
            Kind::Fail if is_endless => row.end = row.start,
            _ if row.end == Stamp::NEVER => return Err("it has no end".to_owned()),
            _ if row.end < row.start => return Err("it ends before it starts".to_owned()),
            _ => {}
        }
        if row.result != NIL {
            self.mark_count(&mut row);
        } else if !self.forms[usize::from(row.f)].is_bare {
            row.result = row.argument;
        } else if !self.layout.reads_have_results {
            (row.argument, row.result) = (NIL, row.argument);
        }
        self.rows.push(row);
        Ok(())
    }

    /// Whether a record is a header, or marks a phase or a fault. One that may be a damaged operation is not.
    fn is_remark(&self, cells: &Cells<'_>) -> bool {
        let lacks = |field| cells.get(field).is_none();
        match (cells.text(Field::Client), cells.text(Field::F)) {
            (Some("nemesis" | ":nemesis"), _) => true,
            _ if !lacks(Field::Key) => false,
            // A completion need not repeat the function.
            (Some(_), None) if self.layout.has(Field::Phase) => false,
            (_, None) => lacks(Field::Value) && lacks(Field::Result),
            (None, Some(f)) => {
                let is_operation = matches!(names::of_function(f), Hint::Means(_));
                self.layout.has(Field::Client)
                    && !is_operation
                    && self.fs.find(&f.to_lowercase()).is_none()
            }
            (Some(_), Some(_)) => false,
        }
    }

    /// In an event, a count that equals the increment would look like Jepsen's echo of the argument.
    fn mark_count(&mut self, row: &mut Row) {
        if self.forms[usize::from(row.f)].counts
            && row.result == row.argument
            && row.kind == Kind::Ok
        {
            row.error = self.values.text(COUNTED);
        }
    }

    /// Returns what the unknown fields, or that of the success, say of an operation that `is_ok`.
    fn note_unknown(
        &mut self,
        all: &[Cell<'_>],
        known: &Cells<'_>,
        row: &mut Row,
        invokes: bool,
        is_ok: bool,
    ) -> Result<Option<Denial>, String> {
        let f = &self.fs.list()[usize::from(row.f)];
        let mut remarks = Remarks::default();
        let success = known.get(Field::Success).filter(|_| is_ok);
        let mut denial =
            success.and_then(|cell| self.spare.acknowledged(cell.name, cell.text()?, f, true));
        for (position, cell) in all.iter().enumerate() {
            let (None, Some(text)) = (self.layout.field(position, cell.name), cell.text()) else {
                continue;
            };
            if self
                .conditions
                .note(&mut remarks, f, cell.name, text, cell.json)
            {
                continue;
            }
            if !self.ignored.contains_key(cell.name) && self.ignored.len() < 10 {
                misspelled(cell.name, |field| known.0[field as usize].is_none())?;
                self.ignored.insert(cell.name.to_owned(), row.line as usize);
            }
            let mut note = |name: &str, text: &str, is_scalar: bool| {
                if is_ok {
                    denial = denial.or(self.spare.acknowledged(name, text, f, false));
                }
                if invokes && is_scalar {
                    self.spare.invoked(name, text, f);
                }
            };
            note(cell.name, text, cell.json.is_none_or(ValueRef::is_scalar));
            let Some(ValueRef::Map(inner)) = cell.json else {
                continue;
            };
            for (name, value) in inner {
                let Some(text) = spelled(value) else { continue };
                note(&format!("{}.{name}", cell.name), &text, true);
            }
        }
        if !remarks.is_empty() {
            row.remarks = crate::by_key::narrow(self.remarks.len());
            self.remarks.push(remarks);
        }
        Ok(denial)
    }

    fn client<'t>(&self, cells: &Cells<'t>) -> Result<&'t str, String> {
        match self.hints.is_part && !self.layout.has(Field::Client) {
            true => Ok("0"),
            false => cells.need(Field::Client),
        }
    }

    /// The end of an operation that has a duration.
    fn after(&self, start: Stamp, cell: Cell<'_>) -> Result<Stamp, String> {
        let name = cell.name;
        let wrong = || {
            format!(
                "{name} {} is no duration like 0.012 or 12ms",
                shown(cell.source)
            )
        };
        let (duration, unit) = cell.text().and_then(times::duration).ok_or_else(wrong)?;
        let is_number = self.notation == Some(Notation::Number);
        let (own, unit) = match unit.or(self.layout.duration_unit) {
            None if is_number => (Unit::Seconds, Unit::Seconds),
            None => {
                return Err(format!(
                    "{name} has no unit; give it, as in --field {name}=duration-ms"
                ));
            }
            Some(unit) if is_number => {
                let own = self.hints.unit.or(self.layout.unit);
                (own.ok_or_else(|| format!("{name} is in {unit}, and the start has no unit; give it with --time-unit"))?, unit)
            }
            Some(unit) => (Unit::Seconds, unit),
        };
        start.after(own, duration, unit).ok_or_else(wrong)
    }

    /// The one value of an increment may be the count that it returned, unless it is always the same.
    fn offer_counts(&self, inferred: &mut Inferred) {
        let value = self
            .layout
            .columns
            .iter()
            .find(|one| one.1 == Some(Field::Value));
        let is_open = |name: &String| {
            !self.layout.has(Field::Result)
                && !self.layout.has(Field::Phase)
                && self.hints.fields.iter().all(|one| one.0 != *name)
        };
        let Some((value, _)) = value.filter(|one| is_open(&one.0)) else {
            return;
        };
        for (f, name) in (0..)
            .zip(self.fs.list())
            .filter(|(f, _)| self.forms[usize::from(*f)].counts)
        {
            let own = self
                .rows
                .iter()
                .filter(|row| row.f == f && row.kind == Kind::Ok);
            let mut amounts = own.map(|row| row.argument);
            if amounts
                .next()
                .is_some_and(|first| amounts.any(|other| other != first))
            {
                let [taken, other] = ["value".to_owned(), format!("result:{name}")]
                    .map(|field| Choice::Field(value.clone(), field));
                inferred
                    .alternatives
                    .push(Alternative::new(taken, other, false));
            }
        }
    }

    fn event(
        &mut self,
        mut row: Row,
        cells: &Cells<'_>,
        invokes: bool,
        typed: Option<Kind>,
    ) -> Result<(), String> {
        let client = self.client(cells)?;
        row.start = match self.layout.has(Field::Time) {
            true => cells
                .need(Field::Time)
                .and_then(|_| self.stamp(cells, Field::Time))?,
            false => Stamp::of_line(row.line),
        };
        let open = self
            .open
            .remove(&row.client)
            .map(|open| &mut self.rows[open]);
        let name = &self.fs.list()[usize::from(row.f)];
        let begun = match (open, invokes) {
            (None, true) => {
                self.open.insert(row.client, self.rows.len());
                self.rows.push(row);
                return Ok(());
            }
            (Some(open), true) => {
                let line = open.line;
                return Err(format!(
                    "client {client} starts {name} while its operation of line {line} is still open"
                ));
            }
            (Some(open), false) if open.f == row.f && [NIL, open.key].contains(&row.key) => open,
            (_, false) => return Err(format!("{name} of client {client} ends but never began")),
        };
        if row.start < begun.start {
            return Err("it ends before it starts".to_owned());
        }
        begun.kind = match typed {
            Some(kind) => kind,
            None if row.error != NIL && cells.text(Field::Phase) != Some("ok") => {
                match cells.kind(Field::Phase, &self.hints)? {
                    Kind::Fail => Kind::Fail,
                    _ => Kind::Info,
                }
            }
            None => cells.kind(Field::Phase, &self.hints)?,
        };
        if begun.kind == Kind::Invoke {
            return Err("its type is that of an invocation, but it completes one".to_owned());
        }
        match (begun.remarks, row.remarks) {
            (_, 0) => {}
            (0, later) => begun.remarks = later,
            (own, later) => {
                let later = std::mem::take(&mut self.remarks[later as usize]);
                self.remarks[own as usize].join(later);
            }
        }
        let has_own = row.result != NIL || self.layout.reads_have_results;
        begun.result = if has_own { row.result } else { row.argument };
        (begun.end, begun.error) = (row.start, row.error);
        begun.node = if row.node == NIL {
            begun.node
        } else {
            row.node
        };
        Ok(())
    }

    fn function(&mut self, cells: &Cells<'_>) -> Result<u16, String> {
        let name = cells.need(Field::F)?;
        let is_table = cells.get(Field::F).is_some_and(|cell| cell.json.is_none());
        let lower = (is_table && self.fs.find(name).is_none()).then(|| name.to_lowercase());
        let name = lower.as_deref().unwrap_or(name);
        let f = self
            .fs
            .place(name)
            .ok_or("there are too many functions before it")?;
        if usize::from(f) == self.forms.len() {
            let function = Function::named(name).or_else(|| match names::of_function(name) {
                Hint::Means([meaning, ..]) => Function::named(meaning),
                _ => None,
            });
            self.forms.push(Form {
                is_bare: function.is_some_and(|function| !function.has_argument),
                counts: function
                    .is_some_and(|one| matches!(one.role, Role::Increment | Role::Decrement)),
                compares: function.is_some_and(|one| one.role == Role::Cas),
            });
        }
        Ok(f)
    }

    /// A completion need not repeat the function.
    fn open_function(&mut self, client: &str) -> Result<u16, String> {
        let open = self.open.get(&self.values.text(client));
        let f = open.map(|open| self.rows[*open].f);
        f.ok_or_else(|| format!("an operation of client {client} ends but never began"))
    }

    fn key(&mut self, all: &[Cell<'_>], cells: &Cells<'_>) -> u32 {
        if self.key.is_empty() {
            return self.key_part(cells.get(Field::Key));
        }
        let parts = Vec::from_iter((0..self.key.len()).map(|at| {
            let cell = all
                .iter()
                .find(|cell| cell.name == self.key[at] && cell.text().is_some());
            self.key_part(cell.copied())
        }));
        match parts.iter().all(|part| *part == NIL) {
            true => NIL,
            false => self.values.list(&parts),
        }
    }

    fn key_part(&mut self, cell: Option<Cell<'_>>) -> u32 {
        match cell {
            None => NIL,
            Some(Cell {
                json: Some(value), ..
            }) => self.values.intern(value),
            // The keys 1.1 and 1.10 differ.
            Some(Cell { source, .. }) => {
                let number = crate::history::mixed::number(source);
                self.values
                    .intern(number.map_or(ValueRef::Str(source), ValueRef::Int))
            }
        }
    }

    fn value(&mut self, cells: &Cells<'_>, field: Field) -> Result<u32, String> {
        match cells.get(field) {
            None => Ok(NIL),
            Some(Cell {
                json: Some(value), ..
            }) => Ok(self.values.intern(value)),
            Some(Cell { source, .. }) => table::value(source, &mut self.values),
        }
    }

    fn stamp(&mut self, cells: &Cells<'_>, field: Field) -> Result<Stamp, String> {
        let Some(cell @ Cell { name, source, .. }) = cells.get(field) else {
            return Ok(Stamp::NEVER);
        };
        let (stamp, notation) = cell.text().and_then(Stamp::parse).ok_or_else(|| {
            format!(
                "{name} {} is no number of seconds, and no time like 2026-03-01T10:00:01.25Z",
                shown(source)
            )
        })?;
        if *self.notation.get_or_insert(notation) != notation {
            let reason = "its times are written unlike those of other lines; use one notation, and a \
                          time zone for all or for none";
            return Err(reason.to_owned());
        }
        Ok(stamp)
    }

    /// What the events cannot carry.
    pub(super) fn warnings(&mut self) -> Result<Vec<Warning>, ReadError> {
        self.ignored
            .retain(|name, _| !self.spare.is_used(name) && !self.conditions.is_used(name));
        let faults = self
            .remark
            .map(|line| Warning::new(line, "records that are no operations of clients, such as phases and faults, are left out"));
        let Some(&line) = self.ignored.values().min() else {
            return Ok(Vec::from_iter(faults));
        };
        let names = Vec::from_iter(self.ignored.keys().map(|name| format!("{name:?}"))).join(", ");
        let is_read = |row: &&Row| row.kind == Kind::Ok && self.forms[usize::from(row.f)].is_bare;
        let mut reads = self.rows.iter().filter(is_read).peekable();
        let is_other = |name: &String| names::is_circumstance(name) || names::is_scope(name);
        if !self.ignored.keys().all(is_other)
            && reads.peek().is_some()
            && reads.all(|read| read.result == NIL)
        {
            let reason = format!(
                "no read has a result, and there are unknown fields ({names}); say which has it with \
                 --field NAME=result, or remove them"
            );
            return Err(ReadError::Line { line, reason });
        }
        let unknown = Warning::new(line, format!("unknown fields are ignored: {names}"));
        Ok(faults.into_iter().chain([unknown]).collect())
    }
}
