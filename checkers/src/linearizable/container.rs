//! What queues share: elements that are put in and taken out, each
//! at most once.
//!
//! An element is **certainly inside** from the end of its put to the start of its take. A call
//! that found nothing needs an instant at which no element is. All instants that matter are
//! ranks: where nothing is certainly inside, the first and the last instant of it are.
//!
//! A put of unknown outcome whose element no call took is left out, which never hurts: what holds
//! with the element holds without it. If the element was taken, it was put in, at the
//! latest when the take was over.
//!
//! **Names**: "phantom-element" (no call put it in), "dirty-element" (its put failed),
//! "delivered-twice", "taken-before-put", "wrong-empty" (found empty while something was
//! certainly inside).

use std::fmt::Display;
use std::sync::Mutex;

use super::exact::{Contradiction, Finding, Role, Row};
use super::grouping::narrow;
use crate::calls::{Calls, NEVER, NO_VALUE, Rank};
use crate::history::Kind;
use crate::history::dictionary::NIL;
use crate::sorting::sort_by_number;

/// No row, no element.
pub(super) const NOWHERE: u32 = u32::MAX;

/// How many calls of unknown outcome are shown as evidence, where it is their number that counts.
const SHOWN: usize = 16;

/// The element was put in more than once.
const REPEATED: u32 = u32::MAX - 1;

/// The functions of a container, and room to work in.
pub(super) struct Container {
    put: Option<u16>,
    take: Option<u16>,
    /// For each number of a value one more than its element, or zero: one for each worker, so
    /// that a small object costs no more than its rows.
    rooms: Mutex<Vec<Vec<u32>>>,
}

/// A value that was put in and not, or not only, left out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Element {
    /// When its put began.
    pub(super) put_begins: Rank,
    /// When it was certainly put in: no later than its take was over.
    pub(super) put_ends: Rank,
    /// When its take began, but not before its put did; [`NEVER`] if no call took it.
    pub(super) take_begins: Rank,
    /// When it was certainly out.
    pub(super) take_ends: Rank,
    /// The row of its put.
    pub(super) put: u32,
    /// The row of its take, or [`NOWHERE`].
    pub(super) take: u32,
}

impl Element {
    /// Whether it was certainly inside for a while.
    pub(super) fn is_inside(&self) -> bool {
        self.put_ends < self.take_begins
    }
}

/// The calls of one object by element.
pub(super) struct Elements {
    /// In the order in which their puts began.
    pub(super) list: Vec<Element>,
    /// The rows of calls that found nothing, in order.
    pub(super) empties: Vec<u32>,
    /// The rows of takes of unknown outcome, in order.
    pub(super) unknown: Vec<u32>,
    pub(super) power: bool,
}

impl Container {
    pub(super) fn new(calls: &Calls) -> Self {
        Self {
            put: calls.function("enqueue"),
            take: calls.function("dequeue"),
            rooms: Mutex::default(),
        }
    }

    /// Reads a call as the models of `checkers::model` do.
    #[inline]
    pub(super) fn row(&self, calls: &Calls, call: u32) -> Result<Option<Row>, String> {
        let at = call as usize;
        let outcome = calls.outcome[at];
        let f = Some(calls.f[at]);
        let (role, a) = if f == self.put {
            let role = match outcome {
                Kind::Fail => Role::Failed,
                _ if calls.second[at] != NO_VALUE => Role::Other,
                Kind::Ok | Kind::Info | Kind::Invoke => Role::Put,
            };
            (role, calls.argument[at])
        } else if outcome == Kind::Fail {
            return Ok(None);
        } else if f == self.take {
            match (outcome, calls.result(call)) {
                (Kind::Ok, NIL) => (Role::Empty, NIL),
                (Kind::Ok, value) if (value as usize) < calls.values.len() => (Role::Take, value),
                (Kind::Ok, _) => (Role::Other, NIL),
                _ => (Role::TakeUnknown, NIL),
            }
        } else {
            let f = &calls.fs.list()[usize::from(calls.f[at])];
            return Err(format!("{f} is neither enqueue nor dequeue"));
        };
        Ok(Some(Row::of(calls, call, role, a, NO_VALUE)))
    }

    /// The elements of one object, unless that settles it.
    ///
    /// **Cost**: linear; 12 bytes a row, and four for each value of the history.
    pub(super) fn elements(&self, calls: &Calls, rows: &[Row]) -> Result<Elements, Finding> {
        let mut room = self.rooms.lock().expect("no worker panics with it").pop();
        let of = room.get_or_insert_with(|| vec![0; calls.values.len()]);
        let elements = sorted_out(calls, rows, of);
        for row in rows {
            of[row.a as usize] = 0;
        }
        let mut rooms = self.rooms.lock().expect("no worker panics with it");
        rooms.extend(room);
        drop(rooms);
        let mut elements = elements?;
        elements.assign(rows);
        Ok(elements)
    }
}

