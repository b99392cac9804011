//! What holds for the text of every system file in the repository.

use std::fs;
use std::path::Path;

use crate::support::program::files_below;

/// The lines of a system file, a trial or a page that send a signal to a number from a file, or by a name.
fn blind_signals(path: &Path, found: &mut Vec<String>) {
    if path
        .extension()
        .is_some_and(|kind| kind == "toml" || kind == "md")
    {
        let text = fs::read_to_string(path).expect("the file is text");
        let lines = text.lines().filter(|line| is_blind(line));
        found.extend(lines.map(|line| format!("{}: {line}", path.display())));
    }
}

/// Only `$!` is certain to be the shell's own child.
fn is_blind(line: &str) -> bool {
    let words = Vec::from_iter(line.split([' ', ';', '&', '|', '"', '\'', '(']));
    words.iter().enumerate().any(|(at, word)| {
        let mut operands = words[at + 1..]
            .iter()
            .map(|word| word.trim_start_matches('-'))
            .take(3);
        match *word {
            "pkill" | "killall" => true,
            "kill" if words[..at].contains(&"xargs") => true,
            "kill" => operands.any(|word| word.starts_with('$') && word != "$!"),
            _ => false,
        }
    })
}

#[test]
fn no_system_file_kills_by_a_pid_file() {
    for line in [
        "wipe = \"kill -9 $(cat pid)\"",
        "[ -e pid ] && kill -9 -$(head -n 1 pid)",
        "then kill \"$PID\"; fi",
        "cat pid | xargs kill",
        "pkill -F pid",
    ] {
        assert!(is_blind(line), "{line}");
    }
    let (root, mut found) = (Path::new(env!("CARGO_MANIFEST_DIR")), Vec::new());
    for place in ["fixtures", "examples", "benches", "trials", "docs", "src"] {
        for file in files_below(&root.join(place)) {
            blind_signals(&file, &mut found);
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}
