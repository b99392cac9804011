//! How well a reading explains the results. This is no check: it counts, in one sweep, the results
//! that are roughly as expected and those that are not. A wrong reading is surprised by a large share
//! of them, and a bug by a few.

use std::collections::BTreeSet;

use super::shapes::{fields, items, number};
use crate::calls::operations::Role;
use crate::calls::{BEFORE, Calls, NEVER, NO_VALUE, Rank};
use crate::hash::Table;
use crate::history::Kind;
use crate::history::dictionary::{FALSE, NIL, TRUE};

/// How many calls are swept.
const CALLS: usize = 20_000;
/// How many elements of results are looked at.
const ELEMENTS: usize = 2_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Fit {
    /// By function: the results that confirm its role.
    pub(super) support: Vec<usize>,
    pub(super) expected: usize,
    pub(super) surprises: usize,
    /// How many objects have a result that is as expected.
    pub(super) objects: usize,
}

impl Fit {
    /// Whether many results are as expected, and few are not.
    pub(super) fn is_good(&self) -> bool {
        self.expected >= 10 && self.expected >= 10 * self.surprises
    }

    /// With these roles, by the place of a function.
    pub(super) fn of(calls: &Calls, roles: &[Role]) -> Self {
        let role = |at: usize| roles[usize::from(calls.f[at])];
        let is_refused = |at: usize| {
            let reads = matches!(role(at), Role::Read | Role::Get | Role::Contains);
            calls.outcome[at] == Kind::Fail
                || !reads && calls.result[at] == FALSE && calls.argument[at] != FALSE
        };
        let mut objects: Table<u32, Object> = Table::default();
        let mut events = Vec::new();
        for at in (0..calls.len().min(CALLS)).filter(|at| !is_refused(*at)) {
            objects.entry(calls.key[at]).or_default().roles |= role(at).bit();
            events.push((calls.begins[at], false, at));
            events.extend((calls.ends[at] != NEVER).then_some((calls.ends[at], true, at)));
        }
        events.sort_unstable();
        let mut sweep = Sweep {
            calls,
            roles,
            fit: Self {
                support: vec![0; roles.len()],
                ..Self::default()
            },
            before: vec![Past::default(); calls.len().min(CALLS)],
            elements: 0,
        };
        // Later calls are not swept, and may explain what is read after they began.
        let horizon = calls.begins.get(CALLS).copied().unwrap_or(NEVER);
        for (_, is_end, at) in events.into_iter().take_while(|event| event.0 < horizon) {
            let object = objects.entry(calls.key[at]).or_default();
            let expected = sweep.fit.expected;
            match is_end {
                false => sweep.invoke(object, role(at), at),
                true => sweep.complete(object, role(at), at),
            }
            if sweep.fit.expected > expected && !std::mem::replace(&mut object.is_confirmed, true) {
                sweep.fit.objects += 1;
            }
            if sweep.elements > ELEMENTS {
                break;
            }
        }
        sweep.fit
    }
}

/// Those that are not far worse than the best, the best first.
pub(super) fn plausible<T>(mut all: Vec<(Fit, T)>) -> Vec<(Fit, T)> {
    all.sort_by_key(|(fit, _)| fit.surprises);
    // A reading that explains nothing is surprised by nothing.
    let best = all.iter().find(|(fit, _)| fit.expected > 0);
    if let Some(best) = best.map(|(fit, _)| fit.surprises) {
        all.retain(|(fit, _)| fit.surprises < 2 * best + 2 || 5 * fit.surprises < fit.expected);
    }
    all
}

/// What was over when a call began.
#[derive(Clone, Copy, Default)]
struct Past {
    /// The latest start of a write.
    write: Rank,
    /// How many elements were added, and by how much a counter rose and fell.
    added: usize,
    sums: [i128; 2],
}

/// The call that wrote or added a value.
#[derive(Clone, Copy)]
struct Source {
    f: u16,
    begins: Rank,
    ends: Rank,
    /// The function that removed or took it.
    gone: Option<u16>,
    is_seen: bool,
}

#[derive(Default)]
struct Object {
    roles: u64,
    is_confirmed: bool,
    past: Past,
    sources: Table<u32, Source>,
    /// Acknowledged elements, in order.
    added: Vec<u32>,
    /// Values that have caused a surprise: each does so once.
    blamed: BTreeSet<u32>,
    /// By how much a counter may have risen and fallen, and by how much it was found to be off.
    begun: [i128; 2],
    offset: i128,
    /// The functions that have changed a counter since it was read.
    changers: BTreeSet<u16>,
    longest: Vec<u32>,
    total: Option<i128>,
    holders: BTreeSet<u32>,
}

impl Object {
    fn has(&self, roles: &[Role]) -> bool {
        roles.iter().any(|role| self.roles & role.bit() != 0)
    }
}

