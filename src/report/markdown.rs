//! A verdict in Markdown, for the summaries of build servers.

use super::describe::{CLAIMS, claim_rows, headline};
use super::known::KnownFile;
use super::verdict::{Finding, RunVerdict};
use crate::trial::checklist::Checklist;

/// No more than this goes into a summary: servers drop the whole of what is too long.
pub(crate) const LIMIT: usize = 200_000;
/// A summary has so many findings.
const FINDINGS: usize = 20;

/// What is known from other files.
#[derive(Clone, Debug, Default)]
pub(crate) struct Context {
    /// The known findings.
    pub known: KnownFile,
    /// Today, as 2026-12-31.
    pub today: String,
    /// The fingerprints of an earlier run, if there was one.
    pub previous: Option<Vec<String>>,
}

impl Context {
    /// Whether a bug is new, ongoing or known; with a blank before it.
    pub(crate) fn state(&self, fingerprint: &str) -> String {
        let age = self.previous.as_ref().map(|previous| {
            let is_ongoing = previous.iter().any(|other| other == fingerprint);
            if is_ongoing { "ongoing" } else { "new" }.to_owned()
        });
        let known = self.known.entry(fingerprint).map(|known| {
            let (day, owner) = (&known.expires, &known.owner);
            match *day < self.today {
                true => format!("known, EXPIRED on {day}, {owner}"),
                false => format!("known until {day}, {owner}"),
            }
        });
        let parts: Vec<String> = age.into_iter().chain(known).collect();
        if parts.is_empty() {
            return String::new();
        }
        format!(" [{}]", parts.join(", "))
    }
}

/// The summary of a run; `describe` gives the text of a finding.
pub(crate) fn run(
    verdict: &RunVerdict,
    context: &Context,
    describe: impl Fn(&Finding) -> String,
) -> String {
    let mut text = format!(
        "## {}  {}\n\n",
        verdict.word().as_str(),
        line(&verdict.name)
    );
    text += &format!("{}\n\n", line(&headline(verdict)));
    if let Some(why) = &verdict.why {
        text += &format!("Why: {}\n\n", line(why));
    }
    text.extend(
        super::conditions::other_runs(verdict)
            .iter()
            .map(|(what, result)| format!("{what}: {}\n\n", line(result))),
    );
    if !verdict.claims.is_empty() {
        text += &table(&CLAIMS, &claim_rows(verdict), line);
    }
    text += "\n";
    let bugs = verdict.bugs();
    for bug in bugs.iter().take(FINDINGS) {
        let fingerprint = &bug.fingerprint;
        let Some(finding) = bug.findings.first().and_then(|id| verdict.finding(id)) else {
            continue;
        };
        text += &format!(
            "<details><summary>{}  {}, {} of this kind{}</summary>\n\n{}\n",
            line(&finding.id),
            line(&bug.name()),
            bug.findings.len(),
            context.state(fingerprint),
            fenced("text", &describe(finding))
        );
        text += &format!("Fingerprint `{fingerprint}`\n\n</details>\n\n");
        if text.len() > LIMIT {
            break;
        }
    }
    let previous = context.previous.iter().flatten();
    let resolved = previous.filter(|print| bugs.iter().all(|bug| bug.fingerprint != **print));
    let resolved: Vec<String> = resolved.map(|print| format!("`{print}`")).collect();
    if !resolved.is_empty() {
        let resolved = resolved.join(", ");
        text += &format!("Resolved since the previous run: {resolved}\n\n");
    }
    if !verdict.reproduce.is_empty() {
        text += &fenced("sh", &verdict.reproduce.join("\n"));
    }
    if text.len() > LIMIT {
        text.truncate(shortened(&text).len());
        text += "\n\nThe rest is in report.html.\n";
    }
    text
}

/// The beginning of the summary of a campaign: how many runs are fine, and the table of all runs.
pub(crate) fn campaign(
    fine: usize,
    warned: usize,
    runs: usize,
    is_open: bool,
    table: &str,
) -> String {
    let title = match runs - fine {
        0 if is_open => format!("? {runs} runs passed, but the checklist is open"),
        0 if warned > 0 => format!("! {runs} runs passed, {warned} with a warning"),
        0 => format!("✓ {runs} runs, all as expected"),
        others => format!("✗ {runs} runs, {others} not as expected"),
    };
    format!("## {title}\n\n{}", fenced("text", table))
}

/// The summary of a run or of standard trials, as the terminal shows it.
pub(crate) fn set(title: &str, body: &str) -> String {
    format!(
        "## {}\n\n{}",
        line(title),
        fenced("text", body.trim_start_matches('\n'))
    )
}

pub(crate) fn checklist(list: &Checklist) -> String {
    let rows = Vec::from_iter(
        list.lines()
            .into_iter()
            .map(|(state, entries)| vec![state.to_string(), entries]),
    );
    match rows.is_empty() {
        true => String::new(),
        false => format!(
            "\n## Checklist\n\n{}\n",
            table(&["state", "entries"], &rows, line)
        ),
    }
}

/// The beginning of a text, as much as a build server takes.
pub(crate) fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(LIMIT)]
}

/// A table; `escape` makes the text of a cell safe.
pub(crate) fn table(
    head: &[&str],
    rows: &[Vec<String>],
    escape: impl Fn(&str) -> String,
) -> String {
    let row = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let mut text = row(head.iter().map(|title| (*title).to_owned()).collect());
    text += &row(head.iter().map(|_| "---".to_owned()).collect());
    text.extend(
        rows.iter()
            .map(|cells| row(cells.iter().map(|cell| escape(cell)).collect())),
    );
    text
}

/// Code between fences that are longer than any in it.
fn fenced(language: &str, code: &str) -> String {
    let ticks = code.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(ticks.max(2) + 1);
    let code = code.chars().filter(|c| !c.is_control() || *c == '\n');
    let code: String = code.take(8000).collect();
    format!("{fence}{language}\n{}\n{fence}\n\n", code.trim_end())
}

/// Text in one line and without markup.
pub(crate) fn line(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars().take(400) {
        match c {
            '\n' | '\r' => out.push(' '),
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '|' | '`' | '*' | '_' | '[' | ']' | '\\' | '#' | '!' => {
                out.push('\\');
                out.push(c);
            }
            _ if c.is_control() => {}
            _ => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use checkers::Verdict;

    use super::*;
    use crate::report::verdict::{ClaimVerdict, Status};

    fn verdict() -> RunVerdict {
        RunVerdict {
            name: "cell|<b>".into(),
            status: Status::Violated,
            claims: vec![ClaimVerdict {
                findings: vec!["F1".into()],
                ..ClaimVerdict::new("causal", Verdict::Violated, None)
            }],
            findings: vec![Finding {
                id: "F1".into(),
                claim: "causal".into(),
                anomaly: "G-single".into(),
                ..Finding::default()
            }],
            reproduce: vec!["schism check runs/x".into()],
            ..RunVerdict::default()
        }
    }

    #[test]
    fn a_summary_has_everything_and_stays_markdown() {
        let context = Context {
            previous: Some(vec!["gone".into()]),
            ..Context::default()
        };
        let text = run(&verdict(), &context, |_| "words ``` </details>".into());
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_summary_is_never_too_long() {
        let mut verdict = verdict();
        verdict.why = Some("x".repeat(1000));
        let text = run(&verdict, &Context::default(), |_| "é".repeat(LIMIT));
        assert!(text.len() < LIMIT + 100, "{}", text.len());
    }
}
