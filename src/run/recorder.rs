//! The history while it is written.

use std::sync::Arc;

use checkers::history::{Columns, F, Kind, Nanos, Op, Process, Value};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use workloads::finals::Finals;
use workloads::generator::Invocation;

use crate::hosts::NodeState;
use crate::run::watch::Watch;
use crate::store::{Journal, StoreError};

/// Entries go to the journal in groups of this size, or when the loop has to wait.
const JOURNAL_BATCH: usize = 512;

/// Random numbers, one source for each role, so that a change of the clients does not change the
/// faults.
#[derive(Debug)]
pub struct Seeds {
    seed: u64,
}

impl Seeds {
    /// All random numbers of a run come from this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed }
    }

    /// The source for a role, such as `"load"` or `"faults"`.
    pub(crate) fn source(&self, role: &str) -> ChaCha8Rng {
        // FNV-1a is stable over builds and platforms; the standard hasher is not.
        let stream = role.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
        let mut source = ChaCha8Rng::seed_from_u64(self.seed);
        source.set_stream(stream);
        source
    }
}

/// Keeps the history: on disk if there is a journal, else in memory as columns.
#[derive(Debug, Default)]
pub struct Recorder {
    /// The entries that came after the last [`forget`](Self::forget).
    ops: Vec<Op>,
    /// How many entries came before them.
    forgotten: usize,
    /// How many of them are kept already.
    kept: usize,
    columns: Columns,
    journal: Option<Journal>,
    journal_open: bool,
    finals: Finals,
    /// This checks the registers while they are recorded.
    pub watch: Option<Watch>,
}

impl Recorder {
    /// Without a journal the history is kept in memory only.
    #[must_use]
    pub fn new(journal: Option<Journal>) -> Self {
        Self {
            journal_open: journal.is_some(),
            journal,
            ..Self::default()
        }
    }

    /// What was recorded since the last [`forget`](Self::forget).
    pub(crate) fn recent(&self) -> &[Op] {
        &self.ops
    }

    /// Forgets the last entries, once they are kept.
    pub(crate) fn forget(&mut self) {
        self.flush();
        self.forgotten += self.ops.len();
        self.ops.clear();
        self.kept = 0;
    }

    /// What the last phase has to know of the history.
    pub(crate) fn finals(&self) -> &Finals {
        &self.finals
    }

    pub(crate) fn record(
        &mut self,
        time: Nanos,
        process: Process,
        kind: Kind,
        operation: Invocation,
        error: Option<String>,
    ) -> &Op {
        let op = Op {
            index: self.forgotten + self.ops.len(),
            error,
            ..operation.event(time, process, kind)
        };
        if let Some(watch) = &mut self.watch {
            watch.take(&op);
        }
        self.finals.take(&op);
        self.ops.push(op);
        if self.ops.len() - self.kept >= JOURNAL_BATCH {
            self.flush();
        }
        self.ops.last().expect("one was just added")
    }

    /// Records something that the control process did outside of any schedule.
    pub(crate) fn note(&mut self, time: Nanos, f: &'static str, value: Value) {
        let operation = Invocation::new(F::new(f), None, value);
        self.record(time, Process::Nemesis, Kind::Info, operation, None);
        self.flush();
    }

    /// Records that the run failed, and why, so that the history says it to whom judges it later.
    pub(crate) fn note_failure(&mut self, time: Nanos, why: &str) {
        let operation = Invocation::new(F::new("phase"), None, Value::str("failed"));
        let why = Some(why.to_owned());
        self.record(time, Process::Nemesis, Kind::Info, operation, why);
        self.flush();
    }

    /// Records something that a node kept, as an operation of a process of its own.
    pub(crate) fn record_node_state(&mut self, time: Nanos, process: u32, state: NodeState) {
        for (kind, value) in [(Kind::Invoke, state.argument), (Kind::Ok, state.result)] {
            let mut read = Invocation::new(F::new(state.f), Some(state.key.clone()), value);
            read.node = Some(Arc::clone(&state.node));
            self.record(time, Process::Client(process), kind, read, None);
        }
        self.flush();
    }

    pub(crate) fn flush(&mut self) {
        let new = &self.ops[self.kept..];
        match &self.journal {
            None => new.iter().for_each(|op| self.columns.op(op)),
            Some(journal) if self.journal_open && !new.is_empty() => {
                self.journal_open = journal.append(new.to_vec());
            }
            Some(_) => {}
        }
        self.kept = self.ops.len();
    }

    /// Whether the disk still takes the history.
    pub(crate) fn is_recording(&self) -> bool {
        self.journal.is_none() || self.journal_open
    }

    /// Ends the recording: the history, if there is no journal, and whether the disk took it, if
    /// there is one.
    pub fn finish(mut self) -> (Columns, Result<(), StoreError>) {
        self.flush();
        let written = self.journal.take().map_or(Ok(()), Journal::finish);
        (self.columns, written)
    }
}
