//! The timeline, the faults, and how the system answered: coverage, availability.

use checkers::faults::{AT_MS, INSTANT, PLANNED_MS};
use serde_json::Value;

use super::data::{self, Bin};
use super::markup::{Cell, Markup, code, number, table, text};
use super::{Story, chart};
use crate::report::recorded::number as figure;
use crate::report::table::thousands;
use crate::report::windows::is_fault;
use crate::report::words::{capital, micros, millis, permille, share};

/// Rows of one table.
const ROWS: usize = 300;

/// The timeline: a canvas for the script, and a picture for readers without a script.
pub(crate) fn timeline(story: &Story<'_>) -> Markup {
    if story.recorded.calls.is_empty() {
        return Markup::of("<p>There is no history to draw.</p>");
    }
    let mut page = Markup::of(
        r#"<p class="note">Faults, throughput, latency and every operation on one time axis. Zoom
        in until single operations appear.</p>"#,
    );
    if !data::is_whole(&story.recorded.calls) {
        page.add(
            r#"<p class="note">This run has more operations than a page can hold: around each
            finding they are all here, elsewhere only counts.</p>"#,
            &[],
        );
    }
    page.add(
        r#"<div class="script"><div class="btns" role="group" aria-label="Timeline range"><button
        class="btn" type="button" data-range="all">Whole run</button>"#,
        &[],
    );
    for (place, window) in story.windows.iter().enumerate().take(4) {
        page.add(
            r#"<button class="btn" type="button" data-range="w{}">{}</button>"#,
            &[&place, &capital(&window.in_words())],
        );
    }
    page.add(TIMELINE, &[]);
    page.add(LEGEND, &[]);
    page.add(
        "</div>\n<div class=\"still\">{}</div>\n",
        &[&chart::over_time(
            "Throughput and latency over the whole run, with faults",
            &merged(&story.bins, 240),
            (0, story.length),
            &story.windows,
        )],
    );
    page
}

const TIMELINE: &str = r#"<button class="btn" type="button" data-range="in">Zoom
in</button><button class="btn" type="button" data-range="out">Zoom out</button></div><p
class="note"><kbd>←</kbd> <kbd>→</kbd> move, <kbd>+</kbd> <kbd>−</kbd> zoom, <kbd>[</kbd>
<kbd>]</kbd> previous and next finding, <kbd>0</kbd> whole run</p><div class="tl" id="tl"
tabindex="0" role="application" aria-roledescription="interactive timeline"
aria-labelledby="h-timeline"><canvas id="cv" role="img"
aria-label="Timeline chart. The same facts are in the tables below."></canvas><canvas id="ov"
class="ov" aria-hidden="true"></canvas></div><div class="readout" id="ro" aria-live="polite">Move the pointer over the chart, or press Tab and use the arrow keys.</div>"#;

const LEGEND: &str = r#"<ul class="legend" aria-label="Legend">
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><rect class="s-ok" width="22" height="12"/>
    </svg>ok</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true">
    <rect class="l-fail" x="1" y="1" width="20" height="10"/></svg>failed: did not happen (half
    height when zoomed out)</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><path class="l-info" d="M21 1H1v10h20"/>
    </svg>unknown: may have happened (hollow)</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><path class="l-bad" d="M11 0l8 12H3z"/>
    </svg>part of a finding</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><rect class="s-bad" width="22" height="12"/>
    </svg>acknowledged, and lost in the end</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><rect class="l-lead" y="8" width="22" height="4"/>
    </svg>this node leads</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true">
    <path class="l-fault" d="M-4 12L8 0M2 12L14 0M8 12L20 0M14 12L26 0"/></svg>partition</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><rect class="l-kill" width="22" height="12"/>
    </svg>kill</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><g class="l-kill"><circle cx="4" cy="4" r="1.5"/>
    <circle cx="9" cy="8" r="1.5"/><circle cx="14" cy="4" r="1.5"/><circle cx="19" cy="8" r="1.5"/>
    </g></svg>pause</li>
    <li><svg viewBox="0 0 22 12" aria-hidden="true"><path class="l-fault" d="M0 4h22M0 8h22"/>
    </svg>any other fault</li></ul>
