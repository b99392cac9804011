//! A model's calls and states as numbers, and its steps as a table.
//!
//! The rest of the search sees only numbers, so it is compiled once for all models.

use std::rc::Rc;

use rustc_hash::FxHashMap;

use super::list_bytes;
use super::problem::{Item, NONE, narrow};
use crate::history::{Call, Value};
use crate::model::{Distinct, Model, Object};

/// No state: the call is not possible.
pub(super) const NO: u32 = u32::MAX;
/// Not computed yet.
const UNKNOWN: u32 = u32::MAX - 1;

/// With more classes than this, steps are remembered in a cache rather than a full table.
const TABLE_CLASSES: usize = 256;
const CACHE_LINES: usize = 1 << 16;

/// The objects that a call touches, and the number of what it asks of the model.
pub(super) type Decoded = (Vec<Object>, Result<Option<u32>, String>);

/// A [`Model`] of any type in its initial state, and calls that it knows by number.
pub(in crate::linearizable) trait AnyModel: Send + Sync {
    /// See [`Model::IMPERSONAL`].
    fn is_impersonal(&self) -> bool;

    /// Decodes a call, which gets the next number.
    fn decode(&mut self, call: &Call<'_>) -> Decoded;

    /// The same model with the calls of these items only. They are numbered anew, and equal ones
    /// share a number.
    fn with_calls_of(&self, items: &mut [Item]) -> Box<dyn AnyModel>;

    /// See [`Model::holding`]; without calls.
    fn holding(&self, value: &Value) -> Box<dyn AnyModel>;

    /// How many calls it knows.
    fn calls(&self) -> u32;

    /// See [`Model::observes`].
    fn observes(&self, call: u32) -> bool;

    /// See [`Model::can_fail`].
    fn can_fail(&self, call: u32) -> bool;

    /// See [`Model::useful`]; for each call it is known whether it is required.
    fn useful(&self, required: &[bool]) -> Vec<bool>;

    /// [`Model::ends`] of each call, with states by number; the initial one is 0.
    fn ends(&self) -> Vec<[Option<u32>; 2]>;

    /// The states that the calls lead to: all of them, or of those that no call can distinguish
    /// one.
    fn states(&self, all: bool) -> Box<dyn Source + '_>;
}

/// The only [`AnyModel`].
pub(in crate::linearizable) struct Numbered<M: Model> {
    initial: M,
    pub(super) calls: Vec<M::Call>,
    /// Replaces the decoding of `M`, for a model that is configured at run time.
    pub(super) decoder: Option<Decode<M>>,
}

/// The object of an operation, and what it asks of the model.
pub(crate) type Decode<M> =
    std::sync::Arc<dyn Fn(&Call<'_>) -> (Object, Option<<M as Model>::Call>) + Send + Sync>;

impl<M: Model> Numbered<M> {
    pub(in crate::linearizable) fn new(initial: M) -> Self {
        Self {
            initial,
            calls: Vec::new(),
            decoder: None,
        }
    }
}

impl<M: Model> AnyModel for Numbered<M> {
    fn is_impersonal(&self) -> bool {
        M::IMPERSONAL
    }

    fn decode(&mut self, call: &Call<'_>) -> Decoded {
        let number = |decoded| {
            self.calls.push(decoded);
            narrow(self.calls.len() - 1)
        };
        if let Some(decode) = &self.decoder {
            let (object, decoded) = decode(call);
            return (vec![object], Ok(decoded.map(number)));
        }
        let decoded = M::decode(call).map(|decoded| decoded.map(number));
        (M::objects(call), decoded)
    }

    fn with_calls_of(&self, items: &mut [Item]) -> Box<dyn AnyModel> {
        let mut ids: FxHashMap<&M::Call, u32> = FxHashMap::default();
        let mut calls = Vec::new();
        for item in items {
            let call = &self.calls[item.call as usize];
            item.call = *ids.entry(call).or_insert_with(|| {
                calls.push(call.clone());
                narrow(calls.len() - 1)
            });
        }
        let initial = self.initial.clone();
        Box::new(Self {
            initial,
            calls,
            decoder: self.decoder.clone(),
        })
    }

    fn holding(&self, value: &Value) -> Box<dyn AnyModel> {
        Box::new(Self::new(self.initial.holding(value)))
    }

    fn calls(&self) -> u32 {
        narrow(self.calls.len())
    }

    fn observes(&self, call: u32) -> bool {
        M::observes(&self.calls[call as usize])
    }

    fn can_fail(&self, call: u32) -> bool {
        M::can_fail(&self.calls[call as usize])
    }

    fn useful(&self, required: &[bool]) -> Vec<bool> {
        let calls = self.calls.iter().zip(required.iter().copied());
        M::useful(&calls.collect::<Vec<_>>())
    }

    fn ends(&self) -> Vec<[Option<u32>; 2]> {
        let mut ids: FxHashMap<M, u32> = FxHashMap::default();
        ids.insert(self.initial.clone(), 0);
        let mut number = |state: M| {
            let next = narrow(ids.len());
            *ids.entry(state).or_insert(next)
        };
        let ends = self.calls.iter().map(M::ends);
        ends.map(|ends| ends.map(|state| state.map(&mut number)))
            .collect()
    }

    fn states(&self, all: bool) -> Box<dyn Source + '_> {
        Box::new(States::new(self, all))
    }
}

/// The steps that have not been taken before.
pub(in crate::linearizable) trait Source {
    fn step(&mut self, state: u32, class: u32) -> u32;
    /// See [`Model::shown`].
    fn shown(&self, state: u32) -> String;
    /// Forgets every state but these, which get the numbers of their positions.
    fn keep(&mut self, states: &[u32]);
    fn len(&self) -> usize;
    /// How much memory the states take.
    fn bytes(&self) -> usize;
    /// See [`Model::leads_to`].
    fn leads(&self, state: u32, observing: u32) -> bool;
    /// See [`Model::enables`].
    fn enables(&self, class: u32, observing: u32) -> bool;
}

/// States that were met, numbered in the order of the meeting; the initial one is 0.
struct States<'p, M: Model> {
    classes: &'p [M::Call],
    states: Vec<Rc<M>>,
    ids: FxHashMap<Rc<M>, u32>,
    /// Whether every state is wanted, also those that can be left out.
    all: bool,
    /// Which states the calls can distinguish. All others have one number.
    distinct: Option<Distinct<'p, M>>,
    /// The state that stands for all that the calls cannot distinguish.
    other: Option<u32>,
    /// What the states hold outside themselves.
    heap: usize,
}

