//! Contradictions in words: what each operation did and when, then why it cannot be.

use crate::Anomaly;
use crate::calls::Calls;
use crate::history::{Call, Kind, Nanos, Value};
use crate::sorting::sort_by_number;

/// How many calls of a contradiction are described one by one.
const SENTENCES: usize = 12;

/// How many characters of a value are shown.
const SHOWN: usize = 160;

/// A time in milliseconds, to the microsecond.
pub(crate) fn ms(time: Nanos) -> String {
    format!("{}.{:03} ms", time / 1_000_000, time / 1_000 % 1_000)
}

/// A time of a call, or the entry at that place where there are no times.
pub(crate) fn time(time: Nanos, untimed: bool) -> String {
    if untimed {
        format!("event {time}")
    } else {
        ms(time)
    }
}

/// A value, cut where it is long.
pub(crate) fn short(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// What a call was: "write 7 (p3, n1)".
pub(crate) fn name(call: &Call<'_>) -> String {
    let f = match call.invoke.f.as_str() {
        "read-set" | "final-read-set" => "read of the set",
        f => f,
    };
    let argument = match (f, &call.invoke.value) {
        (_, Value::Nil) => String::new(),
        ("cas", Value::List(pair)) if pair.len() == 2 => format!(" {} to {}", pair[0], pair[1]),
        (_, value) => format!(" {}", short(value)),
    };
    let node = call
        .node()
        .map_or(String::new(), |node| format!(", {node}"));
    format!("{f}{argument} ({}{node})", call.invoke.process)
}

/// What a call was, when, and how it ended.
pub(crate) fn describe(call: &Call<'_>) -> String {
    let name = name(call);
    let began = time(call.invoke.time, call.untimed);
    let Some(end) = call.complete.filter(|end| end.kind != Kind::Info) else {
        return format!("{name} began at {began} and its outcome is unknown.");
    };
    let ended = time(end.time, call.untimed);
    if end.kind == Kind::Fail {
        return format!("{name} ran from {began} to {ended} and failed: it had no effect.");
    }
    let f = call.invoke.f.as_str();
    let is_answer = f.contains("read")
        || f == "renew"
        || end.value != Value::Nil && end.value != call.invoke.value;
    let result = match &end.value {
        _ if !is_answer => "was acknowledged".to_owned(),
        Value::List(items) if f.ends_with("read-set") => {
            format!("returned {} elements", items.len())
        }
        value => format!("returned {}", short(value)),
    };
    format!("{name} ran from {began} to {ended} and {result}.")
}

/// The indices of the entries of these calls, in order, each once.
pub(crate) fn entries(calls: &[&Call<'_>]) -> Vec<usize> {
    let mut entries: Vec<usize> = calls
        .iter()
        .flat_map(|call| [Some(call.invoke.index), call.complete.map(|op| op.index)])
        .flatten()
        .collect();
    entries.sort_unstable();
    entries.dedup();
    entries
}

/// A contradiction: the calls that prove it, one sentence each in the order of their starts,
/// then the conclusion. With the time at which the last of them was over.
pub(crate) fn anomaly(
    name: &str,
    key: &Value,
    calls: &[&Call<'_>],
    conclusion: impl Into<String>,
) -> (Nanos, Anomaly) {
    let mut ordered = calls.to_vec();
    sort_by_number(&mut ordered, |call| call.invoke.index as u64);
    ordered.dedup_by_key(|call| call.invoke.index);
    let mut because: Vec<String> = ordered.iter().map(|call| describe(call)).collect();
    if because.len() > SENTENCES {
        let more = because.len() - SENTENCES + 1;
        because.truncate(SENTENCES - 1);
        because.push(format!(
            "And {more} more operations, all among the evidence."
        ));
    }
    because.push(conclusion.into());
    let end = |call: &&Call<'_>| call.complete.map_or(call.invoke.time, |op| op.time);
    let complete = ordered.iter().map(end).max().unwrap_or(0);
    let anomaly = Anomaly {
        name: name.to_owned(),
        key: (*key != Value::Nil).then(|| key.clone()),
        ops: entries(&ordered),
        because,
        cycle: Vec::new(),
    };
    (complete, anomaly)
}

/// As [`anomaly`], of calls by number, with several sentences as conclusion.
pub(crate) fn of_calls(
    calls: &Calls,
    name: &str,
    key: u32,
    of: &[u32],
    conclusion: impl IntoIterator<Item = String>,
) -> Anomaly {
    let ops: Vec<_> = of.iter().map(|&call| calls.ops(call)).collect();
    let ops: Vec<_> = ops.iter().map(|ops| calls.call(ops)).collect();
    let ops: Vec<_> = ops.iter().collect();
    let mut conclusion = conclusion.into_iter();
    let first = conclusion.next().unwrap_or_default();
    let mut anomaly = anomaly(name, &calls.value(key), &ops, first).1;
    anomaly.because.extend(conclusion);
    anomaly
}
