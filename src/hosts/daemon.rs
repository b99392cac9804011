//! A process of a system on a host. It outlives the SSH session that starts it, is found by its
//! process id and its program, and every signal is proven.

use std::time::Duration;

use crate::hosts::agent::direct::{self, Order, Signalling};
use crate::hosts::footprint::{REBOOTED, SERVER, as_user};
use crate::hosts::remote::{Command, quote};
use crate::hosts::scripts::{PROCESS, SIGNALS};
use crate::hosts::{DbError, Node};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Where a process lives on a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Daemon {
    /// The program, absolute.
    pub program: String,
    /// Its arguments.
    pub args: Vec<String>,
    /// The directory that it runs in; its log and its process id are kept there. What it writes
    /// itself belongs into `data` below it.
    pub directory: String,
    /// As which user it runs.
    pub user: &'static str,
    /// How it is found.
    pub found: Found,
}

/// How the process of a system is found on a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Found {
    /// Its number was kept when schism started it.
    #[default]
    Kept,
    /// It runs its program, and its parent does not.
    Program,
    /// It is the main process of this service of systemd.
    Unit(String),
    /// This file has its number.
    PidFile(String),
}

impl Daemon {
    /// The file that takes what the process prints.
    #[must_use]
    pub fn log(&self) -> String {
        format!("{}/log", self.directory)
    }

    fn pid_file(&self) -> String {
        format!("{}/pid", self.directory)
    }

    /// The file that is there while the process is stopped; it names the shell that continues it.
    pub(crate) fn pause_file(&self) -> String {
        format!("{}/paused", self.directory)
    }

    /// Where the process writes.
    #[must_use]
    pub fn data(&self) -> String {
        format!("{}/data", self.directory)
    }

    /// Shell text that makes both directories, and leaves them as they are where they are.
    #[must_use]
    pub fn directories(&self) -> String {
        let (directory, data, user) = (quote(&self.directory), quote(&self.data()), self.user);
        format!(
            "umask 022; [ -d {directory} ] || mkdir -p {directory} || exit 1\n\
             [ -d {data} ] || install -d -m 700 -o {user} \
             -g \"$(id -g {user} 2>/dev/null || echo {user})\" {data} || exit 1\n"
        )
    }

    /// Shell text that sets `pid` to the id of the running process or ends with status 8. The
    /// program is compared, since an id may have been given to something else.
    pub(crate) fn find(&self) -> String {
        match &self.found {
            Found::Kept => PROCESS.call("find_kept", &[&self.pid_file(), &self.program]),
            Found::Program => PROCESS.call("find_program", &[&self.program]),
            Found::Unit(unit) => PROCESS.call("find_unit", &[unit]),
            Found::PidFile(file) => PROCESS.call("find_pid_file", &[file, REBOOTED]),
        }
    }

    /// The shell script that does what the agent would.
    pub(super) fn script(&self, signal: &Signalling) -> String {
        let paused = &self.pause_file();
        let later;
        let action = match signal {
            Signalling::Kill => vec!["kill_family", paused],
            Signalling::Resume => vec!["resume", paused],
            Signalling::Pause(lease) => {
                let seconds = lease.as_secs_f64().to_string();
                later = call("continue_later", &[paused, &seconds]);
                vec!["pause", paused, &later]
            }
            Signalling::Terminate(name) => {
                // The shell of `process.run` passes no signal on.
                let whom = match &self.found {
                    Found::PidFile(file) if file.starts_with(SERVER) => "session",
                    _ => "process",
                };
                vec!["terminate", paused, whom, name]
            }
        };
        let checked = |file| SIGNALS.call("checked", &[&[file], &action[..]].concat());
        self.find()
            + &match &self.found {
                Found::PidFile(file) => checked(file.as_str()),
                Found::Program => checked(""),
                // Its program or systemd has identified it.
                Found::Kept | Found::Unit(_) => SIGNALS.call(action[0], &action[1..]),
            }
    }

