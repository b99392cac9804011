//! Campaigns in several labs at once.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use crate::support::place::Place;
use crate::support::program::{has, output};

fn trial(place: &Place, name: &str, time: &str, more: &str) {
    let text = format!(
        "name = '{name}'\nlab.nodes = 3\nload = {{ time = '{time}', rate = 100, timeout = '3s' }}\n{more}"
    );
    place.file(&format!("{name}.toml"), &text);
}

#[test]
fn the_first_failure_ends_the_other_labs_and_has_a_command_of_its_own() {
    let place = Place::new("fail-fast");
    trial(&place, "long", "1h", "");
    trial(&place, "skipped", "1h", "");
    trial(&place, "fails", "1s", "expect.linearizable = 'violated'");
    let run = "run long.toml skipped.toml fails.toml --skip skipped --jobs 2 --fail-fast --seed 7";
    has(&place.lab_run(1, run), &["run fails.toml --seed 7\n"]);
    assert!(!place.0.join("runs/latest/long-s7").exists());
    has(
        &place.run(64, "run long.toml --skip lng"),
        &["did you mean `long`"],
    );
}

#[test]
fn a_signal_ends_all_labs() {
    for (signal, code) in [("-INT", Some(130)), ("-KILL", None)] {
        let place = Place::new("signal");
        trial(&place, "long", "1h", "");
        let mut run = place.lab_command("run long.toml --seeds 1..3 --jobs 2");
        let mut child = run
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut said = BufReader::new(child.stderr.take().unwrap());
        let loads = said
            .by_ref()
            .lines()
            .map_while(Result::ok)
            .filter(|line| line == "[long] load");
        assert_eq!(loads.take(2).count(), 2);
        output(
            0,
            std::process::Command::new("kill").args([signal, &child.id().to_string()]),
        );
        assert_eq!(child.wait().unwrap().code(), code);
        // Each lab's first process holds this pipe, and the kernel ends the others with that one.
        said.read_to_end(&mut Vec::new()).unwrap();
        let history = |seed| format!("runs/latest/long-s{seed}/history.jsonl.zst");
        let has_history = |seed| place.0.join(history(seed)).exists();
        assert_eq!([1, 2, 3].map(has_history), [true, true, false]);
    }
}
