//! What each field of the records is. A flag decides, then a name that its contents bear out, then the
//! contents alone.

use std::collections::{BTreeMap, BTreeSet};

use super::Cell;
use super::status::{is_status, of_code, status};
use super::times::{self, Stamp};
use crate::calls::reading::names::{self, Hint};
use crate::calls::reading::{FIRST, NO_KEY};
use crate::history::Kind;
use crate::history::formats::hints::{Hints, Unit};

/// In the order of [`Hints::FIELDS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    Client,
    F,
    Key,
    Value,
    Result,
    Start,
    End,
    Time,
    Type,
    Node,
    Error,
    /// False if the operation did nothing.
    Success,
    Unused,
    /// The two values of a compare-and-set, if they have fields of their own.
    Expected,
    New,
    /// In place of the end.
    Duration,
    /// Whether an event is an invocation. It may give the outcome too.
    Phase,
}

/// Each field and its names, the best first. Fields take their columns in this order.
const NAMES: [(Field, &str); 13] = [
    (Field::Phase, "type event phase kind status eventtype"),
    (
        Field::Type,
        "type status outcome state success ok result code statuscode httpstatus httpcode",
    ),
    (
        Field::Start,
        "start begin started call invoke invoked invocation request",
    ),
    (
        Field::End,
        "end finish finished ended stop complete completed completion return response",
    ),
    (Field::Duration, "duration latency elapsed took dur rtt"),
    (Field::Time, "time timestamp ts t at"),
    (
        Field::Client,
        "client process thread session worker proc pid tid actor",
    ),
    (
        Field::F,
        "f op operation function action method command cmd fn type call kind",
    ),
    (Field::Key, "key"),
    (Field::Value, "value input argument arg args val"),
    (
        Field::Result,
        "result output response return ret returned reply",
    ),
    (Field::Node, "node"),
    (Field::Error, "error err"),
];

const UNITS: [(Unit, &str); 4] = [
    (Unit::Milliseconds, "ms millis"),
    (Unit::Microseconds, "us micros"),
    (Unit::Nanoseconds, "ns nanos"),
    (Unit::Seconds, "seconds secs sec s"),
];

/// The rank of a name among those of a field, whatever its letter case and punctuation; and the unit in
/// which it ends.
fn rank(name: &str, field: Field) -> Option<(usize, Option<Unit>)> {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    let letters = letters.collect::<String>().to_ascii_lowercase();
    let (_, all) = NAMES.iter().find(|(of, _)| *of == field)?;
    let found = all.split(' ').enumerate().find_map(|(rank, own)| {
        let rest = letters.strip_prefix(own)?;
        match field {
            _ if rest.is_empty() => Some((2 * rank, None)),
            Field::Client | Field::F => {
                matches!(rest, "id" | "name" | "type").then_some((2 * rank + 1, None))
            }
            Field::Start | Field::End | Field::Time | Field::Duration if own.len() > 1 => {
                let mut words = ["timestamp", "time", "ts", "at"].into_iter();
                let rest = words
                    .find_map(|word| rest.strip_prefix(word))
                    .unwrap_or(rest);
                let unit = UNITS
                    .iter()
                    .find(|(_, words)| words.split(' ').any(|word| word == rest));
                (rest.is_empty() || unit.is_some()).then_some((2 * rank + 1, unit.map(|one| one.0)))
            }
            _ => None,
        }
    });
    found.or_else(|| (field == Field::Key && names::is_key(name)).then_some((1, None)))
}

pub(super) fn may_be(name: &str, field: Field) -> bool {
    rank(name, field).is_some()
}

pub(in crate::history::formats) fn may_be_result(name: &str) -> bool {
    may_be(name, Field::Result)
}

pub(super) fn is_field(name: &str) -> bool {
    NAMES.iter().any(|(field, _)| may_be(name, *field))
}

