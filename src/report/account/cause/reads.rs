//! The causes of stale and dirty reads.

use super::super::faults::{JUST_AFTER, began, ended};
use super::{Act, Cause, Group, Kind, POLL, absence, hits, separates, takes_away};
use crate::report::windows::Window;

impl<'a> Group<'a> {
    /// `read` missed what `newer` had written or returned.
    pub(in super::super) fn staleness(&self, newer: Act<'a>, read: Act<'a>) -> Option<Cause> {
        let asked = read.node.filter(|node| self.nodes.contains(node));
        let source = self
            .taker(newer)
            .or_else(|| self.rival(asked?, newer, read))?;
        let apart = |reader: &str| {
            let mut windows = self.windows.iter().copied();
            windows.find(|window| window.covers(newer.ended) && separates(window, source, reader))
        };
        // A node that is still away cannot have forwarded the read, and one that still leads had no reason to.
        let away = asked.filter(|node| {
            apart(node).is_some_and(|window| {
                !read.is_forwarded
                    || self.led_throughout(node, read)
                    || window.covers(if window.fault == "pause" {
                        read.began
                    } else {
                        read.ended
                    })
            })
        });
        let has_led = |node: &&str| !read.is_forwarded || self.lead_of(node, read.ended).is_some();
        let Some(reader) = away.or(self.taker(read).filter(has_led)) else {
            return self.restarted_copy(source, asked?, newer, read);
        };
        let what = if newer.is_write { "write" } else { "read" };
        if let Some(apart) = apart(reader) {
            let was = format!("{reader} was {} during that {what}", absence(apart, source));
            return Some(self.after_absence(source, reader, apart, read, &was));
        }
        let lacked = if newer.is_write {
            "that write"
        } else {
            "that value"
        };
        let is_elected = self.leads.iter().any(|lead| {
            lead.node == reader && (newer.ended..=read.ended + JUST_AFTER).contains(&lead.from)
        });
        // Without a leader, timestamps may order the writes.
        let clock = self
            .moved_clock(newer.ended)
            .filter(|_| self.leads.is_empty() && read.has_value);
        let (kind, sentence) = match self.restarts(Some(reader), newer.ended, read.ended)[..] {
            [only] => (
                Kind::Recovery,
                format!(
                    "In between {}, and after its restart {reader} served without {lacked}.",
                    self.told(only)
                ),
            ),
            [] if clock.is_some() => (
                Kind::Clock,
                format!(
                    "Before that {what} {}, so the older value may have had the newer timestamp.",
                    self.told(clock?)
                ),
            ),
            [] if reader == source => return self.repetition(newer, read),
            [] if self.led_together(source, reader, newer, read) => (
                Kind::SplitBrain,
                format!("{source} and {reader} both took themselves for the leader."),
            ),
            [] if is_elected => (
                Kind::NewLeader,
                format!("{reader} was promoted in between, and served without {lacked}."),
            ),
            [] if read.is_forwarded || self.has_faults_between(newer, read) => return None,
            [] => match self.leader_at(read.ended) {
                Some(leader) if leader == reader => return None,
                Some(leader) => (
                    Kind::Lag,
                    format!(
                        "{reader} was a follower of {leader}, and served before it had {lacked}."
                    ),
                ),
                None => (
                    Kind::Lag,
                    format!(
                        "No fault separated {reader} from {source}: it served before it had {lacked}."
                    ),
                ),
            },
            _ => return None,
        };
        Some(Cause::new(kind, sentence))
    }

    fn led_throughout(&self, node: &str, read: Act<'_>) -> bool {
        self.leads
            .iter()
            .any(|lead| lead.node == node && lead.from <= read.began && lead.to >= read.ended)
    }

    /// No poll saw who served the read, but it could get the write only from nodes that had restarted.
    fn restarted_copy(
        &self,
        source: &str,
        asked: &str,
        write: Act<'_>,
        read: Act<'_>,
    ) -> Option<Cause> {
        let (_, crashes) = self.holders(source, write, asked, read.ended)?;
        let [only] = crashes[..] else { return None };
        let sentence = format!(
            "In between {}, and no other node with that write was in reach: the restart lost it, or a new leader served before applying it.",
            self.told(only)
        );
        write
            .is_write
            .then(|| Cause::new(Kind::Recovery, sentence).blaming(Some(only)))
    }

