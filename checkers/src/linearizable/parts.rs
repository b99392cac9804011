//! Many objects judged on all cores, a few thousand calls at a time.
//!
//! The calls are dealt into parts, each of which holds some objects whole and fits a core's
//! cache; there its rows are put together object by object, and judged.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::sync::Mutex;

use super::exact::{Exact, Finding, Row};
use super::grouping::narrow;
use super::infer::Ignored;
use crate::Budget;
use crate::calls::Calls;
use crate::cores::{on_cores, shares, workers};
use crate::sorting::sort_by_number;

/// How many bits number the objects of a part. A part has about as many calls as that, unless
/// it is one object.
const BITS: u32 = 15;

/// What is found of objects.
#[derive(Debug, Default)]
pub(super) struct Found {
    /// How many are linearizable: without, and with, anything that could have contradicted it.
    pub(super) fine: [usize; 2],
    /// The others by key, in the order of their first calls.
    pub(super) others: Vec<(u32, Finding)>,
    /// Whether the budget was spent before all were judged.
    pub(super) spent: bool,
}

/// Some objects in the order of their first calls.
struct Part {
    keys: Vec<u32>,
    /// The place of the first among all objects.
    first: usize,
    /// How many calls they have.
    calls: usize,
}

/// A row with the place of its object in the part.
#[derive(Clone, Copy)]
struct Placed {
    row: Row,
    place: u16,
}

/// Judges objects, of which it is known how many calls each has, unless it is known why one
/// cannot be read. Objects without rows are passed over.
///
/// **Cost**: linear but for the algorithm; 28 bytes a call of these objects.
pub(super) fn judge_all(
    exact: &dyn Exact,
    calls: &Calls,
    objects: impl Iterator<Item = (u32, u32)>,
    unreadable: &BTreeMap<u32, String>,
    budget: &Budget,
) -> Found {
    judge_parts(
        exact,
        calls,
        &parts(objects, 1 << BITS),
        unreadable,
        budget,
        workers(calls.len()),
    )
}

fn judge_parts(
    exact: &dyn Exact,
    calls: &Calls,
    parts: &[Part],
    unreadable: &BTreeMap<u32, String>,
    budget: &Budget,
    workers: usize,
) -> Found {
    let slots = Slots::of(parts);
    let dealt = on_cores(shares(calls.len(), workers), |some| {
        deal(exact, calls, parts, &slots, some)
    });
    let mut unread: BTreeMap<u32, String> = BTreeMap::new();
    let mut of_part: Vec<Vec<Vec<Placed>>> = parts.iter().map(|_| Vec::new()).collect();
    for (rows, reasons) in dealt {
        for (all, rows) in of_part.iter_mut().zip(rows) {
            all.push(rows);
        }
        for (key, reason) in reasons {
            unread.entry(key).or_insert(reason);
        }
    }
    let mut reasons = unread.clone();
    reasons.extend(unreadable.iter().map(|(key, why)| (*key, why.clone())));
    let reasons = &reasons;
    // The largest first, so that none is left for one core in the end. Rows are only lent:
    // to give memory back while both cores work would stop them both.
    let mut queue: Vec<_> = parts.iter().zip(&of_part).collect();
    sort_by_number(&mut queue, |(part, _)| !(part.calls as u64));
    let queue = Mutex::new(queue.into_iter());
    let judged = on_cores(vec![(); workers], |()| {
        let mut judge = Judge {
            exact,
            calls,
            reasons,
            sorted: Vec::new(),
            others: Vec::new(),
            found: Found::default(),
        };
        loop {
            let next = queue.lock().expect("no worker panics with it").next();
            let Some((part, rows)) = next else {
                break;
            };
            if budget.is_spent() {
                judge.found.spent = true;
                break;
            }
            judge.part(part, rows);
        }
        (judge.found, judge.others)
    });
    let mut found = Found::default();
    let mut others = Vec::new();
    for (one, listed) in judged {
        found.fine = [found.fine[0] + one.fine[0], found.fine[1] + one.fine[1]];
        found.spent |= one.spent;
        others.extend(listed);
    }
    sort_by_number(&mut others, |(place, ..)| *place as u64);
    let others = others.into_iter().map(|(_, key, finding)| (key, finding));
    found.others.extend(others);
    // Unreadable objects without any row.
    let listed: HashSet<u32> = found.others.iter().map(|(key, _)| *key).collect();
    if !found.spent {
        let rowless = unread.into_iter().filter(|(key, _)| !listed.contains(key));
        let rowless = rowless.map(|(key, why)| (key, Finding::Unreadable(why)));
        found.others.extend(rowless);
    }
    found
}

/// Objects in a row until a part has its size; one that is larger is a part of its own.
fn parts(objects: impl Iterator<Item = (u32, u32)>, size: usize) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    for (place, (key, calls)) in objects.enumerate() {
        let calls = calls as usize;
        match parts.last_mut() {
            Some(part) if part.calls < size && part.calls + calls <= 2 * size => {
                part.keys.push(key);
                part.calls += calls;
            }
            _ => parts.push(Part {
                keys: vec![key],
                first: place,
                calls,
            }),
        }
    }
    parts
}

