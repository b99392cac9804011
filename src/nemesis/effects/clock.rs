//! Has the clocks of a node go wrong, and proves it by what they show. The clock of its host is not changed.

use std::time::Duration;

use checkers::faults::FaultKind;
use serde::{Deserialize, Serialize};

use super::{Injection, Nature, Overlap, Row, known};
use crate::hosts::remote::{Command, RemoteError};
use crate::hosts::{ClockOrder, Clocks, DbError, Node, Shown, agent, wrong};
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::{Site, offered};

/// The time between two looks at a clock, which show how fast it runs.
const BETWEEN: Duration = Duration::from_millis(60);
/// How often it is looked at again before it is given up.
const LOOKS: u32 = 8;
/// The lease of a clock that stays wrong. The end of the run resets it.
const STAY: Duration = Duration::from_secs(24 * 3600);
const MS: i128 = 1_000_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Clock {
    pub by_ms: i64,
    pub rate_percent: i64,
    pub strobe_ms: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
}

impl Clock {
    /// The same fault with a step of nothing.
    pub(crate) fn right(&self) -> Self {
        Self {
            stays: self.stays,
            ..Self::default()
        }
    }
}

impl Injection for Clock {
    const ROW: &'static Row = &known(FaultKind::Clock);
    const NATURE: Nature = Nature {
        overlap: Overlap::Overwrites,
        asks_node: true,
        needs_process: true,
        ..Nature::PLAIN
    };

    fn validate(&self) -> Result<(), String> {
        if self.strobe_ms > 0 && self.by_ms == 0 {
            return Err("strobe-ms needs by-ms: how far clocks jump".into());
        }
        match self.rate_percent <= -100 {
            true => Err("rate-percent must be above -100: clocks never stand still".into()),
            false => Ok(()),
        }
    }

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let Self {
            by_ms: ahead_ms,
            rate_percent,
            strobe_ms,
            stays,
        } = *self;
        let lease = if stays { STAY } else { site.spot.lease() };
        set(
            clocks(site)?,
            site,
            ClockOrder {
                ahead_ms,
                rate_percent,
                strobe_ms,
            },
            lease,
        )
        .await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        if self.stays {
            return Ok(format!("the clock of {} stays wrong", site.node().name));
        }
        let (clocks, right) = (clocks(site)?, ClockOrder::default());
        // The agent needs no response of the node. A reference node sets its own clocks.
        if !site.spot.responds() && clocks.set(site.node(), right, Duration::ZERO).await.is_ok() {
            return Ok(format!("the clocks of {} are restored", site.node().name));
        }
        site.spot.until_it_responds().await;
        set(clocks, site, right, site.spot.lease()).await
    }
}

fn clocks<'a>(site: &Site<'a>) -> Result<&'a dyn Clocks, String> {
    offered(site.cluster.db.clocks(), "clocks of its own")
}

/// What a node's clocks showed at some time between two on its host's clock, in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct Look {
    after: i128,
    before: i128,
    shows: Shown,
}

impl Look {
    /// By how much the wall clock is ahead, at least and at most. It may show whole milliseconds.
    fn ahead(&self) -> (i128, i128) {
        (
            self.shows.wall_ns - self.before,
            self.shows.wall_ns + MS - self.after,
        )
    }
}

/// Sets the clocks of a node; the proof, in words.
async fn set(clocks: &dyn Clocks, site: &Site<'_>, order: ClockOrder, lease: Duration) -> Proof {
    let node = site.node();
    let begun = clock_ns(node).await?;
    clocks.set(node, order, lease).await?;
    let has_agent = order != ClockOrder::default() && site.cluster.db.roles().is_some();
    if has_agent
        && agent::effect(node, agent::CLOCK, Duration::from_secs(3))
            .await?
            .is_none()
    {
        return Err(Failure::Missed(format!(
            "{} did not read its clocks through the vDSO within 3 s",
            node.name
        )));
    }
    site.spot.applied();
    let of_agent = || format!("{} reads the clocks that were changed", node.name);
    let Some(mut first) = look(clocks, node).await? else {
        return Ok(of_agent());
    };
    // A clock that jumps to and fro must be seen ahead, and right.
    let always = ClockOrder {
        strobe_ms: 0,
        ..order
    };
    let mut wanted = vec![always];
    if order.strobe_ms > 0 {
        wanted.push(ClockOrder {
            ahead_ms: 0,
            ..always
        });
    }
    let (mut cause, mut proofs) = (String::new(), Vec::new());
    // Two looks in a row must fall into the same turn.
    let looks = if order.strobe_ms > 0 {
        4 * LOOKS
    } else {
        LOOKS
    };
    for number in 0..looks {
        // Not always after the same time: the turns could be as long.
        tokio::time::sleep(BETWEEN + BETWEEN / 4 * (number % 8)).await;
        let Some(second) = look(clocks, node).await? else {
            if cause.is_empty() {
                return Ok(of_agent());
            }
            break;
        };
        wanted.retain(|order| match proof(*order, begun, &first, &second) {
            Ok(proof) => {
                proofs.push(proof);
                false
            }
            Err(why) => {
                cause = why;
                true
            }
        });
        if wanted.is_empty() {
            return Ok(format!("{}: {}", node.name, proofs.join("; then ")));
        }
        // A host that was busy took long to answer. How fast a clock runs shows in a long time.
        if order.rate_percent == 0 {
            first = second;
        }
    }
    Err(wrong("set the clocks", &node.name, cause).into())
}

