//! Follows a write: which nodes could have it, and what became of them. Where several faults could explain it, this says nothing.

use checkers::history::Nanos;

use super::super::Step;
use super::super::operations::{Operation, Shape};
use super::{Faults, JUST_AFTER, began, ended, restarts};
use crate::report::html::leaders::leads;
use crate::report::html::windows::Window;
use crate::systems::clients::ANY_NODE;

/// Whether it kept `node` from hearing `source`. A partition with a detail cuts only some links.
fn separates(window: &Window, source: &str, node: &str) -> bool {
    let has = |name: &str| window.nodes.iter().any(|one| one == name);
    match &*window.fault {
        "partition" => window.detail.is_empty() && has(source) != has(node),
        fault => (restarts(window) || fault == "pause") && has(node) && !has(source),
    }
}

/// What a node was while the fault separated it from `source`.
fn absence(window: &Window, source: &str) -> String {
    match &*window.fault {
        "partition" => format!("cut off from {source}"),
        "pause" => "paused".to_owned(),
        _ => "down".to_owned(),
    }
}

/// The nodes that could get a write from `source`, and their restarts until `reader` missed it. None if one that kept running could
/// still be heard then.
fn holders<'w>(
    windows: &'w [Window],
    nodes: &[&'w str],
    (source, [invoked, written]): (&str, [Nanos; 2]),
    (reader, missed): (&str, Nanos),
) -> Option<(Vec<&'w str>, Vec<&'w Window>)> {
    let is_apart = |from: &str, node: &str, at: Nanos| {
        windows
            .iter()
            .any(|window| window.covers(at) && separates(window, from, node))
    };
    let holders = Vec::from_iter(
        nodes
            .iter()
            .copied()
            .filter(|node| !is_apart(source, node, invoked) || !is_apart(source, node, written)),
    );
    let mut crashes = Vec::new();
    for holder in holders
        .iter()
        .filter(|node| !is_apart(reader, node, missed))
    {
        let mut own = windows.iter().filter(|window| {
            restarts(window)
                && window.meets(written, missed)
                && window.nodes.iter().any(|node| node == holder)
        });
        let only = own.next().filter(|_| own.next().is_none())?;
        crashes.extend((!crashes.contains(&only)).then_some(only));
    }
    (1..=2)
        .contains(&crashes.len())
        .then_some((holders, crashes))
}

/// The node that restarted in that time, and when it was back. None unless there was just one restart.
fn only_return(windows: &[Window], from: Nanos, to: Nanos) -> Option<(&str, Nanos)> {
    let all = windows
        .iter()
        .filter(|window| restarts(window) && window.meets(from, to));
    match Vec::from_iter(all)[..] {
        [only] if only.nodes.len() == 1 && ended(only) < to => Some((&only.nodes[0], ended(only))),
        _ => None,
    }
}