"#;

/// Fewer and wider parts.
pub(crate) fn merged(bins: &[Bin], count: usize) -> Vec<Bin> {
    let size = bins.len().div_ceil(count).max(1);
    let sum = |bins: &[Bin]| {
        let mut whole = Bin::default();
        for bin in bins {
            whole.ok += bin.ok;
            whole.fail += bin.fail;
            whole.info += bin.info;
            whole.p99_us = whole.p99_us.max(bin.p99_us);
        }
        let mut middles: Vec<u32> = bins.iter().filter(|b| b.ok > 0).map(|b| b.p50_us).collect();
        middles.sort_unstable();
        whole.p50_us = middles.get(middles.len() / 2).copied().unwrap_or(0);
        whole
    };
    bins.chunks(size).map(sum).collect()
}

/// RPO, RTO and the server's settings, if the run is a drill.
pub(crate) fn drill(story: &Story<'_>) -> Markup {
    let answers = crate::report::drill::answers(&story.recorded.verdict);
    if answers.is_empty() {
        return Markup::default();
    }
    table(
        "Drill",
        "Measure|Result",
        answers
            .into_iter()
            .map(|(what, answer)| vec![text(what), text(answer)]),
    )
}

/// The faults and remedies, each with its proof.
pub(crate) fn faults(story: &Story<'_>) -> Markup {
    let faults = &story.recorded.verdict.faults;
    if faults.is_empty() {
        return Markup::of("<p>Nothing was done to the system.</p>");
    }
    let ms = |ms: u64| millis(i64::try_from(ms).unwrap_or(i64::MAX));
    let rows = faults.iter().take(ROWS).map(|record| {
        let took = record
            .done_ms
            .map(|done| ms(done.saturating_sub(record.begun_ms)));
        let state = match record.done_ms {
            None => "not proven",
            Some(_) if record.done.get("proven").is_some() => "proven",
            Some(_) => "done",
        };
        vec![
            text(record.fault.clone()),
            text(if is_fault(&record.fault) {
                "fault"
            } else {
                "remedy"
            }),
            text(record.nodes().join(" ")),
            number(record.number(PLANNED_MS).map(ms).unwrap_or_default()),
            number(ms(record.begun_ms)),
            number(record.number(AT_MS).map(ms).unwrap_or_default()),
            number(took.unwrap_or_else(|| "never".into())),
            text(state),
            code(proof(&record.done)),
        ]
    });
    let head = "What|Kind|Nodes|#Planned at|#Ordered at|#Applied at|#Proven after|State|Evidence";
    let mut page = table("Faults", head, rows);
    if faults.len() > ROWS {
        let more = faults.len() - ROWS;
        page.add(
            r#"<p class="note">{} more in <code>verdict.json</code>.</p>"#,
            &[&more],
        );
    }
    page
}

/// The proof of a fault, without what has a column of its own.
fn proof(done: &Value) -> String {
    match done {
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(name, _)| {
                !["nodes", "proven", AT_MS, PLANNED_MS, INSTANT].contains(&name.as_str())
            });
            let fields = fields.map(|(name, value)| match value {
                Value::String(text) => format!("{name}: {text}"),
                other => format!("{name}: {other}"),
            });
            fields.collect::<Vec<_>>().join("; ")
        }
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// How many operations of each kind ended how.
pub(crate) fn coverage(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    if verdict.coverage.is_empty() {
        return Markup::of("<p>No operation was recorded.</p>");
    }
    let numbers = |counts: [u64; 3]| {
        let count = |n: u64| number(thousands(i64::try_from(n).unwrap_or(i64::MAX)));
        let ok = number(share(counts[0], counts.iter().sum()));
        counts.map(count).into_iter().chain([ok])
    };
    let rows = verdict.coverage.iter().take(ROWS).map(|(name, outcomes)| {
        let errors = outcomes.errors.iter().take(6);
        let errors: Vec<String> = errors
            .map(|(kind, count)| format!("{count} × {kind}"))
            .collect();
        let mut row = vec![code(name.clone())];
        row.extend(numbers(outcomes.counts()));
        row.push(text(errors.join(", ")));
        row
    });
    let head = "Operation|#Ok|#Failed|#Unknown|#Ok of all|Errors";
    let mut page = table("Coverage by operation", head, rows);
    if let Some(list) = super::checklist::checklist_table(&verdict.checklist()) {
        page.add("{}", &[&list]);
    }
    if let Some(points) = super::points::points_table(std::slice::from_ref(verdict)) {
        page.add("{}", &[&points]);
    }
    page
}

