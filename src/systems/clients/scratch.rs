//! Writes that are in no history: they show which node takes writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use checkers::history::Value;

use super::program::{Programs, Seat};
use super::request::Request;
use super::{Answer, Link, Shared, Way};
use crate::systems::description::own::BATCH;
use crate::systems::shards::pinned;

/// Returns a number that no other client has, not even one of the load.
pub(super) fn new_client() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(1 << 30);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl Shared {
    /// A write of the workload, to a key that the load does not use.
    pub(in crate::systems) fn scratch_write(&self, shard: usize) -> Option<Request> {
        let operations = workloads::find(self.names.workload)?.operations;
        let f = ["write", "add", "enqueue", "send", "increment", "txn", BATCH]
            .into_iter()
            .find(|f| operations.contains(f))?;
        let name = match self.names.shards.members() {
            [] => "scratch".to_owned(),
            _ => self.names.shards.name(pinned("scratch", shard)),
        };
        let key = format!("{}{name}", self.names.prefix);
        let step = if self.options.client.capabilities().lacks_append {
            "w"
        } else {
            "append"
        };
        let (key, value) = match f {
            "txn" => (
                None,
                Value::List(vec![Value::List(vec![
                    Value::str(step),
                    Value::str(&key),
                    Value::Int(1),
                ])]),
            ),
            BATCH => (None, Value::Nil),
            _ => (Some(key), Value::Int(1)),
        };
        Some(Request::new(f, key, value))
    }

    /// A client that shares no connection with any other; of these processes, if there are any.
    pub(in crate::systems) fn fresh_link(
        self: &Arc<Self>,
        programs: Option<&Arc<Programs>>,
    ) -> Link {
        let client = new_client();
        let mut link = self.open(client);
        if let Some(programs) = programs {
            link.way = Way::Program(Seat::new(Arc::clone(programs), client));
        }
        link
    }
}

impl Answer {
    /// Returns the result, or why there is none.
    pub(in crate::systems) fn into_result(self) -> Result<Value, String> {
        match self {
            Self::Ok(value) => Ok(value),
            Self::NotLeader(_) => Err("it is read-only".to_owned()),
            other => Err(other.error().unwrap_or_default().to_owned()),
        }
    }

    /// Why it is not ok.
    pub(in crate::systems) fn error(&self) -> Option<&str> {
        match self {
            Self::Ok(_) => None,
            Self::NotLeader(_) => Some("not the leader"),
            Self::Fail(error) | Self::Unknown(error) => Some(&error.text),
            Self::Nonsense(why) => Some(why),
        }
    }
}
