//! The trait of clients, and the outcomes of operations.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use workloads::generator::Invocation;

use super::error::{ErrorKind, REFERENCE_TIMEOUT};

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It happened, with this result.
    Ok(Value),
    /// It certainly did not happen, and will not.
    Fail(String),
    /// It may have happened, or may yet.
    Info(String),
}

impl Outcome {
    /// What came of an operation when nothing promises that it did not happen: that is unknown,
    /// unless it only reads, and so has changed nothing.
    #[must_use]
    pub fn unknown(reason: String, only_reads: bool) -> Self {
        if only_reads {
            Self::Fail(reason)
        } else {
            Self::Info(reason)
        }
    }
}

/// Why a request has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoAnswer {
    /// Nothing was sent, for this reason.
    NotSent(String),
    /// No answer came in time.
    TimedOut,
    /// The connection ended, for this reason; the request may have arrived.
    Lost(String),
}

impl NoAnswer {
    /// There is no connection.
    #[must_use]
    pub fn not_connected() -> Self {
        Self::NotSent(ErrorKind::NotConnected.to_string())
    }

    /// How an operation ended whose last request has no answer.
    #[must_use]
    pub fn outcome(self, only_reads: bool) -> Outcome {
        match self {
            Self::NotSent(reason) => Outcome::Fail(reason),
            Self::TimedOut => Outcome::unknown(REFERENCE_TIMEOUT.into(), only_reads),
            Self::Lost(reason) => Outcome::unknown(reason, only_reads),
        }
    }
}

/// How one operation ended, and which node was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// How it ended.
    pub outcome: Outcome,
    /// The node that was asked.
    pub node: Option<Arc<str>>,
}

impl Reply {
    /// That of an operation that cannot be asked, and of which nothing was sent.
    #[must_use]
    pub fn not_sent(op: &Invocation, reason: String) -> Self {
        Self {
            outcome: Outcome::Fail(reason),
            node: op.node.clone(),
        }
    }
}

/// One connection, one process, one operation at a time. It never asks twice.
///
/// Every error is [`Outcome::Info`] unless the system's table of definite errors says
/// otherwise; an operation that only reads may [`Outcome::Fail`] on any error, having changed
/// nothing. Closing is `Drop`.
pub trait Client: Send {
    /// Performs one operation within `timeout`.
    fn invoke(&mut self, op: &Invocation, timeout: Duration) -> impl Future<Output = Reply> + Send;
}

/// Opens clients, one for each process.
pub trait Connect: Send + Sync {
    /// The clients it opens.
    type Client: Client + 'static;

    /// A client for that process; `worker` counts the slots from zero and stays the same when
    /// a crashed process is replaced by a new one.
    fn open(&self, worker: usize, process: u32) -> Self::Client;

    /// Why the run must end at once and proves nothing, if that is so.
    fn trouble(&self) -> Option<&str> {
        None
    }

    /// Whether the final read for the read `f` returns a node's own state. Otherwise it is the same
    /// request as `f`, and counts as one.
    fn reads_locally(&self, _f: &str) -> bool {
        true
    }

    /// Whether a `final-read` whose value is a list of keys returns a list of their values.
    #[doc(hidden)]
    fn reads_many(&self) -> bool {
        false
    }
}

/// A client of any system.
pub struct AnyClient(Box<dyn Boxed>);

/// Opens the clients of any system.
#[derive(Clone)]
pub struct AnyConnect(pub(super) Arc<dyn Connect<Client = AnyClient>>);

type Answer<'a> = Pin<Box<dyn Future<Output = Reply> + Send + 'a>>;

/// What a [`Client`] is as a trait object.
trait Boxed: Send {
    fn invoke<'a>(&'a mut self, op: &'a Invocation, timeout: Duration) -> Answer<'a>;
}

impl<C: Client> Boxed for C {
    fn invoke<'a>(&'a mut self, op: &'a Invocation, timeout: Duration) -> Answer<'a> {
        Box::pin(Client::invoke(self, op, timeout))
    }
}

impl AnyClient {
    pub(super) fn new(client: impl Client + 'static) -> Self {
        Self(Box::new(client))
    }
}

impl Connect for AnyConnect {
    type Client = AnyClient;

    fn open(&self, worker: usize, process: u32) -> AnyClient {
        self.0.open(worker, process)
    }

    fn trouble(&self) -> Option<&str> {
        self.0.trouble()
    }

    fn reads_locally(&self, f: &str) -> bool {
        self.0.reads_locally(f)
    }

    fn reads_many(&self) -> bool {
        self.0.reads_many()
    }
}

impl Client for AnyClient {
    async fn invoke(&mut self, op: &Invocation, timeout: Duration) -> Reply {
        self.0.invoke(op, timeout).await
    }
}

/// The clients of a run.
#[derive(Clone, Copy, Debug)]
pub struct Clientele {
    /// Whose words they speak: workloads share words that mean different objects.
    pub workload: &'static str,
    /// Which node each asks.
    pub route: Route,
    /// How many there are at once.
    pub slots: u32,
    /// All chance of theirs comes from this number.
    pub seed: u64,
}

/// Which node a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Writes and reads go to the node that the client takes for the leader. That node must confirm
    /// it when the client connects.
    Leader,
    /// Writes go to the leader; each client reads at one node, always the same.
    Pinned,
    /// Writes go to the leader; each read goes to a random node.
    Random,
}
