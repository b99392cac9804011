//! The program, as a user calls it in a directory.

use std::fs;
use std::process::{Command, Stdio};

use super::place::Place;

impl Place {
    /// Writes a file there; returns its name.
    pub(crate) fn file<'n>(&self, name: &'n str, text: &str) -> &'n str {
        fs::write(self.0.join(name), text).expect("a file can be written");
        name
    }

    /// The program with these arguments, separated by blanks, and an otherwise empty environment.
    pub(crate) fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_schism"));
        command.args(arguments.split_whitespace());
        command.current_dir(&self.0).env_clear();
        // Most tests are about details that the summary of a run leaves out. `check` would only log more.
        command.envs((!arguments.starts_with("check")).then_some(("SCHISM_VERBOSE", "1")));
        command.env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
        command
    }

    /// Runs the program, which must end with this exit code; returns everything that it printed.
    #[track_caller]
    pub(crate) fn run(&self, code: i32, arguments: &str) -> String {
        output(code, &mut self.command(arguments))
    }
}

/// As [`Place::run`], for a command that needs more than arguments.
#[track_caller]
pub(crate) fn output(code: i32, command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    // Not the whole command: its environment may hold the secrets of a CI job.
    let called = (command.get_program(), Vec::from_iter(command.get_args()));
    assert_eq!(output.status.code(), Some(code), "{called:?}\n{text}");
    text
}

/// The text has all of these parts.
#[track_caller]
pub(crate) fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in\n{text}");
    }
}

/// A trial with these settings, and these faults as inline tables.
pub(crate) fn trial(settings: &str, faults: &[&str]) -> String {
    format!(
        "name = 't'\nfault = [{{ {} }}]\n{settings}\n",
        faults.join(" }, { ")
    )
}
