//! The proof of a finding as a picture: each operation an interval, one line a process.
//!
//! Order and overlap are exact; widths are not to scale.

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos, Value};

use super::markup::Markup;
use crate::report::escape::is_hidden;
use crate::report::isolation::is_level;
use crate::report::timeline::{Layout, words};
use crate::report::verdict::Finding;
use crate::report::windows::Window;
use crate::report::words::exact;

/// So many operations are drawn.
const DRAWN: usize = 24;
const ROW: f64 = 56.0;
const TOP: f64 = 30.0;
const LETTER: f64 = 7.9;
const SMALL: f64 = 6.7;

/// An operation that proves a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Interval {
    /// The index of its start in the history.
    pub(crate) index: usize,
    /// Its place among the calls.
    pub(crate) call: u32,
    pub(crate) process: String,
    pub(crate) node: String,
    pub(crate) what: String,
    pub(crate) key: Option<String>,
    pub(crate) begins: Nanos,
    /// When it ended; none if that is unknown.
    pub(crate) ends: Option<Nanos>,
    pub(crate) outcome: Kind,
    pub(crate) error: Option<String>,
    pub(crate) is_write: bool,
}

impl Interval {
    pub(crate) fn of(calls: &Calls, call: u32) -> Self {
        let (invoke, complete) = calls.ops(call);
        let ok = complete.as_ref().filter(|op| op.kind == Kind::Ok);
        let outcome = calls.outcome[call as usize];
        let ends = complete.as_ref().map(|op| op.time);
        Self {
            index: invoke.index,
            call,
            process: invoke.process.to_string(),
            node: invoke.node.as_deref().unwrap_or_default().to_owned(),
            what: words(&invoke, ok),
            key: invoke.key.as_ref().map(ToString::to_string),
            begins: invoke.time,
            ends: ends.filter(|_| matches!(outcome, Kind::Ok | Kind::Fail)),
            outcome,
            error: complete.as_ref().and_then(|op| op.error.clone()),
            is_write: invoke.value != Value::Nil,
        }
    }

    /// When it ran, in words.
    pub(crate) fn span(&self) -> String {
        let begins = exact(self.begins);
        match self.ends {
            Some(end) => format!("{} to {}", begins.trim_end_matches(" s"), exact(end)),
            None => format!("from {begins}, no response"),
        }
    }

    /// All that is known about it, in a sentence.
    pub(crate) fn record(&self) -> String {
        let key = self.key.as_deref().map(|key| format!(" on {key}"));
        let node = match self.node.as_str() {
            "" => String::new(),
            node => format!(" at {node}"),
        };
        let outcome = outcome_words(self.outcome);
        let error = self.error.as_deref().map(|error| format!(" ({error})"));
        format!(
            "{}{node}: {}{}, {outcome}{}, {}, event {}",
            self.process,
            self.what,
            key.unwrap_or_default(),
            error.unwrap_or_default(),
            self.span(),
            self.index
        )
    }
}

pub(crate) fn outcome_words(outcome: Kind) -> &'static str {
    match outcome {
        Kind::Ok => "ok",
        Kind::Fail => "failed",
        Kind::Info | Kind::Invoke => "unknown",
    }
}

/// The operations that prove a finding, in order of their starts.
pub(crate) fn evidence(calls: &Calls, finding: &Finding) -> Vec<Interval> {
    let found = calls.by_indices(&finding.ops).into_iter();
    found
        .take(DRAWN)
        .map(|call| Interval::of(calls, call))
        .collect()
}

/// Which of the operations is the one that cannot be: the lost write, which is the last write of
/// the proof, or the read or other operation that began last.
pub(crate) fn culprit(finding: &Finding, intervals: &[Interval]) -> Option<usize> {
    let last = |wanted: &dyn Fn(&Interval) -> bool| {
        let fitting = intervals.iter().enumerate().filter(|(_, i)| wanted(i));
        fitting
            .max_by_key(|(_, i)| i.begins)
            .map(|(place, _)| place)
    };
    let lost = finding.anomaly.starts_with("lost-write") || finding.anomaly == "lost-element";
    let read = |i: &Interval| i.outcome == Kind::Ok && !i.is_write;
    if lost {
        last(&|i| i.is_write)
    } else {
        last(&read).or_else(|| last(&|i| i.outcome == Kind::Ok))
    }
    .or_else(|| last(&|_| true))
}

/// The place of a fault between the operations.
fn between(layout: &Layout<f64>, nanos: Nanos) -> f64 {
    match layout.before(nanos) {
        0 => layout.columns[0] - 8.0,
        next => (layout.columns[next - 1] + layout.columns[next]) / 2.0,
    }
}

/// How wide a text is in letters; those of East Asia are twice as wide.
fn letters(text: &str) -> f64 {
    let wide = |sign: char| if u32::from(sign) >= 0x1100 { 2.0 } else { 1.0 };
    text.chars()
        .map(|sign| if is_hidden(sign) { 8.0 } else { wide(sign) })
        .sum()
}

fn label(interval: &Interval) -> String {
    interval.what.chars().take(28).collect()
}

fn width(interval: &Interval) -> f64 {
    let times = letters(&interval.span()) * SMALL;
    (letters(&label(interval)) * LETTER).max(times) + 22.0
}

