//! Consistent prefix against every order of the writes of tiny histories.

use checkers::history::notation::h;
use checkers::history::{History, Kind, Value};
use checkers::{Budget, Checker, Prefix, Report, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use crate::sessions::definitions::permuted;
use crate::support::{Made, history, in_turn, int, seeds};

/// The number of a value; zero is the initial one.
fn number(value: &Value) -> i64 {
    value.as_int().unwrap_or(0)
}

fn value(number: i64) -> Value {
    match number {
        0 => Value::Nil,
        number => int(number),
    }
}

/// Writes in a true order, and nodes that follow it, some of them wrongly.
fn make(rng: &mut ChaCha8Rng) -> Vec<Made> {
    let span = rng.random_range(4..20);
    let mut made: Vec<Made> = Vec::new();
    let mut effects = Vec::new();
    for written in 1..=rng.random_range(1..=4) {
        let begins = rng.random_range(0..span);
        let ends = begins + rng.random_range(0..=span / 4);
        effects.push((rng.random_range(begins..=ends), written));
        let kind = [Kind::Ok, Kind::Info][usize::from(rng.random_bool(0.15))];
        made.push(Made {
            kind,
            ..Made::of("write", int(written), int(written)).at(0, begins, ends)
        });
    }
    effects.sort_unstable();
    let wild = rng.random_bool(0.7);
    let lags = [rng.random_range(0..span / 2), rng.random_range(0..span)];
    for _ in 0..rng.random_range(2..=7) {
        let begins = rng.random_range(0..span + span / 2);
        let ends = begins + rng.random_range(0..=span / 6);
        let node = rng.random_range(0..2);
        // Now and then a node shows anything that was begun.
        let strange = wild && rng.random_bool(0.4);
        let skipped = if strange { rng.random_range(0..3) } else { 0 };
        let begun = |written: i64| {
            let mut writes = made.iter().filter(|call| call.f == "write");
            writes.any(|call| number(&call.argument) == written && call.begins <= ends)
        };
        let is_shown = |(at, written): &&(u64, i64)| match strange {
            true => begun(*written),
            false => at + lags[node] <= begins,
        };
        let seen = effects.iter().rev().filter(is_shown).nth(skipped);
        let shown = value(seen.map_or(0, |(_, written)| *written));
        let read = Made::of("read", Value::Nil, shown).at(0, begins, ends);
        made.push(read.on(["n1", "n2"][node]));
    }
    for (process, call) in (0..).zip(&mut made) {
        call.process = process;
    }
    made
}

/// Whether some order of all writes keeps real time and has every node's reads as growing
/// prefixes.
fn possible(made: &[Made]) -> bool {
    let writes: Vec<&Made> = made.iter().filter(|call| call.f == "write").collect();
    let reads: Vec<&Made> = {
        let mut reads: Vec<&Made> = made.iter().filter(|call| call.f != "write").collect();
        reads.sort_by_key(|read| read.begins);
        reads
    };
    let f = |write: &Made| {
        let seen = reads.iter().filter(|read| read.result == write.argument);
        let seen = seen.map(|read| read.ends).min().unwrap_or(u64::MAX);
        seen.min(if write.is_ok() { write.ends } else { u64::MAX })
    };
    let embeds = |order: &[&Made]| {
        let mut positions: Vec<usize> = Vec::new();
        for (at, read) in reads.iter().enumerate() {
            let before = (0..at)
                .filter(|&other| reads[other].node == read.node && reads[other].ends < read.begins);
            let least = before.map(|other| positions[other]).max().unwrap_or(0);
            let place = order.iter().position(|write| write.argument == read.result);
            let own = place.map_or(0, |place| place + 1);
            if least > own {
                return false;
            }
            positions.push(own);
        }
        true
    };
    let mut left: Vec<usize> = (0..writes.len()).collect();
    permuted(&mut left, 0, &mut |order: &[usize]| {
        let order: Vec<&Made> = order.iter().map(|&at| writes[at]).collect();
        let lawful = (0..order.len())
            .all(|late| (0..late).all(|early| f(order[late]) >= order[early].begins));
        lawful && embeds(&order)
    })
}

fn judge(history: &History) -> Report {
    Prefix.check(history, &Budget::unlimited())
}

#[test]
fn one_register_is_judged_as_by_every_order() {
    let (mut held, mut violated) = (0, 0);
    for seed in 0..seeds() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let made = make(&mut rng);
        let report = judge(&history(&made));
        let truth = possible(&made);
        let context = || format!("seed {seed}: {made:#?} {report:#?}");
        match report.verdict {
            Verdict::Held => {
                held += 1;
                assert!(truth, "a miss: {}", context());
            }
            Verdict::Violated => {
                violated += 1;
                assert!(!truth, "a false alarm: {}", context());
                assert!(report.anomalies[0].ops.len() > 2, "{}", context());
            }
            Verdict::Undecided => assert!(truth, "a miss: {}", context()),
        }
    }
    println!("{held} held, {violated} violated");
    assert!(held * 4 > seeds() && violated * 20 > seeds());
}

#[test]
fn a_node_that_goes_back_is_told_in_words() {
    let report = judge(&h(
        "0:w1 1:w2 0:ok 1:ok 2:r 2:ok=1%n1 2:r 2:ok=2%n1 3:r 3:ok=2%n2 3:r 3:ok=1%n2",
    ));
    assert_eq!(report.verdict, Verdict::Violated);
    assert_eq!(report.anomalies[0].name, "no-single-order");
    let because = report.anomalies[0].because.last().expect("a conclusion");
    assert_eq!(because, "n1 returned 1 before 2; n2 returned 2 before 1.");
    assert_eq!(report.anomalies[0].ops, [4, 5, 6, 7, 8, 9, 10, 11]);
}

