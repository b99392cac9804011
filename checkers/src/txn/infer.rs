//! What the steps on each key show: anomalies that need no circle, and which transaction must come
//! before which.
//!
//! **Lists.** Every element is appended once, so that the longest read is the order of the versions,
//! and every other read must begin it. What a transaction itself appended before is no part of that:
//! the rest is what it saw of others. Elements that were never read come after the longest read.
//!
//! **Registers.** Every value is written once, so that it is known who wrote what was read. The
//! initial value comes first, and what a transaction read comes before what it then wrote. More of the
//! order of the versions is known only from what the user assumes ([`assumed`]).
//!
//! **Ranges.** Who read a range saw the initial version of every key that was missing. What others then
//! write there changes which keys the range has, and replaces nothing that was read: that is an
//! anti-dependency of its own kind. A key that was there was read like any other.
//!
//! **Unknown outcomes.** A transaction of unknown outcome counts as soon as something that it wrote
//! was read: until then nothing follows from it, so that it is in no circle.

mod assumed;
mod sets;

use std::collections::BTreeMap;

use super::graph::{Edge, NONE, kind, narrow};
use super::table::{Holds, Step, Table, Writers};
use super::weak::Seen;
use crate::history::Kind;
use crate::history::dictionary::Act;
use crate::history::dictionary::NIL;

/// How many anomalies of each name are described; all are counted.
pub(super) const LISTED: usize = 5;

/// An anomaly that needs no circle.
#[derive(Clone, Debug)]
pub(super) struct Direct {
    /// The number of the key.
    pub(super) key: u32,
    pub(super) txns: Vec<u32>,
    /// What follows, in a sentence.
    pub(super) why: String,
}

/// By name: how many there are, and the first ones.
pub(super) type Found = BTreeMap<&'static str, (usize, Vec<Direct>)>;

/// An append that nobody read: the key, the transaction, and whether that had read the last version
/// before.
pub(super) type Loose = (u32, u32, bool);

/// What all keys show.
#[derive(Default)]
pub(super) struct Inferred {
    pub(super) edges: Vec<Edge>,
    /// One more than the last joint.
    pub(super) joints: u32,
    pub(super) found: Found,
    /// Appends that nobody read, where a key has several.
    pub(super) loose: Vec<Loose>,
    /// Registers whose versions have no known order.
    pub(super) blind: Vec<u32>,
    /// Keys that were left out because a value was written twice, or because they are no lists and no
    /// registers; and the first one.
    pub(super) left_out: Option<(usize, u32, &'static str)>,
    /// How many reads there were of something that others write.
    pub(super) reads: usize,
    /// Who read and wrote registers, if that is asked for.
    pub(super) seen: Vec<Seen>,
}

impl Inferred {
    pub(super) fn join(&mut self, other: Self) {
        self.joints = self.joints.max(other.joints);
        for (name, (count, mut list)) in other.found {
            let own = self.found.entry(name).or_default();
            own.0 += count;
            own.1.append(&mut list);
            own.1.truncate(LISTED);
        }
        self.loose.extend(other.loose);
        self.blind.extend(other.blind);
        self.left_out = match (self.left_out, other.left_out) {
            (Some((one, key, why)), Some((two, ..))) => Some((one + two, key, why)),
            (one, two) => one.or(two),
        };
        self.reads += other.reads;
        self.seen.extend(other.seen);
    }
}

struct Write {
    txn: u32,
    value: u32,
    /// Its place in the order of the versions.
    place: u32,
    /// Whether its transaction wrote the key again.
    is_last: bool,
    committed: bool,
}

struct Read {
    txn: u32,
    /// Of a list the number of the whole value, of a register the write.
    value: u32,
    /// Of a list how many elements others had appended.
    seen: u32,
    /// Whether it is the last one before its transaction first wrote the key.
    before_write: bool,
}

/// What is used again for every key.
pub(super) struct Reader<'t> {
    table: &'t Table<'t>,
    /// Kinds of edges that no level asks for.
    pub(super) unasked: u8,
    pub(super) all: Inferred,
    /// The next joint, and how far apart those of one core are.
    joint: u32,
    stride: u32,
    writers: Writers,
    writes: Vec<Write>,
    reads: Vec<Read>,
    /// Who missed the key in a range, and saw no more of it: the transaction, and whether it then wrote
    /// the key.
    misses: Vec<(u32, bool)>,
    own: Vec<u32>,
    /// Versions of a register of which the first came before the second, by assumption.
    known: Vec<(u32, u32)>,
    /// Transactions that wrote the register and then read another's write, with that write.
    overwritten: Vec<(u32, u32)>,
    /// By place in the order: the next transaction that did not fail, from there on.
    next: Vec<u32>,
}

