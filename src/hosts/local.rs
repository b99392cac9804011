//! A user's shell command on the control node.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::process::{ExitStatus, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Command;

/// A shell for a command that may have secrets, and so stays off the command line.
pub(crate) fn shell(text: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", r#"eval "unset SCHISM_COMMAND; $SCHISM_COMMAND""#])
        .env("SCHISM_COMMAND", text);
    shell
}

/// Runs a command in a process group of its own. If this is cancelled, the whole group is killed.
pub(crate) async fn output(command: &mut Command) -> io::Result<Output> {
    struct Group(Option<Pid>);
    impl Drop for Group {
        fn drop(&mut self) {
            let _gone = self.0.map(|group| kill_process_group(group, Signal::KILL));
        }
    }
    let files = capture(command.as_std_mut())?;
    let mut child = command.process_group(0).spawn()?;
    let mut group = Group(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let status = child.wait().await?;
    group.0.take();
    captured(status, files)
}

/// Sends the output of a command to two files. It may leave a server running, which would keep a pipe open.
pub(super) fn capture(command: &mut std::process::Command) -> io::Result<[File; 2]> {
    let files = [tempfile::tempfile()?, tempfile::tempfile()?];
    command
        .stdin(Stdio::null())
        .stdout(files[0].try_clone()?)
        .stderr(files[1].try_clone()?);
    Ok(files)
}

/// Reads the files of [`capture`], once their command has ended.
pub(super) fn captured(status: ExitStatus, files: [File; 2]) -> io::Result<Output> {
    let [stdout, stderr] = files.map(|mut file| {
        let mut bytes = Vec::new();
        file.rewind()?;
        file.read_to_end(&mut bytes).map(|_| bytes)
    });
    Ok(Output {
        status,
        stdout: stdout?,
        stderr: stderr?,
    })
}
