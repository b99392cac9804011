//! A few operations as a picture in text: one line a process, time from left to right.
//!
//! Only the order of starts and ends is to scale, not the time between them.

use std::ops::Add;

use checkers::calls::Calls;
use checkers::history::{Call, Kind, Op, Value};

use super::isolation::transactions::{self, Transaction};
use super::recorded::Recorded;
use super::table::Charset;
use super::verdict::Finding;
use super::{distinct, isolation};
use crate::systems::clients::statements::Statements;

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Bar {
    /// The process, and the node that answered.
    pub who: String,
    /// The operation and its result.
    pub what: String,
    /// When it began; only the order counts.
    pub begins: u64,
    /// When it ended; none if that is unknown.
    pub ends: Option<u64>,
}

impl Bar {
    /// A call in few words.
    pub(crate) fn of(call: &Call<'_>) -> Self {
        let node = call.node().map_or(String::new(), |node| format!(" {node}"));
        let ok = call.complete.filter(|op| op.kind == Kind::Ok);
        let failed = if call.outcome() == Kind::Fail {
            ", failed"
        } else {
            ""
        };
        Self {
            who: format!("{}{node}", call.invoke.process),
            what: format!("{}{failed}", words(call.invoke, ok)),
            begins: call.invoke.time,
            ends: call.returned(),
        }
    }
}

/// As [`bars`], of a run that was read from its directory.
pub(crate) fn recorded_bars(run: &Recorded, finding: &Finding) -> Vec<Bar> {
    bars(&run.calls, finding, transactions::sql_of(run).as_ref())
}

/// The operations that prove a finding. Those of an isolation anomaly list their statements, T1
/// first.
pub(crate) fn bars(calls: &Calls, finding: &Finding, sql: Option<&Statements>) -> Vec<Bar> {
    if isolation::is_level(&finding.claim) {
        let bar = |transaction: &Transaction| Bar {
            what: isolation::text::listing(transaction),
            ..Bar::of(&calls.call(&calls.ops(transaction.call)))
        };
        return transactions::of(calls, finding, sql)
            .iter()
            .map(bar)
            .collect();
    }
    let evidence = calls.by_indices(&finding.ops).into_iter().take(50);
    let all = Vec::from_iter(evidence.map(|call| calls.ops(call)));
    let has_several_keys = all.iter().any(|ops| ops.0.key != all[0].0.key);
    let bars = all.iter().map(|ops| {
        let mut bar = Bar::of(&calls.call(ops));
        if let Some(key) = ops.0.key.as_ref().filter(|_| has_several_keys) {
            let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            bar.what = format!("{}: {}", shortened(&key), bar.what);
        }
        bar
    });
    bars.collect()
}

/// What was asked and answered, in few words: `write 7`, `read = 7`.
pub(crate) fn words(invoke: &Op, ok: Option<&Op>) -> String {
    let argument = match &invoke.value {
        Value::Nil => String::new(),
        Value::List(pair) if pair.len() == 2 && invoke.f == "cas" => {
            format!(" {} to {}", pair[0], pair[1])
        }
        value => format!(" {}", shortened(&value.to_string())),
    };
    let result = match ok.map(|op| &op.value) {
        Some(value) if *value != invoke.value => format!(" = {}", shortened(&value.to_string())),
        Some(Value::Nil) if invoke.f == "read" || invoke.f == "get" => " = nil".to_owned(),
        _ => String::new(),
    };
    format!("{}{argument}{result}", invoke.f)
}

fn shortened(text: &str) -> String {
    if text.chars().count() <= 16 {
        return text.to_owned();
    }
    let tail: Vec<char> = text.chars().rev().take(12).collect();
    let tail: String = tail.into_iter().rev().collect();
    format!("…{tail}")
}

/// Where operations are in a picture, from left to right. Order and overlap are exact; lengths are
/// not to scale.
pub(crate) struct Layout<T> {
    /// Each moment at which an operation begins or ends, with its order among equal times.
    moments: Vec<(u64, usize)>,
    /// The place of each moment, and of the end of the picture.
    pub(crate) columns: Vec<T>,
    /// Where each operation begins and ends, as places in `columns`.
    spans: Vec<(usize, usize)>,
}

