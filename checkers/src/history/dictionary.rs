//! Numbers for values: equal values have equal numbers.
//!
//! A list is kept as the numbers of its elements, so that the old and the new value of a
//! compare-and-set, or the elements of a read, are numbers as well.

mod tokens;

use super::Value;
use super::event::{Node, Tape, ValueRef};
use crate::by_key::narrow;

/// The number of nil, in every dictionary.
pub const NIL: u32 = 0;

/// The number of false, in every dictionary.
pub const FALSE: u32 = 1;

/// The number of true, in every dictionary.
pub const TRUE: u32 = 2;

/// Whole numbers from zero up to this are found without hashing.
const SMALL: i64 = 1 << 22;

/// No entry has this number.
const NOTHING: u32 = u32::MAX;

/// A value whose parts are numbers of the same dictionary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interned<'d> {
    /// Nothing.
    Nil,
    /// True or false.
    Bool(bool),
    /// A whole number.
    Int(i64),
    /// Text.
    Str(&'d str),
    /// The elements, in order.
    List(&'d [u32]),
    /// Names and values by turns, in the order of the names.
    Map(&'d [u32]),
    /// The steps of a transaction, in order.
    Steps(Steps<'d>),
}

/// What a step of a transaction does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// Reads a key.
    Read,
    /// Writes a key.
    Write,
    /// Appends to the list of a key.
    Append,
    /// Adds to the set of a key.
    Add,
    /// Reads a range of keys; among the steps on one key, misses it there.
    Scan,
}

impl Act {
    const ALL: [(Self, &str); 5] = [
        (Self::Read, "r"),
        (Self::Write, "w"),
        (Self::Append, "append"),
        (Self::Add, "add"),
        (Self::Scan, "scan"),
    ];

    #[inline]
    pub(crate) fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }

    /// The one of that name.
    #[inline]
    #[must_use]
    pub fn of(name: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|(_, other)| *other == name).map(|(act, _)| act)
    }
}

/// A step of a transaction: what is done, and to which key with which value. Among the steps on one key
/// its transaction is in the place of the key. It is small, as there are many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step([u32; 2]);

const KEY_BITS: u32 = 29;

impl Step {
    pub(crate) fn new(act: Act, key: u32, value: u32) -> Self {
        assert!(
            key >> KEY_BITS == 0,
            "fewer than 500 million values and transactions"
        );
        Self([key | (act as u32) << KEY_BITS, value])
    }

    /// What it does.
    #[inline]
    #[must_use]
    pub fn act(self) -> Act {
        match self.0[0] >> KEY_BITS {
            0 => Act::Read,
            1 => Act::Write,
            2 => Act::Append,
            3 => Act::Add,
            _ => Act::Scan,
        }
    }

    /// Whether it changes its key.
    #[inline]
    #[must_use]
    pub fn writes(self) -> bool {
        !matches!(self.act(), Act::Read | Act::Scan)
    }

    /// The number of its key, or of the keys of its range.
    #[inline]
    #[must_use]
    pub fn key(self) -> u32 {
        self.0[0] & ((1 << KEY_BITS) - 1)
    }

    /// The place of its transaction.
    #[inline]
    #[must_use]
    pub(crate) fn txn(self) -> u32 {
        self.key()
    }

    /// The number of what it writes or read.
    #[inline]
    #[must_use]
    pub fn value(self) -> u32 {
        self.0[1]
    }
}

/// The steps of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Steps<'d>(&'d [u32]);

impl<'d> Steps<'d> {
    /// Each of them, in order.
    #[inline]
    pub fn iter(self) -> impl ExactSizeIterator<Item = Step> + 'd {
        self.0.as_chunks().0.iter().map(|step| Step(*step))
    }
}

#[derive(Clone, Copy, Debug)]
enum Entry {
    Nil,
    Bool(bool),
    Int(i64),
    Str { start: u32, len: u32 },
    List { start: u32, len: u32 },
    Map { start: u32, len: u32 },
    Steps { start: u32, len: u32 },
}

#[derive(Clone, Copy, Debug)]
struct Slot {
    hash: u32,
    /// The entry, or [`NOTHING`].
    id: u32,
}

const FREE: Slot = Slot {
    hash: 0,
    id: NOTHING,
};

