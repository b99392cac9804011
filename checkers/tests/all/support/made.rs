//! Calls that tests make up. The unit tests of the crate and the tests of certificates include this file too.

use std::collections::VecDeque;
use std::sync::Arc;

use checkers::history::{F, History, Kind, Nanos, Op, Process, Value};
use checkers::model::Known;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

/// How many small histories are compared: what SCHISM_SOAK_SEEDS says, or 100,000.
pub(crate) fn seeds() -> u64 {
    seeds_or(100_000)
}

/// The same with another default.
pub(crate) fn seeds_or(usual: u64) -> u64 {
    let asked = std::env::var("SCHISM_SOAK_SEEDS").ok();
    asked.map_or(usual, |seeds| seeds.parse().expect("a number of seeds"))
}

/// A call with both its ends. An end of unknown outcome proves nothing.
#[derive(Clone, Debug)]
pub(crate) struct Made {
    pub(crate) process: u32,
    pub(crate) begins: Nanos,
    pub(crate) ends: Nanos,
    pub(crate) kind: Kind,
    pub(crate) f: &'static str,
    pub(crate) key: Value,
    pub(crate) argument: Value,
    /// What it answers if it is acknowledged.
    pub(crate) result: Value,
    pub(crate) node: &'static str,
}

impl Default for Made {
    fn default() -> Self {
        Self {
            process: 0,
            begins: 0,
            ends: 0,
            kind: Kind::Ok,
            f: "read",
            key: Value::str("x"),
            argument: Value::Nil,
            result: Value::Nil,
            node: "n1",
        }
    }
}

impl Made {
    /// An acknowledged call on the key "x".
    pub(crate) fn of(f: &'static str, argument: Value, result: Value) -> Self {
        Self {
            f,
            argument,
            result,
            ..Self::default()
        }
    }

    /// The same without a key.
    pub(crate) fn keyless(f: &'static str, argument: Value, result: Value) -> Self {
        Self {
            key: Value::Nil,
            ..Self::of(f, argument, result)
        }
    }

    /// The same call of another process, at another time.
    pub(crate) fn at(self, process: u32, begins: Nanos, ends: Nanos) -> Self {
        Self {
            process,
            begins,
            ends,
            ..self
        }
    }

    /// The same call at another node.
    pub(crate) fn on(self, node: &'static str) -> Self {
        Self { node, ..self }
    }

    /// Its start and its end, without their indices.
    pub(crate) fn ops(&self) -> [Op; 2] {
        let op = |kind, time, value: &Value| Op {
            index: 0,
            time,
            process: Process::Client(self.process),
            kind,
            f: F::new(self.f),
            key: (self.key != Value::Nil).then(|| self.key.clone()),
            value: value.clone(),
            node: Some(Arc::from(self.node)),
            error: None,
        };
        let answer = if self.is_ok() {
            &self.result
        } else {
            &self.argument
        };
        [
            op(Kind::Invoke, self.begins, &self.argument),
            op(self.kind, self.ends, answer),
        ]
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.kind == Kind::Ok
    }

    pub(crate) fn may_have_happened(&self) -> bool {
        self.kind != Kind::Fail
    }

    /// Whether it certainly ended before that time; equal times show nothing.
    pub(crate) fn is_before(&self, time: Nanos) -> bool {
        self.is_ok() && self.ends < time
    }

    /// Whether it is a call of `f` with the other's element that can have taken effect after the other.
    pub(crate) fn may_undo(&self, f: &str, other: &Self) -> bool {
        self.f == f
            && self.may_have_happened()
            && self.argument == other.argument
            && !self.precedes(other)
    }

    /// Whether it was certainly over before the other began.
    pub(crate) fn precedes(&self, other: &Self) -> bool {
        self.is_before(other.begins)
    }
}

pub(crate) fn int(number: i64) -> Value {
    Value::Int(number)
}

pub(crate) fn list(items: impl IntoIterator<Item = Value>) -> Value {
    Value::List(items.into_iter().collect())
}

/// `["r" key value]` or `["w" key value]`.
pub(crate) fn step(f: &str, key: i64, value: Value) -> Value {
    list([Value::str(f), int(key), value])
}

/// Calls of a few processes one after another, at times that often are equal; what they do is
/// filled in by `fill`.
pub(crate) fn calls(
    rng: &mut ChaCha8Rng,
    count: usize,
    width: usize,
    fill: impl FnMut(&mut ChaCha8Rng, usize, &mut Made),
) -> Vec<Made> {
    spaced(rng, count, width, 0, fill)
}

