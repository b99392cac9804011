//! Commands on this machine, and in containers and pods by `docker exec` and `kubectl exec`.
//!
//! Both exit with 1 when they reach nobody, as a command may. So every text ends by saying that it
//! has run, and what does not say so is [`RemoteError::Lost`].

use std::path::Path;
use std::process::Stdio;

use tokio::io::AsyncWriteExt;
use tokio::process::Command as Process;

use super::{Command, Exit, Output, Pending, Remote, RemoteError, quote};

/// With this line a text says that it has run, and how it ended.
const END: &str = "schism-end ";

/// A shell that is reached by a program on this machine.
#[derive(Debug)]
pub struct Exec {
    node: String,
    /// The program and its arguments, before those of the shell; none for this machine itself.
    words: Vec<String>,
    /// The user, if the program is `ssh`.
    login: Option<String>,
}

impl Exec {
    /// A shell behind these words.
    #[must_use]
    pub fn new(node: &str, words: Vec<String>) -> Self {
        Self {
            node: node.to_owned(),
            words,
            login: None,
        }
    }

    pub(super) fn logging_in_as(self, user: &str) -> Self {
        Self {
            login: Some(user.to_owned()),
            ..self
        }
    }

    /// Runs a command behind the words; what it printed.
    async fn call(&self, command: &Command) -> Result<(Vec<u8>, String), RemoteError> {
        // In a container the user is root, or the image's own, who is as good.
        let line = command.to_shell(self.login.as_deref().unwrap_or("root"));
        let text = format!("( {line}\n)\ncode=$?\necho {END}$code >&2\nexit $code");
        // A login shell reads it first.
        let text = if self.login.is_some() {
            quote(&text)
        } else {
            text
        };
        let shell = ["sh".to_owned(), "-c".to_owned(), text];
        let words: Vec<&String> = self.words.iter().chain(&shell).collect();
        let (node, shortened) = (self.node.clone(), command.shortened());
        let lost = |cause: String| RemoteError::Lost {
            node: node.clone(),
            command: shortened.clone(),
            cause,
        };
        let mut child = Process::new(words[0])
            .args(&words[1..])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| lost(format!("{} cannot be started: {error}", words[0])))?;
        let stdin = child.stdin.take();
        let talk = async {
            let send = async {
                if let Some(mut stdin) = stdin {
                    // A command need not read what it is given.
                    let _unread = stdin.write_all(&command.stdin).await;
                }
            };
            tokio::join!(send, child.wait_with_output()).1
        };
        let output = match tokio::time::timeout(command.timeout, talk).await {
            Err(_) => {
                return Err(RemoteError::Timeout {
                    node,
                    command: shortened,
                    seconds: command.timeout.as_secs_f64(),
                });
            }
            Ok(output) => output.map_err(|error| lost(error.to_string()))?,
        };
        let stderr = String::from_utf8_lossy(&output.stderr);
        let Some((said, code)) = stderr.rsplit_once(END) else {
            return Err(lost(last(&stderr)));
        };
        // kubectl adds a line of its own.
        match code.lines().next().unwrap_or_default().trim().parse() {
            Ok(0) => Ok((output.stdout, said.to_owned())),
            code => Err(RemoteError::Failed {
                node,
                command: shortened,
                exit: Exit::Status(code.unwrap_or(-1)),
                stderr_tail: last(said),
            }),
        }
    }
}

fn last(stderr: &str) -> String {
    let last = stderr.lines().rev().find(|line| !line.trim().is_empty());
    last.unwrap_or("it said nothing").trim().to_owned()
}

impl Remote for Exec {
    fn node(&self) -> &str {
        &self.node
    }

    fn run<'a>(&'a self, command: &'a Command) -> Pending<'a, Output> {
        Box::pin(async move {
            let (stdout, stderr) = self.call(command).await?;
            Ok(Output {
                stdout: String::from_utf8_lossy(&stdout).into_owned(),
                stderr,
            })
        })
    }

    fn upload<'a>(&'a self, from: &'a Path, to: &'a str, mode: u32) -> Pending<'a, ()> {
        Box::pin(async move {
            let bytes = std::fs::read(from);
            let bytes = bytes
                .map_err(|error| RemoteError::copy(&self.node, from, "to", error.to_string()))?;
            let (to, part) = (quote(to), quote(&format!("{to}.part")));
            let script = format!(
                "umask 022; mkdir -p \"$(dirname {to})\" && cat >{part} && chmod {mode:o} {part} && mv {part} {to}"
            );
            self.call(
                &Command::shell(script)
                    .stdin(bytes)
                    .timeout(Command::TIMEOUT * 20)
                    .as_root(),
            )
            .await
            .map(drop)
        })
    }

    fn download<'a>(&'a self, from: &'a str, to: &'a Path) -> Pending<'a, ()> {
        Box::pin(async move {
            let (bytes, _) = self
                .call(&Command::args(["cat", "--", from]).as_root())
                .await?;
            let written = std::fs::write(to, bytes);
            written.map_err(|error| RemoteError::copy(&self.node, to, "from", error.to_string()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_command_that_failed_is_told_from_one_that_nobody_ran() {
        let here = Exec::new("n1", Vec::new());
        let said = here
            .run(&Command::shell("read a; echo \"<$a>\"").stdin("x\n"))
            .await;
        assert_eq!(said.unwrap().stdout, "<x>\n");
        let failed = here.run(&Command::shell("echo no >&2; exit 1")).await;
        assert_eq!(
            failed.unwrap_err().to_string(),
            "run `echo no >&2; exit 1` on n1: exit status 1: no"
        );
        // Like docker without its engine, this exits with 1 before the text has run.
        let nobody = Exec::new(
            "n1",
            ["sh", "-c", "echo no engine >&2; exit 1"]
                .map(String::from)
                .to_vec(),
        );
        let lost = nobody.run(&Command::shell("true")).await.unwrap_err();
        assert!(
            matches!(&lost, RemoteError::Lost { cause, .. } if cause == "no engine"),
            "{lost}"
        );
    }

    #[tokio::test]
    async fn files_go_there_and_come_back() {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        let (from, to, back) = (place.join("a"), place.join("new/b c"), place.join("d"));
        std::fs::write(&from, [0, 159, 146, 150]).unwrap();
        let here = Exec::new("n1", Vec::new());
        here.upload(&from, to.to_str().unwrap(), 0o755)
            .await
            .unwrap();
        here.download(to.to_str().unwrap(), &back).await.unwrap();
        assert_eq!(std::fs::read(&back).unwrap(), [0, 159, 146, 150]);
    }
}
