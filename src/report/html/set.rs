//! The page of a system's standard trials.

use super::markup::{Cell, Long, Markup, Prose, table, text};
use super::overview::{class, tag};
use super::pages::{path, situations_table};
use super::{REPORT, account, findings, fold, foot, head};
use crate::report::assumed;
use crate::report::campaign::directory_in;
use crate::report::set::{Found, Set};
use crate::report::words::capital;

/// Marks a finding that fails nothing, since the same anomaly may fail other trials.
fn standing(found: &Found) -> &'static str {
    if found.word.passes() {
        " (observed)"
    } else {
        ""
    }
}

/// Adds the section of one bug, with its story, its proof and its trial.
fn bug(page: &mut Markup, set: &Set<'_>, number: usize, found: &Found) {
    let run = &found.run;
    let mut advice = set.advice(number);
    let is_measured = |(_, text): &mut (_, String)| found.measured.as_ref() == Some(text);
    let measured = String::from_iter(advice.extract_if(.., is_measured).map(|(_, text)| text));
    let story = (found.account.as_ref()).map(|one| account::whole(one, run, Some(advice)));
    let proof = found.finding().map(|finding| findings::proof(run, finding));
    let (trial, flag) = found.repeat();
    let trial = trial.strip_prefix(&set.directory).unwrap_or(&trial);
    page.add(
        r#"<section class="found" id="found{}"><h2>{}. {}{}</h2><p class="plain">{} {}</p>{}{}
        <p class="note">It occurred in {}. The example is {}, and its fingerprint is <code>{}</code>.
        To see it again, run <code>schism run {}{}</code> in the directory of these runs.</p></section>"#,
        &[
            &number,
            &(number + 1),
            &capital(&found.name),
            &standing(found),
            &Some(found.result()).filter(|words| *words != capital(&found.name) + ".").unwrap_or_default(),
            &measured,
            &story.unwrap_or_default(),
            &proof.unwrap_or_default(),
            &found.trials.join(", "),
            &found.example(),
            &found.bug.fingerprint,
            &&*trial.to_string_lossy(),
            &flag,
        ],
    );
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
        r##"<li><a href="#tested">What was tested</a></li><li><a href="#trials">Trials</a></li></ol></nav><main id="main" tabindex="-1"><div class="{}"><div class="word">{} <span>{}</span></div>"##,
        &[&class(set.word), &set.word.as_str(), &set.share()],
    );
    let title = match set.found.len() {
        0 | 1 => "<h1>{}. {}</h1>",
        _ => r#"<h1>{}</h1><p class="lede">{}</p>"#,
    };
    page.add(title, &[&product, &set.headline()]);
    for sentence in set.caveats() {
        page.add(r#"<p class="lede">{}</p>"#, &[&Prose(&sentence)]);
    }
    if let Some((sentence, key)) = assumed::notice(set.runs) {
        page.add(
            r#"<p class="note">{} <code>{}</code></p>"#,
            &[&capital(&sentence), &key],
        );
    }
    page.add("</div>", &[]);
    for (number, found) in set.found.iter().enumerate() {
        bug(&mut page, set, number, found);
    }
    page.add(
        r#"<section class="found" id="tested"><h2>What was tested</h2><dl class="about">"#,
        &[],
    );
    for (label, text) in set.tested() {
        page.add("<dt>{}</dt><dd>{}</dd>", &[&label, &Long(&text, 4000)]);
    }
    page.add("</dl></section>", &[]);
    if let Some(list) = super::checklist::checklist_table(&set.checklist) {
        fold(&mut page, "checklist", "Checklist", &list);
    }
    let rows = set.rows.iter().map(|row| {
        let mut name = Markup::default();
        let place = path(&directory_in(&set.directory, row.run));
        name.add(r#"<a href="{}/{}">{}</a>"#, &[&place, &REPORT, &row.name]);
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
    let mut trials = table("Trials", "Trial|Verdict|Finding|Result", rows);
    trials.add(r#"<p class="note">Each name leads to the report of its trial, as long as this file is in the directory of the runs.</p>"#, &[]);
    fold(&mut page, "trials", "Trials", &trials);
    if let Some(all) = &set.situations {
        fold(
            &mut page,
            "situations",
            "Situations",
            &situations_table(all),
        );
    }
    if let Some(points) = super::points::points_table(set.runs) {
        fold(&mut page, "points", "Crash points", &points);
    }
    page.add(
        "<footer>Made by schism {}</footer></main></div>\n",
        &[&env!("CARGO_PKG_VERSION")],
    );
    foot(&mut page);
    page.into_string()
}
