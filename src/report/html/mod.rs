//! The page of a run, made from its directory alone, or of a history: one file that needs no network.
//!
//! The first screen has the verdict, so that a reader can decide without the rest. The sections
//! follow in the order of `PARTS`.
//!
//! Only the timeline needs a script; all other pictures are SVG. The page allows its own script and
//! style, by their hashes, and nothing else.

mod account;
mod chart;
mod checklist;
mod convergence;
mod cycle;
mod data;
mod environment;
mod evidence;
mod figure;
mod findings;
pub(crate) mod grid;
mod ledger;
pub(crate) mod levels;
mod markup;
pub(crate) mod modes;
mod overview;
pub mod pages;
mod points;
pub(crate) mod set;
mod staleness;
mod transactions;
pub(crate) mod verdict_of_ci;

use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use self::data::Bin;
use self::markup::Markup;
use super::recorded::Recorded;
use super::verdict::Finding;
use super::{anomaly, isolation};
use crate::report::leaders::Lead;
use crate::report::windows::{Window, single_faults};
use crate::store::{self, StoreError};

/// The page's name in the run's directory.
pub const REPORT: &str = "report.html";

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// What the sections of a page are made from.
pub(crate) struct Story<'r> {
    pub(crate) recorded: &'r Recorded,
    /// When something was broken.
    pub(crate) windows: Vec<Window>,
    /// The phases of the run, with their beginnings in nanoseconds.
    pub(crate) phases: Vec<(String, u64)>,
    /// Findings on the timeline.
    pub(crate) marks: Vec<Mark<'r>>,
    /// In nanoseconds.
    pub(crate) length: u64,
    pub(crate) bins: Vec<Bin>,
    /// Who led when.
    pub(crate) leads: Vec<Lead>,
    /// That of the finding which says most.
    pub(crate) account: Option<super::account::Account>,
}

/// A finding, and the call that contradicts its claim.
pub(crate) struct Mark<'r> {
    pub(crate) finding: &'r Finding,
    pub(crate) call: u32,
}

impl<'r> Story<'r> {
    pub(crate) fn new(recorded: &'r Recorded) -> Self {
        let calls = &recorded.calls;
        let length = recorded.length();
        let phases = calls.nemesis().iter().filter(|op| op.f == *"phase");
        let phases = phases.filter_map(|op| Some((op.value.as_str()?.to_owned(), op.time)));
        let findings = recorded.verdict.findings.iter().take(findings::LISTED);
        let marks = findings.filter_map(|finding| {
            let evidence = figure::evidence(calls, finding);
            let call = evidence[figure::culprit(finding, &evidence)?].call;
            Some(Mark { finding, call })
        });
        Self {
            recorded,
            windows: single_faults(&recorded.verdict.faults),
            phases: phases.collect(),
            marks: marks.collect(),
            length,
            bins: data::whole(calls, length + 1),
            leads: super::leaders::leads(calls),
            account: super::account::Account::lead(recorded),
        }
    }
}