/// Refuses an unknown name that is close to that of a missing field.
pub(super) fn misspelled(name: &str, is_missing: impl Fn(Field) -> bool) -> Result<(), String> {
    let fields = [
        (Field::Key, "key"),
        (Field::Value, "value"),
        (Field::Result, "result"),
    ];
    let is_meant = |(field, own): &(Field, &str)| {
        is_missing(*field) && strsim::osa_distance(own, name) <= (own.len() / 2).min(2)
    };
    match fields.into_iter().find(is_meant) {
        Some((_, meant)) if name != meant => Err(format!(
            "the field {name:?} is not known: rename it to {meant}, or remove it"
        )),
        _ => Ok(()),
    }
}

/// The first records, by field.
#[derive(Default)]
pub(super) struct Sample {
    pub(super) rows: usize,
    /// The line of the first.
    pub(super) line: usize,
    columns: Vec<Column>,
    /// The field in which an operation has named its client. Records without it are headers, phases or faults.
    client: Option<String>,
}

struct Column {
    name: String,
    /// By row.
    cells: BTreeMap<usize, String>,
}

impl Sample {
    /// Records with more fields have the others ignored, unless they have known names.
    const COLUMNS: usize = 64;

    pub(super) fn add(&mut self, cells: &[Cell<'_>], line: usize) {
        let mut names = cells
            .iter()
            .filter(|cell| cell.text().is_some())
            .map(|cell| cell.name);
        if let Some(client) = &self.client {
            if names.all(|name| name != client) {
                return;
            }
        } else if names.clone().any(|name| may_be(name, Field::F))
            && let Some((_, name)) = names
                .filter_map(|name| Some((rank(name, Field::Client)?.0, name)))
                .min()
        {
            (self.rows, self.columns, self.client) = (0, Vec::new(), Some(name.to_owned()));
        }
        for cell in cells {
            let known = self
                .columns
                .iter()
                .position(|column| column.name == cell.name);
            if known.is_none() && self.columns.len() >= Self::COLUMNS && !is_field(cell.name) {
                continue;
            }
            let place = known.unwrap_or_else(|| {
                let (name, cells) = (cell.name.to_owned(), BTreeMap::new());
                self.columns.push(Column { name, cells });
                self.columns.len() - 1
            });
            let text = cell.text().map(|text| text.chars().take(80).collect());
            self.columns[place]
                .cells
                .extend(text.map(|text| (self.rows, text)));
        }
        self.line = if self.rows == 0 { line } else { self.line };
        self.rows += 1;
    }
}

impl Column {
    fn distinct(&self) -> usize {
        self.cells.values().collect::<BTreeSet<_>>().len()
    }

    /// Whether more than half of its cells are so. A wrong cell is reported at its line.
    fn is_mostly(&self, is: impl Fn(&str) -> bool) -> bool {
        2 * self.cells.values().filter(|cell| is(cell)).count() > self.cells.len()
    }

    fn stamp(&self, row: usize) -> Option<Stamp> {
        let text = self.cells.get(&row).filter(|text| !Stamp::is_never(text))?;
        Some(Stamp::parse(text)?.0)
    }

    /// Whether operations with the same cell never overlap, as those of one client.
    fn is_serial(&self, phase: Option<&Self>, start: Option<&Self>, end: Option<&Self>) -> bool {
        if let Some(phase) = phase {
            let mut open = BTreeSet::new();
            return self.cells.iter().all(|(row, client)| {
                match phase.cells.get(row).and_then(|cell| status(cell)) {
                    Some(Kind::Invoke) => open.insert(client),
                    _ => open.remove(client),
                }
            });
        }
        let times = self
            .cells
            .iter()
            .filter_map(|(row, client)| Some((client, start?.stamp(*row)?, end?.stamp(*row)?)));
        let times = Vec::from_iter(times.collect::<BTreeSet<_>>());
        let overlaps = times
            .windows(2)
            .filter(|pair| pair[0].0 == pair[1].0 && pair[0].2 > pair[1].1);
        !times.is_empty() && overlaps.count() == 0
    }

    fn is_flag(&self) -> bool {
        self.is_mostly(|cell| names::is_one_of("true false yes no 0 1", cell))
    }

