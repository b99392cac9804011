//! The result of a drill in an operator's terms: RPO, RTO, and the settings behind them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use checkers::Verdict;
use checkers::calls::Calls;
use checkers::history::Nanos;
use serde::{Deserialize, Serialize};

use super::luck::Luck;
use super::recorded::phase;
use super::remedy::{self, labelled};
use super::table::thousands;
use super::verdict::RunVerdict;
use super::words::micros;
use crate::databases::Event;
use crate::hosts::durability::SplitBrain;
use crate::settings::is_default;
use crate::systems::error::ErrorKind;
use crate::trial::claim::Claim;
use crate::trial::evidence::{Observed, eviction};

/// The failover of a drill can be either.
const EVENTS: [Event; 3] = [Event::Failover, Event::Crash, Event::PowerLoss];

/// Its section of a verdict.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Figures {
    acknowledged: i64,
    lost: i64,
    first_lost_us: Option<i64>,
    rpo_us: i64,
    /// No write before the first lost one was kept, so the loss may reach back before the drill.
    #[serde(skip_serializing_if = "is_default")]
    rpo_is_lower_bound: bool,
    rto_us: i64,
    rto_is_lower_bound: bool,
    without_lasting_write_us: i64,
    reads: i64,
    stale_reads: i64,
    /// Neither is there for a shard.
    settings: Option<BTreeMap<String, String>>,
    advice: Option<Vec<String>>,
    /// What the primary did not tell.
    #[serde(skip_serializing_if = "is_default")]
    unknown: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    split_brain: Option<SplitBrain>,
    /// The missing writes that evictions can explain. They do not count as lost.
    #[serde(skip_serializing_if = "is_default")]
    evicted: i64,
    /// The same for each shard. The times above are those of the worst.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    shards: Vec<Figures>,
}

/// A write that a primary responded to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Write {
    Kept,
    Lost,
    /// The primary lacked the table.
    Refused,
}

impl Figures {
    fn of(writes: &[(Nanos, Write)], (begun, ended): (Nanos, Nanos)) -> Self {
        let times = |wanted: fn(Write) -> bool| {
            writes
                .iter()
                .filter(move |(_, write)| wanted(*write))
                .map(|(time, _)| *time)
        };
        let longest_gap = |wanted| {
            let mut times: Vec<Nanos> = times(wanted).chain([ended]).collect();
            times.sort_unstable();
            let gaps = times.windows(2).map(|pair| (pair[1] - pair[0], pair[1]));
            gaps.max().unwrap_or((ended - begun, ended))
        };
        let (lost, outage) = (times(|write| write == Write::Lost), longest_gap(|_| true));
        let (first, last) = (lost.clone().min(), lost.clone().max());
        let us = |time: Nanos| (time / 1000).cast_signed();
        Self {
            acknowledged: times(|write| write != Write::Refused).count() as i64,
            lost: lost.count() as i64,
            first_lost_us: first.map(|first| us(first - begun)),
            rpo_us: first.zip(last).map_or(0, |(first, last)| us(last - first)),
            rpo_is_lower_bound: first
                .is_some_and(|first| times(|write| write == Write::Kept).all(|kept| kept > first)),
            rto_us: us(outage.0),
            rto_is_lower_bound: outage.1 == ended,
            without_lasting_write_us: us(longest_gap(|write| write == Write::Kept).0),
            ..Self::default()
        }
    }

    fn rto(&self) -> String {
        format!(
            "{}{}",
            if self.rto_is_lower_bound {
                "at least "
            } else {
                ""
            },
            micros(self.rto_us)
        )
    }
}

/// None unless the load ran to its end.
pub(super) fn figures(calls: &Calls) -> Option<Figures> {
    let load = (phase(calls, "load")?, phase(calls, "heal")?);
    let observed = Observed::of(calls)?;
    let (durability, layout) = (
        observed.seen.durability?,
        observed.layout.unwrap_or_default(),
    );
    let missing: BTreeSet<u32> = checkers::loss::ledger(calls)
        .lost()
        .filter_map(|row| row.call)
        .collect();
    let evicted = eviction::of(calls)
        .map(|(_, writes)| writes)
        .unwrap_or_default();
    let write = |call: u32| match calls.is_ok(call) {
        true if missing.contains(&call) && !evicted.contains(&call) => Some(Write::Lost),
        true => Some(Write::Kept),
        false => {
            (ErrorKind::of(&calls.ops(call).1?)? == ErrorKind::LostTable).then_some(Write::Refused)
        }
    };
    let of_shard = |shard: Option<usize>| {
        let adds = (0..)
            .take(calls.len())
            .filter(|call| calls.name(*call) == "add");
        let adds =
            adds.filter(|call| shard.is_none() || layout.group_of_call(calls, *call) == shard);
        Figures::of(
            &Vec::from_iter(adds.filter_map(|call| Some((calls.ended(call)?, write(call)?)))),
            load,
        )
    };
    let mut figures = Figures {
        reads: succeeded(calls, "read-set").count() as i64,
        stale_reads: stale_reads(calls, &missing) as i64,
        advice: Some(remedy::advice(&durability, &EVENTS)),
        settings: Some(durability.settings),
        unknown: durability.unknown,
        split_brain: durability.split_brain,
        evicted: evicted.len() as i64,
        shards: (0..layout.shards.len()).map(Some).map(of_shard).collect(),
        ..of_shard(None)
    };
    if let Some(worst) = figures.shards.iter().max_by_key(|shard| shard.rto_us) {
        (figures.rto_us, figures.rto_is_lower_bound) = (worst.rto_us, worst.rto_is_lower_bound);
        figures.rpo_us = figures.shards.iter().map(|shard| shard.rpo_us).max()?;
        figures.rpo_is_lower_bound = figures.shards.iter().any(|shard| shard.rpo_is_lower_bound);
        figures.without_lasting_write_us = figures
            .shards
            .iter()
            .map(|shard| shard.without_lasting_write_us)
            .max()?;
    }
    Some(figures)
}