impl<'t> Reader<'t> {
    /// One of `cores` readers that share the keys.
    pub(super) fn new(table: &'t Table<'t>, core: usize, cores: usize) -> Self {
        Self {
            table,
            unasked: 0,
            all: Inferred::default(),
            joint: narrow(table.txns.len() + core),
            stride: narrow(cores),
            writers: Writers::default(),
            writes: Vec::new(),
            reads: Vec::new(),
            misses: Vec::new(),
            own: Vec::new(),
            known: Vec::new(),
            overwritten: Vec::new(),
            next: Vec::new(),
        }
    }

    fn found(&mut self, name: &'static str, key: u32, txns: &[u32], why: impl FnOnce() -> String) {
        let (count, list) = self.all.found.entry(name).or_default();
        *count += 1;
        if list.len() < LISTED {
            list.push(Direct {
                key: self.table.keys[key as usize],
                txns: txns.to_vec(),
                why: why(),
            });
        }
    }

    fn word(&self, value: u32) -> String {
        crate::explain::short(&self.table.calls.value(value))
    }

    fn edge(&mut self, from: u32, to: u32, kind: u8) {
        if from != to && kind & self.unasked == 0 {
            self.all.edges.push(Edge::new(from, to, kind));
        }
    }

    /// Reads one key.
    pub(super) fn key(&mut self, key: u32) {
        self.next.clear();
        self.reads.clear();
        self.misses.clear();
        self.overwritten.clear();
        let steps = self.table.on(key);
        let holds = self.table.holds(key);
        let mut why = "it holds values of different kinds";
        if holds != Holds::Unclear && self.note_writes(key, steps) {
            return match holds {
                Holds::List => self.list(key, steps),
                Holds::Set => self.set(key, steps),
                _ => self.register(key, steps),
            };
        }
        if holds != Holds::Unclear {
            why = "a value was written to it twice, or equals its initial value, so a read does not \
             identify its write";
        }
        self.all.left_out.get_or_insert((0, key, why)).0 += 1;
    }

    /// After [`key`](Self::key): for each read of a transaction that is `asked` for the writers that it saw,
    /// those that came later, and of which kind the anti-dependencies on them are.
    pub(super) fn views(
        &self,
        asked: impl Fn(u32) -> bool,
        mut each: impl FnMut(u32, &[u32], &[u32], u8),
    ) {
        let is_register = self.next.is_empty();
        let committed = || self.writes.iter().filter(|write| write.committed);
        let (mut seen, mut missed) = (Vec::new(), Vec::new());
        for read in self.reads.iter().filter(|read| asked(read.txn)) {
            seen.clear();
            missed.clear();
            if is_register {
                let write = self.writes.get(read.value as usize);
                seen.extend(write.map(|write| write.txn));
                let same = self.reads.iter().filter(|other| other.value == read.value);
                let updates = same
                    .filter(|other| other.before_write)
                    .map(|other| other.txn);
                if write.is_some() {
                    missed.extend(updates);
                } else {
                    missed.extend(committed().map(|write| write.txn));
                }
            } else {
                for write in committed() {
                    // Nothing that was never read has a place.
                    if write.place < read.seen {
                        seen.push(write.txn);
                    } else {
                        missed.push(write.txn);
                    }
                }
            }
            each(read.txn, &seen, &missed, kind::RW);
        }
        if !self.misses.is_empty() {
            let missed: Vec<u32> = committed().map(|write| write.txn).collect();
            let misses = self.misses.iter().filter(|(txn, _)| asked(*txn));
            misses.for_each(|(txn, _)| each(*txn, &[], &missed, kind::RANGE_RW));
        }
    }

    /// After [`key`](Self::key) of a register: who read and wrote it.
    pub(super) fn see(&self, key: u32, seen: &mut Seen) {
        for read in &self.reads {
            let write = self.writes.get(read.value as usize);
            let writer = write.map_or(NONE, |write| write.txn);
            if writer != read.txn && write.is_none_or(|write| write.is_last) {
                seen.reads.push((key, read.txn, writer));
            }
        }
        for (txn, _) in &self.misses {
            seen.reads.push((key, *txn, NONE));
            seen.misses.push((key, *txn));
        }
        let written = self.writes.iter();
        let written = written.filter(|write| write.committed && write.is_last);
        seen.writes.extend(written.map(|write| (key, write.txn)));
        let known = self.known.iter();
        let known = known.filter_map(|pair| Some((self.writes.get(pair.0 as usize)?, pair.1)));
        let known = known.map(|(older, newer)| (older.txn, self.writes[newer as usize].txn));
        seen.known.extend(known);
    }

