//! The process of a node: a command that schism runs, or how one that it does not run is found.

use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SystemFile;
use crate::hosts::footprint::DATA;

/// The file on a node that takes the output of `process.run`.
pub(crate) const OUTPUT: &str = "/var/lib/schism/server/output.log";

/// The process of a node. Give exactly one of `run`, `unit`, `program` and `pid-file`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Process {
    /// A shell command that runs the server in the foreground. schism gives it a directory, keeps its output, and
    /// ends all its processes. It implies `deploy`, `logs` and the steps `start` and `wipe`.
    pub run: Option<String>,
    /// The user that runs `run`; a lab creates it. Default: the login user.
    pub user: Option<String>,
    /// It is the main process of this service of systemd.
    pub unit: Option<String>,
    /// It runs this program. Its children may run it, too.
    pub program: Option<String>,
    /// The file with its process id.
    pub pid_file: Option<String>,
}

impl Process {
    fn check(&self) -> Result<(), String> {
        let ways = [&self.run, &self.unit, &self.program, &self.pid_file];
        if ways.into_iter().flatten().count() != 1 {
            return Err("[process] needs exactly one of run, unit, program and pid-file".into());
        }
        if self.run.as_ref().is_some_and(|run| run.trim().is_empty()) {
            return Err("process.run is empty; write the command that starts the server".into());
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
        match &self.user {
            Some(_) if self.run.is_none() => {
                Err("process.user is the user of process.run; write that, or remove it".into())
            }
            Some(user)
                if user.is_empty() || user.starts_with('-') || !user.chars().all(is_plain) =>
            {
                Err(format!(
                    "process.user is {user:?}; write the name of a user, such as \"app\""
                ))
            }
            _ => Ok(()),
        }
    }
}

impl SystemFile {
    /// The command of the server, if schism runs it itself.
    pub(crate) fn command(&self) -> Option<&str> {
        self.process.as_ref()?.run.as_deref()
    }

    /// The user that the file names for that command.
    pub(crate) fn user(&self) -> Option<&str> {
        self.process.as_ref()?.user.as_deref()
    }

    /// Sets the keys that `process.run` implies. Paths on a node are relative to its directory then.
    pub(crate) fn imply(&mut self) {
        if self.command().is_none() {
            return;
        }
        self.deploy = true;
        for path in self.upload.values_mut().chain(&mut self.logs) {
            *path = Path::new(DATA).join(&*path).display().to_string();
        }
        if !self.logs.iter().any(|log| log == OUTPUT) {
            self.logs.insert(0, OUTPUT.to_owned());
        }
    }

    pub(super) fn check_process(&self) -> Result<(), String> {
        if self.command().is_some() && self.steps.start.is_some() {
            return Err("process.run and the step start both start the server; remove one".into());
        }
        self.process.as_ref().map_or(Ok(()), Process::check)
    }
}
