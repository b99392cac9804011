use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::*;
use crate::nemesis::effects::Kind;
use crate::report::campaign::worse;
use crate::report::crashes::Exposure;
use crate::trial::evidence::Gap;

const CLAIMS: [&str; 4] = ["linearizable", "no-lost-writes", "no-crash", "recovers"];
const POWER_LOSS: Unpromised = Unpromised::Fault(Kind::PowerLoss);

fn one_of<T: Clone>(rng: &mut ChaCha8Rng, all: &[T]) -> T {
    all.choose(rng).unwrap().clone()
}

fn add_symptom(run: &mut RunVerdict, rng: &mut ChaCha8Rng) -> Symptom {
    let excuses = [
        None,
        Some(Excuse::Needs(POWER_LOSS)),
        Some(Excuse::NotPromised(POWER_LOSS)),
        Some(Excuse::Declared("why".into())),
        Some(Excuse::torn_write()),
    ];
    let symptom = Symptom {
        claim: one_of(rng, &CLAIMS).into(),
        suspicion: rng.random_bool(0.3).then(|| "why".into()),
        excuse: one_of(rng, &excuses),
        ..Symptom::default()
    };
    for claim in run
        .claims
        .iter_mut()
        .filter(|claim| claim.claim == symptom.test_name())
    {
        claim.verdict = Verdict::Violated;
    }
    let mut outcome = run.outcome();
    outcome.symptoms.push(symptom.clone());
    run.conclude(outcome);
    symptom
}

fn draw(rng: &mut ChaCha8Rng, may_have_control: bool) -> RunVerdict {
    let gap = one_of(
        rng,
        &[
            None,
            None,
            Some(GapKind::Missed),
            Some(GapKind::Unproven),
            Some(GapKind::Inapplicable),
        ],
    );
    let verdict = match gap {
        Some(GapKind::Missed | GapKind::Unproven) => Verdict::Undecided,
        _ => Verdict::Held,
    };
    let claims = CLAIMS.map(|name| ClaimVerdict::new(name, verdict, Some(Expected::Held)));
    let mut run = RunVerdict {
        status: if rng.random_bool(0.1) {
            Status::NotValid
        } else {
            Status::Undecided
        },
        cut_short: rng.random_bool(0.1),
        claims: claims.into(),
        ..RunVerdict::default()
    };
    run.add_section(Some(Exposure {
        unpromised: one_of(rng, &[None, Some(POWER_LOSS)]),
        ..Exposure::default()
    }));
    run.conclude(Outcome {
        gap: gap.map(|kind| Gap {
            kind,
            why: "why".into(),
        }),
        control: (may_have_control && rng.random())
            .then(|| Control::Run(Box::new(draw(rng, false)))),
        ..Outcome::default()
    });
    for _ in 0..rng.random_range(0..3) {
        add_symptom(&mut run, rng);
    }
    run
}

fn for_seeds(check: impl Fn(u64, RunVerdict, &mut ChaCha8Rng)) {
    for seed in 0..1500 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        check(seed, draw(rng, true), rng);
    }
}

#[test]
fn a_further_symptom_never_improves_the_exit_code() {
    for_seeds(|seed, mut run, rng| {
        let before = run.code();
        let symptom = add_symptom(&mut run, rng);
        assert_eq!(worse(before, run.code()), run.code(), "{seed}");
        assert!(run.word() <= Word::Observed, "{seed}");
        let is_clean = matches!(run.outcome().control, Some(Control::Run(control)) if control.code() == 0 && control.word() != Word::Skipped);
        match symptom.excuse {
            Some(Excuse::Declared(_)) => {}
            Some(Excuse::NotPromised(_)) if is_clean => {}
            Some(Excuse::Needs(_)) if is_clean && CLAIMS[2..].contains(&&*symptom.claim) => {}
            _ => assert_ne!(run.code(), 0, "{seed}"),
        }
    });
}

#[test]
fn only_a_violated_control_makes_an_undeclared_fault_count() {
    let loss = Symptom {
        excuse: Some(Excuse::Needs(POWER_LOSS)),
        ..Symptom::default()
    };
    for_seeds(|seed, control, _| {
        let is_violated = control.code() == 1;
        let (word, _) = RunVerdict::default().weigh(&loss, Some(&Control::Run(Box::new(control))));
        assert_eq!(word == Word::Violated, is_violated, "{seed}");
    });
}