    /// After [`key`](Self::key): why one transaction comes before another because of this key.
    pub(super) fn why(&self, from: u32, to: u32, kind: u8) -> Option<(u32, u32)> {
        let of = |txn: u32| self.writes.iter().filter(move |write| write.txn == txn);
        let reads = |txn: u32| self.reads.iter().filter(move |read| read.txn == txn);
        let is_register = self.next.is_empty();
        match kind {
            kind::WW if is_register => {
                let [older, newer] = [of(from), of(to)].map(|mut all| all.next_back());
                let is_known = self.known.iter().any(|pair| {
                    let pair = [pair.0, pair.1].map(|at| self.writes.get(at as usize));
                    pair.map(|write| write.map(|write| write.txn)) == [Some(from), Some(to)]
                });
                is_known.then_some((older?.value, newer?.value))
            }
            kind::WW => {
                let first = of(from).map(|write| write.place).min()?;
                let later = of(to).filter(|write| write.place > first);
                let later = later.min_by_key(|write| write.place)?;
                let earlier = of(from).filter(|write| write.place < later.place);
                let earlier = earlier.max_by_key(|write| write.place)?;
                Some((earlier.value, later.value))
            }
            kind::WR if is_register => {
                let late = self
                    .overwritten
                    .iter()
                    .filter(|read| read.0 == to)
                    .map(|read| read.1);
                let seen = reads(to).map(|read| read.value).chain(late);
                let mut seen = seen.filter_map(|write| self.writes.get(write as usize));
                let seen = seen.rfind(|write| write.txn == from)?;
                Some((seen.value, seen.value))
            }
            kind::WR => {
                let most = reads(to).map(|read| read.seen).max()?;
                let seen = of(from).rfind(|write| write.place < most)?;
                Some((seen.value, seen.value))
            }
            kind::RANGE_RW => {
                self.misses.iter().find(|(txn, _)| *txn == from)?;
                let missed = of(to).min_by_key(|write| write.place)?;
                Some((NIL, missed.value))
            }
            _ if is_register => {
                let missed = of(to).next_back()?;
                let updates = |version| {
                    let mut reads = reads(to);
                    reads.any(|read| read.value == version && read.before_write)
                };
                let read = reads(from).find(|read| {
                    let initial = read.value as usize == self.writes.len();
                    initial
                        || updates(read.value)
                        || self.later(self.version(read.value)).any(|txn| txn == to)
                })?;
                let seen = self.writes.get(read.value as usize);
                Some((seen.map_or(NIL, |write| write.value), missed.value))
            }
            _ => {
                let least = reads(from).map(|read| read.seen).min()?;
                let missed = of(to).find(|write| write.place >= least)?;
                Some((NIL, missed.value))
            }
        }
    }

    /// False if a value was written twice, or to a register that began with it or with nothing.
    fn note_writes(&mut self, key: u32, steps: &[Step]) -> bool {
        let begun = self.table.calls.initial(self.table.keys[key as usize]);
        self.writes.clear();
        self.writers.clear(steps.len());
        for step in steps.iter().filter(|step| step.act() != Act::Read) {
            if let Some(last) = self.writes.last_mut()
                && last.txn == step.txn()
            {
                last.is_last = false;
            }
            let was_there = step.act() == Act::Write && [NIL, begun].contains(&step.value());
            if was_there || !self.writers.add(step.value(), narrow(self.writes.len())) {
                return false;
            }
            self.writes.push(Write {
                txn: step.txn(),
                value: step.value(),
                place: NONE,
                is_last: true,
                committed: self.table.outcome(step.txn()) != Kind::Fail,
            });
        }
        true
    }

