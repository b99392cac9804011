//! The smaller pages: a report of a few tables, a campaign as modes and faults, a list of runs.

use checkers::Verdict;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::grid::{self, Colour, Square};
use super::markup::{Cell, Long, Markup, number, table, text};
use super::overview::tag;
use super::{foot, head};
use crate::report::catalogue::Entry;
use crate::report::document::Document;
use crate::report::situations;
use crate::report::table::thousands;
use crate::report::trend;
use crate::report::verdict::{RunVerdict, Status};
use crate::report::words::{many, micros, spaced};
use crate::trial::checklist::Checklist;
use crate::trial::claim::Claim;
use crate::trial::situation::Situations;

/// A page with this title and content.
pub(super) fn page(title: &str, content: &Markup) -> String {
    let mut page = Markup::default();
    head(&mut page, title);
    page.add(
        r#"<nav class="toc" aria-label="Pages"><div class="brand">schism</div></nav><main
        id="main" tabindex="-1"><h1>{}</h1>
{}<footer>Made by schism {}</footer></main></div>
"#,
        &[&title, content, &env!("CARGO_PKG_VERSION")],
    );
    foot(&mut page);
    page.into_string()
}

/// A report as a page.
pub(crate) fn document(document: &Document) -> String {
    page(&document.title, &tables(document))
}

fn tables(document: &Document) -> Markup {
    let mut content = Markup::default();
    for paragraph in &document.introduction {
        content.add(r#"<p class="plain">{}</p>"#, &[&Long(paragraph, 2000)]);
    }
    for part in &document.tables {
        let rows = part
            .rows
            .iter()
            .map(|row| row.iter().cloned().map(Cell::Text).collect());
        let title = if part.title.is_empty() {
            document.title.as_str()
        } else {
            part.title
        };
        let mut shown = table(title, &part.head.join("|"), rows);
        if part.rows.is_empty() {
            shown = Markup::of("<p>None.</p>");
        }
        if !part.title.is_empty() {
            content.add("<h2>{}</h2>", &[&part.title]);
        }
        content.add("<section>{}</section>", &[&shown]);
    }
    if !document.notes.is_empty() {
        content.add("<section><h2>Notes</h2><ul>", &[]);
        for note in &document.notes {
            content.add("<li>{}</li>", &[&Long(note, 2000)]);
        }
        content.add("</ul></section>", &[]);
    }
    content
}

/// A campaign: what each mode kept and lost under each fault, and what that cost. Each cell links to
/// its run; `directories` has the names of their directories. Returns the page, and its table as a
/// picture for other documents.
#[must_use]
pub fn campaign(name: &str, directories: &[String], runs: &[RunVerdict]) -> (String, String) {
    with_checklist(name, directories, runs, &Checklist::default())
}

pub(crate) fn with_checklist(
    name: &str,
    directories: &[String],
    runs: &[RunVerdict],
    checklist: &Checklist,
) -> (String, String) {
    let squares = directories.iter().zip(runs);
    let squares: Vec<Square> = squares.map(|(place, run)| square(place, run)).collect();
    let met = runs.iter().filter(|run| run.as_expected()).count();
    let began = runs
        .iter()
        .filter_map(|run| run.environment.began.as_deref());
    let began = began
        .min()
        .map_or(String::new(), |began| format!("Tested {began}. "));
    let about = format!(
        "{began}{}, {met} as expected; {}.",
        many(runs.len(), "run"),
        seeds(runs.iter().map(|run| run.seed))
    );
    let command = format!("schism run {name}/*/plan.toml");
    let mut tested = Markup::default();
    if let Some(list) = super::checklist::checklist_table(checklist) {
        tested.add("<section><h2>Checklist</h2>{}</section>", &[&list]);
    }
    if let Some(all) = situations::of_runs(runs) {
        tested.add(
            "<section><h2>Situations</h2>{}</section>",
            &[&situations_table(&all)],
        );
    }
    let content = overview(&squares, &about, &command, &tested);
    (
        page(&format!("Campaign {name}"), &content),
        grid::picture(&squares),
    )
}

/// The situations that were reached and missed.
pub(super) fn situations_table(all: &Situations) -> Markup {
    let rows = situations::rows(all).map(|row| row.map(Cell::Prose).into());
    let table = table("Situations", "situation|result|evidence or remedy", rows);
    match all.caveat() {
        Some(caveat) => Markup::with(r#"<p class="plain">{}</p>{}"#, &[&caveat, &table]),
        None => table,
    }
}

/// `seed 1`, or `seeds 1 to 10`.
fn seeds(all: impl Iterator<Item = u64> + Clone) -> String {
    match (all.clone().min().unwrap_or(0), all.max().unwrap_or(0)) {
        (first, last) if first == last => format!("seed {first}"),
        (first, last) => format!("seeds {first} to {last}"),
    }
}

/// Modes and faults: a headline, when and how they were tested, the table, the price of each mode,
/// more, and how to repeat it.
fn overview(squares: &[Square], about: &str, command: &str, more: &Markup) -> Markup {
    Markup::with(
        r#"<p class="plain">{}</p><p class="note">{}</p>{}{}{}<section><h2>Run it again</h2><pre
        class="cmd" tabindex="0" role="region" aria-label="Command">{}</pre></section>"#,
        &[
            &grid::headline(squares),
            &about,
            &grid::table(squares),
            &grid::trade_off(squares),
            more,
            &Long(command, 2000),
        ],
    )
}

fn square(directory: &str, run: &RunVerdict) -> Square {
    let label = run.label.as_ref();
    let (mode, fault) = label.map_or((&*run.name, ""), |label| (&label.mode, &label.fault));
    let figure = |checker, name| run.figure(checker, name);
    let lost = figure("loss", "lost").unwrap_or(0);
    let stale = figure("stale", "stale_reads").unwrap_or(0);
    let refuted = run.violated().map(|claim| claim.claim.as_str());
    let (colour, results) = match run.status {
        Status::Held => (Colour::Held, vec!["all claims held".to_owned()]),
        Status::Violated if lost > 0 => (Colour::Lost, grid::results(refuted, lost, stale)),
        Status::Violated => (Colour::Refuted, grid::results(refuted, lost, stale)),
        status => (Colour::Open, vec![spaced(status.name())]),
    };
    let latency = figure("availability", "write_p99_us").map(|us| format!("p99 {}", micros(us)));
    let writable = figure("availability", "writable_permille");
    let writable = writable.map(|share| format!("writable {} %", share / 10));
    let seed = Some(format!("seed {}", run.seed));
    let cost = [latency, writable, seed].into_iter().flatten();
    Square {
        mode: mode.to_owned(),
        fault: fault.to_owned(),
        colour,
        results,
        cost: cost.collect::<Vec<_>>().join(", "),
        link: Some(format!("{}/report.html", path(directory))),
        lost,
        is_safe: run.verdict_on(Claim::NO_LOST_WRITES) == Some(Verdict::Held),
        acknowledged: figure("loss", "acknowledged").unwrap_or(0),
        write_p50_us: figure("availability", "write_p50_us"),
    }
}

/// The matrix of modes and faults: the same table, above everything that was counted.
#[must_use]
pub(crate) fn matrix(
    squares: &[Square],
    about: &str,
    command: &str,
    document: &Document,
) -> String {
    let figures = Markup::with(
        "<details><summary>All figures</summary>{}</details>",
        &[&tables(document)],
    );
    page(
        &document.title,
        &overview(squares, about, command, &figures),
    )
}

/// A relative path for a link. Bytes other than plain letters are encoded, and a name cannot be
/// read as a scheme.
pub(crate) fn path(name: &str) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'/');
    format!("./{}", utf8_percent_encode(name, ENCODED))
}

