//! Stale reads by node, role, session and fault.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use super::register::Seen;
use super::roles::Roles;
use crate::Report;
use crate::calls::{BEFORE, Calls, NEVER, Rank};
use crate::faults::{self, Window};
use crate::history::{Nanos, Value};
use crate::percentile::summary;
use crate::report::int;

/// How many sessions are listed.
pub(crate) const SESSIONS: usize = 10;

/// How many faults are listed.
pub(crate) const FAULTS: usize = 100;

/// The judged reads of all objects.
#[derive(Default)]
pub(super) struct Breakdown {
    reads: Vec<u32>,
    /// The stale ones, each with how long it was certainly behind.
    stale: Vec<(u32, Nanos)>,
}

impl Breakdown {
    #[inline]
    pub(super) fn add(&mut self, seen: &Seen) {
        self.reads.push(seen.call);
        if seen.lag.versions_lo > 0 {
            self.stale.push((seen.call, seen.lag.behind_lo));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.reads.extend(other.reads);
        self.stale.extend(other.stale);
    }

    /// **Cost**: O(n log n).
    pub(super) fn report(mut self, calls: &Calls, report: &mut Report) {
        // The reads of each object are in order already, which the stable sort exploits.
        self.reads.sort();
        self.stale.sort();
        let reads = Reads {
            calls,
            all: &self.reads,
            stale: &self.stale,
        };
        let events = faults::events_of(calls.nemesis());
        report.figure("stale_ppm", ppm(self.stale.len(), self.reads.len()));
        let figures = [
            ("by_node", by_node(reads)),
            (
                "by_role",
                by_role(reads, &Roles::of(calls.nemesis(), &events)),
            ),
            ("by_session", by_session(reads)),
            ("by_fault", by_fault(reads, &faults::windows(&events))),
        ];
        report
            .figures
            .extend(figures.map(|(name, value)| (name.to_owned(), value)));
    }
}

/// Reads in the order of their starts.
#[derive(Clone, Copy)]
struct Reads<'r> {
    calls: &'r Calls,
    all: &'r [u32],
    stale: &'r [(u32, Nanos)],
}

impl<'r> Reads<'r> {
    /// Those that began in this range.
    fn within(self, ranks: Range<Rank>) -> Self {
        let bounds = [ranks.start.min(ranks.end), ranks.end];
        let begins = |call: u32| self.calls.begins[call as usize];
        let all = bounds.map(|rank| self.all.partition_point(|&call| begins(call) < rank));
        let stale = bounds.map(|rank| self.stale.partition_point(|&(call, _)| begins(call) < rank));
        Self {
            all: &self.all[all[0]..all[1]],
            stale: &self.stale[stale[0]..stale[1]],
            ..self
        }
    }

    fn total(self) -> Group {
        Group {
            reads: self.all.len(),
            lags: self.stale.iter().map(|(_, lag)| *lag).collect(),
        }
    }

    /// Groups them by a small number, and returns each group with its first read.
    fn grouped(self, number: impl Fn(u32) -> usize) -> Vec<(u32, Group)> {
        let mut groups: Vec<Option<(u32, Group)>> = Vec::new();
        let mut stale = self.stale.iter().peekable();
        for &call in self.all {
            let place = number(call);
            if place >= groups.len() {
                groups.resize_with(place + 1, || None);
            }
            let (_, group) = groups[place].get_or_insert_with(|| (call, Group::default()));
            group.reads += 1;
            if let Some((_, lag)) = stale.next_if(|(read, _)| *read == call) {
                group.lags.push(*lag);
            }
        }
        groups.into_iter().flatten().collect()
    }

    /// Groups them by the node that answered, if it is known.
    fn of_nodes(self) -> impl Iterator<Item = (Option<&'r str>, Group)> {
        let node = move |call| self.calls.node(call).map(usize::from);
        let name = move |call| node(call).map(|node| &*self.calls.nodes()[node]);
        let groups = self.grouped(|call| node(call).map_or(0, |node| node + 1));
        groups
            .into_iter()
            .map(move |(call, group)| (name(call), group))
    }
}

/// A number of reads, and the lags of the stale ones.
#[derive(Default)]
struct Group {
    reads: usize,
    lags: Vec<Nanos>,
}