/// Different values, numbered from zero in the order in which they came.
#[derive(Clone, Debug)]
pub struct Dictionary {
    entries: Vec<Entry>,
    text: String,
    parts: Vec<u32>,
    /// By number: the entry of a small whole number.
    small: Vec<u32>,
    /// Entries by hash, probed linearly; each with its hash, so that few others are looked at.
    table: Vec<Slot>,
    /// How many entries can be found; those read from a file are made so when first needed.
    indexed: usize,
    /// How many entries the table holds.
    hashed: usize,
    /// The parts of the lists and maps that are being read.
    open: Vec<u32>,
    /// Whether there is any list or map.
    composite: bool,
}

impl Default for Dictionary {
    fn default() -> Self {
        Self {
            entries: vec![Entry::Nil, Entry::Bool(false), Entry::Bool(true)],
            text: String::new(),
            parts: Vec::new(),
            small: Vec::new(),
            table: vec![FREE; 64],
            indexed: 3,
            hashed: 0,
            open: Vec::new(),
            composite: false,
        }
    }
}

impl Dictionary {
    /// How many values there are.
    #[expect(
        clippy::len_without_is_empty,
        reason = "it holds nil from the beginning"
    )]
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The value of that number.
    ///
    /// # Panics
    ///
    /// If no value has that number.
    #[must_use]
    #[inline]
    pub fn get(&self, id: u32) -> Interned<'_> {
        let parts = |start: u32, len: u32| &self.parts[start as usize..(start + len) as usize];
        match self.entries[id as usize] {
            Entry::Nil => Interned::Nil,
            Entry::Bool(truth) => Interned::Bool(truth),
            Entry::Int(number) => Interned::Int(number),
            Entry::Str { start, len } => {
                Interned::Str(&self.text[start as usize..(start + len) as usize])
            }
            Entry::List { start, len } => Interned::List(parts(start, len)),
            Entry::Map { start, len } => Interned::Map(parts(start, len)),
            Entry::Steps { start, len } => Interned::Steps(Steps(parts(start, len))),
        }
    }

    /// The value of that number, on its own.
    ///
    /// # Panics
    ///
    /// If no value has that number.
    #[must_use]
    pub fn value(&self, id: u32) -> Value {
        match self.get(id) {
            Interned::Nil => Value::Nil,
            Interned::Bool(truth) => Value::Bool(truth),
            Interned::Int(number) => Value::Int(number),
            Interned::Str(text) => Value::str(text),
            Interned::List(items) => Value::List(items.iter().map(|&id| self.value(id)).collect()),
            Interned::Map(parts) => {
                let pairs = parts.as_chunks::<2>().0.iter();
                Value::map(pairs.map(|pair| (self.name(pair[0]), self.value(pair[1]))))
            }
            Interned::Steps(steps) => {
                let step = |step: Step| {
                    let name = Value::str(Act::ALL[step.act() as usize].1);
                    Value::List(vec![name, self.value(step.key()), self.value(step.value())])
                };
                Value::List(steps.iter().map(step).collect())
            }
        }
    }

    fn name(&self, id: u32) -> &str {
        match self.get(id) {
            Interned::Str(text) => text,
            _ => unreachable!("the names of a map are text"),
        }
    }

    /// The number of a value; a new one, if it is new.
    #[inline]
    pub fn intern(&mut self, value: ValueRef<'_>) -> u32 {
        match value {
            ValueRef::Nil => NIL,
            ValueRef::Bool(truth) => 1 + u32::from(truth),
            ValueRef::Int(number) => self.int(number),
            ValueRef::Str(text) => self.text(text),
            ValueRef::List(items) => {
                let from = self.open.len();
                for item in items {
                    let id = self.intern(item);
                    self.open.push(id);
                }
                self.composite(from, false)
            }
            ValueRef::Map(entries) => {
                let mut sorted: Vec<_> = entries.collect();
                sorted.sort_unstable_by_key(|(name, _)| *name);
                let from = self.open.len();
                for (name, item) in sorted {
                    let name = self.text(name);
                    let id = self.intern(item);
                    self.open.extend([name, id]);
                }
                self.composite(from, true)
            }
        }
    }

    /// The number of a value of its own; a new one, if it is new.
    pub(crate) fn number(&mut self, value: &Value) -> u32 {
        let mut tape = Tape::default();
        let node = tape.value(value);
        self.intern(tape.view(node))
    }

    /// The number of the steps of a transaction, if the value is a list of steps: that of `known`
    /// if they are the same, else a new one. Other transactions with the same steps are not looked for.
    pub(crate) fn steps(&mut self, value: ValueRef<'_>, known: u32) -> Option<u32> {
        let items = value.as_list().filter(|items| items.len() > 0)?;
        let from = self.open.len();
        for item in items {
            let Some((act, key, value)) = step_of(item) else {
                self.open.truncate(from);
                return None;
            };
            let (key, value) = (self.intern(key), self.intern(value));
            self.open.extend(Step::new(act, key, value).0);
        }
        Some(self.close_steps(from, known))
    }

    /// The same of a list that has a number.
    pub(crate) fn steps_of_list(&mut self, list: u32, known: u32) -> Option<u32> {
        let mut open = std::mem::take(&mut self.open);
        let from = open.len();
        let all = match self.get(list) {
            Interned::List(items) => items.iter().all(|item| {
                let step = self.step(*item);
                open.extend(step.iter().flat_map(|step| step.0));
                step.is_some()
            }),
            _ => false,
        };
        let is_some = all && open.len() > from;
        self.open = open;
        if is_some {
            return Some(self.close_steps(from, known));
        }
        self.open.truncate(from);
        None
    }

    /// A list of what a step does, its key and its value.
    fn step(&self, number: u32) -> Option<Step> {
        let Interned::List(&[name, key, value]) = self.get(number) else {
            return None;
        };
        match self.get(name) {
            Interned::Str(name) => Some(Step::new(Act::of(name)?, key, value)),
            _ => None,
        }
    }

    /// The number of these steps.
    pub(crate) fn of_steps(&mut self, steps: &[Step]) -> u32 {
        self.open.extend(steps.iter().flat_map(|step| step.0));
        self.close_steps(0, NIL)
    }

    fn close_steps(&mut self, from: usize, known: u32) -> u32 {
        self.index();
        let steps = &self.open[from..];
        let id = match self.entries[known as usize] {
            Entry::Steps { start, len } if self.is_open(from, start, len) => known,
            _ => {
                let (start, len) = (narrow(self.parts.len()), narrow(steps.len()));
                self.parts.extend_from_slice(steps);
                self.indexed += 1;
                self.push(Entry::Steps { start, len })
            }
        };
        self.open.truncate(from);
        id
    }

    /// Whether the value of that number is a list.
    #[inline]
    pub(crate) fn is_list(&self, id: u32) -> bool {
        self.composite && matches!(self.entries[id as usize], Entry::List { .. })
    }

    /// Whether any value is a list or a map.
    #[must_use]
    pub fn has_composites(&self) -> bool {
        self.composite
    }

    /// The numbers that are there both as text and as numbers.
    ///
    /// **Cost**: linear, and next to nothing where no text looks like a number.
    pub(crate) fn lookalikes(&self) -> Vec<[u32; 2]> {
        let mut texts = rustc_hash::FxHashMap::default();
        for (id, entry) in (0..).zip(&self.entries) {
            if let Entry::Str { start, len } = *entry
                && let Some(number) =
                    super::mixed::number(&self.text[start as usize..(start + len) as usize])
            {
                texts.insert(number.cast_unsigned(), id);
            }
        }
        let all = (0..).zip(&self.entries).take_while(|_| !texts.is_empty());
        let twins = all.filter_map(|(id, entry)| match entry {
            Entry::Int(number) => Some([*texts.get(&number.cast_unsigned())?, id]),
            _ => None,
        });
        twins.collect()
    }

    /// The number of the list of these elements.
    pub(crate) fn list(&mut self, items: &[u32]) -> u32 {
        self.open.extend_from_slice(items);
        self.composite(0, false)
    }

    /// The number of a map: names and values by turns, in the order of the names.
    pub(crate) fn map(&mut self, parts: &[u32]) -> u32 {
        self.open.extend_from_slice(parts);
        self.composite(0, true)
    }

    #[inline]
    fn int(&mut self, number: i64) -> u32 {
        self.index();
        if !(0..SMALL).contains(&number) {
            let hash = truncated(mix(number.cast_unsigned()));
            return self
                .find_or(
                    hash,
                    |_, entry| matches!(entry, Entry::Int(n) if n == number),
                )
                .unwrap_or_else(|place| self.add(place, hash, Entry::Int(number)));
        }
        let place = usize::try_from(number).expect("it is small and not negative");
        if place >= self.small.len() {
            self.small.resize((place + 1).next_power_of_two(), NOTHING);
        }
        if self.small[place] == NOTHING {
            self.small[place] = self.push(Entry::Int(number));
            self.indexed += 1;
        }
        self.small[place]
    }

    /// The number of a text.
    #[inline]
    pub(crate) fn text(&mut self, text: &str) -> u32 {
        self.index();
        let hash = truncated(hash_bytes(text.as_bytes()));
        let found = self.find_or(hash, |of, entry| {
            matches!(entry, Entry::Str { start, len }
                if &of.text.as_bytes()[start as usize..(start + len) as usize] == text.as_bytes())
        });
        found.unwrap_or_else(|place| {
            let entry = self.text_entry(text);
            self.add(place, hash, entry)
        })
    }

    fn text_entry(&mut self, text: &str) -> Entry {
        let start = narrow(self.text.len());
        self.text.push_str(text);
        narrow(self.text.len());
        let len = narrow(text.len());
        Entry::Str { start, len }
    }

    /// The number of the list or map whose parts were left open.
    fn composite(&mut self, from: usize, is_map: bool) -> u32 {
        self.index();
        let parts = &self.open[from..];
        let hash = truncated(hash_parts(parts, is_map));
        let found = self.find_or(hash, |of, entry| match entry {
            Entry::List { start, len } if !is_map => of.is_open(from, start, len),
            Entry::Map { start, len } if is_map => of.is_open(from, start, len),
            _ => false,
        });
        let id = found.unwrap_or_else(|place| {
            let (start, len) = (narrow(self.parts.len()), narrow(self.open.len() - from));
            self.parts.extend_from_slice(&self.open[from..]);
            let entry = if is_map {
                Entry::Map { start, len }
            } else {
                Entry::List { start, len }
            };
            self.add(place, hash, entry)
        });
        self.open.truncate(from);
        id
    }

    fn is_open(&self, from: usize, start: u32, len: u32) -> bool {
        self.parts[start as usize..(start + len) as usize] == self.open[from..]
    }

    /// The entry of that hash for which `is` holds, or the slot where it belongs.
    #[inline]
    fn find_or(&self, hash: u32, is: impl Fn(&Self, Entry) -> bool) -> Result<u32, usize> {
        let mask = self.table.len() - 1;
        let mut place = hash as usize & mask;
        loop {
            let slot = self.table[place];
            if slot.id == NOTHING {
                return Err(place);
            }
            if slot.hash == hash && is(self, self.entries[slot.id as usize]) {
                return Ok(slot.id);
            }
            place = (place + 1) & mask;
        }
    }

    fn add(&mut self, place: usize, hash: u32, entry: Entry) -> u32 {
        let id = self.push(entry);
        self.table[place] = Slot { hash, id };
        self.indexed += 1;
        self.hashed += 1;
        if self.hashed * 4 > self.table.len() * 3 {
            self.grow();
        }
        id
    }

    fn push(&mut self, entry: Entry) -> u32 {
        let id = narrow(self.entries.len());
        assert!(id < NOTHING, "fewer than four billion values");
        self.composite |= matches!(entry, Entry::List { .. } | Entry::Map { .. });
        self.entries.push(entry);
        id
    }

    fn grow(&mut self) {
        let is_hashed = |entry: &&Entry| match entry {
            Entry::Nil | Entry::Bool(_) | Entry::Steps { .. } => false,
            Entry::Int(number) => !(0..SMALL).contains(number),
            Entry::Str { .. } | Entry::List { .. } | Entry::Map { .. } => true,
        };
        self.hashed += self.entries[self.indexed..]
            .iter()
            .filter(is_hashed)
            .count();
        let wanted = (self.hashed * 2).next_power_of_two().max(64);
        let known = std::mem::replace(&mut self.table, vec![FREE; wanted]);
        for slot in known.into_iter().filter(|slot| slot.id != NOTHING) {
            self.put(slot);
        }
        for id in self.indexed..self.entries.len() {
            self.place(narrow(id));
        }
        self.indexed = self.entries.len();
    }

    /// Makes an entry that can be found by its value.
    fn place(&mut self, id: u32) {
        let hash = match self.get(id) {
            Interned::Nil | Interned::Bool(_) | Interned::Steps(_) => return,
            Interned::Int(number) => match usize::try_from(number) {
                Ok(place) if number < SMALL => {
                    if place >= self.small.len() {
                        self.small.resize((place + 1).next_power_of_two(), NOTHING);
                    }
                    self.small[place] = id;
                    return;
                }
                Ok(_) | Err(_) => mix(number.cast_unsigned()),
            },
            Interned::Str(text) => hash_bytes(text.as_bytes()),
            Interned::List(parts) => hash_parts(parts, false),
            Interned::Map(parts) => hash_parts(parts, true),
        };
        self.put(Slot {
            hash: truncated(hash),
            id,
        });
    }

    /// Adds an entry that the table does not hold.
    fn put(&mut self, slot: Slot) {
        if let Err(place) = self.find_or(slot.hash, |_, _| false) {
            self.table[place] = slot;
        }
    }

    /// Frees what finds the numbers of values; it is made again when it is needed.
    pub(crate) fn forget_index(&mut self) {
        let empty = Self::default();
        (self.small, self.table) = (empty.small, empty.table);
        (self.indexed, self.hashed) = (empty.indexed, empty.hashed);
    }

    /// Makes entries that came from a file such that they are found.
    #[inline]
    fn index(&mut self) {
        if self.indexed < self.entries.len() {
            self.grow();
        }
    }

    /// Adds what a file says is new: a whole number.
    pub(super) fn push_int(&mut self, number: i64) {
        self.push(Entry::Int(number));
    }

    /// Adds what a file says is new: a text.
    pub(super) fn push_text(&mut self, text: &str) {
        let entry = self.text_entry(text);
        self.push(entry);
    }

    /// Adds what a file says is new: a list, or a map of names and values by turns. Fails if a
    /// part is not among the values above, or a name is not text, or not after the one before.
    pub(super) fn push_parts(&mut self, parts: &[u32], is_map: bool) -> Option<()> {
        if parts
            .iter()
            .any(|&part| part as usize >= self.entries.len())
        {
            return None;
        }
        let (start, len) = (narrow(self.parts.len()), narrow(parts.len()));
        if is_map {
            let mut before = None;
            for pair in parts.chunks(2) {
                let [name, _] = *pair else { return None };
                let Interned::Str(name) = self.get(name) else {
                    return None;
                };
                if before.is_some_and(|before| before >= name) {
                    return None;
                }
                before = Some(name);
            }
        }
        self.parts.extend_from_slice(parts);
        self.push(if is_map {
            Entry::Map { start, len }
        } else {
            Entry::List { start, len }
        });
        Some(())
    }

    /// The tape's copy of a value.
    pub(super) fn unfold<'d>(&'d self, id: u32, tape: &mut Tape<'d>) -> Node<'d> {
        match self.get(id) {
            Interned::Nil => Node::Nil,
            Interned::Bool(truth) => Node::Bool(truth),
            Interned::Int(number) => Node::Int(number),
            Interned::Str(text) => Node::Str(text),
            Interned::List(parts) => {
                let start = self.unfold_all(parts, tape);
                tape.list(start, parts.len())
            }
            Interned::Map(parts) => {
                let start = self.unfold_all(parts, tape);
                tape.map(start, parts.len())
                    .expect("the names of an interned map differ")
            }
            Interned::Steps(_) => unreachable!("only calls have them"),
        }
    }

    fn unfold_all<'d>(&'d self, parts: &[u32], tape: &mut Tape<'d>) -> usize {
        let start = tape.open();
        for &part in parts {
            let slot = tape.slot();
            let node = self.unfold(part, tape);
            tape.put(slot, node);
        }
        start
    }
}

