//! What clients and the operator see of a run besides its history, on the run's clock.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::{Duration, Instant, SystemTime};

use checkers::history::{Op, Process, Value};
use serde::{Deserialize, Serialize};

use super::operator::inspector::Inspector;
use crate::hosts::held;
use crate::wait::ms;

/// The file of a run with its [`LogTimes`].
pub(crate) const LOG_TIMES: &str = "log-times.json";
/// The key under which a history has the output of the step `state`. No server knows it.
pub(crate) const STATE_KEY: &str = "state after an entry of the log";
/// The file of a run with the [`Response`] to each operation of a finding, by the index of its invocation.
pub(crate) const RESPONSES: &str = "responses.json";
/// Older responses are dropped.
const MOST_RESPONSES: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct Notebook {
    opening: OnceLock<Opening>,
    /// The nodes that faults have taken away, and since when.
    away: Mutex<(Vec<usize>, u64)>,
    failovers: Mutex<Failovers>,
    pub(super) inspector: OnceLock<Weak<Inspector>>,
    responses: Mutex<VecDeque<Received>>,
}

/// Set when the clock of a run starts.
#[derive(Debug)]
pub(crate) struct Opening {
    pub at: Instant,
    pub wall: SystemTime,
    pub is_in_lab: bool,
    /// How long a failover may take, if the run tests that.
    pub failover_bound: Option<Duration>,
}

/// When the lines of the nodes' logs were written.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct LogTimes {
    /// When the run began, in milliseconds since 1970.
    pub began_ms: u64,
    /// What the servers see before each key of the history; empty if keys have further parts.
    pub prefix: String,
    /// By path in the run's directory: milliseconds on the run's clock, and how many lines the log had then.
    pub files: BTreeMap<String, Vec<(u64, usize)>>,
}

/// What a run found out about failovers, apart from its load.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Failovers {
    pub fresh: Vec<Fresh>,
    /// How restarts after the run showed that the system elects its leader.
    pub election: Option<String>,
}

/// What fresh clients got from the other nodes while some were away. Times are on the run's clock.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Fresh {
    /// The end of the last round in which no node took a write.
    pub refused_ms: u64,
    /// Whether that was after the bound of a failover.
    #[serde(skip)]
    pub is_past_bound: bool,
    /// Each node's error in that round.
    pub errors: BTreeMap<String, String>,
    /// When a node took a write, and which.
    pub written: Option<(u64, String)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Response {
    /// The node that was asked. It may have forwarded the request.
    pub node: Arc<str>,
    /// Of HTTP, or what a program has attached.
    pub raw: Option<String>,
}

#[derive(Debug)]
struct Received {
    at: Duration,
    process: u32,
    key: Option<Value>,
    response: Response,
}

impl Notebook {
    pub(crate) fn open(&self, opening: Opening) {
        self.opening.get_or_init(|| opening);
    }

    pub(crate) fn opening(&self) -> Option<&Opening> {
        self.opening.get()
    }

    /// None of the reference nodes.
    pub(crate) fn inspector(&self) -> Option<Arc<Inspector>> {
        self.inspector.get()?.upgrade()
    }

    pub(crate) fn failover_bound(&self) -> Option<Duration> {
        self.opening()?.failover_bound
    }

    pub(super) fn now(&self) -> Duration {
        self.opening()
            .map(|opening| opening.at.elapsed())
            .unwrap_or_default()
    }

    pub(crate) fn set_away(&self, nodes: Vec<usize>) {
        let mut away = held(&self.away);
        if away.0 != nodes {
            *away = (nodes, ms(self.now()));
        }
    }

    pub(super) fn away(&self) -> (Vec<usize>, u64) {
        held(&self.away).clone()
    }

    pub(crate) fn failovers(&self) -> MutexGuard<'_, Failovers> {
        held(&self.failovers)
    }

    pub(super) fn receive(&self, process: u32, key: Option<Value>, response: Response) {
        let mut all = held(&self.responses);
        if all.len() == MOST_RESPONSES {
            all.pop_front();
        }
        all.push_back(Received {
            at: self.now(),
            process,
            key,
            response,
        });
    }

    /// Returns the keys of recent operations, at most this many of the newest.
    pub(crate) fn keys(&self, most: usize) -> std::collections::BTreeSet<Value> {
        let mut keys = std::collections::BTreeSet::new();
        for key in held(&self.responses)
            .iter()
            .rev()
            .filter_map(|one| one.key.as_ref())
        {
            if keys.len() == most {
                break;
            }
            keys.insert(key.clone());
        }
        keys
    }

    /// The response to a call. A final read that also counts as an ordinary read has two processes.
    pub(crate) fn response(&self, invocation: &Op, completion: &Op) -> Option<Response> {
        let all = held(&self.responses);
        let [from, to] = [invocation, completion]
            .map(|op| all.partition_point(|one| one.at < Duration::from_nanos(op.time)));
        let during = || {
            all.range(from..to.max(from))
                .rev()
                .filter(|one| one.key == invocation.key)
        };
        let own = during().find(|one| Process::Client(one.process) == invocation.process);
        let found = own
            .or_else(|| during().find(|one| completion.node.as_ref() == Some(&one.response.node)));
        Some(found?.response.clone())
    }
}
