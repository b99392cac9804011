//! Laws that hold for every checker of invariants.

use checkers::history::{History, Kind, Op, Process, Value};
use checkers::invariants::{
    Bank, CausalReverse, FencingTokens, GuardedResource, LeaderTerms, Locks, LongFork, Monotonic,
    OrderedIds, Overdraft, SequentialKeys, UniqueIds, WriteSkew,
};
use checkers::{Budget, Checker, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::{bank, ids, keys, leaders, locks, monotonic, skew};
use crate::support::laws::obeys;
use crate::support::{Made, check, history};

type Make = fn(&mut ChaCha8Rng) -> Vec<Made>;

fn all() -> Vec<(Box<dyn Checker>, Make)> {
    vec![
        (Box::new(UniqueIds), ids::made),
        (Box::new(OrderedIds::default()), ids::made),
        (Box::new(Locks::default()), locks::plain),
        (Box::new(Locks::default()), locks::shared),
        (Box::new(FencingTokens), locks::tokens),
        (Box::new(GuardedResource), locks::guarded),
        (Box::new(LeaderTerms), leaders::made),
        (Box::new(Bank::default()), bank::made),
        (Box::new(Overdraft), bank::made),
        (Box::new(LongFork), keys::steps),
        (Box::new(CausalReverse), keys::steps),
        (Box::new(CausalReverse), keys::lists),
        (Box::new(SequentialKeys), keys::steps),
        (Box::new(SequentialKeys), keys::lists),
        (Box::new(Monotonic), monotonic::made),
        (Box::new(WriteSkew), skew::inserts),
        (Box::new(WriteSkew), skew::pairs),
    ]
}

/// Runs a law over random histories of every checker.
fn law(law: impl Fn(&dyn Checker, &[Made], Verdict, &mut ChaCha8Rng)) {
    for (checker, make) in all() {
        for seed in 0..3_000 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let made = make(&mut rng);
            let verdict = check(&*checker, &made).verdict;
            law(&*checker, &made, verdict, &mut rng);
        }
    }
}

#[test]
fn names_change_nothing_and_longer_calls_and_fewer_reads_break_nothing() {
    for (checker, make) in all() {
        for seed in 0..3_000 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let history = history(&make(&mut rng));
            obeys(&*checker, &history, &mut rng, |op| {
                op.f.as_str().contains("read")
            });
        }
    }
}

#[test]
fn an_outcome_that_becomes_unknown_makes_nothing_wrong() {
    law(|checker, made, verdict, rng| {
        if verdict == Verdict::Violated || made.is_empty() {
            return;
        }
        let mut unknown = made.to_vec();
        let place = rng.random_range(0..unknown.len());
        let process = unknown[place].process;
        let is_last = made[place + 1..].iter().all(|call| call.process != process);
        if !is_last {
            return;
        }
        unknown[place].kind = Kind::Info;
        let report = check(checker, &unknown);
        assert_ne!(
            report.verdict,
            Verdict::Violated,
            "{report:#?} {unknown:#?}"
        );
    });
}

/// The entries of a history with these indices.
fn only(history: &History, indices: &[usize]) -> History {
    let ops = history.ops().iter();
    let ops: Vec<Op> = ops
        .filter(|op| indices.contains(&op.index))
        .cloned()
        .collect();
    History::new(ops).expect("evidence is whole calls")
}

#[test]
fn what_is_named_as_evidence_is_evidence() {
    law(|checker, made, verdict, _| {
        if verdict != Verdict::Violated {
            return;
        }
        let whole = history(made);
        let report = checker.check(&whole, &Budget::unlimited());
        for anomaly in &report.anomalies {
            // That no client wrote a value, all other calls prove; and one read may show two stamps
            // that contradict each other, which alone is no history of a counter.
            if ["phantom-read", "timestamp-disorder"].contains(&anomaly.name.as_str()) {
                continue;
            }
            let part = only(&whole, &anomaly.ops);
            let again = checker.check(&part, &Budget::unlimited());
            let mut names = again.anomalies.iter().map(|anomaly| anomaly.name.as_str());
            // Of two reads with other accounts either may be taken for the right one.
            let is_proof = |name: &str| {
                let swapped = name.ends_with("-account") && anomaly.name.ends_with("-account");
                name == anomaly.name || swapped
            };
            assert!(names.any(is_proof), "{anomaly:#?} {again:#?} {made:#?}");
            assert!(part.ops().len() <= 12, "{anomaly:#?}");
        }
    });
}

#[test]
fn nothing_is_held_of_nothing_or_of_something_else() {
    let empty = History::new(Vec::new()).expect("lawful");
    for (checker, _) in all() {
        let report = checker.check(&empty, &Budget::unlimited());
        assert_eq!(report.verdict, Verdict::Undecided, "{report:#?}");
        assert!(report.why.unwrap().starts_with("needs "));
        // Registers and sets, as the other workloads have them.
        let other = checkers::history::notation::h("0:w1 1:r 0:ok 1:ok=1 0:a5 0:ok 1:rs 1:ok=[5]");
        let report = checker.check(&other, &Budget::unlimited());
        assert_eq!(report.verdict, Verdict::Undecided, "{report:#?}");
        assert!(report.why.unwrap().starts_with("needs "));
    }
}

#[test]
fn failed_calls_might_as_well_not_be_there() {
    law(|checker, made, verdict, _| {
        // That something was refused is evidence for these, and that it was seen all the same.
        if verdict != Verdict::Held || ["guarded-resource", "write-skew"].contains(&checker.name())
        {
            return;
        }
        let kept: Vec<Made> = made
            .iter()
            .filter(|c| c.may_have_happened())
            .cloned()
            .collect();
        assert_eq!(check(checker, &kept).verdict, verdict, "{made:#?}");
    });
}

#[test]
fn processes_are_named_as_they_are() {
    let made = Made::keyless("generate", Value::Nil, Value::Int(5));
    let first = made.clone().at(7, 0, 1).on("n2");
    let report = check(&UniqueIds, &[first, made.at(8, 3, 4)]);
    assert_eq!(Process::Client(7).to_string(), "p7");
    assert_eq!(
        report.anomalies[0].because,
        [
            "generate (p7, n2) ran from 0.000000 ms to 0.000001 ms and returned 5.",
            "generate (p8, n1) ran from 0.000003 ms to 0.000004 ms and returned 5.",
            "5 was issued twice: first on n2, then on n1.",
        ]
    );
    assert_eq!(
        report.figures["by_node"].to_string(),
        "{n1 {duplicates 1}, n2 {duplicates 1}}"
    );
}