    async fn signal(&self, node: &Node, signal: Signalling) -> Result<String, DbError> {
        if let (Found::PidFile(file), Some(_)) = (&self.found, node.agent()) {
            let order = Order::Signal {
                pid_file: file.clone(),
                pause_file: self.pause_file(),
                signal: signal.clone(),
            };
            if let Some(proof) = direct::ask(node, order).await? {
                return Ok(proof);
            }
        }
        run(node, self.script(&signal)).await
    }

    /// Starts the process and leaves it running after the session.
    ///
    /// # Errors
    ///
    /// [`DbError`] when the host refuses, or when the process is running already.
    pub async fn start(&self, node: &Node) -> Result<(), DbError> {
        let words: Vec<String> = std::iter::once(&self.program)
            .chain(&self.args)
            .map(|word| quote(word))
            .collect();
        let (log, pid_file) = (quote(&self.log()), quote(&self.pid_file()));
        let script = format!(
            "{directories}cd {directory} || exit 1\n\
             {PROCESS}read_pid {pid_file} && runs $pid {program} && fail 9 \"process $pid is running already\"\n\
             [ ! -e {paused} ] || rm -f {paused}\n\
             setsid {user} {command} </dev/null >>{log} 2>&1 &\n\
             echo $! > {pid_file}\n",
            directories = self.directories(),
            paused = quote(&self.pause_file()),
            user = as_user(self.user),
            directory = quote(&self.directory),
            program = quote(&self.program),
            command = words.join(" "),
        );
        run(node, script).await.map(drop)
    }

    /// Says which process it is.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it is not running, or when several could be it.
    pub async fn identify(&self, node: &Node) -> Result<String, DbError> {
        if let (Found::PidFile(file), Some(_)) = (&self.found, node.agent()) {
            return direct::ask(node, Order::Find(file.clone())).await;
        }
        run(
            node,
            self.find() + "echo \"process $pid runs $(readlink /proc/$pid/exe)\"\n",
        )
        .await
    }

    /// Kills the process and its children, and waits until they are gone.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it was not running, or is still there after two seconds.
    pub async fn kill(&self, node: &Node) -> Result<String, DbError> {
        self.signal(node, Signalling::Kill).await
    }

    /// Sends a signal to the main process; returns it and its descendants, for [`Self::await_exit`].
    pub(crate) async fn terminate(&self, node: &Node, signal: &str) -> Result<String, DbError> {
        self.signal(node, Signalling::Terminate(signal.to_owned()))
            .await
    }

    /// Waits until these processes have exited; returns whether they did. After `grace` they are killed.
    pub(crate) async fn await_exit(
        &self,
        node: &Node,
        processes: &str,
        grace: Duration,
    ) -> Result<bool, DbError> {
        let (begun, ids) = (
            std::time::Instant::now(),
            Vec::from_iter(processes.split_whitespace().flat_map(str::parse)),
        );
        while node.agent().is_some() && begun.elapsed() < grace {
            if direct::ask::<String>(node, Order::States(ids.clone()))
                .await?
                .is_empty()
            {
                return Ok(true);
            }
            tokio::time::sleep(
                (begun.elapsed() / 8).clamp(Duration::from_millis(10), Duration::from_millis(200)),
            )
            .await;
        }
        let grace = grace.saturating_sub(begun.elapsed());
        let script = call("await_exit", &[processes, &grace.as_millis().to_string()]);
        let command = Command::shell(script).timeout(grace + TIMEOUT).as_root();
        Ok(node.remote.run(&command).await?.stdout.is_empty())
    }

    /// Stops the process and proves that it is stopped. The host continues it after
    /// `limit` if nothing else does.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it is not running or does not stop.
    pub async fn pause(&self, node: &Node, limit: Duration) -> Result<String, DbError> {
        self.signal(node, Signalling::Pause(limit)).await
    }

    /// Lets the process go on and proves that it does.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it is not running or does not go on, or when something else has continued
    /// it before.
    pub async fn resume(&self, node: &Node) -> Result<String, DbError> {
        self.signal(node, Signalling::Resume).await
    }

    /// Proves that the process that was last started is no more.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it is still there after two seconds.
    pub async fn prove_gone(&self, node: &Node) -> Result<String, DbError> {
        run(node, call("prove_gone", &[&self.pid_file()])).await
    }