/// The RPO of a drill, unless the loss may be longer than the drill could see, or data is wrong in another way.
pub(super) fn bounded_rpo(verdict: &RunVerdict, calls: &Calls) -> Option<Duration> {
    let figures = verdict.section::<Figures>()?;
    let ledger = checkers::loss::ledger(calls);
    let anomalies = ledger.rows().filter(|row| row.fate.is_anomaly()).count();
    (!figures.rpo_is_lower_bound && anomalies == ledger.lost().len())
        .then(|| Duration::from_micros(figures.rpo_us.unsigned_abs()))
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
    let Some(figures) = verdict.section::<Figures>() else {
        return Vec::new();
    };
    let held = verdict.verdict_on(Claim::NO_LOST_WRITES) == Some(Verdict::Held);
    let (has_lost, luck) = (figures.lost > 0, Luck::of(verdict));
    let failover = verdict
        .faults
        .iter()
        .find(|fault| fault.fault == "failover");
    let proof = failover.map(|fault| fault.record().proof.unwrap_or("not observed".to_owned()));
    let mut answers = Vec::from_iter(proof.map(|proof| ("failover", proof)));
    answers.extend(figures.split_brain.iter().map(|split| {
        (
            "split brain",
            format!(
                "{} took writes at the same time, for at least {}",
                split.servers.join(" and "),
                micros(split.duration_us)
            ),
        )
    }));
    answers.push(("RPO",
        match (has_lost, held || verdict.section::<Luck>().is_some()) {
            (true, _) if figures.lost == figures.acknowledged => format!(
                "total loss: {0} of {0} acknowledged writes lost, and perhaps yours from before the drill",
                thousands(figures.lost)
            ),
            (true, _) if figures.rpo_is_lower_bound => format!(
                "{} of {} acknowledged writes lost, from the first on, and perhaps yours from before the drill",
                thousands(figures.lost),
                thousands(figures.acknowledged)
            ),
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
    let lasting = (has_lost && figures.lost < figures.acknowledged).then(|| {
        format!(
            ", {} without one that lasted",
            micros(figures.without_lasting_write_us)
        )
    });
    answers.push((
        "RTO",
        format!(
            "{} without an acknowledged write{}{}",
            figures.rto(),
            if figures.shards.len() > 1 {
                " on the worst shard"
            } else {
                ""
            },
            lasting.unwrap_or_default()
        ),
    ));
    let shards = (1..)
        .zip(&figures.shards)
        .filter(|_| figures.shards.len() > 1)
        .map(|(number, shard)| {
            format!(
                "{number}: {} of {} lost, RTO {}",
                thousands(shard.lost),
                thousands(shard.acknowledged),
                shard.rto()
            )
        });
    answers.extend(labelled("shards", shards));
    if figures.evicted > 0 {
        answers.push((
            "evicted",
            format!(
                "{} missing writes were on keys that may have been evicted, and do not count",
                thousands(figures.evicted)
            ),
        ));
    }
    answers.push((
        "stale reads",
        format!(
            "{} of {}",
            thousands(figures.stale_reads),
            thousands(figures.reads)
        ),
    ));
    answers.extend(labelled(
        "settings",
        remedy::assignments(&figures.settings.unwrap_or_default()),
    ));
    if !figures.unknown.is_empty() {
        answers.push((
            "unknown",
            format!("{}; --plan says why", figures.unknown.join(", ")),
        ));
    }
    if has_lost || figures.split_brain.is_some() {
        let advice = remedy::explained(
            figures.advice.unwrap_or_default(),
            &figures.unknown,
            &EVENTS,
        );
        answers.extend(labelled("prevention", advice));
    }
    answers.extend(luck.into_iter().flat_map(Luck::steps));
    answers
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::h;

    use super::*;

    #[test]
    fn a_read_is_stale_if_it_misses_an_earlier_write_that_lasted() {
        let calls = Calls::of(&h(
            "0:rs 0:ok=[] 0:a1 0:ok 0:a2 0:ok 0:rs 0:ok=[] 0:rs 0:ok=[1]",
        ));
        assert_eq!(
            (
                stale_reads(&calls, &[].into()),
                stale_reads(&calls, &[2].into())
            ),
            (2, 1)
        );
    }
}
