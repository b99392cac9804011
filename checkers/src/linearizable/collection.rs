//! Grow-only sets and append-only lists that are read whole: without search.
//!
//! In a legal sequence every read sees what earlier reads saw, so the distinct results of a set form
//! a chain under inclusion, and those of a list are prefixes of the longest. That forces the order
//! of everything up to harmless swaps: the adds of what the smallest result holds, the reads that
//! returned it, the adds of what the next result adds, its reads, and so on; of a list the appends
//! also have an order among themselves. Adds that no read shows come last. The object is linearizable
//! exactly if no call must come before one of an earlier group.
//!
//! An add of unknown outcome that no read shows is left out. An element that may have been added
//! twice is for the general search, unless the reads contradict one another.
//!
//! **Names**: "stale-read", "future-read", "incomparable-reads" (of sets), "incompatible-order" (of
//! lists), "duplicate-element", "phantom-read", "dirty-read", "not-linearizable".
//!
//! **Source**: prefixes as the order of versions are those of Kingsbury and Alvaro, "Elle", 2020.

use super::exact::Role::{Add, Failed, Other, Read};
use super::exact::{Contradiction, Exact, Finding, Role, Row};
use super::grouping::{
    NO_FUNCTION, Places, function, low_half, narrow, pack, result, sorted_by_number, strange, word,
};
use crate::calls::{BEFORE, Calls, NEVER, NO_VALUE, Rank};
use crate::history::Kind;
use crate::history::dictionary::Interned;

/// Judges sets with `add` and `read-set` or `read`, and lists with `append` and `read`.
///
/// **Cost**: linear in operations and in elements of different results; equal results are
/// looked at once, and one that begins with the one before it is only compared with it up to
/// there. At most 24 bytes an operation if no more than half of them are reads.
#[derive(Clone, Copy, Debug)]
pub(super) struct Collections {
    /// Whether they are lists.
    ordered: bool,
    add: u16,
    remove: u16,
    contains: u16,
    read_set: u16,
    read: u16,
}

impl Collections {
    pub(super) fn sets(calls: &Calls) -> Self {
        Self {
            ordered: false,
            add: function(calls, "add"),
            remove: function(calls, "remove"),
            contains: function(calls, "contains"),
            read_set: function(calls, "read-set"),
            read: function(calls, "read"),
        }
    }

    pub(super) fn lists(calls: &Calls) -> Self {
        Self {
            ordered: true,
            add: function(calls, "append"),
            remove: NO_FUNCTION,
            contains: NO_FUNCTION,
            read_set: NO_FUNCTION,
            read: function(calls, "read"),
        }
    }

    fn with_rows<'a>(&self, calls: &'a Calls, rows: &'a [Row]) -> Judge<'a> {
        Judge {
            ordered: self.ordered,
            calls,
            rows,
        }
    }
}

impl Exact for Collections {
    #[inline]
    fn row(&self, calls: &Calls, call: u32) -> Result<Option<Row>, String> {
        let place = call as usize;
        let outcome = calls.outcome[place];
        let f = calls.f[place];
        let mut a = calls.argument[place];
        let is_pair = calls.second[place] != NO_VALUE;
        let role = if f == self.add {
            match outcome {
                Kind::Fail if is_pair => return Ok(None),
                Kind::Fail => Failed,
                _ if is_pair => Other,
                _ => Add,
            }
        } else if outcome == Kind::Fail {
            return Ok(None);
        } else if f == self.remove {
            return Err("a grow-only set has no remove".to_owned());
        } else if f == self.contains || f == self.read_set || f == self.read {
            if outcome != Kind::Ok {
                return Ok(None);
            }
            match result(calls, call).map(|seen| (seen, calls.values.get(seen))) {
                Some((_, Interned::Bool(_))) if f == self.contains => Other,
                _ if f == self.contains => {
                    return Err("its result is neither true nor false".to_owned());
                }
                None => Other,
                Some((seen, Interned::List(_))) => {
                    a = seen;
                    Read
                }
                // Of a list nil is the empty one.
                Some((seen, Interned::Nil)) if self.ordered => {
                    a = seen;
                    Read
                }
                Some(_) => return Err("its result is not a list of elements".to_owned()),
            }
        } else {
            return Err(strange(
                calls,
                call,
                if self.ordered { "a list" } else { "a set" },
            ));
        };
        Ok(Some(Row::of(calls, call, role, a, 0)))
    }

