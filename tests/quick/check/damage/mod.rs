//! `schism check` never gives the opposite of a claim's definition, on histories that no checker's author chose:
//! correct ones with random damage, and all tiny ones. `SCHISM_DAMAGE` multiplies the former, and lengthens the latter.

mod accounting;
mod definitions;
mod history;
mod mutator;
mod store;
mod workloads;

use std::collections::BTreeSet;

use checkers::history::Kind;
use checkers::{Guarantee, Level, Verdict};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use schism::report::verdict::RunVerdict;

use super::Place;
use history::{Call, scheduled, written};

/// How many histories of each workload are checked in each way.
const SEEDS: usize = 20;

fn effort() -> u64 {
    std::env::var("SCHISM_DAMAGE")
        .map_or(1, |text| text.parse().expect("SCHISM_DAMAGE is a number"))
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    /// As a history that schism recorded. So short a run can be violated, and never held.
    Run,
    /// As one of another program.
    File,
    /// The same without `--claim`.
    Default,
}

/// The claims and flags in a text.
fn words(text: &str) -> Vec<&str> {
    Vec::from_iter(text.split(' ').flat_map(|word| match word {
        "levels" => Level::ALL.map(Level::name).to_vec(),
        "sessions" => Guarantee::ALL.iter().map(|one| one.name()).collect(),
        word => vec![word],
    }))
}

fn damaged(workload: workloads::Workload, seed: u64) -> Vec<Call> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut calls = workloads::correct(workload, rng);
    // Some anomalies, such as a long fork, take two wrong results.
    (0..1 + seed % 4 / 3).for_each(|_| mutator::damage(&mut calls, rng));
    scheduled(calls)
}

struct Comparison {
    place: Place,
    /// The claims and verdicts on which `check` and the definition have agreed.
    agreed: BTreeSet<(String, Verdict)>,
    wrong: Vec<String>,
}

impl Comparison {
    fn new(name: &str) -> Self {
        Self {
            place: Place::new(name),
            agreed: BTreeSet::new(),
            wrong: Vec::new(),
        }
    }

    fn check(&self, histories: &[Vec<Call>], claims: &str, way: Way) -> Vec<RunVerdict> {
        let (flags, claims): (Vec<&str>, Vec<&str>) = words(claims)
            .into_iter()
            .partition(|word| word.starts_with("--"));
        let mut command = self.place.command("check --format json --initial nil");
        command.args(flags).args(
            claims
                .iter()
                .filter(|_| way != Way::Default)
                .flat_map(|claim| ["--claim", claim]),
        );
        for (at, calls) in histories.iter().enumerate() {
            command.arg(
                self.place
                    .file(&at.to_string(), &written(calls, way == Way::Run)),
            );
        }
        let output = command.output().unwrap();
        let verdicts = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        let verdicts: Vec<RunVerdict> = verdicts.map(Result::unwrap).collect();
        assert_eq!(
            verdicts.len(),
            histories.len(),
            "{}\n{}",
            String::from_utf8_lossy(&output.stderr),
            written(&histories[verdicts.len()], false)
        );
        verdicts
    }

    fn add(&mut self, histories: &[Vec<Call>], claims: &str, way: Way) {
        let (verdicts, claims) = (self.check(histories, claims, way), words(claims));
        for (calls, verdict) in histories.iter().zip(verdicts) {
            for one in verdict
                .claims
                .iter()
                .filter(|one| one.verdict != Verdict::Undecided && claims.contains(&&*one.claim))
            {
                let Some(holds) = definitions::holds(&one.claim, calls) else {
                    continue;
                };
                if holds == (one.verdict == Verdict::Held) {
                    self.agreed.insert((one.claim.clone(), one.verdict));
                    continue;
                }
                let calls = String::from_iter(calls.iter().map(|call| {
                    let Call {
                        process,
                        f,
                        key,
                        argument,
                        result,
                        outcome,
                        start,
                        end,
                        ..
                    } = call;
                    format!(
                        "  {start}-{end} p{process} {outcome:?} {f} {key} {argument} {result}\n"
                    )
                }));
                let finding = verdict.first_finding(one).map(|finding| &finding.anomaly);
                self.wrong.push(format!(
                    "{} is not {:?} ({way:?}, {finding:?}):\n{calls}",
                    one.claim, one.verdict
                ));
            }
        }
    }
}

