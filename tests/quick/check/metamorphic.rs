//! Writing a history in another way never turns its verdict around, and seldom loses it. Where names say
//! nothing, flags bring it back.

use std::collections::VecDeque;

use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::Place;
use crate::support::program::ended;

const SEEDS: u64 = 8;
const WORDS: [&str; 3] = ["alpha", "beta", "gamma"];
const KINDS: [Kind; 5] = [
    Kind::Register,
    Kind::Set,
    Kind::Counter,
    Kind::Queue,
    Kind::Lock,
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Register,
    Set,
    Counter,
    Queue,
    Lock,
}

#[derive(Clone, PartialEq)]
enum Data {
    Nil,
    False,
    One(i64),
    List(Vec<i64>),
    Set(Vec<i64>),
}

#[derive(Clone)]
struct Call {
    client: usize,
    f: &'static str,
    key: usize,
    argument: Data,
    result: Data,
    is_ok: bool,
    /// In milliseconds.
    start: u64,
    end: u64,
}

#[derive(Default)]
struct State {
    value: i64,
    before: i64,
    elements: VecDeque<i64>,
    holder: Option<usize>,
}

/// Four clients on atomic objects. With `bug`, one late result is wrong.
fn history(kind: Kind, keys: usize, bug: bool, rng: &mut ChaCha8Rng) -> Vec<Call> {
    let mut states: Vec<State> = (0..keys).map(|_| State::default()).collect();
    let mut calls = Vec::new();
    for step in 1..=60_u32 {
        let (client, key, new) = (
            step as usize % 4,
            rng.random_range(0..keys),
            i64::from(step),
        );
        let (state, reads) = (&mut states[key], rng.random_bool(0.45));
        let held = if state.value == 0 {
            Data::Nil
        } else {
            Data::One(state.value)
        };
        let (f, argument, result, is_ok) = match kind {
            Kind::Register if reads => ("read", Data::Nil, held, true),
            Kind::Register if state.value == 0 || rng.random_bool(0.5) => {
                (state.before, state.value) = (state.value, new);
                ("write", Data::One(new), Data::One(new), true)
            }
            Kind::Register => {
                let old = [state.value, state.before.max(1)][rng.random_range(0..2)];
                let (pair, is_ok) = (Data::List(vec![old, new]), old == state.value);
                if is_ok {
                    (state.before, state.value) = (old, new);
                }
                ("cas", pair.clone(), pair, is_ok)
            }
            Kind::Set if reads => (
                "read",
                Data::Nil,
                Data::Set(state.elements.iter().copied().collect()),
                true,
            ),
            Kind::Counter if reads => ("read", Data::Nil, Data::One(state.value), true),
            Kind::Queue if reads => (
                "dequeue",
                Data::Nil,
                state.elements.pop_front().map_or(Data::Nil, Data::One),
                true,
            ),
            Kind::Set | Kind::Queue => {
                // Elements come in no order, so that a set is no list.
                let element = new * 37 % 101;
                state.elements.push_back(element);
                let f = if kind == Kind::Set { "add" } else { "enqueue" };
                (f, Data::One(element), Data::One(element), true)
            }
            Kind::Counter => {
                let by = rng.random_range(1..6);
                state.value += by;
                ("add", Data::One(by), Data::One(by), true)
            }
            Kind::Lock if state.holder == Some(client) => {
                state.holder = None;
                ("release", Data::Nil, Data::Nil, true)
            }
            Kind::Lock => (
                "acquire",
                Data::Nil,
                Data::Nil,
                *state.holder.get_or_insert(client) == client,
            ),
        };
        let at = 10 * u64::from(step) + 20;
        let (start, end) = (at - rng.random_range(1..15), at + rng.random_range(1..15));
        calls.push(Call {
            client,
            f,
            key,
            argument,
            result,
            is_ok,
            start,
            end,
        });
    }
    for (key, state) in states.iter().enumerate() {
        let mut left: Vec<i64> = state.elements.iter().copied().collect();
        let wrong = i64::from(bug && key == 0);
        left.truncate(left.len().saturating_sub(usize::from(wrong == 1)));
        let ends = match kind {
            Kind::Register => vec![(
                "read",
                Data::One([state.value, state.before][usize::from(wrong == 1)]),
            )],
            Kind::Counter => vec![("read", Data::One(state.value - 1_000 * wrong))],
            Kind::Set => vec![("read", Data::Set(left))],
            Kind::Queue => vec![("drain", Data::List(left))],
            Kind::Lock => vec![("acquire", Data::Nil); 2 * usize::from(wrong == 1)],
        };
        for (f, result) in ends {
            let (client, start) = (calls.len(), 100 * calls.len() as u64);
            calls.push(Call {
                client,
                f,
                key,
                argument: Data::Nil,
                result,
                is_ok: true,
                start,
                end: start + 5,
            });
        }
    }
    calls
}

