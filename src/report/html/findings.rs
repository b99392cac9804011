//! The findings, grouped by claim and anomaly: the first of each group in full, more of them
//! folded, others as lines, and the rest only counted.

use super::figure::{self, Interval, outcome_words};
use super::markup::{Cell, Long, Markup, Prose, code, number, table, text};
use super::{Story, cycle, transactions};
use crate::report::account::Account;
use crate::report::recorded::Recorded;
use crate::report::verdict::{Finding, RunVerdict};
use crate::report::words::{capital, exact, many, seconds};
use crate::report::{anomaly, isolation};
use crate::trial::claim::Claim;

/// Findings beyond these are only counted.
pub(crate) const LISTED: usize = 2000;
/// Names are data as well: so many groups are enough for a page.
const GROUPS: usize = 100;
/// Of each group, shown in full.
const FULL: usize = 2;
/// Of all groups, shown in full.
const FULL_OF_ALL: usize = 24;
/// Of each group, folded, with their pictures.
const FOLDED: usize = 18;
/// Of all groups, folded, with their pictures.
const FOLDED_OF_ALL: usize = 120;
/// Lines of other findings.
const LINES: usize = 500;

/// The findings of one anomaly against one claim.
pub(crate) struct Group<'v> {
    pub(crate) claim: &'v str,
    pub(crate) anomaly: &'v str,
    findings: Vec<&'v Finding>,
}

impl<'v> Group<'v> {
    pub(crate) fn first(&self) -> &'v str {
        self.findings.first().map_or("", |finding| &finding.id)
    }

    pub(crate) fn count(&self) -> usize {
        self.findings.len()
    }
}

/// The groups, in the order of their first findings.
pub(crate) fn groups(verdict: &RunVerdict) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    for finding in &verdict.findings {
        if isolation::original(verdict, finding).id != finding.id {
            continue;
        }
        let (claim, anomaly) = (finding.claim.as_str(), finding.anomaly.as_str());
        let is_same = |group: &Group<'_>| group.claim == claim && group.anomaly == anomaly;
        match groups.iter().position(is_same) {
            Some(place) => groups[place].findings.push(finding),
            None if groups.len() < GROUPS => groups.push(Group {
                claim,
                anomaly,
                findings: vec![finding],
            }),
            None => {}
        }
    }
    groups
}

/// The finding of the headline. It has a section of its own, and [`all`] omits it.
pub(crate) fn lead(story: &Story<'_>, finding: &Finding) -> Markup {
    let mut page = Markup::default();
    let groups = groups(&story.recorded.verdict);
    if let Some(group) = groups
        .iter()
        .find(|group| group.findings.contains(&finding))
    {
        one(&mut page, story, finding, group);
    }
    page
}

pub(crate) fn all(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    if verdict.findings.is_empty() {
        return Markup::default();
    }
    let mut page = Markup::of(
        r#"<p class="note"><span class="script">With the keyboard: <kbd>n</kbd> and <kbd>p</kbd>
        go to the next and previous finding, the arrows go through the operations of a picture.
        </span>Order and overlap of the bars are exact; widths are not to scale.</p>"#,
    );
    let (mut full, mut folded, mut lines) = (0, 0, 0);
    let lead = isolation::lead(verdict);
    if let Some(lead) = lead {
        page.add(
            r##"<p><a href="#{}">{}</a> is shown above.</p>"##,
            &[&lead.id, &lead.id],
        );
    }
    for group in groups(verdict) {
        let mut rest = group.findings.clone();
        rest.retain(|finding| Some(*finding) != lead);
        let mut rest = rest.iter();
        if full < FULL_OF_ALL {
            for finding in rest.by_ref().take(FULL) {
                full += 1;
                one(&mut page, story, finding, &group);
            }
        }
        if rest.len() == 0 {
            continue;
        }
        page.add(
            r#"<details class="more"><summary>{} of this kind: {}</summary>"#,
            &[
                &many(rest.len(), "more finding"),
                &anomaly::title(group.anomaly),
            ],
        );
        if folded < FOLDED_OF_ALL {
            for finding in rest.by_ref().take(FOLDED) {
                folded += 1;
                one(&mut page, story, finding, &group);
            }
        }
        let rows: Vec<_> = rest
            .by_ref()
            .take(LINES - lines)
            .map(|f| row(verdict, f))
            .collect();
        lines += rows.len();
        if !rows.is_empty() {
            let head = "Id|Object|Last step of the argument";
            page.add("{}", &[&table("Further findings", head, rows)]);
        }
        if rest.len() > 0 {
            page.add(
                r#"<p class="note">{} of this kind, in <code>verdict.json</code> only.</p>"#,
                &[&many(rest.len(), "further finding")],
            );
        }
        page.add("</details>", &[]);
    }
    page
}

