//! A history of one object as the engines see it: numbers, slots and bits.
//!
//! Calls that are equal share a **class**. A required call has a **slot**, a bit that is free
//! again once it has returned, so a configuration is as wide as the window of concurrent
//! calls and no wider. Calls of unknown outcome never return; of one class they are
//! interchangeable, so a configuration only counts how many of them it has used.

use super::space::AnyModel;
pub(super) use crate::by_key::narrow;
use crate::calls::{NEVER, Rank};

/// No such thing.
pub(super) const NONE: u32 = u32::MAX;

/// The bits of a configuration that hold its state.
pub(super) const STATE_BITS: u32 = 32;

/// A decoded call, or its number, with its interval; one that never returned is optional.
#[derive(Clone, Copy, Debug)]
pub(in crate::linearizable) struct Item<C = u32> {
    pub(in crate::linearizable) call: C,
    pub(in crate::linearizable) begins: Rank,
    pub(in crate::linearizable) ends: Rank,
}

impl<C> Item<C> {
    pub(in crate::linearizable) fn is_required(&self) -> bool {
        self.ends != NEVER
    }
}

/// What happens next in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Begin(u32),
    End(u32),
}

/// A call as the engines see it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Task {
    pub(super) class: u32,
    /// The position of its end among the events; [`NONE`] if it is optional.
    pub(super) end: u32,
    /// The bit of its slot, if it is required.
    pub(super) bit: u32,
}

/// Where a class counts the optional calls that were used: one bit if there is but one call,
/// else a field with a zero bit above it, so that whole words of fields can be compared.
#[derive(Clone, Copy, Debug)]
pub(super) struct Field {
    pub(super) shift: u32,
    pub(super) mask: u64,
}

impl Field {
    pub(super) fn get(self, words: &[u64]) -> u64 {
        words[self.shift as usize / 64] >> (self.shift % 64) & self.mask
    }

    pub(super) fn increment(self, words: &mut [u64]) {
        words[self.shift as usize / 64] += 1 << (self.shift % 64);
    }
}

/// The searchable form of one object's calls.
#[derive(Debug)]
pub(super) struct Shape {
    pub(super) events: Vec<Event>,
    pub(super) tasks: Vec<Task>,
    /// For each task its position among the items.
    pub(super) items: Vec<u32>,
    /// For each class: whether its calls only observe.
    pub(super) observes: Vec<bool>,
    /// For each class: where it counts optional calls.
    pub(super) fields: Vec<Option<Field>>,
    /// How many words a configuration needs.
    pub(super) words: usize,
    /// The bits of slots of observing calls may change over time; those of counters do not:
    /// the bits of single optional calls.
    pub(super) singles: Vec<u64>,
    /// The bits of wider counters.
    pub(super) counters: Vec<u64>,
    /// The zero bit above each wider counter.
    pub(super) guards: Vec<u64>,
}

impl Shape {
    pub(super) fn classes(&self) -> usize {
        self.observes.len()
    }

