//! The steps of all transactions, those on the same key together.

use std::ops::Range;

use super::graph::{NONE, narrow};
use crate::calls::Calls;
use crate::calls::operations::Role;
use crate::calls::transactions::each;
use crate::cores::{on_cores, shares, workers};
use crate::history::Kind;
pub(super) use crate::history::dictionary::Step;
use crate::history::dictionary::{Act, NIL};

/// The bits of what a step shows: it writes such a key, or a value was read that is still near.
#[inline]
fn shows(calls: &Calls, does: Act, value: u32) -> u8 {
    match does {
        Act::Read if value == NIL => 0,
        Act::Read if !calls.values.is_list(value) => 1 << Act::Write as u8,
        does => 1 << does as u8,
    }
}

/// A transaction read a range and did not get a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Miss {
    pub(super) key: u32,
    pub(super) txn: u32,
    /// Whether it had written the key before.
    pub(super) after_write: bool,
    /// Whether it wrote the key after that.
    pub(super) before_write: bool,
}

/// What a key holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holds {
    List,
    Set,
    Register,
    /// Both were written, or something was read that is neither.
    Unclear,
}

/// Transactions in the order of their starts, and their steps by key.
pub(super) struct Table<'c> {
    pub(super) calls: &'c Calls,
    /// The call of each transaction.
    pub(super) txns: Vec<u32>,
    /// The keys by number.
    pub(super) keys: Vec<u32>,
    /// What all steps on each key show about it.
    shown: Vec<u8>,
    starts: Vec<u32>,
    steps: Vec<Step>,
    /// Keys that were missing from ranges, by key and transaction.
    misses: Vec<Miss>,
    /// How many calls look like transactions and cannot be read, and the first.
    pub(super) unreadable: Option<(usize, u32)>,
}

/// What some calls did, one after the other.
#[derive(Default)]
struct Part {
    txns: Vec<u32>,
    /// The numbers of the keys as values, in the order in which they came.
    keys: Vec<u32>,
    /// How many steps there are on each key, by that number.
    counts: Vec<u32>,
    /// What they show about it.
    shown: Vec<u8>,
    unreadable: Option<(usize, u32)>,
}

impl Part {
    fn of(calls: &Calls, some: Range<usize>) -> Self {
        let mut part = Self::default();
        part.counts.resize(calls.values.len(), 0);
        part.shown.resize(calls.values.len(), 0);
        let names = calls.fs.list().iter();
        let operator: Vec<bool> = names.map(|name| Role::of(name).is_operator()).collect();
        let mut steps = Vec::new();
        for call in narrow(some.start)..narrow(some.end) {
            let at = call as usize;
            if operator[usize::from(calls.f[at])] {
                continue;
            }
            steps.clear();
            if each(calls, call, |does, key, value| {
                steps.push((key, shows(calls, does, value)));
            }) {
                part.txns.push(call);
                for &(key, shows) in &steps {
                    let count = &mut part.counts[key as usize];
                    if *count == 0 {
                        part.keys.push(key);
                    }
                    *count += 1;
                    part.shown[key as usize] |= shows;
                }
                continue;
            }
            let is_one = matches!(&*calls.fs.list()[usize::from(calls.f[at])], "txn");
            if is_one && calls.outcome[at] != Kind::Fail {
                part.unreadable.get_or_insert((0, call)).0 += 1;
            }
        }
        part
    }
}