    fn list(&mut self, key: u32, steps: &[Step]) {
        let edges = self.all.edges.len();
        let mut longest = (0, NIL);
        for run in steps.chunk_by(|one, other| one.txn() == other.txn()) {
            self.read_own(key, run, &mut longest);
        }
        let order = &self.table.elements(longest.1)[..longest.0 as usize];
        if !self.order(key, order) {
            self.torn(key, longest.1, order);
        }
        let aborted = order.iter().position(|&element| {
            let write = self.writers.get(element);
            write != NONE && !self.writes[write as usize].committed
        });
        self.note_misses(key, |read| read.seen > 0);
        let reads = std::mem::take(&mut self.reads);
        self.all.reads += reads.len();
        let mut at_end = Vec::new();
        let mut updates = Vec::new();
        let mut before: Option<&Read> = None;
        let (mut clash, mut fits) = (false, longest);
        for read in &reads {
            let seen = &self.table.elements(read.value)[..read.seen as usize];
            // Many reads in a row return the same.
            let is_same = read.value == fits.1 && read.seen <= fits.0;
            if !is_same && seen != &order[..seen.len()] {
                self.incompatible(key, read, seen, order, longest.1);
                clash = true;
                continue;
            }
            fits = (read.seen, read.value);
            if let Some(aborted) = aborted.filter(|aborted| *aborted < seen.len()) {
                self.aborted(key, read.txn, order[aborted]);
            }
            let same = before.filter(|before| before.txn == read.txn);
            if same.is_some_and(|before| before.seen != read.seen) {
                let txn = read.txn;
                self.found("non-repeatable-read", key, &[txn], || {
                    "The transaction read the key twice, and saw different appends by others."
                        .into()
                });
            } else if same.is_some() && !read.before_write {
                continue;
            }
            before = Some(read);
            if let Some(last) = seen.last() {
                self.saw_last(key, read.txn, *last);
            }
            let next = self.next[seen.len()];
            if next == NONE {
                at_end.push(read.txn);
            } else {
                self.edge(read.txn, next, kind::RW);
            }
            if read.before_write && next != read.txn {
                updates.push((read.txn, next, kind::RW));
            }
        }
        let misses = std::mem::take(&mut self.misses);
        let mut at_end = [at_end, Vec::new()];
        for &(txn, before_write) in &misses {
            let next = self.next[0];
            if next == NONE {
                at_end[1].push(txn);
            } else {
                self.edge(txn, next, kind::RANGE_RW);
            }
            // If the next writer is known, there is a circle with it.
            if before_write && next == NONE {
                updates.push((txn, next, kind::RANGE_RW));
            }
        }
        self.misses = misses;
        self.tail(key, &at_end, &updates);
        self.reads = reads;
        if clash {
            // No order of the versions can be trusted.
            self.all.edges.truncate(edges);
            let table = self.table;
            let fits = |read: &Read| {
                let seen = &table.elements(read.value)[..read.seen as usize];
                order.starts_with(seen)
            };
            self.reads.retain(fits);
        }
    }

    /// Separates what a transaction read of others from what it had appended itself.
    fn read_own(&mut self, key: u32, run: &[Step], longest: &mut (u32, u32)) {
        self.own.clear();
        let mut last_read = None;
        for step in run {
            if step.act() != Act::Read {
                if let Some(read) = last_read.take().filter(|_| self.own.is_empty()) {
                    let read: &mut Read = &mut self.reads[read];
                    read.before_write = true;
                }
                self.own.push(step.value());
                continue;
            }
            let seen = self.table.elements(step.value());
            let is_twice = |own: &&u32| seen.iter().filter(|one| one == own).count() > 1;
            if let Some(&element) = self.own.iter().find(is_twice) {
                self.duplicate(key, element);
            }
            let others = match self.own.as_slice() {
                [] => Some(seen),
                own => seen.strip_suffix(own),
            };
            let others = others.unwrap_or_else(|| {
                let txn = step.txn();
                self.found("internal", key, &[txn], || {
                    "The transaction appended to the key, but its next read did not end with \
                     those appends."
                        .into()
                });
                // It still shows a version, which the weakest levels are about.
                let last = seen.iter().rposition(|element| !self.own.contains(element));
                &seen[..last.map_or(0, |last| last + 1)]
            });
            let count = narrow(others.len());
            if count > longest.0 {
                *longest = (count, step.value());
            }
            last_read = Some(self.reads.len());
            self.reads.push(Read {
                txn: step.txn(),
                value: step.value(),
                seen: count,
                before_write: false,
            });
        }
    }

    /// The write of the same transaction just before this one.
    fn previous(&self, write: u32) -> Option<&Write> {
        let before = self.writes.get(write.checked_sub(1)? as usize);
        before.filter(|before| !before.is_last)
    }

    /// Reports each element that is `seen` without the previous append of its transaction before it.
    fn torn(&mut self, key: u32, list: u32, seen: &[u32]) {
        let places: BTreeMap<u32, usize> = seen.iter().copied().zip(0..seen.len()).rev().collect();
        let mut reader = None;
        for (place, &element) in seen.iter().enumerate() {
            let previous = self.previous(self.writers.get(element));
            let Some(&Write {
                txn,
                value,
                committed: true,
                ..
            }) = previous
            else {
                continue;
            };
            // Read uncommitted may see a transaction of unknown outcome while it is rolled back.
            let (name, how) = match (places.get(&value), self.table.outcome(txn)) {
                (Some(other), _) if *other < place => continue,
                (Some(_), Kind::Ok) => ("reordered-writes", "before"),
                (Some(_), _) => ("incompatible-order", "before"),
                (None, Kind::Ok) => ("torn-transaction", "without"),
                (None, _) => ("G1b", "without"),
            };
            let mut txns = vec![txn];
            txns.extend(&*reader.get_or_insert_with(|| self.reader(key, |seen| seen == list)));
            txns.dedup();
            let [first, second] = [value, element].map(|one| self.word(one));
            self.found(name, key, &txns, || {
            format!("One transaction appended {first} and then {second}, and a read has {second} {how} {first}.")
        });
        }
    }

