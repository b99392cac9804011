//! The three standard streams of a client program's process, and its end.

use std::io;
use std::sync::{Arc, Mutex};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader, Lines, Take};
use tokio::net::unix::pipe;
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::Notify;

use super::{END_LIMIT, held};
use crate::secrets::scrub;

/// So much of its standard error is kept.
const LOG_LIMIT: usize = 1 << 20;
/// The most bytes in a line of its standard output.
const LINE_LIMIT: u64 = 256 << 20;

/// The standard input of a process. A line is written at once, by the client that has it, unless the
/// pipe is full: another task for each line would cost more than the line.
pub(super) struct Input {
    pipe: Mutex<Option<Arc<pipe::Sender>>>,
    /// What is not written yet.
    backlog: Mutex<Vec<u8>>,
    has_more: Notify,
}

impl Input {
    pub(super) fn new(stdin: ChildStdin) -> io::Result<Self> {
        let pipe = pipe::Sender::from_owned_fd(stdin.into_owned_fd()?)?;
        Ok(Self {
            pipe: Mutex::new(Some(Arc::new(pipe))),
            backlog: Mutex::default(),
            has_more: Notify::new(),
        })
    }

    /// A process that has ended is known by its output, so that errors say nothing new.
    pub(super) fn send(&self, line: &str) {
        let Some(pipe) = held(&self.pipe).clone() else {
            return;
        };
        let mut backlog = held(&self.backlog);
        let written = match backlog.is_empty() {
            true => pipe.try_write(line.as_bytes()).unwrap_or(0),
            false => 0,
        };
        if written < line.len() {
            backlog.extend(&line.as_bytes()[written..]);
            self.has_more.notify_one();
        }
    }

    /// Ends it.
    pub(super) fn close(&self) {
        held(&self.pipe).take();
        self.has_more.notify_one();
    }

    /// Writes what did not fit in the pipe, until it is closed.
    pub(super) async fn work_off(&self) {
        loop {
            self.has_more.notified().await;
            loop {
                let Some(pipe) = held(&self.pipe).clone() else {
                    return;
                };
                if held(&self.backlog).is_empty() {
                    break;
                }
                if pipe.writable().await.is_err() {
                    return;
                }
                let mut backlog = held(&self.backlog);
                match pipe.try_write(&backlog) {
                    Ok(written) => drop(backlog.drain(..written)),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    Err(_) => return,
                }
            }
        }
    }
}

pub(super) type Output = Lines<Take<BufReader<ChildStdout>>>;

pub(super) fn lines_of(stdout: ChildStdout) -> Output {
    let buffered = BufReader::with_capacity(1 << 16, stdout);
    buffered.take(LINE_LIMIT).lines()
}

/// Returns the next line that a process has printed, or none at the end.
pub(super) async fn next_line(output: &mut Output) -> Result<Option<String>, String> {
    let line = output.next_line().await;
    if output.get_ref().limit() == 0 {
        let limit = LINE_LIMIT >> 20;
        return Err(format!("it printed {limit} MiB without a line break"));
    }
    output.get_mut().set_limit(LINE_LIMIT);
    line.map_err(|error| format!("the output of the client program cannot be read: {error}"))
}

/// Keeps the end of what a process writes to standard error.
pub(super) async fn keep(mut stderr: impl AsyncRead + Unpin, log: Arc<Mutex<Vec<u8>>>) {
    let mut buffer = vec![0; 1 << 16];
    while let Ok(read @ 1..) = stderr.read(&mut buffer).await {
        let mut log = held(&log);
        log.extend(&buffer[..read]);
        let surplus = log.len().saturating_sub(LOG_LIMIT);
        log.drain(..surplus);
    }
}

/// What a process wrote about its end: the last line that names an error, or the last one. Some
/// languages write a stack or their version after it.
pub(super) fn last_words(log: &Mutex<Vec<u8>>) -> String {
    let log = held(log);
    let text = String::from_utf8_lossy(&log);
    let mut lines = text.lines().rev().filter(|line| !line.trim().is_empty());
    let names_an_error = |line: &&str| {
        let line = line.to_lowercase();
        ["error", "panic", "exception"]
            .iter()
            .any(|word| line.contains(word))
    };
    let line = lines.clone().find(names_an_error).or_else(|| lines.next());
    line.map_or(String::new(), |line| {
        format!("; it said: {}", scrub(line.trim()))
    })
}

/// Waits until a process has ended, and ends it with all its children if it does not; how it ended.
pub(super) async fn ended(child: &mut Child) -> String {
    let group = child
        .id()
        .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
    for signal in [Signal::TERM, Signal::KILL] {
        if let Ok(Ok(status)) = tokio::time::timeout(END_LIMIT, child.wait()).await {
            return format!("ended with {status}");
        }
        if let Some(group) = group {
            // It may have ended just now.
            let _gone = kill_process_group(group, signal);
        }
    }
    match child.wait().await {
        Ok(status) => format!("had to be ended ({status})"),
        Err(error) => format!("ended in an unknown way: {error}"),
    }
}