#[test]
fn a_run_that_rests_on_its_control_has_the_bugs_of_that_one() {
    let run = |anomaly: &str| -> RunVerdict {
        let claim = json!({"claim": "watch", "verdict": "violated", "findings": ["F1"]});
        let finding = json!({"id": "F1", "claim": "watch", "anomaly": anomaly, "ops": []});
        let all = json!({"status": "violated", "claims": [claim], "findings": [finding]});
        serde_json::from_value(all).unwrap()
    };
    let (mut harsh, control) = (run("watch-gap"), run("watch-duplicate"));
    harsh.conclude(Outcome {
        symptoms: vec![Symptom {
            claim: "watch".into(),
            excuse: Some(Excuse::NotPromised(POWER_LOSS)),
            ..Symptom::default()
        }],
        control: Some(Control::Run(Box::new(control.clone()))),
        ..Outcome::default()
    });
    assert_eq!((harsh.code(), harsh.proven_bugs()), (1, control.bugs()));
    harsh.apply(Terms {
        known: vec![control.bugs().remove(0).fingerprint],
        ..Terms::default()
    });
    assert_eq!((harsh.exit_code, harsh.proven_bugs()), (0, harsh.bugs()));
}

#[test]
fn a_later_attempt_closes_a_gap_and_never_removes_a_symptom() {
    for_seeds(|seed, first, rng| {
        let mut last = draw(rng, true);
        let alone = last.word();
        last.conclude(Outcome {
            attempts: vec![first.clone().row()],
            ..last.outcome()
        });
        assert!(last.word() <= alone, "{seed}");
        match first.word() {
            _ if first.outcome().symptoms.is_empty() => assert_eq!(last.word(), alone, "{seed}"),
            word @ (Word::Violated | Word::Observed) => assert!(last.word() <= word, "{seed}"),
            _ => assert!(first.has_only_gaps() || last.code() != 0, "{seed}"),
        }
    });
}

#[test]
fn the_word_agrees_with_the_stored_code_and_nothing_excuses_the_harness() {
    for_seeds(|seed, run, _| {
        let stored: RunVerdict = serde_json::from_value(json!(run)).unwrap();
        assert_eq!(stored.row().word().code(), run.exit_code, "{seed}");
        assert_eq!(run.status == Status::NotValid, run.exit_code == 3, "{seed}");
        assert!(!run.cut_short || run.exit_code != 0, "{seed}");
        let Outcome { gap, symptoms, .. } = run.outcome();
        assert!(
            run.word() != Word::Held || gap.is_none() && symptoms.is_empty(),
            "{seed}"
        );
    });
}

#[test]
fn a_failed_step_hides_no_earlier_violation_and_is_never_excused() {
    for_seeds(|seed, mut run, _| {
        let is_violated = run
            .decision()
            .tests
            .iter()
            .any(|test| test.word == Word::Violated);
        run.status = Status::NotValid;
        run.conclude(Outcome {
            proven: CLAIMS.map(String::from).into(),
            ..run.outcome()
        });
        assert_eq!(run.code(), if is_violated { 1 } else { 3 }, "{seed}");
    });
}

#[test]
fn claims_must_hold_and_anomalies_be_found() {
    let verdict = RunVerdict {
        status: Status::Undecided,
        claims: vec![ClaimVerdict::new("linearizable", Verdict::Undecided, None)],
        findings: vec![Finding {
            anomaly: "stale-read".into(),
            ..Finding::default()
        }],
        ..RunVerdict::default()
    };
    let wanted = |name: &str| name.parse::<Wanted>().expect("it is one");
    let all = ["linearizable", "no-lost-writes", "stale-read", "lost-write"].map(wanted);
    let expected = [
        "linearizable must hold, and is undecided",
        "no-lost-writes must hold, and was not checked",
        "lost-write must be found, and was not",
    ];
    assert_eq!(
        verdict.expecting(&all),
        (1, expected.map(String::from).to_vec())
    );
    assert_eq!(verdict.expecting(&all[..2]).0, 2);
    let error = "stale-raed".parse::<Wanted>().expect_err("it is misspelt");
    assert!(error.contains("stale-read"), "{error}");
}

#[test]
fn a_known_finding_does_not_decide_the_rest_of_its_claim() {
    let finding = Finding {
        id: "F1".into(),
        claim: "assertions".into(),
        anomaly: "failed-assertion".into(),
        ..Finding::default()
    };
    let terms = Terms {
        known: vec![crate::report::bugs::Bug::of(&finding, None, None).fingerprint],
        ..Terms::default()
    };
    for (why, code) in [(None, 0), (Some("a line is unreadable".to_owned()), 2)] {
        let claim = ClaimVerdict {
            why,
            findings: vec![finding.id.clone()],
            ..ClaimVerdict::new(&finding.claim, Verdict::Violated, Some(Expected::Held))
        };
        let run = RunVerdict {
            status: Status::Violated,
            claims: vec![claim],
            findings: vec![finding.clone()],
            ..RunVerdict::default()
        };
        assert_eq!(run.decide(&terms).code(), code);
    }
}