/// What a step does, and its key and value, if it is one.
#[inline]
fn step_of(item: ValueRef<'_>) -> Option<(Act, ValueRef<'_>, ValueRef<'_>)> {
    let mut parts = item.as_list().filter(|parts| parts.len() == 3)?;
    let ValueRef::Str(name) = parts.next()? else {
        return None;
    };
    Some((Act::of(name)?, parts.next()?, parts.next()?))
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "any bits of a hash are as good as others"
)]
fn truncated(hash: u64) -> u32 {
    hash as u32
}

#[inline]
fn mix(word: u64) -> u64 {
    let product = word.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    product ^ (product >> 32)
}

#[inline]
fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hash = bytes.len() as u64;
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        hash = mix(hash.rotate_left(23) ^ u64::from_le_bytes(*word));
    }
    let mut last = 0;
    for &byte in rest {
        last = last << 8 | u64::from(byte);
    }
    mix(hash.rotate_left(23) ^ last)
}

fn hash_parts(parts: &[u32], is_map: bool) -> u64 {
    let start = mix(2 * parts.len() as u64 + u64::from(is_map));
    let (pairs, last) = parts.as_chunks();
    let words = pairs
        .iter()
        .map(|&[low, high]| u64::from(high) << 32 | u64::from(low));
    let words = words.chain(last.iter().map(|&part| u64::from(part)));
    mix(words.fold(start, |hash, word| mix(hash.rotate_left(23) ^ word)))
}