    /// Whether what it has says that an operation did not succeed. A `timeout` may be a setting instead.
    fn is_failure(&self) -> bool {
        names::is_failure(&self.name) && (self.is_flag() || names::is_status(&self.name))
    }

    /// Whether its contents are those of this field.
    fn bears_out(&self, field: Field) -> bool {
        let is_word = |cell: &str| {
            !["true", "false"].contains(&cell) && cell.starts_with(|c: char| !c.is_ascii_digit())
        };
        match field {
            Field::Phase => {
                self.is_mostly(is_status)
                    && self
                        .cells
                        .values()
                        .any(|cell| status(cell) == Some(Kind::Invoke))
            }
            // A result may be true, or "OK" beside the values of reads.
            Field::Type if may_be(&self.name, Field::Result) => {
                !self.cells.is_empty()
                    && self
                        .cells
                        .values()
                        .all(|cell| (is_status(cell) || of_code(cell).is_some()) && is_word(cell))
                    && self.cells.values().any(|cell| is_status(cell))
            }
            Field::Type => self.is_mostly(|cell| is_status(cell) || of_code(cell).is_some()),
            Field::Duration => self.is_mostly(|cell| times::duration(cell).is_some()),
            Field::Start | Field::End | Field::Time => {
                self.is_mostly(|cell| Stamp::is_never(cell) || Stamp::parse(cell).is_some())
            }
            Field::F => self.is_mostly(|cell| !is_status(cell) && Stamp::parse(cell).is_none()),
            _ => true,
        }
    }
}

#[derive(Default)]
pub(super) struct Layout {
    /// Every name that was seen.
    pub(super) columns: Vec<(String, Option<Field>)>,
    /// How many of them the sample has.
    sampled: usize,
    /// Whether the value of a read is its argument, as reads have results of their own.
    pub(super) reads_have_results: bool,
    /// The unit that a name ends in.
    pub(super) unit: Option<Unit>,
    /// That of the duration.
    pub(super) duration_unit: Option<Unit>,
    /// Names that are another field for one function, with that function.
    pub(super) scoped: Vec<(String, Field, String)>,
    pub(super) may_have_key: bool,
    pub(super) said: Vec<(String, &'static str)>,
}

impl Layout {
    pub(super) fn of(sample: &Sample, hints: &Hints) -> Result<Self, String> {
        let mut layout = Self {
            columns: sample
                .columns
                .iter()
                .map(|one| (one.name.clone(), None))
                .collect(),
            sampled: sample.columns.len(),
            may_have_key: hints.key.is_none(),
            ..Self::default()
        };
        if sample.rows == 0 {
            return Ok(layout);
        }
        layout.by_flags(sample, hints)?;
        layout.by_names(sample);
        for (name, field) in &mut layout.columns {
            if layout.scoped.iter().any(|one| one.0 == *name) {
                field.get_or_insert(Field::Unused);
            }
        }
        if hints.scoped().all(|one| one.1 != "result") {
            layout.status_in_result(sample);
        }
        layout.by_contents(sample, hints.is_part)?;
        if let Some(place) = layout.place(Field::Duration) {
            let has_own = sample.columns[place].is_mostly(|cell| cell.ends_with('s'));
            let unit = match layout.duration_unit {
                _ if has_own => String::new(),
                Some(unit) => format!(" in {unit}"),
                None => " in the unit of the start".to_owned(),
            };
            layout.said.push((
                format!("{} as duration{unit}", layout.columns[place].0),
                "--field",
            ));
            let starts = layout
                .place(Field::Start)
                .map(|start| &sample.columns[start]);
            if has_own || layout.duration_unit.is_some() {
                let first = starts.and_then(|starts| starts.stamp(0));
                layout.unit = layout.unit.or(first.and_then(Stamp::epoch));
            }
        }
        layout.reads_have_results = !layout.cells(sample, Field::Result, true).is_empty();
        Ok(layout)
    }

