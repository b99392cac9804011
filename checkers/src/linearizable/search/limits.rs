//! When a search ends: at the first contradiction, and when its memory is used up.

use super::portfolio::Job;
use super::{Decoder, Engine, Limit, Numbered, Outcome, split};
use crate::calls::Calls;
use crate::history::{History, Nanos, Value};
use crate::made::{Made, history, int};
use crate::model::FifoQueue;
use crate::{Budget, Checker, Report, Search, Verdict};

/// How many values are enqueued at once: far too many orders to try all.
const VALUES: u32 = 20;

/// A call on a queue; [`of_queues`] gives it a process.
fn call(key: &str, f: &'static str, begins: Nanos, ends: Nanos, value: i64) -> Made {
    Made {
        key: Value::str(key),
        ..Made::of(f, int(value), int(value)).at(0, begins, ends)
    }
}

/// After so many enqueues one by one, many at the same time, and a dequeue of a value that
/// was not among them.
fn hard(key: &str, before: u32) -> Vec<Made> {
    let enqueue = |begins: Nanos, value: i64| call(key, "enqueue", begins, begins + 1, value);
    let mut queue = Vec::from_iter((0..before).map(|turn| enqueue(Nanos::from(turn) * 2, -1)));
    let begins = Nanos::from(before) * 2;
    queue.extend((0..VALUES).map(|value| enqueue(begins, i64::from(value))));
    queue.push(call(key, "dequeue", begins + 2, begins + 3, 99));
    queue
}

/// Each call is by a process of its own.
fn of_queues(queues: &[Vec<Made>]) -> History {
    let mut made = queues.concat();
    for (process, call) in (0..).zip(&mut made) {
        call.process = process;
    }
    history(&made)
}

fn judge(budget: &Budget) -> Report {
    let easy = vec![call("b", "dequeue", 0, 3, 1)];
    let history = of_queues(&[hard("a", 0), easy, hard("c", 0)]);
    Search::new("fifo-queue", FifoQueue::default()).check(&history, budget)
}

#[test]
fn a_contradiction_ends_the_search_of_harder_objects() {
    let budget = Budget::unlimited().with_max_bytes(64 << 20);
    let report = judge(&budget);
    assert_eq!(report.verdict, Verdict::Violated);
    assert_eq!(report.number("keys_undecided"), Some(2));
    let short = report.number("configurations").unwrap_or_default();
    assert!(short < 50_000, "{short} configurations");

    let report = judge(&budget.with_all_contradictions());
    assert_eq!(report.verdict, Verdict::Violated);
    assert!(report.number("configurations") > Some(short));
}

#[test]
fn the_states_of_a_search_are_counted_as_memory() {
    const BYTES: usize = 8 << 20;
    const BEFORE: u32 = 300;
    let calls = Calls::of(&of_queues(&[hard("a", BEFORE)]));
    let every: Vec<u32> = (0..=BEFORE + VALUES).collect();
    let mut decoder = Decoder::new(&Numbered::new(FifoQueue::default()));
    let component = &mut split(&calls, &every, &mut decoder)[0];
    let job = Job::new(&*decoder.model, &mut component.items);
    for engine in [Engine::Frontier, Engine::DepthFirst] {
        let budget = Budget::unlimited();
        let mut limit = Limit::new(&budget, u64::MAX, BYTES);
        let outcome = job.run(engine, &mut limit);
        assert!(
            matches!(outcome, Some(Outcome::Spent { .. })) && limit.full,
            "{engine:?}"
        );
        // Every configuration of the concurrent calls has a queue of its own.
        let queues = limit.configurations.saturating_sub(2 * u64::from(BEFORE));
        let bytes = queues * u64::from(BEFORE) * size_of::<Value>() as u64;
        assert!(bytes < BYTES as u64, "{engine:?} held {bytes} bytes");
    }
}
