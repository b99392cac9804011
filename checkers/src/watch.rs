//! Change streams. `pages/watch.md` has the definition.

use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::explain::of_calls;
use crate::findings::Findings;
use crate::history::{Kind, Value};
use crate::{Budget, Checker, Report};

pub(crate) struct Watch;

/// A revision and a value.
type Event = (i64, Value);

impl Checker for Watch {
    fn name(&self) -> &str {
        "watch"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        let mut by_key: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for (call, key) in (0..)
            .zip(&calls.key)
            .filter(|(call, _)| matches!(calls.name(*call), "publish" | "watch"))
        {
            by_key.entry(*key).or_default().push(call);
        }
        let mut findings = Findings::default();
        for (key, own) in by_key {
            let mut stream = Stream {
                calls,
                key,
                findings: &mut findings,
                published: BTreeMap::new(),
                log: BTreeMap::new(),
                revisions: BTreeMap::new(),
            };
            match stream.judge(&own, budget) {
                Ok(()) => {}
                Err(Stop::Spent) => findings.undecided(|| crate::budget::SPENT.to_owned()),
                Err(Stop::Needs(call, what)) => {
                    findings.unexplained.add(call, format!("it needs {what}"))
                }
            }
        }
        let lacks = (findings.number("later_events") == 0)
            .then(|| "no watch delivered more than the first event of a key".to_owned());
        findings.report(self.name(), calls, lacks)
    }
}

/// Why a key is not judged to the end.
enum Stop {
    Spent,
    /// This call lacks that.
    Needs(u32, &'static str),
}

/// What is known of one key. Each fact has the operation that shows it.
struct Stream<'c> {
    calls: &'c Calls,
    key: u32,
    findings: &'c mut Findings,
    published: BTreeMap<Value, u32>,
    log: BTreeMap<i64, (Value, u32)>,
    revisions: BTreeMap<Value, (i64, u32)>,
}

impl Stream<'_> {
    fn judge(&mut self, own: &[u32], budget: &Budget) -> Result<(), Stop> {
        let calls = self.calls;
        let (publishes, mut watches): (Vec<u32>, Vec<u32>) =
            own.iter().partition(|call| calls.name(**call) == "publish");

        for &call in &publishes {
            if self
                .published
                .insert(calls.ops(call).0.value, call)
                .is_some()
            {
                return Err(Stop::Needs(call, "a unique value"));
            }
        }
        for call in publishes.into_iter().filter(|call| calls.is_ok(*call)) {
            match calls.value(calls.result(call)) {
                Value::Int(revision) => self.learn((revision, calls.ops(call).0.value), call),
                _ => return Err(Stop::Needs(call, "its revision as the result")),
            }
        }
        watches.retain(|call| calls.is_ok(*call));
        let read = |call| match budget.is_spent() {
            true => Err(Stop::Spent),
            false => delivery(calls, call).ok_or(Stop::Needs(
                call,
                "a revision, and a list of [revision, value] as the result",
            )),
        };
        for &call in &watches {
            read(call)?
                .1
                .into_iter()
                .for_each(|event| self.learn(event, call));
        }
        for call in watches {
            let (start, events) = read(call)?;
            self.follow(call, start, &events);
        }
        Ok(())
    }

    fn found(&mut self, name: &'static str, of: &[u32], conclusion: String) {
        self.findings.add(name, 0, || {
            of_calls(self.calls, name, self.key, of, [conclusion])
        });
    }

    fn learn(&mut self, (revision, value): Event, call: u32) {
        let publish = self.published.get(&value).copied();
        if publish.is_none_or(|publish| self.calls.outcome[publish as usize] == Kind::Fail) {
            return self.found(
                "watch-garbage",
                &[publish.unwrap_or(call), call],
                format!("A watch delivered {value}, which no client can have published."),
            );
        }
        let (other, by) = self
            .log
            .entry(revision)
            .or_insert((value.clone(), call))
            .clone();
        let (earlier, shown_by) = *self
            .revisions
            .entry(value.clone())
            .or_insert((revision, call));
        if other != value {
            self.found(
                "watch-conflict",
                &[by, call],
                format!("Both {other} and {value} have revision {revision}."),
            );
        } else if earlier != revision {
            self.found(
                "watch-conflict",
                &[shown_by, call],
                format!("{value} was published once, but has revisions {earlier} and {revision}."),
            );
        }
    }

    fn follow(&mut self, call: u32, start: i64, events: &[Event]) {
        let revisions = Vec::from_iter(events.iter().map(|(revision, _)| *revision));
        let first = self.log.keys().next();
        self.findings.count("events", revisions.len());
        self.findings.count(
            "later_events",
            revisions
                .iter()
                .filter(|revision| Some(*revision) > first)
                .count(),
        );
        if let Some(early) = revisions.iter().find(|revision| **revision < start) {
            self.found(
                "watch-out-of-order",
                &[call],
                format!("A watch from revision {start} delivered the earlier revision {early}."),
            );
        } else if let Some(at) = (1..revisions.len()).find(|at| revisions[*at] <= revisions[at - 1])
        {
            let name = if revisions[..at].contains(&revisions[at]) {
                "watch-duplicate"
            } else {
                "watch-out-of-order"
            };
            self.found(
                name,
                &[call],
                format!(
                    "Revision {} was delivered after revision {}.",
                    revisions[at],
                    revisions[at - 1]
                ),
            );
        } else if let Some(last) = revisions.last()
            && let Some((missed, (_, by))) = self
                .log
                .range(start..*last)
                .find(|(known, _)| revisions.binary_search(known).is_err())
        {
            self.found(
                "watch-gap",
                &[*by, call],
                format!(
                    "A watch from revision {start} skipped revision {missed} and went on to {last}."
                ),
            );
        }
    }
}

