//! The page of a system's standard trials.

use super::markup::{Cell, Markup, Prose, table, text};
use super::overview::{class, tag};
use super::pages::{path, situations_table};
use super::{REPORT, account, foot, head};
use crate::report::campaign::directory_of;
use crate::report::set::{Found, Set};
use crate::report::verdict::RunVerdict;
use crate::report::words::capital;

fn link(run: &RunVerdict) -> String {
    format!("{}/{REPORT}", path(&directory_of(&run.name, run.seed)))
}

/// Marks a finding that fails nothing, since the same anomaly may fail other trials.
fn standing(found: &Found) -> &'static str {
    if found.word.passes() {
        " (observed)"
    } else {
        ""
    }
}

pub(crate) fn page(set: &Set<'_>) -> String {
    let (mut page, product) = (Markup::default(), set.product());
    head(&mut page, &format!("{} · {product}", set.word.as_str()));
    page.add(r##"<nav class="toc" aria-label="Sections"><div class="brand">schism<small>standard trials</small></div><ol><li><a href="#main">Verdict</a></li>"##, &[]);
    for (number, found) in set.found.iter().enumerate() {
        page.add(
            r##"<li><a href="#found{}"><span>{}</span><b>{}</b></a></li>"##,
            &[
                &number,
                &(capital(&found.name) + standing(found)),
                &found.trials.len(),
            ],
        );
    }
    page.add(
        r##"<li><a href="#trials">Trials</a></li></ol></nav><main id="main" tabindex="-1"><div class="{}"><div class="word">{} <span>{}</span></div><h1>{}: {}</h1>"##,
        &[&class(set.word), &set.word.as_str(), &set.share(), &product, &set.headline()],
    );
    for sentence in set.caveats() {
        page.add(r#"<p class="lede">{}</p>"#, &[&Prose(&sentence)]);
    }
    if let Some((sentence, key)) = set.assumption() {
        page.add(
            r#"<p class="note">{} <code>{}</code></p>"#,
            &[&capital(&sentence), &key],
        );
    }
    page.add("</div>", &[]);
    for (number, found) in set.found.iter().enumerate() {
        let verdict = &found.run.verdict;
        let mut proof = link(verdict);
        if found.is_shrunk {
            proof.insert_str(
                proof.len() - REPORT.len(),
                &format!("{}/", crate::report::causes::SHORTEST),
            );
        }
        page.add(
            r#"<section class="found" id="found{}"><h2><a href="{}">{}</a>{}: {}</h2>{}<p class="note">{} Seen in {}. Fingerprint <code>{}</code></p></section>"#,
            &[
                &number,
                &proof,
                &found.example(),
                &standing(found),
                &found.result(),
                &found
                    .account
                    .as_ref()
                    .map(|one| account::whole(one, &found.run, &proof))
                    .unwrap_or_default(),
                &found.measured.clone().unwrap_or_default(),
                &found.trials.join(", "),
                &found.bug.fingerprint,
            ],
        );
    }
    if let Some(list) = super::checklist::checklist_table(&set.checklist) {
        page.add(
            r#"<section class="found" id="checklist"><h2>Checklist</h2>{}</section>"#,
            &[&list],
        );
    }
    let rows = set.rows.iter().map(|row| {
        let mut name = Markup::default();
        name.add(r#"<a href="{}">{}</a>"#, &[&link(row.run), &row.name]);
        let word = row
            .word
            .as_str()
            .split_once(' ')
            .unwrap_or_default()
            .1
            .to_lowercase();
        vec![
            Cell::Markup(name),
            Cell::Markup(tag(&word)),
            text(row.finding.clone().unwrap_or_default()),
            text(row.remark()),
        ]
    });
    page.add(
        r#"<section class="found" id="trials"><h2>Trials</h2>{}</section>"#,
        &[&table("Trials", "Trial|Verdict|Finding|Result", rows)],
    );
    if let Some(played) = crate::report::rounds::Played::of_all(set.runs) {
        page.add(
            "<section><h2>Combinations</h2>{}</section>",
            &[&super::pairs::grid(&played)],
        );
    }
    if let Some(all) = &set.situations {
        page.add(
            "<section><h2>Situations</h2>{}</section>",
            &[&situations_table(all)],
        );
    }
    if let Some(points) = super::points::points_table(set.runs) {
        page.add("<section><h2>Crash points</h2>{}</section>", &[&points]);
    }
    page.add(
        "<footer>Made by schism {}</footer></main></div>\n",
        &[&env!("CARGO_PKG_VERSION")],
    );
    foot(&mut page);
    page.into_string()
}