/// What a state takes beside what the model counts: its two counters, its places in the list
/// and in the table, and the room that both keep free.
const BYTES_A_STATE: usize = 64;

impl<'p, M: Model> States<'p, M> {
    fn new(model: &'p Numbered<M>, all: bool) -> Self {
        let mut states = Self {
            classes: &model.calls,
            states: Vec::new(),
            ids: FxHashMap::default(),
            all,
            distinct: if all { None } else { M::distinct(&model.calls) },
            other: None,
            heap: 0,
        };
        states.other = (!states.is_distinct(&model.initial)).then_some(0);
        states.add(Rc::new(model.initial.clone()));
        states
    }

    fn is_distinct(&self, state: &M) -> bool {
        (self.distinct.as_ref()).is_none_or(|distinct| distinct(state))
    }

    fn add(&mut self, state: Rc<M>) -> u32 {
        let id = narrow(self.states.len());
        assert!(id < UNKNOWN, "fewer than four billion states");
        self.heap += state.heap_bytes();
        self.states.push(Rc::clone(&state));
        self.ids.insert(state, id);
        id
    }
}

fn place(states: &[u32], of: u32) -> Option<u32> {
    states.iter().position(|&state| state == of).map(narrow)
}

impl<M: Model> Source for States<'_, M> {
    fn step(&mut self, state: u32, class: u32) -> u32 {
        let call = &self.classes[class as usize];
        let Some(next) = self.states[state as usize].step(call) else {
            return NO;
        };
        let is_distinct = self.is_distinct(&next);
        let known = if is_distinct {
            self.ids.get(&next).copied()
        } else {
            self.other
        };
        assert!(
            known == Some(state) || !M::observes(call),
            "the model says that {call:?} only observes, but it changes the state"
        );
        known.unwrap_or_else(|| {
            let id = self.add(Rc::new(next));
            if !is_distinct {
                self.other = Some(id);
            }
            id
        })
    }

    fn shown(&self, state: u32) -> String {
        self.states[state as usize].shown()
    }

    fn keep(&mut self, states: &[u32]) {
        self.other = self.other.and_then(|other| place(states, other));
        let old = std::mem::take(&mut self.states);
        self.ids.clear();
        self.heap = 0;
        for &id in states {
            self.add(Rc::clone(&old[id as usize]));
        }
    }

    fn len(&self) -> usize {
        self.states.len()
    }

    fn bytes(&self) -> usize {
        self.heap + self.states.len() * (size_of::<M>() + BYTES_A_STATE)
    }

    fn leads(&self, state: u32, observing: u32) -> bool {
        self.all || self.states[state as usize].leads_to(&self.classes[observing as usize])
    }

    fn enables(&self, class: u32, observing: u32) -> bool {
        let [class, observing] = [class, observing].map(|class| &self.classes[class as usize]);
        self.all || M::enables(class, observing)
    }
}

