//! The operations of all records, as numbers, and their events in the order of time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::layout::{Field, Layout, misspelled, status};
use super::times::{self, Notation, Stamp};
use super::{Cell, table, wrong};
use crate::calls::functions::Function;
use crate::calls::operations::Role;
use crate::calls::reading::names::{self, Hint};
use crate::hash::Table;
use crate::history::columns::Names;
use crate::history::dictionary::{Dictionary, FALSE, Interned, NIL};
use crate::history::event::Tape;
use crate::history::formats::hints::{Denials, Hints, Inferred, Spare, Unit};
use crate::history::{COUNTED, Event, Kind, Nanos, Process, ReadError, Sink, ValueRef, Warning};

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

fn is_false(text: &str) -> bool {
    text.eq_ignore_ascii_case("false")
}

pub(super) struct Records {
    layout: Layout,
    rows: Vec<Row>,
    values: Dictionary,
    fs: Names,
    forms: Vec<Form>,
    notation: Option<Notation>,
    /// By client: the row of its invocation, if records are events.
    open: Table<u32, usize>,
    /// Unknown fields, each with the first line that has it.
    ignored: BTreeMap<String, usize>,
    spare: Spare,
    denials: Denials,
    /// The first line of the nemesis.
    nemesis: Option<usize>,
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

    fn kind(&self, field: Field) -> Result<Kind, String> {
        let word = self.need(field)?;
        status(word).ok_or_else(|| format!("type {word:?} is none of ok, fail and info"))
    }
}

