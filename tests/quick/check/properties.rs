//! What holds for any history, on seeded random ones.

use checkers::calls::Calls;
use checkers::calls::reading::{Given, Reading};
use checkers::history::{Format, Hints, History, jepsen::Options};
use checkers::{Budget, Checker, Isolation, Level, Linearizable, Verdict, lattice};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use schism::judge::verify::{Verified, verify};

use super::{HEADER, Place};
use crate::support::program::ended;

fn history(format: Format, text: &str) -> History {
    format
        .read(text.as_bytes(), Options::default())
        .unwrap()
        .history()
        .unwrap()
        .0
}

fn pair(process: usize, f: &str, value: &str) -> String {
    ["invoke", "ok"]
        .map(|kind| format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n"))
        .concat()
}

/// Serial transactions on a register and a list. Values may repeat or be nil, and reads may be `stale`.
fn transactions(rng: &mut ChaCha8Rng, count: usize, stale: f64) -> Vec<String> {
    let (mut versions, mut list, mut next) = (vec!["nil".to_owned()], Vec::new(), 0);
    let values = [3, 1_000][rng.random_range(0..2)];
    (0..count)
        .map(|number| {
            let steps: Vec<String> = (0..rng.random_range(1..4))
                .map(|_| {
                    next += 1;
                    let back = usize::from(rng.random_bool(stale));
                    match rng.random_range(0..4) {
                        0 => format!(
                            "[:r 1 {}]",
                            versions[versions.len().saturating_sub(1 + back)]
                        ),
                        1 => format!("[:r 2 {:?}]", &list[..list.len().saturating_sub(back)])
                            .replace(',', ""),
                        2 => {
                            list.push(next);
                            format!("[:append 2 {next}]")
                        }
                        _ => {
                            versions.push(if next % values == 0 {
                                "nil".to_owned()
                            } else {
                                (next % values).to_string()
                            });
                            format!("[:w 1 {}]", versions.last().unwrap())
                        }
                    }
                })
                .collect();
            pair(number % 3, "txn", &format!("[{}]", steps.join(" ")))
        })
        .collect()
}

fn code(place: &Place, text: &str) -> i32 {
    place.file("h", text);
    ended(&mut place.command("check h")).0
}

#[test]
fn a_syntax_error_never_makes_a_pass() {
    let (place, rng) = (Place::new("syntax"), &mut ChaCha8Rng::seed_from_u64(1));
    let good = pair(0, "write", "1")
        + &pair(1, "read", "1")
        + &pair(0, "write", "2")
        + &pair(1, "read", "1");
    assert_eq!(code(&place, &good), 1);
    for _ in 0..200 {
        let (mut text, at) = (good.clone(), rng.random_range(0..good.rfind('{').unwrap()));
        match b"{}[]()\"".get(rng.random_range(0..10)) {
            Some(mark) => text.insert(at, char::from(*mark)),
            None => text.replace_range(at..at + good[at..].find('\n').unwrap(), " {"),
        }
        assert!([1, 2, 3].contains(&code(&place, &text)), "{text}");
    }
}

#[test]
fn an_unknown_operation_never_makes_a_violation() {
    let (place, rng) = (Place::new("unknown"), &mut ChaCha8Rng::seed_from_u64(2));
    for round in 0..100 {
        let mut all = transactions(rng, 6, 0.0);
        let (from, to) = [(":txn", ":batch"), ("[[", "[[:swap 1] [")][round % 2];
        let one = &mut all[rng.random_range(0..6)];
        *one = one.replace(from, to);
        // Steps show a transaction under any name.
        let codes = [&[0, 2][..], &[2]][round % 2];
        assert!(
            codes.contains(&code(&place, &all.concat())),
            "{}",
            all.concat()
        );
    }
}

#[test]
fn verdicts_keep_the_lattice_and_forged_cycles_prove_nothing() {
    let (rng, mut proven) = (&mut ChaCha8Rng::seed_from_u64(3), 0);
    for round in 0..1_000 {
        let is_serial = round % 2 == 0;
        let text = transactions(rng, 4, if is_serial { 0.0 } else { 0.5 }).concat();
        let history = history(Format::JepsenEdn, &text);
        let reports = Isolation::default()
            .check(&history, &Budget::unlimited())
            .parts;
        let is = |name: &str, verdict| {
            reports
                .iter()
                .any(|report| report.checker == name && report.verdict == verdict)
        };
        for level in lattice::LEVELS
            .iter()
            .filter(|level| is(level.name, Verdict::Held))
        {
            assert!(
                !level
                    .weaker()
                    .iter()
                    .any(|weaker| is(weaker.name, Verdict::Violated)),
                "{}\n{text}",
                level.name
            );
        }
        for _ in 0..100 {
            let level = Level::ALL[rng.random_range(0..Level::ALL.len())].name();
            let nodes: Vec<u32> = (0..rng.random_range(2..4))
                .map(|_| 2 * rng.random_range(0..4))
                .collect();
            let edges: Vec<_> = nodes
                .iter()
                .zip(nodes.iter().cycle().skip(1))
                .map(|(from, to)| {
                    let kind = ["ww", "wr", "rw", "so", "rt"][rng.random_range(0..5)];
                    serde_json::json!({"from": from, "to": to, "kind": kind})
                })
                .collect();
            let line = serde_json::json!({"model": level, "circle": edges});
            let forged = format!(
                "{{\"certificate\":\"schism.certificate/1\",\"verdict\":\"violated\"}}\n{line}"
            );
            if let Verified::Circle { .. } = verify(&history, &forged) {
                assert!(!is_serial && !is(level, Verdict::Held), "{text}{forged}");
                proven += 1;
            }
        }
    }
    assert!(proven > 10, "{proven}");
}

#[test]
fn reading_on_all_cores_gives_the_same_history() {
    let rng = &mut ChaCha8Rng::seed_from_u64(4);
    let keyed = (0..8_000)
        .map(|n| pair(n % 3, "cas", &format!("[\"é{}\" [-{n} :w]]", n % 7)))
        .collect();
    for pairs in [
        (0..1_000)
            .flat_map(|_| transactions(rng, 8, 0.1))
            .collect::<Vec<_>>(),
        keyed,
    ] {
        let odd = [
            (", :f", ",\n :f"),
            ("}", ", :error :slow}"),
            ("\n", "\r\n"),
            ("{", "#_\n{"),
            ("\n", " "),
        ];
        let text: String = pairs
            .into_iter()
            .map(|pair| match odd.get(rng.random_range(0..50)) {
                Some((from, to)) => pair.replace(from, to),
                None => pair,
            })
            .collect();
        let calls = Format::JepsenEdn
            .calls(&mut text.as_bytes(), Options::default())
            .unwrap();
        assert!(calls.whole().ops() == Calls::of(&history(Format::JepsenEdn, &text)).whole().ops());
        let error = Format::JepsenEdn
            .calls(&mut format!("{text}]").as_bytes(), Options::default())
            .unwrap_err();
        assert!(
            error
                .to_string()
                .starts_with(&format!("line {}:", text.matches('\n').count() + 1)),
            "{error}"
        );
    }
}

#[test]
fn damaged_tables_and_bincode_never_panic() {
    let rng = &mut ChaCha8Rng::seed_from_u64(5);
    let words = |words: &[u64]| {
        words
            .iter()
            .flat_map(|word| word.to_le_bytes())
            .collect::<Vec<u8>>()
    };
    let bincode = [
        words(&[0, 1, 1, 1, 1, 0, 0, 0, 1, 1, 1]),
        vec![1],
        words(&[4, 5]),
        vec![1, 1],
    ]
    .concat();
    for good in [
        &bincode[..],
        include_bytes!("cases/calls.csv"),
        include_bytes!("cases/calls-with-dates.jsonl"),
        include_bytes!("cases/calls-in-an-array.json"),
        b"w(1,2,0,5)\nr(1,2,1,6)\n",
    ] {
        let (format, mut read) = (Format::detect(good).unwrap(), 0);
        for _ in 0..20_000 {
            let mut bytes = good.to_vec();
            for _ in 0..rng.random_range(1..4) {
                let marks = b"\"\r\n,;.e-9[{\0\xff";
                bytes[rng.random_range(0..good.len())] = marks[rng.random_range(0..marks.len())];
            }
            read += usize::from(format.calls(&mut &bytes[..], Options::default()).is_ok());
        }
        assert!((1..20_000).contains(&read), "{format}: {read}");
    }
}

/// Client, whether it writes, value, start and end.
type Timed = (usize, bool, u32, u32, u32);

fn has_order(left: &[Timed], state: u32) -> bool {
    left.is_empty()
        || left
            .iter()
            .enumerate()
            .any(|(at, &(client, writes, value, start, _))| {
                let is_next = left.iter().all(|other| other.4 >= start)
                    && left[..at].iter().all(|other| other.0 != client);
                is_next
                    && (writes || value == state)
                    && has_order(&[&left[..at], &left[at + 1..]].concat(), value)
            })
}

#[test]
fn a_coarse_clock_is_checked_as_all_orders_say() {
    let rng = &mut ChaCha8Rng::seed_from_u64(6);
    for _ in 0..3_000 {
        let mut clocks = [0; 3];
        let all: Vec<Timed> = (0..7)
            .map(|_| {
                let client = rng.random_range(0..3);
                let start = clocks[client];
                clocks[client] += rng.random_range(0..2);
                (
                    client,
                    rng.random_bool(0.6),
                    rng.random_range(1..4),
                    start,
                    clocks[client],
                )
            })
            .collect();
        let rows = all.iter().map(|(client, writes, value, start, end)| {
            format!(
                "{client},{},x,{value},{start},{end},ok\n",
                if *writes { "write" } else { "read" }
            )
        });
        let text = HEADER.to_owned() + &rows.collect::<String>();
        let report = Linearizable::default()
            .in_process_order()
            .check(&history(Format::CallLines, &text), &Budget::unlimited());
        assert_eq!(
            report.verdict != Verdict::Violated,
            has_order(&all, 0),
            "{text}"
        );
    }
}

#[test]
fn repairs_while_reading_are_those_of_the_whole_history() {
    let (rng, mut repaired) = (&mut ChaCha8Rng::seed_from_u64(7), 0);
    for _ in 0..20_000 {
        let (mut text, mut open) = (String::new(), [None; 3]);
        for at in 0..rng.random_range(1..12) {
            let process = rng.random_range(0..3);
            let was_open = open[process].is_some();
            let (kind, f) = match open[process].take() {
                Some(f) => (["ok", "ok", "fail", "info"][rng.random_range(0..4)], f),
                None if rng.random_bool(0.1) => ("ok", "read"),
                None => (
                    "invoke",
                    *open[process].insert(["read", "write"][rng.random_range(0..2)]),
                ),
            };
            let time = 100 + 10 * at
                - if rng.random_bool(0.15) {
                    rng.random_range(0..60)
                } else {
                    0
                };
            let value = if rng.random_bool(0.02) { "\"1\"" } else { "1" };
            let value = if was_open || kind == "invoke" {
                value
            } else {
                "nil"
            };
            text += &format!(
                "{{:process {process}, :type :{kind}, :f :{f}, :value {value}, :time {time}}}\n"
            );
        }
        text += if rng.random_bool(0.1) {
            "{:process 1, :ty"
        } else {
            ""
        };
        let (format, hints) = (Format::JepsenEdn, Hints::default());
        let (calls, warnings, _) = format.calls_with(&mut text.as_bytes(), &hints).unwrap();
        if calls.irregular().is_none() {
            let (read, _) = format.read_with(text.as_bytes(), &hints).unwrap();
            let (history, expected) = read.history().expect(&text);
            assert_eq!(
                (calls.whole().ops(), &warnings),
                (history.ops(), &expected),
                "{text}"
            );
            repaired += usize::from(!warnings.is_empty());
        }
    }
    assert!(repaired > 5_000, "{repaired}");
}

#[test]
fn damaged_histories_are_read_without_a_panic() {
    let (rng, mut read) = (&mut ChaCha8Rng::seed_from_u64(8), 0);
    let cases = std::fs::read_dir(format!("{}/tests/quick/check/cases", super::ROOT)).unwrap();
    let mut cases: Vec<Vec<u8>> = cases
        .map(|file| file.unwrap().path())
        .filter(|path| path.is_file())
        .map(|path| std::fs::read(path).unwrap())
        .collect();
    cases.retain(|case| case.len() < 2_000 && Format::detect(case).is_ok());
    cases.sort();
    let words = [
        "nil",
        "false",
        "[1 2]",
        "[1,2]",
        "#{[1] 2}",
        "{:a 1}",
        "[]",
        "[[:r 1]]",
        "1.5",
        "-1",
        ":info",
        ":fail",
        "cas",
        "txn",
        "frob",
        "transfer",
        "dequeue",
        "final-read",
        "1e40",
        "inf",
        "\"",
        "[",
        "\n",
    ];
    for _ in 0..6_000 {
        let mut text =
            String::from_utf8_lossy(&cases[rng.random_range(0..cases.len())]).into_owned();
        for _ in 0..rng.random_range(1..4) {
            let old = text
                .split(|c: char| !c.is_alphanumeric())
                .filter(|word| !word.is_empty());
            let old: Vec<&str> = old.collect();
            let (old, new) = (
                old[rng.random_range(0..old.len())],
                words[rng.random_range(0..words.len())],
            );
            text = text.replacen(old, new, [1, 2, 99][rng.random_range(0..3)]);
        }
        let format = Format::detect(text.as_bytes()).ok();
        let calls = format.and_then(|format| {
            format
                .calls_with(&mut text.as_bytes(), &Hints::default())
                .ok()
        });
        if let Some((calls, ..)) = calls.filter(|(calls, ..)| calls.irregular().is_none()) {
            let whole = || {
                Reading::all(calls, &Given::default())
                    .iter()
                    .map(|one| one.calls.whole())
                    .collect::<Vec<_>>()
            };
            assert!(
                std::panic::catch_unwind(whole).is_ok_and(|all| !all.is_empty()),
                "{text}"
            );
            read += 1;
        }
    }
    assert!(read > 600, "{read}");
}