/// Before, during and after the faults, and around each fault.
pub(crate) fn availability(story: &Story<'_>) -> Markup {
    let figures = story.recorded.verdict.figures.get("availability");
    let figures = figures.unwrap_or(&Value::Null);
    let cell = |value: &Value, name: &str, written: fn(i64) -> String| {
        number(figure(value, name).map_or("–".into(), written))
    };
    let outcomes = |value: &Value| ["ok", "fail", "info"].map(|name| cell(value, name, thousands));
    let mut page = Markup::default();
    if let Some(parts) = figures.get("parts") {
        let rows = ["before", "during", "after"]
            .into_iter()
            .filter_map(|name| {
                let part = parts.get(name)?;
                let mut row = vec![text(format!("{name} faults")), cell(part, "ms", millis)];
                row.extend(outcomes(part));
                row.push(cell(part, "writable_permille", permille));
                let latencies = [
                    "write_p50_us",
                    "write_p99_us",
                    "write_max_us",
                    "read_p50_us",
                    "read_p99_us",
                ];
                row.extend(latencies.map(|name| cell(part, name, micros)));
                Some(row)
            });
        let head =
            "Part|#Length|#Ok|#Failed|#Unknown|#Writable|#Write p50|#p99|#Max|#Read p50|#p99";
        page.add("{}", &[&table("Availability by part", head, rows)]);
    }
    if let Some(faults) = figures.get("faults").and_then(Value::as_array) {
        let rows = faults.iter().take(ROWS).map(|fault| {
            let nodes = fault
                .get("nodes")
                .and_then(Value::as_array)
                .into_iter()
                .flatten();
            let nodes: Vec<&str> = nodes.filter_map(Value::as_str).collect();
            let name = fault
                .get("fault")
                .and_then(Value::as_str)
                .unwrap_or_default();
            let first = figure(fault, "first_write_ms").map_or("never".into(), millis);
            let mut row = vec![text(name), text(nodes.join(" "))];
            row.extend(["from_ms", "to_ms"].map(|name| cell(fault, name, millis)));
            row.extend(outcomes(fault));
            row.push(cell(fault, "writable_permille", permille));
            row.extend([cell(fault, "longest_write_gap_ms", millis), number(first)]);
            row
        });
        let head =
            "Fault|Nodes|#From|#To|#Ok|#Failed|#Unknown|#Writable|#Longest gap|#First write after";
        page.add(
            "{}",
            &[&table("Availability around each fault", head, rows)],
        );
    }
    let limit = figure(figures, "gap_limit_ms");
    let limit = limit.map_or(String::new(), |ms| format!("longer than {}.", millis(ms)));
    page.add(
        r#"<p class="note">Writable: the share of time without a gap in successful writes {}</p>"#,
        &[&limit],
    );
    if let Some(by_node) = figures.get("by_node").and_then(Value::as_object) {
        let rows = by_node.iter().take(ROWS).map(|(node, counts)| {
            let outcomes = outcomes(counts);
            std::iter::once(text(node.clone()))
                .chain(outcomes)
                .collect::<Vec<Cell>>()
        });
        let head = "Node|#Ok|#Failed|#Unknown";
        page.add("{}", &[&table("Outcomes by node", head, rows)]);
    }
    page
}
