//! Records operations from several threads.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};

use crate::history::{F, History, Kind, Op, Process, Value};

/// Records a history. Each thread is a process.
#[derive(Debug, Default)]
pub struct Recorder(Mutex<Log>);

#[derive(Debug, Default)]
struct Log {
    ops: Vec<Op>,
    /// Threads whose last operation completed. Any other continues as a new process.
    idle: HashMap<ThreadId, u32>,
    processes: u32,
}

impl Log {
    fn push(&mut self, op: Op) {
        let index = self.ops.len();
        self.ops.push(Op {
            index,
            time: index as u64,
            ..op
        });
    }
}

impl Recorder {
    /// Runs an operation and records its result. `()` stands for no argument or no result.
    pub fn record<R: Into<Value> + Clone>(
        &self,
        f: &'static str,
        value: impl Into<Value>,
        run: impl FnOnce() -> R,
    ) -> R {
        let Ok(result) = self.try_record(f, (), value, || Ok::<R, std::convert::Infallible>(run()));
        result
    }

    /// The same on a key. After an error or a panic, the outcome is unknown.
    ///
    /// # Errors
    ///
    /// That of `run`.
    pub fn try_record<R: Into<Value> + Clone, E>(
        &self,
        f: &'static str,
        key: impl Into<Value>,
        value: impl Into<Value>,
        run: impl FnOnce() -> Result<R, E>,
    ) -> Result<R, E> {
        let (key, value) = (
            Some(key.into()).filter(|key| *key != Value::Nil),
            value.into(),
        );
        let (thread, mut log) = (thread::current().id(), self.log());
        let process = log.idle.remove(&thread).unwrap_or(log.processes);
        log.processes = log.processes.max(process + 1);
        let op = Op {
            index: 0,
            time: 0,
            process: Process::Client(process),
            kind: Kind::Invoke,
            f: F::new(f),
            key,
            value,
            node: None,
            error: None,
        };
        log.push(op.clone());
        drop(log);
        let result = run()?;
        let (value, mut log) = (result.clone().into(), self.log());
        log.push(Op {
            kind: Kind::Ok,
            value,
            ..op
        });
        log.idle.insert(thread, process);
        Ok(result)
    }

    /// The history so far.
    #[expect(
        clippy::missing_panics_doc,
        reason = "the recorder keeps the rules of histories"
    )]
    pub fn history(&self) -> History {
        History::new(self.log().ops.clone())
            .expect("a process has one open operation")
            .without_times()
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
