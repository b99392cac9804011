//! The examples for users' own test suites, each under its own runner.

use std::path::Path;

use crate::support::place::Place;
use crate::support::program::{has, output};

/// A trial in place of a system file keeps it short.
const TRIAL: &str = "name = 't'\nlab.nodes = 2\nleader-follower = { ack = 'async', read-from = 'any', ship-interval-ms = 100 }\nload = { workload = 'register', rate = 300, time = '1s', clients-ask = 'ASK' }";

#[test]
fn each_example_passes_and_shows_a_violation() {
    let (place, schism) = (
        Place::new("suites"),
        Path::new(env!("CARGO_BIN_EXE_schism")),
    );
    let path = format!(
        "{}:{}",
        schism.parent().expect("it is a file").display(),
        std::env::var("PATH").expect("it is set")
    );
    place.file(
        "test_replication.py",
        include_str!("../../examples/suites/test_replication.py"),
    );
    place.file(
        "replication_test.go",
        include_str!("../../examples/suites/replication_test.go"),
    );
    place.file(
        "replication.rs",
        include_str!("../../examples/suites/replication.rs"),
    );
    place.file("Cargo.toml", "package = { name = 'store', edition = '2021' }\ntest = [{ name = 'replication', path = 'replication.rs' }]");
    for (runner, failure) in [
        ("pytest-3", 1),
        ("go test -count=1 replication_test.go", 1),
        ("cargo test --offline --target-dir target", 101),
    ] {
        for (ask, code, parts) in [
            ("leader", 0, &[][..]),
            ("random", failure, &["VIOLATED", "Stale read"]),
        ] {
            place.file("system.toml", &TRIAL.replace("ASK", ask));
            has(&output(code, place.shell(runner).env("PATH", &path)), parts);
        }
    }
}