    fn judge(&self, calls: &Calls, rows: &[Row]) -> Finding {
        if rows.iter().any(|row| row.role == Other) {
            // It is asked for single elements, or its elements are pairs.
            return Finding::Search;
        }
        let judge = self.with_rows(calls, rows);
        let chain = match judge.chain() {
            Ok(chain) => chain,
            Err(contradiction) => return contradiction.into(),
        };
        if chain.repeated.is_some() {
            return Finding::Search;
        }
        match judge.real_time(&chain) {
            Some(contradiction) => contradiction.into(),
            None => Finding::Linearizable {
                power: !chain.classes.is_empty() && rows.iter().any(|row| row.role == Add),
            },
        }
    }

    fn order(&self, calls: &Calls, rows: &[Row]) -> Option<Vec<u32>> {
        let chain = self.with_rows(calls, rows).chain().ok()?;
        let places = rows.iter().enumerate();
        let grouped = places.filter_map(|(place, row)| {
            let group = chain.group(row, place);
            group.map(|group| (group, narrow(place)))
        });
        let sorted = sorted_by_number(grouped);
        Some(
            sorted
                .into_iter()
                .map(|place| rows[place as usize].call)
                .collect(),
        )
    }
}

/// The first end and the last start of what a class adds, and of its reads.
#[derive(Clone, Copy, Debug)]
struct Class {
    added: (Rank, Rank),
    read: (Rank, Rank),
}

const NOTHING: (Rank, Rank) = (NEVER, BEFORE);

/// A class before its calls are known.
const EMPTY: Class = Class {
    added: NOTHING,
    read: NOTHING,
};

#[inline]
fn take(extent: &mut (Rank, Rank), row: &Row) {
    extent.0 = extent.0.min(row.ends);
    extent.1 = extent.1.max(row.begins);
}

/// The reads in classes of equal results, smallest first.
#[derive(Debug)]
struct Chain {
    /// By row: one more than the class that shows the element first, or that the read is of;
    /// 0 for what no read shows.
    class: Vec<u32>,
    classes: Vec<Class>,
    /// Two adds of one element.
    repeated: Option<(u32, u32)>,
}

impl Chain {
    /// The group in which a call must happen; none if it is left out.
    #[inline]
    fn group(&self, row: &Row, place: usize) -> Option<u32> {
        match (row.role, self.class[place]) {
            (Add, 0) => row
                .is_required()
                .then(|| 2 * narrow(self.classes.len()) + 2),
            (Add, class) => Some(2 * class),
            (Read, class) => Some(2 * class + 1),
            _ => None,
        }
    }
}

struct Judge<'a> {
    ordered: bool,
    calls: &'a Calls,
    rows: &'a [Row],
}

impl<'a> Judge<'a> {
    fn of(&self, role: Role) -> impl Iterator<Item = (u32, u32)> + Clone {
        let rows = self.rows.iter().enumerate();
        rows.filter(move |(_, row)| row.role == role)
            .map(|(place, row)| (row.a, narrow(place)))
    }