    /// Puts the writes of a list in their order. False if that is not the order within their transactions.
    fn order(&mut self, key: u32, order: &[u32]) -> bool {
        let mut is_whole = true;
        // The last one, and the last that was acknowledged.
        let (mut last, mut sure) = (NONE, NONE);
        let mut aborted = None;
        for (place, &element) in (0..).zip(order) {
            let write = self.writers.get(element);
            if write == NONE {
                self.garbage(key, element);
                continue;
            }
            is_whole &= self.previous(write).is_none_or(|one| one.place != NONE);
            let write = &mut self.writes[write as usize];
            if write.place != NONE {
                self.duplicate(key, element);
                continue;
            }
            write.place = place;
            let (txn, committed) = (write.txn, write.committed);
            if !committed {
                aborted.get_or_insert((txn, element));
                continue;
            }
            if let Some((failed, element)) = aborted.take() {
                let element = self.word(element);
                self.found("dirty-update", key, &[failed, txn], || {
                    format!("The later transaction wrote on top of {element}, which was never committed.")
                });
            }
            if last != NONE {
                self.edge(last, txn, kind::WW);
            }
            if sure != last && sure != NONE {
                self.edge(sure, txn, kind::WW);
            }
            last = txn;
            if self.table.outcome(txn) == Kind::Ok {
                sure = txn;
            }
        }
        self.next.clear();
        self.next.resize(order.len() + 1, NONE);
        let mut next = NONE;
        for (place, &element) in order.iter().enumerate().rev() {
            let write = self.writers.get(element);
            if write != NONE {
                let write = &self.writes[write as usize];
                if write.committed && write.place as usize == place {
                    next = write.txn;
                }
            }
            self.next[place] = next;
        }
        is_whole
    }

    fn garbage(&mut self, key: u32, value: u32) {
        let has_it = |elements: &[u32]| elements.contains(&value);
        let txns = self.reader(key, |seen| {
            seen == value || has_it(self.table.elements(seen))
        });
        let value = self.word(value);
        self.found("garbage-read", key, &txns, || {
            format!("{value} was read, but no transaction wrote it.")
        });
    }

    fn duplicate(&mut self, key: u32, element: u32) {
        let txns = self.reader(key, |seen| {
            let elements = self.table.elements(seen).iter();
            elements.filter(|one| **one == element).count() > 1
        });
        let element = self.word(element);
        self.found("duplicate-elements", key, &txns, || {
            format!("{element} was appended once, but a read returned it twice.")
        });
    }

    fn aborted(&mut self, key: u32, reader: u32, value: u32) {
        let writer = self.writes[self.writers.get(value) as usize].txn;
        let value = self.word(value);
        self.found("G1a", key, &[writer, reader], || {
            format!("{value} was read, although the transaction that wrote it failed.")
        });
    }

    /// A read that does not begin the longest one.
    fn incompatible(&mut self, key: u32, read: &Read, seen: &[u32], order: &[u32], longest: u32) {
        self.torn(key, read.value, seen);
        let by = self.reader(key, |seen| seen == longest);
        let place = seen.iter().zip(order).position(|(one, other)| one != other);
        let [one, other] = [seen, order].map(|list| self.word(list[place.unwrap_or(0)]));
        self.found(
            "incompatible-order",
            key,
            &[&[read.txn], &*by].concat(),
            || {
                format!(
                    "After the same prefix, one transaction read {one} and the other {other}. No \
                 order of the appends explains both."
                )
            },
        );
        for (place, &element) in seen.iter().enumerate() {
            let write = self.writers.get(element);
            if write == NONE {
                self.garbage(key, element);
            } else if seen[..place].contains(&element) {
                self.duplicate(key, element);
            } else if !self.writes[write as usize].committed {
                self.aborted(key, read.txn, element);
            }
        }
        if let Some(last) = seen.last() {
            self.saw_last(key, read.txn, *last);
        }
    }