#[test]
fn damaged_histories_get_the_verdicts_of_the_definitions() {
    let (mut comparison, mut seeds) = (Comparison::new("damage"), 0..);
    for way in (0..effort()).flat_map(|_| [Way::Run, Way::File, Way::Default]) {
        let seeds = Vec::from_iter(seeds.by_ref().take(SEEDS));
        for workload in workloads::ALL {
            let histories = seeds.iter().map(|seed| damaged(*workload, *seed));
            comparison.add(&Vec::from_iter(histories), workload[3], way);
        }
    }
    // Some verdicts are rare, so the definitions pick more histories that should get them.
    for workload in workloads::ALL {
        for claim in words(workload[3])
            .into_iter()
            .filter(|word| !word.starts_with("--"))
        {
            for (verdict, holds) in [(Verdict::Held, true), (Verdict::Violated, false)] {
                let all = (0..2_000).map(|seed| damaged(*workload, seed));
                let mut picked = all
                    .filter(|calls| definitions::holds(claim, calls) == Some(holds))
                    .peekable();
                while !comparison.agreed.contains(&(claim.to_owned(), verdict))
                    && picked.peek().is_some()
                {
                    comparison.add(
                        &Vec::from_iter(picked.by_ref().take(10)),
                        workload[3],
                        Way::File,
                    );
                }
            }
        }
    }

    // A batch has no result to damage.
    for workload in ::workloads::WORKLOADS
        .iter()
        .filter(|one| one.name != "command")
    {
        assert!(
            workloads::ALL.iter().any(|one| one[0] == workload.name),
            "no history of {} is damaged",
            workload.name
        );
    }
    let listed = comparison.place.run(0, "list claims");
    let claims = listed
        .lines()
        .skip(2)
        .filter_map(|line| line.split(' ').next());
    // No history decides `fails-over`. Its oracle is in `trial::evidence::failover`. A system's own claims need a lab.
    // The oracle of the claims about jobs is in `trial::jobs`.
    let claims = Vec::from_iter(claims.filter(|claim| {
        !["", "fails-over", "invariants", "assertions", "procedures"].contains(claim)
            && !claim.contains(':')
            && !claim.starts_with("runs-")
    }));
    assert!(claims.len() > 50, "{listed}");
    let wanted = claims.iter().flat_map(|claim| {
        [Verdict::Held, Verdict::Violated].map(|verdict| ((*claim).to_owned(), verdict))
    });
    let missing = &BTreeSet::from_iter(wanted) - &comparison.agreed;
    assert!(
        missing.is_empty() && comparison.wrong.is_empty(),
        "{}\nnever compared with a definition: {missing:?}",
        comparison.wrong.join("\n")
    );
}

/// Calls with their results, and the claims about them.
const ALPHABETS: [(&str, &str); 5] = [
    (
        r#"write "x" 1; cas "x" [1,2]; read "x"; read "x" null 1; read "x" null 2"#,
        "linearizable no-stale-reads sessions",
    ),
    (
        r#"add "l" 1; add "l" 2; read-set "l" null []; read-set "l" null [1]; read-set "l" null [2,1]"#,
        "linearizable set set-full",
    ),
    (
        r#"increment "c" 1; decrement "c" 2; read "c" null 0; read "c" null 1; read "c" null -1"#,
        "linearizable counter",
    ),
    (
        r#"enqueue "l" 1; enqueue "l" 2; dequeue "l"; dequeue "l" null 1; dequeue "l" null 2"#,
        "linearizable --model=fifo-queue",
    ),
    (
        concat!(
            r#"txn null [["append",1,1],["append",1,2]]; "#,
            r#"txn null [["r",1,null],["append",1,3]] [["r",1,[1,2]],["append",1,3]]; "#,
            r#"txn null [["r",1,null]]; txn null [["r",1,null]] [["r",1,[1]]]; "#,
            r#"txn null [["r",1,null]] [["r",1,[2]]]; txn null [["r",1,null]] [["r",1,[2,1]]]; "#,
            r#"txn null [["r",1,null]] [["r",1,[1,3,2]]]"#,
        ),
        "levels",
    ),
];

#[test]
fn all_tiny_histories_get_the_verdicts_of_the_definitions() {
    let mut comparison = Comparison::new("tiny");
    for (alphabet, claims) in ALPHABETS {
        // The first two are the changes, which have every outcome.
        let calls = Vec::from_iter(alphabet.split("; ").map(|text| Call::new(0, text)));
        let others = [Kind::Fail, Kind::Info].map(|outcome| {
            Vec::from_iter(calls[..2].iter().map(|call| Call {
                outcome,
                ..call.clone()
            }))
        });
        let calls = [calls, others.concat()].concat();
        let mut all = Vec::from_iter(calls.iter().map(|call| vec![call.clone()]));
        for process in 1..if effort() > 1 { 3 } else { 2 } {
            // The next call is of the first process, or of a new one that waits for the others or does not.
            let next = calls.iter().flat_map(|call| {
                [(0, 0), (process, 0), (process, 5)].map(|(process, start)| Call {
                    process,
                    start,
                    ..call.clone()
                })
            });
            all = all
                .iter()
                .flat_map(|some| next.clone().map(|call| [some.clone(), vec![call]].concat()))
                .collect();
            comparison.add(
                &Vec::from_iter(all.iter().cloned().map(scheduled)),
                claims,
                Way::File,
            );
        }
    }
    assert!(
        comparison.wrong.is_empty(),
        "{}",
        comparison.wrong.join("\n")
    );
    assert!(comparison.agreed.len() > 40, "{:?}", comparison.agreed);
}
