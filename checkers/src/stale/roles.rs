//! The role of each node over time, as far as the nemesis recorded it.
//!
//! Three kinds of entries reveal roles: a fault aimed at the leader that names the node it hit, a
//! promotion that names the new `leader`, and a status that maps nodes to their `role`. Any action
//! of the nemesis may change the leader, so an observation holds only between two actions. Roles
//! are unknown during an action, and between two observations that differ. If several nodes claim
//! to lead, the one with the highest `epoch` does, and the others are "deposed".

use std::collections::BTreeMap;

use crate::faults::{Event, is_remark};
use crate::history::{Nanos, Op, Value};

/// A time between two acts of the nemesis, and the roles in it.
#[derive(Clone, Debug, Default)]
pub(super) struct Period {
    pub(super) from: Nanos,
    roles: BTreeMap<String, String>,
    leader: Option<String>,
    /// Two entries contradict each other.
    doubtful: bool,
}

/// The periods of a history, in order; the first begins at zero.
#[derive(Clone, Debug)]
pub(super) struct Roles {
    pub(super) periods: Vec<Period>,
}

const UNKNOWN: &str = "unknown";

impl Roles {
    /// From the entries of the nemesis.
    ///
    /// **Cost**: linear in its entries.
    pub(super) fn of(entries: &[Op], events: &[Event<'_>]) -> Self {
        let mut periods = vec![Period::default()];
        let begin = |periods: &mut Vec<Period>, from: Nanos| {
            periods.push(Period {
                from,
                ..Period::default()
            });
        };
        // When the last period was last observed.
        let mut observed_at = None;
        // When the acts so far were done. They can overlap each other, and observations.
        let mut acted_until = 0;
        for event in events {
            let before = periods.len() - 1;
            let is_act = !is_remark(event.f.as_str());
            if event.began < acted_until {
                if is_act {
                    acted_until = acted_until.max(event.ended);
                    periods[before] = Period {
                        from: acted_until.saturating_add(1),
                        ..Period::default()
                    };
                }
                continue;
            }
            if is_act {
                acted_until = event.ended;
                let since = periods[before].from;
                // Nothing is known from the beginning of an act to its end.
                begin(&mut periods, event.began.max(since));
                begin(&mut periods, event.ended.saturating_add(1).max(since));
                observed_at = None;
            }
            let after = periods.len() - 1;
            let op = entries.binary_search_by_key(&event.index, |op| op.index);
            if let Some(hit) = op.ok().and_then(|at| hit(&entries[at], event)) {
                periods[before].leads(hit);
            }
            if event.f == "promote"
                && !event.failed
                && let Some(leader) = event.value.get("leader").and_then(Value::as_str)
            {
                periods[after].leads(leader);
            }
            let statuses = statuses(event.value);
            if statuses.is_empty() {
                continue;
            }
            let mut now = periods[after].clone();
            statuses
                .iter()
                .for_each(|(node, role)| now.plays(node, role));
            if now.doubtful && !periods[after].doubtful {
                // It changed after it was last observed.
                if let Some(at) = observed_at {
                    begin(&mut periods, at);
                }
                periods.last_mut().expect("there is one").doubtful = true;
                begin(&mut periods, event.ended.saturating_add(1));
                now = periods.last().expect("it was just begun").clone();
                statuses
                    .iter()
                    .for_each(|(node, role)| now.plays(node, role));
            }
            *periods.last_mut().expect("there is one") = now;
            observed_at = Some(event.ended.saturating_add(1));
        }
        Self { periods }
    }

    /// Whether anything is known of any node.
    pub(super) fn is_silent(&self) -> bool {
        let observed = |s: &Period| !s.doubtful && (s.leader.is_some() || !s.roles.is_empty());
        !self.periods.iter().any(observed)
    }
}

/// The nodes that a status names, and the role of each.
fn statuses(value: &Value) -> Vec<(&str, &str)> {
    let Value::Map(statuses) = value else {
        return Vec::new();
    };
    let epoch = |status: &Value| status.get("epoch").and_then(Value::as_int);
    let leads = |status: &&Value| status.get("role").and_then(Value::as_str) == Some("leader");
    let leaders = statuses.values().filter(leads);
    let highest = leaders.filter_map(epoch).max();
    let named = statuses.iter().filter_map(|(node, status)| {
        let role = status.get("role").and_then(Value::as_str)?;
        let deposed = leads(&status) && epoch(status).is_some() && epoch(status) < highest;
        Some((&**node, if deposed { "deposed" } else { role }))
    });
    named.collect()
}

/// The one node that a fault aimed at the leader hit.
fn hit<'e>(op: &Op, event: &'e Event<'_>) -> Option<&'e str> {
    let target = |value: &Value| value.get("target").and_then(Value::as_str) == Some("leader");
    if event.failed || !target(&op.value) && !target(event.value) {
        return None;
    }
    let groups = event.value.get("groups").and_then(Value::as_list);
    let first = groups
        .and_then(|groups| groups.first())
        .and_then(Value::as_list);
    let listed = first.or_else(|| event.value.get("nodes").and_then(Value::as_list));
    match listed {
        Some([node]) => node.as_str(),
        _ => None,
    }
}

impl Period {
    fn leads(&mut self, node: &str) {
        let other = self.leader.as_deref().is_some_and(|other| other != node);
        let observed = self.roles.get(node).is_some_and(|role| role != "leader");
        self.doubtful |= other || observed;
        self.leader = Some(node.to_owned());
    }

