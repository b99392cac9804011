//! Logs in Kafka's style: what was sent stands at one offset, and is polled in order.
//!
//! **Claim**: a log holds at each offset one value for ever, each value once; each consumer sees
//! the offsets in order and without gaps; what was acknowledged is not passed over; nothing is
//! polled that no client sent.
//!
//! | word | meaning |
//! |---|---|
//! | **inconsistent offsets** | an offset at which different values were seen |
//! | **duplicate** | a value that stands at several offsets |
//! | **lost write** | acknowledged at an offset that a poll got beyond, and never polled; or missing from the final polls of a run, which reached its offset or the end of the log on every node |
//! | unseen | acknowledged and never polled, and no poll got beyond it, or its offset is not known: the history does not show it |
//! | **aborted read** | polled although its send failed |
//! | **phantom value** | polled although no client had begun to send it |
//! | **poll skip** | a consumer passed over an offset that holds a value, in one poll ("int-poll-skip") or from one to the next |
//! | **nonmonotonic poll** | a consumer went back or stayed, in one poll ("int-nonmonotonic-poll") or from one to the next |
//! | **nonmonotonic send** | a process sent one value after another, and the offset of the later is not higher |
//! | send inversion | the same of two processes, the one send over before the other began: counted only |
//! | lag | the time from when the next message after those that a poll returned was known to be there, to the start of that poll |
//!
//! A consumer is a process. It starts over when it subscribes, and in a log that an assign leaves out; between
//! polls of one that subscribed, skips and repeats are counted apart, since its logs may be given
//! to another and back. A poll whose argument is a map from logs to offsets reads on from there:
//! what it passes over and what is before follows from those offsets, and it gets beyond nothing
//! that stands before them. Every other consumer is taken to start at the beginning of a log,
//! unless some poll is of unknown outcome: then others may go on where that one ended, and a
//! consumer passes over only what stands between two messages that it got itself.
//!
//! Offsets need not be next to one another: what counts are those that hold something.
//!
//! **Needs**: `send` and `poll` with offsets, as the table of its reader (`log/parse.rs`) has them; values that are
//! unique in a log; polls until everything was read. Repeated values are called duplicates only
//! if they were sent once. What is unseen leaves the claim undecided.
//!
//! **Figures**: `logs`, `sends`, `acknowledged`, `polls`, `polled` (messages in them), `seen`
//! (different values), `polled_again`, `lost`, `unseen`, `inconsistent_offsets`, `duplicates`,
//! `aborted_reads`, `phantoms`, `poll_skips`, `nonmonotonic_polls`, `rebalanced_skips`,
//! `rebalanced_repeats`, `nonmonotonic_sends`, `send_inversions`, `values_sent_again`,
//! `lagging_polls`, `lag_p50_us`, `lag_p99_us`, `lag_max_us`.
//!
//! **Cost**: linear in operations and messages polled where offsets are close together; at most
//! 64 bytes an operation where each message is polled once.
//!
//! **Source**: Jepsen's Kafka test (jepsen.tests.kafka); lag is the certain age of Golab, Li and
//! Shah with offsets as versions.

mod cycle;
mod finals;
mod gather;
mod judge;
mod parse;

use crate::calls::Calls;
use crate::findings::Findings;
use crate::{Budget, Checker, Report};
use gather::Logs;
use judge::Judge;

/// Judges logs; see the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Log;

/// The counts that every report has, also when they are zero.
const FIGURES: [&str; 21] = [
    "logs",
    "sends",
    "acknowledged",
    "polls",
    "polled",
    "seen",
    "polled_again",
    "lost",
    "unseen",
    "inconsistent_offsets",
    "duplicates",
    "aborted_reads",
    "phantoms",
    "poll_skips",
    "nonmonotonic_polls",
    "rebalanced_skips",
    "rebalanced_repeats",
    "nonmonotonic_sends",
    "send_inversions",
    "values_sent_again",
    "lagging_polls",
];

impl Checker for Log {
    fn name(&self) -> &str {
        "log"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        let logs = Logs::of(calls);
        let mut findings = Findings::default();
        for name in FIGURES {
            findings.count(name, 0);
        }
        let mut slots = vec![0_u32; calls.values.len()];
        for log in 0..logs.list.len() {
            if budget.is_spent() {
                let why = "the budget was spent before every log was checked";
                return Report::undecided(self.name(), why);
            }
            findings.count("logs", 1);
            Judge::of(calls, &logs, log, &mut slots).judge(&mut findings);
        }
        let lacks = lacks(|name| findings.number(name));
        findings.unexplained.join(logs.unexplained.clone());
        let mut report = findings.report(self.name(), calls, lacks);
        if let Some(anomaly) = cycle::find(calls, &logs) {
            (report.verdict, report.why) = (crate::Verdict::Violated, None);
            report.anomalies.push(anomaly);
        }
        report.default_percentiles("lag", "_us");
        report
    }
}

/// What the history lacks, if it could not have refuted the claim.
fn lacks(count: impl Fn(&str) -> usize) -> Option<String> {
    let lacks = if count("sends") == 0 || count("polled") == 0 {
        "needs sends to logs and polls that return their messages"
    } else if count("acknowledged") == 0 {
        "needs acknowledged sends; nothing could be lost"
    } else if count("unseen") > 0 {
        let unseen = count("unseen");
        return Some(format!(
            "needs polls up to the end of each log; {unseen} acknowledged messages were never polled"
        ));
    } else if count("values_sent_again") > 0 {
        "needs values that are sent once; some were sent again"
    } else {
        return None;
    };
    Some(lacks.to_owned())
}

#[cfg(test)]
mod tests;