    /// The first transaction that read such a value of a key.
    fn reader(&self, key: u32, is_such: impl Fn(u32) -> bool) -> Vec<u32> {
        let steps = self.table.on(key).iter();
        let mut steps = steps.filter(|step| step.act() == Act::Read && is_such(step.value()));
        steps.next().map(|step| step.txn()).into_iter().collect()
    }

    /// A transaction saw this version, and none after it.
    fn saw_last(&mut self, key: u32, reader: u32, value: u32) {
        let write = self.writers.get(value);
        if write == NONE {
            return;
        }
        let write = &self.writes[write as usize];
        let (writer, is_last, committed) = (write.txn, write.is_last, write.committed);
        if !committed {
            return;
        }
        if writer == reader {
            let value = self.word(value);
            self.found("future-read", key, &[reader], || {
                format!("The transaction read {value} before its own write of that value.")
            });
        } else if !is_last {
            let value = self.word(value);
            self.found("G1b", key, &[writer, reader], || {
                format!(
                    "{value} was read, but it is an intermediate value: its transaction wrote the \
                 key again."
                )
            });
        }
        self.edge(writer, reader, kind::WR);
    }

    /// Notes who did not get the key from a range; `saw` tells whether a read saw what others had written.
    fn note_misses(&mut self, key: u32, saw: impl Fn(&Read) -> bool) {
        let table = self.table;
        for miss in table.misses(key) {
            if miss.after_write {
                self.found("internal", key, &[miss.txn], || {
                    "The transaction wrote the key, and then missed it in a range read.".into()
                });
                continue;
            }
            let first = self.reads.partition_point(|read| read.txn < miss.txn);
            let own = self.reads[first..].iter();
            let own = own.take_while(|read| read.txn == miss.txn);
            let saw_others = own.clone().any(&saw);
            let saw_none = own.clone().any(|read| !saw(read));
            if saw_others {
                self.found("phantom", key, &[miss.txn], || {
                    "The transaction saw another's write of the key, but missed the key in a \
                     range read."
                        .into()
                });
            }
            // To have read the key itself says more.
            if !saw_none {
                let before_write = miss.before_write && !saw_others;
                self.misses.push((miss.txn, before_write));
            }
        }
        self.all.reads += self.misses.len();
    }

    /// Elements that nobody read come after those that somebody did. At the end were those who read the
    /// last version, and then those who missed the key in a range.
    fn tail(&mut self, key: u32, at_end: &[Vec<u32>; 2], updates: &[(u32, u32, u8)]) {
        let placed = self.writes.iter();
        let placed = placed.filter(|write| write.place != NONE && write.committed);
        let last = placed.clone().max_by_key(|write| write.place);
        let last = last.map(|write| write.txn);
        // The last one that was acknowledged, if that is another one.
        let is_sure = |txn: u32| self.table.outcome(txn) == Kind::Ok;
        let sure = placed.filter(|write| is_sure(write.txn));
        let sure = match last {
            Some(last) if !is_sure(last) => sure.max_by_key(|write| write.place),
            _ => None,
        };
        let sure = sure.map(|write| write.txn);
        let unread = self.writes.iter();
        let unread = unread.filter(|write| write.place == NONE && write.committed && write.is_last);
        let unread: Vec<u32> = unread.map(|write| write.txn).collect();
        for last in last.into_iter().chain(sure) {
            for &txn in &unread {
                self.edge(last, txn, kind::WW);
            }
        }
        self.overtaken(&at_end[0], &unread, kind::RW);
        self.overtaken(&at_end[1], &unread, kind::RANGE_RW);
        if unread.len() > 1 {
            let updates = |txn: u32| updates.contains(&(txn, NONE, kind::RW));
            let loose = unread.iter().map(|txn| (key, *txn, updates(*txn)));
            self.all.loose.extend(loose);
        }
        // Who read the last version and wrote on top of it, as did another one.
        let mut first = None;
        for &(txn, next, kind) in updates {
            let other = if next == NONE { first } else { Some(next) };
            if let Some(other) = other {
                self.lost(key, other, txn, kind);
            }
            if next == NONE {
                first.get_or_insert(txn);
            }
        }
    }

    fn lost(&mut self, key: u32, one: u32, other: u32, kind: u8) {
        if kind == kind::RANGE_RW {
            self.found("G-single", key, &[one, other], || {
                "Both transactions found the key absent and then wrote it, so one overwrote a \
                 value that it had not seen."
                    .into()
            });
            return;
        }
        self.found("lost-update", key, &[one, other], || {
            "Both transactions wrote the key, and the later one had read it without seeing the \
             other's write."
                .into()
        });
    }

