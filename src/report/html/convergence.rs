//! Whether the nodes agree in the end: the status of each. A finding names the data that differs.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::Story;
use super::markup::{Markup, code, table, text};
use crate::report::words::{capital, millis, spaced};

/// More nodes do not fit into a table.
const NODES: usize = 40;

pub(crate) fn convergence(story: &Story<'_>) -> Markup {
    let recovery = &story.recorded.verdict.recovery;
    let (sentence, until) = match recovery.equal {
        Some(true) => (
            "All nodes became equal after the faults were healed.",
            "they were equal",
        ),
        Some(false) => (
            "The nodes did NOT become equal after the faults were healed.",
            "the limit",
        ),
        None => (
            "Whether the nodes became equal was not checked.",
            "the limit",
        ),
    };
    let mut page = Markup::with(r#"<p class="plain">{}</p>"#, &[&sentence]);
    let phase = |name: &str| story.phases.iter().find(|(phase, _)| phase == name);
    if let (Some((_, heal)), Some((_, equal))) = (phase("recover"), phase("final")) {
        let took = i64::try_from(equal.saturating_sub(*heal) / 1_000_000).unwrap_or(i64::MAX);
        page.add(
            "<p>From the end of healing until {}: {}.</p>",
            &[&until, &millis(took)],
        );
    }
    states(&mut page, &recovery.nodes);
    page
}

/// A row for each field of the statuses of the nodes.
fn states(page: &mut Markup, nodes: &BTreeMap<String, Value>) {
    let fields = nodes.values().filter_map(Value::as_object).flatten();
    let names: BTreeSet<&str> = fields.map(|(name, _)| name.as_str()).collect();
    if names.is_empty() {
        return;
    }
    let rows = names.into_iter().take(30).map(|name| {
        let mut values: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (node, state) in nodes.iter().take(NODES) {
            let value = match state.get(name) {
                None => "–".into(),
                Some(Value::String(text)) => text.clone(),
                Some(other) => other.to_string(),
            };
            values.entry(value).or_default().push(node);
        }
        let same = if values.len() == 1 {
            "the same on all"
        } else {
            "differs"
        };
        let values = values
            .iter()
            .map(|(value, nodes)| format!("{value} ({})", nodes.join(" ")));
        let values: Vec<String> = values.collect();
        vec![
            text(capital(&spaced(name))),
            text(same),
            code(values.join(", ")),
        ]
    });
    let table = table("States of nodes", "What|Is it the same|Which", rows);
    page.add("<h3>The status of the nodes in the end</h3>{}", &[&table]);
}