fn delivery(calls: &Calls, call: u32) -> Option<(i64, Vec<Event>)> {
    let (invocation, completion) = calls.ops(call);
    let event = |pair: &Value| match pair.as_list()? {
        [Value::Int(revision), value] => Some((*revision, value.clone())),
        _ => None,
    };
    Some((
        invocation.value.as_int()?,
        completion?
            .value
            .as_list()?
            .iter()
            .map(event)
            .collect::<Option<_>>()?,
    ))
}

#[cfg(test)]
mod tests {
    use crate::made::{Made, in_turn};
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::Verdict;
    use crate::history::History;

    type Delivery = (i64, Vec<(i64, i64)>);

    /// Tries every log. Publish `n` has the value `n`, and revision 0 stands for never.
    fn brute_force(publishes: &[(Kind, i64)], watches: &[Delivery]) -> bool {
        (0..6_i64.pow(3)).any(|code| {
            let revisions = [code % 6, code / 6 % 6, code / 36];
            let mut log = Vec::from_iter(
                revisions
                    .into_iter()
                    .zip(0..)
                    .filter(|(revision, _)| *revision > 0),
            );
            log.sort_unstable();
            log.windows(2).all(|pair| pair[0].0 != pair[1].0)
                && publishes
                    .iter()
                    .zip(revisions)
                    .all(|((kind, said), real)| match kind {
                        Kind::Ok => real == *said,
                        Kind::Fail => real == 0,
                        _ => true,
                    })
                && watches.iter().all(|(start, events)| {
                    log[log.partition_point(|event| event.0 < *start)..].starts_with(events)
                })
        })
    }

    fn history(publishes: &[(Kind, i64)], watches: &[Delivery]) -> History {
        let pair = |(revision, value): &(i64, i64)| {
            Value::List(vec![Value::Int(*revision), Value::Int(*value)])
        };
        let publishes = (0..)
            .zip(publishes)
            .map(|(value, (kind, revision))| ("publish", value, *kind, Value::Int(*revision)));
        let watches = watches.iter().map(|(start, events)| {
            (
                "watch",
                *start,
                Kind::Ok,
                Value::List(events.iter().map(pair).collect()),
            )
        });
        in_turn(
            publishes
                .chain(watches)
                .map(|(f, argument, kind, result)| Made {
                    kind,
                    ..Made::keyless(f, Value::Int(argument), result)
                }),
        )
    }

    #[test]
    fn it_agrees_with_brute_force() {
        let (mut rng, mut seen) = (
            ChaCha8Rng::seed_from_u64(1),
            std::collections::BTreeSet::new(),
        );
        for _ in 0..20_000 {
            let publishes = [(); 3].map(|()| {
                (
                    [Kind::Ok, Kind::Ok, Kind::Info, Kind::Info, Kind::Fail]
                        [rng.random_range(0..5)],
                    rng.random_range(1..6),
                )
            });
            let watches = [(); 2].map(|()| {
                let start = rng.random_range(0..4);
                let mut events = Vec::from_iter(
                    publishes
                        .iter()
                        .map(|publish| publish.1)
                        .zip(0..)
                        .filter(|event| event.0 >= start && rng.random_ratio(4, 5)),
                );
                events.sort_unstable();
                events.extend(
                    rng.random_ratio(1, 6)
                        .then(|| (rng.random_range(1..6), rng.random_range(0..4))),
                );
                (start, events)
            });
            let report = Watch.check(&history(&publishes, &watches), &Budget::unlimited());
            assert_eq!(
                report.verdict != Verdict::Violated,
                brute_force(&publishes, &watches),
                "{publishes:?} {watches:?}"
            );
            seen.extend(
                report
                    .anomalies
                    .into_iter()
                    .map(|anomaly| anomaly.name)
                    .chain([format!("{:?}", report.verdict)]),
            );
        }
        assert_eq!(seen.len(), 5 + 3, "{seen:?}");
    }

    #[test]
    fn a_watch_that_delivers_nothing_does_not_hold() {
        let history = history(&[(Kind::Ok, 1), (Kind::Ok, 2)], &[(0, Vec::new())]);
        assert_eq!(
            Watch.check(&history, &Budget::unlimited()).verdict,
            Verdict::Undecided
        );
    }
}