struct Sweep<'c> {
    calls: &'c Calls,
    roles: &'c [Role],
    fit: Fit,
    before: Vec<Past>,
    elements: usize,
}

impl Sweep<'_> {
    fn expect(&mut self, functions: impl IntoIterator<Item = u16>) {
        self.fit.expected += 1;
        for f in functions {
            self.fit.support[usize::from(f)] += 1;
        }
    }

    fn judge(&mut self, is_expected: bool, f: u16) {
        match is_expected {
            true => self.expect([f]),
            false => self.fit.surprises += 1,
        }
    }

    fn blame(&mut self, object: &mut Object, value: u32) {
        self.fit.surprises += usize::from(object.blamed.insert(value));
    }

    /// By how much a call changes a counter: up, and down.
    fn change(&self, role: Role, at: usize) -> [i128; 2] {
        let by = i128::from(number(self.calls, self.calls.argument[at]).unwrap_or(1));
        let by = if role == Role::Decrement { -by } else { by };
        [by.max(0), by.min(0)]
    }

    fn invoke(&mut self, object: &mut Object, role: Role, at: usize) {
        use Role::{Add, Append, Cas, Decrement, Delete, Enqueue, Increment, Push, Put, Write};
        let calls = self.calls;
        self.before[at] = object.past;
        if matches!(role, Add | Increment | Decrement) {
            let by = self.change(role, at);
            object.begun = [0, 1].map(|way| object.begun[way] + by[way]);
        }
        let value = match (role, calls.second[at]) {
            (Delete, _) => NIL,
            (Cas, new) => new,
            (Write | Put | Add | Append | Enqueue | Push, NO_VALUE) => calls.argument[at],
            // A pair has a number if the completion repeats it.
            (Write | Put | Add | Append | Enqueue | Push, _) => calls.result[at],
            (Role::Remove, _) => {
                if let Some(source) = object.sources.get_mut(&calls.argument[at]) {
                    source.gone = Some(calls.f[at]);
                }
                return;
            }
            _ => return,
        };
        let earlier = object.sources.get(&value).map_or(BEFORE, |one| one.ends);
        let source = Source {
            f: calls.f[at],
            begins: calls.begins[at],
            ends: calls.ends[at].max(earlier),
            gone: None,
            is_seen: false,
        };
        object.sources.insert(value, source);
    }

    fn complete(&mut self, object: &mut Object, role: Role, at: usize) {
        let calls = self.calls;
        let (f, argument, result) = (calls.f[at], calls.argument[at], calls.result[at]);
        match role {
            Role::Write | Role::Put | Role::Delete | Role::Cas => {
                if role == Role::Cas {
                    self.register(object, at, argument);
                }
                object.past.write = object.past.write.max(calls.begins[at]);
            }
            Role::Add | Role::Increment | Role::Decrement => {
                let by = self.change(role, at);
                object.past.sums = [0, 1].map(|way| object.past.sums[way] + by[way]);
                object.changers.insert(f);
                object.added.push(argument);
            }
            Role::Append | Role::Enqueue | Role::Push => object.added.push(argument),
            Role::Read | Role::Get | Role::ReadSet => self.read(object, role, at),
            Role::Contains => {
                let source = object.sources.get(&argument).copied();
                let is_in = |one: Source| one.ends < calls.begins[at] && one.gone.is_none();
                match (result == TRUE, source) {
                    (true, Some(source)) => self.expect([f, source.f]),
                    (false, Some(source)) if !is_in(source) => self.expect(source.gone),
                    (false, None) => {}
                    (true, None) | (false, Some(_)) => self.blame(object, argument),
                }
            }
            Role::Dequeue | Role::Pop | Role::Drain => {
                let batch = items(calls, result);
                let one = Some(&result).filter(|one| batch.is_empty() && **one != NIL);
                for element in batch.iter().chain(one) {
                    self.elements += 1;
                    match object.sources.get_mut(element) {
                        Some(source) if source.gone.is_none() => {
                            source.gone = Some(f);
                            self.expect([f, source.f]);
                        }
                        Some(_) => self.fit.surprises += 1,
                        None => self.blame(object, *element),
                    }
                }
            }
            Role::Acquire => self.judge(object.holders.insert(calls.process[at]), f),
            Role::Release => self.judge(object.holders.remove(&calls.process[at]), f),
            Role::Generate => self.judge(object.blamed.insert(result), f),
            Role::Transfer => _ = object.changers.insert(f),
            _ => {}
        }
        object.past.added = object.added.len();
    }

    fn read(&mut self, object: &mut Object, role: Role, at: usize) {
        let (calls, result) = (self.calls, self.calls.result[at]);
        let counts = object.has(&[Role::Add, Role::Increment, Role::Decrement]);
        if object.has(&[Role::Transfer]) {
            self.bank(object, at);
        } else if let Some(seen) = number(calls, result).filter(|_| counts) {
            self.counter(object, at, seen.into());
        } else if role == Role::Get && object.has(&[Role::Append]) {
            self.text(object, at);
        } else if object.has(&[Role::Add, Role::Append]) {
            self.collection(object, at);
        } else if !counts {
            // A row of a table may come as a list of one.
            match *items(calls, result) {
                [one] if !object.sources.contains_key(&result) => self.register(object, at, one),
                _ => self.register(object, at, result),
            }
        }
    }

    /// The value must be that of a write which no acknowledged one had replaced.
    fn register(&mut self, object: &Object, at: usize, value: u32) {
        let latest = self.before[at].write;
        match object.sources.get(&value) {
            Some(source) if source.ends >= latest && (latest > BEFORE || value != NIL) => {
                self.expect([self.calls.f[at], source.f]);
            }
            // The initial value.
            _ if latest == BEFORE && (value == NIL || number(self.calls, value) == Some(0)) => {}
            _ => self.fit.surprises += 1,
        }
    }

    fn counter(&mut self, object: &mut Object, at: usize, seen: i128) {
        let [risen, fallen] = self.before[at].sums;
        let (least, most) = (risen + object.begun[1], fallen + object.begun[0]);
        let fits = |seen| (least..=most).contains(&seen);
        if fits(seen) || fits(seen - object.offset) {
            if !object.changers.is_empty() {
                let changers = std::mem::take(&mut object.changers);
                self.expect(changers.into_iter().chain([self.calls.f[at]]));
            }
        } else {
            // A lost update surprises once.
            object.offset = seen - seen.clamp(least, most);
            object.changers.clear();
            self.fit.surprises += 1;
        }
    }

    fn collection(&mut self, object: &mut Object, at: usize) {
        let (f, seen) = (self.calls.f[at], items(self.calls, self.calls.result[at]));
        let is_list = object.has(&[Role::Append]);
        self.elements += seen.len() + self.before[at].added;
        let mut latest = BEFORE;
        for (place, element) in seen.iter().enumerate() {
            let Some(source) = object.sources.get_mut(element) else {
                self.blame(object, *element);
                continue;
            };
            let is_moved = object.longest.get(place).is_some_and(|one| one != element);
            let is_late = source.ends < latest;
            latest = source.begins;
            if is_list && (is_moved || is_late) {
                self.blame(object, *element);
            } else if !std::mem::replace(&mut source.is_seen, true) {
                self.expect([f, source.f]);
            } else {
                self.fit.support[usize::from(f)] += 1;
            }
        }
        if seen.len() > object.longest.len() {
            object.longest = seen.to_vec();
        }
        let seen: BTreeSet<u32> = seen.iter().copied().collect();
        for place in 0..self.before[at].added {
            let element = object.added[place];
            match object.sources.get(&element).map(|source| source.gone) {
                _ if seen.contains(&element) => {}
                Some(Some(remover)) => self.fit.support[usize::from(remover)] += 1,
                _ => self.blame(object, element),
            }
        }
    }

    /// Text that is appended to ends in a piece that was put or appended.
    fn text(&mut self, object: &Object, at: usize) {
        let calls = self.calls;
        let text = |value| super::shapes::text(calls, value).filter(|text| !text.is_empty());
        let Some(seen) = text(calls.result[at]) else {
            return;
        };
        self.elements += object.sources.len();
        let pieces = object.sources.iter();
        let pieces = pieces.filter_map(|(piece, source)| Some((text(*piece)?, source.f)));
        let inside = pieces.filter(|(piece, _)| seen.contains(piece));
        // A piece that was put begins the text, and one that was appended may stand anywhere.
        let is_appended = |f: u16| self.roles[usize::from(f)] == Role::Append;
        let fitting = inside.filter(|(piece, f)| seen.starts_with(piece) || is_appended(*f));
        let (length, functions) = fitting.fold((0, BTreeSet::new()), |(length, mut all), one| {
            all.insert(one.1);
            (length + one.0.len(), all)
        });
        match length >= seen.len() {
            true => self.expect(functions.into_iter().chain([calls.f[at]])),
            false => self.fit.surprises += 1,
        }
    }

    fn bank(&mut self, object: &mut Object, at: usize) {
        let (calls, result) = (self.calls, self.calls.result[at]);
        let balances = fields(calls, result).iter().map(|[_, balance]| balance);
        let balances = balances.chain(items(calls, result));
        let balances: Option<Vec<i64>> = balances.map(|one| number(calls, *one)).collect();
        let total = balances.map(|all| all.into_iter().map(i128::from).sum());
        let is_same = total.is_some_and(|total| *object.total.get_or_insert(total) == total);
        match is_same {
            true => self.expect(object.changers.iter().copied().chain([calls.f[at]])),
            false => {
                object.total = total;
                self.fit.surprises += 1;
            }
        }
    }
}