impl Records {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            rows: Vec::new(),
            values: Dictionary::default(),
            fs: Names::default(),
            forms: Vec::new(),
            notation: None,
            open: Table::default(),
            ignored: BTreeMap::new(),
            spare: Spare::default(),
            denials: Denials::default(),
            nemesis: None,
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
                if cells.0[field as usize].replace(*cell).is_some() {
                    return Err(format!("the field {} appears twice", cell.name));
                }
            }
        }
        let invokes = !is_event || cells.kind(Field::Phase)? == Kind::Invoke;
        if cells.0.iter().flatten().count() < all.len() {
            self.note_unknown(all, &cells, line, invokes)?;
        }
        let client = cells.need(Field::Client)?;
        if client.trim_start_matches(':') == "nemesis" {
            self.nemesis.get_or_insert(line);
            return Ok(());
        }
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
            key: self.key(&cells),
            argument: self.value(&cells, Field::Value)?,
            result: self.value(&cells, Field::Result)?,
            node,
            error,
            kind: Kind::Info,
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
        let is_refused = cells.text(Field::Success).is_some_and(is_false);
        if is_refused && !self.forms[usize::from(row.f)].is_bare {
            row.result = FALSE;
        }
        if is_event {
            return self.event(row, &cells, invokes);
        }
        cells.need(Field::Start)?;
        row.start = self.stamp(&cells, Field::Start)?;
        let is_endless = cells.text(Field::End).is_some_and(Stamp::is_never);
        let is_blank = |end: &str| !end.contains(|c: char| c.is_ascii_digit());
        let is_unknown = || cells.text(Field::Type).and_then(status) == Some(Kind::Info);
        let is_endless = is_endless || cells.text(Field::End).is_some_and(is_blank) && is_unknown();
        if !is_endless {
            row.end = self.stamp(&cells, Field::End)?;
        }
        row.kind = match self.layout.has(Field::Type) {
            true => cells.kind(Field::Type)?,
            false if error == NIL && row.end != Stamp::NEVER => Kind::Ok,
            false => Kind::Info,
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

    /// In an event, a count that equals the increment would look like Jepsen's echo of the argument.
    fn mark_count(&mut self, row: &mut Row) {
        if self.forms[usize::from(row.f)].counts
            && row.result == row.argument
            && row.kind == Kind::Ok
        {
            row.error = self.values.text(COUNTED);
        }
    }

    fn note_unknown(
        &mut self,
        all: &[Cell<'_>],
        known: &Cells<'_>,
        line: usize,
        invokes: bool,
    ) -> Result<(), String> {
        for (position, cell) in all.iter().enumerate() {
            let (None, Some(text)) = (self.layout.field(position, cell.name), cell.text()) else {
                continue;
            };
            if !self.ignored.contains_key(cell.name) && self.ignored.len() < 10 {
                misspelled(cell.name, |field| known.0[field as usize].is_none())?;
                self.ignored.insert(cell.name.to_owned(), line);
            }
            if let Some(f) = known.text(Field::F).filter(|_| is_false(text)) {
                self.denials.note(cell.name, f);
            }
            if invokes && cell.json.is_none_or(ValueRef::is_scalar) {
                self.spare.note(cell.name, text);
            }
        }
        Ok(())
    }

    fn event(&mut self, mut row: Row, cells: &Cells<'_>, invokes: bool) -> Result<(), String> {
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
        let (name, client) = (
            &self.fs.list()[usize::from(row.f)],
            cells.need(Field::Client)?,
        );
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
        begun.kind = match cells.get(Field::Type) {
            Some(_) => cells.kind(Field::Type)?,
            None if row.error != NIL && cells.text(Field::Phase) != Some("ok") => {
                match cells.kind(Field::Phase)? {
                    Kind::Fail => Kind::Fail,
                    _ => Kind::Info,
                }
            }
            None => cells.kind(Field::Phase)?,
        };
        if begun.kind == Kind::Invoke {
            return Err("its type is that of an invocation, but it completes one".to_owned());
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

    fn key(&mut self, cells: &Cells<'_>) -> u32 {
        match cells.get(Field::Key) {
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
                "{name} {source} is no number of seconds, and no time like 2026-03-01T10:00:01.25Z"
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
    pub(super) fn warnings(&self) -> Result<Vec<Warning>, ReadError> {
        let faults = self
            .nemesis
            .map(|line| Warning::new(line, "the records of the nemesis are left out"));
        let Some(&line) = self.ignored.values().min() else {
            return Ok(Vec::from_iter(faults));
        };
        let names = Vec::from_iter(self.ignored.keys().map(|name| format!("{name:?}"))).join(", ");
        let is_read = |row: &&Row| row.kind == Kind::Ok && self.forms[usize::from(row.f)].is_bare;
        let mut reads = self.rows.iter().filter(is_read).peekable();
        if reads.peek().is_some() && reads.all(|read| read.result == NIL) {
            let reason = format!(
                "no read has a result, and there are unknown fields ({names}); say which has it with \
                 --field NAME=result, or remove them"
            );
            return Err(ReadError::Line { line, reason });
        }
        let unknown = Warning::new(line, format!("unknown fields are ignored: {names}"));
        Ok(faults.into_iter().chain([unknown]).collect())
    }

    fn is_timed(&self) -> bool {
        !self.layout.has(Field::Phase) || self.layout.has(Field::Time)
    }

    /// Decides the unit of time; the rows are sorted.
    fn unit(&self, given: Option<Unit>, first: Stamp, inferred: &mut Inferred) -> Unit {
        if self.notation != Some(Notation::Number) {
            return Unit::Seconds;
        }
        if let Some(unit) = given.or(self.layout.unit) {
            return unit;
        }
        let some = self.rows.iter().step_by(self.rows.len() / 1_000 + 1);
        let some = some.filter(|row| row.kind != Kind::Info);
        let units = times::units(
            first,
            &some.map(|row| (row.start, row.end)).collect::<Vec<_>>(),
        );
        let unit = units[0];
        inferred
            .said
            .extend((unit != Unit::Seconds).then(|| unit.said()));
        if units.len() > 1 {
            inferred.units = units;
        }
        unit
    }

    /// Hands on the starts and ends of all operations in the order of their times.
    pub(super) fn hand_on(
        &mut self,
        unit: Option<Unit>,
        sink: &mut impl Sink,
    ) -> Result<Inferred, ReadError> {
        let mut inferred = Inferred {
            said: std::mem::take(&mut self.layout.said),
            successes: self.denials.successes(),
            ..Inferred::default()
        };
        if self.layout.may_have_key && !self.layout.has(Field::Key) {
            self.spare.offer_keys(&mut inferred);
        }
        self.values.forget_index();
        // The last is the first, so that memory is given back while the sink fills.
        self.rows
            .sort_unstable_by_key(|row| Reverse((row.start, row.end, row.line)));
        let Some(first) = self.rows.last().map(|row| row.start) else {
            return Ok(inferred);
        };
        let unit = self.unit(unit, first, &mut inferred);
        let (mut rows, mut clients) = (std::mem::take(&mut self.rows), Table::default());
        let mut next = self.number_clients(&rows, &mut clients);
        let mut ends: BTreeMap<(Nanos, usize), (Row, u32)> = BTreeMap::new();
        let mut tape = Tape::default();
        for place in 0.. {
            let Some(row) = rows.pop() else { break };
            if place % (1 << 16) == 0 {
                rows.shrink_to_fit();
            }
            let far = || {
                let reason = "its times are far from those of other lines; they must be numbers of seconds, or all in one other unit";
                wrong(row.line as usize, reason)
            };
            let start = row.start.since(first, unit).ok_or_else(far)?;
            // At equal times the operations of one client keep their order.
            while let Some(end) = ends.first_entry().filter(|end| end.key().0 <= start) {
                let ((time, _), (row, process)) = end.remove_entry();
                self.emit(&row, row.kind, time, process, &mut tape, sink);
            }
            let (process, before) = clients.get_mut(&row.client).expect("all are numbered");
            match before.replace(row) {
                Some(Row {
                    kind: Kind::Info, ..
                }) => (*process, next) = (next, next + 1),
                Some(before) if before.end > row.start => return Err(self.overlap(&before, &row)),
                _ => {}
            }
            self.emit(&row, Kind::Invoke, start, *process, &mut tape, sink);
            match row.end.since(first, unit) {
                Some(end) => _ = ends.insert((end, place), (row, *process)),
                None if row.kind == Kind::Info => {}
                None => return Err(far()),
            }
        }
        for ((time, _), (row, process)) in ends {
            self.emit(&row, row.kind, time, process, &mut tape, sink);
        }
        Ok(inferred)
    }

    fn text(&self, number: u32) -> Option<&str> {
        match self.values.get(number) {
            Interned::Str(text) => Some(text),
            _ => None,
        }
    }

    fn emit<'r>(
        &'r self,
        row: &Row,
        kind: Kind,
        time: Nanos,
        process: u32,
        tape: &mut Tape<'r>,
        sink: &mut impl Sink,
    ) {
        tape.clear();
        let key = (row.key != NIL).then(|| self.values.unfold(row.key, tape));
        let value = self.values.unfold(
            if kind == Kind::Ok {
                row.result
            } else {
                row.argument
            },
            tape,
        );
        sink.event(&Event {
            line: row.line as usize,
            index: None,
            time: self.is_timed().then_some(time),
            process: Process::Client(process),
            kind,
            f: &self.fs.list()[usize::from(row.f)],
            key: key.map(|key| tape.view(key)),
            value: tape.view(value),
            node: self.text(row.node),
            error: self.text(row.error).filter(|_| kind != Kind::Invoke),
        });
    }

    fn overlap(&self, before: &Row, row: &Row) -> ReadError {
        let [earlier, f] = [before, row].map(|row| &self.fs.list()[usize::from(row.f)]);
        let reason = format!(
            "client {} starts {f} while its {earlier} of line {} is still open; give clients that \
             run at the same time names of their own",
            self.text(row.client).unwrap_or_default(),
            before.line
        );
        wrong(row.line as usize, &reason)
    }

    /// Gives each client the number in which its name ends, if those all differ. Returns the first
    /// number that is free: after an unknown outcome, a client goes on as a new process.
    fn number_clients(&self, rows: &[Row], clients: &mut Table<u32, (u32, Option<Row>)>) -> u32 {
        let all: BTreeSet<u32> = rows.iter().fold(BTreeSet::new(), |mut all, row| {
            all.insert(row.client);
            all
        });
        let named: BTreeMap<&str, u32> = all
            .iter()
            .filter_map(|id| Some((self.text(*id)?, *id)))
            .collect();
        let own = named.keys().map(|name| {
            let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit());
            digits.parse().ok().filter(|number| *number < 1 << 31)
        });
        let differ = |own: &Vec<u32>| own.iter().collect::<BTreeSet<_>>().len() == named.len();
        let own = own.collect::<Option<Vec<u32>>>().filter(differ);
        let numbers = own.unwrap_or_else(|| (0..).take(named.len()).collect());
        clients.extend(
            named
                .values()
                .zip(&numbers)
                .map(|(id, number)| (*id, (*number, None))),
        );
        numbers.iter().max().map_or(0, |most| most + 1)
    }
}
