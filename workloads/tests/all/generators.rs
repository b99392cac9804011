//! The laws of generators, over random trees of all combinators, and exact times.

use std::collections::BTreeSet;
use std::time::Duration;

use checkers::history::{F, Kind, Nanos, Op, Process, Value};
use proptest::prelude::{ProptestConfig, any, proptest};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use workloads::generator::{
    Context, Generator, Invocation, Next, from_fn, limit, list, rate, simulate, time_limit,
};

const MS: Nanos = 1_000_000;

fn op(f: &'static str) -> Invocation {
    Invocation::new(F::new(f), None, Value::Nil)
}

fn numbered() -> impl Generator {
    let mut number = 0;
    from_fn(move |_| {
        number += 1;
        Some(Invocation::new(F::new("a"), None, Value::Int(number)))
    })
}

/// A random tree of combinators.
fn tree(rng: &mut ChaCha8Rng, depth: u32) -> Box<dyn Generator> {
    if depth == 0 {
        return match rng.random_range(0..3) {
            0 => Box::new(list([op("one"), op("two"), op("three")])),
            1 => Box::new(numbered()),
            _ => Box::new(from_fn(|ctx| {
                let number = ctx.rng.random_range(0..20);
                (number > 0).then(|| Invocation::new(F::new("dice"), None, Value::Int(number)))
            })),
        };
    }
    let inner = tree(rng, depth - 1);
    match rng.random_range(0..3) {
        0 => Box::new(limit(rng.random_range(0..12), inner)),
        1 => Box::new(time_limit(
            Duration::from_millis(rng.random_range(0..90)),
            inner,
        )),
        _ => Box::new(rate(rng.random_range(1..300), inner)),
    }
}

/// What happened to one generator, with every question and every entry.
struct Drive<'a> {
    generator: &'a mut dyn Generator,
    seed: u64,
    /// Whether to ask again when the answer is to wait.
    pesters: bool,
}

impl Drive<'_> {
    /// Asks with chance that depends on the step alone.
    fn ask(&mut self, step: u64, now: Nanos, free: &[Process], total: usize) -> Next {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ step.wrapping_mul(0x9e37_79b9));
        let mut ctx = Context {
            now,
            free,
            total,
            rng: &mut rng,
        };
        let next = self.generator.next(&mut ctx);
        if self.pesters && matches!(next, Next::Wait { .. }) {
            for _ in 0..3 {
                let again = self.generator.next(&mut ctx);
                assert_eq!(
                    again, next,
                    "asked again at the same moment, it answers otherwise"
                );
            }
        }
        next
    }

    /// Runs against a system that answers by chance; the questions' answers in order.
    fn run(&mut self) -> Vec<Next> {
        let mut fate = ChaCha8Rng::seed_from_u64(self.seed);
        let mut free: Vec<Process> = (0..3).map(Process::Client).collect();
        free.push(Process::Nemesis);
        let total = free.len();
        let mut open: Vec<Op> = Vec::new();
        let (mut now, mut next_client, mut index) = (0, 3, 0);
        let mut answers = Vec::new();
        for step in 0..400 {
            let next = self.ask(step, now, &free, total);
            answers.push(next.clone());
            match next {
                Next::Invoke(process, invocation) => {
                    let place = free.iter().position(|other| *other == process);
                    free.swap_remove(place.expect("it names only a free process"));
                    let kind = match process {
                        Process::Client(_) => Kind::Invoke,
                        Process::Nemesis => Kind::Info,
                    };
                    let op = Op {
                        index,
                        time: now,
                        process,
                        kind,
                        f: invocation.f,
                        key: invocation.key,
                        value: invocation.value,
                        node: None,
                        error: None,
                    };
                    index += 1;
                    self.update(now, &free, total, &op);
                    open.push(op);
                }
                Next::Wait { until } => {
                    if let Some(until) = until {
                        assert!(
                            until > now,
                            "it waits for what has passed: the loop would spin"
                        );
                    }
                    if open.is_empty() {
                        now = until.unwrap_or(now + MS);
                    }
                }
                Next::Done => {
                    for later in 0..4 {
                        now += later * 10 * MS;
                        let few = &free[..free.len().min(usize::try_from(later).expect("few"))];
                        let after = self.ask(step + later, now, few, total);
                        assert_eq!(after, Next::Done, "it was over and is not");
                    }
                    if open.is_empty() {
                        return answers;
                    }
                }
            }
            if !open.is_empty() && fate.random_bool(0.6) {
                now += fate.random_range(0..5 * MS);
                let mut op = open.swap_remove(fate.random_range(0..open.len()));
                op.index = index;
                index += 1;
                op.time = now;
                op.kind = match op.process {
                    Process::Client(_) => {
                        [Kind::Ok, Kind::Ok, Kind::Fail, Kind::Info][fate.random_range(0..4)]
                    }
                    Process::Nemesis => Kind::Info,
                };
                free.push(match (op.process, op.kind) {
                    (Process::Client(_), Kind::Info) => {
                        next_client += 1;
                        Process::Client(next_client - 1)
                    }
                    (process, _) => process,
                });
                self.update(now, &free, total, &op);
            }
        }
        answers
    }

    fn update(&mut self, now: Nanos, free: &[Process], total: usize, op: &Op) {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        self.generator.update(
            &Context {
                now,
                free,
                total,
                rng: &mut rng,
            },
            op,
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, ..ProptestConfig::default() })]

    #[test]
    fn every_tree_of_combinators_keeps_the_laws(seed in any::<u64>(), depth in 0_u32..4) {
        let make = || tree(&mut ChaCha8Rng::seed_from_u64(seed), depth);
        let plain = Drive { generator: &mut make(), seed, pesters: false }.run();
        let pestered = Drive { generator: &mut make(), seed, pesters: true }.run();
        assert_eq!(plain, pestered, "waiting changed it, or chance came from elsewhere");
    }
}

