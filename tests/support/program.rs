//! The program, as a user calls it in a directory.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use super::place::Place;

impl Place {
    /// Writes a file there; returns its name.
    pub(crate) fn file<'n>(&self, name: &'n str, text: &str) -> &'n str {
        fs::write(self.0.join(name), text).expect("a file can be written");
        name
    }

    /// Reads a file there.
    #[track_caller]
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.join(name)).expect(name)
    }

    #[track_caller]
    pub(crate) fn json(&self, name: &str) -> serde_json::Value {
        serde_json::from_str(&self.read(name)).expect(name)
    }

    /// The history of the run in that directory, as JSON Lines.
    pub(crate) fn history(&self, run: &str) -> String {
        let file = fs::File::open(self.0.join(run).join(schism::store::HISTORY));
        let lines = file.and_then(zstd::decode_all).expect(run);
        String::from_utf8(lines).expect("it is text")
    }

    /// A shell for this script, which ends at the first error and has the program in `$0`.
    pub(crate) fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script, env!("CARGO_BIN_EXE_schism")]);
        shell.current_dir(&self.0);
        shell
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

    /// As [`Place::command`], with the environment of the test, in which a lab finds its tools.
    pub(crate) fn lab_command(&self, arguments: &str) -> Command {
        let mut command = self.command(arguments);
        command.envs(std::env::vars_os());
        command
    }

    /// As [`Place::run`], with the environment of the test.
    #[track_caller]
    pub(crate) fn lab_run(&self, code: i32, arguments: &str) -> String {
        output(code, &mut self.lab_command(arguments))
    }

    /// As [`Place::lab_run`], but the text is [`unwrapped`].
    #[track_caller]
    pub(crate) fn lab_says(&self, code: i32, arguments: &str) -> String {
        unwrapped(&self.lab_run(code, arguments))
    }
}

/// As [`Place::run`], for a command that needs more than arguments.
#[track_caller]
pub(crate) fn output(code: i32, command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    let text = printed(&output);
    // Not the whole command: its environment may hold the secrets of a CI job.
    let called = (command.get_program(), Vec::from_iter(command.get_args()));
    assert_eq!(output.status.code(), Some(code), "{called:?}\n{text}");
    text
}

/// Runs a command that may end with any exit code; returns that and everything that it printed.
pub(crate) fn ended(command: &mut Command) -> (i32, String) {
    let output = command.output().expect("the program starts");
    let text = printed(&output);
    (output.status.code().expect(&text), text)
}

/// Standard output, and then standard error.
pub(crate) fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr[..]].concat()).into_owned()
}

/// The text on one line, so that it does not matter where its sentences were wrapped.
pub(crate) fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// All files at or below a path. Links are followed.
pub(crate) fn files_below(path: &Path) -> Vec<PathBuf> {
    let entries = walkdir::WalkDir::new(path).follow_links(true).into_iter();
    let paths = entries.map(|entry| entry.expect("it can be listed").into_path());
    paths.filter(|path| !path.is_dir()).collect()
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