/// Operations in order, each over before the next: function, key, result when ok, node.
fn recorded(entries: &[(&'static str, &str, Value, &'static str)]) -> History {
    in_turn(entries.iter().map(|(f, key, value, node)| {
        let argument = if *f == "append" {
            value.clone()
        } else {
            Value::Nil
        };
        Made {
            key: Value::str(key),
            ..Made::of(f, argument, value.clone()).on(node)
        }
    }))
}

fn list(items: &[i64]) -> Value {
    Value::List(items.iter().map(|item| Value::Int(*item)).collect())
}

#[test]
fn lists_and_logs_are_prefixes_of_one_another() {
    let of = |reads: &[(&[i64], &'static str)]| {
        let mut entries: Vec<(&'static str, &str, Value, &str)> = (1..=3)
            .map(|item| ("append", "l", Value::Int(item), "n1"))
            .collect();
        entries.extend(
            reads
                .iter()
                .map(|(items, node)| ("read", "l", list(items), *node)),
        );
        judge(&recorded(&entries))
    };
    let held = of(&[(&[1], "n1"), (&[1, 2, 3], "n2"), (&[1, 2], "n1")]);
    assert_eq!(held.verdict, Verdict::Held, "{held:#?}");
    let other = of(&[(&[1, 2], "n1"), (&[2, 1, 3], "n2")]);
    assert_eq!(other.anomalies[0].name, "incompatible-order");
    let shrunk = of(&[(&[1, 2], "n1"), (&[1], "n1")]);
    assert_eq!(shrunk.anomalies[0].name, "prefix-regression");
    let logs = |logs: &[(&'static str, &[i64])]| {
        let entries: Vec<_> = (logs.iter())
            .map(|(node, items)| ("node-log", *node, list(items), *node))
            .collect();
        judge(&recorded(&entries))
    };
    assert_eq!(
        logs(&[("n1", &[1, 2, 3]), ("n2", &[1, 2])]).verdict,
        Verdict::Held
    );
    let differ = logs(&[("n1", &[1, 2, 3]), ("n2", &[1, 3])]);
    assert_eq!(differ.anomalies[0].name, "log-divergence");
    let because = &differ.anomalies[0].because[2];
    assert!(
        because.contains("At position 2, one log has 2 and the other 3"),
        "{because}"
    );
    assert_eq!(logs(&[("n1", &[1])]).verdict, Verdict::Undecided);
}

/// Logs that lack their beginnings: they are found to differ if and only if two of them have
/// something else at one position, and are compared if two have one at all.
#[test]
fn logs_that_begin_later_agree_with_brute_force() {
    let mut counts = [0; 3];
    for seed in 0..seeds() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let logs: Vec<(i64, Vec<i64>)> = (0..rng.random_range(1..=4))
            .map(|_| {
                let first = rng.random_range(1..=6);
                let end = first + rng.random_range(0..=4);
                let item = |position| match rng.random_bool(0.03) {
                    true => 99,
                    false => position,
                };
                (first, (first..end).map(item).collect())
            })
            .collect();
        let reads = logs
            .iter()
            .zip(["n0", "n1", "n2", "n3"])
            .map(|((first, items), node)| {
                let from = if *first == 1 { Value::Nil } else { int(*first) };
                Made {
                    key: Value::str(node),
                    ..Made::of("node-log", from, list(items)).on(node)
                }
            });
        let at = |(first, items): &(i64, Vec<i64>), position: i64| {
            let place = usize::try_from(position - first).ok()?;
            items.get(place).copied()
        };
        let (mut common, mut differ) = (false, false);
        for (place, one) in logs.iter().enumerate() {
            for other in &logs[..place] {
                for position in 1..=10 {
                    if let (Some(one), Some(other)) = (at(one, position), at(other, position)) {
                        common = true;
                        differ |= one != other;
                    }
                }
            }
        }
        let (expected, which) = match (common, differ) {
            (_, true) => (Verdict::Violated, 0),
            (true, false) => (Verdict::Held, 1),
            (false, false) => (Verdict::Undecided, 2),
        };
        let report = judge(&in_turn(reads));
        assert_eq!(
            report.verdict, expected,
            "seed {seed}: {logs:?} {report:#?}"
        );
        counts[which] += 1;
    }
    assert!(
        counts.iter().all(|count| *count > seeds() / 20),
        "{counts:?}"
    );
}

#[test]
fn what_is_missing_is_said() {
    let why = |text: &str| {
        let report = judge(&h(text));
        assert_eq!(report.verdict, Verdict::Undecided, "{report:#?}");
        report.why.expect("it says why")
    };
    assert!(why("0:w1 0:ok 0:r 0:ok=1 0:r 0:ok=1").contains("needs the names of the nodes"));
    assert!(why("0:w1 0:ok 0:r 0:ok=1%n1").contains("needs two reads of one node"));
    let twice = "0:w1 0:ok 0:r 0:ok=1%n1 0:r 0:ok=1%n1 0:w7@y 0:ok 0:w7@y 0:ok";
    assert!(why(twice).contains("twice"));
}

#[test]
fn names_change_nothing_and_longer_calls_and_fewer_reads_break_nothing() {
    let mut held = 0;
    for seed in 0..seeds() / 5 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let history = history(&make(&mut rng));
        held += u64::from(crate::support::laws::obeys(
            &Prefix,
            &history,
            &mut rng,
            |op| op.f == *"read",
        ));
        let renamed = crate::support::laws::other_values(&history);
        assert_eq!(judge(&renamed).verdict, judge(&history).verdict, "{seed}");
    }
    assert!(held > seeds() / 50, "only {held}");
}
