//! Checks that transactions depend on each other in a circle that a level of isolation forbids.
//!
//! Every link is proven again from what the transactions wrote and read. Values are written once, so a
//! read says which write it saw. What follows only from several reads together is left open.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use checkers::history::{Call, Kind, Value};
use serde::{Deserialize, Serialize};

use super::Verified;

/// Why a transaction comes before another one; both are named by the index of their start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// The earlier one.
    pub from: usize,
    /// `wr`, `ww`, `rw`, `so` or `rt`.
    pub kind: String,
    /// The later one.
    pub to: usize,
}

/// What a transaction did to a key.
enum Step<'h> {
    Read(Option<&'h Value>),
    /// It read a range of keys, and this one was not there.
    Missed,
    Write(&'h Value),
    Append(&'h Value),
    /// To a set, whose elements have no order.
    Add(&'h Value),
}

struct Txn<'h> {
    call: Call<'h>,
    steps: Vec<(&'h Value, Step<'h>)>,
}

impl<'h> Txn<'h> {
    fn of(call: Call<'h>) -> Option<Self> {
        let ok = call.complete.filter(|op| op.kind == Kind::Ok);
        let value = &ok.unwrap_or(call.invoke).value;
        let mut steps = Vec::new();
        for step in value.as_list()? {
            let [f, key, value] = step.as_list()? else {
                return None;
            };
            let step = match f.as_str()? {
                "r" => Step::Read(ok.map(|_| value)),
                "w" => Step::Write(value),
                "append" => Step::Append(value),
                "add" => Step::Add(value),
                "scan" => {
                    steps.extend(range(key.as_list()?, ok.and_then(|_| value.as_list())));
                    continue;
                }
                _ => return None,
            };
            steps.push((key, step));
        }
        Some(Self { call, steps })
    }

    fn on<'a>(&'a self, key: &'a Value) -> impl Iterator<Item = &'a Step<'h>> {
        let steps = self.steps.iter().filter(move |(other, _)| *other == key);
        steps.map(|(_, step)| step)
    }

    /// What it wrote or appended to a key.
    fn made<'a>(&'a self, key: &'a Value) -> impl Iterator<Item = &'h Value> + 'a {
        self.on(key).filter_map(|step| match step {
            Step::Write(value) | Step::Append(value) | Step::Add(value) => Some(*value),
            Step::Read(_) | Step::Missed => None,
        })
    }

    /// What it read of a key before it changed it.
    fn saw(&self, key: &Value) -> Option<&'h Value> {
        match self.on(key).next()? {
            Step::Read(value) => *value,
            Step::Missed => Some(&Value::Nil),
            Step::Write(_) | Step::Append(_) | Step::Add(_) => None,
        }
    }

    fn only_reads(&self) -> bool {
        let mut steps = self.steps.iter();
        steps.all(|(_, step)| matches!(step, Step::Read(_) | Step::Missed))
    }
}

/// What reading a range was, key by key; `rows` are the keys that were there, each with its value.
fn range<'h>(keys: &'h [Value], rows: Option<&'h [Value]>) -> Vec<(&'h Value, Step<'h>)> {
    let row = |key: &Value| {
        let mut rows = rows?.iter().filter_map(Value::as_list);
        rows.find_map(|row| (row.first()? == key).then(|| row.get(1))?)
    };
    let step = |key| match row(key) {
        None if rows.is_some() => Step::Missed,
        value => Step::Read(value),
    };
    keys.iter().map(|key| (key, step(key))).collect()
}

/// All transactions that may have happened.
struct History<'h> {
    txns: BTreeMap<usize, Txn<'h>>,
    /// How often each value was written to each key, and what of it was read.
    writes: HashMap<(&'h Value, &'h Value), usize>,
    seen: HashSet<(&'h Value, &'h Value)>,
    /// Keys on which a read does not identify its writes. They prove nothing.
    ambiguous: HashSet<&'h Value>,
}

/// The most transactions that the search for a causal path visits.
const MOST_PASSED: usize = 2_000;

