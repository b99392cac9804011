//! An operation of a finding, in words.

use checkers::calls::Calls;
use checkers::calls::functions::Access;
use checkers::history::{Kind, Nanos, Value};

use super::Step;
use super::cause::Act;
use crate::report::timeline::words;
use crate::systems::clients::ANY_NODE;

/// A fault may have come during an operation that took this long.
const SLOW: Nanos = 50_000_000;

#[derive(Clone)]
pub(super) struct Operation {
    pub call: u32,
    pub index: usize,
    pub f: String,
    pub node: Option<String>,
    /// The history names no node, so `node` is only the one that was asked.
    pub is_forwarded: bool,
    /// Such as `write 7`.
    pub what: String,
    /// What it wrote, or read.
    pub value: Value,
    /// What it read, or replaced by a compare-and-set.
    pub seen: Option<Value>,
    pub is_write: bool,
    pub outcome: Kind,
    pub error: Option<String>,
    pub began: Nanos,
    pub ended: Nanos,
    pub is_proof: bool,
    pub response: Option<String>,
}

impl Operation {
    pub(super) fn of(calls: &Calls, call: u32, is_proof: bool) -> Self {
        let (invocation, completion) = calls.ops(call);
        let end = completion.as_ref().unwrap_or(&invocation);
        // A renewal without a TTL has changed nothing.
        let is_write = Access::of(invocation.f.as_str(), &invocation.value) == Access::Writes
            && !(end.f == "renew" && end.kind == Kind::Ok && end.value == Value::Nil);
        let node = end.node.as_deref().or(invocation.node.as_deref());
        let node = node.filter(|node| *node != ANY_NODE).map(str::to_owned);
        Self {
            call,
            index: invocation.index,
            f: invocation.f.to_string(),
            is_forwarded: node.is_none(),
            node,
            what: words(&invocation, Some(end).filter(|end| end.kind == Kind::Ok)),
            value: match (invocation.f.as_str(), invocation.value.as_list()) {
                ("cas", Some([_, new])) => new.clone(),
                _ if is_write => invocation.value.clone(),
                _ => end.value.clone(),
            },
            seen: match (invocation.f.as_str(), invocation.value.as_list()) {
                _ if end.kind != Kind::Ok => None,
                ("cas", Some([old, _])) => Some(old.clone()),
                _ => (!is_write).then(|| end.value.clone()),
            },
            is_write,
            outcome: calls.outcome[call as usize],
            error: end.error.clone(),
            began: invocation.time,
            ended: end.time,
            is_proof,
            response: None,
        }
    }

    pub(super) fn act(&self) -> Act<'_> {
        Act {
            node: self.node.as_deref(),
            is_forwarded: self.is_forwarded,
            is_write: self.is_write,
            has_value: self.seen.as_ref().is_some_and(|seen| *seen != Value::Nil),
            began: self.began,
            ended: self.ended,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.outcome == Kind::Fail
    }

    pub(super) fn is_ok(&self) -> bool {
        self.outcome == Kind::Ok
    }

    pub(super) fn is_read(&self) -> bool {
        self.is_ok() && !self.is_write
    }

    pub(super) fn is_delete(&self) -> bool {
        matches!(&*self.f, "delete" | "remove")
    }

    pub(super) fn is_final(&self) -> bool {
        self.f.starts_with("final-")
    }

    pub(super) fn is_of_register(&self) -> bool {
        matches!(&*self.f, "read" | "final-read" | "write" | "cas" | "delete")
    }

    pub(super) fn who(&self) -> &str {
        self.node.as_deref().unwrap_or("the cluster")
    }

    pub(super) fn subject(&self) -> &str {
        self.node.as_deref().unwrap_or("The cluster")
    }

    /// What its node did. Of a collection only `element` matters.
    pub(super) fn result(&self, element: Option<&Value>) -> String {
        match (self.outcome, &self.value, element) {
            (Kind::Fail, ..) => format!(
                "refused {} ({})",
                self.what,
                self.error.as_deref().unwrap_or("no reason")
            ),
            (Kind::Info | Kind::Invoke, ..) => {
                format!("got {}, and never acknowledged it", self.what)
            }
            _ if self.f == "renew" && self.is_write => "renewed the lease".to_owned(),
            _ if self.f == "renew" => "answered that the lease had expired".to_owned(),
            _ if self.is_write && self.f != "drain" => format!("acknowledged {}", self.what),
            (_, Value::List(all), Some(element)) if all.contains(element) => {
                format!("returned {element}")
            }
            (_, _, Some(element)) => format!("did not return {element}"),
            (_, Value::List(events), None) if self.f == "watch" => delivered(events),
            (_, Value::Nil, None) => "returned nothing".to_owned(),
            (_, Value::Int(value), None) => format!("returned {value}"),
            // Only the end of a collection tells, but any part of a register's value may.
            (_, value, None)
                if self.is_of_register()
                    && value.as_list().is_none()
                    && value.to_string().len() < 80 =>
            {
                format!("returned {value}")
            }
            _ => format!("answered {}", self.what),
        }
    }

    pub(super) fn fate(&self) -> &'static str {
        if self.has_failed() {
            "was reported as failed"
        } else {
            "was never acknowledged"
        }
    }

    pub(super) fn lost_as(&self) -> &'static str {
        match &*self.f {
            _ if self.is_delete() => "lost delete",
            "send" | "enqueue" => "lost message",
            _ => "lost write",
        }
    }

    pub(super) fn step(&self, element: Option<&Value>) -> Step {
        let when = if self.is_final() {
            " in its final read"
        } else {
            ""
        };
        let invoked = match self.is_ok() && self.ended.saturating_sub(self.began) >= SLOW {
            true => format!(" (invoked at {:.2} s)", self.began as f64 / 1e9),
            false => String::new(),
        };
        Step {
            is_election: false,
            is_operation: true,
            at: if matches!(self.outcome, Kind::Ok | Kind::Fail) {
                self.ended
            } else {
                self.began
            },
            text: format!("{} {}{when}{invoked}", self.who(), self.result(element)),
            is_proof: self.is_proof,
            response: self.response.clone(),
        }
    }
}

/// The revisions of a watch's events, up to where they first go back.
fn delivered(events: &[Value]) -> String {
    let revisions = Vec::from_iter(
        events
            .iter()
            .filter_map(|event| event.as_list()?.first()?.as_int()),
    );
    let rising = revisions.chunk_by(|one, next| one < next).take(2);
    let spans = Vec::from_iter(rising.map(|span| match span {
        [first, .., last] => format!("{first} to {last}"),
        _ => span[0].to_string(),
    }));
    match revisions.len() {
        0 => "delivered no event".to_owned(),
        1 => format!("delivered revision {}", spans[0]),
        _ => format!("delivered revisions {}", spans.join(", then ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_shows_where_it_went_back() {
        for (events, words) in [
            ("[]", "no event"),
            ("[[7,1]]", "revision 7"),
            ("[[7,1],[9,2],[12,3]]", "revisions 7 to 12"),
            ("[[7,1],[9,2],[5,3],[7,1]]", "revisions 7 to 9, then 5 to 7"),
            ("[[7,1],[7,1]]", "revisions 7, then 7"),
        ] {
            let events: Value = serde_json::from_str(events).unwrap();
            assert_eq!(
                delivered(events.as_list().unwrap()),
                format!("delivered {words}")
            );
        }
    }
}