/// None without the step `time`, or if the server does not answer it. The wrong clock may be why.
async fn look(clocks: &dyn Clocks, node: &Node) -> Result<Option<Look>, DbError> {
    let Some(shows) = clocks.show(node) else {
        return Ok(None);
    };
    let after = clock_ns(node).await?;
    let shows = match shows.await {
        Err(DbError::Remote(
            error @ (RemoteError::Failed { .. } | RemoteError::Timeout { .. }),
        )) => {
            tracing::warn!("only the agent proves the clock, since schism failed to {error}");
            return Ok(None);
        }
        shows => shows?,
    };
    Ok(Some(Look {
        after,
        shows,
        before: clock_ns(node).await?,
    }))
}

/// What the wall clock of a host shows, in nanoseconds since 1970.
async fn clock_ns(node: &Node) -> Result<i128, DbError> {
    let date = Command::args(["date", "+%s%N"]);
    let date = node.remote.run(&date).await?.stdout;
    date.trim().parse().map_err(|_| {
        let cause = format!("its date says {:?}, and not nanoseconds", date.trim());
        wrong("read the clock of the host", &node.name, cause)
    })
}

/// That two looks are of a clock as it was ordered, after `begun`, to be, and not of one that is
/// right; or what speaks against it, or leaves it open.
fn proof(order: ClockOrder, begun: i128, first: &Look, second: &Look) -> Result<String, String> {
    let ordered = i128::from(order.ahead_ms) * MS;
    // What it has gained since it was set.
    let gained = (first.before - begun) * i128::from(order.rate_percent) / 100;
    let (least, most) = first.ahead();
    let seen = format!(
        "ahead of its host by {} to {} ms",
        least.div_euclid(MS),
        most / MS
    );
    let fits = least <= ordered + gained.max(0) && ordered + gained.min(0) <= most;
    let is_right = least <= 0 && 0 <= most;
    if !fits || (order.ahead_ms != 0 && is_right) {
        return Err(format!(
            "it was to be ahead of its host by {} ms, and is {seen}",
            order.ahead_ms
        ));
    }
    let showed = second.shows.monotonic_ns - first.shows.monotonic_ns;
    let (shortest, longest) = (second.after - first.before, second.before - first.after);
    // In percent of the host's: what it showed is at least `least` of the longest time that can
    // have passed, and at most `most` of the shortest.
    let least = (showed - MS) * 100 / longest.max(1);
    let most = (showed + MS) * 100 / shortest.max(1) + 1;
    let ordered = i128::from(100 + order.rate_percent).max(0);
    let is_right = least <= 100 && 100 <= most;
    if !(least..=most).contains(&ordered) || (order.rate_percent != 0 && is_right) {
        return Err(format!(
            "it was to run at {ordered} % of its host's clock, and runs at {least} to {most} %"
        ));
    }
    Ok(format!("{seen}, at {least} to {most} % of its rate"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A look at 10 ms of the host's clock and at most 4 ms later, at a clock that was set at 5
    /// ms and runs at so many percent.
    fn look(at: i128, ahead_ms: i128, percent: i128) -> Look {
        let true_now = at + 2 * MS;
        let gained = (true_now - 5 * MS) * (percent - 100) / 100;
        Look {
            after: at,
            before: at + 4 * MS,
            shows: Shown {
                wall_ns: true_now + ahead_ms * MS + gained,
                monotonic_ns: true_now + gained,
            },
        }
    }

    fn proven(order: (i64, i64), is: (i128, i128), apart: i128) -> Result<String, String> {
        let order = ClockOrder {
            ahead_ms: order.0,
            rate_percent: order.1,
            strobe_ms: 0,
        };
        let start = 10_000 * MS;
        let at = |at| look(start + at, is.0, is.1);
        let mut first = at(0);
        // It was set a moment before.
        let since = (start + 2 * MS - 5 * MS) * (is.1 - 100) / 100;
        first.shows.wall_ns -= since;
        first.shows.monotonic_ns -= since;
        let mut second = at(apart * MS);
        second.shows.wall_ns -= since;
        second.shows.monotonic_ns -= since;
        proof(order, start - 3 * MS, &first, &second)
    }

    #[test]
    fn a_clock_that_is_as_ordered_is_told_from_one_that_is_right() {
        assert!(proven((-2_000, -75), (-2_000, 25), 60).is_ok());
        assert!(proven((0, 0), (0, 100), 60).is_ok());
        assert!(proven((500, 0), (500, 100), 60).is_ok());
        assert!(proven((0, 50), (0, 150), 60).is_ok());
        // The order was not carried out, or not taken back.
        assert!(proven((-2_000, 0), (0, 100), 60).is_err());
        assert!(proven((0, -75), (0, 100), 60).is_err());
        assert!(proven((0, 0), (-2_000, 100), 60).is_err());
        assert!(proven((0, 0), (0, 25), 60).is_err());
        assert!(proven((-2_000, -75), (-2_000, 100), 60).is_err());
        // Too small, or seen for too short a time, to be distinguished from a right clock.
        assert!(proven((1, 0), (1, 100), 60).is_err());
        assert!(proven((0, -10), (0, 90), 5).is_err());
    }
}