/// Keys that are written with nil, or used as more than one of register, list and set.
fn ambiguous<'a, 'h: 'a>(
    steps: impl Iterator<Item = &'a (&'h Value, Step<'h>)>,
) -> HashSet<&'h Value> {
    const REGISTER: u8 = 1;
    const LIST: u8 = 2;
    const SET: u8 = 4;
    let mut kinds: HashMap<&Value, u8> = HashMap::new();
    for (key, step) in steps {
        *kinds.entry(key).or_insert(u8::MAX) &= match step {
            Step::Write(Value::Nil | Value::List(_)) => 0,
            Step::Read(None | Some(Value::Nil)) | Step::Missed => u8::MAX,
            Step::Read(Some(Value::List(_))) => LIST | SET,
            Step::Write(_) | Step::Read(Some(_)) => REGISTER,
            Step::Append(_) => LIST,
            Step::Add(_) => SET,
        };
    }
    kinds
        .into_iter()
        .filter(|(_, possible)| *possible == 0)
        .map(|(key, _)| key)
        .collect()
}

/// Whether an operation may have changed data, and is no transaction that can be read.
fn is_foreign(call: &Call<'_>, txns: &BTreeMap<usize, Txn<'_>>) -> bool {
    call.outcome() != Kind::Fail
        && !txns.contains_key(&call.invoke.index)
        && !super::IGNORED.contains(&call.invoke.f.as_str())
}

impl<'h> History<'h> {
    fn of(calls: &[Call<'h>]) -> Self {
        let txns = calls.iter().filter(|call| call.invoke.f == "txn");
        let txns = txns.filter_map(|call| Some((call.invoke.index, Txn::of(*call)?)));
        let txns: BTreeMap<usize, Txn<'h>> = txns.collect();
        let (mut writes, mut seen) = (HashMap::new(), HashSet::new());
        for (key, step) in txns.values().flat_map(|txn| &txn.steps) {
            match step {
                Step::Write(value) | Step::Append(value) | Step::Add(value) => {
                    *writes.entry((*key, *value)).or_insert(0) += 1;
                }
                Step::Read(Some(Value::List(elements))) => {
                    seen.extend(elements.iter().map(|element| (*key, element)));
                }
                Step::Read(Some(value)) => drop(seen.insert((*key, value))),
                Step::Read(None) | Step::Missed => {}
            }
        }
        let mut ambiguous = ambiguous(txns.values().flat_map(|txn| &txn.steps));
        ambiguous.extend(
            writes
                .iter()
                .filter(|(_, count)| **count > 1)
                .map(|((key, _), _)| *key),
        );
        ambiguous.extend(
            calls
                .iter()
                .filter(|call| is_foreign(call, &txns))
                .map(|call| {
                    call.invoke
                        .key
                        .as_ref()
                        .filter(|_| call.invoke.f != "txn")
                        .unwrap_or(&Value::Nil)
                }),
        );
        Self {
            txns,
            writes,
            seen,
            ambiguous,
        }
    }

    fn is_clear(&self, key: &Value) -> bool {
        !self.ambiguous.contains(key) && !self.ambiguous.contains(&Value::Nil)
    }

    /// The versions of a list that were read, without what each reader had itself appended.
    fn versions<'a>(&'a self, key: &'a Value) -> impl Iterator<Item = &'h [Value]> + 'a {
        self.txns.values().flat_map(move |txn| {
            let mut own = Vec::new();
            txn.on(key).filter_map(move |step| match step {
                Step::Append(element) => {
                    own.push(*element);
                    None
                }
                Step::Read(Some(Value::List(list))) => {
                    Some(&list[..=list.iter().rposition(|element| !own.contains(&element))?])
                }
                _ => None,
            })
        })
    }