/// The trends are those of so many runs at most, and of so many trials.
const RECENT: usize = 300;
const TRIALS: usize = 50;

/// A list of the runs whose id or verdict contains `wanted`, with the trend of each trial.
pub(crate) fn index(entries: &[Entry], wanted: &str) -> String {
    let word = wanted.to_lowercase();
    let fits = |entry: &&Entry| {
        entry.id.to_lowercase().contains(&word) || entry.status.to_lowercase().contains(&word)
    };
    let shown: Vec<&Entry> = entries.iter().filter(fits).collect();
    let recent = shown.iter().take(RECENT).rev();
    let mut trends = trend::trends(recent.map(|entry| entry.path.as_path()));
    trends.retain(|_, runs| runs.len() > 1);
    let more = match trends.len().saturating_sub(TRIALS) {
        0 => String::new(),
        more => format!(" {} are left out.", many(more, "more trial")),
    };
    trends = trends.into_iter().take(TRIALS).collect();
    let is_repeated = !trends.is_empty();
    let rows = trend::rows(&trends, 60).into_iter();
    let rows = rows.map(|row| row.into_iter().map(Cell::Text).collect());
    let trends = table("Trends", &trend::HEAD.join("|"), rows);
    let rows = shown.iter().take(2000).map(|entry| {
        let mut link = Markup::default();
        let to = format!("{}/", path(&format!("run/{}", entry.id)));
        link.add(r#"<a href="{}">{}</a>"#, &[&Long(&to, 2000), &entry.id]);
        vec![
            Cell::Markup(link),
            Cell::Markup(tag(&entry.status)),
            number(thousands(entry.operations)),
            number(format!("{}/{}", entry.claims.0, entry.claims.1)),
            text(entry.findings.join(" ")),
        ]
    });
    let runs = table(
        "Runs",
        "Run|Verdict|#Operations|#Claims held|First findings",
        rows,
    );
    let mut content = Markup::with(
        r#"<form method="get"><label>Only those with <input name="q" value="{}"></label> <button
        class="btn">Show</button></form><section><h2>{}</h2>{}</section>"#,
        &[&wanted, &many(shown.len(), "run"), &runs],
    );
    if is_repeated {
        content.add(
            r#"<section><h2>Trends</h2><p class="note">Of trials that ran several times among the
            last {}, oldest first: a sign for each verdict, a bar for each
            figure.{}</p>{}</section>"#,
            &[&many(shown.len().min(RECENT), "run"), &more, &trends],
        );
    }
    page("Runs", &content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_in_a_link_is_a_path_below() {
        assert_eq!(path("javascript:x"), "./javascript%3Ax");
        assert_eq!(path("a b\"é"), "./a%20b%22%C3%A9");
    }
}