    /// Each of these readers saw a version that each of these writers replaced; both are sorted.
    fn overtaken(&mut self, readers: &[u32], writers: &[u32], kind: u8) {
        let readers: Vec<_> = readers.iter().map(|reader| (*reader, 0)).collect();
        let own = |txn: u32| writers.binary_search(&txn).ok();
        self.replaced(&readers, writers, own, kind);
    }

    /// Each reader, with a place, saw a version that all writers from that place on replaced. A reader
    /// may be a writer, too, at its `own` place: it does not come before itself.
    ///
    /// **Cost**: linear, and for each reader that writes the logarithm of the writers.
    fn replaced(
        &mut self,
        readers: &[(u32, usize)],
        writers: &[u32],
        own: impl Fn(u32) -> Option<usize>,
        kind: u8,
    ) {
        if kind & self.unasked != 0 {
            return;
        }
        let (few, many) = (readers.len(), writers.len());
        if many < 2 || few * many <= 2 * (few + many) + 8 {
            for &(reader, from) in readers {
                for &writer in &writers[from..] {
                    self.edge(reader, writer, kind);
                }
            }
            return;
        }
        // A tree of joints, in which one leads to two others or to writers. The first leads to all.
        let (joints, stride) = (self.joints(many), self.stride);
        let node = |at: usize| match writers.get(at.wrapping_sub(many)) {
            Some(writer) => *writer,
            None => joints + stride * narrow(at),
        };
        for at in 1..many {
            for next in [2 * at, 2 * at + 1] {
                self.edge(node(at), node(next), kind::ON);
            }
        }
        let range = |from: usize, to: usize| {
            let (mut from, mut to, mut nodes) = (from + many, to + many, Vec::new());
            while from < to {
                nodes.extend((from % 2 == 1).then(|| node(from)));
                nodes.extend((to % 2 == 1).then(|| node(to - 1)));
                (from, to) = (from.div_ceil(2), to / 2);
            }
            nodes
        };
        for to in range(0, many) {
            self.edge(node(0), to, kind::ON);
        }
        for &(reader, from) in readers {
            match own(reader).filter(|own| *own >= from) {
                None if from == 0 => self.edge(reader, node(0), kind),
                own => {
                    let own = own.unwrap_or(many);
                    for to in range(from, own)
                        .into_iter()
                        .chain(range((own + 1).min(many), many))
                    {
                        self.edge(reader, to, kind);
                    }
                }
            }
        }
    }

    /// So many new joints; the first one.
    fn joints(&mut self, count: usize) -> u32 {
        let first = self.joint;
        self.joint += self.stride * narrow(count);
        self.all.joints = self.joint + 1 - narrow(self.table.txns.len());
        first
    }

    fn register(&mut self, key: u32, steps: &[Step]) {
        let initial = narrow(self.writes.len());
        self.reads.clear();
        for run in steps.chunk_by(|one, other| one.txn() == other.txn()) {
            self.read_register(key, run, initial);
        }
        self.note_misses(key, |read| read.value != initial);
        self.assume(key);
        let mut reads = std::mem::take(&mut self.reads);
        self.all.reads += reads.len();
        reads.sort_by_key(|read| read.value);
        let (mut heads, mut forks) = (0, 0);
        let (mut readers, mut writers) = (Vec::new(), Vec::new());
        // Who replaced the initial version.
        let mut first = None;
        for version in reads.chunk_by(|one, other| one.value == other.value) {
            readers.clear();
            writers.clear();
            readers.extend(version.iter().map(|read| read.txn));
            readers.dedup();
            let updates = version.iter().filter(|read| read.before_write);
            writers.extend(updates.map(|read| read.txn));
            if let [first, others @ ..] = writers.as_slice() {
                forks += others.len();
                let (first, others) = (*first, others.to_vec());
                for other in others {
                    self.lost(key, first, other, kind::RW);
                }
            }
            if version[0].value == initial {
                heads += usize::from(!writers.is_empty());
                first = writers.first().copied();
                let all = self.writes.iter();
                let all = all.filter(|write| write.committed && write.is_last);
                writers.clear();
                writers.extend(all.map(|write| write.txn));
            } else if !self.known.is_empty() {
                writers.extend(self.later(self.version(version[0].value)));
                writers.sort_unstable();
                writers.dedup();
            }
            self.overtaken(&readers, &writers, kind::RW);
        }
        // Who wrote the key without having read it.
        let updates = reads.iter().filter(|read| read.before_write).count();
        let written = self.writes.iter();
        let written = written.filter(|write| write.committed && write.is_last);
        let written: Vec<u32> = written.map(|write| write.txn).collect();
        if !self.misses.is_empty() {
            let misses = self.misses.clone();
            let readers: Vec<u32> = misses.iter().map(|(txn, _)| *txn).collect();
            self.overtaken(&readers, &written, kind::RANGE_RW);
            for (txn, _) in misses.into_iter().filter(|(_, before_write)| *before_write) {
                match first {
                    Some(first) => self.lost(key, first, txn, kind::RANGE_RW),
                    None => first = Some(txn),
                }
            }
        }
        heads += written.len().saturating_sub(updates);
        if heads > 1 || forks > 0 {
            self.all.blind.push(key);
        }
        self.reads = reads;
    }

