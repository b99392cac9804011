//! What happened in a finding, with the nodes' logs beside it.

use super::Story;
use super::markup::{Long, Markup, Prose};
use crate::report::account::{Account, varied};
use crate::report::describe::{Advice, next_steps};
use crate::report::recorded::Recorded;

const LOG_LINES: usize = 80;

pub(super) fn lead(story: &Story<'_>) -> Markup {
    let shown = |account| whole(account, story.recorded, None);
    story.account.as_ref().map(shown).unwrap_or_default()
}

/// The section of a bug passes its `advice`, and has a title and the proof. Otherwise the account has its own, and links to the proof.
pub(super) fn whole(account: &Account, run: &Recorded, advice: Option<Advice>) -> Markup {
    let [mut shown, mut title, mut link] = std::array::from_fn(|_| Markup::default());
    if advice.is_none() {
        title.add("<b>{}.</b> ", &[&account.title()]);
        link.add(
            r##"<a href="#{}">The proof, {}</a>"##,
            &[&account.id, &account.id],
        );
    }
    shown.add(
        r#"<p class="plain">{}{} {}</p><div class="account"><div>{}</div>"#,
        &[&title, &Long(&account.gist, 1200), &link, &steps(account)],
    );
    let log = account.log(run, LOG_LINES);
    if !log.is_empty() {
        shown.add(r#"<div><p class="caption">The nodes' logs <small>(lines with its key or value are marked)</small></p><ol class="log" tabindex="0" aria-label="Logs">"#, &[]);
        for line in log {
            let class = if account.quotes(&line.text) {
                "marked fatal"
            } else if line.is_marked {
                "marked"
            } else if line.is_telling {
                "telling"
            } else {
                ""
            };
            shown.add(
                r#"<li class="{}"><span>{} {}</span> {}</li>"#,
                &[&class, &line.time(), &line.node, &line.text],
            );
        }
        shown.add("</ol></div>", &[]);
    }
    shown.add(r#"</div><dl class="about next">"#, &[]);
    for (what, text) in account
        .bearings(run)
        .map(|words| ("in the logs", words))
        .into_iter()
        .chain(varied(run).map(|options| ("options", options)))
        .chain(advice.unwrap_or_else(|| next_steps(&run.verdict, Some(account))))
        .chain(
            crate::report::causes::later(&run.directory)
                .into_iter()
                .map(|line| ("later", line)),
        )
    {
        shown.add("<dt>{}</dt><dd>{}</dd>", &[&what, &Long(&text, 2000)]);
    }
    shown.add("</dl>", &[]);
    shown
}

pub(super) fn steps(account: &Account) -> Markup {
    let mut shown = Markup::of(
        r#"<p class="caption">In order of time <small>(the proof is in bold)</small></p><ol class="steps">"#,
    );
    for (step, time) in account.steps.iter().zip(account.times()) {
        let class = if step.is_proof { "proof" } else { "" };
        shown.add(
            r#"<li class="{}"><span>{}</span> {} <code>{}</code></li>"#,
            &[
                &class,
                &time,
                &Prose(&step.text),
                &step.response.as_deref().unwrap_or_default(),
            ],
        );
    }
    for reason in account.reasons.iter().take(10) {
        shown.add(r#"<li class="proof"><span></span> {}</li>"#, &[reason]);
    }
    shown.add("</ol>", &[]);
    shown
}
