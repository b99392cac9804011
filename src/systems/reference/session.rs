//! The logic of a client process: its requests, the choice of nodes, and the outcomes. It has no socket:
//! [`super::client`] sends the requests over HTTP, [`super::simulated`] in memory.

use std::collections::HashMap;
use std::sync::Arc;

use checkers::history::Value;
use fixtures::protocol::{Context, ErrorCode, OpError, Request, RequestId, Response};
use workloads::generator::Invocation;

use super::{ClusterKind, Directory, words};
use crate::systems::client::{Clientele, NoAnswer, Outcome, Reply};
use crate::systems::routing::{RouteFeedback, Router, Routing};

/// The errors of a node, and whether each promises that a write did not happen and never will.
pub(in crate::systems) fn errors() -> Vec<(String, bool)> {
    let row = |code: ErrorCode| (format!("{code:?}"), code.definite());
    ErrorCode::ALL.iter().copied().map(row).collect()
}

/// What all clients of a run share.
pub(super) struct Sessions {
    routing: Routing,
    workload: &'static str,
}

impl Sessions {
    /// All slots begin by believing that the first of the nodes leads.
    pub(super) fn new(
        names: impl IntoIterator<Item = Arc<str>>,
        clientele: Clientele,
        directory: Arc<Directory>,
        kind: ClusterKind,
    ) -> Self {
        let routing = Routing::new(names, clientele, directory);
        let routing = match kind {
            ClusterKind::WithLeader => routing,
            ClusterKind::Peers | ClusterKind::Sharded => routing.among_equals(false),
        };
        Self {
            routing,
            workload: clientele.workload,
        }
    }

    pub(super) fn open(&self, slot: usize, process: u32) -> Session {
        Session {
            router: self.routing.open(slot, process),
            workload: self.workload,
            process,
            number: 0,
            seen: 0,
            contexts: HashMap::new(),
        }
    }
}

/// One process, one operation at a time.
pub(super) struct Session {
    router: Router,
    workload: &'static str,
    process: u32,
    number: u64,
    /// The log position that this client's reads must not fall behind, where nodes read for a
    /// session.
    seen: u64,
    /// By register, where versions are kept apart: what this client read of it last, which its
    /// next write replaces.
    contexts: HashMap<String, Context>,
}

/// A request and the node that it goes to.
pub(super) struct Asked {
    pub(super) position: usize,
    /// The time from the client to that node.
    pub(super) way: std::time::Duration,
    pub(super) request: Request,
    /// What the workload gave the operation.
    argument: Value,
}

impl Session {
    /// The request for an operation, and its node.
    ///
    /// # Errors
    ///
    /// The client's reply, if the system has no such operation and nothing must be sent.
    pub(super) fn ask(&mut self, op: &Invocation) -> Result<Asked, Reply> {
        let operation = words::operation(op, self.workload, self.process);
        let operation = operation.map_err(|reason| Reply::not_sent(op, reason))?;
        let position = (self.router).choose(op.node.as_ref(), operation.is_read());
        self.number += 1;
        let id = RequestId {
            client: u64::from(self.process),
            number: self.number,
        };
        Ok(Asked {
            position,
            way: self.router.way(op.node.as_ref(), position),
            argument: op.value.clone(),
            request: Request {
                id,
                context: self.contexts.get(operation.key()).cloned(),
                op: operation,
                seen: Some(self.seen),
                quorum: None,
            },
        })
    }

    /// The reply of the client, given the answer.
    pub(super) fn conclude(&mut self, asked: &Asked, answer: Result<Response, NoAnswer>) -> Reply {
        self.router.feedback(asked.position, feedback(&answer));
        if let Ok(Response::Done(done)) = &answer {
            self.seen = self.seen.max(done.position);
            if let Some(context) = &done.context {
                let key = asked.request.op.key().to_owned();
                self.contexts.insert(key, context.clone());
            }
        }
        Reply {
            outcome: outcome(answer, asked),
            node: Some(self.router.name(asked.position)),
        }
    }
}

/// What an answer says about who leads.
fn feedback(answer: &Result<Response, NoAnswer>) -> RouteFeedback<'_> {
    match answer {
        Ok(Response::Done(_)) => RouteFeedback::Served,
        Ok(Response::Error(OpError {
            code: ErrorCode::Mismatch,
            ..
        })) => RouteFeedback::Served,
        Ok(Response::Error(error)) => RouteFeedback::NotLeader(error.leader.as_deref()),
        Err(_) => RouteFeedback::NotLeader(None),
    }
}

/// Every error is unknown unless it is in the table; an operation that only reads has failed
/// on any error, having changed nothing.
fn outcome(answer: Result<Response, NoAnswer>, asked: &Asked) -> Outcome {
    let reads = asked.request.op.is_read();
    let unknown = |reason| Outcome::unknown(reason, reads);
    match answer {
        Ok(Response::Done(done)) => Outcome::Ok(words::result(
            done.result,
            &asked.argument,
            &asked.request.op,
        )),
        Ok(Response::Error(OpError { code, message, .. })) => {
            let reason = format!("{code:?}: {message}");
            if code.definite() {
                Outcome::Fail(reason)
            } else {
                unknown(reason)
            }
        }
        Err(no_answer) => no_answer.outcome(reads),
    }
}

#[cfg(test)]
mod tests {
    use fixtures::protocol::Operation;

    use super::*;

    fn asked(op: Operation) -> Asked {
        let id = RequestId {
            client: 0,
            number: 1,
        };
        Asked {
            way: std::time::Duration::ZERO,
            position: 0,
            request: Request::new(id, op),
            argument: Value::Nil,
        }
    }

    fn write() -> Asked {
        asked(Operation::Put {
            key: "r1".into(),
            value: 7,
        })
    }

    fn read() -> Asked {
        asked(Operation::Get { key: "r1".into() })
    }

    fn error(code: ErrorCode) -> Result<Response, NoAnswer> {
        Ok(Response::Error(OpError {
            code,
            message: String::new(),
            leader: None,
        }))
    }

    #[test]
    fn only_the_table_makes_a_write_fail() {
        for &code in ErrorCode::ALL {
            let failed = matches!(outcome(error(code), &write()), Outcome::Fail(_));
            assert_eq!(failed, code.definite(), "{code:?}");
            assert!(matches!(outcome(error(code), &read()), Outcome::Fail(_)));
        }
    }

    #[test]
    fn silence_is_unknown_unless_nothing_was_sent() {
        let refused = outcome(Err(NoAnswer::not_connected()), &write());
        assert!(matches!(refused, Outcome::Fail(_)));
        for silence in [NoAnswer::TimedOut, NoAnswer::Lost("reset".into())] {
            assert!(matches!(
                outcome(Err(silence.clone()), &write()),
                Outcome::Info(_)
            ));
            assert!(matches!(outcome(Err(silence), &read()), Outcome::Fail(_)));
        }
    }
}
