//! Work whose effects come late: `add` submits a job, and `read-set` returns the jobs that ran, once for each run.

use std::collections::{BTreeMap, BTreeSet};

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos, Op, Value};
use checkers::{About, Anomaly, Budget, Checker, Report, Verdict};

const SECOND: Nanos = 1_000_000_000;
/// Of each claim.
const MOST_FINDINGS: usize = 20;
pub(crate) const RUNS_ONCE: &str = "runs-once";
pub(crate) const RUNS_SOON: &str = "runs-soon";

pub(super) fn checkers() -> [About; 2] {
    let about = |name, claim, anomaly, build| About {
        name,
        claim,
        needs: "add, and read-set with the jobs that ran",
        names: vec![anomaly],
        cost: "n log n",
        page: claim,
        build,
    };
    [
        about(RUNS_ONCE, "No job runs twice.", "repeated-job", || {
            Box::new(RunsOnce)
        }),
        about(
            RUNS_SOON,
            "No accepted job waits for longer than a bound.",
            "late-job",
            || Box::new(RunsSoon(None)),
        ),
    ]
}

/// A read: when it began, and its completion.
type Read = (Nanos, Op);

pub(crate) struct Job {
    /// The completion of its `add`, or else the invocation.
    pub add: Op,
    /// When a read first showed it.
    pub done: Option<Nanos>,
    /// The last read before that which lacks it: when it began, and its event.
    missed: Option<(Nanos, usize)>,
    /// The event of a read that has it twice.
    pub repeated: Option<usize>,
}

impl Job {
    pub(crate) fn is_accepted(&self) -> bool {
        self.add.kind == Kind::Ok
    }

    /// It has waited at least so long. One that never ran is lost, and not late.
    pub(crate) fn wait(&self) -> Nanos {
        self.missed
            .filter(|_| self.is_accepted())
            .map_or(0, |(began, _)| began.saturating_sub(self.add.time))
    }
}

pub(crate) fn jobs(calls: &Calls) -> Vec<Job> {
    let mut sets = BTreeMap::<Option<Value>, (Vec<Op>, Vec<Read>)>::new();
    for (invocation, completion) in (0..).take(calls.len()).map(|call| calls.ops(call)) {
        let (adds, reads) = sets.entry(invocation.key.clone()).or_default();
        match completion {
            _ if invocation.f == "add" => adds.push(Op {
                value: invocation.value.clone(),
                ..completion.unwrap_or(invocation)
            }),
            Some(read) if read.kind == Kind::Ok && is_read(&read) => {
                reads.push((invocation.time, read))
            }
            _ => {}
        }
    }
    sets.into_values()
        .flat_map(|(adds, reads)| of_set(adds, reads))
        .collect()
}

fn is_read(op: &Op) -> bool {
    op.f == "read-set" || op.f == "final-read-set"
}

fn of_set(adds: Vec<Op>, mut reads: Vec<Read>) -> Vec<Job> {
    reads.sort_by_key(|(_, read)| read.index);
    let (mut first, mut repeated) = (BTreeMap::new(), BTreeMap::new());
    // By node, the read that began last of those that have ended.
    let mut latest = BTreeMap::new();
    for (began, read) in &reads {
        let mut seen = BTreeSet::new();
        for job in read.value.as_list().unwrap_or_default() {
            first.entry(job).or_insert_with(|| (read, latest.clone()));
            if !seen.insert(job) {
                repeated.entry(job).or_insert(read.index);
            }
        }
        let last = latest.entry(&read.node).or_insert((*began, read.index));
        *last = (*began, read.index).max(*last);
    }
    Vec::from_iter(adds.into_iter().map(|add| {
        let shown = first.get(&add.value);
        // A deposed primary lacks what has long run elsewhere. Final reads go to all nodes, and so tell nothing of the node.
        let missed = shown.and_then(|(read, latest)| {
            latest
                .get(if read.f == "read-set" {
                    &read.node
                } else {
                    &add.node
                })
                .copied()
        });
        Job {
            done: shown.map(|(read, _)| read.time),
            missed,
            repeated: repeated.get(&add.value).copied(),
            add,
        }
    }))
}

/// The other checkers take a repeat for corrupt data.
pub(super) fn forget_repeats(op: &mut Op) {
    if let Some(all) = op.value.as_list().filter(|_| is_read(op)) {
        op.value = Value::List(BTreeSet::from_iter(all).into_iter().cloned().collect());
    }
}