    fn items(&self, list: u32) -> &'a [u32] {
        self.calls.items(list)
    }

    /// What the operation that adds an element is called.
    fn add(&self) -> &'static str {
        if self.ordered { "append" } else { "add" }
    }

    fn call(&self, place: u32) -> u32 {
        self.rows[place as usize].call
    }

    fn chain(&self) -> Result<Chain, Contradiction> {
        let rows = self.rows;
        let (adds, repeated) = Places::of(self.of(Add));
        let reads = sorted_by_number(self.of(Read));
        let mut class = vec![0_u32; rows.len()];
        let mut classes: Vec<Class> = Vec::new();
        // By size: where the reads of each result begin.
        let mut lists: Vec<u64> = Vec::new();
        let mut start = 0;
        for list in reads.chunk_by(|&one, &other| rows[one as usize].a == rows[other as usize].a) {
            let size = self.items(rows[list[0] as usize].a).len();
            lists.push(pack(narrow(size), start));
            start += narrow(list.len());
        }
        lists.sort_unstable();
        // By row of an add: one more than the list in which it stood last.
        let mut stamps: Vec<u32> = Vec::new();
        let mut previous: &[u32] = &[];
        for (number, &list) in lists.iter().enumerate() {
            let start = low_half(list) as usize;
            let read = reads[start];
            let value = rows[read as usize].a;
            let items = self.items(value);
            // What is shown so far is exactly what the result before holds.
            let shown = previous.len();
            let known = if items.starts_with(previous) {
                shown
            } else {
                0
            };
            if known < shown && stamps.is_empty() {
                stamps.resize(rows.len(), 0);
            }
            if self.ordered && known < shown {
                return Err(self.incompatible(&reads, read, previous));
            }
            let mut this = narrow(classes.len()) + 1;
            let mut common = known;
            for &item in &items[known..] {
                let Some(add) = adds.find(item) else {
                    return Err(self.unknown(item, read));
                };
                let of = &mut class[add as usize];
                let twice = if known == shown {
                    *of != 0
                } else {
                    let stamp = std::mem::replace(&mut stamps[add as usize], narrow(number) + 1);
                    stamp == narrow(number) + 1
                };
                if twice && self.ordered && repeated.is_some() {
                    continue; // It may have been appended twice.
                }
                if twice {
                    return Err(Contradiction {
                        name: "duplicate-element",
                        calls: vec![self.call(add), self.call(read)],
                        conclusion: format!("A read returned {} twice.", word(self.calls, item)),
                    });
                }
                if *of == 0 {
                    *of = this;
                } else {
                    common += 1;
                }
                if self.ordered {
                    classes.push(EMPTY);
                    this += 1;
                }
            }
            if common < shown {
                return Err(self.incomparable(&reads, &class, read, previous));
            }
            if items.len() > shown && !self.ordered || classes.is_empty() {
                classes.push(EMPTY);
            }
            let number = narrow(classes.len());
            let extent = &mut classes[number as usize - 1].read;
            for &read in &reads[start..] {
                let row = &rows[read as usize];
                if row.a != value {
                    break;
                }
                class[read as usize] = number;
                take(extent, row);
            }
            previous = items;
        }
        for (row, class) in rows.iter().zip(&class) {
            if row.role == Add && *class != 0 {
                take(&mut classes[*class as usize - 1].added, row);
            }
        }
        Ok(Chain {
            class,
            classes,
            repeated,
        })
    }

    /// A read shows an element that no call can have added.
    fn unknown(&self, item: u32, read: u32) -> Contradiction {
        let failed = self.of(Failed).find(|(element, _)| *element == item);
        let element = word(self.calls, item);
        match failed {
            Some((_, failed)) => Contradiction {
                name: "dirty-read",
                calls: vec![self.call(failed), self.call(read)],
                conclusion: format!(
                    "Every {} of {element} failed, but a read returned it.",
                    self.add()
                ),
            },
            None => Contradiction {
                name: "phantom-read",
                calls: vec![self.call(read)],
                conclusion: format!(
                    "A read returned {element}, which no client {}ed.",
                    self.add()
                ),
            },
        }
    }

    /// A read of a list does not begin with what a shorter one returned.
    fn incompatible(&self, reads: &[u32], read: u32, previous: &[u32]) -> Contradiction {
        let value = |read: u32| self.items(self.rows[read as usize].a);
        let items = value(read);
        let differs = previous
            .iter()
            .zip(items)
            .position(|(one, other)| one != other);
        let place = differs.expect("the longer one does not begin with the shorter");
        let other = reads
            .iter()
            .copied()
            .find(|&other| value(other) == previous);
        Contradiction {
            name: "incompatible-order",
            calls: vec![self.call(other.unwrap_or(read)), self.call(read)],
            conclusion: format!(
                "At position {}, one read has {} and the other {}. An append-only list cannot \
                 hold both.",
                place + 1,
                word(self.calls, previous[place]),
                word(self.calls, items[place])
            ),
        }
    }

    /// A read lacks what a read of no more elements shows.
    fn incomparable(
        &self,
        reads: &[u32],
        class: &[u32],
        read: u32,
        previous: &[u32],
    ) -> Contradiction {
        let rows = self.rows;
        let mut items = self.items(rows[read as usize].a).to_vec();
        items.sort_unstable();
        let missing: Vec<u32> = previous
            .iter()
            .copied()
            .filter(|item| items.binary_search(item).is_err())
            .collect();
        // It is plainest if the missing element had been acknowledged before the read began.
        let same = |&&other: &&u32| rows[other as usize].a == rows[read as usize].a;
        let late = reads
            .iter()
            .filter(same)
            .max_by_key(|&&other| rows[other as usize].begins);
        let late = late.copied().unwrap_or(read);
        let began = rows[late as usize].begins;
        let overdue =
            |(item, add): &(u32, u32)| rows[*add as usize].ends < began && missing.contains(item);
        let adds = || {
            self.of(Add)
                .filter(|(item, _)| missing.len() <= 64 || missing[..64].contains(item))
        };
        if let Some((item, add)) = adds().find(overdue) {
            return Contradiction {
                name: "stale-read",
                calls: vec![self.call(add), self.call(late)],
                conclusion: format!(
                    "{} was acknowledged, but a later read did not return it.",
                    word(self.calls, item)
                ),
            };
        }
        let of_previous = |&&other: &&u32| {
            class[other as usize] != 0 && self.items(rows[other as usize].a) == previous
        };
        let other = reads.iter().find(of_previous).copied().unwrap_or(read);
        let lacked = word(self.calls, missing[0]);
        let mut before = previous.to_vec();
        before.sort_unstable();
        let own = items
            .iter()
            .find(|item| before.binary_search(item).is_err());
        let own = own.map_or_else(|| "others".to_owned(), |&own| word(self.calls, own));
        Contradiction {
            name: "incomparable-reads",
            calls: vec![self.call(other), self.call(read)],
            conclusion: format!(
                "One read saw {own} without {lacked}, and another saw {lacked} without {own}."
            ),
        }
    }

    /// Walks the groups in their forced order against real time.
    fn real_time(&self, chain: &Chain) -> Option<Contradiction> {
        let mut latest = BEFORE;
        for (number, class) in chain.classes.iter().enumerate() {
            let group = 2 * narrow(number) + 2;
            for (group, (first, last)) in [(group, class.added), (group + 1, class.read)] {
                if first < latest {
                    return Some(self.out_of_order(chain, group, first, latest));
                }
                latest = latest.max(last);
            }
        }
        let group = 2 * narrow(chain.classes.len()) + 2;
        let unseen = self.rows.iter().enumerate();
        let unseen = unseen.filter(|(place, row)| row.role == Add && chain.class[*place] == 0);
        let first = unseen.map(|(_, row)| row.ends).min().unwrap_or(NEVER);
        (first < latest).then(|| self.out_of_order(chain, group, first, latest))
    }

    /// A call of that group was over by `first`, before one of an earlier group began.
    fn out_of_order(&self, chain: &Chain, group: u32, first: Rank, latest: Rank) -> Contradiction {
        let row = |is: &dyn Fn(&Row, u32) -> bool| {
            let mut rows = self.rows.iter().enumerate();
            let found = rows
                .find(|(place, row)| chain.group(row, *place).is_some_and(|group| is(row, group)));
            found.expect("the ranks come from calls").0
        };
        let early = row(&|row, of| of == group && row.ends == first);
        let late = row(&|row, of| of < group && row.begins == latest);
        let (one, other) = (&self.rows[early], &self.rows[late]);
        let value = |row: &Row| word(self.calls, row.a);
        let mut proof = vec![one.call, other.call];
        let (name, conclusion) = match (one.role, other.role) {
            (Add, Read) => (
                "stale-read",
                format!(
                    "{} was acknowledged, but a later read did not return it.",
                    value(one)
                ),
            ),
            (Read, Read) => (
                "stale-read",
                "A read returned elements that a later read did not.".to_owned(),
            ),
            (Read, _) => (
                "future-read",
                format!(
                    "A read returned {} before its {} began.",
                    value(other),
                    self.add()
                ),
            ),
            _ => {
                // The smallest result that shows the earlier one.
                let shown = 2 * chain.class[late];
                let reads = self
                    .rows
                    .iter()
                    .enumerate()
                    .filter(|(_, row)| row.role == Read);
                let reads = reads.map(|(place, row)| (chain.group(row, place), row.call));
                let read = reads.filter(|(group, _)| *group > Some(shown)).min();
                proof.extend(read.map(|(_, call)| call));
                let (later, earlier) = (value(one), value(other));
                (
                    "not-linearizable",
                    format!(
                        "{later} was acknowledged before the {} of {earlier} began, but a read \
                         shows {earlier} first.",
                        self.add()
                    ),
                )
            }
        };
        Contradiction {
            name,
            calls: proof,
            conclusion,
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;
    use rand::rngs::ChaCha8Rng;

    use super::super::trial::{Trial, finding};
    use super::*;
    use crate::history::Value;
    use crate::made::{Made, int};
    use crate::model::{AppendList, GrowOnlySet};

    fn answer(state: &GrowOnlySet, call: &Made) -> Option<Value> {
        if call.f == "add" {
            return Some(call.argument.clone());
        }
        let mut elements: Vec<Value> = state.0.iter().cloned().collect();
        // Equal sets need not be equal lists.
        let turn = usize::try_from(call.begins).ok()? % elements.len().max(1);
        if call.begins.is_multiple_of(3) {
            elements.rotate_left(turn);
        }
        Some(Value::List(elements))
    }

    fn any(rng: &mut ChaCha8Rng, call: &Made) -> Value {
        if call.f == "add" {
            return call.argument.clone();
        }
        let mut elements = call.result.as_list().unwrap_or_default().to_vec();
        match rng.random_range(0..4) {
            0 => elements.push(int(rng.random_range(0..6))),
            _ if elements.is_empty() => elements.push(int(rng.random_range(0..6))),
            _ => {
                elements.remove(rng.random_range(0..elements.len()));
            }
        }
        Value::List(elements)
    }

    fn trial(ask: fn(&mut ChaCha8Rng, i64) -> (&'static str, Value)) -> Trial<GrowOnlySet> {
        Trial {
            initial: GrowOnlySet::default(),
            ask,
            answer,
            any,
        }
    }

    #[test]
    fn grow_only_sets_agree_with_brute_force() {
        let unique = trial(|rng, count| match rng.random_range(0..2) {
            0 => ("add", int(count)),
            _ => ("read-set", Value::Nil),
        });
        unique.agrees("grow-only set", 1, Collections::sets, 0.0);
        unique.agrees_at_large("grow-only set", Collections::sets);
        let far = trial(|rng, count| match rng.random_range(0..2) {
            0 => ("add", int(count * 5_000_000)),
            _ => ("read-set", Value::Nil),
        });
        far.agrees("grow-only set of large numbers", 10, Collections::sets, 0.0);
        let repeated = trial(|rng, _| match rng.random_range(0..2) {
            0 => ("add", int(rng.random_range(0..5))),
            _ => ("read-set", Value::Nil),
        });
        repeated.agrees("grow-only set with repeats", 4, Collections::sets, 0.6);
    }

    #[test]
    fn lists_agree_with_brute_force() {
        fn answer(state: &AppendList, call: &Made) -> Option<Value> {
            Some(match call.f {
                "append" => call.argument.clone(),
                _ if state.0.is_empty() && call.begins.is_multiple_of(2) => Value::Nil,
                _ => Value::List(state.0.clone()),
            })
        }
        fn any(rng: &mut ChaCha8Rng, call: &Made) -> Value {
            if call.f == "append" {
                return call.argument.clone();
            }
            let mut elements = call.result.as_list().unwrap_or_default().to_vec();
            match rng.random_range(0..5) {
                0 => elements.push(int(rng.random_range(0..6))),
                1 => elements.reverse(),
                _ => {
                    elements.pop();
                }
            }
            Value::List(elements)
        }
        let trial = |ask| Trial {
            initial: AppendList::default(),
            ask,
            answer,
            any,
        };
        let unique = trial(|rng, count| match rng.random_range(0..2) {
            0 => ("append", int(count)),
            _ => ("read", Value::Nil),
        });
        unique.agrees("list", 1, Collections::lists, 0.0);
        unique.agrees_at_large("list", Collections::lists);
        let repeated = trial(|rng, _| match rng.random_range(0..2) {
            0 => ("append", int(rng.random_range(0..5))),
            _ => ("read", Value::Nil),
        });
        repeated.agrees("list with repeats", 10, Collections::lists, 0.6);
    }

    #[test]
    fn what_is_wrong_with_a_read_has_a_name() {
        let name = |text: &str| match finding(Collections::sets, text) {
            Finding::Violated(found) => found.listed[0].name,
            other => panic!("{text}: {other:?}"),
        };
        assert_eq!(name("0:a1 0:ok 1:rs 1:ok=[]"), "stale-read");
        assert_eq!(name("0:a1 1:rs 1:ok=[1] 1:rs 1:ok=[]"), "stale-read");
        assert_eq!(name("1:rs 1:ok=[1] 0:a1 0:ok"), "future-read");
        assert_eq!(
            name("0:a1 2:a2 1:rs 1:ok=[1] 1:rs 1:ok=[2]"),
            "incomparable-reads"
        );
        assert_eq!(name("0:a1 1:rs 1:ok=[1,1]"), "duplicate-element");
        assert_eq!(name("0:a1 1:rs 1:ok=[7]"), "phantom-read");
        assert_eq!(name("0:a7 0:fail 1:rs 1:ok=[7]"), "dirty-read");
        assert_eq!(
            name("1:rs 0:a1 0:ok 2:a2 2:ok 1:ok=[2]"),
            "not-linearizable"
        );
        // Two elements are a list like any other.
        let two = finding(
            Collections::sets,
            "0:a1 0:ok 2:a2 2:ok 1:rs 1:ok=[2,1] 1:rs 1:ok=[1,2]",
        );
        assert_eq!(two, Finding::Linearizable { power: true });
    }
}