fn sorted_out(calls: &Calls, rows: &[Row], of: &mut [u32]) -> Result<Elements, Finding> {
    let puts = rows.iter().filter(|row| row.role == Role::Put).count();
    let mut elements = Elements {
        list: Vec::with_capacity(puts),
        empties: Vec::new(),
        unknown: Vec::new(),
        power: false,
    };
    let list = &mut elements.list;
    // An element that repeats, or is nil, needs a search if nothing else contradicts.
    let mut needs_search = false;
    for (at, row) in rows.iter().enumerate() {
        match row.role {
            Role::Put if of[row.a as usize] != 0 => {
                list[of[row.a as usize] as usize - 1].take = REPEATED;
                needs_search = true;
            }
            Role::Put => {
                needs_search |= row.a == NIL;
                list.push(Element {
                    put_begins: row.begins,
                    put_ends: row.ends,
                    take_begins: NEVER,
                    take_ends: NEVER,
                    put: narrow(at),
                    take: NOWHERE,
                });
                of[row.a as usize] = narrow(list.len());
            }
            Role::Other => return Err(Finding::Search),
            Role::Empty => elements.empties.push(narrow(at)),
            Role::TakeUnknown => elements.unknown.push(narrow(at)),
            _ => {}
        }
    }
    for (at, row) in rows.iter().enumerate() {
        if row.role != Role::Take {
            continue;
        }
        elements.power = true;
        let Some(element) = of[row.a as usize].checked_sub(1) else {
            return Err(unknown_element(calls, rows, row).into());
        };
        let element = &mut list[element as usize];
        match element.take {
            REPEATED => continue,
            NOWHERE => {}
            before => {
                let words = Words { calls, rows };
                let calls = [element.put, before, narrow(at)];
                let conclusion = format!(
                    "{} was inserted once and removed twice.",
                    words.value(element.put)
                );
                return Err(words.violated("delivered-twice", &calls, conclusion));
            }
        }
        element.take = narrow(at);
        element.take_begins = row.begins.max(element.put_begins);
        element.take_ends = row.ends;
        element.put_ends = element.put_ends.min(row.ends);
        if row.ends < element.put_begins {
            let words = Words { calls, rows };
            let calls = [element.put, element.take];
            let conclusion = format!(
                "{} was removed before any client began to insert it.",
                words.value(element.put)
            );
            return Err(words.violated("taken-before-put", &calls, conclusion));
        }
    }
    if needs_search {
        return Err(Finding::Search);
    }
    elements.power |= !elements.empties.is_empty();
    elements.power &= !list.is_empty();
    list.retain(|element| element.put_ends != NEVER);
    Ok(elements)
}

fn unknown_element(calls: &Calls, rows: &[Row], take: &Row) -> Contradiction {
    let value = calls.value(take.a);
    let is_failed = |row: &&Row| row.role == Role::Failed && row.a == take.a;
    match rows.iter().find(is_failed) {
        Some(put) => Contradiction {
            name: "dirty-element",
            calls: vec![put.call, take.call],
            conclusion: format!("Every insert of {value} failed, but a client received it."),
        },
        None => Contradiction {
            name: "phantom-element",
            calls: vec![take.call],
            conclusion: format!("A client received {value}, which no client inserted."),
        },
    }
}

impl Elements {
    /// Lets takes of unknown outcome have taken what no other call took: the k-th of them the
    /// k-th element, in the order in which these were certainly inside.
    ///
    /// **Cost**: O(n log n).
    fn assign(&mut self, rows: &[Row]) {
        for (&take, element) in self.unknown.iter().zip(self.left()) {
            let element = &mut self.list[element as usize];
            element.take = take;
            element.take_begins = rows[take as usize].begins.max(element.put_begins);
        }
    }

    /// Elements that no call is known to have taken, in the order in which they were put in.
    fn left(&self) -> Vec<u32> {
        let is_left = |&element: &u32| self.list[element as usize].take == NOWHERE;
        let mut left: Vec<u32> = (0..narrow(self.list.len())).filter(is_left).collect();
        sort_by_number(&mut left, |&element| self.list[element as usize].put_ends);
        left
    }

    /// Where something is certainly inside, as open intervals that do not overlap, in order.
    ///
    /// **Cost**: O(n log n).
    pub(super) fn filled(&self) -> Filled {
        let mut inside: Vec<(Rank, Rank)> = self
            .list
            .iter()
            .filter(|element| element.is_inside())
            .map(|element| (element.put_ends, element.take_begins))
            .collect();
        inside.sort_unstable();
        let mut filled = Filled::default();
        for (from, to) in inside {
            filled.add(from, to);
        }
        filled
    }

    /// A call that found nothing though something was certainly inside all the while.
    pub(super) fn wrong_empty(&self, rows: &[Row], filled: &Filled) -> Option<u32> {
        let is_wrong = |&&empty: &&u32| {
            let row = &rows[empty as usize];
            filled.first_gap(row.begins) > row.ends
        };
        self.empties.iter().find(is_wrong).copied()
    }

