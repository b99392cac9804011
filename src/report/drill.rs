//! The result of a drill in an operator's terms: RPO, RTO, and the settings behind them.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Verdict;
use checkers::calls::Calls;
use checkers::history::Nanos;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::table::thousands;
use super::verdict::RunVerdict;
use super::words::micros;
use crate::trial::claim::Claim;
use crate::trial::evidence::Observed;

/// Its entry among the figures of a verdict.
pub(super) const DRILL: &str = "drill";

/// That entry.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Figures {
    acknowledged: i64,
    lost: i64,
    first_lost_us: Option<i64>,
    rpo_us: i64,
    rto_us: i64,
    rto_is_lower_bound: bool,
    without_lasting_write_us: i64,
    reads: i64,
    stale_reads: i64,
    settings: Value,
    advice: Value,
}

/// None unless the load ran to its end.
pub(super) fn figures(calls: &Calls) -> Option<Value> {
    let phase = |name| {
        Some(
            calls
                .nemesis()
                .iter()
                .find(|op| op.f == "phase" && op.value.as_str() == Some(name))?
                .time,
        )
    };
    let (begun, ended) = (phase("load")?, phase("heal")?);
    let ledger = checkers::loss::ledger(calls);
    let lost: BTreeSet<u32> = ledger.lost().filter_map(|row| row.call).collect();
    let writes = succeeded(calls, "add");
    let writes: Vec<(Nanos, bool)> = writes
        .map(|call| (calls.time(calls.ends[call as usize]), lost.contains(&call)))
        .collect();
    let times = |wanted: fn(bool) -> bool| {
        writes
            .iter()
            .filter(move |(_, is_lost)| wanted(*is_lost))
            .map(|(time, _)| *time)
    };
    let longest_gap = |wanted| {
        let mut times: Vec<Nanos> = times(wanted).chain([ended]).collect();
        times.sort_unstable();
        times
            .windows(2)
            .map(|pair| (pair[1] - pair[0], pair[1]))
            .max()
            .unwrap_or((ended - begun, ended))
    };
    let (first, last) = (
        times(|is_lost| is_lost).min(),
        times(|is_lost| is_lost).max(),
    );
    let (durability, outage) = (Observed::of(calls)?.seen.durability?, longest_gap(|_| true));
    let us = |time: Nanos| (time / 1000).cast_signed();
    let count = |count: usize| count as i64;
    Some(json!(Figures {
        acknowledged: count(writes.len()),
        lost: count(lost.len()),
        first_lost_us: first.map(|first| us(first - begun)),
        rpo_us: first.zip(last).map_or(0, |(first, last)| us(last - first)),
        rto_us: us(outage.0),
        rto_is_lower_bound: outage.1 == ended,
        without_lasting_write_us: us(longest_gap(|is_lost| !is_lost).0),
        reads: count(succeeded(calls, "read-set").count()),
        stale_reads: count(stale_reads(calls, &lost)),
        settings: durability["settings"].clone(),
        advice: durability["advice"].clone(),
    }))
}

fn succeeded(calls: &Calls, f: &str) -> impl Iterator<Item = u32> {
    (0..)
        .take(calls.len())
        .filter(move |call| calls.is_ok(*call) && calls.name(*call) == f)
}

/// The reads that lack a write which was acknowledged before they began, and was not lost.
fn stale_reads(calls: &Calls, lost: &BTreeSet<u32>) -> usize {
    let mut by_key: BTreeMap<u32, Vec<_>> = BTreeMap::new();
    for write in succeeded(calls, "add")
        .filter(|write| !lost.contains(write))
        .map(|write| write as usize)
    {
        by_key
            .entry(calls.key[write])
            .or_default()
            .push((calls.ends[write], calls.value(calls.argument[write])));
    }
    let is_stale = |read: &u32| {
        let result = calls.value(calls.result(*read));
        let seen: BTreeSet<_> = result.as_list().unwrap_or_default().iter().collect();
        let mut writes = by_key.get(&calls.key[*read as usize]).into_iter().flatten();
        writes.any(|(ended, element)| {
            *ended < calls.begins[*read as usize] && !seen.contains(element)
        })
    };
    succeeded(calls, "read-set").filter(is_stale).count()
}