    /// The different cells that the reads have in a field, or that the other operations have.
    fn cells<'s>(&self, sample: &'s Sample, field: Field, of_reads: bool) -> BTreeSet<&'s String> {
        let column = |field| Some(&sample.columns[self.place(field)?].cells);
        let reads = |row: &usize| column(Field::F)?.get(row).map(|f| names::reads(f));
        let all = column(field).into_iter().flatten();
        all.filter(|(row, _)| reads(row) == Some(of_reads))
            .map(|(_, cell)| cell)
            .collect()
    }

    /// If reads have what was written as their value, and other words as their result, then those are statuses.
    fn status_in_result(&mut self, sample: &Sample) {
        let written = self.cells(sample, Field::Value, false);
        let [values, results] =
            [Field::Value, Field::Result].map(|field| self.cells(sample, field, true));
        let is_word =
            |cell: &&String| cell.starts_with(char::is_alphabetic) && !written.contains(cell);
        if let Some(place) = self.place(Field::Result)
            && !values.is_disjoint(&written)
            && !results.is_empty()
            && results.iter().all(is_word)
        {
            self.take(
                place,
                if self.has(Field::Type) {
                    Field::Unused
                } else {
                    Field::Type
                },
            );
        }
    }

    /// Its column in the sample.
    fn place(&self, field: Field) -> Option<usize> {
        self.columns[..self.sampled]
            .iter()
            .position(|(_, of)| *of == Some(field))
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.columns.iter().any(|(_, of)| *of == Some(field))
    }

    /// The names of the fields of the key.
    pub(super) fn key(&self) -> Vec<String> {
        let own = self
            .columns
            .iter()
            .filter(|(_, of)| *of == Some(Field::Key));
        Vec::from_iter(BTreeSet::from_iter(own.map(|(name, _)| name.clone())))
    }

    /// The field of a cell, which most often stands at the same position in all records.
    #[inline]
    pub(super) fn field(&mut self, position: usize, name: &str) -> Option<Field> {
        let here = self
            .columns
            .get(position)
            .filter(|(other, _)| other == name);
        if let Some((_, field)) =
            here.or_else(|| self.columns.iter().find(|(other, _)| other == name))
        {
            return *field;
        }
        let late = [
            Field::Error,
            Field::Node,
            Field::Key,
            Field::Value,
            Field::Result,
            Field::End,
        ];
        let field = late
            .into_iter()
            .find(|field| self.wants(*field) && may_be(name, *field));
        if field.is_some() || self.columns.len() <= position + 2 * Sample::COLUMNS {
            self.columns.push((name.to_owned(), field));
        }
        field
    }

    fn wants(&self, field: Field) -> bool {
        let is_event = self.has(Field::Phase);
        !self.has(field)
            && match field {
                Field::Key => self.may_have_key,
                Field::Start => !is_event,
                Field::End => !is_event && !self.has(Field::Duration),
                Field::Duration => !is_event && !self.has(Field::End),
                Field::Time => is_event,
                _ => true,
            }
    }

    fn by_flags(&mut self, sample: &Sample, hints: &Hints) -> Result<(), String> {
        use Field::{Client, End, Error, F, Key, Node, Start, Time, Type, Unused, Value};
        let fields = [
            Client,
            F,
            Key,
            Value,
            Field::Result,
            Start,
            End,
            Time,
            Type,
            Node,
            Error,
            Field::Success,
            Unused,
        ];
        let place = |name: &str| sample.columns.iter().position(|column| column.name == name);
        for (name, meaning, only) in hints.scoped() {
            let Some(field) = Hints::all_fields().position(|other| other == meaning) else {
                return Err(format!("{meaning} is no field; correct it after --field"));
            };
            let field = fields.get(field).copied().unwrap_or(Field::Duration);
            // Such a field may appear only in later records, or in other files.
            let may_lack = hints.is_part
                || sample.rows == super::SAMPLE
                    && matches!(field, Error | Field::Success | Field::Result | Unused);
            if place(name).is_none() && !may_lack {
                return Err(format!(
                    "it has no field {name}; correct the name after --field"
                ));
            }
            if let Some(f) = only {
                self.scoped.push((name.to_owned(), field, f.to_owned()));
                continue;
            }
            let Some(place) = place(name) else {
                self.columns.push((name.to_owned(), Some(field)));
                continue;
            };
            if field == Field::Duration {
                let ends_in = |text: &str| {
                    UNITS
                        .iter()
                        .find(|(_, words)| names::is_one_of(words, text))
                        .map(|one| one.0)
                };
                self.duration_unit = ends_in(meaning).or(ends_in(name));
            }
            let is_phase = field == Type && sample.columns[place].bears_out(Field::Phase);
            self.columns[place].1 = Some(if is_phase { Field::Phase } else { field });
        }
        // Any other key is inside the values.
        let names = hints
            .key_fields()
            .filter(|key| ![FIRST, NO_KEY].contains(key));
        for place in names.filter_map(place) {
            self.columns[place].1 = Some(Key);
        }
        if self.has(Key) {
            self.said
                .push((format!("{} as the key", self.key().join(",")), "--key"));
        }
        Ok(())
    }