    fn read_register(&mut self, key: u32, run: &[Step], initial: u32) {
        let mut own = None;
        let mut last_read: Option<usize> = None;
        for step in run {
            let txn = step.txn();
            if step.act() != Act::Read {
                if let (Some(read), None) = (last_read, own) {
                    self.reads[read].before_write = true;
                }
                own = Some(step.value());
                continue;
            }
            let write = match step.value() {
                NIL => initial,
                value => self.writers.get(value),
            };
            let begun = || self.table.calls.initial(self.table.keys[key as usize]);
            let write = if write == NONE && step.value() == begun() {
                initial
            } else {
                write
            };
            if write == NONE {
                self.garbage(key, step.value());
                continue;
            }
            if let Some(own) = own {
                if own != step.value() {
                    let [own, read] = [own, step.value()].map(|value| self.word(value));
                    self.found("internal", key, &[txn], || {
                        format!("The transaction wrote {own} and then read {read}.")
                    });
                    // The weakest levels allow that, but not every value.
                    match self
                        .writes
                        .get(write as usize)
                        .filter(|write| write.txn != txn)
                    {
                        Some(write) if !write.committed => self.aborted(key, txn, step.value()),
                        Some(_) => {
                            self.saw_last(key, txn, step.value());
                            self.overwritten.push((txn, write));
                        }
                        None => {}
                    }
                }
                continue;
            }
            if write != initial {
                let write = &self.writes[write as usize];
                if !write.committed {
                    self.aborted(key, txn, step.value());
                    continue;
                }
                if write.txn == txn {
                    self.saw_last(key, txn, step.value());
                    continue;
                }
            }
            let before = last_read.map(|read| self.reads[read].value);
            if before.is_some_and(|before| before != write) {
                self.found("non-repeatable-read", key, &[txn], || {
                    "The transaction read the key twice, and saw different writes by others.".into()
                });
            }
            if before == Some(write) {
                continue;
            }
            if write != initial {
                self.saw_last(key, txn, step.value());
            }
            last_read = Some(self.reads.len());
            self.reads.push(Read {
                txn,
                value: write,
                seen: 0,
                before_write: false,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::{Reader, Table, kind};
    use crate::calls::Calls;
    use crate::history::Kind;
    use crate::txn::graph::Graph;
    use crate::txn::oracle::{Do, Txn, history};

    #[test]
    fn joints_lead_from_each_reader_to_all_later_writers_but_itself() {
        for seed in 0..2_000 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let txn = |at: u32| Txn {
                process: at,
                begins: 0,
                ends: 1,
                kind: Kind::Ok,
                steps: vec![Do::Append(0, i64::from(at))],
            };
            let txns: Vec<Txn> = (0..40).map(txn).collect();
            let calls = Calls::of(&history(&txns));
            let table = Table::of(&calls);
            let mut reader = Reader::new(&table, 0, 1);
            let mut some =
                |share: f64| -> Vec<u32> { (0..40).filter(|_| rng.random_bool(share)).collect() };
            let (readers, writers) = (some(0.5), some(0.7));
            let from = |reader: u32| reader as usize % 7 * writers.len() / 7;
            let readers: Vec<_> = readers.iter().map(|one| (*one, from(*one))).collect();
            let own = |txn: u32| writers.iter().position(|writer| *writer == txn);
            reader.replaced(&readers, &writers, own, kind::RW);
            let edges = vec![std::mem::take(&mut reader.all.edges)];
            let graph = Graph::new(&calls, &table.txns, reader.all.joints, &edges);
            for (reader_txn, from) in readers {
                let (mut found, mut open) = (Vec::new(), vec![reader_txn]);
                while let Some(node) = open.pop() {
                    for (to, _) in (0..).map_while(|place| graph.step(node, place)) {
                        if to < 40 { &mut found } else { &mut open }.push(to);
                    }
                }
                found.sort_unstable();
                found.dedup();
                let later = writers[from..].iter().copied();
                let later: Vec<u32> = later.filter(|writer| *writer != reader_txn).collect();
                assert_eq!(
                    found, later,
                    "seed {seed}, {reader_txn} from {from} of {writers:?}"
                );
            }
        }
    }
}
