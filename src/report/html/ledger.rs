//! The data-loss ledger: the fate of acknowledged writes, with the names of those that are lost.

use checkers::loss::CsvWriter;
use serde_json::Value;

use super::Story;
use super::markup::{Cell, Markup, number, table, text};
use crate::report::table::thousands;
use crate::report::words::{capital, millis, spaced};
use crate::trial::claim::Claim;

/// So many lost ids are in the page.
const IDS: usize = 500;

/// The fates of writes, with their meaning and whether they are wrong.
#[rustfmt::skip]
const FATES: [(&str, &str, bool); 11] = [
    ("acknowledged", "the client got the answer that it happened", false),
    ("present", "some node has it in the end", false),
    ("replaced", "no node has it, but a value that may have replaced it", false),
    ("lost", "no node has it, nor anything that can have replaced it", true),
    ("undecided", "the final reads do not show it", false),
    ("recovered", "its outcome was unknown, and it is there: allowed", false),
    ("dirty", "it failed, and it is there", true),
    ("duplicate", "it is there twice", true),
    ("phantom", "it is there, and no client wrote it", true),
    ("divergent_elements", "some nodes have it and others do not", true),
    ("divergent_registers", "nodes hold different values", true),
];

pub(crate) fn ledger(story: &Story<'_>) -> Markup {
    let Some(loss) = story.recorded.verdict.figures.get("loss") else {
        return Markup::of(
            "<p>No ledger was kept: the checker <code>loss</code> did not check this run.</p>",
        );
    };
    let figure = |name: &str| loss.get(name).and_then(Value::as_i64);
    let claim = story.recorded.verdict.claim(Claim::NO_LOST_WRITES);
    let is_decided = claim.is_some_and(|claim| claim.verdict != checkers::Verdict::Undecided);
    let rows = FATES.iter().filter_map(|(fate, meaning, is_wrong)| {
        let count = figure(fate)?;
        let judgement = match count {
            0 if *fate == "lost" && !is_decided => text("not known"),
            0 => text("none"),
            _ if *is_wrong => Cell::Markup(Markup::of(r#"<span class="tag bad">wrong</span>"#)),
            _ if *fate == "undecided" => text("open"),
            _ => text("right"),
        };
        let (fate, count) = (text(capital(&spaced(fate))), number(thousands(count)));
        Some(vec![fate, count, judgement, text(*meaning)])
    });
    let mut page = table(
        "Fate of all writes",
        "Fate|#Count|Is that right|Meaning",
        rows,
    );
    page.add(r#"<ul class="plainlist">"#, &[]);
    if let Some(window) = figure("longest_loss_window_ms").filter(|_| figure("lost") > Some(0)) {
        page.add(
            "<li>Longest time over which acknowledged writes were being lost: {}.</li>",
            &[&millis(window)],
        );
    }
    if let Some(keys) = figure("keys_with_loss") {
        let all = figure("keys_finally_read").unwrap_or(0);
        page.add(
            "<li>Objects that lost something: {} of {} that were read at the end.</li>",
            &[&thousands(keys), &thousands(all)],
        );
    }
    page.add("</ul>", &[]);
    let maps = loss
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(name, map)| {
            let map = map.as_object().filter(|map| !map.is_empty())?;
            Some((spaced(name), map))
        });
    for (name, map) in maps.take(10) {
        let rows = map.iter().take(200).map(|(of, count)| {
            let count = count.as_i64().map_or_else(|| count.to_string(), thousands);
            vec![text(of.clone()), number(count)]
        });
        let table = table(&name, "Of|#Count", rows);
        page.add("<h3>{}</h3>{}", &[&capital(&name), &table]);
    }
    ids(&mut page, loss, "lost_ids", "Lost", figure("lost"));
    ids(
        &mut page,
        loss,
        "divergent_ids",
        "Not the same on all nodes",
        None,
    );
    page
}

fn ids(page: &mut Markup, loss: &Value, field: &str, title: &str, all: Option<i64>) {
    let list = loss.get(field).and_then(Value::as_array);
    let Some(list) = list.filter(|list| !list.is_empty()) else {
        return;
    };
    let shown = list.len().min(IDS);
    let all = all
        .and_then(|all| usize::try_from(all).ok())
        .unwrap_or(0)
        .max(list.len());
    let id = format!("csv-{field}");
    page.add(
        r##"<details><summary>{}, by name: {} of {}</summary>
        <button class="btn script" type="button" data-copy="#{}">Copy as CSV</button>
        <pre class="cmd csv" tabindex="0" role="region" aria-label="{}" id="{}">key,value
"##,
        &[&title, &shown, &all, &id, &title, &id],
    );
    let mut text = Vec::new();
    let mut table = CsvWriter::new(&mut text);
    for pair in list.iter().take(IDS) {
        let parts = pair
            .as_array()
            .map_or(std::slice::from_ref(pair), Vec::as_slice);
        let fields = parts.iter().map(|part| {
            part.as_str()
                .map_or_else(|| part.to_string(), str::to_owned)
        });
        table.row(fields).expect("memory takes all");
    }
    table.finish().expect("memory takes all");
    page.add(
        "{}</pre></details>\n",
        &[&String::from_utf8_lossy(&text).into_owned()],
    );
}