/// How a history is written.
#[derive(Clone, Copy, Default)]
struct Style {
    /// Where the key stands: in a field of this name, or in the value.
    key: &'static str,
    is_inside: bool,
    /// As a table with these columns: client, function, key, value, start, end and type.
    columns: Option<[&'static str; 7]>,
    /// A millisecond in the unit of the file, as a power of ten, and the first time in seconds.
    scale: i32,
    origin: u64,
    /// The functions that are called alpha, beta and gamma.
    renamed: [Option<&'static str>; 3],
}

const EDN: Style = Style {
    key: "key",
    is_inside: false,
    columns: None,
    scale: 6,
    origin: 0,
    renamed: [None; 3],
};
const CSV: Style = Style {
    columns: Some(["client", "f", "key", "value", "start", "end", "type"]),
    scale: -3,
    ..EDN
};

fn written(calls: &[Call], style: Style) -> String {
    let data = |data: &Data| match (data, style.columns) {
        (Data::Nil, None) => "nil".to_owned(),
        (Data::Nil, Some(_)) => String::new(),
        (Data::False, _) => "false".to_owned(),
        (Data::One(number), _) => number.to_string(),
        (Data::Set(all), None) => format!("#{{{}}}", format!("{all:?}").trim_matches(['[', ']'])),
        (Data::List(all), None) => format!("{all:?}"),
        (Data::List(all) | Data::Set(all), Some(_)) => format!("\"{all:?}\""),
    };
    let time = |ms: u64| match (ms + 1_000 * style.origin, u32::try_from(style.scale)) {
        (ms, Ok(power)) => (ms * 10_u64.pow(power)).to_string(),
        (ms, Err(_)) => format!("{}.{:03}", ms / 1_000, ms % 1_000),
    };
    let outcome = |call: &Call| if call.is_ok { "ok" } else { "fail" };
    if let Some(columns) = style.columns {
        let rows = calls.iter().map(|call| {
            let Call {
                client,
                f,
                key,
                start,
                end,
                ..
            } = call;
            let (value, start, end) = (data(&call.result), time(*start), time(*end));
            format!(
                "c{client},{f},k{key},{value},{start},{end},{}\n",
                outcome(call)
            )
        });
        return format!("{}\n{}", columns.join(","), rows.collect::<String>());
    }
    let events = calls.iter().flat_map(|call| {
        [
            (call.start, "invoke", &call.argument),
            (call.end, outcome(call), &call.result),
        ]
        .map(|(at, kind, value)| {
            let (name, key, value) = (style.key, call.key, data(value));
            let about = match (style.is_inside, name) {
                (true, "") => format!(":value [{key} {value}]"),
                (true, _) => format!(":value {{:{name} {key}, :data {value}}}"),
                (false, _) => format!(":{name} {key}, :value {value}"),
            };
            let (client, f, time) = (call.client, call.f, time(at));
            (
                at,
                format!("{{:process {client}, :type :{kind}, :f :{f}, {about}, :time {time}}}\n"),
            )
        })
    });
    let mut events: Vec<(u64, String)> = events.collect();
    events.sort_by_key(|(at, _)| *at);
    events.into_iter().map(|(_, line)| line).collect()
}

fn code(place: &Place, text: &str, flags: &str) -> i32 {
    place.file("h", text);
    ended(&mut place.command(&format!("check h {flags}"))).0
}

/// Compares each history with what `change` makes of it: a file, and more flags.
fn keeps_verdicts(
    name: &str,
    kinds: &[Kind],
    keys: usize,
    claim: &str,
    change: impl Fn(&mut Vec<Call>, &mut ChaCha8Rng) -> Style,
) {
    let place = Place::new(&format!("metamorphic-{name}"));
    let (mut all, mut same, mut violated, mut lost) = (0, 0, 0, Vec::new());
    for (kind, seed) in kinds
        .iter()
        .flat_map(|kind| (0..SEEDS).map(move |seed| (*kind, seed)))
    {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut calls = history(kind, keys, seed % 2 == 1, rng);
        let flags = if kind == Kind::Lock {
            "--model mutex"
        } else {
            claim
        };
        let before = code(&place, &written(&calls, EDN), flags);
        assert!(
            before == 0 || before == 1 && seed % 2 == 1 || before == 2 && !claim.is_empty(),
            "{kind:?}, seed {seed}: {before}"
        );
        let style = change(&mut calls, rng);
        let text = written(&calls, style);
        let after = code(&place, &text, flags);
        assert!(
            [before, 2, 3].contains(&after),
            "{kind:?}, seed {seed}: {before} became {after}\n{text}"
        );
        let renamed = WORDS
            .iter()
            .zip(style.renamed)
            .filter_map(|(word, f)| Some(format!(" --as {word}={}", f?)));
        let key = style.columns.map_or(style.key, |columns| columns[2]);
        let told = String::from_iter(
            renamed.chain((key != "key" && !style.is_inside).then(|| format!(" --key {key}"))),
        );
        let after = if after == 2 && !told.is_empty() {
            code(&place, &text, &format!("{flags}{told}"))
        } else {
            after
        };
        assert!([before, 2, 3].contains(&after), "{told}\n{text}");
        (all, same, violated) = (
            all + 1,
            same + usize::from(before == after),
            violated + usize::from(before == 1),
        );
        lost.extend((before != after).then_some((kind, seed, after)));
    }
    assert!(
        violated > 0 && 10 * same >= 9 * all,
        "{same} of {all}; lost: {lost:?}"
    );
}

#[test]
fn functions_may_have_neutral_names() {
    for (name, style) in [("functions", EDN), ("functions-in-rows", CSV)] {
        keeps_verdicts(name, &KINDS, 1, "", |calls, rng| {
            let mut renamed = [None; 3];
            let known = std::collections::BTreeSet::from_iter(calls.iter().map(|call| call.f));
            renamed
                .iter_mut()
                .zip(known)
                .for_each(|(place, f)| *place = Some(f));
            renamed.shuffle(rng);
            for call in calls {
                call.f = WORDS[renamed.iter().position(|f| *f == Some(call.f)).unwrap()];
            }
            Style { renamed, ..style }
        });
    }
}

#[test]
fn fields_may_have_neutral_names() {
    keeps_verdicts("key-field", &KINDS[..3], 3, "", |_, _| Style {
        key: "alpha",
        ..EDN
    });
    keeps_verdicts("columns", &KINDS[..3], 3, "", |_, rng| {
        let mut columns = CSV.columns.unwrap();
        for (column, word) in columns
            .iter_mut()
            .zip(["aa", "bb", "cc", "dd", "ee", "gg", "hh"])
        {
            *column = if rng.random_bool(0.6) { word } else { column };
        }
        Style {
            columns: Some(columns),
            ..CSV
        }
    });
}

#[test]
fn the_key_may_move_into_the_value() {
    keeps_verdicts("key-inside", &KINDS, 3, "", |_, rng| {
        let key = ["", "key", "alpha"][rng.random_range(0..3)];
        Style {
            key,
            is_inside: true,
            ..EDN
        }
    });
}

#[test]
fn a_set_may_be_printed_in_any_order() {
    keeps_verdicts("sets", &[Kind::Register, Kind::Set], 2, "", |calls, rng| {
        for call in calls.iter_mut() {
            for data in [&mut call.argument, &mut call.result] {
                if let Data::Set(all) = data {
                    all.shuffle(rng);
                }
            }
        }
        // A register holds sets.
        let is_register = calls.iter().any(|call| call.f == "write");
        for call in calls.iter_mut().filter(|_| is_register) {
            if let Data::List(pair) = &call.argument {
                (call.f, call.argument, call.result) =
                    ("write", Data::One(pair[1]), Data::One(pair[1]));
            }
            for data in [&mut call.argument, &mut call.result] {
                if let Data::One(number) = *data {
                    let mut all = vec![number, number + 100, number + 200];
                    all.shuffle(rng);
                    *data = Data::Set(all);
                }
            }
        }
        EDN
    });
}

#[test]
fn time_may_have_any_unit_and_origin() {
    let clock = |rng: &mut ChaCha8Rng, scales: &[i32], origins: &[u64]| Style {
        scale: scales[rng.random_range(0..scales.len())],
        origin: origins[rng.random_range(0..origins.len())],
        ..CSV
    };
    const EPOCH: u64 = 1_770_000_000;
    let scales = [-3, 0, 3, 6];
    keeps_verdicts("order", &KINDS, 2, "", |_, rng| {
        clock(rng, &scales, &[0, 86_400, EPOCH])
    });
    // With a bound, only seconds and dates leave no doubt about the unit.
    let bounded = "--claim stale-reads<=100ms";
    keeps_verdicts("dates", &[Kind::Register], 1, bounded, |_, rng| {
        clock(rng, &scales, &[EPOCH])
    });
    keeps_verdicts("seconds", &[Kind::Register], 1, bounded, |_, rng| {
        clock(rng, &[-3], &[0, 86_400])
    });
}

#[test]
fn a_bound_is_never_judged_in_a_guessed_unit() {
    let place = Place::new("metamorphic-units");
    let calls = history(Kind::Register, 1, true, &mut ChaCha8Rng::seed_from_u64(1));
    for (scale, unit) in [(0, "ms"), (3, "us"), (6, "ns")] {
        let text = written(&calls, Style { scale, ..CSV });
        for bound in ["100ms", "100s"].map(|bound| format!("--claim stale-reads<={bound}")) {
            let truth = code(&place, &written(&calls, EDN), &bound);
            assert!(
                [truth, 2].contains(&code(&place, &text, &bound)),
                "{unit} {bound}"
            );
            assert_eq!(
                code(&place, &text, &format!("{bound} --time-unit {unit}")),
                truth
            );
        }
    }
}

#[test]
fn results_may_come_in_batches() {
    keeps_verdicts(
        "batches",
        &[Kind::Queue, Kind::Register],
        1,
        "",
        |calls, _| {
            let mut waiting = Vec::new();
            let is_taker = |call: &Call| matches!(call.f, "dequeue" | "drain");
            for (place, call) in calls.iter_mut().enumerate() {
                match (call.f, call.result.clone()) {
                    ("read", Data::One(row)) => call.result = Data::List(vec![row]),
                    ("read", _) => call.result = Data::List(Vec::new()),
                    (_, result) if is_taker(call) => {
                        match result {
                            Data::One(element) => waiting.push(element),
                            Data::List(all) => waiting.extend(all),
                            _ => {}
                        }
                        let count = if place % 2 == 0 || call.f == "drain" {
                            waiting.len()
                        } else {
                            0
                        };
                        call.result = Data::List(waiting.drain(..count).collect());
                    }
                    _ => {}
                }
            }
            EDN
        },
    );
}

#[test]
fn a_refusal_may_be_written_as_ok_false() {
    keeps_verdicts(
        "refusals",
        &[Kind::Register, Kind::Lock],
        2,
        "",
        |calls, _| {
            for call in calls.iter_mut().filter(|call| !call.is_ok) {
                (call.is_ok, call.result) = (true, Data::False);
            }
            EDN
        },
    );
}
