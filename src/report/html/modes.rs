//! The page of a comparison of modes: its table, and the latency and the anomalies of each run over time.

use std::path::Path;

use checkers::{loss, stale};

use super::markup::{Cell, Markup, number, table, text};
use super::{chart, data, pages};
use crate::report::recorded::{Recorded, phase};
use crate::report::sides::Sides;
use crate::report::terminal::{MODES, comparison_title};
use crate::report::verdict::RunVerdict;
use crate::report::windows::single_faults;

/// Only so many runs get plots.
const PLOTTED: usize = 60;

/// `places` has the directory of each run. Returns none if the runs compare no modes.
pub(crate) fn page(directory: &Path, places: &[String], runs: &[RunVerdict]) -> Option<String> {
    let title = comparison_title(runs)?;
    let (mut rows, mut plots) = (Vec::new(), Markup::default());
    for (place, run) in places.iter().zip(runs) {
        let name = run.label.as_ref().map_or(run.name.clone(), |label| {
            format!("{}, {}, seed {}", label.mode, label.fault, run.seed)
        });
        let (mut link, to) = (Markup::default(), pages::path(place));
        link.add(r#"<a href="{}/report.html">{}</a>"#, &[&to, &name]);
        if rows.len() < PLOTTED {
            let shown = over_time(&Recorded::read(&directory.join(place)), &name);
            plots.add("<section><h2>{}</h2>{}</section>", &[&link, &shown]);
        }
        let first = [Cell::Markup(link), text(run.word().as_str())];
        let figures = MODES.map(|(_, column)| number(column(run)));
        rows.push(first.into_iter().chain(figures).collect());
    }
    let head = MODES.map(|(name, _)| name.replace("/\n", "/").replace('\n', " "));
    let head = format!("run|verdict|#{}", head.join("|#"));
    let content = Markup::with(
        r#"{}<p class="note">A write is lost in a conflict if one side of a partition acknowledged it, and the other
        side's writes replaced it. The latencies are medians. Each run below has its operations a second (blue if
        they succeeded, orange if they failed, purple if the outcome is unknown), its latency
        from the median to the 99th percentile, and when writes were lost, writes lost a conflict, and reads were
        stale. A missing increment has no time, so it shows only as stale reads.</p>{}"#,
        &[&table("Modes", &head, rows), &plots],
    );
    Some(pages::page(&title, &content))
}

/// Plots the load of one run.
fn over_time(run: &Recorded, name: &str) -> Markup {
    let (calls, faults) = (&run.calls, &run.verdict.faults);
    let span = (
        phase(calls, "load").unwrap_or(0),
        phase(calls, "heal").unwrap_or(run.length()),
    );
    let (lags, ledger) = (stale::lags(calls), loss::ledger(calls));
    let is_stale = |call: &u32| {
        lags.get(&calls.index(*call))
            .is_some_and(|lag| lag.versions_lo > 0)
    };
    let stale = (0..).take(calls.len()).filter(is_stale);
    let rows = [
        (
            "lost",
            ledger.lost().filter_map(|row| row.ended()).collect(),
        ),
        ("conflict", Sides::of(calls, faults).dropped_at),
        ("stale", stale.map(|call| calls.ops(call).0.time).collect()),
    ];
    let (label, bins) = (
        format!("Throughput and latency of {name}"),
        data::bins(calls, span, 120),
    );
    let mut shown = chart::over_time(&label, &bins, span, &single_faults(faults));
    shown.add(
        "{}",
        &[&chart::events(&format!("Anomalies of {name}"), &rows, span)],
    );
    shown
}
