//! An isolation anomaly for a terminal: the transactions side by side, then the edges.

use super::transactions::{MAX_TRANSACTIONS, Transaction};
use crate::report::describe::named;
use crate::report::escape::one_line;
use crate::report::lines::fold;
use crate::report::table::{Charset, plain, render_within};
use crate::report::timeline::Bar;
use crate::report::verdict::{Finding, RunVerdict};

/// The narrowest column in which SQL is still readable.
const MIN_COLUMN: usize = 36;
const MAX_WIDTH: usize = 120;

/// A transaction with one statement or result per line; `*` marks the evidence.
pub(crate) fn listing(transaction: &Transaction) -> String {
    let mut lines = Vec::new();
    for statement in &transaction.statements {
        let mark = if statement.is_evidence { '*' } else { ' ' };
        let text: Vec<&str> = statement.text.lines().map(str::trim).collect();
        lines.push(format!("{mark}  {}", one_line(&text.join(" "))));
        let result = statement.result.iter();
        lines.extend(result.map(|result| format!("     -- {}", one_line(result))));
    }
    lines.join("\n")
}

/// A finding against an isolation level. Each bar holds a [`listing`]; without bars, the argument
/// of the finding describes the transactions.
pub(crate) fn describe(
    verdict: &RunVerdict,
    finding: &Finding,
    bars: &[Bar],
    fault: Option<String>,
    width: usize,
    charset: Charset,
) -> String {
    let levels = super::violated_by(verdict, finding);
    let head = one_line(&format!("{} violates {levels}", named(finding)));
    let mut lines = Vec::new();
    let (steps, conclusion) = finding
        .argument
        .split_at(finding.argument.len().saturating_sub(1));
    let unlisted = steps.iter().take(MAX_TRANSACTIONS).skip(bars.len());
    lines.extend(unlisted.map(|step| format!("  {step}")));
    if steps.len() > MAX_TRANSACTIONS {
        lines.push(format!(
            "  … {} transactions in all; see --format json of check",
            steps.len()
        ));
    }
    for (edge, from) in finding.cycle.iter().zip(1..=MAX_TRANSACTIONS) {
        let to = from % finding.cycle.len() + 1;
        lines.push(format!("  T{from} -{}-> T{to}  {}", edge.kind, edge.why));
    }
    lines.extend(conclusion.iter().map(|step| format!("  {step}")));
    lines.extend(fault);
    let lines: Vec<String> = lines.iter().map(|line| one_line(line)).collect();
    let columns = side_by_side(bars, width.min(MAX_WIDTH), charset);
    let text = fold(&head, width) + &columns + &fold(&lines.join("\n"), width);
    plain(text.trim_end(), charset)
}

fn side_by_side(bars: &[Bar], width: usize, charset: Charset) -> String {
    let width = width.saturating_sub(2).max(MIN_COLUMN);
    let per_row = (width / MIN_COLUMN).min(bars.len()).max(1);
    let names = bars.iter().zip(1..);
    let names: Vec<String> = names
        .map(|(bar, n)| format!("T{n} ({})", one_line(&bar.who)))
        .collect();
    let mut text = String::new();
    for (bars, names) in bars.chunks(per_row).zip(names.chunks(per_row)) {
        let head: Vec<&str> = names.iter().map(String::as_str).collect();
        let cells = bars.iter().map(|bar| {
            let cell = fold(&plain(&bar.what, charset), width / per_row - 2);
            cell.trim_end().to_owned()
        });
        let table = render_within(&head, &[cells.collect()], width, charset);
        text.extend(table.lines().map(|line| format!("  {line}\n")));
        text.push('\n');
    }
    text
}
