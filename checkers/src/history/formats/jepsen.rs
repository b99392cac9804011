//! What Jepsen's formats have in common.
//!
//! - The nemesis is the process `:nemesis`. Fractions and symbols in its values are kept as text.
//! - An entry without a function is a transaction if its value is a list of lists. An entry without
//!   a process belongs to process 0. Both cause a warning.
//! - **Independent keys.** Jepsen writes the value `v` of key `k` as `[k v]`, which looks like the
//!   two values of a compare-and-set. The first entries decide. Keys are independent if a client
//!   reads `[k nil]`, or compares and sets `[k [old new]]` or `[k old new]`, and if every start of a
//!   client has such a pair, whose key is no list and no map. Then an end without a pair gets the key
//!   of its start. A start without a pair has no key; this is an error if another start of the same
//!   function has one.

use std::collections::BTreeMap;

use super::call_lines::may_be_result;
use super::conditions::{Conditions, Remarks};
use super::fields::{Field, Fields};
use super::hints::{Hints, Inferred, Unit};
use super::spare::{Denial, Spare};
use crate::calls::reading::{FIRST, names};
use crate::history::event::{Event, Node, Tape, ValueRef};
use crate::history::read::{ReadError, Warning};
use crate::history::{Kind, Process, Sink, Value};

/// How a file is to be understood where it does not say so itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether values of clients are pairs of a key and a value; by default the file decides.
    pub independent: Option<bool>,
}

/// Values are what they are.
pub(super) const PLAIN: Options = Options {
    independent: Some(false),
};

/// How the entries of a file are held together.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Frame {
    /// Nothing has been read yet.
    Unknown,
    /// They stand one after another.
    None,
    /// They stand in brackets that are yet to be closed by this.
    Open(u8),
    /// The brackets are closed.
    Closed,
}

/// Hands on entries as Jepsen means them.
#[derive(Default)]
pub(super) struct Conventions {
    pub(super) independent: Option<bool>,
    /// The functions that have independent keys.
    keyed: Vec<Box<str>>,
    without_f: Option<usize>,
    without_process: Option<usize>,
    /// The numbers of processes that have names.
    named: BTreeMap<Box<str>, u32>,
    has_numbered: bool,
    /// None if unknown fields are ignored, and times are nanoseconds.
    hints: Option<Hints>,
    /// The fields that were taken for the key, unless that is `key` alone.
    key: Vec<String>,
    has_invocations: bool,
    has_keys: bool,
    spare: Spare,
    conditions: Conditions,
    /// Those of the entry at hand.
    remarks: Remarks,

    /// The unknown field that was taken for a result.
    result: Option<String>,
}

impl Conventions {
    /// Whether keys are independent, once events of numbered clients need nothing else from here.
    pub(super) fn settled(&self) -> Option<bool> {
        self.independent
            .filter(|_| self.has_numbered && self.unit().is_none() && self.conditions.is_idle())
    }

    pub(super) fn new(options: Options) -> Self {
        Self {
            independent: options.independent,
            ..Self::default()
        }
    }

    /// The unit of times, unless they are nanoseconds.
    fn unit(&self) -> Option<Unit> {
        self.hints
            .as_ref()?
            .unit
            .filter(|unit| *unit != Unit::Nanoseconds)
    }

    pub(super) fn inferred(&self) -> Inferred {
        let key = (!self.key.is_empty())
            .then(|| (format!("{} as the key", self.key.join(",")), "--key"))
            .into_iter();
        let result = self.result.iter();
        let result = result.map(|name| (format!("{name} as result"), "--field"));
        let mut inferred = Inferred {
            said: key
                .chain(result)
                .chain(self.conditions.said())
                .chain(self.unit().map(Unit::said))
                .collect(),
            key_fields: self.key.clone(),
            clients: self.named.keys().map(ToString::to_string).collect(),
            unit: self.hints.as_ref().and_then(|hints| hints.unit),
            ..Inferred::default()
        };
        if self.has_keys && self.key.is_empty() {
            let own = if self.keyed.is_empty() { "key" } else { FIRST };
            inferred.key_fields.push(own.to_owned());
        }
        self.spare.offer_outcomes(&mut inferred);
        if let Some(hints) = self.hints.as_ref().filter(|hints| hints.key.is_none()) {
            self.spare.offer_keys(hints.is_part, &mut inferred);
        }
        inferred
    }

