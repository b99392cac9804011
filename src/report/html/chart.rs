//! Small pictures of numbers: throughput and latency over time, and a histogram.

use super::data::Bin;
use super::markup::Markup;
use crate::report::windows::Window;
use crate::report::words::{micros, seconds};

const LEFT: f64 = 64.0;
const WIDE: f64 = 960.0;
const HIGH: f64 = 90.0;

/// Throughput and latency of a stretch of the run, with its faults. Times are in nanoseconds.
pub(crate) fn over_time(
    label: &str,
    bins: &[Bin],
    (from, to): (u64, u64),
    windows: &[Window],
) -> Markup {
    let mut page = Markup::default();
    if bins.is_empty() || from >= to {
        return page;
    }
    let span = (to - from) as f64;
    let x = |nanos: u64| LEFT + (nanos.clamp(from, to) - from) as f64 / span * WIDE;
    page.add(
        r#"<div class="fig" tabindex="0" role="region" aria-label="{}"><svg class="chart"
        role="img" width="1040" height="250" viewBox="0 0 1040 250" aria-label="{}">"#,
        &[&label, &label],
    );
    for window in windows.iter().take(200) {
        let begins = window.from_ms.saturating_mul(1_000_000);
        let ends = window.to_ms.map_or(to, |ms| ms.saturating_mul(1_000_000));
        if ends < from || begins > to {
            continue;
        }
        let (a, b) = (x(begins), x(ends));
        page.add(
            r#"<rect class="wash" y="6" height="214" x="{}" width="{}"/><text class="t2" y="14"
            x="{}">{}</text>"#,
            &[&a, &(b - a).max(1.5), &(a + 3.0), &window.in_words()],
        );
    }
    let width = WIDE / bins.len() as f64;
    let most = bins.iter().map(|bin| bin.ok + bin.fail + bin.info).max();
    let most = f64::from(most.unwrap_or(0).max(1));
    let base = 18.0 + HIGH;
    for (place, bin) in bins.iter().enumerate() {
        let left = LEFT + place as f64 * width;
        let mut top = base;
        for (class, count) in [("ok", bin.ok), ("fail", bin.fail), ("info", bin.info)] {
            if count > 0 {
                let high = (f64::from(count) / most * HIGH).max(1.0);
                top -= high;
                page.add(
                    r#"<rect class="s-{}" x="{}" y="{}" width="{}" height="{}"/>"#,
                    &[&class, &left, &top, &width.max(0.6), &high],
                );
            }
        }
    }
    let rate = most / (span / 1e9 / bins.len() as f64);
    label_at(&mut page, base, "0");
    label_at(&mut page, base - HIGH + 8.0, &format!("{rate:.0}/s"));
    latencies(&mut page, bins, width);
    for part in 0..=4_u64 {
        let at = from + (to - from) / 4 * part;
        page.add(
            r#"<text class="t3" y="240" text-anchor="middle" x="{}">{}</text>"#,
            &[&x(at).min(LEFT + WIDE - 14.0), &seconds(at)],
        );
    }
    page.add("</svg></div>\n", &[]);
    page
}

/// A row of bars for each kind of event, on the time axis of [`over_time`]. Times are in nanoseconds.
pub(super) fn events(label: &str, rows: &[(&str, Vec<u64>)], (from, to): (u64, u64)) -> Markup {
    const PARTS: u64 = 120;
    let mut bars = Markup::default();
    for (row, (name, times)) in rows.iter().enumerate() {
        let mut counts = std::collections::BTreeMap::<u64, f64>::new();
        for time in times {
            *counts
                .entry(time.min(&to).saturating_sub(from) * PARTS / (to.saturating_sub(from) + 1))
                .or_default() += 1.0;
        }
        let most = counts.values().copied().fold(1.0, f64::max);
        let (base, width) = (30.0 * (row + 1) as f64, WIDE / PARTS as f64);
        label_at(&mut bars, base, name);
        for (part, count) in counts {
            let high = (count / most * 24.0).max(2.0);
            bars.add(
                r#"<rect class="s-bad" x="{}" y="{}" width="{}" height="{}"/>"#,
                &[&(LEFT + part as f64 * width), &(base - high), &width, &high],
            );
        }
    }
    let (mut page, high) = (Markup::default(), 30.0 * rows.len() as f64 + 8.0);
    page.add(
        r#"<div class="fig" tabindex="0" role="region" aria-label="{}"><svg class="chart"
        role="img" width="1040" height="{}" viewBox="0 0 1040 {}" aria-label="{}">{}</svg></div>"#,
        &[&label, &high, &high, &label, &bars],
    );
    page
}

fn label_at(page: &mut Markup, y: f64, text: &str) {
    page.add(
        r#"<text class="t3" text-anchor="end" x="{}" y="{}">{}</text>"#,
        &[&(LEFT - 6.0), &y, &text],
    );
}

/// A bar from the median to the 99th percentile of each part, on a logarithmic scale.
fn latencies(page: &mut Markup, bins: &[Bin], width: f64) {
    let highest = bins.iter().map(|bin| bin.p99_us).max().unwrap_or(0).max(10);
    let answered = bins.iter().filter(|bin| bin.ok > 0);
    let lowest = answered.map(|bin| bin.p50_us.max(1)).min().unwrap_or(1);
    let (low, high) = (f64::from(lowest).ln(), f64::from(highest).ln());
    let base = 216.0;
    let y = |us: u32| base - (f64::from(us.max(1)).ln() - low) / (high - low).max(0.1) * 86.0;
    for (place, bin) in bins.iter().enumerate().filter(|(_, bin)| bin.ok > 0) {
        let (top, bottom) = (y(bin.p99_us), y(bin.p50_us));
        let left = LEFT + place as f64 * width;
        page.add(
            r#"<rect class="s-lat" x="{}" y="{}" width="{}" height="{}"/>"#,
            &[&left, &top, &width.max(0.6), &(bottom - top).max(1.0)],
        );
    }
    label_at(page, base, &micros(lowest.into()));
    label_at(page, base - 80.0, &micros(highest.into()));
}

/// How many there are of each step of a scale.
pub(crate) fn histogram(label: &str, bars: &[(String, usize)]) -> Markup {
    let mut page = Markup::default();
    let most = bars.iter().map(|(_, count)| *count).max().unwrap_or(0);
    if most == 0 {
        return page;
    }
    let width = (900.0 / bars.len() as f64).min(64.0);
    let wide = width * bars.len() as f64 + 20.0;
    page.add(
        r#"<div class="fig" tabindex="0" role="region" aria-label="{}"><svg class="chart"
        role="img" height="210" aria-label="{}" width="{}" viewBox="0 0 {} 210">"#,
        &[&label, &label, &wide, &wide],
    );
    for (place, (name, count)) in bars.iter().enumerate() {
        let high = *count as f64 / most as f64 * 150.0;
        let left = 10.0 + place as f64 * width;
        let middle = left + width / 2.0;
        if *count > 0 {
            page.add(
                r#"<rect class="s-bad" x="{}" y="{}" width="{}" height="{}"/><text class="t3"
                text-anchor="middle" x="{}" y="{}">{}</text>"#,
                &[
                    &(left + 2.0),
                    &(180.0 - high),
                    &(width - 4.0),
                    &high,
                    &middle,
                    &(174.0 - high),
                    count,
                ],
            );
        }
        page.add(
            r#"<text class="t3" text-anchor="middle" y="196" x="{}">{}</text>"#,
            &[&middle, name],
        );
    }
    page.add("</svg></div>\n", &[]);
    page
}