    /// Prepares `items` for search, which have all calls of the model; of those without a return,
    /// the useless ones are left out.
    pub(super) fn new(model: &dyn AnyModel, items: &[Item]) -> Self {
        let observes: Vec<bool> = (0..model.calls())
            .map(|call| model.observes(call))
            .collect();
        let mut required = vec![false; observes.len()];
        for item in items {
            required[item.call as usize] |= item.is_required();
        }
        let useful = model.useful(&required);
        let deadlines = deadlines(model, items, &observes);
        let mut order: Vec<(Rank, Edge, u32)> = Vec::with_capacity(items.len() * 2);
        for ((position, item), deadline) in (0..).zip(items).zip(&deadlines) {
            let class = item.call as usize;
            if *deadline != NEVER {
                let edge = if item.is_required() {
                    Edge::Return
                } else {
                    Edge::Seen
                };
                order.push((item.begins, Edge::Start, position));
                order.push((*deadline, edge, position));
            } else if !observes[class] && useful[class] {
                order.push((item.begins, Edge::Start, position));
            }
        }
        // At equal times beginnings come first: such calls are concurrent.
        order.sort_unstable();
        let mut optional = vec![0_u64; observes.len()];
        let mut events = Vec::with_capacity(order.len());
        let mut tasks = Vec::new();
        let mut sources = Vec::new();
        let mut task_of = vec![NONE; items.len()];
        let mut free: Vec<u32> = Vec::new();
        let mut slots = 0;
        for (_, edge, item) in order {
            let position = narrow(events.len());
            if edge != Edge::Start {
                let task = task_of[item as usize];
                let done: &mut Task = &mut tasks[task as usize];
                done.end = position;
                free.push(done.bit);
                events.push(Event::End(task));
                continue;
            }
            let class = items[item as usize].call;
            let bit = if deadlines[item as usize] != NEVER {
                free.pop().unwrap_or_else(|| {
                    slots += 1;
                    STATE_BITS + slots - 1
                })
            } else {
                optional[class as usize] += 1;
                NONE
            };
            let task = narrow(tasks.len());
            task_of[item as usize] = task;
            sources.push(item);
            tasks.push(Task {
                class,
                end: NONE,
                bit,
            });
            events.push(Event::Begin(task));
        }
        let mut shape = Self {
            events,
            tasks,
            items: sources,
            fields: vec![None; observes.len()],
            observes,
            words: 0,
            singles: Vec::new(),
            counters: Vec::new(),
            guards: Vec::new(),
        };
        shape.lay_out((STATE_BITS + slots) as usize, &optional);
        shape
    }

    /// Finds room for the counters above the slots.
    fn lay_out(&mut self, mut next: usize, optional: &[u64]) {
        let (mut singles, mut counters, mut guards) = (Vec::new(), Vec::new(), Vec::new());
        for (class, &count) in optional.iter().enumerate() {
            if count == 0 {
                continue;
            }
            let width = (64 - count.leading_zeros()) as usize;
            let room = if count == 1 { 1 } else { width + 1 };
            if next / 64 != (next + room - 1) / 64 {
                next = next.next_multiple_of(64);
            }
            self.fields[class] = Some(Field {
                shift: narrow(next),
                mask: (1 << width) - 1,
            });
            if count == 1 {
                singles.push(next);
            } else {
                counters.extend(next..next + width);
                guards.push(next + width);
            }
            next += room;
        }
        self.words = next.div_ceil(64);
        let words = self.words;
        let bits = |of: Vec<usize>| {
            let mut bits = vec![0; words];
            for bit in of {
                bits[bit / 64] |= 1 << (bit % 64);
            }
            bits
        };
        self.singles = bits(singles);
        self.counters = bits(counters);
        self.guards = bits(guards);
    }
}

/// The ends of a call, in their order at equal times.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Edge {
    Start,
    Return,
    /// Another call has returned that needed this one.
    Seen,
}

/// By when each call has taken effect. One of unknown outcome that alone makes a state has done so when that state
/// is first seen. It then gives its slot back, so configurations do not grow with the history.
fn deadlines(model: &dyn AnyModel, items: &[Item], observes: &[bool]) -> Vec<Rank> {
    let mut deadlines = Vec::from_iter(items.iter().map(|item| item.ends));
    if !deadlines.contains(&NEVER) {
        return deadlines;
    }
    let ends = model.ends();
    let states = ends
        .iter()
        .flatten()
        .flatten()
        .max()
        .map_or(1, |most| *most as usize + 1);
    let (mut makers, mut seen) = (vec![0_u32; states], vec![NEVER; states]);
    makers[0] = 1;
    for item in items {
        let [needs, makes] = ends[item.call as usize];
        match makes {
            _ if observes[item.call as usize] => {}
            Some(state) => makers[state as usize] += 1,
            None => return deadlines,
        }
        if let Some(state) = needs {
            seen[state as usize] = seen[state as usize].min(item.ends);
        }
    }
    for (item, deadline) in items.iter().zip(&mut deadlines) {
        if let [_, Some(state)] = ends[item.call as usize]
            && !item.is_required()
            && !observes[item.call as usize]
            && makers[state as usize] == 1
            && seen[state as usize] >= item.begins
        {
            *deadline = seen[state as usize];
        }
    }
    deadlines
}