/// In which part an object is, and at which place there, by the number of its key: small enough
/// for a core's cache, however far apart the numbers lie.
struct Slots {
    /// A bit for each number of a key.
    is_key: Vec<u64>,
    /// How many keys are numbered before each of these words.
    before: Vec<u32>,
    /// By the rank of the number: the number of the part, shifted, and the place.
    slots: Vec<u32>,
}

impl Slots {
    fn of(parts: &[Part]) -> Self {
        let mut slots: Vec<(u32, u32)> = Vec::new();
        for (number, part) in (0_u32..).zip(parts) {
            let places = (0_u32..).zip(&part.keys);
            slots.extend(places.map(|(place, key)| (*key, (number << BITS) + place)));
        }
        slots.sort_unstable();
        let words = slots.last().map_or(0, |(last, _)| *last as usize / 64 + 1);
        let (mut is_key, mut before) = (vec![0_u64; words], Vec::with_capacity(words));
        for (key, _) in &slots {
            is_key[*key as usize / 64] |= 1 << (key % 64);
        }
        let mut sum = 0;
        for word in &is_key {
            before.push(sum);
            sum += word.count_ones();
        }
        let slots = slots.into_iter().map(|(_, slot)| slot).collect();
        Self {
            is_key,
            before,
            slots,
        }
    }

    #[inline(always)]
    fn find(&self, key: u32) -> Option<u32> {
        let word = *self.is_key.get(key as usize / 64)?;
        let bit = 1_u64 << (key % 64);
        if word & bit == 0 {
            return None;
        }
        let rank = self.before[key as usize / 64] + (word & (bit - 1)).count_ones();
        Some(self.slots[rank as usize])
    }
}

type Dealt = (Vec<Vec<Placed>>, BTreeMap<u32, String>);

/// The rows of some calls by part, and the objects of which something cannot be read.
fn deal(
    exact: &dyn Exact,
    calls: &Calls,
    parts: &[Part],
    slots: &Slots,
    some: Range<usize>,
) -> Dealt {
    let mut dealt = Vec::with_capacity(parts.len());
    for part in parts {
        let share = part.calls * some.len() / calls.len().max(1);
        // What is not used of it costs nothing.
        dealt.push(Vec::with_capacity(share * 106 / 100 + 16));
    }
    let mut unreadable = BTreeMap::new();
    let ignored = Ignored::of(calls);
    for (call, &key) in (narrow(some.start)..).zip(&calls.key[some.clone()]) {
        let Some(slot) = slots.find(key) else {
            continue;
        };
        if ignored.is(calls, call) {
            continue;
        }
        let part = &mut dealt[(slot >> BITS) as usize];
        let place = u16::try_from(slot & ((1 << BITS) - 1)).expect("it has few bits");
        match exact.row(calls, call) {
            Ok(row) => part.extend(row.map(|row| Placed { row, place })),
            Err(reason) => {
                _ = unreadable
                    .entry(key)
                    .or_insert_with(|| super::search::unreadable(calls, call, &reason))
            }
        }
    }
    (dealt, unreadable)
}

struct Judge<'a> {
    exact: &'a dyn Exact,
    calls: &'a Calls,
    reasons: &'a BTreeMap<u32, String>,
    /// Room for the rows of a part.
    sorted: Vec<Row>,
    others: Vec<(usize, u32, Finding)>,
    found: Found,
}