    /// Takes a write's condition out of the unknown fields.
    fn find_condition<'a>(&mut self, fields: &mut Fields<'a>, tape: &Tape<'a>) {
        let Some(hints) = &self.hints else { return };
        let f = fields.f.map_or("", |f| text(f, "", tape));
        fields.others.retain(|&(name, node, source)| {
            hints.names(name)
                || !self.conditions.note(
                    &mut self.remarks,
                    f,
                    name,
                    text(node, source, tape),
                    Some(tape.view(node)),
                )
        });
    }

    /// Looks for the key among the unknown fields of a client's entry.
    fn find_key<'a>(&mut self, fields: &mut Fields<'a>, tape: &mut Tape<'a>) {
        let Some(hints) = self.hints.as_ref().filter(|_| !fields.others.is_empty()) else {
            return;
        };
        let given = hints
            .key_fields()
            .filter_map(|name| Some((name, field(fields, name, tape)?)));
        let given = Vec::from_iter(given.filter(|(_, node)| tape.view(*node).is_scalar()));
        if given.len() > self.key.len() {
            self.key = given.iter().map(|one| one.0.to_owned()).collect();
        }
        if let [(_, node)] = given[..] {
            fields.key = Some(node);
        } else if !given.is_empty() {
            let start = tape.open();
            for (_, node) in &given {
                let slot = tape.slot();
                tape.put(slot, *node);
            }
            fields.key = Some(tape.list(start, given.len()));
        }
        let is_free = hints.key_fields().next().is_none() && self.independent != Some(true);
        let f = fields.f.map_or("", |f| text(f, "", tape));
        for &(name, node, source) in &fields.others {
            if !matches!(node, Node::Int(_) | Node::Str(_) | Node::Scratch { .. })
                || hints.scoped().any(|one| one.0 == name)
            {
                continue;
            }
            let is_key = || {
                self.key
                    .first()
                    .map_or_else(|| names::is_key(name), |key| key == name)
            };
            if is_free && fields.key.is_none() && is_key() {
                self.key
                    .extend(self.key.is_empty().then(|| name.to_owned()));
                fields.key = Some(node);
            } else if fields.kind == Some(Kind::Invoke) || !self.has_invocations {
                self.spare.invoked(name, text(node, source, tape), f);
            }
        }
    }

    /// Looks for the result and the outcome among the unknown fields of a completion.
    fn find_result<'a>(&mut self, fields: &mut Fields<'a>, tape: &Tape<'a>) {
        let Some(hints) = self
            .hints
            .as_ref()
            .filter(|_| fields.kind == Some(Kind::Ok))
        else {
            return;
        };
        let (f, mut denial) = (fields.f.map_or("", |f| text(f, "", tape)), None);
        for &(name, node, source) in &fields.others {
            if hints.scoped().any(|one| one.0 == name) {
                continue;
            }
            let may_be = matches!(fields.value, Node::Nil) && !matches!(node, Node::Bool(_));
            if may_be && may_be_result(name) && names::reads(f) {
                fields.value = node;
                self.result.get_or_insert_with(|| name.to_owned());
            } else {
                denial =
                    denial.or(self
                        .spare
                        .acknowledged(name, text(node, source, tape), f, false));
            }
        }
        for (name, meaning, _) in hints
            .scoped()
            .filter(|one| one.2.is_none_or(|only| only == f))
        {
            match (meaning, field(fields, name, tape)) {
                ("result", Some(node)) => fields.value = node,
                ("success", Some(node)) => {
                    let source = Value::from(tape.view(node)).to_string();
                    denial = denial.or(self.spare.acknowledged(
                        name,
                        text(node, &source, tape),
                        f,
                        true,
                    ));
                }
                _ => {}
            }
        }
        match denial {
            Some(Denial::Refused) => fields.value = Node::Bool(false),
            Some(Denial::Absent) => fields.value = Node::Nil,
            Some(Denial::Unknown) => fields.kind = Some(Kind::Info),
            None => {}
        }
    }

    /// Hands on an entry.
    #[inline]
    pub(super) fn hand_on<'a>(
        &mut self,
        fields: &mut Fields<'a>,
        tape: &mut Tape<'a>,
        sink: &mut impl Sink,
    ) -> Result<(), String> {
        if fields.process != Some(Process::Nemesis) {
            self.find_condition(fields, tape);
            self.find_result(fields, tape);
            fields.value = tape.with_fractions(fields.value);
            self.find_key(fields, tape);
        }
        if let Some(name) = fields.name {
            let next = crate::by_key::narrow(self.named.len());
            fields.process = Some(Process::Client(
                *self.named.entry(name.into()).or_insert(next),
            ));
        }
        if fields.process.is_none() {
            self.without_process.get_or_insert(fields.line);
            fields.process = Some(Process::Client(0));
        }
        if fields.f.is_none() && is_transaction(tape.view(fields.value)) {
            self.without_f.get_or_insert(fields.line);
            let f = Node::Str("txn");
            fields.set(Field::F, f, || "txn", tape)?;
        }
        self.give(fields.event(tape)?, fields.name.is_some(), sink)
    }

    /// Hands on an entry that lacks nothing.
    #[inline]
    pub(super) fn give(
        &mut self,
        mut event: Event<'_>,
        is_named: bool,
        sink: &mut impl Sink,
    ) -> Result<(), String> {
        self.has_numbered |= !is_named && event.process != Process::Nemesis;
        if self.has_numbered
            && let Some(name) = self.named.keys().next()
        {
            return Err(format!(
                "process {name:?} has a name, and others have numbers; give all clients names, or all numbers"
            ));
        }
        if self.independent == Some(true)
            && event.process != Process::Nemesis
            && event.key.is_none()
        {
            self.split(&mut event)?;
        }
        self.has_keys |= event.key.is_some();
        self.has_invocations |= event.kind == Kind::Invoke;
        if let Some(unit) = self.unit() {
            event.time = event.time.map(|time| time.saturating_mul(unit.nanos()));
        }
        if event.kind != Kind::Invoke
            && self.remarks.has_condition()
            && self.has_invocations
            && !self.conditions.is_open(event.process)
        {
            self.remarks.drop_late_condition()?;
        }
        self.conditions.pass(&event, None, &self.remarks, sink);
        if !self.remarks.is_empty() {
            self.remarks = Remarks::default();
        }
        Ok(())
    }

    /// Takes the value of an entry apart into its key and its value.
    fn split(&mut self, event: &mut Event<'_>) -> Result<(), String> {
        let is_keyed = self.keyed.iter().any(|f| **f == *event.f);
        if let Some((key, value)) = pair(event.f, event.value) {
            (event.key, event.value) = (Some(key), value);
            if !is_keyed {
                self.keyed.push(event.f.into());
            }
        } else if event.kind == Kind::Invoke && is_keyed {
            return Err(format!(
                "its value {} is no [key value], but {} above has independent keys",
                Value::from(event.value),
                event.f
            ));
        }
        Ok(())
    }

    pub(super) fn warnings(&self) -> Vec<Warning> {
        let mut warnings = Vec::new();
        if !self.named.is_empty() {
            let some: Vec<_> = self
                .named
                .iter()
                .take(10)
                .map(|(name, number)| format!("{name} is p{number}"))
                .collect();
            warnings.push(Warning::new(
                None,
                format!("processes are numbered as they appear: {}", some.join(", ")),
            ));
        }
        if let Some(line) = self.without_process {
            let text = "an event without a process: all such are taken to be of process 0";
            warnings.push(Warning::new(line, text));
        }
        if let Some(line) = self.without_f {
            let text = "an event without a function: all such are taken to be transactions";
            warnings.push(Warning::new(line, text));
        }
        warnings
    }
}

