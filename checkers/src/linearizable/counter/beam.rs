//! Looks for a linearization of a counter that changes by different amounts. It leaves orders out, so it
//! never refutes.
//!
//! Changes commute, so only the set of those before each read matters. A read takes some pending changes,
//! and those of unknown outcome make up the rest. At each return only the best configurations stay: those
//! that have used the fewest changes of unknown outcome, then those that have taken the most urgent calls.
//! If none is left, the search goes back, and passes that place with a wider beam.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::super::exact::{Role, Row};
use super::super::grouping::narrow;
use super::{is_change, number};
use crate::Budget;

/// For each attempt at one place: how many configurations stay, and how many checkpoints it goes back.
const ATTEMPTS: [(usize, usize); 6] = [
    (4, 0),
    (16, 2),
    (64, 4),
    (256, 8),
    (64, usize::MAX),
    (256, usize::MAX),
];
/// How many rows lie between two checkpoints, and how many are kept besides the first.
const STRIDE: usize = 64;
const CHECKPOINTS: usize = 16;
/// How many different sums of pending changes are tried for a read.
const SUMS: usize = 2_048;
/// How many steps may go into making up one rest.
const STEPS: usize = 200;

#[derive(Clone, Copy)]
struct Config {
    value: i64,
    /// A bit for each pending call that has taken effect; the highest is that of the first to return.
    taken: u64,
    /// The changes of unknown outcome that it has used: how many, and their place in [`Spares::used`].
    spent: u32,
    used: u32,
    /// The last step of its order, as a place in [`Beam::trail`].
    last: u32,
}

/// Amounts in their order, each with how often it is used.
type Amounts = Vec<(i64, usize)>;

/// The changes of unknown outcome that have begun.
struct Spares {
    by_amount: BTreeMap<i64, Vec<u32>>,
    /// What configurations have used since the last checkpoint, and the places of that.
    used: Vec<Amounts>,
    places: FxHashMap<Amounts, u32>,
    /// The results of [`Self::make_up`], until another change begins.
    known: FxHashMap<(u32, i64), Option<u32>>,
}

impl Spares {
    /// What is used after a few more changes that sum to `rest`.
    fn make_up(&mut self, used: u32, rest: i64) -> Option<u32> {
        if rest == 0 {
            return Some(used);
        }
        if let Some(known) = self.known.get(&(used, rest)) {
            return *known;
        }
        let mut amounts = self.used[used as usize].clone();
        let left = self.by_amount.iter();
        let left = left.map(|(by, all)| (*by, all.len() - count(&amounts, *by)));
        let (mut steps, mut picked) = (STEPS, Vec::new());
        let found = pick(&mut left.collect::<Vec<_>>(), rest, &mut picked, &mut steps).then(|| {
            for by in picked {
                match amounts.binary_search_by_key(&by, |one| one.0) {
                    Ok(place) => amounts[place].1 += 1,
                    Err(place) => amounts.insert(place, (by, 1)),
                }
            }
            self.place(amounts)
        });
        self.known.insert((used, rest), found);
        found
    }

    fn place(&mut self, amounts: Amounts) -> u32 {
        *self.places.entry(amounts).or_insert_with_key(|amounts| {
            self.used.push(amounts.clone());
            narrow(self.used.len() - 1)
        })
    }

    /// The rows that one list has and an earlier one has not. Of equal changes the oldest is used first.
    fn between(&self, before: u32, after: u32) -> impl Iterator<Item = u32> {
        let [before, after] = [before, after].map(|place| &self.used[place as usize]);
        let all = self.by_amount.iter();
        all.flat_map(|(by, rows)| rows[count(before, *by)..count(after, *by)].iter().copied())
    }
}

fn count(amounts: &Amounts, by: i64) -> usize {
    amounts
        .binary_search_by_key(&by, |one| one.0)
        .map_or(0, |place| amounts[place].1)
}

