//! A shell that undoes something as soon as schism lets go of it, or is killed.

use std::io::{self, PipeWriter};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// Its script runs when it is dropped. It waits for the end of a pipe, which the kernel closes if schism dies.
#[derive(Debug)]
pub(super) struct Guardian {
    pipe: Option<PipeWriter>,
    shell: Child,
}

impl Guardian {
    /// The script gets the words as `$1` and so on.
    pub(super) fn new(script: &str, words: &[&str]) -> Result<Self, String> {
        let start = || {
            let (reader, pipe) = io::pipe()?;
            let script = format!("trap '' HUP INT TERM\nwhile read -r _; do :; done\n{script}");
            let mut shell = Command::new("sh");
            shell
                .args(["-c", &script, "schism"])
                .args(words)
                .process_group(0);
            let shell = shell
                .stdin(reader)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()?;
            io::Result::Ok(Self {
                pipe: Some(pipe),
                shell,
            })
        };
        start().map_err(|error| format!("cannot start a shell: {error}"))
    }

    /// The script also waits for the end of a program that has this as its output.
    pub(super) fn output(&self) -> Stdio {
        let pipe = self.pipe.as_ref().and_then(|pipe| pipe.try_clone().ok());
        pipe.map_or_else(Stdio::null, Stdio::from)
    }

    /// The script never runs.
    pub(super) fn dismiss(mut self) {
        drop(self.shell.kill());
    }

    /// Runs the script; returns whether it succeeded.
    pub(super) fn run(&mut self) -> bool {
        self.pipe.take();
        self.shell.wait().is_ok_and(|status| status.success())
    }
}

impl Drop for Guardian {
    fn drop(&mut self) {
        self.run();
    }
}