impl Faults<'_> {
    /// The first new leader that a fault had kept from a lost write: a sentence after a blank, and the steps that show it.
    pub(in super::super) fn promotion(
        &self,
        write: &Operation,
        missed: Nanos,
    ) -> Option<(String, Vec<Step>)> {
        let all = leads(&self.run.calls);
        // A proxy passed it on to the leader, if there was only one. A new leader serves before a poll sees it.
        let only = || match Vec::from_iter(all.iter().filter(|lead| {
            (lead.from.saturating_sub(2 * JUST_AFTER)..=lead.to).contains(&write.ended)
        }))[..]
        {
            [only] if self.run.verdict.groups().len() > 1 => Some(only),
            _ => None,
        };
        let own = all
            .iter()
            .rfind(|lead| Some(&lead.node) == write.node.as_ref() && lead.from <= write.ended)
            .or_else(only)?;
        let old = &own.node;
        let next = all.iter().find(|lead| {
            lead.node != *old
                && lead.from > own.from
                && lead.to + JUST_AFTER >= write.ended
                && lead.from <= missed + JUST_AFTER
        })?;
        let separates = |window: &&Window| match [old, &next.node]
            .map(|node| window.nodes.contains(node))
        {
            [true, false] => window.fault == "partition",
            [false, true] => restarts(window) || ["partition", "pause"].contains(&&*window.fault),
            _ => false,
        };
        let led = Step::meanwhile(next.from, format!("{} said that it leads", next.node));
        let Some(apart) = self
            .windows
            .iter()
            .filter(separates)
            .find(|window| window.covers(write.ended))
        else {
            // Both said that they lead, so the old one did not just forward it.
            let is_split = next.from <= write.began
                && own.to + JUST_AFTER >= write.ended
                && own.to > next.from + JUST_AFTER;
            let has_one_group = self.run.verdict.groups().len() <= 1;
            let deposing = self
                .windows
                .iter()
                .filter(|window| window.nodes.contains(old) && window.covers(next.from));
            let steps = deposing
                .take(1)
                .map(|window| Step::meanwhile(began(window), self.words(window).0));
            return (is_split && has_one_group).then(|| {
                (
                    format!(
                        " {} had been promoted, but {old} was not fenced and still took writes.",
                        next.node
                    ),
                    steps.chain([led]).collect(),
                )
            });
        };
        // The old leader must have had no time to send it.
        let deposing = self.windows.iter().rfind(|window| {
            window.nodes.contains(old)
                && began(window) <= next.from.min(ended(apart).saturating_add(JUST_AFTER))
                && ended(window) >= write.ended
        })?;
        let mut steps = Vec::from(
            [apart, deposing].map(|window| Step::meanwhile(began(window), self.words(window).0)),
        );
        steps.dedup_by_key(|step| step.at);
        steps.push(led);
        Some((
            format!(
                " The replica {} was {} during that write, and was promoted without it.",
                next.node,
                absence(apart, old)
            ),
            steps,
        ))
    }

    /// Any other cause, in sentences that each follow a blank. Roles and shards hide which nodes should have a write.
    pub(in super::super) fn cause(&self, shape: &Shape) -> Option<String> {
        match shape {
            _ if self.run.verdict.groups().len() > 1 => None,
            Shape::Lost { write, miss, .. } => self.forgetting(write, miss),
            Shape::Stale { newer, read } => self.lag(newer, read),
            Shape::Uncommitted { .. } | Shape::Other(_) => None,
        }
    }

    fn forgetting(&self, write: &Operation, miss: &Operation) -> Option<String> {
        let mut nodes = self.run.nodes();
        nodes.retain(|node| *node != ANY_NODE);
        nodes.sort_unstable();
        let written = (write.node.as_deref()?, [write.began, write.ended]);
        let (holders, crashes) = holders(
            &self.windows,
            &nodes,
            written,
            (miss.node.as_deref()?, miss.ended),
        )
        // The read may come long after a quorum has formed through the restarted node.
        .or_else(|| {
            holders(
                &self.windows,
                &nodes,
                written,
                only_return(&self.windows, write.ended, miss.ended)?,
            )
        })?;
        let only = (holders.len() < nodes.len())
            .then(|| format!(" Only {} could get it at first.", holders.join(" and ")));
        let away = Vec::from_iter(holders.into_iter().filter(|holder| {
            crashes
                .iter()
                .all(|crash| crash.nodes.iter().all(|node| node != holder))
        }));
        let away =
            (!away.is_empty()).then(|| format!(" and could not reach {}", away.join(" or ")));
        let crashes = Vec::from_iter(crashes.into_iter().map(|crash| {
            self.words(&Window {
                detail: String::new(),
                ..crash.clone()
            })
            .0
        }));
        Some(format!(
            "{} In between {}{}: it was not durable there, or the recovery dropped it.",
            only.unwrap_or_default(),
            crashes.join(" and "),
            away.unwrap_or_default()
        ))
    }

    fn lag(&self, newer: &Operation, read: &Operation) -> Option<String> {
        let (source, reader) = (newer.node.as_deref()?, read.node.as_deref()?);
        let apart = self.windows.iter().find(|window| {
            newer.is_write && window.covers(newer.ended) && separates(window, source, reader)
        })?;
        if self
            .restarts_of(reader, ended(apart), read.ended)
            .any(|window| began(window) > ended(apart))
        {
            return Some(format!(
                " {reader} was {} during that write, and still lacked it after its return and a restart.",
                absence(apart, source)
            ));
        }
        let has_led = leads(&self.run.calls)
            .iter()
            .any(|lead| lead.node == reader && (lead.from..=lead.to).contains(&read.ended));
        Some(format!(
            " {reader} was {} during that write, and served without it{}.",
            absence(apart, source),
            if has_led {
                ", since it took itself for the leader"
            } else {
                ""
            }
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn windows(faults: &[(&str, &str, u64, u64)]) -> Vec<Window> {
        Vec::from_iter(faults.iter().map(|(fault, nodes, from, to)| Window {
            fault: (*fault).to_owned(),
            nodes: nodes.split(' ').map(str::to_owned).collect(),
            detail: String::new(),
            from_ms: from * 1000,
            to_ms: Some(to * 1000),
            is_instant: false,
        }))
    }

    #[test]
    fn a_late_read_is_traced_only_to_a_single_restart() {
        let all = windows(&[("kill", "b", 3, 5), ("kill", "a", 10, 11)]);
        assert_eq!(
            [4, 9, 12].map(|read| only_return(&all, 0, read * JUST_AFTER)),
            [None, Some(("b", 5 * JUST_AFTER)), None]
        );
    }

    #[test]
    fn a_restart_is_blamed_only_if_no_other_copy_was_in_reach() {
        let blamed = |faults: &[(&str, &str, u64, u64)]| {
            let windows = windows(faults);
            holders(
                &windows,
                &["a", "b", "c"],
                ("a", [JUST_AFTER, 2 * JUST_AFTER]),
                ("c", 9 * JUST_AFTER),
            )
            .map(|(holders, crashes)| (holders.concat(), crashes[0].nodes.concat()))
        };
        let (minority, kill, moved) = (
            ("partition", "c", 1, 4),
            ("kill", "b", 3, 5),
            ("partition", "a", 3, 10),
        );
        assert_eq!(
            blamed(&[("kill", "a b c", 3, 4)]),
            Some(("abc".into(), "abc".into()))
        );
        assert_eq!(
            blamed(&[minority, kill, moved]),
            Some(("ab".into(), "b".into()))
        );
        assert_eq!(blamed(&[minority, kill]), None);
        assert_eq!(blamed(&[kill, moved]), None);
        // It may have got the write before that partition.
        assert_eq!(blamed(&[("partition", "c", 2, 4), kill, moved]), None);
        assert_eq!(blamed(&[minority, kill, moved, ("stop", "b", 6, 7)]), None);
    }
}