/// `is_telling` says whether a job could have shown a violation.
fn report(
    name: &str,
    calls: &Calls,
    is_telling: impl Fn(&Job) -> bool,
    find: impl Fn(&Job) -> Option<(&'static str, usize, String)>,
) -> Report {
    let mut all = jobs(calls);
    all.sort_by_key(|job| std::cmp::Reverse(job.wait()));
    let anomaly = |job: &Job| {
        find(job).map(|(name, read, why)| Anomaly {
            name: name.to_owned(),
            key: job.add.key.clone(),
            ops: BTreeSet::from([job.add.index, read]).into_iter().collect(),
            because: vec![format!("The job {} {why}.", job.add.value)],
            cycle: Vec::new(),
        })
    };
    let (anomalies, judged) = (
        Vec::from_iter(all.iter().filter_map(anomaly).take(MOST_FINDINGS)),
        all.iter().filter(|job| is_telling(job)).count(),
    );
    let mut report = match anomalies.is_empty() {
        true if judged == 0 => Report::undecided(
            name,
            "too few reads show when jobs ran; read during the load",
        ),
        true => Report::new(name, Verdict::Held),
        false => Report {
            anomalies,
            ..Report::new(name, Verdict::Violated)
        },
    };
    report.figure("jobs", judged);
    report
}

struct RunsOnce;

impl Checker for RunsOnce {
    fn name(&self) -> &str {
        RUNS_ONCE
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let mut submitted = BTreeSet::new();
        if !jobs(calls)
            .into_iter()
            .all(|job| job.add.kind == Kind::Fail || submitted.insert((job.add.key, job.add.value)))
        {
            return Report::undecided(RUNS_ONCE, "a job was submitted twice; add each value once");
        }
        report(
            RUNS_ONCE,
            calls,
            |job| job.done.is_some(),
            |job| {
                Some((
                    "repeated-job",
                    job.repeated?,
                    "was submitted once, and ran twice".to_owned(),
                ))
            },
        )
    }
}

pub(super) struct RunsSoon(pub Option<Nanos>);

impl Checker for RunsSoon {
    fn name(&self) -> &str {
        RUNS_SOON
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let bound = self.0.unwrap_or(30 * SECOND);
        let is_prompt = |job: &Job| {
            job.done
                .is_some_and(|done| done.saturating_sub(job.add.time) <= bound)
        };
        let found = report(RUNS_SOON, calls, is_prompt, |job| {
            Some((
                "late-job",
                job.missed.filter(|_| job.wait() > bound)?.1,
                format!(
                    "had not run {:.1} s after it was accepted",
                    job.wait() as f64 / 1e9
                ),
            ))
        });
        let mut doubtful = jobs(calls);
        doubtful.retain(|job| job.is_accepted() && !is_prompt(job));
        if found.verdict != Verdict::Held || doubtful.is_empty() {
            return found;
        }
        let never = doubtful.iter().filter(|job| job.done.is_none()).count();
        Report::undecided(
            RUNS_SOON,
            format!(
                "of the accepted jobs, {never} never ran, and no read shows whether {} more ran within the bound",
                doubtful.len() - never
            ),
        )
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::{F, Process};
    use rand::{RngExt, SeedableRng};
    use serde_json::json;
    use workloads::generator::Invocation;

    use super::*;

    #[test]
    fn one_prompt_job_does_not_answer_for_those_that_no_read_watched() {
        let judged = |end: &str| {
            let history =
                checkers::history::notation::h(&format!("0:a1 0:ok 1:rs 1:ok=[1] 0:a2 0:ok {end}"));
            RunsSoon(Some(SECOND)).judge(&Calls::of(&history), &Budget::unlimited())
        };
        let ends = [
            "1:rs 1:ok=[1,2]",
            "+5000 9:frs 9:ok=[1,2]",
            "+5000 9:frs 9:ok=[1]",
        ];
        let [prompt, unwatched, never] = ends.map(judged);
        assert_eq!(prompt.verdict, Verdict::Held);
        assert!(unwatched.why.unwrap().contains("whether 1 more ran"));
        assert!(never.why.unwrap().contains("1 never ran"));
    }

    /// The oracle tries each time at which the job may have run.
    #[test]
    fn a_job_is_late_or_repeated_only_if_no_execution_explains_the_reads() {
        let (mut rng, mut seen) = (rand::rngs::ChaCha8Rng::seed_from_u64(1), BTreeSet::new());
        for _ in 0..2000 {
            let runs = [rng.random_range(0..20_u64), rng.random_range(20..60)];
            let mut calls = vec![(0, 2, "add", json!(7))];
            for _ in 0..4 {
                let at = rng.random_range(1..30);
                calls.push((
                    at,
                    at + 1,
                    "read-set",
                    json!(vec![7; runs.iter().filter(|run| **run <= at).count()]),
                ));
            }
            let count = |value: &serde_json::Value| value.as_array().unwrap().len();
            let can_be_prompt = (0..=7).any(|run| {
                calls[1..]
                    .iter()
                    .all(|(began, _, _, value)| count(value) > 0 || run >= *began)
            });
            let can_be_late = calls[1..]
                .iter()
                .all(|(_, ended, _, value)| count(value) == 0 || *ended > 7);
            let most = calls[1..].iter().map(|call| count(&call.3)).max().unwrap();
            let mut ops = Vec::from_iter((0..).zip(&calls).flat_map(
                |(process, (began, ended, f, value))| {
                    [
                        (began, Kind::Invoke, json!(value.as_i64())),
                        (ended, Kind::Ok, value.clone()),
                    ]
                    .map(|(time, kind, value)| {
                        let value = serde_json::from_value(value).unwrap();
                        let call = Invocation::new(F::new(f), None, value);
                        call.event(*time, Process::Client(process), kind)
                    })
                },
            ));
            ops.sort_by_key(|op| op.time);
            (0..).zip(&mut ops).for_each(|(index, op)| op.index = index);
            let calls = Calls::of(&checkers::history::History::new(ops).unwrap());
            let verdicts = [
                RunsSoon(Some(5)).judge(&calls, &Budget::unlimited()),
                RunsOnce.judge(&calls, &Budget::unlimited()),
            ]
            .map(|report| report.verdict);
            assert_eq!(
                verdicts.map(|one| one == Verdict::Violated),
                [most > 0 && !can_be_prompt, most > 1]
            );
            // The bound holds only if the job cannot have run after it.
            assert!(verdicts[0] != Verdict::Held || !can_be_late);
            assert!(most > 0 || verdicts == [Verdict::Undecided; 2]);
            seen.insert(verdicts.map(|one| one == Verdict::Violated));
        }
        assert_eq!(seen.len(), 4);
    }
}