/// The key or an unknown field of an entry, by its name or by a path such as `meta.id`.
fn field<'a>(fields: &Fields<'a>, path: &str, tape: &Tape<'a>) -> Option<Node<'a>> {
    let others = fields.others.iter().map(|one| (one.0, one.1));
    let mut all = others.chain(fields.key.map(|key| ("key", key)));
    all.find_map(|(name, node)| match path.strip_prefix(name)? {
        "" => Some(node),
        rest => tape.below(node, rest.strip_prefix('.')?),
    })
}

/// A text without its quotes, or the source of any other value.
fn text<'e>(node: Node<'e>, source: &'e str, tape: &'e Tape<'_>) -> &'e str {
    match tape.view(node) {
        ValueRef::Str(text) => text,
        _ => source,
    }
}

fn is_transaction(value: ValueRef<'_>) -> bool {
    value
        .as_list()
        .is_some_and(|mut items| items.all(|item| item.as_list().is_some()))
}

/// The key and the value of what may be an independent key's.
fn pair<'e>(f: &str, value: ValueRef<'e>) -> Option<(ValueRef<'e>, ValueRef<'e>)> {
    let mut items = value.as_list()?;
    let key = items.next()?;
    let value = match items.len() {
        1 => items.next()?,
        // The key, the old value and the new one.
        2 if f == "cas" => ValueRef::List(items),
        _ => return None,
    };
    let is_key = key.is_scalar() && !matches!(key, ValueRef::Nil);
    is_key.then_some((key, value))
}