/// When operations started, in milliseconds.
fn when(ops: &[Op]) -> Vec<Nanos> {
    let starts = ops.iter().filter(|op| op.kind == Kind::Invoke);
    starts.map(|op| op.time / MS).collect()
}

#[test]
fn an_open_loop_keeps_its_rate_and_makes_up_for_what_it_missed() {
    let ops = simulate::perfect(&mut rate(3, limit(5, numbered())), 3, 1);
    assert_eq!(when(&ops), [0, 333, 666, 1_000, 1_333]);
    let mut first = true;
    let mut paced = rate(100, limit(8, numbered()));
    let ops = simulate::simulate(&mut paced, 1, 1, |_, _, _| simulate::Answer {
        kind: Kind::Ok,
        value: Value::Nil,
        latency: if std::mem::take(&mut first) {
            50 * MS
        } else {
            1
        },
    });
    assert_eq!(when(&ops), [0, 50, 50, 50, 50, 50, 60, 70]);
}

#[test]
fn limits_end() {
    assert!(simulate::perfect(&mut limit(0, numbered()), 1, 1).is_empty());
    let paced = rate(100, numbered());
    let ops = simulate::perfect(&mut time_limit(Duration::from_millis(30), paced), 1, 1);
    let message = "what begins at the deadline begins too late";
    assert_eq!(when(&ops), [0, 10, 20], "{message}");
}

#[test]
fn a_crashed_process_is_never_asked_again() {
    let mut load = limit(300, numbered());
    let ops = simulate::simulate(&mut load, 4, 1, |_, asked, rng| simulate::Answer {
        kind: [Kind::Ok, Kind::Fail, Kind::Info][rng.random_range(0..3)],
        value: asked.value.clone(),
        latency: rng.random_range(MS..100 * MS),
    });
    let mut gone = BTreeSet::new();
    for op in &ops {
        assert!(!gone.contains(&op.process), "{} appeared again", op.process);
        if op.kind == Kind::Info {
            gone.insert(op.process);
        }
    }
    assert!(gone.len() > 50);
    checkers::history::History::new(ops).unwrap();
}
