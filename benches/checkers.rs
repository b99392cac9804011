//! How fast each checker judges the history of each workload, and how much memory that takes.
//!
//! ```text
//! cargo bench --bench checkers                    # about 10^4, 10^5 and 10^6 operations
//! cargo bench --bench checkers -- 10000000        # about that many
//! cargo bench --bench checkers -- causal 1000000  # one checker
//! ```
//!
//! The histories come from the reference nodes in simulation, and are in memory before the clock starts.
//! Memory is what a checker adds at its peak. It can reuse what earlier rows have freed.

#![expect(clippy::print_stdout, reason = "its table is all it is for")]

use std::time::Instant;

use checkers::calls::Calls;
use checkers::{About, Budget, CHECKERS, Verdict};
use schism::judge::peak_megabytes;
use schism::run::simulate::in_memory;
use schism::trial::Scenario;
use workloads::WORKLOADS;

/// The load has this many operations a second.
const RATE: usize = 5_000;

/// Each workload runs on these systems. Each has a name, and the keys of its trial.
const SYSTEMS: [(&str, &str); 3] = [
    ("correct", "system = 'raft'"),
    (
        "unknown outcomes",
        "system = 'raft'\nload.keys = 1\n\
         fault = [{ kind = 'kill', target = 'leader', at = '100ms', for = '300ms', every = '2s' }]",
    ),
    (
        "stale reads",
        "load.clients-ask = 'random'\n\
         leader-follower = { ack = 'async', ship-interval-ms = 50, read-from = 'any' }",
    ),
];

/// Returns the history of a workload, unless the reference nodes cannot run it.
fn history(system: &str, workload: &str, operations: usize) -> Option<Calls> {
    let trial = format!(
        "name = 'bench'\n{system}\nload.workload = '{workload}'\nload.clients = 50\n\
         load.rate = {RATE}\nload.time = '{}ms'",
        operations * 1_000 / RATE
    );
    let plan = Scenario::parse(&trial, "bench".as_ref());
    let plan = plan.map_err(|why| println!("| {workload} is left out: {why} |"));
    Some(Calls::of_columns(in_memory(&plan.ok()?).history))
}

/// Returns the cells with the speed, the memory and the verdict, unless the checker finds nothing to judge.
fn measure(about: &About, calls: &Calls) -> Option<String> {
    // Where the kernel allows it, the peak is measured from here.
    drop(std::fs::write("/proc/self/clear_refs", "5"));
    let (checker, before) = ((about.build)(), peak_megabytes());
    let (mut best, mut verdict) = (f64::INFINITY, Verdict::Undecided);
    for _ in 0..3 {
        let start = Instant::now();
        let budget = Budget::unlimited().with_max_bytes(2 << 30);
        verdict = checker.judge(calls, &budget).verdict;
        best = best.min(start.elapsed().as_secs_f64());
        (verdict != Verdict::Undecided).then_some(())?;
    }
    let (count, megabytes) = (calls.len(), peak_megabytes() - before);
    let rate = count as f64 / best / 1e6;
    Some(format!("{count} | {rate:.1} | {megabytes} | {verdict:?}"))
}

fn main() {
    let words = Vec::from_iter(std::env::args().skip(1));
    let mut sizes = Vec::from_iter(words.iter().filter_map(|word| word.parse::<usize>().ok()));
    if sizes.is_empty() {
        sizes = vec![10_000, 100_000, 1_000_000];
    }
    let is_named = |about: &About| words.iter().any(|word| word == about.name);
    let is_chosen = |about: &&About| is_named(about) || !CHECKERS.iter().any(is_named);
    println!("| workload | system | checker | operations | M operations/s | MB | verdict |");
    println!("| --- | --- | --- | ---: | ---: | ---: | --- |");
    for size in sizes {
        for workload in WORKLOADS.iter().map(|about| about.name) {
            let histories = SYSTEMS
                .iter()
                .map_while(|(name, keys)| Some((name, history(keys, workload, size)?)));
            for (system, calls) in histories {
                for about in CHECKERS.iter().filter(is_chosen) {
                    if let Some(cells) = measure(about, &calls) {
                        println!("| {workload} | {system} | {} | {cells} |", about.name);
                    }
                }
            }
        }
    }
}
