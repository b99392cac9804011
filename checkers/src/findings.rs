//! What a checker found: counts, contradictions, and why its claim is undecided.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::calls::objects::Object;
use crate::counts::Counts;
use crate::explain::of_calls;
use crate::history::Value;
use crate::percentile::percentile;
use crate::report::int;
use crate::unexplained::Unexplained;
use crate::{Anomaly, Report, Verdict};

/// How many anomalies of each name are listed; all are counted.
pub(crate) const LISTED: usize = 20;

/// The worst first, then in the order in which they were found.
type Place = (Reverse<u64>, usize, usize);

/// A contradiction that is listed.
#[derive(Clone, Debug)]
struct Listed {
    order: Place,
    anomaly: Anomaly,
}

/// What was found so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Findings {
    /// The place of the object that is being judged.
    object: usize,
    /// How many objects could not be judged.
    pub(crate) skipped: usize,
    violations: usize,
    counts: Counts,
    /// By name, and whether they are times.
    samples: BTreeMap<(&'static str, bool), Vec<u64>>,
    /// By node: its counts.
    nodes: Vec<Counts>,
    anomalies: BTreeMap<&'static str, Vec<Listed>>,
    /// Why the claim is undecided, and the first object that it is undecided for.
    undecided: Option<(usize, String)>,
    pub(crate) unexplained: Unexplained,
}

impl Findings {
    /// What is found from here on is about the object at that place.
    pub(crate) fn next_object(&mut self, place: usize) {
        self.object = place;
    }

    /// Adds to a count.
    #[inline]
    pub(crate) fn count(&mut self, name: &'static str, count: usize) {
        self.counts.add(name, count);
    }

    /// A figure that is the largest of all these numbers.
    pub(crate) fn largest(&mut self, name: &'static str, number: u64) {
        self.counts.raise(name, narrow(number));
    }

    /// Makes the number of contradictions a figure. Call it once, after the last is found.
    pub(crate) fn count_contradictions(&mut self) {
        self.count("contradictions", self.violations);
    }

    /// A count so far; zero if nothing was counted.
    pub(crate) fn number(&self, name: &str) -> usize {
        self.counts.of(name)
    }

    /// One of the numbers whose percentiles are figures.
    pub(crate) fn sample(&mut self, name: &'static str, number: u64) {
        self.samples.entry((name, false)).or_default().push(number);
    }

    /// The same of times in nanoseconds, which the figures have in microseconds.
    pub(crate) fn sample_time(&mut self, name: &'static str, time: u64) {
        self.samples.entry((name, true)).or_default().push(time);
    }

    /// Adds to a count of one node.
    pub(crate) fn count_of_node(&mut self, node: u16, name: &'static str, count: usize) {
        self.of_node(node).add(name, count);
    }

    /// A figure of one node that is the largest of all these numbers.
    pub(crate) fn largest_of_node(&mut self, node: u16, name: &'static str, number: u64) {
        self.of_node(node).raise(name, narrow(number));
    }

    fn of_node(&mut self, node: u16) -> &mut Counts {
        let node = usize::from(node);
        if node >= self.nodes.len() {
            self.nodes.resize_with(node + 1, Counts::default);
        }
        &mut self.nodes[node]
    }

    /// A contradiction of the claim, described only if it is listed: the calls that prove it, and
    /// what follows from them.
    pub(crate) fn violation(
        &mut self,
        object: &Object<'_>,
        name: &'static str,
        describe: impl FnOnce() -> (Vec<u32>, String),
    ) {
        self.weighted_violation(0, object, name, describe);
    }

    /// The same where those that weigh most are listed.
    pub(crate) fn weighted_violation(
        &mut self,
        weight: u64,
        object: &Object<'_>,
        name: &'static str,
        describe: impl FnOnce() -> (Vec<u32>, String),
    ) {
        self.add(name, weight, || {
            let (calls, conclusion) = describe();
            of_calls(object.history, name, object.key, &calls, [conclusion])
        });
    }

    /// The same with a whole anomaly.
    pub(crate) fn add(
        &mut self,
        name: &'static str,
        weight: u64,
        describe: impl FnOnce() -> Anomaly,
    ) {
        self.violations += 1;
        let order = (Reverse(weight), self.object, self.violations);
        let new = || Listed {
            order,
            anomaly: describe(),
        };
        let listed = self.anomalies.entry(name).or_default();
        if listed.len() < LISTED {
            listed.push(new());
        } else if let Some(last) = listed.iter_mut().max_by_key(|listed| listed.order)
            && order < last.order
        {
            *last = new();
        }
    }

    /// The claim is undecided for this object. The first reason is reported.
    pub(crate) fn undecided(&mut self, why: impl FnOnce() -> String) {
        let object = self.object;
        self.undecided.get_or_insert_with(|| (object, why()));
    }

    /// Adds what another core found.
    pub(crate) fn join(mut self, other: Self) -> Self {
        self.skipped += other.skipped;
        self.unexplained.join(other.unexplained);
        self.violations += other.violations;
        self.counts.join(&other.counts);
        for (name, numbers) in other.samples {
            self.samples.entry(name).or_default().extend(numbers);
        }
        for (node, counts) in (0..).zip(other.nodes) {
            self.of_node(node).join(&counts);
        }
        for (name, listed) in other.anomalies {
            self.anomalies.entry(name).or_default().extend(listed);
        }
        let both = self.undecided.into_iter().chain(other.undecided);
        self.undecided = both.min_by_key(|(object, _)| *object);
        self
    }

    /// Violated if there was a contradiction, else undecided if there is a reason, an operation is unexplained or the history
    /// lacks something, else held.
    pub(crate) fn report(mut self, checker: &str, calls: &Calls, lacks: Option<String>) -> Report {
        let why = self.undecided.take().map(|(_, why)| why).or(lacks);
        let mut report = match why {
            _ if self.violations > 0 => Report::new(checker, Verdict::Violated),
            Some(why) => Report::undecided(checker, why),
            None => Report::new(checker, Verdict::Held),
        };
        self.unexplained.qualify(&mut report, calls);
        for (name, number) in self.counts.iter() {
            report.figure(name, number);
        }
        for ((name, is_time), numbers) in &mut self.samples {
            numbers.sort_unstable();
            for (percent, word) in [(50, "p50"), (95, "p95"), (99, "p99"), (100, "max")] {
                match percentile(numbers, percent) {
                    Some(time) if *is_time => {
                        report.figure(&format!("{name}_{word}_us"), time / 1_000);
                    }
                    Some(number) => report.figure(&format!("{name}_{word}"), number),
                    None => {}
                }
            }
        }
        if !self.nodes.is_empty() {
            let nodes = by_node(&self.nodes, calls);
            report.figures.insert("by_node".to_owned(), nodes);
        }
        for mut listed in self.anomalies.into_values() {
            listed.sort_unstable_by_key(|listed| listed.order);
            let listed = listed.into_iter().take(LISTED);
            report.anomalies.extend(listed.map(|listed| listed.anomaly));
        }
        report
    }
}

/// The counts of each node that has any; what others have and it does not is zero.
fn by_node(nodes: &[Counts], calls: &Calls) -> Value {
    let mut names: Vec<&str> = nodes.iter().flat_map(Counts::iter).map(|of| of.0).collect();
    names.sort_unstable();
    names.dedup();
    let used = nodes.iter().zip(calls.nodes());
    let used = used.filter(|(counts, _)| counts.iter().next().is_some());
    Value::map(used.map(|(counts, node)| {
        let figures = names.iter().map(|name| (*name, int(counts.of(name))));
        (&**node, Value::map(figures))
    }))
}

fn narrow(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