/// Steps, each computed once where the table has room.
pub(super) struct Steps<'s> {
    source: Box<dyn Source + 's>,
    classes: usize,
    /// A row a state; empty if there are too many classes for that.
    table: Vec<u32>,
    cache: Vec<(u32, u32, u32)>,
}

impl<'s> Steps<'s> {
    pub(super) fn new(source: Box<dyn Source + 's>, classes: usize) -> Self {
        let cache = if classes > TABLE_CLASSES {
            vec![(NONE, NONE, NONE); CACHE_LINES]
        } else {
            Vec::new()
        };
        Self {
            source,
            classes,
            table: Vec::new(),
            cache,
        }
    }

    #[inline]
    pub(super) fn step(&mut self, state: u32, class: u32) -> u32 {
        if self.cache.is_empty() {
            let place = state as usize * self.classes + class as usize;
            match self.table.get(place) {
                Some(&next) if next != UNKNOWN => next,
                _ => self.fill(place, state, class),
            }
        } else {
            let hash =
                (u64::from(state) << 32 | u64::from(class)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
            let place = (hash >> 40) as usize % CACHE_LINES;
            let line = self.cache[place];
            if (line.0, line.1) == (state, class) {
                return line.2;
            }
            let next = self.source.step(state, class);
            self.cache[place] = (state, class, next);
            next
        }
    }

    #[cold]
    fn fill(&mut self, place: usize, state: u32, class: u32) -> u32 {
        let next = self.source.step(state, class);
        if place >= self.table.len() {
            let rows = self.source.len().max(state as usize + 1);
            self.table.resize(rows * self.classes, UNKNOWN);
        }
        self.table[place] = next;
        next
    }

    /// A state in words.
    pub(super) fn shown(&self, state: u32) -> String {
        self.source.shown(state)
    }

    /// How many states are held.
    pub(super) fn len(&self) -> usize {
        self.source.len()
    }

    /// Whether a call that only observes can still be possible after this state, if none that is
    /// pending enables it.
    pub(super) fn leads(&self, state: u32, observing: u32) -> bool {
        self.source.leads(state, observing)
    }

    pub(super) fn enables(&self, class: u32, observing: u32) -> bool {
        self.source.enables(class, observing)
    }

    /// How much memory the states and the steps take.
    pub(super) fn bytes(&self) -> usize {
        // Every configuration may need a new row.
        let steps = list_bytes(&self.table, self.classes * 64);
        steps + self.cache.len() * size_of::<(u32, u32, u32)>() + self.source.bytes()
    }

    /// See [`Source::keep`].
    pub(super) fn keep(&mut self, states: &[u32]) {
        self.source.keep(states);
        self.table.clear();
        self.cache.fill((NONE, NONE, NONE));
    }
}