/// Moves amounts that sum to `rest` from `left` to `picked`, the nearest first.
fn pick(left: &mut [(i64, usize)], rest: i64, picked: &mut Vec<i64>, steps: &mut usize) -> bool {
    if rest == 0 {
        return true;
    }
    let has = |sign: i64| left.iter().any(|one| one.1 > 0 && one.0.signum() == sign);
    let may_overshoot = has(-rest.signum());
    let mut places: Vec<usize> = (0..left.len()).collect();
    places.retain(|place| {
        let (by, count) = left[*place];
        count > 0 && by.signum() == rest.signum() && (may_overshoot || by.abs() <= rest.abs())
    });
    places.sort_by_key(|place| (rest - left[*place].0).abs());
    places.into_iter().any(|place| {
        let Some(fewer) = steps.checked_sub(1) else {
            return false;
        };
        *steps = fewer;
        left[place].1 -= 1;
        picked.push(left[place].0);
        let is_found = pick(left, rest - left[place].0, picked, steps);
        if !is_found {
            left[place].1 += 1;
            picked.pop();
        }
        is_found
    })
}

struct Beam<'r> {
    rows: &'r [Row],
    width: usize,
    /// 1 if the counter only rises, -1 if it only falls, and else 0.
    sign: i64,
    /// By row.
    ceilings: &'r [Ceiling],
    /// The next row to begin.
    next: usize,
    /// The required calls that have begun, the first to return first.
    pending: Vec<u32>,
    configs: Vec<Config>,
    spares: Spares,
    /// Rows, each with the step before it. Empty if the order is not wanted.
    trail: Vec<(u32, u32)>,
}

/// Where the search can begin again.
struct Checkpoint {
    next: usize,
    pending: Vec<u32>,
    configs: Vec<(Config, Amounts)>,
    trail: usize,
}

const FIRST: u64 = 1 << 63;

/// What the reads from some row on allow at most, times the sign.
#[derive(Clone, Copy)]
struct Ceiling {
    value: i64,
    /// The sum of the changes of unknown outcome.
    spare: i64,
}

fn ceilings(rows: &[Row], sign: i64) -> Vec<Ceiling> {
    let required = rows
        .iter()
        .filter(|row| is_change(row) && row.is_required());
    let mut ends: Vec<_> = required.map(|row| (row.ends, number(row))).collect();
    ends.sort_unstable();
    let mut over: i64 = ends.iter().map(|(_, by)| by).sum();
    let mut least = Ceiling {
        value: i64::MAX / 2,
        spare: i64::MAX,
    };
    let mut all = vec![least; rows.len() + 1];
    for (place, row) in rows.iter().enumerate().rev() {
        while let Some((_, by)) = ends.pop_if(|(end, _)| *end >= row.begins) {
            over -= by;
        }
        if row.role == Role::Read {
            least.value = least.value.min(sign * number(row));
            least.spare = least.spare.min(sign * (number(row) - over));
        }
        all[place] = least;
    }
    all
}

/// The places of the rows in a legal order, if one is found. The list is empty unless it is `wanted`.
pub(super) fn order(rows: &[Row], sign: i64, wanted: bool, budget: &Budget) -> Option<Vec<u32>> {
    // No sum and no difference of values may overflow.
    let sizes = rows.iter().map(|row| i128::from(number(row)).abs());
    i64::try_from(4 * sizes.sum::<i128>()).ok()?;
    let ceilings = ceilings(rows, sign);
    let beam = Beam {
        rows,
        width: ATTEMPTS[0].0,
        sign,
        ceilings: &ceilings,
        next: 0,
        pending: Vec::new(),
        configs: vec![Config {
            value: 0,
            taken: 0,
            spent: 0,
            used: 0,
            last: 0,
        }],
        spares: Spares {
            by_amount: BTreeMap::new(),
            used: vec![Vec::new()],
            places: FxHashMap::default(),
            known: FxHashMap::default(),
        },
        trail: Vec::from_iter(wanted.then_some((0, 0))),
    };
    beam.run(budget)
}

