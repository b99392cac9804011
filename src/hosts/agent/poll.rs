//! Runs a step that is polled on the open channel, which saves a fork of sshd and a login shell each time.

use std::io::{self, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use serde::{Deserialize, Serialize};

use crate::hosts::Node;
use crate::hosts::remote::{Command, Exit, Output, RemoteError, Script, ssh};

/// The process on the channel takes this itself, since it has the environment of a login.
#[derive(Serialize, Deserialize)]
pub(super) struct Poll {
    script: String,
    input: String,
}

/// The exit status, the output and the errors.
type Ended = (i32, String, String);

impl Poll {
    #[cfg_attr(not(target_os = "linux"), allow(dead_code))]
    pub(super) fn run(&self) -> io::Result<Ended> {
        let home = std::env::var_os("HOME").unwrap_or("/".into());
        let mut child = std::process::Command::new("/bin/sh")
            .args(["-c", &self.script])
            .current_dir(home)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        // It is a script with secrets, which the shell reads whole before it prints anything.
        drop(
            child
                .stdin
                .take()
                .map(|mut pipe| pipe.write_all(self.input.as_bytes())),
        );
        let done = child.wait_with_output()?;
        let status = done
            .status
            .code()
            .unwrap_or(128 + done.status.signal().unwrap_or(0));
        let [stdout, stderr] =
            [done.stdout, done.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        Ok((status, stdout, stderr))
    }
}

/// The command may run twice. The agent is root, so other users' commands get a channel of their own.
pub(crate) async fn run(node: &Node, command: &Command) -> Result<Output, RemoteError> {
    let (Some(host), Script::Shell(script)) = (node.remote.ssh(), command.what.clone()) else {
        return node.remote.run(command).await;
    };
    if node.agent().is_none()
        || host.endpoint().user != "root"
        || command.user.as_deref().is_some_and(|user| user != "root")
    {
        return node.remote.run(command).await;
    }
    let input = String::from_utf8_lossy(&command.stdin).into_owned();
    let ended = match host
        .converse(&super::command(&Poll { script, input }).timeout(command.timeout))
        .await
    {
        Ok(said) => serde_json::from_str::<Ended>(&said.stdout).ok(),
        // The agent is gone.
        Err(RemoteError::Failed { .. }) => None,
        Err(error) => return Err(error),
    };
    match ended {
        None => node.remote.run(command).await,
        Some((0, stdout, stderr)) => Ok(Output { stdout, stderr }),
        Some((status, _, stderr)) => Err(RemoteError::Failed {
            node: node.name.to_string(),
            command: command.shortened(),
            exit: Exit::Status(status),
            stderr_tail: ssh::tail(&stderr),
        }),
    }
}