impl Group {
    fn merge(&mut self, other: Self) {
        self.reads += other.reads;
        self.lags.extend(other.lags);
    }

    fn figures(mut self) -> [(&'static str, Value); 6] {
        let [p50, p99, max] = summary(&mut self.lags, 0).map(|(_, lag)| int(lag / 1_000));
        [
            ("reads", int(self.reads)),
            ("stale", int(self.lags.len())),
            ("stale_ppm", int(ppm(self.lags.len(), self.reads))),
            ("behind_p50_us", p50),
            ("behind_p99_us", p99),
            ("behind_max_us", max),
        ]
    }
}

fn ppm(part: usize, of: usize) -> u64 {
    (part as u64 * 1_000_000)
        .checked_div(of as u64)
        .unwrap_or(0)
}

/// A map from names to figures; groups of one name are merged.
fn table<'n>(groups: impl Iterator<Item = (Option<&'n str>, Group)>) -> Value {
    let mut rows: BTreeMap<&str, Group> = BTreeMap::new();
    for (name, group) in groups {
        rows.entry(name.unwrap_or("unknown"))
            .or_default()
            .merge(group);
    }
    Value::map(
        rows.into_iter()
            .map(|(name, group)| (name, Value::map(group.figures()))),
    )
}

fn by_node(reads: Reads<'_>) -> Value {
    table(reads.of_nodes())
}

fn by_role(reads: Reads<'_>, roles: &Roles) -> Value {
    if roles.is_silent() {
        return Value::str("unknown");
    }
    let mut end = NEVER;
    table(roles.periods.iter().rev().flat_map(|period| {
        let start = reads.calls.rank_from(period.from).min(end);
        let nodes = reads.within(start..end).of_nodes();
        end = start;
        nodes.map(|(node, group)| (node.map(|node| period.role(node)), group))
    }))
}

/// The worst sessions have the most stale reads, and then the most reads.
fn by_session(reads: Reads<'_>) -> Value {
    let mut groups = reads.grouped(|call| reads.calls.process_place(call) as usize);
    let sessions = groups.len();
    groups.retain(|(_, group)| !group.lags.is_empty());
    let stale = groups.len();
    groups.sort_by_key(|(_, group)| Reverse((group.lags.len(), group.reads)));
    let worst = groups.into_iter().take(SESSIONS).map(|(call, group)| {
        (
            reads.calls.process(call).to_string().into(),
            Value::map(group.figures()),
        )
    });
    Value::map([
        ("sessions", int(sessions)),
        ("stale_sessions", int(stale)),
        ("worst", Value::Map(worst.collect())),
    ])
}

/// The reads before the first fault, during each, and the rest. Windows come by their starts.
fn by_fault(reads: Reads<'_>, windows: &[Window<'_>]) -> Value {
    let ranks = |window: &Window<'_>| {
        let after = |to: Nanos| reads.calls.rank_from(to.saturating_add(1));
        reads.calls.rank_from(window.from)..window.to.map_or(NEVER, after)
    };
    let row = |name: &str, from: Option<Nanos>, to: Option<Nanos>, group: Group| {
        let mut row = vec![("window", Value::str(name))];
        row.extend(from.map(|from| ("from_ms", int(from / 1_000_000))));
        row.extend(to.map(|to| ("to_ms", int(to / 1_000_000))));
        row.extend(group.figures());
        Value::map(row)
    };
    let Some(first) = windows.first().map(ranks) else {
        return Value::List(Vec::new());
    };
    let before = reads.within(BEFORE..first.start).total();
    let mut rows = vec![row("before", None, None, before)];
    for window in windows.iter().take(FAULTS) {
        let during = reads.within(ranks(window)).total();
        rows.push(row(
            &window.event.in_words(),
            Some(window.from),
            window.to,
            during,
        ));
    }
    let (mut rest, mut healed) = (Group::default(), first.end);
    for fault in windows.iter().map(ranks) {
        rest.merge(reads.within(healed..fault.start).total());
        healed = healed.max(fault.end);
    }
    rest.merge(reads.within(healed..NEVER).total());
    rows.push(row("after", None, None, rest));
    Value::List(rows)
}
