//! What each pair of read and write quorums costs, and how many old values it returns.

use checkers::Verdict;
use fixtures::config::{Replication, Switch};
use serde::Serialize;

use crate::report::metric::Metric;
use crate::report::results::TrialRuns;
use crate::report::surface::{Square, squares};
use crate::report::table::{Charset, render};
use crate::report::verdict::Outcomes;
use crate::suites::matrix::ms;
use crate::trial::Scenario;
use crate::trial::catalog::built_in;
use crate::trial::claim::Claim;
use crate::trial::scenario::Subject;

/// Nodes beyond the replicas of a key, which can stand in for them.
pub(crate) const SPARE: usize = 2;

/// The results of a pair of quorums.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Point {
    /// The number of replicas that a read waits for.
    pub r: usize,
    /// The number of replicas that a write waits for.
    pub w: usize,
    /// Whether other nodes may stand in for replicas.
    pub sloppy: bool,
    /// The number of runs.
    pub runs: usize,
    /// How many of them are not linearizable.
    pub not_linearizable: usize,
    /// The number of reads that could be judged.
    pub reads: i64,
    /// How many of them were stale.
    pub stale: i64,
    /// The number of acknowledged writes.
    pub acknowledged: i64,
    /// How many of them were lost.
    pub lost: i64,
    /// The number of operations that failed or have an unknown outcome.
    pub failed: u64,
    /// The number of all operations.
    pub operations: u64,
    /// The latency of reads in microseconds: the median of the medians of all runs.
    pub read_p50_us: Option<i64>,
    /// The median of the 99th percentiles.
    pub read_p99_us: Option<i64>,
    /// The latency of writes, as for reads.
    pub write_p50_us: Option<i64>,
    /// The median of the 99th percentiles.
    pub write_p99_us: Option<i64>,
}

/// The trial of a pair, with `n` replicas of each key.
pub(crate) fn plan(n: usize, r: usize, w: usize, sloppy: bool) -> Scenario {
    let trials = built_in("quorum/quorum.toml").into_iter();
    let mut plans = trials.map(|trial| trial.plan);
    let plan = plans.nth(usize::from(sloppy));
    let mut plan = plan.expect("there is a strict and a sloppy trial");
    plan.name = format!("{}-r{r}-w{w}", plan.name);
    plan.resize(u8::try_from(n + SPARE).unwrap_or(u8::MAX));
    if let Subject::Reference(Replication::Leaderless(mode)) = &mut plan.system {
        (mode.n, mode.r, mode.w) = (n, r, w);
    }
    plan
}

impl Point {
    /// Sums up the runs of a pair.
    pub(crate) fn new(results: &TrialRuns<'_>) -> Self {
        let Subject::Reference(Replication::Leaderless(mode)) = &results.plan.system else {
            unreachable!("the trials of quorums are leaderless")
        };
        let runs = &results.runs;
        let outcomes = || runs.iter().flat_map(|run| run.coverage.values());
        let violated = runs.iter().filter_map(|run| run.claim(Claim::LINEARIZABLE));
        let violated = violated.filter(|claim| claim.verdict == Verdict::Violated);
        let latency = |metric| results.median(metric);
        Self {
            r: mode.r,
            w: mode.w,
            sloppy: mode.sloppy == Switch::On,
            runs: runs.len(),
            not_linearizable: violated.count(),
            reads: results.sum(Metric::ReadsJudged),
            stale: results.sum(Metric::StaleReads),
            acknowledged: results.sum(Metric::Acknowledged),
            lost: results.sum(Metric::Lost),
            failed: outcomes().map(|of| of.fail + of.info).sum(),
            operations: outcomes().flat_map(Outcomes::counts).sum(),
            read_p50_us: latency(Metric::ReadP50Us),
            read_p99_us: latency(Metric::ReadP99Us),
            write_p50_us: latency(Metric::WriteP50Us),
            write_p99_us: latency(Metric::WriteP99Us),
        }
    }

    /// The share of stale reads.
    fn stale_share(&self) -> f64 {
        self.stale as f64 / self.reads.max(1) as f64
    }

    /// The share of operations that failed or have an unknown outcome.
    fn failed_share(&self) -> f64 {
        self.failed as f64 / self.operations.max(1) as f64
    }
}

/// A figure of each pair: its title, its number, and how it is written.
type Measure = (&'static str, fn(&Point) -> f64, fn(&Point) -> String);

const MEASURES: [Measure; 5] = [
    ("stale reads, per thousand", Point::stale_share, |p| {
        format!("{:.1}", p.stale_share() * 1_000.0)
    }),
    ("lost writes", |p| p.lost as f64, |p| p.lost.to_string()),
    (
        "write p50/p99, ms",
        |p| p.write_p99_us.unwrap_or(0) as f64,
        |p| format!("{}/{}", ms(p.write_p50_us), ms(p.write_p99_us)),
    ),
    (
        "read p50/p99, ms",
        |p| p.read_p99_us.unwrap_or(0) as f64,
        |p| format!("{}/{}", ms(p.read_p50_us), ms(p.read_p99_us)),
    ),
    ("failed, per thousand", Point::failed_share, |p| {
        format!("{:.1}", p.failed_share() * 1_000.0)
    }),
];

/// Strict and sloppy quorums, each with every measure.
fn measures() -> impl Iterator<Item = (bool, String, Measure)> {
    let kinds = [(false, "strict"), (true, "sloppy")].into_iter();
    kinds.flat_map(|(sloppy, kind)| {
        MEASURES.map(|measure| (sloppy, format!("{kind}: {}", measure.0), measure))
    })
}

/// A table for each measure, with `r` down and `w` across. Quorums that overlap, as r + w > n, are
/// marked with a `*`.
pub(crate) fn tables(n: usize, points: &[Point], charset: Charset) -> String {
    let table = |(sloppy, title, (.., write)): (bool, String, Measure)| {
        let cell = |r: usize, w: usize| {
            let point = points
                .iter()
                .find(|p| (p.r, p.w, p.sloppy) == (r, w, sloppy));
            let mark = if r + w > n { "*" } else { "" };
            point.map_or_else(|| "-".to_owned(), |point| write(point) + mark)
        };
        let row = |r| {
            let cells = (1..=n).map(|w| cell(r, w));
            std::iter::once(format!("r = {r}")).chain(cells).collect()
        };
        let rows: Vec<Vec<String>> = (1..=n).map(row).collect();
        let head: Vec<String> = (0..=n).map(|w| format!("w = {w}")).collect();
        let mut head: Vec<&str> = head.iter().map(String::as_str).collect();
        head[0] = "";
        format!("  {title}\n\n{}\n\n", render(&head, &rows, charset))
    };
    measures().map(table).collect()
}

/// One picture with a square for each measure, strict above and sloppy below; dark means much.
pub(crate) fn svg(n: usize, points: &[Point]) -> String {
    let square = |(sloppy, title, (_, number, write)): (bool, String, Measure)| {
        let points = points.iter().filter(|point| point.sloppy == sloppy);
        Square {
            title,
            cells: points.map(|p| (p.r, p.w, number(p), write(p))).collect(),
        }
    };
    squares(
        n,
        MEASURES.len(),
        &measures().map(square).collect::<Vec<_>>(),
    )
}
