//! Which node led when, from the status reports of the nodes in a history.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::history::{Nanos, Value};

/// A time during which a node said that it was the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lead {
    pub(crate) node: String,
    pub(crate) from: Nanos,
    /// The last report that says so.
    pub(crate) to: Nanos,
}

/// All such times, in the order of their beginnings. Two may overlap: that is a split brain.
pub(crate) fn leads(calls: &Calls) -> Vec<Lead> {
    let mut leads: Vec<Lead> = Vec::new();
    // The place of the time that is not over yet.
    let mut open: BTreeMap<String, usize> = BTreeMap::new();
    for op in calls.nemesis().iter().filter(|op| op.f == *"status") {
        let Value::Map(nodes) = &op.value else {
            continue;
        };
        let leaders = nodes.iter().filter(|(_, status)| is_leader(status));
        let leaders: Vec<&str> = leaders.map(|(node, _)| &**node).collect();
        open.retain(|node, _| leaders.contains(&node.as_str()));
        for node in leaders {
            let place = *open.entry(node.to_owned()).or_insert(leads.len());
            match leads.get_mut(place) {
                Some(lead) => lead.to = op.time,
                None => leads.push(Lead {
                    node: node.to_owned(),
                    from: op.time,
                    to: op.time,
                }),
            }
        }
    }
    leads
}

fn is_leader(status: &Value) -> bool {
    let Value::Map(fields) = status else {
        return false;
    };
    let role = fields.get("role").and_then(Value::as_str);
    role.is_some_and(|role| matches!(role, "leader" | "primary" | "master"))
}

#[cfg(test)]
mod tests {
    use checkers::history::{Format, History};

    use super::*;

    #[test]
    fn two_leaders_at_once_are_two_times() {
        let status = |time, leaders: &[&str]| {
            let role = |node: &str| {
                let role = if leaders.contains(&node) {
                    "leader"
                } else {
                    "follower"
                };
                format!("\"{node}\":{{\"role\":\"{role}\"}}")
            };
            let roles = ["n1", "n2"].map(role).join(",");
            format!(
                "{{\"index\":{time},\"time\":{time},\"process\":\"nemesis\",\"type\":\"info\",\
                 \"f\":\"status\",\"value\":{{{roles}}}}}\n"
            )
        };
        let text: String = [
            status(1, &["n1"]),
            status(2, &["n1", "n2"]),
            status(3, &["n2"]),
            status(4, &["n1"]),
        ]
        .concat();
        let read = Format::JsonLines.read(text.as_bytes(), Default::default());
        let ops = read.expect("it is a history").ops;
        let calls = Calls::of(&History::new(ops).expect("it is lawful"));
        let found = leads(&calls);
        let found: Vec<_> = found.iter().map(|l| (&*l.node, l.from, l.to)).collect();
        assert_eq!(found, [("n1", 1, 2), ("n2", 2, 3), ("n1", 4, 4)]);
    }
}