    /// Whether a reader of `other`'s write had seen `one`, which wrote the same register.
    fn is_seen_before(&self, one: &Txn<'h>, other: &Txn<'h>, level: &str) -> bool {
        let keys = one
            .steps
            .iter()
            .filter(|(key, step)| matches!(step, Step::Write(_)) && self.is_clear(key));
        let reads_other = |txn: &Txn<'h>| {
            keys.clone().any(|(key, _)| {
                txn.saw(key)
                    .is_some_and(|seen| other.made(key).any(|made| made == seen))
            })
        };
        let is_causal = level == "transactional-causal" || level.starts_with("str");
        let (mut open, mut passed) = (VecDeque::from([one]), HashSet::new());
        while let Some(from) = open.pop_front().filter(|_| passed.len() < MOST_PASSED) {
            let follows = |txn: &&Txn<'h>| {
                self.happened(txn)
                    && (self.proves("wr", from, txn, level)
                        || is_causal && self.proves("so", from, txn, level))
            };
            for txn in self
                .txns
                .values()
                .filter(follows)
                .filter(|txn| !std::ptr::eq(*txn, one))
            {
                if reads_other(txn) {
                    return true;
                }
                open.extend((is_causal && passed.insert(txn.call.invoke.index)).then_some(txn));
            }
        }
        false
    }

    /// Whether it certainly took effect: it was acknowledged, or something of it was read.
    fn happened(&self, txn: &Txn<'_>) -> bool {
        let seen = |(key, step): &(&Value, Step<'_>)| match step {
            Step::Write(value) | Step::Append(value) | Step::Add(value) => {
                self.is_clear(key) && self.seen.contains(&(*key, *value))
            }
            Step::Read(_) | Step::Missed => false,
        };
        match txn.call.outcome() {
            Kind::Ok => true,
            Kind::Fail => false,
            _ => txn.steps.iter().any(seen),
        }
    }

    fn once(&self, key: &Value, value: &Value) -> bool {
        self.writes.get(&(key, value)) == Some(&1)
    }

    /// Whether a read or written value of a register came before what `later` wrote: `later`, or who
    /// came before it, read it and wrote another one.
    fn replaced(&self, key: &Value, old: &Value, later: &Txn<'_>) -> bool {
        let (mut at, mut passed) = (later, HashSet::new());
        while let Some(before) = at.saw(key)
            && passed.insert(before)
        {
            if before == old {
                return at.made(key).next().is_some();
            }
            let made = |txn: &&Txn<'_>| txn.made(key).any(|value| value == before);
            match self.txns.values().find(made) {
                Some(writer) if self.once(key, before) => at = writer,
                _ => return false,
            }
        }
        false
    }

    /// Whether a list was read that has the element and lacks what `later` appended.
    fn read_without(&self, key: &Value, element: &Value, later: &Txn<'_>) -> bool {
        let longest = self
            .versions(key)
            .max_by_key(|list| list.len())
            .unwrap_or_default();
        if !self.versions(key).all(|list| longest.starts_with(list)) {
            return false;
        }
        let place = |list: &[Value], value: &Value| list.iter().position(|other| other == value);
        place(longest, element).is_some_and(|first| {
            later
                .made(key)
                .any(|value| place(longest, value).is_none_or(|at| first < at))
        })
    }

    /// With `only_items` a key that was missing from a range proves nothing.
    fn proves(&self, kind: &str, one: &Txn<'h>, other: &Txn<'h>, level: &str) -> bool {
        let only_items = level == "repeatable-read";
        let (earlier, later) = (&one.call, &other.call);
        let ended = earlier.outcome() == Kind::Ok;
        let mut keys = one
            .steps
            .iter()
            .map(|(key, _)| *key)
            .filter(|key| self.is_clear(key));
        match kind {
            "so" => {
                ended
                    && earlier.invoke.process == later.invoke.process
                    && earlier.invoke.index < later.invoke.index
            }
            "rt" => {
                ended
                    && earlier
                        .returned()
                        .is_some_and(|end| end < later.invoke.time)
            }
            "wr" => keys.any(|key| {
                one.made(key).any(|made| {
                    let sees = |step: &Step<'_>| match step {
                        Step::Read(Some(Value::List(list))) => list.contains(made),
                        Step::Read(Some(value)) => *value == made,
                        _ => false,
                    };
                    self.once(key, made) && other.on(key).any(sees)
                })
            }),
            "ww" => keys.any(|key| {
                let is = |txn: &Txn<'_>, step: fn(&Step<'_>) -> bool| txn.on(key).any(step);
                let appends = |txn| is(txn, |step| matches!(step, Step::Append(_)));
                // What is added to a set replaces nothing.
                let adds = |txn| is(txn, |step| matches!(step, Step::Add(_)));
                !adds(one)
                    && !adds(other)
                    && other.made(key).next().is_some()
                    && one.made(key).any(|made| match appends(other) {
                        true => self.read_without(key, made, other),
                        // That it read a version orders the writes only if the version was committed.
                        false => level != "read-uncommitted" && self.replaced(key, made, other),
                    })
            }),
            "rw" => keys.any(|key| {
                let lacks = |list: &[Value]| other.made(key).any(|made| !list.contains(made));
                let changed = || other.made(key).next().is_some();
                one.on(key).any(|step| match step {
                    Step::Read(Some(Value::List(list))) => lacks(list),
                    Step::Read(Some(Value::Nil)) => changed(),
                    Step::Missed => !only_items && changed(),
                    Step::Read(Some(value)) => self.replaced(key, value, other),
                    _ => false,
                })
            }),
            _ => false,
        }
    }
}