    /// Proves that the process, which stopped itself, is stopped.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it is not running, or is not stopped after two seconds.
    pub async fn prove_stopped(&self, node: &Node) -> Result<String, DbError> {
        let proof = SIGNALS.call("prove_stopped", &[&self.pause_file()]);
        run(node, self.find() + &proof).await
    }

    /// Proves that the process that was last started has not ended.
    ///
    /// # Errors
    ///
    /// [`DbError`] when it has.
    pub async fn prove_alive(&self, node: &Node) -> Result<(), DbError> {
        let script = call("prove_alive", &[&self.pid_file()]);
        run(node, script).await.map(drop)
    }

    /// Writes a file into one of the directories: as root, or as the system's user where that may
    /// write itself.
    ///
    /// # Errors
    ///
    /// [`DbError`] when the host refuses.
    pub async fn put(
        &self,
        node: &Node,
        path: &str,
        text: impl Into<Vec<u8>>,
    ) -> Result<(), DbError> {
        let user = if path.starts_with(&self.data()) {
            as_user(self.user)
        } else {
            String::new()
        };
        let script = format!(
            "{}{user} tee {} >/dev/null",
            self.directories(),
            quote(path)
        );
        let command = Command::shell(script)
            .stdin(text)
            .timeout(TIMEOUT)
            .as_root();
        node.remote.run(&command).await?;
        Ok(())
    }

    /// The end of the log, for an error message.
    pub async fn last_words(&self, node: &Node) -> String {
        let script = format!("tail -n 3 {} 2>/dev/null", quote(&self.log()));
        run(node, script).await.unwrap_or_default()
    }
}

/// A script for a function of [`SIGNALS`] that finds its processes itself.
pub(crate) fn call(function: &str, arguments: &[&str]) -> String {
    PROCESS.to_string() + &SIGNALS.call(function, arguments)
}

async fn run(node: &Node, script: String) -> Result<String, DbError> {
    let command = Command::shell(script).timeout(TIMEOUT).as_root();
    Ok(node.remote.run(&command).await?.stdout.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// What the script says of a process, and how it ends.
    fn is_gone(pid: u32) -> (Option<i32>, String) {
        let script = call("await_gone", &[&pid.to_string()]);
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        let both = [output.stdout, output.stderr].concat();
        (
            output.status.code(),
            String::from_utf8_lossy(&both).into_owned(),
        )
    }

    /// A program whose first thread ends while another one sleeps.
    const FIRST_THREAD_ENDS: &str = "\
        #include <pthread.h>\n\
        #include <unistd.h>\n\
        static void *nap(void *none) { sleep(60); return none; }\n\
        int main(void) {\n\
            pthread_t other;\n\
            pthread_create(&other, 0, nap, 0);\n\
            pthread_exit(0);\n\
        }\n";

    #[test]
    fn a_process_is_there_until_its_last_thread_has_ended() {
        let directory = tempfile::tempdir().unwrap();
        let place = directory.path();
        let (source, program) = (place.join("threads.c"), place.join("threads"));
        std::fs::write(&source, FIRST_THREAD_ENDS).unwrap();
        let mut compiler = Command::new("cc");
        let compiled = compiler.args(["-pthread", "-o"]).args([&program, &source]);
        assert!(compiled.status().unwrap().success());
        let mut child = Command::new(&program).spawn().unwrap();
        let status = format!("/proc/{}/status", child.id());
        let begun = std::time::Instant::now();
        while !std::fs::read_to_string(&status)
            .unwrap()
            .contains("State:\tZ")
        {
            assert!(begun.elapsed() < TIMEOUT, "it is no zombie");
            std::thread::sleep(Duration::from_millis(5));
        }
        let (code, said) = is_gone(child.id());
        assert!(code == Some(7) && said.contains("survives"), "{said}");
        child.kill().unwrap();
        let (code, said) = is_gone(child.id());
        assert!(code == Some(0) && said.contains("is gone"), "{said}");
        child.wait().unwrap();
    }
}
