//! A fake host for tests: it answers commands from a script.

use std::path::Path;

use super::{Command, Exit, Output, Pending, Remote, RemoteError};

/// What it answers to a command, given the line that its shell would see.
pub type Answer = dyn Fn(&str) -> Result<String, Exit> + Send + Sync;

/// A host on paper.
pub struct Scripted {
    node: String,
    answer: Box<Answer>,
}

impl Scripted {
    /// A host that answers every command with nothing.
    pub fn silent(node: impl Into<String>) -> Self {
        Self::new(node, |_| Ok(String::new()))
    }

    /// A host that answers commands so: standard output, or how the command ends.
    pub fn new(
        node: impl Into<String>,
        answer: impl Fn(&str) -> Result<String, Exit> + Send + Sync + 'static,
    ) -> Self {
        Self {
            node: node.into(),
            answer: Box::new(answer),
        }
    }
}

impl Remote for Scripted {
    fn node(&self) -> &str {
        &self.node
    }

    fn run<'a>(&'a self, command: &'a Command) -> Pending<'a, Output> {
        let result = (self.answer)(&command.to_shell("root"));
        Box::pin(async move {
            match result {
                Ok(stdout) => Ok(Output {
                    stdout,
                    stderr: String::new(),
                }),
                Err(exit) => Err(RemoteError::Failed {
                    node: self.node.clone(),
                    command: command.shortened(),
                    exit,
                    stderr_tail: "scripted".to_owned(),
                }),
            }
        })
    }

    fn upload<'a>(&'a self, _from: &'a Path, _to: &'a str, _mode: u32) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn download<'a>(&'a self, _from: &'a str, _to: &'a Path) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::remote::on_all;

    #[tokio::test]
    async fn it_answers_from_its_script() {
        let answer = |line: &str| {
            if line == "false" {
                Err(Exit::Status(1))
            } else {
                Ok("x".into())
            }
        };
        let nodes = ["n1", "n2"].map(|name| Scripted::new(name, answer));
        let command = Command::args(["hostname"]);
        let outputs = on_all(&nodes, |node| node.run(&command)).await.unwrap();
        assert!(outputs.iter().all(|output| output.stdout == "x"));
        let error = nodes[0]
            .run(&Command::args(["false"]))
            .await
            .unwrap_err()
            .to_string();
        assert_eq!(error, "run `false` on n1: exit status 1: scripted");
    }
}
