//! Claims about registers and counters.

#[expect(dead_code, reason = "the tests of the checkers use the rest")]
#[path = "../../../../../checkers/tests/all/sessions/definitions.rs"]
mod definitions;
#[expect(dead_code, reason = "the tests of the checkers use the rest")]
#[path = "../../../../../checkers/tests/all/sessions/made.rs"]
mod made;

use checkers::Guarantee;
use serde_json::Value;

use super::{Call, Store, Truth, differ, done, finals, has_order, linearizable, pairs, possible};
use made::{Asked, Made};

fn written(call: &Call) -> &Value {
    if call.f == "cas" {
        &call.argument[1]
    } else {
        &call.argument
    }
}

/// The writes that did not fail, if all values are unique.
fn writes(calls: &[Call]) -> Option<Vec<&Call>> {
    let all = calls
        .iter()
        .filter(|call| matches!(&*call.f, "write" | "cas"));
    differ(all.map(|call| (&call.key, written(call)))).then(|| possible(calls, "write cas"))
}

/// When a value had certainly taken effect.
fn certain(calls: &[Call], value: &Value) -> u64 {
    let shows = |call: &&Call| {
        call.result == *value || call.f == "cas" && super::items(&call.result).contains(value)
    };
    let ends = done(calls, "read write cas")
        .into_iter()
        .filter(shows)
        .map(|call| call.end);
    if value.is_null() {
        0
    } else {
        ends.min().unwrap_or(u64::MAX)
    }
}

/// Whether every value that was seen was written before.
fn has_sources(calls: &[Call], writes: &[&Call]) -> bool {
    done(calls, "read cas final-read").iter().all(|call| {
        let seen = if call.f == "cas" {
            &call.argument[0]
        } else {
            &call.result
        };
        seen.is_null()
            || writes
                .iter()
                .any(|write| written(write) == seen && write.start < call.end && write != call)
    })
}

pub(super) fn session(guarantee: Guarantee, calls: &[Call]) -> Truth {
    writes(calls)?;
    let number = |value: &Value| value.as_i64().unwrap_or(0);
    let made = calls.iter().map(|call| Made {
        process: call.process,
        key: u8::from(call.key == "y"),
        asked: match &*call.f {
            "read" => Asked::Read(number(&call.result)),
            "write" => Asked::Write(number(&call.argument)),
            _ => Asked::Cas(number(&call.argument[0]), number(&call.argument[1])),
        },
        kind: call.outcome,
        begins: (0, call.start),
        ends: Some((0, call.end)),
    });
    definitions::expected(guarantee, &Vec::from_iter(made))
}

pub(super) fn fresh(calls: &[Call]) -> Truth {
    fresh_by(calls, certain)
}

pub(super) fn regular(calls: &[Call]) -> Truth {
    fresh_by(calls, |calls, value| {
        let mut writes = done(calls, "write cas").into_iter();
        match writes.find(|write| written(write) == value) {
            _ if value.is_null() => 0,
            write => write.map_or(u64::MAX, |write| write.end),
        }
    })
}

fn fresh_by(calls: &[Call], certain: fn(&[Call], &Value) -> u64) -> Truth {
    let writes = writes(calls).filter(|writes| has_sources(calls, writes))?;
    let replaces = |write: &Call, read: &Call| {
        certain(calls, &read.result) < write.start && certain(calls, written(write)) < read.start
    };
    Some(
        done(calls, "read")
            .iter()
            .all(|read| !writes.iter().any(|write| replaces(write, read))),
    )
}

/// What lies between the two conditions is a concurrent write that was overwritten.
pub(super) fn loss(calls: &[Call]) -> Truth {
    let (writes, finals) = (writes(calls)?, finals(calls).filter(|all| !all.is_empty())?);
    let writer = |read: &&Call| writes.iter().find(|write| *written(write) == read.result);
    let is_left = |write: &&Call| {
        finals
            .iter()
            .filter_map(writer)
            .any(|left| !left.precedes(write))
    };
    if !finals
        .iter()
        .all(|read| read.result.is_null() || writer(read).is_some())
        || !done(calls, "write cas").iter().all(is_left)
    {
        return Some(false);
    }
    let with = |read| Vec::from_iter(calls.iter().filter(|call| !call.is_final()).chain([read]));
    finals
        .iter()
        .any(|read| has_order(&with(*read), &Store::default()))
        .then_some(true)
}

pub(super) fn prefix(calls: &[Call]) -> Truth {
    let writes = writes(calls).filter(|writes| has_sources(calls, writes))?;
    finals(calls)?;
    let reads = done(calls, "read final-read");
    let happened = |write: &&Call| {
        certain(calls, written(write)) < u64::MAX
            || reads.iter().any(|read| read.result == *written(write))
    };
    let writes = Vec::from_iter(writes.into_iter().filter(happened));
    let is_before = |one: &Value, other: &Value| {
        let follows = |write: &&Call| {
            written(write) == other
                && (certain(calls, one) < write.start
                    || write.f == "cas" && write.argument[0] == *one)
        };
        let shows = |first: &&Call, then: &&Call| {
            first.node == then.node
                && first.precedes(then)
                && (&first.result, &then.result) == (one, other)
        };
        one != other
            && (writes.iter().any(follows) || !pairs(&reads, |first, then| !shows(first, then)))
    };
    let mut left = Vec::from_iter(
        writes
            .iter()
            .map(|write| written(write))
            .chain([&Value::Null]),
    );
    while let Some(first) = left
        .iter()
        .position(|one| !left.iter().any(|other| is_before(other, one)))
    {
        left.remove(first);
    }
    Some(left.is_empty())
}

fn amount(change: &Call) -> i64 {
    change.argument.as_i64().unwrap() * if change.f == "decrement" { -1 } else { 1 }
}

/// Every sum of the changes that began before a read ended, with all that it `must` count.
fn sums(calls: &[Call], read: &Call, must: impl Fn(&Call) -> bool) -> Vec<i64> {
    let changes = possible(calls, "increment decrement").into_iter();
    changes
        .filter(|change| change.start < read.end)
        .fold(vec![0], |sums, change| {
            let with = sums.iter().map(|sum| sum + amount(change));
            with.chain(sums.iter().copied().filter(|_| !must(change)))
                .collect()
        })
}

fn are_within(calls: &[Call], must: impl Fn(&Call, &Call) -> bool) -> Truth {
    done(calls, "read final-read-counter")
        .into_iter()
        .try_fold(true, |holds, read| {
            let sums = sums(calls, read, |change| must(change, read));
            Some(
                (sums.iter().min()?..=sums.iter().max()?).contains(&&read.result.as_i64()?)
                    && holds,
            )
        })
}

pub(super) fn counter(calls: &[Call]) -> Truth {
    let is_exact = pairs(&possible(calls, "increment decrement"), |one, other| {
        amount(one) == amount(other)
    });
    let is_within = are_within(calls, Call::precedes)?;
    // Final reads only have to be within the bounds.
    Some(is_within && (!is_exact || linearizable(calls)))
}

pub(super) fn pn_counter(calls: &[Call]) -> Truth {
    finals(calls)?
        .into_iter()
        .try_fold(are_within(calls, |_, _| false)?, |holds, read| {
            Some(sums(calls, read, Call::is_ok).contains(&read.result.as_i64()?) && holds)
        })
}