impl Beam<'_> {
    fn checkpoint(&self) -> Checkpoint {
        let used = |config: &Config| (*config, self.spares.used[config.used as usize].clone());
        Checkpoint {
            next: self.next,
            pending: self.pending.clone(),
            configs: self.configs.iter().map(used).collect(),
            trail: self.trail.len(),
        }
    }

    /// Forgets all that the configurations of this checkpoint do not need.
    fn resume(&mut self, from: &Checkpoint) {
        let spares = &mut self.spares;
        spares.used.clear();
        spares.places.clear();
        spares.known.clear();
        for rows in spares.by_amount.values_mut() {
            rows.truncate(rows.partition_point(|row| (*row as usize) < from.next));
        }
        let configs = from.configs.iter().cloned();
        self.configs = configs
            .map(|(config, used)| Config {
                used: spares.place(used),
                ..config
            })
            .collect();
        self.next = from.next;
        self.pending.clone_from(&from.pending);
        self.trail.truncate(from.trail);
    }

    fn run(mut self, budget: &Budget) -> Option<Vec<u32>> {
        // The beam stays wide until the row `calm`.
        let (mut checkpoints, mut attempt, mut calm) = (vec![self.checkpoint()], 0, 0);
        loop {
            if self.configs.is_empty() {
                attempt += 1;
                let back = ATTEMPTS.get(attempt)?.1;
                checkpoints.truncate(checkpoints.len().saturating_sub(back).max(1));
                // What starts over keeps its width, so that it does so only once.
                calm = if back == usize::MAX {
                    back
                } else {
                    calm.max(self.next)
                };
                self.resume(checkpoints.last()?);
            } else if self.next >= checkpoints.last()?.next + STRIDE {
                if checkpoints.len() > CHECKPOINTS {
                    checkpoints.remove(1);
                }
                checkpoints.push(self.checkpoint());
                self.resume(checkpoints.last()?);
                attempt = if self.next > calm { 0 } else { attempt };
            }
            self.width = ATTEMPTS[attempt].0;

            let due = self
                .pending
                .first()
                .map(|row| self.rows[*row as usize].ends);
            match self.rows.get(self.next) {
                Some(row) if due.is_none_or(|due| row.begins <= due) => self.begin(row)?,
                None if due.is_none() => break,
                _ => self.end(),
            }
            let lists = self.spares.used.len() * (self.spares.by_amount.len() + 4);
            if !budget.allows(32 * lists + 8 * self.trail.len()) {
                return None;
            }
        }
        let (mut order, mut last) = (Vec::new(), self.configs[0].last);
        while last != 0 {
            let (row, before) = self.trail[last as usize];
            order.push(row);
            last = before;
        }
        order.reverse();
        Some(order)
    }

    /// None if too many calls are pending.
    fn begin(&mut self, row: &Row) -> Option<()> {
        let place = narrow(self.next);
        self.next += 1;
        if !row.is_required() {
            if is_change(row) {
                let same = self.spares.by_amount.entry(number(row)).or_default();
                same.push(place);
                self.spares.known.clear();
            }
            return Some(());
        }
        let is_earlier = |other: &u32| self.rows[*other as usize].ends <= row.ends;
        let slot = self.pending.partition_point(is_earlier);
        self.pending.insert(slot, place);
        (self.pending.len() <= 64).then_some(())?;
        let later = u64::MAX >> slot;
        for config in &mut self.configs {
            config.taken = config.taken & !later | (config.taken & later) >> 1;
        }
        let configs = std::mem::take(&mut self.configs).into_iter();
        self.configs = configs.map(|config| self.take(config, 0)).collect();
        Some(())
    }

    /// The pending calls that have not taken effect, each with its bit.
    fn open(&self, taken: u64) -> impl Iterator<Item = (u64, &Row)> {
        let all = self.pending.iter().enumerate();
        all.map(|(slot, row)| (FIRST >> slot, &self.rows[*row as usize]))
            .filter(move |(bit, _)| taken & bit == 0)
    }

    fn reads(&self, taken: u64) -> impl Iterator<Item = (u64, i64)> {
        let reads = self.open(taken).filter(|(_, row)| row.role == Role::Read);
        reads.map(|(bit, row)| (bit, number(row)))
    }

    /// The most that the value, times the sign, may be before the open reads.
    fn ceiling(&self, taken: u64) -> i64 {
        let reads = self.reads(taken).map(|(_, seen)| self.sign * seen);
        reads.fold(self.ceilings[self.next].value, i64::min)
    }

    fn note(&mut self, config: &mut Config, rows: impl IntoIterator<Item = u32>) {
        for row in rows {
            self.trail.push((row, config.last));
            config.last = narrow(self.trail.len() - 1);
        }
    }

    /// Takes these changes, which the value has already, and then every read of that value.
    fn take(&mut self, mut config: Config, changes: u64) -> Config {
        let reads = self.reads(config.taken);
        let reads = reads.filter(|(_, seen)| *seen == config.value);
        let reads = reads.fold(0, |all, (bit, _)| all | bit);
        config.taken |= changes | reads;
        if !self.trail.is_empty() {
            let slots = |bits: u64| (0..64).filter(move |slot| bits & FIRST >> slot != 0);
            let rows = slots(changes).chain(slots(reads));
            let rows: Vec<u32> = rows.map(|slot| self.pending[slot]).collect();
            self.note(&mut config, rows);
        }
        config
    }

    /// The first pending call returns.
    fn end(&mut self) {
        let returning = self.rows[self.pending[0] as usize];
        let (mut open, mut done) = (std::mem::take(&mut self.configs), Vec::new());
        while !open.is_empty() {
            let mut later = Vec::new();
            for mut config in open {
                if config.taken & FIRST != 0 {
                    done.push(config);
                    continue;
                }
                self.read(config, &mut later);
                if returning.role != Role::Read {
                    config.value += number(&returning);
                    if self.sign * config.value <= self.ceiling(config.taken) {
                        done.push(self.take(config, FIRST));
                    }
                }
            }
            open = self.best(later);
        }
        self.configs = self.best(done);
        self.pending.remove(0);
        self.configs.iter_mut().for_each(|one| one.taken <<= 1);
    }

    /// The ways in which one more read takes effect.
    fn read(&mut self, from: Config, found: &mut Vec<Config>) {
        let ceiling = self.ceiling(from.taken);
        let mut values: Vec<i64> = self.reads(from.taken).map(|(_, seen)| seen).collect();
        values.retain(|seen| self.sign * seen <= ceiling);
        values.sort_unstable();
        values.dedup();
        if values.is_empty() {
            return;
        }
        let amounts = self.spares.used[from.used as usize].iter();
        let spare: i64 = amounts
            .map(|(by, count)| by * i64::from(narrow(*count)))
            .sum();
        for (sum, changes) in self.subsets(from.taken, ceiling - self.sign * from.value) {
            for &value in &values {
                let rest = value - from.value - sum;
                if self.sign * (spare + rest) > self.ceilings[self.next].spare {
                    continue;
                }
                let Some(used) = self.spares.make_up(from.used, rest) else {
                    continue;
                };
                let spent = narrow(
                    self.spares.used[used as usize]
                        .iter()
                        .map(|one| one.1)
                        .sum::<usize>(),
                );
                let mut config = Config {
                    value,
                    spent,
                    used,
                    ..from
                };
                if !self.trail.is_empty() {
                    let rows: Vec<u32> = self.spares.between(from.used, used).collect();
                    self.note(&mut config, rows);
                }
                found.push(self.take(config, changes));
            }
        }
    }

    /// Sets of open changes with their sums, up to `room`: for each sum the most urgent ones.
    fn subsets(&self, taken: u64, room: i64) -> Vec<(i64, u64)> {
        let (mut all, most) = (vec![(0, 0)], self.width.isqrt());
        for (bit, row) in self.open(taken).filter(|(_, row)| is_change(row)) {
            for place in 0..all.len().min(SUMS) {
                let (sum, bits) = all[place];
                let sum = sum + number(row);
                all.extend((self.sign * sum <= room).then_some((sum, bits | bit)));
            }
            if all.len() > 8 * most {
                all.sort_unstable_by_key(|(sum, bits)| (*sum, Reverse(*bits)));
                let sums = all.chunk_by(|one, other| one.0 == other.0);
                all = sums
                    .flat_map(|same| same.iter().take(most))
                    .copied()
                    .collect();
            }
        }
        all
    }

    /// The thriftiest configurations, and some that have used one or two more changes.
    fn best(&self, mut all: Vec<Config>) -> Vec<Config> {
        all.sort_unstable_by_key(|one| (one.spent, Reverse(one.taken), one.value, one.used));
        all.dedup_by_key(|one| (one.taken, one.used));
        let levels = all.chunk_by(|one, other| one.spent == other.spent).take(3);
        let kept = levels.flat_map(|level| level.iter().take(self.width));
        kept.copied().collect()
    }
}
