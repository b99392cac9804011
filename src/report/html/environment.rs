//! Where and with what the run was made.

use serde_json::Value;

use super::Story;
use super::markup::{Long, Markup, table, text};
use crate::report::promise;
use crate::report::words::{capital, spaced};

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
