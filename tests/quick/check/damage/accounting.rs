//! No checker drops an operation: if a result that a claim is about turns to garbage, the claim is no longer held.
//! Correct histories have no unexplained operation.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Verdict;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use schism::report::verdict::RunVerdict;
use serde_json::{Value, json};

use super::history::{Call, scheduled};
use super::mutator::parts;
use super::{Comparison, Way, words, workloads};

/// How many histories are tried at a time, and how many of them are damaged for each claim.
const SEEDS: usize = 10;
const DAMAGED: usize = 2;

/// Claims that no single result can contradict: they are about times, about what the run observed, or about how several
/// arbitrary results agree.
const WITHOUT_RESULTS: [&str; 4] = ["locks", "no-crash", "recovers", "resolver"];

/// Whether the definition of a claim is about the result of this call. What is not named here, it is.
fn is_about(claim: &str, call: &Call, all: &[Call]) -> bool {
    match claim {
        "no-lost-writes" | "convergence" => call.is_final(),
        "set" => {
            call.is_final()
                || all
                    .iter()
                    .rfind(|one| one.is_ok() && one.f.contains("read"))
                    == Some(call)
        }
        "linearizable" | "no-stale-reads" | "read-after-write" | "prefix" => !call.is_final(),
        _ => !WITHOUT_RESULTS.contains(&claim),
    }
}

/// The results that no correct system can have given: a part that the client did not send becomes a stranger.
fn garbage(call: &Call) -> Vec<Value> {
    let strangers = match &*call.f {
        // The system chooses these, so any number may be right.
        "generate" | "acquire" | "status" => return vec![Value::Null],
        // A send need not return its offset, but polls must agree if it does.
        "send" => return vec![json!(9_999)],
        "grant" | "renew" | "publish" | "contains" => return vec![json!("garbage")],
        "read" | "increment" if call.result["ts"].is_number() => return vec![json!("garbage")],
        _ if call.key == "c" => vec![json!(9_999), json!(-9_999)],
        _ if call.key == "b" => vec![json!("garbage")],
        _ => vec![json!(9_999), json!("garbage")],
    };
    let mut all = Vec::new();
    for (path, part) in parts(&call.result, String::new()) {
        let is_offset = matches!(&*call.f, "poll" | "watch") && path.ends_with("/0");
        if !part.is_number() || is_offset || call.argument.pointer(&path) == Some(part) {
            continue;
        }
        all.extend(strangers.iter().map(|stranger| {
            let mut result = call.result.clone();
            *result.pointer_mut(&path).unwrap() = stranger.clone();
            result
        }));
    }
    all
}

/// The verdict on a claim, and whether it counts unexplained operations.
fn outcome(verdict: &RunVerdict, claim: &str) -> (Verdict, bool) {
    let checker = match claim {
        "no-lost-writes" => "loss",
        "no-stale-reads" => "stale",
        other => other,
    };
    let own = verdict
        .claims
        .iter()
        .find(|one| one.claim == claim)
        .unwrap();
    (
        own.verdict,
        verdict
            .figures
            .get(checker)
            .is_some_and(|all| all["unexplained"].is_number()),
    )
}

#[test]
fn garbage_changes_the_verdict_or_the_count_of_unexplained_operations() {
    let comparison = Comparison::new("accounting");
    let (mut tested, mut untested, mut dropped) =
        (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
    for workload in workloads::ALL {
        let claims = Vec::from_iter(
            words(workload[3])
                .into_iter()
                .filter(|word| !word.starts_with("--")),
        );
        let (mut correct, mut verdicts) = (Vec::new(), Vec::new());
        let mut all = (0..1_000)
            .map(|seed| {
                scheduled(workloads::correct(
                    *workload,
                    &mut ChaCha8Rng::seed_from_u64(seed),
                ))
            })
            .filter(|calls| {
                calls
                    .iter()
                    .any(|call| call.is_ok() && !garbage(call).is_empty())
            })
            .peekable();
        // Few small histories could have violated some of the claims, and only those are held.
        while all.peek().is_some()
            && !claims.iter().all(|claim| {
                tested.contains(claim) && !verdicts.is_empty()
                    || verdicts
                        .iter()
                        .any(|one| outcome(one, claim).0 == Verdict::Held)
            })
        {
            correct.extend(all.by_ref().take(SEEDS));
            verdicts.extend(comparison.check(&correct[verdicts.len()..], workload[3], Way::File));
        }
        for (calls, verdict) in correct.iter().zip(&verdicts) {
            // Nothing shows what an object is that is only read.
            if calls.iter().all(|call| call.f.contains("read")) {
                continue;
            }
            for claim in claims.iter().filter(|claim| outcome(verdict, claim).1) {
                dropped.insert((*claim, "correct".to_owned()), format!("{calls:?}"));
            }
        }
        let holds = |seed: usize, claim| outcome(&verdicts[seed], claim).0 == Verdict::Held;
        let chosen = claims.iter().flat_map(|claim| {
            (0..correct.len())
                .filter(|seed| holds(*seed, claim))
                .take(DAMAGED)
        });
        let (mut places, mut damaged) = (Vec::new(), Vec::new());
        for seed in BTreeSet::from_iter(chosen) {
            for (at, call) in correct[seed]
                .iter()
                .enumerate()
                .filter(|(_, call)| call.is_ok())
            {
                for result in garbage(call) {
                    let mut calls = correct[seed].clone();
                    calls[at].result = result;
                    places.push((seed, at));
                    damaged.push(calls);
                }
            }
        }
        untested.extend(claims.iter().copied());
        if damaged.is_empty() {
            continue;
        }

        for ((verdict, calls), (seed, at)) in comparison
            .check(&damaged, workload[3], Way::File)
            .iter()
            .zip(&damaged)
            .zip(&places)
        {
            for claim in claims
                .iter()
                .filter(|claim| holds(*seed, claim) && is_about(claim, &calls[*at], calls))
            {
                match outcome(verdict, claim) {
                    (Verdict::Violated, _) | (Verdict::Undecided, true) => {
                        _ = tested.insert(*claim)
                    }
                    (Verdict::Undecided, false) => {}
                    (Verdict::Held, _) => {
                        _ = dropped
                            .insert((*claim, calls[*at].f.clone()), format!("{at} of {calls:?}"))
                    }
                }
            }
        }
    }
    assert!(dropped.is_empty(), "{dropped:#?}");
    assert_eq!(&untested - &tested, BTreeSet::from(WITHOUT_RESULTS));
}