    fn plays(&mut self, node: &str, role: &str) {
        if role == "leader" {
            return self.leads(node);
        }
        let leads = self.leader.as_deref() == Some(node);
        let before = self.roles.insert(node.to_owned(), role.to_owned());
        self.doubtful |= leads || before.is_some_and(|before| before != role);
    }

    /// The role of a node: "leader"; what a status said; "other" for one that is not
    /// the leader, of which no more is known; or "unknown".
    pub(super) fn role(&self, node: &str) -> &str {
        if self.doubtful {
            return UNKNOWN;
        }
        match (self.roles.get(node), self.leader.as_deref()) {
            (Some(role), _) => role,
            (None, Some(leader)) if leader == node => "leader",
            (None, Some(_)) => "other",
            (None, None) => UNKNOWN,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults;

    fn entries(entries: &[(&'static str, Value)]) -> Vec<Op> {
        let op = |(index, (f, value)): (usize, &(&'static str, Value))| {
            Op::nemesis(index, 10 * index as u64, f, value.clone())
        };
        entries.iter().enumerate().map(op).collect()
    }

    fn role_at<'r>(roles: &'r Roles, time: Nanos, node: &str) -> &'r str {
        let at = roles.periods.iter().rfind(|period| period.from <= time);
        at.map_or("", |period| period.role(node))
    }

    #[test]
    fn faults_promotions_and_statuses_tell_who_leads() {
        let nodes = |list: &[&str]| Value::List(list.iter().map(|node| (*node).into()).collect());
        let entries = entries(&[
            ("phase", "load".into()),
            ("kill", Value::map([("target", "leader".into())])),
            ("kill", Value::map([("nodes", nodes(&["n1"]))])),
            ("promote", Value::Nil),
            ("promote", Value::map([("leader", "n2".into())])),
            (
                "status",
                Value::map([("n3", Value::map([("role", "follower".into())]))]),
            ),
            ("heal", Value::Nil),
            ("heal", Value::Nil),
        ]);
        let roles = Roles::of(&entries, &faults::events_of(entries.iter()));
        assert!(!roles.is_silent());
        let role = |time: Nanos, node: &'static str| role_at(&roles, time, node);
        assert_eq!([role(5, "n1"), role(5, "n2")], ["leader", "other"]);
        assert_eq!(role(15, "n1"), "unknown", "while it is killed");
        assert_eq!(role(25, "n1"), "unknown", "nobody said who leads then");
        assert_eq!(
            ["n1", "n2", "n3"].map(|node| role(45, node)),
            ["other", "leader", "follower"]
        );
        assert_eq!(role(75, "n2"), "unknown", "the heal may have changed it");
    }

    #[test]
    fn between_observations_that_differ_nothing_is_known() {
        let observed = |leaders: &[(&'static str, i64)]| {
            let status = |(node, epoch): &(&'static str, i64)| {
                let status = [("role", "leader".into()), ("epoch", Value::Int(*epoch))];
                (*node, Value::map(status))
            };
            let leaders: Vec<_> = leaders.iter().map(status).collect();
            ("status", Value::map(leaders))
        };
        let entries = entries(&[
            ("status", Value::Nil),
            observed(&[("n1", 1)]),
            ("status", Value::Nil),
            observed(&[("n1", 1)]),
            ("status", Value::Nil),
            observed(&[("n1", 1), ("n2", 2)]),
            ("status", Value::Nil),
            observed(&[("n1", 1), ("n2", 2)]),
        ]);
        let roles = Roles::of(&entries, &faults::events_of(entries.iter()));
        let role = |time: Nanos, node: &'static str| role_at(&roles, time, node);
        assert_eq!(role(5, "n1"), "leader");
        assert_eq!(role(25, "n1"), "leader");
        assert_eq!(
            role(45, "n1"),
            "unknown",
            "n2 took over some time in between"
        );
        assert_eq!([role(65, "n1"), role(65, "n2")], ["deposed", "leader"]);
    }

    #[test]
    fn two_leaders_at_once_tell_nothing() {
        let lead = || Value::map([("role", "leader".into())]);
        let both = Value::map([("n1", lead()), ("n2", lead())]);
        let entries = entries(&[("status", both)]);
        let roles = Roles::of(&entries, &faults::events_of(entries.iter()));
        assert!(roles.is_silent());
    }
}