    /// Of two leaders that could have taken `newer`, the other one. A reader has its own write until it restarts or rejoins.
    fn rival(&self, reader: &str, newer: Act<'a>, read: Act<'_>) -> Option<&'a str> {
        let mut leaders = self.leaders_behind(newer);
        let restarts = self.restarts(Some(reader), newer.began, read.ended);
        (leaders.remove(reader) && leaders.len() == 1 && restarts.is_empty())
            .then(|| leaders.pop_first())?
            .filter(|other| self.is_apart(other, reader, read.ended))
    }

    fn led_together(&self, one: &str, other: &str, newer: Act<'_>, read: Act<'_>) -> bool {
        let own = |node| {
            self.leads.iter().filter(move |lead| {
                lead.node == node && lead.from <= read.ended + POLL && lead.to >= newer.ended
            })
        };
        own(one).any(|one| own(other).any(|other| one.from.max(other.from) < one.to.min(other.to)))
    }

    /// One running node took the write and then returned an older one.
    fn repetition(&self, newer: Act<'_>, read: Act<'_>) -> Option<Cause> {
        let is_retried = |window: &&&Window| {
            ["repeat", "reset"].contains(&&*window.fault)
                && window.meets(newer.began.saturating_sub(JUST_AFTER), read.ended)
        };
        let fault = self
            .windows
            .iter()
            .find(is_retried)
            .filter(|_| read.has_value)?;
        let sentence = format!(
            "Meanwhile {}, so a retry may have applied the older write twice.",
            self.told(fault)
        );
        Some(Cause::new(Kind::Retry, sentence))
    }

    /// Delays only widen a lag, but any other fault may be the cause.
    fn has_faults_between(&self, newer: Act<'_>, read: Act<'_>) -> bool {
        self.windows.iter().any(|window| {
            window.fault != "slow"
                && (window.meets(newer.began, read.ended)
                    || window.fault == "clock" && began(window) <= read.ended)
        })
    }

    /// `was` tells the absence.
    fn after_absence(
        &self,
        source: &str,
        reader: &str,
        apart: &Window,
        read: Act<'_>,
        was: &str,
    ) -> Cause {
        let later = self.restarts(Some(reader), ended(apart), read.ended);
        if let Some(last) = later.last().filter(|window| began(window) > ended(apart)) {
            let sentence = format!("{was}, and still lacked it after its return and a restart.");
            return Cause::new(Kind::Recovery, sentence).blaming(Some(last));
        }
        // No poll reaches a paused leader.
        let has_resumed = apart.fault == "pause" && read.began <= ended(apart);
        let at = if has_resumed {
            began(apart)
        } else {
            read.ended
        };
        let lead = self
            .leads
            .iter()
            .rfind(|lead| lead.node == reader && (lead.from..=lead.to + POLL).contains(&at));
        let has_wrong_clock = self.windows.iter().any(|window| {
            window.fault == "clock" && hits(window, reader) && window.covers(read.ended)
        });
        // It may have been elected again.
        let has_taken_over = !apart.covers(read.began)
            && self.windows.iter().any(|window| {
                hits(window, source) && takes_away(window) && window.covers(read.began)
            });
        let (kind, why) = match lead {
            None => (Kind::Lag, ""),
            Some(lead) if has_taken_over || lead.from > began(apart) + JUST_AFTER => {
                (Kind::NewLeader, " as the new leader")
            }
            Some(_) if has_wrong_clock => (
                Kind::Lease,
                ", since it took itself for the leader while its clock was wrong",
            ),
            Some(_) => (Kind::DeposedLeader, ", since it took itself for the leader"),
        };
        Cause::new(kind, format!("{was}, and served without it{why}."))
    }

    /// `read` returned a write of unknown outcome, and `later` did not.
    pub(in super::super) fn undoing(&self, read: Act<'a>, later: Act<'a>) -> Option<Cause> {
        let old = self.taker(read)?;
        let own = self.lead_of(old, read.ended)?;
        let [next] = self.successors(own, read.ended, later.ended)[..] else {
            return None;
        };
        let sentence = format!(
            "{old} served it as the leader, and {} was promoted without it.",
            next.node
        );
        (own.to + JUST_AFTER >= read.ended).then(|| Cause::new(Kind::Uncommitted, sentence))
    }
}
