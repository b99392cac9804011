//! Contradictions in words: what each operation did and when, then why it cannot be.

use std::borrow::Borrow;

use crate::Anomaly;
use crate::calls::Calls;
use crate::history::{Call, Kind, Nanos, Value};
use crate::sorting::sort_by_number;

/// How many calls of a contradiction are described one by one.
const SENTENCES: usize = 12;

/// How many characters of a value are shown.
const SHOWN: usize = 160;

const MILLISECOND: Nanos = 1_000_000;
const SECOND: Nanos = 1_000_000_000;

/// `time` in seconds or milliseconds, rounded to a multiple of `step`, a power of ten.
fn rounded(time: Nanos, unit: Nanos, step: Nanos) -> String {
    let name = if unit == SECOND { "s" } else { "ms" };
    let time = time.saturating_add(step / 2);
    match (unit / step).ilog10() as usize {
        0 => format!("{} {name}", time / unit),
        digits => format!("{}.{:0digits$} {name}", time / unit, time % unit / step),
    }
}

/// A duration, to about two digits: "7.6 s", "255 ms", "0.04 ms".
pub(crate) fn duration(time: Nanos) -> String {
    let unit = if time < SECOND { MILLISECOND } else { SECOND };
    let mut step = unit;
    while !time.is_multiple_of(step) && time / step < 10 {
        step /= 10;
    }
    rounded(time, unit, step)
}

/// Prints the times of one proof, with the fewest digits that keep them apart.
#[derive(Clone, Copy)]
pub(crate) struct Clock {
    unit: Nanos,
    step: Nanos,
    /// The times are only positions in the history.
    untimed: bool,
}

impl Clock {
    pub(crate) fn new(times: impl IntoIterator<Item = Nanos>, untimed: bool) -> Self {
        let mut times = Vec::from_iter(times);
        times.sort_unstable();
        times.dedup();
        let (unit, mut step) = match times.last() {
            Some(SECOND..) => (SECOND, 10 * MILLISECOND),
            _ => (MILLISECOND, MILLISECOND),
        };
        let tick = |time: Nanos, step: Nanos| time.saturating_add(step / 2) / step;
        while times
            .windows(2)
            .any(|pair| tick(pair[0], step) == tick(pair[1], step))
        {
            step /= 10;
        }
        Self {
            unit,
            step,
            untimed,
        }
    }

    /// For the starts and ends of these calls.
    pub(crate) fn of<'a, 'h: 'a>(calls: impl IntoIterator<Item = &'a Call<'h>>) -> Self {
        let (mut times, mut untimed) = (Vec::new(), false);
        for call in calls {
            times.push(call.invoke.time);
            times.extend(
                call.complete
                    .filter(|end| end.kind != Kind::Info)
                    .map(|end| end.time),
            );
            untimed = call.untimed;
        }
        Self::new(times, untimed)
    }

    pub(crate) fn time(self, time: Nanos) -> String {
        if self.untimed {
            format!("event {time}")
        } else {
            rounded(time, self.unit, self.step)
        }
    }
}

/// "n1", "n1 and n2", "n1, n2 and n3".
pub(crate) fn listed(words: &[impl Borrow<str>]) -> String {
    match words {
        [most @ .., last] if !most.is_empty() => {
            format!("{} and {}", most.join(", "), last.borrow())
        }
        _ => words.concat(),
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
    name_on(call, None)
}

/// The same with a key: "write 7 on "x" (p3, n1)".
fn name_on(call: &Call<'_>, key: Option<&Value>) -> String {
    let key = key.map_or(String::new(), |key| format!(" on {}", short(key)));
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
    format!("{f}{argument}{key} ({}{node})", call.invoke.process)
}

/// What a call was, when, and how it ended.
pub(crate) fn describe(call: &Call<'_>, clock: Clock) -> String {
    describe_as(&name(call), call, clock)
}

fn describe_as(name: &str, call: &Call<'_>, clock: Clock) -> String {
    let began = clock.time(call.invoke.time);
    let Some(end) = call.complete.filter(|end| end.kind != Kind::Info) else {
        return format!("{name} began at {began} and its outcome is unknown.");
    };
    let ended = clock.time(end.time);
    if end.kind == Kind::Fail {
        return format!("{name} ran from {began} to {ended} and failed.");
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
        Value::Int(offset) if f == "send" => format!("was acknowledged at offset {offset}"),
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
    history: &Calls,
    name: &str,
    key: &Value,
    of: &[u32],
    conclusion: String,
) -> (Nanos, Anomaly) {
    let ops = Vec::from_iter(of.iter().map(|&call| history.ops(call)));
    let calls = Vec::from_iter(ops.iter().map(|ops| history.call(ops)));
    let mut ordered = Vec::from_iter(&calls);
    sort_by_number(&mut ordered, |call| call.invoke.index as u64);
    ordered.dedup_by_key(|call| call.invoke.index);
    let clock = Clock::of(ordered.iter().copied().take(SENTENCES));
    let has_several_keys = ordered
        .iter()
        .any(|call| call.invoke.key != ordered[0].invoke.key);
    let sentence = |call: &&Call<'_>| {
        let key = call.invoke.key.as_ref().filter(|_| has_several_keys);
        describe_as(&name_on(call, key), call, clock)
    };
    let mut because: Vec<String> = ordered.iter().map(sentence).collect();
    if because.len() > SENTENCES {
        let more = because.len() - SENTENCES + 1;
        because.truncate(SENTENCES - 1);
        because.push(format!("{more} more operations are part of the proof."));
    }
    because.push(conclusion);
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

/// As [`anomaly`], of a key by number, with several sentences as conclusion.
pub(crate) fn of_calls(
    calls: &Calls,
    name: &str,
    key: u32,
    of: &[u32],
    conclusion: impl IntoIterator<Item = String>,
) -> Anomaly {
    let mut conclusion = conclusion.into_iter();
    let first = conclusion.next().unwrap_or_default();
    let mut anomaly = anomaly(calls, name, &calls.value(key), of, first).1;
    anomaly.because.extend(conclusion);
    anomaly
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_as_far_as_their_order_stays_clear() {
        let shown = |times: [Nanos; 2]| times.map(|time| Clock::new(times, false).time(time));
        assert_eq!(shown([7_620_101_000, 9_999_000_000]), ["7.62 s", "10.00 s"]);
        assert_eq!(
            shown([7_620_101_000, 7_620_390_000]),
            ["7.6201 s", "7.6204 s"]
        );
        assert_eq!(shown([4_000_000, 4_000_000]), ["4 ms", "4 ms"]);
        assert_eq!(shown([1, 2]), ["0.000001 ms", "0.000002 ms"]);
        let [early, late] = shown([Nanos::MAX - 1, Nanos::MAX]);
        assert!(early < late);
        assert_eq!(
            [0, 40_000, 255_300_000, 2 * SECOND, 7_620_101_000].map(duration),
            ["0 ms", "0.04 ms", "255 ms", "2 s", "7.6 s"]
        );
    }
}