/// Whether a level forbids a circle of such links; `readers` transactions in it only read.
fn forbids(level: &str, kinds: &[&str], readers: usize) -> bool {
    let count = |of: &[&str]| kinds.iter().filter(|kind| of.contains(kind)).count();
    let rw = count(&["rw"]);
    // Each kind with the one before it.
    let before = kinds.iter().cycle().skip(kinds.len() - 1);
    let pairs: Vec<(&str, &str)> = before.zip(kinds).map(|(one, two)| (*one, *two)).collect();
    let apart = kinds.len() > 1 && !pairs.contains(&("rw", "rw"));
    let orders = match level {
        "transactional-causal" | "strong-session-snapshot-isolation" => 1,
        "strong-session-serializable" => 1,
        "strong-snapshot-isolation" | "strict-serializable" => 2,
        _ => 0,
    };
    if orders < 1 && count(&["so"]) > 0 || orders < 2 && count(&["rt"]) > 0 {
        return false;
    }
    match level {
        "read-uncommitted" => count(&["ww"]) == kinds.len(),
        "read-committed" | "cursor-stability" => rw == 0,
        "read-atomic" => rw == 0 || kinds.len() == 2 && rw == 1 && count(&["wr"]) == 1,
        "transactional-causal" => rw == 0 || rw == 1 && count(&["ww"]) == 0,
        "prefix-consistency" => pairs.iter().all(|(one, two)| *two != "rw" || *one == "wr"),
        "parallel-snapshot-isolation" => rw < 2,
        "snapshot-isolation"
        | "strong-session-snapshot-isolation"
        | "strong-snapshot-isolation" => apart,
        "update-serializable" => readers < 2,
        "repeatable-read"
        | "serializable"
        | "strong-session-serializable"
        | "strict-serializable" => true,
        _ => false,
    }
}

/// Checks the links of a circle, and that the level forbids it.
pub(super) fn verify(
    calls: &[Call<'_>],
    number: usize,
    level: &str,
    links: &[Link],
) -> Result<Verified, Verified> {
    let wrong = |why: String| Verified::Wrong(format!("line {number}: {why}"));
    let history = History::of(calls);
    let next = links.iter().cycle().skip(1);
    if links.is_empty()
        || links
            .iter()
            .zip(next)
            .any(|(link, next)| link.to != next.from)
    {
        return Err(wrong("its edges form no cycle".to_owned()));
    }
    let find = |index: usize| {
        let txn = history.txns.get(&index);
        txn.ok_or_else(|| wrong(format!("no transaction begins at index {index}")))
    };
    let readers = links
        .iter()
        .filter(|link| find(link.from).is_ok_and(Txn::only_reads))
        .count();
    let kinds: Vec<&str> = links.iter().map(|link| &*link.kind).collect();
    if !forbids(level, &kinds, readers) {
        return Err(wrong(format!("{level} does not forbid such a cycle")));
    }
    for link in links {
        if link.from == link.to {
            return Err(wrong("a transaction never comes before itself".to_owned()));
        }
        let (one, other) = (find(link.from)?, find(link.to)?);
        if let Some(txn) = [one, other].iter().find(|txn| !history.happened(txn)) {
            let index = txn.call.invoke.index;
            return Err(wrong(format!(
                "nothing shows that the transaction at index {index} took effect"
            )));
        }
        let is_atomic =
            !["read-uncommitted", "read-committed", "cursor-stability"].contains(&level);
        let is_shown =
            || is_atomic && link.kind == "ww" && history.is_seen_before(one, other, level);
        if level == "read-uncommitted" && one.call.outcome() != Kind::Ok {
            return Err(wrong(format!(
                "the transaction at index {} may have aborted",
                link.from
            )));
        }
        if !history.proves(&link.kind, one, other, level) && !is_shown() {
            return Err(Verified::Unknown(format!(
                "line {number}: no single read shows that the transaction at index {} comes before that at {} \
                 by {}",
                link.from, link.to, link.kind
            )));
        }
    }

    Ok(Verified::Circle {
        level: level.to_owned(),
        txns: links.len(),
    })
}