/// The same where a process pauses for at least `gap` between two calls, which last up to that much longer.
pub(crate) fn spaced(
    rng: &mut ChaCha8Rng,
    count: usize,
    width: usize,
    gap: Nanos,
    mut fill: impl FnMut(&mut ChaCha8Rng, usize, &mut Made),
) -> Vec<Made> {
    let mut free: Vec<(u32, Nanos)> = (0..).map(|process| (process, 0)).take(width).collect();
    let mut fresh = u32::try_from(width).expect("few");
    let mut made: Vec<Made> = Vec::new();
    for number in 0..count {
        let slowest = free.iter().map(|(_, time)| *time).min().unwrap_or(0);
        let mut who = rng.random_range(0..width);
        if free[who].1 > slowest + 5 {
            who = (0..width).min_by_key(|&who| free[who].1).unwrap_or(who);
        }
        let begins = free[who].1 + rng.random_range(0..3);
        let ends = begins + rng.random_range(0..4 + gap);
        let kind = kind(rng);
        let node = ["n1", "n2", "n3"][rng.random_range(0..3)];
        let mut call = Made {
            kind,
            key: Value::Nil,
            node,
            ..Made::default().at(free[who].0, begins, ends)
        };
        fill(rng, number, &mut call);
        free[who].1 = ends + gap;
        if call.kind == Kind::Info {
            free[who].0 = fresh;
            fresh += 1;
        }
        made.push(call);
    }
    made
}

/// The calls as a history; one in three of unknown outcome has no end at all.
pub(crate) fn history(made: &[Made]) -> History {
    let mut entries: Vec<(Nanos, usize, bool)> = Vec::new();
    for (place, call) in made.iter().enumerate() {
        entries.push((call.begins, place, false));
        if call.kind != Kind::Info || call.process % 3 > 0 {
            entries.push((call.ends, place, true));
        }
    }
    entries.sort_unstable();
    let ops = entries
        .iter()
        .enumerate()
        .map(|(index, &(_, place, is_end))| {
            let [start, end] = made[place].ops();
            Op {
                index,
                ..if is_end { end } else { start }
            }
        });
    History::new(ops.collect()).expect("the maker keeps the laws")
}