    /// The columns that are no field yet.
    fn free<'s>(&self, sample: &'s Sample) -> Vec<(usize, &'s Column)> {
        let columns = sample.columns.iter().enumerate();
        columns
            .filter(|(place, _)| self.columns[*place].1.is_none())
            .collect()
    }

    fn by_names(&mut self, sample: &Sample) {
        // A field's own name holds even if no cell is right, so that the cell is reported.
        for is_borne_out in [true, false] {
            for (field, _) in NAMES {
                let named = self.free(sample).into_iter().filter_map(|(place, column)| {
                    let (rank, unit) = rank(&column.name, field)?;
                    let fits = match is_borne_out {
                        true => column.bears_out(field),
                        false => rank < 4 && !matches!(field, Field::Phase | Field::Duration),
                    };
                    fits.then_some((rank, place, unit))
                });
                let best = named
                    .min_by_key(|(rank, ..)| *rank)
                    .filter(|_| self.wants(field));
                let unnamed = || {
                    let mut free = self.free(sample).into_iter();
                    let found = free.find(|(_, one)| one.bears_out(field) && !is_field(&one.name));
                    found.map(|(place, _)| (0, place, None))
                };
                let is_phase =
                    field == Field::Phase && self.wants(field) && !self.has(Field::Start);
                let Some((rank, place, unit)) = best.or_else(|| is_phase.then(unnamed).flatten())
                else {
                    continue;
                };
                self.columns[place].1 = Some(field);
                match field {
                    Field::Duration => self.duration_unit = unit,
                    _ => self.unit = self.unit.or(unit),
                }
                if field == Field::Key && rank > 0 {
                    let name = &self.columns[place].0;
                    self.said.push((format!("{name} as the key"), "--key"));
                }
            }
        }
    }

    /// Gives a field that is still missing the only free column that fits it.
    fn infer(&mut self, sample: &Sample, field: Field, fits: impl Fn(&Column) -> bool) {
        let mut free = self.free(sample);
        free.retain(|(_, column)| !column.cells.is_empty() && fits(column));
        if let ([(place, _)], true) = (&free[..], self.wants(field)) {
            self.take(*place, field);
        }
    }

    fn take(&mut self, place: usize, field: Field) {
        self.columns[place].1 = Some(field);
        let (name, field) = (&self.columns[place].0, Hints::FIELDS[field as usize]);
        self.said.push((format!("{name} as {field}"), "--field"));
    }

    fn by_contents(&mut self, sample: &Sample, is_part: bool) -> Result<(), String> {
        let is_full = |column: &Column| column.cells.len() == sample.rows;
        // Only the name of a flag says whether true is good.
        self.infer(sample, Field::Type, |column| {
            let mut cells = column.cells.values();
            is_full(column)
                && cells.clone().all(|cell| is_status(cell))
                && cells.any(|cell| status(cell) == Some(Kind::Ok))
                && (!column.is_flag() || names::is_success(&names::of_flag(&column.name), "write"))
        });
        if !self.has(Field::Type) && !self.has(Field::Phase) {
            self.infer(sample, Field::Error, Column::is_failure);
        }
        let is_operation = |cell: &str| matches!(names::of_function(cell), Hint::Means(_));
        self.infer(sample, Field::F, |column| {
            is_full(column) && column.is_mostly(is_operation)
        });
        self.infer_times(sample);
        let [phase, start, end] = [Field::Phase, Field::Start, Field::End]
            .map(|field| Some(&sample.columns[self.place(field)?]));
        self.infer(sample, Field::Client, |column| {
            !is_part
                && is_full(column)
                && 2 * column.distinct() <= sample.rows + 1
                && column.is_serial(phase, start, end)
        });
        self.infer_pair(sample);
        self.infer_value(sample)?;
        let needed: &[Field] = match self.has(Field::Phase) {
            true => &[Field::Client, Field::F],
            false => &[Field::Client, Field::F, Field::Start],
        };
        if let Some(field) = needed[usize::from(is_part)..]
            .iter()
            .find(|field| !self.has(**field))
        {
            let field = Hints::FIELDS[*field as usize];
            return Err(match self.free(sample).is_empty() {
                true => format!("it has no {field}"),
                false => {
                    format!("it has no {field}; say which field that is with --field NAME={field}")
                }
            });
        }
        if self.has(Field::Type) || self.has(Field::Phase) {
            return Ok(());
        }
        let mut free = self.free(sample).into_iter().map(|(_, column)| column);
        if let Some(Column { name, .. }) = free.find(|one| {
            (1..=6).contains(&one.distinct())
                && !names::is_circumstance(&one.name)
                && !names::is_scope(&one.name)
                && !names::is_presence(&one.name)
                && !names::is_header(&one.name)
                && !one.is_failure()
                && !names::is_success(&one.name, "cas")
        }) {
            return Err(format!(
                "it has no type; give --field {name}=type if {name} says that an operation succeeded, \
                 --field {name}=error if it says that one did not, and else --field {name}=none"
            ));
        }
        self.said.push((
            "operations that end without an error as ok".to_owned(),
            "--field",
        ));
        Ok(())
    }

    /// Starts and ends mostly differ, and no end is before its start. Events have one time, which rises.
    fn infer_times(&mut self, sample: &Sample) {
        let rows = 0..sample.rows;
        let is_clock =
            |column: &Column| column.bears_out(Field::Start) && 3 * column.distinct() > sample.rows;
        self.infer(sample, Field::Time, |column| {
            let stamps: Option<Vec<Stamp>> = rows.clone().map(|row| column.stamp(row)).collect();
            is_clock(column)
                && column.name != "index"
                && stamps.is_some_and(|stamps| stamps.is_sorted())
        });
        if !self.wants(Field::Start) && !self.wants(Field::End) || self.has(Field::Duration) {
            return;
        }
        let options = |field| match self.place(field) {
            Some(place) => vec![(place, &sample.columns[place])],
            None => self
                .free(sample)
                .into_iter()
                .filter(|(_, one)| is_clock(one))
                .collect(),
        };
        let is_interval = |start: &Column, end: &Column| {
            let is_later = |row| {
                start
                    .stamp(row)
                    .is_some_and(|start| end.stamp(row).is_none_or(|end| end >= start))
            };
            let (starts, ends) = (
                rows.clone().filter_map(|row| start.stamp(row)),
                rows.clone().filter_map(|row| end.stamp(row)),
            );
            rows.clone().all(is_later)
                && 2 * ends.clone().count() > sample.rows
                && (starts.max() >= ends.min() || sample.rows == 1)
        };
        let mut pairs = Vec::new();
        for (start, starts) in options(Field::Start) {
            let ends = options(Field::End).into_iter();
            pairs.extend(
                ends.filter(|(end, ends)| *end != start && is_interval(starts, ends))
                    .map(|(end, _)| (start, end)),
            );
        }
        // Other numbers may lie before or after every time, but operations are short.
        let median = |&(start, end): &(usize, usize)| {
            let [start, end] = [start, end].map(|place| &sample.columns[place]);
            let durations = rows
                .clone()
                .filter_map(|row| Some(end.stamp(row)?.scaled() - start.stamp(row)?.scaled()));
            let mut durations: Vec<i128> = durations.collect();
            durations.sort_unstable();
            durations[durations.len() / 2]
        };
        pairs.sort_by_key(median);
        let is_clear = |best: &&(usize, usize)| {
            pairs
                .get(1)
                .is_none_or(|next| median(next) > 2 * median(best))
        };
        if let Some(&(start, end)) = pairs.first().filter(is_clear) {
            for (place, field) in [(start, Field::Start), (end, Field::End)] {
                if self.wants(field) {
                    self.take(place, field);
                }
            }
        }
    }

    /// Only a compare-and-set has an expected value, and perhaps a new one.
    fn infer_pair(&mut self, sample: &Sample) {
        let Some(fs) = self.place(Field::F).map(|f| &sample.columns[f].cells) else {
            return;
        };
        let is_cas = |row: &usize| {
            fs.get(row)
                .is_some_and(|f| names::of_function(f) == Hint::Means(&["cas"]))
        };
        let mut own = self.free(sample);
        // An empty column says that all expect an absent key, unless the expected values are elsewhere.
        let values = self
            .place(Field::Value)
            .map(|value| &sample.columns[value].cells);
        let is_single = |cell: &String| {
            !cell.is_empty()
                && cell
                    .chars()
                    .all(|c| c.is_alphanumeric() || "-_.".contains(c))
        };
        let mut swaps = fs.keys().filter(|row| is_cas(row)).peekable();
        let only_creates = swaps.peek().is_some()
            && swaps.all(|row| values.is_none_or(|cells| cells.get(row).is_none_or(is_single)))
            && own
                .iter()
                .all(|(_, one)| one.cells.is_empty() || !names::is_expected(&one.name));
        own.retain(|(_, one)| {
            (!one.cells.is_empty() || only_creates && names::is_expected(&one.name))
                && one.cells.keys().all(is_cas)
                && !one.is_mostly(is_status)
        });
        let (expected, new): (Vec<_>, Vec<_>) = own
            .into_iter()
            .partition(|(_, one)| names::is_expected(&one.name));
        let [(expected, _)] = expected[..] else {
            return;
        };
        let new = new.iter().find(|(_, one)| names::is_new(&one.name));
        let new = new.map(|(place, _)| (*place, Field::New, "new"));
        for (place, field, what) in [(expected, Field::Expected, "expected")]
            .into_iter()
            .chain(new)
        {
            self.columns[place].1 = Some(field);
            let name = &self.columns[place].0;
            self.said
                .push((format!("{name} as the {what} value"), "--field"));
        }
    }

    /// Of the fields that are left, the value has gaps, or differs most.
    fn infer_value(&mut self, sample: &Sample) -> Result<(), String> {
        let mut free = self.free(sample);
        free.retain(|(_, column)| {
            !column.cells.is_empty()
                && !names::is_circumstance(&column.name)
                && !names::is_header(&column.name)
        });
        for (_, column) in &free {
            misspelled(&column.name, |field| self.wants(field))?;
        }
        if self.has(Field::Value) || self.has(Field::Result) {
            return Ok(());
        }
        let has_gaps = |column: &Column| column.cells.len() < sample.rows;
        free.sort_by_key(|(_, column)| std::cmp::Reverse((has_gaps(column), column.distinct())));
        match free[..] {
            [(place, _)] => self.take(place, Field::Value),
            [(place, value), (_, key)]
                if !self.has(Field::Key)
                    && !has_gaps(key)
                    && (has_gaps(value) || value.distinct() > key.distinct()) =>
            {
                self.take(place, Field::Value);
            }
            [] => {}
            _ => {
                return Err(
                    "it has no value; say which field that is with --field NAME=value".to_owned(),
                );
            }
        }
        Ok(())
    }
}
