//! The events of the operations, in the order of time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::super::layout::Field;
use super::super::times::{self, Notation, Stamp};
use super::super::wrong;
use super::{Records, Row};
use crate::history::dictionary::{Interned, NIL};
use crate::history::event::Tape;
use crate::history::formats::conditions::Conditions;
use crate::history::{Event, Inferred, Kind, Nanos, Process, ReadError, Sink, Unit};

impl Records {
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
    pub(in super::super) fn hand_on(
        &mut self,
        sink: &mut impl Sink,
    ) -> Result<Inferred, ReadError> {
        let mut inferred = Inferred {
            said: std::mem::take(&mut self.layout.said),
            key_fields: self.layout.key(),
            ..Inferred::default()
        };
        self.spare.offer_outcomes(&mut inferred);
        if self.layout.may_have_key {
            self.spare.offer_keys(self.hints.is_part, &mut inferred);
        }
        self.offer_counts(&mut inferred);
        inferred.said.extend(self.conditions.said());
        let mut conditions = std::mem::take(&mut self.conditions);
        self.values.forget_index();
        let is_sorted = self.rows.is_sorted_by_key(|row| row.start)
            || self.rows.is_sorted_by_key(|row| row.end);
        let turns = self.rows.chunk_by(|a, b| a.client == b.client).count();
        // The last is the first, so that memory is given back while the sink fills.
        self.rows
            .sort_unstable_by_key(|row| Reverse((row.start, row.end, row.line)));
        let Some(first) = self.rows.last().map(|row| row.start) else {
            return Ok(inferred);
        };
        let unit = self.unit(self.hints.unit, first, &mut inferred);
        inferred.origin = first.nanos(unit);
        inferred.unit = (self.notation == Some(Notation::Number)).then_some(unit);
        let (mut rows, mut clients) = (std::mem::take(&mut self.rows), FxHashMap::default());
        let mut next = self.number_clients(&rows, &mut clients);
        let names = clients.keys().filter_map(|client| self.text(*client));
        inferred.clients = names.map(str::to_owned).collect();
        inferred.is_unordered = !is_sorted || turns == clients.len();
        let mut ends: BTreeMap<(Nanos, usize), (Row, u32)> = BTreeMap::new();
        let mut tape = Tape::default();
        let mut emit = |row: &Row, kind: Kind, time: Nanos, process: u32| {
            self.emit(row, kind, time, process, (&mut tape, &mut conditions), sink);
        };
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
                emit(&row, row.kind, time, process);
            }
            let (process, before) = clients.get_mut(&row.client).expect("all are numbered");
            match before.replace(row) {
                Some(Row {
                    kind: Kind::Info, ..
                }) => (*process, next) = (next, next + 1),
                Some(before) if before.end > row.start => return Err(self.overlap(&before, &row)),
                _ => {}
            }
            emit(&row, Kind::Invoke, start, *process);
            match row.end.since(first, unit) {
                Some(end) => _ = ends.insert((end, place), (row, *process)),
                None if row.kind == Kind::Info => {}
                None => return Err(far()),
            }
        }
        for ((time, _), (row, process)) in ends {
            emit(&row, row.kind, time, process);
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
        (tape, conditions): (&mut Tape<'r>, &mut Conditions),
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
        let argument = (kind == Kind::Ok && !conditions.is_idle())
            .then(|| self.values.unfold(row.argument, tape));
        let event = Event {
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
        };
        conditions.pass(
            &event,
            argument.map(|one| tape.view(one)),
            &self.remarks[row.remarks as usize],
            sink,
        );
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
    fn number_clients(
        &self,
        rows: &[Row],
        clients: &mut FxHashMap<u32, (u32, Option<Row>)>,
    ) -> u32 {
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