/// What the terminal and the page show, each with its label.
pub(crate) fn answers(verdict: &RunVerdict) -> Vec<(&'static str, String)> {
    let Some(Ok(figures)) = verdict.figures.get(DRILL).map(Figures::deserialize) else {
        return Vec::new();
    };
    let held = |claim| {
        verdict
            .claim(claim)
            .is_some_and(|claim| claim.verdict == Verdict::Held)
    };
    let has_lost = figures.lost > 0;
    let failover = verdict
        .faults
        .iter()
        .find(|fault| fault.fault == "failover");
    let proof = failover.map(|fault| fault.record().proof.unwrap_or("not observed".to_owned()));
    let mut answers = Vec::from_iter(proof.map(|proof| ("failover", proof)));
    answers.push((
        "RPO",
        match (has_lost, held(Claim::NO_LOST_WRITES)) {
            (true, _) => format!(
                "{} of {} acknowledged writes lost, in a window of {} from {} into the load",
                thousands(figures.lost),
                thousands(figures.acknowledged),
                micros(figures.rpo_us),
                micros(figures.first_lost_us.unwrap_or(0))
            ),
            (false, true) => format!(
                "0 of {} acknowledged writes lost",
                thousands(figures.acknowledged)
            ),
            (false, false) => {
                let why = verdict
                    .claim(Claim::NO_LOST_WRITES)
                    .and_then(|claim| claim.why.as_ref())
                    .filter(|_| verdict.why.is_none());
                why.map_or("unknown".to_owned(), |why| format!("unknown: {why}"))
            }
        },
    ));
    let at_least = if figures.rto_is_lower_bound {
        "at least "
    } else {
        ""
    };
    let lasting = has_lost.then(|| {
        format!(
            ", {} without one that lasted",
            micros(figures.without_lasting_write_us)
        )
    });
    answers.push((
        "RTO",
        format!(
            "{at_least}{} without an acknowledged write{}",
            micros(figures.rto_us),
            lasting.unwrap_or_default()
        ),
    ));
    answers.push((
        "stale reads",
        format!(
            "{} of {}",
            thousands(figures.stale_reads),
            thousands(figures.reads)
        ),
    ));
    let settings = figures
        .settings
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| {
            format!(
                "{name} = {}",
                value
                    .as_str()
                    .filter(|value| !value.is_empty())
                    .unwrap_or("''")
            )
        });
    answers.extend(labelled(
        "settings",
        settings.collect(),
        "the server reports none",
    ));
    if has_lost {
        let advice = figures
            .advice
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let otherwise = "No reported setting explains the loss. Check that the failover promotes a replica that has all writes.";
        answers.extend(labelled(
            "prevention",
            advice.map(str::to_owned).collect(),
            otherwise,
        ));
    }
    answers
}

fn labelled(
    label: &'static str,
    lines: Vec<String>,
    otherwise: &str,
) -> impl Iterator<Item = (&'static str, String)> {
    let lines = if lines.is_empty() {
        vec![otherwise.to_owned()]
    } else {
        lines
    };
    std::iter::once(label)
        .chain(std::iter::repeat(""))
        .zip(lines)
}

#[cfg(test)]
mod tests {
    use checkers::history::{F, History, Kind, Op, Process, Value};

    use super::*;

    #[test]
    fn a_read_is_stale_if_it_misses_an_earlier_write_that_lasted() {
        let list = |items: &[i64]| Value::List(items.iter().copied().map(Value::Int).collect());
        let all = [
            ("read-set", list(&[])),
            ("add", Value::Int(1)),
            ("add", Value::Int(2)),
            ("read-set", list(&[])),
            ("read-set", list(&[1])),
        ];
        let events = all
            .iter()
            .flat_map(|call| [(Kind::Invoke, call), (Kind::Ok, call)])
            .enumerate();
        let ops = events.map(|(index, (kind, (f, value)))| Op {
            index,
            time: index as u64,
            process: Process::Client(0),
            kind,
            f: F::new(f),
            key: Some(Value::str("s")),
            value: value.clone(),
            node: None,
            error: None,
        });
        let calls = Calls::of(&History::new(ops.collect()).unwrap());
        assert_eq!(
            (
                stale_reads(&calls, &[].into()),
                stale_reads(&calls, &[2].into())
            ),
            (2, 1)
        );
    }
}
