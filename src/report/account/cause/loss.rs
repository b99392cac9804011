//! The causes of a lost write.

use checkers::history::Nanos;

use super::super::faults::{JUST_AFTER, began, ended, words};
use super::{Act, Cause, Group, Kind, POLL, Step, absence, hits, separates, takes_away};
use crate::report::leaders::Lead;
use crate::report::windows::Window;
use crate::report::words::{listed, micros};

/// Whether a fault was in force for the whole write. One that began later may have let it through.
fn spans(window: &Window, write: Act<'_>) -> bool {
    window.covers(write.began) && window.covers(write.ended)
}

impl<'a> Group<'a> {
    /// `miss` is the first read without the write, and `found` the last ones with it.
    pub(in super::super) fn loss(
        &self,
        write: Act<'a>,
        miss: Act<'a>,
        found: &[Act<'a>],
    ) -> Option<Cause> {
        let source = self.taker(write)?;
        // What the write outlasted did not lose it. Only a partitioned source proves nothing by serving it.
        let outlasted = |at: Nanos| {
            found.iter().any(|read| {
                let is_split = self.windows.iter().any(|window| {
                    window.fault == "partition" && window.meets(read.began, read.ended)
                });
                read.began > at && !(is_split && (read.node.is_none() || read.node == write.node))
            })
        };
        // Another leader may have overruled the write, so a restart is then not the only explanation.
        let has_rival = self.leads.iter().any(|lead| {
            let is_apart = |node| self.is_apart(&lead.node, node, miss.ended);
            let has_led = lead.from <= write.ended && miss.ended <= lead.to + POLL;
            lead.node != source && has_led && !miss.node.is_some_and(is_apart)
        });
        [
            self.promotion(source, write, miss.ended),
            self.split_brain(source, write),
            self.forgetting(source, write, miss),
            self.failover(source, write, miss.ended),
            self.catch_up(source, write, miss),
            self.leader_restart(source, write, miss.ended),
            self.overruling(source, write, miss),
        ]
        .into_iter()
        .flatten()
        .filter(|cause| !(has_rival && matches!(cause.kind, Kind::Restart | Kind::LeaderRestart)))
        .find(|cause| !cause.lost_by.is_some_and(outlasted))
    }

    /// `miss` found its register empty after a write of unknown outcome. A lost copy looks the same, so no fault may explain it.
    pub(in super::super) fn overwrite(&self, write: Act<'a>, miss: Act<'a>) -> Option<Cause> {
        // A fault that began after the write may have taken an unseen leader away.
        let spares_source = |window: &Window| {
            takes_away(window)
                && window.detail.is_empty()
                && window.covers(write.ended)
                && (1..self.nodes.len().div_ceil(2)).contains(&window.nodes.len())
                && self.taker(write).is_some_and(|node| !hits(window, node))
        };
        let mut faults = self
            .windows
            .iter()
            .copied()
            .filter(|window| window.meets(write.began, miss.ended));
        (self.is_steady(write.began, miss.ended)
            && self.moved_clock(write.ended).is_none()
            && faults.all(spares_source))
        .then(|| {
            let sentence = "No node restarted, but an overwrite got no acknowledgement: it may have removed the old value.";
            Cause::new(Kind::Overwrite, sentence.to_owned())
        })
    }

    /// Whether no node restarted or took over in that time.
    fn is_steady(&self, from: Nanos, to: Nanos) -> bool {
        let is_new = |lead: &&Lead| (from..=to + JUST_AFTER).contains(&lead.from);
        !self.leads.iter().any(is_new) && self.restarts(None, from, to).is_empty()
    }

    /// The first new leader, if a fault had kept it from the write.
    fn promotion(&self, old: &str, write: Act<'_>, missed: Nanos) -> Option<Cause> {
        let own = self.lead_of(old, write.ended)?;
        let next = *self.successors(own, write.ended, missed).first()?;
        let apart = self.windows.iter().find(|window| {
            spans(window, write)
                && match [old, &next.node].map(|node| hits(window, node)) {
                    [true, false] => window.fault == "partition",
                    [false, true] => takes_away(window),
                    _ => false,
                }
        })?;
        // The old leader must have had no time to send it.
        let deposing = self.windows.iter().rfind(|window| {
            hits(window, old)
                && began(window) <= next.from.min(ended(apart).saturating_add(JUST_AFTER))
                && ended(window) >= write.ended
        })?;
        let sentence = format!(
            "The replica {} was {} during that write, and was promoted without it.",
            next.node,
            absence(apart, old)
        );
        Some(self.elected(sentence, vec![apart, deposing], write, [own, next]))
    }

    /// Another node had been promoted before the write. Both said that they lead, so the old leader did not just forward it.
    fn split_brain(&self, old: &str, write: Act<'_>) -> Option<Cause> {
        let near = || {
            self.leads.iter().copied().filter(|lead| {
                lead.from <= write.ended + JUST_AFTER && lead.to + JUST_AFTER >= write.ended
            })
        };
        let first = self.leads.iter().find(|lead| lead.node == old)?;
        let own = near().rfind(|lead| lead.node == old)?;
        let next = near().rfind(|next| {
            next.node != old
                && (first.from + 1..=write.began).contains(&next.from)
                && own.to > next.from + JUST_AFTER
                // An old leader may claim its role again after a restart. If its successor then steps down, it was elected again.
                && (next.from > own.from || next.to >= own.to)
        })?;
        let deposing = self.windows.iter().copied().rfind(|window| {
            hits(window, old) && window.meets(next.from.saturating_sub(JUST_AFTER), next.from)
        });
        let sentence = format!(
            "{} had been promoted, but {old} was not fenced and still took writes.",
            next.node
        );
        let mut steps = self.steps(deposing.as_slice(), next);
        let back = deposing.filter(|window| ended(window) <= write.ended);
        steps.extend(back.map(|over| Step::meanwhile(ended(over), words(over, &self.nodes).1)));
        Some(Cause::new(Kind::SplitBrain, sentence).shown_by(steps))
    }

    /// The leader failed or was replaced after the write, and its only successor had been running all the time.
    fn failover(&self, old: &str, write: Act<'_>, missed: Nanos) -> Option<Cause> {
        let own = self.lead_of(old, write.ended)?;
        let [next] = self.successors(own, write.ended, missed)[..] else {
            return None;
        };
        let restarts = self.restarts(Some(&next.node), write.began, missed);
        (restarts.is_empty() && next.from > write.ended).then_some(())?;
        let mut faults = self.windows.clone();
        faults.retain(|window| window.meets(write.began, next.from));
        if faults.is_empty() {
            let sentence = format!(
                "The replica {} took over without that write, although {old} was still running.",
                next.node
            );
            return Some(self.elected(sentence, faults, write, [own, next]));
        }
        let deposing = faults
            .into_iter()
            .rfind(|one| hits(one, old) && takes_away(one))?;
        (began(deposing) <= missed).then(|| {
            let when = match began(deposing).saturating_sub(write.ended) / 1000 {
                0 => "at that moment".to_owned(),
                us => format!("{} later", micros(us.try_into().unwrap_or(i64::MAX))),
            };
            let sentence = format!(
                "The leader {} {when}, and the replica {} was promoted without that write.",
                self.told(&Window {
                    nodes: vec![old.to_owned()],
                    ..deposing.clone()
                }),
                next.node
            );
            self.elected(sentence, vec![deposing], write, [own, next])
        })
    }

    /// A node that was back for the election may have forgotten the write, and so have voted for a replica without it.
    fn elected(
        &self,
        sentence: String,
        mut faults: Vec<&'a Window>,
        write: Act<'_>,
        [old, next]: [&Lead; 2],
    ) -> Cause {
        let mut restarts = self.restarts(None, write.ended, next.from);
        restarts.retain(|restart| {
            // A node that was out of reach from the write until its restart had nothing to forget.
            let never_had_it = |node: &String| {
                self.windows.iter().any(|window| {
                    window.covers(write.began)
                        && window.covers(began(restart))
                        && window != &*restart
                        && separates(window, &old.node, node)
                })
            };
            began(restart) >= write.began
                && ended(restart) <= next.from
                && !restart.nodes.iter().all(never_had_it)
        });
        let restart = restarts.last().copied();
        let (kind, sentences) = match restart {
            Some(last) => (
                Kind::Election,
                format!(
                    "{sentence} Before that election {}: either that restart lost the write, or the election ignored it.",
                    self.told(last)
                ),
            ),
            None => (Kind::Promotion, sentence),
        };
        faults.extend(restart);
        faults.sort_by_key(|window| window.from_ms);
        let cause = Cause::new(kind, sentences).shown_by(self.steps(&faults, next));
        cause.blaming(restart).at(next.from)
    }

    /// Only one node restarted. It had missed the write and was back by then, and later it led.
    fn catch_up(&self, source: &str, write: Act<'_>, miss: Act<'a>) -> Option<Cause> {
        let mut restarts = self.restarts(None, write.ended, miss.ended);
        let last = *restarts.last()?;
        let [node] = &last.nodes[..] else {
            return None;
        };
        let apart = self.windows.iter().copied().find(|window| {
            spans(window, write) && hits(window, node) && separates(window, source, node)
        })?;
        restarts.retain(|window| *window != apart);
        let back = ended(apart);
        let could_catch_up = restarts.iter().any(|window| {
            began(window) > back && !self.is_apart(source, node, back.midpoint(began(window)))
        });
        let next = self.leads.iter().copied().find(|lead| {
            lead.node == *node
                && lead.from >= began(last)
                && (lead.from <= miss.ended + JUST_AFTER || self.taker(miss) == Some(node))
        })?;
        let is_alone = restarts.iter().all(|window| window.nodes == last.nodes);
        (could_catch_up && is_alone).then(|| {
            let sentences = format!(
                "{node} was {} during that write. After its return {}, and later it led without the write: its catch-up was not durable, or had not finished.",
                absence(apart, source),
                self.told(last)
            );
            Cause::new(Kind::CatchUp, sentences)
                .shown_by(self.steps(&[apart, last], next))
                .blaming(Some(last))
                .at(next.from)
        })
    }

    /// Only the leader restarted, and no other node took over.
    fn leader_restart(&self, leader: &str, write: Act<'_>, missed: Nanos) -> Option<Cause> {
        let own = self.lead_of(leader, write.ended)?;
        let [only] = self.restarts(None, write.ended, missed)[..] else {
            return None;
        };
        let leads_again = self.leads.iter().any(|lead| {
            lead.node == leader && lead.to >= ended(only) && lead.from <= missed + JUST_AFTER
        });
        (only.nodes == [leader]
            && ended(only) <= missed + JUST_AFTER
            && leads_again
            && self.successors(own, write.ended, missed).is_empty())
        .then(|| {
            let sentence = format!(
                "The leader {} in between, and led again without that write.",
                self.told(only)
            );
            Cause::new(Kind::LeaderRestart, sentence)
                .blaming(Some(only))
                .at(ended(only))
        })
    }

    /// No node restarted or took over, so the replicas preferred something else.
    fn overruling(&self, source: &str, write: Act<'_>, miss: Act<'_>) -> Option<Cause> {
        let missed = miss.ended;
        if !self.is_steady(write.began, missed) {
            return None;
        }
        if let Some(clock) = self.moved_clock(write.ended) {
            let sentence = format!(
                "Before that write {}, and no node restarted after it.",
                self.told(clock)
            );
            return Some(Cause::new(Kind::Clock, sentence));
        }
        let others = Vec::from_iter(self.nodes.iter().copied().filter(|node| {
            self.windows.iter().any(|window| {
                window.fault == "partition"
                    && window.covers(write.ended)
                    && separates(window, source, node)
            })
        }));
        // Its own side must have kept it until the partition ended.
        let is_kept = miss.node.is_some_and(|node| others.contains(&node))
            || others
                .iter()
                .all(|node| !self.is_apart(source, node, missed));
        // An empty register shows no value of a minority that could have won.
        let has_rival = miss.has_value || others.len() * 2 >= self.nodes.len();
        (self.leads.is_empty() && !others.is_empty() && is_kept && has_rival).then(|| {
            let names = match others.len() {
                count @ 2.. if count + 1 == self.nodes.len() => "the others".to_owned(),
                _ => listed(&others, "and"),
            };
            let sentence = format!(
                "{source} was cut off from {names} during that write. No node restarted, so replication dropped it."
            );
            Cause::new(Kind::Merge, sentence)
        })
    }

    fn forgetting(&self, source: &str, write: Act<'_>, miss: Act<'a>) -> Option<Cause> {
        let reader = miss
            .node
            .filter(|node| self.nodes.contains(node))
            .or(self.taker(miss));
        let (holders, crashes) = reader
            .and_then(|reader| self.holders(source, write, reader, miss.ended))
            // The read may come long after a quorum has formed through the restarted node.
            .or_else(|| match self.restarts(None, write.ended, miss.ended)[..] {
                [only] if only.nodes.len() == 1 && ended(only) < miss.ended => {
                    self.holders(source, write, &only.nodes[0], ended(only))
                }
                _ => None,
            })?;
        let back = crashes.iter().map(|crash| ended(crash)).max()?;
        let only = (holders.len() < self.nodes.len()).then(|| {
            format!(
                "Only {} could receive that write. ",
                listed(&holders, "and")
            )
        });
        let away = Vec::from_iter(
            holders
                .into_iter()
                .filter(|holder| !crashes.iter().any(|crash| hits(crash, holder))),
        );
        let away =
            (!away.is_empty()).then(|| format!(" and could not reach {}", listed(&away, "or")));
        let last = crashes.iter().copied().max_by_key(|crash| crash.from_ms);
        let sentences = format!(
            "{}In between {}{}: the write was not durable, or the recovery dropped it.",
            only.unwrap_or_default(),
            Vec::from_iter(crashes.into_iter().map(|crash| self.told(crash))).join(" and "),
            away.unwrap_or_default()
        );
        Some(Cause::new(Kind::Restart, sentences).blaming(last).at(back))
    }

    /// The nodes that could get a write from `source`, and their restarts until `reader` missed it. None if one that kept running could
    /// still be heard then.
    pub(super) fn holders(
        &self,
        source: &str,
        write: Act<'_>,
        reader: &str,
        missed: Nanos,
    ) -> Option<(Vec<&'a str>, Vec<&'a Window>)> {
        let holders = Vec::from_iter(self.nodes.iter().copied().filter(|node| {
            !self.is_apart(source, node, write.began) || !self.is_apart(source, node, write.ended)
        }));
        let mut crashes = Vec::new();
        for holder in holders
            .iter()
            .filter(|node| !self.is_apart(reader, node, missed))
        {
            let [only] = self.restarts(Some(holder), write.ended, missed)[..] else {
                return None;
            };
            crashes.extend((!crashes.contains(&only)).then_some(only));
        }
        (1..=2)
            .contains(&crashes.len())
            .then_some((holders, crashes))
    }
}