/// Link targets for the other ids under which the verdict lists a counterexample.
fn anchors(verdict: &RunVerdict, finding: &Finding) -> Markup {
    let mut anchors = Markup::default();
    for copy in isolation::copies(verdict, finding).iter().skip(1) {
        anchors.add(r#"<span id="{}"></span>"#, &[&copy.id]);
    }
    anchors
}

fn row(verdict: &RunVerdict, finding: &Finding) -> Vec<Cell> {
    let mut id = anchors(verdict, finding);
    id.add(r#"<span id="{}">{}</span>"#, &[&finding.id, &finding.id]);
    vec![
        Cell::Markup(id),
        code(finding.key.clone().unwrap_or_default()),
        text(finding.argument.last().cloned().unwrap_or_default()),
    ]
}

fn one(page: &mut Markup, story: &Story<'_>, finding: &Finding, group: &Group<'_>) {
    let id = &finding.id;
    page.add(
        r#"<article class="finding" id="{}" aria-labelledby="t-{}" tabindex="-1"><div
        class="fh"><span class="id">{}</span><h3 id="t-{}">{}"#,
        &[id, id, id, id, &capital(&anomaly::title_of(finding))],
    );
    if let Some(key) = &finding.key {
        page.add(" {} <code>{}</code>", &[&anomaly::before_key(finding), key]);
    }
    page.add(
        "</h3>{}</div>",
        &[&anchors(&story.recorded.verdict, finding)],
    );
    let body = of_transactions(story, finding);
    let body = body.unwrap_or_else(|| of_operations(story, finding, group));
    page.add("{}{}</article>\n", &[&body, &definition(finding)]);
}

/// Returns what an anomaly is, as the page of its checker defines it.
fn definition(finding: &Finding) -> Markup {
    let mut page = Markup::default();
    let base = anomaly::split_order(&finding.anomaly).map_or(&*finding.anomaly, |(base, _)| base);
    let claim = finding.claim.parse::<Claim>();
    if let Some(meaning) = claim.ok().and_then(|claim| claim.about().meaning(base)) {
        page.add(
            r#"<p class="note">Definition of the anomaly in the proof, {}</p>"#,
            &[&Prose(&meaning)],
        );
    }
    page
}

/// Returns the proof of a finding for the page of a campaign, which must be whole without the pages of its runs.
pub(super) fn proof(run: &Recorded, finding: &Finding) -> Markup {
    let (story, mut page) = (Story::new(run), definition(finding));
    let proof = of_transactions(&story, finding).unwrap_or_else(|| {
        let intervals = figure::evidence(&run.calls, finding);
        let mut proof = figure::draw(finding, &intervals, &story.windows);
        proof.add("{}", &[&argument(finding)]);
        proof
    });
    page.add("{}", &[&proof]);
    page
}

fn argument(finding: &Finding) -> Markup {
    let mut page =
        Markup::of(r#"<p class="caption">Why this is a contradiction</p><ol class="why">"#);
    let last = finding.argument.len().saturating_sub(1);
    for (number, step) in finding.argument.iter().take(30).enumerate() {
        let class = if number == last { "bad" } else { "" };
        page.add(r#"<li class="{}">{}</li>"#, &[&class, &Long(step, 1200)]);
    }
    page.add("</ol>", &[]);
    page
}

/// An isolation anomaly: the transactions, their dependencies, and when they ran.
fn of_transactions(story: &Story<'_>, finding: &Finding) -> Option<Markup> {
    let (calls, verdict) = (&story.recorded.calls, &story.recorded.verdict);
    let sql = isolation::transactions::sql_of(story.recorded);
    let all = isolation::transactions::of(calls, finding, sql.as_ref());
    if all.is_empty() {
        return None;
    }
    let intervals = all.iter().zip(1..).map(|(transaction, number)| Interval {
        what: format!("T{number}"),
        ..Interval::of(calls, transaction.call)
    });
    let mut intervals: Vec<Interval> = intervals.collect();
    intervals.sort_by_key(|interval| interval.call);
    let what = match finding.cycle.len() {
        0 => finding.argument.last()?.clone(),
        length => format!("A dependency cycle of {}.", many(length, "transaction")),
    };
    let mut page = Markup::with(
        r#"<p class="plain">{} This violates {} and every stronger level, as the literature defines
        them.</p>{}"#,
        &[
            &Long(&what, 1200),
            &isolation::violated_by(verdict, finding),
            &transactions::draw(calls, &all, sql.is_some()),
        ],
    );
    if !finding.cycle.is_empty() {
        page.add(
            r#"<div class="two deps"><div>{}</div><div><p class="caption">Dependencies</p>{}<p>{}</p></div></div>"#,
            &[&cycle::draw(&finding.cycle, &intervals), &cycle::list(&finding.cycle), finding.argument.last()?],
        );
    }
    page.add("{}", &[&figure::draw(finding, &intervals, &story.windows)]);
    page.add("{}", &[&operations(&finding.id, &intervals)]);
    for copy in isolation::copies(verdict, finding).iter().skip(1) {
        page.add(
            r#"<p class="note">Also listed as {}: {}, against {}.</p>"#,
            &[&copy.id, &anomaly::title_of(copy), &copy.claim],
        );
    }
    Some(page)
}

/// Any other finding: a picture of its operations, and the argument.
fn of_operations(story: &Story<'_>, finding: &Finding, group: &Group<'_>) -> Markup {
    let intervals = figure::evidence(&story.recorded.calls, finding);
    let mut page = Markup::default();
    let account = Account::of(story.recorded, finding);
    page.add(r#"<p class="plain">{}</p>"#, &[&Long(&account.gist, 1200)]);
    if !finding.cycle.is_empty() {
        let picture = cycle::draw(&finding.cycle, &intervals);
        page.add("{}{}", &[&picture, &cycle::list(&finding.cycle)]);
    }
    page.add("{}", &[&figure::draw(finding, &intervals, &story.windows)]);
    if intervals.is_empty() && !finding.ops.is_empty() {
        page.add(
            r#"<p class="note">Its operations are not in the history that could be read, so there
            is no picture.</p>"#,
            &[],
        );
    }
    page.add(
        r#"<div class="two"><div>{}</div><div>{}<dl class="about">"#,
        &[&argument(finding), &super::account::steps(&account)],
    );
    for (name, value) in about(story, finding, group) {
        page.add("<dt>{}</dt><dd>{}</dd>", &[&name, &value]);
    }
    page.add("</dl></div></div>", &[]);
    if !intervals.is_empty() {
        page.add("{}", &[&operations(&finding.id, &intervals)]);
    }
    page
}

fn operations(id: &str, intervals: &[Interval]) -> Markup {
    let head = "Client|Node|Operation|#Invoked|#Completed|Outcome|#Event";
    table(
        &format!("Operations of {id}"),
        head,
        intervals.iter().map(operation),
    )
}

fn operation(interval: &Interval) -> Vec<Cell> {
    let key = interval.key.as_deref().map(|key| format!(" on {key}"));
    let error = interval.error.as_deref().map(|error| format!(": {error}"));
    let outcome = outcome_words(interval.outcome);
    vec![
        text(interval.process.clone()),
        text(interval.node.clone()),
        code(format!("{}{}", interval.what, key.unwrap_or_default())),
        number(exact(interval.begins)),
        number(interval.ends.map_or_else(|| "no response".into(), exact)),
        text(format!("{outcome}{}", error.unwrap_or_default())),
        number(interval.index.to_string()),
    ]
}

/// Names and values.
fn about(story: &Story<'_>, finding: &Finding, group: &Group<'_>) -> Vec<(&'static str, String)> {
    let mut about = vec![("Violates", finding.claim.clone())];
    let span = |first, last| format!("{} to {}", seconds(first), seconds(last));
    about.push(("Of this kind", many(group.count(), "finding")));
    let calls = &story.recorded.calls;
    let marks = story
        .marks
        .iter()
        .filter(|mark| mark.finding.anomaly == group.anomaly && mark.finding.claim == group.claim);
    let times = marks.map(|mark| calls.time(calls.begins[mark.call as usize]));
    if let (Some(first), Some(last)) = (times.clone().min(), times.max()) {
        about.push(("Of this kind, from", span(first, last)));
    }
    about
}