impl<T: Copy + PartialOrd + Add<Output = T>> Layout<T> {
    /// Operations are given as process, begin and end. The first moment is at `left`, others follow with
    /// a gap, and between the ends of an operation there is room for its `width`.
    pub(crate) fn new(
        operations: &[(&str, u64, Option<u64>)],
        (left, gap): (T, T),
        width: impl Fn(usize) -> T,
    ) -> Self {
        // An operation that ends when another begins is concurrent with it, so ends come after begins.
        // But calls of one process follow each other, also those of no length.
        let points = operations
            .iter()
            .enumerate()
            .map(|(place, &(process, begins, ends))| {
                let before = operations[..place].iter();
                let before = before.filter(|other| other.0 == process && other.2 == Some(begins));
                let order = 2 * before.count();
                let end = ends.map(|end| (end, if end == begins { order + 1 } else { 1 }));
                ((begins, order), end)
            });
        let points: Vec<_> = points.collect();
        let begins = points.iter().map(|(begin, _)| *begin);
        let mut moments: Vec<_> = begins
            .chain(points.iter().filter_map(|(_, end)| *end))
            .collect();
        moments.sort_unstable();
        moments.dedup();
        let place = |moment| moments.binary_search(&moment).unwrap_or(moments.len());
        let spans = points
            .iter()
            .map(|(begin, end)| (place(*begin), end.map_or(moments.len(), place)));
        let spans: Vec<(usize, usize)> = spans.collect();
        let mut columns: Vec<T> = Vec::with_capacity(moments.len() + 1);
        for at in 0..=moments.len() {
            let mut column = columns.last().map_or(left, |last| *last + gap);
            for (operation, (from, _)) in spans.iter().enumerate().filter(|(_, span)| span.1 == at)
            {
                let end = columns[*from] + width(operation);
                column = if end > column { end } else { column };
            }
            columns.push(column);
        }
        Self {
            moments,
            columns,
            spans,
        }
    }

    /// Where an operation begins and ends.
    pub(crate) fn span(&self, operation: usize) -> (T, T) {
        let (from, to) = self.spans[operation];
        (self.columns[from], self.columns[to])
    }

    /// The number of moments before a time.
    pub(crate) fn before(&self, nanos: u64) -> usize {
        self.moments.partition_point(|moment| moment.0 < nanos)
    }
}

/// The picture, without a line end after the last line; none if it has more than `lines` lines
/// or is wider than `width` columns.
pub(crate) fn draw(bars: &[Bar], lines: usize, width: usize, charset: Charset) -> Option<String> {
    // A bar is more than five columns wide. What follows takes long for many bars.
    if bars.len() > lines * width / 5 {
        return None;
    }
    let operations = bars
        .iter()
        .map(|bar| (bar.who.as_str(), bar.begins, bar.ends));
    let layout = Layout::new(&operations.collect::<Vec<_>>(), (0, 2), |bar| {
        bars[bar].what.chars().count() + 5
    });
    let rows = distinct(bars.iter().map(|bar| bar.who.as_str()));
    let margin = rows.iter().map(|who| who.chars().count()).max()? + 2;
    if rows.len() > lines || margin + layout.columns.last()? + 3 > width {
        return None;
    }
    let signs = match charset {
        Charset::Unicode => ['├', '─', '┤', '…'],
        Charset::Ascii => ['|', '-', '|', '?'],
    };
    let rule = |length: usize| signs[1].to_string().repeat(length);
    let drawn = rows.into_iter().map(|who| {
        let mut line = format!("{who:margin$}");
        for (place, bar) in bars.iter().enumerate().filter(|(_, bar)| bar.who == who) {
            let (from, to) = layout.span(place);
            let start = margin + from;
            let length = to - from + 1;
            let words = bar.what.chars().count();
            let before = (length - 4 - words) / 2;
            let after = length - 4 - words - before;
            let end = signs[if bar.ends.is_some() { 2 } else { 3 }];
            let (begin, before, after) = (signs[0], rule(before), rule(after));
            line = format!("{line:start$}{begin}{before} {} {after}{end}", bar.what);
        }
        line
    });
    Some(drawn.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bar(who: &str, what: &str, begins: u64, ends: Option<u64>) -> Bar {
        Bar {
            who: who.into(),
            what: what.into(),
            begins,
            ends,
        }
    }

    #[test]
    fn order_and_overlap_can_be_seen() {
        let bars = [
            bar("p0 n1", "write 1", 0, Some(5)),
            bar("p1", "write 2", 3, None),
            bar("p0 n1", "read 2", 5, Some(6)),
        ];
        let drawn = draw(&bars, 8, 80, Charset::Ascii).expect("it fits");
        assert_eq!(
            drawn,
            "p0 n1  |- write 1 -| |- read 2 -|\np1       |------- write 2 --------?"
        );
    }

    #[test]
    fn calls_of_no_length_stand_one_after_another() {
        let bars = [
            bar("p0", "write 1", 0, Some(9)),
            bar("p0", "read 2", 9, Some(9)),
            bar("p0", "read 3", 9, Some(9)),
            bar("p1", "read 4", 9, Some(9)),
        ];
        let drawn = draw(&bars, 8, 80, Charset::Ascii).expect("it fits");
        assert_eq!(
            drawn,
            "p0  |- write 1 --| |- read 2 -| |- read 3 -|\np1    |- read 4 -|"
        );
    }

    #[test]
    fn what_does_not_fit_is_not_drawn() {
        let bars = [bar("p0", "write 1", 0, Some(5))];
        assert_eq!(draw(&bars, 8, 10, Charset::Unicode), None);
        assert_eq!(draw(&bars, 0, 80, Charset::Unicode), None);
    }
}
