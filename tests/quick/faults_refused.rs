//! Bad input is refused before anything is touched.

use crate::support::place::Place;
use crate::support::program::{has, trial, unwrapped};

const KILL: &str = "kind = 'kill', target = 'random', for = '1s'";

#[test]
fn a_fault_that_cannot_work_gets_one_sentence() {
    let place = Place::new("faults-refused");
    let system = include_str!("../labs/faults/system.toml");
    place.file("mute.toml", &system.replace("logs = ", "# "));
    let mute = "system = 'mute.toml'\nload.workload = 'register'";
    for (settings, faults, words) in [
        (
            "",
            &["KILL, when.log = 'term ('"][..],
            "the pattern /term (/ does not parse",
        ),
        (mute, &["KILL, when.log = 'x'"], "a log trigger needs logs"),
        (mute, &["KILL, when = 'new-leader'"], "no step leads"),
        (
            "",
            &[
                "KILL, name = 'a', when.end-of = 'b'",
                "KILL, name = 'b', when.start-of = 'a'",
            ],
            "can never fire",
        ),
        ("", &["KILL, when = 'starting'"], "can never fire"),
        (
            "",
            &[
                "KILL, name = 'first', at = '1s'",
                "KILL, when.end-of = 'frist'",
            ],
            "did you mean `first`",
        ),
        (
            "",
            &["KILL, name = 'a', at = '1s'", "KILL, name = 'a', at = '2s'"],
            "two faults have the name",
        ),
        ("", &["KILL, when = 'leader'"], "is not a trigger"),
        ("", &["KILL, at = '1s', delay = '1s'"], "need a trigger"),
        ("", &["KILL, at = '1s', dealy = '1s'"], "`delay`"),
        (
            "",
            &["kind = 'stop', target = 'that-node', at = '1s', for = '1s'"],
            "need a trigger",
        ),
        (
            "",
            &["kind = 'stop', target = 'all', at = '1s', for = '1s', percent = 3"],
            "percent is for loss",
        ),
        (
            "",
            &["kind = 'disk-slo', target = 'all', at = '1s', for = '1s'"],
            "`disk-slow`",
        ),
        ("", &["kind = 'action', target = 'all', at = '1s'"], "`run`"),
        (
            "",
            &["kind = 'action', target = 'all', at = '1s', for = '1s', run = 'x'"],
            "is not undone",
        ),
        (
            "lab.nodes = 1",
            &["kind = 'partition', target = 'random', at = '1s', for = '1s'"],
            "two nodes",
        ),
    ] {
        place.file("t.toml", &trial(settings, faults).replace("KILL", KILL));
        let said = place.run(64, "run t.toml");
        has(&unwrapped(&said), &["t.toml", words]);
        assert!(!place.0.join("runs").exists());
    }
}
