//! The limits of `docs/performance.md`, with 3 GB of address space.

use std::process::Command;

use super::{HEADER, Place, has, output};

fn capped(place: &Place, code: i32, arguments: &str) -> String {
    let mut shell = place.shell(&format!("ulimit -v 3000000; exec \"$0\" {arguments}"));
    output(code, shell.env("MALLOC_ARENA_MAX", "2"))
}

#[test]
fn huge_trials_are_streamed_or_refused() {
    let place = Place::new("limit-trials");
    place.file("t.toml", "name = 't'\nsystem = 'raft'\nload.time = '1s'\n");
    capped(
        &place,
        0,
        "sim t.toml --seeds 1..1000000 --into c --part 1/1000000",
    );
    capped(
        &place,
        64,
        "run t.toml --plan --seeds 1..18446744073709551615",
    );
    capped(&place, 64, "run t.toml --plan --seeds 1..1000000");
    capped(&place, 64, "matrix --seeds 1..1000000");
    capped(&place, 64, "selftest --seeds 1..1000000");
    place.file("t.toml", "name = 't'\nload.timeout = '1000years'\n");
    has(&capped(&place, 64, "sim t.toml"), &["at most 1h"]);
    has(&capped(&place, 64, "run t.toml"), &["at most 1h"]);
    has(&capped(&place, 64, "plan t.toml"), &["at most 1h"]);
}

#[test]
fn checkers_end_at_their_memory() {
    let place = Place::new("limit-memory");
    let rows = (0..30_000).map(|n| {
        let (client, key, time) = (n % 15_000, n % 20, 4 * n);
        format!(
            "{client},write,{key},{n},{time},{time}.5,ok\n{},read,{key},{n},{}.1,{1}.5,ok\n",
            (7 * n + 1) % 15_000,
            time + 1
        )
    });
    place.file("h", &(HEADER.to_owned() + &rows.collect::<String>()));
    for claim in [
        "causal",
        "causal-convergence",
        "causal-memory",
        "sequential",
        "writes-follow-reads",
    ] {
        has(
            &capped(&place, 2, &format!("check h --claim {claim} --memory 20M")),
            &["budget"],
        );
    }
    place.file(
        "h",
        &(1..50_000)
            .map(|n| format!("r(1,{},0,{n})\nw(1,{n},0,{n})\n", n - 1))
            .collect::<String>(),
    );
    has(
        &capped(&place, 2, "check h --claim serializable --memory 1M"),
        &["budget"],
    );
    capped(&place, 0, "check h --claim serializable");
    capped(
        &place,
        3,
        "check h --claim serializable --format json >/dev/full",
    );
}

#[test]
fn an_event_has_a_limit() {
    let place = Place::new("limit-event");
    let text = format!(
        "{{:process 0, :type :invoke, :f :write, :value [{}]}}",
        "0 ".repeat(50_000_000)
    );
    std::fs::write(
        place.0.join("h"),
        zstd::bulk::compress(text.as_bytes(), 1).unwrap(),
    )
    .unwrap();
    has(&capped(&place, 3, "check h"), &["line 1", "32 MiB"]);
}

#[test]
fn a_cap_on_memory_gives_undecided() {
    let place = Place::new("limit-cap");
    let mut shell = place.shell("ulimit -v 600000; exec \"$0\" check - </dev/zero");
    has(&output(2, &mut shell), &["memory"]);
}

#[test]
fn a_thread_without_memory_gives_undecided() {
    let place = Place::new("limit-thread");
    place.file("h", include_str!("cases/calls.csv"));
    let text = output(
        2,
        place
            .command("check h")
            .env("RUST_MIN_STACK", (1_u64 << 50).to_string()),
    );
    assert!(
        text.contains("memory") && !text.contains("panicked"),
        "{text}"
    );
}

#[test]
fn long_histories_with_unknown_outcomes_take_little_search() {
    let place = Place::new("limit-growth");
    for name in [
        "crash0.05-reg-100000-c10.edn",
        "crash0.02-counter-40000-c10.edn",
    ] {
        output(
            0,
            Command::new(format!("{}/scripts/bench-history", super::ROOT)).arg(place.0.join(name)),
        );
        let text = place.run(
            0,
            &format!("check {name} --memory 100M --time 10m --format json"),
        );
        let verdict: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(
            verdict["figures"]["linearizable"]["configurations"].as_u64() < Some(200_000),
            "{text}"
        );
    }
}

#[test]
fn deletes_and_unknown_writes_take_little_search() {
    let place = Place::new("limit-deletes");
    // More writes of unknown outcome than a configuration has bits.
    let rows = (0..10_000).map(|n| format!("{},write,x,{n},{n}.1,{n}.2,info\n0,read,x,{n},{n}.3,{n}.4,ok\n0,delete,x,,{n}.5,{n}.6,ok\n0,read,x,,{n}.7,{n}.8,ok\n", n + 1));
    place.file("h", &(HEADER.to_owned() + &String::from_iter(rows)));
    let verdict: serde_json::Value =
        serde_json::from_str(&place.run(0, "check h --time 10m --format json")).unwrap();
    assert!(verdict["figures"]["linearizable"]["configurations"].as_u64() < Some(200_000));
}

#[test]
fn other_readings_count_against_the_time() {
    let place = Place::new("limit-readings");
    let names = String::from_iter((0..300).map(|column| format!("c{column},")));
    let rows = (0..2_000).map(|n| {
        let (cells, f) = (
            ["a,", "b,"][n / 2 % 2].repeat(300),
            ["write", "read"][n % 2],
        );
        format!(
            "{cells}1,{f},x,{},{n}.1,{n}.2,ok\n",
            if n == 1_999 { 1 } else { n / 2 }
        )
    });
    place.file("h", &(names + HEADER + &String::from_iter(rows)));
    has(&place.run(2, "check h --time 1ms"), &["--time"]);
}
