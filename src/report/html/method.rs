//! What was checked and how, and what passing does not prove.

use std::collections::BTreeMap;

use checkers::Verdict;
use serde_json::Value;

use super::Story;
use super::markup::{Long, Markup, Prose, code, table};
use crate::report::table::thousands;
use crate::report::windows::is_fault;
use crate::report::words::{many, spaced};
use crate::trial::claim::Claim;

/// Figures of one checker.
const FIGURES: usize = 200;

/// Every checker that left figures, what it needs, and all its figures by name.
pub(crate) fn method(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    let mut page = Markup::default();
    if verdict.figures.is_empty() {
        page.add("<p>No checker ran on this run.</p>", &[]);
    }
    for (name, figures) in verdict.figures.iter().take(60) {
        match crate::trial::claim::checkers().find(|about| about.name == name) {
            None => page.add(
                r"<details><summary><code>{}</code>: a checker that this program does not
                know</summary>",
                &[name],
            ),
            Some(about) => {
                let names = match about.names.as_slice() {
                    [] => String::new(),
                    names => format!("Can name: {}.", names.join(", ")),
                };
                page.add(
                    r#"<details><summary><code>{}</code>: {}</summary><p class="note">Needs {}.
                    Cost: {}. {}</p>"#,
                    &[name, &about.claim, &Prose(about.needs), &about.cost, &names],
                );
            }
        }
        let figures = figures.as_object().into_iter().flatten().take(FIGURES);
        let rows = figures.map(|(name, value)| {
            let value = match value {
                Value::Number(number) => number.as_i64().map_or(number.to_string(), thousands),
                Value::Array(list) if list.len() > 20 => many(list.len(), "entry"),
                other => other.to_string(),
            };
            vec![code(name.clone()), code(value)]
        });
        let table = table(&format!("Metrics of {name}"), "Metric|Value", rows);
        page.add("{}</details>", &[&table]);
    }
    let is_judged = |claim: &Claim| verdict.claims.iter().any(|other| other.claim == *claim);
    let others = Claim::all().filter(|claim| !is_judged(claim));
    let others: Vec<&str> = others.map(Claim::as_str).collect();
    let others = match others.as_slice() {
        [] => "Every claim that this program knows was checked.".to_owned(),
        others => format!("Not checked: {}.", others.join(", ")),
    };
    page.add(
        r#"<p class="note">Assumed: times are those of the control node's one clock; an operation
        of unknown outcome may have happened at any time after its invocation, or never; equal times
        are concurrent; the order of versions comes from unique values and real time. {}</p>"#,
        &[&Long(&others, 2000)],
    );
    page
}

/// What passing does not prove, in numbers where that is possible.
pub(crate) fn limits(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    let mut page = Markup::of(
        r#"<ul class="plainlist"><li>A test finds contradictions; it cannot prove that there are
        none. A violation is a proof for this history.</li><li>What no operation touched while a
        fault lasted was not tested under it.</li>"#,
    );
    let mut proven: BTreeMap<&str, u32> = BTreeMap::new();
    for fault in verdict.faults.iter().filter(|fault| is_fault(&fault.fault)) {
        *proven.entry(&fault.fault).or_default() += u32::from(fault.done_ms.is_some());
    }
    let held = verdict
        .claims
        .iter()
        .filter(|claim| claim.verdict == Verdict::Held);
    let held: Vec<String> = held.map(|claim| spaced(&claim.claim)).collect();
    if !held.is_empty() {
        for (fault, count) in proven.iter().filter(|(_, count)| **count > 0).take(20) {
            // One minus the n-th root of a twentieth: if violations were more frequent, n runs
            // without one would happen less than once in twenty times.
            let rate = 1.0 - 0.05_f64.powf(1.0 / f64::from(*count));
            page.add(
                r"<li>With {} proven {} and no violation of {}, a {} violates it in fewer than {}
                % of such runs, at 95 % confidence, if runs are alike.</li>",
                &[
                    &count.to_string(),
                    fault,
                    &held.join(", "),
                    fault,
                    &format!("{:.0}", rate * 100.0),
                ],
            );
        }
        if proven.values().all(|count| *count == 0) {
            page.add(
                r"<li>No fault was proven, so the claims that held were not tested under
                faults.</li>",
                &[],
            );
        }
    }
    for claim in &verdict.claims {
        if claim.verdict == Verdict::Undecided {
            let why = claim.why.as_deref().unwrap_or("no reason is given");
            page.add("<li><b>{}</b> is undecided: {}</li>", &[&claim.claim, &why]);
        }
    }
    page.add("</ul>", &[]);
    page
}