impl<'c> Table<'c> {
    /// **Cost**: linear; 8 bytes a step.
    pub(super) fn of(calls: &'c Calls) -> Self {
        let shares = shares(calls.len(), workers(calls.len()));
        let parts = on_cores(shares, |some| Part::of(calls, some));
        let mut place = vec![NONE; calls.values.len()];
        let (mut txns, mut keys, mut shown) = (Vec::new(), Vec::new(), Vec::new());
        // Two places further than the key, until each is where its own steps begin.
        let mut starts = vec![0_u32; 2];
        let mut unreadable: Option<(usize, u32)> = None;
        // Of each part: its first transaction, and how many keys are new in it.
        let mut firsts = Vec::new();
        for mut part in parts {
            firsts.push((
                txns.len(),
                part.keys
                    .iter()
                    .filter(|key| place[**key as usize] == NONE)
                    .count(),
            ));
            txns.append(&mut part.txns);
            if let Some((count, first)) = part.unreadable {
                unreadable.get_or_insert((0, first)).0 += count;
            }
            for key in part.keys {
                let of_key = &mut place[key as usize];
                if *of_key == NONE {
                    *of_key = narrow(keys.len());
                    keys.push(key);
                    shown.push(0);
                    starts.push(0);
                }
                shown[*of_key as usize] |= part.shown[key as usize];
                starts[*of_key as usize + 2] += part.counts[key as usize];
            }
        }
        if txns.len() < calls.len() {
            // An operation outside a transaction, on a key that transactions use.
            let is_outside = |call: &u32| {
                let at = *call as usize;
                place[calls.key[at] as usize] != NONE
                    && calls.outcome[at] != Kind::Fail
                    && !Role::of(calls.name(*call)).is_operator()
                    && txns.binary_search(call).is_err()
            };
            for call in (0..narrow(calls.len())).filter(is_outside) {
                unreadable.get_or_insert((0, call)).0 += 1;
            }
        }
        for at in 2..starts.len() {
            starts[at] += starts[at - 1];
        }
        let mut steps = vec![Step::new(Act::Read, 0, NIL); starts[keys.len() + 1] as usize];
        // Each core fills the steps of its own keys, and skips the transactions that precede them.
        let (mut room, mut nexts, mut first_key) = (&mut steps[..], &mut starts[1..], 0);
        let mut parts = Vec::new();
        for (first_txn, count) in firsts {
            let length = (nexts[count] - nexts[0]) as usize;
            let own = room
                .split_off_mut(..length)
                .zip(nexts.split_off_mut(..count));
            parts.extend(
                own.filter(|_| length > 0)
                    .map(|own| (first_txn, first_key, own)),
            );
            first_key += count;
        }
        on_cores(parts, |(first_txn, first_key, (steps, nexts))| {
            let (offset, mut left) = (nexts[0], steps.len());
            for (txn, &call) in (narrow(first_txn)..).zip(&txns[first_txn..]) {
                each(calls, call, |does, key, value| {
                    if let Some(next) =
                        nexts.get_mut((place[key as usize] as usize).wrapping_sub(first_key))
                    {
                        steps[(*next - offset) as usize] = Step::new(does, txn, value);
                        *next += 1;
                        left -= 1;
                    }
                });
                if left == 0 {
                    break;
                }
            }
        });
        starts.pop();
        let has_misses = shown.iter().any(|shown| shown >> Act::Scan as u8 & 1 == 1);
        let mut table = Self {
            calls,
            txns,
            keys,
            shown,
            starts,
            steps,
            misses: Vec::new(),
            unreadable,
        };
        if has_misses {
            table.part_misses();
        }
        table
    }

    /// Takes the keys that were missing from ranges out of the steps.
    fn part_misses(&mut self) {
        let (mut steps, mut starts) = (Vec::with_capacity(self.steps.len()), vec![0]);
        let mut misses = Vec::new();
        for key in 0..narrow(self.keys.len()) {
            for run in self.on(key).chunk_by(|one, other| one.txn() == other.txn()) {
                let first = run
                    .iter()
                    .position(|step| step.writes())
                    .unwrap_or(run.len());
                let (before, after) = run.split_at(first);
                for (steps, after_write) in [(before, false), (after, true)] {
                    if steps.iter().any(|step| step.act() == Act::Scan) {
                        misses.push(Miss {
                            key,
                            txn: run[0].txn(),
                            after_write,
                            before_write: !after_write && !after.is_empty(),
                        });
                    }
                }
                steps.extend(run.iter().filter(|step| step.act() != Act::Scan));
            }
            starts.push(narrow(steps.len()));
        }
        (self.steps, self.starts, self.misses) = (steps, starts, misses);
    }