/// The picture; empty if there is nothing to draw.
pub(crate) fn draw(finding: &Finding, intervals: &[Interval], windows: &[Window]) -> Markup {
    let mut page = Markup::default();
    if intervals.is_empty() {
        return page;
    }
    let mut rows: Vec<(&str, &str)> = Vec::new();
    for interval in intervals {
        if !rows.iter().any(|(process, _)| *process == interval.process) {
            rows.push((&interval.process, &interval.node));
        }
    }
    // The middle of the row of an operation.
    let y = |interval: &Interval| {
        let row = rows
            .iter()
            .position(|(process, _)| *process == interval.process);
        TOP + (row.unwrap_or(0) as f64 + 0.5) * ROW
    };
    let names = rows
        .iter()
        .map(|(process, node)| letters(process) + letters(node) + 2.0);
    let left = names.fold(6.0, f64::max).min(40.0) * LETTER + 12.0;
    let operations = intervals
        .iter()
        .map(|i| (i.process.as_str(), i.begins, i.ends));
    let operations: Vec<_> = operations.collect();
    let layout = Layout::new(&operations, (left, 16.0), |place| width(&intervals[place]));
    let right = layout.columns.last().copied().unwrap_or(left) + 14.0;
    let height = TOP + rows.len() as f64 * ROW + 6.0;
    page.add(
        r#"<div class="fig" tabindex="0" role="region" aria-label="Picture of {}"><svg class="ce"
        role="group" aria-label="{} as intervals; the text below says the same"
        width="{}" height="{}" viewBox="0 0 {} {}">"#,
        &[
            &finding.id,
            &crate::report::words::many(intervals.len(), "operation"),
            &right,
            &height,
            &right,
            &height,
        ],
    );
    draw_windows(
        &mut page,
        intervals,
        windows,
        &layout,
        (left, right, height),
    );
    for (place, (process, node)) in rows.iter().enumerate() {
        let y = TOP + (place as f64 + 0.5) * ROW;
        page.add(
            r#"<line class="lane" x1="{}" x2="{}" y1="{}" y2="{}"/><text class="who" x="0"
            y="{}"><tspan class="p">{}</tspan> {}</text>"#,
            &[&(left - 6.0), &right, &y, &y, &(y + 4.0), process, node],
        );
    }
    // No single transaction is to blame for an isolation anomaly.
    let culprit = culprit(finding, intervals).filter(|_| !is_level(&finding.claim));
    if let Some(place) = culprit {
        let bad = &intervals[place];
        let has_ended = |other: &usize| intervals[*other].ends.is_some_and(|end| end < bad.begins);
        let ended = (0..intervals.len()).filter(has_ended);
        if let Some(before) = ended.max_by_key(|other| intervals[*other].ends) {
            let (from, to) = (layout.span(before).1, layout.span(place).0);
            page.add(
                r#"<line class="forced" x1="{}" y1="{}" x2="{}" y2="{}"/>"#,
                &[&from, &y(&intervals[before]), &to, &y(bad)],
            );
        }
    }
    for (place, interval) in intervals.iter().enumerate() {
        let (from, to) = layout.span(place);
        bar(
            &mut page,
            interval,
            culprit == Some(place),
            (from, to, y(interval)),
        );
    }
    page.add("</svg></div>\n", &[]);
    page
}

/// The faults that were in force, behind the operations.
fn draw_windows(
    page: &mut Markup,
    intervals: &[Interval],
    windows: &[Window],
    layout: &Layout<f64>,
    (left, right, height): (f64, f64, f64),
) {
    let from = intervals.iter().map(|i| i.begins).min().unwrap_or(0);
    let last = intervals.iter().map(|i| i.ends.unwrap_or(i.begins)).max();
    let last = last.unwrap_or(from);
    let mut y = 15.0;
    for window in windows
        .iter()
        .filter(|window| window.meets(from, last))
        .take(4)
    {
        let begins = window.from_ms.saturating_mul(1_000_000);
        let a = between(layout, begins).max(left - 6.0);
        let ends = window.to_ms.map(|to| to.saturating_mul(1_000_000));
        let b = ends.map_or(right, |to| between(layout, to)).max(a + 4.0);
        page.add(
            r#"<rect class="wash" y="4" x="{}" width="{}" height="{}"/><text class="t2" x="{}"
            y="{}">{}</text>"#,
            &[
                &a,
                &(b - a),
                &(height - 4.0),
                &(a + 4.0),
                &y,
                &window.in_words(),
            ],
        );
        y += 12.0;
    }
}

fn bar(page: &mut Markup, interval: &Interval, bad: bool, (from, to, y): (f64, f64, f64)) {
    let class = if bad { "opg bad" } else { "opg" };
    let record = interval.record();
    page.add(
        r#"<g role="img" aria-label="{}" class="{}"><title>{}</title>"#,
        &[&record, &class, &record],
    );
    let (top, bottom) = (y - 19.0, y + 19.0);
    match interval.outcome {
        Kind::Ok | Kind::Fail => {
            let class = if interval.outcome == Kind::Ok {
                "ok"
            } else {
                "fail"
            };
            page.add(
                r#"<rect rx="3" class="bar {}" x="{}" y="{}" width="{}" height="38"/>"#,
                &[&class, &from, &top, &(to - from)],
            );
        }
        Kind::Info | Kind::Invoke => page.add(
            r#"<path class="bar info" d="M{} {}H{}V{}H{}"/>"#,
            &[&to, &top, &from, &bottom, &to],
        ),
    }
    page.add(
        r#"<text class="tb" x="{}" y="{}">{}</text><text class="t3" x="{}" y="{}">{}</text>"#,
        &[
            &(from + 9.0),
            &(y - 2.0),
            &label(interval),
            &(from + 9.0),
            &(y + 13.0),
            &interval.span(),
        ],
    );
    if bad {
        page.add(
            r#"<path class="cross" d="M{} {}l12 12m0-12l-12 12"/>"#,
            &[&(to - 8.0), &(top - 7.0)],
        );
    }
    page.add("</g>\n", &[]);
}
