//! Random histories, and the comparison of checkers with references written from their
//! definitions.

pub(crate) mod laws;
mod made;

use checkers::history::Kind;
use checkers::{Budget, Checker, Report, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

pub(crate) use self::made::*;

pub(crate) fn check(checker: &dyn Checker, made: &[Made]) -> Report {
    checker.check(&history(made), &Budget::unlimited())
}

/// What a reference says: violated or not, and whether there was anything to find.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Truth {
    pub(crate) violated: bool,
    pub(crate) power: bool,
}

impl Truth {
    pub(crate) fn verdict(self) -> Verdict {
        match self {
            Self { violated: true, .. } => Verdict::Violated,
            Self { power: true, .. } => Verdict::Held,
            Self { .. } => Verdict::Undecided,
        }
    }
}

#[expect(
    clippy::print_stdout,
    reason = "how often what was compared is part of the result"
)]
fn print(checker: &dyn Checker, counts: [u64; 3]) {
    println!("{}: {counts:?} held, undecided, violated", checker.name());
}

/// Compares a checker with its reference over random histories: all three verdicts must occur,
/// or the comparison proves little.
pub(crate) fn agrees(
    checker: &dyn Checker,
    make: impl Fn(&mut ChaCha8Rng) -> Vec<Made>,
    truth: impl Fn(&[Made]) -> Truth,
) {
    let seeds = seeds();
    let mut counts = [0_u64; 3];
    for seed in 0..seeds {
        let made = make(&mut ChaCha8Rng::seed_from_u64(seed));
        let report = check(checker, &made);
        let expected = truth(&made).verdict();
        assert_eq!(
            report.verdict,
            expected,
            "{}, seed {seed}: {report:#?} of {made:#?}",
            checker.name()
        );
        counts[expected as usize] += 1;
        assert_eq!(report.verdict == Verdict::Undecided, report.why.is_some());
        assert_eq!(
            report.verdict == Verdict::Violated,
            !report.anomalies.is_empty()
        );
        for anomaly in &report.anomalies {
            assert!(anomaly.because.len() <= 15);
            let next = anomaly.cycle.iter().cycle().skip(1);
            for (edge, next) in anomaly.cycle.iter().zip(next) {
                assert_eq!(edge.to, next.from, "a cycle closes: {anomaly:#?}");
                assert!(edge.from != edge.to && anomaly.ops.contains(&edge.from));
            }
        }
    }
    print(checker, counts);
    assert!(
        counts.iter().all(|&count| count * 80 > seeds),
        "lopsided: {counts:?}"
    );
}

/// The same with less known: a call that is the last of its process takes longer, or its outcome
/// is unknown.
pub(crate) fn weaken(rng: &mut ChaCha8Rng, calls: &[Made]) -> Vec<Made> {
    let mut weaker = calls.to_vec();
    let is_last = |at: &usize| {
        let later = &calls[at + 1..];
        calls[*at].kind == Kind::Ok && later.iter().all(|c| c.process != calls[*at].process)
    };
    let last: Vec<usize> = (0..calls.len()).filter(is_last).collect();
    if let Some(&at) = last.get(rng.random_range(0..last.len().max(1))) {
        if rng.random_bool(0.5) {
            weaker[at].kind = Kind::Info;
        } else {
            weaker[at].ends += rng.random_range(1..80);
        }
    }
    weaker
}

/// What `judge` holds is not violated when [`weaken`] lets less be known. It gets the seed and the calls.
pub(crate) fn stays_unviolated(
    make: impl Fn(&mut ChaCha8Rng) -> Vec<Made>,
    judge: impl Fn(u64, &[Made]) -> Report,
) {
    let mut tried = 0;
    for seed in 0..seeds() / 5 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let calls = make(&mut rng);
        if judge(seed, &calls).verdict == Verdict::Held {
            tried += 1;
            let weaker = weaken(&mut rng, &calls);
            let verdict = judge(seed, &weaker).verdict;
            assert_ne!(
                verdict,
                Verdict::Violated,
                "seed {seed}: {calls:#?} {weaker:#?}"
            );
        }
    }
    assert!(tried > seeds() / 200, "only {tried}");
}
