//! How stale reads were: shares, quantiles, by node, and the distribution of all stale reads.

use checkers::stale;
use serde_json::Value;

use super::markup::{Markup, number, table, text};
use super::{Story, chart, findings};
use crate::report::recorded::number as figure_in;
use crate::report::table::thousands;
use crate::report::words::{micros, share};

/// The distribution is computed from the history, up to so many calls.
const CALLS: usize = 200_000;

pub(crate) fn staleness(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    let Some(figures) = verdict.figures.get("stale") else {
        return Markup::of(
            r"<p>Staleness was not measured: the checker <code>stale</code> did not check this
            run.</p>",
        );
    };
    let count = |name: &str| figure_in(figures, name).map_or("–".into(), thousands);
    let time = |name: &str| figure_in(figures, name).map_or("–".into(), micros);
    let part = |of: &Value, stale: &str, reads: &str| {
        let [stale, reads] = [stale, reads].map(|name| of.get(name).and_then(Value::as_u64));
        share(stale.unwrap_or(0), reads.unwrap_or(0))
    };
    let mut page = Markup::with(
        r#"<p class="plain">{} of {} reads were certainly stale ({}); {} may have been.</p>"#,
        &[
            &count("stale_reads"),
            &count("reads_judged"),
            &part(figures, "stale_reads", "reads_judged"),
            &count("possibly_stale_reads"),
        ],
    );
    let times = ["behind_p50_us", "behind_p99_us", "behind_max_us"].map(time);
    let versions = [
        "versions_behind_p50",
        "versions_behind_p99",
        "versions_behind_max",
    ]
    .map(count);
    let possibly = ["–".into(), "–".into(), time("possibly_behind_max_us")];
    let rows = [
        ("Certainly behind, in time", times),
        ("Certainly behind, in versions", versions),
        ("Possibly behind, in time", possibly),
    ];
    let rows = rows.into_iter().map(|(name, figures)| {
        std::iter::once(text(name))
            .chain(figures.map(number))
            .collect()
    });
    let head = "Of the stale reads|#Middle|#99 %|#Worst";
    page.add("{}", &[&table("Staleness", head, rows)]);
    let by_node = figures.get("by_node").and_then(Value::as_object);
    if let Some(by_node) = by_node.filter(|nodes| !nodes.is_empty()) {
        let rows = by_node.iter().take(200).map(|(node, of)| {
            let state = verdict.recovery.nodes.get(node);
            let role = state.and_then(|state| state.get("role")?.as_str());
            let worst = figure_in(of, "behind_max_us").filter(|worst| *worst > 0);
            let mut row = vec![text(node.clone()), text(role.unwrap_or("–"))];
            row.extend(
                ["reads", "stale"]
                    .map(|name| number(figure_in(of, name).map_or("–".into(), thousands))),
            );
            row.push(number(part(of, "stale", "reads")));
            row.push(number(worst.map_or("–".into(), micros)));
            row
        });
        let head = "Node|Role in the end|#Reads|#Stale|#Share|#Worst";
        page.add("{}", &[&table("Staleness by node", head, rows)]);
    }
    distribution(&mut page, story);
    let groups = findings::groups(verdict);
    if let Some(group) = groups.iter().find(|group| group.claim == "no-stale-reads") {
        page.add(
            r##"<p>The worst are explained from <a href="#{}">{}</a> on.</p>"##,
            &[&group.first(), &group.first()],
        );
    }
    let session = verdict.claims.iter().map(|claim| claim.claim.as_str());
    let session: Vec<&str> = session
        .filter(|claim| claim.contains("monotonic"))
        .collect();
    let session = match session.as_slice() {
        [] => "not checked in this run.".to_owned(),
        session => format!("{}; see the claims.", session.join(", ")),
    };
    page.add(
        r#"<p class="note">Guarantees of sessions: {}</p>"#,
        &[&session],
    );
    page
}

/// A histogram whose bars double: the first holds what is below 2 ms.
fn distribution(page: &mut Markup, story: &Story<'_>) {
    let calls = &story.recorded.calls;
    let stale_reads = story.recorded.verdict.figure("stale", "stale_reads");
    if stale_reads.unwrap_or(0) == 0 || calls.irregular().is_some() {
        return;
    }
    if calls.len() > CALLS {
        page.add(
            r#"<p class="note">The distribution is not drawn for so long a history; the quantiles
            are above.</p>"#,
            &[],
        );
        return;
    }
    let lags = stale::lags(calls);
    let mut bars = [0_usize; 16];
    for lag in lags.values().filter(|lag| lag.versions_lo > 0) {
        let ms = lag.behind_lo / 1_000_000;
        let place = (u64::BITS - ms.leading_zeros()).saturating_sub(1) as usize;
        bars[place.min(15)] += 1;
    }
    let first = bars.iter().position(|count| *count > 0).unwrap_or(0);
    let last = bars.iter().rposition(|count| *count > 0).unwrap_or(0);
    let named = (first..=last).map(|place| {
        let from = if place == 0 {
            "< 2 ms".to_owned()
        } else {
            micros(1000 << place)
        };
        (from, bars[place])
    });
    let named: Vec<(String, usize)> = named.collect();
    page.add(
        r#"<h3>Stale reads by how far behind they certainly were</h3><p class="note">Each bar
        begins at the time under it; the next begins at twice that.</p>{}"#,
        &[&chart::histogram("Stale reads by time behind", &named)],
    );
}
