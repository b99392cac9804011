//! The timeline, the faults, and how the system answered: coverage, availability.

use std::collections::BTreeMap;

use checkers::faults::{AT_MS, INSTANT, PLANNED_MS};
use checkers::history::Kind;
use serde_json::Value;

use super::data::{self, Bin};
use super::markup::{Cell, Markup, code, number, table, text};
use super::{Story, chart};
use crate::report::recorded::number as figure;
use crate::report::table::thousands;
use crate::report::windows::is_fault;
use crate::report::words::{capital, micros, millis, permille, seconds, share};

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
            whole.max_us = whole.max_us.max(bin.max_us);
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

/// The faults and remedies, each with its proof, and those of the plan.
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
    let plan = story.recorded.plan.as_ref();
    if let Some(planned) = plan.and_then(|plan| plan.get("fault")?.as_array()) {
        let rows = planned.iter().take(ROWS).map(|fault| {
            let cell = |name| match fault.get(name) {
                None => text(""),
                Some(toml::Value::String(word)) => text(word.clone()),
                Some(value) => text(value.to_string()),
            };
            ["kind", "target", "at", "when", "for"].map(cell).into()
        });
        let planned_table = table("Planned faults", "Kind|Target|At|When|For", rows);
        page.add(
            "<details><summary>As planned: {}</summary>{}</details>",
            &[&planned.len(), &planned_table],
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

/// How many operations of each kind ended how, in which phase and on which node.
pub(crate) fn coverage(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    let calls = &story.recorded.calls;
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
    let mut by_node: BTreeMap<(usize, Option<u16>), [u64; 3]> = BTreeMap::new();
    let mut phase = 0;
    for at in 0..calls.len() {
        let begins = calls.time(calls.begins[at]);
        while story
            .phases
            .get(phase + 1)
            .is_some_and(|(_, from)| *from <= begins)
        {
            phase += 1;
        }
        let call = u32::try_from(at).unwrap_or(u32::MAX);
        let outcome = match calls.outcome[at] {
            Kind::Ok => 0,
            Kind::Fail => 1,
            Kind::Info | Kind::Invoke => 2,
        };
        by_node.entry((phase, calls.node(call))).or_default()[outcome] += 1;
    }
    let rows = by_node.iter().take(ROWS).map(|((phase, node), counts)| {
        let phase = story.phases.get(*phase).map_or("all", |(name, _)| name);
        let node = node.map_or("unknown", |node| &calls.nodes()[usize::from(node)]);
        let mut row = vec![text(phase), text(node)];
        row.extend(numbers(*counts));
        row
    });
    let head = "Phase|Node|#Ok|#Failed|#Unknown|#Ok of all";
    let by_node = table("Coverage by phase and node", head, rows);
    let (most, mean) = concurrency(story);
    page.add(
        r#"{}<ul class="plainlist"><li>Concurrent operations: {} at most, {} on average.</li>"#,
        &[&by_node, &most, &format!("{mean:.1}")],
    );
    if let Some(keys) = verdict.figure("loss", "keys_finally_read") {
        page.add(
            "<li>Keys read on every node in the end: {}.</li>",
            &[&thousands(keys)],
        );
    }
    if let Some(recovered) = verdict.figure("loss", "recovered") {
        page.add(
            "<li>Operations of unknown outcome that turned out to have happened: {}.</li>",
            &[&thousands(recovered)],
        );
    }
    let promoted = verdict
        .faults
        .iter()
        .filter(|fault| fault.fault == "promote")
        .count();
    page.add(
        "<li>Leaders promoted by the operator: {}.</li>",
        &[&promoted],
    );
    let leads = story.leads.iter().take(ROWS);
    let leads = leads.map(|lead| {
        format!(
            "{} from {} to {}",
            lead.node,
            seconds(lead.from),
            seconds(lead.to)
        )
    });
    let leads: Vec<String> = leads.collect();
    if !leads.is_empty() {
        page.add(
            "<li>Leaders, by their own reports: {}.</li>",
            &[&leads.join(", ")],
        );
    }
    page.add("</ul>", &[]);
    page
}

/// The most operations under way at once, and the average over the time of the load.
fn concurrency(story: &Story<'_>) -> (usize, f64) {
    let calls = &story.recorded.calls;
    let mut edges: Vec<(u64, i8)> = Vec::with_capacity(calls.len() * 2);
    let mut busy = 0_u128;
    let (mut first, mut last) = (u64::MAX, 0);
    for at in 0..calls.len() {
        if calls.ends[at] == checkers::calls::NEVER {
            continue;
        }
        let (from, to) = (calls.time(calls.begins[at]), calls.time(calls.ends[at]));
        edges.push((from, 1));
        edges.push((to, -1));
        busy += u128::from(to - from);
        (first, last) = (first.min(from), last.max(to));
    }
    // Equal times are concurrent: starts before ends.
    edges.sort_unstable_by_key(|(at, step)| (*at, -step));
    let (mut now, mut most) = (0_i64, 0);
    for (_, step) in edges {
        now += i64::from(step);
        most = most.max(now);
    }
    let mean = busy as f64 / last.saturating_sub(first).max(1) as f64;
    (usize::try_from(most).unwrap_or(0), mean)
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
    for window in story.windows.iter().take(6) {
        let begins = window.from_ms.saturating_mul(1_000_000);
        let ends = window
            .to_ms
            .map_or(story.length, |to| to.saturating_mul(1_000_000));
        let margin = (ends.saturating_sub(begins) / 2).clamp(500_000_000, 10_000_000_000);
        let from = begins.saturating_sub(margin);
        let to = ends.saturating_add(margin).min(story.length);
        if from >= to {
            continue;
        }
        let fault = window.in_words();
        let label = format!(
            "Throughput and latency from {} to {}, around the {fault}",
            seconds(from),
            seconds(to),
        );
        let bins = data::bins(&story.recorded.calls, (from, to), 120);
        let chart = chart::over_time(&label, &bins, (from, to), &story.windows);
        page.add("<h3>Around the {}</h3>{}", &[&fault, &chart]);
    }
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