/// The same on one object: each call's function, argument and result are what `ask` says.
pub(crate) fn made(
    rng: &mut ChaCha8Rng,
    count: usize,
    width: usize,
    mut ask: impl FnMut(&mut ChaCha8Rng, usize) -> (&'static str, Value, Value),
) -> Vec<Made> {
    calls(rng, count, width, |rng, number, call| {
        call.key = Value::str("x");
        (call.f, call.argument, call.result) = ask(rng, number);
    })
}

pub(crate) fn kind(rng: &mut ChaCha8Rng) -> Kind {
    match rng.random_range(0..10) {
        0 => Kind::Fail,
        1 | 2 => Kind::Info,
        _ => Kind::Ok,
    }
}

/// The history of calls of which each has a process of its own, and is over a microsecond before the next.
pub(crate) fn in_turn(calls: impl IntoIterator<Item = Made>) -> History {
    let timed = (1..).zip(calls).map(|(number, call)| {
        let begins = 2_000 * u64::from(number - 1);
        call.at(number, begins, begins + 1_000)
    });
    history(&Vec::from_iter(timed))
}

/// The same history as a run records it, where each failed compare-and-set says that it found another value.
pub(crate) fn mismatching(history: History) -> History {
    let ops = history.into_ops().into_iter().map(|op| {
        let error = (op.kind == Kind::Fail && op.f == "cas").then(|| "mismatch".to_owned());
        Op { error, ..op }
    });
    History::new(ops.collect()).expect("lawful as before")
}

/// Lets each call that happens `act`, in some possible order. Half of those of unknown outcome happen, perhaps after their end.
pub(crate) fn perform(
    rng: &mut ChaCha8Rng,
    made: &mut [Made],
    mut act: impl FnMut(&mut ChaCha8Rng, &mut Made),
) {
    let mut order = Vec::from_iter(made.iter_mut());
    order.sort_by_cached_key(|call| {
        let latest = if call.kind == Kind::Info {
            call.begins + 8
        } else {
            call.ends
        };
        (rng.random_range(call.begins..=latest), rng.random::<u8>())
    });
    for call in order {
        if call.is_ok() || call.kind == Kind::Info && rng.random_bool(0.5) {
            act(rng, call);
        }
    }
}

/// Returns a function of a model and an argument for it. The number is `new`.
pub(crate) fn ask(rng: &mut ChaCha8Rng, known: Known, new: i64) -> (&'static str, Value) {
    let f = *known.functions().choose(rng).expect("it has some");
    let (old, cell) = (int(rng.random_range(0..new)), rng.random_range(0..2));
    let argument = match f {
        "txn" if rng.random() => list([step("r", cell, Value::Nil)]),
        "txn" => list([step("w", cell, int(new))]),
        "cas" => list([old, int(new)]),
        "remove" | "contains" => old,
        "add" | "increment" | "decrement" if known == Known::Counter => int(1),
        "append" | "put" if known == Known::KeyValue => Value::str(&format!("<{new}>")),
        "write" | "add" | "enqueue" | "push" | "append" => int(new),
        _ => Value::Nil,
    };
    (f, argument)
}

/// One correct copy of an object of any model. It shares no code with the models.
#[derive(Default)]
struct Object {
    value: Value,
    cells: [Value; 2],
    line: VecDeque<Value>,
    count: i64,
    holders: Vec<u32>,
}

impl Object {
    /// Returns the answer to a call, or `None` if it must be refused.
    fn act(&mut self, known: Known, call: &Made) -> Option<Value> {
        let mut answer = call.argument.clone();
        let parts = call.argument.as_list().unwrap_or_default();
        match (call.f, known) {
            ("read", Known::Counter) => answer = int(self.count),
            ("decrement", _) => self.count -= 1,
            (_, Known::Counter) => self.count += 1,
            ("generate", _) => (self.count, answer) = (self.count + 1, int(self.count + 1)),
            ("read", Known::Register | Known::CasRegister) | ("get", _) => {
                answer = self.value.clone()
            }
            ("write" | "put" | "delete", _) => self.value = answer.clone(),
            ("cas", _) => self.value = (self.value == parts[0]).then(|| parts[1].clone())?,
            ("append", Known::KeyValue) => {
                let head = self.value.as_str().unwrap_or_default();
                self.value = Value::str(&format!("{head}{}", answer.as_str()?));
            }
            ("txn", _) => {
                let [f, key, value] = parts[0].as_list()? else {
                    return None;
                };
                let cell = &mut self.cells[usize::from(*key == int(1))];
                if *value != Value::Nil {
                    *cell = value.clone();
                }
                answer = list([list([f.clone(), key.clone(), cell.clone()])]);
            }
            ("acquire", _) => {
                let permits = if let Known::Semaphore(permits) = known {
                    permits
                } else {
                    1
                };
                (self.holders.len() < permits as usize).then(|| self.holders.push(call.process))?;
            }
            ("release", _) => {
                let place = self.holders.iter().position(|one| *one == call.process)?;
                self.holders.remove(place);
            }
            ("enqueue" | "push" | "add" | "append", _) => self.line.push_back(answer.clone()),
            ("remove", _) => self.line.retain(|element| *element != answer),
            ("contains", _) => answer = Value::Bool(self.line.contains(&answer)),
            ("read" | "read-set", _) => answer = list(self.line.iter().cloned()),
            ("dequeue", Known::PriorityQueue) => {
                self.line.make_contiguous().sort();
                answer = self.line.pop_back().unwrap_or_default();
            }
            ("dequeue", _) => answer = self.line.pop_front().unwrap_or_default(),
            ("pop", _) => answer = self.line.pop_back().unwrap_or_default(),
            (other, _) => unreachable!("{other} is not asked for"),
        }
        Some(answer)
    }
}

/// Up to `most` calls on one object of a model. The answers are true, but in half of the histories one call is acknowledged
/// whatever happened, with the answer of a call like it.
pub(crate) fn of_model(rng: &mut ChaCha8Rng, known: Known, most: usize) -> Vec<Made> {
    let (count, width) = (rng.random_range(2..=most), rng.random_range(1..5));
    let mut calls = spaced(rng, count, width, 1, |rng, number, call| {
        (call.f, call.argument) = ask(rng, known, i64::try_from(number).expect("few") + 1);
        (call.key, call.result) = (Value::str("x"), call.argument.clone());
    });
    let mut object = Object::default();
    perform(rng, &mut calls, |_, call| match object.act(known, call) {
        Some(result) => call.result = result,
        None if call.is_ok() => call.kind = Kind::Fail,
        None => {}
    });
    if rng.random_bool(0.5) {
        let one = rng.random_range(0..count);
        let is_alike = |call: &&Made| {
            call.is_ok() && (call.f, &call.argument) == (calls[one].f, &calls[one].argument)
        };
        let alike = Vec::from_iter(calls.iter().filter(is_alike));
        if let Some(result) = alike.choose(rng).map(|call| call.result.clone()) {
            (calls[one].kind, calls[one].result) = (Kind::Ok, result);
        }
    }
    calls
}