    /// Who read a range with a key and did not get it: by transaction.
    pub(super) fn misses(&self, key: u32) -> &[Miss] {
        let from = self.misses.partition_point(|miss| miss.key < key);
        let count = self.misses[from..].partition_point(|miss| miss.key == key);
        &self.misses[from..from + count]
    }

    /// Whether a key was missing from a range.
    pub(super) fn has_misses(&self) -> bool {
        !self.misses.is_empty()
    }

    /// The steps on a key: by transaction, and within one in its order.
    pub(super) fn on(&self, key: u32) -> &[Step] {
        let at = key as usize;
        &self.steps[self.starts[at] as usize..self.starts[at + 1] as usize]
    }

    /// One of `shares` equal shares of the keys, by how many steps there are on them.
    pub(super) fn share(&self, share: usize, shares: usize) -> Range<u32> {
        let end = |share: usize| {
            let steps = self.steps.len() * share / shares;
            narrow(
                self.starts
                    .partition_point(|start| (*start as usize) < steps),
            )
        };
        let last = narrow(self.keys.len());
        let from = if share == 0 { 0 } else { end(share).min(last) };
        let to = if share + 1 == shares {
            last
        } else {
            end(share + 1).min(last)
        };
        from..to
    }

    /// How many steps there are, a read of a range being one for each of its keys.
    pub(super) fn len(&self) -> usize {
        self.steps.len() + self.misses.len()
    }

    /// What a key holds; a register if only nil was read.
    pub(super) fn holds(&self, key: u32) -> Holds {
        let shown = self.shown[key as usize];
        let has = |does: Act| shown >> does as u8 & 1 == 1;
        let appends = has(Act::Append);
        match (has(Act::Add), appends || has(Act::Read), has(Act::Write)) {
            (true, _, false) if !appends => Holds::Set,
            (true, ..) | (_, true, true) => Holds::Unclear,
            (_, true, false) => Holds::List,
            (_, false, _) => Holds::Register,
        }
    }

    /// The elements that a read of a list returned.
    #[inline]
    pub(super) fn elements(&self, value: u32) -> &'c [u32] {
        self.calls.items(value)
    }

    /// How a transaction ended.
    #[inline]
    pub(super) fn outcome(&self, txn: u32) -> Kind {
        self.calls.outcome[self.txns[txn as usize] as usize]
    }
}

/// The writes of a key by what they wrote: small tables that stay in the nearest cache.
#[derive(Default)]
pub(super) struct Writers {
    slots: Vec<(u32, u32)>,
}

impl Writers {
    /// Makes room for so many.
    pub(super) fn clear(&mut self, count: usize) {
        let room = (count * 2).next_power_of_two().max(8);
        self.slots.clear();
        self.slots.resize(room, (0, NONE));
    }

    #[inline]
    fn slot(&self, value: u32) -> usize {
        let mask = self.slots.len() - 1;
        let mut slot = (value.wrapping_mul(0x9e37_79b9) >> 7) as usize & mask;
        while self.slots[slot].1 != NONE && self.slots[slot].0 != value {
            slot = (slot + 1) & mask;
        }
        slot
    }

    /// The write of a value; [`NONE`] if there is none.
    #[inline]
    pub(super) fn get(&self, value: u32) -> u32 {
        self.slots[self.slot(value)].1
    }

    /// Notes a write; false if the value was written before.
    #[inline]
    pub(super) fn add(&mut self, value: u32, write: u32) -> bool {
        let slot = self.slot(value);
        let is_new = self.slots[slot].1 == NONE;
        if is_new {
            self.slots[slot] = (value, write);
        }
        is_new
    }
}