/// How much of a file decides whether its keys are independent.
const SCOUTED: usize = 1 << 16;

/// The beginning of a text, cut between characters.
fn beginning(text: &str) -> &str {
    &text[..text.floor_char_boundary(SCOUTED)]
}

/// A parser of one of Jepsen's formats.
pub(super) trait Entries {
    fn new(options: Options) -> Self;

    /// One that also looks for a key among unknown fields, and for the unit of time.
    fn with(hints: &Hints) -> Self
    where
        Self: Sized,
    {
        // The reading of the calls takes out a key that the user has named.
        let mut parser = Self::new(if hints.key.is_some() {
            PLAIN
        } else {
            Options::default()
        });
        parser.conventions().hints = Some(hints.clone());
        parser
    }

    fn conventions(&mut self) -> &mut Conventions;

    /// Reads entries until the text ends, and returns how many bytes are read.
    fn entries(&mut self, text: &str, last: bool, sink: &mut impl Sink)
    -> Result<usize, ReadError>;
}

/// Reads entries, after the beginning of the file has decided whether keys are independent.
pub(super) fn parse<E: Entries>(
    parser: &mut E,
    text: &str,
    last: bool,
    sink: &mut impl Sink,
) -> Result<usize, ReadError> {
    let conventions = parser.conventions();
    let lacks_unit = conventions
        .hints
        .as_ref()
        .is_some_and(|hints| hints.unit.is_none());
    if conventions.independent.is_none() || lacks_unit {
        let mut scout = Scout::default();
        // An error in the beginning is found again below.
        drop(E::new(PLAIN).entries(beginning(text), false, &mut scout));
        conventions
            .independent
            .get_or_insert(scout.decided && !scout.against);
        if let Some(hints) = &mut conventions.hints {
            hints.unit.get_or_insert(scout.unit());
        }
    }
    parser.entries(text, last, sink)
}

/// Looks at the first entries of a file to see whether its keys are independent.
#[derive(Default)]
struct Scout {
    decided: bool,
    against: bool,
    times: Vec<u64>,
}

impl Scout {
    /// Nanoseconds, unless the times are dates in another unit, and too close together for nanoseconds.
    fn unit(&self) -> Unit {
        let (Some(first), Some(last)) = (self.times.first(), self.times.last()) else {
            return Unit::Nanoseconds;
        };
        let gap = last.saturating_sub(*first) / self.times.len() as u64;
        let epoch = Unit::of_epoch((*first).into());
        let is_dense = |unit: &Unit| gap.saturating_mul(unit.nanos()) < 10_000_000_000;
        epoch.filter(is_dense).unwrap_or(Unit::Nanoseconds)
    }
}

/// Whether the bracket at the front opens one entry, such as `[3 :ok :read 7]`, and not all of them.
pub(super) fn is_vector(text: &str) -> bool {
    let inside = text.strip_prefix('[').unwrap_or_default().trim_start();
    inside.starts_with(|c: char| c.is_ascii_digit() || c == ':' || c == '"')
}

impl Sink for Scout {
    fn event(&mut self, event: &Event<'_>) {
        self.times.extend(event.time);
        if event.process == Process::Nemesis || event.kind != Kind::Invoke {
            return;
        }
        self.against |= event.key.is_some();
        match (event.f, pair(event.f, event.value)) {
            (_, None) => self.against = true,
            ("cas", Some((_, value))) => match value.as_list() {
                Some(items) if items.len() == 2 => self.decided = true,
                Some(_) | None => self.against = true,
            },
            (_, Some((_, ValueRef::Nil))) => self.decided = true,
            (_, Some((_, value))) => self.decided |= event.f == "txn" && is_transaction(value),
        }
    }
}