/// The name of a section in links, its title, and its content.
type Part = (&'static str, &'static str, fn(&Story<'_>) -> Markup);

/// This is the first of the sections that are folded.
const FOLDED: &str = "claims";

#[rustfmt::skip]
const PARTS: [Part; 16] = [
    ("drill", "What the failover cost", evidence::drill),
    ("account", "What happened", account::lead),
    ("timeline", "Timeline", evidence::timeline),
    ("tested", "What was tested", overview::tested),
    ("findings", "Findings", findings::all),
    ("reproduce", "Reproduce", overview::reproduce),
    ("claims", "What was claimed, and what the history shows", overview::claims),
    ("ledger", "Data-loss ledger", ledger::ledger),
    ("staleness", "Staleness", staleness::staleness),
    ("convergence", "Convergence", convergence::convergence),
    ("situations", "Situations", overview::situations),
    ("faults", "Faults, with evidence", evidence::faults),
    ("coverage", "Operations and their outcomes", evidence::coverage),
    ("availability", "Availability and latency", evidence::availability),
    ("limits", "Limits", overview::limits),
    ("environment", "Environment", environment::environment),
];

/// Whether a section can have content. Of a history from another program nothing else is known.
fn is_known(recorded: &Recorded, section: &str) -> bool {
    let verdict = &recorded.verdict;
    recorded.is_run()
        || match section {
            "convergence" | "availability" | "environment" => false,
            "ledger" => verdict.figures.contains_key("loss"),
            "staleness" => verdict.figures.contains_key("stale"),
            "faults" => !verdict.faults.is_empty(),
            _ => true,
        }
}

/// The page of a run.
pub(crate) fn page(recorded: &Recorded) -> String {
    let story = Story::new(recorded);
    let sections = PARTS
        .iter()
        .filter(|(id, ..)| is_known(recorded, id))
        .map(|(id, title, content)| (*id, *title, content(&story)));
    let mut sections: Vec<_> = sections
        .filter(|(.., content)| !content.is_empty())
        .collect();
    let mut page = Markup::default();
    let verdict = &recorded.verdict;
    if let Some(finding) = isolation::lead(verdict) {
        sections.insert(
            0,
            (
                "counterexample",
                "Counterexample",
                findings::lead(&story, finding),
            ),
        );
    }
    head(
        &mut page,
        &format!("{} · {}", verdict.word().as_str(), verdict.name),
    );
    page.add(
        r##"<nav class="toc" aria-label="Sections"><div class="brand">schism<small>consistency
        report</small></div><ol><li><a href="#main">Verdict</a></li>"##,
        &[],
    );
    for (id, title, _) in &sections {
        page.add(r##"<li><a href="#{}">{}</a></li>"##, &[id, title]);
        if *id == "findings" {
            for group in findings::groups(verdict) {
                page.add(
                    r##"<li class="sub"><a href="#{}"><span>{} <small>{}</small></span><b>{}</b></a></li>"##,
                    &[
                        &group.first(),
                        &anomaly::title(group.anomaly),
&group.claim,
                        &group.count(),
                    ],
                );
            }
        }
    }
    page.add("</ol></nav>\n<main id=\"main\" tabindex=\"-1\">\n", &[]);
    overview::banner(&mut page, &story);
    let folded = PARTS.iter().skip_while(|(id, ..)| *id != FOLDED);
    for (id, title, content) in &sections {
        match folded.clone().any(|(other, ..)| other == id) {
            true => fold(&mut page, id, title, content),
            false => page.add(
                "<section id=\"{}\" aria-labelledby=\"h-{}\"><h2 id=\"h-{}\">{}</h2>\n{}</section>\n",
                &[id, id, id, title, content],
            ),
        }
    }
    let again = match recorded.is_run() {
        true => " from the files of the run alone; schism report makes it again",
        false => "",
    };
    page.add(
        r#"<footer>Made by schism {}{}. One file, no network. <span id="drawn"></span></footer>
</main></div>
"#,
        &[&env!("CARGO_PKG_VERSION"), &again],
    );
    data::embed(&mut page, &story);
    foot(&mut page);
    page.into_string()
}

/// Adds a section that a reader must open.
fn fold(page: &mut Markup, id: &str, title: &str, content: &Markup) {
    page.add(
        r#"<section class="folded" id="{}" aria-labelledby="h-{}"><details><summary><h2 id="h-{}">{}</h2></summary>{}</details></section>"#,
        &[&id, &id, &id, &title, content],
    );
}

/// The start of a page with this title, up to its body.
pub(crate) fn head(page: &mut Markup, title: &str) {
    page.add(
        r##"<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport"
        content="width=device-width, initial-scale=1"><meta name="color-scheme"
        content="light dark"><meta http-equiv="Content-Security-Policy" content="{}"><link
        rel="icon" href="data:,"><title>{}</title>
<style>{}</style></head>
<body><a class="skip" href="#main">Skip to the verdict</a>
<div class="page">
"##,
        &[&policy(), &title, &Markup::verbatim(STYLE)],
    );
}

/// The end of a page: its script.
pub(crate) fn foot(page: &mut Markup) {
    page.add(
        "<script>{}</script></body></html>\n",
        &[&Markup::verbatim(SCRIPT)],
    );
}

/// Nothing may be loaded, and only our own script and style are allowed, by their hashes.
fn policy() -> String {
    let hash = |text: &str| {
        let mut letters = Markup::default();
        letters.add_base64(&Sha256::digest(text.as_bytes()));
        letters.into_string()
    };
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; img-src data:; \
         base-uri 'none'; form-action 'self'",
        hash(SCRIPT),
        hash(STYLE)
    )
}

/// Writes the page of a run into its directory.
///
/// # Errors
///
/// [`StoreError`] when it cannot be written.
pub fn write(directory: &Path) -> Result<PathBuf, StoreError> {
    let recorded = Recorded::read(directory);
    let path = directory.join(REPORT);
    store::write_file(&path, page(&recorded).as_bytes())?;
    Ok(path)
}

/// As [`write`], after a run: an error or a panic is only a warning.
pub(crate) fn write_or_warn(directory: &Path) {
    match std::panic::catch_unwind(|| write(directory)) {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::warn!("the run has no page: failed to {error}"),
        Err(_) => tracing::warn!("the run has no page: this is a bug of schism"),
    }
}
