//! What each node returned to its final reads, and whether the nodes agree.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::calls::Calls;
use checkers::history::{F, Kind, Op, Value};

use crate::systems::error::ErrorKind;

/// The last response of each node to the final read of each object.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Replicas(BTreeMap<(F, Option<Value>), Responses>);

/// By node: the value, or the error if no attempt succeeded.
type Responses = BTreeMap<Arc<str>, Result<Value, String>>;

/// The nodes at which a final read failed.
pub(crate) struct Unread<'r> {
    pub nodes: Vec<&'r str>,
    /// The first error.
    pub error: &'r str,
    /// How many other nodes served all their reads.
    pub served: usize,
    /// Whether one of these nodes served its other reads.
    pub is_partial: bool,
}

/// A final read that failed at one node, and that another served.
pub(crate) struct Refusal<'r> {
    pub f: &'r F,
    pub key: &'r Value,
    pub node: &'r Arc<str>,
    pub served_by: &'r str,
}

/// Whether a node has responded with this error. Silence may only show that it is slow.
pub(crate) fn is_refusal(error: &str) -> bool {
    let kind = ErrorKind::parse(error);
    !kind.is_silence() && !kind.is_slowness()
}

/// The elements of a set come in any order.
pub(crate) fn sorted(mut value: Value) -> Value {
    if let Value::List(elements) = &mut value {
        elements.sort_unstable();
    }
    value
}

impl Replicas {
    pub(super) fn of(calls: &Calls) -> Self {
        let begun = super::audit::final_phase(calls).map_or(usize::MAX, |phase| phase.index);
        let finals =
            ["final-read", "final-read-set", "final-read-counter"].map(|f| calls.function(f));
        let poll = calls.function("poll");
        let mut replicas = Self::default();
        for (call, f) in (0..).zip(&calls.f) {
            if finals.contains(&Some(*f)) || Some(*f) == poll && calls.index(call) > begun {
                calls.ops(call).1.iter().for_each(|end| replicas.take(end));
            }
        }
        replicas
    }

    /// Takes the next event of a final read.
    pub(crate) fn take(&mut self, op: &Op) {
        // States after different positions of a log need not be equal.
        let is_comparable = op.kind != Kind::Invoke
            && !matches!(op.f.as_str(), "txn" | "read")
            && op.value.get("version").is_none();
        let Some(node) = op.node.clone().filter(|_| is_comparable) else {
            return;
        };
        let responses = self.0.entry((op.f.clone(), op.key.clone())).or_default();
        if op.kind == Kind::Ok {
            let mut value = sorted(op.value.clone());
            // A log is polled batch by batch.
            if op.f == "poll"
                && let Some(log) = op.key.as_ref().and_then(Value::as_str)
            {
                let earlier = responses
                    .get(&node)
                    .and_then(|response| response.as_ref().ok());
                let batches = earlier
                    .into_iter()
                    .chain([&value])
                    .filter_map(|batch| batch.get(log)?.as_list());
                value = Value::map([(log, Value::List(batches.flatten().cloned().collect()))]);
            }
            responses.insert(node, Ok(value));
        } else {
            responses
                .entry(node)
                .or_insert_with(|| Err(op.error.clone().unwrap_or_default()));
        }
    }

    /// Which nodes could not be read, and why.
    pub(crate) fn unread(&self) -> Option<Unread<'_>> {
        let mut responses = self.0.values().flatten();
        let all: BTreeSet<&str> = responses.clone().map(|(node, _)| &**node).collect();
        let mut failed = responses
            .clone()
            .filter_map(|(node, response)| Some((&**node, response.as_ref().err()?)));
        let nodes: BTreeSet<&str> = failed.clone().map(|(node, _)| node).collect();
        let (_, error) = failed.next()?;
        Some(Unread {
            served: all.len() - nodes.len(),
            is_partial: responses
                .any(|(node, response)| response.is_ok() && nodes.contains(&**node)),
            nodes: Vec::from_iter(nodes),
            error,
        })
    }

    /// The first refusal of each node.
    pub(crate) fn refusals(&self) -> Vec<Refusal<'_>> {
        let mut first = BTreeMap::new();
        for ((f, key), responses) in &self.0 {
            let served = responses.iter().find(|(_, response)| response.is_ok());
            let Some((key, (served_by, _))) = key.as_ref().zip(served) else {
                continue;
            };
            for (node, response) in responses {
                if response.is_err() {
                    first.entry(node).or_insert(Refusal {
                        f,
                        key,
                        node,
                        served_by,
                    });
                }
            }
        }
        first.into_values().collect()
    }

    /// Whether some object was read at two nodes.
    pub(crate) fn are_compared(&self) -> bool {
        self.0.values().any(|responses| responses.len() > 1)
    }

    /// Which nodes differ, if any do: `n1 differs from n2, n3`.
    pub(crate) fn difference(&self) -> Option<String> {
        let differs = |responses: &&Responses| {
            let mut values = responses.values().flatten();
            values
                .next()
                .is_some_and(|first| values.any(|value| value != first))
        };
        // Nodes that were asked for the same objects are one shard.
        let mut shards: Vec<BTreeMap<&str, Vec<&Value>>> = Vec::new();
        for responses in self.0.values().filter(differs) {
            let known = shards
                .iter()
                .position(|held| responses.keys().any(|node| held.contains_key(&**node)));
            let at = known.unwrap_or_else(|| {
                shards.push(BTreeMap::new());
                shards.len() - 1
            });
            for (node, response) in responses {
                if let Ok(value) = response {
                    shards[at].entry(node).or_default().push(value);
                }
            }
        }
        let differences = Vec::from_iter(shards.into_iter().filter_map(difference));
        (!differences.is_empty()).then(|| differences.join("; "))
    }
}

/// Names the groups of nodes that hold the same, the smallest first; none if there is one group.
pub(crate) fn difference<'n, T: PartialEq>(
    held: impl IntoIterator<Item = (&'n str, T)>,
) -> Option<String> {
    let mut groups: Vec<(T, Vec<&str>)> = Vec::new();
    for (node, state) in held {
        match groups.iter_mut().find(|(other, _)| *other == state) {
            Some((_, nodes)) => nodes.push(node),
            None => groups.push((state, vec![node])),
        }
    }
    groups.sort_by_key(|(_, nodes)| nodes.len());
    let ((_, first), others) = groups.split_first().filter(|_| groups.len() > 1)?;
    let others: Vec<String> = others.iter().map(|(_, nodes)| nodes.join(", ")).collect();
    let verb = if first.len() == 1 {
        "differs"
    } else {
        "differ"
    };
    Some(format!(
        "{} {verb} from {}",
        first.join(", "),
        others.join(" and from ")
    ))
}
