//! Where and with what the run was made; its logs and files.

use serde_json::Value;

use super::Story;
use super::markup::{Long, Markup, code, number, table, text};
use crate::report::promise;
use crate::report::words::{capital, many, spaced};

/// A plan is shown up to here, in characters.
const PLAN: usize = 20_000;

pub(crate) fn environment(story: &Story<'_>) -> Markup {
    let recorded = story.recorded;
    let verdict = &recorded.verdict;
    let mut rows = vec![
        (
            "This page was written by".to_owned(),
            format!("schism {}", env!("CARGO_PKG_VERSION")),
        ),
        ("Directory".into(), recorded.place.clone()),
        (
            "Trial and seed".into(),
            format!("{}, seed {}", verdict.name, verdict.seed),
        ),
    ];
    let environment = serde_json::to_value(&verdict.environment).unwrap_or_default();
    for (name, value) in environment.as_object().into_iter().flatten() {
        if name == "promise" && promise::relevant(verdict).is_none() {
            continue;
        }
        rows.push((capital(&spaced(name)), in_words(value)));
    }
    let rows = rows
        .into_iter()
        .map(|(name, value)| vec![text(name), text(value)]);
    let mut page = table("Environment", "Property|Value", rows);
    match &recorded.plan_text {
        None => page.add(r#"<p class="note">The trial is missing.</p>"#, &[]),
        Some(plan) => page.add(
            r#"<details><summary>The trial: seed, system, load, faults</summary><pre class="cmd"
            tabindex="0" role="region" aria-label="Plan">{}</pre></details>"#,
            &[&Long(plan, PLAN)],
        ),
    }
    page
}

/// A value without the brackets and quotes of JSON.
fn in_words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Object(entries) => {
            let entries = entries.iter().map(|(name, value)| match value {
                Value::Object(_) => format!("{name} ({})", in_words(value)),
                value => format!("{} {}", spaced(name), in_words(value)),
            });
            entries.collect::<Vec<_>>().join("; ")
        }
        other => other.to_string(),
    }
}

/// The logs, with their lines about errors, and all files.
pub(crate) fn files(story: &Story<'_>) -> Markup {
    let recorded = story.recorded;
    let mut page = Markup::default();
    if recorded.logs.is_empty() {
        page.add("<p>There are no logs of nodes.</p>", &[]);
    } else {
        let rows = recorded.logs.iter().take(300).map(|log| {
            let counts = [log.lines, log.troubled].map(|count| number(count.to_string()));
            let names = [text(log.node.clone()), code(log.file.clone())];
            names.into_iter().chain(counts).collect()
        });
        let head = "Node|Log|#Lines|#Panics, fatal errors";
        page.add("{}", &[&table("Logs", head, rows)]);
    }
    let troubled = recorded.logs.iter().filter(|log| log.troubled > 0);
    for log in troubled.take(20) {
        page.add(
            r#"<details><summary>{} about errors in {}/{}</summary><pre class="cmd" tabindex="0"
            role="region" aria-label="Log">"#,
            &[&many(log.troubled, "line"), &log.node, &log.file],
        );
        for (number, line) in &log.troubled_lines {
            page.add("{}\n", &[&format!("{number:>6}  {line}")]);
        }
        page.add("</pre></details>", &[]);
    }
    let rows = recorded.files.iter().map(|(name, size)| {
        vec![
            code(name.clone()),
            text(content(name)),
            number(bytes(*size)),
        ]
    });
    page.add(
        r#"<details><summary>All files: {}</summary>{}</details><p class="note">The same as data:
        <code>verdict.json</code> (<code>schism schema verdict</code> has its form),
        <code>junit.xml</code>, <code>summary.md</code>; the history as CSV by <code>schism
        export</code>.</p>"#,
        &[
            &recorded.files.len(),
            &table("Files", "File|What it holds|#Size", rows),
        ],
    );
    page
}

fn content(name: &str) -> &'static str {
    match name {
        "verdict.json" => "the verdict, for machines",
        "history.jsonl.zst" => "every invocation and completion of an operation",
        "plan.toml" => "the trial: run it again with this",
        "summary.txt" | "summary.md" => "the verdict as text",
        "junit.xml" => "the verdict for CI",
        "report.html" => "this page",
        name if name.starts_with("findings/") => "a finding on its own",
        name if name.starts_with("nodes/") => "what a node wrote",
        _ => "",
    }
}

fn bytes(size: u64) -> String {
    match size {
        ..10_000 => format!("{size} B"),
        10_000..10_000_000 => format!("{} KB", size / 1000),
        _ => format!("{} MB", size / 1_000_000),
    }
}