impl Judge<'_> {
    /// Judges the objects of a part, whose rows come in shares.
    fn part(&mut self, part: &Part, shares: &[Vec<Placed>]) {
        let Some(filler) = shares.iter().flatten().next() else {
            return;
        };
        let mut starts = vec![0_usize; part.keys.len() + 1];
        for placed in shares.iter().flatten() {
            starts[usize::from(placed.place) + 1] += 1;
        }
        let mut sum = 0;
        for start in &mut starts {
            sum += *start;
            *start = sum;
        }
        let mut sorted = std::mem::take(&mut self.sorted);
        if sorted.len() < sum {
            sorted.resize(sum, filler.row);
        }
        for placed in shares.iter().flatten() {
            let next = &mut starts[usize::from(placed.place)];
            sorted[*next] = placed.row;
            *next += 1;
        }
        // By now each start is the end of its object.
        let mut from = 0;
        for ((place, &key), &to) in (part.first..).zip(&part.keys).zip(&starts) {
            self.object(place, key, &sorted[from..to]);
            from = to;
        }
        self.sorted = sorted;
    }

    fn object(&mut self, place: usize, key: u32, rows: &[Row]) {
        if rows.is_empty() {
            return;
        }
        let finding = match self.reasons.get(&key) {
            Some(reason) => Finding::Unreadable(reason.clone()),
            None => self.exact.judge(self.calls, rows),
        };
        if let Finding::Linearizable { power } = finding {
            self.found.fine[usize::from(power)] += 1;
        } else {
            self.others.push((place, key, finding));
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::history::{F, History, Kind, Op, Process, Value};
    use crate::linearizable::blocks::Blocks;
    use crate::linearizable::exact::by_key;

    /// Registers of which some keep their promise, some do not, and some cannot be read.
    fn made(rng: &mut ChaCha8Rng) -> Calls {
        let mut ops = Vec::new();
        let keys = rng.random_range(1..9);
        let mut open: Vec<Option<(i64, &'static str)>> = vec![None; 4];
        let mut last: BTreeMap<i64, i64> = BTreeMap::new();
        for index in 1..rng.random_range(2..120_usize) {
            let process: u32 = rng.random_range(0..4);
            let slot = &mut open[process as usize];
            let (kind, (key, f)) = match slot.take() {
                Some(asked) => (Kind::Ok, asked),
                None => {
                    let f = ["read", "write", "write"][rng.random_range(0..3)];
                    *slot = Some((rng.random_range(0..keys), f));
                    (Kind::Invoke, slot.expect("it is there"))
                }
            };
            let number = i64::try_from(index).expect("few");
            let mut value = match (f, kind) {
                ("read", Kind::Ok) if rng.random_bool(0.1) => {
                    Value::Int(rng.random_range(0..number))
                }
                ("read", Kind::Ok) => last.get(&key).map_or(Value::Nil, |&v| Value::Int(v)),
                ("write", Kind::Invoke) => {
                    last.insert(key, number);
                    Value::Int(number)
                }
                _ => Value::Nil,
            };
            if rng.random_bool(0.01) {
                value = Value::List(vec![Value::Int(1), Value::Int(2)]);
            }
            ops.push(Op {
                index,
                time: index as u64,
                process: Process::Client(process),
                kind,
                f: F::new(f),
                key: Some(Value::Int(key)),
                value,
                node: None,
                error: None,
            });
        }
        Calls::of(&History::new(ops).expect("it is lawful"))
    }

    #[test]
    fn parts_are_judged_as_objects_one_by_one() {
        let mut seen = [0; 4];
        for seed in 0..3_000 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let calls = made(&mut rng);
            assert!(calls.irregular().is_none(), "seed {seed}");
            let blocks = Blocks::new(&calls);
            let objects = by_key(&blocks, &calls, &|_| true);
            let mut unreadable = BTreeMap::new();
            for (call, &key) in (0..).zip(&calls.key) {
                if let Err(reason) = blocks.row(&calls, call) {
                    unreadable.entry(key).or_insert(reason);
                }
            }
            let mut expected = Found::default();
            for (key, rows) in &objects {
                let finding = match unreadable.remove(key) {
                    Some(reason) => Finding::Unreadable(reason),
                    None => blocks.judge(&calls, rows),
                };
                match finding {
                    Finding::Linearizable { power } => expected.fine[usize::from(power)] += 1,
                    other => expected.others.push((*key, other)),
                }
            }
            // Those that are left have no row.
            for (key, why) in unreadable {
                expected.others.push((key, Finding::Unreadable(why)));
            }
            // By first call, whether or not it has a row.
            let mut counts: Vec<(u32, u32)> = Vec::new();
            for &key in &calls.key {
                match counts.iter_mut().find(|(other, _)| *other == key) {
                    Some((_, count)) => *count += 1,
                    None => counts.push((key, 1)),
                }
            }
            for (size, workers) in [(1, 1), (8, 1), (8, 2), (30, 3), (1 << BITS, 2)] {
                let parts = parts(counts.iter().copied(), size);
                let (none, budget) = (BTreeMap::new(), Budget::unlimited());
                let found = judge_parts(&blocks, &calls, &parts, &none, &budget, workers);
                assert_eq!(found.fine, expected.fine, "seed {seed}, {size}, {workers}");
                let sorted = |mut others: Vec<(u32, Finding)>| {
                    others.sort_by_key(|(key, _)| *key);
                    // Only `judge_parts` names the call before the reason.
                    for (_, finding) in &mut others {
                        if let Finding::Unreadable(why) = finding
                            && let Some((_, reason)) = why.split_once(" cannot be read: ")
                        {
                            *why = reason.to_owned();
                        }
                    }
                    others
                };
                let (one, other) = (sorted(found.others), sorted(expected.others.clone()));
                assert_eq!(one, other, "seed {seed}, {size}, {workers}");
            }
            seen[0] += expected.fine[0];
            seen[1] += expected.fine[1];
            for (_, finding) in expected.others {
                seen[2 + usize::from(matches!(finding, Finding::Unreadable(_)))] += 1;
            }
        }
        assert!(seen.iter().all(|&count| count > 200), "lopsided: {seen:?}");
    }

    #[test]
    fn a_spent_budget_leaves_objects_unjudged() {
        let calls = made(&mut ChaCha8Rng::seed_from_u64(1));
        let budget = Budget::unlimited();
        budget.stop();
        let objects = calls.key.iter().map(|&key| (key, 1)).take(1);
        let blocks = Blocks::new(&calls);
        let found = judge_all(&blocks, &calls, objects, &BTreeMap::new(), &budget);
        assert!(found.spent && found.fine == [0, 0] && found.others.is_empty());
    }
}
