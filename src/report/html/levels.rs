//! The page of `schism levels`: which anomalies occurred at which isolation level.

use std::path::Path;

use super::markup::{Long, Markup};
use super::{findings, pages};
use crate::report::anomaly;
use crate::report::campaign::directory_of;
use crate::report::isolation::documented::UNKNOWN;
use crate::report::isolation::levels::{self, Tested};
use crate::report::recorded::Recorded;
use crate::report::verdict::RunVerdict;
use crate::report::words::{capital, many, spaced};

/// The anomalies that have a row even if no run shows them.
const CLASSIC: [&str; 9] = [
    "G0",
    "G1a",
    "G1b",
    "G1c",
    "lost-update",
    "non-repeatable-read",
    "fractured-read",
    "G-single",
    "G2-item",
];

/// The page, for the directory of the campaign.
pub(crate) fn page(directory: &Path, runs: &[RunVerdict]) -> String {
    let tested = Tested::all(runs);
    let began = runs.iter().filter_map(|run| run.environment.began.as_ref());
    let began = began
        .min()
        .map_or(String::new(), |began| format!(" Tested {began}."));
    let mut content = Markup::with(
        r#"<p class="plain">Concurrent transactions read lists and appended to them, in {}.{}</p>{}
        <p class="note">Each anomaly that was found has a counterexample below. “Not seen” is no
        proof: another run may find it. The names of anomalies and of the levels below are those
        of the literature, where repeatable read forbids write skew.</p>"#,
        &[&levels::extent(runs), &began, &grid(&tested, runs)],
    );
    for level in &tested {
        section(&mut content, level);
    }
    for name in levels::anomalies(runs) {
        counterexample(&mut content, directory, &tested, name);
    }
    let title = format!("{}: anomalies by isolation level", levels::system(runs));
    pages::page(&title, &content)
}

/// Adds an example of an anomaly, from the last level that showed it. That is the strongest one.
fn counterexample(
    page: &mut Markup,
    directory: &Path,
    tested: &[Tested<'_>],
    name: &str,
) -> Option<()> {
    let first = |level| Some((Tested::name(level), *Tested::examples(level, name).first()?));
    let (level, (row, finding)) = tested.iter().rev().find_map(first)?;
    let run = Recorded::read(&directory.join(directory_of(&row.name, row.seed)));
    let proof = findings::proof(&run, run.verdict.finding(&finding.id)?);
    page.add(
        r#"<section class="finding" id="example-{}"><h2>{} at {}</h2>{}</section>"#,
        &[&name, &capital(&anomaly::title(name)), &level, &proof],
    );
    Some(())
}

fn link(run: &RunVerdict) -> String {
    let directory = pages::path(&directory_of(&run.name, run.seed));
    format!("{directory}/{}", super::REPORT)
}

fn grid(tested: &[Tested<'_>], runs: &[RunVerdict]) -> Markup {
    let mut page = Markup::of(
        r#"<div class="tw" tabindex="0" role="region" aria-label="Anomalies by level"><table
        class="grid levels"><thead><tr><th scope="col">Anomaly</th>"#,
    );
    for level in tested {
        page.add(r#"<th scope="col">{}</th>"#, &[&level.name()]);
    }
    page.add("</tr></thead><tbody>\n", &[]);
    let others = levels::anomalies(runs).into_iter();
    for name in CLASSIC
        .into_iter()
        .chain(others.filter(|name| !CLASSIC.contains(name)))
    {
        page.add(
            r#"<tr><th scope="row">{}</th>"#,
            &[&capital(&anomaly::title(name))],
        );
        for level in tested {
            cell(&mut page, level, name);
        }
        page.add("</tr>\n", &[]);
    }
    page.add("</tbody></table></div>", &[]);
    page
}

fn cell(page: &mut Markup, level: &Tested<'_>, anomaly: &str) {
    let examples = level.examples(anomaly);
    match examples.first() {
        Some(_) => page.add(
            r##"<td class="lost"><a href="#example-{}">found in {} of {}</a></td>"##,
            &[&anomaly, &examples.len(), &many(level.runs.len(), "run")],
        ),
        None if level.why_not_valid().is_some() => {
            page.add(r#"<td class="open">not valid</td>"#, &[])
        }
        None if level.standing().stands.is_empty() => {
            page.add(r#"<td class="open">undecided</td>"#, &[])
        }
        None => page.add(r#"<td class="held">not seen</td>"#, &[]),
    }
}

fn section(page: &mut Markup, level: &Tested<'_>) {
    let mut facts = Vec::new();
    if let Some(why) = level.why_not_valid() {
        facts.push(("Not valid", why.to_owned()));
    } else {
        let standing = level.standing();
        facts.push(("Strongest that held", spaced(&standing.stands.join(", "))));
        facts.push(("Weakest violated", spaced(&standing.refuted.join(", "))));
        let documentation = level.documented().map_or(UNKNOWN.into(), |documented| {
            format!(
                "{} {}",
                documented.assess(level.runs),
                documented.quotation()
            )
        });
        facts.push(("Documentation", documentation));
    }
    page.add(
        r#"<section><h2>At {}</h2><dl class="about">"#,
        &[&level.name()],
    );
    for (name, value) in facts.iter().filter(|(_, value)| !value.is_empty()) {
        page.add("<dt>{}</dt><dd>{}</dd>", &[name, &Long(value, 1000)]);
    }
    page.add("<dt>Reports</dt><dd>", &[]);
    for run in level.runs {
        page.add(
            r#"<a href="{}">seed {}</a> "#,
            &[&link(run), &run.seed.to_string()],
        );
    }
    page.add("</dd></dl></section>\n", &[]);
}
