//! `schism check` accounts for every event of the files that people have.

mod conditions;
mod damage;
mod flags;
mod guesses;
mod limits;
mod metamorphic;
mod model;
mod properties;
mod reading;
mod shapes;

use std::fs;
use std::path::Path;

use crate::support::place::Place;
use crate::support::program::{has, output};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const HEADER: &str = "client,f,key,value,start,end,type\n";

/// Checks a file below a directory of the checkout.
fn check_in(directory: &str, code: i32, arguments: &str) -> String {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_schism"));
    command
        .current_dir(Path::new(ROOT).join(directory))
        .env_clear()
        .arg("check");
    output(code, command.args(arguments.split(' ')))
}

#[test]
fn each_case_has_its_exit_code() {
    for line in include_str!("cases/expected.txt").lines() {
        let (code, arguments) = line.split_once(' ').unwrap();
        check_in("tests/quick/check/cases", code.parse().unwrap(), arguments);
    }
    for (code, file, part) in [
        (1, "first-append-lost.edn", "has 2 without 1"),
        (0, "nearly-all-failed.edn", "20 failed"),
        (1, "remove-lost.jsonl --claim convergence", "came back"),
        (
            1,
            "remove-lost.jsonl --claim no-lost-writes",
            "lost-removal",
        ),
        (1, "token-granted-twice.edn", "Token 41"),
        (1, "run-reads-garbage", "10 operations are unexplained"),
        (1, "appends-out-of-order.edn", "has 2 before 1"),
        (2, "twin-two-registers.csv", "violated with --initial nil"),
        (
            0,
            "registers-begin-at-0.edn --claim serializable",
            "held 0 at first",
        ),
        (2, "cut-off.edn.gz", "the file is truncated"),
        (2, "read-without-start.edn", "never began"),
        (2, "write-with-a-ttl.jsonl", "an expiry"),
        (2, "no-write-acknowledged.jsonl", "nothing was tested"),
        (1, "twin-status-in-result-stale.csv", "stale-read"),
        (1, "proof-across-keys.csv --claim causal", "reply: read = 1"),
        (
            1,
            "proof-across-keys.csv --claim sequential",
            "write 1 on \"reply\"",
        ),
        (
            1,
            "proof-across-keys.csv --claim monotonic-writes",
            "missing post=2",
        ),
        (1, "proof-across-keys.csv --claim pram", "read on \"reply\""),
        (
            1,
            "proof-across-keys.csv --claim causal-memory",
            "read on \"post\"",
        ),
        (
            1,
            "message-overwritten.jsonl",
            "1 of 4 acknowledged messages",
        ),
        (1, "stale-read-among-deletes.jsonl.zst", "decided by blocks"),
        (3, "brace-missing-in-line-5.edn", "line 5"),
        (1, "calls-from-a-data-frame.jsonl", "latency_ms"),
        (1, "proof-leaves-out-the-write.edn", "ends in the state 2"),
        (
            1,
            "proof-doubts-an-acknowledged-write.edn",
            "no transaction wrote it",
        ),
    ] {
        has(&check_in("tests/quick/check/cases", code, file), &[part]);
    }
}

#[test]
#[ignore = "needs ../shared/cases/isolation"]
fn published_isolation_histories_have_their_verdicts() {
    for (code, file, claim) in [
        (1, "cobra-cockroach-g2", "serializable"),
        (0, "cobra-twitter-10000", "serializable"),
        (1, "dgraph.bincode", "snapshot-isolation"),
        (0, "repeated-values-1k.bincode", "serializable"),
        (0, "repeated-values-10k.bincode", "serializable"),
    ] {
        check_in(
            "../shared/cases/isolation",
            code,
            &format!("{file} --claim {claim} --time 10m"),
        );
    }
}

#[test]
fn spreadsheets_are_read_as_they_export() {
    let place = Place::new("spreadsheets");
    for (seen, code) in [(1, 1), (2, 0)] {
        let table = format!(
            "Prüfung;;\r\nClient;F;Key;Value;Start time;End time;Type\r\n\
            a;Write;é;1;0,1;0,2;OK\r\na;Write;é;2,0;0,3;0,4;OK\r\n;;;;;;\r\nb;READ;é;{seen};0,5;0,6;Ok"
        );
        let marked = format!("\u{feff}{table}");
        let latin: Vec<u8> = table.chars().map(|c| u8::try_from(c).unwrap()).collect();
        let wide: Vec<u8> = marked
            .replace(';', "\t")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let broken = [&wide[..], &[0, 0xd8]].concat();
        for (bytes, code, words) in [
            (marked.into_bytes(), code, "3 operations"),
            (wide, code, "3 operations"),
            (latin, 3, "as UTF-8"),
            (broken, 3, "not valid UTF-16LE"),
        ] {
            fs::write(place.0.join("h"), bytes).unwrap();
            has(&place.run(code, "check h"), &[words]);
        }
    }
    for (row, cause) in [
        ("a,write,x,1,0,1,0,2,ok", "9 cells"),
        ("a,write,x,1,1.77E+18,1.77E+18,ok", "rounded"),
        (
            "a,write,x,1,2026-03-01T10:00:01Z,2026-03-01T10:00:02,ok",
            "time zone",
        ),
        ("a,write,x,\"1,1,2,ok\nb,read,x,1,3,4,ok", "quote"),
    ] {
        place.file("h", &format!("{HEADER}{row}\n"));
        has(&place.run(3, "check h"), &["line 2", cause]);
    }
}
