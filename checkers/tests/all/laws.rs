//! Laws that every model's verdict obeys, and that need no judge: names do not matter, nor does
//! the scale of time; to know less, or to ask less, breaks nothing; what holds of a history holds
//! of its beginning; and two objects keep their promise exactly if each of them does.

use checkers::history::{History, Kind, Value};
use checkers::model::Known;
use checkers::{Budget, Checker, Linearizable, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::support::{Made, ask, check, history, int, of_model};

/// Whether it only looks.
fn looks(call: &Made) -> bool {
    match call.f {
        "read" | "get" | "contains" | "read-set" => true,
        "txn" => format!("{:?}", call.argument).contains("\"r\""),
        _ => false,
    }
}

fn of(known: Known, calls: &[Made]) -> Verdict {
    check(&Linearizable::of(known), calls).verdict
}

/// Other values in the same order, where values are no amounts.
fn renamed(known: Known, value: &Value) -> Value {
    match value {
        Value::Int(number) if known != Known::Counter => int(number * 3 + 11),
        Value::List(items) => Value::List(items.iter().map(|item| renamed(known, item)).collect()),
        other => other.clone(),
    }
}

fn obeys(known: Known, seeds: u64) -> [u64; 2] {
    let mut seen = [0; 2];
    for seed in 0..seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let calls = of_model(&mut rng, known, 24);
        let before = of(known, &calls);
        let at = format!("{known}, seed {seed}: {calls:#?}");
        seen[usize::from(before == Verdict::Violated)] += 1;

        let mut other = calls.clone();
        for call in &mut other {
            call.process += 1_200;
            call.key = Value::str("another key");
            call.argument = renamed(known, &call.argument);
            call.result = renamed(known, &call.result);
        }

        assert_eq!(before, of(known, &other), "names matter: {at}");

        let mut later = calls.clone();
        for call in &mut later {
            call.begins = call.begins * 3 + 7;
            call.ends = call.ends * 3 + 7;
        }
        assert_eq!(before, of(known, &later), "the scale of time matters: {at}");

        // Another object beside it, of other processes and, as ids are, with other values.
        let mut beside = of_model(&mut rng, known, 24);
        for call in &mut beside {
            call.process += 2_100;
            call.key = Value::str("y");
            call.result = renamed(known, &renamed(known, &call.result));
            call.argument = renamed(known, &renamed(known, &call.argument));
        }
        if known != Known::MultiRegister && known != Known::UniqueIds {
            let both = [calls.clone(), beside.clone()].concat();
            let each = [before, of(known, &beside)];
            assert_eq!(
                of(known, &both) == Verdict::Violated,
                each.contains(&Verdict::Violated),
                "two are not as each: {at} and {beside:#?}"
            );
        }

        if before == Verdict::Violated {
            continue;
        }
        let one = rng.random_range(0..calls.len());
        let mut wider = calls.clone();
        wider[one].begins -= rng.random_range(0..=wider[one].begins.min(4));
        wider[one].ends += rng.random_range(0..5);
        // A process of its own, unless its turns are what is judged.
        let locks = matches!(
            known,
            Known::Mutex | Known::ReentrantMutex | Known::Semaphore(_)
        );
        if !locks {
            wider[one].process = 5_000;
            let wider = of(known, &wider);
            assert_ne!(wider, Verdict::Violated, "stretching {one} broke it: {at}");
        }

        let mut unknown = calls.clone();
        if unknown[one].kind == Kind::Ok && !locks {
            unknown[one].kind = Kind::Info;
            unknown[one].process = 5_000;
            let unknown = of(known, &unknown);
            assert_ne!(
                unknown,
                Verdict::Violated,
                "not knowing {one} broke it: {at}"
            );
        }

        if looks(&calls[one]) {
            let mut fewer = calls.clone();
            fewer.remove(one);
            let fewer = of(known, &fewer);
            assert_ne!(fewer, Verdict::Violated, "not asking {one} broke it: {at}");
        }

        let mut more = calls.clone();
        let (f, argument) = ask(&mut rng, known, 900);
        let extra = Made::of(f, argument.clone(), argument).at(6_001, rng.random_range(0..30), 100);
        more.push(Made {
            kind: Kind::Info,
            ..extra
        });
        let more = of(known, &more);
        assert_ne!(more, Verdict::Violated, "one more, unknown, broke it: {at}");

        let until = rng.random_range(0..40);
        let mut begun = history(&calls).into_ops();
        begun.retain(|op| op.time < until);
        let begun = History::new(begun).expect("it is lawful");
        let begun = Linearizable::of(known)
            .check(&begun, &Budget::unlimited())
            .verdict;
        assert_ne!(begun, Verdict::Violated, "its beginning is broken: {at}");
    }
    seen
}

#[test]
fn every_model_obeys_the_laws() {
    std::thread::scope(|scope| {
        for known in Known::ALL {
            scope.spawn(move || obeys_the_laws(known));
        }
    });
}

fn obeys_the_laws(known: Known) {
    let known = match known {
        Known::Semaphore(_) => Known::Semaphore(2),
        known => known,
    };
    let [fine, violated] = obeys(known, 1_000);
    assert!(fine > 200, "{known}: {fine} and {violated}");
    assert!(violated > 20, "{known}: {fine} and {violated}");
}
