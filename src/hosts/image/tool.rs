//! Runs the package managers that make a layer, and shows that they are still at work.

use std::io;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use super::ImageError;
use super::build::Builder;
use crate::hosts::local::{capture, captured};

/// How often a long step says that it goes on.
const REPORT_EVERY: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(5);

impl Builder<'_> {
    /// Runs a package manager, which knows by itself where packages are.
    pub(super) fn fetch(&mut self, command: &mut Command, what: &str) -> Result<(), ImageError> {
        match self.run(command, what) {
            Ok(_) => Ok(()),
            Err(ImageError::Step { cause, .. }) => Err(ImageError::Unknown(cause)),
            Err(other) => Err(other),
        }
    }

    /// Runs a command to its end; what it printed, or the end of its complaint.
    pub(super) fn run(&mut self, command: &mut Command, what: &str) -> Result<String, ImageError> {
        let output = self
            .output(command, what)
            .map_err(|error| ImageError::step(what, error))?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        // Maven complains on standard output, and says first what is wrong.
        let said = String::from_utf8_lossy(&output.stdout);
        if let Some((_, first)) = said.lines().find_map(|line| line.split_once("[ERROR] ")) {
            return Err(ImageError::step(what, first));
        }
        let said = String::from_utf8_lossy(&output.stderr);
        // Warnings of apt-get, and the line with which micromamba ends every error.
        let is_empty = |line: &str| line.trim().is_empty() || line.starts_with("critical libmamba");
        let is_telling = |line: &&str| !is_empty(line) && !line.starts_with("W:");
        let lines: Vec<&str> = said.lines().filter(is_telling).collect();
        let tail = lines[lines.len().saturating_sub(3)..].join("; ");
        Err(ImageError::step(what, tail))
    }

    /// Uses no thread, because the lab forks afterwards.
    fn output(&mut self, command: &mut Command, what: &str) -> io::Result<Output> {
        let files = capture(command)?;
        let (mut child, begun, mut next) = (command.spawn()?, Instant::now(), REPORT_EVERY);
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if begun.elapsed() > next {
                (self.progress)(&format!("{what}: still running after {} s", next.as_secs()));
                next += REPORT_EVERY;
            }
            std::thread::sleep(POLL);
        };
        captured(status, files)
    }
}