    /// The contradiction of a call that found nothing.
    pub(super) fn explain_empty(&self, words: &Words<'_>, empty: u32) -> Finding {
        let row = &words.rows[empty as usize];
        let chain = self.cover(row.begins, row.ends);
        let mut rows = vec![empty];
        rows.extend(self.rows_of(&chain));
        let suspected = self.suspected(words.rows, &chain, row.ends, &mut rows);
        let conclusion = format!(
            "An operation found it empty, but it held {} the whole time{suspected}.",
            words.list(
                chain.iter().map(|&element| self.list[element as usize].put),
                "or"
            )
        );
        words.violated("wrong-empty", &rows, conclusion)
    }

    /// As few elements as there can be of which one is certainly inside at every instant between
    /// these, both included.
    fn cover(&self, from: Rank, to: Rank) -> Vec<u32> {
        let until = |element: u32| self.list[element as usize].take_begins;
        let mut inside: Vec<u32> = (0..narrow(self.list.len()))
            .filter(|&element| self.list[element as usize].is_inside())
            .collect();
        sort_by_number(&mut inside, |&element| self.list[element as usize].put_ends);
        let mut inside = inside.into_iter().peekable();
        let (mut chain, mut at, mut longest) = (Vec::new(), from, None);
        while at <= to && at != NEVER {
            let is_in = |element: &u32| self.list[*element as usize].put_ends < at;
            while let Some(element) = inside.next_if(is_in) {
                if longest.is_none_or(|longest| until(longest) < until(element)) {
                    longest = Some(element);
                }
            }
            let Some(element) = longest.filter(|&element| until(element) > at) else {
                break;
            };
            chain.push(element);
            at = until(element);
        }
        chain
    }

    /// If some of these elements may have been taken by calls of unknown outcome, why those that
    /// began in time are too few; adds them and what they may have taken.
    pub(super) fn suspected(
        &self,
        rows: &[Row],
        elements: &[u32],
        until: Rank,
        evidence: &mut Vec<u32>,
    ) -> String {
        let is_left = |element: &Element| element.take_ends == NEVER;
        let in_time = |&&take: &&u32| rows[take as usize].begins <= until;
        let takes = self.unknown.iter().filter(in_time).count();
        if takes == 0
            || !elements
                .iter()
                .any(|&element| is_left(&self.list[element as usize]))
        {
            return String::new();
        }
        evidence.extend(self.unknown.iter().take(takes.min(SHOWN)));
        let in_time = |element: &&Element| is_left(element) && element.put_ends <= until;
        let left = self.list.iter().filter(in_time);
        evidence.extend(left.take(SHOWN).map(|element| element.put));
        format!(". The indeterminate removals ({takes}) are too few to explain that")
    }

    /// The rows of these elements.
    pub(super) fn rows_of(&self, elements: &[u32]) -> Vec<u32> {
        let mut rows = Vec::new();
        for &element in elements {
            let element = &self.list[element as usize];
            rows.push(element.put);
            rows.extend((element.take != NOWHERE).then_some(element.take));
        }
        rows
    }
}

/// Where something is certainly inside: open intervals that do not overlap, in order.
#[derive(Default)]
pub(super) struct Filled {
    intervals: Vec<(Rank, Rank)>,
}

impl Filled {
    /// Adds an interval that starts no earlier than all before it.
    #[inline]
    pub(super) fn add(&mut self, from: Rank, to: Rank) {
        match self.intervals.last_mut() {
            Some((_, end)) if from < *end => *end = to.max(*end),
            _ => self.intervals.push((from, to)),
        }
    }

    /// The first instant from this one on at which nothing is certainly inside.
    pub(super) fn first_gap(&self, from: Rank) -> Rank {
        let before = self.intervals.partition_point(|(start, _)| *start < from);
        match before.checked_sub(1).map(|last| self.intervals[last]) {
            Some((_, end)) => end.max(from),
            None => from,
        }
    }
}

/// Rows in words.
pub(super) struct Words<'c> {
    pub(super) calls: &'c Calls,
    pub(super) rows: &'c [Row],
}

impl Words<'_> {
    /// The value of a row.
    pub(super) fn value(&self, row: u32) -> impl Display {
        self.calls.value(self.rows[row as usize].a)
    }

    /// Some values, each once: "1, 2 or 3".
    pub(super) fn list(&self, rows: impl Iterator<Item = u32>, last: &str) -> String {
        const SHOWN: usize = 6;
        let values: Vec<String> = rows.map(|row| self.value(row).to_string()).collect();
        match values.as_slice() {
            [] => String::new(),
            [one] => one.clone(),
            [some @ .., end] if some.len() < SHOWN => format!("{} {last} {end}", some.join(", ")),
            many => {
                let shown = many[..SHOWN].join(", ");
                format!("{shown} {last} one of {} others", many.len() - SHOWN)
            }
        }
    }

    /// A violation that these rows prove.
    pub(super) fn violated(&self, name: &'static str, rows: &[u32], conclusion: String) -> Finding {
        let mut calls: Vec<u32> = rows
            .iter()
            .map(|&row| self.rows[row as usize].call)
            .collect();
        calls.sort_unstable();
        calls.dedup();
        Contradiction {
            name,
            calls,
            conclusion,
        }
        .into()
    }
}
